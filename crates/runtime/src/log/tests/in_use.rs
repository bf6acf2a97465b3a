//! Files that another program has open: obsolete ones are freed later, and the log waits for others.

use std::time::{Duration, Instant};

use super::rewrite::running;
use super::windows::{Hold, State, WindowsDisk};
use super::*;
use crate::Notice;
use crate::log::{VerifiedLog, WaitingDir, segment_name};
use crate::notice::Notifier;

const HOLDS: [Hold; 3] = [Hold::Nothing, Hold::Reads, Hold::Writes];

/// A running log with the records 1 to 40, in three segments.
fn three_segments() -> (WindowsDisk, Log) {
    let dir = WindowsDisk::of(running(40).0);
    let log = dir.log();
    (dir, log)
}

/// A log whose checkpoint 41 has made two segments obsolete. The first of them is in use.
fn deferred(hold: Hold) -> (WindowsDisk, Log) {
    let (dir, mut log) = three_segments();
    dir.hold(&segment_name(1), hold);
    assert_eq!(log.append(&mut frames([41], Some(41))).unwrap(), Some(Token(41)));
    assert_eq!(dir.disk.segments(), [1, 3].map(segment_name));
    (dir, log)
}

// cockroachdb/cockroach#143824.
#[test]
fn obsolete_segment_is_freed_after_its_release() {
    for hold in HOLDS {
        let (dir, mut log) = deferred(hold);
        assert_eq!(log.needed.sequences(), [3], "its deletion would be no loss");

        let now = Instant::now();
        log.free_deferred(now).unwrap();
        assert_eq!(log.append(&mut frames(42..=80, None)).unwrap(), Some(Token(80)));
        assert_eq!(open(&dir.disk.lose_power(0)).unwrap().1, expected(41..=80));
        assert_eq!(log.needed.take_blocker(), None);

        dir.release();
        log.free_deferred(now + Duration::from_secs(1)).unwrap();
        assert_eq!(dir.disk.segments()[0], segment_name(3), "{hold:?}");
        assert!(!log.has_deferred_files());
    }
}

#[test]
fn idle_writer_frees_released_segment() {
    let (dir, log) = deferred(Hold::Reads);
    let mut writer = Writer::start(log, || {}).unwrap();
    dir.release();
    wait(|| dir.disk.segments() == [segment_name(3)]);
    writer.close().unwrap();
}

#[test]
fn released_segment_makes_room_on_full_disk() {
    let (dir, mut log) = deferred(Hold::Reads);
    dir.disk.remove_if_present("spare").unwrap();
    dir.disk.set_bytes_max(Some(2 * SEGMENT_BYTES as usize));
    let mut batch = frames(42..=52, None);
    assert_eq!(log.append(&mut batch).unwrap(), None);

    let mut writer = Writer::without_thread(&log, || {});
    writer.push(&mut batch);
    dir.release();
    let thread = std::thread::spawn(move || writer.write_queued(&mut log));
    wait(|| thread.is_finished());
    assert_eq!(open(&dir.disk).unwrap().1, expected(41..=52));
}

#[test]
fn start_defers_obsolete_segment_in_use() {
    let (dir, _) = deferred(Hold::Nothing);
    let mut log = dir.log();
    assert_eq!(log.append(&mut frames([42], None)).unwrap(), Some(Token(42)));

    dir.release();
    log.free_deferred(Instant::now()).unwrap();
    assert_eq!(dir.disk.segments(), [segment_name(3)]);
}

#[test]
fn start_skips_unreadable_obsolete_segment_next_to_log() {
    let (dir, mut log) = three_segments();
    dir.hold(&segment_name(2), Hold::Nothing);
    assert_eq!(log.append(&mut frames([41], Some(41))).unwrap(), Some(Token(41)));
    assert_eq!(dir.disk.segments(), [2, 3].map(segment_name));

    let mut waiting = WaitingDir::new(Arc::new(dir.clone()));
    waiting.notifier = Arc::new(Notifier::new(|notice| panic!("{notice}")));
    let mut log = VerifiedLog::read(waiting, owner()).unwrap().open(SEGMENT_BYTES, 0).unwrap();
    assert_eq!(log.newest(), Token(41));

    dir.release();
    log.free_deferred(Instant::now()).unwrap();
    assert_eq!(dir.disk.segments(), [segment_name(3)]);
}

#[test]
fn deferred_freeing_spares_foreign_file() {
    let (other, mut other_log) = running(5);
    other_log.append(&mut frames([77], None)).unwrap();
    let name = segment_name(1);
    let foreign = other.bytes(&name);

    for restarts in [false, true] {
        let (dir, log) = deferred(Hold::Writes);
        let mut log = if restarts { dir.log() } else { log };
        dir.release();
        dir.disk.move_in(&name, &foreign);

        log.free_deferred(Instant::now()).unwrap();
        assert_eq!(dir.disk.bytes(&name), foreign);
        assert_eq!(log.needed.take_spared(), Some(1));
    }
}

#[test]
fn log_waits_for_spare_and_names_it() {
    for hold in HOLDS {
        let (dir, mut log) = three_segments();
        dir.hold("spare", hold);
        let mut batch = frames(41..=60, None);
        assert_eq!(log.append(&mut batch).unwrap(), None);
        assert_eq!(log.needed.take_blocker().unwrap().files, ["spare"]);
        assert!(!log.is_disk_full());

        let changes = dir.state().changes;
        assert_eq!(log.append(&mut batch).unwrap(), None);
        assert_eq!(dir.state().changes, changes, "a further attempt writes nothing");

        dir.release();
        assert_eq!(log.append(&mut batch).unwrap(), Some(Token(60)));
        assert_eq!(open(&dir.disk.lose_power(0)).unwrap().1, expected(1..=60));
    }
}

#[test]
fn blocked_spare_may_be_deleted_or_replaced() {
    for replacement in [None, Some([0; SEGMENT_BYTES as usize])] {
        let (dir, mut log) = three_segments();
        dir.hold("spare", Hold::Writes);
        let mut batch = frames(41..=60, None);
        assert_eq!(log.append(&mut batch).unwrap(), None);

        dir.release();
        match replacement {
            Some(bytes) => dir.disk.move_in("spare", &bytes),
            None => dir.disk.remove("spare").unwrap(),
        }
        assert_eq!(log.append(&mut batch).unwrap(), Some(Token(60)));
        assert_eq!(open(&dir.disk).unwrap().1, expected(1..=60));
    }
}

#[test]
fn busy_write_or_fsync_is_never_retried() {
    let append = |failing_change: Option<u64>| {
        let (dir, mut log) = three_segments();
        // The next segment is allocated on demand, and is the last one.
        dir.disk.remove_if_present("spare").unwrap();
        *dir.state() = State { failing_change, ..Default::default() };
        let result = log.append(&mut frames(41..=48, None));
        (result, dir.disk.segments().len(), dir.state().changes)
    };

    let (result, segments, changes) = append(None);
    assert_eq!((result.unwrap(), segments), (Some(Token(48)), 4));
    for failing in 0..changes {
        let (result, _, changes) = append(Some(failing));
        assert!(result.is_err(), "{failing}: {result:?}");
        assert_eq!(changes, failing + 1);
    }
}

#[test]
fn start_waits_and_warns_of_file_in_use() {
    for (disk, name) in [(new_disk(), "spare".to_owned()), (running(5).0, segment_name(1))] {
        let dir = WindowsDisk::of(disk);
        dir.hold(&name, Hold::Reads);
        let start = |dir| VerifiedLog::read(dir, owner())?.open(SEGMENT_BYTES, 0).map(drop);

        let mut waiting = WaitingDir::new(Arc::new(dir.clone()));
        let error = start(waiting.without_wait()).unwrap_err();
        assert!(matches!(&error, Error::InUse { files, .. } if files.contains(&name)), "{error}");
        assert!(error.to_string().contains(&format!("`{name}` is in use")), "{error}");

        // The operator reacts to the warning.
        waiting.notifier = Arc::new(Notifier::new(move |notice| {
            let Notice::Warning(warning) = notice else { panic!("{notice}") };
            assert!(warning.kind == "file-in-use" && warning.message.contains(&name));
            dir.release();
        }));
        start(waiting).unwrap();
    }
}
