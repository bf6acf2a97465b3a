//! Data directories: the log and the files of a node, which the operator can copy and replace.
//!
//! The simulator's own disk holds an empty record for each write, and so decides when a write is
//! durable and what a crash loses.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};

use raft_core::Members;
use runtime::lifecycle::{File, Files, MemoryFiles};
use transport::environment::Disk;
use transport::{NodeId, Token};

use crate::Backup;
use crate::node::Record;

/// A data directory, and what the checks know of it.
#[derive(Clone, Default)]
pub(crate) struct Volume {
    /// Unique in a run, also among copies.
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
    /// Whether it was created after its cluster had committed an entry.
    pub(crate) is_late: bool,
    /// Whether it was empty when a member spoke to it, with time enough to store that.
    pub(crate) has_seen_cluster: bool,
    /// Whether a frame of another cluster has reached its node.
    pub(crate) has_met_foreigner: bool,
    /// Whether its node has dialled after that, and had heard no member with its own list.
    pub(crate) has_sought_foreigner: bool,
    /// The backup in the options of the process that began its log.
    pub(crate) origin: Option<Backup>,
    /// Whether its log began with its backup, or before its cluster had committed an entry.
    pub(crate) is_founder: bool,
    /// Whether its node has been configured with a backup, and then with another one or none.
    pub(crate) has_changed_backup: bool,
    /// The newest durable record of each peer that it has had time enough to store.
    pub(crate) marks: BTreeMap<NodeId, Token>,
    /// Set if it stands in for a directory that had more under the same node ID.
    pub(crate) loss: Option<Loss>,
    /// Whether it has founded a second cluster, as a sole initial member.
    pub(crate) is_rival: bool,
    /// The error with which its node must exit at each start.
    pub(crate) verdict: Option<runtime::Error>,
}

/// A lost or rolled-back disk.
#[derive(Clone, Debug)]
pub(crate) struct Loss {
    pub(crate) has_lost_records: bool,
    /// The volumes that know of a lost record.
    pub(crate) witnesses: Vec<u32>,
}

#[derive(Clone)]
pub(crate) enum Write {
    Record {
        token: Token,
        record: Record,
        keep_from: Option<Token>,
    },
    /// Without contents, a blocking write has overtaken it.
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
        Self { number, is_full: false, unsynced: VecDeque::new(), ..self.clone() }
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

    /// Keeps the writes up to a token of the simulator's disk, and loses the others.
    pub(crate) fn settle(&mut self, synced_to: Token) {
        while self.sync_next(synced_to).is_some() {}
        self.unsynced.clear();
    }

    pub(crate) fn is_syncing_files(&self) -> bool {
        self.unsynced.iter().any(|(_, write)| matches!(write, Write::File(..)))
    }

    /// Whether it has all that its node has ever stored.
    pub(crate) const fn is_intact(&self) -> bool {
        self.loss.is_none()
    }

    /// Whether that volume knows of a record that this one has lost.
    pub(crate) fn has_witness(&self, number: u32) -> bool {
        self.loss.as_ref().is_some_and(|loss| loss.witnesses.contains(&number))
    }

    fn overtake(&mut self, overtaken: File) {
        for (_, write) in &mut self.unsynced {
            if let Write::File(file, contents) = write
                && *file == overtaken
            {
                *contents = None;
            }
        }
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
        self.overtake(file);
        Files::replace(&mut self.files, file, bytes)
    }

    fn remove(&mut self, file: File) -> io::Result<()> {
        self.overtake(file);
        Files::remove(&mut self.files, file)
    }
}
