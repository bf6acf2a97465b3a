//! `cargo xtask integration`: simulation campaigns across protocols, cluster sizes and fault sets,
//! followed by the determinism check, the slow links and the tests marked `ignore`. With
//! `--minutes`, a soak test.
//!
//! | module | contents |
//! |---|---|
//! | `subject` | the protocols and services, and the faults that apply to each |
//! | `job` | one campaign: its command and its result |
//! | `plan` | the campaigns of the matrix, and those of a soak test |
//! | `injected_bugs` | the comparison of `--weaken` in debug and release builds |
//! | `fuzz` | the check that the fuzz targets compile |
//! | `ordinary_day` | the ignored test of real servers |
//! | `raft_rs` | the example that simulates another library |
//! | `summary` | the final table and the failures |
//!
//! The ignored tests include the table of overload, for `Routed` and for a `service`. Two more play
//! an ordinary day on three real servers and on a `service`, and fail if a warning blames a healthy
//! node or names a wrong cause. Some ignored tests are left to `hosts --operators` and `compat
//! --binary`, and two record fixtures only if you name a release.

mod fuzz;
mod injected_bugs;
mod job;
mod ordinary_day;
mod plan;
mod raft_rs;
mod subject;
mod summary;

use std::num::NonZero;
use std::sync::{Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use clap::value_parser;

use crate::TaskResult;
use crate::campaign::{self, Profile};
use crate::ci::{ignored_tests, slow_links};
use crate::workspace::Workspace;
use job::{Job, Programs};
use summary::Summary;

/// A random subset of all faults, no faults, and each fault family alone.
const FAULT_SETS: [&str; 6] = [
    "all",
    "none",
    "loss,duplicate,reorder,delay",
    "partition,one-way,partial",
    "crash,torn,slow-disk,disk-failure",
    "pause,clock-offset,clock-drift,clock-jump",
];

/// The distance between the first seeds of soak tests that start a second apart. It exceeds the
/// number of seeds that a machine runs in a second, so consecutive tests do not overlap.
const SEEDS_PER_SECOND_MAX: u64 = 100_000;

/// `cargo xtask integration`.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  cargo xtask integration --seeds 2000 --nodes 3,5 --faults all
  cargo xtask integration --minutes 10 --protocol raft")]
pub(crate) struct Args {
    /// Seeds for each protocol, cluster size and fault set. The default is the protocol's own
    /// number with all faults, and a tenth of it with each other set.
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..=1_000_000_000_000))]
    seeds: Option<u64>,
    /// Cluster sizes.
    #[arg(long, value_delimiter = ',', default_value = "1,2,3,4,5,7", value_name = "LIST")]
    #[arg(value_parser = value_parser!(u32).range(1..=64))]
    nodes: Vec<u32>,
    /// Fault sets, as for `concord sim --faults`: `all` picks a random subset for each seed, and a
    /// list enables all its faults in every seed. Repeat the option for several sets.
    #[arg(long, default_values = FAULT_SETS, value_name = "SET")]
    faults: Vec<String>,
    /// A name that `concord sim --protocol` takes, or `service-memory` or `service-disk`.
    #[arg(long, default_value = "all", value_name = "NAME")]
    protocol: String,
    /// Run only the campaigns and the determinism check.
    #[arg(long)]
    only_campaigns: bool,
    /// Run a soak test of this length instead: fresh seeds, with random cluster sizes, clients,
    /// run lengths and faults.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    minutes: Option<u32>,
    /// The first seed of the soak test, to repeat one. The default depends on the time.
    #[arg(long, value_name = "S", requires = "minutes")]
    #[arg(value_parser = value_parser!(u64).range(..1 << 62))]
    first_seed: Option<u64>,
}

pub(crate) fn run(args: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    eprintln!("building the release binaries ...");
    let concord = campaign::build(&workspace, Profile::Release)?;
    let subjects = subject::select(&concord, &args.protocol, &args.faults)?;

    let matrix = plan::matrix(&subjects, args);
    if matrix.is_empty() {
        return Err("none of these faults applies to these protocols and cluster sizes".to_owned());
    }
    if let Some(fault) = plan::untested_fault(&matrix, args) {
        return Err(format!("--faults: {fault} applies to none of these protocols and sizes"));
    }
    let programs = Programs::build(&workspace, concord, &matrix)?;

    let mut summary = Summary::new(&matrix);
    if let Some(minutes) = args.minutes {
        soak(&programs, &matrix, args, minutes, &mut summary);
    } else {
        let total = matrix.len();
        let progress = |finished| format!("{finished}/{total}");
        run_jobs(&programs, matrix.into_iter(), progress, &mut summary);
        check_rest(&workspace, args, &mut summary);
    }

    println!("\n{summary}");
    Ok(summary.has_passed())
}

fn soak(programs: &Programs, matrix: &[Job<'_>], args: &Args, minutes: u32, summary: &mut Summary) {
    let unix_time = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let first_seed = args.first_seed.unwrap_or(unix_time.as_secs() * SEEDS_PER_SECOND_MAX);
    let title = format!("soak test: --minutes {minutes} --first-seed {first_seed}");
    println!("{title}");
    summary.note(title);

    let start = Instant::now();
    let length = Duration::from_secs(60) * minutes;
    let jobs = plan::soak(matrix, args.seeds, first_seed).take_while(|_| start.elapsed() < length);
    let progress = |_| format!("{}/{minutes} min", start.elapsed().as_secs() / 60);
    run_jobs(programs, jobs, progress, summary);
}

/// Runs one job per core at a time, and prints each result as it arrives.
fn run_jobs<'a>(
    programs: &Programs,
    jobs: impl Iterator<Item = Job<'a>> + Send,
    progress: impl Fn(usize) -> String,
    summary: &mut Summary,
) {
    let start = Instant::now();
    let jobs = Mutex::new(jobs);
    let next_job = || jobs.lock().ok()?.next();
    let (sender, results) = mpsc::sync_channel(0);

    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, NonZero::get) {
            let sender = sender.clone();
            scope.spawn(move || {
                std::iter::from_fn(next_job)
                    .try_for_each(|job| sender.send((job.run(programs), job)).ok())
            });
        }
        drop(sender);

        for (index, (outcome, job)) in results.into_iter().enumerate() {
            let verdict = if outcome.failures.is_empty() { "ok" } else { "FAILED" };
            eprintln!("[{}] {job}: {verdict}", progress(index + 1));
            summary.add(&job, outcome);
        }
    });
    summary.note(format!("campaigns: {} s", start.elapsed().as_secs()));
}

/// The checks that follow the campaigns. An error in them must not hide the table.
fn check_rest(workspace: &Workspace, args: &Args, summary: &mut Summary) {
    eprintln!("the determinism check ...");
    match campaign::determinism(workspace) {
        Ok((_, differences)) if differences.is_empty() => {
            summary.note("determinism: equal runs in two processes, debug and release".to_owned());
        }
        Ok((_, differences)) => differences.into_iter().for_each(|it| summary.fail(it)),
        Err(error) => summary.fail(error),
    }
    if args.only_campaigns {
        return;
    }

    eprintln!("the injected bugs ...");
    match injected_bugs::compare_builds(workspace) {
        Ok((found, differences)) if differences.is_empty() => {
            summary.note(format!("injected bugs: {found} found, alike in debug and release"));
        }
        Ok((_, differences)) => differences.into_iter().for_each(|it| summary.fail(it)),
        Err(error) => summary.fail(error),
    }

    if fuzz::has_cpp_compiler() {
        run_tests("the lints of the fuzz targets", || fuzz::lint(workspace), summary);
    } else {
        summary.note("the fuzz targets: skipped, because there is no C++ compiler".to_owned());
    }
    run_tests("the raft-rs example", || raft_rs::check(workspace), summary);
    run_tests("the slow links", || slow_links(workspace), summary);
    run_tests("the tests marked `ignore`", || ignored_tests(workspace), summary);
    run_tests("an ordinary day of real servers", || ordinary_day::run(workspace), summary);
}

fn run_tests(name: &str, run: impl FnOnce() -> TaskResult, summary: &mut Summary) {
    eprintln!("{name} ...");
    match run() {
        Ok(true) => summary.note(format!("{name}: passed")),
        Ok(false) => summary.fail(format!("{name}: see their output above")),
        Err(error) => summary.fail(error),
    }
}
