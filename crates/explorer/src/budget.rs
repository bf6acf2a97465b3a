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

/// What is left of each budget.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Left([u8; COSTS]);

impl Left {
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
    all: Interner<Left>,
    /// A cache of the ID after each kind of event.
    after: Vec<[Option<u32>; COSTS]>,
}

impl Budgets {
    pub(crate) fn new() -> Self {
        Self { all: Interner::new(), after: Vec::new() }
    }

    pub(crate) fn number(&mut self, left: Left) -> u32 {
        let number = self.all.number(left);
        self.after.resize(self.all.len(), [None; COSTS]);
        number
    }

    pub(crate) fn left(&self, number: u32) -> Left {
        self.all[number]
    }

    /// The budgets after this has happened once more.
    pub(crate) fn spend(&mut self, number: u32, cost: Cost) -> u32 {
        if let Some(after) = self.after[number as usize][cost as usize] {
            return after;
        }
        let mut left = self.all[number];
        left.0[cost as usize] = left.0[cost as usize].saturating_sub(1);
        let after = self.number(left);
        self.after[number as usize][cost as usize] = Some(after);
        after
    }
}
