//! `simulate` accepts a correct state on disk, and finds the bugs that only a database can have.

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
fn a_correct_database_survives_crashes_disk_errors_and_transfers() {
    let report = simulate::<OnDisk<Journal>>(11, command).unwrap();
    assert!(report.disk_errors > 0 && report.snapshots_loaded > 0, "{report}");
    assert!(report.restores > 0 && report.comparisons > 0, "{report}");
}

#[test]
fn a_database_is_upgraded_and_rolled_back() {
    let simulation = Simulation::<OnDisk<Journal<CORRECT, 2>>>::new().upgrade_from::<Journal>();
    assert!(simulation.run(0..3, command).unwrap().upgrades > 0);
}

#[test]
fn a_write_outside_the_transaction_is_applied_twice_after_a_crash() {
    let violation = violation::<WRITES_OUTSIDE_TRANSACTION>();
    assert_eq!(violation.rule, "divergence", "{violation}");
}

#[test]
fn a_view_that_omits_data_is_found() {
    let violation = violation::<VIEW_OMITS_A_KEY>();
    assert!(violation.detail.contains("first difference: `state."), "{violation}");
}

#[test]
fn a_view_that_sees_later_commits_is_found() {
    for violation in [violation::<VIEW_CHANGES>(), violation::<VIEW_BEGINS_LATE>()] {
        assert_eq!((violation.seed, &*violation.rule), (0, "snapshot"), "{violation}");
        assert!(violation.detail.contains("commits that came after it was opened"), "{violation}");
    }
}

#[test]
fn a_digest_that_misses_the_open_transaction_is_found() {
    // Only these seeds apply entries in batches.
    let simulation = Simulation::<OnDisk<Journal<DIGEST_MISSES_TRANSACTION>>>::new();
    let mut runs = (4..100).step_by(5).map(|seed| simulation.run(seed..seed + 1, command));
    let violation = runs.find_map(|run| run.err().filter(|it| it.rule != "inconclusive")).unwrap();
    assert!(violation.detail.contains("the digest of"), "{violation}");
}

#[test]
fn a_durable_commit_that_is_lost_is_found() {
    let violation = violation::<IGNORES_DURABILITY>();
    assert_eq!(violation.rule, "recovery", "{violation}");
}
