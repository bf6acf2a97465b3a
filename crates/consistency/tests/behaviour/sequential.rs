//! Tests of the sequential consistency checker: comparisons with brute force, and known pitfalls.

mod definition;
mod distinct;

use consistency::history::generate::{self, Settings};
use consistency::history::{Completion, Moment, Operation, OperationId, ProcessId, Recorder};
use consistency::linearizable::replay_sequential;
use consistency::model::{KeyValue, KvInput, KvOutput, Register, RegisterInput, RegisterOutput};
use consistency::verdict::{Judgement, NotCheckable, Reason, UnknownReason};
use consistency::{Error, Limits, Value, check_linearizable, check_sequential};

use crate::common::is_linearizable;
use definition::{check, compare_with_oracle};

type Kv = Operation<KvInput, KvOutput>;

fn at(position: u64) -> Moment {
    Moment { position, time_ns: None }
}

/// An operation that is called at position `2 × number` and returns at the next position.
fn kv(process: u64, number: u64, input: KvInput, output: Option<KvOutput>) -> Kv {
    Operation {
        process: ProcessId(process),
        call: at(2 * number),
        input,
        completion: match output {
            Some(output) => Completion::Ok { at: at(2 * number + 1), output },
            None => Completion::Info { at: None },
        },
    }
}

/// Enumerates reads of three values, writes of two, and an indeterminate write, on two keys and up
/// to three processes.
#[test]
fn three_operation_histories_match_brute_force() {
    let mut kinds = Vec::new();
    for key in ["x", "y"] {
        for value in [Value::Nil, 1.into(), 2.into()] {
            kinds.push((KvInput::get(key), Some(KvOutput::Value(value))));
        }
        for value in [1, 2] {
            kinds.push((KvInput::put(key, value), Some(KvOutput::Done)));
        }
        kinds.push((KvInput::put(key, 1), None));
    }

    let model = KeyValue::new(Value::Nil);
    let (mut held, mut linearizable, mut all) = (0, 0, 0);
    for processes in [[0, 0, 0], [0, 0, 1], [0, 1, 0], [0, 1, 1], [0, 1, 2]] {
        for pick in 0..kinds.len().pow(3) {
            let picks =
                [pick % kinds.len(), pick / kinds.len() % kinds.len(), pick / kinds.len().pow(2)];
            let history: Vec<Kv> = (0..3)
                .map(|index| {
                    let (input, output) = kinds[picks[index]].clone();
                    kv(processes[index], index as u64, input, output)
                })
                .collect();

            let holds = compare_with_oracle(&model, &history);
            let is_linearizable = is_linearizable(&model, &history);
            assert!(holds || !is_linearizable);
            held += u64::from(holds);
            linearizable += u64::from(is_linearizable);
            all += 1;
        }
    }

    assert_eq!(all, 8_640);
    assert!(held > linearizable && linearizable > 1_000, "{held} {linearizable}");
}

fn recorded(steps: &[(u64, KvInput, KvOutput)]) -> Vec<Kv> {
    let kv = |(number, (process, input, output)): (u64, &(u64, KvInput, KvOutput))| {
        kv(*process, number, input.clone(), Some(output.clone()))
    };
    (0..).zip(steps).map(kv).collect()
}

fn put(process: u64, key: &str, value: i64) -> (u64, KvInput, KvOutput) {
    (process, KvInput::put(key, value), KvOutput::Done)
}

fn get(process: u64, key: &str, value: impl Into<Value>) -> (u64, KvInput, KvOutput) {
    (process, KvInput::get(key), KvOutput::Value(value.into()))
}

/// Store buffering (Dekker): each process writes one flag and reads the other as unset.
fn store_buffering() -> Vec<Kv> {
    recorded(&[put(0, "x", 1), get(0, "y", Value::Nil), put(1, "y", 1), get(1, "x", Value::Nil)])
}

// Sequential consistency is not local, so a history must not be split by key (Herlihy and Wing
// 1990, section 3.3).
#[test]
fn store_buffering_violates_only_across_keys() {
    let model = KeyValue::new(Value::Nil);
    let history = store_buffering();
    for key in ["x", "y"] {
        let part: Vec<Kv> =
            history.iter().filter(|it| it.input.key() == &key.into()).cloned().collect();
        assert!(compare_with_oracle(&model, &part), "{key}");
    }

    assert!(!compare_with_oracle(&model, &history));
    let judgement = check(&model, &history);
    let anomaly = judgement.anomaly().expect("violated");
    assert_eq!(anomaly.operations.len(), 4);
    let sessions = anomaly.edges.iter().filter(|it| it.reason == Reason::Session);
    assert_eq!(sessions.count(), 2);
}

// Independent reads of independent writes: two readers see two writes in two orders.
#[test]
fn readers_must_agree_on_write_order() {
    let model = KeyValue::new(Value::Nil);
    let history = recorded(&[
        put(0, "x", 1),
        put(1, "y", 1),
        get(2, "x", 1),
        get(2, "y", Value::Nil),
        get(3, "y", 1),
        get(3, "x", Value::Nil),
    ]);
    assert!(!compare_with_oracle(&model, &history));
    assert!(compare_with_oracle(&model, &history[..5]));
}

#[test]
fn stale_read_holds_unless_non_monotonic() {
    let model = KeyValue::new(Value::Nil);
    let stale = [put(0, "x", 1), put(0, "x", 2), get(1, "x", 1)];
    assert!(compare_with_oracle(&model, &recorded(&stale)));
    let mut back = stale.to_vec();
    back.insert(2, get(1, "x", 2));
    assert!(!compare_with_oracle(&model, &recorded(&back)));
}

#[test]
fn read_may_see_later_write_of_other_process() {
    let model = KeyValue::new(Value::Nil);
    assert!(compare_with_oracle(&model, &recorded(&[get(1, "x", 1), put(0, "x", 1)])));
    assert!(!compare_with_oracle(&model, &recorded(&[get(0, "x", 1), put(0, "x", 1)])));
}

#[test]
fn timed_out_write_follows_earlier_operations() {
    let model = KeyValue::new(Value::Nil);
    let timed_out = |number| kv(0, number, KvInput::put("x", 1), None);
    let mut history = recorded(&[get(0, "x", 1)]);
    history.push(timed_out(1));
    assert!(!compare_with_oracle(&model, &history), "the write cannot precede its process's read");

    // The process ID is reused after the timeout, while the write is still pending.
    let mut history = recorded(&[put(0, "x", 7), put(0, "x", 2), get(1, "x", 2), get(1, "x", 1)]);
    history.insert(1, timed_out(1));
    assert!(compare_with_oracle(&model, &history), "the write may take effect late");
    history.push(kv(1, 9, KvInput::get("x"), Some(KvOutput::Value(7.into()))));
    assert!(!compare_with_oracle(&model, &history), "7 was overwritten");
}

#[test]
fn overlapping_process_is_not_checkable() {
    let mut history = recorded(&[put(0, "x", 1), put(0, "x", 2)]);
    history[0].completion = Completion::Ok { at: at(3), output: KvOutput::Done };
    let judgement = check(&KeyValue::new(Value::Nil), &history);
    let reason = NotCheckable::ProcessOverlaps { process: ProcessId(0), operation: OperationId(1) };
    assert_eq!(judgement, Judgement::NotCheckable(reason));
}

#[test]
fn deadline_and_memory_limit_give_unknown() {
    let model = KeyValue::new(Value::Nil);
    let history = store_buffering();
    let interrupted = check_sequential(&model, &history, &Limits::default(), &mut || false);
    assert_eq!(interrupted, Judgement::Unknown(UnknownReason::Interrupted));

    let mut polls = 0;
    let limits = Limits { steps_per_question: 2, ..Limits::default() };
    let late = check_sequential(&model, &history, &limits, &mut || {
        polls += 1;
        polls < 4
    });
    assert_eq!(late, Judgement::Unknown(UnknownReason::Interrupted));

    for limits in [
        Limits { entries_max: 0, ..Limits::default() },
        Limits { bytes_max: 100, ..Limits::default() },
    ] {
        let full = check_sequential(&model, &history, &limits, &mut || true);
        assert_eq!(full, Judgement::Unknown(UnknownReason::MemoryBound));
    }
}

#[test]
fn replay_rejects_invalid_witnesses() {
    let model = KeyValue::new(Value::Nil);
    let mut history = recorded(&[put(0, "x", 1), put(0, "y", 1), get(1, "x", 1)]);
    history.push(kv(0, 3, KvInput::put("x", 5), None));
    history.push(Operation {
        completion: Completion::Fail { at: at(9) },
        ..kv(2, 4, KvInput::put("x", 6), None)
    });
    let replay = |order: &[usize]| {
        let order: Vec<_> = order.iter().copied().map(OperationId).collect();
        replay_sequential(&model, &history, &order)
    };

    let operation = OperationId;
    assert_eq!(replay(&[0, 2, 1]), Ok(()));
    assert_eq!(replay(&[0, 2, 1, 3]), Ok(()));

    let error_of = |order: &[usize]| replay(order).expect_err("a wrong witness");
    assert_eq!(error_of(&[0, 9]), Error::WitnessStranger { operation: operation(9) });
    assert_eq!(error_of(&[0, 0]), Error::WitnessRepeats { operation: operation(0) });
    assert_eq!(error_of(&[0, 4]), Error::WitnessFailed { operation: operation(4) });
    assert_eq!(error_of(&[1]), Error::WitnessProcessOrder { operation: operation(1) });
    assert_eq!(error_of(&[0, 3]), Error::WitnessProcessOrder { operation: operation(3) });
    assert_eq!(error_of(&[2]), Error::WitnessIllegal { operation: operation(2) });
    assert_eq!(error_of(&[0, 2]), Error::WitnessMisses { operation: operation(1) });
}

/// One process writes, and the others read a value that is refreshed every tenth write. The history
/// is sequentially consistent but not linearizable.
#[test]
fn long_stale_histories_are_decided() {
    let (clients, rounds) = (5, 2_000);
    let mut recorder = Recorder::new();
    let mut value = Value::Int(0);
    for number in 0..rounds {
        let writer = ProcessId(0);
        let write =
            recorder.invoke(writer, RegisterInput::write(number), 0).expect("process is idle");
        recorder.ok(write, RegisterOutput::Done, 0).expect("operation is open");
        if number % 10 == 3 {
            value = number.into();
        }
        for client in 1..clients {
            let reader = ProcessId(client);
            let read = recorder.invoke(reader, RegisterInput::read(), 0).expect("process is idle");
            recorder.ok(read, RegisterOutput::Value(value.clone()), 0).expect("operation is open");
        }
    }

    let (model, history) = (Register::new(Value::Int(0)), recorder.finish());
    let limits = Limits { bytes_max: 32 << 20, ..Limits::default() };
    assert!(!check_linearizable(&model, &history[..100], &limits, &mut || true).holds());
    let judgement = check_sequential(&model, &history, &limits, &mut || true);
    let Judgement::Holds(order) = judgement else {
        panic!("{judgement:?}");
    };
    assert_eq!(replay_sequential(&model, &history, &order), Ok(()));
}

#[test]
fn long_history_does_not_overflow_stack() {
    let mut recorder = Recorder::new();
    for number in 0..100_000 {
        let process = ProcessId(number % 7);
        let write = recorder
            .invoke(process, KvInput::put((number % 11) as i64, number as i64), 0)
            .expect("process is idle");
        recorder.ok(write, KvOutput::Done, 0).expect("operation is open");
    }
    let (model, history) = (KeyValue::new(Value::Nil), recorder.finish());
    let limits = Limits::default();
    assert!(check_sequential(&model, &history, &limits, &mut || true).holds());
}

#[test]
fn distinct_values_agree_with_the_definition() {
    distinct::agree_with_the_definition(1_000);
}

#[test]
fn distinct_values_agree_with_the_general_search() {
    distinct::agree_with_the_general_search(300);
}

#[test]
fn stale_reads_need_little_memory() {
    let (model, limits) =
        (KeyValue::new(Value::Nil), Limits { entries_max: 1_000, ..Limits::default() });
    let settings =
        Settings { operations: 2_000, clients: 10, unknown_per_mille: 20, ..Settings::default() };
    let history = generate::stale_store(&settings, 3, 3);
    let Judgement::Holds(order) = check_sequential(&model, &history, &limits, &mut || true) else {
        panic!("the history should hold");
    };
    assert_eq!(replay_sequential(&model, &history, &order), Ok(()));

    let history =
        generate::stale_store(&Settings { faults: 1, faults_from: 1_800, ..settings }, 3, 3);
    let judgement = check_sequential(&model, &history, &limits, &mut || true);
    assert!(
        judgement.anomaly().is_some_and(|it| it.is_minimal && it.operations.len() < 20),
        "{judgement:?}"
    );
}

#[test]
fn duplicate_value_may_come_from_either_write() {
    let model = KeyValue::new(Value::Int(0));
    // The first two make the history not linearizable.
    let stale = [put(2, "y", 1), get(3, "y", 0)];
    let initial = [get(0, "x", 0), put(0, "x", 1), put(0, "x", 0), get(0, "x", 0)];
    let twice = [put(0, "x", 1), get(0, "x", 1), put(0, "x", 2), put(0, "x", 1), get(0, "x", 1)];
    for steps in [&initial[..], &twice] {
        assert!(compare_with_oracle(&model, &recorded(&[&stale, steps].concat())));
    }
}

#[test]
fn ambiguous_values_agree_with_general_search() {
    distinct::agree_on_ambiguous_values(600);
}

#[test]
fn ambiguous_values_need_few_steps() {
    let model = KeyValue::new(Value::Nil);
    let settings =
        Settings { operations: 2_000, clients: 10, unknown_per_mille: 10, ..Settings::default() };
    for (deletes_one_in, values) in [(500, i64::MAX), (10, i64::MAX), (10, 7)] {
        let mut history = generate::stale_store(&settings, 3, 3);
        distinct::make_ambiguous(&mut history, deletes_one_in, values);

        let mut polls = 0..20_000;
        let keep_going = &mut || polls.next().is_some();
        let judgement = check_sequential(&model, &history, &Limits::default(), keep_going);
        let Judgement::Holds(order) = judgement else {
            panic!("one delete in {deletes_one_in}, {values} values: {judgement:?}");
        };
        assert_eq!(replay_sequential(&model, &history, &order), Ok(()));
    }
}

#[test]
fn delete_does_not_hide_violation() {
    let delete = (0, KvInput::Delete { key: "z".into() }, KvOutput::Done);
    let mut steps = vec![delete, get(1, "z", Value::Nil)];
    steps.extend((0..100).map(|value| put(2 + value as u64 % 8, "z", value)));
    // Each key alone is sequentially consistent.
    steps.extend([
        put(0, "x", 1),
        get(0, "y", Value::Nil),
        put(1, "y", 1),
        get(1, "x", Value::Nil),
    ]);
    let history = recorded(&steps);

    let mut polls = 0..40_000;
    let keep_going = &mut || polls.next().is_some();
    let judgement =
        check_sequential(&KeyValue::new(Value::Nil), &history, &Limits::default(), keep_going);
    let anomaly = judgement.anomaly().expect("violated");
    assert_eq!(anomaly.operations, [102, 103, 104, 105].map(OperationId));
}
