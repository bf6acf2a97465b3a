//! The invariants of the strong store, checked on a simulated cluster.
//!
//! | invariant | checked |
//! |---|---|
//! | monotonic versions, one value per timestamp, the timestamp floor after a rejoin, a bounded log | after every step |
//! | a timestamp is used once | at every acknowledged write |
//! | a write quorum of disks holds every acknowledged write | at every crash, every 512 steps, and at the end |
//!
//! The rule `rejoin-floor` requires that a node rejoins above every counter of its lost disks.

use std::cell::RefCell;
use std::rc::Rc;

use concord_harness::disks::DiskChecks;
use concord_harness::log_bound::LogBound;
use concord_harness::violations;
use consistency::strong::invariants::{
    InvariantChecker, InvariantViolation, one_value_per_timestamp,
};
use consistency::strong::{Store, Version};
use simulator::{Cluster, Observer, Violation};
use transport::founding::Stage;
use transport::{NodeId, Recover};

use crate::sim::systems::eventual::keys::{ITEM_BYTES, with_states};

/// Feeds node states to the invariant checker, and compares the disks with the acknowledged writes.
pub(crate) struct Invariants {
    /// Shared with the clients, which record their responses.
    checker: Rc<RefCell<InvariantChecker>>,
    disk_checks: DiskChecks<Store>,
    log_bound: LogBound,
    runs_founding: bool,
}

impl Invariants {
    pub(crate) const fn new(
        checker: Rc<RefCell<InvariantChecker>>,
        log_bound: LogBound,
        runs_founding: bool,
    ) -> Self {
        Self { checker, disk_checks: DiskChecks::new(), log_bound, runs_founding }
    }

    pub(super) fn keys_dropped(&self) -> u64 {
        self.checker.borrow().keys_dropped()
    }

    /// Checks that a write quorum would recover every acknowledged write if all nodes crashed now.
    fn check_disks(&mut self, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        let recovered = self.disk_checks.recovered(cluster)?;

        // A wiped node joins no quorum without the versions, so it counts as one that rejoins.
        let is_wiped =
            |store: &&Store| self.runs_founding && store.founding().stage() == Stage::Empty;
        let rejoin = |store: &Store| {
            Store::recover(&store.config().clone().replaces_lost_disk(true), Vec::new()).ok()
        };
        let rejoining: Vec<Store> = recovered.iter().filter(is_wiped).filter_map(rejoin).collect();
        let members = recovered.iter().filter(|store| !is_wiped(store)).chain(&rejoining);

        one_value_per_timestamp(recovered)
            .and_then(|()| self.checker.borrow().acknowledged_is_durable(members))
            .map_err(|error| explain(error, recovered, |store, key| state(store, key) + " on disk"))
    }
}

pub(super) fn to_violation(error: InvariantViolation) -> Violation {
    violations::of_rule(error.rule(), &error)
}

/// Converts an error, and appends each replica's state of its key.
fn explain<'a>(
    error: InvariantViolation,
    replicas: impl IntoIterator<Item = &'a Store>,
    state: impl Fn(&Store, &str) -> String,
) -> Violation {
    let key = match &error {
        InvariantViolation::WentBack { key, .. }
        | InvariantViolation::TwoValues { key, .. }
        | InvariantViolation::NotDurable { key, .. }
        | InvariantViolation::WrittenTwice { key, .. } => Some(key.clone()),
        _ => None,
    };
    with_states(to_violation(error), key.as_ref(), replicas, state)
}

/// The version of a key at one replica.
fn state(store: &Store, key: &str) -> String {
    let node = store.config().id();
    let Some(Version { timestamp, value }) = store.version(key.as_bytes()) else {
        return format!("{node} has nothing");
    };
    match value {
        Some(value) => format!("{node} has {} at {timestamp}", value.abbreviated()),
        None => format!("{node} has a tombstone at {timestamp}"),
    }
}

/// The size of a replica's keys and versions.
fn state_bytes(store: &Store) -> usize {
    let value_bytes = |version: &Version| version.value.as_ref().map_or(0, |value| value.len());
    store.versions().map(|(key, version)| ITEM_BYTES + key.len() + value_bytes(version)).sum()
}

impl Observer<Store> for Invariants {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        if let Some(store) = cluster.process(node) {
            let replicas = cluster.nodes().filter_map(|node| cluster.process(node));
            let observed = self.checker.borrow_mut().observe(store);
            observed.map_err(|error| explain(error, replicas, state))?;
        }
        self.log_bound.check(node, cluster, state_bytes)?;
        if self.disk_checks.is_due(cluster) {
            self.check_disks(cluster)?;
        }
        Ok(())
    }

    fn after_crash(&mut self, node: NodeId, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        self.checker.borrow_mut().forget(node);
        self.log_bound.crashed(node, cluster)?;
        self.check_disks(cluster)
    }

    fn at_end(&mut self, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        self.check_disks(cluster)
    }
}
