//! Client retries, and the distinction between a timeout and proven unavailability.

use cap_model::evidence::{Outcome, Unanswered};
use cap_model::measure::Availability;
use cap_model::subject::{Invocation, OperationResult};
use cap_model::{Harness, Operation, Settings, Shape, Side, Subject, Witness, refute};
use consistency_linearizable::{Register, RegisterInput, RegisterOutput, Value};
use transport::{Context, Input, NodeId, Process, RequestId, Time};

/// A node that rejects all requests before `opens_at`. It sets no timer, like a lease that is
/// checked only when a request arrives.
#[derive(Clone, Debug)]
struct Lazy {
    opens_at: Time,
    /// Whether the node ignores all requests.
    is_silent: bool,
    value: i64,
}

#[derive(Clone, Debug)]
struct Request {
    id: RequestId,
    is_write: bool,
}

#[derive(Clone, Debug)]
enum Event {
    Done(RequestId),
    Value(RequestId, i64),
    Refused(RequestId),
}

impl Process for Lazy {
    type Message = ();
    type Request = Request;
    type Event = Event;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Input::Request(Request { id, is_write }) = input else {
            return;
        };

        let event = if self.is_silent {
            return;
        } else if cx.now() < self.opens_at {
            Event::Refused(id)
        } else if is_write {
            self.value = 1;
            Event::Done(id)
        } else {
            Event::Value(id, self.value)
        };
        cx.emit(event);
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

/// Three nodes that start to serve at `opens_at`, except for the silent ones.
struct LazyRegister {
    opens_at: Time,
    silent: Side,
    /// Whether an operation may be retried while its outcome is unknown.
    is_repeatable: bool,
}

impl LazyRegister {
    fn opening_after(millis: u64) -> Self {
        Self {
            opens_at: Time::from_millis(SETTLED_MILLIS + millis),
            silent: Side::EMPTY,
            is_repeatable: true,
        }
    }
}

impl Subject for LazyRegister {
    type Process = Lazy;
    type Model = Register;

    fn nodes(&self) -> u32 {
        3
    }

    fn node(&self, id: NodeId) -> Lazy {
        Lazy { opens_at: self.opens_at, is_silent: self.silent.contains(id), value: 0 }
    }

    fn model(&self) -> Register {
        Register::new(Value::Int(0))
    }

    fn input(&self, operation: Operation) -> RegisterInput {
        match operation {
            Operation::Update => RegisterInput::write(1),
            _ => RegisterInput::read(),
        }
    }

    fn request(&self, invocation: &Invocation<'_, Event>) -> Request {
        Request { id: invocation.id, is_write: invocation.operation == Operation::Update }
    }

    fn hear(&self, event: &Event) -> Option<(RequestId, OperationResult<RegisterOutput>)> {
        Some(match event {
            Event::Done(id) => (*id, OperationResult::Answered(RegisterOutput::Done)),
            Event::Value(id, value) => {
                let output = RegisterOutput::Value(Value::Int(*value));
                (*id, OperationResult::Answered(output))
            }
            Event::Refused(id) => (*id, OperationResult::Refused("not yet".to_owned())),
        })
    }

    fn is_repeatable(&self, _: Operation) -> bool {
        self.is_repeatable
    }
}

/// The time at which clients start, after the connected cluster has settled.
const SETTLED_MILLIS: u64 = 2_000;

fn isolated() -> Side {
    Side::of([NodeId(0)]).unwrap()
}

/// The witness that an update is unavailable on `side`.
fn unanswered(subject: &LazyRegister, side: Side) -> Unanswered {
    let refutation = refute(subject, side, &Settings::default()).unwrap();
    match refutation.cases[0].finding.witness() {
        Some(Witness::Unavailable(unanswered)) => unanswered.clone(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn rejection_does_not_prove_unavailability() {
    let subject = LazyRegister::opening_after(6_000);
    let unanswered = unanswered(&subject, isolated());
    assert!(!unanswered.is_quiescent, "{unanswered}");
    assert_eq!(unanswered.waited_ns, Settings::default().horizon_ns);
    assert_eq!(unanswered.attempts[0].outcome, Outcome::Refused("not yet".to_owned()));

    // The cluster is quiescent, but a later request succeeds.
    let mut harness = Harness::steady(&subject, &Settings::default()).unwrap();
    assert!(harness.is_quiescent());
    harness.run_until(subject.opens_at).unwrap();
    harness.request(Operation::Update, NodeId(0)).unwrap();
    assert!(matches!(harness.answers()[0].heard, OperationResult::Answered(_)));
}

#[test]
fn client_retries_for_full_horizon() {
    let subject = LazyRegister::opening_after(3_000);
    let refutation = refute(&subject, isolated(), &Settings::default()).unwrap();
    for case in &refutation.cases {
        let Some(Witness::NotLinearizable(splice)) = case.finding.witness() else {
            panic!("{case:?}");
        };
        let latency_ns = splice.update.latency_ns();
        assert!((3_000_000_000..3_100_000_000).contains(&latency_ns), "{latency_ns}");
    }
}

#[test]
fn proof_requires_all_contacted_nodes_silent() {
    let mut subject = LazyRegister::opening_after(6_000);
    subject.silent = isolated();
    let side = Side::of([NodeId(0), NodeId(1)]).unwrap();
    let timeout = unanswered(&subject, side);
    assert!(!timeout.is_quiescent, "{timeout}");
    let outcomes: Vec<&Outcome> = timeout.attempts.iter().map(|node| &node.outcome).collect();
    let refused = Outcome::Refused("not yet".to_owned());
    assert_eq!(outcomes, [&Outcome::Silent, &refused]);

    // If both nodes were contacted and are silent, unavailability is proven.
    subject.silent = side;
    let proof = unanswered(&subject, side);
    assert!(proof.is_quiescent, "{proof}");
    assert!(proof.attempts.iter().all(|node| node.times == 1));

    // A client that may not retry waits for the only node that it contacted.
    subject.is_repeatable = false;
    let proof = unanswered(&subject, side);
    assert!(proof.is_quiescent, "{proof}");
    let times: Vec<u32> = proof.attempts.iter().map(|node| node.times).collect();
    assert_eq!(times, [1, 0]);
}

#[test]
fn late_response_is_measured_as_available() {
    let subject = LazyRegister::opening_after(3_000);
    let adversary = cap_model::Adversary::new(&subject, &Settings::default()).unwrap();
    let measured = adversary.measure(&Shape::split(3, isolated()).unwrap()).unwrap();
    let cell = measured.cell(Operation::Update, isolated()).unwrap();
    assert_ne!(cell.availability, Availability::None);
}
