//! Conflicts between nodes: which of two nodes exits when their cluster identities, memberships or logs contradict each other.
//!
//! Operators edit member lists, restore old data directories, reuse addresses and recover a cluster
//! twice. So nodes exchange their views of the cluster, and compare them at each handshake and each
//! second. A node with a quorum does not exit, except in the two rows that say so. Cluster identities are compared first: what a node
//! of another cluster knows about a node ID concerns another node.
//!
//! | stage of a node | it |
//! |---|---|
//! | silent | has no members: its protocol names none, or it waits until it is made a member |
//! | new | has a list of members and no log. It waits until it has met all of them once, if its process wants that |
//! | begun | is forming a cluster |
//! | member | has a log |
//! | removed | is told so by a member that knows at least as many decided entries, and stays away from then on |
//! | rescued | has excluded others by forced recovery, and waits a moment for them before it serves clients |
//!
//! | two nodes | the one that exits |
//! |---|---|
//! | new, and a member whose log does not name it | the new one: `Stranger` |
//! | two new ones with different lists | none, and they do not meet |
//! | members of two clusters (`cluster_id`) | none: they reject each other. A stale address looks like an old data directory, and only the operator can tell them apart |
//! | members without a common cluster ID, and one has another data directory than the other one knows | the same: they may be of two new clusters |
//! | the same, and one is a single-node cluster that was configured with the other, which counts it as a member | the single node, although it is its own quorum: its member list was edited |
//! | one has another data directory than the other one knows | the one without a majority; one without a log in any case: `OtherFolder` |
//! | one has lost records that the other one knows | the one without a majority: `PeerRolledBack` or `OldFolder`; if neither has one, the one that lost them |
//! | a removed node, and a member | the removed one: `Removed`. None if it may belong to another cluster |
//! | one has given up the other | the one with the lower claim: 0 nothing, 1 rescued, 2 rescued, and clients came since, 3 a majority besides itself. Two of claim 2 both end, although each is its own quorum; of two with claim 1 the one with the greater number: `GivenUp`, `OtherSurvivor` |
//!
//! A node that was met in the same term with the same leader works with the same majority: this says nothing for it.

use serde::{Deserialize, Serialize};
use transport::{NodeId, Standing};

use super::cluster_id::{Reported, checksum, differ};
use super::hello::Answer;

/// A node's view of the cluster, as it reports it to one peer.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Claim {
    pub(super) stage: Stage,
    /// The cluster ID that the process keeps in its log; 0: none.
    cluster: u64,
    /// A checksum of the list of members.
    list: u64,
    commit: u64,
    pub(super) reign: Option<(u64, NodeId)>,
    /// Whether its members include the peer.
    pub(super) has_peer: bool,
    /// Whether it is the only member.
    is_alone: bool,
    /// It has given up the peer, and has taken clients since.
    without_peer: Option<bool>,
    /// Links of version 5 send it beside the claim. `None`: the link is older.
    #[serde(skip)]
    pub(super) identity: Option<Reported>,
    /// Whether its configuration lists the peer, which it has never met. Only the node itself knows.
    #[serde(skip)]
    pub(super) lists_unknown_peer: bool,
    /// Whether it has met the peer's data directory before. Only the node itself knows.
    #[serde(skip)]
    pub(super) knows_storage: bool,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum Stage {
    #[default]
    Silent,
    New,
    Begun,
    Member,
}

/// The data directory of a peer, compared with the known one.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Folder {
    Fits,
    Other,
    Older,
}

/// A contradiction: why each of the two ends, if it does.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Ends {
    pub(super) own: Option<Answer>,
    pub(super) peer: Option<Answer>,
    /// They belong to different clusters.
    pub(super) is_foreign: bool,
}

impl Claim {
    pub(super) fn new(
        standing: &Standing,
        has_begun: bool,
        peer: NodeId,
        without_peer: Option<bool>,
    ) -> Self {
        let members = &standing.members;
        let stage = match (members.is_empty(), standing.is_founded) {
            (true, _) => Stage::Silent,
            (_, true) if !standing.was_member => Stage::Silent,
            (_, true) => Stage::Member,
            _ if has_begun => Stage::Begun,
            _ => Stage::New,
        };
        Self {
            stage,
            cluster: standing.cluster,
            list: checksum(members),
            commit: standing.commit,
            reign: standing.reign,
            has_peer: members.contains(&peer),
            is_alone: members.len() == 1,
            without_peer,
            identity: None,
            lists_unknown_peer: false,
            knows_storage: false,
        }
    }

    /// Whether a node that meets this one need not meet others: it belongs to the cluster, or the others were met.
    pub(super) fn vouches_for(&self, own: &Self) -> bool {
        match self.stage {
            Stage::Member => self.has_peer,
            Stage::Begun => self.list == own.list,
            _ => false,
        }
    }

    pub(super) const fn has_majority(&self) -> bool {
        self.reign.is_some()
    }

    /// Whether the two nodes are known to belong to different clusters.
    fn is_foreign(&self, other: &Self) -> bool {
        let Some((own, theirs)) = self.identity.zip(other.identity) else {
            return differ(self.cluster, other.cluster);
        };
        // A single node whose first entry was compacted by an earlier release does not know its initial members. It does know
        // that it has no peers, and a former peer would have told it.
        let is_single = |one: &Self, known: Reported, other: &Self, theirs: Reported| {
            let is_unknown = known.id.initial_members == 0 && theirs.id.initial_members != 0;
            let are_members = one.stage == Stage::Member && other.stage == Stage::Member;
            are_members && is_unknown && one.is_alone && !one.has_peer && one.reign != other.reign
        };
        differ(self.cluster, other.cluster)
            || own.id.contradicts(&theirs.id)
            || !self.is_related(other)
                && (is_single(self, own, other, theirs) || is_single(other, theirs, self, own))
    }

    /// Whether the two nodes have the same cluster ID. That of the log counts only if neither has a random one: a forked copy keeps it.
    fn shares_id(&self, other: &Self) -> bool {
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

    /// The strength of this claim between two nodes of which one has given up the other: see the table.
    const fn weight(&self) -> u8 {
        match self.without_peer {
            _ if self.has_majority() && !(self.is_alone && self.without_peer.is_some()) => 3,
            Some(true) => 2,
            Some(false) => 1,
            None => 0,
        }
    }
}

/// Whether two nodes contradict each other, and which of them ends. The table above has the rules.
pub(super) fn compare(
    (own_id, own): (NodeId, &Claim),
    (peer_id, peer): (NodeId, &Claim),
    folder: Folder,
) -> Option<Ends> {
    let ends =
        |own: Option<Answer>, peer: Option<Answer>| Some(Ends { own, peer, is_foreign: false });
    let are_members = own.stage == Stage::Member && peer.stage == Stage::Member;
    let is_unproven = folder == Folder::Other && are_members && !own.shares_id(peer);
    let is_foreign = own.is_foreign(peer) || is_unproven;
    // A cluster without an ID gets one after a forced recovery, which its former members do not have.
    let are_survivors = own.without_peer.is_some() && peer.without_peer.is_some();
    let were_together = own.knows_storage || are_survivors && folder != Folder::Other;
    let has_given_up = own.without_peer.is_some() || peer.without_peer.is_some();
    if has_given_up && (!is_foreign || were_together) {
        let fault = |claim: &Claim| match claim.without_peer {
            Some(_) => Answer::OtherSurvivor,
            None => Answer::GivenUp,
        };
        let (own_ends, peer_ends) = match (own.weight(), peer.weight()) {
            (3, 3) => (false, false),
            (2, 2) => (true, true),
            (1, 1) => (own_id > peer_id, peer_id > own_id),
            (one, other) => (one < other, other < one),
        };
        return ends(own_ends.then(|| fault(own)), peer_ends.then(|| fault(peer)));
    }
    if is_foreign {
        let was_edited = own.is_alone && own.lists_unknown_peer && !own.has_peer && peer.has_peer;
        let own = (was_edited && peer.has_majority()).then_some(Answer::OtherHistory);
        return Some(Ends { own, peer: None, is_foreign: true });
    }
    let is_same_reign = own.has_majority() && own.reign == peer.reign;
    let fault = match folder {
        Folder::Other => Some(Answer::OtherFolder),
        Folder::Older => Some(Answer::OldFolder),
        Folder::Fits => None,
    };
    if let Some(fault) = fault {
        return match (own.has_majority(), peer.has_majority()) {
            _ if peer.stage != Stage::Member || is_same_reign => ends(None, Some(fault)),
            (false, true) => ends(Some(Answer::OtherHistory), None),
            (true, false) => ends(None, Some(fault)),
            (false, false) if folder == Folder::Older => ends(None, Some(fault)),
            _ => ends(None, None),
        };
    }
    let knows_more = |one: &Claim, other: &Claim| {
        one.has_majority() && one.commit > 0 && one.commit >= other.commit && !one.has_peer
    };
    let removed = |other: &Claim| {
        let is_stranger = !own.knows_storage && !own.shares_id(peer);
        let is_rival = other.has_majority() && !is_same_reign && !own.is_related(peer);
        let may_be_foreign = is_stranger || is_rival;
        (!may_be_foreign).then_some(Answer::Removed)
    };
    match (own.stage, peer.stage) {
        (Stage::Member, Stage::New | Stage::Begun) if !own.has_peer => {
            ends(None, Some(Answer::Stranger))
        }
        (Stage::New | Stage::Begun, Stage::Member) if !peer.has_peer => {
            ends(Some(Answer::Stranger), None)
        }
        (Stage::New | Stage::Begun, Stage::New | Stage::Begun) if own.list != peer.list => {
            ends(None, None)
        }
        (Stage::Member, Stage::Member) if knows_more(own, peer) => ends(None, removed(peer)),
        (Stage::Member, Stage::Member) if knows_more(peer, own) => ends(removed(own), None),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::links::cluster_id::ClusterId;

    const ONE: NodeId = NodeId(1);
    const TWO: NodeId = NodeId(2);

    fn claim(stage: Stage) -> Claim {
        Claim { stage, has_peer: true, list: 7, ..Claim::default() }
    }

    fn working(cluster: u64) -> Claim {
        Claim { cluster, commit: 9, reign: Some((cluster, ONE)), ..claim(Stage::Member) }
    }

    /// Why each node ends, the first one first. The same must come out at the other node.
    fn ends(one: &Claim, two: &Claim, folder: Folder) -> Option<(Option<Answer>, Option<Answer>)> {
        let ends = compare((ONE, one), (TWO, two), folder);
        if folder == Folder::Fits {
            let mirrored = compare((TWO, two), (ONE, one), folder);
            let turned = mirrored.map(|it| Ends { own: it.peer, peer: it.own, ..it });
            assert_eq!(ends, turned);
        }
        ends.map(|ends| (ends.own, ends.peer))
    }

    #[test]
    fn a_new_node_ends_where_a_log_does_not_name_it() {
        let (new, member) = (claim(Stage::New), claim(Stage::Member));
        assert_eq!(ends(&member, &new, Folder::Fits), None, "a founder that comes late");
        let other = Claim { has_peer: false, ..member };
        assert_eq!(ends(&other, &new, Folder::Fits), Some((None, Some(Answer::Stranger))));
        let list = Claim { list: 8, ..new };
        assert_eq!(ends(&new, &list, Folder::Fits), Some((None, None)));
        assert_eq!(ends(&member, &new, Folder::Other), Some((None, Some(Answer::OtherFolder))));
        // The others may have formed the cluster meanwhile, with records that the new directory
        // lacks.
        assert_eq!(ends(&new, &new, Folder::Other), Some((None, Some(Answer::OtherFolder))));
        assert!(member.vouches_for(&new) && !other.vouches_for(&new) && !new.vouches_for(&new));
    }

    #[test]
    fn no_node_with_a_majority_ends_for_one_without() {
        let (works, idle) = (working(1), Claim { cluster: 1, ..claim(Stage::Member) });
        for folder in [Folder::Other, Folder::Older] {
            let (own, peer) = ends(&works, &idle, folder).expect("a contradiction");
            assert!(own.is_none() && peer.is_some(), "{folder:?}");
            let history = Some((Some(Answer::OtherHistory), None));
            assert_eq!(ends(&idle, &works, folder), history, "{folder:?}");
            assert_eq!(ends(&works, &working(2), folder), Some((None, None)), "{folder:?}");
        }
        let later = Claim { reign: Some((2, TWO)), ..works };
        assert_eq!(ends(&works, &later, Folder::Older), Some((None, None)));
        let other = Claim { cluster: 3, ..idle };
        assert_eq!(ends(&idle, &other, Folder::Fits), Some((None, None)));
        // Both follow the same leader, so one of them has lost records of this very cluster.
        let old = Some((None, Some(Answer::OldFolder)));
        assert_eq!(ends(&works, &works, Folder::Older), old);
        assert_eq!(ends(&idle, &idle, Folder::Older), old);
    }

    /// A member without a cluster ID in its log, which follows `leader` in term 1.
    fn identified(random: u64, initial_members: u64, leader: Option<NodeId>) -> Claim {
        let identity =
            Some(Reported { id: ClusterId { random, initial_members }, is_storing: false });
        Claim {
            commit: 9,
            reign: leader.map(|leader| (1, leader)),
            identity,
            ..claim(Stage::Member)
        }
    }

    #[test]
    fn two_clusters_with_the_same_term_and_leader_both_continue() {
        let (one, two) = (identified(5, 7, Some(ONE)), identified(6, 7, Some(ONE)));
        for folder in [Folder::Fits, Folder::Other] {
            assert_eq!(ends(&one, &two, folder), Some((None, None)), "{folder:?}");
        }
        assert_eq!(ends(&one, &identified(0, 7, None), Folder::Fits), None, "no ID yet");
        // The other cluster has the same list, and no ID because its third address leads here.
        assert_eq!(ends(&one, &identified(0, 7, Some(ONE)), Folder::Other), Some((None, None)));
    }

    /// Every combination of quorums, memberships, storage IDs and forced recoveries.
    #[test]
    fn a_foreign_node_makes_no_member_exit() {
        let variants = |random| {
            (0..24).map(move |it: usize| Claim {
                has_peer: it & 1 == 0,
                is_alone: it & 2 == 0,
                without_peer: [None, Some(false), Some(true)][it / 8],
                ..identified(random, 7, (it & 4 == 0).then_some(ONE))
            })
        };
        for (one, two) in variants(5).flat_map(|one| variants(6).map(move |two| (one, two))) {
            assert_eq!(ends(&one, &two, Folder::Other), Some((None, None)), "{one:?} {two:?}");
            if one.without_peer.is_none() {
                assert_eq!(ends(&one, &two, Folder::Fits), Some((None, None)), "{one:?} {two:?}");
            }
        }
        // Two clusters of the same list, before they have IDs.
        for (one, two) in [(None, Some(ONE)), (Some(ONE), None), (Some(ONE), Some(ONE))] {
            let (one, two) = (identified(0, 7, one), identified(0, 7, two));
            assert_eq!(ends(&one, &two, Folder::Other), Some((None, None)));
        }
    }

    #[test]
    fn an_id_that_was_drawn_after_a_forced_recovery_hides_no_former_member() {
        let rescued = |random| Claim {
            without_peer: Some(true),
            is_alone: true,
            has_peer: false,
            ..identified(random, 7, Some(ONE))
        };
        let survivor = || Some(Answer::OtherSurvivor);
        assert_eq!(ends(&rescued(5), &rescued(6), Folder::Fits), Some((survivor(), survivor())));
        let [one, others] = [rescued(5), identified(6, 7, Some(TWO))]
            .map(|claim| Claim { knows_storage: true, ..claim });
        assert_eq!(ends(&one, &others, Folder::Fits), Some((survivor(), None)));
    }

    #[test]
    fn a_single_node_exits_only_if_its_own_list_was_edited() {
        let others = identified(0, 8, Some(TWO));
        // With a first entry, and without one.
        for initial_members in [7, 0] {
            let single = identified(5, initial_members, Some(ONE));
            let single = Claim { is_alone: true, has_peer: false, commit: 1, ..single };
            assert_eq!(ends(&single, &others, Folder::Fits), Some((None, None)));
            let edited = Claim { lists_unknown_peer: true, ..single };
            let ends = compare((ONE, &edited), (TWO, &others), Folder::Fits).expect("a conflict");
            assert_eq!((ends.own, ends.peer), (Some(Answer::OtherHistory), None));
        }
    }

    #[test]
    fn a_majority_that_may_be_foreign_is_not_called_removed() {
        let present = Claim { has_peer: false, ..identified(5, 0, Some(ONE)) };
        let unknown = identified(0, 8, Some(TWO));
        assert_eq!(ends(&present, &unknown, Folder::Fits), Some((None, None)));
        let waiting = identified(0, 8, None);
        assert_eq!(ends(&present, &waiting, Folder::Fits), Some((None, None)));
        let former = identified(5, 8, Some(TWO));
        assert_eq!(ends(&present, &former, Folder::Fits), Some((None, Some(Answer::Removed))));
    }

    #[test]
    fn a_member_that_is_behind_removes_nobody() {
        let present = Claim { has_peer: false, ..working(1) };
        let member = Claim { reign: None, ..working(1) };
        assert_eq!(ends(&present, &member, Folder::Fits), Some((None, Some(Answer::Removed))));
        let newer = Claim { commit: 10, ..member };
        assert_eq!(ends(&present, &newer, Folder::Fits), None);
        let joining = Claim { stage: Stage::Silent, ..member };
        assert_eq!(ends(&present, &joining, Folder::Fits), None);
    }

    #[test]
    fn of_two_rescued_nodes_the_one_with_clients_stays() {
        let rescued = |clients| Claim {
            without_peer: Some(clients),
            is_alone: true,
            has_peer: false,
            ..working(1)
        };
        let survivor = || Some(Answer::OtherSurvivor);
        let both = |one, two| ends(&rescued(one), &rescued(two), Folder::Fits);
        assert_eq!(both(true, false), Some((None, survivor())));
        assert_eq!(both(false, false), Some((None, survivor())));
        assert_eq!(both(true, true), Some((survivor(), survivor())));
        let lost = claim(Stage::Member);
        assert_eq!(ends(&rescued(false), &lost, Folder::Fits), Some((None, Some(Answer::GivenUp))));
        // The majority was not lost.
        assert_eq!(ends(&rescued(true), &working(1), Folder::Fits), Some((survivor(), None)));
        let grown = Claim { is_alone: false, ..rescued(true) };
        assert_eq!(ends(&grown, &working(1), Folder::Fits), Some((None, None)));
    }
}
