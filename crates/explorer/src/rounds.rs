//! Iterative deepening: the sequence of searches behind one verdict.
//!
//! Many bugs need a pending fsync, or several timeouts, such as those of two candidates. But each
//! multiplies the state space, and no fixed budget suits both small and large models. So the budgets
//! that the user has not set grow from one *round* to the next.
//!
//! 1. The first round has the user's state limit, and is the result even if it is incomplete. It has
//!    one timeout, and slow disks if a node can crash.
//! 2. The next round has slow disks. Each further one allows one more timeout, while the budget
//!    keeps a timer from firing.
//! 3. A later round replaces the result only if it is complete or finds a violation.
//! 4. The limits count states and not time, so the result is deterministic.

use std::cell::Cell;
use std::rc::Rc;

use crate::budget::BudgetTable;
use crate::moves::{Moves, Timers};
use crate::rules::Rules;
use crate::search::Search;
use crate::steps::{Setup, Steps};
use crate::{Budgets, Clients, Counts, Explorable, ExploreError, Explored, StopReason};

/// The timeouts of the last round. This suffices for a protocol that counts ticks, and does not
/// overflow an exponential backoff.
const WAKES_MAX: u8 = 16;

/// The number of states of all rounds together, unless the first alone has more.
const STATES_MAX: usize = 100_000;

pub(crate) struct Rounds<'a, P: Explorable, C> {
    pub(crate) setup: Rc<Setup<P>>,
    pub(crate) clients: C,
    pub(crate) budgets: Budgets,
    /// Whether the user has set the number of timeouts, and the speed of the disks.
    pub(crate) has_fixed_wakes: bool,
    pub(crate) has_fixed_disks: bool,
    pub(crate) rules: Rules<P, C>,
    pub(crate) should_continue: &'a mut dyn FnMut(&Counts) -> bool,
    /// Whether a property has inspected the in-flight messages, which disables the reductions.
    pub(crate) is_exact: bool,
}

impl<P: Explorable, C: Clients<P>> Rounds<'_, P, C> {
    pub(crate) fn run(mut self, states_max: usize) -> Result<Explored<P>, ExploreError> {
        if !self.has_fixed_disks {
            self.budgets.has_slow_disks = self.budgets.crashes > 0;
        }
        let mut explored = self.search(states_max)?;

        // Without a record, the speed of the disks makes no difference.
        if !self.has_fixed_disks && !explored.has_record {
            self.budgets.has_slow_disks = true;
            explored.budgets.has_slow_disks = true;
        }

        let mut states_left = STATES_MAX.min(states_max);
        while explored.stop_reason == StopReason::Complete && self.deepen(explored.timers) {
            states_left = states_left.saturating_sub(explored.counts.states);
            if states_left == 0 {
                break;
            }

            let deeper = self.search(states_left)?;
            match deeper.stop_reason {
                StopReason::Complete | StopReason::Violation => explored = deeper,
                StopReason::StatesMax | StopReason::Stopped => break,
            }
        }
        Ok(explored)
    }

    /// Raises the budgets for the next round. Returns `false` if there is none.
    fn deepen(&mut self, timers: Timers) -> bool {
        let budgets = &mut self.budgets;
        if !self.has_fixed_disks && !budgets.has_slow_disks {
            budgets.has_slow_disks = true;
            return true;
        }
        if !self.has_fixed_wakes && timers == Timers::BeyondBudget && budgets.wakes < WAKES_MAX {
            budgets.wakes += 1;
            return true;
        }
        false
    }

    /// Runs one round. It restarts without the state-space reductions if a property inspects the
    /// in-flight messages.
    fn search(&mut self, states_max: usize) -> Result<Explored<P>, ExploreError> {
        loop {
            self.rules.reset();
            let moves = Moves {
                steps: Steps::new(Rc::clone(&self.setup), self.budgets.has_slow_disks),
                network: self.budgets.network,
                budgets: BudgetTable::new(),
                remaining: self.budgets.remaining(),
                is_exact: self.is_exact,
                needs_losses: self.rules.at_rest().is_some(),
                messages_inspected: Cell::new(false),
                hit_time_budget: false,
                timers: Timers::NeverSet,
            };
            let search = Search {
                moves,
                budgets: &self.budgets,
                are_wakes_requested: self.has_fixed_wakes || self.budgets.timeout_nodes.is_some(),
                rules: &mut self.rules,
                states_max,
                should_continue: self.should_continue,
            };
            if let Some(explored) = search.run(self.clients.clone())? {
                return Ok(explored);
            }
            self.is_exact = true;
        }
    }
}
