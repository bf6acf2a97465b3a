//! Verifier for commit orders at every isolation level. It shares no code with the checkers.
//!
//! Positions in the order count from one, and position 0 is the initial
//! state. Let `t3` read x from `t1`. Every other writer of x that must be visible to `t3` has to
//! precede `t1` (Biswas and Enea 2019, section 2.3). The level determines what must be visible:
//!
//! | level | visible to `t3` |
//! |---|---|
//! | read committed | nothing |
//! | monotonic atomic view | the transactions that `t3` read from earlier in program order |
//! | read atomic | those that it reads from, and the earlier ones of its session |
//! | causal | its causal past, which includes the writer of each element of a list that it reads |
//! | parallel snapshot isolation | also the writers of versions older than one written by `t3` or its past |
//! | prefix consistency | all up to the last one that it reads from or follows in its session |
//! | snapshot isolation | also all up to the last earlier writer of a key that `t3` writes |
//! | serializability | all earlier transactions |
//!
//! In the last three levels, the last visible position is called the *horizon*.
//!
//! The real-time levels also require that a transaction follows all those that returned before it
//! was called. Under strong snapshot isolation, they must also be visible to it.
//!
//! Every function here returns an error for a missing table entry. None substitutes a default.

mod order;
mod reads;
mod visibility;

use alloc::collections::BTreeMap;

use consistency_history::table::Table as _;

use super::{MicroKind, TransactionOutcome, Transactions};
use crate::{Consistency, Error, OperationId};
use order::{INITIAL, Order, positions};
use reads::{OwnWrites, external_reads};
use visibility::{Snapshot, Visibility};

/// Verifies that `order` is a commit order that explains the history at `level`. It must contain
/// every committed transaction, may contain indeterminate ones, must contain no aborted one, and
/// must respect session order if the level requires it. Every read must see the versions that the
/// level requires.
///
/// O(n log n) for n steps and elements of lists read. O(n^1.5 log n) for monotonic atomic view and
/// read atomic, which is O(n log n) for small transactions. Causal also takes (transactions +
/// steps) × (sessions + indeterminate transactions in the order): quadratic for many sessions. The
/// function cannot be interrupted.
///
/// ```
/// use consistency::history::{Moment, ProcessId};
/// use consistency::transactions::{Builder, TransactionOutcome, MicroOperation, verify};
/// use consistency::verdict::Consistency;
/// use consistency::{Error, Value};
///
/// let (mut builder, at) = (Builder::new(), |position| Moment { position, time_ns: None });
/// let writer = builder.invoke(ProcessId(0), at(0));
/// let write = MicroOperation::Write { key: "x".into(), value: 1.into() };
/// builder.complete(writer, TransactionOutcome::Committed, Some(at(1)), [write])?;
/// let reader = builder.invoke(ProcessId(1), at(2));
/// let read = MicroOperation::Read { key: "x".into(), value: Some(Value::Nil) };
/// builder.complete(reader, TransactionOutcome::Committed, Some(at(3)), [read])?;
/// let history = builder.finish();
///
/// assert_eq!(verify(&history, Consistency::Serializable, &[reader, writer]), Ok(()));
/// assert_eq!(
///     verify(&history, Consistency::StrictSerializable, &[reader, writer]),
///     Err(Error::WitnessOrder { operation: writer }),
/// );
/// # Ok::<(), consistency::Error>(())
/// ```
///
/// # Errors
/// The `Witness…` variants of [`Error`]; [`Error::NotTransactional`] for a model of single
/// operations.
pub fn verify(
    history: &Transactions,
    level: Consistency,
    order: &[OperationId],
) -> Result<(), Error> {
    if !level.is_transactional() {
        return Err(Error::NotTransactional { level });
    }
    let session_level = level.with_sessions();
    if session_level != level {
        // A witness for the session variant is also valid without session order.
        return verify(history, session_level, order)
            .or_else(|_| verify(&history.without_sessions(), session_level, order));
    }

    let positions = positions(history, order)?;
    if level == Consistency::ReadUncommitted {
        return appends_are_in_order(history, &positions);
    }
    let order = Order::new(history, order, &positions)?;
    if level.keeps_real_time() {
        order.respects_real_time()?;
    }

    let is_read_committed =
        matches!(level, Consistency::StrongSessionReadCommitted | Consistency::StrongReadCommitted);
    let own_writes = if is_read_committed { OwnWrites::MayBeMissed } else { OwnWrites::AreSeen };
    let reads = external_reads(history, &order, own_writes)?;

    let visibility = Visibility { order: &order, reads: &reads };
    match level {
        Consistency::StrongSessionReadCommitted | Consistency::StrongReadCommitted => Ok(()),
        Consistency::StrongSessionMonotonicAtomicView => visibility.sees_earlier_sources(),
        Consistency::StrongSessionReadAtomic => {
            visibility.sees_all_sources()?;
            visibility.sees_own_session()
        }
        Consistency::StrongSessionCausalTransactions => {
            visibility.sees_causal_past(history.sessions_count())
        }
        Consistency::StrongSessionParallelSnapshotIsolation => visibility.sees_dependencies(),
        Consistency::StrongSessionPrefix => visibility.sees_snapshot(Snapshot::Prefix),
        Consistency::StrongSessionSnapshotIsolation => visibility.sees_snapshot(Snapshot::Isolated),
        Consistency::StrongSnapshotIsolation => visibility.sees_snapshot(Snapshot::Fresh),
        // The forms of serializability. No level requires more.
        _ => visibility.sees_snapshot(Snapshot::Latest),
    }
}

/// Read uncommitted: the longest list read of each key has its committed appends in their order.
fn appends_are_in_order(history: &Transactions, positions: &[usize]) -> Result<(), Error> {
    let mut writers: BTreeMap<(u32, u32), usize> = BTreeMap::new();
    let mut longest: BTreeMap<u32, &[u32]> = BTreeMap::new();
    let headers = history.headers().iter().enumerate();
    for (transaction, _) in
        headers.filter(|(_, header)| header.outcome == TransactionOutcome::Committed)
    {
        for step in history.micros_of(transaction) {
            let list = history.list(*step);
            if step.kind == MicroKind::Append {
                writers.insert((step.key, step.value), transaction);
            } else if longest.get(&step.key).is_none_or(|known| known.len() < list.len()) {
                longest.insert(step.key, list);
            }
        }
    }

    for (key, list) in longest {
        let mut previous = INITIAL;
        // This level allows elements that no committed transaction appended.
        for writer in list.iter().filter_map(|value| writers.get(&(key, *value))) {
            let position = *positions.at(*writer)?;
            if position < previous {
                return Err(Error::WitnessIllegal { operation: OperationId(*writer) });
            }
            previous = position;
        }
    }
    Ok(())
}
