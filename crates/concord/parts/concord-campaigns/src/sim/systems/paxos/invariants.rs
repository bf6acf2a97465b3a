//! The invariants of Paxos, checked on a simulated cluster.
//!
//! | invariant | checked |
//! |---|---|
//! | agreement, validity, a decided value was chosen, monotonic promises, one value per ballot, stable decisions | after every step |
//! | a write quorum of disks holds the decision | when the first node learns it, at every crash after that, and at the end |
//! | recovery restores all state on disk | at every restart |
//! | every node has learned the decision, unless its disk was wiped | at the end |
//!
//! Validity: a node accepts or decides only a value that some client has proposed. The clients
//! record their proposals in the shared checker. `step_checks` has the rules for individual steps.

use std::cell::RefCell;
use std::rc::Rc;

use concord_harness::disks::{DiskChecks, WipedDisks};
use concord_harness::violations;
use paxos_core::invariants::{
    InvariantChecker, InvariantViolation, decided_is_durable, nothing_forgotten,
};
use paxos_core::{Ballot, Message, Paxos, Phase};
use simulator::{Cluster, Observer, Violation};
use transport::internal::SortedMap;
use transport::{NodeId, Recover};

use super::step_checks::{StepChecks, describe};

/// Feeds accepted and decided values to the invariant checker, and checks the disks.
pub(crate) struct Invariants {
    /// Shared with the clients, which record their proposals.
    checker: Rc<RefCell<InvariantChecker<u64>>>,
    wiped: Rc<RefCell<WipedDisks>>,
    is_decided: bool,
    /// The promise of each node after its previous step.
    promises: SortedMap<NodeId, Option<Ballot>>,
    disk_checks: DiskChecks<Paxos<u64>>,
    pub(super) step_checks: StepChecks,
}

impl Invariants {
    pub(crate) fn new(
        checker: Rc<RefCell<InvariantChecker<u64>>>,
        wiped: Rc<RefCell<WipedDisks>>,
    ) -> Self {
        Self {
            checker,
            wiped,
            is_decided: false,
            promises: SortedMap::new(),
            disk_checks: DiskChecks::new(),
            step_checks: StepChecks::default(),
        }
    }

    /// Checks that a write quorum would recover the decision if all nodes crashed now.
    fn check_disks(&mut self, cluster: &Cluster<'_, Paxos<u64>>) -> Result<(), Violation> {
        let checker = self.checker.borrow();
        let Some(decided) = checker.decided() else {
            return Ok(());
        };
        let recovered = self.disk_checks.recovered(cluster)?;

        // A wiped node that stays out makes no promises, and so counts as a rejoining one does.
        let stand_in = |disk: &Paxos<u64>| {
            let is_out =
                self.wiped.borrow().contains(disk.config().id()) && !disk.founding().is_founded();
            is_out.then(|| {
                let config = disk.config().clone().replaces_lost_disk(true);
                Paxos::recover(&config, Vec::new()).expect("the other nodes are a read quorum")
            })
        };
        let stand_ins: Vec<_> = recovered.iter().map(stand_in).collect();
        let disks = stand_ins.iter().zip(recovered).map(|(it, disk)| it.as_ref().unwrap_or(disk));

        decided_is_durable(decided, disks).map_err(|error| {
            to_violation(
                &error,
                &format!("the decision is {decided}; on disk, {}", list(recovered)),
            )
        })
    }

    /// The first decision, and the state of the nodes that are up.
    fn states(&self, cluster: &Cluster<'_, Paxos<u64>>) -> String {
        let nodes = list(cluster.nodes().filter_map(|node| cluster.process(node)));
        match self.checker.borrow().decided() {
            Some(decided) => format!("the decision is {decided}; {nodes}"),
            None => nodes,
        }
    }
}

/// The checks of `paxos-core` cannot print values, so `evidence` adds them.
fn to_violation(error: &InvariantViolation, evidence: &str) -> Violation {
    violations::of_rule(error.rule(), &format_args!("{error}: {evidence}"))
}

/// Describes a node whose promise is below its earlier one, or below its accepted ballot.
fn broken_promise(paxos: &Paxos<u64>, earlier: Option<Ballot>) -> String {
    match earlier.filter(|earlier| Some(*earlier) > paxos.acceptor().promised()) {
        Some(earlier) => format!("{}, although it had promised {earlier}", describe(paxos)),
        None => format!("{}, without raising its promise to that ballot", describe(paxos)),
    }
}

fn list<'a>(nodes: impl IntoIterator<Item = &'a Paxos<u64>>) -> String {
    nodes.into_iter().map(describe).collect::<Vec<_>>().join("; ")
}

impl Observer<Paxos<u64>> for Invariants {
    fn after_step(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Paxos<u64>>,
    ) -> Result<(), Violation> {
        if let Some(paxos) = cluster.process(node) {
            let observed = self.checker.borrow_mut().observe(paxos);
            let promised = self.promises.insert(node, paxos.acceptor().promised()).flatten();
            observed.map_err(|error| match error {
                InvariantViolation::WentBack { what: "promise", .. } => {
                    Violation::new(error.rule(), broken_promise(paxos, promised))
                }
                _ => to_violation(&error, &self.states(cluster)),
            })?;
            self.step_checks.after_step(paxos, cluster)?;
        }

        if (!self.is_decided || cluster.is_thorough()) && self.checker.borrow().decided().is_some()
        {
            self.is_decided = true;
            self.check_disks(cluster)?;
        }
        Ok(())
    }

    fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<u64>,
        cluster: &Cluster<'_, Paxos<u64>>,
    ) -> Result<(), Violation> {
        // Most messages say nothing about an acceptor, and do not justify recovering the disks.
        let (Message::Promise { .. } | Message::State { .. } | Message::Accepted { .. }) = message
        else {
            return Ok(());
        };

        if self.wiped.borrow().contains(from) {
            self.step_checks.replaced.insert(from);
        }
        let disks = self.disk_checks.recovered(cluster)?;
        self.step_checks.check_response(to, message, &disks[from.0 as usize])
    }

    fn after_crash(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Paxos<u64>>,
    ) -> Result<(), Violation> {
        self.checker.borrow_mut().forget(node);
        // A new disk repeats the tokens of the lost one, so the cache must see it empty.
        self.disk_checks.recovered(cluster)?;
        self.check_disks(cluster)
    }

    fn after_restart(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Paxos<u64>>,
    ) -> Result<(), Violation> {
        let Some(paxos) = cluster.process(node) else { return Ok(()) };
        let log = cluster.durable(node);
        nothing_forgotten(paxos, log).map_err(|error| {
            let records: Vec<_> = log.iter().map(|stored| &stored.record).collect();
            to_violation(&error, &format!("{}, from {records:?}", describe(paxos)))
        })?;

        if paxos.phase() == Phase::Rejoining {
            self.step_checks.begin_rejoin(node, self.disk_checks.recovered(cluster)?, cluster);
        }
        Ok(())
    }

    fn at_end(&mut self, cluster: &Cluster<'_, Paxos<u64>>) -> Result<(), Violation> {
        for node in cluster.nodes().filter(|&node| !self.wiped.borrow().contains(node)) {
            let paxos = cluster.process(node);
            if paxos.and_then(Paxos::decided) != self.checker.borrow().decided() {
                let detail = format!("{node} never learns the decision: {}", self.states(cluster));
                return Err(Violation::new("everybody-learns", detail));
            }
        }
        self.check_disks(cluster)
    }
}

#[cfg(test)]
mod tests {
    use paxos_core::{Ballot, Config, Proposal, Record};
    use quorum::QuorumSystem;
    use transport::{Stored, Token};

    use super::*;

    #[test]
    fn unproposed_value_violates_validity() {
        let node = NodeId(0);
        let config = Config::new(node, QuorumSystem::majority([node]).unwrap()).unwrap();
        let (ballot, value) = (Ballot { round: 1, node }, 1);
        let record = Record::Accepted(Proposal { ballot, value });
        let token = Token(1);
        let paxos = Paxos::recover(&config, vec![Stored { token, record }]).unwrap();

        let checker = Rc::default();
        let invariants = Invariants::new(Rc::clone(&checker), Rc::default());
        let early = invariants.checker.borrow_mut().observe(&paxos);
        assert_eq!(early, Err(InvariantViolation::Validity { node }));

        checker.borrow_mut().propose(value);
        assert_eq!(invariants.checker.borrow_mut().observe(&paxos), Ok(()));
    }
}
