//! Large values: slow links carry few copies, and losses on fast links stay cheap.

use std::time::Duration;

use paxos_core::{Config, Message, Paxos, Phase, ProbeKind, Request, Value};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::{Describe, NodeId, RequestId};

use crate::common::majority;

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const PROPOSER: NodeId = NODES[0];
const LAST: NodeId = NODES[2];
const VALUE_BYTES: usize = 1_000_000;
/// A copy takes 1.6 s.
const SLOW: Shape = Shape::new(Sharing::Separate, 5);
const FAST: Shape = Shape::new(Sharing::Separate, 10_000);

type Net = Network<Paxos<Large>>;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Large(NodeId);

impl Value for Large {
    fn weight_bytes(&self) -> usize {
        VALUE_BYTES
    }
}

fn size(message: &Message<Large>) -> usize {
    match message {
        Message::Accept(_)
        | Message::Decided { .. }
        | Message::Promise { accepted: Some(_), .. }
        | Message::State { accepted: Some(_), .. } => VALUE_BYTES,
        _ => 50,
    }
}

fn config(id: NodeId) -> Config {
    Config::new(id, majority(3)).unwrap()
}

fn start(shape: Shape) -> Net {
    Network::on_links(Cluster::new(NODES, config).start().unwrap(), shape, size)
}

fn propose(net: &mut Net, node: NodeId) {
    net.request(node, Request::Propose { id: RequestId(1), value: Large(node) }).unwrap();
}

fn learn(net: &mut Net, node: NodeId) {
    net.request(node, Request::Learn { id: RequestId(2) }).unwrap();
}

fn replace_disk(net: &mut Net, node: NodeId) {
    net.replace_disk(node, []).unwrap();
    net.configure(node, config(node).replaces_lost_disk(true)).unwrap();
    net.start_again(node);
}

/// A cluster whose last node has missed the decision.
fn lagging(shape: Shape) -> Net {
    let mut net = start(shape);
    net.stop(LAST);
    propose(&mut net, PROPOSER);
    net.settle().unwrap();
    net.start_again(LAST);
    net
}

/// A cluster whose proposer has crashed just after sending its proposal.
fn abandoned(shape: Shape) -> Net {
    let mut net = start(shape);
    propose(&mut net, PROPOSER);
    crash_after_proposal(&mut net);
    net
}

fn crash_after_proposal(net: &mut Net) {
    let has_accepted = |net: &mut Net| net.running(LAST).unwrap().acceptor().accepted().is_some();
    net.time_until(Duration::from_secs(60), has_accepted).unwrap();
    net.stop(PROPOSER);
}

#[track_caller]
fn assert_decides_within(net: &mut Net, millis: u64) {
    net.run_for(Duration::from_millis(millis));
    for node in NODES.iter().filter_map(|&id| net.process(id)) {
        assert_eq!(node.phase(), Phase::Decided, "{}", node.config().id());
    }
}

fn copies(net: &Net) -> usize {
    net.sent_bytes() / VALUE_BYTES
}

#[test]
fn proposal_and_decision_are_sent_once() {
    let mut net = start(SLOW);
    propose(&mut net, PROPOSER);
    assert_decides_within(&mut net, 3_300);
    assert_eq!(copies(&net), 4);
}

#[test]
fn competing_proposers_let_one_finish() {
    let mut net = start(SLOW);
    NODES.into_iter().for_each(|node| propose(&mut net, node));
    assert_decides_within(&mut net, 9_000);

    let ballots = NODES.map(|node| net.running(node).unwrap().attempts());
    assert!(ballots.iter().sum::<u64>() <= 8, "{ballots:?}");
}

#[test]
fn preempted_proposer_waits_for_its_copies() {
    let mut net = start(SLOW);
    propose(&mut net, PROPOSER);
    net.run_for(Duration::from_millis(500));

    // A ballot queued behind the first proposal would arrive just in time to preempt the second.
    propose(&mut net, LAST);
    assert_decides_within(&mut net, 3_300);
    assert_eq!(net.running(PROPOSER).unwrap().attempts(), 1);
}

#[test]
fn lagging_node_receives_one_copy() {
    let mut net = lagging(Shape { sharing: Sharing::Receiver, ..SLOW });
    learn(&mut net, LAST);
    assert_decides_within(&mut net, 1_700);
    assert_eq!(copies(&net), 1);
}

#[test]
fn repeated_prepare_gets_one_promise() {
    let mut net = abandoned(FAST);
    net.set_rate(SLOW.mbit_per_second);
    learn(&mut net, LAST);
    net.run_for(Duration::from_millis(900));
    assert_eq!(net.sent_bytes_where(|source, _| source != PROPOSER) / VALUE_BYTES, 1);
}

#[test]
fn rejoin_copies_each_state_once() {
    let mut net = abandoned(SLOW);
    let before = copies(&net);
    replace_disk(&mut net, PROPOSER);
    net.run_for(Duration::from_millis(1_700));
    assert_eq!(net.running(PROPOSER).unwrap().phase(), Phase::Quiet);
    assert_eq!(copies(&net) - before, 2);
}

#[test]
fn lost_proposal_costs_one_interval() {
    for loses_probe in [false, true] {
        let mut net = start(FAST);
        net.drop_if(move |envelope| match envelope.message {
            Message::Accept(_) => true,
            Message::Probe { .. } => loses_probe,
            _ => false,
        });
        propose(&mut net, PROPOSER);
        net.run_for(Duration::from_millis(10));
        net.drop_if(|_| false);
        assert_decides_within(&mut net, 55);
    }
}

#[test]
fn lost_decision_costs_one_interval() {
    let mut net = lagging(FAST);
    net.drop_if(|envelope| matches!(envelope.message, Message::Decided { .. }));
    learn(&mut net, LAST);
    net.run_for(Duration::from_millis(10));
    net.drop_if(|_| false);
    assert_decides_within(&mut net, 55);
}

#[test]
fn client_soon_replaces_crashed_proposer() {
    for (shape, millis) in [(FAST, 120), (SLOW, 5_200)] {
        let mut net = abandoned(shape);
        net.set_rate(FAST.mbit_per_second);
        learn(&mut net, LAST);
        assert_decides_within(&mut net, millis);
    }
}

#[test]
fn acceptors_soon_replace_crashed_proposer() {
    let mut net = abandoned(Shape::new(Sharing::Separate, 1));
    net.set_rate(FAST.mbit_per_second);
    assert_decides_within(&mut net, 13_200);
}

#[test]
fn outage_is_not_taken_for_slow_transfer() {
    for loses_promises in [false, true] {
        let mut net = start(FAST);
        net.drop_if(move |envelope| match envelope.message {
            Message::Prepare { .. } => false,
            Message::Promise { .. } => loses_promises,
            _ => true,
        });
        propose(&mut net, PROPOSER);
        net.run_for(Duration::from_secs(5));
        net.drop_if(|_| false);

        crash_after_proposal(&mut net);
        learn(&mut net, LAST);
        assert_decides_within(&mut net, 120);
    }
}

#[test]
fn quick_transfer_ends_hold() {
    let mut net = abandoned(SLOW);
    net.set_rate(FAST.mbit_per_second);

    // The proposer returns, sends its proposal again, and crashes again.
    net.drop_if(|envelope| matches!(envelope.message, Message::Accepted { .. }));
    net.start_again(PROPOSER);
    propose(&mut net, PROPOSER);
    net.run_for(Duration::from_millis(20));
    net.stop(PROPOSER);
    net.drop_if(|_| false);

    learn(&mut net, LAST);
    assert_decides_within(&mut net, 120);
}

#[test]
fn only_first_rejoin_gets_a_copy_without_a_receipt() {
    for mut net in [lagging(FAST), abandoned(FAST)] {
        replace_disk(&mut net, LAST);
        let request = net.wire.pop_back().unwrap();

        let copies = [(); 3].map(|()| {
            net.wire.clear();
            net.wire.push_back(request.clone());
            net.deliver(0).unwrap();
            net.wire.iter().filter(|it| size(&it.message) == VALUE_BYTES).count()
        });
        assert_eq!(copies, [1, 0, 0]);
    }
}

#[test]
fn rejoin_needs_no_receipt() {
    for (lost_copies, millis) in [(0, 5), (2, 70_000)] {
        let mut net = lagging(FAST);
        let mut losses = 0..lost_copies;
        net.drop_if(move |envelope| match envelope.message {
            Message::Receipt { .. } => true,
            Message::Decided { .. } => losses.next().is_some(),
            _ => false,
        });
        replace_disk(&mut net, LAST);
        assert_decides_within(&mut net, millis);
    }
}

#[test]
fn rejoin_survives_lost_copies_and_receipts() {
    // The first node rejoins from the decision, and the second from the states of its peers.
    for (mut net, node, phase) in
        [(lagging(FAST), LAST, Phase::Decided), (abandoned(FAST), PROPOSER, Phase::Quiet)]
    {
        let mut lost_copies = 0..2;
        let mut lost_receipts = 0..2;
        net.drop_if(move |envelope| match envelope.message {
            Message::Receipt { .. } if envelope.source == node => lost_receipts.next().is_some(),
            Message::Decided { .. } | Message::State { .. } => lost_copies.next().is_some(),
            _ => false,
        });
        replace_disk(&mut net, node);

        let has_rejoined = |net: &mut Net| net.running(node).unwrap().phase() == phase;
        let waited = net.time_until(Duration::from_millis(500), has_rejoined).unwrap();
        assert!(waited >= Duration::from_millis(50), "no copy was lost");
    }
}

#[test]
fn probes_and_receipts_are_described() {
    let (kind, serial) = (ProbeKind::Trailer, 3);
    let messages = [Message::Probe { kind, serial }, Message::Receipt { kind, serial }];
    assert_eq!(
        messages.map(|message| Paxos::<Large>::message(&message)),
        ["Probe kind=Trailer serial=3", "Receipt kind=Trailer serial=3"]
    );
}

#[test]
fn round_trip_is_not_taken_for_slow_transfer() {
    let shape = Shape { latency: Duration::from_millis(20), ..FAST };
    let cluster = Cluster::<Paxos<Vec<u8>>>::new(NODES, config).start().unwrap();
    let mut net = Network::on_links(cluster, shape, |_| 50);
    let propose = || Request::Propose { id: RequestId(1), value: vec![0; 300] };

    net.request(PROPOSER, propose()).unwrap();
    net.run_for(Duration::from_millis(61));
    assert!(net.running(LAST).unwrap().acceptor().accepted().is_some());
    net.stop(PROPOSER);

    net.request(LAST, propose()).unwrap();
    net.run_for(Duration::from_millis(81));
    assert_eq!(net.running(LAST).unwrap().phase(), Phase::Decided);
}

#[test]
fn second_offer_is_taken_if_first_source_crashes() {
    let mut net = lagging(SLOW);
    let sent_before = NODES.map(|id| net.sent_bytes_where(|from, _| from == id));
    learn(&mut net, LAST);
    net.run_for(Duration::from_millis(10));

    let sent = |id: NodeId| net.sent_bytes_where(|from, _| from == id) - sent_before[id.0 as usize];
    let source = NODES.into_iter().find(|&id| sent(id) >= VALUE_BYTES).unwrap();
    net.stop(source);
    assert_decides_within(&mut net, 10_000);
}

#[test]
fn byte_strings_weigh_their_length() {
    assert_eq!(vec![0_u8; 300].weight_bytes(), 300);
    assert_eq!("x".repeat(300).weight_bytes(), 300);
    assert_eq!(transport::Bytes::from(vec![0; 300]).weight_bytes(), 300);
    assert_eq!([1_usize.weight_bytes(), 1_isize.weight_bytes()], [8, 8]);
}

/// A dead peer never sends its receipt, but the others are a write quorum.
#[test]
fn dead_peer_does_not_block_next_ballot() {
    let mut net = start(FAST);
    net.stop(LAST);
    net.drop_if(|envelope| matches!(envelope.message, Message::Accepted { .. }));
    propose(&mut net, PROPOSER);
    net.run_for(Duration::from_millis(10));
    assert_eq!(net.running(PROPOSER).unwrap().phase(), Phase::Accepting);

    let ballot = net.running(PROPOSER).unwrap().ballot().unwrap();
    let refused = Message::Refused { ballot, promised: crate::common::ballot(9, 1) };
    net.inject(PROPOSER, NODES[1], refused).unwrap();
    net.run_for(Duration::from_millis(200));
    assert_eq!(net.running(PROPOSER).unwrap().attempts(), 2);
}
