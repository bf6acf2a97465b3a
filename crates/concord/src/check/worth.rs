//! Vacuous verdicts: a history that holds shows nothing if no operation succeeded or every write failed, and little if no read succeeded.
//!
//! A write that timed out has not failed: it may have taken effect.

use std::collections::BTreeMap;

use checker::transactions::{Ending as End, MicroOperation, Transaction, Transactions};
use checker::{Function, History, OperationId, Outcomes};

use serde::{Deserialize, Serialize};

use super::choices::NilReads;
use super::finding::Finding;
use crate::exit::Ending;

/// Said of a history in which every answer is an acknowledgement.
const NO_READ: &str = "no read succeeded, so this says little";

/// The reason of an unknown verdict if every operation failed.
pub(super) const NOTHING: &str = "No operation succeeded, so this run shows nothing.";

/// The reason of an unknown verdict if every write failed.
pub(super) const NO_WRITE: &str = "No write succeeded, so the reads show only the initial state.";

/// The functions that change an object, or begin to.
const WRITES: [&str; 15] = [
    "write",
    "put",
    "append",
    "cas",
    "delete",
    "add",
    "remove",
    "enqueue",
    "push",
    "insert",
    "transfer",
    "acquire",
    "lock",
    "broadcast",
    "send",
];

/// The outcomes of the functions of a history, by name.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(super) struct Functions(BTreeMap<String, Outcomes>);

impl Functions {
    pub(super) fn of(history: &History) -> Self {
        Self(history.outcomes())
    }

    /// Adds the outcomes of another shard.
    pub(super) fn and(mut self, other: &Self) -> Self {
        for (name, outcomes) in &other.0 {
            self.0.entry(name.clone()).or_default().add(outcomes);
        }
        self
    }

    /// Makes *holds* unknown if every write failed, and adds the notes.
    pub(super) fn qualify(&self, finding: &mut Finding) {
        if finding.verdict == Ending::Holds && self.have_all_writes_failed() {
            finding.shows_nothing(NO_WRITE);
        }
        finding.notes.extend(self.notes(finding.verdict));
    }

    /// Whether writes were attempted, and each of them failed. A `txn` that may have taken effect may have written.
    pub(super) fn have_all_writes_failed(&self) -> bool {
        let is_write = |name: &String| WRITES.contains(&name.as_str());
        let mut writes = self.0.iter().filter(|(name, _)| is_write(name) || *name == "txn");
        self.0.keys().any(is_write) && writes.all(|(_, all)| all.failed == all.calls)
    }

    /// The operations without a recorded result; unless the history is violated, also the functions that never succeeded.
    pub(super) fn notes(&self, verdict: Ending) -> Vec<String> {
        let mut notes = Vec::new();
        for (name, all) in &self.0 {
            notes.extend(unrecorded(name, all.unrecorded, all.first_unrecorded_line));
            // Jepsen's `crash` of a Kafka client always ends in `info`.
            if verdict != Ending::Violated && all.succeeded == 0 && name != "crash" {
                let (failed, open) = (all.failed, all.calls.saturating_sub(all.failed));
                let open =
                    if open > 0 { format!(", {open} of unknown outcome") } else { String::new() };
                notes.push(format!("no {name} succeeded: {failed} failed{open}"));
            }
        }
        notes
    }
}

/// The note on `count` operations without a recorded result, if there are any.
fn unrecorded(name: &str, count: u64, first_line: Option<u64>) -> Option<String> {
    let line = first_line.filter(|_| count > 0)?;
    Some(match count - 1 {
        0 => format!(
            "the {name} in line {line} has no recorded answer, so its result constrains nothing"
        ),
        more => format!(
            "the {name} in line {line} has no recorded answer, nor have {more} more, so their results constrain nothing"
        ),
    })
}

/// What the operations of a history can show.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Shown {
    /// None of them succeeded.
    Nothing,
    /// No read did.
    Updates,
    #[default]
    Reads,
}

impl Shown {
    pub(super) fn by(history: &History) -> Self {
        if history.has_success(tells) {
            Self::Reads
        } else if history.has_success(|_| true) {
            Self::Updates
        } else {
            Self::Nothing
        }
    }

    /// The note beside a verdict that holds.
    pub(super) const fn note(self) -> Option<&'static str> {
        match self {
            Self::Updates => Some(NO_READ),
            Self::Nothing | Self::Reads => None,
        }
    }
}

/// Makes the verdict unknown if no operation succeeded, and notes that no read did.
pub(super) fn of_operations(finding: &mut Finding, history: &History, nil_reads: NilReads) {
    if finding.verdict != Ending::Holds {
        return;
    }
    finding.shown = match Shown::by(history) {
        // Its reads succeeded, and the user knows better than to believe their answers.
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

/// Whether the `ok` of this function says more than that it was done.
fn tells(function: &Function) -> bool {
    !matches!(
        function,
        Function::Write
            | Function::Put
            | Function::Append
            | Function::Add
            | Function::Remove
            | Function::Delete
            | Function::Enqueue
            | Function::Push
            | Function::Insert
            | Function::Transfer
    ) && function.name() != "broadcast"
}
