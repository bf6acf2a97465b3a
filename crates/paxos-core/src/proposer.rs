//! The proposer role: one ballot, from phase 1 to the choice of a value.
//!
//! # Stages (*Paxos Made Simple*, §2.2)
//!
//! | stage | condition | next stage |
//! |---|---|---|
//! | preparing | a read quorum has promised, and reported an accepted proposal | proposing the value of the *highest* ballot reported |
//! | preparing | a read quorum has promised, and reported none | free |
//! | free | the caller supplies a value | proposing that value |
//!
//! # Invariants
//!
//! - Only promises for this ballot count, one per acceptor.
//! - At most one value is proposed in the ballot.

use alloc::vec::Vec;

use quorum::QuorumSystem;
use transport::{NodeId, weakness};

use crate::{Ballot, Proposal};

/// The state of a Paxos proposer for one ballot. Create a new one for each attempt.
///
/// ```
/// use paxos_core::quorum::QuorumSystem;
/// use paxos_core::transport::NodeId;
/// use paxos_core::{Ballot, Mandate, Proposal, Proposer};
/// let quorums = QuorumSystem::majority([1, 2, 3].map(NodeId)).unwrap();
/// let ballot = |round| Ballot { round, node: NodeId(1) };
/// let old = Proposal { ballot: ballot(1), value: "left" };
///
/// let mut proposer = Proposer::new(ballot(5));
/// assert_eq!(proposer.on_promise(NodeId(1), ballot(5), None, &quorums), None);
/// // A second promise makes a quorum, and it binds the proposer to the value accepted before.
/// let mandate = proposer.on_promise(NodeId(2), ballot(5), Some(old), &quorums);
/// assert_eq!(mandate, Some(Mandate::Bound));
/// assert_eq!(proposer.proposal().map(|proposal| proposal.value), Some("left"));
/// assert_eq!(proposer.offer("right"), Err("right"));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Proposer<V> {
    ballot: Ballot,
    stage: Stage<V>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Stage<V> {
    Preparing {
        /// The nodes that promised, sorted.
        promised: Vec<NodeId>,
        /// The highest-numbered proposal that they reported.
        highest: Option<Proposal<V>>,
    },
    Free,
    Proposing(Proposal<V>),
}

/// The result of phase 1: which value the proposer may propose.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Mandate {
    /// Any value. No acceptor in the quorum has accepted one, so no lower ballot has chosen or can
    /// choose a value.
    Free,
    /// Only the value of [`Proposer::proposal`], because it may already be chosen.
    Bound,
}

impl<V> Proposer<V> {
    /// Creates a proposer for `ballot`.
    #[must_use]
    pub const fn new(ballot: Ballot) -> Self {
        let stage = Stage::Preparing { promised: Vec::new(), highest: None };
        Self { ballot, stage }
    }

    /// Records a promise for `ballot` from `from`, with the proposal that it had accepted. Returns
    /// the mandate exactly once, when a read quorum is complete.
    ///
    /// Ignores promises for other ballots, duplicates, promises from non-members, and those that
    /// report a proposal in this ballot or a higher one.
    pub fn on_promise(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        accepted: Option<Proposal<V>>,
        quorums: &QuorumSystem<NodeId>,
    ) -> Option<Mandate> {
        let Stage::Preparing { promised, highest } = &mut self.stage else {
            return None;
        };

        // A promise for an earlier ballot does not forbid acceptances between that ballot and this
        // one, so what it reports may be out of date.
        let ballot = if weakness("stale-promise-counted") { self.ballot } else { ballot };
        if ballot != self.ballot || !quorums.contains(&from) {
            return None;
        }

        // Nothing can be accepted in this ballot before phase 1 ends, and an acceptor with a higher
        // one would have rejected the request.
        let is_possible = accepted.as_ref().is_none_or(|old| old.ballot < ballot);
        if !is_possible {
            return None;
        }

        let Err(index) = promised.binary_search(&from) else {
            return None;
        };
        promised.insert(index, from);

        // If a value was chosen, every higher ballot proposed that value too. So of all reported
        // proposals only the highest is sure to carry it (Paxos Made Simple, P2c).
        let accepted = accepted.filter(|_| !weakness("accepted-value-ignored"));
        let is_reversed = weakness("lowest-accepted-adopted");
        if let Some(accepted) = accepted
            && highest
                .as_ref()
                .is_none_or(|highest| (accepted.ballot > highest.ballot) != is_reversed)
        {
            *highest = Some(accepted);
        }

        // Only a read quorum is sure to include an acceptor of every chosen value.
        if !quorums.is_read_quorum(|node| promised.binary_search(node).is_ok()) {
            return None;
        }

        match highest.take() {
            Some(Proposal { value, .. }) => {
                self.stage = Stage::Proposing(Proposal { ballot, value });
                Some(Mandate::Bound)
            }
            None => {
                self.stage = Stage::Free;
                Some(Mandate::Free)
            }
        }
    }

    /// Sets the value to propose, after [`Mandate::Free`].
    ///
    /// # Errors
    ///
    /// The proposer is not free to choose. The value is returned.
    pub fn offer(&mut self, value: V) -> Result<(), V> {
        if !matches!(self.stage, Stage::Free) {
            return Err(value);
        }
        let ballot = self.ballot;
        self.stage = Stage::Proposing(Proposal { ballot, value });
        Ok(())
    }

    /// The ballot.
    #[must_use]
    pub const fn ballot(&self) -> Ballot {
        self.ballot
    }

    /// The proposal for phase 2, once its value is determined.
    #[must_use]
    pub const fn proposal(&self) -> Option<&Proposal<V>> {
        match &self.stage {
            Stage::Proposing(proposal) => Some(proposal),
            Stage::Preparing { .. } | Stage::Free => None,
        }
    }

    /// Whether phase 1 is incomplete and `node` has not promised yet.
    #[must_use]
    pub fn awaits(&self, node: NodeId) -> bool {
        match &self.stage {
            Stage::Preparing { promised, .. } => promised.binary_search(&node).is_err(),
            Stage::Free | Stage::Proposing(_) => false,
        }
    }
}
