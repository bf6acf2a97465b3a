//! `XREAD` and `XREADGROUP`.
//!
//! Neither blocks here. With `BLOCK`, `machine/waits.rs` retries the command when an entry arrives.

pub(super) mod waiting;

use redis_types::stream::group::Pending;

use super::super::keyspace::Keyspace;
use super::super::meter::{Meter, SEARCH};
use super::super::{Args, Done, Error, SYNTAX, is_keyword, number};
use super::{DELIVERY_STEPS, Id, Stream, count, notify, write_entry};
use crate::Replies;

/// The arguments of both commands.
struct Query<'a> {
    /// The names of the group and of its consumer.
    group: Option<(&'a [u8], &'a [u8])>,
    count: usize,
    no_ack: bool,
    keys: Args<'a>,
    ids: Args<'a>,
}

/// The index of the first key argument, if there is one.
pub(in super::super) fn first_key(call: &[&[u8]]) -> Option<usize> {
    index_after("STREAMS", call)
}

/// The argument of the `BLOCK` option, if there is one.
pub(in super::super) fn block_ms<'a>(call: &[&'a [u8]]) -> Option<&'a [u8]> {
    index_after("BLOCK", call).and_then(|at| call.get(at)).copied()
}

/// Whether a call is an `XREADGROUP` of a few entries from one stream. It adds little memory, so
/// the usual request of a queue's consumer needs no undo log.
pub(in super::super) fn is_short_group_read(call: Args<'_>) -> bool {
    const COUNT_MAX: usize = 1_000;
    call[0] == b"XREADGROUP"
        && Query::read(call).is_ok_and(|query| query.keys.len() == 1 && query.count() <= COUNT_MAX)
}

/// The index of the argument that follows `option`.
fn index_after(option: &str, call: &[&[u8]]) -> Option<usize> {
    let mut at = 1;
    while let Some(word) = call.get(at) {
        at += match () {
            () if is_keyword(word, option) => return Some(at + 1),
            () if is_keyword(word, "STREAMS") => return None,
            () if is_keyword(word, "GROUP") => 3,
            () if is_keyword(word, "BLOCK") || is_keyword(word, "COUNT") => 2,
            () => 1,
        };
    }
    None
}

impl<'a> Query<'a> {
    fn read(args: Args<'a>) -> Result<Self, String> {
        let is_group = args[0] == b"XREADGROUP";
        let mut query = Self { group: None, count: 0, no_ack: false, keys: &[], ids: &[] };
        let only = |word| {
            format!(
                "ERR The {word} option is only supported by XREADGROUP. You called XREAD instead."
            )
        };
        let mut rest = &args[1..];
        while let [word, options @ ..] = rest {
            rest = match options {
                [time, rest @ ..] if is_keyword(word, "BLOCK") => {
                    match number(time) {
                        Ok(0..) => {}
                        Ok(_) => return Err("ERR timeout is negative".into()),
                        Err(_) => {
                            return Err("ERR timeout is not an integer or out of range".into());
                        }
                    }
                    rest
                }
                [limit, rest @ ..] if is_keyword(word, "COUNT") => {
                    query.count = count(limit)?;
                    rest
                }
                [_, ..] if is_keyword(word, "STREAMS") => {
                    if !options.len().is_multiple_of(2) {
                        return Err("ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.".into());
                    }
                    (query.keys, query.ids) = options.split_at(options.len() / 2);
                    break;
                }
                [group, consumer, rest @ ..] if is_keyword(word, "GROUP") => {
                    if !is_group {
                        return Err(only("GROUP"));
                    }
                    query.group = Some((group, consumer));
                    rest
                }
                rest if is_keyword(word, "NOACK") => {
                    if !is_group {
                        return Err(only("NOACK"));
                    }
                    query.no_ack = true;
                    rest
                }
                _ => return Err(SYNTAX.into()),
            };
        }
        match () {
            () if query.keys.is_empty() => Err(SYNTAX.into()),
            () if is_group && query.group.is_none() => {
                Err("ERR Missing GROUP option for XREADGROUP".into())
            }
            () => Ok(query),
        }
    }

    fn count(&self) -> usize {
        if self.count == 0 { usize::MAX } else { self.count }
    }

    fn pairs(&self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        self.keys.iter().copied().zip(self.ids.iter().copied())
    }
}

pub(super) fn xread(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let query = match Query::read(args) {
        Ok(query) => query,
        Err(text) => return reject(&text, out),
    };
    let mut found = Vec::new();
    for (key, id) in query.pairs() {
        let stream = keys.value::<Stream>(key)?;
        let after = match id {
            b"$" => continue,
            b">" => {
                return Err(
                    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
                );
            }
            id => Id::parse(id, 0)?,
        };
        let new = stream.and_then(|stream| Some((stream, stream.entries.place(after.next()?))));
        found.extend(
            new.filter(|(stream, index)| *index < stream.entries.len()).map(|new| (key, new)),
        );
    }
    if found.is_empty() {
        out.null_array();
        return Ok(());
    }

    out.map_of_arrays(found.len());
    for (key, (stream, index)) in found {
        out.pair_of_map();
        out.bulk(key);
        let len = query.count().min(stream.entries.len() - index);
        out.array(len);
        let mut entries = stream.entries.iter_from(index).take(len);
        entries.try_for_each(|entry| write_entry(entry, &keys.meter, out))?;
    }
    Ok(())
}

fn reject(text: &str, out: &mut Replies<'_>) -> Done {
    out.error(text);
    Ok(())
}

/// Which entries `XREADGROUP` reads.
#[derive(Clone, Copy)]
enum Selection {
    New,
    /// The consumer's pending entries after this ID.
    History(Id),
}

pub(super) fn xreadgroup(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let query = match Query::read(args) {
        Ok(query) => query,
        Err(text) => return reject(&text, out),
    };

    let (group, consumer) = query.group.unwrap_or_default();
    let mut found = Vec::new();
    for (key, id) in query.pairs() {
        let stream = match keys.value::<Stream>(key) {
            Err(_) if keys.has_waited() && keys.version().treats_replaced_stream_as_deleted() => {
                None
            }
            stream => stream?,
        };
        let Some((stream, group_state)) =
            stream.and_then(|stream| Some((stream, stream.group(group)?)))
        else {
            if keys.has_waited() {
                return Err(if stream.is_none() { KEY_GONE } else { GROUP_GONE });
            }
            let (key, group) = (String::from_utf8_lossy(key), String::from_utf8_lossy(group));
            return reject(
                &format!(
                    "NOGROUP No such key '{key}' or consumer group '{group}' in XREADGROUP with GROUP option"
                ),
                out,
            );
        };
        let selection = match id {
            b">" => Selection::New,
            b"$" => return Err(INVALID_DOLLAR_ID),
            id => Selection::History(Id::parse(id, 0)?),
        };
        let has_new = || stream.entries.last().is_some_and(|last| last.id > group_state.last);
        if matches!(selection, Selection::History(_)) || has_new() {
            found.push((key, selection));
        }
    }
    if found.is_empty() {
        out.null_array();
        return Ok(());
    }

    out.map_of_arrays(found.len());
    let now_ms = keys.now_ms();
    for (key, selection) in found {
        out.pair_of_map();
        out.bulk(key);
        let is_new = keys.change_metered(key, |stream: &mut Stream, meter| {
            meter.insert(SEARCH, consumer)?;
            let (number, is_new) = stream
                .change_group(group, |group| group.touch_consumer(consumer, now_ms))
                .unwrap_or_default();
            match selection {
                Selection::New => deliver(stream, &query, number, now_ms, meter, out)?,
                Selection::History(after) => {
                    redeliver(stream, &query, number, after, now_ms, meter, out)?
                }
            }
            Ok((is_new, false))
        })?;
        if is_new {
            notify(keys, "xgroup-createconsumer", key);
        }
    }
    Ok(())
}

const KEY_GONE: Error = "UNBLOCKED the stream key no longer exists";
const GROUP_GONE: Error = "NOGROUP the consumer group this client was blocked on no longer exists";
const INVALID_DOLLAR_ID: Error = "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by \
                            specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.";

/// Delivers the group's next unread entries to a consumer.
fn deliver(
    stream: &mut Stream,
    query: &Query<'_>,
    consumer: u64,
    now_ms: u64,
    meter: &Meter,
    out: &mut Replies<'_>,
) -> Done {
    let name = query.group.unwrap_or_default().0;
    let Some(group) = stream.group(name) else { return Ok(()) };
    let (mut last, mut read) = (group.last, group.entries_read);
    let index = last.next().map_or(stream.entries.len(), |next| stream.entries.place(next));
    let len = query.count().min(stream.entries.len() - index);
    meter.each(len, if query.no_ack { SEARCH } else { DELIVERY_STEPS })?;
    let mut ids = Vec::with_capacity(len);
    out.array(len);
    for entry in stream.entries.iter_from(index).take(len) {
        write_entry(entry, meter, out)?;
        last = entry.id;
        read = match read {
            Some(read) if !stream.has_gaps_from(last) => Some(read + 1),
            _ => stream.entries_until(last),
        };
        ids.push(last);
    }
    stream.change_group(name, |group| {
        (group.last, group.entries_read) = (last, read);
        if !query.no_ack {
            for id in ids {
                group.deliver(Pending { id, consumer, delivered_ms: now_ms, deliveries: 1 });
            }
        }
    });
    Ok(())
}

/// Redelivers a consumer's unacknowledged entries.
fn redeliver(
    stream: &mut Stream,
    query: &Query<'_>,
    consumer: u64,
    after: Id,
    now_ms: u64,
    meter: &Meter,
    out: &mut Replies<'_>,
) -> Done {
    let name = query.group.unwrap_or_default().0;
    let Some(group) = stream.group(name) else { return Ok(()) };
    let pending = after.next().map(|first| group.pending_of(consumer, first));
    let pending: Vec<Pending> = pending.into_iter().flatten().take(query.count()).collect();
    meter.each(pending.len(), DELIVERY_STEPS)?;
    out.array(pending.len());
    let mut delivered = Vec::new();
    for old in pending {
        if let Some(entry) = stream.entries.get(old.id) {
            write_entry(entry, meter, out)?;
            delivered.push(Pending { delivered_ms: now_ms, deliveries: old.deliveries + 1, ..old });
        } else {
            out.array(2);
            out.bulk(&old.id.text());
            out.null_array();
        }
    }
    stream.change_group(name, |group| delivered.into_iter().for_each(|it| group.deliver(it)));
    Ok(())
}
