//! Cluster identity: the two values that distinguish clusters, and the protocol by which members
//! agree on them.
//!
//! | value | source | available |
//! |---|---|---|
//! | the origin | a checksum of the members in the first entry of the log, or the fingerprint of the backup that replaces that entry (`ClusterIdentity::backup`) | as soon as the node has a log |
//! | a random ID | one leader | some seconds after all members have first followed the same leader |
//!
//! Neither value needs its own log entry, so both exist for every process that reports its members.
//! An unknown value matches any other.
//!
//! # Why the ID is unique
//!
//! 1. An ID is stored once, and never replaced. A node reports that it has no ID only if no write
//!    of one is in progress.
//! 2. Values are exchanged only between a leader and its followers in the same term, in both
//!    directions.
//! 3. A leader generates the ID only after every member has reported in that term that it has none.
//!
//! By rule 2, a member that has reported this can receive an ID only from this leader or a later
//! one. A later leader needs the same report from this leader, which by then has either generated
//! its ID or never will.
//!
//! That leader may have been removed before it has passed its ID on. It must still recognize the
//! cluster, to learn of its removal. So a leader derives the ID from the random storage IDs of the
//! nodes that it has met, and its successor derives the same one.
//!
//! The rules describe one cluster's agreement. A fork replaces the ID of a stopped node, and a node
//! without an ID can also adopt an existing one that it expects: see `Identity::expected_cluster`.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};
use transport::NodeId;
use transport::environment::{ClusterIdentity, Leader};
use transport::internal::SortedMap;

use super::zero_as_none::{self, at_least_one};

/// The initial state of a cluster. It is the same on all members.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Origin {
    /// The node has no log yet, or the origin was not recorded. It matches any other.
    #[default]
    Unknown,
    /// The cluster was created without a backup.
    Empty,
    /// The cluster was restored from the backup with this fingerprint.
    Backup(u64),
}

/// A term and its leader.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Leadership {
    pub(super) term: u64,
    pub(super) leader: NodeId,
}

/// A node, and the leader that it follows or is.
#[derive(Clone, Copy, Debug)]
pub(super) struct Participant {
    pub(super) node: NodeId,
    /// `None` while it knows no leader with a quorum.
    pub(super) leadership: Option<Leadership>,
}

/// The identity of a cluster, as far as one node knows it.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct ClusterId {
    /// The random ID, which operators know as the cluster ID. Only a fork replaces it.
    #[serde(with = "zero_as_none")]
    pub(super) random: Option<NonZeroU64>,
    /// The checksum of the initial members, or the fingerprint of a backup. [`Origin::of`] tells
    /// which.
    #[serde(with = "zero_as_none")]
    pub(super) origin: Option<NonZeroU64>,
}

/// The cluster identity as reported to peers.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Reported {
    pub(super) id: ClusterId,
    /// The node has a random ID that is not durable yet, and does not report it. A leader must not
    /// count it as a node without an ID (rule 1).
    pub(super) is_storing: bool,
}

/// The state of the agreement at one node.
#[derive(Clone, Debug, Default)]
pub(super) struct Agreement {
    /// The values that this node has generated or adopted. They may not be durable yet.
    pub(super) id: ClusterId,
    /// For each peer, the newest term in which it had no random ID.
    peers_without_id: SortedMap<NodeId, Leadership>,
}

impl Origin {
    /// Decodes an origin by its magnitude: a member checksum fits in 32 bits, and a backup
    /// fingerprint does not.
    pub(crate) const fn decode(origin: u64) -> Self {
        match origin {
            0 => Self::Unknown,
            1..=0xffff_ffff => Self::Empty,
            _ => Self::Backup(origin),
        }
    }

    /// Classifies the origin of a [`ClusterId`].
    pub(super) const fn of(origin: Option<NonZeroU64>) -> Self {
        Self::decode(zero_as_none::encode(origin))
    }
}

impl Leadership {
    pub(super) fn of(cluster_view: &ClusterIdentity) -> Option<Self> {
        cluster_view.leader.map(|Leader { term, id }| Self { term, leader: id })
    }
}

impl ClusterId {
    /// Whether any field is known on both sides and differs.
    pub(super) fn contradicts(&self, other: &Self) -> bool {
        disagree(self.random, other.random) || disagree(self.origin, other.origin)
    }

    /// Whether any field is known on both sides and is equal.
    pub(super) fn confirms(&self, other: &Self) -> bool {
        agree(self.random, other.random) || agree(self.origin, other.origin)
    }
}

/// Whether both values are known, and are equal.
pub(super) fn agree(left: Option<NonZeroU64>, right: Option<NonZeroU64>) -> bool {
    left.is_some() && left == right
}

/// Whether both values are known, and differ.
pub(super) fn disagree(left: Option<NonZeroU64>, right: Option<NonZeroU64>) -> bool {
    left.is_some() && right.is_some() && left != right
}

/// [`disagree`] for the values of the bootstrap by name, which encodes an unknown one as 0.
pub(crate) fn differ(left: u64, right: u64) -> bool {
    disagree(NonZeroU64::new(left), NonZeroU64::new(right))
}

/// A checksum of a list of members.
pub(super) fn checksum(members: &[NodeId]) -> u64 {
    let mut list = crc32fast::Hasher::new();
    members.iter().for_each(|id| list.update(&id.0.to_le_bytes()));
    list.finalize().into()
}

impl Agreement {
    pub(super) const fn new(id: ClusterId) -> Self {
        Self { id, peers_without_id: SortedMap::new() }
    }

    /// Applies the view of `node`'s process, and generates the random ID once rule 3 allows it.
    pub(super) fn update(
        &mut self,
        node: NodeId,
        cluster_view: &ClusterIdentity,
        random: impl FnOnce() -> u64,
    ) {
        let initial_members = &cluster_view.initial_members;
        if !initial_members.is_empty() {
            self.id.origin = Some(at_least_one(checksum(initial_members)));
        }

        let Some(leadership) = Leadership::of(cluster_view) else { return };
        let may_generate = leadership.leader == node && cluster_view.commit_index > 0;
        if !may_generate || self.id.random.is_some() {
            return;
        }

        // Only reports of this term count. A member that had no ID in an earlier term may have
        // received one from another leader since, and the cluster would get two.
        let lacks_id = |member: &NodeId| {
            *member == node || self.peers_without_id.get(member) == Some(&leadership)
        };
        if cluster_view.members.iter().all(lacks_id) {
            self.id.random = Some(at_least_one(random()));
        }
    }

    /// Adopts the values that a connected peer reports and this node lacks, if rule 2 allows it.
    pub(super) fn handle_report(
        &mut self,
        own: Participant,
        peer: Participant,
        reported: &Reported,
    ) {
        let Some(leadership) = own.leadership else { return };
        let includes_leader = leadership.leader == own.node || leadership.leader == peer.node;
        if peer.leadership != Some(leadership) || !includes_leader {
            return;
        }

        self.id.origin = self.id.origin.or(reported.id.origin);
        self.id.random = self.id.random.or(reported.id.random);

        if self.id.random.is_none() && !reported.is_storing {
            self.peers_without_id.insert(peer.node, leadership);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use transport::environment::{Choose, Seeded};

    use super::*;

    /// Leaders change at any time, nodes learn of that late, and reports are delayed, reordered and
    /// lost.
    #[test]
    fn members_agree_on_exactly_one_id() {
        let members = [0, 1, 2].map(NodeId);
        for seed in 0..2_000 {
            let mut choices = Seeded::new(seed);
            let mut nodes = members.map(|_| (Agreement::default(), (1, members[0])));
            let (mut newest, mut in_flight, mut generated) = ((1, members[0]), Vec::new(), 0);

            for step in 0..700 {
                let index = choices.choose(3) as usize;
                let (agreement, view) = &mut nodes[index];
                match choices.choose(8) {
                    0 if step < 100 => newest = (newest.0 + 1, members[index]),
                    0 | 1 => *view = newest,
                    2 => {
                        let (term, id) = *view;
                        let cluster_view = ClusterIdentity {
                            members: members.to_vec(),
                            commit_index: 1,
                            leader: Some(Leader { term, id }),
                            ..ClusterIdentity::default()
                        };
                        agreement.update(NodeId(index as u32), &cluster_view, || {
                            generated += 1;
                            generated
                        });
                    }
                    3 | 4 => {
                        let reported = Reported { id: agreement.id, is_storing: false };
                        in_flight.push((members[index], *view, reported));
                    }
                    _ if in_flight.is_empty() => {}
                    _ => {
                        let next = choices.choose(in_flight.len() as u64) as usize;
                        let (peer, theirs, reported) = in_flight.swap_remove(next);
                        let participant = |node, (term, leader)| Participant {
                            node,
                            leadership: Some(Leadership { term, leader }),
                        };
                        agreement.handle_report(
                            participant(members[index], *view),
                            participant(peer, theirs),
                            &reported,
                        );
                    }
                }
            }

            let ids: BTreeSet<_> = nodes.iter().map(|(agreement, _)| agreement.id.random).collect();
            assert_eq!((generated, ids), (1, BTreeSet::from([NonZeroU64::new(1)])), "seed {seed}");
        }
    }

    #[test]
    fn unknown_value_matches_any() {
        let id = |random, origin| ClusterId {
            random: NonZeroU64::new(random),
            origin: NonZeroU64::new(origin),
        };
        assert!(id(1, 5).contradicts(&id(2, 5)) && id(0, 5).contradicts(&id(1, 6)));
        assert!(!id(1, 0).contradicts(&id(0, 5)) && !id(1, 0).confirms(&id(0, 5)));
    }
}
