//! Paxos: clients propose different values, and the nodes must agree on one.

use paxos_core::{Config, Event, Paxos, QuorumSystem, Request};
use simulator::transport::environment::Choose;
use simulator::transport::{RequestId, RequestOutcome};
use simulator::{Campaign, SimulationReport, Specification};

use crate::{NODES, Result, SEEDS};

pub(crate) fn simulate() -> Result<SimulationReport> {
    let mut configs = Vec::new();
    for node in NODES {
        configs.push(Config::new(node, QuorumSystem::majority(NODES)?)?);
    }

    // On a single server, the first proposal wins, and every proposal returns the winner.
    let consensus = Specification::new(None, |chosen, &value: &u64| *chosen.get_or_insert(value));

    // An operation, as the input of the specification and as the request to a node.
    let propose = |id: RequestId, _: &mut dyn Choose| (id.0, Request::Propose { id, value: id.0 });
    let outcome = |event| match event {
        Event::Decided { value, .. } => Some(RequestOutcome::Done(value)),
        Event::Refused { .. } => Some(RequestOutcome::NotExecuted),
        Event::Unknown { .. } => Some(RequestOutcome::Unknown),
        _ => None,
    };

    let test = Campaign::<Paxos<u64>>::new(&configs).test(&consensus, propose, outcome);
    Ok(test.simulate(SEEDS)?)
}
