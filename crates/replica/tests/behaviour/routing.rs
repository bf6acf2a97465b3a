//! Routing: reads share rounds without becoming stale, and a forwarded write is executed at most once.

use std::time::Duration;

use replica::{Config, Event, Message, Routed};
use transport::cluster::Cluster;
use transport::{Ends, Input, NodeId, RequestId};

use crate::queue::{Ask, IDS, Queue, config};
use crate::requests::request;

type Nodes = Cluster<Routed<Queue>>;

fn led_by_the_first(config: impl Fn(NodeId) -> Config<Queue>) -> Nodes {
    let mut cluster = Nodes::new(IDS, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    cluster
}

fn ending(cluster: &Nodes, node: NodeId, id: u64) -> Option<&Event<Ask, u64>> {
    cluster.events(node).iter().find(|event| event.ends() == Some(RequestId(id)))
}

fn done(id: u64, reply: u64) -> Event<Ask, u64> {
    Event::Done { id: RequestId(id), reply }
}

#[test]
fn a_read_does_not_join_a_round_that_began_before_it() {
    let [old, new, third] = IDS;
    let mut cluster = led_by_the_first(config);
    // A follower confirms the round of the first read, and its answer is delayed.
    cluster.request(old, request(1, Ask::Len)).unwrap();
    cluster.flush().unwrap();
    let round = cluster.take(old, third).pop().unwrap();
    let confirmation = cluster.hear(third, old, round).unwrap().pop().unwrap();
    // The others elect a leader and write, while the old one is paused.
    cluster.partition(&[old]);
    cluster.advance(Duration::from_secs(1));
    cluster.wake(new).unwrap();
    while !cluster.process(new).unwrap().leads() {
        cluster.deliver(0).unwrap();
    }
    cluster.request(new, request(1, Ask::Push(7))).unwrap();
    while ending(&cluster, new, 1).is_none() {
        cluster.step(new, Input::Wake).unwrap();
        cluster.deliver_all().unwrap();
    }

    cluster.request(old, request(2, Ask::Len)).unwrap();
    cluster.step(old, Input::Message { from: third, message: confirmation }).unwrap();
    assert_eq!(ending(&cluster, old, 1), Some(&done(1, 0)), "it began before the write");
    assert_eq!(ending(&cluster, old, 2), None);
}

#[test]
fn a_write_that_is_in_the_log_when_the_patience_ends_is_unknown() {
    let impatient = |id| config(id).patience(Duration::from_millis(50));
    let mut cluster = led_by_the_first(impatient);
    cluster.sync_at_once(false);
    cluster.request(IDS[0], request(1, Ask::Push(7))).unwrap();
    cluster.run(Duration::from_millis(100)).unwrap();
    assert_eq!(ending(&cluster, IDS[0], 1), Some(&Event::Unknown { id: RequestId(1) }));
    IDS.into_iter().for_each(|id| cluster.sync(id).unwrap());
    cluster.settle().unwrap();
    assert_eq!(cluster.process(IDS[0]).unwrap().machine().numbers(), [7]);
}

#[test]
fn a_late_copy_of_a_write_from_an_earlier_term_is_not_rejected() {
    let [leader, first, second] = IDS;
    let mut cluster = led_by_the_first(config);
    // So that the write has another number than its repetition in a later term would have.
    cluster.request(first, request(9, Ask::Len)).unwrap();
    cluster.settle().unwrap();
    // The leader takes a write, and its answer is lost.
    cluster.request(first, request(1, Ask::Push(7))).unwrap();
    let copy = cluster.take(first, leader).pop().unwrap();
    cluster.step(leader, Input::Message { from: first, message: copy.clone() }).unwrap();
    cluster.cut_one_way(leader, first);
    cluster.settle().unwrap();
    cluster.heal();
    // It leads again in a later term, and takes another request there.
    for (id, to) in [(2, second), (3, leader)] {
        cluster.request(to, request(id, Ask::Transfer(Some(to)))).unwrap();
        cluster.run(Duration::from_millis(100)).unwrap();
    }
    cluster.request(second, request(4, Ask::Len)).unwrap();
    cluster.settle().unwrap();

    cluster.step(leader, Input::Message { from: first, message: copy }).unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    assert_eq!(cluster.process(leader).unwrap().machine().numbers(), [7]);
}

#[test]
fn with_follower_reads_a_follower_serves_reads_and_forwards_writes() {
    let [leader, follower, _] = IDS;
    for is_local in [true, false] {
        let mut cluster = led_by_the_first(|id| {
            let raft = config(id).raft().clone();
            Config::new(if is_local { raft.follower_reads() } else { raft }, Queue::default())
        });
        cluster.request(follower, request(1, Ask::Push(7))).unwrap();
        cluster.settle().unwrap();
        assert_eq!(ending(&cluster, follower, 1), Some(&done(1, 1)));
        assert!(
            cluster.process(follower).unwrap().machine().numbers().is_empty(),
            "not applied yet"
        );

        cluster.request(follower, request(2, Ask::Len)).unwrap();
        let is_forwarded = cluster
            .wire
            .iter()
            .any(|it| it.target == leader && matches!(it.message, Message::Forward(_)));
        assert_eq!(is_forwarded, !is_local);
        cluster.settle().unwrap();
        assert_eq!(ending(&cluster, follower, 2), Some(&done(2, 1)));
    }
}
