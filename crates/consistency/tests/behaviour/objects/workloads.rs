//! The checkers for Maelstrom and Jepsen workloads, on events as those tools write them.

use std::collections::BTreeMap;

use consistency::properties::{Workload, WorkloadReport};
use consistency::report::{Finding, Report};
use consistency::{Error, Format, History, parse};

/// A line of `history.edn`.
fn event(process: u64, kind: &str, function: &str, value: &str) -> String {
    format!("{{:process {process}, :type :{kind}, :f :{function}, :value {value}, :final? true}}\n")
}

/// An operation that returned before the next one is called.
fn done(process: u64, function: &str, call: &str, response: &str) -> String {
    event(process, "invoke", function, call) + &event(process, "ok", function, response)
}

fn history(text: &str) -> History {
    parse(text.as_bytes(), Format::JepsenEdn).expect("events")
}

fn found(workload: Workload, text: &str) -> WorkloadReport {
    workload.check(&history(text)).expect("valid notation")
}

fn names(workload: Workload, text: &str) -> Vec<&'static str> {
    found(workload, text).counts.into_keys().collect()
}

#[test]
fn echo_response_must_repeat_request() {
    let echoed = |text: &str| {
        let response = format!("{{:type \"echo_ok\", :echo \"{text}\", :in_reply_to 1}}");
        done(0, "echo", "\"Please echo 7\"", &response)
    };
    let lost = event(1, "invoke", "echo", "\"a\"") + &event(1, "info", "echo", "\"a\"");
    let right = found(Workload::Echo, &(echoed("Please echo 7") + &lost));
    assert_eq!((right.holds(), right.judged), (Some(true), 1));
    assert_eq!(found(Workload::Echo, &lost).holds(), None, "a timeout is inconclusive");

    let wrong = echoed("Please echo 8");
    assert_eq!(names(Workload::Echo, &wrong), ["wrong-echo"]);
    let result = Workload::Echo.check(&history(&done(0, "write", "1", "1")));
    assert!(matches!(result, Err(Error::Notation { line: 1, .. })));
}

/// Adds of 3 and -1, an indeterminate add of 10, a failed add, a stale read, and the last reads of
/// two processes.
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
fn final_counter_reads_must_equal_sum() {
    let found = |last| found(Workload::PnCounter, &counter(last));
    let right = found([2, 12]);
    assert_eq!((right.holds(), right.judged), (Some(true), 2));
    for wrong in [3, 7, 11, 102, 112, -1] {
        let found = found([2, wrong]);
        assert_eq!(found.holds(), Some(false), "{wrong}");
        let about = format!(
            "the last read of process 1 returned {wrong}, but the possible totals are 2, 12"
        );
        assert_eq!(found.faults[0].about, about);
    }
}

#[test]
fn read_concurrent_with_add_is_not_final() {
    let text =
        event(0, "invoke", "add", "3") + &done(1, "read", "nil", "0") + &event(0, "ok", "add", "3");
    assert_eq!(found(Workload::PnCounter, &text).holds(), None);
}

/// The example from Jepsen's own tests: a read during adds of 2 and 4, after an add of 1.
#[test]
fn counter_read_must_lie_within_bounds() {
    let concurrent = |read: &str| {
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
        let found = found(Workload::CounterBounds, &concurrent(&read.to_string()));
        assert_eq!(found.holds(), Some(is_within), "{read}");
    }

    let negative = |read: &str| {
        let open = event(0, "invoke", "add", "-5") + &event(0, "info", "add", "-5");
        open + &done(1, "add", "2", "2") + &done(1, "read", "nil", read)
    };
    assert!(names(Workload::CounterBounds, &negative("-3")).is_empty());
    let below = found(Workload::CounterBounds, &negative("-4"));
    let about = "process 1 read -4, but the possible totals are -3 to 2";
    assert_eq!((below.faults[0].name, &*below.faults[0].about), ("out-of-bounds", about));
}

fn send(process: u64, message: u64, offset: u64) -> String {
    let call = format!("[[:send \"9\" {message}]]");
    let response = format!("[[:send \"9\" [{offset} {message}]]]");
    done(process, "send", &call, &response)
}

fn poll(process: u64, messages: &str) -> String {
    let response = format!("[[:poll {{\"9\" [{messages}]}}]]");
    done(process, "poll", "[[:poll]]", &response)
}

/// Four messages at offsets with a gap.
fn four_sends() -> String {
    [(1, 0), (2, 1), (3, 5), (4, 6)].map(|(message, offset)| send(0, message, offset)).concat()
}

#[test]
fn kafka_in_order_polls_hold() {
    let crash = event(1, "invoke", "crash", "nil") + &event(1, "info", "crash", "nil");
    let lost = event(5, "invoke", "send", "[[:send \"9\" 8]]")
        + &event(5, "info", "send", "[[:send \"9\" 8]]");
    let text = four_sends()
        + &poll(1, "[0 1] [1 2]")
        + &crash
        + &lost
        + &done(2, "assign", "[\"9\"]", "[\"9\"]")
        + &poll(2, "[0 1]")
        + &poll(2, "[1 2] [5 3] [6 4]");

    let found = found(Workload::Kafka, &text);
    assert_eq!((found.holds(), found.judged), (Some(true), 4), "{found:?}");
    let unread = four_sends();
    assert_eq!(names(Workload::Kafka, &unread), [""; 0], "no violation without a poll");
}

#[test]
fn kafka_violations_use_jepsen_names() {
    let all = "[0 1] [1 2] [5 3] [6 4]";
    let failed = event(5, "invoke", "send", "[[:send \"9\" 8]]")
        + &event(5, "fail", "send", "[[:send \"9\" 8]]");
    let cases = [
        (four_sends() + &poll(1, "[0 1] [1 2] [5 3]"), vec!["unseen"]),
        // Process 1 skips message 3, which another process polled.
        (
            four_sends() + &poll(1, "[0 1] [1 2]") + &poll(1, "[6 4]") + &poll(2, all),
            vec!["poll-skip"],
        ),
        (four_sends() + &poll(1, "[0 1] [5 3]") + &poll(2, all), vec!["int-poll-skip"]),
        (
            four_sends() + &poll(1, "[0 1]") + &poll(1, "[5 3]") + &poll(2, "[6 4]"),
            vec!["lost-write", "poll-skip", "unseen"],
        ),
        (four_sends() + &poll(1, all) + &poll(1, "[6 4]"), vec!["nonmonotonic-poll"]),
        (four_sends() + &poll(1, all) + &poll(2, "[1 2] [0 1]"), vec!["int-nonmonotonic-poll"]),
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

/// After an assign, a consumer may start anywhere in its new keys. After a subscribe, the brokers
/// may move it at any time.
#[test]
fn reassigned_consumer_may_rewind() {
    let all = "[0 1] [1 2] [5 3] [6 4]";
    let again = |between: &str| {
        let text = four_sends() + &poll(1, all) + between + &poll(1, all);
        names(Workload::Kafka, &text)
    };
    let assign = |keys: &str| done(1, "assign", keys, keys);
    assert_eq!(again(&assign("[\"9\"]")), ["nonmonotonic-poll"]);
    assert!(again(&(assign("[\"8\"]") + &assign("[\"9\"]"))).is_empty());
    assert!(again(&done(1, "subscribe", "[\"9\"]", "[\"9\"]")).is_empty());
}

#[test]
fn report_lists_operations_of_violation() {
    let text = four_sends() + &poll(1, "[0 1] [1 2] [5 3]");
    let history = history(&text);
    let found = Workload::Kafka.check(&history).expect("valid notation");
    let report = Report::workload("a log", &history, Workload::Kafka, &found);
    assert_eq!(report.finding(), Finding::Violated);
    assert_eq!(report.headline(), "Anomalies: 1 unseen.");
    let text = report.explain();
    assert!(text.contains("unseen: message 4 of key 9"), "{text}");
    assert!(text.contains("line 7"), "{text}");
}

// jepsen-io/jepsen #324.
#[test]
fn causal_reverse_requires_earlier_writes() {
    let writes = done(0, "write", "1", "1") + &done(1, "write", "2", "2");
    let concurrent = event(2, "invoke", "write", "3") + &event(3, "invoke", "write", "4");
    let returned = event(2, "ok", "write", "3") + &event(3, "ok", "write", "4");
    let names = |read: &str| {
        let text = format!("{writes}{concurrent}{returned}{}", done(4, "read", "nil", read));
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
    assert_eq!(about, "a read contains 2 but not 1, whose write had returned before 2 was written");
}

/// The checkers skip what they cannot parse, so such an event could hide a violation.
#[test]
fn unreadable_operation_is_rejected() {
    let cases = [
        (Workload::Kafka, "send", "[[:poll]]", "[[:send 9 [0 1]]]"),
        (Workload::Kafka, "poll", "[[:send 9 1]]", "[[:poll {}]]"),
        (Workload::Kafka, "txn", "[[:peek]]", "[[:poll {}]]"),
        (Workload::Kafka, "send", "[[:send 9 1]]", "[[:send 9 [0]]]"),
        (Workload::Kafka, "poll", "[[:poll]]", "[[:poll 7]]"),
        (Workload::Kafka, "txn", "[[:send 9 1] [:poll]]", "[[:send 9 [0 1]] [:poll 7]]"),
        (Workload::PnCounter, "add", "nil", "nil"),
        (Workload::PnCounter, "add", "1", "false"),
        (Workload::PnCounter, "read", "nil", "[7]"),
        (Workload::CausalReverse, "write", "nil", "nil"),
        (Workload::CausalReverse, "write", "1", "false"),
        (Workload::CausalReverse, "read", "nil", "1"),
    ];
    for (workload, function, call, response) in cases {
        let history = parse(done(0, function, call, response).as_bytes(), Format::JepsenEdn);
        let result = history.and_then(|history| workload.check(&history));
        assert!(result.is_err(), "{function} {call} {response}");
    }
}

#[test]
fn kafka_transaction_sends_and_polls() {
    let transaction = |polled: &str| {
        let response = format!("[[:send \"9\" [nil 2]] [:poll {{\"9\" [{polled}]}}]]");
        send(0, 1, 0) + &done(1, "txn", "[[:send \"9\" 2] [:poll]]", &response)
    };
    assert_eq!(names(Workload::Kafka, &transaction("[0 1] [1 2]")), [""; 0]);
    assert_eq!(names(Workload::Kafka, &transaction("[0 1] [1 2] [2 1]"))[0], "duplicate");
}
