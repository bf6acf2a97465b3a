//! The write-ahead log in redb: the latest checkpoint, and the other records by token.

use raft_core::Record;
use raft_core::transport::codec::{Bincode, Codec};
use raft_core::transport::{Stored, Token};
use redb::{
    Database, Durability, ReadableDatabase, ReadableTable, TableDefinition, WriteTransaction,
};

use crate::Failure;
use crate::machine::Command;

/// redb sorts integer keys by value. In a store that sorts bytes, use big-endian keys.
const RECORDS: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("records");
const CHECKPOINT: TableDefinition<'_, (), &[u8]> = TableDefinition::new("checkpoint");

pub(crate) struct Write {
    pub(crate) stored: Stored<Record<Command>>,
    /// For a checkpoint, the oldest record that is still needed.
    pub(crate) keep_from: Option<Token>,
}

pub(crate) fn create(transaction: &WriteTransaction) -> Result<(), Failure> {
    transaction.open_table(RECORDS)?;
    transaction.open_table(CHECKPOINT)?;
    Ok(())
}

/// Stores the records with one fsync. A checkpoint and its deletions become durable together.
pub(crate) fn append(database: &Database, writes: &[Write]) -> Result<(), Failure> {
    let mut transaction = database.begin_write()?;
    transaction.set_durability(Durability::Immediate)?;

    let mut records = transaction.open_table(RECORDS)?;
    for Write { stored, keep_from } in writes {
        let mut bytes = Vec::new();
        Bincode.encode(stored, &mut bytes, usize::MAX)?;
        if let Some(keep_from) = keep_from {
            transaction.open_table(CHECKPOINT)?.insert((), &*bytes)?;
            records.retain_in(..keep_from.0, |_, _| false)?;
        } else {
            records.insert(stored.token.0, &*bytes)?;
        }
    }

    drop(records);
    Ok(transaction.commit()?)
}

/// Returns the checkpoint, and then the other records in the order of their tokens.
pub(crate) fn load(database: &Database) -> Result<Vec<Stored<Record<Command>>>, Failure> {
    let transaction = database.begin_read()?;
    let mut records = Vec::new();
    if let Some(bytes) = transaction.open_table(CHECKPOINT)?.get(())? {
        records.push(Bincode.decode(bytes.value())?);
    }
    for row in transaction.open_table(RECORDS)?.iter()? {
        let (_, bytes) = row?;
        records.push(Bincode.decode(bytes.value())?);
    }
    Ok(records)
}
