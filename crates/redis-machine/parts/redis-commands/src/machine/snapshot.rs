//! Snapshots: the state as a sequence of internal commands that rebuild it.
//!
//! Keys are stored as calls of `LOAD`, which clients cannot send:
//!
//! | argument | content |
//! |---|---|
//! | 1 | the key |
//! | 2 | `string`, or the name of the value's type and representation |
//! | 3 | the deadline in milliseconds of log time, or `@` and a Unix time; empty for none |
//! | 4 | the revision |
//! | 5 and later | the string, or elements; a large value takes several commands |
//!
//! The first command lists the nodes that have joined, if any: see `member.rs`. `SCRIPT` holds a
//! script and the index of its last use. `LIBRARY` holds a library's name and source, and the name,
//! flags and description of each function. The last command is `GONE`, with the revisions of
//! deleted keys (see `removals.rs`) and, from cluster version 5 on, the replicated settings.
//! `OFFSET offset` follows if revisions differ from indexes, and `LOADING loader marker` during a
//! load. All commands carry the machine's clock as their timestamp.
//!
//! From cluster version 5 on, a command that is too large for Raft is split into commands `PIECE
//! is_last bytes`.

mod digest;

use std::borrow::Cow;
use std::sync::Arc;

use raft_core::Index;

use super::buckets::{Bucket, Entry, Value};
use super::keyspace::{Deadline, WALL};
use super::loading::Load;
use super::removals::Removals;
use super::stream::{Requests, Stream};
use super::values::{Elements, Kind};
use super::{Command, Machine, number, unsigned};
use crate::{Calls, CallsBuilder};
pub use digest::{Digest, DigestScan};

/// The backup of a cluster that has exceeded its memory limit begins with a `PING` of this text and
/// the limit in bytes.
pub const LIMIT_NOTE: &str = "concord:maxmemory=";

/// A copy-on-write snapshot of a [`Machine`], which yields the commands that rebuild it. The
/// machine can apply further entries meanwhile.
///
/// ```
/// # use redis_commands as redis_machine;
/// use redis_machine::{Calls, Command, Machine};
/// use raft_core::Index;
///
/// let mut machine = Machine::default();
/// let calls = Calls::new([&["RPUSH", "list", "a", "b"][..]]);
/// machine.apply(Index(1), &Command { time_ms: 5_000, calls }, None);
///
/// let mut copy = Machine::default();
/// let mut snapshot = machine.snapshot();
/// while let Some(command) = snapshot.next() {
///     copy.load(&command);
/// }
/// copy.loaded(snapshot.index());
/// assert_eq!(copy, machine);
/// ```
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The non-empty buckets.
    buckets: Vec<Bucket>,
    /// The first bucket that is not fully written.
    next: usize,
    layout: Layout,
    cursor: Cursor,
    now_ms: u64,
    index: Index,
    /// The command that lists the nodes that have joined.
    members: Option<Calls>,
    wall_ahead_ms: i64,
    /// The `GONE` command, with the revisions of deleted keys.
    removals: Option<Calls>,
    /// The command with the receipts, which allow undelivered blocking pops to be undone.
    receipts: Option<Calls>,
    scripts: Vec<(u64, Arc<[u8]>)>,
    /// The state for converting a stream that spans several commands into backup requests.
    streams: Requests,
    libraries: Vec<Vec<Arc<[u8]>>>,
    /// Whether the cluster version has `PIECE`.
    can_split: bool,
    /// The remaining pieces of a split command, in reverse order.
    pieces: Vec<Calls>,
    /// The memory limit, if the keys exceed it and [`LIMIT_NOTE`] has not been emitted yet.
    exceeded_limit_bytes: Option<usize>,
    revision: u64,
    loading: Option<&'static str>,
}

/// Resume position in a bucket: the first key that is not fully written, and how many of its
/// elements are written.
type Cursor = (Box<[u8]>, usize);

/// How a snapshot is divided into commands. Every layout loads into the same state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Layout {
    /// The target size of a command, which ends with the string or element that reaches it.
    pub command_bytes: usize,
    /// The size of a piece. A command larger than 2.25 times this size is split: a key, a field and
    /// a value can each be 8 MiB, but Raft accepts less than 16 MiB.
    pub piece_bytes: usize,
    /// The index of the bucket to write first, among the non-empty buckets.
    pub first_bucket: usize,
}

impl Layout {
    /// The layout outside of tests.
    pub const STANDARD: Self =
        Self { command_bytes: 1 << 16, piece_bytes: 4 << 20, first_bucket: 0 };
}

impl Machine {
    /// Takes a snapshot of the current state, without copying any key.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        let limit_bytes = self.keys.settings.memory_in_force().bytes_max;
        Snapshot {
            buckets: self.keys.buckets(),
            next: 0,
            layout: Layout::STANDARD,
            cursor: Cursor::default(),
            now_ms: self.keys.now_ms(),
            index: self.applied,
            members: self.members.calls(self.keys.wall_ahead_ms()),
            wall_ahead_ms: self.keys.wall_ahead_ms(),
            removals: self.last_snapshot_calls(),
            receipts: self.keys.receipts.calls(),
            scripts: self.keys.scripts.all(),
            streams: Requests::default(),
            libraries: self.keys.functions.all(),
            can_split: self.keys.version().splits_snapshot_commands(),
            pieces: Vec::new(),
            exceeded_limit_bytes: (1..self.weight_bytes())
                .contains(&limit_bytes)
                .then_some(limit_bytes),
            revision: self.applied.0 + self.keys.revision_offset(),
            loading: self.loading(),
        }
    }

    fn last_snapshot_calls(&self) -> Option<Calls> {
        let mut builder = CallsBuilder::default();
        if self.keys.version().tracks_removals() {
            builder.push([&b"GONE"[..], &self.keys.removals().bytes()]);
        }
        if self.keys.version().has_settings() {
            self.keys.settings.write(&mut builder);
        }
        if self.keys.revision_offset() > 0 {
            builder.push([&b"OFFSET"[..], self.keys.revision_offset().to_string().as_bytes()]);
        }
        if let Some(load) = self.keys.load {
            load.write(&mut builder);
        }
        (!builder.is_empty()).then(|| builder.finish(2))
    }

    /// Loads the next command of a snapshot. The machine must be empty before the first one.
    pub fn load(&mut self, command: &Command) {
        self.keys.set_now_ms(command.time_ms);
        self.members.hear(command);
        self.keys.set_version(self.members.version);
        self.keys.read_from(command.calls.bytes());
        for call in command.calls.iter() {
            if let [b"PIECE", is_last, bytes] = &call[..] {
                self.pieces.extend_from_slice(bytes);
                if is_last == b"1" {
                    let calls = Calls::from_bytes(std::mem::take(&mut self.pieces).into());
                    self.load(&Command { time_ms: command.time_ms, calls });
                }
            }
            self.set_clock(&call);
            self.keys.settings.load(&call);
            if let [b"GONE", revisions] = &call[..] {
                self.keys.load_removals(Removals::load(revisions));
            }
            if let [b"OFFSET", offset] = &call[..] {
                self.keys.load_revision_offset(unsigned(offset).unwrap_or_default());
            }
            if let [b"LOADING", loader, marker] = &call[..] {
                self.keys.load = Load::parse(loader, marker);
            }
            if let [b"SCRIPT", used, text] = &call[..] {
                self.keys.scripts.restore(text, number(used).unwrap_or_default() as u64);
            }
            if let [b"RECEIPT", args @ ..] = &call[..] {
                self.keys.receipts.load(args);
            }
            if let [b"LIBRARY", args @ ..] = &call[..] {
                self.keys.functions.restore(args);
            }
            if let [b"LOAD", key, kind, deadline, revision, elements @ ..] = &call[..] {
                let deadline = parse_deadline(deadline);
                let revision = number(revision).unwrap_or_default() as u64;
                if let Some(value) = Elements::new(kind) {
                    self.keys.load_elements(key, value, elements, deadline, revision);
                } else {
                    let text = elements.first().copied().unwrap_or_default();
                    self.keys.load_text(key, text, deadline, revision);
                }
            }
        }
    }

    /// Makes the stored keys and strings point into a command of this machine's snapshot, so that
    /// the older log entries that held them can be freed.
    ///
    /// ```
    /// # use redis_commands::{Calls, Command, Machine};
    /// # use raft_core::Index;
    /// # let mut machine = Machine::default();
    /// # let calls = Calls::new([&["SET", "k", "v"][..]]);
    /// # machine.apply(Index(1), &Command { time_ms: 5_000, calls }, None);
    /// let before = machine.clone();
    /// let mut snapshot = machine.snapshot();
    /// while let Some(command) = snapshot.next() {
    ///     machine.adopt(&command);
    /// }
    /// assert_eq!(machine, before);
    /// ```
    pub fn adopt(&mut self, command: &Command) {
        for call in command.calls.iter() {
            if let [b"LOAD", key, _, _, revision, elements @ ..] = &call[..] {
                let text = elements.first().copied().unwrap_or_default();
                let revision = number(revision).unwrap_or_default() as u64;
                self.keys.adopt(command.calls.bytes(), key, text, revision);
            }
        }
    }

    /// Finishes loading a snapshot whose last included entry is `index`.
    pub const fn loaded(&mut self, index: Index) {
        self.applied = index;
        self.keys.set_entry(index.0);
    }
}

impl Snapshot {
    /// Sets the layout, before the first command is taken.
    #[doc(hidden)]
    pub fn with_layout(mut self, layout: Layout) -> Self {
        let first = layout.first_bucket.checked_rem(self.buckets.len());
        self.buckets.rotate_left(first.unwrap_or(0));
        Self { layout, ..self }
    }

    /// Returns the index of the last entry that the snapshot includes.
    #[must_use]
    pub const fn index(&self) -> Index {
        self.index
    }

    /// Returns the revision of that entry. No fencing token issued until then is higher.
    #[must_use]
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns [`Machine::loading`] as of that entry. If it is an error, keys may be missing.
    #[must_use]
    pub const fn loading(&self) -> Option<&'static str> {
        self.loading
    }

    /// Returns the next keys as RESP requests (`SET`, `RPUSH`, `PEXPIREAT` and so on) that recreate
    /// them on any Redis server, or `None` at the end. If the keys exceed the memory limit, the
    /// first request is a `PING` that names the limit.
    ///
    /// ```
    /// # use redis_commands as redis_machine;
    /// use redis_machine::{Calls, Command, Machine};
    /// use raft_core::Index;
    ///
    /// let mut machine = Machine::default();
    /// let calls = Calls::new([&["SET", "k", "v"][..]]);
    /// machine.apply(Index(1), &Command { time_ms: 5_000, calls }, None);
    /// let mut snapshot = machine.snapshot();
    /// let expected = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n";
    /// assert_eq!(snapshot.next_requests().as_deref(), Some(&expected[..]));
    /// assert_eq!(snapshot.next_requests(), None);
    /// ```
    pub fn next_requests(&mut self) -> Option<Vec<u8>> {
        if let Some(limit_bytes) = self.exceeded_limit_bytes.take() {
            let mut out = Vec::new();
            request(&[b"PING", format!("{LIMIT_NOTE}{limit_bytes}").as_bytes()], &mut out);
            return Some(out);
        }

        loop {
            let mut out = Vec::new();
            let command = self.next_unsplit()?;
            requests(&command, self.wall_ahead_ms, &mut self.streams, &mut out);
            // Commands without keys, such as the member list, produce no requests.
            if !out.is_empty() {
                return Some(out);
            }
        }
    }

    fn next_unsplit(&mut self) -> Option<Command> {
        let calls = self.members.take().or_else(|| self.fill()).or_else(|| self.receipts.take());
        let calls = calls.or_else(|| self.removals.take())?;
        Some(Command { time_ms: self.now_ms, calls })
    }

    /// Builds the next command of scripts, libraries and keys. Its cost is independent of the
    /// number of keys and the size of values.
    fn fill(&mut self) -> Option<Calls> {
        let mut builder = CallsBuilder::default();
        while builder.bytes_len() < self.layout.command_bytes
            && let Some((used, text)) = self.scripts.pop()
        {
            builder.push([&b"SCRIPT"[..], used.to_string().as_bytes(), &text]);
        }
        while builder.bytes_len() < self.layout.command_bytes
            && let Some(args) = self.libraries.pop()
        {
            let args = args.iter().map(|arg| &**arg);
            builder.push([&b"LIBRARY"[..]].into_iter().chain(args).collect::<Vec<_>>());
        }
        while builder.bytes_len() < self.layout.command_bytes && self.next < self.buckets.len() {
            let cursor = std::mem::take(&mut self.cursor);
            if let Some(cursor) =
                write(&self.buckets[self.next], cursor, self.layout.command_bytes, &mut builder)
            {
                self.cursor = cursor;
            } else {
                // Release the bucket, which frees the old versions of modified entries.
                self.buckets[self.next] = Bucket::default();
                self.next += 1;
            }
        }
        (!builder.is_empty()).then(|| builder.finish(2))
    }
}

/// Yields commands of about 64 KiB. A longer string gets a command of its own.
impl Iterator for Snapshot {
    type Item = Command;

    fn next(&mut self) -> Option<Command> {
        if self.pieces.is_empty() {
            let whole = self.next_unsplit()?;
            if !self.can_split || whole.calls.bytes_len() <= self.layout.piece_bytes / 4 * 9 {
                return Some(whole);
            }
            for bytes in whole.calls.bytes().chunks(self.layout.piece_bytes).rev() {
                let is_last = if self.pieces.is_empty() { b"1" } else { b"0" };
                let mut builder = CallsBuilder::default();
                builder.push([&b"PIECE"[..], is_last, bytes]);
                self.pieces.push(builder.finish(2));
            }
        }
        self.pieces.pop().map(|calls| Command { time_ms: self.now_ms, calls })
    }
}

/// Writes a bucket's entries from a cursor. Returns the resume position if the command fills up.
fn write(
    bucket: &Bucket,
    (first, mut done): Cursor,
    command_bytes: usize,
    builder: &mut CallsBuilder,
) -> Option<Cursor> {
    for entry in bucket.range(&first) {
        if builder.bytes_len() >= command_bytes {
            return Some((entry.key().into(), 0));
        }
        let Value::Elements(elements) = &entry.value else {
            push(builder, entry, "string", &[entry.as_text().unwrap_or_default()]);
            continue;
        };
        let mut part = Vec::new();
        let room = command_bytes - builder.bytes_len();
        done = elements.part(done, room, &mut part);
        let part: Vec<&[u8]> = part.iter().map(Cow::as_ref).collect();
        push(builder, entry, elements.form(), &part);
        if done < elements.item_count() {
            return Some((entry.key().into(), done));
        }
        done = 0;
    }
    None
}

fn push(builder: &mut CallsBuilder, entry: &Entry, form: &str, elements: &[&[u8]]) {
    let deadline = match entry.deadline() {
        Some(wall @ WALL..) => format!("@{}", wall - WALL),
        monotonic => monotonic.map(|deadline| deadline.to_string()).unwrap_or_default(),
    };
    let revision = entry.revision().to_string();
    let head = [b"LOAD", entry.key(), form.as_bytes(), deadline.as_bytes(), revision.as_bytes()];
    builder.push([&head, elements].concat());
}

fn parse_deadline(text: &[u8]) -> Option<Deadline> {
    let (kind, digits) = text.strip_prefix(b"@").map_or((0, text), |digits| (WALL, digits));
    number(digits).ok().map(|ms| kind | ms as u64)
}

fn requests(command: &Command, wall_ahead_ms: i64, streams: &mut Requests, out: &mut Vec<u8>) {
    for call in command.calls.iter() {
        if let [b"LIBRARY", _, text, ..] = &call[..] {
            request(&[b"FUNCTION", b"LOAD", b"REPLACE", text], out);
        }
        let [b"LOAD", key, kind, deadline, _revision, elements @ ..] = &call[..] else {
            continue;
        };
        if Stream::REPRESENTATIONS[0].as_bytes() == *kind {
            streams.section(key, elements, wall_ahead_ms, |call| request(call, out));
        } else {
            let name = Elements::request(kind).unwrap_or("SET").as_bytes();
            request(&[&[name, key], elements].concat(), out);
        }
        // Another cluster has a different log time, so a backup uses Unix times.
        if let Some(deadline) = parse_deadline(deadline) {
            let ahead_ms = if deadline < WALL { wall_ahead_ms } else { 0 };
            let deadline = ((deadline & !WALL) as i64).saturating_add(ahead_ms).to_string();
            request(&[b"PEXPIREAT", key, deadline.as_bytes()], out);
        }
    }
}

fn request(call: &[&[u8]], out: &mut Vec<u8>) {
    out.extend_from_slice(format!("*{}\r\n", call.len()).as_bytes());
    for arg in call {
        out.extend_from_slice(format!("${}\r\n", arg.len()).as_bytes());
        out.extend_from_slice(arg);
        out.extend_from_slice(b"\r\n");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The largest number of strings and list elements that one snapshot step writes.
    fn longest_step(machine: &Machine) -> usize {
        let mut snapshot = machine.snapshot();
        let left = |snapshot: &Snapshot| -> usize {
            let buckets = snapshot.buckets.iter();
            let entries = buckets.flat_map(Bucket::iter);
            let all: usize = entries
                .map(|entry| match &entry.value {
                    Value::Elements(elements) => elements.len(),
                    _ => 1,
                })
                .sum();
            all - snapshot.cursor.1
        };
        let (mut before, mut longest) = (left(&snapshot), 0);
        // A few steps suffice, and counting is slower than the steps themselves.
        for _ in 0..3 {
            snapshot.next();
            let after = left(&snapshot);
            longest = longest.max(before - after);
            before = after;
        }
        longest
    }

    #[test]
    fn step_size_is_independent_of_key_count() {
        for keys in [5_000, 50_000] {
            let mut machine = Machine::default();
            let value = [b'x'; 100];
            for key in 0..keys {
                machine.keys.load_text(format!("key {key}").as_bytes(), &value, None, 1);
            }
            let longest = longest_step(&machine);
            assert!((100..1_000).contains(&longest), "{longest} of {keys} keys in one step");
        }
    }

    #[test]
    fn backup_deadline_saturates_with_clock_offset() {
        let mut machine = Machine::default();
        machine.keys.load_text(b"k", b"v", Some(i64::MAX as u64), 1);
        let calls = Calls::new([&["CLOCK", "1000"][..]]);
        machine.apply(Index(1), &Command { time_ms: 0, calls }, None);
        let requests = machine.snapshot().next_requests().unwrap();
        let requests = String::from_utf8(requests).unwrap();
        assert!(requests.ends_with(&format!("{}\r\n", i64::MAX)), "{requests}");
    }

    #[test]
    fn step_size_is_independent_of_list_length() {
        for len in [10_000, 40_000] {
            let mut machine = Machine::default();
            let elements = vec![&b"element"[..]; len];
            let list = Elements::new(b"list").unwrap();
            machine.keys.load_elements(b"list", list, &elements, None, 1);
            let longest = longest_step(&machine);
            assert!((1_000..10_000).contains(&longest), "{longest} of {len} elements in one step");
        }
    }
}
