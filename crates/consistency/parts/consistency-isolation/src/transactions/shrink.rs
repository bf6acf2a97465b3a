//! Shrinking and classification of an isolation violation.
//!
//! Transactions are removed one at a time while the remainder still violates the level. Removal
//! only removes constraints ([`keep_only`]). So a violation in the remainder is a violation of the
//! whole history, and after one pass every remaining transaction is needed.
//!
//! The remaining transactions often violate weaker levels too. The anomaly is named and explained
//! at the weakest violated level, because that level's dependency edges are valid for every
//! stronger one. So an anomaly has the same name whichever level was requested.

use alloc::{boxed::Box, vec::Vec};

use super::{Transactions, budget::Stop, check::decide, restrict::keep_only};
use crate::indexed::IndexedSet;
use crate::{Anomaly, Consistency, Limits, OperationId, UnknownReason};

/// The maximum size of a *core*, the set of transactions to shrink.
const CORE_MAX: usize = 20_000;

/// The maximum size of a core that is checked at weaker levels.
const CLASSIFY_SIZE_MAX: usize = 2_000;

/// The levels from weakest to strongest, first without session order and then with it.
pub(super) const LEVELS: [Consistency; 18] = [
    Consistency::ReadUncommitted,
    Consistency::ReadCommitted,
    Consistency::MonotonicAtomicView,
    Consistency::ReadAtomic,
    Consistency::CausalTransactions,
    Consistency::ParallelSnapshotIsolation,
    Consistency::Prefix,
    Consistency::SnapshotIsolation,
    Consistency::Serializable,
    Consistency::StrongSessionReadCommitted,
    Consistency::StrongSessionMonotonicAtomicView,
    Consistency::StrongSessionReadAtomic,
    Consistency::StrongSessionCausalTransactions,
    Consistency::StrongSessionParallelSnapshotIsolation,
    Consistency::StrongSessionPrefix,
    Consistency::StrongSessionSnapshotIsolation,
    Consistency::StrongSessionSerializable,
    Consistency::StrictSerializable,
];

/// Minimizes an anomaly by removing transactions, starting from those in `anomaly`. `level` must
/// include session order.
pub(super) fn shrink(
    history: &Transactions,
    level: Consistency,
    anomaly: Box<Anomaly>,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Box<Anomaly> {
    let mut shrinker = Shrinker { level, limits, keep_going, steps_left: limits.shrink_steps_max };

    // The anomaly's own transactions may not reproduce it, so try increasingly large sets.
    type Expansion = fn(&Transactions, &[OperationId]) -> Vec<OperationId>;
    let wider: [Expansion; 3] = [|_, core| core.to_vec(), with_writers, all_transactions];
    for widen in wider {
        let core = widen(history, &anomaly.operations);
        if core.len() > CORE_MAX || shrinker.steps_left == 0 {
            break;
        }

        let small = keep_only(history, &core);
        shrinker.spend(history.len());
        let whole: Vec<OperationId> = (0..small.len()).map(OperationId).collect();
        if let Some(found) = shrinker.violated(&small, &whole)
            && !shrinker.loses_cycle(&anomaly, &found)
        {
            let found = shrinker.minimize(&small, whole, found);
            let mut found = shrinker.classify(&small, found);
            found.rename(&|id| core.get(id.0).copied().unwrap_or(id));
            return found;
        }
    }
    anomaly
}

/// These transactions, and the writers of the values they read.
pub(super) fn with_writers(history: &Transactions, core: &[OperationId]) -> Vec<OperationId> {
    let mut wanted: IndexedSet<(u32, u32)> = IndexedSet::new();
    for id in core {
        for micro in history.micros_of(id.0) {
            wanted.insert((micro.key, micro.value));
            let list = history.list(*micro).iter();
            wanted.extend(list.map(|value| (micro.key, *value)));
        }
    }

    let writes = |number: &usize| {
        let mut micros = history.micros_of(*number).iter();
        micros.any(|micro| micro.is_write() && wanted.contains(&(micro.key, micro.value)))
    };
    let writers = (0..history.len()).filter(writes).map(OperationId);
    let mut wider: Vec<OperationId> = writers.chain(core.iter().copied()).collect();
    wider.sort_unstable();
    wider.dedup();
    wider
}

fn all_transactions(history: &Transactions, _: &[OperationId]) -> Vec<OperationId> {
    (0..history.len()).map(OperationId).collect()
}

struct Shrinker<'k> {
    level: Consistency,
    limits: &'k Limits,
    keep_going: &'k mut dyn FnMut() -> bool,
    steps_left: u64,
}

impl Shrinker<'_> {
    /// Removes as many transactions of `core` as possible, in groups of decreasing size.
    fn minimize(
        &mut self,
        history: &Transactions,
        mut core: Vec<OperationId>,
        mut last: Box<Anomaly>,
    ) -> Box<Anomaly> {
        let mut group = core.len().div_ceil(2).max(1);
        let mut is_minimal = true;
        loop {
            // Iterate backwards, so that the indices of the remaining groups stay valid.
            let mut end = core.len();
            while let Some(begin) = end.checked_sub(1).map(|last| last / group * group) {
                let mut rest = core.clone();
                rest.drain(begin..end);
                end = begin;
                match self.violated(history, &rest) {
                    Some(found) if self.loses_cycle(&last, &found) => is_minimal &= group > 1,
                    Some(found) => (core, last) = (rest, found),
                    None => {}
                }
                is_minimal = is_minimal && self.steps_left > 0;
            }

            if group == 1 {
                break;
            }
            group = group.div_ceil(2);
        }

        last.operations = core;
        last.is_minimal = is_minimal;
        last
    }

    /// Whether a smaller anomaly lacks the cycle that explains the larger one. Parallel snapshot
    /// isolation refutes a few transactions by trying all their orders, which explains nothing.
    fn loses_cycle(&self, larger: &Anomaly, smaller: &Anomaly) -> bool {
        self.level == Consistency::StrongSessionParallelSnapshotIsolation
            && smaller.edges.is_empty()
            && !larger.edges.is_empty()
    }

    /// Names and explains the anomaly at the weakest level that it violates.
    fn classify(&mut self, history: &Transactions, found: Box<Anomaly>) -> Box<Anomaly> {
        if found.operations.len() > CLASSIFY_SIZE_MAX || self.steps_left == 0 {
            return found;
        }

        let core = keep_only(history, &found.operations);
        let sessionless = core.without_sessions();
        for level in LEVELS.into_iter().filter(|level| self.level.implies(*level)) {
            let session_level = level.with_sessions();
            let core = if session_level == level { &core } else { &sessionless };
            let result = decide(core, session_level, self.limits, self.keep_going);
            // A violation found by exhaustive search has no dependency edges to explain it.
            if let Err(Stop::Violated(mut named)) = result
                && !named.edges.is_empty()
            {
                named.rename(&|id| found.operations.get(id.0).copied().unwrap_or(id));
                (named.operations, named.is_minimal) = (found.operations, found.is_minimal);
                return named;
            }
        }
        found
    }

    const fn spend(&mut self, steps: usize) {
        self.steps_left = self.steps_left.saturating_sub(steps as u64);
    }

    /// The anomaly of these transactions alone, in the numbering of `history`. `None` if they
    /// satisfy the level, or if the budget is exhausted.
    fn violated(&mut self, history: &Transactions, core: &[OperationId]) -> Option<Box<Anomaly>> {
        if self.steps_left == 0 {
            return None;
        }

        let small = keep_only(history, core);
        self.spend(history.len().saturating_add(history.steps_count()));
        match decide(&small, self.level, self.limits, self.keep_going) {
            Err(Stop::Violated(mut anomaly)) => {
                anomaly.rename(&|id| core.get(id.0).copied().unwrap_or(id));
                Some(anomaly)
            }
            Err(Stop::Unknown(UnknownReason::NoOrderFound)) | Ok(_) => None,
            Err(_) => {
                self.steps_left = 0;
                None
            }
        }
    }
}
