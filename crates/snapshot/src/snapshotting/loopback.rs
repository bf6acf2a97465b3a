//! The loopback channel, which carries a node's messages to itself.
//!
//! | state | event | action |
//! |---|---|---|
//! | closed | the process sends to its own node | persist that the channel is open, and then send |
//! | open | a snapshot begins | send a marker and record, as on any other channel |
//! | open | a restart | stay open |
//!
//! Invariant: a closed channel is empty. So it needs no marker, and the snapshots that began before
//! it opened rightly omit it. A message in the network can outlive its sender's crash, which is why
//! the state is durable before the first message leaves. A lost disk closes the channel: `Fifo`
//! then drops the earlier messages, and without `Fifo` they arrive unrecorded.

use alloc::vec::Vec;

use transport::{Context, Effect, Effects, NodeId, Process};

use super::Snapshotting;
use crate::Recorder;

/// Set in the `incarnation` of every record once the channel is open, because a checkpoint may
/// delete all earlier records. It is above `NUMBER_MAX`, and JSON still represents the sum exactly.
pub(super) const OPEN_BIT: u64 = 1 << 52;

impl<P, R> Snapshotting<P, R>
where
    P: Process<Message: Clone>,
    R: Recorder<P, State: Clone>,
{
    /// Whether these effects use the channel, although it is neither open nor configured.
    pub(super) fn needs_loopback(&self, effects: &Effects<P>) -> bool {
        let mut effects = effects.as_slice().iter();
        effects.any(|effect| matches!(effect, Effect::Send { to, .. } if *to == self.node))
            && self.receivers.binary_search(&self.node).is_err()
    }

    /// Opens the channel, and forwards the effects of the step that first uses it.
    pub(super) fn open_loopback(&mut self, effects: &mut Effects<P>, cx: &mut Context<'_, Self>) {
        self.add_loopback();

        // The records of the process already have their tokens, so they precede the wrapper's.
        let is_record =
            |effect: &_| matches!(effect, Effect::Persist { .. } | Effect::Checkpoint { .. });
        let (records, outputs): (Vec<_>, Vec<_>) = effects.drain().partition(is_record);
        for record in records {
            cx.forward(self.wrap_effect(record));
        }

        self.marker_gate = self.persist_incarnation(cx);
        for output in outputs {
            cx.forward(self.wrap_effect(output));
        }
    }

    /// Includes the channel in the snapshots that begin from now on.
    pub(super) fn add_loopback(&mut self) {
        self.has_loopback = true;
        insert_sorted(&mut self.senders, self.node);
        insert_sorted(&mut self.receivers, self.node);
    }

    /// The `incarnation` of a new record.
    pub(super) const fn stored_incarnation(&self) -> u64 {
        self.incarnation.number | if self.has_loopback { OPEN_BIT } else { 0 }
    }
}

fn insert_sorted(nodes: &mut Vec<NodeId>, node: NodeId) {
    if let Err(index) = nodes.binary_search(&node) {
        nodes.insert(index, node);
    }
}
