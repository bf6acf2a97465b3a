//! Simulation settings: cluster size, normal latencies, fault plan and limits.

use serde::{Deserialize, Serialize};

use crate::{Delay, FaultPlan, SimulatorError};

/// Whether a link keeps the order of its messages.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Links {
    /// Messages arrive in order, as on a TCP connection. A message waits only for the earlier ones
    /// on its link: a slow message does not delay those that are sent after it arrives.
    #[default]
    Fifo,
    /// Each message has an independent delay, as with UDP.
    Reordering,
}

/// The settings of a run. With the same settings, configurations, workload, observer and tape, two
/// runs are identical.
///
/// ```
/// use simulator::{Delay, Settings};
/// let settings = Settings {
///     delay: Delay::Exponential { min_ns: 50_000, mean_ns: 200_000 },
///     ..Settings::new(5)
/// };
/// assert!(settings.check().is_ok());
/// assert!(Settings::new(0).check().is_err());
/// ```
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// The number of nodes, from 1 to [`Settings::NODES_MAX`]. Their IDs start at `NodeId(0)`.
    pub nodes: u32,
    /// Whether links preserve order in the absence of faults.
    pub links: Links,
    /// The latency of a message. Default: 0.1 to 1 ms, uniform.
    pub delay: Delay,
    /// The duration of an fsync. Default: 0.1 to 2 ms, uniform.
    pub sync: Delay,
    /// The faults of the chaos phase. Default: none.
    pub plan: FaultPlan,
    /// The duration of the chaos phase, in which faults are injected. By default it is 0, which
    /// leaves it to [the plan](FaultPlan::chaos_ns).
    pub chaos_ns: u64,
    /// The time after the chaos phase within which the workload must finish. Default: 60 s.
    pub progress_ns: u64,
    /// The number of events after which the run stops without a verdict. Default: 50 million.
    pub events_max: u64,
    /// The number of a node's effects that may wait for an fsync. Beyond it, messages to the node
    /// are dropped. Default: 65,536.
    pub gated_max: usize,
    /// The number of entries that the timeline keeps. Default: 200.
    pub timeline_max: usize,
    /// Whether the timeline also records every input and effect, which is slow. Default: `false`.
    pub is_traced: bool,
    /// Whether new nodes run the [founding handshake](transport::founding), as they do in production.
    /// By default the simulator vouches for each log until its disk is lost.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub runs_founding: bool,
}

impl Settings {
    /// The maximum number of nodes.
    pub const NODES_MAX: u32 = 1_024;

    /// The maximum duration of the chaos phase: one year.
    pub const CHAOS_MAX_NS: u64 = 365 * Delay::LONGEST_NS;

    /// Returns the defaults for `nodes` nodes: a healthy local network, and no faults.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        Self {
            nodes,
            links: Links::Fifo,
            delay: Delay::Uniform { min_ns: 100_000, max_ns: 1_000_000 },
            sync: Delay::Uniform { min_ns: 100_000, max_ns: 2_000_000 },
            plan: FaultPlan::none(),
            chaos_ns: 0,
            progress_ns: 60_000_000_000,
            events_max: 50_000_000,
            gated_max: 65_536,
            timeline_max: 200,
            is_traced: false,
            runs_founding: false,
        }
    }

    /// Validates the settings.
    ///
    /// # Errors
    ///
    /// [`SimulatorError::NoNodes`], [`SimulatorError::TooManyNodes`],
    /// [`SimulatorError::ChaosTooLong`],
    /// [`SimulatorError::BadDelay`] or [`SimulatorError::BadPlan`].
    pub fn check(&self) -> Result<(), SimulatorError> {
        if self.nodes == 0 {
            return Err(SimulatorError::NoNodes);
        }
        if self.nodes > Self::NODES_MAX {
            return Err(SimulatorError::TooManyNodes { nodes: self.nodes });
        }
        let chaos_ns = self.chaos_ns.max(self.plan.chaos_ns);
        if chaos_ns > Self::CHAOS_MAX_NS {
            return Err(SimulatorError::ChaosTooLong { chaos_ns });
        }
        self.delay.check()?;
        self.sync.check()?;
        self.plan.check()
    }
}
