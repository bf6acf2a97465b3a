//! Compact table of one object's operations, the input of the log-linear checkers. Building it also
//! determines whether such a checker applies.

use alloc::vec::Vec;

use super::cancellation::Cancellation;
use crate::{
    Completion, Model, Operation, OperationId, OperationOf, Role, Shape, UnknownReason, Value,
    intern::Interner,
};

/// The rank of an event that never happens: the return of an indeterminate operation, or the
/// removal of a value that is never removed.
pub(super) const NEVER: u32 = u32::MAX;
/// Marks the absence of a row or a value.
pub(super) const NONE: u32 = u32::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Insert,
    Remove,
    Discard,
    Observe,
    Absent,
    Empty,
}

/// Longer histories fall back to the general search.
const HISTORY_MAX: usize = (u32::MAX / 8) as usize;

/// One operation. Its call and return are *ranks*: event positions, numbered densely from 1. Rank 0
/// is before every event.
#[derive(Clone, Copy, Debug)]
pub(super) struct Row {
    /// Index in the history.
    pub(super) id: u32,
    pub(super) call: u32,
    /// [`NEVER`] for an indeterminate operation.
    pub(super) end: u32,
    /// The interned ID of the value, or [`NONE`].
    pub(super) value: u32,
    pub(super) kind: Kind,
}

#[derive(Debug)]
pub(super) struct Columns {
    pub(super) rows: Vec<Row>,
    pub(super) values_count: usize,
    /// Only filled for priority queues, whose checker compares values.
    pub(super) values: Vec<Value>,
    /// The greatest rank of an event.
    pub(super) last: u32,
}

/// Builds [`Columns`], one operation at a time.
pub(super) struct Collector {
    shape: Shape,
    ranks: Ranks,
    rows: Vec<Row>,
    values: Interner<Value>,
    seen: Vec<ValueUsage>,
}

impl Collector {
    /// Creates a collector with capacity for `operations` rows.
    pub(super) fn new(shape: Shape, ranks: Ranks, operations: usize) -> Self {
        Self {
            shape,
            ranks,
            rows: Vec::with_capacity(operations),
            values: Interner::new(),
            seen: Vec::new(),
        }
    }

    /// Adds the next operation. Returns `false` if the fast check does not apply: a value is
    /// inserted twice, the shape does not support the operation, or the removed value is unknown.
    pub(super) fn push<M: Model>(
        &mut self,
        model: &M,
        id: usize,
        operation: &OperationOf<M>,
    ) -> bool {
        let output = match &operation.completion {
            Completion::Fail { .. } => return true,
            completion => completion.output(),
        };
        let (kind, value) = match model.role(&operation.input, output) {
            Some(Role::Nothing) => return true,
            role => match role.and_then(kind_of) {
                Some(kind) => kind,
                None => return false,
            },
        };

        let row = Row {
            id: id as u32,
            call: self.ranks.rank(operation.call.position),
            end: match output {
                Some(_) => self.ranks.rank(operation.return_position()),
                None => NEVER,
            },
            value: NONE,
            kind,
        };
        self.add(row, value)
    }

    /// Interns `value` and appends its row. Returns `false` if the fast check does not apply.
    fn add(&mut self, mut row: Row, value: Option<&Value>) -> bool {
        if !is_supported(self.shape, row.kind, row.end != NEVER) {
            return false;
        }

        row.value = value.map_or(NONE, |value| self.values.intern(value.clone()));
        if self.values.len() > self.seen.len() {
            self.seen.push(ValueUsage::default());
        }
        if let Some(seen) = self.seen.get_mut(row.value as usize) {
            match row.kind {
                Kind::Insert if seen.is_inserted => return false,
                Kind::Insert => seen.is_inserted = true,
                Kind::Remove | Kind::Observe => seen.is_required = true,
                Kind::Discard | Kind::Absent | Kind::Empty => {}
            }
        }

        self.rows.push(row);
        true
    }

    pub(super) fn finish(self) -> Columns {
        let (mut rows, seen) = (self.rows, self.seen);
        // Drop indeterminate inserts whose value was never observed: no operation depends on them.
        let is_required = |value: u32| seen.get(value as usize).is_some_and(|it| it.is_required);
        rows.retain(|row| row.kind != Kind::Insert || row.end != NEVER || is_required(row.value));

        Columns {
            rows,
            values_count: self.values.len(),
            values: match self.shape {
                Shape::PriorityQueue => self.values.into_values(),
                _ => Vec::new(),
            },
            last: self.ranks.last(),
        }
    }
}

impl Columns {
    /// The columns of these operations, or `None` if the fast check does not apply.
    pub(super) fn collect<M: Model>(
        model: &M,
        shape: Shape,
        history: &[Operation<M::Input, M::Output>],
        operations: &[OperationId],
        cancel: &mut Cancellation<'_>,
    ) -> Result<Option<Self>, UnknownReason> {
        // The upper bits of indices are reserved for flags.
        if history.len() >= HISTORY_MAX {
            return Ok(None);
        }
        let Some(ranks) = Ranks::of(history, operations) else {
            return Ok(None);
        };

        let mut collector = Collector::new(shape, ranks, operations.len());
        for &id in operations {
            cancel.step()?;
            let operation = history.get(id.0);
            if operation.is_some_and(|operation| !collector.push(model, id.0, operation)) {
                return Ok(None);
            }
        }
        Ok(Some(collector.finish()))
    }

    pub(super) fn row(&self, index: u32) -> Option<&Row> {
        self.rows.get(index as usize)
    }
}

#[derive(Clone, Copy, Default)]
struct ValueUsage {
    is_inserted: bool,
    is_required: bool,
}

/// Returns `None` for a role that the per-value checkers do not support.
const fn kind_of(role: Role<'_>) -> Option<(Kind, Option<&Value>)> {
    Some(match role {
        Role::Insert(value) => (Kind::Insert, Some(value)),
        Role::Remove(value) => (Kind::Remove, Some(value)),
        Role::Discard(value) => (Kind::Discard, Some(value)),
        Role::Observe(value) => (Kind::Observe, Some(value)),
        Role::ObserveAbsent(value) => (Kind::Absent, Some(value)),
        Role::ObserveEmpty => (Kind::Empty, None),
        _ => return None,
    })
}

/// Whether the check of this shape supports such an operation.
const fn is_supported(shape: Shape, kind: Kind, has_returned: bool) -> bool {
    match (shape, kind) {
        (_, Kind::Insert) | (Shape::Set, Kind::Discard) => true,
        (Shape::Register, Kind::Observe)
        | (Shape::Set, Kind::Remove | Kind::Observe | Kind::Absent)
        | (Shape::Queue | Shape::Stack | Shape::PriorityQueue, Kind::Remove | Kind::Empty) => {
            has_returned
        }
        _ => false,
    }
}

/// Maps positions to ranks that keep order and ties.
pub(super) enum Ranks {
    /// The positions are dense enough to be used directly: the smallest position, and the greatest
    /// rank.
    Shifted(u64, u32),
    Sorted(Vec<u64>),
}

impl Ranks {
    /// Uses the positions `0..events` directly. Returns `None` if the object's operations are too
    /// sparse among them, or if there are too many events.
    pub(super) fn of_events(events: usize, operations: usize) -> Option<Self> {
        let is_dense = events <= operations.saturating_mul(4);
        let last = u32::try_from(events).ok().filter(|_| is_dense)?;
        (last < HISTORY_MAX as u32).then_some(Self::Shifted(0, last))
    }

    fn of<I, O>(history: &[Operation<I, O>], operations: &[OperationId]) -> Option<Self> {
        let (mut least, mut most) = (u64::MAX, 0);
        for &id in operations {
            if let Some(operation) = history.get(id.0) {
                least = least.min(operation.call.position);
                most = most.max(operation.call.position);
                if operation.completion.output().is_some() {
                    most = most.max(operation.return_position());
                }
            }
        }

        let width = most.saturating_sub(least);
        if width <= (operations.len() as u64).saturating_mul(4) {
            let last = u32::try_from(width.saturating_add(1)).ok()?;
            return (last < u32::MAX / 2).then_some(Self::Shifted(least, last));
        }

        let mut positions = Vec::with_capacity(operations.len().saturating_mul(2));
        for &id in operations {
            if let Some(operation) = history.get(id.0) {
                positions.push(operation.call.position);
                if operation.completion.output().is_some() {
                    positions.push(operation.return_position());
                }
            }
        }
        positions.sort_unstable();
        positions.dedup();
        Some(Self::Sorted(positions))
    }

    fn rank(&self, position: u64) -> u32 {
        match self {
            Self::Shifted(least, _) => (position.saturating_sub(*least) as u32).saturating_add(1),
            Self::Sorted(all) => {
                (all.partition_point(|other| *other < position) as u32).saturating_add(1)
            }
        }
    }

    fn last(&self) -> u32 {
        match self {
            Self::Shifted(_, last) => *last,
            Self::Sorted(all) => all.len() as u32,
        }
    }
}
