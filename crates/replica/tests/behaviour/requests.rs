//! The life cycle of a request: each gets exactly one final event.

use std::time::Duration;

use raft_core::Members;
use replica::{Event, Refusal, Replica, Request, Routed};
use transport::cluster::Cluster;
use transport::{Ends, Input, NodeId, Process, RequestId};

use crate::queue::{Ask, IDS, Queue, config, longest_planning};

type Told = Event<Ask, u64>;

pub(crate) fn request(id: u64, ask: Ask) -> Request<Ask> {
    Request { id: RequestId(id), ask }
}

fn routed() -> (Cluster<Routed<Queue>>, NodeId, NodeId) {
    let mut cluster = Cluster::<Routed<Queue>>::new(IDS, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    (cluster, IDS[0], IDS[1])
}

fn alone() -> (Cluster<Replica<Queue>>, NodeId, NodeId) {
    let mut cluster = Cluster::<Replica<Queue>>::new(IDS, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    (cluster, IDS[0], IDS[1])
}

/// The answers that a node gave since the last look.
fn answers<P>(cluster: &mut Cluster<P>, node: NodeId) -> Vec<Told>
where
    P: transport::Recover + Process<Event = Told>,
    P::Message: Clone,
    P::Record: Clone,
    P::Config: Clone,
{
    cluster.take_events(node).into_iter().filter(|event| event.ends().is_some()).collect()
}

fn done(id: u64, reply: u64) -> Told {
    Event::Done { id: RequestId(id), reply }
}

#[test]
fn any_node_takes_requests_and_the_leader_alone_those_that_are_not_routed() {
    let (mut cluster, leader, follower) = routed();
    cluster.request(follower, request(1, Ask::Push(7))).unwrap();
    cluster.settle().unwrap();
    cluster.request(follower, request(2, Ask::Len)).unwrap();
    cluster.settle().unwrap();
    assert_eq!(answers(&mut cluster, follower), [done(1, 1), done(2, 1)]);

    let (mut cluster, ..) = alone();
    cluster.request(follower, request(1, Ask::Push(7))).unwrap();
    let refusal = Refusal::Raft(raft_core::Refusal::NotLeader);
    let refused =
        Event::Refused { request: request(1, Ask::Push(7)), leader: Some(leader), refusal };
    assert_eq!(answers(&mut cluster, follower), [refused]);
    cluster.request(follower, request(2, Ask::Pop)).unwrap();
    assert!(matches!(answers(&mut cluster, follower)[..], [Event::Refused { .. }]));
}

#[test]
fn a_pop_waits_for_a_push_and_the_loser_waits_on() {
    let (mut cluster, leader, follower) = routed();
    cluster.request(follower, request(1, Ask::Pop)).unwrap();
    cluster.settle().unwrap();
    cluster.request(leader, request(1, Ask::Pop)).unwrap();
    cluster.settle().unwrap();
    let commit = cluster.process(leader).unwrap().raft().commit();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(cluster.process(leader).unwrap().raft().commit(), commit, "it asks nobody");
    assert!(answers(&mut cluster, leader).is_empty() && answers(&mut cluster, follower).is_empty());

    cluster.request(leader, request(2, Ask::Push(7))).unwrap();
    cluster.settle().unwrap();
    assert_eq!(answers(&mut cluster, leader), [done(2, 1)]);
    assert_eq!(answers(&mut cluster, follower), [done(1, 7)], "the first one gets it");
    cluster.request(follower, request(2, Ask::Push(8))).unwrap();
    cluster.settle().unwrap();
    assert_eq!(answers(&mut cluster, leader), [done(1, 8)]);
}

// The loser's command stands before the push that comes in the same page.
#[test]
fn a_push_behind_a_lost_race_is_not_missed() {
    let (mut cluster, leader, _) = alone();
    cluster.request(leader, request(1, Ask::Push(7))).unwrap();
    cluster.settle().unwrap();
    for (id, ask) in [(2, Ask::Pop), (3, Ask::Pop), (4, Ask::Push(8))] {
        cluster.request(leader, request(id, ask)).unwrap();
    }
    cluster.settle().unwrap();
    let answers = answers(&mut cluster, leader);
    assert!(answers.contains(&done(2, 7)) && answers.contains(&done(3, 8)), "{answers:?}");
}

#[test]
fn a_change_costs_little_however_many_wait() {
    const WAITING: u64 = 1_000;
    let (mut cluster, leader, _) = alone();
    let commit =
        |cluster: &Cluster<Replica<Queue>>| cluster.process(leader).unwrap().raft().commit().0;
    for id in 0..WAITING {
        cluster.request(leader, request(id, Ask::Pop)).unwrap();
    }
    longest_planning();
    let before = commit(&cluster);
    // All of them still wait after this one.
    cluster.request(leader, request(WAITING, Ask::PushLater(3_600_000, 7))).unwrap();
    cluster.settle().unwrap();
    assert_eq!(commit(&cluster), before + 1);
    assert!((200..300).contains(&longest_planning()), "a step plans a part of them");
    // One of them gets it, and few have tried.
    cluster.request(leader, request(WAITING, Ask::Push(7))).unwrap();
    cluster.settle().unwrap();
    assert!(
        (before + 3..before + 100).contains(&commit(&cluster)),
        "{}",
        commit(&cluster) - before
    );
    assert!(answers(&mut cluster, leader).contains(&done(0, 7)), "the oldest");
    // Nobody is forgotten.
    for id in 1..WAITING {
        cluster.request(leader, request(WAITING + id, Ask::Push(id))).unwrap();
    }
    cluster.settle().unwrap();
    assert_eq!(cluster.process(leader).unwrap().open_len(), 0);
}

#[test]
fn a_request_that_waited_in_vain_is_refused_and_never_executed() {
    let (mut cluster, leader, follower) = routed();
    for node in [leader, follower] {
        cluster.request(node, request(1, Ask::Pop)).unwrap();
    }
    cluster.run(Duration::from_secs(5)).unwrap();
    for node in [leader, follower] {
        let answers = answers(&mut cluster, node);
        let is_late = |event: &Told| matches!(event, Event::Refused { refusal: Refusal::TimedOut, request, .. } if request.ask == Ask::Pop);
        assert!(answers.len() == 1 && is_late(&answers[0]), "{answers:?}");
    }
    cluster.request(leader, request(2, Ask::Push(7))).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(cluster.process(follower).unwrap().machine().numbers(), [7]);
}

#[test]
fn a_deposed_leader_returns_what_waits_and_the_next_one_takes_it() {
    let (mut cluster, old, _) = alone();
    cluster.request(old, request(1, Ask::Pop)).unwrap();
    cluster.partition(&[old]);
    cluster.run(Duration::from_secs(2)).unwrap();
    let answers_of_old = answers(&mut cluster, old);
    let refusal = Refusal::Raft(raft_core::Refusal::LostLeadership);
    assert!(
        matches!(&answers_of_old[..], [Event::Refused { refusal: why, .. }] if *why == refusal),
        "{answers_of_old:?}"
    );

    let (mut cluster, old, follower) = routed();
    cluster.request(follower, request(1, Ask::Transfer(Some(follower)))).unwrap();
    cluster.request(old, request(2, Ask::Pop)).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(cluster.process(old).unwrap().raft().leader(), Some(follower));
    cluster.request(follower, request(3, Ask::Push(7))).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(answers(&mut cluster, old), [done(2, 7)]);
}

#[test]
fn a_name_in_use_is_refused_and_the_first_request_goes_on() {
    let (mut cluster, leader, _) = alone();
    cluster.request(leader, request(1, Ask::Pop)).unwrap();
    for id in [1, u64::MAX, u64::MAX - 1] {
        cluster.request(leader, request(id, Ask::Push(7))).unwrap();
        let answers = answers(&mut cluster, leader);
        let is_refused =
            |event: &Told| matches!(event, Event::Refused { refusal: Refusal::RepeatedId, .. });
        assert!(answers.len() == 1 && is_refused(&answers[0]), "{answers:?}");
    }
    cluster.request(leader, request(2, Ask::Push(7))).unwrap();
    cluster.settle().unwrap();
    assert_eq!(answers(&mut cluster, leader), [done(2, 1), done(1, 7)]);
}

#[test]
fn a_command_comes_at_its_time_without_a_client() {
    let (mut cluster, leader, follower) = routed();
    cluster.request(follower, request(1, Ask::PushLater(500, 7))).unwrap();
    cluster.run(Duration::from_millis(400)).unwrap();
    assert!(cluster.process(leader).unwrap().machine().numbers().is_empty());
    cluster.request(leader, request(2, Ask::Pop)).unwrap();
    cluster.run(Duration::from_millis(300)).unwrap();
    assert_eq!(answers(&mut cluster, leader), [done(2, 7)], "it wakes those who wait");
    let commit = cluster.process(leader).unwrap().raft().commit();
    cluster.run(Duration::from_secs(5)).unwrap();
    assert_eq!(cluster.process(leader).unwrap().raft().commit(), commit, "then the log rests");
}

#[test]
fn members_change_by_a_request_at_any_node() {
    let four = NodeId(3);
    let ids = [IDS[0], IDS[1], IDS[2], four];
    let mut cluster = Cluster::<Routed<Queue>>::new(ids, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    cluster.request(IDS[1], request(1, Ask::Push(7))).unwrap();
    cluster.settle().unwrap();
    let learning = Members::majority(IDS).unwrap().with_learners([four]).unwrap();
    let replaced = Members::majority([IDS[0], IDS[1], four]).unwrap();
    for (id, members) in [(2, learning), (3, replaced)] {
        cluster.request(IDS[1], request(id, Ask::Members(members.into()))).unwrap();
        cluster.run(Duration::from_secs(1)).unwrap();
    }
    assert_eq!(answers(&mut cluster, IDS[1]), [done(1, 1), done(2, 0), done(3, 0)]);
    cluster.crash(IDS[2], 0).unwrap();
    cluster.request(four, request(4, Ask::Len)).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(answers(&mut cluster, four), [done(4, 1)]);

    let stranger = Members::majority([NodeId(9)]).unwrap().into();
    cluster.request(four, request(5, Ask::Members(stranger))).unwrap();
    cluster.run(Duration::from_secs(5)).unwrap();
    let answers = answers(&mut cluster, four);
    assert!(matches!(answers[..], [Event::Refused { .. }]), "{answers:?}");
}

#[test]
fn waiting_requests_are_bounded() {
    let limited = |id| config(id).requests_max(2);
    let mut cluster = Cluster::<Routed<Queue>>::new([IDS[0]], limited);
    // Alone among three, it knows no leader.
    cluster = cluster.start().unwrap();
    for id in 1..=3 {
        cluster.request(IDS[0], request(id, Ask::Len)).unwrap();
    }
    let refusal = Refusal::Raft(raft_core::Refusal::Overloaded);
    let refused = Event::Refused { request: request(3, Ask::Len), leader: None, refusal };
    assert_eq!(answers(&mut cluster, IDS[0]), [refused]);
    assert_eq!(cluster.process(IDS[0]).unwrap().open_len(), 2);
    cluster.advance(Duration::from_secs(5));
    cluster.step(IDS[0], Input::Wake).unwrap();
    assert_eq!(answers(&mut cluster, IDS[0]).len(), 2, "each request ends");
}
