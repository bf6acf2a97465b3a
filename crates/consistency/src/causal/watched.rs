//! Memory bound for the causal consistency and causal convergence checkers. A write *covers* the
//! versions that it directly overwrites in causal order; this module tracks the versions for which
//! that relation is still needed.
//!
//! With many sessions and few keys, a write covers hundreds of concurrent versions, and few of them
//! are read again. A version is *watched* from its write until its last reader and `margin` further
//! writes of its key have been visited.

use alloc::{vec, vec::Vec};

use super::{graph::Graph, order::NONE};

/// A watched version, with the chain and the position of its write.
#[derive(Clone, Copy, Debug)]
pub(super) struct Watch {
    pub(super) version: u32,
    pub(super) chain: u32,
    pub(super) position: u32,
}

pub(super) struct Watched {
    /// The watched versions of each key, excluding the initial one. `indices` holds each version's
    /// index in its list.
    lists: Vec<Vec<Watch>>,
    indices: Vec<u32>,
    /// The reference count of each version: one per unvisited reader, plus one until `margin`
    /// further writes have been visited.
    ref_counts: Vec<u32>,
}

impl Watched {
    pub(super) fn new(graph: &Graph) -> Self {
        let mut ref_counts = vec![0; graph.versions_count()];
        for (key, source) in (0..graph.nodes.len() as u32).filter_map(|node| graph.read(node)) {
            ref_counts[graph.version(key, source) as usize] += 1;
        }
        Self {
            lists: vec![Vec::new(); graph.keys_count],
            indices: vec![NONE; ref_counts.len()],
            ref_counts,
        }
    }

    /// Starts watching a version. It holds one extra reference until `margin` further writes have
    /// been visited.
    pub(super) fn add(&mut self, key: u32, watch: Watch) {
        let list = &mut self.lists[key as usize];
        self.ref_counts[watch.version as usize] += 1;
        self.indices[watch.version as usize] = list.len() as u32;
        list.push(watch);
    }

    /// Releases one reference to a version.
    pub(super) fn release(&mut self, key: u32, version: u32) {
        self.ref_counts[version as usize] -= 1;
        let index = self.indices[version as usize];
        if !self.has(version) && index != NONE {
            let list = &mut self.lists[key as usize];
            list.swap_remove(index as usize);
            if let Some(moved) = list.get(index as usize) {
                self.indices[moved.version as usize] = index;
            }
        }
    }

    pub(super) fn of(&self, key: u32) -> &[Watch] {
        &self.lists[key as usize]
    }

    pub(super) fn has(&self, version: u32) -> bool {
        self.ref_counts[version as usize] > 0
    }

    pub(super) const fn bytes(&self) -> usize {
        self.ref_counts.len() * (2 * size_of::<u32>() + size_of::<Watch>())
    }
}
