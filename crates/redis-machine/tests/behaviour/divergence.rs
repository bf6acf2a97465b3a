//! Detection and fencing of a replica whose state differs, as in etcd-io/etcd#12535.

use std::time::Duration;

use raft_core::{Batch, Record};
use redis_machine::{Calls, Command, Event, Message, Node, NodeConfig, Refusal, Request, Verdict};
use transport::cluster::Cluster;
use transport::environment::Managed;
use transport::{FinalEvent, NodeId, Recover, RequestId};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const SECOND: Duration = Duration::from_secs(1);
const CORRECT_BALANCE: &str = "$4\r\n1000\r\n";

struct Harness {
    cluster: Cluster<Node>,
    ids: Vec<NodeId>,
}

impl Harness {
    /// Nodes that compare only on request.
    fn new(nodes: u32) -> Self {
        Self::with(nodes, |config| config.comparison_interval(Duration::ZERO))
    }

    /// A cluster that node 1 leads, with a balance of 1000.
    fn with(nodes: u32, adjust: fn(NodeConfig) -> NodeConfig) -> Self {
        let ids: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
        let config = |id| {
            let raft = raft_core::Config::new(id, ids.clone()).unwrap();
            adjust(NodeConfig::new(raft.allow_membership_changes().kept_bytes_max(0)))
        };
        let mut cluster = Cluster::<Node>::new(ids.clone(), config).start().unwrap();
        cluster.wake(ONE).unwrap();
        cluster.run(SECOND).unwrap();
        let mut harness = Self { cluster, ids };
        assert_eq!(harness.execute(ONE, &["SET", "balance", "1000"]), "+OK\r\n");
        harness
    }

    fn node(&self, id: NodeId) -> &Node {
        self.cluster.running(id).unwrap()
    }

    fn run(&mut self, seconds: u32) {
        self.cluster.run(seconds * SECOND).unwrap();
    }

    fn send(&mut self, node: NodeId, id: u64, call: &[&str]) {
        let (calls, is_read) = (Calls::new([call]), call[0] == "GET");
        self.cluster.request(node, Request { id: RequestId(id), calls, is_read }).unwrap();
    }

    /// The replies, or the reason for the rejection.
    fn outcome(&mut self, node: NodeId, id: u64) -> String {
        let is_end = |event: &Event| event.ends() == Some(RequestId(id));
        self.cluster.run_until(|cluster| cluster.events(node).iter().any(is_end)).unwrap();
        self.cluster.settle().unwrap();
        match self.cluster.take_events(node).into_iter().find(is_end) {
            Some(Event::Done { replies, .. }) => String::from_utf8(replies.to_vec()).unwrap(),
            Some(Event::Refused { refusal, .. }) => format!("{refusal:?}"),
            other => format!("{other:?}"),
        }
    }

    fn execute(&mut self, node: NodeId, call: &[&str]) -> String {
        self.send(node, 1, call);
        self.outcome(node, 1)
    }

    /// Rewrites the balance in a node's log, and restarts the node so that its state changes too.
    fn tamper(&mut self, node: NodeId, balance: &str) {
        let change = |command: &Command| match command.calls.to_string().starts_with("SET balance")
        {
            true => Command { calls: Calls::new([&["SET", "balance", balance][..]]), ..*command },
            false => command.clone(),
        };
        self.rewrite_log(node, change);
        self.cluster.restart(node).unwrap();
        self.run(1);
    }

    /// Stops a node, and changes the commands in its log.
    fn rewrite_log(&mut self, node: NodeId, change: impl Fn(&Command) -> Command) {
        let records = self.cluster.nodes()[&node].disk().durable().iter();
        let records = records.map(|stored| match &stored.record {
            Record::Append(batch) if !batch.is_blank() => {
                let commands = batch.entries().iter().map(&change);
                Record::Append(Batch::commands(batch.term(), batch.first(), commands).unwrap())
            }
            record => record.clone(),
        });

        let records: Vec<_> = records.collect();
        self.cluster.replace_disk(node, records).unwrap();
    }

    fn compare(&mut self) {
        assert!(self.execute(ONE, &["COMPARE"]).starts_with(':'));
        self.run(1);
    }

    /// The verdicts, which all running nodes must share.
    fn verdicts(&self) -> String {
        let views = self.ids.iter().filter_map(|&id| self.cluster.process(id)).map(|node| {
            let names = node.comparisons().iter().map(|row| row.verdict().0.name());
            names.collect::<Vec<_>>().join(" ")
        });
        let views: Vec<String> = views.collect();
        assert!(views.iter().all(|view| *view == views[0]), "{views:?}");
        views[0].clone()
    }

    fn leads(&self, node: NodeId) -> bool {
        self.node(node).raft().leader() == Some(node)
    }

    /// Three nodes, of which node 3 is known to have diverged.
    fn diverged() -> Self {
        let mut harness = Self::new(3);
        harness.tamper(THREE, "9000");
        harness.compare();
        assert_eq!(harness.verdicts(), "agrees agrees diverged");
        harness
    }

    /// Nodes 2 and 3 are the only members, and both are known to have diverged.
    fn fully_fenced() -> Self {
        let mut harness = Self::new(5);
        harness.tamper(TWO, "8000");
        harness.tamper(THREE, "9000");
        harness.compare();
        for node in [5, 4, 1] {
            harness.execute(ONE, &["FORGET", &node.to_string()]);
            harness.cluster.crash(NodeId(node), 0).unwrap();
        }
        harness.run(3);
        assert_eq!(harness.verdicts(), "diverged diverged");
        harness
    }

    /// Three nodes, of which node 3 is the leader and has an undetected divergence.
    fn with_diverged_leader() -> Self {
        let mut harness = Self::new(3);
        harness.tamper(THREE, "9000");
        assert_eq!(harness.execute(ONE, &["FAILOVER", "3"]), "+OK\r\n");
        assert_eq!(harness.execute(THREE, &["GET", "balance"]), "$4\r\n9000\r\n");
        assert_eq!(harness.execute(ONE, &["GET", "balance"]), CORRECT_BALANCE);
        harness
    }
}

#[test]
fn equal_replicas_agree_during_writes() {
    for nodes in [1, 2, 3] {
        let mut harness = Harness::new(nodes);
        let index = harness.execute(NodeId(nodes), &["COMPARE"]);
        assert_eq!(
            harness.execute(ONE, &["COMPARE"]),
            index,
            "the running comparison should be reused"
        );
        assert_eq!(harness.execute(ONE, &["INCR", "balance"]), ":1001\r\n");
        assert!(harness.node(ONE).is_comparing(), "the write should not wait for the scan");
        harness.run(1);
        assert_eq!(harness.verdicts(), vec!["agrees"; nodes as usize].join(" "));
        assert_eq!(format!(":{}\r\n", harness.node(ONE).comparisons()[0].index.0), index);
    }
}

#[test]
fn periodic_comparison_fences_diverged_follower() {
    let mut harness = Harness::with(3, |config| config);
    harness.tamper(THREE, "9000");
    let pop = Calls::new([&["BLPOP", "jobs", "0"][..]]);
    harness.cluster.request(THREE, Request::blocking(RequestId(2), &pop, None)).unwrap();
    harness.run(60);

    assert_eq!(harness.verdicts(), "agrees agrees diverged");
    assert!(
        harness.cluster.events(THREE).contains(&Event::Missed),
        "subscribers must be disconnected"
    );
    let refused = Event::Refused { id: RequestId(2), refusal: Refusal::Diverged };
    assert!(harness.cluster.events(THREE).contains(&refused));

    assert_eq!(harness.execute(THREE, &["GET", "balance"]), "Diverged");
    assert_eq!(harness.execute(THREE, &["INCR", "balance"]), "Diverged");
    assert_eq!(harness.execute(TWO, &["GET", "balance"]), CORRECT_BALANCE);
    assert!(harness.execute(THREE, &["FAILOVER", "3"]).contains("has diverged"));

    assert_eq!(harness.execute(ONE, &["FORGET", "3"]), "+OK\r\n");
    harness.cluster.crash(THREE, 0).unwrap();
    harness.run(1);
    assert_eq!(harness.verdicts(), "agrees agrees");
}

#[test]
fn diverged_node_delivers_no_messages() {
    let mut harness = Harness::with(3, NodeConfig::report_messages);
    harness.tamper(THREE, "9000");
    harness.compare();
    harness.execute(
        ONE,
        &["EVAL", "return redis.call('PUBLISH', 'c', redis.call('GET', 'balance'))", "0"],
    );
    harness.run(1);
    let has_messages =
        |node| harness.cluster.events(node).iter().any(|it| matches!(it, Event::Published(_)));
    assert_eq!([TWO, THREE].map(has_messages), [true, false]);
}

#[test]
fn diverged_leader_transfers_leadership_without_serving() {
    let mut harness = Harness::with_diverged_leader();
    harness.execute(ONE, &["COMPARE"]);
    harness.cluster.run_until(|cluster| cluster.process(THREE).unwrap().is_diverged()).unwrap();
    let found = harness.cluster.now();
    assert_eq!(harness.execute(ONE, &["GET", "balance"]), CORRECT_BALANCE);
    assert!(!harness.leads(THREE) && harness.cluster.now().since(found) < SECOND / 10);
}

#[test]
fn diverged_leader_steps_down_if_transfer_fails() {
    let mut harness = Harness::with_diverged_leader();
    harness.execute(ONE, &["COMPARE"]);

    let (end, mut is_read_sent) = (harness.cluster.now() + 10 * SECOND, false);
    while harness.leads(THREE) {
        assert!(harness.cluster.now() < end, "the diverged leader did not step down");
        harness.cluster.wire.retain(|envelope| {
            !matches!(envelope.message, Message::Raft(raft_core::Message::TimeoutNow { .. }))
        });
        if harness.node(THREE).is_diverged() && !std::mem::replace(&mut is_read_sent, true) {
            harness.send(ONE, 2, &["GET", "balance"]);
        } else if harness.cluster.wire.is_empty() {
            harness.cluster.advance(Duration::from_millis(1));
            for id in [ONE, TWO, THREE] {
                harness.cluster.step(id, transport::Input::Wake).unwrap();
            }
        } else {
            harness.cluster.deliver(0).unwrap();
        }
    }

    assert_eq!(harness.outcome(ONE, 2), CORRECT_BALANCE);
}

#[test]
fn diverged_node_replicates_but_is_not_elected() {
    let mut harness = Harness::diverged();
    // Give node 3 the longer log of the two survivors, so that node 2 needs its entries and its
    // vote.
    harness.cluster.partition(&[TWO]);
    assert_eq!(harness.execute(ONE, &["SET", "other", "1"]), "+OK\r\n");

    let term = harness.node(THREE).raft().term();
    let timeout_now = Message::Raft(raft_core::Message::TimeoutNow { term });
    harness
        .cluster
        .step(THREE, transport::Input::Message { from: ONE, message: timeout_now })
        .unwrap();
    assert_eq!(harness.node(THREE).raft().term(), term);

    harness.cluster.crash(ONE, 0).unwrap();
    harness.run(3);
    harness.cluster.heal();
    for _ in 0..20 {
        harness.cluster.wake(THREE).unwrap();
        harness.cluster.settle().unwrap();
        assert!(!harness.leads(THREE));
    }

    harness.run(5);
    assert!(harness.leads(TWO));
    assert_eq!(harness.execute(TWO, &["INCR", "other"]), ":2\r\n");
}

#[test]
fn diverged_node_sends_no_snapshot() {
    let mut harness = Harness::with(3, |config| config.snapshots(30, 1 << 20));
    harness.tamper(THREE, "9000");
    harness.compare();

    harness.cluster.partition(&[TWO]);
    (0..70).for_each(|_| drop(harness.execute(ONE, &["INCR", "other"])));
    assert!(
        harness.node(THREE).raft().log().base().index > harness.node(TWO).raft().commit_index()
    );

    harness.cluster.crash(ONE, 0).unwrap();
    harness.cluster.heal();
    harness.run(10);
    assert_eq!(harness.node(TWO).snapshots().1, 0);

    harness.cluster.restart(ONE).unwrap();
    harness.run(5);
    assert_eq!(harness.execute(TWO, &["GET", "balance"]), CORRECT_BALANCE);
}

#[test]
fn two_node_mismatch_only_warns() {
    let mut harness = Harness::new(2);
    harness.tamper(TWO, "9000");
    harness.compare();
    assert_eq!(harness.verdicts(), "differs differs");
    for node in [ONE, TWO] {
        assert_eq!(harness.execute(node, &["SET", "balance", "5"]), "+OK\r\n");
    }
    harness.compare();
    assert_eq!(harness.verdicts(), "agrees agrees");
}

#[test]
fn restart_lifts_fence_only_after_repair() {
    let mut harness = Harness::diverged();
    // The verdict outlasts a comparison that the node misses, and a restart of each other node.
    harness.cluster.crash(THREE, 0).unwrap();
    harness.compare();
    harness.run(5);
    for node in [TWO, ONE] {
        harness.cluster.crash(node, 0).unwrap();
        harness.cluster.restart(node).unwrap();
        harness.run(3);
    }
    harness.cluster.restart(THREE).unwrap();
    harness.run(3);
    assert_eq!(harness.execute(THREE, &["GET", "balance"]), "Diverged");

    harness.tamper(THREE, "1000");
    harness.run(2);
    assert_eq!(harness.verdicts(), "agrees agrees agrees");
    assert_eq!(harness.execute(THREE, &["GET", "balance"]), CORRECT_BALANCE);
}

#[test]
fn full_restart_triggers_early_comparison() {
    let mut harness = Harness::with(3, |config| config);
    harness.tamper(THREE, "9000");
    for node in [ONE, TWO] {
        harness.cluster.crash(node, 0).unwrap();
        harness.cluster.restart(node).unwrap();
    }
    harness.run(7);
    assert_eq!(harness.verdicts(), "agrees agrees diverged");
}

#[test]
fn verdict_reaches_node_through_leader() {
    let mut harness = Harness::new(3);
    harness.tamper(THREE, "9000");
    harness.cluster.cut(TWO, THREE);
    harness.compare();
    assert_eq!(harness.node(THREE).comparisons()[2].verdict().0, Verdict::Diverged);
}

#[test]
fn fence_survives_a_restart_of_all_nodes() {
    let mut harness = Harness::diverged();
    for node in [ONE, TWO, THREE] {
        harness.cluster.crash(node, 0).unwrap();
    }
    for node in [THREE, ONE, TWO] {
        harness.cluster.restart(node).unwrap();
        assert_eq!(harness.execute(THREE, &["GET", "balance"]), "Diverged");
        harness.run(3);
    }

    harness.tamper(THREE, "1000");
    harness.run(2);
    harness.cluster.crash(THREE, 0).unwrap();
    harness.cluster.restart(THREE).unwrap();
    assert!(!harness.node(THREE).is_diverged(), "lifting the fence should be durable");
}

#[test]
fn fence_survives_a_crash_at_each_checkpoint() {
    let mut harness = Harness::with(3, |config| config.snapshots(30, 1 << 20));
    harness.tamper(THREE, "9000");
    harness.compare();

    let config = NodeConfig::new(harness.node(THREE).raft().config().clone());
    for _ in 0..200 {
        harness.execute(ONE, &["INCR", "other"]);
        let mut records = harness.cluster.nodes()[&THREE].disk().durable().to_vec();
        assert!(records.len() < 100, "the log should still be compacted");

        let checkpoints = records.iter().filter(|it| matches!(it.record, Record::Checkpoint(_)));
        if let Some(last) = checkpoints.map(|it| it.token).max() {
            records.retain(|it| it.token <= last);
        }
        assert!(Node::recover(&config, records).unwrap().is_diverged());
    }
    assert!(harness.node(THREE).snapshots().0 > 2);
}

#[test]
fn forced_recovery_lifts_the_fence() {
    let mut harness = Harness::diverged();
    let config = harness.node(THREE).raft().config().clone();
    let mut records = harness.cluster.nodes()[&THREE].disk().durable().to_vec();
    let alone = raft_core::Members::majority([THREE]).unwrap();
    let rescue =
        raft_core::forced_recovery::ForcedRecovery::plan(&config, records.clone(), alone).unwrap();
    records.extend(rescue.accept_loss(records.last().unwrap().token));

    harness.cluster.partition(&[THREE]);
    harness.cluster.replace_disk(THREE, records.into_iter().map(|it| it.record)).unwrap();
    harness.cluster.restart(THREE).unwrap();
    assert_eq!(harness.execute(THREE, &["GET", "balance"]), "$4\r\n9000\r\n");
}

#[test]
fn fully_fenced_cluster_still_elects_leader() {
    let mut harness = Harness::fully_fenced();
    for node in [TWO, THREE] {
        harness.tamper(node, "1000");
    }
    harness.run(3);
    assert_eq!(harness.verdicts(), "agrees agrees");
}

/// The data of an earlier release: the logs end at cluster version 7.
#[test]
fn fully_fenced_cluster_reaches_minimum_version() {
    let mut harness = Harness::fully_fenced();
    let downgrade = |command: &Command| match command.calls.to_string().starts_with("RULES 9") {
        true => Command { calls: Calls::new([["RULES", "7", "1"].as_slice()]), ..*command },
        false => command.clone(),
    };
    for node in [TWO, THREE] {
        harness.rewrite_log(node, downgrade);
    }
    for node in [TWO, THREE] {
        harness.cluster.restart(node).unwrap();
    }

    harness.run(5);
    assert_eq!(harness.node(TWO).cluster_versions().active, 9);
    assert!(harness.execute(TWO, &["COMPARE"]).starts_with(':'));
}
