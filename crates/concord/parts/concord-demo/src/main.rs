//! A first simulation: Raft and Paxos under random faults, and then a bug that is found and
//! minimized.
//!
//! Each protocol's module sets up a test in the same way: the nodes, a sequential specification,
//! and the requests that clients send. This file prints the results.

mod paxos;
mod raft;

use std::error::Error;
use std::ops::Range;
use std::process::ExitCode;

use simulator::transport::NodeId;
use simulator::{Fault, SimulationReport};

use raft::Reads;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// A seed determines one run, with all its faults.
const SEEDS: Range<u64> = 50..70;

const NEXT: &str = "\
Next:
  cargo run --example vector_clock      order events with vector clocks
  cargo run --example global_snapshot   snapshot a running system
  cargo run --example strong_store      a linearizable store on quorums
  cargo run --example crdt_counter      an eventually consistent store
  cargo run --example cap_theorem       CAP: what a partition costs
  cargo run -- sim --seeds 20           simulate every protocol and store";

fn main() -> ExitCode {
    match show_correct_protocols().and_then(|()| show_bug()) {
        Ok(()) => {
            println!("\n{NEXT}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn show_correct_protocols() -> Result<()> {
    println!("Simulating {} nodes with crashes, partitions and other random faults.", NODES.len());
    println!("Clients must see the results that a single server would give: linearizability.\n");

    println!("         runs  operations  crashes  lost messages  verdict");
    show_row("Raft", &raft::simulate(Reads::Confirmed)?.report)?;
    show_row("Paxos", &paxos::simulate()?)
}

fn show_row(protocol: &str, report: &SimulationReport) -> Result<()> {
    if !report.holds() {
        return Err(format!("{protocol} failed: {report}").into());
    }

    let SimulationReport { seeds, operations, faults, .. } = report;
    let crashes = faults.get(Fault::Crash);
    // A partition is counted once for each message that it drops.
    let losses = [Fault::Loss, Fault::Partition, Fault::OneWay, Fault::Partial];
    let lost: u64 = losses.into_iter().map(|fault| faults.get(fault)).sum();
    println!("  {protocol:5} {seeds:5} {operations:11} {crashes:8} {lost:14}  linearizable");
    Ok(())
}

fn show_bug() -> Result<()> {
    println!("\nNow with a bug: each Raft node serves reads from its own copy, which may be old.");
    let raft::Results { report, minimized } = raft::simulate(Reads::Local)?;
    let found = report.failure.ok_or("the injected bug was not found")?;
    let minimized = minimized.ok_or("the minimized run does not fail")?;
    if minimized.violation.rule != "linearizability" {
        return Err(format!("expected a stale read, but found {}", minimized.violation).into());
    }

    println!(
        "Run {} finds it. Minimized from {} to {} events, it shows a stale read:\n",
        report.seeds, found.outcome.events, minimized.outcome.events
    );
    println!("  client,   started:  request -> result, finished");
    for operation in &minimized.operations {
        println!("  {operation}");
    }
    Ok(())
}
