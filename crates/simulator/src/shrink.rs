//! Shrinking: reduces a failing tape to a small one that violates the same invariant.
//!
//! This is delta debugging (Zeller, Hildebrandt: *Simplifying and isolating failure-inducing
//! input*, 2002) over the choices. It first works on each kind of choice separately, and zeroes all
//! of it or ever smaller parts. It then works on the whole tape: it truncates it, zeroes chunks,
//! removes chunks, and lowers the remaining values. Tapes are compared by their number of nonzero
//! choices, then the number of steps in their run, then their length, then their sum.

use serde::{Deserialize, Serialize};

use crate::lanes::{Lanes, Log};
use crate::{Choices, Outcome, Tape};

/// The most choices that one attempt of `close_gaps` removes.
const GAP_MAX: usize = 16;

/// The result of [`shrink`].
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Shrunk {
    /// The simplest choices found that still fail.
    pub choices: Choices,
    /// The run of these choices. Its timeline includes the clients' requests and responses.
    pub outcome: Outcome,
    /// The number of runs that shrinking took.
    pub runs: usize,
    /// The number of nonzero choices before shrinking.
    pub choices_before: usize,
    /// The number of nonzero choices after shrinking.
    pub choices_after: usize,
    /// The number of steps in the failing run before shrinking.
    pub events_before: u64,
    /// The number of steps in the failing run after shrinking.
    pub events_after: u64,
}

/// Minimizes the choices of a failing run, using at most `runs_max` runs.
///
/// `attempt` runs the simulation on a tape, and returns the outcome if it *still violates the same
/// invariant*. Returns `None` if `choices` themselves do not fail. Apart from the simulation, each
/// attempt takes time linear in the number of choices.
///
/// ```
/// # use simulator::*;
/// # let settings = Settings::new(1);
/// # struct Idle;
/// # impl simulator::transport::Process for Idle {
/// #     type Message = (); type Request = (); type Event = (); type Record = ();
/// #     fn step(&mut self, _: simulator::transport::Input<Self>, cx: &mut simulator::transport::Context<'_, Self>) {
/// #         if (0..100).map(|_| cx.choose(50)).filter(|&drawn| drawn == 7).count() > 0 { panic!("seven") }
/// #     }
/// #     fn deadline(&self) -> Option<simulator::transport::Time> { None }
/// # }
/// # impl simulator::transport::Recover for Idle {
/// #     type Config = (); type Error = std::convert::Infallible;
/// #     fn recover(_: &(), _: Vec<simulator::transport::Stored<()>>) -> Result<Self, Self::Error> { Ok(Idle) }
/// # }
/// # let again = |tape| run::<Idle, _, _>(&settings, &[()], &mut (), &mut (), tape);
/// # let failed = (0..100).map(|seed| again(Tape::seeded(seed)).unwrap()).find(|o| !o.holds()).unwrap();
/// let rule = failed.violation.clone().map(|violation| violation.rule);
/// let shrunk = shrink(&failed.choices, 500, |tape| {
///     let outcome = again(tape).ok()?;
///     (outcome.violation.as_ref().map(|violation| &violation.rule) == rule.as_ref()).then_some(outcome)
/// });
/// assert_eq!(shrunk.map(|shrunk| shrunk.choices_after), Some(1));
/// ```
pub fn shrink(
    choices: &Choices,
    runs_max: usize,
    attempt: impl FnMut(Tape) -> Option<Outcome>,
) -> Option<Shrunk> {
    let mut search = Search {
        attempt,
        best: choices.iter().collect(),
        outcome: None,
        runs: 0,
        runs_max: runs_max.max(1),
    };
    let log = Log::default();
    if !search.begin(Tape::logged(choices.clone(), None, Log::clone(&log)).with_clients()) {
        return None;
    }

    let choices_before = choices.nonzero();
    let events_before = search.outcome.as_ref()?.events;
    search.zero_lanes(Lanes::of(&log));

    loop {
        let before = search.best.clone();
        search.truncate();
        search.edit_chunks(Edit::Zero);
        search.edit_chunks(Edit::Remove);
        search.lower();
        search.close_gaps();
        if search.best == before || search.is_exhausted() {
            break;
        }
    }

    let outcome = search.outcome?;
    let choices: Choices = search.best.into_iter().collect();
    Some(Shrunk {
        choices_before,
        choices_after: choices.nonzero(),
        events_before,
        events_after: outcome.events,
        runs: search.runs,
        choices,
        outcome,
    })
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Edit {
    Zero,
    Remove,
}

struct Search<F> {
    attempt: F,
    best: Vec<u64>,
    outcome: Option<Outcome>,
    runs: usize,
    runs_max: usize,
}

impl<F: FnMut(Tape) -> Option<Outcome>> Search<F> {
    /// Runs the original tape, which only has to fail.
    fn begin(&mut self, tape: Tape) -> bool {
        self.runs += 1;
        let Some(outcome) = (self.attempt)(tape) else {
            return false;
        };

        // The choices that the run used may be fewer: it stops at the failure.
        let used = trimmed(outcome.choices.iter().collect());
        let all = trimmed(core::mem::take(&mut self.best));
        let is_all = used.is_empty() || size(&all, 0) < size(&used, 0);
        self.best = if is_all { all } else { used };
        self.outcome = Some(outcome);
        true
    }

    /// Keeps the candidate if it still fails and is simpler.
    fn retry(&mut self, candidate: Vec<u64>) -> bool {
        if self.is_exhausted() {
            return false;
        }

        self.runs += 1;
        let tape = Tape::replay(candidate.iter().copied().collect()).with_clients();
        let Some(outcome) = (self.attempt)(tape) else {
            return false;
        };

        // The choices that the run used may be simpler still: it stops at the failure.
        let used = trimmed(outcome.choices.iter().collect());
        let candidate = trimmed(candidate);
        let candidate =
            if used.is_empty() || size(&candidate, 0) < size(&used, 0) { candidate } else { used };

        if let Some(best) = &self.outcome
            && size(&candidate, outcome.events) >= size(&self.best, best.events)
        {
            return false;
        }
        self.best = candidate;
        self.outcome = Some(outcome);
        true
    }

    const fn is_exhausted(&self) -> bool {
        self.runs >= self.runs_max
    }

    /// Zeroes whole kinds of choices, and then ever smaller chunks of each kind. Delays are by far
    /// the most frequent choices, and few failures depend on them.
    fn zero_lanes(&mut self, mut lanes: Lanes) {
        for parts in [1, 2, 4, 8, 16] {
            for range in lanes.busiest() {
                for part in (0..parts).rev() {
                    let length = lanes.len_of(range);
                    let indexes = length * part / parts..length * (part + 1) / parts;
                    let Some(candidate) = lanes.without(range, indexes) else {
                        continue;
                    };
                    if self.is_exhausted() {
                        return;
                    }

                    let log = Log::default();
                    let tape = Tape::logged(Choices::new(), Some(candidate), Log::clone(&log));
                    if self.retry_lanes(tape.with_clients()) {
                        lanes = Lanes::of(&log);
                    }
                }
            }
        }
    }

    /// Keeps the run of this tape if it still fails and is simpler.
    fn retry_lanes(&mut self, tape: Tape) -> bool {
        self.runs += 1;
        let Some(outcome) = (self.attempt)(tape) else {
            return false;
        };

        let used = trimmed(outcome.choices.iter().collect());
        let events = self.outcome.as_ref().map_or(u64::MAX, |best| best.events);
        if used.is_empty() || size(&used, outcome.events) >= size(&self.best, events) {
            return false;
        }
        self.best = used;
        self.outcome = Some(outcome);
        true
    }

    /// Bisects for the shortest prefix that fails when zeros follow it.
    fn truncate(&mut self) {
        let (mut low, mut high) = (0, self.best.len());
        while low < high && !self.is_exhausted() {
            let middle = low.midpoint(high);
            if self.retry(self.best[..middle].to_vec()) {
                high = self.best.len().min(middle);
            } else {
                low = middle + 1;
            }
        }
    }

    fn edit_chunks(&mut self, edit: Edit) {
        let mut length = self.best.len().div_ceil(2);
        while length > 0 && !self.is_exhausted() {
            let mut end = self.best.len();
            while end > 0 && !self.is_exhausted() {
                let start = end.saturating_sub(length);
                let chunk = &self.best[start..end];

                // Remove a small chunk only if it has a nonzero choice.
                if chunk.iter().any(|&value| value != 0) {
                    let mut candidate = self.best.clone();
                    match edit {
                        Edit::Zero => candidate[start..end].fill(0),
                        Edit::Remove => drop(candidate.drain(start..end)),
                    }
                    self.retry(candidate);
                }

                end = start.min(self.best.len());
            }
            length = if length == 1 { 0 } else { length.div_ceil(2) };
        }
    }

    /// Removes the choices just before each nonzero one. An irrelevant operation spans a few choices
    /// at any offset, often all zero, so the chunks miss it.
    fn close_gaps(&mut self) {
        let mut end = 0;
        while end < self.best.len() && !self.is_exhausted() {
            let length_max = if self.best[end] == 0 { 0 } else { end.min(GAP_MAX) };
            let removed = (1..=length_max).rev().find(|length| {
                self.retry([&self.best[..end - length], &self.best[end..]].concat())
            });
            end = removed.map_or(end + 1, |length| end - length);
        }
    }

    /// Lowers each remaining value by bisection.
    fn lower(&mut self) {
        let mut index = 0;
        while index < self.best.len() && !self.is_exhausted() {
            let (mut low, mut high) = (0, self.best[index]);
            while low < high && !self.is_exhausted() {
                let middle = low.midpoint(high);
                let mut candidate = self.best.clone();
                candidate[index] = middle;
                if self.retry(candidate) {
                    high = middle;
                } else {
                    low = middle + 1;
                }

                if index >= self.best.len() {
                    return;
                }
            }
            index += 1;
        }
    }
}

fn trimmed(mut values: Vec<u64>) -> Vec<u64> {
    while values.last() == Some(&0) {
        values.pop();
    }
    values
}

/// The measures to minimise, the most important first.
fn size(values: &[u64], events: u64) -> (usize, u64, usize, u128) {
    let nonzero = values.iter().filter(|&&value| value != 0).count();
    let sum = values.iter().map(|&value| u128::from(value)).sum();
    (nonzero, events, values.len(), sum)
}
