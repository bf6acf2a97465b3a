//! The stream type and its commands. IDs, entries and consumer groups are in `redis_types::stream`.
//!
//! | file | contents |
//! |---|---|
//! | this one | the command table, and the commands on entries |
//! | `value.rs` | the value, and its encoding in snapshots and backups |
//! | `trim.rs` | `MAXLEN` and `MINID` |
//! | `read.rs` | `XREAD` and `XREADGROUP` |
//! | `groups.rs` | `XGROUP`, `XACK` and `XPENDING` |
//! | `claim.rs` | `XCLAIM` and `XAUTOCLAIM` |
//! | `info.rs` | `XINFO` |
//! | `dump.rs` | the RDB encoding |
//!
//! Generated IDs use the wall clock as recorded in the log, so they are the same on all nodes.
//! Delivery times use log time, so wall clock corrections do not affect idle times.

use redis_types::stream::entries::Entry;
use redis_types::stream::id::{self, Id};

use super::keyspace::Keyspace;
use super::meter::{CHANGE, Meter, REPLY, SEARCH, VISIT};
use super::notifications::classes::STREAM;
use super::table::{CommandSpec, NONE, ONE, SECOND, read as reader, write};
use super::values::Kind;
use super::{Args, Done, Error, SYNTAX, V4, is_keyword, number};
use crate::Replies;

mod claim;
pub(super) mod dump;
mod groups;
mod info;
mod read;
mod trim;
mod value;

pub(super) use read::block_ms;
pub(super) use read::first_key;
pub(super) use read::is_short_group_read;
pub(super) use read::waiting::{Interest, interests, last_ids, read_now};
use trim::Trim;
pub(super) use value::{Requests, Stream};

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("XACK", -4, ONE, groups::xack).since(V4).with_argument_cost(2 * CHANGE),
    write("XADD", -5, ONE, xadd).may_grow().since(V4),
    write("XAUTOCLAIM", -6, ONE, claim::xautoclaim).since(V4).amplifies(),
    write("XCLAIM", -6, ONE, claim::xclaim).since(V4).copies(),
    write("XDEL", -3, ONE, xdel).since(V4),
    write("XGROUP", -2, SECOND, groups::xgroup).since(V4),
    reader("XINFO", -2, SECOND, info::xinfo).since(V4),
    reader("XLEN", 2, ONE, xlen).since(V4),
    reader("XPENDING", -3, ONE, groups::xpending).since(V4),
    reader("XRANGE", -4, ONE, xrange).since(V4),
    reader("XREAD", -4, NONE, read::xread).since(V4),
    write("XREADGROUP", -7, NONE, read::xreadgroup).since(V4).copies(),
    reader("XREVRANGE", -4, ONE, xrange).since(V4),
    write("XSETID", -3, ONE, xsetid).since(V4),
    write("XTRIM", -4, ONE, xtrim).since(V4),
];

const SMALLER_THAN_TOP: Error =
    "ERR The ID specified in XADD is equal or smaller than the target stream top item";

/// The cost of recording that an entry is pending.
const DELIVERY_STEPS: u64 = 2 * CHANGE;
/// The fixed size that each consumer group adds to its stream.
const GROUP_BYTES: usize = 256;

impl Stream {
    pub(super) fn bytes(&self) -> usize {
        let groups = self.groups().map(|(name, group)| GROUP_BYTES + name.len() + group.bytes());
        self.entries.bytes() + groups.sum::<usize>()
    }
}

/// Publishes an event. The key is marked as touched even if its revision is unchanged, so that
/// destroying a group wakes its blocked readers.
fn notify(keys: &mut Keyspace, event: &str, key: &[u8]) {
    keys.touch(key);
    keys.notify(STREAM, event, key);
}

/// The current Unix time, as recorded in the log.
fn wall_ms(keys: &Keyspace) -> u64 {
    keys.now_ms().saturating_add_signed(keys.wall_ahead_ms())
}

/// Parses a count, clamping negative values to zero.
fn count(argument: &[u8]) -> Result<usize, Error> {
    number(argument).map(|count| usize::try_from(count.max(0)).unwrap_or(usize::MAX))
}

/// The ID argument of `XADD`.
#[derive(Clone, Copy)]
enum IdSpec {
    /// `*`
    Auto,
    /// `5-*`
    AutoSequence(u64),
    /// `5-1`
    Explicit(Id),
}

impl IdSpec {
    fn parse(argument: &[u8]) -> Result<Self, Error> {
        match argument {
            b"*" => Ok(Self::Auto),
            [ms @ .., b'-', b'*'] => Id::parse(ms, 0).and_then(|id| {
                if ms.contains(&b'-') { Err(id::INVALID) } else { Ok(Self::AutoSequence(id.ms)) }
            }),
            _ => Id::parse(argument, 0).map(Self::Explicit),
        }
    }

    fn id(self, last: Id, now_ms: u64) -> Result<Id, Error> {
        let next = last
            .next()
            .ok_or("ERR The stream has exhausted the last possible ID, unable to add more items")?;
        let id = match self {
            Self::Auto if now_ms > last.ms => Id { ms: now_ms, number: 0 },
            Self::Auto => next,
            Self::AutoSequence(ms) if ms == last.ms && next.ms == ms => next,
            Self::AutoSequence(ms) => Id { ms, number: 0 },
            Self::Explicit(id) => id,
        };
        if id > last { Ok(id) } else { Err(SMALLER_THAN_TOP) }
    }
}

/// `XADD key [NOMKSTREAM] [MAXLEN | MINID [= | ~] threshold [LIMIT count]] id name value ...`.
fn xadd(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (mut trim, mut must_exist, mut at) = (Trim::default(), false, 2);
    let id_spec = loop {
        let argument = args.get(at).ok_or(super::WRONG_COUNT)?;
        if *argument == b"*" {
            break IdSpec::Auto;
        }
        let read = trim.option(&args[at..])?;
        if read > 0 {
            at += read;
        } else if is_keyword(argument, "NOMKSTREAM") {
            (must_exist, at) = (true, at + 1);
        } else {
            break IdSpec::parse(argument)?;
        }
    };

    let trim = trim.finish()?;
    let fields = &args[at + 1..];
    if fields.is_empty() || !fields.len().is_multiple_of(2) {
        return Err(super::WRONG_COUNT);
    }
    if matches!(id_spec, IdSpec::Explicit(Id::MIN)) {
        return Err("ERR The ID specified in XADD must be greater than 0-0");
    }

    let stream = keys.value::<Stream>(args[1])?;
    if must_exist && stream.is_none() {
        out.null();
        return Ok(());
    }
    let id = id_spec.id(stream.map_or(Id::MIN, |stream| stream.last), wall_ms(keys))?;
    let removed = keys.change_value(args[1], |stream: &mut Stream| {
        stream.push(id, fields);
        trim.map_or(0, |trim| trim.apply(stream))
    })?;
    keys.meter.each(removed, VISIT)?;
    notify(keys, "xadd", args[1]);
    if removed > 0 {
        notify(keys, "xtrim", args[1]);
    }
    out.bulk(&id.text());
    Ok(())
}

fn xtrim(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (mut trim, mut at) = (Trim::default(), 2);
    while at < args.len() {
        let read = trim.option(&args[at..])?;
        at += if read > 0 { read } else { return Err(SYNTAX) };
    }
    let trim = trim.finish()?;
    let trim = trim.ok_or("ERR syntax error, XTRIM must be called with a trimming strategy")?;
    let removed = change(keys, args[1], |stream| {
        let removed = trim.apply(stream);
        (removed, removed > 0)
    })?;
    keys.meter.each(removed.unwrap_or_default(), VISIT)?;
    if removed.is_some_and(|removed| removed > 0) {
        notify(keys, "xtrim", args[1]);
    }
    out.integer(removed.unwrap_or_default() as i64);
    Ok(())
}

/// Modifies a stream, if it exists.
fn change<R>(
    keys: &mut Keyspace,
    key: &[u8],
    change: impl FnOnce(&mut Stream) -> (R, bool),
) -> Result<Option<R>, Error> {
    match keys.value::<Stream>(key)? {
        Some(_) => keys.change_if(key, change).map(Some),
        None => Ok(None),
    }
}

fn xdel(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    if keys.value::<Stream>(args[1])?.is_none() {
        out.integer(0);
        return Ok(());
    }
    let ids = args[2..].iter().map(|id| Id::parse(id, 0)).collect::<Result<Vec<_>, _>>()?;
    let removed = keys.change_if(args[1], |stream: &mut Stream| {
        let mut removed = 0;
        for id in ids {
            if stream.entries.remove(id) {
                stream.deleted = stream.deleted.max(id);
                removed += 1;
            }
        }
        (removed, removed > 0)
    })?;
    if removed > 0 {
        notify(keys, "xdel", args[1]);
    }
    out.integer(removed);
    Ok(())
}

fn xlen(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.integer(keys.value::<Stream>(args[1])?.map_or(0, Kind::len) as i64);
    Ok(())
}

/// `XRANGE` and `XREVRANGE`.
fn xrange(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let is_reversed = args[0] == b"XREVRANGE";
    let (first, last) = if is_reversed { (args[3], args[2]) } else { (args[2], args[3]) };
    let (first, last) = (Id::first(first)?, Id::last(last)?);
    let (mut limit, mut options) = (usize::MAX, &args[4..]);
    while let [word, count, rest @ ..] = options
        && is_keyword(word, "COUNT")
    {
        (limit, options) = (self::count(count)?, rest);
    }
    if !options.is_empty() {
        return Err(SYNTAX);
    }

    let Some(stream) = keys.value::<Stream>(args[1])? else {
        out.array(0);
        return Ok(());
    };
    if limit == 0 {
        out.null_array();
        return Ok(());
    }
    let entries = &stream.entries;
    let start = entries.place(first);
    let end = last.next().map_or(entries.len(), |next| entries.place(next)).max(start);
    let len = limit.min(end - start);
    out.array(len);
    let write = |entry| write_entry(entry, &keys.meter, out);
    if is_reversed {
        entries.iter_back(end).take(len).try_for_each(write)
    } else {
        entries.iter_from(start).take(len).try_for_each(write)
    }
}

/// Writes an entry as an array of its ID and its fields.
fn write_entry(entry: Entry<'_>, meter: &Meter, out: &mut Replies<'_>) -> Done {
    meter.charge(SEARCH + REPLY)?;
    out.array(2);
    out.bulk(&entry.id.text());
    out.array(2 * entry.fields().count());
    entry.fields().try_for_each(|(name, value)| {
        meter.bulk(name, out)?;
        meter.bulk(value, out)
    })
}

/// `XSETID key id [ENTRIESADDED count] [MAXDELETEDID id]`.
fn xsetid(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let last = Id::parse(args[2], 0)?;
    let (mut added, mut deleted, mut options) = (None, None, &args[3..]);
    while let [word, value, rest @ ..] = options {
        match () {
            () if is_keyword(word, "ENTRIESADDED") => {
                let count = u64::try_from(number(value)?);
                added = Some(count.map_err(|_| "ERR entries_added must be positive")?);
            }
            () if is_keyword(word, "MAXDELETEDID") => {
                let id = Id::parse(value, 0)?;
                if id > last {
                    return Err(
                        "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id",
                    );
                }
                deleted = Some(id);
            }
            () => return Err(SYNTAX),
        }
        options = rest;
    }
    if !options.is_empty() {
        return Err(SYNTAX);
    }

    let stream = keys.value::<Stream>(args[1])?.ok_or("ERR no such key")?;
    if stream.entries.last().is_some_and(|top| last < top.id) {
        return Err("ERR The ID specified in XSETID is smaller than the target stream top item");
    }
    if added.is_some_and(|added| added < stream.len() as u64) {
        return Err(
            "ERR The entries_added specified in XSETID is smaller than the target stream length",
        );
    }

    // As in Redis, this does not abort transactions that watch the key.
    keys.change_if(args[1], |stream: &mut Stream| {
        stream.last = last;
        stream.added = added.unwrap_or(stream.added);
        stream.deleted = deleted.unwrap_or(stream.deleted);
        ((), false)
    })?;
    notify(keys, "xsetid", args[1]);
    out.ok();
    Ok(())
}
