//! The strong store: the papers' rules, regressions, limits, recovery, purges and storage loss.

mod harness;

mod allocations;
mod invalid_input;
mod limits;
mod log;
mod lost_disks;
mod old_copies;
mod paper;
mod purges;
mod regressions;
mod rejoin;
mod repair;
#[cfg(feature = "serde")]
mod serde;
