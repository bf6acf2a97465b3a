//! `concord check` on whole operations with equal timestamps.

use crate::common::{Ran, concord, folder};

/// Each operation is a client, a function, a key, a value, a start and an end (`null` if it is
/// indeterminate).
fn check(name: &str, operations: &[&str], flags: &str) -> Ran {
    let line = |operation: &&str| {
        let words: Vec<_> = operation.split(' ').collect();
        let [client, f, key, value, start, end] = words[..] else { panic!("{operation}") };
        let kind = if end == "null" { "info" } else { "ok" };
        format!(
            r#"{{"client":{client},"type":"{kind}","f":"{f}","key":"{key}","value":{value},"start":{start},"end":{end}}}"#
        )
    };
    let here = folder(name);
    let lines: Vec<_> = operations.iter().map(line).collect();
    std::fs::write(here.join("h.jsonl"), lines.join("\n")).expect("a file for the test");
    concord(&here, &["check", "h.jsonl"].into_iter().chain(flags.split(' ')).collect::<Vec<_>>())
}

#[test]
fn convergence_checks_every_key_and_tie() {
    for history in [
        &["0 write x 1 0 1", "0 read x null 2 3", "0 read y null 4 5"][..],
        &["0 write x 1 0 1", "0 read x null 1 2", "1 read y null 0 1", "1 read y null 1 2"],
    ] {
        let ran = check("ties-convergence", history, "--model register --consistency convergence");
        assert_eq!(ran.code, 1, "{ran:?}");
    }
}

#[test]
fn differing_last_reads_excuse_no_stale_read() {
    let history = [
        "0 write x 1 0 1",
        "0 read x null 2 3",
        "0 read x 1 4 5",
        "1 write y 2 6 null",
        "0 read y null 6 7",
        "2 read y 2 7 8",
    ];
    let ran = check("ties-differing", &history, "--model register --consistency convergence");
    assert_eq!(ran.code, 1, "{ran:?}");
}

#[test]
fn a_violation_across_keys_is_explained() {
    let history = ["0 write x 1 1 2", "0 read y null 2 3", "1 write y 1 1 2", "1 read x null 2 3"];
    let ran = check("ties-all", &history, "--model register --consistency all");
    assert!(ran.out.contains("linearizable holds for each key"), "{ran:?}");
}

#[test]
fn a_tied_read_suggests_the_initial_value() {
    let ran = check("ties-hint", &["0 read x 1 1 2", "0 write x 1 2 3"], "--model register");
    assert!(ran.out.contains("holds with --initial 1"), "{ran:?}");
}

#[test]
fn a_take_before_its_put_is_preexisting() {
    let history =
        ["0 dequeue x 1 1 2", "0 enqueue x 1 2 3", "1 enqueue x 2 1 2", "1 enqueue x 3 2 3"];
    let ran = check("ties-queue", &history, "--model queue --initial unknown");
    assert_eq!(ran.code, 0, "{ran:?}");
}
