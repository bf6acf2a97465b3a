//! Numerical results of `concord plan`, compared with the literature and with other tools.

use std::path::Path;

use serde_json::Value;

use super::{concord, plan};

/// The JSON objects of this plan. Partitions are disabled, because they are tested separately.
#[track_caller]
fn objects(text: &str) -> Vec<Value> {
    let output = plan(&format!("partitions.shapes = \"none\"\n{text}"), &["--json"]);
    assert_eq!((output.code, output.err.as_str()), (0, ""), "{output:?}");
    output.json()
}

#[track_caller]
fn assert_near(object: &Value, key: &str, reference: f64) {
    let value = object[key].as_f64();
    let value = value.unwrap_or_else(|| panic!("{key} is absent: {object}"));
    assert!(
        (value - reference).abs() <= 1e-9 * reference.abs().max(1e-3),
        "{key}: {value}, not {reference}"
    );
}

const SIX: &str = "[nodes]
a = { failure = 0.1 }
b = { failure = 0.1 }
c = { failure = 0.1 }
d = { failure = 0.1 }
e = { failure = 0.1 }
f = { failure = 0.1 }
";

#[test]
fn two_row_grid_has_expected_resilience() {
    let found =
        objects(&format!("{SIX}[[candidate]]\nname = \"grid\"\nreads = \"a*b*c + d*e*f\"\n"));
    let grid = &found[0];
    assert_eq!((&grid["name"], &grid["protocol"]), (&"grid".into(), &"quorum".into()));
    assert_eq!(
        (&grid["reads"], &grid["writes"]),
        (&"a*b*c + d*e*f".into(), &"(a + b + c)*(d + e + f)".into())
    );
    assert_eq!(
        (&grid["read_resilience"], &grid["write_resilience"], &grid["resilience"]),
        (&1.into(), &2.into(), &1.into())
    );
    assert_near(grid, "read_unavailability", 7.344_100e-2);
    assert_near(grid, "write_unavailability", 1.999_000e-3);
}

#[test]
fn construction_matches_equivalent_expression() {
    let found = objects(&format!(
        "{SIX}[[candidate]]\nname = \"said\"\nreads = \"a*b*c + d*e*f\"\n[[candidate]]\nname = \"made\"\n\
         construction = \"grid\"\nrows = [[\"a\", \"b\", \"c\"], [\"d\", \"e\", \"f\"]]\n"
    ));
    for key in ["reads", "writes", "resilience", "read_unavailability", "write_unavailability"] {
        assert_eq!(found[0][key], found[1][key], "{key}");
    }
}

#[test]
fn leader_needs_election_and_write_quorums() {
    let found = objects(&format!(
        "{SIX}[[candidate]]\nname = \"raft\"\nprotocol = \"leader\"\nnodes = [\"a\", \"b\", \"c\", \"d\", \"e\"]\n"
    ));
    assert_near(&found[0], "read_unavailability", 8.56e-3);
    assert_near(&found[0], "write_unavailability", 8.56e-3);
    assert_eq!(found[0]["resilience"], 2);

    // A write needs only two nodes, but electing a new leader needs four.
    let found = objects(&format!(
        "{SIX}[[candidate]]\nname = \"flexible\"\nprotocol = \"leader\"\nnodes = [\"a\", \"b\", \"c\", \"d\", \"e\"]\nr = 4\nw = 2\n"
    ));
    assert_eq!(found[0]["write_resilience"], 1);
}

#[test]
fn zone_failures_are_correlated() {
    let text = "[nodes]
a = { failure = 0, zone = \"x\" }
b = { failure = 0, zone = \"x\" }
c = { failure = 0, zone = \"y\" }
d = { failure = 0, zone = \"y\" }
e = { failure = 0, zone = \"z\" }
[zones]
x = { failure = 0.1 }
y = { failure = 0.1 }
z = { failure = 0.1 }
[[candidate]]
name = \"majority\"
construction = \"majority\"
";
    let found = objects(text);
    // Two zones must not fail at once.
    assert_near(&found[0], "read_unavailability", 0.028);
    assert_eq!(found[0]["read_zone_resilience"], 1);
}

/// Six nodes, of which the first, third and fifth have twice the capacity. The n-th has a latency
/// of n seconds.
const MIXED: &str = "[nodes]
a = { write_capacity = 1000, read_capacity = 10000, latency_ms = 1000 }
b = { write_capacity = 500, read_capacity = 5000, latency_ms = 2000 }
c = { write_capacity = 1000, read_capacity = 10000, latency_ms = 3000 }
d = { write_capacity = 500, read_capacity = 5000, latency_ms = 4000 }
e = { write_capacity = 1000, read_capacity = 10000, latency_ms = 5000 }
f = { write_capacity = 500, read_capacity = 5000, latency_ms = 6000 }
";

const GRID: &str = "[[candidate]]\nname = \"grid\"\nreads = \"a*b*c + d*e*f\"\n";

#[test]
fn loads_match_the_literature() {
    let dir = super::temp_dir("plan-loads");
    for (expression, share, load, capacity) in [
        ("a*b*c + d*e*f", "0.25", 3.0 / 8.0, 8.0 / 3.0),
        ("a*b*c + d*e*f", "1", 0.5, 2.0),
        ("a*b*c + d*e*f", "0", 1.0 / 3.0, 3.0),
        ("choose(2, a, b, c)", "1", 2.0 / 3.0, 1.5),
        ("choose(4, a, b, c, d, e, f, g)", "0.5", 4.0 / 7.0, 7.0 / 4.0),
        ("(a*b*c) + (d*e*f) + (g*h*i)", "0.5", 1.0 / 3.0, 3.0),
    ] {
        let output = concord(&dir, &["plan", "--expr", expression, "--fr", share, "--json"]);
        assert_eq!((output.code, output.err.as_str()), (0, ""), "{output:?}");
        let object = &output.json()[0];
        assert_near(object, "load", load);
        assert_near(object, "capacity", capacity);
        let gap = object["certificate"]["gap"].as_f64().expect("a gap");
        assert!(gap.abs() <= 1e-9, "{gap}");
    }
}

/// An exact load of 2/5 must be printed as 0.4, not as 0.39999999999999997.
#[test]
fn exact_fractions_round_to_nearest_float() {
    let dir = super::temp_dir("plan-nearest");
    for (share, load, capacity, exact) in [
        ("0.4", 0.4, 2.5, "2/5"),
        ("0.5", 5.0 / 12.0, 2.4, "5/12"),
        ("0.7", 0.45, 20.0 / 9.0, "9/20"),
    ] {
        let args = ["plan", "--expr", "a*b*c + d*e*f", "--fr", share, "--json"];
        let output = concord(&dir, &args);
        let object = &output.json()[0];
        assert_eq!(object["load"].as_f64(), Some(load));
        assert_eq!(object["capacity"].as_f64(), Some(capacity));
        assert_eq!(object["load_exact"], exact);
        assert_eq!(object["certificate"]["gap"].as_f64(), Some(0.0));
        let pairs = object["load_by_read_fraction"].as_array().expect("pairs");
        assert_eq!(pairs[4][1].as_f64(), Some(0.4));
    }
}

#[test]
fn load_reflects_capacities_and_read_fractions() {
    let with =
        |share: &str| objects(&format!("{MIXED}[workload]\nread_fraction = {share}\n{GRID}"));
    assert_near(&with("1")[0], "capacity", 10_000.0);
    assert_near(&with("0.5")[0], "capacity", 90_000.0 / 23.0);
    assert_near(&with("0")[0], "capacity", 2_000.0);

    let unit = MIXED
        .replace("write_capacity", "capacity")
        .replace("read_capacity = 10000, ", "")
        .replace("read_capacity = 5000, ", "");
    let found = objects(&format!("{unit}[workload]\nread_fraction = 0.75\n{GRID}"));
    assert_near(&found[0], "load", 0.000_75);

    let plain = "[nodes]\na = {}\nb = {}\nc = {}\nd = {}\ne = {}\nf = {}\n";
    let found = objects(&format!(
        "{plain}[workload]\nread_fraction = {{ \"0.1\" = 1, \"0.75\" = 1 }}\n{GRID}"
    ));
    assert!((found[0]["load"].as_f64().expect("a load") - 0.404_166_667).abs() < 1e-8);
}

/// Any three of the five nodes have the same load, and a, b and c respond fastest.
#[test]
fn latency_breaks_ties_between_strategies() {
    let nodes = ["a", "b", "c", "d", "e"].into_iter().enumerate();
    let nodes = nodes.map(|(index, name)| {
        let capacity = if index % 2 == 0 { 1_000 } else { 500 };
        let (reads, latency_ms) = (10 * capacity, index + 1);
        format!("{name} = {{ read_capacity = {reads}, write_capacity = {capacity}, latency_ms = {latency_ms} }}\n")
    });
    let found = objects(&format!(
        "[nodes]\n{}[workload]\nread_fraction = 0.75\n[[candidate]]\nname = \"m\"\nconstruction = \"majority\"\n",
        nodes.collect::<String>()
    ));
    assert_near(&found[0], "load", 0.000_243_75);
    assert_near(&found[0], "latency", 3.4875);
}

#[test]
fn strategy_meets_limits_or_names_infeasible_ones() {
    let plan_of = |strategy: &str| {
        format!(
            "{}[workload]\nread_fraction = 0.5\n[strategy]\n{strategy}\n{GRID}",
            MIXED
                .replace("read_capacity = 10000", "read_capacity = 1000")
                .replace("read_capacity = 5000", "read_capacity = 500")
        )
    };

    assert_near(&objects(&plan_of("optimize = \"latency\""))[0], "latency", 3_500.0);
    assert_near(&objects(&plan_of("optimize = \"network\""))[0], "network_load", 2.5);

    let output = plan(&plan_of("optimize = \"load\"\nlimits = { latency_ms_max = 1000 }"), &[]);
    assert_eq!((output.code, output.out.as_str()), (2, ""));
    assert!(output.err.starts_with("error: p.toml: line 12, column 10: strategy.limits: no candidate satisfies the limits: grid: latency_ms_max = 1000 is infeasible: the minimum is 3500"), "{}", output.err);
    let output = plan(
        &plan_of("optimize = \"load\"\nlimits = { latency_ms_max = 1000, load_max = 1 }"),
        &[],
    );
    let only = "the limits: grid: latency_ms_max = 1000 is infeasible: the minimum is 3500\n";
    assert!(output.err.contains(only), "{}", output.err);

    // If each limit is infeasible on its own, each is reported separately.
    let output = plan(
        &plan_of("optimize = \"load\"\nlimits = { latency_ms_max = 1000, load_max = 1e-6 }"),
        &[],
    );
    for alone in [
        "load_max = 1e-6 is infeasible even alone: the minimum is 0.00",
        "latency_ms_max = 1000 is infeasible even alone: the minimum is 3500",
    ] {
        assert!(output.err.contains(alone), "{}", output.err);
    }
}

#[test]
fn infeasible_candidate_does_not_affect_others() {
    let text = format!(
        "{MIXED}[workload]\nread_fraction = 1\n[strategy]\nlimits = {{ latency_ms_max = 2000 }}\n{GRID}[[candidate]]\nname = \"quick\"\nreads = \"a*b\"\n"
    );
    let found = objects(&text);
    assert!(
        found[0]["infeasible"]
            .as_str()
            .is_some_and(|reason| reason.contains("the minimum is 3000")),
        "{}",
        found[0]
    );
    assert!(found[0].get("load").is_none());
    assert!(found[1].get("infeasible").is_none() && found[1]["load"].is_f64());
}

#[test]
fn partial_quorum_staleness_matches_reference_values() {
    let dir = super::temp_dir("plan-staleness");
    let output = concord(
        &dir,
        &["plan", "--n", "3", "--r", "1", "--w", "1", "--fit", "lnkd-disk", "--json"],
    );
    assert_eq!((output.code, output.err.as_str()), (0, ""), "{output:?}");
    let object = &output.json()[0];
    assert_eq!((&object["protocol"], &object["method"]), (&"partial".into(), &"exact".into()));

    let close = |value: &Value, reference: f64, error: f64| {
        let value = value.as_f64().expect("a number");
        assert!((value - reference).abs() <= error, "{value}, not {reference}");
    };
    close(&object["consistent_at"]["0"], 0.436_49, 5e-4);
    close(&object["consistent_at"]["10"], 0.9262, 5e-4);
    close(&object["t_visibility_999_ms"], 52.1, 0.6);
    close(&object["read_latency"]["p999"], 0.66, 0.01);
    close(&object["write_latency"]["p50"], 1.50, 0.01);
    close(&object["write_latency"]["p999"], 10.99, 0.11);
    close(&object["consistent_within_versions"]["3"], 0.703_704, 1e-6);
}

#[test]
fn intersecting_quorums_are_never_stale() {
    let dir = super::temp_dir("plan-strict");
    let output = concord(
        &dir,
        &["plan", "--n", "3", "--r", "2", "--w", "2", "--fit", "lnkd-disk", "--json"],
    );
    let object = &output.json()[0];
    assert_eq!(
        (&object["protocol"], &object["t_visibility_999_ms"]),
        (&"quorum".into(), &0.0.into())
    );
    assert_eq!(object["consistent_at"]["0"], 1.0);
}

/// A sum of exponential delays with a mean of 1 ms has an Erlang distribution, whose percentiles
/// are known.
#[test]
fn register_and_chain_latencies_are_erlang() {
    let found = objects(
        "[nodes]\na = {}\nb = {}\nc = {}\n[staleness]\neach = { exponential = { mean_ms = 1 } }\n\
         [[candidate]]\nname = \"one\"\nprotocol = \"register\"\nreads = \"a\"\n\
         [[candidate]]\nname = \"chain\"\nprotocol = \"chain\"\norder = [\"a\", \"b\", \"c\"]\n",
    );
    let [two, four] =
        [[1.678_346_99, 6.638_352_07, 9.233_413_48], [3.672_060_75, 10.045_117_5, 13.062_240_8]];

    for object in &found {
        for (latency, reference) in [("read_latency", two), ("write_latency", four)] {
            let percentiles = &object[latency];
            for (index, (key, reference)) in
                ["p50", "p99", "p999"].iter().zip(reference).enumerate()
            {
                let value = percentiles[key].as_f64().expect("a time");
                assert!((value / reference - 1.0).abs() < 0.02, "{latency}.{key}: {value}");
                let bounds = &percentiles["intervals"][index];
                if let [Some(low), Some(high)] = [0, 1].map(|end| bounds[end].as_f64()) {
                    assert!(low <= reference && reference <= high, "{latency}.{key}: {bounds}");
                } else {
                    assert!((value / reference - 1.0).abs() < 1e-6, "{latency}.{key}: {value}");
                }
            }
        }
    }
}

#[test]
fn constant_delays_give_constant_latencies() {
    let kinds = ["quorum", "register", "leader", "lease", "chain", "write-all", "partial"];
    let candidates = kinds.map(|kind| {
        let quorums = match kind {
            "chain" => "order = [\"a\", \"b\", \"c\"]",
            "leader" | "lease" | "write-all" => "",
            _ => "r = 2\nw = 2",
        };
        format!("[[candidate]]\nname = \"{kind}\"\nprotocol = \"{kind}\"\n{quorums}\n")
    });
    let found = objects(&format!(
        "[nodes]\na = {{}}\nb = {{}}\nc = {{}}\n[staleness]\neach = {{ constant_ms = 1 }}\n{}",
        candidates.concat()
    ));

    // Every operation takes two or four message delays of 1 ms.
    for (object, [read, write]) in found.iter().zip([
        [2.0, 2.0],
        [2.0, 4.0],
        [4.0, 4.0],
        [2.0, 4.0],
        [2.0, 4.0],
        [2.0, 2.0],
        [2.0, 2.0],
    ]) {
        for (latency, reference) in [("read_latency", read), ("write_latency", write)] {
            for share in ["p50", "p99", "p999"] {
                let value = object[latency][share].as_f64().expect("a time");
                let name = &object["name"];
                assert!((value - reference).abs() < 1e-4, "{name} {latency}.{share}: {value}");
            }
        }
        assert!(object["error"].as_f64() < Some(1e-3), "{object}");
    }
}

/// A write queries a read quorum before it updates a write quorum. So does a read, if its quorum is
/// not also a write quorum.
#[test]
fn register_load_includes_both_round_trips() {
    let found = objects(&format!(
        "{SIX}[workload]\nread_fraction = 0.5\n\
         [[candidate]]\nname = \"quorums\"\nnodes = [\"a\", \"b\", \"c\"]\nr = 2\nw = 2\n\
         [[candidate]]\nname = \"majority\"\nprotocol = \"register\"\nnodes = [\"a\", \"b\", \"c\"]\nr = 2\nw = 2\n\
         [[candidate]]\nname = \"grid\"\nprotocol = \"register\"\nreads = \"a*b*c + d*e*f\"\n\
         [[candidate]]\nname = \"light\"\nprotocol = \"register\"\nreads = \"a*b*c + d*e*f\"\n\
         strategy = {{ limits = {{ load_max = 0.8 }} }}\n"
    ));
    let [quorums, majority, grid, light] = &found[..] else { panic!("four candidates: {found:?}") };

    assert_near(quorums, "load", 2.0 / 3.0);
    // A round trip for each read, two for each write, to two nodes each.
    assert_near(majority, "load", 1.0);
    assert_near(majority, "capacity", 1.0);
    assert_near(majority, "network_load", 3.0);
    // Every operation takes two round trips: to the three nodes of a row, and to one node of each
    // row. Half of the round trips are reads, so each has a load of 5/12.
    assert_near(grid, "load", 5.0 / 6.0);
    assert_near(grid, "network_load", 5.0);

    // A write needs both quorums, so it tolerates no more failures than a read.
    for (object, survived) in [(majority, 1), (grid, 1)] {
        assert_eq!(object["read_resilience"], survived);
        assert_eq!(object["write_resilience"], survived);
    }
    let reason = light["infeasible"].as_str().expect("a load limit of 0.8 is infeasible");
    assert!(reason.contains("load_max = 0.8") && reason.contains("0.8333"), "{reason}");
}

#[test]
fn cross_zone_latency_is_sampled_with_interval() {
    let nodes = "partitions.shapes = \"none\"\n[nodes]\na = { zone = \"x\" }\nb = { zone = \"y\" }\nc = { zone = \"z\" }\n[zones]\nx = { delay_ms = { y = 40, z = 70 } }\ny = { delay_ms = { z = 50 } }\n";
    let text = format!(
        "{nodes}[staleness]\nfit = \"lnkd-ssd\"\ntrials = 20000\n[[candidate]]\nname = \"p\"\nprotocol = \"partial\"\nr = 1\nw = 2\n[[candidate]]\nname = \"all\"\nprotocol = \"partial\"\nr = 1\nw = 1\n"
    );
    let found = plan(&text, &["--json"]).json();
    assert_eq!(found[0]["method"], "sampled");
    let [low, high] =
        [0, 1].map(|end| found[0]["write_latency"]["intervals"][0][end].as_f64().expect("a bound"));
    // The nearest other zone is 40, 40 or 50 ms away.
    assert!(low > 80.0 && high < 101.0 && low <= high, "{low} {high}");
    let output = [plan(&text, &["--json", "--jobs", "1"]), plan(&text, &["--json", "--jobs", "2"])];
    assert_eq!(output[0].out, output[1].out);
}

#[test]
fn search_finds_better_system_than_majority() {
    let nodes = "[nodes]\na = { capacity = 4000 }\nb = { capacity = 4000 }\nc = { capacity = 1000 }\nd = { capacity = 1000 }\n";
    let found = objects(&format!(
        "{nodes}[search]\nresilience = 1\nkeep = 2\n[[candidate]]\nname = \"majority\"\nconstruction = \"majority\"\n"
    ));
    assert_eq!(found[0]["is_found"], false);
    assert_eq!((&found[1]["name"], &found[1]["is_found"]), (&"found 1".into(), &true.into()));
    let capacity = |object: &Value| object["capacity"].as_f64().expect("a capacity");
    assert!(capacity(&found[1]) > capacity(&found[0]));
    assert!(found[1]["resilience"].as_u64().is_some_and(|resilience| resilience >= 1));

    let output = plan(&format!("{nodes}[search]\nresilience = 3\n"), &[]);
    assert_eq!(output.code, 2, "{output:?}");
    assert!(
        output.err.starts_with("error: p.toml: line 6, column 1: search: none of the"),
        "{}",
        output.err
    );
}

/// The result of an unfinished search is unknown, which is exit code 3.
#[test]
fn search_timeout_is_reported_as_unknown() {
    let nodes = "[nodes]\na = { capacity = 1 }\nb = { capacity = 2 }\nc = { capacity = 3 }\n";
    for candidates in ["", "[[candidate]]\nname = \"all\"\nreads = \"a*b*c\"\n"] {
        let text = format!("{nodes}[search]\nresilience = 1\n{candidates}");
        let output = plan(&text, &["--timeout", "0.000001"]);
        assert_eq!((output.code, output.err.as_str()), (3, ""), "{output:?}");
        let message = "whether there is a system that satisfies the limits: ";
        assert!(output.out.contains(message), "{}", output.out);
    }
}

#[test]
fn unavailability_limit_applies_to_zone_failures() {
    let found = objects(
        "[nodes]\na = { zone = 'x' }\nb = { zone = 'y' }\nc = { zone = 'z' }\n\
         [zones]\nx = { failure = 0.1 }\ny = { failure = 0.1 }\nz = { failure = 0.1 }\n\
         [search]\nunavailability_max = 0.03\nkeep = 1\n",
    );
    // A majority of three: 3 · 0.1² · 0.9 + 0.1³.
    assert_near(&found[0], "read_unavailability", 0.028);
}

#[test]
fn candidate_without_any_advantage_is_dominated() {
    let text = "[nodes]\na = { latency_ms = 1 }\nb = { latency_ms = 1 }\nc = { latency_ms = 1 }\n[workload]\nread_fraction = 1\n[strategy]\noptimize = \"network\"\n[[candidate]]\nname = \"more\"\nr = 3\nw = 1\n[[candidate]]\nname = \"less\"\nr = 1\nw = 3\n[[candidate]]\nname = \"middle\"\nr = 2\nw = 2\n";
    let found = objects(text);
    // Reading from one node is best for reads, but writes then tolerate fewer failures.
    assert_eq!(found[1]["dominated_by"], Value::Array(Vec::new()));
    let twice = format!("{text}[[candidate]]\nname = \"slow\"\nr = 2\nw = 3\n");
    // "middle" is less durable, because it writes only two copies.
    assert_eq!(objects(&twice)[3]["dominated_by"], serde_json::json!(["less"]));
}

/// Evaluating one system by two methods changes the last digits of its latencies, which must not
/// count as an advantage.
#[test]
fn domination_ignores_rounding_and_sampling_noise() {
    let nodes = "[nodes]\na = {}\nb = {}\nc = {}\n[staleness]\nfit = 'lnkd-disk'\n";
    let found = objects(&format!(
        "{nodes}[[candidate]]\nname = 'one'\nprotocol = 'partial'\nr = 2\nw = 2\n\
         [[candidate]]\nname = 'other'\nr = 2\nw = 2\n\
         [[candidate]]\nname = 'rowa'\nprotocol = 'write-all'\n\
         [[candidate]]\nname = 'r=1 w=3'\nr = 1\nw = 3\n"
    ));
    for object in found {
        assert_eq!(object["dominated_by"], serde_json::json!([]), "{object}");
    }

    // With zones, one candidate is sampled and the other is solved exactly.
    let nodes = "[nodes]\na = { zone = 'x' }\nb = { zone = 'y' }\nc = { zone = 'z' }\n\
        [zones]\nx = { delay_ms = { y = 5, z = 9 } }\ny = { delay_ms = { z = 7 } }\n";
    for seed in 1..=3 {
        let found = objects(&format!(
            "{nodes}[staleness]\nfit = 'lnkd-disk'\nseed = {seed}\n\
             [[candidate]]\nname = 'sampled'\nprotocol = 'partial'\nr = 2\nw = 2\n\
             [[candidate]]\nname = 'solved'\nr = 2\nw = 2\n"
        ));
        let methods = [&found[0]["method"], &found[1]["method"]];
        assert_eq!(methods, ["sampled", "exact"]);
        for object in found {
            assert_eq!(object["dominated_by"], serde_json::json!([]), "{object}");
        }
    }
}

/// With nearly constant delays, no read misses a write, although the quorums do not guarantee that.
#[test]
fn partial_quorums_never_claim_certain_freshness() {
    let text = "[nodes]\na = { zone = 'x' }\nb = { zone = 'x' }\nc = { zone = 'x' }\nd = { zone = 'y' }\n\
        [zones]\nx = { delay_ms = { y = 1 } }\n[staleness]\neach = { uniform = { low_ms = 9, high_ms = 9.1 } }\n\
        trials = 20000\n[partitions]\nshapes = 'none'\n\
        [[candidate]]\nname = 'x'\nprotocol = 'partial'\nr = 2\nw = 2\n";
    let output = plan(text, &["--all"]);
    assert!(output.out.contains("above 99.99 % after 0 ms"), "{}", output.out);
    assert!(!output.out.contains("always"), "{}", output.out);
    let message = "fresh reads: no; above 99.99 % see a write at once";
    assert!(output.out.contains(message), "{}", output.out);
}

#[test]
fn stale_candidate_never_dominates_fresh_one() {
    // Without message delays, staleness follows only from the quorums.
    let text = "[nodes]\na = { latency_ms = 1 }\nb = { latency_ms = 1 }\n[strategy]\noptimize = \"load\"\n[[candidate]]\nname = \"stale\"\nprotocol = \"partial\"\nr = 1\nw = 1\n[[candidate]]\nname = \"strict\"\nr = 2\nw = 2\n";
    let found = objects(text);
    assert_eq!(found[0]["load"], found[1]["load"]);
    assert!(found[0]["resilience"].as_u64() > found[1]["resilience"].as_u64());
    assert_eq!(found[1]["dominated_by"], Value::Array(Vec::new()));
}

#[test]
fn cheaper_quorums_do_not_dominate_register() {
    let found = objects(
        "[nodes]\na = { latency_ms = 1 }\nb = { latency_ms = 1 }\nc = { latency_ms = 1 }\n[[candidate]]\nname = \"quick\"\nr = 2\nw = 2\n\
         [[candidate]]\nname = \"careful\"\nprotocol = \"register\"\nr = 2\nw = 2\n",
    );
    assert!(found[0]["load"].as_f64() < found[1]["load"].as_f64());
    assert_eq!(found[1]["dominated_by"], Value::Array(Vec::new()));
}

#[test]
fn remote_leader_adds_round_trip() {
    let text = "[nodes]\na = { zone = \"x\" }\nb = { zone = \"y\" }\nc = { zone = \"y\" }\n[zones]\nx = { delay_ms = { y = 50 } }\n[staleness]\neach = { uniform = { low_ms = 1, high_ms = 1.001 } }\n[[candidate]]\nname = \"lease\"\nprotocol = \"lease\"\nleader = \"b\"\n[[candidate]]\nname = \"leader\"\nprotocol = \"leader\"\nleader = \"b\"\n[[candidate]]\nname = \"majority\"\nr = 2\n";
    let found = objects(text);
    let p99 =
        |index: usize, operation: &str| found[index][operation]["p99"].as_f64().expect("a latency");
    let about = |value: f64, reference: f64| {
        assert!((value - reference).abs() < 0.01, "{value}, not {reference}")
    };

    // Half of the clients have a round-trip time of 100 ms to the leader's zone. Each round trip
    // adds another 2 ms.
    about(p99(0, "read_latency"), 102.0);
    about(p99(1, "read_latency"), 104.0);
    about(p99(0, "write_latency"), 104.0);
    // For a client in x, the second of three responses comes from y.
    about(p99(2, "read_latency"), 102.0);
    assert_eq!(
        (&found[2]["method"], &found[2]["consistent_at"]["0"]),
        (&"exact".into(), &1.0.into())
    );
}

#[test]
fn expression_latency_matches_counted_quorum() {
    let nodes = "[nodes]\na = {}\nb = {}\nc = {}\n[staleness]\nfit = \"lnkd-disk\"\n";
    let found = objects(&format!(
        "{nodes}[[candidate]]\nname = \"said\"\nreads = \"a*b + b*c + a*c\"\n[[candidate]]\nname = \"counted\"\nprotocol = \"partial\"\nr = 2\nw = 2\n"
    ));
    // The same two-of-three quorum is evaluated from single round trips and as a partial quorum.
    for operation in ["read_latency", "write_latency"] {
        for share in ["p50", "p99", "p999"] {
            let [one, other] =
                [0, 1].map(|index| found[index][operation][share].as_f64().expect("a latency"));
            assert!((one - other).abs() <= 1e-5 * other, "{operation} {share}: {one} {other}");
        }
    }
}

#[test]
fn splits_are_listed_only_for_small_clusters() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    let run = |n: &'static str, r: &'static str| {
        let counts = ["plan", "--n", n, "--r", r, "--w", r, "--all"];
        let output = concord(dir, &counts);
        assert_eq!((output.code, output.err.as_str()), (0, ""), "{output:?}");
        output.out
    };

    let three = run("3", "2");
    assert!(three.starts_with("1 candidate; 3 nodes; 50 % reads\n"), "{three}");
    let lines: Vec<Vec<&str>> = three
        .lines()
        .filter(|line| line.starts_with("  split"))
        .map(|line| line.split_whitespace().collect())
        .collect();
    let expected = [
        vec!["split", "3", "1", "none", "none"],
        vec!["split", "3", "2", "side,", "read-your-writes", "side,", "read-your-writes"],
    ];
    assert_eq!(lines, expected, "{three}");
    assert!(!run("6", "4").contains("split"));
}

/// Sides with equal results share a line, even if their sizes or shapes differ.
#[test]
fn equal_partition_results_share_one_line() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    let output = concord(dir, &["plan", "--n", "3", "--r", "1", "--w", "1", "--all"]);
    let folded = output.out.lines().filter(|line| line.starts_with("  split"));
    let folded: Vec<&str> = folded.collect();
    assert_eq!(folded.len(), 1, "{}", output.out);
    assert!(folded[0].contains("split      6      1–2 "), "{}", output.out);

    let raft = concord(dir, &["plan", "examples/plans/three-zones.toml", "--all"]);
    let has_row_ending_in = |text: &str| {
        raft.out.lines().any(|line| {
            line.trim_start().starts_with("split      15     3–4") && line.ends_with(text)
        })
    };
    assert!(has_row_ending_in("≤507 ms") && has_row_ending_in("linearizable"), "{}", raft.out);
}
