//! Text traces of `concord sim --trace` and `--scenario`.
//!
//! The files in `tests/data/traces` hold the expected output. To rewrite them, run
//! `cargo xtask golden`, and review the diff.

use std::path::Path;

use expect_test::{expect, expect_file};

use crate::common::{concord, temp_dir};

/// The number of lines compared, starting at the first request, or for Raft at the first election.
const LINES: usize = 100;

/// Compares `text` with its golden file, or rewrites that file.
fn check(name: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/traces").join(name);
    expect_file![path].assert_eq(text);
}

/// One small run, as text.
fn trace(protocol: &str) -> String {
    let small_run =
        ["--nodes", "3", "--ops", "6", "--faults", "crash,loss", "--seed", "7", "--trace"];
    let output =
        concord(&temp_dir("trace"), &[&["sim", "--protocol", protocol][..], &small_run].concat());
    assert_eq!((output.code, output.err.as_str()), (0, ""), "{output:?}");
    output.out
}

fn check_trace(protocol: &str) {
    let text = trace(protocol);
    assert!(text.starts_with(&format!("{protocol}, 3 nodes, seed 7, faults: loss,crash")));
    assert!(text.ends_with("holds\n"));
    for part in [" -> ", " -x ", "request r", " crashes: ", " restarts with "] {
        assert!(text.contains(part), "{protocol}: {part}");
    }

    // Traces must not contain `Debug` formatting.
    for debug in ["NodeId(", "RequestId(", "Some(", "{ ", "b\""] {
        let found = text.lines().find(|line| line.contains(debug));
        assert_eq!(found, None, "{protocol}: {debug}");
    }

    let start = text.lines().position(|line| line.contains("request r")).expect("a request");
    let start = if protocol == "raft" { 1 } else { start };
    let lines = text.lines().take(1).chain(text.lines().skip(start).take(LINES));
    let part: String = lines.flat_map(|line| [line, "\n"]).collect();
    check(&format!("{protocol}.txt"), &part);
}

/// The hashes are equal in debug and release builds, and on every platform. They change with a
/// protocol, its clients or the simulator.
#[test]
fn golden_hashes_of_one_seed() {
    let arguments = ["sim", "--protocol", "core", "--seed", "7", "--json"];
    let output = concord(&temp_dir("golden"), &arguments);
    assert_eq!(output.code, 0, "{output:?}");

    let line = |row: &serde_json::Value| format!("{}: {}\n", row["protocol"], row["trace_hash"]);
    expect![[r#"
        "raft": "e59155968a964624"
        "paxos": "125c6dad74fcb3d7"
        "strong": "989c5708a1437f7a"
        "eventual": "b61bb3e9133486b6"
        "snapshot": "1bd0d2a25f8114f7"
    "#]]
    .assert_eq(&String::from_iter(output.json().iter().map(line)));
}

#[test]
fn raft_trace_matches_golden_file() {
    check_trace("raft");
}

#[test]
fn paxos_trace_matches_golden_file() {
    check_trace("paxos");
}

#[test]
fn strong_trace_matches_golden_file() {
    check_trace("strong");
}

#[test]
fn eventual_trace_matches_golden_file() {
    check_trace("eventual");
}

#[test]
fn snapshot_trace_matches_golden_file() {
    check_trace("snapshot");
}

/// The lines of a scripted run.
fn scenario(name: &str) -> String {
    let output = concord(&temp_dir("scenario"), &["sim", "--scenario", name]);
    assert_eq!((output.code, output.err.as_str()), (0, ""), "{output:?}");
    check(&format!("scenario-{name}.txt"), &output.out);
    output.out
}

fn count(text: &str, part: &str) -> usize {
    text.lines().filter(|line| line.contains(part)).count()
}

#[test]
fn election_yields_one_leader_and_commits() {
    let text = scenario("election");
    assert_eq!(count(&text, "is the leader in term"), 1);
    assert_eq!(count(&text, "committed at"), 2);
}

#[test]
fn split_vote_leaves_term_without_leader() {
    let text = scenario("split-vote");
    assert_eq!(count(&text, "is a candidate in term 1"), 2);
    assert_eq!(count(&text, "is the leader in term 1"), 0);
    assert_eq!(count(&text, "is the leader in term 2"), 1);
}

#[test]
fn partition_yields_leaders_in_two_terms() {
    let text = scenario("partition");
    assert_eq!(count(&text, "is the leader in term"), 2);
    assert_eq!(count(&text, "committed at"), 2);
    assert_eq!(count(&text, "lost to term"), 1);
}

#[test]
fn deposed_leader_discards_uncommitted_entries() {
    let text = scenario("lost-leader");
    assert_eq!(count(&text, "lost to term"), 2);
    let logs: Vec<&str> =
        text.lines().filter_map(|line| Some(line.split_once("  log ")?.1)).collect();
    assert!(logs.len() == 3 && logs.iter().all(|log| *log == logs[0]), "{logs:?}");
}

#[test]
fn learner_replaces_voter_through_joint_consensus() {
    let text = scenario("members");
    for part in ["0 1 2, learning: 3", "0 1 2 and 1 2 3", "applies membership 1 2 3\n"] {
        assert!(text.contains(part), "{part}");
    }
}

#[test]
fn second_paxos_proposer_adopts_accepted_value() {
    let text = scenario("paxos");
    assert_eq!(count(&text, "Accept 2.n0 value=7"), 2);
    assert_eq!(count(&text, "value=9"), 0);
    assert_eq!(count(&text, ": decided 7"), 2);
    let (_, end) = text.split_once("At the end").expect("the final states");
    assert_eq!(count(end, "accepted nothing"), 0);
}

#[test]
fn snapshot_sends_markers_and_captures_message() {
    let text = scenario("snapshot");
    assert_eq!(count(&text, "marker    for snapshot"), 6);
    assert_eq!(count(&text, ", 1 message in transit"), 1);
}

#[test]
fn concurrent_writes_become_siblings_then_merge() {
    let text = scenario("eventual");
    assert_eq!(count(&text, "response r4: tea+jam | tea+rye"), 1);
    assert_eq!(count(&text, "a replica         cart = tea+jam+rye"), 3);
}

#[test]
fn each_event_has_both_timestamps() {
    let text = scenario("clocks");
    assert_eq!(text.lines().filter(|it| it.contains("is at ") && it.contains(" V=[")).count(), 6);
}

#[test]
fn minority_read_is_stale_or_unavailable() {
    let text = scenario("cap");
    assert_eq!(count(&text, "response r5: old (eventual)"), 1);
    assert_eq!(count(&text, "response r6"), 0);
}

#[test]
fn few_operations_without_faults_give_short_run() {
    for (protocol, seed) in [("raft", 1), ("raft", 5), ("redis", 1), ("eventual", 0), ("groups", 1)]
    {
        let line = format!(
            "sim --protocol {protocol} --nodes 3 --clients 2 --ops 4 --faults none --seed {seed} --trace"
        );
        let output = concord(&temp_dir("short"), &line.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, 0, "{output:?}");
        assert!(count(&output.out, "is the leader") <= 1, "{}", output.out);
        assert!(output.out.lines().count() < 600, "{}", output.out);
    }
}

#[test]
fn trace_and_report_require_single_protocol() {
    for flags in [&["--trace"][..], &["--report", "run.html"]] {
        let output = concord(&temp_dir("trace"), &[&["sim", "--seed", "7"][..], flags].concat());
        assert_eq!(output.code, 2);
        assert!(output.err.contains("needs --protocol"), "{output:?}");
    }
}

#[test]
fn scenario_warns_about_ignored_flags() {
    let arguments = ["sim", "--scenario", "election", "--report", "run.html", "--nodes", "5"];
    let output = concord(&temp_dir("scenario-report"), &arguments);
    assert_eq!(output.code, 0, "{output:?}");
    assert!(
        output.out.contains("run.html") && output.err.contains("--nodes has no effect"),
        "{output:?}"
    );
}

#[test]
fn from_ms_skips_earlier_events() {
    let run = ["sim", "--protocol", "raft", "--nodes", "3", "--ops", "3", "--seed", "7", "--trace"];
    let output = concord(&temp_dir("trace"), &[&run[..], &["--from-ms", "2000"]].concat());
    assert_eq!(output.code, 0, "{output:?}");
    assert!(output.out.lines().nth(1).is_some_and(|line| line.contains("events before these")));
    let time = output.out.lines().nth(2).and_then(|line| line.trim().split('.').next());
    assert!(time.is_some_and(|ms| ms.parse::<u64>().is_ok_and(|ms| ms >= 2000)), "{time:?}");
}
