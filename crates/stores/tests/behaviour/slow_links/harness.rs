//! Clusters and workloads on links with limited bandwidth, for the quick tests and the matrix.
#![allow(dead_code, reason = "each test binary uses a subset")]

use std::collections::BTreeMap;
use std::time::Duration;

use quorum::QuorumSystem;
use serde::Serialize;
use stores::crdt::LwwRegister;
use stores::eventual::typed::{self, CrdtStore, Session};
use stores::eventual::{self, EventualStore};
use stores::registers::{Event, Record, Request, Timestamp, Version};
use stores::{partial, strong};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::codec::{Bincode, Codec};
use transport::{Bytes, FinalEvent, NodeId, Recover, RequestId};

pub(super) const MILLISECOND: Duration = Duration::from_millis(1);
pub(super) const SECOND: Duration = Duration::from_secs(1);
pub(super) const MB: usize = 1_000_000;
const HEADER_BYTES: usize = 40;

pub(super) trait Store:
    Recover<Message: Clone + Serialize, Record: Clone> + 'static
{
}
impl<P: Recover<Message: Clone + Serialize, Record: Clone> + 'static> Store for P {}

pub(super) trait Registers:
    Store<Request = Request, Event = Event, Record = Record>
{
}
impl<P: Store<Request = Request, Event = Event, Record = Record>> Registers for P {}

pub(super) type Texts = CrdtStore<LwwRegister<String>>;

pub(super) fn ids(nodes: u32) -> impl Iterator<Item = NodeId> {
    (0..nodes).map(NodeId)
}

pub(super) fn key(number: usize) -> Bytes {
    number.to_string().into()
}

pub(super) fn value(bytes: usize) -> Bytes {
    vec![7; bytes].into()
}

pub(super) fn strong_config(id: NodeId, nodes: u32) -> strong::Config {
    strong::Config::new(id, QuorumSystem::majority(ids(nodes)).unwrap()).unwrap()
}

pub(super) fn partial_config(id: NodeId, nodes: u32) -> partial::Config {
    let majority = nodes as usize / 2 + 1;
    partial::Config::new(id, ids(nodes), majority, majority).unwrap()
}

pub(super) fn eventual_config(id: NodeId, nodes: u32) -> eventual::Config {
    eventual::Config::new(id, ids(nodes)).unwrap()
}

/// The log of a register store whose keys 0, 1, … have these values, written by `node`.
pub(super) fn log(node: NodeId, values: impl IntoIterator<Item = Option<Bytes>>) -> Vec<Record> {
    let timestamp = Timestamp { counter: 1, node };
    let record = |(number, value)| Record::Version {
        key: key(number),
        version: Version { timestamp, value },
    };
    let versions = values.into_iter().enumerate().map(record);
    [Record::Incarnation { number: 1 }].into_iter().chain(versions).collect()
}

pub(super) fn start<P: Store>(
    shape: Shape,
    nodes: u32,
    config: impl Fn(NodeId, u32) -> P::Config,
    disk: impl Fn(NodeId) -> Vec<P::Record>,
) -> Network<P> {
    let mut cluster = Cluster::new(ids(nodes), |id| config(id, nodes));
    ids(nodes).for_each(|id| cluster.replace_disk(id, disk(id)).unwrap());
    Network::on_links(cluster.start().unwrap(), shape, size)
}

pub(super) fn size<M: Serialize>(message: &M) -> usize {
    let mut encoded = Vec::new();
    Bincode.encode(message, &mut encoded, usize::MAX).unwrap();
    HEADER_BYTES + encoded.len()
}

/// The bytes that a cluster sends in this time.
pub(super) fn traffic<P: Store>(links: &mut Network<P>, duration: Duration) -> usize {
    let before = links.sent_bytes();
    links.run_for(duration);
    links.sent_bytes() - before
}

/// The latency of a request to node 0, which must succeed.
pub(super) fn latency<P: Registers>(links: &mut Network<P>, request: Request) -> Duration {
    links.take_events(NodeId(0));
    links.request(NodeId(0), request).unwrap();
    let time = links.time_until(60 * SECOND, |links| !links.events(NodeId(0)).is_empty());
    assert!(is_success(&links.take_events(NodeId(0))[0]));
    time.unwrap()
}

const fn is_success(event: &Event) -> bool {
    matches!(event, Event::Read { .. } | Event::Written { .. })
}

/// A cluster, and the placement of its clients.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub(super) shape: Shape,
    pub(super) nodes: u32,
    /// The number of nodes that are up, and of those that have clients. Both count from node 0.
    pub(super) running: u32,
    pub(super) serving: u32,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Access {
    Read,
    Write,
}

impl Layout {
    /// Three nodes, with clients on the first.
    pub(super) const fn new(sharing: Sharing, mbit_per_second: u64) -> Self {
        Self { shape: Shape::new(sharing, mbit_per_second), nodes: 3, running: 3, serving: 1 }
    }

    pub(super) fn start<P: Store>(
        self,
        config: impl Fn(NodeId, u32) -> P::Config,
        disk: impl Fn(NodeId) -> Vec<P::Record>,
    ) -> Network<P> {
        let mut links = start(self.shape, self.nodes, config, disk);
        (self.running..self.nodes).for_each(|id| links.stop(NodeId(id)));
        links
    }

    const fn node_of(self, client: usize) -> NodeId {
        NodeId(client as u32 % self.serving)
    }

    /// The time that the busiest link needs for values of this total size, if they are spread over
    /// the serving nodes, and each travels once to or from every peer.
    pub(super) fn time_for(self, access: Access, bytes: usize) -> Duration {
        let peers = self.running - 1;
        let copies = match (self.shape.sharing, access) {
            (Sharing::Separate, _) => 1,
            (Sharing::Sender, Access::Write) | (Sharing::Receiver, Access::Read) => peers,
            (Sharing::Sender | Sharing::Receiver, _) => self.serving.min(peers),
            (Sharing::All, _) => self.serving * peers,
        };
        self.shape.time_for(bytes) * copies / self.serving
    }
}

/// Clients of a register store. Each has its own key and value, and one request at a time.
pub(super) struct Clients {
    pub(super) layout: Layout,
    pub(super) access: Access,
    pub(super) values: Vec<Bytes>,
}

#[derive(Debug)]
pub(super) struct Goodput {
    /// The share of the links' capacity that successful requests have used.
    pub(super) share: f64,
    pub(super) succeeded: usize,
    pub(super) failed: usize,
}

impl Clients {
    pub(super) fn start<P: Registers>(&self, config: fn(NodeId, u32) -> P::Config) -> Network<P> {
        self.layout.start(config, |_| self.log())
    }

    pub(super) fn log(&self) -> Vec<Record> {
        log(NodeId(1), self.values.iter().cloned().map(Some))
    }

    pub(super) fn request(&self, client: usize) -> Request {
        let id = RequestId(client as u64);
        let value = Some(self.values[client].clone());
        match self.access {
            Access::Read => Request::Read { id, key: key(client) },
            Access::Write => Request::Write { id, key: key(client), value },
        }
    }

    pub(super) fn run<P: Registers>(&self, links: &mut Network<P>, duration: Duration) -> Goodput {
        let submit = |links: &mut Network<P>, client| {
            links.request(self.layout.node_of(client), self.request(client)).unwrap();
        };
        (0..self.values.len()).for_each(|client| submit(links, client));

        let mut sizes = Vec::new();
        let mut failed = 0;
        let end = links.now() + duration;
        while links.execute_next(end) {
            for node in ids(self.layout.serving) {
                for event in links.take_events(node) {
                    let client = event.ends().unwrap().0 as usize;
                    match is_success(&event) {
                        true => sizes.push(self.values[client].len()),
                        false => failed += 1,
                    }
                    submit(links, client);
                }
            }
        }

        let useful = self.layout.time_for(self.access, sizes.iter().sum());
        Goodput { share: useful.div_duration_f64(duration), succeeded: sizes.len(), failed }
    }
}

impl Goodput {
    pub(super) fn is_sufficient(&self) -> bool {
        self.share >= 2.0 / 3.0 && self.failed == 0
    }
}

/// Writes to an eventual store at 90% of the links' capacity. The store has no backpressure.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stream {
    pub(super) layout: Layout,
    pub(super) value_bytes: usize,
    pub(super) writes: usize,
    /// The number of writes that arrive together.
    pub(super) burst: usize,
    pub(super) keys: usize,
}

impl Stream {
    /// Returns the traffic until the replicas are equal, in copies of each write to each peer.
    pub(super) fn copies(self) -> f64 {
        let mut links = self.layout.start::<EventualStore>(eventual_config, |_| vec![]);
        let value = value(self.value_bytes);
        let mut contexts = BTreeMap::new();
        for write in 0..self.writes {
            let number = write % self.keys;
            let node = self.layout.node_of(number);
            let context = contexts.remove(&number).unwrap_or_default();
            let id = RequestId(0);
            let put =
                eventual::Request::Put { id, key: key(number), value: value.clone(), context };
            links.request(node, put).unwrap();

            let Some(eventual::Event::Done { reply, .. }) = links.take_events(node).pop() else {
                panic!("a write was rejected");
            };
            contexts.insert(number, reply.context());
            self.pause_after(write, &mut links);
        }
        self.drain(links, |store| store)
    }

    /// The same for the CRDT store, where each session reads its write at the next node at once.
    pub(super) fn copies_with_sessions(self) -> f64 {
        let config = |id, nodes| eventual_config(id, nodes).into();
        let mut links = self.layout.start::<Texts>(config, |_| vec![]);
        for write in 0..self.writes {
            let number = write % self.keys;
            let node = self.layout.node_of(number);
            let session = write_text(&mut links, node, key(number), self.value_bytes);

            let get = typed::Request::get(RequestId(write as u64), key(number));
            let next = NodeId((node.0 + 1) % self.layout.running);
            links.request(next, get.in_session(session)).unwrap();
            self.pause_after(write, &mut links);
        }
        self.drain(links, Texts::store)
    }

    fn pause_after<P: Store>(self, write: usize, links: &mut Network<P>) {
        if (write + 1).is_multiple_of(self.burst) {
            let busy = self.layout.time_for(Access::Write, self.burst * self.value_bytes);
            links.run_for(busy * 10 / 9);
        }
    }

    fn drain<P: Store>(self, mut links: Network<P>, store: fn(&P) -> &EventualStore) -> f64 {
        // No backlog may have built up.
        links.run_for(self.layout.time_for(Access::Write, 4 * self.value_bytes) + SECOND);
        let Layout { running, .. } = self.layout;
        let replica = |id| store(links.running(id).unwrap()).iter();
        assert!(ids(running).all(|id| replica(id).eq(replica(NodeId(0)))), "{self:?} lags");

        let sent = links.sent_bytes_where(|_, target| target.0 < running);
        sent as f64 / (self.writes * self.value_bytes) as f64 / f64::from(running - 1)
    }
}

/// Writes a value in a new session, and returns its token.
pub(super) fn write_text(
    links: &mut Network<Texts>,
    node: NodeId,
    key: Bytes,
    bytes: usize,
) -> Session {
    let update = typed::Request::update(RequestId(u64::MAX), key, "a".repeat(bytes));
    links.request(node, update.in_session(Session::new())).unwrap();
    match links.take_events(node).pop() {
        Some(typed::Event::Done { session: Some(session), .. }) => session,
        _ => panic!("a write was rejected"),
    }
}

/// Deletes a key of a strong store in each round trip, and requires that the cluster becomes empty
/// and silent.
pub(super) fn assert_purges_end(shape: Shape, nodes: u32, interval: Duration) {
    let config = |id, nodes| strong_config(id, nodes).purge_interval(interval).unwrap();
    let mut links = start::<strong::Store>(shape, nodes, config, |_| vec![]);
    for number in 0..20 {
        let delete = Request::Write { id: RequestId(number as u64), key: key(number), value: None };
        links.request(NodeId(1), delete).unwrap();
        links.run_for(2 * shape.latency);
    }

    let period = 20 * (shape.latency + interval);
    links.run_for(period);
    let case = format!("{shape:?}, {nodes} nodes, {interval:?}");
    assert_eq!(traffic(&mut links, period), 0, "{case}");
    assert!(is_empty(&links), "{case}");
}

pub(super) fn is_empty(cluster: &Cluster<strong::Store>) -> bool {
    cluster.nodes().values().all(|node| node.process().unwrap().versions().len() == 0)
}
