//! The backup file format: a magic line, followed by frames that contain snapshot entries.
//!
//! `docs/backup.md` describes it byte by byte. The checksum of a frame covers all earlier frames
//! too, so it also detects one that is lost, repeated or taken from another backup.
//!
//! # Invariants
//!
//! - A reader returns only bytes whose checksum it has verified, and allocates one frame at most.
//! - Only a complete backup has an `END` frame.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};

use crc32fast::Hasher;

use super::{Backup, BackupError};
use crate::codec::{self, STATE_DEPTH_MAX};
use crate::entry::Entry;

const MAGIC: &[u8] = b"concord service backup ";
const FORMAT: &[u8] = b"1\n";

const PAYLOAD_BYTES_MAX: usize = 256 << 10;

/// Frame type tags.
const HEADER: u8 = b'H';
const TABLES: u8 = b'T';
const STATE: u8 = b'S';
const PART_END: u8 = b'P';
const END: u8 = b'E';

pub(crate) struct Writer<'a> {
    output: &'a mut dyn Write,
    checksum: Hasher,
}

impl<'a> Writer<'a> {
    pub(crate) fn begin(output: &'a mut dyn Write, backup: &Backup) -> Result<Self, BackupError> {
        output.write_all(&[MAGIC, FORMAT].concat())?;
        let mut writer = Self { output, checksum: Hasher::new() };
        writer.frame(HEADER, &codec::encode(backup).map_err(BackupError::State)?)?;
        Ok(writer)
    }

    pub(crate) fn entry(&mut self, entry: &Entry) -> io::Result<()> {
        match entry {
            Entry::Tables(bytes) => self.frame(TABLES, bytes),
            Entry::State(bytes) => self.frame(STATE, bytes),
            Entry::PartEnd(bytes) => self.frame(PART_END, bytes),
            Entry::Stamped(..) | Entry::Supports(..) | Entry::NoSnapshot => {
                unreachable!("a backup has only the entries of a snapshot")
            }
        }
    }

    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.frame(END, &[])?;
        self.output.flush()
    }

    fn frame(&mut self, kind: u8, payload: &[u8]) -> io::Result<()> {
        assert!(payload.len() <= PAYLOAD_BYTES_MAX, "snapshot part exceeds the frame size limit");
        let mut frame = [&[kind], &(payload.len() as u32).to_le_bytes()[..], payload].concat();
        self.checksum.update(&frame);
        frame.extend(self.checksum.clone().finalize().to_le_bytes());
        self.output.write_all(&frame)
    }
}

pub(crate) struct Reader<'a> {
    input: &'a mut dyn Read,
    checksum: Hasher,
    /// Where the next frame begins.
    offset: u64,
}

impl<'a> Reader<'a> {
    pub(crate) fn open(input: &'a mut dyn Read) -> Result<(Backup, Self), BackupError> {
        let mut line = Vec::new();
        input.take((MAGIC.len() + FORMAT.len()) as u64).read_to_end(&mut line)?;
        match line.strip_prefix(MAGIC) {
            Some(FORMAT) => {}
            Some(format) if FORMAT.starts_with(format) => return Err(truncated()),
            Some(_) => return Err(invalid("its format needs a newer release of Concord")),
            None if line.is_empty() => return Err(invalid("it is empty")),
            None => return Err(invalid("it is not a backup of a service")),
        }

        let mut reader = Self { input, checksum: Hasher::new(), offset: line.len() as u64 };
        let (kind, payload) = reader.frame()?;
        let backup = codec::decode_lenient(&payload, STATE_DEPTH_MAX).ok();
        let backup = backup.filter(|_| kind == HEADER);
        Ok((backup.ok_or_else(|| invalid("it has no valid header"))?, reader))
    }

    /// Returns the next entry, or `None` at the end of the backup.
    pub(crate) fn next(&mut self) -> Result<Option<Entry>, BackupError> {
        let (kind, payload) = self.frame()?;
        Ok(Some(match kind {
            TABLES => Entry::Tables(payload.into()),
            STATE => Entry::State(payload.into()),
            PART_END => Entry::PartEnd(payload.into()),
            END if self.input.take(1).read_to_end(&mut Vec::new())? == 0 => return Ok(None),
            END => return Err(invalid("it has trailing bytes")),
            _ => return Err(invalid("it has an unknown kind of frame")),
        }))
    }

    /// The [`fingerprint`] of the bytes that were read, once the backup is complete.
    pub(crate) fn fingerprint(&self) -> u64 {
        combine(self.offset - 4, self.checksum.clone().finalize())
    }

    fn frame(&mut self) -> Result<(u8, Vec<u8>), BackupError> {
        let offset = self.offset;
        let damaged = || BackupError::Invalid(format!("it is damaged after byte {offset}"));

        let mut head = [0; 5];
        self.fill(&mut head)?;
        let [kind, len @ ..] = head;
        let len = u32::from_le_bytes(len) as usize;
        if len > PAYLOAD_BYTES_MAX {
            return Err(damaged());
        }

        let (mut payload, mut stored) = (vec![0; len], [0; 4]);
        self.fill(&mut payload)?;
        self.fill(&mut stored)?;
        self.checksum.update(&head);
        self.checksum.update(&payload);
        if self.checksum.clone().finalize() != u32::from_le_bytes(stored) {
            return Err(damaged());
        }
        Ok((kind, payload))
    }

    fn fill(&mut self, buffer: &mut [u8]) -> Result<(), BackupError> {
        self.offset += buffer.len() as u64;
        self.input.read_exact(buffer).map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof => truncated(),
            _ => error.into(),
        })
    }
}

/// Identifies a backup by its length and its last checksum, without reading all of it.
pub(crate) fn fingerprint(mut file: File) -> io::Result<u64> {
    let len = file.seek(SeekFrom::End(-4))?;
    let mut checksum = [0; 4];
    file.read_exact(&mut checksum)?;
    Ok(combine(len, u32::from_le_bytes(checksum)))
}

/// Combines a length and a checksum into a fingerprint. The result always exceeds `u32::MAX`, even
/// if the length is a multiple of 4 GiB.
fn combine(len: u64, checksum: u32) -> u64 {
    (len << 32).max(1 << 32) | u64::from(checksum)
}

fn truncated() -> BackupError {
    invalid("it is truncated")
}

pub(super) fn invalid(why: &str) -> BackupError {
    BackupError::Invalid(why.to_owned())
}
