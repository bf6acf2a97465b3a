//! Range commands of sorted sets: by rank, by score, and lexicographical.
//!
//! Redis defines a lexicographical range only if all scores are equal. Otherwise a small set gives
//! the same result as Redis, and a large one is searched as if its members were sorted.

use std::cmp::Ordering;
use std::ops::Range;

use super::super::keyspace::Keyspace;
use super::super::meter::{SEARCH, VISIT};
use super::super::notifications::classes::ZSET;
use super::super::strings;
use super::super::values::Kind;
use super::super::{Args, Done, Error, SYNTAX, is_keyword, number};
use super::{SortedSet, score, scored};
use crate::Replies;

/// The kind of a range.
#[derive(Clone, Copy, Debug, PartialEq)]
enum By {
    Rank,
    Score,
    Lex,
}

/// The lower and upper bound of a range.
enum Bounds<'a> {
    Ranks(i64, i64),
    Scores(Bound<f64>, Bound<f64>),
    Lex(Bound<&'a [u8]>, Bound<&'a [u8]>),
}

/// One bound of a range. `Least` (`-`) and `Greatest` (`+`) sort before and after all strings.
#[derive(Clone, Copy)]
enum Bound<T> {
    Least,
    At(T, IsIncluded),
    Greatest,
}

type IsIncluded = bool;

/// A parsed range query.
struct Query<'a> {
    bounds: Bounds<'a>,
    is_reversed: bool,
    /// The offset and count of `LIMIT`.
    limit: (i64, i64),
    with_scores: bool,
}

/// `ZRANGE` and its older variants, such as `ZRANGEBYSCORE`.
pub(super) fn zrange(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let query = Query::read(args[0], &args[2..])?;
    let Some(set) = keys.value::<SortedSet>(args[1])? else {
        out.array(0);
        return Ok(());
    };
    let members = set.range(query.ranks(keys, set)?, query.is_reversed);
    scored(members, query.with_scores, &keys.meter, out)
}

pub(super) fn zrangestore(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let query = Query::read(args[0], &args[3..])?;
    let mut copy = SortedSet::default();
    if let Some(set) = keys.value::<SortedSet>(args[2])? {
        let mut members = set.range(query.ranks(keys, set)?, false);
        members.try_for_each(|(member, score)| copy.add(member, score, &keys.meter))?;
    }
    out.integer(copy.len() as i64);
    keys.store(args[1], copy, ZSET, args[0]);
    Ok(())
}

/// `ZCOUNT` and `ZLEXCOUNT`.
pub(super) fn zcount(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let by = if args[0] == b"ZCOUNT" { By::Score } else { By::Lex };
    let bounds = Bounds::read(by, args[2], args[3])?;
    out.integer(bounds.ranks_of(keys, args[1])?.len() as i64);
    Ok(())
}

/// `ZREMRANGEBYRANK`, `ZREMRANGEBYSCORE` and `ZREMRANGEBYLEX`.
pub(super) fn zremrange(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let by = range_kind(args[0]);
    let ranks = Bounds::read(by, args[2], args[3])?.ranks_of(keys, args[1])?;
    let removed = ranks.len();
    keys.change_metered(args[1], |set: &mut SortedSet, meter| {
        Ok((set.remove_range(ranks, meter)?, removed > 0))
    })?;
    if removed > 0 {
        let event = match by {
            By::Rank => "zremrangebyrank",
            By::Score => "zremrangebyscore",
            By::Lex => "zremrangebylex",
        };
        keys.notify_removal(ZSET, event, args[1]);
    }
    out.integer(removed as i64);
    Ok(())
}

/// Derives the kind of range from the command name.
fn range_kind(name: &[u8]) -> By {
    match () {
        () if name.ends_with(b"BYSCORE") => By::Score,
        () if name.ends_with(b"BYLEX") => By::Lex,
        () => By::Rank,
    }
}

impl<'a> Query<'a> {
    /// Parses the bounds and options of any command of the `ZRANGE` family.
    fn read(name: &[u8], args: Args<'a>) -> Result<Self, Error> {
        let is_general = matches!(name, b"ZRANGE" | b"ZRANGESTORE");
        let (mut by, mut is_reversed) = (range_kind(name), name.starts_with(b"ZREV"));
        let (mut limit, mut with_scores) = (None, false);
        let [first, last, options @ ..] = args else {
            return Err(SYNTAX);
        };
        let mut options = options.iter();
        while let Some(option) = options.next() {
            match () {
                () if name != b"ZRANGESTORE" && is_keyword(option, "WITHSCORES") => {
                    with_scores = true
                }
                () if is_keyword(option, "LIMIT") && options.len() >= 2 => {
                    let mut next = || options.next().map_or(Err(SYNTAX), |count| number(count));
                    limit = Some((next()?, next()?));
                }
                () if is_general && !is_reversed && is_keyword(option, "REV") => is_reversed = true,
                () if is_general && by == By::Rank && is_keyword(option, "BYSCORE") => {
                    by = By::Score
                }
                () if is_general && by == By::Rank && is_keyword(option, "BYLEX") => by = By::Lex,
                () => return Err(SYNTAX),
            }
        }

        if by == By::Rank && limit.is_some_and(|limit| limit.1 != -1) {
            return Err(
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
            );
        }
        if by == By::Lex && with_scores {
            return Err("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
        }

        let swaps = is_reversed && by != By::Rank;
        let (first, last) = if swaps { (last, first) } else { (first, last) };
        let bounds = Bounds::read(by, first, last)?;
        Ok(Self { bounds, is_reversed, limit: limit.unwrap_or((0, -1)), with_scores })
    }

    fn ranks(&self, keys: &Keyspace, set: &SortedSet) -> Result<Range<usize>, Error> {
        // A negative offset gives an empty result, and a negative count means no limit.
        let [offset, count] =
            [self.limit.0, self.limit.1].map(|limit| usize::try_from(limit).unwrap_or(usize::MAX));
        let Range { start, end } = self.bounds.ranks(keys, set, self.is_reversed, offset)?;
        let count = count.min(end - start);
        Ok(if self.is_reversed { end - count..end } else { start..start + count })
    }
}

impl<'a> Bounds<'a> {
    fn read(by: By, first: &'a [u8], last: &'a [u8]) -> Result<Self, Error> {
        match by {
            By::Rank => Ok(Self::Ranks(number(first)?, number(last)?)),
            By::Score => {
                let bounds = score_bound(first).zip(score_bound(last));
                let (first, last) = bounds.ok_or("ERR min or max is not a float")?;
                Ok(Self::Scores(first, last))
            }
            By::Lex => {
                let bounds = lex_bound(first).zip(lex_bound(last));
                let (first, last) = bounds.ok_or("ERR min or max not valid string range item")?;
                Ok(Self::Lex(first, last))
            }
        }
    }

    fn ranks_of(&self, keys: &Keyspace, key: &[u8]) -> Result<Range<usize>, Error> {
        keys.value::<SortedSet>(key)?.map_or(Ok(0..0), |set| self.ranks(keys, set, false, 0))
    }

    /// The ranks within the bounds. Score and lexicographical ranges skip `offset` members.
    fn ranks(
        &self,
        keys: &Keyspace,
        set: &SortedSet,
        is_reversed: bool,
        offset: usize,
    ) -> Result<Range<usize>, Error> {
        let len = set.len();
        let (start, end) = match *self {
            Self::Ranks(first, last) => {
                let Range { start, end } = strings::range(first, last, len);
                return Ok(if is_reversed { len - end..len - start } else { start..end });
            }
            Self::Scores(first, last) => (
                first.rank(len, |score, is_included| set.below(score, !is_included)),
                last.rank(len, |score, is_included| set.below(score, is_included)),
            ),
            Self::Lex(first, last)
                if !keys.version().has_lex_search() || set.has_equal_scores() =>
            {
                (
                    first.rank(len, |text, is_included| set.before(text, !is_included)),
                    last.rank(len, |text, is_included| set.before(text, is_included)),
                )
            }
            Self::Lex(first, last) if set.form() == 0 => {
                keys.meter.each(len, VISIT)?;
                return Ok(walk(set, (first, last), is_reversed, offset).unwrap_or_default());
            }
            Self::Lex(first, last) => {
                keys.meter.each(len.max(1).ilog2() as usize, SEARCH)?;
                (
                    bisect(set, |member| !first.admits(member, Ordering::Greater)),
                    bisect(set, |member| last.admits(member, Ordering::Less)),
                )
            }
        };
        let end = end.max(start);
        let offset = offset.min(end - start);
        Ok(if is_reversed { start..end - offset } else { start + offset..end })
    }
}

/// Finds a lexicographical range by linear scan, as Redis does in a small set: starts at the first
/// member within one bound, and continues while members are within the other.
fn walk(
    set: &SortedSet,
    (first, last): (Bound<&[u8]>, Bound<&[u8]>),
    is_reversed: bool,
    offset: usize,
) -> Option<Range<usize>> {
    let members: Vec<&[u8]> =
        set.range(0..set.len(), is_reversed).map(|(member, _)| member).collect();
    let (near, far, side) =
        if is_reversed { (last, first, Ordering::Less) } else { (first, last, Ordering::Greater) };
    let has_begun = |member: &&[u8]| near.admits(member, side);
    let continues = |member: &&[u8]| far.admits(member, side.reverse());
    let start = members.iter().position(has_begun)?;
    if !has_begun(members.last()?) || !continues(&members[0]) || !continues(&members[start]) {
        return None;
    }
    let start = start.checked_add(offset)?;
    let end = start + members.get(start..)?.iter().copied().take_while(continues).count();
    Some(if is_reversed { set.len() - end..set.len() - start } else { start..end })
}

/// The rank of the first member that is not `is_before`, by binary search.
fn bisect(set: &SortedSet, is_before: impl Fn(&[u8]) -> bool) -> usize {
    let (mut start, mut end) = (0, set.len());
    while start < end {
        let middle = start.midpoint(end);
        if set.at(middle).is_some_and(|(member, _)| is_before(member)) {
            start = middle + 1;
        } else {
            end = middle;
        }
    }
    start
}

impl Bound<&[u8]> {
    /// Whether a member satisfies this bound, for a range on the given `side` of it.
    fn admits(self, member: &[u8], side: Ordering) -> bool {
        match self {
            Self::Least => side.is_gt(),
            Self::At(bound, is_included) => {
                member.cmp(bound) == side || is_included && member == bound
            }
            Self::Greatest => side.is_lt(),
        }
    }
}

impl<T> Bound<T> {
    fn rank(self, len: usize, rank: impl FnOnce(T, IsIncluded) -> usize) -> usize {
        match self {
            Self::Least => 0,
            Self::At(bound, is_included) => rank(bound, is_included),
            Self::Greatest => len,
        }
    }
}

/// Parses `1.5` or `(1.5`. An empty string is zero, as in Redis.
fn score_bound(text: &[u8]) -> Option<Bound<f64>> {
    let (text, is_included) = match text.strip_prefix(b"(") {
        Some(text) => (text, false),
        None => (text, true),
    };
    let score = if text.is_empty() { Some(0.0) } else { score::parse(text.trim_ascii_start()) };
    score.map(|score| Bound::At(score, is_included))
}

/// `[text`, `(text`, `-` or `+`.
fn lex_bound(text: &[u8]) -> Option<Bound<&[u8]>> {
    match text {
        b"-" => Some(Bound::Least),
        b"+" => Some(Bound::Greatest),
        [b'[', text @ ..] => Some(Bound::At(text, true)),
        [b'(', text @ ..] => Some(Bound::At(text, false)),
        _ => None,
    }
}
