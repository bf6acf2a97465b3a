//! One state machine in three environments: the simulator, the model checker and the runtime.
//!
//! The machine is a replicated register. A variant with stale reads shows how the simulator reports
//! a bug.
//!
//! Run it with `cargo run -p replica --example register`.

use std::error::Error;
use std::net::TcpListener;
use std::sync::mpsc;

use explorer::{Explorer, Requests};
use raft_core::{Command, Index, Raft};
use replica::{Config, Event, Machine, Plan, Replica, Request, Routed};
use runtime::Runtime;
use simulator::{SimulationReport, SimulatorError, Specification};
use transport::environment::Choose;
use transport::{NodeId, RequestId, RequestOutcome, Time};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const SET_SEVEN: Request<Operation> = Request { id: RequestId(1), ask: Operation::Set(7) };

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, serde::Deserialize, serde::Serialize)]
enum Operation {
    Set(u64),
    Get,
}

impl Command for Operation {}

/// The replicated state: one number.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Register {
    value: u64,
    /// The injected bug: respond from memory, without confirming that the node is still the leader.
    has_stale_reads: bool,
}

impl Machine for Register {
    type Request = Operation;
    type Command = Operation;
    type Reply = u64;

    fn plan(&self, operation: &Operation, _: Time, _: &Raft<Operation>) -> Plan<Self> {
        match operation {
            Operation::Set(_) => Plan::Write(*operation),
            Operation::Get if self.has_stale_reads => Plan::Answer(self.value),
            Operation::Get => Plan::Read,
        }
    }

    fn apply(&mut self, _: Index, operation: &Operation) -> Option<u64> {
        if let Operation::Set(value) = operation {
            self.value = *value;
        }
        Some(self.value)
    }

    fn read(&self, _: &Operation) -> u64 {
        self.value
    }

    fn snapshot(&self) -> Vec<Operation> {
        vec![Operation::Set(self.value)]
    }

    fn clear(&mut self) {
        self.value = 0;
    }
}

fn config(node: NodeId, voters: &[NodeId], register: Register) -> Config<Register> {
    let raft = raft_core::Config::new(node, voters.iter().copied());
    Config::new(raft.expect("the node is a voter"), register)
}

/// 100 runs with lost messages, crashes, partitions, slow disks, bad clocks, and a snapshot every
/// 10 commands.
fn simulate(register: &Register) -> Result<SimulationReport, SimulatorError> {
    let configs = NODES.map(|node| config(node, &NODES, register.clone()).snapshots(10, 1 << 20));
    let generate = |id: RequestId, choices: &mut dyn Choose| {
        let operation = if choices.choose(2) == 0 { Operation::Get } else { Operation::Set(id.0) };
        (operation, Request { id, ask: operation })
    };
    let specification = Specification::new(0, |value, operation| {
        if let Operation::Set(new) = operation {
            *value = *new;
        }
        *value
    });
    simulator::simulate::<Routed<Register>, _>(
        &configs,
        &specification,
        generate,
        Event::outcome,
        0..100,
    )
}

/// Explores every interleaving of messages, pauses and one timeout, for one request.
fn explore() -> Result<(), Box<dyn Error>> {
    let node = |node| config(node, &NODES, Register::default());
    let client = Requests::new([(NODES[0], SET_SEVEN)]);
    let report = Explorer::<Replica<Register>, _>::new(NODES, node, client)
        .with_wakes(1)
        .always("only 7 was set", |view| {
            view.nodes().all(|(_, node)| [0, 7].contains(&node.machine().value))
        })
        .run()?;
    println!("explored: {} states", report.counts.states);
    assert!(report.holds());
    Ok(())
}

/// One node with a socket and a write-ahead log. The README of `replica` connects three.
fn run() -> Result<(), Box<dyn Error>> {
    let (node, data) = (NODES[0], tempfile::tempdir()?);
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let settings = runtime::Config::new("register", node, data.path().join("data"), listener);
    let (sender, events) = mpsc::channel();
    let alone = config(node, &[node], Register::default());
    let handler = move |event| drop(sender.send(event));
    let running = Runtime::<Routed<Register>>::start(settings, &alone, handler)?;
    running.request(SET_SEVEN).map_err(|_| "the node rejected the request")?;
    let response = events.iter().find_map(Event::outcome);
    println!("run: {response:?}");
    assert_eq!(response, Some(RequestOutcome::Done(7)));
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let correct = simulate(&Register::default())?;
    println!("simulated: {correct}");
    assert!(correct.holds());

    let stale = simulate(&Register { value: 0, has_stale_reads: true })?;
    println!("simulated with stale reads: {stale}");
    assert!(stale.failure.is_some_and(|failure| !failure.operations.is_empty()));

    explore()?;
    run()
}
