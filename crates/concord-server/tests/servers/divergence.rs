//! Divergence of a replica, from detection to repair, with real processes.

use raft_core::{Batch, Record};
use redis_machine::Calls;
use runtime::StoppedLog;
use transport::Stored;

use crate::harness::{Node, Outcome, Site, ctl, expect};

/// Nodes 1, 2 and 3.
struct Cluster {
    nodes: [Option<Node>; 3],
    site: Site,
}

impl Cluster {
    fn new() -> Self {
        let mut cluster = Self { nodes: [None, None, None], site: Site::new() };
        (1..=3).for_each(|node| cluster.start(node, "0"));
        cluster
    }

    fn node(&self, node: usize) -> &Node {
        self.nodes[node - 1].as_ref().expect("a running node")
    }

    fn start(&mut self, node: usize, interval: &str) {
        let options = ["--compare-interval", interval];
        self.nodes[node - 1] = Some(self.site.member(node, self.site.ports, &options));
    }

    fn kill(&mut self, node: usize) {
        self.nodes[node - 1] = None;
    }

    /// Restarts a node with another balance in its log, and so in its state.
    fn tamper(&mut self, node: usize, balance: &str) {
        self.kill(node);
        let opened = StoppedLog::open::<Record<redis_machine::Command>>(self.site.data(node));
        let (mut log, records) = opened.unwrap();

        let sets_balance =
            |it: &redis_machine::Command| it.calls.to_string().starts_with("SET balance");
        let change = |command: &redis_machine::Command| match sets_balance(command) {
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
        for batch in batches.skip_while(|batch| !batch.entries().iter().any(sets_balance)) {
            let changed =
                Batch::commands(batch.term(), batch.first(), batch.entries().iter().map(change));
            let record = Record::Append(changed.unwrap_or_else(|| batch.clone()));
            log.append(&[Stored { token: log.newest().next(), record }]).unwrap();
        }

        drop(log);
        self.start(node, "0");
    }

    /// The output of `ctl` at node 1, and its exit code.
    fn ctl(&self, arguments: &[&str]) -> String {
        let Outcome(code, text) = ctl(self.site.ports[0], arguments);
        format!("{text}exit code {code}")
    }
}

#[test]
fn diverged_leader_is_fenced_until_repaired() {
    let mut cluster = Cluster::new();
    let healthy = ["all nodes had the same state at entry", "exit code 0"];
    // The first write also carries the memory limit.
    expect(&["+OK"], || cluster.node(1).request("SET first 1"));
    expect(&["+OK"], || cluster.node(1).request("SET balance 1000"));
    expect(&healthy, || cluster.ctl(&["status", "--compare"]));

    cluster.tamper(2, "9000");
    expect(&["node 2 leads", ":9000"], || {
        cluster.ctl(&["transfer", "2"]) + &cluster.node(2).request("INCRBY balance 0")
    });
    // Each node replies from its own state.
    assert_eq!(cluster.node(1).request("INCRBY balance 0"), ":1000");
    expect(&["diverged from the majority at entry", "exit code 1"], || {
        cluster.ctl(&["status", "--compare"])
    });
    expect(&[":1000"], || cluster.node(1).request("INCRBY balance 0"));
    expect(&[r#""verdict":"diverged""#, "exit code 1"], || cluster.ctl(&["status", "--json"]));
    expect(&["has diverged, and must not lead"], || cluster.ctl(&["transfer", "2"]));
    for command in ["GET balance", "BACKUP BEGIN"] {
        expect(&["-CLUSTERDOWN The data of this node differs"], || {
            cluster.node(2).request(command)
        });
    }
    assert_eq!(
        cluster.node(2).request("CLUSTER SNAPSHOT 1"),
        ":0",
        "a diverged node must not offer a snapshot"
    );

    let file = cluster.site.path().join("backup");
    ctl(cluster.site.ports[1], &["backup", file.to_str().unwrap()])
        .expect(0, &["node 2 has diverged", "node 1 agrees"]);
    assert!(std::fs::read_to_string(file).unwrap().contains("balance\r\n$4\r\n1000"));

    expect(&["503", "diverged"], || cluster.node(2).probe("/health"));
    expect(&["503 Service"], || cluster.node(2).probe("/ready"));
    expect(&["200 OK"], || cluster.node(2).probe("/live"));
    expect(&["\nconcord_diverged 1\n"], || cluster.node(2).probe("/metrics"));
    expect(&["\nconcord_diverged 0\n", "\nconcord_members_differing 1\n"], || {
        cluster.node(1).probe("/metrics")
    });
    for (node, line) in [(1, "node 2 has diverged"), (2, "node 2 (this node) has diverged")] {
        expect(&[line], || cluster.node(node).log());
    }

    cluster.kill(2);
    let (data, file) = (cluster.site.data(2), cluster.site.path().join("offline"));
    let (data, file) = (data.to_str().unwrap(), file.to_str().unwrap());
    let port = cluster.site.ports[0];
    ctl(port, &["backup", "--folder", data, file]).expect(2, &["has diverged", "--accept-loss"]);
    ctl(port, &["backup", "--folder", data, file, "--accept-loss"]).expect(0, &[]);
    ctl(port, &["rescue", data]).expect(2, &["has diverged"]);
    cluster.start(2, "0");

    cluster.tamper(2, "1000");
    expect(&healthy, || cluster.ctl(&["status"]));
    expect(&[":1000"], || cluster.node(2).request("INCRBY balance 0"));

    // This comparison is periodic, not requested.
    cluster.tamper(2, "9000");
    for node in [1, 3] {
        cluster.kill(node);
        cluster.start(node, "100ms");
    }
    expect(&["diverged from the majority at entry"], || {
        cluster.ctl(&["transfer", "1"]) + &cluster.ctl(&["status"])
    });
}
