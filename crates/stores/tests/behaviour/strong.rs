//! The strong store: the papers' rules, regressions, limits, recovery, purges and storage loss.

mod world;

mod allocations;
mod hostile;
mod limits;
mod log;
mod lost_disks;
mod paper;
mod purges;
mod rejoin;
#[cfg(feature = "serde")]
mod serde;
mod traps;
