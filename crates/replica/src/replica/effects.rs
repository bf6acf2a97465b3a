//! Raft's effects: the replica calls its Raft node, relays the node's messages and records, and
//! passes each of its events to the module that it concerns.
//!
//! # State
//!
//! Owns `effects`, and is the only module that steps `raft`. It reports events to `alarms`,
//! `health`, `marker`, `snapshots` and the modules of `requests`.

use core::mem;

use raft_core::{Index, Outcome, Raft, Term};
use transport::{Context, Effect, Effects, Input, NodeId, Process, RequestId, Time, Token};

use super::{CHECK, HANDOVER, ROUND, Replica, ReplicaProcess};
use crate::message::{MessageOf, Resolution, Wire};
use crate::{Event, Machine, Message, Refusal};

/// Raft's response to a request of the health check or of a handover.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum RaftResponse {
    Confirmed,
    Rejected,
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Steps the Raft node, and executes its effects.
    pub(crate) fn step_raft<P: ReplicaProcess<M>>(
        &mut self,
        input: Input<Raft<M::Command>>,
        cx: &mut Context<'_, P>,
    ) {
        self.call_raft(cx, |raft, cx| raft.step(input, cx));
    }

    /// Calls a method of the Raft node, and executes its effects.
    #[inline]
    pub(crate) fn call_raft<P: ReplicaProcess<M>>(
        &mut self,
        cx: &mut Context<'_, P>,
        call: impl FnOnce(&mut Raft<M::Command>, &mut Context<'_, Raft<M::Command>>),
    ) {
        let mut effects = mem::take(&mut self.effects);
        let previous = self.raft.log().last().index;
        cx.nested_sharing(&mut effects, |cx| {
            call(&mut self.raft, cx);
            if W::IS_ROUTED
                && self.open.may_serve_peers()
                && previous < self.raft.log().last().index
            {
                self.results.tag_proposals(previous, &self.open, &mut self.raft, cx);
            }
        });
        self.execute_effects(effects, cx);
    }

    #[inline]
    fn execute_effects<P: ReplicaProcess<M>>(
        &mut self,
        mut effects: Effects<Raft<M::Command>>,
        cx: &mut Context<'_, P>,
    ) {
        for effect in effects.drain() {
            match effect {
                Effect::Emit { event, after } => self.dispatch_event(event, after, cx),
                // The message still waits for the record `after`. Otherwise a vote could be sent
                // before it is durable.
                Effect::Send { to, message, after } => {
                    if let Some(message) = Wire::send(self.attach_tags(message)) {
                        cx.forward(Effect::Send { to, message, after });
                    }
                }
                Effect::Persist { token, record } => cx.forward(Effect::Persist { token, record }),
                Effect::Checkpoint { token, record, keep_from } => {
                    let keep_from = self.marker.on_checkpoint(keep_from);
                    cx.forward(Effect::Checkpoint { token, record, keep_from })
                }
            }
        }
        self.effects = effects;
        self.end_applying(cx);
    }

    #[inline(always)]
    fn attach_tags(&self, message: raft_core::Message<M::Command>) -> MessageOf<M> {
        if W::IS_ROUTED { self.results.tags.attach(message) } else { Message::Raft(message) }
    }

    /// Sends a message once the record `after` is durable, if the message type can carry it.
    #[inline(always)]
    pub(crate) fn send<P: ReplicaProcess<M>>(
        &self,
        to: NodeId,
        message: MessageOf<M>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        if let Some(message) = Wire::send(message) {
            cx.send_after(to, message, after);
        }
    }

    /// Handles an event whose turn has come. Its results wait until the record `after` is durable.
    pub(super) fn on_raft_event<P: ReplicaProcess<M>>(
        &mut self,
        event: raft_core::Event<M::Command>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        use raft_core::Event as RaftEvent;

        match event {
            RaftEvent::Committed(batch) => self.apply(batch, cx),
            RaftEvent::Restore { position, commands, is_first, is_last } => {
                self.load(position.index, &commands, is_first, is_last);
                self.applier.note_advance();
                self.reset_clock(cx);
            }
            // Only the snapshot schedule needs it, and `dispatch_event` has passed it on.
            RaftEvent::Snapshotted { .. } => {}

            RaftEvent::Proposed { id, outcome } => match outcome {
                Outcome::Committed { index, .. } => self.on_executed(id, Some(index), after, cx),
                Outcome::Lost { .. } => self.on_failed(id, Resolution::NotTaken, after, cx),
                // The entry may still commit, so a retry could execute the write twice.
                Outcome::Unknown { .. } => self.on_failed(id, Resolution::Unknown, after, cx),
            },
            RaftEvent::Transferred { id } => self.on_executed(id, None, after, cx),
            RaftEvent::Readable { id: id @ (CHECK | HANDOVER), .. } if W::IS_ROUTED => {
                self.on_own_response(id, RaftResponse::Confirmed, cx.now());
            }
            RaftEvent::Readable { id: ROUND, index } => self.serve_read_round(index, after, cx),
            RaftEvent::Readable { id, .. } => self.serve_read(id.0, after, cx),
            RaftEvent::Refused { request, leader, refusal } => {
                self.on_rejected(&request, refusal, leader, after, cx);
            }

            RaftEvent::Members { index, members } => {
                self.note_members(&members);
                cx.emit_after(Event::Members { index, members }.into(), after);
            }
            RaftEvent::Leader { term, leader } => self.on_leader_change(term, leader, after, cx),
        }
    }

    /// Handles Raft's rejection of a request.
    fn on_rejected<P: ReplicaProcess<M>>(
        &mut self,
        request: &raft_core::Request<M::Command>,
        refusal: raft_core::Refusal,
        leader: Option<NodeId>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        use raft_core::Request::{Read, Snapshot, Transfer};

        let id = request.id();
        match request {
            Read { id: CHECK | HANDOVER } | Transfer { id: HANDOVER, .. } if W::IS_ROUTED => {
                self.on_own_response(id, RaftResponse::Rejected, cx.now());
            }
            Snapshot { .. } => self.abandon_snapshot(),
            _ if id == ROUND => self.reject_read_round(Refusal::Raft(refusal), leader, after, cx),
            _ => {
                // The machine may have a reply of its own for this rejection.
                let open = self.open.get(id.0);
                let reply = open.and_then(|open| self.machine.refused(&open.ask, refusal));
                let rejection = Resolution::Refused(Refusal::Raft(refusal), leader);
                self.on_failed(id, reply.map_or(rejection, Resolution::Done), after, cx);
            }
        }
    }

    /// Ends a client's request or an alarm that Raft has not, or not certainly, executed.
    fn on_failed<P: ReplicaProcess<M>>(
        &mut self,
        id: RequestId,
        resolution: Resolution<M::Reply>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        self.alarms.note_ended(id);
        self.finish(id.0, resolution, after, cx);
    }

    /// Passes the response to the request [`CHECK`] or [`HANDOVER`] to its owner.
    fn on_own_response(&mut self, id: RequestId, response: RaftResponse, now: Time) {
        match &mut self.health {
            Some(health) if id == CHECK => health.on_response(response),
            _ => self.on_handover_response(response, now),
        }
    }

    fn on_leader_change<P: ReplicaProcess<M>>(
        &mut self,
        term: Term,
        leader: Option<NodeId>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        // Any open request may need another route now.
        self.park_queued_reads();
        self.note_own_transfer(term, cx.now());
        self.sweep.schedule_now();

        // Only the first leader of a cluster inherits no requests.
        if W::IS_ROUTED && self.leads() && self.raft.log().last().index > Index(1) {
            self.open.admission.begin_leading(cx.now());
        }

        // The node may have missed entries, and must catch up again before it is ready.
        if let Some(health) = &mut self.health {
            health.mark_stale();
        }
        cx.emit_after(Event::Leader { term, leader }.into(), after);
    }
}
