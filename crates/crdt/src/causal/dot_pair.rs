//! The dot store of a record: the product of its fields' stores, as a list that ends with `()`.
//!
//! Unlike the value of a key, a field may be empty.

use core::convert::Infallible;

use clocks::Dot;

use super::{DotRuns, DotStore, Sides};

/// The store of one field, and those of the later ones.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct DotPair<H, T> {
    pub(crate) head: H,
    pub(crate) tail: T,
}

/// A path into a [`DotPair`].
#[derive(Clone, Debug)]
pub enum Branch<H, T> {
    Head(H),
    Tail(T),
}

impl<H: DotStore<A>, T: DotStore<A>, A> DotStore<A> for DotPair<H, T> {
    type Path = Branch<H::Path, T::Path>;

    fn is_empty(&self) -> bool {
        self.head.is_empty() && self.tail.is_empty()
    }

    fn for_each_dot<'a>(&'a self, visit: &mut impl FnMut(&'a Dot<A>))
    where
        A: 'a,
    {
        self.head.for_each_dot(visit);
        self.tail.for_each_dot(visit);
    }

    fn for_each_unmatched(&self, other: &Self, visit: &mut impl FnMut(&Dot<A>)) {
        self.head.for_each_unmatched(&other.head, visit);
        self.tail.for_each_unmatched(&other.tail, visit);
    }

    fn for_each_unseen(&self, seen: &DotRuns<A>, visit: &mut dyn FnMut(&Dot<A>, Self::Path)) {
        self.head.for_each_unseen(seen, &mut |dot, path| visit(dot, Branch::Head(path)));
        self.tail.for_each_unseen(seen, &mut |dot, path| visit(dot, Branch::Tail(path)));
    }

    fn unseen(&self, seen: &DotRuns<A>) -> Self {
        Self { head: self.head.unseen(seen), tail: self.tail.unseen(seen) }
    }

    fn copy_at(&self, path: &Self::Path, dot: Dot<&A>, target: &mut Self) {
        match path {
            Branch::Head(path) => self.head.copy_at(path, dot, &mut target.head),
            Branch::Tail(path) => self.tail.copy_at(path, dot, &mut target.tail),
        }
    }

    fn cancel(&mut self, cancelled: &DotRuns<A>) -> bool {
        self.head.cancel(cancelled) | self.tail.cancel(cancelled)
    }

    fn cancel_at(&mut self, path: Self::Path, dot: Dot<&A>, cancelled: &DotRuns<A>) {
        match path {
            Branch::Head(path) => self.head.cancel_at(path, dot, cancelled),
            Branch::Tail(path) => self.tail.cancel_at(path, dot, cancelled),
        }
    }

    fn join(&mut self, other: &Self, sides: &Sides<'_, A>) -> bool {
        self.head.join(&other.head, sides) | self.tail.join(&other.tail, sides)
    }
}

/// The end of the list.
impl<A> DotStore<A> for () {
    type Path = Infallible;

    fn is_empty(&self) -> bool {
        true
    }

    fn for_each_dot<'a>(&'a self, _: &mut impl FnMut(&'a Dot<A>))
    where
        A: 'a,
    {
    }

    fn for_each_unmatched(&self, (): &Self, _: &mut impl FnMut(&Dot<A>)) {}

    fn for_each_unseen(&self, _: &DotRuns<A>, _: &mut dyn FnMut(&Dot<A>, Infallible)) {}

    fn unseen(&self, _: &DotRuns<A>) {}

    fn copy_at(&self, _: &Infallible, _: Dot<&A>, (): &mut Self) {}

    fn cancel(&mut self, _: &DotRuns<A>) -> bool {
        false
    }

    fn cancel_at(&mut self, _: Infallible, _: Dot<&A>, _: &DotRuns<A>) {}

    fn join(&mut self, (): &Self, _: &Sides<'_, A>) -> bool {
        false
    }
}
