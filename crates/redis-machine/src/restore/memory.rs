//! Restore under a memory limit: a dry run decides whether the backup fits, and in which order to
//! send its requests.
//!
//! A cluster checks its limit before each command or transaction, so the last one can take it over
//! the limit, and its backup then exceeds the limit too. A restore reaches that state in the same
//! way: it defers the requests that would exceed the limit to one final transaction.
//!
//! | the backup | outcome |
//! |---|---|
//! | is within the limit | no request is deferred |
//! | exceeds it by at most a tenth, or by the weight (estimated memory usage) of one request | some are deferred |
//! | comes from a cluster whose limit was not higher | some are deferred |
//! | exceeds it otherwise, or the deferred requests exceed the size of a transaction | rejected |
//!
//! # Invariants
//!
//! - *No eviction, no `OOM`*: before each request, and before the transaction, the keys are within
//!   the limit.
//! - *Order*: after a deferred request, all further requests of its key are deferred.
//! - *Bounded*: the dry run holds one value and one transaction.

use super::key;
use super::oversized::STAGING;
use crate::{Calls, CallsBuilder, Command, Machine, Restore, VALUE_BYTES_MAX};

/// The size up to which another command is added to a transaction. The server allows 32 KiB more,
/// which is reserved for the caller.
const QUEUED_BYTES_MAX: usize = VALUE_BYTES_MAX + (32 << 10);
/// The maximum size of a log entry, minus room for eviction candidates.
const ENTRY_BYTES_MAX: usize = 15 << 20;
/// The time of the dry run. Streams store timestamps, so it must encode to as many bytes as a real
/// time.
const TIME_MS: u64 = 4_000_000_000_000;

/// Measures the memory that the requests of a [`Restore`] need, without sending them.
///
/// ```
/// use redis_machine::RestoreDryRun;
///
/// let plan = |limit_bytes| {
///     let mut run = RestoreDryRun::new(limit_bytes, b"the text of the marker");
///     for key in 0..100 {
///         run.read(&[b"SET", key.to_string().as_bytes(), &[0; 1_000]]);
///     }
///     run.finish()
/// };
/// let needed_bytes = plan(100_000).unwrap_err().needed_bytes;
/// assert_eq!(plan(needed_bytes).unwrap().deferred().count(), 0);
/// assert_eq!(plan(needed_bytes - 1).unwrap().deferred().count(), 1);
/// ```
#[derive(Debug)]
pub struct RestoreDryRun {
    limit_bytes: usize,
    /// The limit that the backup's own cluster had exceeded, if any.
    original_limit_bytes: Option<usize>,
    machine: Machine,
    key: Vec<u8>,
    is_key_deferred: bool,
    requests_len: u64,
    /// The weight after all requests so far, and after those that are not deferred.
    total_bytes: usize,
    sent_bytes: usize,
    peak_bytes: usize,
    heaviest_request_bytes: usize,
    /// `None` if the deferred requests do not fit into a transaction.
    deferred: Option<Deferred>,
}

#[derive(Debug, Default)]
struct Deferred {
    positions: Vec<u64>,
    calls: CallsBuilder,
}

/// The requests of a restore that must wait for its last transaction. By default there are none.
#[derive(Debug, Default)]
pub struct RestorePlan {
    /// In ascending order.
    positions: Vec<u64>,
    calls: Option<Calls>,
}

/// A backup does not fit under a memory limit.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct RestoreTooLarge {
    /// The smallest limit that the restore never exceeds.
    pub needed_bytes: usize,
}

impl RestoreDryRun {
    /// Creates a dry run for a cluster whose only key is [`Restore::MARKER`], with the value
    /// `marker`.
    #[must_use]
    pub fn new(limit_bytes: usize, marker: &[u8]) -> Self {
        let mut machine = Machine::newest();
        apply(&mut machine, &[b"SET", Restore::MARKER.as_bytes(), marker]);
        let marker_bytes = machine.weight_bytes();
        Self {
            limit_bytes,
            original_limit_bytes: None,
            machine,
            key: Vec::new(),
            is_key_deferred: false,
            requests_len: 0,
            total_bytes: marker_bytes,
            sent_bytes: marker_bytes,
            peak_bytes: marker_bytes,
            heaviest_request_bytes: 0,
            deferred: (marker_bytes <= limit_bytes).then(Deferred::default),
        }
    }

    /// Reads the next request that the restore would send.
    pub fn read(&mut self, request: &[&[u8]]) {
        let position = self.requests_len;
        self.requests_len += 1;
        let Some(key) = key(request) else {
            // Function libraries have no weight.
            self.original_limit_bytes = original_limit(request).or(self.original_limit_bytes);
            return;
        };

        // These requests assemble an oversized one, whose key they do not name.
        let is_staging = key == STAGING || request[0] == b"EVAL";
        if !is_staging && key != self.key {
            apply(&mut self.machine, &[b"DEL", &self.key]);
            key.clone_into(&mut self.key);
            self.is_key_deferred = false;
        }

        let growth_bytes = self.weigh(request);
        let sent_bytes = self.sent_bytes.saturating_add_signed(growth_bytes);
        self.is_key_deferred |= sent_bytes > self.limit_bytes;
        if !self.is_key_deferred {
            self.sent_bytes = sent_bytes;
        } else if is_staging {
            self.deferred = None;
        } else {
            self.deferred = self.deferred.take().and_then(|it| it.with(position, request));
        }
    }

    /// Ends the dry run.
    ///
    /// # Errors
    ///
    /// The backup exceeds the limit by more than a cluster would.
    pub fn finish(self) -> Result<RestorePlan, RestoreTooLarge> {
        let excess_bytes = self.total_bytes.saturating_sub(self.limit_bytes);
        let is_acceptable = excess_bytes <= self.heaviest_request_bytes.max(self.limit_bytes / 10)
            || self.original_limit_bytes.is_some_and(|original| original <= self.limit_bytes);

        match self.deferred {
            Some(Deferred { positions, mut calls }) if is_acceptable => {
                let calls = (!calls.is_empty()).then(|| calls.finish(2));
                Ok(RestorePlan { positions, calls })
            }
            _ => Err(RestoreTooLarge { needed_bytes: self.peak_bytes }),
        }
    }

    /// Executes a request, and returns the change in weight.
    fn weigh(&mut self, request: &[&[u8]]) -> isize {
        // A deadline has no weight, and whether it has passed depends on the cluster's clock.
        if request[0] == b"PEXPIREAT" {
            return 0;
        }
        let before_bytes = self.machine.weight_bytes();
        apply(&mut self.machine, request);
        let after_bytes = self.machine.weight_bytes();

        self.total_bytes = self.total_bytes + after_bytes - before_bytes;
        self.peak_bytes = self.peak_bytes.max(self.total_bytes);
        self.heaviest_request_bytes =
            self.heaviest_request_bytes.max(after_bytes.saturating_sub(before_bytes));
        after_bytes.wrapping_sub(before_bytes).cast_signed()
    }
}

impl Deferred {
    /// Adds a request. Returns `None` if the transaction would be too long.
    fn with(mut self, position: u64, request: &[&[u8]]) -> Option<Self> {
        let is_open = self.calls.bytes_len() <= QUEUED_BYTES_MAX;
        self.positions.push(position);
        self.calls.push(request.iter().copied());
        (is_open && self.calls.bytes_len() <= ENTRY_BYTES_MAX).then_some(self)
    }
}

impl RestorePlan {
    /// Returns `true` if the request at this zero-based position is deferred to the last
    /// transaction.
    #[must_use]
    pub fn defers(&self, position: u64) -> bool {
        self.positions.binary_search(&position).is_ok()
    }

    /// Iterates over the requests to send after all others, between `MULTI` and `EXEC`.
    pub fn deferred(&self) -> impl Iterator<Item = Vec<&[u8]>> {
        self.calls.iter().flat_map(Calls::iter)
    }
}

fn apply(machine: &mut Machine, request: &[&[u8]]) {
    let mut calls = CallsBuilder::default();
    calls.push(request.iter().copied());
    let command = Command { time_ms: TIME_MS, calls: calls.finish(2) };
    machine.apply(machine.applied().next(), &command, None);
}

/// Parses the memory limit that is recorded at the start of a full cluster's backup.
fn original_limit(request: &[&[u8]]) -> Option<usize> {
    let [b"PING", note] = request else { return None };
    let digits = str::from_utf8(note).ok()?.strip_prefix(redis_commands::internal::LIMIT_NOTE)?;
    digits.parse().ok()
}
