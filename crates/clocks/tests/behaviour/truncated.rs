//! Comparisons of truncated vectors are sound and as precise as possible.

use clocks::specialized::{Truncated, TruncatedOrder};
use clocks::wire::Wire;
use clocks::{Causality, ClockError, Defect, Dot, VersionVector};
use quickcheck::{Arbitrary, Gen};

type Vector = VersionVector<u8>;

/// Every vector of `actors` actors with counters up to `counter_max`.
fn all(actors: u8, counter_max: u64) -> Vec<Vector> {
    let mut vectors = vec![Vec::new()];
    for actor in 0..actors {
        vectors = (vectors.iter())
            .flat_map(|pairs: &Vec<(u8, u64)>| {
                (0..=counter_max).map(move |counter| {
                    let mut pairs = pairs.clone();
                    pairs.push((actor, counter));
                    pairs
                })
            })
            .collect();
    }
    let vectors = vectors.into_iter();
    vectors.map(|pairs| Vector::from_pairs(pairs).unwrap()).collect()
}

fn is_consistent(claim: TruncatedOrder, actual: Causality) -> bool {
    match claim {
        TruncatedOrder::Certain(causality) => actual == causality,
        TruncatedOrder::NotBefore => matches!(actual, Causality::After | Causality::Concurrent),
        TruncatedOrder::NotAfter => matches!(actual, Causality::Before | Causality::Concurrent),
        TruncatedOrder::Unknown => true,
    }
}

#[test]
fn compare_is_sound_for_small_vectors() {
    let all = all(3, 2);
    for a in &all {
        for b in &all {
            let actual = a.compare(b);
            for own_max in 0..=3 {
                let truncated = a.truncate(own_max);
                let claim = truncated.compare(b);
                assert!(is_consistent(claim, actual), "{truncated:?} of {a} and {b}: {claim:?}");

                for other_max in 0..=3 {
                    let other = b.truncate(other_max);
                    let claim = truncated.compare_truncated(&other);
                    assert!(
                        is_consistent(claim, actual),
                        "{a}: {truncated}, {b}: {other}: {claim:?}"
                    );
                    assert_eq!(other.compare_truncated(&truncated), claim.reverse());
                }
            }
        }
    }
}

#[test]
fn untruncated_vector_compares_exactly() {
    let all = all(3, 2);
    for a in &all {
        for b in &all {
            let exact = TruncatedOrder::Certain(a.compare(b));
            assert_eq!(a.truncate(3).compare(b), exact);
            assert_eq!(a.truncate(3).compare_truncated(&b.truncate(a.len().max(3))), exact);
        }
    }
}

/// The vectors of `all` that have the kept entries, plus as many other actors as were dropped.
fn originals<'a>(truncated: &Truncated<u8>, all: &'a [Vector]) -> Vec<&'a Vector> {
    let is_kept =
        |vector: &Vector| truncated.iter().all(|(actor, counter)| vector.get(actor) == counter);
    let entries = truncated.iter().len() + truncated.dropped();
    let all = all.iter();
    all.filter(|vector| vector.len() == entries && is_kept(vector)).collect()
}

/// The most precise result that is consistent with all the given orders.
fn strongest(actual_orders: &[Causality]) -> TruncatedOrder {
    let claims = [
        TruncatedOrder::Certain(Causality::Equal),
        TruncatedOrder::Certain(Causality::Before),
        TruncatedOrder::Certain(Causality::After),
        TruncatedOrder::Certain(Causality::Concurrent),
        TruncatedOrder::NotBefore,
        TruncatedOrder::NotAfter,
    ];
    let mut claims = claims.into_iter();
    let claim =
        claims.find(|&claim| actual_orders.iter().all(|&actual| is_consistent(claim, actual)));
    claim.unwrap_or(TruncatedOrder::Unknown)
}

#[test]
fn compare_is_maximally_precise() {
    // Actors 0 and 1 may be kept, while actors 2 and 3 can only be dropped. Dropped counters go up
    // to 3, which exceeds every kept counter.
    let universe = all(4, 3);
    let mut truncations = Vec::new();
    for kept in all(2, 2) {
        for dropped in 0..=2 {
            let mut bytes = vec![dropped];
            bytes.extend(kept.to_bytes());
            truncations.push(Truncated::<u8>::from_bytes(&bytes).unwrap());
        }
    }
    let candidates: Vec<Vec<&Vector>> =
        truncations.iter().map(|truncated| originals(truncated, &universe)).collect();

    let mut seen = std::collections::BTreeSet::new();
    for (a, originals_a) in truncations.iter().zip(&candidates) {
        for (b, originals_b) in truncations.iter().zip(&candidates) {
            let mut actual_orders = Vec::new();
            for x in originals_a {
                for y in originals_b {
                    let actual = x.compare(y);
                    if !actual_orders.contains(&actual) {
                        actual_orders.push(actual);
                    }
                }
            }

            let claim = a.compare_truncated(b);
            assert_eq!(claim, strongest(&actual_orders), "{a} and {b}");
            seen.insert(format!("{claim:?}"));
        }
    }
    assert_eq!(seen.len(), 7, "not every result occurred: {seen:?}");
}

#[test]
fn truncate_keeps_highest_counters() {
    let vector = Vector::from_pairs([(1, 3), (2, 9), (3, 3), (4, 1), (5, 3)]).unwrap();
    assert_eq!(vector.truncate(0).to_string(), "{5 more}");
    assert_eq!(vector.truncate(1).to_string(), "{2:9, and 4 more}");
    assert_eq!(vector.truncate(3).to_string(), "{1:3, 2:9, 3:3, and 2 more}");
    assert_eq!(vector.truncate(5).to_string(), "{1:3, 2:9, 3:3, 4:1, 5:3}");
}

#[test]
fn contains_returns_none_when_uncertain() {
    for vector in all(3, 2) {
        for entries_max in 0..=3 {
            let truncated = vector.truncate(entries_max);
            for actor in 0..3 {
                for counter in 1..=3 {
                    let event = Dot::new(actor, counter).unwrap();
                    let actual = vector.contains(&event);
                    let claim = truncated.contains(&event);
                    assert!(claim.is_none_or(|claim| claim == actual), "{truncated} {event}");
                    let is_certain =
                        truncated.is_complete() || truncated.iter().any(|(kept, _)| *kept == actor);
                    assert_eq!(claim.is_some(), is_certain, "{truncated} {event}");
                }
            }
        }
    }
}

/// super-productivity #8755: a stored clock was pruned by size. A concurrent write then compared as
/// greater and was accepted, so the stored change was lost.
#[test]
fn concurrent_write_is_not_reported_as_successor() {
    let stored = VersionVector::from_pairs([("desk", 9), ("phone", 1), ("web", 4)]).unwrap();
    let write = VersionVector::from_pairs([("desk", 9), ("tablet", 1), ("web", 4)]).unwrap();
    assert_eq!(stored.compare(&write), Causality::Concurrent);

    let truncated = stored.truncate(2);
    let pruned = VersionVector::from_pairs(truncated.iter().map(|(&a, n)| (a, n))).unwrap();
    assert_eq!(pruned.compare(&write), Causality::Before, "naive pruning gives the wrong order");
    assert_eq!(truncated.compare(&write), TruncatedOrder::Unknown);
    let later = VersionVector::from_pairs([("desk", 9), ("tablet", 1), ("web", 5)]).unwrap();
    assert_eq!(truncated.compare(&later), TruncatedOrder::NotAfter, "before or concurrent");
}

/// riak_core #613 and riak_kv #37: replicas that pruned their clocks, possibly to different sizes,
/// never converged, and created siblings at each exchange. Here clocks are exchanged in full.
#[test]
fn unpruned_replicas_converge_after_one_exchange() {
    let whole = Vector::from_pairs((0..50).map(|actor| (actor, 1))).unwrap();
    let prune = |size: usize| -> Vector {
        let truncated = whole.truncate(size);
        Vector::from_pairs(truncated.iter().map(|(&actor, counter)| (actor, counter))).unwrap()
    };
    let (mut small, mut big) = (prune(10), prune(20));
    small.tick(&7).unwrap();
    assert!(small.is_concurrent(&big), "pruning makes a successor look concurrent");
    big.merge(&small);
    assert_ne!(small, big, "the pruned clocks do not converge");

    let (mut paris, mut rome) = (whole.clone(), whole);
    paris.tick(&7).unwrap();
    assert!(rome.happened_before(&paris));
    rome.merge(&paris);
    assert_eq!(rome, paris);
    assert_eq!(rome.len(), 50);

    // Truncating one vector to two sizes produces no false conflict.
    let (ten, twenty) = (paris.truncate(10), rome.truncate(20));
    assert_eq!(ten.compare_truncated(&twenty), TruncatedOrder::Unknown);
    assert_eq!(ten.compare(&rome), TruncatedOrder::Unknown);
}

#[test]
fn wire_format_round_trips_and_validates() {
    for vector in all(3, 2) {
        for entries_max in 0..=3 {
            let truncated = vector.truncate(entries_max);
            let bytes = truncated.to_bytes();
            assert_eq!(Truncated::from_bytes(&bytes), Ok(truncated));
            assert!(Truncated::<u8>::from_bytes(&bytes[..bytes.len() - 1]).is_err());
        }
    }

    let mut oversized = Vec::new();
    clocks::wire::write_u64(Vector::ENTRIES_MAX as u64, &mut oversized);
    oversized.extend([1, 0, 1]);
    let (offset, defect) = (oversized.len() - 1, Defect::TooMany);
    let error = ClockError::Malformed { offset, defect };
    assert_eq!(Truncated::<u8>::from_bytes(&oversized), Err(error));
}

#[test]
fn decoding_random_bytes_is_canonical() {
    let g = &mut Gen::from_size_and_seed(10, 3);
    let mut decoded = 0;
    for _ in 0..20_000 {
        let bytes: Vec<u8> = (0..6).map(|_| u8::arbitrary(g) % 3).collect();
        for end in 0..bytes.len() {
            if let Ok(value) = Truncated::<u8>::from_bytes(&bytes[..end]) {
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
    let truncated = Vector::from_pairs([(1, 3), (2, 9)]).unwrap().truncate(1);
    let text = serde_json::to_string(&truncated).unwrap();
    assert_eq!(text, r#"{"kept":[[2,9]],"dropped":1}"#);
    assert_eq!(serde_json::from_str::<Truncated<u8>>(&text).unwrap(), truncated);

    let greatest = format!(r#"{{"kept":[],"dropped":{}}}"#, u64::MAX);
    assert!(serde_json::from_str::<Truncated<u8>>(&greatest).is_err());
    assert!(serde_json::from_str::<Truncated<u8>>(r#"{"kept":[[1,0]],"dropped":0}"#).is_err());
}
