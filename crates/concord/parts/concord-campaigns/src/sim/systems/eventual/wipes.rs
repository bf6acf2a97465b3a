//! Wiped disks in the campaigns of the eventual stores.
//!
//! These stores acknowledge a write that only one disk holds. A disk is therefore wiped only when
//! other disks hold all its versions, so that every check of the clients' history still applies.

use concord_harness::disks::{WipedDisks, recover};
use consistency::eventual::{EventualStore, Refusal, Versions};
use simulator::{Cluster, Simulated, Violation};
use transport::{Bytes, NodeId};

/// A node with an empty log has found that its cluster exists.
pub(crate) const STAYS_OUT: &str = "wiped node stays out";

/// The nodes whose disks were wiped.
#[derive(Default)]
pub(crate) struct Wipes {
    disks: WipedDisks,
    /// The number of requests that they have rejected.
    pub(crate) rejections: u64,
}

impl Wipes {
    /// Wipes the disk of `node`, unless it is the last intact one, or has the only copy of a version.
    pub(crate) fn wipe<P: Simulated<Config: Clone>>(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, P>,
        store: fn(&P) -> &EventualStore,
    ) -> Option<P::Config> {
        let own = recover(node, cluster).ok()?;
        let others = cluster.nodes().filter(|&other| other != node);
        let others: Vec<P> = others.filter_map(|other| recover(other, cluster).ok()).collect();

        let has_copy = |(key, versions): (&Bytes, &Versions)| {
            let mut copies = others.iter().filter_map(|other| store(other).versions(key));
            copies.any(|copy| copy.clone().merge(versions) == Ok(false))
        };
        let is_dispensable = store(&own).iter().all(has_copy);
        self.disks.wipe(node, cluster, |has| is_dispensable && cluster.nodes().any(|it| has(&it)))
    }

    pub(crate) fn contains(&self, node: NodeId) -> bool {
        self.disks.contains(node)
    }

    /// Returns whether a rejection reports a lost disk, which only a wiped node may do.
    pub(crate) fn reports_loss(
        &mut self,
        node: NodeId,
        refusal: Refusal,
    ) -> Result<bool, Violation> {
        let is_loss = refusal == Refusal::DiskLost;
        if is_loss && !self.contains(node) {
            return Err(Violation::new("answers", format!("{node} has its disk, but: {refusal}")));
        }
        self.rejections += u64::from(is_loss);
        Ok(is_loss)
    }
}

/// Whether a replica takes part in its cluster, and so must converge.
pub(crate) const fn is_member(store: &EventualStore) -> bool {
    store.founding().is_founded()
}
