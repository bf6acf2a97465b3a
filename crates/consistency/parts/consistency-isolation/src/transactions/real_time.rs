//! A shortcut for registers: searches for a commit order that respects real time.
//!
//! Reads do not reveal the order of blind writes, and without real time there may be too many
//! orders to try. Most databases commit in real-time order even at a level that does not promise it.
//!
//! The attempt can only show that a level holds. A violation of the real-time variant says nothing
//! about the level, so the ordinary check follows every other result.

use alloc::vec::Vec;

use super::budget::Stop;
use super::{MicroKind, Transactions, strong, verify};
use crate::{Consistency, Limits, OperationId, UnknownReason};

/// Up to this many transactions, the ordinary search is quick even if it tries every order.
const SHORT_HISTORY_MAX: usize = 12;

/// The work limit of an attempt, in calls of `keep_going`: this many, and one for each transaction.
const POLLS_MIN: usize = 10_000;
/// The work limit for a history of any size. A search polls about 10,000 times a second.
const POLLS_MAX: usize = 100_000;

/// Returns a verified commit order for `level`, a level with session order, if one is found quickly.
///
/// # Errors
/// `keep_going` has ended the whole check.
pub(super) fn find_order(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Option<Vec<OperationId>>, Stop> {
    let timed_level = match level {
        Consistency::StrongSessionSerializable => Consistency::StrictSerializable,
        Consistency::StrongSessionSnapshotIsolation | Consistency::StrongSessionPrefix => {
            Consistency::StrongSnapshotIsolation
        }
        _ => return Ok(None),
    };
    if !may_help(history) {
        return Ok(None);
    }

    let mut polls = 0..POLLS_MIN.saturating_add(history.len()).min(POLLS_MAX);
    let mut is_cancelled = false;
    let order = strong::find_order(history, timed_level, limits, &mut || {
        is_cancelled |= !keep_going();
        !is_cancelled && polls.next().is_some()
    });
    if is_cancelled {
        return Err(Stop::Unknown(UnknownReason::Interrupted));
    }
    Ok(order.filter(|order| verify(history, level, order).is_ok()))
}

fn may_help(history: &Transactions) -> bool {
    // Formats without times give every event the position 0.
    let has_times = || history.headers().iter().any(|header| header.call.position > 0);
    // The reads of a list show the order of its writes.
    let has_registers = || history.micros().iter().any(|step| step.kind == MicroKind::Write);
    history.len() > SHORT_HISTORY_MAX && has_times() && has_registers()
}
