//! The tables as rows of the user's database, so that a commit writes only what has changed.
//!
//! Keys are CBOR of [`Row`], and values are CBOR too:
//!
//! | row | value |
//! |---|---|
//! | `Head` | the log position, and the tables without outcomes and idempotency keys |
//! | `Outcome` | the outcome of one write in a node's session |
//! | `Key` | the expiry, the outcome and the fingerprint of one idempotency key |
//! | `InUse` | null. The row exists while the log may have entries that the database lacks |
//! | `Directory` | the ID of the data directory that the database belongs to |

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use raft_core::Position;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use transport::{Bytes, NodeId, Time};

use super::{FirstUse, Keys, Session, Tables, Tokens};
use crate::codec::{self, STATE_DEPTH_MAX};
use crate::entry::Outcome;
use crate::{Commit, MetadataRow};

#[derive(Clone, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub(super) enum Row {
    Head,
    Outcome(NodeId, u64),
    Key(Bytes),
    InUse,
    Directory,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Head {
    position: Position,
    time: Time,
    version: u32,
    addresses: BTreeMap<NodeId, String>,
    /// Each node's session ID, supported version and `ended_below`.
    sessions: BTreeMap<NodeId, (u64, u32, u64)>,
    #[serde(default, skip_serializing_if = "super::is_zero")]
    reserved: u32,
    #[serde(default = "super::first_entry_version")]
    #[serde(skip_serializing_if = "super::is_first_entry_version")]
    entry_version: u32,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    learners: BTreeSet<NodeId>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    retired: BTreeSet<NodeId>,
    #[serde(default, skip_serializing_if = "Tokens::is_initial")]
    tokens: Tokens,
}

/// The value of a `Key` row.
#[derive(Deserialize, Serialize)]
struct KeyValue(
    Time,
    Outcome,
    #[serde(default, skip_serializing_if = "Option::is_none")] Option<u64>,
);

/// The rows that have changed since the last commit. `None` for a state in memory.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Changes(Option<BTreeSet<Row>>);

impl Changes {
    pub(super) fn mark(&mut self, row: impl FnOnce() -> Row) {
        if let Some(rows) = &mut self.0 {
            rows.insert(row());
        }
    }

    pub(super) fn mark_session(&mut self, node: NodeId, session: Option<&Session>) {
        for &sequence in session.iter().flat_map(|session| session.outcomes.keys()) {
            self.mark(|| Row::Outcome(node, sequence));
        }
    }
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    codec::decode_lenient(bytes, STATE_DEPTH_MAX)
}

impl Tables {
    /// Rebuilds the tables from a database's metadata rows. Returns `None` if there are no rows.
    pub(crate) fn from_rows(rows: Vec<MetadataRow>) -> Result<Option<(Self, Position)>, String> {
        if rows.is_empty() {
            return Ok(None);
        }
        let head_key = codec::encode(&Row::Head)?;
        let head = rows.iter().find(|(key, _)| *key == head_key).ok_or("the head row is absent")?;
        let Head {
            position,
            time,
            version,
            addresses,
            sessions,
            reserved,
            entry_version,
            learners,
            retired,
            tokens,
        } = decode(&head.1)?;

        let sessions = sessions.into_iter().map(|(node, (id, version, ended_below))| {
            (node, Session { id, version, ended_below, outcomes: BTreeMap::new() })
        });
        let (sessions, changes) = (sessions.collect(), Changes(Some(BTreeSet::new())));
        let mut tables = Self {
            time,
            version,
            addresses,
            sessions,
            keys: Keys::default(),
            reserved,
            entry_version,
            learners,
            retired,
            tokens,
            changes,
        };

        for (key, value) in rows {
            match decode(&key)? {
                Row::Head | Row::InUse | Row::Directory => {}
                Row::Outcome(node, sequence) => {
                    let session = tables.sessions.get_mut(&node);
                    let session = session.ok_or("a deleted row is still present")?;
                    session.outcomes.insert(sequence, decode(&value)?);
                }
                Row::Key(name) if tables.keys.get(&name).is_some() => {
                    return Err("a key occurs twice".to_owned());
                }
                Row::Key(name) => {
                    let KeyValue(expiry, outcome, fingerprint) = decode(&value)?;
                    tables.keys.insert(name, FirstUse { expiry, outcome, fingerprint });
                }
            }
        }
        Ok(Some((tables, position)))
    }

    /// Whether a database's metadata has the row `InUse`.
    pub(crate) fn is_in_use(rows: &[MetadataRow]) -> bool {
        rows.iter().any(|(key, _)| decode(key) == Ok(Row::InUse))
    }

    /// Makes a commit write or delete the row `InUse`, durably.
    pub(crate) fn set_in_use(commit: &mut Commit, is_in_use: bool) -> Result<(), String> {
        let value = is_in_use.then(|| codec::encode(&())).transpose()?;
        commit.metadata.push((codec::encode(&Row::InUse)?, value));
        commit.is_durable = true;
        Ok(())
    }

    /// The value of the row `Directory` in a database's metadata.
    pub(crate) fn directory_id(rows: &[MetadataRow]) -> Option<u64> {
        let wanted = codec::encode(&Row::Directory).ok()?;
        rows.iter().find(|(key, _)| *key == wanted).and_then(|(_, value)| decode(value).ok())
    }

    /// Makes a commit write the row `Directory`, if the directory has an ID.
    pub(crate) fn set_directory_id(commit: &mut Commit, id: Option<u64>) -> Result<(), String> {
        if let Some(id) = id {
            commit.metadata.push((codec::encode(&Row::Directory)?, Some(codec::encode(&id)?)));
        }
        Ok(())
    }

    /// Makes the next commit write every row, for an empty database.
    pub(crate) fn mark_all(&mut self) {
        self.changes = Changes(Some(self.keys.names().cloned().map(Row::Key).collect()));
        for (node, session) in &self.sessions {
            self.changes.mark_session(*node, Some(session));
        }
    }

    /// Builds a commit with the rows that have changed since the last one.
    pub(crate) fn commit(
        &mut self,
        position: Position,
        is_durable: bool,
    ) -> Result<Commit, String> {
        let changed = self.changes.0.as_mut().map(mem::take).unwrap_or_default();
        let row = |row: Row| Ok((codec::encode(&row)?, self.value(&row, position).transpose()?));
        let metadata = [Row::Head].into_iter().chain(changed).map(row);
        let metadata = metadata.collect::<Result<_, String>>()?;
        Ok(Commit { index: position.index.0, metadata, is_durable })
    }

    fn value(&self, row: &Row, position: Position) -> Option<Result<Vec<u8>, String>> {
        Some(match row {
            Row::Head => {
                let sessions = self.sessions.iter();
                let sessions =
                    sessions.map(|(node, it)| (*node, (it.id, it.version, it.ended_below)));
                codec::encode(&Head {
                    position,
                    time: self.time,
                    version: self.version,
                    addresses: self.addresses.clone(),
                    sessions: sessions.collect(),
                    reserved: self.reserved,
                    entry_version: self.entry_version,
                    learners: self.learners.clone(),
                    retired: self.retired.clone(),
                    tokens: self.tokens,
                })
            }
            Row::InUse | Row::Directory => return None,
            Row::Outcome(node, sequence) => {
                codec::encode(self.sessions.get(node)?.outcomes.get(sequence)?)
            }
            Row::Key(name) => {
                let FirstUse { expiry, outcome, fingerprint } = self.keys.get(name)?.clone();
                codec::encode(&KeyValue(expiry, outcome, fingerprint))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::entry::{Key, Open, Write};
    use crate::machine::tables::Admission;

    type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

    #[track_caller]
    fn commit(tables: &mut Tables, rows: &mut Rows) -> usize {
        let metadata = tables.commit(Position::default(), false).unwrap().metadata;
        for (key, value) in metadata.clone() {
            match value {
                Some(value) => rows.insert(key, value),
                None => rows.remove(&key),
            };
        }
        let (read, _) = Tables::from_rows(rows.clone().into_iter().collect()).unwrap().unwrap();
        assert_eq!(read, *tables);
        metadata.len()
    }

    /// Databases have these bytes from 0.2.0 on. Never regenerate them.
    #[test]
    fn in_use_row_keeps_its_format() {
        let mut commit = Commit::default();
        Tables::set_in_use(&mut commit, true).unwrap();
        assert_eq!(commit.metadata, [(b"eInUse".to_vec(), Some(vec![0xf6]))]);
    }

    #[test]
    fn rows_match_tables_after_each_commit() {
        let (mut tables, rows, node) = (Tables::default(), &mut Rows::new(), NodeId(1));
        tables.mark_all();
        for (previous, session) in [(0, 1), (1, 2)] {
            tables.open(session, &Open { node, previous, version: 1, address: "a:1".into() });
            commit(&mut tables, rows);
            for sequence in 0..20_u64 {
                tables.advance(tables.time() + Duration::from_secs(1));
                let (name, window) = (sequence.to_string().into(), Duration::from_secs(10));
                let write = Write {
                    node,
                    session,
                    sequence,
                    ended_below: sequence.saturating_sub(3),
                    key: Some(Key { name, window, table_bytes_max: 1 << 20 }),
                    required_version: 1,
                    command: Bytes::default(),
                };
                let execute = || Ok::<_, ()>(Outcome::Opened(sequence));
                let fingerprint = sequence.is_multiple_of(2).then_some(sequence);
                tables.write(&write, fingerprint, Admission::Unopposed, execute).unwrap();
                assert!(commit(&mut tables, rows) <= 5, "a commit has only the changes");
            }
        }

        tables.mark_all();
        commit(&mut tables, &mut Rows::new());
        tables.forget(node);
        tables.reserve(3);
        tables.raise_entry_version(3);
        tables.retire(node);
        commit(&mut tables, rows);
    }
}
