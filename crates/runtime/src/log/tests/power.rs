//! Power loss tests: a power loss at any point neither corrupts the log nor loses acknowledged
//! records.
//!
//! The disk independently loses unsynced data, unsynced file lengths, and any subset of the
//! unsynced directory entries.

use transport::environment::Scripted;

use super::*;
use crate::log::segment_sequence;

/// Every tenth record is a checkpoint, which keeps the three records before it.
const CHECKPOINT_INTERVAL: u64 = 10;

fn append(log: &mut Log, token: u64) {
    let keep_from = token.is_multiple_of(CHECKPOINT_INTERVAL).then(|| token - 3);
    log.append(&mut frames([token], keep_from)).unwrap();
}

/// The first record that the log must contain if its last record is `last`.
fn first_needed(last: u64) -> u64 {
    (last / CHECKPOINT_INTERVAL * CHECKPOINT_INTERVAL).saturating_sub(3).max(1)
}

/// The states in which a power loss can leave a disk.
pub(super) fn crash_states(disk: &Disk) -> Vec<Disk> {
    let mut crash_states = Vec::new();
    for names in 0..1_u32 << disk.unsynced_names() {
        for (bytes, lengths) in [(false, false), (false, true), (true, false), (true, true)] {
            let mut names = (0..u32::BITS).map(|bit| names >> bit & 1 == 1);
            crash_states.push(disk.after_power_loss(&mut |part, changes| {
                let is_kept = match part {
                    Unsynced::Sector(_) => bytes,
                    Unsynced::Length => lengths,
                    Unsynced::Name => names.next().unwrap(),
                };
                if is_kept { changes } else { 0 }
            }));
        }
    }
    crash_states
}

/// Opens every state that a power loss since the last call could have produced. Returns the number
/// of states.
fn check(disk: &Disk, acknowledged: u64) -> usize {
    let crash_states: Vec<Disk> = disk.take_history().iter().flat_map(crash_states).collect();
    for (index, crashed) in crash_states.iter().enumerate() {
        // Recovery skips a damaged segment that is obsolete, but releases before 0.1.4 reject it.
        let names = crashed.segments();
        for name in &names {
            let header = SegmentHeader::decode(&crashed.read(name).unwrap()).ok();
            assert_eq!(header.map(|it| it.sequence), segment_sequence(name), "{index}");
        }

        let (_, records) =
            open(crashed).unwrap_or_else(|error| panic!("{index}: {error}, {names:?}"));
        let last = records.last().map_or(0, |record| record.0);
        assert!(last >= acknowledged, "{index}: {acknowledged} was lost, {names:?}");
        let expected = if last == 0 { Vec::new() } else { expected(first_needed(last)..=last) };
        assert!(records == expected, "{index}: {} records up to {last}", records.len());
    }
    crash_states.len()
}

#[test]
fn log_survives_power_loss_at_any_point() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=60 {
        append(&mut log, token);
    }

    // By now, segment files are being recycled.
    disk.take_history();
    let mut count = 0;
    for token in 61..=120 {
        append(&mut log, token);
        count += check(&disk, token - 1) + check(&disk, token);
    }
    assert!(count > 500, "{count} states");
}

#[test]
fn log_survives_power_loss_during_repair() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=5 {
        append(&mut log, token);
    }

    let end = log.tail.end;
    disk.fail_sync_after(0);
    assert!(log.append(&mut frames([6, 7, 8], None)).is_err());

    // The torn write loses its first record, but keeps the others.
    let torn = disk.torn(|offset| offset >= end + RECORD_HEADER_BYTES);
    torn.take_history();
    let (_, records) = open(&torn).unwrap();
    assert_eq!(records, expected(1..=5));
    assert!(check(&torn, 5) > 10);
}

/// The log is empty, so that nothing but the torn tail gives recovery a reason to sync.
#[test]
fn interrupted_repair_cannot_resurrect_records() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    let end = log.tail.end;
    disk.fail_sync_after(0);
    assert!(log.append(&mut frames([1, 2, 3], None)).is_err());
    let torn = disk.torn(|offset| offset >= end + RECORD_HEADER_BYTES);

    // The first repair is killed after some operations, or its fsync fails.
    for operations in (0..4).map(Some).chain([None]) {
        let disk = torn.copy();
        match operations {
            Some(_) => disk.cut_after(operations),
            None => disk.fail_sync_after(0),
        }
        assert!(open(&disk).is_err(), "{operations:?}");

        // The page cache survives the restart.
        disk.restart(&mut Scripted::new([0]));
        let (mut log, records) = open(&disk).unwrap();
        assert_eq!(records, []);

        // A new first record ends where the old second one began. Only its sectors persist.
        disk.fail_sync_after(0);
        assert!(log.append(&mut frames([1], None)).is_err());
        let (_, records) = open(&disk.lose_power(log.tail.end)).unwrap();
        assert_eq!(records, expected([1]), "{operations:?}");
    }
}
