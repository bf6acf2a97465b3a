//! Timeouts and retries. A *sweep* is a pass over all open requests that checks both.
//!
//! | a request is | when | then |
//! |---|---|---|
//! | parked | any sweep | routed again |
//! | from a peer, and parked or queued | this node no longer leads | returned to that peer |
//! | blocked | this node no longer leads | routed again, or returned |
//! | forwarded, and safe to repeat | the leader changes | parked; but after a transfer, one with a resend interval awaits the response |
//! | forwarded, and safe to repeat | its resend interval passes | forwarded again; the reply to any copy counts |
//! | a forwarded write | this node has applied an entry of a later term, and the backlog of its leader has not moved for a second | unknown |
//! | in any stage | it times out | rejected; unknown for a write that may be in a log |
//!
//! `timers` has the extensions of a timeout, and `backlog` the evidence that a request still moves. A
//! request that waits for this node's state does not time out while that state advances.
//!
//! # State
//!
//! Owns [`Timeouts`] and the `sweep`. It also changes the timers and stages in `open`.

mod backlog;
mod timers;

use core::time::Duration;

use raft_core::Refusal as Raft;
use transport::{Context, Process, Time, Token};

use super::RETRY_DELAY;
use super::admission::{Pace, Path};
use super::open::{Open, Stage};
use crate::message::{Attempt, Origin, Resolution, Wire};
use crate::replica::ReplicaProcess;
use crate::{Machine, Refusal, Replica};
use backlog::{Backlog, Moves};
use timers::Stall;
pub(crate) use timers::{Deadline, Resend, Sweep, nanos};

/// How long to wait for a former leader's response, after the latest move of its backlog.
const FORMER_LEADER_TIMEOUT: Duration = Duration::from_secs(1);

/// The least time between two sweeps for timers, for each open request. It keeps their share of the
/// processor small, however many requests wait.
const PAUSE_NS_PER_REQUEST: u64 = 2_000;

/// The lengths of the timers of new requests, and the progress that extends them.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Timeouts {
    /// For this node's own requests and those of its peers.
    pub(crate) configured: Durations,
    /// For local clients: see [`Replica::set_timeouts`].
    pub(crate) of_clients: Durations,
    backlog: Backlog,
}

/// The [`Config`](crate::Config) settings of the same names.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Durations {
    pub(crate) request_timeout: Duration,
    pub(crate) resend_interval: Option<Duration>,
}

impl Timeouts {
    pub(crate) fn new(configured: Durations) -> Self {
        Self {
            configured,
            of_clients: configured,
            backlog: Backlog::new(configured.request_timeout),
        }
    }

    /// The durations for a new request.
    pub(super) fn of(&self, origin: Origin) -> Durations {
        match origin {
            Origin::Client(_) => self.of_clients,
            Origin::Own => self.configured,
            // Respond before the forwarding node times out, and must report an unknown outcome.
            Origin::Peer(..) => Durations {
                request_timeout: self.configured.request_timeout / 8 * 7,
                resend_interval: None,
            },
        }
    }
}

/// The state that the timers of all requests depend on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct View {
    term: u64,
    /// `None` without a leader.
    path: Option<Path>,
    /// Whether committed entries wait for the machine.
    is_applying: bool,
    /// Whether this node must catch up before requests can start. Its long steps then extend no wait.
    is_catching_up: bool,
    /// When this node last advanced: see [`Replica::advanced_at`].
    advanced_at: Time,
    /// Whether the leadership was transferred within the last half of a timeout.
    follows_transfer: bool,
    stall: Stall,
    /// How far long steps may postpone one deadline.
    extension_max: Duration,
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Checks every open request: after a leader change, at a timeout, and soon after one was
    /// rejected or held.
    pub(crate) fn sweep_requests<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        self.sweep.begin();
        // The message that names the leader may also have begun a replay.
        if W::IS_ROUTED {
            self.update_pace(cx);
        }
        let view = self.view(cx);
        let moves = self.timeouts.backlog.take_moves();
        let mut overdue = None;
        for ticket in self.open.tickets() {
            if let Some(open) = self.open.get_mut(ticket) {
                postpone_timers(open, &moves);
            }
            match self.awaits_echo(ticket, view, cx.now()) {
                None => self.sweep_request(ticket, view, cx),
                attempt => overdue = attempt,
            }
        }
        if let Some(attempt) = overdue {
            self.send_probe(attempt, cx);
        }

        // A sweep visits every request, so timers that expire close together share one.
        let timers =
            self.open.iter().flat_map(|open| [timeout_due(open, view), resend_due(open, view)]);
        if let Some(next) = timers.flatten().min() {
            let pause_ns = nanos(RETRY_DELAY).max(self.open_len() as u64 * PAUSE_NS_PER_REQUEST);
            self.sweep.schedule_by(next.max(cx.now().plus_nanos(pause_ns)));
        }
    }

    /// Applies the plain timeout to a request whose command has blocked. Each attempt has a grace
    /// period, so a sweep alone would never end a waiter that is always in flight.
    pub(crate) fn end_grace<P: ReplicaProcess<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        let view = self.view(cx);
        let Some(due) = self.open.get(ticket).and_then(|open| timeout_due(open, view)) else {
            return;
        };

        if due <= cx.now() {
            let resolution = Resolution::Refused(Refusal::TimedOut, self.raft.leader());
            self.finish(ticket, resolution, Token::NONE, cx);
        } else {
            self.sweep.schedule_by(due.max(cx.now() + RETRY_DELAY));
        }
    }

    /// Starts the retransmission timer of a request that is being forwarded.
    pub(crate) fn restart_resend<P: Process>(&mut self, ticket: u64, cx: &Context<'_, P>) {
        let stall = self.stall(cx);
        if let Some(resend) = self.open.get_mut(ticket).and_then(|open| open.resend.as_mut()) {
            resend.restart(cx.now(), stall);
            self.sweep.schedule_by(resend.due(stall));
        }
    }

    /// The deadline of a request that arrives now.
    #[inline]
    pub(crate) fn deadline_after<P: Process>(
        &self,
        timeout: Duration,
        cx: &Context<'_, P>,
    ) -> Deadline {
        Deadline::new(cx.now(), timeout, self.stall(cx))
    }

    pub(crate) fn view<P: Process>(&self, cx: &Context<'_, P>) -> View {
        let half_timeout = self.timeouts.configured.request_timeout / 2;
        View {
            term: self.raft.term().0,
            path: self.path(),
            is_applying: self.has_unapplied_entries(),
            is_catching_up: self.is_recovering() || self.open.admission.pace != Pace::Full,
            advanced_at: self.advanced_at(cx.now()),
            follows_transfer: self
                .forwarding
                .transfer
                .is_some_and(|it| cx.now() < it.at + half_timeout),
            stall: self.stall(cx),
            extension_max: cx.step_limit().saturating_mul(2),
        }
    }

    #[inline]
    fn stall<P: Process>(&self, cx: &Context<'_, P>) -> Stall {
        Stall { total_ns: nanos(self.stalled(cx)), worked_ns: self.timeouts.backlog.worked_ns() }
    }

    /// Whether this node has advanced within the last half of a timeout.
    pub(crate) fn is_advancing(&self, now: Time) -> bool {
        now < self.advanced_at(now) + self.timeouts.configured.request_timeout / 2
    }

    /// Returns the attempt of a request whose response is overdue, but may be behind entries on the
    /// link.
    fn awaits_echo(&self, ticket: u64, view: View, now: Time) -> Option<Attempt> {
        let open = self.open.get(ticket)?;
        let Stage::Forwarded(attempt, _) = *open.stage() else {
            return None;
        };
        // Without an advance since its start, a copy is more useful than a probe.
        let resend_due = resend_due(open, view).filter(|_| view.advanced_at > open.started);
        let due = timeout_due(open, view).into_iter().chain(resend_due).min()?;
        let is_unexplained = self.timeouts.backlog.echoed_to < due && due <= now;
        let is_link_busy = now < view.advanced_at.plus_nanos(open.deadline?.half_timeout_ns());
        // The leader may seem lost, if an append takes longer than the election timeout.
        (attempt.term == view.term && is_unexplained && is_link_busy).then_some(attempt)
    }

    /// Checks one request, in a sweep that began with `view`.
    fn sweep_request<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        view: View,
        cx: &mut Context<'_, P>,
    ) {
        let now = cx.now();
        let leads = self.leads();
        let leader = self.raft.leader();
        let has_reached_term = self.has_reached_term();
        // The leader may seem lost, if an append takes longer than the election timeout.
        let may_have_leader = leader.is_some() || self.is_advancing(now);
        let is_behind = may_have_leader && !leads && self.open.admission.pace != Pace::Full;
        let is_draining = self.open.admission.is_draining;
        let Some(open) = self.open.get_mut(ticket) else {
            return;
        };
        let is_read = M::is_read(&open.ask);

        // A request that is safe to repeat does not wait for a response that may never come.
        let is_at_former_leader =
            matches!(open.stage(), Stage::Forwarded(attempt, _) if attempt.term < view.term);
        let is_resend_due = resend_due(open, view).is_some_and(|due| due <= now);
        // But after a transfer it does come, and a copy would make a rejection uncertain.
        let transfer = *self.forwarding.transfer;
        let awaits_response = open.resend.is_some()
            && matches!(open.stage(), Stage::Forwarded(attempt, _)
                if transfer.is_some_and(|it| it.from_term == attempt.term));
        let is_unsettled = is_at_former_leader && !has_reached_term;
        if is_unsettled
            && !is_read
            && let Some(deadline) = &mut open.deadline
        {
            // Its entry may be among those that this node has yet to apply.
            deadline.grant_grace(view.advanced_at);
        }
        let is_late = timeout_due(open, view).is_some_and(|due| due <= now);
        if is_resend_due || is_read && is_at_former_leader && !awaits_response {
            open.abandon_attempt();
        }

        let resolution = match open.stage() {
            // The write may be in a log and still commit, so a rejection could be untrue.
            Stage::Forwarded(..) | Stage::Committed(_) | Stage::Write(_) | Stage::Settle(_)
                if is_late && !is_read =>
            {
                Resolution::Unknown
            }
            Stage::Queued(_) if is_late && may_have_leader => {
                return self.reject_waiting(ticket, cx);
            }
            Stage::Queued(_) if is_draining && open.may_be_turned_away() => {
                return self.reject_waiting(ticket, cx);
            }
            // It has spent most of its time under a leader that had no room for it, or behind the log.
            Stage::Parked(_) | Stage::Queued(_)
                if is_late && (view.follows_transfer || is_behind) =>
            {
                return self.reject_as_overloaded(ticket, Token::NONE, cx);
            }
            _ if is_late => {
                let cause = self.raft.why_leaderless();
                Resolution::Refused(cause.map_or(Refusal::TimedOut, Refusal::Raft), leader)
            }
            // The peer resends its request to the new leader itself. If this node also forwarded
            // it, every leader change would double the number of copies.
            Stage::Parked(_) | Stage::Queued(_)
                if !leads && matches!(open.origin, Origin::Peer(..)) =>
            {
                Resolution::Refused(Refusal::Raft(Raft::NotLeader), leader)
            }
            Stage::Parked(_) => return self.route(ticket, cx),
            Stage::Queued(claim) if view.path.is_some_and(|path| path != claim.path) => {
                self.open.park(ticket);
                return self.route(ticket, cx);
            }
            // Only the leader sees state changes immediately.
            Stage::Wait if !leads => Resolution::Refused(Refusal::Raft(Raft::LostLeadership), None),
            // After a transfer, the former leader still reports the outcome. But it may be down.
            Stage::Forwarded(..) if is_at_former_leader && !awaits_response => {
                if !is_unsettled && let Some(deadline) = &mut open.deadline {
                    let due =
                        deadline.due(view.stall, view.extension_max).max(deadline.grace_end());
                    deadline.fix(due.min(now + FORMER_LEADER_TIMEOUT));
                }
                self.open.release_room(ticket);
                return;
            }
            _ => return,
        };
        self.finish(ticket, resolution, Token::NONE, cx);
    }
}

/// Restarts the timers of a request in flight, if the backlog ahead of it has moved.
fn postpone_timers<Q, R>(open: &mut Open<Q, R>, moves: &Moves) {
    let is_in_flight = matches!(open.stage(), Stage::Forwarded(..) | Stage::Write(_));
    let Some(moved) = moves.latest_ahead_of(open.started).filter(|_| is_in_flight) else {
        return;
    };

    if let Some(deadline) = &mut open.deadline {
        deadline.grant_grace(moved);
    }
    if let Some(resend) = &mut open.resend {
        resend.postpone(moved);
    }
}

/// When a request times out.
pub(crate) fn timeout_due<Q, R>(open: &Open<Q, R>, view: View) -> Option<Time> {
    let mut deadline = open.deadline?;
    let has_grace = match open.stage() {
        Stage::Parked(_) | Stage::Queued(_) if view.is_catching_up => return Some(deadline.at()),
        Stage::Queued(_) => return Some(deadline.due_in_queue(view.stall, view.extension_max)),
        // A sweep shortens the wait for a former leader. A successor can seem lost for a moment,
        // because its appends share the link with the requests that it had forwarded.
        Stage::Forwarded(attempt, _) => {
            view.path.is_some() || attempt.term < view.term || view.follows_transfer
        }
        // A former leader still applies the entries that it or its successor has committed.
        Stage::Write(_) => {
            view.path == Some(Path::Propose) || view.is_applying || view.follows_transfer
        }
        Stage::Read => view.path.is_some(),
        Stage::Committed(_) | Stage::Readable(_) => {
            deadline.grant_grace(view.advanced_at);
            true
        }
        Stage::Parked(_) | Stage::Settle(_) | Stage::Wait => false,
    };

    let due = deadline.due(view.stall, view.extension_max);
    // A waiter may be forwarded again and again, and must still time out.
    let is_forwarded_waiter = open.is_waiter() && matches!(open.stage(), Stage::Forwarded(..));
    if open.stage().room().is_some() && !is_forwarded_waiter {
        deadline.grant_grace(open.started);
    }
    Some(if has_grace { due.max(deadline.grace_end()) } else { due })
}

/// When a forwarded request is sent again.
fn resend_due<Q, R>(open: &Open<Q, R>, view: View) -> Option<Time> {
    match (open.stage(), open.resend) {
        (Stage::Forwarded(..), Some(resend)) => Some(resend.due(view.stall)),
        _ => None,
    }
}
