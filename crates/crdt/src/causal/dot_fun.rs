//! The leaf of a dot store: a value for each of a few concurrent updates.
//!
//! Invariant: the entries ascend by dot.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::{self, Debug, Formatter};
use core::hash::{Hash, Hasher};
use core::{mem, slice};

use clocks::Dot;

use super::{DotRuns, DotStore, Sides, Transaction};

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

    /// Drops the entries that `is_dropped` selects, and returns whether there were any.
    pub(crate) fn drop_if(&mut self, mut is_dropped: impl FnMut(&Dot<A>, &T) -> bool) -> bool {
        let before = self.entries().len();
        match self {
            Self::One((dot, value)) => {
                if is_dropped(dot, value) {
                    *self = Self::default();
                }
            }
            Self::Many(entries) => entries.retain(|(dot, value)| !is_dropped(dot, value)),
        }
        self.entries().len() < before
    }
}

impl<T: Clone, A: Ord + Clone> DotFun<T, A> {
    /// Inserts a dot that it does not hold.
    pub(crate) fn insert(&mut self, dot: Dot<A>, value: T) {
        let mut entries = match mem::take(self) {
            Self::One(entry) => vec![entry],
            Self::Many(entries) => entries,
        };
        if entries.is_empty() {
            *self = Self::One((dot, value));
        } else {
            entries.insert(entries.partition_point(|(own, _)| *own < dot), (dot, value));
            *self = Self::Many(entries);
        }
    }

    /// Inserts a value under a new dot, and returns the store of the delta.
    pub(crate) fn write(&mut self, value: T, transaction: &mut Transaction<'_, A>) -> Self {
        let dot = transaction.next_dot();
        self.insert(dot.clone(), value.clone());
        Self::One((dot, value))
    }

    /// Like [`write`](Self::write), but cancels all other entries, whatever the client has read.
    pub(crate) fn replace(&mut self, value: T, transaction: &mut Transaction<'_, A>) -> Self {
        for (dot, _) in mem::take(self).entries() {
            transaction.cancel(dot);
        }
        self.write(value, transaction)
    }

    fn get(&self, dot: &Dot<A>) -> Option<&T> {
        let entries = self.entries();
        let index = entries.binary_search_by(|(own, _)| own.cmp(dot)).ok()?;
        Some(&entries[index].1)
    }
}

impl<T: Clone + PartialEq, A: Ord + Clone> DotStore<A> for DotFun<T, A> {
    fn is_empty(&self) -> bool {
        self.entries().is_empty()
    }

    fn for_each_dot<'a>(&'a self, visit: &mut impl FnMut(&'a Dot<A>))
    where
        A: 'a,
    {
        self.entries().iter().for_each(|(dot, _)| visit(dot));
    }

    fn for_each_unmatched<'a>(&'a self, other: &Self, visit: &mut impl FnMut(&'a Dot<A>))
    where
        A: 'a,
    {
        for (dot, value) in self.entries() {
            if other.get(dot) != Some(value) {
                visit(dot);
            }
        }
    }

    fn count_beside(&self, _: &Self, dots: &DotRuns<A>) -> u64 {
        self.entries().iter().map(|(dot, _)| u64::from(dots.contains(dot))).sum()
    }

    fn unseen(&self, seen: &DotRuns<A>) -> Self {
        let mut unseen = Self::default();
        for (dot, value) in self.entries().iter().filter(|(dot, _)| !seen.contains(dot)) {
            unseen.insert(dot.clone(), value.clone());
        }
        unseen
    }

    fn cancel(&mut self, is_cancelled: &mut impl FnMut(&Dot<A>) -> bool) -> bool {
        self.drop_if(|dot, _| is_cancelled(dot))
    }

    fn join(&mut self, other: &Self, sides: &Sides<'_, A>) -> bool {
        // Most leaves of two replicas are equal, and need no search in what was seen.
        let our_dots = self.entries().iter().map(|(dot, _)| dot);
        if our_dots.eq(other.entries().iter().map(|(dot, _)| dot)) {
            return false;
        }

        let mut has_changed =
            self.drop_if(|dot, _| other.get(dot).is_none() && sides.they_saw.contains(dot));
        for (dot, value) in other.entries() {
            if !sides.we_saw.contains(dot) {
                self.insert(dot.clone(), value.clone());
                has_changed = true;
            }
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
