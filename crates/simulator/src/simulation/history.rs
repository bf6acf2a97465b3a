//! The verdict of a run, which includes the linearizability of its history.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::Range;

use consistency_linearizable::{
    Completion, Limits, Model, Operation, OperationId, Verdict, replay, split_by_key,
};

use super::notes::Notes;
use super::rejections;
use super::rounds::Finding;
use super::stalls::STALL;
use super::stuck_nodes::STUCK_NODE;
use crate::timeline::Deferred;
use crate::{Outcome, Violation};

/// The checker's budget for a seed, in polls of its callback (one per 64 steps of the model). It is
/// a count and not a timeout, so that the verdict does not depend on the machine. A history of
/// several keys that exhausts it gets a second check, in rounds.
pub(super) const POLLS_MAX: u64 = 50_000;
pub(super) const CHECKER_STEPS_MAX: u64 = POLLS_MAX * 64;

/// A run after all its checks.
pub(super) struct CheckedRun {
    pub(super) outcome: Outcome,
    /// The rest of the timeline, while the run holds.
    deferred: Deferred,
    pub(super) operations: u64,
    pub(super) successes: u64,
    /// After a liveness failure, the time of the last success or of the first probe that is stuck.
    pub(super) waiting_since_ns: u64,
    /// After a violation of linearizability, the time from its last operation to the end of the
    /// history.
    pub(super) aftermath_ns: Option<Range<u64>>,
    /// The operations that explain the violation.
    pub(super) evidence: Vec<String>,
    pub(super) has_compared: bool,
    pub(super) finding: Finding,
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

    /// Adds the last successful operation to the evidence.
    pub(super) fn add_last_success<I: Debug, O: Debug>(&mut self, history: &[Operation<I, O>]) {
        let successes = history.iter().filter_map(|it| Some((success_ns(it)?, it)));
        let Some((at_ns, last)) = successes.max_by_key(|(at_ns, _)| *at_ns) else {
            return self.evidence.push("no operation has succeeded".to_owned());
        };
        self.waiting_since_ns = self.waiting_since_ns.max(at_ns);
        self.evidence.push(format!("last success: {}", describe(last)));
    }

    pub(super) fn violates_liveness(&self) -> bool {
        self.outcome.violation.as_ref().is_some_and(is_liveness)
    }
}

pub(super) fn is_liveness(violation: &Violation) -> bool {
    matches!(violation.rule.as_str(), "progress" | STALL | STUCK_NODE | "unanswered")
}

/// Whether two runs with the same choices are equal. The hash omits `Opaque` values.
pub(super) fn is_same_run(one: &Outcome, other: &Outcome) -> bool {
    let [one_rule, other_rule] = [one, other].map(|it| it.violation.as_ref().map(|it| &it.rule));
    one.hash == other.hash && one_rule == other_rule
}

pub(super) fn check<M: Model>(
    outcome: Outcome,
    deferred: Deferred,
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    lists_rejections: bool,
) -> CheckedRun {
    let is_success = |it: &&Operation<_, _>| matches!(it.completion, Completion::Ok { .. });
    let mut run = CheckedRun {
        notes: Notes { hash: outcome.hash, ..Notes::default() },
        outcome,
        deferred,
        operations: history.len() as u64,
        successes: history.iter().filter(is_success).count() as u64,
        waiting_since_ns: 0,
        aftermath_ns: None,
        evidence: Vec::new(),
        has_compared: false,
        finding: Finding::Nothing,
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
            run.evidence = operations.iter().map(|index| describe(&history[*index])).collect();
            let evidence_ns =
                operations.iter().filter_map(|index| success_ns(&history[*index])).max();
            let history_ns = history.iter().filter_map(success_ns).max();
            run.aftermath_ns = evidence_ns.zip(history_ns).map(|(start, end)| start..end);

            let returns = operations.iter().map(|index| history[*index].return_position());
            if lists_rejections && let Some(end) = returns.filter(|end| *end < u64::MAX).max() {
                for index in rejections::explaining(model, history, end) {
                    let operation = describe(&history[index]);
                    run.evidence
                        .push(format!("{operation}, but an order exists if it took effect"));
                }
            }
        }
        Err(reason) => run.outcome.unknown = Some(reason),
    }
    run
}

/// The indexes of the operations behind a violation, or the reason why there is no verdict.
fn check_history<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
) -> Result<Option<Vec<usize>>, String> {
    match split_by_key(model, history).check_with_budget(&Limits::default(), POLLS_MAX) {
        Verdict::Holds(order) => match replay(model, history, &order) {
            Ok(()) => Ok(None),
            Err(error) => Err(format!("the checker's witness does not replay: {error}")),
        },
        Verdict::Violated(violation) => {
            Ok(Some(violation.operations.iter().map(|&OperationId(index)| index).collect()))
        }
        Verdict::Unknown { reason, .. } => {
            Err(format!("the checker exceeded its budget: {reason}"))
        }
    }
}

const fn success_ns<I, O>(operation: &Operation<I, O>) -> Option<u64> {
    match operation.completion {
        Completion::Ok { at, .. } => at.time_ns,
        _ => None,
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
