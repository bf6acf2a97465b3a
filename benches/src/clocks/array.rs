//! Merge benchmark for fixed-size array clocks.

use std::hint::black_box;

use clocks::ArrayClock;

use super::merge::{self, State};
use super::{Chain, by_hand};
use crate::{Contender, Row, Timed};

/// The name of our contender.
pub const OURS: &str = "clocks ArrayClock";
/// Its peer: a loop over an array. It has a variant with `if`.
pub const PLAIN: &str = "loop over [u64; N]";

/// Returns the contenders that merge `chain` over `N` replicas, ours first.
///
/// ```
/// use benches::clocks::{Chain, Changing, array};
/// use benches::{Effort, time};
/// let chain = Chain::new(3, Changing::Half, 1);
/// let effort = Effort { rounds: 1, round_ns: 1000 };
/// let timed = time("three replicas", &mut array::contenders::<3>(&chain), effort)?;
/// # #[cfg(feature = "counted")]
/// assert_eq!((timed[0].name.as_str(), timed[0].figure("allocations")), (array::OURS, Some(0.0)));
/// # Ok::<(), benches::Error>(())
/// ```
#[must_use]
pub fn contenders<const N: usize>(chain: &Chain) -> Vec<Contender> {
    of_width::<N>(chain).into_iter().chain(merge::contenders(chain)).collect()
}

/// Our contender and the loops over an array, if the chain has 3 to 7 slots.
pub(super) fn small(chain: &Chain) -> Vec<Contender> {
    let widths = [of_width::<3>, of_width::<4>, of_width::<5>, of_width::<6>, of_width::<7>];
    let width = chain.start.len().checked_sub(3).and_then(|index| widths.get(index));
    width.map_or_else(Vec::new, |contenders| contenders(chain))
}

/// The counters as an array. Another width gives zeros, which fail the check of the results.
pub(super) fn of<const N: usize>(counters: &[u64]) -> [u64; N] {
    counters.try_into().unwrap_or([0; N])
}

fn of_width<const N: usize>(chain: &Chain) -> Vec<Contender> {
    let ours = State::of(chain, |counters| ArrayClock::from_counters(of::<N>(counters))).contender(
        OURS,
        |own, start| *own = *start,
        |own, other| {
            black_box(own.merge(other));
        },
        |own| own.as_slice().to_vec(),
    );
    [ours].into_iter().chain(by_hand::contenders(PLAIN, chain, of::<N>)).collect()
}

/// One row for each size and contender. The arrays, in `array_case`, are compared with each other.
pub(super) fn rows_apart(sizes: &[(usize, Vec<Timed>)], case: &str, array_case: &str) -> Vec<Row> {
    let is_array = |timed: &&Timed| timed.name == OURS || timed.name.starts_with(PLAIN);
    let mut rows = Vec::new();
    for (slots, timed) in sizes {
        let (arrays, others): (Vec<_>, Vec<_>) = timed.iter().partition(is_array);
        rows.extend(Row::compare(case, Some(*slots), others));
        rows.extend(Row::compare(array_case, Some(*slots), arrays));
    }
    rows
}
