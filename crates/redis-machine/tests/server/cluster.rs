//! Clients at different nodes of one cluster.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use redis_machine::{Member, NodeConfig, Server, ServerConfig};
use transport::NodeId;

use super::{TestServer, eventually, listen};

/// Starts three servers, and waits for the newest cluster version.
pub(super) fn serve_three() -> Vec<TestServer> {
    serve_three_with(|_, members| members)
}

/// Like `serve_three`, but `member_list` determines the members with which each node is configured.
fn serve_three_with(member_list: impl Fn(NodeId, Vec<Member>) -> Vec<Member>) -> Vec<TestServer> {
    let nodes: Vec<TestServer> = start_lazily(member_list).collect();
    nodes.iter().for_each(TestServer::wait_for_upgrade);
    nodes
}

/// Three servers, each of which starts when the iterator reaches it.
pub(super) fn start_lazily(
    member_list: impl Fn(NodeId, Vec<Member>) -> Vec<Member>,
) -> impl Iterator<Item = TestServer> {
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

    let start = move |(id, (links, listener))| {
        let dir = tempfile::tempdir().unwrap();
        let raft = raft_core::Config::new(id, ids).unwrap();
        // Use a long timeout, because other tests run concurrently.
        let raft = raft.election_timeout(Duration::from_millis(500)).unwrap();
        let server = Server::start(ServerConfig {
            runtime: runtime::Config::new("test", id, dir.path(), links).segment_bytes(1 << 20),
            node: NodeConfig::new(raft.heartbeat_interval(Duration::from_millis(50)).unwrap()),
            members: member_list(id, members.clone()),
            listener,
            password: None,
            clients_max: 100,
        });
        TestServer { server: server.unwrap(), _dir: dir }
    };

    ids.into_iter().zip(sockets).map(start)
}

pub(super) fn read(client: &mut TcpStream, expected: &str) {
    let mut reply = vec![0; expected.len()];
    client.read_exact(&mut reply).unwrap();
    assert_eq!(String::from_utf8_lossy(&reply), expected);
}

#[test]
fn subscribers_receive_messages_in_same_order() {
    let nodes = serve_three();
    let subscribe = |node: &TestServer| {
        let mut client = node.connect();
        client.write_all(b"SUBSCRIBE a\r\n").unwrap();
        read(&mut client, "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
        client
    };
    let mut clients: Vec<TcpStream> = nodes.iter().map(subscribe).collect();

    for _ in 0..10 {
        for node in &nodes {
            node.assert_replies(format!("PUBLISH a {}\r\n", node.server.address()).as_bytes(), ":");
        }
    }

    let mut received = clients.iter_mut().map(|client| {
        let mut text = String::new();
        while text.matches("message").count() < 30 || !text.ends_with("\r\n") {
            let mut bytes = [0; 4096];
            let count = client.read(&mut bytes).expect(&text);
            text.push_str(&String::from_utf8_lossy(&bytes[..count]));
        }
        text
    });
    let first = received.next().unwrap();
    assert!(received.all(|other| other == first), "{first}");
}

#[test]
fn blocked_clients_survive_failover() {
    let nodes = serve_three();
    let mut clients: Vec<TcpStream> = Vec::new();
    for (index, node) in nodes.iter().chain(&nodes).enumerate() {
        let mut client = node.connect();
        client.write_all(b"BLPOP l 0\r\n").unwrap();
        node.wait_for(&format!("blocked_clients:{}\r\n", index / 3 + 1));
        clients.push(client);
    }

    // A leader change must not unblock any client.
    nodes[0].assert_replies(b"FAILOVER\r\n", "+OK\r\n");
    nodes[1].assert_replies(b"RPUSH l 0 1 2 3 4 5\r\n", ":6\r\n");

    let mut elements = std::collections::BTreeSet::new();
    for client in &mut clients {
        let mut reply = [0; 18];
        client.read_exact(&mut reply).unwrap();
        elements.insert(reply[15]);
    }
    assert_eq!(elements, (b'0'..b'6').collect());
}

#[test]
fn moved_member_announces_new_address() {
    // The listener is dropped immediately, which leaves a stale address.
    let old_address = listen().local_addr().unwrap();
    let nodes = serve_three_with(|id, mut members| {
        if id != NodeId(3) {
            (members[2].peer_address, members[2].client_address) = (old_address, old_address);
        }
        members
    });

    let new_port = nodes[2].server.address().port();
    for node in &nodes[..2] {
        node.wait_for("link_n3:up\r\n");
        let mut client = node.connect();
        eventually("the new address", || {
            node.query(&mut client, "CLUSTER NODES").contains(&format!(":{new_port}@"))
        });
        let warnings = node.faults();
        assert!(warnings.iter().any(|it| it.to_string().starts_with("node 3 has moved to ")));
    }
}

#[test]
fn oversized_replies_reach_any_node() {
    let nodes = serve_three();
    let value = "x".repeat(1 << 20);
    let text = format!("${}\r\n{value}\r\n", value.len());
    let set = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n{text}QUIT\r\n");
    // 17 MiB exceeds the limit on a message between nodes.
    let (keys, texts) = (" k".repeat(17), text.repeat(17));
    let array = format!("*17\r\n{texts}");
    let queued = "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n";

    // Also cover a transaction that writes, and a pipeline with several replies.
    for (request, expected) in [
        (set, String::new()),
        (format!("MGET{keys}\r\nQUIT\r\n"), array.clone()),
        (format!("MULTI\r\nSET a b\r\nMGET{keys}\r\nEXEC\r\nQUIT\r\n"), queued.to_owned() + &array),
        ("GET k\r\n".repeat(17) + "QUIT\r\n", texts),
    ] {
        for node in &nodes {
            let query = || {
                let mut client = node.connect();
                client.write_all(request.as_bytes()).unwrap();
                let mut reply = Vec::new();
                client.read_to_end(&mut reply).unwrap();
                reply
            };
            let mut reply = query();
            // Retry after an error: on a busy machine, the leader may change.
            while reply.len() < 1_000 && reply.contains(&b'-') {
                reply = query();
            }
            let expected = if expected.is_empty() { "+OK\r\n" } else { &expected };
            assert!(reply == [expected, "+OK\r\n"].concat().as_bytes(), "unexpected reply");
        }
    }
}

#[test]
fn stopped_node_does_not_consume_element() {
    let mut nodes = serve_three();
    let mut gone = nodes[2].connect();
    gone.write_all(b"BLPOP l 0\r\n").unwrap();
    nodes[2].wait_for("blocked_clients:1\r\n");
    let mut client = nodes[0].connect();
    client.write_all(b"BLPOP l 0\r\n").unwrap();
    nodes[0].wait_for("blocked_clients:1\r\n");
    nodes.pop().unwrap().server.stop().unwrap();
    nodes[1].assert_replies(b"RPUSH l a\r\n", ":1\r\n");
    read(&mut client, "*2\r\n$1\r\nl\r\n$1\r\na\r\n");
}

#[test]
fn sentinel_flags_stopped_node() {
    let mut nodes = serve_three();
    let sentinel = |node: &TestServer, subcommand: &str| {
        node.collect_replies(format!("SENTINEL {subcommand} m\r\n").as_bytes())
    };
    let quorum = |node: &TestServer, expected: &str| {
        eventually(expected, || sentinel(node, "CKQUORUM").starts_with(expected));
    };
    quorum(&nodes[0], "+OK 3 usable");
    // No replicas are listed: each node reports the role master, and ioredis rejects such a
    // replica.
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
fn oversized_transaction_fails_at_every_node() {
    let nodes = serve_three();
    let set = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$8388608\r\n{}\r\n", "x".repeat(8 << 20));
    let request = format!("MULTI\r\n{set}{set}EXEC\r\n");
    for node in &nodes {
        let replies = node.collect_replies(request.as_bytes());
        assert!(replies.contains("\r\n-ERR the command or transaction is too large"), "{replies}");
    }
}

// On a busy machine a node may be unresponsive for a second, so the test polls.
// `behaviour::subscribers` checks the exact timing.
#[test]
fn subscriber_counts_are_cluster_wide() {
    let mut nodes = serve_three();
    let subscribe = |node: &TestServer, command: &str| {
        let mut client = node.connect();
        assert!(node.query(&mut client, command).starts_with("*3\r\n"));
        client
    };
    let mut first = subscribe(&nodes[0], "SUBSCRIBE a");
    let _others =
        [(1, "PSUBSCRIBE a*"), (2, "PSUBSCRIBE a*"), (2, "SUBSCRIBE a b"), (2, "SSUBSCRIBE s")]
            .map(|(node, command)| subscribe(&nodes[node], command));

    let counts = |nodes: &[TestServer], expected: &str| {
        let request =
            b"PUBSUB NUMSUB a\r\nPUBSUB CHANNELS\r\nPUBSUB NUMPAT\r\nPUBSUB SHARDNUMSUB s\r\n\
                        PUBSUB SHARDCHANNELS\r\nPUBLISH a x\r\nMULTI\r\nSPUBLISH s x\r\nEXEC\r\n";
        for node in nodes {
            eventually(expected, || {
                let replies = node.collect_replies(request);
                let values = replies.lines().filter(|line| !line.starts_with(['*', '$', '+']));
                values.eq(expected.split(' '))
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
fn subscribe_waits_for_unresponsive_node() {
    let mut nodes = serve_three();
    nodes.pop().unwrap().server.stop().unwrap();
    eventually("a leader", || nodes[0].collect_replies(b"GET k\r\n") == "$-1\r\n");
    let begin = Instant::now();
    nodes[0].assert_replies(b"SUBSCRIBE a\r\n", "*3\r\n$9\r\nsubscribe\r\n");
    assert!(begin.elapsed() >= Duration::from_millis(900), "{:?}", begin.elapsed());
}
