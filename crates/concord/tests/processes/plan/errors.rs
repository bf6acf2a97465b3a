//! Errors in a plan: each names the line, the column, the key and what was expected.

use super::plan;

/// Checks that the plan is rejected with this message, and that nothing else is printed.
#[track_caller]
fn assert_rejected(text: &str, position: &str, parts: &[&str]) {
    let output = plan(text, &[]);
    assert_eq!(output.code, 2, "{output:?}");
    assert_eq!(output.out, "", "{output:?}");
    let prefix = format!("error: p.toml: {position}");
    assert!(output.err.starts_with(&prefix), "{prefix}\n{}", output.err);
    for part in parts {
        assert!(output.err.contains(part), "{part}\n{}", output.err);
    }
}

/// A plan with three nodes and one candidate, whose `lines` start at line 7.
fn candidate(lines: &str) -> String {
    format!("[nodes]\na = {{}}\nb = {{}}\nc = {{}}\n[[candidate]]\nname = \"x\"\n{lines}\n")
}

/// A plan with two nodes, where `b`, on line 3, has these fields.
fn node(fields: &str) -> String {
    format!(
        "[nodes]\na = {{ failure = 0.1 }}\nb = {{ {fields} }}\n[[candidate]]\nname = \"x\"\nr = 1\n"
    )
}

#[test]
fn missing_nodes_or_candidates_are_rejected() {
    assert_rejected("", "the file is empty", &["[nodes]", "[[candidate]]"]);
    assert_rejected("# nothing\n", "the file is empty", &[]);
    assert_rejected("[workload]\nread_fraction = 1\n", "there is no [nodes]", &[]);
    assert_rejected("[nodes]\n", "line 1, column 1: nodes: there is no node", &[]);
    assert_rejected("[nodes]\na = {}\n", "there is no [[candidate]]", &[]);
    assert_rejected(
        "candidate = []\n[nodes]\na = {}\n",
        "line 1, column 13: candidate: expected",
        &["an empty list"],
    );
}

#[test]
fn toml_syntax_error_shows_position() {
    assert_rejected("[nodes\na = 1\n", "line 1, column 7: ", &["[nodes", "      ^"]);
    assert_rejected("[nodes]\na = {}\na = {}\n", "line 3, column 1: ", &["duplicate key"]);
}

#[test]
fn unknown_key_suggests_closest_match() {
    assert_rejected(
        &node("failrue = 0.1"),
        "line 3, column 7: nodes.b.failrue: unknown key (did you mean `failure`?)",
        &[],
    );
    assert_rejected(
        "[node]\na = {}\n",
        "line 1, column 2: node: unknown key (did you mean `nodes`?)",
        &[],
    );
    assert_rejected(
        &candidate("raeds = \"a\""),
        "line 7, column 1: candidate[1].raeds: unknown key (did you mean `reads`?)",
        &[],
    );
}

#[test]
fn invalid_numbers_are_rejected() {
    for wrong in [
        "1.5",
        "-0.1",
        "nan",
        "inf",
        "-inf",
        "\"often\"",
        "true",
        "[0.1]",
        "1e999",
        "99999999999999999999",
    ] {
        assert_rejected(
            &node(&format!("failure = {wrong}")),
            "line 3, column 17: nodes.b.failure: expected a probability, from 0 to 1, but found",
            &["^"],
        );
    }
    for wrong in ["0", "-1", "nan", "inf", "1e13", "1e-10"] {
        let text = format!("[nodes]\na = {{ capacity = {wrong} }}\n");
        assert_rejected(
            &text,
            "line 2, column 18: nodes.a.capacity: expected operations per second, above 0",
            &[wrong],
        );
    }
    assert_rejected(
        "[nodes]\na = { latency_ms = -1 }\n",
        "line 2, column 20: nodes.a.latency_ms: expected milliseconds",
        &[],
    );
    assert_rejected(
        "nodes = 3\n",
        "line 1, column 9: nodes: expected a table of nodes",
        &["found 3"],
    );
    assert_rejected(
        "[nodes]\na = 7\n",
        "line 2, column 5: nodes.a: expected a table",
        &["found 7"],
    );
}

#[test]
fn node_fields_must_be_consistent() {
    assert_rejected(
        &node(""),
        "line 3, column 5: nodes.b: does not set `failure`, but a does",
        &[],
    );
    assert_rejected(
        &node("failure = 0.1, zone = \"eu\""),
        "line 3, column 29: nodes.b.zone: sets `zone`, but a does not",
        &[],
    );
    let both = "[nodes]\na = { capacity = 1, read_capacity = 2 }\n";
    assert_rejected(
        both,
        "line 2, column 37: nodes.a.read_capacity: `capacity` sets both capacities",
        &[],
    );
}

#[test]
fn expression_error_shows_position() {
    assert_rejected(
        &candidate("reads = \"a*b + d\""),
        "line 7, column 16: candidate[1].reads: there is no node \"d\" in [nodes]",
        &["7 | reads = \"a*b + d\"\n    |                ^"],
    );
    assert_rejected(
        &candidate("reads = \"a*(b +\""),
        "line 7, column 16: candidate[1].reads: expected a node",
        &["the end"],
    );
    assert_rejected(
        &candidate("reads = \"a b\""),
        "line 7, column 12: candidate[1].reads: expected '+', '*' or the end",
        &["'b'"],
    );
    assert_rejected(
        &candidate("reads = \"a + choose(3, a, b)\""),
        "line 7, column 14: candidate[1].reads: expected to choose 1 to 2 of 2, but found 3",
        &["^^^^^^"],
    );

    // Positions in a multi-line string, and in a string with escapes.
    assert_rejected(
        &candidate("reads = \"\"\"\na +\n  d\"\"\""),
        "line 9, column 3: candidate[1].reads: there is no node",
        &[],
    );
    assert_rejected(
        &candidate("reads = \"a +\\td\""),
        "line 7, column 9: candidate[1].reads: at byte 4: there is no node",
        &[],
    );
    assert_rejected(
        &candidate("reads = 3"),
        "line 7, column 9: candidate[1].reads: expected an expression",
        &["found 3"],
    );
}

#[test]
fn non_intersecting_quorums_are_rejected() {
    assert_rejected(
        &candidate("reads = \"a\"\nwrites = \"b*c\""),
        "line 8, column 10: candidate[1].writes: the quorums do not intersect",
        &["the read quorum {a} and the write quorum {b, c} have no node in common"],
    );
    assert_rejected(
        &candidate("r = 1\nw = 2"),
        "line 8, column 5: candidate[1].w: the quorums do not intersect: r = 1 plus w = 2 does not exceed n = 3",
        &["protocol = \"partial\""],
    );
}

#[test]
fn quorum_definition_must_match_protocol() {
    assert_rejected(
        &candidate(""),
        "line 5, column 1: candidate[1]: the candidate defines no quorums",
        &["`reads`"],
    );
    assert_rejected(
        &candidate("reads = \"a\"\nr = 2"),
        "line 8, column 5: candidate[1].r: `r` conflicts with `reads`",
        &[],
    );
    assert_rejected(
        &candidate("n = 5\nr = 2"),
        "line 7, column 5: candidate[1].n: expected 3, the number of",
        &["found 5"],
    );
    assert_rejected(
        &candidate("n = 3"),
        "line 5, column 1: candidate[1]: `n` alone is not enough",
        &[],
    );
    assert_rejected(
        &candidate("r = 4"),
        "line 7, column 5: candidate[1].r: expected an integer from 1 to 3",
        &["found 4"],
    );
    assert_rejected(
        &candidate("protocol = \"ledaer\""),
        "line 7, column 12: candidate[1].protocol: \"ledaer\" is not one of quorum",
        &["did you mean `leader`?"],
    );
    assert_rejected(
        &candidate("protocol = \"chain\""),
        "line 5, column 1: candidate[1]: a chain needs `order`",
        &[],
    );
    assert_rejected(
        &candidate("protocol = \"partial\"\nreads = \"a\""),
        "line 5, column 1: candidate[1]: the key `writes` is missing",
        &[],
    );
    assert_rejected(
        &candidate("protocol = \"partial\"\norder = [\"a\"]"),
        "line 8, column 9: candidate[1].order: a candidate of protocol `partial` takes no `order`",
        &["it takes `r` and `w`, or `reads` and `writes`"],
    );
    assert_rejected(
        &candidate("leader = \"a\"\nr = 2"),
        "line 7, column 10: candidate[1].leader: a candidate of protocol",
        &[],
    );
    assert_rejected(
        &candidate("construction = \"tree\"\nfan_out = 2"),
        "line 8, column 11: candidate[1].fan_out: ",
        &["takes no"],
    );
    assert_rejected(
        &candidate("construction = \"maekawa\""),
        "line 7, column 16: candidate[1].construction: ",
        &["3 nodes"],
    );
    assert_rejected(
        &candidate("nodes = [\"a\", \"a\"]\nr = 1"),
        "line 7, column 15: candidate[1].nodes[2]: this node is named twice",
        &[],
    );
    assert_rejected(
        &candidate("nodes = [\"a\", \"z\"]\nr = 1"),
        "line 7, column 15: candidate[1].nodes[2]: there is no node \"z\"",
        &[],
    );
}

#[test]
fn names_must_be_valid_and_unique() {
    let twice = candidate("r = 2\n[[candidate]]\nname = \"x\"\nr = 1");
    assert_rejected(
        &twice,
        "line 9, column 8: candidate[2].name: another candidate is called \"x\" too",
        &[],
    );
    assert_rejected(
        "[nodes]\na = {}\n[[candidate]]\nr = 1\n",
        "line 3, column 1: candidate[1]: the key `name` is missing",
        &[],
    );
    assert_rejected(
        "[nodes]\n\"a b\" = {}\n",
        "line 2, column 1: nodes.a b: a node name may contain only letters",
        &[],
    );
}

#[test]
fn invalid_zones_are_rejected() {
    let nodes = "[nodes]\na = { zone = \"eu\" }\nb = { zone = \"us\" }\n";
    let zones =
        |lines: &str| format!("{nodes}[zones]\n{lines}\n[[candidate]]\nname = \"x\"\nr = 1\n");
    assert_rejected(
        &zones("su = { failure = 0.1 }"),
        "line 5, column 1: zones.su: no node is in this zone (did you",
        &[],
    );
    assert_rejected(
        &zones("eu = { failure = 0.1 }"),
        "line 4, column 1: zones: zone us has no `failure`",
        &[],
    );
    assert_rejected(
        &zones("eu = { delay_ms = { us = -4 } }"),
        "line 5, column 26: zones.eu.delay_ms.us: expected milli",
        &[],
    );
    assert_rejected(
        &zones("eu = { delay_ms = { eu = 4 } }"),
        "line 4, column 1: zones: the delay between eu and us",
        &[],
    );
}

#[test]
fn invalid_workload_strategy_and_delays_are_rejected() {
    let section = |lines: &str| format!("{lines}\n{}", candidate("r = 2"));
    assert_rejected(
        &section("workload = { read_fraction = 1.5 }"),
        "line 1, column 30: workload.read_fraction: expected",
        &[],
    );
    assert_rejected(
        &section("workload.read_fraction = { often = 1 }"),
        "line 1, column 28: workload.read_fraction.often: expected a share",
        &[],
    );
    assert_rejected(
        &section("workload.read_fraction = { 1 = 0 }"),
        "line 1, column 32: workload.read_fraction.1: expected a weight",
        &[],
    );
    assert_rejected(
        &section("strategy = { optimize = \"laod\" }"),
        "line 1, column 25: strategy.optimize: ",
        &["did you mean `load`?"],
    );
    assert_rejected(
        &section("strategy = { f = 1.0 }"),
        "line 1, column 18: strategy.f: expected an integer",
        &["found 1.0"],
    );
    assert_rejected(
        &section("strategy.limits.load_max = -1"),
        "line 1, column 28: strategy.limits.load_max: expected a limit",
        &[],
    );
    assert_rejected(
        &section("staleness = { fit = \"lnkd-dsk\" }"),
        "line 1, column 21: staleness.fit: ",
        &["did you mean `lnkd-disk`?"],
    );
    assert_rejected(&section("staleness = {}"), "line 1, column 13: staleness: give `fit`", &[]);
    assert_rejected(
        &section("staleness = { fit = \"wan\", each = {} }"),
        "line 1, column 35: staleness.each: a delay conflicts with `fit`",
        &[],
    );
    assert_rejected(
        &section("staleness.each = { constant_ms = 1, uniform = {} }"),
        "line 1, column",
        &["a delay has one distribution"],
    );
    assert_rejected(
        &section("staleness.each.pareto = { minimum_ms = 0, exponent = 2 }"),
        "line 1, column 25: staleness.each.pareto: minimum: 0",
        &[],
    );
    assert_rejected(
        &section("staleness.each.mixture = [{ weight = 0.5, constant_ms = 1 }]"),
        "line 1, column 26: staleness.each.mixture: the weights sum to 0.5, not to 1",
        &[],
    );
    assert_rejected(
        &section("staleness.write = { constant_ms = 1 }"),
        "line 1, column",
        &["the key `ack` is missing"],
    );
}

#[test]
fn error_names_unreadable_file() {
    let dir = super::temp_dir("plan-absent");
    let output = super::concord(&dir, &["plan", "absent.toml"]);
    assert_eq!((output.code, output.out.as_str()), (2, ""));
    assert!(output.err.starts_with("error: absent.toml: "), "{}", output.err);
    std::fs::write(dir.join("bytes.toml"), b"[nodes]\na = \"\xff\"\n").expect("a file");
    let output = super::concord(&dir, &["plan", "bytes.toml"]);
    assert!(
        output.err.starts_with("error: bytes.toml: line 2, column 6: expected text in UTF-8"),
        "{}",
        output.err
    );
}

#[test]
fn invalid_flag_combinations_are_rejected() {
    let dir = super::temp_dir("plan-flags");
    let assert_rejected = |flags: &[&str], part: &str| {
        let output = super::concord(&dir, &[&["plan"][..], flags].concat());
        assert_eq!((output.code, output.out.as_str()), (2, ""), "{output:?}");
        assert!(output.err.contains(part), "{part}\n{}", output.err);
    };

    assert_rejected(&[], "give a plan file, --expr or --n");
    assert_rejected(&["--fit", "wan"], "give a plan file, --expr or --n");
    assert_rejected(&["p.toml", "--expr", "a"], "cannot be used with");
    assert_rejected(&["p.toml", "--fr", "1"], "cannot be used with");
    assert_rejected(&["--expr", "a", "--n", "3"], "cannot be used with");
    assert_rejected(&["--writes", "a"], "--expr");
    assert_rejected(&["--r", "1"], "--n");
    assert_rejected(
        &["--n", "3", "--r", "4", "--w", "1"],
        "--r: expected 1 to 3, the number of replicas, but found 4",
    );
    assert_rejected(&["--n", "0", "--r", "1", "--w", "1"], "--n");
    assert_rejected(
        &["--n", "3", "--r", "2", "--w", "2", "--optimize", "latency"],
        "--optimize: latency is known only if each node has its `latency_ms`",
    );
    assert_rejected(
        &["--n", "3", "--r", "2", "--w", "2", "--f", "2"],
        "--f: no candidate tolerates that many failures",
    );
    assert_rejected(&["--expr", "a*"], "--expr: line 1, column 3: expected a node");
    assert_rejected(
        &["--expr", "a", "--writes", "b"],
        "--writes: the quorums do not intersect: the read quorum {a} and",
    );
    assert_rejected(&["--expr", "a", "--fr", "1.5"], "a number from 0 to 1");
    assert_rejected(&["--expr", "a", "--failure", "nan"], "a number from 0 to 1");
    assert_rejected(&["--expr", "a", "--read-capacity", "0"], "a number above 0");
    assert_rejected(
        &["--n", "3", "--r", "1", "--w", "1", "--fit", "ssd"],
        "the fits are lnkd-ssd, lnkd-disk, ymmr, wan",
    );
}

#[test]
fn invalid_timers_shapes_and_searches_are_rejected() {
    let section = |lines: &str| format!("{lines}\n{}", candidate("r = 2"));
    assert_rejected(
        &section("leader = { heartbeat_ms = 5 }"),
        "line 1, column 27: leader.heartbeat_ms: `heartbeat_ms` requires",
        &[],
    );
    assert_rejected(
        &section("leader.election_timeout_ms = [150]"),
        "line 1, column 30: leader.election_timeout_ms: expected the",
        &[],
    );
    assert_rejected(
        &section("leader = { election_timeout_ms = [300, 150], heartbeat_ms = 5, delay_ms = 1 }"),
        "line 1, column 34: leader.election_timeout_ms: ",
        &["300"],
    );
    assert_rejected(
        &section("leader = { check_quorum = 1 }"),
        "line 1, column 27: leader.check_quorum: expected true or false",
        &[],
    );
    assert_rejected(
        &section("partitions = { shapes = [\"brigde\"] }"),
        "line 1, column 26: partitions.shapes[1]: ",
        &["did you mean `bridge`?"],
    );
    assert_rejected(
        &section("partitions = { shapes = \"some\" }"),
        "line 1, column 25: partitions.shapes: expected \"all\"",
        &[],
    );
    assert_rejected(
        &section("search = { unavailability_max = 0.1 }"),
        "line 1, column 33: search.unavailability_max: no node or zone",
        &[],
    );
    assert_rejected(
        &section("search = { nodes = [\"a\", \"q\"] }"),
        "line 1, column 26: search.nodes[2]: there is no node \"q\"",
        &[],
    );
}

#[test]
fn conflicting_value_error_names_its_key() {
    let leader = |timers: &str| {
        let rest = candidate("r = 2");
        format!("[leader]\nelection_timeout_ms = [150, 300]\n{timers}\n{rest}")
    };
    assert_rejected(
        &leader("heartbeat_ms = 200\ndelay_ms = 1"),
        "line 3, column 16: leader.heartbeat_ms: 200: it must be above 0 and below the election timeout",
        &[],
    );
    assert_rejected(
        &leader("heartbeat_ms = 50\ndelay_ms = 60"),
        "line 4, column 12: leader.delay_ms: 60: ",
        &[],
    );

    let nodes: String = (0..12).map(|node| format!("n{node} = {{}}\n")).collect();
    assert_rejected(
        &format!("[nodes]\n{nodes}[search]\nresilience = 1\n"),
        "line 14, column 1: search: a search takes at most 8 nodes, but there are 12",
        &["`nodes`"],
    );
}

#[test]
fn infeasible_resilience_error_shows_position() {
    assert_rejected(
        &format!("[strategy]\nf = 2\n{}", candidate("r = 2")),
        "line 2, column 5: strategy.f: no candidate tolerates that many failures: x: f = 2 is infeasible",
        &[],
    );
    assert_rejected(
        &candidate("r = 2\nstrategy = { f = 2 }"),
        "line 8, column 18: candidate[1].strategy.f: no candidate tolerates",
        &[],
    );
}

#[test]
fn latency_objective_requires_node_latencies() {
    assert_rejected(
        &format!("[strategy]\noptimize = \"latency\"\n{}", candidate("r = 2")),
        "line 2, column 12: strategy.optimize: no node has a `latency_ms`",
        &[],
    );
    assert_rejected(
        &candidate("r = 2\nstrategy.limits.latency_ms_max = 4"),
        "line 8, column 34: candidate[1].strategy.limits.latency_ms_max: no node",
        &[],
    );
}

#[test]
fn system_names_suggest_matching_protocol() {
    for (system, protocol) in [
        ("raft", "`leader`"),
        ("Paxos", "`leader`"),
        ("dynamo", "`partial`, or `quorum` where R + W > N"),
        ("cassandra", "`partial`"),
        ("abd", "`register`"),
    ] {
        assert_rejected(
            &candidate(&format!("protocol = \"{system}\"")),
            &format!("line 7, column 12: candidate[1].protocol: \"{system}\" is called {protocol}"),
            &[],
        );
    }
}

#[test]
fn report_never_overwrites_plan() {
    let dir = super::temp_dir("plan-report");
    let text = candidate("r = 2");
    std::fs::write(dir.join("p.toml"), &text).expect("a file");
    #[cfg(unix)]
    std::os::unix::fs::symlink("p.toml", dir.join("link.html")).expect("a link");
    let link = cfg!(unix).then_some("link.html");

    for name in ["p.toml", "./p.toml"].into_iter().chain(link) {
        let output = super::concord(&dir, &["plan", "p.toml", "--report", name]);
        assert_eq!((output.code, output.out.as_str()), (2, ""), "{output:?}");
        let prefix = format!("error: {name}: the report would replace this file");
        assert!(output.err.starts_with(&prefix), "{}", output.err);
        let content = std::fs::read_to_string(dir.join("p.toml")).expect("the plan");
        assert_eq!(content, text);
    }
}
