//! The rejoin protocol: safe recovery of an acceptor that has lost its stable storage.
//!
//! A promise sent before the loss may still be in flight. Its proposer would count it, and the
//! acceptor, having forgotten it, could break it. Copying the state of a read quorum does not
//! prevent this, because that proposer may be outside the quorum.
//!
//! # Rules
//!
//! 1. Until it has rejoined, the node does not promise, accept, propose or respond to requests.
//! 2. It requests the state of *every* other member. The request has a new nonce after each start,
//!    so stale responses do not count.
//! 3. A member first abandons its own ballot and promises a higher one. Then it responds with that
//!    promise and its accepted proposal, once both are durable.
//! 4. The node adopts the highest-numbered proposal, and promises a ballot of its own that is 2²⁰
//!    rounds above the highest promise. One record makes both durable before the node reports any
//!    state. After a crash before that record, the protocol restarts.
//! 5. A node starts no ballot while it may be far ahead of its peers: after it has rejoined, or
//!    after 2¹⁹ unconfirmed ballots. It waits until a peer reports an equally high promise.
//!
//! # Safety
//!
//! A proposer counts promises and acceptances only for its own ballot. After rule 3, no message
//! that the node sent before the loss can be counted. The node honours those that were already
//! counted:
//!
//! - *Promises.* The member may have sent accept requests in its ballot. Its response reports a
//!   higher promise, so the node accepts nothing below that ballot.
//! - *Acceptances.* The member may have learned a decision. A proposer durably accepts its own
//!   proposal before sending it, so its response contains that proposal or a higher one. If it has
//!   itself rejoined since, it has the proposal from another acceptor. A node that is a write
//!   quorum by itself may have held the only copy of a decision, so it cannot rejoin.
//! - *The node's own ballots.* Messages with them may still be in flight, but no ballot is reused.
//!   By rule 5 each was less than 2²⁰ rounds above some peer's promise, so it is lower than the
//!   promise of rule 4. A peer that has itself rejoined since has collected all other promises, so
//!   its promise has not decreased.
//!
//! Two nodes that lose their storage at the same time wait for each other forever, because neither
//! knows what the other promised.

use alloc::vec::Vec;

use quorum::QuorumSystem;
use transport::NodeId;

use crate::{Acceptor, Ballot, Proposal};

/// Collects the state of every other acceptor, for a node that has lost its stable storage.
///
/// This is safe only if peers respond as [`Paxos`](crate::Paxos) does: each first abandons its
/// ballot and durably promises a higher one. The recovered acceptor must then promise a much higher
/// ballot, so that it reuses none of its own. `src/rejoin.rs` has the rules and the safety
/// argument.
///
/// ```
/// use paxos_core::quorum::QuorumSystem;
/// use paxos_core::transport::NodeId;
/// use paxos_core::{Ballot, Proposal, Rejoin};
/// let quorums = QuorumSystem::majority([1, 2, 3].map(NodeId)).unwrap();
/// let ballot = |round| Ballot { round, node: NodeId(1) };
/// let old = Proposal { ballot: ballot(4), value: "left" };
///
/// let mut rejoin = Rejoin::new(NodeId(3), 77);
/// assert_eq!(rejoin.on_state(NodeId(1), 77, Some(ballot(5)), None, &quorums), None);
/// // A majority has responded, but every other member must.
/// assert!(rejoin.awaits(NodeId(2), &quorums));
/// let acceptor =
///     rejoin.on_state(NodeId(2), 77, Some(ballot(4)), Some(old.clone()), &quorums).unwrap();
/// assert_eq!((acceptor.promised(), acceptor.accepted()), (Some(ballot(5)), Some(&old)));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Rejoin<V> {
    id: NodeId,
    number: u64,
    /// The members that have responded, sorted.
    responded: Vec<NodeId>,
    /// The highest promise reported.
    promised: Option<Ballot>,
    /// The highest-numbered proposal reported.
    accepted: Option<Proposal<V>>,
}

impl<V> Rejoin<V> {
    /// Starts a rejoin of node `id`. `number` is a nonce that the node has never used before.
    #[must_use]
    pub const fn new(id: NodeId, number: u64) -> Self {
        Self { id, number, responded: Vec::new(), promised: None, accepted: None }
    }

    /// The nonce of the request.
    #[must_use]
    pub const fn number(&self) -> u64 {
        self.number
    }

    /// Whether `node` still has to respond.
    #[must_use]
    pub fn awaits(&self, node: NodeId, quorums: &QuorumSystem<NodeId>) -> bool {
        node != self.id && quorums.contains(&node) && self.responded.binary_search(&node).is_err()
    }
}

impl<V: PartialEq> Rejoin<V> {
    /// Records the promise and accepted proposal of `from`. Once all members have responded,
    /// returns the recovered acceptor, which must be durable before the node uses it.
    ///
    /// Ignores responses with another nonce, duplicates, responses from non-members, and states
    /// that no acceptor can have. O(nodes · log nodes).
    pub fn on_state(
        &mut self,
        from: NodeId,
        number: u64,
        promised: Option<Ballot>,
        accepted: Option<Proposal<V>>,
        quorums: &QuorumSystem<NodeId>,
    ) -> Option<Acceptor<V>> {
        // An acceptor never holds a proposal above its promise, or a ballot of a non-member.
        let ballot = accepted.as_ref().map(|proposal| proposal.ballot);
        let mut ballots = promised.into_iter().chain(ballot);
        let is_possible =
            ballot <= promised && ballots.all(|ballot| quorums.contains(&ballot.node));
        if number != self.number || !is_possible || !self.awaits(from, quorums) {
            return None;
        }

        if let Err(index) = self.responded.binary_search(&from) {
            self.responded.insert(index, from);
        }
        self.promised = self.promised.max(promised);
        if ballot > self.accepted.as_ref().map(|highest| highest.ballot) {
            self.accepted = accepted;
        }

        // A quorum is not enough: any member that has not responded may still count a promise that
        // this node made before the loss.
        if quorums.members().any(|&node| self.awaits(node, quorums)) {
            return None;
        }

        let mut acceptor = Acceptor::new();
        // An empty acceptor accepts any proposal, and then any promise that is not lower.
        if let Some(accepted) = self.accepted.take() {
            let _ = acceptor.accept(accepted);
        }
        if let Some(promised) = self.promised {
            let _ = acceptor.prepare(promised);
        }
        Some(acceptor)
    }
}
