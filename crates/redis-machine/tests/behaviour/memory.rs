//! The memory limit and eviction.

use std::time::Duration;

use redis_machine::{Calls, Event, Eviction, Node, NodeConfig, Request};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

use crate::store::Store;

const OOM: &str = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";
const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// A store that is over its limit until the key `large` is deleted.
fn full() -> Store {
    let mut store = Store::new();
    store.pipeline(&[&["SET", "lock", "me"], &["SET", "large", &"x".repeat(10_000)]]);
    store.configure("maxmemory", "5000");
    store
}

#[test]
fn oom_rejects_only_growing_pipeline_commands() {
    let set: &[&str] = &["SET", "k", "v"];
    let replies = full().pipeline(&[&["GET", "lock"], set, &["DEL", "large"], set]);
    assert_eq!(replies, format!("$2\r\nme\r\n{OOM}:1\r\n+OK\r\n"));
}

#[test]
fn oom_aborts_whole_transaction() {
    let mut store = full();
    let discarded = format!("-EXECABORT Transaction discarded because of: {}", &OOM[1..]);
    let exec: &[&str] = &["EXEC", "2"];
    for second in [
        &["SET", "k", "v"][..],
        &["EVAL", "#!lua\nreturn 1", "0"],
        &["EVAL", "redis.call('set', 'k', 'v')", "0"],
    ] {
        assert_eq!(store.pipeline(&[exec, &["DEL", "lock"], second]), discarded, "{second:?}");
    }
    let release: &[&str] = &["EVAL", "return redis.call('del', 'lock')", "0"];
    assert_eq!(store.pipeline(&[exec, &["EXISTS", "k"], release]), "*2\r\n:0\r\n:1\r\n");
}

/// Writes sixty keys of 20 KB each in one entry, under a limit of 100 KB. Also returns the number
/// of `OOM` errors.
fn flood(policy: &str) -> (Store, usize) {
    let mut store = Store::new();
    store.text(&["SETTINGS", "maxmemory", "100k", "maxmemory-policy", policy]);
    let keys: Vec<String> = (0..60).map(|key| key.to_string()).collect();
    let calls =
        keys.iter().flat_map(|key| [vec!["SETBIT", key, "80000", "1"], vec!["EXPIRE", key, "9"]]);
    let calls: Vec<Vec<&str>> = calls.collect();
    let replies = store.pipeline(&calls.iter().map(Vec::as_slice).collect::<Vec<_>>());
    (store, replies.matches(OOM).count())
}

#[test]
fn pipeline_cannot_bypass_limit() {
    for policy in Eviction::names() {
        let (store, rejected) = flood(policy);
        assert_eq!(rejected, if policy == "noeviction" { 55 } else { 0 }, "{policy}");
        assert_eq!(store.machine.keys_len(), 5, "{policy}");
    }
}

#[test]
fn snapshot_preserves_weight_and_eviction_order() {
    let (mut store, _) = flood("allkeys-random");
    store.pipeline(&[
        &["SET", "text", "x"],
        &["APPEND", "text", "changed in place"],
        &["XADD", "stream", "1-1", "a", "b"],
        &["XADD", "stream", "MAXLEN", "1", "2-1", "another", "shape"],
        &["XGROUP", "CREATE", "stream", "group", "0"],
        &["XREADGROUP", "GROUP", "group", "me", "STREAMS", "stream", ">"],
        &[
            "EVAL",
            "for i = 1, 200 do redis.call('zadd', 'z', i, i) redis.call('sadd', 's', i) end",
            "0",
        ],
        &["ZREMRANGEBYRANK", "z", "1", "-1"],
    ]);

    let mut restarted = Store { machine: store.machine.clone(), ..store };
    restarted.restart();
    // The weight affects results, so changing it requires a new cluster version.
    assert_eq!([store.machine.weight_bytes(), restarted.machine.weight_bytes()], [91_021; 2]);

    for store in [&mut store, &mut restarted] {
        store.configure("maxmemory", "50k");
        store.text(&["SET", "k", "v"]);
    }
    assert!(store.machine == restarted.machine);
}

// Regression test: `PERSIST` returned 1 after the leader had chosen the key, and the key was still
// evicted.
#[test]
fn modified_candidate_is_not_evicted() {
    let mut store = Store::new();
    let value = "x".repeat(1_000);
    for key in ["persisted", "written", "idle", "spare"] {
        store.text(&["SET", key, &value, "EX", "100"]);
    }
    let chosen_at = store.index.to_string();
    store.pipeline(&[&["PERSIST", "persisted"], &["APPEND", "written", "x"]]);
    store.text(&["SETTINGS", "maxmemory", "8000", "maxmemory-policy", "volatile-lru"]);

    let candidates = ["CANDIDATES", &chosen_at, "0", "persisted", "written", "idle", "spare"];
    assert_eq!(store.pipeline(&[&candidates, &["SET", "k", "v"]]), "+OK\r\n");
    assert_eq!(store.text(&["EXISTS", "persisted", "written", "spare"]), ":3\r\n");
    assert_eq!(store.text(&["EXISTS", "idle"]), ":0\r\n");
}

fn cluster(options: impl Fn(NodeConfig) -> NodeConfig + 'static) -> Cluster<Node> {
    let config = move |id| options(NodeConfig::new(raft_core::Config::new(id, IDS).unwrap()));
    let mut cluster = Cluster::<Node>::new(IDS, config).start().unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    cluster
}

fn execute(cluster: &mut Cluster<Node>, call: &[&str]) -> String {
    let request = Request { id: RequestId(7), calls: Calls::new([call]), is_read: false };
    cluster.request(IDS[0], request).unwrap();
    cluster.run(Duration::from_millis(20)).unwrap();
    let replies = cluster.take_events(IDS[0]).into_iter().find_map(|event| match event {
        Event::Done { replies, .. } => Some(replies.to_vec()),
        _ => None,
    });
    String::from_utf8(replies.expect("a reply")).unwrap()
}

#[test]
fn leader_limit_applies_until_config_set() {
    let mut cluster = cluster(|config| config.memory_max(1_000));
    let value = "x".repeat(1_000);
    let set = ["SET", "k", &value];
    assert_eq!([execute(&mut cluster, &set), execute(&mut cluster, &set)], ["+OK\r\n", OOM]);
    let last = |cluster: &Cluster<Node>| cluster.process(IDS[0]).unwrap().raft().log().last().index;
    let before = last(&cluster);
    assert_eq!(execute(&mut cluster, &set), OOM);
    assert_eq!(last(&cluster), before, "a rejected write must not be logged");
    assert!(execute(&mut cluster, &["EVAL", "redis.call('set', 'k', 1)", "0"]).starts_with("-OOM"));

    execute(&mut cluster, &["SETTINGS", "maxmemory", "0"]);
    assert_eq!(execute(&mut cluster, &set), "+OK\r\n");
}

#[test]
fn default_limit_is_that_of_leader() {
    let config = |id: NodeId| {
        let raft = raft_core::Config::new(id, IDS).unwrap();
        NodeConfig::new(raft).default_memory_max(1_000 * id.0 as usize)
    };
    let mut cluster = Cluster::<Node>::new(IDS, config).start().unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    for id in IDS {
        execute(&mut cluster, &["FAILOVER", &id.0.to_string()]);
        cluster.run(Duration::from_secs(2)).unwrap();
        execute(&mut cluster, &["SET", "k", "v"]);
        let machines = IDS.map(|id| cluster.process(id).unwrap().machine());
        let limits = machines.map(|machine| machine.settings().memory_in_force().bytes_max);
        assert_eq!(limits, [1_000 * id.0 as usize; 3]);
    }
}

#[test]
fn any_node_reports_limit_of_leader() {
    let config = |id: NodeId| {
        let raft = raft_core::Config::new(id, IDS).unwrap();
        NodeConfig::new(raft).memory_max(1_000 * id.0 as usize)
    };
    let mut cluster = Cluster::<Node>::new(IDS, config).start().unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    for id in IDS {
        execute(&mut cluster, &["FAILOVER", &id.0.to_string()]);
        cluster.run(Duration::from_secs(2)).unwrap();

        // The first request records the limit, and the second is a read.
        for _ in 0..2 {
            let report = execute(&mut cluster, &["SETTINGS"]);
            assert!(report.starts_with(&format!("+maxmemory={}000 ", id.0)), "{report}");
        }
    }
}

#[test]
fn option_and_config_set_override_default_limit() {
    let value = "x".repeat(1_000);
    let set = ["SET", "k", &value];
    let mut unlimited = cluster(|config| config.default_memory_max(1_000).memory_max(0));
    assert_eq!([execute(&mut unlimited, &set), execute(&mut unlimited, &set)], ["+OK\r\n"; 2]);

    let mut cluster = cluster(|config| config.default_memory_max(1_000));
    assert_eq!([execute(&mut cluster, &set), execute(&mut cluster, &set)], ["+OK\r\n", OOM]);
    execute(&mut cluster, &["SETTINGS", "maxmemory", "0"]);
    assert_eq!(execute(&mut cluster, &set), "+OK\r\n");
}

#[test]
fn only_new_cluster_has_default_limit() {
    let has_default = |mut store: Store| {
        store.text(&["RULES", "9", "1"]);
        store.restart();
        store.text(&["SETTINGS"]).contains("default-limit")
    };
    assert!(has_default(Store::with_version(0)));
    assert!(!has_default(Store::with_version(8)));

    let mut oldest = Store::with_version(0);
    oldest.text(&["SET", "k", "v"]);
    assert!(!has_default(oldest));
}

#[test]
fn script_reads_refresh_lru_order() {
    let mut cluster = cluster(|config| config.memory_max(200_000).eviction(Eviction::AllLru));
    let value = "x".repeat(1_000);
    let count =
        "local n = 0 for i = 1, 10 do n = n + redis.call('exists', 'key' .. i) end return n";
    for key in 1..=300 {
        assert_eq!(execute(&mut cluster, &["SET", &format!("key{key}"), &value]), "+OK\r\n");
        if key % 10 == 0 {
            assert_eq!(execute(&mut cluster, &["EVAL", count, "0"]), ":10\r\n", "after {key} keys");
        }
    }
    let machines = IDS.map(|id| cluster.process(id).unwrap().machine());
    assert!(machines.iter().all(|machine| (90..100).contains(&machine.keys_len())));
}

#[test]
fn large_writes_evict_enough_small_keys() {
    let mut cluster = cluster(|config| config.eviction(Eviction::AllLru));
    let fill = "for i = 1, 12000 do redis.call('set', i, 1) end";
    execute(&mut cluster, &["EVAL", fill, "0"]);
    let weight =
        |cluster: &Cluster<Node>| cluster.process(IDS[0]).unwrap().machine().weight_bytes();
    let limit = weight(&cluster);
    execute(&mut cluster, &["SETTINGS", "maxmemory", &limit.to_string()]);
    let value = "x".repeat(limit / 3);
    for key in ["a", "b", "c", "d"] {
        assert_eq!(execute(&mut cluster, &["SET", key, &value]), "+OK\r\n");
        assert!(weight(&cluster) <= limit + 2 * value.len() + 1_000, "{key}");
    }
}
