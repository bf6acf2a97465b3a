//! Execution of one log entry: a pipeline, a transaction, or internal commands.
//!
//! From cluster version 5 on, each command of a pipeline behaves as if it had its own entry:
//!
//! - The memory limit is checked before each command that can need more memory.
//! - Each script has its own budget.
//! - Once the entry has taken [`ENTRY_STEPS`], its remaining commands are not executed. They get
//!   the reply [`POSTPONED`], and the server sends them again. From version 9 on, the same holds
//!   once its replies exceed [`REPLIES_BYTES_MAX`].

use super::keyspace::{Evictor, Keyspace};
use super::loading::{BEGIN_LOAD, LOADER};
use super::table::{CommandSpec, find_command};
use super::transaction::{self, Transaction};
use super::waits::unsigned;
use super::{Args, Machine};
use crate::{Calls, Replies};

/// The work budget of an entry, about one or two seconds. The last command may overrun it.
pub(super) const ENTRY_STEPS: u64 = 50_000_000;

/// The size of an entry's replies after which it ends. The last command may overrun it.
const REPLIES_BYTES_MAX: usize = 64 << 20;

/// The reply to a command that was skipped because the entry's budget was exhausted. No executed
/// command has this reply.
pub const POSTPONED: &[u8] =
    b"-TRYAGAIN not executed: the commands before it have used up their log entry\r\n";

/// The error reply to a command that could need memory beyond the limit.
pub const OUT_OF_MEMORY: &str = "OOM command not allowed when used memory > 'maxmemory'.";

/// Admission control: enforces the memory limit within one entry.
#[derive(Debug, Default)]
pub(super) struct Admission<'a> {
    evictor: Evictor<'a>,
    /// Whether the leader put a `FULL` call into the entry.
    is_declared_full: bool,
}

impl Machine {
    pub(super) fn execute(&mut self, entry: &Calls, replies: &mut Vec<u8>) {
        let mut admission = Admission::default();
        let mut calls = entry.iter();
        let mut loader = None;
        let replies_len_max = replies.len().saturating_add(REPLIES_BYTES_MAX);
        loop {
            self.keys.serve_waiters();
            let Some(mut call) = calls.next() else { break };
            let begin = replies.len();
            let mut out = Replies::new(replies, entry.protocol());
            if let Err(error) = self.keys.check_load(loader, &call) {
                self.skip(&call, &mut calls);
                out.error(error);
                continue;
            }

            let version = self.keys.version();
            let is_exhausted = self.keys.scripts.spent > ENTRY_STEPS
                || begin > replies_len_max && version.bounds_growth();
            match call[0] {
                b"CLOCK" if self.set_clock(&call) => out.ok(),
                b"MEET" | b"KNOWS" | b"RULES" => {
                    let outcome = self.members.apply(&call);
                    self.keys.upgrade(self.members.version);
                    match outcome {
                        Some(number) => out.integer(number.into()),
                        None => out.error("ERR not two addresses"),
                    }
                }
                b"MEMBER" if version.records_host_names() => match self.members.apply(&call) {
                    Some(_) => out.ok(),
                    None => out.error("ERR not two addresses"),
                },
                BEGIN_LOAD if version.has_loads() => self.keys.begin_load(&call, &mut out),
                // These calls have no replies.
                b"REVISION" => self.raise_revision(&call),
                LOADER if version.has_loads() => loader = call.get(1).and_then(|it| unsigned(it)),
                b"EVICT" if version.has_eviction_prefixes() => self.keys.evict(&call[1..]),
                b"FULL" if version.has_eviction_prefixes() => {
                    (admission.is_declared_full, self.keys.scripts.is_memory_full) = (true, true);
                }
                b"CANDIDATES" if version.has_eviction_candidates() => {
                    admission.evictor.offer(&call[1..]);
                }
                b"LIMIT" if version.has_settings() => self.keys.settings.load(&call),
                b"RETURN" if version.has_receipts() => self.keys.return_elements(&call, &mut out),
                b"LEAVE" => {
                    self.keys.leave(&call);
                    out.ok();
                }
                b"AWAIT" => {
                    // As in Redis, the memory limit does not reject an already blocked command.
                    let has_waited = call.get(4).is_some_and(|mode| mode == b"1");
                    if let Some(mut next) = calls.next()
                        && (has_waited || admission.admits(&mut self.keys, next[0], &mut out))
                    {
                        self.keys.take_or_wait(&call, &mut next, &mut out);
                    }
                }
                b"EXEC" => {
                    let queued = calls.by_ref().take(transaction::len(&call)).collect();
                    let transaction = Transaction { exec: &call, queued };
                    transaction.execute(&mut self.keys, &mut admission, &mut out);
                }
                _ if !version.limits_each_command() => {
                    super::call(&mut self.keys, &mut call, &mut out);
                }
                _ if is_exhausted => replies.extend_from_slice(POSTPONED),
                name => {
                    if admission.admits(&mut self.keys, name, &mut out) {
                        call_metered(&mut self.keys, &mut call, &mut out);
                    }
                    if replies.get(begin) != Some(&b'-') {
                        self.keys.end_load_after(&call);
                    }
                    // A script can return this very error. Alter it, or the server would retry.
                    if replies[begin..] == *POSTPONED {
                        replies.insert(replies.len() - 2, b'.');
                    }
                }
            }
        }
    }

    /// Skips the calls that belong to a rejected call.
    fn skip<'a>(&mut self, call: Args<'_>, rest: &mut impl Iterator<Item = Vec<&'a [u8]>>) {
        match call[0] {
            b"EXEC" => rest.take(transaction::len(call)).for_each(drop),
            b"AWAIT" => {
                rest.next();
                self.keys.leave(call);
            }
            _ => {}
        }
    }

    /// Executes `REVISION minimum skipped`.
    fn raise_revision(&mut self, call: Args<'_>) {
        let number = |at: usize| call.get(at).and_then(|word| unsigned(word)).unwrap_or(0);
        self.keys.raise_revision(number(1), number(2));
    }
}

impl Admission<'_> {
    /// Evicts keys if necessary, and records the outcome for scripts. Returns `false` if memory is
    /// still full.
    pub(super) fn make_room(&mut self, keys: &mut Keyspace) -> bool {
        let has_room = keys.make_room(&mut self.evictor);
        keys.scripts.is_memory_full = !has_room || self.is_declared_full;
        has_room
    }

    /// Whether the memory limit lets a command run. If not, writes its reply.
    fn admits(&mut self, keys: &mut Keyspace, name: &[u8], out: &mut Replies<'_>) -> bool {
        let limit_bytes = keys.settings.limit_in_force_bytes();
        if limit_bytes == 0 || keys.weight_bytes() as u64 <= limit_bytes {
            keys.scripts.is_memory_full = self.is_declared_full;
            return true;
        }
        let spec = find_command(name).filter(|spec| needs_memory(spec));
        let is_rejected = spec.is_some_and(|spec| !self.make_room(keys) && spec.grows());
        if is_rejected {
            out.error(OUT_OF_MEMORY);
        }
        !is_rejected
    }
}

/// Whether a command can allocate memory, directly or through a script.
pub fn needs_memory(spec: &CommandSpec) -> bool {
    spec.grows() || spec.runs_scripts()
}

/// Executes a command and charges its work to the entry. Aborts the command at `spent_max`.
pub(super) fn call_metered(keys: &mut Keyspace, call: &mut [&[u8]], out: &mut Replies<'_>) {
    // A script restarts the meter for each of its commands, and adds its own steps. A meter without
    // a limit would skip charges.
    keys.meter.start(keys.scripts.spent_max.saturating_sub(keys.scripts.spent).min(u64::MAX - 1));
    let spent = keys.scripts.spent;
    super::call(keys, call, out);
    let steps = keys.meter.finish();
    keys.scripts.spent = keys.scripts.spent.max(spent.saturating_add(steps));
}
