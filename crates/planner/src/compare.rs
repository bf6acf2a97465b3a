//! Pareto comparison: a candidate is dominated if another is no worse in any metric and better in
//! at least one.
//!
//! 1. A metric that both candidates lack is ignored. If only one has it, they are incomparable.
//! 2. Metrics whose error intervals overlap are equal, so rounding and sampling noise never decide.
//! 3. Without delays in the plan, a candidate can be dominated only by one that never waits for
//!    more nodes: the same protocol, with a quorum inside each of the candidate's quorums.
//! 4. Candidates that violate a limit or have an unknown metric are not compared.
//! 5. A limit that some candidate cannot satisfy is reported in its outcome. A limit that no
//!    candidate satisfies is an error.

use strategy::search::{Better, dominators};

use crate::error::PlanError;
use crate::outcome::{Outcome, Percentiles};
use crate::plan::{Candidate, Kind, Plan};

/// The number of compared metrics.
const FIGURES: usize = 19;

/// The relative error allowed for computed metrics, and (more widely) for latency percentiles.
const ROUNDING: f64 = 1e-9;
const ROUNDING_OF_TIMES: f64 = 1e-6;

/// The lower and upper bound of a metric.
type Range = [f64; 2];

impl Plan {
    /// Marks the dominated candidates.
    ///
    /// `outcomes` must be in the order of [`candidates`](Self::candidates). If a search was stopped
    /// before it found a system, an outcome that reports this is appended.
    ///
    /// # Errors
    ///
    /// No candidate satisfies the limits, or none tolerates the required number of failures.
    pub fn compare(&self, mut outcomes: Vec<Outcome>) -> Result<Vec<Outcome>, PlanError> {
        feasible(self, &outcomes)?;
        dominated(self, &mut outcomes);
        let open = &self.open;
        if !open.is_empty() && !outcomes.iter().any(|outcome| outcome.is_found) {
            outcomes.push(Outcome {
                name: self.free_name("found"),
                is_found: true,
                protocol: Kind::Quorum.name().to_owned(),
                ..Outcome::default()
            });
        }
        for outcome in outcomes.iter_mut().filter(|outcome| outcome.is_found) {
            outcome.unknown.extend(open.clone());
        }
        Ok(outcomes)
    }
}

/// Fails if no candidate satisfies the limits.
fn feasible(plan: &Plan, outcomes: &[Outcome]) -> Result<(), PlanError> {
    if outcomes.is_empty() {
        return Ok(());
    }
    let mut whys = Vec::new();
    for outcome in outcomes {
        match &outcome.infeasible {
            Some(why) => whys.push(format!("{}: {why}", outcome.name)),
            None => return Ok(()),
        }
    }
    let each = || plan.candidates().iter().zip(outcomes);
    let (what, place) = if each().all(|(candidate, outcome)| is_too_frail(candidate, outcome)) {
        let mut places =
            each().filter_map(|(candidate, _)| candidate.wanted.failures_place.as_ref());
        ("no candidate tolerates that many failures", places.next())
    } else {
        let mut places = each().filter_map(|(candidate, _)| candidate.wanted.limits_place.as_ref());
        ("no candidate satisfies the limits", places.next())
    };
    let message = format!("{what}: {}", whys.join("; "));
    Err(match place {
        Some(place) => plan.complain(place, message),
        None => PlanError::conflict(message),
    })
}

/// Whether the candidate tolerates fewer failures than its strategy requires (`f`).
fn is_too_frail(candidate: &Candidate, outcome: &Outcome) -> bool {
    let survives = outcome.failure.resilience;
    let is_asked = candidate.system.is_some() && candidate.leader.is_none();
    is_asked && survives.is_some_and(|survives| survives < candidate.wanted.failures)
}

/// The compared figures, with signs such that more is better.
fn figures(candidate: &Candidate, outcome: &Outcome) -> [Option<Range>; FIGURES] {
    let (failure, cost) = (&outcome.failure, outcome.cost.as_ref());
    let timing = outcome.timing.as_ref();
    let holds = |is_so: bool| Some([f64::from(u8::from(is_so)); 2]);
    let count = |count: Option<usize>| count.map(|count| [count as f64; 2]);
    let within = |figure: f64, part: f64| [figure * (1.0 - part), figure * (1.0 + part)];
    let more = |figure: Option<f64>| figure.map(|figure| within(figure, ROUNDING));
    let time = |ms: f64| within(ms, ROUNDING_OF_TIMES);
    let less = |range: Option<Range>| range.map(|[low, high]| [-high, -low]);
    // A 95 % interval misses once in twenty times. One three times as wide almost never does.
    let is_sampled = timing.is_some_and(|timing| timing.method == "sampled");
    let sure = |[low, high]: Range| {
        let room = if is_sampled { high - low } else { 0.0 };
        [low - room, high + room]
    };
    let p99 = |of: &Percentiles| match of.intervals {
        Some([_, interval, _]) => sure(interval),
        None => time(of.p99),
    };
    // Use the costs of the operations that the latencies describe.
    let asked = cost.map(|cost| match &cost.asking_all {
        Some(all) => (all.load, all.capacity, all.network_load),
        None => (cost.load, cost.capacity, cost.network_load),
    });
    let seen = timing.and_then(|timing| {
        let least = timing.consistent_at.values().copied().reduce(f64::min)?;
        Some(sure([least - timing.error, least + timing.error]))
    });
    let visible = timing.and_then(|timing| {
        let interval = timing.t_visibility_999_interval_ms;
        let interval = interval.map(sure);
        interval.or_else(|| timing.t_visibility_999_ms.map(time))
    });
    [
        // Whether the quorums intersect, whether reads are linearizable, and whether that holds
        // without a bound on clock drift.
        holds(candidate.is_meeting()),
        holds(candidate.kind.is_linearizable()),
        holds(candidate.kind != Kind::Lease),
        // How many failures the strategy is made for.
        count(Some(candidate.wanted.failures)),
        less(more(asked.map(|(load, ..)| load))),
        more(asked.map(|(_, capacity, _)| capacity)),
        less(more(asked.map(|(.., nodes)| nodes))),
        less(more(cost.map(|cost| cost.latency))),
        count(failure.read_resilience),
        count(failure.write_resilience),
        count(outcome.facts.write_resilience_of_leader),
        count(failure.read_zone_resilience),
        count(failure.write_zone_resilience),
        less(more(failure.read_unavailability)),
        less(more(failure.write_unavailability)),
        less(timing.map(|timing| p99(&timing.read_latency))),
        less(timing.map(|timing| p99(&timing.write_latency))),
        seen,
        less(visible),
    ]
}

/// Ranks the candidates by one metric. Intervals that overlap, directly or transitively, share a
/// rank.
fn ranks(ranges: &[Option<Range>]) -> Vec<Option<f64>> {
    let mut order: Vec<(usize, Range)> =
        ranges.iter().enumerate().filter_map(|(place, range)| Some((place, (*range)?))).collect();
    order.sort_by(|(_, one), (_, other)| one[0].total_cmp(&other[0]));
    let (mut ranks, mut rank, mut end) = (vec![None; ranges.len()], 0.0, f64::NEG_INFINITY);
    for (place, [low, high]) in order {
        if low > end {
            rank += 1.0;
        }
        end = high.max(end);
        ranks[place] = Some(rank);
    }
    ranks
}

/// Adds the names of those that dominate each.
fn dominated(plan: &Plan, outcomes: &mut [Outcome]) {
    let candidates = plan.candidates();
    let has_times =
        plan.staleness.is_some() || plan.nodes.iter().any(|node| node.costs.latency_ms > 0.0);
    let is_comparable = |one: usize, other: usize| {
        let pair = candidates.get(one).zip(candidates.get(other));
        has_times || pair.is_some_and(|(one, other)| one.waits_for_no_more_than(other))
    };
    let names: Vec<String> = outcomes.iter().map(|outcome| outcome.name.clone()).collect();
    let of = |(candidate, outcome): (&Candidate, &Outcome)| {
        let is_compared = outcome.infeasible.is_none() && outcome.unknown.is_empty();
        figures(candidate, outcome).map(|figure| figure.filter(|_| is_compared))
    };
    let figures: Vec<_> = candidates.iter().zip(outcomes.iter()).map(of).collect();
    let mut ranked = vec![[None; FIGURES]; figures.len()];
    for figure in 0..FIGURES {
        let ranges: Vec<Option<Range>> = figures.iter().map(|figures| figures[figure]).collect();
        for (ranked, rank) in ranked.iter_mut().zip(ranks(&ranges)) {
            ranked[figure] = rank;
        }
    }
    let better = [Better::Larger; FIGURES];
    let above = dominators(&better, &ranked).into_iter().enumerate();
    for (outcome, (below, above)) in outcomes.iter_mut().zip(above) {
        outcome.dominated_by = above
            .into_iter()
            .filter(|place| is_comparable(*place, below))
            .filter_map(|place| names.get(place).cloned())
            .collect();
    }
}

#[cfg(test)]
mod tests {
    use super::ranks;

    #[test]
    fn what_may_be_the_same_has_the_same_rank() {
        let ranges = [
            Some([3.0, 4.0]),
            None,
            Some([0.0, 1.0]),
            Some([3.5, 5.0]),
            Some([4.5, 6.0]),
            Some([1.5, 1.5]),
        ];
        let (low, middle, high) = (Some(1.0), Some(2.0), Some(3.0));
        assert_eq!(ranks(&ranges), [high, None, low, high, high, middle]);
    }
}
