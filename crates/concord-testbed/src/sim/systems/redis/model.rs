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

use raft_core::Index;
use redis_machine::{Calls, CallsBuilder, Command, Event, Machine, Refusal};
use simulator::Violation;
use transport::sorted::{SortedMap, SortedSet};
use transport::{Bytes, NodeId, Time};

use super::coverage;
use super::effects::Effects;
use super::features::{COMMAND_BYTES_MAX, Features};
use crate::sim::situations::Situations;
use crate::sim::tally::Tally;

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
    /// The replies that are right so far. `None`: any.
    replies: Option<Vec<Bytes>>,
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

pub(super) struct Model {
    pub(super) machine: Machine,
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
    has_small_limit: bool,
    /// For each member the index of its snapshot, and its applied index.
    pub(super) progress: SortedMap<NodeId, (Index, Index)>,
    pub(super) last_commit: Time,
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

fn is_nil(reply: &[u8]) -> bool {
    matches!(reply, b"*-1\r\n" | b"$-1\r\n") || reply.starts_with(b"-READFROM ")
}

/// Whether a leader may give this error without a log entry, and so from an outdated state: memory
/// is full, or the cluster version lacks an internal command. The request must have no effect.
fn is_leaders_rejection(reply: &[u8]) -> bool {
    reply.starts_with(b"-OOM") || reply == b"-ERR not a command of the log\r\n"
}

fn one_call(call: Vec<&[u8]>) -> Calls {
    let mut builder = CallsBuilder::default();
    builder.push(call);
    builder.finish(2)
}

impl Asked {
    fn allow_read(&mut self, machine: &Machine) {
        if let (Some(read), Some(replies)) = (&self.read, &mut self.replies) {
            let mut reply = Vec::new();
            machine.read(read, &mut reply);
            if replies.last().is_none_or(|last| **last != *reply) {
                replies.push(reply.into());
            }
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
            index: Index(0),
            members: Vec::new(),
            asked: Vec::new(),
            open: SortedSet::new(),
            responses: Vec::new(),
            queued: SortedMap::new(),
            effects: Effects::new(features),
            has_small_limit: features.large_values,
            progress: SortedMap::new(),
            last_commit: Time::ZERO,
            has_lost_time: false,
            tally: Tally::default(),
            situations: Situations::default(),
        }
    }

    /// Records a request, whose number is the length of `asked`.
    pub(super) fn on_request(&mut self, node: NodeId, kind: Kind, calls: Calls, sent: Time) {
        let is_random = calls.iter().any(|call| RANDOM.contains(&call[0]));
        let mut asked = Asked {
            node,
            sent,
            kind,
            read: (kind == Kind::Read).then(|| calls.clone()),
            calls,
            replies: (kind != Kind::Read || !is_random).then(Vec::new),
            is_executed: false,
            is_void: false,
            waits_as: None,
            has_lost_queue: false,
            is_requeued: false,
        };
        asked.allow_read(&self.machine);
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
        self.machine.apply(index, command, Some(&mut reply));
        self.effects.check(&self.machine, command, &reply, &mut before, &mut self.situations)?;
        let calls: Vec<Vec<&[u8]>> = command.calls.iter().collect();
        let name = |call: &[&[u8]]| Bytes::from(call[1..3].join(&b' '));
        let request = match &calls[..] {
            [.., order, call] if order[0] == b"AWAIT" => {
                let request = tagged(call);
                match request.filter(|_| is_nil(&reply)) {
                    Some(request) => self.on_wait(request, name(order), call, &reply),
                    None => drop(self.queued.remove(&name(order))),
                }
                request.filter(|_| !is_nil(&reply))
            }
            [.., call] if call[0] == b"LEAVE" => self.queued.remove(&name(call)).and(None),
            [.., call] if call[0] == b"EXISTS" => tagged(call),
            _ => None,
        };
        self.allow_reads_within(index, command, &calls, before);
        for &open in self.open.iter() {
            self.asked[open].allow_read(&self.machine);
        }
        let Some(asked) = request.map(|request| &mut self.asked[request]) else {
            return Ok(None);
        };
        asked.replies.iter_mut().for_each(|replies| replies.push(reply[..].into()));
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
                    self.asked[open].allow_read(&state);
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
        if let Some(id) = reply.strip_prefix(b"-READFROM ") {
            let call = [&call[..call.len() - 1], &[id.trim_ascii_end()]].concat();
            asked.read = Some(one_call(call));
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
            Event::Done { replies, .. } if is_nil(&replies) && asked.kind != Kind::Write => {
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
                let Some(right) = asked.replies.as_ref().filter(|it| !it.contains(&replies)) else {
                    return Ok(());
                };
                let what = format!("has the reply {replies:?}, but the log allows {right:?}");
                return Err(asked.violation("reply", &what));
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

    /// A blocked client of a member for which the keys have something.
    pub(super) fn starved(&self) -> Option<Violation> {
        let open = self.open.iter().map(|&request| &self.asked[request]);
        let is_blocked = |it: &&Asked| it.waits_as.is_some() && self.members.contains(&it.node);
        let asked = open.filter(is_blocked).find(|asked| {
            let mut calls = CallsBuilder::default();
            calls.push(["AWAIT", "0", "0", "0", "1"].map(str::as_bytes));
            asked.read.as_ref().unwrap_or(&asked.calls).iter().for_each(|call| calls.push(call));
            let command = Command { time_ms: 0, calls: calls.finish(2) };
            let mut reply = Vec::new();
            self.machine.clone().apply(self.index.next(), &command, Some(&mut reply));
            !is_nil(&reply) && !reply.starts_with(b"-")
        })?;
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
