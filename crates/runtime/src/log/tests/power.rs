//! Power loss at any moment: an intact log is never corrupted, and nothing acknowledged is lost.
//!
//! The disk forgets bytes, lengths and names that no sync has covered, each kind for itself, and of the names the last ones first.

use super::*;

/// Each tenth record is a checkpoint, which keeps the three before it.
const CHECKPOINT: u64 = 10;

fn append(disk: &Disk, log: &mut Log, token: u64) {
    let keep_from = token.is_multiple_of(CHECKPOINT).then(|| token - 3);
    log.append(&mut frames([token], keep_from)).unwrap();
    disk.state().acknowledged = token;
}

/// The first record that a log has to hold whose last one is `last`.
fn first(last: u64) -> u64 {
    (last / CHECKPOINT * CHECKPOINT).saturating_sub(3).max(1)
}

/// Opens every state that a loss of power can have left, and returns how many there were.
fn check(disk: &Disk) -> usize {
    let losses = disk.state().losses.take().unwrap();
    for (at, (left, acknowledged)) in losses.iter().enumerate() {
        let names = left.segments();
        let (_, records) = open(left).unwrap_or_else(|error| panic!("{at}: {error}, {names:?}"));
        let last = records.last().map_or(0, |record| record.0);
        assert!(last >= *acknowledged, "{at}: {acknowledged} was lost, {names:?}");
        let expected = if last == 0 { Vec::new() } else { expected(first(last)..=last) };
        assert!(records == expected, "{at}: {} records up to {last}", records.len());
    }
    losses.len()
}

#[test]
fn a_log_is_sound_after_a_loss_of_power_at_any_moment() {
    let disk = Disk::default();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=60 {
        append(&disk, &mut log, token);
    }
    // Files are used again by now.
    disk.state().losses = Some(Vec::new());
    for token in 61..=120 {
        append(&disk, &mut log, token);
    }
    let count = check(&disk);
    assert!(count > 500, "{count} states");
}

#[test]
fn a_repair_that_is_interrupted_leaves_a_sound_log() {
    let disk = Disk::default();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=5 {
        append(&disk, &mut log, token);
    }
    let end = log.tail.end;
    disk.state().syncs_left = Some(0);
    assert!(log.append(&mut frames([6, 7, 8], None)).is_err());
    // Of the torn write, the first record is gone, and the others are there.
    let torn = disk.lose_power(usize::MAX);
    torn.edit(&torn.segments()[0], |bytes| bytes[end..end + 25].fill(0));
    let torn = torn.copy();
    torn.state().losses = Some(Vec::new());
    torn.state().acknowledged = 5;
    let (_, records) = open(&torn).unwrap();
    assert_eq!(records, expected(1..=5));
    assert!(check(&torn) > 10);
}
