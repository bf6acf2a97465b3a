//! The input of the general search: the operations of a history, grouped by process.

use alloc::{collections::BTreeMap, vec::Vec};

use crate::indexed::{IndexedMap, IndexedSet};
use crate::order::Arrange;
use crate::{Completion, Model, NotCheckable, Operation, OperationId, ProcessId, intern::Interner};

/// An operation that returned successfully. It must follow the earlier ones of its process.
#[derive(Debug)]
pub(super) struct Required<'a, M: Model> {
    pub(super) id: OperationId,
    pub(super) call: u64,
    pub(super) input: &'a M::Input,
    pub(super) output: &'a M::Output,
    pub(super) is_pure: bool,
    /// Index into [`Problem::keys`].
    pub(super) key: u32,
    /// Whether its process does not touch this key again.
    pub(super) is_last_of_key: bool,
}

/// A class of indeterminate updates with equal inputs, from any process. An enabled update stays
/// enabled, so the enabled members are interchangeable and only need to be counted.
#[derive(Debug)]
pub(super) struct Optional<'a, M: Model> {
    pub(super) input: &'a M::Input,
    pub(super) key: u32,
}

/// An indeterminate update, which is enabled once the search has ordered `after` required
/// operations of its process.
#[derive(Clone, Copy, Debug)]
pub(super) struct IndeterminateUpdate {
    pub(super) after: u32,
    pub(super) class: u32,
    pub(super) id: OperationId,
}

#[derive(Debug)]
pub(super) struct Process<'a, M: Model> {
    /// Sorted by call.
    pub(super) required: Vec<Required<'a, M>>,
    /// Sorted by `after`.
    pub(super) indeterminate: Vec<IndeterminateUpdate>,
}

impl<M: Model> Process<'_, M> {
    const fn new() -> Self {
        Self { required: Vec::new(), indeterminate: Vec::new() }
    }
}

#[derive(Debug)]
pub(super) struct Problem<'a, M: Model> {
    pub(super) keys: Vec<Key<M>>,
    pub(super) processes: Vec<Process<'a, M>>,
    pub(super) optional: Vec<Optional<'a, M>>,
    pub(super) required_count: usize,
}

#[derive(Debug)]
pub(super) struct Key<M: Model> {
    pub(super) key: M::Key,
    /// The number of processes with a required operation on it.
    pub(super) users: u32,
    /// Whether an indeterminate update may touch it.
    pub(super) has_indeterminate: bool,
}

impl<'a, M: Model> Problem<'a, M> {
    /// Builds the problem for the key `scope`, or for all keys if it is `None`.
    ///
    /// If the sorted list `known` is given, the results of all other operations are forgotten:
    /// reads are omitted, and updates become indeterminate.
    pub(super) fn new(
        model: &M,
        history: &'a [Operation<M::Input, M::Output>],
        scope: Option<&M::Key>,
        known: Option<&[usize]>,
    ) -> Result<Self, NotCheckable> {
        let mut problem = Self {
            keys: Vec::new(),
            processes: Vec::new(),
            optional: Vec::new(),
            required_count: 0,
        };
        let mut key_numbers = BTreeMap::new();
        let mut classes: Interner<&M::Input> = Interner::new();

        for operations in by_process(history)? {
            let mut process = Process::new();
            for id in operations {
                let Some(operation) = history.get(id.0) else {
                    continue;
                };
                let (input, output) = (&operation.input, operation.completion.output());
                let is_pure = model.is_pure(input, output);
                let is_known = known.is_none_or(|known| known.binary_search(&id.0).is_ok());
                let output = output.filter(|_| is_known);
                let key = model.key(input);
                if (output.is_none() && is_pure) || scope.is_some_and(|scope| *scope != key) {
                    continue;
                }

                let key = problem.key(key, &mut key_numbers);
                if let Some(output) = output {
                    process.required.push(Required {
                        id,
                        call: operation.call.position,
                        input,
                        output,
                        is_pure,
                        key,
                        is_last_of_key: false,
                    });
                    continue;
                }

                let class = classes.intern(input);
                if class as usize == problem.optional.len() {
                    problem.optional.push(Optional { input, key });
                }
                problem.keys[key as usize].has_indeterminate = true;
                process.indeterminate.push(IndeterminateUpdate {
                    after: process.required.len() as u32,
                    class,
                    id,
                });
            }
            problem.add(process);
        }
        Ok(problem)
    }

    /// Splits the problem into one subproblem per object.
    pub(super) fn parts(&self) -> Vec<Self> {
        let part = |key: &Key<M>| Self {
            keys: [Key {
                key: key.key.clone(),
                users: 0,
                has_indeterminate: key.has_indeterminate,
            }]
            .into(),
            processes: Vec::new(),
            optional: Vec::new(),
            required_count: 0,
        };
        let mut parts: Vec<Self> = self.keys.iter().map(part).collect();

        // Map each class to its key and its index in that key's subproblem.
        let mut classes = Vec::with_capacity(self.optional.len());
        for Optional { input, key } in &self.optional {
            let part = &mut parts[*key as usize];
            classes.push((*key, part.optional.len() as u32));
            part.optional.push(Optional { input, key: 0 });
        }

        for process in &self.processes {
            let mut by_key: IndexedMap<u32, Process<'a, M>> = IndexedMap::new();
            let mut indeterminate = process.indeterminate.iter().peekable();
            for after in 0..=process.required.len() as u32 {
                while let Some(update) = indeterminate.next_if(|update| update.after <= after) {
                    let (key, class) = classes[update.class as usize];
                    let process = by_key.entry(key).or_insert_with(Process::new);
                    process.indeterminate.push(IndeterminateUpdate {
                        after: process.required.len() as u32,
                        class,
                        id: update.id,
                    });
                }
                if let Some(operation) = process.required.get(after as usize) {
                    let process = by_key.entry(operation.key).or_insert_with(Process::new);
                    process.required.push(Required { key: 0, ..*operation });
                }
            }

            for (key, process) in by_key {
                parts[key as usize].add(process);
            }
        }
        parts
    }

    fn key(&mut self, key: M::Key, numbers: &mut BTreeMap<M::Key, u32>) -> u32 {
        if let Some(number) = numbers.get(&key) {
            return *number;
        }
        let number = self.keys.len() as u32;
        numbers.insert(key.clone(), number);
        self.keys.push(Key { key, users: 0, has_indeterminate: false });
        number
    }

    fn add(&mut self, mut process: Process<'a, M>) {
        let mut seen = IndexedSet::new();
        for operation in process.required.iter_mut().rev() {
            operation.is_last_of_key = seen.insert(operation.key);
        }
        for key in seen {
            self.keys[key as usize].users += 1;
        }
        self.required_count = self.required_count.saturating_add(process.required.len());
        self.processes.push(process);
    }
}

/// The operations of each process in the order of its calls, without the failed ones.
pub(super) fn by_process<I, O>(
    history: &[Operation<I, O>],
) -> Result<Vec<Vec<OperationId>>, NotCheckable> {
    let mut processes: IndexedMap<ProcessId, Vec<OperationId>> = IndexedMap::new();
    for (index, operation) in history.iter().enumerate() {
        if !matches!(operation.completion, Completion::Fail { .. }) {
            let ids = processes.entry(operation.process).or_default();
            ids.push(OperationId(index));
        }
    }

    let mut ordered = Vec::with_capacity(processes.len());
    for (process, mut ids) in processes {
        let call = |id: OperationId| history.get(id.0).map_or(0, |it| it.call.position);
        ids.arrange_by_key(|id| (call(*id), *id));

        let (mut open_until, mut tick) = (0, None);
        for id in &ids {
            let Some(operation) = history.get(id.0) else {
                continue;
            };

            // Within one clock tick, call order defines program order.
            // `History::operations` extends such a completion in concatenated logs by 1 ns.
            let times = Option::<u64>::zip(tick, operation.call.time_ns);
            let overlap_ns = times.and_then(|(end, call)| end.checked_sub(call));
            let is_same_tick = matches!(overlap_ns, Some(0 | 1));
            if operation.call.position < open_until && !is_same_tick {
                return Err(NotCheckable::ProcessOverlaps { process, operation: *id });
            }
            if let Completion::Ok { at, .. } = operation.completion {
                (open_until, tick) = (operation.return_position(), at.time_ns);
            }
        }
        ordered.push(ids);
    }
    Ok(ordered)
}
