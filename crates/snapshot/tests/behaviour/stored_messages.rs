//! Format compatibility: stored snapshots whose channels hold the messages of this crate's wrappers.
#![cfg(feature = "serde")]

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;
use snapshot::fifo::Frame;
use snapshot::restore::CheckedRestore;
use snapshot::{
    ChannelState, GlobalSnapshot, LocalState, MessageCounts, Recorder, Report, SnapshotConfig,
    SnapshotId, SnapshotMessage, SnapshotRecord, Snapshotting,
};
use testkit::fixture;
use transport::NodeId;
use transport::cluster::Cluster;
use transport::codec::{Bincode, Codec};

use crate::stored_logs::Sum;

const STORED: &str = include_str!("../data/stored-0.2.0.txt");
const MESSAGES: &str = include_str!("../data/messages-0.2.0.json");
const FRAMES: &str = include_str!("../data/frames-0.2.0.json");
const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);

/// Records the sum alone, as in the stored reports.
struct Total;

impl Recorder<Sum> for Total {
    type State = u64;

    fn record(sum: &Sum) -> u64 {
        sum.0
    }
}

/// Decodes the snapshot `name`, and checks that its bincode and its JSON agree and are unchanged.
fn stored<M>(name: &str, json: &str) -> GlobalSnapshot<u64, M>
where
    M: Debug + DeserializeOwned + PartialEq + Serialize,
{
    let snapshot: GlobalSnapshot<u64, M> = fixture::value(name, STORED);
    assert_eq!(snapshot, serde_json::from_str(json).unwrap());
    assert_eq!(serde_json::to_string(&snapshot).unwrap(), json.trim_end());
    snapshot
}

#[test]
fn snapshot_with_numbered_message_is_restored() {
    let snapshot = stored::<SnapshotMessage<u64, u64>>("messages", MESSAGES);
    assert_eq!(snapshot.channel(B, A).len(), 15);

    let convert = |node, &sum: &u64| {
        let record = SnapshotRecord { incarnation: 1, record: Some(sum) };
        (SnapshotConfig::new(node, [A, B], ()), vec![record])
    };
    let configs = snapshot.restore_checked(1, [A, B], convert).unwrap();
    let config = |node| configs[&node].clone();
    let cluster = Cluster::<CheckedRestore<Snapshotting<Sum, Total>>>::new([A, B], config);
    let cluster = cluster.start().unwrap();

    let node = cluster.running(A).unwrap().process();
    assert_eq!((node.process().0, node.counts().reports_late), (107, 10));
}

#[test]
fn snapshot_with_frames_keeps_its_encoding() {
    assert_eq!(stored::<Frame<u64>>("frames", FRAMES).channel(B, A).len(), 3);
}

/// Up to 0.1.7, a local snapshot had no counts.
#[test]
fn report_without_counts_still_decodes() {
    let id = SnapshotId { initiator: A, incarnation: 2, number: 3 };
    let channels = vec![ChannelState { from: A, incarnation: 2, messages: vec![4_u64] }];
    let local = LocalState { state: 50_u64, channels, counts: MessageCounts::default() };
    let report = Report { id, incarnation: 1, outcome: Ok(local) };
    let expected = SnapshotMessage::Report(Box::new(report));

    let json = concat!(
        r#"{"Report":{"id":{"initiator":0,"incarnation":2,"number":3},"incarnation":1,"outcome":"#,
        r#"{"Ok":{"state":50,"channels":[{"from":0,"incarnation":2,"messages":[4]}]}}}}"#,
    );
    assert_eq!(Bincode.decode(&[2, 0, 2, 3, 1, 0, 50, 1, 0, 2, 1, 4]).as_ref(), Ok(&expected));
    assert_eq!(serde_json::from_str::<SnapshotMessage<_, _>>(json).unwrap(), expected);
}
