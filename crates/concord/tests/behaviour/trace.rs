//! Text traces of `concord sim --trace` and `--scenario`.
//!
//! The files in `tests/data/traces` hold the expected output. To rewrite them, run
//! `CONCORD_TRACES=write cargo test -p concord --test behaviour trace`, and review the diff.

use std::path::Path;

use crate::common::{concord, folder};

/// So many lines of a trace are compared, from the first request on, or for Raft from the first election on.
const LINES: usize = 100;

/// Compares a text with its file, or writes the file.
fn check(name: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/traces").join(name);
    if std::env::var("CONCORD_TRACES").is_ok_and(|mode| mode == "write") {
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
        return std::fs::write(&path, text).expect("a file");
    }
    let written = std::fs::read_to_string(&path).expect("a file of traces");
    let different = written.lines().zip(text.lines()).find(|(a, b)| a != b);
    assert!(written == text, "{name} tells another run, first at {different:?}");
}

/// One small run, as text.
fn trace(protocol: &str) -> String {
    let few = ["--nodes", "3", "--ops", "6", "--faults", "crash,loss", "--seed", "7", "--trace"];
    let ran = concord(&folder("trace"), &[&["sim", "--protocol", protocol][..], &few].concat());
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
    ran.out
}

fn check_trace(protocol: &str) {
    let text = trace(protocol);
    assert!(text.starts_with(&format!("{protocol}, 3 nodes, seed 7, faults: loss,crash\n")));
    assert!(text.ends_with("holds\n"));
    for part in [" -> ", " -x ", "is asked r", " crashes: ", " restarts with "] {
        assert!(text.contains(part), "{protocol}: {part}");
    }
    // Fields that have a word are not printed as the program has them.
    for debug in ["NodeId(", "RequestId(", "Some(", "{ ", "b\""] {
        let found = text.lines().find(|line| line.contains(debug));
        assert_eq!(found, None, "{protocol}: {debug}");
    }
    let start = text.lines().position(|line| line.contains("is asked r")).expect("a request");
    let start = if protocol == "raft" { 1 } else { start };
    let lines = text.lines().take(1).chain(text.lines().skip(start).take(LINES));
    let part: String = lines.flat_map(|line| [line, "\n"]).collect();
    check(&format!("{protocol}.txt"), &part);
}

#[test]
fn raft_is_traced_in_words() {
    check_trace("raft");
}

#[test]
fn paxos_is_traced_in_words() {
    check_trace("paxos");
}

#[test]
fn the_strong_store_is_traced_in_words() {
    check_trace("strong");
}

#[test]
fn the_eventual_store_is_traced_in_words() {
    check_trace("eventual");
}

#[test]
fn snapshots_are_traced_in_words() {
    check_trace("snapshot");
}

/// The lines of a scripted run.
fn scenario(name: &str) -> String {
    let ran = concord(&folder("scenario"), &["sim", "--scenario", name]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
    check(&format!("scenario-{name}.txt"), &ran.out);
    ran.out
}

fn count(text: &str, part: &str) -> usize {
    text.lines().filter(|line| line.contains(part)).count()
}

#[test]
fn an_election_has_one_leader_and_commits() {
    let text = scenario("election");
    assert_eq!(count(&text, "is the leader in term"), 1);
    assert_eq!(count(&text, "committed at"), 2);
}

#[test]
fn a_split_vote_leaves_a_term_without_leader() {
    let text = scenario("split-vote");
    assert_eq!(count(&text, "is a candidate in term 1"), 2);
    assert_eq!(count(&text, "is the leader in term 1"), 0);
    assert_eq!(count(&text, "is the leader in term 2"), 1);
}

#[test]
fn a_partition_has_two_leaders_of_different_terms() {
    let text = scenario("partition");
    assert_eq!(count(&text, "is the leader in term"), 2);
    assert_eq!(count(&text, "committed at"), 2);
    assert_eq!(count(&text, "lost to term"), 1);
}

#[test]
fn a_lost_leader_gives_its_uncommitted_entries_up() {
    let text = scenario("lost-leader");
    assert_eq!(count(&text, "lost to term"), 2);
    let logs: Vec<&str> =
        text.lines().filter_map(|line| Some(line.split_once("  log ")?.1)).collect();
    assert!(logs.len() == 3 && logs.iter().all(|log| *log == logs[0]), "{logs:?}");
}

#[test]
fn a_new_member_learns_and_then_takes_the_place_of_another() {
    let text = scenario("members");
    for part in ["0 1 2, learning: 3", "0 1 2 and 1 2 3", "has the members 1 2 3\n"] {
        assert!(text.contains(part), "{part}");
    }
}

#[test]
fn the_second_paxos_proposer_adopts_the_value_of_the_first() {
    let text = scenario("paxos");
    assert_eq!(count(&text, "accept    7 in ballot 2.n0"), 2);
    assert_eq!(count(&text, "accept    9"), 0);
    assert_eq!(count(&text, ": decided 7"), 2);
    let (_, end) = text.split_once("At the end").expect("the final states");
    assert_eq!(count(end, "accepted nothing"), 0);
}

#[test]
fn a_snapshot_has_a_marker_on_each_channel_and_one_message_in_transit() {
    let text = scenario("snapshot");
    assert_eq!(count(&text, "marker    of snapshot"), 6);
    assert_eq!(count(&text, ", 1 message on links"), 1);
}

#[test]
fn concurrent_writes_are_read_as_siblings_and_then_merged() {
    let text = scenario("eventual");
    assert_eq!(count(&text, "answers r4: tea+jam | tea+rye"), 1);
    assert_eq!(count(&text, "a replica         cart = tea+jam+rye"), 3);
}

#[test]
fn a_trace_and_a_page_are_of_one_protocol() {
    for flags in [&["--trace"][..], &["--report", "run.html"]] {
        let ran = concord(&folder("trace"), &[&["sim", "--seed", "7"][..], flags].concat());
        assert_eq!(ran.code, 2);
        assert!(ran.err.contains("needs --protocol"), "{ran:?}");
    }
}

#[test]
fn a_scenario_names_its_report_and_the_options_that_it_ignores() {
    let arguments = ["sim", "--scenario", "election", "--report", "run.html", "--nodes", "7"];
    let ran = concord(&folder("scenario-report"), &arguments);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains("run.html") && ran.err.contains("--nodes has no effect"), "{ran:?}");
}

#[test]
fn a_trace_begins_where_it_is_asked_to() {
    let run = ["sim", "--protocol", "raft", "--nodes", "3", "--ops", "3", "--seed", "7", "--trace"];
    let ran = concord(&folder("trace"), &[&run[..], &["--from-ms", "2000"]].concat());
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.lines().nth(1).is_some_and(|line| line.contains("events before these")));
    let time = ran.out.lines().nth(2).and_then(|line| line.trim().split('.').next());
    assert!(time.is_some_and(|ms| ms.parse::<u64>().is_ok_and(|ms| ms >= 2000)), "{time:?}");
}
