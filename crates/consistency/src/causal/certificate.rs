//! Certificates for the causal models.

use alloc::vec::Vec;

use super::graph::Graph;
use crate::history::{OperationId, ProcessId};

/// A certificate that a history satisfies a causal model. [`verify`](crate::causal::verify) checks
/// it independently.
///
/// ```
/// use consistency::Limits;
/// use consistency::causal::{Certificate, check, verify};
/// use consistency::transactions::Builder;
/// use consistency::verdict::{Consistency, Judgement};
///
/// let empty = Builder::new().finish();
/// let judgement = check(&empty, Consistency::Causal, &Limits::default(), &mut || true);
/// assert_eq!(judgement, Judgement::Holds(Certificate::Order(vec![])));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Certificate {
    /// CC, CCv: an order of the operations that respects causality. For CCv, each read sees the
    /// last write of its key in this order among the writes in its causal past.
    Order(Vec<OperationId>),
    /// CM, PRAM: for each process with a read, an order in which each of its reads sees the last
    /// write of its key. For CM the order contains all operations and respects causality. For PRAM
    /// it contains the writes and the process's own operations, and respects program order.
    ///
    /// These are followed by one view for each indeterminate compare-and-set that took effect. It
    /// ends with that operation, and explains its read and the earlier reads of its process.
    Views(Vec<(ProcessId, Vec<OperationId>)>),
    /// The session guarantees, which constrain single reads and need no order as a certificate.
    ReadByRead,
}

impl Certificate {
    pub(super) fn order(graph: &Graph, nodes: &[u32]) -> Self {
        Self::Order(nodes.iter().map(|node| graph.id(*node)).collect())
    }
}
