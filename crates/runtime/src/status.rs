//! The status of a node, for monitoring.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::time::Duration;

use transport::NodeId;

use crate::log::Progress;
use crate::sockets::Published;

/// Counters of a node's write-ahead log and links since its start.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Status {
    /// Bytes written to the log.
    pub log_bytes: u64,
    /// The number of fsyncs of the log.
    pub syncs: u64,
    /// The total time spent in writes and fsyncs.
    pub sync_time: Duration,
    /// A histogram of these times: how many took at most 1 ms, 2 ms, 4 ms, and so on up to 8,192
    /// ms.
    pub syncs_within: [u64; 14],
    /// Whether the disk has no room for the next segment of the log.
    pub is_disk_full: bool,
    /// Whether a segment of the log was deleted or truncated, so that a restart would fail.
    pub is_segment_missing: bool,
    /// Whether the writes of the file `identity` keep failing, as on a disk without a free byte.
    pub is_identity_unwritable: bool,
    /// Messages that were dropped: their link was down or its buffer full, or the disk was behind.
    pub dropped: u64,
    /// Connections that were closed for malformed data, another link version, a wrong secret or an
    /// invalid certificate.
    pub refused: u64,
    /// The links to the peers.
    pub links: Vec<LinkStatus>,
    /// The nodes that this one must reach before its process starts: see
    /// [`Runtime::awaited`](crate::Runtime::awaited).
    pub awaited: Vec<NodeId>,
}

/// The link to one peer.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct LinkStatus {
    /// The peer.
    pub peer: NodeId,
    /// The address of its listener. For a host name: the address that was dialled last, or
    /// `0.0.0.0:0` before the first successful lookup.
    pub address: SocketAddr,
    /// The `host:port` by which it is dialled, unless that is an IP address.
    pub name: Option<String>,
    /// Why the link is down; `None` if it is up.
    pub down: Option<String>,
    /// Bytes that wait to be sent.
    pub waiting_bytes: usize,
    /// How far the peer's wall clock is ahead of this node's, in milliseconds; negative if it is
    /// behind. `None` if not reported.
    pub clock_ahead_ms: Option<i64>,
}

impl Status {
    pub(crate) fn new(
        progress: &Progress,
        published: &Published,
        links: Vec<LinkStatus>,
        dropped: u64,
        refused: u64,
        awaited: Vec<NodeId>,
    ) -> Self {
        Self {
            // Read first, so that the histogram never counts more fsyncs than `syncs`.
            syncs_within: progress.syncs_within(),
            log_bytes: progress.bytes(),
            syncs: progress.syncs(),
            sync_time: progress.sync_time(),
            is_disk_full: progress.is_disk_full(),
            is_segment_missing: published.lacks_segment.load(Ordering::Relaxed),
            is_identity_unwritable: published.is_identity_unwritable.load(Ordering::Relaxed),
            dropped,
            refused,
            links,
            awaited,
        }
    }
}
