//! Tests of the online checker, which must agree with the offline checker on every prefix.

mod prefixes;

use crate::common::below;
use consistency::history::{Event, EventKind, Function, OperationId, ProcessId};
use consistency::linearizable::{Online, OnlineVerdict};
use consistency::model::{
    CasRegister, FifoQueue, KeyValue, Nondeterministic, NondeterministicModel, PoolInput,
    PoolOutput, Register, RegisterInput, RegisterOutput,
};
use consistency::verdict::UnknownReason;
use consistency::{Error, Value};
use prefixes::campaign;
use quickcheck::Gen;

#[test]
fn cas_registers_agree_at_every_event() {
    campaign(&CasRegister::new(Value::Int(0)), 21, 400, 9);
}

#[test]
fn stores_of_two_keys_agree_at_every_event() {
    campaign(&KeyValue::new(Value::Nil), 22, 400, 9);
}

#[test]
fn registers_agree_at_every_event() {
    campaign(&Register::new(Value::Int(0)), 23, 600, 9);
}

#[test]
fn queues_agree_at_every_event() {
    campaign(&FifoQueue, 24, 300, 6);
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
    let mut first_acknowledged = None;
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
                first_acknowledged.get_or_insert(written);
                assert!(finish_write(&mut online, id).holds(), "{number}");
            }
        }

        if number % 701 == 700 && !timed_out.is_empty() {
            value = timed_out.remove(0);
        }
        peak = peak.max(online.configurations_count());
    }
    assert!(peak < 200, "{peak} configurations");

    // A write that timed out could still take effect, so its value would not be stale.
    let stale = read(&mut online, 77);
    let verdict = finish_read(&mut online, stale, first_acknowledged.unwrap());
    assert!(matches!(verdict, OnlineVerdict::Violated { .. }));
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
