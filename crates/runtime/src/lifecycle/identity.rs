//! Identity checks: whether this node may work with a peer, and which of the two exits otherwise.
//!
//! | a peer comes with | then |
//! |---|---|
//! | a storage ID that this node does not know | it is stored first, and the peer dials again |
//! | the known ID, and the known token in the known epoch | accepted |
//! | the known ID, and a smaller token, or the token in another epoch | a conflict: an old copy, or a disk that lost synced data |
//! | the known ID, and no epoch for the known token | this node asks for it, and the peer dials again |
//! | another ID | a conflict: the data directory was lost or replaced |
//! | anything, but a forced recovery of this node has excluded it | a conflict |
//! | anything, while another process of that node is linked | it waits: see `duplicates` |
//! | no introduction (links of version 1) | accepted |
//!
//! `conflicts` says which node exits.
//!
//! # Invariants of founding
//!
//! - **Only an open link counts as a meeting**, and only for this process. A stored storage ID
//!   proves nothing: that peer may have rejected this node, or either may have another backup now.
//! - **Logs of different origins are never linked.** Raft would take their entries for equal. A
//!   backup's fingerprint is durable before its first record, and binds the node once it has a log.
//!   A node without a backup takes the origin of its leader.
//!
//! # Delayed handshakes
//!
//! A handshake is evidence of a rollback only if it was written after this node had heard of the
//! missing record. A reply to this node's greeting is compared with the mark that was known when
//! the greeting left. A greeting can be of any age, so it raises only a *suspicion*: the peer must
//! dial again with a nonce, and is then compared with the mark of that moment. Before link version
//! 6 there is no nonce, and any second greeting confirms.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::time::Duration;

use transport::environment::{Choose, Founding, Seeded, Standing};
use transport::{NodeId, Time, Token, Warning};

use super::cluster_id::{Agreement, ClusterId, Origin, Reported, differ};
use super::conflicts::{Claim, Conflict, Pair, Stage, Storage};
use super::duplicates::{Incumbents, Verdict};
use super::epochs::Mark;
use super::files;
use super::hello::{Credentials, Introduction, Lineage, Response, V4, V5};
use super::storage_ids::{PEERS_MAX, StorageIds};
use super::{Files, Settings};
use crate::Error;

/// How long a peer has to confirm a greeting.
const SUSPICION_MAX: Duration = Duration::from_secs(5);

/// The identity of this node, and its knowledge of its peers.
#[derive(Clone, Debug)]
pub(super) struct Identity {
    pub(super) ids: StorageIds,
    pub(super) incumbents: Incumbents,
    /// The only cluster that the node works with while it has no cluster ID of its own.
    pub(super) expected_cluster: Option<NonZeroU64>,
    /// The voters of the newest membership, if the process names its peers.
    pub(super) voters: Vec<NodeId>,
    has_stated_cluster: bool,
    /// The cluster identity that each peer has shown in its last handshake or pulse.
    shown_clusters: BTreeMap<NodeId, ClusterId>,
    agreement: Agreement,
    may_lose_disks: bool,
    configured_origin: u64,
    random: Seeded,
    /// The random ID of this process.
    run: u64,
    /// The view of the process, as it was a moment ago.
    standing: Standing,
    founding: Founding,
    has_begun: bool,
    /// The peers that this node has been linked with since its start, or that one of them vouches for.
    met: BTreeSet<NodeId>,
    /// The token whose epoch each peer has asked for.
    asked: BTreeMap<NodeId, u64>,
    suspicions: BTreeMap<NodeId, Suspicion>,
}

/// The result of a check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Judgement {
    pub(super) response: Response,
    /// Why this node must exit.
    pub(super) exit: Option<Error>,
    pub(super) warning: Option<Warning>,
}

#[derive(Clone, Copy, Debug)]
struct Suspicion {
    nonce: u64,
    mark: Mark,
    until: Time,
}

impl From<Response> for Judgement {
    fn from(response: Response) -> Self {
        Self { response, exit: None, warning: None }
    }
}

impl Identity {
    /// Reads the file `identity`, and checks that this build and configuration may use it.
    pub(super) fn read(
        node: NodeId,
        settings: &Settings,
        seed: u64,
        files: &mut dyn Files,
    ) -> Result<Self, Error> {
        let mut random = Seeded::new(seed);
        let ids = StorageIds::read(node, random.choose(u64::MAX), files)?;
        ids.check_version(settings.supported_version)?;
        ids.check_removed()?;

        let found = ids.cluster().random;
        if let Some(stated) = settings.cluster_id.filter(|stated| differ(stated.get(), found)) {
            return Err(Error::OtherCluster { stated: stated.get(), found });
        }

        Ok(Self {
            incumbents: Incumbents::default(),
            expected_cluster: settings.cluster_id,
            voters: Vec::new(),
            has_stated_cluster: settings.cluster_id.is_some(),
            shown_clusters: BTreeMap::new(),
            agreement: Agreement::new(ids.cluster()),
            may_lose_disks: settings.may_lose_disks,
            configured_origin: settings.origin,
            run: random.choose(u64::MAX),
            random,
            standing: Standing::default(),
            founding: Founding::default(),
            has_begun: false,
            met: BTreeSet::new(),
            asked: BTreeMap::new(),
            suspicions: BTreeMap::new(),
            ids,
        })
    }

    /// Begins the epoch of this start, after the records up to `newest`.
    pub(super) fn begin_epoch(
        &mut self,
        newest: Token,
        files: &mut dyn Files,
    ) -> Result<(), Error> {
        let would_found = !self.standing.is_founded && !self.standing.members.is_empty();
        if would_found && self.expected_cluster.is_some() {
            return Err(Error::WouldFound { node: self.ids.node });
        }
        if would_found && newest == Token::NONE {
            self.ids.has_founded_alone =
                self.standing.members.len() == 1 && self.configured_origin == 0;
        }
        // An earlier start may have ended between the fingerprint of a backup and its records.
        if would_found && matches!(Origin::decode(self.agreement.id.origin), Origin::Backup(_)) {
            self.set_origin(0);
        }

        self.ids.begin_epoch(self.random.choose(u64::MAX), newest, files)
    }

    pub(super) fn begin_process(&mut self, files: &mut dyn Files) -> Result<(), Error> {
        self.has_begun = true;
        if self.founding.backup != 0 {
            self.set_origin(self.founding.backup);
            self.ids.store_changes(files)?;
        }
        self.ids.serve_clients(files)
    }

    fn set_origin(&mut self, origin: u64) {
        self.agreement.id.origin = origin;
        self.ids.set_cluster(self.agreement.id);
    }

    pub(super) fn observe(&mut self, standing: Standing, founding: Founding) {
        // A node that follows a leader takes the ID that it knows of at once. Otherwise a leader
        // could draw a second one, and a joining node could meet another cluster without any.
        if let Some((_, leader)) = standing.reign {
            let shown = self.shown_clusters.get(&leader).copied().unwrap_or_default();
            if self.agreement.id.random == 0 {
                self.expected_cluster = self.expected_cluster.or(NonZeroU64::new(shown.random));
                self.agreement.id.random = self.expected_cluster.map_or(0, NonZeroU64::get);
            }
            if self.agreement.id.origin == 0 {
                self.agreement.id.origin = shown.origin;
            }
        }

        let draw = || self.random.choose(u64::MAX);
        self.agreement.update(self.ids.node, &standing, &founding.initial_members, draw);
        self.ids.set_cluster(self.agreement.id);
        self.standing = standing;
        self.founding = founding;
    }

    /// Takes note that the peer wants to know the epoch of `token` in the next handshake.
    pub(super) fn ask(&mut self, peer: NodeId, token: u64) {
        if self.asked.len() == PEERS_MAX {
            self.asked.pop_first();
        }
        self.asked.insert(peer, token);
    }

    /// Checks a peer that has dialled this node.
    pub(super) fn judge_greeting(
        &mut self,
        peer: NodeId,
        shown: &Credentials,
        now: Time,
    ) -> Judgement {
        self.ask(peer, shown.asks);

        self.suspicions.retain(|_, suspicion| now < suspicion.until);
        let confirms = |it: &Suspicion| shown.proof.is_none_or(|proof| proof.nonce == it.nonce);
        if let Some(suspicion) = self.suspicions.remove(&peer).filter(confirms) {
            return self.judge(peer, shown, suspicion.mark, now);
        }

        let mark = self.ids.mark(peer);
        let judgement = self.judge(peer, shown, mark, now);

        // A node of an earlier release cannot overtake its own greeting. So if it still listens on
        // this connection, it has been rolled back.
        let may_be_overtaken = shown.proof.is_some() && judgement.response == Response::RolledBack;
        if judgement.exit.is_none() && !may_be_overtaken {
            return judgement;
        }

        let nonce = self.random.choose(u64::MAX).max(1);
        if self.suspicions.len() < PEERS_MAX {
            self.suspicions.insert(peer, Suspicion { nonce, mark, until: now + SUSPICION_MAX });
        }
        if shown.proof.is_some() { Response::Confirm { nonce } } else { Response::Later }.into()
    }

    /// Checks a peer whose credentials are newer than `mark`, and remembers it if it passes.
    pub(super) fn judge(
        &mut self,
        peer: NodeId,
        shown: &Credentials,
        mark: Mark,
        now: Time,
    ) -> Judgement {
        if let Some(objection) = self.object(peer, shown, mark, now) {
            return objection;
        }

        // This caller may be of another cluster, and about to reject this node. Otherwise its storage
        // ID is stored when this node dials it.
        let may_reject =
            self.expects_other_storage(shown) || self.is_called_with_other_list(peer, shown);
        if may_reject && !self.standing.is_founded && !self.may_lose_disks {
            return Response::Welcome.into();
        }

        if let Some(introduction) = shown.introduction {
            let storage = self.ids.compare(peer, shown, mark).unwrap_or(Storage::RolledBack);
            let is_durable = self.ids.remember(peer, introduction.storage_id, storage);
            self.ids.advance(peer, shown.mark(introduction.newest));
            if !is_durable {
                return Response::Later.into();
            }
        }

        if let Some(reported) = shown.claim.and_then(|claim| claim.identity) {
            self.shown_clusters.insert(peer, reported.id);
        }
        Response::Welcome.into()
    }

    /// The reason not to work with a peer whose credentials are newer than `mark`.
    pub(super) fn object(
        &mut self,
        peer: NodeId,
        shown: &Credentials,
        mark: Mark,
        now: Time,
    ) -> Option<Judgement> {
        let storage = match self.ids.compare(peer, shown, mark) {
            _ if self.may_lose_disks => Storage::Intact,
            Some(storage) => storage,
            None => return Some(Response::AskEpoch { token: mark.token }.into()),
        };

        let shown_id = shown.introduction.map(|introduction| introduction.storage_id);
        let knows_storage = shown_id.is_some() && shown_id == self.ids.storage_id(peer);
        let own = Claim { knows_storage, ..self.private_claim(peer) };
        let expects_other_storage = self.expects_other_storage(shown);
        let theirs = Claim { expects_other_storage, ..shown.claim.unwrap_or_default() };
        let pair = Pair { own_id: self.ids.node, own, peer_id: peer, peer: theirs, storage };

        // A joiner's list can lead into another cluster. Each node would store the other's storage
        // ID, and later reject its own peer of that number. Only a caller sends a proof.
        let (caller, called) = if shown.proof.is_some() { (theirs, own) } else { (own, theirs) };
        let is_unproven = caller.is_unknown_joiner(&called) || self.is_empty_voter(&pair);
        let conflict = pair.conflict().or(is_unproven.then(Conflict::default));

        // A second process is neither a lost disk nor a rollback. One of another cluster is no
        // second process.
        if !conflict.as_ref().is_some_and(|conflict| conflict.is_foreign) {
            match self.incumbents.check(peer, shown.run, now) {
                Verdict::Sole => {}
                Verdict::Undecided => return Some(Response::Later.into()),
                Verdict::Duplicate => {
                    let text =
                        format!("two processes run as node {}: the later one is rejected", peer.0);
                    let warning = Some(Warning::new("duplicate-node", text));
                    return Some(Judgement { warning, ..Response::Duplicate.into() });
                }
            }
        }

        // Before link version 4, a peer does not say whether it has a quorum.
        let may_outrank = shown.claim.is_none() && own.stage == Stage::Member && !own.has_quorum();
        if may_outrank && storage == Storage::Replaced {
            return Some(Response::Later.into());
        }
        Some(resolve(&pair, conflict?, mark))
    }

    /// Whether this node has a log, and has stored the cluster ID that a peer shows.
    pub(super) fn is_member_with(&self, shown: &Credentials) -> bool {
        let own = self.ids.cluster().random;
        let theirs = shown.claim.and_then(|claim| claim.identity).map(|it| it.id.random);
        self.standing.is_founded && own != 0 && theirs == Some(own)
    }

    /// Whether a new node that this one has never met has the ID of a voter, and another list. Each
    /// voter of a cluster with an ID has had a log, so this one has lost it, or is of another cluster.
    fn is_empty_voter(&self, pair: &Pair) -> bool {
        let Pair { own, peer_id, peer, .. } = pair;
        let is_established = self.ids.cluster().random != 0 && self.voters.contains(peer_id);
        let is_unknown = !own.knows_storage && !own.shares_id(peer) && own.list != peer.list;
        is_established && peer.is_new() && is_unknown && !self.may_lose_disks
    }

    /// Whether this node is new, and a caller that has never met it has other members.
    fn is_called_with_other_list(&self, peer: NodeId, shown: &Credentials) -> bool {
        let own = self.claim(peer);
        let is_first_call = shown.proof.is_some_and(|proof| proof.known_storage_id == 0);
        is_first_call && own.is_new() && shown.claim.is_some_and(|claim| claim.list != own.list)
    }

    /// Whether a caller knows this node with another data directory.
    fn expects_other_storage(&self, shown: &Credentials) -> bool {
        differ(shown.proof.map_or(0, |proof| proof.known_storage_id), self.ids.own.storage_id)
    }

    /// Takes a peer's rejection of this node, on a link of this version.
    pub(super) fn hear_rejection(
        &mut self,
        peer: NodeId,
        response: Response,
        version: u32,
    ) -> Judgement {
        let node = self.ids.node;
        let exit = response.exit(node, peer);

        // A cluster has an ID only after all its members were upgraded, so a peer of an earlier
        // release is none of them. Such a release also says `OtherHistory` to a foreign node.
        let is_foreign = version < V5 && self.ids.cluster().random != 0;
        let response = match response {
            Response::OtherHistory => Response::Foreign,
            _ if is_foreign && exit.is_some() => Response::Foreign,
            response => response,
        };

        let warning = match response {
            Response::Foreign => Some(foreign_warning(peer)),
            Response::Duplicate => Some(Warning::new(
                "duplicate-node",
                format_args!(
                    "another process runs as node {} and is linked to node {}: this one waits",
                    node.0, peer.0
                ),
            )),
            Response::AskEpoch { token } => {
                self.ask(peer, token);
                None
            }
            _ => None,
        };

        // Before version 4, a peer rejects this node without considering who has a quorum.
        let may_exit = version >= V4 || self.standing.reign.is_none();
        Judgement { exit: response.exit(node, peer).filter(|_| may_exit), response, warning }
    }

    /// Compares a linked peer again. `false`: the link must be closed, and the next handshake
    /// decides who exits.
    pub(super) fn hear_pulse(&mut self, peer: NodeId, theirs: &Claim) -> bool {
        let own_id = self.ids.node;
        let own = self.private_claim(peer);
        let pair = Pair { own_id, own, peer_id: peer, peer: *theirs, storage: Storage::Intact };
        if pair.conflict().is_some() {
            return false;
        }

        // It may have met the others since its greeting.
        self.meet(peer, Some(theirs));

        // A joining node follows the peer only later, and may lose it before the next pulse.
        self.shown_clusters.extend(theirs.identity.map(|reported| (peer, reported.id)));

        if let Some(reported) = theirs.identity.filter(|_| own.has_peer) {
            self.agreement.hear((own_id, own.leadership), (peer, theirs.leadership), &reported);
            self.ids.set_cluster(self.agreement.id);
        }
        true
    }

    /// Takes note of a peer that has accepted this node, and is accepted. One that has met the
    /// other members vouches for them.
    pub(super) fn meet(&mut self, peer: NodeId, claim: Option<&Claim>) {
        self.met.insert(peer);
        if claim.is_some_and(|claim| claim.vouches_for(&self.claim(peer))) {
            self.met.extend(&self.standing.members);
        }
    }

    /// The initial members for which a new node still waits.
    pub(super) fn unmet(&self) -> Vec<NodeId> {
        if self.standing.is_founded || !self.founding.waits_for_all {
            return Vec::new();
        }
        let members = self.standing.members.iter().copied();
        members.filter(|id| *id != self.ids.node && !self.met.contains(id)).collect()
    }

    /// The verdict for an exit, if a restart could do harm.
    pub(super) fn verdict(&self, exit: &Error, names_peers: bool) -> Option<files::Verdict> {
        // A node with data and no cluster ID may have been rejected by another cluster.
        let has_membership = names_peers || !self.standing.members.is_empty();
        let is_lost =
            has_membership && (!self.standing.is_founded || self.agreement.id.random != 0);

        match *exit {
            Error::PeerRolledBack { peer, lost, .. } => {
                Some(files::Verdict::RolledBack { peer, lost })
            }
            Error::OtherFolder { peer, .. } if self.is_sole_founder() => {
                Some(files::Verdict::SecondCluster { peer })
            }
            Error::OtherFolder { peer, .. } if is_lost => Some(files::Verdict::LostDisk { peer }),
            _ => None,
        }
    }

    /// The backup that other initial members must have; 0: none.
    pub(super) const fn founding_origin(&self) -> u64 {
        match Origin::decode(self.agreement.id.origin) {
            Origin::Backup(stored) => stored,
            _ if self.founding.backup != 0 => self.founding.backup,
            _ => self.configured_origin,
        }
    }

    /// Whether this node has founded a cluster alone, and is still its only member. With a stated
    /// ID, the operator has confirmed that cluster.
    pub(super) fn is_sole_founder(&self) -> bool {
        self.ids.has_founded_alone
            && !self.has_stated_cluster
            && self.standing.is_founded
            && self.standing.members == [self.ids.node]
    }

    /// This node's view of the cluster, as it reports it to a peer.
    pub(super) fn claim(&self, peer: NodeId) -> Claim {
        let mut claim = Claim::new(&self.standing, self.has_begun, self.founding_origin(), peer);
        claim.exclusion = self.ids.exclusion(peer);
        claim.identity = Some(self.reported_cluster());
        claim
    }

    /// The part of a handshake that link version 5 adds.
    pub(super) fn lineage(&self, peer: NodeId, newest: u64) -> Lineage {
        Lineage {
            introduction: Introduction { newest, ..self.ids.own },
            cluster: self.reported_cluster(),
            epochs: self.ids.epochs.report(self.asked.get(&peer).copied().unwrap_or(0)),
            asks: self.ids.mark(peer).token,
            run: self.run,
        }
    }

    /// The [`claim`](Self::claim), with the knowledge that the peer does not get.
    fn private_claim(&self, peer: NodeId) -> Claim {
        let mut claim = self.claim(peer);
        claim.is_sole_founder = self.is_sole_founder();
        claim.backup = self.founding.backup;
        claim.lists_unknown_peer =
            self.founding.configured_members.contains(&peer) && !self.ids.knows(peer);
        claim
    }

    /// The identity of its cluster. The expected ID stands in for one that is not stored.
    fn reported_cluster(&self) -> Reported {
        let mut reported = self.ids.reported_cluster();
        if let Some(expected) = self.expected_cluster.filter(|_| reported.id.random == 0) {
            reported.id.random = expected.get();
        }
        reported
    }
}

/// The consequences of a conflict for this node. `mark` is the record that the peer has to have.
fn resolve(pair: &Pair, conflict: Conflict, mark: Mark) -> Judgement {
    let Pair { own_id: node, peer_id: peer, .. } = *pair;
    let is_witness = pair.storage == Storage::RolledBack && !conflict.is_foreign;
    let exit = match conflict.own_exit {
        Some(Response::OtherHistory) if is_witness => {
            Some(Error::PeerRolledBack { node, peer, lost: Token(mark.token) })
        }
        cause => cause.and_then(|cause| cause.exit(node, peer)),
    };

    // Only a peer that reports a cluster identity can decode `Foreign`.
    let response = match conflict.peer_exit {
        Some(cause) => cause,
        None if conflict.is_foreign && pair.peer.identity.is_some() => Response::Foreign,
        None => Response::Apart,
    };

    let is_split = conflict.is_foreign || pair.peer.expects_other_storage;
    let is_unresolved = exit.is_none() && response.exit(peer, node).is_none();
    let warning = (is_split && is_unresolved).then(|| foreign_warning(peer));
    Judgement { response, exit, warning }
}

pub(super) fn foreign_warning(peer: NodeId) -> Warning {
    let text = format!(
        "node {} belongs to another cluster of the same name: an address is wrong, or one of the two clusters was founded after a data directory was lost, or from another backup",
        peer.0
    );
    Warning::new("foreign-cluster", text)
}

#[cfg(test)]
mod tests;
