//! On-disk format of a log segment. Integers are little-endian, and checksums are CRC-32 (IEEE
//! 802.3).
//!
//! # Segment header, 128 bytes
//!
//! | bytes | content |
//! |---|---|
//! | 0..8 | `concordL` |
//! | 8..10 | version, 1 |
//! | 10..14 | node ID |
//! | 14..22 | sequence number, starting at 1 |
//! | 22..30 | length of the file in bytes |
//! | 30..38 | newest token of the segments before this one |
//! | 38..46 | end offset of the records in the previous segment, before any compaction |
//! | 46..110 | length of the cluster's name, one byte, then the name, then zeros |
//! | 110 | 1 in the first segment of a rewrite, otherwise 0. Before 0.1.5, it is always 0, and is ignored |
//! | 111 | 1 in a compacted segment, whose records fill the file, otherwise 0. Since 0.2.0 |
//! | 112..120 | the log's ID: a random number, the same in all its segments. 0 in a log that began before 0.2.0 |
//! | 120..124 | zeros |
//! | 124..128 | checksum of all bytes before it |
//!
//! # Record, 25 bytes and its body
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | length of the body |
//! | 4 | kind: 1 record, 2 checkpoint, 3 seal, 4 discarded |
//! | 5..13 | token |
//! | 13..17 | synced: everything before this offset was durable when the record was written |
//! | 17..21 | checksum of the body |
//! | 21..25 | checksum of the segment's sequence number, the record's offset, and the preceding bytes |
//! | 25.. | body. In a checkpoint, the first 8 bytes are `keep_from` |
//!
//! The second checksum binds a record to its position, so stale data in a reused file is never
//! valid. A seal is a marker without a body. It follows the last record of an idle log, and the
//! next record overwrites it. A discarded record has only its header, and occurs only in a compacted
//! segment.

use std::ops::Range;

use transport::{NodeId, Token};

pub(super) const SEGMENT_HEADER_BYTES: usize = 128;
pub(super) const RECORD_HEADER_BYTES: usize = 25;
pub(super) const VERSION: u16 = 1;
pub(crate) const CLUSTER_BYTES_MAX: usize = 63;
/// No log gets near the end of this range, so the numbers around a valid one exist too.
const SEQUENCES: Range<u64> = 1..1 << 63;

const MAGIC: &[u8; 8] = b"concordL";
const REWRITE_FLAG_OFFSET: usize = 110;
const COMPACTED_FLAG_OFFSET: usize = 111;
const LOG_ID_OFFSET: usize = 112;

/// The cluster and node that a log belongs to.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Owner {
    pub(crate) cluster: String,
    pub(crate) node: NodeId,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct SegmentHeader {
    pub(super) owner: Owner,
    /// Tells the logs of one owner apart.
    pub(super) log_id: u64,
    pub(super) sequence: u64,
    pub(super) file_bytes: u64,
    pub(super) previous_token: Token,
    pub(super) previous_end: u64,
    /// Whether the previous segment is the one before a skipped sequence number.
    pub(super) begins_rewrite: bool,
    pub(super) is_compacted: bool,
}

/// The reason why a segment header is invalid.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum HeaderError {
    Damaged,
    Version(u16),
}

impl SegmentHeader {
    /// The offset at which the records of this segment end, given the header of the next one.
    pub(super) const fn end_before(&self, successor: &Self) -> usize {
        (if self.is_compacted { self.file_bytes } else { successor.previous_end }) as usize
    }

    pub(super) fn encode(&self) -> [u8; SEGMENT_HEADER_BYTES] {
        let mut bytes = Vec::with_capacity(SEGMENT_HEADER_BYTES);
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&VERSION.to_le_bytes());
        bytes.extend_from_slice(&self.owner.node.0.to_le_bytes());
        bytes.extend_from_slice(&self.sequence.to_le_bytes());
        bytes.extend_from_slice(&self.file_bytes.to_le_bytes());
        bytes.extend_from_slice(&self.previous_token.0.to_le_bytes());
        bytes.extend_from_slice(&self.previous_end.to_le_bytes());

        let name = self.owner.cluster.as_bytes();
        let name = &name[..name.len().min(CLUSTER_BYTES_MAX)];
        bytes.push(name.len() as u8);
        bytes.extend_from_slice(name);

        bytes.resize(SEGMENT_HEADER_BYTES - 4, 0);
        bytes[REWRITE_FLAG_OFFSET] = self.begins_rewrite.into();
        bytes[COMPACTED_FLAG_OFFSET] = self.is_compacted.into();
        bytes[LOG_ID_OFFSET..][..8].copy_from_slice(&self.log_id.to_le_bytes());
        bytes.extend_from_slice(&crc32fast::hash(&bytes).to_le_bytes());
        let mut header = [0; SEGMENT_HEADER_BYTES];
        header.copy_from_slice(&bytes);
        header
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, HeaderError> {
        let bytes = bytes.get(..SEGMENT_HEADER_BYTES).ok_or(HeaderError::Damaged)?;
        let version = u16::from_le_bytes([bytes[8], bytes[9]]);
        let (content, checksum) = bytes.split_at(SEGMENT_HEADER_BYTES - 4);
        if !content.starts_with(MAGIC) || crc32fast::hash(content) != u32_at(checksum, 0) {
            return Err(HeaderError::Damaged);
        }
        if version != VERSION {
            return Err(HeaderError::Version(version));
        }
        let sequence = u64_at(content, 14);
        if !SEQUENCES.contains(&sequence) {
            return Err(HeaderError::Damaged);
        }

        let name_len = usize::from(content[46]).min(CLUSTER_BYTES_MAX);
        let name = String::from_utf8_lossy(&content[47..47 + name_len]);
        Ok(Self {
            owner: Owner { cluster: name.into_owned(), node: NodeId(u32_at(content, 10)) },
            log_id: u64_at(content, LOG_ID_OFFSET),
            sequence,
            file_bytes: u64_at(content, 22),
            previous_token: Token(u64_at(content, 30)),
            previous_end: u64_at(content, 38),
            begins_rewrite: content[REWRITE_FLAG_OFFSET] == 1,
            is_compacted: content[COMPACTED_FLAG_OFFSET] == 1,
        })
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Kind {
    Record = 1,
    Checkpoint = 2,
    Seal = 3,
    Discarded = 4,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct RecordHeader {
    pub(super) body_len: usize,
    pub(super) kind: Kind,
    pub(super) token: Token,
    pub(super) synced: usize,
    pub(super) body_checksum: u32,
}

impl RecordHeader {
    /// Writes the header into the first bytes of `out`, for a record at `offset` of segment
    /// `sequence`.
    pub(super) fn write(&self, sequence: u64, offset: usize, out: &mut [u8]) {
        out[0..4].copy_from_slice(&(self.body_len as u32).to_le_bytes());
        out[4] = self.kind as u8;
        out[5..13].copy_from_slice(&self.token.0.to_le_bytes());
        out[13..17].copy_from_slice(&(self.synced as u32).to_le_bytes());
        out[17..21].copy_from_slice(&self.body_checksum.to_le_bytes());
        let checksum = header_checksum(sequence, offset, &out[..21]);
        out[21..25].copy_from_slice(&checksum.to_le_bytes());
    }

    /// Reads the header at `offset` of a segment; `None` if there is none.
    pub(super) fn read(sequence: u64, segment: &[u8], offset: usize) -> Option<Self> {
        let bytes = segment.get(offset..offset.checked_add(RECORD_HEADER_BYTES)?)?;
        // The cheap checks come first, because recovery calls this at every offset after a torn
        // tail.
        let kind = match bytes[4] {
            1 => Kind::Record,
            2 => Kind::Checkpoint,
            3 => Kind::Seal,
            4 => Kind::Discarded,
            _ => return None,
        };
        let synced = u32_at(bytes, 13) as usize;
        if synced > offset || header_checksum(sequence, offset, &bytes[..21]) != u32_at(bytes, 21) {
            return None;
        }

        Some(Self {
            body_len: u32_at(bytes, 0) as usize,
            kind,
            token: Token(u64_at(bytes, 5)),
            synced,
            body_checksum: u32_at(bytes, 17),
        })
    }

    /// The checksum in the header that `bytes` begins with. It covers the record's position, and
    /// the checksum of its body.
    pub(super) fn checksum(bytes: &[u8]) -> u32 {
        u32_at(bytes, 21)
    }

    /// The body of the record at `offset`, or `None` if it is truncated or corrupt.
    pub(super) fn body<'a>(&self, segment: &'a [u8], offset: usize) -> Option<&'a [u8]> {
        let start = offset.checked_add(RECORD_HEADER_BYTES)?;
        let body = segment.get(start..start.checked_add(self.body_len)?)?;
        (crc32fast::hash(body) == self.body_checksum).then_some(body)
    }
}

fn header_checksum(sequence: u64, offset: usize, content: &[u8]) -> u32 {
    let mut input = [0; 37];
    input[0..8].copy_from_slice(&sequence.to_le_bytes());
    input[8..16].copy_from_slice(&(offset as u64).to_le_bytes());
    input[16..].copy_from_slice(content);
    crc32fast::hash(&input)
}

fn u32_at(bytes: &[u8], offset: usize) -> u32 {
    let mut word = [0; 4];
    word.copy_from_slice(&bytes[offset..offset + 4]);
    u32::from_le_bytes(word)
}

pub(super) fn u64_at(bytes: &[u8], offset: usize) -> u64 {
    let mut word = [0; 8];
    word.copy_from_slice(&bytes[offset..offset + 8]);
    u64::from_le_bytes(word)
}
