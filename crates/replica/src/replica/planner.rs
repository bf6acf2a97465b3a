//! The membership planner: turns a [`ClusterChange`] into a Raft request.
//!
//! Raft accepts any change, even one after which nothing can commit. So a change of voters first
//! waits for a *probe*, which records the time and the commit index. A voter is *live* once it has
//! responded after that time, and stores the log up to that index. Unlike the clock probes of
//! `wall_clock`, this probe sends no message.
//!
//! | change | begins when | rejection if the probe times out |
//! |---|---|---|
//! | a learner is added or removed; nothing changes | at once | |
//! | a voter is removed or replaced | a majority of the remaining voters is live | `NoLiveMajority` |
//! | a learner is promoted | it is live, and so is a majority of the new voters | `NotCaughtUp`, `NoLiveMajority` |
//! | a [`Plan::Change`] changes the voters or their quorums | the live ones form both quorums | `Refusal::NoLiveQuorum` |
//! | the leadership is transferred to a named voter | it has responded recently, and reports no backlog | `CannotLead`, `NotCaughtUp` |
//! | the leadership is transferred without a target | at once, to [`Replica::successor`] | |
//! | the version is raised | all members are live, and support it | `HeldBack` |
//!
//! # Invariants
//!
//! - A rejected change has appended nothing.
//! - Only `AddLearner` and `Join` add a member, and only as a learner.
//! - A replaced voter leaves in the configuration that adds its successor.
//! - A `ClusterChange` that keeps the voters keeps their quorum system. Any other leads to majority
//!   quorums, which the probe assumes.
//! - A `Join` is decided only when the machine has applied every committed removal.
//!
//! # Timeout
//!
//! A probe times out after a second, or after an election timeout if that is longer.
//!
//! # State
//!
//! Owns [`Planner`]. It also retires IDs in the `machine`, and passes a request for a version to
//! the `agreement`.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use raft_core::status::{Peer, PeerState};
use raft_core::{Index, Members, Raft, Term};
use transport::{Context, NodeId, Process, Time};

use super::{Replica, Timer};
use crate::{ChangeReply, ClusterChange, Machine, Plan, Rejection, successor};

/// How long a member may take to respond before it counts as down. The election timeout is used if
/// it is longer.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// How many removed nodes are remembered: those with the greatest IDs.
const REMOVED_MAX: usize = 1_024;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Planner {
    /// The running probes, by request ticket.
    probes: BTreeMap<u64, Probe>,
    /// The members of the last configuration that was applied.
    committed: Vec<NodeId>,
    /// The nodes removed since startup. Needed if the state machine or the cluster version does not
    /// persist removed IDs.
    removed: BTreeSet<NodeId>,
}

/// The moment from which members must show that they are live.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Probe {
    /// The probe is valid only in this term.
    term: Term,
    /// The commit index at that moment.
    commit: Index,
    timer: Timer,
}

/// The leader's decision on a change that it does not reject at once.
enum Decision {
    /// Raft changes to this membership.
    Change(Members),
    /// Raft transfers the leadership to this voter, or chooses one.
    Transfer(Option<NodeId>),
    /// The change has already taken effect.
    Done,
    /// The request waits, and is rejected for this reason when its probe ends.
    Probing(Rejection),
    /// The request waits until an entry is applied.
    Applying,
}

/// The voters and learners that the newest configuration leads to.
struct Roles {
    voters: BTreeSet<NodeId>,
    learners: BTreeSet<NodeId>,
}

/// The greatest ID of this node, the current members and the initial members. A new ID must exceed
/// it, and those that the machine has allocated.
///
/// ```
/// use raft_core::{Config, Raft};
/// use transport::{NodeId, Recover};
/// let raft = Raft::<u64>::recover(&Config::new(NodeId(1), [1, 7].map(NodeId))?, vec![])?;
/// assert_eq!(replica::greatest_id(&raft), NodeId(7));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[must_use]
pub fn greatest_id<T>(raft: &Raft<T>) -> NodeId {
    // Initial members count even after their removal: peers associate their IDs with other data
    // directories.
    let members = raft.members().map_or(Vec::new(), Members::ids);
    let known = members.iter().chain(raft.config().voters());
    known.fold(raft.config().id(), |greatest, id| greatest.max(*id))
}

impl Planner {
    /// Records a committed configuration.
    pub(super) fn note_members(&mut self, members: &Members) {
        // Every former member that is not in this configuration counts as removed.
        let ids = members.ids();
        self.removed.extend(&self.committed);
        self.removed.retain(|id| !ids.contains(id));
        while self.removed.len() > REMOVED_MAX {
            self.removed.pop_first();
        }
        self.committed = ids;
    }
}

impl Roles {
    fn contains(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.learners.contains(&node)
    }

    fn add_learner(&mut self, node: NodeId) {
        if !self.voters.contains(&node) {
            self.learners.insert(node);
        }
    }

    fn remove(&mut self, node: NodeId) -> Result<(), Rejection> {
        self.voters.remove(&node);
        self.learners.remove(&node);
        if self.voters.is_empty() { Err(Rejection::LastVoter(node)) } else { Ok(()) }
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Whether this node has applied the removal of `node`. A restart forgets the removals that
    /// the newest snapshot covers, unless the machine has [retired](Machine::retire) their IDs.
    #[must_use]
    pub fn was_removed(&self, node: NodeId) -> bool {
        // `AddLearner` can bring a retired ID back.
        let is_retired =
            self.machine.is_retired(node) && !self.ids_at(self.applier.reached()).contains(&node);
        is_retired || self.planner.removed.contains(&node)
    }

    /// Retires the members that the entry at `index` removes. `Event::Members` is unsuitable,
    /// because it follows a whole page of entries, and page boundaries differ between nodes.
    #[cold]
    pub(super) fn retire_removed(&mut self, index: Index) {
        // Before the first entry, each node has the members of its own configuration.
        if index <= Index(1) {
            return;
        }

        let remaining = self.ids_at(index);
        for node in self.ids_at(Index(index.0 - 1)) {
            if !remaining.contains(&node) {
                self.machine.retire(index, node);
                self.planner.removed.insert(node);
            }
        }
    }

    fn ids_at(&self, index: Index) -> Vec<NodeId> {
        self.raft.members_at(index).map_or(Vec::new(), Members::ids)
    }

    /// Whether the latest membership is committed, but the machine has not applied it. Raft
    /// itself rejects a change while the latest one is uncommitted (`ChangeUnderWay`).
    fn has_unapplied_members(&self) -> bool {
        let unapplied = self.applier.reached().next()..=self.raft.commit_index();
        unapplied.contains(&self.raft.members_since())
    }

    /// The best leadership transfer target: the non-diverged voter with the longest log, if possible
    /// one that has applied it. Ties go to the voter that responded most recently. Valid only on the
    /// leader.
    #[must_use]
    pub fn successor(&self) -> Option<NodeId> {
        self.successor_by(|_| Some(()))
    }

    /// The voter with the greatest rank that has not diverged: see [`successor::choose`].
    pub(crate) fn successor_by<K: Ord>(&self, rank: impl Fn(&Peer) -> Option<K>) -> Option<NodeId> {
        successor::choose(&self.raft, |node| self.machine.has_diverged(node), rank)
    }

    /// Plans a change at the leader. Returns `None` if the request must be planned again soon.
    #[cold]
    pub(crate) fn plan_change<P: Process>(
        &mut self,
        ticket: u64,
        change: ClusterChange,
        reply: ChangeReply<M>,
        cx: &Context<'_, P>,
    ) -> Option<Plan<M>> {
        let (probe, is_over) = self.take_probe(ticket, cx);
        Some(match self.decide(change, &probe, cx.now()) {
            Ok(Decision::Change(members)) => Plan::Change(Box::new(members), reply(Ok(()))),
            Ok(Decision::Transfer(to)) => Plan::Transfer(to, reply(Ok(()))),
            Ok(Decision::Done) => Plan::Answer(reply(Ok(()))),
            Ok(Decision::Probing(rejection)) if is_over => Plan::Answer(reply(Err(rejection))),
            Ok(Decision::Probing(_) | Decision::Applying) => {
                self.planner.probes.insert(ticket, probe);
                return None;
            }
            Err(rejection) => Plan::Answer(reply(Err(rejection))),
        })
    }

    /// Whether the voters of a [`Plan::Change`] could commit and elect a leader. Returns `None` if
    /// the request must be planned again soon.
    #[cold]
    pub(crate) fn has_live_quorum<P: Process>(
        &mut self,
        ticket: u64,
        members: &Members,
        cx: &Context<'_, P>,
    ) -> Option<bool> {
        let (probe, is_over) = self.take_probe(ticket, cx);
        let missing = self.not_live(&probe);
        let is_live = |node: &NodeId| !missing.contains(node);

        let voters = members.voters();
        let keeps_voters = self.raft.members().is_some_and(|current| current.voters() == voters);
        if keeps_voters || voters.is_read_quorum(is_live) && voters.is_write_quorum(is_live) {
            return Some(true);
        }
        if is_over {
            return Some(false);
        }
        self.planner.probes.insert(ticket, probe);
        None
    }

    /// Removes this request's probe, or begins one, and tells whether it has timed out. Those of
    /// completed requests are dropped.
    fn take_probe<P: Process>(&mut self, ticket: u64, cx: &Context<'_, P>) -> (Probe, bool) {
        let term = self.raft.term();
        let probes = &mut self.planner.probes;
        probes.retain(|ticket, probe| probe.term == term && self.open.contains(*ticket));
        let running = probes.remove(&ticket);
        let commit = self.raft.commit_index();
        let probe = running.unwrap_or_else(|| Probe { term, commit, timer: self.start_timer(cx) });
        (probe, self.has_expired(probe.timer, self.silence_max(), cx))
    }

    fn decide(
        &mut self,
        change: ClusterChange,
        probe: &Probe,
        now: Time,
    ) -> Result<Decision, Rejection> {
        let current = self.raft.members().ok_or(Rejection::NotMember(self.raft.config().id()))?;
        let mut roles = Roles {
            voters: current.voters().members().copied().collect(),
            learners: current.learners().iter().copied().collect(),
        };

        match change {
            ClusterChange::AddLearner(node) => roles.add_learner(node),
            ClusterChange::Join { node, .. } if !roles.contains(node) && self.was_removed(node) => {
                return Err(Rejection::Removed(node));
            }
            // The unapplied entry may remove this very node, which `was_removed` cannot know yet.
            ClusterChange::Join { .. } if self.has_unapplied_members() => {
                return Ok(Decision::Applying);
            }
            ClusterChange::Join { node, replaces } => {
                replaces.map_or(Ok(()), |old| roles.remove(old))?;
                roles.add_learner(node);
            }
            ClusterChange::Promote(node) if !roles.contains(node) => {
                return Err(Rejection::NotMember(node));
            }
            ClusterChange::Promote(node) => {
                if roles.learners.remove(&node) && self.not_live(probe).contains(&node) {
                    return Ok(Decision::Probing(Rejection::NotCaughtUp(node)));
                }
                roles.voters.insert(node);
            }
            ClusterChange::Remove(node) => roles.remove(node)?,
            ClusterChange::Transfer(to) => return self.decide_transfer(to, &roles, now),
            ClusterChange::RaiseVersion(version) => return Ok(self.decide_raise(version, probe)),
        }

        // Without a live majority of the new voters, nothing could commit, not even a change back.
        let changes_voters = !current.voters().members().eq(&roles.voters);
        let mut missing = self.not_live(probe);
        missing.retain(|node| roles.voters.contains(node));
        if changes_voters && 2 * missing.len() >= roles.voters.len() {
            return Ok(Decision::Probing(Rejection::NoLiveMajority(missing)));
        }

        // Even an unchanged membership goes through Raft: it may be uncommitted, or this leader
        // may have been deposed.
        let members = if changes_voters {
            Members::majority(roles.voters)
        } else {
            Members::new(current.voters().clone())
        };
        let members = members.and_then(|members| members.with_learners(roles.learners));
        members.map(Decision::Change).map_err(Rejection::Members)
    }

    fn decide_transfer(
        &self,
        to: Option<NodeId>,
        roles: &Roles,
        now: Time,
    ) -> Result<Decision, Rejection> {
        let Some(node) = to else {
            // Without a target, Raft would choose any voter, even one that has diverged.
            let id = self.raft.config().id();
            let mut voters = roles.voters.iter().copied();
            let diverged = voters.find(|&node| node != id && self.machine.has_diverged(node));
            return match (self.successor(), diverged) {
                (None, Some(node)) => Err(Rejection::Diverged(node)),
                (successor, _) => Ok(Decision::Transfer(successor)),
            };
        };
        if self.machine.has_diverged(node) {
            return Err(Rejection::Diverged(node));
        }
        if node == self.raft.config().id() {
            return Ok(Decision::Done);
        }

        if !roles.voters.contains(&node) {
            return Err(Rejection::CannotLead(node));
        }

        // The leader accepts no writes during a transfer, so avoid one that cannot succeed.
        if self.silent(self.silence_max(), now).contains(&node) {
            return Ok(Decision::Probing(Rejection::CannotLead(node)));
        }
        // It would serve no request until it has applied its log.
        if self.raft.status().peers.iter().any(|peer| peer.id == node && peer.has_backlog) {
            return Ok(Decision::Probing(Rejection::NotCaughtUp(node)));
        }
        Ok(Decision::Transfer(to))
    }

    /// Allows a version once all members are live and support it, and waits until it is in force.
    fn decide_raise(&mut self, version: u32, probe: &Probe) -> Decision {
        if self.machine.cluster_version() >= version && !self.machine.awaits_all_members() {
            // Nothing is left to raise, so no member is probed. The request is still recorded for a
            // wrapping process that has a version of its own, but does not implement
            // `awaits_all_members`. It reads `may_raise_version`, and checks the members itself.
            self.agreement.allow(self.raft.term(), version);
            return Decision::Done;
        }

        if !self.agreement.is_requested(self.raft.term(), version) {
            // A member that is down may restart with an earlier build.
            let holding = self.lacking_support(version).into_iter().chain(self.not_live(probe));
            let holding: BTreeSet<NodeId> = holding.collect();
            if !holding.is_empty() {
                return Decision::Probing(Rejection::HeldBack(holding.into_iter().collect()));
            }
            self.agreement.allow(self.raft.term(), version);
        }
        Decision::Applying
    }

    /// The members that have not reported support for a version, or were rolled back since.
    pub(super) fn lacking_support(&self, version: u32) -> Vec<NodeId> {
        let unreported = if self.machine.cluster_version() >= version {
            Vec::new()
        } else if self.has_pending_version() {
            self.holding_back(version)
        } else {
            // This node lacks the version itself, so it has not collected the reports.
            Vec::from([self.raft.config().id()])
        };

        let mut ids = self.raft.members().map_or(Vec::new(), Members::ids);
        ids.retain(|id| unreported.contains(id) || self.machine.is_older_than(*id, version));
        ids
    }

    /// The other members that have not passed a probe so far.
    fn not_live(&self, probe: &Probe) -> Vec<NodeId> {
        // A voter that responds but lacks the log cannot help to commit.
        let is_live = |peer: &Peer| {
            let has_log =
                peer.matched >= probe.commit && !matches!(peer.state, PeerState::Installing { .. });
            peer.heard > probe.timer.started && has_log
        };
        let peers = self.raft.status().peers;
        peers.iter().filter(|peer| !is_live(peer)).map(|peer| peer.id).collect()
    }

    /// The members that have not responded to this leader for longer than `silence`.
    pub(super) fn silent(&self, silence: Duration, now: Time) -> Vec<NodeId> {
        let peers = self.raft.status().peers;
        peers.iter().filter(|peer| peer.heard + silence < now).map(|peer| peer.id).collect()
    }

    fn silence_max(&self) -> Duration {
        SILENCE_MAX.max(self.raft.config().election_timeout_min())
    }
}
