//! Parallel execution of all partition experiments on one protocol.

use cap_model::{
    Adversary, CapError, Control, Finding, Measurement, Operation, Refutation, Settings, Shape,
    Side, Subject, Witness, splits,
};
use rayon::prelude::*;

use super::protocol::Protocol;
use super::results::{CaseRow, CellRow, ControlRow, Found, Results, TrialRow};
use super::shapes::{self, Family};
use super::subjects::{AnyObject, AnySubject};
use crate::error::TestbedError;

/// A unit of parallel work.
enum Job {
    Refute(Side),
    Measure(Family, Shape),
    Controls,
    OneNode,
}

/// The result of a job.
#[derive(Default)]
struct Done {
    cases: Vec<CaseRow>,
    controls: Vec<ControlRow>,
    cells: Vec<CellRow>,
    trials: Vec<TrialRow>,
    failures: Vec<String>,
}

/// Runs all experiments on a protocol, on every core. Calls `progress` with the total number of
/// jobs whenever one of them finishes.
pub fn run(
    protocol: Protocol,
    nodes: u32,
    seed: u64,
    progress: &(dyn Fn(u64) + Sync),
) -> Result<Results, TestbedError> {
    let bad = |error: CapError| TestbedError::at("--nodes", error);
    let settings = Settings { seed, ..Settings::default() };
    let whole = protocol.subject(nodes)?;
    let alone = protocol.subject(1)?;
    let operations = Operation::BOTH.map(|op| whole.operation_name(op));
    let mut results = Results { operations, ..Results::default() };
    let adversary = match Adversary::new(&whole, &settings) {
        Ok(adversary) => adversary,
        Err(error) => {
            results.failures.push(error.to_string());
            return Ok(results);
        }
    };
    let mut jobs: Vec<Job> = splits(nodes).map_err(bad)?.map(Job::Refute).collect();
    results.splits = jobs.len();
    let shapes = shapes::all(nodes).map_err(bad)?.into_iter();
    jobs.extend(shapes.map(|(family, shape)| Job::Measure(family, shape)));
    jobs.push(Job::Controls);
    if nodes > 1 {
        jobs.push(Job::OneNode);
    }
    let done: Vec<Done> = jobs
        .par_iter()
        .map(|job| {
            let done = match job {
                Job::Refute(side) => adversary.refute(*side).map(|found| refuted(&whole, &found)),
                Job::Measure(family, shape) => {
                    adversary.measure(shape).map(|measured| measurement(&whole, *family, &measured))
                }
                Job::Controls => adversary.controls().map(|found| controlled(&whole, &found)),
                Job::OneNode => Adversary::new(&alone, &settings)
                    .and_then(|adversary| adversary.controls())
                    .map(|found| controlled(&alone, &found)),
            };
            progress(jobs.len() as u64);
            done.unwrap_or_else(|error| Done {
                failures: vec![error.to_string()],
                ..Done::default()
            })
        })
        .collect();
    for done in done {
        results.cases.extend(done.cases);
        results.controls.extend(done.controls);
        results.cells.extend(done.cells);
        results.trials.extend(done.trials);
        results.failures.extend(done.failures);
    }
    Ok(results)
}

fn refuted(subject: &AnySubject, refutation: &Refutation<AnyObject>) -> Done {
    let cases = refutation.cases.iter().map(|case| CaseRow {
        side: refutation.side,
        update_at: case.update_at,
        observe_at: case.observe_at,
        found: found(subject, &case.finding),
    });
    Done { cases: cases.collect(), ..Done::default() }
}

fn controlled(subject: &AnySubject, controls: &[Control<AnyObject>]) -> Done {
    let controls = controls.iter().map(|control| ControlRow {
        kind: control.kind,
        update_at: control.update_at,
        observe_at: control.observe_at,
        found: found(subject, &control.finding),
    });
    Done { controls: controls.collect(), ..Done::default() }
}

fn measurement(subject: &AnySubject, family: Family, measured: &Measurement<AnyObject>) -> Done {
    let shape = measured.shape.to_string();
    let cells =
        measured.cells.iter().map(|cell| CellRow { family, shape: shape.clone(), cell: *cell });
    let trial = |trial: &cap_model::Trial<_>| TrialRow {
        shape: shape.clone(),
        text: match &trial.result {
            Ok(answered) => named(subject, answered.operation, answered),
            Err(silence) => named(subject, silence.operation, silence),
        },
    };
    // Evidence for observations that were not linearizable.
    let pairs = measured.pairs.iter().filter_map(|pair| {
        let splice = pair.evidence.as_ref()?;
        let text = format!(
            "{}: {}; then {}",
            pair.consistency,
            named(subject, Operation::Update, &splice.update),
            named(subject, Operation::Observe, &splice.observe),
        );
        let shape = shape.clone();
        Some(TrialRow { shape, text })
    });
    Done {
        cells: cells.collect(),
        trials: measured.trials.iter().map(trial).chain(pairs).collect(),
        ..Done::default()
    }
}

fn found(subject: &AnySubject, finding: &Finding<AnyObject>) -> Found {
    match finding {
        Finding::Witness(Witness::Unavailable(silence)) => Found::Unavailable {
            operation: silence.operation,
            is_proof: silence.is_quiescent,
            text: format!("unavailable: {}", named(subject, silence.operation, silence)),
        },
        Finding::Witness(Witness::NotLinearizable(splice)) => Found::NotLinearizable {
            text: format!(
                "not linearizable: {}; then {}; the observer's side repeated {} steps of its run alone",
                named(subject, Operation::Update, &splice.update),
                named(subject, Operation::Observe, &splice.observe),
                splice.steps_repeated,
            ),
        },
        Finding::Clear { update, observe } => Found::Nothing {
            text: format!(
                "linearizable: {}; then {}",
                named(subject, Operation::Update, update),
                named(subject, Operation::Observe, observe),
            ),
        },
        Finding::Inconclusive(error) => Found::Unknown { text: format!("no verdict: {error}") },
    }
}

/// The text of an operation, with the protocol's name for it.
fn named(subject: &AnySubject, operation: Operation, text: &impl std::fmt::Display) -> String {
    let text = text.to_string();
    match text.strip_prefix(&operation.to_string()) {
        Some(rest) => format!("{}{rest}", subject.operation_name(operation)),
        None => text,
    }
}
