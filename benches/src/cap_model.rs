//! Benchmarks of quorum and staleness analyses: CPU time per result, compared with `quoracle` where
//! it supports the case.

mod table;
pub use table::{Bar, Work, works};

mod page;
pub use page::Page;

mod lap;
pub use lap::{Answer, Done, ask};

mod input;

mod ours;

#[cfg(feature = "quoracle")]
mod peer;

use crate::Error;

/// Measures one case with one contender in this process, repeating it if it is short.
///
/// # Errors
///
/// [`Error::Refused`] if the contender or the case is unknown, or if the contender fails.
pub fn run(work: &str, contender: &str) -> Result<Done, Error> {
    match contender {
        table::OURS => ours::run(work),
        #[cfg(feature = "quoracle")]
        table::QUORACLE => peer::run(work),
        _ => Err(Error::Refused {
            contender: "the benchmark",
            why: format!("no contender {contender:?} in this build"),
        }),
    }
}

/// Wraps a contender's error message.
fn contender_error(contender: &'static str, why: impl ToString) -> Error {
    Error::Refused { contender, why: why.to_string() }
}
