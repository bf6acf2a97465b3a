//! A snapshot whose report exceeds the environment's size limit fails, and the channel continues.

use serde::Serialize;
use snapshot::bank::{Bank, Transfer};
use snapshot::fifo::{Fifo, FifoConfig, FifoEvent, SessionEnd};
use snapshot::trace::{Traced, TracedConfig};
use snapshot::{Recorder, SnapshotConfig, SnapshotEvent, SnapshotRequest, Snapshotting};
use transport::codec::{Bincode, Codec};
use transport::driver::Driver;
use transport::groups::{self, GroupId, Groups};
use transport::{Bytes, Effect, Limits, NodeId, Process, Recover, RequestId, Time};

const NODES: [NodeId; 2] = [NodeId(0), NodeId(1)];

struct Large;

impl Recorder<Bank> for Large {
    type State = Bytes;

    fn record(_: &Bank) -> Bytes {
        vec![0; 2_000].into()
    }
}

type Node = Fifo<Snapshotting<Bank, Large>>;

fn size(frame: &impl Serialize) -> usize {
    let mut encoded = Vec::new();
    Bincode.encode(frame, &mut encoded, usize::MAX).unwrap();
    encoded.len()
}

fn config(id: NodeId) -> <Node as Recover>::Config {
    FifoConfig::new(id, NODES, SnapshotConfig::new(id, NODES, 100))
}

struct Pair<P: Process> {
    nodes: [Driver<P>; 2],
    events: Vec<P::Event>,
    largest_frame: usize,
}

impl Pair<Node> {
    /// Takes a snapshot at node 0, and then sends a transfer behind the report of node 1.
    fn run(bytes_max: usize) -> Self {
        let mut pair = Self::new(bytes_max, config);
        pair.nodes[0].request(SnapshotRequest::Take { id: RequestId(1) }, Time::ZERO).unwrap();
        pair.settle(Time::ZERO);
        let transfer = Transfer { id: RequestId(2), to: NODES[0], amount: 30 };
        pair.nodes[1].request(SnapshotRequest::Process(transfer), Time::ZERO).unwrap();
        pair.settle(Time::ZERO);
        assert_eq!(pair.nodes[0].process().process().process().balance(), 130);
        assert!(pair.largest_frame <= bytes_max, "the network would drop a frame");
        pair
    }
}

impl<P: Recover<Message: Serialize>> Pair<P> {
    fn new(bytes_max: usize, config: impl Fn(NodeId) -> P::Config) -> Self {
        let nodes = NODES.map(|id| {
            let (mut process, effects) = P::resume(&config(id), vec![]).unwrap();
            process.fit_messages(Limits::new(bytes_max).measured_by(size));
            let mut driver = Driver::new(id, process, effects, 1);
            driver.fit(Limits::new(bytes_max)).unwrap();
            driver
        });
        Self { nodes, events: Vec::new(), largest_frame: 0 }
    }

    fn settle(&mut self, now: Time) {
        for at in [0, 1].repeat(5) {
            self.nodes[at].wake(now);
            while let Some(effect) = self.nodes[at].next_effect().unwrap() {
                match effect {
                    Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } => {
                        self.nodes[at].durable(token, now).unwrap();
                    }
                    Effect::Send { message, .. } => {
                        self.largest_frame = self.largest_frame.max(size(&message));
                        self.nodes[1 - at].receive(NODES[at], message, now);
                    }
                    Effect::Emit { event, .. } => self.events.push(event),
                }
            }
        }
    }
}

#[test]
fn oversized_report_blocks_no_message() {
    let report_bytes = Pair::run(1 << 20).largest_frame;
    let fitting = Pair::run(report_bytes);
    assert!(matches!(fitting.events[0], FifoEvent::Process(SnapshotEvent::Taken { .. })));

    let mut pair = Pair::run(report_bytes - 1);
    let end = SessionEnd::TooLarge;
    assert_eq!(
        pair.events[0],
        FifoEvent::SessionEnded { peer: NODES[0], end, messages_dropped: 1 }
    );
    pair.settle(Time::from_millis(10_000));
    assert!(matches!(pair.events.last(), Some(FifoEvent::Process(SnapshotEvent::Aborted { .. }))));
}

#[test]
fn limit_applies_inside_wrappers() {
    let group = GroupId(7);
    let run = |bytes_max| {
        let config = |id| {
            groups::Config::new(id, [id])
                .groups([(group, TracedConfig::new(id, NODES, config(id)))])
        };
        let mut pair = Pair::<Groups<Traced<Node>>>::new(bytes_max, config);
        let request = SnapshotRequest::Take { id: RequestId(1) };
        assert!(pair.nodes[0].request(groups::Request::Ask { group, request }, Time::ZERO).is_ok());
        pair.settle(Time::ZERO);

        let groups::Event::Told { event, .. } = pair.events.remove(0) else {
            panic!("the group is not open");
        };
        (event, pair.largest_frame)
    };

    let (_, report_bytes) = run(1 << 20);
    assert!(matches!(run(report_bytes).0, FifoEvent::Process(SnapshotEvent::Taken { .. })));

    let (event, largest_frame) = run(report_bytes - 1);
    assert!(matches!(event, FifoEvent::SessionEnded { end: SessionEnd::TooLarge, .. }));
    assert!(largest_frame < report_bytes, "the network would drop a frame");
}

#[test]
fn limit_covers_longer_sequence_numbers() {
    let report_bytes = Pair::run(1 << 20).largest_frame;
    let mut pair = Pair::<Node>::new(report_bytes, config);

    // After these and a marker, the report is number 251: the first that takes three bytes.
    for id in 0..249 {
        let transfer = Transfer { id: RequestId(id), to: NODES[0], amount: 0 };
        pair.nodes[1].request(SnapshotRequest::Process(transfer), Time::ZERO).unwrap();
        pair.settle(Time::ZERO);
    }
    pair.nodes[0].request(SnapshotRequest::Take { id: RequestId(300) }, Time::ZERO).unwrap();
    pair.settle(Time::ZERO);

    let last = pair.events.last();
    assert!(matches!(last, Some(FifoEvent::SessionEnded { end: SessionEnd::TooLarge, .. })));
    assert!(pair.largest_frame <= report_bytes, "the network would drop a frame");
}
