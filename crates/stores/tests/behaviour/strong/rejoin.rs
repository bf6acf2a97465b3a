//! Storage loss: a node rejoins safely, or stops participating.

use std::collections::VecDeque;

use quorum::QuorumSystem;
use stores::strong::invariants::InvariantChecker;
use stores::strong::{Config, Event, Message, Record, RecoverError, Refusal, Standing, Store};
use transport::{Envelope, NodeId, Recover, RequestId};

use super::world::{Packet, World, majority, value};

fn world(members: u32) -> World {
    World::with_old_disks(&majority(members), 1, |config| config)
}

fn refusal(world: &World, request: RequestId) -> Option<Refusal> {
    match world.event(request) {
        Event::Refused { refusal, .. } => Some(*refusal),
        _ => None,
    }
}

#[test]
fn a_node_without_its_disk_copies_all_versions_before_it_answers() {
    let mut world = world(3);
    world.write(0, "x", "a");
    world.write(0, "y", "b");
    world.deliver_where(|packet| packet.source != NodeId(1) && packet.target != NodeId(1));
    world.wire.clear();
    world.lose_disk(2);
    let early = world.write(2, "x", "early");
    assert_eq!(refusal(&world, early), Some(Refusal::Rejoining));
    world.settle();
    assert!(world.holds(2, "a"));
    // Node 1 has never heard of the key: only node 2 can tell.
    let read = world.read(1, "x");
    world.settle_among(&[1, 2]);
    assert_eq!(world.found(read).value, value("a"));
    let write = world.write(2, "x", "later");
    world.settle();
    assert!(world.is_written(write));
    world.judge();
}

/// The question arrives before the loss, and the answer never. No other member can complete the
/// quorum.
#[test]
fn an_operation_from_before_the_loss_ends_with_the_help_of_the_returned_node() {
    let mut world = world(2);
    let (read, write) = (world.read(0, "x"), world.write(0, "y", "a"));
    world.wire.clear();
    world.lose_disk(1);
    for _ in 0..10 {
        world.settle();
        world.pass_ms(100);
    }
    assert_eq!(world.found(read).value, None);
    assert!(world.is_written(write));
    world.judge();
}

#[test]
fn a_return_waits_for_every_other_member() {
    let mut world = world(3);
    world.write(0, "x", "a");
    world.settle();
    world.crash(1, 0);
    world.lose_disk(2);
    let before = world.monitor.messages_sent;
    for _ in 0..60 {
        world.settle();
        world.pass_ms(1_000);
    }
    let sent = world.monitor.messages_sent - before;
    assert!(sent < 200, "{sent} messages in a minute");
    let read = world.read(2, "x");
    assert_eq!(refusal(&world, read), Some(Refusal::Rejoining));
    // A crash begins the return again.
    world.crash(2, 0);
    world.restart(2);
    world.restart(1);
    world.settle();
    world.pass_ms(1_000);
    world.settle();
    let read = world.read(2, "x");
    world.settle();
    assert_eq!(world.found(read).value, value("a"));
}

#[test]
fn many_versions_are_copied_in_pages() {
    let limits = |config: Config| config.value_bytes_max(100).unwrap().key_bytes_max(10).unwrap();
    let mut world = World::with_old_disks(&majority(3), 1, limits);
    for number in 0..100 {
        world.write(number % 2, &format!("key{number}"), "x");
        world.settle();
    }
    world.lose_disk(2);
    world.settle();
    assert_eq!(world.store(2).versions().len(), 100);
}

fn to(id: u32) -> impl Fn(&Envelope<Message>) -> bool {
    move |packet| packet.target == NodeId(id)
}

/// Node 2 writes a version that is still in flight to node 1. Node 0 reads: its question to node 1
/// and the answer of node 2 are in flight too. Returns these three messages.
fn half_written_and_half_read(world: &mut World) -> [VecDeque<Envelope<Message>>; 3] {
    world.write(2, "x", "a");
    world.deliver_where(|packet| !packet.is_update());
    let update_to_1 = world.hold_where(to(1));
    world.wire.clear();
    let read = world.read(0, "x");
    let query_to_1 = world.hold_where(to(1));
    world.deliver_where(to(2));
    let answer_of_2 = world.hold_where(|packet| packet.source == NodeId(2));
    world.wire.clear();
    assert!(world.is_open(read));
    let held = [update_to_1, query_to_1, answer_of_2];
    assert!(held.iter().all(|messages| messages.len() == 1));
    held
}

#[test]
fn an_answer_of_the_former_life_is_not_counted() {
    let mut world = world(5);
    let [update_to_1, query_to_1, answer_of_2] = half_written_and_half_read(&mut world);
    world.lose_disk(2);
    // Node 0 asks again, in vain.
    world.deliver_where(|packet| !packet.is_query());
    world.wire.clear();
    assert_eq!(world.store(2).standing(), Standing::Member);
    world.wire.extend(update_to_1);
    world.settle();
    world.wire.extend(query_to_1);
    world.settle();
    // With it, nodes 0, 1 and 2 would be a quorum that holds the version, and node 2 does not.
    world.wire.extend(answer_of_2);
    world.deliver_where(to(0));
    world.wire.clear();
    let read = world.read(3, "x");
    world.settle_among(&[2, 3, 4]);
    assert_eq!(world.found(read).value, None);
    world.judge();
}

/// The read ends between the copies of two members. The version is at the member that was asked
/// first, but not yet then.
#[test]
fn nothing_is_copied_before_every_member_knows_of_the_loss() {
    let mut world = world(3);
    world.write(1, "y", "b");
    world.deliver_where(|packet| !packet.is_update());
    let other_key = world.hold_where(to(0));
    world.settle();
    // The disk of node 0 hangs, so it neither counts its own answer nor answers others.
    world.sync_at_once(false);
    world.wire.extend(other_key);
    world.settle();
    let settle = |world: &mut World| {
        for _ in 0..20 {
            world.settle();
            world.sync(1);
            world.sync(2);
        }
    };
    world.write(2, "x", "a");
    settle_all_but_updates(&mut world);
    let update_to_1 = world.hold_where(to(1));
    world.wire.clear();
    let read = world.read(0, "x");
    let query_to_1 = world.hold_where(to(1));
    world.deliver_where(to(2));
    let answer_of_2 = world.hold_where(to(0));
    assert_eq!((update_to_1.len(), query_to_1.len(), answer_of_2.len()), (1, 1, 1));

    world.lose_disk(2);
    let mut to_0 = VecDeque::new();
    for _ in 0..20 {
        to_0.extend(world.hold_where(to(0)));
        world.settle();
        world.sync(1);
        world.sync(2);
    }
    assert!(!to_0.is_empty(), "node 0 does not know of the loss yet");
    for late in [update_to_1, query_to_1, answer_of_2, to_0] {
        world.wire.extend(late);
        settle(&mut world);
    }
    assert_eq!(world.found(read).value, value("a"));
    assert!(!world.holds(0, "a"));
    for _ in 0..5 {
        world.sync(0);
        settle(&mut world);
    }
    world.sync_at_once(true);
    let second = world.read(2, "x");
    world.settle_among(&[0, 2]);
    assert_eq!(world.found(second).value, value("a"));
    world.judge();
}

fn settle_all_but_updates(world: &mut World) {
    for _ in 0..5 {
        world.deliver_where(|packet| !packet.is_update());
        world.sync(1);
        world.sync(2);
    }
}

#[test]
fn a_write_of_the_former_life_that_arrives_late_differs_from_all_later_ones() {
    a_late_write_differs(world(3));
    // The node copies an earlier version of the key.
    let mut world = world(3);
    world.write(0, "x", "earlier");
    world.settle();
    a_late_write_differs(world);
}

fn a_late_write_differs(mut world: World) {
    let mut late = VecDeque::new();
    // The others know no write of the second incarnation either.
    for value in ["a1", "a2"] {
        world.write(2, "x", value);
        world.deliver_where(|packet| !packet.is_update());
        late.extend(world.hold_where(|_| true));
        world.lose_disk(2);
        world.settle();
    }
    assert_eq!(late.len(), 4);
    let write = world.write(2, "x", "b");
    world.settle_among(&[0, 2]);
    assert!(world.is_written(write));
    world.wire.clear();
    world.wire.extend(late);
    world.settle();
    let read = world.read(0, "x");
    world.settle();
    assert_eq!(world.found(read).value, value("b"));
    world.judge();
}

#[test]
fn a_node_that_meets_unknown_versions_of_its_own_takes_no_part() {
    let mut world = World::new(3);
    world.write(2, "x", "a");
    world.settle();
    world.lose_disk(2);
    let read = world.read(2, "x");
    world.settle();
    assert_eq!(refusal(&world, read), Some(Refusal::DiskLost));
    let (peer, key) = (NodeId(0), "x".into());
    assert_eq!(world.monitor.reports, [(NodeId(2), Event::DiskLost { peer, key })]);
    // Not after a restart either.
    world.crash(2, 9);
    world.restart(2);
    let write = world.write(2, "x", "b");
    assert_eq!(refusal(&world, write), Some(Refusal::DiskLost));
    let read = world.read(1, "x");
    world.settle();
    assert_eq!(world.found(read).value, value("a"));
    // With the setting the same disk is a lost one.
    let config = Config::new(NodeId(2), majority(3)).unwrap().replaces_lost_disk(true);
    let records = world.nodes()[&NodeId(2)].disk().durable().to_vec();
    assert!(records.iter().any(|stored| stored.record == Record::Standing(Standing::DiskLost)));
    assert!(Store::recover(&config, records).is_ok());
}

#[test]
fn a_disk_that_may_have_held_the_only_copy_is_not_replaced() {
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
fn a_version_is_durable_while_another_member_can_give_it_to_a_node_without_its_disk() {
    let mut world = world(3);
    world.write(0, "x", "a");
    world.deliver_where(|packet| packet.source != NodeId(1) && packet.target != NodeId(1));
    let recovered = |id: u32, is_lost: bool| {
        let node = &world.nodes()[&NodeId(id)];
        let records = match is_lost {
            true => vec![],
            false => node.disk().durable().to_vec(),
        };
        Store::recover(node.config(), records).unwrap()
    };
    let mut ledger = InvariantChecker::new();
    let (key, timestamp) = ("x".into(), world.store(0).version(b"x").unwrap().timestamp);
    let id = RequestId(1);
    ledger.acknowledge(&Event::Written { id, key, timestamp }).unwrap();
    let one_lost = [(0, true), (1, false), (2, false)].map(|(id, is)| recovered(id, is));
    assert_eq!(ledger.acknowledged_is_durable(&one_lost), Ok(()));
    let all_lost = [(0, true), (1, false), (2, true)].map(|(id, is)| recovered(id, is));
    assert!(ledger.acknowledged_is_durable(&all_lost).is_err());
}
