//! The invariants of Paxos, checked on a simulated cluster.
//!
//! | invariant | checked |
//! |---|---|
//! | agreement, validity, decided is chosen, monotone promises, one value a ballot, stable decisions | after every step |
//! | a write quorum of disks holds the decision | when the first node knows it, at every crash after that, and at the end |
//! | a node forgets nothing that its disk holds | at every restart |
//! | every node knows the decision | at the end |
//!
//! Validity: a node accepts or decides only a value that some client has proposed. The clients
//! write their proposals into the ledger. `conduct.rs` has the rules for single steps.

use std::cell::RefCell;
use std::rc::Rc;

use concord_harness::disks::DiskChecks;
use concord_harness::violations;
use paxos_core::invariants::{
    InvariantChecker, InvariantViolation, decided_is_durable, nothing_forgotten,
};
use paxos_core::{Message, Paxos, Phase};
use simulator::{Cluster, Observer, Violation};
use transport::NodeId;

use super::conduct::{Conduct, describe};

/// Fills a ledger with the accepted and decided values, and checks the disks.
pub(crate) struct Invariants {
    /// The clients add their proposals.
    ledger: Rc<RefCell<InvariantChecker<u64>>>,
    is_decided: bool,
    disk_checks: DiskChecks<Paxos<u64>>,
    pub(super) conduct: Conduct,
}

impl Invariants {
    pub(crate) fn new(ledger: Rc<RefCell<InvariantChecker<u64>>>) -> Self {
        Self {
            ledger,
            is_decided: false,
            disk_checks: DiskChecks::new(),
            conduct: Conduct::default(),
        }
    }

    /// If every node crashed now, a write quorum would recover the decision.
    fn check_disks(&mut self, cluster: &Cluster<'_, Paxos<u64>>) -> Result<(), Violation> {
        let ledger = self.ledger.borrow();
        let Some(decided) = ledger.decided() else {
            return Ok(());
        };
        let recovered = self.disk_checks.recovered(cluster)?;
        decided_is_durable(decided, recovered).map_err(|error| {
            broken(&error, &format!("the decision is {decided}; on disk, {}", list(recovered)))
        })
    }

    /// The first decision, and the state of the nodes that are up.
    fn states(&self, cluster: &Cluster<'_, Paxos<u64>>) -> String {
        let nodes = list(cluster.nodes().filter_map(|node| cluster.process(node)));
        match self.ledger.borrow().decided() {
            Some(decided) => format!("the decision is {decided}; {nodes}"),
            None => nodes,
        }
    }
}

/// The checks of `paxos-core` cannot print values, so `evidence` adds them.
fn broken(error: &InvariantViolation, evidence: &str) -> Violation {
    violations::of_rule(error.rule(), &format_args!("{error}: {evidence}"))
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
            let observed = self.ledger.borrow_mut().observe(paxos);
            observed.map_err(|error| broken(&error, &self.states(cluster)))?;
            self.conduct.after_step(paxos, cluster)?;
        }

        if (!self.is_decided || cluster.is_thorough()) && self.ledger.borrow().decided().is_some() {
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
        // Polling makes most of the messages, and is not worth a recovery of the disks.
        if matches!(message, Message::Question { .. } | Message::Answer { .. }) {
            return Ok(());
        }

        let disks = self.disk_checks.recovered(cluster)?;
        self.conduct.check_response(to, message, &disks[from.0 as usize])
    }

    fn after_crash(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Paxos<u64>>,
    ) -> Result<(), Violation> {
        self.ledger.borrow_mut().forget(node);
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
            broken(&error, &format!("{}, from {records:?}", describe(paxos)))
        })?;

        if paxos.phase() == Phase::Rejoining {
            self.conduct.begin_rejoin(node, self.disk_checks.recovered(cluster)?, cluster);
        }
        Ok(())
    }

    fn at_end(&mut self, cluster: &Cluster<'_, Paxos<u64>>) -> Result<(), Violation> {
        for node in cluster.nodes() {
            let paxos = cluster.process(node);
            if paxos.and_then(Paxos::decided) != self.ledger.borrow().decided() {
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
    use transport::{Recover, Stored, Token};

    use super::*;

    #[test]
    fn a_value_that_no_client_has_asked_for_is_a_violation() {
        let node = NodeId(0);
        let config = Config::new(node, QuorumSystem::majority([node]).unwrap()).unwrap();
        let (ballot, value) = (Ballot { round: 1, node }, 1);
        let record = Record::Accepted(Proposal { ballot, value });
        let token = Token(1);
        let paxos = Paxos::recover(&config, vec![Stored { token, record }]).unwrap();
        let ledger = Rc::default();
        let invariants = Invariants::new(Rc::clone(&ledger));
        let early = invariants.ledger.borrow_mut().observe(&paxos);
        assert_eq!(early, Err(InvariantViolation::Validity { node }));
        ledger.borrow_mut().propose(value);
        assert_eq!(invariants.ledger.borrow_mut().observe(&paxos), Ok(()));
    }
}
