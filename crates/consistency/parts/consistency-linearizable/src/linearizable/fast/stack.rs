//! Log-linear checker for stacks, which works from the bottom value up. A value is inserted during
//! `[a, b]` and removed during `[c, d]`, so it is *certainly present* in `(b, c)` (see
//! [`super::spans`]).
//!
//! *Transient values.* If `c <= b`, the value can be inserted and removed at the single point `c`,
//! where it affects no other operation. So only values with `b < c` need further checking.
//!
//! *Splitting.* Wherever no value is certainly present, the stack may be empty. The operations
//! before and after such a moment are independent problems, by the argument about cuts in
//! [`super::spans`]. So assume that the union of the intervals `(b, c)` is a single interval
//! `(s, e)`, called a *stretch*. Here `s` is the least `b`, and `e` is the greatest `c`.
//!
//! *Bottom value.* The stack is never empty during the stretch, so one value stays at its bottom
//! throughout. That value was inserted no later than `s` (`a <= s`), and removed no earlier than
//! `e` (`d >= e`). If no value satisfies both conditions, there is no linearization. Otherwise any
//! such *candidate* can be the bottom. Take any linearization of the other values, insert the
//! candidate at `s` before all their operations, and remove it at `e` after them. This respects
//! real time, because no operation of the stretch returned before the candidate's `a` or was called
//! after its `d`. So the history is linearizable exactly when it is linearizable without that
//! value. Omitting the value may open gaps, at which the rest is split again.
//!
//! *Implementation,* in O(n log n). The endpoints `b` and `c` are sorted, and a moment is a gap
//! between two consecutive endpoints. At equal ranks, `c` sorts first, because a value removed
//! there and a value inserted there need not be present together. The next stretch to be processed
//! is always the one that begins at the least remaining `b`, so `s` never decreases: once a value
//! satisfies `a <= s`, it always does. The values of a stretch are contiguous when sorted by `b`,
//! so a range-maximum query ([`RangeMaxTree`]) finds the candidate with the greatest `d`. A stretch
//! ends at the first gap that no interval covers ([`CoverageTree`]).
//!
//! *Evidence.* If a stretch has no candidate, take a chain of its values whose intervals cover it.
//! This chain has no candidate either. Any contiguous part of the chain that has no candidate for
//! its own stretch is a violation by itself. The shortest such part is reported.

use alloc::{vec, vec::Vec};

use super::{
    cancellation::Cancellation,
    columns::{Columns, NEVER, NONE},
    finding::{Finding, Points},
    spans::{Span, Spans, chain},
    tree::{CoverageTree, RangeMaxTree},
};
use crate::UnknownReason;
use crate::order::Arrange;

/// The maximum length of the subchains that are tried when minimizing a counterexample.
const CORE_VALUES_MAX: usize = 64;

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

    let mut order = Points::with_capacity(columns.rows.len());
    let mut non_transient: Vec<Span> = Vec::with_capacity(spans.spans.len());
    for span in &spans.spans {
        if span.is_certainly_present() {
            non_transient.push(*span);
        } else {
            order.place(span.c, 1, span.put.wrapping_mul(2), span.put);
            order.place(span.c, 1, span.put.wrapping_mul(2).wrapping_add(1), span.take);
        }
    }
    for (cut, row) in cuts {
        order.place(cut, 1, u32::MAX, row);
    }
    drop(spans);

    non_transient.arrange_by_key(|span| span.b);
    match Stretches::new(&non_transient, cancel)?.settle(&mut order, cancel)? {
        Some(conflict) => Ok(conflict),
        None => Ok(Finding::Order(order.into_order())),
    }
}

struct Stretches<'a> {
    /// Sorted by `b`.
    spans: &'a [Span],
    /// For each span, its first covered gap and the one after its last.
    gaps: Vec<(u32, u32)>,
    /// The rank before each gap.
    ranks: Vec<u32>,
    covered: CoverageTree,
    candidates: RangeMaxTree,
    /// `a << 32 | span`, ascending. The entries before `next_candidate` became candidates.
    by_call: Vec<u64>,
    next_candidate: usize,
    is_settled: Vec<bool>,
}

impl<'a> Stretches<'a> {
    fn new(spans: &'a [Span], cancel: &mut Cancellation<'_>) -> Result<Self, UnknownReason> {
        // Each endpoint packs its rank and a flag that marks a `b`, and is paired with its span
        // index.
        let mut endpoints: Vec<(u64, u32)> = Vec::with_capacity(spans.len().saturating_mul(2));
        let mut by_call: Vec<u64> = Vec::with_capacity(spans.len());
        for (span, index) in spans.iter().zip(0_u32..) {
            cancel.step()?;
            endpoints.push((u64::from(span.b) << 1 | 1, index));
            if span.c != NEVER {
                endpoints.push((u64::from(span.c) << 1, index));
            }
            by_call.push(u64::from(span.a) << 32 | u64::from(index));
        }
        endpoints.sort_unstable();
        by_call.sort_unstable();

        let end = endpoints.len() as u32;
        let mut gaps = vec![(0, end); spans.len()];
        let mut counts = Vec::with_capacity(endpoints.len());
        let mut ranks = Vec::with_capacity(endpoints.len());
        let mut inside = 0_u32;
        for ((key, index), gap) in endpoints.into_iter().zip(0_u32..) {
            let gaps = &mut gaps[index as usize];
            if key & 1 == 1 {
                gaps.0 = gap;
                inside = inside.saturating_add(1);
            } else {
                gaps.1 = gap;
                inside = inside.saturating_sub(1);
            }
            counts.push(inside);
            ranks.push((key >> 1) as u32);
        }

        Ok(Self {
            spans,
            gaps,
            ranks,
            covered: CoverageTree::new(&counts),
            candidates: RangeMaxTree::new(spans.len()),
            by_call,
            next_candidate: 0,
            is_settled: vec![false; spans.len()],
        })
    }

    /// Assigns linearization points to all spans, or returns a conflict.
    fn settle(
        mut self,
        order: &mut Points,
        cancel: &mut Cancellation<'_>,
    ) -> Result<Option<Finding>, UnknownReason> {
        // The bottom values that are still on the stack, as (gap at the end of the stretch, rank at
        // that end, row of the removal).
        let mut open: Vec<(u32, u32, u32)> = Vec::new();
        let mut sequence = 0_u32;
        let mut first = 0;
        let mut emit = |point: u32, phase: u64, row: u32| {
            order.place(point, phase, sequence, row);
            sequence = sequence.wrapping_add(1);
        };

        while let (Some(least), Some(&(start, _))) = (self.spans.get(first), self.gaps.get(first)) {
            cancel.step()?;
            if self.is_settled.get(first).copied().unwrap_or(true) {
                first = first.saturating_add(1);
                continue;
            }

            let (end, values_end) = self.stretch(first, start);
            let end_rank = self.ranks.get(end as usize).copied().unwrap_or(NEVER);
            while let Some((_, point, take)) = open.pop_if(|(gap, ..)| *gap <= start) {
                emit(point, 0, take);
            }

            self.admit(least.b);
            let bottom = self.candidates.greatest(first, values_end);
            let Some((_, index)) = bottom.filter(|(d, _)| *d >= end_rank) else {
                return Ok(Some(self.conflict(first, values_end, least.b, end_rank)));
            };
            let span = &self.spans[index];
            emit(least.b, 2, span.put);
            if span.take != NONE {
                open.push((end, end_rank, span.take));
            }
            self.remove(index);
        }

        while let Some((_, point, take)) = open.pop() {
            emit(point, 0, take);
        }
        Ok(None)
    }

    /// For the stretch that begins with span `first` at gap `start`, returns the gap at which it
    /// ends and the index of the first span after it.
    fn stretch(&self, first: usize, start: u32) -> (u32, usize) {
        let end = match self.covered.first_zero(start as usize) {
            Some(gap) => (gap as u32).min(self.ranks.len() as u32),
            None => self.ranks.len() as u32,
        };
        let rest = &self.gaps[first..];
        let width = rest.partition_point(|(gap, _)| *gap < end);
        (end, first.saturating_add(width))
    }

    /// Adds all values whose insert was called at or before `rank` to the candidates.
    fn admit(&mut self, rank: u32) {
        while let Some(&key) = self.by_call.get(self.next_candidate) {
            if key >> 32 > u64::from(rank) {
                return;
            }
            self.next_candidate = self.next_candidate.saturating_add(1);
            let index = key as u32 as usize;
            if let Some(span) = self.spans.get(index) {
                self.candidates.set(index, span.d);
            }
        }
    }

    fn remove(&mut self, index: usize) {
        self.candidates.clear(index);
        self.is_settled[index] = true;
        if let Some(&(start, end)) = self.gaps.get(index) {
            self.covered.lower(start as usize, end as usize);
        }
    }

    fn conflict(&self, first: usize, end: usize, start_rank: u32, end_rank: u32) -> Finding {
        let values = (first..end).filter(|it| self.is_settled.get(*it) == Some(&false));
        let values = values.filter_map(|it| self.spans.get(it));
        let (from, to) = (start_rank.saturating_add(1), end_rank.saturating_sub(1));
        let chain = chain(values, from, to);
        let core = shortest_without_bottom(&chain);
        Finding::Conflict(core.iter().flat_map(Span::rows).collect())
    }
}

/// The shortest contiguous part of the chain in which no value can be at the bottom all the time. A
/// longer part demands more of a bottom value, so the lengths are tried in turn.
fn shortest_without_bottom(chain: &[Span]) -> &[Span] {
    let has_bottom = |part: &[Span]| {
        let (Some(first), Some(last)) = (part.first(), part.last()) else {
            return true;
        };
        part.iter().any(|span| span.a <= first.b && span.d >= last.c)
    };
    let lengths = 2..=chain.len().min(CORE_VALUES_MAX);
    let mut parts = lengths.flat_map(|length| chain.windows(length));
    parts.find(|part| !has_bottom(part)).unwrap_or(chain)
}
