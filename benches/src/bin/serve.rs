//! The `serve` benchmark binary: `concord serve` and `service::Node`, compared with etcd and Redis.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use benches::serve::{Kind, Outcome, Servers, Work, measure};
use benches::{Error, Options, Report, Spread, ended};
use clap::Parser;
use serde_json::json;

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
  callers share one process, so the callers need no connection, and their CPU time is included.";

/// A workload, and the project's targets relative to the competing server.
struct Row {
    name: &'static str,
    nodes: u16,
    clients: usize,
    work: Work,
    ours: Kind,
    peer: Kind,
    targets: &'static [Target],
}

struct Target {
    name: &'static str,
    /// Our result divided by the competing server's.
    ratio: fn(&Outcome, &Outcome) -> f64,
    at_most: Option<f64>,
    at_least: Option<f64>,
}

const CPU: Target = Target {
    name: "CPU",
    ratio: |ours, peer| ours.cpu.as_secs_f64() / peer.cpu.as_secs_f64(),
    at_most: Some(1.0 / 3.0),
    at_least: None,
};
const ROWS: [Row; 5] = [
    Row {
        name: "durable put, 3 nodes, 64 clients",
        nodes: 3,
        clients: 64,
        work: Work::Put,
        ours: Kind::Concord,
        peer: Kind::Etcd,
        targets: &[
            CPU,
            Target { name: "rate", ratio: rate, at_most: None, at_least: Some(2.0) },
            Target {
                name: "p99",
                ratio: |ours, peer| ours.p99.as_secs_f64() / peer.p99.as_secs_f64(),
                at_most: Some(1.0),
                at_least: None,
            },
        ],
    },
    Row {
        name: "durable put, 3 nodes, 1 client",
        nodes: 3,
        clients: 1,
        work: Work::Put,
        ours: Kind::Concord,
        peer: Kind::Etcd,
        targets: &[Target {
            name: "median",
            ratio: |ours, peer| ours.median.as_secs_f64() / peer.median.as_secs_f64(),
            at_most: Some(0.6),
            at_least: None,
        }],
    },
    Row {
        name: "linearizable get, 3 nodes, 64 clients",
        nodes: 3,
        clients: 64,
        work: Work::Get,
        ours: Kind::Concord,
        peer: Kind::Etcd,
        targets: &[CPU],
    },
    Row {
        name: "durable put, 1 node, 64 clients",
        nodes: 1,
        clients: 64,
        work: Work::Put,
        ours: Kind::Concord,
        peer: Kind::Redis,
        targets: &[Target { name: "rate", ratio: rate, at_most: None, at_least: Some(0.8) }],
    },
    Row {
        name: "durable write through service::Node, 3 nodes, 64 callers",
        nodes: 3,
        clients: 64,
        work: Work::Put,
        ours: Kind::Service,
        peer: Kind::Etcd,
        targets: &[Target { name: "rate", ratio: rate, at_most: None, at_least: Some(3.0) }],
    },
];

fn rate(ours: &Outcome, peer: &Outcome) -> f64 {
    ours.rate / peer.rate
}

fn main() -> ExitCode {
    ended(run(&Command::parse()))
}

fn run(command: &Command) -> Result<(), Error> {
    let report = Report::new("serve", "operation", "operations/s", command.options.json);
    report.prose(METHOD)?;
    for row in ROWS.iter().filter(|row| !command.service_only || row.ours == Kind::Service) {
        let [mut ours, mut peers] = [Vec::new(), Vec::new()];
        for _ in 0..command.options.samples() {
            ours.extend(sample(command, row, row.ours)?);
            peers.extend(sample(command, row, row.peer)?);
        }

        if command.options.json {
            for (kind, outcomes) in [(row.ours, &ours), (row.peer, &peers)] {
                for outcome in outcomes {
                    println!("{}", object(row, kind, outcome));
                }
            }
            continue;
        }

        println!("\n{}", row.name);
        println!(
            "  {:<34} {:>8} {:>10} {:>10} {:>10} {:>10}",
            "", "ops/s", "median ms", "p99 ms", "CPU us/op", "log B/op"
        );
        for (kind, outcomes) in [(row.ours, &ours), (row.peer, &peers)] {
            println!("{}", line(kind, outcomes));
        }

        for target in row.targets {
            let ratios = ours.iter().zip(&peers).map(|(a, b)| (target.ratio)(a, b));
            if let Some(ratio) = Spread::of(&ratios.collect::<Vec<_>>()) {
                println!("{}", verdict(target, ratio));
            }
        }
    }
    Ok(())
}

fn sample(command: &Command, row: &Row, kind: Kind) -> Result<Option<Outcome>, Error> {
    let program = match kind {
        Kind::Concord | Kind::Service => command.concord.as_deref().unwrap_or(Path::new("concord")),
        Kind::Etcd => Path::new("etcd"),
        Kind::Redis => Path::new("redis-server"),
    };
    let parent = command.data_dir.clone().unwrap_or_else(std::env::temp_dir);
    let dir = parent.join(format!("concord-bench-{}", std::process::id()));
    let output = |error: std::io::Error| Error::Output { why: error.to_string() };
    std::fs::create_dir_all(&dir).map_err(output)?;

    let seconds = if command.options.quick { 2 } else { 5 };
    let measured =
        Servers::start(kind, program, row.nodes, &dir, command.first_port).and_then(|servers| {
            let servers = servers.as_ref();
            let outcome =
                servers.map(|it| measure(it, row.work, row.clients, Duration::from_secs(seconds)));
            outcome.transpose()
        });

    // With `--local`, the nodes exit shortly after their parent process.
    std::thread::sleep(Duration::from_millis(500));
    std::fs::remove_dir_all(&dir).map_err(output)?;
    measured
}

fn line(kind: Kind, outcomes: &[Outcome]) -> String {
    let median_of = |metric: fn(&Outcome) -> f64| {
        let all: Vec<f64> = outcomes.iter().map(metric).collect();
        Spread::of(&all).map_or(f64::NAN, |spread| spread.median)
    };
    if outcomes.is_empty() {
        return format!("  {:<34} not installed: NOT RUN", kind.name());
    }
    format!(
        "  {:<34} {:>8.0} {:>10.2} {:>10.2} {:>10.1} {:>10.0}",
        kind.name(),
        median_of(|it| it.rate),
        median_of(|it| it.median.as_secs_f64() * 1e3),
        median_of(|it| it.p99.as_secs_f64() * 1e3),
        median_of(|it| it.cpu.as_secs_f64() * 1e6),
        median_of(|it| it.log_bytes.unwrap_or(f64::NAN)),
    )
}

fn verdict(target: &Target, ratio: Spread) -> String {
    let Spread { median, min, max } = ratio;
    let is_met = target.at_most.is_none_or(|at_most| median <= at_most)
        && target.at_least.is_none_or(|at_least| median >= at_least);
    let limit = match (target.at_most, target.at_least) {
        (Some(at_most), _) => format!("at most {at_most:.2}"),
        (None, at_least) => format!("at least {:.2}", at_least.unwrap_or_default()),
    };
    let name = target.name;
    let verdict = if is_met { "met" } else { "NOT met" };
    format!("  {name}, ours/peer: {median:.2} ({min:.2}..{max:.2}), {limit}: {verdict}")
}

fn object(row: &Row, kind: Kind, outcome: &Outcome) -> serde_json::Value {
    json!({
        "bench": "serve",
        "case": row.name,
        "contender": kind.name(),
        "operations_per_second": outcome.rate,
        "median_ms": outcome.median.as_secs_f64() * 1e3,
        "p99_ms": outcome.p99.as_secs_f64() * 1e3,
        "cpu_us": outcome.cpu.as_secs_f64() * 1e6,
        "log_bytes": outcome.log_bytes,
    })
}
