//! Tests of `History` and `HistoryKeys`: untyped events give the same results as typed operations.

use consistency::history::generate::{self, Settings};
use consistency::history::{
    Event, EventKind, Function, Operation, OperationId, ProcessId, Recorder,
};
use consistency::linearizable::{Checked, Method, check_linearizable_in_full, replay};
use consistency::model::{KeyValue, KvInput, KvOutput, Notation, Object, Shape};
use consistency::{Error, Format, History, Limits, Value, Verdict, parse};
use testkit::Random;

/// Checks the history as events and as typed operations, and returns the common result.
fn check_both(object: &Object, history: &History) -> Checked<Option<Value>> {
    let operations = history.operations(object).expect("the notation of the object");
    let expected =
        check_linearizable_in_full(object, &operations, &Limits::default(), &mut || true);
    let keys = object.split(history).expect("the same notation");
    let check = |index| keys.check(index, &Limits::default(), &mut || true);
    let checked = Checked::combine((0..keys.len()).map(check));
    assert_eq!(checked, expected);

    let lines = |position| history.line(position);
    let report = consistency::report::Report::linearizable(
        "",
        object,
        &operations,
        &expected.verdict,
        &lines,
    );
    let ours = keys.report("", &checked.verdict);
    assert_eq!((ours.explain(), ours.html()), (report.explain(), report.html()));

    if let Verdict::Holds(order) = &checked.verdict {
        assert_eq!(keys.replay(order), Ok(()));
        assert_eq!(replay(object, &operations, order), Ok(()));

        let mut fewer = order.clone();
        let missing = fewer.orders[0].1.pop();
        if let Some(operation) = missing {
            let result = keys.replay(&fewer);
            assert!(matches!(result, Err(Error::WitnessMisses { .. })), "{operation}: {result:?}");
        }
    }
    checked
}

/// A store of three keys, in which one read in 40 is stale.
fn random_store(seed: u64) -> History {
    let mut random = Random::new(seed);
    let mut below = |end| random.below(end);
    let mut recorder: Recorder<KvInput, KvOutput> = Recorder::new();
    let mut values = [const { Vec::new() }; 3];
    for time in 0..40 {
        let key = below(3) as usize;
        let name = ["x", "y", "z"][key];
        let process = ProcessId(below(4));
        let value = time as i64;
        if below(2) == 0 {
            let put = recorder.invoke(process, KvInput::put(name, value), time);
            let Ok(put) = put else { continue };
            values[key].push(value);
            if below(10) > 0 {
                recorder.ok(put, KvOutput::Done, time).expect("operation is open");
            }
        } else if let Ok(get) = recorder.invoke(process, KvInput::get(name), time) {
            let back = usize::from(below(40) == 0);
            let seen = values[key].iter().rev().nth(back).copied();
            let seen = KvOutput::Value(seen.map_or(Value::Nil, Value::from));
            recorder.ok(get, seen, time).expect("operation is open");
        }
    }

    let model = KeyValue::new(Value::Nil);
    History::from_operations(&model, &recorder.finish()).expect("each process has one open call")
}

#[test]
fn history_keys_match_typed_operations() {
    let object = Object::named("kv", Value::Nil).expect("a model");
    let verdicts = (0..300).map(|seed| check_both(&object, &random_store(seed)).verdict);
    let holding = verdicts.filter(Verdict::holds).count();
    assert!((50..250).contains(&holding), "{holding} of 300 hold");
}

#[test]
fn large_object_is_checked_without_conversion() {
    fn history_of<M: Notation>(
        model: &M,
        operations: &[Operation<M::Input, M::Output>],
    ) -> History {
        History::from_operations(model, operations).expect("a history")
    }

    let settings = Settings { operations: 140_000, ..Settings::default() };
    let nil = || Value::Nil;
    let (register, queue) =
        (consistency::model::Register::new(nil()), consistency::model::FifoQueue);
    for (faults, holds) in [(0, true), (20, false)] {
        let settings = Settings { faults, ..settings };
        let histories = [
            ("register", Shape::Register, history_of(&register, &generate::register(&settings))),
            ("queue", Shape::Queue, history_of(&queue, &generate::queue(&settings))),
        ];
        for (name, shape, history) in histories {
            let object = Object::named(name, Value::Nil).expect("a model");
            let checked = check_both(&object, &history);
            assert_eq!(checked.verdict.holds(), holds, "{name}");
            assert_eq!(checked.methods, [(None, Method::Fast(shape))]);
        }
    }
}

#[test]
fn split_reports_same_notation_error() {
    let text =
        b"{:process 0, :type :invoke, :f :write, :value 1}\n{:process 1, :type :invoke, :f :pop}";
    let history = parse(text, Format::JepsenEdn).expect("a history");
    let object = Object::named("register", Value::Nil).expect("a model");
    let result = object.split(&history).map(|keys| keys.len());
    assert_eq!(result, history.operations(&object).map(|all| all.len()));
    assert!(matches!(result, Err(Error::Notation { line: 2, .. })), "{result:?}");
}

/// Uses boundary values for every field, and events that omit the optional fields.
#[test]
fn history_preserves_its_events() {
    let wide = u64::from(u32::MAX);
    let processes = [0, 1, (1 << 16) - 1, 1 << 16, wide - 1, wide, wide + 1, u64::MAX];
    let functions = ["read", "drain", "a-long-name-of-a-function", "a-long-name-of-b-function"];
    let mut events = Vec::new();
    for (number, process) in processes.into_iter().enumerate() {
        let call = Event {
            process: ProcessId(process),
            kind: EventKind::Invoke,
            function: Function::from_name(functions[number % 4]),
            key: (number % 2 == 1).then(|| Value::list(["k".into(), (number as i64).into()])),
            value: Value::Nil,
            error: None,
            time_ns: [None, Some(0), Some(u64::MAX)][number % 3],
        };
        events.push(call.clone());
        let kind = [EventKind::Ok, EventKind::Fail, EventKind::Info][number % 3];
        events.push(Event {
            kind,
            value: Value::Int(i64::MAX - number as i64),
            error: (number % 4 == 2).then(|| "why".into()),
            ..call
        });
    }

    let history = History::from_events(events.clone()).expect("each call ends");
    assert_eq!(history.events(), events);
    assert_eq!(history.iter().collect::<Vec<_>>(), events);
    for number in 0..processes.len() {
        let [call, end] = [&events[2 * number], &events[2 * number + 1]];
        let id = OperationId(number);
        assert_eq!(history.events_of(id), Some((call, Some(end))));
        assert_eq!(history.call_and_end(id), Some((call.clone(), Some(end.clone()))));
    }

    fn assert_send_sync<T: Send + Sync>(_: &T) {}
    assert_send_sync(&history);
}
