//! `concord explore`.

use crate::common::{concord, folder};

fn explore(arguments: &[&str]) -> crate::common::Ran {
    let here = folder("explore");
    concord(&here, &[&["explore"], arguments].concat())
}

#[test]
fn every_protocol_keeps_its_promises_in_every_state_of_two_nodes() {
    let ran = explore(&["--nodes", "2", "--json"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let rows = ran.json();
    let names: Vec<&str> = rows.iter().filter_map(|row| row["protocol"].as_str()).collect();
    assert_eq!(names, ["raft", "paxos", "strong", "snapshot"]);
    for row in &rows {
        assert_eq!(row["verdict"], "holds", "{row}");
        assert!(row["states"].as_u64() > Some(50), "{row}");
    }
}

#[test]
fn one_node_alone_keeps_every_promise() {
    let ran = explore(&["--nodes", "1"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_eq!(ran.out.matches("holds").count(), 4, "{ran:?}");
}

#[test]
fn a_limit_leaves_the_answer_open_and_says_how_far_the_promise_holds() {
    let limited = ["--protocol", "raft", "--wakes", "2", "--states-max", "1000"];
    let ran = explore(&limited);
    assert_eq!(ran.code, 3, "{ran:?}");
    assert!(ran.out.contains("unknown"), "{ran:?}");
    let words = ran.out.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("the limit of 1000 states: every run of up to "), "{ran:?}");
    let ran = explore(&[&limited[..], &["--json"]].concat());
    let run = &ran.json()[0]["runs"][0];
    assert!(run["steps_held"].as_u64() > Some(3) && run["verdict"] == "unknown", "{run}");
}

#[test]
fn the_output_says_what_was_promised_asked_and_reached() {
    let ran = explore(&["--protocol", "raft", "--nodes", "2"]);
    for expected in ["(figure 3 of the", "a command: 2 nodes, 2 timers", "terms 2"] {
        assert!(ran.out.contains(expected), "{expected}: {ran:?}");
    }
    let ran = explore(&["--protocol", "raft", "--nodes", "2", "--json"]);
    let row = &ran.json()[0];
    assert_eq!((&row["nodes"], &row["runs"][0]["wakes"]), (&2.into(), &2.into()), "{row}");
    assert!(row["runs"][0]["reached"]["terms"].as_u64() >= Some(2), "{row}");
    assert_eq!(row["states"], row["runs"][0]["states"]);
}

#[test]
fn options_that_change_nothing_are_named() {
    let ran = explore(&["--protocol", "raft", "--nodes", "1", "--repeats", "1"]);
    assert!(ran.code == 0 && ran.err.contains("--repeats changes nothing"), "{ran:?}");
    let ran = explore(&["--protocol", "paxos", "--nodes", "1", "--losses", "1"]);
    assert!(ran.code == 0 && ran.err.contains("--losses changes nothing"), "{ran:?}");
}

#[test]
fn a_guard_that_is_switched_off_shows_its_disaster() {
    let two = ["--nodes", "2", "--weaken", "half-the-voters-elect"];
    let ran = explore(&two);
    assert_eq!(ran.code, 1, "{ran:?}");
    assert!(ran.out.contains("election safety: n0 and n1 both led"), "{ran:?}");
    let ran = explore(&[&two[..], &["--json"]].concat());
    assert_eq!(ran.json()[0]["steps"], 6, "{ran:?}");
    let ran = explore(&["--nodes", "2", "--protocol", "raft"]);
    assert_eq!(ran.code, 0, "the guard is there without the option: {ran:?}");
    let ran = explore(&["--weaken", "half-the-votes"]);
    assert!(ran.code == 2 && ran.err.contains("half-the-votes"), "{ran:?}");
}

#[test]
fn a_story_is_told_in_the_words_of_the_protocol() {
    let ran = explore(&["--nodes", "2", "--weaken", "half-the-voters-elect"]);
    for expected in ["  1.  n0         wakes: its timer ran out", "At the end:\n  n0 the leader"] {
        assert!(ran.out.contains(expected), "{expected}: {ran:?}");
    }
    for debug in ["Term(", "NodeId(", "{ ", "under way"] {
        assert!(!ran.out.contains(debug), "{debug}: {ran:?}");
    }
}

#[test]
fn a_page_shows_the_broken_promise_or_else_a_long_run() {
    let here = folder("explore-page");
    let page = |words: &[&str], code| {
        let ran =
            concord(&here, &[&["explore", "--nodes", "2", "--report", "run.html"], words].concat());
        assert_eq!(ran.code, code, "{ran:?}");
        std::fs::read_to_string(here.join("run.html")).expect("a page")
    };
    let held = page(&[], 0);
    assert!(held.contains("<title>holds: raft, a command: 2 nodes, 2 timers</title>"));
    assert!(held.contains("{\"others\":["), "what else could have happened");
    let broken = page(&["--weaken", "half-the-voters-elect"], 1);
    assert!(
        broken.contains("<title>violated: raft, a command")
            && broken.contains("Disabled safety check")
    );
    let ran = explore(&["--weaken", "--report", "run.html"]);
    assert!(ran.code == 2 && ran.err.contains("--report"), "{ran:?}");
    let ran = explore(&["--report", "no/such/folder/run.html"]);
    assert!(ran.code == 2 && ran.out.is_empty(), "refused before the search: {ran:?}");
}

#[test]
fn a_protocol_that_does_not_exist_is_named_with_those_that_do() {
    let ran = explore(&["--protocol", "raftt"]);
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.err.contains("raftt") && ran.err.contains("raft, paxos"), "{ran:?}");
}

#[test]
fn a_protocol_is_not_judged_beyond_its_assumptions() {
    let crashes = ["--nodes", "2", "--crashes", "1"];
    let ran = explore(&crashes);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.err.contains("snapshot is left out") && !ran.out.contains("snapshot"), "{ran:?}");
    let ran = explore(&[&crashes[..], &["--protocol", "snapshot"]].concat());
    assert_eq!(ran.code, 2, "{ran:?}");
}
