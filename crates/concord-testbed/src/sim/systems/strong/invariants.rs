//! The invariants of the strong store, checked on a simulated cluster.
//!
//! | invariant | checked |
//! |---|---|
//! | versions rise, one value per timestamp | after every step |
//! | a timestamp is used once | at every acknowledged write |
//! | a write quorum of disks holds every acknowledged write | at every crash, every 512 steps, and at the end |

use std::cell::RefCell;
use std::rc::Rc;

use consistency::strong::Store;
use consistency::strong::invariants::{
    InvariantChecker, InvariantViolation, one_value_per_timestamp,
};
use simulator::{Cluster, Observer, Violation};
use transport::NodeId;

use crate::sim::disks::DiskChecks;
use crate::sim::violations;

/// Fills a ledger with the states of the nodes, and compares the disks with the acknowledged writes.
pub(crate) struct Invariants {
    /// The clients add the answers.
    ledger: Rc<RefCell<InvariantChecker>>,
    disk_checks: DiskChecks<Store>,
}

impl Invariants {
    pub(crate) const fn new(ledger: Rc<RefCell<InvariantChecker>>) -> Self {
        Self { ledger, disk_checks: DiskChecks::new() }
    }

    pub(super) fn keys_dropped(&self) -> u64 {
        self.ledger.borrow().keys_dropped()
    }

    /// If every node crashed now, a write quorum would recover every acknowledged write.
    fn check_disks(&mut self, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        let recovered = self.disk_checks.recovered(cluster)?;
        one_value_per_timestamp(recovered).map_err(broken)?;
        let ledger = self.ledger.borrow();
        ledger.acknowledged_is_durable(recovered).map_err(broken)
    }
}

pub(super) fn broken(broken: InvariantViolation) -> Violation {
    violations::of_rule(broken.rule(), &broken)
}

impl Observer<Store> for Invariants {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        if let Some(store) = cluster.process(node) {
            self.ledger.borrow_mut().observe(store).map_err(broken)?;
        }
        if self.disk_checks.is_due(cluster) {
            self.check_disks(cluster)?;
        }
        Ok(())
    }

    fn after_crash(&mut self, node: NodeId, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        self.ledger.borrow_mut().forget(node);
        self.check_disks(cluster)
    }

    fn at_end(&mut self, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        self.check_disks(cluster)
    }
}
