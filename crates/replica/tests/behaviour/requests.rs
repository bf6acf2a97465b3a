//! The life cycle of a request: each gets exactly one final event.

use std::time::Duration;

use raft_core::Members;
use replica::{Event, Refusal, Replica, Request, Routed};
use transport::cluster::Cluster;
use transport::{FinalEvent, Input, NodeId, Process, RequestId};

use crate::queue::{IDS, Op, Queue, config, take_max_plans_per_step};

type QueueEvent = Event<Op, u64>;

pub(crate) fn request(id: u64, op: Op) -> Request<Op> {
    Request { id: RequestId(id), ask: op }
}

fn routed() -> (Cluster<Routed<Queue>>, NodeId, NodeId) {
    let mut cluster = Cluster::<Routed<Queue>>::new(IDS, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    (cluster, IDS[0], IDS[1])
}

fn unrouted() -> (Cluster<Replica<Queue>>, NodeId, NodeId) {
    let mut cluster = Cluster::<Replica<Queue>>::new(IDS, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    (cluster, IDS[0], IDS[1])
}

/// Takes the final events that a node has emitted since the last call.
fn responses<P>(cluster: &mut Cluster<P>, node: NodeId) -> Vec<QueueEvent>
where
    P: transport::Recover + Process<Event = QueueEvent>,
    P::Message: Clone,
    P::Record: Clone,
    P::Config: Clone,
{
    cluster.take_events(node).into_iter().filter(|event| event.ends().is_some()).collect()
}

fn done(id: u64, reply: u64) -> QueueEvent {
    Event::Done { id: RequestId(id), reply }
}

#[test]
fn follower_accepts_requests_only_if_routed() {
    let (mut cluster, leader, follower) = routed();
    cluster.request(follower, request(1, Op::Push(7))).unwrap();
    cluster.settle().unwrap();
    cluster.request(follower, request(2, Op::Len)).unwrap();
    cluster.settle().unwrap();
    assert_eq!(responses(&mut cluster, follower), [done(1, 1), done(2, 1)]);

    let (mut cluster, ..) = unrouted();
    cluster.request(follower, request(1, Op::Push(7))).unwrap();
    let refusal = Refusal::Raft(raft_core::Refusal::NotLeader);
    let refused =
        Event::Refused { request: request(1, Op::Push(7)), leader: Some(leader), refusal };
    assert_eq!(responses(&mut cluster, follower), [refused]);
    cluster.request(follower, request(2, Op::Pop)).unwrap();
    assert!(matches!(responses(&mut cluster, follower)[..], [Event::Refused { .. }]));
}

#[test]
fn push_unblocks_only_oldest_pop() {
    let (mut cluster, leader, follower) = routed();
    cluster.request(follower, request(1, Op::Pop)).unwrap();
    cluster.settle().unwrap();
    cluster.request(leader, request(1, Op::Pop)).unwrap();
    cluster.settle().unwrap();
    let commit = cluster.process(leader).unwrap().raft().commit_index();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(
        cluster.process(leader).unwrap().raft().commit_index(),
        commit,
        "blocked pops append nothing"
    );
    assert!(
        responses(&mut cluster, leader).is_empty() && responses(&mut cluster, follower).is_empty()
    );

    cluster.request(leader, request(2, Op::Push(7))).unwrap();
    cluster.settle().unwrap();
    assert_eq!(responses(&mut cluster, leader), [done(2, 1)]);
    assert_eq!(responses(&mut cluster, follower), [done(1, 7)], "the oldest pop wins");
    cluster.request(follower, request(2, Op::Push(8))).unwrap();
    cluster.settle().unwrap();
    assert_eq!(responses(&mut cluster, leader), [done(1, 8)]);
}

// The second pop finds the queue empty, and a push follows it in the same batch.
#[test]
fn blocked_pop_sees_push_in_same_batch() {
    let (mut cluster, leader, _) = unrouted();
    cluster.request(leader, request(1, Op::Push(7))).unwrap();
    cluster.settle().unwrap();
    for (id, op) in [(2, Op::Pop), (3, Op::Pop), (4, Op::Push(8))] {
        cluster.request(leader, request(id, op)).unwrap();
    }
    cluster.settle().unwrap();
    let responses = responses(&mut cluster, leader);
    assert!(responses.contains(&done(2, 7)) && responses.contains(&done(3, 8)), "{responses:?}");
}

#[test]
fn replanning_blocked_requests_is_bounded() {
    const WAITING: u64 = 1_000;
    let (mut cluster, leader, _) = unrouted();
    let commit = |cluster: &Cluster<Replica<Queue>>| {
        cluster.process(leader).unwrap().raft().commit_index().0
    };
    for id in 0..WAITING {
        cluster.request(leader, request(id, Op::Pop)).unwrap();
    }
    take_max_plans_per_step();
    let before = commit(&cluster);

    // This changes the state, but unblocks no request.
    cluster.request(leader, request(WAITING, Op::PushLater(3_600_000, 7))).unwrap();
    cluster.settle().unwrap();
    assert_eq!(commit(&cluster), before + 1);
    assert!((200..300).contains(&take_max_plans_per_step()), "replanning is spread over steps");

    // One pop succeeds, and only a few propose a command.
    cluster.request(leader, request(WAITING, Op::Push(7))).unwrap();
    cluster.settle().unwrap();
    assert!(
        (before + 3..before + 100).contains(&commit(&cluster)),
        "{}",
        commit(&cluster) - before
    );
    assert!(responses(&mut cluster, leader).contains(&done(0, 7)), "the oldest pop wins");

    // Every remaining pop eventually completes.
    for id in 1..WAITING {
        cluster.request(leader, request(WAITING + id, Op::Push(id))).unwrap();
    }
    cluster.settle().unwrap();
    assert_eq!(cluster.process(leader).unwrap().open_len(), 0);
}

#[test]
fn many_waiters_are_served_oldest_first() {
    let (mut cluster, leader, _) = unrouted();
    for id in 0..200 {
        cluster.request(leader, request(id, Op::Pop)).unwrap();
    }

    // The second push follows the attempts of the oldest waiters in the same batch.
    cluster.request(leader, request(200, Op::Push(7))).unwrap();
    cluster.run_until(|it| it.running(leader).unwrap().machine().numbers() == [7]).unwrap();
    cluster.request(leader, request(201, Op::Push(8))).unwrap();
    cluster.settle().unwrap();

    let responses = responses(&mut cluster, leader);
    assert!(responses.contains(&done(0, 7)) && responses.contains(&done(1, 8)), "{responses:?}");
}

#[test]
fn timed_out_blocked_request_is_never_executed() {
    let (mut cluster, leader, follower) = routed();
    for node in [leader, follower] {
        cluster.request(node, request(1, Op::Pop)).unwrap();
    }
    cluster.run(Duration::from_secs(5)).unwrap();
    for node in [leader, follower] {
        let responses = responses(&mut cluster, node);
        let is_late = |event: &QueueEvent| matches!(event, Event::Refused { refusal: Refusal::TimedOut, request, .. } if request.ask == Op::Pop);
        assert!(responses.len() == 1 && is_late(&responses[0]), "{responses:?}");
    }

    cluster.request(leader, request(2, Op::Push(7))).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(cluster.process(follower).unwrap().machine().numbers(), [7]);
}

#[test]
fn leader_change_rejects_or_forwards_blocked_requests() {
    let (mut cluster, old, _) = unrouted();
    cluster.request(old, request(1, Op::Pop)).unwrap();
    cluster.partition(&[old]);
    cluster.run(Duration::from_secs(2)).unwrap();
    let old_responses = responses(&mut cluster, old);
    let refusal = Refusal::Raft(raft_core::Refusal::LostLeadership);
    assert!(
        matches!(&old_responses[..], [Event::Refused { refusal: actual, .. }] if *actual == refusal),
        "{old_responses:?}"
    );

    let (mut cluster, old, follower) = routed();
    cluster.request(follower, request(1, Op::Transfer(Some(follower)))).unwrap();
    cluster.request(old, request(2, Op::Pop)).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(cluster.process(old).unwrap().raft().leader(), Some(follower));
    cluster.request(follower, request(3, Op::Push(7))).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(responses(&mut cluster, old), [done(2, 7)]);
}

#[test]
fn duplicate_and_reserved_ids_are_rejected() {
    let (mut cluster, leader, _) = unrouted();
    cluster.request(leader, request(1, Op::Pop)).unwrap();
    for id in [1, u64::MAX, u64::MAX - 1] {
        cluster.request(leader, request(id, Op::Push(7))).unwrap();
        let responses = responses(&mut cluster, leader);
        let is_refused = |event: &QueueEvent| {
            matches!(event, Event::Refused { refusal: Refusal::RepeatedId, .. })
        };
        assert!(responses.len() == 1 && is_refused(&responses[0]), "{responses:?}");
    }

    cluster.request(leader, request(2, Op::Push(7))).unwrap();
    cluster.settle().unwrap();
    assert_eq!(responses(&mut cluster, leader), [done(2, 1), done(1, 7)]);
}

#[test]
fn timer_proposes_command_when_due() {
    let (mut cluster, leader, follower) = routed();
    cluster.request(follower, request(1, Op::PushLater(500, 7))).unwrap();
    cluster.run(Duration::from_millis(400)).unwrap();
    assert!(cluster.process(leader).unwrap().machine().numbers().is_empty());

    cluster.request(leader, request(2, Op::Pop)).unwrap();
    cluster.run(Duration::from_millis(300)).unwrap();
    assert_eq!(responses(&mut cluster, leader), [done(2, 7)], "the timer unblocks the pop");

    let commit = cluster.process(leader).unwrap().raft().commit_index();
    cluster.run(Duration::from_secs(5)).unwrap();
    assert_eq!(
        cluster.process(leader).unwrap().raft().commit_index(),
        commit,
        "no further entries"
    );
}

#[test]
fn follower_forwards_membership_change() {
    let four = NodeId(3);
    let ids = [IDS[0], IDS[1], IDS[2], four];
    let mut cluster = Cluster::<Routed<Queue>>::new(ids, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    cluster.request(IDS[1], request(1, Op::Push(7))).unwrap();
    cluster.settle().unwrap();

    let learning = Members::majority(IDS).unwrap().with_learners([four]).unwrap();
    let replaced = Members::majority([IDS[0], IDS[1], four]).unwrap();
    for (id, members) in [(2, learning), (3, replaced)] {
        cluster.request(IDS[1], request(id, Op::Members(members.into()))).unwrap();
        cluster.run(Duration::from_secs(1)).unwrap();
    }
    assert_eq!(responses(&mut cluster, IDS[1]), [done(1, 1), done(2, 0), done(3, 0)]);

    cluster.crash(IDS[2], 0).unwrap();
    cluster.request(four, request(4, Op::Len)).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(responses(&mut cluster, four), [done(4, 1)]);

    let unknown_voter = Members::majority([NodeId(9)]).unwrap().into();
    cluster.request(four, request(5, Op::Members(unknown_voter))).unwrap();
    cluster.run(Duration::from_secs(5)).unwrap();
    let responses = responses(&mut cluster, four);
    assert!(matches!(responses[..], [Event::Refused { .. }]), "{responses:?}");
}

#[test]
fn waiting_requests_are_bounded() {
    let limited = |id| config(id).requests_max(2);
    let mut cluster = Cluster::<Routed<Queue>>::new([IDS[0]], limited);
    // Only one of three voters is running, so there is no leader.
    cluster = cluster.start().unwrap();
    for id in 1..=3 {
        cluster.request(IDS[0], request(id, Op::Len)).unwrap();
    }

    let refusal = Refusal::Raft(raft_core::Refusal::Overloaded);
    let refused = Event::Refused { request: request(3, Op::Len), leader: None, refusal };
    assert_eq!(responses(&mut cluster, IDS[0]), [refused]);
    assert_eq!(cluster.process(IDS[0]).unwrap().open_len(), 2);

    cluster.advance(Duration::from_secs(5));
    cluster.step(IDS[0], Input::Wake).unwrap();
    assert_eq!(responses(&mut cluster, IDS[0]).len(), 2, "both open requests time out");
}

#[test]
fn requests_that_block_on_apply_are_bounded() {
    let limited = |id| config(id).requests_max(2);
    let mut cluster = Cluster::<Replica<Queue>>::new(IDS, limited).start().unwrap();
    let leader = IDS[0];
    cluster.wake(leader).unwrap();
    cluster.settle().unwrap();
    for id in 1..=3 {
        cluster.request(leader, request(id, Op::PopUnchecked)).unwrap();
        cluster.settle().unwrap();
    }

    let refusal = Refusal::Raft(raft_core::Refusal::Overloaded);
    let request = request(3, Op::PopUnchecked);
    let refused = Event::Refused { request, leader: Some(leader), refusal };
    assert_eq!(responses(&mut cluster, leader), [refused]);
    assert_eq!(cluster.process(leader).unwrap().open_len(), 2);
}

/// Each start of a node numbers its forwarded requests afresh, so the leader tracks each start.
#[test]
fn duplicate_write_is_dropped_despite_restart_loop_of_peer() {
    let (mut cluster, leader, follower) = routed();
    cluster.request(follower, request(1, Op::Push(7))).unwrap();
    let duplicate = cluster.wire.back().unwrap().message.clone();
    cluster.settle().unwrap();

    let unstable = IDS[2];
    for _ in 0..300 {
        cluster.crash(unstable, 0).unwrap();
        cluster.restart(unstable).unwrap();
        cluster.request(unstable, request(1, Op::Push(0))).unwrap();
        cluster.run_until(|cluster| cluster.running(unstable).unwrap().open_len() == 0).unwrap();
        assert!(matches!(responses(&mut cluster, unstable)[..], [Event::Done { .. }]));
    }

    cluster.inject(leader, follower, duplicate).unwrap();
    cluster.request(follower, request(2, Op::Len)).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(responses(&mut cluster, follower), [done(1, 1), done(2, 301)]);
    assert_eq!(cluster.running(leader).unwrap().machine().numbers().len(), 301);
}
