//! The path of a request, from its arrival to its final event.
//!
//! To *route* a request is to plan it if this node leads, and otherwise to forward it. A [`Replica`]
//! without forwarding always plans it, and reports a failure instead of retrying.
//!
//! | [`Stage`] | event | next |
//! |---|---|---|
//! | | a client or a peer submits a request | `Parked`, and routed at once |
//! | `Parked` | no leader is known, or the leader holds it | `Parked` until the next sweep |
//! | `Parked` | it is planned as a write, or to be forwarded | as `admission` decides: `Write` or `Forwarded`, `Queued`, or rejected |
//! | `Parked` | it gets another plan | `Read`, `Settle`, `Wait`, or done |
//! | `Queued` | its turn comes, or the node's role changes | `Parked`, and routed |
//! | `Queued` | its turn comes in an overloaded queue, with less time left than the last request took | rejected |
//! | `Forwarded`, `Committed` | this node applies its entry | done, unless the command blocks |
//! | `Forwarded` | the leader names a committed position | `Committed` or `Readable` |
//! | `Forwarded` | the leader sends a planned reply, or a final rejection | done, or rejected |
//! | `Committed`, `Readable` | the state reaches that position | a read is done; a write is unknown |
//! | `Read`, `Write`, `Settle` | Raft or the machine responds | done; `Wait` if the command blocks |
//! | `Wait` | a command changes the state | `Parked`, and planned |
//! | any | an attempt fails, and a retry is safe | `Parked`; a peer's request is returned to that peer |
//! | any | it times out, or the node stops or diverges | rejected; unknown for a write that may be in a log |
//!
//! | module | subject |
//! |---|---|
//! | `open` | the table of requests, and the counts that follow their stages |
//! | `admission` | windows and queues |
//! | `forward` | attempts and responses, and followers that are behind |
//! | `plan` | plans, proposals and read rounds |
//! | `results` | tags, and waits for this node's state |
//! | `timeouts` | the sweep, and the progress that extends a timeout |
//! | `withdrawal`, `shutdown` | requests that end early |
//!
//! # Invariants
//!
//! - Each request of a client gets one final event.
//! - A request is rejected as `Overloaded` only if no attempt of it can have been executed.
//!
//! # State
//!
//! Owns none. It changes `open`, schedules the `sweep`, and tells the `agreement` when its request has
//! failed. A drain that begins between steps also sets `wake_at`.

mod admission;
mod forward;
mod open;
mod plan;
mod results;
mod shutdown;
mod timeouts;
mod withdrawal;

use core::time::Duration;

use raft_core::Refusal as Raft;
use transport::{Context, Process, RequestId, Time, Token};

use crate::message::{Origin, Resolution, Wire};
use crate::replica::{ALARM, ReplicaProcess};
use crate::{Answer, Event, Machine, Plan, Refusal, Replica, Request, Routed};
use admission::{Applicant, Claim, Decision, Path};
pub(crate) use forward::Forwarding;
pub(crate) use open::OpenRequests;
use open::{Open, Pool, Reservation, Stage};
pub(crate) use plan::ReadRounds;
pub(crate) use results::{Results, TAG_BYTES_MAX};
pub(crate) use timeouts::{Durations, Sweep, Timeouts};
use timeouts::{Resend, timeout_due};

/// The pause before a rejected request is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(10);

impl<M: Machine> Routed<M> {
    /// Lets no request of this node's clients wait for room any longer, so that an overloaded node can
    /// stop soon. Those that wait are rejected with `Overloaded`, and those that have started
    /// continue. Keep stepping the node until they have ended. It cannot be undone.
    pub fn drain(&mut self) {
        self.open.admission.is_draining = true;
        self.sweep.schedule_now();
        self.wake_at = Some(Time::ZERO);
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Admits or rejects the request of a local client.
    pub(crate) fn on_request<P: ReplicaProcess<M>>(
        &mut self,
        request: Request<M::Request>,
        cx: &mut Context<'_, P>,
    ) {
        let is_routed = P::Message::IS_ROUTED;
        if let Some(refusal) = self.reason_to_reject(request.id, is_routed) {
            let leader = self.raft.leader();
            return cx.emit_early(Event::Refused { request, leader, refusal }.into());
        }

        let Request { id, ask } = request;
        let ticket = if is_routed { self.open.next_ticket() } else { id.0 };
        self.admit_as(ticket, Origin::Client(id), ask, false, cx);
    }

    fn reason_to_reject(&self, id: RequestId, is_routed: bool) -> Option<Refusal> {
        // Without routing, Raft bounds the requests that it is given, but it sees no held request.
        let is_bounded_here = is_routed || self.sweep.holds_requests();
        if is_bounded_here && self.open.is_full(Pool::Local) {
            return Some(Refusal::Raft(raft_core::Refusal::Overloaded));
        }

        // Without routing, the ID becomes the ticket, and Raft's events carry it.
        if !is_routed && (id >= ALARM || self.open.contains(id.0)) {
            return Some(Refusal::RepeatedId);
        }
        None
    }

    /// Opens a request under a new ticket, and plans or forwards it.
    pub(crate) fn admit<P: ReplicaProcess<M>>(
        &mut self,
        origin: Origin,
        ask: M::Request,
        needs_reply: bool,
        cx: &mut Context<'_, P>,
    ) {
        let ticket = self.open.next_ticket();
        self.admit_as(ticket, origin, ask, needs_reply, cx);
    }

    fn admit_as<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        origin: Origin,
        ask: M::Request,
        needs_reply: bool,
        cx: &mut Context<'_, P>,
    ) {
        let timeouts = self.timeouts.of(origin);
        let resend = match timeouts.resend_interval {
            Some(interval) if M::is_read(&ask) => Some(Resend::new(interval)),
            _ => None,
        };
        let deadline = if P::Message::IS_ROUTED {
            let deadline = self.deadline_after(timeouts.request_timeout, cx);
            self.sweep.schedule_by(deadline.at());
            Some(deadline)
        } else {
            None
        };

        self.open.insert(ticket, Open::new(origin, ask, deadline, resend, needs_reply));
        self.route(ticket, cx);
    }

    /// Plans a parked request locally, or forwards it if a leader is known.
    fn route<P: ReplicaProcess<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        if !P::Message::IS_ROUTED || self.leads() {
            return self.plan(ticket, cx);
        }
        let (Some(leader), Some(open)) = (self.raft.leader(), self.open.get(ticket)) else {
            return;
        };
        if self.forwarding.reads_locally
            && !self.is_below_minimum_version()
            && matches!(self.machine().plan(&open.ask, self.time(cx), &self.raft), Plan::Read)
        {
            return self.join_read_round(ticket, cx);
        }
        self.forward(ticket, leader, open.ask.clone(), cx);
    }

    /// Whether a parked request may start. Otherwise it is queued or rejected.
    #[inline]
    fn may_start<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        claim: Claim,
        cx: &mut Context<'_, P>,
    ) -> bool {
        self.open.admission.admits(claim) || self.apply_for_room(ticket, claim, cx)
    }

    #[cold]
    fn apply_for_room<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        claim: Claim,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let Some(open) = self.open.get(ticket) else {
            return false;
        };
        let applicant = Applicant {
            source: open.source(),
            kind: M::kind(&open.ask),
            is_exempt: open.stage().has_reserved(claim.path)
                || open.origin == Origin::Own
                // Their number is limited already, and they have had their turn.
                || claim.path == Path::Propose && open.is_waiter()
                || M::is_follow_up(&open.ask)
                || self.machine().cluster_change(&open.ask).is_some(),
            may_be_turned_away: open.may_be_turned_away(),
        };

        let decision = self.open.admission.decide(claim, applicant);
        match decision {
            Decision::Start => {}
            Decision::Wait(claim) => drop(self.open.set_stage(ticket, Stage::Queued(claim))),
            Decision::Reject => self.reject_as_overloaded(ticket, Token::NONE, cx),
        }
        decision == Decision::Start
    }

    /// Whether a waiting request can start now.
    #[inline]
    pub(crate) fn has_turn(&self) -> bool {
        self.open.admission.waiting() > 0
            && !self.sweep.holds_requests()
            && self.path().is_some_and(|path| self.open.admission.has_turn(path))
    }

    /// Starts or rejects waiting requests, while their window has room and the step need not yield.
    #[cold]
    pub(crate) fn start_waiting<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        while self.has_turn()
            && let Some(path) = self.path()
            && let Some(turn) = self.open.admission.next_turn(path)
        {
            if self.is_too_late(turn.ticket, turn.is_overloaded, cx) {
                self.reject_waiting(turn.ticket, cx);
            } else {
                self.open.set_stage(turn.ticket, Stage::Parked(Reservation::Turn(path)));
                self.route(turn.ticket, cx);
            }

            if cx.should_yield() {
                return;
            }
        }
    }

    /// Rejects a request that has waited too long, and marks its queue as overloaded.
    fn reject_waiting<P: ReplicaProcess<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        if let Some(open) = self.open.get(ticket)
            && let Stage::Queued(claim) = *open.stage()
        {
            self.open.admission.note_overload(open.source(), claim);
        }
        self.reject_as_overloaded(ticket, Token::NONE, cx);
    }

    /// Ends a request without a retry, which would only add to the load.
    fn reject_as_overloaded<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let is_certain = self.open.get(ticket).is_some_and(|open| !open.has_unsettled_attempt);
        let refusal = if is_certain { Refusal::Raft(Raft::Overloaded) } else { Refusal::TimedOut };
        self.complete(ticket, Resolution::Refused(refusal, self.raft.leader()), after, cx);
    }

    /// The way in which this node starts requests, if it knows a leader.
    fn path(&self) -> Option<Path> {
        self.raft.leader().map(|_| if self.leads() { Path::Propose } else { Path::Forward })
    }

    /// Whether a waiting request should be rejected, although its turn has come.
    fn is_too_late<P: Process>(
        &self,
        ticket: u64,
        is_overloaded: bool,
        cx: &Context<'_, P>,
    ) -> bool {
        let Some(open) = self.open.get(ticket) else {
            return true;
        };

        // The limit lets fresh requests start, however long the last one took.
        let half_timeout_ns = open.deadline.map_or(0, |deadline| deadline.half_timeout_ns());
        let expected_ns = self.open.admission.latest_trip_ns.min(half_timeout_ns);
        let end = cx.now().plus_nanos(if is_overloaded { expected_ns } else { 0 });
        timeout_due(open, self.view(cx)).is_some_and(|due| due <= end)
    }

    /// Completes a request with this result, or parks it for a retry.
    #[inline]
    pub(crate) fn finish<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        resolution: Resolution<M::Reply>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        if !P::Message::IS_ROUTED || resolution.is_success() {
            return self.complete(ticket, resolution, after, cx);
        }
        let Some(open) = self.open.get_mut(ticket) else {
            return;
        };
        if !resolution.may_repeat(M::is_read(&open.ask)) {
            return self.complete(ticket, resolution, after, cx);
        }

        // Only the node that has the client retries. A peer's request is returned to that peer.
        if matches!(open.origin, Origin::Peer(..)) {
            let is_rejected = matches!(resolution, Resolution::Refused(..));
            let resolution = if is_rejected { Resolution::NotTaken } else { resolution };
            return self.complete(ticket, resolution, after, cx);
        }
        open.has_unsettled_attempt |= matches!(resolution, Resolution::Unknown);
        self.open.park(ticket);
        self.sweep.schedule_by(cx.now() + RETRY_DELAY);
    }

    /// Ends a request, and delivers its result.
    fn complete<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        resolution: Resolution<M::Reply>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let Some(open) = self.open.remove(ticket) else {
            return;
        };
        if P::Message::IS_ROUTED
            && let Some(room) = open.stage().room()
            && resolution.is_success()
        {
            self.note_result(room, open.started, cx);
        }

        let sends_result = open.needs_reply && matches!(open.stage(), Stage::Write(_));
        let Open { origin, ask, .. } = open;
        let event = match (origin, resolution) {
            (Origin::Peer(node, attempt), outcome) => {
                // Only a write can start a lease. For other replies, the machine's timestamp may be
                // stale.
                if matches!(outcome, Resolution::Committed(_))
                    || sends_result && outcome.is_success()
                {
                    self.note_reply(node, cx.now());
                }
                return self.respond(node, Answer { attempt, outcome }, after, cx);
            }
            (Origin::Own, Resolution::Done(_)) => return,
            (Origin::Own, _) => return self.agreement.retry(),
            (Origin::Client(id), Resolution::Done(reply)) => Event::Done { id, reply },
            (Origin::Client(id), Resolution::NotTaken) => Event::Lost { id },
            (Origin::Client(id), Resolution::Refused(refusal, leader)) => {
                Event::Refused { request: Request { id, ask }, leader, refusal }
            }
            (Origin::Client(id), _) => Event::Unknown { id },
        };
        cx.emit_after(event.into(), after);
    }
}
