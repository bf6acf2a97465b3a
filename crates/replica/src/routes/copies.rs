//! Deduplication of forwarded requests: a message may be duplicated, delayed or lost, and its
//! request must be executed at most once.
//!
//! 1. A request is forwarded to the leader of one term, under a unique number.
//! 2. A node accepts a number once, and only while it leads that term. It never leads a term again
//!    after a crash.
//! 3. A node responds `NotTaken` only for a term that began after its own start. For an earlier
//!    term it may have accepted a copy before it crashed, so it stays silent, and a write ends as
//!    unknown.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};

use transport::NodeId;

use crate::message::Attempt;

/// How many sender incarnations a leader remembers, and how many missing numbers of each.
const INCARNATIONS_MAX: usize = 256;
const MISSING_MAX: usize = 4_096;

/// The sending side.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Sent {
    /// This node's incarnation: a random number chosen at each start.
    pub(crate) incarnation: u64,
    target: (NodeId, u64),
    number: u64,
}

/// The receiving side.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Received {
    /// The term that the node had reached when it started.
    pub(crate) first_term: u64,
    /// The newest term in which the node received requests.
    term: u64,
    numbers: BTreeMap<(NodeId, u64), Numbers>,
    /// The keys of `numbers`, the oldest first.
    incarnations: VecDeque<(NodeId, u64)>,
}

/// A set of sequence numbers, stored as the highest one and the gaps below it.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Numbers {
    highest: u64,
    missing: BTreeSet<u64>,
}

impl Numbers {
    /// Inserts a number, and returns whether it is new. An evicted gap counts as already seen.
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
    /// The ID of the next attempt at this leader.
    pub(crate) fn attempt(&mut self, leader: NodeId, term: u64, ticket: u64) -> Attempt {
        if self.target != (leader, term) {
            self.target = (leader, term);
            self.number = 0;
        }
        self.number += 1;
        Attempt { term, incarnation: self.incarnation, number: self.number, ticket }
    }
}

impl Received {
    /// Whether this is the first copy of a request of this term.
    pub(crate) fn is_first(&mut self, from: NodeId, attempt: &Attempt) -> bool {
        if attempt.term <= self.first_term || attempt.term < self.term {
            return false;
        }
        if attempt.term > self.term {
            self.term = attempt.term;
            self.numbers.clear();
            self.incarnations.clear();
        }

        let sender = (from, attempt.incarnation);
        if !self.numbers.contains_key(&sender) {
            if self.incarnations.len() == INCARNATIONS_MAX
                && let Some(oldest) = self.incarnations.pop_front()
            {
                self.numbers.remove(&oldest);
            }
            self.incarnations.push_back(sender);
        }
        self.numbers.entry(sender).or_default().insert(attempt.number)
    }
}
