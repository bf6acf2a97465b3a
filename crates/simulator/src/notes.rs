//! Notes: findings of a campaign that are printed with its report, but do not change its verdict.
//!
//! *Remarks* are printed too, but are no notes: users assert that a correct protocol has none of those.

use core::fmt;

use transport::NodeId;

use crate::timeline::duration;
use crate::{FaultCounts, FaultSet};

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Notes {
    /// The faults that the campaign should have injected.
    pub(crate) enabled: FaultSet,
    pub(crate) stalled_seed: Option<u64>,
    pub(crate) unanswered_seed: Option<u64>,
    pub(crate) nondeterministic_seed: Option<u64>,
    pub(crate) misaddressed: Option<Misaddressed>,
    /// The first seed in which a node is stuck, and that node.
    pub(crate) stuck_node: Option<(u64, NodeId)>,
    /// Whether the violation occurred long after the faults that may have caused it.
    pub(crate) has_late_violation: bool,
    /// Whether a run has passed the checks of `Campaign::eventually`.
    pub(crate) has_settled: bool,
    pub(crate) longest_pause_ns: u64,
    pub(crate) longest_partition_ns: u64,
    /// The sum of the trace hashes of all runs.
    pub(crate) hash: u64,
}

/// A message to a node that does not exist.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Misaddressed {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
}

impl Notes {
    #[cfg_attr(not(feature = "checker"), expect(dead_code, reason = "only campaigns have notes"))]
    pub(crate) fn merge(&mut self, other: &Self) {
        other.enabled.iter().for_each(|fault| self.enabled.insert(fault));
        self.stalled_seed = self.stalled_seed.or(other.stalled_seed);
        self.unanswered_seed = self.unanswered_seed.or(other.unanswered_seed);
        self.nondeterministic_seed = self.nondeterministic_seed.or(other.nondeterministic_seed);
        self.misaddressed = self.misaddressed.or(other.misaddressed);
        self.stuck_node = self.stuck_node.or(other.stuck_node);
        self.has_late_violation |= other.has_late_violation;
        self.has_settled |= other.has_settled;
        self.longest_pause_ns = self.longest_pause_ns.max(other.longest_pause_ns);
        self.longest_partition_ns = self.longest_partition_ns.max(other.longest_partition_ns);
        self.hash = self.hash.wrapping_add(other.hash);
    }

    /// The remarks on a campaign that found no violation.
    #[cfg_attr(not(feature = "checker"), expect(dead_code, reason = "only campaigns have notes"))]
    pub(crate) fn remarks(&self) -> impl Iterator<Item = String> {
        let longest = [("pause", self.longest_pause_ns), ("partition", self.longest_partition_ns)];
        let longest = longest.into_iter().filter(|(_, ns)| *ns > 0);
        let longest =
            Vec::from_iter(longest.map(|(it, ns)| format!("longest {it} {}", duration(ns))));
        let longest = (!longest.is_empty()).then(|| {
            format!(
                "{}: raise `Trial::chaos` unless faults outlast your timeouts",
                longest.join(", ")
            )
        });

        let stuck = self.stuck_node.map(|(seed, node)| {
            format!(
                "in seed {seed}, {node} neither executes nor rejects an operation after the faults. \
                 Add `Test::probe_each_node` to check that, and to minimize it"
            )
        });
        longest.into_iter().chain(stuck)
    }

    /// The text of each note, the most serious first.
    #[cfg_attr(not(feature = "checker"), expect(dead_code, reason = "only campaigns have notes"))]
    pub(crate) fn texts(&self, injected: &FaultCounts) -> Vec<String> {
        let stall = self.stalled_seed.map(|seed| {
            format!(
                "POSSIBLE LIVENESS BUG: in seed {seed}, an operation stalls at every node after \
                 the faults have ended. For your own protocol, `Campaign::test` gives the details"
            )
        });
        let unanswered = self.unanswered_seed.map(|seed| {
            format!(
                "POSSIBLE LIVENESS BUG: in seed {seed}, a request to the healed cluster got no \
                 response. Add `Test::require_responses` to check that, and to minimize it"
            )
        });
        let nondeterminism = self.nondeterministic_seed.map(|seed| {
            format!(
                "seed {seed} gave two different runs, so a failure may not reproduce. Usual causes \
                 of nondeterminism: iterating over a `HashMap` or `HashSet`, the system clock, \
                 randomness other than `Context::choose`, and state that outlives a run"
            )
        });
        let misaddressed = self.misaddressed.map(|message| message.to_string());

        let silent = FaultSet::from_iter(injected.silent(self.enabled));
        let silent = (!silent.is_empty()).then(|| format!("enabled, but never injected: {silent}"));
        [stall, unanswered, nondeterminism, misaddressed, silent].into_iter().flatten().collect()
    }
}

impl fmt::Display for Misaddressed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to } = self;
        write!(f, "messages from {from} to the unknown node {to} are dropped; IDs start at n0")
    }
}
