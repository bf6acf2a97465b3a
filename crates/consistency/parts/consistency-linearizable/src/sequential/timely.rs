//! Search for a sequentially consistent order in which only reads depart from real time.
//!
//! This suits a store with a single write log and stale reads. It needs no reads-from relation: a
//! read is matched with the first write of its value that its process reaches. The search is
//! incomplete, so failing to find an order proves nothing.
//!
//! The state is a prefix of the order, and an access (a read or write) is *placed* once it is in
//! the prefix. The *horizon* is the earliest return of a completed access that is not placed. A
//! *move* places a write that was called before the horizon, and then every read that the new state
//! explains. The search is depth-first over the moves, with these reductions:
//!
//! - a move fails if it overwrites a value that an unplaced read needs, and that no later write can
//!   supply in time;
//! - a *safe* move, which cannot block any other access, is made without trying alternatives;
//! - failed states are remembered by their hash. A collision can make the search miss an order,
//!   but never accept an invalid one.
//!
//! Invariant: the prefix respects program order and explains each of its reads.

use alloc::{collections::BTreeSet, vec, vec::Vec};
use core::hash::Hasher as _;

use super::{
    budget::Budget,
    graph::{Access, NONE},
};
use crate::{UnknownReason, intern::Mixer};

/// The maximum number of steps without progress of the horizon. A wrong move fails quickly, because
/// the horizon soon passes the competing writes.
const STALL_STEPS_MAX: u64 = 1 << 22;

/// Capacity of the cache of failed states. It is cleared when full, because old entries lie behind
/// the horizon.
const FAILED_MAX: usize = 1 << 18;

/// Upper bounds on the memory of an access, and of a failed state.
const ACCESS_BYTES: usize = 192;
const FAILED_BYTES: usize = 24;

/// The values that an access reads and writes. A *version* is the ID of a key-value pair.
#[derive(Clone, Copy, Debug)]
pub(super) struct Effect {
    /// A version, or [`NONE`].
    pub(super) read: u32,
    pub(super) written: u32,
    /// For an indeterminate write, the position at which it timed out. All other accesses are
    /// *required*.
    pub(super) timeout: Option<u64>,
}

/// How long an indeterminate write of a repeated value may take effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Timeouts {
    /// Until its timeout. Otherwise it can mask a wrong move, which then fails only much later.
    Expire,
    /// Indefinitely.
    Linger,
}

/// Finds a valid order of the accesses. `initial` lists `(key, initial version)` pairs.
///
/// # Errors
/// [`UnknownReason::StepBound`] if no order is found, or any error from the budget.
pub(super) fn search(
    accesses: &[Access],
    effects: &[Effect],
    initial: &[(u32, u32)],
    timeouts: Timeouts,
    budget: &mut Budget<'_>,
) -> Result<Vec<u32>, UnknownReason> {
    let failed_max = accesses.len().saturating_mul(256).min(FAILED_MAX);
    budget.reserve_entry(accesses.len() * ACCESS_BYTES + failed_max * FAILED_BYTES)?;
    let mut state = State::new(accesses, effects, initial, timeouts);
    let mut failed = BTreeSet::new();
    let mut path = vec![state.frame()];
    let mut furthest = state.returned;
    let mut steps_at_furthest = 0;

    while state.returned < state.by_return.len() {
        let Some(frame) = path.last_mut() else {
            return Err(UnknownReason::StepBound);
        };
        state.return_to(frame);
        let next = state.next_move(frame);
        budget.spend(1 + core::mem::take(&mut state.steps))?;

        match next {
            None => {
                if failed.len() == failed_max {
                    failed.clear();
                }
                failed.insert(state.hash);
                path.pop();
            }
            Some(write) => {
                if state.make_move(write, frame) && !failed.contains(&state.hash) {
                    path.push(state.frame());
                }
            }
        }

        if state.returned > furthest {
            furthest = state.returned;
            steps_at_furthest = budget.steps();
        } else if budget.steps() - steps_at_furthest > STALL_STEPS_MAX {
            return Err(UnknownReason::StepBound);
        }
    }
    Ok(state.prefix.iter().map(|placed| placed.access).collect())
}

/// A state on the path of the search.
struct Frame {
    prefix_length: usize,
    returned: usize,
    /// The number of its moves that were tried.
    tried: usize,
    /// Whether the last move tried was safe, so that no alternatives need to be tried.
    is_done: bool,
}

#[derive(Clone, Copy)]
struct Placed {
    access: u32,
    version_before: u32,
}

/// A set of accesses, grouped by version or key, and sorted by position within each group.
#[derive(Default)]
struct Index(BTreeSet<(u32, u64, u32)>);

impl Index {
    fn set(&mut self, group: u32, position: u64, access: u32, is_member: bool) {
        if is_member {
            self.0.insert((group, position, access));
        } else {
            self.0.remove(&(group, position, access));
        }
    }

    /// The members of a group up to this position, with their positions.
    fn until(&self, group: u32, last: u64) -> impl DoubleEndedIterator<Item = (u64, u32)> {
        let members = self.0.range((group, 0, 0)..=(group, last, u32::MAX));
        members.map(|(_, position, access)| (*position, *access))
    }

    fn first(&self, group: u32) -> Option<(u64, u32)> {
        self.until(group, u64::MAX).next()
    }
}

/// The groups of [`State::ready`].
const REQUIRED: u32 = 0;
const OPTIONAL: u32 = 1;

struct State<'a> {
    accesses: &'a [Access],
    effects: &'a [Effect],
    /// The previous and next required access in program order, or [`NONE`].
    previous: Vec<u32>,
    next: Vec<u32>,
    /// For each access, the last horizon at which it can be placed.
    expiry: Vec<u64>,
    /// For each access, whether every order must explain its read.
    must_read: Vec<bool>,
    /// The required accesses sorted by return, and the length of the placed prefix of that list.
    by_return: Vec<u32>,
    returned: usize,

    prefix: Vec<Placed>,
    is_placed: Vec<bool>,
    /// The current version of each key.
    versions: Vec<u32>,
    /// The hash of the placed accesses and the current versions.
    hash: u64,

    /// The unplaced reads by version and return.
    readers: Index,
    /// The unplaced writes by version and call, and by key and call.
    sources: Index,
    writes_by_key: Index,
    /// The pure reads that are next in their process, by version.
    waiting: Index,
    /// By call: the required writes that are next in their process, and the unplaced indeterminate
    /// ones.
    ready: Index,
    /// The steps since the budget was last charged.
    steps: u64,
}

impl<'a> State<'a> {
    fn new(
        accesses: &'a [Access],
        effects: &'a [Effect],
        initial: &[(u32, u32)],
        timeouts: Timeouts,
    ) -> Self {
        let count = accesses.len();
        let keys_count = accesses.iter().map(|access| access.key as usize + 1).max().unwrap_or(0);
        let mut state = Self {
            accesses,
            effects,
            previous: vec![NONE; count],
            next: vec![NONE; count],
            expiry: vec![u64::MAX; count],
            must_read: vec![false; count],
            by_return: Vec::new(),
            returned: 0,
            prefix: Vec::with_capacity(count),
            is_placed: vec![false; count],
            versions: vec![NONE; keys_count],
            hash: 0,
            readers: Index::default(),
            sources: Index::default(),
            writes_by_key: Index::default(),
            waiting: Index::default(),
            ready: Index::default(),
            steps: 0,
        };
        for (key, version) in initial {
            state.versions[*key as usize] = *version;
        }

        let firsts = state.link_processes();
        state.list_accesses(timeouts);
        for first in firsts {
            state.set_front(first, true);
            state.place_reads(first);
        }
        state.advance_horizon();
        state
    }

    /// Links the required accesses of each process, and returns the first of each.
    fn link_processes(&mut self) -> Vec<u32> {
        let mut firsts = Vec::new();
        let mut last: Option<(u32, u32)> = None;
        for (index, (access, effect)) in (0..).zip(self.accesses.iter().zip(self.effects)) {
            let previous = last.filter(|(process, _)| *process == access.process).map(|it| it.1);
            self.previous[index as usize] = previous.unwrap_or(NONE);
            if effect.timeout.is_some() {
                continue;
            }

            match previous {
                Some(previous) => self.next[previous as usize] = index,
                None => firsts.push(index),
            }
            last = Some((access.process, index));
            self.by_return.push(index);
        }

        let accesses = self.accesses;
        self.by_return.sort_unstable_by_key(|index| accesses[*index as usize].end);
        firsts
    }

    /// Indexes all accesses, except indeterminate writes whose value is never read.
    fn list_accesses(&mut self, timeouts: Timeouts) {
        /// How one version is used.
        #[derive(Clone, Copy, Default)]
        struct Uses {
            writers: u32,
            is_read: bool,
            is_required: bool,
        }

        // Each access names at most two versions.
        let mut uses = vec![Uses::default(); 2 * self.effects.len()];
        for version in self.versions.iter().chain(self.effects.iter().map(|it| &it.written)) {
            if let Some(uses) = uses.get_mut(*version as usize) {
                uses.writers += 1;
            }
        }
        for effect in self.effects.iter().filter(|effect| effect.read != NONE) {
            uses[effect.read as usize].is_read = true;
            uses[effect.read as usize].is_required |= effect.timeout.is_none();
        }

        for (index, effect) in self.effects.iter().enumerate() {
            self.must_read[index] = effect.read != NONE;
            if let Some(timeout) = effect.timeout {
                let uses = uses[effect.written as usize];
                if !uses.is_read {
                    continue;
                }
                self.must_read[index] &= uses.is_required && uses.writers == 1;
                if timeouts == Timeouts::Expire && uses.writers > 1 {
                    self.expiry[index] = timeout;
                }
            }
            self.set_unplaced(index as u32, true);
        }
    }

    const fn frame(&self) -> Frame {
        Frame {
            prefix_length: self.prefix.len(),
            returned: self.returned,
            tried: 0,
            is_done: false,
        }
    }

    fn horizon(&self) -> u64 {
        let first = self.by_return.get(self.returned);
        first.map_or(u64::MAX, |access| self.accesses[*access as usize].end)
    }

    /// The next write to try in the state of this frame: a safe one, or else the required ones by
    /// return, and then the indeterminate ones by call.
    fn next_move(&mut self, frame: &mut Frame) -> Option<u32> {
        if frame.is_done {
            return None;
        }
        let mut required = self.moves(REQUIRED);
        let is_safe =
            |write: &u32| self.is_safe_for_readers(*write) && self.is_safe_for_writes(*write);
        if let Some(write) = required.iter().copied().find(is_safe) {
            frame.is_done = true;
            return Some(write);
        }

        let index = frame.tried;
        frame.tried += 1;
        required.sort_unstable_by_key(|write| self.accesses[*write as usize].end);
        match required.get(index) {
            Some(write) => Some(*write),
            None => self.moves(OPTIONAL).get(index - required.len()).copied(),
        }
    }

    /// Returns the writes of `group` that can be placed now. Indeterminate writes are deduplicated
    /// by value.
    fn moves(&mut self, group: u32) -> Vec<u32> {
        let horizon = self.horizon();
        let mut moves: Vec<u32> = Vec::new();
        for (_, write) in self.ready.until(group, horizon) {
            self.steps += 1;
            let index = write as usize;
            let Effect { read, written, .. } = self.effects[index];
            let version = self.versions[self.accesses[index].key as usize];

            let is_possible = (read == NONE || read == version)
                && self.expiry[index] >= horizon
                && self.is_placed.get(self.previous[index] as usize) != Some(&false);
            let is_useless = || {
                written == version
                    || moves.iter().any(|other| self.effects[*other as usize].written == written)
            };
            if is_possible && (group == REQUIRED || !is_useless()) {
                moves.push(write);
            }
        }
        moves
    }

    /// Whether this is a blind write over a value that no unplaced access reads.
    fn is_safe_for_readers(&self, write: u32) -> bool {
        let version = self.versions[self.accesses[write as usize].key as usize];
        self.effects[write as usize].read == NONE && self.readers.first(version).is_none()
    }

    /// Whether no order needs another write of the key before this one: its value is not read any
    /// more, or no other write was called in time.
    fn is_safe_for_writes(&self, write: u32) -> bool {
        let Access { key, end, .. } = self.accesses[write as usize];
        let mut writes_by_key = self.writes_by_key.until(key, end).rev();
        self.readers.first(self.effects[write as usize].written).is_none()
            || !writes_by_key
                .any(|(_, other)| other != write && self.expiry[other as usize] >= self.horizon())
    }

    /// Places a write and the reads that it enables. Returns `false` if the prefix cannot be
    /// completed.
    fn make_move(&mut self, write: u32, frame: &mut Frame) -> bool {
        let replaced = self.versions[self.accesses[write as usize].key as usize];
        let Effect { written, timeout, .. } = self.effects[write as usize];
        let is_safe_for_readers = self.is_safe_for_readers(write);
        self.place(write);
        if replaced != written && self.is_lost(replaced) {
            return false;
        }

        self.place_reads(self.next[write as usize]);
        while let Some((_, read)) = self.waiting.first(written) {
            self.place_reads(read);
        }
        self.advance_horizon();
        frame.is_done |=
            timeout.is_none() && is_safe_for_readers && self.readers.first(written).is_none();
        true
    }

    /// Whether a read needs this version before any unplaced write of it is called.
    fn is_lost(&self, version: u32) -> bool {
        self.readers.first(version).is_some_and(|(end, _)| {
            let mut sources = self.sources.until(version, end).rev();
            !sources.any(|(_, source)| self.expiry[source as usize] >= self.horizon())
        })
    }

    /// Places the pure reads of a process from this one on, as long as the state explains them.
    fn place_reads(&mut self, mut index: u32) {
        while let Some(access) = self.accesses.get(index as usize)
            && !access.is_write
            && self.effects[index as usize].read == self.versions[access.key as usize]
        {
            self.place(index);
            index = self.next[index as usize];
        }
    }

    fn advance_horizon(&mut self) {
        while self.by_return.get(self.returned).is_some_and(|it| self.is_placed[*it as usize]) {
            self.returned += 1;
        }
    }

    fn place(&mut self, index: u32) {
        let access = self.accesses[index as usize];
        self.prefix
            .push(Placed { access: index, version_before: self.versions[access.key as usize] });
        if access.is_write {
            self.set_version(access.key, self.effects[index as usize].written);
        }
        self.set_placed(index, true);
    }

    fn return_to(&mut self, frame: &Frame) {
        while self.prefix.len() > frame.prefix_length
            && let Some(Placed { access, version_before }) = self.prefix.pop()
        {
            self.set_version(self.accesses[access as usize].key, version_before);
            self.set_placed(access, false);
        }
        self.returned = frame.returned;
    }

    fn set_version(&mut self, key: u32, version: u32) {
        let before = core::mem::replace(&mut self.versions[key as usize], version);
        self.hash ^= digest(key, before) ^ digest(key, version);
    }

    fn set_placed(&mut self, index: u32, is_placed: bool) {
        self.steps += 1;
        self.is_placed[index as usize] = is_placed;
        self.hash ^= digest(NONE, index);
        self.set_unplaced(index, !is_placed);
        if self.effects[index as usize].timeout.is_none() {
            self.set_front(index, !is_placed);
            self.set_front(self.next[index as usize], is_placed);
        }
    }

    /// Adds an access to the indexes of unplaced accesses, or removes it.
    fn set_unplaced(&mut self, index: u32, is_member: bool) {
        let Access { key, call, end, is_write, .. } = self.accesses[index as usize];
        let Effect { read, written, timeout } = self.effects[index as usize];

        if self.must_read[index as usize] {
            self.readers.set(read, end, index, is_member);
        }
        if is_write {
            self.sources.set(written, call, index, is_member);
            self.writes_by_key.set(key, call, index, is_member);
        }
        if timeout.is_some() {
            self.ready.set(OPTIONAL, call, index, is_member);
        }
    }

    /// Marks or unmarks a required access as the next of its process. [`NONE`] is ignored.
    fn set_front(&mut self, index: u32, is_member: bool) {
        match self.accesses.get(index as usize) {
            Some(access) if access.is_write => {
                self.ready.set(REQUIRED, access.call, index, is_member)
            }
            Some(_) => self.waiting.set(self.effects[index as usize].read, 0, index, is_member),
            None => {}
        }
    }
}

/// Hashes two integers. Mixes twice, because the results are combined by XOR.
fn digest(high: u32, low: u32) -> u64 {
    let mix = |word: u64| {
        let mut mixer = Mixer::default();
        mixer.add(word);
        mixer.finish()
    };
    mix(mix(u64::from(high) << 32 | u64::from(low)).rotate_left(32))
}
