//! The simulation campaigns of the example `campaign`, which also reproduces a seed, and an
//! [`ordinary_day`] of real nodes.

#[path = "../../examples/campaign/campaigns.rs"]
mod campaigns;
mod ordinary_day;

use campaigns::{Options, State};
use service::Report;

const SEEDS: u64 = 500;

/// Runs a campaign, and checks the coverage that applies to both kinds of state.
fn run(state: State) -> Vec<Report> {
    let reports = campaigns::run(state, Options::default(), 0..testkit::times(SEEDS)).unwrap();
    for report in &reports {
        let counts = [report.snapshots_loaded, report.membership_changes, report.timers_fired];
        assert!(!counts.contains(&0), "{report}");
    }
    assert!(reports.iter().any(|report| report.rollbacks > 0));
    assert_eq!(campaigns::missing_situation(&reports), None);
    reports
}

#[test]
fn in_memory_campaign_passes() {
    for report in run(State::InMemory) {
        assert!(report.commands.values().chain(report.replies.values()).all(|count| *count > 0));
    }
}

#[test]
fn on_disk_campaign_passes() {
    for report in run(State::OnDisk) {
        assert!(report.disk_errors > 0 && report.databases_rolled_back > 0, "{report}");
    }
}

fn enumerate(state: State, selections: &[&str]) {
    for selection in selections {
        let enumeration = campaigns::enumerate(state, selection).unwrap();
        assert!(enumeration.holds(), "{enumeration}");
    }
}

#[test]
fn short_sequences_in_running_clusters_hold() {
    enumerate(State::InMemory, &["running:1", "running:2:1/13"]);
}

#[test]
fn short_founding_sequences_hold() {
    enumerate(State::InMemory, &["founding:2", "founding:4:1/23"]);
    enumerate(State::OnDisk, &["founding:4:1/199"]);
}

#[test]
fn outdated_directories_are_rejected() {
    enumerate(State::InMemory, &["returning:0"]);
}

#[test]
fn two_rejected_nodes_cannot_form_cluster() {
    enumerate(State::InMemory, &["by-id,3+0,unstated,lose:1+2,stop:3"]);
}

#[test]
fn different_backups_never_share_cluster() {
    enumerate(State::InMemory, &["by-id,3+0,new,newer:1,newer:2,older:3,older:2"]);
}

#[test]
fn reused_address_changes_neither_cluster() {
    let sequences = [
        "by-name,3+0,stated,replace:3,foreign-node:3",
        "by-name,3+0,stated,foreign-node:3,lose:1+2",
        "by-id,3+0,stated,foreign-server:1",
        "by-id,3+1,unstated,foreign-server:1,lose:4",
    ];
    enumerate(State::InMemory, &sequences);
}

#[test]
fn new_member_rejects_foreign_node() {
    enumerate(
        State::InMemory,
        &[
            "by-id,1+2,unstated,stop:2,replace:1,foreign-node:2",
            "by-id,1+2,stated,lose:1,replace:3,foreign-node:1",
        ],
    );
}

#[test]
fn new_leader_finds_moved_node() {
    enumerate(State::InMemory, &["by-id,1+2,stated,foreign-node:3,replace:1"]);
}

fn run_seed(state: State, nodes: u32, seed: u64) {
    let options = Options { nodes: Some(nodes), ..Options::default() };
    campaigns::run(state, options, seed..seed + 1).unwrap();
}

#[test]
fn operator_keeps_the_last_voter() {
    // These seeds have no upgrade, add a learner and remove a node: see `simulate::scenario`.
    let is_ordinary = |seed: &u64| ![6, 10].contains(&(seed % 11));
    for seed in (125..250).filter(is_ordinary).filter(|seed| seed & 2 == 2 && seed % 7 == 3) {
        run_seed(State::InMemory, 1, seed);
    }
}

#[test]
fn operator_gives_backup_to_awaited_member() {
    run_seed(State::InMemory, 3, 179_842_186_312_410);
}

/// All voters are rolled back unnoticed, and later again, to snapshots of their separate history.
#[test]
fn snapshot_of_separate_history_stays_separate() {
    campaigns::run(State::OnDisk, Options::default(), 2_834..2_835).unwrap();
}
