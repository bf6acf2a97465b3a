//! A node that has lost its disk repeats its incarnation numbers and snapshot IDs.

use std::time::Duration;

use snapshot::{AbortReason, SnapshotConfig, SnapshotEvent, Snapshotting};
use transport::NodeId;
use transport::cluster::Cluster;

use crate::tally::{A, B, C, NODES, TAKE, Tally, burst, result, take};

type Bare = Snapshotting<Tally>;

/// The ring `A`, `B`, `C`.
fn ring(tolerates_loss: bool) -> Cluster<Bare> {
    let config = |node: NodeId| SnapshotConfig {
        senders: vec![NodeId((node.0 + 2) % 3)],
        receivers: vec![NodeId((node.0 + 1) % 3)],
        tolerates_loss,
        ..SnapshotConfig::new(node, NODES, Tally::default())
    };
    let mut cluster = Cluster::new(NODES, config).with_seed(1).start().unwrap();
    cluster.settle().unwrap();
    cluster
}

fn restart(cluster: &mut Cluster<Bare>, node: NodeId) {
    cluster.crash(node, 0).unwrap();
    cluster.restart(node).unwrap();
}

fn lose_disk(cluster: &mut Cluster<Bare>, node: NodeId) {
    cluster.crash(node, 0).unwrap();
    cluster.replace_disk(node, []).unwrap();
    cluster.restart(node).unwrap();
}

fn lose_disk_and_restart(cluster: &mut Cluster<Bare>, node: NodeId) {
    lose_disk(cluster, node);
    restart(cluster, node);
}

const STARTS: [fn(&mut Cluster<Bare>, NodeId); 3] = [restart, lose_disk, lose_disk_and_restart];

fn pairs<T: Copy, const N: usize>(items: [T; N]) -> impl Iterator<Item = [T; 2]> {
    items.into_iter().flat_map(move |first| items.map(|second| [first, second]))
}

/// Only `C` remembers the earlier snapshots of `A`.
#[test]
fn distant_node_tells_the_initiator_of_its_stale_id() {
    let mut cluster = ring(true);
    for _ in 0..3 {
        assert!(take(&mut cluster, A).is_ok());
    }
    for node in [A, B] {
        lose_disk(&mut cluster, node);
        cluster.settle().unwrap();
    }

    cluster.request(A, TAKE).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert!(matches!(cluster.events(A), [SnapshotEvent::Taken { .. }]));
}

/// The lost message has the same sequence number as one of the earlier disk.
#[test]
fn unannounced_lost_disk_hides_no_loss() {
    let mut cluster = ring(false);
    cluster.request(B, burst(C, 1)).unwrap();
    cluster.settle().unwrap();

    lose_disk(&mut cluster, B);
    cluster.request(B, burst(C, 1)).unwrap();
    cluster.wire.clear();
    assert_eq!(take(&mut cluster, A), Err(AbortReason::MessagesLost { from: B, to: C }));
}

/// `B` reports, sends and starts again, all before its marker reaches `C`.
#[test]
fn later_start_hides_no_message_that_overtook_the_marker() {
    for [earlier, later] in pairs(STARTS) {
        let mut cluster = ring(true);
        earlier(&mut cluster, B);
        cluster.settle().unwrap();

        cluster.request(A, TAKE).unwrap();
        cluster.deliver(0).unwrap();
        let delayed = std::mem::take(&mut cluster.wire);
        cluster.request(B, burst(C, 1)).unwrap();
        cluster.settle().unwrap();
        later(&mut cluster, B);
        cluster.settle().unwrap();

        cluster.wire = delayed;
        assert_eq!(result(&mut cluster, A), Err(AbortReason::ChannelNotFifo { from: B, to: C }));
        assert!(take(&mut cluster, A).is_ok());
    }
}

/// `B` reports, starts again and sends, all before its marker reaches `C`. So many starts may follow
/// that `C` forgets the run that sent the marker.
#[test]
fn message_of_a_later_run_before_the_marker_is_never_excused() {
    for (start, count) in STARTS.into_iter().flat_map(|start| [(start, 1), (start, 20)]) {
        let mut cluster = ring(true);
        cluster.request(A, TAKE).unwrap();
        cluster.deliver(0).unwrap();
        let delayed = std::mem::take(&mut cluster.wire);
        for _ in 0..count {
            start(&mut cluster, B);
            cluster.request(B, burst(C, 1)).unwrap();
            cluster.settle().unwrap();
        }

        cluster.wire = delayed;
        assert_eq!(result(&mut cluster, A).unwrap().id.number, 2);
    }
}

/// Both ends of the channel start twice in any way, and no announcement arrives.
#[test]
fn snapshots_succeed_although_all_announcements_are_lost() {
    for [first, second] in pairs(STARTS) {
        for (nodes, tolerates_loss) in pairs([B, C]).flat_map(|it| [(it, false), (it, true)]) {
            let mut cluster = ring(tolerates_loss);
            for (start, node) in [(first, nodes[0]), (second, nodes[1])] {
                start(&mut cluster, node);
                cluster.wire.clear();
            }
            cluster.request(B, burst(C, 2)).unwrap();
            cluster.settle().unwrap();
            assert!(take(&mut cluster, A).is_ok());

            cluster.request(B, burst(C, 1)).unwrap();
            cluster.wire.clear();
            let lost = AbortReason::MessagesLost { from: B, to: C };
            assert_eq!(take(&mut cluster, A).err(), (!tolerates_loss).then_some(lost));
        }
    }
}

#[test]
fn unannounced_start_of_either_end_begins_the_counts_anew() {
    for [earlier, later] in pairs(STARTS) {
        for node in [B, C] {
            let mut cluster = ring(false);
            for start in [earlier, later] {
                cluster.request(B, burst(C, 2)).unwrap();
                cluster.settle().unwrap();
                start(&mut cluster, node);
                cluster.wire.clear();
            }
            cluster.request(B, burst(C, 1)).unwrap();
            assert!(take(&mut cluster, A).is_ok());
        }
    }
}

/// Both runs of `B` have the incarnation 2, and their messages have the same sequence number.
#[test]
fn repeated_incarnation_hides_no_loss() {
    let mut cluster = ring(false);
    restart(&mut cluster, B);
    cluster.request(B, burst(C, 1)).unwrap();
    cluster.settle().unwrap();

    lose_disk_and_restart(&mut cluster, B);
    cluster.request(B, burst(C, 1)).unwrap();
    cluster.wire.clear();
    assert_eq!(take(&mut cluster, A), Err(AbortReason::MessagesLost { from: B, to: C }));
}

#[test]
fn snapshot_with_a_repeated_id_is_retried() {
    let mut cluster = ring(false);
    let first = take(&mut cluster, A).unwrap().id;
    lose_disk(&mut cluster, A);
    assert!(take(&mut cluster, A).unwrap().id > first);
}

#[test]
fn repeated_marker_causes_no_retry() {
    let mut cluster = ring(false);
    cluster.request(A, TAKE).unwrap();
    cluster.wire.push_back(cluster.wire[0].clone());
    cluster.deliver(0).unwrap();
    cluster.deliver(0).unwrap();

    // The reply to the copy arrives while the marker to `C` is still in transit.
    let to_c = cluster.wire.pop_front().unwrap();
    cluster.settle().unwrap();
    cluster.wire.push_back(to_c);
    assert_eq!(result(&mut cluster, A).unwrap().id.number, 1);
}

#[test]
fn message_that_overtakes_the_announcement_and_the_marker_aborts() {
    let mut cluster = ring(true);
    cluster.crash(A, 0).unwrap();
    cluster.restart(A).unwrap();
    cluster.settle().unwrap();

    lose_disk(&mut cluster, A);
    cluster.request(A, TAKE).unwrap();
    cluster.request(A, burst(B, 1)).unwrap();
    cluster.wire.rotate_right(1);
    assert_eq!(result(&mut cluster, A), Err(AbortReason::ChannelNotFifo { from: A, to: B }));
}
