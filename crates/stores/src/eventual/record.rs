//! The write-ahead log records of the eventual store, and recovery from them.

use alloc::vec::Vec;
use core::slice;

use transport::{Bytes, NodeId, Stored};

use super::forms::{self, Values};
use super::table::Table;
use super::{Config, ConfigError, KeyVersions, Purges, Versions};
use crate::pages::{self, LogSize, Role};

/// A record of a replica's write-ahead log. Recovery accepts the records in the order in which they
/// were written, with or without those that a checkpoint replaces, or with the latest checkpoint
/// first.
///
/// ```
/// use stores::eventual::{Config, EventualStore, KeyVersions, Record, Versions};
/// use stores::transport::{NodeId, Recover, Stored, Token};
/// let config = Config::new(NodeId(0), [0, 1].map(NodeId)).unwrap();
/// let mut versions = Versions::new(2)?;
/// versions.put(0, &Default::default(), "apple".into())?;
/// let record = Record::Changed(vec![KeyVersions { key: "fruit".into(), versions }]);
/// let store = EventualStore::recover(&config, vec![Stored { token: Token(1), record }]).unwrap();
/// assert_eq!(store.versions(b"fruit").unwrap().siblings().len(), 1);
/// # Ok::<(), stores::clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Record {
    /// New versions of these keys. An empty list records that the CRDT store has upgraded to
    /// cluster version 1.
    Changed(Vec<KeyVersions>),
    /// New versions of a key, including a dot that this node assigned. The key counts towards this
    /// node's `keys_max`.
    Written(KeyVersions),
    /// A checkpoint of the whole replica in one record. It replaces all earlier records.
    Checkpoint {
        /// The members of the cluster, in order. They define the slots of the clocks.
        members: Vec<NodeId>,
        /// The keys for which this node has assigned a dot.
        written: Vec<KeyVersions>,
        /// The keys that only other nodes have written.
        learned: Vec<KeyVersions>,
    },
    /// One page of a checkpoint that is too large for one record.
    Page {
        /// Keys for which this node has assigned a dot.
        written: Vec<KeyVersions>,
        /// Keys that only other nodes have written.
        learned: Vec<KeyVersions>,
    },
    /// Completes a paged checkpoint: the records from the first page on contain the whole replica.
    Closing {
        /// The members of the cluster, in order.
        members: Vec<NodeId>,
        /// The replica's purge state.
        purges: Purges<u64>,
        /// Whether the node has detected that it lost its storage.
        is_disk_lost: bool,
    },
    /// The replica entered or completed a purge.
    Purged {
        /// The new purge state.
        purges: Purges<u64>,
        /// The keys that it dropped.
        keys: Vec<Bytes>,
    },
    /// The node has detected that it lost its storage, and rejects writes from now on.
    DiskLost,
}

impl Record {
    /// States that the CRDT store's cluster version 1 is in force. No real change is empty.
    pub(super) const UPGRADE: Self = Self::Changed(Vec::new());

    const fn is_upgrade(&self) -> bool {
        matches!(self, Self::Changed(items) if items.is_empty())
    }

    const fn role(&self) -> Role {
        match self {
            Self::Checkpoint { .. } => Role::Whole,
            Self::Page { .. } => Role::Page,
            Self::Closing { .. } => Role::Closing,
            _ => Role::Change,
        }
    }
}

/// The reason why a replica cannot recover from its records.
///
/// Recovery does not attempt repairs. Inspect the storage, or the code that wrote the records.
///
/// ```
/// use stores::eventual::{Config, EventualStore, Record, RecoverError};
/// use stores::transport::{NodeId, Recover, Stored, Token};
/// let config = Config::new(NodeId(0), [NodeId(0)]).unwrap();
/// let members = vec![NodeId(0), NodeId(1)];
/// let record = Record::Checkpoint { members: members.clone(), written: vec![], learned: vec![] };
/// let error = EventualStore::recover(&config, vec![Stored { token: Token(1), record }]);
/// assert_eq!(error, Err(RecoverError::OtherMembers { members }));
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum RecoverError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The log is from a cluster with different members, so its version vectors do not apply.
    #[error("the log belongs to a different cluster, which has {} members", members.len())]
    OtherMembers {
        /// The members that the log names.
        members: Vec<NodeId>,
    },
    /// A checkpoint lacks a key of an earlier record, so the records are not in log order.
    #[error("a checkpoint lacks a key of an earlier record")]
    LateCheckpoint,
    /// A key appears twice in a checkpoint.
    #[error("the key {key:?} appears twice in a checkpoint")]
    RepeatedKey {
        /// The key.
        key: Bytes,
    },
    /// The versions exceed a limit that was higher when they were stored.
    #[error("the versions of {key:?} exceed {limit}, which was higher when they were stored")]
    AboveLimit {
        /// The key.
        key: Bytes,
        /// The name of the limit.
        limit: &'static str,
    },
    /// The versions are malformed: siblings are unsorted or not covered by the version vector, the
    /// vector has the wrong width, or there is no write.
    #[error("the versions of {key:?} are not valid for this cluster")]
    Unsound {
        /// The key.
        key: Bytes,
    },
    /// The versions of a key regressed from an earlier record.
    #[error("the versions of {key:?} regressed")]
    WentBack {
        /// The key.
        key: Bytes,
    },
    /// There are more keys than twice members × `keys_max`.
    #[error("more than {keys_max} keys")]
    TooManyKeys {
        /// The limit.
        keys_max: usize,
    },
}

impl Config {
    /// Whether a replica with this configuration could hold these versions.
    pub(super) fn allows(&self, key: &[u8], versions: &Versions) -> bool {
        self.exceeded(key, versions).is_none() && versions.is_well_formed(self.members().len())
    }

    /// The limit that these versions exceed, if any.
    pub(super) fn exceeded(&self, key: &[u8], versions: &Versions) -> Option<&'static str> {
        let siblings_max = self.siblings_max.saturating_mul(self.members().len());
        let bytes_max = |value: &[u8]| match self.values {
            Values::Crdts if forms::needs_upgrade(value) => {
                self.value_bytes_max.saturating_mul(self.members().len())
            }
            _ => self.value_bytes_max,
        };

        let mut values = versions.values();
        if key.len() > self.key_bytes_max {
            Some("key_bytes_max")
        } else if versions.siblings().len() > siblings_max {
            Some("siblings_max")
        } else if values.any(|value| value.len() > bytes_max(value)) {
            Some("value_bytes_max")
        } else {
            None
        }
    }

    /// The maximum number of keys on a replica.
    pub(super) fn all_keys_max(&self) -> usize {
        self.capacity_per_member().saturating_mul(self.members().len())
    }

    /// The table capacity per member. Each member writes at most `keys_max` keys, and as many
    /// purged tombstones can reappear from a peer that has not yet completed the purge.
    pub(super) const fn capacity_per_member(&self) -> usize {
        self.keys_max.saturating_mul(2)
    }
}

/// The durable state of a replica.
#[derive(Debug)]
pub(super) struct Durable {
    pub(super) table: Table,
    pub(super) purges: Purges<u64>,
    pub(super) is_disk_lost: bool,
    pub(super) is_upgraded: bool,
    /// The size of the records that no checkpoint replaces.
    pub(super) log: LogSize,
}

/// Replays the records, oldest first.
pub(super) fn fold(
    config: &Config,
    mut records: Vec<Stored<Record>>,
) -> Result<Durable, RecoverError> {
    let is_upgraded =
        config.values == Values::Crdts && records.iter().any(|stored| stored.record.is_upgrade());
    let replaced = pages::replaced_len(records.iter().map(|stored| stored.record.role()));
    let replaced: Vec<_> = records.drain(..replaced).collect();

    let mut durable = Durable {
        table: Table::new(config.values),
        purges: Purges::default(),
        is_disk_lost: false,
        is_upgraded,
        log: LogSize::default(),
    };
    let Durable { table, purges, is_disk_lost, log, .. } = &mut durable;

    for stored in records {
        config.measure(&stored.record, log);
        match stored.record {
            Record::Changed(items) => {
                for item in items {
                    restore_key(config, table, item, false)?;
                }
            }
            Record::Written(item) => restore_key(config, table, item, true)?,
            Record::Checkpoint { members, .. } | Record::Closing { members, .. }
                if members != config.members() =>
            {
                return Err(RecoverError::OtherMembers { members });
            }
            Record::Checkpoint { written, learned, .. } => {
                for (items, has_own_dot) in [(written, true), (learned, false)] {
                    for item in items {
                        if table.get(&item.key).is_some() {
                            return Err(RecoverError::RepeatedKey { key: item.key });
                        }
                        restore_key(config, table, item, has_own_dot)?;
                    }
                }
                check_complete(table, &replaced)?;
            }
            Record::Page { written, learned } => {
                for (items, has_own_dot) in [(written, true), (learned, false)] {
                    for item in items {
                        restore_key(config, table, item, has_own_dot)?;
                    }
                }
            }
            Record::Closing { purges: latest, is_disk_lost: is_lost, .. } => {
                *purges = latest;
                *is_disk_lost |= is_lost;
            }
            Record::Purged { purges: latest, keys } => {
                *purges = latest;
                keys.iter().for_each(|key| table.remove(key));
            }
            Record::DiskLost => *is_disk_lost = true,
        }
    }
    Ok(durable)
}

/// Checks that a single-record checkpoint contains every earlier key. It must, because it is only
/// written before the first purge.
fn check_complete(checkpoint: &Table, replaced: &[Stored<Record>]) -> Result<(), RecoverError> {
    let mut items = replaced.iter().flat_map(|stored| match &stored.record {
        Record::Changed(items) => items.as_slice(),
        Record::Written(item) => slice::from_ref(item),
        _ => &[],
    });
    if items.any(|item| checkpoint.get(&item.key).is_none()) {
        return Err(RecoverError::LateCheckpoint);
    }
    Ok(())
}

/// Adds a key of a record to the table.
fn restore_key(
    config: &Config,
    table: &mut Table,
    item: KeyVersions,
    has_own_dot: bool,
) -> Result<(), RecoverError> {
    let KeyVersions { key, versions } = item;
    if let Some(limit) = config.exceeded(&key, &versions) {
        return Err(RecoverError::AboveLimit { key, limit });
    }
    if !config.allows(&key, &versions) || versions.is_unwritten() {
        return Err(RecoverError::Unsound { key });
    }

    // A key's versions only grow, so a later record must include the earlier state.
    if let Some(before) = table.get(&key) {
        let mut merged = before.clone();
        if merged.merge(&versions).is_err() || merged != versions {
            return Err(RecoverError::WentBack { key });
        }
    }

    table.set(key, versions, has_own_dot);
    if table.len() > config.all_keys_max() {
        let keys_max = config.all_keys_max();
        return Err(RecoverError::TooManyKeys { keys_max });
    }
    Ok(())
}
