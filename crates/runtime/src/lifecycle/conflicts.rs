//! Conflict resolution: decides which of two nodes exits when their cluster identities, memberships
//! or logs contradict each other.
//!
//! Operators edit member lists, restore old data directories, reuse addresses and recover a cluster
//! twice. Nodes therefore exchange their views of the cluster, and compare them at each handshake
//! and once a second. A node with a quorum does not exit, except where noted below. Cluster
//! identities are compared first, because the same node ID denotes different nodes in different
//! clusters.
//!
//! | stage | the node |
//! |---|---|
//! | silent | reports no members: its protocol has no membership, or it is waiting to be added |
//! | new | has a member list but no log. If its process requires it, it waits until it has connected to every member once |
//! | begun | is forming a cluster |
//! | member | has a log |
//! | removed | was notified of its removal by a member whose commit index is at least its own, and never rejoins |
//! | recovered | has excluded peers by forced recovery, and briefly waits for them before it serves clients |
//!
//! The first four are the variants of `Stage`. The last two are recorded in the file `identity`.
//!
//! | situation | node that exits |
//! |---|---|
//! | a new node, and a member whose membership does not include it | the new node: `Stranger` |
//! | a silent node dials a node with members that has not added it and does not share its cluster ID | neither; the link is rejected until the node is added |
//! | a new node with a voter's ID, and a member that has a different list, and has never seen it | neither; the link is rejected, unless they share the cluster ID, or there is none and the node may be an initial member |
//! | a new node with a learner's ID, and a member that is not in its list and has never seen it | neither; the link is rejected |
//! | two new nodes with different lists | neither; the link is rejected |
//! | a new node, and a member with a different origin | neither, unless the member expects a different storage ID; the link is rejected. A node without a backup may follow a restored quorum |
//! | a node that created a single-node cluster, is still alone and has no configured cluster ID is dialled by a peer with a quorum, which knows it as a member with a different storage ID | the single node, despite its quorum, because it has lost its disk: `OtherDirectory` |
//! | members of different clusters (`cluster_id`) | neither; the link is rejected. Only the operator can distinguish a stale address from an old data directory |
//! | members without a common cluster ID, one of which has an unexpected storage ID | neither, because they may belong to two new clusters |
//! | a new node and a member that dials it, both with an unexpected storage ID | neither, because they belong to different clusters |
//! | as above, but one is a single-node cluster whose configuration lists the other, which counts it as a member | the single node, despite its quorum, because its member list was edited |
//! | one node has an unexpected storage ID | that node, if it is silent or has no log, or if only the other has a quorum: `OtherDirectory`. The other node, if it alone has no quorum: `OtherHistory`. Otherwise neither |
//! | one node has lost records that the other, the *witness*, has seen | the old copy, even with a quorum: `OldDirectory` |
//! | as above, but only the old copy has a quorum, and it is not its cluster's only member | the witness, which may have the last copy of the lost writes: `PeerRolledBack` |
//! | a removed node and a member | the removed node, if they have met before, and it has no separate quorum: `Removed` |
//! | one node has excluded the other | the node with the weaker [`Evidence`]: `GivenUp` or `OtherSurvivor`. If both were recovered and have served clients, and each is alone or has no quorum, both exit. If both have a quorum with further members, neither exits; the link is rejected |
//!
//! The rules that only reject a link to a silent or new node are applied in `identity.rs`.
//!
//! The exit for an edited member list applies in all three cases of different clusters, and only if
//! the other node has a quorum.
//!
//! Two nodes that report the same term and leader share one quorum. That quorum does not protect a
//! peer whose data directory was replaced or rolled back, so the peer exits.
//!
//! # Proof of a removal
//!
//! A node was removed if a membership lacks it at a commit index that is at least its own. That
//! holds only within one history: an old copy from before the node was added lacks it too, and can
//! commit any number of entries. So the node first checks the member's storage against its own
//! record of it. It exits only if that is intact, and no other quorum still includes the node.

use std::cmp::Ordering;

use transport::NodeId;

use super::claim::{Claim, Exclusion, Stage};
use super::hello::Response;

/// This node and a peer, from this node's point of view.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pair {
    pub(super) own_id: NodeId,
    pub(super) own: Claim,
    pub(super) peer_id: NodeId,
    pub(super) peer: Claim,
    /// The state of the peer's data directory.
    pub(super) storage: Storage,
}

/// How a peer's data directory compares with the one recorded for it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Storage {
    /// It has every record that this node knows of, or there is nothing to compare it with.
    Intact,
    /// It has another storage ID.
    Replaced,
    /// It has the recorded storage ID, but has lost a record.
    RolledBack,
}

/// A contradiction between two nodes, which prevents a link. By default, neither exits.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Conflict {
    /// Why this node exits, in the form of a rejection.
    pub(super) own_exit: Option<Response>,
    /// The rejection that makes the peer exit.
    pub(super) peer_exit: Option<Response>,
    /// They belong to different clusters.
    pub(super) is_foreign: bool,
}

/// The strength of a node's claim to keep running after one of two nodes has excluded the other,
/// weakest first.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Evidence {
    /// The node was excluded, and has no quorum.
    None,
    /// The node has excluded the other one, but has not served clients since.
    Recovered,
    /// The node has excluded the other one, and may have acknowledged writes since.
    RecoveredAndServed,
    /// The node has a quorum, and is not merely a single recovered node.
    HasQuorum,
}

impl Pair {
    /// Whether the two nodes contradict each other, and which of them exits.
    pub(super) fn conflict(&self) -> Option<Conflict> {
        let Self { own, peer, storage, .. } = self;

        // The peer's quorum has acknowledged writes that this node has lost with its disk.
        let has_lost_disk = peer.expects_other_storage && peer.has_peer && peer.has_quorum();
        if own.is_sole_creator && has_lost_disk {
            return Some(Conflict { is_foreign: true, ..Conflict::own(Response::OtherStorage) });
        }

        // Without a common ID, a replaced data directory may be that of another cluster's member.
        let are_established =
            matches!(own.stage, Stage::Member | Stage::Silent) && peer.stage == Stage::Member;
        let is_unproven = *storage == Storage::Replaced && are_established && !own.shares_id(peer);

        // A new node and a member that each know another node under the other's ID have no past
        // in common.
        let are_strangers = *storage == Storage::Replaced
            && peer.expects_other_storage
            && own.is_new()
            && peer.stage == Stage::Member;
        let is_foreign = own.is_foreign(peer) || is_unproven || are_strangers;

        // A cluster without an ID gets one after a forced recovery, so its former members can look
        // foreign. An exclusion keeps the peer's storage ID, so a member of an unrelated cluster is
        // `Replaced`. A peer that this node has never met has no recorded ID. The only evidence is
        // then that each has excluded the other, and that counts: two survivors of one cluster must
        // not both serve clients.
        let has_exclusion = own.exclusion.is_some() || peer.exclusion.is_some();
        let are_both_recovered = own.exclusion.is_some() && peer.exclusion.is_some();
        let were_together =
            own.knows_storage || are_both_recovered && *storage != Storage::Replaced;
        if has_exclusion && (!is_foreign || were_together) {
            return Some(self.after_exclusion());
        }

        if is_foreign {
            return Some(self.between_clusters());
        }

        match storage {
            Storage::Replaced => Some(self.after_loss(Response::OtherStorage)),
            Storage::RolledBack => Some(self.after_loss(Response::RolledBack)),
            Storage::Intact => self.between_memberships(),
        }
    }

    /// Resolves the case in which a forced recovery of one node has excluded the other.
    fn after_exclusion(&self) -> Conflict {
        let cause = |claim: &Claim| match claim.exclusion {
            Some(_) => Response::OtherSurvivor,
            None => Response::Excluded,
        };

        let order = match (Evidence::of(&self.own), Evidence::of(&self.peer)) {
            // Both sides may have acknowledged writes, and no healthy quorum exits.
            (Evidence::HasQuorum, Evidence::HasQuorum) => Ordering::Equal,
            // Both may have writes that the other one lacks, so only an operator can choose.
            (Evidence::RecoveredAndServed, Evidence::RecoveredAndServed) => {
                let peer_exit = Some(cause(&self.peer));
                return Conflict { peer_exit, ..Conflict::own(cause(&self.own)) };
            }
            // Neither has anything to lose, so the lower ID continues.
            (Evidence::Recovered, Evidence::Recovered) => self.peer_id.cmp(&self.own_id),
            (own, peer) => own.cmp(&peer),
        };

        match order {
            Ordering::Less => Conflict::own(cause(&self.own)),
            Ordering::Greater => Conflict::peer(cause(&self.peer)),
            Ordering::Equal => Conflict::default(),
        }
    }

    /// A stale address looks like an old data directory, so neither node exits. The exception is a
    /// single node whose list was edited to include the peer, which has formed a cluster with that
    /// list.
    fn between_clusters(&self) -> Conflict {
        let Self { own, peer, .. } = self;
        let was_edited = own.is_alone && own.lists_unknown_peer && !own.has_peer && peer.has_peer;
        let own_exit = (was_edited && peer.has_quorum()).then_some(Response::OtherHistory);
        Conflict { own_exit, peer_exit: None, is_foreign: true }
    }

    /// Resolves the case in which the peer has lost records that it reported earlier.
    fn after_loss(&self, cause: Response) -> Conflict {
        // A peer without a log has nothing to lose, a silent one has no members to form a quorum
        // with, and a shared quorum favours neither node.
        if self.peer.stage != Stage::Member || self.share_leader() {
            return Conflict::peer(cause);
        }

        // The same storage ID proves which of the two is behind.
        let is_old_copy = self.storage == Storage::RolledBack;
        match (self.own.has_quorum(), self.peer.has_quorum()) {
            // A healthy quorum never exits because of a conflicting node.
            (true, false) => Conflict::peer(cause),
            // A single member always has a quorum, so that is no evidence for its history.
            (false, true) if is_old_copy && self.peer.is_alone => Conflict::peer(cause),
            // The peer's quorum continues without the lost records, of which this node may have
            // the last copy.
            (false, true) => Conflict::own(Response::OtherHistory),
            // The quorums do not decide, so only a proven rollback does.
            (false, false) | (true, true) if is_old_copy => Conflict::peer(cause),
            (false, false) | (true, true) => Conflict::default(),
        }
    }

    /// Compares the memberships of two nodes whose clusters and data directories do not conflict.
    fn between_memberships(&self) -> Option<Conflict> {
        let Self { own, peer, .. } = self;
        match (own.stage, peer.stage) {
            (Stage::Member, Stage::New | Stage::Begun) if !own.has_peer => {
                Some(Conflict::peer(Response::Stranger))
            }
            (Stage::New | Stage::Begun, Stage::Member) if !peer.has_peer => {
                Some(Conflict::own(Response::Stranger))
            }
            (Stage::New | Stage::Begun, Stage::Member) if !own.fits_origin_of(peer) => {
                // This rejection ends the handshake before the member can report the lost disk.
                let own_exit = peer.expects_other_storage.then_some(Response::OtherStorage);
                Some(Conflict { own_exit, ..Conflict::default() })
            }
            (Stage::New | Stage::Begun, Stage::New | Stage::Begun) if own.list != peer.list => {
                Some(Conflict::default())
            }
            (Stage::Member, Stage::Member) if own.has_removed(peer) => {
                Some(Conflict { peer_exit: self.removal(peer), ..Conflict::default() })
            }
            (Stage::Member, Stage::Member) if peer.has_removed(own) => {
                Some(Conflict { own_exit: self.removal(own), ..Conflict::default() })
            }
            _ => None,
        }
    }

    /// The exit reason for a node that is missing from the other node's membership. Returns `None`
    /// if it may belong to another cluster, or to another history.
    fn removal(&self, removed: &Claim) -> Option<Response> {
        let has_separate_quorum = removed.has_quorum() && !self.share_leader();
        (self.own.knows_storage && !has_separate_quorum).then_some(Response::Removed)
    }

    /// Whether the peer is a member of the same cluster, and their only conflict is that this
    /// node's membership lacks it.
    pub(super) fn is_peer_missing(&self) -> bool {
        let Self { own, peer, storage, .. } = self;
        let are_members = own.stage == Stage::Member && peer.stage == Stage::Member;
        let is_same_cluster = (own.knows_storage || own.shares_id(peer)) && !own.is_foreign(peer);
        let has_other_conflict = *storage != Storage::Intact
            || peer.expects_other_storage
            || own.exclusion.or(peer.exclusion).is_some();
        are_members && is_same_cluster && !has_other_conflict && own.has_removed(peer)
    }

    /// Whether both nodes follow the same leader in the same term, and so share one quorum.
    fn share_leader(&self) -> bool {
        self.own.has_quorum() && self.own.leadership == self.peer.leadership
    }
}

impl Conflict {
    /// A conflict in which only this node exits.
    const fn own(cause: Response) -> Self {
        Self { own_exit: Some(cause), peer_exit: None, is_foreign: false }
    }

    /// A conflict in which only the peer exits.
    const fn peer(cause: Response) -> Self {
        Self { own_exit: None, peer_exit: Some(cause), is_foreign: false }
    }
}

impl Evidence {
    const fn of(claim: &Claim) -> Self {
        // A forced recovery leaves a single member, which always has a quorum.
        let is_recovered_alone = claim.is_alone && claim.exclusion.is_some();
        if claim.has_quorum() && !is_recovered_alone {
            return Self::HasQuorum;
        }

        match claim.exclusion {
            Some(Exclusion::ServedClients) => Self::RecoveredAndServed,
            Some(Exclusion::BeforeClients) => Self::Recovered,
            None => Self::None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU64;

    use super::Exclusion::{BeforeClients, ServedClients};
    use super::*;
    use crate::lifecycle::cluster_id::{ClusterId, Leadership, Reported};

    const ONE: NodeId = NodeId(1);
    const TWO: NodeId = NodeId(2);

    fn led_by(term: u64, leader: NodeId) -> Option<Leadership> {
        Some(Leadership { term, leader })
    }

    fn compare(
        own: (NodeId, &Claim),
        peer: (NodeId, &Claim),
        storage: Storage,
    ) -> Option<Conflict> {
        Pair { own_id: own.0, own: *own.1, peer_id: peer.0, peer: *peer.1, storage }.conflict()
    }

    fn claim(stage: Stage) -> Claim {
        Claim { stage, has_peer: true, list: 7, ..Claim::default() }
    }

    fn with_quorum(cluster: u64) -> Claim {
        Claim {
            logged_id: NonZeroU64::new(cluster),
            commit: 9,
            leadership: led_by(cluster, ONE),
            ..claim(Stage::Member)
        }
    }

    /// The exit causes of both nodes, in order. With intact storage, also checks that both nodes
    /// reach the same decision.
    fn exits(
        one: &Claim,
        two: &Claim,
        storage: Storage,
    ) -> Option<(Option<Response>, Option<Response>)> {
        let conflict = compare((ONE, one), (TWO, two), storage);
        if storage == Storage::Intact {
            let mirrored = compare((TWO, two), (ONE, one), storage);
            let swapped = mirrored.map(|it| Conflict {
                own_exit: it.peer_exit,
                peer_exit: it.own_exit,
                ..it
            });
            assert_eq!(conflict, swapped);
        }
        conflict.map(|it| (it.own_exit, it.peer_exit))
    }

    #[test]
    fn new_node_outside_membership_exits() {
        let (new, member) = (claim(Stage::New), claim(Stage::Member));
        assert_eq!(exits(&member, &new, Storage::Intact), None, "late initial member");

        let other = Claim { has_peer: false, ..member };
        assert_eq!(exits(&other, &new, Storage::Intact), Some((None, Some(Response::Stranger))));
        let list = Claim { list: 8, ..new };
        assert_eq!(exits(&new, &list, Storage::Intact), Some((None, None)));
        assert_eq!(
            exits(&member, &new, Storage::Replaced),
            Some((None, Some(Response::OtherStorage)))
        );

        // The others may have formed the cluster meanwhile, with records that the new directory
        // lacks.
        assert_eq!(
            exits(&new, &new, Storage::Replaced),
            Some((None, Some(Response::OtherStorage)))
        );
        assert!(member.vouches_for(&new) && !other.vouches_for(&new) && !new.vouches_for(&new));
    }

    #[test]
    fn joiner_links_only_with_its_cluster() {
        let joiner =
            |id| Claim { stage: Stage::Silent, has_peer: false, ..identified(id, 0, None) };
        let member = |has_peer| Claim { has_peer, ..identified(5, 7, Some(ONE)) };
        let links = |joiner: Claim, other| !joiner.is_unknown_joiner(&other);
        assert!(links(joiner(0), member(true)) && links(joiner(5), member(false)));
        assert!(!links(joiner(0), member(false)) && !links(joiner(5), claim(Stage::New)));
    }

    #[test]
    fn node_with_quorum_survives_conflict() {
        let (healthy, leaderless) =
            (with_quorum(1), Claim { logged_id: NonZeroU64::new(1), ..claim(Stage::Member) });
        for storage in [Storage::Replaced, Storage::RolledBack] {
            let (own, peer) = exits(&healthy, &leaderless, storage).expect("no conflict detected");
            assert!(own.is_none() && peer.is_some(), "{storage:?}");
            let history = Some((Some(Response::OtherHistory), None));
            assert_eq!(exits(&leaderless, &healthy, storage), history, "{storage:?}");
            assert_eq!(
                exits(&healthy, &with_quorum(2), storage),
                Some((None, None)),
                "{storage:?}"
            );
        }

        let other = Claim { logged_id: NonZeroU64::new(3), ..leaderless };
        assert_eq!(exits(&leaderless, &other, Storage::Intact), Some((None, None)));

        // Both follow the same leader, so one of them has lost records of this very cluster.
        let old = Some((None, Some(Response::RolledBack)));
        assert_eq!(exits(&healthy, &healthy, Storage::RolledBack), old);
        assert_eq!(exits(&leaderless, &leaderless, Storage::RolledBack), old);
    }

    #[test]
    fn old_copy_exits_despite_its_quorum() {
        let old = Some((None, Some(Response::RolledBack)));
        let witness = with_quorum(1);
        let copy = Claim { leadership: led_by(2, TWO), ..witness };
        assert_eq!(exits(&witness, &copy, Storage::RolledBack), old);

        let leaderless = Claim { leadership: None, ..witness };
        let alone = Claim { is_alone: true, has_peer: false, ..copy };
        assert_eq!(exits(&leaderless, &alone, Storage::RolledBack), old);
    }

    /// A member without a cluster ID in its log, which follows `leader` in term 1.
    fn identified(random: u64, origin: u64, leader: Option<NodeId>) -> Claim {
        let id = ClusterId { random: NonZeroU64::new(random), origin: NonZeroU64::new(origin) };
        let identity = Reported { id, is_storing: false };
        Claim {
            commit: 9,
            leadership: leader.and_then(|leader| led_by(1, leader)),
            identity,
            ..claim(Stage::Member)
        }
    }

    #[test]
    fn foreign_clusters_with_same_term_both_continue() {
        let (one, two) = (identified(5, 7, Some(ONE)), identified(6, 7, Some(ONE)));
        for storage in [Storage::Intact, Storage::Replaced] {
            assert_eq!(exits(&one, &two, storage), Some((None, None)), "{storage:?}");
        }
        assert_eq!(exits(&one, &identified(0, 7, None), Storage::Intact), None, "no ID yet");
        // The other cluster has the same list, and no ID because its third address points to this
        // node.
        assert_eq!(
            exits(&one, &identified(0, 7, Some(ONE)), Storage::Replaced),
            Some((None, None))
        );
    }

    /// Every combination of quorums, memberships, storage IDs and forced recoveries.
    #[test]
    fn foreign_node_never_stops_member() {
        let variants = |random| {
            (0..24).map(move |it: usize| Claim {
                has_peer: it & 1 == 0,
                is_alone: it & 2 == 0,
                exclusion: [None, Some(BeforeClients), Some(ServedClients)][it / 8],
                ..identified(random, 7, (it & 4 == 0).then_some(ONE))
            })
        };

        for (one, two) in variants(5).flat_map(|one| variants(6).map(move |two| (one, two))) {
            assert_eq!(exits(&one, &two, Storage::Replaced), Some((None, None)), "{one:?} {two:?}");
            if one.exclusion.is_none() {
                assert_eq!(
                    exits(&one, &two, Storage::Intact),
                    Some((None, None)),
                    "{one:?} {two:?}"
                );
            }
        }

        // Two clusters with the same list, before they have IDs.
        for (one, two) in [(None, Some(ONE)), (Some(ONE), None), (Some(ONE), Some(ONE))] {
            let (one, two) = (identified(0, 7, one), identified(0, 7, two));
            assert_eq!(exits(&one, &two, Storage::Replaced), Some((None, None)));
        }
    }

    #[test]
    fn exclusion_applies_despite_new_cluster_id() {
        let recovered = |random| Claim {
            exclusion: Some(ServedClients),
            is_alone: true,
            has_peer: false,
            ..identified(random, 7, Some(ONE))
        };
        let survivor = || Some(Response::OtherSurvivor);
        assert_eq!(
            exits(&recovered(5), &recovered(6), Storage::Intact),
            Some((survivor(), survivor()))
        );
        let [one, others] = [recovered(5), identified(6, 7, Some(TWO))]
            .map(|claim| Claim { knows_storage: true, ..claim });
        assert_eq!(exits(&one, &others, Storage::Intact), Some((survivor(), None)));
    }

    #[test]
    fn single_node_exits_only_after_list_edit() {
        let others = identified(0, 8, Some(TWO));
        // With a first entry, and without one.
        for origin in [7, 0] {
            let single = identified(5, origin, Some(ONE));
            let single = Claim { is_alone: true, has_peer: false, commit: 1, ..single };
            assert_eq!(exits(&single, &others, Storage::Intact), Some((None, None)));
            let edited = Claim { lists_unknown_peer: true, ..single };
            let conflict = compare((ONE, &edited), (TWO, &others), Storage::Intact)
                .expect("no conflict detected");
            assert_eq!(
                (conflict.own_exit, conflict.peer_exit),
                (Some(Response::OtherHistory), None)
            );
        }
    }

    #[test]
    fn sole_member_exits_after_proven_disk_loss() {
        let single = Claim { is_alone: true, has_peer: false, ..identified(5, 7, Some(ONE)) };
        let sole_member = Claim { is_sole_creator: true, ..single };
        let original = Claim { expects_other_storage: true, ..identified(6, 7, Some(TWO)) };
        let exit = |own, peer| compare((ONE, &own), (TWO, &peer), Storage::Intact)?.own_exit;

        assert_eq!(exit(sole_member, original), Some(Response::OtherStorage));
        assert_eq!(exit(single, original), None, "imported, forked or recovered");
        assert_eq!(exit(sole_member, Claim { leadership: None, ..original }), None);
        assert_eq!(exit(sole_member, Claim { has_peer: false, ..original }), None);
        assert_eq!(exit(sole_member, Claim { expects_other_storage: false, ..original }), None);
    }

    #[test]
    fn new_node_survives_foreign_namesake_of_its_peer() {
        let exit = |caller| {
            compare((ONE, &claim(Stage::Begun)), (TWO, &caller), Storage::Replaced)?.own_exit
        };
        let member = identified(6, 7, Some(TWO));
        assert_eq!(exit(member), Some(Response::OtherHistory));
        assert_eq!(exit(Claim { expects_other_storage: true, ..member }), None);
    }

    #[test]
    fn learner_without_id_survives_second_cluster() {
        let learner = Claim { stage: Stage::Silent, ..identified(0, 7, None) };
        let sole_member = Claim { is_alone: true, has_peer: false, ..identified(6, 7, Some(TWO)) };
        assert_eq!(exits(&learner, &sole_member, Storage::Replaced), Some((None, None)));
    }

    #[test]
    fn possibly_foreign_node_is_not_removed() {
        let present = Claim { has_peer: false, ..identified(5, 0, Some(ONE)) };
        let unknown = identified(0, 8, Some(TWO));
        assert_eq!(exits(&present, &unknown, Storage::Intact), Some((None, None)));
        let waiting = identified(0, 8, None);
        assert_eq!(exits(&present, &waiting, Storage::Intact), Some((None, None)));
    }

    #[test]
    fn other_history_proves_no_removal() {
        let exit = |knows_storage, leader| {
            let present = Claim { has_peer: false, knows_storage, ..identified(5, 7, Some(ONE)) };
            let missing = Claim { knows_storage, ..identified(5, 7, leader) };
            exits(&present, &missing, Storage::Intact).expect("no conflict detected").1
        };
        assert_eq!(exit(true, None), Some(Response::Removed));
        assert_eq!(exit(true, Some(ONE)), Some(Response::Removed));
        assert_eq!(exit(true, Some(TWO)), None, "a separate quorum");
        assert_eq!(exit(false, None), None, "the storage cannot be checked");
    }

    #[test]
    fn lagging_member_cannot_report_removal() {
        let present = Claim { has_peer: false, knows_storage: true, ..with_quorum(1) };
        let member = Claim { leadership: None, knows_storage: true, ..with_quorum(1) };
        assert_eq!(
            exits(&present, &member, Storage::Intact),
            Some((None, Some(Response::Removed)))
        );
        let newer = Claim { commit: 10, ..member };
        assert_eq!(exits(&present, &newer, Storage::Intact), None);
        let joining = Claim { stage: Stage::Silent, ..member };
        assert_eq!(exits(&present, &joining, Storage::Intact), None);
    }

    #[test]
    fn recovered_node_that_served_clients_wins() {
        let recovered = |has_served| Claim {
            exclusion: Some(if has_served { ServedClients } else { BeforeClients }),
            is_alone: true,
            has_peer: false,
            ..with_quorum(1)
        };

        let survivor = || Some(Response::OtherSurvivor);
        let both = |one, two| exits(&recovered(one), &recovered(two), Storage::Intact);
        assert_eq!(both(true, false), Some((None, survivor())));
        assert_eq!(both(false, false), Some((None, survivor())));
        assert_eq!(both(true, true), Some((survivor(), survivor())));

        let lost = claim(Stage::Member);
        assert_eq!(
            exits(&recovered(false), &lost, Storage::Intact),
            Some((None, Some(Response::Excluded)))
        );

        // The majority was not lost.
        assert_eq!(
            exits(&recovered(true), &with_quorum(1), Storage::Intact),
            Some((survivor(), None))
        );
        let grown = Claim { is_alone: false, ..recovered(true) };
        assert_eq!(exits(&grown, &with_quorum(1), Storage::Intact), Some((None, None)));
    }
}
