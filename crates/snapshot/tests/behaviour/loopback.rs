//! A node's messages to itself are delivered, recorded and restored like any others.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use snapshot::fifo::{Fifo, FifoConfig, FifoEvent};
use snapshot::restore::{CheckedRestore, Restored, RestoredConfig};
use snapshot::{
    GlobalSnapshot, SnapshotConfig, SnapshotEvent, SnapshotRecord, SnapshotRequest, Snapshotting,
};
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::{
    Context, Effect, Effects, Input, NodeId, Process, Recover, RequestId, Stored, Time, Token,
};

use crate::sim::{Node, Sim, in_order, mesh, send, take, taken, verify_all};

const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);
const SECOND: Duration = Duration::from_secs(1);

/// The nodes that a message has yet to visit, last first.
type Route = Vec<NodeId>;

/// Forwards messages without waiting for the disk, and checkpoints the number of arrivals.
#[derive(Clone, Debug)]
struct Courier(u64);

impl Process for Courier {
    type Message = Route;
    type Request = Route;
    type Event = ();
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let (Input::Request(mut route) | Input::Message { message: mut route, .. }) = input else {
            return;
        };
        if let Some(next) = route.pop() {
            cx.send_early(next, route);
        } else {
            self.0 += 1;
            cx.checkpoint(self.0, cx.last_token().next());
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Courier {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), log: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        Ok(Self(log.last().map_or(0, |stored| stored.record)))
    }
}

fn snapshotting() -> Cluster<Snapshotting<Courier>> {
    Cluster::new([A, B], |node| SnapshotConfig::new(node, [A, B], ())).start().unwrap()
}

fn take_at_a(cluster: &mut Cluster<Snapshotting<Courier>>) -> GlobalSnapshot<Courier, Route> {
    cluster.request(A, SnapshotRequest::Take { id: RequestId(1) }).unwrap();
    cluster.settle().unwrap();
    match cluster.take_events(A).pop() {
        Some(SnapshotEvent::Taken { snapshot, .. }) => *snapshot,
        other => panic!("no snapshot: {other:?}"),
    }
}

fn fifo() -> Cluster<Fifo<Courier>> {
    let config = |node| FifoConfig::new(node, [A, B], ());
    let mut cluster = Cluster::new([A, B], config).start().unwrap();
    cluster.settle().unwrap();
    cluster
}

/// The channels open at random times: before, during and between snapshots.
#[test]
fn snapshots_of_banks_that_pay_any_member_are_exact() {
    let mut recorded = 0;
    for seed in 0..200 {
        let nodes = 1 + seed % 3;
        let mut random = Seeded::new(seed);
        let mut sim = Sim::<Node>::new(&mesh(nodes as u32), in_order(seed, 30));
        sim.set_sync_delay(random.choose(20));
        for id in 0..15 {
            let request = if id < 3 { take(id) } else { send(id, random.choose(nodes) as u32, id) };
            sim.request_at(random.choose(100), random.choose(nodes) as usize, request);
        }
        sim.run(10_000);

        assert_eq!(taken(&sim).len(), 3, "seed {seed}");
        verify_all(&sim);
        recorded += taken(&sim)[0].channel(A, A).len();
    }
    assert!(recorded > 100, "{recorded} messages");
}

#[test]
fn unused_channel_leaves_no_trace() {
    let mut cluster = snapshotting();
    cluster.request(A, SnapshotRequest::Process(vec![B])).unwrap();
    cluster.crash(A, 0).unwrap();
    cluster.restart(A).unwrap();

    assert!(take_at_a(&mut cluster).channels.into_keys().eq([(A, B), (B, A)]));
    let log = cluster.nodes()[&A].disk().durable().iter();
    assert!(log.map(|stored| stored.record.incarnation).eq([1, 2]));
}

#[test]
fn message_that_outlives_crashes_is_recorded() {
    for has_checkpoint in [false, true] {
        let mut cluster = snapshotting();
        cluster.request(A, SnapshotRequest::Process(vec![A])).unwrap();
        for _ in 0..2 {
            if has_checkpoint {
                cluster.request(A, SnapshotRequest::Process(vec![])).unwrap();
            }
            cluster.crash(A, 0).unwrap();
            cluster.restart(A).unwrap();
        }

        let snapshot = take_at_a(&mut cluster);
        assert_eq!((snapshot.id.incarnation, snapshot.channel(A, A).len()), (3, 1));
    }
}

#[test]
fn first_messages_wait_until_channel_is_durable() {
    let mut cluster = snapshotting();
    cluster.sync_at_once(false);
    for _ in 0..2 {
        cluster.request(A, SnapshotRequest::Process(vec![A])).unwrap();
    }
    assert!(cluster.wire.is_empty());

    cluster.sync(A).unwrap();
    cluster.request(A, SnapshotRequest::Process(vec![A])).unwrap();
    assert_eq!(cluster.wire.len(), 3);

    // The stored form of an open channel must never change.
    let record = SnapshotRecord { incarnation: 0x10_0000_0000_0001, record: None };
    assert_eq!(cluster.nodes()[&A].disk().durable()[1..], [Stored { token: Token(2), record }]);
}

#[test]
fn restore_delivers_recorded_message_once() {
    let mut cluster = snapshotting();
    cluster.request(A, SnapshotRequest::Process(vec![A, A])).unwrap();
    let snapshot = take_at_a(&mut cluster);

    let configs = snapshot.restore_checked(1, [A, B], |_, state| ((), vec![state.0])).unwrap();
    let config = |node| SnapshotConfig::new(node, [A, B], configs[&node].clone());
    let restored = Cluster::<Snapshotting<CheckedRestore<Courier>>>::new([A, B], config);
    let mut restored = restored.start().unwrap();
    restored.crash(A, 0).unwrap();
    restored.restart(A).unwrap();
    restored.settle().unwrap();
    assert_eq!(restored.running(A).unwrap().process().process().0, 1);
}

#[test]
fn fifo_repairs_loss_and_drops_duplicates() {
    let mut cluster = fifo();
    (0..3).for_each(|_| cluster.request(A, vec![A]).unwrap());
    cluster.wire[0] = cluster.wire[2].clone();
    cluster.run(SECOND).unwrap();

    let node = cluster.running(A).unwrap();
    assert_eq!((node.process().0, node.unacknowledged_len(A), node.deadline()), (3, 0, None));
    assert_eq!(cluster.events(A), []);
}

#[test]
fn session_that_opens_during_a_delivery_disturbs_no_other() {
    let mut cluster = fifo();
    (0..2).for_each(|_| cluster.request(B, vec![A, A]).unwrap());
    cluster.wire.swap(0, 1);
    cluster.settle().unwrap();

    assert_eq!(cluster.running(A).unwrap().process().0, 2);
    assert_eq!(cluster.running(B).unwrap().unacknowledged_len(A), 0);
}

#[test]
fn fifo_opens_no_session_to_a_stranger() {
    let mut cluster = fifo();
    cluster.request(A, vec![NodeId(9)]).unwrap();
    assert!(cluster.wire.is_empty());
    assert_eq!(cluster.running(A).unwrap().counts().messages_unroutable, 1);
}

/// A program of 0.1.5 builds its contexts without the node.
#[test]
fn snapshot_completes_in_a_loop_that_names_no_node() {
    type Stack = Fifo<Restored<Snapshotting<Courier>>>;
    let process = SnapshotConfig::new(A, [A], ());
    let config = RestoredConfig { process, records: vec![], messages: vec![] };
    let mut node = Stack::recover(&FifoConfig::new(A, [A], config), vec![]).unwrap();

    let requests = [SnapshotRequest::Process(vec![A]), SnapshotRequest::Take { id: RequestId(1) }];
    let mut inputs = VecDeque::from([Input::Start]);
    inputs.extend(requests.map(Input::Request));
    let (mut choices, mut effects) = (Seeded::new(1), Effects::new());
    let mut recorded = Vec::new();
    while let Some(input) = inputs.pop_front() {
        node.step(input, &mut Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects));
        for effect in effects.drain() {
            match effect {
                Effect::Send { message, .. } => {
                    inputs.push_back(Input::Message { from: A, message })
                }
                Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } => {
                    inputs.push_back(Input::Durable(token));
                }
                Effect::Emit { event, .. } => {
                    if let FifoEvent::Process(SnapshotEvent::Taken { snapshot, .. }) = event {
                        recorded.push(snapshot.channel(A, A).len());
                    }
                }
            }
        }
    }
    assert_eq!(recorded, [1]);
}

#[test]
fn session_ignores_earlier_incarnation_and_survives_renumbering() {
    let mut cluster = fifo();
    cluster.crash(A, 0).unwrap();
    cluster.restart(A).unwrap();
    cluster.settle().unwrap();
    cluster.request(A, vec![B, A]).unwrap();

    // That frame now has a higher incarnation than its node, until `B` replies `Outdated`.
    cluster.crash(A, 0).unwrap();
    cluster.replace_disk(A, vec![]).unwrap();
    cluster.restart(A).unwrap();
    cluster.request(A, vec![A, A, A]).unwrap();
    cluster.run(SECOND).unwrap();

    assert_eq!(cluster.running(A).unwrap().incarnation(), 3);
    assert_eq!([A, B].map(|node| cluster.running(node).unwrap().process().0), [1, 0]);
}
