//! Request forwarding: from a follower to the leader, and back. Also the delivery of each result,
//! and the *sweep*, which checks all open requests for timeouts and retries.
//!
//! A *parked* request is neither forwarded nor planned. The next sweep routes it again.
//!
//! | a request is | when | then |
//! |---|---|---|
//! | planned here | Raft or the machine responds | done, unknown, or parked again if it was not executed |
//! | a read queued for the next round | the leader changes | parked again, unless followers serve reads |
//! | forwarded | the leader responds | done, unknown, or parked again if it was not executed |
//! | forwarded | the reply is too long for a link, or does not decode | a read is served here; a write ends as unknown |
//! | a forwarded read | the leader changes | parked again |
//! | a forwarded read | its resend interval passes | forwarded again; the reply to any copy counts |
//! | a forwarded write | another node has led for a second | unknown |
//! | from a peer, and still parked | this node no longer leads | returned to that peer |
//! | in any stage | it times out | rejected; unknown for a write that is in the log or forwarded |
//!
//! The timeout is suspended while this node, its leader or the leader's quorum is in a long step,
//! for up to twice the step limit: followers apply a command after their leader.
//!
//! A write goes to one leader at a time, and to the next only if it was certainly not executed. A
//! read may be repeated, and with follower reads it is served here. `copies` handles duplicated
//! messages. A [`Replica`] without forwarding reports a failure instead of retrying.
//!
//! # State
//!
//! Owns [`Routes`]. It also forwards, parks and removes requests in `open`, runs the `sweep`,
//! empties the queue of `reads`, and tells the `agreement` when its request has failed.

mod copies;
mod timers;

use core::fmt;
use core::time::Duration;

use raft_core::{Refusal as Raft, Term};
use transport::{Context, Input, Limits, NodeId, Time, Token, Warning};

use crate::message::{MessageOf, Origin, Resolution, Wire};
use crate::replica::{Open, ReplicaProcess, Stage};
use crate::unhashed::Unhashed;
use crate::{Answer, Event, Forward, Machine, Message, Plan, Refusal, Replica, Request};
use copies::{Received, Sent};
use timers::Stall;
pub(crate) use timers::{Deadline, Resend, Sweep};

/// The pause before a rejected request is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(10);
/// How long to wait for a former leader's response.
const FORMER_LEADER_TIMEOUT: Duration = Duration::from_secs(1);

/// The settings and sequence numbers for forwarding. `W` is the message type.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Routes<W> {
    /// The configured timeouts, for this node's own requests and those of its peers.
    timeouts: Timeouts,
    /// The timeouts for new requests of local clients: see [`Replica::set_timeouts`].
    client_timeouts: Timeouts,
    /// Whether a follower serves reads from its own state.
    reads_locally: bool,
    /// Numbers the requests that this node forwards.
    sent: Sent,
    /// Detects copies among the requests that it receives.
    received: Received,
    /// The limits of a link, if the environment encodes messages.
    link_limits: Unhashed<Option<Limits<W>>>,
}

/// The [`Config`](crate::Config) settings of the same names.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Timeouts {
    pub(crate) request_timeout: Duration,
    pub(crate) resend_interval: Option<Duration>,
}

/// The stage in which a request completed, as far as its response to a peer depends on it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Served {
    Read,
    Write,
    Otherwise,
}

impl<W> Routes<W> {
    pub(crate) fn new(timeouts: Timeouts, reads_locally: bool) -> Self {
        Self {
            timeouts,
            client_timeouts: timeouts,
            reads_locally,
            sent: Sent::default(),
            received: Received::default(),
            link_limits: Unhashed::new(None),
        }
    }

    /// Records the start of the node in `term`. `incarnation` is a random number.
    pub(crate) fn start(&mut self, incarnation: u64, term: Term) {
        self.sent.start(incarnation);
        self.received.start(term);
    }

    pub(crate) const fn set_client_timeouts(&mut self, timeouts: Timeouts) {
        self.client_timeouts = timeouts;
    }

    pub(crate) fn set_link_limits(&mut self, limits: Limits<W>) {
        *self.link_limits = Some(limits);
    }

    /// The timeouts for a new request.
    pub(crate) fn timeouts_of(&self, origin: Origin) -> Timeouts {
        match origin {
            Origin::Client(_) => self.client_timeouts,
            Origin::Own => self.timeouts,
            // Respond before the forwarding node times out, and must report an unknown outcome.
            Origin::Peer(..) => Timeouts {
                request_timeout: self.timeouts.request_timeout / 8 * 7,
                resend_interval: None,
            },
        }
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    pub(crate) fn on_message<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        message: MessageOf<M>,
        cx: &mut Context<'_, P>,
    ) {
        match message {
            Message::Raft(message) => {
                if !self.handle_probe(from, &message, cx)
                    && let Some(message) = self.throttle(message)
                {
                    let is_keepalive = message.is_keepalive();
                    self.step_raft(Input::Message { from, message }, cx);
                    self.note_message(from, is_keepalive, cx.now());
                }
            }
            Message::Forward(forward) => self.on_forward(from, forward, cx),
            Message::Answer(response) => self.on_response(response, cx),
        }
    }

    /// Admits or rejects a request that a peer has forwarded.
    fn on_forward<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        Forward { attempt, ask }: Forward<M::Request>,
        cx: &mut Context<'_, P>,
    ) {
        // A copy gets no response: the first one may be executed, so `NotTaken` could be untrue.
        let members = self.raft.members();
        let is_member =
            members.is_some_and(|all| all.is_voter(from) || all.learners().contains(&from));
        if !is_member || !self.routes.received.is_first(from, &attempt) {
            return;
        }

        let leads_that_term = self.leads() && self.raft.term().0 == attempt.term;
        if leads_that_term && !self.open.is_full() {
            return self.admit(Origin::Peer(from, attempt), ask, cx);
        }
        let outcome = Resolution::NotTaken;
        self.send(from, Message::Answer(Answer { attempt, outcome }), Token::NONE, cx);
    }

    /// Handles the leader's response to a request that this node has forwarded.
    fn on_response<P: ReplicaProcess<M>>(
        &mut self,
        Answer { attempt, outcome }: Answer<M::Reply>,
        cx: &mut Context<'_, P>,
    ) {
        // Before a restart, the same ticket belonged to another request.
        if !self.routes.sent.is_of_this_incarnation(&attempt) {
            return;
        }
        let ticket = attempt.ticket;
        let Some(open) = self.open.get(ticket) else {
            return;
        };

        // A response to an earlier attempt does not settle the current one: a stale rejection would
        // trigger a retry, and the write could be executed twice. But if the request is safe to
        // repeat, the reply to any copy is valid.
        let is_current = matches!(open.stage(), Stage::Forwarded(current) if *current == attempt);
        let is_late_reply = matches!(outcome, Resolution::Done(_)) && open.resend.is_some();
        let counts = is_current || is_late_reply;
        if !counts {
            return;
        }

        if matches!(outcome, Resolution::ReadLocally) {
            return self.join_read_round(ticket, cx);
        }
        // No fsync is needed: the leader responds only with results that are durable on a quorum.
        self.finish(ticket, outcome, Token::NONE, cx);
    }

    /// Plans a parked request locally, or forwards it if a leader is known.
    pub(crate) fn route<P: ReplicaProcess<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        if !P::Message::IS_ROUTED || self.leads() {
            return self.plan(ticket, cx);
        }
        let (Some(leader), Some(open)) = (self.raft.leader(), self.open.get(ticket)) else {
            return;
        };
        if self.routes.reads_locally
            && matches!(self.machine().plan(&open.ask, self.time(cx), &self.raft), Plan::Read)
        {
            return self.join_read_round(ticket, cx);
        }

        let attempt = self.routes.sent.attempt(leader, self.raft.term(), ticket);
        let forward = Message::Forward(Forward { attempt, ask: open.ask.clone() });
        let stalled = self.stalled(cx);
        if let Err(refusal) = self.send_checked(leader, forward, Token::NONE, cx) {
            let resolution = Resolution::Refused(Refusal::Raft(refusal), Some(leader));
            return self.finish(ticket, resolution, Token::NONE, cx);
        }

        if let Some(open) = self.open.get_mut(ticket) {
            open.mark_forwarded(attempt);
            if let Some(resend) = &mut open.resend {
                resend.restart(cx.now(), stalled);
                self.sweep.schedule_by(resend.due(stalled));
            }
        }
    }

    /// Parks the reads whose round has not begun, after a leader change. A deposed leader planned
    /// them with a stale state and clock, so they could see a lease that has expired.
    pub(crate) fn park_queued_reads(&mut self) {
        // With follower reads, the machine must tolerate a stale plan anyway.
        if self.routes.reads_locally {
            return;
        }
        for ticket in self.reads.take_queued() {
            self.open.park(ticket);
        }
    }

    /// Sends a message with an application request or reply, unless the link would drop it or the
    /// peer could not decode it.
    fn send_checked<P: ReplicaProcess<M>>(
        &self,
        to: NodeId,
        message: MessageOf<M>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) -> Result<(), Raft> {
        let Some(limits) = &*self.routes.link_limits else {
            self.send(to, message, after, cx);
            return Ok(());
        };
        let Some(message) = W::send(message) else {
            return Ok(());
        };

        limits.verify(&message).map_err(Raft::Undecodable)?;
        let bytes_max = limits.bytes_max();
        if let Some(bytes) = limits.measure(&message)
            && bytes > bytes_max
        {
            return Err(Raft::TooLarge { bytes, bytes_max });
        }

        self.send(to, message.receive(), after, cx);
        Ok(())
    }

    /// Responds to a forwarded request. If the reply cannot be sent, reports that to the peer
    /// instead.
    fn respond<P: ReplicaProcess<M>>(
        &self,
        to: NodeId,
        response: Answer<M::Reply>,
        served: Served,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let attempt = response.attempt;
        let Err(refusal) = self.send_checked(to, Message::Answer(response), after, cx) else {
            return;
        };

        // The peer can repeat a read on its own state. Any other reply is lost.
        let was_read = served == Served::Read;
        if !was_read {
            let cause: &dyn fmt::Display = match &refusal {
                Raft::Undecodable(cause) => cause,
                _ => &"it is longer than a message",
            };
            let text = format_args!(
                "a request of node {} was executed, but its reply cannot be sent: {cause}",
                to.0
            );
            cx.warn(Warning::new("reply-not-sent", text));
        }
        let outcome = if was_read { Resolution::ReadLocally } else { Resolution::ReplyLost };
        self.send(to, Message::Answer(Answer { attempt, outcome }), after, cx);
    }

    /// Completes a request with this result, or parks it for a retry.
    pub(crate) fn finish<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        resolution: Resolution<M::Reply>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let Some(open) = self.open.get(ticket) else {
            return;
        };
        let served = match open.stage() {
            Stage::Read => Served::Read,
            Stage::Write => Served::Write,
            _ => Served::Otherwise,
        };

        // Only the node that has the client retries. A peer's request is returned to that peer.
        let may_repeat = P::Message::IS_ROUTED && resolution.may_repeat(M::is_read(&open.ask));
        if may_repeat && !matches!(open.origin, Origin::Peer(..)) {
            self.open.park(ticket);
            return self.sweep.schedule_by(cx.now() + RETRY_DELAY);
        }

        let Some(Open { origin, ask, .. }) = self.open.remove(ticket) else {
            return;
        };
        let event = match (origin, resolution) {
            (Origin::Peer(node, attempt), resolution) => {
                // Only a write can start a lease. For other replies, the machine's timestamp may be
                // stale.
                if served == Served::Write && matches!(resolution, Resolution::Done(_)) {
                    self.note_reply(node, cx.now());
                }
                let outcome = match resolution {
                    Resolution::Done(reply) => {
                        Resolution::Done(self.machine().pass_on(&ask, reply))
                    }
                    Resolution::Refused(..) if may_repeat => Resolution::NotTaken,
                    resolution => resolution,
                };
                return self.respond(node, Answer { attempt, outcome }, served, after, cx);
            }
            (Origin::Own, Resolution::Done(_)) => return,
            (Origin::Own, _) => return self.agreement.retry(),
            (Origin::Client(id), Resolution::Done(reply)) => Event::Done { id, reply },
            (Origin::Client(id), Resolution::NotTaken | Resolution::ReadLocally) => {
                Event::Lost { id }
            }
            (Origin::Client(id), Resolution::Unknown | Resolution::ReplyLost) => {
                Event::Unknown { id }
            }
            (Origin::Client(id), Resolution::Refused(refusal, leader)) => {
                Event::Refused { request: Request { id, ask }, leader, refusal }
            }
        };
        cx.emit_after(event.into(), after);
    }

    /// Checks every open request: after a leader change, at a timeout, and soon after one was
    /// rejected or held.
    pub(crate) fn sweep_requests<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        self.sweep.begin();
        let term = self.raft.term();
        let extension_max = cx.step_limit().saturating_mul(2);
        let stall = Stall { total: self.stalled(cx), extension_max };

        for ticket in self.open.tickets() {
            self.sweep_request(ticket, term, stall, cx);
        }

        // A sweep visits every request, so timers that expire close together share one.
        let timers =
            self.open.iter().flat_map(|open| [timeout_due(open, stall), resend_due(open, stall)]);
        if let Some(next) = timers.flatten().min() {
            self.sweep.schedule_by(next.max(cx.now() + RETRY_DELAY));
        }
    }

    /// Checks one request, in a sweep that began in `term`.
    fn sweep_request<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        term: Term,
        stall: Stall,
        cx: &mut Context<'_, P>,
    ) {
        let now = cx.now();
        let leads = self.leads();
        let leader = self.raft.leader();
        let Some(open) = self.open.get_mut(ticket) else {
            return;
        };
        let is_read = M::is_read(&open.ask);
        let is_late = timeout_due(open, stall).is_some_and(|due| due <= now);

        // A request that is safe to repeat does not wait for a response that may never come.
        let is_at_former_leader =
            matches!(open.stage(), Stage::Forwarded(attempt) if attempt.term < term.0);
        let is_resend_due = resend_due(open, stall).is_some_and(|due| due <= now);
        if is_resend_due || is_read && is_at_former_leader {
            open.abandon_attempt();
        }

        let resolution = match open.stage() {
            // The write may be in a log and still commit, so a rejection could be untrue.
            Stage::Forwarded(..) | Stage::Write | Stage::Settle(_) if is_late && !is_read => {
                Resolution::Unknown
            }
            _ if is_late => {
                let cause = self.raft.why_leaderless();
                Resolution::Refused(cause.map_or(Refusal::TimedOut, Refusal::Raft), leader)
            }
            // The peer resends its request to the new leader itself. If this node also forwarded
            // it, every leader change would double the number of copies.
            Stage::Parked if !leads && matches!(open.origin, Origin::Peer(..)) => {
                Resolution::Refused(Refusal::Raft(Raft::NotLeader), leader)
            }
            Stage::Parked => return self.route(ticket, cx),
            // Only the leader sees state changes immediately.
            Stage::Wait if !leads => Resolution::Refused(Refusal::Raft(Raft::LostLeadership), None),
            // The former leader may still report the outcome of this write, but is probably down.
            Stage::Forwarded(..) if is_at_former_leader => {
                let shortened = |due: Time| Deadline::Fixed(due.min(now + FORMER_LEADER_TIMEOUT));
                open.deadline = timeout_due(open, stall).map(shortened);
                return;
            }
            _ => return,
        };
        self.finish(ticket, resolution, Token::NONE, cx);
    }
}

/// When a request times out.
fn timeout_due<Q, R>(open: &Open<Q, R>, stall: Stall) -> Option<Time> {
    open.deadline.map(|deadline| deadline.due(stall))
}

/// When a forwarded request is sent again.
fn resend_due<Q, R>(open: &Open<Q, R>, stall: Stall) -> Option<Time> {
    match (open.stage(), open.resend) {
        (Stage::Forwarded(..), Some(resend)) => Some(resend.due(stall.total)),
        _ => None,
    }
}
