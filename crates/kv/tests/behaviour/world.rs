//! The test cluster: clients and invariants on a faulty [`Network`].
//!
//! After every step it checks Raft's invariants, that machines with the same applied index are
//! equal, and that no request completes twice.
#![allow(dead_code, reason = "each test program uses its own part")]

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use kv::{Ask, Command, Config, Event, Kv, Operation, Reply, Request, SessionId};
use raft_core::invariants::InvariantChecker;
use raft_core::{Index, Role};
use testkit::network::Network;
use transport::cluster::{Cluster, Monitor, Node, Nodes};
use transport::{Bytes, Ends, NodeId, RequestId};

/// The clients, and the invariants.
#[derive(Default)]
pub(crate) struct Watch {
    /// Requests without an answer, with the node that holds each.
    open: BTreeMap<RequestId, NodeId>,
    /// Requests whose node crashed.
    pub(crate) orphans: BTreeSet<RequestId>,
    answers: BTreeMap<RequestId, Event>,
    ledger: InvariantChecker<Command>,
    machines: BTreeMap<Index, u64>,
}

impl Monitor<Kv> for Watch {
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<Kv>) {
        let kv = nodes[&node].process().unwrap();
        self.ledger.observe(kv.raft()).unwrap();
        assert!(kv.pending_len() <= 65_536);
        let mut hasher = DefaultHasher::new();
        kv.machine().hash(&mut hasher);
        let hash = hasher.finish();
        let known = *self.machines.entry(kv.machine().applied()).or_insert(hash);
        assert_eq!(known, hash, "machines at one index are equal");
    }

    fn emitted(&mut self, node: NodeId, event: &Event, _: &Nodes<Kv>) {
        if let Some(request) = event.ends() {
            let holder = self.open.remove(&request);
            assert_eq!(holder, Some(node), "a request ends once, where it was asked");
            self.answers.insert(request, event.clone());
        }
    }

    fn crashed(&mut self, node: NodeId, _: &Nodes<Kv>) {
        self.ledger.forget(node);
        let lost = self.open.iter().filter(|&(_, holder)| *holder == node);
        self.orphans.extend(lost.map(|(&request, _)| request));
        self.open.retain(|_, holder| *holder != node);
    }
}

pub(crate) struct World {
    network: Network<Kv, Watch>,
    requests: u64,
}

impl Deref for World {
    type Target = Network<Kv, Watch>;

    fn deref(&self) -> &Self::Target {
        &self.network
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.network
    }
}

pub(crate) fn config(id: u32, count: u32) -> Config {
    Config::new(raft_core::Config::new(NodeId(id), (1..=count).map(NodeId)).unwrap())
}

impl World {
    pub(crate) fn new(count: u32, seed: u64) -> Self {
        Self::with(count, seed, |config| config)
    }

    /// Nodes numbered from 1, all started, with this change to their configurations.
    pub(crate) fn with(count: u32, seed: u64, change: impl Fn(Config) -> Config) -> Self {
        let ids = (1..=count).map(NodeId);
        let cluster = Cluster::new(ids, |id| change(config(id.0, count)));
        let network = Network::start(cluster.with_monitor(Watch::default()), seed);
        Self { network, requests: 0 }
    }

    pub(crate) fn kv(&self, id: NodeId) -> &Kv {
        self.process(id).unwrap()
    }

    pub(crate) fn answers(&self) -> &BTreeMap<RequestId, Event> {
        &self.monitor.answers
    }

    /// Requests without an answer, with the node that holds each.
    pub(crate) fn open(&self) -> &BTreeMap<RequestId, NodeId> {
        &self.monitor.open
    }

    /// Asks a node; the answer will be found in `answers`.
    pub(crate) fn ask(&mut self, node: NodeId, ask: Ask) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);
        self.monitor.open.insert(id, node);
        self.act(|cluster| cluster.request(node, Request { id, ask }));
        id
    }

    /// Asks a node and runs until it answers.
    pub(crate) fn answer(&mut self, node: NodeId, ask: Ask) -> Event {
        let id = self.ask(node, ask);
        self.run_until(|world| world.answers().contains_key(&id));
        self.answers()[&id].clone()
    }

    /// Asks whoever leads, until it is done.
    pub(crate) fn done(&mut self, ask: Ask) -> Reply {
        for _ in 0..100 {
            let leader = self.await_leader();
            let id = self.ask(leader, ask.clone());
            self.run_while(Duration::from_secs(5), |world| world.open().contains_key(&id));
            if let Some(Event::Done { reply, .. }) = self.answers().get(&id) {
                return reply.clone();
            }
        }
        panic!("never done: {ask:?}")
    }

    pub(crate) fn session(&mut self) -> SessionId {
        match self.done(Ask::Open) {
            Reply::Opened { session } => session,
            other => panic!("opened with {other:?}"),
        }
    }

    pub(crate) fn get(&mut self, key: &str) -> Option<Bytes> {
        match self.done(get(key)) {
            Reply::Value { value } => value,
            other => panic!("read {other:?}"),
        }
    }

    /// A running leader that a majority could follow: the one of the newest term.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let running = self.nodes().values().filter_map(Node::process).map(Kv::raft);
        let leaders = running.filter(|raft| raft.role() == Role::Leader);
        let newest = leaders.max_by_key(|raft| raft.term());
        newest.map(|raft| raft.config().id())
    }

    pub(crate) fn await_leader(&mut self) -> NodeId {
        self.run_until(|world| world.leader().is_some());
        self.leader().unwrap()
    }

    /// Runs until somebody other than `old` leads.
    pub(crate) fn await_other_leader(&mut self, old: NodeId) -> NodeId {
        self.run_until(|world| world.leader().is_some_and(|leader| leader != old));
        self.leader().unwrap()
    }

    pub(crate) fn run_until(&mut self, holds: impl Fn(&Self) -> bool) {
        self.run_while(Duration::from_secs(60), |world| !holds(world));
        assert!(holds(self), "not within a minute");
    }

    /// Runs while the condition holds, for at most `duration`.
    pub(crate) fn run_while(&mut self, duration: Duration, condition: impl Fn(&Self) -> bool) {
        let end = self.now() + duration;
        while condition(self) && self.execute_next(end) {}
    }
}

pub(crate) fn get(key: &str) -> Ask {
    Ask::Get { key: key.into() }
}

pub(crate) fn put(session: SessionId, sequence: u64, key: &str, value: &str) -> Ask {
    execute(session, sequence, Operation::Put { key: key.into(), value: value.into() })
}

pub(crate) fn append(session: SessionId, sequence: u64, key: &str, value: &str) -> Ask {
    execute(session, sequence, Operation::Append { key: key.into(), value: value.into() })
}

pub(crate) const fn execute(session: SessionId, sequence: u64, operation: Operation) -> Ask {
    Ask::Execute { session, sequence, operation }
}
