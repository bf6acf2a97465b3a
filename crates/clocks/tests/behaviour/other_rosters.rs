//! Clocks and cuts of another roster or epoch are rejected.

use clocks::broadcast::Stability;
use clocks::specialized::MatrixClock;
use clocks::wire::Wire;
use clocks::{Causality, ClockError, Defect, NamedClock, Roster, VectorClock, VersionVector};

fn roster(epoch: u64, actors: &[&'static str]) -> Roster<&'static str> {
    Roster::new(epoch, actors.iter().copied()).unwrap()
}

fn clock(epoch: u64, counters: &[u64]) -> VectorClock {
    let clock = VectorClock::from_counters(counters).unwrap();
    clock.with_epoch(epoch)
}

/// After `b` is retired, every clock implicitly contains its write. Accepting an older clock of `a`
/// would therefore order two concurrent writes.
#[test]
fn to_dense_rejects_pre_retirement_clock() {
    let before = roster(1, &["a", "b"]);
    let (stamp_a, stamp_b) = (clock(1, &[1, 0]), clock(1, &[0, 1]));
    assert_eq!(stamp_a.compare(&stamp_b), Ok(Causality::Concurrent));
    let kept = before.to_sparse(&stamp_a).unwrap();

    let mut stability = Stability::new(before.clone()).unwrap();
    stability.report(&"a", &clock(1, &[2, 1])).unwrap();
    stability.leave(&"b", 1).unwrap();
    let after = before.retire(&"b", &stability.cut()).unwrap();
    let error = ClockError::MissingEvents { known: 0, last: 1 };
    assert_eq!(after.carry_forward(&stamp_a), Err(error));
    let error = ClockError::EpochMismatch { own: 2, other: 1 };
    assert_eq!(after.to_dense(&kept), Err(error));

    // The clock is still valid in its own epoch.
    let again = before.to_dense(&kept).unwrap();
    assert_eq!(again.compare(&stamp_b), Ok(Causality::Concurrent));

    // A named clock of the new epoch must be made dense before it can be carried back.
    let new = after.to_sparse(&clock(2, &[3])).unwrap();
    let error = ClockError::EpochMismatch { own: 1, other: 2 };
    assert_eq!(before.to_dense(&new), Err(error));
    let back = after.carry_back(&after.to_dense(&new).unwrap()).unwrap();
    assert_eq!(stamp_b.compare(&back), Ok(Causality::Before));
}

#[test]
fn named_clock_equality_includes_epoch() {
    let vector = VersionVector::from_pairs([("a", 3), ("b", 1)]).unwrap();
    let named = NamedClock::new(4, vector.clone());
    assert_ne!(named, NamedClock::new(5, vector.clone()));
    assert_eq!((named.epoch(), named.vector()), (4, &vector));
    assert_eq!(named.to_string(), "epoch 4: {a:3, b:1}");
    assert_eq!(named.into_vector(), vector);
}

#[test]
fn named_clock_encoding_is_canonical() {
    let vector = VersionVector::from_pairs([(7_u64, 3), (900, 1)]).unwrap();
    for epoch in [0, 5, u64::MAX] {
        let named = NamedClock::new(epoch, vector.clone());
        assert_eq!(NamedClock::from_bytes(&named.to_bytes()), Ok(named));
    }

    // Epoch, count, actor, counter.
    let bytes = [5, 1, 7, 3];
    let named = NamedClock::<u64>::from_bytes(&bytes).unwrap();
    assert_eq!(named.to_string(), "epoch 5: {7:3}");
    assert_eq!(named.to_bytes(), bytes);

    for (invalid, defect) in [
        (&[5, 1, 7, 0][..], Defect::ZeroCounter),
        (&[0x85, 0, 1, 7, 3], Defect::Overlong),
        (&[5, 9, 7, 3], Defect::TooMany),
        (&[5, 1, 7, 3, 0], Defect::Surplus),
    ] {
        match NamedClock::<u64>::from_bytes(invalid) {
            Err(ClockError::Malformed { defect: found, .. }) => assert_eq!(found, defect),
            other => panic!("{invalid:?}: {other:?}"),
        }
    }
}

#[cfg(feature = "serde")]
#[test]
fn named_clock_serde_round_trips_and_validates() {
    let vector = VersionVector::from_pairs([(7_u64, 3), (900, 1)]).unwrap();
    let named = NamedClock::new(5, vector);
    let text = serde_json::to_string(&named).unwrap();
    assert_eq!(text, r#"{"epoch":5,"vector":[[7,3],[900,1]]}"#);
    let read = |text: &str| serde_json::from_str::<NamedClock<u64>>(text);
    assert_eq!(read(&text).unwrap(), named);

    for invalid in [
        r#"{"vector":[[7,3]]}"#,
        r#"{"epoch":5,"vector":[[900,1],[7,3]]}"#,
        r#"{"epoch":5,"vector":[[7,0]]}"#,
        r#"{"epoch":5,"vector":[[7,3]],"more":1}"#,
    ] {
        assert!(read(invalid).is_err(), "{invalid}");
    }
}

#[test]
fn stability_accepts_only_successor_roster() {
    let assert_rejected = |own: &Stability<&'static str>, next: Roster<&'static str>, error| {
        assert_eq!(own.carry_forward(next.clone()), Err(error), "{next}");
    };
    let own = Stability::new(roster(1, &["a", "b"])).unwrap();
    let mismatch = |own, other| ClockError::EpochMismatch { own, other };

    // Rosters without a predecessor.
    assert_rejected(&own, roster(50, &["x"]), mismatch(1, 50));
    assert_rejected(&own, roster(1, &["a", "b"]), ClockError::RosterMismatch);
    assert_rejected(&own, roster(2, &["a", "b"]), mismatch(1, 2));

    // A roster that contains only a departed member.
    let mut left = Stability::new(roster(1, &["a", "b", "c"])).unwrap();
    left.leave(&"c", 4).unwrap();
    assert_rejected(&left, roster(9, &["c"]), mismatch(1, 9));

    // The successor of a roster with the same width but different names.
    let mut with_report = own.clone();
    with_report.report(&"a", &clock(1, &[1, 1])).unwrap();
    let next = roster(1, &["a", "c"]).admit("d").unwrap();
    assert_rejected(&with_report, next, ClockError::RosterMismatch);

    // The successor of a wider roster.
    let next = roster(1, &["a", "b", "c"]).admit("d").unwrap();
    assert_rejected(&own, next, ClockError::RosterMismatch);

    // The successor of a roster of another epoch.
    let next = roster(2, &["a", "b"]).admit("c").unwrap();
    assert_rejected(&own, next, mismatch(1, 2));

    // A roster that retired an unknown actor.
    let mut other = Stability::new(roster(1, &["a", "x"])).unwrap();
    other.leave(&"x", 0).unwrap();
    let next = roster(1, &["a", "x"]).retire(&"x", &other.cut()).unwrap();
    assert_rejected(&own, next, ClockError::RosterMismatch);

    let next = roster(1, &["a", "b"]).admit("c").unwrap();
    assert_eq!(own.carry_forward(next.clone()).unwrap().roster(), &next);
}

#[test]
fn stability_infers_departure_from_next_roster() {
    let before = roster(1, &["a", "b", "c"]);
    let mut recorded = Stability::new(before.clone()).unwrap();
    recorded.leave(&"b", 2).unwrap();
    for member in ["a", "c"] {
        recorded.report(&member, &clock(1, &[0, 2, 0])).unwrap();
    }
    let next = before.retire(&"b", &recorded.cut()).unwrap();
    assert!(recorded.carry_forward(next.clone()).is_ok());

    // The departure was not recorded, so it is taken from the roster.
    let mut unrecorded = Stability::new(before.clone()).unwrap();
    let error = ClockError::MissingEvents { known: 0, last: 2 };
    assert_eq!(unrecorded.carry_forward(next.clone()), Err(error));
    for member in ["a", "c"] {
        unrecorded.report(&member, &clock(1, &[0, 2, 0])).unwrap();
    }
    assert_eq!(unrecorded.carry_forward(next.clone()), recorded.carry_forward(next.clone()));

    // The departure was recorded with a different final count.
    let mut conflicting = Stability::new(before.clone()).unwrap();
    conflicting.leave(&"b", 3).unwrap();
    let error = ClockError::LeftAlready { last: 3 };
    assert_eq!(conflicting.carry_forward(next.clone()), Err(error));

    // An event after the final count was reported.
    unrecorded.report(&"b", &clock(1, &[0, 5, 0])).unwrap();
    let error = ClockError::BeyondLast { counter: 5, last: 2 };
    assert_eq!(unrecorded.carry_forward(next.clone()), Err(error));

    // All other members are recorded as departed.
    let mut alone = Stability::new(before).unwrap();
    alone.leave(&"a", 0).unwrap();
    alone.leave(&"c", 0).unwrap();
    assert_eq!(alone.carry_forward(next), Err(ClockError::LastMember));
}

#[test]
fn stability_enforces_width_limit() {
    let slots_max = Stability::<usize>::SLOTS_MAX;
    assert_eq!(slots_max, MatrixClock::SLOTS_MAX);
    let widest = Roster::new(1, 0..slots_max).unwrap();
    let slots = slots_max + 1;
    let error = ClockError::TooManySlots { slots, slots_max };
    let wider = widest.admit(slots_max).unwrap();
    assert_eq!(Stability::new(wider.clone()), Err(error.clone()));
    let stability = Stability::new(widest).unwrap();
    assert_eq!(stability.carry_forward(wider), Err(error));
}
