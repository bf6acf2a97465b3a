//! Campaigns that have not tested what was asked, and so have no verdict.
#![cfg(feature = "checker")]

use std::cell::Cell;

use simulator::{Campaign, Fault, FaultSet, SimulationReport, Specification, Trial};
use transport::RequestId;
use transport::environment::Choose;

use crate::register::{MODEL, Mode, assert_doubts, assert_violates, campaign, simulate, test};

#[test]
fn rejected_kind_of_operation_is_unknown() {
    assert_doubts(&simulate(&[Mode::RejectsWrites], "all"), "operations like Some(");

    let declared = test(campaign(&[Mode::RejectsWrites], "all")).may_block(Option::is_some);
    assert!(declared.simulate(0..20).unwrap().holds());
}

#[test]
fn late_success_of_a_kind_counts() {
    let runs = Cell::new(0);
    let open = |_, _| {
        runs.set(runs.get() + 1);
        if runs.get() == 30 { Mode::Correct } else { Mode::RejectsWrites }
    };
    let trial = Trial { faults: FaultSet::none(), ..Trial::default() };
    let report = test(Campaign::open(1, open).trial(trial)).simulate(0..30).unwrap();
    assert!(report.holds(), "{report}");
}

#[test]
fn rare_kind_need_not_succeed() {
    let generate = |id: RequestId, random: &mut dyn Choose| {
        let write = (random.choose(500) == 1).then_some(id.0);
        (write, (id, write))
    };
    let test = campaign(&[Mode::RejectsWrites], "none").test(&MODEL, generate, |it| Some(it.1));
    assert!(test.simulate(0..20).unwrap().holds());
}

#[test]
fn rejected_payload_is_no_kind() {
    #[derive(Clone, Debug, Eq, Hash, PartialEq)]
    enum Input {
        Get,
        Put(Option<&'static str>),
    }

    // The node rejects only `Put(Some("b"))`.
    let generate = |id: RequestId, random: &mut dyn Choose| match random.choose(4) {
        0 => (Input::Get, (id, None)),
        1 => (Input::Put(None), (id, None)),
        2 => (Input::Put(Some("a")), (id, None)),
        _ => (Input::Put(Some("b")), (id, Some(0))),
    };
    let model = Specification::new((), |(), _: &Input| 0);
    let test = campaign(&[Mode::RejectsWrites], "none").test(&model, generate, |it| Some(it.1));
    assert!(test.simulate(0..20).unwrap().holds());
}

#[test]
fn named_fault_must_occur() {
    assert_doubts(&simulate(&[Mode::Correct], "crash,lost-disk"), "never injected: lost-disk");
    assert_doubts(&simulate(&[Mode::Correct], "all,bandwidth"), "never injected: bandwidth");
    assert!(simulate(&[Mode::Correct], "crash,slow-step,triggered,outage").holds());
}

#[test]
fn removing_a_fault_names_no_other() {
    let mut trial = Trial::default();
    trial.faults.remove(Fault::Duplicate);

    // A single node has no links, so it cannot lose a message.
    let report = test(Campaign::new(&[Mode::Correct]).trial(trial)).simulate(0..20).unwrap();
    assert!(report.holds() && report.notes()[0].contains("never injected: loss"), "{report}");
}

#[test]
fn merged_report_has_only_the_remaining_doubts() {
    let mut total = SimulationReport::default();
    total.merge(&simulate(&[Mode::RejectsWrites], "torn"));
    assert_eq!(total.doubts().len(), 2, "{total}");

    total.merge(&simulate(&[Mode::Correct], "torn"));
    assert!(total.holds(), "{total}");
}

#[test]
fn nondeterminism_is_unknown_or_noted_with_a_failure() {
    let nodes = [Mode::SendsInHashOrder];
    assert_doubts(&simulate(&nodes, "none"), "`HashSet`");
    let with_callback = campaign(&nodes, "none").after_run(|_, _| {});
    assert_doubts(&test(with_callback).simulate(0..2).unwrap(), "two different runs");

    let failed = simulate(&[Mode::SendsInHashOrder, Mode::ReadsNonsense], "none");
    assert_violates(&failed, "linearizability", "nondeterminism");
    assert_eq!(simulate(&[Mode::ReadsNonsense], "none").notes(), [""; 0]);
}
