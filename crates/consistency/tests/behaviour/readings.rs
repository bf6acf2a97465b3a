//! Interpretation of ambiguous notation in histories. Users of history checkers have run into each
//! of these cases.

use consistency::history::{Function, KeyPlace, Recorded, parse_recorded};
use consistency::model::Object;
use consistency::verdict::Consistency;
use consistency::{Error, Format, History, Limits, Value, check_sequential, parse, transactions};

fn read(text: &str, format: Format) -> History {
    parse(text.as_bytes(), format).expect("well formed")
}

fn holds_from(model: &str, initial: Value, history: &History) -> bool {
    let object = Object::named(model, initial).expect("a model");
    let operations = history.operations(&object).expect("valid notation");
    let verdict = object.check_linearizable(&operations, &Limits::default(), &mut || true);
    verdict.holds()
}

fn holds(model: &str, history: &History) -> bool {
    holds_from(model, Value::Nil, history)
}

/// A Jepsen log of one process, from pairs of an invocation and its completion.
fn log(pairs: &[(&str, &str)]) -> String {
    let event = |kind: &str, it: &str| format!("0\t:{kind}\t{it}\n");
    let pairs = pairs.iter();
    let pairs = pairs.map(|(call, ok)| event("invoke", call) + &event("ok", ok));
    pairs.collect()
}

// Jepsen's register workload uses this notation, as do its tests of etcd and many other systems.
#[test]
fn key_value_pairs_indicate_independent_keys() {
    let write = |key: &str, value: &str| format!(":write\t[{key} {value}]");
    for (one, other) in [("1", "2"), ("\"x\"", ":y"), ("[1 2]", "[1 3]")] {
        let (first, second) = (write(one, "5"), write(other, "7"));
        let (call, ok) = (format!(":read\t[{one} nil]"), format!(":read\t[{one} 5]"));
        let text = log(&[(&first, &first), (&second, &second), (&call, &ok)]);
        let history = read(&text, Format::JepsenLog);
        assert_eq!(history.key_place(), KeyPlace::Value, "{one}");
        assert!(holds("register", &history), "{one}");
        assert!(!holds("register", &history.clone().with_keys_in_field()), "as one register");
        let keyed = history.with_keys_from_values().expect("pairs");
        assert!(holds("register", &keyed) && holds("kv", &keyed), "{one}");
    }

    let cas = ":cas\t[1 [0 4]]";
    let history = read(&log(&[(cas, cas)]), Format::JepsenLog);
    assert_eq!(history.key_place(), KeyPlace::Value);
    let keyed = history.with_keys_from_values().expect("pairs");
    assert!(holds_from("cas-register", 0.into(), &keyed));
}

#[test]
fn plain_pairs_are_values() {
    let write = ":write\t[1 5]";
    let plain = [
        log(&[(write, write), (":read\tnil", ":read\t[1 5]")]),
        log(&[(":cas\t[1 2]", ":cas\t[1 2]")]),
        log(&[(":write\t1", ":write\t1"), (":read\t[1 nil]", ":read\t1")]),
        String::from("0\t:ok\t:write\t1\n"),
    ];
    for text in plain {
        let history = read(&text, Format::JepsenLog);
        assert_eq!(history.key_place(), KeyPlace::Field, "{text}");
    }

    let unclear = read(&log(&[(write, write)]), Format::JepsenLog);
    assert_eq!(unclear.key_place(), KeyPlace::Unclear);

    let bare = read(&log(&[(":read\t[1 nil]", ":read\t5")]), Format::JepsenLog);
    let result = bare.with_keys_from_values().expect_err("no pair");
    assert!(matches!(result, Error::NotKeyed { line: 2, .. }), "{result}");
    let other = read(&log(&[(":read\t[1 nil]", ":read\t[2 5]")]), Format::JepsenLog);
    let result = other.with_keys_from_values().expect_err("another key");
    assert!(matches!(result, Error::PairDiffers { line: 2, .. }), "{result}");
}

#[test]
fn log_and_edn_agree_on_ok_with_error() {
    for (error, is_valid) in [(":timeout", false), (":aborted", false), (":not-found", true)] {
        let log = log(&[(":write\t1", &format!(":write\t1\t{error}"))]);
        let edn = format!(
            "{{:process 0 :type :invoke :f :write :value 1}}
             {{:process 0 :type :ok :f :write :value 1 :error {error}}}"
        );
        for (text, format) in [(log, Format::JepsenLog), (edn, Format::JepsenEdn)] {
            match parse(text.as_bytes(), format) {
                Ok(_) => assert!(is_valid, "{text}"),
                Err(cause) => assert!(!is_valid && cause.to_string().contains("agrees"), "{cause}"),
            }
        }
    }
}

// In Knossos, a nil read means that the result is unknown. Here that applies only on request, or to
// models for which nil is not a valid result.
#[test]
fn nil_read_is_unknown_only_on_request() {
    let history = read(&log(&[(":read\tnil", ":read\tnil")]), Format::JepsenLog);
    assert!(!holds_from("register", 0.into(), &history));
    assert!(holds_from("register", 0.into(), &history.clone().with_nil_reads_unknown()));
    assert!(holds("set", &history) && holds("counter", &history));
}

/// The file contains the log of one client followed by the log of another.
#[test]
fn concatenated_logs_are_sorted_by_time() {
    let event = |process: u8, kind: &str, f: &str, value: &str, time: u32| {
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value},\"time\":{time}}}\n"
        )
    };
    let written = event(0, "invoke", "write", "1", 10) + &event(0, "ok", "write", "1", 20);
    let read_holds = |call: u32, value: &str, end: u32| {
        let read_event =
            event(1, "invoke", "read", "null", call) + &event(1, "ok", "read", value, end);
        let history = read(&(written.clone() + &read_event), Format::JsonLines);
        let operations = history.operations_count();
        assert_eq!((history.is_sorted_by_time(), operations), (true, 2));
        let lines: Vec<_> = (0..4).map(|position| history.line(position)).collect();
        assert!(lines.iter().all(Option::is_some), "{lines:?}");
        assert!(history.iter().map(|event| event.time_ns).is_sorted());
        holds("register", &history)
    };

    assert!(read_holds(0, "null", 5) && !read_holds(0, "1", 5));
    assert!(read_holds(19, "null", 30), "the read is concurrent");

    let late = event(1, "invoke", "read", "null", 30) + &event(1, "ok", "read", "null", 40);
    let early = event(2, "invoke", "read", "null", 1) + &event(2, "ok", "read", "null", 2);
    let stale = read(&(written.clone() + &late + &early), Format::JsonLines);
    assert!(!holds("register", &stale), "the read began after the write had ended");

    let late = late.replace("30", "20");
    let tick = read(&(written.clone() + &late + &early), Format::JsonLines);
    assert!(holds("register", &tick), "equal timestamps are concurrent");

    let untimed = early.replace(",\"time\":2}", "}");
    let result = parse((written + &untimed).as_bytes(), Format::JsonLines);
    assert_eq!(result, Err(Error::TimeFalls { line: 3 }));
}

#[test]
fn process_keeps_order_within_a_tick() {
    let text: String = [(1, 5, 6), (2, 6, 6), (3, 6, 7), (9, 0, 1)]
        .map(|(value, call, end)| {
            let event = |kind, time| {
                format!(
                    "{{:process {}, :type :{kind}, :f :write, :value {value}, :time {time}}}",
                    value / 9
                )
            };
            event("invoke", call) + &event("ok", end)
        })
        .concat();

    let history = read(&text, Format::JepsenEdn);
    assert!(history.is_sorted_by_time());
    let register = Object::named("register", Value::Nil).expect("a model");
    let operations = history.operations(&register).expect("operations");
    let judgement = check_sequential(&register, &operations, &Limits::default(), &mut || true);
    assert!(judgement.holds(), "{judgement:?}");
}

#[test]
fn index_takes_precedence_over_time() {
    let text = "{:process 0 :type :invoke :f :read :time 9 :index 0}{:process 0 :type :ok :f :read :time 3 :index 1}";
    assert!(!read(text, Format::JepsenEdn).is_sorted_by_time());
}

#[test]
fn transactions_are_sorted_by_time() {
    let event = |process: u8, kind: &str, value: &str, time: u32| {
        format!("{{:process {process}, :type :{kind}, :value {value}, :time {time}}}\n")
    };
    let text = event(0, "invoke", "[[:w 1 5]]", 10)
        + &event(0, "ok", "[[:w 1 5]]", 20)
        + &event(1, "invoke", "[[:r 1 nil]]", 0)
        + &event(1, "ok", "[[:r 1 nil]]", 5);

    let Ok(Recorded::Transactions(history)) = parse_recorded(text.as_bytes(), Format::JepsenEdn)
    else {
        panic!("transactions");
    };
    assert!(history.is_sorted_by_time());
    let map = consistency::classification::check_all_transactions(
        &history,
        &Limits::default(),
        &mut || true,
    );
    assert_eq!(map.strongest(), [Consistency::StrictSerializable]);
    let lines: Vec<_> =
        (0..2).map(|id| history.line(consistency::history::OperationId(id))).collect();
    assert_eq!(lines, [Some(3), Some(1)]);
}

// As in the first example of Elle's README, only completions are recorded.
#[test]
fn completions_alone_imply_only_program_order() {
    let stale = "0\t:ok\t:write\t1\n0\t:ok\t:write\t2\n1\t:ok\t:read\t1\n";
    let history = read(stale, Format::JepsenLog);
    assert_eq!(history.operations_count(), 3);
    assert!(holds("register", &history), "the read may have begun early");
    let own = read(&stale.replace("1\t:ok", "0\t:ok"), Format::JepsenLog);
    assert!(!holds("register", &own), "the process had written 2 before");
}

#[test]
fn failure_without_invocation_is_skipped() {
    let text = "1\t:fail\t:write\t3\n0\t:invoke\t:read\tnil\n0\t:ok\t:read\tnil\n";
    let history = read(text, Format::JepsenLog);
    assert!(history.operations_count() == 1 && holds("register", &history));
}

#[test]
fn drain_must_return_all_remaining_values() {
    let put = |value: &str| format!(":enqueue\t{value}");
    let (one, two) = (put("1"), put("2"));
    let drained_as = |model: &str, values: &str| {
        let ok = format!(":drain\t{values}");
        let text = log(&[(&one, &one), (&two, &two), (":drain\tnil", &ok)]);
        let history = read(&text, Format::JepsenLog);
        assert!(history.has_drains());
        let history = history.with_drains_as(&Function::Dequeue).expect("a list");
        holds(model, &history)
    };
    let drained = |values: &str| drained_as("queue", values);

    assert!(drained("[1 2]"));
    assert!(!drained("[1]") && !drained_as("unordered-queue", "[1]"), "2 is lost");
    assert!(drained_as("unordered-queue", "[2 1]"));
    assert!(!drained_as("unordered-queue", "[2 2 1]"), "2 is duplicated");
    assert!(!drained("[2 1]"), "out of order");
    assert!(!drained("[1 2 3]"), "3 was never enqueued");

    let text = log(&[(&one, &one)])
        + "1\t:invoke\t:drain\tnil\n"
        + &log(&[(&two, &two)])
        + "1\t:info\t:drain\tnil\n";
    let unknown = read(&text, Format::JepsenLog).with_drains_as(&Function::Dequeue);
    assert!(holds("queue", &unknown.expect("an indeterminate drain")));
}

#[test]
fn account_names_may_be_strings() {
    let text = r#"{"process":0,"type":"invoke","f":"read"}
{"process":0,"type":"ok","f":"read","value":{"0":10,"1":10}}
{"process":0,"type":"invoke","f":"transfer","value":{"from":0,"to":"1","amount":3}}
{"process":0,"type":"ok","f":"transfer","value":{"from":0,"to":"1","amount":3}}
{"process":0,"type":"invoke","f":"read"}
{"process":0,"type":"ok","f":"read","value":{"1":13,"0":7}}
"#;
    let history = read(text, Format::JsonLines);
    let accounts = |one: Value, other: Value| Value::map([(one, 10.into()), (other, 10.into())]);
    assert!(holds_from("bank", accounts(0.into(), 1.into()), &history));
    assert!(holds_from("bank", accounts("0".into(), "1".into()), &history));
}

#[test]
fn sets_are_equal_in_any_order() {
    let history = read(
        &log(&[(":write\t#{2 1}", ":write\t#{1 2}"), (":read\tnil", ":read\t#{1 2}")]),
        Format::JepsenLog,
    );
    assert!(holds("register", &history));
}

#[test]
fn completion_with_different_value_is_rejected() {
    let register = Object::named("register", Value::Nil).expect("a model");
    let is_rejected = |ok: &str| {
        let history = read(&log(&[(":write\t1", ok)]), Format::JepsenLog);
        history.operations(&register).is_err()
    };
    assert!(is_rejected(":write\t2"));
    assert!(
        !is_rejected(":write\tnil")
            && !is_rejected(":write\t\"OK\"")
            && !is_rejected(":write\ttrue")
    );
}

#[test]
fn lists_may_have_initial_elements() {
    let holds = |read_list: &str, initial: Value| {
        let text = format!(
            "{{:type :invoke, :value [[:append 1 5]]}} {{:type :ok, :value [[:append 1 5]]}}
             {{:type :invoke, :value [[:r 1 nil]]}} {{:type :ok, :value [[:r 1 {read_list}]]}}"
        );
        let recorded = parse_recorded(text.as_bytes(), Format::JepsenEdn).expect("transactions");
        let Recorded::Transactions(history) = recorded else { panic!("{text}") };
        let history = history.with_initial(initial).expect("one writer");
        let level = Consistency::StrictSerializable;
        transactions::check(&history, level, &Limits::default(), &mut || true).holds()
    };

    let loaded = || Value::list([8.into(), 9.into()]);
    assert!(!holds("[8 9 5]", Value::Nil));
    assert!(holds("[8 9 5]", loaded()) && holds("[5]", loaded()));
    assert!(holds("[8 5]", 8.into()));
    assert!(!holds("[8 9]", loaded()), "the append is lost");
    assert!(!holds("[8]", loaded()), "the initial list is incomplete");
}

#[test]
fn maelstrom_function_names_are_accepted() {
    let sent = (":broadcast\t3", ":broadcast\t3");
    let seen = |values| log(&[sent, (":read\tnil", values)]);
    assert!(holds("set", &read(&seen(":read\t[3]"), Format::JepsenLog)));
    assert!(!holds("set", &read(&seen(":read\t[]"), Format::JepsenLog)));

    let (lock, unlock) = ((":lock\tnil", ":lock\tnil"), (":unlock\tnil", ":unlock\tnil"));
    let locked = |steps: &[_]| holds("mutex", &read(&log(steps), Format::JepsenLog));
    assert!(locked(&[lock, unlock, lock]) && !locked(&[lock, lock]));

    let generated = |id| (":generate\tnil", id);
    let unique = |ids: [&'static str; 3]| {
        let history = read(&log(&ids.map(generated)), Format::JepsenLog);
        holds("unique-ids", &history)
    };
    assert!(unique([":generate\t1", ":generate\t\"1\"", ":generate\t[1 2]"]));
    assert!(!unique([":generate\t1", ":generate\t2", ":generate\t1"]));
}

/// With CR line endings, the second event could be mistaken for a trailing comment on the first.
#[test]
fn log_with_cr_line_endings_is_rejected() {
    let text = log(&[(":write\t1", ":write\t1"), (":read\tnil", ":read\t9")]);
    let result = parse(text.replace('\n', "\r").as_bytes(), Format::JepsenLog);
    assert!(matches!(result, Err(Error::Parse { line: 1, column: 19, .. })), "{result:?}");
    let both = text.replace('\n', "\r\n");
    assert!(!holds("register", &read(&both, Format::JepsenLog)));
}
