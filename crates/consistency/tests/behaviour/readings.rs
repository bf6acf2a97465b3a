//! Interpretation of ambiguous notation in histories. Users of history checkers met each case.

use consistency::{
    Consistency, Error, Format, Function, History, KeyPlace, Limits, Object, Recorded, Value,
    check_sequential, parse, parse_recorded, transactions,
};

fn read(text: &str, format: Format) -> History {
    parse(text.as_bytes(), format).expect("well formed")
}

fn holds_from(model: &str, initial: Value, history: &History) -> bool {
    let object = Object::named(model, initial).expect("a model");
    let operations = history.operations(&object).expect("operations of it");
    let verdict = object.check_linearizable(&operations, &Limits::default(), &mut || true);
    verdict.holds()
}

fn holds(model: &str, history: &History) -> bool {
    holds_from(model, Value::Nil, history)
}

/// Each call, and its completion.
fn log(pairs: &[(&str, &str)]) -> String {
    let event = |kind: &str, it: &str| format!("0\t:{kind}\t{it}\n");
    let pairs = pairs.iter();
    let pairs = pairs.map(|(call, ok)| event("invoke", call) + &event("ok", ok));
    pairs.collect()
}

// The register workload of Jepsen, and with it those of etcd and many others.
#[test]
fn a_read_called_with_a_key_and_nil_shows_independent_keys() {
    let write = |key: &str, value: &str| format!(":write\t[{key} {value}]");
    for (one, other) in [("1", "2"), ("\"x\"", ":y"), ("[1 2]", "[1 3]")] {
        let (first, second) = (write(one, "5"), write(other, "7"));
        let (call, ok) = (format!(":read\t[{one} nil]"), format!(":read\t[{one} 5]"));
        let text = log(&[(&first, &first), (&second, &second), (&call, &ok)]);
        let history = read(&text, Format::JepsenLog);
        assert_eq!(history.key_place(), KeyPlace::Value, "{one}");
        assert!(!holds("register", &history), "as one register");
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
    let refused = bare.with_keys_from_values().expect_err("no pair");
    assert!(matches!(refused, Error::NotKeyed { line: 2, .. }), "{refused}");
    let other = read(&log(&[(":read\t[1 nil]", ":read\t[2 5]")]), Format::JepsenLog);
    let refused = other.with_keys_from_values().expect_err("another key");
    assert!(matches!(refused, Error::PairDiffers { line: 2, .. }), "{refused}");
}

// Knossos: "we do not know what it saw".
#[test]
fn a_read_that_answered_nil_is_unknown_only_where_that_is_asked_for_or_nil_is_no_answer() {
    let history = read(&log(&[(":read\tnil", ":read\tnil")]), Format::JepsenLog);
    assert!(!holds_from("register", 0.into(), &history));
    assert!(holds_from("register", 0.into(), &history.clone().with_nil_reads_unknown()));
    assert!(holds("set", &history) && holds("counter", &history));
}

/// Two clients, each with its log: a read that ended before the write began, and one in the tick in which it ended.
#[test]
fn the_logs_of_two_clients_in_one_file_are_sorted_by_time() {
    let event = |process: u8, kind: &str, f: &str, value: &str, time: u32| {
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value},\"time\":{time}}}\n"
        )
    };
    let written = event(0, "invoke", "write", "1", 10) + &event(0, "ok", "write", "1", 20);
    let judge = |call: u32, value: &str, end: u32| {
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
    assert!(judge(0, "null", 5) && !judge(0, "1", 5));
    assert!(judge(19, "null", 30), "side by side");
    let late = event(1, "invoke", "read", "null", 30) + &event(1, "ok", "read", "null", 40);
    let early = event(2, "invoke", "read", "null", 1) + &event(2, "ok", "read", "null", 2);
    let stale = read(&(written.clone() + &late + &early), Format::JsonLines);
    assert!(!holds("register", &stale), "it began after the write had ended");
    let late = late.replace("30", "20");
    let tick = read(&(written.clone() + &late + &early), Format::JsonLines);
    assert!(holds("register", &tick), "the clock does not tell which was first");
    let untimed = early.replace(",\"time\":2}", "}");
    let refused = parse((written + &untimed).as_bytes(), Format::JsonLines);
    assert_eq!(refused, Err(Error::TimeFalls { line: 3 }));
}

#[test]
fn one_process_keeps_its_order_within_a_tick() {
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
fn an_index_gives_the_order_whatever_the_times_are() {
    let text = "{:process 0 :type :invoke :f :read :time 9 :index 0}{:process 0 :type :ok :f :read :time 3 :index 1}";
    assert!(!read(text, Format::JepsenEdn).is_sorted_by_time());
}

#[test]
fn transactions_of_several_clients_are_sorted_by_time() {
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
    let map = consistency::check_all_transactions(&history, &Limits::default(), &mut || true);
    assert_eq!(map.strongest(), [Consistency::StrictSerializable]);
    let lines: Vec<_> = (0..2).map(|id| history.line(consistency::OperationId(id))).collect();
    assert_eq!(lines, [Some(3), Some(1)]);
}

// The first example of Elle's README: only what committed was recorded.
#[test]
fn a_file_of_completions_orders_only_the_operations_of_one_process() {
    let stale = "0\t:ok\t:write\t1\n0\t:ok\t:write\t2\n1\t:ok\t:read\t1\n";
    let history = read(stale, Format::JepsenLog);
    assert_eq!(history.operations_count(), 3);
    assert!(holds("register", &history), "the read may have begun early");
    let own = read(&stale.replace("1\t:ok", "0\t:ok"), Format::JepsenLog);
    assert!(!holds("register", &own), "the process had written 2 before");
}

#[test]
fn a_failure_without_a_call_is_passed_over() {
    let text = "1\t:fail\t:write\t3\n0\t:invoke\t:read\tnil\n0\t:ok\t:read\tnil\n";
    let history = read(text, Format::JepsenLog);
    assert!(history.operations_count() == 1 && holds("register", &history));
}

#[test]
fn a_drain_takes_everything_that_is_left() {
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
    assert!(!drained_as("unordered-queue", "[2 2 1]"), "2 came twice");
    assert!(!drained("[2 1]"), "out of order");
    assert!(!drained("[1 2 3]"), "nobody put 3");
    let text = log(&[(&one, &one)])
        + "1\t:invoke\t:drain\tnil\n"
        + &log(&[(&two, &two)])
        + "1\t:info\t:drain\tnil\n";
    let unknown = read(&text, Format::JepsenLog).with_drains_as(&Function::Dequeue);
    assert!(holds("queue", &unknown.expect("an unknown end")));
}

#[test]
fn accounts_may_be_named_by_text() {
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
fn a_completion_that_names_another_value_than_its_call_is_refused() {
    let register = Object::named("register", Value::Nil).expect("a model");
    let refused = |ok: &str| {
        let history = read(&log(&[(":write\t1", ok)]), Format::JepsenLog);
        history.operations(&register).is_err()
    };
    assert!(refused(":write\t2"));
    assert!(!refused(":write\tnil") && !refused(":write\t\"OK\"") && !refused(":write\ttrue"));
}

#[test]
fn lists_may_have_elements_before_the_first_transaction() {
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
    assert!(!holds("[8]", loaded()), "a part of it never was");
}

/// Names of Maelstrom's workloads.
#[test]
fn messages_locks_and_identifiers_have_their_own_functions() {
    let sent = (":broadcast\t3", ":broadcast\t3");
    let seen = |values| log(&[sent, (":read\tnil", values)]);
    assert!(holds("set", &read(&seen(":read\t[3]"), Format::JepsenLog)));
    assert!(!holds("set", &read(&seen(":read\t[]"), Format::JepsenLog)));
    let (lock, unlock) = ((":lock\tnil", ":lock\tnil"), (":unlock\tnil", ":unlock\tnil"));
    let locked = |steps: &[_]| holds("mutex", &read(&log(steps), Format::JepsenLog));
    assert!(locked(&[lock, unlock, lock]) && !locked(&[lock, lock]));
    let given = |id| (":generate\tnil", id);
    let unique = |ids: [&'static str; 3]| {
        let history = read(&log(&ids.map(given)), Format::JepsenLog);
        holds("unique-ids", &history)
    };
    assert!(unique([":generate\t1", ":generate\t\"1\"", ":generate\t[1 2]"]));
    assert!(!unique([":generate\t1", ":generate\t2", ":generate\t1"]));
}

/// As saved by old programs of the Macintosh: the second event would pass for a remark of the first.
#[test]
fn a_log_with_carriage_returns_alone_is_refused() {
    let text = log(&[(":write\t1", ":write\t1"), (":read\tnil", ":read\t9")]);
    let refused = parse(text.replace('\n', "\r").as_bytes(), Format::JepsenLog);
    assert!(matches!(refused, Err(Error::Parse { line: 1, column: 19, .. })), "{refused:?}");
    let both = text.replace('\n', "\r\n");
    assert!(!holds("register", &read(&both, Format::JepsenLog)));
}
