//! The check of all keys in rounds, so that a hard key cannot hide the violation of another.
//!
//! Each round gives every undecided key the same budget, and the next round eight times as much. A
//! search cannot be resumed, so a key repeats its earlier rounds: less than 8/7 of its own cost. The
//! last undecided key has no budget, so a history of one key repeats nothing.

use alloc::vec::Vec;
use core::mem;

use super::keys::{Checked, Keys};
use super::{Limits, UnknownReason, Verdict};
use crate::Model;

/// The steps for each key in the first round. Ordinary keys need far fewer.
const FIRST_ROUND_STEPS: u64 = 1 << 18;
const GROWTH: u64 = 8;

pub(super) fn check_all<M: Model>(
    keys: &Keys<'_, M>,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Checked<M::Key> {
    let mut results: Vec<Option<Checked<M::Key>>> = (0..keys.len()).map(|_| None).collect();
    let mut pending: Vec<usize> = (0..keys.len()).collect();
    let mut budget = FIRST_ROUND_STEPS.div_ceil(u64::from(limits.steps_per_question).max(1));

    'rounds: while let Some(&last) = pending.last() {
        for index in mem::take(&mut pending) {
            let polls_max = if index == last && pending.is_empty() { u64::MAX } else { budget };
            let Some(checked) = check_within(keys, index, polls_max, limits, keep_going) else {
                pending.push(index);
                continue;
            };

            // Either verdict stands for the whole history, whatever the keys without a result are.
            let is_final = is_violated(&checked) || is_interrupted(&checked);
            results[index] = Some(checked);
            if is_final {
                break 'rounds;
            }
        }
        budget = budget.saturating_mul(GROWTH);
    }
    Checked::combine(results.into_iter().flatten())
}

/// Rounds divide a budget among all hard keys, so they can miss a violation that the first key would
/// show with the whole budget. A caller with a fixed budget therefore gets both strategies.
pub(super) fn check_with_budget<M: Model>(
    keys: &Keys<'_, M>,
    limits: &Limits,
    polls_max: u64,
) -> Verdict<M::Key> {
    let mut polls = 1..polls_max;
    let in_order =
        (0..keys.len()).map(|index| keys.check(index, limits, &mut || polls.next().is_some()));
    let verdict = Checked::combine(in_order).verdict;
    if keys.len() == 1 || !polls.is_empty() || !matches!(verdict, Verdict::Unknown { .. }) {
        return verdict;
    }

    let repeated = polls_max.saturating_mul(GROWTH).div_ceil(GROWTH - 1);
    let mut polls = 1..polls_max.saturating_add(repeated);
    check_all(keys, limits, &mut || polls.next().is_some()).verdict
}

/// Checks one key. Returns `None` if it needs more than `polls_max` calls of `keep_going`.
fn check_within<M: Model>(
    keys: &Keys<'_, M>,
    index: usize,
    polls_max: u64,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Option<Checked<M::Key>> {
    let mut polls = 0_u64;
    let mut is_stopped = false;
    let checked = keys.check(index, limits, &mut || {
        polls += 1;
        is_stopped = is_stopped || !keep_going();
        polls <= polls_max && !is_stopped
    });
    if polls <= polls_max || is_stopped {
        return Some(checked);
    }

    // The budget may have ended the minimization of a violation.
    if is_violated(&checked) {
        let again = keys.check(index, limits, keep_going);
        return Some(if is_violated(&again) { again } else { checked });
    }
    (!is_interrupted(&checked)).then_some(checked)
}

const fn is_violated<K>(checked: &Checked<K>) -> bool {
    matches!(checked.verdict, Verdict::Violated(_))
}

const fn is_interrupted<K>(checked: &Checked<K>) -> bool {
    matches!(checked.verdict, Verdict::Unknown { reason: UnknownReason::Interrupted, .. })
}
