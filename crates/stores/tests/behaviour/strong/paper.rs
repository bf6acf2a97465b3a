//! Conformance tests: one for each property that the source papers state.
//!
//! ABD: Attiya, Bar-Noy and Dolev, *Sharing Memory Robustly in Message-Passing Systems*, 1995.
//! LS: Lynch and Shvartsman, *Robust Emulation of Shared Memory Using Dynamic Quorum-Acknowledged
//! Broadcasts*, 1997.

use quorum::QuorumSystem;
use stores::strong::{Answer, Event, Message, Refusal, Timestamp, Version};
use transport::NodeId;
use transport::network::Envelope;

use super::harness::{Packet, TestCluster, value};

/// LS: "the write operation first queries a read quorum for the largest tag".
#[test]
fn write_timestamp_exceeds_read_quorum_maximum() {
    let mut cluster = TestCluster::new(3);
    let first = cluster.write(0, "x", "a");
    cluster.settle_among(&[0, 1]);
    assert!(cluster.is_written(first));

    // Node 2 has missed the first write, and learns its timestamp from node 1.
    cluster.wire.clear();
    let second = cluster.write(2, "x", "b");
    cluster.settle_among(&[1, 2]);
    let Event::Written { timestamp, .. } = cluster.event(second) else { panic!() };
    assert_eq!((timestamp.counter, timestamp.node), (2, NodeId(2)));
    cluster.assert_linearizable();
}

/// ABD: a write completes when a majority has acknowledged it, and no earlier.
#[test]
fn write_completes_exactly_at_write_quorum() {
    let mut cluster = TestCluster::new(5);
    let write = cluster.write(0, "x", "a");
    cluster.deliver_where(|packet| !packet.is_stored());
    assert!(cluster.is_pending(write));
    for acknowledged in 1..=2 {
        assert!(cluster.is_pending(write), "{acknowledged} of 5 have stored it");
        let index = cluster.wire.iter().position(|packet| packet.is_stored());
        cluster.deliver(index.unwrap());
    }
    assert!(cluster.is_written(write));
    cluster.assert_linearizable();
}

/// ABD: "the reader announces the value it is about to return".
#[test]
fn read_writes_back_before_responding() {
    let mut cluster = TestCluster::new(5);
    let write = cluster.write(0, "x", "a");
    // Only the writer's own replica stores the update.
    cluster.deliver_where(|packet| !packet.is_update());
    cluster.wire.clear();
    assert!(cluster.is_pending(write));

    let read = cluster.read(1, "x");
    let among = [0, 1, 2];
    let is_reachable = |packet: &Envelope<Message>| {
        among.contains(&packet.source.0) && among.contains(&packet.target.0)
    };
    cluster.deliver_where(|packet| is_reachable(packet) && !packet.is_update());
    // The reader's own replica has it by now: two of five.
    assert_eq!(cluster.holders("a"), [0, 1].into());
    assert!(cluster.is_pending(read));

    cluster.deliver_where(is_reachable);
    assert_eq!(cluster.holders("a"), [0, 1, 2].into());
    assert_eq!(cluster.read_result(read).value, value("a"));
    cluster.assert_linearizable();
}

/// LS: "tags are ordered lexicographically", by counter and then by writer.
#[test]
fn timestamp_ties_are_broken_by_node() {
    let mut cluster = TestCluster::new(3);
    let writes = [cluster.write(0, "x", "a"), cluster.write(2, "x", "b")];
    // Both writers choose a timestamp before either update is delivered.
    cluster.deliver_where(|packet| !packet.is_update());
    cluster.settle();

    let timestamps = writes.map(|write| match cluster.event(write) {
        Event::Written { timestamp, .. } => (timestamp.counter, timestamp.node),
        other => panic!("{other:?}"),
    });
    assert_eq!(timestamps, [(1, NodeId(0)), (1, NodeId(2))]);

    let read = cluster.read(0, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, value("b"));
    cluster.assert_linearizable();
}

/// ABD: a processor replaces its value only with one that has a larger label, but always
/// acknowledges.
#[test]
fn older_version_is_acknowledged_but_not_stored() {
    let mut cluster = TestCluster::new(3);
    cluster.write(0, "x", "a");
    cluster.deliver_where(|packet| !packet.is_update());
    let late = cluster.hold_where(|packet| packet.is_update() && packet.target == NodeId(2));
    cluster.settle();

    cluster.write(1, "x", "b");
    cluster.settle();
    assert!(cluster.holds(2, "b"));

    cluster.wire.extend(late);
    cluster.deliver(0);
    assert!(cluster.holds(2, "b"));
    assert!(cluster.wire.iter().any(|packet| packet.is_stored()));
    cluster.settle();
    cluster.assert_linearizable();
}

/// ABD: fewer than half of the processors may crash, and operations still complete.
#[test]
fn operations_complete_with_crashed_minority() {
    let mut cluster = TestCluster::new(5);
    for id in [3, 4] {
        cluster.crash(id, 0);
    }
    let write = cluster.write(0, "x", "a");
    cluster.settle();
    let read = cluster.read(1, "x");
    cluster.settle();
    assert!(cluster.is_written(write));
    assert_eq!(cluster.read_result(read).value, value("a"));
    cluster.assert_linearizable();
}

/// ABD: no operation completes with only half of the processors, so an even split blocks both
/// sides.
#[test]
fn even_split_blocks_both_sides() {
    let mut cluster = TestCluster::new(4);
    let (write, read) = (cluster.write(0, "x", "a"), cluster.read(3, "x"));
    cluster.settle_among(&[0, 1]);
    cluster.settle_among(&[2, 3]);
    assert!(cluster.is_pending(write) && cluster.is_pending(read));
    cluster.settle_among(&[0, 1, 2]);
    assert!(cluster.is_written(write));
    cluster.settle();
    cluster.assert_linearizable();
}

#[test]
fn single_node_works_without_messages() {
    let mut cluster = TestCluster::new(1);
    let read = cluster.read(0, "x");
    assert_eq!(cluster.read_result(read), Version::default());

    let write = cluster.write(0, "x", "a");
    assert!(cluster.is_written(write));
    let read = cluster.read(0, "x");
    assert_eq!(cluster.read_result(read).value, value("a"));

    let delete = cluster.delete(0, "x");
    assert!(cluster.is_written(delete));
    let read = cluster.read(0, "x");
    assert_eq!(cluster.read_result(read).value, None);
    assert_eq!(cluster.read_result(read).timestamp.counter, 2);

    cluster.crash(0, 0);
    cluster.restart(0);
    let read = cluster.read(0, "x");
    assert_eq!(cluster.read_result(read).timestamp.counter, 2, "the delete survives");
    assert_eq!(cluster.monitor.messages_sent, 0);
    cluster.assert_linearizable();
}

/// LS: every read quorum intersects every write quorum; they need not be majorities.
#[test]
fn flexible_and_weighted_quorums_are_respected() {
    let nodes = || (0..5).map(NodeId);
    // Read quorums have four nodes, and write quorums two.
    let mut cluster = TestCluster::with(&QuorumSystem::flexible(nodes(), 4, 2).unwrap(), 0, |c| c);
    let write = cluster.write(0, "x", "a");
    cluster.settle_among(&[0, 1, 2]);
    assert!(cluster.is_pending(write), "three nodes are not a read quorum");

    cluster.deliver_where(|packet| packet.is_query() && packet.target == NodeId(3));
    cluster.deliver_where(|packet| packet.source == NodeId(3));
    let holder_count = |cluster: &TestCluster| cluster.holders("a").len();
    cluster.deliver_where(|packet| packet.is_update() && packet.target == NodeId(4));
    cluster.deliver_where(|packet| packet.source == NodeId(4));
    assert!(cluster.is_written(write));
    assert_eq!(holder_count(&cluster), 2);
    cluster.settle();
    cluster.assert_linearizable();

    // One node outweighs all others together.
    let weights = nodes().map(|node| (node, if node.0 == 0 { 9 } else { 1 }));
    let mut cluster = TestCluster::with(&QuorumSystem::weighted(weights).unwrap(), 0, |c| c);
    let alone = cluster.write(0, "x", "a");
    assert!(cluster.is_written(alone));

    cluster.wire.clear();
    let outside = cluster.write(1, "x", "b");
    cluster.settle_among(&[1, 2, 3, 4]);
    assert!(cluster.is_pending(outside));
    cluster.advance_ms(100);
    cluster.settle();
    assert!(cluster.is_written(outside));
    cluster.assert_linearizable();
}

/// The documented message counts: two rounds for a write, one or two for a read.
#[test]
fn message_counts_match_documentation() {
    for n in [3, 5] {
        let others = n as usize - 1;
        let mut cluster = TestCluster::new(n);
        let sent = |cluster: &mut TestCluster| std::mem::take(&mut cluster.monitor.messages_sent);
        cluster.read(0, "x");
        cluster.settle();
        assert_eq!(sent(&mut cluster), 2 * others, "an absent key: one round");

        cluster.write(0, "x", "a");
        cluster.settle();
        assert_eq!(sent(&mut cluster), 4 * others, "a write: two rounds");

        cluster.read(1, "x");
        cluster.settle();
        assert_eq!(sent(&mut cluster), 2 * others, "a fully replicated value: one round");

        let quorums = cluster.store(0).config().quorums().clone();
        let mut cluster = TestCluster::with(&quorums, 0, |config| config.always_write_back(true));
        cluster.write(0, "x", "a");
        cluster.settle();
        sent(&mut cluster);
        let read = cluster.read(1, "x");
        cluster.settle();
        assert_eq!(sent(&mut cluster), 4 * others, "as in the paper: two rounds");
        assert_eq!(cluster.read_result(read).value, value("a"));
        cluster.assert_linearizable();
    }
}

/// A read may skip its second round only if its result is already stored on a write quorum.
#[test]
fn one_round_read_requires_write_quorum() {
    // With read quorums of one node, the only write quorum is the whole cluster.
    let quorums = QuorumSystem::flexible((0..3).map(NodeId), 1, 3).unwrap();
    let mut cluster = TestCluster::with(&quorums, 0, |config| config);
    let write = cluster.write(0, "x", "a");
    cluster.deliver_where(|packet| !(packet.is_update() && packet.target == NodeId(2)));
    assert!(cluster.is_pending(write));
    let read = cluster.read(0, "x");
    assert!(cluster.is_pending(read), "a read quorum agrees, yet no write quorum holds it");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, value("a"));
    cluster.assert_linearizable();
}

/// An operation that times out before storing anything is rejected. Otherwise its outcome is
/// unknown.
#[test]
fn timeout_outcome_depends_on_phase() {
    let mut cluster = TestCluster::new(3);
    let (write, read) = (cluster.write(0, "x", "a"), cluster.read(0, "x"));
    cluster.wire.clear();
    cluster.advance_ms(9_999);
    assert!(cluster.is_pending(write) && cluster.is_pending(read));
    cluster.advance_ms(1);
    for request in [write, read] {
        let refusal = Refusal::NoQuorum;
        assert!(
            matches!(cluster.event(request), Event::Refused { refusal: reason, .. } if *reason == refusal)
        );
    }

    cluster.wire.clear();
    let write = cluster.write(0, "x", "b");
    cluster.deliver_where(|packet| !packet.is_update());
    let read = cluster.read(0, "x");
    let late = cluster.hold_where(|packet| packet.is_update());
    cluster.deliver_where(|packet| !packet.is_update());
    cluster.wire.clear();
    cluster.advance_ms(10_000);
    assert_eq!(*cluster.event(write), Event::Unknown { id: write });
    assert!(matches!(cluster.event(read), Event::Refused { .. }));

    // The write may take effect later, and here it does.
    cluster.wire = late;
    cluster.settle();
    let read = cluster.read(1, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, value("b"));
    cluster.assert_linearizable();
}

#[test]
fn retransmissions_back_off_exponentially() {
    let mut cluster = TestCluster::new(3);
    let write = cluster.write(0, "x", "a");
    let mut attempts = vec![];
    for millis in 0..5_000 {
        if !cluster.wire.is_empty() {
            attempts.push(millis);
            cluster.wire.clear();
        }
        cluster.advance_ms(1);
    }
    assert_eq!(attempts, [0, 50, 150, 350, 750, 1_550, 2_550, 3_550, 4_550]);

    cluster.advance_ms(1_000);
    cluster.settle();
    assert!(cluster.is_written(write));
    cluster.assert_linearizable();
}

#[test]
fn retransmission_skips_members_that_responded() {
    let mut cluster = TestCluster::new(5);
    cluster.write(0, "x", "a");
    cluster.settle_among(&[0, 1]);
    cluster.wire.clear();
    cluster.advance_ms(50);
    let targets: Vec<u32> = cluster.wire.iter().map(|packet| packet.target.0).collect();
    assert_eq!(targets, [2, 3, 4]);
    cluster.settle();
    cluster.assert_linearizable();
}

/// The response to an update means that the replica has that version or a newer one.
#[test]
fn already_held_version_is_acknowledged() {
    let mut cluster = TestCluster::new(3);
    cluster.write(0, "x", "a");
    cluster.settle();

    let timestamp = Timestamp::ZERO.above(NodeId(0)).unwrap();
    let operation = stores::strong::OperationName { incarnation: 1, number: 9 };
    let version = Version { timestamp, value: value("a") };
    let message = Message::Update { operation, key: "x".into(), version };
    cluster.inject(1, 2, message);
    let reply = &cluster.wire.back().unwrap().message;
    let answer = Answer::Stored;
    assert_eq!(*reply, Message::Reply { operation, answer });
}
