//! The eventual store: merge laws, regressions, random schedules, invalid input, recovery and cost.

mod allocations;
mod compare;
mod hostile;
mod laws;
mod ledger;
mod purges;
mod recovery;
mod requests;
#[cfg(feature = "serde")]
mod serde;
mod traps;
mod world;
