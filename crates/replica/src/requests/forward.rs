//! Forwarding: a request from a follower to the leader, and its response.
//!
//! A write goes to one leader at a time, and to the next only if it was certainly not executed. A
//! request that is safe to repeat may have several attempts, and with follower reads a read is not
//! forwarded at all.
//!
//! | subject | module |
//! |---|---|
//! | duplicated messages | `copies` |
//! | followers that are behind | `catch_up` |
//! | the requests that yield to heartbeats | `traffic` |
//!
//! # State
//!
//! Owns [`Forwarding`]. It also forwards requests in `open`, and tells Raft of commits.

mod catch_up;
mod copies;
mod traffic;

use core::time::Duration;

use raft_core::status::StepDownCause;
use raft_core::{Refusal as Raft, Term};
use transport::{Context, Limits, NodeId, Time, Token, Warning};

use super::admission::{Charge, Claim, Cost, Path};
use super::open::{Pool, Stage};
use crate::message::{Attempt, MessageOf, Origin, Purpose, Resolution, Wire};
use crate::replica::ReplicaProcess;
use crate::unhashed::Unhashed;
use crate::{Answer, Forward, Machine, Message, Refusal, Replica};
use catch_up::CatchUp;
use copies::{Received, Sent};

/// An upper bound on what the numbers of an attempt add to the size of a message, in any encoding.
const ATTEMPT_BYTES_MAX: usize = 256;

/// The settings and sequence numbers for forwarding. `W` is the message type.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Forwarding<W> {
    /// Whether a follower serves reads from its own state.
    pub(super) reads_locally: bool,
    /// Numbers the requests that this node forwards.
    pub(super) sent: Sent,
    /// Detects copies among the requests that it receives.
    received: Received,
    /// The limits of a link, if the environment encodes messages.
    link_limits: Unhashed<Option<Limits<W>>>,
    /// Present while the leader considers this node to be behind.
    catch_up: Option<CatchUp>,
    pub(super) transfer: Unhashed<Option<Transfer>>,
}

/// The latest leadership transfer that this node has taken part in.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    /// The term of the former leader.
    pub(super) from_term: u64,
    pub(super) at: Time,
}

impl<W> Forwarding<W> {
    pub(crate) fn new(reads_locally: bool) -> Self {
        Self {
            reads_locally,
            sent: Sent::default(),
            received: Received::default(),
            link_limits: Unhashed::new(None),
            catch_up: None,
            transfer: Unhashed::default(),
        }
    }

    /// Records the start of the node in `term`. `incarnation` is a random number.
    pub(crate) fn start(&mut self, incarnation: u64, term: Term) {
        self.sent.start(incarnation);
        self.received.start(term);
    }

    pub(crate) fn set_link_limits(&mut self, limits: Limits<W>) {
        *self.link_limits = Some(limits);
    }

    /// Records a leadership transfer, if this message belongs to one.
    #[inline]
    pub(crate) fn note_transfer<C>(&mut self, message: &raft_core::Message<C>, now: Time) {
        let from_term = match message {
            raft_core::Message::TimeoutNow { term } => term.0,
            raft_core::Message::TransferVote { term, .. } => term.0.saturating_sub(1),
            _ => return,
        };
        *self.transfer = Some(Transfer { from_term, at: now });
    }

    /// Returns a message with its size, which is 0 if the environment does not measure messages.
    #[inline]
    fn measure<M: Machine>(&self, message: MessageOf<M>) -> Option<(MessageOf<M>, usize)>
    where
        W: Wire<M>,
    {
        let message = W::send(message)?;
        let bytes = self.link_limits.as_ref().and_then(|limits| limits.measure(&message));
        Some((message.receive(), bytes.unwrap_or(0)))
    }

    /// The largest message that a link carries.
    fn message_bytes_max(&self) -> usize {
        self.link_limits.as_ref().map_or(usize::MAX, Limits::bytes_max)
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Admits or rejects a request that a peer has forwarded.
    pub(crate) fn on_forward<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        attempt: Attempt,
        ask: M::Request,
        needs_reply: bool,
        cx: &mut Context<'_, P>,
    ) {
        // A copy gets no response: the first one may be executed, so `NotTaken` could be untrue.
        if !self.is_known_member(from) || !self.forwarding.received.is_first(from, &attempt) {
            return;
        }

        let leads_that_term = self.leads() && self.raft.term().0 == attempt.term;
        if leads_that_term && !self.open.is_full(Pool::Peers) {
            return self.admit(Origin::Peer(from, attempt), ask, needs_reply, cx);
        }
        self.note_late_forward(cx.now());
        let response = Answer { attempt, outcome: Resolution::NotTaken };
        self.send(from, Message::Answer(response), Token::NONE, cx);
    }

    /// Handles the leader's response to a request that this node has forwarded.
    pub(crate) fn on_response<P: ReplicaProcess<M>>(
        &mut self,
        Answer { attempt, outcome }: Answer<M::Reply>,
        cx: &mut Context<'_, P>,
    ) {
        // Before a restart, the same ticket belonged to another request.
        if !self.forwarding.sent.is_of_this_incarnation(&attempt) {
            return;
        }
        let ticket = attempt.ticket;

        // Requests at a former leader take no room, but further responses may follow this one.
        if attempt.term < self.raft.term().0 {
            let started = self.open.get(ticket).map_or(Time::ZERO, |open| open.started);
            self.note_move(started, cx.now());
        }
        if let Resolution::Committed(position) | Resolution::Readable(position) = outcome {
            self.note_accepted(&attempt);
            if position.index > self.raft.commit_index() {
                self.call_raft(cx, |raft, cx| raft.learn_commit(position, cx));
            }
        }
        let Some(open) = self.open.get(ticket) else {
            return;
        };

        // A response to an earlier attempt does not settle the current one: a stale rejection would
        // trigger a retry, and the write could be executed twice. But if the request is safe to
        // repeat, the reply to any copy is valid.
        let is_current =
            matches!(open.stage(), Stage::Forwarded(current, _) if *current == attempt);
        let is_late_reply = outcome.is_success() && open.resend.is_some();
        let counts = is_current || is_late_reply;
        if !counts {
            return;
        }

        // No fsync is needed: the leader responds only with results that are durable on a quorum.
        match outcome {
            Resolution::Committed(at) => self.await_state(ticket, at.index, Stage::Committed, cx),
            Resolution::Readable(at) => self.await_state(ticket, at.index, Stage::Readable, cx),
            // The entry may still commit, and this node then has the result.
            Resolution::Unknown if !M::is_read(&open.ask) => {}
            Resolution::Behind => {
                self.note_behind(&attempt, cx.now());
                self.finish(ticket, outcome, Token::NONE, cx);
            }
            Resolution::Refused(Refusal::Raft(Raft::Overloaded), _) => {
                self.note_response(ticket, cx);
                self.reject_as_overloaded(ticket, Token::NONE, cx);
            }
            _ => self.finish(ticket, outcome, Token::NONE, cx),
        }
    }

    /// Sends a parked request to the leader, unless it must wait for room.
    #[inline]
    pub(super) fn forward<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        leader: NodeId,
        ask: M::Request,
        cx: &mut Context<'_, P>,
    ) {
        // With a blank attempt, equal requests have the same size, and no number is used up.
        let blank = Message::Forward(Forward::new(Purpose::Request(Attempt::default()), ask));
        let Some((Message::Forward(Forward { ask, .. }), bytes)) =
            self.forwarding.measure::<M>(blank)
        else {
            return;
        };

        // A request that is too large is rejected below, without a wait.
        let claim = Claim::new(Path::Forward, Charge::new(bytes, Cost::Ordinary));
        if bytes <= self.forwarding.message_bytes_max() && !self.may_start(ticket, claim, cx) {
            return;
        }

        let attempt = self.forwarding.sent.attempt(leader, self.raft.term(), ticket);
        let stage = |room| Stage::Forwarded(attempt, room);
        self.open.start(ticket, claim, cx.now(), Duration::ZERO, stage);
        let forwarded = self.open.admission.forwarded(claim);
        let priority = Unhashed::new(traffic::priority(bytes, forwarded));
        self.restart_resend(ticket, cx);

        let purpose = if self.asks_for_replies(cx) {
            Purpose::RequestForReply(attempt)
        } else {
            Purpose::Request(attempt)
        };
        let forward = Message::Forward(Forward { purpose, ask, priority });
        let bound = bytes.saturating_add(ATTEMPT_BYTES_MAX);
        if let Err(refusal) = self.send_checked(leader, forward, bound, Token::NONE, cx) {
            let resolution = Resolution::Refused(Refusal::Raft(refusal), Some(leader));
            self.finish(ticket, resolution, Token::NONE, cx);
        }
    }

    /// Records a transfer by this node that has just begun `term`. Another message may show that term
    /// before the successor's request for a vote does.
    pub(crate) fn note_own_transfer(&mut self, term: Term, now: Time) {
        if let Some(step_down) = self.raft.status().last_step_down
            && step_down.cause == StepDownCause::Transfer
            && step_down.term.0 + 1 == term.0
        {
            *self.forwarding.transfer = Some(Transfer { from_term: step_down.term.0, at: now });
        }
    }

    /// Sends a message with an application request or reply, unless the link would drop it or the
    /// peer could not decode it. It has at most `bound` bytes.
    fn send_checked<P: ReplicaProcess<M>>(
        &self,
        to: NodeId,
        message: MessageOf<M>,
        bound: usize,
        after: Token,
        cx: &mut Context<'_, P>,
    ) -> Result<(), Raft> {
        let Some(limits) = &*self.forwarding.link_limits else {
            self.send(to, message, after, cx);
            return Ok(());
        };
        let Some(message) = W::send(message) else {
            return Ok(());
        };

        limits.verify(&message).map_err(Raft::Undecodable)?;
        let bytes_max = limits.bytes_max();
        if bound > bytes_max
            && let Some(bytes) = limits.measure(&message)
            && bytes > bytes_max
        {
            return Err(Raft::TooLarge { bytes, bytes_max });
        }

        self.send(to, message.receive(), after, cx);
        Ok(())
    }

    /// Responds to a forwarded request. If a reply cannot be sent, reports that to the peer instead.
    #[inline]
    pub(super) fn respond<P: ReplicaProcess<M>>(
        &self,
        to: NodeId,
        response: Answer<M::Reply>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let attempt = response.attempt;
        if !matches!(response.outcome, Resolution::Done(_)) {
            return self.send(to, Message::Answer(response), after, cx);
        }
        if let Err(cause) = self.send_checked(to, Message::Answer(response), usize::MAX, after, cx)
        {
            let text =
                format_args!("the reply to a request of node {} cannot be sent: {cause}", to.0);
            cx.warn(Warning::new("reply-not-sent", text));
            let response = Answer { attempt, outcome: Resolution::ReplyLost };
            self.send(to, Message::Answer(response), after, cx);
        }
    }
}
