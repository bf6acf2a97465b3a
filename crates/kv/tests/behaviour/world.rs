//! The test cluster: a [`Cluster`] with delayed, lost and duplicated messages, and slow disks.
//!
//! After every step it checks Raft's invariants, that machines with the same applied index are
//! equal, and that no request completes twice.
#![allow(dead_code, reason = "each test program uses its own part")]

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use kv::{Ask, Command, Config, Event, Kv, Operation, Reply, Request, SessionId};
use raft_core::invariants::InvariantChecker;
use raft_core::{Index, Message, Role};
use transport::cluster::{Cluster, ClusterError, Monitor, Node, Nodes};
use transport::{Bytes, Choose, Ends, Envelope, NodeId, RequestId, Seeded, Time};

pub(crate) type KvMessage = Message<Command>;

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
    cluster: Cluster<Kv, Watch>,
    /// The messages in flight, by arrival and number.
    network: BTreeMap<(Time, u64), Envelope<KvMessage>>,
    messages_sent: u64,
    /// When the syncs in flight end.
    syncs: BTreeMap<NodeId, Time>,
    requests: u64,
    pub(crate) random: Seeded,
    /// Paused nodes. Messages to them are queued.
    pub(crate) paused: BTreeSet<NodeId>,
    pub(crate) delay_max_ns: u64,
    pub(crate) loss_per_mille: u64,
    pub(crate) repeat_per_mille: u64,
    /// Disks sync this long after a write; `None`: they hang.
    pub(crate) sync_after: Option<Duration>,
}

impl Deref for World {
    type Target = Cluster<Kv, Watch>;

    fn deref(&self) -> &Self::Target {
        &self.cluster
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.cluster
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
        let mut cluster = cluster.with_seed(seed).with_monitor(Watch::default());
        cluster.sync_at_once(false);
        let mut world = Self {
            cluster,
            network: BTreeMap::new(),
            messages_sent: 0,
            syncs: BTreeMap::new(),
            requests: 0,
            random: Seeded::new(seed),
            paused: BTreeSet::new(),
            delay_max_ns: 2_000_000,
            loss_per_mille: 0,
            repeat_per_mille: 0,
            sync_after: Some(Duration::from_micros(100)),
        };
        for id in world.ids() {
            world.restart(id);
        }
        world
    }

    pub(crate) fn ids(&self) -> Vec<NodeId> {
        self.nodes().keys().copied().collect()
    }

    pub(crate) fn kv(&self, id: NodeId) -> &Kv {
        self.process(id).unwrap()
    }

    pub(crate) fn is_up(&self, id: NodeId) -> bool {
        self.process(id).is_some()
    }

    pub(crate) fn answers(&self) -> &BTreeMap<RequestId, Event> {
        &self.monitor.answers
    }

    /// Requests without an answer, with the node that holds each.
    pub(crate) fn open(&self) -> &BTreeMap<RequestId, NodeId> {
        &self.monitor.open
    }

    /// Does something to the cluster. What is sent gets its delay, and what is written its sync.
    fn act(&mut self, verb: impl FnOnce(&mut Cluster<Kv, Watch>) -> Result<(), ClusterError>) {
        verb(&mut self.cluster).unwrap();
        for envelope in mem::take(&mut self.cluster.wire) {
            for _ in 0..=u64::from(self.happens(self.repeat_per_mille)) {
                if !self.happens(self.loss_per_mille) {
                    let delay = 1 + self.random.choose(self.delay_max_ns);
                    self.messages_sent += 1;
                    let place = (self.now().plus_nanos(delay), self.messages_sent);
                    self.network.insert(place, envelope.clone());
                }
            }
        }
        let Some(after) = self.sync_after else {
            return;
        };
        for (&id, node) in self.cluster.nodes() {
            if node.disk().unsynced() > 0 {
                let end = self.cluster.now() + after;
                self.syncs.entry(id).or_insert(end);
            }
        }
    }

    pub(crate) fn happens(&mut self, per_mille: u64) -> bool {
        self.random.choose(1_000) < per_mille
    }

    pub(crate) fn restart(&mut self, id: NodeId) {
        self.act(|cluster| cluster.restart(id));
    }

    /// The process dies. The disk keeps what is durable and some first part of the rest.
    pub(crate) fn crash(&mut self, id: NodeId) {
        let unsynced = self.nodes()[&id].disk().unsynced() as u64;
        let kept = self.random.choose(unsynced + 1) as usize;
        self.syncs.remove(&id);
        self.act(|cluster| cluster.crash(id, kept));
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

    pub(crate) fn run_for(&mut self, duration: Duration) {
        self.run_while(duration, |_| true);
    }

    pub(crate) fn run_until(&mut self, holds: impl Fn(&Self) -> bool) {
        self.run_while(Duration::from_secs(60), |world| !holds(world));
        assert!(holds(self), "not within a minute");
    }

    /// Runs while the condition holds, for at most `duration`.
    pub(crate) fn run_while(&mut self, duration: Duration, condition: impl Fn(&Self) -> bool) {
        let end = self.now() + duration;
        while condition(self) {
            let Some((at, turn)) = self.next_turn().filter(|&(at, _)| at <= end) else {
                self.advance_to(end);
                break;
            };
            self.advance_to(at);
            self.take_turn(turn);
        }
    }

    fn advance_to(&mut self, time: Time) {
        let duration = time.since(self.now());
        self.advance(duration);
    }

    /// Messages and disks go before wake-ups of the same time.
    fn next_turn(&self) -> Option<(Time, Turn)> {
        let message = self.network.keys().next();
        let message = message.map(|&(at, _)| (at, Turn::Message));
        let moves = |id: &NodeId| !self.paused.contains(id);
        let syncs = self.syncs.iter().filter(|&(id, _)| moves(id));
        let syncs = syncs.map(|(&id, &at)| (at, Turn::Sync(id)));
        let nodes = self.nodes().iter().filter(|&(id, _)| moves(id));
        let wakes = nodes.filter_map(|(&id, node)| {
            let deadline = node.deadline()?;
            Some((deadline.max(self.now()), Turn::Wake(id)))
        });
        let turns = message.into_iter().chain(syncs).chain(wakes);
        turns.min_by_key(|&(at, _)| at)
    }

    fn take_turn(&mut self, turn: Turn) {
        match turn {
            Turn::Message => {
                let ((at, number), envelope) = self.network.pop_first().unwrap();
                if self.paused.contains(&envelope.target) {
                    let later = at.plus_nanos(1_000_000);
                    self.network.insert((later, number), envelope);
                } else {
                    self.wire.push_back(envelope);
                    self.act(|cluster| cluster.deliver(0));
                }
            }
            Turn::Sync(id) => {
                self.syncs.remove(&id);
                self.act(|cluster| cluster.sync(id));
            }
            Turn::Wake(id) => self.act(|cluster| cluster.wake(id)),
        }
    }
}

#[derive(Clone, Copy)]
enum Turn {
    Message,
    Sync(NodeId),
    Wake(NodeId),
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
