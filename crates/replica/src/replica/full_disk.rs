//! Leadership handover by a leader whose disk is full.
//!
//! Such a leader rejects its clients' writes, so its log stops growing, and Raft sees no stall. It
//! therefore offers the leadership to one caught-up voter after another. A voter whose own disk is
//! full ignores the offer, which then times out. Voters may gain room, so a new *round* of offers
//! begins [`ROUND_PAUSE`] after the last one, and in each term.
//!
//! # Invariants
//!
//! - **Each voter is tried at most once per round.** If all disks are full, the leader stays.
//! - **No offer depends on the vote of a node whose log is blocked.** The election would depose a
//!   leader that still serves reads, and elect none. An idle voter's log may be blocked unnoticed,
//!   so if the election needs a third node, the round begins with a no-op entry.
//! - **While it rewrites its log, a leader makes offers only for a client that wants to write.** It
//!   could not store the next term, and would lose its own reads and backups. If writes arrive
//!   through other nodes and commit without it, Raft makes it step down.
//!
//! # State
//!
//! Owns [`FullDisk`], and changes nothing else. `handover` executes each offer.

use alloc::vec::Vec;
use core::time::Duration;

use raft_core::{Index, Term};
use transport::{Context, NodeId, Process, Time, Token};

use super::timer::Timer;
use super::{Replica, ReplicaProcess};
use crate::Machine;
use crate::message::Wire;
use crate::successor::{is_ready, is_responsive};

/// An ignored offer delays proposals by an election timeout, so rounds are rare.
const ROUND_PAUSE: Duration = Duration::from_secs(10);

/// The delay between the start of a log rewrite and the first offer. Whatever deleted this node's
/// log files may have deleted those of the voters too, and they check their files once a second.
const REWRITE_OFFER_DELAY: Duration = Duration::from_secs(2);

/// How long a leader may commit nothing before it concludes that its followers cannot write.
const COMMIT_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub(super) struct FullDisk {
    /// The latest round of offers. `None` while the disk has room.
    round: Option<Round>,
    /// No offer is made before this time, which follows any other kind of handover.
    paused_until: Time,
    /// During a log rewrite on a full disk, the earliest time for an offer.
    rewrite_offers_from: Option<Time>,
    /// The newest record that has become durable since the start.
    durable: Token,
    /// Present while this node leads, and has entries that are not committed.
    uncommitted: Option<CommitWait>,
}

/// A leader's wait for its commit index to advance.
#[derive(Clone, Copy, Debug)]
struct CommitWait {
    commit: Index,
    /// Started when entries after `commit` began to wait.
    timer: Timer,
}

#[derive(Clone, Debug)]
struct Round {
    /// The round is valid only in this term.
    term: Term,
    /// The end of the log when the round began, or its no-op entry. A voter that cannot store it
    /// cannot vote either.
    last: Index,
    /// Whether `last` is the round's no-op entry.
    has_no_op: bool,
    /// The voters that have had their offer.
    tried: Vec<NodeId>,
    /// When the next round may begin. Each offer postpones it.
    ends_at: Time,
}

impl FullDisk {
    pub(super) const fn note_durable(&mut self, token: Token) {
        self.durable = token;
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Whether new entries may not commit for a long time, although reads still work: this node's
    /// disk is full, or it leads and its followers store nothing.
    #[must_use]
    pub fn is_log_blocked<P: Process>(&self, cx: &Context<'_, P>) -> bool {
        let is_overdue = |wait: CommitWait| self.has_expired(wait.timer, COMMIT_WAIT_MAX, cx);
        cx.is_disk_full() || self.full_disk.uncommitted.is_some_and(is_overdue)
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Begins the next handover, if this node leads with a full disk.
    #[inline]
    pub(super) fn watch_disk_space<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        self.watch_commits(cx);
        if !cx.is_disk_full() {
            self.full_disk.round = None;
            self.full_disk.rewrite_offers_from = None;
        } else if self.handover.is_some_and(|handover| !handover.is_offer()) {
            // That handover tries the voters itself, and further offers would delay a stop.
            self.full_disk.paused_until = cx.now() + ROUND_PAUSE;
        } else if self.leads()
            && !self.stays_for_rewrite(cx)
            && !self.is_handing_over()
            && cx.now() >= self.full_disk.paused_until
        {
            self.make_next_offer(cx);
        }
    }

    /// Whether a log rewrite forbids offers: at first, and then until a client wants to write.
    fn stays_for_rewrite<P: Process>(&mut self, cx: &Context<'_, P>) -> bool {
        if !self.raft.is_rewriting_log() {
            self.full_disk.rewrite_offers_from = None;
            return false;
        }
        let from = self.full_disk.rewrite_offers_from.get_or_insert(cx.now() + REWRITE_OFFER_DELAY);
        cx.now() < *from || !cx.has_rejected_write()
    }

    /// Times how long a leader's entries have waited at the current commit index.
    #[inline]
    fn watch_commits<P: Process>(&mut self, cx: &Context<'_, P>) {
        let commit = self.raft.commit_index();
        if commit >= self.raft.log().last().index || !self.leads() {
            self.full_disk.uncommitted = None;
        } else if self.full_disk.uncommitted.is_none_or(|wait| wait.commit != commit) {
            self.full_disk.uncommitted = Some(CommitWait { commit, timer: self.start_timer(cx) });
        }
    }

    /// Offers the leadership to the next voter of the round, or first appends its no-op entry.
    #[cold]
    fn make_next_offer<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let now = cx.now();
        let written = cx.last_token();
        let term = self.raft.term();
        let mut round = match self.full_disk.round.take() {
            Some(round) if round.term == term && now < round.ends_at => round,
            _ => Round {
                term,
                last: self.raft.log().last().index,
                has_no_op: false,
                tried: Vec::new(),
                ends_at: now + ROUND_PAUSE,
            },
        };

        if let Some(voter) = self.untried_voter(&round, written, now) {
            if round.has_no_op || !self.needs_third_vote(written) {
                round.tried.push(voter);
                round.ends_at = now + self.raft.config().election_timeout_min() + ROUND_PAUSE;
                self.offer_leadership(voter);
            } else if let Some(index) = self.append_no_op(cx) {
                round.last = index;
                round.has_no_op = true;
            }
        }
        self.full_disk.round = Some(round);
    }

    /// Whether the votes of this node and its successor are too few. `written` is this node's
    /// newest record.
    fn needs_third_vote(&self, written: Token) -> bool {
        // Two votes suffice among at most three voters, but only if this node can store its own.
        let voter_count = self.raft.members().map_or(0, |members| members.voters().size());
        voter_count > 3 || written > self.full_disk.durable
    }

    fn append_no_op<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) -> Option<Index> {
        let mut index = None;
        self.call_raft(cx, |raft, cx| index = raft.append_no_op(cx));
        index
    }

    /// The voter for the next offer, if it could win the election. `written` is this node's newest
    /// record.
    fn untried_voter(&self, round: &Round, written: Token, now: Time) -> Option<NodeId> {
        let Round { last, tried, .. } = round;

        // Until its first commit, a leader does not know which voters have caught up.
        if self.raft.log().term_at(self.raft.commit_index()) != Some(self.raft.term()) {
            return None;
        }

        // A vote must be stored, so count only the voters whose logs are known to accept writes.
        let mut voters = self.raft.status().peers;
        voters.retain(|peer| peer.is_voter);
        let voter_count = voters.len() + 1;
        voters.retain(|peer| is_responsive(&self.raft, peer, now) && peer.matched >= *last);

        let durable = &self.full_disk.durable;
        let votes = voters.len() + usize::from(written <= *durable);
        if 2 * votes <= voter_count {
            return None;
        }

        voters.retain(|peer| is_ready(&self.raft, peer, now) && !tried.contains(&peer.id));
        self.successor_by(|peer| voters.contains(peer).then_some(()))
    }
}
