//! Log-linear checkers (*fast checks*) for specific data types whose inserted values are distinct.
//! They take O(n log n) time and O(n) memory, and do not search. The register algorithm is from
//! Gibbons and Korach 1997. The technique of deciding one value at a time is from Lee and Mathur
//! 2025, "Efficient decrease-and-conquer linearizability monitoring". The header of each submodule
//! proves its algorithm.
//!
//! All the proofs use linearization *points*. A history is linearizable exactly when every
//! operation can be given a point between its call and its return, such that the resulting order
//! explains the outputs. Operations may share a point, and are then ordered among themselves.
//! Points are *ranks*: the positions of the calls and returns in the history. Each proof shows that
//! no point between two ranks is needed.
//!
//! An *insert* adds a value to the object, and a *take* removes and returns one. A failed operation
//! is omitted. An indeterminate insert (one with an unknown outcome) is included, without a return,
//! if another operation observed its value. Otherwise it is omitted, which is safe because no
//! operation needs the value. A history with an indeterminate take is left to the general search.
//!
//! A checker reports a violation as a small set of operations, which the general search then
//! confirms. If the search disagrees, it decides the whole history itself. So two independent
//! algorithms support each violation. A linearizable history yields an order that `replay` can
//! verify.

mod cancellation;
mod columns;
mod distinct;
mod finding;
mod priority_queue;
mod queue;
mod register;
mod set;
mod spans;
mod stack;
mod tree;
mod whole_set;

use alloc::{boxed::Box, vec::Vec};

use super::{
    Limits, UnknownReason, Violation,
    partition::Partition,
    search::{Outcome, Search},
    shrink,
    ties::Ties,
};
use crate::{
    Model, Notation, Operation, OperationId, Shape,
    source::{Source as _, Typed},
};
use cancellation::Cancellation;
use columns::{Collector, Columns, Ranks, Row};
use finding::Finding;

pub(super) use finding::Decision;

/// Upper bound on the memory that a fast check uses per operation.
const BYTES_PER_OPERATION: usize = 96;

/// Runs the fast check for the model's shape. Returns `None` if the general search must decide.
pub(super) fn decide<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    key: &M::Key,
    operations: &[OperationId],
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Option<Decision<M::Key>> {
    let shape = model.shape()?;
    if !keep_going() {
        return Some(Decision::Unknown(UnknownReason::Interrupted));
    }
    if operations.len().saturating_mul(BYTES_PER_OPERATION) > limits.bytes_max {
        return Some(Decision::Unknown(UnknownReason::MemoryBound));
    }

    let mut cancel = Cancellation::new(keep_going);
    if matches!(shape, Shape::Set | Shape::Distinct) {
        let decided = if shape == Shape::Set {
            whole_set::decide(model, history, key, operations, &mut cancel)
        } else {
            distinct::decide(model, history, key, operations, &mut cancel)
        };
        match decided {
            Ok(None) => {}
            Ok(Some(Decision::Violated(mut violation))) => {
                set_longest_order(model, history, operations, limits, keep_going, &mut violation);
                return Some(Decision::Violated(violation));
            }
            decision => {
                return decision.unwrap_or_else(|reason| Some(Decision::Unknown(reason)));
            }
        }
    }

    let (finding, rows) = match find(model, shape, history, key, operations, &mut cancel) {
        Ok(found) => found?,
        Err(reason) => return Some(Decision::Unknown(reason)),
    };
    let id = |row: u32| Some(OperationId(rows.get(row as usize)?.id as usize));
    match finding {
        Finding::Order(order) => Some(Decision::Holds(order.into_iter().filter_map(id).collect())),
        Finding::Conflict(conflict) => {
            let mut core: Vec<OperationId> = conflict.into_iter().filter_map(id).collect();
            core.sort_unstable();
            core.dedup();
            drop(rows);
            let mut violation = confirm_violation(model, history, key, &core, limits, keep_going)?;
            set_longest_order(model, history, operations, limits, keep_going, &mut violation);
            Some(Decision::Violated(Box::new(violation)))
        }
        Finding::NotApplicable => None,
    }
}

/// The longest partial linearization is computed only for objects with at most this many
/// operations.
const ORDERED_MAX: usize = 100_000;

/// Recomputes `longest` and `blocked` over all operations of the object, because the counterexample
/// contains only some of them.
fn set_longest_order<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    operations: &[OperationId],
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
    violation: &mut Violation<M::Key>,
) {
    (violation.longest, violation.blocked) = (Vec::new(), Vec::new());
    if operations.len() > ORDERED_MAX || limits.shrink_steps_max == 0 {
        return;
    }

    let partition = Partition::of(model, history, &violation.key, operations);
    let steps_max = (operations.len() as u64).saturating_mul(2);
    let steps_max = steps_max.saturating_add(10_000).min(limits.shrink_steps_max);
    let mut search = Search::new(model, &partition, limits, Some(steps_max));
    let stuck = match search.run(keep_going) {
        Outcome::Violated(stuck) => stuck,
        _ => search.longest_so_far(),
    };
    (violation.longest, violation.blocked) = (stuck.longest, stuck.blocked);
}

fn find<M: Model>(
    model: &M,
    shape: Shape,
    history: &[Operation<M::Input, M::Output>],
    key: &M::Key,
    operations: &[OperationId],
    cancel: &mut Cancellation<'_>,
) -> Result<Option<(Finding, Vec<Row>)>, UnknownReason> {
    let Some(columns) = Columns::collect(model, shape, history, operations, cancel)? else {
        return Ok(None);
    };

    let initial = model.initial(key);
    let sees_initial = |row: &Row| {
        let operation = history.get(row.id as usize);
        operation.is_some_and(|it| {
            let output = it.completion.output();
            model.step(&initial, &it.input, output).is_some()
        })
    };
    let finding = check(shape, &columns, &sees_initial, cancel)?;
    Ok(Some((finding, columns.rows)))
}

/// Dispatches to the checker for `shape`. `sees_initial` tests whether a read returned the initial
/// value.
fn check(
    shape: Shape,
    columns: &Columns,
    sees_initial: &dyn Fn(&Row) -> bool,
    cancel: &mut Cancellation<'_>,
) -> Result<Finding, UnknownReason> {
    match shape {
        Shape::Register => register::check(columns, sees_initial, cancel),
        Shape::Set => set::check(columns, cancel),
        Shape::Queue => queue::check(columns, cancel),
        Shape::Stack => stack::check(columns, cancel),
        Shape::PriorityQueue => priority_queue::check(columns, cancel),
        // `Shape::Distinct` is handled by `distinct::decide`.
        _ => Ok(Finding::NotApplicable),
    }
}

/// A linearization of these operations of one object, if a log-linear checker finds one. Operations
/// are converted from events one at a time. `None` is not a verdict: the caller must run the full
/// check.
#[doc(hidden)]
pub fn order_of_events<M: Notation>(
    typed: &Typed<'_, M>,
    shape: Shape,
    key: &M::Key,
    members: &[u32],
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Option<Vec<OperationId>> {
    // These shapes have separate checkers, which compare complete read results.
    let has_separate_checker = matches!(shape, Shape::Set | Shape::Distinct);
    let bytes = members.len().saturating_mul(BYTES_PER_OPERATION);
    if has_separate_checker || bytes > limits.bytes_max || !keep_going() {
        return None;
    }

    let mut cancel = Cancellation::new(keep_going);
    let ranks = Ranks::of_events(typed.history.events_count(), members.len())?;
    let mut collector = Collector::new(shape, ranks, members.len());
    for id in members.iter().map(|member| *member as usize) {
        cancel.step().ok()?;
        if !collector.push(typed.model, id, typed.operation(id)?.as_ref()) {
            return None;
        }
    }
    let columns = collector.finish();

    let initial = typed.model.initial(key);
    let sees_initial = |row: &Row| {
        let operation = typed.operation(row.id as usize);
        operation.is_some_and(|it| {
            let output = it.completion.output();
            typed.model.step(&initial, &it.input, output).is_some()
        })
    };
    let finding = check(shape, &columns, &sees_initial, &mut cancel).ok()?;
    let Finding::Order(order) = finding else {
        return None;
    };

    let id = |row: u32| Some(OperationId(columns.row(row)?.id as usize));
    let mut ids = Vec::with_capacity(order.len());
    ids.extend(order.into_iter().filter_map(id));

    let ties = || Ties::in_call_order(typed, members.iter().map(|member| *member as usize));
    (!typed.history.is_sorted_by_time() || ties().allow(&ids)).then_some(ids)
}

/// Runs the general search on the conflicting operations to build a counterexample. Returns `None`
/// if the search finds them linearizable.
fn confirm_violation<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    key: &M::Key,
    core: &[OperationId],
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Option<Violation<M::Key>> {
    let partition = Partition::of(model, history, key, core);
    let steps_max = Some(limits.shrink_steps_max.max(1));
    let mut search = Search::new(model, &partition, limits, steps_max);
    match search.run(keep_going) {
        Outcome::Violated(stuck) => {
            Some(shrink::shrink(model, &partition, stuck, limits, keep_going))
        }
        Outcome::Unknown(_) => Some(Violation {
            key: key.clone(),
            operations: core.to_vec(),
            forgotten: Vec::new(),
            is_minimal: false,
            longest: Vec::new(),
            blocked: Vec::new(),
        }),
        Outcome::Holds(_) => {
            debug_assert!(
                false,
                "a fast check and the search disagree on {core:?} of {history:#?}"
            );
            None
        }
    }
}
