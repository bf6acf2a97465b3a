//! Snapshots under crashes, which Chandy and Lamport do not consider.

use snapshot::{AbortReason, NUMBER_MAX, SnapshotEvent, SnapshotId, SnapshotMessage};
use transport::{Input, NodeId, Process};

use crate::sim::{Config, Node, Route, Sim, in_order, mesh, send, take, taken};

type Message = <Node as Process>::Message;

fn short_timeout_mesh() -> Vec<Config> {
    let mut configs = mesh(3);
    for config in &mut configs {
        config.timeout_ns = 300;
    }
    configs
}

/// The outcome of each snapshot request.
fn outcomes(sim: &Sim<Node>) -> Vec<(u64, Result<(), &AbortReason>)> {
    let outcomes = sim.events.iter().filter_map(|(_, event)| match event {
        SnapshotEvent::Taken { id, .. } => Some((id.0, Ok(()))),
        SnapshotEvent::Aborted { id, reason, .. } => Some((id.0, Err(reason))),
        SnapshotEvent::Process(_) => None,
    });
    outcomes.collect()
}

/// The participant may crash after sending some of its markers, which carry its incarnation.
#[test]
fn participant_crash_aborts_or_yields_consistent_snapshot() {
    let (mut complete, mut aborted) = (0, 0);
    for seed in 0..200 {
        for crash_at in [2, 5, 10, 20, 40] {
            let mut sim = Sim::<Node>::new(&short_timeout_mesh(), in_order(seed, 40));
            sim.request_at(1, 0, take(1));
            sim.crash_at(crash_at, 1 + (seed % 2) as usize, crash_at + 5);
            sim.request_at(3_000, 0, take(2));
            sim.run(10_000);

            let outcomes = outcomes(&sim);
            // There are no transfers, so a complete snapshot must contain all the money.
            for snapshot in taken(&sim) {
                assert_eq!(crate::sim::money(snapshot), 3_000);
            }
            let [(1, first), (2, Ok(()))] = outcomes[..] else {
                panic!("expected two outcomes, the second successful: {outcomes:?}");
            };
            match first {
                Ok(()) => complete += 1,
                Err(_) => aborted += 1,
            }
        }
    }

    assert!(complete > 50 && aborted > 50, "{complete} {aborted}");
}

/// n1 records its state, sends its markers, and crashes with a channel still open. Its next
/// incarnation receives a marker of the same snapshot and records again.
#[test]
fn snapshot_spanning_two_incarnations_is_aborted() {
    // The path through n2 is slow, so n1 receives n2's marker only after its restart.
    let route: Route<Message> = Box::new(|link, now, _| {
        let is_slow = link == (NodeId(2), NodeId(1)) || link == (NodeId(0), NodeId(2));
        vec![now + if is_slow { 100 } else { 10 }]
    });
    let mut sim = Sim::<Node>::new(&short_timeout_mesh(), route);
    sim.request_at(1, 0, take(1));
    sim.crash_at(50, 1, 60);

    // Deliver a duplicate of n0's marker to the new incarnation.
    sim.run(70);
    let id = SnapshotId { initiator: NodeId(0), incarnation: 1, number: 1 };
    let marker = SnapshotMessage::Marker { id, incarnation: 1 };
    sim.step(1, Input::Message { from: NodeId(0), message: marker });
    sim.run(10_000);

    let node = NodeId(1);
    assert_eq!(
        outcomes(&sim),
        [(1, Err(&AbortReason::Restarted { node }))],
        "the markers are from incarnation 1, and the state from incarnation 2"
    );
}

#[test]
fn initiator_crash_drops_snapshot_without_reusing_id() {
    for seed in 0..50 {
        let mut sim = Sim::<Node>::new(&short_timeout_mesh(), in_order(seed, 40));
        sim.request_at(1, 0, take(1));
        sim.crash_at(2, 0, 10);
        sim.request_at(11, 1, send(5, 2, 100));
        sim.run(12);
        sim.request_at(13, 0, take(2));
        sim.run(10_000);
        assert_eq!(outcomes(&sim), [(2, Ok(()))], "only the second request must complete");
        assert_eq!(taken(&sim)[0].id.incarnation, 2);
        assert!(sim.nodes().all(|node| node.recordings_len() == 0));
    }
}

#[test]
fn stale_marker_is_ignored_after_restart() {
    let mut sim = Sim::<Node>::new(&short_timeout_mesh(), in_order(1, 10));
    sim.crash_at(5, 0, 6);
    sim.run(100);
    assert_eq!(sim.node(0).incarnation(), 2);

    let id = SnapshotId { initiator: NodeId(0), incarnation: 1, number: 7 };
    let message = SnapshotMessage::Marker { id, incarnation: 1 };
    let from = NodeId(1);
    sim.step(0, Input::Message { from, message });
    sim.run(1_000);

    let counts = sim.node(0).counts();
    assert_eq!((counts.markers_late, counts.markers_sent), (1, 0));
    assert_eq!(sim.node(0).recordings_len(), 0);
}

#[test]
fn marker_with_out_of_range_number_is_rejected() {
    let mut sim = Sim::<Node>::new(&mesh(2), in_order(1, 10));
    for (incarnation, number, sender_incarnation) in [
        (u64::MAX, 1, 1),
        (1, u64::MAX, 1),
        (1, NUMBER_MAX + 1, 1),
        (NUMBER_MAX + 1, 1, 1),
        (1, 1, u64::MAX),
        (0, 1, 1),
        (1, 0, 1),
    ] {
        let id = SnapshotId { initiator: NodeId(0), incarnation, number };
        let message = SnapshotMessage::Marker { id, incarnation: sender_incarnation };
        let from = NodeId(0);
        sim.step(1, Input::Message { from, message });
    }
    let counts = sim.node(1).counts();
    assert_eq!((counts.markers_refused, counts.markers_sent), (7, 0));

    sim.request_at(1, 0, take(1));
    sim.run(10_000);
    assert_eq!(outcomes(&sim), [(1, Ok(()))]);
}

#[test]
fn incarnation_is_durable_before_marker_is_sent() {
    let mut sim = Sim::<Node>::new(&mesh(2), in_order(1, 10));

    // A crash before the incarnation record is durable can reuse its number, so no marker may be
    // sent until then.
    let mut slow = Sim::<Node>::new(&mesh(2), in_order(1, 10));
    slow.set_sync_delay(100);
    slow.crash_at(0, 0, 1);
    slow.run(1);
    slow.request_at(2, 0, take(1));
    slow.run(50);
    assert_eq!(slow.messages(), 0, "marker was sent before the incarnation was durable");
    slow.run(10_000);
    assert_eq!(taken(&slow).len(), 1);

    sim.crash_at(500, 1, 501);
    sim.run(1_000);
    assert_eq!(sim.node(1).incarnation(), 2);
}

#[test]
fn invalid_or_decreasing_incarnations_fail_recovery() {
    use snapshot::bank::Bank;
    use snapshot::fifo::{Fifo, FifoConfig, FifoRecord};
    use snapshot::{SnapshotConfig, SnapshotRecord, Snapshotting};
    use transport::{Recover, Stored, Token};

    for incarnations in [&[0][..], &[2, 1], &[u64::MAX], &[NUMBER_MAX]] {
        let tokens = (1..).map(Token);
        let stored = tokens.zip(incarnations).map(|(token, &incarnation)| {
            let record = SnapshotRecord { incarnation, record: None };
            Stored { token, record }
        });
        let config = SnapshotConfig::new(NodeId(0), [NodeId(0)], 5);
        assert!(Snapshotting::<Bank>::recover(&config, stored.collect()).is_err());

        let stored = (1..).map(Token).zip(incarnations).map(|(token, &incarnation)| {
            let record = FifoRecord { incarnation, record: None };
            Stored { token, record }
        });
        let config = FifoConfig::new(NodeId(0), [NodeId(0)], 5);
        assert!(Fifo::<Bank>::recover(&config, stored.collect()).is_err());
    }
}

/// One incarnation crashes right after sending a marker, and the next one records and reports. Only
/// that marker reveals the restart.
#[test]
fn marker_from_other_incarnation_aborts_snapshot() {
    let mut sim = Sim::<Node>::new(&short_timeout_mesh(), in_order(1, 10));
    sim.request_at(1, 0, take(1));
    sim.run(1);

    let id = SnapshotId { initiator: NodeId(0), incarnation: 1, number: 1 };
    // Only n2 receives a marker from this incarnation of n1.
    let message = SnapshotMessage::Marker { id, incarnation: 7 };
    let from = NodeId(1);
    sim.step(2, Input::Message { from, message });
    sim.run(10_000);
    let node = NodeId(1);
    assert_eq!(outcomes(&sim), [(1, Err(&AbortReason::Restarted { node }))]);
}

/// A participant has seen three snapshot IDs from before the disk loss. Regression test: the node's
/// new markers were ignored as stale.
#[test]
fn node_takes_snapshots_after_disk_loss() {
    let mut sim = Sim::<Node>::new(&short_timeout_mesh(), in_order(1, 10));
    for number in 1..=3 {
        let initiator = NodeId(0);
        let incarnation = 2;
        let id = SnapshotId { initiator, incarnation, number };
        let message = SnapshotMessage::Marker { id, incarnation };
        let from = initiator;
        sim.step(1, Input::Message { from, message });
    }

    sim.request_at(100, 0, take(1));
    sim.run(10_000);
    let [snapshot] = taken(&sim)[..] else { panic!("one snapshot") };
    assert_eq!((snapshot.id.incarnation, snapshot.id.number), (3, 1));
}
