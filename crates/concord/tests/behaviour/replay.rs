//! `concord replay`: a replay file reproduces its failure, files of earlier releases stay readable,
//! and other files are rejected.
//!
//! The unit tests of `artefact`, and `processes::sim`, replay minimized runs.

use serde_json::Value;

use crate::common::{concord, temp_dir};

#[test]
fn unminimized_run_is_replayed() {
    let dir = temp_dir("replay-injected");
    let line = "sim --weaken half-the-voters-elect --nodes 4 --seed 1 --json --no-minimize \
                --replay-file bug.json";
    let found = concord(&dir, &line.split(' ').collect::<Vec<_>>());
    assert_eq!(found.code, 1, "{found:?}");

    let file = std::fs::read(dir.join("bug.json")).expect("a replay file");
    let file: Value = serde_json::from_slice(&file).expect("valid JSON");
    assert!(file["found"].is_object());
    assert_eq!(file["shown"], file["found"], "the original run is kept");

    let replayed = concord(&dir, &["replay", "bug.json"]);
    assert_eq!(replayed.code, 1, "{replayed:?}");
    assert!(replayed.out.contains("The same run as recorded"), "{}", replayed.out);
    assert!(replayed.out.contains("election-quorum"), "{}", replayed.out);
}

#[test]
fn invalid_file_is_rejected_with_location() {
    let dir = temp_dir("replay");
    for (file, text, hint) in [
        ("empty.json", "", "line 1"),
        ("noise.json", "{\"format\": 1,", "line 1"),
        ("other.json", "{\"answer\": 42}", "format"),
        ("older.json", "{\"format\": 1, \"planned\": 3}", "has format 1"),
    ] {
        std::fs::write(dir.join(file), text).expect("a test file");
        let output = concord(&dir, &["replay", file]);
        assert_eq!(output.code, 2, "{file}: {output:?}");
        assert!(output.err.contains(file) && output.err.contains(hint), "{}", output.err);
    }

    let output = concord(&dir, &["replay", "absent.json"]);
    assert_eq!(output.code, 2);
}

// One file per protocol, written by the first version of format 2. Each violates an artificial
// invariant: "a crash and a partition".
#[test]
fn format_2_files_remain_readable() {
    for protocol in ["raft", "paxos", "strong", "eventual", "snapshot"] {
        let file = format!("{}/tests/data/replay", env!("CARGO_MANIFEST_DIR"));
        let file = format!("{file}/format-2-{protocol}.json");
        let output = concord(&temp_dir("format-2"), &["replay", &file]);
        // That invariant no longer exists, and the protocols have changed, so the replay reports a
        // different run.
        assert_eq!(output.code, 3, "{protocol}: {output:?}");
        for part in ["all faults healed", "Not the recorded run", "planted"] {
            assert!(output.out.contains(part), "{}", output.out);
        }
    }
}

#[test]
fn replay_writes_report_without_overwriting_input() {
    let dir = temp_dir("replay-page");
    let fixture = format!("{}/tests/data/replay/format-2-raft.json", env!("CARGO_MANIFEST_DIR"));
    std::fs::copy(fixture, dir.join("raft.json")).expect("a test file");

    let output = concord(&dir, &["replay", "raft.json", "--report", "run.html"]);
    assert_eq!(output.code, 3, "{output:?}");
    let page = std::fs::read_to_string(dir.join("run.html")).expect("an HTML report");
    assert!(
        page.contains("<h1>replay of raft.json</h1>") && page.contains("is the leader in term")
    );
    // The timeline includes client requests and responses.
    assert!(
        output.out.contains(" request r") && output.out.contains(" response r"),
        "{}",
        output.out
    );

    let rejected = concord(&dir, &["replay", "raft.json", "--report", "raft.json"]);
    assert_eq!(rejected.code, 2, "{rejected:?}");
    assert!(rejected.err.contains("would replace this file"));
}
