//! Streams in an import: entries, counters, groups, consumers and pending entries.
//!
//! The writes have the form and the order of a backup, so [`redis_machine::Restore`] recreates the
//! pending entries that were deleted from their stream. It must know those before the first entry.

use redis_machine::RestoreScan;

use super::progress::Progress;
use super::reply::{Failure, Server};
use super::source::{Key, PART_ELEMENTS_MAX};
use super::target::{Expected, Target};
use crate::ctl::client::Reply;

/// No range can begin after this ID.
const ID_MAX: &[u8] = b"18446744073709551615-18446744073709551615";

/// A callback for each part, which also receives the request that read it.
type Visit<'a> = &'a mut dyn FnMut(&mut Server, &[&[u8]], &Reply) -> Result<(), Failure>;

pub(super) fn read(
    source: &mut Server,
    key: &Key<'_>,
    target: &mut Target,
    progress: &mut Progress,
) -> Result<(), Failure> {
    let (info_request, groups_request): (&[&[u8]], &[&[u8]]) =
        (&[b"XINFO", b"STREAM", key.name], &[b"XINFO", b"GROUPS", key.name]);
    let info = source.call(info_request)?.accepted()?;
    let groups = source.call(groups_request)?.accepted()?;
    let orphans = find_orphans(source, key, &groups, &target.staging)?;
    let name = &target.begin(key, Some(orphans))?[..];

    let mut count = 0;
    each_part(source, key, None, &mut |_, request, entries| {
        progress.advance(0);
        for entry in entries.list() {
            let [id, fields] = entry.list() else { return Err(Failure::changed()) };
            let mut write = vec![&b"XADD"[..], name, id.text()];
            write.extend(fields.list().iter().map(Reply::text));
            target.write(&write)?;
            count += 1;
        }
        target.check("entries", request, Expected::from(entries))
    })?;
    if count != key.len {
        return Err(Failure::changed());
    }
    if count == 0 {
        target.write(&[b"XADD", name, b"MAXLEN", b"0", b"0-1", b"", b""])?;
    }

    // Redis 6.2 lacks the last two counters. These defaults are those of an upgrade to 7.0.
    let len = key.len.to_string();
    let last = info.field("last-generated-id").unwrap_or_default();
    let added = info.field("entries-added").unwrap_or(len.as_bytes());
    let deleted = info.field("max-deleted-entry-id").unwrap_or(b"0-0");
    target.write(&[b"XSETID", name, last, b"ENTRIESADDED", added, b"MAXDELETEDID", deleted])?;
    let counters = vec![
        ("last-generated-id", Some(last.to_vec())),
        ("entries-added", Some(added.to_vec())),
        ("max-deleted-entry-id", Some(deleted.to_vec())),
    ];
    target.check("last ID or counters", info_request, Expected::Fields(counters))?;

    for group in groups.list() {
        read_group(source, key, name, group, target)?;
    }
    let names = ["name", "pending", "last-delivered-id", "entries-read"];
    target.check("groups", groups_request, fields_of_each(&groups, &names))?;
    target.commit(key)
}

/// Finds the pending entries that are no longer in the stream.
fn find_orphans(
    source: &mut Server,
    key: &Key<'_>,
    groups: &Reply,
    staging: &[u8],
) -> Result<RestoreScan, Failure> {
    let mut scan = RestoreScan::default();
    // The estimate of an entry's size includes the groups, and is far too high for a trimmed
    // stream.
    let lookups = key.part_elements().max(16) as usize;
    for group in groups.list() {
        each_part(source, key, Some(name_of(group)), &mut |source, _, pending| {
            for chunk in pending.list().chunks(lookups) {
                for id in chunk.iter().map(id_of) {
                    source.queue(&[b"XRANGE", key.name, id, id]);
                }
                for (pending, entries) in chunk.iter().zip(source.flush()?) {
                    if entries.accepted()?.list().is_empty() {
                        scan.read(&[b"XCLAIM", staging, b"", b"", b"0", id_of(pending)]);
                    }
                }
            }
            Ok(())
        })?;
    }
    Ok(scan)
}

/// Reads a consumer group. `name` is the key to which the stream is written in the cluster.
fn read_group(
    source: &mut Server,
    key: &Key<'_>,
    name: &[u8],
    info: &Reply,
    target: &mut Target,
) -> Result<(), Failure> {
    let group = name_of(info);
    let last = info.field("last-delivered-id").unwrap_or_default();
    let read = info.field("entries-read").unwrap_or(b"-1");
    target.write(&[b"XGROUP", b"CREATE", name, group, last, b"ENTRIESREAD", read])?;

    let request: &[&[u8]] = &[b"XINFO", b"CONSUMERS", key.name, group];
    let consumers = source.call(request)?.accepted()?;
    for consumer in consumers.list() {
        target.write(&[b"XGROUP", b"CREATECONSUMER", name, group, name_of(consumer)])?;
    }
    target.check("consumers", request, fields_of_each(&consumers, &["name", "pending"]))?;

    each_part(source, key, Some(group), &mut |_, request, pending| {
        let mut expected = Vec::new();
        for pending in pending.list() {
            let [id, consumer, idle, count] = pending.list() else {
                return Err(Failure::changed());
            };
            let claim: [&[u8]; 6] = [b"XCLAIM", name, group, consumer.text(), b"0", id.text()];
            let options: [&[u8]; 6] =
                [b"IDLE", idle.text(), b"RETRYCOUNT", count.text(), b"FORCE", b"JUSTID"];
            target.write(&[claim, options].concat())?;
            let [id, consumer, count] = [id, consumer, count].map(Expected::from);
            expected.push(Expected::List(vec![id, consumer, Expected::Any, count]));
        }
        target.check("pending entries", request, Expected::List(expected))
    })
}

/// Visits the entries of a stream, or the pending entries of a group, in parts.
fn each_part(
    source: &mut Server,
    key: &Key<'_>,
    group: Option<&[u8]>,
    visit: Visit<'_>,
) -> Result<(), Failure> {
    let count = if group.is_some() { PART_ELEMENTS_MAX } else { key.part_elements() };
    let (mut start, digits) = (b"-".to_vec(), count.to_string());
    loop {
        let request: [&[u8]; 6] = match group {
            Some(group) => [b"XPENDING", key.name, group, &start, b"+", digits.as_bytes()],
            None => [b"XRANGE", key.name, &start, b"+", b"COUNT", digits.as_bytes()],
        };
        let part = source.call(&request)?.accepted()?;
        visit(source, &request, &part)?;
        match part.list().last().map(id_of) {
            Some(id) if part.list().len() as u64 == count && id != ID_MAX => {
                start = [b"(", id].concat();
            }
            _ => return Ok(()),
        }
    }
}

/// The pattern of an array whose elements agree with those of `reply` in these fields.
fn fields_of_each(reply: &Reply, names: &[&'static str]) -> Expected {
    let fields = |element: &Reply| {
        let field = |&name| (name, element.field(name).map(<[u8]>::to_vec));
        Expected::Fields(names.iter().map(field).collect())
    };
    Expected::List(reply.list().iter().map(fields).collect())
}

fn name_of(info: &Reply) -> &[u8] {
    info.field("name").unwrap_or_default()
}

fn id_of(entry: &Reply) -> &[u8] {
    entry.list().first().map_or(&[], Reply::text)
}
