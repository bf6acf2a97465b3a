//! Construction of the [`Status`] of a node.

use alloc::vec::Vec;
use core::time::Duration;

use super::progress::{Mode, Progress};
use super::{Raft, RoleState};
use crate::status::{Peer, PeerState, Status};

impl<T> Raft<T> {
    /// Returns the node's state and its peers' replication progress, for monitoring. O(members).
    ///
    /// ```
    /// use raft_core::transport::NodeId;
    /// use raft_core::transport::cluster::Cluster;
    /// use raft_core::{Config, Raft, Role};
    /// let voters = [1, 2, 3].map(NodeId);
    /// let config = |id| Config::new(id, voters).unwrap();
    /// let mut cluster = Cluster::<Raft<u64>>::new(voters, config).start()?;
    /// cluster.wake(NodeId(1))?;
    /// cluster.settle()?;
    /// let status = cluster.process(NodeId(1)).unwrap().status();
    /// assert_eq!((status.role, status.peers.len()), (Role::Leader, 2));
    /// assert!(status.peers.iter().all(|peer| peer.matched == status.last.index));
    /// assert_eq!(status.peers[0].next, status.last.index.next());
    /// assert_eq!(status.role.to_string(), "leader");
    /// # Ok::<(), raft_core::transport::cluster::ClusterError>(())
    /// ```
    #[must_use]
    pub fn status(&self) -> Status {
        let peers = match &self.role {
            RoleState::Leader(leadership) => {
                let peers = self.members.roster().ids().iter().zip(&leadership.peers);
                let others = peers.filter(|&(&id, _)| id != self.config.id());
                others.map(|(&id, peer)| self.peer(id, peer)).collect()
            }
            _ => Vec::new(),
        };

        Status {
            role: self.role(),
            term: self.term,
            leader: self.leader(),
            commit: self.commit,
            applied: self.applied,
            first: self.log.base().index.next(),
            last: self.log.last(),
            snapshot: self.snapshot().map(crate::compaction::Snapshot::position),
            unwritten_bytes: self.durability.unwritten_bytes(),
            peers,
            last_step_down: self.diagnostics.last_step_down,
            election_timeout: Duration::from_nanos(self.leader_timeout_ns()),
        }
    }

    fn peer(&self, id: transport::NodeId, progress: &Progress) -> Peer {
        let members = self.members.current();
        Peer {
            id,
            is_voter: members.is_some_and(|members| members.is_voter(id)),
            matched: progress.matched,
            next: progress.next,
            heard: progress.last_contact,
            has_backlog: progress.reports_backlog(self.config.election_timeout_ns),
            state: match progress.mode {
                Mode::Probing { .. } => PeerState::Probing,
                Mode::Streaming => PeerState::Streaming,
                Mode::Installing(install) => {
                    PeerState::Installing { snapshot: install.position, held: install.held }
                }
            },
        }
    }
}
