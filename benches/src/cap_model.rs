//! Benchmarks of quorum and staleness analyses: CPU time per result, compared with `quoracle` where
//! it supports the case.

mod table;
pub use table::{Work, works};

mod input;

mod ours;

#[cfg(feature = "quoracle")]
mod peer;

use crate::{Error, Round, Timed};

/// The figure that holds the computed load or probability.
const VALUE: &str = "value";

/// The relative tolerance within which two values are equal.
const TOLERANCE: f64 = 1e-6;

/// Measures one case with one contender in this process, repeating it if it is short.
///
/// # Errors
///
/// [`Error::Refused`] if the contender or the case is unknown, or if the contender fails.
pub fn run(work: &str, contender: &str) -> Result<Round, Error> {
    let (value, round) = match contender {
        table::OURS => ours::run(work),
        #[cfg(feature = "quoracle")]
        table::QUORACLE => peer::run(work),
        _ => Err(Error::Refused {
            contender: "the benchmark",
            why: format!("no contender {contender:?} in this build"),
        }),
    }?;
    Ok(round.with_figure(VALUE, value))
}

/// Checks that all contenders computed the same value in every round.
///
/// # Errors
///
/// [`Error::Differs`].
pub fn check_values(case: &str, timed: &[Timed]) -> Result<(), Error> {
    let mut first = None;
    for Timed { name, rounds, .. } in timed {
        for value in rounds.iter().map(|round| round.figures[VALUE]) {
            let first: f64 = *first.get_or_insert(value);
            if (value - first).abs() > TOLERANCE * value.abs().max(first.abs()) {
                return Err(Error::Differs { contender: name.clone(), case: case.to_owned() });
            }
        }
    }
    Ok(())
}

/// Wraps a contender's error message.
fn contender_error(contender: &'static str, why: impl ToString) -> Error {
    Error::Refused { contender, why: why.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_must_agree_within_the_tolerance() {
        let check = |peer_value| {
            let mut timed = [Timed::new("ours", &[1.0]), Timed::new("peer", &[1.0])];
            timed[0].set_figure(VALUE, 0.5);
            timed[1].set_figure(VALUE, peer_value);
            check_values("load", &timed).map_err(|error| error.to_string())
        };
        assert_eq!(check(0.500_000_4), Ok(()));
        assert_eq!(check(0.500_000_6), Err("peer computes a different result in load".into()));
    }
}
