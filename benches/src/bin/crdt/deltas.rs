//! The time to merge one delta into states of three sizes, and the memory of those states.
//!
//! Before each batch, the sender updates random keys. Only the receiver's merges are timed.

use std::hint::black_box;

use benches::clocks::Random;
use benches::{Contender, Effort, Error, Options, Report, Row, time};
use crdt::{Counter, DeltaSet, OrMap, TryMerge};

use crate::{Counters, NO_OVERFLOW};

type Set = DeltaSet<u64, u64>;
type Nested = OrMap<u64, OrMap<u64, Counter<u64>>>;

const SIZES: [u64; 3] = [1_000, 10_000, 100_000];
const DELTAS_PER_BATCH: u64 = 100;
const SENDER: u64 = 0;
const RECEIVER: u64 = 1;

const HEADING: &str = "
Merge of one delta, by the number of entries.
`cargo xtask bench crdt --allocations` adds the memory in bytes per entry.";

pub(crate) fn run(report: &Report, options: Options) -> Result<(), Error> {
    report.prose(HEADING)?;
    table::<Set>(report, "DeltaSet", options)?;
    table::<Counters>(report, "OrMap<Counter>", options)?;
    table::<Nested>(report, "OrMap<OrMap<Counter>>", options)
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Insert,
    Removal,
    Duplicate,
    Concurrent,
    Checked,
}

const KINDS: [(&str, Kind); 5] = [
    ("insert", Kind::Insert),
    ("removal", Kind::Removal),
    ("duplicate", Kind::Duplicate),
    ("concurrent write", Kind::Concurrent),
    ("try_merge", Kind::Checked),
];

fn table<T: Keyed>(report: &Report, name: &str, options: Options) -> Result<(), Error> {
    let mut rows = Vec::new();
    for (label, kind) in KINDS {
        let case = format!("{name}, {label}");
        let mut contenders = SIZES.map(|size| contender::<T>(kind, size));
        let timed = time(&case, &mut contenders, Effort::of(options))?;
        for (size, timed) in SIZES.into_iter().zip(&timed) {
            rows.extend(Row::compare(&case, Some(size as usize), [timed]));
        }
    }

    // JSON has these rows in every build, because `xtask` joins the rows of two builds.
    if options.json || cfg!(feature = "counted") {
        for size in SIZES {
            let row = Row::new(&format!("{name}, memory"), Some(size as usize), "crdt");
            #[cfg(feature = "counted")]
            let row = row.with_figure("bytes", bytes_per_entry::<T>(size) as f64);
            rows.push(row);
        }
    }
    report.table(name, &rows)
}

#[cfg(feature = "counted")]
fn bytes_per_entry<T: Keyed>(size: u64) -> u64 {
    let mut state = T::default();
    let usage = allocation_counter::measure(|| state = populated_state(size));
    usage.bytes_current as u64 / size
}

/// Returns a state that contains the keys `0..size`, inserted in a scattered order.
fn populated_state<T: Keyed>(size: u64) -> T {
    const PRIME: u64 = 7_919;
    let mut state = T::default();
    (0..size).for_each(|step| _ = state.write(SENDER, step * PRIME % size));
    state
}

fn contender<T: Keyed>(kind: Kind, size: u64) -> Contender {
    let sender: T = populated_state(size);
    let batch = Batch { receiver: sender.clone(), sender, keys: Vec::new(), deltas: Vec::new() };
    let mut random = Random::new(size);

    // Draw the keys from disjoint ranges, so that they are distinct.
    let stride = size / DELTAS_PER_BATCH;
    let reset = move |batch: &mut Batch<T>| {
        batch.restore();
        (0..DELTAS_PER_BATCH)
            .for_each(|index| batch.prepare(kind, index * stride + random.below(stride)));
    };
    let run = move |batch: &mut Batch<T>| {
        for delta in &batch.deltas {
            let has_changed = match kind {
                Kind::Checked => batch.receiver.try_merge(black_box(delta)) == Ok(true),
                _ => batch.receiver.merge(black_box(delta)),
            };
            assert_eq!(has_changed, kind != Kind::Duplicate);
        }
    };
    Contender::with_reset("crdt", DELTAS_PER_BATCH, batch, reset, run, |_| Vec::new())
        .timed_by_lap()
}

struct Batch<T> {
    sender: T,
    receiver: T,
    keys: Vec<u64>,
    deltas: Vec<T>,
}

impl<T: Keyed> Batch<T> {
    /// Writes the keys of the last batch again, so that the size stays constant.
    fn restore(&mut self) {
        self.deltas.clear();
        for key in self.keys.drain(..) {
            self.receiver.merge(&self.sender.write(SENDER, key));
        }
    }

    fn prepare(&mut self, kind: Kind, key: u64) {
        let Self { sender, receiver, .. } = self;
        if matches!(kind, Kind::Insert | Kind::Checked) {
            receiver.merge(&sender.delete(key));
        }

        let delta =
            if kind == Kind::Removal { sender.delete(key) } else { sender.write(SENDER, key) };
        match kind {
            Kind::Duplicate => _ = receiver.merge(&delta),
            Kind::Concurrent => _ = sender.merge(&receiver.write(RECEIVER, key)),
            Kind::Insert | Kind::Removal | Kind::Checked => {}
        }
        self.keys.push(key);
        self.deltas.push(delta);
    }
}

/// A set or a map. Its updates return their deltas.
trait Keyed: Clone + Default + TryMerge<Actor = u64> + 'static {
    fn write(&mut self, actor: u64, key: u64) -> Self;
    fn delete(&mut self, key: u64) -> Self;
}

impl Keyed for Set {
    fn write(&mut self, actor: u64, key: u64) -> Self {
        self.insert(&actor, key).expect(NO_OVERFLOW)
    }

    fn delete(&mut self, key: u64) -> Self {
        self.remove(&key)
    }
}

impl Keyed for Counters {
    fn write(&mut self, actor: u64, key: u64) -> Self {
        self.update(&actor, key, |counter| counter.add(1)).expect(NO_OVERFLOW)
    }

    fn delete(&mut self, key: u64) -> Self {
        self.remove(&SENDER, &key).expect(NO_OVERFLOW)
    }
}

/// The keys are distributed over ten inner maps.
impl Keyed for Nested {
    fn write(&mut self, actor: u64, key: u64) -> Self {
        let delta = self.update(&actor, key % 10, |inner| inner.update(key, |it| it.add(1)));
        delta.expect(NO_OVERFLOW)
    }

    fn delete(&mut self, key: u64) -> Self {
        self.update(&SENDER, key % 10, |inner| inner.remove(&key)).expect(NO_OVERFLOW)
    }
}
