//! Tasks: the life cycle of a request, from admission through retries to its final event.
//!
//! | state | event | next |
//! |---|---|---|
//! | new | the node is overloaded, or not a member | not executed |
//! | paused | its timeout has passed | given up |
//! | paused | the pause ends, and a write has a session | in flight |
//! | in flight | the call returns an outcome | the next call, or ended |
//! | in flight | no response for the resend interval, or a new leader | in flight, with one more copy |
//! | in flight | a write's only attempt is rejected under overload | not executed |
//! | in flight | the attempt fails, or the timeout passes | paused |
//!
//! A caller's task uses the configured timeout. Internal tasks use fixed timeouts, so that a short
//! configured timeout cannot keep the node from becoming ready.
//!
//! # Invariants
//!
//! - A write keeps its session and sequence number through all attempts.
//! - A task is given up only between attempts, or when the node stops. So `replica` holds no copy
//!   that it could still forward.
//! - A write is rejected as overloaded only if none of its attempts can have been executed.
//! - A task that is given up is *not executed* only if this node has known no leader since its
//!   first attempt.
//! - A rejected change is *not executed* only if a single copy of it was sent.

use std::mem;
use std::time::Duration;

use replica::Rejection;
use transport::{Bytes, Input, RequestId, Time, Token};

use super::changes::ADMISSION;
use super::{Cx, Event, Limits, Operation, Query, Request, Server};
use crate::entry::{Action, Call, Key, Open, Outcome, Write};
use crate::error::Halt;
use crate::{Error, Reason};

const RETRY_DELAY: Duration = Duration::from_millis(20);

/// A caller's call is resent after this time, or after half of its remaining time if that is
/// shorter. This matters only if a message is lost without a leader change.
const RESEND_INTERVAL_MAX: Duration = Duration::from_secs(2);

/// The per-attempt timeout and the resend interval for internal tasks.
pub(super) const INTERNAL_TIMEOUT: Duration = Duration::from_secs(10);
pub(super) const INTERNAL_RESEND_INTERVAL: Duration = Duration::from_millis(500);

/// The timeout of a promotion for the bootstrap, which admits no other node meanwhile.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(2);

/// How far a write may be ahead of the oldest open one, as a multiple of `requests_max`. It bounds
/// the outcomes in a session.
const WINDOW_FACTOR: u64 = 64;

/// How long a write waits for a version that no node is known to lack, as in a new cluster. After
/// that it is proposed anyway.
const VERSION_WAIT_MAX: Duration = Duration::from_secs(2);

pub(super) struct Task {
    /// The caller's request ID, or `None` for an internal task, which is retried forever.
    caller: Option<RequestId>,
    call: Call,
    /// The remaining calls, in reverse order.
    remaining_calls: Vec<Call>,
    query: Option<Query>,
    deadline: Time,
    /// The value of `Replica::stalled` when the task began. Any increase extends the deadline.
    stalled: Duration,
    /// When the task stops waiting for a version to be activated.
    version_due: Option<Time>,
    /// The numbers of its first and its latest attempt.
    attempts: Option<(u64, u64)>,
    /// The earliest time at which the latest attempt may have been resent.
    resend_at: Time,
}

impl Task {
    const fn is_upgrade(&self) -> bool {
        matches!(self.call, Call::Propose(Action::Upgrade(_)))
    }

    /// The deadline, postponed by the long steps since the task began.
    fn due(&self, stalled: Duration, cx: &Cx<'_>) -> Time {
        let allowance = cx.step_limit().saturating_mul(2);
        self.deadline + stalled.saturating_sub(self.stalled).min(allowance)
    }

    /// The timeout and the resend interval of an attempt that begins now.
    fn timeouts(&self, stalled: Duration, cx: &Cx<'_>) -> (Duration, Duration) {
        if self.caller.is_none() {
            return (INTERNAL_TIMEOUT, INTERNAL_RESEND_INTERVAL);
        }
        let remaining = self.due(stalled, cx).since(cx.now());
        (remaining, RESEND_INTERVAL_MAX.min(remaining / 2))
    }
}

pub(super) fn reject(id: RequestId, reason: Reason, cx: &mut Cx<'_>) {
    cx.emit_early(Event::Ended(id, Err(Error::NotExecuted(reason))));
}

fn version_wait(limits: &Limits) -> Duration {
    VERSION_WAIT_MAX.min(limits.timeout / 2)
}

impl Server {
    pub(super) fn on_request(&mut self, request: Request, cx: &mut Cx<'_>) {
        let Request { id, operation } = request;
        let calls = match operation {
            Operation::ReadStale(query) if self.machine().is_unchecked() => {
                let deadline = cx.now() + self.settings.limits.timeout;
                return self.stale_reads.insert(id, 0, query, deadline);
            }
            Operation::ReadStale(query) => {
                return cx.emit_early(Event::Ended(id, Ok(query.0(self.machine()))));
            }
            Operation::ReadStaleAfter(index, query) => {
                let deadline = cx.now() + self.settings.limits.timeout;
                return self.stale_reads.insert(id, index, query, deadline);
            }
            Operation::StepDown => {
                self.replica.hand_over();
                return self.handovers.push(id);
            }
            Operation::Drain => {
                self.replica.drain();
                return cx.emit_early(Event::Ended(id, Ok(Bytes::default())));
            }
            Operation::StoreBaseline => {
                self.store_final_baseline(cx);
                return cx.emit_early(Event::Ended(id, Ok(Bytes::default())));
            }
            _ if !self.replica.is_member() => Err(Reason::NotMember),
            Operation::Write { command, required_version, key } => {
                let write = self.begin_write(command, required_version, key);
                return match write {
                    Ok(write) => self.begin(id, Call::Propose(write), Vec::new(), None, cx),
                    Err(reason) => reject(id, reason, cx),
                };
            }
            Operation::Read(read) => {
                return self.begin(id, Call::Barrier, Vec::new(), Some(read), cx);
            }
            Operation::Add(node, address) => self.calls_to_add(node, address),
            Operation::Remove(node) => Ok(self.calls_to_remove(node)),
            Operation::Admit(change) => self.calls_to_admit(change),
            Operation::Transfer(node) => Ok(vec![Call::Transfer(node)]),
            Operation::RaiseVersion => {
                let upgrade = Action::Upgrade(self.settings.build.version);
                Ok(vec![Call::Propose(upgrade)])
            }
        };

        match calls {
            Ok(mut calls) => {
                let first = calls.remove(0);
                calls.reverse();
                self.begin(id, first, calls, None, cx);
            }
            Err(reason) => reject(id, reason, cx),
        }
    }

    /// Gives a write its sequence number.
    fn begin_write(
        &mut self,
        command: Bytes,
        required_version: u32,
        key: Option<(Bytes, u64)>,
    ) -> Result<Action, Reason> {
        let sequence = self.write_count;
        let ahead = self.open_writes.first().map_or(0, |oldest| sequence - oldest);
        if ahead >= self.settings.limits.requests_max as u64 * WINDOW_FACTOR {
            return Err(Reason::Overloaded);
        }
        self.write_count += 1;
        self.open_writes.insert(sequence);

        let Limits { key_window: window, key_bytes_max: table_bytes_max, .. } =
            self.settings.limits;
        let (name, fingerprint) = key.unzip();
        let write = Write {
            node: self.id(),
            session: 0,
            sequence,
            ended_below: 0,
            key: name.map(|name| Key { name, window, table_bytes_max }),
            required_version,
            command,
        };
        Ok(match fingerprint {
            Some(fingerprint) => Action::KeyedWrite(write, fingerprint),
            None => Action::Write(write),
        })
    }

    /// Begins the task of a caller.
    fn begin(
        &mut self,
        id: RequestId,
        call: Call,
        remaining_calls: Vec<Call>,
        query: Option<Query>,
        cx: &mut Cx<'_>,
    ) {
        let timeout = match call {
            _ if id != ADMISSION => self.settings.limits.timeout,
            Call::Promote(_) => PROMOTION_TIMEOUT,
            _ => INTERNAL_TIMEOUT,
        };
        let deadline = cx.now() + timeout;
        let number = self.insert(Task {
            caller: Some(id),
            remaining_calls,
            query,
            deadline,
            ..self.task(call, cx)
        });
        self.attempt(number, cx);
    }

    pub(super) fn open_session(&mut self, previous: u64, cx: &Cx<'_>) {
        let (node, version) = (self.id(), self.settings.build.version);
        let open = Open { node, previous, version, address: self.settings.address.clone() };
        self.session = None;
        let stays_learner = self.settings.limits.stays_learner;
        let action = if stays_learner { Action::OpenLearner(open) } else { Action::Open(open) };
        self.begin_internal(Call::Propose(action), cx);
    }

    /// Begins a task without a caller, unless the same one is open.
    pub(super) fn begin_internal(&mut self, call: Call, cx: &Cx<'_>) {
        if self.tasks.values().all(|task| task.call != call) {
            let number = self.insert(self.task(call, cx));
            self.pause(number, cx.now());
        }
    }

    fn task(&self, call: Call, cx: &Cx<'_>) -> Task {
        Task {
            caller: None,
            call,
            remaining_calls: Vec::new(),
            query: None,
            deadline: Time::MAX,
            stalled: self.replica.stalled(cx),
            version_due: None,
            attempts: None,
            resend_at: Time::MAX,
        }
    }

    fn insert(&mut self, task: Task) -> u64 {
        self.task_count += 1;
        self.tasks.insert(self.task_count, task);
        self.task_count
    }

    fn pause(&mut self, number: u64, until: Time) {
        self.paused.insert(number);
        self.resume_at = Some(self.resume_at.map_or(until, |at| at.min(until)));
    }

    pub(super) fn resume(&mut self, cx: &mut Cx<'_>) {
        let stalled = self.replica.stalled(cx);
        for number in mem::take(&mut self.paused) {
            let Some(task) = self.tasks.get(&number) else {
                continue;
            };
            let write = task.call.write();
            if write.is_some() && self.comparisons.is_fenced() {
                self.give_up(number, Reason::Diverged, cx);
            } else if let Some(outcome) = write.and_then(|it| self.machine().tables().outcome(it)) {
                // The entry came in a snapshot, or after the attempt had ended.
                self.finished.push_back((number, Some(outcome.clone()), Token::NONE));
            } else if task.caller.is_some() && task.due(stalled, cx) <= cx.now() {
                let reason = match task.call {
                    _ if self.replica.raft().leader().is_none() => Reason::NoLeader,
                    Call::Promote(node) => Reason::NotCaughtUp { node: node.0 },
                    _ => Reason::Timeout,
                };
                self.give_up(number, reason, cx);
            } else {
                self.attempt(number, cx);
            }
        }
    }

    /// Pauses a request to raise the versions while the leader seems to run an older build, and
    /// rejects it if that lasts. Returns whether it did either.
    fn hold_upgrade(&mut self, number: u64, cx: &mut Cx<'_>) -> bool {
        if self.replica.raft().leader().is_none() {
            self.pause(number, cx.now() + RETRY_DELAY);
            return true;
        }
        let outdated = self.outdated_with_leader(cx.now());
        let Some((outdated, task)) = outdated.zip(self.tasks.get_mut(&number)) else {
            return false;
        };

        let due = *task.version_due.get_or_insert(cx.now() + version_wait(&self.settings.limits));
        if cx.now() < due {
            self.pause(number, cx.now() + RETRY_DELAY);
        } else {
            self.give_up(number, Reason::Invalid(Rejection::HeldBack(outdated).to_string()), cx);
        }
        true
    }

    /// Whether this node's configuration lists every member. That of a joining node lists no peer.
    fn has_only_initial_members(&self) -> bool {
        let initial = self.settings.raft.voters();
        let members = self.replica.raft().members();
        members.is_some_and(|members| members.ids().iter().all(|id| initial.contains(id)))
    }

    /// Whether writes wait, because a new cluster is about to reach the version of this build.
    fn holds_writes(&self, now: Time) -> bool {
        let tables = self.machine().tables();
        now < self.writes_wait_until
            && tables.version() < self.settings.build.version
            && tables.is_supported(tables.version() + 1)
    }

    fn attempt(&mut self, number: u64, cx: &mut Cx<'_>) {
        if self.tasks.get(&number).is_some_and(Task::is_upgrade) && self.hold_upgrade(number, cx) {
            return;
        }

        let is_member = self.replica.is_member();
        let holds_writes = self.holds_writes(cx.now());
        let Some(task) = self.tasks.get_mut(&number) else {
            return;
        };

        let mut is_possible = is_member;
        if matches!(task.call, Call::Propose(Action::OpenLearner(_))) {
            // The session completes the addition of a permanent learner, so it must have caught up.
            is_possible &= self.replica.readiness().is_ready();
        }
        if let Some(write) = task.call.write_mut() {
            if write.session == 0 {
                write.session = self.session.unwrap_or(0);
            }
            write.ended_below = self.open_writes.first().copied().unwrap_or(0);
            is_possible &= write.session != 0;
            let (tables, required) = (self.replica.machine().tables(), write.required_version);
            if is_possible && required > tables.version() && tables.is_supported(required) {
                let wait = version_wait(&self.settings.limits);
                is_possible = *task.version_due.get_or_insert(cx.now() + wait) <= cx.now();
            }
            is_possible &= !holds_writes;
        }
        if !is_possible {
            return self.pause(number, cx.now() + RETRY_DELAY);
        }

        self.attempt_count += 1;
        let first = task.attempts.map_or(self.attempt_count, |(first, _)| first);
        task.attempts = Some((first, self.attempt_count));
        let (timeout, resend_interval) = task.timeouts(self.replica.stalled(cx), cx);
        task.resend_at = cx.now() + resend_interval;
        self.replica.set_timeouts(timeout, Some(resend_interval));
        let request = replica::Request { id: RequestId(number), ask: task.call.clone() };
        self.step_replica(Input::Request(request), cx);
    }

    pub(super) fn on_attempt_ended(
        &mut self,
        number: u64,
        outcome: Option<Outcome>,
        after: Token,
        cx: &mut Cx<'_>,
    ) {
        let has_new_version = self.has_new_version();
        let Some(task) = self.tasks.get_mut(&number) else {
            return;
        };
        let write = task.call.write().map(|write| (write.session, write.required_version));

        let result = match outcome {
            None | Some(Outcome::Skipped) => return self.pause(number, cx.now() + RETRY_DELAY),
            // Raft only reports that the old term has ended. A node other than the target may have
            // won the election.
            Some(Outcome::Done) if matches!(task.call, Call::Transfer(to) if self.replica.raft().leader() != Some(to)) =>
            {
                return self.pause(number, cx.now() + RETRY_DELAY);
            }
            // This node is behind, or the call was passed on to a leader with an older build.
            Some(Outcome::Done) if task.is_upgrade() && has_new_version => {
                return self.pause(number, cx.now() + RETRY_DELAY);
            }
            Some(Outcome::Done) => match task.remaining_calls.pop() {
                Some(next) => {
                    // `Forget` is only a preparation, so its attempts do not count towards the
                    // change.
                    if matches!(task.call, Call::Propose(Action::Forget(_))) {
                        task.attempts = None;
                    }
                    task.call = next;
                    return self.attempt(number, cx);
                }
                None if task.query.is_some() && self.comparisons.is_fenced() => {
                    Err(Error::NotExecuted(Reason::Diverged))
                }
                // The query would see a `Context::index` that the old cluster may have passed.
                None if task.query.is_some() && self.replica.machine().tables().awaits_tokens() => {
                    return self.pause(number, cx.now() + RETRY_DELAY);
                }
                None => {
                    let machine = self.replica.machine();
                    Ok(task.query.as_ref().map_or_else(Bytes::default, |query| query.0(machine)))
                }
            },
            Some(Outcome::Reply(reply)) => Ok(reply),
            Some(Outcome::Unencodable(cause)) => {
                let why = format!("the command was applied, but its reply is lost: {cause}");
                Err(Error::Unknown(Reason::Encoding(why)))
            }
            Some(Outcome::KeyReused) => Err(Error::KeyReused),
            Some(Outcome::KeyTableFull) => Err(Error::NotExecuted(Reason::KeyTableFull)),
            Some(Outcome::Version(in_force)) => match write {
                Some((_, required)) => {
                    Err(Error::NotExecuted(Reason::Version { required, in_force }))
                }
                None => {
                    let supported = self.settings.build.version;
                    return self.halt(Halt::Version { in_force, supported }, cx);
                }
            },
            Some(Outcome::SessionExpired) => {
                if self.session == write.map(|(session, _)| session) {
                    self.open_session(0, cx);
                }
                // An earlier copy may have been applied while the session was open.
                Err(Error::Unknown(Reason::SessionExpired))
            }
            Some(Outcome::Invalid(why)) => match task.attempts {
                // Another copy may have been accepted, or may still be.
                Some((first, last))
                    if first < last || last <= self.redirected_to || task.resend_at <= cx.now() =>
                {
                    Err(Error::Unknown(Reason::Invalid(why)))
                }
                _ => Err(Error::NotExecuted(Reason::Invalid(why))),
            },
            Some(Outcome::Opened(session)) => {
                // A new cluster starts at version 1. A write that is logged before the version rises
                // would keep the results of that version, including its bugs.
                let is_first_session =
                    matches!(task.call, Call::Propose(Action::Open(Open { previous: 0, .. })));
                if is_first_session && self.has_only_initial_members() {
                    self.writes_wait_until = cx.now() + version_wait(&self.settings.limits);
                }
                (self.session, self.resume_at) = (Some(session), Some(cx.now()));
                Ok(Bytes::default())
            }
            Some(Outcome::OtherSession(previous)) => {
                self.tasks.remove(&number);
                return self.open_session(previous, cx);
            }
        };
        self.end(number, result, after, cx);
    }

    /// Ends a write whose attempt was not executed, unless it has had others. Returns whether it
    /// did.
    pub(super) fn reject_unexecuted(&mut self, number: u64, after: Token, cx: &mut Cx<'_>) -> bool {
        let is_only_attempt = self.tasks.get(&number).is_some_and(|task| {
            task.call.write().is_some() && task.attempts.is_some_and(|(first, last)| first == last)
        });
        if is_only_attempt {
            self.end(number, Err(Error::NotExecuted(Reason::Overloaded)), after, cx);
        }
        is_only_attempt
    }

    pub(super) fn give_up_all(&mut self, cx: &mut Cx<'_>) {
        for number in self.tasks.keys().copied().collect::<Vec<_>>() {
            self.give_up(number, Reason::Stopped, cx);
        }
        self.stale_reads.reject_all(&Reason::Stopped, cx);
        for id in self.handovers.drain(..) {
            cx.emit_early(Event::Ended(id, Err(Error::Unknown(Reason::Stopped))));
        }
    }

    fn give_up(&mut self, number: u64, reason: Reason, cx: &mut Cx<'_>) {
        let Some(task) = self.tasks.get(&number) else {
            return;
        };
        let is_exposed = task.attempts.is_some_and(|(first, _)| first <= self.exposed_to);
        let result = match task.call {
            Call::Barrier if task.query.is_some() => Err(Error::NotExecuted(reason)),
            // The change is committed. The barrier only lets this node's status show it.
            Call::Barrier => Ok(Bytes::default()),
            _ if is_exposed => Err(Error::Unknown(reason)),
            _ => Err(Error::NotExecuted(reason)),
        };
        self.end(number, result, Token::NONE, cx);
    }

    fn end(&mut self, number: u64, result: Result<Bytes, Error>, after: Token, cx: &mut Cx<'_>) {
        let Some(task) = self.tasks.remove(&number) else {
            return;
        };
        if let Some(write) = task.call.write() {
            self.open_writes.remove(&write.sequence);
        }
        if let Some(id) = task.caller {
            cx.emit_after(Event::Ended(id, result), after);
        }
    }
}
