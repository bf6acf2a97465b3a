//! Clients at different nodes of one cluster.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use redis_machine::{Member, NodeConfig, Server, ServerConfig};
use transport::NodeId;

use super::{Served, eventually, listen};

/// Three servers that know the newest rules.
pub(super) fn serve_three() -> Vec<Served> {
    serve_three_as(|_, members| members)
}

/// The same; `known` says which members a node is started with.
fn serve_three_as(known: impl Fn(NodeId, Vec<Member>) -> Vec<Member>) -> Vec<Served> {
    let ids = [1, 2, 3].map(NodeId);
    let sockets = ids.map(|_| (listen(), listen()));
    let members: Vec<Member> = ids
        .iter()
        .zip(&sockets)
        .map(|(&id, (links, clients))| Member {
            id,
            peer_address: links.local_addr().unwrap(),
            client_address: clients.local_addr().unwrap(),
        })
        .collect();
    let start = |(id, (links, listener))| {
        let folder = tempfile::tempdir().unwrap();
        let raft = raft_core::Config::new(id, ids).unwrap();
        // Tests share the machine with others.
        let raft = raft.election_timeout(Duration::from_millis(500)).unwrap();
        let server = Server::start(ServerConfig {
            runtime: runtime::Config::new("test", id, folder.path(), links).segment_bytes(1 << 20),
            node: NodeConfig::new(raft.heartbeat_interval(Duration::from_millis(50)).unwrap()),
            members: known(id, members.clone()),
            listener,
            password: None,
            clients_max: 100,
        });
        Served { server: server.unwrap(), _folder: folder }
    };
    let nodes: Vec<Served> = ids.into_iter().zip(sockets).map(start).collect();
    nodes.iter().for_each(Served::wait_for_rules);
    nodes
}

pub(super) fn read(client: &mut TcpStream, expected: &str) {
    let mut reply = vec![0; expected.len()];
    client.read_exact(&mut reply).unwrap();
    assert_eq!(String::from_utf8_lossy(&reply), expected);
}

#[test]
fn subscribers_of_all_nodes_get_the_same_messages_in_the_same_order() {
    let nodes = serve_three();
    let subscribe = |node: &Served| {
        let mut client = node.connect();
        client.write_all(b"SUBSCRIBE a\r\n").unwrap();
        read(&mut client, "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
        client
    };
    let mut clients: Vec<TcpStream> = nodes.iter().map(subscribe).collect();
    for _ in 0..10 {
        for node in &nodes {
            node.talk(format!("PUBLISH a {}\r\n", node.server.address()).as_bytes(), ":");
        }
    }
    let mut heard = clients.iter_mut().map(|client| {
        let mut text = String::new();
        while text.matches("message").count() < 30 || !text.ends_with("\r\n") {
            let mut bytes = [0; 4096];
            let count = client.read(&mut bytes).expect(&text);
            text.push_str(&String::from_utf8_lossy(&bytes[..count]));
        }
        text
    });
    let first = heard.next().unwrap();
    assert!(heard.all(|other| other == first), "{first}");
}

#[test]
fn clients_of_all_nodes_get_elements_under_any_leader() {
    let nodes = serve_three();
    let mut clients: Vec<TcpStream> = Vec::new();
    for (place, node) in nodes.iter().chain(&nodes).enumerate() {
        let mut client = node.connect();
        client.write_all(b"BLPOP l 0\r\n").unwrap();
        node.wait_for(&format!("blocked_clients:{}\r\n", place / 3 + 1));
        clients.push(client);
    }
    // Another leader ends no wait.
    nodes[0].talk(b"FAILOVER\r\n", "+OK\r\n");
    nodes[1].talk(b"RPUSH l 0 1 2 3 4 5\r\n", ":6\r\n");
    let mut elements = std::collections::BTreeSet::new();
    for client in &mut clients {
        let mut reply = [0; 18];
        client.read_exact(&mut reply).unwrap();
        elements.insert(reply[15]);
    }
    assert_eq!(elements, (b'0'..b'6').collect());
}

#[test]
fn a_member_that_moved_tells_the_others_where_it_is() {
    // Nobody listens there any more.
    let before = listen().local_addr().unwrap();
    let nodes = serve_three_as(|id, mut members| {
        if id != NodeId(3) {
            (members[2].peer_address, members[2].client_address) = (before, before);
        }
        members
    });
    let now = nodes[2].server.address().port();
    for node in &nodes[..2] {
        node.wait_for("link_n3:up\r\n");
        let mut client = node.connect();
        eventually("the new address", || {
            node.ask(&mut client, "CLUSTER NODES").contains(&format!(":{now}@"))
        });
        let warnings = node.server.warnings();
        assert!(warnings.iter().any(|it| it.to_string().starts_with("node 3 has moved to ")));
    }
}

#[test]
fn replies_of_any_size_come_from_any_node() {
    let nodes = serve_three();
    let value = "x".repeat(1 << 20);
    let text = format!("${}\r\n{value}\r\n", value.len());
    let set = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n{text}QUIT\r\n");
    // More than a message between nodes may have.
    let (keys, texts) = (" k".repeat(17), text.repeat(17));
    let array = format!("*17\r\n{texts}");
    let queued = "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n";
    // A transaction writes, too, and a pipeline has several replies.
    for (request, expected) in [
        (set, String::new()),
        (format!("MGET{keys}\r\nQUIT\r\n"), array.clone()),
        (format!("MULTI\r\nSET a b\r\nMGET{keys}\r\nEXEC\r\nQUIT\r\n"), queued.to_owned() + &array),
        ("GET k\r\n".repeat(17) + "QUIT\r\n", texts),
    ] {
        for node in &nodes {
            let ask = || {
                let mut client = node.connect();
                client.write_all(request.as_bytes()).unwrap();
                let mut reply = Vec::new();
                client.read_to_end(&mut reply).unwrap();
                reply
            };
            let mut reply = ask();
            // On a busy machine a leader may be lost.
            while reply.len() < 1_000 && reply.contains(&b'-') {
                reply = ask();
            }
            let expected = if expected.is_empty() { "+OK\r\n" } else { &expected };
            assert!(reply == [expected, "+OK\r\n"].concat().as_bytes(), "another reply");
        }
    }
}

#[test]
fn a_node_that_stops_takes_no_element_with_it() {
    let mut nodes = serve_three();
    let mut gone = nodes[2].connect();
    gone.write_all(b"BLPOP l 0\r\n").unwrap();
    nodes[2].wait_for("blocked_clients:1\r\n");
    let mut client = nodes[0].connect();
    client.write_all(b"BLPOP l 0\r\n").unwrap();
    nodes[0].wait_for("blocked_clients:1\r\n");
    nodes.pop().unwrap().server.stop().unwrap();
    nodes[1].talk(b"RPUSH l a\r\n", ":1\r\n");
    read(&mut client, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");
}

#[test]
fn sentinel_flags_a_dead_node_and_lists_no_replica() {
    let mut nodes = serve_three();
    let sentinel =
        |node: &Served, word: &str| node.gather(format!("SENTINEL {word} m\r\n").as_bytes());
    let quorum = |node: &Served, expected: &str| {
        eventually(expected, || sentinel(node, "CKQUORUM").starts_with(expected));
    };
    quorum(&nodes[0], "+OK 3 usable");
    // Each node has the role master, and ioredis rejects such a replica.
    assert_eq!(sentinel(&nodes[0], "REPLICAS"), "*0\r\n");
    nodes.pop();
    quorum(&nodes[0], "+OK 2 usable");
    let listed = sentinel(&nodes[0], "SENTINELS");
    let flags: Vec<&str> = listed.lines().filter(|line| line.contains("sentinel")).collect();
    assert_eq!(flags, ["sentinel", "s_down,sentinel,disconnected"]);
    nodes.pop();
    quorum(&nodes[0], "-NOQUORUM 1 usable");
}

#[test]
fn an_oversized_transaction_gets_err_at_every_node() {
    let nodes = serve_three();
    let set = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$8388608\r\n{}\r\n", "x".repeat(8 << 20));
    let request = format!("MULTI\r\n{set}{set}EXEC\r\n");
    for node in &nodes {
        let replies = node.gather(request.as_bytes());
        assert!(replies.contains("\r\n-ERR the command or transaction is too large"), "{replies}");
    }
}

// On a busy machine a node may be silent for a second, so the test waits. `behaviour::subscribers` checks the exact moments.
#[test]
fn every_node_counts_the_subscribers_of_the_cluster() {
    let mut nodes = serve_three();
    let subscribe = |node: &Served, command: &str| {
        let mut client = node.connect();
        assert!(node.ask(&mut client, command).starts_with("*3\r\n"));
        client
    };
    let mut first = subscribe(&nodes[0], "SUBSCRIBE a");
    let _others =
        [(1, "PSUBSCRIBE a*"), (2, "PSUBSCRIBE a*"), (2, "SUBSCRIBE a b"), (2, "SSUBSCRIBE s")]
            .map(|(node, command)| subscribe(&nodes[node], command));
    let counts = |nodes: &[Served], expected: &str| {
        let request =
            b"PUBSUB NUMSUB a\r\nPUBSUB CHANNELS\r\nPUBSUB NUMPAT\r\nPUBSUB SHARDNUMSUB s\r\n\
                        PUBSUB SHARDCHANNELS\r\nPUBLISH a x\r\nMULTI\r\nSPUBLISH s x\r\nEXEC\r\n";
        for node in nodes {
            eventually(expected, || {
                let replies = node.gather(request);
                let words = replies.lines().filter(|line| !line.starts_with(['*', '$', '+']));
                words.eq(expected.split(' '))
            });
        }
    };
    counts(&nodes, "a :2 a b :1 s :1 s :4 :1");
    first.write_all(b"UNSUBSCRIBE\r\n").unwrap();
    counts(&nodes, "a :1 a b :1 s :1 s :3 :1");
    nodes.pop();
    counts(&nodes, "a :0 :1 s :0 :1 :0");
}

#[test]
fn a_confirmation_waits_for_a_silent_node() {
    let mut nodes = serve_three();
    nodes.pop().unwrap().server.stop().unwrap();
    eventually("a leader", || nodes[0].gather(b"GET k\r\n") == "$-1\r\n");
    let begin = Instant::now();
    nodes[0].talk(b"SUBSCRIBE a\r\n", "*3\r\n$9\r\nsubscribe\r\n");
    assert!(begin.elapsed() >= Duration::from_millis(900), "{:?}", begin.elapsed());
}
