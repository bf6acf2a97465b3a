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
//! | `retry` | a request that can never fit is not rejected as one that may succeed later |

use concord_harness::situations::Situations;
use concord_harness::tally::Tally;
use raft_core::Index;
use redis_machine::{Calls, CallsBuilder, Command, Event, Machine, Refusal};
use simulator::Violation;
use transport::sorted::{SortedMap, SortedSet};
use transport::{Bytes, NodeId, Time};

use super::coverage;
use super::effects::Effects;
use super::entry::{EXACT, Entry, is_preamble};
use super::expired_reads::{ExpiredReads, Read};
use super::features::{COMMAND_BYTES_MAX, Features};
use super::keys::{KeySet, Keys};
use super::meetings::Meetings;
use super::replies::is_nothing;
use super::wakeups::{can_be_served, next_attempt};

/// Reads whose replies are random, and so differ with the reads that a node has served before.
const RANDOM: [&[u8]; 4] = [b"HRANDFIELD", b"RANDOMKEY", b"SRANDMEMBER", b"ZRANDMEMBER"];

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Kind {
    Write,
    Read,
    /// With the time at which it may end with nil.
    Blocking(Option<Time>),
}

pub(super) struct Asked {
    pub(super) node: NodeId,
    pub(super) sent: Time,
    pub(super) kind: Kind,
    calls: Calls,
    /// The read whose replies it may have.
    read: Option<Calls>,
    /// What the rule `expired-read` knows of it.
    timed: Option<Read>,
    /// The replies that are right so far. `None`: any.
    replies: Option<Vec<Allowed>>,
    is_executed: bool,
    /// Whether its client was told that it has no effect.
    is_void: bool,
    /// The name under which the log has it waiting.
    waits_as: Option<Bytes>,
    /// Whether its node has loaded a snapshot, and so lost the wait queues, since it began to wait.
    has_lost_queue: bool,
    /// Whether it has joined the queues again since. Its node may then have it at another position.
    is_requeued: bool,
}

/// A reply that the log allows.
struct Allowed {
    reply: Bytes,
    /// The log time from which a read must not have it.
    until_ms: i64,
}

/// How far a node is.
#[derive(Clone, Copy)]
pub(super) struct Progress {
    pub(super) snapshot: Index,
    pub(super) applied: Index,
}

pub(super) struct Model {
    pub(super) machine: Machine,
    /// Its keys, and the greatest timestamp so far.
    pub(super) keys: Keys,
    time_ms: i64,
    pub(super) reads: ExpiredReads,
    /// The last committed index, which may hold no command.
    pub(super) index: Index,
    pub(super) members: Vec<NodeId>,
    pub(super) asked: Vec<Asked>,
    pub(super) open: SortedSet<usize>,
    /// Responses whose entries the observer has not seen yet.
    responses: Vec<(usize, Event, Time)>,
    /// The clients in the log's wait queues, and their requests.
    queued: SortedMap<Bytes, usize>,
    effects: Effects,
    pub(super) meetings: Meetings,
    /// Whether the faults have ended, and the repairs have not begun.
    pub(super) is_under_load: bool,
    has_small_limit: bool,
    pub(super) progress: SortedMap<NodeId, Progress>,
    pub(super) last_commit: Time,
    /// When an entry last named all keys.
    pub(super) last_flush: Time,
    /// Whether a node has loaded a snapshot without any command.
    pub(super) has_lost_time: bool,
    pub(super) tally: Tally,
    pub(super) situations: Situations,
}

/// The text that stands for a request in its calls.
pub(super) fn tag(request: usize) -> String {
    format!("9{request:09}")
}

fn tagged(call: &[&[u8]]) -> Option<usize> {
    let word = call.iter().rfind(|word| word.len() == 10 && word[0] == b'9')?;
    std::str::from_utf8(&word[1..]).ok()?.parse().ok()
}

/// Whether a leader may give this error without a log entry, and so from an outdated state: memory
/// is full, or the cluster version lacks an internal command. The request must have no effect.
fn is_leaders_rejection(reply: &[u8]) -> bool {
    reply.starts_with(b"-OOM") || reply == b"-ERR not a command of the log\r\n"
}

impl Asked {
    fn allow_read(&mut self, machine: &Machine, keys: &Keys) {
        let (Some(read), Some(replies)) = (&self.read, &mut self.replies) else { return };
        let mut reply = Vec::new();
        machine.read(read, &mut reply);

        let time_ms = machine.time_ms() as i64;
        let until_ms = self.timed.map_or(i64::MAX, |read| read.valid_until_ms(keys, time_ms));
        match replies.last_mut() {
            Some(last) if *last.reply == *reply => last.until_ms = last.until_ms.max(until_ms),
            _ => replies.push(Allowed { reply: reply.into(), until_ms }),
        }
    }

    fn violation(&self, rule: &str, what: &str) -> Violation {
        Violation::new(rule, format!("`{:.40}` at {} {what}", self.calls, self.node))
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
            asked: Vec::new(),
            open: SortedSet::new(),
            responses: Vec::new(),
            queued: SortedMap::new(),
            effects: Effects::new(features),
            meetings: Meetings::default(),
            is_under_load: false,
            has_small_limit: features.large_values,
            progress: SortedMap::new(),
            last_commit: Time::ZERO,
            last_flush: Time::ZERO,
            has_lost_time: false,
            tally: Tally::default(),
            situations: Situations::default(),
        }
    }

    /// Records a request, whose number is the length of `asked`.
    pub(super) fn on_request(&mut self, node: NodeId, kind: Kind, calls: Calls, sent: Time) {
        let is_random = calls.names().any(|name| RANDOM.contains(&name));
        let mut asked = Asked {
            node,
            sent,
            kind,
            read: (kind == Kind::Read).then(|| calls.clone()),
            timed: (kind == Kind::Read).then(|| self.reads.on_read(node, &calls)).flatten(),
            calls,
            replies: (kind != Kind::Read || !is_random).then(Vec::new),
            is_executed: false,
            is_void: false,
            waits_as: None,
            has_lost_queue: false,
            is_requeued: false,
        };
        asked.allow_read(&self.machine, &self.keys);
        self.open.insert(self.asked.len());
        self.asked.push(asked);
    }

    /// Records the end of a request. It is checked after the step, when the model has the entries that the step has committed.
    pub(super) fn on_response(&mut self, request: usize, event: Event, now: Time) {
        self.responses.push((request, event, now));
    }

    /// Ends a request without a response: its client has left, or its node has crashed.
    pub(super) fn forget(&mut self, request: usize) {
        self.tally.unknown += u64::from(self.open.remove(&request));
    }

    /// Records that a node loads a snapshot.
    pub(super) fn on_load(&mut self, node: NodeId) {
        for &request in self.open.iter() {
            let asked = &mut self.asked[request];
            asked.has_lost_queue |= asked.node == node && asked.waits_as.is_some();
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
        let is_exact = self.machine.rules().0 >= EXACT;
        self.machine.apply(index, command, Some(&mut reply));
        let calls: Vec<Vec<&[u8]>> = command.calls.iter().collect();
        self.check_effects(command, &calls, &reply, is_exact, &mut before)?;

        let name = |call: &[&[u8]]| Bytes::from(call[1..3].join(&b' '));
        let request = match &calls[..] {
            [.., order, call] if order[0] == b"AWAIT" => {
                let request = tagged(call);
                match request.filter(|_| is_nothing(&reply)) {
                    Some(request) => self.on_wait(request, name(order), call, &reply),
                    None => drop(self.queued.remove(&name(order))),
                }
                request.filter(|_| !is_nothing(&reply))
            }
            [.., call] if call[0] == b"LEAVE" => self.queued.remove(&name(call)).and(None),
            [.., call] if call[0] == b"EXISTS" => tagged(call),
            _ => None,
        };
        self.allow_reads_within(index, command, &calls, before);
        for &open in self.open.iter() {
            self.asked[open].allow_read(&self.machine, &self.keys);
        }
        let Some(asked) = request.map(|request| &mut self.asked[request]) else {
            return Ok(None);
        };
        if let Some(replies) = &mut asked.replies {
            replies.push(Allowed { reply: reply.into(), until_ms: i64::MAX });
        }
        if asked.read.is_none() {
            if asked.is_void {
                return Err(
                    asked.violation("not-executed", &format!("is executed by entry {index}"))
                );
            }
            if std::mem::replace(&mut asked.is_executed, true) {
                let what = format!("is executed again by entry {index}");
                return Err(asked.violation("at-most-once", &what));
            }
        }
        Ok(request)
    }

    /// Runs the rules that do not trust the machine on the entry that it has just applied.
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

        let (_, ready) = self.machine.take_news();
        let woken: Vec<_> = ready.into_iter().flat_map(|(_, clients)| clients).collect();
        self.effects.check(&entry, &woken, &self.machine, before, &mut self.situations)?;

        let awaited = self.effects.wakeups.awaited();
        self.meetings.on_entry(&entry, awaited, self.last_commit, &mut self.situations);
        Ok(())
    }

    /// Allows blocked readers the states between the commands of a pipeline, where they are served.
    fn allow_reads_within(
        &mut self,
        index: Index,
        command: &Command,
        calls: &[Vec<&[u8]>],
        mut before: impl FnMut() -> Machine,
    ) {
        let is_blocked_reader = |it: &Asked| it.read.is_some() && it.kind != Kind::Read;
        let is_transaction = calls.iter().any(|call| call[0] == b"EXEC");
        if is_transaction || !self.open.iter().any(|&open| is_blocked_reader(&self.asked[open])) {
            return;
        }
        // The last call is the tag, which changes nothing.
        for len in 1..calls.len().saturating_sub(1) {
            let mut prefix = CallsBuilder::default();
            calls[..len].iter().for_each(|call| prefix.push(call.iter().copied()));
            let mut state = before();
            state.apply(
                index,
                &Command { time_ms: command.time_ms, calls: prefix.finish(2) },
                None,
            );
            for &open in self.open.iter() {
                if is_blocked_reader(&self.asked[open]) {
                    self.asked[open].allow_read(&state, &self.keys);
                }
            }
        }
    }

    /// An attempt of a blocking command has found nothing.
    fn on_wait(&mut self, request: usize, name: Bytes, call: &[&[u8]], reply: &[u8]) {
        let asked = &mut self.asked[request];
        self.queued.insert(name.clone(), request);
        asked.waits_as = Some(name);
        asked.is_requeued |= asked.has_lost_queue;
        if reply.starts_with(b"-READFROM ") {
            asked.read = Some(next_attempt(call, reply, asked.calls.protocol()));
        }
    }

    pub(super) fn check_responses(&mut self) -> Result<(), Violation> {
        for (request, event, now) in std::mem::take(&mut self.responses) {
            if self.open.remove(&request) {
                self.check_response(request, event, now)?;
            }
        }
        Ok(())
    }

    fn check_response(&mut self, request: usize, event: Event, now: Time) -> Result<(), Violation> {
        let asked = &mut self.asked[request];
        match event {
            Event::Done { replies, .. } if is_nothing(&replies) && asked.kind != Kind::Write => {
                if !matches!(asked.kind, Kind::Blocking(Some(timeout)) if timeout <= now) {
                    return Err(asked.violation("reply", "ends with nil before its timeout"));
                }
                self.situations.add(coverage::TIMED_OUT, 1);
                self.tally.ok += 1;
            }
            Event::Done { replies, .. } if is_leaders_rejection(&replies) && !asked.is_executed => {
                self.tally.failed += 1;
            }
            Event::Done { replies, .. } => {
                self.situations.add(coverage::WOKEN, u64::from(asked.waits_as.is_some()));
                self.tally.ok += 1;
                let Some(allowed) = asked.replies.take() else { return Ok(()) };
                let same = allowed.iter().filter(|it| it.reply == replies);
                let Some(until_ms) = same.map(|it| it.until_ms).max() else {
                    let right: Vec<&Bytes> = allowed.iter().map(|it| &it.reply).collect();
                    let what = format!("has the reply {replies:?}, but the log allows {right:?}");
                    return Err(asked.violation("reply", &what));
                };
                if let Some(read) = asked.timed {
                    self.reads.on_reply(read, asked.sent, until_ms, &asked.calls);
                }
                return Ok(());
            }
            Event::Refused { refusal, .. } => {
                if refusal == Refusal::TooLarge {
                    self.situations.add(coverage::OVERSIZED, 1);
                }
                let is_oversized =
                    self.has_small_limit && asked.calls.bytes_len() > COMMAND_BYTES_MAX;
                if refusal == Refusal::Overloaded && is_oversized {
                    return Err(asked.violation("retry", "can never fit, and is told to try again"));
                }
                self.tally.failed += 1;
            }
            _ => {
                self.tally.unknown += 1;
                return Ok(());
            }
        }
        asked.is_void = true;
        if asked.is_executed {
            return Err(
                asked.violation("not-executed", "is in the log, but its client hears otherwise")
            );
        }
        Ok(())
    }

    /// A request at a member, sent before this time, that must end and has not.
    pub(super) fn unanswered(&self, before: Time) -> Option<Violation> {
        let mut open = self.open.iter().map(|&request| &self.asked[request]);
        let asked = open.find(|it| {
            it.sent < before && it.kind != Kind::Blocking(None) && self.members.contains(&it.node)
        })?;
        Some(asked.violation("progress", &format!("has had no response since {}", asked.sent)))
    }

    /// A blocked client of a member for which the keys have something.
    pub(super) fn starved(&self) -> Option<Violation> {
        let open = self.open.iter().map(|&request| &self.asked[request]);
        let is_blocked = |it: &&Asked| it.waits_as.is_some() && self.members.contains(&it.node);
        let mut blocked = open.filter(is_blocked);
        let asked = blocked
            .find(|it| can_be_served(it.read.as_ref().unwrap_or(&it.calls), &self.machine))?;
        Some(asked.violation("progress", "stays blocked while its element is there"))
    }

    /// Whether an element may stay reserved for a whole turn: for a client that is gone, or because
    /// two nodes disagree on the order of a queue.
    pub(super) fn has_stale_waits(&self) -> bool {
        self.queued.values().any(|request| {
            let asked = &self.asked[*request];
            let has_timed_out = matches!(asked.kind, Kind::Blocking(Some(_)));
            let is_there = self.open.contains(request) && self.members.contains(&asked.node);
            (!is_there && !has_timed_out || asked.is_requeued) && asked.read.is_none()
        })
    }
}
