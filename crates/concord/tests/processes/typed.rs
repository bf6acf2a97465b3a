//! `concord sim` on the CRDT store: counters, causal sessions, sets, registers and maps.

use crate::common::{concord, temp_dir};

const PROTOCOLS: [&str; 5] = ["counter", "causal", "set", "mv-register", "map"];

#[test]
fn crdt_protocols_hold_under_all_faults() {
    let dir = temp_dir("typed-campaign");
    for (protocol, situations) in [
        ("counter", &["counter with an unacknowledged update"][..]),
        ("causal", &["node behind a session", "token at its limit"]),
        ("set", &["key deleted", "update survives a delete", "token at its limit"]),
        ("mv-register", &["key deleted", "update survives a delete"]),
        ("map", &["key deleted", "update survives a delete"]),
    ] {
        let output = concord(&dir, &["sim", "--protocol", protocol, "--seeds", "200", "--json"]);
        assert_eq!(output.code, 0, "{output:?}");
        let object = &output.json()[0];
        assert!(object["operations"]["ok"].as_u64() > Some(20_000), "{object}");
        // Only the counter's campaign also wipes disks.
        let faults = if protocol == "counter" { 22 } else { 21 };
        assert_eq!(
            object["faults"].as_object().map(serde_json::Map::len),
            Some(faults),
            "{object}"
        );
        for situation in situations {
            assert!(object["situations"][situation].as_u64() > Some(50), "{situation}: {object}");
        }
    }
}

#[test]
fn crdt_protocols_hold_on_small_clusters() {
    let dir = temp_dir("typed-sizes");
    for protocol in PROTOCOLS {
        for nodes in ["1", "2", "3", "4", "7"] {
            let output =
                concord(&dir, &["sim", "--protocol", protocol, "--seeds", "12", "--nodes", nodes]);
            assert_eq!(output.code, 0, "{protocol}, {nodes} nodes: {output:?}");
        }
    }
}

#[test]
fn default_campaign_includes_crdt_protocols() {
    for selection in [&[][..], &["--protocol", "all"]] {
        let arguments = [&["sim", "--seed", "7", "--json"], selection].concat();
        let output = concord(&temp_dir("typed-all"), &arguments);
        let names: Vec<_> = output.json().iter().map(|object| object["protocol"].clone()).collect();
        assert_eq!(names[6..11], PROTOCOLS, "{output:?}");
    }
}

#[test]
fn session_history_is_causal_but_not_linearizable() {
    let dir = temp_dir("typed-history");
    let output = concord(&dir, &["sim", "--protocol", "causal", "--seed", "7", "--history", "run"]);
    assert_eq!(output.code, 0, "{output:?}");
    for (level, code) in [("causal-convergence", 0), ("linearizable", 1)] {
        let output =
            concord(&dir, &["check", "run", "--model", "register", "--consistency", level]);
        assert_eq!(output.code, code, "{level}: {output:?}");
    }
}
