//! `concord plan`: comparison of replication schemes.

mod flags;
mod object;
mod page;
mod run;
mod show;
mod table;
mod validation;

use std::path::PathBuf;

use crate::check::positive_seconds;
use crate::exit::{BadInput, Ending};
use crate::say::say;
use concord_models::plan::{Simulated, simulate};
use flags::PlanFlags;
use object::Object;
use page::Page;
use planner::Plan;
use show::Verbosity;

/// Compares replication schemes: load, latency, staleness, fault tolerance.
///
/// A TOML file describes nodes, zones, delays, failure probabilities and candidate schemes:
/// quorums, partial quorums, leaders, leases or chains. The output begins with a summary of each
/// candidate. Simple questions can be given as flags instead.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  concord plan cluster.toml                     a summary of each candidate
  concord plan cluster.toml --all               all results and partitions
  concord plan cluster.toml --brief             only the tables
  concord plan --n 3,4,5                        failures that majorities survive
  concord plan --n 3 --servers 9 --ranges 5000  ranges down after two failures
  concord plan cluster.toml --json              one object per candidate
  concord plan cluster.toml --report plan.html  an HTML report with charts
  concord plan --expr '(a*b)+(c*d)' --fr 0.9    load and resilience of quorums
  concord plan --n 3 --r 1 --w 1 --fit lnkd-disk
                                                staleness of three replicas
  concord plan --format-help                    the file format, with an example
  concord plan cluster.toml --simulate          compare with a simulation

Exit codes: 0 every result is known, 1 a simulated state machine contradicts the
model, 2 bad usage or input, 3 some result is unknown.")]
pub(crate) struct Command {
    /// The plan, in TOML.
    #[arg(value_name = "FILE.toml")]
    file: Option<PathBuf>,
    /// Print the reference of the file format, with a worked example.
    #[arg(long, exclusive = true)]
    format_help: bool,
    #[command(flatten)]
    flags: PlanFlags,
    /// Print one JSON object per candidate.
    #[arg(long)]
    json: bool,
    /// Write a self-contained HTML report with charts of all trade-offs.
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Also print all tables, every partition shape, and the CAP and PACELC classes.
    #[arg(long, conflicts_with = "json")]
    all: bool,
    /// Like --all, with the strategies and the reason for each partition result.
    #[arg(long)]
    explain: bool,
    /// Print only the tables that compare the candidates.
    #[arg(long, conflicts_with_all = ["all", "explain", "json"])]
    brief: bool,
    /// Simulate the real state machine of each three-node candidate in every link state, and print
    /// where it differs from the model.
    #[arg(long)]
    simulate: bool,
    /// Number of candidates to evaluate in parallel. Default: the number of cores.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Time limit of the search for the best quorum system. When it is exceeded, the result of the
    /// search is unknown.
    #[arg(long, value_name = "SECONDS", default_value_t = 60.0, value_parser = positive_seconds)]
    timeout: f64,
}

impl Command {
    const fn verbosity(&self) -> Verbosity {
        match (self.brief, self.explain, self.all) {
            (true, ..) => Verbosity::Brief,
            (_, true, _) => Verbosity::Explained,
            (_, _, true) => Verbosity::All,
            _ if self.flags.is_table() => Verbosity::Table,
            _ => Verbosity::Normal,
        }
    }

    /// Reads and evaluates the whole plan before it prints anything.
    pub(crate) fn run(&self) -> Result<Ending, BadInput> {
        if self.format_help {
            say!("{}", include_str!("../docs/plan-format.md").trim_end());
            return Ok(Ending::Holds);
        }

        let mut plan = match (&self.file, self.flags.plan()?) {
            (Some(file), _) => Plan::open(file)?,
            (None, Some(plan)) => plan,
            (None, None) => {
                return Err(BadInput::new("give a plan file, --expr or --n (see --help)"));
            }
        };
        let page = self.report.as_deref();
        let page = page.map(|path| Page::prepare(path, self.file.as_deref()));
        let page = page.transpose()?;

        // Simulating the partitions takes longest, and the default output does not show the
        // results.
        let is_explained = matches!(self.verbosity(), Verbosity::All | Verbosity::Explained);
        plan.is_pictured = self.json || page.is_some();
        let is_measured = is_explained || plan.is_pictured;
        let mut outcomes = run::run(&mut plan, is_measured, self.jobs, self.timeout)?;

        let mut simulated: Vec<Option<Simulated>> = outcomes.iter().map(|_| None).collect();
        if self.simulate {
            let each = outcomes.iter_mut().zip(&mut simulated);
            for (candidate, (outcome, simulated)) in plan.candidates().iter().zip(each) {
                match simulate(&plan, candidate) {
                    Ok(compared) => *simulated = Some(compared),
                    Err(why) => outcome.unknown.push(format!("simulation: {why}")),
                }
            }
        }

        let objects = || {
            let each = outcomes.iter().zip(&simulated);
            each.map(|(outcome, simulated)| Object::new(outcome, simulated.as_ref()))
        };
        if let Some(page) = page {
            let summaries = outcomes.iter().map(|outcome| show::summary(outcome, plan.given));
            let objects = objects().zip(summaries);
            let objects = objects.map(|(object, summary)| object.with_summary(summary));
            let title = self.flags.title().unwrap_or_else(|| plan.title().to_owned());
            page.write(&title, &plan.about(true), &objects.collect::<Vec<Object<'_>>>())?;
        }

        if self.json {
            let objects: Result<Vec<String>, _> =
                objects().map(|object| serde_json::to_string(&object)).collect();
            for object in objects.map_err(BadInput::new)? {
                say!("{object}");
            }
        } else {
            let verbosity = self.verbosity();
            let about = plan.about(verbosity != Verbosity::Normal);
            show::show(&about, &outcomes, plan.given, verbosity);
            if self.simulate {
                validation::show(&outcomes, &simulated);
            }
        }

        if !simulated.iter().flatten().all(Simulated::is_met) {
            return Ok(Ending::Violated);
        }
        let is_known = outcomes.iter().all(|outcome| outcome.unknown.is_empty());
        Ok(if is_known { Ending::Holds } else { Ending::Unknown })
    }
}
