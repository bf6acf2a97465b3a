//! `concord serve` and `service::Node` beside etcd and Redis.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use benches::serve::{Kind, Outcome, Servers, Work, measure};
use benches::{Error, Options, Report, Spread, ended};
use clap::Parser;
use serde_json::json;

/// `concord serve` and `service::Node` beside etcd and Redis: CPU time of all servers for an operation, rate and times
///
/// `cargo xtask bench serve` builds the server first. etcd and redis-server come from the system;
/// without them their rows are left out and named.
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench serve --quick")]
struct Command {
    #[command(flatten)]
    options: Options,
    /// The program `concord`
    #[arg(long, value_name = "PATH", env = "CONCORD_BENCH_SERVER")]
    #[arg(required_unless_present = "service_only")]
    concord: Option<PathBuf>,
    /// Run only the row of `service::Node`, which does not need `concord`
    #[arg(long)]
    service_only: bool,
    /// Where the search for free ports begins
    #[arg(long, value_name = "PORT", default_value_t = 21_000)]
    first_port: u16,
    /// A directory on the disk to measure [default: the directory for temporary files]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
}

const METHOD: &str = "\
Method
  Servers, clients and disk share this machine. Each client asks one operation after the other, on a
  connection of its own to the leader. A put sets one of 100,000 keys to 256 bytes and is durable
  before its answer; a get is linearizable. The servers take turns, and each turn begins with empty
  folders. CPU is user and system time of all servers; the clients' is not in it. Log bytes are those
  of the leader, by its own count. `service::Node` is a library: its three nodes and the callers share
  one process, so its callers need no connection, and their CPU time is included.";

/// A load, and what the project asks of itself beside the peer.
struct Row {
    name: &'static str,
    nodes: u16,
    clients: usize,
    work: Work,
    ours: Kind,
    peer: Kind,
    bars: &'static [Bar],
}

struct Bar {
    name: &'static str,
    /// Ours divided by the peer's.
    ratio: fn(&Outcome, &Outcome) -> f64,
    most: Option<f64>,
    least: Option<f64>,
}

const CPU: Bar = Bar {
    name: "CPU",
    ratio: |ours, peer| ours.cpu.as_secs_f64() / peer.cpu.as_secs_f64(),
    most: Some(1.0 / 3.0),
    least: None,
};
const ROWS: [Row; 5] = [
    Row {
        name: "durable put, 3 nodes, 64 clients",
        nodes: 3,
        clients: 64,
        work: Work::Put,
        ours: Kind::Concord,
        peer: Kind::Etcd,
        bars: &[
            CPU,
            Bar { name: "rate", ratio: rate, most: None, least: Some(2.0) },
            Bar {
                name: "p99",
                ratio: |ours, peer| ours.p99.as_secs_f64() / peer.p99.as_secs_f64(),
                most: Some(1.0),
                least: None,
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
        bars: &[Bar {
            name: "median",
            ratio: |ours, peer| ours.median.as_secs_f64() / peer.median.as_secs_f64(),
            most: Some(0.6),
            least: None,
        }],
    },
    Row {
        name: "linearizable get, 3 nodes, 64 clients",
        nodes: 3,
        clients: 64,
        work: Work::Get,
        ours: Kind::Concord,
        peer: Kind::Etcd,
        bars: &[CPU],
    },
    Row {
        name: "durable put, 1 node, 64 clients",
        nodes: 1,
        clients: 64,
        work: Work::Put,
        ours: Kind::Concord,
        peer: Kind::Redis,
        bars: &[Bar { name: "rate", ratio: rate, most: None, least: Some(0.8) }],
    },
    Row {
        name: "durable write through service::Node, 3 nodes, 64 callers",
        nodes: 3,
        clients: 64,
        work: Work::Put,
        ours: Kind::Service,
        peer: Kind::Etcd,
        bars: &[Bar { name: "rate", ratio: rate, most: None, least: Some(3.0) }],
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
        for bar in row.bars {
            let ratios = ours.iter().zip(&peers).map(|(a, b)| (bar.ratio)(a, b));
            if let Some(ratio) = Spread::of(&ratios.collect::<Vec<_>>()) {
                println!("{}", verdict(bar, ratio));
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
    let place = command.folder.clone().unwrap_or_else(std::env::temp_dir);
    let folder = place.join(format!("concord-bench-{}", std::process::id()));
    let output = |error: std::io::Error| Error::Output { why: error.to_string() };
    std::fs::create_dir_all(&folder).map_err(output)?;
    let seconds = if command.options.quick { 2 } else { 5 };
    let measured =
        Servers::start(kind, program, row.nodes, &folder, command.first_port).and_then(|servers| {
            let servers = servers.as_ref();
            let outcome =
                servers.map(|it| measure(it, row.work, row.clients, Duration::from_secs(seconds)));
            outcome.transpose()
        });
    // Nodes of `--local` end a moment after the process that started them.
    std::thread::sleep(Duration::from_millis(500));
    std::fs::remove_dir_all(&folder).map_err(output)?;
    measured
}

fn line(kind: Kind, outcomes: &[Outcome]) -> String {
    let middle = |of: fn(&Outcome) -> f64| {
        let all: Vec<f64> = outcomes.iter().map(of).collect();
        Spread::of(&all).map_or(f64::NAN, |spread| spread.median)
    };
    if outcomes.is_empty() {
        return format!("  {:<34} not installed: NOT RUN", kind.name());
    }
    format!(
        "  {:<34} {:>8.0} {:>10.2} {:>10.2} {:>10.1} {:>10.0}",
        kind.name(),
        middle(|it| it.rate),
        middle(|it| it.median.as_secs_f64() * 1e3),
        middle(|it| it.p99.as_secs_f64() * 1e3),
        middle(|it| it.cpu.as_secs_f64() * 1e6),
        middle(|it| it.log_bytes.unwrap_or(f64::NAN)),
    )
}

fn verdict(bar: &Bar, ratio: Spread) -> String {
    let Spread { median, min, max } = ratio;
    let is_met =
        bar.most.is_none_or(|most| median <= most) && bar.least.is_none_or(|least| median >= least);
    let limit = match (bar.most, bar.least) {
        (Some(most), _) => format!("at most {most:.2}"),
        (None, least) => format!("at least {:.2}", least.unwrap_or_default()),
    };
    let name = bar.name;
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
