//! Hand-written merges, the peers of the dense clocks.
//!
//! There are two obvious loops, and the compiler treats them very differently. So both are measured,
//! and the tables show the faster one at each size. Neither checks anything, or reports a change.

use super::Chain;
use super::merge::State;
use crate::{Contender, Timed};

/// The suffix of a contender's name if it uses [`merge_with_if`].
const WITH_IF: &str = ", with if";

/// Both loops as contenders that merge `chain`, on the vector or array that `make` creates.
pub(super) fn contenders<C>(name: &str, chain: &Chain, make: fn(&[u64]) -> C) -> [Contender; 2]
where
    C: AsMut<[u64]> + AsRef<[u64]> + 'static,
{
    let reset = |own: &mut C, start: &C| own.as_mut().copy_from_slice(start.as_ref());
    let counters = |own: &C| own.as_ref().to_vec();
    let by_max = |own: &mut C, other: &C| merge_with_max(own.as_mut(), other.as_ref());
    let by_if = |own: &mut C, other: &C| merge_with_if(own.as_mut(), other.as_ref());
    [
        State::of(chain, make).contender(name, reset, by_max, counters),
        State::of(chain, make).contender(&with_if(name), reset, by_if, counters),
    ]
}

/// The loop that takes each maximum.
#[inline]
pub(super) fn merge_with_max(own: &mut [u64], other: &[u64]) {
    for (own, &other) in own.iter_mut().zip(other) {
        *own = (*own).max(other);
    }
}

/// The loop that stores only a greater counter.
#[inline]
pub(super) fn merge_with_if(own: &mut [u64], other: &[u64]) {
    for (own, &other) in own.iter_mut().zip(other) {
        if other > *own {
            *own = other;
        }
    }
}

/// The name of the variant of `name` that uses [`merge_with_if`].
pub(super) fn with_if(name: &str) -> String {
    format!("{name}{WITH_IF}")
}

/// The measurement called `name`, or that of its variant with `if`, if there is a faster one.
pub(super) fn faster<'a>(timed: &'a [Timed], name: &str) -> Option<&'a Timed> {
    let is_variant = |it: &&Timed| it.name.strip_suffix(WITH_IF).unwrap_or(&it.name) == name;
    timed.iter().filter(is_variant).min_by(|a, b| a.median().total_cmp(&b.median()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faster_selects_among_variants_only() {
        let timed = |name: &str, ns| Timed::new(name, &[ns]);
        let best = |max_ns, if_ns| {
            let all = [timed("loop", max_ns), timed(&with_if("loop"), if_ns), timed("loop 2", 1.0)];
            faster(&all, "loop").map(Timed::median)
        };
        assert_eq!((best(2.0, 3.0), best(5.0, 4.0)), (Some(2.0), Some(4.0)));
    }
}
