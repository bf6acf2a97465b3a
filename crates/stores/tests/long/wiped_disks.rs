//! Random schedules from the first start on, with default configurations: late founders, lost,
//! repeated and reordered messages, crashes that lose unsynced records, and wiped disks.
//!
//! Nothing acknowledged may be contradicted, and a majority with its disks must keep serving.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use stores::crdt::Counter;
use stores::eventual::typed::{self, CrdtStore};
use stores::{QuorumSystem, strong};
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::{NodeId, Process, Recover, RequestId};

const SEEDS: u64 = 1_000;

/// The clients of a store, and the checks of its responses.
trait Clients: Default {
    type Store: Recover<Record: Clone, Message: Clone>;

    /// The unit of the pauses in a schedule.
    const STEP: Duration;

    fn config(id: NodeId, members: &[NodeId]) -> <Self::Store as Recover>::Config;

    fn request(&mut self, id: RequestId) -> <Self::Store as Process>::Request;

    /// Checks an event, and returns the request that it completes successfully.
    fn on_event(
        &mut self,
        node: NodeId,
        event: <Self::Store as Process>::Event,
    ) -> Option<RequestId>;

    fn on_wipe(&mut self, _: NodeId) {}

    /// Checks a node that has kept its disk, at the end of a run.
    fn check_final(&self, _: &Self::Store) {}
}

/// Reads and writes of one register. Each must see the operations that completed before it began.
#[derive(Default)]
struct Register {
    newest: strong::Timestamp,
    floors: BTreeMap<RequestId, strong::Timestamp>,
}

impl Clients for Register {
    type Store = strong::Store;

    const STEP: Duration = Duration::from_millis(40);

    fn config(id: NodeId, members: &[NodeId]) -> strong::Config {
        strong::Config::new(id, QuorumSystem::majority(members.to_vec()).unwrap()).unwrap()
    }

    fn request(&mut self, id: RequestId) -> strong::Request {
        self.floors.insert(id, self.newest);
        let key = "x".into();
        match id.0 % 2 {
            0 => strong::Request::Read { id, key },
            _ => strong::Request::Write { id, key, value: Some(id.to_string().into()) },
        }
    }

    fn on_event(&mut self, _: NodeId, event: strong::Event) -> Option<RequestId> {
        let (id, timestamp) = match event {
            strong::Event::Read { id, version, .. } => (id, version.timestamp),
            strong::Event::Written { id, timestamp, .. } => (id, timestamp),
            _ => return None,
        };
        assert!(timestamp >= self.floors[&id], "{id} has missed a completed operation");
        self.newest = self.newest.max(timestamp);
        Some(id)
    }
}

/// Additions to one counter. Each is another power of two, so the sum shows which ones count.
#[derive(Default)]
struct Additions {
    amounts: BTreeMap<RequestId, i64>,
    /// The sum that each node has acknowledged with its current disk.
    acknowledged: BTreeMap<NodeId, i64>,
}

impl Clients for Additions {
    type Store = CrdtStore<Counter>;

    const STEP: Duration = Duration::from_millis(100);

    fn config(id: NodeId, members: &[NodeId]) -> typed::Config {
        typed::Config::new(id, members.to_vec()).unwrap()
    }

    fn request(&mut self, id: RequestId) -> typed::Request<i64> {
        let amount = if self.amounts.len() < 62 { 1 << self.amounts.len() } else { 0 };
        self.amounts.insert(id, amount);
        typed::Request::update(id, "x", amount)
    }

    fn on_event(&mut self, node: NodeId, event: typed::Event<Counter, i64>) -> Option<RequestId> {
        let typed::Event::Done { id, .. } = event else { return None };
        *self.acknowledged.entry(node).or_default() += self.amounts[&id];
        Some(id)
    }

    fn on_wipe(&mut self, node: NodeId) {
        self.acknowledged.remove(&node);
    }

    fn check_final(&self, store: &Self::Store) {
        let wanted = i128::from(self.acknowledged.values().sum::<i64>());
        let sum = store.value(b"x").unwrap().map_or(0, |counter| counter.value());
        assert_eq!(sum & wanted, wanted, "an addition is lost");
    }
}

struct Run<C: Clients> {
    cluster: Cluster<C::Store>,
    members: Vec<NodeId>,
    clients: C,
    random: Seeded,
    requests: u64,
    /// The latest request that each node has completed successfully.
    served: BTreeMap<NodeId, RequestId>,
    syncs_at_once: bool,
    wiped: BTreeSet<NodeId>,
    wiped_max: usize,
    has_lost_records: bool,
}

impl<C: Clients> Run<C> {
    fn new(seed: u64, size: u32) -> Self {
        // `start` would skip the handshake, so the schedule starts each node.
        let members: Vec<NodeId> = (1..=size).map(NodeId).collect();
        let config = |id| C::config(id, &members);
        let mut cluster = Cluster::new(members.clone(), config).with_seed(seed);

        // A quarter of the runs wipe nothing. Another may wipe all nodes but one, after a calm start.
        let minority = (members.len() - 1) / 2;
        let wiped_max = [0, minority, minority, members.len() - 1][seed as usize % 4];
        if wiped_max > minority {
            members.iter().for_each(|&id| cluster.restart(id).unwrap());
            cluster.run(Duration::from_secs(1)).unwrap();
        }

        let mut random = Seeded::new(!seed);
        let syncs_at_once = random.choose(2) == 0;
        cluster.sync_at_once(syncs_at_once);
        Self {
            cluster,
            members,
            clients: C::default(),
            random,
            requests: 0,
            served: BTreeMap::new(),
            syncs_at_once,
            wiped: BTreeSet::new(),
            wiped_max,
            has_lost_records: false,
        }
    }

    fn act(&mut self) {
        let Self { cluster, random, .. } = self;
        let node = self.members[random.choose(self.members.len() as u64) as usize];
        let index = random.choose(cluster.wire.len() as u64) as usize;
        let is_up = cluster.process(node).is_some();

        match random.choose(100) {
            0..34 if !cluster.wire.is_empty() => cluster.deliver(index).unwrap(),
            34..37 => drop(cluster.wire.remove(index)),
            37..39 => cluster.wire.extend(cluster.wire.get(index).cloned()),
            39..54 if is_up => cluster.sync(node).unwrap(),
            54..62 => _ = cluster.tick().unwrap(),
            62..72 => {
                // One message stays in flight, perhaps for long.
                let delayed = cluster.wire.remove(index);
                cluster.sync_at_once(true);
                cluster.run(C::STEP * (1 + random.choose(8) as u32)).unwrap();
                cluster.sync_at_once(self.syncs_at_once);
                cluster.wire.extend(delayed);
            }
            72..77 if is_up => self.request(node),
            77..80 => cluster.crash(node, random.choose(3) as usize).unwrap(),
            80..94 => cluster.restart(node).unwrap(),
            94..96 => {
                cluster.heal();
                cluster.partition(&[node]);
            }
            96..98 => cluster.heal(),
            98..100 if self.wiped.contains(&node) || self.wiped.len() < self.wiped_max => {
                self.has_lost_records |= !cluster.nodes()[&node].disk().durable().is_empty();
                cluster.replace_disk(node, []).unwrap();
                self.wiped.insert(node);
                self.clients.on_wipe(node);
            }
            _ => {}
        }
        self.take_events();
    }

    fn request(&mut self, node: NodeId) {
        self.requests += 1;
        let request = self.clients.request(RequestId(self.requests));
        self.cluster.request(node, request).unwrap();
    }

    fn take_events(&mut self) {
        for &node in &self.members {
            for event in self.cluster.take_events(node) {
                if let Some(id) = self.clients.on_event(node, event) {
                    let latest = self.served.entry(node).or_insert(id);
                    *latest = id.max(*latest);
                }
            }
        }
    }

    /// Ends the faults, and checks the nodes that have kept their disks.
    fn finish(&mut self) {
        self.cluster.heal();
        self.cluster.sync_at_once(true);
        for &node in &self.members {
            self.cluster.restart(node).unwrap();
            self.cluster.sync(node).unwrap();
        }

        let mut intact = self.members.clone();
        intact.retain(|node| !self.wiped.contains(node));
        let last_of_faults = RequestId(self.requests);
        for _ in 0..5 {
            intact.iter().for_each(|&node| self.request(node));
            self.cluster.run(C::STEP * 40).unwrap();
            self.take_events();
        }

        let has_majority = intact.len() > self.wiped.len();
        for node in intact {
            let has_served = self.served.get(&node) > Some(&last_of_faults);
            assert!(has_served || !has_majority, "{node} has its disk, and does not serve");
            self.clients.check_final(self.cluster.running(node).unwrap());
        }
    }
}

fn run_all<C: Clients>() {
    let mut losses = 0;
    for seed in 0..SEEDS {
        println!("seed {seed}");
        let mut run = Run::<C>::new(seed, [3, 3, 5][seed as usize / 4 % 3]);
        (0..600).for_each(|_| run.act());
        run.finish();
        losses += u64::from(run.has_lost_records);
    }
    assert!(losses > SEEDS / 2, "only {losses} runs lost records");
}

#[test]
fn strong_store_survives_wiped_disks() {
    run_all::<Register>();
}

#[test]
fn crdt_store_survives_wiped_disks() {
    run_all::<Additions>();
}
