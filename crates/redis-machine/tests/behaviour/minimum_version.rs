//! The minimum cluster version: a majority puts it in force with one entry, before any request, in
//! a new cluster and on the log of any earlier version.

use std::time::Duration;

use raft_core::{Batch, Index, Record, Term};
use redis_machine::{Calls, Command, Event, Node, NodeConfig, Request};
use transport::cluster::Cluster;
use transport::{FinalEvent, NodeId, RequestId, Time};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
/// The member that is down at the start.
const ABSENT: NodeId = IDS[2];
const MINIMUM: u32 = 9;

/// The timestamp of the old entries, and the outage between them and the start.
const OLD_MS: u64 = 1_700_000_000_000;
const OUTAGE_MS: u64 = 100_000;
const HOUR_MS: u64 = 3_600_000;

/// Starts three members with a log of these entries, and stops one at once.
fn majority(old_entries: &[&[&str]]) -> Cluster<Node> {
    let mut records = Vec::new();
    let commands =
        old_entries.iter().map(|&call| Command { time_ms: OLD_MS, calls: Calls::new([call]) });
    if let Some(batch) = Batch::commands(Term(1), Index(1), commands) {
        records = vec![Record::Ballot { term: Term(1), vote: None }, Record::Append(batch)];
    }

    let config = |id| NodeConfig::new(raft_core::Config::new(id, IDS).unwrap());
    let mut cluster = Cluster::<Node>::new(IDS, config);
    for id in IDS {
        cluster.set_wall(id, Time::from_millis(OLD_MS + OUTAGE_MS));
        cluster.replace_disk(id, records.clone()).unwrap();
    }
    let mut cluster = cluster.start().unwrap();
    cluster.crash(ABSENT, 0).unwrap();
    cluster
}

fn execute(cluster: &mut Cluster<Node>, node: NodeId, call: &[&str], is_read: bool) -> String {
    let id = RequestId(7);
    cluster.take_events(node);
    cluster.request(node, Request { id, calls: Calls::new([call]), is_read }).unwrap();

    let is_end = |event: &Event| event.ends() == Some(id);
    cluster.run_until(|cluster| cluster.events(node).iter().any(is_end)).unwrap();
    match cluster.take_events(node).into_iter().find(is_end) {
        Some(Event::Done { replies, .. }) => String::from_utf8_lossy(&replies).trim_end().into(),
        event => panic!("{call:?} at {node}: {event:?}"),
    }
}

fn left_ms(cluster: &mut Cluster<Node>, key: &str) -> u64 {
    execute(cluster, IDS[0], &["PTTL", key], true)[1..].parse().unwrap()
}

/// The versions that the entries of a node's log activate.
fn activated(node: &Node) -> Vec<u32> {
    let log = node.raft().log();
    let commands = (1..=log.last().index.0).filter_map(|index| log.command(Index(index))?);
    let calls = commands.flat_map(|command| command.calls.iter());
    let versions = calls.filter(|call| call[0] == b"RULES");
    versions.map(|call| str::from_utf8(call[1]).unwrap().parse().unwrap()).collect()
}

#[test]
fn majority_of_new_cluster_has_all_commands() {
    let cases: [(&[&str], bool, &str); 7] = [
        (&["HSET", "hash", "field", "value"], false, ":1"),
        (&["EVAL", "return server.call('incr', 'n')", "0"], false, ":1"),
        (&["PUBLISH", "channel", "text"], false, ":0"),
        (&["SETTINGS", "script-max-steps", "5000"], false, "+OK"),
        (&["MEET", "store-4:6379", "store-4:7379"], false, ":4"),
        (&["HLEN", "hash"], true, ":0"),
        (&["SETTINGS"], true, "+maxmemory=0 "),
    ];

    // Each request arrives before the first election. Either node may win that.
    for (call, is_read, expected) in cases {
        for node in [IDS[0], IDS[1]] {
            let mut cluster = majority(&[]);
            let reply = execute(&mut cluster, node, call, is_read);
            assert!(reply.starts_with(expected), "{call:?} at {node}: {reply}");

            let leader = cluster.running(node).unwrap().raft().leader().unwrap();
            assert_eq!(activated(cluster.running(leader).unwrap()), [MINIMUM]);
        }
    }
}

#[test]
fn late_member_has_all_commands() {
    let mut cluster = majority(&[]);
    assert_eq!(execute(&mut cluster, IDS[0], &["HSET", "hash", "a", "1"], false), ":1");
    cluster.run(Duration::from_secs(5)).unwrap();

    cluster.restart(ABSENT).unwrap();
    assert_eq!(execute(&mut cluster, ABSENT, &["HLEN", "hash"], true), ":1");
    assert_eq!(execute(&mut cluster, ABSENT, &["HSET", "hash", "b", "2"], false), ":1");
}

#[test]
fn any_old_log_reaches_minimum_with_one_entry() {
    let in_an_hour = (OLD_MS + HOUR_MS).to_string();
    for version in 0..MINIMUM {
        let number = version.to_string();
        let activation: &[&str] =
            if version == 0 { &["DBSIZE"] } else { &["RULES", &number, "77"] };
        let mut cluster = majority(&[
            activation,
            &["SET", "relative", "v", "PX", &HOUR_MS.to_string()],
            &["SET", "absolute", "v", "PXAT", &in_an_hour],
            &["HSET", "hash", "old", "1"],
            &["MEET", "10.0.0.4:6379", "10.0.0.4:7379", "3"],
        ]);

        // The old `HSET` keeps its result, which is an error before version 3.
        let added = if version < 3 { ":2" } else { ":1" };
        let set = ["HSET", "hash", "old", "1", "new", "2"];
        assert_eq!(execute(&mut cluster, IDS[0], &set, false), added, "version {version}");
        let meet = ["MEET", "store-5:6379", "store-5:7379"];
        assert_eq!(execute(&mut cluster, IDS[1], &meet, false), ":5", "version {version}");

        // An outage counts for every deadline before version 2, and for Unix times from 5 on.
        for (key, counts_outage) in
            [("relative", version < 2), ("absolute", !(2..5).contains(&version))]
        {
            let expected_ms = if counts_outage { HOUR_MS - OUTAGE_MS } else { HOUR_MS };
            let left_ms = left_ms(&mut cluster, key);
            assert!(expected_ms.abs_diff(left_ms) < 2_000, "version {version}: {key}, {left_ms}");
        }

        // The log's wall clock is correct from the first request on.
        execute(&mut cluster, IDS[0], &["SET", "new", "v", "PXAT", &in_an_hour], false);
        let left_ms = left_ms(&mut cluster, "new");
        assert!((HOUR_MS - OUTAGE_MS).abs_diff(left_ms) < 2_000, "version {version}: {left_ms}");

        cluster.restart(ABSENT).unwrap();
        cluster.run(Duration::from_secs(1)).unwrap();
        let [first, .., late] = IDS.map(|id| cluster.running(id).unwrap());
        assert_eq!(first.machine(), late.machine(), "version {version}");

        let expected = if version == 0 { vec![MINIMUM] } else { vec![version, MINIMUM] };
        assert_eq!(activated(first), expected);
        let cluster_id = first.machine().cluster_id().expect("a cluster ID").get();
        assert_eq!(cluster_id == 77, version > 0, "an existing cluster ID is kept");
    }
}
