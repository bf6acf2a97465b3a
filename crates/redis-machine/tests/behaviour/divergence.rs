//! Detection and fencing of a replica whose state differs, as in etcd-io/etcd#12535.

use std::time::Duration;

use raft_core::{Batch, Index, Record};
use redis_machine::{Calls, Command, Event, Message, Node, NodeConfig, Refusal, Request, Verdict};
use transport::cluster::Cluster;
use transport::{Ends, NodeId, Process, Recover, RequestId};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const SECOND: Duration = Duration::from_secs(1);
const RIGHT: &str = "$4\r\n1000\r\n";

struct World {
    cluster: Cluster<Node>,
    ids: Vec<NodeId>,
}

impl World {
    /// Nodes that compare only on request.
    fn new(nodes: u32) -> Self {
        Self::with(nodes, |config| config.comparison_interval(Duration::ZERO))
    }

    /// A cluster that node 1 leads, with a balance of 1000.
    fn with(nodes: u32, adjust: fn(NodeConfig) -> NodeConfig) -> Self {
        let ids: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
        let config = |id| {
            let raft = raft_core::Config::new(id, ids.clone()).unwrap();
            adjust(NodeConfig::new(raft.members_change().kept_bytes_max(0)))
        };
        let mut cluster = Cluster::<Node>::new(ids.clone(), config).start().unwrap();
        cluster.wake(ONE).unwrap();
        cluster.run(SECOND).unwrap();
        let mut world = Self { cluster, ids };
        assert_eq!(world.ask(ONE, &["SET", "balance", "1000"]), "+OK\r\n");
        world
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

    fn ask(&mut self, node: NodeId, call: &[&str]) -> String {
        self.send(node, 1, call);
        self.outcome(node, 1)
    }

    /// Restarts a node with another balance in its log, and so in its state.
    fn tamper(&mut self, node: NodeId, balance: &str) {
        let change = |command: &Command| match command.calls.to_string().starts_with("SET balance")
        {
            true => Command { calls: Calls::new([&["SET", "balance", balance][..]]), ..*command },
            false => command.clone(),
        };
        let records = self.cluster.nodes()[&node].disk().durable().iter();
        let records = records.map(|stored| match &stored.record {
            Record::Append(batch) if !batch.is_blank() => {
                let commands = batch.entries().iter().map(change);
                Record::Append(Batch::commands(batch.term(), batch.first(), commands).unwrap())
            }
            record => record.clone(),
        });
        let records: Vec<_> = records.collect();
        self.cluster.replace_disk(node, records).unwrap();
        self.cluster.restart(node).unwrap();
        self.run(1);
    }

    fn compare(&mut self) {
        assert!(self.ask(ONE, &["COMPARE"]).starts_with(':'));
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
        let mut world = Self::new(3);
        world.tamper(THREE, "9000");
        world.compare();
        assert_eq!(world.verdicts(), "agrees agrees diverged");
        world
    }

    /// Three nodes, of which node 3 leads and has diverged unnoticed.
    fn led_astray() -> Self {
        let mut world = Self::new(3);
        world.tamper(THREE, "9000");
        assert_eq!(world.ask(ONE, &["FAILOVER", "3"]), "+OK\r\n");
        assert_eq!(world.ask(ONE, &["GET", "balance"]), "$4\r\n9000\r\n");
        world
    }
}

#[test]
fn equal_replicas_agree_on_request_while_clients_write() {
    for nodes in [1, 2, 3] {
        let mut world = World::new(nodes);
        let index = world.ask(NodeId(nodes), &["COMPARE"]);
        assert_eq!(world.ask(ONE, &["COMPARE"]), index, "a running comparison is shared");
        assert_eq!(world.ask(ONE, &["INCR", "balance"]), ":1001\r\n");
        assert!(world.node(ONE).is_comparing(), "the write has not waited for the scan");
        world.run(1);
        assert_eq!(world.verdicts(), vec!["agrees"; nodes as usize].join(" "));
        assert_eq!(format!(":{}\r\n", world.node(ONE).comparisons()[0].index.0), index);
    }
}

#[test]
fn a_diverged_follower_is_found_in_the_background_and_stops_serving() {
    let mut world = World::with(3, |config| config);
    world.tamper(THREE, "9000");
    let pop = Calls::new([&["BLPOP", "jobs", "0"][..]]);
    world.cluster.request(THREE, Request::blocking(RequestId(2), &pop, None)).unwrap();
    world.run(60);
    assert_eq!(world.verdicts(), "agrees agrees diverged");
    assert!(world.cluster.events(THREE).contains(&Event::Missed), "subscribers must leave");
    let refused = Event::Refused { id: RequestId(2), refusal: Refusal::Diverged };
    assert!(world.cluster.events(THREE).contains(&refused));
    assert_eq!(world.ask(THREE, &["GET", "balance"]), "Diverged");
    assert_eq!(world.ask(THREE, &["INCR", "balance"]), "Diverged");
    assert_eq!(world.ask(TWO, &["GET", "balance"]), RIGHT);
    assert!(world.ask(THREE, &["FAILOVER", "3"]).contains("has diverged"));
    assert_eq!(world.ask(ONE, &["FORGET", "3"]), "+OK\r\n");
    world.cluster.crash(THREE, 0).unwrap();
    world.run(1);
    assert_eq!(world.verdicts(), "agrees agrees");
}

#[test]
fn a_diverged_node_reports_no_messages() {
    let mut world = World::with(3, NodeConfig::report_messages);
    world.tamper(THREE, "9000");
    world.compare();
    world.ask(
        ONE,
        &["EVAL", "return redis.call('PUBLISH', 'c', redis.call('GET', 'balance'))", "0"],
    );
    world.run(1);
    let has_news = |node| world.cluster.events(node).iter().any(|it| matches!(it, Event::News(_)));
    assert_eq!([TWO, THREE].map(has_news), [true, false]);
}

#[test]
fn a_diverged_leader_hands_over_at_once_and_answers_nothing_meanwhile() {
    let mut world = World::led_astray();
    world.ask(ONE, &["COMPARE"]);
    world.cluster.run_until(|cluster| cluster.process(THREE).unwrap().is_diverged()).unwrap();
    let found = world.cluster.now();
    assert_eq!(world.ask(ONE, &["GET", "balance"]), RIGHT);
    assert!(!world.leads(THREE) && world.cluster.now().since(found) < SECOND / 10);
}

#[test]
fn a_diverged_leader_steps_down_even_if_the_transfer_fails() {
    let mut world = World::led_astray();
    world.ask(ONE, &["COMPARE"]);
    let (end, mut has_asked) = (world.cluster.now() + 10 * SECOND, false);
    while world.leads(THREE) {
        assert!(world.cluster.now() < end, "it still leads");
        world.cluster.wire.retain(|envelope| {
            !matches!(envelope.message, Message::Raft(raft_core::Message::TimeoutNow { .. }))
        });
        if world.node(THREE).is_diverged() && !std::mem::replace(&mut has_asked, true) {
            world.send(ONE, 2, &["GET", "balance"]);
        } else if world.cluster.wire.is_empty() {
            world.cluster.advance(Duration::from_millis(1));
            for id in [ONE, TWO, THREE] {
                world.cluster.step(id, transport::Input::Wake).unwrap();
            }
        } else {
            world.cluster.deliver(0).unwrap();
        }
    }
    assert_eq!(world.outcome(ONE, 2), RIGHT);
}

#[test]
fn a_diverged_node_votes_and_lends_its_log_but_is_not_elected() {
    let mut world = World::diverged();
    // Node 3 gets the longest log of the two that survive, so only it could win at once.
    world.cluster.partition(&[TWO]);
    assert_eq!(world.ask(ONE, &["SET", "other", "1"]), "+OK\r\n");
    let term = world.node(THREE).raft().term();
    let order = Message::Raft(raft_core::Message::TimeoutNow { term });
    world.cluster.step(THREE, transport::Input::Message { from: ONE, message: order }).unwrap();
    assert_eq!(world.node(THREE).raft().term(), term);
    world.cluster.crash(ONE, 0).unwrap();
    world.run(3);
    world.cluster.heal();
    for _ in 0..20 {
        world.cluster.wake(THREE).unwrap();
        world.cluster.settle().unwrap();
        assert!(!world.leads(THREE));
    }
    world.run(5);
    assert!(world.leads(TWO));
    assert_eq!(world.ask(TWO, &["INCR", "other"]), ":2\r\n");
}

#[test]
fn a_diverged_node_sends_no_snapshot() {
    let mut world = World::with(3, |config| config.snapshots(30, 1 << 20));
    world.tamper(THREE, "9000");
    world.compare();
    world.cluster.partition(&[TWO]);
    (0..70).for_each(|_| drop(world.ask(ONE, &["INCR", "other"])));
    assert!(world.node(THREE).raft().log().base().index > world.node(TWO).raft().commit());
    world.cluster.crash(ONE, 0).unwrap();
    world.cluster.heal();
    world.run(10);
    assert_eq!(world.node(TWO).snapshots().1, 0);
    world.cluster.restart(ONE).unwrap();
    world.run(5);
    assert_eq!(world.ask(TWO, &["GET", "balance"]), RIGHT);
}

#[test]
fn two_nodes_that_differ_only_warn() {
    let mut world = World::new(2);
    world.tamper(TWO, "9000");
    world.compare();
    assert_eq!(world.verdicts(), "differs differs");
    for node in [ONE, TWO] {
        assert_eq!(world.ask(node, &["SET", "balance", "5"]), "+OK\r\n");
    }
    world.compare();
    assert_eq!(world.verdicts(), "agrees agrees");
}

#[test]
fn a_restart_ends_the_fencing_only_if_it_has_repaired_the_state() {
    let mut world = World::diverged();
    // The verdict outlasts a comparison that the node misses, and a restart of each other node.
    world.cluster.crash(THREE, 0).unwrap();
    world.compare();
    world.run(5);
    for node in [TWO, ONE] {
        world.cluster.crash(node, 0).unwrap();
        world.cluster.restart(node).unwrap();
        world.run(3);
    }
    world.cluster.restart(THREE).unwrap();
    world.run(3);
    assert_eq!(world.ask(THREE, &["GET", "balance"]), "Diverged");
    world.tamper(THREE, "1000");
    world.run(2);
    assert_eq!(world.verdicts(), "agrees agrees agrees");
    assert_eq!(world.ask(THREE, &["GET", "balance"]), RIGHT);
}

#[test]
fn the_first_comparison_after_a_restart_of_all_nodes_is_early() {
    let mut world = World::with(3, |config| config);
    world.tamper(THREE, "9000");
    for node in [ONE, TWO] {
        world.cluster.crash(node, 0).unwrap();
        world.cluster.restart(node).unwrap();
    }
    world.run(7);
    assert_eq!(world.verdicts(), "agrees agrees diverged");
}

#[test]
fn a_node_that_reaches_only_the_leader_learns_its_verdict() {
    let mut world = World::new(3);
    world.tamper(THREE, "9000");
    world.cluster.cut(TWO, THREE);
    world.compare();
    assert_eq!(world.node(THREE).comparisons()[2].verdict().0, Verdict::Diverged);
}

#[test]
fn nothing_is_compared_before_cluster_version_5() {
    let mut world =
        World::with(3, |config| config.cluster_version_max(4).comparison_interval(SECOND));
    let last = |world: &World| -> Index { world.node(ONE).raft().log().last().index };
    let before = last(&world);
    assert!(world.ask(TWO, &["COMPARE"]).contains("all members must run this release"));
    world.run(5);
    assert_eq!((last(&world), world.verdicts().as_str()), (before, ""));
    assert_eq!(world.node(ONE).rules().begun, 4);
}

#[test]
fn fence_survives_a_restart_of_all_nodes() {
    let mut world = World::diverged();
    for node in [ONE, TWO, THREE] {
        world.cluster.crash(node, 0).unwrap();
    }
    for node in [THREE, ONE, TWO] {
        world.cluster.restart(node).unwrap();
        assert_eq!(world.ask(THREE, &["GET", "balance"]), "Diverged");
        world.run(3);
    }

    world.tamper(THREE, "1000");
    world.run(2);
    world.cluster.crash(THREE, 0).unwrap();
    world.cluster.restart(THREE).unwrap();
    assert!(!world.node(THREE).is_diverged(), "the agreement is stored too");
}

#[test]
fn fence_survives_a_crash_at_each_checkpoint() {
    let mut world = World::with(3, |config| config.snapshots(30, 1 << 20));
    world.tamper(THREE, "9000");
    world.compare();

    let config = NodeConfig::new(world.node(THREE).raft().config().clone());
    for _ in 0..200 {
        world.ask(ONE, &["INCR", "other"]);
        let mut records = world.cluster.nodes()[&THREE].disk().durable().to_vec();
        assert!(records.len() < 100, "the log is still compacted");

        let checkpoints = records.iter().filter(|it| matches!(it.record, Record::Checkpoint(_)));
        if let Some(last) = checkpoints.map(|it| it.token).max() {
            records.retain(|it| it.token <= last);
        }
        assert!(Node::recover(&config, records).unwrap().is_diverged());
    }
    assert!(world.node(THREE).snapshots().0 > 2);
}

#[test]
fn forced_recovery_lifts_the_fence() {
    let mut world = World::diverged();
    let config = world.node(THREE).raft().config().clone();
    let mut records = world.cluster.nodes()[&THREE].disk().durable().to_vec();
    let alone = raft_core::Members::majority([THREE]).unwrap();
    let rescue = raft_core::Rescue::plan(&config, records.clone(), alone).unwrap();
    records.extend(rescue.accept_loss(records.last().unwrap().token));

    world.cluster.partition(&[THREE]);
    world.cluster.replace_disk(THREE, records.into_iter().map(|it| it.record)).unwrap();
    world.cluster.restart(THREE).unwrap();
    assert_eq!(world.ask(THREE, &["GET", "balance"]), "$4\r\n9000\r\n");
}

#[test]
fn fenced_voters_elect_a_leader_if_no_other_remains() {
    let mut world = World::new(5);
    world.tamper(TWO, "8000");
    world.tamper(THREE, "9000");
    world.compare();
    for node in [5, 4, 1] {
        world.ask(ONE, &["FORGET", &node.to_string()]);
        world.cluster.crash(NodeId(node), 0).unwrap();
    }
    world.run(3);
    assert_eq!(world.verdicts(), "diverged diverged");

    for node in [TWO, THREE] {
        world.tamper(node, "1000");
    }
    world.run(3);
    assert_eq!(world.verdicts(), "agrees agrees");
}
