//! Benchmarks of interval tree clocks, after a random history among a fixed number of actors.
//!
//! [`wrong_answers`] compares both libraries with the causal order. In the histories of the timings,
//! every second actor has events.

use std::collections::BTreeSet;
use std::hint::black_box;

use clocks::Causality;
use clocks::itc::{Events, Stamp};

use super::Random;
use crate::Contender;

/// The name of our contender.
pub const OURS: &str = "clocks itc";
/// The competitor, whose trees are boxed and passed by value.
pub const TREECLOCKS: &str = "treeclocks 0.10.6";

/// The measured operations.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Operation {
    /// Joins the event trees of two actors into a new tree.
    Join,
    /// Compares the event trees of two actors.
    Compare,
    /// Records an event on a copy of an actor's stamp.
    Event,
}

/// The operations that both libraries have.
trait Library: Sized + 'static {
    type Stamp: Clone;
    type Events: Clone;
    fn seed() -> Self::Stamp;
    fn fork(stamp: &mut Self::Stamp) -> Self::Stamp;
    fn event(stamp: &mut Self::Stamp);
    fn receive(stamp: &mut Self::Stamp, other: &Self::Stamp);
    fn events(stamp: &Self::Stamp) -> &Self::Events;
    fn join(left: &Self::Events, right: &Self::Events) -> Self::Events;
    fn compare(left: &Self::Events, right: &Self::Events) -> Causality;
}

struct Ours;

impl Library for Ours {
    type Stamp = Stamp;
    type Events = Events;

    fn seed() -> Stamp {
        Stamp::seed()
    }

    fn fork(stamp: &mut Stamp) -> Stamp {
        stamp.fork().unwrap_or_else(|_| Stamp::seed())
    }

    fn event(stamp: &mut Stamp) {
        let _ = black_box(stamp.event());
    }

    fn receive(stamp: &mut Stamp, other: &Stamp) {
        let _ = black_box(stamp.merge(other.peek()));
    }

    fn events(stamp: &Stamp) -> &Events {
        stamp.peek()
    }

    fn join(left: &Events, right: &Events) -> Events {
        let mut joined = Events::none();
        let _ = black_box(joined.join_into(left, right));
        joined
    }

    fn compare(left: &Events, right: &Events) -> Causality {
        left.compare(right)
    }
}

/// Returns the contenders for `operation` among `actors`, ours first. Results are checked by their
/// causal order relative to every actor, because equivalent trees may differ between libraries.
///
/// ```
/// use benches::clocks::interval;
/// use benches::{Effort, time};
/// let effort = Effort { rounds: 1, round_ns: 1000 };
/// let mut contenders = interval::contenders(8, interval::Operation::Join);
/// assert_eq!(time("join", &mut contenders, effort)?[0].name, interval::OURS);
/// # Ok::<(), benches::Error>(())
/// ```
#[must_use]
pub fn contenders(actors: usize, operation: Operation) -> Vec<Contender> {
    vec![
        contender::<Ours>(OURS, actors, operation),
        #[cfg(feature = "peers")]
        contender::<peer::Treeclocks>(TREECLOCKS, actors, operation),
    ]
}

/// Returns, for each library in this build, the number of wrong comparisons and the total, over 100
/// random histories of 8 actors.
///
/// ```
/// let counts = benches::clocks::interval::wrong_answers();
/// assert_eq!((counts[0].1, counts[0].2), (0, 6400));
/// ```
#[must_use]
pub fn wrong_answers() -> Vec<(&'static str, usize, usize)> {
    vec![
        wrong_answers_of::<Ours>(OURS),
        #[cfg(feature = "peers")]
        wrong_answers_of::<peer::Treeclocks>(TREECLOCKS),
    ]
}

fn wrong_answers_of<L: Library>(name: &'static str) -> (&'static str, usize, usize) {
    let (mut wrong, mut total) = (0, 0);
    for seed in 0..100 {
        let actors = history::<L>(8, 1, seed);
        for left in &actors {
            for right in &actors {
                let result = L::compare(L::events(&left.stamp), L::events(&right.stamp));
                total += 1;
                wrong += usize::from(result != set_order(&left.known, &right.known));
            }
        }
    }
    (name, wrong, total)
}

/// The causal order of two sets of events, by set inclusion.
fn set_order(left: &BTreeSet<usize>, right: &BTreeSet<usize>) -> Causality {
    match (left.is_subset(right), right.is_subset(left)) {
        (true, true) => Causality::Equal,
        (true, false) => Causality::Before,
        (false, true) => Causality::After,
        (false, false) => Causality::Concurrent,
    }
}

/// A stamp, and the IDs of the events in its causal history.
struct Actor<L: Library> {
    stamp: L::Stamp,
    known: BTreeSet<usize>,
}

/// Returns the actors after a random history with 8 steps per actor. Half of the steps are local
/// events, and half are messages. Only one in every `one_in` actors records events.
fn history<L: Library>(actors: usize, one_in: usize, seed: u64) -> Vec<Actor<L>> {
    let mut stamps = vec![L::seed()];
    while stamps.len() < actors {
        // Fork breadth-first, so that every actor owns an equal interval.
        for index in 0..stamps.len().min(actors - stamps.len()) {
            let stamp = L::fork(&mut stamps[index]);
            stamps.push(stamp);
        }
    }

    // The indexes of siblings in the tree differ by half the number of actors.
    let active = actors.div_ceil(one_in) as u64;
    let known = BTreeSet::new;
    let of_stamp = |stamp| Actor::<L> { stamp, known: known() };
    let mut all: Vec<Actor<L>> = stamps.into_iter().map(of_stamp).collect();

    let mut random = Random::new(seed);
    for number in 0..4 * actors {
        let actor = &mut all[random.below(active) as usize];
        L::event(&mut actor.stamp);
        actor.known.insert(number);

        let mut any = || random.below(actors as u64) as usize;
        let (to, from) = (any(), any());
        let (sent, known) = (all[from].stamp.clone(), all[from].known.clone());
        L::receive(&mut all[to].stamp, &sent);
        all[to].known.extend(known);
    }
    all
}

fn contender<L: Library>(name: &str, actors: usize, operation: Operation) -> Contender {
    let history = history::<L>(actors, 2, 17);
    let stamps: Vec<L::Stamp> = history.into_iter().map(|actor| actor.stamp).collect();
    let mut random = Random::new(19);
    let mut below = |bound: usize| random.below(bound as u64) as usize;
    // Record events only at actors that already have some.
    let pairs: Vec<(usize, usize)> =
        (0..16).map(|_| (below(actors.div_ceil(2)), below(actors))).collect();

    Contender::new(
        name,
        pairs.len() as u64,
        (stamps, pairs),
        move |(stamps, pairs)| {
            for &(left, right) in &*pairs {
                let [left, right] = black_box([&stamps[left], &stamps[right]]);
                let (before, other) = (L::events(left), L::events(right));
                match operation {
                    Operation::Join => drop(black_box(L::join(before, other))),
                    Operation::Compare => drop(black_box(L::compare(before, other))),
                    Operation::Event => {
                        let mut stamp = left.clone();
                        L::event(&mut stamp);
                        drop(black_box(stamp));
                    }
                }
            }
        },
        move |(stamps, pairs)| {
            let mut result = Vec::new();
            for &(left, right) in pairs {
                let mut stamp = stamps[left].clone();
                let own = match operation {
                    Operation::Join => L::join(L::events(&stamp), L::events(&stamps[right])),
                    Operation::Compare => L::events(&stamp).clone(),
                    Operation::Event => {
                        L::event(&mut stamp);
                        L::events(&stamp).clone()
                    }
                };
                let others = stamps.iter().map(|other| L::compare(&own, L::events(other)));
                result.extend(others.map(|causality| causality as u64));
            }
            result
        },
    )
}

#[cfg(feature = "peers")]
mod peer {
    use std::cmp::Ordering;

    use clocks::Causality;
    use treeclocks::{EventTree, ItcPair};

    use super::Library;

    pub(super) struct Treeclocks;

    impl Library for Treeclocks {
        type Stamp = ItcPair;
        type Events = EventTree;

        fn seed() -> ItcPair {
            ItcPair::new()
        }

        fn fork(stamp: &mut ItcPair) -> ItcPair {
            stamp.fork()
        }

        fn event(stamp: &mut ItcPair) {
            stamp.event();
        }

        fn receive(stamp: &mut ItcPair, other: &ItcPair) {
            stamp.sync(&other.timestamp);
        }

        fn events(stamp: &ItcPair) -> &EventTree {
            &stamp.timestamp
        }

        fn join(left: &EventTree, right: &EventTree) -> EventTree {
            left.clone().join(right.clone())
        }

        fn compare(left: &EventTree, right: &EventTree) -> Causality {
            match left.partial_cmp(right) {
                Some(Ordering::Equal) => Causality::Equal,
                Some(Ordering::Less) => Causality::Before,
                Some(Ordering::Greater) => Causality::After,
                None => Causality::Concurrent,
            }
        }
    }
}
