//! Log-linear checker for grow-only sets whose reads return all elements.
//!
//! Of any two reads, one must contain the other, so the reads form a chain under inclusion. A value
//! is added after all reads that lack it, and before all reads that contain it. These conditions
//! only put lower bounds on linearization points. So, in the order of the chain, each add and read
//! gets the earliest point that its call and its predecessors allow. If that point is after its
//! return, no other choice helps: the operation conflicts with the one whose call imposed the
//! bound.
//!
//! The time is O(n log n) plus the total length of the reads. Histories with a `contains`, a
//! remove, or a value that is added twice are left to the general search.

use alloc::{boxed::Box, vec, vec::Vec};

use super::{cancellation::Cancellation, finding::Decision};
use crate::order::Arrange;
use crate::{
    Completion, Model, Operation, OperationId, Role, UnknownReason, Value, Violation,
    intern::Interner,
};

/// An add or a read, with the positions of its call and return.
#[derive(Clone, Copy)]
struct Item {
    id: OperationId,
    call: u64,
    end: u64,
    is_read: bool,
}

/// A linearization point, and the operation whose call determined it.
type Point = (u64, Option<Item>);

struct Read {
    item: Item,
    /// The interned IDs of the values.
    values: Vec<u32>,
}

struct SetHistory {
    /// The add operation for each value ID.
    adds: Vec<Option<Item>>,
    /// Sorted by length, so that each read contains those before it.
    reads: Vec<Read>,
    /// A read that contains a duplicate value.
    repeats: Option<OperationId>,
}

/// Checks a grow-only set. Returns `None` if the history has no read of all elements, or has
/// unsupported operations.
pub(super) fn decide<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    key: &M::Key,
    operations: &[OperationId],
    cancel: &mut Cancellation<'_>,
) -> Result<Option<Decision<M::Key>>, UnknownReason> {
    let Some(set) = collect(model, history, operations, cancel)? else {
        return Ok(None);
    };

    Ok(Some(match set.order(cancel)? {
        Ok(order) => Decision::Holds(order),
        Err(mut core) => {
            core.sort_unstable();
            core.dedup();

            let until = core.iter().filter_map(|id| history.get(id.0));
            let until = until.map(Operation::return_position).max().unwrap_or(0);
            let adds = set.adds.iter().flatten();
            let early = adds.filter(|add| add.call <= until && !core.contains(&add.id));
            let mut forgotten: Vec<OperationId> = early.map(|add| add.id).collect();
            forgotten.sort_unstable();
            Decision::Violated(Box::new(Violation {
                key: key.clone(),
                operations: core,
                forgotten,
                is_minimal: true,
                longest: Vec::new(),
                blocked: Vec::new(),
            }))
        }
    }))
}

fn collect<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    operations: &[OperationId],
    cancel: &mut Cancellation<'_>,
) -> Result<Option<SetHistory>, UnknownReason> {
    let mut numbers: Interner<&Value> = Interner::new();
    let mut adds: Vec<Option<Item>> = Vec::new();
    let mut reads = Vec::new();
    for &id in operations {
        cancel.step()?;
        let Some(operation) = history.get(id.0) else {
            continue;
        };
        if matches!(operation.completion, Completion::Fail { .. }) {
            continue;
        }

        let output = operation.completion.output();
        let role = model.role(&operation.input, output);
        let item = Item {
            id,
            is_read: matches!(role, Some(Role::ObserveAll(_))),
            call: operation.call.position,
            end: operation.return_position(),
        };
        match role {
            Some(Role::Nothing) => {}
            Some(Role::Insert(value)) => {
                let number = numbers.intern(value) as usize;
                adds.resize(numbers.len(), None);
                if let Some(add) = adds.get_mut(number)
                    && add.replace(item).is_some()
                {
                    return Ok(None);
                }
            }
            // A set cannot contain duplicates.
            Some(Role::ObserveAll(values)) if has_repeats(values) => {
                return Ok(Some(SetHistory {
                    adds: Vec::new(),
                    reads: Vec::new(),
                    repeats: Some(id),
                }));
            }
            Some(Role::ObserveAll(values)) if !values.is_sorted() => return Ok(None),
            Some(Role::ObserveAll(values)) => {
                let values = values.iter().map(|value| numbers.intern(value));
                reads.push(Read { item, values: values.collect() });
            }
            _ => return Ok(None),
        }
    }

    adds.resize(numbers.len(), None);
    reads.arrange_by_key(|read| read.values.len());
    Ok((!reads.is_empty()).then_some(SetHistory { adds, reads, repeats: None }))
}

/// Whether two adjacent values are equal.
fn has_repeats(values: &[Value]) -> bool {
    values.windows(2).any(|pair| matches!(pair, [one, next] if one == next))
}

impl SetHistory {
    /// Returns a linearization, or the conflicting operations.
    fn order(
        &self,
        cancel: &mut Cancellation<'_>,
    ) -> Result<Result<Vec<OperationId>, Vec<OperationId>>, UnknownReason> {
        if let Some(read) = self.repeats {
            return Ok(Err(vec![read]));
        }

        // For each value, the 1-based index of the last read that contained it.
        let mut seen_by = vec![0_usize; self.adds.len()];
        let mut points: Vec<(u64, usize, OperationId)> = Vec::new();
        // Lower bounds for the next point: after all reads so far, and after all reads and adds.
        let (mut after_reads, mut after_all): (Point, Point) = ((0, None), (0, None));
        let mut before: Option<&Read> = None;
        for (number, read) in (1..).zip(&self.reads) {
            let is_longer = before.is_some_and(|it| it.values.len() < read.values.len());
            if is_longer {
                after_reads = after_all;
            }

            let mut known = 0;
            for value in &read.values {
                cancel.step()?;
                let Some(Some(add)) = self.adds.get(*value as usize) else {
                    return Ok(Err(vec![read.item.id]));
                };
                if add.call > read.item.end {
                    return Ok(Err(vec![read.item.id]));
                }

                let Some(seen) = seen_by.get_mut(*value as usize) else {
                    continue;
                };
                if *seen > 0 {
                    known += 1;
                } else {
                    let point = latest(after_reads, *add);
                    if point.0 > add.end {
                        return Ok(Err(contradiction(*add, point, before)));
                    }
                    points.push((point.0, points.len(), add.id));
                    after_all = if point.0 > after_all.0 { point } else { after_all };
                }
                *seen = number;
            }

            if let Some(before) = before.filter(|before| before.values.len() != known) {
                return Ok(Err(vec![before.item.id, read.item.id]));
            }
            let point = latest(after_all, read.item);
            if point.0 > read.item.end {
                return Ok(Err(contradiction(read.item, point, None)));
            }
            points.push((point.0, points.len(), read.item.id));
            after_all = point;
            before = Some(read);
        }

        // Adds that no read observed must follow all reads.
        for (add, _) in self.adds.iter().zip(&seen_by).filter(|(_, seen)| **seen == 0) {
            cancel.step()?;
            // An indeterminate add may never have taken effect.
            let Some(add) = add.filter(|add| add.end != u64::MAX) else {
                continue;
            };
            let point = latest(after_all, add);
            if point.0 > add.end {
                return Ok(Err(contradiction(add, point, before)));
            }
            points.push((point.0, points.len(), add.id));
        }

        points.sort_unstable();
        Ok(Ok(points.into_iter().map(|(_, _, id)| id).collect()))
    }
}

fn latest(bound: Point, item: Item) -> Point {
    if item.call > bound.0 { (item.call, Some(item)) } else { bound }
}

/// Builds the counterexample for an operation that returned too early: `item`, and the read that
/// must precede it but was called later.
///
/// If the bound came from an add, only that add's call matters, and a counterexample always
/// includes the calls. Two adds are ordered by `between`, a read that contains only the first.
fn contradiction(item: Item, (_, cause): Point, between: Option<&Read>) -> Vec<OperationId> {
    let cause = cause.filter(|cause| cause.is_read);
    let other = cause.or(between.map(|read| read.item));
    let both = [Some(item), other].into_iter().flatten();
    both.map(|item| item.id).collect()
}
