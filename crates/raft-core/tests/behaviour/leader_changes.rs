//! Membership changes and leadership transfers that an election interrupts.

use std::time::Duration;

use raft_core::{Config, Event, Members, Raft, Refusal, Request, Role};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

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
    let message = raft_core::Message::TimeoutNow { term };
    nodes.step(two, transport::Input::Message { from: one, message }).unwrap();
    nodes.settle().unwrap();

    assert_eq!(nodes.running(two).unwrap().role(), Role::Leader);
    let has_failed =
        |event: &_| matches!(event, Event::Refused { refusal: Refusal::NoSuccessor, .. });
    assert!(nodes.events(one).iter().any(has_failed), "{:?}", nodes.events(one));
}
