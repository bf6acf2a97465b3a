//! Benchmark of tree clocks against dense clocks, on message traces of varying locality.

use std::hint::black_box;

use clocks::VectorClock;
use clocks::specialized::TreeClock;

use super::Random;
use crate::Contender;

/// Our dense clock, merging on every receive.
pub const OURS: &str = "clocks VectorClock";
/// Our dense clock, skipping the merge if it already knows the sender's last event.
pub const OURS_SKIPPING: &str = "clocks VectorClock, skip if known";
/// Our tree clock.
pub const TREE: &str = "clocks TreeClock";

/// The pattern of senders and receivers.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Trace {
    /// Two random actors.
    Random,
    /// A server alternately receives from a random client and replies to it.
    Star,
    /// A random actor receives from its predecessor in a ring.
    Ring,
    /// Groups of 4, with 1 % of messages from outside the group.
    Groups,
}

impl Trace {
    /// All traces with their names.
    pub const ALL: [(Self, &str); 4] = [
        (Self::Random, "receive, random pairs"),
        (Self::Star, "receive, star"),
        (Self::Ring, "receive, ring"),
        (Self::Groups, "receive, groups of 4, 99 % local"),
    ];

    /// Generates `count` pairs of receiver and sender.
    fn pairs(self, actors: usize, count: usize) -> Vec<[usize; 2]> {
        let mut random = Random::new(23);
        let mut below = |bound: usize| random.below(bound as u64) as usize;
        let mut client = 1;
        let mut pair = |step: usize| match self {
            Self::Random => {
                let to = below(actors);
                [to, (to + 1 + below(actors - 1)) % actors]
            }
            Self::Star if step.is_multiple_of(2) => {
                client = 1 + below(actors - 1);
                [0, client]
            }
            Self::Star => [client, 0],
            Self::Ring => {
                let to = below(actors);
                [to, (to + actors - 1) % actors]
            }
            Self::Groups => {
                let to = below(actors);
                if below(100) == 0 {
                    [to, (to + 1 + below(actors - 1)) % actors]
                } else {
                    [to, to / 4 * 4 + (to % 4 + 1 + below(3)) % 4]
                }
            }
        };
        (0..count).map(&mut pair).collect()
    }
}

/// Returns the dense and tree clock contenders for a trace, dense first. A batch has 8 receives per
/// actor, and at least 4096. Clocks are not reset between batches.
///
/// ```
/// use benches::clocks::tree;
/// use benches::{Effort, time};
/// let effort = Effort { rounds: 1, round_ns: 1000 };
/// let mut contenders = tree::contenders(64, tree::Trace::Ring);
/// assert_eq!(time("ring", &mut contenders, effort)?[0].name, tree::OURS);
/// # Ok::<(), benches::Error>(())
/// ```
#[must_use]
pub fn contenders(actors: usize, trace: Trace) -> Vec<Contender> {
    let pairs = trace.pairs(actors, (8 * actors).max(4096));
    let dense = || (0..actors).filter_map(|_| VectorClock::new(actors).ok()).collect();
    let trees = (0..actors).filter_map(|slot| TreeClock::new(actors, slot).ok());
    vec![
        contender(
            OURS,
            dense(),
            &pairs,
            |slot, _, own: &mut VectorClock, stamp| {
                let _ = black_box(own.receive(slot, stamp));
            },
            |clock| clock.as_slice().to_vec(),
        ),
        contender(
            OURS_SKIPPING,
            dense(),
            &pairs,
            |slot, sender, own: &mut VectorClock, stamp| {
                if own.get(sender) >= stamp.get(sender) {
                    let _ = black_box(own.tick(slot));
                } else {
                    let _ = black_box(own.receive(slot, stamp));
                }
            },
            |clock| clock.as_slice().to_vec(),
        ),
        contender(
            TREE,
            trees.collect(),
            &pairs,
            |_, _, own: &mut TreeClock, stamp| {
                let _ = black_box(own.receive(stamp));
            },
            |clock| clock.to_vector().as_slice().to_vec(),
        ),
    ]
}

fn contender<C: 'static>(
    name: &str,
    clocks: Vec<C>,
    pairs: &[[usize; 2]],
    receive: impl Fn(usize, usize, &mut C, &C) + 'static,
    counters: impl Fn(&C) -> Vec<u64> + 'static,
) -> Contender {
    Contender::new(
        name,
        pairs.len() as u64,
        (clocks, pairs.to_vec()),
        move |(clocks, pairs)| {
            for &[to, from] in &*pairs {
                if let Ok([own, stamp]) = clocks.get_disjoint_mut([to, from]) {
                    receive(to, from, black_box(own), black_box(stamp));
                }
            }
        },
        move |(clocks, _)| clocks.iter().flat_map(&counters).collect(),
    )
}
