//! Vacuity checks: *holds* means nothing if no operation succeeded or every write failed, and
//! little if no read succeeded.
//!
//! A write that timed out has not failed: it may have taken effect.

use consistency::transactions::{Ending as End, MicroOperation, Transaction, Transactions};
use consistency::{History, OperationId};

use super::choices::NilReads;
use super::finding::Finding;
use super::successes::{Functions, NO_READ, Shown, unrecorded};
use crate::exit::Ending;

/// The reason of an unknown verdict if every operation failed.
pub(super) const NOTHING: &str = "No operation succeeded, so this run shows nothing.";

/// The reason of an unknown verdict if every write failed.
pub(super) const NO_WRITE: &str = "No write succeeded, so the reads show only the initial state.";

/// Makes *holds* unknown if every write failed, and adds the notes.
pub(super) fn of_functions(finding: &mut Finding, functions: &Functions) {
    if finding.verdict == Ending::Holds && functions.have_all_writes_failed() {
        finding.shows_nothing(NO_WRITE);
    }
    finding.notes.extend(functions.notes(finding.verdict));
}

/// Makes the verdict unknown if no operation succeeded, and notes that no read did.
pub(super) fn of_operations(finding: &mut Finding, history: &History, nil_reads: NilReads) {
    if finding.verdict != Ending::Holds {
        return;
    }
    finding.shown = match Shown::by(history) {
        // The reads succeeded, although the user chose to ignore their results.
        Shown::Nothing if nil_reads == NilReads::Unknown => Shown::Updates,
        shown => shown,
    };
    if finding.shown == Shown::Nothing {
        let error = history.first_error();
        let error =
            error.map_or_else(String::new, |(line, error)| format!(" Line {line}: {error}."));
        finding.shows_nothing(&format!("{NOTHING}{error}"));
    }
    finding.notes.extend(finding.shown.note().map(str::to_owned));
}

/// The same for transactions.
pub(super) fn of_transactions(finding: &mut Finding, history: &Transactions) {
    if finding.verdict == Ending::Holds {
        let mut committed = all(history).filter(|it| it.ending == End::Committed).peekable();
        if committed.peek().is_none() {
            finding.shows_nothing("No transaction committed, so this run shows nothing.");
        } else if !committed.any(|it| it.steps.iter().any(has_read)) {
            finding.notes.push(NO_READ.to_owned());
        }
    }
    of_steps(finding, history);
}

/// Makes *holds* unknown if every transaction that writes aborted, and notes reads without a recorded result.
pub(super) fn of_steps(finding: &mut Finding, history: &Transactions) {
    if finding.verdict == Ending::Holds {
        let mut writers =
            all(history).filter(|it| it.steps.iter().any(MicroOperation::is_write)).peekable();
        if writers.peek().is_some() && writers.all(|it| it.ending == End::Aborted) {
            finding.shows_nothing(NO_WRITE);
            finding.notes.push("every transaction with a write or an append aborted".to_owned());
        }
    }
    let ids = history.unrecorded_transactions();
    let line = ids.first().and_then(|id| history.line(*id));
    finding.notes.extend(unrecorded("read of the transaction", ids.len() as u64, line));
}

fn all(history: &Transactions) -> impl Iterator<Item = Transaction> {
    (0..history.len()).filter_map(|place| history.get(OperationId(place)))
}

const fn has_read(step: &MicroOperation) -> bool {
    matches!(
        step,
        MicroOperation::Read { value: Some(_), .. }
            | MicroOperation::ReadList { values: Some(_), .. }
    )
}
