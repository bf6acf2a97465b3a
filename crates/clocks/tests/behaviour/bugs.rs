//! Regression tests for published bugs of other clock libraries, each with its source.

use clocks::broadcast::Stability;
use clocks::{
    Actor, Causality, ClockError, Dot, DriftPolicy, Hlc, HlcStamp, Roster, VectorClock,
    VersionVector,
};

/// Returns a roster of epoch 1, its successor without the member `gone`, and the clocks of the two
/// remaining members, which have seen both events of `gone`.
fn retired() -> (Roster<&'static str>, Roster<&'static str>, [VectorClock; 2]) {
    let roster = Roster::new(1, ["a", "b", "gone"]).unwrap();
    let [mut a, mut b, mut gone] = [(); 3].map(|()| roster.clock());
    gone.tick(2).unwrap();
    let final_message = gone.send(2).unwrap();
    a.receive(0, final_message).unwrap();
    b.receive(1, final_message).unwrap();

    let mut stability = Stability::new(roster.clone()).unwrap();
    stability.leave(&"gone", 2).unwrap();
    stability.report(&"a", &a).unwrap();
    stability.report(&"b", &b).unwrap();
    let next = roster.retire(&"gone", &stability.cut()).unwrap();
    (roster, next, [a, b])
}

// akka #23324, the first fix for #23318: each node dropped the removed member's entry, but a merge
// with another pruned clock, or with an older one, restored it.
#[test]
fn akka_23324_merge_keeps_retired_entry_out() {
    let (_, next, old) = retired();
    let new = old.clone().map(|clock| next.carry_forward(&clock).unwrap());
    for own in 0..2 {
        let mut merged = new[own].clone();
        merged.merge(&new[1 - own]).unwrap();
        assert_eq!((merged.slots(), merged.as_slice()), (2, &[1, 1][..]));
        for older in &old {
            let error = ClockError::EpochMismatch { own: 2, other: 1 };
            assert_eq!(merged.merge(older), Err(error));
        }
        assert_eq!(merged.as_slice(), [1, 1]);
    }
}

// akka.net #8484: a lagging peer resurrected a removed member, because a missing entry could mean
// either "removed" or "not yet seen". Here the epoch distinguishes the two.
#[test]
fn akka_net_8484_distinguishes_removed_from_unseen() {
    let (roster, next, [a, b]) = retired();
    let grown = next.admit("new").unwrap();
    assert_eq!((grown.slot(&"gone"), roster.slot(&"new")), (None, None));
    let mut leader = grown.carry_forward(&next.carry_forward(&a).unwrap()).unwrap();
    leader.tick(grown.slot(&"new").unwrap()).unwrap();

    // A clock that is two epochs behind must be converted through the rosters before it can be
    // merged.
    assert!(leader.merge(&b).is_err());
    let lagging = grown.carry_forward(&next.carry_forward(&b).unwrap()).unwrap();
    leader.merge(&lagging).unwrap();
    let known = |name| leader.get(grown.slot(&name).unwrap());
    assert_eq!([known("a"), known("b"), known("new")], [1, 1, 1]);
    assert_eq!(leader.slots(), 3);
}

// riak_kv #1027: a server's ID contained its start time in seconds, so two incarnations within one
// second shared an ID. riak_kv #1643: a server kept its ID after losing its state.
#[test]
fn riak_kv_1027_incarnations_have_distinct_dots() {
    let first = Actor::new("paris", 1_700_000_000);
    let second = first.next_incarnation().unwrap();
    let (mut before, mut after) = (VersionVector::new(), VersionVector::new());
    let lost: Dot<_> = before.tick(&first).unwrap();
    let fresh = after.tick(&second).unwrap();

    assert_ne!(lost, fresh);
    assert!(!before.contains(&fresh) && !after.contains(&lost));
    assert_eq!(after.compare(&before), Causality::Concurrent);
    assert!(before.merge(&after), "peers treat the event as new");
}

// ctripcorp crdt-module #73: a release had a wrong comparison. These cases cover an actor that only
// one side has, combined with equal, greater or no other entries.
#[test]
fn ctrip_73_compare_counts_one_sided_actors() {
    for (left, right, expected) in [
        (&[1, 1][..], &[1][..], Causality::After),
        (&[1], &[1, 1], Causality::Before),
        (&[1, 0, 0], &[1], Causality::Equal),
        (&[2], &[1, 1], Causality::Concurrent),
        (&[1, 1], &[2], Causality::Concurrent),
        (&[0, 1], &[1], Causality::Concurrent),
        (&[], &[0, 1], Causality::Before),
        (&[1, 0, 1], &[0, 1, 0], Causality::Concurrent),
    ] {
        let dense = [left, right].map(|counters| VectorClock::from_counters(counters).unwrap());
        assert_eq!(dense[0].compare(&dense[1]), Ok(expected), "{dense:?}");
        assert_eq!(dense[1].compare(&dense[0]), Ok(expected.reverse()));

        let sparse = dense.map(|clock| {
            let dots = clock.iter().filter_map(|(slot, n)| Dot::new(slot, n));
            dots.collect::<VersionVector<usize>>()
        });
        assert_eq!(sparse[0].compare(&sparse[1]), expected, "{sparse:?}");
        assert_eq!(sparse[1].compare(&sparse[0]), expected.reverse());
    }
}

// cockroach #23214, #25109, #124065: a forward or backward wall clock jump stopped the process.
#[test]
fn cockroach_23214_hlc_survives_wall_clock_jumps() {
    const HOUR_MS: u64 = 3_600_000;
    const START_MS: u64 = 1_700_000_000_000;

    for policy in [
        DriftPolicy::Reject { ahead_max_ms: 500 },
        DriftPolicy::Clamp { ahead_max_ms: 500 },
        DriftPolicy::Off,
    ] {
        let mut clock = Hlc::new(policy);
        let mut last = HlcStamp::MIN;
        for hours in [0, 5, 1, 24, 2, 0, 24 * 365, 3] {
            let now_ms = START_MS + hours * HOUR_MS;
            // Local events always succeed, and so does receiving the clock's own timestamp.
            let sent = clock.send(now_ms).unwrap();
            let received = clock.receive(now_ms, sent).unwrap();
            let ticked = clock.tick(now_ms).unwrap();
            assert!(last < sent && sent < received && received < ticked);
            assert!(ticked.physical_ms() >= now_ms);
            last = ticked;
        }
        assert_eq!(clock.ahead_ms(START_MS), 24 * 365 * HOUR_MS, "the drift is reported");
    }
}

// automerge #763 and classic #56, yjs #415, crdts #75: a clock was copied at every step, and each
// copy allocated.
#[test]
fn yjs_415_clone_from_does_not_allocate() {
    let allocations = |copy: &mut dyn FnMut()| allocation_counter::measure(copy).count_total;
    for slots in [0, 1, 7, 8, 64, 1_000] {
        let source = VectorClock::from_counters(&vec![7; slots]).unwrap();
        let mut copy = VectorClock::new(slots).unwrap();
        let counted = allocations(&mut || copy.clone_from(&source));
        assert_eq!((counted, &copy), (0, &source), "{slots} slots");
    }

    // Up to four entries are stored inline, so even `clone` does not allocate.
    for length in 0..=4_u64 {
        let dots = (0..length).filter_map(|actor| Dot::new(actor, actor + 1));
        let source: VersionVector<u64> = dots.collect();
        let mut copy = VersionVector::new();
        let counted = allocations(&mut || copy.clone_from(&source));
        assert_eq!((counted, &copy), (0, &source), "{length} entries");
        let counted = allocations(&mut || drop(source.clone()));
        assert_eq!(counted, 0, "{length} entries");
    }

    let dots = (0..64).filter_map(|actor| Dot::new(actor, actor + 1));
    let source: VersionVector<u64> = dots.collect();
    let mut copy = source.clone();
    copy.tick(&9).unwrap();
    let counted = allocations(&mut || copy.clone_from(&source));
    assert_eq!((counted, copy), (0, source), "64 entries");
}
