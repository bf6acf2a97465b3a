//! Liveness under partial partitions: the cluster commits whenever one node is connected to a
//! quorum, whatever the logs contain.
//!
//! Before links fail, each node in turn leads, and writes two commands that some of the others
//! miss. Every choice of these is tried. Then the leader stays up or crashes, and clients propose
//! to every leader.

use std::time::Duration;

use raft_core::{Config, Event, Outcome, Raft, Request, Role};
use transport::cluster::Cluster;
use transport::testing::{Links, graphs_with_a_hub};
use transport::{NodeId, RequestId};

/// Ten election timeouts.
const PATIENCE_MS: u64 = 1_500;

struct History {
    leader: u32,
    lagging: Vec<u32>,
    crashes: bool,
}

fn histories(nodes: u32, graph: Links) -> impl Iterator<Item = History> {
    (1..=nodes).flat_map(move |leader| {
        let others: Vec<u32> = (1..=nodes).filter(|&node| node != leader).collect();
        (0..1_u32 << others.len()).flat_map(move |choice| {
            let lags = |place: &usize| choice >> place & 1 == 1;
            let lagging = (0..others.len()).filter(lags).map(|place| others[place]);
            let lagging: Vec<u32> = lagging.collect();
            let ways = [false, true].into_iter();
            let ways = ways.filter(move |&crashes| !crashes || graph.has_hub(Some(leader)));
            ways.map(move |crashes| History { leader, lagging: lagging.clone(), crashes })
        })
    })
}

/// Commands that are proposed after the links have failed are numbered from here.
const LATE: u64 = 1_000;

struct Run {
    cluster: Cluster<Raft<u64>>,
    proposed: u64,
}

impl Run {
    fn leads(&self, node: NodeId) -> bool {
        self.cluster.process(node).is_some_and(|raft| raft.role() == Role::Leader)
    }

    fn propose(&mut self, node: NodeId) {
        self.proposed += 1;
        let (id, command) = (RequestId(self.proposed), self.proposed);
        self.cluster.request(node, Request::Propose { id, command }).unwrap();
    }

    fn has_committed_late(&self) -> bool {
        let is_late = |event: &Event<u64>| matches!(event, Event::Proposed { id, outcome: Outcome::Committed { .. } } if id.0 > LATE);
        self.cluster.nodes().values().any(|node| node.events().iter().any(is_late))
    }
}

/// The time until a command is committed that was proposed after the links had failed.
fn goes_on_after_ms(nodes: u32, graph: Links, history: &History) -> Option<u64> {
    let ids = || (1..=nodes).map(NodeId);
    let cluster = Cluster::new(ids(), |id| Config::new(id, ids()).unwrap()).start().unwrap();
    let mut run = Run { cluster, proposed: 0 };
    let leader = NodeId(history.leader);
    run.cluster.wake(leader).unwrap();
    run.cluster.settle().unwrap();
    for &node in &history.lagging {
        run.cluster.cut(leader, NodeId(node));
    }
    for _ in 0..2 {
        run.propose(leader);
        run.cluster.settle().unwrap();
    }
    run.cluster.heal();
    for (from, to) in graph.broken() {
        run.cluster.cut_one_way(NodeId(from), NodeId(to));
    }
    if history.crashes {
        run.cluster.crash(leader, 0).unwrap();
    }
    run.proposed = LATE;
    for time_ms in (0..PATIENCE_MS).step_by(10) {
        for id in ids().filter(|&id| run.leads(id)).collect::<Vec<_>>() {
            run.propose(id);
        }
        run.cluster.run(Duration::from_millis(10)).unwrap();
        if run.has_committed_late() {
            return Some(time_ms + 10);
        }
    }
    None
}

/// How many graphs and histories there are, and the longest time until a commit.
fn go_on(nodes: u32) -> (usize, usize, u64) {
    let graphs = graphs_with_a_hub(nodes);
    let (mut runs, mut longest_ms) = (0, 0);
    for &graph in &graphs {
        for history in histories(nodes, graph) {
            let time_ms = goes_on_after_ms(nodes, graph, &history);
            let History { leader, lagging, crashes } = history;
            let time_ms = time_ms.unwrap_or_else(|| {
                panic!("{graph:?} stops: {leader} led, {lagging:?} lagged, it crashed: {crashes}")
            });
            runs += 1;
            longest_ms = longest_ms.max(time_ms);
        }
    }
    eprintln!("{nodes} nodes: {} graphs, {runs} runs, at most {longest_ms} ms", graphs.len());
    (graphs.len(), runs, longest_ms)
}

#[test]
fn every_partition_of_three_nodes_with_a_hub_goes_on() {
    assert_eq!(go_on(3).0, 8);
}

#[test]
fn every_partition_of_four_nodes_with_a_hub_goes_on() {
    assert_eq!(go_on(4).0, 86);
}

#[test]
#[ignore = "minutes: `cargo xtask integration` runs it"]
fn every_partition_of_five_nodes_with_a_hub_goes_on() {
    assert_eq!(go_on(5).0, 6_243);
}
