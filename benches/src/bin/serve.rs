//! The `serve` benchmark binary: `concord serve` and `service::Node`, compared with etcd and Redis.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use benches::serve::{Kind, Servers, Work, measure};
use benches::{Error, Options, Report, Round, Row, ended, interleave};
use clap::Parser;

/// Benchmarks `concord serve` and `service::Node` against etcd and Redis: server CPU time per
/// operation, throughput and latency
///
/// `cargo xtask bench serve` builds the server first. etcd and redis-server must be installed;
/// otherwise their rows are reported as not run.
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench serve --quick")]
struct Command {
    #[command(flatten)]
    options: Options,
    /// Path of the `concord` binary
    #[arg(long, value_name = "PATH", env = "CONCORD_BENCH_SERVER")]
    #[arg(required_unless_present = "service_only")]
    concord: Option<PathBuf>,
    /// Run only the row of `service::Node`, which does not need `concord`
    #[arg(long)]
    service_only: bool,
    /// The first port to try when searching for free ports
    #[arg(long, value_name = "PORT", default_value_t = 21_000)]
    first_port: u16,
    /// A directory on the disk to measure [default: the directory for temporary files]
    #[arg(long = "folder", value_name = "FOLDER")]
    data_dir: Option<PathBuf>,
}

const METHOD: &str = "\
Method
  Servers, clients and disk share this machine. Each client sends one request at a time, on its
  own connection to the leader. A put sets one of 100,000 keys to 256 bytes, and is durable before
  it is acknowledged; a get is linearizable. The servers are measured alternately, each time with
  empty data directories. CPU is user and system time of all servers, excluding the clients. Log
  bytes are those that the leader reports. `service::Node` is a library: its three nodes and the
  callers share one process, so the callers need no connection, and their CPU time is included.
  CPU time and log bytes are per operation, throughput is operations per second, and peer/ours is
  the median of the per-round ratios of CPU time.";

/// A workload, and the two servers that run it.
struct Case {
    name: &'static str,
    nodes: u16,
    clients: usize,
    work: Work,
    ours: Kind,
    peer: Kind,
}

const CASES: [Case; 5] = [
    Case {
        name: "durable put, 3 nodes, 64 clients",
        nodes: 3,
        clients: 64,
        work: Work::Put,
        ours: Kind::Concord,
        peer: Kind::Etcd,
    },
    Case {
        name: "durable put, 3 nodes, 1 client",
        nodes: 3,
        clients: 1,
        work: Work::Put,
        ours: Kind::Concord,
        peer: Kind::Etcd,
    },
    Case {
        name: "linearizable get, 3 nodes, 64 clients",
        nodes: 3,
        clients: 64,
        work: Work::Get,
        ours: Kind::Concord,
        peer: Kind::Etcd,
    },
    Case {
        name: "durable put, 1 node, 64 clients",
        nodes: 1,
        clients: 64,
        work: Work::Put,
        ours: Kind::Concord,
        peer: Kind::Redis,
    },
    Case {
        name: "durable write through service::Node, 3 nodes, 64 callers",
        nodes: 3,
        clients: 64,
        work: Work::Put,
        ours: Kind::Service,
        peer: Kind::Etcd,
    },
];

fn main() -> ExitCode {
    ended(run(&Command::parse()))
}

fn run(command: &Command) -> Result<(), Error> {
    let report = Report::new("serve", command.options);
    report.prose(METHOD)?;
    for case in CASES.iter().filter(|case| !command.service_only || case.ours == Kind::Service) {
        let kinds = [case.ours, case.peer];
        let run = |index: usize| round(command, case, kinds[index]);
        let timed = interleave(&kinds.map(Kind::name), command.options.samples(), run)?;
        report.table(case.name, &Row::compare(case.name, None, &timed))?;
    }
    Ok(())
}

fn round(command: &Command, case: &Case, kind: Kind) -> Result<Round, Error> {
    let program = match kind {
        Kind::Concord | Kind::Service => command.concord.as_deref().unwrap_or(Path::new("concord")),
        Kind::Etcd => Path::new("etcd"),
        Kind::Redis => Path::new("redis-server"),
    };
    let parent = command.data_dir.clone().unwrap_or_else(std::env::temp_dir);
    let output = |error: std::io::Error| Error::Output { why: error.to_string() };
    std::fs::create_dir_all(&parent).map_err(output)?;
    let dir = tempfile::TempDir::with_prefix_in("concord-bench-", parent).map_err(output)?;

    let duration = Duration::from_secs(if command.options.quick { 2 } else { 5 });
    let servers = Servers::start(kind, program, case.nodes, dir.path(), command.first_port);
    let measured = servers.and_then(|servers| match servers {
        Some(servers) => measure(&servers, case.work, case.clients, duration),
        None => Err(Error::Unfinished { why: "not installed: NOT RUN".to_owned() }),
    });

    // With `--local`, the nodes exit shortly after their parent process.
    std::thread::sleep(Duration::from_millis(500));
    dir.close().map_err(output)?;
    measured
}
