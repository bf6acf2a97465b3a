//! Tests of initial state inference: it must find every initial state that explains a history.

use std::collections::BTreeSet;

use consistency::history::{Moment, Operation, OperationId, ProcessId, Recorded, parse_recorded};
use consistency::model::{
    CasRegister, KeyValue, KvInput, KvOutput, Notation, Object, Set, SetCall, SetInput, SetOutput,
};
use consistency::transactions::{
    self, Builder, MicroOperation, Transaction, TransactionOutcome, Transactions,
};
use consistency::verdict::{Consistency, Judgement};
use consistency::{Format, History, Limits, Model, Value, Verdict, parse};
use quickcheck::Gen;

use crate::common::{RandomModel, below, is_linearizable, random_history};

/// Whether the history is linearizable from the inferred initial state or one of its alternatives.
fn holds(object: Object, history: History) -> bool {
    let (first, history) =
        object.in_use_before(history).expect("valid notation").expect("an object");
    let operations = history.operations(&first).expect("valid notation");

    let (mut open, mut tried) = (vec![first], Vec::new());
    while let Some(object) = open.pop() {
        match object.check_linearizable(&operations, &Limits::default(), &mut || true) {
            Verdict::Holds(_) => return true,
            Verdict::Violated(violation) => {
                let level = Consistency::Linearizable;
                let others = object.begun_otherwise(&history, &violation.operations, level);
                let others = others.expect("valid notation").expect("few keys");
                tried.push(object);
                open.extend(others.into_iter().filter(|it| !tried.contains(it)));
            }
            other => panic!("{other:?}"),
        }
    }
    false
}

/// Compares random histories with the definition. Returns how many hold.
fn campaign<M: RandomModel + Notation>(
    name: &str,
    with_initial: impl Fn(Value) -> M,
    initial_values: impl Fn(&[Operation<M::Input, M::Output>]) -> BTreeSet<Value>,
) -> u32 {
    let (mut g, mut count) = (Gen::from_size_and_seed(64, 21), 0);
    for round in 0..1_500 {
        let model = with_initial(Value::Int(below(&mut g, 3) as i64));
        let length = 1 + below(&mut g, 5);
        let history = random_history(&model, &mut g, length, 6, round % 3);
        let key = history.first().map(|it| model.key(&it.input));
        let of_key = history.into_iter().filter(|it| Some(model.key(&it.input)) == key);
        let history: Vec<_> = of_key.collect();

        let events = History::from_operations(&model, &history).expect("no process overlaps");
        // The conversion orders events that shared a position, so use the converted history.
        let history = events.operations(&model).expect("valid notation");

        let expected = initial_values(&history)
            .into_iter()
            .any(|value| is_linearizable(&with_initial(value), &history));
        let object = Object::named(name, Value::Nil).expect("a model");
        assert_eq!(holds(object, events), expected, "{history:#?}");
        count += u32::from(expected);
    }
    count
}

#[test]
fn register_inference_matches_brute_force() {
    let values = |_: &[_]| (0..3).map(Value::Int).chain([Value::Nil, "other".into()]).collect();
    let count = campaign("cas-register", CasRegister::new, values);
    assert!((300..1_490).contains(&count), "{count}");
}

#[test]
fn string_prefix_inference_matches_brute_force() {
    let initial_values = |history: &[Operation<_, KvOutput>]| {
        let mut values = BTreeSet::from([Value::Nil, "".into(), "other".into()]);
        for operation in history {
            if let KvInput::Cas { expected, .. } = &operation.input {
                values.insert(expected.clone());
            }
            if let Some(KvOutput::Value(Value::Text(text))) = operation.completion.output() {
                values.extend((0..=text.len()).map(|end| Value::from(&text[..end])));
            }
        }
        values
    };
    let texts = |value| match value {
        Value::Int(number) => KeyValue::new(["", "a", "ab"][number as usize].into()),
        text => KeyValue::new(text),
    };
    let count = campaign("kv", texts, initial_values);
    assert!((300..1_490).contains(&count), "{count}");
}

impl RandomModel for Set {
    fn input(&self, g: &mut Gen) -> SetInput {
        let element = below(g, 3) as i64;
        match below(g, 6) {
            0 | 1 => SetInput::add(element),
            2 => SetInput::remove(element),
            3 => SetInput::contains(element),
            _ => SetInput::read(),
        }
    }

    fn correct_output(&self, state: &Self::State, input: &SetInput) -> SetOutput {
        let values = SetOutput::Values(state.iter().cloned().collect());
        [values, SetOutput::Done, SetOutput::Truth(true), SetOutput::Truth(false)]
            .into_iter()
            .find(|output| self.step(state, input, Some(output)).is_some())
            .expect("some output is legal")
    }

    fn arbitrary_output(&self, g: &mut Gen, input: &SetInput) -> SetOutput {
        match input.call {
            SetCall::Read => {
                let elements = (0..3).filter(|_| below(g, 2) == 0).map(Value::Int);
                SetOutput::Values(elements.collect())
            }
            _ => SetOutput::Truth(below(g, 2) == 0),
        }
    }
}

/// The first operations are dropped from the history, so they become its unknown initial state.
#[test]
fn prepopulated_set_has_no_false_violation() {
    let (mut g, mut violated) = (Gen::from_size_and_seed(64, 22), 0);
    for round in 0..3_000 {
        let mut history = random_history(&Set, &mut g, 8, 8, 0);
        let start = history[3].call.position;
        let is_before = |it: &Operation<_, _>| it.call.position < start;
        let is_quiet =
            history.iter().filter(|it| is_before(it)).all(|it| it.return_position() < start);
        if !is_quiet {
            continue;
        }
        history.retain(|it| !is_before(it));

        if round % 2 == 0 {
            let index = below(&mut g, history.len() as u64) as usize;
            let wrong = Set.arbitrary_output(&mut g, &history[index].input);
            if let consistency::history::Completion::Ok { output, .. } =
                &mut history[index].completion
            {
                *output = wrong;
            }
        }

        let events = History::from_operations(&Set, &history).expect("no process overlaps");
        let holds = holds(Object::Set(Set), events);
        assert!(holds || round % 2 == 0, "{history:#?}");
        violated += u32::from(!holds);
    }
    assert!(violated > 5, "{violated}");
}

/// A second run of a test against the same server inserts the same values again.
#[test]
fn queue_may_hold_values_of_previous_run() {
    let operation = |(process, function, call, response): &(u64, &str, &str, &str)| {
        ["invoke", "ok"].map(|kind| {
            let value = if kind == "ok" { response } else { call };
            format!("{{:process {process}, :type :{kind}, :f :{function}, :value {value}}}")
        })
    };
    let queue_holds = |operations: &[(u64, &str, &str, &str)]| {
        let text: String = operations.iter().flat_map(operation).collect();
        let history = parse(text.as_bytes(), Format::JepsenEdn).expect("a history");
        holds(Object::named("queue", Value::Nil).expect("a model"), history)
    };

    let again = [
        (0, "enqueue", "1", "1"),
        (1, "dequeue", "nil", "2"),
        (0, "enqueue", "2", "2"),
        (1, "dequeue", "nil", "1"),
        (1, "dequeue", "nil", "2"),
    ];
    assert!(queue_holds(&again));
    assert!(!queue_holds(&[&again[..], &[(1, "dequeue", "nil", "2")]].concat()), "delivered twice");
}

/// A second run also rewrites the values of registers and lists.
#[test]
fn transactions_may_rewrite_initial_values() {
    let transaction = |(call, response): &(&str, &str)| {
        ["invoke", "ok"].map(|kind| {
            let steps = if kind == "ok" { response } else { call };
            format!("{{:process 0, :type :{kind}, :f :txn, :value [{steps}]}}")
        })
    };
    let holds = |steps: &[(&str, &str)]| {
        let text: String = steps.iter().flat_map(transaction).collect();
        let recorded = parse_recorded(text.as_bytes(), Format::JepsenEdn).expect("a history");
        let Recorded::Transactions(history) = recorded else { panic!("{text}") };
        let (history, level) = (history.with_initial_unknown(), Consistency::StrictSerializable);
        transactions::check(&history, level, &Limits::default(), &mut || true).holds()
    };

    let row = [("[:r 1 nil]", "[:r 1 5]"), ("[:w 1 5]", "[:w 1 5]"), ("[:r 1 nil]", "[:r 1 5]")];
    assert!(holds(&row));
    assert!(!holds(&[&row[..], &[("[:w 1 6]", "[:w 1 6]"), ("[:r 1 nil]", "[:r 1 5]")]].concat()));

    let list = [
        ("[:r 2 nil]", "[:r 2 [1 2]]"),
        ("[:append 2 1]", "[:append 2 1]"),
        ("[:r 2 nil]", "[:r 2 [1 2 1]]"),
    ];
    assert!(holds(&list));
    assert!(!holds(&[&list[..], &[("[:r 2 nil]", "[:r 2 [1 2]]")]].concat()));
}

/// Checks a history with unknown initial values. Each event has a process, a type and steps.
fn check_in_use(level: Consistency, events: &[(u8, &str, &str)]) -> Judgement<Vec<OperationId>> {
    let lines = events.iter().map(|(process, kind, steps)| {
        format!("{{:process {process}, :type :{kind}, :f :txn, :value [{steps}]}}")
    });
    let text: String = lines.collect();
    let recorded = parse_recorded(text.as_bytes(), Format::JepsenEdn).expect("a history");
    let Recorded::Transactions(history) = recorded else { panic!("{text}") };
    transactions::check(&history.with_initial_unknown(), level, &Limits::default(), &mut || true)
}

#[test]
fn initial_list_may_begin_with_an_element_that_is_appended_again() {
    let mut events = vec![
        (0, "invoke", "[:append 1 1]"),
        (1, "invoke", "[:r 1 nil]"),
        (1, "ok", "[:r 1 [1 3]]"),
        (0, "ok", "[:append 1 1]"),
    ];
    assert!(check_in_use(Consistency::StrictSerializable, &events).holds());

    // This read shows that the list did not begin with the 3.
    events.splice(1..1, [(1, "invoke", "[:r 1 nil]"), (1, "ok", "[:r 1 [1]]")]);
    assert!(check_in_use(Consistency::StrictSerializable, &events).anomaly().is_some());
}

#[test]
fn early_list_read_may_show_a_later_append_without_real_time() {
    let shorter_read = [
        (0, "invoke", "[:r 1 nil]"),
        (0, "ok", "[:r 1 [3]]"),
        (0, "invoke", "[:r 1 nil]"),
        (0, "ok", "[:r 1 [3 1]]"),
        (1, "invoke", "[:append 1 1]"),
        (1, "ok", "[:append 1 1]"),
    ];
    let apparent_write_skew = [
        (0, "invoke", "[:w 0 1] [:r 1 nil]"),
        (0, "ok", "[:w 0 1] [:r 1 [3 1]]"),
        (1, "invoke", "[:r 0 nil] [:append 1 1]"),
        (1, "ok", "[:r 0 nil] [:append 1 1]"),
    ];
    for events in [&shorter_read[..], &apparent_write_skew] {
        assert_eq!(check_in_use(Consistency::Serializable, events).anomaly(), None);
        assert!(check_in_use(Consistency::StrictSerializable, events).anomaly().is_some());
    }
}

/// A few transactions of two clients on two keys: a register, and a register or list. Each value is
/// written at most once, but may also be an initial value.
fn random_rows(g: &mut Gen, has_list: bool) -> Transactions {
    let (mut builder, mut open) = (Builder::new(), [None; 2]);
    let mut unwritten: Vec<(i64, i64)> =
        [0, 1].iter().flat_map(|key| (1..4).map(|value| (*key, value))).collect();
    for position in 0..10 {
        let client = below(g, 2) as usize;
        let at = Moment { position, time_ns: None };
        let Some(id) = open[client].take() else {
            open[client] = Some(builder.invoke(ProcessId(client as u64), at));
            continue;
        };

        let mut steps: Vec<MicroOperation> = (0..=below(g, 2))
            .map(|_| {
                let number = below(g, 2) as i64;
                let (key, is_list) = (Value::from(number), has_list && number == 1);
                let [one, other] = [0; 2].map(|_| Value::from(1 + below(g, 3) as i64));
                if is_list {
                    let values = [vec![], vec![one.clone()], vec![one, other]];
                    let values = values[below(g, 3) as usize].clone();
                    let read = MicroOperation::ReadList { key, values: Some(values) };
                    return unwritten_of(g, &mut unwritten, number).map_or(read, |value| {
                        MicroOperation::Append { key: number.into(), value }
                    });
                }
                let value = if below(g, 4) == 0 { Value::Nil } else { one };
                let read = MicroOperation::Read { key, value: Some(value) };
                unwritten_of(g, &mut unwritten, number)
                    .map_or(read, |value| MicroOperation::Write { key: number.into(), value })
            })
            .collect();

        let outcome = if below(g, 4) == 0 {
            TransactionOutcome::Aborted
        } else {
            TransactionOutcome::Committed
        };
        if outcome == TransactionOutcome::Aborted {
            // An aborted transaction has no read results.
            steps.retain(|step| {
                matches!(step, MicroOperation::Write { .. } | MicroOperation::Append { .. })
            });
        }
        builder.complete(id, outcome, Some(at), steps).expect("an open transaction");
    }
    builder.finish()
}

/// With probability 1/2, takes a value that has not yet been written to this key.
fn unwritten_of(g: &mut Gen, unwritten: &mut Vec<(i64, i64)>, key: i64) -> Option<Value> {
    let index = unwritten.iter().position(|(of, _)| *of == key).filter(|_| below(g, 2) == 0)?;
    Some(unwritten.remove(index).1.into())
}

/// Whether some serial order of all transactions explains every read.
fn is_serial(
    history: &[Transaction],
    level: Consistency,
    done: &[usize],
    rows: &[Value; 2],
) -> bool {
    let left: Vec<usize> = (0..history.len()).filter(|it| !done.contains(it)).collect();
    left.is_empty()
        || left.iter().any(|index| {
            let next = &history[*index];
            let is_before = |other: &Transaction| match level {
                Consistency::StrictSerializable => {
                    other.end.map(|end| end.position) < Some(next.call.position)
                }
                Consistency::StrongSessionSerializable => {
                    other.process == next.process && other.call.position < next.call.position
                }
                _ => false,
            };

            let mut rows = rows.clone();
            left.iter().all(|it| it == index || !is_before(&history[*it]))
                && next.steps.iter().all(|step| explains(&mut rows, step))
                && is_serial(history, level, &[done, &[*index]].concat(), &rows)
        })
}

fn explains(rows: &mut [Value; 2], step: &MicroOperation) -> bool {
    let (MicroOperation::Write { key, .. }
    | MicroOperation::Append { key, .. }
    | MicroOperation::Read { key, .. }
    | MicroOperation::ReadList { key, .. }) = step;
    let row = &mut rows[usize::from(*key == Value::from(1_i64))];
    let list = match &*row {
        Value::List(values) => values.to_vec(),
        _ => Vec::new(),
    };

    match step {
        MicroOperation::Write { value, .. } => *row = value.clone(),
        MicroOperation::Append { value, .. } => {
            *row = Value::list(list.into_iter().chain([value.clone()]));
        }
        MicroOperation::Read { value, .. } => return value.as_ref() == Some(&*row),
        MicroOperation::ReadList { values, .. } => return values.as_ref() == Some(&list),
    }
    true
}

/// Compares random histories with the definition. Returns how many were violated, held, or
/// undecided.
fn transactions_campaign(rounds: u32, seed: u64) -> [u32; 3] {
    let levels = [
        Consistency::StrictSerializable,
        Consistency::StrongSessionSerializable,
        Consistency::Serializable,
        Consistency::ReadCommitted,
    ];
    let (mut g, mut counts) = (Gen::from_size_and_seed(64, seed), [0; 3]);
    let values = || (1_i64..4).map(Value::from);
    let pairs = values().flat_map(|one| values().map(move |other| vec![one.clone(), other]));
    let lists = values().map(|value| vec![value]).chain(pairs).map(Value::list);
    let lists: Vec<Value> = lists.collect();

    for round in 0..rounds {
        let has_list = round % 2 == 0;
        let history = random_rows(&mut g, has_list);
        let unknown_initial = history.clone().with_initial_unknown();
        let all = (0..history.len()).filter_map(|id| history.get(OperationId(id)));
        let committed = all.filter(|it| it.outcome == TransactionOutcome::Committed);
        let committed: Vec<Transaction> = committed.collect();

        let firsts = || values().chain([Value::Nil]);
        let seconds = || -> Vec<Value> {
            let nothing = [Value::Nil];
            if has_list {
                lists.iter().cloned().chain(nothing).collect()
            } else {
                firsts().collect()
            }
        };

        for level in levels {
            let mut initial_values =
                firsts().flat_map(|one| seconds().into_iter().map(move |it| [one.clone(), it]));
            let mut is_explained =
                || initial_values.any(|rows| is_serial(&committed, level, &[], &rows));
            match transactions::check(&unknown_initial, level, &Limits::default(), &mut || true) {
                Judgement::Violated(anomaly) => {
                    assert!(!is_explained(), "{level}: {anomaly:?} of {committed:#?}");
                    counts[0] += 1;
                }
                Judgement::Holds(_) => {
                    // Read committed needs no serial order, and a list may lose its initial prefix.
                    let is_weak = level == Consistency::ReadCommitted || has_list;
                    assert!(is_weak || is_explained(), "{level} holds: {committed:#?}");
                    counts[1] += 1;
                }
                _ => counts[2] += 1,
            }
        }
    }
    counts
}

#[test]
fn transaction_inference_matches_brute_force() {
    let counts = transactions_campaign(300, 23);
    assert!(counts.iter().all(|count| *count > 20), "{counts:?}");
}

#[test]
#[ignore = "takes a minute; some mistakes show in one history of 10,000"]
fn transaction_inference_matches_brute_force_on_many_histories() {
    let counts = transactions_campaign(150_000, 23);
    assert!(counts.iter().all(|count| *count > 10_000), "{counts:?}");
}
