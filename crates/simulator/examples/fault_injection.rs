//! A fault-injection test: Paxos under message loss, partitions, crashes, slow disks and clock
//! faults.
//!
//! Each seed is one reproducible run, whose client history is checked for linearizability. The
//! second campaign has a misconfigured node, to show a failure. In your project, this is the body
//! of a test.
//!
//! Run it with `cargo run -p simulator --example fault_injection`.
//!
//! Also needs the crate `paxos-core` of this repository.

use std::error::Error;

use paxos_core::{Config, Event, Paxos, QuorumSystem, Request};
use simulator::transport::environment::Choose;
use simulator::transport::{NodeId, RequestId, RequestOutcome};
use simulator::{Campaign, SimulationReport, SimulatorError, Specification};

fn campaign(configs: &[Config]) -> Result<SimulationReport, SimulatorError> {
    // The specification: the first proposal wins, and every proposal returns the winner.
    let consensus = Specification::new(None, |chosen, &value: &u64| *chosen.get_or_insert(value));
    // An operation, as the input of the specification and as the request to a node.
    let propose = |id: RequestId, _: &mut dyn Choose| (id.0, Request::Propose { id, value: id.0 });
    let outcome = |event| match event {
        Event::Decided { value, .. } => Some(RequestOutcome::Done(value)),
        Event::Refused { .. } => Some(RequestOutcome::NotExecuted),
        Event::Unknown { .. } => Some(RequestOutcome::Unknown),
        _ => None,
    };

    let test = Campaign::<Paxos<u64>>::new(configs).test(&consensus, propose, outcome);
    let report = test.simulate(0..50)?;
    if let Some(failure) = &report.failure {
        let (_, diagram) = test.replay(&test.minimize(failure))?;
        println!("a minimized failure:\n{}", diagram.outline());
    }
    Ok(report)
}

fn main() -> Result<(), Box<dyn Error>> {
    let nodes = [0, 1, 2].map(NodeId);
    let majority = QuorumSystem::majority(nodes)?;
    let mut configs = nodes.map(|node| Config::new(node, majority.clone()).expect("valid node"));
    let correct = campaign(&configs)?;
    println!("majority quorums: {correct}\n");
    assert!(correct.holds());

    // The last node is configured without its peers, so its quorum does not intersect theirs.
    configs[2] = Config::new(nodes[2], QuorumSystem::majority([nodes[2]])?)?;
    let broken = campaign(&configs)?;
    println!("disjoint quorums: {broken}");
    assert!(broken.failure.is_some());
    Ok(())
}
