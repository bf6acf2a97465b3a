//! The rule `expired-read`: a read does not see a key whose deadline had passed when it was sent.
//!
//! Keys expire by *log time*, the clock that the leader stamps on log entries. A read has no entry,
//! but the leader's timestamps give a lower bound on its log time: the leader's clock never falls
//! below a timestamp, and never runs faster than true time, apart from drift. Each leader has its
//! own clock, so the rule covers only reads that begin and end in one term.
//!
//! It also covers only deadlines that the leader had applied when the read was sent. A read may be
//! ordered directly after a concurrent write, however short the TTL that the write sets.

use raft_core::{Index, Role, Term};
use redis_machine::{Calls, Node};
use simulator::Violation;
use transport::{NodeId, Time};

use super::entry::EXACT_VERSION;
use super::keys::{KeySet, Keys};

/// The tolerance by which a `TTL` reply may be too high.
const TTL_ERROR_MS: i64 = 50;

#[derive(Default)]
pub(super) struct ExpiredReads {
    /// The newest term that has had a leader.
    term: Term,
    /// That leader's last log index when it was first observed to use log time. Entries up to this
    /// index may carry wall-clock timestamps.
    counts_from: Option<Index>,
    /// The leader's applied index, once it has reached `counts_from`.
    applied: Option<Index>,
    /// The leader's timestamps, each with a true time by which it had been issued.
    stamps: Vec<(Time, i64)>,
    /// Reads that wait for the first timestamp after them.
    undecided: Vec<TimedReply>,
}

/// The state of the cluster when a read was sent.
#[derive(Clone, Copy)]
pub(super) struct Read {
    node: NodeId,
    term: Term,
    applied: Index,
    keys: KeySet,
    has_ttl: bool,
}

/// A reply that is valid only before a certain log time.
struct TimedReply {
    node: NodeId,
    sent: Time,
    valid_until_ms: i64,
    calls: Calls,
}

impl ExpiredReads {
    pub(super) const fn term(&self) -> Term {
        self.term
    }

    /// Captures the state for a read that is sent now, or returns `None` if the rule does not
    /// apply.
    pub(super) fn on_read(&self, node: NodeId, calls: &Calls) -> Option<Read> {
        let keys = calls.iter().fold(KeySet::default(), |keys, it| keys.union(KeySet::of(&it)));
        let has_ttl = calls.names().any(|name| matches!(name, b"TTL" | b"PTTL"));
        Some(Read { node, term: self.term, applied: self.applied?, keys, has_ttl })
    }

    /// Records a reply that is valid only before `valid_until_ms`.
    pub(super) fn on_reply(&mut self, read: Read, sent: Time, valid_until_ms: i64, calls: &Calls) {
        if read.term == self.term && valid_until_ms < i64::MAX {
            self.undecided.push(TimedReply {
                node: read.node,
                sent,
                valid_until_ms,
                calls: calls.clone(),
            });
        }
    }

    pub(super) fn after_step(&mut self, node: &Node, now: Time) -> Result<(), Violation> {
        let raft = node.raft();
        if raft.role() != Role::Leader || raft.term() < self.term {
            return Ok(());
        }
        if raft.term() > self.term {
            *self = Self { term: raft.term(), ..Self::default() };
        }
        if node.machine().cluster_version() < EXACT_VERSION {
            return Ok(());
        }

        let (last, applied) = (raft.log().last().index, node.machine().applied());
        if applied < *self.counts_from.get_or_insert(last) {
            return Ok(());
        }
        self.applied = Some(applied);
        if let Some(Some(command)) = raft.log().command(last)
            && Some(last) > self.counts_from
            && self.stamps.last().is_none_or(|&(_, old_ms)| old_ms < command.time_ms as i64)
        {
            self.stamps.push((now, command.time_ms as i64));
        }
        self.decide()
    }

    fn decide(&mut self) -> Result<(), Violation> {
        let Some(&(last, _)) = self.stamps.last() else { return Ok(()) };
        for reply in self.undecided.extract_if(.., |it| it.sent < last) {
            let next = self.stamps.partition_point(|&(at, _)| at <= reply.sent);
            let (at, stamp_ms) = self.stamps[next];
            let fastest_ms = (at.since(reply.sent).as_nanos() * 10 / 9).div_ceil(1_000_000);
            let earlier_ms = self.stamps[..next].last().map_or(0, |&(_, stamp_ms)| stamp_ms);

            let late_ms = earlier_ms.max(stamp_ms - fastest_ms as i64) - reply.valid_until_ms;
            if late_ms >= 0 {
                let TimedReply { node, calls, sent, .. } = reply;
                let detail = format!("a reply that had been out of date for at least {late_ms} ms");
                return Err(Violation::new(
                    "expired-read",
                    format!("`{calls:.40}`, sent to {node} at {sent}, has {detail}"),
                ));
            }
        }
        Ok(())
    }
}

impl Read {
    /// The log time at which a reply to this read becomes stale, if it was served from `keys` at
    /// log time `time_ms`.
    pub(super) fn valid_until_ms(self, keys: &Keys, time_ms: i64) -> i64 {
        let known = self.keys.iter().map(|key| keys[key]).filter(|it| it.since <= self.applied);
        match known.filter_map(|state| state.absent_from_ms).min() {
            Some(expiry_ms) if self.has_ttl => expiry_ms.min(time_ms + TTL_ERROR_MS),
            Some(expiry_ms) => expiry_ms,
            None => i64::MAX,
        }
    }
}
