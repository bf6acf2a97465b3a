//! The decision procedure, without shrinking: a topological order of the graph, or the anomaly that
//! prevents one.

use alloc::vec::Vec;

use super::{
    access::{AccessSets, INITIAL},
    arcs::{add, base_arcs, versions},
    causal, explain,
    parallel::{self, SearchResult},
    saturate,
};
use crate::{
    Consistency, OperationId,
    transactions::{
        Transactions,
        budget::{Budget, Stop},
        facts::{Facts, View},
        graph::Graph,
    },
};

pub(crate) fn decide(
    history: &Transactions,
    level: Consistency,
    budget: &mut Budget<'_>,
) -> Result<Vec<OperationId>, Stop> {
    let facts = Facts::gather_checked(history, View::of(level), budget.keep_going())?;
    let access = AccessSets::new(facts);
    let mut arcs = base_arcs(&access);
    let mut causes = Vec::new();

    let forced = match level {
        Consistency::StrongSessionReadCommitted => Vec::new(),
        Consistency::StrongSessionParallelSnapshotIsolation => {
            saturate::read_atomic(history, &access, budget)?
        }
        Consistency::StrongSessionMonotonicAtomicView => {
            saturate::read_committed(history, &access, budget)?
        }
        Consistency::StrongSessionReadAtomic => saturate::read_atomic(history, &access, budget)?,
        _ => {
            // The writers of all elements of a list must be visited before its reader.
            let base_count = arcs.len();
            arcs.extend(versions(&access));
            let graph = Graph::new(history.len(), &arcs);
            arcs.truncate(base_count);

            let Some(mut order) = graph.order() else {
                return Err(
                    explain::cycle(history, &access, level, (&graph, &causes), budget)?.into()
                );
            };
            drop(graph);
            order.retain(|transaction| access.is_included(*transaction));
            causal::causal(history, &access, &order, budget)?
        }
    };

    // Nothing can precede the initial state.
    if let Some(pair) = forced.iter().find(|pair| pair.later == INITIAL) {
        let seen = pair.earlier;
        return Err(explain::stale_initial_read(history, &access, level, seen, budget)?.into());
    }

    add(&mut arcs, &forced, &access, budget)?;
    drop(forced);
    if level == Consistency::StrongSessionParallelSnapshotIsolation {
        arcs = match parallel::order(history, &access, arcs, budget)? {
            SearchResult::Order(order) => return Ok(committed(&access, order)),
            SearchResult::Cycle(arcs, found) => {
                causes = found;
                arcs
            }
        };
    }

    budget.spend(arcs.len())?;
    let graph = Graph::new(history.len(), &arcs);
    drop(arcs);
    match graph.order() {
        Some(order) => Ok(committed(&access, order)),
        None => Err(explain::cycle(history, &access, level, (&graph, &causes), budget)?.into()),
    }
}

fn committed(access: &AccessSets, order: Vec<u32>) -> Vec<OperationId> {
    let included = order.into_iter().filter(|it| access.is_included(*it));
    included.map(|it| OperationId(it as usize)).collect()
}
