//! `XGROUP`, `XACK` and `XPENDING`.

use redis_types::stream::group::{Group, Pending};

use super::super::keyspace::Keyspace;
use super::super::meter::{CHANGE, Meter, REPLY, SEARCH, VISIT};
use super::super::{Args, Done, SYNTAX, is_keyword, number};
use super::{Id, Stream, count, notify};
use crate::Replies;

const HELP: [&str; 17] = [
    "XGROUP <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "CREATE <key> <groupname> <id|$> [option]",
    "    Create a new consumer group. Options are:",
    "    * MKSTREAM",
    "      Create the empty stream if it does not exist.",
    "    * ENTRIESREAD entries_read",
    "      Set the group's entries_read counter (internal use).",
    "CREATECONSUMER <key> <groupname> <consumer>",
    "    Create a new consumer in the specified group.",
    "DELCONSUMER <key> <groupname> <consumer>",
    "    Remove the specified consumer.",
    "DESTROY <key> <groupname>",
    "    Remove the specified group.",
    "SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
    "    Set the current group ID and entries_read counter.",
    "HELP",
    "    Prints this help.",
];

/// The arity of each subcommand, including both names. A negative arity is a minimum.
const SUBCOMMANDS: [(&str, i8); 6] = [
    ("CREATE", -5),
    ("CREATECONSUMER", 5),
    ("DELCONSUMER", 5),
    ("DESTROY", 4),
    ("HELP", 2),
    ("SETID", -5),
];

/// Looks up a subcommand and checks its arity. On failure, writes the error and returns `None`.
pub(super) fn subcommand(
    args: Args<'_>,
    known: &[(&'static str, i8)],
    out: &mut Replies<'_>,
) -> Option<&'static str> {
    let command = String::from_utf8_lossy(args[0]);
    let Some(&(name, arity)) = known.iter().find(|(name, _)| is_keyword(args[1], name)) else {
        let word = String::from_utf8_lossy(args[1]);
        out.error(&format!("ERR unknown subcommand '{word}'. Try {command} HELP."));
        return None;
    };
    let min_len = usize::from(arity.unsigned_abs());
    if args.len() < min_len || arity > 0 && args.len() > min_len {
        let name = format!("{command}|{name}").to_lowercase();
        out.error(&format!("ERR wrong number of arguments for '{name}' command"));
        return None;
    }
    Some(name)
}

pub(super) fn help(lines: &[&str], out: &mut Replies<'_>) {
    out.array(lines.len());
    lines.iter().for_each(|line| out.status(line));
}

pub(super) fn wrong_options(args: Args<'_>) -> String {
    let (command, name) = (String::from_utf8_lossy(args[0]), String::from_utf8_lossy(args[1]));
    format!("ERR unknown subcommand or wrong number of arguments for '{name}'. Try {command} HELP.")
}

/// The options of `CREATE` and `SETID`.
#[derive(Default)]
struct Options {
    makes_stream: bool,
    entries_read: Option<u64>,
}

impl Options {
    fn read(name: &str, args: Args<'_>) -> Result<Self, String> {
        let (mut options, mut left) = (Self::default(), &args[5..]);
        while let Some((word, rest)) = left.split_first() {
            left = match rest {
                rest if name == "CREATE" && is_keyword(word, "MKSTREAM") => {
                    options.makes_stream = true;
                    rest
                }
                [count, rest @ ..] if is_keyword(word, "ENTRIESREAD") => {
                    let count = number(count)?;
                    if count < -1 {
                        return Err("ERR value for ENTRIESREAD must be positive or -1".into());
                    }
                    options.entries_read = u64::try_from(count).ok();
                    rest
                }
                _ => return Err(wrong_options(args)),
            };
        }
        Ok(options)
    }
}

pub(super) fn xgroup(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let Some(name) = subcommand(args, &SUBCOMMANDS, out) else { return Ok(()) };
    if name == "HELP" {
        help(&HELP, out);
        return Ok(());
    }
    let options = match name {
        "CREATE" | "SETID" => Options::read(name, args),
        _ => Ok(Options::default()),
    };
    let options = match options {
        Ok(options) => options,
        Err(text) => {
            out.error(&text);
            return Ok(());
        }
    };

    let (key, group) = (args[2], args[3]);
    let stream = keys.value::<Stream>(key)?;
    if stream.is_none() && !options.makes_stream {
        return Err(
            "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option \
                    to create an empty stream automatically.",
        );
    }
    let group_exists = stream.is_some_and(|stream| stream.group(group).is_some());
    if !group_exists && !matches!(name, "CREATE" | "DESTROY") {
        let (key, group) = (String::from_utf8_lossy(key), String::from_utf8_lossy(group));
        out.error(&format!("NOGROUP No such consumer group '{group}' for key name '{key}'"));
        return Ok(());
    }

    let last = || match args[4] {
        b"$" => Ok(stream.map_or(Id::MIN, |stream| stream.last)),
        b"-" | b"+" if name == "SETID" && keys.version().accepts_extreme_group_ids() => {
            Id::first(args[4])
        }
        id => Id::parse(id, 0),
    };
    match name {
        "CREATE" => {
            let last = last()?;
            if group_exists {
                return Err("BUSYGROUP Consumer Group name already exists");
            }
            let new = Group::new(last, options.entries_read);
            // As in Redis, this does not abort transactions that watch an existing stream.
            let is_first = stream.is_none();
            keys.change_if(key, |stream: &mut Stream| (stream.add_group(group, new), is_first))?;
            notify(keys, "xgroup-create", key);
            out.ok();
        }
        "SETID" => {
            let last = last()?;
            change(keys, key, group, |group| {
                (group.last, group.entries_read) = (last, options.entries_read);
            })?;
            notify(keys, "xgroup-setid", key);
            out.ok();
        }
        "DESTROY" => {
            if group_exists {
                keys.change_if(key, |stream: &mut Stream| (stream.remove_group(group), false))?;
                notify(keys, "xgroup-destroy", key);
            }
            out.integer(group_exists.into());
        }
        "CREATECONSUMER" => {
            let now_ms = keys.now_ms();
            let is_new = change(keys, key, group, |group| {
                group.consumer(args[4]).is_none() && group.touch_consumer(args[4], now_ms).1
            })?;
            if is_new {
                notify(keys, "xgroup-createconsumer", key);
            }
            out.integer(is_new.into());
        }
        _ => {
            let known = stream.and_then(|stream| stream.group(group));
            let pending =
                known.and_then(|it| Some(it.pending_len_of(it.consumer(args[4])?.number)));
            keys.meter.each(pending.unwrap_or_default(), CHANGE)?;
            let removed = change(keys, key, group, |group| group.remove_consumer(args[4]))?;
            if removed.is_some() {
                notify(keys, "xgroup-delconsumer", key);
            }
            out.integer(removed.unwrap_or_default() as i64);
        }
    }
    Ok(())
}

/// Modifies an existing group. As in Redis, this does not abort transactions that watch the key.
pub(super) fn change<R: Default>(
    keys: &mut Keyspace,
    key: &[u8],
    group: &[u8],
    change: impl FnOnce(&mut Group) -> R,
) -> Result<R, super::Error> {
    keys.change_if(key, |stream: &mut Stream| {
        (stream.change_group(group, change).unwrap_or_default(), false)
    })
}

/// Looks up a stream and a group. If either is missing, writes `NOGROUP` and returns `None`.
pub(super) fn find<'a>(
    keys: &'a Keyspace,
    key: &[u8],
    group: &[u8],
    out: &mut Replies<'_>,
) -> Result<Option<(&'a Stream, &'a Group)>, super::Error> {
    let stream = keys.value::<Stream>(key)?;
    let found = stream.and_then(|stream| Some((stream, stream.group(group)?)));
    if found.is_none() {
        let (key, group) = (String::from_utf8_lossy(key), String::from_utf8_lossy(group));
        out.error(&format!("NOGROUP No such key '{key}' or consumer group '{group}'"));
    }
    Ok(found)
}

pub(super) fn xack(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let stream = keys.value::<Stream>(args[1])?;
    if stream.and_then(|stream| stream.group(args[2])).is_none() {
        out.integer(0);
        return Ok(());
    }
    let ids = args[3..].iter().map(|id| Id::parse(id, 0)).collect::<Result<Vec<_>, _>>()?;
    let count = change(keys, args[1], args[2], |group| {
        ids.into_iter().filter(|&id| group.acknowledge(id)).count()
    })?;
    out.integer(count as i64);
    Ok(())
}

/// `XPENDING key group [[IDLE ms] first last count [consumer]]`. Like Redis, it ignores further
/// arguments, up to nine in all.
pub(super) fn xpending(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (idle_ms, rest) = match &args[3..] {
        [] => {
            if let Some((_, group)) = find(keys, args[1], args[2], out)? {
                summary(group, &keys.meter, out)?;
            }
            return Ok(());
        }
        _ if !(6..=9).contains(&args.len()) => return Err(SYNTAX),
        [word, idle, rest @ ..] if is_keyword(word, "IDLE") => (number(idle)?, rest),
        rest => (0, rest),
    };
    let &[first, last, limit, ref rest @ ..] = rest else { return Err(SYNTAX) };
    let consumer = rest.first();
    let (limit, first, last) = (count(limit)?, Id::first(first)?, Id::last(last)?);
    let Some((_, group)) = find(keys, args[1], args[2], out)? else { return Ok(()) };

    let idle = |pending: &Pending| keys.now_ms().saturating_sub(pending.delivered_ms);
    let is_wanted = |pending: &Pending| idle_ms <= 0 || idle(pending) >= idle_ms.unsigned_abs();
    let select = |all: &mut dyn Iterator<Item = Pending>, steps| {
        let scanned =
            all.take_while(|it| it.id <= last).map(|it| keys.meter.charge(steps).map(|()| it));
        let wanted = scanned.filter(|it| it.as_ref().map_or(true, is_wanted));
        wanted.take(limit).collect::<Result<Vec<_>, _>>()
    };
    let (found, names) = match consumer.map(|name| group.consumer(name)) {
        None => {
            keys.meter.each(group.consumers_len(), 2 * VISIT)?;
            (select(&mut group.pending_from(first), VISIT)?, group.names())
        }
        Some(None) => Default::default(),
        Some(Some(consumer)) => (
            select(&mut group.pending_of(consumer.number, first), SEARCH)?,
            [(consumer.number, consumer.name)].into(),
        ),
    };

    keys.meter.each(found.len(), 5 * REPLY)?;
    out.array(found.len());
    for pending in found {
        out.array(4);
        out.bulk(&pending.id.text());
        keys.meter.bulk(names.get(&pending.consumer).copied().unwrap_or_default(), out)?;
        out.integer(idle(&pending) as i64);
        out.integer(pending.deliveries as i64);
    }
    Ok(())
}

/// Writes the `XPENDING` summary: the count, the first and last ID, and the count per consumer.
fn summary(group: &Group, meter: &Meter, out: &mut Replies<'_>) -> Done {
    out.array(4);
    out.integer(group.pending_len() as i64);
    let ends = group.pending_from(Id::MIN).next().zip(group.last_pending());
    let Some((first, last)) = ends else {
        out.null();
        out.null();
        out.null_array();
        return Ok(());
    };
    out.bulk(&first.id.text());
    out.bulk(&last.id.text());
    meter.each(group.consumers_len(), 2 * SEARCH)?;
    let lens = group.consumers().map(|it| (it.name, group.pending_len_of(it.number)));
    let lens: Vec<_> = lens.filter(|(_, len)| *len > 0).collect();
    out.array(lens.len());
    for (name, len) in lens {
        out.array(2);
        meter.bulk(name, out)?;
        out.bulk(len.to_string().as_bytes());
    }
    Ok(())
}
