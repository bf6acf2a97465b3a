//! Steady load and a crash, and the two figures that they yield.
//!
//! Clients offer 2,000 writes a second, and keep at most 64 pending. The recovery time lasts from
//! the crash until 64 later writes have succeeded. Paxos decides one value per instance, so its
//! instances run one after another, and it has recovered once a second proposer knows the decision.

use std::collections::BTreeSet;
use std::time::Duration;

use paxos_core::{Paxos, QuorumSystem};
use testkit::network::Network;
use transport::cluster::Cluster;
use transport::{Bytes, NodeId, Recover, RequestId};

use super::network::Case;

const TICK: Duration = Duration::from_micros(500);
const PENDING_MAX: usize = 64;
const LOAD_TICKS: u32 = 2_000;
const SEEDS: u32 = 20;
const PAXOS_INSTANCES: u32 = 500;
const RECOVERY_TICKS_MAX: u32 = 120_000;

/// Means over all seeds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Figures {
    pub(super) writes_per_second: f64,
    pub(super) recovery: Duration,
}

/// The numbers of the writes that have not ended.
pub(super) type Pending = BTreeSet<u64>;

pub(super) trait Protocol: Recover<Message: Clone, Record: Clone> {
    fn config(id: NodeId) -> Self::Config;

    fn write(number: u64, value: Bytes) -> Self::Request;

    /// Removes the writes that have ended, and returns how many of them have succeeded.
    fn collect(cluster: &mut Cluster<Self>, pending: &mut Pending) -> usize;

    /// Whether clients may send their writes to this node. They choose the first such node.
    fn accepts_writes(&self) -> bool {
        true
    }

    fn crash(cluster: &mut Cluster<Self>, server: NodeId) {
        cluster.crash(server, 0).unwrap();
    }
}

pub(super) fn ids() -> impl Iterator<Item = NodeId> + Clone {
    (0..3).map(NodeId)
}

struct Clients<P: Protocol> {
    network: Network<P>,
    value: Bytes,
    pending: Pending,
    writes: u64,
}

impl<P: Protocol> Clients<P> {
    fn server(&self) -> Option<NodeId> {
        ids().find(|&id| self.network.process(id).is_some_and(P::accepts_writes))
    }

    /// Returns the number of writes that succeed in the next tick.
    fn tick(&mut self) -> usize {
        if let Some(server) = self.server().filter(|_| self.pending.len() < PENDING_MAX) {
            self.writes += 1;
            self.pending.insert(self.writes);
            let write = P::write(self.writes, self.value.clone());
            self.network.request(server, write).unwrap();
        }
        self.network.run_for(TICK);
        P::collect(&mut self.network, &mut self.pending)
    }
}

pub(super) fn measure<P: Protocol>(case: Case) -> Figures {
    let mut writes = 0;
    let mut recovery = Duration::ZERO;
    for seed in 0..SEEDS {
        let mut network = case.start(Cluster::<P>::new(ids(), P::config), seed.into());
        network.run_for(Duration::from_secs(2));
        let value = Bytes::from(vec![7; case.value_bytes]);
        let mut clients = Clients { network, value, pending: Pending::new(), writes: 0 };
        writes += (0..LOAD_TICKS).map(|_| clients.tick()).sum::<usize>();

        let server = clients.server().expect("the load causes no election");
        P::crash(&mut clients.network, server);
        clients.pending.clear();

        let mut later_writes = 0;
        recovery += tick_until(|| {
            later_writes += clients.tick();
            later_writes >= PENDING_MAX
        });
    }

    let seconds = (TICK * LOAD_TICKS * SEEDS).as_secs_f64();
    Figures { writes_per_second: writes as f64 / seconds, recovery: recovery / SEEDS }
}

pub(super) fn measure_paxos(case: Case) -> Figures {
    type Instance = Network<Paxos<Bytes>>;
    const FIRST: NodeId = NodeId(0);
    const SECOND: NodeId = NodeId(1);

    let value = Bytes::from(vec![7; case.value_bytes]);
    let propose = |instance: &mut Instance, node| {
        let request = paxos_core::Request::Propose { id: RequestId(1), value: value.clone() };
        instance.request(node, request).unwrap();
    };
    let wait = |instance: &mut Instance, node, holds: fn(&Paxos<Bytes>) -> bool| {
        tick_until(|| {
            instance.run_for(TICK);
            holds(instance.running(node).unwrap())
        })
    };
    let config = |id| paxos_core::Config::new(id, QuorumSystem::majority(ids()).unwrap()).unwrap();

    let mut undisturbed = Duration::ZERO;
    let mut recovery = Duration::ZERO;
    for seed in 0..PAXOS_INSTANCES {
        let mut instance = case.start(Cluster::new(ids(), config), seed.into());
        propose(&mut instance, FIRST);
        undisturbed += wait(&mut instance, FIRST, |it| it.decided().is_some());

        // The proposer crashes as soon as its `Accept` messages are on their way.
        let mut instance = case.start(Cluster::new(ids(), config), seed.into());
        propose(&mut instance, FIRST);
        wait(&mut instance, FIRST, |it| it.acceptor().accepted().is_some());
        Cluster::crash(&mut instance, FIRST, 0).unwrap();
        if let Some(&(last_arrival, _)) = instance.in_flight.keys().next_back() {
            instance.run_for(last_arrival.since(instance.now()));
        }
        propose(&mut instance, SECOND);
        recovery += wait(&mut instance, SECOND, |it| it.decided().is_some());
    }

    Figures {
        writes_per_second: f64::from(PAXOS_INSTANCES) / undisturbed.as_secs_f64(),
        recovery: recovery / PAXOS_INSTANCES,
    }
}

/// Calls `tick` until it returns `true`, and returns the simulated time.
fn tick_until(mut tick: impl FnMut() -> bool) -> Duration {
    TICK * (1..RECOVERY_TICKS_MAX).find(|_| tick()).expect("progress within a minute")
}
