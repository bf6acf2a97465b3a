//! Standard trait implementations for version vectors: equality, partial order and collection.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;
use core::hash::{Hash, Hasher};

use super::VersionVector;
use super::iter::{VersionVectorIntoIter, VersionVectorIter};
use crate::Dot;
use crate::text::{Form, Name};

/// Raises each actor's counter so that the vector contains all the given dots.
///
/// O(entries + dots · log dots).
impl<A: Ord + Clone> Extend<Dot<A>> for VersionVector<A> {
    fn extend<I: IntoIterator<Item = Dot<A>>>(&mut self, dots: I) {
        let mut dots: Vec<Dot<A>> = dots.into_iter().collect();
        // Sort in descending order, so that `dedup_by` keeps the greatest dot of each actor.
        dots.sort_unstable_by(|left, right| right.cmp(left));
        dots.dedup_by(|smaller, greater| smaller.actor == greater.actor);
        dots.reverse();
        self.merge(&Self::from_sorted(dots.into_iter()));
    }
}

/// The smallest vector that contains the dots. Actors may repeat.
///
/// ```
/// use clocks::{Dot, VersionVector};
///
/// let dots = [Dot::new("a", 2), Dot::new("b", 1), Dot::new("a", 1)];
/// let vector: VersionVector<_> = dots.into_iter().flatten().collect();
/// assert_eq!(vector.to_string(), "{a:2, b:1}");
/// ```
impl<A: Ord + Clone> FromIterator<Dot<A>> for VersionVector<A> {
    fn from_iter<I: IntoIterator<Item = Dot<A>>>(dots: I) -> Self {
        let mut vector = Self::new();
        vector.extend(dots);
        vector
    }
}

/// Collects (actor, counter) pairs, ignoring zero counters. A repeated actor keeps its greatest
/// counter, whereas [`from_pairs`](VersionVector::from_pairs) rejects it.
///
/// ```
/// use std::collections::BTreeMap;
///
/// use clocks::VersionVector;
///
/// let counters = BTreeMap::from([("b", 2), ("a", 1)]);
/// let vector: VersionVector<_> = counters.into_iter().collect();
/// assert_eq!(vector.to_string(), "{a:1, b:2}");
/// ```
impl<A: Ord + Clone> FromIterator<(A, u64)> for VersionVector<A> {
    fn from_iter<I: IntoIterator<Item = (A, u64)>>(pairs: I) -> Self {
        let dots = pairs.into_iter();
        dots.filter_map(|(actor, counter)| Dot::new(actor, counter)).collect()
    }
}

/// The last known event of each actor, in actor order.
impl<A> IntoIterator for VersionVector<A> {
    type Item = Dot<A>;
    type IntoIter = VersionVectorIntoIter<A>;

    fn into_iter(self) -> VersionVectorIntoIter<A> {
        VersionVectorIntoIter::new(self.entries)
    }
}

impl<'a, A> IntoIterator for &'a VersionVector<A> {
    type Item = (&'a A, u64);
    type IntoIter = VersionVectorIter<'a, A>;

    fn into_iter(self) -> VersionVectorIter<'a, A> {
        VersionVectorIter::new(self.entries.as_slice())
    }
}

impl<A> Default for VersionVector<A> {
    fn default() -> Self {
        Self::new()
    }
}

impl<A: Clone> Clone for VersionVector<A> {
    fn clone(&self) -> Self {
        Self { entries: self.entries.clone() }
    }

    // The derived implementation would allocate.
    fn clone_from(&mut self, source: &Self) {
        self.entries.clone_from(&source.entries);
    }
}

impl<A: PartialEq> PartialEq for VersionVector<A> {
    fn eq(&self, other: &Self) -> bool {
        self.entries.as_slice() == other.entries.as_slice()
    }
}

impl<A: Eq> Eq for VersionVector<A> {}

impl<A: Hash> Hash for VersionVector<A> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.entries.as_slice().hash(state);
    }
}

/// Happened-before: `None` for concurrent vectors.
impl<A: Ord + Clone> PartialOrd for VersionVector<A> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.compare(other).ordering()
    }
}

/// The actors with their counters, such as `VersionVector{"a": 1, "b": 4}`.
impl<A: fmt::Debug> fmt::Debug for VersionVector<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("VersionVector")?;
        f.debug_map().entries(self.iter()).finish()
    }
}

/// The actors with their counters, such as `{a:1, b:4}`. A name is quoted if `parse` could not read
/// it otherwise.
impl<A: fmt::Display> fmt::Display for VersionVector<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (index, (actor, counter)) in self.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(f, "{separator}{}:{counter}", Name(actor, Form::Counter))?;
        }
        f.write_str("}")
    }
}
