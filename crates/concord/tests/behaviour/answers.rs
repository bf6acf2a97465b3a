//! `concord check` on negative, erroneous and missing results.

use crate::common::{Ran, concord, folder};

/// Runs `concord check` on these events: process, type, function, value, and more fields.
fn check(events: &[(u8, &str, &str, &str)], flags: &[&str]) -> Ran {
    let here = folder("answers");
    let lines = events.iter().map(|(process, kind, function, rest)| {
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",{rest}}}\n")
    });
    std::fs::write(here.join("h.jsonl"), lines.collect::<String>()).expect("a file for the test");
    concord(&here, &[&["check", "h.jsonl"][..], flags].concat())
}

#[test]
fn a_refused_compare_and_set_whose_value_is_read_convicts() {
    let run = |answer: &str| {
        let events = [
            (0, "invoke", "write", "\"value\":1"),
            (0, "ok", "write", "\"value\":1"),
            (1, "invoke", "cas", "\"value\":[1,2]"),
            (1, "ok", "cas", answer),
            (0, "invoke", "read", "\"value\":null"),
            (0, "ok", "read", "\"value\":2"),
        ];
        check(&events, &["--model", "cas-register"])
    };
    assert_eq!(run("\"value\":true").code, 0);
    let refused = run("\"value\":false");
    assert!(refused.code == 1 && refused.out.contains("the cas in line 3"), "{refused:?}");
}

#[test]
fn a_lock_that_answers_null_beside_true_was_not_taken() {
    let run = |first: &str| {
        let events = [
            (1, "invoke", "acquire", "\"value\":null"),
            (1, "ok", "acquire", first),
            (2, "invoke", "acquire", "\"value\":null"),
            (2, "ok", "acquire", "\"value\":null"),
        ];
        check(&events, &["--model", "mutex"])
    };
    let taken = run("\"value\":true");
    assert!(
        taken.code == 0 && taken.out.contains("assumed: an acquire that answered null"),
        "{taken:?}"
    );
    assert_eq!(run("\"value\":null").code, 1, "both got it");
}

#[test]
fn a_run_in_which_nothing_succeeded_is_unknown() {
    let events = [
        (0, "invoke", "write", "\"value\":1"),
        (0, "fail", "write", "\"value\":1,\"error\":\"connection refused\""),
        (1, "invoke", "read", "\"value\":null"),
        (1, "fail", "read", "\"value\":null,\"error\":\"connection refused\""),
    ];
    let ran = check(&events, &["--model", "register"]);
    assert!(
        ran.code == 3
            && ran.out.contains("so this run shows nothing. Line 2: \"connection refused\"."),
        "{ran:?}"
    );
    let json = check(&events, &["--model", "register", "--json"]).json();
    assert!(json[0]["verdict"] == "unknown" && json[0]["reason"].is_string(), "{json:?}");
    let transactions =
        [(0, "invoke", "txn", "\"value\":[[\"w\",\"x\",1]]"), (0, "info", "txn", "\"value\":null")];
    assert_eq!(check(&transactions, &[]).code, 3);
}

#[test]
fn a_run_without_a_read_says_little() {
    let events = [(0, "invoke", "write", "\"value\":1"), (0, "ok", "write", "\"value\":1")];
    let ran = check(&events, &["--model", "register"]);
    assert!(ran.code == 0 && ran.out.contains("no read succeeded"), "{ran:?}");
    let json = check(&events, &["--model", "register", "--json"]).json();
    assert!(json[0]["notes"][0].to_string().contains("no read"), "{json:?}");
}
