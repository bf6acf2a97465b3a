//! Simulates a counter that is replicated by the unmodified crate `raft` (raft-rs).
//!
//! This is the example of `crates/simulator/docs/existing-library.md`, and not a benchmark.

mod counter;
mod labels;
mod node;
mod storage;

use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;
use std::{env, fs};

use clap::Parser;
use simulator::Campaign;
use simulator::transport::NodeId;

use counter::{COUNTER, generate};
use node::{Config, Mistakes, Node};

/// Simulates raft-rs with fault injection. A failure is minimized and drawn.
#[derive(Parser)]
#[command(after_help = "Exit codes: 0 holds, 1 violated, 2 error, 3 unknown.")]
struct Args {
    /// The number of runs.
    #[arg(long, default_value_t = 10_000, value_name = "N")]
    seeds: u64,
    /// The HTML report of a failure [default: in the temporary directory].
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    #[command(flatten)]
    mistakes: Mistakes,
}

fn main() -> ExitCode {
    simulate(Args::parse()).unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::from(2)
    })
}

fn simulate(Args { seeds, report, mistakes }: Args) -> Result<ExitCode, Box<dyn Error>> {
    let page = report.unwrap_or_else(|| env::temp_dir().join("raft-rs.html"));
    let configs = [0, 1, 2].map(|id| Config { id: NodeId(id), nodes: 3, mistakes });
    eprintln!("simulating up to {seeds} seeds ...");

    let campaign = Campaign::<Node>::new(&configs).compare_replicas(|node| node.counter.clone());
    let test = campaign.test(&COUNTER, generate, |response| Some(response.outcome));
    let report = test.simulate(0..seeds)?;
    println!("{report}");

    if let Some(failure) = &report.failure {
        let replay = test.minimize(failure);
        let (minimized, diagram) = test.replay(&replay)?;
        println!("\n{}\n{minimized}\nreplay: {replay}", diagram.outline());
        fs::write(&page, diagram.html()).map_err(|it| format!("{}: {it}", page.display()))?;
        println!("diagram: {}", page.display());
        return Ok(ExitCode::from(if minimized.failure.is_some() { 1 } else { 3 }));
    }
    Ok(ExitCode::from(if report.holds() { 0 } else { 3 }))
}
