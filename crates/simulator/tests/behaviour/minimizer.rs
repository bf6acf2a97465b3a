//! `Minimizer`, on synthetic runs whose scenario is a size.

use std::convert::Infallible;

use simulator::{FaultCounts, Minimized, Minimizer, Outcome, Tape, Timeline, Violation};
use transport::environment::Choose;

const SEED: u64 = 3;
const WIDE: u64 = 1 << 40;

/// Minimizes a run that makes one irrelevant choice per unit of its size, and then a decisive one.
fn minimize(rule: &str, fails: impl Fn(u64) -> bool) -> Option<Minimized<u64>> {
    let run = |size: &u64, mut tape: Tape| {
        let violation = fails(decisive_choice(*size, &mut tape)).then(|| Violation::new(rule, ""));
        Ok::<_, Infallible>(outcome(tape, *size, violation))
    };
    let halve = |size: &u64| (*size > 1).then_some(size / 2);
    Minimizer::new(run).reduction(halve).minimize(64, SEED).unwrap()
}

fn outcome(tape: Tape, events: u64, violation: Option<Violation>) -> Outcome {
    Outcome {
        choices: tape.into_choices(),
        events,
        messages: 0,
        virtual_ns: 0,
        faults: FaultCounts::default(),
        silent_faults: Vec::new(),
        hash: 0,
        violation,
        unknown: None,
        timeline: Timeline::default(),
    }
}

fn decisive_choice(size: u64, tape: &mut Tape) -> u64 {
    (0..size).for_each(|_| _ = tape.choose(10));
    tape.choose(WIDE)
}

#[test]
fn rare_failure_is_reduced_on_its_choices() {
    let needle = decisive_choice(64, &mut Tape::seeded(SEED));
    let minimized = minimize("safety", |choice| choice == needle).unwrap();
    assert_eq!(minimized.scenario, 1);
    assert_eq!(Vec::from_iter(minimized.choices.iter()), [0, needle]);
}

#[test]
fn stall_keeps_its_randomness() {
    let nonzero = |rule| minimize(rule, |_| true).unwrap().choices.nonzero();
    assert_eq!(nonzero("safety"), 0);
    assert!(nonzero("progress") > 0);
}

#[test]
fn passing_run_is_not_minimized() {
    assert!(minimize("safety", |_| false).is_none());
}

#[test]
fn shrinking_one_kind_shifts_no_other() {
    // Each fault makes a further choice, so zeroing one moves the last choice on a flat tape.
    let last_choice = |tape: &mut Tape| {
        for _ in 0..200 {
            if tape.choose(2) == 1 {
                tape.choose(7);
            }
        }
        tape.choose(WIDE)
    };
    let mut failing = Tape::seeded(SEED);
    let needle = last_choice(&mut failing);

    let shrunk = simulator::shrink(failing.choices(), 5, |mut tape| {
        (last_choice(&mut tape) == needle).then(|| outcome(tape, 1, None))
    });
    assert_eq!(shrunk.unwrap().choices_after, 1);
}
