//! Checker for parallel snapshot isolation: no transaction misses a write that it depends on.
//!
//! Definition (Cerone and Gotsman 2018, theorem on GraphPSI). A transaction *depends on* another if
//! a path of *wr* (reads-from), *ww* (version order) and session order edges leads from the other
//! to it. A reader *misses* a transaction that wrote a later version than the one it read. The
//! level holds if the versions of each key can be ordered so that no transaction depends on itself,
//! or on a transaction that it missed. This forbids lost updates: two transactions that replace the
//! same version miss each other. It allows long forks: two readers may disagree on the order of
//! independent writes.
//!
//! Algorithm. The version orders of lists are known. For registers, the checker tries the version
//! orders of a candidate commit order. Suppose that a transaction reads x from `t1`, but depends on
//! `t2`, which wrote x after `t1`. Then the two writers are swapped, by an edge from `t2` to `t1`.
//! This edge is *certain* if the path from `t2` to the reader has only certain edges, and is
//! otherwise a *guess*. A reader that replaced the version it read precedes all later writers,
//! because it must not miss them. A cycle without guesses is a violation. After a cycle with
//! guesses, the search restarts once from the certain edges. If that fails too, it tries every
//! commit order of a few transactions, and leaves the level undecided for more.

use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::mem;

use super::{
    access::{AccessSets, INITIAL, Read},
    arcs::{Cause, FORCED, KINDS},
};
use crate::indexed::{IndexedMap, IndexedSet};
use crate::{
    Anomaly, OperationId, UnknownReason,
    transactions::{
        Transactions,
        budget::{Budget, Stop},
        graph::{Arc, Graph},
        rules::NO_COMMIT_ORDER,
    },
};

/// The maximum number of candidate orders.
const ROUNDS_MAX: usize = 64;

/// The maximum number of writers that are examined for one read. Each takes a graph search.
const WRITERS_MAX: usize = 16;

/// The maximum number of transactions whose orders are all tried: 720 orders.
const EXHAUSTIVE_MAX: usize = 6;

/// A commit order, or certain arcs that contain a cycle, with the causes of the derived arcs.
pub(super) enum SearchResult {
    Order(Vec<u32>),
    Cycle(Vec<Arc>, Vec<Cause>),
}

/// Searches for a commit order. `certain` must hold session order, reads-from, the version order of
/// lists, and the edges that read atomic forces.
pub(super) fn order(
    history: &Transactions,
    access: &AccessSets,
    mut certain: Vec<Arc>,
    budget: &mut Budget<'_>,
) -> Result<SearchResult, Stop> {
    let mut causes: Vec<Cause> = Vec::new();
    let mut guesses: Vec<Arc> = Vec::new();
    if let Some(both) = lost_update(access) {
        certain.extend(both.map(|conflict| conflict.certain(&mut causes)));
        return Ok(SearchResult::Cycle(certain, causes));
    }

    let mut may_restart = true;
    for _ in 0..ROUNDS_MAX {
        budget.spend(certain.len().saturating_add(guesses.len()))?;
        let graph = Graph::new(history.len(), &certain);
        if graph.order().is_none() {
            return Ok(SearchResult::Cycle(certain, causes));
        }

        let both: Vec<Arc> = certain.iter().chain(&guesses).copied().collect();
        let Some(order) = Graph::new(history.len(), &both).order() else {
            // The certain edges that were derived meanwhile may decide the level without guesses.
            if !causes.is_empty() && mem::take(&mut may_restart) {
                guesses.clear();
                continue;
            }
            break;
        };
        let conflicts =
            VersionOrder::new(history, access, &order).conflicts(access, &graph, budget)?;
        if conflicts.is_empty() {
            return Ok(SearchResult::Order(order));
        }

        let before = both.len();
        for conflict in conflicts {
            match conflict.certainty {
                Certainty::Contradiction => {
                    certain.push(conflict.certain(&mut causes));
                    return Ok(SearchResult::Cycle(certain, causes));
                }
                Certainty::Certain => certain.push(conflict.certain(&mut causes)),
                Certainty::Guess => {
                    guesses.push(Arc {
                        source: conflict.source,
                        target: conflict.target,
                        label: FORCED,
                    });
                }
                Certainty::Unrepairable => {}
            }
        }

        if certain.len().saturating_add(guesses.len()) == before {
            break;
        }
    }

    let mut order: Vec<u32> = access.included().take(EXHAUSTIVE_MAX + 1).collect();
    if order.len() > EXHAUSTIVE_MAX {
        return Err(Stop::Unknown(UnknownReason::NoOrderFound));
    }
    if permute(&mut order, 0, history, access, &Graph::new(history.len(), &certain), budget)? {
        return Ok(SearchResult::Order(order));
    }

    let operations = access.included().map(|it| OperationId(it as usize)).collect();
    Err(Anomaly { operations, ..Anomaly::of(NO_COMMIT_ORDER, Vec::new()) }.into())
}

/// Permutes `order[fixed..]` until `order` is a valid commit order. Returns whether there is one.
fn permute(
    order: &mut [u32],
    fixed: usize,
    history: &Transactions,
    access: &AccessSets,
    certain: &Graph,
    budget: &mut Budget<'_>,
) -> Result<bool, Stop> {
    if fixed == order.len() {
        budget.spend(history.len() + history.steps_count())?;
        let conflicts =
            VersionOrder::new(history, access, order).conflicts(access, certain, budget)?;
        return Ok(conflicts.is_empty());
    }

    for next in fixed..order.len() {
        order.swap(fixed, next);
        let is_forward = certain.out(order[fixed]).all(|arc| order[fixed..].contains(&arc.target));
        if is_forward && permute(order, fixed + 1, history, access, certain, budget)? {
            return Ok(true);
        }
        order.swap(fixed, next);
    }
    Ok(false)
}

/// Two committed transactions that read one version of a key and both replace it. Whichever comes
/// second misses the first, on which it depends.
fn lost_update(access: &AccessSets) -> Option<[Conflict; 2]> {
    let mut replaced: BTreeMap<(u32, u32), u32> = BTreeMap::new();
    for reader in access.included() {
        let reads = access.reads.row(reader).iter();
        for read in reads.filter(|read| access.writes(reader, read.key)) {
            let other = *replaced.entry((read.key, read.writer)).or_insert(reader);
            if other != reader {
                return Some([(other, reader), (reader, other)].map(|(source, target)| Conflict {
                    source,
                    target,
                    certainty: Certainty::Certain,
                    cause: Cause { reader: source, key: read.key, read_from: read.writer },
                }));
            }
        }
    }
    None
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Certainty {
    Certain,
    /// The reader depends on a write that certainly follows the version it read.
    Contradiction,
    Guess,
    /// The order is invalid, and no single swap repairs it.
    Unrepairable,
}

/// `source` must precede `target`, which this commit order does not respect.
struct Conflict {
    source: u32,
    target: u32,
    certainty: Certainty,
    cause: Cause,
}

impl Conflict {
    /// Records the cause, and returns the certain arc.
    fn certain(&self, causes: &mut Vec<Cause>) -> Arc {
        causes.push(self.cause);
        let label = (causes.len() as u32).wrapping_mul(KINDS) | FORCED;
        Arc { source: self.source, target: self.target, label }
    }
}

/// The writers of each key in a commit order.
struct VersionOrder {
    positions: Vec<u32>,
    writers: IndexedMap<u32, Vec<u32>>,
}

impl VersionOrder {
    fn new(history: &Transactions, access: &AccessSets, order: &[u32]) -> Self {
        let mut version_order =
            Self { positions: vec![0; history.len()], writers: IndexedMap::new() };
        for (position, transaction) in (1..).zip(order) {
            version_order.positions[*transaction as usize] = position;
            for key in access.written.row(*transaction) {
                version_order.writers.entry(*key).or_default().push(*transaction);
            }
        }
        version_order
    }

    fn position(&self, transaction: u32) -> u32 {
        // The initial state has position 0.
        self.positions.get(transaction as usize).copied().unwrap_or(0)
    }

    fn conflicts(
        &self,
        access: &AccessSets,
        certain: &Graph,
        budget: &mut Budget<'_>,
    ) -> Result<Vec<Conflict>, Stop> {
        let mut conflicts = Vec::new();
        for reader in access.included() {
            for read in access.reads.row(reader) {
                let writers = self.writers.get(&read.key).map_or(&[][..], Vec::as_slice);
                let source = self.position(read.writer);
                let next = writers.partition_point(|writer| self.position(*writer) <= source);
                // The next writer suffices to detect a conflict, since later writers depend on it.
                let Some(writer) = writers.get(next).copied() else {
                    continue;
                };
                if writer == reader || self.position(writer) > self.position(reader) {
                    continue;
                }

                let mut found = self.conflict((reader, writer, *read), access, certain, budget)?;
                if found.as_ref().is_some_and(|it| it.certainty == Certainty::Unrepairable) {
                    found = self.missed_dependency(reader, *read, certain, budget)?.or(found);
                }
                conflicts.extend(found);
            }
        }
        Ok(conflicts)
    }

    /// Finds a writer of the key on which a reader of its initial state certainly depends. That
    /// need not be the first writer, whose position may be arbitrary.
    fn missed_dependency(
        &self,
        reader: u32,
        read: Read,
        certain: &Graph,
        budget: &mut Budget<'_>,
    ) -> Result<Option<Conflict>, Stop> {
        let writers = self.writers.get(&read.key).map_or(&[][..], Vec::as_slice);
        let earlier = writers.iter().take_while(|it| self.position(**it) < self.position(reader));

        for &writer in earlier.take(WRITERS_MAX) {
            if self.reaches(writer, reader, certain, None, budget)? {
                return Ok(Some(Conflict {
                    source: reader,
                    target: writer,
                    certainty: Certainty::Contradiction,
                    cause: Cause { reader, key: read.key, read_from: read.writer },
                }));
            }
        }
        Ok(None)
    }

    /// Checks a read for which `writer` wrote the key after the version read and before the reader.
    fn conflict(
        &self,
        (reader, writer, read): (u32, u32, Read),
        access: &AccessSets,
        certain: &Graph,
        budget: &mut Budget<'_>,
    ) -> Result<Option<Conflict>, Stop> {
        let cause = Cause { reader, key: read.key, read_from: read.writer };
        let conflict =
            |source, target, certainty| Ok(Some(Conflict { source, target, certainty, cause }));
        let is_initial = read.writer == INITIAL;

        if self.reaches(writer, reader, certain, None, budget)? {
            // The reader missed a write that it depends on.
            if is_initial || self.reaches(read.writer, writer, certain, None, budget)? {
                return conflict(reader, writer, Certainty::Contradiction);
            }
            return conflict(writer, read.writer, Certainty::Certain);
        }

        if access.writes(reader, read.key) {
            // The reader directly follows the version that it read.
            if is_initial || self.reaches(read.writer, writer, certain, None, budget)? {
                return conflict(reader, writer, Certainty::Certain);
            }
            return conflict(writer, read.writer, Certainty::Guess);
        }

        if !self.reaches(writer, reader, certain, Some(access), budget)? {
            return Ok(None);
        }
        let certainty = if is_initial { Certainty::Unrepairable } else { Certainty::Guess };
        conflict(writer, read.writer, certainty)
    }

    /// Whether a path of certain arcs leads from `source` to `target`. With `access`, the path may
    /// also use the version order of this commit order. Only transactions between the two in that
    /// order are visited.
    fn reaches(
        &self,
        source: u32,
        target: u32,
        certain: &Graph,
        access: Option<&AccessSets>,
        budget: &mut Budget<'_>,
    ) -> Result<bool, Stop> {
        let end = self.position(target);
        let mut seen = IndexedSet::from_iter([source]);
        let mut queue = vec![source];
        while let Some(node) = queue.pop() {
            let mut next: Vec<u32> = certain.out(node).map(|arc| arc.target).collect();
            for key in access.map_or(&[][..], |access| access.written.row(node)) {
                let writers = self.writers.get(key).map_or(&[][..], Vec::as_slice);
                let after = writers.partition_point(|it| self.position(*it) <= self.position(node));
                next.extend(writers.get(after));
            }

            budget.spend(next.len().saturating_add(1))?;
            for node in next {
                if node == target {
                    return Ok(true);
                }
                if self.position(node) < end && seen.insert(node) {
                    queue.push(node);
                }
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transactions::{Builder, MicroOperation, TransactionOutcome, check::decide};
    use crate::{Consistency, Limits, Moment, ProcessId};

    /// The search moves only two blind writes of a session out of the way in each round.
    #[test]
    fn lost_update_is_found_behind_many_blind_writes() {
        let first_updater = 4 * ROUNDS_MAX as u64;
        let mut builder = Builder::new();
        for number in 0..first_updater + 2 {
            let read = MicroOperation::Read { key: "x".into(), value: Some(0.into()) };
            let write = MicroOperation::Write { key: "x".into(), value: (number as i64).into() };
            let steps = (number >= first_updater).then_some(read).into_iter().chain([write]);

            let process = if (1..first_updater).contains(&number) { 1 } else { number };
            let id = builder.invoke(ProcessId(process), Moment::at(2 * number));
            let end = Moment::at(2 * number + 1);
            builder.complete(id, TransactionOutcome::Committed, Some(end), steps).unwrap();
        }

        let level = Consistency::StrongSessionParallelSnapshotIsolation;
        let result = decide(&builder.finish(), level, &Limits::default(), &mut || true);
        assert!(matches!(result, Err(Stop::Violated(it)) if it.rule.name == "lost-update"));
    }
}
