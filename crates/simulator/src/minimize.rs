//! Test-case minimization: searches for a smaller scenario and tape that violate the same rule.
//!
//! 1. Each reduction is kept if one of a few seeds still fails. Then the seed that fails soonest is
//!    selected, because shrinking a tape rarely removes a whole election.
//! 2. [`shrink`] replaces as many of its choices as possible with zero.
//! 3. Each reduction is tried again on the shrunk choices. This succeeds where a failure is too
//!    rare to be found again by chance. If one is kept, the search continues at 2.
//!
//! Each phase has a budget of steps and not of time, so the result is the same on every machine.

use core::fmt;

use crate::lanes::{Lanes, Log};
use crate::{Choices, Outcome, Tape, Violation, shrink};

const SEEDS_PER_REDUCTION: u64 = 40;
/// The number of seeds among which the shortest failure is selected.
const SEEDS_COMPARED: u64 = 120;
/// The budget of phase 1.
const SEEDING: Budget = Budget { runs: 2_000, steps: 10_000_000 };
/// The budgets of phases 2 and 3, whose steps may check expensive invariants.
const SHRINKING: Budget = Budget { runs: u64::MAX, steps: 2_000_000 };
const REDUCING: Budget = Budget { runs: 1_000, steps: 500_000 };
const SHRINK_RUNS_MAX: usize = 400;
const ROUNDS_MAX: u32 = 4;

type Simulation<'a, S, E> = Box<dyn Fn(&S, Tape) -> Result<Outcome, E> + 'a>;
type Reduction<'a, S> = Box<dyn Fn(&S) -> Option<S> + 'a>;

/// Minimizes a failure of your own workload. `S` is a *scenario*: all that determines a run besides
/// its tape, such as the fault plan and the number of clients. `E` is the error of a run.
///
/// The search has a budget of 13 million steps, which it checks between runs. The
/// [guide](crate::docs::workloads) has an example.
/// A campaign needs none of this: see `Test::minimize`.
#[must_use]
pub struct Minimizer<'a, S, E> {
    run: Simulation<'a, S, E>,
    reductions: Vec<Reduction<'a, S>>,
    make_thorough: fn(&mut S),
    pub(crate) shrink_runs_max: usize,
}

/// The result of [`Minimizer::minimize`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Minimized<S> {
    /// The simplest scenario that was found to fail.
    pub scenario: S,
    /// The choices with which it fails, for [`Tape::replay`].
    pub choices: Choices,
}

impl<'a, S: Clone, E> Minimizer<'a, S, E> {
    /// Creates a minimizer that calls `run` to simulate a scenario on a tape.
    pub fn new(run: impl Fn(&S, Tape) -> Result<Outcome, E> + 'a) -> Self {
        Self {
            run: Box::new(run),
            reductions: Vec::new(),
            make_thorough: |_| {},
            shrink_runs_max: SHRINK_RUNS_MAX,
        }
    }

    /// Adds a reduction, which returns a strictly simpler scenario, or `None` if it does not apply.
    /// Reductions are tried in order, and each is repeated for as long as its result fails.
    pub fn reduction(mut self, reduce: impl Fn(&S) -> Option<S> + 'a) -> Self {
        self.reductions.push(Box::new(reduce));
        self
    }

    /// Turns on a scenario's expensive checks before its choices are shrunk. They may stop the run
    /// at the root cause, under another rule: see
    /// [`Environment::thorough`](crate::Environment::thorough).
    pub fn thorough(mut self, make_thorough: fn(&mut S)) -> Self {
        self.make_thorough = make_thorough;
        self
    }

    /// Minimizes the run of `scenario` on `Tape::seeded(seed)`. Returns `None` if that run does not
    /// fail, or does not fail reproducibly.
    ///
    /// A rule whose name begins with `progress` is a liveness failure. Without randomness, all
    /// timeouts are equal, and even a correct protocol may stall. So such a failure must keep its
    /// text apart from numbers, and is not shrunk if it also occurs when all choices are zero.
    ///
    /// # Errors
    ///
    /// The first error of a run, except while its choices are shrunk.
    pub fn minimize(&self, scenario: S, seed: u64) -> Result<Option<Minimized<S>>, E> {
        let Some(violation) = (self.run)(&scenario, Tape::seeded(seed))?.violation else {
            return Ok(None);
        };
        let (mut scenario, seed) = self.reduce_with_seeds(scenario, seed, &Target(violation))?;

        (self.make_thorough)(&mut scenario);
        let Outcome { choices, violation, .. } = (self.run)(&scenario, Tape::seeded(seed))?;
        let Some(target) = violation.map(Target) else {
            return Ok(None);
        };

        let mut best = Minimized { scenario, choices };
        let mut shrinking = SHRINKING;
        let mut reducing = REDUCING;
        if self.stalls_without_randomness(&best.scenario, &target, &mut reducing)? {
            return Ok(Some(best));
        }
        for _ in 0..ROUNDS_MAX {
            self.shrink_choices(&mut best, &target, &mut shrinking);
            if !self.reduce_with_choices(&mut best, &target, &mut reducing)? {
                break;
            }
        }
        Ok(Some(best))
    }

    /// Phase 1. Returns the simplest scenario, and the seed of its shortest failure.
    fn reduce_with_seeds(
        &self,
        mut best: S,
        mut seed: u64,
        target: &Target,
    ) -> Result<(S, u64), E> {
        let mut budget = SEEDING;
        let mut steps_to_failure = |scenario: &S, seed| {
            let outcome = self.attempt(scenario, Tape::seeded(seed).unrecorded(), &mut budget)?;
            let fails = |it: &Outcome| it.violation.as_ref().is_some_and(|it| target.is_like(it));
            Ok(outcome.filter(fails).map(|outcome| outcome.events))
        };
        let seeds = |first: u64, count| (0..count).map(move |offset| first.wrapping_add(offset));

        for reduce in &self.reductions {
            'reducing: while let Some(simpler) = reduce(&best) {
                for candidate in seeds(seed, SEEDS_PER_REDUCTION) {
                    if steps_to_failure(&simpler, candidate)?.is_some() {
                        best = simpler;
                        seed = candidate;
                        continue 'reducing;
                    }
                }
                break;
            }
        }

        let mut steps_min = u64::MAX;
        for candidate in seeds(seed, SEEDS_COMPARED) {
            if let Some(steps) = steps_to_failure(&best, candidate)?.filter(|it| *it < steps_min) {
                steps_min = steps;
                seed = candidate;
            }
        }
        Ok((best, seed))
    }

    /// Phase 2.
    fn shrink_choices(&self, best: &mut Minimized<S>, target: &Target, budget: &mut Budget) {
        let shrunk = shrink(&best.choices, self.shrink_runs_max, |tape| {
            let outcome = self.attempt(&best.scenario, tape, budget).ok()?;
            outcome.filter(|outcome| target.matches(outcome))
        });
        if let Some(shrunk) = shrunk {
            best.choices = shrunk.choices;
        }
    }

    /// Phase 3. Returns whether any reduction was kept.
    fn reduce_with_choices(
        &self,
        best: &mut Minimized<S>,
        target: &Target,
        budget: &mut Budget,
    ) -> Result<bool, E> {
        let mut is_reduced = false;
        for reduce in &self.reductions {
            while let Some(scenario) = reduce(&best.scenario)
                && let Some(choices) = self.transfer(best, &scenario, target, budget)?
                && !self.stalls_without_randomness(&scenario, target, budget)?
            {
                *best = Minimized { scenario, choices };
                is_reduced = true;
            }
        }
        Ok(is_reduced)
    }

    /// Runs another scenario with the choices of `best`. Returns those that it used, if it fails.
    fn transfer(
        &self,
        best: &Minimized<S>,
        scenario: &S,
        target: &Target,
        budget: &mut Budget,
    ) -> Result<Option<Choices>, E> {
        // A simpler scenario skips some choices. In lanes, that does not shift all the others.
        let log = Log::default();
        let logged = Tape::logged(best.choices.clone(), None, Log::clone(&log));
        self.attempt(&best.scenario, logged, budget)?;
        let in_lanes = Tape::logged(Choices::new(), Some(Lanes::of(&log)), Log::default());

        for tape in [in_lanes, Tape::replay(best.choices.clone())] {
            let outcome = self.attempt(scenario, tape, budget)?;
            if let Some(outcome) = outcome.filter(|outcome| target.matches(outcome)) {
                return Ok(Some(outcome.choices));
            }
        }
        Ok(None)
    }

    /// Whether the failure is a stall that may be caused by zeroed choices alone.
    fn stalls_without_randomness(
        &self,
        scenario: &S,
        target: &Target,
        budget: &mut Budget,
    ) -> Result<bool, E> {
        if !target.is_stall() {
            return Ok(false);
        }
        let outcome = self.attempt(scenario, Tape::replay(Choices::new()), budget)?;
        Ok(outcome.is_none_or(|outcome| target.matches(&outcome)))
    }

    /// Runs a scenario, unless the budget is exhausted.
    fn attempt(&self, scenario: &S, tape: Tape, budget: &mut Budget) -> Result<Option<Outcome>, E> {
        if budget.runs == 0 || budget.steps == 0 {
            return Ok(None);
        }
        let outcome = (self.run)(scenario, tape)?;
        budget.runs -= 1;
        budget.steps = budget.steps.saturating_sub(outcome.events);
        Ok(Some(outcome))
    }
}

struct Budget {
    runs: u64,
    steps: u64,
}

/// The violation that each simpler run must reproduce.
struct Target(Violation);

impl Target {
    fn is_stall(&self) -> bool {
        self.0.rule.starts_with("progress")
    }

    /// Whether the rule is the same. The first words of a panic tell its assertions apart.
    fn is_like(&self, other: &Violation) -> bool {
        fn assertion(violation: &Violation) -> Option<&str> {
            violation.detail.split(|it: char| it.is_numeric() || "\n([{".contains(it)).next()
        }
        other.rule == self.0.rule
            && (other.rule != "panic" || assertion(other) == assertion(&self.0))
    }

    fn matches(&self, outcome: &Outcome) -> bool {
        let symptom = |violation: &Violation| violation.detail.replace(char::is_numeric, "");
        outcome.violation.as_ref().is_some_and(|other| {
            self.is_like(other) && (!self.is_stall() || symptom(other) == symptom(&self.0))
        })
    }
}

impl<S, E> fmt::Debug for Minimizer<'_, S, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reductions = self.reductions.len();
        f.debug_struct("Minimizer").field("reductions", &reductions).finish_non_exhaustive()
    }
}
