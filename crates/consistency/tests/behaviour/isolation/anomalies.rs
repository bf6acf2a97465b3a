//! Anomaly classification: a minimal history for each anomaly, with its name and the weakest level
//! that it violates.
//!
//! Several names also appear in Hermitage, Martin Kleppmann's collection of isolation tests. Its
//! SQL tests, some of which use predicate reads, are not reproduced here.

use consistency::Limits;
use consistency::history::OperationId;
use consistency::transactions::{self, Found};
use consistency::verdict::Consistency::{
    self, CausalTransactions, MonotonicAtomicView, ParallelSnapshotIsolation, Prefix, ReadAtomic,
    ReadCommitted, ReadUncommitted, Serializable, StrictSerializable, StrongSessionReadAtomic,
};

use super::histories::history;

fn found(lines: &[&str]) -> Found {
    transactions::anomalies(&history(lines), &Limits::default(), &mut || true)
}

/// The distinct anomaly names, each with the weakest level that its first occurrence violates.
fn names(lines: &[&str]) -> Vec<(&'static str, Option<Consistency>)> {
    let found = found(lines);
    assert_eq!((found.not_checkable, found.unknown), (None, None));
    let mut names: Vec<(&'static str, Option<Consistency>)> = Vec::new();
    for found in found.anomalies {
        let name = found.anomaly.rule.name;
        assert!(found.anomaly.is_minimal || found.excludes.is_none(), "{found:?}");
        if !names.iter().any(|(known, _)| *known == name) {
            names.push((name, found.excludes));
        }
    }
    names
}

fn assert_only(lines: &[&str], name: &'static str, level: Consistency) {
    assert_eq!(names(lines), [(name, Some(level))], "{lines:?}");
}

#[test]
fn write_cycle_is_g0() {
    assert_only(&["a x 1 | a y 2", "a x 3 | a y 4", "r x 1,3", "r y 4,2"], "G0", ReadUncommitted);
}

#[test]
fn aborted_read_is_g1a() {
    assert_only(&["!a x 1", "r x 1"], "G1a", ReadCommitted);
    assert_only(&["!w x 1", "g x 1"], "G1a", ReadCommitted);
}

#[test]
fn intermediate_read_is_g1b() {
    assert_only(&["a x 1 | a x 2", "r x 1"], "G1b", ReadCommitted);
    assert_only(&["w x 1 | w x 2", "g x 1"], "G1b", ReadCommitted);
}

#[test]
fn circular_information_flow_is_g1c() {
    assert_only(&["a x 1 | r y 2", "a y 2 | r x 1"], "G1c", ReadCommitted);
    assert_only(&["w x 1 | g y 2", "w y 2 | g x 1"], "G1c", ReadCommitted);
}

#[test]
fn partially_seen_transaction_is_fractured_read() {
    assert_only(&["a x 1 | a y 2", "r y - | r x 1"], "fractured-read", ReadAtomic);
    assert_only(&["w x 1 | w y 2", "g y nil | g x 1"], "fractured-read", ReadAtomic);
}

#[test]
fn missed_dependency_is_causal_violation() {
    assert_only(
        &["a x 1", "r x 1 | a y 2", "r y 2 | r x -"],
        "causal-violation",
        CausalTransactions,
    );
}

#[test]
fn long_fork_is_detected() {
    assert_only(&["a x 1", "a y 2", "r x 1 | r y -", "r x - | r y 2"], "long-fork", Prefix);
}

#[test]
fn three_way_fork_is_g_nonadjacent() {
    assert_only(
        &["a x 1", "a y 2", "a z 3", "r x 1 | r y -", "r y 2 | r z -", "r z 3 | r x -"],
        "G-nonadjacent",
        Prefix,
    );
}

#[test]
fn lost_update_is_detected() {
    assert_only(&["r x - | a x 1", "r x - | a x 2"], "lost-update", ParallelSnapshotIsolation);
    assert_only(&["g x nil | w x 1", "g x nil | w x 2"], "lost-update", ParallelSnapshotIsolation);
}

#[test]
fn write_skew_is_detected() {
    assert_only(&["r x - | a y 1", "r y - | a x 2"], "write-skew", Serializable);
    assert_only(&["g x nil | w y 1", "g y nil | w x 2"], "write-skew", Serializable);
}

#[test]
fn three_anti_dependencies_are_g2_item() {
    assert_only(&["r x - | a y 1", "r y - | a z 2", "r z - | a x 3"], "G2-item", Serializable);
}

#[test]
fn real_time_and_session_anomalies_are_distinguished() {
    assert_only(&["P0 0..1: a x 1", "P1 2..3: r x -"], "G-single-realtime", StrictSerializable);
    let session = names(&["P0 0..1: a x 1", "P0 2..3: r x -"]);
    assert_eq!(session.first(), Some(&("stale-session-read", Some(StrongSessionReadAtomic))));
}

#[test]
fn missed_own_write_is_internal() {
    assert_only(&["a x 1 | r x -"], "internal", MonotonicAtomicView);
    assert_only(&["w x 1 | g x nil"], "internal", MonotonicAtomicView);
}

#[test]
fn duplicates_and_incompatible_orders_are_detected() {
    let duplicate = names(&["a x 1", "r x 1,1"]);
    assert_eq!(duplicate[0].0, "duplicate-elements");
    let order = names(&["a x 1", "a x 2", "r x 1,2", "r x 2,1"]);
    assert_eq!(order[0].0, "incompatible-order");
}

#[test]
fn unwritten_value_is_thin_air_read() {
    assert_only(&["r x 7"], "thin-air-read", ReadCommitted);
    assert_only(&["g x 7"], "thin-air-read", ReadCommitted);
}

#[test]
fn interleaved_appends_are_g0() {
    let torn = names(&["a x 1 | a x 2", "a x 3", "r x 1,3,2"]);
    assert_eq!(torn[0].0, "G0");
}

fn assert_parallel_g_single(lines: &[&str]) {
    let (history, limits) = (history(lines), Limits::default());
    let judgement = transactions::check(&history, ParallelSnapshotIsolation, &limits, &mut || true);
    assert_eq!(judgement.anomaly().map(|it| it.rule.name), Some("G-single"), "{judgement:?}");
}

/// T5 replaces the initial y, so it precedes T2. T7 reads y from T5, but depends on T2 through T3.
#[test]
fn wrong_guess_does_not_hide_g_single() {
    assert_parallel_g_single(&[
        "w z 1 | w x 2 | g y nil",
        "w x 3 | g y nil",
        "w z 4 | w y 5 | g x 3",
        "g y 5 | g u nil | w u 6",
        "g y 5 | g x 3",
        "w x 7 | g y nil | w y 8",
        "w x 10 | g z 4",
        "g y 8 | g u 6",
    ]);
}

/// T2 appends after T1, and misses T1's append to x. No read orders that append and T0's.
#[test]
fn unread_append_does_not_hide_g_single() {
    assert_parallel_g_single(&["a x 1", "a y 2 | r y 2 | a x 3", "a y 4 | r x -", "r y 2"]);
}

/// Kingsbury and Alvaro 2020: T3 appends after the 4 of T2, which saw the 8 of T1, but T3 misses
/// that 8.
#[test]
fn elle_paper_example_is_g_single() {
    let lines = [
        "a 253 1 | a 253 3 | a 253 4 | a 255 2 | a 255 3 | a 255 4 | a 255 5 | a 256 1 | a 256 2",
        "a 255 8 | r 253 1,3,4",
        "a 256 4 | r 255 2,3,4,5,8 | r 256 1,2,4 | r 253 1,3,4",
        "a 250 10 | r 253 1,3,4 | r 255 2,3,4,5 | a 256 3",
    ];
    assert_only(&lines, "G-single", ParallelSnapshotIsolation);

    let found = found(&lines);
    let edges = found.anomalies[0].anomaly.edges.iter();
    let sentences: Vec<String> =
        edges.map(|edge| edge.in_words(&|id: OperationId| format!("T{id}"))).collect();
    assert_eq!(
        sentences,
        [
            "T1 appended 8 to \"255\", which T2 read, so T1 comes before T2",
            "T2 read \"256\" without the 3 of T3, and wrote to \"256\" itself, so T2 comes before T3",
            "T3 read \"255\" without the 8 that T1 appended, so T3 comes before T1",
        ]
    );
}
