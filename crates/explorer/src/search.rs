//! Breadth-first search of the state space, so that the first counterexample is a shortest one.
//!
//! 1. Each reachable state is visited once, and checked against every property.
//! 2. The order is deterministic: two searches of one model give the same result.
//! 3. The search ends at a violation, at the state limit, or on the caller's request. Only a
//!    complete search shows that a property holds.
//! 4. If a property inspects the in-flight messages, the search restarts without the state-space
//!    reductions for ignored and lost messages (see `moves.rs`).

use crate::explored::{Counts, Ended, Explored, Untried, Violation};
use crate::livelock::find_livelock;
use crate::moves::{Moves, Turn};
use crate::rules::Rules;
use crate::trace::{extend_to_cycle, start, way};
use crate::visited::Visited;
use crate::{Clients, Explorable, ExploreError, Network};

pub(crate) struct Search<'a, P: Explorable, C> {
    pub(crate) moves: Moves<P, C>,
    pub(crate) rules: &'a mut Rules<P, C>,
    pub(crate) states_max: usize,
    pub(crate) goes_on: &'a mut dyn FnMut(&Counts) -> bool,
}

/// A violation by a state, or by the transition `last` from it.
struct Failure {
    rule: String,
    place: usize,
    last: Option<Turn>,
}

impl<P: Explorable, C: Clients<P>> Search<'_, P, C> {
    /// Returns `None` if the search must restart without the reductions for ignored and lost
    /// messages.
    pub(crate) fn run(mut self, clients: C) -> Result<Option<Explored<P>>, ExploreError> {
        let (mut seen, mut counts) = (Visited::new(), Counts::default());
        let (mut ended, mut broken) = (Ended::Complete, None);
        for state in self.moves.first(clients)? {
            let place = seen.len();
            if seen.insert(&state, place) && broken.is_none() {
                let rule = self.rules.broken_by(&self.moves, &state);
                broken = rule.map(|rule| Failure { rule, place, last: None });
            }
        }
        if broken.is_none() {
            (ended, broken) = self.visit(&mut seen, &mut counts)?;
        }
        counts.states = seen.len();
        if self.has_to_begin_again() {
            return Ok(None);
        }
        let (violation, shown) = self.explain(&seen, &counts, broken, &mut ended)?;
        let longest = match &violation {
            Some(_) => Vec::new(),
            None => way(&mut self.moves, &seen, shown, None)?,
        };
        // A state of the last level is checked for quiescence only when it is expanded.
        let is_asked_late = ended != Ended::Complete && self.rules.at_rest().is_some();
        let steps_held = match &violation {
            Some(violation) => (violation.way.len() as u32).saturating_sub(1),
            None => counts.depth.saturating_sub(u32::from(is_asked_late)),
        };
        let untried = self.moves.steps.untried.iter();
        let ids = &self.moves.steps.setup.ids;
        Ok(Some(Explored {
            counts,
            is_complete: ended == Ended::Complete,
            ended,
            steps_held,
            violation,
            start: start(&self.moves, &seen, shown),
            longest,
            never: self.rules.never(),
            unasked: self.rules.unasked(),
            untried: untried
                .map(|&(place, choices)| Untried { node: ids[place], choices })
                .collect(),
        }))
    }

    /// Builds the counterexample, and returns its last explored state. Without a violation, returns
    /// the last state found.
    fn explain(
        &mut self,
        seen: &Visited,
        counts: &Counts,
        broken: Option<Failure>,
        ended: &mut Ended,
    ) -> Result<(Option<Violation<P>>, usize), ExploreError> {
        let last = seen.len().saturating_sub(1);
        let moves = &mut self.moves;
        if let Some(Failure { rule, place, last }) = broken {
            let way = way(moves, seen, place, last)?;
            *ended = Ended::Violation;
            return Ok((Some(Violation { rule, way, repeats_from: None }), place));
        }
        let Some(rule) = self.rules.at_rest().filter(|_| *ended == Ended::Complete) else {
            return Ok((None, last));
        };
        match find_livelock(moves, seen, &mut || (self.goes_on)(counts))? {
            Ok(None) => Ok((None, last)),
            Ok(Some(place)) => {
                let mut way = way(moves, seen, place, None)?;
                let repeats_from = extend_to_cycle(moves, seen.state(place), &mut way)?;
                *ended = Ended::Violation;
                Ok((Some(Violation { rule: rule.to_owned(), way, repeats_from }), place))
            }
            Err(()) => {
                *ended = Ended::Stopped;
                Ok((None, last))
            }
        }
    }

    fn has_to_begin_again(&self) -> bool {
        self.moves.is_read.get() && !self.moves.is_exact && self.moves.network == Network::Unordered
    }

    fn visit(
        &mut self,
        seen: &mut Visited,
        counts: &mut Counts,
    ) -> Result<(Ended, Option<Failure>), ExploreError> {
        let (mut state, mut turns, mut after) = (Vec::new(), Vec::new(), Vec::new());
        let (mut place, mut level_end) = (0, seen.len());
        while place < seen.len() && !self.has_to_begin_again() {
            if place == level_end {
                (counts.depth, level_end) = (counts.depth + 1, seen.len());
            }
            if place % 4096 == 0 {
                counts.states = seen.len();
                if !(self.goes_on)(counts) {
                    return Ok((Ended::Stopped, None));
                }
            }
            state.clear();
            state.extend_from_slice(seen.state(place));
            self.moves.list(&state, &mut turns)?;
            let mut is_at_rest = true;
            for turn in &turns {
                self.moves.make(&state, *turn, &mut after);
                let by_events = |it| self.rules.broken_by_events(&self.moves, &after, it);
                let mut rule = turn.outcome.and_then(by_events);
                if rule.is_none() && self.moves.is_idle(&state, &after) {
                    continue;
                }
                is_at_rest &= !turn.is_progress();
                counts.steps += 1;
                if seen.len() >= self.states_max || !seen.has_room(after.len()) {
                    // Another new state would be one too many.
                    if !seen.contains(&after) {
                        return Ok((Ended::StatesMax, None));
                    }
                } else if seen.insert(&after, place) && rule.is_none() {
                    rule = self.rules.broken_by(&self.moves, &after);
                }
                if let Some(rule) = rule {
                    return Ok((
                        Ended::Violation,
                        Some(Failure { rule, place, last: Some(*turn) }),
                    ));
                }
            }
            if is_at_rest {
                counts.at_rest += 1;
                if let Some(rule) = self.rules.broken_at_rest(&self.moves, &state) {
                    return Ok((Ended::Violation, Some(Failure { rule, place, last: None })));
                }
            }
            place += 1;
        }
        Ok((Ended::Complete, None))
    }
}
