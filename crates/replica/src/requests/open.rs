//! The table of open requests, and the stage of each. `requests` describes the transitions.
//!
//! A *ticket* is a node's internal ID for an open request. A [`Routed`](crate::Routed) node numbers
//! its requests in the order of their arrival. Without forwarding, the ticket is the client's
//! request ID.
//!
//! `requests_max` limits each [`Pool`] of requests by itself. So waiters cannot lock out the request
//! that releases them, nor a leader's clients those of its followers.
//!
//! # State
//!
//! Owns [`OpenRequests`], and changes nothing else. Stages change only through the methods here. So
//! until the node stops, the counts, the blocked requests, and the windows and queues of `admission`
//! match the stages.

mod blocked;
mod ticket_map;

use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use transport::Time;

use super::admission::{Admission, Claim, Path, Room, Source};
use super::plan::PlanState;
use super::timeouts::{Deadline, Resend};
use crate::message::{Attempt, Origin};
use blocked::Blocked;
use ticket_map::TicketMap;

/// The requests that have not completed. `Q` is the machine's request, and `R` its reply.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct OpenRequests<Q, R> {
    by_ticket: TicketMap<Open<Q, R>>,
    /// The number of requests in the stages `Read`, `Write` and `Settle`.
    submitted: usize,
    /// The number of requests in each [`Pool`].
    pools: [usize; 3],
    pub(crate) blocked: Blocked,
    pub(crate) admission: Admission,
    /// The number of tickets issued so far. They count from 1, and are never reused.
    tickets_issued: u64,
    /// [`Config::requests_max`](crate::Config::requests_max). The callers enforce it.
    requests_max: usize,
}

/// A request that has not completed.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Open<Q, R> {
    /// The recipient of the result.
    pub(crate) origin: Origin,
    /// The content of the request.
    pub(crate) ask: Q,
    /// `None` on a replica without forwarding, which relies on Raft's timeout. A request that is
    /// parked or blocked there has no timeout.
    pub(crate) deadline: Option<Deadline>,
    /// The retransmission timer, if the request is resent until a response arrives.
    pub(crate) resend: Option<Resend>,
    /// When it last took room in a window.
    pub(crate) started: Time,
    /// Whether it was repeated after an attempt that may have been executed.
    pub(crate) has_unsettled_attempt: bool,
    /// Whether it comes from a peer that may be unable to compute the reply.
    pub(super) needs_reply: bool,
    pub(super) plan_state: PlanState,
    /// Whether it has ever blocked, here or at the leader.
    is_waiter: bool,
    stage: Stage<R>,
}

/// The requests that share a limit.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Pool {
    /// Those of this node and its clients.
    Local,
    /// Those that peers have forwarded.
    Peers,
    /// Those that have blocked, here or at the leader. They stay in this pool until they end.
    Waiters,
}

/// The stage of an open request, which says what it waits for, and what it holds meanwhile.
///
/// A forwarded request gives its room up when it blocks at the leader, or when that leader is
/// replaced. Without forwarding, no request has room.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Stage<R> {
    /// To be planned or forwarded. Each sweep tries that again.
    Parked(Reservation),
    /// Its turn in a window.
    Queued(Claim),
    /// The leader's response to this attempt, or its entry.
    Forwarded(Attempt, Option<Room>),
    /// This node's state, which has yet to reach the committed entry of a forwarded write.
    Committed(Option<Room>),
    /// This node's state, which has yet to reach the entry that the leader has named for a read.
    Readable(Option<Room>),
    /// Raft's confirmation that the state is up to date.
    Read,
    /// The result of its command.
    Write(Option<Room>),
    /// The end of a membership change or leadership transfer, after which it gets this reply.
    Settle(R),
    /// A change of the machine's state. Such a request is *blocked*.
    Wait,
}

/// The right of a parked request to start without a wait.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Reservation {
    None,
    /// It has had its turn on this path.
    Turn(Path),
    /// It has kept the room of its last attempt.
    Room(Room),
}

impl<R> Stage<R> {
    /// Whether a request in this stage may be in a log.
    pub(crate) const fn may_be_executed(&self) -> bool {
        matches!(self, Self::Forwarded(..) | Self::Committed(_) | Self::Write(_) | Self::Settle(_))
    }

    /// The room that it takes in a window.
    #[inline]
    pub(crate) const fn room(&self) -> Option<Room> {
        match *self {
            Self::Parked(Reservation::Room(room)) => Some(room),
            Self::Forwarded(_, room)
            | Self::Committed(room)
            | Self::Readable(room)
            | Self::Write(room) => room,
            Self::Parked(_) | Self::Queued(_) | Self::Read | Self::Settle(_) | Self::Wait => None,
        }
    }

    /// Whether it is parked with a reservation for this path.
    pub(crate) fn has_reserved(&self, path: Path) -> bool {
        match self {
            Self::Parked(Reservation::Turn(granted)) => *granted == path,
            Self::Parked(Reservation::Room(room)) => room.path() == path,
            _ => false,
        }
    }
}

impl<Q, R> Open<Q, R> {
    /// Creates a parked request.
    pub(super) const fn new(
        origin: Origin,
        ask: Q,
        deadline: Option<Deadline>,
        resend: Option<Resend>,
        needs_reply: bool,
    ) -> Self {
        Self {
            origin,
            ask,
            deadline,
            resend,
            started: Time::ZERO,
            has_unsettled_attempt: false,
            needs_reply,
            plan_state: PlanState::Unchecked,
            is_waiter: false,
            stage: Stage::Parked(Reservation::None),
        }
    }

    /// Moves the request to the stage `Committed` or `Readable`, with its room. Returns `false` unless
    /// it was forwarded.
    pub(super) fn mark_confirmed(&mut self, stage: fn(Option<Room>) -> Stage<R>) -> bool {
        let Stage::Forwarded(_, room) = self.stage else {
            return false;
        };
        self.stage = stage(room);
        true
    }

    /// Parks the request with its room if it is forwarded, so that it is sent again.
    pub(super) fn abandon_attempt(&mut self) {
        if let Stage::Forwarded(_, room) = self.stage {
            self.stage = Stage::Parked(room.map_or(Reservation::None, Reservation::Room));
            self.has_unsettled_attempt = true;
        }
    }

    /// Takes the reply that the plan of a membership change or transfer has prepared. Call it when
    /// Raft has executed the request, which then completes like any write.
    pub(super) fn take_planned_reply(&mut self) -> Option<R> {
        if !matches!(self.stage, Stage::Settle(_)) {
            return None;
        }
        match mem::replace(&mut self.stage, Stage::Write(None)) {
            Stage::Settle(reply) => Some(reply),
            _ => None,
        }
    }

    pub(crate) const fn stage(&self) -> &Stage<R> {
        &self.stage
    }

    /// Whether the request has ever blocked.
    pub(crate) const fn is_waiter(&self) -> bool {
        self.is_waiter
    }

    /// Whether a node that drains rejects it, instead of letting it wait for room.
    pub(super) const fn may_be_turned_away(&self) -> bool {
        matches!(self.origin, Origin::Client(_)) && !self.has_unsettled_attempt
    }

    pub(super) const fn source(&self) -> Source {
        match self.origin {
            Origin::Peer(node, _) => Some(node),
            Origin::Client(_) | Origin::Own => None,
        }
    }

    const fn pool(&self) -> Pool {
        match self.origin {
            _ if self.is_waiter => Pool::Waiters,
            Origin::Peer(..) => Pool::Peers,
            Origin::Client(_) | Origin::Own => Pool::Local,
        }
    }

    const fn join_waiters(&mut self, pools: &mut [usize; 3]) {
        pools[self.pool() as usize] -= 1;
        pools[Pool::Waiters as usize] += 1;
        self.is_waiter = true;
    }
}

impl<Q, R> OpenRequests<Q, R> {
    pub(crate) fn new(requests_max: usize, window_bytes: usize) -> Self {
        Self {
            by_ticket: TicketMap::new(),
            submitted: 0,
            pools: [0; 3],
            blocked: Blocked::default(),
            admission: Admission::new(window_bytes),
            tickets_issued: 0,
            requests_max,
        }
    }

    pub(super) const fn next_ticket(&mut self) -> u64 {
        self.tickets_issued += 1;
        self.tickets_issued
    }

    /// Adds a new request, under a ticket that is not in use.
    pub(super) fn insert(&mut self, ticket: u64, open: Open<Q, R>) {
        self.pools[open.pool() as usize] += 1;
        self.by_ticket.insert(ticket, open);
    }

    /// Moves a request to a stage, from any other. Returns the former one, if the request is open.
    #[inline]
    pub(super) fn set_stage(&mut self, ticket: u64, stage: Stage<R>) -> Option<Stage<R>> {
        let (source, is_waiter) = self.get(ticket).map(|open| (open.source(), open.is_waiter))?;
        self.enter_stage(ticket, &stage, source, is_waiter);
        let former = mem::replace(&mut self.get_mut(ticket)?.stage, stage);
        self.leave_stage(ticket, &former, source, is_waiter);
        Some(former)
    }

    /// Moves a parked request to a stage in which it is in flight. `stalled` is the total of long
    /// steps.
    #[inline]
    pub(super) fn start(
        &mut self,
        ticket: u64,
        claim: Claim,
        now: Time,
        stalled: Duration,
        stage: impl FnOnce(Option<Room>) -> Stage<R>,
    ) {
        let Some(open) = self.by_ticket.get_mut(ticket) else {
            return;
        };
        let room = match open.stage {
            // A further copy of a forwarded request keeps the room of the first.
            Stage::Parked(Reservation::Room(room)) if room.path() == claim.path => room,
            _ => {
                open.started = now;
                self.admission.room_for(claim, stalled)
            }
        };
        self.set_stage(ticket, stage(Some(room)));
    }

    /// Frees the room of a forwarded request. Returns it, and when the request took it.
    pub(super) fn release_room(&mut self, ticket: u64) -> Option<(Room, Time)> {
        let open = self.by_ticket.get_mut(ticket)?;
        let Stage::Forwarded(_, room) = &mut open.stage else {
            return None;
        };
        let room = room.take()?;
        self.admission.leave(room);
        Some((room, open.started))
    }

    /// Blocks a request until the state changes. Returns its room, and when it took that.
    pub(super) fn block(&mut self, ticket: u64) -> Option<(Room, Time)> {
        let former = self.set_stage(ticket, Stage::Wait)?;
        let open = self.by_ticket.get_mut(ticket)?;
        open.join_waiters(&mut self.pools);
        Some((former.room()?, open.started))
    }

    /// Counts a forwarded request as a waiter. Returns it, unless there are too many.
    pub(super) fn mark_blocked_at_leader(&mut self, ticket: u64) -> Option<&mut Open<Q, R>> {
        let may_block = self.may_block(ticket);
        let open = self.by_ticket.get_mut(ticket).filter(|_| may_block)?;
        open.join_waiters(&mut self.pools);
        Some(open)
    }

    /// Parks a request, and frees its room.
    pub(super) fn park(&mut self, ticket: u64) {
        self.set_stage(ticket, Stage::Parked(Reservation::None));
    }

    pub(super) fn remove(&mut self, ticket: u64) -> Option<Open<Q, R>> {
        let open = self.by_ticket.remove(ticket)?;
        self.pools[open.pool() as usize] -= 1;
        self.leave_stage(ticket, &open.stage, open.source(), open.is_waiter);
        debug_assert!(
            self.len() > 0
                || self.submitted == 0 && self.blocked.is_empty() && self.admission.is_idle(),
            "the counts match the stages"
        );
        Some(open)
    }

    /// Removes all requests when the node stops. The counts are not used after that.
    pub(crate) fn take_all(&mut self) -> impl Iterator<Item = Open<Q, R>> + use<Q, R> {
        mem::replace(&mut self.by_ticket, TicketMap::new()).into_values()
    }

    pub(crate) fn get_mut(&mut self, ticket: u64) -> Option<&mut Open<Q, R>> {
        self.by_ticket.get_mut(ticket)
    }

    /// Records that a command or a snapshot has changed the machine's state.
    pub(crate) const fn note_state_change(&mut self) {
        self.blocked.note_state_change();
    }

    pub(crate) fn get(&self, ticket: u64) -> Option<&Open<Q, R>> {
        self.by_ticket.get(ticket)
    }

    pub(crate) fn contains(&self, ticket: u64) -> bool {
        self.by_ticket.get(ticket).is_some()
    }

    /// A copy of the tickets, in ascending order.
    pub(crate) fn tickets(&self) -> Vec<u64> {
        self.by_ticket.iter().map(|(ticket, _)| ticket).collect()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Open<Q, R>> {
        self.by_ticket.iter().map(|(_, open)| open)
    }

    pub(crate) fn len(&self) -> usize {
        self.by_ticket.len()
    }

    pub(crate) const fn is_full(&self, pool: Pool) -> bool {
        self.pools[pool as usize] >= self.requests_max
    }

    /// Whether any request may come from a peer.
    #[inline]
    pub(crate) const fn may_serve_peers(&self) -> bool {
        self.pools[Pool::Peers as usize] > 0 || self.pools[Pool::Waiters as usize] > 0
    }

    /// Whether a request may be blocked, by its plan or by its command.
    pub(crate) fn may_block(&self, ticket: u64) -> bool {
        !self.is_full(Pool::Waiters) || self.get(ticket).is_some_and(Open::is_waiter)
    }

    /// Whether a request may need the reply to a command, or need to know that it changed the
    /// state.
    pub(crate) fn needs_replies(&self) -> bool {
        self.submitted > 0 || !self.blocked.is_empty()
    }

    /// Updates the counts for a request that enters `stage`.
    #[inline]
    fn enter_stage(&mut self, ticket: u64, stage: &Stage<R>, source: Source, is_waiter: bool) {
        if let Some(room) = stage.room() {
            self.admission.enter(room);
        }
        match stage {
            Stage::Read | Stage::Write(_) | Stage::Settle(_) => {
                self.submitted += 1;
                if is_waiter && matches!(stage, Stage::Write(_)) {
                    self.blocked.note_submitted();
                }
            }
            Stage::Queued(claim) => self.admission.enqueue(source, ticket, *claim),
            Stage::Wait => self.blocked.insert(ticket),
            Stage::Parked(_) | Stage::Forwarded(..) | Stage::Committed(_) | Stage::Readable(_) => {}
        }
    }

    /// Updates the counts for a request that is no longer in `stage`.
    #[inline]
    fn leave_stage(&mut self, ticket: u64, stage: &Stage<R>, source: Source, is_waiter: bool) {
        if let Some(room) = stage.room() {
            self.admission.leave(room);
        }
        match stage {
            Stage::Read | Stage::Write(_) | Stage::Settle(_) => {
                self.submitted -= 1;
                if is_waiter && matches!(stage, Stage::Write(_)) {
                    self.blocked.note_settled();
                }
            }
            Stage::Queued(claim) => self.admission.dequeue(source, ticket, *claim),
            Stage::Wait => self.blocked.remove(ticket),
            Stage::Parked(_) | Stage::Forwarded(..) | Stage::Committed(_) | Stage::Readable(_) => {}
        }
    }
}
