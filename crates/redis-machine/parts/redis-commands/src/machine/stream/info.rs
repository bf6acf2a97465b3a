//! Stream introspection: `XINFO`.

use redis_types::stream::entries::BLOCK_LEN;
use redis_types::stream::group::Group;

use super::super::keyspace::Keyspace;
use super::super::meter::{Meter, REPLY, SEARCH};
use super::super::values::Kind;
use super::super::{Args, Done, is_keyword};
use super::groups::{help, subcommand, wrong_options};
use super::{Id, Stream, count, write_entry};
use crate::Replies;

const HELP: [&str; 9] = [
    "XINFO <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "CONSUMERS <key> <groupname>",
    "    Show consumers of <groupname>.",
    "GROUPS <key>",
    "    Show the stream consumer groups.",
    "STREAM <key> [FULL [COUNT <count>]",
    "    Show information about the stream.",
    "HELP",
    "    Prints this help.",
];

const SUBCOMMANDS: [(&str, i8); 4] = [("CONSUMERS", 4), ("GROUPS", 3), ("HELP", 2), ("STREAM", -3)];

/// The default `COUNT` of `XINFO STREAM FULL`.
const DEFAULT_COUNT: usize = 10;

/// The cost of describing a stream, a group or a consumer.
const SUMMARY_STEPS: u64 = 2 * SEARCH + 10 * REPLY;

pub(super) fn xinfo(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let Some(name) = subcommand(args, &SUBCOMMANDS, out) else { return Ok(()) };
    if name == "HELP" {
        help(&HELP, out);
        return Ok(());
    }
    let stream = keys.value::<Stream>(args[2])?.ok_or("ERR no such key")?;
    match name {
        "STREAM" => return info(keys, stream, args, out),
        "GROUPS" => groups(stream, &keys.meter, out)?,
        _ => match stream.group(args[3]) {
            Some(group) => consumers(keys, group, out)?,
            None => {
                let (key, group) =
                    (String::from_utf8_lossy(args[2]), String::from_utf8_lossy(args[3]));
                out.error(&format!(
                    "NOGROUP No such consumer group '{group}' for key name '{key}'"
                ));
            }
        },
    }
    Ok(())
}

fn label(name: &str, out: &mut Replies<'_>) {
    out.bulk(name.as_bytes());
}

fn integer(name: &str, number: usize, out: &mut Replies<'_>) {
    label(name, out);
    out.integer(number as i64);
}

fn id(name: &str, id: Id, out: &mut Replies<'_>) {
    label(name, out);
    out.bulk(&id.text());
}

fn optional(name: &str, number: Option<u64>, out: &mut Replies<'_>) {
    label(name, out);
    match number {
        Some(number) => out.integer(number as i64),
        None => out.null(),
    }
}

fn info(keys: &Keyspace, stream: &Stream, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let limit = match &args[3..] {
        [] => None,
        [full] if is_keyword(full, "FULL") => Some(DEFAULT_COUNT),
        [full, word, value] if is_keyword(full, "FULL") && is_keyword(word, "COUNT") => {
            Some(count(value)?)
        }
        _ => {
            out.error(&wrong_options(args));
            return Ok(());
        }
    };

    keys.meter.charge(SUMMARY_STEPS)?;
    // An estimate, because counting the blocks would be slow.
    let blocks = stream.len().div_ceil(BLOCK_LEN);
    out.map(if limit.is_some() { 9 } else { 10 });
    integer("length", stream.len(), out);
    integer("radix-tree-keys", blocks, out);
    integer("radix-tree-nodes", blocks + 1, out);
    id("last-generated-id", stream.last, out);
    id("max-deleted-entry-id", stream.deleted, out);
    label("entries-added", out);
    out.integer(stream.added as i64);
    id("recorded-first-entry-id", stream.first(), out);
    let Some(limit) = limit else {
        integer("groups", stream.groups().len(), out);
        for (name, entry) in
            [("first-entry", stream.entries.at(0)), ("last-entry", stream.entries.last())]
        {
            label(name, out);
            match entry {
                Some(entry) => write_entry(entry, &keys.meter, out)?,
                None => out.null(),
            }
        }
        return Ok(());
    };

    // `COUNT 0` means no limit.
    let limit = if limit == 0 { usize::MAX } else { limit };
    label("entries", out);
    out.array(limit.min(stream.len()));
    let mut entries = stream.entries.iter_from(0).take(limit);
    entries.try_for_each(|entry| write_entry(entry, &keys.meter, out))?;
    label("groups", out);
    out.array(stream.groups().len());
    stream.groups().try_for_each(|(name, group)| full_group(keys, stream, name, group, limit, out))
}

fn full_group(
    keys: &Keyspace,
    stream: &Stream,
    name: &[u8],
    group: &Group,
    limit: usize,
    out: &mut Replies<'_>,
) -> Done {
    let meter = &keys.meter;
    meter.each(1 + group.consumers_len(), SUMMARY_STEPS)?;
    meter.each(limit.min(group.pending_len()), 5 * REPLY)?;
    let wall = |time_ms: u64| time_ms.saturating_add_signed(keys.wall_ahead_ms()) as i64;
    out.map(7);
    label("name", out);
    meter.bulk(name, out)?;
    id("last-delivered-id", group.last, out);
    optional("entries-read", group.entries_read, out);
    optional("lag", stream.lag(group), out);
    integer("pel-count", group.pending_len(), out);

    label("pending", out);
    out.array(limit.min(group.pending_len()));
    let names = group.names();
    for pending in group.pending_from(Id::MIN).take(limit) {
        out.array(4);
        out.bulk(&pending.id.text());
        meter.bulk(names.get(&pending.consumer).copied().unwrap_or_default(), out)?;
        out.integer(wall(pending.delivered_ms));
        out.integer(pending.deliveries as i64);
    }

    label("consumers", out);
    out.array(group.consumers_len());
    for consumer in group.consumers() {
        let len = group.pending_len_of(consumer.number);
        out.map(4);
        label("name", out);
        keys.meter.bulk(consumer.name, out)?;
        label("seen-time", out);
        out.integer(wall(consumer.seen_ms));
        integer("pel-count", len, out);
        label("pending", out);
        meter.each(limit.min(len), SEARCH + 4 * REPLY)?;
        out.array(limit.min(len));
        for pending in group.pending_of(consumer.number, Id::MIN).take(limit) {
            out.array(3);
            out.bulk(&pending.id.text());
            out.integer(wall(pending.delivered_ms));
            out.integer(pending.deliveries as i64);
        }
    }
    Ok(())
}

fn groups(stream: &Stream, meter: &Meter, out: &mut Replies<'_>) -> Done {
    meter.each(stream.groups().len(), SUMMARY_STEPS)?;
    out.array(stream.groups().len());
    for (name, group) in stream.groups() {
        out.map(6);
        label("name", out);
        meter.bulk(name, out)?;
        integer("consumers", group.consumers_len(), out);
        integer("pending", group.pending_len(), out);
        id("last-delivered-id", group.last, out);
        optional("entries-read", group.entries_read, out);
        optional("lag", stream.lag(group), out);
    }
    Ok(())
}

fn consumers(keys: &Keyspace, group: &Group, out: &mut Replies<'_>) -> Done {
    keys.meter.each(group.consumers_len(), SUMMARY_STEPS)?;
    out.array(group.consumers_len());
    for consumer in group.consumers() {
        out.map(3);
        label("name", out);
        keys.meter.bulk(consumer.name, out)?;
        integer("pending", group.pending_len_of(consumer.number), out);
        label("idle", out);
        out.integer(keys.now_ms().saturating_sub(consumer.seen_ms) as i64);
    }
    Ok(())
}
