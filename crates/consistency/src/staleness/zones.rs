//! Zones: they divide the history of a key into independent pieces, and decide k-atomicity of each
//! piece for k = 1 and k = 2.
//!
//! A *cluster* is a write and the reads of its value. Its *zone* is the interval between its first
//! return (`first_end`) and its last call (`last_call`). The zone is *forward* if `first_end` is
//! the earlier of the two, and *backward* otherwise. Two clusters *conflict* when each has an
//! operation that returned before the last call of the other. Then neither can be wholly before the
//! other.
//!
//! **Pieces** (the chunks of Golab, Hurwitz and Li 2013, section 4). Forward zones that overlap in
//! a chain form one piece, whose interval is their union. A backward zone strictly inside that
//! interval belongs to the piece. Any other backward zone is a piece of its own. Sort the pieces by
//! the left ends of their intervals; in a tie, a lone backward zone comes first. Then no operation
//! of a later piece returns before one of an earlier piece is called. So any order of the whole
//! history can be regrouped by piece, which moves no read further from its write. The staleness of
//! a key is that of its worst piece.
//!
//! **k = 1.** A piece with several clusters contains two that conflict, and conflicting clusters
//! have k >= 2.
//!
//! **k = 2.** Conflicting clusters must be adjacent in the order. The forward zones of a piece
//! overlap in a chain, so they form one contiguous sequence x1..xm, in which only neighbours
//! overlap. For m >= 3, real time determines its direction. Sorting by `first_end` gives that
//! sequence, except that x1 and x2 may be swapped. For m = 2, the swap reverses the direction.
//!
//! A backward cluster b of the piece cannot interrupt the sequence. If b comes before it, b is
//! adjacent to x1, because the first return of some forward zone precedes the call of b. If b comes
//! after it, b is adjacent to xm, by symmetry. So there are at most two backward clusters, and at
//! most four orders to try.

use alloc::{vec, vec::Vec};

use super::{
    StaleEvidence,
    clusters::{Cluster, Clusters},
};
use crate::order::Arrange;

/// Clusters that belong to one piece.
#[derive(Clone, Debug)]
pub(super) struct Piece {
    /// The clusters, sorted by `first_end`. The other fields use indices into this list.
    pub(super) members: Vec<u32>,
    /// For each member, the length of the prefix of `members` that must precede it.
    pub(super) before: Vec<u32>,
    /// For each member, the length of the prefix that must be at most k - 1 positions after it.
    pub(super) within: Vec<u32>,
}

/// The number of writes that certainly lie between this member's write and its last read.
#[derive(Clone, Copy, Debug)]
pub(super) struct InterveningWrites {
    member: u32,
    pub(super) count: usize,
}

/// The largest piece that is shrunk. Shrinking tries each member once.
const SHRINK_SIZE_MAX: usize = 64;

/// The pieces of these clusters, in order. O(n log n).
pub(super) fn cut(clusters: &Clusters, numbers: impl Iterator<Item = u32>) -> Vec<Piece> {
    let mut forward = Vec::new();
    let mut backward = Vec::new();
    for number in numbers {
        match clusters.get(number) {
            Some(it) if it.is_forward() => forward.push((it.first_end, it.last_call, number)),
            Some(it) => backward.push((it.last_call, it.first_end, number)),
            None => {}
        }
    }
    forward.sort_unstable();

    // Interval and members of each piece, sorted by the left end.
    let mut pieces: Vec<(u32, u32, Vec<u32>)> = Vec::new();
    for (low, high, number) in forward {
        match pieces.last_mut() {
            Some((_, end, members)) if low < *end => {
                *end = high.max(*end);
                members.push(number);
            }
            _ => pieces.push((low, high, vec![number])),
        }
    }

    // A backward zone joins the piece that strictly contains it, or forms a piece of its own.
    let mut alone = Vec::new();
    for (low, high, number) in backward {
        let begun = pieces.partition_point(|(begin, _, _)| *begin < low);
        match begun.checked_sub(1).and_then(|it| pieces.get_mut(it)) {
            Some((_, end, members)) if high < *end => members.push(number),
            _ => alone.push((low, false, vec![number])),
        }
    }

    let joined = pieces.into_iter().map(|(low, _, members)| (low, true, members));
    alone.extend(joined);
    alone.arrange_by_key(|(low, is_forward, _)| (*low, *is_forward));
    let piece = |(_, _, members)| Piece::new(clusters, members);
    alone.into_iter().map(piece).collect()
}

impl Piece {
    fn new(clusters: &Clusters, mut members: Vec<u32>) -> Self {
        let cluster_of = |number: &u32| clusters.get(*number);
        members.arrange_by_key(|it| (cluster_of(it).map_or(0, |it| it.first_end), *it));
        let ends: Vec<u32> =
            members.iter().filter_map(|it| Some(cluster_of(it)?.first_end)).collect();
        let ended_before = |moment: u32| ends.partition_point(|end| *end < moment) as u32;
        let known = || members.iter().filter_map(cluster_of);
        Self {
            before: known().map(|it| ended_before(it.call)).collect(),
            within: known().map(|it| ended_before(it.last_call)).collect(),
            members,
        }
    }

    fn len(&self) -> u32 {
        self.members.len() as u32
    }

    fn cluster<'a>(&self, clusters: &'a Clusters, member: u32) -> Option<&'a Cluster> {
        clusters.get(*self.members.get(member as usize)?)
    }

    /// The clusters of these members.
    pub(super) fn named(&self, order: &[u32]) -> Vec<u32> {
        let name = |member: &u32| self.members.get(*member as usize).copied();
        order.iter().filter_map(name).collect()
    }

    /// The staleness of this order of all members; `None` if it violates real time.
    fn staleness_of(&self, order: &[u32]) -> Option<usize> {
        let mut index_of = vec![0_usize; self.members.len()];
        for (index, member) in order.iter().enumerate() {
            *index_of.get_mut(*member as usize)? = index;
        }

        let mut latest = 0;
        let latest: Vec<usize> = index_of
            .iter()
            .map(|index| {
                latest = latest.max(*index);
                latest
            })
            .collect();
        // The last index in the order among the first `count` members.
        let last_of = |count: u32| latest.get((count as usize).checked_sub(1)?).copied();

        let mut staleness = 1;
        for ((index, before), within) in index_of.iter().zip(&self.before).zip(&self.within) {
            if last_of(*before).is_some_and(|last| last >= *index) {
                return None;
            }
            let behind = last_of(*within).unwrap_or(0).saturating_sub(*index);
            staleness = staleness.max(behind.saturating_add(1));
        }
        Some(staleness)
    }
}

/// Returns the best cluster order found for a piece, and its staleness. The order is optimal if the
/// staleness is 1 or 2.
pub(super) fn best_order(clusters: &Clusters, piece: &Piece) -> (Vec<u32>, usize) {
    let by_end: Vec<u32> = (0..piece.len()).collect();
    let mut best: Option<(usize, Vec<u32>)> = None;
    let mut offer = |order: Vec<u32>| {
        let Some(staleness) = piece.staleness_of(&order) else {
            return false;
        };
        if best.as_ref().is_none_or(|(least, _)| staleness < *least) {
            best = Some((staleness, order));
        }
        staleness <= 2
    };

    let is_done =
        by_end.len() < 2 || two_atomic_candidates(clusters, piece).into_iter().any(&mut offer);
    if !is_done {
        let key = |member: &u32| piece.cluster(clusters, *member);
        let mut by_call = by_end.clone();
        by_call.arrange_by_key(|it| key(it).map(|it| it.call));
        let mut by_low = by_end.clone();
        by_low.arrange_by_key(|it| key(it).map(|it| (it.low(), it.is_forward())));
        offer(by_call);
        offer(by_low);
    }

    // Sorting by `first_end` always respects real time.
    offer(by_end.clone());
    let (staleness, order) = best.unwrap_or((by_end.len().max(1), by_end));
    (piece.named(&order), staleness)
}

/// The only orders that a piece of staleness 2 can have.
fn two_atomic_candidates(clusters: &Clusters, piece: &Piece) -> Vec<Vec<u32>> {
    let is_forward = |member: &u32| {
        let cluster = piece.cluster(clusters, *member);
        cluster.is_some_and(Cluster::is_forward)
    };
    let (sequence, backward): (Vec<u32>, Vec<u32>) = (0..piece.len()).partition(is_forward);
    let mut swapped = sequence.clone();
    if let [first, second, ..] = swapped.as_mut_slice() {
        core::mem::swap(first, second);
    }

    let mut orders = Vec::new();
    for sequence in [sequence.as_slice(), &swapped] {
        match *backward.as_slice() {
            [] => orders.push(sequence.to_vec()),
            [one] => orders.extend([[&[one], sequence].concat(), [sequence, &[one]].concat()]),
            [one, two] => orders
                .extend([[&[one], sequence, &[two]].concat(), [&[two], sequence, &[one]].concat()]),
            _ => {}
        }
    }
    orders
}

/// The member with the most writes that certainly lie between its write and its last read. A write
/// certainly follows another when an operation of the other's cluster returned before it was
/// called. O(m log m).
pub(super) fn certain(clusters: &Clusters, piece: &Piece) -> Option<InterveningWrites> {
    let known = || piece.members.iter().filter_map(|it| clusters.get(*it));
    let mut calls: Vec<u32> = known().map(|it| it.call).collect();
    calls.sort_unstable();
    let mut by_within: Vec<u32> = (0..piece.len()).collect();
    by_within.arrange_by_key(|it| piece.within.get(*it as usize).copied());

    let mut counts = FenwickTree(vec![0; calls.len().saturating_add(1)]);
    let mut added = 0;
    let mut best: Option<InterveningWrites> = None;
    for member in by_within {
        let within = piece.within.get(member as usize).copied().unwrap_or(0);
        while added < within {
            let call = piece.cluster(clusters, added).map_or(0, |it| it.call);
            counts.add(calls.partition_point(|other| *other < call));
            added = added.saturating_add(1);
        }

        let end = piece.cluster(clusters, member).map_or(0, |it| it.first_end);
        let early = counts.below(calls.partition_point(|call| *call <= end));
        let count = (added as usize).saturating_sub(early);
        if best.is_none_or(|it| it.count < count) {
            best = Some(InterveningWrites { member, count });
        }
    }
    best
}

/// The evidence of [`certain`].
pub(super) fn between(
    clusters: &Clusters,
    piece: &Piece,
    certain: InterveningWrites,
) -> Option<StaleEvidence> {
    let stale = piece.cluster(clusters, certain.member)?;
    let within = piece.within.get(certain.member as usize).copied()?;
    let first = piece.members.iter().take(within as usize);
    let mut between: Vec<&Cluster> =
        first.filter_map(|it| clusters.get(*it)).filter(|it| it.call > stale.first_end).collect();
    between.arrange_by_key(|it| it.call);
    Some(StaleEvidence::Between {
        write: stale.write_id(),
        read: crate::history::OperationId(stale.last_called as usize),
        between: between.into_iter().filter_map(Cluster::write_id).collect(),
    })
}

/// Finds two conflicting clusters in a piece that has more than one.
pub(super) fn conflict(clusters: &Clusters, piece: &Piece) -> Vec<u32> {
    let known = || piece.members.iter().filter_map(|it| Some((*it, clusters.get(*it)?)));
    let Some((first, one)) = known().find(|(_, it)| it.is_forward()) else {
        return Vec::new();
    };
    let other = known().find(|(number, two)| {
        *number != first && one.first_end < two.last_call && two.first_end < one.last_call
    });
    other.map_or(Vec::new(), |(second, _)| vec![first, second])
}

/// Clusters of a piece that have no order for k = 2. For a small piece they are as few as possible.
pub(super) fn shrink(clusters: &Clusters, piece: &Piece) -> Vec<u32> {
    let mut kept = piece.members.clone();
    if kept.len() > SHRINK_SIZE_MAX {
        return kept;
    }
    for member in &piece.members {
        let fewer = || kept.iter().copied().filter(|it| it != member);
        let pieces = cut(clusters, fewer());
        if pieces.iter().any(|it| best_order(clusters, it).1 > 2) {
            kept = fewer().collect();
        }
    }
    kept
}

/// Counts the entries below an index: a Fenwick tree.
struct FenwickTree(Vec<usize>);

impl FenwickTree {
    fn add(&mut self, index: usize) {
        let mut node = index.saturating_add(1);
        while let Some(count) = self.0.get_mut(node) {
            *count = count.saturating_add(1);
            node = node.saturating_add(1 << node.trailing_zeros());
        }
    }

    fn below(&self, index: usize) -> usize {
        let (mut node, mut sum) = (index, 0_usize);
        while node > 0 {
            sum = sum.saturating_add(self.0.get(node).copied().unwrap_or(0));
            node &= node.wrapping_sub(1);
        }
        sum
    }
}
