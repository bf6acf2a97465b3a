//! Explanation of a dependency cycle: a named anomaly with a reason for each edge.

use alloc::vec::Vec;

use super::{
    constraints::{Constraints, is_snapshot_isolation},
    name::{name, name_with_snapshots},
    step::{ExtraOrder, Forced, Kind, Step, key_of},
};
use crate::indexed::IndexedSet;
use crate::transactions::rules::NO_COMMIT_ORDER;
use crate::{
    Anomaly, Edge, OperationId, Reason, Value,
    transactions::{
        Micro, MicroKind,
        facts::{Facts, NONE, at},
        graph::{Arc, Graph},
    },
};

/// The maximum number of arcs visited to find a shorter cycle than the first.
const STEPS_MAX: u64 = 20_000_000;

/// The maximum number of supporting edges that are explained before the cycle itself.
const LEMMAS_MAX: usize = 100;

/// Finds and explains a short cycle. The constraints must be cyclic.
pub(super) fn cycle(facts: &Facts<'_>, constraints: &mut Constraints<'_, '_>) -> Anomaly {
    constraints.inherit();

    let mut arcs = Vec::new();
    // Cycles of dependencies alone are the most informative, then those with session order. Real
    // time is used only if no other cycle exists.
    for extra_order in [ExtraOrder::Nothing, ExtraOrder::Session, ExtraOrder::RealTime] {
        let graph = constraints.indexed_graph(extra_order);
        let components = graph.components();
        let smallest = components.iter().min_by_key(|component| component.len());
        if let Some(component) = smallest {
            arcs = graph.shortest_cycle(component, STEPS_MAX, |_| true);
            break;
        }
    }

    let graph = if constraints.forced.is_empty() {
        Graph::new(0, &[])
    } else {
        constraints.indexed_graph(ExtraOrder::RealTime)
    };
    of_cycle(facts, constraints, &graph, &arcs)
}

/// The anomaly of a cycle, for a graph whose labels are indices of arcs.
pub(crate) fn of_cycle(
    facts: &Facts<'_>,
    constraints: &Constraints<'_, '_>,
    graph: &Graph,
    arcs: &[Arc],
) -> Anomaly {
    let mut steps = steps(constraints, arcs);
    resolve_follows(facts, &mut steps);

    let (lemmas, explained) = (Vec::new(), IndexedSet::new());
    let mut explainer = Explainer { facts, constraints, graph, lemmas, explained };
    let edges: Vec<Edge> = steps.iter().map(|step| explainer.edge(*step)).collect();
    let rule = if constraints.nodes.is_split() {
        name_with_snapshots(&steps, steps.iter().filter(|step| explainer.replaces(**step)).count())
    } else {
        name(&steps)
    };

    let mut explanation = explainer.lemmas;
    explanation.extend(edges);
    Anomaly::of(rule, explanation)
}

/// Converts a cycle of nodes to steps between transactions. A path through auxiliary nodes (hubs)
/// becomes one step, of the first arc's kind.
fn steps(constraints: &Constraints<'_, '_>, arcs: &[Arc]) -> Vec<Step> {
    let nodes = constraints.nodes;
    let begin = arcs.iter().position(|arc| nodes.transaction(arc.source).is_some()).unwrap_or(0);
    let (tail, head) = arcs.split_at(begin);

    let mut steps: Vec<Step> = Vec::new();
    let mut open: Option<(u32, Arc)> = None;
    for arc in head.iter().chain(tail) {
        let (source, first) = match (nodes.transaction(arc.source), open) {
            (Some(source), _) => (source, *arc),
            (None, Some(open)) => open,
            (None, None) => continue,
        };
        let Some(target) = nodes.transaction(arc.target) else {
            open = Some((source, first));
            continue;
        };

        let label = constraints.label(first);
        let kind = Kind::of(label);
        if kind != Kind::Own {
            let key = key_of(label);
            steps.push(Step {
                source,
                target,
                kind,
                key,
                forced: constraints.forced_at(first.label),
            });
        }
    }
    steps
}

/// Resolves [`Kind::Follows`] steps. Such a step counts as ww if the cycle has another rw edge and
/// the source read its own append. Otherwise only the rw edge is certain.
fn resolve_follows(facts: &Facts<'_>, steps: &mut [Step]) {
    let has_missed = steps.iter().any(|step| step.kind == Kind::Misses);
    for step in steps.iter_mut().filter(|step| step.kind == Kind::Follows) {
        step.kind = if has_missed && sees_own(facts, step.source, step.key) {
            Kind::Follows
        } else {
            Kind::Misses
        };
    }
}

/// Whether a list that the transaction read contains the last of its own appends.
fn sees_own(facts: &Facts<'_>, transaction: u32, key: u32) -> bool {
    let micros = facts.history.micros_of(transaction as usize);
    let of_key = |micro: &&Micro| micro.key == key;
    let mut of_appends = micros.iter().filter(of_key);
    let append = of_appends.rfind(|micro| micro.kind == MicroKind::Append);
    append.is_some_and(|append| {
        let mut reads = micros.iter().filter(of_key);
        reads.any(|read| facts.history.list(*read).contains(&append.value))
    })
}

/// The anomaly for a history that has no valid commit order, but no forced cycle either.
pub(super) fn no_order(facts: &Facts<'_>) -> Anomaly {
    let operations = (0..).zip(&facts.is_included);
    let operations = operations.filter(|(_, is_included)| **is_included);
    Anomaly {
        rule: NO_COMMIT_ORDER,
        operations: operations.map(|(number, _)| OperationId(number)).collect(),
        edges: Vec::new(),
        is_minimal: false,
    }
}

struct Explainer<'e, 'f, 'a> {
    facts: &'e Facts<'a>,
    constraints: &'e Constraints<'f, 'a>,
    graph: &'e Graph,
    /// The supporting edges from which those of the cycle are derived.
    lemmas: Vec<Edge>,
    /// The forced arcs (those derived by saturation) that have already been explained.
    explained: IndexedSet<u32>,
}

impl Explainer<'_, '_, '_> {
    fn edge(&mut self, step: Step) -> Edge {
        let (source, target) =
            (OperationId(step.source as usize), OperationId(step.target as usize));
        let reason = match step.forced {
            Some(forced) => self.forced(step, forced),
            None if self.replaces(step) => Reason::Replaces {
                key: self.facts.history.key(step.key),
                newer: first_write(self.facts, step.target, step.key, self.facts.is_list(step.key)),
            },
            None => reason(self.facts, step),
        };
        Edge { source, target, reason }
    }

    /// Whether the source missed a write to a key that it also writes, at a level that forbids such
    /// writers to overlap.
    fn replaces(&self, step: Step) -> bool {
        step.kind == Kind::Misses
            && is_snapshot_isolation(self.constraints.nodes.level())
            && self.facts.writers(step.key).contains(&step.source)
    }

    /// The reason for an arc added by saturation: two writers must not overlap, the reader had seen
    /// an older writer, or the reader missed a newer one.
    fn forced(&mut self, step: Step, forced: Forced) -> Reason {
        let facts = self.facts;
        let key = || facts.history.key(step.key);
        if forced.reader == NONE {
            return Reason::NoOverlap { key: key(), through: self.path(forced) };
        }
        if step.kind == Kind::Overwrites {
            return Reason::Outdated {
                reader: OperationId(forced.reader as usize),
                through: self.path(forced),
                key: key(),
                older: last_write(facts, step.source, step.key),
                read: last_write(facts, step.target, step.key),
            };
        }

        let read = read_of(facts, step.source, step.key);
        let newer = last_write(facts, step.target, step.key);
        if read == read_of(facts, step.target, step.key) {
            return Reason::Misses { key: key(), read, newer };
        }
        let writer = self.constraints.nodes.transaction(forced.from).unwrap_or(step.source);
        let writer = OperationId(writer as usize);
        Reason::MissesLater { key: key(), read, newer, writer, through: self.path(forced) }
    }

    /// The intermediate transactions on the path that justifies a forced arc. Adds lemmas for the
    /// forced steps on it, and for the steps that the arc's own explanation does not imply.
    fn path(&mut self, forced: Forced) -> Vec<OperationId> {
        let constraints = self.constraints;
        let path = self.graph.shortest_path(forced.from, forced.to, |arc| {
            arc.label < forced.arc
                && constraints.is_within(arc, forced.extra_order, forced.needs_rw)
        });
        let steps = steps(constraints, &path.unwrap_or_default());

        for step in &steps {
            if let Some(inner) = step.forced
                && self.explained.len() < LEMMAS_MAX
                && self.explained.insert(inner.arc)
            {
                let lemma = self.edge(*step);
                self.lemmas.push(lemma);
            }

            // In an explanation, "had seen" implies reads-from unless a lemma gives another reason.
            let is_seen =
                forced.reader != NONE && forced.to == constraints.nodes.start(forced.reader);
            let needs_lemma = match step.kind {
                Kind::Session | Kind::RealTime => true,
                Kind::ReadsFrom | Kind::Overwrites => !is_seen,
                _ => false,
            };
            if needs_lemma && step.forced.is_none() && self.lemmas.len() < LEMMAS_MAX {
                let lemma = self.edge(*step);
                if !self.lemmas.contains(&lemma) {
                    self.lemmas.push(lemma);
                }
            }
        }

        steps.iter().skip(1).map(|step| OperationId(step.source as usize)).collect()
    }
}

/// The reason for a step that the history shows directly.
fn reason(facts: &Facts<'_>, step: Step) -> Reason {
    let key = facts.history.key(step.key);
    let is_list = facts.is_list(step.key);
    let older = || last_write(facts, step.source, step.key);
    let newer = || first_write(facts, step.target, step.key, is_list);

    match step.kind {
        Kind::Session | Kind::Own => Reason::Session,
        Kind::RealTime => Reason::RealTime,
        Kind::ReadsFrom if is_list => Reason::ReadsAppend { key, value: older() },
        Kind::ReadsFrom => Reason::ReadsFrom { key, value: older() },
        Kind::Overwrites | Kind::Follows if is_list => {
            let is_own = step.kind == Kind::Follows;
            let reader = if is_own { step.source } else { at(&facts.longest, step.key) };
            let reader = OperationId(reader as usize);
            if is_own || facts.unordered(step.key).contains(&step.target) {
                Reason::AppendsBeyond { key, older: older(), newer: newer(), reader }
            } else {
                Reason::AppendsBehind { key, older: older(), newer: newer(), reader }
            }
        }
        Kind::Overwrites | Kind::Follows => {
            Reason::Overwrites { key, older: older(), newer: newer() }
        }
        Kind::Misses if is_list => Reason::MissesAppend { key, newer: newer() },
        Kind::Misses => {
            Reason::Misses { key, read: read_of(facts, step.source, step.key), newer: newer() }
        }
    }
}

fn last_write(facts: &Facts<'_>, transaction: u32, key: u32) -> Value {
    let micros = facts.history.micros_of(transaction as usize).iter();
    let write = micros.rev().find(|micro| {
        micro.key == key && matches!(micro.kind, MicroKind::Append | MicroKind::Write)
    });
    write.map_or(Value::Nil, |micro| facts.history.value(micro.value))
}

/// The first value appended to a list, or the final value written to a register.
fn first_write(facts: &Facts<'_>, transaction: u32, key: u32, is_list: bool) -> Value {
    if !is_list {
        return last_write(facts, transaction, key);
    }
    let mut micros = facts.history.micros_of(transaction as usize).iter();
    let append = micros.find(|micro| micro.key == key && micro.kind == MicroKind::Append);
    append.map_or(Value::Nil, |micro| facts.history.value(micro.value))
}

fn read_of(facts: &Facts<'_>, transaction: u32, key: u32) -> Value {
    let mut micros = facts.history.micros_of(transaction as usize).iter();
    let read = micros.find(|micro| micro.key == key && micro.kind == MicroKind::Read);
    read.map_or(Value::Nil, |micro| facts.history.value(micro.value))
}
