//! `concord check --shard`: the shards of a history, and `concord merge` of them.

use std::path::Path;

use serde_json::Value;

use crate::common::{Ran, concord, folder};

/// One operation that nothing overlaps.
fn operation(process: usize, function: &str, key: &str, value: usize) -> String {
    ["invoke", "ok"]
        .map(|kind| {
            format!(
                "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"key\":\"{key}\",\"value\":{value}}}\n"
            )
        })
        .concat()
}

/// Each key is written and read in every round, next to the others.
fn history(keys: usize, rounds: usize) -> String {
    let mut text = String::new();
    for round in 0..rounds {
        for key in 0..keys {
            let name = format!("k{key}");
            text += &operation(key, "put", &name, round);
            text += &operation(key + 1, "get", &name, round);
        }
    }
    text
}

/// Appends side by side, and a read that no order of them gives: each order is another state to remember.
fn hard_key(key: &str) -> String {
    let event = |process: usize, kind: &str, function: &str, value: &str| {
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"key\":\"{key}\",\"value\":\"{value}\"}}\n"
        )
    };
    let mut text = event(120, "invoke", "put", "z");
    for kind in ["invoke", "ok"] {
        for process in 100..114 {
            text += &event(process, kind, "append", &format!("p{process}"));
        }
    }
    text + &event(100, "invoke", "get", "never") + &event(100, "ok", "get", "never")
}

fn run(here: &Path, command: &str) -> Ran {
    concord(here, &command.split(' ').collect::<Vec<_>>())
}

/// Writes the output of each shard to a file, and returns the names.
fn shards(here: &Path, flags: &str, count: usize) -> Vec<String> {
    let write = |number| {
        let ran = run(here, &format!("check {flags} --json --shard {number}/{count}"));
        assert!(ran.code != 2, "{ran:?}");
        let name = format!("{number}.json");
        std::fs::write(here.join(&name), ran.out).expect("a file");
        name
    };
    (1..=count).map(write).collect()
}

fn merge(here: &Path, files: &[String]) -> Ran {
    run(here, &format!("merge --json {}", files.join(" ")))
}

fn timeless(ran: &Ran) -> Value {
    let mut object = ran.json().remove(0);
    let fields = object.as_object_mut().expect("an object");
    fields.remove("seconds");
    fields.remove("missing_shards");
    object
}

/// The result of one run, which the shards have to equal in any order.
fn equal_one_run(text: &str, flags: &str, count: usize) -> Value {
    let here = folder("shards-equal");
    std::fs::write(here.join("h"), text).expect("a file");
    let flags = format!("h {flags}");
    let whole = run(&here, &format!("check {flags} --json"));
    let mut files = shards(&here, &flags, count);
    for turn in 0..3 {
        files.rotate_left(turn % count);
        files.reverse();
        // One of them counts once, however often it is there.
        files.push(files[0].clone());
        let merged = merge(&here, &files);
        assert_eq!(merged.code, whole.code, "{merged:?}");
        assert_eq!(timeless(&merged), timeless(&whole));
        files.pop();
    }
    timeless(&whole)
}

#[test]
fn merged_shards_of_a_history_equal_one_run() {
    let holding = history(12, 4);
    let stale = holding.clone() + &operation(3, "get", "k5", 1);
    let twice = stale.clone() + &operation(3, "get", "k2", 0);
    for (text, verdict) in [(&holding, "holds"), (&stale, "violated"), (&twice, "violated")] {
        // Seven shards share the keys; of thirty most have none.
        for count in [1, 7, 30] {
            let whole = equal_one_run(text, "--model kv", count);
            assert_eq!(whole["verdict"], verdict, "{whole}");
        }
    }
}

#[test]
fn an_undecided_key_leaves_the_merged_history_unknown_unless_another_is_violated() {
    let hard = history(6, 2) + &hard_key("hard");
    let flags = "--model kv --memory 1 --jobs 1";
    let whole = equal_one_run(&hard, flags, 4);
    assert_eq!(whole["verdict"], "unknown", "{whole}");
    let violated = hard + &operation(3, "get", "k5", 0);
    let whole = equal_one_run(&violated, flags, 4);
    assert_eq!(whole["verdict"], "violated", "{whole}");
}

#[test]
fn shards_read_the_notation_as_one_run_does() {
    let pair = |function: &str, key: usize, call: &str, end: &str| {
        format!(
            "{{:process {key}, :type :invoke, :f :{function}, :value [{key} {call}]}}\n\
             {{:process {key}, :type :ok, :f :{function}, :value [{key} {end}], :node n1}}\n"
        )
    };
    // The values of one shard alone would not show that they begin with a key.
    let mut text: String = (0..9).map(|key| pair("write", key, "7", "7")).collect();
    let unclear = text.clone();
    text += &pair("read", 4, "nil", "7");
    let whole = equal_one_run(&text, "--model register", 5);
    assert_eq!(whole["assumed"].as_array().map(Vec::len), Some(1), "{whole}");
    // No call shows it: they are the values of one register.
    let whole = equal_one_run(&unclear, "--model register", 5);
    assert_eq!(whole["order"].as_array().map(Vec::len), Some(1), "{whole}");
    text += &pair("read", 4, "nil", "nil");
    let whole = equal_one_run(&text, "--model register", 5);
    assert_eq!(
        whole["hint"].as_str().map(|it| it.contains("--nil-reads unknown")),
        Some(true),
        "{whole}"
    );
    // Logs of several clients, one behind the other, are sorted by time.
    let timed = |process: usize, time: usize, key: usize| {
        operation(process, "put", &format!("k{key}"), time)
            .replace('}', &format!(",\"time\":{time}}}"))
    };
    let logs: String = (0..20).map(|at| timed(at / 10, at % 10, at % 3)).collect();
    let whole = equal_one_run(&logs, "--model kv", 3);
    assert_eq!(whole["assumed"].as_array().map(Vec::len), Some(1), "{whole}");
}

#[test]
fn histories_that_are_not_judged_key_by_key_are_refused_as_shards() {
    let here = folder("shards-refused");
    std::fs::write(here.join("h"), history(2, 1)).expect("a file");
    let transaction = "{:process 0 :type :invoke :f :txn :value [[:r 7 nil]]}\n";
    std::fs::write(here.join("t"), transaction).expect("a file");
    std::fs::write(here.join("plume"), "w(0,1,0,0)\nr(0,1,1,1)\n").expect("a file");
    let drain =
        "{:process 0 :type :invoke :f :drain}\n{:process 0 :type :ok :f :drain :value [1]}\n";
    std::fs::write(here.join("drain"), drain).expect("a file");
    for (flags, why) in [
        (
            "h --model kv --consistency sequential",
            "sequential orders the operations of different keys",
        ),
        ("h --model kv --consistency all", "needs the whole history"),
        ("h --model bank --initial a=1", "a bank is one object"),
        ("h --model multi-register", "a multi-register is one object"),
        ("h --model set-full", "delays of all elements"),
        ("h", "needs --model"),
        ("h t --model kv", "takes one file"),
        ("t --model kv", "line 1: transactions connect keys"),
        ("plume --model kv", "transactions connect keys"),
        ("drain --model queue", "has a drain"),
    ] {
        let ran = run(&here, &format!("check {flags} --shard 1/2"));
        assert!(ran.code == 2 && ran.err.contains(why), "{flags}: {ran:?}");
    }
}

#[test]
fn a_missing_shard_is_named_and_shards_of_another_history_are_refused() {
    let here = folder("shards-mixed");
    std::fs::write(here.join("h"), history(9, 2)).expect("a file");
    let files = shards(&here, "h --model kv", 5);
    let some = merge(&here, &[files[4].clone(), files[0].clone()]);
    assert_eq!(some.code, 3, "{some:?}");
    assert_eq!(some.json()[0]["reason"], "missing shards: 2 to 4");
    let text = run(&here, "merge 5.json 1.json").out;
    assert!(text.starts_with("unknown   h  (") && text.contains("shards: 2 to 4\n"), "{text}");

    // The same length, and one other digit.
    std::fs::write(here.join("other"), history(9, 2).replacen("\"value\":0", "\"value\":7", 1))
        .expect("a file");
    let first = std::fs::read_to_string(here.join(&files[0])).expect("a shard");
    let other_format = first.replace("\"version\":1", "\"version\":2");
    for (text, why) in [
        (run(&here, "check other --model kv --json --shard 2/5").out, "from a different file"),
        (run(&here, "check h --model kv --json --shard 2/5 --initial 3").out, "with other options"),
        (run(&here, "check h --model kv --json --shard 2/6").out, "does not belong to 5 shards"),
        (run(&here, "check h --model kv --json").out, "missing field `shard`"),
        (other_format, "another version of concord"),
        (run(&here, "sim --protocol paxos --seeds 2 --json --shard 1/2").out, "no common result"),
    ] {
        std::fs::write(here.join("mixed"), text).expect("a file");
        let ran = run(&here, "merge 1.json mixed");
        assert!(ran.code == 2 && ran.err.contains("mixed: line 1"), "{ran:?}");
        assert!(ran.err.contains(why), "{why}: {}", ran.err);
    }
}

// The memory limit counts the operations that are kept.
#[test]
fn a_shard_needs_the_memory_of_its_keys() {
    let here = folder("shards-memory");
    std::fs::write(here.join("h"), history(100, 150)).expect("a file");
    let whole = run(&here, "check h --model kv --memory 4");
    assert!(whole.code == 3 && whole.out.contains("memory bound reached"), "{whole:?}");
    let shard = run(&here, "check h --model kv --memory 4 --shard 3/10");
    assert_eq!(shard.code, 0, "{shard:?}");

    // A shard with too little memory belongs to the others, and counts until it has run again with more.
    let part = |flags: &str, file: &str| {
        let ran = run(&here, &format!("check h --model kv --json {flags}"));
        std::fs::write(here.join(file), ran.out).expect("a file");
    };
    part("--shard 1/2 --memory 2", "short");
    part("--shard 2/2", "second");
    part("--shard 1/2", "first");
    let ran = run(&here, "merge short second");
    assert!(ran.code == 3 && ran.out.contains("(2 MB, --memory)"), "{ran:?}");
    for files in ["short second first", "first short second"] {
        let ran = run(&here, &format!("merge {files}"));
        assert!(ran.code == 0 && ran.out.contains("(30000 operations"), "{ran:?}");
    }
}

#[test]
fn a_campaign_with_a_missing_shard_is_unknown_in_the_table_and_in_json() {
    let here = folder("shards-campaign");
    let shard = |number| {
        let flags = "--protocol paxos --faults none --seeds 4 --json";
        run(&here, &format!("sim {flags} --shard {number}/2")).out
    };
    std::fs::write(here.join("first"), shard(1)).expect("a file");
    std::fs::write(here.join("second"), shard(2)).expect("a file");
    assert_eq!(run(&here, "merge first second").code, 0);

    let text = run(&here, "merge first");
    let lines: Vec<&str> = text.out.lines().collect();
    assert!(text.code == 3 && lines[1].ends_with("unknown"), "{text:?}");
    assert_eq!(lines[2], "paxos: missing shards: 2");
    assert_eq!(run(&here, "merge first --json").json()[0]["verdict"], "unknown");
}
