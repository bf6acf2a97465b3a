//! The rule `bounded-log` at each compaction: no follower makes a node retain more than the cap.
//!
//! A node compacts once its snapshot is durable. Records become durable in order, so that has
//! happened at the latest when the node knows that a later entry is durable. A newer snapshot
//! supersedes the check of an older one, as it may supersede its compaction.

use raft_core::compaction::Snapshot;
use raft_core::{Batch, Command, Index, Raft};
use simulator::Violation;
use transport::NodeId;
use transport::internal::SortedMap;

/// Checks the entries that each node retains before its snapshot.
#[derive(Debug)]
pub struct RetentionCap {
    kept_bytes_max: usize,
    transfer_log_bytes_max: usize,
    latest: SortedMap<NodeId, Compaction>,
}

#[derive(Clone, Copy, Debug)]
struct Compaction {
    snapshot: Index,
    /// The last entry when the snapshot was taken.
    log_end: Index,
    /// The log is within the cap once this entry is discarded.
    base_min: Index,
}

impl RetentionCap {
    /// Creates the check for nodes with these settings of `raft_core::Config`.
    #[must_use]
    pub fn new(kept_bytes_max: usize, transfer_log_bytes_max: usize) -> Self {
        Self { kept_bytes_max, transfer_log_bytes_max, latest: SortedMap::new() }
    }

    /// Checks a node after a step.
    pub fn after_step<T: Command>(&mut self, raft: &Raft<T>) -> Result<(), Violation> {
        let Some(snapshot) = raft.snapshot() else {
            return Ok(());
        };
        let node = raft.config().id();
        let index = snapshot.position().index;
        let Some(compaction) = self.latest.get(&node).filter(|it| it.snapshot == index) else {
            let base_min = self.base_min(raft, snapshot);
            let log_end = raft.log().last().index;
            self.latest.insert(node, Compaction { snapshot: index, log_end, base_min });
            return Ok(());
        };

        let base = raft.log().base().index;
        if base >= compaction.base_min || raft.durable_index() <= compaction.log_end {
            return Ok(());
        }
        let detail = format!(
            "{node} has a durable snapshot at index {index}, and retains the entries after {base}; \
             its cap allows only those after {}",
            compaction.base_min
        );
        Err(Violation::new("bounded-log", detail))
    }

    /// Forgets a snapshot that the crash may have lost. The node can take another at the same index.
    pub fn after_crash(&mut self, node: NodeId) {
        self.latest.remove(&node);
    }

    fn base_min<T: Command>(&self, raft: &Raft<T>, snapshot: &Snapshot<T>) -> Index {
        let bytes_max = if raft.config().has_external_snapshots() {
            self.kept_bytes_max.max(self.transfer_log_bytes_max)
        } else {
            let snapshot_bytes =
                snapshot.commands().batches().iter().map(Batch::weight_bytes).sum();
            self.kept_bytes_max.saturating_add(self.transfer_log_bytes_max.max(snapshot_bytes))
        };

        let log = raft.log();
        let covered = Vec::from_iter(log.range(log.base().index.next(), snapshot.position().index));
        let mut bytes = 0;
        for batch in covered.iter().rev() {
            bytes += batch.weight_bytes();
            if bytes > bytes_max {
                return batch.first();
            }
        }
        Index(0)
    }
}
