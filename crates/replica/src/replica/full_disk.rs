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
//! - **No offer depends on the vote of a node whose log is blocked.** The election would depose a leader
//!   that still serves reads, and elect none. An idle voter's log may be blocked unnoticed, so if the
//!   election needs a third node, the round begins with a no-op entry.
//! - **While it rewrites its log, a leader makes offers only for a client that wants to write.** It could
//!   not store the next term, and would lose its own reads and backups. If writes arrive through
//!   other nodes and commit without it, Raft makes it step down.

use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use raft_core::{Index, Term};
use transport::{Context, NodeId, Process, Time, Token};

use super::timer::Timer;
use super::{Replica, ReplicaProcess};
use crate::Machine;
use crate::message::Wire;

/// An ignored offer delays proposals by an election timeout, so rounds are rare.
const ROUND_PAUSE: Duration = Duration::from_secs(10);

/// The same clean-up may have hit the voters, which check their files once a second.
const REWRITE_OFFER_DELAY: Duration = Duration::from_secs(2);

/// How long a leader may commit nothing before it concludes that its followers cannot write.
const COMMIT_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub(super) struct FullDisk {
    round: Option<Round>,
    paused_until: Time,
    /// During a log rewrite on a full disk, the earliest time for an offer.
    rewrite_offers_from: Option<Time>,
    /// The newest record that has become durable since the start.
    pub(super) durable: Token,
    /// A leader's commit index, and since when later entries have been waiting there.
    uncommitted: Option<(Index, Timer)>,
}

#[derive(Clone, Debug)]
struct Round {
    term: Term,
    /// The end of the log when the round began, or its no-op entry. A voter that cannot store it
    /// cannot vote either.
    last: Index,
    has_no_op: bool,
    tried: Vec<NodeId>,
    ends_at: Time,
}

impl<M: Machine, W> Replica<M, W> {
    /// Whether new entries may not commit for a long time, although reads still work: this node's
    /// disk is full, or it leads and its followers store nothing.
    #[doc(hidden)]
    #[must_use]
    pub fn is_log_blocked<P: Process>(&self, cx: &Context<'_, P>) -> bool {
        let is_overdue = |(_, timer)| self.has_expired(timer, COMMIT_WAIT_MAX, cx);
        cx.is_disk_full() || self.full_disk.0.uncommitted.is_some_and(is_overdue)
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Begins the next handover, if this node leads with a full disk.
    #[inline]
    pub(super) fn watch_disk_space<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        self.watch_commits(cx);
        if !cx.is_disk_full() {
            self.full_disk.0.round = None;
            self.full_disk.0.rewrite_offers_from = None;
        } else if self.handover.is_some_and(|it| !it.is_offer()) {
            // That handover tries the voters itself, and further offers would delay a stop.
            self.full_disk.0.paused_until = cx.now() + ROUND_PAUSE;
        } else if self.leads()
            && !self.stays_for_rewrite(cx)
            && !self.is_handing_over()
            && cx.now() >= self.full_disk.0.paused_until
        {
            self.make_next_offer(cx);
        }
    }

    fn stays_for_rewrite<P: Process>(&mut self, cx: &Context<'_, P>) -> bool {
        if !self.raft.is_rewriting_log() {
            self.full_disk.0.rewrite_offers_from = None;
            return false;
        }
        let from =
            self.full_disk.0.rewrite_offers_from.get_or_insert(cx.now() + REWRITE_OFFER_DELAY);
        cx.now() < *from || !cx.has_rejected_write()
    }

    #[inline]
    fn watch_commits<P: Process>(&mut self, cx: &Context<'_, P>) {
        let commit = self.raft.commit_index();
        if commit >= self.raft.log().last().index || !self.leads() {
            self.full_disk.0.uncommitted = None;
        } else if self.full_disk.0.uncommitted.is_none_or(|(index, _)| index != commit) {
            self.full_disk.0.uncommitted = Some((commit, self.start_timer(cx)));
        }
    }

    #[cold]
    fn make_next_offer<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let now = cx.now();
        let written = cx.last_token();
        let term = self.raft.term();
        let current =
            self.full_disk.0.round.take().filter(|it| it.term == term && now < it.ends_at);
        let mut round = current.unwrap_or_else(|| Round {
            term,
            last: self.raft.log().last().index,
            has_no_op: false,
            tried: Vec::new(),
            ends_at: now + ROUND_PAUSE,
        });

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
        self.full_disk.0.round = Some(round);
    }

    /// Whether the votes of this node and its successor are too few. `written` is this node's newest
    /// record.
    fn needs_third_vote(&self, written: Token) -> bool {
        let voter_count = self.raft.members().map_or(0, |it| it.voters().size());
        voter_count > 3 || written > self.full_disk.0.durable
    }

    fn append_no_op<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) -> Option<Index> {
        let mut effects = mem::take(&mut self.effects);
        let mut index = None;
        cx.nested_sharing(&mut effects, |cx| index = self.raft.append_no_op(cx));
        self.execute_effects(effects, cx);
        index
    }

    fn untried_voter(&self, round: &Round, written: Token, now: Time) -> Option<NodeId> {
        let Round { last, tried, .. } = round;

        // Until its first commit, a leader does not know which voters have caught up.
        if self.raft.log().term_at(self.raft.commit_index()) != Some(self.raft.term()) {
            return None;
        }

        let mut voters = self.raft.status().peers;
        voters.retain(|peer| peer.is_voter);
        let voter_count = voters.len() + 1;
        voters.retain(|peer| self.is_responsive(peer, now) && peer.matched >= *last);

        let durable = &self.full_disk.0.durable;
        let votes = voters.len() + usize::from(written <= *durable);
        if 2 * votes <= voter_count {
            return None;
        }

        voters.retain(|peer| self.can_succeed(peer, now) && !tried.contains(&peer.id));
        voters.iter().max_by_key(|peer| peer.matched).map(|peer| peer.id)
    }
}
