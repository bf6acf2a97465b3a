//! The benchmark cases, computed with `quoracle`.

use std::time::Duration;

use quoracle::{
    Distribution, Expr, Node, Objective, QuorumSystem, SearchConfig, StrategyLimits, majority,
    search,
};

use super::input::{self, Search, System};
use super::{contender_error, table::QUORACLE};
use crate::{Error, Round, repeat};

pub(super) fn run(work: &str) -> Result<(f64, Round), Error> {
    if let Some(system) = input::system(work) {
        return repeat(|| load(&system).map_err(|error| contender_error(QUORACLE, error)));
    }
    if let Some(params) = input::search(work) {
        return repeat(|| best_load(&params).map_err(|error| contender_error(QUORACLE, error)));
    }
    Err(contender_error(QUORACLE, format!("unknown case {work:?}")))
}

fn nodes(nodes: &[input::Node]) -> Result<Vec<Node<u32>>, quoracle::Error> {
    let named = (0..).zip(nodes);
    let named = named.map(|(name, node)| {
        let seconds = u64::from(node.latency_s);
        let named = Node::new(name).with_latency(Duration::from_secs(seconds));
        named.with_read_write_capacity(node.read_capacity, node.write_capacity)
    });
    named.collect()
}

/// Computes the optimal load. The time includes building the quorum system.
fn load(system: &System) -> Result<f64, quoracle::Error> {
    let reads: Expr<u32> = match system {
        System::Majority(members) => {
            majority(nodes(members)?.into_iter().map(Expr::Node).collect())?
        }
        System::Grid(side) => {
            let side = *side as u32;
            let row = |row: u32| {
                let columns = (0..side).map(|column| Expr::Node(Node::new(row * side + column)));
                columns.reduce(|left, right| left * right)
            };
            let rows = (0..side).filter_map(row).reduce(|left, right| left + right);
            rows.unwrap_or_else(|| Expr::Node(Node::new(0)))
        }
    };

    let half = Distribution::fixed(0.5)?;
    let no_limits = StrategyLimits::default();
    let system = QuorumSystem::from_reads(reads);
    let strategy = system.strategy(Objective::Load, Some(&half), None, &no_limits, 0)?;
    strategy.load(Some(&half), None)
}

fn best_load(params: &Search) -> Result<f64, quoracle::Error> {
    let mix = Distribution::weighted(&params.mix)?;
    let config = SearchConfig {
        optimize: Objective::Load,
        resilience: params.resilience,
        limits: StrategyLimits {
            load: None,
            network: params.network_load_max,
            latency: params.latency_s_max.map(|max| Duration::from_secs(u64::from(max))),
        },
        read_fraction: Some(mix.clone()),
        write_fraction: None,
        f: params.failures,
        timeout: Duration::ZERO,
    };
    let found = search(&nodes(&params.nodes)?, &config)?;
    found.strategy.load(Some(&mix), None)
}
