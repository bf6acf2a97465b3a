//! Serialization of the CRDTs.

use stores::crdt::{
    ActorId, Counter, Crdt, HlcStamp, LwwRegister, Merge, MvRegister, OrSet, SetUpdate, Writer,
};
use transport::NodeId;
use transport::codec::{Bincode, Codec};

#[test]
fn json_and_bincode_round_trip() {
    type All = (Counter, OrSet<(u8, u8)>, LwwRegister<u8>, MvRegister<u8>);
    let writer = Writer::new(ActorId::new(NodeId(1), 2), HlcStamp::from_u64(3));
    let update = (Some(-4), Some(SetUpdate::Insert((5, 6))), Some(7), Some(8));
    let mut all = All::default();
    all.apply(&update, writer).unwrap();

    let json = serde_json::to_string(&all).unwrap();
    assert_eq!(serde_json::from_str::<All>(&json).unwrap(), all);
    let mut bytes = Vec::new();
    Bincode.encode(&all, &mut bytes, 100).unwrap();
    assert_eq!(Bincode.decode::<All>(&bytes).unwrap(), all);

    // Stores keep these bytes on disk.
    let counter = [0, 1, 1, 2, 4];
    let set = [1, 1, 2, 1, 1, 5, 6, 1, 1, 2, 1];
    let registers = [1, 3, 1, 2, 7, 1, 1, 2, 1, 1, 1, 2, 1, 8];
    assert_eq!(bytes, [&counter[..], &set, &registers].concat());
}

#[test]
fn removed_elements_leave_no_metadata() {
    let (mut here, mut there) = (OrSet::new(), OrSet::new());
    for element in 0..1_000 {
        here.insert(&1, element).unwrap();
        there.insert(&2, element).unwrap();
        there.merge(&here);
        there.remove(&element);
        here.merge(&there);
    }
    assert_eq!(serde_json::to_string(&here).unwrap(), "[[[1,1000],[2,1000]],[]]");
}

#[test]
fn invalid_states_are_rejected() {
    let dot = r#"{"actor":1,"counter":2}"#;
    for (json, reason) in [
        (format!("[[[1,1]],[[7,[{dot}]]]]"), "does not cover"),
        (format!("[[[1,2]],[[7,[{dot},{dot}]]]]"), "a dot occurs twice"),
        (format!("[[[1,2]],[[7,[{dot}]],[7,[{dot}]]]]"), "an element occurs twice"),
        ("[[[1,2]],[[7,[]]]]".to_owned(), "no dot"),
    ] {
        let error = serde_json::from_str::<OrSet<u8, u8>>(&json).unwrap_err().to_string();
        assert!(error.contains(reason), "{json}: {error}");
    }

    assert!(serde_json::from_str::<MvRegister<u8, u8>>(&format!("[[],[[{dot},7]]]")).is_err());
    assert!(serde_json::from_str::<Counter<u8>>("[[[1,1],[1,2]],[]]").is_err());
}
