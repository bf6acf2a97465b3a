//! The metadata files of a data directory, and offline operations on them.
//!
//! The `verdict` file keeps a node from starting, so that a supervisor's restart cannot destroy the
//! evidence for its exit. It holds one line, with a human-readable reason after the colon:
//!
//! | line | the node has exited because |
//! |---|---|
//! | `rolled-back PEER TOKEN: …` | it may have the last copy of writes that the peer has lost |
//! | `second-cluster PEER: …` | it created a new cluster, although it is a member of the peer's cluster |
//! | `lost-disk PEER: …` | the peer has recorded a different data directory for it |
//! | `old-copy PEER: …` | it has lost records that the peer has seen |
//! | `excluded PEER: …` | a forced recovery of the peer has excluded it |
//! | `other-survivor PEER: …` | its own forced recovery has excluded the peer, which continues |
//!
//! Nodes with one of the last four could otherwise form a quorum while that peer is down. Of those,
//! only `other-survivor` is written by a process without members, or by a node with a log and no
//! cluster ID, which another cluster may have rejected.

use std::collections::BTreeMap;
use std::io;
use std::num::NonZeroU64;
use std::path::Path;

use transport::environment::{Choose, Seeded};
use transport::{NodeId, Token};

use super::storage_ids::StorageIds;
use crate::Error;
use crate::links::Directory;

/// A metadata file, stored next to the write-ahead log.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum File {
    /// The state of the bootstrap by name.
    Member,
    /// The storage IDs of the node and its peers, and the cluster ID.
    Identity,
    /// The cause of an exit. The node does not restart until an operator deletes this file, or a
    /// fork or a forced recovery does.
    Verdict,
}

/// Blocking access to the files of a data directory.
pub trait Files {
    /// Reads a file. `None` if it does not exist.
    ///
    /// # Errors
    ///
    /// The disk fails.
    fn read(&mut self, file: File) -> io::Result<Option<Vec<u8>>>;

    /// Replaces a file atomically and durably, after any [`Action::Store`](super::Action::Store)
    /// that is in progress.
    ///
    /// # Errors
    ///
    /// The disk fails or is full.
    fn replace(&mut self, file: File, bytes: &[u8]) -> io::Result<()>;

    /// Removes a file durably, if it exists.
    ///
    /// # Errors
    ///
    /// The disk fails.
    fn remove(&mut self, file: File) -> io::Result<()>;
}

/// Files in memory, for tests and simulations.
pub type MemoryFiles = BTreeMap<File, Vec<u8>>;

/// The content of the file `verdict`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[expect(missing_docs, reason = "the table in the module's header explains each variant")]
pub enum Verdict {
    RolledBack { peer: NodeId, lost: Token },
    SecondCluster { peer: NodeId },
    LostDisk { peer: NodeId },
    OldCopy { peer: NodeId },
    Excluded { peer: NodeId },
    OtherSurvivor { peer: NodeId },
}

/// Gives a copied data directory another cluster ID: see
/// [`StoppedLog::fork`](crate::StoppedLog::fork).
///
/// # Errors
///
/// A file cannot be read or written.
pub fn fork(files: &mut dyn Files, node: NodeId, id: NonZeroU64, seed: u64) -> Result<(), Error> {
    let mut random = Seeded::new(seed);
    let mut ids = StorageIds::read(node, random.choose(u64::MAX), files)?;
    ids.fork(id, random.choose(u64::MAX));
    ids.store_changes(files)?;
    Verdict::clear(files)
}

/// Excludes all known peers and `others`: see
/// [`StoppedLog::exclude_peers`](crate::StoppedLog::exclude_peers).
///
/// # Errors
///
/// A file cannot be read or written.
pub fn exclude_peers(
    files: &mut dyn Files,
    node: NodeId,
    others: &[NodeId],
    seed: u64,
) -> Result<(), Error> {
    let mut ids = StorageIds::read(node, Seeded::new(seed).choose(u64::MAX), files)?;
    ids.exclude_peers(others);
    ids.store_changes(files)?;
    Verdict::clear(files)
}

/// The cluster ID in a data directory, if it has one.
///
/// # Errors
///
/// The file `identity` cannot be read.
pub fn cluster_id_in(files: &mut dyn Files) -> Result<Option<NonZeroU64>, Error> {
    // The owner is unknown here. It only affects how the entries of peers are read.
    let any_owner = NodeId(0);
    let ids = StorageIds::read_existing(any_owner, files)?;
    Ok(ids.and_then(|ids| ids.cluster().random))
}

impl File {
    /// The name of the file in the data directory.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Identity => "identity",
            Self::Verdict => "verdict",
        }
    }

    pub(super) fn read(self, files: &mut dyn Files) -> Result<Option<Vec<u8>>, Error> {
        files.read(self).map_err(Error::io(format!("read {}", self.name())))
    }

    pub(super) fn write_error(self, error: io::Error) -> Error {
        Error::io(format!("write {}", self.name()))(error)
    }

    pub(super) fn damaged(self) -> Error {
        Error::Damaged { file: self.name().into(), offset: 0 }
    }
}

impl Files for MemoryFiles {
    fn read(&mut self, file: File) -> io::Result<Option<Vec<u8>>> {
        Ok(self.get(&file).cloned())
    }

    fn replace(&mut self, file: File, bytes: &[u8]) -> io::Result<()> {
        self.insert(file, bytes.to_vec());
        Ok(())
    }

    fn remove(&mut self, file: File) -> io::Result<()> {
        Self::remove(self, &file);
        Ok(())
    }
}

impl Verdict {
    /// The verdict in a data directory, if it has a readable one.
    #[must_use]
    pub fn stored_in(directory: &Path) -> Option<Self> {
        Self::read(&mut Directory::new(directory)).ok()?
    }

    pub(super) fn read(files: &mut dyn Files) -> Result<Option<Self>, Error> {
        let Some(bytes) = File::Verdict.read(files)? else { return Ok(None) };
        Self::parse(&bytes).map(Some).ok_or_else(|| File::Verdict.damaged())
    }

    /// Writes the file, which blocks every start until it is removed.
    pub(super) fn store(self, files: &mut dyn Files) -> io::Result<()> {
        let cause = match self {
            Self::RolledBack { peer, lost } => format!(
                "rolled-back {} {}: this directory may have the last copy of acknowledged writes",
                peer.0, lost.0
            ),
            Self::SecondCluster { peer } => format!(
                "second-cluster {}: this node lost its data, and founded a second cluster",
                peer.0
            ),
            Self::LostDisk { peer } => {
                format!("lost-disk {}: this node is known with another data directory", peer.0)
            }
            Self::OldCopy { peer } => {
                format!("old-copy {}: this directory lacks records that a peer has seen", peer.0)
            }
            Self::Excluded { peer } => {
                format!("excluded {}: a forced recovery has excluded this node", peer.0)
            }
            Self::OtherSurvivor { peer } => {
                format!("other-survivor {}: a node that this one has excluded continues", peer.0)
            }
        };

        let line = format!("{cause}. The node does not start while this file exists.\n");
        files.replace(File::Verdict, line.as_bytes())
    }

    /// The error with which a start of `node` fails.
    pub(super) const fn error(self, node: NodeId) -> Error {
        match self {
            Self::RolledBack { peer, lost } => Error::PeerRolledBack { node, peer, lost },
            Self::SecondCluster { peer } | Self::LostDisk { peer } => {
                Error::OtherDirectory { node, peer }
            }
            Self::OldCopy { peer } => Error::OldDirectory { node, peer },
            Self::Excluded { peer } => Error::GivenUp { node, peer },
            Self::OtherSurvivor { peer } => Error::OtherSurvivor { node, peer },
        }
    }

    fn clear(files: &mut dyn Files) -> Result<(), Error> {
        files.remove(File::Verdict).map_err(Error::io("remove verdict"))
    }

    fn parse(line: &[u8]) -> Option<Self> {
        let (head, _) = str::from_utf8(line).ok()?.split_once(':')?;
        let mut fields = head.split(' ');
        let kind = fields.next()?;
        let peer = NodeId(fields.next()?.parse().ok()?);

        match kind {
            "rolled-back" => {
                Some(Self::RolledBack { peer, lost: Token(fields.next()?.parse().ok()?) })
            }
            "lost-disk" => Some(Self::LostDisk { peer }),
            "second-cluster" => Some(Self::SecondCluster { peer }),
            "old-copy" => Some(Self::OldCopy { peer }),
            "excluded" => Some(Self::Excluded { peer }),
            "other-survivor" => Some(Self::OtherSurvivor { peer }),
            _ => None,
        }
    }
}
