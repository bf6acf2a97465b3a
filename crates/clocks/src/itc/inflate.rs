//! The `event` operation of interval tree clocks (Almeida, Baquero and Fonte 2008, section 5.3).
//!
//! Any increase confined to the owned part of the interval would be correct. This one keeps the
//! tree small. `fill` collapses each owned node into one leaf with its maximum count, and raises it
//! to the minimum count of its sibling. If that changes nothing, `grow` adds 1 where it adds the
//! fewest leaves.

use alloc::vec::Vec;

use super::events::Events;
use super::id::Id;
use super::steps::{Leaf, Steps, deeper, overlay};
use crate::ClockError;

/// Records one event in the part of the interval that `id` owns.
pub(super) fn inflate(id: &Id, events: &mut Events) -> Result<(), ClockError> {
    let (id, steps) = (id.steps(), events.steps_mut());
    match find_grow_site(id, steps) {
        Some(site) => grow(id, steps, site),
        None => {
            *steps = fill(id, steps).check_size()?;
            Ok(())
        }
    }
}

/// Checks that the owner of `id`, which has just recorded an event, can record another.
///
/// The previous event left a fully owned leaf, so the next event adds no leaf. It can therefore
/// fail only by overflow, which requires that some count is already `u64::MAX`.
pub(super) fn check_next(id: &Id, events: &Events) -> Result<(), ClockError> {
    let mut counts = events.steps().leaves().iter().map(|leaf| leaf.value);
    if counts.any(|count| count == u64::MAX) {
        return inflate(id, &mut events.clone());
    }
    Ok(())
}

/// A subtree whose leaves have all been visited.
#[derive(Clone, Copy)]
struct Node {
    depth: u16,
    /// The minimum count in the subtree.
    min: u64,
    /// Whether the subtree is fully owned, and so collapses into one leaf.
    is_owned: bool,
    /// The index of the subtree's first leaf in the output of `fill`.
    start: usize,
}

impl Node {
    /// The node for the intersection of an event leaf and an identity leaf.
    fn piece(count: &Leaf<u64>, owned: &Leaf<bool>, start: usize) -> Self {
        Self {
            depth: count.depth().max(owned.depth()),
            min: count.value,
            is_owned: owned.value,
            start,
        }
    }

    /// The minimum count after `fill`, which raises an owned node to its sibling's minimum.
    fn raised(&self, sibling: &Self) -> u64 {
        if self.is_owned { self.min.max(sibling.min) } else { self.min }
    }

    /// The parent of this node and its right sibling.
    fn parent(&self, right: &Self, min: u64) -> Self {
        Self {
            depth: self.depth.saturating_sub(1),
            min,
            is_owned: self.is_owned && right.is_owned,
            start: self.start,
        }
    }
}

/// A position where `grow` can record an event, and the cost of doing so.
#[derive(Clone, Copy)]
struct GrowSite {
    /// The number of added leaves, with the depth as a tie-breaker.
    cost: (u16, u16),
    /// The index of the event leaf to increment.
    leaf: usize,
    /// The index of the piece (the intersection of an event leaf and an identity leaf), in the
    /// order in which `overlay` visits them.
    piece: usize,
}

/// Finds the cheapest site for `grow`, preferring the rightmost. Returns `None` if `fill` would
/// change the tree.
fn find_grow_site(id: &Steps<bool>, events: &Steps<u64>) -> Option<GrowSite> {
    // Left children whose siblings are not complete yet, at most one per level.
    let mut stack: Vec<Node> = Vec::new();
    let mut best: Option<GrowSite> = None;
    let mut is_filled = true;
    let (mut leaf, mut piece) = (0, 0);

    overlay(events, id, |count, owned| {
        let cost = (owned.depth().saturating_sub(count.depth()), owned.depth());
        let covers = |candidate: &Leaf<u64>| core::ptr::eq(candidate, count);
        if !events.leaves().get(leaf).is_some_and(covers) {
            leaf += 1;
        }
        if owned.value && best.is_none_or(|best| cost <= best.cost) {
            best = Some(GrowSite { cost, leaf, piece });
        }
        piece += 1;

        // Fold completed siblings into their parent, checking whether `fill` would raise one.
        let mut node = Node::piece(count, owned, 0);
        while let Some(left) = stack.pop_if(|left| left.depth == node.depth) {
            is_filled &= left.raised(&node) == left.min && node.raised(&left) == node.min;
            node = left.parent(&node, left.min.min(node.min));
        }
        stack.push(node);
        is_filled
    });
    best.filter(|_| is_filled)
}

/// The paper's `fill`.
fn fill(id: &Steps<bool>, events: &Steps<u64>) -> Steps<u64> {
    let mut filled = Steps::with_capacity(events.leaves().len());
    let mut stack: Vec<Node> = Vec::new();

    overlay(events, id, |count, owned| {
        let leaves = filled.leaves_mut();
        let mut node = Node::piece(count, owned, leaves.len());
        leaves.push(deeper(count, owned, count.value));
        while let Some(left) = stack.pop_if(|left| left.depth == node.depth) {
            node = combine(left, node, leaves);
        }
        stack.push(node);
        true
    });
    filled
}

/// Combines two siblings into their parent: raises an owned sibling, then coalesces equal leaves.
fn combine(left: Node, right: Node, leaves: &mut Vec<Leaf<u64>>) -> Node {
    let (left_min, right_min) = (left.raised(&right), right.raised(&left));
    for (node, min) in [(left, left_min), (right, right_min)] {
        // Only a node that consists of a single leaf is raised.
        if min > node.min
            && let Some(leaf) = leaves.get_mut(node.start)
        {
            leaf.value = min;
        }
    }

    if let Some([first, second]) = leaves.get_mut(left.start..)
        && first.value == second.value
    {
        *first = first.widened(first.value);
        leaves.truncate(right.start);
    }
    left.parent(&right, left_min.min(right_min))
}

/// The paper's `grow`: increments the count at `site`.
fn grow(id: &Steps<bool>, events: &mut Steps<u64>, site: GrowSite) -> Result<(), ClockError> {
    let count = events.leaves_mut().get_mut(site.leaf);
    let count = count.ok_or(ClockError::CounterExhausted)?;
    let next = count.value.checked_add(1);
    let next = next.ok_or(ClockError::CounterExhausted)?;

    if site.cost.0 == 0 {
        // The tree stays canonical: if the sibling were greater, `fill` would have applied instead.
        count.value = next;
        return Ok(());
    }

    // Only part of the leaf is owned, so it must be subdivided.
    let leaves = events.leaves().len();
    let mut grown = Steps::with_capacity(leaves.saturating_add(usize::from(site.cost.0)));
    let mut piece = 0;
    overlay(events, id, |count, owned| {
        let value = if piece == site.piece { next } else { count.value };
        piece += 1;
        grown.push(deeper(count, owned, value));
        true
    });
    *events = grown.check_size()?;
    Ok(())
}
