//! The specification of the register, its operations, and the meaning of its events.

use simulator::transport::environment::Choose;
use simulator::transport::{RequestId, RequestOutcome};
use simulator::{Campaign, Specification, Test};

use super::chain::{Chain, Config, Event, NODES, Operation, Request};

type Register = Specification<u64, Operation, u64>;

pub(crate) const REGISTER: Register = Specification::new(0, |value, operation| {
    if let Operation::Write(new) = operation {
        *value = *new;
    }
    *value
});

fn generate(id: RequestId, random: &mut dyn Choose) -> (Operation, Request) {
    let operation = [Operation::Read, Operation::Write(id.0)][random.choose(2) as usize];
    (operation, Request(id, operation))
}

pub(crate) fn outcome_of(event: Event) -> Option<RequestOutcome<u64>> {
    Some(match event {
        Event::Done(_, value) => RequestOutcome::Done(value),
        Event::Rejected(_) => RequestOutcome::NotExecuted,
    })
}

pub(crate) fn configs(reads_locally: bool) -> [Config; 3] {
    NODES.map(|node| Config { node, reads_locally })
}

pub(crate) fn test(configs: &[Config]) -> Test<'_, Chain, Register> {
    Campaign::<Chain>::new(configs)
        .always("no node is ahead of its predecessor", |cluster| {
            let running = cluster.nodes().filter_map(|node| cluster.process(node));
            running.is_sorted_by(|one, next| one.version.number >= next.version.number)
        })
        .test(&REGISTER, generate, outcome_of)
}

/// The minimized stale read, as printed by the example.
pub(crate) const STALE_READ: &str =
    "seed=0 faults=disk-failure options=0 clients=3 turns=2 choices=
    186021600108105e5f0305010101010101030301010101010101030103";
