//! Leadership transfer (dissertation §3.10).
//!
//! | phase | action of the leader | ends when |
//! |---|---|---|
//! | catching up | appends no new proposals | the successor is responsive and has the whole log |
//! | handing over | sends `TimeoutNow` to the successor | the leader sees a higher term |
//!
//! If the transfer takes longer than an election timeout, the leader aborts it and resumes. After
//! sending `TimeoutNow` it serves no more lease reads in its term, because a delayed `TimeoutNow`
//! could still start an election that overrides the lease.

use core::cmp::Reverse;

use transport::{Context, NodeId, RequestId, Time};

use super::election::Campaign;
use super::leader::Leadership;
use super::{Raft, RoleState};
use crate::{Command, Event, Message, Refusal, Request, Term};

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Transfer {
    id: RequestId,
    /// The target in the request, if it named one.
    requested: Option<NodeId>,
    successor: NodeId,
    pub(super) due: Time,
    /// Whether `TimeoutNow` has been sent.
    pub(super) is_sent: bool,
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

        leadership.transfer = Some(Transfer { id, requested: to, successor, due, is_sent: false });
        self.advance_transfer(cx);
    }

    /// The requested voter, or the responsive one with the highest match index; never this node.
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
            (self.is_alive(peer, now), peer.matched, peer.last_contact, Reverse(id))
        });
        best.map(|(id, _)| *id)
    }

    /// Sends `TimeoutNow` once the successor has the whole log.
    #[inline]
    pub(super) fn advance_transfer(&mut self, cx: &mut Context<'_, Self>) {
        if matches!(&self.role, RoleState::Leader(it) if it.transfer.is_some()) {
            self.send_timeout_now(cx);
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
