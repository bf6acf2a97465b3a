//! Raft: clients write and read a replicated register, which holds one integer.

use raft_core::{Command, Index, Raft};
use replica::{Machine, Plan, Routed};
use simulator::transport::environment::Choose;
use simulator::transport::{RequestId, Time};
use simulator::{Campaign, Failure, SimulationReport, Specification};

use crate::{NODES, Result, SEEDS};

/// How a node serves a read.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Reads {
    /// After a majority has confirmed that no newer write exists.
    Confirmed,
    /// At once, from its own copy. This is the injected bug.
    Local,
}

pub(crate) struct Results {
    pub(crate) report: SimulationReport,
    /// A simpler run with the same violation, if a seed has failed.
    pub(crate) minimized: Option<Box<Failure>>,
}

pub(crate) fn simulate(reads: Reads) -> Result<Results> {
    let mut configs = Vec::new();
    for node in NODES {
        let raft = raft_core::Config::new(node, NODES)?;
        configs.push(replica::Config::new(raft, Register { value: 0, reads }));
    }

    // The cluster must behave like one integer that starts at 0.
    let specification = Specification::new(0, execute);

    // An operation, as the input of the specification and as the request to a node.
    let generate = |id: RequestId, random: &mut dyn Choose| {
        let is_read = random.choose(2) == 0;
        let operation = if is_read { Operation::Read } else { Operation::Write(id.0) };
        (operation, replica::Request { id, ask: operation })
    };

    // `Routed` runs a state machine on Raft, and forwards requests to the leader.
    let campaign = Campaign::<Routed<Register>>::new(&configs);
    let test = campaign.test(&specification, generate, replica::Event::outcome);
    let report = test.simulate(SEEDS)?;

    let mut minimized = None;
    if let Some(failure) = &report.failure {
        let (replayed, _diagram) = test.replay(&test.minimize(failure))?;
        minimized = replayed.failure;
    }
    Ok(Results { report, minimized })
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Operation {
    Write(u64),
    Read,
}

impl Command for Operation {}

/// Returns the value after the operation.
fn execute(value: &mut u64, operation: &Operation) -> u64 {
    if let Operation::Write(new) = operation {
        *value = *new;
    }
    *value
}

/// The state machine, of which each node has a copy.
#[derive(Clone, Debug)]
struct Register {
    value: u64,
    reads: Reads,
}

impl Machine for Register {
    type Request = Operation;
    type Command = Operation;
    type Reply = u64;

    fn plan(&self, operation: &Operation, _: Time, _: &Raft<Operation>) -> Plan<Self> {
        match (operation, self.reads) {
            (Operation::Write(_), _) => Plan::Write(*operation),
            (Operation::Read, Reads::Confirmed) => Plan::Read,
            (Operation::Read, Reads::Local) => Plan::Answer(self.value),
        }
    }

    fn apply(&mut self, _: Index, operation: &Operation) -> Option<u64> {
        Some(execute(&mut self.value, operation))
    }

    fn read(&self, _: &Operation) -> u64 {
        self.value
    }

    fn snapshot(&self) -> Vec<Operation> {
        vec![Operation::Write(self.value)]
    }

    fn clear(&mut self) {
        self.value = 0;
    }
}
