//! Table of the open operation of each process.

use alloc::{collections::BTreeMap, vec::Vec};

use crate::ProcessId;

/// Process numbers below this have a place of their own; most files have no other.
const DENSE_MAX: u64 = 1 << 16;

/// A number for each process that has an open call.
#[derive(Debug, Default)]
pub(super) struct Open {
    /// The number plus one, or 0.
    dense: Vec<u32>,
    others: BTreeMap<ProcessId, u32>,
}

impl Open {
    /// Opens a call. Returns the number of the one that was open, if any.
    #[inline]
    pub(super) fn insert(&mut self, process: ProcessId, number: u32) -> Option<u32> {
        if process.0 >= DENSE_MAX {
            return self.others.insert(process, number);
        }
        let place = process.0 as usize;
        if place >= self.dense.len() {
            self.dense.resize(place.saturating_add(1), 0);
        }
        let slot = self.dense.get_mut(place)?;
        core::mem::replace(slot, number.wrapping_add(1)).checked_sub(1)
    }

    /// Closes the call of this process.
    #[inline]
    pub(super) fn remove(&mut self, process: ProcessId) -> Option<u32> {
        if process.0 >= DENSE_MAX {
            return self.others.remove(&process);
        }
        let slot = self.dense.get_mut(process.0 as usize)?;
        core::mem::take(slot).checked_sub(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_has_one_open_call_whatever_its_number() {
        let mut open = Open::default();
        for process in [0, 7, DENSE_MAX - 1, DENSE_MAX, u64::MAX].map(ProcessId) {
            assert_eq!(open.insert(process, 3), None);
            assert_eq!(open.insert(process, 4), Some(3));
            assert_eq!(open.remove(process), Some(4));
            assert_eq!(open.remove(process), None);
        }
    }
}
