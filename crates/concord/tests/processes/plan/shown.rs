//! Notes, legends and levels of detail in the text output of `concord plan`.

use super::plan;
use crate::common::{concord, folder};

const ZONES: &str = r#"
[nodes]
a = { zone = "eu" }
b = { zone = "us" }
c = { zone = "ap" }
d = { zone = "sa" }
[zones]
eu = { delay_ms = { us = 40, ap = 80, sa = 90 } }
us = { delay_ms = { ap = 70, sa = 60 } }
ap = { delay_ms = { sa = 99 } }
[partitions]
shapes = ["constrained-election"]
measure = false
[leader]
election_timeout_ms = [300, 600]
heartbeat_ms = 50
delay_ms = 25
[[candidate]]
name = "row"
protocol = "chain"
order = ["a", "b", "c"]
[[candidate]]
name = "raft"
protocol = "leader"
"#;

#[test]
fn a_note_of_every_candidate_is_told_once_and_others_where_they_belong() {
    let ran = plan(ZONES, &[]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let count = |part: &str| ran.out.matches(part).count();
    assert_eq!(count("note: messages within a zone take 0 ms"), 1);
    assert_eq!(count("\n  note: survives 0: the order of the chain is fixed"), 1);
    assert_eq!(count("words: --format-help"), 1);
    // With delays they take their time.
    let text = format!("{ZONES}[staleness]\nfit = \"lnkd-ssd\"\n");
    let ran = plan(&text, &["--all"]);
    assert!(!ran.out.contains("take 0 ms"), "{}", ran.out);
    assert!(ran.out.contains("±: of a probability"), "{}", ran.out);
}

#[test]
fn a_sentence_says_how_many_nodes_a_side_of_a_split_needs() {
    let here = folder("split");
    for (flags, sentence) in [
        (["3", "2", "2"], "a side with at least 2 nodes answers reads and writes"),
        (["3", "1", "1"], "every side answers reads and writes"),
        (["3", "1", "3"], "every side answers reads, and no side answers writes"),
    ] {
        let [n, r, w] = flags;
        let ran = concord(&here, &["plan", "--n", n, "--r", r, "--w", w, "--all"]);
        assert!(ran.out.contains(&format!("\n  in a split, {sentence}\n")), "{}", ran.out);
    }
    // Two of these three nodes answer, and two others do not: the number alone decides nothing.
    let ran = concord(&here, &["plan", "--expr", "a*b + a*c", "--all"]);
    assert!(ran.out.contains("\n  split ") && !ran.out.contains("in a split"), "{}", ran.out);
}

/// Waits from 150 to 152 ms, and 2 ms each way: whoever stands, the other does too.
#[test]
fn elections_that_elect_nobody_hide_no_partition() {
    let text = "[nodes]\na = {}\nb = {}\nc = {}\n[leader]\nelection_timeout_ms = [150, 152]\n\
        heartbeat_ms = 30\ndelay_ms = 2\n[partitions]\nshapes = ['split']\n\
        [[candidate]]\nname = 'raft'\nprotocol = 'leader'\n";
    let ran = plan(text, &["--all"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains("\n  split "), "{}", ran.out);
    assert!(
        ran.out.contains("note: up to 100 % of the elections end in a split vote"),
        "{}",
        ran.out
    );
}

#[test]
fn a_constrained_election_is_shown_when_it_is_asked_for_and_whole() {
    let ran = plan(ZONES, &[]);
    let rows = || ran.out.lines().filter(|line| line.contains("linearizable"));
    assert!(rows().count() > 0, "{}", ran.out);
    let is_whole = |line: &str| line.starts_with("  constrained-election ");
    assert!(rows().all(is_whole), "{}", ran.out);
    let stars = plan(&ZONES.replace("constrained-election", "star"), &[]);
    assert!(stars.out.contains("\n  star "), "{}", stars.out);
    assert!(!stars.out.contains("constrained"), "{}", stars.out);
}

#[test]
fn brief_is_the_tables_and_what_could_not_be_kept() {
    let text = format!("{ZONES}[[candidate]]\nname = \"frail\"\nr = 1\nstrategy = {{ f = 2 }}\n");
    let (usual, brief) = (plan(&text, &[]), plan(&text, &["--brief"]));
    let sections = |out: &str| -> Vec<String> {
        let names = out.lines().filter(|line| ["row", "raft", "frail"].contains(line));
        names.map(str::to_owned).collect()
    };
    assert_eq!(sections(&usual.out), ["row", "raft", "frail"]);
    assert_eq!(sections(&brief.out), ["frail"]);
    assert!(brief.out.contains("infeasible: f = 2"), "{}", brief.out);
    let all = plan(&text, &["--all"]);
    let tables = all.out.split("words:").next();
    assert_eq!(brief.out.split("words:").next(), tables);
    let both = plan(&text, &["--brief", "--explain"]);
    assert!(both.err.contains("cannot be used with"), "{both:?}");
}
