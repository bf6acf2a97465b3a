//! Sets of dots as runs of consecutive sequence numbers.
//!
//! `clocks::dots::DotContext` is unsuitable here because it limits the number of runs, so a union
//! can fail. A CRDT merge must not fail, and the cancelled dots of a large set can form as many
//! runs as the set has elements.
//!
//! Invariants: the actors are sorted, and each has at least one run. An actor's runs are sorted,
//! non-empty and non-adjacent. So the representation is canonical.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use clocks::{Dot, VersionVector};

use crate::Merge;

/// The dots numbered `start + 1..=end`.
pub(crate) type Run = Range<u64>;

/// Up to this many runs or actors are inserted one by one. Larger batches are merged in linear
/// time.
const INSERTS_MAX: usize = 8;

/// Up to this many actors, a scan is faster than a binary search.
const SCANNED_MAX: usize = 5;

/// A set of dots.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct DotRuns<A> {
    pub(crate) rows: Vec<(A, Vec<Run>)>,
}

impl<A> DotRuns<A> {
    pub(crate) const fn new() -> Self {
        Self { rows: Vec::new() }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Whether the set has at most `count` dots. O(`count`).
    pub(crate) fn has_at_most(&self, count: usize) -> bool {
        let mut lengths = self.runs().map(|(_, run)| run.end - run.start);
        lengths.try_fold(count as u64, u64::checked_sub).is_some()
    }

    pub(crate) fn actors(&self) -> impl Iterator<Item = &A> {
        self.rows.iter().map(|(actor, _)| actor)
    }

    pub(crate) fn runs(&self) -> impl Iterator<Item = (&A, &Run)> + Clone {
        self.rows.iter().flat_map(|(actor, runs)| runs.iter().map(move |run| (actor, run)))
    }
}

impl<A: Ord + Clone> DotRuns<A> {
    pub(crate) fn from_dots(mut dots: Vec<Dot<&A>>) -> Self {
        dots.sort_unstable();
        let rows = dots.chunk_by(|left, right| left.actor == right.actor).map(|dots| {
            let mut runs = dots.iter().map(run_of).collect();
            coalesce(&mut runs);
            (dots[0].actor.clone(), runs)
        });
        Self { rows: rows.collect() }
    }

    pub(crate) fn insert(&mut self, dot: &Dot<A>) {
        self.insert_run(&dot.actor, run_of(dot));
    }

    /// Inserts all dots of `actor` after its current last dot, up to the sequence number `number`.
    pub(crate) fn skip_to(&mut self, actor: &A, number: u64) {
        let skipped = self.last_of(actor)..number;
        if !skipped.is_empty() {
            self.insert_run(actor, skipped);
        }
    }

    #[inline]
    pub(crate) fn contains(&self, dot: &Dot<A>) -> bool {
        let run = match self.runs_of(&dot.actor) {
            // Without gaps in delivery, an actor has one run.
            [only] => Some(only),
            runs => runs.get(runs.partition_point(|run| run.end < dot.number())),
        };
        run.is_some_and(|run| run.contains(&(dot.number() - 1)))
    }

    /// The greatest sequence number of an actor; 0 if it has none.
    pub(crate) fn last_of(&self, actor: &A) -> u64 {
        self.runs_of(actor).last().map_or(0, |run| run.end)
    }

    /// The dots of this set that are not in `other`.
    pub(crate) fn without(&self, other: &Self) -> Self {
        let rows = self.rows.iter().filter_map(|(actor, runs)| {
            let rest = subtract(runs, other.runs_of(actor));
            (!rest.is_empty()).then(|| (actor.clone(), rest))
        });
        Self { rows: rows.collect() }
    }

    fn insert_run(&mut self, actor: &A, run: Run) {
        match self.position(actor) {
            Ok(index) => _ = insert(&mut self.rows[index].1, run),
            Err(index) => self.rows.insert(index, (actor.clone(), vec![run])),
        }
    }

    #[inline]
    fn runs_of(&self, actor: &A) -> &[Run] {
        if self.rows.len() <= SCANNED_MAX {
            return self.rows.iter().find(|(own, _)| own == actor).map_or(&[], |(_, runs)| runs);
        }
        self.position(actor).map_or(&[], |index| &self.rows[index].1)
    }

    fn position(&self, actor: &A) -> Result<usize, usize> {
        self.rows.binary_search_by(|(own, _)| own.cmp(actor))
    }
}

impl<A: Ord + Clone> Merge for DotRuns<A> {
    fn merge(&mut self, other: &Self) -> bool {
        let mut has_changed = false;
        let mut new_rows = Vec::new();
        for row @ (actor, theirs) in &other.rows {
            match self.position(actor) {
                Ok(index) => has_changed |= merge_runs(&mut self.rows[index].1, theirs),
                Err(_) => new_rows.push(row.clone()),
            }
        }
        has_changed |= !new_rows.is_empty();

        if new_rows.len() <= INSERTS_MAX {
            for row in new_rows {
                self.rows.insert(self.rows.partition_point(|own| own.0 < row.0), row);
            }
        } else {
            self.rows.append(&mut new_rows);
            self.rows.sort_by(|left, right| left.0.cmp(&right.0));
        }
        has_changed
    }
}

impl<A: Clone> From<&VersionVector<A>> for DotRuns<A> {
    fn from(vector: &VersionVector<A>) -> Self {
        let rows = vector.iter().map(|(actor, end)| (actor.clone(), vec![Run { start: 0, end }]));
        Self { rows: rows.collect() }
    }
}

const fn run_of<A>(dot: &Dot<A>) -> Run {
    dot.number() - 1..dot.number()
}

/// Merges adjacent and overlapping runs. The list must be sorted by start.
fn coalesce(runs: &mut Vec<Run>) {
    runs.dedup_by(|next, previous| {
        let touches = next.start <= previous.end;
        if touches {
            previous.end = previous.end.max(next.end);
        }
        touches
    });
}

/// Adds the runs in `theirs` to `ours`, and returns whether `ours` changed.
fn merge_runs(ours: &mut Vec<Run>, theirs: &[Run]) -> bool {
    if theirs.len() <= INSERTS_MAX {
        return theirs
            .iter()
            .fold(false, |has_changed, run| insert(ours, run.clone()) | has_changed);
    }

    let added = subtract(theirs, ours);
    ours.extend_from_slice(&added);
    ours.sort_by_key(|run| run.start);
    coalesce(ours);
    !added.is_empty()
}

/// Adds `run` to `runs`, and returns whether `runs` changed.
fn insert(runs: &mut Vec<Run>, run: Run) -> bool {
    // Usually the run extends the last one, or lies within it.
    if let Some(last) = runs.last_mut().filter(|last| (last.start..=last.end).contains(&run.start))
    {
        let is_new = run.end > last.end;
        last.end = last.end.max(run.end);
        return is_new;
    }

    let from = runs.partition_point(|own| own.end < run.start);
    let to = runs.partition_point(|own| own.start <= run.end);
    if from == to {
        runs.insert(from, run);
        return true;
    }

    let merged = runs[from].start.min(run.start)..runs[to - 1].end.max(run.end);
    let is_new = runs[from] != merged;
    runs[from] = merged;
    runs.drain(from + 1..to);
    is_new
}

/// The parts of `run` that `runs` cover.
fn intersection<'a>(runs: &'a [Run], run: &'a Run) -> impl Iterator<Item = Run> + 'a {
    let overlapping = ending_after(runs, run.start).iter().take_while(|own| own.start < run.end);
    overlapping.map(|own| own.start.max(run.start)..own.end.min(run.end))
}

/// Returns the runs that end after `number`. The exponential search takes constant time if the
/// first such run is near the front, so two similar lists are compared in linear time.
fn ending_after(runs: &[Run], number: u64) -> &[Run] {
    let mut bound = 1;
    while runs.get(bound).is_some_and(|run| run.end <= number) {
        bound *= 2;
    }
    &runs[runs[..bound.min(runs.len())].partition_point(|run| run.end <= number)..]
}

fn subtract(runs: &[Run], mut holes: &[Run]) -> Vec<Run> {
    let mut rest = Vec::new();
    for run in runs {
        holes = ending_after(holes, run.start);
        let mut start = run.start;
        for hole in intersection(holes, run) {
            if start < hole.start {
                rest.push(start..hole.start);
            }
            start = hole.end;
        }
        if start < run.end {
            rest.push(start..run.end);
        }
    }
    rest
}

#[cfg(test)]
mod tests {
    use quickcheck::{Gen, QuickCheck};

    use super::*;

    const ACTORS: [u8; 2] = [0, 1];

    fn dot(bit: u32) -> Dot<&'static u8> {
        Dot::new(&ACTORS[bit as usize / 64], u64::from(bit % 64) + 1).unwrap()
    }

    fn set(bits: u128) -> DotRuns<u8> {
        DotRuns::from_dots((0..128).filter(|bit| bits >> bit & 1 == 1).map(dot).collect())
    }

    #[test]
    fn operations_match_bit_set() {
        fn property(left: u128, right: u128, shift: u8) {
            // A shifted operand has few runs, and perhaps only one actor.
            let right = right >> (shift % 128);
            for (left, right) in [(left, right), (right, left), (left | right, right)] {
                let mut union = set(left);
                assert_eq!(union.merge(&set(right)), left | right != left);
                assert_eq!(union, set(left | right));
                assert_eq!(set(left).without(&set(right)), set(left & !right));
                for bit in 0..128 {
                    let is_set = (left | right) >> bit & 1 == 1;
                    assert_eq!(union.contains(&dot(bit).map(|actor| *actor)), is_set);
                }
            }
        }
        let mut check = QuickCheck::new().rng(Gen::from_size_and_seed(40, 1)).tests(300);
        check.quickcheck(property as fn(u128, u128, u8));
    }
}
