//! `concord check` on histories from Maelstrom and databases: missing results, final reads, failed
//! writes and explanations.

use crate::common::{RunOutput, concord, temp_dir};

/// A call and its completion as JSON lines. `call` and `end` are further fields.
fn operation(process: u8, function: &str, call: &str, kind: &str, end: &str) -> String {
    let event = |kind: &str, rest: &str| {
        let comma = if rest.is_empty() { "" } else { "," };
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\"{comma}{rest}}}\n")
    };
    event("invoke", call) + &event(kind, end)
}

fn update(function: &str, value: &str, kind: &str) -> String {
    let value = format!("\"value\":{value}");
    operation(0, function, &value, kind, &value)
}

fn returning(process: u8, function: &str, value: &str) -> String {
    operation(process, function, "", "ok", &format!("\"value\":{value}"))
}

fn final_read(process: u8, value: &str) -> String {
    returning(process, "read", &format!("{value},\"final?\":true"))
}

/// A transaction whose call already has the results, which are ignored there.
fn transaction(process: u8, steps: &str) -> String {
    let value = format!("\"value\":[{steps}]").replace('\'', "\"");
    operation(process, "txn", &value, "ok", &value)
}

fn check(operations: &[String], flags: &[&str]) -> RunOutput {
    let dir = temp_dir("verdicts");
    std::fs::write(dir.join("h.jsonl"), operations.concat()).expect("a test file");
    concord(&dir, &[&["check", "h.jsonl"][..], flags].concat())
}

#[track_caller]
fn expect(output: &RunOutput, code: i32, phrases: &[&str]) {
    let has = |phrase: &&str| output.out.contains(phrase) || output.err.contains(phrase);
    assert!(output.code == code && phrases.iter().all(has), "{phrases:?}: {output:#?}");
}

#[test]
fn missing_result_constrains_nothing() {
    for (write, read) in [("write", "read"), ("enqueue", "dequeue"), ("push", "pop")] {
        let model = if write == "enqueue" { &["--model", "queue"][..] } else { &[] };
        let run =
            |end| check(&[update(write, "1", "ok"), operation(1, read, "", "ok", end)], model);
        expect(&run(""), 3, &["in line 4 has no recorded result"]);
        let with_other_read =
            [update(write, "1", "ok"), returning(2, read, "1"), operation(1, read, "", "ok", "")];
        expect(&check(&with_other_read, model), 0, &["in line 6 has no recorded result"]);
        expect(&run("\"value\":null"), 1, &[]);
    }

    let put = operation(1, "put", "\"key\":1,\"value\":2", "ok", "");
    expect(&check(&[put.clone(), put], &["--model", "map"]), 3, &["the put in line 2"]);

    let read = |end| operation(1, "txn", "\"value\":[[\"r\",1,null]]", "ok", end);
    for end in ["", "\"value\":[[\"r\",1]]"] {
        for model in [&[][..], &["--model", "multi-register"]] {
            let alone = [transaction(0, "['w',1,5]"), read(end)];
            expect(&check(&alone, model), 3, &["no recorded result"]);
            let with_other_read = [transaction(0, "['w',1,5],['r',1,5]"), read(end)];
            expect(&check(&with_other_read, model), 0, &["no recorded result"]);
        }
    }
}

/// A store that has lost a key returns nil for it.
#[test]
fn nil_from_counter_set_or_bank_may_be_a_loss() {
    let transfer = r#"{"from":"a","to":"b","amount":1}"#;
    let cases = [
        ("counter", update("add", "1", "ok"), "1"),
        ("counter-bounds", update("add", "1", "ok"), "1"),
        ("set", update("add", "1", "ok"), "[1]"),
        ("set-full", update("add", "1", "ok"), "[1]"),
        ("bank --initial a=5,b=5", update("transfer", transfer, "ok"), r#"{"a":4,"b":6}"#),
    ];
    for (model, update, result) in cases {
        let lost = [update, returning(1, "read", result), returning(1, "read", "null")];
        let run = |flags: &str| {
            check(&lost, &Vec::from_iter(format!("--model {model} {flags}").split_whitespace()))
        };
        expect(&run(""), 2, &["--nil-reads value", "--nil-reads unknown"]);
        expect(&run("--nil-reads value"), 1, &[]);
        expect(&run("--nil-reads unknown"), 0, &["in line 6 has no recorded result"]);
    }

    let contains = |result| operation(1, "contains", "\"value\":1", "ok", result);
    let lost = [update("add", "1", "ok"), contains("\"value\":true"), contains("\"value\":null")];
    expect(&check(&lost, &["--model", "set"]), 2, &["--nil-reads value"]);
}

#[test]
fn nil_before_first_update_holds() {
    for (model, result) in [("counter", "1"), ("set", "[1]")] {
        let history =
            [returning(1, "read", "null"), update("add", "1", "ok"), returning(1, "read", result)];
        expect(&check(&history, &["--model", model]), 0, &["found the object empty"]);
    }
}

#[test]
fn jepsen_log_supplies_missing_poll_results() {
    let events = |last| {
        let sent = |n| {
            [
                (0, "invoke", "send", format!("[[:send 0 {n}]]")),
                (0, "ok", "send", format!("[[:send 0 [{n} {n}]]]")),
            ]
        };
        let polled = |seen| {
            [
                (1, "invoke", "poll", "[[:poll]]".to_owned()),
                (1, "ok", "poll", format!("[[:poll {seen}]]")),
            ]
        };
        [sent(0), polled("{0 [[0 0]]}"), sent(1), polled(last)].concat()
    };

    let dir = temp_dir("verdicts-run");
    let maps = events("").into_iter().map(|(process, kind, f, value)| {
        format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
    });
    std::fs::write(dir.join("history.edn"), maps.collect::<String>()).expect("a test file");
    expect(&concord(&dir, &["check", "."]), 3, &["the poll in line 8 has no recorded result"]);

    for (last, code) in [("{0 [[1 1]]}", 0), ("{}", 1)] {
        let lines = events(last)
            .into_iter()
            .map(|(process, kind, f, value)| format!("{process}\t:{kind}\t:{f}\t{value}\n"));
        std::fs::write(dir.join("history.txt"), lines.collect::<String>()).expect("a test file");
        expect(&concord(&dir, &["check", "."]), code, &["history.txt"]);
    }
    expect(&concord(&dir, &["check", "history.edn"]), 3, &[]);
}

#[test]
fn final_reads_select_model_and_must_converge() {
    let lagging = [update("broadcast", "7", "ok"), final_read(1, "[]"), final_read(0, "[7]")];
    expect(&check(&lagging, &[]), 1, &["Process 1 lacks 7", "eventual visibility"]);
    let counted = [update("add", "2", "ok"), returning(2, "read", "0"), final_read(1, "2")];
    expect(&check(&counted, &[]), 0, &["assumed: the object is a pn-counter"]);
    let as_text = [update("broadcast", "1", "ok"), final_read(1, "[\"1\"]")];
    expect(&check(&as_text, &[]), 1, &["1 was added as a number and read as text"]);
}

#[test]
fn history_with_only_failed_writes_is_unknown() {
    let nil = || returning(1, "read", "null");
    expect(&check(&[update("write", "1", "fail"), nil()], &[]), 3, &["no write succeeded"]);
    expect(&check(&[update("write", "1", "info"), nil()], &[]), 3, &["no write succeeded"]);
    expect(&check(&[update("write", "1", "info"), returning(1, "read", "1")], &[]), 0, &[]);
    expect(&check(&[update("write", "1", "fail"), returning(1, "read", "1")], &[]), 1, &[]);
    expect(&check(&[nil()], &["--model", "register"]), 0, &[]);

    let swaps =
        [update("write", "1", "ok"), update("cas", "[2,3]", "fail"), returning(1, "read", "1")];
    expect(&check(&swaps, &[]), 0, &["no cas succeeded"]);
    let aborted = [update("txn", "[[\"w\",1,1]]", "fail"), transaction(1, "['r',1,null]")];
    expect(&check(&aborted, &[]), 3, &["No write succeeded"]);
}

#[test]
fn merge_detects_that_all_writes_failed() {
    let dir = temp_dir("verdicts-shards");
    let history = [update("write", "1", "fail"), returning(1, "read", "null")].concat();
    std::fs::write(dir.join("h.jsonl"), history).expect("a test file");
    for (share, file) in [("1/2", "1.json"), ("2/2", "2.json")] {
        let output =
            concord(&dir, &["check", "h.jsonl", "--model", "register", "--json", "--shard", share]);
        std::fs::write(dir.join(file), output.out).expect("a test file");
    }
    expect(&concord(&dir, &["merge", "1.json", "2.json"]), 3, &["no write succeeded"]);
}

#[test]
fn staleness_reports_smallest_k() {
    let run = |read| {
        let history =
            [update("write", "1", "ok"), update("write", "2", "ok"), returning(1, "read", read)];
        check(&history, &["--consistency", "staleness"])
    };
    expect(&run("1"), 0, &["k = 2"]);
    expect(&run("9"), 1, &["No staleness explains the reads"]);
}

#[test]
fn stale_snapshot_violates_only_strong_snapshot_isolation() {
    let history = [transaction(0, "['append','x',1]"), transaction(1, "['r','x',[]]")];
    let run = |level| check(&history, &["--consistency", level]);
    expect(&run("strong-snapshot-isolation"), 1, &["G-single-realtime"]);
    expect(&run("strong-session-snapshot-isolation"), 0, &[]);
    expect(&run("all"), 1, &["respects real-time order is strong-read-committed"]);
}

#[test]
fn write_skew_shows_values_and_postgresql_note() {
    let skew = [
        transaction(0, "['r','x',0],['w','y',1],['w','idle',1]"),
        transaction(1, "['r','y',0],['w','x',1]"),
    ];
    for initial in ["0", "unknown"] {
        let output = check(&skew, &["--initial", initial, "--consistency", "all", "--explain"]);
        assert!(!output.out.contains("null"), "{output:#?}");
    }
    let output = check(&skew, &["--initial", "0", "--consistency", "repeatable-read", "--explain"]);
    expect(
        &output,
        1,
        &["read \"x\" = 0, write \"y\" 1, … ->", "T0 read 0 from \"x\"", "PostgreSQL"],
    );
    expect(&check(&skew, &["--initial", "0", "--consistency", "all"]), 1, &["PostgreSQL"]);
}

#[test]
fn explanations_name_the_contradiction() {
    let appends = transaction(0, "['append','x',1],['append','x',2],['append','x',3]");
    let twice = [
        appends,
        transaction(1, "['append','x',4]"),
        transaction(2, "['r','x',[1,2,3]],['r','x',[1,2,3,4]]"),
    ];
    let output = check(&twice, &["--consistency", "snapshot-isolation", "--explain"]);
    expect(&output, 1, &["1. T2 read \"x\" twice and found two lists: [1 2 3], then [… 2 3 4]."]);
    assert!(!output.out.contains("comes before"), "{output:#?}");

    let writes = [
        transaction(0, "['w','x',1]"),
        transaction(1, "['w','x',2]"),
        transaction(2, "['r','x',1]"),
    ];
    expect(
        &check(&writes, &["--explain"]),
        1,
        &["T0 had returned before T1", "T1 had returned before T2"],
    );

    let ids = [returning(0, "generate", "1"), returning(1, "generate", "1")];
    expect(&check(&ids, &[]), 1, &["not unique", "1 was generated twice"]);
}

#[test]
fn unusual_syntax_is_parsed_or_diagnosed() {
    let read = || returning(1, "read", "1");
    let timed = operation(
        0,
        "write",
        "\"value\":1.0,\"time\":\"100\"",
        "ok",
        "\"value\":1,\"time\":\"200\"",
    );
    expect(&check(&[timed, read()], &[]), 0, &[]);

    for first in ["-- run 7", "```json"] {
        let quoted = format!("It begins with {first:?} in line 1");
        expect(&check(&[format!("{first}\n"), read()], &[]), 2, &[&quoted]);
    }
    expect(&check(&[read().replacen(":1,", ":\"a\",", 1)], &[]), 2, &["line 1", "\"a\""]);

    let short = operation(
        0,
        "txn",
        "\"value\":[[\"r\",1,null],[\"w\",1,5]]",
        "ok",
        "\"value\":[[\"w\",1,5]]",
    );
    expect(&check(&[short], &[]), 2, &["has 2 steps, and this answer has 1"]);
}

#[test]
fn result_and_output_fields_substitute_for_value() {
    for field in ["result", "output"] {
        let with = |value: &str| format!("\"{field}\":{value}");
        for (write, read, model) in [("write", "read", "register"), ("push", "pop", "stack")] {
            for (value, code) in [("1", 0), ("99", 1)] {
                let written = operation(0, write, "\"value\":1", "ok", &with("\"OK\""));
                let history = [written, operation(1, read, "", "ok", &with(value))];
                let output = check(&history, &["--model", model]);
                assert!(
                    output.code == code && !output.out.contains("nothing about"),
                    "{output:#?}"
                );
            }
        }

        for (value, code) in [(5, 0), (99, 1)] {
            let call = "\"value\":[[\"r\",1,null]]";
            let steps = with(&format!("[[\"r\",1,{value}]]"));
            let read = operation(1, "txn", call, "ok", &steps);
            expect(&check(&[transaction(0, "['w',1,5]"), read], &[]), code, &[]);

            let whole = |function: &str, start: u8, rest: &str| {
                format!(
                    "{{\"process\":0,\"f\":\"{function}\",\"start\":{start},\"end\":{start},{rest}}}\n"
                )
            };
            let write = whole("txn", 1, "\"value\":[[\"w\",1,5]]");
            expect(&check(&[write, whole("txn", 2, &format!("{call},{steps}"))], &[]), code, &[]);
            let read = whole("read", 2, &with(&value.to_string()));
            expect(&check(&[whole("write", 1, "\"value\":5"), read], &[]), code, &[]);

            let edn = format!(
                "{{:process 0, :type :invoke, :f :read}} {{:process 0, :type :ok, :f :read, :{field} {value}}}"
            );
            expect(&check(&[edn], &["--model", "register", "--initial", "5"]), code, &[]);
        }

        let both = operation(1, "read", "", "ok", &format!("\"value\":1,{}", with("99")));
        let named = format!("found 99 in the field {field}");
        expect(&check(&[update("write", "1", "ok"), both], &[]), 2, &[&named]);
    }
}

#[test]
fn status_field_is_not_mistaken_for_result() {
    for (value, code) in [(1, 0), (99, 1)] {
        let status = format!("\"result\":\"ok\",\"output\":{value}");
        let flag = format!("\"value\":{value},\"output\":false");
        for fields in [status, flag] {
            let history = [update("write", "1", "ok"), operation(1, "read", "", "ok", &fields)];
            expect(&check(&history, &[]), code, &[]);
        }
    }
}

#[test]
fn reads_without_results_make_verdict_unknown() {
    let phrases = ["No read has a recorded result"];
    let misnamed = |function, value| operation(1, function, "", "ok", value);
    let register = [update("write", "1", "ok"), misnamed("read", "\"seen\":99")];
    for level in ["linearizable", "sequential", "causal", "staleness", "all"] {
        let output = check(&register, &["--consistency", level]);
        expect(&output, 3, &phrases);
        assert!(
            !output.out.contains("holds") && !output.out.contains("no read succeeded"),
            "{output:#?}"
        );
    }
    expect(&check(&register[1..], &["--model", "register"]), 3, &phrases);

    // For a counter or a set, nil may also mean that the update is lost.
    for model in ["counter", "set"] {
        let history = [update("add", "1", "ok"), misnamed("read", "\"value\":null,\"seen\":99")];
        expect(&check(&history, &["--model", model]), 2, &["--nil-reads unknown"]);
        expect(&check(&history, &["--model", model, "--nil-reads", "unknown"]), 3, &phrases);
    }

    let read = operation(1, "txn", "\"value\":[[\"r\",1,null]]", "ok", "\"seen\":[[\"r\",1,9]]");
    expect(&check(&[transaction(0, "['w',1,5]"), read.clone()], &[]), 3, &phrases);
    let completion = read.lines().nth(1).expect("two lines").to_owned();
    expect(&check(&[completion], &[]), 3, &phrases);

    let one_of_two = [register.concat(), returning(2, "read", "1")];
    expect(&check(&one_of_two, &[]), 0, &[]);

    let dir = temp_dir("verdicts-no-result");
    std::fs::write(dir.join("h.jsonl"), register.concat()).expect("a test file");
    let shards = ["1/2", "2/2"].map(|share| {
        concord(&dir, &["check", "h.jsonl", "--model", "register", "--json", "--shard", share]).out
    });
    std::fs::write(dir.join("all.json"), shards.concat()).expect("a test file");
    expect(&concord(&dir, &["merge", "all.json"]), 3, &phrases);
}

#[test]
fn timed_out_cas_is_not_blind_write() {
    let history = |read| {
        [update("write", "1", "ok"), update("cas", "[7,3]", "info"), returning(1, "read", read)]
    };
    for level in ["causal", "causal-memory", "causal-convergence", "pram", "monotonic-reads"] {
        expect(&check(&history("3"), &["--consistency", level]), 1, &["cas"]);
        expect(&check(&history("1"), &["--consistency", level]), 0, &[]);
        let unknown = ["--consistency", level, "--initial", "unknown"];
        assert_ne!(check(&history("3")[1..], &unknown).code, 1, "the initial value may be 7");
    }
    expect(&check(&history("3"), &["--consistency", "staleness"]), 3, &["not checkable"]);
    expect(&check(&history("1"), &["--consistency", "staleness"]), 0, &[]);
    let all = check(&history("3"), &["--consistency", "all"]);
    assert!(all.code == 1 && !all.out.contains("k = 1"), "{all:#?}");
}

#[test]
fn histories_next_to_jepsen_run_are_checked() {
    let run = "{:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :ok, :f :write}
               {:process 0, :type :invoke, :f :read} {:process 0, :type :ok, :f :read, :value 1}";
    let stale = [update("write", "1", "ok"), returning(1, "read", "null")].concat();
    for location in ["today.jsonl", "old/today", "other/deeper/today.json", "old/n1/today.jsonl"] {
        let dir = temp_dir("verdicts-directory");
        let files = [
            ("old/history.edn", run),
            ("old/results.edn", "{:valid? true}"),
            ("old/jepsen.log", "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n"),
            ("old/independent/1/history.edn", run),
            ("old/n1/server.jsonl", "{\"level\":\"info\",\"msg\":\"started\"}\n"),
            ("old/n1/steps.json", "[[1, 2]]"),
            ("notes.txt", "remember the milk"),
            (location, &stale),
        ];
        for (name, text) in files {
            let path = dir.join("runs").join(name);
            std::fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
            std::fs::write(path, text).expect("a test file");
        }

        let output = concord(&dir, &["check", "runs"]);
        let location = location.replace('/', std::path::MAIN_SEPARATOR_STR);
        expect(&output, 1, &[&location, "2 files: 1 hold, 1 violated, 0 unknown, 0 unusable"]);
        assert_eq!(
            output.err.replace('\\', "/"),
            "skipped in runs: notes.txt, old/n1/server.jsonl, old/n1/steps.json (not a history); \
             independent, jepsen.log, results.edn (part of a Jepsen run)\n"
        );
        assert_eq!(concord(&dir, &["check", "runs", "--json"]).json().len(), 2);

        std::fs::write(dir.join("runs/broken.jsonl"), "{\"proces\":0}").expect("a file");
        expect(&concord(&dir, &["check", "runs"]), 2, &["broken.jsonl: line 1"]);
    }
}

#[test]
fn rewritten_initial_zero_is_ambiguous() {
    let later = [update("write", "3", "ok"), update("write", "0", "ok"), returning(1, "read", "0")];
    for first in [returning(1, "read", "0"), update("cas", "[0,1]", "ok")] {
        let history = [update("cas", "[4,0]", "fail"), first, later.concat()];
        expect(&check(&history, &[]), 2, &["--initial 0 (keys start at 0): holds"]);
    }
}

#[test]
fn elle_names_are_accepted() {
    let history = [transaction(0, "['append','x',1]"), transaction(1, "['r','x',[]]")];
    for model in ["list-append", "rw-register"] {
        let output = check(&history, &["--model", model, "--consistency", "strong-serializable"]);
        expect(&output, 1, &["strict-serializable", "need no --model"]);
        expect(
            &check(&[returning(0, "read", "1")], &["--model", model]),
            2,
            &["single operations"],
        );
    }
    expect(&check(&history, &["--consistency-models", "PL-3"]), 0, &["serializable"]);
}

#[test]
fn cas_and_append_violations_are_explained() {
    let swap = |pair| update("cas", pair, "ok");
    let unwritten = "The cas in line 1 found 0, which no operation wrote.";
    expect(
        &check(&[swap("[0,1]")], &["--model", "cas-register", "--initial", "nil"]),
        1,
        &[unwritten],
    );
    let [one, other] = [swap("[0,1]"), swap("[0,2]").replace(":0,", ":1,")];
    let lines = one.lines().zip(other.lines()).map(|(one, other)| format!("{one}\n{other}\n"));
    let output = check(&lines.collect::<Vec<_>>(), &["--model", "cas-register", "--initial", "0"]);
    expect(&output, 1, &["replaced 0, which was there only once."]);

    let append = |piece: &str| {
        let fields = format!("\"key\":1,\"value\":\"{piece}\"");
        operation(0, "append", &fields, "ok", &fields)
    };
    for (text, sentence) in [
        ("abz", "No sequence of the written pieces gives \"abz\"."),
        ("b", "The get in line 5 lacks \"a\", although the append in line 1 had returned"),
        ("abb", "has \"b\" twice"),
        ("ba", "has \"b\" before \"a\""),
    ] {
        let get = operation(1, "get", "\"key\":1", "ok", &format!("\"value\":\"{text}\""));
        expect(&check(&[append("a"), append("b"), get], &["--model", "kv"]), 1, &[sentence]);
    }
}

#[test]
fn memory_estimate_stops_oversized_checks() {
    let pairs = (0..2_000).map(|value| value.to_string());
    let history: Vec<String> =
        pairs.map(|value| update("write", &value, "ok") + &returning(1, "read", &value)).collect();
    for level in ["linearizable", "sequential", "causal", "staleness", "convergence", "all"] {
        let output = check(&history, &["--consistency", level, "--memory", "2"]);
        expect(&output, 3, &["4000 operations", "memory bound reached (2 MB, --memory)"]);
    }
    expect(&check(&history, &["--consistency", "monotonic-reads", "--memory", "8"]), 0, &[]);

    let writes: Vec<String> =
        (0..4_000).map(|it| transaction(0, &format!("['w',1,{it}]"))).collect();
    expect(&check(&writes, &["--memory", "1"]), 3, &["4000 transactions", "memory bound reached"]);

    let oversized = returning(0, "read", &format!("\"{}\"", "x".repeat(3 << 20)));
    expect(&check(&[oversized], &["--memory", "100"]), 2, &["line 2", "--memory"]);
}
