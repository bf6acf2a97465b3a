//! The status of a node, for health checks and operators.

use std::time::{Duration, SystemTime};

use replica::{Progress, Readiness};
use serde::Serialize;

use crate::{Origin, Verdict};

/// One node's view of itself and its cluster. It can lag behind the leader's. The figures are
/// refreshed four times a second.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Status {
    /// The ID of this node.
    pub id: u32,
    /// Whether the node can serve: it is running, is a voter or a permanent
    /// [learner](crate::Config::learner), knows a leader, has caught up, and has room on its disk.
    pub is_ready: bool,
    /// Why it is not ready.
    pub unready_reason: Option<&'static str>,
    /// The leader, if this node knows one.
    pub leader: Option<u32>,
    /// The Raft term.
    pub term: u64,
    /// The last log index that this node knows to be committed.
    pub commit: u64,
    /// The last log index that this node has applied. After a restore or an import,
    /// [`Context::index`](crate::Context::index) is ahead of it.
    pub applied: u64,
    /// The cluster version in force.
    pub version: u32,
    /// The version of this crate's own log entries that is in force: see
    /// [upgrades](crate::docs::upgrades#upgrading-concord).
    pub entry_version: u32,
    /// Voters and learners, by ID. Empty at a node that waits to be added.
    pub members: Vec<Member>,
    /// The initial members that this node must reach before the cluster forms.
    pub awaited: Vec<u32>,
    /// The state from which the cluster began.
    pub origin: Origin,
    /// Whether [`Config::restore`](crate::Config::restore) is set, but the cluster definitely was
    /// not created from that backup.
    pub is_restore_ignored: bool,
    /// The entries of the log that no snapshot has replaced.
    pub log_entries: u64,
    /// The approximate size of those entries.
    pub log_bytes: u64,
    /// Whether the disk has no room for the next segment of the log.
    pub is_disk_full: bool,
    /// Whether a segment of the log was deleted or truncated, so that a restart would fail.
    pub is_segment_missing: bool,
    /// Whether the writes of the file `identity` keep failing, as on a disk without a free byte.
    pub is_identity_unwritable: bool,
    /// The idempotency keys that the cluster remembered at the last applied entry.
    pub keys: u64,
    /// The size of the idempotency keys, as [`Config::key_bytes_max`](crate::Config::key_bytes_max)
    /// counts it.
    pub key_bytes: u64,
    /// The key table size limit configured on this node.
    pub key_bytes_max: u64,
    /// Snapshots written since the start of this node.
    pub snapshots_taken: u64,
    /// Snapshots loaded since the start of this node, from its disk or from a peer.
    pub snapshots_loaded: u64,
    /// How this node's state [compares](crate::docs::divergence) with those of the others.
    pub verdict: Verdict,
    /// The log index of the comparison that gave this verdict, or zero.
    pub compared: u64,
    /// The [warnings](crate::docs::monitoring#warnings) that have not cleared, newest last.
    pub warnings: Vec<Warning>,
    /// The message of the newest warning.
    pub last_warning: Option<String>,
    /// The server's readiness, before the disk is considered.
    #[serde(skip)]
    pub(crate) readiness: Readiness,
    /// The server's persistent warnings, which stay active for as long as it reports them.
    #[serde(skip)]
    pub(crate) problems: Vec<transport::Warning>,
    #[serde(skip)]
    pub(crate) progress: Progress,
}

/// A member of the cluster, in a [`Status`].
#[derive(Clone, Debug, Eq, Hash, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Member {
    /// Its ID.
    pub id: u32,
    /// Its address, as recorded in the log.
    pub address: Option<String>,
    /// Whether it votes. Otherwise it is a learner.
    pub is_voter: bool,
    /// The [`Service::VERSION`](crate::Service::VERSION) that it reported at its last start.
    pub version: Option<u32>,
    /// How its state compares with those of the others, as far as this node knows.
    pub verdict: Verdict,
    /// Why this node's link to it is down.
    pub link_error: Option<String>,
    /// At the leader: the entries of its log that this follower is not known to store.
    pub lag: Option<u64>,
    /// At the leader: the time since this follower's last response, or since the election.
    pub last_contact: Option<Duration>,
}

/// A problem that needs an operator, in a [`Status`].
#[derive(Clone, Debug, Eq, Hash, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Warning {
    /// A stable name, such as `disk-full`. A status has one warning of each kind at most.
    pub kind: &'static str,
    /// The latest description.
    pub message: String,
    /// When it was raised, by this node's wall clock.
    pub since: SystemTime,
}
