//! Tests of `Fifo` on a network that loses, duplicates, delays and reorders messages.

use std::collections::BTreeMap;
use std::convert::Infallible;

use snapshot::bank::{Bank, BankEvent};
use snapshot::fifo::{Fifo, FifoConfig, FifoEvent, Frame, FrameBody, SessionEnd};
use snapshot::trace::Traced;
use snapshot::verify::Journaled;
use snapshot::{NUMBER_MAX, SnapshotEvent, Snapshotting};
use transport::environment::{Choose, Scripted, Seeded};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Recover, Stored, Time, Token};

use crate::sim::{Node, Route, Sim, Snapshot, mesh, money, node_ids, send, take, verify};

/// Sends numbers on request, and logs the numbers that it receives.
#[derive(Clone, Debug, Default, PartialEq)]
struct Messenger {
    received: Vec<(NodeId, u64)>,
}

impl Process for Messenger {
    type Message = u64;
    type Request = (NodeId, u64);
    type Event = ();
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request((to, number)) => {
                // Odd numbers are persisted first, and multiples of four use `send_early`.
                if number % 2 == 1 {
                    cx.persist(number);
                }
                if number % 4 == 0 {
                    cx.send_early(to, number);
                } else {
                    cx.send(to, number);
                }
            }
            Input::Message { from, message } => self.received.push((from, message)),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Messenger {
    type Config = ();
    type Error = Infallible;

    fn recover(_: &(), _: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        Ok(Self::default())
    }
}

fn fifo_configs(nodes: u32, change: impl Fn(&mut FifoConfig<()>)) -> Vec<FifoConfig<()>> {
    let config = |node| {
        let mut config = FifoConfig::new(node, node_ids(nodes), ());
        config.repeat_ns = 100;
        change(&mut config);
        config
    };
    node_ids(nodes).into_iter().map(config).collect()
}

/// Drops 25% of messages, duplicates 25%, and delays each by up to 80 ns. From time 500 to 1,500 it
/// drops everything.
fn lossy<M>(seed: u64) -> Route<M> {
    let mut random = Seeded::new(seed);
    Box::new(move |_, now, _| {
        let copies = [0, 1, 1, 2][random.choose(4) as usize];
        let is_cut = (500..1_500).contains(&now);
        let copies = if is_cut { 0 } else { copies };
        (0..copies).map(|_| now + 1 + random.choose(80)).collect()
    })
}

#[test]
fn every_message_arrives_once_and_in_order() {
    let mut totals = snapshot::fifo::FifoCounts::default();
    for seed in 0..200 {
        let configs = fifo_configs(3, |config| config.window = 1 + (seed % 9) as usize);
        let mut sim = Sim::<Fifo<Messenger>>::new(&configs, lossy(seed));
        sim.set_sync_delay(seed % 60);

        let mut random = Seeded::new(seed);
        let mut sent: BTreeMap<(u32, u32), Vec<u64>> = BTreeMap::new();
        for number in 0..60 {
            let from = random.choose(3) as u32;
            let to = (from + 1 + random.choose(2) as u32) % 3;
            sim.request_at(number * 25, from as usize, (NodeId(to), number));
            sent.entry((from, to)).or_default().push(number);
        }
        sim.run(1_000_000);

        for ((from, to), sent) in sent {
            let received = sim.node(to as usize).process().received.iter();
            let received = received.filter(|(sender, _)| *sender == NodeId(from));
            let received: Vec<u64> = received.map(|&(_, number)| number).collect();
            assert_eq!(received, sent, "seed {seed}, n{from} to n{to}");
        }

        for node in sim.nodes() {
            let counts = node.counts();
            totals.frames_repeated += counts.frames_repeated;
            totals.duplicates += counts.duplicates;
            totals.early += counts.early;
            assert_eq!(counts.messages_after_end + counts.messages_unroutable, 0);
            assert!(node_ids(3).into_iter().all(|peer| node.unacknowledged_len(peer) == 0));
        }
    }

    assert!(totals.frames_repeated > 1_000 && totals.duplicates > 1_000 && totals.early > 1_000);
}

/// Whichever end crashes, each session delivers a prefix of the messages sent in it.
#[test]
fn sessions_deliver_prefix_across_restarts() {
    let mut sessions_broken = 0;
    for seed in 0..200 {
        let mut sim = Sim::<Fifo<Messenger>>::new(&fifo_configs(2, |_| {}), lossy(seed));
        let mut random = Seeded::new(seed);
        for number in 0..80 {
            sim.request_at(number * 25, 0, (NodeId(1), number));
        }

        let crashed = random.choose(2) as usize;
        let crash_at = 1 + random.choose(1_700);
        sim.crash_at(crash_at, crashed, crash_at + 1 + random.choose(200));
        sim.run(crash_at.saturating_sub(1));
        let before = sim.node(1).process().received.clone();
        sim.run(1_000_000);

        let after = &sim.node(1).process().received;
        let numbers =
            |received: &[(NodeId, u64)]| received.iter().map(|it| it.1).collect::<Vec<_>>();
        // Before the crash, the receiver has a prefix of 0, 1, 2, …
        assert!(numbers(&before).into_iter().eq(0..before.len() as u64));
        if crashed == 1 {
            // The restarted receiver gets every message of the new session.
            let received = numbers(after);
            let first = received.first().copied().unwrap_or(80);
            assert!(received.into_iter().eq(first..80), "seed {seed}");
            assert!(first >= before.len() as u64, "a message was delivered twice");
        } else {
            // Each incarnation of the sender contributes one contiguous run.
            let received = numbers(after);
            let gaps = received.windows(2).filter(|pair| pair[0] + 1 != pair[1]);
            assert!(gaps.count() <= 1, "seed {seed}: {received:?}");
            assert!(received.is_sorted() && received.last() == Some(&79));
        }

        let is_restart = |event: &FifoEvent<()>| {
            let end = SessionEnd::PeerRestarted;
            matches!(event, FifoEvent::SessionEnded { end: reason, .. } if *reason == end)
        };
        sessions_broken += sim.events.iter().filter(|(_, it)| is_restart(it)).count();
    }
    assert!(sessions_broken > 150, "{sessions_broken}");
}

/// Drops every message that is sent during the time range `cut`.
fn cut<M: 'static>(cut: std::ops::Range<u64>) -> Route<M> {
    Box::new(move |_, now, _| if cut.contains(&now) { vec![] } else { vec![now + 1] })
}

const fn full(messages_dropped: usize) -> FifoEvent<()> {
    FifoEvent::SessionEnded { peer: NodeId(1), end: SessionEnd::Full, messages_dropped }
}

fn limited_configs(window: usize, unacknowledged_max: usize) -> Vec<FifoConfig<()>> {
    fifo_configs(2, |config| {
        (config.window, config.unacknowledged_max) = (window, unacknowledged_max);
    })
}

#[test]
fn queue_overflow_is_reported_and_starts_new_session() {
    let mut sim = Sim::<Fifo<Messenger>>::new(&limited_configs(2, 5), cut(10..1_000));
    for number in 0..8 {
        sim.request_at(10 + number, 0, (NodeId(1), number));
    }
    sim.request_at(2_000, 0, (NodeId(1), 9));
    sim.run(10_000);

    assert_eq!(sim.events, [(NodeId(0), full(5))]);
    let received = [5, 6, 7, 9].map(|number| (NodeId(0), number));
    assert_eq!(sim.node(1).process().received, received);
    assert_eq!(sim.node(0).counts().messages_after_end, 0);
    assert_eq!(sim.node(0).unacknowledged_len(NodeId(1)), 0);
}

#[test]
fn link_recovers_from_long_partition_without_restart() {
    let mut sim = Sim::<Fifo<Messenger>>::new(&limited_configs(2, 2), cut(10..10_000));
    for number in 0..50 {
        sim.request_at(10 + number * 100, 0, (NodeId(1), number));
    }
    sim.run(20_000);
    for number in 50..60 {
        sim.request_at(20_000 + number * 100, 0, (NodeId(1), number));
    }
    sim.run(100_000);

    let received = sim.node(1).process().received.iter();
    let received: Vec<u64> = received.map(|&(_, number)| number).collect();
    assert!(received.into_iter().eq(48..60));
    assert!(sim.nodes().all(|node| node.incarnation() == 1));
}

#[test]
fn late_peer_receives_subsequent_messages() {
    let mut sim = Sim::<Fifo<Messenger>>::new(&limited_configs(2, 3), cut(0..5_000));
    for number in 0..10 {
        sim.request_at(10 + number, 0, (NodeId(1), number));
    }
    sim.request_at(9_000, 0, (NodeId(1), 99));
    sim.run(20_000);
    let received = sim.node(1).process().received.last();
    assert_eq!(received, Some(&(NodeId(0), 99)));
    assert!(sim.events.contains(&(NodeId(0), full(3))));
}

/// With small queues on a lossy network, delivery is still ordered and free of duplicates, and
/// every gap is reported to the client.
#[test]
fn losses_between_sessions_are_reported() {
    let (mut ended, mut stale) = (0, 0);
    for seed in 0..300 {
        let configs = limited_configs(1 + (seed % 5) as usize, 1 + (seed % 7) as usize);
        let mut sim = Sim::<Fifo<Messenger>>::new(&configs, lossy(seed));
        sim.set_sync_delay(seed % 60);
        for number in 0..120 {
            sim.request_at(number * 25, 0, (NodeId(1), number));
        }
        sim.run(3_000);

        // These messages are too far apart to overflow the queue, so all must arrive.
        for number in 120..124 {
            sim.request_at(number * 10_000, 0, (NodeId(1), number));
        }
        sim.run(10_000_000);

        let received = sim.node(1).process().received.iter();
        let received: Vec<u64> = received.map(|&(_, number)| number).collect();
        let ordered = received.windows(2).all(|pair| pair[0] < pair[1]);
        assert!(ordered, "seed {seed}: {received:?}");
        assert!(received.ends_with(&[120, 121, 122, 123]), "seed {seed}");

        let reported = sim.events.iter().map(|(_, event)| match event {
            FifoEvent::SessionEnded { messages_dropped, .. } => *messages_dropped,
            _ => 0,
        });
        let lost = 124 - received.len();
        assert!(reported.sum::<usize>() >= lost, "seed {seed}: {lost}");
        let gaps = received.windows(2).filter(|pair| pair[0] + 1 != pair[1]);
        assert!(gaps.count() <= sim.events.len(), "seed {seed}");

        ended += sim.events.len();
        stale += sim.node(1).counts().frames_stale;
        assert_eq!(sim.node(1).counts().frames_refused, 0, "seed {seed}");
    }
    assert!(ended > 1_000 && stale > 1_000, "{ended} {stale}");
}

/// Without `Fifo`, snapshots fail on such a network: see `algorithm.rs`.
#[test]
fn snapshots_are_consistent_on_lossy_network() {
    type Stack = Fifo<Node>;
    let mut recorded = 0;
    for seed in 0..100 {
        let configs: Vec<_> = mesh(3)
            .into_iter()
            .map(|config| {
                let mut config = FifoConfig::new(config.node, node_ids(3), config);
                config.repeat_ns = 100;
                config
            })
            .collect();
        let mut sim = Sim::<Stack>::new(&configs, lossy(seed));

        let mut random = Seeded::new(seed);
        for id in 0..100 {
            let node = random.choose(3);
            let to = (node + 1 + random.choose(2)) % 3;
            let request = send(id, to as u32, 1 + random.choose(200));
            sim.request_at(random.choose(2_000), node as usize, request);
        }
        for id in 0..6 {
            sim.request_at(random.choose(2_000), random.choose(3) as usize, take(id));
        }
        sim.run(10_000_000);

        let taken = sim.events.iter().filter_map(|(_, event)| match event {
            FifoEvent::Process(SnapshotEvent::Taken { snapshot, .. }) => Some(&**snapshot),
            _ => None,
        });
        let taken: Vec<&Snapshot> = taken.collect();
        assert_eq!(taken.len(), 6, "seed {seed}");
        for snapshot in taken {
            let nodes = sim.nodes().map(Fifo::process).map(Snapshotting::process);
            let nodes: Vec<&Journaled<Traced<Bank>>> = nodes.collect();
            assert_eq!(verify(nodes.into_iter(), snapshot), Ok(()), "seed {seed}");
            assert_eq!(money(snapshot), 3_000);
            recorded += snapshot.messages().count();
        }

        let responses = sim.events.iter().filter(|(_, event)| {
            let FifoEvent::Process(SnapshotEvent::Process(event)) = event else {
                return false;
            };
            matches!(event, BankEvent::Sent { .. } | BankEvent::Refused { .. })
        });
        assert_eq!(responses.count(), 100);
    }
    assert!(recorded > 500, "{recorded}");
}

/// A single node that is fed hand-built frames. `Cluster` would hide the durability token that each
/// reply waits for.
struct Endpoint {
    node: Fifo<Messenger>,
    effects: Effects<Fifo<Messenger>>,
}

impl Endpoint {
    fn new() -> Self {
        let mut endpoint = Self {
            node: Fifo::new(Messenger::default(), &fifo_configs(2, |config| config.window = 4)[0])
                .expect("valid"),
            effects: Effects::new(),
        };
        endpoint.step(0, Input::Start);
        endpoint.step(0, Input::Durable(Token(1)));
        endpoint
    }

    /// Steps the node, and returns each frame body that it sent with the token that it waits for.
    fn step(&mut self, at: u64, input: Input<Fifo<Messenger>>) -> Vec<(FrameBody<u64>, Token)> {
        let (mut choices, now) = (Scripted::default(), Time::from_nanos(at));
        let mut cx = Context::new(now, now, &mut choices, &mut self.effects);
        self.node.step(input, &mut cx);
        let sent = self.effects.drain().filter_map(|effect| match effect {
            Effect::Send { message, after, .. } => Some((message.body, after)),
            _ => None,
        });
        sent.collect()
    }

    fn receive(&mut self, incarnations: (u64, u64), body: FrameBody<u64>) -> Vec<FrameBody<u64>> {
        let (incarnation, peer_incarnation) = incarnations;
        let message = Frame { incarnation, peer_incarnation, body };
        let from = NodeId(1);
        let sent = self.step(1, Input::Message { from, message });
        sent.into_iter().map(|(body, _)| body).collect()
    }

    fn received(&self) -> Vec<u64> {
        let received = self.node.process().received.iter();
        received.map(|&(_, number)| number).collect()
    }
}

/// A message of the first session.
const fn message(sequence: u64) -> FrameBody<u64> {
    FrameBody::Message { session: 1, sequence, message: sequence * 10 }
}

const fn acknowledge(session: u64, sequence: u64) -> FrameBody<u64> {
    FrameBody::Acknowledge { session, sequence }
}

#[test]
fn receiver_reorders_and_drops_duplicates() {
    let mut endpoint = Endpoint::new();
    let acknowledged = |sequence| vec![acknowledge(1, sequence)];
    assert_eq!(endpoint.receive((1, 1), message(2)), acknowledged(0));
    assert_eq!(endpoint.received(), [0; 0]);
    assert_eq!(endpoint.receive((1, 1), message(1)), acknowledged(2));
    assert_eq!(endpoint.received(), [10, 20]);
    for sequence in [1, 2] {
        assert_eq!(endpoint.receive((1, 1), message(sequence)), acknowledged(2));
    }
    assert_eq!(endpoint.received(), [10, 20]);
    assert_eq!(endpoint.node.counts().duplicates, 2);
}

#[test]
fn stale_and_invalid_frames_are_ignored() {
    let mut endpoint = Endpoint::new();
    endpoint.receive((2, 1), message(1));
    assert_eq!(endpoint.received(), [10]);

    // Beyond the window of 4, and impossible numbers.
    for sequence in [6, u64::MAX, 0] {
        endpoint.receive((2, 1), FrameBody::Message { session: 1, sequence, message: 7 });
    }

    // An earlier sender incarnation, an invalid one, and a wrong receiver incarnation.
    endpoint.receive((1, 1), message(2));
    endpoint.receive((0, 1), message(2));
    assert_eq!(endpoint.receive((2, 9), message(2)), [FrameBody::Hello]);

    // An acknowledgement of messages that were never sent.
    endpoint.receive((2, 1), acknowledge(1, 5));
    assert_eq!(endpoint.received(), [10]);

    // A frame from a node that is not a peer.
    let frame = Frame { incarnation: 2, peer_incarnation: 1, body: message(2) };
    let from = NodeId(7);
    endpoint.step(1, Input::Message { from, message: frame });
    assert_eq!(endpoint.received(), [10]);

    endpoint.receive((2, 1), message(2));
    assert_eq!(endpoint.received(), [10, 20], "the session must continue");
    let counts = endpoint.node.counts();
    assert_eq!((counts.frames_refused, counts.frames_stale), (5, 2));
}

#[test]
fn new_session_discards_frames_of_previous_session() {
    let message_in = |session, sequence| FrameBody::Message {
        session,
        sequence,
        message: session * 100 + sequence,
    };

    let mut endpoint = Endpoint::new();
    assert_eq!(endpoint.receive((1, 1), message_in(1, 1)), [acknowledge(1, 1)]);
    assert_eq!(endpoint.receive((1, 1), message_in(1, 3)), [acknowledge(1, 1)]);
    assert_eq!(endpoint.receive((1, 1), message_in(2, 2)), [acknowledge(2, 0)]);
    assert_eq!(endpoint.receive((1, 1), message_in(1, 2)), [], "stale frame was acknowledged");
    assert_eq!(endpoint.receive((1, 1), message_in(2, 1)), [acknowledge(2, 2)]);
    assert_eq!(endpoint.received(), [101, 201, 202]);
    assert_eq!(endpoint.receive((1, 1), message_in(2, 3)), [acknowledge(2, 3)]);
    assert_eq!(endpoint.received(), [101, 201, 202, 203]);
    assert_eq!(endpoint.node.counts().frames_stale, 1);

    // Session numbers restart at 1 with a new incarnation of the peer.
    assert_eq!(endpoint.receive((2, 1), message_in(1, 1)), [acknowledge(1, 1)]);
}

#[test]
fn acknowledgement_of_earlier_session_is_ignored() {
    let mut endpoint = Endpoint::new();
    endpoint.node = Fifo::new(Messenger::default(), &limited_configs(4, 1)[0]).expect("valid");
    endpoint.effects = Effects::new();
    endpoint.step(0, Input::Start);
    endpoint.receive((1, 1), FrameBody::Hello);

    endpoint.step(1, Input::Request((NodeId(1), 2)));
    endpoint.step(1, Input::Request((NodeId(1), 6)));
    endpoint.receive((1, 1), acknowledge(1, 1));
    assert_eq!(endpoint.node.unacknowledged_len(NodeId(1)), 1);
    endpoint.receive((1, 1), acknowledge(3, 1));
    assert_eq!(endpoint.node.counts().frames_refused, 1);
    endpoint.receive((1, 1), acknowledge(2, 1));
    assert_eq!(endpoint.node.unacknowledged_len(NodeId(1)), 0);
}

#[test]
fn out_of_range_numbers_are_rejected() {
    let mut endpoint = Endpoint::new();
    endpoint.receive((1, 1), message(1));
    for number in [NUMBER_MAX + 1, u64::MAX] {
        assert_eq!(endpoint.receive((number, 1), FrameBody::Hello), []);
        let body = FrameBody::Message { session: number, sequence: 1, message: 7 };
        assert_eq!(endpoint.receive((1, 1), body), [acknowledge(1, 1)]);
    }
    assert_eq!(endpoint.node.counts().frames_refused, 4);
    endpoint.receive((1, 1), message(2));
    assert_eq!(endpoint.received(), [10, 20]);
}

#[test]
fn retransmission_waits_for_fsync() {
    let mut endpoint = Endpoint::new();
    endpoint.receive((1, 1), FrameBody::Hello);
    // 3 is odd, so it is persisted first, with token 2.
    let sent = endpoint.step(1, Input::Request((NodeId(1), 3)));
    let body = FrameBody::Message { session: 1, sequence: 1, message: 3 };
    assert_eq!(sent, [(body.clone(), Token(2))]);
    assert_eq!(endpoint.step(101, Input::Wake), []);
    endpoint.step(102, Input::Durable(Token(2)));
    assert_eq!(endpoint.step(201, Input::Wake), [(body, Token(2))]);
}

#[test]
fn hello_is_retransmitted_until_peer_replies() {
    let mut endpoint = Endpoint::new();
    assert_eq!(endpoint.step(1, Input::Request((NodeId(1), 4))), []);
    assert_eq!(endpoint.node.deadline(), Some(Time::from_nanos(100)));
    let hello = |sent: Vec<(FrameBody<u64>, Token)>| sent[0].0 == FrameBody::Hello;
    assert!(hello(endpoint.step(101, Input::Wake)));
    assert!(hello(endpoint.step(201, Input::Wake)));
    assert_eq!(endpoint.node.deadline(), Some(Time::from_nanos(301)));
    let sent = endpoint.receive((1, 1), FrameBody::Hello);
    assert_eq!(sent, [FrameBody::Message { session: 1, sequence: 1, message: 4 }]);
}

#[test]
fn frame_for_other_incarnation_does_not_complete_handshake() {
    let mut endpoint = Endpoint::new();
    let stale = acknowledge(1, 7);
    assert_eq!(endpoint.receive((1, 9), stale), [FrameBody::Hello]);
    let hello = |sent: Vec<(FrameBody<u64>, Token)>| sent[0].0 == FrameBody::Hello;
    assert!(hello(endpoint.step(101, Input::Wake)));
    assert_eq!(endpoint.node.deadline(), Some(Time::from_nanos(201)));

    assert_eq!(endpoint.receive((1, 1), FrameBody::Hello), []);
    assert_eq!(endpoint.node.deadline(), None, "the timer must stop after the handshake");

    // A new incarnation of the peer needs a new handshake.
    endpoint.receive((2, 9), acknowledge(1, 7));
    assert!(endpoint.node.deadline().is_some());
}

/// Losing the first `Hello` after a restart must not cause the loss of much later messages.
#[test]
fn delivery_resumes_after_lost_hello() {
    let route: Route<Frame<u64>> = Box::new(|_, now, _| {
        let is_cut = (90..500).contains(&now);
        if is_cut { vec![] } else { vec![now + 1] }
    });
    let mut sim = Sim::<Fifo<Messenger>>::new(&fifo_configs(2, |_| {}), route);
    sim.crash_at(100, 1, 110);
    sim.request_at(1_000, 0, (NodeId(1), 8));
    sim.run(10_000);
    assert_eq!(sim.node(1).process().received, [(NodeId(0), 8)]);
}

/// A crash could otherwise reuse the number, and peers would take new frames for duplicates.
#[test]
fn incarnation_is_announced_after_it_is_durable() {
    let node = Fifo::new(Messenger::default(), &fifo_configs(2, |_| {})[0]).expect("valid");
    let mut endpoint = Endpoint { node, effects: Effects::new() };
    assert_eq!(endpoint.step(0, Input::Start), [(FrameBody::Hello, Token(1))]);

    let outdated = |known| {
        let message = Frame { incarnation: 1, peer_incarnation: known, body: FrameBody::Outdated };
        Input::Message { from: NodeId(1), message }
    };
    assert_eq!(endpoint.step(1, outdated(NUMBER_MAX)), [], "no later incarnation exists");
    assert_eq!(endpoint.step(1, outdated(7)), [(FrameBody::Hello, Token(2))]);
}

#[test]
fn messages_dropped_after_disk_loss_are_counted() {
    let mut sim = Sim::<Fifo<Messenger>>::new(&fifo_configs(2, |_| {}), cut(10..1_000));
    for number in [2, 6] {
        sim.request_at(20, 0, (NodeId(1), number));
    }
    sim.run(20);

    let (peer, body) = (NodeId(1), FrameBody::Outdated);
    let message = Frame { incarnation: 1, peer_incarnation: NUMBER_MAX / 2, body };
    sim.step(0, Input::Message { from: peer, message });
    let ended = FifoEvent::SessionEnded { peer, end: SessionEnd::DiskLost, messages_dropped: 2 };
    assert_eq!(sim.events, [(NodeId(0), ended)]);
}

#[test]
fn no_event_is_emitted_unless_messages_are_at_risk() {
    // The peer is unreachable, but nothing waits for it.
    let mut idle = Sim::<Fifo<Messenger>>::new(&fifo_configs(2, |_| {}), cut(0..u64::MAX));
    idle.run(100_000);
    assert_eq!(idle.events, []);

    // An empty queue takes a message that exceeds its byte limit.
    let configs = fifo_configs(2, |config| config.unacknowledged_bytes_max = 1);
    let mut small = Sim::<Fifo<Messenger>>::new(&configs, cut(0..0));
    small.request_at(10, 0, (NodeId(1), 2));
    small.run(1_000);
    assert_eq!(small.events, []);
    assert_eq!(small.node(1).process().received, [(NodeId(0), 2)]);
}
