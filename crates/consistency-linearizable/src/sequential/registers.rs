//! Sequential consistency of registers with distinct values, where each read identifies its write.
//!
//! It applies if every operation is a read, a write, or a compare-and-set that succeeded or is indeterminate, and no value
//! that was read has two possible writes. The initial value counts as a write.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    budget::Budget,
    graph::{Access, Graph, Source},
    schedule::{Schedule, schedule},
    shrink,
};
use crate::{
    Judgement, Limits, Model, Operation, OperationId, Role, Shape, Value,
    linearizable::{Attempt, Outcome, Stuck, forget},
};

/// The most operations that are accepted: each has up to three vertices, numbered in 32 bits.
const OPERATIONS_MAX: usize = (u32::MAX / 8) as usize;

pub(super) struct Registers {
    accesses: Vec<Access>,
    /// The operation of each access.
    ids: Vec<OperationId>,
    /// The accesses that returned ok.
    known: Vec<usize>,
}

impl Registers {
    /// `None` for a history to which this check does not apply. `processes` lists the operations that did not fail.
    pub(super) fn new<M: Model>(
        model: &M,
        history: &[Operation<M::Input, M::Output>],
        processes: &[Vec<OperationId>],
    ) -> Option<Self> {
        if model.shape() != Some(Shape::Register) || history.len() > OPERATIONS_MAX {
            return None;
        }
        let mut registers = Self { accesses: Vec::new(), ids: Vec::new(), known: Vec::new() };
        let mut keys = BTreeMap::new();
        // The access that wrote each value; `None` if there are several.
        let mut writes: BTreeMap<(u32, &Value), Option<u32>> = BTreeMap::new();
        let mut reads = Vec::new();
        for (process, id) in
            (0..).zip(processes).flat_map(|(it, own)| own.iter().map(move |id| (it, *id)))
        {
            let operation = history.get(id.0)?;
            let (input, output) = (&operation.input, operation.completion.output());
            let (read, written) = match model.role(input, output) {
                Some(Role::Nothing) => continue,
                Some(Role::Observe(value)) => (Some(value), None),
                Some(Role::Insert(value)) => (None, Some(value)),
                _ => model.swap(input, output).map(|(old, new)| (Some(old), Some(new)))?,
            };
            let (fresh, index) = (keys.len() as u32, registers.accesses.len());
            let (key, initial) =
                keys.entry(model.key(input)).or_insert_with_key(|key| (fresh, model.initial(key)));
            if let Some(value) = written {
                writes
                    .entry((*key, value))
                    .and_modify(|it| *it = None)
                    .or_insert(Some(index as u32));
            }
            if let Some(value) = read {
                // An indeterminate compare-and-set is legal in every state, and changes only the one that it expects.
                let after = model.step(initial, input, output);
                reads.push((
                    index,
                    value,
                    after.is_some_and(|it| output.is_some() || it != *initial),
                ));
            }
            registers.known.extend(output.map(|_| index));
            registers.ids.push(id);
            registers.accesses.push(Access {
                process,
                key: *key,
                source: Source::Nothing,
                is_write: written.is_some(),
                call: operation.call.position,
                end: operation.return_position(),
            });
        }
        for (index, value, is_initial) in reads {
            let access = &mut registers.accesses[index];
            access.source = match (writes.get(&(access.key, value)), is_initial) {
                (None, true) => Source::Initial,
                (None, false) => Source::Nowhere,
                (Some(Some(write)), false) => Source::Write(*write),
                (Some(_), _) => return None,
            };
        }
        Some(registers)
    }

    pub(super) fn decide<M: Model>(
        &self,
        model: &M,
        history: &[Operation<M::Input, M::Output>],
        limits: &Limits,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Judgement<Vec<OperationId>> {
        let graph = Graph::new(&self.accesses, &self.known);
        let node = |number: u32| &graph.nodes[number as usize];
        match schedule(&graph, &mut Budget::new(limits, u64::MAX, keep_going)) {
            Err(reason) => Judgement::Unknown(reason),
            Ok(Schedule::Order(order)) => Judgement::Holds(
                order.into_iter().map(|it| self.ids[node(it).access as usize]).collect(),
            ),
            Ok(Schedule::Conflict(nodes)) => {
                let required = nodes.into_iter().map(node).filter(|it| it.is_required);
                let mut core: Vec<usize> = required.map(|it| it.access as usize).collect();
                debug_assert_ne!(
                    self.attempt(&core, limits, u64::MAX, &mut || true).is_violated,
                    Some(false),
                    "the proof suffices"
                );
                let is_pure = |access: usize| !self.accesses[access].is_write;
                let is_minimal =
                    forget(&mut core, &is_pure, limits.shrink_steps_max, &mut |rest, steps_max| {
                        self.attempt(rest, limits, steps_max, keep_going)
                    });
                let mut operations: Vec<_> = core.into_iter().map(|it| self.ids[it]).collect();
                operations.sort_unstable();
                Judgement::Violated(shrink::anomaly(model, history, operations, is_minimal).into())
            }
        }
    }

    /// Tests whether the history is violated when only the results of `core` are known.
    fn attempt(
        &self,
        core: &[usize],
        limits: &Limits,
        steps_max: u64,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Attempt {
        let mut budget = Budget::new(limits, steps_max, keep_going);
        let outcome = schedule(&Graph::new(&self.accesses, core), &mut budget);
        let outcome = outcome.map_or_else(Outcome::Unknown, |schedule| match schedule {
            Schedule::Order(_) => Outcome::Holds(Vec::new()),
            Schedule::Conflict(_) => Outcome::Violated(Stuck::default()),
        });
        Attempt::new(&outcome, budget.steps() + core.len() as u64)
    }
}
