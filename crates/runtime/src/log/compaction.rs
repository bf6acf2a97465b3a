//! Compaction of segments: frees the space of discarded records, which no checkpoint may ever
//! reach. The chunks of an interrupted snapshot transfer are such records.
//!
//! A closed segment is replaced by a shorter file, in which each discarded record has lost its body.
//! The writer compacts one segment between two batches, and also while it waits for space.
//!
//! | the segment | action |
//! |---|---|
//! | is still open | is compacted once it is closed |
//! | would keep more than half of its size | stays until more of it is discarded |
//! | is lost or foreign | stays |
//! | is unreadable or in use, or its copy has no room even without the spare | is tried again a second later |
//! | any other | is replaced, by a rename |
//!
//! # Invariants
//!
//! - Both files have the same tokens, and the same records but for the discarded ones. So a crash
//!   may leave either.
//! - The discarded records that remain take no more space than the others, plus the open segment.
//! - The set of discarded records is volatile. A process discards them again after a restart.

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use transport::Token;

use super::format::{Kind, RECORD_HEADER_BYTES, RecordHeader, SEGMENT_HEADER_BYTES, SegmentHeader};
use super::needed::Fingerprint;
use super::recovery::Segment;
use super::{Closed, Condition, Log, segment_name, spare};
use crate::in_use::InUse;

/// The name of a compacted segment before its rename.
pub(super) const PARTIAL: &str = "segment.partial";
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Discarded {
    /// The discarded records that still have their bodies.
    tokens: BTreeSet<Token>,
    /// The segments before this token were examined since their last change.
    examined_to: Token,
    /// When to examine all segments again, because one could not be replaced.
    retry_at: Option<Instant>,
}

impl Log {
    /// Notes records that no recovery needs. They may still be queued.
    pub(super) fn discard(&mut self, tokens: impl IntoIterator<Item = Token>) {
        for token in tokens {
            self.discarded.tokens.insert(token);
            self.discarded.examined_to = self.discarded.examined_to.min(token);
        }
    }

    /// Whether a compaction has to be tried again later.
    pub(super) const fn has_postponed_compaction(&self) -> bool {
        self.discarded.retry_at.is_some()
    }

    /// The next closed segment that has discarded records, and was not examined.
    pub(super) fn due_compaction(&self) -> Option<Closed> {
        let first = self.discarded.tokens.range(self.discarded.examined_to..).next()?;
        let index = self.tail.closed.partition_point(|segment| segment.newest < *first);
        self.tail.closed.get(index).copied()
    }

    /// Examines one segment, if one is due.
    pub(super) fn compact_next(&mut self, now: Instant) -> io::Result<()> {
        if self.discarded.retry_at.take_if(|at| *at <= now).is_some() {
            self.discarded.examined_to = Token::NONE;
        }
        while self.discarded.tokens.first().is_some_and(|token| *token < self.tail.keep_from) {
            self.discarded.tokens.pop_first();
        }
        let Some(closed) = self.due_compaction() else { return Ok(()) };

        self.discarded.examined_to = closed.newest.next();
        let is_done = match self.compact(closed) {
            Err(error) if spare::is_full(&error) || InUse::of(&error).is_some() => false,
            result => result?,
        };
        if !is_done {
            self.discarded.retry_at.get_or_insert(now + RETRY_INTERVAL);
        }
        Ok(())
    }

    /// Returns `false` if the file cannot be read now.
    fn compact(&mut self, closed: Closed) -> io::Result<bool> {
        let sequence = closed.sequence;
        match self.needed.inspect(&*self.dir, sequence) {
            Some(Condition::Intact) => {}
            condition => return Ok(condition.is_some()),
        }
        let Ok(segment) = Segment::open(&*self.dir, &self.owner, sequence) else {
            return Ok(false);
        };
        let Some((header, bytes)) = compacted(&segment, closed.newest, &self.discarded.tokens)
        else {
            return Ok(true);
        };

        // An incomplete copy must not keep the last free space.
        let write = || {
            let written = self.dir.write_synced(PARTIAL, &bytes).map(drop);
            written.inspect_err(|_| drop(self.dir.remove(PARTIAL)))
        };
        match write() {
            // The attempts to allocate the spare take all the space that a full disk has left.
            Err(error) if spare::is_full(&error) => {
                self.spare.release()?;
                write()?;
            }
            result => result?,
        }

        let previous = header.previous_token;
        let records = Fingerprint::of(sequence, &bytes);
        let rename = || self.dir.rename(PARTIAL, &segment_name(sequence));
        self.needed.replace(&*self.dir, header, records, rename)?;
        self.dir.sync()?;

        let freed = previous.next()..=closed.newest;
        self.discarded.tokens.extract_if(freed, |_| true).for_each(drop);
        Ok(true)
    }
}

/// The file without the bodies of the `discarded` records. `None` if that saves too little, or if
/// the records do not reach `newest`.
fn compacted(
    segment: &Segment,
    newest: Token,
    discarded: &BTreeSet<Token>,
) -> Option<(SegmentHeader, Vec<u8>)> {
    let sequence = segment.header.sequence;
    let mut bytes = vec![0; SEGMENT_HEADER_BYTES];
    let mut source = SEGMENT_HEADER_BYTES;
    let mut token = segment.header.previous_token;
    while token < newest {
        let mut header = RecordHeader::read(sequence, &segment.bytes, source)?;
        let mut body = header.body(&segment.bytes, source)?;
        source += RECORD_HEADER_BYTES + body.len();
        token = header.token;

        if header.kind == Kind::Record && discarded.contains(&token) {
            body = &[];
            header.kind = Kind::Discarded;
            header.body_len = 0;
            header.body_checksum = crc32fast::hash(body);
        }

        // The whole file is durable before it has its name.
        let target = bytes.len();
        header.synced = target;
        bytes.resize(target + RECORD_HEADER_BYTES, 0);
        header.write(sequence, target, &mut bytes[target..]);
        bytes.extend_from_slice(body);
        if bytes.len() > segment.bytes.len() / 2 {
            return None;
        }
    }

    let file_bytes = bytes.len() as u64;
    let header = SegmentHeader { file_bytes, is_compacted: true, ..segment.header.clone() };
    bytes[..SEGMENT_HEADER_BYTES].copy_from_slice(&header.encode());
    Some((header, bytes))
}
