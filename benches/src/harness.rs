//! The timing harness: contenders in interleaved rounds, and their speed ratios.
//!
//! The speed of a shared machine drifts, so [`interleave`] runs contenders in the order A B A B.
//! Each ratio is computed within one round, and the median is reported. How a round is measured
//! depends on the length of an operation:
//!
//! | operation | one round |
//! |---|---|
//! | nanoseconds, such as a merge | a calibrated number of laps: [`time`] |
//! | a workload that counts its operations | one run: [`measure`](crate::measure) |
//! | a check or an analysis, which may not finish | a child process: `Isolation` |

mod child;
pub(crate) use child::{run_child, this_program};

#[cfg(feature = "suite")]
mod isolation;
#[cfg(feature = "suite")]
pub use isolation::Isolation;

mod laps;
pub use laps::{Contender, Effort, repeat, time, time_anew};

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Error, Sample, Spread};

/// Runs every contender once per round, for `rounds` rounds. `run` receives the contender's index.
/// A contender that returns [`Error::Unfinished`] is not run again.
///
/// # Errors
///
/// Any other error of a run, or [`Error::NoSamples`].
///
/// ```
/// use benches::{Round, interleave};
/// let timed = interleave(&["ours", "peer"], 3, |index| Ok(Round::new([2.0, 6.0][index])))?;
/// assert_eq!(timed[1].ratio(&timed[0]).unwrap().median, 3.0);
/// # Ok::<(), benches::Error>(())
/// ```
pub fn interleave(
    names: &[impl AsRef<str>],
    rounds: usize,
    mut run: impl FnMut(usize) -> Result<Round, Error>,
) -> Result<Vec<Timed>, Error> {
    if rounds == 0 {
        return Err(Error::NoSamples);
    }

    let start = |name: &str| Timed { rounds: Vec::with_capacity(rounds), ..Timed::new(name, &[]) };
    let mut all: Vec<Timed> = names.iter().map(|name| start(name.as_ref())).collect();
    for _ in 0..rounds {
        for (index, timed) in all.iter_mut().enumerate().filter(|(_, it)| it.failure.is_none()) {
            match run(index) {
                Ok(round) => timed.rounds.push(round),
                Err(Error::Unfinished { why }) => timed.failure = Some(why),
                Err(error) => return Err(error),
            }
        }
    }
    Ok(all)
}

/// The measurements of one contender in one case.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Timed {
    /// The name of the contender, with its version.
    pub name: String,
    /// The rounds that it finished.
    pub rounds: Vec<Round>,
    /// Why it did not finish the next round.
    pub failure: Option<String>,
}

impl Timed {
    /// Creates a contender's measurements from the nanoseconds per operation of each round.
    #[must_use]
    pub fn new(name: &str, ns: &[f64]) -> Self {
        let rounds = ns.iter().copied().map(Round::new).collect();
        Self { name: name.to_owned(), rounds, failure: None }
    }

    /// Sets a figure that is the same in every round.
    pub fn set_figure(&mut self, name: &str, value: f64) {
        for round in &mut self.rounds {
            round.figures.insert(name.to_owned(), value);
        }
    }

    /// The nanoseconds per operation over the rounds, if any finished.
    #[must_use]
    pub fn spread(&self) -> Option<Spread> {
        Spread::of(&Vec::from_iter(self.rounds.iter().map(|round| round.ns)))
    }

    /// The median nanoseconds per operation, or NaN if no round finished.
    #[must_use]
    pub fn median(&self) -> f64 {
        self.spread().map_or(f64::NAN, |spread| spread.median)
    }

    /// This contender's time divided by ours, in each round that both finished.
    #[must_use]
    pub fn ratio(&self, ours: &Self) -> Option<Spread> {
        let rounds = self.rounds.iter().zip(&ours.rounds);
        Spread::of(&Vec::from_iter(rounds.map(|(theirs, ours)| theirs.ns / ours.ns)))
    }

    /// The median of a figure, if any round has it.
    #[must_use]
    pub fn figure(&self, name: &str) -> Option<f64> {
        let values = self.rounds.iter().filter_map(|round| round.figures.get(name).copied());
        Some(Spread::of(&Vec::from_iter(values))?.median)
    }
}

/// One contender's measurement in one round.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Round {
    /// CPU nanoseconds per operation.
    pub ns: f64,
    /// Other quantities, by the names that `report/row.rs` defines.
    pub figures: BTreeMap<String, f64>,
    /// What the contender concluded, such as a checker's verdict.
    pub result: Option<String>,
}

impl Round {
    /// Creates a round that has only a time.
    #[must_use]
    pub const fn new(ns: f64) -> Self {
        Self { ns, figures: BTreeMap::new(), result: None }
    }

    /// Adds a figure, unless it is `None`.
    #[must_use]
    pub fn with_figure(mut self, name: &str, value: impl Into<Option<f64>>) -> Self {
        self.figures.extend(value.into().map(|value| (name.to_owned(), value)));
        self
    }
}

impl From<Sample> for Round {
    fn from(Sample { operations, messages, usage }: Sample) -> Self {
        let per_operation = |count: u64| count as f64 / operations.max(1) as f64;
        let if_counted = |count| cfg!(feature = "counted").then(|| per_operation(count));
        let ns = per_operation(usage.cpu_ns.max(1));
        Self::new(ns)
            .with_figure("rate", 1e9 / ns)
            .with_figure("messages", per_operation(messages))
            .with_figure("allocations", if_counted(usage.allocations))
            .with_figure("allocated_bytes", if_counted(usage.bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Usage;

    #[test]
    fn contenders_alternate_until_one_does_not_finish() {
        let mut order = Vec::new();
        let timed = interleave(&["a", "b"], 4, |index| {
            order.push(index);
            match order.len() {
                4 => Err(Error::Unfinished { why: "timeout".to_owned() }),
                _ => Ok(Round::new(1.0)),
            }
        });

        let timed = timed.unwrap();
        assert_eq!(order, [0, 1, 0, 1, 0, 0]);
        assert_eq!(timed[0], Timed::new("a", &[1.0; 4]));
        assert_eq!(timed[1], Timed { failure: Some("timeout".into()), ..Timed::new("b", &[1.0]) });
    }

    #[test]
    fn other_errors_end_the_measurement() {
        assert_eq!(interleave(&["a"], 1, |_| Err(Error::Closed)), Err(Error::Closed));
        assert_eq!(interleave(&["a"], 0, |_| Ok(Round::new(1.0))), Err(Error::NoSamples));
    }

    #[test]
    fn ratio_is_computed_within_each_round() {
        // The ratio of the medians would be 3.
        let ours = Timed::new("ours", &[1.0, 10.0, 100.0]);
        let peer = Timed::new("peer", &[2.0, 30.0, 200.0]);
        assert_eq!(peer.ratio(&ours), Some(Spread { median: 2.0, min: 2.0, max: 3.0 }));
        assert_eq!(Timed::new("unfinished", &[]).ratio(&ours), None);
    }

    #[test]
    fn sample_is_divided_by_its_operations() {
        let usage = Usage { cpu_ns: 2_000, allocations: 8, bytes: 64 };
        let round = Round::from(Sample { operations: 4, messages: 10, usage });
        assert_eq!(round.ns, 500.0);
        assert_eq!(round.figures["rate"], 2e6);
        assert_eq!(round.figures["messages"], 2.5);
        assert_eq!(round.figures.get("allocations"), cfg!(feature = "counted").then_some(&2.0));
    }
}
