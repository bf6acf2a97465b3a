//! Leadership handover by a leader whose disk is full.
//!
//! Such a leader rejects its clients' writes, so its log stops growing, and Raft sees no stall. It
//! therefore offers the leadership to one caught-up voter after another. A voter whose own disk is
//! full ignores the offer, which then times out.
//!
//! # Invariants
//!
//! - **Each voter is tried at most once while the disk stays full**, across terms. So handovers end
//!   even if all disks are full, and the voters run an earlier release that accepts every offer.
//! - **No offer depends on a vote that this node cannot store.** The election would depose a leader
//!   that still serves reads, and elect none.

use alloc::vec::Vec;

use transport::{Context, NodeId, Process, Time, Token};

use super::Replica;
use crate::Machine;

#[derive(Clone, Debug, Default)]
pub(super) struct FullDisk {
    /// The voters that were offered the leadership since the disk last had room.
    tried: Vec<NodeId>,
    /// The newest record that has become durable since the start.
    pub(super) durable: Token,
}

impl<M: Machine, W> Replica<M, W> {
    /// Begins the next handover, if this node leads with a full disk.
    #[inline]
    pub(super) fn watch_disk_space<P: Process>(&mut self, cx: &Context<'_, P>) {
        if !cx.is_disk_full() {
            self.full_disk.0.tried.clear();
        } else if self.leads()
            && !self.is_handing_over()
            && let Some(voter) = self.untried_voter(cx.last_token(), cx.now())
        {
            debug_assert!(!self.full_disk.0.tried.contains(&voter), "each voter is tried once");
            self.full_disk.0.tried.push(voter);
            self.offer_leadership(voter);
        }
    }

    /// The next voter to try. `written` is this node's newest record.
    #[cold]
    fn untried_voter(&self, written: Token, now: Time) -> Option<NodeId> {
        // Until its first commit, a leader does not know which voters have caught up.
        if self.raft.log().term_at(self.raft.commit_index()) != Some(self.raft.term()) {
            return None;
        }

        let mut voters = self.raft.status().peers;
        voters.retain(|peer| peer.is_voter);
        let voter_count = voters.len() + 1;
        voters.retain(|peer| self.is_responsive(peer, now));

        let FullDisk { tried, durable } = &self.full_disk.0;
        let votes = voters.len() + usize::from(written <= *durable);
        if 2 * votes <= voter_count {
            return None;
        }

        voters.retain(|peer| self.can_succeed(peer, now) && !tried.contains(&peer.id));
        voters.iter().max_by_key(|peer| peer.matched).map(|peer| peer.id)
    }
}
