//! A pool that reuses the allocations of received clocks.

use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use clocks::VectorClock;

/// A small pool of reusable clocks. It is not part of the process state, so all pools compare
/// equal, and a clone is empty.
#[derive(Debug, Default)]
pub(crate) struct ClockPool {
    clocks: Vec<VectorClock>,
    clocks_max: usize,
}

impl ClockPool {
    pub(crate) const fn new(clocks_max: usize) -> Self {
        Self { clocks: Vec::new(), clocks_max }
    }

    pub(crate) fn recycle(&mut self, clock: VectorClock) {
        if self.clocks.len() < self.clocks_max {
            self.clocks.push(clock);
        }
    }

    /// Copies `clock`, reusing the allocation of a pooled clock of the same width if possible.
    pub(crate) fn copy(&mut self, clock: &VectorClock) -> VectorClock {
        let Some(mut copy) = self.clocks.pop() else {
            return clock.clone();
        };
        copy.clone_from(clock);
        copy
    }
}

impl Clone for ClockPool {
    fn clone(&self) -> Self {
        Self::new(self.clocks_max)
    }
}

impl PartialEq for ClockPool {
    fn eq(&self, _other: &Self) -> bool {
        true
    }
}

impl Eq for ClockPool {}

impl Hash for ClockPool {
    fn hash<H: Hasher>(&self, _state: &mut H) {}
}
