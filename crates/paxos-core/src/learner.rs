//! The learner role: counts acceptances to find out which value is chosen.
//!
//! # Rules
//!
//! 1. A value is chosen once a write quorum has accepted it in *one* ballot (*Paxos Made Simple*,
//!    §2.2). Acceptances from different ballots are never combined, even for equal values.
//! 2. The first value learned is the decision, and it never changes.
//!
//! The learner keeps only the highest ballot of each acceptor, so its memory is bounded. It can
//! therefore miss a chosen ballot when an acceptor moves on to a higher one, which then has the
//! same value. It never reports a value that is not chosen.

use alloc::vec::Vec;

use quorum::QuorumSystem;
use transport::{NodeId, weakness};

use crate::{Ballot, Change};

/// The state of a Paxos learner.
///
/// ```
/// use paxos_core::quorum::QuorumSystem;
/// use paxos_core::transport::NodeId;
/// use paxos_core::{Ballot, Learner};
/// let quorums = QuorumSystem::majority([1, 2, 3].map(NodeId)).unwrap();
/// let ballot = |round| Ballot { round, node: NodeId(1) };
/// let mut learner = Learner::new();
/// assert!(!learner.on_accepted(NodeId(1), ballot(1), &"left", &quorums));
/// // Two acceptances, but of two ballots.
/// assert!(!learner.on_accepted(NodeId(2), ballot(2), &"left", &quorums));
/// assert!(learner.on_accepted(NodeId(1), ballot(2), &"left", &quorums));
/// assert_eq!(learner.decided(), Some(&"left"));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Learner<V> {
    /// The highest ballot that each acceptor is known to have accepted, sorted by acceptor.
    accepted: Vec<(NodeId, Ballot)>,
    decided: Option<V>,
}

/// A node announced a decision that differs from the known one, which is kept.
#[derive(Clone, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[error("another value was decided")]
pub struct Contradiction<V> {
    /// The conflicting value.
    pub value: V,
}

impl<V> Learner<V> {
    /// Creates a learner without any acceptances.
    #[must_use]
    pub const fn new() -> Self {
        Self { accepted: Vec::new(), decided: None }
    }

    /// The decision, if it is known.
    #[must_use]
    pub const fn decided(&self) -> Option<&V> {
        self.decided.as_ref()
    }

    /// Whether `node` is known to have accepted `ballot` or a higher one.
    #[must_use]
    pub fn has_accepted(&self, node: NodeId, ballot: Ballot) -> bool {
        self.position(node)
            .is_ok_and(|index| self.accepted.get(index).is_some_and(|&(_, seen)| seen >= ballot))
    }

    fn position(&self, node: NodeId) -> Result<usize, usize> {
        self.accepted.binary_search_by_key(&node, |&(acceptor, _)| acceptor)
    }
}

impl<V: Clone> Learner<V> {
    /// Records that `from` accepted `value` in `ballot`. Returns whether this completes a write
    /// quorum.
    ///
    /// Ignores non-members, duplicates, and ballots lower than one already seen from that acceptor.
    pub fn on_accepted(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        value: &V,
        quorums: &QuorumSystem<NodeId>,
    ) -> bool {
        if self.decided.is_some() || !quorums.contains(&from) {
            return false;
        }

        match self.position(from) {
            Ok(index) => match self.accepted.get_mut(index) {
                Some((_, seen)) if *seen < ballot => *seen = ballot,
                _ => return false,
            },
            Err(index) => self.accepted.insert(index, (from, ballot)),
        }

        // Rule 1. A quorum that holds one value in different ballots has not chosen it: another
        // value in a ballot between them can still be adopted by the next proposer.
        let in_any = |node: &NodeId| self.accepted.iter().any(|(acceptor, _)| acceptor == node);
        let in_this_ballot = |node: &NodeId| self.accepted.contains(&(*node, ballot));
        let in_this_ballot = |node: &NodeId| {
            in_this_ballot(node) || weakness("ballots-mixed-by-the-learner") && in_any(node)
        };

        let is_chosen = quorums.is_write_quorum(in_this_ballot);
        if is_chosen {
            self.decided = Some(value.clone());
        }
        is_chosen
    }
}

impl<V: PartialEq> Learner<V> {
    /// Records a decision announced by another node.
    ///
    /// # Errors
    ///
    /// A different value was already decided. No correct node causes this.
    pub fn on_decided(&mut self, value: V) -> Result<Change, Contradiction<V>> {
        match &self.decided {
            None => {
                self.decided = Some(value);
                Ok(Change::New)
            }
            Some(decided) if *decided == value => Ok(Change::Repeated),
            Some(_) => Err(Contradiction { value }),
        }
    }
}

impl<V> Default for Learner<V> {
    fn default() -> Self {
        Self::new()
    }
}
