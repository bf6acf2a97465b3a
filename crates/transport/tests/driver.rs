//! The driver follows the environment rules, and never polls.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use transport::driver::{Busy, DriverError, Now, Output};
use transport::{
    Context, Driver, Effect, Envelope, INPUTS_PER_WAKE, Input, NodeId, Process, ReceiveError,
    Recover, SendError, Stored, Time, Token, Transport,
};

const NODE: NodeId = NodeId(1);
const PEER: NodeId = NodeId(2);
const ZERO: Time = Time::ZERO;

#[derive(Debug, PartialEq)]
enum Request {
    /// Persist, send to the peer, and report.
    Store(u64),
    Checkpoint(u64),
    Report(u64),
    Alarm(Time),
    ReuseToken,
}

/// Reports messages, and records every input.
#[derive(Default)]
struct Probe {
    inputs: Vec<String>,
    clocks: (Time, Time),
    alarm: Option<Time>,
}

impl Process for Probe {
    type Message = u64;
    type Request = Request;
    type Event = u64;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        self.inputs.push(format!("{input:?}"));
        self.clocks = (cx.now(), cx.wall());
        match input {
            Input::Request(Request::Store(value)) => {
                cx.persist(value);
                cx.send(PEER, value);
                cx.emit(value);
            }
            Input::Request(Request::Checkpoint(value)) => {
                cx.checkpoint(value, cx.last_token());
            }
            Input::Request(Request::Report(message)) | Input::Message { message, .. } => {
                cx.emit_early(message);
            }
            Input::Request(Request::Alarm(time)) => self.alarm = Some(time),
            Input::Request(Request::ReuseToken) => {
                cx.forward(Effect::Persist { token: cx.last_token(), record: 0 });
            }
            Input::Wake => self.alarm = None,
            Input::Start | Input::Durable(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.alarm
    }
}

impl Recover for Probe {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), _: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        Ok(Self::default())
    }
}

/// A transport that records its waits instead of blocking.
#[derive(Default)]
struct Wire {
    inbox: VecDeque<Envelope<u64>>,
    sent: Vec<u64>,
    waits: Vec<Duration>,
    rejection: Option<Rejection>,
    is_closed: bool,
}

type Rejection = fn(Envelope<u64>) -> SendError<Envelope<u64>>;

impl Transport for Wire {
    type Message = u64;

    fn send(&mut self, envelope: Envelope<u64>) -> Result<(), SendError<Envelope<u64>>> {
        if let Some(rejection) = self.rejection {
            return Err(rejection(envelope));
        }
        self.sent.push(envelope.message);
        Ok(())
    }

    fn try_receive(&mut self) -> Result<Option<Envelope<u64>>, ReceiveError> {
        match self.inbox.pop_front() {
            None if self.is_closed => Err(ReceiveError::Disconnected),
            envelope => Ok(envelope),
        }
    }

    fn receive_timeout(&mut self, wait: Duration) -> Result<Option<Envelope<u64>>, ReceiveError> {
        self.waits.push(wait);
        self.try_receive()
    }
}

fn node() -> (Driver<Probe>, Wire) {
    (Driver::recover(NODE, &(), vec![], 1).unwrap(), Wire::default())
}

fn outputs(driver: &mut Driver<Probe>, wire: &mut Wire) -> Vec<Output<u64, u64>> {
    std::iter::from_fn(|| driver.next_output(wire).unwrap()).collect()
}

const fn write(token: u64, record: u64) -> Output<u64, u64> {
    Output::Write { token: Token(token), record, keep_from: None }
}

const fn from_peer(message: u64) -> Envelope<u64> {
    Envelope { source: PEER, target: NODE, message }
}

#[test]
fn nothing_leaves_before_its_record_is_durable_and_one_sync_covers_a_batch() {
    let (mut driver, mut wire) = node();
    driver.request(Request::Store(10), ZERO).unwrap();
    driver.request(Request::Store(20), ZERO).unwrap();
    let expected = [write(1, 10), write(2, 20), Output::Sync(Token(2))];
    assert_eq!(outputs(&mut driver, &mut wire), expected);
    assert!(wire.sent.is_empty());
    for token in [1, 1, 0] {
        driver.durable(Token(token), ZERO).unwrap();
    }
    assert_eq!(outputs(&mut driver, &mut wire), [Output::Event(10)]);
    assert_eq!(wire.sent, [10]);
    let inputs = ["Start", "Request(Store(10))", "Request(Store(20))", "Durable(t1)"];
    assert_eq!(driver.process().inputs, inputs);
}

#[test]
fn a_record_that_was_not_handed_out_cannot_be_durable() {
    let (mut driver, mut wire) = node();
    driver.request(Request::Store(10), ZERO).unwrap();
    assert_eq!(driver.durable(Token(1), ZERO), Err(DriverError::NotWritten { token: Token(1) }));
    assert_eq!(outputs(&mut driver, &mut wire), [write(1, 10), Output::Sync(Token(1))]);
}

#[test]
fn tokens_continue_after_a_recovery() {
    let records = vec![Stored { token: Token(9), record: 0 }];
    let mut driver = Driver::<Probe>::recover(NODE, &(), records, 1).unwrap();
    let mut wire = Wire::default();
    assert_eq!(outputs(&mut driver, &mut wire), []);
    driver.request(Request::Checkpoint(5), ZERO).unwrap();
    let checkpoint = Output::Write { token: Token(10), record: 5, keep_from: Some(Token(9)) };
    assert_eq!(outputs(&mut driver, &mut wire), [checkpoint, Output::Sync(Token(10))]);
}

#[test]
fn a_reused_token_stops_the_driver() {
    let (mut driver, mut wire) = node();
    driver.request(Request::Store(10), ZERO).unwrap();
    driver.request(Request::ReuseToken, ZERO).unwrap();
    assert!(driver.request(Request::Report(1), ZERO).is_err());
    assert!(matches!(driver.next_output(&mut wire), Err(DriverError::Contract(_))));
    assert!(matches!(driver.pump(&mut wire, || ZERO), Err(DriverError::Contract(_))));
}

#[test]
fn a_stream_of_inputs_does_not_starve_a_deadline() {
    let (mut driver, _) = node();
    driver.request(Request::Alarm(ZERO), ZERO).unwrap();
    (0..2 * INPUTS_PER_WAKE).for_each(|_| driver.receive(PEER, 0, ZERO));
    let wake = driver.process().inputs.iter().position(|input| input == "Wake");
    assert_eq!(wake, Some(1 + INPUTS_PER_WAKE));
}

#[test]
fn monotonic_time_never_decreases_and_wall_time_may() {
    let (mut driver, _) = node();
    let [early, late] = [1, 5].map(Time::from_millis);
    driver.receive(PEER, 0, late);
    driver.receive(PEER, 0, Now { monotonic: early, wall: ZERO });
    assert_eq!(driver.process().clocks, (late, ZERO));
}

#[test]
fn pump_waits_exactly_until_the_deadline_and_never_wakes_early() {
    let (mut driver, mut wire) = node();
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!((&driver.process().inputs[..], wire.waits.len()), (&["Start".to_owned()][..], 0));
    driver.request(Request::Alarm(Time::from_millis(30)), ZERO).unwrap();
    driver.pump(&mut wire, || Time::from_millis(10)).unwrap();
    assert_eq!(driver.deadline(), Some(Time::from_millis(30)));
    let mut readings = [25, 30].map(Time::from_millis).into_iter();
    driver.pump(&mut wire, || readings.next().unwrap()).unwrap();
    assert_eq!(driver.deadline(), None);
    driver.pump(&mut wire, || Time::from_millis(30)).unwrap();
    assert_eq!(wire.waits, [20, 5, 86_400_000].map(Duration::from_millis));
}

#[test]
fn pump_does_not_wait_while_outputs_remain() {
    let (mut driver, mut wire) = node();
    driver.request(Request::Store(10), ZERO).unwrap();
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(driver.next_output(&mut wire), Ok(Some(write(1, 10))));
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(wire.waits, []);
}

#[test]
fn a_slow_disk_rejects_inputs_and_new_room_ends_the_wait() {
    let (driver, mut wire) = node();
    let mut driver = driver.with_gate(|gate| gate.with_waiting_max(1));
    driver.request(Request::Store(10), ZERO).unwrap();
    assert_eq!(driver.request(Request::Store(20), ZERO), Err(Busy(Request::Store(20))));
    outputs(&mut driver, &mut wire);
    wire.inbox.push_back(from_peer(7));
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!((driver.dropped(), wire.waits.len()), (1, 1));

    // The rejected request is still in the caller's queue, and nobody will call the waker again.
    driver.durable(Token(1), ZERO).unwrap();
    assert_eq!(outputs(&mut driver, &mut wire), [Output::Event(10)]);
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(wire.waits.len(), 1);
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(wire.waits.len(), 2);
}

#[test]
fn outputs_that_nobody_takes_are_bounded_and_no_message_is_lost() {
    let (mut driver, mut wire) = node();
    wire.inbox.extend((0..5_000).map(from_peer));
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(wire.inbox.len(), 5_000 - INPUTS_PER_WAKE);
    (0..100).for_each(|_| driver.pump(&mut wire, || ZERO).unwrap());
    assert!(driver.request(Request::Report(0), ZERO).is_err());
    assert_eq!((outputs(&mut driver, &mut wire).len(), wire.inbox.len()), (4_096, 904));
    assert_eq!(driver.dropped(), 0);
}

#[test]
fn undeliverable_messages_are_counted_and_a_foreign_transport_is_an_error() {
    let (mut driver, mut wire) = node();
    wire.inbox.push_back(Envelope { target: PEER, ..from_peer(7) });
    driver.pump(&mut wire, || ZERO).unwrap();
    driver.request(Request::Store(10), ZERO).unwrap();
    driver.request(Request::Store(20), ZERO).unwrap();
    assert_eq!(outputs(&mut driver, &mut wire).len(), 3);
    wire.rejection = Some(SendError::Full);
    driver.durable(Token(1), ZERO).unwrap();
    assert_eq!((outputs(&mut driver, &mut wire), driver.dropped()), (vec![Output::Event(10)], 2));
    wire.rejection = Some(SendError::ForeignSource);
    driver.durable(Token(2), ZERO).unwrap();
    assert_eq!(driver.next_output(&mut wire), Err(DriverError::ForeignTransport { node: NODE }));
}

#[test]
fn the_last_messages_are_handled_before_a_disconnection_is_reported() {
    let (mut driver, mut wire) = node();
    (wire.inbox, wire.is_closed) = ([from_peer(7)].into(), true);
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(outputs(&mut driver, &mut wire), [Output::Event(7)]);
    assert_eq!(driver.pump(&mut wire, || ZERO), Err(ReceiveError::Disconnected.into()));
}
