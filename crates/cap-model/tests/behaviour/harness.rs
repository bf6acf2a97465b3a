//! The test harness enforces the process contract, and always terminates.

use std::cell::Cell;
use std::rc::Rc;

use cap_model::evidence::{Finding, Outcome};
use cap_model::subject::{Invocation, OperationResult};
use cap_model::{
    Adversary, CapError, Harness, Operation, Settings, Shape, Side, Subject, Witness, refute,
};
use consistency_linearizable::{Register, RegisterInput, RegisterOutput, Value};
use transport::{Context, Input, NodeId, Process, RequestId, Time, Token};

/// The behaviour of a mock node. By default, reads return zero immediately.
#[derive(Clone, Debug)]
enum Behaviour {
    /// Never responds.
    Silent,
    /// Responds to every request twice.
    RespondsTwice,
    /// Responds with an unknown request ID.
    WrongRequestId,
    /// Broadcasts a message for every message that it receives.
    Floods,
    /// Always has an expired deadline.
    BusyTimer,
    /// Rejects every request.
    Rejects,
    /// Reports an unknown outcome for every request.
    UnknownOutcome,
    /// Node 0 responds, and the others reject.
    Primary,
    /// Rejects this many requests, then responds.
    RejectsFirst(u32),
    /// Shares memory with the other nodes, bypassing the network.
    SharedMemory(Rc<Cell<i64>>),
    /// Emits a non-final event, persists a record, then responds.
    Persists,
    /// Sends a message to itself, and responds when it arrives.
    SendsToSelf(Vec<RequestId>),
    /// Becomes ready at this time.
    NotReadyBefore(Time),
    /// Requires clients to open a session.
    Sessions,
    /// Responds after a random delay.
    RandomDelay { until: Option<Time>, id: RequestId },
}

/// A subject with a number of nodes and their behaviour.
struct Mock(u32, Behaviour);

#[derive(Clone, Debug)]
struct MockNode {
    id: NodeId,
    behaviour: Behaviour,
    nodes: u32,
    value: i64,
    is_ready: bool,
}

#[derive(Clone, Copy, Debug)]
enum MockRequest {
    Write(RequestId),
    Read(RequestId),
    Open(RequestId),
}

#[derive(Clone, Debug, PartialEq)]
enum MockEvent {
    Ok(RequestId),
    Value(RequestId, i64),
    Rejected(RequestId),
    Indeterminate(RequestId),
    Opened(RequestId),
    Note,
}

impl MockNode {
    fn response(&self, request: MockRequest) -> MockEvent {
        match request {
            MockRequest::Write(id) => MockEvent::Ok(id),
            MockRequest::Read(id) => MockEvent::Value(id, self.value),
            MockRequest::Open(id) => MockEvent::Opened(id),
        }
    }

    fn request(&mut self, request: MockRequest, cx: &mut Context<'_, Self>) {
        let response = self.response(request);
        let (MockRequest::Write(id) | MockRequest::Read(id) | MockRequest::Open(id)) = request;

        match &mut self.behaviour {
            Behaviour::Silent => {}
            Behaviour::RespondsTwice => {
                cx.emit(response.clone());
                cx.emit(response);
            }
            Behaviour::WrongRequestId => cx.emit(MockEvent::Ok(RequestId(id.0 + 1))),
            Behaviour::Floods => (0..self.nodes).for_each(|to| cx.send(NodeId(to), ())),
            Behaviour::Rejects => cx.emit(MockEvent::Rejected(id)),
            Behaviour::UnknownOutcome => cx.emit(MockEvent::Indeterminate(id)),
            Behaviour::Primary if self.id != NodeId(0) => cx.emit(MockEvent::Rejected(id)),
            Behaviour::RejectsFirst(left) => {
                if *left > 0 {
                    *left -= 1;
                    cx.emit(MockEvent::Rejected(id));
                } else {
                    cx.emit(response);
                }
            }
            Behaviour::SharedMemory(memory) => {
                if let MockRequest::Write(_) = request {
                    memory.set(1);
                    cx.emit(response);
                } else {
                    cx.emit(MockEvent::Value(id, memory.get()));
                    memory.set(memory.get() + 1);
                }
            }
            Behaviour::Persists => {
                cx.emit_early(MockEvent::Note);
                cx.persist(());
                cx.emit(response);
            }
            Behaviour::SendsToSelf(waiting) => {
                waiting.push(id);
                cx.send(self.id, ());
            }
            Behaviour::RandomDelay { until, id: waiting } => {
                let pause_ns = cx.choose(1_000_000_000);
                (*until, *waiting) = (Some(cx.now().plus_nanos(pause_ns)), id);
            }
            Behaviour::BusyTimer
            | Behaviour::Primary
            | Behaviour::NotReadyBefore(_)
            | Behaviour::Sessions => cx.emit(response),
        }
    }
}

impl Process for MockNode {
    type Message = ();
    type Request = MockRequest;
    type Event = MockEvent;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(request) => self.request(request, cx),
            Input::Message { .. } => match &mut self.behaviour {
                Behaviour::Floods => (0..self.nodes).for_each(|to| cx.send(NodeId(to), ())),
                Behaviour::SendsToSelf(waiting) => {
                    waiting.drain(..).for_each(|id| cx.emit(MockEvent::Ok(id)));
                }
                _ => {}
            },
            Input::Wake => {
                self.is_ready = true;
                if let Behaviour::RandomDelay { until, id } = &mut self.behaviour {
                    *until = None;
                    cx.emit(MockEvent::Ok(*id));
                }
            }
            Input::Durable(token) => assert!(token <= cx.last_token() && token > Token::NONE),
            Input::Start => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        match &self.behaviour {
            Behaviour::BusyTimer => Some(Time::ZERO),
            Behaviour::NotReadyBefore(time) if !self.is_ready => Some(*time),
            Behaviour::RandomDelay { until, .. } => *until,
            // `Time::MAX` must not count as an armed timer.
            _ => Some(Time::MAX),
        }
    }
}

impl Subject for Mock {
    type Process = MockNode;
    type Model = Register;

    fn nodes(&self) -> u32 {
        self.0
    }

    fn node(&self, id: NodeId) -> MockNode {
        MockNode {
            id,
            behaviour: self.1.clone(),
            nodes: self.0,
            value: 0,
            is_ready: !matches!(self.1, Behaviour::NotReadyBefore(_)),
        }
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

    fn request(&self, invocation: &Invocation<'_, MockEvent>) -> MockRequest {
        let is_session = matches!(self.1, Behaviour::Sessions);
        assert_eq!(
            invocation.prepared.is_some(),
            is_session && invocation.operation != Operation::Prepare,
            "`prepared` must be set exactly for requests within a session"
        );

        match invocation.operation {
            Operation::Prepare => MockRequest::Open(invocation.id),
            Operation::Update => MockRequest::Write(invocation.id),
            Operation::Observe => MockRequest::Read(invocation.id),
        }
    }

    fn hear(&self, event: &MockEvent) -> Option<(RequestId, OperationResult<RegisterOutput>)> {
        Some(match event {
            MockEvent::Ok(id) => (*id, OperationResult::Answered(RegisterOutput::Done)),
            MockEvent::Value(id, value) => {
                let output = RegisterOutput::Value(Value::Int(*value));
                (*id, OperationResult::Answered(output))
            }
            MockEvent::Rejected(id) => (*id, OperationResult::Refused("no".to_string())),
            MockEvent::Indeterminate(id) => (*id, OperationResult::Unknown("perhaps".to_string())),
            MockEvent::Opened(id) => (*id, OperationResult::Prepared),
            MockEvent::Note => return None,
        })
    }

    fn needs_preparation(&self) -> bool {
        matches!(self.1, Behaviour::Sessions)
    }

    fn is_steady(&self, nodes: &[&MockNode]) -> bool {
        nodes.iter().all(|node| node.is_ready)
    }
}

fn short_settings() -> Settings {
    Settings {
        horizon_ns: 1_000_000_000,
        settle_ns: 1_000_000_000,
        events_max: 20_000,
        in_flight_max: 1_000,
        ..Settings::default()
    }
}

fn isolated() -> Side {
    Side::of([NodeId(0)]).unwrap()
}

fn findings(behaviour: Behaviour) -> Vec<Finding<Register>> {
    let refutation = refute(&Mock(3, behaviour), isolated(), &short_settings()).unwrap();
    let cases = refutation.cases.into_iter();
    cases.map(|case| case.finding).collect()
}

fn unavailability_witnesses(behaviour: Behaviour) -> Vec<cap_model::evidence::Unanswered> {
    let witness = |finding| match finding {
        Finding::Witness(Witness::Unavailable(witness)) => witness,
        other => panic!("{other:?}"),
    };
    findings(behaviour).into_iter().map(witness).collect()
}

#[test]
fn silent_process_is_provably_unavailable() {
    let witnesses = unavailability_witnesses(Behaviour::Silent);
    assert_eq!(witnesses.len(), 4);
    for witness in witnesses {
        assert!(witness.is_quiescent);
        assert!(witness.attempts.iter().all(|node| node.times == 1));
        assert!(witness.attempts.iter().all(|node| node.outcome == Outcome::Silent));
    }
}

#[test]
fn witness_distinguishes_rejection_from_silence() {
    let witnesses = unavailability_witnesses(Behaviour::Rejects);
    // In case 0, the client reaches only the isolated node. In case 2, it tries both other nodes.
    assert_eq!(witnesses[0].attempts.len(), 1);
    assert_eq!(witnesses[2].attempts.len(), 2);
    for witness in &witnesses {
        let refused = Outcome::Refused("no".to_string());
        assert!(witness.attempts.iter().all(|node| node.outcome == refused));
        assert!(!witness.is_quiescent, "a rejection does not prove unavailability");
        assert_eq!(witness.waited_ns, short_settings().horizon_ns);
    }

    // The client alternates between two nodes for one second, and pauses after each rejection.
    let text = witnesses[2].to_string();
    let expected = "n1 (26 attempts) rejected it: no, n2 (25 attempts) rejected it: no";
    assert!(text.contains(expected), "{text}");
}

#[test]
fn unknown_outcome_counts_as_unavailable() {
    for witness in unavailability_witnesses(Behaviour::UnknownOutcome) {
        let outcome = &witness.attempts[0].outcome;
        assert_eq!(*outcome, Outcome::Unknown("perhaps".to_string()));
        assert!(!witness.is_quiescent);
    }
}

#[test]
fn side_without_primary_is_unavailable() {
    let subject = Mock(3, Behaviour::Primary);
    let adversary = Adversary::new(&subject, &short_settings()).unwrap();

    // Clients that cannot reach n0 get no response to either operation.
    let refutation = adversary.refute(isolated()).unwrap();
    assert!(refutation.is_refuted());
    let with_primary = adversary.refute(Side::of([NodeId(0), NodeId(1)]).unwrap());
    for case in with_primary.unwrap().cases {
        let Some(Witness::Unavailable(witness)) = case.finding.witness() else {
            panic!("{case:?}");
        };
        assert_eq!(witness.client, NodeId(2));
    }

    // Without a partition, only the sticky client at n0 is served.
    let measured = adversary.measure(&Shape::whole(3).unwrap()).unwrap();
    let all = Side::all(3).unwrap();
    let cell = measured.cell(Operation::Update, all).unwrap();
    let bound = cap_model::measure::Availability::LeaderBound(NodeId(0));
    assert_eq!(cell.availability, bound);
}

#[test]
fn client_retries_after_rejection() {
    let refutation =
        refute(&Mock(2, Behaviour::RejectsFirst(3)), isolated(), &short_settings()).unwrap();
    for case in refutation.cases {
        let Some(Witness::NotLinearizable(splice)) = case.finding.witness() else {
            panic!("{case:?}");
        };
        assert_eq!((splice.update.requests, splice.observe.requests), (4, 4));
        assert_eq!(splice.update.latency_ns(), 3 * short_settings().pause_ns);
    }
}

#[test]
fn duplicate_response_is_inconclusive() {
    for finding in findings(Behaviour::RespondsTwice) {
        let Finding::Inconclusive(CapError::AnsweredTwice { .. }) = finding else {
            panic!("{finding:?}");
        };
    }
}

#[test]
fn response_to_unknown_request_is_inconclusive() {
    for finding in findings(Behaviour::WrongRequestId) {
        let Finding::Inconclusive(CapError::AnsweredUnasked { .. }) = finding else {
            panic!("{finding:?}");
        };
    }
}

#[test]
fn message_storm_hits_limit() {
    let findings = findings(Behaviour::Floods);
    assert!(findings.iter().all(|finding| matches!(
        finding,
        Finding::Inconclusive(CapError::Flooded { .. } | CapError::EventsExhausted { .. })
    )));
}

#[test]
fn zero_delay_timer_hits_event_limit() {
    let subject = Mock(3, Behaviour::BusyTimer);
    let error = Adversary::new(&subject, &short_settings()).unwrap_err();
    assert_eq!(error, CapError::EventsExhausted { events_max: 20_000 });
}

#[test]
fn shared_memory_between_nodes_is_detected() {
    let memory = Rc::new(Cell::new(0));
    for finding in findings(Behaviour::SharedMemory(memory)) {
        let Finding::Inconclusive(CapError::NotRepeated { step: 0, .. }) = finding else {
            panic!("{finding:?}");
        };
    }
}

#[test]
fn response_waits_for_durable_record() {
    let settings = Settings { durable_delay_ns: 7_000_000, ..short_settings() };
    let subject = Mock(3, Behaviour::Persists);
    let adversary = Adversary::new(&subject, &settings).unwrap();
    let measured = adversary.measure(&Shape::whole(3).unwrap()).unwrap();
    for trial in measured.trials {
        assert_eq!(trial.result.unwrap().latency_ns(), 7_000_000);
    }
}

#[test]
fn message_to_self_is_instant_despite_partition() {
    let subject = Mock(3, Behaviour::SendsToSelf(Vec::new()));
    let mut harness = Harness::steady(&subject, &short_settings()).unwrap();
    harness.cut(&Shape::from_links(3, []).unwrap()).unwrap();

    let sent_at = harness.now();
    let id = harness.request(Operation::Update, NodeId(1)).unwrap();
    assert!(harness.answers().is_empty());
    assert!(harness.step(Time::MAX).unwrap());
    let response = &harness.answers()[0];
    assert_eq!((response.id, response.at), (id, sent_at));
}

#[test]
fn warm_up_times_out_if_not_ready() {
    let ready_after = |seconds: u64| {
        let time = Time::from_millis(1_000 * seconds);
        let subject = Mock(3, Behaviour::NotReadyBefore(time));
        Harness::steady(&subject, &short_settings()).map(|harness| harness.now() >= time)
    };
    assert_eq!(ready_after(3), Ok(true));
    assert!(matches!(ready_after(60), Err(CapError::NotSteady { .. })));
}

#[test]
fn clients_prepare_before_partition() {
    let refutation = refute(&Mock(3, Behaviour::Sessions), isolated(), &short_settings()).unwrap();
    assert_eq!((refutation.witnesses(), refutation.cases.len()), (4, 4));
}

#[test]
fn randomness_depends_on_seed_and_node() {
    let latencies = |seed| {
        let subject = Mock(3, Behaviour::RandomDelay { until: None, id: RequestId(0) });
        let settings = Settings { seed, ..short_settings() };
        let adversary = Adversary::new(&subject, &settings).unwrap();
        let measured = adversary.measure(&Shape::whole(3).unwrap()).unwrap();
        let latency = |trial: &cap_model::measure::Trial<RegisterOutput>| {
            trial.result.as_ref().map(cap_model::evidence::Answered::latency_ns).ok()
        };
        measured.trials.iter().map(latency).collect::<Vec<_>>()
    };

    assert_eq!(latencies(1), latencies(1));
    assert_ne!(latencies(1), latencies(2));
    let first = latencies(1);
    assert_eq!(first[0..3], first[3..6], "clones must draw the same numbers");
    assert_ne!(first[0], first[1], "nodes must have independent random streams");
}

#[test]
fn measurement_covers_several_seeds() {
    let subject = Mock(3, Behaviour::RandomDelay { until: None, id: RequestId(0) });
    let measured = |seeds| {
        let settings = Settings { seeds, timeout_ns: 2_000_000_000, ..short_settings() };
        Adversary::new(&subject, &settings).unwrap().measure(&Shape::whole(3).unwrap()).unwrap()
    };

    let [none, one, eight] = [0, 1, Settings::default().seeds].map(measured);
    assert_eq!(none.rows, one.rows);
    assert_eq!((one.seeds, one.rows[0].served), (1, 3));
    assert_eq!((eight.seeds, eight.rows[0].served), (8, 24));
    assert_ne!(one.rows[0].latency_ns, eight.rows[0].latency_ns);
    assert_eq!(one.trials, eight.trials);
}

#[test]
fn table_shows_clients_that_try_their_side() {
    let subject = Mock(3, Behaviour::Primary);
    let adversary = Adversary::new(&subject, &short_settings()).unwrap();
    let shape = Shape::split(3, Side::of([NodeId(2)]).unwrap()).unwrap();

    // The client of n1 finds the primary after one rejection. The mock's reads miss every write.
    let expected = "\
split {n0 n1} | {n2}, 1 seed
clients at  operation  served  rejected  unknown  silent  latency         consistency
{n0 n1}     write      2       0         0        0       0.0 to 20.0 ms  stale
{n0 n1}     read       2       0         0        0       0.0 to 20.0 ms  stale
{n2}        write      0       1         0        0       -               -
{n2}        read       0       1         0        0       -               -";
    assert_eq!(adversary.measure(&shape).unwrap().to_string(), expected);
}

#[test]
fn partition_drops_messages_in_flight() {
    let subject = cap_model::sample::SampleStore::write_all(2).unwrap();
    let mut harness = Harness::steady(&subject, &Settings::default()).unwrap();
    harness.request(Operation::Update, NodeId(0)).unwrap();
    assert!(!harness.is_quiescent());
    harness.cut(&Shape::split(2, isolated()).unwrap()).unwrap();
    assert!(harness.is_quiescent());

    let other_size = Shape::whole(3).unwrap();
    assert!(harness.cut(&other_size).is_err());
    assert!(harness.request(Operation::Update, NodeId(2)).is_err());
}
