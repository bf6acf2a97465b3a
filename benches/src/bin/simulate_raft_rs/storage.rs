//! The storage of raft-rs: a log in memory that changes only by records, so that a restart can
//! rebuild it from them.

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};

/// One atomic write.
#[derive(Clone)]
pub(crate) enum Record {
    /// The contents of a `Ready`. Its snapshot replaces the whole log.
    Ready { snapshot: Option<Snapshot>, entries: Vec<Entry>, state: Option<HardState> },
    /// The node's own snapshot, which replaces the entries that it covers.
    Compact(Snapshot),
}

pub(crate) struct Log {
    state: HardState,
    pub(crate) snapshot: Snapshot,
    /// The entries after the snapshot.
    entries: Vec<Entry>,
}

impl Log {
    pub(crate) fn new(voters: impl Iterator<Item = u64>) -> Self {
        let mut snapshot = Snapshot::default();
        snapshot.mut_metadata().set_conf_state(ConfState::from((voters, [])));
        Self { state: HardState::default(), snapshot, entries: Vec::new() }
    }

    pub(crate) fn apply(&mut self, record: Record) {
        match record {
            Record::Ready { snapshot, entries, state } => {
                if let Some(snapshot) = snapshot {
                    self.snapshot = snapshot;
                    self.entries.clear();
                }
                if let Some(first) = entries.first() {
                    self.entries.retain(|entry| entry.index < first.index);
                }
                self.entries.extend(entries);
                if let Some(state) = state {
                    self.state = state;
                }
            }
            Record::Compact(snapshot) => {
                let index = snapshot.get_metadata().index;
                self.entries.retain(|entry| entry.index > index);
                self.state.commit = self.state.commit.max(index);
                self.snapshot = snapshot;
            }
        }
    }

    pub(crate) fn snapshot_index(&self) -> u64 {
        self.snapshot.get_metadata().index
    }

    fn position(&self, index: u64) -> raft::Result<usize> {
        Ok(index.checked_sub(self.first_index()?).ok_or(StorageError::Compacted)? as usize)
    }
}

impl Storage for Log {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let members = self.snapshot.get_metadata().get_conf_state();
        Ok(RaftState::new(self.state.clone(), members.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        bytes_max: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let mut entries = self.entries[self.position(low)?..self.position(high)?].to_vec();
        raft::util::limit_size(&mut entries, bytes_max.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index == self.snapshot_index() {
            return Ok(self.snapshot.get_metadata().term);
        }
        Ok(self.entries.get(self.position(index)?).ok_or(StorageError::Unavailable)?.term)
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot_index() + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot_index() + self.entries.len() as u64)
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        Ok(self.snapshot.clone())
    }
}
