//! Range check for counters and banks: refutes an operation whose result needs a value that no
//! linearization can produce.
//!
//! The state is a vector of integers, such as account balances, and each entry is checked
//! separately. The check starts from a *base* with a known value: the initial state, or a read that
//! returned before the operation was called. Real-time order says whether an update takes effect
//! between the base and the operation:
//!
//! - *never*, if it returned before the base was called, or was called after the operation
//!   returned;
//! - *certainly*, if it was called after the base returned, and returned before the operation was
//!   called;
//! - *possibly*, in all other cases.
//!
//! The upper bound is the value at the base, plus all certain changes, plus the possible increases.
//! The lower bound adds the possible decreases instead.

use alloc::vec::Vec;

use super::increments::{Bound, Increments, Item};

/// The number of reads that are tried as the base, latest first.
const BASES_MAX: usize = 16;

/// Returns sorted required operations, including `suspect`, whose results conflict regardless of
/// the outcome of the other updates. O(n) per bound and base.
pub(super) fn refute(increments: &Increments, suspect: usize) -> Option<Vec<usize>> {
    let item = &increments.items[suspect];
    if item.effect.bounds.iter().any(|bound| bound.low > bound.high) {
        return Some([suspect].into());
    }

    let is_base = |base: &usize| {
        let base = &increments.items[*base];
        base.effect.is_read() && base.end < item.call
    };
    let bases = (0..suspect).rev().filter(is_base).take(BASES_MAX).map(Some).chain([None]);
    let sides = item.effect.bounds.iter().flat_map(|bound| [(*bound, 1), (*bound, -1)]);
    let claims = bases.flat_map(|base| {
        sides.clone().map(move |(bound, sign)| Claim { increments, suspect, base, bound, sign })
    });
    claims.filter_map(|claim| claim.core()).min_by_key(Vec::len)
}

/// The claim that the entry, multiplied by `sign`, cannot rise far enough to meet the bound.
struct Claim<'a> {
    increments: &'a Increments,
    suspect: usize,
    base: Option<usize>,
    bound: Bound,
    sign: i64,
}

impl Claim<'_> {
    /// Returns the operations that prove the claim, or `None` if it is false.
    fn core(&self) -> Option<Vec<usize>> {
        let items = &self.increments.items;
        let (suspect, base) = (&items[self.suspect], self.base.map(|base| &items[base]));
        let start = match base {
            Some(base) => {
                self.range(base.effect.bounds.iter().find(|it| it.entry == self.bound.entry)?).1
            }
            None => 0,
        };

        // `excess` is how far the entry can exceed the bound if all updates are indeterminate.
        // `gains` lists how much each update reduces it when its outcome is known.
        let mut excess = start - self.range(&self.bound).0;
        let mut gains = Vec::new();
        let is_before = |one: &Item, other: &Item| one.end < other.call;
        for (index, update) in items.iter().enumerate() {
            if index == self.suspect || is_before(suspect, update) {
                continue;
            }

            let change = self.sign * update.effect.change(self.bound.entry);
            excess += change.max(0);
            let is_never = base.is_some_and(|base| is_before(update, base));
            let is_certain =
                base.is_none_or(|base| is_before(base, update)) && is_before(update, suspect);
            if (change > 0 && is_never) || (change < 0 && is_certain) {
                gains.push((change.abs(), index));
            }
        }
        if excess >= gains.iter().map(|(gain, _)| gain).sum() {
            return None;
        }

        // Take the largest gains first, to keep the core small.
        gains.sort_unstable();
        let mut core: Vec<usize> = self.base.into_iter().chain([self.suspect]).collect();
        while excess >= 0 {
            let (gain, index) = gains.pop()?;
            excess -= gain;
            core.push(index);
        }
        core.sort_unstable();
        Some(core)
    }

    /// The least and the greatest value of a bound, multiplied by the sign.
    const fn range(&self, bound: &Bound) -> (i64, i64) {
        if self.sign > 0 { (bound.low, bound.high) } else { (-bound.high, -bound.low) }
    }
}
