//! Liveness under partial partitions: the cluster commits whenever some node (a *hub*) is connected
//! to a quorum, regardless of the logs' contents.
//!
//! Before the links fail, a leader writes two commands that some followers miss. All combinations
//! of leader and lagging followers are tested. The leader then stays up or crashes, and clients
//! send proposals to every node that is a leader.

use std::time::Duration;

use raft_core::{Config, Event, Outcome, Raft, Request, Role};
use testkit::graphs::{Graph, graphs_with_a_hub};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

/// Ten election timeouts.
const TIMEOUT_MS: u64 = 1_500;

struct Scenario {
    leader: u32,
    lagging: Vec<u32>,
    crashes: bool,
}

fn scenarios(nodes: u32, graph: Graph) -> impl Iterator<Item = Scenario> {
    (1..=nodes).flat_map(move |leader| {
        let others: Vec<u32> = (1..=nodes).filter(|&node| node != leader).collect();
        (0..1_u32 << others.len()).flat_map(move |choice| {
            let lags = |index: &usize| choice >> index & 1 == 1;
            let lagging = (0..others.len()).filter(lags).map(|index| others[index]);
            let lagging: Vec<u32> = lagging.collect();
            let cases = [false, true].into_iter();
            let cases = cases.filter(move |&crashes| !crashes || graph.has_hub(Some(leader)));
            cases.map(move |crashes| Scenario { leader, lagging: lagging.clone(), crashes })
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

/// The time from the link failures to the first commit of a new proposal.
fn time_to_commit_ms(nodes: u32, graph: Graph, scenario: &Scenario) -> Option<u64> {
    let ids = || (1..=nodes).map(NodeId);
    let cluster = Cluster::new(ids(), |id| Config::new(id, ids()).unwrap()).start().unwrap();
    let mut run = Run { cluster, proposed: 0 };
    let leader = NodeId(scenario.leader);
    run.cluster.wake(leader).unwrap();
    run.cluster.settle().unwrap();

    for &node in &scenario.lagging {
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
    if scenario.crashes {
        run.cluster.crash(leader, 0).unwrap();
    }

    run.proposed = LATE;
    for time_ms in (0..TIMEOUT_MS).step_by(10) {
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

/// Returns the numbers of graphs and of runs, and the longest time until a commit.
fn check_liveness(nodes: u32) -> (usize, usize, u64) {
    let graphs = graphs_with_a_hub(nodes);
    let (mut runs, mut longest_ms) = (0, 0);
    for &graph in &graphs {
        for scenario in scenarios(nodes, graph) {
            let time_ms = time_to_commit_ms(nodes, graph, &scenario);
            let Scenario { leader, lagging, crashes } = scenario;
            let time_ms = time_ms.unwrap_or_else(|| {
                panic!(
                    "no commit in {graph:?}: leader {leader}, lagging {lagging:?}, crash {crashes}"
                )
            });
            runs += 1;
            longest_ms = longest_ms.max(time_ms);
        }
    }

    eprintln!("{nodes} nodes: {} graphs, {runs} runs, at most {longest_ms} ms", graphs.len());
    (graphs.len(), runs, longest_ms)
}

#[test]
fn three_nodes_commit_with_any_hub() {
    assert_eq!(check_liveness(3).0, 8);
}

#[test]
fn four_nodes_commit_with_any_hub() {
    assert_eq!(check_liveness(4).0, 86);
}

#[test]
#[ignore = "takes minutes: `cargo xtask integration` runs it"]
fn five_nodes_commit_with_any_hub() {
    assert_eq!(check_liveness(5).0, 6_243);
}
