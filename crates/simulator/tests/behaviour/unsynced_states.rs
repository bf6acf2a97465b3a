//! The comparison of replicas that apply an entry before its fsync.
#![cfg(feature = "checker")]

use simulator::{Campaign, SimulationReport, Specification};
use transport::RequestOutcome;

use crate::register::{Mode, Operation, Register, assert_violates, campaign, generate};

fn comparing<'a>(nodes: &'a [Mode], faults: &str) -> Campaign<'a, Register, u64> {
    campaign(nodes, faults).compare_replicas(|register| register.value)
}

/// Accepts every history, so that only the comparison can fail.
fn simulate(campaign: Campaign<'_, Register, u64>) -> SimulationReport {
    let model = Specification::new((), |(), _: &Operation| ());
    campaign.test(&model, generate, |_| Some(RequestOutcome::Done(()))).simulate(0..20).unwrap()
}

#[test]
fn state_that_a_crash_undoes_is_ignored() {
    for mode in [Mode::Correct, Mode::SignalsEarly] {
        let report = simulate(comparing(&[mode], "torn,crash,slow-disk"));
        assert!(report.holds(), "{mode:?}: {report}");
    }

    let strict = comparing(&[Mode::Correct], "torn").compare_unsynced_states();
    assert_violates(&simulate(strict), "divergence", "(restart");
}

#[test]
fn state_that_a_client_saw_is_compared() {
    for mode in [Mode::RespondsEarly, Mode::RespondsBeforePersisting] {
        assert_violates(&simulate(comparing(&[mode], "torn")), "divergence", "(restart");
    }
}

#[test]
fn durable_state_is_compared_at_once() {
    let report = simulate(comparing(&[Mode::Correct; 2], "none"));
    assert_violates(&report, "divergence", "after entry 1");
    assert!(report.operations < 20, "{}", report.operations);
}
