//! Simulation of on-disk services: a correct database passes, and injected database bugs are
//! detected.

use service::{OnDisk, Random, Simulation, Violation, simulate};

use crate::journal::{
    CORRECT, DIGEST_MISSES_TRANSACTION, IGNORES_DURABILITY, Journal, VIEW_BEGINS_LATE,
    VIEW_CHANGES, VIEW_OMITS_A_KEY, WRITES_OUTSIDE_TRANSACTION,
};

fn command(random: &mut Random<'_>) -> (u64, u64) {
    (random.below(12), 1 + random.below(9))
}

fn violation<const BUG: u8>() -> Violation {
    simulate::<OnDisk<Journal<BUG>>>(40, command).unwrap_err()
}

#[test]
fn correct_database_survives_faults() {
    let report = simulate::<OnDisk<Journal>>(11, command).unwrap();
    assert!(report.disk_errors > 0 && report.snapshots_loaded > 0, "{report}");
    assert!(report.restores > 0 && report.comparisons > 0, "{report}");
}

#[test]
fn database_survives_upgrade_and_rollback() {
    let simulation = Simulation::<OnDisk<Journal<CORRECT, 2>>>::new().upgrade_from::<Journal>();
    assert!(simulation.run(0..3, command).unwrap().upgrades > 0);
}

#[test]
fn detects_write_outside_transaction() {
    // After a crash, the write is applied twice.
    let violation = violation::<WRITES_OUTSIDE_TRANSACTION>();
    assert_eq!(violation.rule, "divergence", "{violation}");
}

#[test]
fn detects_view_that_omits_data() {
    let violation = violation::<VIEW_OMITS_A_KEY>();
    assert!(violation.detail.contains("first difference: `state."), "{violation}");
}

#[test]
fn detects_view_of_later_commits() {
    for violation in [violation::<VIEW_CHANGES>(), violation::<VIEW_BEGINS_LATE>()] {
        assert_eq!((violation.seed, &*violation.rule), (0, "snapshot"), "{violation}");
        assert!(violation.detail.contains("commits that came after it was opened"), "{violation}");
    }
}

#[test]
fn detects_digest_without_open_transaction() {
    // Only these seeds apply entries in batches.
    let simulation = Simulation::<OnDisk<Journal<DIGEST_MISSES_TRANSACTION>>>::new();
    let mut runs = (4..100).step_by(5).map(|seed| simulation.run(seed..seed + 1, command));
    let violation = runs.find_map(|run| run.err().filter(|it| it.rule != "inconclusive")).unwrap();
    assert!(violation.detail.contains("the digest of"), "{violation}");
}

#[test]
fn detects_lost_durable_commit() {
    let violation = violation::<IGNORES_DURABILITY>();
    assert_eq!(violation.rule, "recovery", "{violation}");
}
