//! Format compatibility: the logs that earlier releases wrote for each wrapper, and their
//! snapshots.
//!
//! `data/logs*.txt` say how each was written. The expected values are those of that release.
#![cfg(feature = "serde")]

use std::convert::Infallible;

use snapshot::fifo::{Fifo, FifoConfig, FrameBody};
use snapshot::restore::{CheckedRestore, Restored, RestoredConfig};
use snapshot::trace::{TraceKind, Traced, TracedConfig};
use snapshot::verify::Journaled;
use snapshot::{
    AbortReason, Checkpointed, GlobalSnapshot, SnapshotConfig, SnapshotError, SnapshotEvent,
    SnapshotId, SnapshotMessage, SnapshotRequest, Snapshotting, Topology,
};
use testkit::fixture::{self, assert_variants};
use transport::cluster::Cluster;
use transport::{Context, Input, NodeId, Process, Recover, RequestId, Stored, Time};

const LOGS: &str = include_str!("../data/logs.txt");
const LOGS_0_2_0: &str = include_str!("../data/logs-0.2.0.txt");
const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);

/// Adds the numbers that it receives, and stores each sum.
#[derive(Clone, Debug)]
pub(crate) struct Sum(pub(crate) u64);

impl Process for Sum {
    type Message = u64;
    type Request = ();
    type Event = ();
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Message { message, .. } = input {
            self.0 += message;
            cx.persist(self.0);
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Sum {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), log: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        Ok(Self(log.last().map_or(0, |stored| stored.record)))
    }
}

/// That release would have continued as incarnation 4. Numbers now have a random part, with the
/// count of restarts above it, so all stored numbers of that release count as the first start.
#[test]
fn fifo_continues_above_its_stored_incarnation() {
    let mut cluster = Cluster::<Fifo<Sum>>::new([A, B], |node| FifoConfig::new(node, [A, B], ()));
    cluster.replace_disk(A, fixture::records("fifo", LOGS)).unwrap();
    let mut cluster = cluster.start().unwrap();
    cluster.settle().unwrap();

    let node = cluster.running(A).unwrap();
    assert_eq!((node.process().0, node.incarnation()), (14, 2));
    let newest = cluster.nodes()[&A].disk().durable().last().unwrap();
    assert!(newest.record.incarnation >= 4, "{newest:?}");
}

#[test]
fn fifo_counts_the_restarts_in_a_randomized_incarnation() {
    let mut cluster = Cluster::<Fifo<Sum>>::new([A, B], |node| FifoConfig::new(node, [A, B], ()));
    cluster.replace_disk(A, fixture::records("randomized", LOGS_0_2_0)).unwrap();
    assert_eq!(cluster.start().unwrap().running(A).unwrap().incarnation(), 4);
}

#[test]
fn snapshotting_recovers_its_incarnation() {
    let config = SnapshotConfig::new(A, [A, B], ());
    let node = Snapshotting::<Sum>::recover(&config, fixture::log("snapshotting", LOGS)).unwrap();
    assert_eq!((node.process().0, node.incarnation()), (14, 4));
}

#[test]
fn traced_recovers_its_clock() {
    let config = TracedConfig::new(A, [A, B], ());
    let node = Traced::<Sum>::recover(&config, fixture::log("traced", LOGS)).unwrap();
    assert_eq!((node.process().0, node.clock().as_slice()), (14, &[3_145_731, 8][..]));
}

#[test]
fn journaled_recovers_its_process() {
    let node = Journaled::<Sum>::recover(&(), fixture::log("journaled", LOGS)).unwrap();
    assert_eq!(node.process().0, 14);
}

/// The snapshot from which the logs `restored` and `checked` began.
fn origin() -> GlobalSnapshot<u64, u64> {
    GlobalSnapshot {
        id: SnapshotId { initiator: B, incarnation: 2, number: 3 },
        states: [(A, 100), (B, 100)].into(),
        channels: [((B, A), vec![7])].into(),
    }
}

#[test]
fn restored_log_is_not_restored_again() {
    let config = |node| RestoredConfig::new(node, &origin(), (), vec![100]);
    let mut cluster = Cluster::<Restored<Sum>>::new([A, B], config);
    cluster.replace_disk(A, fixture::records("restored", LOGS)).unwrap();
    assert_eq!(cluster.start().unwrap().running(A).unwrap().process().0, 110);
}

#[test]
fn checked_log_belongs_to_its_generation() {
    let sum = |generation| {
        let configs = origin().restore_checked(generation, [A, B], |_, &sum| ((), vec![sum]));
        let log = fixture::log("checked", LOGS);
        CheckedRestore::<Sum>::recover(&configs.unwrap()[&A], log).ok().map(|it| it.process().0)
    };
    assert_eq!([sum(4), sum(5)], [Some(110), None]);
}

#[test]
fn log_tells_whether_the_channel_to_oneself_is_open() {
    for (name, incarnation, is_open) in [("snapshotting", 4, false), ("loopback", 2, true)] {
        let config = |node| SnapshotConfig::new(node, [A, B], ());
        let mut cluster = Cluster::<Snapshotting<Sum>>::new([A, B], config);
        cluster.replace_disk(A, fixture::records(name, LOGS)).unwrap();
        let mut cluster = cluster.start().unwrap();

        cluster.request(A, SnapshotRequest::Take { id: RequestId(1) }).unwrap();
        cluster.settle().unwrap();
        let Some(SnapshotEvent::Taken { snapshot, .. }) = cluster.take_events(A).pop() else {
            panic!("{name}: no snapshot");
        };
        assert_eq!(snapshot.id.incarnation, incarnation, "{name}");
        assert_eq!(snapshot.channels.contains_key(&(A, A)), is_open, "{name}");
    }
}

#[test]
fn snapshot_with_message_to_oneself_is_restored() {
    let snapshot: GlobalSnapshot<u64, u64> = fixture::value("snapshot", LOGS);
    let json = include_str!("../data/snapshot-5a864d74.json");
    assert_eq!(snapshot, serde_json::from_str(json).unwrap());
    assert_eq!((snapshot.states[&A], snapshot.channel(A, A)), (3, &[4][..]));

    let configs = snapshot.restore_checked(1, [A, B], |_, &sum| ((), vec![sum])).unwrap();
    let cluster = Cluster::<CheckedRestore<Sum>>::new([A, B], |node| configs[&node].clone());
    assert_eq!(cluster.start().unwrap().running(A).unwrap().process().0, 7);
}

/// `B` has an empty log, so only that of `A` can show that a message may have been lost.
#[test]
fn checkpointed_log_tells_whether_the_node_has_used_a_channel() {
    let loss = AbortReason::LossAtRestart { node: A };
    for (name, expected) in [("idle", Ok(0)), ("traffic", Err(loss))] {
        let config = |node| Topology::all_pairs([A, B]).fresh(node, ());
        let mut cluster = Cluster::<Checkpointed<Sum>>::new([A, B], config);
        cluster.replace_disk(A, fixture::records(name, LOGS_0_2_0)).unwrap();
        let mut cluster = cluster.start().unwrap();

        cluster.request(A, SnapshotRequest::Take { id: RequestId(1) }).unwrap();
        cluster.settle().unwrap();
        let result = match cluster.take_events(A).pop() {
            Some(SnapshotEvent::Taken { snapshot, .. }) => Ok(snapshot.states[&A].0),
            Some(SnapshotEvent::Aborted { reason, .. }) => Err(reason),
            other => panic!("{name}: {other:?}"),
        };
        assert_eq!(result, expected, "{name}");
    }
}

#[test]
fn checkpointed_log_belongs_to_its_checkpoint() {
    let GlobalSnapshot { id, channels, .. } = origin();
    let checkpoint = GlobalSnapshot { id, states: [(A, Sum(100)), (B, Sum(100))].into(), channels };
    let topology = Topology::all_pairs([A, B]);
    let recover = |config| {
        let node = Checkpointed::<Sum>::recover(&config, fixture::log("resumed", LOGS_0_2_0));
        node.map(|node| node.process().0)
    };

    let restored = topology.restore(A, &checkpoint, |sum: &Sum| ((), vec![sum.0])).unwrap();
    assert_eq!(recover(restored), Ok(110));
    let used = SnapshotError::UsedLog { found: Some(id), expected: None };
    assert_eq!(recover(topology.fresh(A, ())), Err(used));
}

/// The channels of a stored snapshot hold the messages of the wrappers inside `Snapshotting`, and
/// a stored trace holds the kinds of its events.
#[test]
fn stored_variants_keep_their_indexes() {
    assert_variants::<FrameBody<u64>>(
        "Hello Message Acknowledge Outdated Congested Poll Handshake",
    );
    assert_variants::<SnapshotMessage<u64, u64>>(
        "Process Marker Report Join Outcome Outdated Numbered Begin Started Running Ignored",
    );
    assert_variants::<AbortReason>(
        "Timeout MarkerMissing RecordingsMax ChannelFull Restarted RepeatedId NumbersExhausted \
         MessagesLost MessagesRepeated ChannelNotFifo ChannelOmitted LossAtRestart \
         NotAMember RestartUnannounced",
    );
    assert_variants::<TraceKind>("Start Receive Request Durable Wake");
}
