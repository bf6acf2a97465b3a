//! Tests dotted version vectors against full causal histories, in random executions of a store.

use std::collections::BTreeSet;

use clocks::dots::DottedVersionVector;
use clocks::wire::Wire;
use clocks::{Causality, ClockError, Defect, Dot, VersionVector};
use quickcheck::{Arbitrary, Gen};

type Stamp = DottedVersionVector<u8>;
type History = BTreeSet<Dot<u8>>;

/// A write with its timestamp and its causal history, which includes the write itself.
#[derive(Clone, Debug)]
struct Write {
    stamp: Stamp,
    history: History,
}

fn dot(actor: u8, counter: u64) -> Dot<u8> {
    Dot::new(actor, counter).unwrap()
}

fn vector(pairs: &[(u8, u64)]) -> VersionVector<u8> {
    VersionVector::from_pairs(pairs.iter().copied()).unwrap()
}

/// The context of a read of these siblings, as a version vector and as a full history.
fn read(siblings: &[Write]) -> (VersionVector<u8>, History) {
    let seen = Stamp::join(siblings.iter().map(|write| &write.stamp));
    let histories = siblings.iter().flat_map(|write| write.history.clone());
    (seen, histories.collect())
}

/// Returns the writes of a random execution. Servers store and exchange the siblings of one key,
/// and clients write with the context of their last read.
fn execution(g: &mut Gen) -> Vec<Write> {
    let mut servers: Vec<Vec<Write>> = vec![Vec::new(); 3];
    let mut clients = vec![(VersionVector::new(), History::new()); 4];
    let mut all = Vec::new();

    for _ in 0..40 {
        let server = usize::arbitrary(g) % servers.len();
        let client = usize::arbitrary(g) % clients.len();
        match u8::arbitrary(g) % 4 {
            0 => clients[client] = read(&servers[server]),
            1 | 2 => {
                let (seen, mut history) = clients[client].clone();
                let (known, _) = read(&servers[server]);
                let stamp = Stamp::stamp(&(server as u8), &known, seen).unwrap();
                assert!(history.insert(*stamp.dot()), "dots are unique");
                servers[server].retain(|write| !write.stamp.happened_before(&stamp));
                let write = Write { stamp, history };
                servers[server].push(write.clone());
                all.push(write);
            }
            _ => {
                let source = servers[usize::arbitrary(g) % servers.len()].clone();
                let own = servers[server].clone();
                let siblings = &mut servers[server];
                siblings.retain(|write| !source.iter().any(|other| write.stamp < other.stamp));
                let unseen = source
                    .into_iter()
                    .filter(|write| !own.iter().any(|other| write.stamp <= other.stamp));
                siblings.extend(unseen);
            }
        }
    }
    all
}

#[test]
fn order_matches_causal_history() {
    let mut gaps = 0;
    for seed in 0..100 {
        let all = execution(&mut Gen::from_size_and_seed(10, seed));
        for a in &all {
            for b in &all {
                let expected =
                    match (a.history.is_subset(&b.history), b.history.is_subset(&a.history)) {
                        (true, true) => Causality::Equal,
                        (true, false) => Causality::Before,
                        (false, true) => Causality::After,
                        (false, false) => Causality::Concurrent,
                    };
                assert_eq!(a.stamp.compare(&b.stamp), expected, "seed {seed}: {a:?}, {b:?}");
                assert_eq!(a.stamp.partial_cmp(&b.stamp), expected.ordering());
                assert_eq!(a.stamp == b.stamp, expected == Causality::Equal);
                assert_eq!(a.stamp.is_concurrent(&b.stamp), expected == Causality::Concurrent);
                let dot = b.stamp.dot();
                assert_eq!(a.stamp.contains(dot), a.history.contains(dot), "seed {seed}");
            }

            let own = a.stamp.dot();
            gaps += usize::from(own.number() > a.stamp.past().get(&own.actor) + 1);
        }
    }
    assert!(gaps > 100, "too few dots follow a gap: {gaps}");
}

#[test]
fn new_rejects_only_dots_in_past() {
    for a in 0..=3 {
        for b in 0..=3 {
            let past = vector(&[(0, a), (1, b)]);
            for actor in 0..=2 {
                for counter in 1..=5 {
                    let dot = dot(actor, counter);
                    let stamp = Stamp::new(dot, past.clone());
                    match stamp {
                        Ok(stamp) => {
                            assert!(!past.contains(&dot));
                            assert_eq!(stamp.into_parts(), (dot, past.clone()));
                        }
                        Err(rejection) => {
                            assert!(past.contains(&dot));
                            assert_eq!(rejection.value, (dot, past.clone()));
                            let known = past.get(&actor);
                            assert_eq!(rejection.error, ClockError::DotInPast { counter, known });
                        }
                    }
                }
            }
        }
    }
}

#[test]
fn contains_excludes_gap() {
    let stamp = Stamp::new(dot(0, 4), vector(&[(0, 2), (1, 1)])).unwrap();
    let known = |actor| (1..=5).filter(move |&counter| stamp.contains(&dot(actor, counter)));
    assert!(known.clone()(0).eq([1, 2, 4]));
}

#[test]
fn mutually_containing_stamps_are_concurrent() {
    let a = Stamp::new(dot(0, 1), vector(&[(1, 1)])).unwrap();
    let b = Stamp::new(dot(1, 1), vector(&[(0, 1)])).unwrap();
    assert_eq!(a.compare(&b), Causality::Concurrent);
    assert_eq!(b.compare(&a), Causality::Concurrent);
}

#[test]
fn stamp_rejects_future_context_and_overflow() {
    let known = vector(&[(0, 2)]);
    let ahead = Stamp::stamp(&0, &known, vector(&[(0, 3)])).unwrap_err();
    let error = ClockError::ContextAhead { claimed: 3, known: 2 };
    assert_eq!((ahead.value, ahead.error), (vector(&[(0, 3)]), error));

    let full = vector(&[(0, u64::MAX)]);
    let exhausted = Stamp::stamp(&0, &full, full.clone()).unwrap_err();
    assert_eq!(exhausted.error, ClockError::CounterExhausted);
}

#[test]
fn wire_format_round_trips_and_validates() {
    for write in execution(&mut Gen::from_size_and_seed(10, 7)) {
        let bytes = write.stamp.to_bytes();
        let decoded = Stamp::from_bytes(&bytes).unwrap();
        assert_eq!(decoded.into_parts(), write.stamp.into_parts());
        for end in 0..bytes.len() {
            assert!(Stamp::from_bytes(&bytes[..end]).is_err());
        }
    }

    let full = vector(&[(0, u64::MAX)]);
    let mut bytes = full.to_bytes();
    bytes.extend([0, 0]);
    let (offset, defect) = (bytes.len() - 1, Defect::TooLarge);
    let rejection = ClockError::Malformed { offset, defect };
    assert_eq!(Stamp::from_bytes(&bytes), Err(rejection));
}

#[test]
fn decoding_random_bytes_is_canonical() {
    let g = &mut Gen::from_size_and_seed(10, 3);
    let mut decoded = 0;
    for _ in 0..20_000 {
        let bytes: Vec<u8> = (0..6).map(|_| u8::arbitrary(g) % 3).collect();
        for end in 0..bytes.len() {
            if let Ok(value) = Stamp::from_bytes(&bytes[..end]) {
                decoded += 1;
                assert_eq!(value.to_bytes(), bytes[..end]);
            }
        }
    }
    assert!(decoded > 100, "{decoded}");
}

#[cfg(feature = "serde")]
#[test]
fn serde_round_trips_and_validates() {
    let stamp = Stamp::new(dot(0, 4), vector(&[(0, 2)])).unwrap();
    let text = serde_json::to_string(&stamp).unwrap();
    assert_eq!(text, r#"{"dot":{"actor":0,"counter":4},"past":[[0,2]]}"#);
    let decoded: Stamp = serde_json::from_str(&text).unwrap();
    assert_eq!(decoded.into_parts(), stamp.into_parts());

    let in_past = r#"{"dot":{"actor":0,"counter":2},"past":[[0,2]]}"#;
    assert!(serde_json::from_str::<Stamp>(in_past).is_err());
}
