//! Evidence for a lower bound on staleness.

use alloc::vec::Vec;

use crate::history::OperationId;

/// The reason why a history is not k-atomic.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum StaleEvidence {
    /// In every order all of these k writes lie between a write and a read of its value.
    Between {
        /// The write; `None` for the initial value.
        write: Option<OperationId>,
        /// The read.
        read: OperationId,
        /// The k writes.
        between: Vec<OperationId>,
    },
    /// These operations alone have no k-atomic order.
    NoOrder {
        /// The operations, ascending.
        operations: Vec<OperationId>,
    },
}
