//! Iterative deepening: the sequence of searches behind one verdict.
//!
//! Many bugs need a pending fsync, or several timeouts, such as those of two candidates. But each
//! multiplies the state space, and no fixed budget suits both small and large models. So the budgets
//! that the user has not set grow from one *round* to the next.
//!
//! 1. The first round has the user's state limit, and is the result even if it is incomplete. It has
//!    one timeout, and slow disks if a node can crash.
//! 2. The next round has slow disks. Each further one allows more timeouts, while the budget keeps
//!    a timer from firing.
//! 3. If those rounds run out of states and no node can crash, they continue with fast disks.
//! 4. If they still run out, each node in turn gets all timeouts. That reaches the end of a long
//!    timeout that is counted in ticks, because the ticks of the nodes no longer interleave.
//! 5. A later round replaces the result only if it finds a violation, or if it is complete and
//!    includes every trace of the result.
//! 6. The limits count states and not time, so the result is deterministic.

use std::cell::Cell;
use std::rc::Rc;

use crate::budget::BudgetTable;
use crate::moves::{Moves, Timers};
use crate::rules::Rules;
use crate::search::Search;
use crate::steps::{Setup, Steps};
use crate::{Budgets, Clients, Counts, Explorable, ExploreError, Explored, StopReason};

/// The number of states of a series of rounds, including the first round.
const STATES_MAX: usize = 100_000;

pub(crate) struct Rounds<'a, P: Explorable, C> {
    pub(crate) setup: Rc<Setup<P>>,
    pub(crate) clients: C,
    /// Whether the user has set the number of timeouts, and the speed of the disks.
    pub(crate) has_fixed_wakes: bool,
    pub(crate) has_fixed_disks: bool,
    pub(crate) rules: Rules<P, C>,
    pub(crate) should_continue: &'a mut dyn FnMut(&Counts) -> bool,
    /// Whether a property has inspected the in-flight messages, which disables the reductions.
    pub(crate) is_exact: bool,
    /// Whether a node had a record in any round.
    pub(crate) has_record: bool,
}

impl<P: Explorable, C: Clients<P>> Rounds<'_, P, C> {
    pub(crate) fn run(
        mut self,
        mut first: Budgets,
        states_max: usize,
    ) -> Result<Explored<P>, ExploreError> {
        let has_optional_fsync = !self.has_fixed_disks && first.crashes == 0;
        first.has_slow_disks &= !has_optional_fsync;
        let mut result = self.search(&first, states_max)?;

        // Without a record, the speed of the disks makes no difference.
        result.budgets.has_slow_disks |= has_optional_fsync && !self.has_record;
        let allowance = STATES_MAX.min(states_max).saturating_sub(result.counts.states);
        if result.stop_reason != StopReason::Complete || allowance == 0 {
            return Ok(result);
        }

        // Slow disks get half of the states, because the rounds may have to continue without them.
        let mut end = if has_optional_fsync && self.has_record {
            let next = Budgets { has_slow_disks: true, ..first.clone() };
            self.deepen(&mut result, Some(next), allowance / 2)?
        } else {
            let next = self.with_more_wakes(&result);
            self.deepen(&mut result, next, allowance)?
        };

        if end == StopReason::StatesMax && has_optional_fsync && self.has_record {
            let next = self.with_more_wakes(&result);
            let next = next.map(|budgets| Budgets { has_slow_disks: false, ..budgets });
            end = self.deepen(&mut result, next, allowance)?;
        }

        if end == StopReason::StatesMax && self.with_more_wakes(&result).is_some() {
            return Ok(self.find_violation_at_one_timer(&first, allowance / 2)?.unwrap_or(result));
        }
        Ok(result)
    }

    /// Runs a series of rounds, from the budgets `next` on. Returns why the series ended.
    fn deepen(
        &mut self,
        result: &mut Explored<P>,
        mut next: Option<Budgets>,
        mut states_left: usize,
    ) -> Result<StopReason, ExploreError> {
        while let Some(budgets) = next {
            let round = self.search(&budgets, states_left)?;
            match round.stop_reason {
                StopReason::Complete => {}
                StopReason::Violation => {
                    *result = round;
                    return Ok(StopReason::Violation);
                }
                StopReason::StatesMax | StopReason::Stopped => return Ok(round.stop_reason),
            }

            states_left = states_left.saturating_sub(round.counts.states);
            next = self.with_more_wakes(&round);
            if budgets.has_slow_disks || !result.budgets.has_slow_disks {
                *result = round;
            }
        }
        Ok(StopReason::Complete)
    }

    /// The budgets after this round, if more timeouts can add a trace. They grow by half, because
    /// each round repeats the work of the last.
    fn with_more_wakes(&self, round: &Explored<P>) -> Option<Budgets> {
        let before = round.budgets.wakes;
        let wakes = before.saturating_add((before / 2).max(1));
        (!self.has_fixed_wakes && round.timers == Timers::BeyondBudget && wakes > before)
            .then(|| Budgets { wakes, ..round.budgets.clone() })
    }

    /// Gives each node in turn all timeouts, and an equal share of the states.
    fn find_violation_at_one_timer(
        &mut self,
        first: &Budgets,
        states_max: usize,
    ) -> Result<Option<Explored<P>>, ExploreError> {
        let mut nodes = self.setup.ids.clone();
        nodes.retain(|node| first.can_wake(*node));
        for &node in &nodes {
            let budgets =
                Budgets { wakes: u8::MAX, timeout_nodes: Some(vec![node]), ..first.clone() };
            let round = self.search(&budgets, states_max / nodes.len())?;
            match round.stop_reason {
                StopReason::Violation => return Ok(Some(round)),
                StopReason::Stopped => break,
                StopReason::Complete | StopReason::StatesMax => {}
            }
        }
        Ok(None)
    }

    /// Runs one round. It restarts without the state-space reductions if a property inspects the
    /// in-flight messages.
    fn search(
        &mut self,
        budgets: &Budgets,
        states_max: usize,
    ) -> Result<Explored<P>, ExploreError> {
        loop {
            self.rules.reset();
            let moves = Moves {
                steps: Steps::new(Rc::clone(&self.setup), budgets.has_slow_disks),
                network: budgets.network,
                budgets: BudgetTable::new(),
                remaining: budgets.remaining(),
                can_wake: self.setup.ids.iter().map(|id| budgets.can_wake(*id)).collect(),
                is_exact: self.is_exact,
                needs_losses: self.rules.at_rest().is_some(),
                messages_inspected: Cell::new(false),
                hit_time_budget: false,
                timers: Timers::NeverSet,
            };
            let search = Search {
                moves,
                budgets,
                are_wakes_requested: self.has_fixed_wakes || budgets.timeout_nodes.is_some(),
                rules: &mut self.rules,
                states_max,
                should_continue: self.should_continue,
            };
            if let Some(explored) = search.run(self.clients.clone())? {
                self.has_record |= explored.has_record;
                return Ok(explored);
            }
            self.is_exact = true;
        }
    }
}
