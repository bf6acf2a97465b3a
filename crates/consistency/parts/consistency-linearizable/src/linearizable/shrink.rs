//! Shrinking of a linearizability violation to a 1-minimal core: a set of operations that is no
//! longer a violation if any one result is forgotten.
//!
//! Each step only removes constraints, so a violation in the remainder is a violation of the whole
//! history:
//!
//! 1. *Cut*: the search never tried the operations called after the furthest point that it reached
//!    ([`DeadEnd`]), so they are omitted without another search.
//! 2. *One part*: if a state consists of several objects ([`Model::part`]), a violation on one of
//!    them suffices (Herlihy and Wing 1990, theorem 1). Updates of the other objects do not affect
//!    it.
//! 3. *Grow*: a large history is replaced by a small core that [`super::grow`] builds up.
//! 4. *Forget* the results of single operations: a pure (read-only) operation is dropped, and an
//!    update becomes indeterminate.
//!
//! Forgetting more results never turns a linearizable history into a violation. So one pass over
//! the operations gives a 1-minimal core.

use alloc::vec::Vec;

use super::{
    Limits, UnknownReason, Violation,
    attempt::{Attempt, SCANS_PER_STEP, Shrinker},
    grow::Grower,
    partition::Partition,
    search::{DeadEnd, Outcome, Search},
};
use crate::Model;
use crate::order::Arrange;

/// One attempt may use `1 / ATTEMPT_SHARE` of the remaining steps.
const ATTEMPT_SHARE: u64 = 8;
/// The memory limit of one attempt.
const ATTEMPT_BYTES_MAX: usize = 64 << 20;
/// Histories of at most this many operations skip the *grow* step.
const SMALL_HISTORY_MAX: usize = 16;

pub(super) fn shrink<M: Model>(
    model: &M,
    partition: &Partition<'_, M>,
    stuck: DeadEnd,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Violation<M::Key> {
    // Reserve half of the memory, because inserting into the order copies its states.
    let order_bytes_max = limits.bytes_max / 2;
    let limits = &Limits { bytes_max: limits.bytes_max.min(ATTEMPT_BYTES_MAX), ..*limits };
    let mut steps_left = limits.shrink_steps_max;

    let part = violated_part(model, partition, &stuck, limits, &mut steps_left, keep_going);
    let (object, object_stuck) = match &part {
        Some((object, stuck)) => (object, stuck),
        None => (partition, &stuck),
    };

    let shrinker = Shrinker { model, partition: object, limits };
    let mut core = shrinker.called_by(object_stuck.horizon);
    if core.len() > SMALL_HISTORY_MAX && steps_left > 0 {
        let reserved = steps_left / 2;
        let grower = Grower::new(
            &shrinker,
            core.len(),
            &object_stuck.blocked,
            steps_left.saturating_sub(reserved),
            order_bytes_max,
        );
        let (grown, left) = grower.grow(keep_going);
        steps_left = reserved.saturating_add(left);
        core = grown.unwrap_or(core);
    }

    let is_pure = |index: usize| object.required.get(index).is_some_and(|it| it.is_pure);
    let is_minimal = forget(&mut core, &is_pure, steps_left, &mut |rest, steps_max| {
        shrinker.attempt(rest, steps_max, keep_going)
    });

    let mut forgotten: Vec<_> = shrinker.rest(&core).into_iter().map(|(_, id, _)| id).collect();
    forgotten.sort_unstable();
    let mut operations: Vec<_> =
        core.iter().filter_map(|index| Some(object.required.get(*index)?.id)).collect();
    operations.sort_unstable();
    Violation {
        key: partition.key.clone(),
        operations,
        forgotten,
        is_minimal,
        longest: stuck.longest,
        blocked: stuck.blocked,
    }
}

/// Finds a part of the state whose operations are a violation by themselves. Parts with blocked
/// operations are tried first.
fn violated_part<'h, M: Model>(
    model: &M,
    partition: &Partition<'h, M>,
    stuck: &DeadEnd,
    limits: &Limits,
    steps_left: &mut u64,
    keep_going: &mut dyn FnMut() -> bool,
) -> Option<(Partition<'h, M>, DeadEnd)> {
    let called = partition.required.iter();
    let called = called.take_while(|operation| operation.call <= stuck.horizon);
    let mut parts: Vec<(bool, u64)> = called
        .map(|operation| (!stuck.blocked.contains(&operation.id), model.part(operation.input)))
        .collect();
    parts.arrange_by_key(|(is_unblocked, part)| (*part, *is_unblocked));
    parts.dedup_by_key(|(_, part)| *part);
    parts.sort_unstable();
    if parts.len() < 2 {
        return None;
    }

    for (_, part) in parts {
        if *steps_left == 0 {
            return None;
        }

        let object = partition.part(model, part);
        let share = (*steps_left / ATTEMPT_SHARE).max(1_000).min(*steps_left);
        let mut search = Search::new(model, &object, limits, Some(share));
        let outcome = search.run(keep_going);
        let scan_steps = partition.required.len() as u64 / SCANS_PER_STEP;
        *steps_left = steps_left.saturating_sub(search.steps().saturating_add(scan_steps));

        match outcome {
            Outcome::Violated(stuck) => return Some((object, stuck)),
            Outcome::Unknown(UnknownReason::Interrupted) => return None,
            Outcome::Holds(_) | Outcome::Unknown(_) => {}
        }
    }
    None
}

/// Removes as many operations as possible from the sorted `core`, in groups of decreasing size,
/// pure operations first. `attempt` tests a candidate within a step budget. Returns whether the
/// result is 1-minimal.
pub(crate) fn forget(
    core: &mut Vec<usize>,
    is_pure: &dyn Fn(usize) -> bool,
    mut steps_left: u64,
    attempt: &mut dyn FnMut(&[usize], u64) -> Attempt,
) -> bool {
    let (mut queue, updates): (Vec<usize>, Vec<usize>) =
        core.iter().copied().partition(|index| is_pure(*index));
    queue.extend(updates);

    let mut group = queue.len().div_ceil(2).max(1);
    let mut is_minimal = true;
    loop {
        let mut kept = Vec::with_capacity(queue.len());
        for tried in queue.chunks(group) {
            if steps_left == 0 {
                return false;
            }

            // Both halves of the queue are ascending, but a group may span them.
            let mut sorted = tried.to_vec();
            sorted.sort_unstable();
            let rest: Vec<usize> =
                core.iter().copied().filter(|index| sorted.binary_search(index).is_err()).collect();

            let share = (steps_left / ATTEMPT_SHARE).max(1_000).min(steps_left);
            let result = attempt(&rest, share);
            steps_left = steps_left.saturating_sub(result.steps.max(1));
            if result.is_interrupted {
                return false;
            }

            match result.is_violated {
                Some(true) => *core = rest,
                Some(false) => kept.extend_from_slice(tried),
                None => {
                    kept.extend_from_slice(tried);
                    is_minimal = is_minimal && group > 1;
                }
            }
        }

        if group == 1 {
            return is_minimal;
        }
        queue = kept;
        group = group.div_ceil(2);
    }
}
