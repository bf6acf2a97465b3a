//! Version order of a register whose writers are all read-modify-write transactions.
//!
//! Under snapshot isolation and above, a writer that read version v of its key installs the next
//! version after v: any writer in between would have to be in its snapshot. If this links all
//! writers of a key, starting from the initial version, the version order is known, as for a list
//! (the "mini-transactions" of Huang and others 2025 are all of this kind). A single writer is
//! ordered at any level.

use alloc::{vec, vec::Vec};

use crate::{
    Consistency,
    transactions::facts::{Facts, NONE, at, put},
};

/// Orders the writers of each register whose version order is determined. O(reads log writers).
pub(crate) fn order_registers(facts: &mut Facts<'_>, level: Consistency) {
    for key in facts.keys() {
        let is_list = facts.is_list(key);
        let count = facts.writers(key).len();
        if is_list || count == 0 {
            continue;
        }

        if count == 1 {
            facts.ordered[key as usize] = 1;
        } else if !matches!(
            level,
            Consistency::StrongSessionPrefix | Consistency::StrongReadCommitted
        ) && let Some(order) = chain(facts, key)
        {
            reorder(facts, key, &order);
        }
    }
}

/// The indices of all writers, ordered so that each replaces the previous one.
fn chain(facts: &Facts<'_>, key: u32) -> Option<Vec<u32>> {
    let writers = facts.writers(key);
    // The successor of each version, starting with the initial version.
    let mut successors = vec![NONE; writers.len().saturating_add(1)];
    for read in facts.reads.row(key) {
        if let Ok(index) = writers.binary_search(&read.reader) {
            // `NONE` wraps to zero, the slot of the initial version.
            let successor = successors.get_mut(read.version.wrapping_add(1) as usize)?;
            if *successor != NONE {
                return None;
            }
            *successor = index as u32;
        }
    }

    let mut order = Vec::with_capacity(writers.len());
    let mut version = NONE;
    while order.len() < writers.len() {
        version = at(&successors, version.wrapping_add(1));
        if version == NONE {
            return None;
        }
        order.push(version);
    }
    Some(order)
}

fn reorder(facts: &mut Facts<'_>, key: u32, order: &[u32]) {
    let old = facts.writers(key).to_vec();
    let start = facts.starts[key as usize];
    let mut new_indices = vec![NONE; old.len()];
    for (index, number) in (0_u32..).zip(order) {
        put(&mut new_indices, *number, index);
        put(&mut facts.writers, start.wrapping_add(index), at(&old, *number));
    }

    for read in facts.reads.row_mut(key) {
        read.version = at(&new_indices, read.version);
    }
    facts.ordered[key as usize] = order.len() as u32;
}
