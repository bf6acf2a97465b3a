//! Formatting of transactions: one line each, reduced to the steps and list elements that an
//! explanation uses.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use super::{NUMBERS, Names};
use crate::Value;
use crate::history::OperationId;
use crate::indexed::IndexedSet;
use crate::transactions::{MicroOperation, Transaction, TransactionOutcome, Transactions};
use crate::verdict::{Edge, Reason};

/// The number of trailing list elements that are shown. The end of a list identifies its version.
const TAIL_MAX: usize = 3;

pub(super) const fn outcome_text(outcome: TransactionOutcome) -> &'static str {
    match outcome {
        TransactionOutcome::Committed => "committed",
        TransactionOutcome::Aborted => "aborted",
        TransactionOutcome::Indeterminate => "unknown, may commit at any later time",
    }
}

/// Formats a transaction in one line, with the steps that the edges of `argument` refer to, or with
/// all steps if there are no edges. Its name takes `width` columns.
pub(super) fn line(
    history: &Transactions,
    id: OperationId,
    argument: &[Edge],
    names: &Names,
    width: usize,
) -> String {
    let name = names.transaction(id);
    let Some(transaction) = history.as_recorded(id) else {
        return name;
    };
    let position = names.position(history.line(id));
    let steps = used_steps(history, id, argument).unwrap_or_else(|| steps(&transaction));

    // The name of a transaction includes that of its client, if that has one.
    let process = match names.client(transaction.process) {
        Some(_) => String::new(),
        None => names.process(transaction.process) + " ",
    };
    format!("{name:<width$} {position}{process}{steps} -> {}", outcome_text(transaction.outcome))
}

pub(super) fn steps(transaction: &Transaction) -> String {
    let steps: Vec<String> = transaction.steps.iter().map(|it| step(it, &|_| false)).collect();
    steps.join(", ")
}

/// Formats the steps that the edges in `argument` refer to, with `…` for the others. Returns `None`
/// if they refer to no step.
pub(super) fn used_steps(
    history: &Transactions,
    id: OperationId,
    argument: &[Edge],
) -> Option<String> {
    let mut uses = Uses::default();
    argument.iter().for_each(|edge| uses.add(history, id, edge));

    let all = history.as_recorded(id)?.steps;
    let used = all.iter().filter(|step| uses.has_key(step.key()));
    let mut used: Vec<String> = used.map(|it| step(it, &|value| uses.names(value))).collect();
    if used.is_empty() {
        return None;
    }
    if used.len() < all.len() {
        used.push("…".into());
    }
    Some(used.join(", "))
}

/// The parts of one transaction that an explanation refers to.
#[derive(Default)]
struct Uses {
    keys: IndexedSet<Value>,
    /// The sentences about the transaction, with a space before and after each word.
    sentences: Vec<String>,
    /// Whether an edge is free text, so that its key can only be found in its sentence.
    has_clause: bool,
}

impl Uses {
    fn add(&mut self, history: &Transactions, id: OperationId, edge: &Edge) {
        if [Some(edge.source), Some(edge.target), edge.reason.reader()].contains(&Some(id)) {
            self.keys.extend(edge.reason.key().cloned());
            self.has_clause |= matches!(edge.reason, Reason::Because(_));
            let sentence = edge.in_words(&|id| NUMBERS.transaction(id)).replace(", ", " ");
            self.sentences.push(format!(" {} ", sentence.trim_end_matches('.')));
        }

        // The sentence does not name the keys along its path.
        for pair in path(edge).windows(2).filter(|pair| pair.contains(&id)) {
            let [one, other] =
                [pair.first(), pair.last()].map(|it| it.and_then(|id| history.get(*id)));
            if let (Some(one), Some(other)) = (one, other) {
                self.keys.extend(conflicts(&one, &other).chain(conflicts(&other, &one)));
            }
        }
    }

    fn has_key(&self, key: &Value) -> bool {
        self.keys.contains(key) || self.has_clause && self.names(key)
    }

    fn names(&self, value: &Value) -> bool {
        let word = format!(" {value} ");
        self.sentences.iter().any(|sentence| sentence.contains(&word))
    }
}

/// The transactions on the path that justifies this edge, including both ends.
fn path(edge: &Edge) -> Vec<OperationId> {
    let (first, through, last) = match &edge.reason {
        Reason::Outdated { reader, through, .. } => (edge.source, through, *reader),
        Reason::MissesLater { writer, through, .. } => (*writer, through, edge.target),
        Reason::NoOverlap { through, .. } => (edge.source, through, edge.target),
        _ => return Vec::new(),
    };
    [first].into_iter().chain(through.iter().copied()).chain([last]).collect()
}

/// The keys that one transaction writes and the other touches.
fn conflicts(writer: &Transaction, other: &Transaction) -> impl Iterator<Item = Value> {
    let mut touched = IndexedSet::new();
    touched.extend(other.steps.iter().map(MicroOperation::key));
    let writes = writer.steps.iter().filter(|step| step.is_write());
    writes.map(MicroOperation::key).filter(move |key| touched.contains(key)).cloned()
}

fn step(step: &MicroOperation, is_named: &dyn Fn(&Value) -> bool) -> String {
    match step {
        MicroOperation::Append { key, value } => format!("append {key} {value}"),
        MicroOperation::Write { key, value } => format!("write {key} {value}"),
        read => format!("read {} = {}", read.key(), result(read, is_named)),
    }
}

/// Formats the result of a read. A list is abbreviated to its last elements and those for which
/// `is_named` returns true.
pub(super) fn result(read: &MicroOperation, is_named: &dyn Fn(&Value) -> bool) -> String {
    let values = match read {
        MicroOperation::Read { value: Some(value), .. } => return value.to_string(),
        MicroOperation::ReadList { values: Some(values), .. } => values,
        _ => return "?".into(),
    };

    let tail = values.len().saturating_sub(TAIL_MAX);
    let mut parts: Vec<String> = Vec::new();
    for (index, value) in values.iter().enumerate() {
        if index >= tail || is_named(value) {
            parts.push(value.to_string());
        } else if parts.last().is_none_or(|last| last != "…") {
            parts.push("…".into());
        }
    }
    format!("[{}]", parts.join(" "))
}
