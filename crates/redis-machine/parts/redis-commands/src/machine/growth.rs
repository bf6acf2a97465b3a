//! Growth bound: how much memory one command, script or transaction may add.
//!
//! Every node applies every entry, and again after a restart, so an entry that exhausts the memory
//! would stop the cluster for good. From cluster version 9 on, the weight of the keys may grow by
//! the *allowance*: the room below the memory limit plus a margin, but at most a cap that follows
//! `script-max-steps`. The replies may hold all keys once, and the allowance in addition.
//!
//! | what exceeds the bound | result |
//! |---|---|
//! | a command with [`Amplification::Unbounded`], or a script | `OOM`; it is rolled back |
//! | a transaction with a script or an amplifying command | `EXECABORT … OOM`; it is rolled back |
//! | a read, in a pipeline or in any other transaction | `OOM` as its reply |
//!
//! Any other write adds at most one string, or a multiple of its request. It needs no check and no
//! undo log.
//!
//! # Invariants
//!
//! - *Deterministic*: a bound depends only on replicated state, never on the memory of a node.

use super::keyspace::Keyspace;
use super::table::CommandSpec;
use super::{Args, Done, is_keyword};
use crate::Replies;

/// The margin is this fraction of the memory limit, but at least [`MARGIN_BYTES_MIN`], which
/// exceeds the weight of the largest string.
const MARGIN_DIVISOR: u64 = 4;
const MARGIN_BYTES_MIN: u64 = 64 << 20;

/// The cap is proportional to `script-max-steps`, but at least [`CAP_BYTES_MIN`].
const CAP_BYTES_PER_STEP: u64 = 10;
const CAP_BYTES_MIN: u64 = 500_000_000;

/// How much more memory than its request a write can need, for the keys or for its reply.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Amplification {
    None,
    /// Little enough for one command, but not for a transaction that repeats it.
    Bounded,
    /// As much as the keys that it reads, or more.
    Unbounded,
}

/// The bound of one command, script or transaction.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bound {
    allowance_bytes: u64,
    weight_bytes_max: u64,
    /// The greatest size of the replies, and of what one command allocates.
    pub(super) bytes_max: u64,
    /// The greatest length of the buffer of replies.
    replies_len_max: u64,
}

impl Bound {
    /// Whether the keys have outgrown the bound.
    pub(super) const fn is_exceeded_by(self, keys: &Keyspace) -> bool {
        keys.weight_bytes() as u64 > self.weight_bytes_max
    }

    /// How many more bytes the replies may take.
    pub(super) const fn reply_room_bytes(self, out: &Replies<'_>) -> u64 {
        self.replies_len_max.saturating_sub(out.len() as u64)
    }

    pub(super) fn error(self) -> String {
        format!(
            "OOM it needs more than {} bytes of additional memory. Nothing was changed: split it, \
             or raise maxmemory and script-max-steps",
            self.allowance_bytes
        )
    }
}

impl Keyspace {
    /// The bound of the running transaction, or else that of a command which begins now. Returns
    /// `None` under an earlier cluster version.
    pub(super) fn growth_bound(&self, out: &Replies<'_>) -> Option<Bound> {
        if self.transaction_bound.is_some() || !self.version().bounds_growth() {
            return self.transaction_bound;
        }

        let weight = self.weight_bytes() as u64;
        let cap = (self.settings.script_steps * CAP_BYTES_PER_STEP).max(CAP_BYTES_MIN);
        let allowance_bytes = match self.settings.limit_in_force_bytes() {
            0 => cap,
            limit => {
                let margin = (limit / MARGIN_DIVISOR).max(MARGIN_BYTES_MIN);
                limit.saturating_sub(weight).saturating_add(margin).min(cap)
            }
        };
        // The weight counts each byte of a value at least twice.
        let bytes_max = weight / 2 + allowance_bytes;
        Some(Bound {
            allowance_bytes,
            weight_bytes_max: weight + allowance_bytes,
            bytes_max,
            replies_len_max: out.len() as u64 + bytes_max,
        })
    }

    /// Runs a command within its bound, and rolls it back if it exceeds that. A read needs no undo
    /// log.
    pub(super) fn run_bounded(
        &mut self,
        is_write: bool,
        out: &mut Replies<'_>,
        run: impl FnOnce(&mut Self, &mut Replies<'_>) -> Done,
    ) -> Done {
        // A script checks its own commands, and is rolled back as a whole.
        let Some(bound) = self.growth_bound(out).filter(|_| !self.scripts.is_running) else {
            return run(self, out);
        };

        let begin = out.len();
        if is_write {
            self.begin_undoable();
        }
        self.meter.limit_bytes(bound.reply_room_bytes(out));
        let outcome = run(self, out);
        let is_exceeded = self.meter.lift_byte_limit()
            || bound.reply_room_bytes(out) == 0
            || is_write && bound.is_exceeded_by(self);
        if is_write {
            self.end_undoable(is_exceeded);
        }

        if !is_exceeded {
            return outcome;
        }
        self.scripts.has_overgrown = true;
        out.truncate(begin);
        out.error(&bound.error());
        Ok(())
    }
}

/// Whether a transaction with this call needs an undo log.
pub(super) fn amplifies(spec: &CommandSpec, call: Args<'_>) -> bool {
    // `SET … NX GET` returns the same old value each time.
    let returns_old_value =
        || spec.name == "SET" && call.iter().skip(3).any(|option| is_keyword(option, "GET"));
    spec.amplification != Amplification::None || returns_old_value()
}
