//! Storage IDs: detect a peer whose data directory was lost, replaced or rolled back.
//!
//! A node that returns without its records has forgotten votes and acknowledged writes, and its
//! peers must not count it as the node that they knew. So a data directory gets a random storage ID
//! (`life`) when it is created. A node introduces itself with that ID, its newest durable token and
//! its `epochs`, and each peer keeps them in the `file`.
//!
//! | a node comes with | then |
//! |---|---|
//! | a storage ID that the peer does not know | it is stored first, and the node dials again |
//! | the known ID, and the known token in the known epoch | accepted |
//! | the known ID, and a smaller token, or the token in another epoch | rejected: an old copy, or a disk that lost synced data |
//! | the known ID, and no epoch for the known token | the peer asks for it, and the node dials again |
//! | another ID | rejected: the data directory was lost or replaced |
//! | anything, but a forced recovery of this node has excluded it | rejected |
//! | anything, while another process of that node is linked | it waits: see `duplicates` |
//! | no introduction (links of version 1) | accepted |
//!
//! `conflicts` says which of the two nodes exits then.
//!
//! Each message has the newest durable token of its sender. The receiver remembers it at once, and stores it within a second,
//! or when it stops.
//!
//! A peer that was dialled introduces itself in its answer. It is compared with the mark that was known when the
//! greeting left: a later one may have arrived meanwhile, over another connection.

mod deletion;
mod file;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::{self, ErrorKind};
use std::num::NonZeroU64;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use transport::{Founding, NodeId, Rules, Standing, Token, Warning};

use super::clocks::{Clocks, wall_ms};
use super::cluster_id::{Agreement, ClusterId, Reported};
use super::conflicts::{Claim, Ends, Folder as Records, Stage, compare};
use super::duplicates::{Incumbents, Run, Verdict};
use super::epochs::{Epochs, Mark};
use super::hello::{Answer, Introduction, Lineage, Pulse, Seen, VERSION};
use crate::Error;
use crate::log::Folder;
use deletion::DeletionCheck;
use file::{Content, FILE};

/// Between two warnings about a duplicate node.
const WARNING_PAUSE: Duration = Duration::from_secs(60);
/// The token of a peer that was given up: no node has records after it.
const GIVEN_UP: u64 = u64::MAX;
/// The life of such a peer, once this node has taken clients without it.
const REPLACED: u64 = 1;
/// Between two writes of new tokens. A slow disk has twenty times as long as it needs for one.
const KEEP_PAUSE: Duration = Duration::from_secs(1);
/// More peers than any cluster has: links without TLS are not authenticated, and must not fill the disk.
const PEERS_MAX: usize = 4_096;

/// Rejected peers that the program has not fetched yet.
pub(crate) type Refusals = Arc<Mutex<Vec<Error>>>;
const REFUSALS_MAX: usize = 64;

/// What the handle of a node reads without its loop: whom it waits for before its process starts, and its cluster.
#[derive(Default)]
pub(crate) struct Meeting {
    pub(crate) is_over: AtomicBool,
    pub(crate) awaited: Mutex<Vec<NodeId>>,
    /// The durable random ID of the cluster; 0: none.
    pub(crate) cluster_id: AtomicU64,
}

/// The storage IDs of this node and its peers.
pub(crate) struct StorageIds {
    folder: Arc<dyn Folder>,
    node: NodeId,
    /// This node, with its newest durable token.
    own: Introduction,
    epochs: Epochs,
    /// The token whose epoch each peer has asked for.
    asked: BTreeMap<NodeId, u64>,
    rules: Rules,
    cluster: Agreement,
    /// The version with the random ID of the cluster.
    cluster_since: u64,
    /// The peers that this node dials. It answers others over the connections on which they are heard.
    dialled: BTreeSet<NodeId>,
    may_lose_disks: bool,
    peers: BTreeMap<NodeId, Peer>,
    /// Counts the changes of `peers`.
    version: u64,
    /// The newest version in the file.
    kept: u64,
    writing: Option<JoinHandle<io::Result<(u64, Duration)>>>,
    /// When to write new tokens down.
    keep_at: Instant,
    refusals: Refusals,
    /// The view of the process, as it was a moment ago.
    standing: Standing,
    founding: Founding,
    /// The random ID of this process.
    run: u64,
    incumbents: Incumbents,
    warning: Option<Warning>,
    warned: Option<Instant>,
    /// `None`: no node runs on the data directory.
    deletion: Option<DeletionCheck>,
    /// The peers that this node has met since its start or before.
    met: BTreeSet<NodeId>,
    meeting: Arc<Meeting>,
    clocks: Clocks,
    /// The version in which each peer hears answers.
    hearing: BTreeMap<NodeId, u32>,
    /// Why this node must end.
    ending: Option<Error>,
}

#[derive(Default)]
struct Peer {
    life: u64,
    mark: Mark,
    /// The version with this life.
    since: u64,
}

impl Peer {
    /// The entry of a peer that was given up, or of this node after its removal.
    fn given_up(life: u64) -> Self {
        Self { life, mark: Mark { token: GIVEN_UP, ..Mark::default() }, ..Self::default() }
    }

    const fn is_given_up(&self) -> bool {
        self.mark.token == GIVEN_UP
    }
}

impl StorageIds {
    /// Reads the file, or creates it. The process supports the cluster versions up to `known`.
    pub(crate) fn open(
        folder: Arc<dyn Folder>,
        node: NodeId,
        may_lose_disks: bool,
        known: u32,
    ) -> Result<Self, Error> {
        let content = file::read(&*folder)?;
        let is_new = content.is_none();
        let Content { own, peers, rules, cluster, epochs } =
            content.unwrap_or_else(|| Content { own: random(), ..Content::default() });
        check(rules, known)?;
        let peer = |(id, life, mark)| (id, Peer { life, mark, ..Peer::default() });
        let mut lives = Self {
            folder,
            node,
            own: Introduction { life: own, newest: 0 },
            epochs,
            asked: BTreeMap::new(),
            rules,
            cluster: Agreement::new(cluster),
            cluster_since: 0,
            dialled: BTreeSet::new(),
            may_lose_disks,
            met: peers.iter().map(|&(id, ..)| id).collect(),
            peers: peers.into_iter().map(peer).collect(),
            version: 0,
            kept: 0,
            writing: None,
            keep_at: Instant::now(),
            refusals: Refusals::default(),
            standing: Standing::default(),
            founding: Founding::default(),
            run: random(),
            incumbents: Incumbents::default(),
            warning: None,
            warned: None,
            deletion: None,
            meeting: Arc::default(),
            clocks: Clocks::default(),
            hearing: BTreeMap::new(),
            ending: None,
        };
        if is_new {
            lives.replace()?;
        }
        lives.publish_cluster_id();
        Ok(lives)
    }

    /// The random cluster ID in a data directory, which is neither locked nor changed.
    pub(crate) fn read_cluster_id(folder: &dyn Folder) -> Result<Option<NonZeroU64>, Error> {
        Ok(file::read(folder)?.and_then(|content| NonZeroU64::new(content.cluster.random)))
    }

    /// Makes a copied data directory part of another cluster. Its new storage ID makes nodes of earlier releases reject it too.
    pub(crate) fn fork(&mut self, id: NonZeroU64) -> Result<(), Error> {
        if self.cluster.id.random == id.get() {
            return Ok(());
        }
        self.cluster.id.random = id.get();
        self.own.life = random();
        // A removed node stays removed.
        self.peers.retain(|&peer, _| peer == self.node);
        self.replace()
    }

    fn publish_cluster_id(&self) {
        self.meeting.cluster_id.store(self.reported().id.random, Ordering::Relaxed);
    }

    /// The node starts with the records up to `newest`. On a full disk the last epoch continues: the node can still serve reads.
    pub(crate) fn begin_epoch(&mut self, newest: Token) -> Result<(), Error> {
        self.durable(newest);
        self.deletion = Some(DeletionCheck::new(Instant::now()));
        let before = self.epochs.clone();
        self.epochs.begin(random(), newest.0);
        match file::replace(&*self.folder, self.content()) {
            Err(error)
                if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) =>
            {
                self.epochs = before;
                Ok(())
            }
            written => written.map_err(Error::io(format!("write {FILE}"))),
        }
    }

    /// Permanently excludes all peers that this node has met, and these others. A node that was
    /// removed counts as a member again.
    pub(crate) fn give_up_peers(&mut self, others: &[NodeId]) -> Result<(), Error> {
        self.peers.remove(&self.node);
        let met: Vec<NodeId> = self.peers.keys().copied().collect();
        for &id in met.iter().chain(others) {
            if !self.is_given_up(id) {
                let mut peer = Peer::given_up(0);
                peer.mark.epoch = self.storage_id(id).unwrap_or(0);
                self.peers.insert(id, peer);
            }
        }
        self.replace()
    }

    /// A node that was removed stays away.
    pub(crate) fn check_removed(&self) -> Result<(), Error> {
        let Some(removed) = self.peers.get(&self.node) else {
            return Ok(());
        };
        let peer = NodeId(u32::try_from(removed.life).unwrap_or_default());
        Err(Error::Removed { node: self.node, peer })
    }

    /// Writes down that this node was removed.
    pub(crate) fn leave(&mut self, peer: NodeId) {
        self.settle();
        self.peers.insert(self.node, Peer::given_up(peer.0.into()));
        // If this fails, the next start hears it again.
        let _ = self.replace();
    }

    /// Writes down that this node takes clients, if it has given up others.
    pub(crate) fn go_on_alone(&mut self) -> Result<(), Error> {
        let lost = self.peers.values_mut();
        let mut is_new = false;
        for peer in lost.filter(|peer| peer.is_given_up() && peer.life != REPLACED) {
            (peer.life, is_new) = (REPLACED, true);
        }
        if is_new { self.replace() } else { Ok(()) }
    }

    pub(super) fn is_given_up(&self, peer: NodeId) -> bool {
        self.peers.get(&peer).is_some_and(Peer::is_given_up)
    }

    /// The peers that a rescue has given up, as long as this node has taken no client since.
    pub(super) fn lost(&self) -> impl Iterator<Item = NodeId> {
        let is_lost = |known: &Peer| known.is_given_up() && known.life != REPLACED;
        self.peers.iter().filter(move |(_, known)| is_lost(known)).map(|(&id, _)| id)
    }

    /// Renews the view of the process.
    pub(crate) fn stand(&mut self, standing: Standing, founding: Founding) {
        let before = self.cluster.id;
        self.cluster.update(self.node, &standing, &founding.initial_members, random);
        (self.standing, self.founding) = (standing, founding);
        self.store_cluster(before);
    }

    /// Stores the identity of the cluster if it differs from the one `before`.
    fn store_cluster(&mut self, before: ClusterId) {
        if self.cluster.id != before {
            self.version += 1;
            if self.cluster.id.random != before.random {
                self.cluster_since = self.version;
            }
            self.keep();
        }
    }

    /// Takes note of a peer's rejection, and returns what it means for this node.
    pub(super) fn rejected(&mut self, answer: Answer, peer: NodeId, version: u32) -> Answer {
        if answer == Answer::Duplicate {
            let (node, peer) = (self.node.0, peer.0);
            self.warn(format_args!(
                "another process runs as node {node} and is linked to node {peer}: this one waits"
            ));
        }
        // A cluster has an ID only after all its members were upgraded, so a peer of an earlier release is none of them.
        let is_foreign = version < VERSION && self.cluster.id.random != 0;
        // An earlier release says `OtherHistory` to a node of another cluster.
        let is_void =
            answer == Answer::OtherHistory || is_foreign && self.refusal(&answer, peer).is_some();
        if is_void { Answer::Foreign } else { answer }
    }

    /// Why this node must exit, if a peer's answer says so.
    pub(super) const fn refusal(&self, answer: &Answer, peer: NodeId) -> Option<Error> {
        answer.refusal(self.node, peer)
    }

    fn warn(&mut self, text: fmt::Arguments<'_>) {
        if self.warned.is_none_or(|warned| warned.elapsed() >= WARNING_PAUSE) {
            self.warned = Some(Instant::now());
            self.warning = Some(Warning::new("duplicate-node", text));
        }
    }

    pub(super) const fn take_warning(&mut self) -> Option<Warning> {
        self.warning.take()
    }

    /// A pulse of this process of a peer has arrived.
    pub(super) fn hear_run(&mut self, peer: NodeId, run: &Run) {
        self.incumbents.hear(peer, run, Instant::now());
    }

    /// Whether this node works with a majority, as far as its process says.
    pub(super) const fn has_majority(&self) -> bool {
        self.standing.reign.is_some()
    }

    /// The members that a new node has not met yet.
    pub(super) fn awaited(&self) -> Vec<NodeId> {
        let Standing { members, is_founded, .. } = &self.standing;
        let waits = self.founding.waits_for_all && !is_founded;
        let is_awaited = |id: &&NodeId| waits && **id != self.node && !self.met.contains(id);
        members.iter().filter(is_awaited).copied().collect()
    }

    pub(crate) const fn meeting(&self) -> &Arc<Meeting> {
        &self.meeting
    }

    /// This node's view of the cluster, as it reports it to a peer.
    pub(super) fn claim(&self, peer: NodeId) -> Claim {
        let known = self.peers.get(&peer).filter(|known| known.is_given_up());
        let has_begun = self.meeting.is_over.load(Ordering::Relaxed);
        let replaced = known.map(|known| known.life == REPLACED);
        let mut claim = Claim::new(&self.standing, has_begun, peer, replaced);
        claim.identity = Some(self.reported());
        claim.lists_unknown_peer =
            self.founding.configured_members.contains(&peer) && !self.peers.contains_key(&peer);
        claim
    }

    fn reported(&self) -> Reported {
        let (id, is_storing) = (self.cluster.id, self.cluster_since > self.kept);
        Reported {
            id: ClusterId { random: if is_storing { 0 } else { id.random }, ..id },
            is_storing,
        }
    }

    /// The part of the handshake with a peer that version 5 adds.
    pub(super) fn lineage(&self, peer: NodeId) -> Lineage {
        Lineage {
            introduction: self.own,
            cluster: self.reported(),
            epochs: self.epochs.report(self.asked.get(&peer).copied().unwrap_or(0)),
            asks: self.mark(peer).token,
            run: self.run,
        }
    }

    /// The peer wants to know the epoch of this token in the next handshake.
    pub(super) fn ask(&mut self, peer: NodeId, token: u64) {
        if self.asked.len() == PEERS_MAX {
            self.asked.pop_first();
        }
        self.asked.insert(peer, token);
    }

    /// A peer that says this has welcomed this node, or is welcome. One that has met the others vouches for them.
    pub(super) fn met(&mut self, peer: NodeId, claim: Option<&Claim>) {
        self.met.insert(peer);
        if claim.is_some_and(|claim| claim.vouches_for(&self.claim(peer))) {
            self.met.extend(&self.standing.members);
        }
    }

    pub(super) fn pulse(&self, peer: NodeId) -> Pulse {
        Pulse { newest: self.own.newest, claim: self.claim(peer), wall_ms: wall_ms() }
    }

    /// The peer had this record when it sent a message.
    pub(super) fn heard(&mut self, peer: NodeId, mark: Mark) {
        if let Some(known) = self.peers.get_mut(&peer)
            && known.mark.token < mark.token
        {
            known.mark = mark;
            self.version += 1;
        }
    }

    /// Compares a linked peer again. `false`: they contradict each other, and one hears it when the link is dialled again.
    pub(super) fn hear_pulse(&mut self, peer: NodeId, pulse: &Pulse) -> bool {
        self.clocks.hear(peer, pulse.wall_ms, (wall_ms(), Instant::now()));
        let own = self.claim(peer);
        let fits = compare((self.node, &own), (peer, &pulse.claim), Records::Fits).is_none();
        if fits {
            // It may have met the others since its greeting.
            self.met(peer, Some(&pulse.claim));
            if let Some(reported) = pulse.claim.identity.filter(|_| own.has_peer) {
                let before = self.cluster.id;
                self.cluster.hear((self.node, own.reign), (peer, pulse.claim.reign), &reported);
                self.store_cluster(before);
            }
        }
        fits
    }

    /// The version of the links in which a peer hears answers on a connection that it has dialled.
    pub(super) fn answers_in(&self, peer: NodeId) -> u32 {
        self.hearing.get(&peer).copied().unwrap_or(VERSION)
    }

    pub(super) fn hears_answers(&mut self, peer: NodeId, version: u32) {
        self.hearing.insert(peer, version);
    }

    /// Whether messages wait behind slow work, so that pulses say nothing about clocks.
    pub(crate) const fn set_backlog(&mut self, has_backlog: bool) {
        self.clocks.has_backlog = has_backlog;
    }

    /// How far the clock of a peer is ahead.
    pub(super) fn clock_ahead_ms(&self, peer: NodeId) -> Option<i64> {
        self.clocks.ahead_ms(peer)
    }

    /// Writes new tokens down and looks for the log, if it is time.
    pub(crate) fn tick(&mut self, now: Instant) {
        if self.deletion.as_mut().is_some_and(|check| check.poll(&self.folder, now)) {
            self.ending.get_or_insert(Error::Deleted);
        }
        if now >= self.keep_at {
            self.keep_at = now + KEEP_PAUSE;
            self.keep();
        }
    }

    /// Why this node must end.
    pub(crate) const fn ending(&mut self) -> Option<Error> {
        self.ending.take()
    }

    /// This node, as it introduces itself.
    pub(super) const fn own(&self) -> Introduction {
        self.own
    }

    /// Takes note of a durable record.
    pub(crate) const fn durable(&mut self, newest: Token) {
        self.own.newest = newest.0;
    }

    /// The cluster versions that this data directory requires.
    pub(crate) const fn rules(&self) -> Rules {
        self.rules
    }

    /// Persists higher versions. It blocks on the disk, once for each version.
    pub(crate) fn raise(&mut self, rules: Rules, known: u32) -> Result<(), Error> {
        let raised = self.rules.max(rules);
        if raised != self.rules {
            // A write that is under way would put the old file in its place.
            self.settle();
            self.rules = raised;
            self.replace()?;
        }
        check(self.rules, known)
    }

    pub(super) fn is_dialled(&self, peer: NodeId) -> bool {
        self.dialled.contains(&peer)
    }

    pub(super) fn dial(&mut self, peer: NodeId, is_dialled: bool) {
        match is_dialled {
            true => self.dialled.insert(peer),
            false => self.dialled.remove(&peer),
        };
    }

    /// The newest record that a peer is known to have had.
    pub(super) fn mark(&self, peer: NodeId) -> Mark {
        self.known(peer).map_or(Mark::default(), |known| known.mark)
    }

    /// The storage ID with which this node has met a peer, also one that it has given up since.
    fn storage_id(&self, peer: NodeId) -> Option<u64> {
        let known = self.peers.get(&peer)?;
        if known.is_given_up() {
            Some(known.mark.epoch).filter(|&id| id != 0)
        } else {
            Some(known.life)
        }
    }

    fn known(&self, peer: NodeId) -> Option<&Peer> {
        self.peers.get(&peer).filter(|known| !known.is_given_up())
    }

    pub(crate) const fn refusals(&self) -> &Refusals {
        &self.refusals
    }

    /// Whether this node may act on messages of `peer`.
    pub(super) fn meet(&mut self, peer: NodeId, seen: &Seen) -> Answer {
        self.meet_again(peer, seen, self.mark(peer))
    }

    /// As [`meet`](Self::meet), for a peer that answers a greeting. `mark` was known when the greeting left.
    pub(super) fn meet_again(&mut self, peer: NodeId, seen: &Seen, mark: Mark) -> Answer {
        if let Some(answer) = self.contradiction(peer, seen, mark) {
            self.report(answer.refusal(peer, self.node));
            return answer;
        }
        if let Some(introduction) = seen.introduction {
            if !self.peers.contains_key(&peer) && self.peers.len() == PEERS_MAX {
                return Answer::Later;
            }
            let has_lost = self.records(peer, seen, mark) != Some(Records::Fits);
            self.remember(peer, introduction.life, seen.mark(introduction.newest), has_lost);
            self.keep();
            let is_kept = |known: &Peer| known.since <= self.kept;
            if !self.peers.get(&peer).is_some_and(is_kept) {
                return Answer::Later;
            }
        }
        self.met(peer, seen.claim.as_ref());
        Answer::Welcome
    }

    /// The answer for a peer with which this node must not work. If this node has to exit, [`ending`](Self::ending) says so.
    pub(super) fn contradiction(
        &mut self,
        peer: NodeId,
        seen: &Seen,
        mark: Mark,
    ) -> Option<Answer> {
        let records =
            if self.may_lose_disks { Some(Records::Fits) } else { self.records(peer, seen, mark) };
        let Some(records) = records else {
            return Some(Answer::AskEpoch { token: mark.token });
        };
        let life = seen.introduction.map(|introduction| introduction.life);
        let knows_storage = life.is_some() && life == self.storage_id(peer);
        let mut own = self.claim(peer);
        own.knows_storage = knows_storage;
        let theirs = seen.claim.unwrap_or_default();
        let ends = compare((self.node, &own), (peer, &theirs), records);
        if !ends.as_ref().is_some_and(|ends| ends.is_foreign) {
            match self.incumbents.check(peer, &seen.run, Instant::now()) {
                Verdict::Sole => {}
                Verdict::Undecided => return Some(Answer::Later),
                Verdict::Duplicate => {
                    self.warn(format_args!(
                        "two processes run as node {}: the later one is rejected",
                        peer.0
                    ));
                    return Some(Answer::Duplicate);
                }
            }
        }
        let Ends { own: ending, peer: answer, is_foreign } = ends?;
        // A node of an earlier build does not say whether it works with a majority.
        let may_work = seen.claim.is_none() && own.stage == Stage::Member && !own.has_majority();
        if may_work && records == Records::Other {
            return Some(Answer::Later);
        }
        let ending = match ending {
            Some(Answer::OtherHistory) if records == Records::Older && !is_foreign => {
                Some(Error::PeerRolledBack { node: self.node, peer, lost: Token(mark.token) })
            }
            ending => ending.and_then(|answer| answer.refusal(self.node, peer)),
        };
        self.ending = self.ending.take().or(ending);
        let knows_foreign = is_foreign && theirs.identity.is_some();
        Some(answer.unwrap_or(if knows_foreign { Answer::Foreign } else { Answer::Apart }))
    }

    /// Whether a peer still has the record of `mark`. `None`: it has not reported the epoch of that record.
    fn records(&self, peer: NodeId, seen: &Seen, mark: Mark) -> Option<Records> {
        let Some((life, introduction)) = self.storage_id(peer).zip(seen.introduction) else {
            return Some(Records::Fits);
        };
        if life != introduction.life {
            return Some(Records::Other);
        }
        let is_older = mark.token > introduction.newest
            || seen.epochs.as_ref().map_or(Some(false), |epochs| epochs.contradicts(mark))?;
        Some(if is_older { Records::Older } else { Records::Fits })
    }

    /// Takes note of a peer that is welcome. With `has_lost`, it is welcome although it has lost records.
    fn remember(&mut self, peer: NodeId, life: u64, mut mark: Mark, has_lost: bool) {
        let next = self.version + 1;
        let known = self.peers.get(&peer).filter(|known| known.life == life);
        if let Some(known) = known.filter(|_| !has_lost)
            && (known.mark.token, known.mark.epoch) > (mark.token, mark.epoch)
        {
            mark = known.mark;
        }
        if known.is_none_or(|known| known.mark != mark) {
            self.version = next;
        }
        let since = known.map_or(next, |known| known.since);
        self.peers.insert(peer, Peer { life, mark, since });
    }

    fn report(&self, refusal: Option<Error>) {
        let refusals = self.refusals.lock();
        let mut refusals = refusals.unwrap_or_else(PoisonError::into_inner);
        if refusals.len() < REFUSALS_MAX {
            refusals.extend(refusal);
        }
    }

    /// Writes changes down on a thread of their own, because the loop waits for no disk. While one writes, later
    /// changes wait for the next call: a peer that is not welcome yet dials again. So does a full disk.
    fn keep(&mut self) {
        if self.writing.as_ref().is_some_and(|it| !it.is_finished()) {
            return;
        }
        self.settle();
        if self.kept == self.version {
            return;
        }
        let content = self.content();
        let (folder, version) = (Arc::clone(&self.folder), self.version);
        let writing = thread::Builder::new().name("identity".into());
        let writing = writing.spawn(move || {
            let begin = Instant::now();
            file::replace(&*folder, content).map(|()| (version, begin.elapsed()))
        });
        self.writing = writing.ok();
    }

    fn content(&self) -> Content {
        Content {
            own: self.own.life,
            peers: self.peers.iter().map(|(&id, it)| (id, it.life, it.mark)).collect(),
            rules: self.rules,
            cluster: self.cluster.id,
            epochs: self.epochs.clone(),
        }
    }

    fn settle(&mut self) {
        if let Some(Ok(Ok((version, took)))) = self.writing.take().map(JoinHandle::join) {
            self.kept = version;
            self.publish_cluster_id();
            self.keep_at = self.keep_at.max(Instant::now() + 20 * took);
        }
    }

    fn replace(&mut self) -> Result<(), Error> {
        file::replace(&*self.folder, self.content()).map_err(Error::io(format!("write {FILE}")))?;
        self.kept = self.version;
        self.publish_cluster_id();
        Ok(())
    }
}

impl Drop for StorageIds {
    /// The data directory may belong to another process afterwards.
    fn drop(&mut self) {
        self.settle();
        if self.kept != self.version {
            // If the disk fails now, the tokens of the last second are lost.
            let _ = self.replace();
        }
    }
}

/// Whether a process that supports the cluster versions up to `known` may continue.
fn check(rules: Rules, known: u32) -> Result<(), Error> {
    let needed = rules.stated.max(rules.begun);
    if needed > known { Err(Error::Rules { needed, known }) } else { Ok(()) }
}

fn random() -> u64 {
    // The hasher's keys are random.
    RandomState::new().build_hasher().finish()
}

#[cfg(test)]
mod tests;
