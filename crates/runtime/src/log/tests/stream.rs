//! Tests of the record stream: ordering, lazy reading, and corruption before and during a read.

use transport::Stored;
use transport::codec::{Bincode, Codec};

use super::*;
use crate::log::Stream;

/// A log in which each record contains its own token. Checkpoints are `(token, keep_from)`.
fn numbered_log(last: u64, checkpoints: &[(u64, u64)]) -> Disk {
    let disk = new_disk();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=last {
        let keep_from = checkpoints.iter().find(|it| it.0 == token).map(|it| Token(it.1));
        let mut frames = Frames::default();
        frames.push(Token(token), keep_from, |out| Bincode.encode(&token, out, 9)).unwrap();
        log.append(&mut frames).unwrap();
    }
    log.seal().unwrap();
    disk
}

fn stream(disk: &Disk) -> Result<Stream, Error> {
    Ok(Log::open(Arc::new(disk.clone()), owner(), SEGMENT_BYTES)?.1)
}

fn tokens(stream: Stream) -> Result<Vec<u64>, Error> {
    let checked = |Stored { token, record }: Stored<u64>| {
        assert_eq!(token.0, record);
        record
    };
    stream.read(|records| records.map(checked).collect())
}

#[test]
fn stream_yields_only_newest_checkpoint_first() {
    let read =
        |last, checkpoints| tokens(stream(&numbered_log(last, checkpoints)).unwrap()).unwrap();
    assert_eq!(read(0, &[]), [0_u64; 0]);
    assert_eq!(read(1, &[(1, 1)]), [1]);
    assert_eq!(read(200, &[]), Vec::from_iter(1..=200));
    let kept = (50..=200).filter(|token| ![60, 150].contains(token));
    assert_eq!(read(200, &[(60, 20), (150, 50)]), Vec::from_iter([150].into_iter().chain(kept)));
    // A later checkpoint cannot restore records that an earlier one has discarded.
    assert_eq!(read(9, &[(6, 5), (8, 2)]), [8, 5, 7, 9]);
}

#[test]
fn corruption_is_detected_before_first_record() {
    let disk = numbered_log(200, &[]);
    let last = disk.segments().pop().unwrap();
    let end = open(&disk).unwrap().0.tail.end;
    disk.edit(&last, |bytes| bytes[end - 1] ^= 1);
    assert!(matches!(stream(&disk), Err(Error::Damaged { file, .. }) if file == last));
}

#[test]
fn corruption_after_verification_is_an_error() {
    let intact = numbered_log(200, &[]);
    for name in intact.segments() {
        let disk = intact.copy();
        let stream = stream(&disk).unwrap();
        disk.edit(&name, |bytes| bytes[128 + RECORD_HEADER_BYTES] ^= 1);
        assert_eq!(tokens(stream), Err(Error::Damaged { file: name, offset: 128 }));
    }
}

#[test]
fn segments_are_read_lazily() {
    let disk = numbered_log(200, &[]);
    let last = disk.segments().pop().unwrap();
    let read = stream(&disk).unwrap().read::<u64, _>(|records| {
        assert_eq!(records.take(100).count(), 100);
        disk.edit(&last, Vec::clear);
        let rest = (&mut *records).count();
        assert!(rest < 100 && records.next().is_none(), "{rest} more records");
    });
    assert_eq!(read, Err(Error::Damaged { file: last, offset: 0 }));
}

#[test]
fn undecodable_record_fails_with_its_offset() {
    let disk = numbered_log(3, &[]);
    let read = stream(&disk).unwrap().read::<bool, _>(|records| records.count());
    let second = 128 + RECORD_HEADER_BYTES as u64 + 1;
    assert!(matches!(read, Err(Error::Undecodable { offset, .. }) if offset == second), "{read:?}");
}

#[test]
fn empty_segment_is_skipped() {
    let disk = numbered_log(3, &[]);
    let (mut log, _) = open(&disk).unwrap();
    log.begin(log.tail.sequence + 1, 0).unwrap();
    assert_eq!(tokens(stream(&disk).unwrap()).unwrap(), [1, 2, 3]);
    log.begin(log.tail.sequence + 1, 0).unwrap();
    let mut frames = Frames::default();
    frames.push(Token(7), None, |out| Bincode.encode(&7_u64, out, 9)).unwrap();
    log.append(&mut frames).unwrap();
    assert_eq!(tokens(stream(&disk).unwrap()).unwrap(), [1, 2, 3, 7]);
}
