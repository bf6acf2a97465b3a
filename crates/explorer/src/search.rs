//! Breadth-first search of the state space, so that the first counterexample is a shortest one.
//!
//! 1. Each reachable state is visited once, and checked against every property.
//! 2. The order is deterministic: two searches of one model give the same result.
//! 3. The search ends at a violation, at the state limit, or on the caller's request. Only a
//!    complete search shows that a property holds.
//! 4. If a property inspects the in-flight messages, the search restarts without the state-space
//!    reductions for ignored and lost messages (see `moves.rs`).

use crate::choices::Draw;
use crate::explored::{Counts, Explored, Gap, StopReason, Untried, Violation};
use crate::livelock::find_livelock;
use crate::moves::{Initial, Moves, Timers, Transition};
use crate::rules::Rules;
use crate::trace::{extend_to_cycle, start, trace_to};
use crate::visited::Visited;
use crate::{Budgets, Clients, Explorable, ExploreError, Network};

pub(crate) struct Search<'a, P: Explorable, C> {
    pub(crate) moves: Moves<P, C>,
    pub(crate) budgets: &'a Budgets,
    /// Whether the user has configured timeouts. The default applies only if there are timers.
    pub(crate) are_wakes_requested: bool,
    pub(crate) rules: &'a mut Rules<P, C>,
    pub(crate) states_max: usize,
    pub(crate) should_continue: &'a mut dyn FnMut(&Counts) -> bool,
}

/// A property violation in the state at `index`, or in its outgoing transition `last`.
struct Failure {
    rule: String,
    index: usize,
    last: Option<Transition>,
}

impl<P: Explorable, C: Clients<P>> Search<'_, P, C> {
    /// Returns `None` if the search must restart without the reductions for ignored and lost
    /// messages.
    pub(crate) fn run(mut self, clients: C) -> Result<Option<Explored<P>>, ExploreError> {
        let (mut seen, mut counts) = (Visited::new(), Counts::default());
        let (mut stop_reason, mut failure) = (StopReason::Complete, None);
        for Initial { state, outcomes } in self.moves.initial_states(clients)? {
            let index = seen.index_of(&state).unwrap_or(seen.len());
            seen.insert(&state, index);
            if failure.is_none() {
                let by_start = |it| self.rules.violated_by_events(&self.moves, &state, it);
                let rule = outcomes.into_iter().find_map(by_start);
                let rule = rule.or_else(|| self.rules.violated_by(&self.moves, &state));
                failure = rule.map(|rule| Failure { rule, index, last: None });
            }
        }

        if failure.is_none() {
            (stop_reason, failure) = self.visit(&mut seen, &mut counts)?;
        }
        counts.states = seen.len();
        if self.needs_restart() {
            return Ok(None);
        }

        let (violation, last_index) =
            self.counterexample(&seen, &counts, failure, &mut stop_reason)?;
        let longest = match &violation {
            Some(_) => Vec::new(),
            None => trace_to(&mut self.moves, &seen, last_index, None)?,
        };

        // A state of the last level is checked for quiescence only when it is expanded.
        let is_last_level_unchecked =
            stop_reason != StopReason::Complete && self.rules.at_rest().is_some();
        let steps_held = match &violation {
            Some(violation) => (violation.way.len() as u32).saturating_sub(1),
            None => counts.depth.saturating_sub(u32::from(is_last_level_unchecked)),
        };

        let untried = self.moves.steps.untried().into_iter();
        let ids = &self.moves.steps.setup.ids;
        Ok(Some(Explored {
            counts,
            budgets: self.budgets.clone(),
            stop_reason,
            steps_held,
            violation,
            start: start(&self.moves, &seen, last_index),
            longest,
            never: self.rules.unsatisfied(),
            unchecked: self.rules.unchecked(),
            gaps: self.gaps(stop_reason),
            timers: self.moves.timers,
            has_record: self.moves.steps.has_record,
            misaddressed: self.moves.steps.misaddressed,
            untried: untried
                .map(|(index, Draw { site, choices })| Untried { node: ids[index], choices, site })
                .collect(),
        }))
    }

    /// The parts of the model that the search has not exercised.
    fn gaps(&self, stop_reason: StopReason) -> Vec<Gap> {
        let mut gaps = Vec::from_iter(self.rules.without_event().into_iter().map(Gap::NoEvent));
        gaps.extend(self.rules.is_empty().then_some(Gap::NoProperty));
        gaps.extend(self.moves.steps.unknown_target.map(Gap::UnknownTarget));

        // Only a complete search shows that a fault had no occasion.
        if stop_reason == StopReason::Complete {
            let needs_timer = self.are_wakes_requested && self.budgets.wakes > 0;
            if needs_timer && self.moves.timers == Timers::NeverSet {
                gaps.push(Gap::NoTimer);
            }
            let needs_message = self.budgets.losses > 0 || self.budgets.repeats > 0;
            if needs_message && self.moves.steps.links.is_empty() {
                gaps.push(Gap::NoMessage);
            }
        }
        gaps
    }

    /// Builds the counterexample, and returns its last explored state. Without a violation, returns
    /// the last state found.
    fn counterexample(
        &mut self,
        seen: &Visited,
        counts: &Counts,
        failure: Option<Failure>,
        stop_reason: &mut StopReason,
    ) -> Result<(Option<Violation<P>>, usize), ExploreError> {
        let last = seen.len().saturating_sub(1);
        let moves = &mut self.moves;
        if let Some(Failure { rule, index, last }) = failure {
            let way = trace_to(moves, seen, index, last)?;
            *stop_reason = StopReason::Violation;
            return Ok((Some(Violation { rule, way, repeats_from: None }), index));
        }

        let Some(rule) = self.rules.at_rest().filter(|_| *stop_reason == StopReason::Complete)
        else {
            return Ok((None, last));
        };
        match find_livelock(moves, seen, &mut || (self.should_continue)(counts))? {
            Ok(None) => Ok((None, last)),
            Ok(Some(index)) => {
                let mut way = trace_to(moves, seen, index, None)?;
                let repeats_from = extend_to_cycle(moves, seen.state(index), &mut way)?;
                *stop_reason = StopReason::Violation;
                Ok((Some(Violation { rule: rule.to_owned(), way, repeats_from }), index))
            }
            Err(()) => {
                *stop_reason = StopReason::Stopped;
                Ok((None, last))
            }
        }
    }

    fn needs_restart(&self) -> bool {
        self.moves.messages_inspected.get()
            && !self.moves.is_exact
            && self.moves.network == Network::Unordered
    }

    fn visit(
        &mut self,
        seen: &mut Visited,
        counts: &mut Counts,
    ) -> Result<(StopReason, Option<Failure>), ExploreError> {
        let (mut state, mut transitions, mut after) = (Vec::new(), Vec::new(), Vec::new());
        let (mut index, mut level_end) = (0, seen.len());
        while index < seen.len() && !self.needs_restart() {
            if index == level_end {
                (counts.depth, level_end) = (counts.depth + 1, seen.len());
            }
            if index % 4096 == 0 {
                counts.states = seen.len();
                if !(self.should_continue)(counts) {
                    return Ok((StopReason::Stopped, None));
                }
            }

            state.clear();
            state.extend_from_slice(seen.state(index));
            self.moves.list(&state, &mut transitions)?;
            let mut is_at_rest = true;
            for transition in &transitions {
                self.moves.successor(&state, *transition, &mut after);
                let by_events = |it| self.rules.violated_by_events(&self.moves, &after, it);
                let mut rule = transition.outcome.and_then(by_events);
                if rule.is_none() && self.moves.is_idle(&state, &after) {
                    continue;
                }

                is_at_rest &= !transition.is_progress();
                counts.steps += 1;
                if seen.len() >= self.states_max || !seen.has_room(after.len()) {
                    // The visited set is full, so a new state ends the search.
                    if !seen.contains(&after) {
                        return Ok((StopReason::StatesMax, None));
                    }
                } else if seen.insert(&after, index) && rule.is_none() {
                    rule = self.rules.violated_by(&self.moves, &after);
                }
                if let Some(rule) = rule {
                    return Ok((
                        StopReason::Violation,
                        Some(Failure { rule, index, last: Some(*transition) }),
                    ));
                }
            }

            if is_at_rest {
                counts.at_rest += 1;
                if let Some(rule) = self.rules.violated_at_rest(&self.moves, &state) {
                    return Ok((StopReason::Violation, Some(Failure { rule, index, last: None })));
                }
            }
            index += 1;
        }
        Ok((StopReason::Complete, None))
    }
}
