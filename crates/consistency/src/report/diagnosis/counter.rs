//! Diagnosis for counters: a read outside the range that the adds allow, or a decrease without a
//! negative add.

use alloc::{format, vec::Vec};

use super::{Diagnosis, capitalized};
use crate::Value;
use crate::history::{Completion, Function, OperationId};
use crate::model::Notation;
use crate::order::Arrange;
use crate::report::object::View;
use crate::verdict::Violation;

/// A completed read: its call position, return position, value and ID.
type Read = (u64, u64, i128, OperationId);

/// Prefix sums of the negative and the positive adds, by event position.
#[derive(Default)]
struct Sums(Vec<(u64, [i128; 2])>);

impl Sums {
    fn of(mut adds: Vec<(u64, i128)>) -> Self {
        adds.arrange_by_key(|(position, _)| *position);
        let (mut negative, mut positive) = (0_i128, 0_i128);
        let sums = adds.into_iter().map(|(position, number)| {
            negative = negative.saturating_add(number.min(0));
            positive = positive.saturating_add(number.max(0));
            (position, [negative, positive])
        });
        Self(sums.collect())
    }

    fn before(&self, position: u64) -> [i128; 2] {
        let count = self.0.partition_point(|(it, _)| *it < position);
        count.checked_sub(1).and_then(|last| self.0.get(last)).map_or([0, 0], |(_, sums)| *sums)
    }
}

pub(super) fn diagnose<M: Notation>(
    view: &View<'_, M>,
    violation: &Violation<M::Key>,
    members: &[usize],
) -> Option<Diagnosis> {
    let initial = view.model.write_state(&view.model.initial(&violation.key));
    let initial: i128 = initial.parse().ok()?;

    let (mut called, mut returned, mut reads) = (Vec::new(), Vec::new(), Vec::<Read>::new());
    for id in members.iter().copied() {
        let operation = view.history.operation(id)?;
        let (call, end) = (operation.call.position, operation.return_position());
        match (view.model.write_call(&operation.input), &operation.completion) {
            (_, Completion::Fail { .. }) | ((Function::Read, ..), Completion::Info { .. }) => {}
            ((Function::Add, _, Value::Int(number)), completion) => {
                called.push((call, number.into()));
                if matches!(completion, Completion::Ok { .. }) {
                    returned.push((end, number.into()));
                }
            }
            ((Function::Read, ..), Completion::Ok { output, .. }) => {
                let Value::Int(value) = view.model.write_output(&operation.input, output).1 else {
                    return None;
                };
                reads.push((call, end, value.into(), OperationId(id)));
            }
            _ => return None,
        }
    }

    let (called, returned) = (Sums::of(called), Sums::of(returned));
    reads.arrange_by_key(|(_, end, ..)| *end);
    reads.iter().find_map(|read| out_of_range(view, initial, read, &called, &returned)).or_else(
        || {
            let [negative, _] = called.before(u64::MAX);
            if negative == 0 { decreasing_read(view, &reads) } else { None }
        },
    )
}

/// Diagnoses a read outside the range that the completed and pending adds allow.
fn out_of_range<M: Notation>(
    view: &View<'_, M>,
    initial: i128,
    (call, end, value, id): &Read,
    called: &Sums,
    returned: &Sums,
) -> Option<Diagnosis> {
    let [[called_negative, called_positive], [negative, positive]] =
        [called.before(*end), returned.before(*call)];
    let low = initial.saturating_add(positive).saturating_add(called_negative);
    let high = initial.saturating_add(negative).saturating_add(called_positive);
    if (low..=high).contains(value) {
        return None;
    }

    let allowed = if low == high { format!("{low}") } else { format!("{low} to {high}") };
    let read = view.location(*id);
    let sentence =
        format!("{read} returned {value}, but the adds until then allow only {allowed}.");
    Some(Diagnosis { sentence: capitalized(&sentence), operations: [*id].into() })
}

/// Finds a read that returns less than an earlier one. `reads` must be in return order.
fn decreasing_read<M: Notation>(view: &View<'_, M>, reads: &[Read]) -> Option<Diagnosis> {
    // The running maximum, in return order.
    let mut highest: Vec<&Read> = Vec::with_capacity(reads.len());
    for read in reads {
        let known = highest.last().copied().filter(|(_, _, value, _)| *value >= read.2);
        highest.push(known.unwrap_or(read));
    }

    reads.iter().find_map(|(call, _, value, id)| {
        let before = reads.partition_point(|(_, end, ..)| end < call);
        let (_, _, known, earlier) = highest.get(before.checked_sub(1)?)?;
        (known > value).then(|| {
            let [earlier_at, read] = [earlier, id].map(|id| view.location(*id));
            let sentence = format!(
                "{earlier_at} returned {known}, and {read}, called after it, returned {value}; no add is negative."
            );
            let operations = [*earlier, *id].into();
            Diagnosis { sentence: capitalized(&sentence), operations }
        })
    })
}
