//! Tests of encoding compatibility between builds.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde::Deserialize;
use serde_json::{Value, json};

use super::*;

fn convert<T: Serialize + DeserializeOwned>(value: &impl Serialize) -> Result<T, String> {
    decode(&encode(value)?, COMMAND_DEPTH_MAX)
}

#[derive(Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
#[serde(tag = "type")]
enum Old {
    Transfer { amount: u64 },
    Close,
}

#[derive(Debug, Deserialize, PartialEq, Serialize)]
#[serde(tag = "type")]
enum New {
    Refund {
        amount: u64,
    },
    Transfer {
        #[serde(default)]
        fee: u64,
        amount: u64,
    },
}

#[test]
fn new_build_decodes_old_data() {
    assert_eq!(convert(&Old::Transfer { amount: 30 }), Ok(New::Transfer { fee: 0, amount: 30 }));
}

#[test]
fn old_build_rejects_unknown_variant_and_field() {
    let variant = convert::<Old>(&New::Refund { amount: 30 }).unwrap_err();
    assert!(variant.contains("unknown variant `Refund`"), "{variant}");
    let command = New::Transfer { fee: 1, amount: 30 };
    assert_eq!(convert::<Old>(&command), Err("unknown field `fee`".into()));
    let nested = BTreeMap::from([("queue", BTreeMap::from([(7, vec![command])]))]);
    let error = convert::<BTreeMap<String, BTreeMap<u8, Vec<Old>>>>(&nested);
    assert_eq!(error, Err("unknown field `queue.fee`".into()));
}

#[test]
fn unknown_field_is_ignored_only_if_null() {
    let with = |extra: &Value| convert::<Old>(&json!({ "type": "Close", "extra": extra }));
    assert_eq!(with(&Value::Null), Ok(Old::Close));
    for set in
        json!([false, 0, 0.0, "", [], {}, [null], { "ann": 0 }, true, -1]).as_array().unwrap()
    {
        assert_eq!(with(set), Err("unknown field `extra`".into()), "{set}");
    }
}

#[test]
fn sibling_field_does_not_mask_unknown_field() {
    let batch = json!([{ "type": "Transfer", "amount": 1 }, { "type": "Close", "amount": 1 }]);
    assert_eq!(convert::<Vec<Old>>(&batch), Err("unknown field `amount`".into()));
}

#[test]
fn extended_tuple_is_rejected() {
    let error = Err("unknown item in a tuple".to_owned());
    assert_eq!(convert::<(u8, u8)>(&(1, 2, 3)), error);
    assert_eq!(decode_lenient::<(u8, u8)>(&encode(&(1, 2, ())).unwrap(), 9), error);
    assert!(convert::<Vec<(u8,)>>(&json!([[1, [2]], [3]])).is_err());
}

#[test]
fn some_that_encodes_as_null_is_rejected() {
    #[derive(Serialize)]
    struct Wrapper(());
    #[derive(Serialize)]
    enum Patch {
        Set { limit: Option<Option<u8>> },
    }

    let patch = |limit| encode(&BTreeMap::from([(1, vec![(Ok::<_, ()>(Patch::Set { limit }),)])]));
    assert!(patch(None).is_ok() && patch(Some(Some(0))).is_ok());
    assert!(encode(&Some(([()], Ok::<(), ()>(())))).is_ok());

    let lossy = [
        patch(Some(None)),
        encode(&Some(())),
        encode(&Some(Wrapper(()))),
        encode(&Some(Value::Null)),
    ];
    assert!(lossy.iter().all(|it| it.as_ref().is_err_and(|why| why.ends_with("use an enum"))));
}

#[test]
fn hash_table_order_is_ignored() {
    let set = || (0..20).map(|amount| Old::Transfer { amount }).chain([Old::Close]).collect();
    let state: HashMap<String, HashSet<Old>> = (0..20).map(|it| (it.to_string(), set())).collect();
    assert_eq!(convert(&state), Ok(state));
}

#[test]
fn typical_http_body_round_trips() {
    #[derive(Debug, Deserialize, PartialEq, Serialize)]
    struct Body {
        #[serde(skip_serializing_if = "Option::is_none")]
        note: Option<String>,
        any: Value,
        pairs: BTreeMap<(u8, u8), u128>,
        #[serde(flatten)]
        rest: HashMap<String, u8>,
    }

    let body = Body {
        note: None,
        any: json!({ "a": [1, "long".repeat(5_000), null] }),
        pairs: [((1, 2), u128::MAX)].into(),
        rest: (0..20).map(|it| (it.to_string(), it)).collect(),
    };
    assert_eq!(convert(&body), Ok(body));
}

#[test]
fn deep_and_truncated_values_are_errors() {
    let deep = (0..COMMAND_DEPTH_MAX + 1).fold(json!(1), |inner, _| json!([inner]));
    assert_eq!(convert::<Value>(&deep), Err("it is nested more than 128 deep".into()));
    let bytes = encode(&json!({ "a": ["text", 1] })).unwrap();
    for len in 0..bytes.len() {
        assert!(first_lost(&bytes[..len], &bytes).is_err());
    }
    assert!(first_lost(&[0x81; 100_000], &bytes).is_err());
}
