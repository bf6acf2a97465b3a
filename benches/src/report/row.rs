//! The result row of every benchmark, which is also its JSON schema.
//!
//! Every benchmark has the same fields, and one that does not apply is `null`. In each case, our
//! row comes first. Besides the fields of [`Row`], a JSON object has `bench`, the name of the
//! benchmark. In `merge` and `clocks`, its `kernel` is the SIMD kernel of our dense clocks. An
//! operation of `consistency` is a whole check.
//!
//! | benchmark | `figures` |
//! |---|---|
//! | `merge`, `clocks`, `crdt` | `allocations` per operation, `cycles_per_entry`, `bytes` of a message or of an entry in memory, and `summary_bytes` of a request for a lost delta |
//! | `raft`, `simulator` | `rate` (operations per CPU second); per operation, `messages`, `allocations` and `allocated_bytes` |
//! | `raft --graphs` | `graphs`, `graphs_survived`; in election timeouts, `recovery_median` and `recovery_max` |
//! | `consistency` | `items` (operations, steps, transactions or bytes of the input), `rate` (items per CPU second), `peak_mib` |
//! | `cap-model` | `value` (the computed load or probability), `laps` (repetitions per round) |
//! | `serve` | `throughput` (operations per second), `median_ms` and `p99_ms` of the latency, `log_bytes` of the leader per operation |
//! | `state` | `mb`, `seconds` or `factor` |
//!
//! Allocation counts cover the measuring thread.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::{Spread, Timed};

/// The result of one contender in one case. A field that does not apply is `None`.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Row {
    /// The workload.
    pub case: String,
    /// The number of slots, actors, keys or nodes, if the case has several sizes.
    pub size: Option<usize>,
    /// The name of the contender, with its version.
    pub contender: String,
    /// The number of timed rounds that the contender finished.
    pub rounds: usize,
    /// CPU nanoseconds per operation.
    pub ns: Option<Spread>,
    /// A peer's time divided by ours, within each round. Above 1, we are faster.
    pub ratio: Option<Spread>,
    /// Other quantities, by the names in the module's header. Each is a median over the rounds.
    pub figures: BTreeMap<String, f64>,
    /// What the contender concluded, such as a checker's verdict.
    pub result: Option<String>,
    /// Why the contender did not finish all rounds.
    pub failure: Option<String>,
}

impl Row {
    /// Creates a row without times.
    #[must_use]
    pub fn new(case: &str, size: Option<usize>, contender: &str) -> Self {
        Self { case: case.to_owned(), size, contender: contender.to_owned(), ..Self::default() }
    }

    /// Creates a row for each contender. The first is ours, and the others are compared with it.
    ///
    /// ```
    /// use benches::{Row, Timed};
    /// let timed = [Timed::new("ours", &[2.0]), Timed::new("peer", &[6.0])];
    /// let rows = Row::compare("merge", Some(64), &timed);
    /// assert_eq!((rows[0].ratio, rows[1].ratio.unwrap().median), (None, 3.0));
    /// ```
    #[must_use]
    pub fn compare<'a>(
        case: &str,
        size: Option<usize>,
        timed: impl IntoIterator<Item = &'a Timed>,
    ) -> Vec<Self> {
        let mut timed = timed.into_iter();
        let Some(ours) = timed.next() else { return Vec::new() };
        let mut rows = vec![Self::timed(case, size, ours)];
        rows.extend(
            timed.map(|peer| Self { ratio: peer.ratio(ours), ..Self::timed(case, size, peer) }),
        );
        rows
    }

    /// Adds a figure, unless it is `None`.
    #[must_use]
    pub fn with_figure(mut self, name: &str, value: impl Into<Option<f64>>) -> Self {
        self.figures.extend(value.into().map(|value| (name.to_owned(), value)));
        self
    }

    fn timed(case: &str, size: Option<usize>, timed: &Timed) -> Self {
        let first = timed.rounds.first();
        let row = Self {
            rounds: timed.rounds.len(),
            ns: timed.spread(),
            result: first.and_then(|round| round.result.clone()),
            failure: timed.failure.clone(),
            ..Self::new(case, size, &timed.name)
        };
        let names = first.into_iter().flat_map(|round| round.figures.keys());
        names.fold(row, |row, name| row.with_figure(name, timed.figure(name)))
    }
}
