//! The hash type and its commands.

use std::borrow::Cow;

use redis_types::float::Float;
use redis_types::map::Map;

use super::keyspace::Keyspace;
use super::notifications::classes::HASH;
use super::scan::{self, Scan};
use super::strings::{NOT_FINITE, OVERFLOW, charge_floats, float};
use super::table::{CommandSpec, ONE, read, write};
use super::values::Kind;
use super::{Args, Done, Error, SYNTAX, V3, WRONG_COUNT, is_keyword, number, random};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("HDEL", -3, ONE, hdel).since(V3),
    read("HEXISTS", 3, ONE, hexists).since(V3),
    read("HGET", 3, ONE, hget).since(V3),
    read("HGETALL", 2, ONE, hgetall).since(V3),
    write("HINCRBY", 4, ONE, hincrby).may_grow().since(V3),
    write("HINCRBYFLOAT", 4, ONE, hincrbyfloat).may_grow().since(V3).amplifies(),
    read("HKEYS", 2, ONE, hkeys).since(V3),
    read("HLEN", 2, ONE, hlen).since(V3),
    read("HMGET", -3, ONE, hmget).since(V3),
    write("HMSET", -4, ONE, hset).may_grow().since(V3),
    read("HRANDFIELD", -2, ONE, hrandfield).since(V3),
    read("HSCAN", -3, ONE, hscan).since(V3),
    write("HSET", -4, ONE, hset).may_grow().since(V3),
    write("HSETNX", 4, ONE, hsetnx).may_grow().since(V3),
    read("HSTRLEN", 3, ONE, hstrlen).since(V3),
    read("HVALS", 2, ONE, hvals).since(V3),
];

/// Redis' `hash-max-listpack-entries` and `hash-max-listpack-value`. A hash that exceeds either
/// permanently switches to the large encoding and its iteration order.
const SMALL_LEN_MAX: usize = 128;
const SMALL_BYTES_MAX: usize = 64;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Hash(Map);

impl Kind for Hash {
    const REPRESENTATIONS: &'static [&'static str] = &["hash", "hash-large"];
    const REQUEST: &'static str = "HSET";

    fn new(form: usize) -> Self {
        Self(if form == 0 { Map::default() } else { Map::sorted() })
    }

    fn form(&self) -> usize {
        self.0.is_sorted().into()
    }

    fn encoding(&self) -> &'static str {
        if self.0.is_sorted() { "hashtable" } else { "listpack" }
    }

    fn len(&self) -> usize {
        self.0.len()
    }

    fn weight_bytes(&self) -> usize {
        self.0.weight_bytes()
    }

    fn part<'a>(
        &'a self,
        first: usize,
        bytes_max: usize,
        arguments: &mut Vec<Cow<'a, [u8]>>,
    ) -> usize {
        let pairs = self.0.part(first, bytes_max);
        arguments.extend(pairs.flat_map(|(field, value)| [field, value]).map(Cow::Borrowed));
        first + arguments.len() / 2
    }

    fn load(&mut self, arguments: &[&[u8]]) {
        for &[field, value] in arguments.as_chunks().0 {
            self.0.insert(field, value);
        }
    }
}

impl Hash {
    pub(super) const fn bytes(&self) -> usize {
        self.0.bytes()
    }

    pub(super) fn get(&self, field: &[u8]) -> Option<&[u8]> {
        self.0.get(field)
    }

    /// Sets a field, and returns whether it is new.
    fn set(&mut self, field: &[u8], value: &[u8]) -> bool {
        if field.len() > SMALL_BYTES_MAX || value.len() > SMALL_BYTES_MAX {
            self.0.sort();
        }
        let is_new = self.0.insert(field, value);
        if self.0.len() > SMALL_LEN_MAX {
            self.0.sort();
        }
        is_new
    }
}

fn field<'a>(keys: &'a Keyspace, args: Args<'_>) -> Result<Option<&'a [u8]>, Error> {
    Ok(keys.value::<Hash>(args[1])?.and_then(|hash| hash.0.get(args[2])))
}

fn hget(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    keys.meter.optional(field(keys, args)?, out)
}

fn hexists(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.integer(field(keys, args)?.is_some().into());
    Ok(())
}

fn hstrlen(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.integer(field(keys, args)?.map_or(0, <[u8]>::len) as i64);
    Ok(())
}

fn hlen(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.integer(keys.value::<Hash>(args[1])?.map_or(0, Kind::len) as i64);
    Ok(())
}

fn hmget(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let hash = keys.value::<Hash>(args[1])?;
    out.array(args.len() - 2);
    let mut values = args[2..].iter().map(|field| hash.and_then(|hash| hash.0.get(field)));
    values.try_for_each(|value| keys.meter.optional(value, out))
}

fn hgetall(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let hash = keys.value::<Hash>(args[1])?;
    out.map(hash.map_or(0, Kind::len));
    for (field, value) in hash.iter().flat_map(|hash| hash.0.iter()) {
        keys.meter.bulk(field, out)?;
        keys.meter.bulk(value, out)?;
    }
    Ok(())
}

fn hkeys(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let hash = keys.value::<Hash>(args[1])?;
    out.array(hash.map_or(0, Kind::len));
    let mut pairs = hash.into_iter().flat_map(|hash| hash.0.iter());
    pairs.try_for_each(|(field, _)| keys.meter.bulk(field, out))
}

fn hvals(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let hash = keys.value::<Hash>(args[1])?;
    out.array(hash.map_or(0, Kind::len));
    let mut pairs = hash.into_iter().flat_map(|hash| hash.0.iter());
    pairs.try_for_each(|(_, value)| keys.meter.bulk(value, out))
}

/// `HRANDFIELD key [count [WITHVALUES]]`.
fn hrandfield(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let Some(&count) = args.get(2) else {
        let hash = keys.value::<Hash>(args[1])?;
        let found = hash.and_then(|hash| hash.0.at(keys.draw(hash.len())));
        return keys.meter.optional(found.map(|(field, _)| field), out);
    };
    let count = random::count(count)?;
    let has_values = match args[3..] {
        [] => false,
        [word] if is_keyword(word, "WITHVALUES") => true,
        _ => return Err(SYNTAX),
    };
    if has_values && count.unsigned_abs() > i64::MAX as u64 / 2 {
        return Err("ERR value is out of range");
    }
    let Some(hash) = keys.value::<Hash>(args[1])? else {
        out.array(0);
        return Ok(());
    };
    let chosen = random::elements(keys, count, hash.len(), |index| {
        let (field, value) = hash.0.at(index).unwrap_or_default();
        ((field, value), field.len() + value.len())
    })?;
    if has_values {
        out.pairs(chosen.len());
    } else {
        out.array(chosen.len());
    }
    for (field, value) in chosen {
        if has_values {
            out.pair();
        }
        keys.meter.bulk(field, out)?;
        if has_values {
            keys.meter.bulk(value, out)?;
        }
    }
    Ok(())
}

fn hscan(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let cursor = scan::cursor(args[2])?;
    let Some(hash) = keys.value::<Hash>(args[1])? else {
        scan::reply(0, 0, out);
        return Ok(());
    };
    let scan = Scan::new(&args[3..], false)?;
    let (found, next) = hash.0.scan(cursor, scan.count);
    let found = scan.filter(found, |(field, _)| field, &keys.meter)?;
    scan::reply(next, 2 * found.len(), out);
    for (field, value) in found {
        keys.meter.bulk(field, out)?;
        keys.meter.bulk(value, out)?;
    }
    Ok(())
}

/// `HSET` and `HMSET`.
fn hset(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (pairs, remainder) = args[2..].as_chunks();
    if !remainder.is_empty() {
        return Err(WRONG_COUNT);
    }
    let new = keys.change_value(args[1], |hash: &mut Hash| {
        pairs.iter().filter(|[field, value]| hash.set(field, value)).count()
    })?;
    keys.notify(HASH, "hset", args[1]);
    if args[0] == b"HSET" {
        out.integer(new as i64);
    } else {
        out.ok();
    }
    Ok(())
}

fn hsetnx(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let is_new = field(keys, args)?.is_none();
    if is_new {
        keys.change_value(args[1], |hash: &mut Hash| hash.set(args[2], args[3]))?;
        keys.notify(HASH, "hset", args[1]);
    }
    out.integer(is_new.into());
    Ok(())
}

fn hdel(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let removed = keys.change_if(args[1], |hash: &mut Hash| {
        let removed = args[2..].iter().filter(|field| hash.0.remove(field)).count();
        (removed, removed > 0)
    })?;
    if removed > 0 {
        keys.notify_removal(HASH, "hdel", args[1]);
    }
    out.integer(removed as i64);
    Ok(())
}

fn hincrby(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let amount = number(args[3])?;
    let old = field(keys, args)?.map_or(Ok(0), number);
    let old = old.map_err(|_| "ERR hash value is not an integer")?;
    let sum = old.checked_add(amount).ok_or(OVERFLOW)?;
    let text = sum.to_string();
    keys.change_value(args[1], |hash: &mut Hash| hash.set(args[2], text.as_bytes()))?;
    keys.notify(HASH, "hincrby", args[1]);
    out.integer(sum);
    Ok(())
}

fn hincrbyfloat(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    charge_floats(field(keys, args).ok().flatten(), args[3], &keys.meter)?;
    let amount = float(args[3])?.ok_or("ERR value is NaN or Infinity")?;
    let old = field(keys, args)?.map_or(Ok(Some(Float::default())), float);
    let old = old.map_err(|_| "ERR hash value is not a float")?;
    let sum = old.and_then(|old| old.plus(amount)).ok_or(NOT_FINITE)?.to_string();
    keys.change_value(args[1], |hash: &mut Hash| hash.set(args[2], sum.as_bytes()))?;
    keys.notify(HASH, "hincrbyfloat", args[1]);
    out.bulk(sum.as_bytes());
    Ok(())
}
