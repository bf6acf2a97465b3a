//! The messages of the inner process: numbers, counts and records them. See `ledger.rs`.

use transport::environment::EffectOf;
use transport::{Context, Effect, Input, NodeId, Process, Warning};

use super::Snapshotting;
use super::marks::TRAFFIC_BIT;
use crate::counts::{Run, Start};
use crate::incarnation::RANDOM_RANGE;
use crate::ledger::Arrival;
use crate::{
    AbortReason, Announcement, MessageNumber, Recorder, SnapshotEvent, SnapshotMessage,
    SnapshotRecord,
};

impl<P, R> Snapshotting<P, R>
where
    P: Process<Message: Clone>,
    R: Recorder<P, State: Clone>,
{
    /// Tells the peers to begin their counts anew. Reliable links report a restart themselves.
    pub(super) fn announce_start(&mut self, cx: &mut Context<'_, Self>) {
        if cx.links().is_some() {
            return;
        }

        let incarnation = self.incarnation.number;
        let is_vouched = cx.has_intact_log();
        let (start, random) = match incarnation {
            1 if is_vouched => (Start::First, 0),
            1 => (Start::EmptyLog, cx.choose(RANDOM_RANGE - 1) + 1),
            _ => (Start::Restart, cx.choose(RANDOM_RANGE)),
        };
        self.ledger.begin_run(Run::new(incarnation, random), start, is_vouched);
        if start == Start::First {
            return;
        }

        let announcement = self.ledger.announcement(self.node);
        self.ledger.hear(self.node, announcement, true);
        let is_neighbour = |node| self.senders.contains(node) || self.receivers.contains(node);
        for peer in self.members.iter().filter(|&peer| *peer != self.node && is_neighbour(peer)) {
            cx.send(*peer, SnapshotMessage::Started(announcement));
        }
    }

    pub(super) fn on_started(
        &mut self,
        from: NodeId,
        announcement: Announcement,
        cx: &mut Context<'_, Self>,
    ) {
        if self.is_member(from) {
            self.ledger.hear(from, announcement, true);
            self.inform(from, self.node, self.ledger.announcement(from), cx);
        }
    }

    /// Passes the announcement of the receiver `node` on to `sender`.
    pub(super) fn inform(
        &mut self,
        sender: NodeId,
        node: NodeId,
        announcement: Announcement,
        cx: &mut Context<'_, Self>,
    ) {
        if sender == self.node {
            self.on_running(sender, node, announcement);
        } else {
            cx.send(sender, SnapshotMessage::Running { node, announcement });
        }
    }

    pub(super) fn on_running(&mut self, from: NodeId, node: NodeId, announcement: Announcement) {
        if self.is_member(from) && self.is_member(node) {
            self.ledger.hear(node, announcement, false);
        }
    }

    /// Forwards an effect of the inner process.
    pub(super) fn forward(&mut self, effect: EffectOf<P>, cx: &mut Context<'_, Self>) {
        let Effect::Send { to, message, after } = effect else {
            let incarnation = self.stored_incarnation();
            let record = |record| SnapshotRecord { incarnation, record: Some(record) };
            return cx.forward(effect.map(
                SnapshotMessage::Process,
                SnapshotEvent::Process,
                record,
            ));
        };

        let message = if self.receivers.binary_search(&to).is_ok() {
            SnapshotMessage::Numbered { number: self.ledger.on_send(to), message }
        } else {
            self.on_omitted(self.node, to, cx);
            SnapshotMessage::Process(message)
        };

        // Rule 1: a message that overtook the marker would be received before the cut, although it
        // was sent after it.
        let after = after.max(self.marker_gate);
        cx.forward(Effect::Send { to, message, after });
    }

    /// Delivers a message to the inner process.
    pub(super) fn deliver(
        &mut self,
        from: NodeId,
        number: Option<MessageNumber>,
        message: P::Message,
        cx: &mut Context<'_, Self>,
    ) {
        if self.lacks_traffic_mark() {
            self.marks |= TRAFFIC_BIT;
            self.marker_gate = self.persist_incarnation(cx);
        }

        // A restore delivers recorded loopback messages before that channel opens.
        let mut arrival = Arrival::InOrder;
        if self.senders.binary_search(&from).is_ok() {
            arrival = number.map_or(arrival, |number| self.ledger.on_receive(from, number));
        } else if from != self.node {
            self.counts.messages_outside = self.counts.messages_outside.saturating_add(1);
            self.on_omitted(from, self.node, cx);
        }

        // Recording never delays a message: the process receives it at once, and the snapshot keeps
        // a copy.
        let ended = self.recordings.on_message(from, &message, arrival);
        self.report(ended, cx);
        self.step_process(Input::Message { from, message }, cx);
    }

    /// Handles a message on a channel that the topology omits.
    #[cold]
    fn on_omitted(&mut self, from: NodeId, to: NodeId, cx: &mut Context<'_, Self>) {
        let reason = if self.is_member(from) && self.is_member(to) {
            let reason = AbortReason::ChannelOmitted { from, to };
            self.ledger.on_damage(reason.clone());
            reason
        } else {
            // A node outside the snapshot has no cut that a message could cross backwards.
            let reason = AbortReason::NotAMember { from, to };
            self.ledger.on_loss(reason.clone());
            reason
        };

        if self.omitted.is_new((from, to)) {
            cx.warn(Warning::new("channel-omitted", reason));
        }
    }
}
