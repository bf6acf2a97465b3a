//! `concord sim --protocol paxos`: it holds with all faults and cluster sizes, and `concord check`
//! accepts its history.

use crate::common::{concord, temp_dir};

#[test]
fn paxos_holds_under_every_fault() {
    let dir = temp_dir("paxos-campaign");
    let arguments = ["sim", "--protocol", "paxos", "--seeds", "300", "--json"];
    let output = concord(&dir, &arguments);
    assert_eq!(output.code, 0, "{output:?}");
    let [object] = &output.json()[..] else { panic!("one object per protocol: {output:?}") };
    let operations = &object["operations"];
    assert!(operations["ok"].as_u64() > Some(15_000), "{object}");
    for outcome in ["failed", "unknown"] {
        assert!(operations[outcome].as_u64() > Some(0), "{object}");
    }
    let faults = object["faults"].as_object().expect("a map");
    assert_eq!(faults.len(), 22, "every fault was delivered: {object}");
}

#[test]
fn paxos_holds_on_small_clusters() {
    let dir = temp_dir("paxos-sizes");
    for nodes in ["1", "2", "3", "4", "7"] {
        let arguments = ["sim", "--protocol", "paxos", "--seeds", "100", "--nodes", nodes];
        let output = concord(&dir, &arguments);
        assert_eq!(output.code, 0, "{nodes} nodes: {output:?}");
    }
}

/// A Paxos instance is a register that can be written only by a compare-and-set from nil.
#[test]
fn paxos_history_passes_check() {
    let dir = temp_dir("paxos-history");
    let arguments = ["sim", "--protocol", "paxos", "--seed", "7", "--history", "run.jsonl"];
    let output = concord(&dir, &arguments);
    assert_eq!(output.code, 0, "{output:?}");
    let output = concord(&dir, &["check", "--model", "kv", "run.jsonl"]);
    assert_eq!(output.code, 0, "{output:?}");
}
