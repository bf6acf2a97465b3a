//! Restore planner: turns the requests of a backup, of this or an earlier release, into the
//! requests to send.
//!
//! A backup lists all requests of one key together. It is read twice: by [`RestoreScan`], then by
//! [`Restore`].
//!
//! | in the backup | sent | reason |
//! |---|---|---|
//! | the first request of a key | `DEL` before it, on a repeated attempt | an interrupted attempt left a part of the value |
//! | `PEXPIREAT` after each part of a value | once, after the last part | a past deadline deletes the key that later requests need |
//! | `XCLAIM` of an entry that was removed from its stream | a placeholder entry, removed afterwards | `XCLAIM` ignores absent entries: see `stream.rs` |
//! | a request over the size limit | several requests | see `oversized.rs` |
//! | the keys of an unfinished restore | nothing | they would replace the marker of this restore |
//!
//! `memory.rs` orders these requests under a memory limit.

mod memory;
mod oversized;
mod stream;

use std::collections::BTreeMap;

pub use memory::{RestoreDryRun, RestorePlan, RestoreTooLarge};
use oversized::{STAGING, send_in_parts};
use stream::{Orphans, StreamRestore, StreamScan};

/// The first pass over a backup: finds pending entries that are absent from their streams.
///
/// It holds the entry IDs of one stream at a time. [`Restore`] has an example.
#[derive(Debug, Default)]
pub struct RestoreScan {
    key: Vec<u8>,
    stream: StreamScan,
    orphans: BTreeMap<Vec<u8>, Orphans>,
}

impl RestoreScan {
    /// Reads the next request of the backup.
    pub fn read(&mut self, request: &[&[u8]]) {
        let Some(key) = key(request) else { return };
        if key != self.key {
            self.end_key();
            key.clone_into(&mut self.key);
        }
        self.stream.read(request);
    }

    /// Starts the second pass. Set `is_repeated` if an earlier attempt may have written part of the
    /// backup.
    #[must_use]
    pub fn finish(mut self, is_repeated: bool) -> Restore {
        self.end_key();
        Restore { orphans: self.orphans, is_repeated, current: None }
    }

    fn end_key(&mut self) {
        let orphans = std::mem::take(&mut self.stream).finish();
        if !orphans.is_empty() {
            self.orphans.insert(self.key.clone(), orphans);
        }
    }
}

/// The second pass over a backup: produces requests that restore it completely, also after an
/// interrupted attempt.
///
/// ```
/// use redis_machine::RestoreScan;
///
/// let backup: [&[&[u8]]; 1] = [&[b"RPUSH", b"list", b"a"]];
/// let mut scan = RestoreScan::default();
/// backup.iter().for_each(|request| scan.read(request));
///
/// let (mut restore, mut sent) = (scan.finish(true), Vec::new());
/// let mut send = |request: &[&[u8]]| {
///     sent.push(request.join(&b' '));
///     std::io::Result::Ok(())
/// };
/// for request in backup {
///     restore.read(request, &mut send)?;
/// }
/// restore.finish(&mut send)?;
/// assert_eq!(sent, [&b"DEL list"[..], b"RPUSH list a"]);
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct Restore {
    orphans: BTreeMap<Vec<u8>, Orphans>,
    is_repeated: bool,
    current: Option<Current>,
}

/// The key whose requests are being read.
#[derive(Clone, Debug)]
struct Current {
    key: Vec<u8>,
    deadline: Option<Vec<u8>>,
    stream: StreamRestore,
}

/// The receiver of the requests to send.
type Sink<'a, E> = &'a mut dyn FnMut(&[&[u8]]) -> Result<(), E>;

impl Restore {
    /// The key with which the caller marks an unfinished restore. [`read`](Self::read) skips it: if
    /// the backup has one, the caller sets it last.
    pub const MARKER: &str = redis_commands::internal::RESTORE_MARKER;

    /// Reads the next request of the backup, and passes the requests to send to `send`.
    ///
    /// # Errors
    ///
    /// The first error of `send`.
    pub fn read<E>(
        &mut self,
        request: &[&[u8]],
        mut send: impl FnMut(&[&[u8]]) -> Result<(), E>,
    ) -> Result<(), E> {
        let send = &mut |request: &[&[u8]]| send_in_parts(request, &mut send);
        let Some(key) = key(request) else { return send(request) };
        if key == Self::MARKER.as_bytes() || key == STAGING {
            return Ok(());
        }

        if let Some(previous) = self.current.take_if(|current| current.key != key) {
            previous.finish(send)?;
        }
        if self.current.is_none() && self.is_repeated {
            send(&[b"DEL", key])?;
        }
        let current = self.current.get_or_insert_with(|| Current {
            key: key.to_vec(),
            deadline: None,
            stream: StreamRestore::new(self.orphans.remove(key).unwrap_or_default()),
        });

        if let [b"PEXPIREAT", _, deadline] = request {
            current.deadline = Some(deadline.to_vec());
            return Ok(());
        }
        current.stream.read(request, send)
    }

    /// Passes the last requests to `send`.
    ///
    /// # Errors
    ///
    /// The first error of `send`.
    pub fn finish<E>(self, mut send: impl FnMut(&[&[u8]]) -> Result<(), E>) -> Result<(), E> {
        let send = &mut |request: &[&[u8]]| send_in_parts(request, &mut send);
        self.current.map_or(Ok(()), |current| current.finish(send))
    }
}

impl Current {
    fn finish<E>(self, send: Sink<'_, E>) -> Result<(), E> {
        self.stream.finish(&self.key, send)?;
        self.deadline.map_or(Ok(()), |deadline| send(&[b"PEXPIREAT", &self.key, &deadline]))
    }
}

/// The key that a request of a backup writes.
fn key<'a>(request: &[&'a [u8]]) -> Option<&'a [u8]> {
    match request {
        [b"FUNCTION" | b"PING", ..] => None,
        [b"XGROUP", _, key, ..] | [_, key, ..] => Some(key),
        _ => None,
    }
}
