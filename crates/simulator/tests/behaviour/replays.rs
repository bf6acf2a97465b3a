//! The evidence in the report and the diagram of a replay.
#![cfg(feature = "checker")]

use std::cell::Cell;

use simulator::diagram::space_time::SpaceTime;
use simulator::{Campaign, Replay, SimulationReport};

use crate::register::{Mode, assert_doubts, assert_violates, campaign, simulate, test};

fn minimized(mode: Mode, faults: &str) -> (SimulationReport, SpaceTime) {
    let nodes = [mode];
    let test = test(campaign(&nodes, faults));
    test.replay(&test.minimize(&test.simulate(0..20).unwrap().failure.unwrap())).unwrap()
}

/// The failing run of a report, without minimization.
fn whole_run(report: &SimulationReport, faults: &str) -> Replay {
    let failure = report.failure.as_ref().unwrap();
    let scenario = format!("seed={} faults={faults} options=255 clients=3 turns=999", failure.seed);
    format!("{scenario} choices={}", failure.outcome.choices).parse().unwrap()
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let rest = parts.iter().try_fold(text, |rest, part| Some(rest.split_once(part)?.1));
    assert!(rest.is_some(), "{parts:?} are not in:\n{text}");
}

#[test]
fn records_are_drawn_with_their_fate() {
    let (_, diagram) = minimized(Mode::RespondsEarly, "torn");
    assert_in_order(
        &diagram.text(),
        &["writes record 1: ", "Done", "crashes", "has lost record 1: "],
    );

    let (_, diagram) = minimized(Mode::RejectsButWrites, "none");
    assert_in_order(&diagram.text(), &["writes record 1: ", "has synced record 1", "NotExecuted"]);
}

#[test]
fn only_the_effective_rejection_is_listed() {
    let operations = simulate(&[Mode::RejectsButWrites], "none").failure.unwrap().operations;
    let [read, write] = &operations[..] else { panic!("{operations:?}") };
    let (value, _) = read.split_once("None -> ").unwrap().1.split_once(',').unwrap();
    assert!(write.contains(&format!("Some({value}) -> rejected")), "{operations:?}");

    let other = simulate(&[Mode::RejectsAll, Mode::ReadsNonsense], "none").to_string();
    assert!(other.contains("linearizability") && !other.contains("rejected"), "{other}");
}

#[test]
fn duplicate_and_overtaken_messages_are_marked() {
    // Each message is its time of sending. The last node fails the run after its end.
    let nodes = [Mode::SendsTo(1), Mode::ReadsNonsense];
    let test = test(campaign(&nodes, "duplicate,reorder"));
    let mut duplicates = 0;
    let mut overtaken = 0;
    for seed in 0..8 {
        let replay = whole_run(&test.simulate(seed..seed + 1).unwrap(), "duplicate,reorder");
        let text = test.replay(&replay).unwrap().1.text();

        let mut seen = Vec::new();
        for (_, label) in text.lines().filter_map(|line| line.split_once("n0 -> n1")) {
            let message: u64 = label.split_whitespace().next().unwrap().parse().unwrap();
            let is_overtaken = !seen.contains(&message) && seen.iter().any(|it| *it > message);
            assert_eq!(label.contains("(overtaken, sent at"), is_overtaken, "{label}");
            overtaken += usize::from(is_overtaken);
            assert_eq!(label.contains("(duplicate, sent at"), seen.contains(&message), "{label}");
            duplicates += usize::from(seen.contains(&message));
            seen.push(message);
        }
    }
    assert!(duplicates > 0 && overtaken > 0);
}

#[test]
fn liveness_failure_shows_faults_and_cut() {
    let (report, diagram) = minimized(Mode::StuckAfterRestart, "crash");
    assert_in_order(
        &report.to_string(),
        &["stuck-node", "last success: client 0", "faults: crash 1"],
    );

    let outline = diagram.outline();
    assert_in_order(&outline, &["is new", "n0 crashes", "is recovered", "Done", "trace is cut"]);
    assert!(outline.ends_with("omitted\n") && !outline.contains("holds"), "{outline}");
}

#[test]
fn messages_do_not_displace_faults() {
    let report = simulate(&[Mode::StuckAfterRestart], "crash");
    let busy = test(campaign(&[Mode::StuckAndBusy(300)], "crash"));
    let (replayed, diagram) = busy.replay(&whole_run(&report, "crash")).unwrap();
    assert_violates(&replayed, "stuck-node", "");

    let text = diagram.text();
    let crashes = replayed.faults.get(simulator::Fault::Crash);
    assert_eq!(text.matches("n0 crashes").count() as u64, crashes);
    assert_in_order(&diagram.outline(), &["omitted from here", "shown from here", "trace is cut"]);
    assert!(text.lines().count() < 21_000);
}

#[test]
fn nondeterministic_replay_is_unknown() {
    let replay = "seed=0 faults=none options=0 clients=1 turns=9 choices=".parse().unwrap();
    let (report, _) = test(campaign(&[Mode::SendsInHashOrder], "none")).replay(&replay).unwrap();
    assert_doubts(&report, "nondeterminism");
}

#[test]
fn failure_that_never_repeats_is_unknown() {
    let runs = Cell::new(0);
    let open = |_, restarts| {
        runs.set(runs.get() + u32::from(restarts == 0));
        if runs.get() == 1 { Mode::ReadsNonsense } else { Mode::Correct }
    };
    let test = test(Campaign::open(1, open));
    let replay = test.minimize(&test.simulate(0..1).unwrap().failure.unwrap());

    let runs_before = runs.get();
    assert_doubts(&test.replay(&replay).unwrap().0, "nondeterminism");
    assert_eq!(runs.get(), runs_before + 1, "`open` sees a passing run once");
}
