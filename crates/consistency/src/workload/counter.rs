//! Checkers for counters that need not be linearizable: `pn-counter` and Jepsen's `counter`.
//!
//! A history with keys has one counter for each key. A failed add does not count, and an
//! indeterminate one may or may not.

use alloc::{
    format,
    string::{String, ToString},
    vec,
    vec::Vec,
};

use super::{UntypedOperation, WorkloadReport};
use crate::Value;
use crate::history::{Completion, Function, OperationId, ProcessId};
use crate::indexed::IndexedMap;
use crate::order::Arrange;

/// The maximum number of disjoint ranges of sums. Beyond it, only the extremes are kept.
const RANGES_MAX: usize = 1 << 12;
/// The maximum number of ranges visited while computing the sums, which takes under a second.
const VISITS_MAX: usize = 1 << 24;
/// The maximum number of ranges listed in a violation.
const SHOWN_MAX: usize = 4;

/// The adds of one counter.
#[derive(Default)]
struct Adds {
    acknowledged: i128,
    /// The amounts of the indeterminate adds.
    indeterminate: Vec<i64>,
    /// The position at which the last add completed.
    last_end: u64,
    /// The process and the index of that add.
    last: Option<(ProcessId, usize)>,
    /// The position at which the last add of any other process completed.
    others_end: Option<u64>,
}

impl Adds {
    fn record_completion(&mut self, process: ProcessId, index: usize, end: u64) {
        if self.last.is_some_and(|(last, _)| last != process) {
            self.others_end = self.others_end.max(Some(end.min(self.last_end)));
        }
        if end >= self.last_end {
            self.last_end = end;
            self.last = Some((process, index));
        }
    }

    /// Whether a read follows the adds of its process by program order, and all others in time.
    fn precede_own(&self, read: &UntypedOperation, index: usize) -> bool {
        self.last.is_some_and(|(process, add)| process == read.process && add < index)
            && self.others_end < Some(read.call.position)
    }
}

/// Checks that the last read of each process returns the sum of all adds, if it was called after
/// they had all completed.
///
/// The rule of Maelstrom's `pn-counter` and `g-counter` (`workload/pn_counter.clj`). Maelstrom
/// marks these reads as final. Without such marks, the last operation of each process counts.
pub(super) fn last_reads(
    operations: &[UntypedOperation],
    finals: &[OperationId],
    keeps_ties: bool,
    found: &mut WorkloadReport,
) {
    let mut counters: IndexedMap<&Option<Value>, Adds> = IndexedMap::new();
    let mut last: IndexedMap<ProcessId, usize> = IndexedMap::new();
    for (index, operation) in operations.iter().enumerate() {
        last.insert(operation.process, index);
        let adds = counters.entry(&operation.input.key).or_default();
        let Some(number) = added(operation) else {
            continue;
        };

        let end = match &operation.completion {
            Completion::Ok { at, .. } => {
                adds.acknowledged = adds.acknowledged.saturating_add(number.into());
                Some(at)
            }
            Completion::Fail { at } => Some(at),
            Completion::Info { at } => {
                adds.indeterminate.push(number);
                at.as_ref()
            }
        };
        let end = end.unwrap_or(&operation.call).position;
        adds.record_completion(operation.process, index, end);
    }

    let mut sums: IndexedMap<&Option<Value>, Sums> = IndexedMap::new();
    if !finals.is_empty() {
        last.clear();
    }
    for index in last.into_values().chain(finals.iter().map(|id| id.0)) {
        let Some(operation) = operations.get(index) else {
            continue;
        };
        let key = &operation.input.key;
        let (Some(read), Some(adds)) = (value_read(operation), counters.get(key)) else {
            continue;
        };
        if operation.call.position <= adds.last_end
            && !(keeps_ties && adds.precede_own(operation, index))
        {
            continue;
        }

        let sums = sums.entry(key).or_insert_with(|| Sums::of(adds));
        let is_within = sums.contain(read);
        if is_within && !sums.are_exact {
            continue;
        }
        found.judged = found.judged.saturating_add(1);
        if !is_within {
            found.add("final-read", &[OperationId(index)], || {
                let process = operation.process;
                let allowed = sums.describe();
                format!("the last read of process {process} returned {read}, but the possible totals are {allowed}")
            });
        }
    }
}

/// Checks that each read includes at least the adds that returned before its call, and at most
/// those that were called before its return.
///
/// This is the rule of Jepsen's `checker/counter`, which supports only positive amounts. Here a
/// negative amount counts towards the opposite bound.
pub(super) fn bounds(
    operations: &[UntypedOperation],
    keeps_ties: bool,
    found: &mut WorkloadReport,
) {
    let mut moments: Vec<(u64, bool, usize)> =
        Vec::with_capacity(operations.len().saturating_mul(2));
    for (index, operation) in operations.iter().enumerate() {
        if matches!(operation.completion, Completion::Fail { .. }) {
            continue;
        }
        moments.push((operation.call.position, false, index));
        if let Completion::Ok { at, .. } = &operation.completion {
            moments.push((at.position, true, index));
        }
    }
    moments.arrange_by_key(|(position, is_end, _)| (*position, *is_end));

    let mut counters: IndexedMap<&Option<Value>, Totals> = IndexedMap::new();
    let mut processes: IndexedMap<(&Option<Value>, ProcessId), Totals> = IndexedMap::new();
    let mut reads: IndexedMap<usize, OpenRead> = IndexedMap::new();
    for (_, is_end, index) in moments {
        let Some(operation) = operations.get(index) else {
            continue;
        };
        let totals = counters.entry(&operation.input.key).or_default();
        let own = processes.entry((&operation.input.key, operation.process)).or_default();
        match (added(operation), is_end) {
            (Some(number), false) => {
                for totals in [totals].into_iter().chain(keeps_ties.then_some(own)) {
                    totals.called.add(number);
                    if operation.completion.output().is_some() {
                        totals.successful.add(number);
                    }
                }
            }
            (Some(number), true) => {
                totals.returned.add(number);
                if keeps_ties {
                    own.returned.add(number);
                }
            }
            // At equal timestamps, the positions of a read may overlap those of its process's adds.
            // These count by program order instead.
            (None, false) => {
                let before = totals.returned.replacing(own.returned, own.successful);
                reads.insert(index, OpenRead { before, own_called: own.called });
            }
            (None, true) => {
                let OpenRead { before, own_called } = reads.remove(&index).unwrap_or_default();
                let called = totals.called.replacing(own.called, own_called);
                let low = before.positive.saturating_add(called.negative);
                let high = called.positive.saturating_add(before.negative);

                let Some(read) = value_read(operation) else {
                    continue;
                };
                found.judged = found.judged.saturating_add(1);
                if !(low..=high).contains(&read) {
                    found.add("out-of-bounds", &[OperationId(index)], || {
                        let (process, allowed) = (operation.process, between(low, high));
                        format!(
                            "process {process} read {read}, but the possible totals are {allowed}"
                        )
                    });
                }
            }
        }
    }
}

/// The adds of one counter so far.
#[derive(Default)]
struct Totals {
    called: Sum,
    /// The adds invoked so far that succeed, now or later.
    successful: Sum,
    returned: Sum,
}

/// The add totals at the moment when a read was invoked.
#[derive(Default)]
struct OpenRead {
    /// The sum of the adds that the read must include.
    before: Sum,
    own_called: Sum,
}

#[derive(Clone, Copy, Default)]
struct Sum {
    positive: i128,
    negative: i128,
}

impl Sum {
    fn add(&mut self, number: i64) {
        let part = if number < 0 { &mut self.negative } else { &mut self.positive };
        *part = part.saturating_add(number.into());
    }

    const fn replacing(self, old: Self, new: Self) -> Self {
        Self {
            positive: self.positive - old.positive + new.positive,
            negative: self.negative - old.negative + new.negative,
        }
    }
}

fn added(operation: &UntypedOperation) -> Option<i64> {
    match (&operation.input.function, &operation.input.value) {
        (Function::Add, Value::Int(number)) => Some(*number),
        _ => None,
    }
}

/// The value that a read returned.
fn value_read(operation: &UntypedOperation) -> Option<i128> {
    match (&operation.input.function, operation.completion.output()) {
        (Function::Read, Some(Value::Int(number))) => Some((*number).into()),
        _ => None,
    }
}

/// The possible sums of all acknowledged adds and any subset of the indeterminate ones.
struct Sums {
    /// Ascending inclusive ranges, with gaps between them.
    ranges: Vec<(i128, i128)>,
    /// Whether every number in a range is such a sum.
    are_exact: bool,
}

impl Sums {
    fn of(adds: &Adds) -> Self {
        let mut ranges = vec![(adds.acknowledged, adds.acknowledged)];
        let mut visits = 0_usize;
        for number in adds.indeterminate.iter().map(|number| i128::from(*number)) {
            let moved = ranges.iter().map(|(low, high)| {
                let [low, high] = [low, high].map(|end| end.saturating_add(number));
                (low, high)
            });
            let moved: Vec<(i128, i128)> = moved.collect();
            ranges.extend(moved);
            ranges.sort_unstable();
            ranges.dedup_by(|next, last| {
                let joins = next.0 <= last.1.saturating_add(1);
                if joins {
                    last.1 = last.1.max(next.1);
                }
                joins
            });

            visits = visits.saturating_add(ranges.len());
            if ranges.len() > RANGES_MAX || visits > VISITS_MAX {
                return Self::between_extremes(adds);
            }
        }
        Self { ranges, are_exact: true }
    }

    fn between_extremes(adds: &Adds) -> Self {
        let mut indeterminate = Sum::default();
        adds.indeterminate.iter().for_each(|number| indeterminate.add(*number));
        let [low, high] = [indeterminate.negative, indeterminate.positive]
            .map(|sum| adds.acknowledged.saturating_add(sum));
        Self { ranges: vec![(low, high)], are_exact: false }
    }

    fn contain(&self, sum: i128) -> bool {
        let index = self.ranges.partition_point(|(_, high)| *high < sum);
        self.ranges.get(index).is_some_and(|(low, _)| *low <= sum)
    }

    fn describe(&self) -> String {
        let shown = self.ranges.iter().take(SHOWN_MAX);
        let mut parts: Vec<String> = shown.map(|(low, high)| between(*low, *high)).collect();
        if self.ranges.len() > SHOWN_MAX {
            parts.push("…".into());
        }
        parts.join(", ")
    }
}

fn between(low: i128, high: i128) -> String {
    if low == high { low.to_string() } else { format!("{low} to {high}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_sums_fall_back_to_bounds() {
        // Every subset of the powers of three has a different sum.
        let indeterminate: Vec<i64> = (0..20).map(|power| 3_i64.pow(power)).collect();
        let adds = Adds { acknowledged: 7, indeterminate, ..Adds::default() };
        let sums = Sums::of(&adds);
        assert!(!sums.are_exact);
        assert_eq!(sums.ranges, [(7, 7 + (3_i128.pow(20) - 1) / 2)]);
    }
}
