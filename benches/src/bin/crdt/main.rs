//! The `crdt` benchmark binary: merges and delta sizes of `crdt`, compared with the `crdts` crate.
//!
//! Both libraries run the same updates: a common history, then two replicas that diverge. One
//! replica is merged into a fresh copy of the other. The time of the copy does not count.

mod deltas;
mod edits;

use std::hint::black_box;
use std::process::ExitCode;

use benches::clocks::Random;
use benches::{Contender, Effort, Error, Options, Report, Row, ended, name_clock, time_anew};
use clap::Parser;
use crdt::{Counter, DeltaSet, Diff, HlcStamp, LwwRegister, Merge, MvRegister, OrMap, OrSet};
use crdts::{CmRDT, CvRDT, LWWReg, MVReg, Map, Orswot, PNCounter};
use serde::Serialize;

/// Benchmarks CRDT merges and deltas against the crdts crate
#[derive(Parser)]
struct Command {
    #[command(flatten)]
    options: Options,
}

/// Independent merges in one batch.
const MERGES: usize = 16;

fn main() -> ExitCode {
    ended(run(Command::parse().options))
}

fn run(options: Options) -> Result<(), Error> {
    type Contenders = fn(Load) -> Vec<Contender>;
    let counter: Contenders = contenders::<Counter<u64>, PNCounter<u64>>;
    let set: Contenders = contenders::<DeltaSet<u64, u64>, Orswot<u64, u64>>;
    let or_set: Contenders = contenders::<OrSet<u64, u64>, Orswot<u64, u64>>;
    let counters: Contenders = contenders::<Counters, PeerCounters>;
    let sets: Contenders = contenders::<Sets, PeerSets>;
    let last: Contenders = contenders::<LwwRegister<u64, u64>, LWWReg<u64, (u64, u64)>>;
    let multi: Contenders = contenders::<MvRegister<u64, u64>, MVReg<u64, u64>>;

    let load = |actors, common, diverging| Load { actors, common, diverging };
    let cases = [
        ("Counter, 3 actors", counter, load(3, 30, 2)),
        ("Counter, 16 actors", counter, load(16, 160, 8)),
        ("Counter, 256 actors", counter, load(256, 2_560, 128)),
        ("DeltaSet, 20 + 2", set, load(3, 20, 2)),
        ("DeltaSet, 2,000 + 100", set, load(3, 2_000, 100)),
        ("DeltaSet, 2,000 + 0", set, load(3, 2_000, 0)),
        ("DeltaSet, 0 + 1,000", set, load(3, 0, 1_000)),
        ("OrSet, 2,000 + 100", or_set, load(3, 2_000, 100)),
        ("OrSet, 0 + 1,000", or_set, load(3, 0, 1_000)),
        ("OrMap<Counter>, 20 + 2", counters, load(3, 20, 2)),
        ("OrMap<Counter>, 2,000 + 100", counters, load(3, 2_000, 100)),
        ("OrMap<Counter>, 0 + 1,000", counters, load(3, 0, 1_000)),
        ("OrMap<DeltaSet>, 2,000 + 100", sets, load(3, 2_000, 100)),
        ("LwwRegister", last, load(3, 3, 1)),
        ("MvRegister, 3 actors", multi, load(3, 30, 1)),
        ("MvRegister, 16 actors", multi, load(16, 160, 8)),
    ];

    let report = Report::new("crdt", options);
    let effort = Effort::of(options);
    report.prose(&name_clock(HEADING))?;
    for (case, contenders, load) in cases {
        let timed = time_anew(case, || contenders(load), effort)?;
        report.table(case, &Row::compare(case, Some(load.actors as usize), &timed))?;
    }

    deltas::run(&report, options)?;
    edits::run(&report, effort)?;
    report.table(SIZES_HEADING, &sizes().concat())
}

const HEADING: &str = "\
CRDT merge: {clock} time per merge. peer/ours above 1 means that we are faster.
crdts merges by value: `owned` leaves out the clone and the drop of the argument.
`20 + 2`: the replicas share 20 updates, and each has 2 more.";

/// The workload of a benchmark case.
#[derive(Clone, Copy)]
struct Load {
    actors: u64,
    /// The number of updates applied at both replicas.
    common: u64,
    /// The number of further updates at each replica. The two replicas use disjoint actors for
    /// them.
    diverging: u64,
}

impl Load {
    fn replicas<R: Replica>(self, seed: u64) -> (R, R) {
        let mut random = Random::new(seed);
        let values = self.common + 2 * self.diverging;
        let mut update = |replica: &mut R, actor, time| {
            let (value, is_removal) = (random.below(values), random.below(4) == 0);
            replica.update(Update { actor, time, value, is_removal });
        };

        let mut left = R::default();
        (0..self.common).for_each(|time| update(&mut left, time % self.actors, time));
        let mut right = left.clone();
        for step in 0..self.diverging {
            let (actor, time) = (2 * (step % (self.actors / 2)), self.common + 2 * step);
            // Each side has the last write in half of the merges.
            update(&mut left, actor, time + seed % 2);
            update(&mut right, actor + 1, time + 1 - seed % 2);
        }
        (left, right)
    }
}

#[derive(Clone, Copy)]
struct Update {
    actor: u64,
    time: u64,
    value: u64,
    /// Decrements a counter, and removes from a set or a map.
    is_removal: bool,
}

/// A CRDT of either library.
trait Replica: Clone + Default + 'static {
    fn update(&mut self, update: Update);

    /// Returns the contents, in any order. For a map, returns only the keys: in `crdts`, an update
    /// that is concurrent with a removal can restore the removed part of a value.
    fn values(&self) -> Vec<u64>;
}

fn contenders<Ours: Replica + Merge, Theirs: Replica + CvRDT>(load: Load) -> Vec<Contender> {
    vec![
        contender("crdt", load, false, |own: &mut Ours, other, _| {
            own.merge(other);
        }),
        contender("crdts 7.3.2, cloned", load, false, |own: &mut Theirs, other, _| {
            own.merge(other.clone());
        }),
        contender("crdts 7.3.2, owned", load, true, |own: &mut Theirs, _, copy| {
            if let Some(other) = copy.take() {
                own.merge(other);
            }
        }),
    ]
}

/// The operands of one merge.
struct Pair<R> {
    start: R,
    own: R,
    other: R,
    /// A copy of `other` for a merge that consumes its argument.
    copy: Option<R>,
}

fn contender<R: Replica>(
    name: &str,
    load: Load,
    needs_copy: bool,
    merge: impl Fn(&mut R, &R, &mut Option<R>) + 'static,
) -> Contender {
    let pairs = (0..MERGES as u64).map(|seed| {
        let (start, other) = load.replicas::<R>(seed);
        Pair { own: start.clone(), start, other, copy: None }
    });

    let reset = move |pairs: &mut Vec<Pair<R>>| {
        for pair in pairs {
            pair.own = pair.start.clone();
            pair.copy = needs_copy.then(|| pair.other.clone());
        }
    };
    let run = move |pairs: &mut Vec<Pair<R>>| {
        for Pair { own, other, copy, .. } in pairs {
            merge(black_box(own), black_box(other), copy);
        }
    };
    let result = |pairs: &Vec<Pair<R>>| {
        let sorted = |pair: &Pair<R>| {
            let mut values = pair.own.values();
            values.sort_unstable();
            values
        };
        pairs.iter().flat_map(sorted).collect()
    };

    let contender = Contender::with_reset(name, MERGES as u64, pairs.collect(), reset, run, result);
    let is_large = load.common + load.diverging >= 1_000;
    if is_large { contender.timed_by_lap() } else { contender }
}

const NO_OVERFLOW: &str = "a few thousand small updates cannot overflow a counter";

impl Replica for Counter<u64> {
    fn update(&mut self, Update { actor, value, is_removal, .. }: Update) {
        let amount = 1 + value as i64;
        self.add(&actor, if is_removal { -amount } else { amount }).expect(NO_OVERFLOW);
    }

    fn values(&self) -> Vec<u64> {
        vec![self.value() as u64]
    }
}

impl Replica for PNCounter<u64> {
    fn update(&mut self, Update { actor, value, is_removal, .. }: Update) {
        let operation = if is_removal { Self::dec_many } else { Self::inc_many };
        self.apply(operation(self, actor, 1 + value));
    }

    fn values(&self) -> Vec<u64> {
        vec![i64::try_from(self.read()).expect(NO_OVERFLOW) as u64]
    }
}

impl Replica for OrSet<u64, u64> {
    fn update(&mut self, Update { actor, value, is_removal, .. }: Update) {
        if is_removal {
            self.remove(&value);
        } else {
            self.insert(&actor, value).expect(NO_OVERFLOW);
        }
    }

    fn values(&self) -> Vec<u64> {
        self.iter().copied().collect()
    }
}

impl Replica for DeltaSet<u64, u64> {
    fn update(&mut self, Update { actor, value, is_removal, .. }: Update) {
        if is_removal {
            self.remove(&value);
        } else {
            self.insert(&actor, value).expect(NO_OVERFLOW);
        }
    }

    fn values(&self) -> Vec<u64> {
        self.iter().copied().collect()
    }
}

impl Replica for Orswot<u64, u64> {
    fn update(&mut self, Update { actor, value, is_removal, .. }: Update) {
        self.apply(if is_removal {
            self.rm(value, self.contains(&value).derive_rm_ctx())
        } else {
            self.add(value, self.read_ctx().derive_add_ctx(actor))
        });
    }

    fn values(&self) -> Vec<u64> {
        self.read().val.into_iter().collect()
    }
}

impl Replica for LwwRegister<u64, u64> {
    fn update(&mut self, Update { actor, time, value, .. }: Update) {
        self.set_at(&actor, value, HlcStamp::from_u64(time));
    }

    fn values(&self) -> Vec<u64> {
        self.get().into_iter().copied().collect()
    }
}

impl Replica for LWWReg<u64, (u64, u64)> {
    fn update(&mut self, Update { actor, time, value, .. }: Update) {
        Self::update(self, value, (time, actor));
    }

    fn values(&self) -> Vec<u64> {
        vec![self.val]
    }
}

impl Replica for MvRegister<u64, u64> {
    fn update(&mut self, Update { actor, value, .. }: Update) {
        self.set(&actor, value).expect(NO_OVERFLOW);
    }

    fn values(&self) -> Vec<u64> {
        Self::values(self).copied().collect()
    }
}

impl Replica for MVReg<u64, u64> {
    fn update(&mut self, Update { actor, value, .. }: Update) {
        self.apply(self.write(value, self.read_ctx().derive_add_ctx(actor)));
    }

    fn values(&self) -> Vec<u64> {
        self.read().val
    }
}

type Counters = OrMap<u64, Counter<u64>>;
type PeerCounters = Map<u64, PNCounter<u64>, u64>;
type Sets = OrMap<u64, DeltaSet<u64, u64>>;
type PeerSets = Map<u64, Orswot<u64, u64>, u64>;

/// In a map of sets, this many values belong to one key.
const VALUES_PER_SET: u64 = 8;

impl Replica for Counters {
    fn update(&mut self, Update { actor, value, is_removal, .. }: Update) {
        if is_removal {
            self.remove(&actor, &value).expect(NO_OVERFLOW);
        } else {
            Self::update(self, &actor, value, |counter| counter.add(1)).expect(NO_OVERFLOW);
        }
    }

    fn values(&self) -> Vec<u64> {
        self.keys().copied().collect()
    }
}

impl Replica for PeerCounters {
    fn update(&mut self, Update { actor, value, is_removal, .. }: Update) {
        self.apply(if is_removal {
            self.rm(value, self.get(&value).derive_rm_ctx())
        } else {
            let context = self.read_ctx().derive_add_ctx(actor);
            Self::update(self, value, context, |counter, _| counter.inc(actor))
        });
    }

    fn values(&self) -> Vec<u64> {
        self.keys().map(|key| *key.val).collect()
    }
}

impl Replica for Sets {
    fn update(&mut self, Update { actor, value, is_removal, .. }: Update) {
        let key = value / VALUES_PER_SET;
        if is_removal {
            self.remove(&actor, &key).expect(NO_OVERFLOW);
        } else {
            Self::update(self, &actor, key, |set| set.insert(value)).expect(NO_OVERFLOW);
        }
    }

    fn values(&self) -> Vec<u64> {
        self.keys().copied().collect()
    }
}

impl Replica for PeerSets {
    fn update(&mut self, Update { actor, value, is_removal, .. }: Update) {
        let key = value / VALUES_PER_SET;
        self.apply(if is_removal {
            self.rm(key, self.get(&key).derive_rm_ctx())
        } else {
            let context = self.read_ctx().derive_add_ctx(actor);
            Self::update(self, key, context, |set, context| set.add(value, context))
        });
    }

    fn values(&self) -> Vec<u64> {
        self.keys().map(|key| *key.val).collect()
    }
}

const SIZES_HEADING: &str = "\
Bytes in bincode of one change to 1,000 elements or keys. A replica requests a lost delta with a
summary. crdts has no deltas: it sends its state, or an operation that must arrive in order and
cannot be recomputed after a loss.";

const ELEMENTS: u64 = 1_000;

/// Makes one change to both libraries' replicas of 1,000 elements, which three actors wrote, and
/// returns the bytes that each sends.
fn sizes_of<Ours, Theirs>(
    case: &str,
    ours: impl FnOnce(&mut Ours) -> Ours,
    theirs: impl FnOnce(&Theirs) -> Theirs::Op,
) -> [Row; 3]
where
    Ours: Replica + Diff<Summary: Serialize> + Serialize,
    Theirs: Replica + CmRDT<Op: Serialize> + Serialize,
{
    let mut own = Ours::default();
    let mut peer = Theirs::default();
    for value in 0..ELEMENTS {
        let update = Update { actor: value % 3, time: value, value, is_removal: false };
        own.update(update);
        peer.update(update);
    }

    let summary_bytes = bytes(&own.summary());
    let operation = theirs(&peer);
    let operation_bytes = bytes(&operation);
    peer.apply(operation);

    let row = |contender, bytes: f64| {
        Row::new(case, Some(ELEMENTS as usize), contender).with_figure("bytes", bytes)
    };
    [
        row("crdt, delta", bytes(&ours(&mut own))).with_figure("summary_bytes", summary_bytes),
        row("crdts 7.3.2, state", bytes(&peer)),
        row("crdts 7.3.2, operation", operation_bytes),
    ]
}

fn sizes() -> [[Row; 3]; 4] {
    // Actor 0 changes an element of actor 1, so that removing a counter must record a reset marker.
    let (actor, old) = (0, 997);
    [
        sizes_of(
            "DeltaSet, insert",
            |set: &mut DeltaSet<_, _>| set.insert(&actor, ELEMENTS).expect(NO_OVERFLOW),
            |set: &Orswot<_, _>| set.add(ELEMENTS, set.read_ctx().derive_add_ctx(actor)),
        ),
        sizes_of(
            "DeltaSet, remove",
            |set: &mut DeltaSet<_, _>| set.remove(&old),
            |set: &Orswot<_, _>| set.rm(old, set.contains(&old).derive_rm_ctx()),
        ),
        sizes_of(
            "OrMap<Counter>, add",
            |map: &mut Counters| {
                Counters::update(map, &actor, old, |counter| counter.add(1)).expect(NO_OVERFLOW)
            },
            |map: &PeerCounters| {
                let context = map.read_ctx().derive_add_ctx(actor);
                PeerCounters::update(map, old, context, |counter, _| counter.inc(actor))
            },
        ),
        sizes_of(
            "OrMap<Counter>, remove",
            |map: &mut Counters| map.remove(&actor, &old).expect(NO_OVERFLOW),
            |map: &PeerCounters| map.rm(old, map.get(&old).derive_rm_ctx()),
        ),
    ]
}

fn bytes(value: &impl Serialize) -> f64 {
    let encoded = bincode::serde::encode_to_vec(value, bincode::config::standard());
    encoded.expect("bincode encodes integers and collections").len() as f64
}
