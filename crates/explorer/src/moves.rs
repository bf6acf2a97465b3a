//! The transition relation: the enabled transitions of a global state, and their successors.
//!
//! A state is a list of interned IDs: each node's state, the clients, the remaining budgets, and
//! the in-flight messages. A transition changes one node, the messages and the clients.
//!
//! On an unordered network, two reductions apply. A message that its receiver would ignore stays in
//! flight, because this removes no behaviour, and a lost message is modelled as delayed forever.
//! Both are disabled if a property inspects the messages.

use std::cell::Cell;

use crate::budget::{Budgets, Cost, Left};
use crate::network::Network;
use crate::steps::{Outcome, StepInput, Steps};
use crate::{Clients, Explorable, ExploreError};

/// An action. `at` is the index of an in-flight message, and `place` the index of a node.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Move {
    Ask { offer: usize },
    Deliver { at: usize },
    Sync { place: usize },
    Wake { place: usize },
    Lose { at: usize },
    Repeat { at: usize },
    Crash { place: usize, lost: u32 },
}

/// A transition: an action with one of its outcomes, or `None` for a lost message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Turn {
    pub(crate) next: Move,
    pub(crate) outcome: Option<Outcome>,
}

impl Turn {
    /// Whether it must happen eventually, unlike a fault, a timeout or a pause.
    pub(crate) fn is_progress(&self) -> bool {
        matches!(self.next, Move::Ask { .. } | Move::Deliver { .. } | Move::Sync { .. })
            && !self.outcome.is_some_and(|outcome| outcome.is_late)
    }

    /// Whether it is a fault: a lost or duplicated message, or a crash.
    pub(crate) const fn is_fault(&self) -> bool {
        matches!(self.next, Move::Lose { .. } | Move::Repeat { .. } | Move::Crash { .. })
    }
}

/// The transition relation of a model.
pub(crate) struct Moves<P: Explorable, C> {
    pub(crate) steps: Steps<P, C>,
    pub(crate) network: Network,
    pub(crate) budgets: Budgets,
    /// The budgets at the beginning.
    pub(crate) left: Left,
    /// Whether the reductions for ignored and lost messages are disabled.
    pub(crate) is_exact: bool,
    /// Whether a lost message can violate a property.
    pub(crate) needs_losses: bool,
    /// Whether a property has inspected the in-flight messages.
    pub(crate) is_read: Cell<bool>,
    /// Whether the last call of `list` omitted a timeout or pause only because of its budget.
    pub(crate) lacks_time: bool,
}

impl<P: Explorable, C: Clients<P>> Moves<P, C> {
    pub(crate) fn nodes(&self) -> usize {
        self.steps.setup.ids.len()
    }

    pub(crate) fn clients(&self, state: &[u32]) -> u32 {
        state[self.nodes()]
    }

    pub(crate) fn wire<'a>(&self, state: &'a [u32]) -> &'a [u32] {
        &state[self.nodes() + 2..]
    }

    /// The initial states. There are several if a process makes a choice when it starts.
    pub(crate) fn first(&mut self, clients: C) -> Result<Vec<Vec<u32>>, ExploreError> {
        /// The maximum number of initial states.
        const STATES_MAX: usize = 4096;
        let clients = self.steps.clients.number(clients);
        // Nodes, clients, and what is sent.
        let mut starts = vec![(Vec::new(), clients, Vec::new())];
        for place in 0..self.nodes() {
            let mut outcomes = self.steps.start(place)?;
            if outcomes.len() * starts.len() > STATES_MAX {
                self.steps.untried.insert((place, outcomes.len() as u64));
                outcomes.end = outcomes.start + 1;
            }
            let before = std::mem::take(&mut starts);
            for (locals, clients, sent) in before {
                for number in outcomes.clone() {
                    let outcome = self.steps.outcomes[number as usize];
                    let (mut locals, mut sent): (Vec<u32>, Vec<u32>) =
                        (locals.clone(), sent.clone());
                    locals.push(outcome.local);
                    sent.extend_from_slice(self.steps.sent(outcome));
                    starts.push((locals, self.steps.after_events(clients, outcome), sent));
                }
            }
        }
        let left = self.budgets.number(self.left);
        let states = starts.into_iter().map(|(mut state, clients, sent)| {
            state.extend([clients, left]);
            sent.into_iter().for_each(|message| self.send(&mut state, message));
            state
        });
        Ok(states.collect())
    }

    /// Lists the enabled transitions of a state.
    pub(crate) fn list(
        &mut self,
        state: &[u32],
        turns: &mut Vec<Turn>,
    ) -> Result<(), ExploreError> {
        turns.clear();
        self.lacks_time = false;
        let left = self.budgets.left(state[self.nodes() + 1]);
        self.list_messages(state, left, turns)?;
        for place in 0..self.nodes() {
            let local = &self.steps.locals[state[place]];
            let (unsynced, has_timer) = (local.unsynced() as u32, local.has_timer());
            if unsynced > 0 {
                self.add(state, left, Move::Sync { place }, turns)?;
            }
            let can_wake = left.has(Cost::Wake) && self.steps.setup.can_wake[place];
            if has_timer && can_wake {
                self.add(state, left, Move::Wake { place }, turns)?;
            }
            self.lacks_time |= has_timer && !can_wake;
            if left.has(Cost::Crash) && self.steps.setup.can_crash[place] {
                for lost in 0..=unsynced {
                    self.add(state, left, Move::Crash { place, lost }, turns)?;
                }
            }
        }
        let clients = self.clients(state);
        for offer in 0..self.steps.offers(clients).len() {
            // A request to an unknown node is never delivered.
            if self.steps.offers(clients)[offer].0 != u16::MAX {
                self.add(state, left, Move::Ask { offer }, turns)?;
            }
        }
        Ok(())
    }

    fn list_messages(
        &mut self,
        state: &[u32],
        left: Left,
        turns: &mut Vec<Turn>,
    ) -> Result<(), ExploreError> {
        let wire = self.wire(state);
        for at in 0..wire.len() {
            // Equal messages lead to equal states, and a FIFO link delivers its oldest message.
            let is_next = match (at.checked_sub(1).map(|before| wire[before]), self.network) {
                (Some(before), Network::Fifo) => self.link(before) != self.link(wire[at]),
                (Some(before), _) => before != wire[at],
                (None, _) => true,
            };
            if !is_next {
                continue;
            }
            self.add(state, left, Move::Deliver { at }, turns)?;
            let is_unordered = self.network == Network::Unordered;
            let can_matter = !is_unordered || self.is_exact || self.needs_losses;
            if self.network != Network::Everlasting && left.has(Cost::Loss) && can_matter {
                turns.push(Turn { next: Move::Lose { at }, outcome: None });
            }
            if is_unordered && left.has(Cost::Repeat) {
                self.add(state, left, Move::Repeat { at }, turns)?;
            }
        }
        Ok(())
    }

    /// Adds this move once for each of its outcomes.
    fn add(
        &mut self,
        state: &[u32],
        left: Left,
        next: Move,
        turns: &mut Vec<Turn>,
    ) -> Result<(), ExploreError> {
        let Some((place, cue)) = self.cue(state, next) else {
            return Ok(());
        };
        let can_stay = self.network == Network::Unordered
            && !self.is_exact
            && matches!(next, Move::Deliver { .. });
        for number in self.steps.take(place, state[place], cue)? {
            let outcome = self.steps.outcomes[number as usize];
            if outcome.is_late && !left.has(Cost::Pause) {
                self.lacks_time = true;
            } else if !(can_stay && outcome.local == state[place] && outcome.is_silent()) {
                turns.push(Turn { next, outcome: Some(outcome) });
            }
        }
        Ok(())
    }

    /// The node and input of an action; `None` for a lost message.
    fn cue(&mut self, state: &[u32], next: Move) -> Option<(usize, StepInput)> {
        match next {
            Move::Ask { offer } => {
                let clients = self.clients(state);
                let (place, request) = self.steps.offers(clients)[offer];
                Some((usize::from(place), StepInput::Request(request)))
            }
            Move::Deliver { at } | Move::Repeat { at } => {
                let message = self.wire(state)[at];
                Some((usize::from(self.link(message).1), StepInput::Message(message)))
            }
            Move::Sync { place } => Some((place, StepInput::Sync)),
            Move::Wake { place } => Some((place, StepInput::Wake)),
            Move::Crash { place, lost } => Some((place, StepInput::Reboot(lost))),
            Move::Lose { .. } => None,
        }
    }

    /// Writes the successor state into `after`.
    pub(crate) fn make(&mut self, state: &[u32], turn: Turn, after: &mut Vec<u32>) {
        let nodes = self.nodes();
        after.clear();
        after.extend_from_slice(state);
        let cost = match turn.next {
            Move::Ask { offer } => {
                after[nodes] = self.steps.asked(state[nodes], offer);
                None
            }
            Move::Deliver { .. } | Move::Sync { .. } => None,
            Move::Lose { .. } => Some(Cost::Loss),
            Move::Repeat { .. } => Some(Cost::Repeat),
            Move::Wake { .. } => Some(Cost::Wake),
            Move::Crash { .. } => Some(Cost::Crash),
        };
        if let Move::Deliver { at } | Move::Lose { at } = turn.next
            && self.network != Network::Everlasting
        {
            after.remove(nodes + 2 + at);
        }
        if let Some(cost) = cost {
            after[nodes + 1] = self.budgets.spend(after[nodes + 1], cost);
        }
        let Some(outcome) = turn.outcome else {
            return;
        };
        if outcome.is_late {
            after[nodes + 1] = self.budgets.spend(after[nodes + 1], Cost::Pause);
        }
        after[usize::from(outcome.place)] = outcome.local;
        after[nodes] = self.steps.after_events(after[nodes], outcome);
        for at in 0..self.steps.sent(outcome).len() {
            let message = self.steps.sent(outcome)[at];
            self.send(after, message);
        }
    }

    /// Whether a transition changed only the budgets, and so adds no behaviour.
    pub(crate) fn is_idle(&self, state: &[u32], after: &[u32]) -> bool {
        let left = self.nodes() + 1;
        state.len() == after.len()
            && state[..left] == after[..left]
            && state[left + 1..] == after[left + 1..]
    }

    /// Adds an in-flight message. The list is canonical, so that equal states are equal lists: it
    /// is sorted by ID, or for FIFO links by link and then by send order.
    fn send(&self, state: &mut Vec<u32>, message: u32) {
        let start = self.nodes() + 2;
        let wire = &state[start..];
        let at = match self.network {
            Network::Fifo => wire.partition_point(|other| self.link(*other) <= self.link(message)),
            Network::Unordered | Network::Everlasting => {
                wire.partition_point(|other| *other < message)
            }
        };
        if self.network != Network::Everlasting || wire.get(at) != Some(&message) {
            state.insert(start + at, message);
        }
    }

    fn link(&self, message: u32) -> (u16, u16) {
        self.steps.links[message as usize]
    }
}
