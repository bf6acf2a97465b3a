//! Power loss at any moment: an intact log is never corrupted, and nothing acknowledged is lost.
//!
//! The disk forgets bytes, lengths and names that no sync has covered, each kind for itself, and any subset of the names.

use super::*;

/// Each tenth record is a checkpoint, which keeps the three before it.
const CHECKPOINT: u64 = 10;

fn append(log: &mut Log, token: u64) {
    let keep_from = token.is_multiple_of(CHECKPOINT).then(|| token - 3);
    log.append(&mut frames([token], keep_from)).unwrap();
}

/// The first record that a log has to hold whose last one is `last`.
fn first(last: u64) -> u64 {
    (last / CHECKPOINT * CHECKPOINT).saturating_sub(3).max(1)
}

/// The states in which a loss of power can leave a disk.
fn losses(disk: &Disk) -> Vec<Disk> {
    let mut losses = Vec::new();
    for names in 0..1_u32 << disk.unsynced_names() {
        for (bytes, lengths) in [(false, false), (false, true), (true, false), (true, true)] {
            let mut names = (0..u32::BITS).map(|bit| names >> bit & 1 == 1);
            losses.push(disk.after_power_loss(&mut |part, changes| {
                let is_kept = match part {
                    Unsynced::Sector(_) => bytes,
                    Unsynced::Length => lengths,
                    Unsynced::Name => names.next().unwrap(),
                };
                if is_kept { changes } else { 0 }
            }));
        }
    }
    losses
}

/// Opens every state that a loss of power can have left since the last call, and returns how many
/// there were.
fn check(disk: &Disk, acknowledged: u64) -> usize {
    let losses: Vec<Disk> = disk.take_history().iter().flat_map(losses).collect();
    for (at, left) in losses.iter().enumerate() {
        let names = left.segments();
        let (_, records) = open(left).unwrap_or_else(|error| panic!("{at}: {error}, {names:?}"));
        let last = records.last().map_or(0, |record| record.0);
        assert!(last >= acknowledged, "{at}: {acknowledged} was lost, {names:?}");
        let expected = if last == 0 { Vec::new() } else { expected(first(last)..=last) };
        assert!(records == expected, "{at}: {} records up to {last}", records.len());
    }
    losses.len()
}

#[test]
fn a_log_is_sound_after_a_loss_of_power_at_any_moment() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=60 {
        append(&mut log, token);
    }
    // Files are used again by now.
    disk.take_history();
    let mut count = 0;
    for token in 61..=120 {
        append(&mut log, token);
        count += check(&disk, token - 1) + check(&disk, token);
    }
    assert!(count > 500, "{count} states");
}

#[test]
fn a_repair_that_is_interrupted_leaves_a_sound_log() {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=5 {
        append(&mut log, token);
    }
    let end = log.tail.end;
    disk.fail_sync_after(0);
    assert!(log.append(&mut frames([6, 7, 8], None)).is_err());
    // Of the torn write, the first record is gone, and the others are there.
    let torn = disk.torn(|offset| offset >= end + RECORD_HEADER_BYTES);
    torn.take_history();
    let (_, records) = open(&torn).unwrap();
    assert_eq!(records, expected(1..=5));
    assert!(check(&torn, 5) > 10);
}
