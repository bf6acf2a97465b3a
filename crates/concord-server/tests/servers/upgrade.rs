//! Rolling restarts and upgrades of a cluster under client load.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::harness::{Client, SERVER, Stop, TIMEOUT, call, memory_dir, temp_dir};
use crate::hosts::Hosts;

const CLIENTS: usize = 64;
const NODES: u16 = 3;
/// The number of nodes with clients. The last node has none, so only its peers wait for its
/// responses.
const SERVING: u16 = 2;
/// The delay of messages between nodes, which ensures that some are always in flight.
const DELAY_MS: u64 = 40;

/// Pushes elements until it is stopped, and returns their number. If a connection closes without a
/// reply, the command was not executed, so the client retries on another node, as client libraries
/// do. An error reply is a failed request.
fn push(port: u16, client: usize, stop: &AtomicBool) -> usize {
    let mut node = client as u16 % SERVING;
    let mut connected = None;
    let mut pushed = 0;
    while !stop.load(Ordering::Relaxed) {
        let element = format!("{client}.{pushed}");
        let started = Instant::now();
        loop {
            let connection = connected.take().or_else(|| Client::connect(port + node));
            if let Some(mut connection) = connection
                && let Some(reply) = connection.call_lines(&["RPUSH", "list", &element])
            {
                assert!(reply[0].starts_with(':'), "{element}: {reply:?}");
                connected = Some(connection);
                break;
            }
            assert!(started.elapsed() < TIMEOUT, "{element}: no node accepts the push");
            node = (node + 1) % SERVING;
        }
        pushed += 1;
        // Spread the requests over time, so that some arrive while there is no leader.
        let pause_ms = (17 * client + 29 * pushed) % 100;
        std::thread::sleep(Duration::from_millis(pause_ms as u64));
    }
    pushed
}

/// Waits until the initial elections are over, because a deposed leader leaves requests without a
/// response.
fn wait_for_stable_leader(hosts: &Hosts) {
    let started = Instant::now();
    let mut agreed = Instant::now();
    while agreed.elapsed() < Duration::from_secs(1) {
        let leaders: Vec<_> = (0..hosts.nodes.len()).map(|it| hosts.leader(it)).collect();
        if leaders[0].is_none() || leaders.iter().any(|leader| *leader != leaders[0]) {
            agreed = Instant::now();
        }
        assert!(started.elapsed() < TIMEOUT, "no stable leader");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Makes a node the leader, because stopping a follower is the easy case.
fn transfer_leadership(hosts: &Hosts, node: usize) {
    let started = Instant::now();
    while hosts.leader(node) != Some(node) {
        let mut client = Client::connect(hosts.port).expect("a connection");
        client.call_lines(&["FAILOVER", "TO", &(node + 1).to_string()]);
        assert!(started.elapsed() < TIMEOUT, "node {} did not become the leader", node + 1);
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// `CONCORD_OLD` names an earlier binary, with which the nodes run before they are restarted.
#[test]
fn rolling_restart_fails_no_request() {
    let old = std::env::var_os("CONCORD_OLD").map_or(SERVER.into(), PathBuf::from);
    let dir = memory_dir();
    let mut hosts = Hosts::start_binary(&old, dir.path().to_owned(), NODES);
    for proxy in hosts.proxies.iter().flatten().flatten() {
        proxy.delay(DELAY_MS);
    }
    wait_for_stable_leader(&hosts);

    let (port, stop) = (hosts.port, AtomicBool::new(false));
    let pushed: usize = std::thread::scope(|scope| {
        let _stop = Stop(&stop);
        let client = |client| {
            let stop = &stop;
            scope.spawn(move || push(port, client, stop))
        };
        let clients: Vec<_> = (0..CLIENTS).map(client).collect();

        for node in 0..hosts.nodes.len() {
            std::thread::sleep(Duration::from_millis(700));
            transfer_leadership(&hosts, node);
            let started = Instant::now();
            assert_eq!(hosts.nodes[node].terminate(), Some(0));
            // The leadership transfer takes two message delays. The node must then keep handling
            // requests from its peers until they learn of the new leader, which takes two more,
            // plus 100 ms for a slower peer.
            let least = Duration::from_millis(4 * DELAY_MS + 80);
            assert!(started.elapsed() > least, "node {} exited too early", node + 1);
            hosts.nodes[node] = hosts.launch(SERVER.as_ref(), node);
            hosts.nodes[node].wait_for_line("connect with");
        }

        std::thread::sleep(Duration::from_millis(700));
        stop.store(true, Ordering::Relaxed);
        let clients = clients.into_iter();
        clients.map(|client| client.join().expect("no failure")).sum()
    });

    let mut client = Client::connect(port).expect("a connection");
    let list = client.call_lines(&["LRANGE", "list", "0", "-1"]);
    let list = list.expect("a reply");
    let elements = list.iter().skip(2).step_by(2);
    let distinct: BTreeSet<&String> = elements.clone().collect();
    assert_eq!(distinct.len(), elements.len(), "an element was pushed twice");
    assert_eq!(distinct.len(), pushed);
    assert!(pushed > 100, "{pushed} elements");
    println!("{pushed} elements");
}

/// Sets the next batch of keys, round-robin over the nodes. Retries each until it is acknowledged.
fn write(port: u16, keys: &mut Vec<String>) {
    for _ in 0..BATCH {
        let key = keys.len().to_string();
        let started = Instant::now();
        for attempt in keys.len().. {
            // One node may be down.
            let mut client = Client::connect(port + (attempt % usize::from(NODES)) as u16);
            let reply = client.as_mut().and_then(|client| client.call_lines(&["SET", &key, &key]));
            let reply = reply.map_or(String::new(), |lines| lines[0].clone());
            if reply == "+OK" {
                break;
            }
            // These errors are expected during an election.
            let is_retryable =
                ["", "-CLUSTERDOWN", "-UNKNOWN"].contains(&reply.split(' ').next().unwrap());
            assert!(is_retryable, "{key}: {reply}");
            assert!(started.elapsed() < TIMEOUT, "{key}: no node accepts the write");
        }
        keys.push(key);
    }
}

/// The number of keys per batch, which is enough to trigger a snapshot.
const BATCH: usize = 120;

/// The active cluster version at this node. The earliest releases report none.
fn cluster_version(port: u16) -> u32 {
    let info = Client::connect(port).and_then(|mut client| client.call_bulk(&["INFO", "raft"]));
    let info = info.unwrap_or_default();
    let mut lines = info.lines();
    lines.find_map(|line| line.strip_prefix("raft_rules:")?.trim().parse().ok()).unwrap_or(0)
}

/// The first cluster version in which a script may make [`LONG_SCRIPT`]'s calls.
const V5: u32 = 5;
const LONG_SCRIPT: &str = "for i = 1, 10000 do redis.call('INCR', 'calls') end return 1";

/// A client that is blocked on a list at the node with this port.
fn block(port: u16, key: &str) -> Client {
    let mut client = Client::connect(port).expect("a connection");
    client.send(&["BLPOP", key, "0"]).expect("a server");
    // Allow time for the log entry that registers the client. The test also passes without this.
    std::thread::sleep(Duration::from_millis(50));
    client
}

/// Serves a blocked client with a script at the node with this port.
fn serve(port: u16, mut blocked: Client, key: &str) {
    let push = ["EVAL", "return redis.call('RPUSH', KEYS[1], 'job')", "1", key];
    assert_eq!(call(port, &push), [":1"]);
    let reply: Vec<String> = (0..5).map_while(|_| blocked.line()).collect();
    assert_eq!([&reply[2], &reply[4]], [key, "job"], "{reply:?}");
}

/// Puts scripts and blocked clients at the end of the log, where the next restart replays them.
/// Returns the number of increments that took effect.
fn run_scripts(port: u16, version: u32) -> u64 {
    // Scripts and blocking pops are available in cluster version 4 and later.
    if version < V5 - 1 {
        return 0;
    }
    for node in 0..NODES {
        serve(port + (node + 1) % NODES, block(port + node, "jobs"), "jobs");
    }
    let reply = call(port, &["EVAL", LONG_SCRIPT, "0"]);
    assert_eq!(reply == [":1"], version >= V5, "{reply:?}");
    if version >= V5 { 10_000 } else { 0 }
}

/// Upgrades in every order, with a snapshot between any two steps. The first upgraded node is
/// downgraded, which its data directory rejects, and upgraded again.
#[test]
#[ignore = "needs the binary of an earlier release: see `cargo xtask compat --binary`"]
fn rolling_upgrade_keeps_data_in_any_order() {
    let old = std::env::var_os("CONCORD_OLD").expect("CONCORD_OLD names no earlier binary");
    let old = PathBuf::from(old);
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let mut hosts = Hosts::start_binary(&old, temp_dir("serve-upgrade-orders"), NODES);
        wait_for_stable_leader(&hosts);
        let (port, mut keys) = (hosts.port, Vec::new());
        write(port, &mut keys);
        let first = port + order[0] as u16;
        let old_version = cluster_version(first);
        let newest = <redis_machine::Node as transport::environment::Managed>::CLUSTER_VERSION;
        let (mut calls, mut blocked) = (0, None);

        for (step, node) in order.into_iter().enumerate() {
            calls += run_scripts(port, old_version);
            if step == 2 && old_version >= V5 - 1 {
                // This client is blocked while the new cluster version takes effect.
                blocked = Some(block(first, "later"));
            }
            assert_eq!(cluster_version(first), old_version, "{order:?}: node {node} is old");
            assert_eq!(hosts.nodes[node].terminate(), Some(0));
            hosts.nodes[node] = hosts.launch(SERVER.as_ref(), node);
            hosts.nodes[node].wait_for_line("connect with");
            write(port, &mut keys);

            if step == 1 {
                let downgraded = order[0];
                assert_eq!(hosts.nodes[downgraded].terminate(), Some(0));
                let mut earlier = hosts.launch(&old, downgraded);
                if old_version < newest {
                    assert_eq!(earlier.exit_code(), Some(2), "{order:?}");
                } else {
                    // With the same cluster version, it accepts the directory.
                    earlier.wait_for_line("connect with");
                    write(port, &mut keys);
                    assert_eq!(earlier.terminate(), Some(0), "{order:?}");
                }
                write(port, &mut keys);
                hosts.nodes[downgraded] = hosts.launch(SERVER.as_ref(), downgraded);
                hosts.nodes[downgraded].wait_for_line("connect with");
            }
        }

        let started = Instant::now();
        while cluster_version(first) < newest {
            assert!(
                started.elapsed() < TIMEOUT,
                "{order:?}: the cluster version is still the old one"
            );
            std::thread::sleep(Duration::from_millis(20));
        }
        if let Some(blocked) = blocked {
            serve(port, blocked, "later");
        }
        calls += run_scripts(port, newest);

        let all: Vec<&str> = ["MGET"].into_iter().chain(keys.iter().map(String::as_str)).collect();
        for node in 0..hosts.nodes.len() {
            transfer_leadership(&hosts, node);
            let mut client = Client::connect(port + node as u16).expect("a connection");
            let values = client.call_lines(&all).expect("a reply");
            let values = values.iter().skip(2).step_by(2);
            assert!(values.eq(&keys), "{order:?}: node {} has other keys", node + 1);
            assert_eq!(
                client.call_lines(&["GET", "calls"]).expect("a reply")[1],
                calls.to_string()
            );
            assert_eq!(client.call_lines(&["EXISTS", "jobs", "later"]).expect("a reply"), [":0"]);
            assert_eq!(cluster_version(port + node as u16), newest, "{order:?}: node {}", node + 1);
        }
        println!("{order:?}: {} keys", keys.len());
    }
}
