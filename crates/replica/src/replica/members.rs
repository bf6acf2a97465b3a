//! A node's view of the members: their addresses and replication progress.
//!
//! Raft uses the latest membership in its log, committed or not, and a restarted node applies
//! nothing until a leader is elected. An election therefore needs addresses from entries that are
//! not yet applied. The node indexes such entries as they are appended.
//!
//! # State
//!
//! Owns [`AddressEntries`], and changes nothing else.

use alloc::vec::Vec;
use core::time::Duration;

use raft_core::{Index, Members, Position};
use transport::NodeId;
use transport::environment::{Peer, Peers};

use super::Replica;
use crate::Machine;

/// The entries that [record an address](Machine::records_address), and are not applied.
#[derive(Clone, Debug, Default)]
pub(super) struct AddressEntries {
    /// The end of the log when it was last searched.
    searched: Position,
    /// Their indexes up to `searched`, ascending. Applied ones remain until the next search.
    found: Vec<Index>,
}

/// The replication progress of a node, for monitoring.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Progress {
    /// The last entry that the node knows to be committed.
    pub commit: u64,
    /// The last entry that its machine has applied.
    pub applied: u64,
    /// The entries in its log that no snapshot has replaced.
    pub log_entries: u64,
    /// The [size](raft_core::Command::weight_bytes) of their commands.
    pub log_bytes: u64,
    /// The other members. Empty unless the node leads.
    pub followers: Vec<Follower>,
}

/// The leader's view of another member, in a [`Progress`].
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Follower {
    /// Its ID.
    pub id: NodeId,
    /// The entries of the leader's log that it is not known to store.
    pub lag: u64,
    /// The time since its last response, or since the leader began to track it.
    pub last_contact: Duration,
}

impl<M: Machine, W> Replica<M, W> {
    /// Whether the newest membership names this node, as a voter or a learner.
    #[must_use]
    pub fn is_member(&self) -> bool {
        let id = self.raft.config().id();
        self.raft
            .members()
            .is_some_and(|members| members.is_voter(id) || members.learners().contains(&id))
    }

    /// The members in the order of their IDs, for
    /// [`Managed::peers`](transport::environment::Managed::peers) of a wrapping process. The
    /// wrapper adds the addresses, from its state and the [entries](Self::unapplied_addresses) that
    /// follow it.
    #[must_use]
    pub fn members(&self) -> Peers {
        // A node remains a peer until its removal is committed.
        let lists = [self.raft.members(), self.raft.members_at(self.raft.commit_index())];
        let mut ids: Vec<NodeId> = lists.into_iter().flatten().flat_map(Members::ids).collect();
        ids.sort_unstable();
        ids.dedup();

        let votes = |id| self.raft.members().is_some_and(|members| members.is_voter(id));
        let members = ids.into_iter().map(|id| Peer::new(id, votes(id), None)).collect();
        Peers::new(members, self.raft.leader(), self.has_caught_up())
    }

    /// The commands of the log that [record an address](Machine::records_address) and are not
    /// applied, oldest first. They may never be committed.
    pub fn unapplied_addresses(&self) -> impl Iterator<Item = (Index, &M::Command)> {
        let reached = self.applier.reached();
        let unapplied = self.address_entries.found.iter().filter(move |index| **index > reached);
        unapplied.filter_map(|&index| Some((index, self.raft.log().command(index)??)))
    }

    /// The progress as of the last step. O(log batches).
    #[must_use]
    pub fn progress(&self) -> Progress {
        let log = self.raft.log();
        let last = log.last().index;
        let follower = |peer: &raft_core::status::Peer| Follower {
            id: peer.id,
            lag: last.0.saturating_sub(peer.matched.0),
            last_contact: self.stepped_at.since(peer.heard),
        };
        let reached = self.applier.reached();
        let compacted = self.snapshot_index();
        let sizes = log.range(compacted.next(), last).map(|batch| batch.weight_bytes() as u64);
        Progress {
            commit: self.raft.commit_index().max(reached).0,
            applied: reached.0,
            log_entries: last.0.saturating_sub(compacted.0),
            log_bytes: sizes.sum(),
            followers: self.raft.status().peers.iter().map(follower).collect(),
        }
    }

    /// Scans the entries that were appended since the last call.
    #[inline]
    pub(super) fn find_address_entries(&mut self) {
        let log = self.raft.log();
        let AddressEntries { searched, found } = &mut *self.address_entries;
        if *searched == log.last() {
            return;
        }

        // A new leader or a snapshot may have replaced entries.
        if log.term_at(searched.index) != Some(searched.term) {
            found.clear();
            *searched = log.base();
        }
        let reached = self.applier.reached();
        found.retain(|index| *index > reached);

        for batch in log.range(searched.index.max(reached).next(), log.last().index) {
            for (index, command) in (batch.first().0..).zip(batch.entries()) {
                if M::records_address(command) {
                    found.push(Index(index));
                }
            }
        }
        *searched = log.last();
    }
}
