//! Shrinking and explanation of a causal violation.
//!
//! Removing operations only removes constraints: causality, happened-before and the required
//! versions of a sub-history are contained in those of the whole. So a violation in a sub-history
//! is a violation of the whole history, and an operation that was needed once stays needed. One
//! pass over the operations of the violation therefore gives a 1-minimal core.

use alloc::{format, string::String, vec::Vec};

use super::graph::Graph;
use super::model::Model;
use super::violation::{Link, LinkKind, Violation};
use crate::history::OperationId;
use crate::transactions::{MicroKind, TransactionOutcome, Transactions};
use crate::verdict::{Anomaly, Edge, Reason};
use crate::{Limits, Value};

pub(super) struct Shrinker<'a> {
    history: &'a Transactions,
    graph: &'a Graph,
    model: Model,
    limits: &'a Limits,
    keep_going: &'a mut dyn FnMut() -> bool,
    steps_left: u64,
}

impl<'a> Shrinker<'a> {
    pub(super) fn new(
        history: &'a Transactions,
        graph: &'a Graph,
        model: Model,
        limits: &'a Limits,
        keep_going: &'a mut dyn FnMut() -> bool,
    ) -> Self {
        Self { history, graph, model, limits, keep_going, steps_left: limits.shrink_steps_max }
    }

    /// Shrinks the violation to a 1-minimal core, and converts it to an anomaly.
    pub(super) fn anomaly(mut self, violation: &Violation) -> Anomaly {
        let mut core = violation.support.clone();
        let mut is_minimal = true;
        let mut tried = core.len();
        // The loop runs backwards, so every operation after `tried` is known to be needed.
        while let Some(index) = tried.checked_sub(1) {
            tried = index;
            let mut rest = core.clone();
            rest.remove(index);
            match self.check_subgraph(&rest) {
                Some(Ok(())) => {}
                Some(Err(smaller)) => {
                    let known = |node: &u32| smaller.binary_search(node).is_ok();
                    tried = core.iter().take(index).filter(|node| known(node)).count();
                    core = smaller;
                }
                None => is_minimal = false,
            }
        }

        // Check the core again, so that the edges refer only to its operations.
        let subgraph = self.graph.keep(&core);
        let (limits, keep_going) = (self.limits, &mut *self.keep_going);
        let last = self.model.check(self.history, &subgraph, limits, keep_going);
        let (graph, violation) = match &last {
            Ok(Err(last)) => (&subgraph, last),
            _ => (self.graph, violation),
        };

        Anomaly {
            rule: violation.rule,
            operations: core.iter().map(|node| self.graph.id(*node)).collect(),
            edges: violation.links.iter().map(|it| self.edge(graph, it)).collect(),
            is_minimal,
        }
    }

    /// Checks the subgraph of `kept`. The inner error holds the nodes that prove a violation.
    /// Returns `None` if the budget is exhausted.
    fn check_subgraph(&mut self, kept: &[u32]) -> Option<Result<(), Vec<u32>>> {
        self.steps_left = self.steps_left.checked_sub(kept.len() as u64)?;
        let graph = self.graph.keep(kept);
        let (limits, keep_going) = (self.limits, &mut *self.keep_going);
        let found = self.model.check(self.history, &graph, limits, keep_going);

        match found {
            Ok(Ok(_)) => Some(Ok(())),
            Ok(Err(violation)) => {
                let support = violation.support.iter();
                let original = |node: &u32| kept.get(*node as usize).copied();
                Some(Err(support.filter_map(original).collect()))
            }
            Err(_) => {
                self.steps_left = 0;
                None
            }
        }
    }

    fn edge(&self, graph: &Graph, link: &Link) -> Edge {
        let (source, target) = (graph.id(link.source), graph.id(link.target));
        let reason = match link.kind {
            LinkKind::Session => Reason::Session,
            LinkKind::Reads => {
                Reason::ReadsFrom { key: self.key(source), value: self.written(source) }
            }
            LinkKind::Misses => Reason::Misses {
                key: self.key(target),
                read: self.value_read(source),
                newer: self.written(target),
            },
            LinkKind::Arbitrated(reader) => Reason::Hidden {
                key: self.key(source),
                older: self.written(source),
                newer: self.written(target),
                reader: graph.id(reader),
            },
            LinkKind::ThinAir => Reason::Because(self.out_of_thin_air(source)),
        };
        Edge { source, target, reason }
    }

    fn value(&self, operation: OperationId, kind: MicroKind) -> Option<(Value, Value)> {
        let mut steps = self.history.micros_of(operation.0).iter();
        let step = steps.find(|step| step.kind == kind)?;
        Some((self.history.key(step.key), self.history.recorded_value(step.value)))
    }

    /// The key that `operation` wrote.
    fn key(&self, operation: OperationId) -> Value {
        let step = self.value(operation, MicroKind::Write);
        step.map_or(Value::Nil, |(key, _)| key)
    }

    fn written(&self, operation: OperationId) -> Value {
        let step = self.value(operation, MicroKind::Write);
        step.map_or(Value::Nil, |(_, value)| value)
    }

    fn value_read(&self, operation: OperationId) -> Value {
        let step = self.value(operation, MicroKind::Read);
        step.map_or(Value::Nil, |(_, value)| value)
    }

    fn out_of_thin_air(&self, operation: OperationId) -> String {
        let Some((key, value)) = self.value(operation, MicroKind::Read) else {
            return String::new();
        };

        let headers = self.history.headers().iter().enumerate();
        let mut failed =
            headers.filter(|(_, header)| header.outcome == TransactionOutcome::Aborted);
        let is_writer = |index: usize| {
            let written = self.value(OperationId(index), MicroKind::Write);
            written.is_some_and(|it| it.0 == key && it.1 == value)
        };
        match failed.find(|(index, _)| is_writer(*index)) {
            Some((index, _)) => {
                format!(
                    "operation {operation} read {value} from {key}, and its write, operation {index}, failed"
                )
            }
            None => format!("operation {operation} read {value} from {key}, which nobody wrote"),
        }
    }
}
