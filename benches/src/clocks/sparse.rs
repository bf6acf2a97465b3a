//! Benchmarks of sparse merges: version vectors with a given number of actors in common.

use std::hint::black_box;

use clocks::VersionVector;
use crdts::{CmRDT, CvRDT};

use super::data::Entries;
pub use super::data::{Meeting, meetings};
use super::merge::{self, State, crdts_clock, entries, vclock_clock};
use super::{Chain, FxClock, SipClock};
use crate::Contender;

/// Our join into a new vector.
pub const OURS: &str = "clocks VersionVector";
/// Our clone followed by a merge, which is how the competitors join.
pub const OURS_CLONED: &str = "clocks, clone and merge";
/// Our join into a reused vector.
pub const OURS_REUSED: &str = "clocks, join_into a reused vector";

/// Returns the contenders that join each pair into a new clock, ours first.
///
/// ```
/// use benches::clocks::sparse;
/// use benches::{Effort, time};
/// let effort = Effort { rounds: 1, round_ns: 1000 };
/// let timed = time("fresh", &mut sparse::fresh(&sparse::meetings(16, 8)), effort)?;
/// assert_eq!(timed[0].name, sparse::OURS);
/// # Ok::<(), benches::Error>(())
/// ```
#[must_use]
pub fn fresh(inputs: &[Meeting]) -> Vec<Contender> {
    let version_vector = |entries: &Entries| {
        let entries = entries.iter().copied();
        VersionVector::from_pairs(entries).unwrap_or_default()
    };
    let pairs = |vector: &VersionVector<usize>| {
        let pairs = vector.iter().map(|(actor, counter)| (*actor, counter));
        pairs.collect::<Entries>()
    };

    vec![
        fresh_of(
            OURS,
            inputs,
            version_vector,
            |out, left, right| {
                *out = VersionVector::new();
                out.join_into(left, right);
            },
            pairs,
        ),
        fresh_of(
            OURS_CLONED,
            inputs,
            version_vector,
            |out, left, right| {
                *out = left.clone();
                black_box(out.merge(right));
            },
            pairs,
        ),
        fresh_of(OURS_REUSED, inputs, version_vector, VersionVector::join_into, pairs),
        fresh_of(
            merge::HASH_MAP,
            inputs,
            |entries| SipClock::of(entries.iter().copied()),
            |out, left, right| {
                *out = left.clone();
                out.merge(right);
            },
            SipClock::entries,
        ),
        fresh_of(
            merge::FX_MAP,
            inputs,
            |entries| FxClock::of(entries.iter().copied()),
            |out, left, right| {
                *out = left.clone();
                out.merge(right);
            },
            FxClock::entries,
        ),
        crdts_fresh(merge::CRDTS, inputs, |out, right| {
            out.merge(right.clone());
        }),
        crdts_fresh(merge::CRDTS_BY_REFERENCE, inputs, |out, right| {
            for dot in right.iter() {
                out.apply(crdts::Dot::new(*dot.actor, dot.counter));
            }
        }),
        fresh_of(
            merge::VCLOCK,
            inputs,
            |entries| vclock_clock(entries.iter().copied()),
            |out, left, right| {
                *out = left.clone();
                out.merge(right);
            },
            |clock| {
                let map: std::collections::HashMap<usize, u64> = clock.clone().into();
                map.into_iter().collect()
            },
        ),
        #[cfg(feature = "peers")]
        fresh_of(
            merge::MINERVA,
            inputs,
            |entries| merge::minerva_clock(entries.iter().copied()),
            |out, left, right| *out = left.merge(right),
            |clock| {
                let pairs = clock.iter().map(|(id, counter)| (id as usize, counter));
                pairs.collect()
            },
        ),
    ]
}

fn crdts_fresh(
    name: &str,
    inputs: &[Meeting],
    merge: impl Fn(&mut crdts::VClock<usize>, &crdts::VClock<usize>) + 'static,
) -> Contender {
    fresh_of(
        name,
        inputs,
        |entries| crdts_clock(entries.iter().copied()),
        move |out, left, right| {
            *out = left.clone();
            merge(out, right);
        },
        |clock| clock.iter().map(|dot| (*dot.actor, dot.counter)).collect(),
    )
}

/// Joins each pair into the same output clock, replacing its previous value.
fn fresh_of<C: Clone + 'static>(
    name: &str,
    inputs: &[Meeting],
    make: impl Fn(&Entries) -> C,
    join: impl Fn(&mut C, &C, &C) + 'static,
    entries: impl Fn(&C) -> Entries + 'static,
) -> Contender {
    let pairs: Vec<(C, C)> =
        inputs.iter().map(|pair| (make(&pair.left), make(&pair.right))).collect();
    let out = make(&Vec::new());
    Contender::new(
        name,
        pairs.len() as u64,
        (out, pairs, join),
        |(out, pairs, join)| {
            for (left, right) in pairs {
                join(black_box(&mut *out), black_box(left), black_box(right));
            }
        },
        move |(out, pairs, join)| {
            let mut out = out.clone();
            let mut result = Vec::new();
            for (left, right) in pairs {
                join(&mut out, left, right);
                let mut entries = entries(&out);
                entries.sort_unstable();
                result.extend(entries.iter().flat_map(|&(id, counter)| [id as u64, counter]));
            }
            result
        },
    )
}

/// Returns the contenders that merge `chain` in place over the same random actors, ours first.
///
/// ```
/// use benches::clocks::{Chain, Changing, sparse};
/// use benches::{Effort, time};
/// let chain = Chain::new(16, Changing::Half, 1);
/// let effort = Effort { rounds: 1, round_ns: 1000 };
/// let timed = time("in place", &mut sparse::in_place(&chain), effort)?;
/// # #[cfg(feature = "counted")]
/// assert_eq!((timed[0].name.as_str(), timed[0].figure("allocations")), (sparse::OURS, Some(0.0)));
/// # Ok::<(), benches::Error>(())
/// ```
#[must_use]
pub fn in_place(chain: &Chain) -> Vec<Contender> {
    let n = chain.start.len();
    let ids: Vec<usize> = meetings(n, n)
        .first()
        .map(|pair| pair.left.iter().map(|(id, _)| *id).collect())
        .unwrap_or_default();

    let make =
        |counters: &[u64]| VersionVector::from_pairs(entries(&ids, counters)).unwrap_or_default();
    let ours = State::of(chain, make).contender(
        OURS,
        VersionVector::clone_from,
        |own, other| {
            black_box(own.merge(other));
        },
        |own| own.iter().map(|(_, counter)| counter).collect(),
    );
    let mut contenders = vec![ours];
    contenders.extend(merge::maps(chain, &ids));
    contenders
}
