//! `cargo xtask mutants`: mutation testing. Each mutant removes one safety check, and a named test
//! must then fail.
//!
//! Mutants are defined in each crate's `tests/mutants.toml`, and applied to a copy of the
//! workspace. For each mutant:
//!
//! 1. The named test must exist and pass on the unchanged source (otherwise `NO BASELINE`).
//! 2. The change must apply exactly once (otherwise `DOES NOT APPLY`).
//! 3. The changed source must compile, because a compile error says nothing about the tests
//!    (otherwise `DOES NOT COMPILE`).
//! 4. The named test must fail within a minute, or three if it starts real processes (`KILLED`).
//!    Otherwise it passed (`SURVIVED`), hung (`TIMED OUT`), or its binary exited for another reason
//!    (`CRASHED`).
//!
//! A test that passes but reports a missing tool says nothing about its mutant (`NOT RUN`). The
//! summary counts those separately, and they do not fail the task.
//!
//! A mutant without a named test must be detected by its simulation campaign.

mod apply;
mod copy;
mod elsewhere;
mod files;
mod kill;
mod parse;
mod simulate;
mod table;
mod validation;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use crate::TaskResult;
use crate::findings::Findings;
use crate::table::{Table, seconds};
use crate::workspace::Workspace;
use copy::Copy;
pub(crate) use elsewhere::tests_elsewhere;
use kill::Verdict;
use table::{Mutant, Test};
use validation::validate;

/// `cargo xtask mutants`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask mutants --jobs 2\n         \
                        cargo xtask mutants sends-do-not-wait\n         \
                        cargo xtask mutants --simulator --package raft-core")]
pub(crate) struct Args {
    /// Only the mutants whose name contains one of these.
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Only the mutants of this crate.
    #[arg(long, value_name = "NAME")]
    package: Option<String>,
    /// Only part I of N, counted from 1, for runs on several machines.
    #[arg(long, value_name = "I/N", value_parser = Shard::parse)]
    shard: Option<Shard>,
    /// List each mutant with the safety check it removes and the test that must fail.
    #[arg(long)]
    list: bool,
    /// The number of mutants to test in parallel, each in its own copy of the workspace.
    #[arg(long, default_value_t = 1, value_name = "N")]
    jobs: usize,
    /// Only check that each mutant applies exactly once, and that its test exists.
    #[arg(long)]
    apply_only: bool,
    /// Search for the mutants with the simulator, and show the number of seeds needed.
    #[arg(long)]
    simulator: bool,
}

/// A contiguous part of the mutant list. Adjacent mutants share a crate, and so most of a build.
#[derive(Clone, Copy, Debug)]
struct Shard {
    index: usize,
    count: usize,
}

impl Shard {
    fn parse(text: &str) -> Result<Self, String> {
        let numbers = text.split_once('/').map(|(index, count)| (index.parse(), count.parse()));
        match numbers {
            Some((Ok(index), Ok(count))) if (1..=count).contains(&index) => {
                Ok(Self { index, count })
            }
            _ => Err("expected I/N with I from 1 to N, such as 2/12".to_owned()),
        }
    }

    fn of<T>(self, all: &[T]) -> &[T] {
        all.chunks(all.len().div_ceil(self.count).max(1)).nth(self.index - 1).unwrap_or_default()
    }
}

pub(crate) fn run(args: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    let (all, errors) = files::all(&workspace);
    if !errors.is_empty() {
        return Err(errors.join("\n"));
    }

    let mut mutants = selected(&workspace, &all, &args.names, args.package.as_deref())?;
    if let Some(shard) = args.shard {
        mutants = shard.of(&mutants).to_vec();
    }
    if args.list {
        list(&mutants);
        return Ok(true);
    }

    let invalid = validate(&workspace, &mutants);
    for error in &invalid {
        println!("DOES NOT APPLY {error}");
    }
    if args.apply_only {
        println!("{} mutants, {} do not apply", mutants.len(), invalid.len());
        return Ok(invalid.is_empty());
    }
    if args.simulator {
        return simulate::run(&workspace, &mutants);
    }

    let tested = mutants.iter().filter_map(|mutant| Some((*mutant, mutant.killed_by.as_ref()?)));
    let tested: Vec<_> = tested.collect();
    let are_killed = tested.is_empty() || report(&kill_all(&workspace, &tested, args.jobs)?);

    mutants.retain(|mutant| mutant.killed_by.is_none());
    let are_found = mutants.is_empty() || simulate::run(&workspace, &mutants)?;
    Ok(are_killed && are_found)
}

/// The CI step: every mutant applies exactly once, and its test exists.
pub(crate) fn step(workspace: &Workspace) -> Findings {
    let (all, mut failures) = files::all(workspace);
    let mutants: Vec<&Mutant> = all.iter().collect();
    failures.extend(validate(workspace, &mutants));
    let mut findings = Findings { failures, ..Findings::default() };
    findings.note(format!("{} mutants", mutants.len()));
    findings
}

/// The mutants of `package` that match a name, or all if there is no name. Every name must match.
fn selected<'a>(
    workspace: &Workspace,
    all: &'a [Mutant],
    names: &[String],
    package: Option<&str>,
) -> Result<Vec<&'a Mutant>, String> {
    let mut mutants: Vec<_> = all.iter().collect();
    if let Some(package) = package {
        let owner = workspace.require(package)?;
        mutants.retain(|mutant| workspace.is_file_of(owner, &mutant.edits[0].file));
        if mutants.is_empty() {
            return Err(format!("no crate {package:?} has mutants"));
        }
    }

    let is_unused = |name: &&String| !mutants.iter().any(|mutant| mutant.name.contains(*name));
    if let Some(name) = names.iter().find(is_unused) {
        let scope = package.map(|package| format!(" of {package:?}")).unwrap_or_default();
        return Err(format!("no mutant{scope} matches {name:?}"));
    }
    if !names.is_empty() {
        mutants.retain(|mutant| names.iter().any(|name| mutant.name.contains(name)));
    }
    Ok(mutants)
}

fn list(mutants: &[&Mutant]) {
    let mut table = Table::new(&["mutant", "safety check removed", "killed by", "simulator"]);
    for mutant in mutants {
        let test = mutant.killed_by.as_ref().map(ToString::to_string);
        let simulator = mutant.simulator.as_ref().map(ToString::to_string);
        table.row([
            &mutant.name,
            &mutant.guard,
            test.as_deref().unwrap_or_default(),
            simulator.as_deref().unwrap_or_default(),
        ]);
    }
    print!("{table}");
}

struct Row<'a> {
    mutant: &'a Mutant,
    test: &'a Test,
    verdict: Verdict,
    elapsed: Duration,
}

/// Runs all baselines first, so that each mutant causes one rebuild instead of two.
fn kill_all<'a>(
    workspace: &Workspace,
    mutants: &[(&'a Mutant, &'a Test)],
    jobs: usize,
) -> Result<Vec<Row<'a>>, String> {
    let jobs = jobs.clamp(1, mutants.len().max(1));
    let copies = (1..=jobs).map(|index| Copy::make(workspace, &format!("worker-{index}")));
    let copies = copies.collect::<Result<Vec<_>, _>>()?;

    let baselines = parallel_map(&copies, mutants, |copy, (mutant, test)| {
        let failure = kill::baseline(copy, test)?;
        let state = if failure.is_some() { "no baseline" } else { "baseline passes" };
        eprintln!("     {}: {state}", mutant.name);
        Ok(failure)
    })?;

    let jobs: Vec<_> = mutants.iter().copied().zip(baselines).collect();
    parallel_map(&copies, &jobs, |copy, ((mutant, test), failure)| {
        let (verdict, elapsed) = match failure {
            Some(verdict) => (verdict.clone(), Duration::ZERO),
            None => kill::kill(copy, mutant, test)?,
        };
        eprintln!("     {}: {} ({} s)", mutant.name, verdict.name(), seconds(elapsed));
        Ok(Row { mutant, test, verdict, elapsed })
    })
}

/// Distributes `items` over the copies, with one thread each. Results are in item order.
fn parallel_map<T: Sync, R: Send>(
    copies: &[Copy],
    items: &[T],
    work: impl Fn(&Copy, &T) -> Result<R, String> + Sync,
) -> Result<Vec<R>, String> {
    let next = AtomicUsize::new(0);
    let worker = |copy| {
        let mut results = Vec::new();
        while let index = next.fetch_add(1, Ordering::Relaxed)
            && let Some(item) = items.get(index)
        {
            results.push((index, work(copy, item)?));
        }
        Ok::<_, String>(results)
    };

    let batches = thread::scope(|scope| {
        let threads: Vec<_> = copies.iter().map(|copy| scope.spawn(|| worker(copy))).collect();
        let joined = threads.into_iter().map(|thread| thread.join());
        joined
            .map(|batch| batch.unwrap_or_else(|_| Err("a worker panicked".to_owned())))
            .collect::<Result<Vec<_>, _>>()
    })?;

    let mut results: Vec<_> = batches.into_iter().flatten().collect();
    results.sort_by_key(|(index, _)| *index);
    Ok(results.into_iter().map(|(_, result)| result).collect())
}

fn report(rows: &[Row<'_>]) -> bool {
    let mut table = Table::new(&["mutant", "killed by", "seconds", "verdict"]);
    for row in rows {
        let test = row.test.to_string();
        table.row([&row.mutant.name, &test, &seconds(row.elapsed), row.verdict.name()]);
    }
    for row in rows {
        if let Some(evidence) = row.verdict.evidence() {
            println!("{}: {}\n{evidence}\n", row.verdict.name(), row.mutant.name);
        }
    }

    println!("{table}");
    let killed = rows.iter().filter(|row| row.verdict == Verdict::Killed).count();
    let not_run = rows.iter().filter(|row| matches!(row.verdict, Verdict::NotRun(_))).count();
    let alive = rows.len() - killed - not_run;
    print!("{} mutants, {alive} not killed", rows.len());
    if not_run > 0 {
        print!(", {not_run} not run for lack of a tool");
    }
    println!();
    alive == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_mutant_is_rejected() {
        let workspace = Workspace::load().unwrap();
        assert!(selected(&workspace, &[], &["no such mutant".to_owned()], None).is_err());
    }

    #[test]
    fn mutants_of_a_part_are_not_its_owners() {
        let workspace = Workspace::load().unwrap();
        let (all, _) = files::all(&workspace);
        let are_in_parts = |package| -> Vec<bool> {
            let mutants = selected(&workspace, &all, &[], Some(package)).unwrap();
            let is_in_parts = |file: &str| file.starts_with("crates/redis-machine/parts/");
            mutants.iter().map(|mutant| is_in_parts(&mutant.edits[0].file)).collect()
        };
        assert!(!are_in_parts("redis-machine").contains(&true));
        assert!(!are_in_parts("redis-lua").contains(&false));
    }

    #[test]
    fn shards_cover_every_mutant_once() {
        let all: Vec<u32> = (0..10).collect();
        for count in 1..=12 {
            let shard = |index| Shard::parse(&format!("{index}/{count}")).unwrap().of(&all);
            assert_eq!((1..=count).map(shard).collect::<Vec<_>>().concat(), all, "{count}");
        }
        for wrong in ["0/3", "4/3", "1", "a/b"] {
            assert!(Shard::parse(wrong).is_err(), "{wrong}");
        }
    }
}
