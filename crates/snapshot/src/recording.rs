//! The participant role: records the local state and the state of the incoming channels.
//!
//! # Rules (Chandy and Lamport 1985, section 3.2)
//!
//! 1. *Marker-sending rule*: a process records its state and then sends one marker on each outgoing
//!    channel, before any further message.
//! 2. *Marker-receiving rule*: on the first marker of a snapshot a process records its state, and
//!    the state of that marker's channel is empty. Each later marker closes its channel. The state
//!    of that channel is the sequence of messages that arrived on it after the process recorded its
//!    own state.
//! 3. Each snapshot has its own recording. A message can belong to the channels of several.
//!
//! # Additions to the paper
//!
//! 4. *Stale markers are ignored*: on FIFO channels, every process sees the snapshots of one
//!    incarnation of an initiator in numerical order. So one number per initiator suffices to
//!    distinguish new markers from stale ones.
//! 5. *Bounds*: `recordings_max` and `channel_messages_max`. A recording that would exceed them is
//!    dropped, and the initiator is informed. The markers are sent anyway, so that no other node
//!    waits for them.
//! 6. A recording is dropped if it waits longer than `timeout_ns`, or if its initiator has begun a
//!    new incarnation.
//! 7. A recording notes the message counts of the outgoing channels with the state, and those of an
//!    incoming channel with its marker. See `counts.rs`.

use alloc::vec::Vec;
use core::mem;

use transport::internal::SortedMap;
use transport::{NodeId, Time, weakness};

use crate::counts::{Received, Run};
use crate::ledger::Arrival;
use crate::{AbortReason, ChannelState, LocalState, MessageCounts, SnapshotId};

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Recordings<S, M> {
    node: NodeId,
    recordings_max: usize,
    channel_messages_max: usize,
    /// The recordings in progress, oldest first.
    active: Vec<Recording<S, M>>,
    /// The newest snapshot of each initiator that has started on this node.
    latest_started: SortedMap<NodeId, Serial>,
}

/// The position of a snapshot among those of its initiator, which begins them in this order.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
struct Serial {
    incarnation: u64,
    number: u64,
}

impl Serial {
    const fn of(id: SnapshotId) -> Self {
        Self { incarnation: id.incarnation, number: id.number }
    }
}

/// The reason why a marker closes no channel.
pub(crate) enum UnexpectedMarker {
    /// Its snapshot is no longer recorded here.
    Late,
    /// Its channel is already closed.
    Duplicate,
}

/// One open snapshot at one process.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Recording<S, M> {
    id: SnapshotId,
    state: S,
    counts: MessageCounts,
    channels: Vec<Channel<M>>,
    deadline: Time,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Channel<M> {
    from: NodeId,
    /// The incarnation of the sender whose marker has arrived; `None` while the channel is
    /// recorded.
    closed_by: Option<u64>,
    messages: Vec<M>,
    /// Whether one of `messages` arrived after a later one.
    is_reordered: bool,
    /// The runs of those that another run had overtaken.
    overtaken: Vec<Run>,
}

/// The result of a finished recording: the local state, or the reason for the abort.
pub(crate) type RecordingResult<S, M> = (SnapshotId, Result<LocalState<S, M>, AbortReason>);

impl<S, M: Clone> Recordings<S, M> {
    pub(crate) const fn new(
        node: NodeId,
        recordings_max: usize,
        channel_messages_max: usize,
    ) -> Self {
        Self {
            node,
            recordings_max,
            channel_messages_max,
            active: Vec::new(),
            latest_started: SortedMap::new(),
        }
    }

    pub(crate) const fn is_full(&self) -> bool {
        self.active.len() >= self.recordings_max
    }

    pub(crate) const fn len(&self) -> usize {
        self.active.len()
    }

    /// The number of messages in all recordings.
    pub(crate) fn messages_len(&self) -> usize {
        let channels = self.active.iter().flat_map(|recording| &recording.channels);
        channels.map(|channel| channel.messages.len()).sum()
    }

    /// Rule 4: whether this process has begun the snapshot, or a newer one of that initiator.
    pub(crate) fn has_begun(&self, id: SnapshotId) -> bool {
        let newest = self.latest_started.get(&id.initiator);
        newest.is_some_and(|&newest| Serial::of(id) <= newest)
    }

    /// Whether this snapshot is being recorded.
    pub(crate) fn is_active(&self, id: SnapshotId) -> bool {
        self.active.iter().any(|recording| recording.id == id)
    }

    /// Rule 4: the newest snapshot of that initiator, if it is later than this one.
    pub(crate) fn later_than(&self, id: SnapshotId) -> Option<SnapshotId> {
        let &Serial { incarnation, number } = self.latest_started.get(&id.initiator)?;
        let newest = SnapshotId { incarnation, number, ..id };
        (newest > id).then_some(newest)
    }

    /// Rules 1, 4 and 5: begins a snapshot whose state `record` copies, on the channels from
    /// `senders`. `counts` is an error if the node cannot take part in any snapshot.
    pub(crate) fn begin(
        &mut self,
        id: SnapshotId,
        senders: &[NodeId],
        deadline: Time,
        counts: Result<MessageCounts, AbortReason>,
        record: impl FnOnce() -> S,
    ) -> Option<RecordingResult<S, M>> {
        // Even if the recording fails below, a later marker must not begin the snapshot again.
        self.latest_started.insert(id.initiator, Serial::of(id));

        // Rule 6: the snapshots of an initiator's earlier incarnation are over.
        self.active.retain(|recording| {
            recording.id.initiator != id.initiator || recording.id.incarnation == id.incarnation
        });
        let counts = match counts {
            Ok(counts) => counts,
            Err(reason) => return Some((id, Err(reason))),
        };
        if self.is_full() {
            let node = self.node;
            return Some((id, Err(AbortReason::RecordingsMax { node })));
        }

        let channel = |&from: &NodeId| Channel {
            from,
            closed_by: None,
            messages: Vec::new(),
            is_reordered: false,
            overtaken: Vec::new(),
        };
        self.active.push(Recording {
            id,
            state: record(),
            counts,
            channels: senders.iter().map(channel).collect(),
            deadline,
        });

        // A process without incoming channels has no marker to wait for.
        self.take_if_finished(self.active.len().saturating_sub(1))
    }

    /// Rule 2: a marker closes its channel. Returns the report if that was the last open one.
    pub(crate) fn close(
        &mut self,
        id: SnapshotId,
        from: NodeId,
        incarnation: u64,
        received: impl Iterator<Item = Received>,
    ) -> Result<Option<RecordingResult<S, M>>, UnexpectedMarker> {
        let index = self.active.iter().position(|recording| recording.id == id);
        let index = if weakness("snapshot-ids-mixed") {
            self.active.iter().position(|recording| recording.id.number == id.number)
        } else {
            index
        };
        let index = index.ok_or(UnexpectedMarker::Late)?;

        // The channel is FIFO, so every message that its sender sent before recording has now
        // arrived. All later ones are after the cut.
        let Recording { channels, counts, .. } = &mut self.active[index];
        let channel = channels
            .iter_mut()
            .find(|channel| channel.from == from && channel.closed_by.is_none())
            .ok_or(UnexpectedMarker::Duplicate)?;
        channel.closed_by = Some(incarnation);

        let is_reordered = channel.is_reordered;
        for run in received {
            let is_overtaken = channel.overtaken.contains(&run.run);
            counts.received.push((from, Received { is_reordered, is_overtaken, ..run }));
        }

        Ok(self.take_if_finished(index))
    }

    /// Rules 2 and 3: records a message that is delivered to the inner process.
    pub(crate) fn on_message(
        &mut self,
        from: NodeId,
        message: &M,
        arrival: Arrival,
    ) -> Vec<RecordingResult<S, M>> {
        let limit = self.channel_messages_max;
        let to = self.node;

        let mut ended = Vec::new();
        self.active.retain_mut(|recording| {
            // On an open channel, the message was sent before its sender's cut and arrives after
            // the local one. Neither recorded state includes it, so the channel state must.
            let mut channels = recording.channels.iter_mut();
            let ignores_marker = weakness("snapshot-records-after-marker");
            let open =
                channels.find(|it| it.from == from && (it.closed_by.is_none() || ignores_marker));
            let is_own = recording.id.initiator == to;
            let open = open.filter(|_| !(is_own && weakness("snapshot-own-channels-not-recorded")));
            let Some(channel) = open else {
                return true;
            };

            // Rule 5: a truncated channel would be a wrong snapshot, so the recording fails.
            if channel.messages.len() >= limit {
                let reason = AbortReason::ChannelFull { from, to };
                ended.push((recording.id, Err(reason)));
                return false;
            }
            channel.messages.push(message.clone());
            channel.is_reordered |= arrival == Arrival::Late;
            if let Arrival::Overtaken(run) = arrival
                && !channel.overtaken.contains(&run)
            {
                channel.overtaken.push(run);
            }
            true
        });
        ended
    }

    /// Rule 6: drops the recordings that have timed out, and names a missing marker for each.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RecordingResult<S, M>> {
        let node = self.node;
        let mut ended = Vec::new();
        self.active.retain(|recording| {
            if recording.deadline > now {
                return true;
            }

            let mut channels = recording.channels.iter();
            let open = channels.find(|channel| channel.closed_by.is_none());
            debug_assert!(open.is_some(), "active recording without an open channel");
            let from = open.map_or(node, |channel| channel.from);
            ended.push((recording.id, Err(AbortReason::MarkerMissing { node, from })));
            false
        });
        ended
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.active.iter().map(|recording| recording.deadline).min()
    }

    /// Removes and returns the recording at `index` if all its channels are closed.
    fn take_if_finished(&mut self, index: usize) -> Option<RecordingResult<S, M>> {
        let recording = self.active.get_mut(index)?;
        let all_closed = recording.channels.iter().all(|it| it.closed_by.is_some());
        if !all_closed {
            return None;
        }

        let closed = |Channel { from, closed_by, messages, .. }: Channel<M>| {
            debug_assert!(closed_by.is_some(), "finished recording with an open channel");
            ChannelState { from, incarnation: closed_by.unwrap_or(0), messages }
        };
        let channels = mem::take(&mut recording.channels).into_iter().map(closed).collect();
        let Recording { id, state, counts, .. } = self.active.remove(index);
        Some((id, Ok(LocalState { state, channels, counts })))
    }
}
