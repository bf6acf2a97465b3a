//! Crash recovery of the write-ahead log: a torn tail is erased, and corruption is an error.
//!
//! Only data that no fsync has covered may be torn. Three facts show where that begins:
//!
//! 1. A segment header stores the end offset of the previous segment, which was durable up to
//!    there.
//! 2. Each record stores the offset up to which its segment was durable when it was written.
//! 3. A seal, written after the last record once the log is idle, stores the same information.
//!
//! An unreadable record before such an offset is corruption. After the last such offset it is the
//! torn tail.
//!
//! The bytes after that offset may exist only in the page cache, even after a failed fsync. They
//! are written again and synced before the process sees them.
//!
//! The same holds for the zeros that erase a torn tail. Its last nonzero byte is therefore erased
//! only after they are durable, so that the next recovery repeats an interrupted repair.
//!
//! A segment that is damaged, or that another program does not let us read, is ignored only if the
//! intact ones after it prove that all its records precede the `keep_from` of the newest checkpoint.
//!
//! The segments after a skipped sequence number are an *unfinished rewrite* if they have no
//! checkpoint. Nothing in them was acknowledged, so the log before them is used instead. It must be
//! complete, and end exactly where the rewrite's first header says.
//!
//! Recovery verifies every record and keeps none: `stream` reads them for the process afterwards.
//! Verification changes no file, so it also serves inspections. The repair is a separate step.

use std::io;
use std::ops::Range;

use transport::Token;

use super::files::Dir;
use super::format::{
    HeaderError, Kind, Owner, RECORD_HEADER_BYTES, RecordHeader, SEGMENT_HEADER_BYTES,
    SegmentHeader,
};
use super::needed::{Fingerprint, NeededSegments};
use super::{Closed, Tail, segment_name, segment_sequence, spare};
use crate::Error;

/// The position from which a process replays the log.
#[derive(Clone, Copy, Default)]
pub(super) struct ReplayStart {
    /// The segment and the offset of the newest checkpoint.
    pub(super) checkpoint: Option<(u64, usize)>,
    /// Older records are skipped.
    pub(super) keep_from: Token,
}

/// The result of the verification of a log with at least one segment.
pub(super) struct Contents {
    scan: Scan,
    closed: Vec<Closed>,
    /// The newest segment, and the offset after its last intact record.
    last: Segment,
    end: usize,
    /// Freed segments whose deletion a crash has undone, that were in use, or that a copy has left
    /// behind.
    stray: Vec<u64>,
    /// The segments of an unfinished rewrite, the oldest first.
    unfinished: Vec<u64>,
}

impl Contents {
    pub(super) const fn newest(&self) -> Token {
        self.scan.newest
    }

    pub(super) const fn replay_start(&self) -> ReplayStart {
        self.scan.replay_start
    }

    /// The segments that the newest checkpoint needs, the oldest first.
    pub(super) fn segments(&self) -> impl Iterator<Item = Closed> {
        let needed = self.closed.iter().copied().filter(|it| it.newest >= self.scan.keep_from);
        needed.chain([Closed { sequence: self.last.header.sequence, newest: self.scan.newest }])
    }

    /// The segments before the beginning of the log.
    pub(super) fn strays(&self) -> &[u64] {
        &self.stray
    }

    /// Repairs the tail, deletes an unfinished rewrite, and adds the log's segments to `needed`.
    pub(super) fn repair(self, dir: &dyn Dir, needed: &NeededSegments) -> Result<Tail, Error> {
        if !self.unfinished.is_empty() {
            discard_rewrite(dir, &self.unfinished)
                .map_err(Error::io("remove an unfinished rewrite"))?;
        }
        let tail = self.last.into_tail(dir, self.end)?;

        let Scan { newest, keep_from, segments, .. } = self.scan;
        for (header, records) in segments {
            needed.begin(dir, header, records);
        }
        Ok(Tail { closed: self.closed.into(), newest, keep_from, ..tail })
    }
}

/// Deletes an unfinished rewrite. Its sequence numbers will recur, so its records would pass their
/// checksums in a reused file. The spare goes too, because it may be such a file.
fn discard_rewrite(dir: &dyn Dir, sequences: &[u64]) -> io::Result<()> {
    dir.remove_if_present(spare::NAME)?;
    dir.sync()?;

    // One at a time from the newest, so that a crash leaves a shorter unfinished rewrite.
    for &sequence in sequences.iter().rev() {
        dir.remove(&segment_name(sequence))?;
        dir.sync()?;
    }
    Ok(())
}

/// Verifies the log. Returns `None` if there is no segment.
pub(super) fn verify(dir: &dyn Dir, owner: &Owner) -> Result<Option<Contents>, Error> {
    let names = dir.names().map_err(Error::io("list the log"))?;
    let mut sequences: Vec<u64> = names.iter().filter_map(|n| segment_sequence(n)).collect();
    sequences.sort_unstable();

    match verify_last_run(dir, owner, &sequences) {
        Err(missing @ Error::Missing { .. }) => {
            verify_before_rewrite(dir, owner, &sequences)?.map(Some).ok_or(missing)
        }
        outcome => outcome,
    }
}

/// Verifies the log that precedes an unfinished rewrite. Returns `None` if the last run of segments
/// is no such rewrite.
fn verify_before_rewrite(
    dir: &dyn Dir,
    owner: &Owner,
    sequences: &[u64],
) -> Result<Option<Contents>, Error> {
    let (older, rewrite) = sequences.split_at(last_run_start(sequences));
    let mut scan = Scan::default();
    for &sequence in rewrite {
        Segment::open(dir, owner, sequence)?.scan(&mut scan, None)?;
    }
    if scan.replay_start.checkpoint.is_some() || rewrite[0] <= 2 {
        return Ok(None);
    }

    // The gap may also be a lost segment. Then the older ones are not at fault.
    let first = Segment::open(dir, owner, rewrite[0])?;
    if let Err(error) = verify_junction(dir, owner, older, &first.header) {
        return if first.begins_rewrite() { Err(error) } else { Ok(None) };
    }
    drop(first);

    let contents = verify_last_run(dir, owner, older)?;
    Ok(contents.map(|contents| Contents { unfinished: rewrite.to_vec(), ..contents }))
}

/// Verifies that the `older` segments end exactly where the first header of a rewrite says.
fn verify_junction(
    dir: &dyn Dir,
    owner: &Owner,
    older: &[u64],
    rewrite: &SegmentHeader,
) -> Result<(), Error> {
    let sequence = rewrite.sequence - 2;
    if older.last() != Some(&sequence) {
        return Err(Error::Missing { file: segment_name(sequence) });
    }

    let last = Segment::open(dir, owner, sequence)?;
    let mut scan = Scan { newest: last.header.previous_token, ..Scan::default() };
    let end = last.scan(&mut scan, None)?;
    if end != last.header.end_before(rewrite) || scan.newest != rewrite.previous_token {
        return Err(last.damaged(end));
    }
    last.verify_same_log(rewrite)
}

/// The index at which the last contiguous run of sequence numbers begins.
fn last_run_start(sequences: &[u64]) -> usize {
    let gap = |pair: &[u64]| pair[0] + 1 != pair[1];
    sequences.windows(2).rposition(gap).map_or(0, |index| index + 1)
}

/// Verifies the last contiguous run of segments. The earlier ones are obsolete: a crash has undone
/// their deletion, or they were in use.
fn verify_last_run(
    dir: &dyn Dir,
    owner: &Owner,
    sequences: &[u64],
) -> Result<Option<Contents>, Error> {
    let mut outcome = verify_from(dir, owner, sequences, last_run_start(sequences));
    while let Some(file) = outcome.as_ref().err().and_then(unusable_segment)
        && let Some(damaged) = sequences.iter().position(|it| segment_name(*it) == file)
    {
        match verify_from(dir, owner, sequences, damaged + 1) {
            Ok(Some(later)) if later.replay_start().checkpoint.is_some() => return Ok(Some(later)),
            // Nothing proves that the damaged segment is obsolete.
            Ok(_) | Err(Error::Missing { .. }) => break,
            Err(error) => outcome = Err(error),
        }
    }
    outcome
}

/// The name of the segment that `error` reports as damaged or in use.
fn unusable_segment(error: &Error) -> Option<&str> {
    match error {
        Error::Damaged { file, .. } => Some(file),
        Error::InUse { files, .. } => files.first().map(String::as_str),
        _ => None,
    }
}

/// Verifies that the segments from the index `first` on are intact, and need no earlier one.
fn verify_from(
    dir: &dyn Dir,
    owner: &Owner,
    sequences: &[u64],
    first: usize,
) -> Result<Option<Contents>, Error> {
    let (stray, run) = sequences.split_at(first);

    let mut scan = Scan::default();
    let mut closed: Vec<Closed> = Vec::new();
    let mut before_first = Token::NONE;
    let mut tail = None;
    let mut next = run.first().map(|&sequence| Segment::open(dir, owner, sequence)).transpose()?;
    let mut later = run.iter().skip(1);
    while let Some(segment) = next.take() {
        if closed.is_empty() {
            before_first = segment.header.previous_token;
            scan.newest = before_first;
        }
        next = later.next().map(|&sequence| Segment::open(dir, owner, sequence)).transpose()?;
        let sequence = segment.header.sequence;
        match &next {
            Some(successor) => {
                segment.verify_same_log(&successor.header)?;
                let end = segment.header.end_before(&successor.header);
                let intact_to = segment.scan(&mut scan, Some(end))?;
                if intact_to != end || scan.newest != successor.header.previous_token {
                    return Err(segment.damaged(intact_to));
                }
                closed.push(Closed { sequence, newest: scan.newest });
            }
            None => {
                let end = segment.scan(&mut scan, None)?;
                segment.check_torn(end)?;
                tail = Some((segment, end));
            }
        }
    }

    if before_first >= scan.keep_from && before_first > Token::NONE {
        let sequence = run.first().map_or(1, |first| first - 1);
        let file = segment_name(sequence);
        return Err(Error::Missing { file });
    }

    Ok(tail.map(|(last, end)| Contents {
        scan,
        closed,
        last,
        end,
        stray: stray.to_vec(),
        unfinished: Vec::new(),
    }))
}

/// The owner of the log in a data directory.
pub(super) fn owner(dir: &dyn Dir) -> Result<Owner, Error> {
    let names = dir.names().map_err(Error::io("list the log"))?;
    let newest = names.iter().filter_map(|name| segment_sequence(name)).max();
    let name = segment_name(newest.unwrap_or(1));
    if newest.is_none() {
        return Err(Error::Missing { file: name });
    }
    let bytes = dir.read(&name).map_err(Error::io(format!("read {name}")))?;
    Ok(header(&name, &bytes)?.owner)
}

fn header(name: &str, bytes: &[u8]) -> Result<SegmentHeader, Error> {
    let file = name.to_owned();
    SegmentHeader::decode(bytes).map_err(|error| match error {
        HeaderError::Damaged => Error::Damaged { file, offset: 0 },
        HeaderError::Version(version) => Error::Version { file, version },
    })
}

const ZERO_PAGE: [u8; 4_096] = [0; 4_096];

#[derive(Default)]
struct Scan {
    newest: Token,
    keep_from: Token,
    replay_start: ReplayStart,
    /// The header and the records of each scanned segment.
    segments: Vec<(SegmentHeader, Fingerprint)>,
}

/// A record with valid checksums.
pub(super) struct Record {
    pub(super) token: Token,
    /// `Some` for a checkpoint.
    pub(super) keep_from: Option<Token>,
    pub(super) is_discarded: bool,
    /// The range of its encoded value within the segment. The next record follows immediately.
    pub(super) content: Range<usize>,
}

pub(super) struct Segment {
    pub(super) name: String,
    pub(super) header: SegmentHeader,
    pub(super) bytes: Vec<u8>,
}

impl Segment {
    pub(super) fn open(dir: &dyn Dir, owner: &Owner, sequence: u64) -> Result<Self, Error> {
        let name = segment_name(sequence);
        let bytes = dir.read(&name).map_err(Error::io(format!("read {name}")))?;

        let header = header(&name, &bytes)?;
        if header.owner != *owner {
            return Err(Error::Foreign {
                file: name,
                cluster: header.owner.cluster,
                node: header.owner.node,
            });
        }

        let segment = Self { name, header, bytes };
        if segment.header.sequence != sequence {
            return Err(segment.damaged(0));
        }
        // A segment is fully allocated before it is renamed, so a shorter file is corrupt.
        if (segment.bytes.len() as u64) < segment.header.file_bytes {
            return Err(segment.damaged(segment.bytes.len()));
        }
        Ok(segment)
    }

    /// The record at `offset`, or `None` if there is a seal or no intact record.
    pub(super) fn record(&self, offset: usize) -> Result<Option<Record>, Error> {
        let header = RecordHeader::read(self.header.sequence, &self.bytes, offset);
        let Some((header, body)) = header.and_then(|it| Some((it, it.body(&self.bytes, offset)?)))
        else {
            return Ok(None);
        };

        let (keep_from, content) = match (header.kind, body.split_at_checked(8)) {
            (Kind::Seal, _) => return Ok(None),
            (Kind::Record | Kind::Discarded, _) => (None, body),
            (Kind::Checkpoint, Some((keep_from, content))) => {
                let keep_from = Token(super::format::u64_at(keep_from, 0));
                (Some(keep_from.min(header.token)), content)
            }
            (Kind::Checkpoint, None) => return Err(self.damaged(offset)),
        };

        let end = offset + RECORD_HEADER_BYTES + body.len();
        let is_discarded = header.kind == Kind::Discarded;
        Ok(Some(Record {
            token: header.token,
            keep_from,
            is_discarded,
            content: end - content.len()..end,
        }))
    }

    /// Verifies the records up to `end`, or up to the first one that is not intact. Returns the
    /// offset at which it stopped.
    fn scan(&self, scan: &mut Scan, end: Option<usize>) -> Result<usize, Error> {
        let mut records = Fingerprint::default();
        let mut offset = SEGMENT_HEADER_BYTES;
        while end.is_none_or(|end| offset < end)
            && let Some(record) = self.record(offset)?
        {
            if record.token <= scan.newest {
                return Err(self.damaged(offset));
            }
            scan.newest = record.token;
            if let Some(keep_from) = record.keep_from {
                scan.keep_from = keep_from;
                scan.replay_start = ReplayStart {
                    checkpoint: Some((self.header.sequence, offset)),
                    keep_from: keep_from.max(scan.replay_start.keep_from),
                };
            }
            records.push(offset, &self.bytes[offset..]);
            offset = record.content.end;
        }
        scan.segments.push((self.header.clone(), records));
        Ok(offset)
    }

    /// Whether this segment is known to begin a rewrite. Release 0.1.4 sets no flag, but only a
    /// rewrite leaves the previous segment while the next record still fits.
    fn begins_rewrite(&self) -> bool {
        let free_bytes = self.header.file_bytes.saturating_sub(self.header.previous_end);
        let fits = |first: Record| (first.content.end - SEGMENT_HEADER_BYTES) as u64 <= free_bytes;
        self.header.begins_rewrite
            || self.record(SEGMENT_HEADER_BYTES).ok().flatten().is_some_and(fits)
    }

    /// Fails if a later record or a seal proves that the unreadable bytes at `end` were durable.
    fn check_torn(&self, end: usize) -> Result<(), Error> {
        if self.header.is_compacted && end as u64 != self.header.file_bytes {
            return Err(self.damaged(end));
        }

        let sequence = self.header.sequence;
        let mut later = self
            .used_from(end)
            .filter_map(|offset| RecordHeader::read(sequence, &self.bytes, offset));
        if later.any(|header| header.synced > end) {
            return Err(self.damaged(end));
        }
        Ok(())
    }

    /// Makes everything before `end` durable, and zeroes any leftover data after it.
    fn into_tail(self, dir: &dyn Dir, end: usize) -> Result<Tail, Error> {
        let mut file = dir.open(&self.name).map_err(Error::io(format!("open {}", self.name)))?;
        let leftover = self.leftover(end);
        let action = format!("repair the end of {}", self.name);
        let file_bytes = self.header.file_bytes;
        let unproven = self.synced(end);
        let mut repair = || {
            if leftover.len() > 1 {
                // Zero the bytes instead of truncating, because a shorter file counts as corrupt.
                // The last one stays for now, as evidence that the repair is incomplete.
                file.write_at(leftover.start as u64, &vec![0; leftover.len() - 1])?;
            }
            if !leftover.is_empty() || unproven < end {
                let bytes = &self.bytes[unproven..end];
                file.write_at(unproven as u64, bytes)?;
                file.sync()?;
            }
            if !leftover.is_empty() {
                // This needs no fsync: one stale byte cannot bring back a record.
                file.write_at(leftover.end as u64 - 1, &[0])?;
            }

            // The directory entry may not be durable either.
            dir.sync_rename(&mut *file)
        };
        repair().map_err(Error::io(action))?;

        Ok(Tail {
            file,
            log_id: self.header.log_id,
            sequence: self.header.sequence,
            file_bytes,
            end,
            closed: Default::default(),
            previous_token: self.header.previous_token,
            newest: Token::NONE,
            keep_from: Token::NONE,
        })
    }

    /// The bytes after the last record and its seal, up to the last one that is not zero.
    ///
    /// Any of them may belong to a torn write, even where no header is readable: a second torn
    /// write can supply the missing part of a header, and the old record would be read again.
    fn leftover(&self, end: usize) -> Range<usize> {
        let header = RecordHeader::read(self.header.sequence, &self.bytes, end);
        let is_sealed = header.is_some_and(|header| header.kind == Kind::Seal);
        let start = if is_sealed { end + RECORD_HEADER_BYTES } else { end };

        let mut pages = self.bytes[start..].chunks(ZERO_PAGE.len());
        let used =
            pages.rposition(|page| *page != ZERO_PAGE[..page.len()]).map_or(0, |last| last + 1);
        let used = &self.bytes[start..self.bytes.len().min(start + used * ZERO_PAGE.len())];
        start..used.iter().rposition(|&byte| byte != 0).map_or(start, |last| start + last + 1)
    }

    /// The offsets from `end` on at which a record may begin. Most of a segment is zeros, and no
    /// record has a zero at its fifth byte.
    fn used_from(&self, end: usize) -> impl Iterator<Item = usize> {
        let bytes = &self.bytes;
        let is_used = move |page: &usize| {
            let kinds = bytes.get(page + 4..).unwrap_or_default();
            let kinds = &kinds[..kinds.len().min(ZERO_PAGE.len())];
            *kinds != ZERO_PAGE[..kinds.len()]
        };
        let pages = (end..bytes.len()).step_by(ZERO_PAGE.len()).filter(is_used);
        pages.flat_map(move |page| page..(page + ZERO_PAGE.len()).min(bytes.len()))
    }

    /// The offset up to which the segment is known to have been durable.
    fn synced(&self, end: usize) -> usize {
        let sequence = self.header.sequence;
        let mut synced = SEGMENT_HEADER_BYTES;
        let mut offset = SEGMENT_HEADER_BYTES;
        while let Some(header) = RecordHeader::read(sequence, &self.bytes, offset) {
            synced = synced.max(header.synced);
            if offset >= end {
                break;
            }
            offset += RECORD_HEADER_BYTES + header.body_len;
        }
        synced.min(end)
    }

    pub(super) fn damaged(&self, offset: usize) -> Error {
        Error::Damaged { file: self.name.clone(), offset: offset as u64 }
    }

    /// Verifies that a later header has the same log ID.
    fn verify_same_log(&self, later: &SegmentHeader) -> Result<(), Error> {
        if self.header.log_id == later.log_id { Ok(()) } else { Err(self.damaged(0)) }
    }
}
