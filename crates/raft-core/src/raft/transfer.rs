//! Leadership transfer (dissertation §3.10).
//!
//! | phase | action of the leader | ends when |
//! |---|---|---|
//! | catching up | appends no new proposals | the successor is responsive and has the whole log |
//! | handing over | sends `TimeoutNow` to the successor | the leader sees a higher term |
//!
//! If a phase takes longer than an election timeout, the leader aborts the transfer and resumes.
//! But under load, the successor first needs the uncommitted entries. So while it responds, the
//! first phase also gets time for those, counted from the latest commit. That ends, because the log
//! does not grow meanwhile.
//!
//! After sending `TimeoutNow`, the leader serves no more lease reads in its term, because a delayed
//! `TimeoutNow` could still start an election that overrides the lease.
//!
//! A follower may have the whole log long before it has applied it, and could serve no request until
//! then. It reports that with `Backlog`, and is chosen as the successor only if no other responds.

use core::cmp::Reverse;

use transport::{Context, NodeId, RequestId, Time};

use super::election::Campaign;
use super::leader::Leadership;
use super::{Raft, RoleState};
use crate::unhashed::Unhashed;
use crate::{Command, Event, Index, Message, Refusal, Request, Term};

/// The time that a transfer allows for an uncommitted byte: 10 MB/s.
const DRAIN_NS_PER_BYTE: u64 = 100;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Transfer {
    id: RequestId,
    /// The target in the request, if it named one.
    requested: Option<NodeId>,
    successor: NodeId,
    pub(super) due: Time,
    /// Whether `TimeoutNow` has been sent.
    pub(super) is_sent: bool,
    drain: Unhashed<Drain>,
}

/// The wait for the entries that were uncommitted when the transfer began.
#[derive(Clone, Copy, Debug, Default)]
struct Drain {
    /// The commit index when `until` was set.
    commit: Option<Index>,
    /// The latest time to which the successor's responses postpone the abort.
    until: Time,
}

impl Transfer {
    /// The request that started the transfer.
    pub(super) const fn request<T>(&self) -> Request<T> {
        Request::Transfer { id: self.id, to: self.requested }
    }
}

impl<T: Command> Raft<T> {
    #[cold]
    pub(super) fn on_transfer(
        &mut self,
        id: RequestId,
        to: Option<NodeId>,
        cx: &mut Context<'_, Self>,
    ) {
        let due = cx.now().plus_nanos(self.config.election_timeout_ns);
        let successor = self.successor(to, cx.caught_up_to());
        let request = Request::Transfer { id, to };
        let RoleState::Leader(leadership) = &mut self.role else {
            return self.reject(request, Refusal::NotLeader, cx);
        };
        let Some(successor) = successor.filter(|_| leadership.transfer.is_none()) else {
            return self.reject(request, Refusal::NoSuccessor, cx);
        };

        let drain = Unhashed::default();
        leadership.transfer =
            Some(Transfer { id, requested: to, successor, due, is_sent: false, drain });
        self.advance_transfer(cx);
    }

    /// Tells the leader that this follower's state machine is far behind the commit index, as while
    /// it replays the log after a restart. The leader then prefers another successor, and shows the
    /// report in [`Peer::has_backlog`](crate::status::Peer::has_backlog).
    ///
    /// A report expires after an election timeout, so repeat it more often than that.
    pub fn report_backlog(&self, cx: &mut Context<'_, Self>) {
        if let RoleState::Follower { leader: Some(leader) } = self.role {
            cx.send_early(leader, Message::Backlog { term: self.term });
        }
    }

    /// Handles a follower's report of a backlog. It does not count as a response.
    #[cold]
    pub(super) fn on_backlog(&mut self, slot: usize, now: Time) {
        if let RoleState::Leader(leadership) = &mut self.role
            && let Some(progress) = leadership.peers.get_mut(slot)
        {
            progress.last_backlog = Some(now);
        }
    }

    /// The requested voter, or the best responsive one; never this node.
    pub(super) fn successor(&self, to: Option<NodeId>, now: Time) -> Option<NodeId> {
        let (RoleState::Leader(leadership), Some(members)) = (&self.role, self.members.current())
        else {
            return None;
        };

        // A voter that is being removed is not eligible: it would step down again when the change
        // completes.
        let peers = self.members.roster().ids().iter().zip(&leadership.peers);
        let voters = peers.filter(|(id, _)| {
            let is_eligible = **id != self.config.id() && members.voters().contains(id);
            is_eligible && to.is_none_or(|to| to == **id)
        });

        // In an idle cluster all logs are equal, so prefer the peer that responded most recently.
        let best = voters.max_by_key(|&(id, peer)| {
            let is_current = !peer.reports_backlog(self.config.election_timeout_ns);
            (self.is_alive(peer, now), is_current, peer.matched, peer.last_contact, Reverse(id))
        });
        best.map(|(id, _)| *id)
    }

    /// Sends `TimeoutNow` once the successor has the whole log.
    #[inline]
    pub(super) fn advance_transfer(&mut self, cx: &mut Context<'_, Self>) {
        if matches!(&self.role, RoleState::Leader(it) if it.transfer.is_some()) {
            self.allow_for_drain(cx.now());
            self.send_timeout_now(cx);
        }
    }

    /// Postpones the abort while the successor responds, and the uncommitted entries drain.
    #[cold]
    fn allow_for_drain(&mut self, now: Time) {
        let timeout_ns = self.config.election_timeout_ns;
        let drain_ns = (self.waiting.uncommitted_bytes() as u64).saturating_mul(DRAIN_NS_PER_BYTE);
        if let RoleState::Leader(Leadership { transfer: Some(transfer), peers, .. }) =
            &mut self.role
            && !transfer.is_sent
            && let Some(slot) = self.members.roster().slot(transfer.successor)
        {
            let drain = &mut *transfer.drain;
            if drain.commit.replace(self.commit) != Some(self.commit) {
                drain.until = drain.until.max(now.plus_nanos(timeout_ns).plus_nanos(drain_ns));
            }
            let silent_at = peers[slot].last_contact.plus_nanos(timeout_ns);
            transfer.due = transfer.due.max(silent_at.min(drain.until));
        }
    }

    #[cold]
    fn send_timeout_now(&mut self, cx: &mut Context<'_, Self>) {
        let RoleState::Leader(Leadership { transfer: Some(transfer), .. }) = &self.role else {
            return;
        };

        // A successor that lacks entries could depose this leader and then lose the election. If
        // the successor is down, the leader would give up its lease needlessly.
        let last = self.log.last().index;
        let peer = self.progress_of(transfer.successor);
        let peer = peer.filter(|peer| self.is_alive(peer, cx.caught_up_to()));
        let is_due = !transfer.is_sent && peer.is_some_and(|peer| peer.matched >= last);

        if is_due
            && let RoleState::Leader(leadership) = &mut self.role
            && let Some(transfer) = &mut leadership.transfer
        {
            transfer.is_sent = true;
            transfer.due = cx.now().plus_nanos(self.config.election_timeout_ns);
            // The successor's election overrides the lease, whenever this message arrives.
            leadership.has_lease = false;
            let term = self.term;
            cx.send_early(transfer.successor, Message::TimeoutNow { term });
        }
    }

    /// Aborts a transfer that has timed out.
    pub(super) fn expire_transfer(&mut self, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        if let RoleState::Leader(leadership) = &mut self.role
            && let Some(transfer) = leadership.transfer.take_if(|transfer| transfer.due <= now)
        {
            self.end_transfer(transfer, false, cx);
        }
    }

    #[cold]
    pub(super) fn end_transfer(
        &self,
        transfer: Transfer,
        has_newer_term: bool,
        cx: &mut Context<'_, Self>,
    ) {
        // Before `TimeoutNow`, a newer term comes from an unrelated election.
        if has_newer_term && transfer.is_sent {
            cx.emit_early(Event::Transferred { id: transfer.id });
        } else {
            self.reject(transfer.request(), Refusal::NoSuccessor, cx);
        }
    }

    /// Handles `TimeoutNow`: starts an election without Pre-Vote.
    #[cold]
    pub(super) fn on_timeout_now(&mut self, term: Term, cx: &mut Context<'_, Self>) {
        // This node might depose the leader, and then be unable to store its own ballot.
        if cx.is_disk_full() || self.is_rewriting_log() {
            return;
        }

        let follows = matches!(self.role, RoleState::Follower { .. });
        if term == self.term && follows && self.may_campaign() {
            self.reset_election(cx);
            self.campaign(Campaign::Transfer, cx);
        }
    }
}
