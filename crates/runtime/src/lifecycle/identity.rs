//! Identity checks: decide whether this node accepts a peer and, if not, which of the two exits.
//!
//! | the peer presents | result |
//! |---|---|
//! | its storage ID for the first time | the ID is persisted, and the peer dials again |
//! | the known ID, and the known token in the known epoch | accepted |
//! | the known ID, and a smaller token or a different epoch | conflict: an old copy, or a disk that lost synced data |
//! | the known ID, and no epoch for the known token | this node requests the epoch, and the peer dials again |
//! | a different ID | conflict: the data directory was lost or replaced |
//! | anything, after a forced recovery of this node excluded it | conflict |
//! | anything, while another process with its node ID is connected | the peer waits: see `duplicates` |
//! | no introduction (link version 1) | accepted |
//!
//! `conflicts` decides which node exits.
//!
//! # Invariants of cluster creation
//!
//! - **A peer counts as reached only after a link to it has opened in this run.** A persisted
//!   storage ID is not enough: the peer may have rejected this node, or either node may now have a
//!   different backup.
//! - **Nodes whose logs have different origins never connect.** Raft would treat their entries as
//!   equal. The origin is durable before the log's first record. A node that starts from a snapshot
//!   adopts the origin that the sender has reported ahead of that snapshot, if any.
//!
//! | a new node | links with |
//! |---|---|
//! | with a backup | new nodes with the same list and backup, and members of that origin. A member of unknown origin must be configured with that list and backup |
//! | without one | new nodes with the same list and no backup, and members. A restored member must have a quorum. The node adopts its leader's state and origin |
//! | that waits to be added | nodes that dial it, have added it, or have its configured cluster ID |
//!
//! A member that has never met a peer does not accept every new node with that peer's ID. If their
//! member lists differ, the new node needs evidence:
//!
//! | in place of | evidence |
//! |---|---|
//! | a voter, once the cluster has an ID | that ID, which it learns from a listed member that has met it and has a quorum |
//! | a voter, before then | the cluster's initial list, or a backup. It needs neither if the member's configuration lists it, or the member does not know its origin |
//! | a learner | a list that includes the member |
//!
//! # Delayed handshakes
//!
//! A handshake proves a rollback only if it was sent after this node learned of the missing record.
//! A reply to this node's greeting is compared with the peer's [`Mark`] (its newest known record)
//! as of that greeting. An incoming greeting can be arbitrarily old, so it raises only a
//! *suspicion*: the peer must dial again with a nonce, and is then compared with the mark as of the
//! suspicion. Before link version 6 there is no nonce, and any second greeting counts as
//! confirmation. A node that is suspected of a lost disk creates no cluster meanwhile.
//!
//! A rejection can be delayed too. If a node has written its first record during the handshake, and
//! the caller is not in the resulting cluster, the next handshake decides instead.
//!
//! # Restarts
//!
//! A restarted node checks its reachable peers for at most a second before it accepts messages.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::time::Duration;

use transport::environment::{BootstrapConfig, Choose, ClusterIdentity, Seeded};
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
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);

/// The identity of this node, and its knowledge of its peers.
#[derive(Clone, Debug)]
pub(super) struct Identity {
    pub(super) ids: StorageIds,
    pub(super) incumbents: Incumbents,
    /// The only cluster that this node accepts until it has stored a cluster ID.
    pub(super) expected_cluster: Option<NonZeroU64>,
    /// The voters of the newest membership, if the process reports its peers.
    pub(super) voters: Vec<NodeId>,
    has_configured_cluster: bool,
    /// The cluster identity that each peer reported in its last handshake or heartbeat.
    peer_clusters: BTreeMap<NodeId, ClusterId>,
    /// The origin of the last sender that had one, while this node had no log.
    sender_origin: u64,
    agreement: Agreement,
    may_lose_disks: bool,
    configured_origin: u64,
    random: Seeded,
    /// The random ID of this process.
    run: u64,
    /// The process's view of the cluster, as last observed.
    cluster_view: ClusterIdentity,
    bootstrap_config: BootstrapConfig,
    has_begun: bool,
    /// The peers that this node has reached since it started, directly or through another peer.
    reached: BTreeSet<NodeId>,
    /// The token whose epoch each peer has requested.
    epoch_requests: BTreeMap<NodeId, u64>,
    suspicions: BTreeMap<NodeId, Suspicion>,
    /// The last caller that expected another storage ID of this new node, with its deadline.
    loss_report: Option<(NodeId, Time)>,
}

/// The result of a check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Decision {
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

impl From<Response> for Decision {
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
            has_configured_cluster: settings.cluster_id.is_some(),
            peer_clusters: BTreeMap::new(),
            sender_origin: 0,
            agreement: Agreement::new(ids.cluster()),
            may_lose_disks: settings.may_lose_disks,
            configured_origin: settings.origin,
            run: random.choose(u64::MAX),
            random,
            cluster_view: ClusterIdentity::default(),
            bootstrap_config: BootstrapConfig::default(),
            has_begun: false,
            reached: BTreeSet::new(),
            epoch_requests: BTreeMap::new(),
            suspicions: BTreeMap::new(),
            loss_report: None,
            ids,
        })
    }

    /// Begins the epoch of this start, after the records up to `newest`.
    pub(super) fn begin_epoch(
        &mut self,
        newest: Token,
        files: &mut dyn Files,
    ) -> Result<(), Error> {
        let would_create_cluster =
            !self.cluster_view.is_founded && !self.cluster_view.members.is_empty();
        if would_create_cluster && self.expected_cluster.is_some() {
            return Err(Error::WouldFound { node: self.ids.node });
        }
        if would_create_cluster && newest == Token::NONE {
            self.ids.created_cluster_alone =
                self.cluster_view.members.len() == 1 && self.configured_origin == 0;
        }
        // An earlier run may have stopped after storing an origin, but before its first record.
        if would_create_cluster {
            self.set_origin(0);
        }

        self.ids.begin_epoch(self.random.choose(u64::MAX), newest, files)
    }

    pub(super) fn begin_process(&mut self, files: &mut dyn Files) -> Result<(), Error> {
        self.has_begun = true;
        if self.bootstrap_config.backup != 0 {
            self.set_origin(self.bootstrap_config.backup);
            self.ids.store_changes(files)?;
        }
        self.ids.serve_clients(files)
    }

    /// Records that a peer has sent a frame, which may begin this node's log.
    pub(super) fn record_sender(&mut self, peer: NodeId) {
        if !self.has_log()
            && let Some(cluster) = self.peer_clusters.get(&peer).filter(|it| it.origin != 0)
        {
            self.sender_origin = cluster.origin;
        }
    }

    /// Applies the first view with a log. Without a leader, any voter may have sent its snapshot.
    pub(super) fn begin_log(
        &mut self,
        cluster_view: ClusterIdentity,
        bootstrap_config: BootstrapConfig,
    ) {
        self.observe(cluster_view, bootstrap_config);
        if self.agreement.id.origin == 0 {
            self.set_origin(self.sender_origin);
        }
    }

    fn set_origin(&mut self, origin: u64) {
        self.agreement.id.origin = origin;
        self.ids.set_cluster(self.agreement.id);
    }

    pub(super) fn observe(
        &mut self,
        cluster_view: ClusterIdentity,
        bootstrap_config: BootstrapConfig,
    ) {
        // A follower adopts a known ID immediately. Otherwise a leader could generate a second ID,
        // and a joining node could connect to another cluster while it has none.
        if let Some((_, leader)) = cluster_view.reign {
            let reported = self.peer_clusters.get(&leader).copied().unwrap_or_default();
            if self.agreement.id.random == 0 {
                self.expected_cluster = self.expected_cluster.or(NonZeroU64::new(reported.random));
                self.agreement.id.random = self.expected_cluster.map_or(0, NonZeroU64::get);
            }
            if self.agreement.id.origin == 0 {
                self.agreement.id.origin = reported.origin;
            }
        }

        let generate_id = || self.random.choose(u64::MAX);
        self.agreement.update(
            self.ids.node,
            &cluster_view,
            &bootstrap_config.initial_members,
            generate_id,
        );
        self.ids.set_cluster(self.agreement.id);
        self.cluster_view = cluster_view;
        self.bootstrap_config = bootstrap_config;
    }

    /// Records that the peer requests the epoch of `token` in the next handshake.
    pub(super) fn record_epoch_request(&mut self, peer: NodeId, token: u64) {
        if self.epoch_requests.len() == PEERS_MAX {
            self.epoch_requests.pop_first();
        }
        self.epoch_requests.insert(peer, token);
    }

    /// Checks a peer that has dialled this node.
    pub(super) fn check_greeting(
        &mut self,
        peer: NodeId,
        credentials: &Credentials,
        now: Time,
    ) -> Decision {
        self.record_epoch_request(peer, credentials.requested_token);

        self.suspicions.retain(|_, suspicion| now < suspicion.until);
        let confirms =
            |it: &Suspicion| credentials.proof.is_none_or(|proof| proof.nonce == it.nonce);
        if let Some(suspicion) = self.suspicions.remove(&peer).filter(confirms) {
            return self.check_peer(peer, credentials, suspicion.mark, now);
        }

        let mark = self.ids.mark(peer);
        let decision = self.check_peer(peer, credentials, mark, now);

        // Messages from an earlier release cannot overtake its greeting. So if such a peer is still
        // waiting on this connection, it has been rolled back.
        let may_be_overtaken =
            credentials.proof.is_some() && decision.response == Response::RolledBack;
        let needs_confirmation = decision.exit.is_some() || may_be_overtaken;

        // A caller that is welcomed confirms the loss with its rejection.
        let may_confirm = needs_confirmation || decision.response == Response::Welcome;
        let is_lost_disk = self.expects_other_storage(credentials) && self.claim(peer).is_new();
        if may_confirm && is_lost_disk && !self.may_lose_disks {
            self.loss_report = Some((peer, now + CONFIRM_TIMEOUT));
        }
        if !needs_confirmation {
            return decision;
        }

        let nonce = self.random.choose(u64::MAX).max(1);
        if self.suspicions.len() < PEERS_MAX {
            self.suspicions.insert(peer, Suspicion { nonce, mark, until: now + CONFIRM_TIMEOUT });
        }
        match credentials.proof {
            Some(_) => Response::Confirm { nonce }.into(),
            None => Response::Later.into(),
        }
    }

    /// The peer that may still confirm that this node has lost its disk, with its deadline.
    pub(super) fn unconfirmed_loss(&self, now: Time) -> Option<(NodeId, Time)> {
        self.loss_report.filter(|(_, until)| now < *until)
    }

    /// Checks a peer whose credentials are newer than `mark`, and remembers it if it passes.
    pub(super) fn check_peer(
        &mut self,
        peer: NodeId,
        credentials: &Credentials,
        mark: Mark,
        now: Time,
    ) -> Decision {
        if let Some(rejection) = self.find_rejection(peer, credentials, mark, now) {
            return rejection;
        }

        // The caller may belong to another cluster, and be about to reject this node. If not, its
        // storage ID is stored when this node dials it.
        let may_reject = self.expects_other_storage(credentials)
            || self.is_called_with_other_list(peer, credentials);
        if may_reject && !self.may_lose_disks {
            return Response::Welcome.into();
        }

        if let Some(introduction) = credentials.introduction {
            let storage = self.ids.compare(peer, credentials, mark).unwrap_or(Storage::RolledBack);
            let is_durable = self.ids.remember(peer, introduction.storage_id, storage);
            self.ids.advance(peer, credentials.mark(introduction.newest));
            if !is_durable {
                return Response::Later.into();
            }
        }

        if let Some(reported) = credentials.claim.and_then(|claim| claim.identity) {
            self.peer_clusters.insert(peer, reported.id);
        }
        Response::Welcome.into()
    }

    /// The decision about a peer that does not pass the checks. Its credentials are newer than
    /// `mark`.
    pub(super) fn find_rejection(
        &mut self,
        peer: NodeId,
        credentials: &Credentials,
        mark: Mark,
        now: Time,
    ) -> Option<Decision> {
        let storage = match self.ids.compare(peer, credentials, mark) {
            _ if self.may_lose_disks => Storage::Intact,
            Some(storage) => storage,
            None => return Some(Response::AskEpoch { token: mark.token }.into()),
        };

        let reported_id = credentials.introduction.map(|introduction| introduction.storage_id);
        let knows_storage = reported_id.is_some() && reported_id == self.ids.storage_id(peer);
        let own = Claim { knows_storage, ..self.private_claim(peer) };
        let may_be_empty = self.may_lose_disks && !self.has_log();
        let expects_other_storage = self.expects_other_storage(credentials) && !may_be_empty;
        let theirs = Claim { expects_other_storage, ..credentials.claim.unwrap_or_default() };
        let pair = Pair { own_id: self.ids.node, own, peer_id: peer, peer: theirs, storage };

        // A joiner's list can point to another cluster. Each node would store the other's storage
        // ID, and later reject its real peer with that node ID. Only the dialling node sends a
        // proof.
        let (caller, called) =
            if credentials.proof.is_some() { (theirs, own) } else { (own, theirs) };
        let is_unproven = caller.is_unknown_joiner(&called) || self.is_implausible_new_node(&pair);
        let conflict = pair.conflict().or(is_unproven.then(Conflict::default));

        // A duplicate process must not be reported as a lost disk or a rollback. A node of another
        // cluster is not a duplicate.
        if !conflict.as_ref().is_some_and(|conflict| conflict.is_foreign) {
            match self.incumbents.check(peer, credentials.run, now) {
                Verdict::Sole => {}
                Verdict::Undecided => return Some(Response::Later.into()),
                Verdict::Duplicate => {
                    let text =
                        format!("two processes run as node {}: the later one is rejected", peer.0);
                    let warning = Some(Warning::new("duplicate-node", text));
                    return Some(Decision { warning, ..Response::Duplicate.into() });
                }
            }
        }

        // Before link version 4, a peer does not report whether it has a quorum.
        let may_outrank =
            credentials.claim.is_none() && own.stage == Stage::Member && !own.has_quorum();
        if may_outrank && storage == Storage::Replaced {
            return Some(Response::Later.into());
        }

        // This node cannot know whether it is an old copy from before the caller was added. A
        // welcome sends its credentials, with which the caller checks that, and then decides.
        if credentials.proof.is_some() && pair.is_peer_missing() {
            return Some(Response::Welcome.into());
        }
        Some(resolve(&pair, conflict?, mark))
    }

    pub(super) const fn has_log(&self) -> bool {
        self.cluster_view.is_founded
    }

    /// Whether this node is in a cluster to which the caller does not belong. A sole creator cannot
    /// tell, because it may have founded that cluster after losing its disk.
    pub(super) fn is_outsider(&self, peer: NodeId, credentials: &Credentials) -> bool {
        let own = self.claim(peer);
        let storage_ids = credentials.introduction.zip(self.ids.storage_id(peer));
        let has_other_storage =
            storage_ids.is_some_and(|(caller, known)| caller.storage_id != known);
        let shares_id = credentials.claim.is_some_and(|claim| own.shares_id(&claim));
        let is_member = shares_id || own.has_peer && !has_other_storage;
        self.has_log() && !self.is_sole_creator() && !is_member
    }

    /// Whether this node has a log, and has stored the cluster ID that the peer reports.
    pub(super) fn is_member_with(&self, credentials: &Credentials) -> bool {
        let own = self.ids.cluster().random;
        let theirs = credentials.claim.and_then(|claim| claim.identity).map(|it| it.id.random);
        self.cluster_view.is_founded && own != 0 && theirs == Some(own)
    }

    /// Whether the peer is new and unknown, has a different list, and cannot be the member whose ID
    /// it has.
    fn is_implausible_new_node(&self, pair: &Pair) -> bool {
        let Pair { own, peer_id, peer, .. } = pair;
        let is_implausible = if self.voters.contains(peer_id) {
            // Once a cluster has an ID, an empty voter learns it from a member that knows it.
            self.ids.cluster().random != 0 || !self.may_be_initial(*peer_id, peer.list)
        } else {
            // A learner may be empty. If it has a list at all, that names the cluster it joins.
            !self.voters.is_empty() && !peer.has_peer
        };
        let is_unknown = !own.knows_storage && !own.shares_id(peer) && own.list != peer.list;
        is_implausible && peer.is_new() && is_unknown && !self.may_lose_disks
    }

    /// Whether a new peer with this list checksum may be an initial member of this node's cluster.
    fn may_be_initial(&self, peer: NodeId, list: u64) -> bool {
        let origin = self.agreement.id.origin;
        // A peer with a backup compares the origins itself.
        let has_backup = matches!(Origin::decode(list), Origin::Backup(_));
        let fits = !differ(origin, list) || origin == list ^ self.configured_origin;
        has_backup || fits || self.bootstrap_config.configured_members.contains(&peer)
    }

    /// Whether this node is new, and a first-time caller has a different member list.
    fn is_called_with_other_list(&self, peer: NodeId, credentials: &Credentials) -> bool {
        let own = self.claim(peer);
        let is_first_call = credentials.proof.is_some_and(|proof| proof.known_storage_id == 0);
        is_first_call
            && own.is_new()
            && credentials.claim.is_some_and(|claim| claim.list != own.list)
    }

    /// Whether the caller has recorded a different storage ID for this node.
    fn expects_other_storage(&self, credentials: &Credentials) -> bool {
        differ(credentials.proof.map_or(0, |proof| proof.known_storage_id), self.ids.own.storage_id)
    }

    /// Handles a peer's rejection of this node, on a link of the given version.
    pub(super) fn handle_rejection(
        &mut self,
        peer: NodeId,
        response: Response,
        version: u32,
    ) -> Decision {
        let node = self.ids.node;
        let exit = response.exit(node, peer);

        // A cluster gets an ID only after all members are upgraded, so a peer running an earlier
        // release is not a member. Such a release also sends `OtherHistory` to foreign nodes.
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
                self.record_epoch_request(peer, token);
                None
            }
            _ => None,
        };

        // Before version 4, a peer rejects this node regardless of which side has a quorum. An
        // earlier release also reports a removal to a separate quorum.
        let respects_quorum = version >= V4 && response != Response::Removed;
        let may_exit = respects_quorum || self.cluster_view.reign.is_none();
        Decision { exit: response.exit(node, peer).filter(|_| may_exit), response, warning }
    }

    /// Rechecks a connected peer. Returns `false` if the link must be closed. The next handshake
    /// then decides which node exits.
    pub(super) fn handle_heartbeat(&mut self, peer: NodeId, theirs: &Claim) -> bool {
        let own_id = self.ids.node;
        let own = self.private_claim(peer);
        let pair = Pair { own_id, own, peer_id: peer, peer: *theirs, storage: Storage::Intact };
        if pair.conflict().is_some() {
            return false;
        }

        // The peer may have reached the other members since its greeting.
        self.mark_reached(peer, Some(theirs));

        // A joining node becomes the peer's follower later, and may lose contact before the next
        // heartbeat.
        self.peer_clusters.extend(theirs.identity.map(|reported| (peer, reported.id)));
        self.record_sender(peer);

        if let Some(reported) = theirs.identity.filter(|_| own.has_peer) {
            // A leader that has never met this empty node accepts it only with the cluster ID.
            if own.is_new() && theirs.has_quorum() && self.expected_cluster.is_none() {
                self.expected_cluster = NonZeroU64::new(reported.id.random);
            }
            self.agreement.handle_report(
                (own_id, own.leadership),
                (peer, theirs.leadership),
                &reported,
            );
            self.ids.set_cluster(self.agreement.id);
        }
        true
    }

    /// Records a successful handshake. If the peer has reached the other members, they count as
    /// reached too.
    pub(super) fn mark_reached(&mut self, peer: NodeId, claim: Option<&Claim>) {
        self.reached.insert(peer);
        if claim.is_some_and(|claim| claim.vouches_for(&self.claim(peer))) {
            self.reached.extend(&self.cluster_view.members);
        }
    }

    /// The initial members for which a new node still waits.
    pub(super) fn unreached(&self) -> Vec<NodeId> {
        if self.cluster_view.is_founded || !self.bootstrap_config.waits_for_all {
            return Vec::new();
        }
        let members = self.cluster_view.members.iter().copied();
        members.filter(|id| *id != self.ids.node && !self.reached.contains(id)).collect()
    }

    /// The content of the `verdict` file, which blocks a restart. `None` if a restart is harmless.
    pub(super) fn verdict(&self, exit: &Error, reports_peers: bool) -> Option<files::Verdict> {
        // A node with data and no cluster ID may have been rejected by another cluster.
        let has_membership = reports_peers || !self.cluster_view.members.is_empty();
        let is_lost =
            has_membership && (!self.cluster_view.is_founded || self.agreement.id.random != 0);

        match *exit {
            Error::PeerRolledBack { peer, lost, .. } => {
                Some(files::Verdict::RolledBack { peer, lost })
            }
            Error::OtherFolder { peer, .. } if self.is_sole_creator() => {
                Some(files::Verdict::SecondCluster { peer })
            }
            Error::OtherFolder { peer, .. } if is_lost => Some(files::Verdict::LostDisk { peer }),
            Error::OldFolder { peer, .. } if is_lost => Some(files::Verdict::OldCopy { peer }),
            Error::GivenUp { peer, .. } if is_lost => Some(files::Verdict::Excluded { peer }),
            // After a restart it would serve alone, and expel the peers whenever they lack a leader.
            Error::OtherSurvivor { peer, .. } => Some(files::Verdict::OtherSurvivor { peer }),
            _ => None,
        }
    }

    /// The backup that other initial members must have, or 0 for none.
    pub(super) const fn required_backup(&self) -> u64 {
        match Origin::decode(self.agreement.id.origin) {
            Origin::Backup(stored) => stored,
            _ if self.bootstrap_config.backup != 0 => self.bootstrap_config.backup,
            _ => self.configured_origin,
        }
    }

    /// Whether this node created a single-node cluster, and is still its only member. It is `false`
    /// with a configured cluster ID, by which the operator has confirmed that cluster.
    pub(super) fn is_sole_creator(&self) -> bool {
        self.ids.created_cluster_alone
            && !self.has_configured_cluster
            && self.cluster_view.is_founded
            && self.cluster_view.members == [self.ids.node]
    }

    /// This node's view of the cluster, as it reports it to a peer.
    pub(super) fn claim(&self, peer: NodeId) -> Claim {
        let mut claim =
            Claim::new(&self.cluster_view, self.has_begun, self.required_backup(), peer);
        claim.exclusion = self.ids.exclusion(peer);
        claim.identity = Some(self.reported_cluster());
        claim
    }

    /// The part of a handshake that link version 5 adds.
    pub(super) fn lineage(&self, peer: NodeId, newest: u64) -> Lineage {
        Lineage {
            introduction: Introduction { newest, ..self.ids.own },
            cluster: self.reported_cluster(),
            epochs: self.ids.epochs.report(self.epoch_requests.get(&peer).copied().unwrap_or(0)),
            requested_token: self.ids.mark(peer).token,
            run: self.run,
        }
    }

    /// The [`claim`](Self::claim), including the fields that are not transmitted.
    fn private_claim(&self, peer: NodeId) -> Claim {
        let mut claim = self.claim(peer);
        claim.is_sole_creator = self.is_sole_creator();
        claim.backup = self.bootstrap_config.backup;
        claim.lists_unknown_peer =
            self.bootstrap_config.configured_members.contains(&peer) && !self.ids.knows(peer);
        claim
    }

    /// The cluster identity to report. The expected ID is used if none is stored.
    fn reported_cluster(&self) -> Reported {
        let mut reported = self.ids.reported_cluster();
        if let Some(expected) = self.expected_cluster.filter(|_| reported.id.random == 0) {
            reported.id.random = expected.get();
        }
        reported
    }
}

/// The consequences of a conflict for this node. `mark` is the record that the peer must have.
fn resolve(pair: &Pair, conflict: Conflict, mark: Mark) -> Decision {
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
    Decision { response, exit, warning }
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
