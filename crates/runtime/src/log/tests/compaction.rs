//! Discarded records free their space, and no other record is lost.

use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use super::rewrite::{power_losses, rewrite, running};
use super::*;
use crate::log::{Condition, segment_name};

const CHUNK_BYTES: usize = 200;

/// Every fifth record is needed, so that each segment has some.
fn is_chunk(token: u64) -> bool {
    !token.is_multiple_of(5)
}

fn mixed(tokens: RangeInclusive<u64>) -> Frames {
    let mut mixed = Frames::default();
    for token in tokens {
        let encode = |out: &mut Vec<u8>| {
            out.extend(if is_chunk(token) { vec![0xCC; CHUNK_BYTES] } else { body(token) });
            Ok::<_, ()>(())
        };
        mixed.push(Token(token), None, encode).unwrap();
    }
    mixed
}

fn chunks(tokens: RangeInclusive<u64>) -> Vec<Token> {
    tokens.filter(|token| is_chunk(*token)).map(Token).collect()
}

pub(super) fn needed(tokens: RangeInclusive<u64>) -> Records {
    expected(tokens.filter(|token| !is_chunk(*token)))
}

pub(super) fn needed_in(disk: &Disk) -> Records {
    let mut records = open(&disk.copy()).unwrap().1;
    records.retain(|(token, content)| !is_chunk(*token) || content.len() != CHUNK_BYTES);
    records
}

fn log_bytes(disk: &Disk) -> usize {
    disk.segments().iter().map(|name| disk.read(name).map_or(0, |bytes| bytes.len())).sum()
}

fn with_chunks(last: u64) -> (Disk, Log) {
    let (disk, mut log) = running(0);
    log.append(&mut mixed(1..=last)).unwrap();
    (disk, log)
}

fn compact(log: &mut Log, now: Instant) {
    log.compact_next(now).unwrap();
    while log.due_compaction().is_some() {
        log.compact_next(now).unwrap();
    }
}

#[test]
fn compaction_keeps_needed_records_at_every_crash() {
    let (disk, mut log) = with_chunks(20);
    let before = log_bytes(&disk);
    disk.take_history();
    log.discard(chunks(1..=20));
    compact(&mut log, Instant::now());
    assert!(log_bytes(&disk) < before * 2 / 3);

    let history = disk.take_history();
    assert!(history.len() > 10);
    for crashed in history.iter().chain(&power_losses(&history)) {
        assert_eq!(needed_in(crashed), needed(1..=20));
    }
    for sequence in log.needed.sequences() {
        assert_eq!(log.needed.inspect(&disk, sequence), Some(Condition::Intact));
    }
}

#[test]
fn open_segment_is_compacted_once_it_is_closed() {
    let (disk, mut log) = with_chunks(3);
    log.discard(chunks(1..=3));
    compact(&mut log, Instant::now());
    assert_eq!(open(&disk.copy()).unwrap().1.len(), 3);

    log.append(&mut mixed(4..=6)).unwrap();
    compact(&mut log, Instant::now());
    assert_eq!(open(&disk.copy()).unwrap().1[0].0, 4);
}

#[test]
fn checkpoint_frees_compacted_segments() {
    let (disk, mut log) = with_chunks(20);
    log.discard(chunks(1..=20));
    compact(&mut log, Instant::now());
    log.append(&mut frames([21], Some(21))).unwrap();
    assert_eq!(disk.segments().len(), 1);
    assert_eq!(open(&disk).unwrap().1, expected([21]));
}

#[test]
fn writer_that_waits_for_space_frees_it() {
    let (disk, log) = running(0);
    disk.set_bytes_max(Some(8 * SEGMENT_BYTES as usize + 512));
    let mut writer = Writer::start(log, || {}).unwrap();
    writer.push(&mut mixed(1..=50));
    wait(|| writer.progress().is_disk_full());

    writer.discard(&mut chunks(1..=50));
    wait(|| writer.progress().durable() == Token(50));
    wait(|| !writer.progress().is_disk_full());
    writer.close().unwrap();
    assert_eq!(needed_in(&disk), needed(1..=50));
}

#[test]
fn compaction_on_full_disk_takes_the_room_of_the_spare() {
    let (disk, mut log) = with_chunks(20);
    let before = log_bytes(&disk);
    disk.remove_if_present("spare").unwrap();
    disk.set_bytes_max(Some(before));
    log.discard(chunks(1..=20));
    let now = Instant::now();
    compact(&mut log, now);
    assert!(log_bytes(&disk) == before && log.has_postponed_compaction());

    // An allocation that has failed half way.
    disk.set_bytes_max(Some(before + 512));
    disk.move_in("spare", &[0; 512]);
    compact(&mut log, now + Duration::from_secs(1));
    assert!(log_bytes(&disk) < before * 2 / 3 && !log.has_postponed_compaction());
}

#[test]
fn compaction_spares_foreign_segment() {
    let (disk, mut log) = with_chunks(20);
    let (other, mut other_log) = running(0);
    other_log.append(&mut mixed(2..=20)).unwrap();
    let foreign = other.bytes(&segment_name(1));
    disk.move_in(&segment_name(1), &foreign);

    log.discard(chunks(1..=20));
    compact(&mut log, Instant::now());
    assert!(disk.bytes(&segment_name(1)) == foreign);
}

#[test]
fn unfinished_rewrite_follows_compacted_segment() {
    let (disk, mut log) = with_chunks(20);
    disk.remove_if_present("spare").unwrap();
    disk.limit(1);
    assert_eq!(log.append(&mut rewrite()).unwrap(), None);
    disk.set_bytes_max(None);
    log.discard(chunks(1..=20));
    compact(&mut log, Instant::now());

    // The compacted segment is now the newest one.
    let (mut log, records) = open(&disk).unwrap();
    assert_eq!(records, needed(1..=20));
    log.append(&mut frames([25], None)).unwrap();
    assert_eq!(open(&disk).unwrap().1, needed(1..=25));
}

#[test]
fn damage_in_compacted_segment_is_detected() {
    let (disk, mut log) = with_chunks(10);
    log.discard(chunks(1..=10));
    compact(&mut log, Instant::now());

    let name = segment_name(1);
    for offset in 0..disk.bytes(&name).len() {
        let damaged = disk.copy();
        damaged.edit(&name, |bytes| bytes[offset] ^= 1);
        assert!(matches!(open(&damaged), Err(Error::Damaged { .. })), "byte {offset}");
    }
}
