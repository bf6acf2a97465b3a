//! Follower catch-up over a simulated link with limited bandwidth. In hashicorp/consul#9609, a
//! follower never finished receiving its snapshot.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::{Config, Index, Message, Raft, Request};
use transport::cluster::Cluster;
use transport::{Bytes, Input, NodeId, Process, RequestId};

const LEADER: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);
const SLOW: NodeId = NodeId(3);
const IDS: [NodeId; 3] = [LEADER, OTHER, SLOW];
const TICK: Duration = Duration::from_millis(10);
/// 1 Mbit/s.
const TICK_BYTES: usize = 1_250;
/// The frame, TCP and IP headers.
const HEADER_BYTES: usize = 100;
const COMMAND_BYTES: usize = 32 << 10;
const COMMANDS: u64 = 384;
const STATE_BYTES: usize = COMMAND_BYTES * COMMANDS as usize;

type Nodes = Cluster<Raft<Bytes>>;

/// The link into the slow node. It carries one message at a time, and queues the others without a
/// limit.
#[derive(Default)]
struct Link {
    /// Other messages overtake queued parts of a snapshot, as in `Runtime::start_with_bulk`.
    has_bulk_queue: bool,
    /// Which non-empty snapshot part to drop, counted from 1.
    lost_part: Option<usize>,
    parts: usize,
    queue: VecDeque<(NodeId, Message<Bytes>)>,
    /// The bytes of the first message that have arrived.
    arrived: usize,
    sent_bytes: usize,
}

fn bytes(message: &Message<Bytes>) -> usize {
    match message {
        Message::Append { entries, .. }
        | Message::InstallSnapshot { commands: entries, .. }
        | Message::CatchUpReply { entries, .. }
        | Message::CatchUpChunk { commands: entries, .. } => HEADER_BYTES + entries.weight_bytes(),
        _ => HEADER_BYTES,
    }
}

const fn is_part(message: &Message<Bytes>) -> bool {
    message.is_snapshot_chunk()
}

impl Link {
    fn send(&mut self, from: NodeId, message: Message<Bytes>) {
        self.sent_bytes += bytes(&message);
        if is_part(&message) && bytes(&message) > HEADER_BYTES {
            self.parts += 1;
            if self.lost_part == Some(self.parts) {
                return;
            }
        }

        let overtakes = self.has_bulk_queue && !is_part(&message);
        let parts = self.queue.iter().skip(1).rev().take_while(|(_, it)| overtakes && is_part(it));
        self.queue.insert(self.queue.len() - parts.count(), (from, message));
    }

    /// Advances the nodes and this link by one tick. All other links are instantaneous.
    fn tick(&mut self, nodes: &mut Nodes) {
        nodes.advance(TICK);
        self.arrived += TICK_BYTES;
        while let Some(size) = self.queue.front().map(|(_, message)| bytes(message))
            && size <= self.arrived
        {
            self.arrived -= size;
            let (from, message) = self.queue.pop_front().unwrap();
            nodes.step(SLOW, Input::Message { from, message }).unwrap();
        }
        if self.queue.is_empty() {
            self.arrived = 0;
        }

        for id in Vec::from_iter(nodes.nodes().keys().copied()) {
            if nodes.process(id).and_then(Process::deadline).is_some_and(|due| due <= nodes.now()) {
                nodes.step(id, Input::Wake).unwrap();
            }
        }

        while let Some(next) = nodes.wire.front() {
            if next.target == SLOW {
                let envelope = nodes.wire.pop_front().unwrap();
                self.send(envelope.source, envelope.message);
            } else {
                nodes.deliver(0).unwrap();
            }
        }
    }

    /// Runs until the slow node has applied the entries up to `index`. Returns the bytes sent, per
    /// byte of the state.
    fn catch_up(
        mut self,
        nodes: &mut Nodes,
        index: Index,
        mut each_tick: impl FnMut(&mut Nodes, usize),
    ) -> f64 {
        for tick in 0..3 * STATE_BYTES / TICK_BYTES {
            each_tick(nodes, tick);
            self.tick(nodes);
            if nodes.process(SLOW).unwrap().applied() >= index {
                return self.sent_bytes as f64 / STATE_BYTES as f64;
            }
        }
        panic!("not caught up after {} bytes for {STATE_BYTES}", self.sent_bytes);
    }
}

fn command() -> Bytes {
    vec![7; COMMAND_BYTES].into()
}

fn take_snapshot(nodes: &mut Nodes) {
    let index = nodes.process(LEADER).unwrap().applied();
    let commands = vec![command(); COMMANDS as usize];
    let request = Request::Snapshot { id: RequestId(0), index, commands, is_last: true };
    nodes.request(LEADER, request).unwrap();
}

/// A cluster whose slow node restarts after missing 12 MiB of entries, and their last index.
fn lagging_cluster(is_compacted: bool) -> (Nodes, Index) {
    lagging_cluster_of(3, is_compacted)
}

fn lagging_cluster_of(size: u32, is_compacted: bool) -> (Nodes, Index) {
    let ids = || (1..=size).map(NodeId);
    let config = |id| Config::new(id, ids()).unwrap().kept_bytes_max(0);
    let mut nodes = Nodes::new(ids(), config).start().unwrap();
    nodes.wake(LEADER).unwrap();
    nodes.settle().unwrap();

    nodes.crash(SLOW, usize::MAX).unwrap();
    let command = command();
    for id in (0..COMMANDS).map(RequestId) {
        nodes.request(LEADER, Request::Propose { id, command: command.clone() }).unwrap();
    }
    nodes.settle().unwrap();
    if is_compacted {
        take_snapshot(&mut nodes);
    }

    nodes.run(Duration::from_secs(1)).unwrap();
    nodes.restart(SLOW).unwrap();
    let last = nodes.process(LEADER).unwrap().commit_index();
    (nodes, last)
}

#[test]
fn snapshot_is_sent_once() {
    for has_bulk_queue in [false, true] {
        let (mut nodes, last) = lagging_cluster(true);
        let ratio =
            Link { has_bulk_queue, ..Link::default() }.catch_up(&mut nodes, last, |_, _| {});
        println!("snapshot: {ratio:.3}");
        assert!(ratio < 1.1, "{ratio}");
        assert!(nodes.process(SLOW).unwrap().snapshot().is_some());
    }
}

#[test]
fn long_log_is_sent_once() {
    let (mut nodes, last) = lagging_cluster(false);
    let ratio = Link::default().catch_up(&mut nodes, last, |_, _| {});
    println!("log: {ratio:.3}");
    assert!(ratio < 1.08, "{ratio}");
}

#[test]
fn lost_part_resends_one_window() {
    for lost_part in [1, 6, 13].map(Some) {
        let (mut nodes, last) = lagging_cluster(true);
        let link = Link { has_bulk_queue: true, lost_part, ..Link::default() };
        let ratio = link.catch_up(&mut nodes, last, |_, _| {});
        println!("snapshot with a lost part: {ratio:.3}");
        assert!(ratio < 1.5, "{lost_part:?}: {ratio}");
    }
}

#[test]
fn follower_needed_for_quorum_catches_up() {
    for is_compacted in [true, false] {
        let (mut nodes, last) = lagging_cluster(is_compacted);
        let ratio = Link::default().catch_up(&mut nodes, last, |nodes, tick| {
            if tick == 100 {
                nodes.crash(OTHER, usize::MAX).unwrap();
            }
        });
        println!("without the other follower: {ratio:.3}");
        assert!(ratio < 1.5, "compacted: {is_compacted}: {ratio}");
    }
}

#[test]
fn newer_snapshots_do_not_restart_transfer() {
    let (mut nodes, last) = lagging_cluster(true);
    let ratio = Link::default().catch_up(&mut nodes, last, |nodes, tick| match tick % 1_000 {
        500 => nodes
            .request(LEADER, Request::Propose { id: RequestId(1), command: "new".into() })
            .unwrap(),
        600 => take_snapshot(nodes),
        _ => {}
    });
    assert!(ratio < 1.1, "{ratio}");
}

#[test]
fn heartbeats_do_not_resend_entries() {
    let mut nodes = Nodes::new(IDS, |id| Config::new(id, IDS).unwrap()).start().unwrap();
    nodes.wake(LEADER).unwrap();
    nodes.settle().unwrap();
    nodes.partition(&[SLOW]);
    nodes.request(LEADER, Request::Propose { id: RequestId(1), command: command() }).unwrap();
    nodes.settle().unwrap();
    nodes.heal();

    let mut link = Link::default();
    (0..100).for_each(|_| link.tick(&mut nodes));
    assert_eq!(nodes.process(SLOW).unwrap().applied(), Index(2));
    assert!(link.sent_bytes < COMMAND_BYTES * 3 / 2, "{}", link.sent_bytes);
}

#[test]
fn probe_omits_large_payload() {
    let (mut nodes, _) = lagging_cluster(false);
    nodes.wake(LEADER).unwrap();
    let heartbeat = nodes.take(LEADER, SLOW).pop().unwrap();
    let conflict = nodes.inject(SLOW, LEADER, heartbeat).unwrap().pop().unwrap();
    let probes = nodes.inject(LEADER, SLOW, conflict).unwrap();
    assert_eq!(probes.iter().map(bytes).collect::<Vec<_>>(), [HEADER_BYTES]);
}

#[test]
fn thirty_nodes_send_one_snapshot() {
    let (mut nodes, last) = lagging_cluster_of(30, true);
    let ratio = Link::default().catch_up(&mut nodes, last, |_, _| {});
    println!("snapshot among 30 nodes: {ratio:.3}");
    assert!(ratio < 1.2, "{ratio}");
}

/// etcd-io/raft#54: the bytes of lost appends must not count against the window forever.
#[test]
fn conflict_reopens_the_byte_window() {
    let config = |id| Config::new(id, IDS).unwrap().open_bytes_max(3 * COMMAND_BYTES).unwrap();
    let mut nodes = Nodes::new(IDS, config).start().unwrap();
    nodes.wake(LEADER).unwrap();
    nodes.settle().unwrap();

    for id in (0..10).map(RequestId) {
        nodes.request(LEADER, Request::Propose { id, command: command() }).unwrap();
        nodes.flush().unwrap();
        nodes.wire.clear();
        nodes.run(Duration::from_millis(100)).unwrap();
    }
    assert_eq!(nodes.running(LEADER).unwrap().commit_index(), Index(11));
}
