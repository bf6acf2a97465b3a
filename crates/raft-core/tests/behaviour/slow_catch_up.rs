//! Catch-up when one chunk takes longer than an election timeout, as in etcd-io/etcd#3568. The
//! test binary `links` of `stores` has the full matrix.

use std::time::Duration;

use raft_core::{Command, Config, Index, Message, Raft, Request, Role, Term};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

const LAGGING: NodeId = NodeId(0);
const CHUNK_BYTES: usize = 1_000_000;
const CHUNKS: usize = 20;
const END: Index = Index(CHUNKS as u64 + 1);
const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
struct Row;

impl Command for Row {
    fn weight_bytes(&self) -> usize {
        CHUNK_BYTES
    }
}

type Net = Network<Raft<Row>>;

fn bytes(message: &Message<Row>) -> usize {
    match message {
        Message::Append { entries, .. }
        | Message::InstallSnapshot { commands: entries, .. }
        | Message::CatchUpReply { entries, .. }
        | Message::CatchUpChunk { commands: entries, .. } => entries.weight_bytes(),
        _ => 0,
    }
}

/// A cluster whose lagging node is down, and has missed all entries.
fn lagging(nodes: u32, shape: Shape, is_compacted: bool) -> Net {
    let ids = || (0..nodes).map(NodeId);
    let mut cluster = Cluster::new(ids(), |id| Config::new(id, ids()).unwrap()).start().unwrap();
    cluster.crash(LAGGING, 0).unwrap();
    cluster.wake(NodeId(1)).unwrap();
    cluster.deliver_all().unwrap();

    let id = RequestId(0);
    for command in [Row; CHUNKS] {
        cluster.request(NodeId(1), Request::Propose { id, command }).unwrap();
    }
    cluster.run(SECOND).unwrap();
    for node in ids().skip(1).filter(|_| is_compacted) {
        let snapshot =
            Request::Snapshot { id, index: END, commands: vec![Row; CHUNKS], is_last: true };
        cluster.request(node, snapshot).unwrap();
    }
    Network::on_links(cluster, shape, bytes)
}

/// Only the lagging node reaches the others, which have no leader.
fn star(nodes: u32, shape: Shape, is_compacted: bool) -> Net {
    let mut net = lagging(nodes, shape, is_compacted);
    net.drop_if(|it| it.source != LAGGING && it.target != LAGGING);
    net.run_for(SECOND);
    net.start_again(LAGGING);
    net
}

fn has_state(net: &mut Net) -> bool {
    net.running(LAGGING).unwrap().applied() >= END
}

/// Returns the number of chunks that are sent until the lagging node has the state.
fn chunks_to_catch_up(net: &mut Net) -> usize {
    let before = net.sent_bytes();
    net.time_until(120 * SECOND, has_state).expect("the node catches up");
    (net.sent_bytes() - before) / CHUNK_BYTES
}

/// Runs until a peer has sent five more chunks, and returns it. `None` if the transfer ends first.
fn await_source(net: &mut Net) -> Option<NodeId> {
    let sent = |net: &Net, id| net.sent_bytes_where(|from, _| from == id) / CHUNK_BYTES;
    let before: Vec<_> = net.nodes().keys().map(|&id| (id, sent(net, id))).collect();
    let source = |net: &Net| before.iter().find(|&&(id, chunks)| sent(net, id) >= chunks + 5);
    net.time_until(30 * SECOND, |net| has_state(net) || source(net).is_some()).unwrap();
    source(net).map(|&(id, _)| id)
}

#[test]
fn hub_fetches_each_chunk_once() {
    for sharing in [Sharing::Separate, Sharing::Receiver] {
        for is_compacted in [false, true] {
            let chunks = chunks_to_catch_up(&mut star(5, Shape::new(sharing, 5), is_compacted));
            assert!(chunks <= CHUNKS + 3, "{sharing:?}, compacted: {is_compacted}: {chunks}");
        }
    }
}

#[test]
fn dead_source_is_replaced_quickly() {
    let mut net = star(5, Shape::new(Sharing::Separate, 1_000), true);
    let source = await_source(&mut net).unwrap();
    net.stop(source);
    assert!(net.time_until(SECOND, has_state).is_some());
}

#[test]
fn unreliable_sources_abandon_few_snapshots() {
    let mut net = star(5, Shape::new(Sharing::Separate, 20), true);
    let mut outages = 0;
    while let Some(source) = await_source(&mut net) {
        net.cut(source, LAGGING);
        net.run_for(3 * SECOND);
        net.heal();
        outages += 1;
        assert!(outages < 10, "each outage restarts the transfer");
    }
}

/// The two voters cannot reach each other, and either wins with the lagging node's vote.
#[test]
fn receiver_keeps_leader_during_slow_chunk() {
    let chunks = chunks_to_catch_up(&mut star(3, Shape::new(Sharing::Separate, 5), true));
    assert!(chunks <= CHUNKS + 8, "{chunks}");
}

#[test]
fn slow_start_leaves_room_for_heartbeats() {
    for is_compacted in [false, true] {
        let mut net = lagging(5, Shape::new(Sharing::Sender, 100), is_compacted);
        net.start_again(LAGGING);
        chunks_to_catch_up(&mut net);
        assert_eq!(net.running(LAGGING).unwrap().term(), Term(1));
    }
}

#[test]
fn slow_start_fills_long_fast_link() {
    let latency = Duration::from_millis(50);
    for is_compacted in [false, true] {
        let mut net =
            lagging(3, Shape { latency, ..Shape::new(Sharing::Separate, 10_000) }, is_compacted);
        net.start_again(LAGGING);
        let round_trips = CHUNKS as u32 * 2 / 3;
        assert!(net.time_until(2 * latency * round_trips, has_state).is_some());
    }
}

#[test]
fn one_stall_is_not_mistaken_for_slow_link() {
    let mut net = star(5, Shape::new(Sharing::Separate, 1_000), true);
    let source = await_source(&mut net).unwrap();

    // One chunk takes eight seconds, and then its source fails.
    let stored = |net: &Net| net.nodes()[&LAGGING].disk().durable_to();
    let before = stored(&net);
    net.advance(8 * SECOND);
    net.time_until(SECOND, |net| stored(net) > before).unwrap();
    net.stop(source);
    assert!(net.time_until(2 * SECOND, has_state).is_some());
}

#[test]
fn transfer_on_shared_uplink_ends_elections() {
    let mut net = lagging(5, Shape::new(Sharing::All, 20), true);
    net.start_again(LAGGING);
    let chunks = chunks_to_catch_up(&mut net);
    assert!(chunks <= 2 * CHUNKS, "{chunks}");

    // Afterwards, every node notices a failure as quickly as before.
    net.run_for(SECOND);
    assert!(net.nodes().values().any(|it| it.process().unwrap().role() == Role::Leader));
    net.drop_if(|_| true);
    net.run_for(Duration::from_millis(310));
    assert!(net.nodes().values().all(|it| it.process().unwrap().leader().is_none()));
}
