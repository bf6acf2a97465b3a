//! The explanation of a violation of sequential consistency: a cycle of forced orderings.
//!
//! The *nodes* are the operations of the core, and the only possible writers of the values that
//! they read. Every edge holds in any order that explains the history:
//!
//! | edge | condition |
//! |---|---|
//! | a → b | a returned, and its process later called b |
//! | w → r | only w can have written the value that r read |
//! | r → v | r read the initial value of a register, and v writes that register |
//! | r → v | r read from w, v writes the same register, and a path leads from w to v |
//! | v → w | r read from w, v writes the same register, and a path leads from v to r |
//!
//! The last two rules are applied until a cycle appears. The paths that they use are the *premises*
//! of the cycle. The problem is NP-complete, so some violations have no such cycle.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::{vec, vec::Vec};

use crate::{Completion, Edge, Model, Operation, OperationId, Reason, Role, Shape, Value};

/// The largest core that is explained. Nobody reads a longer argument.
const CORE_MAX: usize = 48;

type History<M> = [Operation<<M as Model>::Input, <M as Model>::Output>];

/// Returns the premises and then a cycle, or nothing if no cycle is found.
pub(super) fn edges<M: Model>(model: &M, history: &History<M>, core: &[OperationId]) -> Vec<Edge> {
    if core.len() > CORE_MAX {
        return Vec::new();
    }

    let reads: Vec<Read<'_>> = core.iter().filter_map(|id| Read::of(model, history, *id)).collect();
    let mut nodes: BTreeSet<OperationId> = core.iter().copied().collect();
    nodes.extend(reads.iter().filter_map(|read| read.writer));

    let mut graph = Graph::default();
    graph.add_program_order(history, &nodes);
    for read in &reads {
        if let Some(writer) = read.writer {
            let reason = Reason::OnlySource { value: read.value.clone() };
            graph.add(Edge { source: writer, target: read.id, reason }, Vec::new());
        }
    }

    // An indeterminate write has certainly taken effect only if it was read.
    nodes.retain(|id| {
        let has_returned = history[id.0].completion.output().is_some();
        has_returned || reads.iter().any(|read| read.writer == Some(*id))
    });

    // Each round uses only the edges of earlier ones, which keeps the premises few.
    loop {
        if let Some(cycle) = graph.shortest_cycle() {
            return graph.with_premises(&cycle);
        }

        let mut derived = Vec::new();
        for read in reads.iter().filter(|_| model.shape() == Some(Shape::Register)) {
            let key = model.key(&history[read.id.0].input);
            for &other in nodes.iter().filter(|it| model.key(&history[it.0].input) == key) {
                if let Some(value) = written(model, &history[other.0]) {
                    derived.extend(graph.derive(read, other, value));
                }
            }
        }

        let known = graph.facts.len();
        derived.into_iter().for_each(|fact| graph.add(fact.edge, fact.premises));
        if graph.facts.len() == known {
            return Vec::new();
        }
    }
}

/// An operation that saw a value with a single possible origin.
struct Read<'a> {
    id: OperationId,
    value: &'a Value,
    /// `None` for the initial value.
    writer: Option<OperationId>,
}

impl<'a> Read<'a> {
    fn of<M: Model>(model: &M, history: &'a History<M>, id: OperationId) -> Option<Self> {
        let input = &history[id.0].input;
        let output = Some(history[id.0].completion.output()?);
        let value = match model.role(input, output) {
            Some(Role::Observe(value) | Role::Remove(value)) => value,
            _ => model.swap(input, output)?.0,
        };

        let key = model.key(input);
        let mut writers = Vec::new();
        for (index, other) in history.iter().enumerate() {
            let has_failed = matches!(other.completion, Completion::Fail { .. });
            if has_failed || index == id.0 || model.key(&other.input) != key {
                continue;
            }

            let output = other.completion.output();
            match written(model, other) {
                Some(put) if put == value => writers.push(OperationId(index)),
                Some(_) => {}
                None if model.role(&other.input, output).is_some() => {}
                None if model.is_pure(&other.input, output) => {}
                // An update of an unknown kind, such as an append, may produce any value.
                None => return None,
            }
        }

        let is_initial = model.step(&model.initial(&key), input, output).is_some();
        match (is_initial, writers.as_slice()) {
            (true, []) => Some(Self { id, value, writer: None }),
            (false, [writer]) => Some(Self { id, value, writer: Some(*writer) }),
            _ => None,
        }
    }
}

/// The value that an operation writes or inserts, if it takes effect.
fn written<'a, M: Model>(
    model: &M,
    operation: &'a Operation<M::Input, M::Output>,
) -> Option<&'a Value> {
    let (input, output) = (&operation.input, operation.completion.output());
    match model.role(input, output) {
        Some(Role::Insert(value)) => Some(value),
        _ if model.erases(input, output) => Some(&Value::Nil),
        _ => model.swap(input, output).map(|(_, new)| new),
    }
}

/// An edge, with the indexes of the earlier facts from which it follows.
struct Fact {
    edge: Edge,
    premises: Vec<usize>,
}

#[derive(Default)]
struct Graph {
    /// In the order of their derivation.
    facts: Vec<Fact>,
    /// The index of the fact for each source and target.
    successors: BTreeMap<OperationId, BTreeMap<OperationId, usize>>,
}

impl Graph {
    /// Adds an edge, unless its two operations already have one.
    fn add(&mut self, edge: Edge, premises: Vec<usize>) {
        let index = self.facts.len();
        let targets = self.successors.entry(edge.source).or_default();
        if *targets.entry(edge.target).or_insert(index) == index {
            self.facts.push(Fact { edge, premises });
        }
    }

    fn add_program_order<I, O>(
        &mut self,
        history: &[Operation<I, O>],
        nodes: &BTreeSet<OperationId>,
    ) {
        let rank = |id: OperationId| (history[id.0].call.position, id);
        // An indeterminate operation precedes no other.
        for &source in nodes.iter().filter(|id| history[id.0].completion.output().is_some()) {
            for &target in nodes {
                let is_same = history[source.0].process == history[target.0].process;
                if is_same && rank(source) < rank(target) {
                    self.add(Edge { source, target, reason: Reason::Session }, Vec::new());
                }
            }
        }
    }

    /// Orders `read`, or its writer, with another write of the same register.
    fn derive(&self, read: &Read<'_>, other: OperationId, value: &Value) -> Option<Fact> {
        if other == read.id || Some(other) == read.writer {
            return None;
        }

        let fact = |source, target, reason, premises| {
            Some(Fact { edge: Edge { source, target, reason }, premises })
        };
        let seen = read.value.clone();
        let value = value.clone();
        let Some(writer) = read.writer else {
            let reason = Reason::ReadsInitial { read: seen, newer: value };
            return fact(read.id, other, reason, Vec::new());
        };

        if let Some(path) = self.path(writer, other) {
            let reason = Reason::ReadsOlder { read: seen, newer: value, writer };
            return fact(read.id, other, reason, path);
        }
        let reason = Reason::PrecedesRead { older: value, newer: seen, reader: read.id };
        fact(other, writer, reason, self.path(other, read.id)?)
    }

    /// The facts of a shortest path with at least one edge, by breadth-first search.
    fn path(&self, from: OperationId, to: OperationId) -> Option<Vec<usize>> {
        let mut reached_by: BTreeMap<OperationId, usize> = BTreeMap::new();
        let mut queue = VecDeque::from([from]);
        while !reached_by.contains_key(&to) {
            for (&next, &index) in self.successors.get(&queue.pop_front()?).into_iter().flatten() {
                reached_by.entry(next).or_insert_with(|| {
                    queue.push_back(next);
                    index
                });
            }
        }

        let mut path = vec![reached_by[&to]];
        let mut node = self.facts[path[0]].edge.source;
        while node != from {
            let index = reached_by[&node];
            path.push(index);
            node = self.facts[index].edge.source;
        }
        path.reverse();
        Some(path)
    }

    fn shortest_cycle(&self) -> Option<Vec<usize>> {
        self.successors.keys().filter_map(|node| self.path(*node, *node)).min_by_key(Vec::len)
    }

    /// The facts that `cycle` depends on, in the order of their derivation, and then the cycle.
    fn with_premises(&self, cycle: &[usize]) -> Vec<Edge> {
        let mut needed = BTreeSet::new();
        let mut pending = cycle.to_vec();
        while let Some(index) = pending.pop() {
            if needed.insert(index) {
                pending.extend(&self.facts[index].premises);
            }
        }

        let premises = needed.iter().filter(|index| !cycle.contains(index));
        premises.chain(cycle).map(|index| self.facts[*index].edge.clone()).collect()
    }
}
