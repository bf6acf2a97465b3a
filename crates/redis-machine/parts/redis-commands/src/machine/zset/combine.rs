//! Unions, intersections and differences of sorted sets. A member of a plain set has the score 1.

use std::borrow::Cow;

use super::super::keyspace::Keyspace;
use super::super::meter::{Meter, SEARCH, VISIT};
use super::super::notifications::classes::ZSET;
use super::super::set::Set;
use super::super::sort::charge_sorting;
use super::super::values::Kind as _;
use super::super::{Args, Done, Error, SYNTAX, is_keyword, non_negative, number};
use super::{SortedSet, score, scored};
use crate::Replies;

/// `ZUNION`, `ZINTER` and `ZDIFF`.
pub(super) fn reply(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    if let Some(call) = Call::read(keys, args, 1, out)? {
        let set = call.combine()?;
        scored(set.range(0..set.len(), false), call.options.with_scores, &keys.meter, out)?;
    }
    Ok(())
}

/// `ZUNIONSTORE`, `ZINTERSTORE` and `ZDIFFSTORE`.
pub(super) fn store(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    if let Some(call) = Call::read(keys, args, 2, out)? {
        let set = call.combine()?;
        out.integer(set.len() as i64);
        keys.store(args[1], set, ZSET, args[0]);
    }
    Ok(())
}

pub(super) fn zintercard(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    if let Some(call) = Call::read(keys, args, 1, out)? {
        let mut common = call.common().take(call.options.limit);
        out.integer(common.try_fold(0, |count, member| member.map(|_| count + 1))?);
    }
    Ok(())
}

/// A parsed command with its input sets.
struct Call<'a> {
    name: &'a [u8],
    /// The sets and their weights. For a union or an intersection, they are sorted by size.
    sources: Vec<(Source<'a>, f64)>,
    options: Options,
    meter: &'a Meter,
}

/// The options after the keys.
struct Options {
    weights: Vec<f64>,
    aggregate: fn(f64, f64) -> f64,
    with_scores: bool,
    /// The `LIMIT` of `ZINTERCARD`.
    limit: usize,
}

#[derive(Clone, Copy)]
enum Source<'a> {
    Absent,
    Plain(&'a Set),
    Sorted(&'a SortedSet),
}

type Scored<'a> = (Cow<'a, [u8]>, f64);

impl<'a> Call<'a> {
    /// Parses a command with `numkeys` at index `first`. Returns `None` if it wrote an error reply.
    fn read(
        keys: &'a Keyspace,
        args: Args<'a>,
        first: usize,
        out: &mut Replies<'_>,
    ) -> Result<Option<Self>, Error> {
        let count = non_negative(number(args[first])?).unwrap_or(0);
        if count == 0 {
            let name = String::from_utf8_lossy(args[0]).to_lowercase();
            out.error(&format!("ERR at least 1 input key is needed for '{name}' command"));
            return Ok(None);
        }
        let (names, options) = args[first + 1..].split_at_checked(count).ok_or(SYNTAX)?;
        let sources = names.iter().map(|name| Source::of(keys, name));
        let sources = sources.collect::<Result<Vec<_>, Error>>()?;
        let options = Options::read(args[0], options, count)?;
        let weights = options.weights.iter().copied();
        let mut sources: Vec<_> = sources.into_iter().zip(weights).collect();
        if !args[0].starts_with(b"ZDIFF") {
            sources.sort_by_key(|(source, _)| source.len());
        }
        Ok(Some(Self { name: args[0], sources, options, meter: &keys.meter }))
    }

    fn combine(&self) -> Result<SortedSet, Error> {
        let mut members: Vec<Scored<'_>> = match self.name.get(1) {
            Some(b'U') => self.union(),
            Some(b'I') => self.common().collect(),
            _ => self.difference().collect(),
        }?;
        let len = members.len();
        members.iter().try_for_each(|(member, _)| charge_sorting(len, member.len(), self.meter))?;
        // Inserting in sorted order packs the leaves more densely.
        members.sort_unstable_by(|a, b| a.1.total_cmp(&b.1).then_with(|| a.0.cmp(&b.0)));
        let mut set = SortedSet::default();
        members.iter().try_for_each(|(member, score)| set.add(member, *score, self.meter))?;
        Ok(set)
    }

    fn union(&self) -> Result<Vec<Scored<'a>>, Error> {
        let len = self.sources.iter().map(|(source, _)| source.len()).sum();
        let mut all: Vec<Scored<'a>> = Vec::new();
        for member in self.sources.iter().flat_map(|&source| weighted(source)) {
            self.meter.charge(SEARCH)?;
            charge_sorting(len, member.0.len(), self.meter)?;
            all.push(member);
        }
        // The sort must be stable, because floating-point sums depend on the order of the sets.
        all.sort_by(|a, b| a.0.cmp(&b.0));
        all.dedup_by(|next, kept| {
            let is_same = next.0 == kept.0;
            if is_same {
                kept.1 = (self.options.aggregate)(kept.1, next.1);
            }
            is_same
        });
        Ok(all)
    }

    /// The intersection of the sets.
    fn common(&self) -> impl Iterator<Item = Result<Scored<'a>, Error>> {
        let others = self.sources.get(1..).unwrap_or_default();
        let members = self.sources.first().into_iter().flat_map(|&first| weighted(first));
        let aggregate = move |(member, mut sum): Scored<'a>| {
            self.meter.charge(VISIT)?;
            for &(other, weight) in others {
                let Some(score) = self.score(other, &member)? else { return Ok(None) };
                sum = (self.options.aggregate)(sum, weight * score);
            }
            Ok(Some((member, sum)))
        };
        members.map(aggregate).filter_map(Result::transpose)
    }

    /// The members that occur only in the first set.
    fn difference(&self) -> impl Iterator<Item = Result<Scored<'a>, Error>> {
        let others = self.sources.get(1..).unwrap_or_default();
        let members = self.sources.first().into_iter().flat_map(|(first, _)| first.iter());
        let keep = move |member: Scored<'a>| {
            self.meter.charge(VISIT)?;
            for &(other, _) in others {
                if self.score(other, &member.0)?.is_some() {
                    return Ok(None);
                }
            }
            Ok(Some(member))
        };
        members.map(keep).filter_map(Result::transpose)
    }

    fn score(&self, source: Source<'_>, member: &[u8]) -> Result<Option<f64>, Error> {
        self.meter.element(SEARCH, member).map(|()| source.score(member))
    }
}

impl Options {
    fn read(name: &[u8], args: Args<'_>, keys_len: usize) -> Result<Self, Error> {
        let (is_counted, is_stored) = (name == b"ZINTERCARD", name.ends_with(b"STORE"));
        let has_weights = !is_counted && !name.starts_with(b"ZDIFF");
        let mut options = Self {
            weights: vec![1.0; keys_len],
            aggregate: sum,
            with_scores: false,
            limit: usize::MAX,
        };
        let mut args = args.iter();
        while let Some(word) = args.next() {
            match () {
                () if has_weights && args.len() >= keys_len && is_keyword(word, "WEIGHTS") => {
                    let weights = args.by_ref().take(keys_len).map(|weight| score::parse(weight));
                    let weights = weights.collect::<Option<_>>();
                    options.weights = weights.ok_or("ERR weight value is not a float")?;
                }
                () if has_weights && args.len() > 0 && is_keyword(word, "AGGREGATE") => {
                    options.aggregate = match args.next() {
                        Some(word) if is_keyword(word, "SUM") => sum,
                        Some(word) if is_keyword(word, "MIN") => |a, b| if b < a { b } else { a },
                        Some(word) if is_keyword(word, "MAX") => |a, b| if b > a { b } else { a },
                        _ => return Err(SYNTAX),
                    };
                }
                () if !is_counted && !is_stored && is_keyword(word, "WITHSCORES") => {
                    options.with_scores = true;
                }
                () if is_counted && args.len() > 0 && is_keyword(word, "LIMIT") => {
                    let limit = args.next().and_then(|limit| number(limit).ok());
                    let limit = limit.and_then(non_negative);
                    let limit = limit.ok_or("ERR LIMIT can't be negative")?;
                    options.limit = if limit == 0 { usize::MAX } else { limit };
                }
                () => return Err(SYNTAX),
            }
        }
        Ok(options)
    }
}

impl<'a> Source<'a> {
    fn of(keys: &'a Keyspace, key: &[u8]) -> Result<Self, Error> {
        if let Ok(set) = keys.value::<SortedSet>(key) {
            return Ok(set.map_or(Self::Absent, Self::Sorted));
        }
        Ok(keys.value::<Set>(key)?.map_or(Self::Absent, Self::Plain))
    }

    fn len(self) -> usize {
        match self {
            Self::Absent => 0,
            Self::Plain(set) => set.len(),
            Self::Sorted(set) => set.len(),
        }
    }

    fn iter(self) -> impl Iterator<Item = Scored<'a>> {
        let (plain, sorted) = match self {
            Self::Absent => (None, None),
            Self::Plain(set) => (Some(set), None),
            Self::Sorted(set) => (None, Some(set)),
        };
        let plain = plain.into_iter().flat_map(Set::iter).map(|member| (member, 1.0));
        let sorted = sorted.into_iter().flat_map(SortedSet::iter);
        plain.chain(sorted.map(|(member, score)| (Cow::Borrowed(member), score)))
    }

    fn score(self, member: &[u8]) -> Option<f64> {
        match self {
            Self::Absent => None,
            Self::Plain(set) => set.contains(member).then_some(1.0),
            Self::Sorted(set) => set.score(member),
        }
    }
}

fn weighted((source, weight): (Source<'_>, f64)) -> impl Iterator<Item = Scored<'_>> {
    source.iter().map(move |(member, score)| (member, nan_to_zero(weight * score)))
}

/// Adds scores. As in Redis, `inf - inf` is zero, and so is `inf` with a weight of zero.
fn sum(a: f64, b: f64) -> f64 {
    nan_to_zero(a + b)
}

const fn nan_to_zero(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score }
}
