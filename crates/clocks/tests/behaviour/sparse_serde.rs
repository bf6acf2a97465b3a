//! Serde encodings of version vectors, deltas and dot sets.
#![cfg(feature = "serde")]

use clocks::delta::{Delta, Span, VectorDelta};
use clocks::dots::{DotContext, DotSet};
use clocks::{Dot, VectorClock, VersionVector};
use quickcheck::{Arbitrary, Gen};

fn vector(g: &mut Gen) -> VersionVector<u8> {
    let dots = (0..usize::arbitrary(g) % 9)
        .filter_map(|_| Dot::new(u8::arbitrary(g) % 9, u64::arbitrary(g) % 5));
    dots.collect()
}

#[test]
fn random_values_round_trip() {
    for seed in 0..500 {
        let g = &mut Gen::from_size_and_seed(10, seed);
        let (a, b) = (vector(g), vector(g));
        let text = serde_json::to_string(&a).unwrap();
        assert_eq!(serde_json::from_str::<VersionVector<u8>>(&text).unwrap(), a, "{text}");

        let delta = a.diff(&b);
        let text = serde_json::to_string(&delta).unwrap();
        assert_eq!(serde_json::from_str::<Delta<u8>>(&text).unwrap(), delta, "{text}");

        let mut context = DotContext::from(a.clone());
        for _ in 0..4 {
            let dot = Dot::new(u8::arbitrary(g) % 9, 1 + u64::arbitrary(g) % 9).unwrap();
            context.insert(&dot).unwrap();
        }
        let text = serde_json::to_string(&context).unwrap();
        assert_eq!(serde_json::from_str::<DotContext<u8>>(&text).unwrap(), context, "{text}");

        let dense = |vector: &VersionVector<u8>| {
            let counters: Vec<u64> = (0..9).map(|actor| vector.get(&actor)).collect();
            VectorClock::from_counters(&counters).unwrap()
        };
        let delta = dense(&a).diff(&dense(&b)).unwrap();
        let text = serde_json::to_string(&delta).unwrap();
        assert_eq!(serde_json::from_str::<VectorDelta>(&text).unwrap(), delta, "{text}");
    }
}

#[test]
fn vector_and_delta_json_is_stable() {
    let base = VersionVector::from_pairs([("a", 3)]).unwrap();
    let vector = VersionVector::from_pairs([("a", 5), ("b", 1)]).unwrap();
    assert_eq!(serde_json::to_string(&vector).unwrap(), r#"[["a",5],["b",1]]"#);
    assert_eq!(
        serde_json::to_string(&vector.diff(&base)).unwrap(),
        r#"[{"actor":"a","after":3,"last":5},{"actor":"b","after":0,"last":1}]"#
    );
}

#[test]
fn runs_serialize_as_inclusive_ranges() {
    let vector = VersionVector::from_pairs([("a", 3)]).unwrap();
    let mut context = DotContext::from(vector);
    for number in [5, 6, 8] {
        context.insert(&Dot::new("a", number).unwrap()).unwrap();
    }
    assert_eq!(
        serde_json::to_string(&context).unwrap(),
        r#"{"vector":[["a",3]],"beyond":[["a",[[5,6],[8,8]]]]}"#
    );
}

#[track_caller]
fn assert_rejected<T: serde::de::DeserializeOwned + std::fmt::Debug>(text: &str, reason: &str) {
    let error = serde_json::from_str::<T>(text).unwrap_err().to_string();
    assert!(error.contains(reason), "{error}");
}

#[test]
fn non_canonical_input_is_rejected() {
    assert_rejected::<VersionVector<u8>>("[[7,0]]", "a counter is zero");
    assert_rejected::<VersionVector<u8>>("[[7,1],[7,2]]", "not strictly sorted");
    assert_rejected::<VersionVector<u8>>("[[7,1],[6,2]]", "not strictly sorted");
    assert_rejected::<Span<u8>>(r#"{"actor":1,"after":5,"last":5}"#, "the span is empty");
    assert_rejected::<Delta<u8>>(
        r#"[{"actor":1,"after":5,"last":6},{"actor":1,"after":7,"last":9}]"#,
        "not strictly sorted",
    );

    assert_rejected::<DotSet<u8>>("[[7,[]]]", "an actor has no run");
    assert_rejected::<DotSet<u8>>("[[7,[[0,3]]]]", "a run has no event");
    assert_rejected::<DotSet<u8>>("[[7,[[4,3]]]]", "a run has no event");
    assert_rejected::<DotSet<u8>>("[[7,[[1,3],[4,5]]]]", "not strictly sorted");
    assert_rejected::<DotSet<u8>>("[[7,[[1,3]]],[7,[[5,5]]]]", "not strictly sorted");
    assert_rejected::<DotContext<u8>>(
        r#"{"vector":[[7,3]],"beyond":[[7,[[4,5]]]]}"#,
        "a run overlaps or adjoins the vector",
    );

    assert_rejected::<VectorDelta>(
        r#"{"epoch":0,"spans":[{"actor":65536,"after":5,"last":6}]}"#,
        "slot 65536 is out of range",
    );
}

#[test]
fn run_limit_is_enforced() {
    let runs = |count: usize| {
        let runs: Vec<_> = (1..=count).map(|run| (2 * run, 2 * run)).collect();
        serde_json::to_string(&[(7, runs)]).unwrap()
    };
    let runs_max = DotSet::<u8>::RUNS_MAX;
    let full: DotSet<u8> = serde_json::from_str(&runs(runs_max)).unwrap();
    assert_eq!(full.runs(), runs_max);
    assert_rejected::<DotSet<u8>>(&runs(runs_max + 1), "at most 65536 entries");

    // The limit also applies to the total over all actors.
    let text = serde_json::to_string(&full).unwrap();
    let text = text.replacen("[7,", "[6,[[1,1]]],[7,", 1);
    assert_rejected::<DotSet<u8>>(&text, "65536 runs");
}
