//! The checks and notes of a campaign, each with a register that has one defect or peculiarity.
#![cfg(feature = "checker")]

use std::cell::Cell;
use std::time::Duration;

use simulator::{
    Campaign, FaultPlan, Replay, Settings, SimulatorError, Tape, Workload, WorkloadContext,
};
use transport::RequestOutcome::{Done, NotExecuted, Unknown};
use transport::environment::Choose;
use transport::{NodeId, RequestId};

use crate::register::{
    MODEL, Mode, Register, Response, assert_violates, campaign, generate, simulate, simulate_reads,
    test,
};

#[test]
fn stuck_writes_are_a_stall() {
    let stuck = Mode::IgnoresWritesFor(u64::MAX);
    let lenient = test(campaign(&[Mode::StuckAfterRestart], "crash")).may_drop_requests();
    assert_violates(&lenient.simulate(0..20).unwrap(), "stall", "may_block");
    assert_violates(&simulate(&[stuck; 3], "none"), "stall", "unknown at n0, n1, n2.");
    assert_violates(&simulate(&[Mode::RejectsAll, stuck], "none"), "stall", "unknown at n1.");
}

#[test]
fn stall_is_found_if_ids_select_operations() {
    let generate = |id: RequestId, _: &mut dyn Choose| {
        let write = id.0.is_multiple_of(7).then_some(id.0);
        (write, (id, write))
    };
    let campaign = campaign(&[Mode::StuckAfterRestart], "crash");
    let test = campaign.test(&MODEL, generate, |response| Some(response.1)).may_drop_requests();
    assert_violates(&test.simulate(0..20).unwrap(), "stall", "Some(");
}

#[test]
fn slow_or_rejected_operations_are_no_stall() {
    let clusters: [&[Mode]; 4] = [
        &[Mode::IgnoresWritesFor(200)],
        &[Mode::SlowWrites],
        &[Mode::IgnoresAll, Mode::Correct],
        &[Mode::IgnoresAll, Mode::RejectsWrites],
    ];
    for nodes in clusters {
        let report = test(campaign(nodes, "none")).may_drop_requests().simulate(0..20).unwrap();
        assert!(report.failure.is_none(), "{nodes:?}: {report}");
    }
}

#[test]
fn dropped_request_is_a_violation_unless_declared() {
    let drops = [Mode::IgnoresWritesFor(5)];
    assert_violates(&simulate(&drops, "none"), "unanswered", "n0 never responds");
    assert!(simulate(&[Mode::SlowWrites], "none").holds());

    let declared = || test(campaign(&drops, "none")).may_drop_requests();
    assert!(declared().probe_each_node().simulate(0..20).unwrap().holds());
    assert_violates(&declared().require_responses().simulate(0..20).unwrap(), "unanswered", "");
}

#[test]
fn only_declared_operations_may_block() {
    let test = || test(campaign(&[Mode::StuckAfterRestart], "crash"));
    assert!(test().may_block(Option::is_some).simulate(0..20).unwrap().holds());
    assert!(!test().may_block(Option::is_none).simulate(0..20).unwrap().holds());
}

#[test]
fn plain_simulate_is_as_strict_as_a_test() {
    let simulate = |nodes: &[Mode]| {
        simulator::simulate::<Register, _>(nodes, &MODEL, generate, |it| Some(it.1), 0..20).unwrap()
    };
    assert_violates(&simulate(&[Mode::IgnoresWritesFor(5)]), "unanswered", "");
    assert_violates(&simulate(&[Mode::Correct, Mode::IgnoresAll]), "stuck-node", "");
}

#[test]
fn contradictory_responses_are_a_violation() {
    for second in [NotExecuted, Done(u64::MAX)] {
        let report = simulate(&[Mode::RespondsTwice(Some(second))], "none");
        assert_violates(&report, "contradiction", &format!("and then as {second:?}"));
    }
    for second in [None, Some(Unknown)] {
        assert!(simulate(&[Mode::RespondsTwice(second)], "all").holds());
    }
}

#[test]
fn unknown_node_is_noted() {
    let report = simulate(&[Mode::SendsTo(1)], "none");
    assert!(report.holds() && report.notes()[0].contains("n0 to the unknown node n1"), "{report}");
}

#[test]
fn callbacks_see_one_repeated_seed_among_several() {
    let runs = Cell::new(0);
    let count = || runs.set(runs.get() + 1);
    let campaign = || campaign(&[Mode::Correct], "none");
    for campaign in [campaign().after_run(|_, _| count()), campaign().operator(count)] {
        let test = test(campaign);
        for (seeds, expected) in [(5, 6), (1, 1)] {
            assert!(test.simulate(0..seeds).unwrap().holds());
            assert_eq!(runs.take(), expected);
        }
    }
}

#[test]
fn clients_reach_every_node() {
    let mut nodes = [Mode::Correct; 7];
    nodes[6] = Mode::ReadsNonsense;
    assert_violates(&simulate_reads(&nodes, "none"), "linearizability", "seed 0");
}

#[test]
fn silent_followers_do_not_stop_the_load() {
    let campaign = campaign(&[Mode::Correct, Mode::IgnoresAll, Mode::IgnoresAll], "none");
    let report = test(campaign).may_drop_requests().simulate(0..20).unwrap();
    assert!(report.holds() && report.operations > 20 * 40, "{report}");
}

#[test]
fn defaults_include_late_duplicates_and_unordered_resume() {
    let nodes = [Mode::SendsTo(2), Mode::SendsTo(2), Mode::AssumesOrder];
    assert!(simulate_reads(&nodes, "none").holds());
    for faults in ["duplicate", "pause,-slow-step,-triggered,-outage"] {
        assert_violates(&simulate_reads(&nodes, faults), "panic", "an old message");
    }
}

#[test]
fn plan_with_duplicates_has_late_ones() {
    let nodes = [Mode::SendsTo(1), Mode::AssumesOrder];
    let is_found = |list: &str| {
        (0..10).any(|seed| {
            let choices = &mut Tape::seeded_stream(seed, 1);
            let plan = FaultPlan::uniform(choices, list.parse().unwrap(), 4_000_000_000);
            let settings = Settings { plan, ..Settings::new(2) };
            let outcome =
                simulator::run(&settings, &nodes, &mut Reader, &mut (), Tape::seeded(seed));
            outcome.unwrap().violation.is_some()
        })
    };
    assert!(is_found("duplicate") && !is_found("duplicate,-late-duplicate"));
}

/// Sends a read to n0 every 40 ms.
struct Reader;

impl Workload<Register> for Reader {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Register>) {
        cx.set_timer(Duration::from_millis(40), 0);
    }

    fn on_timer(&mut self, _: u64, cx: &mut WorkloadContext<'_, Register>) {
        cx.request(NodeId(0), (RequestId(0), None));
        self.start(cx);
    }

    fn on_event(&mut self, _: NodeId, _: Response, _: &mut WorkloadContext<'_, Register>) {}

    fn is_done(&self) -> bool {
        true
    }
}

#[test]
fn endless_steps_at_one_instant_fail() {
    let report = simulate(&[Mode::Correct, Mode::Wakes(5_000_000)], "none");
    assert_violates(&report, "contract", "n1 took over 4000000 steps at one instant: its timer");

    // With a callback, the campaign does not repeat the seed to check its determinism.
    let once = campaign(&[Mode::Wakes(1_000_000)], "none").after_run(|_, _| {});
    let finite = test(once).simulate(0..1).unwrap();
    assert!(finite.holds(), "{finite}");
}

#[test]
fn plain_run_names_the_spinning_node() {
    let settings = Settings { events_max: 1_000, chaos_ns: 1, ..Settings::new(1) };
    for (mode, cause) in [(Mode::Wakes(2_000), "timer"), (Mode::MessagesItselfForever, "its own")] {
        let outcome =
            simulator::run::<Register, _, _>(&settings, &[mode], &mut (), &mut (), Tape::seeded(0));
        let reason = outcome.unwrap().unknown.unwrap();
        assert!(reason.contains("n0 took") && reason.contains(cause), "{reason}");
    }
}

#[test]
fn invariant_is_checked_after_each_step() {
    let campaign = campaign(&[Mode::Correct], "none").always("the value is not 7", |cluster| {
        cluster.process(NodeId(0)).is_some_and(|register| register.value != 7)
    });
    assert_violates(&test(campaign).simulate(0..20).unwrap(), "the value is not 7", "step of n0");
}

#[test]
fn minimized_failure_is_a_regression_test() {
    for (mode, rule) in
        [(Mode::RespondsEarly, "linearizability"), (Mode::StuckAfterRestart, "stall")]
    {
        let nodes = [mode];
        let buggy = test(Campaign::new(&nodes)).may_drop_requests();
        let failure = buggy.simulate(0..20).unwrap().failure.unwrap();
        let replay = buggy.minimize(&failure);
        let json = serde_json::to_string(&replay).unwrap();
        assert_eq!(serde_json::from_str::<Replay>(&json).unwrap(), replay);

        let (report, diagram) = buggy.replay(&replay).unwrap();
        assert_violates(&report, rule, "");
        assert!(report.operations <= 6 && report.faults.iter().count() == 1, "{replay}");
        let verdict = "no invariant was violated";
        assert!(diagram.html().contains(&format!("{rule}: ")) && !diagram.html().contains(verdict));

        let (report, diagram) = test(Campaign::new(&[Mode::Correct])).replay(&replay).unwrap();
        assert!(report.holds() && diagram.html().contains(verdict), "{report}");

        let foreign = test(campaign(&nodes, "none")).replay(&replay);
        assert_eq!(foreign.err(), Some(SimulatorError::ForeignReplay));
    }
}

#[test]
fn replay_without_choices_is_eventually_fair() {
    // The choice zero gives a write, which this node rejects.
    let generate = |id: RequestId, random: &mut dyn Choose| {
        let write = (random.choose(2) == 0).then_some(id.0);
        (write, (id, write))
    };
    let test = campaign(&[Mode::RejectsWrites], "none").test(&MODEL, generate, |it| Some(it.1));
    let replay = "seed=0 faults=none options=0 clients=1 turns=0 choices=".parse().unwrap();
    assert!(test.replay(&replay).unwrap().0.holds());
}
