//! The `raft` benchmark binary: commits per CPU-second, and allocations and messages per commit.

use std::process::ExitCode;

use benches::raft::{IdleGroups, Load, Survival, contenders, survivals};
use benches::{Error, Options, Report, Round, Row, ended, interleave, name_clock};
use clap::Parser;

/// Benchmarks Raft against other libraries: commit rate, allocations, messages
///
/// Every library runs the same driver loop: all nodes in one thread, in-memory storage, no message
/// loss. The other libraries are built only with `--features consensus`, which
/// `cargo xtask bench raft` enables.
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench raft --quick")]
struct Command {
    #[command(flatten)]
    options: Options,
    /// Disable log compaction in all libraries, so payloads always use fresh memory
    #[arg(long = "uncut")]
    no_compaction: bool,
    /// Instead of throughput, measure which partial partitions each library survives, and its
    /// recovery time
    #[arg(long)]
    graphs: bool,
}

const METHOD: &str = "\
Method
  All nodes run in one thread, without message loss. A sweep processes each node's pending work
  (append to in-memory storage, apply, collect messages), then delivers all messages in order.
  sync b=K: propose K, then sweep until idle.
  pipe b=K: propose K in every sweep while fewer than 1024 are uncommitted.
  timers: one heartbeat interval passes per 64 proposals; in other rows time does not advance.
  9 reads per write: by ReadIndex at the leader. The figures are for one commit with its reads.
  Every proposal is a fresh copy of the payload, and applying it reads its first byte. A warm-up
  of a tenth of the work comes first. At the end, every node must have applied every command.
  Contenders are interleaved (A B C A B C). {clock} is {time} of the process.
  Figures are per commit, and the rate is commits per {clock} second. peer/ours is the median of the
  per-round ratios: above 1, we are faster. `--allocations` of `cargo xtask bench` adds allocations.
Caveats
  By default raft-rs sends one entry per message. Here it has batch_append, 1 MiB messages, 256
  in flight, and one MsgPropose per batch. With skip_bcast_commit, its followers learn the
  commit index from the next append, as in the other libraries. Concurrent reads share one call
  of its read_index, whereas raft-core gets each request.
  noraft does not handle payloads, so its driver stores and sends them. It has no PreVote,
  CheckQuorum, flow control or reads.
  Every contender compacts its log after 8192 applied entries. With --uncut none does, so
  payloads always use fresh memory, which matters most at 1 KiB.";

fn main() -> ExitCode {
    let Command { options, no_compaction, graphs } = Command::parse();
    ended(if graphs { run_graphs(options) } else { run(options, no_compaction) })
}

const GRAPHS: &str = "\
Method
  Tries every directed link graph, up to renaming, in which some node can exchange messages with
  a majority (every tenth graph for five nodes). Before the links fail, the leader writes two
  commands that some nodes miss: any subset, or at most one of five nodes. It then stays up or
  crashes, and clients propose to every leader. A library survives a graph if each such history
  leads to a commit within ten election timeouts. Messages have no delay. Times are in election
  timeouts, over the histories that recovered. After a graph's first failure, its other
  histories are skipped.";

fn run_graphs(options: Options) -> Result<(), Error> {
    let report = Report::new("raft", options);
    report.prose(GRAPHS)?;
    for size in if options.quick { 3..=4 } else { 3..=5 } {
        let row = |Survival { name, nodes, graphs, survived, median, longest }| {
            Row::new("partial partitions", Some(nodes as usize), name)
                .with_figure("graphs", graphs as f64)
                .with_figure("graphs_survived", survived as f64)
                .with_figure("recovery_median", median)
                .with_figure("recovery_max", longest)
        };
        let rows: Vec<Row> = survivals(size)?.into_iter().map(row).collect();
        report.table(&format!("{size} nodes"), &rows)?;
    }
    Ok(())
}

fn run(options: Options, no_compaction: bool) -> Result<(), Error> {
    let report = Report::new("raft", options);
    let contenders = contenders();
    report.prose(&name_clock(METHOD))?;
    for contender in &contenders {
        report.prose(&format!("  {}: {}.", contender.name, contender.features))?;
    }
    if contenders.iter().all(|contender| contender.ours) {
        report.prose(
            "\nNO PEERS IN THIS BUILD: there is nothing to compare with. `cargo xtask bench raft` builds the \
             peers.",
        )?;
    }

    for load in Load::all(options.quick, !no_compaction) {
        let all = contenders.iter().copied();
        let contenders: Vec<_> = all.filter(|it| it.supports(&load)).collect();
        let names: Vec<&str> = contenders.iter().map(|contender| contender.name).collect();
        let run = |index: usize| contenders[index].run(&load).map(Round::from);
        let timed = interleave(&names, options.samples(), run)?;

        let case = load.to_string();
        report.table(&case, &Row::compare(&case, None, &timed))?;
    }
    run_idle(&report, options)
}

const IDLE: &str = "
Idle groups
  Three nodes in memory, with a heartbeat every 30 ms. The rate is the number of groups whose
  three members together occupy one core. Costs are for one second of one group.";

fn run_idle(report: &Report, options: Options) -> Result<(), Error> {
    report.prose(IDLE)?;
    let counts: &[u64] = if options.quick { &[1_000] } else { &[1_000, 10_000] };
    for &count in counts {
        let mut groups = IdleGroups::start(count)?;
        let run = |_| groups.run_second().map(Round::from);
        let timed = interleave(&["raft-core"], options.samples(), run)?;

        let case = format!("n=3 {count} idle groups");
        report.table(&case, &Row::compare(&case, None, &timed))?;
    }
    Ok(())
}
