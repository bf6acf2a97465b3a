//! Notes, legends and levels of detail in the text output of `concord plan`.

use super::plan;
use crate::common::{concord, temp_dir};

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
fn shared_notes_are_printed_once() {
    let output = plan(ZONES, &[]);
    assert_eq!(output.code, 0, "{output:?}");
    let count = |part: &str| output.out.matches(part).count();
    assert_eq!(count("note: messages within a zone take 0 ms"), 1);
    assert_eq!(count("\n  note: survives 0: the order of the chain is fixed"), 1);
    assert_eq!(count("terms: --format-help"), 1);

    // With a delay model, messages within a zone no longer take 0 ms.
    let text = format!("{ZONES}[staleness]\nfit = \"lnkd-ssd\"\n");
    let output = plan(&text, &["--all"]);
    assert!(!output.out.contains("take 0 ms"), "{}", output.out);
    assert!(output.out.contains("±: error in probability"), "{}", output.out);
}

#[test]
fn split_summary_states_required_node_count() {
    let dir = temp_dir("split");
    for (flags, sentence) in [
        (["3", "2", "2"], "a side with at least 2 nodes serves reads and writes"),
        (["3", "1", "1"], "every side serves reads and writes"),
        (["3", "1", "3"], "every side serves reads, and no side serves writes"),
    ] {
        let [n, r, w] = flags;
        let output = concord(&dir, &["plan", "--n", n, "--r", r, "--w", w, "--all"]);
        assert!(output.out.contains(&format!("\n  in a split, {sentence}\n")), "{}", output.out);
    }

    // Only some pairs of these three nodes are available, so no node count can be stated.
    let output = concord(&dir, &["plan", "--expr", "a*b + a*c", "--all"]);
    assert!(
        output.out.contains("\n  split ") && !output.out.contains("in a split"),
        "{}",
        output.out
    );
}

/// With timeouts of 150 to 152 ms and a one-way delay of 2 ms, both followers always become
/// candidates.
#[test]
fn partitions_are_listed_despite_split_votes() {
    let text = "[nodes]\na = {}\nb = {}\nc = {}\n[leader]\nelection_timeout_ms = [150, 152]\n\
        heartbeat_ms = 30\ndelay_ms = 2\n[partitions]\nshapes = ['split']\n\
        [[candidate]]\nname = 'raft'\nprotocol = 'leader'\n";
    let output = plan(text, &["--all"]);
    assert_eq!(output.code, 0, "{output:?}");
    assert!(output.out.contains("\n  split "), "{}", output.out);
    assert!(
        output.out.contains("note: up to 100 % of the elections end in a split vote"),
        "{}",
        output.out
    );
}

#[test]
fn requested_shape_is_listed_with_full_name() {
    let output = plan(ZONES, &[]);
    let rows = || output.out.lines().filter(|line| line.contains("linearizable"));
    assert!(rows().count() > 0, "{}", output.out);
    let has_full_name = |line: &str| line.starts_with("  constrained-election ");
    assert!(rows().all(has_full_name), "{}", output.out);
    let stars = plan(&ZONES.replace("constrained-election", "star"), &[]);
    assert!(stars.out.contains("\n  star "), "{}", stars.out);
    assert!(!stars.out.contains("constrained"), "{}", stars.out);
}

#[test]
fn brief_prints_only_tables_and_infeasible_candidates() {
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
    let tables = all.out.split("terms:").next();
    assert_eq!(brief.out.split("terms:").next(), tables);
    let both = plan(&text, &["--brief", "--explain"]);
    assert!(both.err.contains("cannot be used with"), "{both:?}");
}
