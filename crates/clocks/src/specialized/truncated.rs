//! Truncated version vectors: comparisons that stay sound when entries are dropped.
//!
//! An external system may limit the number of entries. Treating a truncated vector as complete
//! causes errors in both directions: a successor looks concurrent, or a concurrent vector looks
//! like a successor. So a truncated vector has its own type, which records the number `d` of
//! dropped entries. The original consists of the kept entries and `d` more actors, each with at
//! least one event. A comparison returns only what holds for every such original.
//!
//! Invariants: a vector with dropped entries cannot be converted back into a [`VersionVector`]; the
//! type has no merge and no [`PartialOrd`].

use alloc::vec::Vec;
use core::cmp::{Ordering, Reverse};
use core::fmt;

use crate::text::{Form, Name};
use crate::{Causality, Dot, VersionVector};

/// A truncated version vector: some of its entries, and the number of dropped ones.
///
/// [`VersionVector::truncate`] creates it. Equal values need not come from equal vectors.
///
/// Use it for a message or store with a size limit, not to prune actors: truncation makes vectors
/// incomparable, and replicas with different limits never agree. To remove an actor safely, use
/// [`Roster::retire`](crate::Roster::retire).
///
/// ```
/// use clocks::specialized::TruncatedOrder;
/// use clocks::{Causality, VersionVector};
///
/// let stored = VersionVector::from_pairs([("a", 5), ("b", 1), ("c", 2)])?;
/// let cut = stored.truncate(2);
/// assert_eq!(cut.to_string(), "{a:5, c:2, and 1 more}");
///
/// // The order relative to this vector depends on the dropped entry.
/// let write = VersionVector::from_pairs([("a", 5), ("c", 3), ("d", 1)])?;
/// assert_eq!(cut.compare(&write), TruncatedOrder::NotAfter);
/// // Here the kept entries decide the order.
/// let old = VersionVector::from_pairs([("a", 4)])?;
/// assert_eq!(cut.compare(&old), TruncatedOrder::Certain(Causality::After));
/// # Ok::<(), clocks::ClockError>(())
/// ```
///
/// It has no order, and it cannot be merged:
///
/// ```compile_fail,E0369
/// let cut = clocks::VersionVector::from_pairs([("a", 5), ("b", 1)]).unwrap().truncate(1);
/// let _ = cut < cut.clone();
/// ```
///
/// ```compile_fail,E0308
/// let mut vector = clocks::VersionVector::from_pairs([("a", 5), ("b", 1)]).unwrap();
/// let cut = vector.truncate(1);
/// vector.merge(&cut);
/// ```
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Truncated<A> {
    kept: VersionVector<A>,
    dropped: usize,
}

/// The result of comparing two vectors, at least one of which is truncated.
///
/// ```
/// use clocks::specialized::TruncatedOrder;
/// use clocks::VersionVector;
///
/// let cut = VersionVector::from_pairs([("a", 1), ("b", 1)])?.truncate(1);
/// let other = VersionVector::from_pairs([("a", 1), ("c", 1)])?;
/// assert_eq!(cut.compare(&other), TruncatedOrder::Unknown);
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TruncatedOrder {
    /// The causal order of the original vectors is known.
    Certain(Causality),
    /// The first is after the second, or they are concurrent: not equal, and not before.
    NotBefore,
    /// The first is before the second, or they are concurrent: not equal, and not after.
    NotAfter,
    /// The order cannot be determined.
    Unknown,
}

impl TruncatedOrder {
    /// The result with the operands swapped.
    ///
    /// ```
    /// use clocks::specialized::TruncatedOrder;
    ///
    /// assert_eq!(TruncatedOrder::NotBefore.reverse(), TruncatedOrder::NotAfter);
    /// ```
    #[must_use]
    pub const fn reverse(self) -> Self {
        match self {
            Self::Certain(causality) => Self::Certain(causality.reverse()),
            Self::NotBefore => Self::NotAfter,
            Self::NotAfter => Self::NotBefore,
            Self::Unknown => Self::Unknown,
        }
    }
}

impl<A: Ord + Clone> VersionVector<A> {
    /// Truncates the vector to the `entries_max` entries with the highest counters. Ties favour
    /// actors that sort first.
    ///
    /// O(entries · log entries).
    ///
    /// ```
    /// let vector = clocks::VersionVector::from_pairs([("a", 5), ("b", 1)])?;
    /// assert!(vector.truncate(2).is_complete());
    /// assert_eq!(vector.truncate(1).dropped(), 1);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn truncate(&self, entries_max: usize) -> Truncated<A> {
        let dropped = self.len().saturating_sub(entries_max);
        if dropped == 0 {
            let kept = self.clone();
            return Truncated { kept, dropped };
        }

        let mut entries: Vec<(&A, u64)> = self.iter().collect();
        entries.sort_by_key(|&(_, counter)| Reverse(counter));
        entries.truncate(entries_max);
        entries.sort_unstable_by(|a, b| a.0.cmp(b.0));
        let dots = entries.into_iter();
        let kept =
            Self::from_sorted(dots.filter_map(|(actor, counter)| Dot::new(actor.clone(), counter)));
        Truncated { kept, dropped }
    }
}

impl<A> Truncated<A> {
    /// The number of dropped entries.
    ///
    /// ```
    /// let vector = clocks::VersionVector::from_pairs([("a", 5), ("b", 1)])?;
    /// assert_eq!(vector.truncate(0).dropped(), 2);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub const fn dropped(&self) -> usize {
        self.dropped
    }

    /// Whether no entry was dropped.
    ///
    /// ```
    /// assert!(clocks::VersionVector::<u64>::new().truncate(0).is_complete());
    /// ```
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        self.dropped == 0
    }

    /// The kept entries, in actor order.
    ///
    /// ```
    /// let vector = clocks::VersionVector::from_pairs([("a", 5), ("b", 1)])?;
    /// assert!(vector.truncate(1).iter().eq([(&"a", 5)]));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&A, u64)> + DoubleEndedIterator + '_ {
        self.kept.iter()
    }

    /// The original vector, if no entry was dropped.
    ///
    /// ```
    /// let vector = clocks::VersionVector::from_pairs([("a", 5), ("b", 1)])?;
    /// assert_eq!(vector.truncate(2).complete(), Some(&vector));
    /// assert_eq!(vector.truncate(1).complete(), None);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn complete(&self) -> Option<&VersionVector<A>> {
        self.is_complete().then_some(&self.kept)
    }

    pub(crate) const fn kept(&self) -> &VersionVector<A> {
        &self.kept
    }

    /// Assembles a decoded value, or returns `None` if the original would exceed
    /// [`VersionVector::ENTRIES_MAX`] entries.
    pub(crate) fn from_parts(kept: VersionVector<A>, dropped: u64) -> Option<Self> {
        let dropped = usize::try_from(dropped).ok()?;
        let entries = kept.len().checked_add(dropped)?;
        (entries <= VersionVector::<A>::ENTRIES_MAX).then_some(Self { kept, dropped })
    }
}

impl<A: Ord + Clone> Truncated<A> {
    /// Compares the original vector with `other`, returning only what is certain. O(entries).
    ///
    /// ```
    /// use clocks::specialized::TruncatedOrder;
    /// use clocks::{Causality, VersionVector};
    ///
    /// let cut = VersionVector::from_pairs([("a", 2), ("b", 1)])?.truncate(1);
    /// let ahead = VersionVector::from_pairs([("a", 3)])?;
    /// let concurrent = TruncatedOrder::Certain(Causality::Concurrent);
    /// assert_eq!(cut.compare(&ahead), concurrent, "`ahead` lacks the dropped actor");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn compare(&self, other: &VersionVector<A>) -> TruncatedOrder {
        order((&self.kept, self.dropped), (other, 0))
    }

    /// Compares the originals of two truncated vectors, returning only what is certain. O(entries).
    ///
    /// ```
    /// use clocks::specialized::TruncatedOrder;
    /// use clocks::VersionVector;
    ///
    /// let cut = VersionVector::from_pairs([("a", 2), ("b", 1)])?.truncate(1);
    /// assert_eq!(cut.compare_truncated(&cut), TruncatedOrder::Unknown);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn compare_truncated(&self, other: &Self) -> TruncatedOrder {
        order((&self.kept, self.dropped), (&other.kept, other.dropped))
    }

    /// Whether the original contains the event; `None` if that is not certain. O(log entries).
    ///
    /// ```
    /// use clocks::{Dot, VersionVector};
    ///
    /// let cut = VersionVector::from_pairs([("a", 2), ("b", 1)])?.truncate(1);
    /// assert_eq!(cut.contains(&Dot::new("a", 2).unwrap()), Some(true));
    /// assert_eq!(cut.contains(&Dot::new("a", 3).unwrap()), Some(false));
    /// assert_eq!(cut.contains(&Dot::new("b", 1).unwrap()), None);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn contains(&self, event: &Dot<A>) -> Option<bool> {
        let known = self.kept.get(&event.actor);
        (known > 0 || self.is_complete()).then(|| event.number() <= known)
    }
}

/// Compares two original vectors, given the kept entries and the number of dropped entries of each.
fn order<A: Ord + Clone>(
    (left, left_dropped): (&VersionVector<A>, usize),
    (right, right_dropped): (&VersionVector<A>, usize),
) -> TruncatedOrder {
    let shared = EntryComparison::of(left, right);
    let left_total = left.len().saturating_add(left_dropped);
    let right_total = right.len().saturating_add(right_dropped);

    // A side can only contain the other if its dropped entries can account for all the actors that
    // it appears to lack.
    let may_be_at_most =
        !shared.is_greater && shared.left_only <= right_dropped && left_total <= right_total;
    let may_be_at_least =
        !shared.is_less && shared.right_only <= left_dropped && right_total <= left_total;

    let is_at_most = left_dropped == 0 && shared.left_only == 0 && !shared.is_greater;
    let is_at_least = right_dropped == 0 && shared.right_only == 0 && !shared.is_less;

    match (is_at_most, is_at_least) {
        (true, true) => TruncatedOrder::Certain(Causality::Equal),
        // The order is strict, because the greater side has an extra event, either kept or dropped.
        (true, false) => TruncatedOrder::Certain(Causality::Before),
        (false, true) => TruncatedOrder::Certain(Causality::After),
        (false, false) => match (may_be_at_most, may_be_at_least) {
            (false, false) => TruncatedOrder::Certain(Causality::Concurrent),
            (false, true) => TruncatedOrder::NotBefore,
            (true, false) => TruncatedOrder::NotAfter,
            (true, true) => TruncatedOrder::Unknown,
        },
    }
}

/// The entry-by-entry comparison of two vectors.
#[derive(Default)]
struct EntryComparison {
    /// Whether some actor in both vectors has a smaller counter on the left.
    is_less: bool,
    /// Whether some actor in both vectors has a greater counter on the left.
    is_greater: bool,
    /// How many actors only the left side has.
    left_only: usize,
    /// How many actors only the right side has.
    right_only: usize,
}

impl EntryComparison {
    fn of<A: Ord + Clone>(left: &VersionVector<A>, right: &VersionVector<A>) -> Self {
        let mut shared = Self::default();
        let (mut lefts, mut rights) = (left.iter().peekable(), right.iter().peekable());
        while let (Some(&(left, own)), Some(&(right, other))) = (lefts.peek(), rights.peek()) {
            let order = left.cmp(right);
            if order.is_le() {
                lefts.next();
            }
            if order.is_ge() {
                rights.next();
            }

            match order {
                Ordering::Less => shared.left_only += 1,
                Ordering::Greater => shared.right_only += 1,
                Ordering::Equal => {
                    shared.is_less |= own < other;
                    shared.is_greater |= own > other;
                }
            }
        }

        shared.left_only += lefts.count();
        shared.right_only += rights.count();
        shared
    }
}

/// Formats the kept entries and the number dropped, such as `{a:5, c:2, and 1 more}`.
impl<A: fmt::Display> fmt::Display for Truncated<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        let mut separator = "";
        for (actor, counter) in self.iter() {
            write!(f, "{separator}{}:{counter}", Name(actor, Form::Counter))?;
            separator = ", ";
        }
        if !self.is_complete() {
            let and = if separator.is_empty() { "" } else { ", and " };
            write!(f, "{and}{} more", self.dropped)?;
        }
        f.write_str("}")
    }
}

impl<A: fmt::Debug> fmt::Debug for Truncated<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Truncated")
            .field("kept", &self.kept)
            .field("dropped", &self.dropped)
            .finish()
    }
}
