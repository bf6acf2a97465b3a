//! Convergence check: whether all replicas agree after the last write.
//!
//! Each process represents the replica that it reads from. Only its last reads count, among those
//! invoked after every write had returned. Earlier reads may differ, because a history does not
//! show how long replication takes.

use std::time::Instant;

use consistency::report::Report;
use consistency::transactions::Transactions;
use consistency::{
    Converged, FinalAnswer, Judgement, Object, ObjectInput, ObjectOutput, Operation, convergence,
    final_answers,
};

use super::budget::Budget;
use super::finding::Finding;
use super::options::Property;
use crate::exit::Ending;

/// Checks these operations. `flat` is their translation into reads and writes.
pub(super) fn decide(
    title: &str,
    model: &Object,
    operations: &[Operation<ObjectInput, ObjectOutput>],
    flat: &Transactions,
    budget: &Budget,
    lines: &dyn Fn(u64) -> Option<u64>,
) -> Finding {
    let start = Instant::now();
    let answers = final_answers(flat);
    let check = |from: Option<u64>| {
        budget.alone(|limits, keep_going| convergence(flat, from, limits, keep_going))
    };
    let mut judgement = check(None);
    let mut note = None;
    if let (Some(_), Some(from)) = (judgement.anomaly(), agreed_from(&answers, operations))
        && let later @ Judgement::Holds(_) = check(Some(from))
    {
        judgement = later;
        let line = lines(from).map_or_else(String::new, |line| format!(" since line {line}"));
        note = Some(format!("they agree{line}; until then some answers were older"));
    }
    let seconds = start.elapsed().as_secs_f64();
    let report = Report::convergence(title, model, operations, &judgement, &answers, lines);
    let mut finding = Finding {
        is_minimal: judgement.anomaly().is_some_and(|anomaly| anomaly.is_minimal),
        reason: budget.why_not(&judgement),
        ..Finding::new(
            Some(consistency::Notation::name(model)),
            Property::Convergence.name(),
            operations.len(),
            seconds,
            report,
        )
    };
    finding.notes.extend(note);
    if finding.verdict == Ending::Unknown && matches!(judgement, Judgement::NotCheckable(_)) {
        let advice =
            "end a run with reads of each key by each client, after the last write has returned";
        finding.notes.push(advice.to_owned());
    }
    if finding.verdict == Ending::Holds && is_of_one_process(&judgement, &answers) {
        let alone = "one process read at the end, so this says nothing about other replicas";
        finding.notes.push(alone.to_owned());
    }
    finding
}

/// The position from which all processes agree, if their last reads do.
fn agreed_from(
    answers: &[FinalAnswer],
    operations: &[Operation<ObjectInput, ObjectOutput>],
) -> Option<u64> {
    let of_keys = answers.chunk_by(|one, other| one.key == other.key);
    let mut of_keys = of_keys.map(|key| key.iter().all(|answer| answer.value == key[0].value));
    let since = answers.iter().map(|answer| answer.since).max()?;
    of_keys.all(|agrees| agrees).then(|| operations[since.0].call.position)
}

fn is_of_one_process(judgement: &Judgement<Converged>, answers: &[FinalAnswer]) -> bool {
    let first = answers.first().map(|answer| answer.process);
    judgement.holds() && answers.iter().all(|answer| Some(answer.process) == first)
}
