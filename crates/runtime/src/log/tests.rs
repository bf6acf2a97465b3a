//! Tests of the write-ahead log under lost writes, I/O errors, a full disk and corruption.

mod compaction;
mod end;
mod foreign;
mod in_use;
mod power;
mod rewrite;
mod stored;
mod stream;
pub(super) mod windows;

use std::sync::Arc;

use transport::{NodeId, Token};

use super::files::Dir;
use super::format::{HeaderError, SegmentHeader};
use super::{Frames, Log, Owner, RECORD_HEADER_BYTES, Writer};
use crate::Error;
use crate::simulated::{SimulatedDisk as Disk, Unsynced};

const SEGMENT_BYTES: u64 = 1_024;

/// A disk that can tear a write at any byte.
fn new_disk() -> Disk {
    Disk::new(1)
}

impl Disk {
    /// A copy after a power loss, which keeps the unsynced bytes at the selected offsets.
    fn torn(&self, is_kept: impl Fn(usize) -> bool) -> Self {
        self.after_power_loss(&mut |part, changes| match part {
            Unsynced::Sector(offset) if !is_kept(offset) => 0,
            _ => changes,
        })
    }

    /// A copy after a power loss, which keeps the unsynced bytes before offset `kept` in each file.
    fn lose_power(&self, kept: usize) -> Self {
        self.torn(|offset| offset < kept)
    }

    fn bytes(&self, name: &str) -> Vec<u8> {
        self.read(name).unwrap()
    }

    fn segments(&self) -> Vec<String> {
        self.names().unwrap().into_iter().filter(|name| name.ends_with(".log")).collect()
    }
}

fn owner() -> Owner {
    Owner { cluster: "test".into(), node: NodeId(1) }
}

type Records = Vec<(u64, Vec<u8>)>;

/// Opens the log, and returns the records that a process would receive, in the order of the log.
fn open(disk: &Disk) -> Result<(Log, Records), Error> {
    let (log, mut stream) = Log::open(Arc::new(disk.clone()), owner(), SEGMENT_BYTES)?;
    let mut records: Records = Vec::new();
    while let Some(read) = stream.next()? {
        records.push((read.token.0, read.content.to_vec()));
    }
    if let Some(first) = records.first().map(|first| first.0) {
        let older = records.iter().filter(|record| record.0 < first).count();
        records[..=older].rotate_left(1);
    }
    Ok((log, records))
}

fn body(token: u64) -> Vec<u8> {
    vec![token as u8; 10 + token as usize % 50]
}

fn frames(tokens: impl IntoIterator<Item = u64>, keep_from: Option<u64>) -> Frames {
    let mut frames = Frames::default();
    for token in tokens {
        let encode = |out: &mut Vec<u8>| {
            out.extend(body(token));
            Ok::<_, ()>(())
        };
        let keep_from = keep_from.map(Token);
        frames.push(Token(token), keep_from, encode).unwrap();
    }
    frames
}

fn expected(tokens: impl IntoIterator<Item = u64>) -> Records {
    tokens.into_iter().map(|t| (t, body(t))).collect()
}

/// Polls until `condition` holds, and panics after 20 seconds.
fn wait(condition: impl Fn() -> bool) {
    let begin = std::time::Instant::now();
    while !condition() {
        assert!(begin.elapsed().as_secs() < 20, "timed out");
        std::thread::sleep(std::time::Duration::from_micros(50));
    }
}

#[test]
fn records_survive_restarts_in_order() {
    let disk = new_disk();
    for start in 0..10 {
        let (mut log, records) = open(&disk).unwrap();
        assert_eq!(records, expected(1..=start * 20));
        for batch in 0..10 {
            let first = start * 20 + batch * 2 + 1;
            let newest = log.append(&mut frames([first, first + 1], None)).unwrap();
            assert_eq!(newest, Some(Token(first + 1)));
        }
    }
    assert!(disk.segments().len() > 5);
}

#[test]
fn slow_preallocation_cannot_erase_records_after_restart() {
    let disk = new_disk();
    let slow = windows::WindowsDisk::of(disk.clone());
    let (mut log, _) = Log::open(Arc::new(slow.clone()), owner(), SEGMENT_BYTES).unwrap();

    // Close the log while its thread has the spare file open, and is about to write zeros.
    let changes = slow.state().changes;
    slow.state().write_delay = Some(std::time::Duration::from_millis(200));
    log.spare.prepare();
    wait(|| slow.state().write_delay.is_none());
    drop(log);

    let (mut log, _) = open(&disk).unwrap();
    log.append(&mut frames(1..=40, None)).unwrap();
    drop(log);

    // The delayed write and its fsync must have happened before the records are checked.
    wait(|| slow.state().changes >= changes + 2);
    assert_eq!(open(&disk).unwrap().1, expected(1..=40));
}

#[test]
fn checkpoint_frees_segments_for_reuse() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=500 {
        let keep_from = (token % 50 == 0).then(|| token - 3);
        log.append(&mut frames([token], keep_from)).unwrap();
        assert!(disk.segments().len() <= 5, "{:?}", disk.segments());
    }
    drop(log);

    let (_, records) = open(&disk).unwrap();
    assert_eq!(records, expected(497..=500));
    assert!(disk.names().unwrap().len() <= 6);
}

#[test]
fn oversized_record_gets_own_segment() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    let mut long = frames([1], None);
    let encode = |out: &mut Vec<u8>| {
        out.resize(out.len() + 5_000, 7);
        Ok::<_, ()>(())
    };
    long.push(Token(2), None, encode).unwrap();
    log.append(&mut long).unwrap();
    log.append(&mut frames([3], None)).unwrap();
    drop(log);

    let (_, records) = open(&disk).unwrap();
    let lens: Vec<usize> = records.iter().map(|record| record.1.len()).collect();
    assert_eq!(lens, [body(1).len(), 5_000, body(3).len()]);
}

/// A log of three segments, whose seal proves that all records are durable.
fn sealed() -> (Disk, Records) {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=40 {
        log.append(&mut frames([token], None)).unwrap();
    }
    log.seal().unwrap();
    assert_eq!(disk.segments().len(), 3);
    (disk, expected(1..=40))
}

#[test]
fn bit_flip_is_detected_or_harmless() {
    let (disk, all) = sealed();
    let mut detected = 0;
    for name in disk.segments() {
        for offset in 0..disk.bytes(&name).len() {
            let copy = disk.copy();
            copy.edit(&name, |bytes| bytes[offset] ^= 1 << (offset % 8));
            match open(&copy) {
                Ok((_, records)) => assert!(records == all, "{name} lost records at {offset}"),
                Err(Error::Damaged { file, .. }) => {
                    assert_eq!(file, name, "wrong file reported for flip at {offset}");
                    detected += 1;
                }
                Err(other) => panic!("{name} at {offset}: {other}"),
            }
        }
    }

    let payload: usize = all.iter().map(|record| record.1.len() + 25).sum();
    assert!(detected >= payload, "{detected} of {payload}");
}

#[test]
fn log_is_sealed_when_idle_or_closed() {
    for is_closed in [false, true] {
        let disk = new_disk();
        let (log, _) = open(&disk).unwrap();
        let end = log.tail.end;
        let mut writer = Writer::start(log, || {}).unwrap();
        writer.push(&mut frames([1], None));
        wait(|| writer.progress().durable() == Token(1));
        if is_closed {
            writer.close().unwrap();
        }

        // Only the seal proves that the last record was durable.
        wait(|| {
            let copy = disk.copy();
            copy.edit(&disk.segments()[0], |bytes| bytes[end + RECORD_HEADER_BYTES] ^= 1);
            matches!(open(&copy), Err(Error::Damaged { .. }))
        });
    }
}

#[test]
fn truncated_segment_is_rejected() {
    let (disk, _) = sealed();
    for name in disk.segments() {
        for len in 0..disk.bytes(&name).len() {
            let copy = disk.copy();
            copy.edit(&name, |bytes| bytes.truncate(len));
            assert!(matches!(open(&copy), Err(Error::Damaged { file, .. }) if file == name));
        }
    }
}

#[test]
fn torn_write_loses_only_unsynced_records() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    log.append(&mut frames(1..=5, None)).unwrap();
    log.append(&mut frames(6..=8, None)).unwrap();
    log.seal().unwrap();
    disk.fail_sync_after(0);
    assert!(log.append(&mut frames(9..=12, None)).is_err());

    let name = &disk.segments()[0];
    let mut seen = std::collections::BTreeSet::new();
    for kept in 0..disk.bytes(name).len() {
        let torn = disk.lose_power(kept);
        let (mut log, records) = open(&torn).unwrap();
        let last = records.len() as u64;
        assert!((8..=12).contains(&last), "kept {kept} bytes, {last} records");
        assert_eq!(records, expected(1..=last));
        seen.insert(last);

        // New records overwrite the torn ones, which must not reappear.
        log.append(&mut frames([last + 1], None)).unwrap();
        let (_, records) = open(&torn.lose_power(0)).unwrap();
        assert_eq!(records, expected(1..=last + 1));
    }
    assert_eq!(seen.len(), 5);
}

#[test]
fn records_after_torn_record_never_reappear() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    log.append(&mut frames([1], None)).unwrap();
    let start = log.tail.end;
    disk.fail_sync_after(0);
    assert!(log.append(&mut frames([2, 3, 4], None)).is_err());

    // Only the page with the first record of the write is lost.
    disk.edit(&disk.segments()[0], |bytes| bytes[start..start + 25].fill(0));
    let (mut log, records) = open(&disk).unwrap();
    assert_eq!(records, expected([1]));

    // Overwrite the lost record with one of the same length.
    log.append(&mut frames([2], None)).unwrap();
    let (_, records) = open(&disk).unwrap();
    assert_eq!(records, expected([1, 2]));
}

#[test]
fn two_torn_writes_cannot_resurrect_record() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    log.append(&mut frames([1], None)).unwrap();
    // A sector boundary follows the length field of the next header.
    let boundary = log.tail.end + 4;
    disk.fail_sync_after(0);
    assert!(log.append(&mut frames([2], None)).is_err());
    let disk = disk.torn(|offset| offset >= boundary);

    // Tear another record of the same length at the same offset, but keep the first part.
    let (mut log, records) = open(&disk).unwrap();
    assert_eq!(records, expected([1]));
    disk.fail_sync_after(0);
    assert!(log.append(&mut frames([52], None)).is_err());
    assert_eq!(open(&disk.lose_power(boundary)).unwrap().1, expected([1]));
}

#[test]
fn recovery_rewrites_unsynced_cached_records() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    log.append(&mut frames([1], None)).unwrap();
    disk.fail_sync_after(0);
    assert!(log.append(&mut frames([2], None)).is_err());

    // The process starts again, reads record 2 from the cache, and then the power fails.
    let (_, records) = open(&disk).unwrap();
    assert_eq!(records, expected([1, 2]));
    let (_, records) = open(&disk.lose_power(0)).unwrap();
    assert_eq!(records, expected([1, 2]));
}

#[test]
fn failed_fsync_closes_log() {
    let disk = new_disk();
    let (log, _) = open(&disk).unwrap();
    disk.fail_sync_after(1);
    let mut writer = Writer::start(log, || {}).unwrap();
    for token in 1..=3 {
        writer.push(&mut frames([token], None));
        wait(|| {
            writer.progress().durable() >= Token(token) || writer.progress().failure().is_some()
        });
    }
    assert_eq!(writer.progress().durable(), Token(1));
    assert!(matches!(writer.close(), Err(Error::Io { .. })));
}

#[test]
fn full_disk_is_reported_and_blocks_acknowledgements() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    // A preallocation thread would race with the writes that fill the current segment.
    log.spare.disable_thread();
    disk.set_bytes_max(Some(SEGMENT_BYTES as usize + 100));
    let mut writer = Writer::start(log, || {}).unwrap();

    let mut token = 0;
    while !writer.progress().is_disk_full() {
        token += 1;
        writer.push(&mut frames([token], None));
        wait(|| writer.progress().durable() >= Token(token));
    }

    // The full disk is reported while the current segment still has space.
    writer.push(&mut frames([token + 1], None));
    wait(|| writer.progress().durable() >= Token(token + 1));

    // This batch does not fit.
    writer.push(&mut frames(token + 2..token + 50, None));
    std::thread::sleep(std::time::Duration::from_millis(250));
    assert_eq!(writer.progress().durable(), Token(token + 1));

    disk.set_bytes_max(None);
    wait(|| writer.progress().durable() >= Token(token + 49));
    writer.close().unwrap();
    assert_eq!(open(&disk).unwrap().1, expected(1..token + 50));
}

#[test]
fn wrong_owner_version_or_missing_segment_fails() {
    let (disk, _) = sealed();
    let other_owner = Owner { cluster: "other".into(), node: NodeId(1) };
    let dir = Arc::new(disk.clone());
    let error = Log::open(dir, other_owner, SEGMENT_BYTES).err();
    assert!(matches!(error, Some(Error::Foreign { cluster, .. }) if cluster == "test"));

    let names = disk.segments();
    for (missing, reported) in [(0, 0), (1, 1)] {
        let copy = disk.copy();
        copy.remove(&names[missing]).unwrap();
        let file = names[reported].clone();
        assert_eq!(open(&copy).err(), Some(Error::Missing { file }));
    }

    disk.edit(&names[0], |bytes| {
        bytes[8] = 2;
        let checksum = crc32fast::hash(&bytes[..124]);
        bytes[124..128].copy_from_slice(&checksum.to_le_bytes());
    });
    let file = names[0].clone();
    assert_eq!(open(&disk).err(), Some(Error::Version { file, version: 2 }));
}

#[test]
fn damaged_segment_is_ignored_only_if_obsolete() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    log.append(&mut frames([1], None)).unwrap();
    let name = disk.segments().remove(0);
    let stale = disk.bytes(&name);
    while disk.segments().len() < 2 {
        log.append(&mut frames([log.newest().0 + 1], None)).unwrap();
    }
    let second = log.newest().0;

    for keep_from in [None, Some(second - 1), Some(second)] {
        for content in [&stale[..], &[]] {
            let copy = disk.copy();
            open(&copy).unwrap().0.append(&mut frames([second + 1], keep_from)).unwrap();
            let mut file = copy.open(&name).unwrap();
            file.set_len(0).unwrap();
            file.write_at(0, content).unwrap();

            let records = open(&copy).map(|(_, records)| records);
            if keep_from == Some(second) {
                assert_eq!(records, Ok(expected([second, second + 1])));
            } else {
                assert!(matches!(records, Err(Error::Damaged { file, .. }) if file == name));
                assert_eq!(copy.bytes(&name), content);
            }
        }
    }
}

// Recovery computes the number before a segment's, and the writer those after it.
#[test]
fn impossible_sequence_number_is_damage() {
    for sequence in [0, u64::MAX - 1, u64::MAX] {
        let header = SegmentHeader {
            owner: owner(),
            log_id: 0,
            sequence,
            file_bytes: SEGMENT_BYTES,
            previous_token: Token(7),
            previous_end: 0,
            begins_rewrite: false,
            is_compacted: false,
        };
        assert_eq!(SegmentHeader::decode(&header.encode()), Err(HeaderError::Damaged));
    }
}
