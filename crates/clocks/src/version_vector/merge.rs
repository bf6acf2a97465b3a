//! The join of two sorted entry lists, in place or into a third list.
//!
//! The operands often have the same actors, so each merge starts in lockstep and leaves it at the
//! first mismatch. After that, which side has the next actor is unpredictable, so the loop is
//! branchless: a misprediction would cost more than the step.

use core::cmp::Ordering;
use core::hint::select_unpredictable;
use core::mem::needs_drop;
use core::num::NonZeroU64;
use core::ops::Range;

use super::entries::{Entries, Entry, INLINE};
use super::order::{SKEW, missing, seek};
use crate::Dot;

/// From this many entries on, the saved memory is worth the additional walk.
const EXACT_FROM: usize = 128;

/// Raises every entry of `own` to that of `other`, and adds the actors that it lacks. Returns
/// whether something changed.
#[inline]
pub(super) fn merge<A: Ord + Clone>(own: &mut Entries<A>, other: &[Entry<A>]) -> bool {
    let (same, has_raised) = raise_in_step(own.as_mut_slice(), other);
    if same == other.len() {
        return has_raised;
    }
    merge_rest(own, other, same) | has_raised
}

/// Continues a merge after the first `same` entries, whose actors are equal.
// Never inlined, so that a merge of equal actors saves no registers for it.
#[inline(never)]
fn merge_rest<A: Ord + Clone>(own: &mut Entries<A>, other: &[Entry<A>], same: usize) -> bool {
    let rest = other.get(same..).unwrap_or_default();
    if own.as_slice().len() / SKEW > other.len() {
        return merge_few(own, rest);
    }

    let entries = own.as_mut_slice();
    let own_rest = entries.get_mut(same..).unwrap_or_default();
    let (at, from, has_raised) = raise_until_missing(own_rest, rest);
    match rest.get(from..) {
        None | Some([]) => has_raised,
        Some(rest) => {
            weave_in(own, same + at, rest);
            true
        }
    }
}

/// Raises entries as long as both lists have the same actors. Returns their number, and whether one
/// changed.
#[inline]
fn raise_in_step<A: Ord>(own: &mut [Entry<A>], other: &[Entry<A>]) -> (usize, bool) {
    let mut difference = 0;
    let mut same = 0;
    for (own, other) in own.iter_mut().zip(other) {
        let (Some(own), Some(other)) = (own, other) else {
            break;
        };
        if own.actor != other.actor {
            break;
        }
        difference |= raise(own, other.counter);
        same += 1;
    }
    (same, difference != 0)
}

/// Raises entries up to the first actor of `other` that is missing in `own`. Returns its position
/// in `own`, which one it is, and whether an entry changed.
fn raise_until_missing<A: Ord>(own: &mut [Entry<A>], other: &[Entry<A>]) -> (usize, usize, bool) {
    let mut difference = 0;
    let (mut at, mut from) = (0, 0);
    while let (Some(Some(own)), Some(Some(other))) = (own.get_mut(at), other.get(from)) {
        let order = own.actor.cmp(&other.actor);
        if order == Ordering::Greater {
            break;
        }
        let is_shared = order == Ordering::Equal;
        let counter = select_unpredictable(is_shared, other.counter, NonZeroU64::MIN);
        difference |= raise(own, counter);
        at += 1;
        from += usize::from(is_shared);
    }
    (at, from, difference != 0)
}

/// Raises an entry, and returns the bits that changed.
fn raise<A>(own: &mut Dot<A>, counter: NonZeroU64) -> u64 {
    let joined = own.counter.max(counter);
    let difference = own.counter.get() ^ joined.get();
    own.counter = joined;
    difference
}

/// Joins `other`, of which at least one is missing from position `start` on, with the entries
/// there.
fn weave_in<A: Ord + Clone>(own: &mut Entries<A>, start: usize, other: &[Entry<A>]) {
    let length = own.as_slice().len();
    let tail = own.as_slice().get(start..).unwrap_or_default();
    let added = if length <= INLINE || length >= EXACT_FROM {
        missing(tail, other)
    } else {
        // The upper bound: the exact number takes another walk.
        other.len()
    };

    // Actors that are costly to copy are moved instead.
    if needs_drop::<A>() {
        own.grow(length + added);
        let tail = own.as_mut_slice().get_mut(start..).unwrap_or_default();
        let gap = weave_moving(tail, length - start, other);
        own.close_gap(start + gap.start, start + gap.end);
        return;
    }

    let mut joined = Entries::with_capacity(length + added);
    joined.grow(length + added);
    let front = own.as_slice().get(..start).unwrap_or_default();
    copy(joined.as_mut_slice(), 0, front);
    weave(&mut joined, start, tail, other);
    *own = joined;
}

/// Moves the first `length` entries of `own` towards its end, joined with `other`: from the back,
/// so that no entry is overwritten before it has moved. Returns the slots that stay empty.
fn weave_moving<A: Ord + Clone>(
    own: &mut [Entry<A>],
    length: usize,
    other: &[Entry<A>],
) -> Range<usize> {
    let (mut at, mut from, mut end) = (length, other.len(), own.len());
    while let Some(Some(theirs)) = from.checked_sub(1).and_then(|last| other.get(last)) {
        let order = match at.checked_sub(1).and_then(|last| own.get_mut(last)) {
            Some(Some(own)) => {
                let order = own.actor.cmp(&theirs.actor);
                if order == Ordering::Equal {
                    raise(own, theirs.counter);
                }
                order
            }
            _ => Ordering::Less,
        };
        end -= 1;
        if order == Ordering::Less {
            if let Some(slot) = own.get_mut(end) {
                *slot = Some(theirs.clone());
            }
        } else {
            at -= 1;
            own.swap(at, end);
        }
        from -= usize::from(order != Ordering::Greater);
    }
    at..end
}

/// As [`merge`], when `own` is much longer: seeks each actor instead of passing all others.
fn merge_few<A: Ord + Clone>(own: &mut Entries<A>, other: &[Entry<A>]) -> bool {
    let entries = own.as_mut_slice();
    let length = entries.len();
    let mut difference = 0;
    let (mut at, mut missing) = (0, 0);
    for other in other.iter().flatten() {
        at = seek(entries, at, &other.actor);
        match entries.get_mut(at) {
            Some(Some(own)) if own.actor == other.actor => {
                difference |= raise(own, other.counter);
            }
            _ => missing += 1,
        }
    }
    if missing > 0 {
        own.grow(length + missing);
        let entries = own.as_mut_slice();
        let (mut at, mut end) = (length, length + missing);
        for other in other.iter().rev().flatten() {
            let known = entries.get(..at).unwrap_or_default();
            let Err(place) = super::entries::search(known, &other.actor) else {
                continue;
            };
            // The empty slots move from the end of this stretch to its front.
            if let Some(stretch) = entries.get_mut(place..end) {
                stretch.rotate_right(end - at);
            }
            end -= at - place;
            at = place;
            end -= 1;
            if let Some(slot) = entries.get_mut(end) {
                *slot = Some(other.clone());
            }
        }
    }
    missing > 0 || difference != 0
}

/// Makes `out` the join of both lists, whatever it held before.
pub(super) fn join_into<A: Ord + Clone>(
    out: &mut Entries<A>,
    left: &[Entry<A>],
    right: &[Entry<A>],
) {
    let twins = left.iter().zip(right).take_while(|(left, right)| {
        let (left, right) = (left.as_ref(), right.as_ref());
        left.map(|dot| &dot.actor) == right.map(|dot| &dot.actor)
    });
    let same = twins.count();
    let front = left.get(..same).unwrap_or_default();
    let left = left.get(same..).unwrap_or_default();
    let right_rest = right.get(same..).unwrap_or_default();
    let added = if same + left.len().max(right_rest.len()) <= INLINE {
        missing(left, right_rest)
    } else {
        // The upper bound: the exact number takes another walk.
        right_rest.len()
    };
    out.truncate(0);
    out.grow(same + left.len() + added);
    copy(out.as_mut_slice(), 0, front);
    raise_in_step(out.as_mut_slice().get_mut(..same).unwrap_or_default(), right);
    weave(out, same, left, right_rest);
}

/// Fills `out` from position `start` on with the join of both lists, for which `out` has the slots.
///
/// Each step waits for the one before, so it consists of little else than the comparison: a list
/// that was used is replaced by its rest, and nothing is computed from positions.
fn weave<A: Ord + Clone>(
    out: &mut Entries<A>,
    start: usize,
    mut left: &[Entry<A>],
    mut right: &[Entry<A>],
) {
    let slots = out.as_mut_slice();
    let end = slots.len();
    let mut place = start;
    let mut free = slots.get_mut(start..).unwrap_or_default().iter_mut();
    while let ([Some(l), left_rest @ ..], [Some(r), right_rest @ ..]) = (left, right) {
        let Some(slot) = free.next() else {
            break;
        };
        let order = l.actor.cmp(&r.actor);
        *slot = Some(choose(order, l, r));
        left = select_unpredictable(order.is_le(), left_rest, left);
        right = select_unpredictable(order.is_ge(), right_rest, right);
        place += 1;
    }
    for rest in [left, right] {
        copy(slots, place, rest);
        place += rest.len();
    }
    out.close_gap(place, end);
}

/// The entry that comes first in the given order, joined with the other if both are equal in it.
fn choose<A: Clone>(order: Ordering, left: &Dot<A>, right: &Dot<A>) -> Dot<A> {
    let first = select_unpredictable(order.is_le(), left, right);
    let twin = select_unpredictable(order.is_ge(), right, left);
    Dot { actor: first.actor.clone(), counter: first.counter.max(twin.counter) }
}

fn copy<A: Clone>(slots: &mut [Entry<A>], place: usize, entries: &[Entry<A>]) {
    if let Some(slots) = slots.get_mut(place..place + entries.len()) {
        slots.clone_from_slice(entries);
    }
}
