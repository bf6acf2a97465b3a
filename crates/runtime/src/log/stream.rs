//! The records of a verified log as a stream, in the order that `Recover` specifies.
//!
//! | stage | yields |
//! |---|---|
//! | checkpoint | the newest checkpoint, if there is one |
//! | segments | the records from `keep_from` onwards, except checkpoints and discarded ones, in log order |
//!
//! # Invariants
//!
//! 1. `recovery` has verified the whole log before the first record is read.
//! 2. The stream holds one segment in memory, and decodes records on demand.
//! 3. The stream ends at the record at which `recovery` ended, or with an error. So a file that
//!    changes between the two passes never looks like a shorter log.
//! 4. If the stream ends with an error, the consumer's result is discarded.

use std::collections::VecDeque;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use transport::codec::{Bincode, Codec};
use transport::{Stored, Token};

use super::format::SEGMENT_HEADER_BYTES;
use super::recovery::{Contents, Record, ReplayStart, Segment};
use super::{Closed, Dir, Owner};
use crate::Error;

pub(crate) struct Stream {
    dir: Arc<dyn Dir>,
    owner: Owner,
    /// Where the replay starts. The `checkpoint` field is cleared once the checkpoint has been
    /// read.
    replay_start: ReplayStart,
    /// The segments that have not been fully read.
    remaining: VecDeque<Closed>,
    /// The segment that was read last.
    segment: Option<Segment>,
    /// The offset of the next record in the first segment of `remaining`.
    offset: usize,
}

/// A record before it is decoded.
pub(super) struct Encoded<'a> {
    pub(super) token: Token,
    pub(super) content: &'a [u8],
    file: &'a str,
    offset: usize,
}

impl Stream {
    pub(super) fn new(dir: Arc<dyn Dir>, owner: Owner, contents: Option<&Contents>) -> Self {
        let replay_start = contents.map(Contents::replay_start).unwrap_or_default();
        let remaining = contents.into_iter().flat_map(Contents::segments).collect();
        Self { dir, owner, replay_start, remaining, segment: None, offset: SEGMENT_HEADER_BYTES }
    }

    /// Passes the decoded records to `consume`, and returns its result unless one was unreadable.
    pub(crate) fn read<R: DeserializeOwned, T>(
        mut self,
        consume: impl FnOnce(&mut dyn Iterator<Item = Stored<R>>) -> T,
    ) -> Result<T, Error> {
        let mut failure = None;
        let next = || self.decode_next().map_err(|error| failure = Some(error)).ok()?;
        let result = consume(&mut std::iter::from_fn(next).fuse());
        failure.map_or(Ok(result), Err)
    }

    fn decode_next<R: DeserializeOwned>(&mut self) -> Result<Option<Stored<R>>, Error> {
        let Some(Encoded { token, content, file, offset }) = self.next()? else {
            return Ok(None);
        };
        let record = Bincode.decode(content).map_err(|error| Error::Undecodable {
            file: file.to_owned(),
            offset: offset as u64,
            reason: error.to_string(),
        })?;
        Ok(Some(Stored { token, record }))
    }

    pub(super) fn next(&mut self) -> Result<Option<Encoded<'_>>, Error> {
        let found = match self.replay_start.checkpoint.take() {
            Some((sequence, offset)) => Some((self.record(sequence, offset)?, offset)),
            None => self.next_in_order()?,
        };
        Ok(found.zip(self.segment.as_ref()).map(|((record, offset), segment)| Encoded {
            token: record.token,
            content: &segment.bytes[record.content],
            file: &segment.name,
            offset,
        }))
    }

    /// The next record that is still needed and is not a checkpoint, with its offset.
    fn next_in_order(&mut self) -> Result<Option<(Record, usize)>, Error> {
        while let Some(&Closed { sequence, newest, .. }) = self.remaining.front() {
            let offset = self.offset;
            let is_empty = self.load(sequence)?.header.previous_token == newest;
            let record = if is_empty { None } else { Some(self.record(sequence, offset)?) };
            match &record {
                Some(record) if record.token < newest => self.offset = record.content.end,
                _ => {
                    self.remaining.pop_front();
                    self.offset = SEGMENT_HEADER_BYTES;
                }
            }

            let keep_from = self.replay_start.keep_from;
            if let Some(record) =
                record.filter(|it| it.keep_from.is_none() && it.token >= keep_from)
                && !record.is_discarded
            {
                return Ok(Some((record, offset)));
            }
        }
        Ok(None)
    }

    /// Reads a record that `recovery` has verified.
    fn record(&mut self, sequence: u64, offset: usize) -> Result<Record, Error> {
        let segment = self.load(sequence)?;
        segment.record(offset)?.ok_or_else(|| segment.damaged(offset))
    }

    fn load(&mut self, sequence: u64) -> Result<&Segment, Error> {
        let segment = match self.segment.take().filter(|it| it.header.sequence == sequence) {
            Some(segment) => segment,
            None => Segment::open(&*self.dir, &self.owner, sequence)?,
        };
        Ok(self.segment.insert(segment))
    }
}
