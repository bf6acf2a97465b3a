//! `concord sim --script`: the shipped scripts, injected bugs, and mistakes.

use concord_models::script::{End, Script};
use testkit::Random;

use crate::common::{RunOutput, concord, temp_dir};

const FIGURE_7: &str = include_str!("../../examples/scripts/figure-7.txt");
const FIGURE_8: &str = include_str!("../../examples/scripts/figure-8.txt");
const LEADER_CRASH: &str = include_str!("../../examples/scripts/leader-crash.txt");

fn run(script: impl AsRef<[u8]>, flags: &[&str]) -> RunOutput {
    let dir = temp_dir("script");
    std::fs::write(dir.join("script.txt"), script).expect("a test file");
    concord(&dir, &[&["sim", "--script", "script.txt"][..], flags].concat())
}

/// The final states, with single spaces. The run must hold.
fn final_states(script: &str) -> Vec<String> {
    let played = Script::parse(script.as_bytes()).unwrap().play("");
    assert_eq!(played.end, End::Holds, "{}", played.diagram.text());
    let compact = |line: String| line.split_whitespace().collect::<Vec<_>>().join(" ");
    played.diagram.last_states().map(compact).collect()
}

#[test]
fn figure_7_has_the_winners_of_the_paper() {
    let setup = FIGURE_7.split("\nchapter").next().unwrap();
    let wins = |setup: &str, node: usize| {
        let states = final_states(&format!("{setup}\ntimeout {node}\ndeliver"));
        states[node].contains("the leader")
    };
    assert_eq!((0..7).filter(|node| wins(setup, *node)).collect::<Vec<_>>(), [0, 1, 3, 4]);
    assert!(wins(&setup.replace("\ncatch-up off", ""), 5));

    let states = final_states(FIGURE_7);
    assert!(states.iter().all(|it| it.ends_with("log 1 1 1 4 4 5 5 6 6 6 8")), "{states:?}");
}

#[test]
fn figure_8_loses_a_committed_entry_only_if_weakened() {
    let states = final_states(FIGURE_8);
    assert!(states[1..].iter().all(|it| it.ends_with("log 1 3 5")), "{states:?}");

    let weakened = run(FIGURE_8, &["--weaken", "older-term-committed-by-counting"]);
    assert_eq!(weakened.code, 1, "{weakened:?}");
    assert!(weakened.out.contains("n4 leads term 5 without the committed entry 2"), "{weakened:?}");
}

#[test]
fn entry_of_crashed_leader_survives_only_on_a_follower() {
    let states = final_states(LEADER_CRASH);
    assert!(states.iter().all(|it| it.ends_with("commit 4 log 1 1 1 2")), "{states:?}");

    let states = final_states(&LEADER_CRASH.replace("\ndeliver n0 n1", ""));
    assert!(states.iter().all(|it| it.contains("log 1 1 2")), "{states:?}");
}

#[test]
fn example_of_the_guide_replaces_the_lost_entry() {
    let guide = include_str!("../../docs/scripts.md");
    let script = guide.split("```text\n").nth(1).unwrap().split("```").next().unwrap();
    let states = final_states(script);
    assert!(states.iter().all(|it| it.ends_with("commit 2 log 1 2")), "{states:?}");
}

#[test]
fn spellings_and_a_single_node_are_accepted() {
    let script =
        "\u{feff}# alone\r\nNodes 1\r\n\r\n  LOG N0: 1, 2\r\ntimeout 0 # wins\r\nrun 50 ms";
    assert_eq!(final_states(script), ["n0 the leader term 3 commit 3 log 1 2 3"]);
}

#[test]
fn mistake_gets_its_line_and_column() {
    for (script, message) in [
        ("", "line 1, column 1: expected `nodes`"),
        ("nodes 10", "line 1, column 7: expected a number of nodes from 1 to 9, found `10`"),
        ("nodes 3\n timout n0", "line 2, column 2: expected a command: log,"),
        ("nodes 3\ncrash n3", "line 2, column 7: expected a node from n0 to n2, found `n3`"),
        ("nodes 3\nheal n0", "line 2, column 6: expected the end of the line"),
        ("nodes 3\ndeliver n0", "line 2, column 11: expected a node from n0 to n2, found the end"),
        ("nodes 3\nlog n0 2 1", "line 2, column 10: expected 2 or more: terms never decrease"),
        ("nodes 3\nlog n0 1 3\nlog n1 2 3", "line 3, column 10: expected the same entries before"),
        ("nodes 3\nlog n0 1 3\nterm 2", "line 3, column 6: expected a term that is not below"),
        ("nodes 3\nheal\nlog n0 1", "line 3, column 1: expected an event"),
        ("nodes 3\npropose n0 100\npropose n0", "line 3, column 9: expected at most 100"),
        ("nodes 3\ndeliver n0 n1", "line 2, column 1: expected a message from n0 to n1, but none"),
        ("nodes 3\ncrash n0\ntimeout n0", "line 3, column 1: expected a running node"),
        ("nodes 3\nrestart n0", "line 2, column 1: expected a node that has crashed"),
        ("nodes 3\ndeliver until n0 leads", "line 2, column 1: expected n0 to become leader"),
        ("nodes 3\nrun 60000", "line 2, column 1: expected a run of at most 5000 steps"),
    ] {
        let output = run(script, &[]);
        assert!(output.code == 2 && output.err.contains(message), "{script}: {}", output.err);
    }

    assert!(run(b"nodes 3\n# \xff", &[]).err.contains("line 2, column 3: expected UTF-8 text"));
    assert!(run("#\n".repeat(40_000), &[]).err.contains("expected at most 65536 bytes"));
}

#[test]
fn flags_that_do_not_apply_are_reported() {
    let ignored = run("nodes 3", &["--nodes", "5", "--protocol", "raft"]);
    assert_eq!((ignored.code, ignored.err.lines().count()), (0, 1), "{ignored:?}");
    assert!(ignored.err.contains("--nodes has no effect"), "{ignored:?}");

    for (flags, message) in [
        (["--protocol", "paxos"], "only raft has scripts"),
        (["--weaken", "accepted-value-ignored"], "belongs to paxos"),
        (["--weaken", "votes-twice"], "votes-twice-in-a-term"),
        (["--report", "script.txt"], "would replace this file"),
    ] {
        let output = run("nodes 3", &flags);
        assert!(output.code == 2 && output.err.contains(message), "{output:?}");
    }
}

/// A script cannot make the correct protocol fail, or give a false violation.
#[test]
fn random_scripts_violate_no_invariant() {
    const EVENTS: [&str; 8] =
        ["timeout", "timeout", "propose", "partition", "heal", "deliver", "drop", "run 90"];
    let mut leaders = 0;
    for seed in 0..100 {
        let mut random = Random::new(seed);
        let mut script = "nodes 3\nlog n0 1 1 2\nlog n1 1 3\n".to_owned();
        for _ in 0..25 {
            let node = random.below(3);
            script += &match EVENTS.get(random.below(9) as usize) {
                Some(event @ (&"heal" | &"deliver" | &"run 90")) => format!("{event}\n"),
                Some(&"drop") => format!("drop {node} {}\n", random.below(3)),
                Some(event) => format!("{event} {node}\n"),
                None => format!("crash {node}\nrestart {node}\n"),
            };
        }
        leaders += final_states(&script).iter().filter(|it| it.contains("the leader")).count();
    }
    assert!(leaders > 20, "{leaders}");
}

#[test]
fn crashed_node_shows_its_log() {
    let states = final_states("nodes 3\nlog n0 1 1 7\ncrash n0");
    assert_eq!(states[0], "n0 is down, had term 7 commit 0 log 1 1 7");
}

#[test]
fn trace_explains_the_surprises_of_the_model() {
    let has_note = |commands: &str, flags: &[&str], note: &str| {
        run(format!("nodes 3\n{}", commands.replace("; ", "\n")), flags).out.contains(note)
    };

    let election = "timeout n0; deliver";
    let silence = "without a heartbeat of n0";
    assert!(has_note(&format!("{election}; partition n2; timeout n2"), &[], silence));
    assert!(!has_note(&format!("{election}; partition n2; timeout n0; run 500"), &[], "note:"));

    let behind = format!("log n1 1; log n2 1; {election}");
    assert!(has_note(&behind, &[], "note: n0 begins a log catch-up"));
    assert!(!has_note(&format!("catch-up off; {behind}"), &[], "note:"));

    assert!(has_note(election, &["--weaken", "vote-not-recorded"], "n1 stores this vote together"));
}
