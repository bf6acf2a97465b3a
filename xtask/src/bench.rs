//! `cargo xtask bench`: builds and runs the benchmarks. No other task builds the third-party
//! libraries that they compare against.

mod against;
mod allocations;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::Command;

use crate::workspace::Workspace;
use crate::{TaskResult, shell};

/// The suffix of a benchmark's `madsim` binary. `madsim` replaces the clock and random source of
/// its whole process, and needs its own `cfg` flag, so it is built separately.
const MADSIM: &str = "_madsim";

/// The environment variable with the path of that binary.
const MADSIM_PROGRAM: &str = "CONCORD_BENCH_MADSIM";

/// The environment variable with the path of the server, for the benchmarks `serve` and `state`.
const SERVER_PROGRAM: &str = "CONCORD_BENCH_SERVER";

/// The examples that the benchmark `state` measures, and the environment variables with their
/// paths.
const STATE_EXAMPLES: [(&str, &str); 2] =
    [("store", "CONCORD_BENCH_STORE"), ("queue", "CONCORD_BENCH_QUEUE")];

/// The benchmarks that report allocations.
const WITH_ALLOCATIONS: [&str; 5] = ["clocks", "crdt", "merge", "raft", "simulator"];

/// The environment variable by which `--against` saves the run that counts allocations. It is no
/// flag, because an earlier commit would reject that.
const ONLY_TIMES: &str = "CONCORD_BENCH_ONLY_TIMES";

/// The global allocator of a benchmark.
#[derive(Clone, Copy, Debug)]
enum Allocator {
    System,
    Counting,
}

impl Allocator {
    const fn cargo_flags(self) -> &'static [&'static str] {
        match self {
            Self::System => &[],
            // The profile `bench` optimizes only the dependencies that it names.
            Self::Counting => &[
                "--features=counted",
                "--config=profile.bench.package.allocation-counter.opt-level=3",
            ],
        }
    }
}

/// The binary of `benches` that is no benchmark. `integration` runs it.
pub(crate) const RAFT_RS_EXAMPLE: &str = "simulate_raft_rs";

/// `cargo xtask bench`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples: cargo xtask bench merge
          cargo xtask bench simulator --quick
          cargo xtask bench raft --quick --against main
          cargo xtask bench clocks -- --samples 3 --svg merge.svg
          cargo xtask bench clocks -- --help")]
pub(crate) struct Args {
    /// The benchmark to run [default: all].
    name: Option<String>,
    /// Use fewer and shorter runs, as a smoke test.
    #[arg(long)]
    quick: bool,
    /// Print one JSON object per result on standard output.
    #[arg(long)]
    json: bool,
    /// Count allocations and memory, which distorts the times.
    #[arg(long, conflicts_with = "against")]
    allocations: bool,
    /// Compare each row with this commit, in alternating rounds.
    #[arg(long, value_name = "REV", requires = "name")]
    against: Option<String>,
    /// The number of rounds with `--against`.
    #[arg(long, value_name = "N", default_value_t = 5, requires = "against")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// List the benchmarks.
    #[arg(long)]
    list: bool,
    /// Options of the benchmark itself, such as `--samples 3`.
    #[arg(last = true, value_name = "OPTION")]
    options: Vec<OsString>,
}

pub(crate) fn run(args: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    let benches = workspace.package("benches").ok_or("there is no package benches")?;
    let programs: Vec<&str> = benches
        .targets
        .iter()
        .filter(|it| it.is_bin())
        .map(|target| target.name.as_str())
        .collect();
    let names: Vec<&str> = programs
        .iter()
        .copied()
        .filter(|name| !name.ends_with(MADSIM) && *name != RAFT_RS_EXAMPLE)
        .collect();

    if args.list {
        names.iter().for_each(|name| println!("{name}"));
        return Ok(true);
    }

    let chosen = match args.name.as_deref() {
        None => names,
        Some(name) if names.contains(&name) => vec![name],
        Some(name) => {
            return Err(format!("no benchmark {name:?}: there are {}", names.join(", ")));
        }
    };
    if let (Some(revision), [name]) = (&args.against, chosen.as_slice()) {
        return against::run(&workspace, name, revision, args);
    }

    let mut succeeded = true;
    for name in chosen {
        let command = |allocator| with_programs(&workspace, &programs, name, args, allocator);
        let has_counts =
            args.json && WITH_ALLOCATIONS.contains(&name) && std::env::var_os(ONLY_TIMES).is_none();
        succeeded &= if args.allocations {
            shell::show(command(Allocator::Counting)?)?
        } else if has_counts {
            allocations::print_rows(command(Allocator::System)?, command(Allocator::Counting)?)?
        } else {
            shell::show(command(Allocator::System)?)?
        };
    }
    Ok(succeeded)
}

/// The command of a benchmark, after the build of the other programs that it runs.
fn with_programs(
    workspace: &Workspace,
    programs: &[&str],
    name: &str,
    args: &Args,
    allocator: Allocator,
) -> Result<Command, String> {
    let madsim_binary = format!("{name}{MADSIM}");
    let mut command = benchmark(workspace, name, args, allocator);
    if programs.contains(&madsim_binary.as_str()) {
        command.env(MADSIM_PROGRAM, build_madsim(workspace, &madsim_binary, allocator)?);
    }
    if matches!(name, "serve" | "state") {
        let server = build(workspace, &["--bin=concord"], "concord")?;
        command.env(SERVER_PROGRAM, server);
    }
    for (example, variable) in STATE_EXAMPLES.into_iter().filter(|_| name == "state") {
        let selection = ["--package=service-examples", "--example", example];
        command.env(variable, build(workspace, &selection, &format!("examples/{example}"))?);
    }
    Ok(command)
}

fn benchmark(workspace: &Workspace, name: &str, args: &Args, allocator: Allocator) -> Command {
    let profile = match name {
        // This profile optimises only the code that a merge or a message runs.
        "merge" | "crdt" => "bench",
        // This benchmark only measures other processes.
        "state" => "release",
        _ => "measured",
    };

    let mut command = workspace.cargo(&["run", "--profile", profile, "--package", "benches"]);
    match name {
        // Its competing libraries are always built, so it needs no feature.
        "merge" => &mut command,
        "crdt" => command.args(["--features", "crdt"]),
        "raft" => command.args(["--features", "consensus"]),
        // Build only quoracle, not all competing libraries.
        "cap-model" => command.args(["--features", "quoracle"]),
        // The competing servers are installed on the system.
        "serve" | "state" => command.args(["--features", name]),
        _ => command.args(["--features", "peers"]),
    };

    command.args(allocator.cargo_flags()).args(["--bin", name, "--"]);
    command.args(args.quick.then_some("--quick"));
    command.args(args.json.then_some("--json"));
    command.args(&args.options);
    // Resolve relative paths against the caller's working directory.
    command.current_dir(".");
    command
}

/// Builds a program with the release profile that users run, and returns its path.
fn build(workspace: &Workspace, selection: &[&str], program: &str) -> Result<PathBuf, String> {
    if !shell::show(workspace.cargo(&[&["build", "--release"], selection].concat()))? {
        return Err(format!("{program} does not build"));
    }
    Ok(workspace.program("release", program))
}

/// Sets the cfg flag that enables a competing library, and returns the target directory. The flag
/// affects every crate, so the build gets a separate directory.
fn enable_cfg(workspace: &Workspace, command: &mut Command, cfg: &str) -> PathBuf {
    let target = workspace.scratch().join(cfg);
    let flags = std::env::var("RUSTFLAGS").unwrap_or_default();
    command.env("RUSTFLAGS", format!("{flags} --cfg {cfg}").trim());
    command.arg("--target-dir").arg(&target);
    target
}

fn build_madsim(
    workspace: &Workspace,
    name: &str,
    allocator: Allocator,
) -> Result<PathBuf, String> {
    let mut command = workspace.cargo(&["build", "--profile", "measured", "--package", "benches"]);
    command.args(["--features", "suite", "--bin", name]).args(allocator.cargo_flags());
    let target = enable_cfg(workspace, &mut command, "madsim");
    if !shell::show(command)? {
        return Err(format!("{name} does not build"));
    }

    // The build with the other allocator replaces this file.
    let file = |name: &str| {
        target.join("measured").join(format!("{name}{}", std::env::consts::EXE_SUFFIX))
    };
    let copy = file(&format!("{name}-{allocator:?}"));
    std::fs::copy(file(name), &copy).map_err(|error| format!("{}: {error}", copy.display()))?;
    Ok(copy)
}
