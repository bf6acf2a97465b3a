//! The explanation of an isolation violation, with the values as the file recorded them.
//!
//! The checkers use graph edges, and "never written" for every initial value. A report shows the
//! recorded values, and describes an anomaly within one transaction in one step.

use alloc::{format, string::String, vec};

use super::Names;
use super::steps::result;
use crate::Value;
use crate::history::OperationId;
use crate::indexed::IndexedMap;
use crate::transactions::{
    INTERNAL, MicroOperation, NON_REPEATABLE, TransactionOutcome, Transactions,
};
use crate::verdict::{Anomaly, Edge, Reason};

/// Rewrites the edges of an anomaly for display in a report.
pub(super) fn for_display(history: &Transactions, anomaly: &Anomaly, names: &Names) -> Anomaly {
    let mut anomaly = anomaly.clone();
    let in_one_step = match anomaly.rule {
        NON_REPEATABLE => read_twice,
        INTERNAL => own_write_missed,
        _ => |_: &str, _: &[MicroOperation]| None,
    };
    let step = anomaly.operations.iter().find_map(|id| {
        let transaction =
            history.as_recorded(*id).filter(|it| it.outcome == TransactionOutcome::Committed)?;
        let reason = Reason::Because(in_one_step(&names.transaction(*id), &transaction.steps)?);
        Some(Edge { source: *id, target: *id, reason })
    });
    if let Some(step) = step {
        anomaly.edges = vec![step];
    }

    for edge in &mut anomaly.edges {
        if let Reason::Misses { key, read: read @ Value::Nil, .. } = &mut edge.reason {
            *read = initial_read(history, edge.source, key).unwrap_or_default();
        }
    }
    anomaly
}

/// Describes two reads of one key that differ although the transaction did not write between them.
fn read_twice(name: &str, steps: &[MicroOperation]) -> Option<String> {
    let mut last: IndexedMap<&Value, &MicroOperation> = IndexedMap::new();
    steps.iter().filter(|step| !step.is_unrecorded()).find_map(|step| {
        let before = last.insert(step.key(), step)?;
        (!before.is_write() && !step.is_write() && before != step).then(|| {
            let found =
                if matches!(step, MicroOperation::ReadList { .. }) { "lists" } else { "values" };
            let [first, second] = [before, step].map(|read| result(read, &|_| false));
            format!(
                "{name} read {} twice and found two {found}: {first}, then {second}",
                step.key()
            )
        })
    })
}

/// Describes a register read that does not return the transaction's own last write.
fn own_write_missed(name: &str, steps: &[MicroOperation]) -> Option<String> {
    let mut written: IndexedMap<&Value, &Value> = IndexedMap::new();
    steps.iter().find_map(|step| match step {
        MicroOperation::Write { key, value } => written.insert(key, value).and(None),
        MicroOperation::Read { key, value: Some(read) } => {
            let own = written.get(key).filter(|own| **own != read)?;
            Some(format!(
                "{name} wrote {own} to {key} and then read {read} there, not its own write"
            ))
        }
        _ => None,
    })
}

/// The recorded result of this transaction's read of the initial value of a register.
fn initial_read(history: &Transactions, id: OperationId, key: &Value) -> Option<Value> {
    let initial = MicroOperation::Read { key: key.clone(), value: Some(Value::Nil) };
    let index = history.get(id)?.steps.iter().position(|step| *step == initial)?;
    match history.as_recorded(id)?.steps.into_iter().nth(index)? {
        MicroOperation::Read { value, .. } => value,
        _ => None,
    }
}
