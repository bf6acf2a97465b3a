//! The segments that a restart needs, and the comparison of their files with what this node wrote.
//!
//! The writer thread adds a segment after it has its name, and marks it obsolete before it loses it.
//! Another thread inspects the files periodically.
//!
//! | the file with the segment's name | condition |
//! |---|---|
//! | has a record that this node neither wrote nor recovered | foreign |
//! | is missing, is too short, or lacks a record | lost |
//! | is a copy of the open segment, so that it receives no further record | lost |
//! | otherwise | intact |
//!
//! Only the records tell a copy from another log, because a copy has a new inode, and two logs can
//! have identical headers. So the node keeps one checksum of four bytes for each record. Reading
//! whole files would be slow, so a file with the known inode and length is only sampled.
//!
//! # Invariants
//!
//! - **A record is announced before it is written, and required only afterwards.** So an inspection
//!   that races with a write finds neither a foreign record nor a loss.
//! - An inspection that races with a compaction has no result.
//! - No I/O happens under the lock.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Mutex;

use super::format::{
    HeaderError, Kind, RECORD_HEADER_BYTES, RecordHeader, SEGMENT_HEADER_BYTES, SegmentHeader,
};
use super::{Dir, segment_name};
use crate::data_directory::FileId;
use crate::in_use::InUse;
use crate::sockets::lock;

#[derive(Debug, Default)]
pub(crate) struct NeededSegments(Mutex<State>);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Condition {
    Intact,
    Lost,
    Foreign,
    /// Lost or foreign: the file is not the segment, and cannot be read.
    Unreadable,
}

#[derive(Debug, Default)]
struct State {
    /// By sequence number. The last one is open.
    segments: BTreeMap<u64, Segment>,
    /// The latest foreign file that the writer has left alone, until it is reported.
    spared: Option<u64>,
    /// The latest file in use that the writer has waited for, until it is reported.
    blocker: Option<InUse>,
}

#[derive(Debug)]
struct Segment {
    /// The announced records.
    records: Fingerprint,
    expected: Expected,
    /// Whether it is no longer needed, and only remains because its file is not freed yet.
    is_obsolete: bool,
}

/// The expected state of a segment's file.
#[derive(Clone, Debug)]
struct Expected {
    header: SegmentHeader,
    id: Option<FileId>,
    record_count: usize,
    last: Option<Sample>,
    /// `last` at the previous inspection. It reveals an overwrite that newer records have followed.
    inspected: Option<Sample>,
    /// The latest finding. Samples suffice only while it is `Intact`.
    condition: Condition,
}

/// The checksums of a segment's records, in order.
#[derive(Debug, Default)]
pub(super) struct Fingerprint {
    checksums: Vec<u32>,
    last: Option<Sample>,
}

/// The offset and the checksum of one record.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct Sample {
    offset: usize,
    checksum: u32,
}

impl NeededSegments {
    /// Adds a segment, which becomes the open one.
    pub(super) fn begin(&self, dir: &dyn Dir, header: SegmentHeader, records: Fingerprint) {
        let sequence = header.sequence;
        let segment = Segment::new(dir, header, records);

        let mut state = lock(&self.0);
        if let Some(closed) = state.segments.values_mut().next_back() {
            closed.records.checksums.shrink_to_fit();
        }
        state.segments.insert(sequence, segment);
    }

    /// Replaces the file of a closed segment through `rename`. No inspection sees it meanwhile.
    pub(super) fn replace(
        &self,
        dir: &dyn Dir,
        header: SegmentHeader,
        records: Fingerprint,
        rename: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        let sequence = header.sequence;
        let old = lock(&self.0).segments.remove(&sequence).expect("the segment is needed");
        let result = rename();
        let segment = if result.is_ok() { Segment::new(dir, header, records) } else { old };
        lock(&self.0).segments.insert(sequence, segment);
        result
    }

    /// Announces the records that are about to be written at `offset`.
    pub(super) fn announce(&self, sequence: u64, offset: usize, frames: &[u8]) {
        self.with(sequence, |segment| {
            let mut start = 0;
            while start < frames.len() {
                segment.records.push(offset + start, &frames[start..]);
                start += super::frame_len(&frames[start..]);
            }
        });
    }

    /// Notes that the announced records are in the file.
    pub(super) fn confirm(&self, sequence: u64) {
        self.with(sequence, |Segment { records, expected, .. }| {
            expected.record_count = records.checksums.len();
            expected.last = records.last;
        });
    }

    /// Notes that a restart no longer needs a segment. Its file can still be inspected.
    pub(super) fn mark_obsolete(&self, sequence: u64) {
        self.with(sequence, |segment| segment.is_obsolete = true);
    }

    pub(super) fn forget(&self, sequence: u64) {
        lock(&self.0).segments.remove(&sequence);
    }

    /// Notes that a foreign file has a name that the writer would have freed or used.
    pub(super) fn report_spared(&self, sequence: u64) {
        lock(&self.0).spared = Some(sequence);
    }

    pub(crate) fn take_spared(&self) -> Option<u64> {
        lock(&self.0).spared.take()
    }

    /// Notes that the writer waits for a file that another program has open.
    pub(super) fn report_blocker(&self, in_use: InUse) {
        lock(&self.0).blocker = Some(in_use);
    }

    pub(crate) fn take_blocker(&self) -> Option<InUse> {
        lock(&self.0).blocker.take()
    }

    /// The sequence numbers of the needed segments, the oldest first.
    pub(crate) fn sequences(&self) -> Vec<u64> {
        let state = lock(&self.0);
        let needed = state.segments.iter().filter(|(_, segment)| !segment.is_obsolete);
        needed.map(|(sequence, _)| *sequence).collect()
    }

    /// The result of the latest inspection.
    pub(crate) fn condition(&self, sequence: u64) -> Option<Condition> {
        self.with(sequence, |segment| segment.expected.condition)
    }

    /// Compares a segment with its file. Returns `None` if the segment was freed, or if an I/O
    /// error leaves its condition unknown.
    pub(crate) fn inspect(&self, dir: &dyn Dir, sequence: u64) -> Option<Condition> {
        self.try_inspect(dir, sequence).ok().flatten()
    }

    /// Like [`inspect`](Self::inspect), but returns the I/O error.
    pub(super) fn try_inspect(
        &self,
        dir: &dyn Dir,
        sequence: u64,
    ) -> io::Result<Option<Condition>> {
        let is_open = lock(&self.0).segments.keys().next_back() == Some(&sequence);
        let Some(expected) = self.with(sequence, |segment| segment.expected.clone()) else {
            return Ok(None);
        };
        let name = segment_name(sequence);
        let id = dir.file_id(&name);
        let is_same_file = id.is_none() || expected.id.is_none() || id == expected.id;

        if is_same_file && expected.matches_samples(dir, &name) {
            return Ok(self.with_same(&expected.header, |segment| {
                segment.expected.inspected = expected.last;
                Condition::Intact
            }));
        }

        let bytes = match dir.read(&name) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            // For example, logrotate has created an empty file for another user.
            Err(_) if dir.is_shorter(&name, SEGMENT_HEADER_BYTES as u64) => Vec::new(),
            Err(error) => {
                let is_denied = error.kind() == ErrorKind::PermissionDenied;
                let is_replaced = !is_same_file && (is_open || is_denied);
                if !is_replaced && !dir.is_shorter(&name, expected.header.file_bytes) {
                    return Err(error);
                }
                return Ok(self.with_same(&expected.header, |segment| {
                    segment.expected.condition = Condition::Unreadable;
                    Condition::Unreadable
                }));
            }
            Ok(bytes) => bytes,
        };
        let header = SegmentHeader::decode(&bytes);
        let found = Fingerprint::of(header.as_ref().map_or(sequence, |it| it.sequence), &bytes);
        let has_foreign_header = match &header {
            Ok(header) => *header != expected.header && !found.checksums.is_empty(),
            Err(error) => matches!(error, HeaderError::Version(_)),
        };
        let is_complete = header.as_ref() == Ok(&expected.header)
            && bytes.len() as u64 >= expected.header.file_bytes
            && found.checksums.len() >= expected.record_count;

        Ok(self.with_same(&expected.header, |segment| {
            let has_own_records = segment.records.checksums.starts_with(&found.checksums);
            segment.expected.condition = if has_foreign_header || !has_own_records {
                Condition::Foreign
            } else if is_complete && (is_same_file || !is_open) {
                segment.expected.id = id.or(expected.id);
                Condition::Intact
            } else {
                Condition::Lost
            };
            segment.expected.condition
        }))
    }

    fn with<T>(&self, sequence: u64, access: impl FnOnce(&mut Segment) -> T) -> Option<T> {
        lock(&self.0).segments.get_mut(&sequence).map(access)
    }

    /// `None` also if the segment was compacted since it had this header.
    fn with_same<T>(
        &self,
        header: &SegmentHeader,
        access: impl FnOnce(&mut Segment) -> T,
    ) -> Option<T> {
        self.with(header.sequence, |it| (it.expected.header == *header).then(|| access(it)))?
    }
}

impl Segment {
    fn new(dir: &dyn Dir, header: SegmentHeader, records: Fingerprint) -> Self {
        let expected = Expected {
            id: dir.file_id(&segment_name(header.sequence)),
            header,
            record_count: records.checksums.len(),
            last: records.last,
            inspected: records.last,
            condition: Condition::Intact,
        };
        Self { records, expected, is_obsolete: false }
    }
}

impl Expected {
    fn matches_samples(&self, dir: &dyn Dir, name: &str) -> bool {
        let matches = |sample: Sample| {
            let mut header = [0; RECORD_HEADER_BYTES];
            dir.read_at(name, sample.offset as u64, &mut header).is_ok()
                && RecordHeader::checksum(&header) == sample.checksum
        };
        self.condition == Condition::Intact
            && !dir.is_shorter(name, self.header.file_bytes)
            && self.last.map_or_else(|| matches!(has_records(dir, name), Ok(false)), matches)
            && (self.inspected == self.last || self.inspected.is_none_or(matches))
    }
}

impl Fingerprint {
    /// The fingerprint of a file's leading intact records.
    pub(super) fn of(sequence: u64, bytes: &[u8]) -> Self {
        let mut fingerprint = Self::default();
        let mut offset = SEGMENT_HEADER_BYTES;
        while let Some(header) = RecordHeader::read(sequence, bytes, offset)
            && header.kind != Kind::Seal
            && header.body(bytes, offset).is_some()
        {
            fingerprint.push(offset, &bytes[offset..]);
            offset += RECORD_HEADER_BYTES + header.body_len;
        }
        fingerprint
    }

    /// Adds the record that `bytes` begins with, which has this offset in its segment.
    pub(super) fn push(&mut self, offset: usize, bytes: &[u8]) {
        let checksum = RecordHeader::checksum(bytes);
        self.checksums.push(checksum);
        self.last = Some(Sample { offset, checksum });
    }
}

/// Whether a file of this name is a segment with at least one record.
pub(super) fn has_records(dir: &dyn Dir, name: &str) -> io::Result<bool> {
    let mut start = [0; SEGMENT_HEADER_BYTES + RECORD_HEADER_BYTES];
    match dir.read_at(name, 0, &mut start) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof) => {
            return Ok(false);
        }
        result => result?,
    }

    Ok(match SegmentHeader::decode(&start) {
        Ok(header) => RecordHeader::read(header.sequence, &start, SEGMENT_HEADER_BYTES)
            .is_some_and(|record| record.kind != Kind::Seal),
        Err(error) => matches!(error, HeaderError::Version(_)),
    })
}
