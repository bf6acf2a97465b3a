//! Client responses: rejections, missing results, and impossible values.

use consistency::report::Report;
use consistency::{
    Error, Format, History, KeyValue, Limits, Method, Object, Shape, Value,
    check_linearizable_in_full, parse,
};

/// Each operation as `f call -> answer`, one after the other, by one process each.
fn history(operations: &[Asked<'_>]) -> Result<History, Error> {
    let events = operations.iter().enumerate().map(|(process, (function, call, answer))| {
        let event = |kind: &str, value: &str| {
            format!(
                "{{:process {process}, :type :{kind}, :f :{function}, :key :x, :value {value}}}\n"
            )
        };
        event("invoke", call) + &event("ok", answer)
    });
    parse(events.collect::<String>().as_bytes(), Format::JepsenEdn)
}

/// A function, its argument and its answer.
type Asked<'a> = (&'a str, &'a str, &'a str);

fn judge(model: &str, operations: &[Asked<'_>]) -> Result<bool, Error> {
    let initial = match model {
        "bank" => Value::map([("a".into(), 10.into()), ("b".into(), 0.into())]),
        _ => Value::Nil,
    };
    let object = Object::named(model, initial)?;
    let operations = history(operations)?.operations(&object)?;
    Ok(object.check_linearizable(&operations, &Limits::default(), &mut || true).holds())
}

// Kotlin/kotlinx.coroutines #3745: `tryLock(1): false`.
#[test]
fn an_ok_with_false_says_that_nothing_happened() {
    let move_all = "{:from :a, :to :b, :amount 10}";
    let cases: [(&str, &[Asked<'_>], &[Asked<'_>]); 5] = [
        (
            "cas-register",
            &[("write", "1", "1"), ("cas", "[1 2]", "false")],
            &[("read", "nil", "2")],
        ),
        ("kv", &[("put", "1", "1"), ("cas", "[1 2]", "false")], &[("get", "nil", "2")]),
        ("queue", &[("enqueue", "1", "false")], &[("dequeue", "nil", "1")]),
        ("bank", &[("transfer", move_all, "false")], &[("read", "nil", "{:a 0, :b 10}")]),
        (
            "mutex",
            &[("acquire", "nil", "true"), ("acquire", "nil", "false")],
            &[("release", "nil", "true"), ("release", "nil", "true")],
        ),
    ];
    for (model, refused, seen_all_the_same) in cases {
        assert_eq!(judge(model, refused), Ok(true), "{model}");
        let both = [refused, seen_all_the_same].concat();
        assert_eq!(judge(model, &both), Ok(false), "{model}: it refused, and did it all the same");
    }
}

#[test]
fn false_is_a_value_where_one_is_read_or_stored() {
    assert_eq!(
        judge("register", &[("write", "false", "false"), ("read", "nil", "false")]),
        Ok(true)
    );
    let queue = [("enqueue", "false", "false"), ("dequeue", "nil", "false")];
    assert_eq!(judge("queue", &queue), Ok(true));
    assert_eq!(judge("set", &[("add", "1", "true"), ("add", "1", "false")]), Ok(true));
}

#[test]
fn an_answer_without_a_meaning_is_refused() {
    for (model, operation) in [
        ("register", ("write", "1", "false")),
        ("cas-register", ("cas", "[1 2]", "0")),
        ("kv", ("append", "\"a\"", "false")),
        ("counter", ("add", "1", "false")),
        ("mutex", ("acquire", "nil", "0")),
    ] {
        let refused = judge(model, &[operation]).expect_err(model);
        assert!(matches!(refused, Error::Notation { line: 2, .. }), "{model}: {refused}");
    }
    let unknown = judge("register", &[("increment", "nil", "nil")]).expect_err("no such function");
    assert!(unknown.to_string().ends_with("found increment"), "{unknown}");
}

#[test]
fn a_read_of_a_set_has_no_element_twice_and_one_of_a_bank_every_balance() {
    assert_eq!(judge("set", &[("add", "7", "7"), ("read", "nil", "[7 7]")]), Ok(false));
    assert_eq!(judge("set", &[("add", "7", "7"), ("read", "nil", "[7]")]), Ok(true));
    assert_eq!(judge("bank", &[("read", "nil", "{:a 10, :b 0}")]), Ok(true));
    assert_eq!(judge("bank", &[("read", "nil", "{:a 10, :b nil}")]), Ok(false));
}

/// The lines that the report of a violation shows first.
fn reasons(model: &str, operations: &[Asked<'_>]) -> (String, usize) {
    let object = Object::named(model, Value::Nil).expect("a model");
    let history = history(operations).expect("a history");
    let keys = object.split(&history).expect("its notation");
    let checked = keys.check(0, &Limits::default(), &mut || true);
    let report: Report = keys.report("reasons", &checked.verdict);
    (report.evidence_text(), report.evidence().len())
}

#[test]
fn a_key_that_is_only_read_and_written_is_a_register() {
    let put = |value: i64| (value.to_string(), "put");
    let values: Vec<(String, &str)> = (1..=400).map(put).collect();
    let mut operations: Vec<(&str, &str, &str)> = values
        .iter()
        .map(|(value, function)| (*function, value.as_str(), value.as_str()))
        .collect();
    operations.push(("get", "nil", "150"));
    let (text, count) = reasons("kv", &operations);
    assert!(count == 3 && text.contains("still saw 150"), "{text}");
    let model = KeyValue::new(Value::Nil);
    let typed = history(&operations).and_then(|it| it.operations(&model)).expect("a store");
    let checked =
        check_linearizable_in_full(&model, &typed[..400], &Limits::default(), &mut || true);
    assert_eq!(checked.methods, [("x".into(), Method::Fast(Shape::Register))]);
}

#[test]
fn the_two_lines_that_contradict_each_other_come_first_where_values_repeat() {
    let mut operations = Vec::new();
    for _ in 0..30 {
        operations.extend([("write", "3", "3"), ("cas", "[3 2]", "[3 2]"), ("write", "1", "1")]);
    }
    operations.push(("read", "nil", "3"));
    let (text, count) = reasons("cas-register", &operations);
    let first = text.lines().next().unwrap_or_default();
    let expected =
        "After the write in line 179 the value is 1, and the read in line 181 still saw 3.";
    assert_eq!((first.trim(), count), (expected, 3), "{text}");
}

#[test]
fn a_value_that_nobody_put_names_the_likely_cause() {
    let text = reasons("kv", &[("put", "5", "5"), ("get", "nil", "\"5\"")]).0;
    assert!(text.contains("written as a number, 5, and read as text"), "{text}");
    let text = reasons("queue", &[("enqueue", "\"7\"", "true"), ("dequeue", "nil", "7")]).0;
    assert!(text.contains("written as text, \"7\", and read as a number"), "{text}");
    let text = reasons("cas-register", &[("cas", "[nil 2]", "false"), ("read", "nil", "2")]).0;
    assert!(text.contains("Only the cas in line 1 wrote 2") && text.contains("info"), "{text}");
    let text = reasons("map", &[("put", "5", "nil"), ("put", "6", "7")]).0;
    assert!(text.contains("No operation wrote 7"), "{text}");
    // After an append, a read sees what no single operation wrote.
    let appends =
        [("append", "\"a\"", "nil"), ("append", "\"b\"", "nil"), ("get", "nil", "\"ba\"")];
    assert!(!reasons("kv", &appends).0.contains("No operation"));
}

/// The evidence text of a history in EDN on one key, and the number of its lines.
fn reasons_of(model: &str, events: &[(u8, &str, &str, &str)]) -> (String, usize) {
    let event = |(process, kind, function, value): &(u8, &str, &str, &str)| {
        format!("{{:process {process}, :type :{kind}, :f :{function}, :key :x, :value {value}}}\n")
    };
    let text: String = events.iter().map(event).collect();
    let history = parse(text.as_bytes(), Format::JepsenEdn).expect("a history");
    let object = Object::named(model, Value::Nil).expect("a model");
    let keys = object.split(&history).expect("its notation");
    let checked = keys.check(0, &Limits::default(), &mut || true);
    assert!(!checked.verdict.holds());
    let report = keys.report("reasons", &checked.verdict);
    (report.evidence_text(), report.evidence().len())
}

#[test]
fn a_text_names_the_append_that_timed_out_and_was_written_as_failed() {
    let appended = |end: &'static str, value: &'static str| {
        [(0, "invoke", "append", value), (0, end, "append", value)]
    };
    let read = |value| [(1, "invoke", "get", "nil"), (1, "ok", "get", value)];
    let events = [appended("ok", "\"a\""), appended("fail", "\"b\""), appended("ok", "\"c\"")];
    let (text, _) = reasons_of("kv", &[&events.concat()[..], &read("\"abc\"")].concat());
    let expected = "Only the append in line 3 wrote \"b\", and it says that it had no effect.";
    assert!(text.contains(expected) && text.contains("info"), "{text}");
    // The others explain each letter, and only their order is wrong.
    let events = [appended("ok", "\"a\""), appended("fail", "\"a\""), appended("ok", "\"c\"")];
    let (text, _) = reasons_of("kv", &[&events.concat()[..], &read("\"ca\"")].concat());
    assert!(!text.contains("Only"), "{text}");
}

#[test]
fn a_lock_and_a_counter_begin_with_the_shortest_contradiction() {
    let mut events = Vec::new();
    for _ in 0..40 {
        for function in ["acquire", "release"] {
            events.extend([(0, "invoke", function, "nil"), (0, "ok", function, "nil")]);
        }
    }
    let twice = [1, 2].map(|it| [(it, "invoke", "acquire", "nil"), (it, "ok", "acquire", "nil")]);
    events.extend(twice.concat());
    let (text, count) = reasons_of("mutex", &events);
    let expected = "The acquire in line 161 and the acquire in line 163 both got the lock, and no release was open between them.";
    assert!(count == 2 && text.contains(expected), "{count}: {text}");

    // A release lies between these two, though of the wrong process.
    let taken = [(0, "acquire"), (1, "release"), (1, "acquire")];
    let taken =
        taken.map(|(it, function)| ["invoke", "ok"].map(|kind| (it, kind, function, "nil")));
    let (text, _) = reasons_of("owned-mutex", &taken.concat());
    assert!(!text.contains("both"), "{text}");

    let mut events = Vec::new();
    for _ in 0..40 {
        events.extend([(0, "invoke", "add", "1"), (0, "ok", "add", "1")]);
    }
    let late = (3, "invoke", "add", "2");
    let read = |answer| [late, (1, "invoke", "read", "nil"), (1, "ok", "read", answer)];
    let (text, count) = reasons_of("counter", &[&events[..], &read("39")].concat());
    let expected = "The read in line 82 answered 39, and the adds until then allow 40 to 42.";
    assert!(count == 1 && text.contains(expected), "{count}: {text}");
    let back = [&events[..], &read("42"), &[(1, "invoke", "read", "nil"), (1, "ok", "read", "40")]];
    let (text, count) = reasons_of("counter", &back.concat());
    assert!(count == 2 && text.contains("answered 42, and the read in line 84"), "{count}: {text}");
}

#[test]
fn a_set_and_a_queue_begin_with_the_value_that_is_missing_or_came_twice() {
    let cases: [(&str, &[Asked<'_>], &str); 4] = [
        (
            "set",
            &[("add", "3", "3"), ("read", "nil", "[]")],
            "The read in line 3 misses 3, which the add in line 1 had put in.",
        ),
        (
            "queue",
            &[("enqueue", "2", "2"), ("enqueue", "3", "3"), ("dequeue", "nil", "3")],
            "The dequeue in line 5 gave 3 while 2, which the enqueue in line 1 had put in before, was still there.",
        ),
        (
            "queue",
            &[("enqueue", "2", "2"), ("dequeue", "nil", "2"), ("dequeue", "nil", "2")],
            "The dequeue in line 3 and the dequeue in line 5 both gave 2, which was put in once.",
        ),
        (
            "unordered-queue",
            &[("enqueue", "2", "2"), ("dequeue", "nil", "2"), ("dequeue", "nil", "2")],
            "The dequeue in line 3 and the dequeue in line 5 both gave 2, which was put in once.",
        ),
    ];
    for (model, operations, expected) in cases {
        let (text, _) = reasons(model, operations);
        assert!(text.contains(expected), "{model}: {text}");
    }
    // One of 2 and 3 was still there, and nothing tells which.
    let mut events = Vec::new();
    for value in ["2", "3", "4"] {
        events.extend([(0, "invoke", "enqueue", value), (0, "ok", "enqueue", value)]);
    }
    events.extend([(1, "invoke", "dequeue", "nil"), (1, "info", "dequeue", "nil")]);
    events.extend([(2, "invoke", "dequeue", "nil"), (2, "ok", "dequeue", "4")]);
    let (text, count) = reasons_of("queue", &events);
    assert!(count > 0 && !text.contains("still there"), "{text}");
}

/// Two writes of 1, of which the first one never returned: the last read may see it, however late.
#[test]
fn a_write_that_may_still_happen_is_not_overwritten() {
    let event = |process: u8, kind: &str, function: &str, value: &str| {
        format!("{{:process {process}, :type :{kind}, :f :{function}, :value {value}}}\n")
    };
    let done = |function: &str, call: &str, answer: &str| {
        event(0, "invoke", function, call) + &event(0, "ok", function, answer)
    };
    let text = event(1, "invoke", "write", "1")
        + &done("write", "1", "1")
        + &done("write", "2", "2")
        + &done("read", "nil", "1")
        + &done("write", "2", "2")
        + &done("read", "nil", "1");
    let history = parse(text.as_bytes(), Format::JepsenEdn).expect("a history");
    let object = Object::named("register", Value::Nil).expect("a model");
    let keys = object.split(&history).expect("its notation");
    let checked = keys.check(0, &Limits::default(), &mut || true);
    // One late write explains one late read, and not two.
    assert!(!checked.verdict.holds());
    let text = keys.report("late", &checked.verdict).evidence_text();
    assert!(!text.contains("still saw"), "{text}");
}
