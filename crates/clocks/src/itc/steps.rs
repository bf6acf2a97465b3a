//! Step functions on the interval from 0 to 1, with dyadic breakpoints: the representation of both
//! identity and event trees.
//!
//! The paper uses a binary tree whose inner nodes hold the common part of their leaves. This
//! representation stores only the leaves, from left to right, with absolute values. So every
//! operation is a single pass without recursion.
//!
//! Each leaf stores its `depth`, and `opens`, the number of inner nodes whose leftmost leaf it is.
//! In the notation `((2, 1), 2)`, that is the number of opening parentheses directly before it.
//! `depth - opens` depends only on where the leaf starts, so two trees agree on it wherever both
//! start a leaf.
//!
//! Invariants:
//! - the leaves cover the interval exactly;
//! - no leaf is deeper than [`DEPTH_MAX`];
//! - there are at most [`LEAVES_MAX`] leaves;
//! - no two siblings have the same value, which makes the form canonical.
//!
//! A leaf is a right child exactly if `opens == 0`. Two consecutive leaves are therefore siblings
//! if the first has `opens > 0` and the second has `opens == 0`.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use crate::{ClockError, Defect};

/// The maximum depth of a stamp's trees, also enforced in decoding.
///
/// A fork adds one level if the identity is a single leaf, so a stamp can fork this many times
/// without a join.
pub const DEPTH_MAX: u16 = 1 << 10;

/// The maximum number of leaves in a stamp's trees, also enforced in decoding: 65,536 (1 MiB).
pub const LEAVES_MAX: usize = 1 << 16;

/// One step of the function: its position in the tree, and its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Leaf<V> {
    depth: u16,
    opens: u16,
    pub(crate) value: V,
}

impl<V> Leaf<V> {
    /// The distance from the root.
    pub(crate) const fn depth(&self) -> u16 {
        self.depth
    }

    /// The number of inner nodes whose leftmost leaf this is.
    pub(crate) const fn opens(&self) -> u16 {
        self.opens
    }

    /// The depth of the largest subtree that starts with this leaf.
    pub(super) const fn begins_at(&self) -> u16 {
        self.depth.saturating_sub(self.opens)
    }

    /// The same position with another value.
    pub(super) const fn with<W>(&self, value: W) -> Leaf<W> {
        Leaf { depth: self.depth, opens: self.opens, value }
    }

    /// The left half of this leaf, with `value`.
    pub(super) const fn left_half<W>(&self, value: W) -> Leaf<W> {
        Leaf { depth: self.depth.saturating_add(1), opens: self.opens.saturating_add(1), value }
    }

    /// The right half of this leaf, with `value`.
    pub(super) const fn right_half<W>(&self, value: W) -> Leaf<W> {
        Leaf { depth: self.depth.saturating_add(1), opens: 0, value }
    }

    /// A leaf with `value` that replaces the parent of this left child.
    pub(super) const fn widened<W>(&self, value: W) -> Leaf<W> {
        Leaf { depth: self.depth.saturating_sub(1), opens: self.opens.saturating_sub(1), value }
    }
}

/// The steps from left to right.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Steps<V>(Vec<Leaf<V>>);

impl<V: Copy + Eq> Steps<V> {
    /// Creates a constant function.
    pub(super) fn constant(value: V) -> Self {
        Self(vec![Leaf { depth: 0, opens: 0, value }])
    }

    /// Creates an empty list of leaves, to be filled by [`push`](Self::push).
    pub(super) fn with_capacity(leaves: usize) -> Self {
        Self(Vec::with_capacity(leaves))
    }

    pub(crate) fn leaves(&self) -> &[Leaf<V>] {
        &self.0
    }

    pub(super) fn leaves_mut(&mut self) -> &mut Vec<Leaf<V>> {
        &mut self.0
    }

    pub(super) fn depth(&self) -> u16 {
        self.0.iter().map(Leaf::depth).max().unwrap_or(0)
    }

    /// Appends a leaf, and coalesces siblings with equal values.
    #[inline]
    pub(super) fn push(&mut self, mut leaf: Leaf<V>) {
        while leaf.opens == 0
            && let Some(sibling) = self.0.pop_if(|last| last.opens > 0 && last.value == leaf.value)
        {
            leaf = sibling.widened(leaf.value);
        }
        self.0.push(leaf);
    }

    /// Rejects a tree with more than [`LEAVES_MAX`] leaves.
    pub(super) fn check_size(self) -> Result<Self, ClockError> {
        let (leaves, leaves_max) = (self.0.len(), LEAVES_MAX);
        if leaves > leaves_max {
            return Err(ClockError::TooManyLeaves { leaves, leaves_max });
        }
        Ok(self)
    }
}

impl<V: Copy> Clone for Steps<V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }

    // The derived implementation would allocate.
    fn clone_from(&mut self, source: &Self) {
        self.0.clone_from(&source.0);
    }
}

/// Visits each piece of the interval on which both functions are constant, from left to right,
/// until `visit` returns `false`. `visit` receives the two leaves that cover the piece, and the
/// deeper of them coincides with it.
///
/// O(leaves of both).
#[inline]
pub(super) fn overlay<A, B>(
    left: &Steps<A>,
    right: &Steps<B>,
    mut visit: impl FnMut(&Leaf<A>, &Leaf<B>) -> bool,
) {
    let (mut left, mut right) = (left.0.iter(), right.0.iter());
    while let (Some(a), Some(b)) = (left.next(), right.next()) {
        let should_continue = if a.depth == b.depth {
            visit(a, b)
        } else if a.depth > b.depth {
            within(a, &mut left, b.depth, |a| visit(a, b))
        } else {
            within(b, &mut right, a.depth, |b| visit(a, b))
        };
        if !should_continue {
            return;
        }
    }
}

/// Visits `first` and the leaves after it that lie within its ancestor at `depth`.
#[inline]
fn within<V>(
    first: &Leaf<V>,
    rest: &mut core::slice::Iter<'_, Leaf<V>>,
    depth: u16,
    mut visit: impl FnMut(&Leaf<V>) -> bool,
) -> bool {
    // The number of unvisited subtrees. Each inner node adds one, and each leaf completes one.
    let mut pending = usize::from(first.depth.saturating_sub(depth));
    if !visit(first) {
        return false;
    }

    while pending > 0
        && let Some(leaf) = rest.next()
    {
        pending = (pending + usize::from(leaf.opens)).saturating_sub(1);
        if !visit(leaf) {
            return false;
        }
    }
    true
}

/// A leaf with `value` at the position of the deeper of two overlapping leaves.
#[inline]
pub(super) fn deeper<A, B, V>(left: &Leaf<A>, right: &Leaf<B>, value: V) -> Leaf<V> {
    if left.depth() < right.depth() { right.with(value) } else { left.with(value) }
}

/// Assembles steps from untrusted leaves, and rejects non-canonical input.
#[derive(Debug)]
pub(crate) struct Builder<V> {
    steps: Vec<Leaf<V>>,
    /// A stack with the depths of the right children that are still missing.
    pending: Vec<u16>,
    is_complete: bool,
}

impl<V: Copy + Eq> Builder<V> {
    pub(crate) const fn new() -> Self {
        Self { steps: Vec::new(), pending: Vec::new(), is_complete: false }
    }

    /// Adds the next leaf.
    pub(crate) fn push(&mut self, depth: u16, value: V) -> Result<(), Defect> {
        if depth > DEPTH_MAX {
            return Err(Defect::TooDeep);
        }
        if self.is_complete || self.steps.len() == LEAVES_MAX {
            return Err(Defect::TooMany);
        }

        let begins_at = self.pending.last().copied().unwrap_or(0);
        // A shallower leaf would overlap the previous one.
        let opens = depth.checked_sub(begins_at).ok_or(Defect::NotCanonical)?;
        let is_equal_sibling = |last: &Leaf<V>| last.opens > 0 && last.value == value;
        if opens == 0 && self.steps.last().is_some_and(is_equal_sibling) {
            return Err(Defect::NotCanonical);
        }

        self.pending.pop();
        self.pending.extend(begins_at.saturating_add(1)..=depth);
        self.steps.push(Leaf { depth, opens, value });
        self.is_complete = self.pending.is_empty();
        Ok(())
    }

    /// The steps, if they cover the interval.
    pub(crate) fn finish(self) -> Result<Steps<V>, Defect> {
        if self.is_complete { Ok(Steps(self.steps)) } else { Err(Defect::Ended) }
    }
}

/// Writes a tree as its leaves in nested pairs.
pub(super) fn write_nested<V>(
    f: &mut fmt::Formatter<'_>,
    leaves: &[Leaf<V>],
    number: impl Fn(&V) -> u64,
) -> fmt::Result {
    for (index, leaf) in leaves.iter().enumerate() {
        for _ in 0..leaf.opens() {
            f.write_str("(")?;
        }
        write!(f, "{}", number(&leaf.value))?;

        let next = leaves.get(index + 1);
        for _ in next.map_or(0, Leaf::begins_at)..leaf.depth() {
            f.write_str(")")?;
        }
        if next.is_some() {
            f.write_str(", ")?;
        }
    }
    Ok(())
}
