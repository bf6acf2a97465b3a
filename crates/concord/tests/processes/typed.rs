//! `concord sim` with the store of CRDTs: counters, causal sessions, sets, registers and maps.

use crate::common::{concord, folder};

const PROTOCOLS: [&str; 5] = ["counter", "causal", "set", "mv-register", "map"];

#[test]
fn counters_and_sessions_hold_under_every_fault() {
    let here = folder("typed-campaign");
    for (protocol, situations) in [
        ("counter", &["counter with an unacknowledged update"][..]),
        ("causal", &["node behind a session", "token at its limit"]),
        ("set", &["key deleted", "update survives a delete", "token at its limit"]),
        ("mv-register", &["key deleted", "update survives a delete"]),
        ("map", &["key deleted", "update survives a delete"]),
    ] {
        let ran = concord(&here, &["sim", "--protocol", protocol, "--seeds", "200", "--json"]);
        assert_eq!(ran.code, 0, "{ran:?}");
        let object = &ran.json()[0];
        assert!(object["operations"]["ok"].as_u64() > Some(20_000), "{object}");
        assert_eq!(object["faults"].as_object().map(serde_json::Map::len), Some(15), "{object}");
        for situation in situations {
            assert!(object["situations"][situation].as_u64() > Some(50), "{situation}: {object}");
        }
    }
}

#[test]
fn counters_and_sessions_hold_on_clusters_of_every_small_size() {
    let here = folder("typed-sizes");
    for protocol in PROTOCOLS {
        for nodes in ["1", "2", "3", "4", "7"] {
            let ran =
                concord(&here, &["sim", "--protocol", protocol, "--seeds", "12", "--nodes", nodes]);
            assert_eq!(ran.code, 0, "{protocol}, {nodes} nodes: {ran:?}");
        }
    }
}

#[test]
fn the_default_runs_them_after_the_other_protocols() {
    for selection in [&[][..], &["--protocol", "all"]] {
        let arguments = [&["sim", "--seed", "7", "--json"], selection].concat();
        let ran = concord(&folder("typed-all"), &arguments);
        let names: Vec<_> = ran.json().iter().map(|object| object["protocol"].clone()).collect();
        assert_eq!(names[6..11], PROTOCOLS, "{ran:?}");
    }
}

#[test]
fn the_history_of_sessions_is_causal_and_not_linearizable() {
    let here = folder("typed-history");
    let ran = concord(&here, &["sim", "--protocol", "causal", "--seed", "7", "--history", "run"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    for (level, code) in [("causal-convergence", 0), ("linearizable", 1)] {
        let ran = concord(&here, &["check", "run", "--model", "register", "--consistency", level]);
        assert_eq!(ran.code, code, "{level}: {ran:?}");
    }
}
