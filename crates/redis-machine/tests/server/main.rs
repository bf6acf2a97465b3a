//! Integration tests of the server over TCP.
#![cfg(feature = "server")]

use std::io::{BufReader, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use redis_machine::{Member, NodeConfig, Server, ServerConfig, Warning};
use testkit::resp::{Body, Frame};
use testkit::sockets::{WAIT_MAX, listen, wait as eventually};
use transport::NodeId;

mod cluster;
mod connections;
#[cfg(target_os = "linux")]
mod departures;
mod limits;
mod new_cluster;
mod operation;
mod pipelines;
mod replies;
mod statistics;
mod streams;
mod subscribers;
mod waiting;

struct TestServer {
    server: Server,
    _dir: tempfile::TempDir,
}

fn serve(password: Option<&str>, clients_max: usize) -> TestServer {
    serve_with_peers(&[], password, clients_max)
}

fn serve_with_peers(others: &[Member], password: Option<&str>, clients_max: usize) -> TestServer {
    let dir = tempfile::tempdir().unwrap();
    let (links, listener) = (listen(), listen());
    let id = NodeId(1);
    let own = Member {
        id,
        peer_address: links.local_addr().unwrap(),
        client_address: listener.local_addr().unwrap(),
    };
    let members = [&[own], others].concat();
    let voters = members.iter().map(|member| member.id);

    let server = Server::start(ServerConfig {
        runtime: runtime::Config::new("test", id, dir.path(), links).segment_bytes(1 << 20),
        node: NodeConfig::new(raft_core::Config::new(id, voters).unwrap()),
        members,
        listener,
        password: password.map(str::to_owned),
        clients_max,
    });
    TestServer { server: server.unwrap(), _dir: dir }
}

/// Sends an HTTP `GET` request, and returns the response.
fn get(address: std::net::SocketAddr, path: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(WAIT_MAX)).unwrap();
    stream.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

impl TestServer {
    fn faults(&self) -> Vec<Warning> {
        self.server.events().into_iter().filter(Warning::is_fault).collect()
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.server.address()).unwrap();
        stream.set_read_timeout(Some(WAIT_MAX)).unwrap();
        stream
    }

    /// Sends one command. Returns the content of a bulk string reply, or the raw lines of any other
    /// reply.
    fn query(&self, client: &mut TcpStream, command: &str) -> String {
        client.write_all(format!("{command}\r\n").as_bytes()).unwrap();
        // A larger buffer could swallow the start of the next reply.
        let frame = Frame::read(&mut BufReader::with_capacity(1, client)).unwrap();
        match frame.body {
            Body::Bytes(text) => String::from_utf8(text).unwrap(),
            Body::None | Body::Frames(_) => frame.lines().join("\r\n") + "\r\n",
        }
    }

    fn info(&self, section: &str) -> String {
        self.query(&mut self.connect(), &format!("INFO {section}"))
    }

    /// Waits until `INFO` contains `text`.
    fn wait_for(&self, text: &str) {
        eventually(text, || self.info("").contains(text));
    }

    /// Waits until the newest cluster version is in force.
    fn wait_for_upgrade(&self) {
        let newest = <redis_machine::Node as transport::environment::Managed>::CLUSTER_VERSION;
        self.wait_for(&format!("raft_rules:{newest}\r\n"));
    }

    /// Sends `request` on a new connection, and returns all replies.
    fn collect_replies(&self, request: &[u8]) -> String {
        let mut stream = self.connect();
        stream.write_all(&[request, b"QUIT\r\n"].concat()).unwrap();
        let mut replies = String::new();
        stream.read_to_string(&mut replies).unwrap();
        replies.strip_suffix("+OK\r\n").unwrap().to_owned()
    }

    /// Sends `request` on a new connection, and asserts that the replies start with `expected`.
    fn assert_replies(&self, request: &[u8], expected: &str) {
        let mut stream = self.connect();
        stream.write_all(request).unwrap();
        let mut reply = vec![0; expected.len()];
        let read = stream.read_exact(&mut reply);
        let reply = String::from_utf8_lossy(&reply).into_owned();
        assert!(read.is_ok(), "expected {expected:?}, got {reply:?}");
        assert_eq!(reply, expected);
    }
}

#[test]
fn pipeline_replies_keep_order() {
    let node = serve(None, 10);
    node.assert_replies(
        b"SET k 1\r\nPING\r\nINCR k\r\nGET k\r\nNONSENSE a\r\nGET\r\nECHO hi\r\nINCR k\r\n",
        "+OK\r\n+PONG\r\n:2\r\n$1\r\n2\r\n-ERR unknown command 'NONSENSE', with args beginning with: 'a' \r\n\
         -ERR wrong number of arguments for 'get' command\r\n$2\r\nhi\r\n:3\r\n",
    );
}

#[test]
fn stop_rejects_request_held_at_startup() {
    let unspecified = "0.0.0.0:0".parse().unwrap();
    let absent = Member { id: NodeId(2), peer_address: unspecified, client_address: unspecified };
    let node = serve_with_peers(&[absent], None, 10);
    let mut client = node.connect();
    // Both commands arrive together, so `PONG` shows that the server has also read `INCR`.
    assert_eq!(node.query(&mut client, "PING\r\nINCR k"), "+PONG\r\n");
    node.server.stop().unwrap();
    let mut reply = String::new();
    client.read_to_string(&mut reply).unwrap();
    // On a slow machine the wait times out first, with the same code.
    assert!(reply.starts_with("-CLUSTERDOWN "), "{reply}");
}

#[test]
fn introduced_member_is_dialled() {
    let unspecified = "0.0.0.0:0".parse().unwrap();
    let absent = Member { id: NodeId(2), peer_address: unspecified, client_address: unspecified };
    let node = serve_with_peers(&[absent], None, 10);
    let dialled = || -> Vec<NodeId> {
        let links = node.server.runtime().status().unwrap().links;
        links.iter().map(|link| link.peer).collect()
    };
    assert_eq!(dialled(), []);

    let peer = listen();
    let peer_address = peer.local_addr().unwrap();
    for (id, expected) in [(3, &[3][..]), (2, &[3, 2])] {
        node.server.introduce(Member { id: NodeId(id), peer_address, ..absent });
        eventually("the dial", || dialled().len() >= expected.len());
        assert_eq!(dialled(), expected.iter().copied().map(NodeId).collect::<Vec<_>>());
    }
}

#[test]
fn transactions_are_atomic() {
    let node = serve(None, 10);
    node.assert_replies(
        b"MULTI\r\nINCR t\r\nLPUSH t x\r\nGET t\r\nEXEC\r\n",
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:1\r\n\
         -WRONGTYPE Operation against a key holding the wrong kind of value\r\n$1\r\n1\r\n",
    );
    node.assert_replies(
        b"MULTI\r\nINCR t\r\nGET\r\nEXEC\r\nGET t\r\nEXEC\r\n",
        "+OK\r\n+QUEUED\r\n-ERR wrong number of arguments for 'get' command\r\n\
         -EXECABORT Transaction discarded because of previous errors.\r\n$1\r\n1\r\n-ERR EXEC without MULTI\r\n",
    );

    // Between WATCH and EXEC the key changes, here by the same connection.
    node.assert_replies(
        b"WATCH t\r\nINCR t\r\nMULTI\r\nINCR t\r\nEXEC\r\nGET t\r\n",
        "+OK\r\n:2\r\n+OK\r\n+QUEUED\r\n*-1\r\n$1\r\n2\r\n",
    );
    node.assert_replies(
        b"WATCH t other\r\nMULTI\r\nINCR t\r\nEXEC\r\n",
        "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:3\r\n",
    );
}

#[test]
fn commands_require_authentication() {
    let node = serve(Some("secret"), 10);
    node.assert_replies(
        b"GET k\r\nMULTI\r\nAUTH wrong\r\nAUTH secret\r\nGET k\r\n",
        "-NOAUTH Authentication required.\r\n-NOAUTH Authentication required.\r\n\
         -WRONGPASS invalid username-password pair or user is disabled.\r\n+OK\r\n$-1\r\n",
    );
    node.assert_replies(b"*11\r\n", "-ERR Protocol error: unauthenticated multibulk length\r\n");
}

#[test]
fn http_request_cannot_execute_commands() {
    let node = serve(None, 10);
    for (at, request) in [
        "POST / HTTP/1.1\r\nContent-Type: text/plain\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n",
        "host:\r\n",
        "MULTI\r\npost\r\n",
        "*1\r\n$4\r\nPOST\r\n",
    ]
    .into_iter()
    .enumerate()
    {
        let mut client = node.connect();
        client.write_all(format!("{request}SET posted yes\r\nEXEC\r\n").as_bytes()).unwrap();
        // Ignore errors: closing a socket with unread commands resets the connection.
        let _ = client.read_to_end(&mut Vec::new());
        node.assert_replies(b"EXISTS posted\r\n", ":0\r\n");
        let warnings = node.faults();
        assert_eq!(warnings.len(), usize::from(at == 0), "{request}: {warnings:?}");
        for warning in warnings {
            let text = warning.to_string();
            assert!(text.starts_with("a client at 127.0.0.1:") && text.contains("HTTP"), "{text}");
        }
    }

    // Other words with a colon are unknown commands, as in Redis.
    node.assert_replies(
        b"Origin: x\r\nPING\r\n",
        "-ERR unknown command 'Origin:', with args beginning with: 'x' \r\n+PONG\r\n",
    );

    let node = serve(Some("secret"), 10);
    node.connect().write_all(b"POST / HTTP/1.1\r\n").unwrap();
    eventually("a warning", || !node.faults().is_empty());
}

#[test]
fn malformed_request_fails_without_connection_reset() {
    let node = serve(None, 10);
    let value = vec![b'x'; 9 << 20];
    for request in ["*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$536870913\r\n", "PING\r\n*x\r\n"] {
        let mut client = node.connect();
        client.write_all(request.as_bytes()).unwrap();
        client.write_all(&value).expect("server should keep reading");
        client.write_all(b"\r\nSET k v\r\n").expect("server should keep reading");
        let mut reply = String::new();
        client.read_to_string(&mut reply).expect("server should reply and close cleanly");
        assert!(reply.contains("-ERR Protocol error: invalid"), "{reply}");
    }
    node.assert_replies(b"EXISTS k\r\n", ":0\r\n");
}

#[test]
fn client_above_limit_receives_error() {
    let node = serve(None, 2);
    let clients = [node.connect(), node.connect()];
    for mut client in &clients {
        client.write_all(b"PING\r\n").unwrap();
        client.read_exact(&mut [0; 7]).unwrap();
    }
    node.assert_replies(b"", "-ERR max number of clients reached\r\n");
    drop(clients);
    eventually("a free slot", || responds_to_ping(node.connect()));
}

#[test]
fn short_connections_do_not_leak_slots() {
    let node = serve(None, 50);
    for _ in 0..400 {
        // Ignore errors: the server may already have rejected the connection.
        let _ = node.connect().write_all(b"\r\n");
    }
    eventually("the slots to be freed", || responds_to_ping(node.connect()));
}

fn responds_to_ping(mut client: impl Read + Write) -> bool {
    let mut reply = [0; 7];
    let result = client.write_all(b"PING\r\n").and_then(|()| client.read_exact(&mut reply));
    result.is_ok() && reply == *b"+PONG\r\n"
}

#[test]
fn half_closed_client_receives_all_replies() {
    let node = serve(None, 10);
    node.assert_replies(format!("SET big {}\r\n", "x".repeat(60_000)).as_bytes(), "+OK\r\n");
    for count in [1, 1, 1, 1, 1, 1, 1, 1, 200] {
        let mut client = node.connect();
        client.write_all(&b"GET big\r\n".repeat(count)).unwrap();
        client.shutdown(Shutdown::Write).unwrap();
        let mut replies = Vec::new();
        client.read_to_end(&mut replies).expect("server should close after the replies");
        assert_eq!(replies.len(), count * 60_010);
    }
}

#[test]
fn stalled_reader_does_not_block_others() {
    let node = serve(None, 10);
    node.assert_replies(format!("SET big {}\r\n", "x".repeat(60_000)).as_bytes(), "+OK\r\n");
    let mut stalled = node.connect();
    stalled.set_write_timeout(Some(Duration::from_millis(200))).unwrap();
    // 600 MB of replies, of which none is read.
    for _ in 0..100 {
        if stalled.write_all(&b"GET big\r\n".repeat(100)).is_err() {
            break;
        }
    }
    node.assert_replies(b"PING\r\nSTRLEN big\r\n", "+PONG\r\n:60000\r\n");

    // The server has produced only what its buffers hold.
    let statistics = node.info("stats");
    let hits = statistics.lines().find_map(|line| line.strip_prefix("keyspace_hits:")).unwrap();
    assert!(hits.parse::<u32>().unwrap() < 5_000, "{hits}");
}

#[test]
fn health_and_metrics_are_served() {
    let node = serve(None, 10);
    node.assert_replies(b"SET k 1\r\n", "+OK\r\n");
    let listener = listen();
    let address = listener.local_addr().unwrap();
    node.server.observe(listener).unwrap();
    let get = |path| get(address, path);

    assert!(get("/health").ends_with("{\"health\":\"true\"}\n"));
    let metrics = get("/metrics");
    for line in ["etcd_server_is_leader 1", "concord_keys 1"] {
        assert!(metrics.lines().any(|found| found == line), "{line} in {metrics}");
    }
    let (_, page) = metrics.split_once("\r\n\r\n").unwrap();
    check_metrics(page);
    assert!(get("/other").starts_with("HTTP/1.1 404"));
}

/// Checks a page against the rules of `promtool check metrics` for the text format 0.0.4.
fn check_metrics(page: &str) {
    assert!(page.ends_with('\n'));
    let mut families = std::collections::BTreeSet::new();
    let mut samples = std::collections::BTreeSet::new();
    let (mut name, mut kind) = ("", "");
    let mut lines = page.lines().peekable();
    while let Some(line) = lines.next() {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            let help;
            (name, help) = rest.split_once(' ').expect(line);
            assert!(!help.is_empty() && families.insert(name), "{line}");
            let kinds = lines.next().and_then(|line| line.strip_prefix("# TYPE "));
            kind = kinds.and_then(|rest| rest.strip_prefix(name)).expect(line).trim_start();
            assert!(["counter", "gauge", "histogram"].contains(&kind), "{line}: {kind}");
            assert_eq!(kind == "counter", name.ends_with("_total"), "{line}");

            // Times in seconds, sizes in bytes, and no type in a name.
            for word in name.split('_') {
                let units =
                    ["days", "minutes", "milliseconds", "ms", "kb", "mb", "counter", "gauge"];
                assert!(!units.contains(&word), "{line}");
            }
            assert!(
                lines.peek().is_some_and(|next| next.starts_with(name)),
                "{line} has no sample"
            );
            continue;
        }

        let (sample, value) = line.rsplit_once(' ').expect(line);
        assert!(samples.insert(sample) && value.parse::<f64>().is_ok(), "{line}");
        let own = sample.split('{').next().unwrap_or_default();
        let suffix = own.strip_prefix(name).expect(line);
        let is_part = kind == "histogram" && ["_bucket", "_sum", "_count"].contains(&suffix);
        assert!(suffix.is_empty() || is_part, "{line}");
    }
    assert!(families.len() > 15, "{families:?}");
}
