//! Independent verifier for explanations of isolation anomalies. It reads only the reported edges
//! and the history, and shares no code with the checkers.
//!
//! Each transaction has a snapshot point and a commit point, and an edge links two such points:
//!
//! - *so*, *rt* and *wr* lead from a commit to a snapshot;
//! - *ww* leads from a commit to a commit (to a snapshot under snapshot isolation and above);
//! - *rw* leads from a snapshot to a commit.
//!
//! A snapshot precedes its own commit, and under serializability the two coincide. An explanation
//! is complete when its links form a cycle. Below prefix consistency, a cycle has at most one *rw*
//! edge, and the other edges show why the reader had to see the write.

use std::collections::BTreeSet;

use consistency::Value;
use consistency::history::OperationId;
use consistency::transactions::{MicroOperation, Transaction, TransactionOutcome, Transactions};
use consistency::verdict::{Anomaly, Consistency, Edge, Reason};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Point {
    Snapshot,
    Commit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    /// Session order, real time, reads-from.
    Before,
    /// The order of versions.
    Versions,
    /// A missed write, and whether the reader writes the key itself.
    Missed { and_writes: bool },
}

/// An external read: its step index, its key, and the value, or the list without the reader's own
/// appends.
struct Seen {
    step: usize,
    key: Value,
    values: Vec<Value>,
}

pub(crate) struct Verifier {
    all: Vec<Transaction>,
    level: Consistency,
    keeps_sessions: bool,
    keeps_time: bool,
    /// The links of the edges that precede the cycle.
    lemmas: BTreeSet<(usize, usize, Link)>,
}

type Checked<T> = Result<T, String>;

fn ensure(is_true: bool, message: &str) -> Checked<()> {
    if is_true { Ok(()) } else { Err(message.to_owned()) }
}

/// Verifies that every edge is true in the history and enforced by the level, and that the edges
/// form a cycle.
pub(crate) fn check(history: &Transactions, level: Consistency, anomaly: &Anomaly) -> Checked<()> {
    let get = |number| history.get(OperationId(number)).expect("a transaction");
    let session_level = level.with_sessions();
    let mut verifier = Verifier {
        all: (0..history.len()).map(get).collect(),
        level: match session_level {
            Consistency::StrongSnapshotIsolation => Consistency::StrongSessionSnapshotIsolation,
            Consistency::StrongReadCommitted => Consistency::StrongSessionReadCommitted,
            level => level,
        },
        keeps_time: level.keeps_real_time(),
        keeps_sessions: session_level == level && level != Consistency::ReadUncommitted,
        lemmas: BTreeSet::new(),
    };

    let is_named = |name: &str| name.ends_with("-process") || name == "stale-session-read";
    ensure(
        verifier.keeps_sessions || !is_named(anomaly.rule.name),
        "session anomaly at a level without sessions",
    )?;
    let is_skew = anomaly.rule.name.starts_with("G2") || anomaly.rule.name == "write-skew";
    ensure(
        !is_skew || level.implies(Consistency::RepeatableRead),
        "the level allows this anomaly",
    )?;

    let cycle = anomaly.cycle();
    let before = anomaly.edges.len() - cycle.len();
    if cycle.is_empty() {
        return verifier.check_acyclic(anomaly);
    }

    for edge in &anomaly.edges[..before] {
        let link = verifier.link(edge).map_err(|message| format!("{edge:?}: {message}"))?;
        verifier.lemmas.insert((edge.source.0, edge.target.0, link));
    }
    let mut links = Vec::new();
    for edge in cycle {
        links.push((edge, verifier.link(edge).map_err(|message| format!("{edge:?}: {message}"))?));
    }

    // In a cycle with one missed write, the other edges show what its reader had to see.
    let others = links.iter().filter(|(_, link)| *link != Link::Missed { and_writes: false });
    let others = others.map(|(edge, link)| (edge.source.0, edge.target.0, *link));
    verifier.lemmas.extend(others.collect::<Vec<_>>());
    verifier.check_cycle(&links)
}

impl Verifier {
    fn is(&self, levels: &[Consistency]) -> bool {
        levels.contains(&self.level)
    }

    /// Whether the level is weaker than prefix consistency.
    fn is_weak(&self) -> bool {
        !self.is(&[
            Consistency::StrongSessionPrefix,
            Consistency::StrongSessionSnapshotIsolation,
            Consistency::StrongSessionSerializable,
            Consistency::StrictSerializable,
        ])
    }

    fn ends(&self, link: Link) -> (Point, Point) {
        let is_snapshot_isolation = self.level == Consistency::StrongSessionSnapshotIsolation;
        match link {
            Link::Before => (Point::Commit, Point::Snapshot),
            Link::Versions if is_snapshot_isolation => (Point::Commit, Point::Snapshot),
            Link::Versions => (Point::Commit, Point::Commit),
            // Two writers of one key do not overlap.
            Link::Missed { and_writes: true } if is_snapshot_isolation => {
                (Point::Commit, Point::Snapshot)
            }
            Link::Missed { .. } => (Point::Snapshot, Point::Commit),
        }
    }

    fn may_follow(&self, here: Point, next: Point) -> bool {
        let points_coincide = self.is_weak()
            || self.is(&[Consistency::StrongSessionSerializable, Consistency::StrictSerializable]);
        points_coincide || here <= next
    }

    fn check_cycle(&self, links: &[(&Edge, Link)]) -> Checked<()> {
        for ((edge, link), (next_edge, next)) in links.iter().zip(links.iter().cycle().skip(1)) {
            ensure(edge.target == next_edge.source, "the edges do not form a cycle")?;
            let (here, there) = (self.ends(*link).1, self.ends(*next).0);
            ensure(self.may_follow(here, there), "the level allows this cycle")?;
        }
        if !self.is_weak() {
            return Ok(());
        }

        let is_plain = |link: &Link| matches!(link, Link::Missed { and_writes: false });
        let is_parallel = self.level == Consistency::StrongSessionParallelSnapshotIsolation;
        let is_missed = |link: &Link| match link {
            Link::Missed { .. } if !is_parallel => true,
            link => is_plain(link),
        };
        let missed = links.iter().filter(|(_, link)| is_missed(link)).count();
        ensure(missed <= 1, "the level allows several missed writes")?;
        let Some(index) = links.iter().position(|(_, link)| is_missed(link)) else {
            return Ok(());
        };

        let (last, _) = links[index];
        let through = links.iter().cycle().skip(index + 2).take(links.len() - 2);
        let through: Vec<usize> = through.map(|(edge, _)| edge.source.0).collect();
        let key = match &last.reason {
            Reason::Misses { key, .. }
            | Reason::MissesAppend { key, .. }
            | Reason::Replaces { key, .. }
            | Reason::MissesLater { key, .. } => key,
            other => return Err(format!("{other:?} is not a missed write")),
        };
        let steps = self.seen(last.source.0).into_iter();
        let steps = steps.filter(|seen| seen.key == *key).map(|seen| seen.step);
        let step = steps.max().unwrap_or(0);
        self.had_to_see(last.target.0, last.source.0, &through, step)
    }

    /// Whether the reader had to see the writer by this path, at this step.
    fn had_to_see(&self, from: usize, to: usize, through: &[usize], step: usize) -> Checked<()> {
        let reads_directly = |until: usize| {
            let seen = self.seen(to).into_iter().filter(|seen| seen.step < until);
            { seen }.any(|seen| self.writer(&seen) == Some(from))
        };
        match self.level {
            Consistency::ReadUncommitted | Consistency::StrongSessionReadCommitted => {
                Err("the level lets a transaction miss what it saw".into())
            }
            Consistency::StrongSessionMonotonicAtomicView => ensure(
                through.is_empty() && reads_directly(step),
                "no earlier step read from the writer",
            ),
            Consistency::StrongSessionReadAtomic => {
                let is_seen = reads_directly(usize::MAX) || self.is_session(from, to);
                ensure(through.is_empty() && is_seen, "no reads-from or session edge")
            }
            _ => self.path((from, Point::Commit), (to, Point::Snapshot), through),
        }
    }

    /// Checks that links lead from one point to the other through these transactions.
    fn path(&self, from: (usize, Point), to: (usize, Point), through: &[usize]) -> Checked<()> {
        let mut here = vec![from.1];
        let mut source = from.0;
        for target in through.iter().copied().chain([to.0]) {
            let links = self.links(source, target);
            let next = links.iter().map(|link| self.ends(*link));
            let next = next.filter(|(at, _)| here.iter().any(|it| self.may_follow(*it, *at)));
            here = next.map(|(_, at)| at).collect();
            ensure(!here.is_empty(), &format!("T{source} is not before T{target}"))?;
            source = target;
        }
        ensure(here.iter().any(|it| self.may_follow(*it, to.1)), "the path ends too late")
    }

    /// All direct links between two transactions, including those that earlier edges proved.
    fn links(&self, one: usize, other: usize) -> Vec<Link> {
        let mut links = Vec::new();
        if self.is_session(one, other) || self.is_earlier(one, other) {
            links.push(Link::Before);
        }
        let is_causal = self.level == Consistency::StrongSessionCausalTransactions;
        for seen in self.seen(other) {
            let is_element = |value: &Value| self.is_list(&seen.key) && seen.values.contains(value);
            if self.writer(&seen) == Some(one)
                || self.written(one, &seen.key).iter().any(is_element)
            {
                links.push(Link::Before);
            }
        }
        if is_causal {
            return links;
        }

        for (index, _) in self.all.iter().enumerate() {
            for seen in self.seen(index) {
                let position_of = |number: usize| {
                    let mut written = self.written(number, &seen.key).into_iter();
                    written.find_map(|value| seen.values.iter().position(|it| *it == value))
                };
                let is_list = self.is_list(&seen.key);
                let writes_both = !self.written(other, &seen.key).is_empty();
                let is_ordered = match (position_of(one), position_of(other)) {
                    (Some(one), Some(other)) => one < other,
                    (Some(_), None) => writes_both && self.took_effect(other),
                    _ => false,
                };
                if one != other && is_list && is_ordered {
                    links.push(Link::Versions);
                }
            }
        }

        if !self.is_weak() || self.level == Consistency::StrongSessionParallelSnapshotIsolation {
            for seen in self.seen(one) {
                let written = self.written(other, &seen.key);
                let is_later =
                    written.last().is_some_and(|newer| self.is_later(&seen, other, newer));
                let and_writes = !self.written(one, &seen.key).is_empty();
                if one != other && is_later && (and_writes || !self.is_weak()) {
                    links.push(Link::Missed { and_writes });
                }
            }
        }

        let lemmas = self.lemmas.iter().filter(|lemma| (lemma.0, lemma.1) == (one, other));
        links.extend(lemmas.map(|lemma| lemma.2));
        links
    }

    /// Whether this write must follow the version that the read saw.
    fn is_later(&self, seen: &Seen, writer: usize, newer: &Value) -> bool {
        if !self.took_effect(writer) || seen.values.contains(newer) {
            return false;
        }
        let replaces = |it: &Seen| it.key == seen.key && it.values == seen.values;
        self.is_list(&seen.key)
            || seen.values == [Value::Nil]
            || self.seen(writer).iter().any(replaces)
    }

    /// Verifies an edge against the history, and converts it to a link.
    fn link(&self, edge: &Edge) -> Checked<Link> {
        let (source, target) = (edge.source.0, edge.target.0);
        ensure(source != target, "edge from a transaction to itself")?;
        ensure(
            self.took_effect(source) && self.took_effect(target),
            "a transaction did not commit",
        )?;

        let wrote = |number: usize, key: &Value, value: &Value| {
            ensure(self.written(number, key).contains(value), "no such write")
        };
        let last = |number: usize, key: &Value, value: &Value| {
            ensure(self.written(number, key).last() == Some(value), "not its last write")
        };
        let saw = |number: usize, key: &Value, predicate: &dyn Fn(&Seen) -> bool| {
            let all = self.seen(number);
            ensure(all.iter().any(|seen| seen.key == *key && predicate(seen)), "no such read")
        };
        let ids = |path: &[OperationId]| path.iter().map(|id| id.0).collect::<Vec<usize>>();
        let missed =
            |key: &Value| Link::Missed { and_writes: !self.written(source, key).is_empty() };

        Ok(match &edge.reason {
            Reason::Session => {
                ensure(self.is_session(source, target), "not in session order at this level")?;
                Link::Before
            }
            Reason::RealTime => {
                ensure(self.is_earlier(source, target), "not in real-time order at this level")?;
                Link::Before
            }
            Reason::ReadsFrom { key, value } => {
                last(source, key, value)?;
                saw(target, key, &|seen| seen.values == [value.clone()])?;
                Link::Before
            }
            Reason::ReadsAppend { key, value } => {
                wrote(source, key, value)?;
                saw(target, key, &|seen| seen.values.contains(value))?;
                Link::Before
            }
            Reason::AppendsBehind { key, older, newer, reader } => {
                wrote(source, key, older)?;
                wrote(target, key, newer)?;
                let position = |seen: &Seen, value| seen.values.iter().position(|it| it == value);
                self.has_list_read(reader.0, key, &|seen| {
                    position(seen, older).is_some() && position(seen, older) < position(seen, newer)
                })?;
                Link::Versions
            }
            Reason::AppendsBeyond { key, older, newer, reader } => {
                wrote(source, key, older)?;
                wrote(target, key, newer)?;
                self.has_list_read(reader.0, key, &|seen| {
                    seen.values.contains(older) && !seen.values.contains(newer)
                })?;
                Link::Versions
            }
            Reason::Misses { key, read, newer } => {
                last(target, key, newer)?;
                saw(source, key, &|seen| {
                    seen.values == [read.clone()] && self.is_later(seen, target, newer)
                })?;
                missed(key)
            }
            Reason::Replaces { key, newer } => {
                wrote(target, key, newer)?;
                ensure(!self.written(source, key).is_empty(), "the source does not write the key")?;
                saw(source, key, &|seen| self.is_later(seen, target, newer))?;
                missed(key)
            }
            Reason::MissesAppend { key, newer } => {
                wrote(target, key, newer)?;
                saw(source, key, &|seen| !seen.values.contains(newer))?;
                missed(key)
            }
            Reason::MissesLater { key, read, newer, writer, through } => {
                last(writer.0, key, read)?;
                last(target, key, newer)?;
                saw(source, key, &|seen| seen.values == [read.clone()])?;
                let (from, to) = ((writer.0, Point::Commit), (target, Point::Commit));
                self.path(from, to, &ids(through))?;
                missed(key)
            }
            Reason::Outdated { reader, through, key, older, read } => {
                wrote(source, key, older)?;
                last(target, key, read)?;
                let reads = self.seen(reader.0).into_iter();
                let mut reads =
                    reads.filter(|seen| seen.key == *key && seen.values.last() == Some(read));
                let step = reads.next_back().ok_or("no such read")?.step;
                self.had_to_see(source, reader.0, &ids(through), step)?;
                Link::Versions
            }
            Reason::NoOverlap { key, through } => {
                let weakest = Consistency::StrongSessionSnapshotIsolation;
                ensure(self.level.implies(weakest), "such writers may overlap")?;
                let both = [source, target].map(|number| self.written(number, key).is_empty());
                ensure(both == [false; 2], "only one transaction writes the key")?;
                self.path((source, Point::Snapshot), (target, Point::Commit), &ids(through))?;
                Link::Versions
            }
            other => return Err(format!("{other:?} is not an ordering edge")),
        })
    }

    /// Checks that `reader` read a matching list, including its own appends.
    fn has_list_read(
        &self,
        reader: usize,
        key: &Value,
        predicate: &dyn Fn(&Seen) -> bool,
    ) -> Checked<()> {
        let steps = self.all[reader].steps.iter();
        let lists = steps.filter_map(|step| match step {
            MicroOperation::ReadList { key: step_key, values: Some(values) } if step_key == key => {
                Some(Seen { step: 0, key: step_key.clone(), values: values.clone() })
            }
            _ => None,
        });
        ensure({ lists }.any(|seen| predicate(&seen)), "no such list was read")
    }

    /// Verifies a violation that has no cycle.
    fn check_acyclic(&self, anomaly: &Anomaly) -> Checked<()> {
        if anomaly.rule.name == "no-commit-order" {
            return ensure(anomaly.edges.is_empty(), "edges without a cycle");
        }
        let [edge] = anomaly.edges.as_slice() else {
            return Err("neither a cycle nor a single edge".into());
        };

        let (one, other) = (edge.source.0, edge.target.0);
        let reads = self.all[one].steps.iter().enumerate().filter_map(|(index, step)| {
            let values = match step {
                MicroOperation::ReadList { values: Some(values), .. } => values.clone(),
                MicroOperation::Read { value: Some(value), .. } => vec![value.clone()],
                _ => return None,
            };
            Some((index, step.key().clone(), values))
        });
        let reads: Vec<(usize, Value, Vec<Value>)> = reads.collect();
        let any = |predicate: &dyn Fn(usize, &Value, &[Value]) -> bool| {
            ensure(
                { reads.iter() }.any(|(index, key, values)| predicate(*index, key, values)),
                "no such read",
            )
        };
        let all_ids = 0..self.all.len();

        match (&edge.reason, anomaly.rule.name) {
            (Reason::ReadsAborted { key, value }, "G1a") => {
                ensure(
                    self.all[one].outcome == TransactionOutcome::Aborted,
                    "the writer did not abort",
                )?;
                ensure(self.written(one, key).contains(value), "no such write")?;
                let saw = |seen: &Seen| seen.key == *key && seen.values.contains(value);
                ensure(self.seen(other).iter().any(saw), "no such read")
            }
            (Reason::ReadsIntermediate { key, value, newer }, "G1b") => {
                let written = self.written(one, key);
                ensure(
                    written.last() == Some(newer) && value != newer,
                    "not an intermediate write",
                )?;
                ensure(written.contains(value), "no such write")?;
                let saw = |seen: &Seen| seen.key == *key && seen.values.last() == Some(value);
                ensure(self.seen(other).iter().any(saw), "no such read")
            }
            (Reason::Because(_), "thin-air-read") => any(&|_, key, values| {
                let is_written = |value: &Value| {
                    *value == Value::Nil
                        || all_ids.clone().any(|it| self.written(it, key).contains(value))
                };
                !values.iter().all(is_written)
            }),
            (Reason::Because(_), "future-read") => any(&|index, key, values| {
                let later = self.all[one].steps[index..].iter();
                let mut later = later.filter_map(|step| write(step).filter(|it| it.0 == key));
                later.any(|(_, value)| values.contains(value))
            }),
            (Reason::Because(_), "internal") => any(&|index, key, values| {
                let before = self.all[one].steps[..index].iter();
                let own = before.filter_map(|step| write(step).filter(|it| it.0 == key));
                let own: Vec<Value> = own.map(|(_, value)| value.clone()).collect();
                let is_list = self.is_list(key);
                let own = if is_list { &own[..] } else { &own[own.len().saturating_sub(1)..] };
                !values.ends_with(own)
            }),
            (Reason::Because(_), "duplicate-elements") => any(&|_, _, values| {
                let unique: BTreeSet<&Value> = values.iter().collect();
                unique.len() < values.len()
            }),
            (Reason::Because(_), "incompatible-order") => {
                let differ = |one: &[Value], other: &[Value]| {
                    one.iter().zip(other).any(|(one, other)| one != other)
                };
                any(&|_, key, values| {
                    let others = self.seen(other);
                    let mut others = others.iter().filter(|seen| seen.key == *key);
                    let own = self.written(other, key);
                    let shown: Vec<&Value> =
                        values.iter().filter(|value| own.contains(value)).collect();
                    others.any(|seen| differ(values, &seen.values))
                        || !own.iter().zip(shown).all(|(one, other)| one == other)
                })
            }
            (reason, name) => Err(format!("{reason:?} does not explain {name}")),
        }
    }

    fn is_session(&self, one: usize, other: usize) -> bool {
        self.keeps_sessions
            && one < other
            && self.all[one].process == self.all[other].process
            && self.all[one].outcome == TransactionOutcome::Committed
    }

    fn is_earlier(&self, one: usize, other: usize) -> bool {
        let end =
            self.all[one].end.filter(|_| self.all[one].outcome == TransactionOutcome::Committed);
        self.keeps_time && end.is_some_and(|end| end.position < self.all[other].call.position)
    }

    fn took_effect(&self, number: usize) -> bool {
        match self.all[number].outcome {
            TransactionOutcome::Committed => true,
            TransactionOutcome::Aborted => false,
            TransactionOutcome::Indeterminate => (0..self.all.len()).any(|reader| {
                let seen = self.seen(reader);
                seen.iter().any(|seen| {
                    let written = self.written(number, &seen.key);
                    written.iter().any(|value| seen.values.contains(value))
                })
            }),
        }
    }

    fn written(&self, number: usize, key: &Value) -> Vec<Value> {
        let writes = self.all[number].steps.iter().filter_map(write);
        writes.filter(|(step_key, _)| *step_key == key).map(|(_, value)| value.clone()).collect()
    }

    fn is_list(&self, key: &Value) -> bool {
        let mut steps = self.all.iter().flat_map(|transaction| &transaction.steps);
        steps.any(|step| {
            step.key() == key
                && matches!(step, MicroOperation::Append { .. } | MicroOperation::ReadList { .. })
        })
    }

    /// The external reads of a committed transaction.
    fn seen(&self, number: usize) -> Vec<Seen> {
        let transaction = &self.all[number];
        let mut seen = Vec::new();
        if transaction.outcome != TransactionOutcome::Committed {
            return seen;
        }

        for (step, operation) in transaction.steps.iter().enumerate() {
            let before = transaction.steps[..step].iter().filter_map(write);
            let own = before.filter(|(key, _)| *key == operation.key());
            let own: Vec<Value> = own.map(|(_, value)| value.clone()).collect();
            let key = operation.key().clone();
            match operation {
                MicroOperation::ReadList { values: Some(values), .. } => {
                    let values = values.strip_suffix(&own[..]).unwrap_or(values).to_vec();
                    seen.push(Seen { step, key, values });
                }
                MicroOperation::Read { value: Some(value), .. } if !own.contains(value) => {
                    seen.push(Seen { step, key, values: vec![value.clone()] });
                }
                _ => {}
            }
        }
        seen
    }

    /// The transaction whose version a read saw.
    fn writer(&self, seen: &Seen) -> Option<usize> {
        let value = seen.values.last()?;
        let wrote = |number: &usize| {
            self.all[*number].outcome != TransactionOutcome::Aborted
                && self.written(*number, &seen.key).last() == Some(value)
        };
        (0..self.all.len()).find(wrote)
    }
}

fn write(step: &MicroOperation) -> Option<(&Value, &Value)> {
    match step {
        MicroOperation::Append { key, value } | MicroOperation::Write { key, value } => {
            Some((key, value))
        }
        _ => None,
    }
}
