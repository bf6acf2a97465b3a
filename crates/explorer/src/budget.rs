//! Budgets: how many more faults, timeouts and pauses can occur on a path.
//!
//! A state stores all budgets as one interned ID, because few combinations occur.

use crate::interner::Interner;

/// An event that may occur a bounded number of times on a path.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cost {
    Wake,
    Loss,
    Repeat,
    Crash,
    Pause,
}

const COSTS: usize = 5;

/// The remaining amount of each budget.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Remaining([u8; COSTS]);

impl Remaining {
    pub(crate) const fn set(&mut self, cost: Cost, times: u8) {
        self.0[cost as usize] = times;
    }

    pub(crate) const fn has(&self, cost: Cost) -> bool {
        self.0[cost as usize] > 0
    }
}

/// The interned combinations of budgets.
#[derive(Debug)]
pub(crate) struct Budgets {
    all: Interner<Remaining>,
    /// Caches the result of `spend`, indexed by budget ID and kind of event.
    after: Vec<[Option<u32>; COSTS]>,
}

impl Budgets {
    pub(crate) fn new() -> Self {
        Self { all: Interner::new(), after: Vec::new() }
    }

    pub(crate) fn intern(&mut self, remaining: Remaining) -> u32 {
        let id = self.all.intern(remaining);
        self.after.resize(self.all.len(), [None; COSTS]);
        id
    }

    pub(crate) fn remaining(&self, id: u32) -> Remaining {
        self.all[id]
    }

    /// Deducts one event from the budgets with this ID, and returns the ID of the result.
    pub(crate) fn spend(&mut self, id: u32, cost: Cost) -> u32 {
        if let Some(after) = self.after[id as usize][cost as usize] {
            return after;
        }

        let mut remaining = self.all[id];
        remaining.0[cost as usize] = remaining.0[cost as usize].saturating_sub(1);
        let after = self.intern(remaining);
        self.after[id as usize][cost as usize] = Some(after);
        after
    }
}
