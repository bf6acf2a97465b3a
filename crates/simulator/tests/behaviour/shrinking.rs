//! Shrinking makes failing runs small, and preserves the violation.

use crate::common::{Bug, SECOND, count};
use simulator::{FaultPlan, FaultSet, Outcome, Settings, Shrunk, Tape, shrink};

fn settings(seed: u64) -> Settings {
    let mut plan_tape = Tape::seeded_stream(seed, 1);
    Settings {
        plan: FaultPlan::uniform(&mut plan_tape, FaultSet::all(), 4 * SECOND),
        chaos_ns: 4 * SECOND,
        ..Settings::new(3)
    }
}

/// Finds a run that fails after more than 200 steps.
fn failing(bug: Bug, from_seed: u64) -> (Settings, Outcome) {
    (from_seed..)
        .map(|seed| {
            let settings = settings(seed);
            let outcome = count(&settings, bug, 200, Tape::seeded(seed));
            (settings, outcome)
        })
        .find(|(_, outcome)| outcome.violation.is_some() && outcome.events > 200)
        .expect("some seed exposes the bug")
}

fn shrunk(settings: &Settings, bug: Bug, failed: &Outcome) -> Shrunk {
    let rule = failed.violation.as_ref().map(|violation| violation.rule.clone());
    let attempt = |tape| {
        let outcome = count(settings, bug, 200, tape);
        let same = outcome.violation.as_ref().map(|violation| &violation.rule) == rule.as_ref();
        same.then_some(outcome)
    };
    shrink(&failed.choices, 2_000, attempt).expect("the failure reproduces")
}

#[test]
fn durability_violation_shrinks_by_90_percent() {
    for from_seed in [0, 100, 200] {
        let (settings, failed) = failing(Bug::RespondsEarly, from_seed);
        let shrunk = shrunk(&settings, Bug::RespondsEarly, &failed);

        assert!(shrunk.runs <= 2_000);
        assert_eq!(
            shrunk.outcome.violation.as_ref().map(|violation| violation.rule.as_str()),
            Some("durability")
        );
        assert!(
            shrunk.choices_after * 10 <= shrunk.choices_before,
            "{} of {} choices",
            shrunk.choices_after,
            shrunk.choices_before
        );
        assert!(
            shrunk.events_after * 10 <= shrunk.events_before,
            "{} of {} steps",
            shrunk.events_after,
            shrunk.events_before
        );

        // The shrunk choices replay to the same failure.
        let again = count(&settings, Bug::RespondsEarly, 200, Tape::replay(shrunk.choices.clone()));
        assert_eq!(again.hash, shrunk.outcome.hash);
    }
}

// A run of many messages: nearly all of its choices are delays, which this failure does not need.
#[test]
fn long_run_shrinks_within_60_attempts() {
    let seeds = 0..;
    let (settings, failed) = seeds
        .map(|seed| {
            let settings = Settings { nodes: 7, ..settings(seed) };
            let outcome = count(&settings, Bug::RespondsEarly, 200, Tape::seeded(seed));
            (settings, outcome)
        })
        .find(|(_, outcome)| outcome.violation.is_some() && outcome.choices.nonzero() > 5_000)
        .expect("some seed exposes the bug late in the run");

    let mut runs = 0;
    let shrunk = shrink(&failed.choices, 60, |tape| {
        runs += 1;
        let outcome = count(&settings, Bug::RespondsEarly, 200, tape);
        let rule = outcome.violation.as_ref().map(|violation| violation.rule.as_str());
        (rule == Some("durability")).then_some(outcome)
    });

    let shrunk = shrunk.expect("the failure reproduces");
    assert!(
        shrunk.choices_after * 10 <= shrunk.choices_before,
        "{} of {} choices after {runs} runs",
        shrunk.choices_after,
        shrunk.choices_before
    );
}

#[test]
fn shrunk_timeline_includes_requests_and_responses() {
    let (settings, failed) = failing(Bug::RespondsEarly, 0);
    let timeline = shrunk(&settings, Bug::RespondsEarly, &failed).outcome.timeline.to_string();
    for part in [" receives request 1", " emits Added", " crashes", "violation of durability"] {
        assert!(timeline.contains(part), "{part}: {timeline}");
    }
    assert!(!timeline.contains(" sends to "));
}

#[test]
fn recovery_violation_shrinks_to_five_choices() {
    let (settings, failed) = failing(Bug::RejectsOwnLog, 0);
    let shrunk = shrunk(&settings, Bug::RejectsOwnLog, &failed);
    assert!(shrunk.choices_after <= 5, "{}", shrunk.choices_after);
}

#[test]
fn passing_tape_is_not_shrunk() {
    let outcome = count(&Settings::new(2), Bug::None, 10, Tape::seeded(1));
    assert_eq!(shrink(&outcome.choices, 100, |_| None), None);
}

#[test]
fn shrink_respects_run_limit() {
    let (settings, failed) = failing(Bug::RespondsEarly, 0);
    let mut runs = 0;
    let shrunk = shrink(&failed.choices, 17, |tape| {
        runs += 1;
        let outcome = count(&settings, Bug::RespondsEarly, 200, tape);
        outcome.violation.is_some().then_some(outcome)
    });
    assert_eq!(runs, 17);
    assert_eq!(shrunk.map(|shrunk| shrunk.runs), Some(17));
}
