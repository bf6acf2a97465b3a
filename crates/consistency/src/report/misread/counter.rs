//! Diagnosis for counters: a read outside the range that the adds allow, or a decrease without a
//! negative add.

use alloc::{format, vec::Vec};

use super::{Misread, capitalized};
use crate::order::Arrange;
use crate::report::object::View;
use crate::{Completion, Function, Notation, OperationId, Value, Violation};

/// An answered read: its call, its return, its answer and its number.
type Read = (u64, u64, i128, OperationId);

/// Adds by the position of an event, each with the sums so far of the numbers below and above zero.
#[derive(Default)]
struct Sums(Vec<(u64, [i128; 2])>);

impl Sums {
    fn of(mut adds: Vec<(u64, i128)>) -> Self {
        adds.arrange_by_key(|(position, _)| *position);
        let (mut below, mut above) = (0_i128, 0_i128);
        let sums = adds.into_iter().map(|(position, number)| {
            below = below.saturating_add(number.min(0));
            above = above.saturating_add(number.max(0));
            (position, [below, above])
        });
        Self(sums.collect())
    }

    fn before(&self, position: u64) -> [i128; 2] {
        let count = self.0.partition_point(|(it, _)| *it < position);
        count.checked_sub(1).and_then(|last| self.0.get(last)).map_or([0, 0], |(_, sums)| *sums)
    }
}

pub(super) fn found<M: Notation>(
    view: &View<'_, M>,
    violation: &Violation<M::Key>,
    members: &[usize],
) -> Option<Misread> {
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
                let Value::Int(answer) = view.model.write_output(&operation.input, output).1 else {
                    return None;
                };
                reads.push((call, end, answer.into(), OperationId(id)));
            }
            _ => return None,
        }
    }
    let (called, returned) = (Sums::of(called), Sums::of(returned));
    reads.arrange_by_key(|(_, end, ..)| *end);
    reads.iter().find_map(|read| beyond(view, initial, read, &called, &returned)).or_else(|| {
        let [below, _] = called.before(u64::MAX);
        if below == 0 { back(view, &reads) } else { None }
    })
}

/// A read below the adds that had returned, or above those that were called.
fn beyond<M: Notation>(
    view: &View<'_, M>,
    initial: i128,
    (call, end, answer, id): &Read,
    called: &Sums,
    returned: &Sums,
) -> Option<Misread> {
    let [[open_below, open_above], [below, above]] = [called.before(*end), returned.before(*call)];
    let low = initial.saturating_add(above).saturating_add(open_below);
    let high = initial.saturating_add(below).saturating_add(open_above);
    if (low..=high).contains(answer) {
        return None;
    }
    let allowed = if low == high { format!("{low}") } else { format!("{low} to {high}") };
    let read = view.place(*id);
    let sentence = format!("{read} answered {answer}, and the adds until then allow {allowed}.");
    Some(Misread { sentence: capitalized(&sentence), operations: [*id].into() })
}

/// A read that answers less than one before it. `reads` are in the order of their returns.
fn back<M: Notation>(view: &View<'_, M>, reads: &[Read]) -> Option<Misread> {
    // In the order of the returns: the highest answer so far.
    let mut highest: Vec<&Read> = Vec::with_capacity(reads.len());
    for read in reads {
        let known = highest.last().copied().filter(|(_, _, answer, _)| *answer >= read.2);
        highest.push(known.unwrap_or(read));
    }
    reads.iter().find_map(|(call, _, answer, id)| {
        let before = reads.partition_point(|(_, end, ..)| end < call);
        let (_, _, known, earlier) = highest.get(before.checked_sub(1)?)?;
        (known > answer).then(|| {
            let [earlier_at, read] = [earlier, id].map(|id| view.place(*id));
            let sentence = format!(
                "{earlier_at} answered {known}, and {read}, called after it, {answer}; no add takes anything away."
            );
            let operations = [*earlier, *id].into();
            Misread { sentence: capitalized(&sentence), operations }
        })
    })
}
