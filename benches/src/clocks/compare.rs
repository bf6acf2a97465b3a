//! Benchmarks of clock comparison: a worst-case full scan, and concurrent clocks.

use std::cmp::Ordering;
use std::hint::black_box;

use clocks::{Causality, VectorClock, VersionVector};

use super::merge::{self, crdts_clock, entries, vclock_clock};
use super::{FxClock, MapClock, Random, SipClock, at_line};
use crate::Contender;

/// The name of our sparse contender.
pub const OURS_SPARSE: &str = "clocks VersionVector";

const CRDTS: &str = "crdts 7.3.2";

/// The compared pair of clocks.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Pair {
    /// The left clock happened before the right, and they differ only in the last entry.
    Full,
    /// Random counters on both sides.
    Concurrent,
}

/// Generates the counters of 16 pairs of clocks.
fn pairs(n: usize, pair: Pair) -> Vec<[Vec<u64>; 2]> {
    let mut random = Random::new(5);
    let mut clock = || -> Vec<u64> { (0..n).map(|_| 1 + random.below(1 << 20)).collect() };
    let mut make = || {
        let left = clock();
        let right = match pair {
            Pair::Full => {
                let mut right = left.clone();
                if let Some(last) = right.last_mut() {
                    *last += 1;
                }
                right
            }
            Pair::Concurrent => clock(),
        };
        [left, right]
    };
    (0..16).map(|_| make()).collect()
}

/// Returns the contenders that compare clocks of `n` entries, ours first.
///
/// ```
/// use benches::clocks::{compare, merge};
/// use benches::{Effort, time};
/// let effort = Effort { rounds: 1, round_ns: 1000 };
/// let mut contenders = compare::contenders(64, compare::Pair::Full);
/// assert_eq!(time("compare", &mut contenders, effort)?[0].name, merge::OURS);
/// # Ok::<(), benches::Error>(())
/// ```
#[must_use]
pub fn contenders(n: usize, pair: Pair) -> Vec<Contender> {
    let pairs = pairs(n, pair);
    let ids: Vec<usize> = (0..n).collect();
    let dense = |counters: &[u64]| {
        let make = || VectorClock::from_counters(counters).unwrap_or_default();
        at_line(make, VectorClock::as_slice)
    };
    let sparse =
        |counters: &[u64]| VersionVector::from_pairs(entries(&ids, counters)).unwrap_or_default();

    vec![
        contender(
            merge::OURS,
            &pairs,
            dense,
            |left, right| left.compare(right),
            |result| result.map_or(4, code),
        ),
        contender(OURS_SPARSE, &pairs, sparse, VersionVector::compare, code),
        contender(
            merge::HASH_MAP,
            &pairs,
            |counters| SipClock::of(entries(&ids, counters)),
            MapClock::compare,
            code,
        ),
        contender(
            merge::FX_MAP,
            &pairs,
            |counters| FxClock::of(entries(&ids, counters)),
            MapClock::compare,
            code,
        ),
        contender(
            CRDTS,
            &pairs,
            |counters| crdts_clock(entries(&ids, counters)),
            PartialOrd::partial_cmp,
            order,
        ),
        contender(
            merge::VCLOCK,
            &pairs,
            |counters| vclock_clock(entries(&ids, counters)),
            PartialOrd::partial_cmp,
            order,
        ),
        memcpy(&pairs),
        #[cfg(feature = "peers")]
        contender(
            merge::MINERVA,
            &pairs,
            |counters| merge::minerva_clock(entries(&ids, counters)),
            PartialOrd::partial_cmp,
            order,
        ),
    ]
}

/// The lower bound: copies the left clock over the right. It passes the result check only if the
/// copy was really made.
fn memcpy(pairs: &[[Vec<u64>; 2]]) -> Contender {
    let results: Vec<u64> = pairs
        .iter()
        .map(|[left, right]| {
            let left_less = left.iter().zip(right).any(|(left, right)| left < right);
            let right_less = left.iter().zip(right).any(|(left, right)| right < left);
            u64::from(left_less) + 2 * u64::from(right_less)
        })
        .collect();

    let make = |counters: &Vec<u64>| at_line(|| counters.clone(), Vec::as_slice);
    let pairs: Vec<[Vec<u64>; 2]> =
        pairs.iter().map(|[left, right]| [make(left), make(right)]).collect();
    Contender::new(
        merge::MEMCPY,
        pairs.len() as u64,
        pairs,
        |pairs| {
            for [left, right] in pairs {
                black_box(right).copy_from_slice(black_box(left));
            }
        },
        move |pairs| {
            let copied = pairs.iter().all(|[left, right]| left == right);
            if copied { results.clone() } else { Vec::new() }
        },
    )
}

fn contender<C: 'static, T: 'static>(
    name: &str,
    pairs: &[[Vec<u64>; 2]],
    make: impl Fn(&[u64]) -> C,
    compare: impl Fn(&C, &C) -> T + 'static,
    code: impl Fn(T) -> u64 + 'static,
) -> Contender {
    let pairs: Vec<[C; 2]> = pairs.iter().map(|[left, right]| [make(left), make(right)]).collect();
    Contender::new(
        name,
        pairs.len() as u64,
        (pairs, compare),
        |(pairs, compare)| {
            for [left, right] in pairs {
                black_box(compare(black_box(left), black_box(right)));
            }
        },
        move |(pairs, compare)| {
            let results = pairs.iter().map(|[left, right]| compare(left, right));
            results.map(&code).collect()
        },
    )
}

const fn code(causality: Causality) -> u64 {
    match causality {
        Causality::Equal => 0,
        Causality::Before => 1,
        Causality::After => 2,
        Causality::Concurrent => 3,
    }
}

const fn order(order: Option<Ordering>) -> u64 {
    match order {
        Some(Ordering::Equal) => 0,
        Some(Ordering::Less) => 1,
        Some(Ordering::Greater) => 2,
        None => 3,
    }
}
