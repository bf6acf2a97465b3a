//! Log-linear checker for max-priority queues. [`super::spans`] defines `a`, `b`, `c` and `d`.
//!
//! A smaller value never hinders a greater one, so values are settled in descending order. A value needs a removal
//! point in `[c, d]` at which no greater value is inside. Smaller values need it to be inside as briefly as possible:
//! inserted as late and removed as early as its intervals allow. Both are possible at once. It is removed at the first
//! point `q >= c` that is not strictly between insertion and removal of a greater value, and inserted at `min(b, q)`.
//! If `q > d` there is no linearization: greater values are inside throughout `[c, d]` even when each of them is inside
//! as briefly as possible.
//!
//! The value is then inside strictly between `b` and `q`. Greater values cover the part from `c` on. So a value and all
//! greater ones together cover exactly the points at which they are *surely* inside, and only the intervals `(b, c)`
//! have to be kept ([`Covered`]).
//!
//! The operations of one point have this order. First come the removals of values that were inside before, the greatest
//! first. Then follow, one by one, the values that are inserted and removed at this point, and takes that found
//! nothing. The inserts of values that stay are last.

use alloc::vec::Vec;

use super::{
    cancellation::Pace,
    columns::{Columns, NONE},
    finding::{Finding, Points},
    spans::{Covered, Span, Spans, chain},
};
use crate::order::Arrange;
use crate::{UnknownReason, Value};

pub(super) fn check(columns: &Columns, pace: &mut Pace<'_>) -> Result<Finding, UnknownReason> {
    let spans = match Spans::collect(columns, pace)? {
        Ok(spans) => spans,
        Err(conflict) => return Ok(conflict),
    };
    let cuts = match spans.cuts(columns, pace)? {
        Ok(cuts) => cuts,
        Err(conflict) => return Ok(conflict),
    };
    let sorted = greatest_first(columns, &spans.spans);
    let mut covered = Covered::new(columns.last);
    let mut order = Points::with_capacity(columns.rows.len());
    for (place, &index) in sorted.iter().enumerate() {
        pace.step()?;
        let Some(span) = spans.spans.get(index as usize) else {
            continue;
        };
        let sequence = (place as u32).wrapping_mul(2);
        if span.take == NONE {
            order.place(span.b, 2, sequence, span.put);
        } else {
            let out = covered.first_open(span.c);
            if out > span.d {
                let greater = sorted.iter().take(place);
                let greater = greater.filter_map(|index| spans.spans.get(*index as usize));
                let mut chain = chain(greater, span.c, span.d);
                chain.push(*span);
                return Ok(Finding::Conflict(chain.iter().flat_map(Span::rows).collect()));
            }
            if span.b < out {
                order.place(span.b, 2, sequence, span.put);
                order.place(out, 0, sequence, span.take);
            } else {
                order.place(out, 1, sequence, span.put);
                order.place(out, 1, sequence.wrapping_add(1), span.take);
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
    let whole: Option<Vec<(i64, u32)>> = spans
        .iter()
        .zip(0..)
        .map(|(span, index)| match value_of(span) {
            Some(Value::Int(number)) => Some((*number, index)),
            _ => None,
        })
        .collect();
    if let Some(mut whole) = whole {
        whole.arrange_by(|one, other| other.cmp(one));
        return whole.into_iter().map(|(_, index)| index).collect();
    }
    let mut sorted: Vec<(Option<&Value>, u32)> = spans.iter().map(value_of).zip(0..).collect();
    sorted.arrange_by(|one, other| other.cmp(one));
    sorted.into_iter().map(|(_, index)| index).collect()
}
