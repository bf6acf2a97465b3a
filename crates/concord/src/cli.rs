//! The top-level command, and the dispatch to its subcommands.

use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use concord_server::{Ctl, Serve};

use crate::{cap, check, explore, manual, merge, plan, replay, sim};

/// Simulate, model-check, analyse and run distributed systems.
#[derive(Debug, Parser)]
#[command(propagate_version = true, arg_required_else_help = true, max_term_width = 80)]
#[command(after_help = "\
Examples:
  concord sim                          simulate the protocols with faults
  concord sim --scenario election      a protocol, explained in chapters
  concord sim --protocol raft --seed 7 --history run.jsonl
                                       one run, and its client history
  concord check run.jsonl --model kv   check a recorded history
  concord replay concord-raft-7.json   reproduce a failing run
  concord explore                      model-check small clusters
  concord cap                          measure behaviour under partitions
  concord plan --n 3,4,5               compare cluster sizes
  concord serve --local 3              run a Redis-compatible cluster
  concord ctl status                   show its nodes

Exit codes: 0 everything holds, 1 a violation, 2 bad usage or input, 3 unknown.")]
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

/// Parses the arguments of this process, and runs the subcommand.
pub fn main(version: &'static str) -> ExitCode {
    let ending = match concord_server::parse(version) {
        Command::Sim(sim) => sim.run(),
        Command::Merge(merge) => merge.run(),
        Command::Replay(replay) => replay.run(),
        Command::Check(check) => check.run(),
        Command::Explore(explore) => explore.run(),
        Command::Cap(cap) => cap.run(),
        Command::Plan(plan) => plan.run(),
        Command::Serve(serve) => serve.run(),
        Command::Ctl(ctl) => ctl.run(),
        Command::Manual(manual) => manual.run(Command::command().version(version)),
    };
    concord_server::finish(ending)
}
