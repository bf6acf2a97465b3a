//! The decision procedure, without shrinking: non-cycle anomalies first, then the dependency graph,
//! then a search.

use alloc::vec::Vec;

use super::{
    chain,
    constraints::Constraints,
    explain,
    open::{Chains, OpenKeys},
    saturate::{Saturated, saturate},
    search::Search,
};
use crate::{
    Consistency, Limits, OperationId, UnknownReason,
    transactions::{
        Transactions,
        budget::Stop,
        facts::{Facts, View},
    },
};

/// Decides a strong level. The witness is a commit order of the included transactions.
pub(crate) fn decide(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Vec<OperationId>, Stop> {
    let on_cycle: OnCycle = |facts, constraints| explain::cycle(facts, constraints).into();
    decide_with(on_cycle, history, level, limits, keep_going)
}

/// Like [`decide`], but spends no time on the evidence of a cycle.
pub(crate) fn find_order(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Option<Vec<OperationId>> {
    let on_cycle: OnCycle = |_, _| Stop::Unknown(UnknownReason::NoOrderFound);
    decide_with(on_cycle, history, level, limits, keep_going).ok()
}

/// Gives the result for constraints that have a cycle.
type OnCycle = fn(&Facts<'_>, &mut Constraints<'_, '_>) -> Stop;

fn decide_with(
    on_cycle: OnCycle,
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Vec<OperationId>, Stop> {
    let mut facts = Facts::gather_checked(history, View::of(level), keep_going)?;
    chain::order_registers(&mut facts, level);
    let facts = facts;

    let bytes = Constraints::bytes_expected(&facts, level).saturating_add(facts.bytes());
    if bytes > limits.bytes_max {
        return Err(Stop::Unknown(UnknownReason::MemoryBound));
    }
    let mut constraints = Constraints::new(&facts, level);
    if !keep_going() {
        return Err(Stop::Unknown(UnknownReason::Interrupted));
    }

    let open = OpenKeys::new(&facts, level);
    if !open.keys.is_empty() {
        return search(on_cycle, &facts, constraints, &open, limits, keep_going);
    }

    // No version order is left to choose, so any topological order is a witness.
    let nodes = constraints.nodes;
    let Some(order) = constraints.graph().order() else {
        return Err(on_cycle(&facts, &mut constraints));
    };
    let commits = order.into_iter().filter(|node| nodes.is_commit(*node));
    let transactions = commits.filter_map(|node| nodes.transaction(node));
    let order = transactions.filter(|number| {
        let is_included = facts.is_included.get(*number as usize);
        is_included == Some(&true)
    });
    Ok(ids(order))
}

/// Decides a history in which the order of some writers is unknown.
fn search(
    on_cycle: OnCycle,
    facts: &Facts<'_>,
    mut constraints: Constraints<'_, '_>,
    open: &OpenKeys,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Vec<OperationId>, Stop> {
    let nodes = constraints.nodes;
    let chains = Chains::new(facts);
    let bytes_max = limits.bytes_max / 2;
    let saturated = saturate(facts, &mut constraints, open, &chains, bytes_max, keep_going)?;

    let graph = constraints.graph();
    if matches!(saturated, Saturated::Cyclic) || graph.order().is_none() {
        drop(graph);
        return Err(on_cycle(facts, &mut constraints));
    }

    let search = Search::new(facts, nodes, &graph, open, &chains);
    search
        .run(limits, keep_going)?
        .map_or_else(|| Err(explain::no_order(facts).into()), |order| Ok(ids(order.into_iter())))
}

fn ids(order: impl Iterator<Item = u32>) -> Vec<OperationId> {
    order.map(|number| OperationId(number as usize)).collect()
}
