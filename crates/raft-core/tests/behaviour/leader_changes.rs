//! Leadership transfers under load, and changes that an election interrupts.

use std::time::Duration;

use raft_core::{Command, Config, Event, Members, Message, Raft, Refusal, Request, Role};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::{Input, NodeId, RequestId};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const ID: RequestId = RequestId(1);

fn led_by_first() -> Cluster<Raft<u64>> {
    let config = |id| Config::new(id, IDS).unwrap().allow_membership_changes();
    let mut nodes = Cluster::new(IDS, config).start().unwrap();
    nodes.wake(IDS[0]).unwrap();
    nodes.settle().unwrap();
    nodes
}

/// camunda#61854: with the final membership, the isolated leader would be a quorum by itself.
#[test]
fn new_leader_awaits_commit_of_joint_entry() {
    let [one, ..] = IDS;
    let mut nodes = led_by_first();
    let members = Members::majority([one]).unwrap().into();
    nodes.request(one, Request::Change { id: ID, members }).unwrap();
    nodes.wire.clear();
    let joint = nodes.running(one).unwrap().members_since();

    nodes.crash(one, 0).unwrap();
    nodes.restart(one).unwrap();
    nodes.wake(one).unwrap();
    while nodes.running(one).unwrap().role() != Role::Leader {
        nodes.deliver(0).unwrap();
    }

    nodes.wire.clear();
    nodes.partition(&[one]);
    nodes.run(Duration::from_secs(2)).unwrap();
    assert!(nodes.running(IDS[1]).unwrap().commit_index() >= joint, "the others continue");
    assert!(nodes.running(one).unwrap().commit_index() < joint);
}

#[test]
fn unrelated_election_fails_a_transfer() {
    let [one, two, three] = IDS;
    let mut nodes = led_by_first();
    nodes.crash(three, 0).unwrap();
    nodes.request(one, Request::Propose { id: RequestId(2), command: 7 }).unwrap();
    nodes.settle().unwrap();
    nodes.request(one, Request::Transfer { id: ID, to: Some(three) }).unwrap();

    // The message of an earlier, aborted transfer arrives late.
    let term = nodes.running(one).unwrap().term();
    let message = Message::TimeoutNow { term };
    nodes.step(two, Input::Message { from: one, message }).unwrap();
    nodes.settle().unwrap();

    assert_eq!(nodes.running(two).unwrap().role(), Role::Leader);
    let has_failed =
        |event: &_| matches!(event, Event::Refused { refusal: Refusal::NoSuccessor, .. });
    assert!(nodes.events(one).iter().any(has_failed), "{:?}", nodes.events(one));
}

/// A command that declares 100 kB.
#[derive(Clone, Copy, Debug)]
struct Large;

impl Command for Large {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        100_000
    }
}

/// A leader with 10 MB of uncommitted entries, which begins a transfer to the second node.
fn transfer_under_load(mbit_per_second: u64) -> Network<Raft<Large>> {
    let config = |id| Config::new(id, IDS).unwrap().append_bytes_max(100_000).unwrap();
    let mut nodes = Cluster::new(IDS, config).start().unwrap();
    nodes.wake(IDS[0]).unwrap();
    nodes.settle().unwrap();
    let size = |message: &Message<Large>| match message {
        Message::Append { entries, .. } => 50 + entries.weight_bytes(),
        _ => 50,
    };
    let mut links = Network::on_links(nodes, Shape::new(Sharing::Separate, mbit_per_second), size);

    for id in (100..200).map(RequestId) {
        links.request(IDS[0], Request::Propose { id, command: Large }).unwrap();
        links.flush().unwrap();
    }
    links.request(IDS[0], Request::Transfer { id: ID, to: Some(IDS[1]) }).unwrap();
    links
}

/// The milliseconds until the transfer ends, and whether it has succeeded.
fn end_of_transfer(links: &mut Network<Raft<Large>>) -> (u128, bool) {
    let end = |links: &Network<Raft<Large>>| {
        links.events(IDS[0]).iter().find_map(|event| match event {
            Event::Transferred { .. } => Some(true),
            Event::Refused { refusal: Refusal::NoSuccessor, .. } => Some(false),
            _ => None,
        })
    };
    let time = links.time_until(Duration::from_secs(10), |links| end(links).is_some());
    (time.unwrap().as_millis(), end(links).unwrap())
}

#[test]
fn transfer_waits_while_entries_drain() {
    for (mbit_per_second, expected_ms) in [(100, 800..850), (20, 4_000..4_100)] {
        let (millis, has_succeeded) = end_of_transfer(&mut transfer_under_load(mbit_per_second));
        assert!(has_succeeded && expected_ms.contains(&millis), "{mbit_per_second}: {millis}");
    }
}

#[test]
fn transfer_under_load_to_silent_node_ends_promptly() {
    let mut links = transfer_under_load(100);
    links.stop(IDS[1]);
    assert_eq!(end_of_transfer(&mut links), (150, false));
}

#[test]
fn transfer_ends_although_entries_never_drain() {
    let mut links = transfer_under_load(100);
    links.drop_if(
        |it| matches!(&it.message, Message::Append { entries, .. } if !entries.is_empty()),
    );
    let (millis, has_succeeded) = end_of_transfer(&mut links);
    assert!(!has_succeeded && millis <= 1_150, "{millis}");
}

fn report_backlog(nodes: &mut Cluster<Raft<u64>>, from: NodeId) {
    let message = Message::Backlog { term: nodes.running(from).unwrap().term() };
    nodes.step(IDS[0], Input::Message { from, message }).unwrap();
}

#[test]
fn successor_with_backlog_is_the_last_choice() {
    let [one, two, three] = IDS;
    for (is_alone, successor) in [(false, three), (true, two)] {
        let mut nodes = led_by_first();
        if is_alone {
            nodes.crash(three, 0).unwrap();
            nodes.run(Duration::from_secs(1)).unwrap();
        }
        report_backlog(&mut nodes, two);
        nodes.request(one, Request::Transfer { id: ID, to: None }).unwrap();
        nodes.settle().unwrap();
        assert_eq!(nodes.running(successor).unwrap().role(), Role::Leader);
    }
}

#[test]
fn report_of_backlog_expires() {
    let mut nodes = led_by_first();
    report_backlog(&mut nodes, IDS[1]);
    for expected in [true, false] {
        nodes.run(Duration::from_millis(100)).unwrap();
        assert_eq!(nodes.running(IDS[0]).unwrap().status().peers[0].has_backlog, expected);
    }
}
