//! Log-linear checker for FIFO queues. Henzinger, Sezgin and Vafeiadis 2013 prove that the
//! conditions below suffice; the proof here also constructs the order. A value is inserted during
//! `[a, b]` and removed during `[c, d]` (see [`super::spans`]).
//!
//! *Constraints.* Values enter and leave a queue in the same order. That order must respect two
//! relations:
//!
//! - `x <E y`: x was enqueued before y, that is, `b` of x is before `a` of y;
//! - `x <D y`: x was dequeued before y, that is, `d` of x is before `c` of y. So a value that is
//!   never removed follows all values that are.
//!
//! *Sufficiency.* Any total order of the values that respects both relations gives a linearization.
//! Insert the i-th value at the greatest `a` of the first i values, and remove it at their greatest
//! `c`. Each point lies within its own interval: if an earlier value had an `a` above this value's
//! `b`, then `<E` would order the two the other way round, and likewise for `c` and `d`. No removal
//! precedes its insertion, because `c >= a`. At a shared point, insertions precede removals.
//!
//! *Algorithm.* Such an order exists exactly when the union of `<E` and `<D` has no cycle. To find
//! it, repeatedly select a value that no remaining value must precede: its `a` is at most the least
//! remaining `b`, and its `c` is at most the least remaining `d`. Both bounds only grow, so four
//! sorted lists and two pointers find all values in O(n log n).
//!
//! *Violations.* If no value can be selected, let x be the remaining value with the least `b`, and
//! y the one with the least `d`. Since x cannot be selected, `y <D x`. Since y cannot be selected,
//! `x <E y`. So these two values alone are a violation.
//!
//! *Empty queue.* Takes that found the queue empty cut the order into segments ([`super::spans`]).
//! A value is to the left of the cut `t` exactly when `c <= t`.

use alloc::{vec, vec::Vec};

use super::{
    cancellation::Cancellation,
    columns::{Columns, NONE},
    finding::Finding,
    spans::{Span, Spans},
};
use crate::UnknownReason;

pub(super) fn check(
    columns: &Columns,
    cancel: &mut Cancellation<'_>,
) -> Result<Finding, UnknownReason> {
    let spans = match Spans::collect(columns, cancel)? {
        Ok(spans) => spans,
        Err(conflict) => return Ok(conflict),
    };
    let cuts = match spans.cuts(columns, cancel)? {
        Ok(cuts) => cuts,
        Err(conflict) => return Ok(conflict),
    };
    let order = match order(&spans.spans, cancel)? {
        Ok(order) => order,
        Err(conflict) => return Ok(conflict),
    };

    // Sorted by segment and point, then insertions before removals, then by the order of the
    // values.
    let mut placed: Vec<(u64, u32, u32)> = Vec::with_capacity(columns.rows.len());
    let (mut put_at, mut take_at) = (0, 0);
    for (position, &value) in order.iter().enumerate() {
        cancel.step()?;
        let span = &spans.spans[value as usize];

        let segment = cuts.partition_point(|(cut, _)| *cut < span.c) as u64;
        let position = position as u32;
        put_at = span.a.max(put_at);
        take_at = span.c.max(take_at);
        placed.push((segment << 32 | u64::from(put_at), position, span.put));
        if span.take != NONE {
            let position = position | 1 << 31;
            placed.push((segment << 32 | u64::from(take_at), position, span.take));
        }
    }

    for (segment, (_, row)) in cuts.iter().enumerate() {
        let last_of_segment = (segment as u64) << 32 | u64::from(u32::MAX);
        placed.push((last_of_segment, u32::MAX, *row));
    }

    placed.sort_unstable();
    Ok(Finding::Order(placed.into_iter().map(|(_, _, row)| row).collect()))
}

/// Orders the values consistently with `<E` and `<D`, or returns two values that form a cycle.
fn order(
    spans: &[Span],
    cancel: &mut Cancellation<'_>,
) -> Result<Result<Vec<u32>, Finding>, UnknownReason> {
    let mut bounds =
        [Bound::new(spans, |span| (span.a, span.b)), Bound::new(spans, |span| (span.c, span.d))];
    let mut is_taken = vec![false; spans.len()];
    let mut allowed_by = vec![0_u8; spans.len()];
    let mut ready: Vec<u32> = Vec::new();
    let mut order = Vec::with_capacity(spans.len());

    while order.len() < spans.len() {
        for bound in &mut bounds {
            bound.raise(&is_taken);
            while let Some(value) = bound.allow() {
                cancel.step()?;
                let count = &mut allowed_by[value as usize];
                *count = count.saturating_add(1);
                if *count == 2 {
                    ready.push(value);
                }
            }
        }

        let Some(value) = ready.pop() else {
            let first = bounds.iter().filter_map(|bound| spans.get(bound.first()? as usize));
            return Ok(Err(Finding::Conflict(first.flat_map(Span::rows).collect())));
        };
        is_taken[value as usize] = true;
        order.push(value);
    }
    Ok(Ok(order))
}

/// Tracks which values one of the relations `<E` and `<D` allows next: those whose call is no later
/// than the earliest remaining return.
struct Bound {
    /// `call << 32 | value`, ascending.
    calls: Vec<u64>,
    /// `return << 32 | value`, ascending.
    returns: Vec<u64>,
    next_call: usize,
    next_return: usize,
}

impl Bound {
    fn new(spans: &[Span], interval: impl Fn(&Span) -> (u32, u32)) -> Self {
        let sorted = |pick: &dyn Fn((u32, u32)) -> u32| {
            let numbered = spans.iter().zip(0_u64..);
            let mut keys: Vec<u64> = numbered
                .map(|(span, value)| u64::from(pick(interval(span))) << 32 | value)
                .collect();
            keys.sort_unstable();
            keys
        };
        Self {
            calls: sorted(&|(call, _)| call),
            returns: sorted(&|(_, end)| end),
            next_call: 0,
            next_return: 0,
        }
    }

    /// The value with the least remaining return.
    fn first(&self) -> Option<u32> {
        self.returns.get(self.next_return).map(|key| *key as u32)
    }

    fn raise(&mut self, is_taken: &[bool]) {
        while self.first().is_some_and(|value| is_taken[value as usize]) {
            self.next_return = self.next_return.saturating_add(1);
        }
    }

    /// The next value that the bound allows.
    fn allow(&mut self) -> Option<u32> {
        let key = *self.calls.get(self.next_call)?;
        let bound = *self.returns.get(self.next_return)?;
        if key >> 32 > bound >> 32 {
            return None;
        }
        self.next_call = self.next_call.saturating_add(1);
        Some(key as u32)
    }
}
