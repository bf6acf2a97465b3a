//! Verifier for the session guarantees: applies the definition to each read, in O(n log n) each.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use consistency_history::table::Table as _;

use super::records::{Record, Records};
use crate::Error;
use crate::history::OperationId;
use crate::verdict::Consistency;

pub(super) fn apply(records: &Records, level: Consistency) -> Result<(), Error> {
    for (index, record) in records.all.iter().enumerate() {
        let Some(read) = record.read else {
            continue;
        };
        let versions = KeyVersions { records, level, key: read.key() };
        let required = versions.required(index)?;

        let is_legal = match record.source {
            // Every write is newer than "never written".
            None => read.is_initial() && required.is_empty(),
            Some(source) if level == Consistency::MonotonicReads && was_left(source, &required) => {
                false
            }
            Some(source) => !versions.older_than(required)?.contains(&source),
        };
        if !is_legal {
            return Err(Error::WitnessIllegal { operation: OperationId(index) });
        }
    }
    Ok(())
}

/// Whether the session read `version`, and later another one. `read` has the newest read first.
fn was_left(version: usize, read: &[usize]) -> bool {
    read.iter().skip_while(|it| **it == version).any(|it| *it == version)
}

/// The versions of one key, each named by the operation that wrote it.
struct KeyVersions<'a> {
    records: &'a Records,
    level: Consistency,
    key: usize,
}

impl KeyVersions<'_> {
    /// The versions that the guarantee requires for this read.
    fn required(&self, read: usize) -> Result<Vec<usize>, Error> {
        let mut required = Vec::new();
        match self.level {
            Consistency::ReadYourWrites => self.walk_back(read, |index, record| {
                required.extend(self.writes(record).then_some(index));
            })?,
            Consistency::MonotonicReads => self.walk_back(read, |_, record| {
                required.extend(self.version_read(record));
            })?,
            Consistency::MonotonicWrites => {
                for write in self.latest_of_sessions(&self.writes_read(read)?)? {
                    self.walk_back(write, |index, record| {
                        required.extend(self.writes(record).then_some(index));
                    })?;
                }
            }
            Consistency::WritesFollowReads => {
                let writes = self.writes_read(read)?;
                for write in &writes {
                    required.extend(self.version_read(self.records.all.at(*write)?));
                }
                for write in self.latest_of_sessions(&writes)? {
                    self.walk_back(write, |_, record| required.extend(self.version_read(record)))?;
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

            // Stop at the session's previous write of the key, which covers all earlier versions.
            let mut record = self.records.all.at(write)?;
            loop {
                add(self.version_read(record).filter(|_| follows_reads));
                let Some(previous) = record.previous else {
                    break;
                };
                record = self.records.all.at(previous)?;
                if self.writes(record) {
                    add(Some(previous));
                    break;
                }
            }
        }
        Ok(older)
    }

    /// The writes of any key that the session has read, up to and including this read.
    fn writes_read(&self, read: usize) -> Result<Vec<usize>, Error> {
        let mut writes = Vec::from_iter(self.records.all.at(read)?.source);
        self.walk_back(read, |_, record| writes.extend(record.source))?;
        Ok(writes)
    }

    /// The last of these operations in each session. Its predecessors include those of the others.
    fn latest_of_sessions(&self, operations: &[usize]) -> Result<Vec<usize>, Error> {
        let mut latest = BTreeMap::new();
        for index in operations.iter().copied() {
            let known = latest.entry(self.records.all.at(index)?.session).or_insert(index);
            *known = index.max(*known);
        }
        Ok(latest.into_values().collect())
    }

    /// Visits the committed operations of the same session before this one.
    fn walk_back(&self, from: usize, mut visit: impl FnMut(usize, &Record)) -> Result<(), Error> {
        let mut record = self.records.all.at(from)?;
        while let Some(previous) = record.previous {
            record = self.records.all.at(previous)?;
            visit(previous, record);
        }
        Ok(())
    }

    fn writes(&self, record: &Record) -> bool {
        record.written.is_some_and(|written| written.key() == self.key)
    }

    fn version_read(&self, record: &Record) -> Option<usize> {
        record.source.filter(|_| record.read.is_some_and(|read| read.key() == self.key))
    }
}
