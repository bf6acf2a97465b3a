//! List-append anomalies: a minimal history for each, with its name and the levels that it
//! violates.

use consistency::verdict::Consistency::{
    self, Prefix, Serializable, SnapshotIsolation, StrictSerializable,
};
use consistency::verdict::Judgement;
use consistency::{Limits, transactions};

use super::histories::history;

/// The rule that the history breaks at this level.
fn violated_rule(lines: &[&str], level: Consistency) -> Option<&'static str> {
    match transactions::check(&history(lines), level, &Limits::default(), &mut || true) {
        Judgement::Holds(_) => None,
        Judgement::Violated(anomaly) => Some(anomaly.rule.name),
        other => panic!("{lines:?}: {other:?}"),
    }
}

fn assert_violations(lines: &[&str], expected: [Option<&'static str>; 4]) {
    let levels = [Prefix, SnapshotIsolation, Serializable, StrictSerializable];
    assert_eq!(levels.map(|level| violated_rule(lines, level)), expected);
}

#[test]
fn write_skew_violates_only_serializability() {
    let lines = ["r x - | a y 1", "r y - | a x 2"];
    assert_violations(&lines, [None, None, Some("write-skew"), Some("write-skew")]);
}

#[test]
fn lost_update_violates_snapshot_isolation() {
    let lines = ["r x - | a x 1", "r x - | a x 2", "r x 1,2"];
    let lost = Some("lost-update");
    assert_violations(&lines, [None, lost, lost, lost]);
}

#[test]
fn long_fork_violates_prefix_consistency() {
    let lines = ["a x 1", "a y 2", "r x 1 | r y -", "r x - | r y 2"];
    assert_violations(&lines, [Some("long-fork"); 4]);
}

#[test]
fn stale_read_violates_only_strict_serializability() {
    let lines = ["P0 0..1: a x 1", "P1 2..3: r x -"];
    assert_violations(&lines, [None, None, None, Some("G-single-realtime")]);
}

#[test]
fn indeterminate_transaction_may_commit_late() {
    let lines = ["P0 0..1: ?a x 1", "P1 2..3: r x -", "P2 4..5: r x 1"];
    assert_violations(&lines, [None; 4]);
}

#[test]
fn indeterminate_transaction_has_no_session_successor() {
    let lines = ["P0 0..1: ?a x 1", "P0 2..3: r x -", "P1 4..5: r x 1"];
    assert_violations(&lines, [None; 4]);
}

#[test]
fn end_and_call_at_same_position_overlap() {
    assert_violations(&["P0 0..2: a x 1", "P1 2..3: r x -"], [None; 4]);
}

/// Transactions that miss each other's appends to y and z overlap, which prefix consistency allows.
/// Snapshot isolation forbids it because both append to x, even though x is never read.
#[test]
fn unread_appends_conflict_under_snapshot_isolation() {
    let lines = ["a x 1 | r y - | a z 1", "a x 2 | r z - | a y 2"];
    let lost = Some("lost-update");
    assert_violations(&lines, [None, lost, lost, lost]);
}

/// Every writer of x overlaps every writer of y, so the writers of one key must overlap too. No
/// single order of two writers is forced, and only the search can refute this history.
#[test]
fn doubled_write_skew_violates_snapshot_isolation() {
    let lines = ["r y - | a x 1", "r y - | a x 2", "r x - | a y 3", "r x - | a y 4"];
    assert_eq!(violated_rule(&lines, Prefix), None);
    assert_eq!(violated_rule(&lines[1..], SnapshotIsolation), None);
    assert!(violated_rule(&lines, SnapshotIsolation).is_some());
}
