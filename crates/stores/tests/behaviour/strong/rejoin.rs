//! Storage loss: a node rejoins safely, or stops participating.

use std::collections::VecDeque;

use quorum::QuorumSystem;
use stores::strong::invariants::InvariantChecker;
use stores::strong::{Config, Event, Message, Record, RecoverError, Refusal, Standing, Store};
use transport::network::Envelope;
use transport::{NodeId, Recover, RequestId};

use super::harness::{Packet, TestCluster, majority, value};

fn new_cluster(members: u32) -> TestCluster {
    TestCluster::with_old_disks(&majority(members), 1, |config| config)
}

fn refusal(cluster: &TestCluster, request: RequestId) -> Option<Refusal> {
    match cluster.event(request) {
        Event::Refused { refusal, .. } => Some(*refusal),
        _ => None,
    }
}

#[test]
fn rejoining_node_copies_versions_before_serving() {
    let mut cluster = new_cluster(3);
    cluster.write(0, "x", "a");
    cluster.write(0, "y", "b");
    cluster.deliver_where(|packet| packet.source != NodeId(1) && packet.target != NodeId(1));
    cluster.wire.clear();

    cluster.lose_disk(2);
    let early = cluster.write(2, "x", "early");
    assert_eq!(refusal(&cluster, early), Some(Refusal::Rejoining));
    cluster.settle();
    assert!(cluster.holds(2, "a"));

    // Node 1 never received the key, so the value must come from node 2.
    let read = cluster.read(1, "x");
    cluster.settle_among(&[1, 2]);
    assert_eq!(cluster.read_result(read).value, value("a"));

    let write = cluster.write(2, "x", "later");
    cluster.settle();
    assert!(cluster.is_written(write));
    cluster.assert_linearizable();
}

/// The operations start before the loss, and get no response. No other member can complete the
/// quorum.
#[test]
fn pending_operation_completes_after_rejoin() {
    let mut cluster = new_cluster(2);
    let (read, write) = (cluster.read(0, "x"), cluster.write(0, "y", "a"));
    cluster.wire.clear();

    cluster.lose_disk(1);
    for _ in 0..10 {
        cluster.settle();
        cluster.advance_ms(100);
    }
    assert_eq!(cluster.read_result(read).value, None);
    assert!(cluster.is_written(write));
    cluster.assert_linearizable();
}

#[test]
fn rejoin_waits_for_every_member() {
    let mut cluster = new_cluster(3);
    cluster.write(0, "x", "a");
    cluster.settle();

    cluster.crash(1, 0);
    cluster.lose_disk(2);
    let before = cluster.monitor.messages_sent;
    for _ in 0..60 {
        cluster.settle();
        cluster.advance_ms(1_000);
    }
    let sent = cluster.monitor.messages_sent - before;
    assert!(sent < 200, "{sent} messages in a minute");
    let read = cluster.read(2, "x");
    assert_eq!(refusal(&cluster, read), Some(Refusal::Rejoining));

    // A crash restarts the rejoin.
    cluster.crash(2, 0);
    cluster.restart(2);
    cluster.restart(1);
    cluster.settle();
    cluster.advance_ms(1_000);
    cluster.settle();
    let read = cluster.read(2, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, value("a"));
}

#[test]
fn many_versions_are_copied_in_pages() {
    let limits = |config: Config| config.value_bytes_max(100).unwrap().key_bytes_max(10).unwrap();
    let mut cluster = TestCluster::with_old_disks(&majority(3), 1, limits);
    for number in 0..100 {
        cluster.write(number % 2, &format!("key{number}"), "x");
        cluster.settle();
    }
    cluster.lose_disk(2);
    cluster.settle();
    assert_eq!(cluster.store(2).versions().len(), 100);
}

fn to(id: u32) -> impl Fn(&Envelope<Message>) -> bool {
    move |packet| packet.target == NodeId(id)
}

/// Starts a write at node 2 and a read at node 0. Holds back and returns three messages: the update
/// to node 1, the query to node 1, and the response from node 2.
fn start_write_and_read(cluster: &mut TestCluster) -> [VecDeque<Envelope<Message>>; 3] {
    cluster.write(2, "x", "a");
    cluster.deliver_where(|packet| !packet.is_update());
    let update_to_1 = cluster.hold_where(to(1));
    cluster.wire.clear();

    let read = cluster.read(0, "x");
    let query_to_1 = cluster.hold_where(to(1));
    cluster.deliver_where(to(2));
    let response_from_2 = cluster.hold_where(|packet| packet.source == NodeId(2));
    cluster.wire.clear();
    assert!(cluster.is_pending(read));
    let held = [update_to_1, query_to_1, response_from_2];
    assert!(held.iter().all(|messages| messages.len() == 1));
    held
}

#[test]
fn response_from_lost_disk_is_ignored() {
    let mut cluster = new_cluster(5);
    let [update_to_1, query_to_1, response_from_2] = start_write_and_read(&mut cluster);

    cluster.lose_disk(2);
    // Drop the queries that node 0 retransmits.
    cluster.deliver_where(|packet| !packet.is_query());
    cluster.wire.clear();
    assert_eq!(cluster.store(2).standing(), Standing::Member);

    cluster.wire.extend(update_to_1);
    cluster.settle();
    cluster.wire.extend(query_to_1);
    cluster.settle();

    // If this response counted, nodes 0, 1 and 2 would appear to be a quorum that holds the
    // version, but node 2 has lost it.
    cluster.wire.extend(response_from_2);
    cluster.deliver_where(to(0));
    cluster.wire.clear();

    let read = cluster.read(3, "x");
    cluster.settle_among(&[2, 3, 4]);
    assert_eq!(cluster.read_result(read).value, None);
    cluster.assert_linearizable();
}

/// Otherwise a read could complete between the copies from two members, with a version that reaches
/// the first member only after it was copied.
#[test]
fn copy_waits_until_all_acknowledge_loss() {
    let mut cluster = new_cluster(3);
    cluster.write(1, "y", "b");
    cluster.deliver_where(|packet| !packet.is_update());
    let other_key = cluster.hold_where(to(0));
    cluster.settle();

    // The disk of node 0 hangs, so it neither counts its own response nor responds to others.
    cluster.sync_at_once(false);
    cluster.wire.extend(other_key);
    cluster.settle();
    let settle = |cluster: &mut TestCluster| {
        for _ in 0..20 {
            cluster.settle();
            cluster.sync(1);
            cluster.sync(2);
        }
    };

    cluster.write(2, "x", "a");
    settle_all_but_updates(&mut cluster);
    let update_to_1 = cluster.hold_where(to(1));
    cluster.wire.clear();
    let read = cluster.read(0, "x");
    let query_to_1 = cluster.hold_where(to(1));
    cluster.deliver_where(to(2));
    let response_from_2 = cluster.hold_where(to(0));
    assert_eq!((update_to_1.len(), query_to_1.len(), response_from_2.len()), (1, 1, 1));

    cluster.lose_disk(2);
    let mut to_0 = VecDeque::new();
    for _ in 0..20 {
        to_0.extend(cluster.hold_where(to(0)));
        cluster.settle();
        cluster.sync(1);
        cluster.sync(2);
    }
    assert!(!to_0.is_empty(), "node 0 does not know of the loss yet");

    for late in [update_to_1, query_to_1, response_from_2, to_0] {
        cluster.wire.extend(late);
        settle(&mut cluster);
    }
    assert_eq!(cluster.read_result(read).value, value("a"));
    assert!(!cluster.holds(0, "a"));

    for _ in 0..5 {
        cluster.sync(0);
        settle(&mut cluster);
    }
    cluster.sync_at_once(true);
    let second = cluster.read(2, "x");
    cluster.settle_among(&[0, 2]);
    assert_eq!(cluster.read_result(second).value, value("a"));
    cluster.assert_linearizable();
}

fn settle_all_but_updates(cluster: &mut TestCluster) {
    for _ in 0..5 {
        cluster.deliver_where(|packet| !packet.is_update());
        cluster.sync(1);
        cluster.sync(2);
    }
}

#[test]
fn rejoined_node_reuses_no_timestamp() {
    assert_delayed_writes_lose(new_cluster(3));

    // The node copies an earlier version of the key.
    let mut cluster = new_cluster(3);
    cluster.write(0, "x", "earlier");
    cluster.settle();
    assert_delayed_writes_lose(cluster);
}

fn assert_delayed_writes_lose(mut cluster: TestCluster) {
    let mut late = VecDeque::new();
    // The peers receive no write from the second incarnation either.
    for value in ["a1", "a2"] {
        cluster.write(2, "x", value);
        cluster.deliver_where(|packet| !packet.is_update());
        late.extend(cluster.hold_where(|_| true));
        cluster.lose_disk(2);
        cluster.settle();
    }
    assert_eq!(late.len(), 4);

    let write = cluster.write(2, "x", "b");
    cluster.settle_among(&[0, 2]);
    assert!(cluster.is_written(write));

    cluster.wire.clear();
    cluster.wire.extend(late);
    cluster.settle();
    let read = cluster.read(0, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, value("b"));
    cluster.assert_linearizable();
}

#[test]
fn undeclared_disk_loss_stops_participation() {
    let mut cluster = TestCluster::new(3);
    let old_copy = cluster.nodes()[&NodeId(2)].disk().durable().to_vec();
    cluster.write(2, "x", "a");
    cluster.settle();

    cluster.replace_disk(NodeId(2), old_copy.into_iter().map(|stored| stored.record)).unwrap();
    cluster.restart(2);
    let read = cluster.read(2, "x");
    cluster.settle();
    assert_eq!(refusal(&cluster, read), Some(Refusal::DiskLost));
    let (peer, key) = (NodeId(0), "x".into());
    assert_eq!(cluster.monitor.warnings, [(NodeId(2), Event::DiskLost { peer, key })]);

    // The node still rejects requests after a restart.
    cluster.crash(2, 9);
    cluster.restart(2);
    let write = cluster.write(2, "x", "b");
    assert_eq!(refusal(&cluster, write), Some(Refusal::DiskLost));
    let read = cluster.read(1, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, value("a"));

    // With `replaces_lost_disk`, the node treats this log as a lost disk.
    let config = Config::new(NodeId(2), majority(3)).unwrap().replaces_lost_disk(true);
    let records = cluster.nodes()[&NodeId(2)].disk().durable().to_vec();
    assert!(records.iter().any(|stored| stored.record == Record::Standing(Standing::DiskLost)));
    assert!(Store::recover(&config, records).is_ok());
}

#[test]
fn rejoin_fails_if_node_is_write_quorum() {
    let nodes = [0, 1, 2].map(NodeId);
    let alone = QuorumSystem::majority([NodeId(0)]).unwrap();
    let write_one = QuorumSystem::flexible(nodes, 3, 1).unwrap();
    for quorums in [alone, write_one] {
        let config = Config::new(NodeId(0), quorums).unwrap();
        assert!(Store::recover(&config, vec![]).is_ok());
        let error = Store::recover(&config.replaces_lost_disk(true), vec![]).unwrap_err();
        assert_eq!(error, RecoverError::OnlyCopy);
    }
}

#[test]
fn checker_counts_rejoining_node_if_copy_survives() {
    let mut cluster = new_cluster(3);
    cluster.write(0, "x", "a");
    cluster.deliver_where(|packet| packet.source != NodeId(1) && packet.target != NodeId(1));

    let recovered = |id: u32, is_lost: bool| {
        let node = &cluster.nodes()[&NodeId(id)];
        let records = match is_lost {
            true => vec![],
            false => node.disk().durable().to_vec(),
        };
        Store::recover(node.config(), records).unwrap()
    };

    let mut checker = InvariantChecker::new();
    let (key, timestamp) = ("x".into(), cluster.store(0).version(b"x").unwrap().timestamp);
    let id = RequestId(1);
    checker.acknowledge(&Event::Written { id, key, timestamp }).unwrap();

    let one_lost = [(0, true), (1, false), (2, false)].map(|(id, is_lost)| recovered(id, is_lost));
    assert_eq!(checker.acknowledged_is_durable(&one_lost), Ok(()));
    let all_lost = [(0, true), (1, false), (2, true)].map(|(id, is_lost)| recovered(id, is_lost));
    assert!(checker.acknowledged_is_durable(&all_lost).is_err());
}
