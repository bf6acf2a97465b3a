//! Restriction of a history to a subset of its transactions, for shrinking.
//!
//! To *forget* a transaction is to remove it together with all reads that saw it. A read of its
//! value is dropped, and so is a read of a list that ends in one of its elements. Its elements are
//! removed from all other lists. The remaining reads keep their writers. (A list without its last
//! element would be a read from another transaction, which would add a false dependency.)
//! So forgetting only removes constraints, and a violation in the remainder is a violation of the
//! whole history.

use alloc::vec::Vec;

use super::{Builder, Micro, MicroKind, MicroOperation, Transactions};
use crate::indexed::IndexedMap;
use crate::{Moment, OperationId};

/// The writers of a value: whether a kept or a forgotten transaction wrote it, and whether it
/// aborted.
#[derive(Clone, Copy, Debug, Default)]
struct Writers {
    kept: bool,
    forgotten: bool,
    kept_aborted: bool,
    forgotten_aborted: bool,
}

impl Writers {
    /// A value without a writer stays, and so does a value written by a kept transaction. An
    /// aborted writer counts only if no other transaction wrote the same value.
    const fn is_kept(self) -> bool {
        if self.kept || self.forgotten {
            self.kept
        } else {
            self.kept_aborted || !self.forgotten_aborted
        }
    }
}

/// Restricts the history to the transactions in `core`, which must be ascending. O(history ·
/// log(core)).
pub(super) fn keep_only(history: &Transactions, core: &[OperationId]) -> Transactions {
    // Only the values that the kept transactions read are of interest.
    let mut wanted: IndexedMap<(u32, u32), Writers> = IndexedMap::new();
    for id in core {
        for micro in history.micros_of(id.0) {
            match micro.kind {
                MicroKind::Read if micro.value != Transactions::NIL => {
                    wanted.entry((micro.key, micro.value)).or_default();
                }
                MicroKind::ReadPrefix | MicroKind::ReadStrange => {
                    for value in history.list(*micro) {
                        wanted.entry((micro.key, *value)).or_default();
                    }
                }
                _ => {}
            }
        }
    }

    for (transaction, header) in history.headers().iter().enumerate() {
        let is_kept = core.binary_search(&OperationId(transaction)).is_ok();
        let is_aborted = header.outcome == super::TransactionOutcome::Aborted;
        for micro in history.micros_of(transaction) {
            if !micro.is_write() {
                continue;
            }
            if let Some(writers) = wanted.get_mut(&(micro.key, micro.value)) {
                match (is_kept, is_aborted) {
                    (true, false) => writers.kept = true,
                    (false, false) => writers.forgotten = true,
                    (true, true) => writers.kept_aborted = true,
                    (false, true) => writers.forgotten_aborted = true,
                }
            }
        }
    }

    let is_kept =
        |key: u32, value: u32| wanted.get(&(key, value)).is_none_or(|writers| writers.is_kept());
    let mut builder = Builder::new();
    for id in core {
        let Some(header) = history.headers().get(id.0) else {
            continue;
        };
        let micros = history.micros_of(id.0);
        let appends = micros.iter().filter(|micro| micro.kind == MicroKind::Append);
        let mut own: Vec<(u32, u32)> = appends.map(|micro| (micro.key, micro.value)).collect();
        own.sort_unstable();
        let steps: Vec<MicroOperation> =
            micros.iter().filter_map(|micro| step(history, &own, *micro, &is_kept)).collect();

        let new_id = builder.invoke(history.process(header.session), header.call);
        let end = Moment { position: header.end_position, time_ns: header.end_time_ns };
        // A transaction that was just invoked is open, so this call cannot fail.
        let _ = builder.complete(new_id, header.outcome, Some(end), steps);
    }
    builder.finish()
}

/// `own` holds the keys and values that the transaction appended, ascending.
fn step(
    history: &Transactions,
    own: &[(u32, u32)],
    micro: Micro,
    is_kept: &dyn Fn(u32, u32) -> bool,
) -> Option<MicroOperation> {
    let key = history.key(micro.key);
    Some(match micro.kind {
        MicroKind::Append => MicroOperation::Append { key, value: history.value(micro.value) },
        MicroKind::Write => MicroOperation::Write { key, value: history.value(micro.value) },
        MicroKind::Read if is_kept(micro.key, micro.value) => {
            MicroOperation::Read { key, value: Some(history.value(micro.value)) }
        }
        MicroKind::ReadPrefix | MicroKind::ReadStrange => {
            let list = history.list(micro);
            let is_own = |value: &&u32| own.binary_search(&(micro.key, **value)).is_ok();
            // A list read counts as a read of the last element that another transaction wrote.
            let last = list.iter().rev().find(|value| !is_own(value));
            if last.is_some_and(|last| !is_kept(micro.key, *last)) {
                return None;
            }

            let kept = list.iter().filter(|value| is_kept(micro.key, **value));
            MicroOperation::ReadList {
                key,
                values: Some(kept.map(|value| history.value(*value)).collect()),
            }
        }
        MicroKind::Read | MicroKind::ReadUnheard => return None,
    })
}
