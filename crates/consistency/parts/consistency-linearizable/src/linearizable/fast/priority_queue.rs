//! Log-linear checker for max-priority queues. A value is inserted during `[a, b]` and removed
//! during `[c, d]`, so it is *certainly present* in `(b, c)` (see [`super::spans`]).
//!
//! A smaller value never blocks the removal of a greater one, so values are processed in descending
//! order. A value needs a removal point in `[c, d]` at which no greater value is present. For the
//! sake of smaller values, it should be present as briefly as possible: inserted as late, and
//! removed as early, as its intervals allow. Both are possible at once. Let `q` be the first point
//! at or after `c` that is not strictly between the insertion and the removal of a greater value.
//! The value is removed at `q`, and inserted at `min(b, q)`. If `q > d`, there is no linearization:
//! greater values are present throughout `[c, d]`, even though each is present as briefly as
//! possible.
//!
//! The value is then present strictly between `b` and `q`. From `c` to `q`, greater values are
//! present too. So the points at which this value or a greater one is present are exactly those at
//! which one of them is certainly present. Therefore only the intervals `(b, c)` have to be stored
//! ([`CoveredRanks`]).
//!
//! Operations that share a point are ordered as follows:
//!
//! 1. removals of values that were inserted earlier, the greatest first;
//! 2. values that are both inserted and removed at this point, one at a time, and takes that found
//!    the queue empty;
//! 3. insertions of values that remain in the queue.

use alloc::vec::Vec;

use super::{
    cancellation::Cancellation,
    columns::{Columns, NONE},
    finding::{Finding, Points},
    spans::{CoveredRanks, Span, Spans, chain},
};
use crate::order::Arrange;
use crate::{UnknownReason, Value};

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

    let sorted = greatest_first(columns, &spans.spans);
    let mut covered = CoveredRanks::new(columns.last);
    let mut order = Points::with_capacity(columns.rows.len());
    for (position, &index) in sorted.iter().enumerate() {
        cancel.step()?;
        let span = &spans.spans[index as usize];

        let sequence = (position as u32).wrapping_mul(2);
        if span.take == NONE {
            order.place(span.b, 2, sequence, span.put);
        } else {
            let removed_at = covered.first_open(span.c);
            if removed_at > span.d {
                let greater = sorted.iter().take(position);
                let greater = greater.filter_map(|index| spans.spans.get(*index as usize));
                let mut chain = chain(greater, span.c, span.d);
                chain.push(*span);
                return Ok(Finding::Conflict(chain.iter().flat_map(Span::rows).collect()));
            }
            if span.b < removed_at {
                order.place(span.b, 2, sequence, span.put);
                order.place(removed_at, 0, sequence, span.take);
            } else {
                order.place(removed_at, 1, sequence, span.put);
                order.place(removed_at, 1, sequence.wrapping_add(1), span.take);
            }
        }
        covered.cover(span.b, span.c);
    }

    for (cut, row) in cuts {
        order.place(cut, 1, u32::MAX, row);
    }
    Ok(Finding::Order(order.into_order()))
}

/// Indexes of the spans, sorted by value in descending order.
fn greatest_first(columns: &Columns, spans: &[Span]) -> Vec<u32> {
    let value_of = |span: &Span| -> Option<&Value> {
        let row = columns.row(span.put)?;
        columns.values.get(row.value as usize)
    };

    let integers: Option<Vec<(i64, u32)>> = spans
        .iter()
        .zip(0..)
        .map(|(span, index)| match value_of(span) {
            Some(Value::Int(number)) => Some((*number, index)),
            _ => None,
        })
        .collect();
    if let Some(mut integers) = integers {
        integers.arrange_by(|one, other| other.cmp(one));
        return integers.into_iter().map(|(_, index)| index).collect();
    }

    let mut sorted: Vec<(Option<&Value>, u32)> = spans.iter().map(value_of).zip(0..).collect();
    sorted.arrange_by(|one, other| other.cmp(one));
    sorted.into_iter().map(|(_, index)| index).collect()
}
