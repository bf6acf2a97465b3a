//! `mutants --simulator`: measures how many seeds the simulator needs to detect each mutant.

use std::process::Command;
use std::time::{Duration, Instant};

use super::copy::Copy;
use super::table::{Expected, Mutant};
use crate::campaign::{self, Campaign};
use crate::table::{Table, seconds};
use crate::workspace::Workspace;
use crate::{Answer, shell};

/// Seeds of the first attempt; each further one takes eight times as many.
const SEEDS_FIRST: u64 = 64;
const ATTEMPT_LIMIT: Duration = Duration::from_secs(600);

/// The profile that rebuilds quickly after a small edit. Seeds behave identically in every build.
const PROFILE: &str = "mutant";

enum Quarry {
    Found { seed: u64, rule: String },
    Hidden { seeds: u64 },
    Unclear(String),
}

pub(super) fn run(workspace: &Workspace, mutants: &[&Mutant]) -> Answer {
    let copy = Copy::make(workspace, "worker-1")?;
    let mut table =
        Table::new(&["mutant", "protocol", "nodes", "seeds to find", "rule", "seconds", "verdict"]);
    let mut missed = 0;
    let expected = mutants.iter().filter_map(|mutant| Some((mutant, mutant.simulator.as_ref()?)));
    for (mutant, expected) in expected {
        let start = Instant::now();
        let quarry = copy.with(mutant, || hunt(&copy, expected)).unwrap_or_else(Quarry::Unclear);
        let (seeds, rule, verdict) = match quarry {
            // Seeds count from 0.
            Quarry::Found { seed, rule } => (seed.saturating_add(1).to_string(), rule, "FOUND"),
            Quarry::Hidden { seeds } => (format!("> {seeds}"), String::new(), "HIDDEN"),
            Quarry::Unclear(reason) => {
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

fn hunt(copy: &Copy, expected: &Expected) -> Result<Quarry, String> {
    match expected.protocol.as_str() {
        "service" => hunt_in_service(copy, "memory", expected.seeds_max),
        "service-disk" => hunt_in_service(copy, "disk", expected.seeds_max),
        _ => hunt_in_concord(copy, expected),
    }
}

fn build(copy: &Copy, selection: &[&str]) -> Result<(), String> {
    let mut command = copy.cargo(&["build", "--quiet", "--profile", PROFILE]);
    command.args(selection);
    shell::check(command).map(drop)
}

/// Runs the example `campaign` of `service`, which stops at the first violation.
fn hunt_in_service(copy: &Copy, state: &str, seeds: u64) -> Result<Quarry, String> {
    build(copy, &["--package=service", "--features=simulate", "--example=campaign"])?;

    let mut command = Command::new(copy.program(PROFILE, "examples/campaign"));
    command.args([state, &seeds.to_string()]).current_dir(copy.runs()?);
    let line = shell::line(&command);
    let run = shell::run(command, Some(ATTEMPT_LIMIT))?;

    match run.output.lines().find_map(violation_in) {
        Some(found) => Ok(found),
        None if run.succeeded() => Ok(Quarry::Hidden { seeds }),
        None => Err(format!("`{line}` gave no verdict: {}", shell::tail(&run.output, 5))),
    }
}

/// Parses `violation at seed N: RULE: text`.
fn violation_in(line: &str) -> Option<Quarry> {
    let mut fields = line.strip_prefix("violation at seed ")?.split(": ");
    let seed = fields.next()?.parse().ok()?;
    Some(Quarry::Found { seed, rule: fields.next()?.to_owned() })
}

fn hunt_in_concord(copy: &Copy, expected: &Expected) -> Result<Quarry, String> {
    build(copy, &["--package=concord"])?;

    let seeds_max = expected.seeds_max;
    let mut seeds = SEEDS_FIRST.min(seeds_max);
    loop {
        let mut command = Command::new(copy.program(PROFILE, "concord"));
        command.args([
            "sim",
            "--json",
            "--protocol",
            &expected.protocol,
            "--nodes",
            &expected.nodes.to_string(),
            "--seeds",
            &seeds.to_string(),
        ]);
        command.current_dir(copy.runs()?);
        let campaigns = attempt(command)?;
        let found = campaigns.iter().find(|campaign| campaign.first_violating_seed().is_some());
        match found {
            Some(campaign) => return found_in(copy, campaign),
            None if seeds >= seeds_max => return Ok(Quarry::Hidden { seeds }),
            None => seeds = (seeds * 8).min(seeds_max),
        }
    }
}

/// A failure counts only if its replay file reproduces the same hash and violation.
fn found_in(copy: &Copy, campaign: &Campaign) -> Result<Quarry, String> {
    let seed = campaign.first_violating_seed();
    let (Some(seed), Some(artefact)) = (seed, campaign.artefact()) else {
        return Err("a violation without a file to replay".to_owned());
    };
    let mut command = Command::new(copy.program(PROFILE, "concord"));
    command.args(["replay", "--json", artefact]);
    command.current_dir(copy.runs()?);
    let line = shell::line(&command);
    let run = shell::run_quietly(command, Some(ATTEMPT_LIMIT))?;
    let code = run.status.and_then(|status| status.code());
    if code != Some(1) {
        return Err(format!("`{line}` did not give the same run: {}", run.output));
    }
    let rule = campaign.first_rule().unwrap_or_default();
    Ok(Quarry::Found { seed, rule })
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
