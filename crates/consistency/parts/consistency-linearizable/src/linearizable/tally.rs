//! Heuristic checkers for counters and banks, whose updates add to integers ([`Model::tally`]).
//!
//! Their updates commute, so the general search would visit every subset of the open ones. Two
//! incomplete checks run first: [`beam`] looks for a linearization, and [`bounds`] for a read that
//! no subset of the updates explains. If neither decides, the general search runs.

mod beam;
mod bounds;
mod increments;

use alloc::{boxed::Box, vec::Vec};

use super::{
    Limits, UnknownReason, Violation, attempt::Shrinker, fast::Decision, partition::Partition,
};
use crate::order::Arrange;
use crate::{Model, OperationId, Tally};
use beam::{Beam, Progress};
use increments::{Bound, Effect, Increments, Item, MAGNITUDE_MAX};

/// How many times the beam is widened at the same level before the beam search gives up.
const RETRIES_MAX: u32 = 4;
/// Step budget of the general search when the beam is stuck. If it suffices, the violation has a
/// minimal core.
const SEARCH_STEPS: u64 = 200_000;
/// The maximum number of vector entries, and of bounds per operation. Together with
/// [`MAGNITUDE_MAX`], it keeps sums of distances within 64 bits.
const ENTRIES_MAX: usize = 1 << 12;

/// Runs the general search with a step budget.
pub(super) type Fallback<'a, K> = dyn FnMut(u64, &mut dyn FnMut() -> bool) -> Decision<K> + 'a;

/// Runs the heuristics. Returns `None` if they do not apply or are inconclusive.
pub(super) fn decide<M: Model>(
    model: &M,
    partition: &Partition<'_, M>,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
    search: &mut Fallback<'_, M::Key>,
) -> Option<Decision<M::Key>> {
    let increments = to_increments(model, partition)?;
    if !keep_going() {
        return Some(Decision::Unknown(UnknownReason::Interrupted));
    }

    let mut beam = Beam::new(&increments);
    let mut steps = Some(SEARCH_STEPS.min(limits.shrink_steps_max));
    loop {
        let suspects = match beam.run(limits, keep_going) {
            Ok(Progress::Order(order)) => {
                let ids = order.into_iter().map(|item| OperationId(increments.items[item].id));
                return Some(Decision::Holds(ids.collect()));
            }
            Ok(Progress::Stuck(suspects)) => suspects,
            Err(UnknownReason::MemoryBound) => return None,
            Err(reason) => return Some(Decision::Unknown(reason)),
        };

        let core = suspects.into_iter().find_map(|suspect| bounds::refute(&increments, suspect));
        let retries = beam.widen();
        if let Some(steps) = steps.take_if(|_| core.is_some() || retries > 2) {
            match search(steps, keep_going) {
                Decision::Unknown(reason)
                    if core.is_some() || reason != UnknownReason::Interrupted => {}
                decision => return Some(decision),
            }
        }

        if let Some(core) = core {
            return Some(Decision::Violated(Box::new(violation(model, partition, limits, &core))));
        }
        if retries > RETRIES_MAX {
            return None;
        }
    }
}

/// Converts the operations to increments, keeping the indices of the completed ones. Returns `None`
/// if [`Model::tally`] does not describe an operation, or the numbers are too large.
fn to_increments<M: Model>(model: &M, partition: &Partition<'_, M>) -> Option<Increments> {
    let mut magnitude_left = i128::from(MAGNITUDE_MAX);
    let (mut required, mut optional) = (Vec::new(), Vec::new());
    for operation in &partition.required {
        let effect =
            effect_of(&model.tally(operation.input, Some(operation.output))?, &mut magnitude_left)?;
        required.push(Item {
            id: operation.id.0,
            call: operation.call,
            end: operation.end,
            effect,
        });
    }
    if required.is_empty() {
        return None;
    }

    for class in &partition.optional {
        let tally = model.tally(class.input, None)?;
        for (call, id) in class.members.iter().filter(|_| !tally.changes().is_empty()) {
            let effect = effect_of(&tally, &mut magnitude_left)?;
            optional.push(Item { id: id.0, call: *call, end: u64::MAX, effect });
        }
    }

    optional.arrange_by_key(|item| item.call);
    Some(Increments::new(required, optional))
}

/// Converts a tally, and subtracts the magnitude of its changes from `magnitude_left`. Returns
/// `None` if a limit is exceeded.
fn effect_of(tally: &Tally, magnitude_left: &mut i128) -> Option<Effect> {
    let clamp = |value: i128| value.clamp((-MAGNITUDE_MAX).into(), MAGNITUDE_MAX.into()) as i64;
    let bounds = tally.bounds().iter().map(|&(entry, low, high)| Bound {
        entry,
        low: clamp(low),
        high: clamp(high),
    });
    let changes = tally.changes().iter().map(|&(entry, amount)| (entry, clamp(amount)));
    let effect = Effect { bounds: bounds.collect(), changes: changes.collect() };

    *magnitude_left -= effect.changes.iter().map(|it| i128::from(it.1.abs())).sum::<i128>();
    let mut entries =
        effect.bounds.iter().map(|it| it.entry).chain(effect.changes.iter().map(|it| it.0));
    let is_small = effect.bounds.len() <= ENTRIES_MAX && entries.all(|entry| entry < ENTRIES_MAX);
    (is_small && *magnitude_left > 0).then_some(effect)
}

fn violation<M: Model>(
    model: &M,
    partition: &Partition<'_, M>,
    limits: &Limits,
    core: &[usize],
) -> Violation<M::Key> {
    let rest = Shrinker { model, partition, limits }.rest(core);
    let mut forgotten: Vec<_> = rest.into_iter().map(|(_, id, _)| id).collect();
    forgotten.sort_unstable();
    let mut operations: Vec<_> = core.iter().map(|index| partition.required[*index].id).collect();
    operations.sort_unstable();

    Violation {
        key: partition.key.clone(),
        operations,
        forgotten,
        is_minimal: core.len() == 1,
        longest: Vec::new(),
        blocked: Vec::new(),
    }
}
