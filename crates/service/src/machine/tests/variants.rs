//! Format compatibility: the index and the name of each variant of entries, calls and outcomes.

use testkit::fixture::assert_variants;

use super::*;
use crate::entry::Digests;

/// Logs and peers identify a variant by its index, and the tables store an outcome by its name.
#[test]
fn variants_keep_their_indexes() {
    assert_variants::<Entry>("Stamped Supports Tables State PartEnd");
    assert_variants::<Action>(
        "Write Tick Open Address Forget Upgrade Reserve EntryVersion WriteIfKnown OpenLearner
         Compare KeyedWrite KeyedWriteIfKnown FirstToken",
    );
    assert_variants::<Call>(
        "Propose Supports Barrier AddLearner Promote Remove StepDown Join Transfer Digests
         SupportsEntries",
    );
    assert_variants::<Outcome>(
        "Done Reply Unencodable Version KeyTableFull SessionExpired Opened OtherSession Invalid
         Skipped KeyReused",
    );
}

/// The variants with fields that `data/format.txt` and the stored directories lack.
#[test]
fn later_variants_keep_their_fields() {
    let digests = Digests { definition: 1, version: 2, rows: vec!["a".into()] };
    let calls: [(Call, &[u8]); 6] = [
        (Call::Propose(Action::FirstToken(5)), &[0, 13, 5]),
        (Call::Propose(Action::Reserve(5)), &[0, 6, 5]),
        (Call::Join { node: NodeId(3), replaces: Some(NodeId(2)) }, &[7, 3, 1, 2]),
        (Call::Transfer(NodeId(3)), &[8, 3]),
        (Call::Digests(digests), &[9, 1, 2, 1, 1, b'a']),
        (Call::SupportsEntries { session: 5, version: 4 }, &[10, 5, 4]),
    ];
    for (call, bytes) in calls {
        assert_eq!(Bincode.decode(bytes), Ok(call));
    }
}
