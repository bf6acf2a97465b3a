//! The choice of a leader's successor, for every cause of a leadership transfer.

use alloc::vec::Vec;
use core::cmp::Reverse;

use raft_core::Raft;
use raft_core::status::Peer;
use transport::{NodeId, Time};

/// Chooses a voter that has not diverged. `rank` excludes a voter with `None`, and otherwise the
/// greatest rank wins. Ties go to a voter that has applied its log, then to the longest log, and then
/// to the latest response.
pub(crate) fn choose<C, K: Ord>(
    raft: &Raft<C>,
    has_diverged: impl Fn(NodeId) -> bool,
    rank: impl Fn(&Peer) -> Option<K>,
) -> Option<NodeId> {
    // A voter that is being removed would step down again.
    let voters = raft.members()?.voters();
    let peers = raft.status().peers.into_iter();
    let eligible = peers.filter(|peer| voters.contains(&peer.id) && !has_diverged(peer.id));
    let ranked: Vec<(K, Peer)> = eligible.filter_map(|peer| Some((rank(&peer)?, peer))).collect();

    // A voter with a backlog is still better than one that is down.
    let has_alternative = |peer: &Peer| {
        ranked.iter().any(|(_, other)| !other.has_backlog && is_responsive(raft, other, peer.heard))
    };
    let best = ranked.iter().max_by_key(|&(rank, peer)| {
        let is_avoided = peer.has_backlog && has_alternative(peer);
        (rank, !is_avoided, peer.matched, peer.heard, Reverse(peer.id))
    });
    best.map(|(_, peer)| peer.id)
}

/// Whether a peer has responded within the election timeout.
pub(crate) fn is_responsive<C>(raft: &Raft<C>, peer: &Peer, now: Time) -> bool {
    now <= peer.heard + raft.config().election_timeout_min()
}

/// Whether a peer could take over at once.
pub(crate) fn is_ready<C>(raft: &Raft<C>, peer: &Peer, now: Time) -> bool {
    peer.matched >= raft.commit_index() && is_responsive(raft, peer, now)
}
