//! The test cluster: clients and invariants on a faulty [`Network`].
//!
//! After every step it checks Raft's invariants, that machines with the same applied index are
//! equal, and that no request completes twice.
#![allow(dead_code, reason = "each test binary uses a different subset")]

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use kv::{Ask, Command, Config, Event, Kv, Operation, Reply, Request, SessionId};
use raft_core::invariants::InvariantChecker;
use raft_core::{Index, Role};
use testkit::network::Network;
use transport::cluster::{Cluster, Monitor, Node, Nodes};
use transport::{Bytes, FinalEvent, NodeId, RequestId};

/// Tracks client requests and checks the invariants.
#[derive(Default)]
pub(crate) struct Tracker {
    /// The pending requests, each with the node that received it.
    pending: BTreeMap<RequestId, NodeId>,
    /// Requests whose node crashed.
    pub(crate) orphans: BTreeSet<RequestId>,
    responses: BTreeMap<RequestId, Event>,
    invariants: InvariantChecker<Command>,
    machines: BTreeMap<Index, u64>,
}

impl Monitor<Kv> for Tracker {
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<Kv>) {
        let kv = nodes[&node].process().unwrap();
        self.invariants.observe(kv.raft()).unwrap();
        assert!(kv.pending_len() <= 65_536);
        let mut hasher = DefaultHasher::new();
        kv.machine().hash(&mut hasher);
        let hash = hasher.finish();
        let known = *self.machines.entry(kv.machine().applied()).or_insert(hash);
        assert_eq!(known, hash, "machines at one index are equal");
    }

    fn emitted(&mut self, node: NodeId, event: &Event, _: &Nodes<Kv>) {
        if let Some(request) = event.ends() {
            let holder = self.pending.remove(&request);
            assert_eq!(
                holder,
                Some(node),
                "a request completes once, at the node that received it"
            );
            self.responses.insert(request, event.clone());
        }
    }

    fn crashed(&mut self, node: NodeId, _: &Nodes<Kv>) {
        self.invariants.forget(node);
        let lost = self.pending.iter().filter(|&(_, holder)| *holder == node);
        self.orphans.extend(lost.map(|(&request, _)| request));
        self.pending.retain(|_, holder| *holder != node);
    }
}

pub(crate) struct Harness {
    network: Network<Kv, Tracker>,
    requests: u64,
}

impl Deref for Harness {
    type Target = Network<Kv, Tracker>;

    fn deref(&self) -> &Self::Target {
        &self.network
    }
}

impl DerefMut for Harness {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.network
    }
}

pub(crate) fn config(id: u32, count: u32) -> Config {
    Config::new(raft_core::Config::new(NodeId(id), (1..=count).map(NodeId)).unwrap())
}

impl Harness {
    pub(crate) fn new(count: u32, seed: u64) -> Self {
        Self::with(count, seed, |config| config)
    }

    /// Starts nodes 1 to `count`, with `change` applied to their configurations.
    pub(crate) fn with(count: u32, seed: u64, change: impl Fn(Config) -> Config) -> Self {
        let ids = (1..=count).map(NodeId);
        let cluster = Cluster::new(ids, |id| change(config(id.0, count)));
        let network = Network::start(cluster.with_monitor(Tracker::default()), seed);
        Self { network, requests: 0 }
    }

    pub(crate) fn kv(&self, id: NodeId) -> &Kv {
        self.process(id).unwrap()
    }

    pub(crate) fn responses(&self) -> &BTreeMap<RequestId, Event> {
        &self.monitor.responses
    }

    /// The pending requests, each with the node that received it.
    pub(crate) fn pending(&self) -> &BTreeMap<RequestId, NodeId> {
        &self.monitor.pending
    }

    /// Submits a request to a node. Its response appears later in `responses`.
    pub(crate) fn submit(&mut self, node: NodeId, ask: Ask) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);
        self.monitor.pending.insert(id, node);
        self.act(|cluster| cluster.request(node, Request { id, ask }));
        id
    }

    /// Submits a request to a node, and runs until the node responds.
    pub(crate) fn call_node(&mut self, node: NodeId, ask: Ask) -> Event {
        let id = self.submit(node, ask);
        self.run_until(|harness| harness.responses().contains_key(&id));
        self.responses()[&id].clone()
    }

    /// Submits a request to the current leader, and retries until it succeeds.
    pub(crate) fn call(&mut self, ask: Ask) -> Reply {
        for _ in 0..100 {
            let leader = self.await_leader();
            let id = self.submit(leader, ask.clone());
            self.run_while(Duration::from_secs(5), |harness| harness.pending().contains_key(&id));
            if let Some(Event::Done { reply, .. }) = self.responses().get(&id) {
                return reply.clone();
            }
        }
        panic!("request did not complete: {ask:?}")
    }

    pub(crate) fn session(&mut self) -> SessionId {
        match self.call(Ask::Open) {
            Reply::Opened { session } => session,
            other => panic!("unexpected reply to `Open`: {other:?}"),
        }
    }

    pub(crate) fn get(&mut self, key: &str) -> Option<Bytes> {
        match self.call(get(key)) {
            Reply::Value { value } => value,
            other => panic!("unexpected reply to `Get`: {other:?}"),
        }
    }

    /// The running leader with the highest term.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let running = self.nodes().values().filter_map(Node::process).map(Kv::raft);
        let leaders = running.filter(|raft| raft.role() == Role::Leader);
        let newest = leaders.max_by_key(|raft| raft.term());
        newest.map(|raft| raft.config().id())
    }

    pub(crate) fn await_leader(&mut self) -> NodeId {
        self.run_until(|harness| harness.leader().is_some());
        self.leader().unwrap()
    }

    /// Runs until a node other than `old` is the leader.
    pub(crate) fn await_other_leader(&mut self, old: NodeId) -> NodeId {
        self.run_until(|harness| harness.leader().is_some_and(|leader| leader != old));
        self.leader().unwrap()
    }

    pub(crate) fn run_until(&mut self, holds: impl Fn(&Self) -> bool) {
        self.run_while(Duration::from_secs(60), |harness| !holds(harness));
        assert!(holds(self), "the condition did not hold within 60 simulated seconds");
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
