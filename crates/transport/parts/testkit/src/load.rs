//! Load tests of a healthy replicated service, in simulated time.
//!
//! A [`Testbed`] runs the nodes of a [`Subject`] on [links](Network::on_links) with the send queue
//! of `runtime`. The bottleneck is the links, the disks or the state machine. Clients offer
//! requests at a fixed rate, whatever the responses, and repeat a request twice after an unknown
//! outcome or a timeout.
//!
//! [`table`] has the loads that every subject must survive.

mod host;
pub mod table;

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::time::Duration;

use serde::Serialize;
use transport::cluster::Cluster;
use transport::codec::{Bincode, Codec, FrameError};
use transport::{NodeId, Process, Recover, RequestId, Time};

use crate::network::{Network, Shape, Sharing};
use host::{Host, HostConfig, HostRequest};

/// Clients and disks act at this interval.
const TICK: Duration = Duration::from_millis(1);
/// How long a new cluster runs before it gets requests.
const WARM_UP: Duration = Duration::from_secs(5);
const ATTEMPTS_MAX: u32 = 3;

/// A replicated service under test.
pub trait Subject: 'static {
    /// One of its nodes.
    type Node: Recover<Message: Clone + Serialize, Record: Clone + Serialize>;

    /// The default timeout of a request.
    const REQUEST_TIMEOUT: Duration;

    /// The configuration of one of the `voters`.
    fn config(
        &self,
        id: NodeId,
        voters: &[NodeId],
        election_timeout: Duration,
    ) -> <Self::Node as Recover>::Config;

    /// Creates a request.
    fn request(&mut self, id: RequestId, work: Work) -> <Self::Node as Process>::Request;

    /// The request that an event ends, and how.
    fn outcome(event: <Self::Node as Process>::Event) -> Option<(RequestId, Outcome)>;

    /// Begins to hand the leadership over, as before a stop.
    fn hand_over(node: &mut Self::Node);

    /// What a node knows.
    fn view(node: &Self::Node) -> View;
}

/// What a request asks for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Work {
    /// A write with a command and a reply of these sizes.
    Write {
        /// The size of the command.
        bytes: usize,
        /// The size of the reply.
        reply_bytes: usize,
    },
    /// A read.
    Read {
        /// The size of the reply.
        reply_bytes: usize,
    },
    /// The removal of a member.
    Remove(NodeId),
    /// A transfer of the leadership.
    Transfer(NodeId),
}

impl Work {
    /// A write with a short reply.
    #[must_use]
    pub const fn write(bytes: usize) -> Self {
        Self::Write { bytes, reply_bytes: 0 }
    }
}

/// How a request has ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// It was executed.
    Done,
    /// It was rejected because of the load.
    Overloaded,
    /// It was rejected for another reason, such as a timeout.
    Rejected,
    /// Its outcome is unknown.
    Unknown,
}

/// The state of one node.
#[derive(Clone, Copy, Debug)]
pub struct View {
    /// Its term.
    pub term: u64,
    /// The leader that it knows.
    pub leader: Option<NodeId>,
    /// The number of writes in its state.
    pub writes: u64,
    /// Whether it is handing its leadership over.
    pub is_handing_over: bool,
}

/// The hardware of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Hardware {
    /// The number of voters.
    pub nodes: u32,
    /// The rate of each link.
    pub mbit_per_second: u64,
    /// The time for a message and its response.
    pub round_trip: Duration,
    /// The rate of each disk. With `None`, it syncs within a millisecond.
    pub disk_bytes_per_second: Option<u64>,
    /// How long the state machine takes for a command.
    pub apply_time: Duration,
}

impl Hardware {
    /// Nodes with fast disks and processors, and a round trip of 2 ms.
    #[must_use]
    pub const fn lan(nodes: u32, mbit_per_second: u64) -> Self {
        Self {
            nodes,
            mbit_per_second,
            round_trip: Duration::from_millis(2),
            disk_bytes_per_second: None,
            apply_time: Duration::ZERO,
        }
    }

    /// The number of writes of this size that the bottleneck carries in a second.
    #[must_use]
    pub fn capacity(self, bytes: usize) -> u64 {
        let by_link = self.mbit_per_second * 125_000 / bytes as u64;
        let by_disk = self.disk_bytes_per_second.map(|rate| rate / bytes as u64);
        let by_machine = 1_000_000_000_u64.checked_div(self.apply_time.as_nanos() as u64);
        by_disk.into_iter().chain(by_machine).fold(by_link, u64::min)
    }

    /// Five round trips, and at least the default of Raft.
    fn election_timeout(self) -> Duration {
        (5 * self.round_trip).max(Duration::from_millis(150))
    }
}

/// The nodes at which clients submit their requests, in turn.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Entry {
    /// The first leader.
    Leader,
    /// One other node.
    Follower,
    /// All other nodes.
    Followers,
    /// Every node.
    All,
}

/// One attempt that has ended.
#[derive(Clone, Copy, Debug)]
pub struct Ended {
    /// What it asked for.
    pub work: Work,
    /// How it ended.
    pub outcome: Outcome,
    /// When it began.
    pub began: Time,
    /// When it ended.
    pub ended: Time,
}

impl Ended {
    /// The time from its beginning to its end.
    #[must_use]
    pub const fn latency(&self) -> Duration {
        self.ended.since(self.began)
    }
}

/// A stream of equal requests.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// What each asks for.
    pub work: Work,
    /// Where they arrive.
    pub entry: Entry,
    /// How many arrive in a second.
    pub per_second: u64,
}

/// A cluster with its clients.
pub struct Testbed<S: Subject> {
    subject: S,
    hardware: Hardware,
    links: Network<Host<S::Node>>,
    /// The nodes that have clients: the first leader, and then the others.
    roles: Vec<NodeId>,
    first_term: u64,
    syncs: BTreeMap<NodeId, Sync>,
    attempts: u64,
    open: HashMap<RequestId, Attempt>,
    /// The attempts that have ended, in that order.
    pub ended: Vec<Ended>,
}

struct Attempt {
    node: NodeId,
    work: Work,
    began: Time,
    /// 1 for the first attempt of a request.
    number: u32,
}

/// The fsync that a disk is doing, or did last.
#[derive(Clone, Copy, Default)]
struct Sync {
    ends: Time,
    records: usize,
    /// All that the node had written at its beginning.
    written_bytes: u64,
}

impl<S: Subject> Testbed<S> {
    /// Starts a cluster, and runs it until it has a leader.
    pub fn new(subject: S, hardware: Hardware) -> Self {
        let roles: Vec<_> = (1..=hardware.nodes).map(NodeId).collect();
        let config = |id| HostConfig {
            process: subject.config(id, &roles, hardware.election_timeout()),
            apply_time: hardware.apply_time,
        };
        let mut cluster = Cluster::new(roles.clone(), config).start().unwrap();
        cluster.sync_at_once(hardware.disk_bytes_per_second.is_none());

        let latency = hardware.round_trip / 2;
        let shape = Shape { latency, ..Shape::new(Sharing::Separate, hardware.mbit_per_second) };
        let links = Network::on_links(cluster, shape, encoded_bytes).with_send_queue();
        let mut testbed = Self {
            subject,
            hardware,
            links,
            roles,
            first_term: 0,
            syncs: BTreeMap::new(),
            attempts: 0,
            open: HashMap::new(),
            ended: Vec::new(),
        };

        testbed.offer(&[], WARM_UP);
        let view = testbed.view(NodeId(1));
        let leader = view.leader.expect("an idle cluster elects a leader");
        testbed.roles.sort_by_key(|&node| node != leader);
        testbed.first_term = view.term;
        testbed
    }

    /// Submits `count` requests at once.
    pub fn burst(&mut self, work: Work, entry: Entry, count: u64) {
        for _ in 0..count {
            let nodes = self.nodes(entry);
            self.submit(nodes[self.attempts as usize % nodes.len()], work, 1);
        }
    }

    /// Runs the cluster under these loads. Returns the period.
    pub fn offer(&mut self, loads: &[Load], duration: Duration) -> Range<Time> {
        let start = self.now();
        for tick in 0..duration.as_millis() as u64 {
            self.offer_tick(loads, tick);
        }
        start..self.now()
    }

    /// Runs the cluster until every request has ended, and every node has applied the log.
    pub fn drain(&mut self) {
        let limit = self.now() + 30 * S::REQUEST_TIMEOUT;
        while !self.open.is_empty() {
            assert!(self.now() < limit, "{} requests have no final event", self.open.len());
            self.run_tick();
        }
        self.offer(&[], S::REQUEST_TIMEOUT);
    }

    /// Stops the first leader cleanly, under these loads: its clients move to the other nodes, it
    /// hands its leadership over, and it stops once its requests have ended. Returns whether another
    /// node was leading by then.
    pub fn stop_leader(&mut self, loads: &[Load]) -> bool {
        let node = self.roles.remove(0);
        self.links.request(node, HostRequest::Call(S::hand_over)).unwrap();

        let limit = self.now() + 30 * S::REQUEST_TIMEOUT;
        let mut ticks = 0..;
        while self.view(node).is_handing_over || self.open.values().any(|it| it.node == node) {
            assert!(self.now() < limit, "the leader does not stop");
            self.offer_tick(loads, ticks.next().unwrap());
        }

        let has_successor = self.view(node).leader.is_some_and(|leader| leader != node);
        self.links.stop(node);
        has_successor
    }

    /// The links, for example to lose a message.
    pub const fn links(&mut self) -> &mut Network<Host<S::Node>> {
        &mut self.links
    }

    /// The nodes of an entry.
    #[must_use]
    pub fn nodes(&self, entry: Entry) -> &[NodeId] {
        match entry {
            Entry::Leader => &self.roles[..1],
            Entry::Follower => &self.roles[1..2],
            Entry::Followers => &self.roles[1..],
            Entry::All => &self.roles,
        }
    }

    /// The simulated time.
    #[must_use]
    pub fn now(&self) -> Time {
        self.links.now()
    }

    /// What a node knows.
    #[must_use]
    pub fn view(&self, node: NodeId) -> View {
        S::view(&self.links.running(node).unwrap().process)
    }

    /// The number of terms that have begun since the first leader's.
    #[must_use]
    pub fn elections(&self) -> u64 {
        let terms = self.roles.iter().map(|&node| self.view(node).term);
        terms.max().unwrap_or(0) - self.first_term
    }

    /// The number of attempts with this outcome.
    #[must_use]
    pub fn count(&self, outcome: Outcome) -> u64 {
        self.ended.iter().filter(|it| it.outcome == outcome).count() as u64
    }

    /// The number of attempts that have an unknown outcome, or were not rejected for the load.
    #[must_use]
    pub fn failures(&self) -> u64 {
        self.count(Outcome::Unknown) + self.count(Outcome::Rejected)
    }

    /// Asserts what a drained cluster without faults promises: no election, no dropped message, and
    /// a result for exactly the writes that were executed.
    #[track_caller]
    pub fn assert_healthy(&self) {
        assert_eq!(self.elections(), 0, "elections");
        assert_eq!(self.failures(), 0, "unknown outcomes and timeouts");
        assert_eq!(self.links.overflows(), 0, "dropped messages");
        assert_eq!(self.view(self.roles[0]).writes, self.count(Outcome::Done), "executed writes");
    }

    fn submit(&mut self, node: NodeId, work: Work, number: u32) {
        self.attempts += 1;
        let id = RequestId(self.attempts);
        self.open.insert(id, Attempt { node, work, began: self.now(), number });
        let request = self.subject.request(id, work);
        self.links.request(node, HostRequest::Request(request)).unwrap();
    }

    fn offer_tick(&mut self, loads: &[Load], tick: u64) {
        for load in loads {
            let due = |tick| load.per_second * tick / 1_000;
            self.burst(load.work, load.entry, due(tick + 1) - due(tick));
        }
        self.run_tick();
    }

    fn run_tick(&mut self) {
        self.links.run_for(TICK);
        for node in (1..=self.hardware.nodes).map(NodeId) {
            if let Some(rate) = self.hardware.disk_bytes_per_second
                && self.links.is_up(node)
            {
                self.advance_disk(node, rate);
            }
            for (id, outcome) in self.links.take_events(node).into_iter().filter_map(S::outcome) {
                self.end(id, outcome);
            }
        }
    }

    /// Ends the fsync that is due, and begins one for the records written since its beginning.
    fn advance_disk(&mut self, node: NodeId, bytes_per_second: u64) {
        let last = self.syncs.get(&node).copied().unwrap_or_default();
        if self.now() < last.ends {
            return;
        }
        self.links.sync_first(node, last.records).unwrap();

        let written_bytes = self.links.running(node).unwrap().written_bytes;
        let duration_ns = (written_bytes - last.written_bytes) * 1_000_000_000 / bytes_per_second;
        let records = self.links.nodes()[&node].disk().unsynced();
        let ends = self.now().plus_nanos(duration_ns);
        self.syncs.insert(node, Sync { ends, records, written_bytes });
    }

    fn end(&mut self, id: RequestId, outcome: Outcome) {
        let Attempt { node, work, began, number } = self.open.remove(&id).expect("one final event");
        self.ended.push(Ended { work, outcome, began, ended: self.now() });
        if matches!(outcome, Outcome::Rejected | Outcome::Unknown) && number < ATTEMPTS_MAX {
            // The client of a node that stops moves to another.
            let node = if self.roles.contains(&node) { node } else { self.roles[0] };
            self.submit(node, work, number + 1);
        }
    }
}

impl<S: Subject> std::fmt::Debug for Testbed<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Testbed").field("hardware", &self.hardware).finish_non_exhaustive()
    }
}

/// The size of a message or record, as `runtime` measures it.
fn encoded_bytes<T: Serialize>(value: &T) -> usize {
    match Bincode.encode(value, &mut Vec::new(), 0) {
        Err(FrameError::Oversized { len, .. }) => len as usize,
        result => result.map(|()| 0).unwrap(),
    }
}
