//! Vector timestamps agree with the causality derived from the messages, with and without crashes.

use std::collections::BTreeMap;

use clocks::{Causality, VectorClock};
use quickcheck::{QuickCheck, quickcheck};
use snapshot::trace::{Stamped, StampedRecord, Traced, TracedConfig};
use transport::environment::{Choose, Disk, Scripted, Seeded};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Recover, Stored, Time, Token};

use crate::gossip::{Gossip, NODES};

type Message = Stamped<u8>;

/// One step of a node, with its direct causal predecessors.
struct Step {
    node: usize,
    incarnation: usize,
    number: u64,
    clock: VectorClock,
    /// Predecessors through a message, a recovered record, or the node's in-memory state.
    causes: Vec<usize>,
    /// `causes` plus the node's previous step, even across a crash.
    causes_and_past: Vec<usize>,
    is_sent: bool,
    stored: bool,
}

/// A traced node. It is driven without `Cluster` or `Gate`, because each message and record is
/// tagged with the step that produced it.
struct Node {
    process: Traced<Gossip>,
    effects: Effects<Traced<Gossip>>,
    disk: Disk<(StampedRecord<u8>, usize)>,
    held: Vec<(Token, NodeId, Message, usize)>,
    incarnation: usize,
    last_step: Option<usize>,
    last_step_ever: Option<usize>,
}

struct InFlight {
    from: NodeId,
    to: NodeId,
    message: Message,
    step: usize,
}

#[derive(Default)]
struct Sim {
    nodes: Vec<Node>,
    network: Vec<InFlight>,
    steps: Vec<Step>,
    crashes: usize,
}

fn config(node: usize) -> TracedConfig<()> {
    TracedConfig::new(node_id(node), (0..NODES).map(NodeId), ())
}

fn node_id(node: usize) -> NodeId {
    NodeId(u32::try_from(node).expect("node index fits in u32"))
}

/// Splits a tagged record into the original record and the step that wrote it.
fn untag(stored: Stored<(StampedRecord<u8>, usize)>) -> (Stored<StampedRecord<u8>>, usize) {
    let (token, (record, step)) = (stored.token, stored.record);
    (Stored { token, record }, step)
}

impl Sim {
    fn new() -> Self {
        let mut sim = Self::default();
        for node in 0..NODES as usize {
            sim.nodes.push(Node {
                process: Traced::new(Gossip::new(), &config(node)).expect("a member"),
                effects: Effects::new(),
                disk: Disk::new(),
                held: Vec::new(),
                incarnation: 0,
                last_step: None,
                last_step_ever: None,
            });
        }

        for node in 0..NODES as usize {
            sim.step(node, Input::Start, Vec::new());
        }
        sim
    }

    fn run(schedule: &[(u8, u8)]) -> Self {
        let mut sim = Self::new();
        for &(kind, value) in schedule {
            let node = usize::from(value) % NODES as usize;
            match kind % 8 {
                0 | 1 => sim.step(node, Input::Request(value), Vec::new()),
                2 | 3 => sim.deliver(value, true),
                4 => sim.deliver(value, false),
                5 => drop(sim.take(value)),
                6 => sim.sync(node),
                _ => sim.crash(node, usize::from(value / 3)),
            }
        }
        sim
    }

    fn step(&mut self, node: usize, input: Input<Traced<Gossip>>, mut causes: Vec<usize>) {
        let index = self.steps.len();
        let state = &mut self.nodes[node];
        let mut choices = Scripted::default();
        let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut state.effects);
        state.process.step(input, &mut cx);
        assert_eq!(state.process.stamps_refused(), 0, "a valid timestamp was rejected");

        let clock = state.process.clock().clone();
        causes.extend(state.last_step);
        let causes_and_past = causes.iter().copied().chain(state.last_step_ever).collect();
        self.steps.push(Step {
            node,
            incarnation: state.incarnation,
            number: clock.get(node),
            clock,
            causes,
            causes_and_past,
            is_sent: false,
            stored: false,
        });
        (state.last_step, state.last_step_ever) = (Some(index), Some(index));

        for effect in state.effects.drain() {
            match effect {
                Effect::Send { to, message, after } => state.held.push((after, to, message, index)),
                Effect::Persist { token, record } => {
                    let written = state.disk.append(token, (record, index), None);
                    written.expect("tokens increase");
                }
                _ => {}
            }
        }
        self.release(node);
    }

    fn release(&mut self, node: usize) {
        let state = &mut self.nodes[node];
        for (after, to, message, step) in std::mem::take(&mut state.held) {
            if after <= state.disk.durable_to() {
                assert_eq!(
                    message.clock, self.steps[step].clock,
                    "timestamp differs from its step's clock"
                );
                self.steps[step].is_sent = true;
                let from = node_id(node);
                self.network.push(InFlight { from, to, message, step });
            } else {
                state.held.push((after, to, message, step));
            }
        }
    }

    fn take(&mut self, value: u8) -> Option<InFlight> {
        let index = usize::from(value).checked_rem(self.network.len())?;
        Some(self.network.swap_remove(index))
    }

    fn deliver(&mut self, value: u8, once: bool) {
        let Some(InFlight { from, to, message, step }) = self.take(value) else {
            return;
        };
        if !once {
            self.network.push(InFlight { from, to, message: message.clone(), step });
        }
        self.step(to.0 as usize, Input::Message { from, message }, vec![step]);
    }

    fn sync(&mut self, node: usize) {
        let disk = &mut self.nodes[node].disk;
        disk.start_sync();
        let durable = disk.finish_sync();
        self.release(node);
        self.step(node, Input::Durable(durable), Vec::new());
    }

    fn crash(&mut self, node: usize, keep: usize) {
        let state = &mut self.nodes[node];
        let unsynced = state.disk.unsynced();
        state.disk.crash(unsynced - keep % (unsynced + 1));
        state.held.clear();
        state.incarnation += 1;
        state.last_step = None;
        state.effects = Effects::resume(state.disk.durable_to());

        let (records, causes): (Vec<_>, Vec<usize>) =
            state.disk.durable().iter().cloned().map(untag).unzip();
        let expected = records.iter().filter_map(|stored| stored.record.record);
        let expected: Vec<u8> = expected.collect();
        state.process = Traced::recover(&config(node), records).expect("valid records");
        assert_eq!(
            state.process.process().log,
            expected,
            "the inner process recovered different records"
        );

        for &step in &causes {
            self.steps[step].stored = true;
        }
        self.crashes += 1;
        self.step(node, Input::Start, causes);
    }

    /// The transitive closure of `causes`: element `[b][a]` is true if step `a` precedes step `b`.
    fn ancestors(&self, causes: impl Fn(&Step) -> &[usize]) -> Vec<Vec<bool>> {
        let mut all: Vec<Vec<bool>> = Vec::new();
        for step in &self.steps {
            let mut reachable = vec![false; self.steps.len()];
            for &cause in causes(step) {
                reachable[cause] = true;
                for (mine, &theirs) in reachable.iter_mut().zip(&all[cause]) {
                    *mine |= theirs;
                }
            }
            all.push(reachable);
        }
        all
    }

    /// For each step, whether a later incarnation reused its event number.
    fn reused_numbers(&self) -> Vec<bool> {
        let reused = |step: &Step| {
            self.steps.iter().any(|later| {
                later.node == step.node
                    && later.incarnation > step.incarnation
                    && later.number <= step.number
            })
        };
        self.steps.iter().map(reused).collect()
    }

    /// Checks the timestamp order against causality. Returns the numbers of ordered and concurrent
    /// pairs of steps.
    fn check(&self) -> (usize, usize) {
        let causes = self.ancestors(|step| &step.causes);
        let causes_and_past = self.ancestors(|step| &step.causes_and_past);
        let reused_numbers = self.reused_numbers();

        let (mut ordered, mut concurrent) = (0, 0);
        for (b, later) in self.steps.iter().enumerate() {
            assert!(
                !(reused_numbers[b] && (later.is_sent || later.stored)),
                "number of visible step {b} was reused"
            );
            for (a, earlier) in self.steps.iter().enumerate() {
                if a == b || reused_numbers[a] || reused_numbers[b] {
                    continue;
                }

                let order = earlier.clock.compare(&later.clock).expect("one epoch");
                assert_ne!(order, Causality::Equal, "{a} and {b} have equal timestamps");
                if causes[b][a] {
                    assert_eq!(order, Causality::Before, "{a} influenced {b}");
                }
                if order == Causality::Before {
                    assert!(causes_and_past[b][a], "{a} cannot have influenced {b}");
                    ordered += 1;
                }
                concurrent += usize::from(order == Causality::Concurrent);
            }
        }
        (ordered, concurrent)
    }

    /// Checks that no two steps that sent a message share an event number.
    fn check_numbers(&self) {
        let mut owners = BTreeMap::new();
        for (index, step) in self.steps.iter().enumerate().filter(|(_, step)| step.is_sent) {
            let other = owners.insert((step.node, step.number), index);
            assert_eq!(other, None, "steps {other:?} and {index} have the same number");
        }
    }
}

/// A fixed schedule of 1,000 actions. With `kinds` = 8 it includes crashes.
fn long_schedule(kinds: u64) -> Vec<(u8, u8)> {
    let mut random = Seeded::new(1);
    let mut next = |n| random.choose(n) as u8;
    (0..1_000).map(|_| (next(kinds), next(256))).collect()
}

// Mattern 1989: the order of vector clocks equals the happened-before relation.
#[test]
fn timestamp_order_matches_causality() {
    let sim = Sim::run(&long_schedule(7));
    assert_eq!(sim.crashes, 0);
    let (ordered, concurrent) = sim.check();
    assert!(ordered > 1_000 && concurrent > 1_000, "{ordered} {concurrent}");
}

#[test]
fn crashes_preserve_causality_and_sent_numbers() {
    let sim = Sim::run(&long_schedule(8));
    assert!(sim.crashes > 50);
    sim.check_numbers();
    let (ordered, concurrent) = sim.check();
    assert!(ordered > 1_000 && concurrent > 1_000, "{ordered} {concurrent}");
}

#[test]
fn first_early_message_waits_for_reservation() {
    let mut sim = Sim::new();
    sim.step(0, Input::Request(2 + 8), Vec::new());
    assert_eq!(sim.network.len(), 0, "sent before the reservation was durable");
    sim.sync(0);
    assert_eq!(sim.network.len(), 1);
    sim.step(0, Input::Request(2 + 8), Vec::new());
    assert_eq!(sim.network.len(), 2, "later messages must not wait");
}

quickcheck! {
    fn timestamps_match_causality_on_random_schedules(schedule: Vec<(u8, u8)>) -> bool {
        let schedule: Vec<(u8, u8)> = schedule.iter().map(|(kind, value)| (kind % 7, *value)).collect();
        Sim::run(&schedule).check();
        true
    }
}

#[test]
fn timestamps_match_causality_with_random_crashes() {
    fn property(schedule: Vec<(u8, u8)>) -> bool {
        let sim = Sim::run(&schedule);
        sim.check_numbers();
        sim.check();
        true
    }
    QuickCheck::new().tests(300).quickcheck(property as fn(Vec<(u8, u8)>) -> bool);
}
