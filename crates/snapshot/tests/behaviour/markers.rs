//! One node's responses to markers and reports that are stale, repeated or from strangers.

use snapshot::bank::Bank;
use snapshot::{
    AbortReason, LocalState, MessageCounts, Report, SnapshotConfig, SnapshotEvent, SnapshotId,
    SnapshotMessage, Snapshotting,
};
use transport::cluster::Cluster;
use transport::{NodeId, Process};

use crate::sim::take;

type Node = Snapshotting<Bank>;
type Message = <Node as Process>::Message;

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const NODE: NodeId = NODES[0];
const STRANGER: NodeId = NodeId(9);

fn start() -> Cluster<Node> {
    Cluster::new(NODES, |node| SnapshotConfig::new(node, NODES, 100)).start().unwrap()
}

const fn id(initiator: NodeId, incarnation: u64, number: u64) -> SnapshotId {
    SnapshotId { initiator, incarnation, number }
}

const fn marker(id: SnapshotId) -> Message {
    SnapshotMessage::Marker { id, incarnation: 1 }
}

/// A member that restarts records again, so its two states belong to different cuts.
#[test]
fn second_report_aborts_snapshot_only_after_restart() {
    for second_incarnation in [1, 2] {
        let mut cluster = start();
        cluster.request(NODE, take(1)).unwrap();
        for incarnation in [1, second_incarnation] {
            let outcome = Ok(LocalState {
                state: Bank::new(100),
                channels: vec![],
                counts: MessageCounts::default(),
            });
            let report = Report { id: id(NODE, 1, 1), incarnation, outcome };
            cluster.inject(NODE, NODES[1], SnapshotMessage::Report(report.into())).unwrap();
        }
        cluster.settle().unwrap();

        match cluster.events(NODE) {
            [SnapshotEvent::Taken { .. }] => assert_eq!(second_incarnation, 1),
            [SnapshotEvent::Aborted { reason, .. }] => {
                assert_eq!(second_incarnation, 2);
                assert_eq!(reason, &AbortReason::Restarted { node: NODES[1] });
            }
            events => panic!("{events:?}"),
        }
    }
}

#[test]
fn restarted_initiator_ends_only_its_own_recordings() {
    let mut cluster = start();
    let snapshots = [id(NODES[1], 1, 1), id(NODES[2], 5, 1), id(NODES[1], 2, 1)];
    for (snapshot, recordings) in snapshots.into_iter().zip([1, 2, 2]) {
        cluster.inject(NODE, snapshot.initiator, marker(snapshot)).unwrap();
        assert_eq!(cluster.running(NODE).unwrap().recordings_len(), recordings, "{snapshot}");
    }

    // Only the snapshot of node 2 still waits for the marker of node 1.
    cluster.inject(NODE, NODES[1], SnapshotMessage::Process(30)).unwrap();
    assert_eq!(cluster.running(NODE).unwrap().messages_recorded(), 1);
}

/// An initiator that has lost its disk must exceed the whole ID, or its markers stay stale.
#[test]
fn stale_initiator_is_told_newest_id() {
    let mut cluster = start();
    let initiator = NODES[1];
    let newest = id(initiator, 2, 3);
    cluster.inject(NODE, initiator, marker(newest)).unwrap();

    let responses = cluster.inject(NODE, initiator, marker(id(initiator, 1, 1))).unwrap();
    let ignored = SnapshotMessage::Ignored { id: id(initiator, 1, 1) };
    assert_eq!(responses, [SnapshotMessage::Outdated { newest }, ignored]);
    assert_eq!(cluster.inject(NODE, initiator, marker(newest)).unwrap(), []);
}

/// A source gets no marker, so only this reply tells an initiator that a lost disk has used its ID.
#[test]
fn repeated_begin_is_ignored_once_its_recording_has_ended() {
    let mut cluster = start();
    let (initiator, id) = (NODES[1], id(NODES[1], 1, 1));
    cluster.inject(NODE, initiator, marker(id)).unwrap();
    assert_eq!(cluster.inject(NODE, initiator, SnapshotMessage::Begin { id }).unwrap(), []);

    cluster.inject(NODE, NODES[2], marker(id)).unwrap();
    let responses = cluster.inject(NODE, initiator, SnapshotMessage::Begin { id }).unwrap();
    assert_eq!(responses, [SnapshotMessage::Ignored { id }]);
}

#[test]
fn stranger_starts_no_recording() {
    let mut cluster = start();
    cluster.inject(NODE, STRANGER, marker(id(NODES[1], 1, 1))).unwrap();
    cluster.inject(NODE, NODES[1], marker(id(STRANGER, 1, 1))).unwrap();
    let node = cluster.running(NODE).unwrap();
    assert_eq!((node.recordings_len(), node.counts().markers_refused), (0, 2));
}

#[test]
fn message_outside_recorded_channels_is_counted() {
    let mut cluster = start();
    for (from, outside) in [(NODES[1], 0), (NODE, 0), (STRANGER, 1)] {
        cluster.inject(NODE, from, SnapshotMessage::Process(30)).unwrap();
        assert_eq!(cluster.running(NODE).unwrap().counts().messages_outside, outside, "{from}");
    }
}
