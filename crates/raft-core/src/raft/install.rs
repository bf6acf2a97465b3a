//! Snapshot transfer: the leader's flow control and loss detection for one peer.
//!
//! A timeout cannot distinguish a lost chunk from a slow link, and retransmitting on a slow link
//! only lengthens its queue. The leader therefore retransmits only on evidence of loss:
//!
//! | condition | action of the leader |
//! |---|---|
//! | fewer than [`IN_FLIGHT_MAX`] chunks are unacknowledged, and `slow_start` allows another | sends the next chunk |
//! | no progress for an election timeout | sends a *probe*: an empty chunk in a new round, queued behind the others |
//! | a response in that round or later lacks commands sent before the probe | resumes from the peer's offset |
//! | a response has a lower offset than an earlier one | resumes from that offset, because the peer has restarted |
//!
//! If the link reorders messages, a probe can overtake a chunk. That only causes a retransmission.

use transport::Time;

use super::chunk_groups::ChunkGroups;
use super::link_delay::transmit_ns_max;
use super::slow_start::SlowStart;
use crate::{Index, Position};

/// The maximum number of unacknowledged chunks. It is small so that they do not delay heartbeats
/// and appends.
pub(super) const IN_FLIGHT_MAX: usize = 4;

/// The state of a snapshot transfer to one peer. Offsets count commands, from 1.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Install {
    pub(super) position: Position,
    /// The last command that the peer has.
    pub(super) held: Index,
    /// The last command sent; `None` before the first chunk.
    sent: Option<Index>,
    /// The last command of each unacknowledged chunk.
    in_flight: [Option<Index>; IN_FLIGHT_MAX],
    /// The weight (estimated size in bytes) of the largest chunk sent.
    pub(super) part_bytes: usize,
    /// The oldest unacknowledged probe.
    probe: Option<Probe>,
    /// When the transfer began, advanced, or was last probed.
    pub(super) advanced_at: Time,
    /// How many chunks are sent together, which sets the size of the window.
    pub(super) groups: ChunkGroups,
}

/// An empty chunk whose response shows whether earlier chunks were lost.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Probe {
    round: u64,
    /// The last command sent before it.
    sent: Index,
}

impl Install {
    pub(super) const fn new(position: Position, now: Time) -> Self {
        Self {
            position,
            held: Index(0),
            sent: None,
            in_flight: [None; IN_FLIGHT_MAX],
            part_bytes: 0,
            probe: None,
            advanced_at: now,
            groups: ChunkGroups::INITIAL,
        }
    }

    /// Notes that a chunk with the commands up to `last` was sent.
    pub(super) fn sent(&mut self, last: Index, bytes: usize) {
        self.sent = Some(last);
        self.record_weight(bytes);
        if let Some(free) = self.in_flight.iter_mut().find(|part| part.is_none()) {
            *free = Some(last);
        }
    }

    /// Notes the weight of a chunk that was sent.
    pub(super) fn record_weight(&mut self, bytes: usize) {
        self.part_bytes = self.part_bytes.max(bytes);
    }

    /// Notes that a probe was sent as the first message of `round`.
    pub(super) fn probed(&mut self, round: u64, now: Time) {
        let sent = self.previous();
        self.probe.get_or_insert(Probe { round, sent });
        self.advanced_at = now;
    }

    /// Handles a response: the peer has the commands up to `held`, and the snapshot is incomplete.
    pub(super) fn on_response(&mut self, round: u64, held: Index, now: Time) {
        // A response of an earlier round may predate the arrival of the chunks, so it proves no
        // loss.
        let probe = self.probe.take_if(|probe| round >= probe.round);

        // The only chunk of an empty snapshot ends at 0. Had it arrived, the snapshot would be
        // installed.
        let is_lost = probe.is_some_and(|Probe { sent, .. }| held < sent.max(Index(1)));
        if is_lost || held < self.held {
            *self = Self { part_bytes: self.part_bytes, ..Self::new(self.position, now) };
        } else if held > self.held {
            self.advanced_at = now;
        }

        self.held = held;
        self.in_flight = self.in_flight.map(|part| part.filter(|&last| last > held));
    }

    /// Whether another chunk of a snapshot with `end` commands may be sent. The last chunk is sent
    /// even if it is empty.
    pub(super) fn may_send(&self, end: Index, slow_start: Option<SlowStart>) -> bool {
        self.has_room(self.in_flight.iter().flatten().count(), slow_start)
            && self.sent.is_none_or(|sent| sent < end)
    }

    /// Whether another chunk may follow this many unacknowledged ones.
    pub(super) fn has_room(&self, chunks: usize, slow_start: Option<SlowStart>) -> bool {
        let bytes = self.part_bytes.saturating_mul(chunks);
        chunks < IN_FLIGHT_MAX && slow_start.is_none_or(|it| it.allows(chunks, bytes))
    }

    /// Whether the peer has any chunk, or one is on its way.
    pub(super) fn has_begun(&self) -> bool {
        self.sent.is_some() || self.held > Index(0)
    }

    /// The offset of the next chunk.
    pub(super) fn previous(&self) -> Index {
        self.sent.unwrap_or_default().max(self.held)
    }

    /// The size of a full window of the largest chunks.
    pub(super) const fn window_bytes(&self) -> usize {
        self.part_bytes.saturating_mul(IN_FLIGHT_MAX * self.groups.width)
    }

    /// How long one chunk may occupy the link. Meanwhile the peer receives no heartbeat, and so
    /// sends no response.
    pub(super) const fn transmit_time_ns(&self) -> u64 {
        transmit_ns_max(self.part_bytes)
    }
}
