//! Parameters of one simulated run: its size, faults and node limits.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use simulator::FaultPlan;

/// The longest phase of a short run. It leaves time for an election.
const SHORT_PHASE: Duration = Duration::from_millis(300);

/// The size of a run.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    /// The cluster size.
    pub nodes: u32,
    /// The number of concurrent clients.
    pub clients: u32,
    /// The total number of client operations during fault injection.
    pub operations: u64,
    /// See [`Setup::runs_founding`].
    pub runs_founding: bool,
    /// See [`Setup::is_short`].
    pub is_short: bool,
}

impl Case {
    /// The duration of a phase that takes `usual` unless the run is short.
    pub fn phase(&self, usual: Duration) -> Duration {
        if self.is_short { usual.min(SHORT_PHASE) } else { usual }
    }

    /// How many of the operations each client begins. The first clients take the remainder.
    pub fn shares(&self) -> impl Iterator<Item = u64> + use<> {
        let clients = u64::from(self.clients.max(1));
        let (each, rest) = (self.operations / clients, self.operations % clients);
        (0..clients).map(move |client| each + u64::from(client < rest))
    }

    /// A client's mean pause between two operations, if fault injection lasts for `chaos`.
    pub fn pause_ns(&self, chaos: Duration) -> u64 {
        let clients = u64::from(self.clients.max(1));
        nanos(self.phase(chaos)) / self.operations.div_ceil(clients).max(1)
    }
}

/// The faults of a run and the limits of its nodes.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Setup {
    /// The faults to inject. The system determines the duration of the chaos phase.
    pub plan: FaultPlan,
    /// The limits of the nodes, serialized by the system.
    pub limits: serde_json::Value,
    /// Whether every invariant is checked after every step, as in a minimized run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_thorough: bool,
    /// The life cycle that the run simulates instead of a fixed cluster, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub life_cycle: Option<simulator_lifecycle::Plan>,
    /// Whether records also pass through the runtime's write-ahead log, on a simulated disk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stores_log: bool,
    /// Whether the nodes run the founding handshake. A lost disk is then wiped, and not declared.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub runs_founding: bool,
    /// Whether the run has few operations and no faults, so that it needs little time to issue them
    /// and to settle.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_short: bool,
    /// Records a diagram of the run, without affecting it.
    #[serde(skip)]
    pub drawn: Option<Drawn>,
}

/// The part of a run that its diagram records.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Drawn {
    /// The maximum number of events in the diagram.
    pub moments_max: usize,
    /// The virtual time at which the diagram begins.
    pub from_ns: u64,
    /// Whether the diagram is for an HTML report, which also shows node states and chapters.
    pub is_report: bool,
}

impl Drawn {
    /// The limits for a text trace.
    pub const fn text(from_ms: u64) -> Self {
        Self { moments_max: 100_000, from_ns: from_ms.saturating_mul(1_000_000), is_report: false }
    }

    /// The limits for an HTML report, which a browser redraws at each step.
    pub const fn page(from_ms: u64) -> Self {
        Self { moments_max: 20_000, is_report: true, ..Self::text(from_ms) }
    }
}

/// Converts a duration to nanoseconds, saturating at `u64::MAX`.
pub fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
