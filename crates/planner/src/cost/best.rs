//! The optimal strategy of a candidate that can choose among quorums, with its certificate.
//!
//! Ties are broken by load, then latency, then network load, so comparisons are deterministic.
//!
//! # Round trips
//!
//! 1. An ABD register (Attiya, Bar-Noy and Dolev 1995) first queries a set that is both a read and
//!    a write quorum. Assuming no concurrent write, a read then completes without a write-back. A
//!    write takes a second round trip, to a write quorum.
//! 2. An operation therefore takes `rounds` round trips on average, of which a fraction `1 /
//!    rounds` are queries.
//! 3. Load, network load and latency are additive over round trips. Each is `rounds` times its
//!    value for single round trips at that read fraction, so the same solver applies.
//!
//! # Limits
//!
//! Reported values never exceed a candidate's limits, with one exception: where a limit is the
//! lowest possible value, rounding may exceed it by a relative error of 10^-11.

use quorum::QuorumSystem;
use strategy::{
    Limit, Limits, Metrics, Objective, Program, Question, ReadFractions, Shortfall, Strategy,
    StrategyError,
};
use transport::NodeId;

use crate::outcome::{Cost, Gap, Quorums};
use crate::plan::{Candidate, Kind, Plan, StrategyOptions};

/// Finds the optimal strategy for a quorum system.
pub(super) struct Optimizer<'a> {
    pub(super) plan: &'a Plan,
    pub(super) system: QuorumSystem<NodeId>,
    pub(super) failures: usize,
    pub(super) rounds: Rounds,
}

/// The relative slack allowed in an optimized metric while the next one is optimized.
const SLACK: f64 = 1e-13;

/// The optimal strategy, computed with exact arithmetic where possible.
struct BestStrategy {
    metrics: Metrics,
    strategy: Strategy<NodeId>,
    certificate: Gap,
    load_exact: Option<String>,
}

impl Optimizer<'_> {
    pub(super) fn cost(
        &self,
        options: &StrategyOptions,
        fractions: &ReadFractions,
    ) -> Result<Cost, StrategyError<NodeId>> {
        let rounds = self.rounds.at(fractions.mean());
        let limits = limits_per_round_trip(&options.limits, rounds);
        let parts = self.rounds.fractions(fractions);
        let best = self.best(options.objective, limits, &parts);
        let best = best.map_err(|error| error_per_operation(error, rounds))?;
        let best = self.break_ties(best, options.objective, limits, &parts);

        let named = |quorums: &[(Vec<NodeId>, f64)]| -> Vec<(Vec<String>, f64)> {
            let name = |node: &NodeId| self.plan.name_of(*node);
            let named = quorums.iter();
            named.map(|(nodes, share)| (nodes.iter().map(name).collect(), *share)).collect()
        };
        let chart_fractions = Cost::read_fractions_shown().filter(|_| self.plan.is_pictured);
        Ok(Cost {
            load: rounds * best.metrics.load,
            capacity: self.capacity(&best, fractions),
            network_load: rounds * best.metrics.network_load,
            latency: rounds * best.metrics.latency_ms,
            asking_all: None,
            load_exact: best.load_exact.filter(|_| rounds == 1.0),
            certificate: Gap {
                value: rounds * best.certificate.value,
                bound: rounds * best.certificate.bound,
                gap: rounds * best.certificate.gap,
            },
            strategy: Quorums {
                reads: named(&best.strategy.reads),
                writes: named(&best.strategy.writes),
            },
            load_by_read_fraction: chart_fractions
                .filter_map(|share| self.least_load(share))
                .collect(),
        })
    }

    /// The minimum of a metric without any limits.
    pub(super) fn least(&self, limit: Limit, fractions: &ReadFractions) -> Option<f64> {
        let objective = match limit {
            Limit::Load => Objective::Load,
            Limit::NetworkLoad => Objective::Network,
            Limit::Latency => Objective::Latency,
        };
        let parts = self.rounds.fractions(fractions);
        let best = self.best(objective, Limits::default(), &parts).ok()?;
        Some(self.rounds.at(fractions.mean()) * best.certificate.value)
    }

    /// Breaks ties by optimizing the remaining metrics, without changing those already optimized.
    fn break_ties(
        &self,
        mut best: BestStrategy,
        objective: Objective,
        mut limits: Limits,
        fractions: &ReadFractions,
    ) -> BestStrategy {
        let mut optimized = objective;
        for next in [Objective::Load, Objective::Latency, Objective::Network] {
            if next == objective {
                continue;
            }

            let with_slack = |value: f64| Some(value * (1.0 + SLACK));
            match optimized {
                Objective::Load => limits.load_max = with_slack(best.metrics.load),
                Objective::Latency => limits.latency_ms_max = with_slack(best.metrics.latency_ms),
                Objective::Network => {
                    limits.network_load_max = with_slack(best.metrics.network_load)
                }
            }

            // If this fails, the current strategy is still optimal for the objective.
            let Ok(other) = self.best(next, limits, fractions) else {
                return best;
            };
            let (previous, metrics) = (best.metrics, &mut best.metrics);
            *metrics = other.metrics;
            match objective {
                // With several read fractions, strategies with equal load can differ in capacity.
                Objective::Load if fractions.parts().len() == 1 => {
                    (metrics.load, metrics.capacity) = (previous.load, previous.capacity);
                }
                Objective::Load => metrics.load = previous.load,
                Objective::Latency => metrics.latency_ms = previous.latency_ms,
                Objective::Network => metrics.network_load = previous.network_load,
            }

            if next == Objective::Load {
                best.load_exact = other.load_exact;
            }
            best.strategy = other.strategy;
            optimized = next;
        }
        best
    }

    /// The optimum for a single round trip.
    fn best(
        &self,
        objective: Objective,
        limits: Limits,
        fractions: &ReadFractions,
    ) -> Result<BestStrategy, StrategyError<NodeId>> {
        let question = Question {
            limits,
            failures: self.failures,
            ..Question::new(objective, fractions.clone())
        };
        let program = Program::new(&self.system, |node| self.plan.costs_of(*node), &question)?;
        let optimum = program.optimum()?;

        Ok(match program.exact(&optimum) {
            Some(exact) => BestStrategy {
                metrics: exact.metrics.to_f64(),
                strategy: exact.strategy.to_f64(),
                certificate: Gap {
                    value: exact.value.to_f64(),
                    bound: exact.value.to_f64(),
                    gap: 0.0,
                },
                load_exact: Some(exact.metrics.load.to_string()),
            },
            None => {
                // Report the verifier's values, not the solver's. Zero is always a lower bound.
                let costs_of = |node: &NodeId| self.plan.costs_of(*node);
                let verified = optimum.verify(&self.system, costs_of, &question);
                let claimed = optimum.certificate.value;
                let (value, bound) = verified.map_or((claimed, 0.0), |it| (it.value, it.bound));
                BestStrategy {
                    certificate: Gap { value, bound, gap: (value - bound).max(0.0) },
                    metrics: optimum.metrics,
                    strategy: optimum.strategy,
                    load_exact: None,
                }
            }
        })
    }

    /// The capacity, averaged over the read fractions.
    fn capacity(&self, best: &BestStrategy, fractions: &ReadFractions) -> f64 {
        let each = fractions.parts().iter().map(|&(fraction, weight)| {
            let one = ReadFractions::one(self.rounds.fraction(fraction)).ok()?;
            let costs_of = |node: &NodeId| self.plan.costs_of(*node);
            let metrics = best.strategy.metrics(&self.system, costs_of, &one).ok()?;
            Some(weight / (self.rounds.at(fraction) * metrics.load))
        });
        match self.rounds {
            Rounds::One => None,
            Rounds::Register => each.sum(),
        }
        .unwrap_or(best.metrics.capacity)
    }

    /// The minimum load per operation at this read fraction.
    fn least_load(&self, read_fraction: f64) -> Option<(f64, f64)> {
        let fractions = ReadFractions::one(self.rounds.fraction(read_fraction)).ok()?;
        let best = self.best(Objective::Load, Limits::default(), &fractions).ok()?;
        Some((read_fraction, self.rounds.at(read_fraction) * best.metrics.load))
    }
}

/// How many round trips the operations of a candidate make.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Rounds {
    /// One for every operation.
    One,
    /// One for each read, two for each write.
    Register,
}

impl Rounds {
    pub(super) fn of(candidate: &Candidate) -> Self {
        match candidate.kind {
            Kind::Register => Self::Register,
            _ => Self::One,
        }
    }

    /// The mean number of round trips per operation at this read fraction.
    pub(super) fn at(self, read_fraction: f64) -> f64 {
        match self {
            Self::One => 1.0,
            Self::Register => 2.0 - read_fraction,
        }
    }

    /// The share of the round trips that read.
    pub(super) fn fraction(self, read_fraction: f64) -> f64 {
        match self {
            Self::One => read_fraction,
            Self::Register => 1.0 / self.at(read_fraction),
        }
    }

    /// The read fractions of the round trips, weighted by the number of round trips.
    pub(super) fn fractions(self, fractions: &ReadFractions) -> ReadFractions {
        if self == Self::One {
            return fractions.clone();
        }
        let parts = fractions.parts().iter();
        let parts =
            parts.map(|(fraction, weight)| (self.fraction(*fraction), weight * self.at(*fraction)));
        let parts = ReadFractions::weighted(&parts.collect::<Vec<_>>());
        // Unreachable: the fractions and weights are still valid.
        parts.unwrap_or_else(|_| fractions.clone())
    }
}

/// Converts per-operation limits into per-round-trip limits.
fn limits_per_round_trip(limits: &Limits, rounds: f64) -> Limits {
    let share = |limit: Option<f64>| limit.map(|limit| limit / rounds);
    Limits {
        load_max: share(limits.load_max),
        network_load_max: share(limits.network_load_max),
        latency_ms_max: share(limits.latency_ms_max),
    }
}

/// Converts an infeasible per-round-trip limit back into a per-operation limit.
fn error_per_operation(error: StrategyError<NodeId>, rounds: f64) -> StrategyError<NodeId> {
    let StrategyError::Infeasible { shortfalls } = error else {
        return error;
    };
    let each = shortfalls.into_iter().map(|shortfall| Shortfall {
        max: shortfall.max * rounds,
        least: shortfall.least.map(|least| least * rounds),
        ..shortfall
    });
    StrategyError::Infeasible { shortfalls: each.collect() }
}
