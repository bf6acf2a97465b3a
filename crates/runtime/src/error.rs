//! Errors that prevent a node from starting, or make it exit.

use std::ops::Deref;
use std::sync::Arc;
use std::{fmt, io};

use transport::environment::GateError;
use transport::{NodeId, Token};

use crate::in_use::{self, InUse};

/// Why a node did not start, or why it exited by itself.
///
/// ```
/// use runtime::Error;
/// let error = Error::Damaged { file: "00000000000000000002.log".into(), offset: 4_711 };
/// assert_eq!(error.to_string(), "00000000000000000002.log is damaged at byte 4711");
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A configuration value is invalid.
    #[error("{field}: {reason}")]
    Config {
        /// The name of the setting.
        field: &'static str,
        /// Why it is not usable.
        reason: String,
    },
    /// A certificate or key file is unusable.
    #[error("{file}: {reason}")]
    Certificate {
        /// The file.
        file: String,
        /// Why it is not usable.
        reason: String,
    },
    /// Another process has locked the data directory.
    #[error("another process uses the data directory {directory}")]
    Locked {
        /// The data directory.
        directory: String,
    },
    /// The log belongs to another node or cluster.
    #[error("{file} belongs to node {node} of cluster `{cluster}`")]
    Foreign {
        /// The file.
        file: String,
        /// The cluster that wrote it.
        cluster: String,
        /// The node that wrote it.
        node: NodeId,
    },
    /// The log was written by another version of this crate.
    #[error("{file} has format version {version}, which this program does not know")]
    Version {
        /// The file.
        file: String,
        /// Its version.
        version: u16,
    },
    /// A durable part of the write-ahead log is corrupt. It is not repaired: replace the node.
    #[error("{file} is damaged at byte {offset}")]
    Damaged {
        /// The file.
        file: String,
        /// The first byte of the first unreadable record.
        offset: u64,
    },
    /// A segment of the write-ahead log is missing, or the whole log.
    #[error("{file} is missing")]
    Missing {
        /// The file.
        file: String,
    },
    /// The log has lost its newest segment, or records that were durable at the node's last start or
    /// exit. Put the files back, restore a backup, or accept the loss with a forced recovery.
    #[error(
        "the write-ahead log has lost its end: it has {} of at least {} records, so its newest `*.log` file is missing or outdated. Put that file back if you have it",
        .newest.0, .durable.0
    )]
    Truncated {
        /// The last record in the log.
        newest: Token,
        /// The last record that is known to have been durable.
        durable: Token,
    },
    /// The data directory of the running node, or its open segment, was deleted or replaced.
    #[error("the data directory was deleted or moved while the node was running")]
    Deleted,
    /// A segment of another log has replaced one of the running node's. The node has left that file
    /// alone.
    #[error("{file} was replaced by a segment of another log while the node was running")]
    #[non_exhaustive]
    Replaced {
        /// The file.
        file: String,
    },
    /// The node was stopped while a segment was lost. Put the lost files back before a start.
    #[error(
        "{file} was deleted or truncated, and the node stopped before it had saved its state again"
    )]
    #[non_exhaustive]
    Unsaved {
        /// The oldest lost file.
        file: String,
    },
    /// A record has a valid checksum, but does not decode as the process's record type.
    #[error("{file}: the record at byte {offset} cannot be decoded: {reason}")]
    Undecodable {
        /// The file.
        file: String,
        /// Where the record begins.
        offset: u64,
        /// The decoding error.
        reason: String,
    },
    /// This build has inserted, removed or moved a variant of an enum within its records, so stored
    /// values would decode as other ones. Nothing was changed.
    #[error(
        "the log stores `{variant}` as variant {stored}, but this build has it at {current}, so old records would change their meaning. Restore the order, and add new variants at the end. If only the name has passed to a new variant, delete the file `variants`"
    )]
    #[non_exhaustive]
    VariantMoved {
        /// The name of the enum and the variant.
        variant: String,
        /// Its position in the build that last ran on the log, from 0.
        stored: usize,
        /// Its position in this build.
        current: usize,
    },
    /// The process cannot recover from the records.
    #[error("the process cannot be recovered: {cause}")]
    Recover {
        /// The error that the process returned, for `downcast_ref`.
        cause: ErrorSource,
    },
    /// A system call failed. After a failed write or fsync of the log the node exits: it cannot
    /// know which records reached the disk, and a second fsync could report success for lost ones.
    #[error("{action}: {reason}")]
    Io {
        /// The operation that failed.
        action: String,
        /// The kind of the operating system error.
        kind: io::ErrorKind,
        /// Its message.
        reason: String,
    },
    /// Another program, such as a virus scanner or a backup tool, has kept a file of the log open
    /// for longer than the node waits. The failed operation has changed nothing.
    #[error("{action}: {}", in_use::describe(files, reason))]
    InUse {
        /// The operation that failed.
        action: String,
        /// The name of the file. A rename lists both of its files if either may be the one in use.
        files: Vec<String>,
        /// The message of the operating system error.
        reason: String,
    },
    /// The process violated the contract for record tokens.
    #[error(transparent)]
    Contract(#[from] GateError),
    /// A record exceeds the size limit, or cannot be encoded and decoded again.
    #[error("a record cannot be stored: {reason}")]
    Record {
        /// The encoding error.
        reason: String,
    },
    /// A peer has recorded a different data directory for this node. The node has lost what it
    /// acknowledged, so its peers reject it and it exits: see
    /// [`Config::allow_lost_disks`](crate::Config::allow_lost_disks). If a restart could serve a
    /// second cluster, the file `verdict` in its data directory prevents one.
    #[error(
        "node {} is known to node {} with another data directory: its disk was lost or replaced",
        .node.0, .peer.0
    )]
    OtherDirectory {
        /// The rejected node.
        node: NodeId,
        /// The peer.
        peer: NodeId,
    },
    /// The node's data directory lacks records that a peer knows to have been durable. The node is
    /// rejected and exits, and the file `verdict` in its data directory prevents a restart.
    #[error(
        "node {} is known to node {} with later records: its data directory is an old copy, or its disk has lost what it had synced",
        .node.0, .peer.0
    )]
    OldDirectory {
        /// The rejected node.
        node: NodeId,
        /// The peer.
        peer: NodeId,
    },
    /// A peer was rolled back to an old copy of its data directory, and has since formed a majority
    /// with nodes that did not notice. Writes that only this node and the peer had stored are
    /// missing there. This node exits so that its copy of them is not overwritten, and does not
    /// start again until the file `verdict` in its data directory is deleted.
    #[error(
        "node {} was rolled back: it has lost its record {}, which node {} has seen, and continues with a majority that did not notice. Writes that only these two nodes had acknowledged are missing there, and remain in the data directory of node {}",
        .peer.0, .lost.0, .node.0, .node.0
    )]
    PeerRolledBack {
        /// The node that exits.
        node: NodeId,
        /// The node that was rolled back.
        peer: NodeId,
        /// The newest record of the peer that this node has seen. It is lost, with all others since
        /// the copy was made.
        lost: Token,
    },
    /// The peer went through forced recovery after quorum loss, which excluded this node. The node
    /// is rejected and exits, and the file `verdict` in its data directory prevents a restart.
    #[error("node {} was given up when the data directory of node {} was repaired", .node.0, .peer.0)]
    GivenUp {
        /// The rejected node.
        node: NodeId,
        /// The peer.
        peer: NodeId,
    },
    /// The node is new, and its member list includes a node of an existing cluster that has not
    /// added it. Join that cluster, or start with all data directories empty.
    #[error(
        "node {} is new, and node {} belongs to a cluster already, of which it is no member",
        .node.0, .peer.0
    )]
    Stranger {
        /// The new node.
        node: NodeId,
        /// The member.
        peer: NodeId,
    },
    /// The node's data directory is older than that of a peer with a quorum, or the node is a
    /// single-node cluster whose member list was edited to include a node of another cluster.
    #[error(
        "node {} has the data directory of another cluster, or an old one, and node {} works with a majority",
        .node.0, .peer.0
    )]
    OtherHistory {
        /// The node that exits.
        node: NodeId,
        /// The peer.
        peer: NodeId,
    },
    /// The node was removed from the cluster.
    #[error("node {} was removed from its cluster, to which node {} belongs", .node.0, .peer.0)]
    Removed {
        /// The removed node.
        node: NodeId,
        /// A member.
        peer: NodeId,
    },
    /// The node went through forced recovery that excluded the peer, but the peer is running too.
    #[error("node {} was rescued to go on without node {}, which goes on too", .node.0, .peer.0)]
    OtherSurvivor {
        /// The node that exits.
        node: NodeId,
        /// The excluded peer.
        peer: NodeId,
    },
    /// The node is an initial member with an empty data directory, but its cluster exists already:
    /// see [`Config::cluster_id`](crate::Config::cluster_id).
    #[error(
        "node {} has an empty data directory and would found a cluster, but the ID of an existing one is configured",
        .node.0
    )]
    WouldFound {
        /// The node.
        node: NodeId,
    },
    /// The data directory belongs to a cluster other than the configured one.
    #[error("the data directory belongs to the cluster {found:016x}, not to {stated:016x}")]
    OtherCluster {
        /// The configured ID.
        stated: u64,
        /// The ID in the data directory.
        found: u64,
    },
    /// The log needs a cluster version that this build does not support: see
    /// [`ClusterVersions`](transport::environment::ClusterVersions). Start a newer build.
    #[error(
        "the log needs cluster version {needed}, and this program supports versions up to {known}: use a newer one"
    )]
    ClusterVersion {
        /// The version that the log needs.
        needed: u32,
        /// The newest version that the process supports.
        known: u32,
    },
    /// The node's thread panicked.
    #[error("the node panicked: {reason}")]
    Panicked {
        /// The panic message.
        reason: String,
    },
}

impl Error {
    /// Returns a function for `map_err`, which converts the I/O error of `action`.
    ///
    /// ```
    /// use runtime::Error;
    /// use std::io::ErrorKind;
    /// let error = Error::io("listen for peers")(ErrorKind::AddrInUse.into());
    /// assert!(matches!(error, Error::Io { kind: ErrorKind::AddrInUse, .. }));
    /// ```
    pub fn io(action: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let action = action.into();
        move |error| match error.downcast() {
            Ok(InUse { files, cause }) => Self::InUse { action, files, reason: cause },
            Err(error) => Self::Io { action, kind: error.kind(), reason: error.to_string() },
        }
    }

    /// For the exit of an outdated node: when the operator may delete its file `verdict`, as the
    /// end of a sentence. Other errors have no such condition.
    ///
    /// ```
    /// use runtime::Error;
    /// use runtime::transport::NodeId;
    /// let error = Error::OldDirectory { node: NodeId(1), peer: NodeId(2) };
    /// let condition = "after you have put this node's current files back";
    /// assert_eq!(error.verdict_condition(), Some(condition));
    /// assert_eq!(Error::Deleted.verdict_condition(), None);
    /// ```
    #[must_use]
    pub const fn verdict_condition(&self) -> Option<&'static str> {
        match self {
            Self::OldDirectory { .. } => Some("after you have put this node's current files back"),
            Self::GivenUp { .. } => Some(
                "to undo the forced recovery, after you have permanently stopped the recovered node and all that joined it",
            ),
            Self::OtherSurvivor { .. } => {
                Some("after you have permanently stopped all nodes of the other side")
            }
            _ => None,
        }
    }

    pub(crate) fn panicked(panic: &(dyn std::any::Any + Send)) -> Self {
        let text = panic.downcast_ref::<&str>().map(ToString::to_string);
        let reason = text.or_else(|| panic.downcast_ref::<String>().cloned());
        Self::Panicked { reason: reason.unwrap_or_default() }
    }
}

/// An error of any type, which can be cloned and compared. Two are equal if their messages are.
///
/// ```
/// use runtime::{Error, ErrorSource};
/// use std::num::ParseIntError;
/// let cause = ErrorSource::new("ten".parse::<u64>().unwrap_err());
/// let error = Error::Recover { cause };
///
/// let Error::Recover { cause } = &error else { unreachable!() };
/// assert!(cause.downcast_ref::<ParseIntError>().is_some());
/// ```
#[derive(Clone, Debug)]
pub struct ErrorSource(Arc<dyn std::error::Error + Send + Sync>);

impl ErrorSource {
    /// Wraps an error or a message.
    pub fn new(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self(error.into().into())
    }
}

impl Deref for ErrorSource {
    type Target = dyn std::error::Error + Send + Sync;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl fmt::Display for ErrorSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl PartialEq for ErrorSource {
    fn eq(&self, other: &Self) -> bool {
        self.to_string() == other.to_string()
    }
}

impl Eq for ErrorSource {}
