//! The solver driver: a greedy warm start, then column generation if that is not already optimal.
//!
//! The optimal strategy is the solution of a linear program with one column per quorum. That is too
//! large to write down, so the solver generates the columns:
//!
//! 1. The simplex method solves the program over the quorums found so far, and yields a dual price
//!    for each node.
//! 2. The cheapest quorum under these prices is added. If it does not improve the strategy, no
//!    quorum does.
//! 3. By weak duality, the same prices give a lower bound for every strategy. The bound is
//!    recomputed for each result, and its distance from the strategy's value is the gap of the
//!    `Certificate`.

use core::fmt::Debug;

use crate::error::StrategyError;
use crate::greedy::greedy;
use crate::metric::{Metric, Weights};
use crate::model::Model;
use crate::restricted::{RestrictedMaster, Solution};

impl Model {
    /// Minimises a metric within limits.
    pub(super) fn solve<N: Debug>(
        &self,
        objective: Metric,
        limits: Weights<Option<f64>>,
    ) -> Result<Solution, StrategyError<N>> {
        let is_unconstrained = Metric::ALL.iter().all(|it| limits.get(*it).is_none());
        let models_load = objective == Metric::Load || limits.load.is_some();
        let guessed = self.guessed();
        let costs = Weights::only(objective);

        let mut warm_start = None;
        if models_load {
            // If load is not the objective, the greedy rounds serve only to spread the initial
            // quorums over the nodes.
            let bound = match objective == Metric::Load && is_unconstrained {
                true => self.bound(costs, &guessed)?,
                false => 0.0,
            };
            let found = greedy(self, bound)?;
            if found.is_optimal {
                return Ok(Solution::from_greedy(found, guessed, bound));
            }
            warm_start = Some(found);
        }
        RestrictedMaster::new(self, objective, limits, models_load).run(warm_start)
    }
}
