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

/// How often the beam is widened at one place before it gives up.
const REPETITIONS_MAX: u32 = 4;
/// Steps of the general search after the beam is first stuck. If they suffice, the violation has a minimal core.
const SEARCH_STEPS: u64 = 200_000;
/// The most entries of a vector, and bounds of an operation. With [`MAGNITUDE_MAX`] it keeps sums of distances in 64 bits.
const ENTRIES_MAX: usize = 1 << 12;

/// The general search within a number of steps.
pub(super) type Fallback<'a, K> = dyn FnMut(u64, &mut dyn FnMut() -> bool) -> Decision<K> + 'a;

/// The decision, if these checks reach one.
pub(super) fn decide<M: Model>(
    model: &M,
    partition: &Partition<'_, M>,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
    search: &mut Fallback<'_, M::Key>,
) -> Option<Decision<M::Key>> {
    let increments = ledger_of(model, partition)?;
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
        let repetitions = beam.widen();
        if let Some(steps) = steps.take_if(|_| core.is_some() || repetitions > 2) {
            match search(steps, keep_going) {
                Decision::Unknown(reason)
                    if core.is_some() || reason != UnknownReason::Interrupted => {}
                decision => return Some(decision),
            }
        }
        if let Some(core) = core {
            return Some(Decision::Violated(Box::new(violation(model, partition, limits, &core))));
        }
        if repetitions > REPETITIONS_MAX {
            return None;
        }
    }
}

/// `None` if an operation has no tally, or the numbers are too large. The required items have the partition's indices.
fn ledger_of<M: Model>(model: &M, partition: &Partition<'_, M>) -> Option<Increments> {
    let mut room = i128::from(MAGNITUDE_MAX);
    let (mut required, mut optional) = (Vec::new(), Vec::new());
    for operation in &partition.required {
        let effect = effect_of(&model.tally(operation.input, Some(operation.output))?, &mut room)?;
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
            let effect = effect_of(&tally, &mut room)?;
            optional.push(Item { id: id.0, call: *call, end: u64::MAX, effect });
        }
    }
    optional.arrange_by_key(|item| item.call);
    Some(Increments::new(required, optional))
}

/// Takes the magnitude of its changes from `room`, which must stay positive.
fn effect_of(tally: &Tally, room: &mut i128) -> Option<Effect> {
    let clamp = |value: i128| value.clamp((-MAGNITUDE_MAX).into(), MAGNITUDE_MAX.into()) as i64;
    let bounds = tally.bounds().iter().map(|&(entry, low, high)| Bound {
        entry,
        low: clamp(low),
        high: clamp(high),
    });
    let changes = tally.changes().iter().map(|&(entry, amount)| (entry, clamp(amount)));
    let effect = Effect { bounds: bounds.collect(), changes: changes.collect() };
    *room -= effect.changes.iter().map(|it| i128::from(it.1.abs())).sum::<i128>();
    let mut entries =
        effect.bounds.iter().map(|it| it.entry).chain(effect.changes.iter().map(|it| it.0));
    let is_small = effect.bounds.len() <= ENTRIES_MAX && entries.all(|entry| entry < ENTRIES_MAX);
    (is_small && *room > 0).then_some(effect)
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
