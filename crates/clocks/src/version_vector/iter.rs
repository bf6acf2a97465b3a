//! The iterators over the entries of a version vector.

use alloc::vec::{self, Vec};
use core::array;
use core::iter::{Chain, Flatten, FusedIterator};
use core::slice;

use super::entries::{Entries, Entry, INLINE};
use crate::Dot;

/// The iterator of [`VersionVector::iter`](crate::VersionVector::iter): the known actors with their
/// counters.
///
/// ```
/// use clocks::{VersionVector, VersionVectorIter};
///
/// let vector = VersionVector::from_pairs([("a", 2), ("b", 1)])?;
/// let mut entries: VersionVectorIter<'_, &str> = vector.iter();
/// assert_eq!((entries.next(), entries.len()), (Some((&"a", 2)), 1));
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Debug)]
pub struct VersionVectorIter<'a, A>(slice::Iter<'a, Entry<A>>);

impl<'a, A> VersionVectorIter<'a, A> {
    pub(super) fn new(entries: &'a [Entry<A>]) -> Self {
        Self(entries.iter())
    }
}

impl<'a, A> Iterator for VersionVectorIter<'a, A> {
    type Item = (&'a A, u64);

    fn next(&mut self) -> Option<Self::Item> {
        let dot = self.0.next()?.as_ref()?;
        Some((&dot.actor, dot.number()))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}

impl<A> DoubleEndedIterator for VersionVectorIter<'_, A> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let dot = self.0.next_back()?.as_ref()?;
        Some((&dot.actor, dot.number()))
    }
}

impl<A> ExactSizeIterator for VersionVectorIter<'_, A> {}

impl<A> FusedIterator for VersionVectorIter<'_, A> {}

/// An owning iterator over the latest known dot of each actor.
///
/// ```
/// use clocks::{VersionVector, VersionVectorIntoIter};
///
/// let vector = VersionVector::from_pairs([("a", 2), ("b", 1)])?;
/// let mut dots: VersionVectorIntoIter<&str> = vector.into_iter();
/// assert_eq!(dots.next().map(|dot| dot.to_string()), Some("a:2".into()));
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Debug)]
pub struct VersionVectorIntoIter<A>(Flatten<Chain<InlineIter<A>, HeapIter<A>>>);

impl<A> VersionVectorIntoIter<A> {
    pub(super) fn new(entries: Entries<A>) -> Self {
        let (slots, heap) = match entries {
            Entries::Inline { slots, .. } => (slots, Vec::new()),
            Entries::Heap(heap) => ([const { None }; INLINE], heap),
        };
        Self(slots.into_iter().chain(heap).flatten())
    }
}

type InlineIter<A> = array::IntoIter<Entry<A>, INLINE>;
type HeapIter<A> = vec::IntoIter<Entry<A>>;

impl<A> Iterator for VersionVectorIntoIter<A> {
    type Item = Dot<A>;

    fn next(&mut self) -> Option<Dot<A>> {
        self.0.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}
