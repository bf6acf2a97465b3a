//! The state machine in redb: named counters, and the index of the last applied entry.
//!
//! Invariant: after every transaction, either the counters are those of the stored index, or a
//! restore is incomplete. Then the index is older than the snapshot in the log, so the restore
//! starts over after a crash.

use raft_core::{Batch, Command, Event, Index};
use redb::{
    Database, Durability, Range, ReadableDatabase, ReadableTable, ReadableTableMetadata,
    TableDefinition, WriteTransaction,
};
use serde::{Deserialize, Serialize};

use crate::Failure;

const COUNTERS: TableDefinition<'_, &str, u64> = TableDefinition::new("counters");
const APPLIED: TableDefinition<'_, (), u64> = TableDefinition::new("applied");

/// Adds to a counter, which saturates. A snapshot has one such command for each counter.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Add {
    pub(crate) key: String,
    pub(crate) amount: u64,
}

impl Command for Add {
    /// An upper bound: the key's length and the amount take at most 9 bytes each.
    fn weight_bytes(&self) -> usize {
        self.key.len() + 18
    }
}

/// Creates the tables if they are missing.
pub(crate) fn open(database: &Database) -> Result<(), Failure> {
    update(database, |transaction| {
        transaction.open_table(COUNTERS)?;
        transaction.open_table(APPLIED)?;
        Ok(())
    })
}

/// Applies an event in one transaction.
pub(crate) fn apply(database: &Database, event: &Event<Add>) -> Result<(), Failure> {
    match event {
        Event::Committed(batch) => update(database, |transaction| {
            add(transaction, batch)?;
            transaction.open_table(APPLIED)?.insert((), batch.last().0)?;
            Ok(())
        }),
        Event::Restore { position, commands, is_first, is_last } => {
            update(database, |transaction| {
                if *is_first {
                    transaction.delete_table(COUNTERS)?;
                    transaction.open_table(COUNTERS)?;
                }
                commands.batches().try_for_each(|batch| add(transaction, batch))?;
                if *is_last {
                    transaction.open_table(APPLIED)?.insert((), position.index.0)?;
                }
                Ok(())
            })
        }
        _ => Ok(()),
    }
}

pub(crate) fn applied(database: &Database) -> Result<Index, Failure> {
    let index = database.begin_read()?.open_table(APPLIED)?.get(())?;
    Ok(Index(index.map_or(0, |index| index.value())))
}

pub(crate) fn get(database: &Database, key: &str) -> Result<u64, Failure> {
    let total = database.begin_read()?.open_table(COUNTERS)?.get(key)?;
    Ok(total.map_or(0, |total| total.value()))
}

pub(crate) fn len(database: &Database) -> Result<usize, Failure> {
    Ok(database.begin_read()?.open_table(COUNTERS)?.len()?.try_into()?)
}

/// The commands that rebuild the state as of one moment. Later transactions do not affect it.
pub(crate) struct View(Range<'static, &'static str, u64>);

impl View {
    pub(crate) fn open(database: &Database) -> Result<Self, Failure> {
        Ok(Self(database.begin_read()?.open_table(COUNTERS)?.range::<&str>(..)?))
    }

    pub(crate) fn read(&mut self, commands_max: usize) -> Result<Vec<Add>, Failure> {
        let mut commands = Vec::new();
        for row in self.0.by_ref().take(commands_max) {
            let (key, total) = row?;
            commands.push(Add { key: key.value().to_owned(), amount: total.value() });
        }
        Ok(commands)
    }
}

fn update(
    database: &Database,
    change: impl FnOnce(&WriteTransaction) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut transaction = database.begin_write()?;
    // The next fsync of the log covers it. If a crash comes first, Raft delivers the event again.
    transaction.set_durability(Durability::None)?;
    change(&transaction)?;
    Ok(transaction.commit()?)
}

fn add(transaction: &WriteTransaction, batch: &Batch<Add>) -> Result<(), Failure> {
    let mut counters = transaction.open_table(COUNTERS)?;
    for Add { key, amount } in batch.entries() {
        let total = counters.get(&**key)?.map_or(0, |total| total.value());
        counters.insert(&**key, total.saturating_add(*amount))?;
    }
    Ok(())
}
