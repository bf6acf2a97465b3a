//! `concord check` on ambiguous notation and other encodings, and the assumptions that it prints.

use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::common::{Ran, concord, folder};

fn check(name: &str, file: &str, text: impl AsRef<[u8]>, flags: &[&str]) -> Ran {
    let here = folder(name);
    std::fs::write(here.join(file), text).expect("a file for the test");
    concord(&here, &[&["check", file][..], flags].concat())
}

const KEYED: &str = "0\t:invoke\t:write\t[1 5]\n0\t:ok\t:write\t[1 5]\n1\t:invoke\t:write\t[2 7]
1\t:ok\t:write\t[2 7]\n0\t:invoke\t:read\t[1 nil]\n0\t:ok\t:read\t[1 5]\n";

#[test]
fn independent_keys_are_recognized_and_said() {
    let run = |flags: &[&str]| {
        let flags = [&["--model", "register"], flags].concat();
        check("reading-keys", "history.txt", KEYED, &flags)
    };
    let ran = run(&[]);
    assert!(ran.code == 0 && ran.out.contains("[key value]"), "{ran:?}");
    let assumed = run(&["--json"]).json()[0]["assumed"].to_string();
    assert!(assumed.contains("--keys field"), "{assumed}");
    assert_eq!(run(&["--keys", "field"]).code, 1);
    let ran = run(&["--keys", "value"]);
    assert!(ran.code == 0 && !ran.out.contains("assumed"), "{ran:?}");
}

#[test]
fn a_violation_names_the_option_under_which_the_history_holds() {
    let read = |answer: &str| format!("0\t:invoke\t:read\tnil\n0\t:ok\t:read\t{answer}\n");
    let run = |answer: &str, flags: &[&str]| {
        let flags = [&["--model", "register"], flags].concat();
        check("reading-hint", "history.txt", read(answer), &flags)
    };
    let nil = run("nil", &["--initial", "0"]);
    assert!(nil.code == 1 && nil.out.contains("holds with --nil-reads unknown"), "{nil:?}");
    assert_eq!(run("nil", &["--initial", "0", "--nil-reads", "unknown"]).code, 0);
    let began = run("0", &["--json"]);
    assert!(began.json()[0]["hint"].to_string().contains("holds with --initial 0"), "{began:?}");
    let written = "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n".to_owned() + &read("9");
    let ran = check("reading-hint", "h.txt", written, &["--model", "register"]);
    assert!(ran.code == 1 && !ran.out.contains("--initial"), "no option would help: {ran:?}");
}

#[test]
fn the_order_that_explains_a_history_is_data() {
    let ran = check("reading-order", "history.txt", KEYED, &["--model", "register", "--json"]);
    let order = serde_json::json!([[1, 5], [3]]);
    assert_eq!(ran.json()[0]["order"], order, "{ran:?}");
}

// Appends of one key side by side, in any order, and a read of another key that is wrong by itself.
#[test]
fn a_violated_key_does_not_wait_for_a_hard_one() {
    let event = |process: u8, kind: &str, f: &str, key: &str, value: &str| {
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":\"{key}\",\"value\":{value}}}\n"
        )
    };
    let mut text = event(20, "invoke", "put", "a", "\"z\"");
    for kind in ["invoke", "ok"] {
        for process in 0..14 {
            text += &event(process, kind, "append", "a", &format!("\"p{process}\""));
        }
    }
    text += &event(0, "invoke", "get", "a", "null");
    text += &event(0, "ok", "get", "a", "\"never\"");
    text += &event(60, "invoke", "get", "b", "null");
    text += &event(60, "ok", "get", "b", "5");
    let flags = ["--model", "kv", "--jobs", "1", "--timeout", "60"];
    let ran = check("reading-turns", "h.jsonl", text, &flags);
    assert!(ran.code == 1 && ran.out.contains("get \"b\""), "{ran:?}");
}

#[test]
fn no_operation_is_not_success() {
    for (text, flags) in
        [("[]", &["--model", "register"][..]), ("; nothing\n[]", &["--consistency", "all"])]
    {
        let ran = check("reading-nothing", "h.edn", text, flags);
        assert!(ran.code == 3 && ran.out.contains("no operation"), "{ran:?}");
    }
}

#[test]
fn a_run_of_jepsen_and_the_folder_above_it_are_judged_by_their_history() {
    let here = folder("reading-store");
    let run = here.join("store/etcd/20260102T030405");
    std::fs::create_dir_all(run.join("n1")).expect("folders");
    let edn =
        "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value nil}\n";
    for (name, text) in [
        ("history.edn", edn),
        ("history.txt", KEYED),
        ("results.edn", "{:valid? true}"),
        ("n1/log", "x"),
    ] {
        std::fs::write(run.join(name), text).expect("a file");
    }
    for place in ["store", "store/etcd", "store/etcd/20260102T030405"] {
        let ran = concord(&here, &["check", place, "--model", "register"]);
        assert!(
            ran.code == 0 && ran.out.contains("history.edn  (1 operation,"),
            "{place}: {ran:?}"
        );
    }
    std::fs::remove_file(run.join("history.edn")).expect("it was there");
    let ran = concord(&here, &["check", "store", "--model", "register"]);
    assert!(ran.code == 0 && ran.out.contains("history.txt  (3 operations"), "{ran:?}");
}

#[test]
fn compressed_files_and_standard_input_are_read() {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    packed.write_all(KEYED.as_bytes()).expect("memory");
    let packed = packed.finish().expect("memory");
    let ran = check("reading-gzip", "history.txt.gz", packed, &["--model", "register"]);
    assert!(ran.code == 0 && ran.out.contains("3 operations"), "{ran:?}");
    let mut child = Command::new(env!("CARGO_BIN_EXE_concord"))
        .args(["check", "-", "--model", "register"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("the program");
    let mut pipe = child.stdin.take().expect("a pipe");
    pipe.write_all(KEYED.as_bytes()).expect("an open pipe");
    drop(pipe);
    let ran = child.wait_with_output().expect("an end");
    assert!(ran.status.success() && String::from_utf8_lossy(&ran.stdout).contains("holds"));
}

#[test]
fn what_is_no_history_is_called_by_its_name() {
    for (text, name) in [
        ("process,type,f\n0,invoke,read\n", "a table (CSV)"),
        ("# Results\n\nAll is well.\n", "It begins with \"# Results\""),
        (
            "{\"thread\":0,\"type\":\"invoke\",\"f\":\"read\"}\n",
            "expected an event with a process, found the fields type, f, thread",
        ),
    ] {
        let ran = check("reading-names", "h.txt", text, &["--model", "register"]);
        assert!(ran.code == 2 && ran.err.contains(name), "{ran:?}");
    }
}

const JSON: &str = r#"{"process":0,"type":"invoke","f":"write","value":"é"}
{"process":0,"type":"ok","f":"write","value":"é"}
{"process":1,"type":"invoke","f":"read","value":null}
{"process":1,"type":"ok","f":"read","value":"é"}
"#;

#[test]
fn text_is_read_as_people_save_it() {
    let wide: Vec<u8> = JSON.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let marked =
        [&[0xfe, 0xff][..], &JSON.encode_utf16().flat_map(u16::to_be_bytes).collect::<Vec<_>>()];
    for bytes in [wide, marked.concat(), JSON.replace('\n', "\r").into()] {
        let ran = check("reading-text", "h.jsonl", bytes, &["--json"]);
        assert_eq!(ran.json()[0]["operations"], 2, "{ran:?}");
        assert_eq!(ran.json()[0]["order"], serde_json::json!([[1, 3]]), "{ran:?}");
    }
}

#[test]
fn clients_may_have_names() {
    let named = JSON.replace("\"process\":0", "\"client\":\"ann\"");
    let named = named.replace("\"process\":1", "\"client\":\"bob\"");
    let ran = check("reading-clients", "h.jsonl", &named, &[]);
    assert!(ran.code == 0 && ran.out.contains("process 0 is ann, process 1 is bob"), "{ran:?}");
    let mixed = named + "{\"client\":2,\"type\":\"invoke\",\"f\":\"read\"}\n";
    let ran = check("reading-clients", "h.jsonl", mixed, &[]);
    assert!(ran.code == 2 && ran.err.contains("line 5") && ran.err.contains("a client"), "{ran:?}");
}

#[test]
fn one_line_an_operation_has_its_start_and_its_end() {
    let line = |client: u8, f: &str, value: &str, start: &str, end: &str| {
        format!(
            "{{\"client\":{client},\"f\":\"{f}\",\"value\":{value},\"start\":{start},\"end\":{end}}}\n"
        )
    };
    let run = |text: String, flags: &[&str]| check("reading-whole", "h.jsonl", text, flags);
    let written = line(0, "write", "1", "0.25", "0.75");
    // The lines are in the order of the ends.
    let beside = written.clone() + &line(1, "read", "null", "0.5", "1.0");
    let behind = written.clone() + &line(1, "read", "null", "0.8", "1.0");
    assert_eq!(run(beside.clone(), &[]).code, 0);
    assert_eq!(run(behind, &[]).code, 1);
    let open = line(0, "write", "1", "0.25", "null") + &line(1, "read", "1", "0.8", "1.0");
    assert_eq!(run(open, &[]).code, 0, "it may have happened");
    let ran = run(beside, &["--order", "lines"]);
    assert!(ran.code == 2 && ran.err.contains("whole operation"), "{ran:?}");
    let mixed = written + &line(1, "read", "1", "800", "900");
    let ran = run(mixed, &[]);
    assert!(ran.code == 2 && ran.err.contains("decimal point"), "{ran:?}");
    let steps = |value: &str, start, end| line(start, "txn", value, &start.to_string(), end);
    let lost = steps("[[\"r\",\"x\",null],[\"w\",\"x\",1]]", 1, "5")
        + &steps("[[\"r\",\"x\",null],[\"w\",\"x\",2]]", 2, "6");
    let ran = run(lost, &[]);
    assert!(ran.code == 1 && ran.out.contains("lost-update"), "{ran:?}");
}

#[test]
fn the_order_of_the_lines_counts_where_that_is_asked_for() {
    let event = |process: u8, kind: &str, f: &str, value: &str, time: u8| {
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value},\"time\":{time}}}\n"
        )
    };
    let text = event(0, "invoke", "write", "1", 100)
        + &event(0, "ok", "write", "1", 110)
        + &event(1, "invoke", "read", "null", 50)
        + &event(1, "ok", "read", "1", 60);
    let ran = check("reading-clocks", "h.jsonl", &text, &[]);
    assert!(ran.code == 1 && ran.out.contains("it holds with --order lines"), "{ran:?}");
    assert!(ran.out.contains("had returned 1 before the write in line 1"), "{ran:?}");
    assert_eq!(check("reading-clocks", "h.jsonl", &text, &["--order", "lines"]).code, 0);
}

// A recorder that writes numbers and reads text is wrong, and no option may hide it.
#[test]
fn a_number_read_as_text_is_no_older_value() {
    let text = "{:process 0, :type :invoke, :f :put, :key :x, :value 1}\n\
                {:process 1, :type :invoke, :f :get, :key :x, :value nil}\n\
                {:process 0, :type :ok, :f :put, :key :x, :value 1}\n\
                {:process 1, :type :ok, :f :get, :key :x, :value \"1\"}\n";
    let ran = check("reading-types", "h.edn", text, &[]);
    assert!(ran.code == 1 && ran.out.contains("read as text"), "{ran:?}");
    assert!(!ran.out.contains("--initial"), "{ran:?}");
}

#[test]
fn an_element_that_an_add_refused_is_not_late() {
    let text = "{:process 0, :type :invoke, :f :add, :value 1}\n\
                {:process 0, :type :fail, :f :add, :value 1}\n\
                {:process 0, :type :invoke, :f :read, :value nil}\n\
                {:process 0, :type :ok, :f :read, :value [1]}\n";
    let ran = check("reading-refused", "h.edn", text, &["--model", "set"]);
    assert!(ran.code == 1 && !ran.out.contains("set-full"), "{ran:?}");
}

#[test]
fn an_object_that_was_in_use_before_is_recognized() {
    let pair = |f: &str, key: &str, call: &str, ok: &str| {
        let event = |kind: &str, value: &str| {
            format!("{{:process 0, :type :{kind}, :f :{f}, :key :{key}, :value {value}}}\n")
        };
        event("invoke", call) + &event("ok", ok)
    };
    let store = pair("get", "a", "nil", "41")
        + &pair("get", "b", "nil", "42")
        + &pair("put", "a", "1", "1");
    let set = pair("add", "a", "1", "1")
        + &pair("read", "a", "nil", "[9 1]")
        + &pair("read", "a", "nil", "[1 9]");
    let queue = pair("enqueue", "a", "1", "1") + &pair("dequeue", "a", "nil", "9");
    let unknown = ["--initial", "unknown"];
    for (text, model) in [(&store, "kv"), (&set, "set"), (&queue, "queue")] {
        let ran = check("reading-used", "h.edn", text, &["--model", model]);
        assert!(
            ran.code == 1 && ran.out.contains("it holds with --initial unknown"),
            "{model}: {ran:?}"
        );
        let ran =
            check("reading-used", "h.edn", text, &[&["--model", model][..], &unknown].concat());
        assert_eq!(ran.code, 0, "{model}: {ran:?}");
    }
    // What is read after it was replaced is no older value.
    let stale = store + &pair("get", "a", "nil", "41");
    assert_eq!(check("reading-used", "h.edn", stale, &unknown).code, 1);
    let rows = "{:type :ok, :value [[:r 1 41] [:r 2 42] [:r 3 [7]]]}";
    let ran = check("reading-used", "h.edn", rows, &[]);
    assert!(ran.code == 1 && ran.out.contains("it holds with --initial unknown"), "{ran:?}");
    assert_eq!(check("reading-used", "h.edn", rows, &unknown).code, 0);
    let refused = check(
        "reading-used",
        "h.edn",
        pair("add", "a", "1", "1"),
        &["--model", "counter", "--initial", "unknown"],
    );
    assert_eq!(refused.code, 2, "{refused:?}");
}

/// Operations as `process kind function key value`, one a line.
fn lines_of(text: &str) -> String {
    let line = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [process, kind, function, key, value] = words[..] else { panic!("{line}") };
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"key\":\"{key}\",\"value\":{value}}}\n"
        )
    };
    text.lines().map(line).collect()
}

#[test]
fn a_map_is_never_assumed() {
    for answer in ["3", "null"] {
        let text = lines_of(&format!(
            "0 invoke put x 3\n0 ok put x {answer}\n0 invoke remove x null\n0 ok remove x null\n\
             1 invoke get x null\n1 ok get x null"
        ));
        let ran = check("reading-map", "h.jsonl", &text, &[]);
        assert!(ran.code == 2 && ran.err.contains("Name it with --model"), "{ran:?}");
    }
}

/// Two writes that last, and reads of 3, 1, 3 and 1 beside them: one of the values was there before.
const BESIDE: &str = "0 invoke put x 3\n1 invoke put x 1\n2 invoke get x null\n5 invoke get x null\n5 ok get x 3\n2 ok get x 1\n\
                      2 invoke get x null\n2 ok get x 3\n2 invoke get x null\n2 ok get x 1\n0 ok put x 3\n1 ok put x 1\n";

/// A read of a value that was certainly replaced.
fn stale(key: &str) -> String {
    format!(
        "3 invoke put {key} 5\n3 ok put {key} 5\n3 invoke put {key} 6\n3 ok put {key} 6\n4 invoke get {key} null\n4 ok get {key} 5"
    )
}

#[test]
fn all_models_are_judged_with_a_beginning_that_explains_the_history() {
    let text = lines_of(&(BESIDE.to_owned() + &stale("a")));
    let flags = ["--model", "kv", "--initial", "unknown", "--json", "--consistency"];
    for (level, code) in [("linearizable", 1), ("sequential", 0), ("all", 0)] {
        let ran = check("reading-begun", "h.jsonl", &text, &[&flags[..], &[level]].concat());
        assert_eq!(ran.code, code, "{level}: {ran:?}");
        if level == "all" {
            let models = &ran.json()[0]["models"];
            assert_eq!(models["sequential"], "holds", "{ran:?}");
            assert_eq!(models["linearizable"], "violated", "{ran:?}");
        }
    }
}

#[test]
fn the_evidence_is_one_however_the_object_began() {
    let text = lines_of(&(BESIDE.to_owned() + &stale("x")));
    let flags = ["--model", "kv", "--initial", "unknown"];
    let ran = check("reading-proof", "h.jsonl", &text, &flags);
    assert!(ran.code == 1 && ran.out.contains("line 17"), "{ran:?}");
    assert!(!ran.out.contains("line 7"), "{ran:?}");
}

#[test]
fn a_queue_that_was_in_use_is_convicted_only_if_no_contents_explain_it() {
    let run = |model: &str, text: &str, flags: &[&str]| {
        let flags = [&["--model", model, "--initial", "unknown"], flags].concat();
        check("reading-queue", "h.jsonl", lines_of(text), &flags)
    };
    let take = |value: &str| format!("1 invoke dequeue q null\n1 ok dequeue q {value}\n");
    let put = |value: u8| format!("0 invoke enqueue q {value}\n0 ok enqueue q {value}\n");
    // The 2 may have been there before.
    let early = put(1) + &put(2) + &take("2") + &take("1");
    let ran = run("queue", &early, &[]);
    assert!(ran.code == 3 && ran.out.contains("had been there before"), "{ran:?}");
    assert_ne!(run("queue", &early, &["--consistency", "all"]).code, 1);
    // An empty queue settles that.
    assert_eq!(run("queue", &(take("7") + &take("null") + &early), &[]).code, 1);
    assert_eq!(run("queue", &(take("7") + &take("null") + &take("9")), &[]).code, 1);
    // The last value that was pushed lies on all earlier ones.
    let stack = "0 invoke push s 1\n0 ok push s 1\n1 invoke pop s null\n1 ok pop s 9";
    assert_eq!(run("stack", stack, &[]).code, 1);
}

/// Jepsen's workloads `sequential` and `comments`.
#[test]
fn a_read_that_answers_with_a_list_of_what_was_written_is_none_of_a_register() {
    let written = |value: &str| format!("0 invoke write k {value}\n0 ok write k {value}\n");
    let read = |value: &str| format!("1 invoke read k null\n1 ok read k {value}");
    let run = |text: &str| check("reading-lists", "h.jsonl", lines_of(text), &[]);
    let ran = run(&(written("1") + &written("2") + &read("[1,2]")));
    assert!(ran.code == 2 && ran.err.contains("lists of what was written"), "{ran:?}");
    assert_eq!(run(&(written("[1,2]") + &read("[1,2]"))).code, 0);
}

#[test]
fn functions_with_other_names_are_told_their_own() {
    let text = "0 invoke SET k 1\n0 ok SET k 1\n0 invoke GET k null\n0 ok GET k 1";
    let ran = check("reading-words", "h.jsonl", lines_of(text), &[]);
    assert!(ran.code == 2 && ran.err.contains("a kv has get, put"), "{ran:?}");
}

/// What a row held first is open if it was only read while its values were written.
#[test]
fn rows_that_may_have_begun_otherwise_convict_nobody() {
    let event = |process: u8, kind: &str, steps: &str| {
        format!("{{:process {process}, :type :{kind}, :f :txn, :value [{steps}]}}\n")
    };
    let both = |process: u8, call: &str, ok: &str| {
        event(process, "invoke", call) + &event(process, "ok", ok)
    };
    let read = |value: &str| both(2, "[:r :x nil]", &format!("[:r :x {value}]"));
    let write = |value: u8| both(3, &format!("[:w :x {value}]"), &format!("[:w :x {value}]"));
    let row = event(0, "invoke", "[:w :x 3]")
        + &event(1, "invoke", "[:w :x 1]")
        + &["3", "1", "3"].map(read).concat()
        + &event(0, "ok", "[:w :x 3]")
        + &event(1, "ok", "[:w :x 1]");
    let list = event(0, "invoke", "[:append :x 2]")
        + &read("[1 2]")
        + &event(0, "ok", "[:append :x 2]")
        + &both(1, "[:append :x 1]", "[:append :x 1]")
        + &read("[1 2 1]");
    let run = |text: &str, flags: &[&str]| {
        let flags = [&["--initial", "unknown"], flags].concat();
        check("reading-open", "h.edn", text, &flags)
    };
    for text in [&row, &list] {
        let ran = run(text, &[]);
        assert!(
            ran.code == 3 && ran.out.contains("no read determines the initial state"),
            "{ran:?}"
        );
        let all = run(text, &["--consistency", "all", "--json"]);
        assert!(all.code != 1 && !all.out.contains("violated"), "{all:?}");
    }
    // These were certainly replaced, whatever was there before.
    assert_eq!(run(&(row + &write(5) + &write(6) + &read("5")), &[]).code, 1);
    let known = read("9") + &write(1) + &read("9");
    assert_eq!(run(&known, &["--consistency", "strong-session-serializable"]).code, 0);
    assert_eq!(run(&known, &[]).code, 1);
}

#[test]
fn replicas_that_differ_in_the_end_are_named() {
    let pair = |process: u8, f: &str, call: &str, ok: &str| {
        let event = |kind: &str, value: &str| {
            format!("{{:process {process}, :type :{kind}, :f :{f}, :key :x, :value {value}}}\n")
        };
        event("invoke", call) + &event("ok", ok)
    };
    let written = pair(0, "put", "1", "1") + &pair(1, "put", "2", "2");
    let read = |process, value| pair(process, "get", "nil", value);
    let flags = ["--consistency", "convergence"];
    let differ = written.clone() + &read(0, "1") + &read(1, "2") + &read(2, "2");
    let ran = check("reading-replicas", "h.edn", &differ, &flags);
    assert!(ran.code == 1, "{ran:?}");
    assert!(ran.out.contains("since line 7: process 0 reads 1; processes 1, 2 read 2"), "{ran:?}");
    let late = check("reading-replicas", "h.edn", differ + &read(0, "2"), &flags);
    assert!(late.code == 0 && late.out.contains("they agree since line 11"), "{late:?}");
    assert_eq!(check("reading-replicas", "h.edn", written, &flags).code, 3, "nobody read");
}

#[test]
fn files_of_tools_that_keep_sessions_say_so() {
    let stale = "w(0,1,1,1)\nw(1,1,1,1)\nw(0,2,2,2)\nr(0,2,1,3)\nr(0,1,1,4)\n";
    let ran = check("reading-plume", "h.plume", stale, &["--consistency", "causal-transactions"]);
    assert!(ran.code == 0, "{ran:?}");
    assert!(ran.out.contains("that is violated: strong-session-causal-transactions"), "{ran:?}");
}

#[test]
fn fields_without_a_meaning_are_named_when_the_history_is_violated() {
    let event = |kind: &str, f: &str, key: u8, value: &str| {
        format!(
            "{{\"process\":0,\"type\":\"{kind}\",\"f\":\"{f}\",\"register\":{key},\"value\":{value}}}\n"
        )
    };
    let pair = |f, key, value| event("invoke", f, key, "null") + &event("ok", f, key, value);
    let write =
        |key, value| event("invoke", "write", key, value) + &event("ok", "write", key, value);
    let text = write(1, "5") + &write(2, "7") + &pair("read", 1, "5");
    let ran = check("reading-fields", "h.jsonl", text, &["--model", "register"]);
    assert!(ran.code == 1 && ran.out.contains("the field register says nothing"), "{ran:?}");
}

#[test]
fn rows_loaded_before_the_test_and_one_object_of_transactions() {
    let event = |kind: &str, steps: &str| {
        format!("{{:process 0, :type :{kind}, :f :txn, :value [{steps}]}}\n")
    };
    let text = event("invoke", "[:read :x nil]") + &event("ok", "[:read :x 0]");
    for (flags, code) in [
        (&[][..], 1),
        (&["--initial", "0"], 0),
        (&["--initial", "0", "--model", "multi-register"], 0),
        (&["--initial", "1", "--model", "multi-register"], 1),
    ] {
        let ran = check("reading-rows", "h.edn", &text, flags);
        assert_eq!(ran.code, code, "{flags:?}: {ran:?}");
    }
    // Half of a write, which no order of transactions of one object explains.
    let write = "{:process 1 :type :invoke :f :txn :value [[:w 1 3] [:w 2 3]]}{:process 1 :type :ok :f :txn :value [[:w 1 3] [:w 2 3]]}";
    let read = "{:process 0 :type :invoke :f :txn :value [[:r 1 nil] [:r 2 nil]]}{:process 0 :type :ok :f :txn :value [[:r 1 3] [:r 2 nil]]}";
    let ran =
        check("reading-half", "h.edn", format!("{write}{read}"), &["--model", "multi-register"]);
    assert!(ran.code == 1 && ran.out.contains("multi-register"), "{ran:?}");
}

/// Two replicas that exchange their elements in the background, as in Maelstrom's broadcast.
#[test]
fn a_set_may_be_late_and_must_lose_nothing() {
    let run = |last: &str, flags: &[&str]| {
        let event = |process: u8, kind: &str, f: &str, value: &str, time: u64| {
            format!(
                "{{:process {process}, :type :{kind}, :f :{f}, :value {value}, :time {time}}}\n"
            )
        };
        let both = |process, f, call: &str, ok: &str, time| {
            event(process, "invoke", f, call, time) + &event(process, "ok", f, ok, time + 1_000_000)
        };
        let text = both(0, "broadcast", "7", "7", 0)
            + &both(1, "read", "nil", "[]", 5_000_000)
            + &both(1, "read", "nil", last, 9_000_000);
        check("reading-late", "h.edn", text, flags)
    };
    let full = ["--model", "set-full"];
    let late = run("[7]", &full);
    assert!(late.code == 0 && late.out.starts_with("holds"), "{late:?}");
    let json = run("[7]", &["--model", "set-full", "--json"]);
    assert_eq!(json.json()[0]["visible_after_ms"]["max"], 4.000001, "{json:?}");
    let lost = run("[]", &full);
    assert!(lost.code == 1 && lost.out.contains("Lost, though added"), "{lost:?}");
    // As a linearizable set it is violated, and the hint names the weaker promise.
    let strict = run("[7]", &["--model", "set"]);
    assert!(strict.code == 1 && strict.out.contains("--model set-full"), "{strict:?}");
    let refused = run("[7]", &["--model", "set-full", "--consistency", "sequential"]);
    assert_eq!(refused.code, 2, "{refused:?}");
}

/// The counters and logs of Maelstrom have the rules of its own checkers.
#[test]
fn workloads_have_rules_and_faults_of_their_own() {
    let pair = |process, f, call: &str, ok: &str| {
        format!("{process}\t:invoke\t:{f}\t{call}\n{process}\t:ok\t:{f}\t{ok}\n")
    };
    let counter = |last: &str, flags: &[&str]| {
        let text =
            pair(0, "add", "3", "3") + &pair(1, "read", "nil", "0") + &pair(1, "read", "nil", last);
        check("reading-counter", "history.txt", text, flags)
    };
    let late = counter("3", &["--model", "g-counter"]);
    assert!(late.code == 0 && late.out.contains("model pn-counter"), "{late:?}");
    let wrong = counter("2", &["--model", "pn-counter"]);
    assert!(
        wrong.code == 1 && wrong.out.contains("assumed: the last read of each process is final"),
        "{wrong:?}"
    );
    let strict = counter("3", &["--model", "counter"]);
    assert!(strict.code == 1 && strict.out.contains("holds with --model pn-counter"), "{strict:?}");
    let refused = counter("3", &["--model", "pn-counter", "--consistency", "causal"]);
    assert!(refused.code == 2 && refused.err.contains("rules of its own"), "{refused:?}");

    let log = pair(0, "send", "[[:send \"9\" 1]]", "[[:send \"9\" [0 1]]]")
        + &pair(0, "send", "[[:send \"9\" 2]]", "[[:send \"9\" [1 2]]]")
        + &pair(1, "poll", "[[:poll]]", "[[:poll {\"9\" [[1 2]]}]]");
    let lost = check("reading-kafka", "history.txt", log, &["--model", "kafka", "--json"]);
    let json = &lost.json()[0];
    assert_eq!((lost.code, &json["verdict"]), (1, &"violated".into()), "{lost:?}");
    let faults = serde_json::json!({"lost-write": 1, "unseen": 1});
    assert_eq!(json["faults"], faults, "{lost:?}");
}

#[test]
fn a_history_that_takes_more_than_the_memory_is_unknown() {
    let pair = "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n";
    let flags = ["--model", "register", "--memory", "1", "--json"];
    let ran = check("reading-memory", "h.txt", pair.repeat(50_000), &flags);
    assert_eq!(ran.code, 3, "{ran:?}");
    let reason = ran.json()[0]["reason"].to_string();
    assert!(reason.contains("(1 MB, --memory) while the history was read"), "{reason}");
}
