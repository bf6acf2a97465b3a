//! Result types of the log-linear checkers.

use alloc::{boxed::Box, vec::Vec};

use crate::{OperationId, UnknownReason, Violation};

/// The result of a fast check of one object.
pub(in crate::linearizable) enum Decision<K> {
    Holds(Vec<OperationId>),
    Violated(Box<Violation<K>>),
    Unknown(UnknownReason),
}

/// A linearization or a set of conflicting operations, both as row indices.
pub(super) enum Finding {
    Order(Vec<u32>),
    Conflict(Vec<u32>),
    /// The check does not apply, so the general search must decide.
    NotApplicable,
}

/// Linearization points. Sorting them by point, phase and sequence number gives the linearization.
pub(super) struct Points {
    /// `point << 2 | phase`, sequence, row.
    points: Vec<(u64, u32, u32)>,
}

impl Points {
    pub(super) fn with_capacity(rows: usize) -> Self {
        Self { points: Vec::with_capacity(rows) }
    }

    /// Assigns a linearization point to an operation. `phase` (0 to 3) breaks ties within a point.
    pub(super) fn place(&mut self, point: u32, phase: u64, sequence: u32, row: u32) {
        self.points.push((u64::from(point) << 2 | phase, sequence, row));
    }

    pub(super) fn into_order(self) -> Vec<u32> {
        let mut points = self.points;
        points.sort_unstable();
        points.into_iter().map(|(_, _, row)| row).collect()
    }
}
