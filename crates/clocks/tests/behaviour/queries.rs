//! The queries of every clock agree with its history, in their negative answers too.

use std::collections::BTreeMap;

use clocks::dots::{DotContext, DotSet, DottedVersionVector, DvvSet};
use clocks::itc::Stamp;
use clocks::specialized::{BloomClock, MatrixClock, TreeClock};
use clocks::wire::Wire;
use clocks::{Causality, ClockError, Dot, Roster, VectorClock, VersionVector};

/// A set of events, with one bit for each of three events of two actors.
type Events = u8;

fn dot(bit: u8) -> Dot<u32> {
    Dot::new(u32::from(bit / 3), u64::from(bit % 3) + 1).unwrap()
}

fn inclusion(left: Events, right: Events) -> Causality {
    match (left & !right == 0, right & !left == 0) {
        (true, true) => Causality::Equal,
        (true, false) => Causality::Before,
        (false, true) => Causality::After,
        (false, false) => Causality::Concurrent,
    }
}

macro_rules! behaves_as_set {
    ($name:ident, $clock:ident) => {
        #[test]
        fn $name() {
            let clock = |events: Events| {
                let mut clock = $clock::new();
                for bit in (0..6).filter(|bit| events >> bit & 1 == 1) {
                    clock.insert(&dot(bit)).unwrap();
                }
                assert_eq!(clock.is_empty(), events == 0);
                assert_eq!($clock::from_bytes(&clock.to_bytes()).as_ref(), Ok(&clock));
                clock
            };
            let clocks: Vec<_> = (0..64).map(clock).collect();

            for (left, right) in (0..64).flat_map(|left| (0..64).map(move |right| (left, right))) {
                let [a, b, union, common] =
                    [left, right, left | right, left & right].map(|it| &clocks[usize::from(it)]);
                let order = inclusion(left, right);
                assert_eq!((a.compare(b), a.partial_cmp(b)), (order, order.ordering()));
                assert_eq!(a.happened_before(b), order == Causality::Before);
                assert_eq!(a.is_concurrent(b), order == Causality::Concurrent);

                let mut result = a.clone();
                assert_eq!((result.meet(b), &result), (Ok(common != a), common));
                result.join_into(a, b).unwrap();
                assert_eq!(&result, union);
            }
        }
    };
}

behaves_as_set!(dot_sets_behave_as_sets, DotSet);
behaves_as_set!(dot_contexts_behave_as_sets, DotContext);

/// Checks both predicates on an event, a later one, and one that is concurrent with both.
fn check_predicates<C>(
    [first, second, other]: [C; 3],
    happened_before: impl Fn(&C, &C) -> bool,
    is_concurrent: impl Fn(&C, &C) -> bool,
) {
    let pairs = [(&first, &second), (&second, &first), (&first, &first), (&first, &other)];
    assert_eq!(pairs.map(|(a, b)| happened_before(a, b)), [true, false, false, false]);
    assert_eq!(pairs.map(|(a, b)| is_concurrent(a, b)), [false, false, false, true]);
}

#[test]
fn predicates_tell_earlier_from_concurrent() {
    let mut first = Stamp::seed();
    let mut other = first.fork().unwrap();
    first.event().unwrap();
    other.event().unwrap();
    let mut second = first.clone();
    second.event().unwrap();
    check_predicates([first, second, other], Stamp::happened_before, Stamp::is_concurrent);

    let tree = |slot, counters: &[u64]| {
        TreeClock::from_vector(slot, &VectorClock::from_counters(counters).unwrap()).unwrap()
    };
    let trees = [tree(0, &[1, 0]), tree(0, &[2, 0]), tree(1, &[0, 1])];
    assert!(!trees[0].contains(Dot::new(0, 2).unwrap()));
    check_predicates(
        trees,
        |a, b| a.happened_before(b).unwrap(),
        |a, b| a.is_concurrent(b).unwrap(),
    );

    let dotted = |bit, past: &[u8]| {
        DottedVersionVector::new(dot(bit), past.iter().copied().map(dot).collect()).unwrap()
    };
    check_predicates(
        [dotted(0, &[]), dotted(1, &[0]), dotted(3, &[])],
        DottedVersionVector::happened_before,
        DottedVersionVector::is_concurrent,
    );
}

#[test]
fn written_set_contains_only_its_writes() {
    let mut set = DvvSet::new();
    set.update(&set.context(), &0_u32, "pear").unwrap();
    assert!(!set.is_empty() && !set.context().is_empty());
    assert_eq!([0, 1, 3].map(|bit| set.contains(&dot(bit))), [true, false, false]);
}

#[test]
fn bloom_clocks_prove_concurrency_and_reject_other_shapes() {
    let after = |bit| {
        let mut clock = BloomClock::new(64, BloomClock::HASHES_MAX).unwrap();
        clock.tick(&dot(bit)).unwrap();
        clock
    };
    assert_eq!(after(0).is_certainly_concurrent(&after(3)), Ok(true));
    assert_eq!(BloomClock::from_bytes(&after(0).to_bytes()), Ok(after(0)));

    let other_shape = BloomClock::new(64, 2).unwrap();
    assert!(matches!(after(0).compare(&other_shape), Err(ClockError::BloomMismatch { .. })));
    for (counters, hashes) in [(0, 1), (BloomClock::COUNTERS_MAX + 1, 1), (1, 0), (1, u8::MAX)] {
        assert_eq!(
            BloomClock::new(counters, hashes),
            Err(ClockError::BloomShape { counters, hashes })
        );
    }
}

/// A caller that stores or gossips only after a change would otherwise lose it.
#[test]
fn matrix_merge_reports_change_of_any_row() {
    let roster = Roster::new(1, ["a", "b", "c"]).unwrap();
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(|it| MatrixClock::of(&roster, &it).unwrap());
    b.receive(c.send().unwrap()).unwrap();
    assert_eq!([a.merge(&b), a.merge(&b)], [Ok(true), Ok(false)]);

    c.clone_from(&a);
    assert_eq!(c, a);
}

#[test]
fn deltas_round_trip_and_restore_newer_clock() {
    let base = [3, 0, 7, 1, 200];
    for (epoch, steps) in [(0, [0; 5]), (0, [1, 0, 0, 2, 1]), (9, [0, 300, 1, 0, 1 << 40])] {
        let newer: [u64; 5] = std::array::from_fn(|slot| base[slot] + steps[slot]);

        let dense =
            |counters: &[u64]| VectorClock::from_counters(counters).unwrap().with_epoch(epoch);
        let delta = dense(&newer).diff(&dense(&base)).unwrap();
        assert_eq!(delta.is_empty(), newer == base);
        let mut peer = dense(&base);
        peer.apply(&Wire::from_bytes(&delta.to_bytes()).unwrap()).unwrap();
        assert_eq!(peer, dense(&newer));

        let sparse = |counters: [u64; 5]| -> VersionVector<u32> {
            (0..).zip(counters).filter_map(|(actor, counter)| Dot::new(actor, counter)).collect()
        };
        let delta = sparse(newer).diff(&sparse(base));
        assert_eq!(delta.is_empty(), newer == base);
        let mut peer = sparse(base);
        peer.apply(&Wire::from_bytes(&delta.to_bytes()).unwrap()).unwrap();
        assert_eq!(peer, sparse(newer));
    }
}

#[test]
fn stored_values_round_trip() {
    let (text, bytes) = (String::from("pear"), vec![0_u8, 255]);
    assert_eq!(String::from_bytes(&text.to_bytes()), Ok(text));
    assert_eq!(Vec::from_bytes(&bytes.to_bytes()), Ok(bytes));
}

/// Actors that own memory are moved within the vector, behind the prefix that both sides share.
#[test]
fn merge_of_interleaved_names_keeps_every_actor() {
    let counters = |present: u8, counter: u64| -> BTreeMap<String, u64> {
        let actors = (0..24_u8).filter(|&actor| actor < 20 || present >> (actor - 20) & 1 == 1);
        actors.map(|actor| (format!("{actor:02}"), counter)).collect()
    };
    let vector = |counters: BTreeMap<String, u64>| -> VersionVector<String> {
        counters.into_iter().filter_map(|(actor, counter)| Dot::new(actor, counter)).collect()
    };

    for (left, right) in (0..16).flat_map(|left| (0..16).map(move |right| (left, right))) {
        let mut merged = vector(counters(left, 1));
        merged.merge(&vector(counters(right, 2)));
        let expected = counters(left, 1).into_iter().chain(counters(right, 2));
        assert_eq!(merged, vector(expected.collect()), "{left:04b} and {right:04b}");
    }
}
