//! `concord plan --simulate`: validates the model's partition matrix against the real state
//! machines.

use super::plan;

const PLAN: &str = r#"
[nodes]
eu = {}
us = {}
ap = {}
sa = {}
[[candidate]]
name = "abd"
protocol = "register"
nodes = ["us", "ap", "sa"]
n = 3
r = 2
w = 2
[[candidate]]
name = "all write"
protocol = "register"
nodes = ["eu", "us", "ap"]
n = 3
r = 1
w = 3
[[candidate]]
name = "four"
protocol = "quorum"
n = 4
r = 2
w = 3
[[candidate]]
name = "strict"
reads = "us*ap + ap*sa + us*sa"
[[candidate]]
name = "row"
protocol = "chain"
order = ["eu", "us", "ap"]
"#;

#[test]
fn simulate_compares_all_cells_and_reports_skips() {
    let output = plan(PLAN, &["--simulate", "--json"]);
    assert_eq!(output.code, 0, "{}{}", output.out, output.err);
    let simulated: Vec<_> =
        output.json().iter().map(|object| object["simulated"].clone()).collect();

    for (index, available) in [(0, 168), (1, 24), (3, 168)] {
        let cells = &simulated[index]["partitions"];
        assert_eq!(cells["states"], 64);
        assert_eq!(cells["cells"], 384);
        assert_eq!(cells["answered"], available, "candidate {index}");
        assert_eq!(cells["differing"], 0);
        // Each client writes only once per run, which is too little to expose a non-monotonic read.
        assert_eq!(cells["linearizable"], 64);
    }

    for (index, reason) in [(2, "4 nodes"), (4, "kind chain")] {
        let skipped = simulated[index]["skipped"].as_str();
        assert!(skipped.is_some_and(|skipped| skipped.contains(reason)), "{skipped:?}");
        assert!(simulated[index]["partitions"].is_null());
    }
}

#[test]
fn simulation_summary_is_printed_only_on_request() {
    let output = plan(PLAN, &["--simulate"]);
    assert_eq!(output.code, 0, "{}{}", output.out, output.err);
    for line in [
        "abd: 384 cells of 64 link states, 168 answered: 0 differ",
        "its model holds in 37 of 37 histories; linearizable in 64 of 64",
        "row: not simulated: there is no state machine of the kind chain",
        "If no operation completes, no consistency model is checked",
    ] {
        assert!(output.out.contains(line), "{line}: {}", output.out);
    }
    assert!(!plan(PLAN, &[]).out.contains("simulated"));
}
