//! Simulated disks: recovery of all nodes for durability invariants, and replacement of a lost
//! disk.

use simulator::{Cluster, Simulated, Violation};
use transport::{NodeId, Recover};

/// Steps between two checks of all disks. Every crash adds one.
pub(crate) const STEPS_PER_CHECK: u64 = 512;

/// The processes that would start if every node crashed now. O(records).
pub(crate) fn recovered<P: Simulated>(cluster: &Cluster<'_, P>) -> Result<Vec<P>, Violation> {
    cluster
        .nodes()
        .filter_map(|node| recover(node, cluster))
        .map(|(node, process)| {
            process.map_err(|error| Violation::new("recovery", format!("{node}: {error}")))
        })
        .collect()
}

/// The node as it would start if it crashed now.
fn recover<P: Simulated>(
    node: NodeId,
    cluster: &Cluster<'_, P>,
) -> Option<(NodeId, Result<P, P::Error>)> {
    let records = cluster.durable(node).to_vec();
    Some((node, P::recover(cluster.config(node)?, records)))
}

/// Disk loss, for protocols in which a node rebuilds its state from all others.
#[derive(Debug, Default)]
pub(crate) struct LostDisks {
    /// How often a process declined to rejoin, because its disk may have held the only copy.
    pub(crate) returns_refused: u64,
}

impl LostDisks {
    /// Whether `node` can lose its disk now, and return with `config`. Two nodes without their disks would wait for
    /// each other, so every other node must have its records, or must have returned, durably.
    pub(crate) fn can_lose<P: Simulated>(
        &mut self,
        node: NodeId,
        config: &<P as Recover>::Config,
        cluster: &Cluster<'_, P>,
        is_returning: impl Fn(&P) -> bool,
    ) -> bool {
        if P::recover(config, Vec::new()).is_err() {
            self.returns_refused += 1;
            return false;
        }
        let mut others = cluster.nodes().filter(|&other| other != node);
        others.all(|other| match recover(other, cluster) {
            Some((_, Ok(process))) => !is_returning(&process),
            _ => false,
        })
    }
}
