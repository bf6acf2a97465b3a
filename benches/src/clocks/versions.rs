//! The `VersionVector` rows of the merge table. Here every contender is a map from actor to
//! counter.

use std::collections::{BTreeMap, HashMap};
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::hint::black_box;

use clocks::VersionVector;
use crdts::{CmRDT, CvRDT};

use super::data::{Meeting, random_pairs};
use super::merge::{CRDTS, CRDTS_BY_REFERENCE, State, VCLOCK};
use super::{Chain, Changing};
use crate::report::{format_table, line, number, times};
use crate::{CLOCK, Contender, Effort, Error, Row, Timed, time_anew};

/// The numbers of actors in each clock.
const SIZES: [usize; 3] = [5, 16, 64];

/// The total number of clock entries in one batch. A branch predictor would learn a shorter batch.
const BATCH_ENTRIES: usize = 2_048;

/// The headings of the competitors, in the order of [`Case::contenders`].
const HEADINGS: [&str; 4] = ["HashMap", "crdts", "crdts dots", "vclock"];

/// The measurements of each case, ours first.
#[derive(Clone, Debug)]
pub struct Versions(Vec<(Case, Vec<Timed>)>);

#[derive(Clone, Copy, Debug)]
struct Case {
    has_names: bool,
    /// Whether both clocks have the same actors. If not, half of the merged clock's actors are new.
    has_same_actors: bool,
    actors: usize,
}

impl Versions {
    /// Measures every case.
    ///
    /// # Errors
    ///
    /// [`Error::Differs`] if a contender computes a different result; [`Error::NoSamples`].
    pub fn measure(effort: Effort) -> Result<Self, Error> {
        let mut measured = Vec::new();
        for has_same_actors in [true, false] {
            for has_names in [false, true] {
                for actors in SIZES {
                    let case = Case { has_names, has_same_actors, actors };
                    let make = if has_names {
                        Case::contenders::<String>
                    } else {
                        Case::contenders::<usize>
                    };
                    measured.push((case, time_anew(&case.to_string(), || make(case), effort)?));
                }
            }
        }
        Ok(Self(measured))
    }

    /// Formats an 80-column table with one row per case.
    #[must_use]
    pub fn table(&self) -> String {
        let mut lines = vec![line("actors", ["ns"].into_iter().chain(HEADINGS))];
        for (case, timed) in &self.0 {
            let Some((ours, peers)) = timed.split_first() else { continue };
            let ratios = peers.iter().filter_map(|peer| Some(times(peer.ratio(ours)?.median)));
            let label = format!("{:>2} {case}", case.actors);
            lines.push(line(&label, [number(ours.median())].into_iter().chain(ratios)));
        }
        format!(
            "VersionVector merge: {CLOCK} time per merge, and the speedup over each peer\n\n{}\n\n\
             crdts dots: each entry is applied by reference, without a clone of the clock.",
            format_table(1.., lines),
        )
    }

    /// One row for each case and contender.
    #[must_use]
    pub fn rows(&self) -> Vec<Row> {
        let cases = self.0.iter().map(|(case, timed)| {
            Row::compare(&format!("sparse merge, {case}"), Some(case.actors), timed)
        });
        cases.flatten().collect()
    }
}

impl Case {
    fn contenders<A: Actor>(self) -> Vec<Contender> {
        vec![
            self.contender("clocks VersionVector", |own: &mut VersionVector<A>, other| {
                black_box(own.merge(other));
            }),
            self.contender("HashMap", merge_maps::<A>),
            self.contender(CRDTS, |own: &mut crdts::VClock<A>, other| own.merge(other.clone())),
            self.contender(CRDTS_BY_REFERENCE, |own: &mut crdts::VClock<A>, other| {
                for dot in other.iter() {
                    own.apply(crdts::Dot::new(dot.actor.clone(), dot.counter));
                }
            }),
            self.contender(VCLOCK, vclock::VClock::<A, u64>::merge),
        ]
    }

    fn contender<C: Clock>(self, name: &str, merge: impl Fn(&mut C, &C) + 'static) -> Contender {
        let count = if self.has_same_actors { 1 } else { BATCH_ENTRIES / self.actors };
        let inputs = random_pairs(count, self.actors, self.actors.div_ceil(2));
        if self.has_same_actors {
            let ids = || inputs[0].left.iter().map(|&(id, _)| id);
            let make = |counters: &[u64]| C::of(ids().zip(counters.iter().copied()));
            let state = State::of(&Chain::new(self.actors, Changing::Half, 1), make);
            return state.contender(name, C::clone_from, merge, C::counters);
        }

        let pairs: Vec<Pair<C>> = inputs.iter().map(Pair::new).collect();
        Contender::with_reset(
            name,
            pairs.len() as u64,
            pairs,
            // A fresh clone has no spare capacity, so each merge includes the cost of growing.
            |pairs| pairs.iter_mut().for_each(|pair| pair.own = pair.start.clone()),
            move |pairs| {
                for pair in pairs {
                    merge(black_box(&mut pair.own), black_box(&pair.other));
                }
            },
            |pairs| pairs.iter().flat_map(|pair| pair.own.counters()).collect(),
        )
        .timed_by_lap()
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.has_names { "names" } else { "integers" };
        write!(f, "{kind}, {}", if self.has_same_actors { "the same" } else { "half new" })
    }
}

/// A clock, its initial value, and the clock to merge into it.
struct Pair<C> {
    own: C,
    start: C,
    other: C,
}

impl<C: Clock> Pair<C> {
    fn new(input: &Meeting) -> Self {
        let start = C::of(input.left.iter().copied());
        Self { own: start.clone(), start, other: C::of(input.right.iter().copied()) }
    }
}

/// The textbook merge, except that it clones only the actors that are new.
fn merge_maps<A: Actor>(own: &mut HashMap<A, u64>, other: &HashMap<A, u64>) {
    for (actor, &counter) in other {
        if let Some(known) = own.get_mut(actor) {
            *known = counter.max(*known);
        } else {
            own.insert(actor.clone(), counter);
        }
    }
}

trait Actor: Clone + Debug + Hash + Ord + 'static {
    fn of(id: usize) -> Self;
}

impl Actor for usize {
    fn of(id: usize) -> Self {
        id
    }
}

impl Actor for String {
    /// Returns a name like a host name: fixed length, with a common prefix.
    fn of(id: usize) -> Self {
        format!("node-{id:08x}")
    }
}

trait Clock: Clone + 'static {
    fn of(entries: impl Iterator<Item = (usize, u64)>) -> Self;

    /// The counters, in the order of their actors.
    fn counters(&self) -> Vec<u64>;
}

impl<A: Actor> Clock for VersionVector<A> {
    fn of(entries: impl Iterator<Item = (usize, u64)>) -> Self {
        entries.map(|(id, counter)| (A::of(id), counter)).collect()
    }

    fn counters(&self) -> Vec<u64> {
        self.iter().map(|(_, counter)| counter).collect()
    }
}

impl<A: Actor> Clock for HashMap<A, u64> {
    fn of(entries: impl Iterator<Item = (usize, u64)>) -> Self {
        entries.map(|(id, counter)| (A::of(id), counter)).collect()
    }

    fn counters(&self) -> Vec<u64> {
        BTreeMap::from_iter(self).into_values().copied().collect()
    }
}

impl<A: Actor> Clock for crdts::VClock<A> {
    fn of(entries: impl Iterator<Item = (usize, u64)>) -> Self {
        entries.map(|(id, counter)| crdts::Dot::new(A::of(id), counter)).collect()
    }

    fn counters(&self) -> Vec<u64> {
        self.dots.values().copied().collect()
    }
}

impl<A: Actor> Clock for vclock::VClock<A, u64> {
    fn of(entries: impl Iterator<Item = (usize, u64)>) -> Self {
        HashMap::of(entries).into()
    }

    fn counters(&self) -> Vec<u64> {
        let map: HashMap<A, u64> = self.clone().into();
        map.counters()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contenders_agree_in_every_case() {
        let versions = Versions::measure(Effort { rounds: 1, round_ns: 1 }).unwrap();
        assert_eq!(versions.rows().len(), 4 * SIZES.len() * (1 + HEADINGS.len()));
        assert!(versions.table().lines().all(|line| line.len() <= 80));
    }
}
