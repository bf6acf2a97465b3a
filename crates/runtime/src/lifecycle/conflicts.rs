//! Conflicts between nodes: which of two nodes exits when their cluster identities, memberships or logs contradict each other.
//!
//! Operators edit member lists, restore old data directories, reuse addresses and recover a cluster
//! twice. So nodes exchange their views of the cluster, and compare them at each handshake and each
//! second. A node with a quorum does not exit, except in the rows that say so. Cluster identities are compared first: what a node
//! of another cluster knows about a node ID concerns another node.
//!
//! | stage of a node | it |
//! |---|---|
//! | silent | has no members: its protocol names none, or it waits until it is made a member |
//! | new | has a list of members and no log. It waits until it has met all of them once, if its process wants that |
//! | begun | is forming a cluster |
//! | member | has a log |
//! | removed | is told so by a member that knows at least as many committed entries, and stays away from then on |
//! | rescued | has excluded others by forced recovery, and waits a moment for them before it serves clients |
//!
//! | two nodes | the one that exits |
//! |---|---|
//! | new, and a member whose log does not name it | the new one: `Stranger` |
//! | silent, and it dials a node with members that has neither added it nor its cluster ID | none, and they do not meet until it is added |
//! | new with a voter's ID, and a member with a cluster ID and another list that has never met it | none, and they do not meet |
//! | two new ones with different lists | none, and they do not meet |
//! | new, and a member with another origin | none, and they do not meet. A node without a backup may follow a restored quorum |
//! | a node that has founded a cluster alone, is still its only member and has no stated cluster ID, and a peer with a quorum that dials it as a member with another storage ID | the single node, although it is its own quorum: it has lost its disk. `OtherFolder` |
//! | members of two clusters (`cluster_id`) | none: they reject each other. A stale address looks like an old data directory, and only the operator can tell them apart |
//! | members without a common cluster ID, and one has another data directory than the other one knows | the same: they may be of two new clusters |
//! | the same, and one is a single-node cluster that was configured with the other, which counts it as a member | the single node, although it is its own quorum: its member list was edited |
//! | one has another data directory than the other one knows | the one without a majority; one without a log in any case: `OtherFolder` |
//! | one has lost records that the other one knows | the one without a majority: `PeerRolledBack` or `OldFolder`; if neither has one, the one that lost them |
//! | a removed node, and a member | the removed one: `Removed`. None if it may belong to another cluster |
//! | one has excluded the other | the one with the weaker [`Evidence`]: `GivenUp`, `OtherSurvivor`. Two rescued nodes that have served clients both exit, although each is its own quorum |
//!
//! Two nodes that report the same term and leader share one majority. So that majority does not
//! protect a peer whose data directory was replaced or rolled back: the peer exits.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};
use transport::NodeId;
use transport::environment::Standing;

use super::cluster_id::{Leadership, Origin, Reported, checksum, differ};
use super::hello::Response;

/// Two nodes that meet, as one of them sees it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pair {
    pub(super) own_id: NodeId,
    pub(super) own: Claim,
    pub(super) peer_id: NodeId,
    pub(super) peer: Claim,
    /// The state of the peer's data directory.
    pub(super) storage: Storage,
}

/// A node's view of the cluster, as it reports it to one peer.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Claim {
    pub(super) stage: Stage,
    /// The cluster ID that the process keeps in its log; 0: none.
    pub(super) cluster: u64,
    /// A checksum of the list of members, and of the backup that a new node restores.
    pub(super) list: u64,
    pub(super) commit: u64,
    /// The leader that a quorum follows.
    pub(super) leadership: Option<Leadership>,
    /// Whether its members include the peer.
    pub(super) has_peer: bool,
    /// Whether it is the only member.
    pub(super) is_alone: bool,
    /// Whether its forced recovery has excluded the peer.
    pub(super) exclusion: Option<Exclusion>,
    /// Links of version 5 send it beside the claim. `None`: the link is older.
    #[serde(skip)]
    pub(super) identity: Option<Reported>,
    /// Whether it has dialled the peer, and knows it with another storage ID. Links of version 6 say so.
    #[serde(skip)]
    pub(super) expects_other_storage: bool,
    /// Whether its configuration lists the peer, which it has never met. Only the node itself knows.
    #[serde(skip)]
    pub(super) lists_unknown_peer: bool,
    /// Whether it has met the peer's data directory before. Only the node itself knows.
    #[serde(skip)]
    pub(super) knows_storage: bool,
    /// Whether it has founded a cluster alone, and is still alone. Only the node itself knows.
    #[serde(skip)]
    pub(super) is_sole_founder: bool,
    /// The backup that it has loaded and not stored yet; 0: none. Only the node itself knows.
    #[serde(skip)]
    pub(super) backup: u64,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum Stage {
    #[default]
    Silent,
    New,
    Begun,
    Member,
}

/// The progress of a node since its forced recovery has excluded a peer.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum Exclusion {
    BeforeClients,
    ServedClients,
}

/// The data directory of a peer, compared with the known one.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Storage {
    Intact,
    Replaced,
    RolledBack,
}

/// A contradiction between two nodes, and why each of them exits, if it does.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Conflict {
    pub(super) own_exit: Option<Response>,
    pub(super) peer_exit: Option<Response>,
    /// They belong to different clusters.
    pub(super) is_foreign: bool,
}

/// A node's reason to continue after one of two nodes has excluded the other, weakest first.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Evidence {
    None,
    Rescued,
    RescuedAndServed,
    /// A quorum that is more than a rescued node alone.
    HasQuorum,
}

impl Pair {
    /// Whether the two nodes contradict each other, and which of them exits.
    pub(super) fn conflict(&self) -> Option<Conflict> {
        let Self { own, peer, storage, .. } = self;

        // The peer's quorum has acknowledged writes that this node has lost with its disk.
        let is_missed = peer.expects_other_storage && peer.has_peer && peer.has_quorum();
        if own.is_sole_founder && is_missed {
            return Some(Conflict { is_foreign: true, ..Conflict::own(Response::OtherStorage) });
        }

        // Without a common ID, a replaced data directory may be that of another cluster's member.
        let are_placed =
            matches!(own.stage, Stage::Member | Stage::Silent) && peer.stage == Stage::Member;
        let is_unproven = *storage == Storage::Replaced && are_placed && !own.shares_id(peer);
        let is_foreign = own.is_foreign(peer) || is_unproven;

        // A cluster without an ID gets one after a forced recovery, so its former members can look
        // foreign.
        let has_exclusion = own.exclusion.is_some() || peer.exclusion.is_some();
        let are_survivors = own.exclusion.is_some() && peer.exclusion.is_some();
        let were_together = own.knows_storage || are_survivors && *storage != Storage::Replaced;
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

    fn after_exclusion(&self) -> Conflict {
        let cause = |claim: &Claim| match claim.exclusion {
            Some(_) => Response::OtherSurvivor,
            None => Response::Excluded,
        };

        let order = match (self.own.evidence(), self.peer.evidence()) {
            // Both sides have acknowledged writes, and no healthy quorum exits.
            (Evidence::HasQuorum, Evidence::HasQuorum) => Ordering::Equal,
            // Both may have writes that the other one lacks, so only an operator can choose.
            (Evidence::RescuedAndServed, Evidence::RescuedAndServed) => {
                let peer_exit = Some(cause(&self.peer));
                return Conflict { peer_exit, ..Conflict::own(cause(&self.own)) };
            }
            // Neither has anything to lose, so the lower ID continues.
            (Evidence::Rescued, Evidence::Rescued) => self.peer_id.cmp(&self.own_id),
            (own, peer) => own.cmp(&peer),
        };
        match order {
            Ordering::Less => Conflict::own(cause(&self.own)),
            Ordering::Greater => Conflict::peer(cause(&self.peer)),
            Ordering::Equal => Conflict::default(),
        }
    }

    /// A stale address looks like an old data directory, so nobody exits. The exception is a single
    /// node whose list was edited to name the peer, which has formed a cluster with that list.
    fn between_clusters(&self) -> Conflict {
        let Self { own, peer, .. } = self;
        let was_edited = own.is_alone && own.lists_unknown_peer && !own.has_peer && peer.has_peer;
        let own_exit = (was_edited && peer.has_quorum()).then_some(Response::OtherHistory);
        Conflict { own_exit, peer_exit: None, is_foreign: true }
    }

    /// The peer lacks records that this node knows it to have had.
    fn after_loss(&self, cause: Response) -> Conflict {
        // A peer without a log has nothing to lose, and a shared quorum speaks for neither node.
        if self.peer.stage != Stage::Member || self.share_leader() {
            return Conflict::peer(cause);
        }

        match (self.own.has_quorum(), self.peer.has_quorum()) {
            // A healthy quorum never exits because of a conflicting node.
            (true, false) => Conflict::peer(cause),
            (false, true) => Conflict::own(Response::OtherHistory),
            // The same storage ID proves which of the two is behind.
            (false, false) if self.storage == Storage::RolledBack => Conflict::peer(cause),
            (false, false) | (true, true) => Conflict::default(),
        }
    }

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
                Some(Conflict::default())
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

    /// The cause of exit for a node that the other one does not count as a member, unless it may
    /// belong to another cluster.
    fn removal(&self, removed: &Claim) -> Option<Response> {
        let Self { own, peer, .. } = self;
        let is_stranger = !own.knows_storage && !own.shares_id(peer);
        let is_rival = removed.has_quorum() && !self.share_leader() && !own.is_related(peer);
        (!is_stranger && !is_rival).then_some(Response::Removed)
    }

    fn share_leader(&self) -> bool {
        self.own.has_quorum() && self.own.leadership == self.peer.leadership
    }
}

impl Conflict {
    const fn own(cause: Response) -> Self {
        Self { own_exit: Some(cause), peer_exit: None, is_foreign: false }
    }

    const fn peer(cause: Response) -> Self {
        Self { own_exit: None, peer_exit: Some(cause), is_foreign: false }
    }
}

impl Claim {
    pub(super) fn new(standing: &Standing, has_begun: bool, origin: u64, peer: NodeId) -> Self {
        let Standing { members, is_founded, was_member, .. } = standing;
        let stage = if members.is_empty() || *is_founded && !was_member {
            Stage::Silent
        } else if *is_founded {
            Stage::Member
        } else if has_begun {
            Stage::Begun
        } else {
            Stage::New
        };

        Self {
            stage,
            cluster: standing.cluster,
            list: checksum(members) ^ origin,
            commit: standing.commit,
            leadership: Leadership::of(standing),
            has_peer: members.contains(&peer),
            is_alone: members.len() == 1,
            ..Self::default()
        }
    }

    /// Whether a node that meets this one need not meet others: it belongs to the cluster, or the others were met.
    pub(super) const fn vouches_for(&self, own: &Self) -> bool {
        match self.stage {
            Stage::Member => self.has_peer,
            Stage::Begun => self.list == own.list,
            Stage::Silent | Stage::New => false,
        }
    }

    /// Whether it has a list of members and no log.
    pub(super) const fn is_new(&self) -> bool {
        matches!(self.stage, Stage::New | Stage::Begun)
    }

    pub(super) const fn has_quorum(&self) -> bool {
        self.leadership.is_some()
    }

    /// Whether this node, which has no log, would get the same initial state as a member.
    fn fits_origin_of(&self, member: &Self) -> bool {
        let origin = Origin::decode(member.identity.map_or(0, |it| it.id.origin));
        match (self.backup, origin) {
            // Until a majority has the backup, empty nodes could elect one of themselves.
            (0, Origin::Backup(_)) => member.has_quorum(),
            (0, _) => true,
            // An earlier release shows only the backup that it is configured with.
            (_, Origin::Unknown) => self.list == member.list,
            (backup, origin) => origin == Origin::Backup(backup),
        }
    }

    /// Whether this node waits to be added, and nothing shows that the other one is of its cluster.
    pub(super) fn is_unknown_joiner(&self, other: &Self) -> bool {
        let is_joiner = self.stage == Stage::Silent && self.identity.is_some();
        let is_added = other.stage == Stage::Member && other.has_peer;
        is_joiner && other.stage != Stage::Silent && !is_added && !self.shares_id(other)
    }

    /// Whether this node's committed membership lacks the other node, and is at least as new.
    const fn has_removed(&self, other: &Self) -> bool {
        self.has_quorum() && self.commit > 0 && self.commit >= other.commit && !self.has_peer
    }

    /// Whether the two nodes are known to belong to different clusters.
    fn is_foreign(&self, other: &Self) -> bool {
        if differ(self.cluster, other.cluster) {
            return true;
        }
        let Some((own, theirs)) = self.identity.zip(other.identity) else { return false };
        if own.id.contradicts(&theirs.id) {
            return true;
        }
        !self.is_related(other) && (self.is_unknown_single(other) || other.is_unknown_single(self))
    }

    /// Whether this is a single node that does not know its initial members, because an earlier
    /// release has compacted its first entry. A former peer would have told it.
    fn is_unknown_single(&self, other: &Self) -> bool {
        let knows_initial = |it: &Self| it.identity.is_some_and(|it| it.id.origin != 0);
        let are_members = self.stage == Stage::Member && other.stage == Stage::Member;
        let is_apart = self.is_alone && !self.has_peer && self.leadership != other.leadership;
        are_members && is_apart && !knows_initial(self) && knows_initial(other)
    }

    /// Whether the two nodes have the same cluster ID. That of the log counts only if neither has a random one: a forked copy keeps it.
    pub(super) fn shares_id(&self, other: &Self) -> bool {
        let random = |claim: &Self| claim.identity.map_or(0, |it| it.id.random);
        match (random(self), random(other)) {
            (0, 0) => self.cluster != 0 && self.cluster == other.cluster,
            (own, theirs) => own == theirs,
        }
    }

    /// Whether the two nodes have a part of their cluster identity in common.
    fn is_related(&self, other: &Self) -> bool {
        let identities = self.identity.zip(other.identity);
        self.cluster != 0 && self.cluster == other.cluster
            || identities.is_some_and(|(own, theirs)| own.id.confirms(&theirs.id))
    }

    const fn evidence(&self) -> Evidence {
        let is_rescued_alone = self.is_alone && self.exclusion.is_some();
        match self.exclusion {
            _ if self.has_quorum() && !is_rescued_alone => Evidence::HasQuorum,
            Some(Exclusion::ServedClients) => Evidence::RescuedAndServed,
            Some(Exclusion::BeforeClients) => Evidence::Rescued,
            None => Evidence::None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Exclusion::{BeforeClients, ServedClients};
    use super::*;
    use crate::lifecycle::cluster_id::ClusterId;

    const ONE: NodeId = NodeId(1);
    const TWO: NodeId = NodeId(2);

    fn led(term: u64, leader: NodeId) -> Option<Leadership> {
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

    fn working(cluster: u64) -> Claim {
        Claim { cluster, commit: 9, leadership: led(cluster, ONE), ..claim(Stage::Member) }
    }

    /// Why each node ends, the first one first. The same must come out at the other node.
    fn ends(
        one: &Claim,
        two: &Claim,
        storage: Storage,
    ) -> Option<(Option<Response>, Option<Response>)> {
        let ends = compare((ONE, one), (TWO, two), storage);
        if storage == Storage::Intact {
            let mirrored = compare((TWO, two), (ONE, one), storage);
            let turned = mirrored.map(|it| Conflict {
                own_exit: it.peer_exit,
                peer_exit: it.own_exit,
                ..it
            });
            assert_eq!(ends, turned);
        }
        ends.map(|ends| (ends.own_exit, ends.peer_exit))
    }

    #[test]
    fn a_new_node_ends_where_a_log_does_not_name_it() {
        let (new, member) = (claim(Stage::New), claim(Stage::Member));
        assert_eq!(ends(&member, &new, Storage::Intact), None, "a founder that comes late");
        let other = Claim { has_peer: false, ..member };
        assert_eq!(ends(&other, &new, Storage::Intact), Some((None, Some(Response::Stranger))));
        let list = Claim { list: 8, ..new };
        assert_eq!(ends(&new, &list, Storage::Intact), Some((None, None)));
        assert_eq!(
            ends(&member, &new, Storage::Replaced),
            Some((None, Some(Response::OtherStorage)))
        );
        // The others may have formed the cluster meanwhile, with records that the new directory
        // lacks.
        assert_eq!(ends(&new, &new, Storage::Replaced), Some((None, Some(Response::OtherStorage))));
        assert!(member.vouches_for(&new) && !other.vouches_for(&new) && !new.vouches_for(&new));
    }

    #[test]
    fn a_joiner_links_only_with_its_cluster() {
        let joiner =
            |id| Claim { stage: Stage::Silent, has_peer: false, ..identified(id, 0, None) };
        let member = |has_peer| Claim { has_peer, ..identified(5, 7, Some(ONE)) };
        let links = |joiner: Claim, other| !joiner.is_unknown_joiner(&other);
        assert!(links(joiner(0), member(true)) && links(joiner(5), member(false)));
        assert!(!links(joiner(0), member(false)) && !links(joiner(5), claim(Stage::New)));
    }

    #[test]
    fn no_node_with_a_majority_ends_for_one_without() {
        let (works, idle) = (working(1), Claim { cluster: 1, ..claim(Stage::Member) });
        for storage in [Storage::Replaced, Storage::RolledBack] {
            let (own, peer) = ends(&works, &idle, storage).expect("a contradiction");
            assert!(own.is_none() && peer.is_some(), "{storage:?}");
            let history = Some((Some(Response::OtherHistory), None));
            assert_eq!(ends(&idle, &works, storage), history, "{storage:?}");
            assert_eq!(ends(&works, &working(2), storage), Some((None, None)), "{storage:?}");
        }
        let later = Claim { leadership: led(2, TWO), ..works };
        assert_eq!(ends(&works, &later, Storage::RolledBack), Some((None, None)));
        let other = Claim { cluster: 3, ..idle };
        assert_eq!(ends(&idle, &other, Storage::Intact), Some((None, None)));
        // Both follow the same leader, so one of them has lost records of this very cluster.
        let old = Some((None, Some(Response::RolledBack)));
        assert_eq!(ends(&works, &works, Storage::RolledBack), old);
        assert_eq!(ends(&idle, &idle, Storage::RolledBack), old);
    }

    /// A member without a cluster ID in its log, which follows `leader` in term 1.
    fn identified(random: u64, origin: u64, leader: Option<NodeId>) -> Claim {
        let identity = Some(Reported { id: ClusterId { random, origin }, is_storing: false });
        Claim {
            commit: 9,
            leadership: leader.and_then(|leader| led(1, leader)),
            identity,
            ..claim(Stage::Member)
        }
    }

    #[test]
    fn two_clusters_with_the_same_term_and_leader_both_continue() {
        let (one, two) = (identified(5, 7, Some(ONE)), identified(6, 7, Some(ONE)));
        for storage in [Storage::Intact, Storage::Replaced] {
            assert_eq!(ends(&one, &two, storage), Some((None, None)), "{storage:?}");
        }
        assert_eq!(ends(&one, &identified(0, 7, None), Storage::Intact), None, "no ID yet");
        // The other cluster has the same list, and no ID because its third address leads here.
        assert_eq!(ends(&one, &identified(0, 7, Some(ONE)), Storage::Replaced), Some((None, None)));
    }

    /// Every combination of quorums, memberships, storage IDs and forced recoveries.
    #[test]
    fn a_foreign_node_makes_no_member_exit() {
        let variants = |random| {
            (0..24).map(move |it: usize| Claim {
                has_peer: it & 1 == 0,
                is_alone: it & 2 == 0,
                exclusion: [None, Some(BeforeClients), Some(ServedClients)][it / 8],
                ..identified(random, 7, (it & 4 == 0).then_some(ONE))
            })
        };
        for (one, two) in variants(5).flat_map(|one| variants(6).map(move |two| (one, two))) {
            assert_eq!(ends(&one, &two, Storage::Replaced), Some((None, None)), "{one:?} {two:?}");
            if one.exclusion.is_none() {
                assert_eq!(
                    ends(&one, &two, Storage::Intact),
                    Some((None, None)),
                    "{one:?} {two:?}"
                );
            }
        }
        // Two clusters of the same list, before they have IDs.
        for (one, two) in [(None, Some(ONE)), (Some(ONE), None), (Some(ONE), Some(ONE))] {
            let (one, two) = (identified(0, 7, one), identified(0, 7, two));
            assert_eq!(ends(&one, &two, Storage::Replaced), Some((None, None)));
        }
    }

    #[test]
    fn an_id_that_was_drawn_after_a_forced_recovery_hides_no_former_member() {
        let rescued = |random| Claim {
            exclusion: Some(ServedClients),
            is_alone: true,
            has_peer: false,
            ..identified(random, 7, Some(ONE))
        };
        let survivor = || Some(Response::OtherSurvivor);
        assert_eq!(ends(&rescued(5), &rescued(6), Storage::Intact), Some((survivor(), survivor())));
        let [one, others] = [rescued(5), identified(6, 7, Some(TWO))]
            .map(|claim| Claim { knows_storage: true, ..claim });
        assert_eq!(ends(&one, &others, Storage::Intact), Some((survivor(), None)));
    }

    #[test]
    fn a_single_node_exits_only_if_its_own_list_was_edited() {
        let others = identified(0, 8, Some(TWO));
        // With a first entry, and without one.
        for origin in [7, 0] {
            let single = identified(5, origin, Some(ONE));
            let single = Claim { is_alone: true, has_peer: false, commit: 1, ..single };
            assert_eq!(ends(&single, &others, Storage::Intact), Some((None, None)));
            let edited = Claim { lists_unknown_peer: true, ..single };
            let ends =
                compare((ONE, &edited), (TWO, &others), Storage::Intact).expect("a conflict");
            assert_eq!((ends.own_exit, ends.peer_exit), (Some(Response::OtherHistory), None));
        }
    }

    #[test]
    fn a_sole_founder_exits_only_for_a_quorum_that_knows_it_with_another_disk() {
        let single = Claim { is_alone: true, has_peer: false, ..identified(5, 7, Some(ONE)) };
        let founder = Claim { is_sole_founder: true, ..single };
        let original = Claim { expects_other_storage: true, ..identified(6, 7, Some(TWO)) };
        let exit = |own, peer| compare((ONE, &own), (TWO, &peer), Storage::Intact)?.own_exit;

        assert_eq!(exit(founder, original), Some(Response::OtherStorage));
        assert_eq!(exit(single, original), None, "imported, forked or rescued");
        assert_eq!(exit(founder, Claim { leadership: None, ..original }), None);
        assert_eq!(exit(founder, Claim { has_peer: false, ..original }), None);
        assert_eq!(exit(founder, Claim { expects_other_storage: false, ..original }), None);
    }

    #[test]
    fn a_learner_without_a_cluster_id_does_not_exit_for_a_second_cluster() {
        let learner = Claim { stage: Stage::Silent, ..identified(0, 7, None) };
        let founder = Claim { is_alone: true, has_peer: false, ..identified(6, 7, Some(TWO)) };
        assert_eq!(ends(&learner, &founder, Storage::Replaced), Some((None, None)));
    }

    #[test]
    fn a_majority_that_may_be_foreign_is_not_called_removed() {
        let present = Claim { has_peer: false, ..identified(5, 0, Some(ONE)) };
        let unknown = identified(0, 8, Some(TWO));
        assert_eq!(ends(&present, &unknown, Storage::Intact), Some((None, None)));
        let waiting = identified(0, 8, None);
        assert_eq!(ends(&present, &waiting, Storage::Intact), Some((None, None)));
        let former = identified(5, 8, Some(TWO));
        assert_eq!(ends(&present, &former, Storage::Intact), Some((None, Some(Response::Removed))));
    }

    #[test]
    fn a_member_that_is_behind_removes_nobody() {
        let present = Claim { has_peer: false, ..working(1) };
        let member = Claim { leadership: None, ..working(1) };
        assert_eq!(ends(&present, &member, Storage::Intact), Some((None, Some(Response::Removed))));
        let newer = Claim { commit: 10, ..member };
        assert_eq!(ends(&present, &newer, Storage::Intact), None);
        let joining = Claim { stage: Stage::Silent, ..member };
        assert_eq!(ends(&present, &joining, Storage::Intact), None);
    }

    #[test]
    fn of_two_rescued_nodes_the_one_with_clients_stays() {
        let rescued = |has_served| Claim {
            exclusion: Some(if has_served { ServedClients } else { BeforeClients }),
            is_alone: true,
            has_peer: false,
            ..working(1)
        };
        let survivor = || Some(Response::OtherSurvivor);
        let both = |one, two| ends(&rescued(one), &rescued(two), Storage::Intact);
        assert_eq!(both(true, false), Some((None, survivor())));
        assert_eq!(both(false, false), Some((None, survivor())));
        assert_eq!(both(true, true), Some((survivor(), survivor())));
        let lost = claim(Stage::Member);
        assert_eq!(
            ends(&rescued(false), &lost, Storage::Intact),
            Some((None, Some(Response::Excluded)))
        );
        // The majority was not lost.
        assert_eq!(ends(&rescued(true), &working(1), Storage::Intact), Some((survivor(), None)));
        let grown = Claim { is_alone: false, ..rescued(true) };
        assert_eq!(ends(&grown, &working(1), Storage::Intact), Some((None, None)));
    }
}
