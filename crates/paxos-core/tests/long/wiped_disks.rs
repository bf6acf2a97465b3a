//! Random schedules from the first start on, with default configurations: late founders, lost,
//! repeated and reordered messages, crashes that lose unsynced records, and wiped disks.
//!
//! No key may get two decisions, and a majority that has kept its disks must keep deciding.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use paxos_core::{Config, Paxos, Request};
use transport::cluster::{Cluster, ClusterError};
use transport::environment::{Choose, Seeded};
use transport::groups::{self, GroupId, Groups};
use transport::{NodeId, Recover, RequestId};

use crate::common::majority;

const SEEDS: u64 = 2_000;
const STEP: Duration = Duration::from_millis(40);

/// A node that decides a value for each of `KEYS` keys.
trait Subject: Recover<Record: Clone, Message: Clone> {
    const KEYS: u64;
    fn configure(id: NodeId, size: u32) -> Self::Config;
    fn proposal(key: u64, value: u64) -> Self::Request;
    fn decision(&self, key: u64) -> Option<u64>;
}

impl Subject for Paxos<u64> {
    const KEYS: u64 = 1;

    fn configure(id: NodeId, size: u32) -> Config {
        Config::new(id, majority(size)).unwrap()
    }

    fn proposal(_: u64, value: u64) -> Request<u64> {
        Request::Propose { id: RequestId(value), value }
    }

    fn decision(&self, _: u64) -> Option<u64> {
        self.decided().copied()
    }
}

impl Subject for Groups<Paxos<u64>> {
    const KEYS: u64 = 8;

    fn configure(id: NodeId, size: u32) -> Self::Config {
        let paxos = Paxos::configure(id, size);
        let config = groups::Config::new(id, (0..size).map(NodeId));
        config.on_demand(move |_| Some(paxos.clone())).log_bytes(500)
    }

    fn proposal(key: u64, value: u64) -> Self::Request {
        groups::Request::Ask { group: GroupId(key), request: Paxos::proposal(key, value) }
    }

    fn decision(&self, key: u64) -> Option<u64> {
        self.get(GroupId(key))?.decided().copied()
    }
}

struct Run<P: Subject> {
    seed: u64,
    nodes: Vec<NodeId>,
    cluster: Cluster<P>,
    random: Seeded,
    syncs_at_once: bool,
    wiped: BTreeSet<NodeId>,
    wiped_max: usize,
    has_lost_records: bool,
    proposals: u64,
    decisions: BTreeMap<u64, u64>,
}

impl<P: Subject> Run<P> {
    fn new(seed: u64) -> Result<Self, ClusterError> {
        let size = [3, 3, 5][seed as usize / 4 % 3];
        let nodes: Vec<NodeId> = (0..size).map(NodeId).collect();
        // `start` would skip the handshake, so the schedule starts each node.
        let mut cluster = Cluster::new(nodes.clone(), |id| P::configure(id, size)).with_seed(seed);

        // A quarter of the runs wipe nothing. Another may wipe all disks but one after a calm start.
        let minority = nodes.len() / 2;
        let wiped_max = [0, minority, minority, nodes.len() - 1][seed as usize % 4];
        if wiped_max > minority {
            nodes.iter().try_for_each(|&node| cluster.restart(node))?;
            cluster.run(Duration::from_secs(1))?;
        }

        let mut random = Seeded::new(!seed);
        let syncs_at_once = random.choose(2) == 0;
        cluster.sync_at_once(syncs_at_once);
        Ok(Self {
            seed,
            nodes,
            cluster,
            random,
            syncs_at_once,
            wiped: BTreeSet::new(),
            wiped_max,
            has_lost_records: false,
            proposals: 0,
            decisions: BTreeMap::new(),
        })
    }

    fn step(&mut self) -> Result<(), ClusterError> {
        let Self { cluster, random, .. } = self;
        let node = self.nodes[random.choose(self.nodes.len() as u64) as usize];
        let index = random.choose(cluster.wire.len() as u64) as usize;
        let is_up = cluster.process(node).is_some();

        match random.choose(100) {
            0..34 if !cluster.wire.is_empty() => cluster.deliver(index)?,
            34..37 => drop(cluster.wire.remove(index)),
            37..39 => cluster.wire.extend(cluster.wire.get(index).cloned()),
            39..54 if is_up => cluster.sync(node)?,
            54..62 => drop(cluster.tick()?),
            62..72 => {
                // One message stays in flight, perhaps for long.
                let delayed = cluster.wire.remove(index);
                cluster.sync_at_once(true);
                cluster.run(STEP * (1 + random.choose(8) as u32))?;
                cluster.sync_at_once(self.syncs_at_once);
                cluster.wire.extend(delayed);
            }
            72..77 if is_up => {
                let key = random.choose(P::KEYS);
                self.propose(node, key)?;
            }
            77..80 => cluster.crash(node, random.choose(3) as usize)?,
            80..94 => cluster.restart(node)?,
            94..96 => {
                cluster.heal();
                cluster.partition(&[node]);
            }
            96..98 => cluster.heal(),
            98.. if self.wiped.contains(&node) || self.wiped.len() < self.wiped_max => {
                self.has_lost_records |= !cluster.nodes()[&node].disk().durable().is_empty();
                cluster.replace_disk(node, [])?;
                self.wiped.insert(node);
            }
            _ => {}
        }
        self.check_agreement();
        Ok(())
    }

    fn propose(&mut self, node: NodeId, key: u64) -> Result<(), ClusterError> {
        self.proposals += 1;
        self.cluster.request(node, P::proposal(key, self.proposals))
    }

    fn check_agreement(&mut self) {
        for process in self.nodes.iter().filter_map(|&node| self.cluster.process(node)) {
            for (key, value) in (0..P::KEYS).filter_map(|key| Some((key, process.decision(key)?))) {
                let first = *self.decisions.entry(key).or_insert(value);
                assert_eq!(first, value, "seed {}: key {key} has two decisions", self.seed);
            }
        }
    }

    /// Ends the faults, and proposes for every key on every node that has kept its disk.
    fn finish(&mut self) -> Result<(), ClusterError> {
        self.cluster.heal();
        self.cluster.sync_at_once(true);
        for &node in &self.nodes {
            self.cluster.restart(node)?;
            self.cluster.sync(node)?;
        }

        let mut intact = self.nodes.clone();
        intact.retain(|node| !self.wiped.contains(node));
        for &node in &intact {
            (0..P::KEYS).try_for_each(|key| self.propose(node, key))?;
        }
        self.cluster.run(Duration::from_secs(5))?;
        self.check_agreement();

        if intact.len() > self.nodes.len() / 2 {
            for node in intact {
                let process = self.cluster.running(node)?;
                let has_decided = (0..P::KEYS).all(|key| process.decision(key).is_some());
                assert!(has_decided, "seed {}: {node} does not decide", self.seed);
            }
        }
        Ok(())
    }
}

fn campaign<P: Subject>() {
    let mut losses = 0;
    for seed in 0..SEEDS {
        let mut run = Run::<P>::new(seed).unwrap();
        (0..600).for_each(|_| run.step().unwrap());
        run.finish().unwrap();
        losses += u64::from(run.has_lost_records);
    }
    assert!(losses > SEEDS / 2, "only {losses} runs have lost records");
}

#[test]
fn one_instance_survives_wiped_disks() {
    campaign::<Paxos<u64>>();
}

#[test]
fn keys_on_demand_survive_wiped_disks() {
    campaign::<Groups<Paxos<u64>>>();
}
