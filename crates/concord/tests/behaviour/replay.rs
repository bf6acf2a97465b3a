//! `concord replay`: replay files of earlier releases stay readable, and other files are rejected.
//!
//! Two other tests cover the reproduction of a failure: the unit tests of `artefact`, with a planted rule, and
//! `cargo xtask mutants --simulator`, with planted bugs.

use crate::common::{concord, folder};

#[test]
fn a_file_that_is_no_artefact_is_refused_with_its_place() {
    let here = folder("replay");
    for (file, text, hint) in [
        ("empty.json", "", "line 1"),
        ("noise.json", "{\"format\": 1,", "line 1"),
        ("other.json", "{\"answer\": 42}", "format"),
        ("older.json", "{\"format\": 1, \"planned\": 3}", "is of format 1"),
    ] {
        std::fs::write(here.join(file), text).expect("a file for the test");
        let ran = concord(&here, &["replay", file]);
        assert_eq!(ran.code, 2, "{file}: {ran:?}");
        assert!(ran.err.contains(file) && ran.err.contains(hint), "{}", ran.err);
    }
    let ran = concord(&here, &["replay", "absent.json"]);
    assert_eq!(ran.code, 2);
}

// One file of each protocol, written by the first version of format 2 with a planted rule: "a crash and a partition".
#[test]
fn a_file_of_format_2_opens_for_ever() {
    for protocol in ["raft", "paxos", "strong", "eventual", "snapshot"] {
        let file = format!("{}/tests/data/replay", env!("CARGO_MANIFEST_DIR"));
        let file = format!("{file}/format-2-{protocol}.json");
        let ran = concord(&folder("format-2"), &["replay", &file]);
        // The planted rule is gone, and the protocols have changed: it is another run, and says so.
        assert_eq!(ran.code, 3, "{protocol}: {ran:?}");
        for part in ["every fault ends", "Not the recorded run", "planted"] {
            assert!(ran.out.contains(part), "{}", ran.out);
        }
    }
}

#[test]
fn a_replayed_run_has_a_page_and_its_file_stays() {
    let here = folder("replay-page");
    let kept = format!("{}/tests/data/replay/format-2-raft.json", env!("CARGO_MANIFEST_DIR"));
    std::fs::copy(kept, here.join("raft.json")).expect("a file for the test");
    let ran = concord(&here, &["replay", "raft.json", "--report", "run.html"]);
    assert_eq!(ran.code, 3, "{ran:?}");
    let page = std::fs::read_to_string(here.join("run.html")).expect("a page");
    assert!(
        page.contains("<h1>replay of raft.json</h1>") && page.contains("is the leader in term")
    );
    // The timeline has what clients asked and heard.
    assert!(ran.out.contains(" is asked r") && ran.out.contains(" answers r"), "{}", ran.out);
    let refused = concord(&here, &["replay", "raft.json", "--report", "raft.json"]);
    assert_eq!(refused.code, 2, "{refused:?}");
    assert!(refused.err.contains("would replace this file"));
}
