//! Which builds pass the replay check.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::*;

/// Defines a service whose commands are numbers.
macro_rules! service {
    ($name:ident $fields:tt, |$state:ident, $amount:ident| $apply:expr $(, $digest:expr)?) => {
        #[derive(Default, Deserialize, Serialize)]
        struct $name $fields

        impl Service for $name {
            type Command = u64;
            type Reply = serde_json::Value;

            fn apply(&mut self, $amount: u64, _: Context) -> Self::Reply {
                let $state = self;
                serde_json::to_value($apply).unwrap()
            }

            $(fn digest(&self) -> Option<u64> {
                let $state = self;
                Some($digest)
            })?
        }
    };
}

fn deposit(total: &mut u64, amount: u64) -> u64 {
    *total += amount;
    *total
}

service!(Plain { total: u64 }, |it, amount| deposit(&mut it.total, amount));
service!(Capped { total: u64 }, |it, amount| deposit(&mut it.total, amount.min(9)));
service!(Reworded { total: u64 }, |it, amount| deposit(&mut it.total, amount).to_string());
service!(Renamed { sum: u64 }, |it, amount| deposit(&mut it.sum, amount));
service!(RenamedCapped { sum: u64 }, |it, amount| deposit(&mut it.sum, amount.min(9)));
service!(Extended { total: u64, fees: u64, note: Option<u8> }, |it, amount| deposit(&mut it.total, amount));
service!(Counted { total: u64, calls: u64 }, |it, amount| {
    it.calls += 1;
    deposit(&mut it.total, amount)
});
service!(Hashed { total: u64 }, |it, amount| deposit(&mut it.total, amount), it.total);
service!(Rehashed { total: u64 }, |it, amount| deposit(&mut it.total, amount), !it.total);
service!(HashedCapped { total: u64 }, |it, amount| deposit(&mut it.total, amount.min(9)), it.total);
service!(Silent { total: u64 }, |it, amount| deposit(&mut it.total, amount) > 0);
service!(SilentCapped { total: u64, fees: u64 }, |it, amount| deposit(
    &mut it.total,
    amount.min(9)
) > 0);
service!(Listed { items: HashSet<u64> }, |it, amount| {
    it.items.extend(0..amount);
    it.items.iter().copied().collect::<Vec<_>>()
});

/// A machine that has a baseline to reach, and has only opened a session.
fn replaying<S: Service>(version: u32, baseline: Option<Baseline>) -> Log {
    let build = Build { version, ..Build::of::<S>() };
    let mut log = Log { machine: machine(build), time: Time::ZERO };
    log.machine.replay.get_mut().expect(baseline, None);
    log.open(0, 1);
    log
}

fn deposit_twice(log: &mut Log) {
    log.write(add(0, 50));
    log.write(add(1, 5));
}

fn baseline<S: Service>() -> Option<Baseline> {
    let mut log = replaying::<S>(1, None);
    deposit_twice(&mut log);
    log.machine.take_baseline();
    log.machine.replay.get_mut().baseline().cloned()
}

/// Whether `New` starts after `Old`: under the same version, and under the next one.
fn starts<Old: Service, New: Service>() -> [bool; 2] {
    [1, 2].map(|version| {
        let mut log = replaying::<New>(version, baseline::<Old>());
        deposit_twice(&mut log);
        log.machine.halt().is_none()
    })
}

#[test]
fn same_behaviour_passes() {
    assert_eq!(starts::<Plain, Plain>(), [true; 2]);
    assert_eq!(starts::<Listed, Listed>(), [true; 2]);
    assert_eq!(starts::<Plain, Extended>(), [true; 2]);
    assert_eq!(starts::<Plain, Counted>(), [true; 2]);
    assert_eq!(starts::<Extended, Plain>(), [true; 2]);
    assert_eq!(starts::<Plain, Renamed>(), [true; 2]);
}

#[test]
fn new_digest_passes() {
    assert_eq!(starts::<Plain, Hashed>(), [true; 2]);
    assert_eq!(starts::<Hashed, Rehashed>(), [true; 2]);
    assert_eq!(starts::<Hashed, Plain>(), [true; 2]);
}

#[test]
fn changed_state_fails() {
    assert_eq!(starts::<Plain, Capped>(), [false; 2]);
    assert_eq!(starts::<Hashed, HashedCapped>(), [false; 2]);
    assert_eq!(starts::<Silent, SilentCapped>(), [false; 2]);
}

#[test]
fn replies_decide_if_shape_may_differ() {
    assert_eq!(starts::<Plain, RenamedCapped>(), [false; 2]);
    assert_eq!(starts::<Plain, HashedCapped>(), [false; 2]);
    assert_eq!(starts::<Plain, Reworded>(), [true, false]);
}

#[test]
fn baseline_inside_batch_is_checked() {
    let mut log = replaying::<Plain>(1, baseline::<Plain>());
    for (index, write) in (2..).zip([add(0, 50), add(1, 5), add(2, 1)]) {
        log.machine.apply(Index(index), &Entry::Stamped(Time::ZERO, Action::Write(write)));
    }
    log.machine.reached(Index(4));
    assert!(log.machine.halt().is_none() && !log.machine.is_unchecked());
}

#[test]
fn snapshot_waits_for_check() {
    let writes_snapshot = |mut log: Log| {
        log.write(add(0, 50));
        assert!(log.machine.is_unchecked());
        for is_first in [true, false] {
            assert_eq!(log.machine.next_chunk(is_first), Some((Vec::new(), false)));
        }
        log.write(add(1, 5));
        log.machine.next_chunk(false).is_some_and(|(entries, _)| !entries.is_empty())
    };
    assert!(writes_snapshot(replaying::<Plain>(2, baseline::<Plain>())));
    assert!(!writes_snapshot(replaying::<Capped>(2, baseline::<Plain>())));
}

#[test]
fn later_snapshot_ends_check() {
    let mut log = replaying::<Plain>(1, baseline::<Plain>());
    log.load(&replaying::<Plain>(1, None).machine.snapshot());
    assert!(log.machine.halt().is_none() && !log.machine.is_unchecked());
}

/// Whether `New` starts from the baseline of a comparison, under each of the two versions.
fn starts_after_crash<Old: Service, New: Service>() -> [bool; 2] {
    let mut old = replaying::<Old>(1, None);
    deposit_twice(&mut old);
    old.machine.begin_scan(old.machine.applied).unwrap();
    [1, 2].map(|version| {
        let mut log = replaying::<New>(version, old.machine.replay.get_mut().baseline().cloned());
        deposit_twice(&mut log);
        log.machine.halt().is_none()
    })
}

#[test]
fn own_digest_is_checked_after_crash() {
    service!(Quiet { total: u64 }, |it, amount| it.total += amount, it.total);
    service!(QuietCapped { total: u64 }, |it, amount| it.total += amount.min(9), it.total);
    assert_eq!(starts_after_crash::<Quiet, QuietCapped>(), [false; 2]);
    assert_eq!(starts_after_crash::<Hashed, Rehashed>(), [true; 2]);
}

#[test]
fn replies_are_checked_after_abandoned_snapshots() {
    let mut old = replaying::<Plain>(1, None);
    deposit_twice(&mut old);
    for _ in 0..9 {
        old.machine.next_chunk(true);
        old.machine.abandon_snapshot();
    }
    old.machine.take_baseline();

    let mut log = replaying::<RenamedCapped>(2, old.machine.replay.get_mut().baseline().cloned());
    deposit_twice(&mut log);
    assert!(log.machine.halt().is_some());
}

#[test]
fn replies_are_checked_from_snapshot_of_replay() {
    let mut old = replaying::<Plain>(1, baseline::<Plain>());
    let (index, snapshot) = (Index(old.machine.applied), old.machine.snapshot());
    old.machine.next_chunk(true);
    deposit_twice(&mut old);
    let baseline = old.machine.replay.get_mut().baseline().cloned();

    let passes = |mut log: Log| {
        log.machine.clear();
        snapshot.iter().for_each(|part| log.machine.load(index, part));
        log.machine.loaded(index);
        deposit_twice(&mut log);
        log.machine.halt().is_none()
    };
    assert!(passes(replaying::<Plain>(2, baseline.clone())));
    assert!(!passes(replaying::<Reworded>(2, baseline)));
}

#[test]
fn lost_entry_of_flattened_map_fails() {
    service!(All { #[serde(flatten)] map: BTreeMap<String, u64> }, |it, amount| {
        it.map.extend((0..amount * 50).map(|key| (key.to_string(), 0)));
    });
    service!(Fewer { #[serde(flatten)] map: BTreeMap<String, u64> }, |it, amount| {
        it.map.extend((0..amount).map(|key| (key.to_string(), 0)));
    });
    assert_eq!(starts::<All, All>(), [true; 2]);
    assert_eq!(starts::<All, Fewer>(), [false; 2]);
    assert_eq!(starts::<Fewer, All>(), [false; 2]);
}

#[test]
fn lost_variant_of_tagged_enum_fails() {
    macro_rules! check {
        ($($tagging:tt)+) => {{
            #[derive(Deserialize, Serialize)]
            #[serde($($tagging)+)]
            enum Order {
                Small { amount: u64 },
                Large { total: u64 },
            }
            service!(Split { orders: Vec<Order> }, |it, amount| it.orders.push(match amount {
                0..10 => Order::Small { amount },
                total => Order::Large { total },
            }));
            service!(Merged { orders: Vec<Order> }, |it, amount| it.orders.push(Order::Small { amount }));
            assert_eq!(starts::<Split, Split>(), [true; 2]);
            assert_eq!(starts::<Split, Merged>(), [false; 2]);
        }};
    }
    check!(tag = "type");
    check!(tag = "type", content = "content");
}

#[test]
fn wrapper_around_list_passes() {
    #[derive(Deserialize, Serialize)]
    #[serde(transparent)]
    struct Queue(Vec<u64>);

    service!(Bare { all: Vec<Vec<u64>> }, |it, amount| it.all.push(vec![amount, 1]));
    service!(Reversed { all: Vec<Vec<u64>> }, |it, amount| it.all.push(vec![1, amount]));
    service!(Wrapped { all: Vec<Queue> }, |it, amount| it.all.push(Queue(vec![amount, 1])));
    service!(Lists { two: (Vec<u64>, Vec<u64>) }, |it, amount| it.two.1.insert(0, amount));
    service!(Mixed { two: (Vec<u64>, BTreeSet<u64>) }, |it, amount| it.two.1.extend([amount]));
    assert_eq!(starts::<Lists, Mixed>(), [true; 2]);
    assert_eq!(starts::<Bare, Wrapped>(), [true; 2]);
    assert_eq!(starts::<Wrapped, Bare>(), [true; 2]);
    assert_eq!(starts::<Bare, Reversed>(), [false; 2]);
}
