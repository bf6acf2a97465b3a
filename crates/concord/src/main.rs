//! `concord`: the command line. It connects the protocols, the simulator and the checkers.

// These macros panic when nobody reads, or the disk is full. `say` has others.
#![cfg_attr(not(test), warn(clippy::print_stderr, clippy::print_stdout))]

mod cap;
mod check;
mod explore;
mod manual;
mod merge;
mod paint;
mod plan;
mod replay;
mod report_file;
mod share;
mod sim;

use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use concord_server::{Ctl, Serve, exit, say};

/// Build, break, prove and run distributed systems.
#[derive(Debug, Parser)]
#[command(version = env!("CONCORD_VERSION"), propagate_version = true, arg_required_else_help = true, max_term_width = 80)]
#[command(after_help = "\
Examples:
  concord sim                                   core protocols under every fault
  concord sim --protocol raft --seed 7 --history run.jsonl
                                                one run, and what its clients saw
  concord check run.jsonl --model kv            check a recorded history
  concord replay concord-raft-7.json            run a failure again
  concord explore                               every state of small clusters
  concord cap                                   what each protocol gives up in a partition
  concord serve --local 3                       a replicated store for Redis clients
  concord ctl status                            its nodes

Exit codes: 0 all held, 1 something was violated, 2 bad usage or input, 3 something is unknown.")]
enum Command {
    Sim(sim::Sim),
    Merge(merge::Merge),
    Replay(replay::Replay),
    Check(check::Check),
    Explore(explore::Explore),
    Cap(cap::Cap),
    Plan(plan::Command),
    Serve(Box<Serve>),
    Ctl(Ctl),
    Manual(manual::Manual),
}

fn main() -> ExitCode {
    let ending = match Command::parse() {
        Command::Sim(sim) => sim.run(),
        Command::Merge(merge) => merge.run(),
        Command::Replay(replay) => replay.run(),
        Command::Check(check) => check.run(),
        Command::Explore(explore) => explore.run(),
        Command::Cap(cap) => cap.run(),
        Command::Plan(plan) => plan.run(),
        Command::Serve(serve) => serve.run(),
        Command::Ctl(ctl) => ctl.run(),
        Command::Manual(manual) => manual.run(Command::command()),
    };
    concord_server::finish(ending)
}
