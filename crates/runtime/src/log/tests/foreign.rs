//! Files that appear beside a log: copies of its own segments, and those of another log.

use super::rewrite::{REWRITE, rewrite, running};
use super::*;
use crate::log::{Condition, VerifiedLog, WaitingDir, segment_name};

/// The first segment of a log with the same header and the same first records, up to `shared`.
fn diverged_after(shared: u64) -> Vec<u8> {
    let (disk, mut log) = running(shared);
    log.append(&mut frames([77], None)).unwrap();
    disk.bytes(&segment_name(1))
}

#[test]
fn only_unknown_records_make_a_file_foreign() {
    let name = segment_name(1);
    for last in [10, 40] {
        let own = running(last).0.bytes(&name);
        let files = [
            (Vec::new(), Condition::Lost),
            (vec![0; own.len()], Condition::Lost),
            (own[..300].to_vec(), Condition::Lost),
            (running(5).0.bytes(&name), Condition::Lost),
            (diverged_after(0), Condition::Foreign),
            (diverged_after(5), Condition::Foreign),
            (diverged_after(5)[..500].to_vec(), Condition::Foreign),
        ];

        for (number, (bytes, condition)) in files.into_iter().enumerate() {
            let (disk, written) = running(last);
            let (recovered, _) = open(&disk).unwrap();
            disk.edit(&name, |content| content.clone_from(&bytes));
            assert_eq!(written.needed.inspect(&disk, 1), Some(condition), "{number} in place");
            disk.move_in(&name, &bytes);
            assert_eq!(recovered.needed.inspect(&disk, 1), Some(condition), "{number} moved in");
        }
    }
}

#[test]
fn complete_copy_replaces_only_closed_segment() {
    let (disk, log) = running(40);
    for (sequence, condition) in [(1, Condition::Intact), (3, Condition::Lost)] {
        let name = segment_name(sequence);
        disk.move_in(&name, &disk.bytes(&name));
        assert_eq!(log.needed.inspect(&disk, sequence), Some(condition));
    }
}

#[test]
fn later_record_does_not_hide_overwrite() {
    let (disk, mut log) = running(10);
    assert_eq!(log.needed.inspect(&disk, 1), Some(Condition::Intact));
    disk.edit(&segment_name(1), |content| *content = diverged_after(5));
    log.append(&mut frames([11], None)).unwrap();
    assert_eq!(log.needed.inspect(&disk, 1), Some(Condition::Foreign));
}

// spotahome/redis-operator#514.
#[test]
fn checkpoint_frees_own_copies_but_no_foreign_file() {
    for mut checkpoint in [rewrite(), frames([41], Some(41))] {
        let (disk, mut log) = running(40);
        disk.move_in(&segment_name(1), &diverged_after(5));
        disk.move_in(&segment_name(2), &disk.bytes(&segment_name(2))[..500]);
        log.append(&mut checkpoint).unwrap();

        assert_eq!(disk.bytes(&segment_name(1)), diverged_after(5));
        assert!(!disk.segments().contains(&segment_name(2)));
        assert_eq!(log.needed.take_spared(), Some(1));
    }
}

#[test]
fn new_segment_waits_until_foreign_file_is_gone() {
    for sequence in [5, 6] {
        let name = segment_name(sequence);
        let foreign = running(120).0.bytes(&name);
        let (disk, mut log) = running(40);
        disk.move_in(&name, &foreign);

        let mut rewrite = rewrite();
        assert_eq!(log.append(&mut rewrite).unwrap(), None);
        assert!(log.is_disk_full());
        assert_eq!(disk.bytes(&name), foreign);

        disk.move_in(&name, &[]);
        assert_eq!(log.append(&mut rewrite).unwrap(), Some(Token(*REWRITE.end())));
        assert!(!log.is_disk_full());
        assert_eq!(open(&disk).unwrap().1, expected(REWRITE));
    }
}

#[test]
fn start_removes_only_strays_of_its_owner() {
    let name = segment_name(1);
    let other_node = Owner { node: NodeId(2), ..owner() };
    let other_cluster = Owner { cluster: "other".into(), ..owner() };

    for (writer, is_kept) in [(owner(), false), (other_node, true), (other_cluster, true)] {
        let source = new_disk();
        let (mut log, _) = Log::open(Arc::new(source.clone()), writer, SEGMENT_BYTES).unwrap();
        log.append(&mut frames(1..=5, None)).unwrap();

        let (disk, mut log) = running(40);
        log.append(&mut frames([41], Some(41))).unwrap();
        disk.move_in(&name, &source.bytes(&name));

        let (log, records) = open(&disk).unwrap();
        assert_eq!(records, expected([41]));
        assert_eq!(disk.read(&name).ok(), is_kept.then(|| source.bytes(&name)));
        assert_eq!(log.needed.take_spared(), is_kept.then_some(1));
    }
}

#[test]
fn segments_of_two_logs_are_not_joined() {
    let [own, other] = [1, 2].map(|log_id| {
        let disk = new_disk();
        let verified = VerifiedLog::read(WaitingDir::new(Arc::new(disk.clone())), owner()).unwrap();
        let mut log = verified.open(SEGMENT_BYTES, log_id).unwrap();
        for token in 1..=40 {
            log.append(&mut frames([token], None)).unwrap();
        }
        disk
    });
    assert_eq!(open(&own).unwrap().1, expected(1..=40));

    let name = segment_name(1);
    own.move_in(&name, &other.bytes(&name));
    assert!(matches!(open(&own), Err(Error::Damaged { file, .. }) if file == name));
}
