//! The cluster's side of an import.
//!
//! The reader of a key describes each part of it twice: as a *write* that creates it, and as a
//! *check*, a read with its expected reply. The copy pass sends only the writes, and the verify
//! pass only the checks. Both are queued, and each queue of writes is one transaction.
//!
//! | value | how it becomes visible atomically |
//! |---|---|
//! | small | `DEL`, its write and its deadline are in one transaction |
//! | large, or a stream | it is built under a staging key, and renamed after every write has succeeded |

use std::io;

use redis_machine::{Restore, RestoreScan, VALUE_BYTES_MAX};

use super::MARKER;
use super::reply::{Failure, Server};
use super::source::{Key, PART_BYTES};
use crate::ctl::client::Reply;

/// A deadline that is computed from a time to live, as for Redis 6.2, is not exact.
const DEADLINE_TOLERANCE_MS: u64 = 1_000;
const QUEUED_MAX: usize = 4_096;
/// The maximum size of a check request. The server's parser allows 64 KiB in addition to a value,
/// including the headers.
const CHECK_BYTES_MAX: usize = VALUE_BYTES_MAX + (60 << 10);

#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Pass {
    Copy,
    Verify,
}

/// A pattern for a reply.
pub(super) enum Expected {
    /// Anything but an error.
    Any,
    Text(Vec<u8>),
    /// A floating-point number. Versions of Redis print different digits for the same value.
    Score(Vec<u8>),
    Deadline(i64),
    List(Vec<Self>),
    /// Some fields of an array of alternating names and values. `None` is nil.
    Fields(Vec<(&'static str, Option<Vec<u8>>)>),
}

struct Queued {
    /// The index of the key in its batch.
    key: usize,
    /// The property that a check verifies, for the error message.
    subject: &'static str,
    expected: Expected,
}

pub(super) struct Target {
    pub(super) server: Server,
    /// The staging key. It names the source, so that imports from several sources can overlap.
    pub(super) staging: Vec<u8>,
    pass: Pass,
    queued: Vec<Queued>,
    /// The size of the queued requests and of their expected replies.
    queued_bytes: usize,
    /// The first problem of each key of the batch.
    problems: Vec<Option<String>>,
    current: usize,
    /// The planner of the writes to the staging key, if the current key is staged.
    staged: Option<Restore>,
}

impl Target {
    pub(super) const fn new(server: Server, staging: Vec<u8>) -> Self {
        Self {
            server,
            staging,
            pass: Pass::Copy,
            queued: Vec::new(),
            queued_bytes: 0,
            problems: Vec::new(),
            current: 0,
            staged: None,
        }
    }

    /// Starts a batch of keys, and discards any requests left over from a failed batch.
    pub(super) fn start(&mut self, pass: Pass, keys: usize) {
        self.server.discard();
        self.queued.clear();
        (self.pass, self.queued_bytes, self.problems) = (pass, 0, vec![None; keys]);
    }

    /// Makes a key of the batch the current one.
    pub(super) const fn select(&mut self, index: usize) {
        self.current = index;
    }

    pub(super) fn fail(&mut self, index: usize, problem: String) {
        self.problems[index].get_or_insert(problem);
    }

    /// Ends the batch, and returns the problem of each key.
    pub(super) fn finish(&mut self) -> io::Result<Vec<Option<String>>> {
        self.flush()?;
        Ok(std::mem::take(&mut self.problems))
    }

    /// Begins a key, and returns the key name to write to. `staged` is `None` for a value of at
    /// most [`PART_BYTES`] in one write. Otherwise it holds the pending entries that were deleted
    /// from their stream.
    pub(super) fn begin(
        &mut self,
        key: &Key<'_>,
        staged: Option<RestoreScan>,
    ) -> Result<Vec<u8>, Failure> {
        if key.name == MARKER.as_bytes() || key.name == self.staging {
            return Err(Failure::Key("the import itself uses this name".into()));
        }

        self.staged = staged.map(|scan| scan.finish(false));
        let name = if self.staged.is_some() { self.staging.clone() } else { key.name.to_vec() };
        if self.pass == Pass::Copy {
            self.make_room(key.name.len())?;
            self.queue_write(&[b"DEL", &name]);
        }

        // Without this check, a missing key would fail the later checks with a vague message.
        self.check("existence", &[b"EXISTS", key.name], Expected::Text(b"1".to_vec()))?;
        let len = Expected::Text(key.len.to_string().into_bytes());
        self.check("type or length", &[key.kind.len_command(), key.name], len)?;
        Ok(name)
    }

    pub(super) fn write(&mut self, args: &[&[u8]]) -> Result<(), Failure> {
        if self.pass == Pass::Verify {
            return Ok(());
        }
        if let Some(arg) = args.iter().find(|arg| arg.len() > VALUE_BYTES_MAX) {
            return Err(too_large("an element", arg.len() as u64));
        }
        let Some(mut staged) = self.staged.take() else {
            self.queue_write(args);
            return Ok(());
        };
        staged.read(args, |args| self.stage(args))?;
        self.staged = Some(staged);
        Ok(())
    }

    pub(super) fn check(
        &mut self,
        subject: &'static str,
        args: &[&[u8]],
        expected: Expected,
    ) -> Result<(), Failure> {
        if self.pass == Pass::Copy {
            return Ok(());
        }
        if bytes(args) > CHECK_BYTES_MAX || args.iter().any(|arg| arg.len() > VALUE_BYTES_MAX) {
            return Err(Failure::Key("it is too large to verify".into()));
        }
        let bytes = bytes(args) + expected.bytes();
        self.make_room(bytes)?;
        self.server.queue(args);
        self.queued.push(Queued { key: self.current, subject, expected });
        self.queued_bytes += bytes;
        Ok(())
    }

    /// Ends a key whose parts were all read.
    pub(super) fn commit(&mut self, key: &Key<'_>) -> Result<(), Failure> {
        if self.pass == Pass::Verify {
            let expected = Expected::Deadline(key.deadline_ms.unwrap_or(-1));
            return self.check("deadline", &[b"PEXPIRETIME", key.name], expected);
        }
        if let Some(staged) = self.staged.take() {
            staged.finish(|args| self.stage(args))?;
            self.flush()?;
            if self.problems[self.current].is_some() {
                return Ok(());
            }
            self.queue_write(&[b"RENAME", &self.staging.clone(), key.name]);
        }
        if let Some(deadline_ms) = key.deadline_ms {
            self.queue_write(&[b"PEXPIREAT", key.name, deadline_ms.to_string().as_bytes()]);
        }
        Ok(())
    }

    fn stage(&mut self, args: &[&[u8]]) -> io::Result<()> {
        self.make_room(bytes(args))?;
        self.queue_write(args);
        Ok(())
    }

    fn queue_write(&mut self, args: &[&[u8]]) {
        if self.queued.is_empty() {
            self.server.queue(&[b"MULTI"]);
        }
        self.server.queue(args);
        self.queued.push(Queued { key: self.current, subject: "", expected: Expected::Any });
        self.queued_bytes += bytes(args);
    }

    /// Flushes the queue if `bytes` more would overfill it. The server stops reading from a client
    /// that leaves many replies unread, so the expected replies count too.
    fn make_room(&mut self, bytes: usize) -> io::Result<()> {
        let is_full = self.queued.len() >= QUEUED_MAX || self.queued_bytes + bytes > PART_BYTES;
        if is_full { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        let queued = std::mem::take(&mut self.queued);
        self.queued_bytes = 0;
        if queued.is_empty() {
            return Ok(());
        }

        if self.pass == Pass::Copy {
            self.server.queue(&[b"EXEC"]);
        }
        let mut replies = self.server.flush()?;
        if self.pass == Pass::Copy {
            replies = results(replies, queued.len())?;
        }

        for (Queued { key, subject, expected }, reply) in queued.into_iter().zip(replies) {
            if expected.matches(&reply) {
                continue;
            }
            let problem = match reply {
                Reply::Error(text) if !text.starts_with("WRONGTYPE") => {
                    format!("the cluster replied: {text}")
                }
                _ if subject == "existence" => "the cluster does not have it".into(),
                _ => format!("the copy differs in its {subject}"),
            };
            self.fail(key, problem);
        }
        Ok(())
    }
}

impl Expected {
    /// Creates a pattern that matches exactly this reply.
    pub(super) fn from(reply: &Reply) -> Self {
        match reply {
            Reply::List(elements) => Self::List(elements.iter().map(Self::from).collect()),
            _ => Self::Text(reply.text().to_vec()),
        }
    }

    fn matches(&self, reply: &Reply) -> bool {
        let score = |text| str::from_utf8(text).ok()?.parse::<f64>().ok();
        match (self, reply) {
            (_, Reply::Error(_)) => false,
            (Self::Any, _) => true,
            (Self::Text(text), Reply::Text(found)) => text == found,
            (Self::Score(text), Reply::Text(found)) => {
                score(text).is_some() && score(text) == score(found)
            }
            (Self::Deadline(deadline_ms), _) => reply
                .number()
                .is_some_and(|found| found.abs_diff(*deadline_ms) <= DEADLINE_TOLERANCE_MS),
            (Self::List(all), Reply::List(found)) => {
                all.len() == found.len() && all.iter().zip(found).all(|(a, b)| a.matches(b))
            }
            (Self::Fields(fields), Reply::List(_)) => {
                fields.iter().all(|(name, value)| reply.field(name) == value.as_deref())
            }
            _ => false,
        }
    }

    /// The approximate size of the reply.
    fn bytes(&self) -> usize {
        match self {
            Self::Text(text) | Self::Score(text) => bytes(&[text]),
            Self::List(all) => all.iter().map(Self::bytes).sum(),
            Self::Any | Self::Deadline(_) => 32,
            Self::Fields(_) => 512,
        }
    }
}

/// The results of `len` writes, given the replies from `MULTI` to `EXEC`.
fn results(mut replies: Vec<Reply>, len: usize) -> io::Result<Vec<Reply>> {
    let last = replies.pop().unwrap_or_default();
    let rejected = replies.into_iter().find(|reply| matches!(reply, Reply::Error(_)));
    match (rejected, last) {
        (None, Reply::List(results)) if results.len() == len => Ok(results),
        // The script that assembles a huge element can exceed its budget, and a retry would fail in
        // the same way.
        (None, Reply::Error(text)) if text.starts_with("EXECABORT") && !text.contains("OOM") => {
            Ok((0..len).map(|_| Reply::Error(text.clone())).collect())
        }
        (Some(Reply::Error(text)), _) | (_, Reply::Error(text)) => {
            Err(io::Error::other(format!("the cluster: {text}")))
        }
        _ => Err(io::Error::other("the cluster: EXEC: unexpected reply")),
    }
}

/// An upper bound on the encoded size of these arguments.
pub(super) fn bytes(args: &[&[u8]]) -> usize {
    args.iter().map(|arg| arg.len() + 12).sum()
}

pub(super) fn too_large(what: &str, bytes: u64) -> Failure {
    Failure::Key(format!("{what} has {bytes} bytes, and the limit is {VALUE_BYTES_MAX}"))
}
