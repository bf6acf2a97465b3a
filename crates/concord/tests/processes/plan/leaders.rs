//! Leader placement: results do not depend on node names, and simulation confirms each claim.

use serde_json::Value;

use super::plan;

/// The only candidate of this plan.
fn planned(text: &str) -> Value {
    let output = plan(text, &["--json"]);
    assert_eq!((output.code, output.err.as_str()), (0, ""), "{output:?}");
    output.json().remove(0)
}

fn rows<'a>(candidate: &'a Value, field: &str) -> &'a [Value] {
    let rows = candidate[field].as_array().expect("rows");
    assert!(!rows.is_empty());
    rows
}

/// The availability by kind of shape and number of nodes, without node names.
fn availability(candidate: &Value) -> Vec<String> {
    let row = |row: &Value| {
        let class =
            row["availability"].as_str().expect("a string").split(' ').next().expect("a class");
        let size = row["side"].as_array().expect("nodes").len();
        let [kind, operation, model] = ["kind", "operation", "model"].map(|name| &row[name]);
        format!("{kind} {operation} {size} {class} {model} {}", row["outage_ms"]["p50"])
    };
    let mut sorted: Vec<String> = rows(candidate, "partitions").iter().map(row).collect();
    sorted.sort();
    sorted
}

#[test]
fn results_are_independent_of_leader_name() {
    let with_leader = |leader: &str| {
        planned(&format!(
            "[nodes]\na = {{}}\nb = {{}}\nc = {{}}\nd = {{}}\ne = {{}}\n\
             [leader]\nelection_timeout_ms = [150, 300]\nheartbeat_ms = 50\ndelay_ms = 1\n\
             [[candidate]]\nname = 'x'\nprotocol = 'leader'\nleader = '{leader}'\n"
        ))
    };

    let first = with_leader("a");
    assert_eq!(first["notes"], Value::Null, "no partition may be skipped");
    for leader in ["c", "e"] {
        assert_eq!(availability(&with_leader(leader)), availability(&first));
    }

    // Every row is either measured or refers to an equivalent row.
    for row in rows(&first, "partitions") {
        assert_ne!(row["witness"].is_null(), row["as_in"].is_null(), "{row}");
    }
}

#[test]
fn claims_are_confirmed_for_any_leader_zone() {
    // The leader has its quorum in its zone, or in another; the median client is elsewhere.
    for (leader, sensitivity) in [("a", 2.0), ("c", 2.0), ("e", 4.0)] {
        let candidate = planned(&format!(
            "[nodes]\na = {{ zone = 'x' }}\nb = {{ zone = 'x' }}\nc = {{ zone = 'y' }}\nd = {{ zone = 'y' }}\n\
             e = {{ zone = 'z' }}\n[partitions]\nshapes = ['whole']\n[[candidate]]\nname = 'x'\n\
             protocol = 'leader'\nr = 4\nw = 2\nleader = '{leader}'\n"
        ));
        for claim in rows(&candidate, "claims") {
            assert_eq!(claim["is_confirmed"], true, "{leader}: {claim}");
            let actual = ["delay_sensitivity", "delay_sensitivity_max"].map(|name| &claim[name]);
            assert_eq!(actual, [sensitivity; 2], "{leader}");
        }
    }
}
