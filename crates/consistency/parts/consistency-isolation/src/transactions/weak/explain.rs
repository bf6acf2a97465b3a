//! Explanation of a violation of a weak level: a shortest cycle, with one sentence for each edge.

use alloc::{collections::BTreeSet, vec, vec::Vec};

use super::access::{AccessSets, INITIAL, Version};
use super::arcs::{Cause, FORCED, KINDS, READ, SESSION, VERSION, base_arcs, cause_of, versions};
use super::prefixes::{Prefixes, contract};
use crate::transactions::{
    TransactionOutcome, Transactions,
    budget::{Budget, Stop},
    graph::{Arc, Graph},
    rules,
    strong::{name::Phenomenon, step::ExtraOrder},
};
use crate::{Anomaly, Consistency, Edge, OperationId, Reason, Rule, Value};

/// The maximum number of supporting edges that are explained before the cycle itself.
const LEMMAS_MAX: usize = 100;

/// How a transaction became visible to a reader. The variants for weaker levels come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Visibility {
    ReadBefore,
    Reads,
    Session,
    CausalPast,
}

/// A reader of `key` that had seen another writer of it.
struct Observation {
    reader: u32,
    key: u32,
    visibility: Visibility,
    /// The path from the transaction seen to the reader.
    path: Vec<Arc>,
    reads_same_key: bool,
    /// Whether the path contains a version order edge, which is not a causal dependency.
    has_versions: bool,
}

struct Explainer<'a> {
    history: &'a Transactions,
    access: &'a AccessSets,
    level: Consistency,
    /// All external reads as (writer, reader, index of the read), sorted.
    sources: Vec<(u32, u32, u32)>,
    /// The edges that make up a causal past at this level, built on first use.
    past: Option<Graph>,
    graph: &'a Graph,
    causes: &'a [Cause],
    observations: Vec<Observation>,
    /// The supporting edges from which the cycle's edges are derived. `lemma_arcs` holds their
    /// arcs.
    lemmas: Vec<Edge>,
    lemma_arcs: BTreeSet<Arc>,
    needs_session: bool,
}

/// The anomaly of a graph that has a cycle.
pub(super) fn cycle(
    history: &Transactions,
    access: &AccessSets,
    level: Consistency,
    (graph, causes): (&Graph, &[Cause]),
    budget: &mut Budget<'_>,
) -> Result<Anomaly, Stop> {
    let mut explainer = Explainer::new(history, access, level, (graph, causes), budget)?;
    let cycle = shortest_cycle(graph);
    let mut edges = Vec::with_capacity(cycle.len());
    for arc in &cycle {
        edges.push(explainer.edge(*arc, budget)?);
    }

    let rule = explainer.name(&cycle);
    let mut explanation = explainer.lemmas;
    explanation.extend(edges);
    Ok(Anomaly::of(rule, explanation))
}

/// A shortest cycle, preferably without session order.
fn shortest_cycle(graph: &Graph) -> Vec<Arc> {
    let steps_max = 20_000_000;
    let shortest = |graph: &Graph| {
        let components = graph.components();
        let smallest = components.iter().min_by_key(|component| component.len());
        smallest.map(|component| graph.shortest_cycle(component, steps_max, |_| true))
    };

    let nodes = 0..graph.nodes_count() as u32;
    let arcs = nodes.flat_map(|node| graph.out(node));
    let others: Vec<Arc> = arcs.filter(|arc| arc.label % KINDS != SESSION).collect();
    let others = Graph::new(graph.nodes_count(), &others);
    shortest(&others).or_else(|| shortest(graph)).unwrap_or_default()
}

/// The anomaly of a read of the initial state by a transaction that had seen a write.
pub(super) fn stale_initial_read(
    history: &Transactions,
    access: &AccessSets,
    level: Consistency,
    seen: u32,
    budget: &mut Budget<'_>,
) -> Result<Anomaly, Stop> {
    let graph = Graph::new(0, &[]);
    let mut explainer = Explainer::new(history, access, level, (&graph, &[]), budget)?;
    let Some(observation) = explainer.observation(seen, INITIAL, budget)? else {
        return Ok(Anomaly::of(rules::CAUSAL, Vec::new()));
    };

    let mut edges = Vec::new();
    for arc in &observation.path {
        edges.push(explainer.edge(*arc, budget)?);
    }
    edges.push(explainer.misses(observation.reader, seen, observation.key, INITIAL));
    explainer.observations.push(observation);
    Ok(Anomaly::of(explainer.name(&[]), edges))
}

const fn id(transaction: u32) -> OperationId {
    OperationId(transaction as usize)
}

impl<'a> Explainer<'a> {
    fn new(
        history: &'a Transactions,
        access: &'a AccessSets,
        level: Consistency,
        (graph, causes): (&'a Graph, &'a [Cause]),
        budget: &mut Budget<'_>,
    ) -> Result<Self, Stop> {
        budget.spend(history.steps_count())?;
        let mut sources = Vec::with_capacity(access.reads.items_count());
        for transaction in access.included() {
            let reads = (0_u32..).zip(access.reads.row(transaction));
            sources.extend(reads.map(|(index, read)| (read.writer, transaction, index)));
        }
        sources.sort_unstable();
        budget.spend(sources.len())?;

        Ok(Self {
            history,
            access,
            level,
            sources,
            past: None,
            graph,
            causes,
            observations: Vec::new(),
            lemmas: Vec::new(),
            lemma_arcs: BTreeSet::new(),
            needs_session: false,
        })
    }

    fn name(&self, cycle: &[Arc]) -> Rule {
        let has_kind = |kind: u32| cycle.iter().any(|arc| arc.label % KINDS == kind);
        let session = self.needs_session || has_kind(SESSION);
        let extra_order = if session { ExtraOrder::Session } else { ExtraOrder::Nothing };
        let causes = cycle.iter().filter(|arc| self.cause(**arc).is_some()).count();
        if (cycle.len(), causes) == (2, 2) {
            return rules::LOST_UPDATE;
        }

        let Some(last) = self.observations.iter().max_by_key(|observation| observation.visibility)
        else {
            return match (causes == 0, has_kind(READ)) {
                (false, _) => Phenomenon::SingleAntidependency,
                (true, true) => Phenomenon::InformationFlow,
                (true, false) => Phenomenon::WriteCycle,
            }
            .rule(extra_order);
        };
        if self.observations.iter().any(|observation| observation.reader != last.reader) {
            return rules::CONFLICT;
        }

        match last.visibility {
            _ if causes > 0 => Phenomenon::SingleAntidependency.rule(extra_order),
            Visibility::ReadBefore if last.reads_same_key => rules::NON_MONOTONIC,
            Visibility::Reads if last.reads_same_key => rules::NON_REPEATABLE,
            Visibility::ReadBefore | Visibility::Reads => rules::FRACTURED,
            Visibility::Session => rules::STALE,
            Visibility::CausalPast if last.has_versions => {
                Phenomenon::SingleAntidependency.rule(extra_order)
            }
            Visibility::CausalPast => rules::CAUSAL,
        }
    }

    /// The external reads from this writer, sorted by reader and index.
    fn readers(&self, writer: u32) -> &[(u32, u32, u32)] {
        let start = self.sources.partition_point(|source| source.0 < writer);
        let end = self.sources.partition_point(|source| source.0 <= writer);
        &self.sources[start..end]
    }

    /// Finds a transaction that read a key from `read_from` after it had seen `seen`, another
    /// writer of that key. Prefers the one that violates the weakest level. O(reads from
    /// `read_from` · log reads), plus O(history) for a causal past.
    fn observation(
        &mut self,
        seen: u32,
        read_from: u32,
        budget: &mut Budget<'_>,
    ) -> Result<Option<Observation>, Stop> {
        let readers = self.readers(read_from);
        budget.spend(readers.len())?;
        let candidates: Vec<(u32, u32, u32)> = readers
            .iter()
            .filter_map(|(_, reader, index)| {
                let read = self.access.reads.row(*reader).get(*index as usize)?;
                let is_match = *reader != seen && self.access.writes(seen, read.key);
                is_match.then_some((*reader, *index, read.key))
            })
            .collect();

        let direct = candidates
            .iter()
            .filter_map(|(reader, index, key)| {
                Some((self.visibility(seen, *reader, *index)?, *reader, *key))
            })
            .min();
        if let Some((visibility, reader, key)) = direct {
            let reads = self.access.reads.row(reader).iter();
            let mut reads = reads.filter(|read| read.writer == seen);
            let label = if visibility == Visibility::Session { SESSION } else { READ };
            return Ok(Some(Observation {
                reader,
                key,
                visibility,
                path: vec![Arc { source: seen, target: reader, label }],
                reads_same_key: reads.any(|read| read.key == key),
                has_versions: false,
            }));
        }

        if matches!(
            self.level,
            Consistency::StrongSessionMonotonicAtomicView | Consistency::StrongSessionReadAtomic
        ) {
            return Ok(None);
        }

        budget.spend(self.history.len().saturating_add(self.sources.len()))?;
        let (history, access) = (self.history, self.access);
        let has_versions = self.level == Consistency::StrongSessionParallelSnapshotIsolation;
        let past = self.past.get_or_insert_with(|| {
            if !has_versions {
                return Prefixes::new(history.len(), access).graph(access);
            }
            let mut arcs = base_arcs(access);
            arcs.extend(versions(access));
            Graph::new(history.len(), &arcs)
        });
        Ok(observation_via_past(past, history.len(), seen, &candidates))
    }

    fn visibility(&self, seen: u32, reader: u32, index: u32) -> Option<Visibility> {
        let first = self.sources.partition_point(|source| *source < (seen, reader, 0));
        let first = self.sources.get(first);
        let first = first.filter(|source| (source.0, source.1) == (seen, reader));
        if first.is_some_and(|first| first.2 < index) {
            return Some(Visibility::ReadBefore);
        }
        if self.level == Consistency::StrongSessionMonotonicAtomicView {
            return None;
        }
        if first.is_some() {
            return Some(Visibility::Reads);
        }

        let headers = self.history.headers();
        let (one, other) = (headers.get(seen as usize)?, headers.get(reader as usize)?);
        let is_before = one.session == other.session
            && seen < reader
            && one.outcome == TransactionOutcome::Committed;
        is_before.then_some(Visibility::Session)
    }

    fn edge(&mut self, arc: Arc, budget: &mut Budget<'_>) -> Result<Edge, Stop> {
        let reason = match arc.label % KINDS {
            SESSION => Reason::Session,
            FORCED => return self.forced(arc, budget),
            READ => {
                let reads = self.access.reads.row(arc.target).iter();
                let mut keys = reads.filter(|read| read.writer == arc.source);
                let list = (arc.label / KINDS).checked_sub(1);
                let key = list.unwrap_or_else(|| keys.next().map_or(0, |read| read.key));
                let is_list = self.access.is_list(key);
                let (key, value) = (self.history.key(key), self.written(arc.source, key));
                if is_list {
                    Reason::ReadsAppend { key, value }
                } else {
                    Reason::ReadsFrom { key, value }
                }
            }
            _ => {
                let version = self.version(arc);
                let key = version.map_or(0, |version| version.key);
                let older = self.written(arc.source, key);
                let newer = self.first_written(arc.target, key);
                let reader = id(version.map_or(0, |version| version.reader));
                let key = self.history.key(key);
                if version.is_some_and(|version| version.is_beyond) {
                    Reason::AppendsBeyond { key, older, newer, reader }
                } else {
                    Reason::AppendsBehind { key, older, newer, reader }
                }
            }
        };

        Ok(Edge { source: id(arc.source), target: id(arc.target), reason })
    }

    /// An edge that an axiom forces, or that follows from earlier ones.
    fn forced(&mut self, arc: Arc, budget: &mut Budget<'_>) -> Result<Edge, Stop> {
        let Some(cause) = self.cause(arc) else {
            let observation = self.observation(arc.source, arc.target, budget)?;
            let (reader, key) = observation
                .as_ref()
                .map_or((arc.target, 0), |observation| (observation.reader, observation.key));
            let path = observation.as_ref().map_or(&[][..], |observation| &observation.path);
            let edge = self.outdated(arc, reader, key, path);
            self.observations.extend(observation);
            return Ok(edge);
        };

        let Cause { reader, key, read_from } = cause;
        if reader != arc.source {
            let path = self.path((arc.source, reader), arc, budget)?;
            return Ok(self.outdated(arc, reader, key, &path));
        }

        let mut reads = self.access.reads.row(arc.target).iter();
        let replaces = reads.any(|read| (read.key, read.writer) == (key, read_from));
        if read_from == INITIAL || replaces || self.access.is_list(key) {
            return Ok(self.misses(reader, arc.target, key, read_from));
        }

        let path = self.path((read_from, arc.target), arc, budget)?;
        // Explain why the write is later than the version read.
        for step in path.iter().filter(|step| step.label % KINDS != FORCED) {
            if self.lemma_arcs.len() < LEMMAS_MAX && self.lemma_arcs.insert(*step) {
                let lemma = self.edge(*step, budget)?;
                self.lemmas.push(lemma);
            }
        }

        Ok(Edge {
            source: id(reader),
            target: id(arc.target),
            reason: Reason::MissesLater {
                key: self.history.key(key),
                read: self.written(read_from, key),
                newer: self.written(arc.target, key),
                writer: id(read_from),
                through: path.iter().skip(1).map(|step| id(step.source)).collect(),
            },
        })
    }

    fn cause(&self, arc: Arc) -> Option<Cause> {
        self.causes.get(cause_of(arc)?).copied()
    }

    /// The path that justifies an arc, using only arcs derived before it. Adds lemmas for the
    /// forced arcs on it.
    fn path(
        &mut self,
        (source, target): (u32, u32),
        arc: Arc,
        budget: &mut Budget<'_>,
    ) -> Result<Vec<Arc>, Stop> {
        budget.spend(self.history.len())?;
        let number = cause_of(arc);
        let path = self.graph.shortest_path(source, target, |arc| cause_of(arc) < number);
        let path = path.unwrap_or_default();

        for arc in &path {
            self.needs_session |= arc.label % KINDS == SESSION;
            let is_forced = arc.label % KINDS == FORCED;
            if is_forced && self.lemma_arcs.len() < LEMMAS_MAX && self.lemma_arcs.insert(*arc) {
                let lemma = self.edge(*arc, budget)?;
                self.lemmas.push(lemma);
            }
        }
        Ok(path)
    }

    fn outdated(&self, arc: Arc, reader: u32, key: u32, path: &[Arc]) -> Edge {
        Edge {
            source: id(arc.source),
            target: id(arc.target),
            reason: Reason::Outdated {
                reader: id(reader),
                through: path.iter().skip(1).map(|step| id(step.source)).collect(),
                key: self.history.key(key),
                older: self.written(arc.source, key),
                read: self.written(arc.target, key),
            },
        }
    }

    /// The edge for a reader that saw the version directly before the writer's.
    fn misses(&self, reader: u32, writer: u32, key: u32, read_from: u32) -> Edge {
        let is_list = self.access.is_list(key);
        let newer =
            if is_list { self.first_written(writer, key) } else { self.written(writer, key) };
        let replaces = self.access.writes(reader, key);
        let (read, key) = (self.written(read_from, key), self.history.key(key));
        let reason = match (replaces, is_list) {
            (true, _) => Reason::Replaces { key, newer },
            (false, true) => Reason::MissesAppend { key, newer },
            (false, false) => Reason::Misses { key, read, newer },
        };
        Edge { source: id(reader), target: id(writer), reason }
    }

    fn version(&self, arc: Arc) -> Option<Version> {
        let index = (arc.label % KINDS == VERSION).then_some(arc.label / KINDS)?;
        self.access.versions.get(index as usize).copied()
    }

    fn written(&self, transaction: u32, key: u32) -> Value {
        let mut micros = self.history.micros_of(transaction as usize).iter().rev();
        let last = micros.find(|micro| micro.is_write() && micro.key == key);
        last.map_or(Value::Nil, |micro| self.history.value(micro.value))
    }

    fn first_written(&self, transaction: u32, key: u32) -> Value {
        let mut micros = self.history.micros_of(transaction as usize).iter();
        let first = micros.find(|micro| micro.is_write() && micro.key == key);
        first.map_or(Value::Nil, |micro| self.history.value(micro.value))
    }
}

/// The nearest of the candidates (reader, index, key) that has `seen` in its causal past.
fn observation_via_past(
    past: &Graph,
    transactions_count: usize,
    seen: u32,
    candidates: &[(u32, u32, u32)],
) -> Option<Observation> {
    let of = |reader: u32| candidates.binary_search_by_key(&reader, |(reader, _, _)| *reader).ok();
    let mut path = past.nearest(seen, |node| of(node).is_some())?;
    contract(&mut path, transactions_count);
    let reader = path.last()?.target;
    let (_, _, key) = candidates.get(of(reader)?)?;
    Some(Observation {
        reader,
        key: *key,
        visibility: Visibility::CausalPast,
        has_versions: path.iter().any(|arc| arc.label % KINDS == VERSION),
        path,
        reads_same_key: false,
    })
}
