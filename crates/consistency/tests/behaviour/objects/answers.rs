//! Client responses: rejections, missing results, and impossible values.

use consistency::linearizable::{Method, check_linearizable_in_full};
use consistency::model::{KeyValue, Object, Shape};
use consistency::report::Report;
use consistency::{Error, Format, History, Limits, Value, parse};

/// A serial history in which each operation has its own process.
fn history(operations: &[Call<'_>]) -> Result<History, Error> {
    let events = operations.iter().enumerate().map(|(process, (function, call, response))| {
        let event = |kind: &str, value: &str| {
            format!(
                "{{:process {process}, :type :{kind}, :f :{function}, :key :x, :value {value}}}\n"
            )
        };
        event("invoke", call) + &event("ok", response)
    });
    parse(events.collect::<String>().as_bytes(), Format::JepsenEdn)
}

/// A function, its argument and its response.
type Call<'a> = (&'a str, &'a str, &'a str);

fn is_linearizable(model: &str, operations: &[Call<'_>]) -> Result<bool, Error> {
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
fn ok_with_false_has_no_effect() {
    let move_all = "{:from :a, :to :b, :amount 10}";
    let cases: [(&str, &[Call<'_>], &[Call<'_>]); 5] = [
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

    for (model, rejected, observed) in cases {
        assert_eq!(is_linearizable(model, rejected), Ok(true), "{model}");
        let both = [rejected, observed].concat();
        assert_eq!(
            is_linearizable(model, &both),
            Ok(false),
            "{model}: a rejected operation took effect"
        );
    }
}

#[test]
fn false_can_be_stored_and_read() {
    assert_eq!(
        is_linearizable("register", &[("write", "false", "false"), ("read", "nil", "false")]),
        Ok(true)
    );
    let queue = [("enqueue", "false", "false"), ("dequeue", "nil", "false")];
    assert_eq!(is_linearizable("queue", &queue), Ok(true));
    assert_eq!(is_linearizable("set", &[("add", "1", "true"), ("add", "1", "false")]), Ok(true));
}

#[test]
fn meaningless_response_is_rejected() {
    for (model, operation) in [
        ("register", ("write", "1", "false")),
        ("cas-register", ("cas", "[1 2]", "0")),
        ("kv", ("append", "\"a\"", "false")),
        ("counter", ("add", "1", "false")),
        ("mutex", ("acquire", "nil", "0")),
    ] {
        let result = is_linearizable(model, &[operation]).expect_err(model);
        assert!(matches!(result, Error::Notation { line: 2, .. }), "{model}: {result}");
    }
    let unknown =
        is_linearizable("register", &[("increment", "nil", "nil")]).expect_err("no such function");
    assert!(unknown.to_string().ends_with("found increment"), "{unknown}");
}

#[test]
fn duplicate_element_and_missing_balance_are_violations() {
    assert_eq!(is_linearizable("set", &[("add", "7", "7"), ("read", "nil", "[7 7]")]), Ok(false));
    assert_eq!(is_linearizable("set", &[("add", "7", "7"), ("read", "nil", "[7]")]), Ok(true));
    assert_eq!(is_linearizable("bank", &[("read", "nil", "{:a 10, :b 0}")]), Ok(true));
    assert_eq!(is_linearizable("bank", &[("read", "nil", "{:a 10, :b nil}")]), Ok(false));
}

/// The evidence text of a violation, and its number of operations.
fn evidence(model: &str, operations: &[Call<'_>]) -> (String, usize) {
    let object = Object::named(model, Value::Nil).expect("a model");
    let history = history(operations).expect("a history");
    let keys = object.split(&history).expect("valid notation");
    let checked = keys.check(0, &Limits::default(), &mut || true);
    let report: Report = keys.report("reasons", &checked.verdict);
    (report.evidence_text(), report.evidence().len())
}

#[test]
fn get_put_key_uses_register_checker() {
    let put = |value: i64| (value.to_string(), "put");
    let values: Vec<(String, &str)> = (1..=400).map(put).collect();
    let mut operations: Vec<(&str, &str, &str)> = values
        .iter()
        .map(|(value, function)| (*function, value.as_str(), value.as_str()))
        .collect();
    operations.push(("get", "nil", "150"));
    let (text, count) = evidence("kv", &operations);
    assert!(count == 3 && text.contains("still saw 150"), "{text}");

    let model = KeyValue::new(Value::Nil);
    let typed = history(&operations).and_then(|it| it.operations(&model)).expect("a store");
    let checked =
        check_linearizable_in_full(&model, &typed[..400], &Limits::default(), &mut || true);
    assert_eq!(checked.methods, [("x".into(), Method::Fast(Shape::Register))]);
}

#[test]
fn stale_read_is_diagnosed_despite_repeated_values() {
    let mut operations = Vec::new();
    for _ in 0..30 {
        operations.extend([("write", "3", "3"), ("cas", "[3 2]", "[3 2]"), ("write", "1", "1")]);
    }
    operations.push(("read", "nil", "3"));
    let (text, count) = evidence("cas-register", &operations);
    let first = text.lines().next().unwrap_or_default();
    let expected =
        "After the write in line 179 the value is 1, and the read in line 181 still saw 3.";
    assert_eq!((first.trim(), count), (expected, 3), "{text}");
}

#[test]
fn unwritten_value_diagnosis_names_likely_cause() {
    let text = evidence("kv", &[("put", "5", "5"), ("get", "nil", "\"5\"")]).0;
    assert!(text.contains("written as a number, 5, and read as text"), "{text}");
    let text = evidence("queue", &[("enqueue", "\"7\"", "true"), ("dequeue", "nil", "7")]).0;
    assert!(text.contains("written as text, \"7\", and read as a number"), "{text}");
    let text = evidence("cas-register", &[("cas", "[nil 2]", "false"), ("read", "nil", "2")]).0;
    assert!(text.contains("Only the cas in line 1 wrote 2") && text.contains("info"), "{text}");
    let text = evidence("map", &[("put", "5", "nil"), ("put", "6", "7")]).0;
    assert!(text.contains("No operation wrote 7"), "{text}");

    // After an append, a read sees what no single operation wrote.
    let appends =
        [("append", "\"a\"", "nil"), ("append", "\"b\"", "nil"), ("get", "nil", "\"ba\"")];
    assert!(!evidence("kv", &appends).0.contains("No operation"));
}

/// As [`evidence`], for explicit invocation and completion events.
fn evidence_of_events(model: &str, events: &[(u8, &str, &str, &str)]) -> (String, usize) {
    let event = |(process, kind, function, value): &(u8, &str, &str, &str)| {
        format!("{{:process {process}, :type :{kind}, :f :{function}, :key :x, :value {value}}}\n")
    };
    let text: String = events.iter().map(event).collect();
    let history = parse(text.as_bytes(), Format::JepsenEdn).expect("a history");
    let object = Object::named(model, Value::Nil).expect("a model");
    let keys = object.split(&history).expect("valid notation");
    let checked = keys.check(0, &Limits::default(), &mut || true);
    assert!(!checked.verdict.holds());
    let report = keys.report("reasons", &checked.verdict);
    (report.evidence_text(), report.evidence().len())
}

#[test]
fn diagnosis_names_failed_append_that_took_effect() {
    let appended = |end: &'static str, value: &'static str| {
        [(0, "invoke", "append", value), (0, end, "append", value)]
    };
    let read = |value| [(1, "invoke", "get", "nil"), (1, "ok", "get", value)];
    let events = [appended("ok", "\"a\""), appended("fail", "\"b\""), appended("ok", "\"c\"")];
    let (text, _) = evidence_of_events("kv", &[&events.concat()[..], &read("\"abc\"")].concat());
    let expected = "Only the append in line 3 wrote \"b\", but it is recorded as having no effect.";
    assert!(text.contains(expected) && text.contains("info"), "{text}");

    // The successful appends explain every piece, and only their order is wrong.
    let events = [appended("ok", "\"a\""), appended("fail", "\"a\""), appended("ok", "\"c\"")];
    let (text, _) = evidence_of_events("kv", &[&events.concat()[..], &read("\"ca\"")].concat());
    assert!(!text.contains("Only"), "{text}");
}

#[test]
fn lock_and_counter_violations_are_diagnosed() {
    let mut events = Vec::new();
    for _ in 0..40 {
        for function in ["acquire", "release"] {
            events.extend([(0, "invoke", function, "nil"), (0, "ok", function, "nil")]);
        }
    }
    let twice = [1, 2].map(|it| [(it, "invoke", "acquire", "nil"), (it, "ok", "acquire", "nil")]);
    events.extend(twice.concat());
    let (text, count) = evidence_of_events("mutex", &events);
    let expected = "The acquire in line 161 and the acquire in line 163 both acquired the lock, with no release between them.";
    assert!(count == 2 && text.contains(expected), "{count}: {text}");

    // There is a release between the acquires, although by the wrong process.
    let taken = [(0, "acquire"), (1, "release"), (1, "acquire")];
    let taken =
        taken.map(|(it, function)| ["invoke", "ok"].map(|kind| (it, kind, function, "nil")));
    let (text, _) = evidence_of_events("owned-mutex", &taken.concat());
    assert!(!text.contains("both"), "{text}");

    let mut events = Vec::new();
    for _ in 0..40 {
        events.extend([(0, "invoke", "add", "1"), (0, "ok", "add", "1")]);
    }
    let late = (3, "invoke", "add", "2");
    let read = |response| [late, (1, "invoke", "read", "nil"), (1, "ok", "read", response)];
    let (text, count) = evidence_of_events("counter", &[&events[..], &read("39")].concat());
    let expected = "The read in line 82 returned 39, but the adds until then allow only 40 to 42.";
    assert!(count == 1 && text.contains(expected), "{count}: {text}");
    let back = [&events[..], &read("42"), &[(1, "invoke", "read", "nil"), (1, "ok", "read", "40")]];
    let (text, count) = evidence_of_events("counter", &back.concat());
    assert!(count == 2 && text.contains("returned 42, and the read in line 84"), "{count}: {text}");
}

#[test]
fn missing_and_duplicate_elements_are_diagnosed() {
    let cases: [(&str, &[Call<'_>], &str); 4] = [
        (
            "set",
            &[("add", "3", "3"), ("read", "nil", "[]")],
            "The read in line 3 misses 3, which the add in line 1 had inserted.",
        ),
        (
            "queue",
            &[("enqueue", "2", "2"), ("enqueue", "3", "3"), ("dequeue", "nil", "3")],
            "The dequeue in line 5 returned 3 while 2, which the enqueue in line 1 had inserted earlier, was still there.",
        ),
        (
            "queue",
            &[("enqueue", "2", "2"), ("dequeue", "nil", "2"), ("dequeue", "nil", "2")],
            "The dequeue in line 3 and the dequeue in line 5 both returned 2, which was inserted once.",
        ),
        (
            "unordered-queue",
            &[("enqueue", "2", "2"), ("dequeue", "nil", "2"), ("dequeue", "nil", "2")],
            "The dequeue in line 3 and the dequeue in line 5 both returned 2, which was inserted once.",
        ),
    ];

    for (model, operations, expected) in cases {
        let (text, _) = evidence(model, operations);
        assert!(text.contains(expected), "{model}: {text}");
    }

    // Either 2 or 3 is still queued, but the history does not show which.
    let mut events = Vec::new();
    for value in ["2", "3", "4"] {
        events.extend([(0, "invoke", "enqueue", value), (0, "ok", "enqueue", value)]);
    }
    events.extend([(1, "invoke", "dequeue", "nil"), (1, "info", "dequeue", "nil")]);
    events.extend([(2, "invoke", "dequeue", "nil"), (2, "ok", "dequeue", "4")]);
    let (text, count) = evidence_of_events("queue", &events);
    assert!(count > 0 && !text.contains("still there"), "{text}");
}

/// The first of two writes of 1 never returned, so it may take effect at any later time.
#[test]
fn pending_write_is_not_reported_as_overwritten() {
    let event = |process: u8, kind: &str, function: &str, value: &str| {
        format!("{{:process {process}, :type :{kind}, :f :{function}, :value {value}}}\n")
    };
    let done = |function: &str, call: &str, response: &str| {
        event(0, "invoke", function, call) + &event(0, "ok", function, response)
    };
    let text = event(1, "invoke", "write", "1")
        + &done("write", "1", "1")
        + &done("write", "2", "2")
        + &done("read", "nil", "1")
        + &done("write", "2", "2")
        + &done("read", "nil", "1");

    let history = parse(text.as_bytes(), Format::JepsenEdn).expect("a history");
    let object = Object::named("register", Value::Nil).expect("a model");
    let keys = object.split(&history).expect("valid notation");
    let checked = keys.check(0, &Limits::default(), &mut || true);
    // One late write explains one late read, and not two.
    assert!(!checked.verdict.holds());
    let text = keys.report("late", &checked.verdict).evidence_text();
    assert!(!text.contains("still saw"), "{text}");
}
