//! The initiator's side of the wrapper: from a request to its final event. `waiting.rs` has the
//! states of a request, and `collection.rs` the rules for reports.

use alloc::boxed::Box;
use alloc::vec::Vec;

use transport::{Context, NodeId, Process, RequestId};

use super::{Event, Snapshotting};
use crate::collection::{Completion, Missed, UnexpectedReport};
use crate::incarnation::{NUMBER_MAX, is_valid_number};
use crate::waiting::Pending;
use crate::{
    AbortReason, GlobalSnapshot, Recorder, Report, SnapshotEvent, SnapshotId, SnapshotMessage,
};

/// A snapshot that hit a concurrency limit is retried after a random delay of at most `timeout_ns`
/// divided by this.
const RETRY_DELAY_DIVISOR: u64 = 16;

type Outcome<P, R> =
    Result<GlobalSnapshot<<R as Recorder<P>>::State, <P as Process>::Message>, AbortReason>;

impl<P, R> Snapshotting<P, R>
where
    P: Process<Message: Clone>,
    R: Recorder<P, State: Clone>,
{
    pub(super) fn take(&mut self, request: RequestId, cx: &mut Context<'_, Self>) {
        let reason = if self.collections.has_request(request) || self.waiting.has_request(request) {
            AbortReason::RepeatedId
        } else if self.waiting.is_full() {
            AbortReason::RecordingsMax { node: self.node }
        } else if self.number >= NUMBER_MAX {
            AbortReason::NumbersExhausted
        } else {
            let deadline = cx.now().plus_nanos(self.timeout_ns);
            let after = self.newest_own();
            return self.waiting.push(Pending { request, deadline, after, has_failed: false });
        };
        cx.emit_early(SnapshotEvent::Aborted { id: request, snapshot: None, reason });
    }

    /// Starts a snapshot for the waiting requests, if the concurrency limit allows it.
    pub(super) fn begin_own(&mut self, cx: &mut Context<'_, Self>) {
        let has_capacity = !self.recordings.is_full() && self.collections.len() < self.own_max;
        if !has_capacity || self.number >= NUMBER_MAX {
            return;
        }
        let Some(requests) = self.waiting.take(cx.now()) else {
            return;
        };

        self.number = self.number.saturating_add(1);
        let id = self.newest_own();

        let deadline = cx.now().plus_nanos(self.timeout_ns);
        self.counts.snapshots_begun = self.counts.snapshots_begun.saturating_add(1);
        self.collections.begin(requests, id, deadline);
        // The initiator is a participant too, one that records without having received a marker.
        self.begin(id, cx);
        for &member in &self.unreachable {
            cx.send(member, SnapshotMessage::Begin { id });
        }
    }

    const fn newest_own(&self) -> SnapshotId {
        let incarnation = self.incarnation.number;
        SnapshotId { initiator: self.node, incarnation, number: self.number }
    }

    /// Lets waiting requests share the snapshot `id`, whose initiator's marker has just arrived.
    /// `Join` precedes the report, so it reaches the initiator before the snapshot can complete.
    pub(super) fn join(&mut self, id: SnapshotId, cx: &mut Context<'_, Self>) {
        if self.waiting.join(id, cx.now().plus_nanos(self.timeout_ns)) {
            cx.send(id.initiator, SnapshotMessage::Join { id });
        }
    }

    /// Handles `Outdated`: a participant has seen a later snapshot ID of this node, so the node
    /// lost its disk and restarted its numbering. Starts an incarnation above that ID.
    pub(super) fn on_outdated(&mut self, newest: SnapshotId, cx: &mut Context<'_, Self>) {
        let SnapshotId { initiator, incarnation, number } = newest;
        let is_later = (incarnation, number) > (self.incarnation.number, self.number);
        if initiator != self.node || !is_later || !is_valid_number(incarnation.saturating_add(1)) {
            return;
        }

        self.incarnation.number = incarnation.saturating_add(1);
        self.number = 0;
        self.incarnation.token = Some(self.persist_incarnation(cx));

        // Participants ignore the snapshots in progress as stale, so their requests start over.
        self.waiting.retry(self.collections.abort_all(), cx.now());
    }

    pub(super) fn on_report(
        &mut self,
        from: NodeId,
        report: Report<R::State, P::Message>,
        cx: &mut Context<'_, Self>,
    ) {
        match self.collections.on_report(from, report) {
            Ok(completion) => self.publish(completion, cx),
            Err(UnexpectedReport) => {
                self.counts.reports_late = self.counts.reports_late.saturating_add(1)
            }
        }
    }

    /// Sends the result of a snapshot of this node to its clients, and to the nodes that joined it.
    pub(super) fn publish(
        &mut self,
        completion: Option<Completion<R::State, P::Message>>,
        cx: &mut Context<'_, Self>,
    ) {
        let Some(completion) = completion else {
            return;
        };

        self.inform_peers(&completion, cx);
        let Completion { requests, id, outcome, .. } = completion;

        // These failures are transient, so the clients need not see them.
        if let Err(AbortReason::RecordingsMax { .. } | AbortReason::RestartUnannounced { .. }) =
            outcome
        {
            return self.retry(requests, id, outcome, cx);
        }
        self.complete(requests, id, outcome, cx);
    }

    /// Handles `Ignored`: the snapshot cannot complete, but one with a new ID can.
    pub(super) fn on_ignored(&mut self, from: NodeId, id: SnapshotId, cx: &mut Context<'_, Self>) {
        if let Some(completion) = self.collections.abort_without_report(from, id) {
            self.inform_peers(&completion, cx);
            self.retry(completion.requests, id, completion.outcome, cx);
        }
    }

    /// Relays the announcements that the snapshot lacked, and sends its result to the nodes that
    /// joined it.
    fn inform_peers(
        &mut self,
        completion: &Completion<R::State, P::Message>,
        cx: &mut Context<'_, Self>,
    ) {
        for &Missed { from, to, announcement } in &completion.missed {
            self.inform(from, to, announcement, cx);
        }
        for &node in &completion.joined {
            let outcome = Box::new(completion.outcome.clone());
            cx.send(node, SnapshotMessage::Outcome { id: completion.id, outcome });
        }
    }

    /// Requeues the requests, unless they have timed out.
    fn retry(
        &mut self,
        requests: Vec<Pending>,
        id: SnapshotId,
        outcome: Outcome<P, R>,
        cx: &mut Context<'_, Self>,
    ) {
        let now = cx.now();
        let (late, mut requests): (Vec<Pending>, Vec<Pending>) =
            requests.into_iter().partition(|it| it.deadline <= now);
        if !requests.is_empty() {
            // A relayed announcement usually arrives before the next marker. But
            // initiators that collided would collide again after equal delays.
            let is_immediate = matches!(outcome, Err(AbortReason::RestartUnannounced { .. }))
                && !requests.iter().any(|it| it.has_failed);
            let wait_ns =
                if is_immediate { 0 } else { cx.choose(self.timeout_ns / RETRY_DELAY_DIVISOR + 1) };
            requests.iter_mut().for_each(|it| it.has_failed = true);
            self.waiting.retry(requests, now.plus_nanos(wait_ns));
        }
        self.complete(late, id, outcome, cx);
    }

    pub(super) fn complete(
        &self,
        mut requests: Vec<Pending>,
        snapshot_id: SnapshotId,
        outcome: Outcome<P, R>,
        cx: &mut Context<'_, Self>,
    ) {
        // Move the snapshot into the last response, so that a single request needs no clone.
        let Some(last) = requests.pop() else {
            return;
        };
        for pending in requests {
            cx.emit(event::<P, R>(pending, snapshot_id, outcome.clone()));
        }
        cx.emit(event::<P, R>(last, snapshot_id, outcome));
    }

    /// Handles a peer's request to share a snapshot that this node initiated.
    pub(super) fn on_join(&mut self, from: NodeId, id: SnapshotId, cx: &mut Context<'_, Self>) {
        if self.is_member(from) && !self.collections.join(from, id) {
            // The snapshot ended before the sender's report arrived, so it has failed.
            let missing = Vec::new();
            let outcome = Box::new(Err(AbortReason::Timeout { missing }));
            cx.send(from, SnapshotMessage::Outcome { id, outcome });
        }
    }

    /// Handles the result of a snapshot that this node has joined.
    pub(super) fn on_outcome(
        &mut self,
        from: NodeId,
        id: SnapshotId,
        outcome: Outcome<P, R>,
        cx: &mut Context<'_, Self>,
    ) {
        let requests = if from == id.initiator { self.waiting.end(id) } else { Vec::new() };
        if requests.is_empty() {
            self.counts.reports_late = self.counts.reports_late.saturating_add(1);
        } else if outcome.is_err() {
            // The failed snapshot belonged to another initiator, so this node's own may still
            // succeed.
            self.retry(requests, id, outcome, cx);
        } else {
            self.complete(requests, id, outcome, cx);
        }
    }
}

fn event<P, R>(pending: Pending, snapshot_id: SnapshotId, outcome: Outcome<P, R>) -> Event<P, R>
where
    P: Process,
    R: Recorder<P>,
{
    let id = pending.request;
    match outcome {
        Ok(snapshot) => SnapshotEvent::Taken { id, snapshot: Box::new(snapshot) },
        Err(reason) => SnapshotEvent::Aborted { id, snapshot: Some(snapshot_id), reason },
    }
}
