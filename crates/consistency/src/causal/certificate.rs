//! The evidence that a history keeps a causal model.

use alloc::vec::Vec;

use super::graph::Graph;
use crate::{OperationId, ProcessId};

/// Evidence that a history keeps a model. [`verify`](crate::causal::verify) checks it independently.
///
/// ```
/// use consistency::causal::{Certificate, check, verify};
/// use consistency::{Consistency, Judgement, Limits, transactions::Builder};
///
/// let nothing = Builder::new().finish();
/// let judgement = check(&nothing, Consistency::Causal, &Limits::default(), &mut || true);
/// assert_eq!(judgement, Judgement::Holds(Certificate::Order(vec![])));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Certificate {
    /// CC, CCv: an order of the operations that keeps causality. For CCv, each read sees the last write of its key in
    /// this order among the writes that are causally before it.
    Order(Vec<OperationId>),
    /// CM, PRAM: for each process with a read, an order in which each of its reads sees the last write of its key. For
    /// CM the order holds all operations and keeps causality. For PRAM it holds the writes and the process's own
    /// operations, and keeps the order of each process.
    Views(Vec<(ProcessId, Vec<OperationId>)>),
    /// The session guarantees. They are rules about single reads and need no order as evidence.
    ReadByRead,
}

impl Certificate {
    pub(super) fn order(graph: &Graph, nodes: &[u32]) -> Self {
        Self::Order(nodes.iter().map(|node| graph.id(*node)).collect())
    }
}
