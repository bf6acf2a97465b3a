//! Statistics of a node: the totals behind `INFO` and `/metrics`, and the warning about rejected
//! scripts and transactions.
//!
//! The totals count what this node executes: every log entry, and the reads that it serves. They
//! outlast the loading of a snapshot. Entries that the node replays from its own log after a
//! restart are neither counted nor logged again.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::Index;
use redis_commands::internal::CallCount;
use transport::{Context, Time, Warning};

use super::{Event, Node};
use crate::Machine;

/// The minimum interval between warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Counts since the node started.
#[derive(Clone, Debug, Default)]
pub(crate) struct Totals {
    pub(crate) hits: u64,
    pub(crate) misses: u64,
    pub(crate) evicted_keys: u64,
    pub(crate) expired_keys: u64,
    pub(crate) rejected_scripts: u64,
    pub(crate) rejected_transactions: u64,
    /// The commands that scripts have called, by name.
    pub(crate) script_calls: BTreeMap<&'static str, CallCount>,
}

#[cfg(feature = "server")]
impl Totals {
    /// The counts since an earlier copy was made.
    pub(crate) fn since(mut self, earlier: &Self) -> Self {
        self.hits -= earlier.hits;
        self.misses -= earlier.misses;
        self.evicted_keys -= earlier.evicted_keys;
        self.expired_keys -= earlier.expired_keys;
        self.rejected_scripts -= earlier.rejected_scripts;
        self.rejected_transactions -= earlier.rejected_transactions;
        self.script_calls.retain(|name, count| {
            let before = earlier.script_calls.get(name).copied().unwrap_or_default();
            count.calls -= before.calls;
            count.failed -= before.failed;
            count.calls > 0
        });
        self
    }
}

/// Moves the machine's counters into the totals.
#[derive(Debug)]
pub(super) struct Collector {
    pub(super) totals: Totals,
    /// Whether a client of this node runs `MONITOR`.
    pub(super) is_monitored: Cell<bool>,
    /// The end of the recovered log, until it is applied.
    replay_end: Option<Index>,
    next_warning: Time,
}

impl Collector {
    /// Creates a collector for a node whose recovered log ends at `last`.
    pub(super) fn new(last: Index) -> Self {
        Self {
            totals: Totals::default(),
            is_monitored: Cell::new(false),
            replay_end: (last > Index(0)).then_some(last),
            next_warning: Time::ZERO,
        }
    }

    /// Collects the machine's counters after a step. `applied` is the applied index after that
    /// step.
    pub(super) fn collect(
        &mut self,
        machine: &Machine,
        applied: Index,
        cx: &mut Context<'_, Node>,
    ) {
        let counted = machine.statistics();
        // Loading a snapshot replaces the machine.
        counted.trace_scripts(self.is_monitored.get());

        let (scripts, transactions) =
            (counted.rejected_scripts.take(), counted.rejected_transactions.take());
        let keys = [&counted.hits, &counted.misses, &counted.evicted_keys, &counted.expired_keys];
        let [hits, misses, evicted, expired] = keys.map(|counter| counter.take());
        if let Some(end) = self.replay_end {
            self.replay_end = (applied < end).then_some(end);
            counted.take_script_calls(|_, _| {});
            return;
        }

        let totals = &mut self.totals;
        totals.hits += hits;
        totals.misses += misses;
        totals.evicted_keys += evicted;
        totals.expired_keys += expired;
        totals.rejected_scripts += scripts;
        totals.rejected_transactions += transactions;

        let trace = counted.take_script_calls(|name, count| {
            let total = totals.script_calls.entry(name).or_default();
            total.calls += count.calls;
            total.failed += count.failed;
        });
        if let Some(calls) = trace {
            cx.emit_early(Event::ScriptCalls(calls));
        }

        if scripts + transactions > 0 && self.next_warning <= cx.now() {
            self.next_warning = cx.now() + WARNING_INTERVAL;
            let subject = if transactions > 0 { "transaction" } else { "script" };
            let budget = machine.settings().script_steps;
            let text = format!(
                "a {subject} exceeded a limit and was rolled back: script-max-steps is {budget}. Since this node started, \
                 {} scripts and {} transactions were rejected",
                totals.rejected_scripts, totals.rejected_transactions,
            );
            cx.warn(Warning::new("script-rejected", text));
        }
    }
}
