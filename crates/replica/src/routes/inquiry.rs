//! Detection of a leader that does not report blocked requests, as in releases up to 0.1.6.
//!
//! Under such a leader, waiters would fill a follower's window, and lock out their release. So a
//! follower whose window begins to fill sends an *inquiry*, which only a newer leader confirms.
//!
//! | state | event | next |
//! |---|---|---|
//! | any | a request is to be forwarded in a new term, and the window is filling | open; the window applies |
//! | open | the leader sends Raft a message other than a keepalive, a pause after the last inquiry | open, with a further inquiry. After [`UNCONFIRMED_MAX`] of them, the window does not apply |
//! | open | the leader confirms | closed; the window applies |
//!
//! Only messages from the leader advance the count, so neither a partition nor a long step of
//! either node lifts the window.
//!
//! # State
//!
//! Owns [`Inquiry`]. It also lifts and restores the follower's window in `admission`.

use transport::{Context, NodeId, Time, Token};

use crate::message::{Answer, Attempt, Notice, Wire};
use crate::replica::ReplicaProcess;
use crate::{Machine, Message, Replica};

/// How many inquiries a leader may leave unconfirmed. Some may be lost.
const UNCONFIRMED_MAX: u32 = 4;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Inquiry {
    /// The term of the latest inquiry, or 0.
    term: u64,
    /// The number of inquiries since the last confirmation.
    unconfirmed: u32,
    /// When the next one may be sent.
    repeat_at: Time,
}

impl Inquiry {
    #[inline]
    pub(super) const fn is_open(&self) -> bool {
        self.unconfirmed > 0
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Sends the first inquiry of this term, unless that has been done.
    #[cold]
    pub(super) fn begin_inquiry<P: ReplicaProcess<M>>(
        &mut self,
        leader: NodeId,
        cx: &mut Context<'_, P>,
    ) {
        let term = self.raft.term().0;
        if self.routes.inquiry.term != term {
            self.routes.inquiry = Inquiry { term, ..Inquiry::default() };
            self.send_inquiry(leader, cx);
        }
    }

    /// Handles a sign of life from a peer, while the inquiry is open.
    #[cold]
    pub(super) fn repeat_inquiry<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        cx: &mut Context<'_, P>,
    ) {
        let Inquiry { term, repeat_at, .. } = self.routes.inquiry;
        if self.raft.leader() == Some(from) && self.raft.term().0 == term && repeat_at <= cx.now() {
            self.send_inquiry(from, cx);
        }
    }

    /// Confirms the inquiry of a peer.
    pub(super) fn on_inquiry<P: ReplicaProcess<M>>(
        &self,
        from: NodeId,
        attempt: Attempt,
        cx: &mut Context<'_, P>,
    ) {
        let notice = Answer::notice(attempt, Notice::Confirmation);
        self.send(from, Message::Answer(notice), Token::NONE, cx);
    }

    pub(super) const fn on_confirmation(&mut self, term: u64) {
        if self.routes.inquiry.term == term {
            self.routes.inquiry.unconfirmed = 0;
            self.routes.admission.limit_forwarding(true);
        }
    }

    fn send_inquiry<P: ReplicaProcess<M>>(&mut self, leader: NodeId, cx: &mut Context<'_, P>) {
        // Together, the pauses are much longer than a round trip, and much shorter than a request.
        let request_timeout = self.routes.timeouts.request_timeout;
        let patience = self.raft.config().election_timeout_min().max(request_timeout / 8);

        let inquiry = &mut self.routes.inquiry;
        self.routes.admission.limit_forwarding(inquiry.unconfirmed < UNCONFIRMED_MAX);
        inquiry.unconfirmed = inquiry.unconfirmed.saturating_add(1);
        inquiry.repeat_at = cx.now() + patience / UNCONFIRMED_MAX;

        // No request has the ticket 0, so an older leader ignores the message.
        let attempt = Attempt { term: inquiry.term, incarnation: 0, number: 0, ticket: 0 };
        let notice = Answer::notice(attempt, Notice::Inquiry);
        self.send(leader, Message::Answer(notice), Token::NONE, cx);
    }
}
