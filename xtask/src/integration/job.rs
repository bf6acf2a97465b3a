//! One campaign of `integration`: its command, its failures, and the commands that reproduce them.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use super::subject::Subject;
use crate::campaign::{self, Campaign, Program};
use crate::shell::{self, Run};
use crate::workspace::Workspace;

const SERVICE_EXAMPLE: &str = "--release -p service --features simulate --example campaign";

/// With more clients, a history may exceed the checker's budget, so an unknown verdict is allowed.
const DECIDABLE_CLIENTS_MAX: u64 = 10;

/// The request rate of a simulated service, whose runs are limited by time.
const SERVICE_OPERATIONS_PER_S: u64 = 50;

/// The default length of a run.
pub(super) const DEFAULT_OPERATIONS: u64 = 200;

/// Up to this cluster size, a run of the default length takes far less than a second.
const USUAL_NODES_MAX: u32 = 7;

const TIMEOUT_MIN: Duration = Duration::from_secs(600);

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Job<'a> {
    pub(super) subject: &'a Subject,
    pub(super) nodes: u32,
    pub(super) faults: String,
    pub(super) seeds: Range<u64>,
    /// Set in a soak test. The matrix uses the subject's defaults.
    pub(super) load: Option<Load>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Load {
    pub(super) clients: u64,
    pub(super) operations: u64,
}

#[derive(Debug, Default)]
pub(super) struct Outcome {
    /// Each has a description, and a command on a second line.
    pub(super) failures: Vec<String>,
    /// The number of seeds whose unknown verdict is allowed.
    pub(super) undecided: u64,
}

/// The binaries that run the jobs.
pub(super) struct Programs {
    concord: Program,
    service: PathBuf,
}

impl Programs {
    /// Builds the campaign example of `service`, if a job needs it.
    pub(super) fn build(
        workspace: &Workspace,
        concord: Program,
        jobs: &[Job<'_>],
    ) -> Result<Self, String> {
        if jobs.iter().any(|job| job.subject.service_kind().is_some()) {
            let mut command = workspace.cargo(&["build", "--quiet"]);
            command.args(SERVICE_EXAMPLE.split(' '));
            shell::check(command)?;
        }
        Ok(Self { concord, service: workspace.program("release", "examples/campaign") })
    }
}

impl Job<'_> {
    pub(super) const fn seed_count(&self) -> u64 {
        self.seeds.end - self.seeds.start
    }

    /// Runs the campaign. A crash or a hang is a failure too, so that other jobs continue.
    pub(super) fn run(&self, programs: &Programs) -> Outcome {
        let arguments = self.arguments(&self.seeds);
        let arguments: Vec<_> = arguments.split(' ').collect();
        let command = if self.subject.service_kind().is_some() {
            let mut command = Command::new(&programs.service);
            command.args(arguments);
            command
        } else {
            programs.concord.sim_command(&arguments)
        };

        let outcome = shell::run(command, Some(self.timeout())).and_then(|run| self.outcome(&run));
        outcome.unwrap_or_else(|error| Outcome {
            failures: vec![self.failure(None, &error)],
            undecided: 0,
        })
    }

    /// At least ten times the usual duration. The messages of a run grow with its length, and with
    /// the square of the cluster size.
    fn timeout(&self) -> Duration {
        let length = self.load.map_or(1, |load| load.operations.div_ceil(DEFAULT_OPERATIONS));
        let size = u64::from(self.nodes.div_ceil(USUAL_NODES_MAX));
        TIMEOUT_MIN + Duration::from_secs(self.seed_count() * length * size * size)
    }

    fn outcome(&self, run: &Run) -> Result<Outcome, String> {
        let Some(status) = run.status else {
            return Err(format!("timed out after {} s", run.elapsed.as_secs()));
        };
        if self.subject.service_kind().is_some() {
            return Ok(self.service_outcome(status.success(), &run.output));
        }

        // The output includes standard error.
        let json: String = run.output.lines().filter(|line| line.starts_with("{\"")).collect();
        match campaign::parse_run(status.code(), &json) {
            Ok(campaigns) => Ok(self.protocol_outcome(&campaigns[0])),
            Err(why) => Err(format!("{status}, and {why}\n{}", shell::tail(&run.output, 10))),
        }
    }

    fn protocol_outcome(&self, campaign: &Campaign) -> Outcome {
        let mut failures = Vec::new();
        for violation in &campaign.violations {
            let [rule, detail] = ["rule", "detail"].map(|it| violation[it].as_str().unwrap_or(""));
            let text = format!("violated {rule}: {}", detail.lines().next().unwrap_or(""));
            failures.push(self.failure(campaign::seed(violation), &text));
        }
        if campaign.violations_more > 0 {
            let text = format!("{} more seeds are violated", campaign.violations_more);
            failures.push(self.failure(None, &text));
        }

        let mut undecided = 0;
        if self.load.is_some_and(|load| load.clients > DECIDABLE_CLIENTS_MAX) {
            undecided = campaign.unknowns.len() as u64 + campaign.unknowns_more;
        } else {
            for unknown in &campaign.unknowns {
                let text = format!("unknown: {}", unknown["reason"].as_str().unwrap_or(""));
                failures.push(self.failure(campaign::seed(unknown), &text));
            }
        }

        // The matrix checks coverage. A job of a soak test is too short to inject every fault.
        if self.load.is_none() {
            let gaps = campaign.coverage_gaps();
            failures.extend(gaps.map(|gap| self.failure(None, &format!("never happened: {gap}"))));
        }
        Outcome { failures, undecided }
    }

    /// The example stops at its first violation, and prints `violation at seed N: RULE: text`.
    fn service_outcome(&self, has_succeeded: bool, output: &str) -> Outcome {
        let violation = output
            .lines()
            .find_map(|line| line.strip_prefix("violation at seed ")?.split_once(": "));
        let failure = match violation {
            // Missing coverage is a property of all seeds together.
            Some((_, text)) if text.starts_with("inconclusive") => self.failure(None, text),
            Some((seed, text)) => self.failure(seed.parse().ok(), &format!("violated {text}")),
            None if has_succeeded => return Outcome::default(),
            None => self.failure(None, &shell::tail(output, 10)),
        };
        Outcome { failures: vec![failure], undecided: 0 }
    }

    /// Describes a failure of one seed, or of the whole job.
    fn failure(&self, seed: Option<u64>, text: &str) -> String {
        let seeds = seed.map_or_else(|| self.seeds.clone(), |seed| seed..seed + 1);
        let program = match self.subject.service_kind() {
            Some(_) => format!("{SERVICE_EXAMPLE} --"),
            None => "--release -- sim".to_owned(),
        };
        let name = &self.subject.name;
        format!("{name}: {text}\n     cargo run {program} {}", self.arguments(&seeds))
    }

    fn arguments(&self, seeds: &Range<u64>) -> String {
        let Self { subject, nodes, faults, load, .. } = self;
        let first = seeds.start;
        let count = seeds.end - first;

        if let Some(kind) = subject.service_kind() {
            let load = load.map(|Load { clients, operations }| {
                let seconds = operations.div_ceil(SERVICE_OPERATIONS_PER_S);
                format!(" --clients {clients} --seconds {seconds}")
            });
            return format!("{kind} {count} {first} --nodes {nodes}{}", load.unwrap_or_default());
        }

        let load = load.map(|it| format!(" --clients {} --ops {}", it.clients, it.operations));
        let seeds = match count {
            1 => format!("--seed {first}"),
            _ => format!("--first-seed {first} --seeds {count}"),
        };
        let name = &subject.name;
        let load = load.unwrap_or_default();
        format!("--protocol {name} --nodes {nodes}{load} --faults {faults} {seeds}")
    }
}

impl fmt::Display for Job<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, nodes {}, seeds {}", self.subject.name, self.nodes, self.seed_count())?;
        if let Some(Load { clients, operations }) = self.load {
            write!(f, ", clients {clients}, operations {operations}")?;
        }
        write!(f, ", faults {}", self.faults)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(name: &str) -> Subject {
        Subject { name: name.to_owned(), seeds: 100, excluded_faults: Vec::new() }
    }

    fn job(subject: &Subject, clients: Option<u64>) -> Job<'_> {
        let load = clients.map(|clients| Load { clients, operations: 400 });
        Job { subject, nodes: 2, faults: "all".to_owned(), seeds: 10..30, load }
    }

    fn outcome(clients: Option<u64>, json: &str) -> Outcome {
        job(&subject("raft"), clients).protocol_outcome(&campaign::parse(json).unwrap()[0])
    }

    #[test]
    fn violation_prints_command_for_its_seed() {
        let json = r#"{"violations": [{"seed": 17, "rule": "safety", "detail": "two leaders"}]}"#;
        let expected = "raft: violated safety: two leaders\n     cargo run --release -- sim \
            --protocol raft --nodes 2 --clients 30 --ops 400 --faults all --seed 17";
        assert_eq!(outcome(Some(30), json).failures, [expected]);
    }

    #[test]
    fn unknown_fails_up_to_ten_clients() {
        let json = r#"{"unknowns": [{"seed": 17, "reason": "budget"}]}"#;
        for (clients, expected) in [(None, (1, 0)), (Some(10), (1, 0)), (Some(11), (0, 1))] {
            let Outcome { failures, undecided } = outcome(clients, json);
            assert_eq!((failures.len(), undecided), expected, "{clients:?} clients");
        }
    }

    #[test]
    fn coverage_gap_fails_only_the_matrix() {
        let json = r#"{"silent_faults": ["torn"], "missed_situations": ["election"]}"#;
        assert_eq!(outcome(None, json).failures.len(), 2);
        assert!(outcome(Some(5), json).failures.is_empty());
    }

    #[test]
    fn service_violation_or_crash_fails() {
        let subject = subject("service-disk");
        let job = job(&subject, Some(3));
        assert!(job.service_outcome(true, "20 seeds").failures.is_empty());

        let violated =
            job.service_outcome(false, "timeline\nviolation at seed 12: liveness: stuck");
        assert!(violated.failures[0].ends_with("-- disk 1 12 --nodes 2 --clients 3 --seconds 8"));
        assert!(job.service_outcome(false, "panicked").failures[0].contains("-- disk 20 10 "));
    }

    #[test]
    fn inconclusive_service_prints_all_its_seeds() {
        let output = "violation at seed 10: inconclusive: no write was applied";
        let outcome = job(&subject("service-disk"), None).service_outcome(false, output);
        assert!(outcome.failures[0].ends_with("-- disk 20 10 --nodes 2"), "{outcome:?}");
    }

    #[test]
    fn hanging_campaign_is_a_failure() {
        let run = Run { status: None, output: String::new(), elapsed: TIMEOUT_MIN };
        let error = job(&subject("raft"), None).outcome(&run).unwrap_err();
        assert_eq!(error, "timed out after 600 s");
    }
}
