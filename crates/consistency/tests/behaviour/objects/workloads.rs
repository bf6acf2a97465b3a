//! The checkers for Maelstrom and Jepsen workloads, on events as those tools write them.

use std::collections::BTreeMap;

use consistency::report::{Finding, Report};
use consistency::{Error, Faults, Format, History, Workload, parse};

/// A line of `history.edn`.
fn event(process: u64, kind: &str, function: &str, value: &str) -> String {
    format!("{{:process {process}, :type :{kind}, :f :{function}, :value {value}, :final? true}}\n")
}

/// An operation that returned before the next one is called.
fn done(process: u64, function: &str, call: &str, answer: &str) -> String {
    event(process, "invoke", function, call) + &event(process, "ok", function, answer)
}

fn history(text: &str) -> History {
    parse(text.as_bytes(), Format::JepsenEdn).expect("events")
}

fn found(workload: Workload, text: &str) -> Faults {
    workload.check(&history(text)).expect("its notation")
}

fn names(workload: Workload, text: &str) -> Vec<&'static str> {
    found(workload, text).counts.into_keys().collect()
}

#[test]
fn an_echo_repeats_its_message() {
    let answered = |text: &str| {
        let answer = format!("{{:type \"echo_ok\", :echo \"{text}\", :in_reply_to 1}}");
        done(0, "echo", "\"Please echo 7\"", &answer)
    };
    let lost = event(1, "invoke", "echo", "\"a\"") + &event(1, "info", "echo", "\"a\"");
    let right = found(Workload::Echo, &(answered("Please echo 7") + &lost));
    assert_eq!((right.holds(), right.judged), (Some(true), 1));
    assert_eq!(found(Workload::Echo, &lost).holds(), None, "nothing is shown");
    let wrong = answered("Please echo 8");
    assert_eq!(names(Workload::Echo, &wrong), ["wrong-echo"]);
    let refused = Workload::Echo.check(&history(&done(0, "write", "1", "1")));
    assert!(matches!(refused, Err(Error::Notation { line: 1, .. })));
}

/// Adds 3 and -1, then perhaps 10; reads that are late; and the last read of each of two processes.
fn counter(last: [i64; 2]) -> String {
    let [one, other] = last.map(|sum| sum.to_string());
    [
        done(0, "add", "3", "3"),
        done(1, "read", "nil", "0"),
        done(1, "add", "-1", "-1"),
        event(2, "invoke", "add", "10") + &event(2, "info", "add", "10"),
        event(3, "invoke", "add", "100") + &event(3, "fail", "add", "100"),
        done(0, "read", "nil", &one),
        done(1, "read", "nil", &other),
    ]
    .concat()
}

#[test]
fn the_last_reads_of_a_counter_have_the_sum_of_all_adds() {
    let found = |last| found(Workload::PnCounter, &counter(last));
    let right = found([2, 12]);
    assert_eq!((right.holds(), right.judged), (Some(true), 2));
    for wrong in [3, 7, 11, 102, 112, -1] {
        let found = found([2, wrong]);
        assert_eq!(found.holds(), Some(false), "{wrong}");
        let about =
            format!("the last read of process 1 answered {wrong}, and the adds allow 2, 12");
        assert_eq!(found.faults[0].about, about);
    }
}

#[test]
fn a_read_beside_an_add_is_not_the_last_one() {
    let text =
        event(0, "invoke", "add", "3") + &done(1, "read", "nil", "0") + &event(0, "ok", "add", "3");
    assert_eq!(found(Workload::PnCounter, &text).holds(), None);
}

/// The example of Jepsen's own tests: reads beside adds of 1, 2 and 4.
#[test]
fn a_read_of_a_counter_lies_between_the_adds_that_returned_and_those_called() {
    let beside = |read: &str| {
        [
            done(0, "add", "1", "1"),
            event(1, "invoke", "add", "2"),
            event(2, "invoke", "read", "nil"),
            event(3, "invoke", "add", "4"),
            event(4, "invoke", "add", "8") + &event(4, "fail", "add", "8"),
            event(3, "ok", "add", "4"),
            event(2, "ok", "read", read),
            event(1, "ok", "add", "2"),
        ]
        .concat()
    };
    for (read, is_within) in [(0, false), (1, true), (4, true), (7, true), (8, false)] {
        let found = found(Workload::CounterBounds, &beside(&read.to_string()));
        assert_eq!(found.holds(), Some(is_within), "{read}");
    }
    let negative = |read: &str| {
        let open = event(0, "invoke", "add", "-5") + &event(0, "info", "add", "-5");
        open + &done(1, "add", "2", "2") + &done(1, "read", "nil", read)
    };
    assert!(names(Workload::CounterBounds, &negative("-3")).is_empty());
    let below = found(Workload::CounterBounds, &negative("-4"));
    let about = "process 1 read -4, and the adds allow -3 to 2";
    assert_eq!((below.faults[0].name, &*below.faults[0].about), ("out-of-bounds", about));
}

fn send(process: u64, message: u64, offset: u64) -> String {
    let call = format!("[[:send \"9\" {message}]]");
    let answer = format!("[[:send \"9\" [{offset} {message}]]]");
    done(process, "send", &call, &answer)
}

fn poll(process: u64, messages: &str) -> String {
    let answer = format!("[[:poll {{\"9\" [{messages}]}}]]");
    done(process, "poll", "[[:poll]]", &answer)
}

/// Four messages at offsets with a gap.
fn four() -> String {
    [(1, 0), (2, 1), (3, 5), (4, 6)].map(|(message, offset)| send(0, message, offset)).concat()
}

#[test]
fn a_log_that_is_polled_in_order_has_no_fault() {
    let crash = event(1, "invoke", "crash", "nil") + &event(1, "info", "crash", "nil");
    let lost = event(5, "invoke", "send", "[[:send \"9\" 8]]")
        + &event(5, "info", "send", "[[:send \"9\" 8]]");
    let text = four()
        + &poll(1, "[0 1] [1 2]")
        + &crash
        + &lost
        + &done(2, "assign", "[\"9\"]", "[\"9\"]")
        + &poll(2, "[0 1]")
        + &poll(2, "[1 2] [5 3] [6 4]");
    let found = found(Workload::Kafka, &text);
    assert_eq!((found.holds(), found.judged), (Some(true), 4), "{found:?}");
    let unread = four();
    assert_eq!(names(Workload::Kafka, &unread), [""; 0], "no poll, no fault");
}

#[test]
fn each_fault_of_a_log_has_the_name_that_jepsen_gives_it() {
    let all = "[0 1] [1 2] [5 3] [6 4]";
    let failed = event(5, "invoke", "send", "[[:send \"9\" 8]]")
        + &event(5, "fail", "send", "[[:send \"9\" 8]]");
    let cases = [
        (four() + &poll(1, "[0 1] [1 2] [5 3]"), vec!["unseen"]),
        // Process 1 passes over 3, which another one polled.
        (four() + &poll(1, "[0 1] [1 2]") + &poll(1, "[6 4]") + &poll(2, all), vec!["poll-skip"]),
        (four() + &poll(1, "[0 1] [5 3]") + &poll(2, all), vec!["int-poll-skip"]),
        (
            four() + &poll(1, "[0 1]") + &poll(1, "[5 3]") + &poll(2, "[6 4]"),
            vec!["lost-write", "poll-skip", "unseen"],
        ),
        (four() + &poll(1, all) + &poll(1, "[6 4]"), vec!["nonmonotonic-poll"]),
        (four() + &poll(1, all) + &poll(2, "[1 2] [0 1]"), vec!["int-nonmonotonic-poll"]),
        (send(0, 1, 3) + &send(0, 2, 0) + &poll(1, "[0 2] [3 1]"), vec!["nonmonotonic-send"]),
        (send(0, 1, 0) + &poll(1, "[0 1]") + &poll(2, "[1 1]"), vec!["duplicate"]),
        (
            send(0, 1, 0) + &send(3, 2, 0) + &poll(1, "[0 1]") + &poll(2, "[0 2]"),
            vec!["inconsistent-offsets"],
        ),
        (failed + &poll(1, "[0 8]"), vec!["G1a"]),
        (poll(1, "[0 1]") + &send(0, 1, 0), vec!["G1c-realtime"]),
        (poll(1, "[0 1]"), vec!["unexpected"]),
    ];
    for (text, expected) in cases {
        let found = found(Workload::Kafka, &text);
        let counts: BTreeMap<&str, usize> = expected.into_iter().map(|name| (name, 1)).collect();
        assert_eq!(found.counts, counts, "{text}{found:?}");
    }
}

/// After an assign a consumer may begin anywhere in the keys that are new to it, and brokers move one that subscribed.
#[test]
fn a_consumer_that_was_assigned_anew_may_go_back() {
    let all = "[0 1] [1 2] [5 3] [6 4]";
    let again = |between: &str| {
        let text = four() + &poll(1, all) + between + &poll(1, all);
        names(Workload::Kafka, &text)
    };
    let assign = |keys: &str| done(1, "assign", keys, keys);
    assert_eq!(again(&assign("[\"9\"]")), ["nonmonotonic-poll"]);
    assert!(again(&(assign("[\"8\"]") + &assign("[\"9\"]"))).is_empty());
    assert!(again(&done(1, "subscribe", "[\"9\"]", "[\"9\"]")).is_empty());
}

#[test]
fn a_report_shows_the_operations_of_each_fault() {
    let text = four() + &poll(1, "[0 1] [1 2] [5 3]");
    let history = history(&text);
    let found = Workload::Kafka.check(&history).expect("its notation");
    let report = Report::workload("a log", &history, Workload::Kafka, &found);
    assert_eq!(report.finding(), Finding::Violated);
    assert_eq!(report.headline(), "Faults: 1 unseen.");
    let text = report.explain();
    assert!(text.contains("unseen: message 4 of key 9"), "{text}");
    assert!(text.contains("line 7"), "{text}");
}

// jepsen-io/jepsen #324.
#[test]
fn a_read_with_a_write_has_those_that_returned_before_it() {
    let writes = done(0, "write", "1", "1") + &done(1, "write", "2", "2");
    let beside = event(2, "invoke", "write", "3") + &event(3, "invoke", "write", "4");
    let returned = event(2, "ok", "write", "3") + &event(3, "ok", "write", "4");
    let names = |read: &str| {
        let text = format!("{writes}{beside}{returned}{}", done(4, "read", "nil", read));
        names(Workload::CausalReverse, &text)
    };
    for read in ["[]", "[1]", "[1 2]", "[1 2 4]", "[2 1 3]"] {
        assert!(names(read).is_empty(), "{read}");
    }
    for read in ["[2]", "[1 3]", "[4]"] {
        assert_eq!(names(read), ["causal-reverse"], "{read}");
    }
    let text = writes + &done(4, "read", "nil", "[2]");
    let about = &found(Workload::CausalReverse, &text).faults[0].about;
    assert_eq!(about, "a read has 2 and not 1, whose write had returned before 2 was written");
}
