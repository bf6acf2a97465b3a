//! Wiped disks in the Raft campaign, and the rule `stays-out`: only a node that has lost its disk
//! may stay out of the cluster.

use concord_harness::disks::{WipedDisks, recover};
use kv::Command;
use raft_core::Raft;
use simulator::{Cluster, Violation};
use transport::NodeId;
use transport::founding::Stage;

use super::{KvConfig, KvNode};

pub(super) const STAYS_OUT: &str = "a wiped node stays out";

pub(super) struct Wipes {
    is_enabled: bool,
    disks: WipedDisks,
    /// The state on each disk when it was lost, until the checks take it.
    pub(super) lost: Vec<Raft<Command>>,
}

impl Wipes {
    pub(super) fn new(is_enabled: bool) -> Self {
        Self { is_enabled, disks: WipedDisks::default(), lost: Vec::new() }
    }

    /// Wipes the log and the database of `node`, if the intact nodes can still elect and commit.
    pub(super) fn wipe(&mut self, node: NodeId, cluster: &Cluster<'_, KvNode>) -> Option<KvConfig> {
        let raft = recover(node, cluster).ok().filter(|_| self.is_enabled)?.raft().clone();
        let quorums = raft.config().quorum_system();
        let config = self.disks.wipe(node, cluster, |is_intact| {
            quorums.is_read_quorum(is_intact) && quorums.is_write_quorum(is_intact)
        })?;

        self.lost.push(raft);
        Some(config.without_database_contents())
    }

    pub(super) fn check(&self, raft: &Raft<Command>) -> Result<(), Violation> {
        if stays_out(raft) && !self.disks.contains(raft.config().id()) {
            return Err(Violation::new("stays-out", raft.founding().to_string()));
        }
        Ok(())
    }
}

pub(super) fn stays_out(raft: &Raft<Command>) -> bool {
    raft.founding().stage() == Stage::Lost
}
