//! The data structure of a sorted set.

use std::borrow::Cow;
use std::ops::Range;

use redis_types::map::Map;
use redis_types::packed::Packed;
use redis_types::score;

use super::super::Done;
use super::super::meter::{CHANGE, Meter};
use super::super::values::Kind;

/// Members with scores, ordered by score and then by member.
///
/// Each element of `by_score` is an order-preserving 8-byte score followed by the member.
/// `by_member` maps each member to the same 8 bytes.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in super::super) struct SortedSet {
    by_score: Packed,
    /// Absent while the set is small.
    by_member: Option<Map>,
}

/// A member with its score.
pub(super) type Scored<'a> = (&'a [u8], f64);

/// The size of an encoded score.
const SCORE: usize = 8;

/// Redis' limits for a small set: the member count and size. Exceeding either permanently adds the
/// `by_member` index.
const SMALL_LEN: usize = 128;
const SMALL_BYTES: usize = 64;

impl Kind for SortedSet {
    const REPRESENTATIONS: &'static [&'static str] = &["zset", "zset-indexed"];
    const REQUEST: &'static str = "ZADD";

    fn new(form: usize) -> Self {
        Self { by_member: (form == 1).then(Map::sorted), ..Self::default() }
    }

    fn form(&self) -> usize {
        self.by_member.is_some().into()
    }

    fn encoding(&self) -> &'static str {
        if self.by_member.is_some() { "skiplist" } else { "listpack" }
    }

    fn len(&self) -> usize {
        self.by_score.len()
    }

    fn sortable(&self) -> Option<Vec<Cow<'_, [u8]>>> {
        Some(self.iter().map(|(member, _)| Cow::Borrowed(member)).collect())
    }

    fn weight_bytes(&self) -> usize {
        self.by_score.weight_bytes() + self.by_member.as_ref().map_or(0, Map::weight_bytes)
    }

    fn part<'a>(
        &'a self,
        first: usize,
        bytes_max: usize,
        arguments: &mut Vec<Cow<'a, [u8]>>,
    ) -> usize {
        let mut next = first;
        for element in self.by_score.part(first, bytes_max) {
            let (member, score) = split(element);
            arguments.extend([Cow::Owned(score::text(score)), Cow::Borrowed(member)]);
            next += 1;
        }
        next
    }

    fn load(&mut self, arguments: &[&[u8]]) {
        for &[score, member] in arguments.as_chunks().0 {
            self.insert(member, score::parse(score).unwrap_or_default());
        }
    }
}

impl SortedSet {
    pub(in super::super) fn bytes(&self) -> usize {
        self.by_score.bytes() + self.by_member.as_ref().map_or(0, Map::bytes)
    }

    /// Charges for a member of a result, and adds it.
    pub(super) fn add(&mut self, member: &[u8], score: f64, meter: &Meter) -> Done {
        // Both indexes store a copy.
        meter.insert(CHANGE, member)?;
        meter.insert(CHANGE, member)?;
        self.insert(member, score);
        Ok(())
    }

    pub(super) fn score(&self, member: &[u8]) -> Option<f64> {
        match &self.by_member {
            Some(index) => index.get(member).map(score_of),
            None => self.iter().find(|known| known.0 == member).map(|known| known.1),
        }
    }

    /// Sets the score of a member. The score must not be NaN.
    pub(super) fn insert(&mut self, member: &[u8], score: f64) {
        if let Some(old) = self.score(member) {
            self.by_score.remove(self.position(old, member));
        }
        self.by_score.insert(self.position(score, member), &element(score, member));
        if let Some(index) = &mut self.by_member {
            index.insert(member, &ordered(score));
        } else if self.len() > SMALL_LEN || member.len() > SMALL_BYTES {
            let mut index = Map::sorted();
            for (member, score) in self.iter() {
                index.insert(member, &ordered(score));
            }
            self.by_member = Some(index);
        }
    }

    /// Removes a member, and returns whether it existed.
    pub(super) fn remove(&mut self, member: &[u8]) -> bool {
        let score = self.score(member);
        if let Some(score) = score {
            self.by_score.remove(self.position(score, member));
            if let Some(index) = &mut self.by_member {
                index.remove(member);
            }
        }
        score.is_some()
    }

    /// Removes the members of these ranks.
    pub(super) fn remove_range(&mut self, ranks: Range<usize>, meter: &Meter) -> Done {
        meter.discard(ranks.len())?;
        if ranks.len() == self.len() {
            *self = Self::default();
            return Ok(());
        }
        for (member, _) in self.by_score.iter_from(ranks.start).take(ranks.len()).map(split) {
            meter.element(CHANGE, member)?;
            if let Some(by_member) = &mut self.by_member {
                by_member.remove(member);
            }
        }
        self.by_score.remove_range(ranks.start, ranks.end);
        Ok(())
    }

    /// The zero-based rank of a member.
    pub(super) fn rank(&self, member: &[u8]) -> Option<usize> {
        Some(self.position(self.score(member)?, member))
    }

    /// Counts the members with a lower score, plus those with an equal score if `is_included`.
    pub(super) fn below(&self, score: f64, is_included: bool) -> usize {
        let next = u64::from_be_bytes(ordered(score)) + u64::from(is_included);
        self.by_score.search(&next.to_be_bytes()).0
    }

    /// Counts the members less than `text`, or also equal if `is_included`. Assumes equal scores.
    pub(super) fn before(&self, text: &[u8], is_included: bool) -> usize {
        let score = self.iter().next().map_or(0.0, |first| first.1);
        let mut edge = element(score, text);
        if is_included {
            // Appending a zero byte gives the lexicographical successor.
            edge.push(0);
        }
        self.by_score.search(&edge).0
    }

    pub(super) fn has_equal_scores(&self) -> bool {
        let score = |rank| self.at(rank).map(|(_, score)| score);
        score(0) == score(self.len().saturating_sub(1))
    }

    pub(super) fn at(&self, rank: usize) -> Option<Scored<'_>> {
        self.by_score.get(rank).map(split)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Scored<'_>> {
        self.by_score.iter().map(split)
    }

    /// Iterates over a range of ranks, optionally in reverse.
    pub(super) fn range(&self, ranks: Range<usize>, is_reversed: bool) -> Members<'_> {
        let len = ranks.len();
        let elements: Box<dyn Iterator<Item = &[u8]>> = if is_reversed {
            Box::new(self.by_score.iter_back(ranks.end))
        } else {
            Box::new(self.by_score.iter_from(ranks.start))
        };
        Members { elements, len }
    }

    /// Returns a batch of members and the next cursor: see [`Map::scan`]. A small set is one batch.
    pub(super) fn scan(&self, cursor: u64, count: usize) -> (Vec<Scored<'_>>, u64) {
        let Some(index) = &self.by_member else {
            return (self.iter().collect(), 0);
        };
        let (found, next) = index.scan(cursor, count);
        (found.into_iter().map(|(member, score)| (member, score_of(score))).collect(), next)
    }

    /// The index of a member with this score, or its insertion point.
    fn position(&self, score: f64, member: &[u8]) -> usize {
        self.by_score.search(&element(score, member)).0
    }
}

/// Members of a range.
pub(super) struct Members<'a> {
    elements: Box<dyn Iterator<Item = &'a [u8]> + 'a>,
    len: usize,
}

impl<'a> Iterator for Members<'a> {
    type Item = Scored<'a>;

    fn next(&mut self) -> Option<Scored<'a>> {
        self.len = self.len.checked_sub(1)?;
        self.elements.next().map(split)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.len, Some(self.len))
    }
}

impl ExactSizeIterator for Members<'_> {}

/// An element of `by_score`.
fn element(score: f64, member: &[u8]) -> Vec<u8> {
    [&ordered(score)[..], member].concat()
}

/// The member of an element, and its score.
fn split(element: &[u8]) -> Scored<'_> {
    let (score, member) = element.split_at(SCORE);
    (member, score_of(score))
}

/// Encodes a score so that byte order equals numeric order. -0.0 is encoded as 0.0.
fn ordered(score: f64) -> [u8; SCORE] {
    let (bits, sign) = ((score + 0.0).to_bits(), 1 << 63);
    (if bits & sign == 0 { bits | sign } else { !bits }).to_be_bytes()
}

/// Decodes a score.
fn score_of(bytes: &[u8]) -> f64 {
    let (bits, sign) = (bytes.try_into().map_or(0, u64::from_be_bytes), 1 << 63);
    f64::from_bits(if bits & sign == 0 { !bits } else { bits ^ sign })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use quickcheck::{NoShrink, quickcheck};

    use super::*;

    quickcheck! {
        fn score_encoding_preserves_order(a: f64, b: f64) -> bool {
            let all = [a, b, 0.0, -0.0, f64::INFINITY, f64::NEG_INFINITY, f64::MIN_POSITIVE];
            let all: Vec<f64> = all.into_iter().filter(|score| !score.is_nan()).collect();
            all.iter().all(|&a| {
                score_of(&ordered(a)) == a
                    && all.iter().all(|&b| a.partial_cmp(&b) == Some(ordered(a).cmp(&ordered(b))))
            })
        }

        // Grows the set to a few hundred members, and then shrinks it. A failure needs many
        // members, so minimizing its input would take minutes.
        fn sorted_set_matches_reference_model(changes: NoShrink<Vec<(u16, Option<i8>)>>) -> bool {
            let (mut set, mut map) = (SortedSet::default(), BTreeMap::new());
            for round in 0..5_u16 {
                for (number, score) in changes.inner() {
                    let member = format!("member {}", number.wrapping_mul(2 * round + 1) % 500);
                    let member = member.into_bytes();
                    if let Some(score) = score.filter(|_| round < 4) {
                        set.insert(&member, score.into());
                        map.insert(member, f64::from(score));
                    } else {
                        assert_eq!(set.remove(&member), map.remove(&member).is_some());
                    }
                }
            }
            let members = map.iter().map(|(member, score)| (&member[..], *score));
            let mut members: Vec<Scored<'_>> = members.collect();
            members.sort_by(|a, b| a.1.total_cmp(&b.1).then(a.0.cmp(b.0)));
            let below = |score| members.partition_point(|member| member.1 < score);
            let scores = || (-128..127).map(f64::from);
            let ranks = members.len() / 3..members.len() / 2;
            let expected = members[ranks.clone()].iter().rev();
            set.iter().eq(members.iter().copied())
                && set.range(ranks, true).eq(expected.copied())
                && (0..).zip(&members).all(|(rank, (member, _))| set.rank(member) == Some(rank))
                && scores().all(|score| set.below(score, false) == below(score))
                && scores().all(|score| set.below(score, true) == below(score + 0.5))
        }
    }
}
