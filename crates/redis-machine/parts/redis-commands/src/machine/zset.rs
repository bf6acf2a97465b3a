//! The sorted set type and its commands.
//!
//! | file | contents |
//! |---|---|
//! | this one | the command table, and the commands on members, scores and ranks |
//! | `set.rs` | the data structure |
//! | `ranges.rs` | ranges by rank, by score and in lexicographical order |
//! | `combine.rs` | unions, intersections and differences |
//! | `geo.rs` | geospatial commands |

use redis_types::score;

use super::keyspace::Keyspace;
use super::meter::{CHANGE, Meter, REPLY, SEARCH};
use super::notifications::classes::ZSET;
use super::scan::{self, Scan};
use super::table::{BUT_LAST, CommandSpec, NONE, ONE, TWO, read, write};
use super::values::Kind;
use super::{
    Args, Done, Error, SYNTAX, V3, V4, is_keyword, numbered_keys, parse_count, parse_non_negative,
    random,
};
use crate::Replies;

mod combine;
mod geo;
mod ranges;
mod set;

use set::Scored;
pub(super) use set::SortedSet;

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("BZMPOP", -5, NONE, bzmpop).since(V3),
    write("BZPOPMAX", -3, BUT_LAST, bzpop).since(V3),
    write("BZPOPMIN", -3, BUT_LAST, bzpop).since(V3),
    write("GEOADD", -5, ONE, geo::geoadd).may_grow().since(V4),
    read("GEODIST", -4, ONE, geo::geodist).since(V4).with_argument_cost(2 * SEARCH),
    read("GEOHASH", -2, ONE, geo::geohash).since(V4).with_argument_cost(2 * SEARCH),
    read("GEOPOS", -2, ONE, geo::geopos).since(V4).with_argument_cost(6 * SEARCH),
    write("GEORADIUS", -6, ONE, geo::store).may_grow().since(V4).copies(),
    write("GEORADIUSBYMEMBER", -5, ONE, geo::store).may_grow().since(V4).copies(),
    read("GEORADIUSBYMEMBER_RO", -5, ONE, geo::search).since(V4),
    read("GEORADIUS_RO", -6, ONE, geo::search).since(V4),
    read("GEOSEARCH", -7, ONE, geo::search).since(V4),
    write("GEOSEARCHSTORE", -8, TWO, geo::store).may_grow().since(V4).copies(),
    write("ZADD", -4, ONE, zadd).may_grow().since(V3),
    read("ZCARD", 2, ONE, zcard).since(V3),
    read("ZCOUNT", 4, ONE, ranges::zcount).since(V3),
    read("ZDIFF", -3, NONE, combine::reply).since(V3),
    write("ZDIFFSTORE", -4, ONE, combine::store).may_grow().since(V3).copies(),
    write("ZINCRBY", 4, ONE, zadd).may_grow().since(V3),
    read("ZINTER", -3, NONE, combine::reply).since(V3),
    read("ZINTERCARD", -3, NONE, combine::zintercard).since(V3),
    write("ZINTERSTORE", -4, ONE, combine::store).may_grow().since(V3).copies(),
    read("ZLEXCOUNT", 4, ONE, ranges::zcount).since(V3),
    write("ZMPOP", -4, NONE, zmpop).since(V3),
    read("ZMSCORE", -3, ONE, zmscore).since(V3),
    write("ZPOPMAX", -2, ONE, zpop).since(V3),
    write("ZPOPMIN", -2, ONE, zpop).since(V3),
    read("ZRANDMEMBER", -2, ONE, zrandmember).since(V3),
    read("ZRANGE", -4, ONE, ranges::zrange).since(V3),
    read("ZRANGEBYLEX", -4, ONE, ranges::zrange).since(V3),
    read("ZRANGEBYSCORE", -4, ONE, ranges::zrange).since(V3),
    write("ZRANGESTORE", -5, TWO, ranges::zrangestore).may_grow().since(V3).copies(),
    read("ZRANK", 3, ONE, zrank).since(V3).with_argument_cost(2 * SEARCH),
    write("ZREM", -3, ONE, zrem).since(V3).with_argument_cost(2 * CHANGE),
    write("ZREMRANGEBYLEX", 4, ONE, ranges::zremrange).since(V3),
    write("ZREMRANGEBYRANK", 4, ONE, ranges::zremrange).since(V3),
    write("ZREMRANGEBYSCORE", 4, ONE, ranges::zremrange).since(V3),
    read("ZREVRANGE", -4, ONE, ranges::zrange).since(V3),
    read("ZREVRANGEBYLEX", -4, ONE, ranges::zrange).since(V3),
    read("ZREVRANGEBYSCORE", -4, ONE, ranges::zrange).since(V3),
    read("ZREVRANK", 3, ONE, zrank).since(V3).with_argument_cost(2 * SEARCH),
    read("ZSCAN", -3, ONE, zscan).since(V3),
    read("ZSCORE", 3, ONE, zscore).since(V3),
    read("ZUNION", -3, NONE, combine::reply).since(V3),
    write("ZUNIONSTORE", -4, ONE, combine::store).may_grow().since(V3).copies(),
];

const NOT_A_FLOAT: Error = "ERR value is not a valid float";
const NOT_A_NUMBER: Error = "ERR resulting score is not a number (NaN)";

/// 2^62. Redis stores integral scores below this magnitude as integers.
const INTEGER_MAX: f64 = 4_611_686_018_427_387_904.0;

/// The `NX`, `XX`, `GT`, `LT` and `INCR` options of `ZADD`.
#[derive(Clone, Copy)]
struct AddOptions {
    must_exist: Option<bool>,
    only_greater: bool,
    only_less: bool,
    is_increment: bool,
}

impl AddOptions {
    /// Returns the new score of a member, or `None` if the options prevent the update.
    fn score(self, old: Option<f64>, score: f64) -> Result<Option<f64>, Error> {
        if self.must_exist.is_some_and(|must| must != old.is_some()) {
            return Ok(None);
        }
        let Some(old) = old else {
            return Ok(Some(score));
        };
        let score = if self.is_increment { old + score } else { score };
        if score.is_nan() {
            return Err(NOT_A_NUMBER);
        }
        let is_allowed = !(self.only_greater && score <= old || self.only_less && score >= old);
        Ok(is_allowed.then_some(score))
    }
}

/// `ZADD` and `ZINCRBY`.
fn zadd(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    const OPTIONS: [&str; 6] = ["NX", "XX", "GT", "LT", "CH", "INCR"];
    let word = |argument: &&[u8]| OPTIONS.iter().position(|word| is_keyword(argument, word));
    let (mut has, mut first) = ([false; OPTIONS.len()], 2);
    while let Some(word) = args.get(first).and_then(word) {
        (has[word], first) = (true, first + 1);
    }
    let [nx, xx, gt, lt, ch, incr] = has;
    let incr = incr || args[0] == b"ZINCRBY";

    let (pairs, remainder) = args.get(first..).unwrap_or_default().as_chunks();
    if pairs.is_empty() || !remainder.is_empty() {
        return Err(SYNTAX);
    }
    if nx && xx {
        return Err("ERR XX and NX options at the same time are not compatible");
    }
    if gt && lt || nx && (gt || lt) {
        return Err("ERR GT, LT, and/or NX options at the same time are not compatible");
    }
    if incr && pairs.len() > 1 {
        return Err("ERR INCR option supports a single increment-element pair");
    }

    let pairs =
        pairs.iter().map(|&[score, member]| Ok((score::parse(score).ok_or(NOT_A_FLOAT)?, member)));
    let pairs = pairs.collect::<Result<Vec<_>, Error>>()?;
    let must_exist = (nx || xx).then_some(xx);
    let add_options =
        AddOptions { must_exist, only_greater: gt, only_less: lt, is_increment: incr };
    put(keys, args[1], &pairs, add_options, ch, out)
}

/// Sets scores, and replies with the number of added members, plus updated ones for `CH`.
fn put(
    keys: &mut Keyspace,
    key: &[u8],
    pairs: &[(f64, &[u8])],
    add_options: AddOptions,
    counts_changed: bool,
    out: &mut Replies<'_>,
) -> Done {
    let (added, changed, last) = keys.change_if(key, |set| {
        let outcome = add(set, pairs, add_options);
        (outcome, outcome.is_ok_and(|(added, changed, _)| added + changed > 0))
    })??;
    if added + changed > 0 {
        keys.notify(ZSET, if add_options.is_increment { "zincr" } else { "zadd" }, key);
    }
    match last {
        Some(score) if add_options.is_increment => write_score(score, &keys.meter, out)?,
        None if add_options.is_increment => out.null(),
        _ => out.integer(added + if counts_changed { changed } else { 0 }),
    }
    Ok(())
}

/// Returns the counts of added and updated members, and the last member's score if it was set.
fn add(
    set: &mut SortedSet,
    pairs: &[(f64, &[u8])],
    add_options: AddOptions,
) -> Result<(i64, i64, Option<f64>), Error> {
    let (mut added, mut changed, mut last) = (0, 0, None);
    for &(score, member) in pairs {
        let old = set.score(member);
        last = add_options.score(old, score)?;
        let Some(score) = last.filter(|&score| old != Some(score)) else {
            continue;
        };
        set.insert(member, score);
        if old.is_none() {
            added += 1;
        } else {
            changed += 1;
        }
    }
    Ok((added, changed, last))
}

fn zrem(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let removed = keys.change_if(args[1], |set: &mut SortedSet| {
        let removed = args[2..].iter().filter(|member| set.remove(member)).count();
        (removed, removed > 0)
    })?;
    if removed > 0 {
        keys.notify_removal(ZSET, "zrem", args[1]);
    }
    out.integer(removed as i64);
    Ok(())
}

fn zcard(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.integer(keys.value::<SortedSet>(args[1])?.map_or(0, Kind::len) as i64);
    Ok(())
}

fn zscore(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = keys.value::<SortedSet>(args[1])?;
    optional(set.and_then(|set| set.score(args[2])), &keys.meter, out)
}

fn zmscore(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = keys.value::<SortedSet>(args[1])?;
    out.array(args.len() - 2);
    for member in &args[2..] {
        optional(set.and_then(|set| set.score(member)), &keys.meter, out)?;
    }
    Ok(())
}

fn optional(score: Option<f64>, meter: &Meter, out: &mut Replies<'_>) -> Done {
    match score {
        Some(score) => write_score(score, meter, out)?,
        None => out.null(),
    }
    Ok(())
}

fn write_score(score: f64, meter: &Meter, out: &mut Replies<'_>) -> Done {
    meter.charge(score::steps(score)).map(|()| out.double(&score::text(score)))
}

/// `ZRANK` and `ZREVRANK`.
fn zrank(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = keys.value::<SortedSet>(args[1])?;
    match set.and_then(|set| Some((set.len(), set.rank(args[2])?))) {
        Some((len, rank)) if args[0] == b"ZREVRANK" => out.integer((len - 1 - rank) as i64),
        Some((_, rank)) => out.integer(rank as i64),
        None => out.null(),
    }
    Ok(())
}

/// `ZPOPMIN` and `ZPOPMAX`.
fn zpop(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let count = match args[2..] {
        [] => None,
        [count] => Some(parse_non_negative(count)?),
        _ => return Err(SYNTAX),
    };
    let popped = pop(keys, args[1], args[0] == b"ZPOPMIN", count.unwrap_or(1))?;
    let mut popped = popped.iter().map(|(member, score)| (&member[..], *score));
    if count.is_some() {
        scored(popped, true, &keys.meter, out)
    } else {
        out.array(2 * popped.len());
        popped.try_for_each(|(member, score)| pair(member, score, &keys.meter, out))
    }
}

fn zmpop(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (names, options) = numbered_keys(&args[1..])?;
    let is_min = match options.first() {
        Some(side) if is_keyword(side, "MIN") => true,
        Some(side) if is_keyword(side, "MAX") => false,
        _ => return Err(SYNTAX),
    };
    let count = parse_count(&options[1..])?;
    let Some(name) = keys.first_of::<SortedSet>(names)? else {
        out.null_array();
        return Ok(());
    };
    let popped = pop(keys, name, is_min, count)?;
    out.array(2);
    out.bulk(name);
    out.array(popped.len());
    for (member, score) in popped {
        out.array(2);
        pair(&member, score, &keys.meter, out)?;
    }
    Ok(())
}

/// `BZMPOP`: a timeout, followed by the arguments of `ZMPOP`.
fn bzmpop(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    zmpop(keys, &args[1..], out)
}

/// One attempt of `BZPOPMIN` or `BZPOPMAX`. The blocking itself is in `waits`.
fn bzpop(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let Some(name) = keys.first_of::<SortedSet>(&args[1..args.len() - 1])? else {
        out.null_array();
        return Ok(());
    };
    let popped = pop(keys, name, args[0] == b"BZPOPMIN", 1)?;
    out.array(3);
    out.bulk(name);
    popped.iter().try_for_each(|(member, score)| pair(member, *score, &keys.meter, out))
}

/// `ZRANDMEMBER key [count [WITHSCORES]]`.
fn zrandmember(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let Some(&count) = args.get(2) else {
        let set = keys.value::<SortedSet>(args[1])?;
        let found = set.and_then(|set| set.at(keys.draw(set.len())));
        return keys.meter.optional(found.map(|found| found.0), out);
    };
    let count = random::count(count)?;
    let with_scores = match args[3..] {
        [] => false,
        [word] if is_keyword(word, "WITHSCORES") => true,
        _ => return Err(SYNTAX),
    };
    if with_scores && count.unsigned_abs() > i64::MAX as u64 / 2 {
        return Err("ERR value is out of range");
    }
    let chosen = match keys.value::<SortedSet>(args[1])? {
        Some(set) => random::elements(keys, count, set.len(), |index| {
            let found = set.at(index).unwrap_or_default();
            (found, found.0.len())
        })?,
        None => Vec::new(),
    };
    scored(chosen.into_iter(), with_scores, &keys.meter, out)
}

fn zscan(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let cursor = scan::cursor(args[2])?;
    let Some(set) = keys.value::<SortedSet>(args[1])? else {
        scan::reply(0, 0, out);
        return Ok(());
    };
    let scan = Scan::new(&args[3..], false)?;
    let (found, next) = set.scan(cursor, scan.count);
    let found = scan.filter(found, |(member, _)| member, &keys.meter)?;
    scan::reply(next, 2 * found.len(), out);
    for (member, score) in found {
        keys.meter.bulk(member, out)?;
        keys.meter.charge(score::steps(score))?;
        // The score is a bulk string even in RESP3, and a small set prints all digits of integers.
        let is_integer = set.form() == 0 && score.fract() == 0.0 && score.abs() < INTEGER_MAX;
        out.bulk(&if is_integer { format!("{score:.0}").into_bytes() } else { score::text(score) });
    }
    Ok(())
}

/// Pops the lowest or highest members, and returns them in pop order.
fn pop(
    keys: &mut Keyspace,
    key: &[u8],
    is_min: bool,
    count: usize,
) -> Result<Vec<(Vec<u8>, f64)>, Error> {
    let popped = keys.change_metered(key, |set: &mut SortedSet, meter| {
        let len = count.min(set.len());
        let ranks = if is_min { 0..len } else { set.len() - len..set.len() };
        let owned = |(member, score): Scored<'_>| {
            meter.element(REPLY, member).map(|()| (member.to_vec(), score))
        };
        let popped = set.range(ranks.clone(), !is_min).map(owned);
        let popped: Vec<_> = popped.collect::<Result<_, Error>>()?;
        set.remove_range(ranks, meter)?;
        Ok((popped, len > 0))
    })?;
    if !popped.is_empty() {
        keys.notify_removal(ZSET, if is_min { "zpopmin" } else { "zpopmax" }, key);
    }
    Ok(popped)
}

/// Writes members, optionally with scores. RESP3 nests each member and its score in a pair.
fn scored<'a>(
    mut members: impl ExactSizeIterator<Item = Scored<'a>>,
    with_scores: bool,
    meter: &Meter,
    out: &mut Replies<'_>,
) -> Done {
    if !with_scores {
        out.array(members.len());
        return members.try_for_each(|(member, _)| meter.bulk(member, out));
    }
    out.pairs(members.len());
    members.try_for_each(|(member, score)| {
        out.pair();
        pair(member, score, meter, out)
    })
}

fn pair(member: &[u8], score: f64, meter: &Meter, out: &mut Replies<'_>) -> Done {
    meter.bulk(member, out)?;
    write_score(score, meter, out)
}
