//! Log time: durations follow monotonic clocks, and Unix times the majority's wall clock.
//!
//! Each test has wrong wall clocks, or a node that was down while time passed.

use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use transport::cluster::Cluster;
use transport::{NodeId, Process, RequestId, Time};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
/// What a right wall clock shows when the cluster begins, in seconds.
const BEGIN: u64 = 1_700_000_000;
const DAY: u64 = 86_400;
const HOUR: Duration = Duration::from_secs(3_600);

/// The days by which the wall clock of each node is ahead.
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

/// A wall clock so many seconds after the beginning.
fn wall(seconds: u64, days: i64) -> Time {
    Time::from_millis((BEGIN + seconds).saturating_add_signed(days * DAY as i64) * 1_000)
}

fn node(cluster: &Cluster<Node>, id: NodeId) -> &Node {
    cluster.process(id).unwrap()
}

fn ask(cluster: &mut Cluster<Node>, id: NodeId, call: &[&str]) -> String {
    let is_read = call[0].ends_with("TTL") || call[0].ends_with("TIME") || call[0] == "GET";
    let request = Request { id: RequestId(7), calls: Calls::new([call]), is_read };
    cluster.take_events(id);
    cluster.request(id, request).unwrap();
    cluster.run(Duration::from_millis(20)).unwrap();
    answer(cluster, id)
}

fn answer(cluster: &mut Cluster<Node>, id: NodeId) -> String {
    let replies = cluster.take_events(id).into_iter().find_map(|event| match event {
        Event::Done { replies, .. } => Some(replies.to_vec()),
        _ => None,
    });
    String::from_utf8(replies.expect("an answer")).unwrap().trim_end().to_owned()
}

fn number(reply: &str) -> i64 {
    reply.strip_prefix(':').and_then(|number| number.parse().ok()).expect(reply)
}

fn lead(cluster: &mut Cluster<Node>, id: NodeId) {
    while node(cluster, id).raft().leader() != Some(id) {
        ask(cluster, id, &["FAILOVER", &id.0.to_string()]);
        cluster.run(Duration::from_millis(100)).unwrap();
    }
}

#[test]
fn a_lease_has_the_same_length_under_each_leader() {
    let mut cluster = cluster([0, 400, -400]);
    assert!(IDS.iter().all(|&id| node(&cluster, id).machine().rules().0 == Node::RULES));
    lead(&mut cluster, IDS[0]);
    ask(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "60000"]);
    for (leader, left) in [(IDS[1], 50_000), (IDS[2], 40_000), (IDS[0], 30_000)] {
        lead(&mut cluster, leader);
        let now = number(&ask(&mut cluster, IDS[0], &["PTTL", "lock"]));
        cluster.run(Duration::from_millis((now - left) as u64)).unwrap();
        let left_now = number(&ask(&mut cluster, IDS[0], &["PTTL", "lock"]));
        assert!((left - 100..=left).contains(&left_now), "{left_now} ms of {left}");
    }
    cluster.run(Duration::from_millis(29_000)).unwrap();
    assert_eq!(ask(&mut cluster, IDS[1], &["GET", "lock"]), "$2\r\nme");
    cluster.run(Duration::from_millis(1_500)).unwrap();
    assert_eq!(ask(&mut cluster, IDS[1], &["GET", "lock"]), "$-1");
}

// A node with a wrong clock led for a moment: every key with a deadline was gone, and later locks were never free.
#[test]
fn a_wrong_clock_that_led_for_a_moment_changes_nothing() {
    let mut cluster = cluster([0, 0, 400]);
    lead(&mut cluster, IDS[0]);
    ask(&mut cluster, IDS[0], &["SET", "session", "alive", "EX", "86400"]);
    lead(&mut cluster, IDS[2]);
    ask(&mut cluster, IDS[2], &["SET", "other", "x"]);
    assert_eq!(ask(&mut cluster, IDS[0], &["GET", "session"]), "$5\r\nalive");
    lead(&mut cluster, IDS[0]);
    let hour = (BEGIN + 3_600).to_string();
    ask(&mut cluster, IDS[0], &["SET", "until", "x", "EXAT", &hour]);
    assert_eq!(ask(&mut cluster, IDS[0], &["EXPIRETIME", "until"]), format!(":{hour}"));
    assert!((3_500..=3_600).contains(&number(&ask(&mut cluster, IDS[0], &["TTL", "until"]))));
    ask(&mut cluster, IDS[0], &["SET", "lock", "me", "NX", "EX", "2"]);
    cluster.run(Duration::from_secs(2)).unwrap();
    assert_eq!(ask(&mut cluster, IDS[0], &["GET", "lock"]), "$-1");
}

// `EXPIREAT` an hour ahead deleted its key at once while a node led whose clock was 400 days ahead.
#[test]
fn a_leader_with_an_odd_clock_keeps_times_of_the_day_right_and_hands_over() {
    let mut cluster = cluster([0, 0, 400]);
    lead(&mut cluster, IDS[2]);
    ask(&mut cluster, IDS[2], &["SET", "until", "x", "EXAT", &(BEGIN + 3_600).to_string()]);
    assert!((3_500..=3_600).contains(&number(&ask(&mut cluster, IDS[2], &["TTL", "until"]))));
    cluster.run(Duration::from_secs(2)).unwrap();
    assert!(node(&cluster, IDS[2]).raft().leader().is_some_and(|leader| leader != IDS[2]));
}

#[test]
fn a_node_that_missed_a_quiet_time_keeps_a_lease_ten_seconds_longer_at_most() {
    let mut cluster = cluster([0; 3]);
    lead(&mut cluster, IDS[0]);
    let commit = |cluster: &Cluster<Node>| node(cluster, IDS[0]).raft().commit().0;
    let before = commit(&cluster);
    cluster.run(Duration::from_secs(60)).unwrap();
    assert_eq!(commit(&cluster), before, "without deadlines the log rests");
    ask(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "3600000"]);
    cluster.run(Duration::from_secs(95)).unwrap();
    assert_eq!(commit(&cluster), before + 10, "an entry every ten seconds");
    // It applies the last entries again, and leads.
    cluster.crash(IDS[2], usize::MAX).unwrap();
    cluster.restart(IDS[2]).unwrap();
    cluster.run(Duration::from_millis(200)).unwrap();
    lead(&mut cluster, IDS[2]);
    let left = number(&ask(&mut cluster, IDS[2], &["PTTL", "lock"]));
    let exact = 3_600_000 - 95_000;
    assert!((exact - 1_000..exact + 10_000).contains(&left), "{left} ms left, {exact} are right");
}

#[test]
fn a_node_that_loaded_a_snapshot_goes_on_from_its_time() {
    let mut cluster = cluster([0, 0, -9]);
    lead(&mut cluster, IDS[0]);
    ask(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "3600000"]);
    cluster.crash(IDS[2], 0).unwrap();
    for _ in 0..300 {
        ask(&mut cluster, IDS[0], &["INCR", "n"]);
    }
    cluster.restart(IDS[2]).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(node(&cluster, IDS[2]).snapshots().1, 1);
    lead(&mut cluster, IDS[2]);
    let left = number(&ask(&mut cluster, IDS[2], &["PTTL", "lock"]));
    assert!((3_590_000..3_595_000).contains(&left), "{left} ms left");
}

#[test]
fn times_of_the_day_are_right_after_two_days_without_power() {
    let mut cluster = cluster([0; 3]);
    ask(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "3600000"]);
    for id in IDS {
        cluster.crash(id, usize::MAX).unwrap();
    }
    cluster.advance(Duration::from_secs(2 * DAY));
    IDS.into_iter().for_each(|id| cluster.restart(id).unwrap());
    // The first request of the new leader: it waits until the log knows what wall clocks show.
    let evening = BEGIN + 2 * DAY + 3_600;
    let calls = Calls::new([&["SET", "k", "v", "EXAT", &evening.to_string()][..]]);
    let request = Request { id: RequestId(7), calls, is_read: false };
    cluster.request(IDS[0], request).unwrap();
    cluster.run(Duration::from_secs(3)).unwrap();
    assert_eq!(answer(&mut cluster, IDS[0]), "+OK");
    let left = number(&ask(&mut cluster, IDS[1], &["TTL", "k"]));
    assert!((3_500..=3_600).contains(&left), "{left} s left");
    assert_eq!(ask(&mut cluster, IDS[2], &["EXPIRETIME", "k"]), format!(":{evening}"));
    let backup = node(&cluster, IDS[0]).machine().snapshot().next_requests().unwrap();
    let backup = String::from_utf8(backup).unwrap();
    assert!(
        backup.contains(&format!("PEXPIREAT\r\n$1\r\nk\r\n$13\r\n{evening}000\r\n")),
        "{backup}"
    );
    // A lease is late by the time without a leader.
    assert!(number(&ask(&mut cluster, IDS[0], &["PTTL", "lock"])) > 3_500_000);
}

#[test]
fn the_clock_of_a_busy_leader_goes_on() {
    let mut cluster = cluster([0; 3]);
    lead(&mut cluster, IDS[0]);
    ask(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "500"]);
    for id in 100..200 {
        let calls = Calls::new([&["INCR", "n"][..]]);
        cluster.request(IDS[0], Request { id: RequestId(id), calls, is_read: false }).unwrap();
        // Its entry is 10 ms old when it is applied.
        cluster.flush().unwrap();
        cluster.advance(Duration::from_millis(10));
        cluster.settle().unwrap();
    }
    assert_eq!(ask(&mut cluster, IDS[0], &["GET", "lock"]), "$-1");
}

#[test]
fn until_all_nodes_know_the_rules_the_log_has_the_time_of_wall_clocks() {
    let config = |id| NodeConfig::new(raft_core::Config::new(id, IDS).unwrap());
    let mut cluster = Cluster::<Node>::new(IDS, config);
    IDS.into_iter().for_each(|id| cluster.set_wall(id, wall(0, 0)));
    let mut cluster = cluster.start().unwrap();
    cluster.crash(IDS[2], 0).unwrap();
    cluster.run(Duration::from_secs(3)).unwrap();
    ask(&mut cluster, IDS[0], &["SET", "lock", "me", "PX", "3600000"]);
    let machine = node(&cluster, IDS[0]).machine();
    assert_eq!((machine.rules().0, machine.time_ms() / 10_000), (0, BEGIN / 10));
    // Then the time of the log goes on from there.
    cluster.restart(IDS[2]).unwrap();
    cluster.run(Duration::from_secs(3)).unwrap();
    IDS.into_iter().for_each(|id| cluster.set_wall(id, wall(0, 9)));
    let left = number(&ask(&mut cluster, IDS[1], &["PTTL", "lock"]));
    assert!(left > HOUR.as_millis() as i64 - 10_000, "{left} ms left");
    assert_eq!(node(&cluster, IDS[0]).machine().rules().0, Node::RULES);
}
