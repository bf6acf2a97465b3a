//! Counters for `INFO` and `/metrics`. They belong to one node and are no part of the replicated state.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// What this node's machine has done since the node started.
#[derive(Clone, Debug, Default)]
pub(crate) struct Statistics {
    pub(crate) hits: Counter,
    pub(crate) misses: Counter,
    pub(crate) evicted_keys: Counter,
    pub(crate) expired_keys: Counter,
    pub(crate) rejected_scripts: Counter,
    pub(crate) rejected_transactions: Counter,
}

/// A number that read commands can raise through a shared reference.
#[derive(Debug, Default)]
pub(crate) struct Counter(AtomicU64);

impl Clone for Counter {
    fn clone(&self) -> Self {
        Self(self.get().into())
    }
}

impl Counter {
    pub(crate) fn add(&self, count: u64) {
        self.0.store(self.get().wrapping_add(count), Relaxed);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}
