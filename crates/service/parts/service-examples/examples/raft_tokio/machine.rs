//! The state machine in redb: counters, sessions, addresses, and the index of the last applied entry.
//!
//! Invariant: after every transaction, either the state is that of the stored index, or a restore is
//! incomplete. Then the index is older than the snapshot in the log, so the restore starts over
//! after a crash.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use raft_core::transport::NodeId;
use raft_core::{Batch, Event, Index};
use redb::{
    Database, Durability, ReadableDatabase, ReadableTable, ReadableTableMetadata, Table,
    TableDefinition, WriteTransaction,
};
use serde::{Deserialize, Serialize};

use crate::Failure;
use crate::protocol::{CallError, Response, Value};
use crate::sessions::{self, Session, Sessions};

/// The first node. Each later one gets the next ID.
pub(crate) const FIRST_NODE: NodeId = NodeId(1);

const COUNTERS: TableDefinition<'_, &str, u64> = TableDefinition::new("counters");
const ADDRESSES: TableDefinition<'_, u32, &str> = TableDefinition::new("addresses");
const LAST_NODE_ID: TableDefinition<'_, (), u64> = TableDefinition::new("last node ID");
const APPLIED: TableDefinition<'_, (), u64> = TableDefinition::new("applied");

/// A log entry, or a part of a snapshot. The log stores variants by position, so add new ones last.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) enum Command {
    OpenSession,
    Add(Add),
    NewNodeId,
    SetAddress(NodeId, SocketAddr),
    RestoreCounter(String, u64),
    RestoreSession(Session),
    RestoreLastNodeId(u64),
}

/// Adds to a counter, which saturates.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Add {
    pub(crate) session: u64,
    pub(crate) sequence: u64,
    pub(crate) key: String,
    pub(crate) amount: u64,
}

impl raft_core::Command for Command {
    /// An upper bound: no command has more than its variant, four integers of 9 bytes, and a key.
    fn weight_bytes(&self) -> usize {
        match self {
            Self::Add(Add { key, .. }) | Self::RestoreCounter(key, _) => 37 + key.len(),
            _ => 37,
        }
    }
}

/// The results of entries, by their indexes.
pub(crate) type Results = BTreeMap<Index, Response>;

/// Makes the state empty. The applied index stays.
pub(crate) fn clear(transaction: &WriteTransaction) -> Result<(), Failure> {
    transaction.delete_table(COUNTERS)?;
    transaction.delete_table(ADDRESSES)?;
    transaction.delete_table(LAST_NODE_ID)?;
    sessions::delete(transaction)?;

    // A table can be read only after a transaction has created it.
    transaction.open_table(APPLIED)?;
    State::open(transaction).map(drop)
}

/// Applies an event in one transaction.
pub(crate) fn apply(database: &Database, event: &Event<Command>) -> Result<Results, Failure> {
    match event {
        Event::Committed(batch) => update(database, |transaction| {
            transaction.open_table(APPLIED)?.insert((), batch.last().0)?;
            State::open(transaction)?.execute_all(batch)
        }),
        Event::Restore { position, commands, is_first, is_last } => {
            update(database, |transaction| {
                if *is_first {
                    clear(transaction)?;
                }
                for batch in commands.batches() {
                    State::open(transaction)?.execute_all(batch)?;
                }
                if *is_last {
                    transaction.open_table(APPLIED)?.insert((), position.index.0)?;
                }
                Ok(Results::new())
            })
        }
        _ => Ok(Results::new()),
    }
}

pub(crate) fn applied(database: &Database) -> Result<Index, Failure> {
    let index = database.begin_read()?.open_table(APPLIED)?.get_owned(())?;
    Ok(Index(index.map_or(0, |index| index.value())))
}

pub(crate) fn get(database: &Database, key: &str) -> Result<u64, Failure> {
    let total = database.begin_read()?.open_table(COUNTERS)?.get_owned(key)?;
    Ok(total.map_or(0, |total| total.value()))
}

pub(crate) fn len(database: &Database) -> Result<usize, Failure> {
    Ok(database.begin_read()?.open_table(COUNTERS)?.len()?.try_into()?)
}

/// The commands that rebuild the state. They are read at once, because redb can reuse no page while a
/// read transaction is open, and Raft keeps the whole snapshot in memory anyway.
pub(crate) fn snapshot(database: &Database) -> Result<Vec<Command>, Failure> {
    let transaction = database.begin_read()?;
    let mut commands = Vec::new();
    for row in transaction.open_table(ADDRESSES)?.iter()? {
        let (id, address) = row?;
        commands.push(Command::SetAddress(NodeId(id.value()), address.value().parse()?));
    }
    if let Some(id) = transaction.open_table(LAST_NODE_ID)?.get_owned(())? {
        commands.push(Command::RestoreLastNodeId(id.value()));
    }
    for row in transaction.open_table(COUNTERS)?.iter()? {
        let (key, total) = row?;
        commands.push(Command::RestoreCounter(key.value().to_owned(), total.value()));
    }
    commands.extend(sessions::all(&transaction)?.into_iter().map(Command::RestoreSession));
    Ok(commands)
}

fn update(
    database: &Database,
    change: impl FnOnce(&WriteTransaction) -> Result<Results, Failure>,
) -> Result<Results, Failure> {
    let mut transaction = database.begin_write()?;
    // The next fsync of the log covers it. If a crash comes first, Raft delivers the event again.
    transaction.set_durability(Durability::None)?;
    let results = change(&transaction)?;
    transaction.commit()?;
    Ok(results)
}

struct State<'a> {
    counters: Table<'a, &'static str, u64>,
    addresses: Table<'a, u32, &'static str>,
    last_node_id: Table<'a, (), u64>,
    sessions: Sessions<'a>,
}

impl<'a> State<'a> {
    fn open(transaction: &'a WriteTransaction) -> Result<Self, Failure> {
        Ok(Self {
            counters: transaction.open_table(COUNTERS)?,
            addresses: transaction.open_table(ADDRESSES)?,
            last_node_id: transaction.open_table(LAST_NODE_ID)?,
            sessions: Sessions::open(transaction)?,
        })
    }

    fn execute_all(&mut self, batch: &Batch<Command>) -> Result<Results, Failure> {
        let entries = (batch.first().0..).zip(batch.entries());
        entries.map(|(index, command)| Ok((Index(index), self.execute(index, command)?))).collect()
    }

    /// A `Failure` stops the node, so it must come from the disk, and never from the command.
    fn execute(&mut self, index: u64, command: &Command) -> Result<Response, Failure> {
        match command {
            Command::Add(add) => return self.add(index, add),
            Command::OpenSession => {
                self.sessions.store(Session {
                    id: index,
                    used_at: index,
                    sequence: 0,
                    result: 0,
                })?;
                return Ok(Ok(Value::Number(index)));
            }
            Command::NewNodeId => {
                let last = self.last_node_id.get(())?.map_or(FIRST_NODE.0.into(), |id| id.value());
                self.last_node_id.insert((), last + 1)?;
                return Ok(Ok(Value::Number(last + 1)));
            }
            Command::SetAddress(id, address) => {
                _ = self.addresses.insert(id.0, &*address.to_string())?
            }
            Command::RestoreCounter(key, total) => _ = self.counters.insert(&**key, total)?,
            Command::RestoreSession(session) => self.sessions.store(*session)?,
            Command::RestoreLastNodeId(id) => _ = self.last_node_id.insert((), id)?,
        }
        Ok(Ok(Value::Done))
    }

    fn add(&mut self, index: u64, add: &Add) -> Result<Response, Failure> {
        let Some(mut session) = self.sessions.get(add.session)? else {
            return Ok(Err(CallError::SessionExpired));
        };
        if add.sequence < session.sequence.max(1) {
            return Ok(Err(CallError::Invalid("the sequence number is outdated".into())));
        }

        // A retry only gets the stored result.
        if add.sequence > session.sequence {
            let total = self.counters.get(&*add.key)?.map_or(0, |total| total.value());
            session.sequence = add.sequence;
            session.result = total.saturating_add(add.amount);
            self.counters.insert(&*add.key, session.result)?;
        }
        self.sessions.store(Session { used_at: index, ..session })?;
        Ok(Ok(Value::Number(session.result)))
    }
}
