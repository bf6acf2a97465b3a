//! `Object` gives the same verdicts as the models that it wraps.

use consistency::causal::ReadWrite;
use consistency::history::OperationId;
use consistency::linearizable::replay;
use consistency::model::{
    CasRegister, KeyValue, KvInput, KvOutput, Notation, Object, ObjectInput, ObjectOutput,
    RegisterInput,
};
use consistency::verdict::Judgement;
use consistency::{
    Error, Format, History, Limits, Model, Value, Verdict, check_all, check_linearizable,
    check_sequential, parse,
};
use quickcheck::Gen;

use crate::common::{RandomModel, random_history};

/// A process, a function, its argument and its response.
type Step = (u64, &'static str, &'static str, &'static str);

/// For each model, valid steps and a final invalid step. A key is written as `key=function`.
const CASES: [(&str, &[Step], Step); 15] = [
    ("register", &[(0, "write", "1", "1")], (1, "read", "null", "2")),
    (
        "cas-register",
        &[(0, "write", "1", "1"), (1, "cas", "[1,2]", "[1,2]")],
        (0, "read", "null", "1"),
    ),
    ("kv", &[(0, "x=put", "1", "1"), (1, "y=put", "2", "2")], (0, "x=get", "null", "2")),
    ("multi-register", &[(0, "x=write", "1", "1")], (1, "x=read", "null", "2")),
    ("set", &[(0, "add", "1", "1")], (1, "read", "null", "[2]")),
    ("queue", &[(0, "enqueue", "1", "1"), (0, "enqueue", "2", "2")], (1, "dequeue", "null", "2")),
    ("stack", &[(0, "push", "1", "1"), (0, "push", "2", "2")], (1, "pop", "null", "1")),
    (
        "priority-queue",
        &[(0, "insert", "2", "2"), (0, "insert", "1", "1")],
        (1, "take-max", "null", "1"),
    ),
    ("counter", &[(0, "add", "3", "3")], (1, "read", "null", "4")),
    (
        "mutex",
        &[
            (0, "acquire", "null", "null"),
            (1, "release", "null", "null"),
            (1, "acquire", "null", "null"),
        ],
        (0, "acquire", "null", "null"),
    ),
    ("owned-mutex", &[(0, "acquire", "null", "null")], (1, "release", "null", "null")),
    (
        "bank",
        &[(0, "transfer", r#"{"from":"a","to":"b","amount":5}"#, "null")],
        (1, "read", "null", r#"{"a":10,"b":0}"#),
    ),
    (
        "unordered-queue",
        &[(0, "enqueue", "1", "1"), (0, "enqueue", "2", "2"), (1, "dequeue", "null", "2")],
        (1, "dequeue", "null", "2"),
    ),
    (
        "unique-ids",
        &[(0, "generate", "null", "1"), (1, "generate", "null", "2")],
        (0, "generate", "null", "1"),
    ),
    (
        "map",
        &[(0, "x=put", "1", "null"), (1, "x=put", "2", "1"), (0, "x=remove", "null", "2")],
        (1, "x=put", "3", "2"),
    ),
];

fn object(name: &str) -> Object {
    let initial = match name {
        "bank" => Value::map([("a".into(), 10.into()), ("b".into(), 0.into())]),
        _ => Value::Nil,
    };
    Object::named(name, initial).expect("a model")
}

fn history<'a>(steps: impl IntoIterator<Item = &'a Step>) -> History {
    let mut text = String::new();
    for (process, function, argument, response) in steps {
        let (key, function) = function.split_once('=').unwrap_or(("", function));
        let key = if key.is_empty() { String::new() } else { format!(r#""key":"{key}","#) };
        for (kind, value) in [("invoke", argument), ("ok", response)] {
            text += &format!(
                r#"{{"process":{process},"type":"{kind}","f":"{function}",{key}"value":{value}}}"#
            );
            text += "\n";
        }
    }
    parse(text.as_bytes(), Format::JsonLines).expect("a history")
}

fn verified_verdict(object: &Object, history: &History) -> Verdict<Option<Value>> {
    let operations = history.operations(object).expect("valid notation");
    let verdict = object.check_linearizable(&operations, &Limits::default(), &mut || true);
    if let Verdict::Holds(order) = &verdict {
        assert_eq!(replay(object, &operations, order), Ok(()));
    }
    verdict
}

#[test]
fn every_named_model_detects_its_violation() {
    assert_eq!(CASES.map(|(name, ..)| name), *Object::NAMES);
    for (name, steps, wrong) in CASES {
        let object = object(name);
        assert_eq!(object.name(), name);
        assert!(verified_verdict(&object, &history(steps)).holds(), "{name}");

        let verdict = verified_verdict(&object, &history(steps.iter().chain([&wrong])));
        let Verdict::Violated(violation) = verdict else {
            panic!("{name}: {verdict:?}");
        };
        let last = OperationId(steps.len());
        assert!(violation.operations.contains(&last), "{name}: {violation:?}");
    }
}

fn core<K>(verdict: &Verdict<K>) -> Option<&[OperationId]> {
    match verdict {
        Verdict::Violated(violation) => Some(&violation.operations),
        _ => None,
    }
}

/// Compares verdicts, evidence and notation on valid and invalid random histories.
fn compare<M: ReadWrite + Notation + RandomModel>(model: &M, object: &Object) {
    let (mut g, limits) = (Gen::new(10), Limits::default());
    let mut violated = 0;
    for round in 0..400 {
        let operations = random_history(model, &mut g, 6, 8, round % 2);
        let history = History::from_operations(model, &operations).expect("no process overlaps");
        let (own, any) = (
            history.operations(model).expect("valid notation"),
            history.operations(object).expect("valid notation"),
        );
        assert_eq!(format!("{own:?}"), format!("{any:?}"));
        assert_eq!(History::from_operations(object, &any), History::from_operations(model, &own));

        let own_verdict = check_linearizable(model, &own, &limits, &mut || true);
        let any_verdict = object.check_linearizable(&any, &limits, &mut || true);
        assert_eq!(own_verdict.holds(), any_verdict.holds());
        assert_eq!(core(&own_verdict), core(&any_verdict));
        violated += usize::from(!own_verdict.holds());

        assert_eq!(
            check_sequential(model, &own, &limits, &mut || true),
            object.check_sequential(&any, &limits, &mut || true)
        );
        assert_eq!(
            check_all(model, &own, &limits, &mut || true),
            object.check_all(&any, &limits, &mut || true)
        );
    }
    assert!((20..380).contains(&violated), "{violated}");
}

#[test]
fn object_matches_wrapped_model() {
    compare(&KeyValue::new(Value::Nil), &object("kv"));
    compare(&CasRegister::new(Value::Nil), &object("cas-register"));
}

#[test]
fn causal_models_need_reads_and_writes() {
    for name in Object::NAMES {
        let object = object(name);
        let map = object.check_all(&[], &Limits::default(), &mut || true);
        let is_uncheckable = matches!(map.staleness, Some(Judgement::NotCheckable(_)));
        assert_eq!(is_uncheckable, !object.has_reads_and_writes(), "{name}");
        assert_eq!(
            object.has_reads_and_writes(),
            ["register", "cas-register", "kv", "map"].contains(name)
        );
    }
}

#[test]
fn operation_of_other_model_is_illegal() {
    let kv = object("kv");
    let get = ObjectInput::Kv(KvInput::get("x"));
    let state = kv.initial(&Some("x".into()));
    let nil = ObjectOutput::Kv(KvOutput::Value(Value::Nil));
    assert_eq!(kv.step(&state, &get, Some(&nil)), Some(state.clone()));
    let read = ObjectInput::Register(RegisterInput::read());
    assert_eq!(kv.step(&state, &read, None), None);
    assert_eq!(kv.step(&state, &get, Some(&ObjectOutput::Mutex(()))), None);
    assert_eq!(object("register").step(&state, &read, None), None);
}

#[test]
fn invalid_name_or_initial_value_is_rejected() {
    let error_of = |name, initial| Object::named(name, initial).expect_err("invalid arguments");
    let name = "list".into();
    assert_eq!(error_of("list", Value::Nil), Error::UnknownModel { name });
    let error = error_of("counter", "many".into()).to_string();
    assert_eq!(error, r#"a counter begins with an integer, not with "many""#);
    for initial in [Value::Nil, Value::map([("a".into(), "much".into())])] {
        let error = error_of("bank", initial);
        assert!(matches!(error, Error::InitialValue { model: "bank", .. }));
    }
}

#[test]
fn replay_of_keys_rejects_wrong_order() {
    let text = br#"{"process":0,"type":"invoke","f":"put","key":"x","value":3}
{"process":0,"type":"ok","f":"put","key":"x","value":3}
{"process":1,"type":"invoke","f":"get","key":"x"}
{"process":1,"type":"ok","f":"get","key":"x","value":3}
"#;
    let history = parse(text, Format::JsonLines).unwrap();
    let object = Object::named("kv", Value::Nil).unwrap();
    let keys = object.split(&history).unwrap();
    assert!(!keys.is_empty());

    let Verdict::Holds(mut witness) = keys.check(0, &Limits::default(), &mut || true).verdict
    else {
        panic!("the history is sequential");
    };
    assert!(keys.replay(&witness).is_ok());
    witness.orders[0].1.reverse();
    assert!(keys.replay(&witness).is_err());
}

#[test]
fn named_counter_starts_at_its_initial_value() {
    let text = br#"{"process":0,"type":"invoke","f":"read"}
{"process":0,"type":"ok","f":"read","value":5}
"#;
    let history = parse(text, Format::JsonLines).unwrap();
    for (initial, holds) in [(Value::from(5), true), (Value::Nil, false)] {
        let object = Object::named("counter", initial).unwrap();
        let checked = object.split(&history).unwrap().check(0, &Limits::default(), &mut || true);
        assert_eq!(checked.verdict.holds(), holds);
    }
}
