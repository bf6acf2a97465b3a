//! Snapshot serialization formats, and restores with a different membership.

use snapshot::bank::Bank;
use snapshot::restore::{RestoreError, Restored};
use snapshot::{GlobalSnapshot, SnapshotId};
use transport::NodeId;
use transport::cluster::Cluster;

type Snapshot = GlobalSnapshot<u64, u64>;

/// Three accounts with a total of 300, of which 30 is in transit.
fn banks() -> Snapshot {
    let [a, b, c] = [0, 1, 2].map(NodeId);
    GlobalSnapshot {
        id: SnapshotId { initiator: a, incarnation: 1, number: 7 },
        states: [(a, 70), (b, 100), (c, 100)].into(),
        channels: [((a, c), vec![10, 20]), ((c, b), vec![])].into(),
    }
}

fn nodes(ids: &[u32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn balances(snapshot: &Snapshot, ids: &[u32]) -> Result<Vec<u64>, RestoreError> {
    let configs = snapshot.restore_checked(1, nodes(ids), |_, &balance| (balance, vec![]))?;
    let cluster = Cluster::<Restored<Bank>>::new(nodes(ids), |node| configs[&node].part.clone());
    let cluster = cluster.start().unwrap();
    let balance = |&node| cluster.process(node).unwrap().process().balance();
    Ok(configs.keys().map(balance).collect())
}

// As in Flink, a restore that would drop recorded state must fail (apache/flink, pull requests 2712
// and 4083).
#[test]
fn restore_reports_missing_and_unknown_members() {
    let mismatch = |missing, unknown| RestoreError::Members {
        missing: nodes(missing),
        unknown: nodes(unknown),
    };
    assert_eq!(balances(&banks(), &[2, 1, 0, 1]), Ok(vec![70, 100, 130]));
    assert_eq!(balances(&banks(), &[0, 1]), Err(mismatch(&[2], &[])));
    assert_eq!(balances(&banks(), &[0, 1, 2, 3]), Err(mismatch(&[], &[3])));
    assert_eq!(balances(&banks(), &[5, 6, 7]), Err(mismatch(&[0, 1, 2], &[5, 6, 7])));
    assert_eq!(balances(&banks(), &[]), Err(mismatch(&[0, 1, 2], &[])));
    let message = "the members differ from the snapshot: missing [n1, n2], unknown []";
    assert_eq!(mismatch(&[1, 2], &[]).to_string(), message);
}

#[test]
fn restore_rejects_channel_without_endpoint_state() {
    for (removed, members) in [(0, [1, 2]), (2, [0, 1])] {
        let mut snapshot = banks();
        snapshot.states.remove(&NodeId(removed));
        let error = RestoreError::Channel { from: NodeId(0), to: NodeId(2) };
        assert_eq!(balances(&snapshot, &members), Err(error));
    }
}

#[test]
fn renamed_nodes_keep_their_states_and_messages() {
    let mut snapshot = banks();
    for (old, new) in [(0, 7), (1, 6), (2, 5), (5, 5)] {
        snapshot.rename(NodeId(old), NodeId(new)).unwrap();
    }
    assert_eq!(snapshot.channel(NodeId(7), NodeId(5)), [10, 20]);
    assert_eq!(balances(&snapshot, &[5, 6, 7]), Ok(vec![130, 100, 70]));
}

#[test]
fn rename_rejects_existing_or_unknown_node() {
    let mut snapshot = banks();
    let [a, b, c, unknown] = [0, 1, 2, 9].map(NodeId);
    assert_eq!(snapshot.rename(a, b), Err(RestoreError::NodeExists { node: b }));
    let error = RestoreError::UnknownNode { node: unknown };
    assert_eq!(snapshot.rename(unknown, NodeId(8)), Err(error));
    assert_eq!(snapshot, banks());
    snapshot.states.remove(&c);
    assert_eq!(snapshot.rename(a, c), Err(RestoreError::NodeExists { node: c }));
}

#[cfg(feature = "serde")]
mod formats {
    use transport::codec::{Bincode, Framing};

    use super::*;

    const JSON: &str = concat!(
        r#"{"id":{"initiator":0,"incarnation":1,"number":7},"states":{"0":70,"1":100,"2":100},"#,
        r#""channels":[{"from":0,"to":2,"messages":[10,20]},{"from":2,"to":1,"messages":[]}]}"#,
    );

    // A map with compound keys cannot be saved as JSON: qdrant/qdrant, pull request 3590.
    #[test]
    fn snapshot_round_trips_through_json() {
        assert_eq!(serde_json::to_string(&banks()).unwrap(), JSON);
        assert_eq!(serde_json::from_str::<Snapshot>(JSON).unwrap(), banks());
    }

    #[test]
    fn duplicate_channel_is_rejected() {
        let twice = JSON.replace(r#""from":2,"to":1"#, r#""from":0,"to":2"#);
        let error = serde_json::from_str::<Snapshot>(&twice).unwrap_err().to_string();
        assert!(error.starts_with("duplicate channel from n0 to n2"), "{error}");
    }

    #[test]
    fn json_channel_map_still_decodes() {
        let single_node =
            r#"{"id":{"initiator":0,"incarnation":1,"number":7},"states":{"0":70},"channels":{}}"#;
        assert!(serde_json::from_str::<Snapshot>(single_node).unwrap().channels.is_empty());
    }

    #[test]
    fn bincode_encodes_channels_as_map() {
        let framing = Framing::new(Bincode, 1_024);
        let (mut frame, mut plain) = (Vec::new(), Vec::new());
        framing.encode(&banks(), &mut frame).unwrap();
        let Snapshot { id, states, channels } = banks();
        framing.encode(&(id, states, channels), &mut plain).unwrap();
        assert_eq!(frame, plain);
        assert_eq!(frame[9..], [0, 1, 7, 3, 0, 70, 1, 100, 2, 100, 2, 0, 2, 2, 10, 20, 2, 1, 0]);
        assert_eq!(framing.decode(&frame), Ok(banks()));
    }

    #[test]
    fn checked_record_format_is_unchanged() {
        use snapshot::restore::{CheckedRecord, RestoreId, RestoredRecord};
        use transport::codec::Codec;

        let snapshot = SnapshotId { initiator: NodeId(2), incarnation: 3, number: 4 };
        let record = CheckedRecord {
            id: RestoreId { snapshot, generation: 5 },
            record: RestoredRecord { is_complete: true, record: Some(70_u64) },
        };
        assert_eq!(Bincode.decode(&[2, 3, 4, 5, 1, 1, 70]), Ok(record));
    }
}
