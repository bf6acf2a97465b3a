//! Explanations of isolation violations, verified edge by edge by independent code.

mod campaign;
mod proof;

use consistency::Limits;
use consistency::classification::check_all_transactions;

use crate::isolation::histories::{Shape, history};
use campaign::{LISTS, campaign};

#[test]
fn explanations_are_valid_cycles() {
    for is_list in [true, false] {
        let counts = campaign(0..180, Shape { is_list, ..LISTS });
        println!("{counts:?}");
        assert!(counts.values().sum::<u64>() > 300 && counts.len() > 10, "{counts:?}");
        assert!(counts.get("no-commit-order").copied().unwrap_or(0) < 10, "{counts:?}");
    }
}

/// All rows of the model map, and its summary, use the same name for an anomaly.
#[test]
fn anomaly_name_is_equal_at_all_levels() {
    for (name, lines) in [
        ("G0", &["a x 1 | a x 2", "a x 3", "r x 1,3,2"][..]),
        ("G0", &["a x 1 | a y 2", "a x 3 | a y 4", "r x 1,3", "r y 4,2"]),
        ("future-read", &["r x 1 | a x 1"]),
        ("future-read", &["g x 1 | w x 1"]),
        ("internal", &["w x 1 | g x nil"]),
        ("thin-air-read", &["r x 9"]),
        ("G1a", &["!a x 1", "r x 1"]),
        ("G1b", &["w x 1 | w x 2", "g x 1"]),
        ("G1c", &["a x 1 | r y 2", "a y 2 | r x 1"]),
        ("non-monotonic-read", &["w x 1", "g x 1 | g x nil"]),
        ("non-repeatable-read", &["w x 1", "g x nil | g x 1"]),
        ("fractured-read", &["w x 1 | w y 2", "g y nil | g x 1"]),
        ("causal-violation", &["a x 1", "r x 1 | a y 2", "r y 2 | r x -"]),
        ("stale-session-read", &["P0 0..1: a x 1", "P0 2..3: r x -"]),
        ("lost-update", &["g x nil | w x 1", "g x nil | w x 2"]),
        ("long-fork", &["a x 1", "a y 2", "r x 1 | r y -", "r x - | r y 2"]),
        ("write-skew", &["r x - | a y 1", "r y - | a x 2"]),
    ] {
        let map = check_all_transactions(&history(lines), &Limits::default(), &mut || true);
        let anomalies = map.rows.iter().filter_map(|row| row.judgement.anomaly());
        let mut names: Vec<&str> = anomalies.map(|anomaly| anomaly.rule.name).collect();
        let named = map.named.as_ref().expect("the history has an anomaly");
        names.extend(named.anomalies.iter().map(|found| found.anomaly.rule.name));
        names.dedup();
        assert_eq!(names, [name], "{lines:?}");
    }
}
