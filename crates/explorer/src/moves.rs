//! The transition relation: the enabled transitions of a global state, and their successors.
//!
//! A state is a list of interned IDs: each node's state, the clients, the remaining budgets, and
//! the in-flight messages. A transition changes one node, the messages and the clients.
//!
//! On an unordered network, two reductions apply. A message that its receiver would ignore stays in
//! flight, because this removes no behaviour, and a lost message is modelled as delayed forever.
//! Both are disabled if a property inspects the messages.

use std::cell::Cell;

use crate::budget::{BudgetTable, Cost, Remaining};
use crate::choices::Draw;
use crate::network::Network;
use crate::steps::{Outcome, StepInput, Steps};
use crate::{Clients, Explorable, ExploreError};

/// An action. `at` is the index of an in-flight message, and `node_index` that of a node.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Action {
    Request { offer: usize },
    Deliver { at: usize },
    Sync { node_index: usize },
    Wake { node_index: usize },
    Lose { at: usize },
    Repeat { at: usize },
    Crash { node_index: usize, lost: u32 },
}

/// A transition: an action with one of its outcomes, or `None` for a lost message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Transition {
    pub(crate) action: Action,
    pub(crate) outcome: Option<Outcome>,
}

impl Transition {
    /// Whether the transition must happen eventually, unlike a fault, a timeout or a pause.
    pub(crate) fn is_progress(&self) -> bool {
        matches!(self.action, Action::Request { .. } | Action::Deliver { .. } | Action::Sync { .. })
            && !self.outcome.is_some_and(|outcome| outcome.is_late)
    }

    /// Whether the transition is a fault: a lost or duplicated message, or a crash.
    pub(crate) const fn is_fault(&self) -> bool {
        matches!(self.action, Action::Lose { .. } | Action::Repeat { .. } | Action::Crash { .. })
    }
}

/// The timers that a search has seen, at the nodes that may time out.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Timers {
    NeverSet,
    /// Every timer could fire.
    WithinBudget,
    /// In some state, only the budget kept a timer from firing.
    BeyondBudget,
}

/// An initial state, with the first step of each node.
pub(crate) struct Initial {
    pub(crate) state: Vec<u32>,
    pub(crate) outcomes: Vec<Outcome>,
}

/// The transition relation of a model.
pub(crate) struct Moves<P: Explorable, C> {
    pub(crate) steps: Steps<P, C>,
    pub(crate) network: Network,
    pub(crate) budgets: BudgetTable,
    /// The initial budgets.
    pub(crate) remaining: Remaining,
    /// Which nodes may time out.
    pub(crate) can_wake: Vec<bool>,
    /// Whether the reductions for ignored and lost messages are disabled.
    pub(crate) is_exact: bool,
    /// Whether a lost message can violate a property.
    pub(crate) needs_losses: bool,
    /// Whether a property has inspected the in-flight messages.
    pub(crate) messages_inspected: Cell<bool>,
    /// Whether the last call of `list` omitted a timeout or pause only because of its budget.
    pub(crate) hit_time_budget: bool,
    pub(crate) timers: Timers,
}

impl<P: Explorable, C: Clients<P>> Moves<P, C> {
    pub(crate) fn nodes(&self) -> usize {
        self.steps.setup.ids.len()
    }

    pub(crate) fn clients(&self, state: &[u32]) -> u32 {
        state[self.nodes()]
    }

    pub(crate) fn in_flight<'a>(&self, state: &'a [u32]) -> &'a [u32] {
        &state[self.nodes() + 2..]
    }

    /// The initial states. There are several if a process makes a choice when it starts.
    pub(crate) fn initial_states(&mut self, clients: C) -> Result<Vec<Initial>, ExploreError> {
        /// The maximum number of initial states.
        const STATES_MAX: usize = 4096;

        // Every combination of the first steps of the nodes so far.
        let mut starts: Vec<Vec<Outcome>> = vec![Vec::new()];
        for node_index in 0..self.nodes() {
            let mut ids = self.steps.start(node_index)?;
            if ids.len() * starts.len() > STATES_MAX {
                self.steps
                    .untried
                    .insert((node_index, Draw { site: None, choices: ids.len() as u64 }));
                ids.end = ids.start + 1;
            }
            for before in std::mem::take(&mut starts) {
                let outcomes = ids.clone().map(|id| self.steps.outcomes[id as usize]);
                starts.extend(outcomes.map(|outcome| [&before[..], &[outcome]].concat()));
            }
        }

        let clients = self.steps.clients.intern(clients);
        let remaining = self.budgets.intern(self.remaining);
        let initial = starts.into_iter().map(|outcomes| {
            let mut state = Vec::from_iter(outcomes.iter().map(|outcome| outcome.local));
            state.extend([clients, remaining]);
            outcomes.iter().for_each(|outcome| self.apply(&mut state, *outcome));
            Initial { state, outcomes }
        });
        Ok(initial.collect())
    }

    /// Lists the enabled transitions of a state.
    pub(crate) fn list(
        &mut self,
        state: &[u32],
        transitions: &mut Vec<Transition>,
    ) -> Result<(), ExploreError> {
        transitions.clear();
        self.hit_time_budget = false;
        let remaining = self.budgets.remaining(state[self.nodes() + 1]);
        self.list_messages(state, remaining, transitions)?;

        for node_index in 0..self.nodes() {
            let local = &self.steps.locals[state[node_index]];
            let (unsynced, has_timer) = (local.unsynced() as u32, local.has_timer());
            if unsynced > 0 {
                self.add(state, remaining, Action::Sync { node_index }, transitions)?;
            }
            let can_wake = remaining.has(Cost::Wake) && self.can_wake[node_index];
            if has_timer && can_wake {
                self.add(state, remaining, Action::Wake { node_index }, transitions)?;
            }
            self.hit_time_budget |= has_timer && !can_wake;
            if has_timer && self.can_wake[node_index] {
                let timers = if can_wake { Timers::WithinBudget } else { Timers::BeyondBudget };
                self.timers = self.timers.max(timers);
            }
            if remaining.has(Cost::Crash) && self.steps.setup.can_crash[node_index] {
                for lost in 0..=unsynced {
                    self.add(state, remaining, Action::Crash { node_index, lost }, transitions)?;
                }
            }
        }

        let clients = self.clients(state);
        for offer in 0..self.steps.offers(clients).len() {
            // A request to an unknown node is never delivered.
            if self.steps.offers(clients)[offer].0 != u16::MAX {
                self.add(state, remaining, Action::Request { offer }, transitions)?;
            }
        }
        Ok(())
    }

    fn list_messages(
        &mut self,
        state: &[u32],
        remaining: Remaining,
        transitions: &mut Vec<Transition>,
    ) -> Result<(), ExploreError> {
        let in_flight = self.in_flight(state);
        for at in 0..in_flight.len() {
            // Equal messages lead to equal states, and a FIFO link delivers its oldest message.
            let is_next = match (at.checked_sub(1).map(|before| in_flight[before]), self.network) {
                (Some(before), Network::Fifo) => self.link(before) != self.link(in_flight[at]),
                (Some(before), _) => before != in_flight[at],
                (None, _) => true,
            };
            if !is_next {
                continue;
            }

            self.add(state, remaining, Action::Deliver { at }, transitions)?;
            let is_unordered = self.network == Network::Unordered;
            let can_matter = !is_unordered || self.is_exact || self.needs_losses;
            if self.network != Network::Everlasting && remaining.has(Cost::Loss) && can_matter {
                transitions.push(Transition { action: Action::Lose { at }, outcome: None });
            }
            if is_unordered && remaining.has(Cost::Repeat) {
                self.add(state, remaining, Action::Repeat { at }, transitions)?;
            }
        }
        Ok(())
    }

    /// Adds one transition for each outcome of the action.
    fn add(
        &mut self,
        state: &[u32],
        remaining: Remaining,
        action: Action,
        transitions: &mut Vec<Transition>,
    ) -> Result<(), ExploreError> {
        let Some((node_index, input)) = self.input(state, action) else {
            return Ok(());
        };

        let can_stay = self.network == Network::Unordered
            && !self.is_exact
            && matches!(action, Action::Deliver { .. });
        for id in self.steps.outcomes_of(node_index, state[node_index], input)? {
            let outcome = self.steps.outcomes[id as usize];
            if outcome.is_late && !remaining.has(Cost::Pause) {
                self.hit_time_budget = true;
            } else if !(can_stay && outcome.local == state[node_index] && outcome.is_silent()) {
                transitions.push(Transition { action, outcome: Some(outcome) });
            }
        }
        Ok(())
    }

    /// The node and input of an action; `None` for a lost message.
    fn input(&mut self, state: &[u32], action: Action) -> Option<(usize, StepInput)> {
        match action {
            Action::Request { offer } => {
                let clients = self.clients(state);
                let (node_index, request) = self.steps.offers(clients)[offer];
                Some((usize::from(node_index), StepInput::Request(request)))
            }
            Action::Deliver { at } | Action::Repeat { at } => {
                let message = self.in_flight(state)[at];
                Some((usize::from(self.link(message).1), StepInput::Message(message)))
            }
            Action::Sync { node_index } => Some((node_index, StepInput::Sync)),
            Action::Wake { node_index } => Some((node_index, StepInput::Wake)),
            Action::Crash { node_index, lost } => Some((node_index, StepInput::Reboot(lost))),
            Action::Lose { .. } => None,
        }
    }

    /// Writes the successor state into `after`.
    pub(crate) fn successor(
        &mut self,
        state: &[u32],
        transition: Transition,
        after: &mut Vec<u32>,
    ) {
        let nodes = self.nodes();
        after.clear();
        after.extend_from_slice(state);

        let cost = match transition.action {
            Action::Request { offer } => {
                after[nodes] = self.steps.after_request(state[nodes], offer);
                None
            }
            Action::Deliver { .. } | Action::Sync { .. } => None,
            Action::Lose { .. } => Some(Cost::Loss),
            Action::Repeat { .. } => Some(Cost::Repeat),
            Action::Wake { .. } => Some(Cost::Wake),
            Action::Crash { .. } => Some(Cost::Crash),
        };
        if let Action::Deliver { at } | Action::Lose { at } = transition.action
            && self.network != Network::Everlasting
        {
            after.remove(nodes + 2 + at);
        }
        if let Some(cost) = cost {
            after[nodes + 1] = self.budgets.spend(after[nodes + 1], cost);
        }

        let Some(outcome) = transition.outcome else {
            return;
        };
        if outcome.is_late {
            after[nodes + 1] = self.budgets.spend(after[nodes + 1], Cost::Pause);
        }
        self.apply(after, outcome);
    }

    /// Applies a step to its node, the clients and the network.
    fn apply(&mut self, state: &mut Vec<u32>, outcome: Outcome) {
        let clients = self.nodes();
        state[usize::from(outcome.node_index)] = outcome.local;
        state[clients] = self.steps.after_events(state[clients], outcome);
        for message in self.steps.sent(outcome) {
            self.send(state, *message);
        }
    }

    /// Whether a transition changed only the budgets, and so adds no behaviour.
    pub(crate) fn is_idle(&self, state: &[u32], after: &[u32]) -> bool {
        let budgets = self.nodes() + 1;
        state.len() == after.len()
            && state[..budgets] == after[..budgets]
            && state[budgets + 1..] == after[budgets + 1..]
    }

    /// Adds an in-flight message. The messages are kept in a canonical order, so that equal states
    /// have equal representations: by ID, or for FIFO links by link and then by send order.
    fn send(&self, state: &mut Vec<u32>, message: u32) {
        let start = self.nodes() + 2;
        let in_flight = &state[start..];
        let at = match self.network {
            Network::Fifo => {
                in_flight.partition_point(|other| self.link(*other) <= self.link(message))
            }
            Network::Unordered | Network::Everlasting => {
                in_flight.partition_point(|other| *other < message)
            }
        };
        if self.network != Network::Everlasting || in_flight.get(at) != Some(&message) {
            state.insert(start + at, message);
        }
    }

    fn link(&self, message: u32) -> (u16, u16) {
        self.steps.links[message as usize]
    }
}
