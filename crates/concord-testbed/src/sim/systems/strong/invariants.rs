//! The invariants of the strong store, checked on a simulated cluster.
//!
//! | invariant | checked |
//! |---|---|
//! | versions rise, one value per timestamp, the floor after a rejoin, a bounded log | after every step |
//! | a timestamp is used once | at every acknowledged write |
//! | a write quorum of disks holds every acknowledged write | at every crash, every 512 steps, and at the end |

use std::cell::RefCell;
use std::rc::Rc;

use concord_harness::disks::{DiskChecks, LogBound};
use concord_harness::violations;
use consistency::strong::invariants::{
    InvariantChecker, InvariantViolation, one_value_per_timestamp,
};
use consistency::strong::{Store, Version};
use simulator::{Cluster, Observer, Violation};
use transport::NodeId;

use crate::sim::systems::eventual::keys::with_states;

/// Fills a ledger with the states of the nodes, and compares the disks with the acknowledged writes.
pub(crate) struct Invariants {
    /// The clients add the answers.
    ledger: Rc<RefCell<InvariantChecker>>,
    disk_checks: DiskChecks<Store>,
    log_bound: LogBound,
}

impl Invariants {
    pub(crate) const fn new(ledger: Rc<RefCell<InvariantChecker>>, log_bound: LogBound) -> Self {
        Self { ledger, disk_checks: DiskChecks::new(), log_bound }
    }

    pub(super) fn keys_dropped(&self) -> u64 {
        self.ledger.borrow().keys_dropped()
    }

    /// If every node crashed now, a write quorum would recover every acknowledged write.
    fn check_disks(&mut self, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        let recovered = self.disk_checks.recovered(cluster)?;
        one_value_per_timestamp(recovered)
            .and_then(|()| self.ledger.borrow().acknowledged_is_durable(recovered))
            .map_err(|error| with_states(broken(error), recovered, state))
    }
}

pub(super) fn broken(broken: InvariantViolation) -> Violation {
    violations::of_rule(broken.rule(), &broken)
}

/// The version of a key at one replica.
fn state(store: &Store, key: &str) -> String {
    let node = store.config().id();
    let Some(Version { timestamp, value }) = store.version(key.as_bytes()) else {
        return format!("{node} has nothing");
    };
    match value {
        Some(value) => format!("{node} has {} at {timestamp}", value.escape_ascii()),
        None => format!("{node} has a tombstone at {timestamp}"),
    }
}

impl Observer<Store> for Invariants {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        if let Some(store) = cluster.process(node) {
            let replicas = cluster.nodes().filter_map(|node| cluster.process(node));
            let observed = self.ledger.borrow_mut().observe(store);
            observed.map_err(|error| with_states(broken(error), replicas, state))?;
        }
        self.log_bound.check(node, cluster)?;
        if self.disk_checks.is_due(cluster) {
            self.check_disks(cluster)?;
        }
        Ok(())
    }

    fn after_crash(&mut self, node: NodeId, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        self.ledger.borrow_mut().forget(node);
        self.log_bound.crashed(node, cluster)?;
        self.check_disks(cluster)
    }

    fn at_end(&mut self, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        self.check_disks(cluster)
    }
}
