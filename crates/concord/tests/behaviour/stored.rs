//! Format compatibility: files of earlier releases give the results that those releases printed.
//!
//! `data/README.md` says where each file comes from.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::common::{concord, temp_dir};

fn data(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data").join(name)
}

/// Whether `actual` has all fields of `expected`. Numbers may differ by a millionth, because the
/// mathematical functions of platforms do.
fn includes(actual: &Value, expected: &Value) -> bool {
    if let Some(fields) = expected.as_object() {
        return fields.iter().all(|(name, field)| includes(&actual[name], field));
    }
    match (actual.as_f64(), expected.as_f64()) {
        (Some(actual), Some(expected)) => (actual - expected).abs() <= expected.abs() * 1e-6,
        _ => actual == expected,
    }
}

/// Runs a command on a stored file, and compares its JSON with the `.jsonl` file of the same name.
fn assert_same_json(command: &str, file: &str) {
    let path = data(file);
    let mut arguments: Vec<_> = command.split(' ').collect();
    arguments.extend(["--json", path.to_str().expect("a UTF-8 path")]);
    let output = concord(&temp_dir("stored"), &arguments);

    let expected = fs::read_to_string(path.with_extension("jsonl")).expect("the expected output");
    let objects = output.json();
    assert_eq!(objects.len(), expected.lines().count(), "{file}: {output:?}");
    for (actual, line) in objects.iter().zip(expected.lines()) {
        let mut expected: Value = serde_json::from_str(line).expect("one object per line");
        // With all models, the file has the stored verdict of its strongest model.
        let models = ["linearizable", "strict-serializable"];
        if let Some(verdict) = models.into_iter().find_map(|it| expected["models"].get(it)) {
            expected["verdict"] = verdict.clone();
        }
        assert!(includes(actual, &expected), "{file}: expected {expected}, got {actual}");
    }
}

#[test]
fn plans_give_the_same_figures() {
    for name in ["dynamo", "grid", "three-zones"] {
        assert_same_json("plan", &format!("plans-5f63ea6/{name}.toml"));
    }
}

#[test]
fn shards_are_merged() {
    for name in ["holds", "violated", "sim"] {
        assert_same_json("merge", &format!("shards-55605d8/{name}.shards"));
    }
    for name in ["ambiguous", "sim"] {
        assert_same_json("merge", &format!("shards-0.2.0/{name}.shards"));
    }
}

#[test]
fn exercises_get_the_same_verdicts() {
    for name in ["lists", "nil", "operations", "transactions"] {
        assert_same_json("check --consistency all", &format!("exercises-c9f0aa9c/{name}.txt"));
    }
}

/// The term, the commit index and the log of each running node.
fn final_states(lines: &str) -> Vec<Vec<&str>> {
    let running = lines.lines().filter(|line| !line.contains("down"));
    let states = running.filter_map(|line| line.split_once(" term "));
    states.map(|(_, state)| state.split_whitespace().collect()).collect()
}

#[test]
fn raft_scripts_end_in_the_same_states() {
    let dir = data("scripts-c9f0aa9c");
    for name in ["figure-7", "figure-8", "leader-crash", "partition"] {
        let output = concord(&dir, &["sim", "--script", &format!("{name}.txt")]);
        assert_eq!(output.code, 0, "{output:?}");

        let (_, end) = output.out.split_once("At the end:").expect("the final states");
        let expected = fs::read_to_string(dir.join(format!("{name}.out"))).expect("the output");
        assert_eq!(final_states(end), final_states(&expected), "{name}");
    }
}

/// The file has every option of `redis`, also those that only earlier releases set.
#[test]
fn redis_replay_file_with_window_is_shown() {
    let path = data("replay/redis-b449b6fd.json");
    let file: Value = serde_json::from_slice(&fs::read(&path).expect("a file")).expect("JSON");
    let rule = file["violation"]["rule"].as_str().expect("the recorded rule");

    // This build lacks the injected bug, so the run differs.
    let output = concord(&temp_dir("stored"), &["replay", path.to_str().expect("a UTF-8 path")]);
    assert_eq!(output.code, 3, "{output:?}");
    for part in ["all faults healed", " response r", "Not the recorded run", rule] {
        assert!(output.out.contains(part), "{part}: {}", output.out);
    }
}

/// Only the build that wrote a file must repeat its run, but every later one shows a run.
#[test]
fn replay_files_of_0_2_0_are_shown() {
    for (name, rule) in [
        ("raft", "election-quorum"),
        ("paxos", "proposal-is-safe"),
        ("strong", "acknowledged-is-durable"),
        ("snapshot", "orphan"),
        ("variants", "pre-vote"),
    ] {
        let path = data(&format!("replay/{name}-0.2.0.json"));
        let output =
            concord(&temp_dir("stored"), &["replay", path.to_str().expect("a UTF-8 path")]);
        assert!(matches!(output.code, 1 | 3) && output.out.contains(rule), "{name}: {output:?}");
    }
}

/// These options occur only in runs without a known violation, so each replaces the `case` of a file.
#[test]
fn cases_of_0_2_0_are_shown() {
    let dir = temp_dir("stored");
    let file = fs::read(data("replay/raft-0.2.0.json")).expect("a file");
    let mut file: Value = serde_json::from_slice(&file).expect("JSON");
    for case in fs::read_to_string(data("replay/cases-0.2.0.jsonl")).expect("a file").lines() {
        file["case"] = serde_json::from_str(case).expect("one object per line");
        fs::write(dir.join("case.json"), file.to_string()).expect("a test file");
        let output = concord(&dir, &["replay", "case.json"]);
        assert!(
            output.code == 3 && output.out.contains("Not the recorded run"),
            "{case}: {}",
            output.err
        );
    }
}
