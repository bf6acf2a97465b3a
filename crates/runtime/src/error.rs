//! Errors: why a node does not start, and why it ended.

use std::io;

use transport::{GateError, NodeId, Token};

/// Why a node did not start, or why it ended by itself.
///
/// ```
/// use runtime::Error;
/// let error = Error::Damaged { file: "00000000000000000002.log".into(), offset: 4_711 };
/// assert_eq!(error.to_string(), "00000000000000000002.log is damaged at byte 4711");
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A value of the configuration is not usable.
    #[error("{field}: {reason}")]
    Config {
        /// The value.
        field: &'static str,
        /// Why it is not usable.
        reason: String,
    },
    /// A file for TLS is not usable.
    #[error("{file}: {reason}")]
    Certificate {
        /// The file.
        file: String,
        /// Why it is not usable.
        reason: String,
    },
    /// Another process uses the folder.
    #[error("another process uses the folder {folder}")]
    Locked {
        /// The folder.
        folder: String,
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
    /// A part of the log that was durable has changed. Nothing is repaired by guessing: replace the node.
    #[error("{file} is damaged at byte {offset}")]
    Damaged {
        /// The file.
        file: String,
        /// The first byte of the first unreadable record.
        offset: u64,
    },
    /// A file of the log is absent.
    #[error("{file} is missing")]
    Missing {
        /// The file.
        file: String,
    },
    /// A record is whole, but the process cannot read it.
    #[error("{file}: the record at byte {offset} cannot be decoded: {reason}")]
    Undecodable {
        /// The file.
        file: String,
        /// Where the record begins.
        offset: u64,
        /// Why not.
        reason: String,
    },
    /// The process refused the records.
    #[error("the process cannot be recovered: {reason}")]
    Recover {
        /// Its error.
        reason: String,
    },
    /// The operating system refused something. If it was a write or a sync of the log, the node has ended: nothing
    /// tells which of its unsynced records are on the disk, and a second sync would report success for lost ones.
    #[error("{action}: {reason}")]
    Io {
        /// The operation that failed.
        action: String,
        /// The answer.
        reason: String,
    },
    /// The process broke the rules of tokens.
    #[error(transparent)]
    Contract(#[from] GateError),
    /// The process wants to store a record, and it is longer than the limit.
    #[error("a record cannot be stored: {reason}")]
    Record {
        /// Why not.
        reason: String,
    },
    /// The node has another folder than the one that a peer knows. It has forgotten what it acknowledged, so its peers
    /// refuse it, and it ends: see [`Config::allow_lost_disks`](crate::Config::allow_lost_disks).
    #[error(
        "node {} is known to node {} with another folder: its disk was lost or replaced",
        .node.0, .peer.0
    )]
    OtherFolder {
        /// The refused node.
        node: NodeId,
        /// The peer.
        peer: NodeId,
    },
    /// The folder of the node lacks records that were durable when a peer last met it. The same follows.
    #[error(
        "node {} is known to node {} with later records: its folder is an old copy, or its disk has lost what it had synced",
        .node.0, .peer.0
    )]
    OldFolder {
        /// The refused node.
        node: NodeId,
        /// The peer.
        peer: NodeId,
    },
    /// A peer was rolled back to an old copy of its data directory, and has since formed a majority with nodes that did not
    /// notice. Writes that only this node and the peer had stored are missing there. This node exits so that its copy of them is
    /// not overwritten.
    #[error(
        "node {} was rolled back: it has lost its record {}, which node {} has seen, and continues with a majority that did not notice. Writes that only these two nodes had acknowledged are missing there, and remain in the data directory of node {}",
        .peer.0, .lost.0, .node.0, .node.0
    )]
    PeerRolledBack {
        /// The node that exits.
        node: NodeId,
        /// The node that was rolled back.
        peer: NodeId,
        /// The newest record of the peer that this node has seen. It is lost, with all others since the copy was made.
        lost: Token,
    },
    /// The peer goes on without the node, because its folder was repaired that way while the node was lost. The same
    /// follows.
    #[error("node {} was given up when the folder of node {} was repaired", .node.0, .peer.0)]
    GivenUp {
        /// The refused node.
        node: NodeId,
        /// The peer.
        peer: NodeId,
    },
    /// The node is new, and its list of members names one of a cluster that exists. The log of that cluster does not name this
    /// node. Join it, or begin with folders that are all empty.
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
    /// The folder of the node is that of another cluster, or of an earlier attempt. The peer works with a majority.
    #[error(
        "node {} has the folder of another cluster, or an old one, and node {} works with a majority",
        .node.0, .peer.0
    )]
    OtherHistory {
        /// The node that ends.
        node: NodeId,
        /// The peer.
        peer: NodeId,
    },
    /// The node is no member any more.
    #[error("node {} was removed from its cluster, to which node {} belongs", .node.0, .peer.0)]
    Removed {
        /// The removed node.
        node: NodeId,
        /// A member.
        peer: NodeId,
    },
    /// The folder of the node was repaired to go on without the peer, and the peer goes on too.
    #[error("node {} was rescued to go on without node {}, which goes on too", .node.0, .peer.0)]
    OtherSurvivor {
        /// The node that ends.
        node: NodeId,
        /// The other one.
        peer: NodeId,
    },
    /// The log of the node needs rules that this program does not know: see [`Rules`](transport::Rules). Start the node with a
    /// newer one.
    #[error(
        "the log needs rules {needed}, and this program knows rules up to {known}: use a newer one"
    )]
    Rules {
        /// The newest rules of the log.
        needed: u32,
        /// The newest rules that the process knows.
        known: u32,
    },
    /// The thread of the node panicked.
    #[error("the node panicked: {reason}")]
    Panicked {
        /// The message of the panic.
        reason: String,
    },
}

impl Error {
    pub(crate) fn panicked(panic: &(dyn std::any::Any + Send)) -> Self {
        let text = panic.downcast_ref::<&str>().map(ToString::to_string);
        let reason = text.or_else(|| panic.downcast_ref::<String>().cloned());
        Self::Panicked { reason: reason.unwrap_or_default() }
    }

    pub(crate) fn io(action: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let action = action.into();
        move |error| Self::Io { action, reason: error.to_string() }
    }
}
