//! Random and exhaustive small histories of reads and writes, as flat transactions of one step.

use consistency::Value;
use consistency::history::{Moment, OperationId, ProcessId};
use consistency::transactions::{Builder, MicroOperation, TransactionOutcome, Transactions};

use crate::common::below;
use quickcheck::Gen;

/// A read or a write.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    pub(crate) process: u64,
    pub(crate) call: u64,
    /// `None` for an indeterminate operation.
    pub(crate) end: Option<u64>,
    pub(crate) outcome: TransactionOutcome,
    pub(crate) key: &'static str,
    pub(crate) is_read: bool,
    /// 0 is the initial value.
    pub(crate) value: i64,
}

pub(crate) fn value(number: i64) -> Value {
    if number == 0 { Value::Nil } else { Value::Int(number) }
}

pub(crate) fn flat(steps: &[Step]) -> Transactions {
    let at = |position| Moment { position, time_ns: None };
    let mut builder = Builder::new();
    for step in steps {
        let id = builder.invoke(ProcessId(step.process), at(step.call));
        let (key, value) = (step.key.into(), value(step.value));
        let micro = if step.is_read {
            let value = (step.outcome == TransactionOutcome::Committed).then_some(value);
            MicroOperation::Read { key, value }
        } else {
            MicroOperation::Write { key, value }
        };
        let end = step.end.map(at);
        builder.complete(id, step.outcome, end, [micro]).expect("operation is open");
    }
    builder.finish()
}

/// The sub-history of the `kept` steps.
pub(crate) fn only(steps: &[Step], kept: &[OperationId]) -> Vec<Step> {
    kept.iter().map(|id| steps[id.0].clone()).collect()
}

/// Generates operations that span up to `width` positions, which may coincide. Writes have distinct
/// values, and reads return a written or the initial value. `with_faults` adds thin-air reads,
/// failures and timeouts.
pub(crate) fn random(g: &mut Gen, count: u64, width: u64, with_faults: bool) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut call = 0;
    let writes = 1 + below(g, count);
    for index in 0..count {
        call += below(g, 3);
        let is_read = below(g, 2) == 0;
        let outcome = match below(g, 8) {
            0 if with_faults => TransactionOutcome::Indeterminate,
            1 if with_faults => TransactionOutcome::Aborted,
            _ => TransactionOutcome::Committed,
        };
        let end = (outcome == TransactionOutcome::Committed).then(|| call + below(g, width));
        steps.push(Step {
            process: index,
            call,
            end,
            outcome,
            key: "x",
            is_read,
            value: if is_read {
                below(g, writes + 1) as i64
            } else {
                1 + steps.iter().filter(|it: &&Step| !it.is_read).count() as i64
            },
        });
    }

    let written = steps.iter().filter(|step| !step.is_read).count() as i64;
    for step in &mut steps {
        if step.is_read && !with_faults {
            step.value %= written + 1;
        }
    }
    steps
}
