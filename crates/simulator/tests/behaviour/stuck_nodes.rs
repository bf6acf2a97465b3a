//! The probes of each node after healing.
#![cfg(feature = "checker")]

use std::cell::RefCell;
use std::collections::BTreeSet;

use simulator::Specification;
use transport::environment::Choose;
use transport::{RequestId, RequestOutcome};

use crate::register::{MODEL, Mode, Response, assert_violates, campaign, simulate, test};

const STUCK: [Mode; 3] = [Mode::Correct, Mode::RejectsAll, Mode::TimesOutWritesFor(u64::MAX)];

#[test]
fn stuck_node_is_found_and_minimized() {
    assert_violates(
        &simulate(&[Mode::IgnoresAll, Mode::Correct], "none"),
        "stuck-node",
        "n0 neither",
    );

    let test = test(campaign(&STUCK, "crash,pause"));
    let failure = test.simulate(0..1).unwrap().failure.unwrap();
    let (report, _) = test.replay(&test.minimize(&failure)).unwrap();
    assert_violates(&report, "stuck-node", "n2 neither executes nor rejects Some(");
    assert!(report.operations <= 2 && report.faults.iter().count() == 0, "{report}");
}

#[test]
fn slow_or_rejecting_node_is_not_stuck() {
    let clusters: [&[Mode]; 3] = [
        &[Mode::SlowWrites],
        &[Mode::Correct, Mode::RejectsAll],
        &[Mode::Correct, Mode::TimesOutWritesFor(60), Mode::TimesOutWritesFor(120)],
    ];
    for nodes in clusters {
        let report = simulate(nodes, "none");
        assert!(report.holds(), "{nodes:?}: {report}");
    }
}

#[test]
fn blocking_operations_are_not_probed() {
    let test = || test(campaign(&STUCK, "none"));
    assert!(test().may_block(Option::is_some).simulate(0..5).unwrap().holds());
    assert!(test().may_block(|_| true).simulate(0..5).unwrap().holds());
    assert!(!test().may_block(Option::is_none).simulate(0..5).unwrap().holds());
}

#[test]
fn node_gets_at_most_eight_kinds() {
    let model = Specification::new((), |(), _: &char| ());
    let generate = |id: RequestId, random: &mut dyn Choose| {
        (char::from(b'a' + random.choose(26) as u8), (id, None))
    };
    let requests = RefCell::new(BTreeSet::new());
    let outcome_of = |Response(id, _)| {
        requests.borrow_mut().insert(id);
        Some(RequestOutcome::Done(()))
    };

    // With a callback, the campaign does not repeat its only seed.
    let test =
        campaign(&[Mode::Correct], "none").after_run(|_, _| {}).test(&model, generate, outcome_of);
    let report = test.simulate(0..1).unwrap();
    assert_eq!(requests.borrow().len() as u64, report.operations + 8);
}

#[test]
fn probes_repeat_no_random_identifier() {
    let generate = |id: RequestId, random: &mut dyn Choose| {
        let write = Some(1 + random.choose(1 << 40));
        (write, (id, write))
    };
    let written = RefCell::new(BTreeSet::new());
    let outcome_of = |Response(_, outcome)| {
        if let RequestOutcome::Done(value) = outcome {
            assert!(written.borrow_mut().insert(value), "{value} is written twice");
        }
        Some(outcome)
    };

    let campaign = campaign(&[Mode::Correct; 3], "none").after_run(|_, _| {});
    assert!(campaign.test(&MODEL, generate, outcome_of).simulate(0..1).unwrap().holds());
}

#[test]
fn nodes_that_may_drop_requests_are_not_probed() {
    let test = || test(campaign(&STUCK, "none")).may_drop_requests();
    assert!(test().require_responses().simulate(0..5).unwrap().holds());
    assert_violates(&test().probe_each_node().simulate(0..5).unwrap(), "stuck-node", "n2");
}

#[test]
fn trace_reaches_stuck_node_behind_slow_one() {
    let nodes = [Mode::Correct, Mode::TimesOutWritesFor(10), Mode::IgnoresAll];
    let test = test(campaign(&nodes, "none"));
    let replay = "seed=0 faults=none options=0 clients=1 turns=0 choices=".parse().unwrap();
    let (report, diagram) = test.replay(&replay).unwrap();
    assert_violates(&report, "stuck-node", "n2 neither");
    assert!(diagram.outline().contains("n2         request"), "{}", diagram.outline());
}
