//! Brute-force linearizability checker: enumerates every order of a short history.
//!
//! An order explains a history if
//! 1. it has every operation that returned ok, no failed one, and any of the indeterminate ones;
//! 2. an operation that had returned before another was called precedes it;
//! 3. each object, started in its initial state, allows the outputs in that order.
//!
//! The check considers all objects at once and uses neither memoization nor pruning, so that its
//! code can be compared with this definition. It is the test oracle for the faster searches of the
//! crate `consistency`.

use alloc::{boxed::Box, collections::BTreeMap, vec::Vec};

use crate::{
    Completion, Linearization, Model, Operation, OperationId, UnknownReason, Verdict, Violation,
};

/// The maximum number of operations that [`check_every_order`] decides.
pub const OPERATIONS_MAX: usize = 8;

/// Decides whether a history of at most [`OPERATIONS_MAX`] operations is linearizable (Herlihy and
/// Wing 1990). A longer history gives [`UnknownReason::TooManyOperations`];
/// `consistency::check_linearizable` has no such limit.
///
/// Eight concurrent operations have 109,601 orders, including those of their subsets. Shrinking a
/// violation takes at most two more checks for each operation.
///
/// ```
/// use objects::{Completion, Moment, Operation, ProcessId, Register, RegisterInput, RegisterOutput};
/// use objects::{Value, Verdict, check_every_order};
///
/// let operation = |at: u64, input, output| Operation {
///     process: ProcessId(0),
///     call: Moment::at(at),
///     input,
///     completion: Completion::Ok { at: Moment::at(at + 1), output },
/// };
/// let write = operation(0, RegisterInput::write(1), RegisterOutput::Done);
/// let read = |value: i64| operation(2, RegisterInput::read(), RegisterOutput::Value(value.into()));
///
/// let model = Register::new(Value::Int(0));
/// assert!(check_every_order(&model, &[write.clone(), read(1)]).holds());
/// assert!(matches!(check_every_order(&model, &[write, read(0)]), Verdict::Violated(_)));
/// ```
pub fn check_every_order<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
) -> Verdict<M::Key> {
    if let Some(first_excess) = history.get(OPERATIONS_MAX) {
        let key = model.key(&first_excess.input);
        return Verdict::Unknown { key, reason: UnknownReason::TooManyOperations };
    }

    let calls = (0..).map(OperationId).zip(history).filter_map(|(id, operation)| {
        let is_ok = matches!(operation.completion, Completion::Ok { .. });
        is_ok.then_some((operation.call.position, id))
    });
    let known = in_order_of_calls(calls.collect());

    let mut search = Search::new(model, history, &known);
    if search.find() {
        Verdict::Holds(by_object(model, history, &search.order))
    } else {
        Verdict::Violated(Box::new(minimal_violation(model, history, known)))
    }
}

/// Sorts operations by call position. Not generic, so that the sort is compiled once.
fn in_order_of_calls(mut calls: Vec<(u64, OperationId)>) -> Vec<OperationId> {
    calls.sort_unstable();
    calls.into_iter().map(|(_, id)| id).collect()
}

fn by_object<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    order: &[OperationId],
) -> Linearization<M::Key> {
    let mut orders: BTreeMap<M::Key, Vec<OperationId>> = BTreeMap::new();
    for operation in history {
        orders.entry(model.key(&operation.input)).or_default();
    }
    for id in order {
        let of_object = history.get(id.0).and_then(|it| orders.get_mut(&model.key(&it.input)));
        if let Some(of_object) = of_object {
            of_object.push(*id);
        }
    }
    Linearization { orders: orders.into_iter().collect() }
}

/// The search for an order.
struct Search<'a, M: Model> {
    model: &'a M,
    candidates: Vec<Candidate<'a, M>>,
    states: BTreeMap<M::Key, M::State>,
    order: Vec<OperationId>,
    /// The order that explains the most results so far. `placed_max` is that number of results.
    longest: Vec<OperationId>,
    placed_max: usize,
    /// The operations with known results that real-time order allowed after `longest`.
    blocked: Vec<OperationId>,
}

/// An operation that may appear in the order.
struct Candidate<'a, M: Model> {
    id: OperationId,
    key: M::Key,
    input: &'a M::Input,
    /// `None` if the result is unknown, in which case the operation may be omitted.
    output: Option<&'a M::Output>,
    call: u64,
    end: u64,
}

impl<'a, M: Model> Search<'a, M> {
    /// Keeps the results of the `known` operations, and treats all others as indeterminate.
    fn new(
        model: &'a M,
        history: &'a [Operation<M::Input, M::Output>],
        known: &[OperationId],
    ) -> Self {
        let others = (0..history.len()).map(OperationId).filter(|id| !known.contains(id));
        let candidate = |id: OperationId| {
            let Operation { call, input, completion, .. } = history.get(id.0)?;
            let is_known = known.contains(&id);
            // Without its result, an operation that changes nothing does not matter.
            let is_irrelevant = !is_known && model.is_pure(input, completion.output());
            if is_irrelevant || matches!(completion, Completion::Fail { .. }) {
                return None;
            }

            let (output, end) = match completion {
                Completion::Ok { at, output } if is_known => (Some(output), at.position),
                _ => (None, u64::MAX),
            };
            let (key, call) = (model.key(input), call.position);
            Some(Candidate { id, key, input, output, call, end: end.max(call) })
        };

        Self {
            model,
            candidates: known.iter().copied().chain(others).filter_map(candidate).collect(),
            states: BTreeMap::new(),
            order: Vec::new(),
            longest: Vec::new(),
            placed_max: 0,
            blocked: Vec::new(),
        }
    }

    /// Whether some order that begins with `self.order` explains the results. If so, `self.order`
    /// is that order.
    fn find(&mut self) -> bool {
        let is_required = |it: &&Candidate<'a, M>| it.output.is_some();
        let required = self.candidates.iter().filter(is_required);
        let open: Vec<_> = required.clone().filter(|it| !self.order.contains(&it.id)).collect();
        let Some(first_end) = open.iter().map(|it| it.end).min() else {
            return true;
        };

        let placed = required.count().saturating_sub(open.len());
        if placed > self.placed_max || self.blocked.is_empty() {
            self.placed_max = placed;
            self.blocked = open.iter().filter(|it| it.call <= first_end).map(|it| it.id).collect();
            self.longest.clone_from(&self.order);
        }

        for index in 0..self.candidates.len() {
            let Some(next) = self.candidates.get(index) else { continue };
            if next.call > first_end || self.order.contains(&next.id) {
                continue;
            }
            let before = self.states.get(&next.key).cloned();
            let state = before.clone().unwrap_or_else(|| self.model.initial(&next.key));
            let Some(after) = self.model.step(&state, next.input, next.output) else { continue };

            let key = next.key.clone();
            self.order.push(next.id);
            self.states.insert(key.clone(), after);
            if self.find() {
                return true;
            }

            self.order.pop();
            self.states.insert(key, state);
        }
        false
    }
}

/// Builds a 1-minimal counterexample for a non-linearizable history. `known` lists its successful
/// operations in call order.
fn minimal_violation<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    known: Vec<OperationId>,
) -> Violation<M::Key> {
    let is_violated = |core: &[OperationId]| !Search::new(model, history, core).find();
    // Start from the shortest prefix that is a violation.
    let end = (1..known.len()).find(|end| known.get(..*end).is_some_and(is_violated));
    let mut core = known.clone();
    core.truncate(end.unwrap_or(known.len()));

    for id in core.clone() {
        let rest: Vec<OperationId> = core.iter().copied().filter(|other| *other != id).collect();
        if is_violated(&rest) {
            core = rest;
        }
    }
    core.sort_unstable();
    // The core is not empty, because a history without results is linearizable.
    let key = model.key(&history[core[0].0].input);

    let mut whole = Search::new(model, history, &known);
    whole.candidates.retain(|it| it.key == key);
    whole.find();

    let mut rest = Search::new(model, history, &core).candidates;
    let last_end = rest.iter().filter(|it| it.output.is_some()).map(|it| it.end).max().unwrap_or(0);
    rest.retain(|it| it.output.is_none() && it.key == key && it.call <= last_end);
    let mut forgotten: Vec<OperationId> = rest.into_iter().map(|it| it.id).collect();
    forgotten.sort_unstable();

    Violation {
        key,
        operations: core,
        forgotten,
        is_minimal: true,
        longest: whole.longest,
        blocked: whole.blocked,
    }
}
