//! Pruning tables that the general search uses for histories with [tied timestamps](super::ties).
//!
//! One tick of a coarse clock can contain hundreds of operations that are ordered only within each
//! process, so real-time order no longer exposes a wrong choice early. Two rules about values prune
//! such choices instead:
//!
//! - a register's value with a single source cannot be overwritten until all its reads are placed;
//! - a value cannot enter a queue or stack where it blocks another that must be taken before it.

use alloc::{vec, vec::Vec};

use super::partition::Partition;
use crate::indexed::IndexedMap;
use crate::{Model, OperationId, Role, Shape, Value};

/// The pruning tables. Indices refer to the partition's *required* (completed) operations. Without
/// ties, all tables are empty.
#[derive(Debug, Default)]
pub(super) struct TiePruning {
    /// For each required operation, its predecessor in its *chain*: a run of tied operations by one
    /// process.
    pub(super) before_required: Vec<Option<u32>>,
    /// The chain predecessor of each class of *optional* (indeterminate) operations.
    pub(super) before_optional: Vec<Option<u32>>,
    /// For each write, the reads that no other write explains. `None` stands for the initial value.
    pub(super) readers: IndexedMap<Option<u32>, Vec<u32>>,
    /// For each insert into a queue or stack, the operation that removes its value, if there is
    /// one.
    pub(super) takes: IndexedMap<u32, Option<u32>>,
}

/// The writes of one value.
#[derive(Clone, Copy)]
enum Writers {
    One(u32),
    /// Several writes, or one indeterminate write.
    Ambiguous,
}

impl TiePruning {
    /// Builds the tables in O(n log n).
    pub(super) fn new<M: Model>(model: &M, partition: &Partition<'_, M>) -> Self {
        let Partition { required, optional, ties, .. } = partition;
        if ties.is_empty() {
            return Self::default();
        }

        // A shrunk partition lacks some operations of its chains.
        let mut chains: IndexedMap<usize, Vec<u32>> = IndexedMap::new();
        let mut before_required = vec![None; required.len()];
        for (index, operation) in required.iter().enumerate() {
            if let Some(link) = ties.link(operation.id) {
                let chain = chains.entry(link.chain).or_default();
                before_required[index] = chain.last().copied();
                chain.push(index as u32);
            }
        }

        let before = |&(call, id): &(u64, OperationId)| {
            let chain = chains.get(&ties.link(id)?.chain)?;
            let count = chain.partition_point(|index| required[*index as usize].call < call);
            chain[..count].last().copied()
        };
        Self {
            before_required,
            before_optional: optional.iter().map(|it| before(it.members.first()?)).collect(),
            readers: readers(model, partition).unwrap_or_default(),
            takes: takes(model, partition).unwrap_or_default(),
        }
    }

    /// Whether these tables prune orders that could still be extended.
    pub(super) fn looks_ahead(&self) -> bool {
        !self.readers.is_empty() || !self.takes.is_empty()
    }
}

/// Builds the `readers` table. Returns `None` unless the object is a register with only reads and
/// writes.
fn readers<M: Model>(
    model: &M,
    partition: &Partition<'_, M>,
) -> Option<IndexedMap<Option<u32>, Vec<u32>>> {
    model.shape().filter(|shape| *shape == Shape::Register)?;

    let mut writers: IndexedMap<&Value, Writers> = IndexedMap::new();
    let mut reads = Vec::new();
    for (index, operation) in (0..).zip(&partition.required) {
        match (model.role(operation.input, Some(operation.output))?, operation.is_pure) {
            (Role::Insert(value), false) => {
                let is_new = !writers.contains_key(&value);
                writers
                    .insert(value, if is_new { Writers::One(index) } else { Writers::Ambiguous });
            }
            (Role::Observe(value), true) => reads.push((index, operation, value)),
            (Role::Nothing, true) => {}
            _ => return None,
        }
    }
    for class in &partition.optional {
        let Role::Insert(value) = model.role(class.input, None)? else { return None };
        writers.insert(value, Writers::Ambiguous);
    }

    let initial = model.initial(&partition.key);
    let mut readers: IndexedMap<Option<u32>, Vec<u32>> = IndexedMap::new();
    for (index, read, value) in reads {
        let fits_initial = model.step(&initial, read.input, Some(read.output)).is_some();
        let source = match (writers.get(&value), fits_initial) {
            (None, true) => None,
            (Some(Writers::One(write)), false) => Some(*write),
            _ => continue,
        };
        readers.entry(source).or_default().push(index);
    }
    Some(readers)
}

/// Builds the `takes` table. Returns `None` unless the object is a queue or stack of distinct
/// values, without an indeterminate removal.
fn takes<M: Model>(
    model: &M,
    partition: &Partition<'_, M>,
) -> Option<IndexedMap<u32, Option<u32>>> {
    model.shape().filter(|shape| matches!(shape, Shape::Queue | Shape::Stack))?;

    let mut inserts: IndexedMap<&Value, u32> = IndexedMap::new();
    let mut takes: IndexedMap<&Value, u32> = IndexedMap::new();
    for (index, operation) in (0..).zip(&partition.required) {
        let earlier = match model.role(operation.input, Some(operation.output))? {
            Role::Insert(value) => inserts.insert(value, index),
            Role::Remove(value) => takes.insert(value, index),
            _ if operation.is_pure => None,
            _ => return None,
        };
        if earlier.is_some() {
            return None;
        }
    }

    let is_distinct_insert = |input| matches!(model.role(input, None), Some(Role::Insert(value)) if !inserts.contains_key(&value));
    if !partition.optional.iter().all(|class| is_distinct_insert(class.input)) {
        return None;
    }

    let mut by_insert = IndexedMap::new();
    for (value, insert) in inserts {
        by_insert.insert(insert, takes.get(&value).copied());
    }
    Some(by_insert)
}
