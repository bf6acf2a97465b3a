//! The operations of one counter-like object, as preconditions and increments of a vector of
//! integers.

use alloc::{collections::BTreeMap, vec, vec::Vec};

/// No sum of changes reaches this magnitude. Bounds are clamped to it, so that distances do not
/// overflow.
pub(super) const MAGNITUDE_MAX: i64 = 1 << 48;

/// The precondition that an entry of the vector lies in `low..=high`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Bound {
    pub(super) entry: usize,
    pub(super) low: i64,
    pub(super) high: i64,
}

/// The precondition and effect of an operation. The vector is initially zero.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Effect {
    pub(super) bounds: Vec<Bound>,
    /// Non-zero changes, at most one per entry. Empty for a read.
    pub(super) changes: Vec<(usize, i64)>,
}

#[derive(Clone, Debug)]
pub(super) struct Item {
    /// The operation's index in the history.
    pub(super) id: usize,
    pub(super) call: u64,
    /// `u64::MAX` for an indeterminate update.
    pub(super) end: u64,
    pub(super) effect: Effect,
}

#[derive(Debug)]
pub(super) struct Increments {
    /// The *required* (completed) operations, then the indeterminate updates, each sorted by call.
    pub(super) items: Vec<Item>,
    pub(super) required_count: usize,
    pub(super) entries_count: usize,
    /// The class of each item. Items with equal effects share a class.
    pub(super) classes: Vec<usize>,
    /// For each item, the number of required updates expected before it, ordered by interval
    /// midpoint.
    pub(super) ranks: Vec<i64>,
    /// For each required operation, the bounds imposed by it and all later ones. Empty unless the
    /// vector has a single entry that never decreases.
    pub(super) ceilings: Vec<Ceiling>,
}

/// Upper bounds on the counter that a prefix of the linearization must respect.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ceiling {
    pub(super) entry: i64,
    /// Bound on the sum of the prefix's indeterminate updates.
    pub(super) optional: i64,
}

impl Ceiling {
    pub(super) const NONE: Self = Self { entry: i64::MAX, optional: i64::MAX };
}

impl Bound {
    /// The distance from `value` to the range, or zero if it is inside.
    pub(super) fn distance(&self, value: i64) -> i64 {
        (self.low - value).max(value - self.high).max(0)
    }
}

impl Effect {
    pub(super) fn fits(&self, vector: &[i64]) -> bool {
        self.bounds.iter().all(|it| (it.low..=it.high).contains(&vector[it.entry]))
    }

    pub(super) fn distance(&self, vector: &[i64]) -> i64 {
        self.bounds.iter().map(|it| it.distance(vector[it.entry])).sum()
    }

    pub(super) fn change(&self, entry: usize) -> i64 {
        self.changes.iter().find(|it| it.0 == entry).map_or(0, |it| it.1)
    }

    pub(super) const fn is_read(&self) -> bool {
        self.changes.is_empty()
    }
}

impl Increments {
    /// Both lists must be sorted by call.
    pub(super) fn new(mut items: Vec<Item>, optional: Vec<Item>) -> Self {
        let required_count = items.len();
        let updates = items.iter().enumerate().filter(|(_, it)| !it.effect.is_read());
        let mut by_end: Vec<(u64, usize)> = updates.map(|(index, it)| (it.end, index)).collect();
        by_end.sort_unstable();
        items.extend(optional);
        let ranks = ranks(&items, &by_end);

        let mut numbers = BTreeMap::new();
        let (mut classes, mut entries_count, mut may_decrease) = (Vec::new(), 1, false);
        for Item { effect, .. } in &items {
            let fresh = numbers.len();
            classes.push(*numbers.entry(effect).or_insert(fresh));
            let bounded = effect.bounds.iter().map(|it| it.entry);
            let entries = bounded.chain(effect.changes.iter().map(|it| it.0));
            entries_count = entries.fold(entries_count, |count, entry| count.max(entry + 1));
            may_decrease |= effect.changes.iter().any(|it| it.1 < 0);
        }

        let is_rising = entries_count == 1 && !may_decrease;
        let ceilings =
            if is_rising { ceilings(&items[..required_count], &by_end) } else { Vec::new() };
        Self { items, required_count, entries_count, classes, ranks, ceilings }
    }

    /// Returns the required operations that determine the two ceilings at `index`. If one has a
    /// wrong result, it blocks the search long before it is reached.
    pub(super) fn limiting(&self, index: usize) -> impl Iterator<Item = usize> {
        let later = self.ceilings.get(index..).unwrap_or_default();
        let last = later.first().map(|first| {
            [
                later.partition_point(|it| it.optional == first.optional),
                later.partition_point(|it| it.entry == first.entry),
            ]
        });
        last.into_iter()
            .flatten()
            .map(move |count| index + count - 1)
            .filter(|it| *it < self.required_count)
    }

    pub(super) fn required(&self) -> &[Item] {
        &self.items[..self.required_count]
    }
}

/// Computes [`Increments::ranks`]. An indeterminate update is expected to take effect at its call.
fn ranks(items: &[Item], by_end: &[(u64, usize)]) -> Vec<i64> {
    let middle = |index: usize| {
        let Item { call, end, .. } = items[index];
        (if end == u64::MAX { call } else { call.midpoint(end) }, index)
    };
    let mut middles: Vec<(u64, usize)> = by_end.iter().map(|(_, index)| middle(*index)).collect();
    middles.sort_unstable();
    (0..items.len()).map(|index| middles.partition_point(|it| *it < middle(index)) as i64).collect()
}

/// Computes [`Increments::ceilings`]. `by_end` is the sorted `(return, index)` list of the updates.
fn ceilings(required: &[Item], by_end: &[(u64, usize)]) -> Vec<Ceiling> {
    let mut ceilings = vec![Ceiling::NONE; required.len() + 1];
    // The sum of the updates that had returned before the call of the operation.
    let mut certain: i64 = required.iter().map(|it| it.effect.change(0)).sum();
    let mut updates = by_end.iter().rev().peekable();

    for (index, item) in required.iter().enumerate().rev() {
        while let Some((_, update)) = updates.next_if(|(end, _)| *end >= item.call) {
            certain -= required[*update].effect.change(0);
        }
        ceilings[index] =
            item.effect.bounds.iter().fold(ceilings[index + 1], |later, bound| Ceiling {
                entry: later.entry.min(bound.high),
                optional: later.optional.min(bound.high - certain),
            });
    }
    ceilings
}
