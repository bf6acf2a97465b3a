//! FIFO links report and recover from permanent losses: of a peer, a disk or an oversized message.

use std::collections::VecDeque;
use std::convert::Infallible;

use snapshot::{Fifo, FifoConfig, FifoEvent, Frame, FrameBody, SessionEnd, SnapshotError, Weigh};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Recover, Seeded, Stored, Time};

use crate::world::{Route, World, names};

const MS: u64 = 1_000_000;

/// Passes numbers on to a peer, which stores them.
#[derive(Clone, Debug, Default, PartialEq)]
struct Keeper {
    kept: Vec<u64>,
}

impl Process for Keeper {
    type Message = u64;
    type Request = (NodeId, u64);
    type Event = ();
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request((to, number)) => cx.send(to, number),
            Input::Message { message, .. } => {
                self.kept.push(message);
                cx.persist(message);
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Keeper {
    type Config = ();
    type Error = Infallible;

    fn recover(_: &(), records: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        let kept = records.into_iter().map(|stored| stored.record).collect();
        Ok(Self { kept })
    }
}

/// Two nodes with the default limits, and this change.
fn pair(route: Route<Frame<u64>>, change: impl Fn(&mut FifoConfig<()>)) -> World<Fifo<Keeper>> {
    let config = |node| {
        let mut config = FifoConfig::new(node, names(2), ());
        change(&mut config);
        config
    };
    let configs: Vec<_> = names(2).into_iter().map(config).collect();
    World::new(&configs, route)
}

fn prompt<M>() -> Route<M> {
    Box::new(|_, now, _| vec![now + MS])
}

fn ask(world: &mut World<Fifo<Keeper>>, numbers: std::ops::Range<u64>) {
    for number in numbers {
        world.ask_at((100 + number) * MS, 0, (NodeId(1), number));
    }
}

const fn ended(end: SessionEnd, messages_dropped: usize) -> FifoEvent<()> {
    FifoEvent::SessionEnded { peer: NodeId(1), end, messages_dropped }
}

/// hoprnet#8366: a stalled peer was sent everything again and again.
#[test]
fn a_peer_that_is_down_is_tried_more_and_more_seldom_and_the_client_hears_of_it() {
    let mut world = pair(prompt(), |_| {});
    ask(&mut world, 0..64);
    world.crash_at(99 * MS, 1, 60_000 * MS);
    world.run(59_000 * MS);
    let repeated = world.node(0).counts().frames_repeated;
    assert!((64..150).contains(&repeated), "{repeated} frames in a minute");
    let peer = NodeId(1);
    let stalled = FifoEvent::LinkStalled { peer, messages_waiting: 64 };
    assert_eq!(world.events, [(NodeId(0), stalled)]);
    world.events.clear();
    world.run(62_000 * MS);
    // They were meant for the earlier incarnation.
    let resumed = FifoEvent::LinkResumed { peer };
    let dropped = ended(SessionEnd::PeerRestarted, 64);
    assert_eq!(world.events, [dropped, resumed].map(|event| (NodeId(0), event)));
}

/// scylladb#2453, flink#28238: one large message blocked the rest, and nobody was told.
#[test]
fn a_message_that_no_frame_takes_is_dropped_alone_and_the_client_hears_of_it() {
    for count in [14, 100] {
        let mut world = pair(
            Box::new(|_, now, frame| match frame.body {
                FrameBody::Message { message: 13, .. } => vec![],
                _ => vec![now + MS],
            }),
            |_| {},
        );
        ask(&mut world, 0..count);
        world.run(30_000 * MS);
        let kept = &world.node(1).process().kept;
        assert!(kept.iter().copied().eq((0..count).filter(|&it| it != 13)));
        let refused = (NodeId(0), ended(SessionEnd::Refused, 1));
        assert_eq!(world.events.iter().filter(|&it| *it == refused).count(), 1);
        let repeated = world.node(0).counts().frames_repeated;
        assert!(repeated < 200, "{repeated}");
    }
}

/// A disk that hangs holds acknowledgements back. The messages arrived, so none may be dropped.
#[test]
fn a_peer_whose_disk_hangs_refuses_nothing() {
    let mut world = pair(prompt(), |_| {});
    world.run(50 * MS);
    world.sync = 40_000 * MS;
    ask(&mut world, 0..10);
    world.run(39_000 * MS);
    assert!(matches!(world.events[..], [(_, FifoEvent::LinkStalled { .. })]));
    world.sync = 0;
    world.run(90_000 * MS);
    assert!(matches!(world.events[1..], [(_, FifoEvent::LinkResumed { .. })]));
    assert!(world.node(1).process().kept.iter().copied().eq(0..10));
}

/// akka.net#2372: what an acknowledgement promises.
#[test]
fn what_a_crash_of_the_peer_took_is_counted_as_dropped() {
    for is_durable in [true, false] {
        let mut world = pair(prompt(), |config| config.acknowledges_durable = is_durable);
        world.run(10 * MS);
        world.sync = 20 * MS;
        ask(&mut world, 0..1);
        world.crash_at(110 * MS, 1, 120 * MS);
        world.run(1_000 * MS);
        assert_eq!(world.node(1).process().kept, [0_u64; 0]);
        let dropped = ended(SessionEnd::PeerRestarted, usize::from(is_durable));
        assert_eq!(world.events, [(NodeId(0), dropped)]);
    }
}

/// A number weighs as many bytes as it says.
struct Told;

impl Weigh<u64> for Told {
    fn weight_bytes(number: &u64) -> usize {
        *number as usize
    }
}

#[test]
fn limits_in_bytes_are_met_when_a_message_is_sent() {
    let mut config = FifoConfig::new(NodeId(0), names(2), ());
    (config.message_bytes_max, config.unacknowledged_bytes_max) = (100, 250);
    let mut node = Fifo::<Keeper, Told>::recover(&config, vec![]).unwrap();
    let (mut effects, mut choices) = (Effects::new(), Seeded::new(1));
    let mut events = vec![];
    for number in [101, 100, 100, 50, 1, 100] {
        let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
        node.step(Input::Request((NodeId(1), number)), &mut cx);
        events.extend(effects.drain().filter_map(|effect| match effect {
            Effect::Emit { event, .. } => Some(event),
            _ => None,
        }));
    }
    let ends = [ended(SessionEnd::TooLarge, 1), ended(SessionEnd::Full, 3)];
    assert_eq!(events, ends);
    assert_eq!(node.unacknowledged_len(NodeId(1)), 2);
    for limit in ["unacknowledged_bytes_max", "message_bytes_max"] {
        let mut config = config.clone();
        match limit {
            "message_bytes_max" => config.message_bytes_max = 0,
            _ => config.unacknowledged_bytes_max = 0,
        }
        let zero: SnapshotError = SnapshotError::ZeroLimit { limit };
        assert_eq!(config.check(), Err(zero));
    }
}

/// Nodes whose disks can be replaced. Not a `Cluster`, which keeps them.
struct Wiped {
    nodes: Vec<Fifo<Keeper>>,
    outboxes: Vec<Effects<Fifo<Keeper>>>,
    random: Seeded,
    queue: VecDeque<(usize, Input<Fifo<Keeper>>)>,
    now: Time,
    events: Vec<(usize, FifoEvent<()>)>,
}

fn life(id: usize) -> Fifo<Keeper> {
    let config = FifoConfig::new(NodeId(id as u32), names(3), ());
    Fifo::recover(&config, vec![]).unwrap()
}

impl Wiped {
    fn new(seed: u64) -> Self {
        let mut world = Self {
            nodes: (0..3).map(life).collect(),
            outboxes: (0..3).map(|_| Effects::new()).collect(),
            random: Seeded::new(seed),
            queue: VecDeque::new(),
            now: Time::ZERO,
            events: vec![],
        };
        world.queue.extend((0..3).map(|id| (id, Input::Start)));
        world
    }

    fn lose_disk(&mut self, id: usize) {
        (self.nodes[id], self.outboxes[id]) = (life(id), Effects::new());
        self.queue.push_back((id, Input::Start));
    }

    /// Everything arrives and becomes durable at once, while timers run for three seconds.
    fn run(&mut self) {
        for _ in 0..60 {
            while let Some((at, input)) = self.queue.pop_front() {
                let outbox = &mut self.outboxes[at];
                let mut cx = Context::new(self.now, self.now, &mut self.random, outbox);
                self.nodes[at].step(input, &mut cx);
                for effect in outbox.drain() {
                    match effect {
                        Effect::Send { to, message, .. } => {
                            let from = NodeId(at as u32);
                            let input = Input::Message { from, message };
                            self.queue.push_back((to.0 as usize, input));
                        }
                        Effect::Persist { token, .. } => {
                            self.queue.push_back((at, Input::Durable(token)));
                        }
                        Effect::Emit { event, .. } => self.events.push((at, event)),
                        Effect::Checkpoint { .. } => {}
                    }
                }
            }
            self.now = self.now.plus_nanos(50 * MS);
            self.queue.extend((0..3).map(|id| (id, Input::Wake)));
        }
    }
}

/// riak_kv#679, nalix#345: a node that came back without its disk was taken for its former life.
#[test]
fn a_node_that_lost_its_disk_is_heard_again() {
    let mut lost = 0;
    for seed in 0..200 {
        let mut world = Wiped::new(seed);
        for round in 0..3 {
            for number in round * 10..round * 10 + 10 {
                // Both directions, and a third node that has nothing to do with it.
                for (from, to) in [(0, 1), (2, 0), (2, 1)] {
                    let request = Input::Request((NodeId(to), number));
                    world.queue.push_back((from, request));
                }
            }
            world.run();
            let kept = &world.nodes[0].process().kept;
            assert!(kept.iter().copied().eq(round * 10..round * 10 + 10));
            world.lose_disk(0);
            world.run();
        }
        let mut kept = world.nodes[1].process().kept.clone();
        kept.sort_unstable();
        assert!(kept.into_iter().eq((0..60).map(|it| it / 2)), "seed {seed}");
        let is_lost = |event: &FifoEvent<()>| {
            let end = SessionEnd::DiskLost;
            matches!(event, FifoEvent::SessionEnded { end: why, .. } if *why == end)
        };
        let told = world.events.iter().filter(|(_, event)| is_lost(event));
        lost += told.filter(|(at, _)| *at == 0).count();
    }
    assert!(lost > 100, "{lost}: half of the new numbers are below the old");
}
