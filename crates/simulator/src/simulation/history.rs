//! The verdict of a run, which includes the linearizability of its history.

use std::collections::BTreeMap;
use std::fmt::Debug;

use consistency_linearizable::{
    Completion, Limits, Model, Operation, OperationId, Verdict, check_linearizable, replay,
};

use crate::notes::Notes;
use crate::timeline::Deferred;
use crate::{Outcome, Violation};

/// The checker's budget for a seed, in polls of its callback (one per 64 steps of the model). It is
/// a count and not a timeout, so that the verdict does not depend on the machine.
const POLLS_MAX: u64 = 50_000;
pub(super) const CHECKER_STEPS_MAX: u64 = POLLS_MAX * 64;

/// A run after all its checks.
pub(super) struct CheckedRun {
    pub(super) outcome: Outcome,
    /// The rest of the timeline, while the run holds.
    deferred: Deferred,
    pub(super) operations: u64,
    pub(super) successes: u64,
    /// The operations that explain the violation.
    pub(super) evidence: Vec<String>,
    pub(super) has_compared: bool,
    pub(super) notes: Notes,
}

impl CheckedRun {
    /// Records a violation that was found after the run, unless there already is one.
    pub(super) fn violate(&mut self, violation: Violation) {
        let outcome = &mut self.outcome;
        if outcome.violation.is_none() {
            self.deferred.flush(&mut outcome.timeline);
            outcome.timeline.push(outcome.virtual_ns, format!("violation of {violation}"));
            outcome.violation = Some(violation);
            outcome.unknown = None;
        }
    }
}

pub(super) fn check<M: Model>(
    outcome: Outcome,
    deferred: Deferred,
    model: &M,
    history: &[Operation<M::Input, M::Output>],
) -> CheckedRun {
    let is_success = |it: &&Operation<_, _>| matches!(it.completion, Completion::Ok { .. });
    let mut run = CheckedRun {
        notes: Notes { hash: outcome.hash, ..Notes::default() },
        outcome,
        deferred,
        operations: history.len() as u64,
        successes: history.iter().filter(is_success).count() as u64,
        evidence: Vec::new(),
        has_compared: false,
    };

    if run.outcome.violation.as_ref().is_some_and(|violation| violation.rule == "progress") {
        let last = BTreeMap::from_iter(history.iter().map(|it| (it.process, it)));
        run.evidence = last.into_values().filter(|it| !is_success(it)).map(describe).collect();
    }
    if !run.outcome.holds() {
        run.deferred.flush(&mut run.outcome.timeline);
        return run;
    }

    match check_history(model, history) {
        Ok(None) => {}
        Ok(Some(operations)) => {
            let noun = if operations.len() == 1 { "operation" } else { "operations" };
            let detail = format!("no order explains {} {noun}", operations.len());
            run.violate(Violation::new("linearizability", detail));
            run.evidence = operations;
        }
        Err(reason) => run.outcome.unknown = Some(reason),
    }
    run
}

/// The operations behind a violation, or the reason why there is no verdict.
fn check_history<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
) -> Result<Option<Vec<String>>, String> {
    let mut polls = 0;
    let verdict = check_linearizable(model, history, &Limits::default(), &mut || {
        polls += 1;
        polls < POLLS_MAX
    });

    match verdict {
        Verdict::Holds(order) => match replay(model, history, &order) {
            Ok(()) => Ok(None),
            Err(error) => Err(format!("the checker's witness does not replay: {error}")),
        },
        Verdict::Violated(violation) => {
            let operations = violation.operations.iter();
            let operations = operations.filter_map(|&OperationId(index)| history.get(index));
            Ok(Some(operations.map(describe).collect()))
        }
        Verdict::Unknown { reason, .. } => {
            Err(format!("the checker exceeded its budget: {reason}"))
        }
    }
}

fn describe<I: Debug, O: Debug>(operation: &Operation<I, O>) -> String {
    let ms = |ns: Option<u64>| ns.unwrap_or(0) as f64 / 1e6;
    let Operation { process, call, input, completion } = operation;
    let invocation = format!("client {process}, {:.1} ms: {input:?}", ms(call.time_ns));
    match completion {
        Completion::Ok { output, at } => {
            format!("{invocation} -> {output:?}, {:.1} ms", ms(at.time_ns))
        }
        Completion::Fail { .. } => format!("{invocation} -> rejected"),
        _ => format!("{invocation} -> no answer"),
    }
}
