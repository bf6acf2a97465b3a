//! The table of open requests, and the stage of each. `requests` describes the transitions.
//!
//! A *ticket* is a node's internal ID for an open request. A [`Routed`](crate::Routed) node numbers
//! its requests in the order of their arrival. Without forwarding, the ticket is the client's
//! request ID.
//!
//! # State
//!
//! Owns [`OpenRequests`], and changes nothing else. Stages change only through the methods here.
//! Until the node stops, the count of submitted requests and the set of blocked ones match the
//! stages, provided that callers respect the stage that each method requires. That is not checked.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem;

use crate::message::{Attempt, Origin};
use crate::routes::{Deadline, Resend};

/// The requests that have not completed. `Q` is the machine's request, and `R` its reply.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct OpenRequests<Q, R> {
    by_ticket: BTreeMap<u64, Open<Q, R>>,
    /// The number of requests in the stages `Read`, `Write` and `Settle`.
    submitted: usize,
    blocked: Blocked,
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
    stage: Stage<R>,
}

/// The stage of an open request, which says what it waits for.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Stage<R> {
    /// To be planned or forwarded. Each sweep tries that again. This includes the requests that
    /// `requests` calls *held* and *probing*: the stage does not record the reason for the wait.
    Parked,
    /// The leader's response to this attempt.
    Forwarded(Attempt),
    /// Raft's confirmation that the state is up to date.
    Read,
    /// The result of its command.
    Write,
    /// The end of a membership change or leadership transfer, after which it gets this reply.
    Settle(R),
    /// A change of the machine's state. Such a request is *blocked*.
    Wait,
}

/// The blocked requests. Each change of the state begins a *pass*, which plans all of them again,
/// over several steps if necessary.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Blocked {
    /// Exactly the requests in the stage `Wait`.
    tickets: BTreeSet<u64>,
    /// Whether the state has changed since the last pass began.
    has_state_changed: bool,
    /// The number of requests that the pass has yet to plan.
    replans_due: usize,
    /// The pass continues with the first ticket from this one on, and wraps around.
    cursor: u64,
}

impl<Q, R> Open<Q, R> {
    /// Creates a parked request.
    pub(super) const fn new(
        origin: Origin,
        ask: Q,
        deadline: Option<Deadline>,
        resend: Option<Resend>,
    ) -> Self {
        Self { origin, ask, deadline, resend, stage: Stage::Parked }
    }

    /// Records that this request was sent to the leader. It must be parked, because no count is
    /// updated. The caller, `route`, gets only new requests and those that a sweep finds parked.
    pub(crate) fn mark_forwarded(&mut self, attempt: Attempt) {
        self.stage = Stage::Forwarded(attempt);
    }

    /// Parks the request if it is forwarded, so that it is sent again.
    pub(crate) fn abandon_attempt(&mut self) {
        if matches!(self.stage, Stage::Forwarded(_)) {
            self.stage = Stage::Parked;
        }
    }

    /// Takes the reply that the plan of a membership change or transfer has prepared. Call it when
    /// Raft has executed the request, which then completes like any write.
    ///
    /// The stage must be `Write` or `Settle`, as it is for every request that Raft executes: Raft
    /// confirms reads with another event. It becomes `Write`, and so still counts as submitted.
    pub(super) fn take_planned_reply(&mut self) -> Option<R> {
        match mem::replace(&mut self.stage, Stage::Write) {
            Stage::Settle(reply) => Some(reply),
            _ => None,
        }
    }

    pub(crate) const fn stage(&self) -> &Stage<R> {
        &self.stage
    }
}

impl<Q, R> OpenRequests<Q, R> {
    pub(super) fn new(requests_max: usize) -> Self {
        Self {
            by_ticket: BTreeMap::new(),
            submitted: 0,
            blocked: Blocked::default(),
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
        self.by_ticket.insert(ticket, open);
    }

    /// Moves a parked or forwarded request to the stage `Read`, `Write` or `Settle`. Returns
    /// whether the request is open.
    pub(super) fn mark_submitted(&mut self, ticket: u64, stage: Stage<R>) -> bool {
        debug_assert!(
            matches!(stage, Stage::Read | Stage::Write | Stage::Settle(_)),
            "only these stages count as submitted"
        );
        let Some(open) = self.by_ticket.get_mut(&ticket) else {
            return false;
        };
        open.stage = stage;
        self.submitted += 1;
        true
    }

    /// Blocks a request until the state changes.
    pub(super) fn block(&mut self, ticket: u64) {
        if let Some(open) = self.by_ticket.get_mut(&ticket) {
            let former = mem::replace(&mut open.stage, Stage::Wait);
            self.leave_stage(ticket, &former);
            self.blocked.tickets.insert(ticket);
        }
    }

    /// Moves a request back to the parked stage, from any other.
    pub(crate) fn park(&mut self, ticket: u64) {
        if let Some(open) = self.by_ticket.get_mut(&ticket) {
            let former = mem::replace(&mut open.stage, Stage::Parked);
            self.leave_stage(ticket, &former);
        }
    }

    pub(crate) fn remove(&mut self, ticket: u64) -> Option<Open<Q, R>> {
        let open = self.by_ticket.remove(&ticket)?;
        self.leave_stage(ticket, &open.stage);
        Some(open)
    }

    /// Removes all requests when the node stops. The counts are not used after that.
    pub(super) fn take_all(&mut self) -> impl Iterator<Item = Open<Q, R>> + use<Q, R> {
        mem::take(&mut self.by_ticket).into_values()
    }

    pub(crate) fn get_mut(&mut self, ticket: u64) -> Option<&mut Open<Q, R>> {
        self.by_ticket.get_mut(&ticket)
    }

    /// Records that a command or a snapshot has changed the machine's state.
    pub(super) const fn note_state_change(&mut self) {
        self.blocked.has_state_changed = true;
    }

    /// Begins a pass over the blocked requests, if the state has changed.
    pub(super) fn begin_pass_if_changed(&mut self) {
        if mem::take(&mut self.blocked.has_state_changed) {
            self.blocked.replans_due = self.blocked.tickets.len();
        }
    }

    /// Parks the next request of the pass, and returns its ticket. A replan must be due.
    pub(super) fn unblock_next(&mut self) -> Option<u64> {
        let Blocked { tickets, replans_due, cursor, .. } = &mut self.blocked;
        let Some(&ticket) = tickets.range(*cursor..).next().or(tickets.first()) else {
            // The remaining requests have completed since the pass began.
            self.end_pass();
            return None;
        };

        // No overflow: a client's ID becomes a ticket only if it is below the reserved `ALARM`.
        *cursor = ticket + 1;
        *replans_due -= 1;
        if *replans_due == 0 {
            self.end_pass();
        }
        self.park(ticket);
        Some(ticket)
    }

    /// Ends the pass. The next one begins with the lowest ticket.
    pub(super) const fn end_pass(&mut self) {
        self.blocked.replans_due = 0;
        self.blocked.cursor = 0;
    }

    pub(crate) fn get(&self, ticket: u64) -> Option<&Open<Q, R>> {
        self.by_ticket.get(&ticket)
    }

    pub(super) fn contains(&self, ticket: u64) -> bool {
        self.by_ticket.contains_key(&ticket)
    }

    /// A copy of the tickets, in ascending order.
    pub(crate) fn tickets(&self) -> Vec<u64> {
        self.by_ticket.keys().copied().collect()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Open<Q, R>> {
        self.by_ticket.values()
    }

    pub(super) fn len(&self) -> usize {
        self.by_ticket.len()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.by_ticket.len() >= self.requests_max
    }

    /// Whether another request may be blocked, by its plan or by its command.
    ///
    /// The table can exceed `requests_max`. A replica without forwarding checks `is_full`
    /// only while it holds requests, and a node's own requests are admitted without that check.
    pub(super) fn may_block(&self) -> bool {
        self.blocked.tickets.len() < self.requests_max
    }

    /// Whether a request may need the reply to a command, or need to know that it changed the
    /// state.
    pub(super) fn needs_replies(&self) -> bool {
        self.submitted > 0 || !self.blocked.tickets.is_empty()
    }

    /// Whether the state has changed since the last pass began.
    pub(super) const fn has_state_changed(&self) -> bool {
        self.blocked.has_state_changed
    }

    /// The number of blocked requests that the pass has yet to plan.
    pub(super) const fn replans_due(&self) -> usize {
        self.blocked.replans_due
    }

    /// Updates the counts for a request that is no longer in `stage`.
    fn leave_stage(&mut self, ticket: u64, stage: &Stage<R>) {
        match stage {
            Stage::Read | Stage::Write | Stage::Settle(_) => self.submitted -= 1,
            Stage::Wait => {
                self.blocked.tickets.remove(&ticket);
            }
            Stage::Parked | Stage::Forwarded(_) => {}
        }
    }
}
