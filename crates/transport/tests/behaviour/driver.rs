//! The driver follows the environment rules, and never polls.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use transport::driver::{Busy, DriverError, Now, Output};
use transport::environment::INPUTS_PER_WAKE;
use transport::network::{Envelope, IoError, ReceiveError, SendError};
use transport::{
    Context, Driver, Effect, Input, LimitError, Limits, NodeId, Process, Recover, Stored, Time,
    Token, Transport, Warning,
};

const NODE: NodeId = NodeId(1);
const PEER: NodeId = NodeId(2);
const ZERO: Now = Now::simulated(Time::ZERO);

#[derive(Debug, PartialEq)]
enum Request {
    /// Persists the value, sends it to the peer, and emits it.
    Store(u64),
    Checkpoint(u64),
    Emit(u64),
    Alarm(Time),
    ReuseToken,
    Warn(u64),
}

/// A process that emits each received message as an event, and records every input.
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
            Input::Request(Request::Emit(message)) | Input::Message { message, .. } => {
                cx.emit_early(message);
            }
            Input::Request(Request::Alarm(time)) => self.alarm = Some(time),
            Input::Request(Request::ReuseToken) => {
                cx.forward(Effect::Persist { token: cx.last_token(), record: 0 });
            }
            Input::Request(Request::Warn(number)) => cx.warn(Warning::new("probe", number)),
            Input::Wake => self.alarm = None,
            Input::Start | Input::Durable(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.alarm
    }

    fn fit(&mut self, limits: Limits<u64>) -> Result<(), LimitError> {
        let bytes_max = limits.bytes_max();
        self.inputs.push(format!("fit({bytes_max})"));
        if bytes_max < 8 { Err(LimitError { limit: "value", bytes: 8, bytes_max }) } else { Ok(()) }
    }

    fn fit_messages(&mut self, limits: Limits<u64>) {
        self.inputs.push(format!("fit_messages({})", limits.bytes_max()));
    }

    /// Emits the number of queued requests, then produces effects that the driver must discard.
    fn shut_down(&mut self, queued: Vec<Request>, cx: &mut Context<'_, Self>) {
        cx.emit_early(queued.len() as u64);
        cx.warn(Warning::new("probe", "stopping"));
        cx.persist(99);
        cx.emit(99);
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
struct MockTransport {
    inbox: VecDeque<Envelope<u64>>,
    sent: Vec<u64>,
    waits: Vec<Duration>,
    rejection: Option<Rejection>,
    is_closed: bool,
    bytes_max: Option<usize>,
    /// An error that is returned once, when the inbox is empty.
    failure: Option<IoError>,
}

type Rejection = fn(Envelope<u64>) -> SendError<Envelope<u64>>;

impl Transport for MockTransport {
    type Message = u64;

    fn bytes_max(&self) -> Option<usize> {
        self.bytes_max
    }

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
            None => self.failure.take().map_or(Ok(None), |error| Err(ReceiveError::Io(error))),
            envelope => Ok(envelope),
        }
    }

    fn receive_timeout(&mut self, wait: Duration) -> Result<Option<Envelope<u64>>, ReceiveError> {
        self.waits.push(wait);
        self.try_receive()
    }
}

fn node() -> (Driver<Probe>, MockTransport) {
    (Driver::recover(NODE, &(), vec![], 1).unwrap(), MockTransport::default())
}

fn outputs(driver: &mut Driver<Probe>, wire: &mut MockTransport) -> Vec<Output<u64, u64>> {
    std::iter::from_fn(|| driver.next_output(wire).unwrap()).collect()
}

const fn write(token: u64, record: u64) -> Output<u64, u64> {
    Output::Write { token: Token(token), record, keep_from: None }
}

const fn from_peer(message: u64) -> Envelope<u64> {
    Envelope { source: PEER, target: NODE, message }
}

#[test]
fn effects_wait_for_batched_fsync() {
    let (mut driver, mut wire) = node();
    driver.request(Request::Store(10), ZERO).unwrap();
    driver.request(Request::Store(20), ZERO).unwrap();
    let expected = [write(1, 10), write(2, 20), Output::Sync(Token(2))];
    assert_eq!(outputs(&mut driver, &mut wire), expected);
    assert!(wire.sent.is_empty());

    // Repeated and outdated acknowledgements have no effect.
    for token in [1, 1, 0] {
        driver.durable(Token(token), ZERO).unwrap();
    }
    assert_eq!(outputs(&mut driver, &mut wire), [Output::Event(10)]);
    assert_eq!(wire.sent, [10]);
    let inputs = ["Start", "Request(Store(10))", "Request(Store(20))", "Durable(t1)"];
    assert_eq!(driver.process().inputs, inputs);
}

#[test]
fn durable_rejects_unwritten_token() {
    let (mut driver, mut wire) = node();
    driver.request(Request::Store(10), ZERO).unwrap();
    assert_eq!(driver.durable(Token(1), ZERO), Err(DriverError::NotWritten { token: Token(1) }));
    assert_eq!(outputs(&mut driver, &mut wire), [write(1, 10), Output::Sync(Token(1))]);
}

#[test]
fn tokens_continue_after_recovery() {
    let records = vec![Stored { token: Token(9), record: 0 }];
    let mut driver = Driver::<Probe>::recover(NODE, &(), records, 1).unwrap();
    let mut wire = MockTransport::default();
    assert_eq!(outputs(&mut driver, &mut wire), []);
    driver.request(Request::Checkpoint(5), ZERO).unwrap();
    let checkpoint = Output::Write { token: Token(10), record: 5, keep_from: Some(Token(9)) };
    assert_eq!(outputs(&mut driver, &mut wire), [checkpoint, Output::Sync(Token(10))]);
}

#[test]
fn reused_token_stops_driver() {
    let (mut driver, mut wire) = node();
    driver.request(Request::Store(10), ZERO).unwrap();
    driver.request(Request::ReuseToken, ZERO).unwrap();
    assert!(driver.request(Request::Emit(1), ZERO).is_err());
    assert!(matches!(driver.next_output(&mut wire), Err(DriverError::Contract(_))));
    assert!(matches!(driver.pump(&mut wire, || ZERO), Err(DriverError::Contract(_))));
}

#[test]
fn continuous_inputs_do_not_starve_deadline() {
    let (mut driver, _) = node();
    driver.request(Request::Alarm(Time::ZERO), ZERO).unwrap();
    (0..2 * INPUTS_PER_WAKE).for_each(|_| driver.receive(PEER, 0, ZERO));
    let wake = driver.process().inputs.iter().position(|input| input == "Wake");
    assert_eq!(wake, Some(1 + INPUTS_PER_WAKE));
}

#[test]
fn only_wall_time_can_decrease() {
    let (mut driver, _) = node();
    let [early, late] = [1, 5].map(Time::from_millis);
    driver.receive(PEER, 0, Now::simulated(late));
    driver.receive(PEER, 0, Now { monotonic: early, wall: Time::ZERO });
    assert_eq!(driver.process().clocks, (late, Time::ZERO));
}

#[test]
fn pump_waits_exactly_until_deadline() {
    let (mut driver, mut wire) = node();
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!((&driver.process().inputs[..], wire.waits.len()), (&["Start".to_owned()][..], 0));

    driver.request(Request::Alarm(Time::from_millis(30)), ZERO).unwrap();
    driver.pump(&mut wire, || Now::simulated(Time::from_millis(10))).unwrap();
    assert_eq!(driver.deadline(), Some(Time::from_millis(30)));

    let mut readings = [25, 30].map(Time::from_millis).map(Now::simulated).into_iter();
    driver.pump(&mut wire, || readings.next().unwrap()).unwrap();
    assert_eq!(driver.deadline(), None);

    driver.pump(&mut wire, || Now::simulated(Time::from_millis(30))).unwrap();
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
fn pump_skips_wait_when_backpressure_ends() {
    let (driver, mut wire) = node();
    let mut driver = driver.with_gate(|gate| gate.with_waiting_max(1));
    driver.request(Request::Store(10), ZERO).unwrap();
    assert_eq!(driver.request(Request::Store(20), ZERO), Err(Busy(Request::Store(20))));
    outputs(&mut driver, &mut wire);
    wire.inbox.push_back(from_peer(7));
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!((driver.dropped(), wire.waits.len()), (1, 1));

    // The rejected request is still in the caller's queue, and no further wake-up will come, so the
    // next `pump` must not block.
    driver.durable(Token(1), ZERO).unwrap();
    assert_eq!(outputs(&mut driver, &mut wire), [Output::Event(10)]);
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(wire.waits.len(), 1);
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(wire.waits.len(), 2);
}

#[test]
fn undrained_outputs_are_bounded_without_loss() {
    let (mut driver, mut wire) = node();
    wire.inbox.extend((0..5_000).map(from_peer));
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(wire.inbox.len(), 5_000 - INPUTS_PER_WAKE);
    (0..100).for_each(|_| driver.pump(&mut wire, || ZERO).unwrap());
    assert!(driver.request(Request::Emit(0), ZERO).is_err());
    assert_eq!((outputs(&mut driver, &mut wire).len(), wire.inbox.len()), (4_096, 904));
    assert_eq!(driver.dropped(), 0);
}

#[test]
fn undeliverable_messages_are_counted_or_reported() {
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
fn messages_are_handled_before_disconnect_error() {
    let (mut driver, mut wire) = node();
    (wire.inbox, wire.is_closed) = ([from_peer(7)].into(), true);
    driver.pump(&mut wire, || ZERO).unwrap();
    assert_eq!(outputs(&mut driver, &mut wire), [Output::Event(7)]);
    assert_eq!(driver.pump(&mut wire, || ZERO), Err(ReceiveError::Disconnected.into()));
}

fn warnings(driver: &mut Driver<Probe>) -> Vec<Warning> {
    std::iter::from_fn(|| driver.next_warning()).collect()
}

/// Makes the process send one message, and returns the first output after that.
fn send_one(
    driver: &mut Driver<Probe>,
    wire: &mut MockTransport,
) -> Result<Option<Output<u64, u64>>, DriverError> {
    driver.request(Request::Store(10), ZERO).unwrap();
    let Some(Output::Sync(token)) = outputs(driver, wire).pop() else { panic!("expected a sync") };
    driver.durable(token, ZERO).unwrap();
    driver.next_output(wire)
}

#[test]
fn transport_limit_is_applied_once_before_start() {
    let (mut driver, mut wire) = node();
    wire.bytes_max = Some(1_200);
    for _ in 0..2 {
        driver.pump(&mut wire, || ZERO).unwrap();
        assert_eq!(outputs(&mut driver, &mut wire), []);
    }
    assert_eq!(driver.process().inputs, ["fit(1200)", "fit_messages(1200)", "Start"]);
}

#[test]
fn explicit_limit_cannot_exceed_transport_limit() {
    let (mut driver, mut wire) = node();
    driver.fit(Limits::new(500)).unwrap();
    wire.bytes_max = Some(500);
    assert_eq!(driver.next_output(&mut wire), Ok(None));
    wire.bytes_max = Some(499);
    assert_eq!(driver.next_output(&mut wire), Err(DriverError::LateLimit { bytes_max: 499 }));
    assert_eq!(driver.process().inputs, ["fit(500)", "fit_messages(500)"]);
}

#[test]
fn limit_after_start_is_rejected() {
    let (mut driver, mut wire) = node();
    wire.bytes_max = Some(1_200);
    driver.request(Request::Store(10), ZERO).unwrap();
    let late = DriverError::LateLimit { bytes_max: 1_200 };
    assert_eq!(driver.next_output(&mut wire), Err(late.clone()));
    assert_eq!(driver.pump(&mut wire, || ZERO), Err(late));
}

#[test]
fn unsatisfiable_limit_prevents_start() {
    let (mut driver, mut wire) = node();
    wire.bytes_max = Some(7);
    let error = DriverError::Limit(LimitError { limit: "value", bytes: 8, bytes_max: 7 });
    for _ in 0..2 {
        assert_eq!(driver.pump(&mut wire, || ZERO), Err(error.clone()));
    }
    driver.wake(ZERO);
    assert_eq!(driver.process().inputs, ["fit(7)"]);
}

#[test]
fn oversized_message_fails_without_losing_outputs() {
    let (mut driver, mut wire) = node();
    wire.rejection = Some(SendError::TooLarge);
    assert_eq!(send_one(&mut driver, &mut wire), Err(DriverError::TooLarge { target: PEER }));
    assert_eq!(outputs(&mut driver, &mut wire), [Output::Event(10)]);
    assert_eq!(driver.dropped(), 1);
}

#[test]
fn send_failure_warns_once_until_success() {
    let (mut driver, mut wire) = node();
    let failing: Rejection = |envelope| SendError::Io(envelope, IoError::from_code(101));
    let message = format!("cannot send to n2: {}", IoError::from_code(101));
    for (rejection, count) in
        [(Some(failing), 1), (Some(failing), 0), (None, 0), (Some(failing), 1)]
    {
        wire.rejection = rejection;
        assert_eq!(send_one(&mut driver, &mut wire), Ok(Some(Output::Event(10))));
        assert_eq!(warnings(&mut driver), vec![Warning::new("send-failed", &message); count]);
    }
    assert_eq!(driver.dropped(), 3);
}

#[test]
fn io_error_after_message_is_reported() {
    let (mut driver, mut wire) = node();
    let error = IoError::from_code(5);
    wire.inbox.push_back(from_peer(7));
    wire.failure = Some(error);
    assert_eq!(driver.pump(&mut wire, || ZERO), Err(ReceiveError::Io(error).into()));
    assert_eq!(outputs(&mut driver, &mut wire), [Output::Event(7)]);
    assert_eq!(driver.pump(&mut wire, || ZERO), Ok(()));
}

#[test]
fn latest_warnings_are_kept_in_order() {
    let (mut driver, _) = node();
    (0..1_000).for_each(|number| driver.request(Request::Warn(number), ZERO).unwrap());
    let latest: Vec<_> = (744..1_000).map(|number| Warning::new("probe", number)).collect();
    assert_eq!(warnings(&mut driver), latest);
}

#[test]
fn shutdown_delivers_only_durable_events() {
    let (mut driver, mut wire) = node();
    driver.request(Request::Store(10), ZERO).unwrap();
    driver.request(Request::Store(20), ZERO).unwrap();
    outputs(&mut driver, &mut wire);
    driver.durable(Token(1), ZERO).unwrap();

    let shutdown = driver.shut_down(vec![Request::Store(30), Request::Store(40)], ZERO);
    assert_eq!(shutdown.events, [10, 2]);
    assert_eq!(shutdown.warnings, [Warning::new("probe", "stopping")]);
}

#[cfg(feature = "std")]
#[test]
fn system_clock_separates_wall_time_from_uptime() {
    let wall = || Time::ZERO + std::time::UNIX_EPOCH.elapsed().unwrap();
    let hour = Duration::from_secs(3_600);
    let (mut driver, _) = node();
    driver.receive(PEER, 0, transport::driver::SystemClock::new().now());

    let (monotonic, seen) = driver.process().clocks;
    assert!(monotonic < Time::ZERO + hour);
    assert!(wall().since(seen) < hour && seen.since(wall()) < hour);
}
