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
//! because it must not miss them. A cycle without guesses is a violation. A cycle with guesses
//! leaves the level undecided.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::{
    arcs::{FORCED, Ground, KINDS},
    reading::{INITIAL, Read, Reading},
};
use crate::indexed::{IndexedMap, IndexedSet};
use crate::{
    UnknownReason,
    transactions::{
        Transactions,
        budget::{Budget, Stop},
        graph::{Arc, Graph},
    },
};

/// The most orders that are tried.
const ROUNDS_MAX: usize = 64;

/// The commit order, or the certain arcs of which some form a cycle, with the grounds of those found here.
pub(super) enum Found {
    Order(Vec<u32>),
    Cycle(Vec<Arc>, Vec<Ground>),
}

/// `certain` holds the session order, reads-from, the order of the versions of lists, and what read atomic forces.
pub(super) fn order(
    history: &Transactions,
    reading: &Reading,
    mut certain: Vec<Arc>,
    budget: &mut Budget<'_>,
) -> Result<Found, Stop> {
    let mut grounds: Vec<Ground> = Vec::new();
    let mut attempts: Vec<Arc> = Vec::new();
    if let Some(both) = lost_update(reading) {
        certain.extend(both.map(|fault| fault.certain(&mut grounds)));
        return Ok(Found::Cycle(certain, grounds));
    }
    for _ in 0..ROUNDS_MAX {
        budget.spend(certain.len().saturating_add(attempts.len()))?;
        let graph = Graph::new(history.len(), &certain);
        if graph.order().is_none() {
            return Ok(Found::Cycle(certain, grounds));
        }
        let both: Vec<Arc> = certain.iter().chain(&attempts).copied().collect();
        let Some(order) = Graph::new(history.len(), &both).order() else {
            break;
        };
        let faults = Lines::new(history, reading, &order).faults(reading, &graph, budget)?;
        if faults.is_empty() {
            return Ok(Found::Order(order));
        }
        let before = both.len();
        for fault in faults {
            match fault.certainty {
                Certainty::Contradiction => {
                    certain.push(fault.certain(&mut grounds));
                    return Ok(Found::Cycle(certain, grounds));
                }
                Certainty::Certain => certain.push(fault.certain(&mut grounds)),
                Certainty::Attempt => {
                    attempts.push(Arc {
                        source: fault.source,
                        target: fault.target,
                        label: FORCED,
                    });
                }
                Certainty::NoAttempt => {}
            }
        }
        if certain.len().saturating_add(attempts.len()) == before {
            break;
        }
    }
    Err(Stop::Unknown(UnknownReason::NoOrderFound))
}

/// Two committed transactions that read one version of a key and both replace it. Whichever comes second misses the
/// first, on which it depends.
fn lost_update(reading: &Reading) -> Option<[Fault; 2]> {
    let mut replaced: BTreeMap<(u32, u32), u32> = BTreeMap::new();
    for reader in reading.counted() {
        let reads = reading.reads.row(reader).iter();
        for read in reads.filter(|read| reading.writes(reader, read.key)) {
            let other = *replaced.entry((read.key, read.writer)).or_insert(reader);
            if other != reader {
                return Some([(other, reader), (reader, other)].map(|(source, target)| Fault {
                    source,
                    target,
                    certainty: Certainty::Certain,
                    ground: Ground { reader: source, key: read.key, read_from: read.writer },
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
    Attempt,
    /// The order is wrong, and no one change mends it.
    NoAttempt,
}

/// `source` must precede `target`, which this commit order does not respect.
struct Fault {
    source: u32,
    target: u32,
    certainty: Certainty,
    ground: Ground,
}

impl Fault {
    /// The arc, after its ground was added.
    fn certain(&self, grounds: &mut Vec<Ground>) -> Arc {
        grounds.push(self.ground);
        let label = (grounds.len() as u32).wrapping_mul(KINDS) | FORCED;
        Arc { source: self.source, target: self.target, label }
    }
}

/// The writers of each key in a commit order.
struct Lines {
    place_of: Vec<u32>,
    writers: IndexedMap<u32, Vec<u32>>,
}

impl Lines {
    fn new(history: &Transactions, reading: &Reading, order: &[u32]) -> Self {
        let mut lines = Self { place_of: vec![0; history.len()], writers: IndexedMap::new() };
        for (place, transaction) in (1..).zip(order) {
            if let Some(slot) = lines.place_of.get_mut(*transaction as usize) {
                *slot = place;
            }
            for key in reading.written.row(*transaction) {
                lines.writers.entry(*key).or_default().push(*transaction);
            }
        }
        lines
    }

    fn place(&self, transaction: u32) -> u32 {
        // The initial state has place 0.
        self.place_of.get(transaction as usize).copied().unwrap_or(0)
    }

    fn faults(
        &self,
        reading: &Reading,
        certain: &Graph,
        budget: &mut Budget<'_>,
    ) -> Result<Vec<Fault>, Stop> {
        let mut faults = Vec::new();
        for reader in reading.counted() {
            for read in reading.reads.row(reader) {
                let writers = self.writers.get(&read.key).map_or(&[][..], Vec::as_slice);
                let source = self.place(read.writer);
                let next = writers.partition_point(|writer| self.place(*writer) <= source);
                // Later writers are reached from this one.
                let Some(writer) = writers.get(next).copied() else {
                    continue;
                };
                if writer == reader || self.place(writer) > self.place(reader) {
                    continue;
                }
                if let Some(fault) =
                    self.fault((reader, writer, *read), reading, certain, budget)?
                {
                    faults.push(fault);
                }
            }
        }
        Ok(faults)
    }

    /// `writer` wrote the key between the reader and the version that it read.
    fn fault(
        &self,
        (reader, writer, read): (u32, u32, Read),
        reading: &Reading,
        certain: &Graph,
        budget: &mut Budget<'_>,
    ) -> Result<Option<Fault>, Stop> {
        let ground = Ground { reader, key: read.key, read_from: read.writer };
        let fault =
            |source, target, certainty| Ok(Some(Fault { source, target, certainty, ground }));
        let is_initial = read.writer == INITIAL;
        if self.reaches(writer, reader, certain, None, budget)? {
            // The reader missed a write that it depends on.
            if is_initial || self.reaches(read.writer, writer, certain, None, budget)? {
                return fault(reader, writer, Certainty::Contradiction);
            }
            return fault(writer, read.writer, Certainty::Certain);
        }
        if reading.writes(reader, read.key) {
            // The reader directly follows the version that it read.
            if is_initial || self.reaches(read.writer, writer, certain, None, budget)? {
                return fault(reader, writer, Certainty::Certain);
            }
            return fault(writer, read.writer, Certainty::Attempt);
        }
        if !self.reaches(writer, reader, certain, Some(reading), budget)? {
            return Ok(None);
        }
        let certainty = if is_initial { Certainty::NoAttempt } else { Certainty::Attempt };
        fault(writer, read.writer, certainty)
    }

    /// Whether certain arcs lead from one transaction to the other. With `reading`, also the order of versions in this
    /// commit order. Only transactions between the two in that order are visited.
    fn reaches(
        &self,
        source: u32,
        target: u32,
        certain: &Graph,
        reading: Option<&Reading>,
        budget: &mut Budget<'_>,
    ) -> Result<bool, Stop> {
        let end = self.place(target);
        let mut seen = IndexedSet::from_iter([source]);
        let mut queue = vec![source];
        while let Some(node) = queue.pop() {
            let mut next: Vec<u32> = certain.out(node).map(|arc| arc.target).collect();
            for key in reading.map_or(&[][..], |reading| reading.written.row(node)) {
                let writers = self.writers.get(key).map_or(&[][..], Vec::as_slice);
                let after = writers.partition_point(|it| self.place(*it) <= self.place(node));
                next.extend(writers.get(after));
            }
            budget.spend(next.len().saturating_add(1))?;
            for node in next {
                if node == target {
                    return Ok(true);
                }
                if self.place(node) < end && seen.insert(node) {
                    queue.push(node);
                }
            }
        }
        Ok(false)
    }
}
