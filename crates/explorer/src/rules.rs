//! The properties of a model, and whether each was exercised.

use transport::{NodeId, Process};

use crate::moves::Moves;
use crate::steps::Outcome;
use crate::{Clients, Explorable, View};

type StatePredicate<P, C> = Box<dyn Fn(&View<'_, P, C>) -> bool>;
type EventPredicate<P, C> = Box<dyn Fn(&View<'_, P, C>, NodeId, &<P as Process>::Event) -> bool>;

pub(crate) enum Predicate<P: Explorable, C> {
    Always(StatePredicate<P, C>),
    AtRest(StatePredicate<P, C>),
    Sometimes(StatePredicate<P, C>),
    Event(EventPredicate<P, C>),
}

struct Rule<P: Explorable, C> {
    name: String,
    holds: Predicate<P, C>,
    /// Whether a `sometimes` property was satisfied, or one of events or quiescent states was
    /// checked.
    is_met: bool,
}

pub(crate) struct Rules<P: Explorable, C>(Vec<Rule<P, C>>);

impl<P: Explorable, C> Rules<P, C> {
    pub(crate) const fn new() -> Self {
        Self(Vec::new())
    }

    pub(crate) fn add(&mut self, name: String, holds: Predicate<P, C>) {
        self.0.push(Rule { name, holds, is_met: false });
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The name of the first `at_rest` property.
    pub(crate) fn at_rest(&self) -> Option<&str> {
        let mut rules = self.0.iter();
        let rule = rules.find(|rule| matches!(rule.holds, Predicate::AtRest(_)))?;
        Some(&rule.name)
    }

    /// Resets the coverage for a new search.
    pub(crate) fn reset(&mut self) {
        self.0.iter_mut().for_each(|rule| rule.is_met = false);
    }

    /// The `sometimes` properties that no state satisfied.
    pub(crate) fn unsatisfied(&self) -> Vec<String> {
        self.unmet(|rule| matches!(rule, Predicate::Sometimes(_)))
    }

    /// The `at_rest` properties that were never checked.
    pub(crate) fn unchecked(&self) -> Vec<String> {
        self.unmet(|rule| matches!(rule, Predicate::AtRest(_)))
    }

    /// The `every_event` properties that were never checked.
    pub(crate) fn without_event(&self) -> Vec<String> {
        self.unmet(|rule| matches!(rule, Predicate::Event(_)))
    }

    fn unmet(&self, is_selected: impl Fn(&Predicate<P, C>) -> bool) -> Vec<String> {
        let unmet = self.0.iter().filter(|rule| !rule.is_met && is_selected(&rule.holds));
        unmet.map(|rule| rule.name.clone()).collect()
    }
}

impl<P: Explorable, C: Clients<P>> Rules<P, C> {
    /// The first invariant that a new state violates. Also updates the unsatisfied `sometimes`
    /// properties.
    pub(crate) fn violated_by(&mut self, moves: &Moves<P, C>, state: &[u32]) -> Option<String> {
        let mut locals = state[..moves.nodes()].iter().map(|local| &moves.steps.locals[*local]);
        if moves.steps.has_panic
            && let Some((node, text)) = locals.find_map(|it| Some((it.node, it.panic.as_ref()?)))
        {
            return Some(format!("panic at {node}: {text}"));
        }

        let view = View { moves, state };
        for rule in &mut self.0 {
            match &rule.holds {
                Predicate::Always(holds) if !holds(&view) => return Some(rule.name.clone()),
                Predicate::Sometimes(holds) if !rule.is_met => rule.is_met = holds(&view),
                _ => {}
            }
        }
        None
    }

    pub(crate) fn violated_at_rest(
        &mut self,
        moves: &Moves<P, C>,
        state: &[u32],
    ) -> Option<String> {
        let view = View { moves, state };
        for rule in &mut self.0 {
            if let Predicate::AtRest(holds) = &rule.holds {
                rule.is_met = true;
                if !holds(&view) {
                    return Some(rule.name.clone());
                }
            }
        }
        None
    }

    pub(crate) fn violated_by_events(
        &mut self,
        moves: &Moves<P, C>,
        state: &[u32],
        outcome: Outcome,
    ) -> Option<String> {
        let view = View { moves, state };
        for event in moves.steps.emitted(outcome) {
            let (node, event) = &moves.steps.events[*event];
            for rule in &mut self.0 {
                if let Predicate::Event(holds) = &rule.holds {
                    rule.is_met = true;
                    if !holds(&view, *node, event) {
                        return Some(rule.name.clone());
                    }
                }
            }
        }
        None
    }
}
