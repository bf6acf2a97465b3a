//! Random schedules from the first start on: late initial members, network faults, crashes and
//! wiped disks. The nodes that keep their disks lose nothing, and keep committing.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::invariants::InvariantChecker;
use raft_core::{Config, Members, Raft, Request};
use testkit::network::Network;
use transport::cluster::Cluster;
use transport::environment::Choose;
use transport::founding::Stage;
use transport::{NodeId, RequestId};

const SEEDS: u64 = 2_000;
const STEP: Duration = Duration::from_millis(40);

struct Run {
    network: Network<Raft<u64>>,
    checker: InvariantChecker<u64>,
    ids: Vec<NodeId>,
    /// The other nodes join as learners, and are then promoted.
    initial: Vec<NodeId>,
    wiped: BTreeSet<NodeId>,
    requests: u64,
}

impl Run {
    fn new(seed: u64, joining: u32) -> Self {
        let ids: Vec<NodeId> = (1..=3 + joining + (seed % 3) as u32).map(NodeId).collect();
        let initial = ids[..ids.len() - joining as usize].to_vec();
        let config = |id| match initial.contains(&id) {
            true => Config::new(id, initial.clone()).unwrap().allow_membership_changes(),
            false => Config::joining(id).unwrap(),
        };

        // A node that is up makes `Network::start` vouch for none.
        let mut cluster = Cluster::new(ids.clone(), config);
        cluster.restart(ids[0]).unwrap();
        let mut network = Network::start(cluster, seed);
        network.delay_max_ns = 60_000_000;
        network.sync_after = Some(Duration::from_millis(10));
        network.loss_per_mille = 100;
        network.repeat_per_mille = 50;

        let checker = InvariantChecker::new();
        Self { network, checker, ids, initial, wiped: BTreeSet::new(), requests: 0 }
    }

    /// Runs for one step, and checks Raft's invariants after each event.
    fn advance(&mut self) {
        let end = self.network.now() + STEP;
        while self.network.execute_next(end) {
            for raft in self.ids.iter().filter_map(|&id| self.network.process(id)) {
                self.checker.observe(raft).unwrap();
            }
        }
    }

    /// Proposes a command on every node, and takes the next step towards all nodes being voters.
    fn request(&mut self) {
        for node in self.ids.clone() {
            let Some(raft) = self.network.process(node) else { continue };
            let members = raft.members().filter(|it| it.voters().size() < self.ids.len());
            let next = members.map(|members| match members.learners() {
                [] => Members::majority(self.initial.clone())
                    .and_then(|it| it.with_learners(self.ids[self.initial.len()..].to_vec())),
                _ => Members::majority(self.ids.clone()),
            });

            self.requests += 2;
            let id = RequestId(self.requests);
            self.network.act(|it| it.request(node, Request::Propose { id, command: id.0 }));
            if let Some(next) = next {
                let (id, members) = (RequestId(id.0 + 1), Box::new(next.unwrap()));
                self.network.act(|it| it.request(node, Request::Change { id, members }));
            }
        }
    }

    fn inject_fault(&mut self) {
        let node = self.ids[self.network.random.choose(self.ids.len() as u64) as usize];
        match self.network.random.choose(12) {
            0 | 1 => self.network.crash(node),
            2 if self.wiped.contains(&node) || 2 * (self.wiped.len() + 1) < self.initial.len() => {
                self.network.crash(node);
                self.network.act(|it| it.replace_disk(node, []));
                self.wiped.insert(node);
            }
            3 => self.network.partition(&[node]),
            4 | 5 => self.network.heal(),
            _ => self.network.restart(node),
        }
        if self.network.process(node).is_none() {
            self.checker.forget(node);
        }
    }

    /// Returns the number of nodes that stay out.
    fn finish(mut self, seed: u64) -> usize {
        self.network.heal();
        self.network.loss_per_mille = 0;
        self.network.delay_max_ns = 2_000_000;
        self.ids.clone().into_iter().for_each(|id| self.network.restart(id));

        let committed = self.checker.committed().last().index;
        for _ in 0..100 {
            self.request();
            self.advance();
        }

        let raft = |id: &NodeId| self.network.running(*id).unwrap();
        for id in self.ids.iter().filter(|id| !self.wiped.contains(id)) {
            assert!(raft(id).commit_index() > committed, "seed {seed}: {}", raft(id).founding());
        }
        self.ids.iter().filter(|id| raft(id).founding().stage() == Stage::Lost).count()
    }
}

fn run_seeds(joining: u32) {
    let mut staying_out = 0;
    for seed in 0..SEEDS {
        let mut run = Run::new(seed, joining);
        for _ in 0..120 {
            run.inject_fault();
            run.request();
            run.advance();
        }
        staying_out += run.finish(seed);
    }
    assert!(staying_out as u64 > SEEDS / 4, "{staying_out} nodes stayed out");
}

#[test]
fn wiped_initial_voters_lose_nothing() {
    run_seeds(0);
}

#[test]
fn wiped_joining_nodes_lose_nothing() {
    run_seeds(1);
}
