//! `mutants --simulator`: measures how many seeds the simulator needs to detect each mutant.

use std::ops::Range;
use std::process::Command;
use std::time::{Duration, Instant};

use super::copy::Copy;
use super::table::{ExpectedDetection, Mutant};
use crate::campaign::{self, Campaign};
use crate::table::{Table, seconds};
use crate::workspace::Workspace;
use crate::{TaskResult, shell};

/// The number of seeds in one run of `concord sim`, which does not stop at a violation.
const BATCH_SEEDS: u64 = 64;

/// The number of seeds in one run of a service campaign, well within the time limit.
const SERVICE_BATCH_SEEDS: u64 = 500;

/// The time limit of one run.
const ATTEMPT_LIMIT: Duration = Duration::from_secs(600);

/// The profile that rebuilds quickly after a small edit. Seeds behave identically in every build.
const PROFILE: &str = "mutant";

enum Detection {
    Found { seed: u64, rule: String },
    Missed { seeds: u64 },
    Inconclusive(String),
}

pub(super) fn run(workspace: &Workspace, mutants: &[&Mutant]) -> TaskResult {
    let copy = Copy::make(workspace, "worker-1")?;
    let mut table =
        Table::new(&["mutant", "protocol", "nodes", "seeds to find", "rule", "seconds", "verdict"]);
    let mut missed = 0;

    let expected = mutants.iter().filter_map(|mutant| Some((mutant, mutant.simulator.as_ref()?)));
    for (mutant, expected) in expected {
        let start = Instant::now();
        let detection =
            copy.with(mutant, || detect(&copy, expected)).unwrap_or_else(Detection::Inconclusive);
        let (seeds, rule, verdict) = match detection {
            // Seeds count from 0.
            Detection::Found { seed, rule } => (seed.saturating_add(1).to_string(), rule, "FOUND"),
            Detection::Missed { seeds } => (format!("> {seeds}"), String::new(), "HIDDEN"),
            Detection::Inconclusive(reason) => {
                println!("UNCLEAR {}: {reason}", mutant.name);
                (String::new(), String::new(), "UNCLEAR")
            }
        };

        missed += u32::from(verdict != "FOUND");
        eprintln!("     {}: {verdict} {seeds} {rule}", mutant.name);
        table.row([
            &mutant.name,
            &expected.protocol,
            &expected.nodes.to_string(),
            &seeds,
            &rule,
            &seconds(start.elapsed()),
            verdict,
        ]);
    }

    println!("{table}");
    println!("{missed} not found");
    Ok(missed == 0)
}

fn detect(copy: &Copy, expected: &ExpectedDetection) -> Result<Detection, String> {
    match expected.protocol.as_str() {
        "service" => detect_in_service(copy, "memory", expected.seeds_max),
        "service-disk" => detect_in_service(copy, "disk", expected.seeds_max),
        _ => detect_in_concord(copy, expected),
    }
}

fn build(copy: &Copy, selection: &[&str]) -> Result<(), String> {
    let mut command = copy.cargo(&["build", "--quiet", "--profile", PROFILE]);
    command.args(selection);
    shell::check(command).map(drop)
}

/// Runs the example `campaign` of `service`, which stops at the first violation.
fn detect_in_service(copy: &Copy, state: &str, seeds: u64) -> Result<Detection, String> {
    build(copy, &["--package=service", "--features=simulate", "--example=campaign"])?;

    for batch in batches(seeds, SERVICE_BATCH_SEEDS) {
        let mut command = Command::new(copy.program(PROFILE, "examples/campaign"));
        command.args([state, &(batch.end - batch.start).to_string(), &batch.start.to_string()]);
        command.current_dir(copy.runs()?);
        let line = shell::line(&command);
        let run = shell::run(command, Some(ATTEMPT_LIMIT))?;

        if let Some(found) = run.output.lines().find_map(violation_in) {
            return Ok(found);
        }
        if !run.succeeded() {
            return Err(format!("`{line}` gave no verdict: {}", shell::tail(&run.output, 5)));
        }
    }
    Ok(Detection::Missed { seeds })
}

/// Parses `violation at seed N: RULE: text`.
fn violation_in(line: &str) -> Option<Detection> {
    let mut fields = line.strip_prefix("violation at seed ")?.split(": ");
    let seed = fields.next()?.parse().ok()?;
    Some(Detection::Found { seed, rule: fields.next()?.to_owned() })
}

fn detect_in_concord(copy: &Copy, expected: &ExpectedDetection) -> Result<Detection, String> {
    build(copy, &["--package=concord"])?;

    for seeds in batches(expected.seeds_max, BATCH_SEEDS) {
        let mut command = Command::new(copy.program(PROFILE, "concord"));
        command.args(["sim", "--json", "--protocol", &expected.protocol]);
        command.args(["--nodes", &expected.nodes.to_string()]);
        command.args(["--first-seed", &seeds.start.to_string()]);
        command.args(["--seeds", &(seeds.end - seeds.start).to_string()]);
        // Minimization says nothing about detection, and can take fifty times as long.
        command.arg("--no-minimize").current_dir(copy.runs()?);

        let campaigns = attempt(command)?;
        let found = campaigns.iter().find(|campaign| campaign.first_violating_seed().is_some());
        if let Some(campaign) = found {
            return confirm_by_replay(copy, campaign);
        }
    }
    Ok(Detection::Missed { seeds: expected.seeds_max })
}

/// Splits the first `count` seeds into consecutive ranges of at most `size`.
fn batches(count: u64, size: u64) -> impl Iterator<Item = Range<u64>> {
    let starts = (0..count.div_ceil(size)).map(move |index| index * size);
    starts.map(move |start| start..count.min(start + size))
}

/// A failure counts only if its replay file reproduces the same hash and violation.
fn confirm_by_replay(copy: &Copy, campaign: &Campaign) -> Result<Detection, String> {
    let seed = campaign.first_violating_seed();
    let (Some(seed), Some(artefact)) = (seed, campaign.artefact()) else {
        return Err("the violation has no replay file".to_owned());
    };

    let mut command = Command::new(copy.program(PROFILE, "concord"));
    command.args(["replay", "--json", artefact]);
    command.current_dir(copy.runs()?);
    let line = shell::line(&command);
    let run = shell::run_quietly(command, Some(ATTEMPT_LIMIT))?;
    let code = run.status.and_then(|status| status.code());
    if code != Some(1) {
        return Err(format!("`{line}` did not reproduce the run: {}", run.output));
    }
    let rule = campaign.first_rule().unwrap_or_default();
    Ok(Detection::Found { seed, rule })
}

fn attempt(command: Command) -> Result<Vec<Campaign>, String> {
    let line = shell::line(&command);
    let run = shell::run_quietly(command, Some(ATTEMPT_LIMIT))?;
    let Some(status) = run.status else {
        return Err(format!("`{line}` did not finish within {} s", ATTEMPT_LIMIT.as_secs()));
    };
    match status.code() {
        Some(0 | 1 | 3) => campaign::parse(&run.output),
        _ => Err(format!("`{line}` exited with {status}: no verdict")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_cover_every_seed_once() {
        for count in [0, 1, BATCH_SEEDS, BATCH_SEEDS + 1, 500] {
            assert!(batches(count, BATCH_SEEDS).flatten().eq(0..count), "{count}");
        }
    }
}
