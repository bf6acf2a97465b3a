//! Claims: a node's view of the cluster, as it reports it to one peer in handshakes and heartbeats.
//!
//! The methods here compare two claims. `conflicts` decides from their results which node exits.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};
use transport::NodeId;
use transport::environment::ClusterIdentity;

use super::cluster_id::{ClusterId, Leadership, Origin, Reported, agree, checksum, disagree};
use super::zero_as_none;

/// A node's view of the cluster. In each field, "it" is that node, and "the peer" is the receiver.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Claim {
    pub(super) stage: Stage,
    /// The cluster ID that its process keeps in the log, if it keeps one. It is independent of the
    /// random ID in `identity`.
    #[serde(with = "zero_as_none")]
    pub(super) logged_id: Option<NonZeroU64>,
    /// The checksum of its members, XORed with the backup that its initial members must have. Two
    /// new nodes create a cluster together only if this is equal.
    pub(super) list: u64,
    /// The index of the last log entry that its membership reflects.
    pub(super) commit: u64,
    /// Its leader, while a quorum follows that leader.
    pub(super) leadership: Option<Leadership>,
    /// Whether its members include the peer.
    pub(super) has_peer: bool,
    /// Whether it is the only member.
    pub(super) is_alone: bool,
    /// `None` unless its forced recovery has excluded the peer.
    pub(super) exclusion: Option<Exclusion>,
    /// Its cluster identity.
    pub(super) identity: Reported,

    /// Whether it has dialled the peer, and expects a different storage ID. The receiver derives
    /// this from the greeting. It is `false` in a node's own claim.
    #[serde(skip)]
    pub(super) expects_other_storage: bool,

    // The remaining fields are never sent, so they are set only in a node's own claim.
    /// Whether its configuration lists the peer, which it has never seen.
    #[serde(skip)]
    pub(super) lists_unknown_peer: bool,
    /// Whether the peer presents the storage ID that it has recorded for the peer.
    #[serde(skip)]
    pub(super) knows_storage: bool,
    /// Whether it created a single-node cluster, and is still the only member.
    #[serde(skip)]
    pub(super) is_sole_creator: bool,
    /// The fingerprint of a backup that it has loaded, but not yet stored.
    #[serde(skip)]
    pub(super) backup: Option<NonZeroU64>,
}

/// How far a node is from being a member.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum Stage {
    /// Its protocol has no membership, or it is waiting to be added.
    #[default]
    Silent,
    /// It has a member list but no log, and its process has not started.
    New,
    /// It has a member list but no log, and its process is creating the cluster.
    Begun,
    /// It has a log, according to which it is or was a member.
    Member,
}

/// Whether the life cycle has allowed a node's process to take steps.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum ProcessState {
    AwaitingPeers,
    Started,
}

/// The progress of a node since its forced recovery has excluded a peer.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum Exclusion {
    /// It has not started its process yet, so it has no new writes to lose.
    BeforeClients,
    /// It may have acknowledged writes that the peer lacks.
    ServedClients,
}

impl Claim {
    /// The part of a claim that follows from the process's view. The caller adds the other fields.
    pub(super) fn new(
        cluster_view: &ClusterIdentity,
        process: ProcessState,
        required_backup: Option<NonZeroU64>,
        peer: NodeId,
    ) -> Self {
        let ClusterIdentity { members, has_log, was_member, .. } = cluster_view;
        let stage = if members.is_empty() || *has_log && !was_member {
            Stage::Silent
        } else if *has_log {
            Stage::Member
        } else if process == ProcessState::Started {
            Stage::Begun
        } else {
            Stage::New
        };

        Self {
            stage,
            logged_id: cluster_view.cluster_id,
            list: checksum(members) ^ zero_as_none::encode(required_backup),
            commit: cluster_view.commit_index,
            leadership: Leadership::of(cluster_view),
            has_peer: members.contains(&peer),
            is_alone: members.len() == 1,
            ..Self::default()
        }
    }

    /// Whether it has a list of members and no log.
    pub(super) const fn is_new(&self) -> bool {
        matches!(self.stage, Stage::New | Stage::Begun)
    }

    pub(super) const fn has_quorum(&self) -> bool {
        self.leadership.is_some()
    }

    /// Its cluster identity.
    pub(super) const fn cluster(&self) -> ClusterId {
        self.identity.id
    }

    /// Whether a link to this node lets `waiting` stop waiting for the other initial members. It
    /// does if this node is already a member, or has reached all of them.
    pub(super) const fn vouches_for(&self, waiting: &Self) -> bool {
        match self.stage {
            Stage::Member => self.has_peer,
            Stage::Begun => self.list == waiting.list,
            Stage::Silent | Stage::New => false,
        }
    }

    /// Whether this node, which has no log, would get the same initial state as a member.
    /// Otherwise it would begin a second history under the same log positions.
    pub(super) fn fits_origin_of(&self, member: &Self) -> bool {
        match (self.backup, Origin::of(member.cluster().origin)) {
            // Until a majority has the backup, the empty nodes could elect a leader that lacks it.
            (None, Origin::Backup(_)) => member.has_quorum(),
            (None, _) => true,
            // A log that an earlier release has restored has no origin, only the configured backup.
            (Some(_), Origin::Unknown) => self.list == member.list,
            (Some(backup), origin) => origin == Origin::Backup(backup.get()),
        }
    }

    /// Whether this node is waiting to be added, with no evidence that `other` is in its cluster.
    pub(super) fn is_unknown_joiner(&self, other: &Self) -> bool {
        let is_joiner = self.stage == Stage::Silent;
        let is_added = other.stage == Stage::Member && other.has_peer;
        is_joiner && other.stage != Stage::Silent && !is_added && !self.shares_id(other)
    }

    /// Whether this node's committed membership lacks the other node, and is at least as new. An
    /// older membership may be from before that node was added. At commit index 0, the membership
    /// reflects no entry of the log, so it proves no removal.
    pub(super) const fn has_removed(&self, other: &Self) -> bool {
        self.has_quorum() && self.commit > 0 && self.commit >= other.commit && !self.has_peer
    }

    /// Whether the two nodes have the same cluster ID. The ID in the log is used only if neither
    /// has a random ID, because a forked copy retains it.
    pub(super) fn shares_id(&self, other: &Self) -> bool {
        match (self.cluster().random, other.cluster().random) {
            (None, None) => agree(self.logged_id, other.logged_id),
            (own, theirs) => own == theirs,
        }
    }

    /// Whether the two nodes are known to belong to different clusters.
    pub(super) fn is_foreign(&self, other: &Self) -> bool {
        if disagree(self.logged_id, other.logged_id) {
            return true;
        }

        if self.cluster().contradicts(&other.cluster()) {
            return true;
        }

        let is_related =
            agree(self.logged_id, other.logged_id) || self.cluster().confirms(&other.cluster());
        !is_related && (self.is_unknown_single(other) || other.is_unknown_single(self))
    }

    /// Whether this is a single node that does not know its initial members, because an earlier
    /// release has compacted its first entry. A former peer would have reported the origin to it.
    fn is_unknown_single(&self, other: &Self) -> bool {
        let are_members = self.stage == Stage::Member && other.stage == Stage::Member;
        let is_separate = self.is_alone && !self.has_peer && self.leadership != other.leadership;
        let lacks_origin = self.cluster().origin.is_none() && other.cluster().origin.is_some();
        are_members && is_separate && lacks_origin
    }
}
