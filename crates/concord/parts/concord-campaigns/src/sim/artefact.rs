//! Replay files: a failing run, usually minimized, with all that is needed to reproduce it.

use std::path::Path;

use concord_harness::case::{Drawn, Setup};
use concord_harness::outline::{final_states, outline};
use concord_harness::system::SeedRun;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use simulator::{Choices, Outcome, Tape, Violation};

use super::seed::Scenario;
use super::simplify::Case;
use crate::error::TestbedError;

/// The version of the file format.
const FORMAT: u32 = 2;

/// A replay file, stored as JSON.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Artefact {
    format: u32,
    /// The version of Concord that wrote the file. Other versions may replay it differently.
    version: String,
    /// The seed in which the campaign found the violation.
    pub seed: u64,
    /// The scenario, with its fault plan fixed.
    pub case: Scenario,
    /// The violation that the run reproduces.
    pub violation: Violation,
    /// The trace hash, in hexadecimal.
    pub hash: String,
    /// The size of the original run.
    found: Size,
    /// The size of the stored run.
    shown: Size,
    /// The operations that violate the consistency model, if any.
    pub operations: Vec<String>,
    /// The events that lead to the violation.
    pub timeline: Vec<String>,
    /// The state of each node at the violation.
    #[serde(default)]
    pub states: Vec<String>,
    /// Every random choice of the run.
    choices: Choices,
}

/// The part of the file that every version can read.
#[derive(Deserialize)]
struct Format {
    format: u32,
}

/// The size of a run.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Size {
    nodes: u32,
    clients: u32,
    operations: u64,
    faults: usize,
    /// The number of process steps.
    events: u64,
    /// The number of nonzero choices. Zero is the benign choice.
    choices: usize,
}

impl Size {
    fn of(scenario: &Scenario, setup: &Setup, run: &SeedRun) -> Self {
        let SeedRun { outcome, tally, .. } = run;
        let size = Self {
            nodes: scenario.nodes,
            clients: scenario.clients,
            operations: scenario.operations,
            faults: setup.plan.enabled().iter().count(),
            events: outcome.events,
            choices: outcome.choices.nonzero(),
        };

        // A life-cycle run has its own hosts and a single client.
        let Some(plan) = &setup.life_cycle else {
            return size;
        };
        let operations = tally.ok + tally.failed + tally.unknown;
        Self { nodes: plan.hosts(), clients: 1, operations, ..size }
    }
}

impl Artefact {
    /// Reruns a failing seed and minimizes it. Returns `None` if the seed does not fail.
    pub fn of_seed(scenario: &Scenario, seed: u64) -> Result<Option<Self>, TestbedError> {
        Self::record(scenario, seed, |case, outcome| {
            let minimized = case.minimize(seed, outcome.events)?;
            Ok(minimized.map(|it| (it.scenario, it.choices)))
        })
    }

    /// Like [`of_seed`](Self::of_seed), but keeps the original run.
    pub fn unminimized(scenario: &Scenario, seed: u64) -> Result<Option<Self>, TestbedError> {
        Self::record(scenario, seed, |case, outcome| Ok(Some((case, outcome.choices.clone()))))
    }

    /// Runs `seed`, and records the run that `simplify` derives from it.
    fn record(
        scenario: &Scenario,
        seed: u64,
        simplify: impl FnOnce(Case, &Outcome) -> Result<Option<(Case, Choices)>, TestbedError>,
    ) -> Result<Option<Self>, TestbedError> {
        let setup = scenario.setup(seed)?;
        let first = scenario.run(&setup, Tape::seeded(seed))?;
        let found = Case { scenario: scenario.clone(), setup: setup.clone() };
        let Some((simple, choices)) = simplify(found, &first.outcome)? else {
            return Ok(None);
        };

        let drawn = Setup { drawn: Some(Drawn::text(0)), ..simple.setup.clone() };
        let last = simple.scenario.run(&drawn, Tape::replay(choices.clone()))?;
        let Some(violation) = last.outcome.violation.clone() else {
            return Ok(None);
        };
        Ok(Some(Self {
            format: FORMAT,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            seed,
            violation,
            hash: hash_text(last.outcome.hash),
            found: Size::of(scenario, &setup, &first),
            shown: Size::of(&simple.scenario, &simple.setup, &last),
            case: Scenario { fixed: Some(Box::new(simple.setup)), ..simple.scenario },
            timeline: outline(&last),
            states: final_states(&last),
            operations: last.evidence.iter().map(ToString::to_string).collect(),
            choices,
        }))
    }

    /// Reads and validates a replay file.
    pub fn read(file: &Path) -> Result<Self, TestbedError> {
        let path = file.display();
        let text = std::fs::read(file).map_err(|error| TestbedError::at(&path, error))?;
        let parse_error = |error: serde_json::Error| {
            let message = format!("not a file that `concord sim` wrote: {error}");
            TestbedError::at(file.display(), message)
        };

        // The version is read first, because another format has other fields.
        let Format { format } = serde_json::from_slice(&text).map_err(parse_error)?;
        if format != FORMAT {
            let message = format!("has format {format}; this version reads format {FORMAT}");
            return Err(TestbedError::at(path, message));
        }
        let mut json: Value = serde_json::from_slice(&text).map_err(parse_error)?;
        let artefact: Self = match json.pointer_mut("/case/fixed").and_then(upgrade_setup) {
            Some(()) => serde_json::from_value(json),
            // Only the text gives an error a line number.
            None => serde_json::from_slice(&text),
        }
        .map_err(parse_error)?;

        // Apply the same ranges as the command line, which every valid file satisfies.
        let case = &artefact.case;
        let is_valid = (1..=64).contains(&case.nodes)
            && (1..=1_000).contains(&case.clients)
            && (1..=1_000_000).contains(&case.operations)
            && u64::from_str_radix(&artefact.hash, 16).is_ok_and(|_| artefact.hash.len() == 16);
        if is_valid {
            Ok(artefact)
        } else {
            let message = "nodes, clients, operations or hash are out of range";
            Err(TestbedError::at(path, message))
        }
    }

    /// The version that wrote the file, if it differs from this one.
    pub fn other_version(&self) -> Option<&str> {
        (self.version != env!("CARGO_PKG_VERSION")).then_some(self.version.as_str())
    }

    /// The content of the replay file.
    pub fn to_json(&self) -> Result<String, TestbedError> {
        Ok(serde_json::to_string_pretty(self).map_err(TestbedError::new)? + "\n")
    }

    fn replay(&self, drawn: Drawn) -> Result<SeedRun, TestbedError> {
        let mut setup = self.case.setup(self.seed)?;
        setup.drawn = Some(drawn);
        self.case.run(&setup, Tape::replay(self.choices.clone()))
    }

    /// Describes the size of the run before and after minimization.
    pub fn shrinking(&self) -> String {
        let Self { found, shown, .. } = self;
        let sizes = [
            (found.nodes.into(), shown.nodes.into(), "node"),
            (found.clients.into(), shown.clients.into(), "client"),
            (found.faults as u64, shown.faults as u64, "fault type"),
            (found.events, shown.events, "event"),
        ];
        let plural = |count| if count == 1 { "" } else { "s" };
        sizes.map(|(from, to, noun)| format!("{from} → {to} {noun}{}", plural(to))).join(", ")
    }
}

/// Moves the options that earlier releases stored beside the fault plan into it. Returns `None` if
/// the setup has none.
fn upgrade_setup(setup: &mut Value) -> Option<()> {
    let setup = setup.as_object_mut()?;
    let mut options = serde_json::Map::new();
    if let Some(environment) = setup.remove("environment") {
        options.clone_from(environment.as_object()?);
    }
    if let Some(slow_steps) = setup.remove("slow_steps") {
        // The frequency and the length of slow steps follow from their limit.
        options.insert("slow_step_ns".to_owned(), slow_steps.get("limit_ns")?.clone());
    }
    if let Some(codec) = setup.remove("codec") {
        options.insert("codec".to_owned(), codec);
    }

    let plan = setup.get_mut("plan")?.as_object_mut()?;
    (!options.is_empty()).then(|| plan.extend(options))
}

/// A run repeated from its file.
#[derive(Debug)]
pub struct Replayed {
    /// The result of the replay.
    pub run: SeedRun,
    /// Its trace hash, in hexadecimal.
    pub hash: String,
    /// Whether it gave the recorded hash and violation.
    pub is_same: bool,
}

/// Replays a file, and compares the result with the recorded one.
pub fn replay_of(artefact: &Artefact, drawn: Drawn) -> Result<Replayed, TestbedError> {
    let run = artefact.replay(drawn)?;
    let hash = hash_text(run.outcome.hash);
    // The text of a violation may be reworded without a change to the run.
    let rule = run.outcome.violation.as_ref().map(|violation| &violation.rule);
    let is_same = hash == artefact.hash && rule == Some(&artefact.violation.rule);
    Ok(Replayed { run, hash, is_same })
}

/// Formats a trace hash as 16 hexadecimal digits.
pub fn hash_text(hash: u64) -> String {
    format!("{hash:016x}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::Faults;
    use crate::sim::systems::Protocol;
    use crate::sim::systems::planted::forbid_commits_above;

    #[test]
    fn options_of_earlier_releases_move_into_the_plan() {
        let mut json = serde_json::json!({
            "plan": {"duplicate_ppm": 5},
            "limits": null,
            "slow_steps": {"limit_ns": 800, "gap_ns": 2_000, "longest_ns": 1_000},
            "codec": true,
            "environment": {"late_duplicate_ns": 7, "slow_step_ns": 0, "codec": false},
        });
        assert_eq!(upgrade_setup(&mut json), Some(()));

        let plan = Setup::deserialize(&json).expect("a current setup").plan;
        assert_eq!((plan.duplicate_ppm, plan.late_duplicate_ns), (5, 7));
        assert_eq!((plan.slow_step_ns, plan.codec), (800, true));
        assert_eq!(upgrade_setup(&mut json), None);
    }

    #[test]
    fn thorough_run_stops_at_first_durability_violation() {
        let scenario = Scenario {
            protocol: Protocol::Strong,
            nodes: 3,
            clients: 2,
            operations: 40,
            faults: "slow-disk".parse().expect("a fault"),
            slow_steps: false,
            weaken: Some("abd-replica-answers-before-durable".to_owned()),
            fixed: None,
        };
        let run = |seed, is_thorough| {
            let setup = Setup { is_thorough, ..scenario.setup(seed).expect("valid setup") };
            scenario.run(&setup, Tape::seeded(seed)).expect("the scenario runs").outcome
        };

        // Without a crash the disks catch up, so the periodic check finds the bug late or never.
        let is_early = |violation: Violation| violation.rule == "acknowledged-is-durable";
        let seed = (0..20).find(|&seed| run(seed, true).violation.is_some_and(is_early));
        let seed = seed.expect("a response precedes its fsync");
        assert!(run(seed, true).events < run(seed, false).events);
    }

    /// Covers the whole pipeline in one test, because minimization dominates the running time.
    #[test]
    fn minimized_failure_replays_to_same_hash() {
        // An attempt that does not fail runs to its end. With a low limit, few do.
        forbid_commits_above(2);
        let scenario = Scenario {
            protocol: Protocol::Raft,
            nodes: 3,
            clients: 2,
            operations: 40,
            faults: Faults::all(),
            slow_steps: false,
            weaken: None,
            fixed: None,
        };

        let artefact = Artefact::of_seed(&scenario, 3).expect("the scenario runs");
        let mut artefact = artefact.expect("more than 2 commits");
        assert_eq!(artefact.violation.rule, "planted");
        assert!(artefact.case.fixed.as_ref().is_some_and(|setup| setup.is_thorough));

        // Fewer choices make a run simpler, although it may take more steps.
        let (found, shown) = (&artefact.found, &artefact.shown);
        assert!(shown.choices < found.choices / 2, "{found:?}, {shown:?}");
        assert_eq!(artefact.shown.faults, 0, "no fault was needed");
        assert!(artefact.shown.nodes < 3 && artefact.shown.operations < 5);
        assert!(artefact.timeline.iter().any(|line| line.contains("violation of planted")));
        assert_eq!(artefact.states.len(), artefact.shown.nodes as usize);
        assert!(artefact.states.iter().all(|state| state.contains("members")));

        let dir = tempfile::tempdir().expect("a temporary directory");
        let file = dir.path().join("replay.json");
        std::fs::write(&file, artefact.to_json().expect("JSON")).expect("write the replay file");
        let read = Artefact::read(&file).expect("read the replay file");
        let again = replay_of(&read, Drawn::text(0)).expect("the replay runs");
        assert!(again.is_same);
        assert_eq!(again.run.outcome.violation.as_ref(), Some(&artefact.violation));

        // A different hash or violation is detected.
        let is_same = |artefact: &Artefact| {
            replay_of(artefact, Drawn::text(0)).expect("the replay runs").is_same
        };
        assert!(is_same(&artefact));
        let hash = std::mem::replace(&mut artefact.hash, "0123456789abcdef".to_owned());
        assert!(!is_same(&artefact));
        artefact.hash = hash;
        let rule = std::mem::replace(&mut artefact.violation.rule, "linearizability".to_owned());
        assert!(!is_same(&artefact));
        artefact.violation.rule = rule;
        assert!(is_same(&artefact));

        // Simulate a code change that fixes the bug.
        forbid_commits_above(u64::MAX);
        assert!(!is_same(&artefact));
    }
}
