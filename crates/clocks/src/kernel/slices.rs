//! Kernels for slices of any length: a [`Target`] processes whole lines, and a scalar loop the
//! remaining entries.

use super::target::Target;
use super::{beyond, has_event, loops};

/// Sets `own` to the pointwise maximum with `other`, up to the shorter length. Returns whether any
/// entry changed.
#[inline]
pub(super) fn join(target: Target, own: &mut [u64], other: &[u64]) -> bool {
    let (own, other) = loops::shared(own, other);
    let (own, own_rest) = own.as_chunks_mut();
    let (other, other_rest) = other.as_chunks();
    let has_changed = !own.is_empty() && target.join(own, other);
    if own_rest.is_empty() {
        return has_changed;
    }
    has_changed | loops::update_scalar(own_rest, other_rest, loops::raise)
}

/// Sets `own` to the pointwise minimum with `other`, whose missing entries count as zero. Returns
/// whether any entry changed.
pub(super) fn meet(target: Target, own: &mut [u64], other: &[u64]) -> bool {
    let (own, surplus) = own.split_at_mut(own.len().min(other.len()));
    let had_surplus = has_event(surplus);
    surplus.fill(0);

    let (own, other) = loops::shared(own, other);
    let (own, own_rest) = own.as_chunks_mut();
    let (other, other_rest) = other.as_chunks();
    let has_changed = !own.is_empty() && target.meet(own, other);
    had_surplus | has_changed | loops::update_scalar(own_rest, other_rest, loops::lower)
}

/// Writes the pointwise maximum, up to the shortest of the three lengths.
pub(super) fn join_into(target: Target, out: &mut [u64], left: &[u64], right: &[u64]) {
    let (out, left) = loops::shared(out, left);
    let (out, right) = loops::shared(out, right);
    let left = left.get(..out.len()).unwrap_or_default();

    let (out, out_rest) = out.as_chunks_mut();
    let (left, left_rest) = left.as_chunks();
    let (right, right_rest) = right.as_chunks();
    target.join_into(out, left, right);
    loops::join_into(out_rest, left_rest, right_rest);
}

/// Returns whether any entry of `left` is smaller, and whether any entry of `right` is. Missing
/// entries count as zero.
pub(super) fn less(target: Target, left: &[u64], right: &[u64]) -> (bool, bool) {
    let shared = left.len().min(right.len());
    let left_surplus = has_event(beyond(left, shared));
    let right_surplus = has_event(beyond(right, shared));

    let (left, left_rest) = left.get(..shared).unwrap_or_default().as_chunks();
    let (right, right_rest) = right.get(..shared).unwrap_or_default().as_chunks();
    let lines = target.less(left, right);
    let rest = loops::less_scalar(left_rest, right_rest);
    (lines.0 | rest.0 | right_surplus, lines.1 | rest.1 | left_surplus)
}
