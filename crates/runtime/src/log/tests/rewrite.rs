//! Interrupted rewrites: the log opens with every acknowledged record once the lost file is back.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::power::crash_states;
use super::*;
use crate::log::{VerifiedLog, WaitingDir, segment_name};

/// The records of a rewrite, which fill three segments. The last is its checkpoint.
pub(super) const REWRITE: RangeInclusive<u64> = 101..=140;

pub(super) fn rewrite() -> Frames {
    let mut rewrite = frames(*REWRITE.start()..*REWRITE.end(), None);
    rewrite.append(&mut frames([*REWRITE.end()], Some(*REWRITE.start())));
    rewrite.mark_rewrite(0);
    rewrite
}

/// A running log with the records 1 to `last`. Forty records fill three segments.
pub(super) fn running(last: u64) -> (Disk, Log) {
    let disk = Disk::new(512);
    let (mut log, _) = open(&disk).unwrap();
    log.spare.disable_thread();
    for token in 1..=last {
        log.append(&mut frames([token], None)).unwrap();
    }
    (disk, log)
}

impl Disk {
    /// Moves a new file to this name, as `mv` does.
    pub(super) fn move_in(&self, name: &str, bytes: &[u8]) {
        self.commit("incoming", bytes.to_vec(), true).unwrap();
        self.rename("incoming", name).unwrap();
        self.sync().unwrap();
    }

    fn files(&self) -> Vec<(Vec<u8>, String)> {
        self.names().unwrap().into_iter().map(|name| (self.bytes(&name), name)).collect()
    }

    /// Leaves room for this many further segments.
    pub(super) fn limit(&self, segments: usize) {
        self.set_bytes_max(Some((self.segments().len() + segments) * SEGMENT_BYTES as usize));
    }
}

/// The distinct states that a power loss can leave at any of these moments.
pub(super) fn power_losses(history: &[Disk]) -> Vec<Disk> {
    let states = history.iter().flat_map(crash_states).map(|disk| (disk.files(), disk));
    states.collect::<BTreeMap<_, _>>().into_values().collect()
}

/// Stops a log whose rewrite has room for `room` segments. Returns whether that was acknowledged.
///
/// It uses no writer thread. An idle one would seal the lost segment, which the simulated disk has
/// freed.
fn rewrite_and_stop(disk: &Disk, mut log: Log, room: usize) -> bool {
    disk.limit(room);
    let is_acknowledged = log.append(&mut rewrite()).unwrap() == Some(Token(*REWRITE.end()));
    if is_acknowledged {
        log.seal().unwrap();
    }
    disk.set_bytes_max(None);
    is_acknowledged
}

/// A log with the records 1 to `last`, which has lost a file.
struct Loss {
    last: u64,
    name: String,
    bytes: Vec<u8>,
}

impl Loss {
    /// Checks the directory that an interruption has left.
    fn check(&self, disk: &Disk) {
        let is_finished = self.check_without_file(disk);
        let records = if is_finished { expected(REWRITE) } else { expected(1..=self.last) };

        let mended = disk.copy();
        mended.move_in(&self.name, &self.bytes);
        self.check_without_newest(&mended.copy());

        let before = mended.files();
        VerifiedLog::read(WaitingDir::new(Arc::new(mended.clone())), owner()).unwrap();
        assert!(mended.files() == before, "an inspection changes no file");

        // A checkpoint that is only in the page cache can vanish until the recovery has synced it.
        let durable = open(&mended.lose_power(0)).unwrap().1;
        assert!(durable == records || durable == expected(1..=self.last));

        mended.take_history();
        assert_eq!(open(&mended).unwrap().1, records);
        for interrupted in power_losses(&mended.take_history()) {
            let found = open(&interrupted).unwrap().1;
            assert!(found == records || found == durable);
        }
    }

    /// Returns whether the rewrite is finished, and so does not need the file.
    fn check_without_file(&self, disk: &Disk) -> bool {
        match open(&disk.copy()) {
            Ok((_, records)) if records == expected(REWRITE) => return true,
            // Only the files `identity` and `log-end` can tell that a log has lost its end.
            Ok(_) => assert!(disk.segments().iter().all(|name| *name < self.name)),
            Err(error) => assert_eq!(error, Error::Missing { file: self.name.clone() }),
        }
        false
    }

    /// Whatever opens after the newest segments are deleted is a prefix of the old log.
    fn check_without_newest(&self, disk: &Disk) {
        while let Some(newest) = disk.segments().pop() {
            disk.remove(&newest).unwrap();
            if let Ok((_, records)) = open(&disk.copy()) {
                assert!(expected(1..=self.last).starts_with(&records), "without {newest}");
            }
        }
    }
}

fn interrupt_at_every_write(last: u64, lost: u64) {
    let mut history = Vec::new();
    let name = segment_name(lost);
    let loss = Loss { last, bytes: running(last).0.bytes(&name), name };

    for room in 0..=3 {
        let (disk, log) = running(last);
        disk.remove(&loss.name).unwrap();
        disk.remove_if_present("spare").unwrap();
        disk.sync().unwrap();
        disk.take_history();

        let is_acknowledged = rewrite_and_stop(&disk, log, room);
        assert_eq!(is_acknowledged, room == 3);
        assert_eq!(loss.check_without_file(&disk.lose_power(0)), is_acknowledged);
        loss.check(&disk);
        history = disk.take_history();
    }

    // The last history has every write. A killed process leaves the page cache as it is.
    assert!(history.len() > 20);
    history.iter().chain(&power_losses(&history)).for_each(|disk| loss.check(disk));
}

// etcd-io/etcd#12841.
#[test]
fn interrupted_rewrite_needs_only_lost_oldest_segment() {
    interrupt_at_every_write(40, 1);
}

#[test]
fn interrupted_rewrite_needs_only_lost_middle_segment() {
    interrupt_at_every_write(40, 2);
}

#[test]
fn interrupted_rewrite_needs_only_lost_open_segment() {
    interrupt_at_every_write(40, 3);
}

#[test]
fn interrupted_rewrite_needs_only_lost_sole_segment() {
    interrupt_at_every_write(5, 1);
}

#[test]
fn closing_writer_acknowledges_only_complete_rewrite() {
    for room in 0..=3 {
        // No file is lost, so the thread may seal the log at any time.
        let (disk, log) = running(40);
        disk.remove_if_present("spare").unwrap();
        disk.limit(room);

        let mut writer = Writer::start(log, || {}).unwrap();
        writer.push(&mut rewrite());
        writer.close().unwrap();

        let durable = if room == 3 { REWRITE } else { 1..=40 };
        assert_eq!(writer.progress().durable(), Token(*durable.end()));
        assert_eq!(open(&disk.lose_power(0)).unwrap().1, expected(durable));
    }
}

/// The intact segments 1 to 3, and an unfinished rewrite in 5 and 6.
fn unfinished() -> Disk {
    let (disk, log) = running(40);
    assert!(!rewrite_and_stop(&disk, log, 2));
    disk
}

#[test]
fn older_or_emptied_copy_does_not_complete_log() {
    for (sequence, bytes) in [(3, running(39).0.bytes(&segment_name(3))), (3, vec![]), (1, vec![])]
    {
        let disk = unfinished();
        disk.move_in(&segment_name(sequence), &bytes);
        let error = open(&disk).err();
        assert!(
            matches!(&error, Some(Error::Damaged { file, .. }) if *file == segment_name(sequence)),
            "{error:?}"
        );
    }
}

#[test]
fn unfinished_rewrite_without_flag_is_recognized() {
    let disk = unfinished();
    disk.edit(&segment_name(5), |bytes| {
        let header =
            SegmentHeader { begins_rewrite: false, ..SegmentHeader::decode(bytes).unwrap() };
        bytes[..128].copy_from_slice(&header.encode());
    });

    for file in [1, 2, 3].map(segment_name) {
        let copy = disk.copy();
        copy.remove(&file).unwrap();
        assert_eq!(open(&copy).err(), Some(Error::Missing { file }));
    }
    assert_eq!(open(&disk).unwrap().1, expected(1..=40));
}

#[test]
fn discarded_records_never_return() {
    // The spare may be a recycled segment of a rewrite that has lost its end since.
    let disk = unfinished();
    disk.move_in("spare", &disk.bytes(&segment_name(5)));
    let (mut log, _) = open(&disk).unwrap();
    log.spare.disable_thread();

    // The next rewrite has the same sequence number.
    let first = *REWRITE.start();
    let mut again = frames([first], Some(first));
    let mut queued = frames([41], None);
    again.mark_rewrite(0);
    queued.append(&mut again);
    log.append(&mut queued).unwrap();

    assert_eq!(disk.segments(), [segment_name(5)]);
    assert!(disk.bytes(&segment_name(5))[log.tail.end..].iter().all(|&byte| byte == 0));
    assert_eq!(open(&disk).unwrap().1, expected([first]));
}
