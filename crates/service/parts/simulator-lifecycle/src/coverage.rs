//! Coverage counters, and the undetectable situations in which the invariants do not apply.

use std::collections::BTreeMap;

pub(crate) const RUN: &str = "life cycle";
pub(crate) const RECOVERED: &str = "life cycle in which every node votes at the end";
pub(crate) const MEMBER_ADDED: &str = "node added";
pub(crate) const MEMBER_REMOVED: &str = "node removed";
pub(crate) const CONFLICT_EXIT: &str = "exit of a node that has lost records";
pub(crate) const WITNESS_EXIT: &str = "exit with the last copy of lost writes";
pub(crate) const SECOND_CLUSTER_EXIT: &str = "exit of a sole initial member with a second cluster";
pub(crate) const GRACEFUL_STOP: &str = "graceful stop";
pub(crate) const LOST_DISK: &str = "lost data directory";
pub(crate) const ROLLBACK: &str = "rolled-back data directory";
pub(crate) const FULL_DISK: &str = "full disk";
pub(crate) const MOVE: &str = "moved address";
pub(crate) const DELAYED_HANDSHAKE: &str = "delayed handshake";
pub(crate) const EDITED_LIST: &str = "edited list";
pub(crate) const FORK: &str = "forked copy";
pub(crate) const IMPORT: &str = "import";
pub(crate) const REMOVAL_DURING_JOIN: &str = "removal during a join";
pub(crate) const REUSED_ADDRESS: &str = "address reused by another cluster";
pub(crate) const FOREIGN_EXIT: &str = "exit because of another cluster";
pub(crate) const SECOND_CLUSTER: &str = "second cluster of a sole initial member";
pub(crate) const UNDONE_MOVE: &str = "return to an old address";
pub(crate) const RESTORE: &str = "cluster founded from a backup";
pub(crate) const FORCED_RECOVERY: &str = "forced recovery";
pub(crate) const DIVERGED_EXIT: &str = "exit of an old copy with a separate history";
pub(crate) const ABANDONED: &str = "abandoned cluster";
pub(crate) const QUORUM_LOST: &str = "life cycle without a majority of intact disks";

/// The situations that are expected to occur within 100 runs.
pub const SITUATIONS: [&str; 12] = [
    RECOVERED,
    MEMBER_ADDED,
    MEMBER_REMOVED,
    CONFLICT_EXIT,
    GRACEFUL_STOP,
    LOST_DISK,
    ROLLBACK,
    FULL_DISK,
    MOVE,
    DELAYED_HANDSHAKE,
    EDITED_LIST,
    FORK,
];

/// The exemptions from the invariants: "Undetectable situations" in `runtime/docs/identity.md`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Undetectable {
    /// A node has lost records, and connects to a peer that has seen none of them.
    LostRecords,
    /// All initial members are empty, have no configured cluster ID, and reach no member.
    SecondCluster,
    /// An empty node is configured by name and without a cluster ID, and its member list points
    /// only to another cluster.
    WrongCluster,
    /// Excluded nodes form a quorum before they meet the survivor of a forced recovery.
    ExcludedQuorum,
}

/// The outcomes of the requests of a run, and how often each situation occurred.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    /// Requests that were executed.
    pub done: u64,
    /// Requests that were not executed.
    pub not_executed: u64,
    /// Requests with an unknown outcome.
    pub unknown: u64,
    /// The situations that occurred.
    pub situations: BTreeMap<&'static str, u64>,
}

impl Undetectable {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::LostRecords => "undetectable loss of records",
            Self::WrongCluster => "undetectable join of another cluster",
            Self::ExcludedQuorum => "undetectable quorum of excluded nodes",
            Self::SecondCluster => "undetectable second cluster",
        }
    }
}

impl Coverage {
    pub(crate) fn count(&mut self, situation: &'static str) {
        *self.situations.entry(situation).or_default() += 1;
    }
}
