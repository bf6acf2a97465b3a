//! Verifier for k-atomic orders. It does not use clusters.

use alloc::vec;

use consistency_history::table::Table as _;

use crate::history::OperationId;
use crate::indexed::IndexedMap;
use crate::transactions::{MicroOperation, Transaction, TransactionOutcome, Transactions};
use crate::{Error, Value};

/// Verifies against the definition that an order of the operations of `key` is k-atomic. No
/// operation may appear twice, and none that failed or has another key. Every committed read and
/// write must appear, and the order must respect real time. Each read must return one of the k
/// latest writes before it; the initial value is the first write. O(k n).
///
/// # Errors
/// The first `Witness..` error of [`Error`] that applies; [`Error::WitnessIllegal`] for a read of
/// an older version.
///
/// ```
/// use consistency::history::OperationId;
/// use consistency::properties::verify_staleness;
/// use consistency::transactions::Builder;
///
/// let empty = Builder::new().finish();
/// assert_eq!(verify_staleness(&empty, &"x".into(), 1, &[]), Ok(()));
/// assert!(verify_staleness(&empty, &"x".into(), 1, &[OperationId(0)]).is_err());
/// ```
pub fn verify_staleness(
    history: &Transactions,
    key: &Value,
    k: usize,
    order: &[OperationId],
) -> Result<(), Error> {
    let mut is_placed = vec![false; history.len()];
    let mut versions = vec![Value::Nil];
    let mut latest_call = 0;
    for &operation in order {
        let Some(transaction) = history.get(operation) else {
            return Err(Error::WitnessStranger { operation });
        };
        let Some(step) = step_of_key(operation, &transaction, key)? else {
            return Err(Error::WitnessStranger { operation });
        };
        if core::mem::replace(is_placed.at_mut(operation.0)?, true) {
            return Err(Error::WitnessRepeats { operation });
        }
        if transaction.outcome == TransactionOutcome::Aborted {
            return Err(Error::WitnessFailed { operation });
        }

        if transaction.end.is_some_and(|end| end.position < latest_call) {
            return Err(Error::WitnessOrder { operation });
        }
        latest_call = latest_call.max(transaction.call.position);

        match step {
            Step::Write(value) => versions.push(value.clone()),
            Step::Read(value) => {
                let mut latest = versions.iter().rev().take(k);
                if transaction.outcome == TransactionOutcome::Committed
                    && !latest.any(|it| it == value)
                {
                    return Err(Error::WitnessIllegal { operation });
                }
            }
        }
    }

    for (index, _) in is_placed.iter().enumerate().filter(|(_, is_placed)| !**is_placed) {
        let operation = OperationId(index);
        let transaction = history.get(operation).ok_or(Error::WitnessUnverified { index })?;
        if transaction.outcome == TransactionOutcome::Committed
            && step_of_key(operation, &transaction, key)?.is_some()
        {
            return Err(Error::WitnessMisses { operation });
        }
    }
    keeps_ties(history, order)
}

/// Verifies that no operation precedes one of its process that returned at the time of its call.
pub(super) fn keeps_ties(history: &Transactions, order: &[OperationId]) -> Result<(), Error> {
    let headers = history.headers();
    let mut latest: IndexedMap<u32, OperationId> = IndexedMap::new();
    for id in order {
        let header = &headers[id.0];
        let latest = latest.entry(header.session).or_insert(*id);
        if history.is_tie(header, &headers[latest.0]) {
            return Err(Error::WitnessProcessOrder { operation: *latest });
        }
        if headers[latest.0].call.position < header.call.position {
            *latest = *id;
        }
    }
    Ok(())
}

enum Step<'a> {
    Read(&'a Value),
    Write(&'a Value),
}

/// The read or the write of an operation; `None` if it has no recorded access to this key.
///
/// # Errors
/// The operation accesses the key in another way, for which k-atomicity is not defined.
fn step_of_key<'a>(
    operation: OperationId,
    transaction: &'a Transaction,
    key: &Value,
) -> Result<Option<Step<'a>>, Error> {
    match transaction.steps.as_slice() {
        steps if steps.iter().all(|step| step.key() != key || step.is_unrecorded()) => Ok(None),
        [MicroOperation::Read { value: Some(value), .. }] => Ok(Some(Step::Read(value))),
        [MicroOperation::Write { value, .. }] => Ok(Some(Step::Write(value))),
        _ => Err(Error::WitnessStranger { operation }),
    }
}
