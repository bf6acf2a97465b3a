//! Reference model: a sequential state machine that applies the committed log, and the replies that
//! it allows.
//!
//! Each request carries its number as a *tag*, by which its entries are found in the log.
//!
//! | rule | holds if |
//! |---|---|
//! | `reply` | a write has the reply of its entry; a read has the model's reply at an index between its request and its response |
//! | `at-most-once` | no write is in the log twice, and no blocking command takes elements twice |
//! | `not-executed` | a request that was rejected, or that timed out, has no effect in the log, now or later |
//! | `old-version` | no request is executed under a cluster version that is only for replay; `reply` covers reads |
//! | `retry` | a request that exceeds the size limit is not rejected with a retryable error |

use concord_harness::situations::Situations;
use concord_harness::tally::Tally;
use raft_core::Index;
use redis_commands::internal::OLDEST_LIVE;
use redis_machine::{Calls, CallsBuilder, Command, Event, Machine, Refusal};
use simulator::Violation;
use transport::internal::{SortedMap, SortedSet};
use transport::{Bytes, NodeId, Time};

use super::coverage;
use super::effects::{Effects, RESP2};
use super::entry::{EXACT_VERSION, Entry, is_preamble};
use super::expired_reads::{ExpiredReads, Read};
use super::features::{COMMAND_BYTES_MAX, Features};
use super::interactions::Interactions;
use super::keys::{KeySet, Keys};
use super::overload::{QUEUE_WAIT_MIN, Stability};
use super::replies::would_block;
use super::wakeups::{can_be_served, next_attempt};

/// Reads whose replies are random, and so differ with the reads that a node has served before.
const RANDOM: [&[u8]; 4] = [b"HRANDFIELD", b"RANDOMKEY", b"SRANDMEMBER", b"ZRANDMEMBER"];

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Kind {
    Write,
    Read,
    /// A blocking command, with the earliest time at which it may time out.
    Blocking(Option<Time>),
}

pub(super) struct TrackedRequest {
    pub(super) node: NodeId,
    pub(super) sent: Time,
    pub(super) kind: Kind,
    calls: Calls,
    /// The read that determines its allowed replies, if any.
    read: Option<Calls>,
    /// The state for the rule `expired-read`.
    timed: Option<Read>,
    /// The replies that are allowed so far, or `None` if any reply is.
    replies: Option<Vec<Allowed>>,
    is_executed: bool,
    /// Whether the response reported that the request had no effect.
    is_reported_not_executed: bool,
    /// The client's ID in the log's wait queues.
    waiter_id: Option<Bytes>,
    /// Whether its node has loaded a snapshot, and so lost the wait queues, since it began to wait.
    has_lost_queue: bool,
    /// Whether the client has rejoined the wait queues after that snapshot. Its node may then have
    /// it at a different queue position.
    is_requeued: bool,
}

/// A reply that the log allows.
struct Allowed {
    reply: Bytes,
    /// The log time from which this reply is stale.
    until_ms: i64,
}

/// A node's snapshot index and applied index.
#[derive(Clone, Copy)]
pub(super) struct Progress {
    pub(super) snapshot: Index,
    pub(super) applied: Index,
}

pub(super) struct Model {
    pub(super) machine: Machine,
    /// The observed state of the machine's keys.
    pub(super) keys: Keys,
    /// The greatest timestamp so far.
    time_ms: i64,
    pub(super) reads: ExpiredReads,
    /// The last committed index, which may hold no command.
    pub(super) index: Index,
    pub(super) members: Vec<NodeId>,
    pub(super) requests: Vec<TrackedRequest>,
    pub(super) pending: SortedSet<usize>,
    /// Responses whose entries the observer has not seen yet.
    responses: Vec<(usize, Event, Time)>,
    /// The clients in the log's wait queues, and their requests.
    queued: SortedMap<Bytes, usize>,
    effects: Effects,
    pub(super) interactions: Interactions,
    /// Whether the faults have ended, and the repairs have not begun.
    pub(super) is_under_load: bool,
    has_small_limit: bool,
    pub(super) stability: Stability,
    pub(super) progress: SortedMap<NodeId, Progress>,
    pub(super) last_commit: Time,
    /// The time of the last entry that affected all keys, such as `FLUSHALL`.
    pub(super) last_flush: Time,
    pub(super) tally: Tally,
    pub(super) situations: Situations,
}

/// The tag that identifies a request within its calls.
pub(super) fn tag(request: usize) -> String {
    format!("9{request:09}")
}

fn parse_tag(call: &[&[u8]]) -> Option<usize> {
    let word = call.iter().rfind(|word| word.len() == 10 && word[0] == b'9')?;
    std::str::from_utf8(&word[1..]).ok()?.parse().ok()
}

/// Whether a leader may give this error without a log entry, and so from an outdated state: memory
/// is full. The request must have no effect.
fn is_leaders_rejection(reply: &[u8]) -> bool {
    reply.starts_with(b"-OOM")
}

impl TrackedRequest {
    fn allow_read(&mut self, machine: &Machine, keys: &Keys) {
        let (Some(read), Some(replies)) = (&self.read, &mut self.replies) else { return };
        if machine.cluster_version() < OLDEST_LIVE {
            return;
        }

        let mut reply = Vec::new();
        machine.read(read, &mut reply);

        let time_ms = machine.time_ms() as i64;
        let until_ms = self.timed.map_or(i64::MAX, |read| read.valid_until_ms(keys, time_ms));
        match replies.last_mut() {
            Some(last) if *last.reply == *reply => last.until_ms = last.until_ms.max(until_ms),
            _ => replies.push(Allowed { reply: reply.into(), until_ms }),
        }
    }

    fn violation(&self, rule: &str, detail: &str) -> Violation {
        Violation::new(rule, format!("`{:.40}` at {} {detail}", self.calls, self.node))
    }
}

impl Model {
    pub(super) fn new(features: &Features) -> Self {
        Self {
            machine: Machine::default(),
            keys: Keys::default(),
            time_ms: 0,
            reads: ExpiredReads::default(),
            index: Index(0),
            members: Vec::new(),
            requests: Vec::new(),
            pending: SortedSet::new(),
            responses: Vec::new(),
            queued: SortedMap::new(),
            effects: Effects::new(features),
            interactions: Interactions::default(),
            is_under_load: false,
            has_small_limit: features.large_values,
            stability: Stability::default(),
            progress: SortedMap::new(),
            last_commit: Time::ZERO,
            last_flush: Time::ZERO,
            tally: Tally::default(),
            situations: Situations::default(),
        }
    }

    /// Records a request, whose number is its index in `requests`.
    pub(super) fn on_request(&mut self, node: NodeId, kind: Kind, calls: Calls, sent: Time) {
        let is_read = kind == Kind::Read;
        let read = is_read.then(|| calls.clone());
        let timed = if is_read { self.reads.on_read(node, &calls) } else { None };

        // The model cannot predict a random read, so it allows any reply.
        let is_random_read = is_read && calls.names().any(|name| RANDOM.contains(&name));
        let replies = if is_random_read { None } else { Some(Vec::new()) };

        let mut tracked = TrackedRequest {
            node,
            sent,
            kind,
            calls,
            read,
            timed,
            replies,
            is_executed: false,
            is_reported_not_executed: false,
            waiter_id: None,
            has_lost_queue: false,
            is_requeued: false,
        };

        tracked.allow_read(&self.machine, &self.keys);
        self.pending.insert(self.requests.len());
        self.requests.push(tracked);
    }

    /// Records the end of a request. It is checked after the step, when the model has the entries
    /// that the step has committed.
    pub(super) fn on_response(&mut self, request: usize, event: Event, now: Time) {
        self.responses.push((request, event, now));
    }

    /// Ends a request without a response: its client has left, or its node has crashed.
    pub(super) fn forget(&mut self, request: usize) {
        self.tally.unknown += u64::from(self.pending.remove(&request));
    }

    /// Records that a node loads a snapshot.
    pub(super) fn on_load(&mut self, node: NodeId) {
        for &request in self.pending.iter() {
            let tracked = &mut self.requests[request];
            tracked.has_lost_queue |= tracked.node == node && tracked.waiter_id.is_some();
        }
    }

    /// Applies a committed entry, and returns the request that it executes.
    pub(super) fn apply(
        &mut self,
        index: Index,
        command: &Command,
        mut before: impl FnMut() -> Machine,
    ) -> Result<Option<usize>, Violation> {
        let mut reply = Vec::new();
        let version = self.machine.cluster_version();
        let is_exact = version >= EXACT_VERSION;
        self.machine.apply(index, command, Some(&mut reply));
        let calls: Vec<Vec<&[u8]>> = command.calls.iter().collect();
        self.check_effects(command, &calls, &reply, is_exact, &mut before)?;

        let request = self.track_entry(&calls, &reply);

        self.allow_reads_within(index, command, &calls, before);
        for &number in self.pending.iter() {
            self.requests[number].allow_read(&self.machine, &self.keys);
        }

        let Some(tracked) = request.map(|request| &mut self.requests[request]) else {
            return Ok(None);
        };
        if version < OLDEST_LIVE {
            let detail = format!("is executed by entry {index}, under cluster version {version}");
            return Err(tracked.violation("old-version", &detail));
        }
        if let Some(replies) = &mut tracked.replies {
            replies.push(Allowed { reply: reply.into(), until_ms: i64::MAX });
        }
        if tracked.read.is_none() {
            if tracked.is_reported_not_executed {
                return Err(
                    tracked.violation("not-executed", &format!("is executed by entry {index}"))
                );
            }
            if std::mem::replace(&mut tracked.is_executed, true) {
                let detail = format!("is executed again by entry {index}");
                return Err(tracked.violation("at-most-once", &detail));
            }
        }
        Ok(request)
    }

    /// Updates the wait queues with an entry, and returns the request that the entry executes.
    fn track_entry(&mut self, calls: &[Vec<&[u8]>], reply: &[u8]) -> Option<usize> {
        let waiter_id = |call: &[&[u8]]| Bytes::from(call[1..3].join(&b' '));
        match calls {
            // An attempt of a blocking command. It executes the request unless it finds no element.
            [.., header, call] if header[0] == b"AWAIT" => match parse_tag(call) {
                Some(request) if would_block(reply) => {
                    self.on_wait(request, waiter_id(header), call, reply);
                    None
                }
                request => {
                    self.queued.remove(&waiter_id(header));
                    request
                }
            },
            // A blocked client stops waiting.
            [.., call] if call[0] == b"LEAVE" => {
                self.queued.remove(&waiter_id(call));
                None
            }
            // Any other request ends with a call that only carries its tag.
            [.., call] if call[0] == b"EXISTS" => parse_tag(call),
            _ => None,
        }
    }

    /// Checks the entry that was just applied against the rules that are independent of the
    /// machine.
    fn check_effects(
        &mut self,
        command: &Command,
        calls: &[Vec<&[u8]>],
        reply: &[u8],
        is_exact: bool,
        before: impl FnOnce() -> Machine,
    ) -> Result<(), Violation> {
        let after = self.keys.next(&self.machine);
        let keys = std::mem::replace(&mut self.keys, after);
        self.time_ms = self.time_ms.max(command.time_ms as i64);
        let calls = &calls[calls.iter().take_while(|call| is_preamble(call)).count()..];
        let entry = Entry {
            index: self.machine.applied(),
            command,
            calls,
            reply,
            time_ms: self.time_ms,
            is_exact,
            named: calls.iter().fold(KeySet::default(), |keys, it| keys.union(KeySet::of(it))),
            before: &keys,
            after: &after,
        };
        if entry.named == KeySet::ALL {
            self.last_flush = self.last_commit;
        }

        let (_, ready) = self.machine.take_publications();
        let woken: Vec<_> = ready.into_iter().flat_map(|(_, clients)| clients).collect();
        self.effects.check(&entry, &woken, &self.machine, before, &mut self.situations)?;

        let awaited = self.effects.wakeups.awaited();
        self.interactions.on_entry(&entry, awaited, self.last_commit, &mut self.situations);
        Ok(())
    }

    /// Lets blocked readers observe the states between the commands of a pipeline, because they are
    /// served there.
    fn allow_reads_within(
        &mut self,
        index: Index,
        command: &Command,
        calls: &[Vec<&[u8]>],
        mut before: impl FnMut() -> Machine,
    ) {
        let is_blocked_reader = |it: &TrackedRequest| it.read.is_some() && it.kind != Kind::Read;
        let is_transaction = calls.iter().any(|call| call[0] == b"EXEC");
        if is_transaction
            || !self.pending.iter().any(|&number| is_blocked_reader(&self.requests[number]))
        {
            return;
        }

        // The last call is the tag, which changes nothing.
        for len in 1..calls.len().saturating_sub(1) {
            let mut prefix = CallsBuilder::default();
            calls[..len].iter().for_each(|call| prefix.push(call.iter().copied()));
            let mut state = before();
            state.apply(
                index,
                &Command { time_ms: command.time_ms, calls: prefix.finish(RESP2) },
                None,
            );
            for &number in self.pending.iter() {
                if is_blocked_reader(&self.requests[number]) {
                    self.requests[number].allow_read(&state, &self.keys);
                }
            }
        }
    }

    /// Records that an attempt of a blocking command found no element.
    fn on_wait(&mut self, request: usize, name: Bytes, call: &[&[u8]], reply: &[u8]) {
        let tracked = &mut self.requests[request];
        self.queued.insert(name.clone(), request);
        tracked.waiter_id = Some(name);
        tracked.is_requeued |= tracked.has_lost_queue;
        if reply.starts_with(b"-READFROM ") {
            tracked.read = Some(next_attempt(call, reply, tracked.calls.protocol()));
        }
    }

    pub(super) fn check_responses(&mut self) -> Result<(), Violation> {
        for (request, event, now) in std::mem::take(&mut self.responses) {
            if self.pending.remove(&request) {
                self.check_response(request, event, now)?;
            }
        }
        Ok(())
    }

    fn check_response(&mut self, request: usize, event: Event, now: Time) -> Result<(), Violation> {
        let tracked = &mut self.requests[request];
        match event {
            Event::Done { replies, .. } if would_block(&replies) && tracked.kind != Kind::Write => {
                if !matches!(tracked.kind, Kind::Blocking(Some(timeout)) if timeout <= now) {
                    return Err(tracked.violation("reply", "ends with nil before its timeout"));
                }
                self.situations.add(coverage::TIMED_OUT, 1);
                self.tally.ok += 1;
            }
            Event::Done { replies, .. }
                if is_leaders_rejection(&replies) && !tracked.is_executed =>
            {
                self.tally.failed += 1;
            }
            Event::Done { replies, .. } => {
                self.situations.add(coverage::WOKEN, u64::from(tracked.waiter_id.is_some()));
                self.tally.ok += 1;

                let Some(allowed) = tracked.replies.take() else { return Ok(()) };
                let same = allowed.iter().filter(|it| it.reply == replies);
                let Some(until_ms) = same.map(|it| it.until_ms).max() else {
                    let expected: Vec<&Bytes> = allowed.iter().map(|it| &it.reply).collect();
                    let detail =
                        format!("has the reply {replies:?}, but the log allows {expected:?}");
                    return Err(tracked.violation("reply", &detail));
                };
                if let Some(read) = tracked.timed {
                    self.reads.on_reply(read, tracked.sent, until_ms, &tracked.calls);
                }
                return Ok(());
            }
            Event::Refused { refusal, .. } => {
                if refusal == Refusal::TooLarge {
                    self.situations.add(coverage::OVERSIZED, 1);
                }
                self.situations.add(coverage::OVERLOADED, (refusal == Refusal::Overloaded).into());
                let is_oversized =
                    self.has_small_limit && tracked.calls.bytes_len() > COMMAND_BYTES_MAX;
                // A request that has timed out in a queue has not reached the check of its size.
                let has_waited = tracked.sent + QUEUE_WAIT_MIN <= now;
                if refusal == Refusal::Overloaded && is_oversized && !has_waited {
                    return Err(
                        tracked.violation("retry", "is too large, but gets a retryable error")
                    );
                }
                self.tally.failed += 1;
            }
            _ => {
                let detail = "ends as unknown, without a fault or a change of the leader";
                self.stability.note_unknown(|| tracked.violation("overload", detail));
                self.tally.unknown += 1;
                return Ok(());
            }
        }

        tracked.is_reported_not_executed = true;
        if tracked.is_executed {
            return Err(tracked
                .violation("not-executed", "is in the log, but was reported as not executed"));
        }
        Ok(())
    }

    /// Reports a request to a member that was sent before `before`, and should have completed.
    pub(super) fn unanswered(&self, before: Time) -> Option<Violation> {
        let mut pending = self.pending.iter().map(|&request| &self.requests[request]);
        let tracked = pending.find(|it| {
            it.sent < before && it.kind != Kind::Blocking(None) && self.members.contains(&it.node)
        })?;
        Some(tracked.violation("progress", &format!("has had no response since {}", tracked.sent)))
    }

    /// Reports a client of a member that is still blocked although it could be served.
    pub(super) fn starved(&self) -> Option<Violation> {
        let pending = self.pending.iter().map(|&request| &self.requests[request]);
        let is_blocked =
            |it: &&TrackedRequest| it.waiter_id.is_some() && self.members.contains(&it.node);
        let mut blocked = pending.filter(is_blocked);
        let tracked = blocked
            .find(|it| can_be_served(it.read.as_ref().unwrap_or(&it.calls), &self.machine))?;
        Some(tracked.violation("progress", "stays blocked although an element is available"))
    }

    /// Whether an element may stay reserved for a whole turn: for a client that is gone, or because
    /// two nodes disagree on the order of a queue.
    pub(super) fn has_stale_waits(&self) -> bool {
        self.queued.values().any(|request| {
            let tracked = &self.requests[*request];
            let has_timeout = matches!(tracked.kind, Kind::Blocking(Some(_)));
            let is_connected =
                self.pending.contains(request) && self.members.contains(&tracked.node);
            let is_abandoned = !is_connected && !has_timeout;

            // A blocked reader takes no element, so none is reserved for it.
            let takes_elements = tracked.read.is_none();
            takes_elements && (is_abandoned || tracked.is_requeued)
        })
    }
}
