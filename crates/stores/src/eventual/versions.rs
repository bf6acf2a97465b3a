//! The versions of one key: a version vector (`clock`), and the siblings that no write has
//! replaced.
//!
//! This is a dotted version vector set (Preguiça, Baquero, Almeida, Fonte and Gonçalves, "Brief
//! announcement: efficient causality tracking in distributed storage systems with dotted version
//! vectors", PODC 2012). Every write is identified by its *dot*: the slot of the node that accepted
//! it, and that node's counter for the key.
//!
//! A dot that the clock covers has been seen here. If it is not among the siblings, it was replaced
//! or deleted.
//!
//! | operation | siblings | clock |
//! |---|---|---|
//! | put(context, value) | those not covered by the context, and the new one | joined with the context, and the new dot |
//! | delete(context) | those not covered by the context | joined with the context |
//! | merge(other) | those on both sides, and those on one side that the clock of the other does not cover | joined |
//!
//! Invariants:
//! - siblings are in the order of their dots, without repeats;
//! - the clock covers every sibling;
//! - the clock never decreases;
//! - a dot that was seen and is gone never returns.
//!
//! Merge is commutative, associative, idempotent and inflationary.
//!
//! A delete need not advance the clock, so two states with equal clocks may differ. Only the whole
//! pair identifies a state.

use alloc::vec::Vec;

use clocks::{ClockError, Dot, VectorClock};
use transport::Bytes;

/// The maximum counter that a node assigns or accepts. It is the same on all nodes, so every
/// replica can merge any other.
pub(super) const COUNTER_MAX: u64 = 1 << 63;
/// The maximum counter for another node that a client's context may claim beyond the known writes.
/// It leaves enough room that no context can exhaust a counter.
pub(super) const CLAIM_MAX: u64 = 1 << 62;

/// A value that no later write or delete has replaced.
///
/// ```
/// use stores::eventual::Versions;
/// let mut versions = Versions::new(2)?;
/// let dot = versions.put(0, &Default::default(), "apple".into())?;
/// let sibling = &versions.siblings()[0];
/// assert_eq!((sibling.dot, &*sibling.value), (dot, &b"apple"[..]));
/// # Ok::<(), stores::clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Sibling {
    /// The dot of the write: the index of the accepting node among the sorted members, and that
    /// node's counter. It is unique for the key, across the cluster, unless that node has lost its
    /// storage.
    pub dot: Dot<usize>,
    /// The stored value.
    pub value: Bytes,
}

/// The state of one key in the store's own format; for a general-purpose dotted version vector set,
/// see [`DvvSet`](clocks::dots::DvvSet).
///
/// It consists of a version vector and its siblings. A non-zero vector without siblings is a
/// tombstone.
///
/// ```
/// use stores::eventual::Versions;
///
/// // Two nodes accept concurrent writes.
/// let (mut here, mut there) = (Versions::new(2)?, Versions::new(2)?);
/// here.put(0, &Default::default(), "apple".into())?;
/// there.put(1, &Default::default(), "pear".into())?;
/// here.merge(&there)?;
/// assert_eq!(here.siblings().len(), 2);
///
/// // A write based on both replaces both, and nothing else.
/// let context = here.context().clone();
/// there.put(1, &Default::default(), "plum".into())?;
/// here.put(0, &context, "apple and pear".into())?;
/// here.merge(&there)?;
/// let values: Vec<_> = here.values().map(|value| &**value).collect();
/// assert_eq!(values, [&b"apple and pear"[..], b"plum"]);
/// # Ok::<(), stores::clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Versions {
    /// Every write that was seen, whether it is still a sibling or not.
    clock: VectorClock,
    /// Sorted by dot, distinct, and covered by `clock`.
    siblings: Vec<Sibling>,
}

impl Versions {
    /// The state of an unwritten key, in a cluster of `slots` members. O(`slots`).
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManySlots`].
    pub fn new(slots: usize) -> Result<Self, ClockError> {
        Ok(Self { clock: VectorClock::new(slots)?, siblings: Vec::new() })
    }

    /// The version vector of all writes seen for this key. It is the [causal
    /// context](super::KeyVersions::context) for a write based on these versions.
    #[must_use]
    pub const fn context(&self) -> &VectorClock {
        &self.clock
    }

    /// The siblings, in the order of their dots. More than one means concurrent writes.
    #[must_use]
    pub fn siblings(&self) -> &[Sibling] {
        &self.siblings
    }

    /// The values of the siblings, in the order of their dots.
    pub fn values(&self) -> impl ExactSizeIterator<Item = &Bytes> {
        self.siblings.iter().map(|sibling| &sibling.value)
    }

    /// Whether neither a write nor a delete was seen.
    #[must_use]
    pub fn is_unwritten(&self) -> bool {
        self.siblings.is_empty() && is_zero(&self.clock)
    }

    /// Whether the key is deleted: a clock without siblings.
    ///
    /// ```
    /// use stores::eventual::Versions;
    /// let mut versions = Versions::new(1)?;
    /// assert!(!versions.is_tombstone());
    /// versions.put(0, &Default::default(), "apple".into())?;
    /// versions.delete(&versions.context().clone())?;
    /// assert!(versions.is_tombstone());
    /// # Ok::<(), stores::clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn is_tombstone(&self) -> bool {
        self.siblings.is_empty() && !self.is_unwritten()
    }

    /// Whether the write was seen here, even if it was replaced. O(1).
    #[must_use]
    pub fn has_seen(&self, dot: Dot<usize>) -> bool {
        self.clock.contains(dot)
    }

    /// The sibling that this write stored, if it was not replaced. O(log siblings).
    #[must_use]
    pub fn sibling(&self, dot: Dot<usize>) -> Option<&Sibling> {
        let index = self.position(dot).ok()?;
        self.siblings.get(index)
    }

    /// Stores `value` as a write of the node in `slot`, and replaces the siblings that `context`
    /// covers.
    ///
    /// An empty context replaces nothing. A context may be ahead of these versions. Writes that it
    /// covers and that were not seen here are replaced before they arrive. O(slots + siblings).
    ///
    /// # Errors
    ///
    /// [`ClockError::UnknownSlot`] if `slot`, or a slot used by `context`, is out of range.
    /// [`ClockError::CounterExhausted`] after 2^63 writes. On error, the state is unchanged.
    pub fn put(
        &mut self,
        slot: usize,
        context: &VectorClock,
        value: Bytes,
    ) -> Result<Dot<usize>, ClockError> {
        let dot = self.delete_with_dot(slot, context)?;
        debug_assert!(self.has_seen(dot), "the clock covers every sibling");
        let sibling = Sibling { dot, value };
        let index = self.position(dot).unwrap_or_else(|index| index);
        self.siblings.insert(index, sibling);
        Ok(dot)
    }

    /// Drops the siblings that `context` covers, and records that in the clock. Returns whether the
    /// state changed. O(slots + siblings).
    ///
    /// # Errors
    ///
    /// [`ClockError::UnknownSlot`] if `context` uses a slot that is out of range. On error, the
    /// state is unchanged.
    pub fn delete(&mut self, context: &VectorClock) -> Result<bool, ClockError> {
        // The clock remembers covered writes that have not arrived, so that they are discarded.
        let has_advanced = self.clock.merge(context)?;
        Ok(self.drop_covered(context) || has_advanced)
    }

    /// Ensures that the next write of the node in `slot` is numbered above `floor`. The clock then
    /// covers that node's dots up to `floor`, so none of them may be a live value on any replica.
    pub(super) fn begin_above(&mut self, slot: usize, floor: u64) -> Result<(), ClockError> {
        let mut counters = self.clock.as_slice().to_vec();
        if let Some(counter) = counters.get_mut(slot)
            && *counter < floor
        {
            *counter = floor;
            self.clock = VectorClock::from_counters(&counters)?;
        }
        Ok(())
    }

    /// A delete that counts as a write of the node in `slot`, so that the clock shows this node's
    /// write of the key.
    pub(super) fn delete_with_dot(
        &mut self,
        slot: usize,
        context: &VectorClock,
    ) -> Result<Dot<usize>, ClockError> {
        // Work on a copy, so that an error leaves the state unchanged.
        let mut clock = self.clock.clone();
        clock.merge(context)?;
        let dot = clock.tick(slot)?;
        if dot.number() > COUNTER_MAX {
            return Err(ClockError::CounterExhausted);
        }

        self.clock = clock;
        self.drop_covered(context);
        Ok(dot)
    }

    /// Merges the state of another replica for this key. Returns whether the state changed.
    ///
    /// O(slots + siblings · log siblings). If two replicas hold different values under one dot,
    /// which only a node that lost its disk can cause, both keep the greater value.
    ///
    /// # Errors
    ///
    /// [`ClockError::UnknownSlot`] if `other` uses a slot that is out of range. On error, the state
    /// is unchanged.
    pub fn merge(&mut self, other: &Self) -> Result<bool, ClockError> {
        // The merged clock covers all their siblings, so it cannot show which of them are new.
        let seen_before = self.clock.clone();
        let mut has_changed = self.clock.merge(&other.clock)?;

        // Drop our siblings that the other side has seen and replaced.
        let count = self.siblings.len();
        self.siblings
            .retain(|sibling| other.sibling(sibling.dot).is_some() || !other.has_seen(sibling.dot));
        has_changed |= self.siblings.len() != count;

        // Adopt their siblings that we had not seen.
        for theirs in &other.siblings {
            match self.position(theirs.dot) {
                // If a dot was reused, the greater value wins, so that replicas still converge.
                Ok(index) => {
                    if let Some(ours) = self.siblings.get_mut(index)
                        && ours.value < theirs.value
                    {
                        ours.value = theirs.value.clone();
                        has_changed = true;
                    }
                }
                Err(index) if !seen_before.contains(theirs.dot) => {
                    self.siblings.insert(index, theirs.clone());
                    has_changed = true;
                }
                // We have seen and removed it, so adopting it would resurrect a value.
                Err(_) => {}
            }
        }
        Ok(has_changed)
    }

    /// The siblings that a write with this context would not replace.
    pub(super) fn unseen_by(&self, context: &VectorClock) -> impl Iterator<Item = &Sibling> {
        let siblings = self.siblings.iter();
        siblings.filter(|sibling| !context.contains(sibling.dot))
    }

    /// Whether this state is well-formed: the right width, counters within range, and siblings
    /// sorted, distinct and covered. Deserialization does not check this, and the other methods
    /// assume it.
    pub(super) fn is_well_formed(&self, slots: usize) -> bool {
        let in_order = self.siblings.is_sorted_by(|first, second| first.dot < second.dot);
        let covered = self.siblings.iter().all(|sibling| self.has_seen(sibling.dot));
        let in_range = self.clock.iter().all(|(_, counter)| counter <= COUNTER_MAX);
        in_order && covered && in_range && self.clock.slots() == slots && self.clock.epoch() == 0
    }

    /// Removes the siblings that `context` covers, and returns whether there were any.
    fn drop_covered(&mut self, context: &VectorClock) -> bool {
        let count = self.siblings.len();
        self.siblings.retain(|sibling| !context.contains(sibling.dot));
        self.siblings.len() != count
    }

    /// The index of the sibling with this dot, or the index at which it would be inserted.
    fn position(&self, dot: Dot<usize>) -> Result<usize, usize> {
        self.siblings.binary_search_by_key(&dot, |sibling| sibling.dot)
    }
}

/// Whether the clock covers no write.
pub(super) fn is_zero(clock: &VectorClock) -> bool {
    clock.as_slice().iter().all(|&counter| counter == 0)
}

/// The versions of a key together with the key, as in records and messages.
///
/// ```
/// use stores::eventual::{KeyVersions, Versions};
/// let unwritten = KeyVersions { key: "fruit".into(), versions: Versions::new(3)? };
/// assert!(unwritten.versions.is_unwritten());
/// # Ok::<(), stores::clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct KeyVersions {
    /// The key.
    pub key: Bytes,
    /// Its versions.
    pub versions: Versions,
}
