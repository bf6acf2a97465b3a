//! Read rounds: a [`Routed`](crate::Routed) node confirms many reads with one Raft read.
//!
//! | event | effect |
//! |---|---|
//! | a request is planned as a read | it is queued for the next round |
//! | no round is in flight, and reads are queued | they form a round, and Raft receives one read |
//! | Raft confirms the round | the machine serves its reads, over several steps if necessary |
//! | Raft rejects the round | each of its reads is rejected or retried |
//!
//! # Invariant
//!
//! A read waits for a round that begins after it. A round that is in flight may have been confirmed
//! before the request arrived, and so miss a write that was acknowledged in between.
//!
//! # State
//!
//! Owns [`ReadRounds`]. It also submits requests in `open`, and returns an interrupted round to the
//! backlog of the `applier`.

use alloc::vec::Vec;
use core::mem;

use raft_core::{Event, Index, Request};
use transport::{Context, Input, NodeId, Token};

use super::PlanState;
use crate::message::{Resolution, Wire};
use crate::replica::{ROUND, ReplicaProcess};
use crate::requests::open::Stage;
use crate::{Machine, Refusal, Replica};

/// The tickets of the batched reads. A ticket stays here even if its request times out.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct ReadRounds {
    /// The unserved reads of the round in flight. Empty if there is no such round.
    in_flight: Vec<u64>,
    /// The reads that have arrived since the last round began.
    queued: Vec<u64>,
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Serves a parked request from this node's state, after the next round.
    pub(crate) fn join_read_round<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        cx: &mut Context<'_, P>,
    ) {
        let is_open = self.open.set_stage(ticket, Stage::Read).is_some();
        if is_open {
            self.reads.queued.push(ticket);
            self.start_read_round(cx);
        }
    }

    /// Parks the reads whose round has not begun, after a leader change. A deposed leader planned
    /// them with a stale state and clock, so they could see a lease that has expired.
    pub(crate) fn park_queued_reads(&mut self) {
        // With follower reads, the machine must tolerate a stale plan anyway.
        if self.forwarding.reads_locally {
            return;
        }
        for ticket in mem::take(&mut self.reads.queued) {
            self.open.park(ticket);
        }
    }

    /// Issues one Raft read for all queued reads, unless a round is in flight.
    pub(crate) fn start_read_round<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let ReadRounds { in_flight, queued } = &mut self.reads;
        if in_flight.is_empty() && !queued.is_empty() {
            mem::swap(in_flight, queued);
            self.step_raft(Input::Request(Request::Read { id: ROUND }), cx);
        }
    }

    /// Serves the reads of the round that Raft has confirmed at `index`, until the step should
    /// yield.
    pub(crate) fn serve_read_round<P: ReplicaProcess<M>>(
        &mut self,
        index: Index,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let mut tickets = mem::take(&mut self.reads.in_flight);
        let mut served = 0;
        for &ticket in &tickets {
            self.serve_read(ticket, after, cx);
            served += 1;
            if cx.should_yield() {
                break;
            }
        }

        tickets.drain(..served);
        if !tickets.is_empty() {
            self.applier.resume_first(Event::Readable { id: ROUND, index }, after);
        }
        self.reads.in_flight = tickets;
    }

    /// Ends the round that Raft has rejected.
    pub(crate) fn reject_read_round<P: ReplicaProcess<M>>(
        &mut self,
        refusal: Refusal,
        leader: Option<NodeId>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        for ticket in mem::take(&mut self.reads.in_flight) {
            self.finish(ticket, Resolution::Refused(refusal, leader), after, cx);
        }
    }

    /// Serves one confirmed read, if it is still open.
    pub(crate) fn serve_read<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let is_provisional =
            self.open.get(ticket).is_some_and(|it| it.plan_state == PlanState::Provisional);
        if is_provisional && !self.confirm_read(ticket, cx) {
            return;
        }
        if let Some(open) = self.open.get(ticket) {
            let resolution = match self.position_for(open.origin).filter(|_| !open.needs_reply) {
                Some(position) => Resolution::Readable(position),
                None => Resolution::Done(self.machine.read(&open.ask)),
            };
            self.finish(ticket, resolution, after, cx);
        }
    }
}
