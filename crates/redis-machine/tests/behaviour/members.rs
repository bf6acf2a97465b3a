//! Membership changes under client load.

use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use transport::cluster::Cluster;
use transport::environment::{Change, Managed};
use transport::{FinalEvent, NodeId, RequestId};

const IDS: [NodeId; 4] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4)];

/// Starts three members, and a fourth node that has not joined yet.
fn cluster() -> Cluster<Node> {
    let config = |id| {
        let raft = match id {
            NodeId(4) => raft_core::Config::joining(id),
            _ => raft_core::Config::new(id, [1, 2, 3].map(NodeId)),
        };
        NodeConfig::new(raft.unwrap().allow_membership_changes()).snapshots(50, 1 << 20)
    };
    let mut cluster = Cluster::<Node>::new(IDS, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    cluster
}

/// Executes a command at a node, and retries while the reply is `TRYAGAIN`.
fn execute(cluster: &mut Cluster<Node>, node: NodeId, call: &[&str]) -> String {
    for id in 1.. {
        let request =
            Request { id: RequestId(id), calls: Calls::new([call]), is_read: call[0] == "GET" };
        cluster.take_events(node);
        cluster.request(node, request).unwrap();
        let is_end = |event: &Event| event.ends() == Some(RequestId(id));
        let ended = cluster.run_until(|cluster| cluster.events(node).iter().any(is_end));
        ended.unwrap();

        let event = cluster.take_events(node).into_iter().find(is_end);
        let Some(Event::Done { replies, .. }) = event else {
            panic!("{call:?}: {event:?}");
        };
        let replies = String::from_utf8(replies.to_vec()).unwrap();
        if !replies.starts_with("-TRYAGAIN") {
            return replies;
        }
        cluster.run(Duration::from_millis(50)).unwrap();
    }
    unreachable!("the retry loop is unbounded")
}

fn voters(cluster: &Cluster<Node>, node: NodeId) -> Vec<u32> {
    let members = cluster.process(node).unwrap().raft().members();
    members.unwrap().voters().members().map(|id| id.0).collect()
}

#[test]
fn joined_node_replaces_removed_member() {
    let mut cluster = cluster();
    let [one, two, _, four] = IDS;
    for _ in 0..120 {
        execute(&mut cluster, two, &["INCR", "n"]);
    }

    let meet = ["MEET", "10.0.0.4:6379", "10.0.0.4:7379"];
    assert_eq!(execute(&mut cluster, two, &meet), ":4\r\n");
    assert_eq!(execute(&mut cluster, two, &meet), ":5\r\n", "a retry assigns a new ID");
    for command in ["LEARN", "VOTE", "VOTE"] {
        assert_eq!(execute(&mut cluster, two, &[command, "4"]), "+OK\r\n");
    }
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(voters(&cluster, four), [1, 2, 3, 4]);
    assert_eq!(execute(&mut cluster, four, &["GET", "n"]), "$3\r\n120\r\n");

    assert_eq!(execute(&mut cluster, four, &["FORGET", "1"]), "+OK\r\n");
    cluster.run(Duration::from_secs(2)).unwrap();
    assert_eq!(voters(&cluster, four), [2, 3, 4]);
    cluster.crash(one, 0).unwrap();
    cluster.crash(two, 0).unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    assert_eq!(execute(&mut cluster, four, &["INCR", "n"]), ":121\r\n");
}

#[test]
fn removal_that_loses_quorum_is_rejected() {
    let mut cluster = cluster();
    cluster.crash(IDS[2], 0).unwrap();
    let error = execute(&mut cluster, IDS[0], &["FORGET", "2"]);
    assert!(error.starts_with("-ERR with node 3 down"), "{error}");
    assert_eq!(voters(&cluster, IDS[0]), [1, 2, 3]);
    assert_eq!(execute(&mut cluster, IDS[0], &["FORGET", "3"]), "+OK\r\n");
}

#[test]
fn change_requests_replace_failed_member() {
    let mut cluster = cluster();
    let [one, _, three, four] = IDS;
    cluster.crash(three, 0).unwrap();
    let mut admit = |change| {
        let request = cluster.process(one).unwrap().change_request(&change).unwrap();
        cluster.take_events(one);
        cluster.request(one, request).unwrap();
        cluster.run(Duration::from_secs(1)).unwrap();
        cluster.events(one).iter().find_map(Node::change_outcome).unwrap()
    };

    let address = || "10.0.0.4:6379@7379".to_owned();
    assert_eq!(admit(Change::Reserve(address())), Ok(four));
    assert_eq!(admit(Change::Promote(four, address())), Err("ERR node 4 is not a member".into()));
    admit(Change::Replace { old: three, new: four, address: address() }).unwrap();
    admit(Change::Promote(four, address())).unwrap();
    assert!(admit(Change::Learn(three, address())).unwrap_err().contains("was removed"));

    assert_eq!(voters(&cluster, one), [1, 2, 4]);
    let peer = cluster.process(one).unwrap().peers().unwrap().members.remove(2);
    assert_eq!((peer.address.unwrap().as_str(), peer.name), ("10.0.0.4:7379", Some(address())));
}

#[test]
fn snapshot_keeps_reserved_and_retired_ids() {
    let mut cluster = cluster();
    cluster.run(Duration::from_secs(1)).unwrap();
    let one = IDS[0];
    let meet = ["MEET", "10.0.0.4:6379", "10.0.0.4:7379"];
    assert_eq!(execute(&mut cluster, one, &meet), ":4\r\n");
    for command in ["LEARN", "FORGET"] {
        assert_eq!(execute(&mut cluster, one, &[command, "5"]), "+OK\r\n");
    }

    for _ in 0..120 {
        execute(&mut cluster, one, &["INCR", "n"]);
    }
    cluster.run(Duration::from_secs(1)).unwrap();
    for node in IDS {
        cluster.crash(node, usize::MAX).unwrap();
        cluster.restart(node).unwrap();
    }

    assert!(execute(&mut cluster, one, &["LEARN", "5"]).contains("was removed"));
    assert_eq!(execute(&mut cluster, one, &["LEARN", "4"]), "+OK\r\n");
    assert_eq!(execute(&mut cluster, one, &meet), ":6\r\n");
}

#[test]
fn removal_changes_no_state_before_version_7() {
    let mut machine = redis_machine::Machine::default();
    let calls = Calls::new([&["RULES", "6", "1"][..]]);
    machine.apply(raft_core::Index(1), &redis_machine::Command { time_ms: 0, calls }, None);

    let before = machine.clone();
    machine.retire(raft_core::Index(2), IDS[3]);
    assert_eq!(machine, before);
}

#[test]
fn removed_member_id_is_not_reused() {
    let mut cluster = cluster();
    assert_eq!(execute(&mut cluster, IDS[0], &["FORGET", "3"]), "+OK\r\n");
    let meet = ["MEET", "10.0.0.4:6379", "10.0.0.4:7379"];
    assert_eq!(execute(&mut cluster, IDS[0], &meet), ":4\r\n");
}

#[test]
fn restart_recovers_addresses_without_leader() {
    let mut cluster = cluster();
    let one = IDS[0];
    let meet = ["MEET", "10.0.0.4:6379", "10.0.0.4:7379"];
    execute(&mut cluster, one, &meet);

    // With and without a snapshot.
    for _ in 0..2 {
        cluster.settle().unwrap();
        cluster.crash(one, usize::MAX).unwrap();
        cluster.partition(&[one]);
        cluster.restart(one).unwrap();
        let joined = cluster.take_events(one).into_iter().find_map(|event| match event {
            Event::Members { joined, .. } => Some(joined),
            _ => None,
        });
        let joined: Vec<u32> = joined.unwrap().iter().map(|member| member.id().0).collect();
        assert_eq!(joined, [4]);

        cluster.heal();
        cluster.run(Duration::from_secs(2)).unwrap();
        for _ in 0..120 {
            execute(&mut cluster, one, &["INCR", "n"]);
        }
        let snapshot = cluster.process(one).unwrap().raft().snapshot();
        assert!(snapshot.is_some(), "the log should be compacted");
    }
}

#[test]
fn restarted_joiner_reports_post_join_membership() {
    let [one, _, _, four] = IDS;
    // Without a snapshot, and with one from before it joined.
    for writes in [0, 120] {
        let mut cluster = cluster();
        for _ in 0..writes {
            execute(&mut cluster, one, &["INCR", "n"]);
        }
        let before = cluster.process(one).unwrap().raft().commit_index();
        execute(&mut cluster, one, &["MEET", "10.0.0.4:6379", "10.0.0.4:7379"]);
        execute(&mut cluster, one, &["LEARN", "4"]);
        execute(&mut cluster, one, &["VOTE", "4"]);
        cluster.run(Duration::from_secs(1)).unwrap();
        let has_snapshot = cluster.process(four).unwrap().raft().snapshot().is_some();
        assert_eq!(has_snapshot, writes > 0);

        cluster.crash(four, usize::MAX).unwrap();
        cluster.partition(&[four]);
        cluster.restart(four).unwrap();
        let identity = cluster.process(four).unwrap().cluster_identity().unwrap();
        assert!(identity.was_member && identity.members.contains(&four), "{identity:?}");
        // The index must be past `before`, because a peer at that index does not list this node
        // yet.
        assert!(identity.commit_index > before.0 && identity.leader.is_none(), "{identity:?}");

        cluster.heal();
        cluster.run(Duration::from_secs(2)).unwrap();
        let identity = cluster.process(four).unwrap().cluster_identity().unwrap();
        assert!(identity.members.contains(&four) && identity.leader.is_some(), "{identity:?}");
    }
}

#[test]
fn joiner_is_member_only_after_commit() {
    let mut cluster = cluster();
    let [one, _, _, four] = IDS;
    execute(&mut cluster, one, &["INCR", "n"]);
    let command = Calls::new([&["LEARN", "4"][..]]);
    let request = Request { id: RequestId(1_000), calls: command, is_read: false };
    cluster.request(one, request).unwrap();
    let learned = cluster.process(one).unwrap().raft().members_since();

    let is_member = |cluster: &Cluster<Node>| {
        let node = cluster.process(four).unwrap();
        let identity = node.cluster_identity().unwrap();
        assert!(!identity.was_member || identity.commit_index >= learned.0, "{identity:?}");
        identity.was_member
    };
    cluster.run_until(is_member).unwrap();
}

#[test]
fn restarted_node_discards_uncommitted_membership() {
    let mut cluster = cluster();
    let [one, two, _, _] = IDS;
    execute(&mut cluster, one, &["INCR", "n"]);

    cluster.partition(&[one]);
    // Append entries that no other node receives. The last is a membership change.
    let calls = std::iter::repeat_n(["INCR", "n"], 20).chain([["LEARN", "4"]]);
    for (id, call) in (1_000..).zip(calls) {
        let request = Request { id: RequestId(id), calls: Calls::new([&call[..]]), is_read: false };
        cluster.request(one, request).unwrap();
        cluster.run(Duration::from_millis(1)).unwrap();
    }

    let change = cluster.process(one).unwrap().raft().members_since();
    cluster.crash(one, usize::MAX).unwrap();
    execute(&mut cluster, two, &["GET", "n"]);
    cluster.restart(one).unwrap();
    assert!(cluster.process(one).unwrap().cluster_identity().unwrap().commit_index >= change.0);

    cluster.heal();
    cluster.run(Duration::from_secs(2)).unwrap();
    let node = cluster.process(one).unwrap();
    assert!(
        node.raft().commit_index() < change,
        "the commit index should be below the discarded change"
    );
    let identity = node.cluster_identity().unwrap();
    assert!(identity.members.len() == 3 && identity.leader.is_some(), "{identity:?}");
}
