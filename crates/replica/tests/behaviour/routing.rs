//! Routing: reads share rounds without becoming stale, and a forwarded write is executed at most
//! once.

use std::time::Duration;

use replica::{Config, Event, Message, Routed};
use serde_json::json;
use transport::cluster::Cluster;
use transport::{FinalEvent, Input, NodeId, RequestId};

use crate::queue::{IDS, Op, Queue, config};
use crate::requests::request;

type Nodes = Cluster<Routed<Queue>>;

fn start_cluster(config: impl Fn(NodeId) -> Config<Queue>) -> Nodes {
    let mut cluster = Nodes::new(IDS, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    cluster
}

fn final_event(cluster: &Nodes, node: NodeId, id: u64) -> Option<&Event<Op, u64>> {
    cluster.events(node).iter().find(|event| event.ends() == Some(RequestId(id)))
}

fn done(id: u64, reply: u64) -> Event<Op, u64> {
    Event::Done { id: RequestId(id), reply }
}

#[test]
fn read_does_not_join_earlier_round() {
    let [old, new, third] = IDS;
    let mut cluster = start_cluster(config);

    // A follower confirms the round of the first read, and its response is delayed.
    cluster.request(old, request(1, Op::Len)).unwrap();
    cluster.flush().unwrap();
    let round = cluster.take(old, third).pop().unwrap();
    let confirmation = cluster.inject(third, old, round).unwrap().pop().unwrap();

    // The others elect a leader and write, while the old one is paused.
    cluster.partition(&[old]);
    cluster.advance(Duration::from_secs(1));
    cluster.wake(new).unwrap();
    while !cluster.process(new).unwrap().leads() {
        cluster.deliver(0).unwrap();
    }
    cluster.request(new, request(1, Op::Push(7))).unwrap();
    while final_event(&cluster, new, 1).is_none() {
        cluster.step(new, Input::Wake).unwrap();
        cluster.deliver_all().unwrap();
    }

    cluster.request(old, request(2, Op::Len)).unwrap();
    cluster.step(old, Input::Message { from: third, message: confirmation }).unwrap();
    assert_eq!(final_event(&cluster, old, 1), Some(&done(1, 0)), "read 1 preceded the write");
    assert_eq!(final_event(&cluster, old, 2), None);
}

#[test]
fn appended_write_times_out_as_unknown() {
    let short_timeout = |id| config(id).request_timeout(Duration::from_millis(50));
    let mut cluster = start_cluster(short_timeout);
    cluster.sync_at_once(false);
    cluster.request(IDS[0], request(1, Op::Push(7))).unwrap();
    cluster.run(Duration::from_millis(100)).unwrap();
    assert_eq!(final_event(&cluster, IDS[0], 1), Some(&Event::Unknown { id: RequestId(1) }));

    IDS.into_iter().for_each(|id| cluster.sync(id).unwrap());
    cluster.settle().unwrap();
    assert_eq!(cluster.process(IDS[0]).unwrap().machine().numbers(), [7]);
}

#[test]
fn duplicate_from_earlier_term_is_ignored() {
    let [leader, first, second] = IDS;
    let mut cluster = start_cluster(config);

    // Use up one attempt number, so that the write and a retry in a later term would have different
    // numbers.
    cluster.request(first, request(9, Op::Len)).unwrap();
    cluster.settle().unwrap();

    // The leader accepts a write, and its response is lost.
    cluster.request(first, request(1, Op::Push(7))).unwrap();
    let copy = cluster.take(first, leader).pop().unwrap();
    cluster.step(leader, Input::Message { from: first, message: copy.clone() }).unwrap();
    cluster.cut_one_way(leader, first);
    cluster.settle().unwrap();
    cluster.heal();

    // The same node leads again in a later term, and accepts another request.
    for (id, to) in [(2, second), (3, leader)] {
        cluster.request(to, request(id, Op::Transfer(Some(to)))).unwrap();
        cluster.run(Duration::from_millis(100)).unwrap();
    }
    cluster.request(second, request(4, Op::Len)).unwrap();
    cluster.settle().unwrap();

    // Rejecting the duplicate would make the sender retry a write that was already executed.
    assert_eq!(cluster.inject(leader, first, copy).unwrap(), []);
    cluster.run(Duration::from_secs(2)).unwrap();
    assert_eq!(cluster.process(leader).unwrap().machine().numbers(), [7]);
}

/// Only the current leader knows whether a read needs an entry that advances log time.
#[test]
fn deposed_leader_forwards_queued_read() {
    let [old, new, _] = IDS;
    let mut cluster = start_cluster(config);

    // The second read waits for the round of the first.
    cluster.partition(&[old]);
    cluster.request(old, request(1, Op::Len)).unwrap();
    cluster.request(old, request(2, Op::Len)).unwrap();
    cluster.advance(Duration::from_secs(1));
    cluster.wake(new).unwrap();
    while !cluster.process(new).unwrap().leads() {
        cluster.deliver(0).unwrap();
    }

    // One message ends the term and names the new leader.
    cluster.heal();
    cluster.wake(new).unwrap();
    let append = cluster.take(new, old).pop().unwrap();
    let sent = cluster.inject(old, new, append).unwrap();
    assert_eq!(sent.iter().filter(|it| matches!(it, Message::Forward(_))).count(), 2, "{sent:?}");
}

#[test]
fn follower_reads_are_not_forwarded() {
    let [leader, follower, _] = IDS;
    for is_local in [true, false] {
        let mut cluster = start_cluster(|id| {
            let raft = config(id).raft().clone();
            Config::new(if is_local { raft.follower_reads() } else { raft }, Queue::default())
        });
        cluster.request(leader, request(1, Op::Push(7))).unwrap();
        cluster.settle().unwrap();
        assert_eq!(final_event(&cluster, leader, 1), Some(&done(1, 1)));
        assert!(
            cluster.process(follower).unwrap().machine().numbers().is_empty(),
            "not applied yet"
        );

        cluster.request(follower, request(2, Op::Len)).unwrap();
        let is_forwarded = cluster
            .wire
            .iter()
            .any(|it| it.target == leader && matches!(it.message, Message::Forward(_)));
        assert_eq!(is_forwarded, !is_local);
        cluster.settle().unwrap();
        assert_eq!(final_event(&cluster, follower, 2), Some(&done(2, 1)));
    }
}

#[test]
fn response_to_earlier_copy_completes_read() {
    let [leader, follower, _] = IDS;
    let interval = Duration::from_millis(20);
    let mut cluster = start_cluster(|id| config(id).resend_interval(interval));
    cluster.request(follower, request(1, Op::Len)).unwrap();
    let first = cluster.take(follower, leader).pop().unwrap();

    cluster.advance(2 * interval);
    cluster.wake(follower).unwrap();
    assert!(matches!(cluster.take(follower, leader)[..], [Message::Forward(_)]), "a copy is lost");

    cluster.step(leader, Input::Message { from: follower, message: first }).unwrap();
    cluster.settle().unwrap();
    assert_eq!(final_event(&cluster, follower, 1), Some(&done(1, 0)));
}

#[test]
fn progress_of_held_request_precedes_echo() {
    let [leader, follower, _] = IDS;
    let mut cluster = start_cluster(config);
    cluster.request(follower, request(1, Op::Push(7))).unwrap();
    let forward = cluster.take(follower, leader).pop().unwrap();
    let attempt = serde_json::to_value(&forward).unwrap()["Forward"]["attempt"].take();
    cluster.inject(leader, follower, forward).unwrap();

    let notice = |kind| {
        serde_json::from_value(json!({ "Notice": { "attempt": attempt, "kind": kind } })).unwrap()
    };
    let now = cluster.now();
    let replies = cluster.inject(leader, follower, notice(json!({ "Probe": now }))).unwrap();
    assert_eq!(replies, [notice(json!("Progress")), notice(json!({ "Echo": now }))]);
}

#[test]
fn leader_returns_request_of_unheard_follower_in_time() {
    let [leader, follower, _] = IDS;
    let timeout = Duration::from_secs(1);
    let configure = |id| config(id).request_timeout(timeout);
    let mut cluster = Nodes::new(IDS, configure).start().unwrap();

    // The leader gets no acknowledgement from the follower, so it does not know its log. Returns
    // whether it has responded to a request.
    let run = |cluster: &mut Nodes| {
        let mut has_responded = false;
        while cluster.flush().unwrap() || !cluster.wire.is_empty() {
            cluster.wire.retain(|it| it.source != follower || it.message.raft().is_none());
            has_responded |= cluster.wire.iter().any(|it| matches!(it.message, Message::Answer(_)));
            if !cluster.wire.is_empty() {
                cluster.deliver(0).unwrap();
            }
        }
        has_responded
    };
    cluster.wake(leader).unwrap();
    run(&mut cluster);

    let start = cluster.now();
    cluster.request(follower, request(1, Op::Push(7))).unwrap();
    while !run(&mut cluster) {
        cluster.wake(leader).unwrap();
    }
    let held = cluster.now().since(start);
    assert!((timeout / 4..timeout * 5 / 8).contains(&held), "{held:?}");
    assert!(cluster.process(leader).unwrap().machine().numbers().is_empty());
}
