//! The size of interval tree clocks under churn, as shown in `docs/membership.md`.

use clocks::itc::Stamp;
use clocks::wire::Wire;
use transport::environment::{Choose, Seeded};

/// A random index in `0..bound`.
fn below(rng: &mut Seeded, bound: usize) -> usize {
    // The documented figures use the raw 64-bit output modulo `bound`, whereas `choose` scales the
    // output. Scaling by `u64::MAX` gives the raw output minus one.
    let raw = rng.choose(u64::MAX) + 1;
    (raw % bound as u64) as usize
}

/// Selects the actor that absorbs the stamp of a departing actor.
#[derive(Clone, Copy, Debug)]
enum JoinPolicy {
    /// A random actor.
    Random,
    /// The actor that it was forked from, or the current holder of that actor's stamp.
    Parent,
    /// The actor whose identity tree grows the least.
    Neighbour,
    /// Like `Random`, but the sender and receiver of each message also call `sync`.
    RandomWithSync,
}

struct Actor {
    stamp: Stamp,
    name: usize,
}

struct Churn {
    policy: JoinPolicy,
    rng: Seeded,
    actors: Vec<Actor>,
    /// The parent of each actor, indexed by name.
    parents: Vec<usize>,
    /// The actor that absorbed each departed actor's stamp, indexed by name.
    successors: Vec<Option<usize>>,
}

impl Churn {
    fn new(policy: JoinPolicy, seed: u64) -> Self {
        let first = Actor { stamp: Stamp::seed(), name: 0 };
        let mut churn = Self {
            policy,
            rng: Seeded::new(seed),
            actors: vec![first],
            parents: vec![0],
            successors: vec![None],
        };
        while churn.actors.len() < LIVE {
            churn.arrive();
        }
        churn
    }

    /// One arrival, one departure, and one message between two actors.
    fn step(&mut self) {
        self.arrive();
        self.leave();

        let sender = below(&mut self.rng, self.actors.len());
        let message = self.actors[sender].stamp.send().unwrap();
        let receiver = below(&mut self.rng, self.actors.len());
        if receiver == sender {
            return;
        }
        self.actors[receiver].stamp.receive(&message).unwrap();

        if matches!(self.policy, JoinPolicy::RandomWithSync) {
            let (front, back) = self.actors.split_at_mut(sender.max(receiver));
            let (one, other) = (&mut front[sender.min(receiver)].stamp, &mut back[0].stamp);
            one.sync(other).unwrap();
        }
    }

    fn arrive(&mut self) {
        let parent = below(&mut self.rng, self.actors.len());
        let stamp = self.actors[parent].stamp.fork().unwrap();
        let name = self.parents.len();
        self.parents.push(self.actors[parent].name);
        self.successors.push(None);
        self.actors.push(Actor { stamp, name });
    }

    fn leave(&mut self) {
        let at = below(&mut self.rng, self.actors.len());
        let leaving = self.actors.swap_remove(at);
        let successor = match self.policy {
            JoinPolicy::Random | JoinPolicy::RandomWithSync => {
                below(&mut self.rng, self.actors.len())
            }
            JoinPolicy::Parent => self.parent_of(leaving.name),
            JoinPolicy::Neighbour => self.neighbour_of(&leaving.stamp),
        };
        self.successors[leaving.name] = Some(self.actors[successor].name);
        self.actors[successor].stamp.join(leaving.stamp).unwrap();
    }

    /// The index of the actor that holds the parent's stamp. Falls back to 0 if that is the
    /// departing actor itself, as when a parent was joined into its child.
    fn parent_of(&self, name: usize) -> usize {
        let mut parent = self.parents[name];
        while let Some(successor) = self.successors[parent] {
            parent = successor;
        }
        let index = self.actors.iter().position(|actor| actor.name == parent);
        index.unwrap_or(0)
    }

    fn neighbour_of(&self, leaving: &Stamp) -> usize {
        let added = |stamp: &Stamp| {
            let joined = stamp.joined_id_leaves(leaving).unwrap();
            joined as isize - stamp.id_leaves() as isize
        };
        let indices = 0..self.actors.len();
        indices.min_by_key(|&at| added(&self.actors[at].stamp)).unwrap()
    }

    /// The number of leaves of the largest event tree, and the encoded size of the largest stamp.
    fn sizes(&self) -> (usize, usize) {
        let stamps = || self.actors.iter().map(|actor| &actor.stamp);
        (
            stamps().map(|stamp| stamp.peek().leaves()).max().unwrap(),
            stamps().map(|stamp| stamp.to_bytes().len()).max().unwrap(),
        )
    }
}

/// The number of live actors.
const LIVE: usize = 16;

const STEPS: [usize; 6] = [100, 300, 1_000, 3_000, 5_000, 20_000];

/// The sizes after each step count in [`STEPS`], averaged over three runs.
fn curve(policy: JoinPolicy) -> [(usize, usize); STEPS.len()] {
    const RUNS: usize = 3;
    let mut runs = [1, 2, 3].map(|seed| Churn::new(policy, seed));
    let mut step = 0;
    STEPS.map(|until| {
        while step < until {
            runs.iter_mut().for_each(Churn::step);
            step += 1;
        }
        let sizes = runs.iter().map(Churn::sizes);
        let sum = sizes.fold((0, 0), |sum, size| (sum.0 + size.0, sum.1 + size.1));
        (sum.0 / RUNS, sum.1 / RUNS)
    })
}

#[test]
fn neighbour_join_keeps_stamps_small() {
    let expected = [(27, 39), (33, 48), (40, 55), (30, 44), (32, 47), (30, 41)];
    assert_eq!(curve(JoinPolicy::Neighbour), expected);
}

#[test]
fn random_join_inflates_stamps() {
    let expected = [(51, 75), (78, 117), (101, 151), (87, 131), (103, 157), (108, 164)];
    assert_eq!(curve(JoinPolicy::Random), expected);
}

#[test]
fn parent_join_grows_like_random_join() {
    let expected = [(45, 64), (78, 110), (108, 159), (142, 206), (75, 110), (91, 130)];
    assert_eq!(curve(JoinPolicy::Parent), expected);
}

#[test]
fn sync_limits_growth_of_random_join() {
    let expected = [(45, 65), (57, 82), (54, 81), (73, 104), (64, 91), (58, 87)];
    assert_eq!(curve(JoinPolicy::RandomWithSync), expected);
}
