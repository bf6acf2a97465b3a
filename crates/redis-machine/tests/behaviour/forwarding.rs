//! Request forwarding in an in-memory cluster.

use std::time::Duration;

use redis_machine::{Calls, Endpoint, Event, Member, Message, Node, NodeConfig, Refusal, Request};
use transport::cluster::Cluster;
use transport::network::Envelope;
use transport::{FinalEvent, Input, NodeId, RequestId};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn cluster() -> Cluster<Node> {
    cluster_with(|config| config)
}

fn cluster_with(change: fn(NodeConfig) -> NodeConfig) -> Cluster<Node> {
    let config = move |id| {
        let raft = raft_core::Config::new(id, IDS).unwrap();
        change(NodeConfig::new(raft.outcome_timeout(Duration::from_secs(1))))
    };
    let mut cluster = Cluster::<Node>::new(IDS, config).start().unwrap();
    cluster
        .run_until(|cluster| {
            let leader = |id| cluster.process(id).unwrap().raft().leader();
            leader(IDS[0]).is_some() && IDS.iter().all(|&id| leader(id) == leader(IDS[0]))
        })
        .unwrap();
    cluster.settle().unwrap();
    cluster
}

fn leader(cluster: &Cluster<Node>) -> NodeId {
    cluster.process(IDS[0]).unwrap().raft().leader().unwrap()
}

fn follower(cluster: &Cluster<Node>) -> NodeId {
    let leader = leader(cluster);
    IDS.into_iter().find(|&id| id != leader).unwrap()
}

fn request(id: u64, call: &[&str]) -> Request {
    let is_read = call[0] == "GET";
    Request { id: RequestId(id), calls: Calls::new([call]), is_read }
}

fn response(cluster: &mut Cluster<Node>, node: NodeId, id: u64) -> Option<Event> {
    let events = cluster.take_events(node);
    let mut responses = events.into_iter().filter(|event| event.ends() == Some(RequestId(id)));
    let response = responses.next();
    assert!(responses.next().is_none(), "request has more than one response");
    response
}

fn replies(event: Option<Event>) -> String {
    match event {
        Some(Event::Done { replies, .. }) => String::from_utf8(replies.to_vec()).unwrap(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn every_node_accepts_requests() {
    let mut cluster = cluster();
    for (id, node) in (1..).zip(IDS) {
        cluster.request(node, request(id, &["INCR", "n"])).unwrap();
        cluster.settle().unwrap();
        assert_eq!(replies(response(&mut cluster, node, id)), format!(":{id}\r\n"));
        cluster.request(node, request(9, &["GET", "n"])).unwrap();
        cluster.settle().unwrap();
        assert_eq!(replies(response(&mut cluster, node, 9)), format!("$1\r\n{id}\r\n"));
    }
}

// RedisLabs/redisraft#13: a forwarded RPUSH was executed in an infinite loop.
#[test]
fn duplicated_forward_executes_once() {
    let mut cluster = cluster();
    let node = follower(&cluster);
    for id in 1..=20 {
        cluster.request(node, request(id, &["INCR", "n"])).unwrap();
        for _ in 0..4 {
            let copies: Vec<_> = cluster.wire.iter().cloned().collect();
            cluster.deliver_all().unwrap();
            cluster.wire.extend(copies);
        }
        cluster.settle().unwrap();
        assert_eq!(replies(response(&mut cluster, node, id)), format!(":{id}\r\n"));
    }
}

#[test]
fn leader_crash_retries_read_but_not_write() {
    let mut cluster = cluster();
    let (node, leader) = (follower(&cluster), leader(&cluster));
    cluster.request(node, request(1, &["INCR", "n"])).unwrap();
    cluster.request(node, request(2, &["GET", "n"])).unwrap();
    cluster.crash(leader, 0).unwrap();
    let is_open = |cluster: &Cluster<Node>| cluster.process(node).unwrap().open_len() > 0;
    cluster.run_until(|cluster| !is_open(cluster)).unwrap();

    let events = cluster.take_events(node);
    let ends: Vec<_> = events.iter().filter(|event| event.ends().is_some()).collect();
    assert!(ends.contains(&&Event::Unknown { id: RequestId(1) }), "{ends:?}");
    assert!(matches!(ends[..], [Event::Done { id: RequestId(2), .. }, _]), "{ends:?}");
}

#[test]
fn announcement_may_have_host_name() {
    let mut cluster = cluster();
    let own = Endpoint::parse(IDS[2], "store-2:6379@7379").unwrap();
    cluster.request(IDS[2], Request::announcement(own.clone())).unwrap();
    cluster.settle().unwrap();
    assert!(cluster.take_events(IDS[0]).contains(&Event::Address(own)));
}

#[test]
fn node_announces_only_its_own_address() {
    let mut cluster = cluster();
    for (named, is_accepted) in [(IDS[2], true), (IDS[0], false)] {
        let address = "10.0.0.9:6379".parse().unwrap();
        let member = Member { id: named, peer_address: address, client_address: address };
        cluster.request(IDS[2], Request::announcement(member)).unwrap();
        cluster.settle().unwrap();
        for node in IDS {
            let events = cluster.take_events(node);
            let is_reported = events.contains(&Event::Address(member.into()));
            assert_eq!(is_reported, is_accepted && node != IDS[2], "{named} at {node}");
            assert_eq!(events.iter().any(|event| event.ends().is_some()), node == IDS[2]);
        }
    }
}

#[test]
fn request_without_leader_is_rejected() {
    let mut cluster = cluster();
    let node = follower(&cluster);
    cluster.partition(&[node]);
    cluster.run(Duration::from_secs(2)).unwrap();
    cluster.request(node, request(1, &["INCR", "n"])).unwrap();
    cluster.run(Duration::from_secs(5)).unwrap();
    let refused = Event::Refused { id: RequestId(1), refusal: Refusal::NoLeader };
    assert_eq!(response(&mut cluster, node, 1), Some(refused));
}

#[test]
fn timeout_does_not_blame_present_leader() {
    let mut cluster = cluster();
    let node = follower(&cluster);
    cluster.request(node, request(1, &["GET", "n"])).unwrap();
    cluster.wire.clear();
    cluster.run(Duration::from_secs(5)).unwrap();
    let refused = Event::Refused { id: RequestId(1), refusal: Refusal::TimedOut };
    assert_eq!(response(&mut cluster, node, 1), Some(refused));
}

#[test]
fn node_without_server_forwards_long_reply_whole() {
    let mut cluster = cluster();
    let node = follower(&cluster);
    let job = "x".repeat(3 << 20);
    cluster.request(node, request(1, &["RPUSH", "jobs", &job])).unwrap();
    cluster.settle().unwrap();
    cluster.request(node, request(2, &["LPOP", "jobs"])).unwrap();
    cluster.settle().unwrap();
    assert!(replies(response(&mut cluster, node, 2)) == format!("${}\r\n{job}\r\n", job.len()));
}

#[test]
fn keys_expire_without_a_request() {
    let mut cluster = cluster();
    let node = follower(&cluster);
    let set = request(1, &["SET", "k", "v", "PX", "500"]);
    cluster.request(node, set).unwrap();
    cluster.settle().unwrap();
    let keys =
        |cluster: &Cluster<Node>| IDS.map(|id| cluster.process(id).unwrap().machine().keys_len());
    cluster.run(Duration::from_millis(400)).unwrap();
    assert_eq!(keys(&cluster), [1; 3]);
    cluster.run(Duration::from_millis(300)).unwrap();
    assert_eq!(keys(&cluster), [0; 3]);
}

/// Delivers only the first in-flight message that matches `wanted`, and returns a copy of it.
fn deliver(cluster: &mut Cluster<Node>, wanted: impl Fn(&Message) -> bool) -> Envelope<Message> {
    let at = cluster.wire.iter().position(|envelope| wanted(&envelope.message));
    let at = at.expect("message should be in flight");
    let copy = cluster.wire[at].clone();
    cluster.deliver(at).unwrap();
    copy
}

/// Heals all partitions, lets the cluster settle, and reads the counter.
fn settled_counter(cluster: &mut Cluster<Node>) -> String {
    cluster.heal();
    cluster.run(Duration::from_secs(5)).unwrap();
    let node = leader(cluster);
    cluster.take_events(node);
    cluster.request(node, request(99, &["GET", "n"])).unwrap();
    cluster.settle().unwrap();
    replies(response(cluster, node, 99))
}

#[test]
fn stale_rejection_does_not_trigger_retry() {
    let mut cluster = cluster();
    let (node, old) = (follower(&cluster), leader(&cluster));
    cluster.request(node, request(1, &["INCR", "n"])).unwrap();

    // Delay the request until the old leader has stepped down.
    let forward = cluster.wire.pop_back().unwrap();
    cluster.partition(&[old]);
    let has_new_leader = |cluster: &Cluster<Node>, id: NodeId| {
        let leader = cluster.process(id).unwrap().raft().leader();
        leader.is_some_and(|leader| leader != old)
    };
    cluster.run_until(|cluster| has_new_leader(cluster, node)).unwrap();
    cluster.heal();
    cluster.run_until(|cluster| has_new_leader(cluster, old)).unwrap();
    cluster.settle().unwrap();

    cluster.wire.push_back(forward);
    cluster.deliver(0).unwrap();
    let refusal = cluster.wire[0].clone();
    assert!(matches!(refusal.message, Message::Answer(_)), "{refusal:?}");
    cluster.deliver(0).unwrap();

    // The second attempt is in flight when the rejection arrives again.
    cluster.advance(Duration::from_millis(11));
    cluster.step(node, Input::Wake).unwrap();
    cluster.wire.push_front(refusal);
    cluster.deliver(0).unwrap();
    cluster.advance(Duration::from_millis(11));
    cluster.step(node, Input::Wake).unwrap();
    assert_eq!(settled_counter(&mut cluster), "$1\r\n1\r\n");
}

#[test]
fn restarted_leader_ignores_duplicate_forward() {
    let mut cluster = cluster();
    let (node, leader) = (follower(&cluster), leader(&cluster));
    cluster.request(node, request(1, &["INCR", "n"])).unwrap();
    let forward = deliver(&mut cluster, |message| matches!(message, Message::Forward(_)));
    cluster.wake(leader).unwrap();
    while cluster.wire.iter().any(|envelope| envelope.source == leader) {
        let at = cluster.wire.iter().position(|envelope| envelope.source == leader).unwrap();
        cluster.deliver(at).unwrap();
    }

    // Both followers have the entry. The restarted leader has no record of the request, but must
    // not reject it.
    cluster.crash(leader, 0).unwrap();
    cluster.wire.clear();
    cluster.restart(leader).unwrap();
    cluster.wire.push_back(forward);
    cluster.deliver(0).unwrap();

    let refusal = cluster.wire.iter().find(|e| matches!(e.message, Message::Answer(_)));
    assert!(refusal.is_none(), "{refusal:?}");
    assert_eq!(settled_counter(&mut cluster), "$1\r\n1\r\n");
}

#[test]
fn write_with_unknown_outcome_is_not_retried() {
    let mut cluster = cluster();
    let leader = leader(&cluster);
    cluster.request(leader, request(1, &["INCR", "n"])).unwrap();
    cluster.wake(leader).unwrap();
    while cluster.wire.iter().any(|envelope| envelope.source == leader) {
        let at = cluster.wire.iter().position(|envelope| envelope.source == leader).unwrap();
        cluster.deliver(at).unwrap();
    }

    // The followers have the entry, but their acknowledgements are lost.
    cluster.wire.clear();
    cluster.partition(&[leader]);
    cluster.run(Duration::from_secs(3)).unwrap();
    assert_eq!(response(&mut cluster, leader, 1), Some(Event::Unknown { id: RequestId(1) }));
    assert_eq!(settled_counter(&mut cluster), "$1\r\n1\r\n");
}

#[test]
fn read_after_deadline_finds_no_key() {
    let id = IDS[0];
    let config = |id| NodeConfig::new(raft_core::Config::new(id, [id]).unwrap());
    let mut cluster = Cluster::<Node>::new([id], config).start().unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    cluster.request(id, request(1, &["SET", "k", "v", "PX", "50"])).unwrap();
    cluster.settle().unwrap();

    // Time passes while the node does nothing, as in a process that was paused. Its disk is slow.
    cluster.advance(Duration::from_millis(60));
    cluster.sync_at_once(false);
    cluster.take_events(id);
    cluster.request(id, request(2, &["GET", "k"])).unwrap();
    cluster.settle().unwrap();
    cluster.sync(id).unwrap();
    cluster.settle().unwrap();
    assert_eq!(replies(response(&mut cluster, id, 2)), "$-1\r\n");
}

#[test]
fn failover_via_follower_completes_open_requests() {
    let mut cluster = cluster();
    let (node, old) = (follower(&cluster), leader(&cluster));
    let failover = Request { id: RequestId(1), calls: Calls::failover(), is_read: false };
    cluster.request(node, failover).unwrap();
    for id in 2..10 {
        cluster.request(old, request(id, &["INCR", "n"])).unwrap();
    }
    cluster.run(Duration::from_secs(1)).unwrap();

    assert_eq!(replies(response(&mut cluster, node, 1)), "+OK\r\n");
    assert_ne!(leader(&cluster), old);
    let events = cluster.take_events(old);
    let done = events.iter().filter(|event| matches!(event, Event::Done { .. }));
    assert_eq!(done.count(), 8, "{events:?}");
}

#[test]
fn withdrawal_rejects_only_waiting_requests() {
    // Two requests fill this window.
    let mut cluster = cluster_with(|config| config.window_bytes(1_024));
    let node = follower(&cluster);
    for id in 1..=4 {
        cluster.request(node, request(id, &["SET", &id.to_string(), "v"])).unwrap();
    }
    assert_eq!(cluster.process(node).unwrap().queued_len(), 2);
    cluster.request(node, Request::withdraw([1, 3].map(RequestId))).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();

    let events = cluster.take_events(node);
    assert!(events.contains(&Event::Refused { id: RequestId(3), refusal: Refusal::NoLeader }));
    for id in [1, 2, 4].map(RequestId) {
        assert!(events.contains(&Event::Done { id, replies: "+OK\r\n".into() }));
    }
    cluster.request(node, request(5, &["EXISTS", "3"])).unwrap();
    cluster.settle().unwrap();
    assert_eq!(replies(response(&mut cluster, node, 5)), ":0\r\n");
}
