//! Tests of the online checker, which must agree with the offline checker on every prefix.

use crate::common::{RandomModel, below, random_history};
use consistency::history::{
    Completion, Event, EventKind, Function, Operation, OperationId, ProcessId,
};
use consistency::linearizable::{Online, OnlineVerdict};
use consistency::model::{
    CasRegister, FifoQueue, KeyValue, Nondeterministic, NondeterministicModel, PoolInput,
    PoolOutput, Register, RegisterCall, RegisterInput, RegisterOutput,
};
use consistency::verdict::UnknownReason;
use consistency::{Error, Limits, Model, Value, Verdict, check_linearizable};
use quickcheck::Gen;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Call,
    Ok,
    Fail,
    Info,
}

/// The events of a history in a total order, with calls first at equal positions. Some
/// indeterminate operations get an `Info` event, and the others stay open.
fn events<I, O>(history: &[Operation<I, O>], g: &mut Gen) -> Vec<(Kind, usize)> {
    let mut events = Vec::new();
    for (index, operation) in history.iter().enumerate() {
        let call = operation.call.position;
        events.push((call, Kind::Call, index));
        match &operation.completion {
            Completion::Ok { .. } => events.push((operation.return_position(), Kind::Ok, index)),
            Completion::Fail { at } => events.push((at.position, Kind::Fail, index)),
            Completion::Info { .. } => {
                if below(g, 2) == 0 {
                    events.push((call + below(g, 20), Kind::Info, index));
                }
            }
        }
    }
    events.sort_unstable();
    events.into_iter().map(|(_, kind, index)| (kind, index)).collect()
}

/// The operations as they are known after the first `count` events.
fn known<I: Clone, O: Clone>(
    history: &[Operation<I, O>],
    events: &[(Kind, usize)],
    count: usize,
) -> Vec<Operation<I, O>> {
    let mut prefix = Vec::new();
    for (index, operation) in history.iter().enumerate() {
        let find = |is: &dyn Fn(Kind) -> bool| {
            let mut seen = events.iter().take(count);
            seen.position(|(kind, other)| *other == index && is(*kind))
        };
        let Some(call) = find(&|kind| kind == Kind::Call) else {
            continue;
        };

        let mut operation = operation.clone();
        operation.call.position = call as u64;
        match (&mut operation.completion, find(&|kind| kind != Kind::Call)) {
            (Completion::Ok { at, .. } | Completion::Fail { at }, Some(end)) => {
                at.position = end as u64;
            }
            (completion, _) => *completion = Completion::Info { at: None },
        }
        prefix.push(operation);
    }
    prefix
}

/// Formats the events up to `number` for an assertion message.
fn text<I: std::fmt::Debug, O: std::fmt::Debug>(
    history: &[Operation<I, O>],
    events: &[(Kind, usize)],
    number: usize,
) -> String {
    let line = |(kind, index): &(Kind, usize)| match kind {
        Kind::Call => format!("{index} calls {:?}\n", history[*index].input),
        Kind::Ok => format!("{index} ok {:?}\n", history[*index].completion.output()),
        Kind::Fail | Kind::Info => format!("{index} {kind:?}\n"),
    };
    events.iter().take(number + 1).map(line).collect()
}

/// Feeds the events to the online checker, and compares it with the offline checker after each one.
/// Returns whether the history holds.
fn compare_prefixes<M: Model + Clone>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    g: &mut Gen,
) -> bool {
    let events = events(history, g);
    let mut online = Online::new(model.clone());
    let mut ids = vec![None; history.len()];
    for (number, (kind, index)) in events.iter().enumerate() {
        let operation = &history[*index];
        match kind {
            Kind::Call => {
                let process = ProcessId(*index as u64);
                let id = online.invoke(process, operation.input.clone());
                ids[*index] = Some(id.expect("process is idle"));
            }
            Kind::Ok => {
                let output = operation.completion.output().expect("an ok").clone();
                let id = ids[*index].expect("called");
                let _ = online.ok(id, output).expect("operation is open");
            }
            Kind::Fail => {
                let _ = online.fail(ids[*index].expect("called")).expect("operation is open");
            }
            Kind::Info => {
                let _ = online.info(ids[*index].expect("called")).expect("operation is open");
            }
        }

        let prefix = known(history, &events, number + 1);
        let offline = check_linearizable(model, &prefix, &Limits::default(), &mut || true);
        match online.verdict() {
            OnlineVerdict::Holds => {
                assert!(offline.holds(), "too late: {}", text(history, &events, number))
            }
            OnlineVerdict::Violated { events: count, operation, .. } => {
                let is_violated = matches!(offline, Verdict::Violated(_));
                assert!(is_violated, "too early: {}", text(history, &events, number));
                assert_eq!(*count, number as u64 + 1);
                assert_eq!(ids[*index], Some(*operation));
                return false;
            }
            OnlineVerdict::Unknown { reason, .. } => {
                panic!("{reason}: {}", text(history, &events, number))
            }
        }
    }
    true
}

fn campaign<M: RandomModel + Clone>(model: &M, seed: u64, rounds: u64, operations_max: u64) {
    let mut g = Gen::from_size_and_seed(64, seed);
    let (mut held, mut violated) = (0, 0);
    for round in 0..rounds {
        let operations = 1 + below(&mut g, operations_max);
        let mutations = round % 3;
        let history = random_history(model, &mut g, operations, 2 + round % 5, mutations);
        if compare_prefixes(model, &history, &mut g) {
            held += 1;
        } else {
            violated += 1;
        }
    }
    assert!(held > rounds / 4 && violated > rounds / 20, "{held} {violated}");
}

#[test]
fn cas_registers_agree_at_every_event() {
    campaign(&CasRegister::new(Value::Int(0)), 21, 4_000, 9);
}

#[test]
fn stores_of_two_keys_agree_at_every_event() {
    campaign(&KeyValue::new(Value::Nil), 22, 4_000, 9);
}

impl RandomModel for Register {
    fn input(&self, g: &mut Gen) -> RegisterInput {
        match below(g, 2) {
            0 => RegisterInput::read(),
            _ => RegisterInput::write(below(g, 5) as i64),
        }
    }

    fn correct_output(&self, state: &Value, input: &RegisterInput) -> RegisterOutput {
        match input.call {
            RegisterCall::Read => RegisterOutput::Value(state.clone()),
            _ => RegisterOutput::Done,
        }
    }

    fn arbitrary_output(&self, g: &mut Gen, input: &RegisterInput) -> RegisterOutput {
        match input.call {
            RegisterCall::Read => RegisterOutput::Value((below(g, 5) as i64).into()),
            _ => RegisterOutput::Done,
        }
    }
}

#[test]
fn registers_agree_at_every_event() {
    campaign(&Register::new(Value::Int(0)), 23, 6_000, 9);
}

impl RandomModel for FifoQueue {
    fn input(&self, g: &mut Gen) -> PoolInput {
        match below(g, 2) {
            0 => PoolInput::take(),
            _ => PoolInput::put(below(g, 2) as i64),
        }
    }

    fn correct_output(&self, state: &Self::State, input: &PoolInput) -> PoolOutput {
        let next = state.iter().next().cloned();
        let outputs = [PoolOutput::Done, next.map_or(PoolOutput::Empty, PoolOutput::Taken)];
        let fits = |output: &PoolOutput| self.step(state, input, Some(output)).is_some();
        outputs.into_iter().find(fits).expect("some output is legal")
    }

    fn arbitrary_output(&self, g: &mut Gen, input: &PoolInput) -> PoolOutput {
        match (self.step(&self.initial(&None), input, Some(&PoolOutput::Done)), below(g, 3)) {
            (Some(_), _) => PoolOutput::Done,
            (None, 0) => PoolOutput::Empty,
            (None, value) => PoolOutput::Taken((value as i64 - 1).into()),
        }
    }
}

#[test]
fn queues_agree_at_every_event() {
    campaign(&FifoQueue, 24, 3_000, 6);
}

#[test]
#[ignore = "minutes: half a million histories"]
fn long_campaigns_agree_at_every_event() {
    for seed in 100..110 {
        campaign(&CasRegister::new(Value::Int(0)), seed, 20_000, 10);
        campaign(&KeyValue::new(Value::Nil), seed, 10_000, 9);
        campaign(&Register::new(Value::Int(0)), seed, 40_000, 11);
        campaign(&FifoQueue, seed, 10_000, 6);
    }
}

fn write(online: &mut Online<Register>, process: u64, value: i64) -> OperationId {
    let id = online.invoke(ProcessId(process), RegisterInput::write(value));
    id.expect("process is idle")
}

fn read(online: &mut Online<Register>, process: u64) -> OperationId {
    let id = online.invoke(ProcessId(process), RegisterInput::read());
    id.expect("process is idle")
}

fn finish_write(online: &mut Online<Register>, id: OperationId) -> OnlineVerdict<Option<Value>> {
    online.ok(id, RegisterOutput::Done).expect("operation is open").clone()
}

fn finish_read(
    online: &mut Online<Register>,
    id: OperationId,
    value: i64,
) -> OnlineVerdict<Option<Value>> {
    let output = RegisterOutput::Value(value.into());
    online.ok(id, output).expect("operation is open").clone()
}

/// Five clients run for 10,000 steps. A few writes time out, and some of those take effect much
/// later.
#[test]
fn memory_stays_bounded_despite_timeouts() {
    let mut online = Online::new(Register::new(Value::Int(0)));
    let mut g = Gen::from_size_and_seed(64, 31);
    let (mut value, mut next, mut peak) = (0, 0, 0);
    let mut clients: Vec<Option<(OperationId, Option<i64>)>> = vec![None; 5];
    let mut timed_out = Vec::new();
    for number in 0..10_000_u64 {
        let client = below(&mut g, 5) as usize;
        match clients[client].take() {
            None if below(&mut g, 2) == 0 => {
                clients[client] = Some((read(&mut online, client as u64), None));
            }
            None => {
                next += 1;
                let id = write(&mut online, client as u64, next);
                if number % 300 < 4 && timed_out.len() < 30 {
                    timed_out.push(next);
                    let _ = online.info(id).expect("operation is open");
                } else {
                    clients[client] = Some((id, Some(next)));
                }
            }
            Some((id, None)) => assert!(finish_read(&mut online, id, value).holds(), "{number}"),
            Some((id, Some(written))) => {
                value = written;
                assert!(finish_write(&mut online, id).holds(), "{number}");
            }
        }

        if number % 701 == 700 && !timed_out.is_empty() {
            value = timed_out.remove(0);
        }
        peak = peak.max(online.configurations_count());
    }
    assert!(peak < 200, "{peak} configurations");

    let stale = read(&mut online, 77);
    assert!(matches!(finish_read(&mut online, stale, 1), OnlineVerdict::Violated { .. }));
    assert_eq!(online.configurations_count(), 0, "a violation must free all configurations");
}

#[test]
fn observed_write_that_fails_is_violation() {
    let mut online = Online::new(Register::new(Value::Int(0)));
    let failing = write(&mut online, 0, 1);
    let seeing = read(&mut online, 1);
    assert!(finish_read(&mut online, seeing, 1).holds());
    let standing = online.fail(failing).expect("operation is open");
    let expected = OnlineVerdict::Violated { key: None, operation: failing, events: 4 };
    assert_eq!(*standing, expected);
    let later = write(&mut online, 2, 2);
    assert_eq!(finish_write(&mut online, later), expected, "a violation is permanent");
}

#[test]
fn configuration_limit_affects_only_its_key() {
    let mut online = Online::new(FifoQueue).with_configurations_max(20);
    let mut ids = Vec::new();
    for process in 0..6 {
        let id = online.invoke(ProcessId(process), PoolInput::put(process as i64));
        ids.push(id.expect("process is idle"));
    }

    let first = ids.remove(0);
    let unknown = OnlineVerdict::Unknown { key: None, reason: UnknownReason::MemoryBound };
    assert_eq!(*online.ok(first, PoolOutput::Done).expect("operation is open"), unknown);
    for id in ids {
        assert_eq!(*online.ok(id, PoolOutput::Done).expect("operation is open"), unknown);
    }

    let other = PoolInput::take().at("other");
    let wrong = online.invoke(ProcessId(9), other).expect("process is idle");
    let taken = PoolOutput::Taken(5.into());
    let standing = online.ok(wrong, taken).expect("operation is open");
    assert!(matches!(standing, OnlineVerdict::Violated { operation, .. } if *operation == wrong));
}

/// A nondeterministic die: a roll picks any face, and a look returns the current face.
#[derive(Clone, Debug)]
struct Die;

impl NondeterministicModel for Die {
    type State = u8;
    type Input = bool;
    type Output = u8;
    type Key = ();

    fn key(&self, _: &bool) {}

    fn initial(&self, (): &(), states: &mut Vec<u8>) {
        states.push(1);
    }

    fn steps(&self, state: &u8, is_roll: &bool, output: Option<&u8>, next: &mut Vec<u8>) {
        let faces = if *is_roll { 1..=6 } else { *state..=*state };
        next.extend(faces.filter(|face| output.is_none_or(|output| output == face)));
    }
}

#[test]
fn late_output_that_decides_state_gives_unknown() {
    let mut online = Online::new(Nondeterministic(Die));
    let roll = online.invoke(ProcessId(0), true).expect("process is idle");
    let look = online.invoke(ProcessId(1), false).expect("process is idle");
    assert!(online.ok(look, 4).expect("operation is open").holds());
    let standing = online.ok(roll, 5).expect("operation is open");
    let reason = UnknownReason::OutputDecides;
    assert_eq!(*standing, OnlineVerdict::Unknown { key: (), reason });
}

#[test]
fn busy_process_and_closed_operation_are_rejected() {
    let mut online = Online::new(Register::new(Value::Int(0)));
    let id = write(&mut online, 3, 1);
    let rejected = online.invoke(ProcessId(3), RegisterInput::read());
    let rejected = rejected.expect_err("busy");
    assert_eq!(rejected.value, RegisterInput::read());
    let busy = Error::ProcessBusy { line: 2, process: ProcessId(3), opened_line: 1 };
    assert_eq!(rejected.error, busy);

    assert!(online.info(id).expect("operation is open").holds());
    let not_open = Error::NotOpen { operation: id };
    assert_eq!(online.fail(id).expect_err("closed"), not_open);
    let rejected = online.ok(id, RegisterOutput::Done).expect_err("closed");
    assert_eq!((rejected.error, rejected.value), (not_open, RegisterOutput::Done));
    assert_eq!(online.events_count(), 2, "rejected calls must not count as events");
}

#[test]
fn invalid_events_are_rejected_with_their_number() {
    let event = |process, kind, function, value: i64| Event {
        process: ProcessId(process),
        kind,
        function,
        key: None,
        value: value.into(),
        error: None,
        time_ns: None,
    };
    let mut online = Online::new(CasRegister::new(Value::Int(0)));
    let call = event(0, EventKind::Invoke, Function::Write, 1);
    assert!(online.event(&call).expect("process is idle").holds());

    let process = ProcessId(0);
    let (line, opened_line) = (2, 1);
    let busy = Error::ProcessBusy { line, process, opened_line };
    assert_eq!(online.event(&call).expect_err("busy"), busy);

    let other = event(0, EventKind::Ok, Function::Read, 1);
    let differs = Error::PairDiffers { line, opened_line };
    assert_eq!(online.event(&other).expect_err("another function"), differs);

    let unmatched = event(5, EventKind::Ok, Function::Read, 1);
    let never = Error::NeverInvoked { line, process: ProcessId(5) };
    assert_eq!(online.event(&unmatched).expect_err("never called"), never);

    let unknown = event(1, EventKind::Invoke, Function::Push, 1);
    let result = online.event(&unknown).expect_err("no register can push");
    assert!(matches!(result, Error::Notation { line: 2, .. }), "{result}");

    let ok = event(0, EventKind::Ok, Function::Write, 1);
    assert!(online.event(&ok).expect("operation is open").holds());

    // The CAS reports a mismatch, although the register holds the expected value.
    let mut cas = event(1, EventKind::Invoke, Function::Cas, 0);
    cas.value = Value::list([1.into(), 2.into()]);
    assert!(online.event(&cas).expect("process is idle").holds());
    cas.kind = EventKind::Fail;
    cas.error = Some(Value::map([("mismatch".into(), true.into())]));
    let standing = online.event(&cas).expect("operation is open");
    assert!(matches!(standing, OnlineVerdict::Violated { events: 4, .. }));
}
