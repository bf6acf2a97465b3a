//! Value lifetimes, shared by the checkers for queues, stacks and priority queues: the intervals in
//! which a value is inserted and removed, and the interval in which it is certainly present.
//!
//! Let `a` and `b` be the call and return of a value's insertion, and `c` and `d` those of its
//! removal. If the value is never removed, `c` and `d` are infinite. Insertion precedes removal, so
//! `d < a` is a violation. For the same reason, `b` can be lowered to at most `d`, and `c` raised
//! to at least `a`, without losing a linearization. If `b < c`, every linearization has the value
//! in the container throughout the open interval `(b, c)`: it is *certainly present* there.
//!
//! *Cuts.* A take that found the container empty needs a linearization point at which no value is
//! certainly present. Such a point is a *cut*. For a queue, a stack and a priority queue, a cut is
//! also sufficient, provided that the other operations are linearizable:
//!
//! 1. Let `t` be a cut. Every value has `c <= t` (a *left* value) or `b >= t` (a *right* value).
//! 2. Take any linearization of the other operations. Move each point of a left value that is after
//!    `t` back to `t`, and each point of a right value that is before `t` forward to `t`. At `t`,
//!    order left values before right ones. Every point stays between its call and its return.
//! 3. The order of the left values alone is legal, and so is that of the right values, because
//!    omitting values keeps an order legal. Between the two groups the container is empty.
//!
//! The same argument works for any number of cuts at once.
//!
//! Only ranks (event positions) need to be tried as cuts. If the open intervals `(b, c)` leave a
//! point between two adjacent ranks uncovered, they also leave one of those ranks uncovered.

use alloc::{vec, vec::Vec};

use super::{
    cancellation::Cancellation,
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
    pub(super) const fn is_certainly_present(&self) -> bool {
        self.b < self.c
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = u32> {
        [self.put, self.take].into_iter()
    }
}

#[derive(Debug)]
pub(super) struct Spans {
    /// One span per inserted value, in order of value ID.
    pub(super) spans: Vec<Span>,
    /// Rows of the takes that found the container empty.
    pub(super) empties: Vec<u32>,
}

impl Spans {
    /// Builds the spans. Fails if the operations on a single value conflict.
    pub(super) fn collect(
        columns: &Columns,
        cancel: &mut Cancellation<'_>,
    ) -> Result<Result<Self, Finding>, UnknownReason> {
        let unset = Span { a: NEVER, b: NEVER, c: NEVER, d: NEVER, put: NONE, take: NONE };
        let mut spans = vec![unset; columns.values_count];
        let mut empties = Vec::new();
        for (index, row) in columns.rows.iter().enumerate() {
            cancel.step()?;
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
                let has_same_value =
                    |put: &u32| columns.row(*put).is_some_and(|it| it.value == row.value);
                let put = (0..columns.rows.len() as u32).find(|it| {
                    has_same_value(it) && columns.row(*it).is_some_and(|it| it.kind == Kind::Insert)
                });
                let rows = [span.take, index].into_iter().chain(put).collect();
                return Ok(Err(Finding::Conflict(rows)));
            }
        }

        for span in &mut spans {
            cancel.step()?;
            if span.take != NONE && (span.put == NONE || span.d < span.a) {
                return Ok(Err(Finding::Conflict(span.rows().collect())));
            }
            span.b = span.b.min(span.d);
            span.c = span.c.max(span.a);
        }

        spans.retain(|span| span.put != NONE);
        Ok(Ok(Self { spans, empties }))
    }

    /// A cut for each take that found the container empty, with its row, in ascending order. If one
    /// of these takes has no cut, returns the values that exclude every cut for it.
    pub(super) fn cuts(
        &self,
        columns: &Columns,
        cancel: &mut Cancellation<'_>,
    ) -> Result<Result<Vec<(u32, u32)>, Finding>, UnknownReason> {
        let mut cuts = Vec::with_capacity(self.empties.len());
        if self.empties.is_empty() {
            return Ok(Ok(cuts));
        }

        let mut covered = CoveredRanks::new(columns.last);
        for span in &self.spans {
            cancel.step()?;
            covered.cover(span.b, span.c);
        }

        for &index in &self.empties {
            cancel.step()?;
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

/// Union-find structure over ranks, in which each covered rank points to a later one. A rank is
/// covered at most once, so all calls together take almost linear time.
pub(super) struct CoveredRanks {
    next: Vec<u32>,
}

impl CoveredRanks {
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

    /// Returns the first uncovered rank at or after `rank`, or [`NEVER`] past the last event.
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

/// Returns the shortest sorted chain of spans such that one of their values is certainly present at
/// every point of `[from, to]`. If the spans leave a gap, the chain ends there.
pub(super) fn chain<'a>(spans: impl Iterator<Item = &'a Span>, from: u32, to: u32) -> Vec<Span> {
    let mut sorted: Vec<Span> = spans
        .filter(|span| span.is_certainly_present() && span.b < to && span.c > from)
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
