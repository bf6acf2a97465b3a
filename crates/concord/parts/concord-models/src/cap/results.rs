//! Results of the partition experiments on one protocol, as plain data.

use cap_model::evidence::ControlKind;
use cap_model::measure::Cell;
use cap_model::{Operation, Side};
use transport::NodeId;

use super::shapes::Family;

/// The results of all experiments on one protocol.
#[derive(Debug, Default)]
pub struct Results {
    /// The protocol's names for its update and its observation.
    pub operations: [&'static str; 2],
    /// The number of two-sided splits.
    pub splits: usize,
    /// Each placement of two clients on opposite sides of a split.
    pub cases: Vec<CaseRow>,
    /// The control experiments, which must show no violation.
    pub controls: Vec<ControlRow>,
    /// Availability, latency and consistency for each partition, side and operation.
    pub cells: Vec<CellRow>,
    /// The individual responses from which the cells are computed.
    pub trials: Vec<TrialRow>,
    /// Runs that ended without a verdict.
    pub failures: Vec<String>,
}

/// One placement of two clients on two sides.
#[derive(Debug)]
pub struct CaseRow {
    /// One side of the split.
    pub side: Side,
    /// The node that receives the update.
    pub update_at: NodeId,
    /// The node that receives the observation.
    pub observe_at: NodeId,
    /// The result.
    pub found: Found,
}

/// One placement of two clients in a control experiment.
#[derive(Debug)]
pub struct ControlRow {
    /// The condition under which the protocol must serve both clients.
    pub kind: ControlKind,
    /// The node that receives the update.
    pub update_at: NodeId,
    /// The node that receives the observation.
    pub observe_at: NodeId,
    /// The result.
    pub found: Found,
}

/// The measurement for one partition, side and operation: a cell of the results table.
#[derive(Debug)]
pub struct CellRow {
    /// The family of the partition.
    pub family: Family,
    /// The partition, as text.
    pub shape: String,
    /// The measurement.
    pub cell: Cell,
}

/// One observation that contributes to a cell.
#[derive(Debug)]
pub struct TrialRow {
    /// The partition, as text.
    pub shape: String,
    /// The evidence, as text.
    pub text: String,
}

/// The result of an update and a subsequent observation.
#[derive(Debug)]
pub enum Found {
    /// An operation got no response.
    Unavailable {
        /// The operation that got no response.
        operation: Operation,
        /// Whether the cluster became quiescent, so that no response can ever arrive.
        is_proof: bool,
        /// The evidence.
        text: String,
    },
    /// Both operations completed, and their history is not linearizable.
    NotLinearizable {
        /// The evidence.
        text: String,
    },
    /// Both operations completed, and their history is linearizable.
    Nothing {
        /// The two operations.
        text: String,
    },
    /// The run ended without a verdict.
    Unknown {
        /// The reason.
        text: String,
    },
}

impl Found {
    /// Whether availability or linearizability was violated.
    pub const fn is_witness(&self) -> bool {
        matches!(self, Self::Unavailable { .. } | Self::NotLinearizable { .. })
    }

    /// Whether the run ended without a verdict.
    pub const fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown { .. })
    }

    /// The evidence, as text.
    pub fn text(&self) -> &str {
        match self {
            Self::Unavailable { text, .. }
            | Self::NotLinearizable { text }
            | Self::Nothing { text }
            | Self::Unknown { text } => text,
        }
    }
}

impl std::fmt::Display for CaseRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { side, update_at, observe_at, found } = self;
        write!(f, "{side} is cut off; clients at {update_at} and {observe_at}: {}", found.text())
    }
}

impl std::fmt::Display for ControlRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { kind, update_at, observe_at, found } = self;
        write!(f, "{kind}; clients at {update_at} and {observe_at}: {}", found.text())
    }
}
