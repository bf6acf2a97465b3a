//! Work meter: the cost of the command that a script is calling, in steps.
//!
//! A step takes about as long as one Lua instruction. Every command is charged for its arguments
//! before it runs, at the rate given in the command table. Work that depends on the state is
//! charged where it is done. Outside scripts the steps have no limit, but `growth` can limit the
//! bytes that a command adds to the store and to its reply.
//!
//! # Invariants
//!
//! - *Deterministic*: a cost decides whether a script is rolled back, so it is a replicated result,
//!   and changing one needs a new cluster version. It depends only on the command and on what a
//!   snapshot preserves: never on leaf boundaries, sharing, capacity or listeners.
//! - *Charged first*: growth of the store and of the reply is charged before it is allocated.
//! - *Sticky*: after one charge has failed, all further charges of the command fail. The command
//!   may stop half-way.

#[cfg(test)]
mod cases;
#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use super::keyspace::Keyspace;
use super::values::Typed;
use super::{Done, Error};
use crate::Replies;

/// The error of a command that would exceed the rest of its script's budget. No client sees it: the
/// script is rolled back.
pub(super) const EXHAUSTED: Error = "ERR script budget exhausted";

/// The cost of advancing to the next element of a sequence.
pub(super) const VISIT: u64 = 1;
/// The cost of writing one element of a reply.
pub(super) const REPLY: u64 = 3;
/// The cost of looking up a key, or an element by name or position.
pub(super) const SEARCH: u64 = 12;
/// The cost of inserting or removing a key or an element.
pub(super) const CHANGE: u64 = 30;

/// Elements removed per step in a range deletion.
const DISCARDED_ELEMENTS: usize = 8;
/// Bytes compared or combined per step.
const SCANNED_BYTES: usize = 64;
/// Bytes copied or hashed per step.
const COPIED_BYTES: usize = 16;
/// Bytes added to the store per step. This rate bounds the memory of a script, not its time.
const GROWN_BYTES: usize = 4;
/// The bytes that an element takes in a reply, in addition to its own.
const FRAME_BYTES: usize = 6;

/// Counts the steps of one command. Read commands charge through a shared reference.
#[derive(Debug)]
pub(super) struct Meter {
    used: AtomicU64,
    limit: u64,
    /// How many more bytes the command may allocate.
    bytes_left: AtomicU64,
    lacks_bytes: AtomicBool,
}

impl Default for Meter {
    fn default() -> Self {
        Self::new(0, u64::MAX)
    }
}

/// A clone has no limit on bytes.
impl Clone for Meter {
    fn clone(&self) -> Self {
        Self::new(self.used(), self.limit)
    }
}

impl Meter {
    fn new(used: u64, limit: u64) -> Self {
        Self { used: used.into(), limit, bytes_left: u64::MAX.into(), lacks_bytes: false.into() }
    }

    /// Limits the bytes that the running command allocates from now on.
    pub(super) fn limit_bytes(&mut self, bytes: u64) {
        self.bytes_left = bytes.into();
    }

    /// Removes the limit on bytes. Returns `true` if it has aborted the command.
    pub(super) fn lift_byte_limit(&mut self) -> bool {
        self.limit_bytes(u64::MAX);
        std::mem::take(self.lacks_bytes.get_mut())
    }

    /// Starts a command that may take `limit` steps.
    pub(super) fn start(&mut self, limit: u64) {
        *self = Self::new(0, limit);
    }

    /// Ends the command and returns its cost. Above the limit, the command was aborted and must be
    /// rolled back.
    pub(super) fn finish(&mut self) -> u64 {
        std::mem::take(self).used.into_inner()
    }

    /// The steps since the start.
    pub(super) fn used(&self) -> u64 {
        self.used.load(Relaxed)
    }

    /// Charges for work that is about to be done.
    pub(super) fn charge(&self, steps: u64) -> Done {
        let used = self.used.load(Relaxed).saturating_add(steps);
        self.used.store(used, Relaxed);
        if used > self.limit || self.lacks_bytes.load(Relaxed) { Err(EXHAUSTED) } else { Ok(()) }
    }

    /// Counts bytes that are about to be allocated. If they exceed the limit, the next charge fails.
    pub(super) fn allocate(&self, bytes: u64) {
        match self.bytes_left.load(Relaxed).checked_sub(bytes) {
            Some(left) => self.bytes_left.store(left, Relaxed),
            None => self.lacks_bytes.store(true, Relaxed),
        }
    }

    /// Charges `steps` for each of `count` elements.
    pub(super) fn each(&self, count: usize, steps: u64) -> Done {
        self.charge(steps.saturating_mul(count as u64))
    }

    /// Charges for removing neighbouring elements at once, without reading them.
    pub(super) fn discard(&self, count: usize) -> Done {
        self.charge((count / DISCARDED_ELEMENTS) as u64)
    }

    /// Charges for bytes that are compared or combined.
    pub(super) fn scan(&self, bytes: usize) -> Done {
        self.charge((bytes / SCANNED_BYTES) as u64)
    }

    /// Charges for bytes that are copied or hashed.
    pub(super) fn copy(&self, bytes: usize) -> Done {
        self.charge((bytes / COPIED_BYTES) as u64)
    }

    /// Charges for bytes that are added to the store.
    pub(super) fn grow(&self, bytes: usize) -> Done {
        self.allocate(bytes as u64);
        self.charge((bytes / GROWN_BYTES) as u64)
    }

    /// Charges `steps` for an element whose bytes are copied or hashed.
    pub(super) fn element(&self, steps: u64, element: &[u8]) -> Done {
        self.charge(steps + (element.len() / COPIED_BYTES) as u64)
    }

    /// Charges `steps` for an element that is added to a new value.
    pub(super) fn insert(&self, steps: u64, element: &[u8]) -> Done {
        self.allocate(element.len() as u64);
        self.charge(steps + (element.len() / GROWN_BYTES) as u64)
    }

    /// Charges for a string, and writes it to the reply.
    pub(super) fn bulk(&self, bytes: &[u8], out: &mut Replies<'_>) -> Done {
        self.allocate((FRAME_BYTES + bytes.len()) as u64);
        self.element(REPLY, bytes).map(|()| out.bulk(bytes))
    }

    /// Charges for a string or a null, and writes it to the reply.
    pub(super) fn optional(&self, bytes: Option<&[u8]>, out: &mut Replies<'_>) -> Done {
        self.allocate((FRAME_BYTES + bytes.map_or(0, <[u8]>::len)) as u64);
        self.element(REPLY, bytes.unwrap_or_default()).map(|()| out.optional(bytes))
    }
}

impl Keyspace {
    /// Charges for extending the string of a key to `len` bytes.
    pub(super) fn charge_growth(&self, key: &[u8], len: usize) -> Done {
        self.text(key)
            .map_or(Ok(()), |text| self.meter.grow(len.saturating_sub(text.map_or(0, <[u8]>::len))))
    }

    /// [`change_if`](Self::change_if) for a change that charges as it goes, and fails only when the
    /// budget is exhausted.
    pub(super) fn change_metered<T: Typed, R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(&mut T, &Meter) -> Result<(R, bool), Error>,
    ) -> Result<R, Error> {
        let meter = self.meter.clone();
        let before = meter.used();
        let result = self.change_if(key, |value| match change(value, &meter) {
            Ok((result, is_changed)) => (Ok(result), is_changed),
            Err(error) => (Err(error), false),
        });
        self.meter.charge(meter.used() - before)?;
        result?
    }
}
