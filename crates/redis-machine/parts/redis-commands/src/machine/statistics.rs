//! Counters for `INFO` and `/metrics`, and a trace of script calls for `MONITOR`. They are local to
//! one node and not replicated. The node collects them after each step.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

use crate::{Calls, CallsBuilder};

/// The size limit of the `MONITOR` trace of one step.
const TRACE_BYTES_MAX: usize = 1 << 20;
/// The length at which `MONITOR` truncates an argument of a call from a script.
pub const TRACED_ARGUMENT_BYTES_MAX: usize = 1 << 10;

/// The counters of this node's machine since they were last collected.
#[derive(Clone, Debug, Default)]
pub struct Statistics {
    pub hits: Counter,
    pub misses: Counter,
    pub evicted_keys: Counter,
    pub expired_keys: Counter,
    pub rejected_scripts: Counter,
    pub rejected_transactions: Counter,
    script_calls: ScriptCalls,
}

/// How often scripts have called one command.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct CallCount {
    /// The number of calls.
    pub calls: u64,
    /// The number of calls that replied with an error.
    pub failed: u64,
}

#[derive(Debug, Default)]
struct ScriptCalls {
    /// Avoids taking the lock in steps that ran no script.
    is_pending: AtomicBool,
    is_traced: AtomicBool,
    pending: Mutex<(Vec<(&'static str, CallCount)>, CallsBuilder)>,
}

/// A cloned machine starts with no recorded calls.
impl Clone for ScriptCalls {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Statistics {
    /// Counts a command that a script has called, under its name in the command table.
    pub(crate) fn note_script_call(&mut self, name: &'static str, call: &[&[u8]], is_error: bool) {
        let ScriptCalls { is_pending, is_traced, pending } = &mut self.script_calls;
        let (counts, trace) = pending.get_mut().unwrap_or_else(PoisonError::into_inner);
        *is_pending.get_mut() = true;
        let at = counts.iter().position(|(known, _)| *known == name).unwrap_or_else(|| {
            counts.push((name, CallCount::default()));
            counts.len() - 1
        });
        counts[at].1.calls += 1;
        counts[at].1.failed += u64::from(is_error);
        if *is_traced.get_mut() && trace.bytes_len() < TRACE_BYTES_MAX {
            trace.push(call.iter().map(|word| &word[..word.len().min(TRACED_ARGUMENT_BYTES_MAX)]));
        }
    }

    /// Sets whether the arguments of script calls are recorded too.
    pub fn trace_scripts(&self, is_traced: bool) {
        self.script_calls.is_traced.store(is_traced, Relaxed);
    }

    /// Passes the count of each command that scripts have called to `add`, and returns the calls
    /// that were traced.
    pub fn take_script_calls(&self, mut add: impl FnMut(&'static str, CallCount)) -> Option<Calls> {
        let ScriptCalls { is_pending, pending, .. } = &self.script_calls;
        if !is_pending.load(Relaxed) {
            return None;
        }
        is_pending.store(false, Relaxed);
        let (counts, trace) = &mut *pending.lock().unwrap_or_else(PoisonError::into_inner);
        counts.drain(..).for_each(|(name, count)| add(name, count));
        (!trace.is_empty()).then(|| trace.finish(2))
    }
}

/// A counter that read commands can increment through a shared reference.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Clone for Counter {
    fn clone(&self) -> Self {
        Self(self.get().into())
    }
}

impl Counter {
    pub fn add(&self, count: u64) {
        self.0.store(self.get().wrapping_add(count), Relaxed);
    }

    /// Returns the count, and sets it to zero.
    pub fn take(&self) -> u64 {
        let count = self.get();
        self.0.store(0, Relaxed);
        count
    }

    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}
