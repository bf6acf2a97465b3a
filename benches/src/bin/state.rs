//! The `state` benchmark binary: memory, startup time and log size of nodes with a large state.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use benches::state::{Limited, Place, memory, on_disk, restart, snapshots};
use benches::{Error, Options, Report, Row, ended};
use clap::{Parser, ValueEnum};
use tempfile::TempDir;

/// Benchmarks memory, startup time and log size of nodes with a large state (Linux)
///
/// `cargo xtask bench state` builds the programs first. The full size needs about 4 GB of
/// memory and 20 GB of disk.
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench state -- --only restart --keys 1000000")]
struct Command {
    #[command(flatten)]
    options: Options,
    /// Run only this part; can be repeated
    #[arg(long, value_name = "PART")]
    only: Vec<Part>,
    /// Path of the `concord` or `concord-server` binary, for `restart` and `memory`
    #[arg(long, value_name = "PATH", env = "CONCORD_BENCH_SERVER")]
    concord: Option<PathBuf>,
    /// The example `store` of the crate `service`, for `disk`
    #[arg(long, value_name = "PATH", env = "CONCORD_BENCH_STORE")]
    store: Option<PathBuf>,
    /// The example `queue`, for `snapshot`
    #[arg(long, value_name = "PATH", env = "CONCORD_BENCH_QUEUE")]
    queue: Option<PathBuf>,
    /// `snapshot`: the state in MB [default: 230; 70 with --quick]
    #[arg(long, value_name = "MB", value_parser = clap::value_parser!(u64).range(10..=100_000))]
    snapshot_mb: Option<u64>,
    /// `disk`: the larger state in MB; the smaller is a tenth [default: 2000; 100 with --quick]
    #[arg(long, value_name = "MB", value_parser = clap::value_parser!(u64).range(10..=1_000_000))]
    disk_mb: Option<u64>,
    /// `restart`: the number of keys [default: 10000000; 500000 with --quick]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..1 << 32))]
    keys: Option<u64>,
    /// `memory`: the limit in MiB
    #[arg(long, value_name = "MIB", default_value_t = 256)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    limit_mib: u64,
    /// `memory`: the size of a value; can be repeated [default: 1000 and 16; 1000 with --quick]
    #[arg(long, value_name = "BYTES")]
    value_bytes: Vec<u16>,
    /// `memory`: the number of nodes [default: 3; 1 with --quick]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: Option<u8>,
    /// `memory`: how often each key is overwritten
    #[arg(long, value_name = "COUNT", default_value_t = 5)]
    overwrites: u16,
    /// The first port to try when searching for free ports
    #[arg(long, value_name = "PORT", default_value_t = 23_000)]
    first_port: u16,
    /// A directory on the disk to measure [default: the directory for temporary files]
    #[arg(long = "folder", value_name = "FOLDER")]
    data_dir: Option<PathBuf>,
}

#[derive(Clone, Copy, Eq, PartialEq, ValueEnum)]
enum Part {
    /// A service on redb: memory, startup time after kill -9, and log size
    Disk,
    /// An in-memory service: pause time and memory use of snapshots
    Snapshot,
    /// The restart time of the server, compared with redis-server
    Restart,
    /// The peak memory of the server under a limit
    Memory,
}

const METHOD: &str = "\
Method
  Nodes, clients and disk share this machine. Memory is the peak resident size of the largest node,
  without the page cache, which is warm at each start. Times are medians. The service on disk has two
  nodes and values of 4,000 bytes; a third node joins under writes of 0.5 MB/s. The server gets keys
  of 16 bytes in random order, from 16 connections with pipelines of 64. Redis loads an RDB file.
  The service in memory has three nodes and jobs of 1,000 bytes, which are replaced once it is full.";

fn main() -> ExitCode {
    ended(run(&Command::parse()))
}

fn run(command: &Command) -> Result<(), Error> {
    let quick = command.options.quick;
    let samples = command.options.samples();
    let wants = |part| command.only.is_empty() || command.only.contains(&part);
    command.report().prose(METHOD)?;

    if wants(Part::Disk) {
        let store = program(command.store.as_deref(), "--store")?;
        let large = command.disk_mb.unwrap_or(if quick { 100 } else { 2_000 });
        command.measure("A service on disk", |location| {
            on_disk(store, location, [large / 10, large], samples)
        })?;
    }

    if wants(Part::Snapshot) {
        let queue = program(command.queue.as_deref(), "--queue")?;
        let size_mb = command.snapshot_mb.unwrap_or(if quick { 70 } else { 230 });
        command.measure("A service in memory", |location| snapshots(queue, location, size_mb))?;
    }

    if wants(Part::Restart) {
        let concord = program(command.concord.as_deref(), "--concord")?;
        let keys = command.keys.unwrap_or(if quick { 500_000 } else { 10_000_000 });
        let title = format!("Restart of the server with {keys} keys");
        command.measure(&title, |location| restart(concord, location, keys, samples))?;
    }

    if wants(Part::Memory) {
        let concord = program(command.concord.as_deref(), "--concord")?;
        let defaults: &[u16] = if quick { &[1_000] } else { &[1_000, 16] };
        for &bytes in if command.value_bytes.is_empty() { defaults } else { &command.value_bytes } {
            let load = Limited {
                nodes: command.nodes.unwrap_or(if quick { 1 } else { 3 }).into(),
                limit_mib: command.limit_mib,
                value_bytes: bytes.into(),
                overwrites: command.overwrites.into(),
            };
            command.measure("The server under a memory limit", |location| {
                memory(concord, location, load)
            })?;
        }
    }
    Ok(())
}

fn program<'a>(path: Option<&'a Path>, option: &str) -> Result<&'a Path, Error> {
    let why = format!("specify it with {option} PATH, or select other parts with --only");
    path.ok_or_else(|| Error::Child { program: "the measured program".to_owned(), why })
}

impl Command {
    const fn report(&self) -> Report {
        Report::new("state", self.options)
    }

    /// Runs a measurement in a temporary directory, and prints its results.
    fn measure(
        &self,
        title: &str,
        measure: impl FnOnce(&Place) -> Result<Vec<Row>, Error>,
    ) -> Result<(), Error> {
        let parent = self.data_dir.clone().unwrap_or_else(std::env::temp_dir);
        let output = |error| Error::Output { why: format!("{}: {error}", parent.display()) };
        std::fs::create_dir_all(&parent).map_err(output)?;
        let directory = TempDir::with_prefix_in("concord-bench-", &parent).map_err(output)?;

        let location =
            Place { directory: directory.path().to_owned(), first_port: self.first_port };
        let rows = measure(&location);
        directory.close().map_err(output)?;
        self.report().table(title, &rows?)
    }
}
