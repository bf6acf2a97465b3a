//! The leaf of a dot store, which maps the dots (update IDs) of concurrent updates to their values.
//!
//! Invariant: the entries are sorted by dot.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::{self, Debug, Formatter};
use core::hash::{Hash, Hasher};
use core::{mem, slice};

use clocks::Dot;

use super::{DotRuns, DotStore, Sides, Transaction, borrowed};

/// A function from dots to values.
#[derive(Clone)]
pub enum DotFun<T, A> {
    /// The usual case, which needs no allocation.
    One((Dot<A>, T)),
    /// Any number of entries.
    Many(Vec<(Dot<A>, T)>),
}

impl<T, A> DotFun<T, A> {
    pub(crate) fn entries(&self) -> &[(Dot<A>, T)] {
        match self {
            Self::One(entry) => slice::from_ref(entry),
            Self::Many(entries) => entries,
        }
    }

    /// Appends a dot. The caller keeps the entries in order.
    #[inline]
    pub(crate) fn push(&mut self, dot: Dot<A>, value: T) {
        match self {
            Self::Many(entries) if !entries.is_empty() => entries.push((dot, value)),
            _ => {
                *self = match mem::take(self) {
                    Self::One(first) => Self::Many(vec![first, (dot, value)]),
                    Self::Many(_) => Self::One((dot, value)),
                };
            }
        }
    }

    /// Drops the entries that `is_dropped` selects, and returns whether there were any.
    fn drop_if(&mut self, mut is_dropped: impl FnMut(&Dot<A>) -> bool) -> bool {
        let before = self.entries().len();
        match self {
            Self::One((dot, _)) => {
                if is_dropped(dot) {
                    *self = Self::default();
                }
            }
            Self::Many(entries) => entries.retain(|(dot, _)| !is_dropped(dot)),
        }
        self.entries().len() < before
    }
}

impl<T: Clone, A: Ord + Clone> DotFun<T, A> {
    /// Creates the leaf for a delta that writes `value` under a new dot.
    pub(crate) fn write(value: T, transaction: &mut Transaction<'_, A>) -> Self {
        Self::One((transaction.next_dot(), value))
    }

    /// Like [`write`](Self::write), but also cancels all existing entries, regardless of the
    /// client's read context.
    pub(crate) fn replace(&self, value: T, transaction: &mut Transaction<'_, A>) -> Self {
        for (dot, _) in self.entries() {
            transaction.cancel(dot);
        }
        Self::write(value, transaction)
    }

    fn dots(&self) -> impl Iterator<Item = &Dot<A>> {
        self.entries().iter().map(|(dot, _)| dot)
    }

    fn get(&self, dot: &Dot<A>) -> Option<&T> {
        self.find(borrowed(dot)).map(|(_, value)| value)
    }

    fn find(&self, dot: Dot<&A>) -> Option<&(Dot<A>, T)> {
        let entries = self.entries();
        let index = entries.binary_search_by(|(own, _)| borrowed(own).cmp(&dot)).ok()?;
        Some(&entries[index])
    }
}

impl<T: Clone + PartialEq, A: Ord + Clone> DotStore<A> for DotFun<T, A> {
    fn is_empty(&self) -> bool {
        self.entries().is_empty()
    }

    fn holds(&self, dot: Dot<&A>) -> bool {
        self.find(dot).is_some()
    }

    fn for_each_dot<'a>(&'a self, visit: &mut impl FnMut(&'a Dot<A>))
    where
        A: 'a,
    {
        self.entries().iter().for_each(|(dot, _)| visit(dot));
    }

    fn for_each_unmatched(&self, other: &Self, visit: &mut impl FnMut(&Dot<A>)) {
        for (dot, value) in self.entries() {
            if other.get(dot) != Some(value) {
                visit(dot);
            }
        }
    }

    fn only(&self, dots: &DotRuns<A>) -> Self {
        let mut part = Self::default();
        for (dot, value) in self.entries().iter().filter(|(dot, _)| dots.contains(dot)) {
            part.push(dot.clone(), value.clone());
        }
        part
    }

    fn cancel(&mut self, cancelled: &DotRuns<A>) -> bool {
        self.drop_if(|dot| cancelled.contains(dot))
    }

    fn cancel_at(&mut self, dot: Dot<&A>, cancelled: &DotRuns<A>) -> bool {
        self.holds(dot) && self.cancel(cancelled)
    }

    #[inline]
    fn is_same_leaf(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::One((ours, _)), Self::One((theirs, _))) => ours == theirs,
            _ => self.dots().eq(other.dots()),
        }
    }

    fn join(&mut self, other: &Self, sides: &Sides<'_, A>) -> bool {
        let mut has_changed = !sides.their_seen.is_empty()
            && self.drop_if(|dot| other.get(dot).is_none() && sides.their_seen.contains(dot));
        for (dot, value) in other.entries() {
            if sides.unseen.contains(dot) {
                self.push(dot.clone(), value.clone());
                has_changed = true;
            }
        }

        // The entries are two sorted runs, which the sort merges in linear time.
        if let Self::Many(entries) = self
            && !entries.is_sorted_by(|left, right| left.0 < right.0)
        {
            entries.sort_by(|left, right| left.0.cmp(&right.0));
        }
        has_changed
    }
}

impl<T, A> Default for DotFun<T, A> {
    fn default() -> Self {
        Self::Many(Vec::new())
    }
}

impl<T: PartialEq, A: PartialEq> PartialEq for DotFun<T, A> {
    fn eq(&self, other: &Self) -> bool {
        self.entries() == other.entries()
    }
}

impl<T: Eq, A: Eq> Eq for DotFun<T, A> {}

impl<T: Hash, A: Hash> Hash for DotFun<T, A> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.entries().hash(state);
    }
}

impl<T: Debug, A: Debug> Debug for DotFun<T, A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.entries().fmt(f)
    }
}
