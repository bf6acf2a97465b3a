//! Explanation of a violation of a weak level: a shortest cycle, with one sentence for each edge.

use alloc::{collections::BTreeSet, vec, vec::Vec};

use super::arcs::{FORCED, Ground, KINDS, READ, SESSION, VERSION, given, ground_of, versions};
use super::reading::{INITIAL, Reading, Version};
use crate::transactions::{
    Ending, Transactions,
    budget::{Budget, Stop},
    graph::{Arc, Graph},
    rules,
    strong::{name::Phenomenon, step::Besides},
};
use crate::{Anomaly, Consistency, Edge, OperationId, Reason, Rule, Value};

/// The most steps that are explained before the cycle itself.
const LEMMAS_MAX: usize = 100;

/// The way in which a reader had seen a transaction. The ways of weaker models are first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Way {
    ReadBefore,
    Reads,
    Session,
    CausalPast,
}

/// A reader of `key` that had seen another writer of it.
struct Sight {
    reader: u32,
    key: u32,
    way: Way,
    /// The path from the transaction seen to the reader.
    path: Vec<Arc>,
    reads_same_key: bool,
    /// Whether the path contains the order of two versions, which is no causality.
    has_versions: bool,
}

struct Explainer<'a> {
    history: &'a Transactions,
    reading: &'a Reading,
    level: Consistency,
    /// All external reads as writer, reader and first place, sorted.
    sources: Vec<(u32, u32, u32)>,
    /// Session order and reads-from, built on first use.
    past: Option<Graph>,
    graph: &'a Graph,
    grounds: &'a [Ground],
    sights: Vec<Sight>,
    /// The steps on which those of the cycle rest, and their arcs.
    lemmas: Vec<Edge>,
    known: BTreeSet<Arc>,
    needs_session: bool,
}

/// The anomaly of a graph that has a cycle.
pub(super) fn cycle(
    history: &Transactions,
    reading: &Reading,
    level: Consistency,
    (graph, grounds): (&Graph, &[Ground]),
    budget: &mut Budget<'_>,
) -> Result<Anomaly, Stop> {
    let mut explainer = Explainer::new(history, reading, level, (graph, grounds), budget)?;
    let cycle = shortest_cycle(graph);
    let mut edges = Vec::with_capacity(cycle.len());
    for arc in &cycle {
        edges.push(explainer.edge(*arc, budget)?);
    }
    let rule = explainer.name(&cycle);
    let mut argument = explainer.lemmas;
    argument.extend(edges);
    Ok(Anomaly::of(rule, argument))
}

/// A cycle that needs no session order, if there is one.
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
pub(super) fn overlooked(
    history: &Transactions,
    reading: &Reading,
    level: Consistency,
    seen: u32,
    budget: &mut Budget<'_>,
) -> Result<Anomaly, Stop> {
    let graph = Graph::new(0, &[]);
    let mut explainer = Explainer::new(history, reading, level, (&graph, &[]), budget)?;
    let Some(sight) = explainer.sight(seen, INITIAL, budget)? else {
        return Ok(Anomaly::of(rules::CAUSAL, Vec::new()));
    };
    let mut edges = Vec::new();
    for arc in &sight.path {
        edges.push(explainer.edge(*arc, budget)?);
    }
    edges.push(explainer.misses(sight.reader, seen, sight.key, INITIAL));
    explainer.sights.push(sight);
    Ok(Anomaly::of(explainer.name(&[]), edges))
}

const fn id(transaction: u32) -> OperationId {
    OperationId(transaction as usize)
}

impl<'a> Explainer<'a> {
    fn new(
        history: &'a Transactions,
        reading: &'a Reading,
        level: Consistency,
        (graph, grounds): (&'a Graph, &'a [Ground]),
        budget: &mut Budget<'_>,
    ) -> Result<Self, Stop> {
        budget.spend(history.steps_count())?;
        let mut sources = Vec::with_capacity(reading.reads.items_count());
        for transaction in reading.counted() {
            let reads = (0_u32..).zip(reading.reads.row(transaction));
            sources.extend(reads.map(|(place, read)| (read.writer, transaction, place)));
        }
        sources.sort_unstable();
        budget.spend(sources.len())?;
        Ok(Self {
            history,
            reading,
            level,
            sources,
            past: None,
            graph,
            grounds,
            sights: Vec::new(),
            lemmas: Vec::new(),
            known: BTreeSet::new(),
            needs_session: false,
        })
    }

    fn name(&self, cycle: &[Arc]) -> Rule {
        let is = |kind: u32| cycle.iter().any(|arc| arc.label % KINDS == kind);
        let session = self.needs_session || is(SESSION);
        let besides = if session { Besides::Session } else { Besides::Nothing };
        let grounds = cycle.iter().filter(|arc| self.ground(**arc).is_some()).count();
        if (cycle.len(), grounds) == (2, 2) {
            return rules::LOST_UPDATE;
        }
        let Some(last) = self.sights.iter().max_by_key(|sight| sight.way) else {
            return match (grounds == 0, is(READ)) {
                (false, _) => Phenomenon::SingleAntidependency,
                (true, true) => Phenomenon::InformationFlow,
                (true, false) => Phenomenon::WriteCycle,
            }
            .rule(besides);
        };
        if self.sights.iter().any(|sight| sight.reader != last.reader) {
            return rules::CONFLICT;
        }
        match last.way {
            _ if grounds > 0 => Phenomenon::SingleAntidependency.rule(besides),
            Way::ReadBefore if last.reads_same_key => rules::NON_MONOTONIC,
            Way::Reads if last.reads_same_key => rules::NON_REPEATABLE,
            Way::ReadBefore | Way::Reads => rules::FRACTURED,
            Way::Session => rules::STALE,
            Way::CausalPast if last.has_versions => Phenomenon::SingleAntidependency.rule(besides),
            Way::CausalPast => rules::CAUSAL,
        }
    }

    /// The external reads from this writer, ascending by reader and place.
    fn readers(&self, writer: u32) -> &[(u32, u32, u32)] {
        let start = self.sources.partition_point(|source| source.0 < writer);
        let end = self.sources.partition_point(|source| source.0 <= writer);
        self.sources.get(start..end).unwrap_or_default()
    }

    /// A transaction that read a key from `read_from` and had seen `seen`, which wrote that key too. Among several, the
    /// one that needs the weakest model. O(reads from `read_from` · log reads); for a causal past also the history.
    fn sight(
        &mut self,
        seen: u32,
        read_from: u32,
        budget: &mut Budget<'_>,
    ) -> Result<Option<Sight>, Stop> {
        let readers = self.readers(read_from);
        budget.spend(readers.len())?;
        let candidates: Vec<(u32, u32, u32)> = readers
            .iter()
            .filter_map(|(_, reader, place)| {
                let read = self.reading.reads.row(*reader).get(*place as usize)?;
                let is_it = *reader != seen && self.reading.writes(seen, read.key);
                is_it.then_some((*reader, *place, read.key))
            })
            .collect();
        let at_once = candidates
            .iter()
            .filter_map(|(reader, place, key)| {
                Some((self.way(seen, *reader, *place)?, *reader, *key))
            })
            .min();
        if let Some((way, reader, key)) = at_once {
            let reads = self.reading.reads.row(reader).iter();
            let mut reads = reads.filter(|read| read.writer == seen);
            let label = if way == Way::Session { SESSION } else { READ };
            return Ok(Some(Sight {
                reader,
                key,
                way,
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
        let (history, reading) = (self.history, self.reading);
        let has_versions = self.level == Consistency::StrongSessionParallelSnapshotIsolation;
        let past = self.past.get_or_insert_with(|| {
            let mut arcs = given(reading);
            if has_versions {
                arcs.extend(versions(reading));
            }
            Graph::new(history.len(), &arcs)
        });
        Ok(through_the_past(past, seen, &candidates))
    }

    fn way(&self, seen: u32, reader: u32, place: u32) -> Option<Way> {
        let first = self.sources.partition_point(|source| *source < (seen, reader, 0));
        let first = self.sources.get(first);
        let first = first.filter(|source| (source.0, source.1) == (seen, reader));
        if first.is_some_and(|first| first.2 < place) {
            return Some(Way::ReadBefore);
        }
        if self.level == Consistency::StrongSessionMonotonicAtomicView {
            return None;
        }
        if first.is_some() {
            return Some(Way::Reads);
        }
        let headers = self.history.headers();
        let (one, other) = (headers.get(seen as usize)?, headers.get(reader as usize)?);
        let is_before =
            one.session == other.session && seen < reader && one.ending == Ending::Committed;
        is_before.then_some(Way::Session)
    }

    fn edge(&mut self, arc: Arc, budget: &mut Budget<'_>) -> Result<Edge, Stop> {
        let reason = match arc.label % KINDS {
            SESSION => Reason::Session,
            FORCED => return self.forced(arc, budget),
            READ => {
                let reads = self.reading.reads.row(arc.target).iter();
                let mut keys = reads.filter(|read| read.writer == arc.source);
                let key = keys.next().map_or(0, |read| read.key);
                let is_list = self.reading.is_list(key);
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
        let Some(ground) = self.ground(arc) else {
            let sight = self.sight(arc.source, arc.target, budget)?;
            let (reader, key) =
                sight.as_ref().map_or((arc.target, 0), |sight| (sight.reader, sight.key));
            let path = sight.as_ref().map_or(&[][..], |sight| &sight.path);
            let edge = self.outdated(arc, reader, key, path);
            self.sights.extend(sight);
            return Ok(edge);
        };
        let Ground { reader, key, read_from } = ground;
        if reader != arc.source {
            let path = self.path((arc.source, reader), arc, budget)?;
            return Ok(self.outdated(arc, reader, key, &path));
        }
        let mut reads = self.reading.reads.row(arc.target).iter();
        let replaces = reads.any(|read| (read.key, read.writer) == (key, read_from));
        if read_from == INITIAL || replaces || self.reading.is_list(key) {
            return Ok(self.misses(reader, arc.target, key, read_from));
        }
        let path = self.path((read_from, arc.target), arc, budget)?;
        // The reasons why the write is later than the version read.
        for step in path.iter().filter(|step| step.label % KINDS != FORCED) {
            if self.known.len() < LEMMAS_MAX && self.known.insert(*step) {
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

    fn ground(&self, arc: Arc) -> Option<Ground> {
        self.grounds.get(ground_of(arc)?).copied()
    }

    /// The path on which an arc rests. It has only arcs found before this one. Forced ones are explained first.
    fn path(
        &mut self,
        (source, target): (u32, u32),
        arc: Arc,
        budget: &mut Budget<'_>,
    ) -> Result<Vec<Arc>, Stop> {
        budget.spend(self.history.len())?;
        let number = ground_of(arc);
        let path = self.graph.shortest_path(source, target, |arc| ground_of(arc) < number);
        let path = path.unwrap_or_default();
        for arc in &path {
            self.needs_session |= arc.label % KINDS == SESSION;
            let is_forced = arc.label % KINDS == FORCED;
            if is_forced && self.known.len() < LEMMAS_MAX && self.known.insert(*arc) {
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

    /// The reader saw a version of the key that the writer's follows directly.
    fn misses(&self, reader: u32, writer: u32, key: u32, read_from: u32) -> Edge {
        let is_list = self.reading.is_list(key);
        let newer =
            if is_list { self.first_written(writer, key) } else { self.written(writer, key) };
        let replaces = self.reading.writes(reader, key);
        let (read, key) = (self.written(read_from, key), self.history.key(key));
        let reason = match (replaces, is_list) {
            (true, _) => Reason::Replaces { key, newer },
            (false, true) => Reason::MissesAppend { key, newer },
            (false, false) => Reason::Misses { key, read, newer },
        };
        Edge { source: id(reader), target: id(writer), reason }
    }

    fn version(&self, arc: Arc) -> Option<Version> {
        let place = (arc.label % KINDS == VERSION).then_some(arc.label / KINDS)?;
        self.reading.versions.get(place as usize).copied()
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

/// The nearest of the candidates (reader, place, key) that has `seen` in its causal past.
fn through_the_past(past: &Graph, seen: u32, candidates: &[(u32, u32, u32)]) -> Option<Sight> {
    let of = |reader: u32| candidates.binary_search_by_key(&reader, |(reader, _, _)| *reader).ok();
    let path = past.nearest(seen, |node| of(node).is_some())?;
    let reader = path.last()?.target;
    let (_, _, key) = candidates.get(of(reader)?)?;
    Some(Sight {
        reader,
        key: *key,
        way: Way::CausalPast,
        has_versions: path.iter().any(|arc| arc.label % KINDS == VERSION),
        path,
        reads_same_key: false,
    })
}
