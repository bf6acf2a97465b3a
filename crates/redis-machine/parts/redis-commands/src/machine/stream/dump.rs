//! The RDB encoding of streams: type 19 of Redis 7.0, and type 15 of Redis 5.0, which is only read.
//!
//! | part | contents |
//! |---|---|
//! | blocks | a count; for each, the first ID as a string of 16 bytes, and a `listpack` |
//! | state | the length and the last ID; in type 19 also the first ID, the greatest deleted ID, and the number of entries ever added |
//! | groups | a count; for each, its name, the last ID, in type 19 the entries read, the pending entries and the consumers |
//!
//! A block begins with the counts of its live and deleted entries, and with the field names that
//! most entries share.

use std::collections::BTreeMap;

use redis_types::stream::group::{Group, Pending};

use super::super::VALUE_BYTES_MAX;
use super::super::dump::{Listpack, Reader, Text, listpack, write_len, write_text};
use super::super::history::ClusterVersion;
use super::super::meter::{CHANGE, Meter};
use super::super::values::Kind;
use super::{Entry, Id, Stream};

const TYPE_REDIS_5: u8 = 15;
const TYPE_REDIS_7: u8 = 19;

pub(in super::super) const RDB_TYPES: [u8; 2] = [TYPE_REDIS_5, TYPE_REDIS_7];

/// The RDB version that introduced type 19.
pub(in super::super) const VERSION: u16 = 10;

/// Entries repeat the field names of their block, so a small payload can expand. From cluster
/// version 5 on, one entry has at most [`ENTRY_BYTES_MAX`], and all entries have at most this size.
const EXPANDED_BYTES_MAX: usize = 64 * VALUE_BYTES_MAX;
/// The size of the largest request.
const ENTRY_BYTES_MAX: usize = VALUE_BYTES_MAX + (1 << 16);

/// The flags of an entry in a block.
const IS_DELETED: i64 = 1;
const SAME_FIELDS: i64 = 2;

pub(in super::super) fn write(stream: &Stream, wall_ahead_ms: i64, out: &mut Vec<u8>) {
    out.push(TYPE_REDIS_7);
    write_len(stream.entries.blocks() as u64, out);
    let mut block: Vec<Entry<'_>> = Vec::new();
    for (begins, entry) in stream.entries.in_blocks() {
        if begins && !block.is_empty() {
            write_block(&block, out);
            block.clear();
        }
        block.push(entry);
    }
    if !block.is_empty() {
        write_block(&block, out);
    }

    write_len(stream.len() as u64, out);
    [stream.last, stream.first(), stream.deleted].into_iter().for_each(|id| write_id(id, out));
    write_len(stream.added, out);
    write_len(stream.groups().len() as u64, out);
    for (name, group) in stream.groups() {
        write_text(name, out);
        write_group(group, wall_ahead_ms, out);
    }
}

fn write_id(id: Id, out: &mut Vec<u8>) {
    write_len(id.ms, out);
    write_len(id.number, out);
}

fn write_raw_id(id: Id, out: &mut Vec<u8>) {
    out.extend_from_slice(&id.ms.to_be_bytes());
    out.extend_from_slice(&id.number.to_be_bytes());
}

fn write_block(block: &[Entry<'_>], out: &mut Vec<u8>) {
    let first = block[0];
    let mut id = Vec::with_capacity(16);
    write_raw_id(first.id, &mut id);
    write_text(&id, out);
    let mut list = Listpack::default();
    let names_len = first.fields().count() as i64;
    [block.len() as i64, 0, names_len].into_iter().for_each(|number| list.number(number));
    first.fields().for_each(|(name, _)| list.text(name));
    list.number(0);

    for &entry in block {
        let same_fields = entry.has_names_of(first);
        list.number(if same_fields { SAME_FIELDS } else { 0 });
        list.number(entry.id.ms.wrapping_sub(first.id.ms) as i64);
        list.number(entry.id.number.wrapping_sub(first.id.number) as i64);
        let mut len = 3;
        if !same_fields {
            list.number(entry.fields().count() as i64);
            len += 1;
        }
        for (name, value) in entry.fields() {
            if !same_fields {
                list.text(name);
                len += 1;
            }
            list.text(value);
            len += 1;
        }
        list.number(len);
    }
    write_text(&list.finish(), out);
}

fn write_group(group: &Group, wall_ahead_ms: i64, out: &mut Vec<u8>) {
    let time = |ms: u64| ms.saturating_add_signed(wall_ahead_ms).to_le_bytes();
    write_id(group.last, out);
    write_len(group.entries_read.unwrap_or(u64::MAX), out);
    write_len(group.pending_len() as u64, out);
    for pending in group.pending_from(Id::MIN) {
        write_raw_id(pending.id, out);
        out.extend_from_slice(&time(pending.delivered_ms));
        write_len(pending.deliveries, out);
    }
    write_len(group.consumers_len() as u64, out);
    for consumer in group.consumers() {
        write_text(consumer.name, out);
        out.extend_from_slice(&time(consumer.seen_ms));
        write_len(group.pending_len_of(consumer.number) as u64, out);
        group.pending_of(consumer.number, Id::MIN).for_each(|it| write_raw_id(it.id, out));
    }
}

/// Decodes a stream. Returns `None` if the bytes are malformed, or the meter is exhausted.
pub(in super::super) fn read(
    content: &[u8],
    wall_ahead_ms: i64,
    version: ClusterVersion,
    meter: &Meter,
) -> Option<Stream> {
    let (&rdb_type, rest) = content.split_first()?;
    let (mut reader, mut stream) = (Reader::new(rest, meter), Stream::default());
    let mut expanded_bytes = 0;
    let mut admit = |fields: &[&[u8]]| {
        let bytes: usize = fields.iter().map(|field| field.len()).sum();
        expanded_bytes += bytes;
        meter.charge(CHANGE).and_then(|()| meter.grow(bytes)).is_ok()
            && (!version.validates_restored_values()
                || bytes <= ENTRY_BYTES_MAX && expanded_bytes <= EXPANDED_BYTES_MAX)
    };
    for _ in 0..reader.number()? {
        let id = reader.text()?;
        let first = read_raw_id(&mut Reader::new(&id, meter))?;
        read_block(first, &listpack(&reader.text()?, true, meter)?, &mut stream, &mut admit)?;
    }

    let len = reader.number()?;
    let last = read_id(&mut reader)?;
    if len != stream.len() as u64 || last < stream.last {
        return None;
    }
    stream.last = last;
    if rdb_type == TYPE_REDIS_7 {
        read_id(&mut reader)?;
        (stream.deleted, stream.added) = (read_id(&mut reader)?, reader.number()?);
    }

    for _ in 0..reader.number()? {
        let name = reader.text()?;
        let last = read_id(&mut reader)?;
        let read = if rdb_type == TYPE_REDIS_7 {
            Some(reader.number()?)
        } else {
            stream.entries_until(last)
        };
        let entries_read = read.filter(|&read| read != u64::MAX);
        meter.insert(4 * CHANGE, &name).ok()?;
        let mut group = Group::new(last, entries_read);
        read_consumers(&mut reader, wall_ahead_ms, &mut group)?;
        if !stream.add_group(&name, group) {
            return None;
        }
    }
    reader.is_empty().then_some(stream)
}

fn read_id(reader: &mut Reader<'_, '_>) -> Option<Id> {
    Some(Id { ms: reader.number()?, number: reader.number()? })
}

fn read_raw_id(reader: &mut Reader<'_, '_>) -> Option<Id> {
    let mut next = || reader.array().map(u64::from_be_bytes);
    Some(Id { ms: next()?, number: next()? })
}

/// Appends the entries of a block. Fails unless `admit` accepts the fields of each one.
fn read_block(
    first: Id,
    elements: &[Text<'_>],
    stream: &mut Stream,
    mut admit: impl FnMut(&[&[u8]]) -> bool,
) -> Option<()> {
    let mut elements = elements.iter().map(|element| &**element);
    let number = |text: Option<&[u8]>| std::str::from_utf8(text?).ok()?.parse::<i64>().ok();
    let (len, deleted) = (number(elements.next())?, number(elements.next())?);
    let names_len = number(elements.next())?;
    let names: Vec<&[u8]> = (0..names_len).map(|_| elements.next()).collect::<Option<_>>()?;
    number(elements.next()).filter(|&end| end == 0)?;

    stream.entries.begin_block();
    for _ in 0..len.checked_add(deleted)? {
        let flags = number(elements.next())?;
        let mut delta = || number(elements.next()).map(|delta| delta as u64);
        let (ms, next) = (delta()?, delta()?);
        let id = Id { ms: first.ms.wrapping_add(ms), number: first.number.wrapping_add(next) };
        let mut fields = Vec::new();
        if flags & SAME_FIELDS != 0 {
            for name in &names {
                fields.extend([name, elements.next()?]);
            }
        } else {
            for _ in 0..number(elements.next())?.checked_mul(2)? {
                fields.push(elements.next()?);
            }
        }
        number(elements.next())?;
        if flags & IS_DELETED == 0 {
            if id <= stream.last || fields.is_empty() || !admit(&fields) {
                return None;
            }
            stream.push(id, &fields);
        }
    }
    elements.next().is_none().then_some(())
}

fn read_consumers(
    reader: &mut Reader<'_, '_>,
    wall_ahead_ms: i64,
    group: &mut Group,
) -> Option<()> {
    let time =
        |bytes| u64::from_le_bytes(bytes).saturating_add_signed(wall_ahead_ms.saturating_neg());
    let mut pending = BTreeMap::new();
    for _ in 0..reader.number()? {
        let id = read_raw_id(reader)?;
        // This charge also covers the `deliver` call below.
        reader.meter.charge(3 * CHANGE).ok()?;
        pending.insert(id, (time(reader.array()?), reader.number()?));
    }
    for _ in 0..reader.number()? {
        let name = reader.text()?;
        reader.meter.insert(CHANGE, &name).ok()?;
        let (consumer, is_new) = group.touch_consumer(&name, time(reader.array()?));
        if !is_new {
            return None;
        }
        for _ in 0..reader.number()? {
            let id = read_raw_id(reader)?;
            let (delivered_ms, deliveries) = pending.remove(&id)?;
            group.deliver(Pending { id, consumer, delivered_ms, deliveries });
        }
    }
    pending.is_empty().then_some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A stream with two blocks, a group and deliveries.
    fn stream() -> Stream {
        let mut stream = Stream::default();
        for ms in 1..110 {
            let id = Id { ms, number: ms * 1_000 };
            let name: &[u8] = if ms % 7 == 0 { b"other" } else { b"name" };
            stream.push(id, &[name, b"value", b"x", &[b'y'; 10][..ms as usize % 10]]);
        }
        let mut group = Group::new(Id { ms: 9, number: 0 }, None);
        for ms in 1..9 {
            let (consumer, _) =
                group.touch_consumer(if ms > 4 { b"one" } else { b"two" }, 1_000 * ms);
            let id = Id { ms, number: ms * 1_000 };
            group.deliver(Pending { id, consumer, delivered_ms: 5_000, deliveries: ms });
        }
        stream.add_group(b"group", group);
        stream
    }

    fn bytes(stream: &Stream) -> Vec<u8> {
        let mut bytes = Vec::new();
        write(stream, 70, &mut bytes);
        bytes
    }

    fn restore(bytes: &[u8]) -> Option<Stream> {
        read(bytes, 70, ClusterVersion::new(5), &Meter::default())
    }

    #[test]
    fn stream_round_trips_and_truncation_is_rejected() {
        let written = bytes(&stream());
        let copy = restore(&written).unwrap();
        assert_eq!(bytes(&copy), written);
        let mut ends = (0..written.len()).step_by(17);
        assert!(ends.all(|end| restore(&written[..end]).is_none()));
    }

    quickcheck::quickcheck! {
        /// The checksum only detects accidental corruption, so the decoder must handle any input.
        fn corrupt_stream_decodes_or_is_rejected(changes: Vec<(u16, u8)>, is_old: bool) -> bool {
            let mut damaged = bytes(&stream());
            let len = damaged.len();
            changes.iter().for_each(|&(at, byte)| damaged[usize::from(at) % len] = byte);
            damaged[0] = if is_old { TYPE_REDIS_5 } else { TYPE_REDIS_7 };
            restore(&damaged).is_none_or(|stream| restore(&bytes(&stream)).is_some())
        }
    }
}
