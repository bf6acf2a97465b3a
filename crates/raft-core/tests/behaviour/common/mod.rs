//! The test cluster: `transport`'s [`Cluster`] with nodes 1 to n and helpers for Raft.
//! [`SafetyMonitor`] checks every step.
#![allow(dead_code, reason = "each test binary uses a subset of the helpers")]

pub(crate) mod clients;
pub(crate) mod database;
pub(crate) mod messages;
pub(crate) mod monitor;
pub(crate) mod watched;

use std::ops::{Deref, DerefMut};
use std::time::Duration;

use raft_core::invariants::log_matching;
use raft_core::{
    Batch, Config, Event, Index, Members, Message, Position, Record, Request, Role, Term,
};
use transport::cluster::{Cluster, Node};
use transport::environment::Disk;
use transport::{Input, NodeId, RequestId, Time};

use clients::Completion;
use monitor::{Durable, SafetyMonitor};

pub(crate) type Raft = raft_core::Raft<u64>;

pub(crate) struct Net(Cluster<Raft, SafetyMonitor>);

impl Deref for Net {
    type Target = Cluster<Raft, SafetyMonitor>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Net {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

pub(crate) fn at(term: u64, index: u64) -> Position {
    Position { term: Term(term), index: Index(index) }
}

pub(crate) fn members(voters: &[u32], learners: &[u32]) -> Members {
    let members = Members::majority(voters.iter().copied().map(NodeId)).unwrap();
    members.with_learners(learners.iter().copied().map(NodeId)).unwrap()
}

/// The records of a node in `term` whose log has entries of these terms. Each command is derived
/// from its term and index, so the logs satisfy Log Matching.
pub(crate) fn records(term: u64, vote: Option<u32>, terms: &[u64]) -> Vec<Record<u64>> {
    let vote = vote.map(NodeId);
    let mut records = vec![Record::Ballot { term: Term(term), vote }];
    for (offset, &term) in terms.iter().enumerate() {
        records.push(Record::Append(entry(term, offset as u64 + 1)));
    }
    records
}

/// The entry that [`records`] writes at `index`.
pub(crate) fn entry(term: u64, index: u64) -> Batch<u64> {
    let command = 1_000_000 + term * 1_000 + index;
    Batch::commands(Term(term), Index(index), [command]).unwrap()
}

// Constructors.
impl Net {
    /// `n` new nodes with IDs 1 to `n`.
    pub(crate) fn new(n: u32) -> Self {
        Self::with(n, |config| config)
    }

    pub(crate) fn with(n: u32, change: impl Fn(Config) -> Config) -> Self {
        Self::seeded(n, 1, change, |_| Vec::new())
    }

    /// `n` nodes with membership changes enabled. The first `voters` are the initial members, and
    /// the others are joining nodes.
    pub(crate) fn with_joiners(n: u32, voters: u32, change: impl Fn(Config) -> Config) -> Self {
        let config = |config: Config| {
            let id = config.id();
            let config = if id.0 <= voters {
                Config::new(id, (1..=voters).map(NodeId)).unwrap()
            } else {
                Config::joining(id).unwrap()
            };
            change(config.allow_membership_changes())
        };
        Self::seeded(n, 1, config, |_| Vec::new())
    }

    /// A cluster whose nodes recover with these logs, in this term.
    pub(crate) fn with_logs(term: u64, logs: &[&[u64]]) -> Self {
        Self::seeded(
            logs.len() as u32,
            1,
            |config| config,
            |id| records(term, None, logs[id as usize - 1]),
        )
    }

    pub(crate) fn seeded(
        n: u32,
        seed: u64,
        change: impl Fn(Config) -> Config,
        disk: impl Fn(u32) -> Vec<Record<u64>>,
    ) -> Self {
        let ids = || (1..=n).map(NodeId);
        let config = |id| change(Config::new(id, ids()).unwrap());
        let cluster = Cluster::new(ids(), config).with_seed(seed);
        let mut net = Self(cluster.with_monitor(SafetyMonitor::default()));
        net.advance(Duration::from_secs(1));
        for id in 1..=n {
            net.replace_disk(id, disk(id));
        }
        Self(net.0.start().unwrap())
    }
}

// Accessors.
impl Net {
    pub(crate) fn size(&self) -> u32 {
        self.nodes().len() as u32
    }

    pub(crate) fn ids(&self) -> std::ops::RangeInclusive<u32> {
        1..=self.size()
    }

    pub(crate) fn node(&self, id: u32) -> &Raft {
        self.process(NodeId(id)).expect("a live node")
    }

    pub(crate) fn is_up(&self, id: u32) -> bool {
        self.process(NodeId(id)).is_some()
    }

    pub(crate) fn disk(&self, id: u32) -> &Disk<Record<u64>> {
        self.nodes()[&NodeId(id)].disk()
    }

    /// The state that the durable records of a node describe.
    pub(crate) fn durable(&self, id: u32) -> &Durable {
        &self.monitor.durable[&NodeId(id)]
    }

    pub(crate) fn role(&self, id: u32) -> Role {
        self.node(id).role()
    }

    pub(crate) fn term(&self, id: u32) -> u64 {
        self.node(id).term().0
    }

    pub(crate) fn commit(&self, id: u32) -> u64 {
        self.node(id).commit_index().0
    }

    /// The terms of a node's uncompacted entries.
    pub(crate) fn log(&self, id: u32) -> Vec<u64> {
        let log = self.node(id).log();
        (log.base().index.0 + 1..=log.last().index.0)
            .map(|index| log.term_at(Index(index)).unwrap().0)
            .collect()
    }

    /// The events that the node has emitted since its last start.
    pub(crate) fn events(&self, id: u32) -> &[Event<u64>] {
        self.0.events(NodeId(id))
    }

    /// The live leader of the newest term.
    pub(crate) fn leader(&self) -> Option<u32> {
        self.ids()
            .filter(|&id| self.is_up(id) && self.role(id) == Role::Leader)
            .max_by_key(|&id| self.term(id))
    }

    pub(crate) fn completion(&self, id: RequestId) -> Option<Completion> {
        self.monitor.clients.completion(id)
    }

    /// Final checks: Log Matching holds, and no rejected or lost proposal was committed.
    pub(crate) fn check_end(&self) {
        let live: Vec<&Raft> = self.nodes().values().filter_map(Node::process).collect();
        for (offset, a) in live.iter().enumerate() {
            for b in &live[offset + 1..] {
                log_matching(a.log(), b.log()).unwrap();
            }
        }
        self.monitor.clients.check_never_executed(&self.monitor.checker);
    }
}

// Time.
impl Net {
    /// Wakes the node now, regardless of its deadline.
    pub(crate) fn wake(&mut self, id: u32) {
        if self.is_up(id) {
            self.0.step(NodeId(id), Input::Wake).unwrap();
        }
    }

    /// Advances the clock to `time` without firing timers.
    pub(crate) fn advance_to(&mut self, time: Time) {
        let duration = time.since(self.now());
        self.advance(duration);
    }

    /// Advances the clock to this node's deadline, and wakes only this node.
    pub(crate) fn time_out(&mut self, id: u32) {
        self.0.wake(NodeId(id)).unwrap();
    }

    /// Advances the clock to the next deadline, and wakes every node that is due.
    pub(crate) fn tick(&mut self) {
        self.0.tick().unwrap();
    }

    /// Makes all nodes append their buffered proposals. Time does not advance.
    pub(crate) fn flush(&mut self) {
        self.0.flush().unwrap();
    }

    /// Runs the cluster for `millis`, firing timers and delivering messages instantly.
    pub(crate) fn run_ms(&mut self, millis: u64) {
        self.0.run(Duration::from_millis(millis)).unwrap();
    }
}

// The network.
impl Net {
    /// Delivers the in-flight message with this index, unless its link is cut.
    pub(crate) fn deliver(&mut self, index: usize) {
        self.0.deliver(index).unwrap();
    }

    /// Delivers messages in order until none is in flight. No timers fire.
    pub(crate) fn deliver_all(&mut self) {
        self.0.deliver_all().unwrap();
    }

    /// Delivers the next message, or flushes proposals if there is none. Returns `false` if the
    /// cluster is idle.
    pub(crate) fn flush_or_deliver(&mut self) -> bool {
        if self.wire.is_empty() {
            return self.0.flush().unwrap();
        }
        self.deliver(0);
        true
    }

    /// Drops the snapshot chunks in flight, and delivers all other messages.
    pub(crate) fn deliver_all_but_snapshots(&mut self) {
        self.wire.retain(|envelope| !envelope.message.is_snapshot_chunk());
        self.deliver_all();
    }

    /// Isolates one node, then calls `settle`.
    pub(crate) fn settle_without(&mut self, id: u32) {
        self.partition(&[id]);
        self.settle();
    }

    /// Like `deliver_all`, but also flushes buffered proposals.
    pub(crate) fn settle(&mut self) {
        self.0.settle().unwrap();
    }

    /// Removes and returns the messages in flight on one link.
    pub(crate) fn take(&mut self, from: u32, to: u32) -> Vec<Message<u64>> {
        self.0.take(NodeId(from), NodeId(to))
    }

    /// Injects a message, and returns the responses to its sender.
    pub(crate) fn inject(
        &mut self,
        to: u32,
        from: u32,
        message: Message<u64>,
    ) -> Vec<Message<u64>> {
        self.0.inject(NodeId(to), NodeId(from), message).unwrap()
    }

    /// Cuts one direction of a link. Its messages are dropped on delivery.
    pub(crate) fn cut_one_way(&mut self, from: u32, to: u32) {
        self.0.cut_one_way(NodeId(from), NodeId(to));
    }

    pub(crate) fn cut(&mut self, a: u32, b: u32) {
        self.0.cut(NodeId(a), NodeId(b));
    }

    /// Cuts every link between a node of the group and one outside it.
    pub(crate) fn partition(&mut self, group: &[u32]) {
        let group: Vec<NodeId> = group.iter().copied().map(NodeId).collect();
        self.0.partition(&group);
    }
}

// Disks and crashes.
impl Net {
    pub(crate) fn sync(&mut self, id: u32) {
        self.0.sync(NodeId(id)).unwrap();
    }

    pub(crate) fn sync_up_to(&mut self, id: u32, count: usize) {
        self.0.sync_first(NodeId(id), count).unwrap();
    }

    /// Crashes the node. The first `keep` unsynced records survive.
    pub(crate) fn crash(&mut self, id: u32, keep: usize) {
        self.0.crash(NodeId(id), keep).unwrap();
        self.take_events(NodeId(id));
    }

    /// Restarts the node from its disk.
    pub(crate) fn restart(&mut self, id: u32) {
        self.0.restart(NodeId(id)).unwrap();
    }

    /// Restarts the node with an empty disk, which is an operator error.
    pub(crate) fn wipe(&mut self, id: u32) {
        self.crash(id, 0);
        self.replace_disk(id, Vec::new());
        self.restart(id);
    }

    pub(crate) fn replace_disk(&mut self, id: u32, records: Vec<Record<u64>>) {
        let id = NodeId(id);
        self.monitor.durable.insert(id, Durable::read(&records));
        self.0.replace_disk(id, records).unwrap();
    }
}

// Requests.
impl Net {
    pub(crate) fn propose(&mut self, id: u32) -> RequestId {
        let request = self.monitor.clients.begin(id);
        let command = request.0;
        self.request(id, Request::Propose { id: request, command });
        request
    }

    pub(crate) fn read(&mut self, id: u32) -> RequestId {
        let request = self.monitor.clients.begin(id);
        self.request(id, Request::Read { id: request });
        request
    }

    fn request(&mut self, id: u32, request: Request<u64>) {
        self.0.request(NodeId(id), request).unwrap();
    }

    /// Snapshots a node's applied state, in chunks of three commands.
    pub(crate) fn snapshot(&mut self, id: u32) -> RequestId {
        let state = self.monitor.states.get(&NodeId(id)).cloned();
        let mut rest = state.unwrap_or_default();
        let index = self.node(id).applied();
        loop {
            let later = rest.split_off(rest.len().min(3));
            let (request, is_last) = (self.monitor.clients.begin(id), later.is_empty());
            self.request(id, Request::Snapshot { id: request, index, commands: rest, is_last });
            if is_last {
                return request;
            }
            rest = later;
        }
    }

    /// Requests a membership change to these voters and learners.
    pub(crate) fn change(&mut self, id: u32, voters: &[u32], learners: &[u32]) -> RequestId {
        let request = self.monitor.clients.begin(id);
        let members = members(voters, learners).into();
        self.request(id, Request::Change { id: request, members });
        request
    }

    pub(crate) fn transfer(&mut self, id: u32, to: Option<u32>) -> RequestId {
        let request = self.monitor.clients.begin(id);
        let to = to.map(NodeId);
        self.request(id, Request::Transfer { id: request, to });
        request
    }

    /// Elects this node by expiring its timer. Its no-op entry commits if the network allows.
    pub(crate) fn elect(&mut self, id: u32) {
        self.time_out(id);
        self.deliver_all();
        assert_eq!(self.role(id), Role::Leader, "node {id} must win the election");
    }

    /// The leader sends heartbeats, and every node responds.
    pub(crate) fn heartbeat(&mut self, id: u32) {
        self.time_out(id);
        self.deliver_all();
    }
}
