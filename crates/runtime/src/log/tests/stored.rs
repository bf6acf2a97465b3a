//! Rewritten logs that releases wrote, and the stored kinds of records. See `tests/data/README.md`.

use std::fs;
use std::path::Path;

use super::*;
use crate::log::format::Kind;
use crate::log::{VerifiedLog, WaitingDir};

fn load(fixture: &str) -> Disk {
    let disk = new_disk();
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/rewrites").join(fixture);
    for entry in fs::read_dir(directory).unwrap().map(Result::unwrap) {
        disk.move_in(entry.file_name().to_str().unwrap(), &fs::read(entry.path()).unwrap());
    }
    disk
}

#[test]
fn finished_rewrites_of_releases_open() {
    for fixture in ["finished-0.1.4", "finished-0.1.5"] {
        assert_eq!(open(&load(fixture)).unwrap().1, expected(101..=143), "{fixture}");
    }
}

#[test]
fn unfinished_rewrites_of_releases_are_discarded() {
    for (fixture, is_marked) in [("unfinished-0.1.4", false), ("unfinished-0.1.5", true)] {
        let disk = load(fixture);
        let header = SegmentHeader::decode(&disk.bytes(&crate::log::segment_name(5))).unwrap();
        assert_eq!(header.begins_rewrite, is_marked, "{fixture}");
        assert_eq!(open(&disk).unwrap().1, expected(1..=40), "{fixture}");
    }
}

#[test]
fn record_kinds_keep_their_numbers() {
    for kind in [Kind::Record, Kind::Checkpoint, Kind::Seal, Kind::Discarded] {
        let number = match kind {
            Kind::Record => 1,
            Kind::Checkpoint => 2,
            Kind::Seal => 3,
            Kind::Discarded => 4,
        };
        assert_eq!(kind as u8, number);
    }
}

#[test]
fn compacted_log_of_release_opens_and_knows_its_end() {
    let disk = load("compacted-0.2.0");
    assert_eq!(compaction::needed_in(&disk), compaction::needed(1..=20));
    assert_eq!(end::loss(&disk), None);

    disk.remove(&disk.segments().pop().unwrap()).unwrap();
    assert!(matches!(end::loss(&disk), Some(Error::Truncated { durable: Token(20), .. })));
}

#[test]
fn log_of_release_keeps_its_id() {
    for (fixture, log_id) in [("finished-0.1.5", 0), ("with-id-0.2.0", 0x0102_0304_0506_0708)] {
        let disk = load(fixture);
        let verified = VerifiedLog::read(WaitingDir::new(Arc::new(disk.clone())), owner()).unwrap();
        let mut log = verified.open(SEGMENT_BYTES, 9).unwrap();
        log.append(&mut frames(144..=200, None)).unwrap();

        assert_eq!(open(&disk).unwrap().1, expected(101..=200), "{fixture}");
        for name in disk.segments() {
            assert_eq!(SegmentHeader::decode(&disk.bytes(&name)).unwrap().log_id, log_id);
        }
    }
}
