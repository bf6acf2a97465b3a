//! The strong store: the papers' rules, regressions, limits, recovery, purges and storage loss.

mod harness;

mod allocations;
mod invalid_input;
mod limits;
mod log;
mod lost_disks;
mod paper;
mod purges;
mod regressions;
mod rejoin;
#[cfg(feature = "serde")]
mod serde;
