//! The invariants of the eventual store, checked on a simulated cluster.
//!
//! | invariant | checked |
//! |---|---|
//! | clocks are monotonic, each dot has one value, no value is lost, deleted and replaced values never reappear, the log is bounded | after every step |
//! | some disk holds every acknowledged or returned version; each node can recover from its disk | at every crash and restart, every 512 steps, and at the end |
//! | equal replicas | at the end |

use std::cell::RefCell;
use std::rc::Rc;

use concord_harness::disks::DiskChecks;
use concord_harness::log_bound::LogBound;
use concord_harness::violations;
use consistency::eventual::EventualStore;
use consistency::eventual::invariants::{InvariantChecker, InvariantViolation, converged};
use simulator::{Cluster, Observer, Violation};
use transport::{Bytes, NodeId};

use super::keys::{state, state_bytes, violated_key, with_states};
use super::wipes::is_member;

/// Updates the invariant checker, to which the clients add requests and responses.
pub(crate) struct Invariants {
    checker: Rc<RefCell<InvariantChecker>>,
    disk_checks: DiskChecks<EventualStore>,
    log_bound: LogBound,
    /// Whether a node has finished a slow step, during which its clients had to wait.
    pub(super) has_slow_step: bool,
    /// The key of the violation, if this observer has found one.
    pub(super) violated_key: Option<Bytes>,
}

impl Invariants {
    pub(crate) const fn new(checker: Rc<RefCell<InvariantChecker>>, log_bound: LogBound) -> Self {
        Self {
            checker,
            disk_checks: DiskChecks::new(),
            log_bound,
            has_slow_step: false,
            violated_key: None,
        }
    }

    pub(super) fn keys_dropped(&self) -> u64 {
        self.checker.borrow().keys_dropped()
    }

    /// Checks that every acknowledged version would survive if all nodes crashed now.
    fn check_disks(&mut self, cluster: &Cluster<'_, EventualStore>) -> Result<(), Violation> {
        let recovered = self.disk_checks.recovered(cluster)?;
        let mut checker = self.checker.borrow_mut();
        checker
            .acknowledged_is_durable(recovered)
            .map_err(|error| to_violation(&mut self.violated_key, &error, recovered))
    }
}

/// Converts an error, and stores its key in `key`.
fn to_violation<'a>(
    key: &mut Option<Bytes>,
    error: &InvariantViolation,
    replicas: impl IntoIterator<Item = &'a EventualStore>,
) -> Violation {
    *key = violated_key(error).cloned();
    with_states(violations::of_rule(error.rule(), error), key.as_ref(), replicas, state)
}

impl Observer<EventualStore> for Invariants {
    fn after_step(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, EventualStore>,
    ) -> Result<(), Violation> {
        if let Some(store) = cluster.process(node) {
            let replicas = cluster.nodes().filter_map(|node| cluster.process(node));
            self.checker
                .borrow_mut()
                .observe(store)
                .map_err(|error| to_violation(&mut self.violated_key, &error, replicas))?;
            if store.messages_refused() > 0 {
                let detail = format!("{node} rejected a message that a member had sent");
                return Err(Violation::new("members-agree", detail));
            }
        }

        self.log_bound.check(node, cluster, state_bytes)?;
        self.has_slow_step |= !cluster.busy_time(node).is_zero();
        if self.disk_checks.is_due(cluster) {
            self.check_disks(cluster)?;
        }
        Ok(())
    }

    fn after_crash(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, EventualStore>,
    ) -> Result<(), Violation> {
        self.checker.borrow_mut().forget(node);
        self.log_bound.crashed(node, cluster)?;
        self.check_disks(cluster)
    }

    fn at_end(&mut self, cluster: &Cluster<'_, EventualStore>) -> Result<(), Violation> {
        self.check_disks(cluster)?;
        let replicas = || {
            cluster
                .nodes()
                .filter_map(|node| cluster.process(node))
                .filter(|store| is_member(store))
        };
        converged(replicas())
            .map_err(|error| to_violation(&mut self.violated_key, &error, replicas()))
    }
}
