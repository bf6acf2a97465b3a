//! Tests Bloom clocks against vector clocks in random executions: "concurrent" is always correct,
//! and the false-positive rate of "before" matches the prediction.

use clocks::specialized::{BloomClock, BloomOrder};
use clocks::wire::Wire;
use clocks::{Causality, ClockError, Defect, Dot, VectorClock};
use quickcheck::{Arbitrary, Gen};

/// The exact clock and the Bloom clock of one event.
#[derive(Clone)]
struct Stamp {
    exact: VectorClock,
    bloom: BloomClock,
}

/// The timestamps of all events. An actor's ID is `first_id` plus its slot.
struct Execution {
    first_id: u64,
    stamps: Vec<Stamp>,
}

/// Runs a random execution. Each event is either local, or receives the current clock of one of the
/// actor's `peers`.
fn execution(g: &mut Gen, events: usize, shape: (usize, u8), peers: &[&[usize]]) -> Execution {
    let bloom = BloomClock::new(shape.0, shape.1).unwrap();
    let exact = VectorClock::new(peers.len()).unwrap();
    // Vary the actor IDs between executions, so that the hashes vary too.
    let first_id = u64::arbitrary(g) >> 8;
    let mut states = vec![Stamp { exact, bloom }; peers.len()];
    let mut stamps = Vec::new();

    for _ in 0..events {
        let slot = usize::arbitrary(g) % peers.len();
        let peer = g.choose(peers[slot]).filter(|_| u8::arbitrary(g) % 2 == 0);
        let counter = states[slot].exact.get(slot) + 1;
        let next = Dot::new(first_id + slot as u64, counter).unwrap();
        match peer.map(|&sender| states[sender].clone()) {
            Some(message) => {
                states[slot].exact.receive(slot, &message.exact).unwrap();
                states[slot].bloom.receive(&next, &message.bloom).unwrap();
            }
            None => {
                states[slot].exact.tick(slot).unwrap();
                states[slot].bloom.tick(&next).unwrap();
            }
        }
        stamps.push(states[slot].clone());
    }
    Execution { first_id, stamps }
}

const FULL_MESH: [&[usize]; 6] = [&[0, 1, 2, 3, 4, 5]; 6];

#[test]
fn ordered_events_never_compare_as_concurrent() {
    for seed in 0..20 {
        let g = &mut Gen::from_size_and_seed(10, seed);
        let Execution { stamps, .. } =
            execution(g, 60, (1 + seed as usize, 1 + seed as u8 % 4), &FULL_MESH);

        for a in &stamps {
            for b in &stamps {
                let bloom = a.bloom.compare(&b.bloom).unwrap();
                let is_certain = a.bloom.is_certainly_concurrent(&b.bloom).unwrap();
                assert_eq!(is_certain, bloom == BloomOrder::CertainlyConcurrent);
                match (a.exact.compare(&b.exact).unwrap(), bloom) {
                    (Causality::Equal, BloomOrder::Indistinguishable)
                    | (Causality::Before, BloomOrder::Before { .. })
                    | (Causality::After, BloomOrder::After { .. })
                    | (Causality::Concurrent, _) => {}
                    (exact, bloom) => panic!("seed {seed}: {exact}, but {bloom:?}"),
                }
            }
        }
    }
}

#[test]
fn may_contain_has_no_false_negatives() {
    for seed in 0..20 {
        let g = &mut Gen::from_size_and_seed(10, seed);
        let Execution { first_id, stamps } = execution(g, 60, (20, 3), &FULL_MESH);
        for stamp in stamps {
            for (slot, counter) in stamp.exact.iter().filter(|&(_, counter)| counter > 0) {
                assert!(
                    stamp.bloom.may_contain(&Dot::new(first_id + slot as u64, counter).unwrap())
                );
            }
        }
    }
}

/// The measured and predicted fractions of concurrent pairs that appear ordered.
fn false_positives(shape: (usize, u8), events: usize, peers: &[&[usize]]) -> (f64, f64) {
    let (mut pairs, mut measured, mut predicted) = (0.0, 0.0, 0.0);
    for seed in 0..100 {
        let g = &mut Gen::from_size_and_seed(10, seed);
        let Execution { stamps, .. } = execution(g, events, shape, peers);
        for (index, a) in stamps.iter().enumerate().step_by(3) {
            for b in stamps.iter().skip(index).step_by(2) {
                if a.exact.compare(&b.exact) != Ok(Causality::Concurrent) {
                    continue;
                }
                for (early, late) in [(a, b), (b, a)] {
                    let below = early.bloom.as_slice().iter().zip(late.bloom.as_slice());
                    pairs += 1.0;
                    measured += f64::from(u8::from(below.into_iter().all(|(a, b)| a <= b)));
                    predicted += early.bloom.false_positive(&late.bloom).unwrap();
                }
            }
        }
    }

    println!(
        "m = {}, k = {}, {events} events: measured {:.6}, predicted {:.6} of {pairs} pairs",
        shape.0,
        shape.1,
        measured / pairs,
        predicted / pairs
    );
    (measured / pairs, predicted / pairs)
}

/// This matches the formula's assumptions: hits are independent, and no merge hides any.
#[test]
fn isolated_actors_match_predicted_error_rate() {
    let isolated: [&[usize]; 6] = [&[0], &[1], &[2], &[3], &[4], &[5]];
    for shape in [(8, 1), (16, 2), (32, 2)] {
        let (measured, predicted) = false_positives(shape, 60, &isolated);
        assert!(measured > 0.01, "{shape:?}: too rare to measure");
        let ratio = measured / predicted;
        assert!((0.9..1.1).contains(&ratio), "{shape:?}: {ratio}");
    }
}

/// A merge takes the maximum instead of the sum, so messages within a group cause a small
/// deviation.
#[test]
fn isolated_groups_approximate_predicted_error_rate() {
    let groups: [&[usize]; 6] =
        [&[0, 1, 2], &[0, 1, 2], &[0, 1, 2], &[3, 4, 5], &[3, 4, 5], &[3, 4, 5]];
    for shape in [(8, 1), (16, 2), (32, 2), (64, 3)] {
        let (measured, predicted) = false_positives(shape, 60, &groups);
        let ratio = measured / predicted;
        assert!((0.9..1.5).contains(&ratio), "{shape:?}: {ratio}");
    }
}

/// A shared past makes concurrent clocks similar, so the formula underestimates the error rate,
/// increasingly as that past grows. More counters still reduce the rate.
#[test]
fn shared_past_exceeds_predicted_error_rate() {
    for events in [60, 240] {
        let mut previous_rate = 1.0;
        for shape in [(16, 2), (64, 3), (256, 4)] {
            let (measured, predicted) = false_positives(shape, events, &FULL_MESH);
            assert!(predicted < measured, "{shape:?}: {measured}");
            assert!(measured < previous_rate / 2.0, "{shape:?}: {measured}");
            previous_rate = measured;
        }
    }
}

fn with_counters(counters: Vec<u64>) -> BloomClock {
    let mut bytes = vec![1];
    clocks::wire::write_count(counters.len(), &mut bytes);
    for counter in counters {
        clocks::wire::write_u64(counter, &mut bytes);
    }
    BloomClock::from_bytes(&bytes).unwrap()
}

#[test]
fn counter_overflow_leaves_clock_unchanged() {
    let event = Dot::new(1_u64, 1).unwrap();
    let mut clock = with_counters(vec![u64::MAX]);
    assert_eq!(clock.tick(&event), Err(ClockError::CounterExhausted));
    assert_eq!(clock.as_slice(), [u64::MAX]);

    let mut fresh = BloomClock::new(1, 1).unwrap();
    let hostile = clock;
    assert_eq!(fresh.receive(&event, &hostile), Err(ClockError::CounterExhausted));
    assert_eq!(fresh.as_slice(), [0], "a rejected receive merges nothing");

    // Both hashes hit the only counter, which can be incremented only once.
    let mut bytes = vec![2, 1];
    clocks::wire::write_u64(u64::MAX - 1, &mut bytes);
    let mut twice = BloomClock::from_bytes(&bytes).unwrap();
    assert_eq!(twice.tick(&event), Err(ClockError::CounterExhausted));
    assert_eq!(twice.as_slice(), [u64::MAX - 1]);
}

#[test]
fn mismatched_shapes_are_rejected() {
    let event = Dot::new(1_u64, 1).unwrap();
    let mut clock = BloomClock::new(8, 2).unwrap();
    for other in [BloomClock::new(9, 2).unwrap(), BloomClock::new(8, 3).unwrap()] {
        let other_shape = (other.as_slice().len(), other.hashes());
        let mismatch = ClockError::BloomMismatch { own: (8, 2), other: other_shape };
        assert_eq!(clock.compare(&other), Err(mismatch.clone()));
        assert_eq!(clock.is_certainly_concurrent(&other), Err(mismatch.clone()));
        assert_eq!(clock.false_positive(&other), Err(mismatch.clone()));
        assert_eq!(clock.merge(&other), Err(mismatch.clone()));
        assert_eq!(clock.receive(&event, &other), Err(mismatch));
    }
    assert_eq!(clock, BloomClock::new(8, 2).unwrap());
}

#[test]
fn invalid_shapes_are_rejected() {
    let (counters_max, hashes_max) = (BloomClock::COUNTERS_MAX, BloomClock::HASHES_MAX);
    assert!(BloomClock::new(counters_max, hashes_max).is_ok());
    for (counters, hashes) in [(0, 1), (counters_max + 1, 1), (8, 0), (8, hashes_max + 1)] {
        let rejected = ClockError::BloomShape { counters, hashes };
        assert_eq!(BloomClock::new(counters, hashes), Err(rejected));
    }
}

#[test]
fn extreme_counters_yield_valid_probability() {
    let edges = [0, 1, 65_536, 65_537, u64::MAX];
    for a in edges {
        for b in edges {
            let (early, late) = (with_counters(vec![a, b, a]), with_counters(vec![b, a, a]));
            let chance = early.false_positive(&late).unwrap();
            assert!((0.0..=1.0).contains(&chance), "{early:?} {late:?}: {chance}");
        }
    }
}

#[test]
fn wire_format_round_trips_and_validates() {
    let g = &mut Gen::from_size_and_seed(10, 1);
    for stamp in execution(g, 20, (12, 3), &FULL_MESH).stamps {
        let bytes = stamp.bloom.to_bytes();
        assert_eq!(BloomClock::from_bytes(&bytes), Ok(stamp.bloom.clone()));
        for end in 0..bytes.len() {
            assert!(BloomClock::from_bytes(&bytes[..end]).is_err());
        }
    }

    for (bytes, offset, defect) in [
        (&[0, 1, 0][..], 0, Defect::NotAllowed),
        (&[33, 1, 0], 0, Defect::NotAllowed),
        (&[1, 0], 1, Defect::NotAllowed),
        (&[1, 2, 0], 1, Defect::TooMany),
        (&[1, 1, 0, 0], 3, Defect::Surplus),
    ] {
        let rejected = ClockError::Malformed { offset, defect };
        assert_eq!(BloomClock::from_bytes(bytes), Err(rejected));
    }
}

#[test]
fn decoding_random_bytes_is_canonical() {
    let g = &mut Gen::from_size_and_seed(10, 3);
    let mut decoded = 0;
    for _ in 0..20_000 {
        let bytes: Vec<u8> = (0..5).map(|_| u8::arbitrary(g) % 4 * 43).collect();
        let bytes = [&[1 + bytes[0] % 3, 1 + bytes[1] % 4], &bytes[2..]].concat();
        if let Ok(clock) = BloomClock::from_bytes(&bytes) {
            decoded += 1;
            assert_eq!(clock.to_bytes(), bytes);
        }
    }
    assert!(decoded > 100, "{decoded}");
}

#[cfg(feature = "serde")]
#[test]
fn serde_round_trips_and_validates() {
    let mut clock = BloomClock::new(3, 1).unwrap();
    clock.tick(&Dot::new(7_u64, 1).unwrap()).unwrap();
    let text = serde_json::to_string(&clock).unwrap();
    assert_eq!(serde_json::from_str::<BloomClock>(&text).unwrap(), clock);

    for rejected in [
        r#"{"hashes":0,"counters":[1]}"#,
        r#"{"hashes":33,"counters":[1]}"#,
        r#"{"hashes":1,"counters":[]}"#,
        r#"{"hashes":1,"counters":[1],"more":1}"#,
    ] {
        assert!(serde_json::from_str::<BloomClock>(rejected).is_err(), "{rejected}");
    }

    let mut many = String::from(r#"{"hashes":1,"counters":[0"#);
    many.push_str(&",0".repeat(BloomClock::COUNTERS_MAX));
    many.push_str("]}");
    assert!(serde_json::from_str::<BloomClock>(&many).is_err());
}
