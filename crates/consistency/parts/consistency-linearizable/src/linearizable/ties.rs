//! Timestamp ties: program order that event positions do not capture.
//!
//! With a coarse clock, a process may complete an operation and call the next at the same
//! timestamp. If several processes do so at once, the positions of these operations overlap,
//! because operations of different processes are concurrent. A *chain* is a run of such tied
//! operations by one process on one object. A linearization must preserve the order of each chain.
//!
//! Only the general search enforces chains. The other checkers solve a relaxed problem: their
//! violations are valid, but their linearizations must be verified with [`Ties::allow`].

use alloc::{rc::Rc, vec::Vec};

use crate::indexed::{IndexedMap, IndexedSet};
use crate::order::Arrange;
use crate::{Completion, Model, Moment, Operation, OperationId, ProcessId, source::Source};

/// The chains of one object. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Ties(Rc<IndexedMap<usize, Link>>);

/// An operation of a chain.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    /// The index of the chain's first operation.
    pub(super) chain: usize,
    pub(super) call: u64,
    /// The index of the last operation before it that returned successfully.
    previous: Option<usize>,
}

/// A guess at the true order of events within a clock tick. Positions preserve the order of the
/// input lines among calls, and among returns.
#[derive(Clone, Copy, Debug)]
pub(super) enum LineOrder {
    /// Each line was written when its operation returned.
    Returns,
    /// Each line was reserved when its operation was called.
    Calls,
}

impl Ties {
    /// The chains among these operations of one object. O(n log n).
    pub(super) fn of<M: Model>(
        history: &[Operation<M::Input, M::Output>],
        operations: &[OperationId],
    ) -> Self {
        let call = |id: &OperationId| history.get(id.0).map(|it| it.call.position);
        if operations.is_sorted_by_key(call) {
            return Self::in_call_order::<M>(&history, operations.iter().map(|id| id.0));
        }

        let mut sorted = operations.to_vec();
        sorted.arrange_by_key(call);
        Self::of::<M>(history, &sorted)
    }

    /// Like [`Ties::of`], for indices that are already sorted by call.
    pub(super) fn in_call_order<M: Model>(
        history: &impl Source<M>,
        indices: impl Iterator<Item = usize>,
    ) -> Self {
        /// The last operation of a process that returned successfully.
        struct LastCompleted {
            index: usize,
            call: u64,
            end: Moment,
        }

        let mut links: IndexedMap<usize, Link> = IndexedMap::new();
        let mut processes: IndexedMap<ProcessId, Option<LastCompleted>> = IndexedMap::new();
        for index in indices {
            let Some(operation) = history.operation(index) else { continue };
            let Moment { position: call, time_ns } = operation.call;
            if time_ns.is_none() || matches!(operation.completion, Completion::Fail { .. }) {
                continue;
            }

            let last = processes.entry(operation.process).or_default();
            if let Some(last) = last
                && last.end.time_ns == time_ns
                && last.call < call
                && call < last.end.position
            {
                let first = Link { chain: last.index, call: last.call, previous: None };
                let chain = links.entry(last.index).or_insert(first).chain;
                links.insert(index, Link { chain, call, previous: Some(last.index) });
            }
            // An indeterminate operation precedes nothing, because it may take effect late.
            if let Completion::Ok { at, .. } = operation.completion {
                *last = Some(LastCompleted { index, call, end: at });
            }
        }
        Self(Rc::new(links))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn link(&self, id: OperationId) -> Option<Link> {
        self.0.get(&id.0).copied()
    }

    /// Whether `earlier` comes before `later` in a chain.
    pub(super) fn precedes(&self, earlier: OperationId, later: OperationId) -> bool {
        let links = self.link(earlier).zip(self.link(later));
        links.is_some_and(|(one, other)| one.chain == other.chain && one.call < other.call)
    }

    /// Whether a linearization of the object keeps the order of every chain.
    pub(super) fn allow(&self, order: &[OperationId]) -> bool {
        let mut placed = IndexedSet::new();
        order.iter().all(|id| {
            let Some(link) = self.link(*id) else { return true };
            placed.insert(id.0);
            link.previous.is_none_or(|previous| placed.contains(&previous))
        })
    }

    /// Copies the sorted `operations`, and shortens their intervals so that none are tied. A
    /// linearization of the copy is valid for the original, but a violation proves nothing.
    pub(super) fn separate<I: Clone, O: Clone>(
        &self,
        history: &[Operation<I, O>],
        operations: &[OperationId],
        guess: LineOrder,
    ) -> Option<Vec<Operation<I, O>>> {
        // Even positions leave room for an event between any two.
        let mut copy = Vec::with_capacity(operations.len());
        for id in operations {
            let mut operation = history.get(id.0)?.clone();
            let position = operation.call.position.checked_mul(2)?;
            operation.call = Moment { position, time_ns: None };
            if let Completion::Ok { at, .. } = &mut operation.completion {
                at.position = at.position.checked_mul(2)?;
            }
            copy.push(operation);
        }

        let in_copy = |index: usize| operations.binary_search(&OperationId(index)).ok();
        for (index, link) in self.0.iter() {
            let Some(previous) = link.previous else { continue };
            let pair = [in_copy(previous)?, in_copy(*index)?];
            let [earlier, later] = copy.get_disjoint_mut(pair).ok()?;
            let Completion::Ok { at: end, .. } = &mut earlier.completion else { return None };
            match guess {
                LineOrder::Returns if later.return_position() <= end.position => return None,
                LineOrder::Returns => later.call.position = end.position + 1,
                LineOrder::Calls => end.position = end.position.min(later.call.position - 1),
            }
        }
        Some(copy)
    }
}
