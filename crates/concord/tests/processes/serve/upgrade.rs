//! A cluster that is restarted node by node, as for an upgrade, while clients go on.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::clients::Stop;
use super::hosts::Hosts;
use super::lost::ask;
use super::{Client, PATIENCE, SERVER};
use crate::common::folder;

const CLIENTS: usize = 64;
const NODES: u16 = 3;
/// The first nodes have clients. The last one has none, so that only its peers wait for its answers.
const SERVING: u16 = 2;
/// How long a message between two nodes takes, so that some are always on their way.
const DELAY_MS: u64 = 40;

/// Pushes elements until it is stopped; returns how many. A connection that ends without a reply has not executed the
/// command, so the client gives it to another node, as client libraries do. An error reply is a failed request.
fn push(port: u16, client: usize, stop: &AtomicBool) -> usize {
    let mut node = client as u16 % SERVING;
    let mut connected = None;
    let mut pushed = 0;
    while !stop.load(Ordering::Relaxed) {
        let element = format!("{client}.{pushed}");
        let begin = Instant::now();
        loop {
            let connection = connected.take().or_else(|| Client::connect(port + node));
            if let Some(mut connection) = connection
                && let Some(reply) = connection.call_lines(&["RPUSH", "list", &element])
            {
                assert!(reply[0].starts_with(':'), "{element}: {reply:?}");
                connected = Some(connection);
                break;
            }
            assert!(begin.elapsed() < PATIENCE, "{element}: no node takes it");
            node = (node + 1) % SERVING;
        }
        pushed += 1;
        // Requests begin at any time, also while no node leads.
        let pause_ms = (17 * client + 29 * pushed) % 100;
        std::thread::sleep(Duration::from_millis(pause_ms as u64));
    }
    pushed
}

/// Waits for the end of the first elections: a leader that is lost to another candidate answers nothing.
fn settle(hosts: &Hosts) {
    let begin = Instant::now();
    let mut agreed = Instant::now();
    while agreed.elapsed() < Duration::from_secs(1) {
        let leaders: Vec<_> = (0..hosts.nodes.len()).map(|it| hosts.leader(it)).collect();
        if leaders[0].is_none() || leaders.iter().any(|leader| *leader != leaders[0]) {
            agreed = Instant::now();
        }
        assert!(begin.elapsed() < PATIENCE, "no leader stays");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Makes a node the leader, because the end of another one is easy.
fn lead(hosts: &Hosts, node: usize) {
    let begin = Instant::now();
    while hosts.leader(node) != Some(node) {
        let mut client = Client::connect(hosts.port).expect("a connection");
        client.call_lines(&["FAILOVER", "TO", &(node + 1).to_string()]);
        assert!(begin.elapsed() < PATIENCE, "node {} does not lead", node + 1);
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// `CONCORD_OLD` names an earlier binary, with which the nodes run before they are restarted.
#[test]
fn a_rolling_restart_fails_no_request() {
    let old = std::env::var_os("CONCORD_OLD").map_or(SERVER.into(), PathBuf::from);
    let mut hosts = Hosts::start_binary(&old, folder("serve-upgrade"), NODES);
    for wire in hosts.wires.iter().flatten().flatten() {
        wire.delay(DELAY_MS);
    }
    settle(&hosts);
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
            lead(&hosts, node);
            let begin = Instant::now();
            assert_eq!(hosts.nodes[node].terminate(), Some(0));
            // Two messages end its leadership. It has to stay for what its peers send until they hear of the next leader,
            // which takes two more, and 100 ms for a slower peer.
            let least = Duration::from_millis(4 * DELAY_MS + 80);
            assert!(begin.elapsed() > least, "node {} left early", node + 1);
            hosts.nodes[node] = hosts.launch(SERVER.as_ref(), node);
            hosts.nodes[node].line("connect with");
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
    assert_eq!(distinct.len(), elements.len(), "one was pushed twice");
    assert_eq!(distinct.len(), pushed);
    assert!(pushed > 100, "{pushed} elements");
    println!("{pushed} elements");
}

/// Sets the next keys, one at a time, at all nodes in turn. Each is repeated until it is acknowledged.
fn write(port: u16, keys: &mut Vec<String>) {
    for _ in 0..BATCH {
        let key = keys.len().to_string();
        let begin = Instant::now();
        for turn in keys.len().. {
            // One of them may be off.
            let mut client = Client::connect(port + (turn % usize::from(NODES)) as u16);
            let reply = client.as_mut().and_then(|client| client.call_lines(&["SET", &key, &key]));
            let reply = reply.map_or(String::new(), |lines| lines[0].clone());
            if reply == "+OK" {
                break;
            }
            // While a leader is chosen.
            let is_open =
                ["", "-CLUSTERDOWN", "-UNKNOWN"].contains(&reply.split(' ').next().unwrap());
            assert!(is_open, "{key}: {reply}");
            assert!(begin.elapsed() < PATIENCE, "{key}: no node takes it");
        }
        keys.push(key);
    }
}

/// More than the entries after which a node takes a snapshot.
const BATCH: usize = 120;

/// The active cluster version at this node. The earliest releases report none.
fn rules(port: u16) -> u32 {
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
    // Time for the log entry that registers it. The test passes without it, too.
    std::thread::sleep(Duration::from_millis(50));
    client
}

/// Serves a blocked client with a script at the node with this port.
fn serve(port: u16, mut blocked: Client, key: &str) {
    let push = ["EVAL", "return redis.call('RPUSH', KEYS[1], 'job')", "1", key];
    assert_eq!(ask(port, &push), [":1"]);
    let reply: Vec<String> = (0..5).map_while(|_| blocked.line()).collect();
    assert_eq!([&reply[2], &reply[4]], [key, "job"], "{reply:?}");
}

/// Puts scripts and blocked clients at the end of the log, where the next restart replays them. Returns how many calls counted.
fn run_scripts(port: u16, rules: u32) -> u64 {
    // Scripts and blocking pops began with cluster version 4 at the latest.
    if rules < V5 - 1 {
        return 0;
    }
    for node in 0..NODES {
        serve(port + (node + 1) % NODES, block(port + node, "jobs"), "jobs");
    }
    let reply = ask(port, &["EVAL", LONG_SCRIPT, "0"]);
    assert_eq!(reply == [":1"], rules >= V5, "{reply:?}");
    if rules >= V5 { 10_000 } else { 0 }
}

/// Upgrades in every order, with a snapshot between any two steps. The first upgraded node is
/// downgraded, which its data directory rejects, and upgraded again.
#[test]
#[ignore = "needs the binary of an earlier release: see `cargo xtask compat --binary`"]
fn upgrades_from_an_earlier_binary_lose_nothing_in_any_order() {
    let old = std::env::var_os("CONCORD_OLD").expect("CONCORD_OLD names no earlier binary");
    let old = PathBuf::from(old);
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let mut hosts = Hosts::start_binary(&old, folder("serve-upgrade-orders"), NODES);
        settle(&hosts);
        let (port, mut keys) = (hosts.port, Vec::new());
        write(port, &mut keys);
        let first = port + order[0] as u16;
        let old_rules = rules(first);
        let newest = <redis_machine::Node as transport::Process>::RULES;
        let (mut calls, mut blocked) = (0, None);
        for (step, node) in order.into_iter().enumerate() {
            calls += run_scripts(port, old_rules);
            if step == 2 && old_rules >= V5 - 1 {
                // This client is blocked while the new cluster version takes effect.
                blocked = Some(block(first, "later"));
            }
            assert_eq!(rules(first), old_rules, "{order:?}: node {node} is old");
            assert_eq!(hosts.nodes[node].terminate(), Some(0));
            hosts.nodes[node] = hosts.launch(SERVER.as_ref(), node);
            hosts.nodes[node].line("connect with");
            write(port, &mut keys);
            if step == 1 {
                let back = order[0];
                assert_eq!(hosts.nodes[back].terminate(), Some(0));
                let mut refused = hosts.launch(&old, back);
                assert_eq!(refused.process.wait().expect("an end").code(), Some(2), "{order:?}");
                write(port, &mut keys);
                hosts.nodes[back] = hosts.launch(SERVER.as_ref(), back);
                hosts.nodes[back].line("connect with");
            }
        }
        let begin = Instant::now();
        while rules(first) < newest {
            assert!(
                begin.elapsed() < PATIENCE,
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
            lead(&hosts, node);
            let mut client = Client::connect(port + node as u16).expect("a connection");
            let values = client.call_lines(&all).expect("a reply");
            let values = values.iter().skip(2).step_by(2);
            assert!(values.eq(&keys), "{order:?}: node {} has other keys", node + 1);
            assert_eq!(
                client.call_lines(&["GET", "calls"]).expect("a reply")[1],
                calls.to_string()
            );
            assert_eq!(client.call_lines(&["EXISTS", "jobs", "later"]).expect("a reply"), [":0"]);
            assert_eq!(rules(port + node as u16), newest, "{order:?}: node {}", node + 1);
        }
        println!("{order:?}: {} keys", keys.len());
    }
}
