//! Tests of the backup format, using the fixture of an in-memory state.

use super::format::{Reader, Writer};
use super::*;

/// Users have backups with these bytes. Never regenerate them.
const FIXTURE: &[u8] = include_bytes!("../../tests/data/backup-1-memory.bin");

fn rejection(bytes: &[u8]) -> String {
    match Backup::verify(bytes) {
        Err(BackupError::Invalid(why)) => why,
        other => panic!("{other:?}"),
    }
}

#[test]
fn backup_format_is_stable() {
    let (mut input, mut output) = (FIXTURE, Vec::new());
    let (backup, mut reader) = Reader::open(&mut input).unwrap();
    let mut writer = Writer::begin(&mut output, &backup).unwrap();
    while let Some(entry) = reader.next().unwrap() {
        writer.entry(&entry).unwrap();
    }
    writer.finish().unwrap();
    assert_eq!(output, FIXTURE);
}

#[test]
fn truncated_or_extended_backup_is_rejected() {
    for len in 0..FIXTURE.len() {
        let why = rejection(&FIXTURE[..len]);
        assert!(len < 23 || why == "it is truncated", "{len} bytes: {why}");
    }
    assert_eq!(rejection(&[FIXTURE, b"\n"].concat()), "it has trailing bytes");
}

#[test]
fn any_bit_flip_is_detected() {
    for bit in 0..FIXTURE.len() * 8 {
        let mut bytes = FIXTURE.to_vec();
        bytes[bit / 8] ^= 1 << (bit % 8);
        rejection(&bytes);
    }
}

#[test]
fn reports_bad_frames_and_newer_format() {
    let (line, frames) = FIXTURE.split_at(25);
    let end_of = |start: usize| {
        start + 9 + u32::from_le_bytes(frames[start + 1..][..4].try_into().unwrap()) as usize
    };
    let (header, tables) = (end_of(0), end_of(end_of(0)));
    let without_tables = [line, &frames[..header], &frames[tables..]].concat();
    assert_eq!(rejection(&without_tables), format!("it is damaged after byte {}", 25 + header));
    assert_eq!(rejection(&[line, b"H\x01\x00\x04\x00"].concat()), "it is damaged after byte 25");
    assert!(rejection(b"concord service backup 2\n").contains("newer release"));
}
