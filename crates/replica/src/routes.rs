//! Request forwarding: from a follower to the leader, and back.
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
//! messages. A [`Replica`] without forwarding rejects a request instead of parking it.

mod copies;

use alloc::vec::Vec;
use core::time::Duration;
use core::{fmt, mem};

use raft_core::Refusal as Raft;
use transport::{Context, Input, NodeId, Time, Token, Warning};

use crate::message::{Attempt, MessageOf, Origin, Resolution, Wire};
use crate::replica::{Open, ReplicaProcess, Stage};
use crate::{Answer, Event, Forward, Machine, Message, Plan, Refusal, Replica, Request};
use copies::{Received, Sent};

/// The pause before a rejected request is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(10);
/// How long to wait for a former leader's response.
const FORMER_LEADER_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Routes {
    /// The configured timeouts. `client_timeouts` overrides them for new requests from local
    /// clients.
    pub(crate) timeouts: Timeouts,
    pub(crate) client_timeouts: Timeouts,
    pub(crate) requests_max: usize,
    /// Whether a follower serves reads from its own state.
    pub(crate) reads_locally: bool,
    pub(crate) tickets: u64,
    /// The reads of the round in flight, and those queued for the next round.
    pub(crate) readers: Vec<u64>,
    pub(crate) next_readers: Vec<u64>,
    /// When to check all open requests.
    pub(crate) sweep_at: Option<Time>,
    /// Whether the leader holds requests until `sweep_at`. Later requests are held with them.
    pub(crate) has_held_requests: bool,
    pub(crate) sent: Sent,
    pub(crate) received: Received,
}

#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Timeouts {
    pub(crate) request_timeout: Duration,
    pub(crate) resend_interval: Option<Duration>,
}

/// The timer that repeats a forwarded request. It does not run during long steps.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Resend {
    interval: Duration,
    /// When the latest copy was sent, and [`Replica::stalled`] at that time.
    sent: Time,
    stalled: Duration,
}

impl Resend {
    pub(crate) fn new(interval: Duration) -> Self {
        Self { interval: interval.max(RETRY_DELAY), sent: Time::ZERO, stalled: Duration::ZERO }
    }

    fn due(self, stalled: Duration) -> Time {
        self.sent + self.interval + stalled.saturating_sub(self.stalled)
    }
}

impl Routes {
    pub(crate) fn timeouts_of(&self, origin: Origin) -> Timeouts {
        match origin {
            Origin::Client(_) => self.client_timeouts,
            Origin::Own => self.timeouts,
            // Respond before the forwarding node times out.
            Origin::Peer(..) => Timeouts {
                request_timeout: self.timeouts.request_timeout / 8 * 7,
                resend_interval: None,
            },
        }
    }

    /// The next ticket: this node's increasing ID for a request.
    pub(crate) const fn next_ticket(&mut self) -> u64 {
        self.tickets += 1;
        self.tickets
    }

    pub(crate) fn sweep_by(&mut self, at: Option<Time>) {
        self.sweep_at = at.map(|at| self.sweep_at.map_or(at, |old| old.min(at))).or(self.sweep_at);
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
            Message::Forward(Forward { attempt, ask }) => {
                let members = self.raft.members();
                let is_member =
                    members.is_some_and(|all| all.is_voter(from) || all.learners().contains(&from));
                if !is_member || !self.routes.received.is_first(from, &attempt) {
                    return;
                }

                let is_due = self.leads() && self.raft.term().0 == attempt.term;
                if is_due && self.open.len() < self.routes.requests_max {
                    return self.admit(None, Origin::Peer(from, attempt), ask, cx);
                }
                let outcome = Resolution::NotTaken;
                self.send(from, Message::Answer(Answer { attempt, outcome }), Token::NONE, cx);
            }
            Message::Answer(Answer { attempt, outcome }) => {
                // A response to an earlier attempt does not settle the current one. But if the
                // request is safe to repeat, the reply to any copy is valid.
                let Attempt { term, incarnation, number, ticket } = attempt;
                let open = self.open.get(&ticket);
                let is_current = |open: &Open<_, _>| matches!(open.stage, Stage::Forwarded(t, n) if (t, n) == (term, number));
                let is_late_reply = matches!(outcome, Resolution::Done(_))
                    && open.is_some_and(|open| open.resend.is_some());
                let counts = open.is_some_and(is_current) || is_late_reply;
                if incarnation == self.routes.sent.incarnation && counts {
                    if matches!(outcome, Resolution::ReadLocally) {
                        return self.join_read_round(ticket, cx);
                    }
                    // No fsync is needed: the leader responds only with results that are durable on
                    // a quorum.
                    self.finish(ticket, outcome, Token::NONE, cx);
                }
            }
        }
    }

    /// Plans a parked request locally, or forwards it if a leader is known.
    pub(crate) fn route<P: ReplicaProcess<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        if !P::Message::IS_ROUTED || self.leads() {
            return self.plan(ticket, cx);
        }
        let (Some(leader), Some(open)) = (self.raft.leader(), self.open.get(&ticket)) else {
            return;
        };
        if self.routes.reads_locally
            && matches!(self.machine().plan(&open.ask, self.time(cx), &self.raft), Plan::Read)
        {
            return self.join_read_round(ticket, cx);
        }

        let (ask, term) = (open.ask.clone(), self.raft.term().0);
        let attempt = self.routes.sent.attempt(leader, term, ticket);
        let forward = Message::Forward(Forward { attempt, ask });
        let stalled = self.stalled(cx);
        if let Err(refusal) = self.send_checked(leader, forward, Token::NONE, cx) {
            self.finish(
                ticket,
                Resolution::Refused(Refusal::Raft(refusal), Some(leader)),
                Token::NONE,
                cx,
            );
        } else if let Some(open) = self.open.get_mut(&ticket) {
            open.stage = Stage::Forwarded(term, attempt.number);
            open.resend = open.resend.map(|resend| Resend { sent: cx.now(), stalled, ..resend });
            self.routes.sweep_by(open.resend.map(|resend| resend.due(stalled)));
        }
    }

    /// Parks the reads whose round has not begun, after a leader change. A deposed leader planned
    /// them with a stale state and clock, so they could see a lease that has expired.
    pub(crate) fn park_queued_reads(&mut self) {
        // With follower reads, the machine must tolerate a stale plan anyway.
        if self.routes.reads_locally {
            return;
        }
        for ticket in mem::take(&mut self.routes.next_readers) {
            self.unplan(ticket);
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
        let Some(limits) = &self.link_limits.0 else {
            self.send(to, message, after, cx);
            return Ok(());
        };
        let Some(message) = W::send(message) else {
            return Ok(());
        };
        limits.verify(&message).map_err(Raft::Undecodable)?;
        let bytes_max = limits.bytes_max();
        if let Some(bytes) = limits.measure(&message).filter(|&bytes| bytes > bytes_max) {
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
        was_read: bool,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let attempt = response.attempt;
        let Err(refusal) = self.send_checked(to, Message::Answer(response), after, cx) else {
            return;
        };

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
        let was_write = self.open.get(&ticket).is_some_and(|it| matches!(it.stage, Stage::Write));
        let Some((open, was_read)) = self.unplan(ticket) else {
            return;
        };

        let may_repeat = P::Message::IS_ROUTED && resolution.may_repeat(M::is_read(&open.ask));
        if may_repeat && !matches!(open.origin, Origin::Peer(..)) {
            return self.routes.sweep_by(Some(cx.now() + RETRY_DELAY));
        }

        let Some(Open { origin, ask, .. }) = self.open.remove(&ticket) else {
            return;
        };
        let event = match (origin, resolution) {
            (Origin::Peer(node, attempt), resolution) => {
                // Only a write can start a lease. For other replies, the machine's timestamp may be
                // stale.
                if was_write && matches!(resolution, Resolution::Done(_)) {
                    self.note_reply(node, cx.now());
                }
                let outcome = match resolution {
                    Resolution::Done(reply) => {
                        Resolution::Done(self.machine().pass_on(&ask, reply))
                    }
                    Resolution::Refused(..) if may_repeat => Resolution::NotTaken,
                    resolution => resolution,
                };
                return self.respond(node, Answer { attempt, outcome }, was_read, after, cx);
            }
            (Origin::Own, Resolution::Done(_)) => return,
            (Origin::Own, _) => return self.agreement.forget(),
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
        let (now, term) = (cx.now(), self.raft.term().0);
        (self.routes.sweep_at, self.routes.has_held_requests) = (None, false);
        let (stalled, allowance) = (self.stalled(cx), cx.step_limit().saturating_mul(2));
        let due = |open: &Open<_, _>| {
            open.due.map(|due| due + stalled.saturating_sub(open.stalled).min(allowance))
        };
        let resend_due = |open: &Open<_, _>| {
            let resend = open.resend.filter(|_| matches!(open.stage, Stage::Forwarded(..)));
            resend.map(|resend| resend.due(stalled))
        };

        for ticket in self.open.keys().copied().collect::<Vec<_>>() {
            let (leads, leader) = (self.leads(), self.raft.leader());
            let Some(open) = self.open.get_mut(&ticket) else {
                continue;
            };
            let (is_read, is_late) =
                (M::is_read(&open.ask), due(open).is_some_and(|due| due <= now));
            let is_overdue = resend_due(open).is_some_and(|due| due <= now);
            if is_overdue || is_read && matches!(open.stage, Stage::Forwarded(at, _) if at < term) {
                open.stage = Stage::Parked;
            }

            let resolution = match open.stage {
                Stage::Forwarded(..) | Stage::Write | Stage::Settle(_) if is_late && !is_read => {
                    Resolution::Unknown
                }
                _ if is_late => {
                    let cause = self.raft.why_leaderless();
                    Resolution::Refused(cause.map_or(Refusal::TimedOut, Refusal::Raft), leader)
                }
                // The peer resends its request to the new leader itself. If this node also
                // forwarded it, every leader change would double the number of copies.
                Stage::Parked if !leads && matches!(open.origin, Origin::Peer(..)) => {
                    Resolution::Refused(Refusal::Raft(Raft::NotLeader), leader)
                }
                Stage::Parked => {
                    self.route(ticket, cx);
                    continue;
                }
                // Only the leader sees state changes immediately.
                Stage::Wait if !leads => {
                    Resolution::Refused(Refusal::Raft(Raft::LostLeadership), None)
                }
                Stage::Forwarded(at, _) if at < term => {
                    (open.due, open.stalled) =
                        (due(open).min(Some(now + FORMER_LEADER_TIMEOUT)), Duration::MAX);
                    continue;
                }
                _ => continue,
            };
            self.finish(ticket, resolution, Token::NONE, cx);
        }

        let next =
            self.open.values().flat_map(|open| [due(open), resend_due(open)]).flatten().min();
        self.routes.sweep_by(next.map(|due| due.max(now + RETRY_DELAY)));
    }
}
