//! `concord cap`: the CAP theorem for each protocol, and the command's output.

use crate::common::{RunOutput, concord, temp_dir};
use serde_json::Value;

const PROTOCOLS: [&str; 6] = ["raft", "paxos", "strong", "partial", "eventual", "snapshot"];

fn cap(arguments: &[&str]) -> RunOutput {
    let mut all = vec!["cap"];
    all.extend(arguments);
    concord(&temp_dir("cap"), &all)
}

/// Asserts that every protocol has a witness on every split, and that no control has one.
fn check_theorem(nodes: u64, splits: u64, cases: u64) -> Vec<Value> {
    let output = cap(&["--nodes", &nodes.to_string(), "--json"]);
    assert_eq!(output.code, 0, "{}", output.err);
    let objects = output.json();
    let names: Vec<&str> =
        objects.iter().filter_map(|object| object["protocol"].as_str()).collect();
    assert_eq!(names, PROTOCOLS);

    for object in &objects {
        assert_eq!(object["verdict"], "holds");
        assert_eq!(object["nodes"], nodes);
        assert_eq!(
            (&object["splits"], &object["splits_refuted"]),
            (&splits.into(), &splits.into())
        );
        assert_eq!(object["cases"], cases);
        let of_kind = |kind: &str| object["witnesses"][kind].as_u64().expect("a count");
        let witnesses = ["update_unavailable", "observe_unavailable", "not_linearizable"];
        assert_eq!(witnesses.into_iter().map(of_kind).sum::<u64>(), cases);
        for empty in ["unrefuted", "controls_refuted", "failures"] {
            assert_eq!(object[empty], Value::Array(Vec::new()), "{empty}");
        }
    }
    objects
}

fn by_name<'a>(objects: &'a [Value], name: &str) -> &'a Value {
    let mut objects = objects.iter();
    let found = objects.find(|object| object["protocol"] == name);
    found.expect("every protocol is there")
}

/// The cells of an operation in a shape, for sides with `size` nodes.
fn cells<'a>(object: &'a Value, operation: &str, shape: &str, size: usize) -> Vec<&'a Value> {
    let cells = object["cells"].as_array().expect("cells").iter();
    let found: Vec<&Value> = cells
        .filter(|cell| cell["operation"] == operation && cell["shape"] == shape)
        .filter(|cell| cell["side"].as_array().is_some_and(|side| side.len() == size))
        .collect();
    assert!(!found.is_empty(), "{operation} {shape} {size}");
    found
}

#[test]
fn theorem_holds_on_three_nodes() {
    let objects = check_theorem(3, 3, 12);
    // Quorum protocols: 1 single node, 9 pairs without a partition, 4 pairs on each of 3
    // majorities.
    for name in ["raft", "paxos", "strong"] {
        assert_eq!(by_name(&objects, name)["controls"], 1 + 9 + 12, "{name}");
    }
    // A store that serves every side adds the 3 isolated nodes. A snapshot needs all nodes.
    assert_eq!(by_name(&objects, "eventual")["controls"], 1 + 9 + 12 + 3);
    assert_eq!(by_name(&objects, "snapshot")["controls"], 1 + 9);
}

#[test]
fn theorem_holds_on_five_nodes() {
    let objects = check_theorem(5, 15, 160);
    assert_eq!(by_name(&objects, "raft")["controls"], 1 + 25 + 10 * 9 + 5 * 16);
}

#[test]
fn theorem_holds_on_one_two_and_four_nodes() {
    check_theorem(1, 0, 0);
    check_theorem(2, 1, 2);
    check_theorem(4, 7, 4 * 6 + 3 * 8);
}

#[test]
fn trade_offs_match_the_papers() {
    let objects = check_theorem(3, 3, 12);
    for (name, write, read) in
        [("raft", "write", "read"), ("paxos", "propose", "learn"), ("strong", "write", "read")]
    {
        let object = by_name(&objects, name);
        assert_eq!(object["witnesses"]["not_linearizable"], 0, "{name} must stay linearizable");
        for operation in [write, read] {
            for cell in cells(object, operation, "split", 1) {
                assert_eq!(cell["availability"], "none", "{name} {operation}");
                assert_eq!(cell["fastest"], Value::Null);
            }
            for cell in cells(object, operation, "split", 2) {
                let expected = if name == "raft" { "leader-bound" } else { "side" };
                assert_eq!(cell["availability"], expected, "{name} {operation}");
                assert_eq!(cell["sees"], "linearizable");
            }
        }
    }

    let delays = |name, operation| {
        let cell = cells(by_name(&objects, name), operation, "whole", 3)[0];
        cell["slowest"]["link_delays"].as_u64()
    };
    // A Raft leader needs one round trip to a majority. ABD (Attiya, Bar-Noy and Dolev) writes in
    // two phases, and reads in one if all replicas agree. A Paxos proposer runs the prepare phase
    // first.
    assert_eq!(delays("raft", "write"), Some(2));
    assert_eq!(delays("raft", "read"), Some(2));
    assert_eq!(delays("strong", "write"), Some(4));
    assert_eq!(delays("strong", "read"), Some(2));
    assert_eq!(delays("paxos", "propose"), Some(4));
    // The initiator's markers, the markers of their recipients, and the reports.
    assert_eq!(delays("snapshot", "snapshot"), Some(3));
    assert_eq!(delays("eventual", "write"), Some(0));
    assert_eq!(delays("partial", "write"), Some(2));
    assert_eq!(delays("partial", "read"), Some(0));

    // With N = 3, W = 2 and R = 1, an isolated node can still read, but cannot write.
    let partial = by_name(&objects, "partial");
    // The write to the third replica may be delayed, even without a partition.
    assert_eq!(cells(partial, "read", "whole", 3)[0]["sees"], "lagging");
    assert_eq!(partial["witnesses"]["update_unavailable"], 6);
    assert_eq!(partial["witnesses"]["not_linearizable"], 6);
    assert_eq!(cells(partial, "write", "split", 1)[0]["availability"], "none");
    for cell in cells(partial, "read", "split", 1) {
        assert_eq!((&cell["availability"], &cell["sees"]), (&"sticky".into(), &"stale".into()));
    }

    let eventual = by_name(&objects, "eventual");
    assert_eq!(eventual["witnesses"]["not_linearizable"], 12);
    assert_eq!(cells(eventual, "read", "whole", 3)[0]["sees"], "lagging");
    for cell in cells(eventual, "read", "split", 1) {
        assert_eq!((&cell["availability"], &cell["sees"]), (&"sticky".into(), &"stale".into()));
    }

    let snapshot = by_name(&objects, "snapshot");
    assert_eq!(snapshot["witnesses"]["observe_unavailable"], 12);
    for cell in cells(snapshot, "transfer", "split", 1) {
        assert_eq!(cell["availability"], "total");
    }
}

#[test]
fn raft_survives_star_with_lagging_hub() {
    let output = cap(&["--protocol", "raft", "--nodes", "5", "--json"]);
    assert_eq!(output.code, 0, "{}", output.err);
    let objects = output.json();
    for operation in ["write", "read"] {
        for cell in cells(&objects[0], operation, "lagging-star", 4) {
            assert_eq!(
                (&cell["availability"], &cell["sees"]),
                (&"partly".into(), &"linearizable".into())
            );
        }
    }
}

#[test]
fn timeouts_and_rejections_do_not_prove_unavailability() {
    let objects = check_theorem(3, 3, 12);
    // Either a retry or heartbeat is always pending, or the next request may succeed.
    for name in PROTOCOLS {
        let witnesses = &by_name(&objects, name)["witnesses"];
        assert_eq!(witnesses["proofs"], 0, "{name}");
    }

    let stdout = cap(&["--protocol", "strong", "--explain"]).out;
    let reason = "no response within 5 s: write in 6, read in 6\n";
    assert!(stdout.contains(reason), "{stdout}");
    let stdout = cap(&["--protocol", "eventual", "--explain"]).out;
    let reason = "both completed, not linearizable: in 12\n";
    assert!(stdout.contains(reason), "{stdout}");
}

#[test]
fn explain_prints_evidence_for_cases_and_cells() {
    let output = cap(&["--protocol", "eventual", "--json", "--explain"]);
    assert_eq!(output.code, 0);
    let object = &output.json()[0];
    let evidence = |field: &str| object[field].as_array().expect("evidence").clone();
    let cases = evidence("case_evidence");
    assert_eq!(cases.len(), 12);
    for case in cases {
        let text = case["evidence"].as_str().expect("a string");
        assert!(text.starts_with("not linearizable: write by the client of n"), "{text}");
        assert!(text.contains("; then read by the client of n"), "{text}");
        assert!(text.contains(", sent at 2000.000 ms, completed by n"), "{text}");
    }

    assert_eq!(evidence("control_evidence").len(), 25);
    // Eight shapes (no partition, 3 splits, 3 with a node that cannot receive, a bridge) have 6
    // trials each. Pairs of clients that missed an update add more.
    assert!(evidence("cell_evidence").len() > 8 * 6);

    let text = cap(&["--protocol", "raft", "--explain"]).out;
    assert!(text.contains("unavailable: write by the client of n"), "{text}");
    assert!(text.contains("rejected it"), "{text}");
}

#[test]
fn summary_classifies_each_protocol_on_one_screen() {
    for (nodes, expected) in
        [("1", "- - - - - -"), ("3", "CP CP CP neither AP CP"), ("4", "CP CP CP neither AP CP")]
    {
        let text = cap(&["--nodes", nodes]).out;
        let class =
            |name| text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next());
        assert_eq!(PROTOCOLS.map(|name| class(name).expect("a row")).join(" "), expected, "{text}");
        assert!(text.lines().count() <= 24 && text.lines().all(|line| line.len() <= 80), "{text}");
    }
}

#[test]
fn table_covers_protocols_operations_and_shapes() {
    let output = cap(&["--table"]);
    assert_eq!(output.code, 0, "{}", output.err);
    let head = output.out.lines().rfind(|line| line.starts_with("protocol")).expect("a head");
    for column in
        ["protocol", "operation", "partition", "side", "available", "latency", "visibility"]
    {
        assert!(head.contains(column), "{head}");
    }
    assert!(output.out.lines().all(|line| line.chars().count() <= 100), "{}", output.out);
    for word in ["-: not measured", "(delayed)", "(stale)"] {
        assert_eq!(output.out.matches(word).count(), 1, "{word}");
    }

    for (protocol, operation) in [
        ("raft", "write"),
        ("paxos", "learn"),
        ("strong", "read"),
        ("partial", "read"),
        ("eventual", "write"),
        ("snapshot", "snapshot"),
    ] {
        let row = format!("{protocol:<8} {operation:<9} split 1|2");
        assert!(output.out.contains(&row), "{}", output.out);
    }
}

#[test]
fn theorem_holds_for_any_leader() {
    let mut leaders = std::collections::BTreeSet::new();
    for seed in 0..10 {
        let seed = seed.to_string();
        let output = cap(&["--protocol", "raft", "--seed", &seed, "--json"]);
        assert_eq!(output.code, 0, "{}", output.out);
        let objects = output.json();
        assert_eq!(objects[0]["splits_refuted"], 3);
        let whole = cells(&objects[0], "write", "whole", 3)[0];
        leaders.insert(whole["via"].to_string());
    }
    assert!(leaders.len() > 1, "the seeds elect different leaders: {leaders:?}");
}

#[test]
fn output_is_deterministic() {
    let run = || cap(&["--nodes", "3", "--explain"]).out;
    assert_eq!(run(), run());
}

#[test]
fn bad_usage_exits_with_2() {
    for bad in [
        &["--nodes", "0"][..],
        &["--nodes", "8"],
        &["--nodes", "many"],
        &["--protocol", "zab"],
        &["--seeds", "3"],
        &["--seed", "-1"],
    ] {
        let output = cap(bad);
        assert_eq!(output.code, 2, "{bad:?}: {}", output.out);
        assert!(output.err.contains("error"), "{bad:?}: {}", output.err);
    }
    let help = cap(&["--help"]).out;
    assert!(help.contains("Examples") && help.contains("Exit codes"), "{help}");
}
