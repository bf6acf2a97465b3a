//! Detection of a leader that does not report blocked requests, as in releases up to 0.1.6.
//!
//! Under such a leader, waiters would fill a follower's window, and lock out their release. So a
//! follower whose window begins to fill sends an *inquiry*, which only a newer leader confirms. A
//! clock probe follows it, which both answer. The responses share a queue, so an answered probe
//! without a confirmation shows an older leader, however long the link or the leader takes.
//!
//! | state | event | next |
//! |---|---|---|
//! | any | a request is to be forwarded in a new term, and the window is filling | open; the window applies |
//! | open | the leader sends a Raft message, a pause after the last inquiry | open, with a further inquiry |
//! | open | the leader answers a probe | open, with a further inquiry. After [`UNCONFIRMED_MAX`] of them, the window does not apply |
//! | open | the leader confirms | closed; the window applies |
//!
//! # State
//!
//! Owns [`Inquiry`]. It also lifts and restores the follower's window in `admission`.

use core::time::Duration;

use transport::{Context, NodeId, Time, Token};

use crate::clock_probe::ClockProbe;
use crate::message::{Answer, Attempt, Notice, Wire};
use crate::replica::ReplicaProcess;
use crate::{Machine, Message, Replica};

/// How many inquiries a leader may leave unconfirmed. Some may be lost or overtaken.
const UNCONFIRMED_MAX: u8 = 8;

/// The time after which an inquiry is repeated, before and after the window is lifted.
const PAUSE: Duration = Duration::from_millis(25);
const LIFTED_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Inquiry {
    /// The term of the latest inquiry, or 0.
    term: u64,
    pub(super) is_open: bool,
    /// The number of probes that the leader has answered.
    unconfirmed: u8,
    /// Earlier probes do not count, so that none counts twice.
    counts_from: Time,
    /// When the next inquiry may be sent.
    repeat_at: Time,
}

impl Inquiry {
    const fn has_failed(&self) -> bool {
        self.is_open && self.unconfirmed >= UNCONFIRMED_MAX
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
            self.routes.inquiry =
                Inquiry { term, is_open: true, counts_from: cx.now(), ..Inquiry::default() };
            self.update_window();
            self.send_inquiry(leader, cx);
        }
    }

    /// Observes a peer's message while the inquiry is open.
    #[cold]
    pub(super) fn continue_inquiry<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        message: &raft_core::Message<M::Command>,
        cx: &mut Context<'_, P>,
    ) {
        let inquiry = &mut self.routes.inquiry;
        if self.raft.leader() != Some(from) || self.raft.term().0 != inquiry.term {
            return;
        }

        if let Some(ClockProbe::Reply { sent_at, .. }) = ClockProbe::decode(message)
            && (inquiry.counts_from..=cx.now()).contains(&sent_at)
        {
            inquiry.counts_from = sent_at.plus_nanos(1);
            inquiry.unconfirmed = inquiry.unconfirmed.saturating_add(1);
            if !inquiry.has_failed() {
                inquiry.repeat_at = cx.now();
            }
            self.update_window();
        }
        if self.routes.inquiry.repeat_at <= cx.now() {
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
            self.routes.inquiry.is_open = false;
            self.update_window();
        }
    }

    const fn update_window(&mut self) {
        self.routes.admission.limit_forwarding(!self.routes.inquiry.has_failed());
    }

    fn send_inquiry<P: ReplicaProcess<M>>(&mut self, leader: NodeId, cx: &mut Context<'_, P>) {
        let inquiry = &mut self.routes.inquiry;
        inquiry.repeat_at = cx.now() + if inquiry.has_failed() { LIFTED_PAUSE } else { PAUSE };

        // No request has the ticket 0, so an older leader ignores the message.
        let attempt = Attempt { term: inquiry.term, incarnation: 0, number: 0, ticket: 0 };
        let notice = Answer::notice(attempt, Notice::Inquiry);
        self.send(leader, Message::Answer(notice), Token::NONE, cx);

        let probe = ClockProbe::Query { sent_at: cx.now() };
        self.send(leader, Message::Raft(probe.encode()), Token::NONE, cx);
    }
}
