//! The Redis state machine: a deterministic function of the log.
//!
//! # Time
//!
//! Each log entry carries the leader's timestamp, and the machine's clock is the greatest timestamp
//! applied so far. A key whose deadline has passed by this clock is absent, for every command and on
//! every node. So a key expires at a log entry, never by the clock of the node that serves a
//! request.
//!
//! From cluster version 2 on, the timestamp is *log time* and not wall-clock time. Every node
//! advances it from the last entry with its monotonic clock, so a wrong wall clock neither shortens
//! nor extends a lock. `EXPIREAT`, `EXAT`, `PXAT`, `EXPIRETIME` and backups use Unix times: the
//! internal command `CLOCK` records the offset of the wall clock from log time.
//!
//! From cluster version 5 on, a deadline given as a Unix time follows corrections of that offset:
//! see `machine/keyspace/deadlines.rs`.
//!
//! Each entry frees a bounded number of expired keys, so that no entry takes long to apply.
//!
//! # Old entries
//!
//! An entry replays with the results of its cluster version. `history` lists the differences.

mod bits;
mod blocking;
mod buckets;
mod command;
mod connection;
mod dump;
mod entry;
mod glob;
mod growth;
mod hash;
mod history;
mod hyperloglog;
mod key_positions;
mod key_table;
mod keys;
mod keyspace;
mod lcs;
mod list;
mod loading;
mod meter;
mod notifications;
mod random;
mod receipts;
mod removals;
mod scan;
mod script;
mod set;
mod settings;
mod snapshot;
mod sort;
pub(crate) mod statistics;
#[cfg(test)]
mod stored_names;
mod stream;
mod strings;
mod table;
mod transaction;
mod values;
mod waits;
mod zset;

use std::num::NonZeroU64;

use raft_core::Index;
use redis_types::{Error, WRONG_TYPE, hash};

use crate::member::AddressBook;
use crate::{Calls, Endpoint, Eviction, Replies};
pub use command::Command;
pub use entry::{OUT_OF_MEMORY, POSTPONED, needs_memory};
pub use glob::matches as glob_matches;
use growth::Amplification;
pub use history::{ClusterVersion, NEWEST, OLDEST_LIVE};
use history::{V3, V4};
use keyspace::Keyspace;
pub use loading::{BEGIN_LOAD, GUEST, IMPORT_MARKER, LOADER, NOT_EMPTY, RESTORE_MARKER};
pub use notifications::EVENT_CHANNELS;
pub use notifications::Publication;
pub use receipts::{RECEIPTS_MAX, VALID_MS};
pub use settings::{SETTINGS, Settings};
pub use snapshot::{Digest, DigestScan, LIMIT_NOTE, Layout, Snapshot};
use table::Run;
pub use table::{Access, CommandSpec, commands, find_command};
pub use waits::{Client, LocalNode, READ_FROM, TURN_MS, unsigned};

/// The Redis state machine: the keys and values as of a log index.
///
/// ```
/// # use redis_commands as redis_machine;
/// use redis_machine::{Calls, Command, Machine};
/// use raft_core::Index;
///
/// let mut machine = Machine::default();
/// let mut replies = Vec::new();
/// let calls = Calls::new([&["SET", "k", "v", "EX", "10"][..], &["GET", "k"]]);
/// machine.apply(Index(1), &Command { time_ms: 5_000, calls }, Some(&mut replies));
/// assert_eq!(replies, b"+OK\r\n$1\r\nv\r\n");
///
/// // Ten seconds later the key is gone.
/// let calls = Calls::new([&["GET", "k"][..]]);
/// replies.clear();
/// machine.apply(Index(2), &Command { time_ms: 15_000, calls }, Some(&mut replies));
/// assert_eq!(replies, b"$-1\r\n");
/// ```
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Machine {
    keys: Keyspace,
    members: AddressBook,
    applied: Index,
    /// The pieces of a long snapshot command that have been loaded so far.
    pieces: Vec<u8>,
}

/// The outcome of a command: it has either written its reply or changed nothing.
type Done = Result<(), Error>;

/// The arguments of a command, its name first.
type Args<'a> = &'a [&'a [u8]];

/// The error reply to a command that needs a later cluster version than the one in force.
const NOT_BEGUN: Error = "ERR unknown command: all members must run this release before it begins";
/// The error reply to an unknown or malformed call in a log entry.
const NOT_LOGGED: Error = "ERR not a command of the log";
/// The error reply to a call in a read that is unknown, or that writes.
const NOT_READING: Error = "ERR not a command that reads";
/// A prefix of the error reply, to which the command name is appended.
const WRONG_COUNT: Error = "ERR wrong number of arguments";
const NOT_AN_INTEGER: Error = "ERR value is not an integer or out of range";
const SYNTAX: Error = "ERR syntax error";
const TOO_LONG: Error = "ERR string exceeds maximum allowed size (proto-max-bulk-len)";

/// A key, and the blocked clients whose turn it is to pop from it.
pub type Ready = (Box<[u8]>, Vec<(u64, u64)>);

/// The maximum size in bytes of a string value and of a command argument.
pub const VALUE_BYTES_MAX: usize = 8 << 20;

impl Machine {
    /// Creates an empty machine at the newest cluster version, with all commands enabled.
    /// [`Machine::default`] starts at version 0 and takes its version from the log.
    ///
    /// ```
    /// # use redis_commands as redis_machine;
    /// use redis_machine::Machine;
    /// assert!(Machine::newest().cluster_version() > Machine::default().cluster_version());
    /// ```
    #[must_use]
    pub fn newest() -> Self {
        let mut machine = Self::default();
        machine.members.version = ClusterVersion::new(NEWEST);
        machine.keys.set_version(machine.members.version);
        machine
    }

    /// Applies a log entry, and appends the replies of its calls to `replies`, if given.
    ///
    /// An entry at or below the last applied index changes nothing. From cluster version 5 on, an
    /// entry ends after a second or two of work: its remaining calls are not executed and get the
    /// error `TRYAGAIN`. A transaction is never split.
    pub fn apply(&mut self, index: Index, command: &Command, replies: Option<&mut Vec<u8>>) {
        if index <= self.applied {
            return;
        }
        self.applied = index;
        self.keys.advance(command.time_ms, index.0);
        self.keys.read_from(command.calls.bytes());
        let mut discarded = Vec::new();
        self.execute(&command.calls, replies.unwrap_or(&mut discarded));
    }

    /// Executes read-only calls; any other call gets an error. The work is bounded as in
    /// [`Machine::apply`].
    pub fn read(&self, calls: &Calls, replies: &mut Vec<u8>) {
        let before = self.keys.meter.used();
        let mut loader = None;
        for mut call in calls.iter() {
            if call[0] == LOADER {
                loader = call.get(1).and_then(|word| unsigned(word));
                continue;
            }
            let steps = self.keys.meter.used() - before;
            if steps > entry::ENTRY_STEPS && self.version().limits_each_command() {
                replies.extend_from_slice(POSTPONED);
                continue;
            }
            let mut out = Replies::new(replies, calls.protocol());
            if call[0] == b"POSITION" && self.version().reports_position() {
                out.integer(self.applied.0 as i64);
                continue;
            }
            if call == [SETTINGS] && self.version().has_settings() {
                self.keys.settings.report(&mut out);
                continue;
            }
            match find_command(call[0]).map(|spec| (spec, spec.run)) {
                Some((spec, Run::Read(run))) => {
                    let outcome = check(spec, &call, &self.keys).and_then(|()| {
                        self.keys.check_load(loader, &call)?;
                        call[0] = spec.name.as_bytes();
                        self.keys.begin_command(spec, &call)?;
                        run(&self.keys, &call, &mut out)
                    });
                    reply_if_error(outcome, &call, &mut out);
                }
                _ => out.error(NOT_READING),
            }
        }
    }

    /// Returns the index of the last applied entry.
    #[must_use]
    #[inline]
    pub const fn applied(&self) -> Index {
        self.applied
    }

    /// Iterates over the addresses that the log records, in the order of their node IDs. They
    /// include those of nodes that were removed later.
    pub fn members(&self) -> impl Iterator<Item = &Endpoint> {
        self.members.members()
    }

    /// Applies the removal of a member by the entry `index`.
    #[doc(hidden)]
    pub fn retire(&mut self, index: Index, node: transport::NodeId) {
        if self.version().retires_node_ids() {
            self.members.retire(node);
            // The index and the revision advance, as with a snapshot of this entry.
            self.loaded(index);
        }
    }

    /// Returns the addresses in the log, including those with host names.
    #[doc(hidden)]
    pub const fn address_book(&self) -> &AddressBook {
        &self.members
    }

    /// Returns the cluster version in force. It is zero until the log sets the first version.
    #[must_use]
    #[inline]
    pub const fn cluster_version(&self) -> u32 {
        self.version().number()
    }

    /// Like [`cluster_version`](Self::cluster_version), with a predicate for each changed result.
    #[doc(hidden)]
    #[inline]
    pub const fn version(&self) -> ClusterVersion {
        self.members.version
    }

    /// Returns the random cluster ID, which the log sets together with the first version.
    #[must_use]
    pub const fn cluster_id(&self) -> Option<NonZeroU64> {
        NonZeroU64::new(self.members.cluster)
    }

    /// Returns the machine's clock: the greatest timestamp of an applied entry.
    #[must_use]
    #[inline]
    pub const fn time_ms(&self) -> u64 {
        self.keys.now_ms()
    }

    /// Returns the wall clock's offset from [`time_ms`](Self::time_ms), as recorded in the log. It
    /// is zero before cluster version 2.
    #[must_use]
    pub const fn wall_ahead_ms(&self) -> i64 {
        self.keys.wall_ahead_ms()
    }

    /// Returns the number of keys, including expired ones that have not been freed yet.
    #[must_use]
    pub const fn keys_len(&self) -> usize {
        self.keys.len()
    }

    /// Returns the error that clients get while a restore or an import is unfinished, or `None` if
    /// there is none.
    #[must_use]
    pub fn loading(&self) -> Option<&'static str> {
        self.keys.load.map(loading::Load::error)
    }

    /// The counters of this node.
    #[doc(hidden)]
    #[inline]
    pub const fn statistics(&self) -> &statistics::Statistics {
        &self.keys.statistics
    }

    /// The replicated settings.
    #[doc(hidden)]
    #[inline]
    pub const fn settings(&self) -> &Settings {
        &self.keys.settings
    }

    /// How many keys have a deadline.
    #[doc(hidden)]
    pub fn expiring_len(&self) -> usize {
        self.keys.expiring_len()
    }

    /// Samples keys that a policy may evict, each with its weight (estimated memory usage).
    #[doc(hidden)]
    pub fn some_keys(&self, policy: Eviction, draw: u64, count: usize) -> Vec<(&[u8], usize)> {
        let entries = self.keys.sample(policy, draw, count).into_iter();
        entries.map(|entry| (entry.key(), entry.weight_bytes())).collect()
    }

    /// The work of the latest entry, in the steps that limit scripts.
    #[doc(hidden)]
    #[must_use]
    pub const fn entry_steps(&self) -> u64 {
        self.keys.scripts.spent
    }

    /// Takes the hashes of the keys that scripts have used, and sets whether to collect more.
    #[doc(hidden)]
    pub fn take_uses(&mut self, collects: bool) -> Vec<u64> {
        std::mem::replace(&mut self.keys.used_by_scripts, collects.then(Vec::new))
            .unwrap_or_default()
    }

    /// Sets whether to collect published messages and keyspace events, from the next entry on.
    #[doc(hidden)]
    #[inline]
    pub const fn listen(&mut self, messages: bool, events: bool) {
        self.keys.listening.messages = messages;
        self.keys.listening.events = events;
    }

    /// Takes the messages of the last entry, and the keys that became ready for blocked clients.
    #[doc(hidden)]
    pub fn take_publications(&mut self) -> (Vec<Publication>, Vec<Ready>) {
        self.keys.take_publications()
    }

    /// Rewrites a blocking command that must queue behind earlier clients. Otherwise returns
    /// `None`.
    #[doc(hidden)]
    pub fn in_turn(&self, calls: &Calls) -> Option<Calls> {
        self.keys.in_turn(calls)
    }

    /// Returns an upper estimate of the memory of all keys, including their copies in the Raft log
    /// and snapshot. `maxmemory` limits this value.
    #[must_use]
    #[inline]
    pub const fn weight_bytes(&self) -> usize {
        self.keys.weight_bytes()
    }

    /// Returns the earliest log time at which an entry would expire a key or free an expired one.
    #[must_use]
    pub fn next_expiry_ms(&self) -> Option<u64> {
        self.keys.next_deadline()
    }

    /// Returns `true` if a key that is present at the machine's clock has expired by `time_ms`.
    #[must_use]
    pub fn expires_by(&self, time_ms: u64) -> bool {
        self.keys.expires_by(time_ms)
    }

    /// Like [`expires_by`](Self::expires_by), for one key.
    #[doc(hidden)]
    #[must_use]
    pub fn key_expires_by(&self, key: &[u8], time_ms: u64) -> bool {
        self.keys.key_expires_by(key, time_ms)
    }

    /// Returns `true` if the key is present at the machine's clock. This counts as no access.
    #[doc(hidden)]
    #[must_use]
    pub fn has_key(&self, key: &[u8]) -> bool {
        self.keys.get(key).is_some()
    }

    /// Applies a `CLOCK` call. Returns `false` for any other call.
    fn set_clock(&mut self, call: &[&[u8]]) -> bool {
        let [b"CLOCK", ahead_ms] = call else {
            return false;
        };
        self.keys.set_wall_ahead_ms(number(ahead_ms).unwrap_or_default());
        true
    }
}

/// Executes a call of a client or a script, and always writes a reply.
///
/// The name is replaced by its canonical spelling. Values borrow only from arguments that lie
/// inside the log entry, so a script may pass its own buffers.
fn call(keys: &mut Keyspace, call: &mut [&[u8]], out: &mut Replies<'_>) {
    let Some(spec) = find_command(call[0]) else {
        if call[0] == SETTINGS && keys.version().has_settings() {
            return keys.settings.execute(&call[1..], out);
        }
        return out.error(NOT_LOGGED);
    };
    let outcome = check(spec, call, keys).and_then(|()| {
        if keys.version().ignores_case_of_names() {
            call[0] = spec.name.as_bytes();
        }
        keys.begin_command(spec, call)?;
        keys.record_access(spec, call);
        match spec.run {
            Run::Read(run) => keys.run_bounded(false, out, |keys, out| run(keys, call, out)),
            Run::Write(run) => {
                let write = |keys: &mut Keyspace, out: &mut Replies<'_>| {
                    let outcome = run(keys, call, out);
                    keys.void_receipts(spec, call);
                    outcome
                };
                let outcome = match spec.amplification {
                    Amplification::Unbounded if !stream::is_short_group_read(call) => {
                        keys.run_bounded(true, out, write)
                    }
                    _ => write(keys, out),
                };
                keys.signal_touched(spec, call);
                outcome
            }
            Run::Connection => Err(NOT_LOGGED),
        }
    });
    reply_if_error(outcome, call, out);
}

/// Checks the arity, and that the cluster version has the command.
const fn check(spec: &CommandSpec, call: Args<'_>, keys: &Keyspace) -> Done {
    if !keys.version().has_command(spec) {
        return Err(NOT_BEGUN);
    }
    if spec.takes(call.len()) { Ok(()) } else { Err(WRONG_COUNT) }
}

/// Writes the error reply, if any. A command writes its own reply only once it cannot fail.
fn reply_if_error(outcome: Done, call: Args<'_>, out: &mut Replies<'_>) {
    match outcome {
        Ok(()) => {}
        Err(error @ (strings::INVALID_EXPIRY | WRONG_COUNT)) => {
            let name = String::from_utf8_lossy(call[0]).to_lowercase();
            let word = if error == WRONG_COUNT { "for" } else { "in" };
            out.error(&format!("{error} {word} '{name}' command"));
        }
        Err(error) => out.error(error),
    }
}

/// Splits `numkeys key ... rest` into the keys and the rest.
fn numbered_keys(args: Args<'_>) -> Result<(Args<'_>, Args<'_>), Error> {
    let count = number(args[0]).ok().and_then(non_negative);
    let count = count.filter(|&count| count > 0).ok_or("ERR numkeys should be greater than 0")?;
    args[1..].split_at_checked(count).ok_or(SYNTAX)
}

/// Parses `[COUNT count]`, default 1. Redis validates the count before any trailing arguments.
fn parse_count(options: Args<'_>) -> Result<usize, Error> {
    let (count, rest) = match options {
        [] => return Ok(1),
        [word, count, rest @ ..] if is_keyword(word, "COUNT") => (count, rest),
        _ => return Err(SYNTAX),
    };
    let count = parse_non_negative(count).ok().filter(|&count| count > 0);
    let count = count.ok_or("ERR count should be greater than 0")?;
    if rest.is_empty() { Ok(count) } else { Err(SYNTAX) }
}

/// Converts a count or an index, saturating. No collection has `usize::MAX` elements, so results do
/// not depend on the pointer width.
fn saturated(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// Like [`saturated`], but returns `None` for a negative number.
fn non_negative(number: i64) -> Option<usize> {
    u64::try_from(number).ok().map(saturated)
}

/// Parses a non-negative element count.
fn parse_non_negative(argument: &[u8]) -> Result<usize, Error> {
    let count = number(argument).ok().and_then(non_negative);
    count.ok_or("ERR value is out of range, must be positive")
}

/// Parses an integer as Redis does: an optional minus sign and digits, without leading zeros.
fn number(bytes: &[u8]) -> Result<i64, Error> {
    // Validating a long string as UTF-8 would be unmetered work.
    if bytes.len() > "-9223372036854775808".len() {
        return Err(NOT_AN_INTEGER);
    }
    let text = std::str::from_utf8(bytes).map_err(|_| NOT_AN_INTEGER)?;
    let digits = text.strip_prefix('-').unwrap_or(text);
    let is_plain = digits.starts_with(|first: char| first.is_ascii_digit())
        && (digits == "0" && text == "0" || !digits.starts_with('0'));
    let number = text.parse().ok().filter(|_| is_plain);
    number.ok_or(NOT_AN_INTEGER)
}

/// Returns the `BLOCK` argument of `XREAD` or `XREADGROUP`, if there is one.
pub fn block_ms<'a>(call: &[&'a [u8]]) -> Option<&'a [u8]> {
    let reads = call
        .first()
        .is_some_and(|name| is_keyword(name, "XREAD") || is_keyword(name, "XREADGROUP"));
    if reads { stream::block_ms(call) } else { None }
}

/// Compares an argument with a keyword, ignoring case.
fn is_keyword(argument: &[u8], word: &str) -> bool {
    argument.eq_ignore_ascii_case(word.as_bytes())
}
