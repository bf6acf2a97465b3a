//! The eventual store: merge laws, regressions, random schedules, invalid input, recovery and cost.

mod allocations;
mod announcements;
mod anti_entropy;
mod harness;
mod invalid_input;
mod invariant_checker;
mod laws;
mod purges;
mod recovery;
mod regressions;
mod requests;
#[cfg(feature = "serde")]
mod serde;
