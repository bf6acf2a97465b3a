//! Deduplication of forwarded requests: a message may be duplicated, delayed or lost, and its
//! request must be executed at most once.
//!
//! 1. A request is forwarded to the leader of one term, under a unique number.
//! 2. A node accepts a number once, and only while it leads that term. It never leads a term again
//!    after a crash.
//! 3. A node responds `NotTaken` only for a term that began after its own start. For an earlier
//!    term it may have accepted a copy before it crashed, so it stays silent, and a write ends as
//!    unknown.
//!
//! # State
//!
//! Owns [`Sent`] and [`Received`], and changes nothing else.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};

use raft_core::Term;
use transport::NodeId;

use crate::message::Attempt;

/// How many incarnations of one node a leader serves in one term. The limit is per node, so that a
/// restart loop does not lock out the healthy nodes.
const INCARNATIONS_MAX: usize = 1 << 16;

/// How many of the newest incarnations keep their missing numbers, and how many each keeps.
const RECENT_MAX: usize = 256;
pub(crate) const MISSING_MAX: usize = 4_096;

/// The sending side.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Sent {
    /// This node's incarnation: a random number chosen at each start.
    incarnation: u64,
    /// The receiver of the last attempt, if there was one.
    target: Option<Target>,
    /// The number of attempts at that receiver.
    number: u64,
}

/// The leader of one term.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Target {
    leader: NodeId,
    term: Term,
}

/// The receiving side.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Received {
    /// The term that the node had reached when it started.
    first_term: u64,
    /// The term that `numbers` belongs to. It only grows.
    term: u64,
    /// The numbers that each sender has used in that term, by node and incarnation. No sender is
    /// forgotten within a term, because copies of its requests would then be executed again.
    numbers: BTreeMap<NodeId, BTreeMap<u64, Numbers>>,
    /// The newest senders in `numbers`, the oldest first. There are at most [`RECENT_MAX`].
    recent: VecDeque<Sender>,
}

/// A node between one start and the next. Its numbers begin at 1 again after a restart.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Sender {
    node: NodeId,
    incarnation: u64,
}

/// A set of sequence numbers, stored as the highest one and the gaps below it.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Numbers {
    /// Every number from 1 to this one is in the set, unless it is missing.
    highest: u64,
    /// The highest gaps, at most [`MISSING_MAX`].
    missing: BTreeSet<u64>,
}

impl Numbers {
    /// Inserts a number, and returns whether it is new. An evicted gap counts as already seen, so
    /// its request is dropped rather than executed twice.
    fn insert(&mut self, number: u64) -> bool {
        if number <= self.highest {
            return self.missing.remove(&number);
        }

        let first = number.saturating_sub(MISSING_MAX as u64);
        self.missing.extend(first.max(self.highest + 1)..number);
        while self.missing.len() > MISSING_MAX {
            self.missing.pop_first();
        }
        self.highest = number;
        true
    }
}

impl Sent {
    pub(crate) const fn start(&mut self, incarnation: u64) {
        self.incarnation = incarnation;
    }

    /// The ID of the next attempt at this leader.
    pub(crate) fn attempt(&mut self, leader: NodeId, term: Term, ticket: u64) -> Attempt {
        let target = Some(Target { leader, term });
        if self.target != target {
            self.target = target;
            self.number = 0;
        }
        self.number += 1;
        Attempt { term: term.0, incarnation: self.incarnation, number: self.number, ticket }
    }

    pub(crate) const fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// The receiver of the latest attempt.
    pub(crate) fn receiver(&self) -> Option<NodeId> {
        self.target.map(|target| target.leader)
    }

    /// The number of attempts at that receiver.
    pub(crate) const fn attempts(&self) -> u64 {
        self.number
    }

    /// Whether this node made an attempt after its last start.
    pub(crate) const fn is_of_this_incarnation(&self, attempt: &Attempt) -> bool {
        attempt.incarnation == self.incarnation
    }
}

impl Received {
    pub(crate) const fn start(&mut self, term: Term) {
        self.first_term = term.0;
    }

    /// Records an attempt, and returns whether it is certainly the first copy.
    pub(crate) fn is_first(&mut self, from: NodeId, attempt: &Attempt) -> bool {
        // The numbers of these terms are forgotten, so the request may have been accepted already.
        if attempt.term <= self.first_term || attempt.term < self.term {
            return false;
        }
        if attempt.term > self.term {
            self.term = attempt.term;
            self.numbers.clear();
            self.recent.clear();
        }

        let incarnations = self.numbers.entry(from).or_default();
        if let Some(numbers) = incarnations.get_mut(&attempt.incarnation) {
            return numbers.insert(attempt.number);
        }
        if incarnations.len() == INCARNATIONS_MAX {
            return false;
        }

        // An old incarnation has usually ended, and would keep its gaps forever.
        if self.recent.len() == RECENT_MAX
            && let Some(oldest) = self.recent.pop_front()
        {
            self.numbers_of(oldest).missing.clear();
        }
        let sender = Sender { node: from, incarnation: attempt.incarnation };
        self.recent.push_back(sender);
        self.numbers_of(sender).insert(attempt.number)
    }

    fn numbers_of(&mut self, sender: Sender) -> &mut Numbers {
        self.numbers.entry(sender.node).or_default().entry(sender.incarnation).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restart_loop_locks_out_only_its_node() {
        let (unstable, healthy) = (NodeId(1), NodeId(2));
        let first_of = |incarnation| Attempt { term: 1, incarnation, number: 1, ticket: 1 };
        let mut received = Received::default();
        let limit = INCARNATIONS_MAX as u64;
        assert!((0..limit).all(|incarnation| received.is_first(unstable, &first_of(incarnation))));

        assert!(!received.is_first(unstable, &first_of(limit)));
        assert!(received.is_first(healthy, &first_of(0)));
        assert!(!received.is_first(healthy, &first_of(0)));
    }
}
