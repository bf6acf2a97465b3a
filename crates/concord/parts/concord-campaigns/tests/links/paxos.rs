//! Paxos on slow links: one key or many, each an instance under `Groups`.
//!
//! Costs are multiples of an undisturbed decision, which sends each peer two copies of the value:
//! the proposal and the announcement. With `--nocapture`, each case prints its costs.

use std::ops::Range;
use std::time::Duration;

use paxos_core::{Config, Message, Paxos, QuorumSystem, Request, Value};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::groups::{self, GroupId, Groups};
use transport::{NodeId, RequestId};

const HEADER_BYTES: usize = 50;
/// The longest wait for a poll, which does not depend on the link.
const POLL: Duration = Duration::from_secs(2);
const CLIENT_PAUSE: Duration = Duration::from_millis(100);

type Net = Network<Groups<Paxos<Blob>>>;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Blob {
    proposer: NodeId,
    bytes: usize,
}

impl Value for Blob {
    fn weight_bytes(&self) -> usize {
        self.bytes
    }
}

fn size(tagged: &groups::Message<Message<Blob>>) -> usize {
    let groups::Message::Group { message, .. } = tagged else {
        return HEADER_BYTES;
    };
    match message {
        Message::Accept(proposal)
        | Message::Promise { accepted: Some(proposal), .. }
        | Message::State { accepted: Some(proposal), .. } => HEADER_BYTES + proposal.value.bytes,
        Message::Decided { value } => HEADER_BYTES + value.bytes,
        _ => HEADER_BYTES,
    }
}

#[derive(Clone, Copy, Debug)]
struct Case {
    shape: Shape,
    nodes: u32,
    keys: u64,
    value_bytes: usize,
}

impl Case {
    fn all() -> impl Iterator<Item = Self> {
        let loads = [
            (3, 1, 1_000_000),
            (5, 1, 1_000_000),
            (7, 1, 1_000_000),
            (3, 32, 1_000_000),
            (5, 32, 100_000),
            (3, 200, 20_000),
            (3, 32, 1_000),
        ];
        Shape::matrix().flat_map(move |shape| {
            loads.map(|(nodes, keys, value_bytes)| Self { shape, nodes, keys, value_bytes })
        })
    }

    fn members(self) -> impl Iterator<Item = NodeId> {
        (0..self.nodes).map(NodeId)
    }

    fn groups(self) -> impl Iterator<Item = GroupId> {
        (0..self.keys).map(GroupId)
    }

    fn config(self, id: NodeId, replaces_lost_disk: bool) -> groups::Config<Paxos<Blob>> {
        let config = Config::new(id, QuorumSystem::majority(self.members()).unwrap()).unwrap();
        let config = config.replaces_lost_disk(replaces_lost_disk);
        let node = if replaces_lost_disk {
            groups::Config::joining(id, self.members())
        } else {
            groups::Config::new(id, self.members())
        };
        node.groups(self.groups().map(|group| (group, config.clone())))
    }

    fn start(self) -> Net {
        let cluster = Cluster::new(self.members(), |id| self.config(id, false));
        Network::on_links(cluster.start().unwrap(), self.shape, size)
    }

    /// Makes a request for each key at each of `nodes`, unless it is decided or has one pending.
    fn request(self, net: &mut Net, nodes: Range<u32>, request: impl Fn(NodeId) -> Request<Blob>) {
        for node in nodes.map(NodeId) {
            for group in self.groups() {
                let paxos = net.running(node).unwrap().get(group).unwrap();
                if paxos.decided().is_none() && paxos.waiting() == 0 {
                    let request = request(node);
                    net.request(node, groups::Request::Ask { group, request }).unwrap();
                }
            }
        }
    }

    fn propose(self, net: &mut Net, nodes: Range<u32>) {
        let value = |proposer| Blob { proposer, bytes: self.value_bytes };
        self.request(net, nodes, |node| Request::Propose { id: RequestId(1), value: value(node) });
    }

    fn learn(self, net: &mut Net, nodes: Range<u32>) {
        self.request(net, nodes, |_| Request::Learn { id: RequestId(2) });
    }

    /// Node 0 proposes, and crashes once every node has accepted. This bypasses the links.
    fn abandon_proposals(self, net: &mut Net) {
        self.propose(net, 0..1);
        while let Some(next) = net.wire.front() {
            let groups::Message::Group { message, .. } = &next.message else {
                panic!("the nodes have skipped the handshake");
            };
            match message {
                Message::Accepted { .. } => drop(net.wire.pop_front()),
                _ => net.deliver(0).unwrap(),
            }
        }
        net.stop(NodeId(0));
    }

    fn replace_disk(self, net: &mut Net, node: NodeId) {
        net.replace_disk(node, []).unwrap();
        net.configure(node, self.config(node, true)).unwrap();
        net.start_again(node);
    }

    fn is_decided(self, net: &Net) -> bool {
        self.groups().all(|group| {
            let running = self.members().filter_map(|node| net.process(node));
            let mut values = Vec::from_iter(running.map(|node| node.get(group).unwrap().decided()));
            values.dedup();
            matches!(values[..], [Some(_)])
        })
    }

    /// Runs `clients` until all running nodes agree on every key, within `time_max` undisturbed
    /// decisions. Whatever is still queued must then drain as quickly, and nothing may follow it.
    fn decides_within(self, time_max: f64, mut net: Net, clients: impl Fn(&mut Net)) {
        let peers = self.nodes as usize - 1;
        let peer_bytes = 2 * self.keys as usize * self.value_bytes;
        let undisturbed = self.shape.time_for(match self.shape.sharing {
            Sharing::Separate | Sharing::Receiver => peer_bytes,
            Sharing::Sender | Sharing::All => peer_bytes * peers,
        });
        let limit = undisturbed.mul_f64(time_max) + POLL;

        let start = net.now();
        while !self.is_decided(&net) && net.now() < start + limit {
            clients(&mut net);
            net.run_for(CLIENT_PAUSE);
        }
        let time = net.now().since(start).saturating_sub(POLL).div_duration_f64(undisturbed);
        let is_decided = self.is_decided(&net);

        net.run_for(limit);
        let sent_bytes = net.sent_bytes();
        let traffic = sent_bytes as f64 / (peer_bytes * peers) as f64;
        let Self { shape, nodes, keys, .. } = self;
        println!("{shape}, {nodes} nodes, {keys} keys: time {time:.1}, traffic {traffic:.1}");
        assert!(is_decided, "{self:?}");

        net.run_for(limit);
        assert_eq!((net.queued_bytes(), net.sent_bytes()), (0, sent_bytes), "{self:?}");
    }
}

#[test]
fn single_proposer_decides() {
    for case in Case::all() {
        case.decides_within(1.25, case.start(), |net| case.propose(net, 0..1));
    }
}

/// Each competitor sends its own copies, so on a shared link the cost grows with their number.
#[test]
fn competing_proposers_decide() {
    for case in Case::all() {
        case.decides_within(f64::from(case.nodes) + 5.0, case.start(), |net| {
            case.propose(net, 0..case.nodes)
        });
    }
}

#[test]
fn polling_learners_do_not_delay_proposal() {
    for case in Case::all() {
        case.decides_within(1.5, case.start(), |net| {
            case.propose(net, 0..1);
            case.learn(net, 1..case.nodes);
        });
    }
}

#[test]
fn learners_complete_abandoned_proposal() {
    for case in Case::all() {
        let mut net = case.start();
        case.abandon_proposals(&mut net);
        case.decides_within(f64::from(case.nodes) + 2.0, net, |net| case.learn(net, 1..case.nodes));
    }
}

#[test]
fn lagging_node_learns_decision() {
    for case in Case::all() {
        let mut net = case.start();
        net.stop(NodeId(1));
        case.propose(&mut net, 0..1);
        net.settle().unwrap();

        net.start_again(NodeId(1));
        case.decides_within(0.6, net, |net| case.learn(net, 1..2));
    }
}

#[test]
fn node_rejoins_after_decision() {
    for case in Case::all() {
        let mut net = case.start();
        case.propose(&mut net, 0..1);
        net.settle().unwrap();

        case.replace_disk(&mut net, NodeId(1));
        case.decides_within(f64::from(case.nodes) / 2.0, net, |_| {});
    }
}

#[test]
fn node_rejoins_before_decision() {
    for case in Case::all() {
        let mut net = case.start();
        case.abandon_proposals(&mut net);
        case.replace_disk(&mut net, NodeId(0));
        case.decides_within(f64::from(case.nodes) + 2.0, net, |_| {});
    }
}
