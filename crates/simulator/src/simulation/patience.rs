//! How long a healed cluster may take before a liveness check fails.
//!
//! A correct protocol may have to wait for several timers of a minute. Only a run that is about to
//! fail waits that long, so patience costs little, except in the many runs of a minimization.

use std::time::Duration;

#[derive(Clone, Copy, Debug)]
pub(super) struct Patience {
    /// The limit of `progress`. The wait for a response is a little shorter.
    pub(super) limit: Duration,
    /// The number of pauses between the probes of an operation. They begin at 250 ms, and double.
    pub(super) stall_pauses: u32,
    /// The same for the probes of a node.
    pub(super) node_pauses: u32,
    /// Whether all three grow with the longest timer that a node has set.
    pub(super) waits_for_timers: bool,
}

impl Patience {
    /// Over four minutes for each check.
    pub(super) const FULL: Self = Self {
        limit: Duration::from_secs(256),
        stall_pauses: 10,
        node_pauses: 10,
        waits_for_timers: true,
    };

    /// A minute, and 2 s for a node. It may mistake a slow cluster for a stuck one.
    pub(super) const SHORT: Self = Self {
        limit: Duration::from_secs(60),
        stall_pauses: 8,
        node_pauses: 3,
        waits_for_timers: false,
    };
}
