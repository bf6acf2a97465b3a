//! `concord check`: verdicts, evidence, formats and invalid input.

use std::path::Path;

use crate::common::{RunOutput, concord, temp_dir};

const HOLDS: &str = r#"{"process":0,"type":"invoke","f":"write","value":3}
{"process":0,"type":"ok","f":"write","value":3}
{"process":1,"type":"invoke","f":"read","value":null}
{"process":1,"type":"ok","f":"read","value":3}
"#;

const STALE: &str = "[{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 0, :type :invoke, :f :write, :value 2}
{:process 0, :type :ok, :f :write, :value 2}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 1}]
";

fn check(dir: &Path, file: &str, text: &str, arguments: &[&str]) -> RunOutput {
    std::fs::write(dir.join(file), text).expect("a test file");
    concord(dir, &[&["check", file][..], arguments].concat())
}

#[test]
fn valid_history_exits_with_0() {
    let dir = temp_dir("check-holds");
    let output = check(&dir, "h.jsonl", HOLDS, &["--model", "register", "--json"]);
    assert_eq!(output.code, 0, "{output:?}");
    let object = &output.json()[0];
    assert_eq!(object["verdict"], "holds");
    assert_eq!(object["operations"], 2);
    assert_eq!((&object["file"], &object["model"]), (&"h.jsonl".into(), &"register".into()));
    assert!(object["seconds"].is_f64());
}

#[test]
fn violation_exits_with_1_and_prints_evidence() {
    let dir = temp_dir("check-stale");
    let output = check(&dir, "h.edn", STALE, &["--model", "cas-register"]);
    assert_eq!(output.code, 1, "{output:?}");
    assert!(output.out.contains("violated"), "{}", output.out);
    assert!(output.out.contains("line 5     process 1 read -> ok 1"), "{}", output.out);
}

#[test]
fn worst_verdict_determines_exit_code() {
    let dir = temp_dir("check-several");
    std::fs::write(dir.join("good.jsonl"), HOLDS).expect("a file");
    let output = check(&dir, "bad.edn", STALE, &["good.jsonl", "--model", "register", "--json"]);
    assert_eq!(output.code, 1, "{output:?}");
    let verdicts: Vec<_> = output.json().iter().map(|row| row["verdict"].clone()).collect();
    assert_eq!(verdicts, ["violated", "holds"]);
}

// A checker that guesses the initial value is unsound.
#[test]
fn initial_flag_sets_initial_value() {
    let dir = temp_dir("check-initial");
    let read = r#"{"process":1,"type":"invoke","f":"read","value":null}
{"process":1,"type":"ok","f":"read","value":5}
"#;
    for (initial, code) in [("5", 0), ("6", 1), ("nil", 1), ("five", 1)] {
        let output = check(&dir, "h.jsonl", read, &["--model", "register", "--initial", initial]);
        assert_eq!(output.code, code, "initial {initial}: {output:?}");
    }
}

#[test]
fn bad_input_names_file_line_and_column() {
    let dir = temp_dir("check-bad");
    let broken =
        "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\n{\"process\":0,\"type\":\"okay\"}\n";
    let output = check(&dir, "h.jsonl", broken, &["--model", "register"]);
    assert_eq!(output.code, 2, "{output:?}");
    assert!(output.err.contains("h.jsonl: line 2, column 21"), "{}", output.err);

    let output = check(&dir, "noise.bin", "\u{1}\u{2}\u{3}", &["--model", "register"]);
    assert_eq!(output.code, 2);
    assert!(output.err.contains("--format"), "{}", output.err);

    let output = concord(&dir, &["check", "absent.edn", "--model", "register"]);
    assert_eq!(output.code, 2);
    assert!(output.err.contains("absent.edn"), "{}", output.err);
}

#[test]
fn unusable_file_does_not_stop_other_checks() {
    let dir = temp_dir("check-mixed");
    let output = check(&dir, "good.jsonl", HOLDS, &["absent.edn", "--model", "register"]);
    assert_eq!(output.code, 2, "{output:?}");
    assert!(output.out.contains("holds"), "{}", output.out);
    assert!(output.err.contains("absent.edn"), "{}", output.err);
}

#[test]
fn invalid_flags_are_rejected() {
    let dir = temp_dir("check-flags");
    for (flags, hint) in [
        (&["--model", "heap"][..], "cas-register"),
        (&["--model", "register", "--timeout", "0"], "above 0"),
        (&["--model", "register", "--timeout", "NaN"], "above 0"),
        (&["--model", "register", "--format", "csv"], "jepsen-edn"),
    ] {
        let output = check(&dir, "h.jsonl", HOLDS, flags);
        assert_eq!(output.code, 2, "{flags:?}: {output:?}");
        assert!(output.err.contains(hint), "{flags:?}: {}", output.err);
    }
}

// Forty writes that never returned, and a read of a value that was never written. The checker would
// have to try every order of the writes.
#[test]
fn timeout_exits_with_unknown() {
    use std::fmt::Write as _;

    let dir = temp_dir("check-unknown");
    let mut text = String::new();
    for process in 0..40 {
        let _ = writeln!(
            text,
            r#"{{"process":{process},"type":"invoke","f":"cas","value":[{},{}]}}"#,
            process % 7,
            process * 5 % 7
        );
    }
    for (process, value) in [(50, 1), (51, 3), (52, 2), (53, 99)] {
        let _ = writeln!(text, r#"{{"process":{process},"type":"invoke","f":"read"}}"#);
        let _ = writeln!(text, r#"{{"process":{process},"type":"ok","f":"read","value":{value}}}"#);
    }

    let flags = ["--model", "cas-register", "--initial", "0", "--timeout", "0.000001", "--json"];
    let output = check(&dir, "h.jsonl", &text, &flags);
    assert_eq!(output.code, 3, "{output:?}");
    assert_eq!(output.json()[0]["verdict"], "unknown");
    assert_eq!(output.json()[0]["reason"], "timed out after 0.000001 s");
}

#[test]
fn timeout_on_registers_recommends_lists() {
    let dir = temp_dir("recommends-lists");
    for (write, level) in [("w", "serializable"), ("w", "all"), ("append", "serializable")] {
        let text = format!("{{:type :ok, :value [[:{write} 1 2]]}}");
        let flags = ["--consistency", level, "--timeout", "0.000001", "--json"];
        let output = check(&dir, "h.edn", &text, &flags);
        assert_eq!(output.code, 3, "{output:?}");
        assert_eq!(output.json()[0]["hint"].to_string().contains("list appends"), write == "w");
    }
}

#[test]
fn explain_prints_evidence_and_longest_order() {
    let dir = temp_dir("check-explain");
    let output = check(&dir, "h.edn", STALE, &["--model", "register", "--explain"]);
    assert_eq!(output.code, 1, "{output:?}");
    for part in [
        "Not linearizable",
        "A  line 1     process 0 write 1 -> ok 1",
        "The longest valid order",
        "Then the object is in the state 2",
        "this result is impossible in this state",
        "How it was decided",
    ] {
        assert!(output.out.contains(part), "{part}: {}", output.out);
    }

    let output = check(&dir, "h.jsonl", HOLDS, &["--model", "register", "--explain"]);
    assert_eq!(output.code, 0, "{output:?}");
    assert!(
        output.out.contains("begins with") && output.out.contains("line 1     process 0 write 3")
    );
}

#[test]
fn model_is_detected_only_if_unambiguous() {
    let dir = temp_dir("check-guess");
    let keyed = HOLDS.replace("\"f\"", "\"key\":\"x\",\"f\"");
    let keyed = keyed.replace("write", "put").replace("read", "get");
    for (text, model) in [
        (HOLDS, "register"),
        (&HOLDS.replace("write", "put").replace("read", "get"), "register"),
        (&keyed, "kv"),
        (&HOLDS.replace("write", "push").replace("read", "pop"), "stack"),
    ] {
        let output = check(&dir, "h.jsonl", text, &["--json"]);
        let object = &output.json()[0];
        assert_eq!((output.code, &object["model"]), (0, &model.into()), "{output:?}");
        let assumed = object["assumed"][0].to_string();
        assert!(assumed.contains("since its functions are"), "{assumed}");
    }

    let queue = HOLDS.replace("write", "enqueue").replace("read", "dequeue");
    let set =
        HOLDS.replace("write", "add").replace("\"read\",\"value\":3", "\"read\",\"value\":[3]");
    for (text, hint) in [
        (queue, "which fit queue, unordered-queue"),
        (set, "which fit set, set-full"),
        (HOLDS.replace("read", "ponder"), "the functions are write, ponder. Name it"),
        (HOLDS.replace("read", "cas"), "the object is a cas-register"),
    ] {
        let output = check(&dir, "h.jsonl", &text, &[]);
        assert!(output.code == 2 && output.err.contains(hint), "{hint}: {output:?}");
    }
}

#[test]
fn consistency_flag_selects_weaker_models() {
    let dir = temp_dir("check-levels");
    for (level, code) in
        [("linearizable", 1), ("sequential", 0), ("causal-memory", 0), ("causal", 0), ("pram", 0)]
    {
        let flags = ["--model", "register", "--consistency", level, "--json"];
        let output = check(&dir, "h.edn", STALE, &flags);
        assert_eq!(output.code, code, "{level}: {output:?}");
        assert_eq!(output.json()[0]["consistency"], level);
    }

    for (level, hint) in
        [("serializable", "applies to transactions"), ("linearisable", "linearizable")]
    {
        let output = check(&dir, "h.edn", STALE, &["--model", "register", "--consistency", level]);
        assert_eq!(output.code, 2, "{output:?}");
        assert!(output.err.contains(hint), "{}", output.err);
    }
}

/// Write skew: each transaction misses the other's append.
const SKEW: &str = "{:process 0 :type :invoke :f :txn :value [[:r 7 nil] [:append 8 1]]}
{:process 1 :type :invoke :f :txn :value [[:r 8 nil] [:append 7 2]]}
{:process 0 :type :ok :f :txn :value [[:r 7 []] [:append 8 1]]}
{:process 1 :type :ok :f :txn :value [[:r 8 []] [:append 7 2]]}
{:process 2 :type :invoke :f :txn :value [[:r 7 nil] [:r 8 nil]]}
{:process 2 :type :ok :f :txn :value [[:r 7 [2]] [:r 8 [1]]]}
";

#[test]
fn transaction_cycle_is_explained_edge_by_edge() {
    let dir = temp_dir("check-transactions");
    let output = check(&dir, "h.edn", SKEW, &["--explain"]);
    assert_eq!(output.code, 1, "{output:?}");
    for part in ["strict-serializable", "T0", "T1", "comes before", "come before itself"] {
        assert!(output.out.contains(part), "{part}: {}", output.out);
    }

    let flags = ["--consistency", "snapshot-isolation", "--json"];
    let output = check(&dir, "h.edn", SKEW, &flags);
    assert_eq!(
        (output.code, &output.json()[0]["model"]),
        (0, &serde_json::Value::Null),
        "{output:?}"
    );

    let output = check(&dir, "h.edn", SKEW, &["--consistency", "causal"]);
    assert_eq!(output.code, 2);
    assert!(output.err.contains("applies to single operations"), "{}", output.err);
}

#[test]
fn uncheckable_history_is_unknown_with_reason() {
    let dir = temp_dir("check-uncheckable");
    let twice = "[{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :write, :value 1}
{:process 1, :type :ok, :f :write, :value 1}
{:process 2, :type :invoke, :f :read, :value nil}
{:process 2, :type :ok, :f :read, :value 1}]
";
    let flags = ["--model", "register", "--consistency", "causal", "--json"];
    let output = check(&dir, "h.edn", twice, &flags);
    assert_eq!(output.code, 3, "{output:?}");
    let reason = output.json()[0]["reason"].to_string();
    assert!(reason.contains("not checkable") && reason.contains("more than once"), "{reason}");
}

#[test]
fn directory_is_checked_in_name_order() {
    let dir = temp_dir("check-folder");
    let runs = dir.join("runs");
    std::fs::create_dir_all(runs.join("deeper")).expect("a directory");
    for (name, text) in
        [("b.edn", STALE), ("a.jsonl", HOLDS), (".hidden", "noise"), ("deeper/c", "noise")]
    {
        std::fs::write(runs.join(name), text).expect("a file");
    }

    let output = concord(&dir, &["check", "runs", "--model", "register"]);
    assert_eq!(output.code, 1, "{output:?}");
    assert!(
        output.out.contains("2 files: 1 hold, 1 violated, 0 unknown, 0 unusable"),
        "{}",
        output.out
    );
    let (first, second) = (output.out.find("a.jsonl"), output.out.find("b.edn"));
    assert!(first < second, "{}", output.out);

    // A file of no known format is named, and counts as unusable.
    std::fs::write(runs.join("notes.txt"), "remember the milk").expect("a file");
    let output = concord(&dir, &["check", "runs", "--model", "register"]);
    assert_eq!(output.code, 2, "{output:?}");
    assert!(output.err.contains("notes.txt") && output.out.contains("1 unusable"), "{output:?}");

    let output = concord(&dir, &["check", "runs/deeper/absent", "--model", "register"]);
    assert_eq!(output.code, 2, "{output:?}");
    std::fs::create_dir(dir.join("empty")).expect("a directory");
    let output = concord(&dir, &["check", "empty", "--model", "register"]);
    assert!(output.code == 2 && output.err.contains("contains no file"), "{output:?}");
    let output = check(&dir, "nothing.edn", "", &["--model", "register"]);
    assert!(output.code == 2 && output.err.contains("the file is empty"), "{output:?}");
}

/// Twelve keys, of which the ninth has a stale read.
fn many_keys() -> String {
    let mut text = String::new();
    for key in 0..12 {
        let seen = if key == 8 { 1 } else { 2 };
        for (function, value) in [("put", 1), ("put", 2), ("get", seen)] {
            for kind in ["invoke", "ok"] {
                text.push_str(&format!(
                    "{{\"process\":{key},\"type\":\"{kind}\",\"f\":\"{function}\",\"key\":{key},\"value\":{value}}}\n"
                ));
            }
        }
    }
    text
}

#[test]
fn result_is_independent_of_job_count() {
    let dir = temp_dir("check-jobs");
    let run = |jobs: &str, page: &str| {
        let flags = ["--model", "kv", "--explain", "--json", "--jobs", jobs, "--report", page];
        let output = check(&dir, "h.jsonl", &many_keys(), &flags);
        assert_eq!(output.code, 1, "{output:?}");
        let mut object = output.json().remove(0);
        object["seconds"] = 0.into();
        let page = std::fs::read_to_string(dir.join(page)).expect("an HTML report");
        (object.to_string(), page)
    };

    let sequential = run("1", "one.html");
    for attempt in 0..5 {
        let parallel = run("2", "two.html");
        assert_eq!(sequential, parallel, "attempt {attempt}");
    }
}

#[test]
fn memory_limit_makes_verdict_unknown() {
    let dir = temp_dir("check-memory");
    let mut text = String::new();
    // Concurrent appends, and a read that no order explains. Each order is a distinct state in
    // memory. The put may have replaced the text at any time, so the read does not constrain the
    // order.
    text.push_str("{\"process\":20,\"type\":\"invoke\",\"f\":\"put\",\"key\":1,\"value\":\"z\"}\n");
    for kind in ["invoke", "ok"] {
        for process in 0..14 {
            text.push_str(&format!(
                "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"append\",\"key\":1,\"value\":\"p{process}\"}}\n"
            ));
        }
    }
    for kind in ["invoke", "ok"] {
        text.push_str(&format!(
            "{{\"process\":0,\"type\":\"{kind}\",\"f\":\"get\",\"key\":1,\"value\":\"never\"}}\n"
        ));
    }

    let flags = ["--model", "kv", "--memory", "1", "--timeout", "30", "--json"];
    let output = check(&dir, "h.jsonl", &text, &flags);
    assert_eq!(output.code, 3, "{output:?}");
    assert_eq!(output.json()[0]["reason"], "memory bound reached (1 MB, --memory)");
}

#[test]
fn report_shows_worst_file_and_requires_writable_path() {
    let dir = temp_dir("check-report");
    std::fs::write(dir.join("good.jsonl"), HOLDS).expect("a file");
    let flags = ["good.jsonl", "--model", "register", "--report", "page.html"];
    let output = check(&dir, "bad.edn", STALE, &flags);
    assert_eq!(output.code, 1, "{output:?}");
    let page = std::fs::read_to_string(dir.join("page.html")).expect("an HTML report");
    assert!(page.contains("<title>violated: bad.edn</title>"));

    for path in ["no/such/folder/page.html", "."] {
        let output = check(&dir, "bad.edn", STALE, &["--model", "register", "--report", path]);
        assert_eq!(output.code, 2, "{output:?}");
        assert!(output.err.contains(path) && output.out.is_empty(), "{output:?}");
    }

    // An existing report is kept if no input file is usable.
    let flags = ["check", "absent.edn", "--model", "register", "--report", "page.html"];
    assert_eq!(concord(&dir, &flags).code, 2);
    assert_eq!(std::fs::read_to_string(dir.join("page.html")).expect("an HTML report"), page);
}

/// A reader of the old file, or another writer, never sees a part of the new one.
#[test]
fn report_replaces_old_file_atomically() {
    let dir = temp_dir("replaced-report");
    std::fs::write(dir.join("h"), "A: w(x,1); B: r(x,1)").expect("a test file");
    std::fs::write(dir.join("report.html"), "old").expect("a test file");
    let old = std::fs::File::open(dir.join("report.html")).expect("the old report");

    assert_eq!(concord(&dir, &["check", "h", "--report", "report.html"]).code, 0);
    assert!(std::fs::read_to_string(dir.join("report.html")).expect("a report").contains("<html"));
    // Windows may reject the replacement of an open file.
    assert!(cfg!(windows) || std::io::read_to_string(old).expect("the old text") == "old");
}

#[test]
fn report_never_overwrites_input() {
    let dir = temp_dir("check-report-over");
    let runs = dir.join("runs");
    std::fs::create_dir_all(&runs).expect("a directory");
    std::fs::write(runs.join("h.jsonl"), HOLDS).expect("a file");
    for input in ["runs/h.jsonl", "runs"] {
        let report = ["--model", "register", "--report", "./runs/h.jsonl"];
        let output = concord(&dir, &[&["check", input][..], &report].concat());
        assert_eq!((output.code, output.out.as_str()), (2, ""), "{output:?}");
        assert!(output.err.contains("would replace this file"), "{output:?}");
        let content = std::fs::read_to_string(runs.join("h.jsonl")).expect("the history");
        assert_eq!(content, HOLDS);
    }
}

#[test]
fn help_has_examples_and_fits_80_columns() {
    let output = concord(&temp_dir("check-help"), &["check", "--help"]);
    assert_eq!(output.code, 0);
    for part in [
        "--explain --report why.html",
        r#"{"process":1,"type":"ok","f":"get","key":"x","value":3}"#,
        "info    its outcome is unknown",
        "--consistency snapshot-isolation",
        "--memory 512",
        "runs/",
        "Exit codes",
    ] {
        assert!(output.out.contains(part), "{part}");
    }

    let wide: Vec<&str> = output.out.lines().filter(|it| it.chars().count() > 80).collect();
    assert_eq!(wide, [""; 0]);
}

#[test]
fn consistency_all_reports_strongest_model() {
    let dir = temp_dir("check-all");
    let flags = ["--model", "register", "--consistency", "all"];
    let json = [&flags[..], &["--json"]].concat();
    let output = check(&dir, "h.edn", STALE, &json);
    assert_eq!(output.code, 1, "{output:?}");
    let object = &output.json()[0];
    assert_eq!(object["strongest"], serde_json::json!(["sequential"]));
    assert_eq!(object["models"]["linearizable"], "violated");
    assert_eq!(object["models"]["causal"], "holds");

    let explain = [&flags[..], &["--explain", "--report", "page.html"]].concat();
    let output = check(&dir, "h.edn", STALE, &explain);
    assert!(output.out.contains("The strongest that hold: sequential."), "{}", output.out);
    assert!(output.out.contains("why linearizable is violated"), "{}", output.out);

    let output = check(&dir, "h.edn", STALE, &flags);
    assert!(output.out.contains("strongest: sequential"), "{}", output.out);
    assert!(output.out.starts_with("violated  h.edn"), "{}", output.out);

    let output = check(&dir, "skew.edn", SKEW, &["--consistency", "all", "--json"]);
    assert_eq!(output.code, 1, "{output:?}");
    let strongest = serde_json::json!(["strong-session-snapshot-isolation"]);
    assert_eq!(output.json()[0]["strongest"], strongest);
}
