//! Rolling restarts and upgrades of a cluster under client load.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::harness::{Client, SERVER, Stop, TIMEOUT, earlier_binary, memory_dir};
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

/// With an [`earlier_binary`] of 0.2.0 or later, this is a rolling upgrade from that release.
#[test]
fn rolling_restart_fails_no_request() {
    let old = earlier_binary().unwrap_or_else(|| SERVER.into());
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
