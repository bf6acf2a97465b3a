//! `concord check` on a compare-and-set that returned `false`.

use crate::common::{concord, temp_dir};

/// On each of eight keys, a write of 1 and a rejected compare-and-set that expects `expected`.
fn history(expected: u8) -> String {
    let of_key = |key| {
        let common = format!(r#""process":{key},"key":{key}"#);
        [
            format!(r#"{{{common},"f":"put","value":1,"result":null,"start":1,"end":2}}"#),
            format!(
                r#"{{{common},"f":"cas","value":[{expected},9],"result":false,"start":3,"end":4}}"#
            ),
        ]
    };
    (0..8).flat_map(of_key).collect::<Vec<_>>().join("\n")
}

#[test]
fn false_cas_is_noted_and_checked_on_request() {
    let dir = temp_dir("false-cas");
    for (expected, code) in [(1, 1), (2, 0)] {
        std::fs::write(dir.join("h.jsonl"), history(expected)).unwrap();
        for model in ["kv", "cas-register", "map"] {
            let output = concord(&dir, &["check", "h.jsonl", "--model", model]);
            assert!(output.code == 0 && output.out.contains("8 compare-and-sets"), "{output:?}");

            let output =
                concord(&dir, &["check", "h.jsonl", "--model", model, "--false-cas", "mismatch"]);
            assert!(output.code == code && !output.out.contains("not checked"), "{output:?}");
        }
    }
}

#[test]
fn merge_counts_false_cas_of_all_shards() {
    let dir = temp_dir("false-cas");
    std::fs::write(dir.join("h.jsonl"), history(1)).unwrap();
    let check = |shard| {
        concord(&dir, &["check", "h.jsonl", "--model", "kv", "--json", "--shard", shard]).out
    };
    std::fs::write(dir.join("shards.json"), ["1/3", "2/3", "3/3"].map(check).concat()).unwrap();

    let output = concord(&dir, &["merge", "shards.json"]);
    assert!(output.code == 0 && output.out.contains("8 compare-and-sets"), "{output:?}");
}

#[test]
fn weak_model_keeps_the_note() {
    let dir = temp_dir("false-cas");
    std::fs::write(dir.join("h.jsonl"), history(1)).unwrap();
    let output =
        concord(&dir, &["check", "h.jsonl", "--consistency", "causal", "--false-cas", "mismatch"]);
    assert!(output.out.contains("not checked: 8"), "{output:?}");
}
