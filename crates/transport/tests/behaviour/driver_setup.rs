//! The arguments of a driver: a missing wall clock, another node's configuration, and equal seeds.

use std::collections::BTreeSet;

use transport::driver::{DriverError, Now};
use transport::{Context, Driver, Effect, Effects, Input, NodeId, Process, Time, Token, Warning};

const NODE: NodeId = NodeId(1);
const TIME: Time = Time::from_millis(5);

/// Stores, sends and emits the wall clock if a request is `true`, and otherwise the monotonic clock.
struct Stamper {
    node: NodeId,
    choice: u64,
    stamp: Time,
}

impl Process for Stamper {
    type Message = Time;
    type Request = bool;
    type Event = Time;
    type Record = Time;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => {
                cx.name_node(self.node);
                self.choice = cx.choose(u64::MAX);
            }
            Input::Request(reads_wall) => {
                self.stamp = if reads_wall { cx.wall() } else { cx.now() };
                cx.emit_early(self.stamp);
                cx.send_early(NODE, self.stamp);
                cx.persist(self.stamp);
                cx.warn(Warning::new("stamp", self.stamp));
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn shut_down(&mut self, queued: Vec<bool>, cx: &mut Context<'_, Self>) {
        cx.emit_early(self.stamp);
        queued.into_iter().for_each(|request| self.step(Input::Request(request), cx));
    }
}

/// A wrapper that knows nothing of clocks and IDs, and uses both ways to derive a context.
struct Wrapper(Stamper, Effects<Stamper>);

impl Process for Wrapper {
    type Message = Time;
    type Request = bool;
    type Event = Time;
    type Record = Time;

    transport::forward_process!(0: Stamper);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        cx.nested(&mut self.1, |cx| self.0.step(input.cast(), &mut cx.with_size_check(&|_| true)));
        self.1.drain().for_each(|effect| cx.forward(effect));
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

const fn stamper(node: NodeId) -> Stamper {
    Stamper { node, choice: 0, stamp: Time::ZERO }
}

/// A driver of `NODE`, whose process was configured for `configured`.
fn driver(configured: NodeId) -> Driver<Wrapper> {
    Driver::new(NODE, Wrapper(stamper(configured), Effects::new()), Effects::new(), 1)
}

#[test]
fn process_gets_the_clock_that_it_reads() {
    let wall = Time::from_millis(9);
    let cases = [
        (Now::from(TIME), false, TIME),
        (Now::simulated(TIME), true, TIME),
        (Now { monotonic: TIME, wall }, true, wall),
    ];
    for (now, reads_wall, event) in cases {
        let mut driver = driver(NODE);
        driver.request(reads_wall, now).unwrap();
        assert_eq!(driver.next_effect(), Ok(Some(Effect::Emit { event, after: Token::NONE })));
    }
}

#[test]
fn missing_wall_clock_stops_driver() {
    // An earlier reading of the wall clock is no substitute.
    let mut driver = driver(NODE);
    driver.wake(Now::simulated(TIME));
    driver.request(true, TIME).unwrap();
    assert_eq!(driver.next_effect(), Err(DriverError::NoWallClock));
    assert_eq!(driver.next_warning(), None);

    assert!(driver.request(true, Now::simulated(TIME)).is_err());
    assert_eq!(driver.next_effect(), Err(DriverError::NoWallClock));
    assert_eq!(driver.shut_down(vec![], Now::simulated(TIME)).events, []);
}

#[test]
fn shutdown_that_reads_missing_wall_clock_emits_nothing() {
    let shutdown = driver(NODE).shut_down(vec![true], TIME);
    assert_eq!(shutdown.events, []);
    assert_eq!(shutdown.warnings, [Warning::new("shutdown-failed", DriverError::NoWallClock)]);
}

#[test]
fn foreign_configuration_stops_driver() {
    let configured = NodeId(2);
    let mut driver = driver(configured);
    driver.request(false, TIME).unwrap();
    assert_eq!(driver.next_effect(), Err(DriverError::ForeignConfig { node: NODE, configured }));
    assert_eq!(driver.shut_down(vec![], TIME).events, []);
}

#[test]
fn choices_depend_on_seed_node_and_log() {
    let first_choice = |seed, node, token| {
        let mut driver = Driver::new(node, stamper(node), Effects::resume(token), seed);
        driver.wake(TIME);
        driver.process().choice
    };

    let mut choices = BTreeSet::new();
    for seed in 0..4 {
        for node in (0..4).map(NodeId) {
            for token in (0..4).map(Token) {
                assert!(choices.insert(first_choice(seed, node, token)));
                assert!(choices.contains(&first_choice(seed, node, token)), "not deterministic");
            }
        }
    }
}
