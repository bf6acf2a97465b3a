//! Value lifetimes, shared by the checkers for queues, stacks and priority queues: the intervals in
//! which a value is inserted and removed, and the interval in which it is certainly present.
//!
//! A value is inserted at a point of `[a, b]` and removed at a point of `[c, d]`. If it is never
//! removed, `c` and `d` are infinite. Insertion precedes removal, so `d < a` is a violation, and
//! `b` may be lowered to `d` and `c` raised to `a` without losing a linearization. If `b < c`, the
//! value is *surely inside* the container strictly between `b` and `c`.
//!
//! *Cuts.* A take that found nothing needs a point of its own at which no value is surely inside. For a queue, a stack
//! and a priority queue that condition suffices when the rest is linearizable. Let `t` be such a point. Every value has
//! `c <= t` (left) or `b >= t` (right). Take the points of any linearization of the rest. Lower those of left values to
//! `t` where they are above, raise those of right values to `t`, and order left ones before right ones. All points stay
//! between call and return. The left values alone and the right values alone are in orders that the object allows,
//! because leaving values out keeps an order legal. Between the two groups the object is empty. The same works for any
//! number of cuts at once.
//!
//! Ranks suffice for cuts: if a point between two neighbouring ranks is not covered by the open intervals `(b, c)`,
//! neither is one of the two ranks.

use alloc::{vec, vec::Vec};

use super::{
    cancellation::Pace,
    columns::{Columns, Kind, NEVER, NONE},
    finding::Finding,
};
use crate::UnknownReason;
use crate::order::Arrange;

/// The intervals of one value, as ranks, and the rows of its insert and its take.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub(super) a: u32,
    pub(super) b: u32,
    pub(super) c: u32,
    pub(super) d: u32,
    pub(super) put: u32,
    /// [`NONE`] for a value that is never taken.
    pub(super) take: u32,
}

impl Span {
    pub(super) const fn is_surely_inside(&self) -> bool {
        self.b < self.c
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = u32> {
        [self.put, self.take].into_iter()
    }
}

#[derive(Debug)]
pub(super) struct Spans {
    /// Indexed by the number of the value. Values whose insert was dropped have no rows.
    pub(super) spans: Vec<Span>,
    /// Rows of the takes that found nothing.
    pub(super) empties: Vec<u32>,
}

impl Spans {
    /// The spans, or a value whose own operations contradict each other.
    pub(super) fn collect(
        columns: &Columns,
        pace: &mut Pace<'_>,
    ) -> Result<Result<Self, Finding>, UnknownReason> {
        let nothing = Span { a: NEVER, b: NEVER, c: NEVER, d: NEVER, put: NONE, take: NONE };
        let mut spans = vec![nothing; columns.values_count];
        let mut empties = Vec::new();
        for (index, row) in columns.rows.iter().enumerate() {
            pace.step()?;
            let index = index as u32;
            if row.kind == Kind::Empty {
                empties.push(index);
            }
            let Some(span) = spans.get_mut(row.value as usize) else {
                continue;
            };
            if row.kind == Kind::Insert {
                (span.a, span.b, span.put) = (row.call, row.end, index);
            } else if span.take == NONE {
                (span.c, span.d, span.take) = (row.call, row.end, index);
            } else {
                let twice = |put: &u32| columns.row(*put).is_some_and(|it| it.value == row.value);
                let put = (0..columns.rows.len() as u32).find(|it| {
                    twice(it) && columns.row(*it).is_some_and(|it| it.kind == Kind::Insert)
                });
                let rows = [span.take, index].into_iter().chain(put).collect();
                return Ok(Err(Finding::Conflict(rows)));
            }
        }
        for span in &mut spans {
            pace.step()?;
            if span.take != NONE && (span.put == NONE || span.d < span.a) {
                return Ok(Err(Finding::Conflict(span.rows().collect())));
            }
            span.b = span.b.min(span.d);
            span.c = span.c.max(span.a);
        }
        spans.retain(|span| span.put != NONE);
        Ok(Ok(Self { spans, empties }))
    }

    /// A cut for each take that found nothing, with its row, ascending; or the values that exclude every cut for one of
    /// them.
    pub(super) fn cuts(
        &self,
        columns: &Columns,
        pace: &mut Pace<'_>,
    ) -> Result<Result<Vec<(u32, u32)>, Finding>, UnknownReason> {
        let mut cuts = Vec::with_capacity(self.empties.len());
        if self.empties.is_empty() {
            return Ok(Ok(cuts));
        }
        let mut covered = Covered::new(columns.last);
        for span in &self.spans {
            pace.step()?;
            covered.cover(span.b, span.c);
        }
        for &index in &self.empties {
            pace.step()?;
            let Some(row) = columns.row(index) else {
                continue;
            };
            let cut = covered.first_open(row.call);
            if cut > row.end {
                let chain = chain(self.spans.iter(), row.call, row.end);
                let rows = chain.iter().flat_map(Span::rows).chain([index]);
                return Ok(Err(Finding::Conflict(rows.collect())));
            }
            cuts.push((cut, index));
        }
        cuts.sort_unstable();
        Ok(Ok(cuts))
    }
}

/// The ranks that no open interval given so far contains, as a forest in which each covered rank points to a later one.
/// Every rank is covered once, so all calls together take almost linear time.
pub(super) struct Covered {
    next: Vec<u32>,
}

impl Covered {
    pub(super) fn new(last: u32) -> Self {
        Self { next: (0..=last.saturating_add(1)).collect() }
    }

    /// Covers the ranks strictly between `b` and `c`.
    pub(super) fn cover(&mut self, b: u32, c: u32) {
        let mut rank = self.first_open(b.saturating_add(1));
        while rank < c {
            let Some(next) = self.next.get_mut(rank as usize) else {
                return;
            };
            *next = rank.saturating_add(1);
            rank = self.first_open(rank.saturating_add(1));
        }
    }

    /// The first uncovered rank from `rank` on; [`NEVER`] after the last event.
    pub(super) fn first_open(&mut self, rank: u32) -> u32 {
        let mut rank = rank;
        loop {
            let Some(&next) = self.next.get(rank as usize) else {
                return NEVER;
            };
            if next == rank {
                return rank;
            }
            // Halve the path for later calls.
            let further = self.next.get(next as usize).copied().unwrap_or(NEVER);
            if let Some(slot) = self.next.get_mut(rank as usize) {
                *slot = further;
            }
            rank = further;
        }
    }
}

/// The fewest of these spans that together are surely inside throughout `[from, to]`, in order. If there is no such
/// chain, the longest prefix of one.
pub(super) fn chain<'a>(spans: impl Iterator<Item = &'a Span>, from: u32, to: u32) -> Vec<Span> {
    let mut sorted: Vec<Span> = spans
        .filter(|span| span.is_surely_inside() && span.b < to && span.c > from)
        .copied()
        .collect();
    sorted.arrange_by_key(|span| span.b);
    let mut chain = Vec::new();
    let mut best: Option<Span> = None;
    let mut open = from;
    let mut rest = sorted.into_iter().peekable();
    loop {
        while let Some(span) = rest.next_if(|span| span.b < open) {
            if best.is_none_or(|best| span.c > best.c) {
                best = Some(span);
            }
        }
        match best {
            Some(span) if span.c > open => {
                chain.push(span);
                open = span.c;
                if open > to {
                    return chain;
                }
            }
            _ => return chain,
        }
    }
}
