//! Simulated system for the crate `clocks`: every kind of logical clock, and causal broadcast.
//!
//! | module | contents |
//! |---|---|
//! | `member` | the process, with its hybrid logical clock |
//! | `timestamps` | the other clocks of one event, and their comparison with happened-before |
//! | `broadcast` | causal broadcast with retransmission, state transfer and garbage collection |
//! | `clients` | the workload, and the rules that span several nodes |
//!
//! The expected results come from plain vectors of integers, without any code of that crate.

mod broadcast;
mod clients;
mod member;
mod timestamps;

use clocks::DriftPolicy;
use concord_harness::case::Case;
use concord_harness::limits::pick;
use concord_harness::system::{About, SeedRun, System};
use serde::{Deserialize, Serialize};
use simulator::Outcome;
use transport::NodeId;
use transport::environment::Choose;

use self::clients::Clients;
use self::member::{Config, Member};
use crate::error::TestbedError;

/// Nodes that exchange timestamps and broadcasts.
pub(crate) struct Clocks;

/// The node limits.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    /// How far a received hybrid timestamp may be ahead, if that is limited.
    ahead_max_ms: Option<u64>,
    /// Whether a timestamp beyond that is clamped, instead of rejected.
    clamps: bool,
    /// How far ahead a node reserves hybrid timestamps.
    reserve_ms: u64,
    /// The number of broadcasts that may wait for their dependencies.
    held_max: u32,
    /// The window of each delta stream.
    window_frames: u8,
    /// Whether a lagging node sometimes gets a state transfer instead of its missing messages.
    has_transfers: bool,
}

impl Limits {
    const fn policy(self) -> DriftPolicy {
        match self.ahead_max_ms {
            None => DriftPolicy::Off,
            Some(ahead_max_ms) if self.clamps => DriftPolicy::Clamp { ahead_max_ms },
            Some(ahead_max_ms) => DriftPolicy::Reject { ahead_max_ms },
        }
    }
}

impl System for Clocks {
    type Process = Member;
    type Limits = Limits;
    type Clients = Clients;
    type Invariants = ();

    const ABOUT: About = About {
        name: "clocks",
        what: "logical clocks of every kind, and causal broadcast",
        promise: "timestamps agree with happened-before; hybrid ones increase across restarts and clock jumps; each broadcast is delivered once, in causal order",
        checked: "each timestamp, sibling set, delivery and stable cut against plain vectors of integers",
        crates: &["clocks"],
        assumes: "",
        gives_up: None,
    };

    const SEEDS: u64 = 300;

    fn limits(choices: &mut impl Choose) -> Limits {
        Limits {
            ahead_max_ms: pick(choices, [None, Some(500), Some(2)]),
            clamps: choices.choose(2) == 1,
            reserve_ms: pick(choices, [1_000, 20, 1]),
            held_max: pick(choices, [64, 2, 0]),
            window_frames: pick(choices, [16, 3, 1]),
            has_transfers: choices.choose(2) == 1,
        }
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        Ok(Config { slot: id.0 as usize, slots: nodes.len(), limits: *limits })
    }

    fn players(case: &Case, limits: &Limits) -> (Clients, ()) {
        (Clients::new(case, Self::CHAOS, *limits), ())
    }

    fn verdict(outcome: Outcome, clients: Clients, (): ()) -> SeedRun {
        SeedRun::new(outcome, clients.tally, clients.situations)
    }
}
