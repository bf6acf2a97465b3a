//! Parallel execution of all partition experiments on one protocol.

use cap_model::evidence::{Answered, Control, Finding, Refutation};
use cap_model::measure::Measurement;
use cap_model::{Adversary, CapError, Operation, Settings, Shape, Side, Subject, Witness, splits};
use rayon::prelude::*;

use super::protocol::Protocol;
use super::results::{CaseRow, CellRow, ControlRow, Found, Results, TrialRow};
use super::shapes::{self, Family};
use super::subjects::{AnyObject, AnyOutput, AnySubject};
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
struct JobResult {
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
    let invalid_nodes = |error: CapError| TestbedError::at("--nodes", error);
    let settings = Settings { seed, seeds: 1, ..Settings::default() };
    let cluster = protocol.subject(nodes)?;
    let single_node = protocol.subject(1)?;

    let operations = Operation::BOTH.map(|op| cluster.operation_name(op));
    let mut results = Results { operations, ..Results::default() };
    let adversary = match Adversary::new(&cluster, &settings) {
        Ok(adversary) => adversary,
        Err(error) => {
            results.failures.push(error.to_string());
            return Ok(results);
        }
    };

    let mut jobs: Vec<Job> = splits(nodes).map_err(invalid_nodes)?.map(Job::Refute).collect();
    results.splits = jobs.len();
    let shapes = shapes::all(nodes).map_err(invalid_nodes)?.into_iter();
    jobs.extend(shapes.map(|(family, shape)| Job::Measure(family, shape)));
    jobs.push(Job::Controls);
    if nodes > 1 {
        jobs.push(Job::OneNode);
    }

    let done: Vec<JobResult> = jobs
        .par_iter()
        .map(|job| {
            let done = match job {
                Job::Refute(side) => {
                    adversary.refute(*side).map(|found| case_rows(&cluster, &found))
                }
                Job::Measure(family, shape) => adversary
                    .measure(shape)
                    .map(|measured| measurement(&cluster, *family, &measured)),
                Job::Controls => adversary.controls().map(|found| control_rows(&cluster, &found)),
                Job::OneNode => Adversary::new(&single_node, &settings)
                    .and_then(|adversary| adversary.controls())
                    .map(|found| control_rows(&single_node, &found)),
            };
            progress(jobs.len() as u64);
            done.unwrap_or_else(|error| JobResult {
                failures: vec![error.to_string()],
                ..JobResult::default()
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

fn case_rows(subject: &AnySubject, refutation: &Refutation<AnyObject>) -> JobResult {
    let cases = refutation.cases.iter().map(|case| CaseRow {
        side: refutation.side,
        update_at: case.update_at,
        observe_at: case.observe_at,
        found: found(subject, &case.finding),
    });
    JobResult { cases: cases.collect(), ..JobResult::default() }
}

fn control_rows(subject: &AnySubject, controls: &[Control<AnyObject>]) -> JobResult {
    let controls = controls.iter().map(|control| ControlRow {
        kind: control.kind,
        update_at: control.update_at,
        observe_at: control.observe_at,
        found: found(subject, &control.finding),
    });
    JobResult { controls: controls.collect(), ..JobResult::default() }
}

fn measurement(
    subject: &AnySubject,
    family: Family,
    measured: &Measurement<AnyObject>,
) -> JobResult {
    let shape = measured.shape.to_string();
    let cells =
        measured.cells.iter().map(|cell| CellRow { family, shape: shape.clone(), cell: *cell });
    let trial = |trial: &cap_model::measure::Trial<_>| TrialRow {
        shape: shape.clone(),
        text: match &trial.result {
            Ok(answered) => format_response(subject, answered),
            Err(failure) => failure.describe(subject.operation_name(failure.operation)),
        },
    };

    // Evidence for observations that were not linearizable.
    let pairs = measured.pairs.iter().filter_map(|pair| {
        let splice = pair.evidence.as_ref()?;
        let text = format!(
            "{}: {}; then {}",
            pair.consistency,
            format_response(subject, &splice.update),
            format_response(subject, &splice.observe),
        );
        let shape = shape.clone();
        Some(TrialRow { shape, text })
    });

    JobResult {
        cells: cells.collect(),
        trials: measured.trials.iter().map(trial).chain(pairs).collect(),
        ..JobResult::default()
    }
}

fn found(subject: &AnySubject, finding: &Finding<AnyObject>) -> Found {
    match finding {
        Finding::Witness(Witness::Unavailable(failure)) => Found::Unavailable {
            operation: failure.operation,
            is_proof: failure.is_quiescent,
            text: format!(
                "unavailable: {}",
                failure.describe(subject.operation_name(failure.operation))
            ),
        },
        Finding::Witness(Witness::NotLinearizable(splice)) => Found::NotLinearizable {
            text: format!(
                "not linearizable: {}; then {}; to that side, this is indistinguishable from a run without the {}",
                format_response(subject, &splice.update),
                format_response(subject, &splice.observe),
                subject.operation_name(Operation::Update),
            ),
        },
        Finding::Clear { update, observe } => Found::Nothing {
            text: format!(
                "linearizable: {}; then {}",
                format_response(subject, update),
                format_response(subject, observe),
            ),
        },
        Finding::Inconclusive(error) => Found::Unknown { text: format!("no verdict: {error}") },
    }
}

/// The text of a response, with the protocol's name for its operation.
fn format_response(subject: &AnySubject, response: &Answered<AnyOutput>) -> String {
    let operation = subject.operation_name(response.operation);
    response.describe(operation, format_args!("{:?}", response.output))
}
