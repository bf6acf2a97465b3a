//! Raft benchmarks: commits per CPU-second of a single-threaded cluster, and recovery from partial
//! partitions.
//!
//! Each library has an adapter module, and all run the same loop, [`drive`].
//!
//! To add a library, implement `Cluster` for it in a new file in `src/raft`. All libraries share
//! the measurement and the checks:
//!
//! ```
//! use benches::raft::{Load, Mode, contenders};
//!
//! let load = Load { nodes: 3, payload_bytes: 128, mode: Mode::Sync { batch: 64 }, proposals: 640, cuts_log: true };
//! for contender in contenders() {
//!     let sample = contender.run(&load)?;
//!     assert_eq!(sample.operations, 640);
//! }
//! # Ok::<(), benches::Error>(())
//! ```

mod cluster;
pub use cluster::{Cluster, Contender, Tally, drive};

mod graphs;
pub use graphs::{Survival, survivals};

mod idle;
pub use idle::IdleGroups;

mod load;
pub use load::{Load, Mode, PROPOSALS_PER_TICK, READS_PER_WRITE};

#[cfg(feature = "consensus")]
mod noraft;

mod raft_core;

#[cfg(feature = "consensus")]
mod raft_rs;

/// Returns the contenders in this build, ours first. Competitors need the feature `consensus`.
///
/// ```
/// let names: Vec<_> = benches::raft::contenders().iter().map(|c| c.name).collect();
/// assert_eq!(names.len() > 1, cfg!(feature = "consensus"));
/// ```
#[must_use]
pub fn contenders() -> Vec<Contender> {
    vec![
        Contender::of::<raft_core::RaftCore>(),
        #[cfg(feature = "consensus")]
        Contender::of::<noraft::Noraft>(),
        #[cfg(feature = "consensus")]
        Contender::of::<raft_rs::RaftRs>(),
    ]
}
