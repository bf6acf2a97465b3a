//! The decision procedure, without shrinking: a topological order of the graph, or the anomaly that
//! prevents one.

use alloc::vec::Vec;

use super::{
    arcs::{add, given},
    causal, explain,
    parallel::{self, Found},
    reading::{INITIAL, Reading},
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
    let facts = Facts::without_faults(history, View::of(level), budget.keep_going())?;
    let reading = Reading::new(facts);
    let mut arcs = given(&reading);
    let mut grounds = Vec::new();
    let forced = match level {
        Consistency::StrongSessionReadCommitted => Vec::new(),
        Consistency::StrongSessionParallelSnapshotIsolation => {
            saturate::read_atomic(history, &reading, budget)?
        }
        Consistency::StrongSessionMonotonicAtomicView => {
            saturate::read_committed(history, &reading, budget)?
        }
        Consistency::StrongSessionReadAtomic => saturate::read_atomic(history, &reading, budget)?,
        _ => {
            let graph = Graph::new(history.len(), &arcs);
            let Some(mut order) = graph.order() else {
                return Err(
                    explain::cycle(history, &reading, level, (&graph, &grounds), budget)?.into()
                );
            };
            drop(graph);
            order.retain(|transaction| reading.counts(*transaction));
            causal::causal(history, &reading, &order, budget)?
        }
    };
    if let Some(pair) = forced.iter().find(|pair| pair.later == INITIAL) {
        let seen = pair.earlier;
        return Err(explain::overlooked(history, &reading, level, seen, budget)?.into());
    }
    add(&mut arcs, &forced, &reading, budget)?;
    drop(forced);
    if level == Consistency::StrongSessionParallelSnapshotIsolation {
        arcs = match parallel::order(history, &reading, arcs, budget)? {
            Found::Order(order) => return Ok(committed(&reading, order)),
            Found::Cycle(arcs, found) => {
                grounds = found;
                arcs
            }
        };
    }
    budget.spend(arcs.len())?;
    let graph = Graph::new(history.len(), &arcs);
    drop(arcs);
    match graph.order() {
        Some(order) => Ok(committed(&reading, order)),
        None => Err(explain::cycle(history, &reading, level, (&graph, &grounds), budget)?.into()),
    }
}

fn committed(reading: &Reading, order: Vec<u32>) -> Vec<OperationId> {
    let counted = order.into_iter().filter(|it| reading.counts(*it));
    counted.map(|it| OperationId(it as usize)).collect()
}
