//! The entry point for checking any isolation level.

use alloc::vec::Vec;

use super::{
    Transactions,
    budget::{Budget, Stop},
    real_time,
    restrict::keep_only,
    shrink::shrink,
    strong, uncommitted, weak,
};
use crate::{Anomaly, Consistency, Judgement, Limits, NotCheckable, OperationId, UnknownReason};

/// Decides whether a history of transactions satisfies the isolation level `level`
/// ([`Consistency::is_transactional`]).
///
/// The witness is a commit order of the committed transactions, and of the indeterminate ones whose
/// writes were read.
///
/// A value that was read must have been written to its key by only one transaction. Otherwise the
/// history is not checkable. Every key is a list (appended to) or a register (written), initially
/// empty or never written.
///
/// Lists take O(n log n) for n steps and elements read, with linear memory, because the reads show
/// the order of the appends (Kingsbury and Alvaro 2020). Under snapshot isolation, however, appends
/// without a reader are ordered as blind writes of registers are. Registers take polynomial time if
/// each writer read the version it replaced (Adya's read-modify-write; "mini-transactions" of Huang
/// and others 2025), otherwise a search (Biswas and Enea 2019). The search first tries the orders
/// that respect real time, and may not end on a long history that has none.
///
/// Monotonic atomic view and read atomic take O(n^1.5), and the levels below them O(n log n).
/// Causal takes O(n·k) for k sessions and indeterminate transactions with readers, so it is
/// quadratic where each transaction has a session of its own. For lists and registers alike, these
/// need linear memory besides the edges that the model forces (AWDIT, 2025). Parallel snapshot
/// isolation is always decided for up to six transactions. For more, it looks for an order of the
/// versions in a few rounds. If it finds none and excludes
/// none, and snapshot isolation, which is stronger, does not hold either, the result is
/// [`UnknownReason::NoOrderFound`](crate::UnknownReason::NoOrderFound).
///
/// ```
/// use consistency::Limits;
/// use consistency::history::{Moment, OperationId, ProcessId};
/// use consistency::transactions::{Builder, TransactionOutcome, MicroOperation, check};
/// use consistency::verdict::Consistency;
///
/// let mut builder = Builder::new();
/// let at = |position| Moment { position, time_ns: None };
/// let append = MicroOperation::Append { key: "x".into(), value: 1.into() };
/// let read = MicroOperation::ReadList { key: "x".into(), values: Some(vec![1.into()]) };
/// let (first, second) = (builder.invoke(ProcessId(0), at(0)), builder.invoke(ProcessId(1), at(1)));
/// builder.complete(first, TransactionOutcome::Committed, Some(at(2)), [read])?;
/// builder.complete(second, TransactionOutcome::Committed, Some(at(3)), [append])?;
/// let history = builder.finish();
/// let judgement = check(&history, Consistency::StrictSerializable, &Limits::default(), &mut || true);
/// assert_eq!(judgement, consistency::verdict::Judgement::Holds(vec![second, first]));
/// # Ok::<(), consistency::Error>(())
/// ```
pub fn check(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Vec<OperationId>> {
    if !level.is_transactional() {
        return Judgement::NotCheckable(NotCheckable::NotTransactional { level });
    }

    let judgement = check_with_initial_values(history, level, limits, keep_going);
    let is_ambiguous = |anomaly: &Anomaly| history.rests_on_beginning(anomaly, level);
    if !judgement.anomaly().is_some_and(is_ambiguous) {
        return judgement;
    }

    // Other evidence may show a violation for any initial values.
    let certain = history.without_open_reads(level);
    match check_with_initial_values(&certain, level, limits, keep_going) {
        Judgement::Violated(anomaly) if !certain.rests_on_beginning(&anomaly, level) => {
            Judgement::Violated(anomaly)
        }
        _ => Judgement::Unknown(UnknownReason::BeginningOpen),
    }
}

/// [`check`], assuming that the inferred initial values are correct.
fn check_with_initial_values(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Vec<OperationId>> {
    let session_level = level.with_sessions();
    match real_time::find_order(history, session_level, limits, keep_going) {
        Ok(Some(order)) => return Judgement::Holds(order),
        Ok(None) => {}
        Err(stop) => return stop.into(),
    }

    if session_level == level || history.sessions_count() == history.len() {
        decide_and_shrink(history, session_level, limits, keep_going)
    } else {
        check_without_sessions(history, session_level, limits, keep_going)
    }
}

/// The maximum number of transactions for which the whole history is checked again without
/// sessions.
const FULL_RECHECK_MAX: usize = 256;
/// The work limit when a violation is checked again, in calls of `keep_going`.
const POLLS_MAX: u32 = 1_000;

/// The memory limit when a violation is checked again.
const BYTES_MAX: usize = 1 << 26;

/// Decides a level without session order, by running `level`, its session variant, with each
/// transaction in a separate session.
///
/// Most histories satisfy both variants or neither, and a few long sessions are faster to check
/// than many short ones. So the original sessions are checked first: a commit order for them is a
/// witness for both variants, and a violation usually holds without sessions too. A short history
/// is still checked again in full, so that its evidence does not depend on how transactions are
/// assigned to processes.
fn check_without_sessions(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Vec<OperationId>> {
    let anomaly = match decide(history, level, limits, keep_going) {
        Ok(order) => return Judgement::Holds(order),
        Err(Stop::Violated(anomaly)) => Some(anomaly),
        Err(Stop::Unknown(UnknownReason::NoOrderFound)) => None,
        Err(stop) => return stop.into(),
    };

    let sessionless = history.without_sessions();
    if history.len() <= FULL_RECHECK_MAX {
        let small = Limits { bytes_max: limits.bytes_max.min(BYTES_MAX), ..*limits };
        let quick =
            decide_and_shrink(&sessionless, level, &small, &mut limit_polls(POLLS_MAX, keep_going));
        if !matches!(quick, Judgement::Unknown(_)) {
            return quick;
        }
    }

    if let Some(anomaly) = anomaly {
        let found = shrink(history, level, anomaly, limits, keep_going);
        let core = &found.operations;
        let small = keep_only(&sessionless, core);
        if let Judgement::Violated(mut found) = decide_and_shrink(&small, level, limits, keep_going)
        {
            found.rename(&|id| core.get(id.0).copied().unwrap_or(id));
            return Judgement::Violated(found);
        }
    }

    decide_and_shrink(&sessionless, level, limits, keep_going)
}

/// Decides a level with session order, and shrinks the evidence.
fn decide_and_shrink(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Vec<OperationId>> {
    match decide(history, level, limits, keep_going) {
        Ok(order) => Judgement::Holds(order),
        Err(Stop::Violated(anomaly)) => {
            Judgement::Violated(shrink(history, level, anomaly, limits, keep_going))
        }
        Err(Stop::Unknown(UnknownReason::NoOrderFound)) => {
            try_snapshot_isolation(history, level, limits, &mut limit_polls(POLLS_MAX, keep_going))
        }
        Err(stop) => stop.into(),
    }
}

/// Falls back to snapshot isolation when parallel snapshot isolation finds neither an order nor a
/// cycle. A commit order for snapshot isolation, the stronger level, is a witness for both. A
/// counterexample to it is small, and may violate the weaker level too.
fn try_snapshot_isolation(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Vec<OperationId>> {
    let stronger = Consistency::StrongSessionSnapshotIsolation;
    let core = match decide(history, stronger, limits, keep_going) {
        Ok(order) => return Judgement::Holds(order),
        Err(Stop::Violated(anomaly)) => {
            shrink(history, stronger, anomaly, limits, keep_going).operations
        }
        Err(_) => Vec::new(),
    };

    let small = keep_only(history, &core);
    let Err(Stop::Violated(anomaly)) = decide(&small, level, limits, keep_going) else {
        return Judgement::Unknown(UnknownReason::NoOrderFound);
    };

    let mut found = shrink(&small, level, anomaly, limits, keep_going);
    found.rename(&|id| core.get(id.0).copied().unwrap_or(id));
    Judgement::Violated(found)
}

/// Decides a level with session order, without shrinking. The witness is a commit order.
pub(super) fn decide(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Vec<OperationId>, Stop> {
    match level {
        Consistency::StrongSessionPrefix
        | Consistency::StrongSessionSnapshotIsolation
        | Consistency::StrongSessionSerializable
        | Consistency::StrongSnapshotIsolation
        | Consistency::StrongReadCommitted
        | Consistency::StrictSerializable => strong::decide(history, level, limits, keep_going),
        Consistency::ReadUncommitted => {
            uncommitted::decide(history, &mut Budget::new(limits, keep_going)?)
        }
        level => weak::decide(history, level, &mut Budget::new(limits, keep_going)?),
    }
}

fn limit_polls(mut polls: u32, keep_going: &mut dyn FnMut() -> bool) -> impl FnMut() -> bool {
    move || {
        polls = polls.saturating_sub(1);
        polls > 0 && keep_going()
    }
}
