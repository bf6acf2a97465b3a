//! Vacuity checks: a history that tested nothing is *unknown*, and does not hold.
//!
//! It tested nothing if no read has a result, or if writes were attempted and none is known to have
//! taken effect. A write that timed out took effect if a read saw it.

use std::collections::BTreeSet;

use consistency::history::OperationId;
use consistency::transactions::{MicroOperation, Transaction, TransactionOutcome, Transactions};
use consistency::{History, Value};

use super::choices::NilReads;
use super::finding::Finding;
use super::models::ModelName;
use super::options::Options;
use super::successes::{Functions, Successes, has_effect, unrecorded};
use crate::exit::Ending;

/// The reason for an unknown verdict if every operation failed.
const NOTHING: &str = "No operation succeeded, so this run shows nothing.";

/// The reason for an unknown verdict if only writes succeeded.
const NO_READ: &str = "No read succeeded, so no result could have been wrong.";

/// The reason for an unknown verdict if no write is known to have taken effect.
const NO_WRITE: &str = "No write succeeded, so the reads show only the initial state.";

/// The reason for an unknown verdict if reads completed, and none has a result.
const NO_RESULT: &str = "No read has a recorded result, so this run shows nothing. A completion has \
                         its result in the field value, result or output.";

/// The reason why a history with these outcomes holds vacuously, if it does.
pub(super) fn reason(
    shown: Successes,
    has_effect: bool,
    functions: &Functions,
) -> Option<&'static str> {
    match shown {
        Successes::Nothing => Some(NOTHING),
        _ if functions.have_all_writes_failed() => Some(NO_WRITE),
        _ if functions.lack_all_results() => Some(NO_RESULT),
        _ if functions.have_a_write() && !has_effect => Some(NO_WRITE),
        Successes::Updates => Some(NO_READ),
        Successes::Reads => None,
    }
}

/// Records what the operations of a normalized history tested. `initial` is the initial state, if
/// it is known and a read could return it.
pub(super) fn observe(
    finding: &mut Finding,
    options: &Options,
    model: ModelName,
    history: &History,
    initial: Option<&Value>,
) {
    finding.has_effect = has_effect(history, initial);
    finding.shown = match Successes::by(history, model) {
        // The reads succeeded, although the user chose to ignore their results.
        Successes::Nothing if options.nil_reads == Some(NilReads::Unknown) => Successes::Updates,
        shown => shown,
    };
    if finding.shown == Successes::Nothing {
        finding.first_error = history.first_error();
    }
}

/// Makes a vacuous *holds* unknown, and adds the notes.
pub(super) fn of_operations(finding: &mut Finding, functions: &Functions) {
    let reason = reason(finding.shown, finding.has_effect, functions);
    if let Some(reason) = reason.filter(|_| finding.verdict == Ending::Holds) {
        let error = finding.first_error.as_ref();
        let error =
            error.map_or_else(String::new, |(line, error)| format!(" Line {line}: {error}."));
        finding.mark_vacuous(&format!("{reason}{error}"));
    }
    finding.notes.extend(functions.notes(finding.verdict));
}

/// Like [`of_operations`], for transactions.
pub(super) fn of_transactions(finding: &mut Finding, history: &Transactions) {
    if finding.verdict == Ending::Holds {
        if committed(history).next().is_none() {
            finding.mark_vacuous("No transaction committed, so this run shows nothing.");
        } else if !has_a_result(history) {
            finding.mark_vacuous(if lacks_a_result(history) { NO_RESULT } else { NO_READ });
        } else if lack_all_writes_effect(history) {
            finding.mark_vacuous(NO_WRITE);
        }
    }

    let ids = history.unrecorded_transactions();
    let line = ids.first().and_then(|id| history.line(*id));
    finding.notes.extend(unrecorded("read of the transaction", ids.len() as u64, line));
}

/// Whether transactions tried to write, but none committed, and no read saw a write.
fn lack_all_writes_effect(history: &Transactions) -> bool {
    if committed(history).any(|it| it.steps.iter().any(MicroOperation::is_write)) {
        return false;
    }

    let writes = all(history).flat_map(|it| it.steps).filter_map(|step| match step {
        MicroOperation::Write { key, value } | MicroOperation::Append { key, value } => {
            Some((key, value))
        }
        _ => None,
    });
    let written: BTreeSet<(Value, Value)> = writes.collect();
    let sees_a_write = |step| match step {
        MicroOperation::Read { key, value: Some(value) } => written.contains(&(key, value)),
        MicroOperation::ReadList { key, values: Some(values) } => {
            values.into_iter().any(|value| written.contains(&(key.clone(), value)))
        }
        _ => false,
    };
    !written.is_empty() && !committed(history).flat_map(|it| it.steps).any(sees_a_write)
}

/// Whether a committed transaction read something with a recorded result.
fn has_a_result(history: &Transactions) -> bool {
    committed(history).any(|it| it.steps.iter().any(has_read))
}

/// Whether a transaction's result is missing. In a file without invocations, its reads and writes
/// are then missing too.
fn lacks_a_result(history: &Transactions) -> bool {
    let has_no_steps = history.steps_count() == 0 && committed(history).next().is_some();
    has_no_steps || !history.unrecorded_transactions().is_empty()
}

fn committed(history: &Transactions) -> impl Iterator<Item = Transaction> {
    all(history).filter(|it| it.outcome == TransactionOutcome::Committed)
}

fn all(history: &Transactions) -> impl Iterator<Item = Transaction> {
    (0..history.len()).filter_map(|index| history.get(OperationId(index)))
}

const fn has_read(step: &MicroOperation) -> bool {
    matches!(
        step,
        MicroOperation::Read { value: Some(_), .. }
            | MicroOperation::ReadList { values: Some(_), .. }
    )
}
