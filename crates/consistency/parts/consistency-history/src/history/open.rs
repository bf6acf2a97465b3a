//! Table of the open operation of each process.

use alloc::{collections::BTreeMap, vec::Vec};

use crate::ProcessId;

/// Process IDs below this limit index a vector. Most files have no larger ones.
const DENSE_MAX: u64 = 1 << 16;

/// Maps each process to the number of its open operation.
#[derive(Debug, Default)]
pub(super) struct Open {
    /// The operation number plus one, or 0 if the process is idle.
    dense: Vec<u32>,
    sparse: BTreeMap<ProcessId, u32>,
}

impl Open {
    /// Opens an operation. Returns the previously open operation, if any.
    #[inline]
    pub(super) fn insert(&mut self, process: ProcessId, number: u32) -> Option<u32> {
        if process.0 >= DENSE_MAX {
            return self.sparse.insert(process, number);
        }

        let index = process.0 as usize;
        if index >= self.dense.len() {
            self.dense.resize(index.saturating_add(1), 0);
        }
        let slot = self.dense.get_mut(index)?;
        core::mem::replace(slot, number.wrapping_add(1)).checked_sub(1)
    }

    /// Closes the call of this process.
    #[inline]
    pub(super) fn remove(&mut self, process: ProcessId) -> Option<u32> {
        if process.0 >= DENSE_MAX {
            return self.sparse.remove(&process);
        }
        let slot = self.dense.get_mut(process.0 as usize)?;
        core::mem::take(slot).checked_sub(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tracks_small_and_large_process_ids() {
        let mut open = Open::default();
        for process in [0, 7, DENSE_MAX - 1, DENSE_MAX, u64::MAX].map(ProcessId) {
            assert_eq!(open.insert(process, 3), None);
            assert_eq!(open.insert(process, 4), Some(3));
            assert_eq!(open.remove(process), Some(4));
            assert_eq!(open.remove(process), None);
        }
    }
}
