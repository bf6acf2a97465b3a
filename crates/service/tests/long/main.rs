//! The simulation campaigns of the example `campaign`, which also reproduces a seed.

#[path = "../../examples/campaign/campaigns.rs"]
mod campaigns;

use campaigns::State;
use service::Report;

const SEEDS: u64 = 500;

/// Runs a campaign, and checks that it has reached what both kinds of state have in common.
fn run(state: State) -> Vec<Report> {
    let reports = campaigns::run(state, 0..transport::testing::times(SEEDS)).unwrap();
    for report in &reports {
        let counts = [report.snapshots_loaded, report.membership_changes, report.timers_fired];
        assert!(!counts.contains(&0), "{report}");
    }
    assert!(reports.iter().any(|report| report.rollbacks > 0));
    reports
}

#[test]
fn a_state_in_memory_holds() {
    for report in run(State::InMemory) {
        assert!(report.commands.values().chain(report.replies.values()).all(|count| *count > 0));
    }
}

#[test]
fn a_state_on_disk_holds() {
    for report in run(State::OnDisk) {
        assert!(report.disk_errors > 0 && report.databases_rolled_back > 0, "{report}");
    }
}
