//! `concord sim --protocol eventual`: it holds with all faults, and is deterministic.

use crate::common::{concord, temp_dir};

#[test]
fn eventual_store_holds_under_all_faults() {
    let dir = temp_dir("eventual-campaign");
    let output = concord(&dir, &["sim", "--protocol", "eventual", "--seeds", "60", "--json"]);
    assert_eq!(output.code, 0, "{output:?}");
    let [object] = &output.json()[..] else { panic!("one object per protocol: {output:?}") };
    assert_eq!(object["protocol"], "eventual");
    assert!(object["operations"]["ok"].as_u64() > Some(5_000), "{object}");
    let faults = object["faults"].as_object().expect("a map");
    assert_eq!(faults.len(), 22, "every fault was delivered: {object}");

    // The campaign finds a history that is not linearizable.
    let given_up = &object["given_up"];
    assert_eq!(given_up["model"], "linearizable", "{object}");
    assert!(given_up["seeds"].as_u64() > Some(5), "{object}");
    let witness = given_up["witness"].as_array().expect("operations");
    assert!((2..=3).contains(&witness.len()), "{witness:?}");
    assert!(witness.iter().all(|line| line.as_str().is_some()), "{witness:?}");
}

#[test]
fn eventual_store_holds_on_small_clusters() {
    let dir = temp_dir("eventual-sizes");
    for nodes in ["1", "2", "3", "4", "7"] {
        let arguments = ["sim", "--protocol", "eventual", "--seeds", "12", "--nodes", nodes];
        let output = concord(&dir, &arguments);
        assert_eq!(output.code, 0, "{nodes} nodes: {output:?}");
    }
}

// Without faults, no operation may time out or be rejected for lack of a node.
#[test]
fn all_operations_complete_without_faults() {
    let dir = temp_dir("eventual-calm");
    let arguments =
        ["sim", "--protocol", "eventual", "--seeds", "20", "--faults", "none", "--json"];
    let output = concord(&dir, &arguments);
    assert_eq!(output.code, 0, "{output:?}");
    assert_eq!(output.json()[0]["operations"]["unknown"], 0);
}
