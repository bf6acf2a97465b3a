//! Data directories: the log and the files of a node, which the operator can copy and replace.
//!
//! The simulator's own disk holds an empty record for each write, and so decides when a write is
//! durable and what a crash loses.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};

use raft_core::{Index, Members};
use runtime::internal::lifecycle::{File, Files, MemoryFiles};
use transport::environment::Disk;
use transport::{NodeId, Token};

use crate::Backup;
use crate::node::Record;

/// A data directory, with the ground truth that the checks need.
#[derive(Clone, Default)]
pub(crate) struct Volume {
    /// An ID that is unique within a run, even among copies.
    pub(crate) number: u32,
    pub(crate) log: Disk<Record>,
    /// The node to which the log belongs.
    pub(crate) owner: Option<NodeId>,
    pub(crate) is_full: bool,
    files: MemoryFiles,
    /// Writes that are not durable, each with its token on the simulator's disk.
    unsynced: VecDeque<(Token, Write)>,

    /// The newest members in the log.
    pub(crate) members: Option<Members>,
    /// Whether the volume was created after its cluster had committed an entry.
    pub(crate) is_late: bool,
    /// Whether a member contacted the empty node, and the node had time to persist that fact.
    pub(crate) has_seen_cluster: bool,
    /// Whether a frame from another cluster has reached the node.
    pub(crate) has_foreign_contact: bool,
    /// Whether the node dialled after that foreign contact, without any contact from a member with
    /// the same member list.
    pub(crate) has_dialled_foreign: bool,
    /// Whether a delayed query of an abandoned cluster with the same list has reached the node.
    pub(crate) has_abandoned_contact: bool,
    /// The backup that was configured when the log was created, or else was received from a peer.
    pub(crate) origin: Option<Backup>,
    /// Whether the log began with a restore, or before the cluster had committed an entry.
    pub(crate) is_initial_log: bool,
    /// Whether the node's configured backup was later changed or removed.
    pub(crate) has_changed_backup: bool,
    /// The node's own and listed addresses at its last start.
    last_start: Option<(String, Vec<String>)>,
    /// Whether all of those changed at one start, as they do for a copy of the cluster, and the
    /// node has not been ready since.
    pub(crate) resembles_copy: bool,
    /// For each peer, its newest durable record that this node has seen and has had time to note on
    /// disk.
    pub(crate) watermarks: BTreeMap<NodeId, Token>,
    /// Set if the volume replaces a directory that held more data under the same node ID.
    pub(crate) loss: Option<Loss>,
    /// Whether the node bootstrapped a second cluster as the sole initial member.
    pub(crate) is_second_cluster: bool,
    /// Set if the log may diverge from the history of its cluster.
    pub(crate) outdated: Option<Outdated>,
    /// The error with which the node must exit at each start.
    pub(crate) verdict: Option<runtime::Error>,
}

/// Why a node's log is not that of its cluster.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Outdated {
    /// It is an old copy, and has had no effect so far.
    RolledBack,
    /// It is an old copy that has led, or has heard from another old copy. It serves a separate
    /// history until a witness reaches it.
    Diverged,
    /// A forced recovery of another node has excluded it.
    Excluded,
}

/// A lost or rolled-back disk.
#[derive(Clone, Debug)]
pub(crate) struct Loss {
    pub(crate) has_lost_records: bool,
    /// The volumes whose nodes have seen a lost record.
    pub(crate) witnesses: Vec<u32>,
}

#[derive(Clone)]
pub(crate) enum Write {
    Record {
        token: Token,
        record: Record,
        keep_from: Option<Token>,
    },
    /// A file write. The contents are `None` if a later blocking write has superseded it.
    File(File, Option<Vec<u8>>),
}

/// A write that has become durable.
pub(crate) enum Synced {
    Record(Token),
    File(File),
}

impl Volume {
    pub(crate) fn empty(number: u32, is_late: bool) -> Self {
        Self { number, is_late, ..Self::default() }
    }

    /// A snapshot: the contents after a power failure at this moment.
    pub(crate) fn snapshot(&self, number: u32) -> Self {
        // A contact from before the node joined cannot reveal a rollback to this snapshot.
        let has_seen_cluster = self.has_seen_cluster && self.members.is_none();
        Self { number, is_full: false, unsynced: VecDeque::new(), has_seen_cluster, ..self.clone() }
    }

    pub(crate) fn write(&mut self, sync_token: Token, write: Write) {
        self.unsynced.push_back((sync_token, write));
    }

    /// Makes the next write durable, if the simulator's disk has synced it.
    pub(crate) fn sync_next(&mut self, synced_to: Token) -> Option<Synced> {
        if self.unsynced.front()?.0 > synced_to {
            return None;
        }
        Some(match self.unsynced.pop_front()?.1 {
            Write::Record { token, record, keep_from } => {
                self.log.append(token, record, keep_from).expect("the gate has checked the token");
                self.log.sync_next();
                Synced::Record(token)
            }
            Write::File(file, contents) => {
                self.files.extend(contents.map(|contents| (file, contents)));
                Synced::File(file)
            }
        })
    }

    /// Keeps the writes up to a token of the simulator's disk, and discards the others.
    pub(crate) fn settle(&mut self, synced_to: Token) {
        while self.sync_next(synced_to).is_some() {}
        self.unsynced.clear();
    }

    pub(crate) fn is_syncing_files(&self) -> bool {
        self.unsynced.iter().any(|(_, write)| matches!(write, Write::File(..)))
    }

    /// Whether the volume contains everything that its node ever stored.
    pub(crate) const fn is_intact(&self) -> bool {
        self.loss.is_none()
    }

    /// Whether the node may serve a history other than its cluster's, until it is rejected.
    pub(crate) fn is_split(&self) -> bool {
        self.is_second_cluster || self.outdated == Some(Outdated::Diverged)
    }

    /// Whether the node of volume `number` has seen a record that this volume has lost.
    pub(crate) fn has_witness(&self, number: u32) -> bool {
        self.loss.as_ref().is_some_and(|loss| loss.witnesses.contains(&number))
    }

    fn supersede(&mut self, superseded: File) {
        for (_, write) in &mut self.unsynced {
            if let Write::File(file, contents) = write
                && *file == superseded
            {
                *contents = None;
            }
        }
    }

    pub(crate) fn record_start(&mut self, address: &str, list: Vec<String>) {
        if let Some((old_address, old_list)) = &self.last_start {
            let has_new_list = list.iter().all(|it| !old_list.contains(it));
            self.resembles_copy |= has_new_list && old_address != address;
        }
        self.last_start = Some((address.to_owned(), list));
    }

    /// Adopts a peer's backup if the log, which ends at `last`, has just begun with that peer's
    /// snapshot. Returns whether it has.
    pub(crate) fn inherit_origin(&mut self, backup: Option<Backup>, last: Index) -> bool {
        let is_received =
            self.members.is_none() && self.origin.is_none() && last >= Index(Backup::INDEX);
        if is_received {
            self.origin = backup;
        }
        is_received
    }
}

impl Files for Volume {
    fn read(&mut self, file: File) -> io::Result<Option<Vec<u8>>> {
        self.files.read(file)
    }

    fn replace(&mut self, file: File, bytes: &[u8]) -> io::Result<()> {
        if self.is_full {
            return Err(ErrorKind::StorageFull.into());
        }
        self.supersede(file);
        Files::replace(&mut self.files, file, bytes)
    }

    fn remove(&mut self, file: File) -> io::Result<()> {
        self.supersede(file);
        Files::remove(&mut self.files, file)
    }
}
