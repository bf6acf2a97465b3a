//! Leader placement: results do not depend on node names, and simulation confirms each claim.

use serde_json::Value;

use super::plan;

/// The only candidate of this plan.
fn planned(text: &str) -> Value {
    let ran = plan(text, &["--json"]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
    ran.json().remove(0)
}

fn rows<'a>(candidate: &'a Value, of: &str) -> &'a [Value] {
    let rows = candidate[of].as_array().expect("rows");
    assert!(!rows.is_empty());
    rows
}

/// The availability by the kind of shape and the number of nodes, without names.
fn left(candidate: &Value) -> Vec<String> {
    let row = |row: &Value| {
        let word = row["availability"].as_str().expect("a word").split(' ').next().expect("one");
        let size = row["side"].as_array().expect("nodes").len();
        let [kind, operation, model] = ["kind", "operation", "model"].map(|name| &row[name]);
        format!("{kind} {operation} {size} {word} {model} {}", row["outage_ms"]["p50"])
    };
    let mut left: Vec<String> = rows(candidate, "partitions").iter().map(row).collect();
    left.sort();
    left
}

#[test]
fn no_leader_is_better_than_another_for_its_name() {
    let led = |leader: &str| {
        planned(&format!(
            "[nodes]\na = {{}}\nb = {{}}\nc = {{}}\nd = {{}}\ne = {{}}\n\
             [leader]\nelection_timeout_ms = [150, 300]\nheartbeat_ms = 50\ndelay_ms = 1\n\
             [[candidate]]\nname = 'x'\nprotocol = 'leader'\nleader = '{leader}'\n"
        ))
    };
    let first = led("a");
    assert_eq!(first["notes"], Value::Null, "everything was tried");
    for leader in ["c", "e"] {
        assert_eq!(left(&led(leader)), left(&first));
    }
    // Every row is measured, or stands beside one that is.
    for row in rows(&first, "partitions") {
        assert_ne!(row["witness"].is_null(), row["as_in"].is_null(), "{row}");
    }
}

#[test]
fn a_leader_is_confirmed_in_whichever_zone_it_stands() {
    // The leader has its quorum in its zone, or in another; the median client is elsewhere.
    for (leader, sensitivity) in [("a", 2.0), ("c", 2.0), ("e", 4.0)] {
        let candidate = planned(&format!(
            "[nodes]\na = {{ zone = 'x' }}\nb = {{ zone = 'x' }}\nc = {{ zone = 'y' }}\nd = {{ zone = 'y' }}\n\
             e = {{ zone = 'z' }}\n[partitions]\nshapes = ['whole']\n[[candidate]]\nname = 'x'\n\
             protocol = 'leader'\nr = 4\nw = 2\nleader = '{leader}'\n"
        ));
        for claim in rows(&candidate, "claims") {
            assert_eq!(claim["is_confirmed"], true, "{leader}: {claim}");
            let told = ["delay_sensitivity", "delay_sensitivity_max"].map(|name| &claim[name]);
            assert_eq!(told, [sensitivity; 2], "{leader}");
        }
    }
}
