//! Client sessions, which make a retry safe (Raft dissertation §6.3).
//!
//! A session remembers its latest addition and that one's result. Its ID is the index of the entry
//! that opened it, so no ID recurs. Beyond [`SESSIONS_MAX`], the least recently used session expires.
//! That depends only on the log, so every node expires the same one.

use redb::{
    ReadTransaction, ReadableTable, ReadableTableMetadata, Table, TableDefinition, WriteTransaction,
};
use serde::{Deserialize, Serialize};

use crate::Failure;

pub(crate) const SESSIONS_MAX: u64 = if cfg!(test) { 64 } else { 4_096 };

/// The `used_at`, `sequence` and `result` of a session.
type Row = (u64, u64, u64);

const BY_ID: TableDefinition<'_, u64, Row> = TableDefinition::new("sessions");
const BY_USE: TableDefinition<'_, u64, u64> = TableDefinition::new("sessions by use");

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Session {
    pub(crate) id: u64,
    /// The index of its latest entry.
    pub(crate) used_at: u64,
    /// The number of its latest addition. They count from 1.
    pub(crate) sequence: u64,
    pub(crate) result: u64,
}

impl Session {
    const fn from_row(id: u64, (used_at, sequence, result): Row) -> Self {
        Self { id, used_at, sequence, result }
    }
}

pub(crate) struct Sessions<'a> {
    by_id: Table<'a, u64, Row>,
    by_use: Table<'a, u64, u64>,
}

impl<'a> Sessions<'a> {
    pub(crate) fn open(transaction: &'a WriteTransaction) -> Result<Self, Failure> {
        Ok(Self { by_id: transaction.open_table(BY_ID)?, by_use: transaction.open_table(BY_USE)? })
    }

    pub(crate) fn store(&mut self, session: Session) -> Result<(), Failure> {
        let Session { id, used_at, sequence, result } = session;
        if let Some(previous) = self.by_id.insert(id, (used_at, sequence, result))? {
            self.by_use.remove(Session::from_row(id, previous.value()).used_at)?;
        }
        self.by_use.insert(used_at, id)?;

        if self.by_id.len()? > SESSIONS_MAX
            && let Some((_, oldest)) = self.by_use.pop_first()?
        {
            self.by_id.remove(oldest.value())?;
        }
        Ok(())
    }

    pub(crate) fn get(&self, id: u64) -> Result<Option<Session>, Failure> {
        Ok(self.by_id.get(id)?.map(|row| Session::from_row(id, row.value())))
    }
}

pub(crate) fn delete(transaction: &WriteTransaction) -> Result<(), Failure> {
    transaction.delete_table(BY_ID)?;
    transaction.delete_table(BY_USE)?;
    Ok(())
}

pub(crate) fn all(transaction: &ReadTransaction) -> Result<Vec<Session>, Failure> {
    let mut sessions = Vec::new();
    for entry in transaction.open_table(BY_ID)?.iter()? {
        let (id, row) = entry?;
        sessions.push(Session::from_row(id.value(), row.value()));
    }
    Ok(sessions)
}
