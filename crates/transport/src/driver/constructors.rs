//! The constructors of a driver.
//!
//! Rustdoc lists the methods of child modules first, in the order of their declarations. So these
//! come before those of `pump`, and both before the rest.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use super::{Driver, Now};
use crate::environment::{Choose, Gate, Seeded};
use crate::{Effects, NodeId, Process, Recover, Stored, Time};

impl<P: Recover> Driver<P> {
    /// Rebuilds the process of `node` from its durable records; a new node has none. See
    /// [`Recover::recover`] for their order, and [`new`](Self::new) for `seed`.
    ///
    /// # Errors
    ///
    /// The same as for [`Recover::recover`]. The configuration of another node is detected in the
    /// first step, as [`DriverError::ForeignConfig`](super::DriverError::ForeignConfig).
    pub fn recover(
        node: NodeId,
        config: &P::Config,
        records: Vec<Stored<P::Record>>,
        seed: u64,
    ) -> Result<Self, P::Error> {
        let (process, effects) = P::resume(config, records)?;
        Ok(Self::new(node, process, effects, seed))
    }
}

impl<P: Process> Driver<P> {
    /// Drives a process that has not started, with the outbox that [`Recover::resume`] returned.
    ///
    /// `seed` determines the random choices of the process, such as election timeouts and IDs. It is
    /// mixed with `node` and the latest token, so all nodes of a test can share one. A server takes
    /// it from the operating system, because a restart without a new record would repeat the
    /// choices.
    #[must_use]
    pub fn new(node: NodeId, process: P, effects: Effects<P>, seed: u64) -> Self {
        let durable_to = effects.last_token();
        // Nodes with equal choices would draw equal timeouts, and split every vote.
        let seed = mix(mix(seed, node.0.into()), durable_to.0);
        Self {
            node,
            process,
            effects,
            gate: Gate::resume(durable_to),
            ready: VecDeque::new(),
            choices: Seeded::new(seed),
            now: Now::from(Time::ZERO),
            stepped: 0,
            written_to: durable_to,
            sync_to: durable_to,
            is_started: false,
            is_disk_full: false,
            has_intact_log: false,
            was_full: false,
            dropped: 0,
            bytes_max: None,
            warnings: Vec::new(),
            unreachable: BTreeSet::new(),
            failure: None,
        }
    }
}

/// Derives a seed from `seed` and `value`. It scrambles `seed` first, or a seed that equals the
/// node's ID would cancel it.
fn mix(seed: u64, value: u64) -> u64 {
    Seeded::new(seed).choose(u64::MAX) ^ value
}
