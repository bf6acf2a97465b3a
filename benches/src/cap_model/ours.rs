//! The benchmark cases, computed with `strategy` and `staleness`.

use quorum::QuorumSystem;
use staleness::{Exact, Fit, Plan, Quorums, ReadFanout, Sampler};
use strategy::search::{SearchQuestion, search};
use strategy::{Costs, Limits, Objective, Question, ReadFractions, optimize};

use super::input::{self, Node, Search, System};
use super::{contender_error, table::OURS};
use crate::{Error, Round, repeat};

pub(super) fn run(work: &str) -> Result<(f64, Round), Error> {
    if let Some(system) = input::system(work) {
        return repeat(|| load(&system));
    }
    if let Some(params) = input::search(work) {
        return repeat(|| best_load(&params));
    }
    if let Some((fit, quorums)) = input::exact_case(work) {
        return repeat(|| exact(fit, quorums));
    }
    match work {
        "sampler-1" => repeat(|| sampled(&[(1, 1)])),
        "sampler-6" => {
            let pairs = [(1, 1), (1, 2), (2, 1), (2, 2), (3, 1), (1, 3)];
            repeat(|| sampled(&pairs))
        }
        _ => Err(contender_error("the benchmark", format!("unknown case {work:?}"))),
    }
}

fn costs(node: &Node) -> Costs {
    Costs {
        read_capacity: node.read_capacity,
        write_capacity: node.write_capacity,
        latency_ms: 1_000.0 * f64::from(node.latency_s),
    }
}

/// Computes the optimal load. The time includes building the quorum system.
fn load(system: &System) -> Result<f64, Error> {
    let failed = |error: &dyn ToString| contender_error(OURS, error.to_string());
    let (system, nodes) = match system {
        System::Majority(nodes) => {
            let system = QuorumSystem::majority(0..nodes.len());
            (system.map_err(|error| failed(&error))?, nodes.clone())
        }
        System::Grid(side) => {
            let rows = (0..*side).map(|row| (0..*side).map(move |column| row * 100 + column));
            let system = QuorumSystem::grid(rows);
            (system.map_err(|error| failed(&error))?, Vec::new())
        }
    };

    let costs_of = |node: &usize| nodes.get(*node).map_or(Costs::UNIT, costs);
    let half = ReadFractions::one(0.5).map_err(|error| failed(&error))?;
    let question = Question::new(Objective::Load, half);
    let optimum = optimize(&system, costs_of, &question).map_err(|error| failed(&error))?;
    Ok(optimum.metrics.load)
}

fn best_load(params: &Search) -> Result<f64, Error> {
    let failed = |error: &dyn ToString| contender_error(OURS, error.to_string());
    let mix = ReadFractions::weighted(&params.mix).map_err(|error| failed(&error))?;
    let question = Question {
        limits: Limits {
            load_max: None,
            latency_ms_max: params.latency_s_max.map(|max| 1_000.0 * f64::from(max)),
            network_load_max: params.network_load_max,
        },
        failures: params.failures,
        ..Question::new(Objective::Load, mix)
    };
    let question = SearchQuestion {
        resilience_min: params.resilience,
        is_front_wanted: params.is_front_wanted,
        ..SearchQuestion::new(question)
    };

    let costs_of = |node: &usize| params.nodes.get(*node).map_or(Costs::UNIT, costs);
    let outcome = search(0..params.nodes.len(), costs_of, &question, || true);
    let outcome = outcome.map_err(|error| failed(&error))?;
    match outcome.best() {
        Some(best) if outcome.is_complete && outcome.unsolved == 0 => Ok(best.optimum.metrics.load),
        _ => Err(failed(&"the search did not complete")),
    }
}

/// Solves the staleness model exactly, and queries a quantile and the consistency probabilities.
fn exact(fit: Fit, quorums: Quorums) -> Result<f64, Error> {
    let solve = || {
        let exact = Exact::new(&fit.wars()?, quorums, ReadFanout::All)?;
        exact.visibility_ms(0.999)?;
        for t in 0..100_u32 {
            exact.consistent_at(f64::from(t))?;
        }
        exact.consistent_at(0.0)
    };
    solve().map_err(|error: staleness::StalenessError| contender_error(OURS, error))
}

fn sampled(pairs: &[(u32, u32)]) -> Result<f64, Error> {
    let sample = || {
        let pairs: Result<Vec<Quorums>, _> =
            pairs.iter().map(|(read, write)| Quorums::new(3, *read, *write)).collect();
        let pairs = pairs?;
        let sampler = Sampler::new(&Fit::LnkdDisk.network(3)?)?;
        let samples = sampler.run(&Plan::default(), &pairs)?;
        let first = Quorums::new(3, 1, 1)?;
        samples.visibility_ms(first, 0.999)?;
        Ok(samples.consistent_at(first, 0.0)?.value)
    };
    sample().map_err(|error: staleness::StalenessError| contender_error(OURS, error))
}
