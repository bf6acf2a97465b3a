//! `concord check` on files with several plausible readings, and on runs that tested nothing.

use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::common::{CONCORD, RunOutput, concord, temp_dir};

fn check(text: &str, flags: &str) -> RunOutput {
    let dir = temp_dir("readings");
    std::fs::write(dir.join("h"), text).expect("a test file");
    concord(&dir, &Vec::from_iter(["check", "h"].into_iter().chain(flags.split_whitespace())))
}

/// Checks three shards of a key-value history, and merges them.
fn merge(text: &str) -> RunOutput {
    let shards = [1, 2, 3].map(|it| check(text, &format!("--model kv --json --shard {it}/3")).out);
    let dir = temp_dir("readings-shards");
    std::fs::write(dir.join("shards"), shards.concat()).expect("a test file");
    concord(&dir, &["merge", "shards"])
}

#[track_caller]
fn assert_code(text: &str, flags: &str, code: i32) {
    let output = check(text, flags);
    assert_eq!(output.code, code, "{flags}\n{text}\n{output:?}");
}

/// Asserts that the file is ambiguous, and that the flags of each reading give this exit code.
#[track_caller]
fn assert_ambiguous(text: &str, flags: &str, expected: [(&str, i32); 2]) {
    let output = check(text, &format!("{flags} --json"));
    assert_eq!(output.code, 2, "{flags}\n{text}\n{output:?}");
    let json = output.json().remove(0);
    assert_eq!(json["verdict"], "ambiguous");

    for (index, (added, code)) in expected.into_iter().enumerate() {
        assert_eq!(json["readings"][index]["flags"], added, "{flags}\n{text}\n{json}");
        let kept = if added.contains("--consistency") { "" } else { flags };
        assert_code(text, &format!("{kept} {}", added.replace('\'', "")), code);
    }
}

/// JSON lines. Each operation is a process, a function, a key, an argument, a type of completion
/// and a result, and may have a start and an end.
fn events(operations: &str) -> String {
    let pair = |operation: &str| {
        let fields: Vec<&str> = operation.split_whitespace().collect();
        let [process, f, key, argument, kind, result] = fields[..6] else { panic!("{operation}") };
        let event = |kind: &str, value: &str, time: Option<&&str>| {
            let time = time.map_or_else(String::new, |time| format!(r#","time":{time}"#));
            let key = if key == "-" { String::new() } else { format!(r#","key":"{key}""#) };
            format!(
                r#"{{"process":{process},"type":"{kind}","f":"{f}"{key},"value":{value}{time}}}"#
            ) + "\n"
        };
        event("invoke", argument, fields.get(6)) + &event(kind, result, fields.get(7))
    };
    operations.split(';').map(pair).collect()
}

/// Like [`events`], with each read or write as a transaction.
fn transactions(operations: &str) -> String {
    let convert = |operation: &str| {
        let fields: Vec<&str> = operation.split_whitespace().collect();
        let [process, f, key, argument, kind, result] = fields[..6] else { panic!("{operation}") };
        let f = if f == "get" { "r" } else { "w" };
        let [argument, result] = [argument, result].map(|it| format!(r#"[["{f}","{key}",{it}]]"#));
        format!("{process} txn - {argument} {kind} {result} {}", fields[6..].join(" "))
    };
    events(&Vec::from_iter(operations.split(';').map(convert)).join(";"))
}

const STARTS_AT_0: &str = "0 get x null ok 0; 0 put x 1 ok 1; 1 get x null ok 1; 2 get x null ok 1";

#[test]
fn initial_value_is_not_guessed() {
    let expected = [("--initial nil", 1), ("--initial 0", 0)];
    for level in ["linearizable", "sequential", "causal", "pram", "staleness", "all"] {
        assert_ambiguous(&events(STARTS_AT_0), &format!("--consistency {level}"), expected);
    }
    for flags in ["", "--consistency serializable", "--consistency all", "--model multi-register"] {
        assert_ambiguous(&transactions(STARTS_AT_0), flags, expected);
    }

    for (value, flag) in
        [("\"\"", "--initial '\"\"'"), ("50", "--initial 50"), ("false", "--initial false")]
    {
        let text = events(&STARTS_AT_0.replace("ok 0", &format!("ok {value}")));
        assert_ambiguous(&text, "", [("--initial nil", 1), (flag, 0)]);
    }
    let used = events("0 get x null ok 7; 0 get y null ok 8");
    assert_ambiguous(&used, "", [("--initial nil", 1), ("--initial unknown", 0)]);
    let rewritten = transactions("0 get x null ok 0; 0 put x 0 ok 0");
    assert_ambiguous(&rewritten, "", [("--initial nil", 1), ("--initial unknown", 0)]);
    let counter = events("0 read - null ok 10; 0 add - 1 ok 1; 1 read - null ok 11");
    assert_ambiguous(&counter, "--model counter", [("--initial 0", 1), ("--initial 10", 0)]);
    let exercise = "T1: r(x,50) w(x,10); T2: r(x,10)";
    assert_ambiguous(exercise, "", [("--initial 0", 1), ("--initial 50", 0)]);
}

#[test]
fn implausible_initial_value_leaves_violation() {
    for operations in [
        "0 get x null ok 0; 0 put x 1 ok 1; 1 get x null ok 0",
        "0 get x null ok 5; 1 put x 5 ok 5",
        "0 put x 1 ok 1; 1 get x null ok null; 1 get x null ok 1",
    ] {
        assert_code(&events(operations), "", 1);
        assert_code(&transactions(operations), "", 1);
    }

    let garbage = "0 put x 1 ok 1; 1 get x null ok 9";
    assert_code(&events(garbage), "--consistency sequential", 1);
    assert_code(&transactions(garbage), "--consistency serializable", 1);
}

#[test]
fn skewed_clock_is_ambiguous() {
    let interleaved =
        "1 get x null ok null 1 2; 0 put x 1 ok 1 100 110; 1 get x null ok null 50 60";
    let consecutive = "0 put x 1 ok 1 100 110; 1 get x null ok null 50 60";
    let overlapping = "0 put x 1 ok 1 10 20; 1 get x null ok null 5 15";
    for operations in [interleaved, consecutive, overlapping] {
        for text in [events(operations), transactions(operations)] {
            for flags in ["", "--consistency all"] {
                assert_ambiguous(&text, flags, [("--order times", 0), ("--order lines", 1)]);
            }
        }
        assert_code(&events(operations), "--consistency sequential", 0);
        assert_eq!(merge(&events(operations)).code, 2);
    }
    let expected = [("--order times", 0), ("--order lines", 0)];
    assert_ambiguous(&events(interleaved), "--consistency staleness", expected);
}

/// Each client writes both lines when its operation has ended.
#[test]
fn operations_logged_late_are_not_ambiguous() {
    let log = "1 get x null ok 1 20 30; 0 put x 1 ok 1 10 40; 1 get x null ok 1 35 50";
    assert_code(&events(log), "", 0);
    assert_code(&transactions(log), "", 0);

    // The clock of client 1 may be behind.
    let skewed = "0 put x 1 ok 1 10 40; 1 get x null ok null 20 30; \
                  0 get x null ok 1 50 80; 1 get x null ok 1 60 70";
    for text in [events(skewed), transactions(skewed)] {
        assert_ambiguous(&text, "", [("--order times", 0), ("--order lines", 1)]);
    }
}

#[test]
fn blank_lines_do_not_hide_overlap() {
    // The clock of client 1 is 15 behind.
    let log = "0 put x 1 ok 1 100 150; 1 get x null ok null 95 125; \
               1 get x null ok 1 185 245; 0 get x null ok 1 205 230; \
               0 put x 2 ok 2 310 330; 1 get x null ok 2 297 301";
    for log in [events(log), transactions(log)] {
        let lines: Vec<&str> = log.lines().collect();
        let nested = lines.chunks(4).flat_map(|it| [it[0], it[2], it[3], it[1]]);
        let spaced = nested.collect::<Vec<_>>().join("\n\n");
        assert_ambiguous(&spaced, "", [("--order times", 1), ("--order lines", 0)]);
    }
}

#[test]
fn timestamps_of_completions_alone_leave_order_of_lines() {
    let stamped = |text: String| text.replace(r#","time":0"#, "").replace("time", "timestamp");
    let shared = "0 put x 1 ok 1 0 20; 1 get x null ok 1 0 19; 0 get x null ok 1 0 30";
    let stale = "0 put x 1 ok 1 0 20; 1 get x null ok null 0 19; 0 get x null ok null 0 30";
    let concatenated = "0 put x 1 ok 1 0 10; 0 put x 2 ok 2 0 30; 1 get x null ok 2 0 20";
    for format in [events, transactions] {
        for (log, code) in [(shared, 0), (stale, 2), (concatenated, 2)] {
            assert_code(&stamped(format(log)), "", code);
        }

        // The timestamps decrease only between operations that overlap.
        let text = stamped(format(stale));
        let mut lines: Vec<&str> = text.lines().collect();
        lines.swap(1, 2);
        assert_code(&lines.join("\n"), "", 1);
    }
    assert_eq!(merge(&stamped(events(shared))).code, 0);

    // Only the key of another shard contradicts the lines.
    let log = "0 put x 1 ok 1 0 20; 1 get x null ok null 0 25; 0 get y null ok null 0 19";
    assert_code(&stamped(events(log)), "", 2);
    let mut codes = [1, 2, 3]
        .map(|it| check(&stamped(events(log)), &format!("--model kv --shard {it}/3")).code);
    codes.sort_unstable();
    assert_eq!(codes, [0, 0, 2]);

    // If calls have timestamps, one that is missing does not make the others irrelevant.
    assert_code(&events("0 put x 1 ok 1 10 40; 1 get x null ok 1 20 30; 0 put x 2 ok 2"), "", 2);
}

#[test]
fn completions_out_of_order_prove_no_violation() {
    for format in [events, transactions] {
        for untimed in ["", "; 0 put y 1 info 1"] {
            let completions = |third_end: u32, last_value: u32| {
                let text = format(&format!(
                    "0 put x 1 ok 1 0 5; 1 get x null ok 1 0 6; 0 put x 2 ok 2 0 {third_end}; \
                     1 get x null ok 1 0 10; 1 get x null ok {last_value} 0 35{untimed}"
                ));
                Vec::from_iter(text.lines().filter(|line| !line.contains("invoke"))).join("\n")
            };

            // By the timestamps, the last read may have begun before the second write ended.
            assert_code(&completions(30, 1), "", 2);
            assert_code(&completions(30, 1), "--order lines", 1);
            assert_code(&completions(30, 2), "", 0);
            assert_code(&completions(8, 1), "", 1);
        }
    }
}

#[test]
fn concatenated_logs_are_not_ambiguous() {
    let logs =
        "0 put x 1 ok 1 1 2; 0 put x 2 ok 2 5 6; 1 get x null ok 1 3 4; 1 get x null ok 2 7 8";
    assert_code(&events(logs), "", 0);
    assert_code(&transactions(logs), "", 0);
    assert_eq!(merge(&events(logs)).code, 0);

    let reader_first = "1 get x null ok 1 30 40; 0 put x 1 ok 1 10 20";
    let two_threads_first = "0 put x 1 ok 1 1 2; 1 get x null ok 1 3 4; 0 put x 2 ok 2 7 8; \
                             2 get x null ok 1 5 6; 2 get x null ok 2 9 10";
    for logs in [reader_first, two_threads_first] {
        assert_code(&events(logs), "", 0);
    }
}

#[test]
fn index_and_jepsen_define_order_of_ties() {
    let text = events("0 put x 1 ok 1 1 2; 1 get x null ok null 2 3");
    assert_ambiguous(&text, "", [("--order lines", 1), ("--order times", 0)]);

    let history = consistency::parse(text.as_bytes(), consistency::Format::JsonLines).unwrap();
    assert_code(&consistency::history::write_json_lines(&history), "", 1);
    let edn = "{:process 0 :type :invoke :f :write :value 1 :time 1} {:process 0 :type :ok :f :write :time 2}
               {:process 1 :type :invoke :f :read :time 2} {:process 1 :type :ok :f :read :value nil :time 3}";
    assert_code(edn, "", 1);
}

#[test]
fn failed_cas_is_ambiguous_only_if_its_value_matched() {
    let expected = [("--false-cas mismatch", 1), ("--false-cas fail", 0)];
    for end in [
        "ok false",
        r#"fail null,"error":"precondition""#,
        r#"fail null,"error":["precondition-failed","text"]"#,
    ] {
        let text =
            |old| events(&format!("0 put x 1 ok 1; 0 cas x [{old},2] {end}; 0 get x null ok 1"));
        for flags in ["", "--model cas-register", "--consistency sequential", "--consistency all"] {
            assert_ambiguous(&text(1), flags, expected);
            assert_code(&text(7), flags, 0);
        }
        assert_eq!([1, 7].map(|old| merge(&text(old)).code), [2, 0]);
    }

    let rejected =
        r#"0 put x 1 ok 1; 0 cas x [1,2] fail null,"error":"no-leader"; 0 get x null ok 1"#;
    assert_code(&events(rejected), "", 0);
    let whole =
        r#"{"process":0,"f":"cas","value":[1,2],"error":"precondition-failed","start":1,"end":2}"#;
    assert_code(whole, "--initial 1", 2);
}

#[test]
fn schedule_is_ambiguous_if_grouping_matters() {
    let lost_update = "T1: r(x,0); T2: r(x,0); T2: w(x,2); T1: w(x,1)";
    let expected = [("--transactions step", 0), ("--transactions client", 1)];
    for level in ["serializable", "strict-serializable", "snapshot-isolation"] {
        let flags = format!("--consistency {level}");
        assert_ambiguous(lost_update, &flags, expected);
        assert_ambiguous(&lost_update.replace('T', "C"), &flags, expected);
    }
    for flags in ["", "--consistency all"] {
        assert_ambiguous(lost_update, flags, [("--model register", 0), expected[1]]);
    }
    assert_code(lost_update, "--consistency read-committed", 0);

    // T1 begins first, but follows T2.
    assert_code("T1: r(y,0); T2: w(x,1); T1: r(x,1)", "--consistency strict-serializable", 0);
    assert_code("A: w(x,1); A: r(x,0)", "--consistency serializable", 0);
    assert_code("A: w(x,1); B: r(x,1); A: w(x,2); B: r(x,2)", "", 0);
}

#[test]
fn padded_rows_are_ambiguous_if_columns_matter() {
    let timeline = "P1: W(x)1        W(x)2\nP2:        R(x)1       R(x)2";
    for (text, level, code) in [
        (timeline, "linearizable", 1),
        ("P1:\t\tR(x)0\nP2:\tW(x)1", "linearizable", 0),
        ("P1: W(x)1\nP2:    R(x)0", "linearizable", 1),
        ("T1: w(x,1)        w(y,1)\nT2:        r(x,0)", "strict-serializable", 1),
    ] {
        let expected = [("--order lines", code), ("--order columns", 1 - code)];
        assert_ambiguous(text, &format!("--consistency {level}"), expected);
    }
    let expected =
        [("--transactions step --order lines", 1), ("--model register --order columns", 0)];
    assert_ambiguous(timeline, "", expected);
    assert_code(timeline, "--consistency sequential", 0);
    assert_code(&events(STARTS_AT_0), "--initial 0 --order columns", 2);
}

#[test]
fn names_and_single_spaces_are_no_timeline() {
    for (text, code) in [
        ("Maximiliane: R(x)0\nB: W(x)1", 0),
        ("Charlotte:\tW(x)1\nBob:\tR(x)0", 1),
        ("Alice: W(x)1 W(x)2\nBo:    R(x)1", 1),
        ("P1: W(x)1; W(x)2\nP2:  R(x)1", 1),
        ("P1:    W(x)1, W(x)2   # twice\nP2:    R(x)1", 1),
        ("P1: W(x)1\nP2:        R(x)0", 1),
    ] {
        assert_code(text, "--consistency linearizable", code);
    }
}

#[test]
fn causal_is_ambiguous_only_in_an_exercise() {
    let expected = [("--consistency weak-causal", 0), ("--consistency causal-memory", 1)];
    let flags = "--consistency causal";
    assert_ambiguous("P1: W(x)a\nP2: W(x)b\nP3: R(x)a R(x)b R(x)a", flags, expected);
    assert_code("P1: W(x)a\nP2: W(x)b\nP3: R(x)a R(x)b", flags, 0);

    let reads = "2 get x null ok 1; 2 get x null ok 2; 2 get x null ok 1";
    assert_code(&events(&format!("0 put x 1 ok 1; 1 put x 2 ok 2; {reads}")), flags, 0);
}

#[test]
fn undecided_reading_makes_verdict_unknown() {
    // If the keys start at 0, a read of 0 does not identify its write.
    let text = events("0 get x null ok 0; 0 put x 0 ok 0");
    let output = check(&text, "--consistency causal");
    assert!(output.code == 3 && output.out.contains("With --initial 0"), "{output:?}");
}

#[test]
fn ambiguity_shows_in_directories_reports_and_merges() {
    let dir = temp_dir("readings-directory");
    std::fs::create_dir(dir.join("runs")).expect("a test directory");
    std::fs::write(dir.join("runs/a.jsonl"), events(STARTS_AT_0)).expect("a test file");
    std::fs::write(dir.join("runs/b.txt"), "A: w(x,1); B: r(x,1)").expect("a test file");

    let output = concord(&dir, &["check", "runs", "--report", "page.html"]);
    assert!(
        output.code == 2 && output.out.contains("0 unknown, 0 unusable, 1 ambiguous"),
        "{output:?}"
    );
    let page = std::fs::read_to_string(dir.join("page.html")).expect("the report");
    assert!(page.contains("<strong>ambiguous") && page.contains("--initial 0"));

    let merged = merge(&events(STARTS_AT_0));
    assert!(merged.code == 2 && merged.out.contains("with --initial 0"), "{merged:?}");
    for key in ["a", "b", "c", "d"] {
        let stale = format!("{STARTS_AT_0}; 0 put {key} 1 ok 1; 0 get {key} null ok null");
        assert_eq!(merge(&events(&stale)).code, 1);
    }
}

#[test]
fn standard_input_has_several_readings() {
    let mut command = Command::new(CONCORD);
    command.args(["check", "-"]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn().expect("the program");
    let text = events(STARTS_AT_0);
    child.stdin.take().expect("a pipe").write_all(text.as_bytes()).expect("an open pipe");

    let output = child.wait_with_output().expect("the output");
    assert!(output.status.code() == Some(2) && output.stdout.starts_with(b"ambiguous"));
}

#[test]
fn run_that_tested_nothing_is_unknown() {
    for (operations, code) in [
        ("0 put x 1 ok 1; 1 get x null info null", 3),
        ("0 put x 1 info 1; 1 get x null ok null", 3),
        ("0 put x 1 info 1; 1 get x null ok 1", 0),
    ] {
        for level in ["linearizable", "sequential", "causal", "staleness", "all"] {
            assert_code(&events(operations), &format!("--consistency {level}"), code);
        }
        for flags in ["", "--consistency all", "--model multi-register"] {
            assert_code(&transactions(operations), flags, code);
        }
        assert_eq!(merge(&events(operations)).code, code);
    }

    for (model, write, read, before, after) in [
        ("counter", "add", "read", "0", "1"),
        ("pn-counter", "add", "read", "0", "1"),
        ("counter-bounds", "add", "read", "0", "1"),
        ("set", "add", "read", "[]", "[1]"),
        ("queue", "enqueue", "dequeue", "null", "1"),
        ("stack", "push", "pop", "null", "1"),
    ] {
        let flags = format!("--model {model}");
        let text = |result| events(&format!("0 {write} - 1 info 1; 1 {read} - null ok {result}"));
        assert_code(&text(before), &flags, 3);
        assert_code(&text(after), &flags, 0);
        assert_code(&events(&format!("0 {write} - 1 ok 1; 1 {read} - null info null")), &flags, 3);
    }
    assert_code(&events("0 put x 1 ok null; 0 put x 2 ok 1"), "--model map", 0);
    assert_code(&events("0 add - 1 ok true; 0 add - 1 ok false"), "--model set", 0);
}

#[test]
fn convergence_needs_two_readers_of_a_key() {
    let flags = "--consistency convergence";
    assert_code("A: w(x,1); B: r(x,1)", flags, 3);
    assert_code("A: w(x,1) w(y,1); A: r(y,1); B: r(x,1)", flags, 3);
    assert_code("A: w(x,1); A: r(x,1); B: r(x,1)", flags, 0);
}

#[test]
fn all_models_exit_as_the_strongest() {
    for (text, code) in [
        ("A: w(x,1); A: r(x,0)", 1),
        ("A: w(x,1); B: r(x,0)", 1),
        ("A: w(x,1); B: r(x,1)", 0),
        ("A: w(x,1); B: w(x,1); C: r(x,1)", 0),
        ("A: w(x,1) w(y,1); B: r(x,1) r(y,1)", 0),
    ] {
        assert_code(text, "--consistency all", code);
    }
}
