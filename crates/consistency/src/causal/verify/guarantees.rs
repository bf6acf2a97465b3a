//! Verifier for the session guarantees: applies the definition to each read, in O(n log n) each.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use consistency_history::table::Table as _;

use super::lines::{Line, Lines};
use crate::{Consistency, Error, OperationId};

pub(super) fn apply(lines: &Lines, level: Consistency) -> Result<(), Error> {
    for (place, line) in lines.all.iter().enumerate() {
        let Some(read) = line.read else {
            continue;
        };
        let of_key = OfKey { lines, level, key: read.key() };
        let required = of_key.required(place)?;

        let is_right = match line.source {
            // Every write is newer than "never written".
            None => read.is_initial() && required.is_empty(),
            Some(source) => !of_key.older_than(required)?.contains(&source),
        };
        if !is_right {
            return Err(Error::WitnessIllegal { operation: OperationId(place) });
        }
    }
    Ok(())
}

/// The versions of one key, each named by the operation that wrote it.
struct OfKey<'a> {
    lines: &'a Lines,
    level: Consistency,
    key: usize,
}

impl OfKey<'_> {
    /// The versions that the guarantee requires for this read.
    fn required(&self, read: usize) -> Result<Vec<usize>, Error> {
        let mut required = Vec::new();
        match self.level {
            Consistency::ReadYourWrites => self.walk_back(read, |place, line| {
                required.extend(self.writes(line).then_some(place));
            })?,
            Consistency::MonotonicReads => self.walk_back(read, |_, line| {
                required.extend(self.version_read(line));
            })?,
            Consistency::MonotonicWrites => {
                for write in self.latest_of_sessions(&self.writes_read(read)?)? {
                    self.walk_back(write, |place, line| {
                        required.extend(self.writes(line).then_some(place));
                    })?;
                }
            }
            Consistency::WritesFollowReads => {
                let writes = self.writes_read(read)?;
                for write in &writes {
                    required.extend(self.version_read(self.lines.all.at(*write)?));
                }
                for write in self.latest_of_sessions(&writes)? {
                    self.walk_back(write, |_, line| required.extend(self.version_read(line)))?;
                }
            }
            level => return Err(Error::WitnessKind { level }),
        }
        Ok(required)
    }

    /// The versions that are certainly older than one of these.
    fn older_than(&self, mut pending: Vec<usize>) -> Result<BTreeSet<usize>, Error> {
        let follows_reads = self.level == Consistency::WritesFollowReads;
        let mut older = BTreeSet::new();
        while let Some(write) = pending.pop() {
            let mut add = |version: Option<usize>| {
                pending.extend(version.filter(|version| older.insert(*version)));
            };

            // Walk back to the session's previous write of the key. The rest is older than that one.
            let mut line = self.lines.all.at(write)?;
            loop {
                add(self.version_read(line).filter(|_| follows_reads));
                let Some(previous) = line.previous else {
                    break;
                };
                line = self.lines.all.at(previous)?;
                if self.writes(line) {
                    add(Some(previous));
                    break;
                }
            }
        }
        Ok(older)
    }

    /// The writes of any key that the session has read, up to and including this read.
    fn writes_read(&self, read: usize) -> Result<Vec<usize>, Error> {
        let mut writes = Vec::from_iter(self.lines.all.at(read)?.source);
        self.walk_back(read, |_, line| writes.extend(line.source))?;
        Ok(writes)
    }

    /// The last of these operations in each session. What precedes the others also precedes it.
    fn latest_of_sessions(&self, operations: &[usize]) -> Result<Vec<usize>, Error> {
        let mut latest = BTreeMap::new();
        for place in operations.iter().copied() {
            let known = latest.entry(self.lines.all.at(place)?.session).or_insert(place);
            *known = place.max(*known);
        }
        Ok(latest.into_values().collect())
    }

    /// Visits the committed operations of the same session before this one.
    fn walk_back(&self, from: usize, mut visit: impl FnMut(usize, &Line)) -> Result<(), Error> {
        let mut line = self.lines.all.at(from)?;
        while let Some(previous) = line.previous {
            line = self.lines.all.at(previous)?;
            visit(previous, line);
        }
        Ok(())
    }

    fn writes(&self, line: &Line) -> bool {
        line.written.is_some_and(|written| written.key() == self.key)
    }

    fn version_read(&self, line: &Line) -> Option<usize> {
        line.source.filter(|_| line.read.is_some_and(|read| read.key() == self.key))
    }
}
