//! Regression tests for the names and explanations of anomalies.

use consistency::Limits;
use consistency::history::OperationId;
use consistency::transactions::{self, Found};
use consistency::verdict::Consistency::{self, ReadCommitted, Serializable, StrictSerializable};
use consistency::verdict::{Anomaly, Edge, UnknownReason};

use super::histories::history;

fn anomaly(lines: &[&str], level: Consistency) -> Anomaly {
    let judgement = transactions::check(&history(lines), level, &Limits::default(), &mut || true);
    judgement.anomaly().expect("a violation").clone()
}

fn name(lines: &[&str], level: Consistency) -> &'static str {
    anomaly(lines, level).rule.name
}

fn found(lines: &[&str]) -> Found {
    transactions::anomalies(&history(lines), &Limits::default(), &mut || true)
}

fn sentences(edges: &[Edge]) -> Vec<String> {
    let name = |id: OperationId| format!("T{id}");
    edges.iter().map(|edge| edge.in_words(&name)).collect()
}

#[test]
fn real_time_anomalies_have_realtime_suffix() {
    let stale = ["P0 0..1: w x 1", "P1 2..3: w x 2", "P2 4..5: g x 1"];
    let anomaly = anomaly(&stale, StrictSerializable);
    assert_eq!(anomaly.rule.name, "G-single-realtime");
    let sentences = sentences(&anomaly.edges).concat();
    assert!(!sentences.contains("which T0 followed with 1"), "{sentences}");
    let found = found(&stale);
    assert!(!found.anomalies.is_empty());
    for found in found.anomalies {
        assert!(found.anomaly.rule.name.ends_with("-realtime"), "{found:?}");
        assert_eq!(found.excludes, Some(StrictSerializable));
    }
}

#[test]
fn mutual_list_overwrite_is_lost_update() {
    let skew = ["r x - | a x 1 | a y 1", "r y - | a x 2 | a y 2"];
    let anomaly = anomaly(&skew, Serializable);
    assert_eq!(anomaly.rule.name, "lost-update");
    let sentences = sentences(&anomaly.edges).concat();
    assert!(!sentences.contains("behind it"), "{sentences}");
    for found in found(&skew).anomalies {
        assert!(!found.anomaly.rule.name.starts_with("G0"), "{found:?}");
    }
}

#[test]
fn mutual_register_overwrite_is_lost_update() {
    let skew = ["g a nil | w a 1 | w c 1", "g c nil | w a 3 | w c 2"];
    assert_eq!(name(&skew, Serializable), "lost-update");
    for found in found(&skew).anomalies {
        assert!(!found.anomaly.rule.name.starts_with("G0"), "{found:?}");
    }
}

#[test]
fn lost_updates_have_no_self_edges() {
    let all = ["g x nil | w x 1", "g x nil | w x 2", "g x nil | w x 3"];
    let found = found(&all);
    assert!(!found.anomalies.is_empty());
    for found in found.anomalies {
        assert_eq!(found.anomaly.rule.name, "lost-update");
        let mut edges = found.anomaly.edges.iter();
        assert!(edges.all(|edge| edge.source != edge.target), "{found:?}");
    }
}

#[test]
fn anomaly_reports_weakest_violated_level() {
    let orders = ["P0 0..9: a x 1", "P1 6..9: a x 2 | r x 1,2", "P2 1..3: r x 2"];
    let found = found(&orders);
    let order = found.anomalies.iter();
    let mut order = order.filter(|found| found.anomaly.rule.name == "incompatible-order");
    assert_eq!(order.next().map(|found| found.excludes), Some(Some(ReadCommitted)));
}

#[test]
fn intermediate_read_yields_no_spurious_cycle() {
    let found = found(&["a x 1 | a x 2", "r x 1", "a x 3 | r x 3"]);
    let names = found.anomalies.iter().map(|found| found.anomaly.rule.name);
    assert!(names.clone().any(|name| name == "G1b"));
    assert!(names.clone().all(|name| !name.starts_with("G-")), "{found:?}");
}

#[test]
fn session_against_real_time_is_not_g0() {
    let crossed = ["P0 4..5: r z -", "P0 2..3: r z -"];
    let anomaly = anomaly(&crossed, StrictSerializable);
    assert_eq!(anomaly.rule.name, "session-against-time");
}

#[test]
fn memory_limit_is_reported() {
    let lines: Vec<String> = (0..100).map(|number| format!("w x {number} | g y nil")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let limits = Limits { bytes_max: 200_000, ..Limits::default() };
    let found = transactions::anomalies(&history(&lines), &limits, &mut || true);
    assert_eq!(found.unknown, Some(UnknownReason::MemoryBound));
}

#[test]
fn causal_check_narrows_its_passes_to_the_memory_limit() {
    // Whole clocks would take 4 MB.
    let lines: Vec<String> = (0..1_000).map(|number| format!("w x {number}")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let limits = Limits { bytes_max: 1 << 20, ..Limits::default() };
    let level = Consistency::CausalTransactions;
    let judgement = transactions::check(&history(&lines), level, &limits, &mut || true);
    assert!(judgement.holds(), "{judgement:?}");
}
