//! Log time: durations follow monotonic clocks, and Unix times the majority's wall clock.
//!
//! The tests use skewed wall clocks, or nodes that were down while time passed.

use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use transport::cluster::Cluster;
use transport::environment::Managed;
use transport::{NodeId, RequestId, Time};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
/// The correct Unix time at which the cluster starts, in seconds.
const BEGIN: u64 = 1_700_000_000;
const DAY: u64 = 86_400;
const HOUR: Duration = Duration::from_secs(3_600);

/// Starts a cluster in which each node's wall clock is ahead by the given number of days.
fn cluster(days: [i64; 3]) -> Cluster<Node> {
    let config = |id| {
        let raft = raft_core::Config::new(id, IDS).unwrap().kept_bytes_max(1_000);
        // The entries of comparisons would advance log time, too.
        NodeConfig::new(raft).snapshots(100, 1 << 20).comparison_interval(Duration::ZERO)
    };
    let mut cluster = Cluster::<Node>::new(IDS, config);
    for (id, days) in IDS.into_iter().zip(days) {
        cluster.set_wall(id, wall(0, days));
    }
    let mut cluster = cluster.start().unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    cluster
}

/// The wall-clock time `seconds` after the start, skewed by `days`.
fn wall(seconds: u64, days: i64) -> Time {
    Time::from_millis((BEGIN + seconds).saturating_add_signed(days * DAY as i64) * 1_000)
}

fn node(cluster: &Cluster<Node>, id: NodeId) -> &Node {
    cluster.process(id).unwrap()
}

fn execute(cluster: &mut Cluster<Node>, id: NodeId, call: &[&str]) -> String {
    let is_read = call[0].ends_with("TTL") || call[0].ends_with("TIME") || call[0] == "GET";
    let request = Request { id: RequestId(7), calls: Calls::new([call]), is_read };
    cluster.take_events(id);
    cluster.request(id, request).unwrap();
    cluster.run(Duration::from_millis(20)).unwrap();
    take_reply(cluster, id)
}

fn take_reply(cluster: &mut Cluster<Node>, id: NodeId) -> String {
    let replies = cluster.take_events(id).into_iter().find_map(|event| match event {
        Event::Done { replies, .. } => Some(replies.to_vec()),
        _ => None,
    });
    String::from_utf8(replies.expect("request should have completed"))
        .unwrap()
        .trim_end()
        .to_owned()
}

fn number(reply: &str) -> i64 {
    reply.strip_prefix(':').and_then(|number| number.parse().ok()).expect(reply)
}

fn make_leader(cluster: &mut Cluster<Node>, id: NodeId) {
    while node(cluster, id).raft().leader() != Some(id) {
        execute(cluster, id, &["FAILOVER", &id.0.to_string()]);
        cluster.run(Duration::from_millis(100)).unwrap();
    }
}

#[test]
fn ttl_is_stable_across_skewed_leaders() {
    let mut cluster = cluster([0, 400, -400]);
    assert!(
        IDS.iter()
            .all(|&id| node(&cluster, id).machine().cluster_version() == Node::CLUSTER_VERSION)
    );
    make_leader(&mut cluster, IDS[0]);
    execute(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "60000"]);

    for (leader, left) in [(IDS[1], 50_000), (IDS[2], 40_000), (IDS[0], 30_000)] {
        make_leader(&mut cluster, leader);
        let now = number(&execute(&mut cluster, IDS[0], &["PTTL", "lock"]));
        cluster.run(Duration::from_millis((now - left) as u64)).unwrap();
        let left_now = number(&execute(&mut cluster, IDS[0], &["PTTL", "lock"]));
        assert!((left - 100..=left).contains(&left_now), "{left_now} ms of {left}");
    }

    cluster.run(Duration::from_millis(29_000)).unwrap();
    assert_eq!(execute(&mut cluster, IDS[1], &["GET", "lock"]), "$2\r\nme");
    cluster.run(Duration::from_millis(1_500)).unwrap();
    assert_eq!(execute(&mut cluster, IDS[1], &["GET", "lock"]), "$-1");
}

// Regression test: after a node with a skewed clock was briefly the leader, all keys with a TTL
// expired, and later locks never did.
#[test]
fn brief_skewed_leader_does_not_affect_expiry() {
    let mut cluster = cluster([0, 0, 400]);
    make_leader(&mut cluster, IDS[0]);
    execute(&mut cluster, IDS[0], &["SET", "session", "alive", "EX", "86400"]);

    make_leader(&mut cluster, IDS[2]);
    execute(&mut cluster, IDS[2], &["SET", "other", "x"]);
    assert_eq!(execute(&mut cluster, IDS[0], &["GET", "session"]), "$5\r\nalive");

    make_leader(&mut cluster, IDS[0]);
    let hour = (BEGIN + 3_600).to_string();
    execute(&mut cluster, IDS[0], &["SET", "until", "x", "EXAT", &hour]);
    assert_eq!(execute(&mut cluster, IDS[0], &["EXPIRETIME", "until"]), format!(":{hour}"));
    assert!((3_500..=3_600).contains(&number(&execute(&mut cluster, IDS[0], &["TTL", "until"]))));

    execute(&mut cluster, IDS[0], &["SET", "lock", "me", "NX", "EX", "2"]);
    cluster.run(Duration::from_secs(2)).unwrap();
    assert_eq!(execute(&mut cluster, IDS[0], &["GET", "lock"]), "$-1");
}

// Regression test: under a leader whose clock was 400 days ahead, an `EXPIREAT` one hour ahead
// deleted its key immediately.
#[test]
fn skewed_leader_uses_majority_clock_and_resigns() {
    let mut cluster = cluster([0, 0, 400]);
    make_leader(&mut cluster, IDS[2]);
    execute(&mut cluster, IDS[2], &["SET", "until", "x", "EXAT", &(BEGIN + 3_600).to_string()]);
    assert!((3_500..=3_600).contains(&number(&execute(&mut cluster, IDS[2], &["TTL", "until"]))));
    cluster.run(Duration::from_secs(2)).unwrap();
    assert!(node(&cluster, IDS[2]).raft().leader().is_some_and(|leader| leader != IDS[2]));
}

#[test]
fn restart_extends_ttl_by_ten_seconds_at_most() {
    let mut cluster = cluster([0; 3]);
    make_leader(&mut cluster, IDS[0]);
    let commit = |cluster: &Cluster<Node>| node(cluster, IDS[0]).raft().commit_index().0;
    let before = commit(&cluster);
    cluster.run(Duration::from_secs(60)).unwrap();
    assert_eq!(commit(&cluster), before, "an idle log should not grow without deadlines");

    execute(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "3600000"]);
    cluster.run(Duration::from_secs(95)).unwrap();
    assert_eq!(commit(&cluster), before + 10, "an entry every ten seconds");

    // The restarted node replays the last entries, and then becomes the leader.
    cluster.crash(IDS[2], usize::MAX).unwrap();
    cluster.restart(IDS[2]).unwrap();
    cluster.run(Duration::from_millis(200)).unwrap();
    make_leader(&mut cluster, IDS[2]);
    let left = number(&execute(&mut cluster, IDS[2], &["PTTL", "lock"]));
    let exact = 3_600_000 - 95_000;
    assert!((exact - 1_000..exact + 10_000).contains(&left), "{left} ms left, expected {exact}");
}

#[test]
fn log_time_resumes_from_snapshot() {
    let mut cluster = cluster([0, 0, -9]);
    make_leader(&mut cluster, IDS[0]);
    execute(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "3600000"]);

    cluster.crash(IDS[2], 0).unwrap();
    for _ in 0..300 {
        execute(&mut cluster, IDS[0], &["INCR", "n"]);
    }
    cluster.restart(IDS[2]).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(node(&cluster, IDS[2]).snapshots().1, 1);

    make_leader(&mut cluster, IDS[2]);
    let left = number(&execute(&mut cluster, IDS[2], &["PTTL", "lock"]));
    assert!((3_590_000..3_595_000).contains(&left), "{left} ms left");
}

#[test]
fn unix_times_are_correct_after_outage() {
    let mut cluster = cluster([0; 3]);
    execute(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "3600000"]);
    for id in IDS {
        cluster.crash(id, usize::MAX).unwrap();
    }
    cluster.advance(Duration::from_secs(2 * DAY));
    IDS.into_iter().for_each(|id| cluster.restart(id).unwrap());

    // The new leader holds its first request until the log has the current wall-clock offset.
    let deadline = BEGIN + 2 * DAY + 3_600;
    let calls = Calls::new([&["SET", "k", "v", "EXAT", &deadline.to_string()][..]]);
    let request = Request { id: RequestId(7), calls, is_read: false };
    cluster.request(IDS[0], request).unwrap();
    cluster.run(Duration::from_secs(3)).unwrap();
    assert_eq!(take_reply(&mut cluster, IDS[0]), "+OK");

    let left = number(&execute(&mut cluster, IDS[1], &["TTL", "k"]));
    assert!((3_500..=3_600).contains(&left), "{left} s left");
    assert_eq!(execute(&mut cluster, IDS[2], &["EXPIRETIME", "k"]), format!(":{deadline}"));

    let backup = node(&cluster, IDS[0]).machine().snapshot().next_requests().unwrap();
    let backup = String::from_utf8(backup).unwrap();
    assert!(
        backup.contains(&format!("PEXPIREAT\r\n$1\r\nk\r\n$13\r\n{deadline}000\r\n")),
        "{backup}"
    );

    // A relative TTL is extended by the time without a leader.
    assert!(number(&execute(&mut cluster, IDS[0], &["PTTL", "lock"])) > 3_500_000);
}

#[test]
fn log_time_advances_under_load() {
    let mut cluster = cluster([0; 3]);
    make_leader(&mut cluster, IDS[0]);
    execute(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "500"]);
    for id in 100..200 {
        let calls = Calls::new([&["INCR", "n"][..]]);
        cluster.request(IDS[0], Request { id: RequestId(id), calls, is_read: false }).unwrap();
        // Each entry is 10 ms old when it is applied.
        cluster.flush().unwrap();
        cluster.advance(Duration::from_millis(10));
        cluster.settle().unwrap();
    }
    assert_eq!(execute(&mut cluster, IDS[0], &["GET", "lock"]), "$-1");
}

#[test]
fn log_time_begins_at_wall_clock() {
    let config = |id| NodeConfig::new(raft_core::Config::new(id, IDS).unwrap());
    let mut cluster = Cluster::<Node>::new(IDS, config);
    IDS.into_iter().for_each(|id| cluster.set_wall(id, wall(0, 0)));
    let mut cluster = cluster.start().unwrap();
    cluster.crash(IDS[2], 0).unwrap();
    cluster.run(Duration::from_secs(3)).unwrap();

    execute(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "3600000"]);
    let machine = node(&cluster, IDS[0]).machine();
    assert_eq!(
        (machine.cluster_version(), machine.time_ms() / 10_000),
        (Node::CLUSTER_VERSION, BEGIN / 10)
    );

    // From there on, wall clocks have no effect on it.
    cluster.restart(IDS[2]).unwrap();
    cluster.run(Duration::from_secs(3)).unwrap();
    IDS.into_iter().for_each(|id| cluster.set_wall(id, wall(0, 9)));
    let left = number(&execute(&mut cluster, IDS[1], &["PTTL", "lock"]));
    assert!(left > HOUR.as_millis() as i64 - 10_000, "{left} ms left");
}

// `SUBSCRIBE` and backups begin with this read, which the log cannot execute.
#[test]
fn position_is_read_while_key_is_due() {
    let mut cluster = cluster([0; 3]);
    execute(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "30"]);
    cluster.advance(Duration::from_millis(20));

    let applied = node(&cluster, IDS[0]).machine().applied();
    let leader = node(&cluster, IDS[0]).raft().leader().unwrap();
    let calls = Calls::new([&["POSITION"][..]]);
    cluster.request(leader, Request { id: RequestId(8), calls, is_read: true }).unwrap();
    cluster.run(Duration::from_millis(20)).unwrap();
    assert!(number(&take_reply(&mut cluster, leader)) >= applied.0 as i64);
}

#[test]
fn ttl_falls_between_periodic_entries() {
    let mut cluster = cluster([0; 3]);
    execute(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "60000"]);
    cluster.run(Duration::from_millis(500)).unwrap();
    let left = number(&execute(&mut cluster, IDS[0], &["PTTL", "lock"]));
    assert!((59_400..=59_500).contains(&left), "{left} ms");
}
