//! `concord check` on whole operations with equal timestamps.

use crate::common::{RunOutput, concord, temp_dir};

/// Each operation is a client, a function, a key, a value, a start and an end (`null` if it is
/// indeterminate).
fn check(name: &str, operations: &[&str], flags: &str) -> RunOutput {
    let line = |operation: &&str| {
        let fields: Vec<_> = operation.split(' ').collect();
        let [client, f, key, value, start, end] = fields[..] else { panic!("{operation}") };
        let kind = if end == "null" { "info" } else { "ok" };
        format!(
            r#"{{"client":{client},"type":"{kind}","f":"{f}","key":"{key}","value":{value},"start":{start},"end":{end}}}"#
        )
    };
    let dir = temp_dir(name);
    let lines: Vec<_> = operations.iter().map(line).collect();
    std::fs::write(dir.join("h.jsonl"), lines.join("\n")).expect("a test file");
    concord(&dir, &["check", "h.jsonl"].into_iter().chain(flags.split(' ')).collect::<Vec<_>>())
}

#[test]
fn convergence_checks_every_key_and_tie() {
    for history in [
        &["0 write x 1 0 1", "0 read x null 2 3", "0 read y null 4 5"][..],
        &["0 write x 1 0 1", "0 read x null 1 2", "1 read y null 0 1", "1 read y null 1 2"],
    ] {
        let output =
            check("ties-convergence", history, "--model register --consistency convergence");
        assert_eq!(output.code, 1, "{output:?}");
    }
}

#[test]
fn differing_last_reads_do_not_hide_stale_read() {
    let history = [
        "0 write x 1 0 1",
        "0 read x null 2 3",
        "0 read x 1 4 5",
        "1 write y 2 6 null",
        "0 read y null 6 7",
        "2 read y 2 7 8",
    ];
    let output = check("ties-differing", &history, "--model register --consistency convergence");
    assert_eq!(output.code, 1, "{output:?}");
}

#[test]
fn cross_key_violation_is_explained() {
    let history = ["0 write x 1 1 2", "0 read y null 2 3", "1 write y 1 1 2", "1 read x null 2 3"];
    let output = check("ties-all", &history, "--model register --consistency all");
    assert!(output.out.contains("linearizable holds for each key"), "{output:?}");
}

#[test]
fn tied_read_gets_initial_value_hint() {
    let output = check("ties-hint", &["0 read x 1 1 2", "0 write x 1 2 3"], "--model register");
    assert!(output.out.contains("holds with --initial 1"), "{output:?}");
}

#[test]
fn dequeue_before_enqueue_takes_preexisting_value() {
    let history =
        ["0 dequeue x 1 1 2", "0 enqueue x 1 2 3", "1 enqueue x 2 1 2", "1 enqueue x 3 2 3"];
    let output = check("ties-queue", &history, "--model queue --initial unknown");
    assert_eq!(output.code, 0, "{output:?}");
}
