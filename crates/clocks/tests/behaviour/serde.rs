//! Serde round trips of vector and Lamport clocks, and size limits on untrusted input.
#![cfg(feature = "serde")]

use clocks::{Causality, DriftPolicy, Lamport, LamportStamp, Succession, VectorClock};
use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{IntoDeserializer, Visitor};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};
use testkit::fixture::assert_variants;

/// Decodes a clock of epoch 0. The sequence's length hint is the iterator's `size_hint`.
fn decode(counters: impl Iterator<Item = u64>) -> Result<VectorClock, Error> {
    let parts = [("epoch", Part::Epoch), ("counters", Part::Counters(counters))];
    VectorClock::deserialize(MapDeserializer::new(parts.into_iter()))
}

/// A field of a serialized `VectorClock`.
enum Part<I> {
    Epoch,
    Counters(I),
}

impl<I: Iterator<Item = u64>> IntoDeserializer<'_, Error> for Part<I> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de, I: Iterator<Item = u64>> Deserializer<'de> for Part<I> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self {
            Self::Epoch => visitor.visit_u64(0),
            Self::Counters(counters) => visitor.visit_seq(SeqDeserializer::new(counters)),
        }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option
        unit unit_struct newtype_struct seq tuple tuple_struct map struct enum identifier
        ignored_any
    }
}

/// An iterator with an arbitrary `size_hint`.
struct WithSizeHint<I>(I, usize);

impl<I: Iterator> Iterator for WithSizeHint<I> {
    type Item = I::Item;

    fn next(&mut self) -> Option<I::Item> {
        self.0.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.1, Some(self.1))
    }
}

laws! {
    fn round_trip_preserves_width(counters: Vec<u64>) -> bool {
        let clock = VectorClock::from_counters(&counters).unwrap();
        let text = serde_json::to_string(&clock).unwrap();
        let decoded: VectorClock = serde_json::from_str(&text).unwrap();
        decoded.as_slice() == clock.as_slice()
    }

    fn round_trip_preserves_epoch(counters: Vec<u64>, epoch: u64) -> bool {
        let clock = VectorClock::from_counters(&counters).unwrap().with_epoch(epoch);
        let text = serde_json::to_string(&clock).unwrap();
        serde_json::from_str::<VectorClock>(&text).unwrap() == clock
    }

    fn lamport_clock_round_trips(time: u64) -> bool {
        let text = serde_json::to_string(&Lamport::from_time(time)).unwrap();
        text == time.to_string() && serde_json::from_str::<Lamport>(&text).unwrap().time() == time
    }

    fn arbitrary_bytes_never_panic(bytes: Vec<u8>) -> bool {
        let _ = serde_json::from_slice::<VectorClock>(&bytes);
        let _ = serde_json::from_slice::<Lamport>(&bytes);
        true
    }
}

#[test]
fn json_format_is_stable() {
    let clock = VectorClock::from_counters(&[1, 0, 4, 0]).unwrap();
    assert_eq!(serde_json::to_string(&clock).unwrap(), r#"{"epoch":0,"counters":[1,0,4,0]}"#);
    let stamp = LamportStamp::new(7, 2);
    assert_eq!(serde_json::to_string(&stamp).unwrap(), r#"{"time":7,"actor":2}"#);
    assert_eq!(serde_json::to_string(&Causality::Before).unwrap(), r#""Before""#);
}

/// A stored `Roster` has a `Succession`. Users may store the others.
#[test]
fn stored_variants_keep_their_indexes() {
    assert_variants::<Succession<u8>>("First Admitted Retired");
    assert_variants::<DriftPolicy>("Reject Clamp Off");
    assert_variants::<Causality>("Equal Before After Concurrent");
}

#[test]
fn maximum_width_is_accepted() {
    let clock = decode((0..VectorClock::SLOTS_MAX as u64).map(|slot| slot + 1)).unwrap();
    assert_eq!(clock.slots(), VectorClock::SLOTS_MAX);
    assert_eq!(clock.get(VectorClock::SLOTS_MAX - 1), VectorClock::SLOTS_MAX as u64);
}

#[test]
fn oversized_length_hint_is_rejected_early() {
    let mut read = 0;
    let input = WithSizeHint((0..10).inspect(|_| read += 1), VectorClock::SLOTS_MAX + 1);
    let error = decode(input).unwrap_err().to_string();
    assert!(error.contains("65537"), "{error}");
    assert_eq!(read, 0);
}

#[test]
fn inaccurate_length_hint_is_tolerated() {
    let clock = decode(WithSizeHint(3..5, VectorClock::SLOTS_MAX)).unwrap();
    assert_eq!(clock.as_slice(), [3, 4]);
}

#[test]
fn unbounded_sequence_is_rejected_at_limit() {
    let mut read = 0;
    let endless = std::iter::repeat(1).inspect(|_| read += 1);
    // `filter` removes the length hint.
    assert!(decode(endless.filter(|_| true)).is_err());
    assert_eq!(read, VectorClock::SLOTS_MAX + 1);
}

#[test]
fn non_u64_counters_are_rejected() {
    for counters in ["[1,-1]", "[18446744073709551616]", "[1.5]", "[null]", "{}", "3", "[1,"] {
        let text = format!(r#"{{"epoch":0,"counters":{counters}}}"#);
        assert!(serde_json::from_str::<VectorClock>(&text).is_err(), "{text}");
    }
}

#[test]
fn any_length_hint_gives_same_clock() {
    let lengths = [0, 1, 8, 9, 32, 33, 256, 257, 1_100];
    for slots in lengths {
        // The first counter is small, so packing relies on the bound that decoding has stored.
        for last in [1, 1 << 20, 1 << 40] {
            let counter = |slot| if slot + 1 == slots { last } else { 1 };
            let counters: Vec<u64> = (0..slots).map(counter).collect();
            let expected = crate::packed::packed(&VectorClock::from_counters(&counters).unwrap());
            for hint in lengths {
                let clock = decode(WithSizeHint(counters.iter().copied(), hint)).unwrap();
                assert_eq!(crate::packed::packed(&clock), expected, "{slots} slots, hint {hint}");
            }
        }
    }
}

#[test]
fn decoding_allocates_once_and_distrusts_hint() {
    let measure = |slots, hint| {
        allocation_counter::measure(|| drop(decode(WithSizeHint(0..slots, hint)).unwrap()))
    };
    assert_eq!(measure(8, 8).count_total, 0);
    assert_eq!(measure(256, 256).count_total, 1);
    assert!(measure(2, VectorClock::SLOTS_MAX).bytes_total < 2_200);
}

#[test]
fn each_field_is_required_exactly_once() {
    let read = serde_json::from_str::<VectorClock>;
    for text in [r#"{"counters":[4],"epoch":3}"#, "[3,[4]]"] {
        assert_eq!(format!("{:#}", read(text).unwrap()), "epoch 3: [4]");
    }

    for (text, reason) in [
        (r#"{"epoch":3}"#, "missing field `counters`"),
        (r#"{"counters":[]}"#, "missing field `epoch`"),
        (r#"{"epoch":3,"epoch":3}"#, "duplicate field `epoch`"),
        (r#"{"counters":[],"counters":[]}"#, "duplicate field `counters`"),
        (r#"{"slots":1}"#, "unknown field `slots`"),
        ("[3]", "invalid length 1, expected struct Form with 2 elements"),
        ("null", "invalid type: null, expected struct Form"),
    ] {
        let error = read(text).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}
