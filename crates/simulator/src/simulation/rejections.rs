//! Rejected operations that took effect. The checker ignores rejections, so its evidence lacks them.

use consistency_linearizable::{Completion, Limits, Model, Operation, Verdict, check_linearizable};

use super::history::POLLS_MAX;

/// Returns the indexes of rejected operations that make the history linearizable up to the position
/// `end`, if they took effect. All checks share the budget of one; within it, each index is needed.
pub(super) fn explaining<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    end: u64,
) -> Vec<usize> {
    // Later operations may have violations of their own.
    let mut prefix =
        Vec::from_iter(history.iter().take_while(|it| it.call.position <= end).cloned());
    let mut rejected = Vec::new();
    for (index, operation) in prefix.iter_mut().enumerate() {
        match operation.completion {
            Completion::Fail { .. } => rejected.push(index),
            Completion::Ok { at, .. } if at.position > end => {
                operation.completion = Completion::Info { at: None };
            }
            _ => {}
        }
    }

    let polls_max = polls_max(model, history);
    let mut polls = 0;
    let mut holds_with = |effective: &[usize]| {
        if polls >= polls_max {
            return false;
        }
        let mut relaxed = prefix.clone();
        effective
            .iter()
            .for_each(|index| relaxed[*index].completion = Completion::Info { at: None });
        let verdict = check_linearizable(model, &relaxed, &Limits::default(), &mut || {
            polls += 1;
            polls < polls_max
        });
        matches!(verdict, Verdict::Holds(_))
    };

    // Each unknown outcome can double the search, so begin with the latest rejections.
    let mut count = 0;
    let mut needed = loop {
        if count == rejected.len() {
            return Vec::new();
        }
        count = (2 * count).clamp(1, rejected.len());
        let latest = &rejected[rejected.len() - count..];
        if holds_with(latest) {
            break latest.to_vec();
        }
    };

    for index in needed.clone() {
        let others = Vec::from_iter(needed.iter().copied().filter(|other| *other != index));
        if holds_with(&others) {
            needed = others;
        }
    }
    needed
}

/// The budget for this history. Several keys are checked in rounds, which repeat up to 8/7 of the work.
fn polls_max<M: Model>(model: &M, history: &[Operation<M::Input, M::Output>]) -> u64 {
    let mut keys = history.iter().map(|operation| model.key(&operation.input));
    let has_several = keys.next().is_some_and(|first| keys.any(|key| key != first));
    if has_several { (POLLS_MAX * 15).div_ceil(7) } else { POLLS_MAX }
}
