//! A replica with a wrong value, in real processes: the operator's view, from detection to repair.

use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use raft_core::{Batch, Record};
use redis_machine::Calls;
use runtime::StoppedLog;
use transport::Stored;

const SERVER: &str = env!("CARGO_BIN_EXE_concord-server");
const PATIENCE: Duration = Duration::from_secs(60);

/// Nodes 0, 1 and 2, each with ports for clients, peers and metrics.
struct Cluster {
    directory: tempfile::TempDir,
    ports: [[u16; 3]; 3],
    nodes: [Option<Child>; 3],
}

impl Cluster {
    fn new() -> Self {
        let listeners =
            [[(); 3]; 3].map(|node| node.map(|()| TcpListener::bind("127.0.0.1:0").unwrap()));
        let ports = listeners.map(|node| node.map(|it| it.local_addr().unwrap().port()));
        let mut cluster =
            Self { directory: tempfile::tempdir().unwrap(), ports, nodes: [None, None, None] };
        (0..3).for_each(|node| cluster.start(node, "0"));
        cluster
    }

    fn path(&self, name: &str, node: usize) -> PathBuf {
        self.directory.path().join(format!("{name}-{node}"))
    }

    fn start(&mut self, node: usize, interval: &str) {
        let mut command = Command::new(SERVER);
        command.args(["serve", "--node", &node.to_string(), "--data"]).arg(self.path("data", node));
        command.args(["--metrics-port", &self.ports[node][2].to_string()]);
        command.args(["--compare-interval", interval]);
        for (id, [client, peer, _]) in self.ports.iter().enumerate() {
            command.args(["--member", &format!("{id}=127.0.0.1:{client}@{peer}")]);
        }
        let log = File::create(self.path("log", node)).unwrap();
        self.nodes[node] =
            Some(command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap());
    }

    fn kill(&mut self, node: usize) {
        if let Some(mut child) = self.nodes[node].take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Restarts a node with another balance in its log, and so in its state.
    fn tamper(&mut self, node: usize, balance: &str) {
        self.kill(node);
        let opened = StoppedLog::open::<Record<redis_machine::Command>>(self.path("data", node));
        let (mut log, records) = opened.unwrap();
        let is_it = |it: &redis_machine::Command| it.calls.to_string().starts_with("SET balance");
        let change = |command: &redis_machine::Command| match is_it(command) {
            true => redis_machine::Command {
                calls: Calls::new([&["SET", "balance", balance][..]]),
                ..*command
            },
            false => command.clone(),
        };
        let batches = records.iter().filter_map(|stored| match &stored.record {
            Record::Append(batch) => Some(batch),
            _ => None,
        });
        for batch in batches.skip_while(|batch| !batch.entries().iter().any(is_it)) {
            let changed =
                Batch::commands(batch.term(), batch.first(), batch.entries().iter().map(change));
            let record = Record::Append(changed.unwrap_or_else(|| batch.clone()));
            log.append(&[Stored { token: log.newest().next(), record }]).unwrap();
        }
        drop(log);
        self.start(node, "0");
    }

    fn send(port: u16, request: &str) -> Option<BufReader<TcpStream>> {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        stream.set_read_timeout(Some(PATIENCE)).ok()?;
        stream.write_all(request.as_bytes()).ok()?;
        Some(BufReader::new(stream))
    }

    /// The first line of the reply.
    fn ask(&self, node: usize, command: &str) -> String {
        let reader = Self::send(self.ports[node][0], &format!("{command}\r\n"));
        reader.and_then(|reader| reader.lines().next()?.ok()).unwrap_or_default()
    }

    fn get(&self, node: usize, path: &str) -> String {
        let mut page = String::new();
        let reader = Self::send(self.ports[node][2], &format!("GET {path} HTTP/1.0\r\n\r\n"));
        let _ = reader.map(|mut reader| reader.read_to_string(&mut page));
        page
    }

    /// The output of `ctl` at node 0, and its exit code.
    fn ctl(&self, arguments: &[&str]) -> String {
        let server = format!("127.0.0.1:{}", self.ports[0][0]);
        let output = Command::new(SERVER)
            .args(["ctl", "--server", &server])
            .args(arguments)
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        format!("{text}exit code {}", output.status.code().unwrap())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..3).for_each(|node| self.kill(node));
    }
}

/// Waits until a text has all of these parts.
#[track_caller]
fn expect(parts: &[&str], mut text: impl FnMut() -> String) {
    let begin = Instant::now();
    loop {
        let text = text();
        if parts.iter().all(|part| text.contains(part)) {
            return;
        }
        assert!(begin.elapsed() < PATIENCE, "expected {parts:?}: {text}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn a_diverged_leader_is_reported_and_fenced_until_it_is_repaired() {
    let mut cluster = Cluster::new();
    let healthy = ["all nodes had the same state at entry", "exit code 0"];
    expect(&["+OK"], || cluster.ask(0, "SET balance 1000"));
    expect(&healthy, || cluster.ctl(&["status", "--compare"]));

    cluster.tamper(2, "9000");
    expect(&[":9000"], || cluster.ctl(&["transfer", "2"]) + &cluster.ask(0, "INCRBY balance 0"));
    expect(&["diverged from the majority at entry", "exit code 1"], || {
        cluster.ctl(&["status", "--compare"])
    });
    expect(&[":1000"], || cluster.ask(0, "INCRBY balance 0"));
    expect(&[r#""verdict":"diverged""#, "exit code 1"], || cluster.ctl(&["status", "--json"]));
    expect(&["has diverged, and must not lead"], || cluster.ctl(&["transfer", "2"]));
    for command in ["GET balance", "BACKUP BEGIN"] {
        expect(&["-CLUSTERDOWN The data of this node differs"], || cluster.ask(2, command));
    }
    assert_eq!(cluster.ask(2, "CLUSTER SNAPSHOT 1"), ":0", "it offers `ctl backup` no state");
    expect(&["503", "diverged"], || cluster.get(2, "/health"));
    expect(&["503 Service"], || cluster.get(2, "/ready"));
    expect(&["200 OK"], || cluster.get(2, "/live"));
    expect(&["\nconcord_diverged 1\n"], || cluster.get(2, "/metrics"));
    expect(&["\nconcord_diverged 0\n", "\nconcord_members_differing 1\n"], || {
        cluster.get(0, "/metrics")
    });
    for (node, line) in [(0, "node 2 has diverged"), (2, "node 2 (this node) has diverged")] {
        expect(&[line], || std::fs::read_to_string(cluster.path("log", node)).unwrap());
    }

    cluster.tamper(2, "1000");
    expect(&healthy, || cluster.ctl(&["status"]));
    expect(&[":1000"], || cluster.ask(2, "INCRBY balance 0"));

    // Nobody requests this comparison.
    cluster.tamper(2, "9000");
    for node in [0, 1] {
        cluster.kill(node);
        cluster.start(node, "100ms");
    }
    expect(&["diverged from the majority at entry"], || {
        cluster.ctl(&["transfer", "0"]) + &cluster.ctl(&["status"])
    });
}
