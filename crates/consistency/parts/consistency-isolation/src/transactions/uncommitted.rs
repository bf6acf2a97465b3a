//! Checker for read uncommitted: no cycle of write-write dependencies (Adya 1999: PL-1, which
//! forbids G0).
//!
//! Only lists reveal their version order, through the longest read of each key. Adya's versions are
//! those of committed transactions, so elements of aborted ones are skipped. For registers an
//! acyclic version order always exists. Reads are unconstrained.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::{
    Micro, MicroKind, TransactionOutcome, Transactions,
    budget::{Budget, Stop},
    graph::{Arc, Graph},
    rules,
};
use crate::indexed::IndexedMap;
use crate::{Anomaly, Edge, OperationId, Reason};

/// The longest list read of a key.
#[derive(Clone, Copy)]
struct Longest {
    reader: u32,
    micro: Micro,
}

/// Two appends of different transactions, one directly after the other.
struct Step {
    longest: Longest,
    older: u32,
    newer: u32,
}

/// Decides read uncommitted. The witness is an order of the committed transactions that respects
/// the version order. O(n log n).
pub(super) fn decide(
    history: &Transactions,
    budget: &mut Budget<'_>,
) -> Result<Vec<OperationId>, Stop> {
    let is_committed = |it: u32| history.outcome(it) == Some(TransactionOutcome::Committed);
    let mut lists: IndexedMap<u32, Longest> = IndexedMap::new();
    let mut writers: BTreeMap<(u32, u32), u32> = BTreeMap::new();
    for reader in 0..history.len() as u32 {
        let micros = history.micros_of(reader as usize);
        budget.spend(micros.len())?;
        for micro in micros.iter().filter(|_| is_committed(reader)) {
            let length = |micro: Micro| history.list(micro).len();
            match micro.kind {
                MicroKind::Append => drop(writers.insert((micro.key, micro.value), reader)),
                MicroKind::ReadPrefix | MicroKind::ReadStrange => {
                    let new = Longest { reader, micro: *micro };
                    let longest = lists.entry(micro.key).or_insert(new);
                    if length(longest.micro) < length(*micro) {
                        *longest = new;
                    }
                }
                _ => {}
            }
        }
    }

    // Consecutive committed elements of each longest list give the ww edges.
    let (mut arcs, mut steps) = (Vec::new(), Vec::new());
    for longest in lists.values() {
        let list = history.list(longest.micro);
        budget.spend(list.len())?;
        let mut before: Option<(u32, u32)> = None;

        let mut sorted = list.to_vec();
        sorted.sort_unstable();
        let duplicates = sorted.windows(2).filter(|pair| pair.first() == pair.last());
        let mut duplicates = duplicates.filter_map(<[u32]>::first);
        if let Some(value) =
            duplicates.find(|value| is_appended(history, longest.micro.key, **value))
        {
            return Err(duplicate(history, *longest, *value).into());
        }

        for value in list {
            let Some(writer) = writers.get(&(longest.micro.key, *value)) else {
                continue;
            };
            if let Some((source, older)) = before.filter(|(source, _)| source != writer) {
                arcs.push(Arc { source, target: *writer, label: steps.len() as u32 });
                steps.push(Step { longest: *longest, older, newer: *value });
            }
            before = Some((*writer, *value));
        }
    }

    let graph = Graph::new(history.len(), &arcs);
    let Some(order) = graph.order() else {
        return Err(cycle(history, &graph, &steps).into());
    };
    let order = order.into_iter().filter(|it| is_committed(*it));
    Ok(order.map(|it| OperationId(it as usize)).collect())
}

/// Whether a transaction that did not abort appended this value.
fn is_appended(history: &Transactions, key: u32, value: u32) -> bool {
    (0..history.len()).any(|transaction| {
        let mut micros = history.micros_of(transaction).iter();
        history.outcome(transaction as u32) != Some(TransactionOutcome::Aborted)
            && micros.any(|it| (it.kind, it.key, it.value) == (MicroKind::Append, key, value))
    })
}

fn duplicate(history: &Transactions, longest: Longest, value: u32) -> Anomaly {
    let reader = OperationId(longest.reader as usize);
    let (key, value) = (history.key(longest.micro.key), history.value(value));
    let clause = alloc::format!("the list read from {key} holds {value} twice");
    let edge = Edge { source: reader, target: reader, reason: Reason::Because(clause) };
    Anomaly::of(rules::DUPLICATE, vec![edge])
}

fn cycle(history: &Transactions, graph: &Graph, steps: &[Step]) -> Anomaly {
    let components = graph.components();
    let smallest = components.iter().min_by_key(|component| component.len());
    let smallest = smallest.map_or(&[][..], Vec::as_slice);

    let mut edges = Vec::new();
    for arc in graph.shortest_cycle(smallest, 1 << 20, |_| true) {
        let step = &steps[arc.label as usize];
        let reader = OperationId(step.longest.reader as usize);
        edges.push(Edge {
            source: OperationId(arc.source as usize),
            target: OperationId(arc.target as usize),
            reason: Reason::AppendsBehind {
                key: history.key(step.longest.micro.key),
                older: history.value(step.older),
                newer: history.value(step.newer),
                reader,
            },
        });
    }
    Anomaly::of(rules::WRITE_CYCLE, edges)
}
