//! Beam search for a linearization of a counter or bank history ([`Increments`]). It finds an order
//! or gives up; it never proves a violation.
//!
//! After one wrong choice, a depth-first search tries all subsets of the pending updates before it
//! revisits that choice. Beam search instead keeps the best few prefixes with the same number of
//! updates (a *level*), and extends each by one update. A read is placed as soon as it is pending
//! and matches the state. A prefix is better if it has placed more reads, is closer to the result
//! of an unplaced read, follows real time, and uses fewer indeterminate updates. When no prefix can
//! be extended, the search retries the last levels with a wider beam.
//!
//! Pending updates with equal effects are interchangeable, so only the one that returns first is
//! tried.

use alloc::{
    collections::{BTreeSet, VecDeque},
    vec,
    vec::Vec,
};

use super::increments::{Ceiling, Increments, Item};
use crate::{Limits, UnknownReason};

/// The initial beam width, and the factor by which each retry widens it.
const WIDTH: usize = 16;
const WIDENING: usize = 4;
/// Levels between two checkpoints. Each retry backtracks twice as far as the previous one.
const STRIDE: usize = 24;
const CHECKPOINTS_MAX: usize = 16;
/// The maximum number of candidate indeterminate updates per prefix. The oldest is dropped first.
const SPARE_MAX: usize = 48;

// The cost weights below were tuned on counter and bank histories with 30 clients.

/// Reward for each placed read.
const READ_GAIN: i64 = 256;
/// Cost per unit of distance to the nearest pending read, and to the read that returns first.
const NEAREST_COST: i64 = 32;
const URGENT_COST: i64 = 32;
const UNITS_MAX: i64 = 64;
/// Cost per level by which an update is placed before its *rank*, the level at which real time
/// suggests that it took effect.
const DISORDER_COST: i64 = 8;
/// Cost per level by which a pending read is overdue. It is due [`READ_DUE`] levels before its
/// rank.
const OVERDUE_COST: i64 = 32;
const READ_DUE: i64 = 4;
/// Cost of an indeterminate update, and of each level of its age, clamped to [`AGES`]. Most such
/// updates take effect immediately or never.
const OPTIONAL_COST: i64 = 32;
const AGE_COST: i64 = 8;
const AGES: (i64, i64) = (8, 40);
/// Replaces [`OPTIONAL_COST`] for a grow-only counter, where a premature update is never cancelled
/// out and is detected only much later.
const RISING_OPTIONAL_COST: i64 = 2_048;

/// The parent index of the first update in [`Beam::trail`].
const ROOT: usize = usize::MAX;

#[derive(Clone, Debug)]
struct Prefix {
    vector: Vec<i64>,
    /// The unplaced required operations that may be next, sorted by return.
    open: Vec<usize>,
    /// The unplaced indeterminate updates that may be next, sorted by call.
    spare: Vec<usize>,
    /// The next operations to be admitted to `open` and to `spare`.
    next: usize,
    next_optional: usize,
    /// The number of placed required updates.
    updates: i64,
    /// The sum that the placed indeterminate updates added to the first entry.
    optional_sum: i64,
    /// The cost without the distances to reads.
    cost: i64,
    /// Identifies the set of placed operations. A hash collision merely discards a candidate
    /// prefix.
    hash: u64,
    /// The index of the prefix's last update in the trail.
    last: usize,
}

/// A prefix and an update to extend it by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Extension {
    cost: i64,
    hash: u64,
    prefix: usize,
    update: usize,
}

/// A saved level, for backtracking.
struct Checkpoint {
    level: usize,
    prefixes: Vec<Prefix>,
    trail_length: usize,
}

pub(super) enum Progress {
    /// A linearization, as item indices.
    Order(Vec<usize>),
    /// No prefix could be extended. Holds the completed operations that may have blocked the best
    /// prefix.
    Stuck(Vec<usize>),
}

pub(super) struct Beam<'a> {
    increments: &'a Increments,
    /// The mean magnitude of an update: the unit of distances.
    unit: i64,
    level: usize,
    prefixes: Vec<Prefix>,
    /// The updates of all prefixes, each with the index of the one before it.
    trail: Vec<(usize, usize)>,
    saved: VecDeque<Checkpoint>,
    /// The highest level at which the search was stuck, and the number of retries since it last got
    /// a full stride past that level.
    stuck_level: usize,
    retries: u32,
    /// For each class, the number of the last expansion that tried it.
    tried: Vec<u64>,
    expansions: u64,
}

impl<'a> Beam<'a> {
    pub(super) fn new(increments: &'a Increments) -> Self {
        let changes = increments.items.iter().flat_map(|it| &it.effect.changes);
        let updates = increments.items.iter().filter(|it| !it.effect.is_read()).count();
        let magnitude: i64 = changes.map(|it| it.1.abs()).sum();

        Self {
            increments,
            unit: (magnitude / updates.max(1) as i64).max(1),
            level: 0,
            prefixes: vec![Prefix::empty(increments, &mut |_| {})],
            trail: Vec::new(),
            saved: VecDeque::new(),
            stuck_level: 0,
            retries: 0,
            tried: vec![0; increments.items.len()],
            expansions: 0,
        }
    }

    /// Searches until a linearization is found or no prefix can be extended.
    pub(super) fn run(
        &mut self,
        limits: &Limits,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Progress, UnknownReason> {
        let mut extensions = Vec::new();
        loop {
            if let Some(complete) = self.prefixes.iter().find(|it| it.open.is_empty()) {
                return Ok(Progress::Order(self.order(complete.last)));
            }

            self.save();
            extensions.clear();
            for prefix in 0..self.prefixes.len() {
                if self.expansions.is_multiple_of(WIDTH as u64) && !keep_going() {
                    return Err(UnknownReason::Interrupted);
                }
                self.expand(prefix, &mut extensions);
            }

            if self.bytes() + size_of_val(extensions.as_slice()) > limits.bytes_max
                || self.trail.len() >= limits.entries_max
            {
                return Err(UnknownReason::MemoryBound);
            }

            if extensions.is_empty() {
                let best = &self.prefixes[0];
                let upcoming = (best.next..self.increments.required_count).take(best.open.len());
                let suspects = best
                    .open
                    .iter()
                    .copied()
                    .chain(upcoming)
                    .chain(self.increments.limiting(best.next));
                return Ok(Progress::Stuck(suspects.collect()));
            }

            self.select(&mut extensions);
        }
    }

    /// Backtracks to a checkpoint and widens the beam. Returns the number of retries at this level.
    pub(super) fn widen(&mut self) -> u32 {
        self.stuck_level = self.stuck_level.max(self.level);
        self.retries += 1;

        let target = self.level.saturating_sub(STRIDE << (self.retries - 1));
        while self.saved.len() > 1 && self.saved.back().is_some_and(|it| it.level > target) {
            self.saved.pop_back();
        }
        if let Some(saved) = self.saved.pop_back() {
            (self.level, self.prefixes) = (saved.level, saved.prefixes);
            self.trail.truncate(saved.trail_length);
        }
        self.retries
    }

    fn save(&mut self) {
        if self.level > self.stuck_level + STRIDE {
            self.retries = 0;
        }
        if self.level.is_multiple_of(STRIDE) {
            if self.saved.len() == CHECKPOINTS_MAX {
                self.saved.pop_front();
            }
            let (level, prefixes) = (self.level, self.prefixes.clone());
            self.saved.push_back(Checkpoint { level, prefixes, trail_length: self.trail.len() });
        }
    }

    /// Lists the extensions of a prefix, with an estimate of their costs.
    fn expand(&mut self, index: usize, extensions: &mut Vec<Extension>) {
        self.expansions += 1;
        let (increments, prefix) = (self.increments, &self.prefixes[index]);
        let is_read = |item: &usize| increments.items[*item].effect.is_read();
        let reads: Vec<usize> = prefix.open.iter().copied().filter(is_read).collect();
        let ceiling = prefix.ceiling(increments);
        let mut vector = prefix.vector.clone();

        for update in prefix.open.iter().chain(&prefix.spare).copied() {
            let effect = &increments.items[update].effect;
            let tried =
                core::mem::replace(&mut self.tried[increments.classes[update]], self.expansions);
            if tried == self.expansions || effect.is_read() || !effect.fits(&prefix.vector) {
                continue;
            }

            vector.copy_from_slice(&prefix.vector);
            effect.changes.iter().for_each(|(entry, change)| vector[*entry] += change);
            let is_optional = update >= increments.required_count;
            if vector[0] > ceiling.entry
                || (is_optional && prefix.optional_sum + effect.change(0) > ceiling.optional)
            {
                continue;
            }

            let mut cost = prefix.cost + prefix.cost_of(increments, update);
            let mut hash = prefix.hash ^ hash_of(update);
            let (mut nearest, mut urgent) = (None, None);
            for read in &reads {
                let effect = &increments.items[*read].effect;
                let distance = effect.distance(&vector);
                if distance == 0 {
                    cost -= READ_GAIN;
                    hash ^= hash_of(*read);
                } else if effect.bounds.len() == increments.entries_count {
                    cost +=
                        (prefix.updates + READ_DUE - increments.ranks[*read]).max(0) * OVERDUE_COST;
                    nearest = Some(distance.min(nearest.unwrap_or(distance)));
                    urgent = urgent.or(Some(distance));
                }
            }

            let weigh = |distance: Option<i64>, weight: i64| {
                distance.unwrap_or(self.unit).min(self.unit * UNITS_MAX) * weight / self.unit
            };
            cost += weigh(nearest, NEAREST_COST) + weigh(urgent, URGENT_COST);
            extensions.push(Extension { cost, hash, prefix: index, update });
        }
    }

    /// Builds the next level from the cheapest extensions.
    fn select(&mut self, extensions: &mut [Extension]) {
        let width = WIDTH * WIDENING.pow(self.retries);
        extensions.sort_unstable();

        let mut seen = BTreeSet::new();
        let mut prefixes = Vec::new();
        for extension in extensions.iter().filter(|it| seen.insert(it.hash)).take(width) {
            let mut prefix = self.prefixes[extension.prefix].clone();
            prefix.extend(self.increments, extension.update, &mut |_| {});
            self.trail.push((extension.update, prefix.last));
            prefix.last = self.trail.len() - 1;
            prefixes.push(prefix);
        }

        self.prefixes = prefixes;
        self.level += 1;
    }

    /// Reconstructs the order, including reads, that ends at trail index `last`.
    fn order(&self, mut last: usize) -> Vec<usize> {
        let mut updates = Vec::new();
        while let Some((update, before)) = self.trail.get(last) {
            updates.push(*update);
            last = *before;
        }

        let mut order = Vec::new();
        let mut prefix = Prefix::empty(self.increments, &mut |item| order.push(item));
        for update in updates.into_iter().rev() {
            prefix.extend(self.increments, update, &mut |item| order.push(item));
        }
        order
    }

    fn bytes(&self) -> usize {
        let saved: usize = self.saved.iter().map(|it| it.prefixes.len()).sum();
        let words = self.increments.entries_count + self.prefixes[0].open.len() + SPARE_MAX;
        let each = size_of::<Prefix>() + 2 * words * size_of::<usize>();
        (saved + 2 * self.prefixes.len()) * each + size_of_val(self.trail.as_slice())
    }
}

impl Prefix {
    /// Creates the initial prefix, which has no updates. Calls `placed` for each read that matches
    /// the initial state.
    fn empty(increments: &Increments, placed: &mut dyn FnMut(usize)) -> Self {
        let mut prefix = Self {
            vector: vec![0; increments.entries_count],
            open: Vec::new(),
            spare: Vec::new(),
            next: 0,
            next_optional: increments.required_count,
            updates: 0,
            optional_sum: 0,
            cost: 0,
            hash: 0,
            last: ROOT,
        };
        prefix.place_reads(increments, placed);
        prefix
    }

    /// Places an update, and then the reads that match the new state.
    fn extend(&mut self, increments: &Increments, update: usize, placed: &mut dyn FnMut(usize)) {
        self.cost += self.cost_of(increments, update);
        self.hash ^= hash_of(update);
        for (entry, change) in &increments.items[update].effect.changes {
            self.vector[*entry] += change;
        }

        let is_required = update < increments.required_count;
        self.updates += i64::from(is_required);
        self.optional_sum +=
            if is_required { 0 } else { increments.items[update].effect.change(0) };
        if is_required { &mut self.open } else { &mut self.spare }.retain(|it| *it != update);

        placed(update);
        self.place_reads(increments, placed);
    }

    fn place_reads(&mut self, increments: &Increments, placed: &mut dyn FnMut(usize)) {
        loop {
            self.admit(increments);
            let count = self.open.len();
            self.open.retain(|item| {
                let effect = &increments.items[*item].effect;
                let fits = effect.is_read() && effect.fits(&self.vector);
                if fits {
                    self.cost -= READ_GAIN;
                    self.hash ^= hash_of(*item);
                    placed(*item);
                }
                !fits
            });
            if self.open.len() == count {
                return;
            }
        }
    }

    /// Admits the operations that were called before the earliest return of an unplaced operation.
    fn admit(&mut self, increments: &Increments) {
        let is_called = |item: &&Item, open: &[usize]| {
            open.first().is_none_or(|first| item.call <= increments.items[*first].end)
        };
        while let Some(item) =
            increments.required().get(self.next).filter(|it| is_called(it, &self.open))
        {
            let index = self.open.partition_point(|other| increments.items[*other].end <= item.end);
            self.open.insert(index, self.next);
            self.next += 1;
        }

        while increments.items.get(self.next_optional).is_some_and(|it| is_called(&it, &self.open))
        {
            if self.spare.len() == SPARE_MAX {
                self.spare.remove(0);
            }
            self.spare.push(self.next_optional);
            self.next_optional += 1;
        }
    }

    fn cost_of(&self, increments: &Increments, update: usize) -> i64 {
        let early = increments.ranks[update] - self.updates;
        if update < increments.required_count {
            return early * DISORDER_COST;
        }
        let cost =
            if increments.ceilings.is_empty() { OPTIONAL_COST } else { RISING_OPTIONAL_COST };
        cost + ((-early).clamp(AGES.0, AGES.1) - AGES.0) * AGE_COST
    }

    /// Returns the upper bounds past which an unplaced read can no longer be satisfied.
    fn ceiling(&self, increments: &Increments) -> Ceiling {
        let Some(later) = increments.ceilings.get(self.next) else {
            return Ceiling::NONE;
        };
        let reads =
            self.open.iter().map(|it| &increments.items[*it].effect).filter(|it| it.is_read());
        let entry = reads.flat_map(|it| &it.bounds).map(|it| it.high).fold(later.entry, i64::min);
        Ceiling { entry, ..*later }
    }
}

/// The Zobrist hash of an item (Zobrist 1970). A set is hashed as the XOR of its items' hashes.
const fn hash_of(item: usize) -> u64 {
    let word = (item as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let word = (word ^ (word >> 32)).wrapping_mul(0xd6e8_feb8_6659_fd93);
    word ^ (word >> 32)
}
