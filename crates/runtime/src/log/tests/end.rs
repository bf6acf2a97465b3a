//! The loss of the newest segments is detected, and no crash looks like it.

use super::rewrite::{power_losses, rewrite};
use super::*;
use crate::log::{VerifiedLog, WaitingDir, end};

pub(super) fn loss(disk: &Disk) -> Option<Error> {
    VerifiedLog::read(WaitingDir::new(Arc::new(disk.clone())), owner()).unwrap().loss()
}

fn start(disk: &Disk) -> (Log, Writer) {
    let (mut log, _) = open(disk).unwrap();
    log.spare.disable_thread();
    let writer = Writer::without_thread(&log, || {});
    (log, writer)
}

fn write(disk: &Disk, tokens: impl IntoIterator<Item = u64>) {
    let (mut log, mut writer) = start(disk);
    for token in tokens {
        writer.push(&mut frames([token], None));
        writer.write_queued(&mut log).unwrap();
        assert_eq!(writer.progress().durable(), Token(token));
    }
}

fn without_newest(disk: &Disk) -> Disk {
    let copy = disk.lose_power(0);
    copy.remove(&copy.segments().pop().unwrap()).unwrap();
    copy
}

#[test]
fn lost_segment_is_detected_from_its_first_acknowledgement() {
    let disk = Disk::new(512);
    for token in 1..=60 {
        write(&disk, [token]);
        if disk.segments().len() > 1 {
            let loss = loss(&without_newest(&disk));
            assert!(matches!(loss, Some(Error::Truncated { .. })), "record {token}");
        }
    }
}

#[test]
fn evidence_is_written_once_for_each_segment() {
    let disk = Disk::new(512);
    let mut evidence = Vec::new();
    for token in 1..=60 {
        write(&disk, [token]);
        evidence.extend(disk.read(end::NAME).ok());
    }
    evidence.dedup();
    assert_eq!(evidence.len(), disk.segments().len() - 1);
}

#[test]
fn no_crash_looks_like_a_loss() {
    let disk = Disk::new(4);
    write(&disk, 1..=40);
    let (mut log, mut writer) = start(&disk);
    writer.push(&mut rewrite());
    writer.write_queued(&mut log).unwrap();
    assert_eq!(end::read(&disk), Ok(Token(140)));

    let history = disk.take_history();
    for crashed in history.iter().chain(&power_losses(&history)) {
        assert_eq!(loss(crashed), None);
    }
}

#[test]
fn torn_evidence_is_ignored() {
    let disk = Disk::new(512);
    write(&disk, 1..=40);
    disk.edit(end::NAME, |bytes| bytes[3] = 1);
    assert_eq!(loss(&disk), None);
}

#[test]
fn log_without_evidence_gets_it_once_there_is_room() {
    let disk = Disk::new(512);
    write(&disk, 1..=35);
    disk.remove(end::NAME).unwrap();
    disk.set_bytes_max(Some(0));
    write(&disk, [36]);
    assert_eq!(loss(&without_newest(&disk)), None);

    disk.set_bytes_max(None);
    write(&disk, [37]);
    assert!(loss(&without_newest(&disk)).is_some());
}

#[test]
fn accepted_loss_and_new_log_forget_the_evidence() {
    let disk = Disk::new(512);
    write(&disk, 1..=40);
    let shortened = without_newest(&disk);
    disk.segments().iter().for_each(|name| disk.remove(name).unwrap());

    for disk in [shortened, disk] {
        open(&disk).unwrap();
        assert_eq!(loss(&disk.lose_power(0)), None);
    }
}
