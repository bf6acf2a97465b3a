//! JSON interoperability with other libraries and languages.

#![cfg(feature = "serde")]

use clocks::{HlcStamp, VersionVector};
use serde_json::json;

type Named = VersionVector<String>;

#[test]
fn version_vector_deserializes_from_unordered_map() {
    let expected: Named = "{alice:3, bob:1}".parse().unwrap();
    for text in [
        r#"{"alice": 3, "bob": 1}"#,
        r#"{"bob": 1, "carol": 0, "alice": 3}"#,
        r#"[["alice", 3], ["bob", 1]]"#,
    ] {
        assert_eq!(serde_json::from_str::<Named>(text).unwrap(), expected, "{text}");
    }

    let numbered: VersionVector<u64> = serde_json::from_str(r#"{"10": 1, "9": 2}"#).unwrap();
    assert_eq!(numbered.to_string(), "{9:2, 10:1}");
    assert_eq!(serde_json::to_value(expected).unwrap(), json!([["alice", 3], ["bob", 1]]));
}

#[test]
fn invalid_map_is_rejected() {
    let result = serde_json::from_str::<Named>(r#"{"bob": 1, "alice": 3, "bob": 2}"#);
    let text = result.unwrap_err().to_string();
    assert!(text.starts_with("the actor at index 2 is a duplicate"), "{text}");
    assert!(serde_json::from_str::<Named>(r#"{"bob": -1}"#).is_err());
    assert!(serde_json::from_str::<Named>(r#""bob""#).is_err());
}

#[test]
fn hlc_stamp_deserializes_from_number_or_text() {
    let stamp = HlcStamp::new(1_700_000_000_000, 1).unwrap();
    let number = stamp.as_u64();
    assert_eq!(serde_json::to_value(stamp).unwrap(), json!(number));
    let text = clocks::as_text::serialize(&stamp, serde_json::value::Serializer).unwrap();
    assert_eq!(text, json!("1700000000000+1"));

    for form in [json!(number), text, json!(number.to_string())] {
        assert_eq!(serde_json::from_value::<HlcStamp>(form.clone()).unwrap(), stamp);
        assert_eq!(clocks::as_text::deserialize(form).unwrap(), stamp);
    }

    for form in [json!(-1), json!(1.5), json!("1700000000000"), json!("1+65536"), json!(null)] {
        let read = serde_json::from_value::<HlcStamp>(form.clone());
        assert_eq!(read.is_ok(), form == json!("1700000000000"), "{form}");
    }
}

#[test]
fn hlc_stamp_works_as_object_key() {
    let stamp = HlcStamp::new(1_700_000_000_000, 1).unwrap();
    let events = std::collections::BTreeMap::from([(stamp, "write")]);
    let text = serde_json::to_string(&events).unwrap();
    assert_eq!(serde_json::from_str::<std::collections::BTreeMap<_, _>>(&text).unwrap(), events);
}
