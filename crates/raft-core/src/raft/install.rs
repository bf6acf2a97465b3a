//! Snapshot transfer: the leader's flow control and loss detection for one peer.
//!
//! A timeout cannot tell a lost part from a slow link, and repeating parts on a slow link only lengthens its queue. So the leader
//! repeats nothing until it has evidence of a loss:
//!
//! | event | the leader |
//! |---|---|
//! | fewer than [`IN_FLIGHT_MAX`] parts are unacknowledged | sends the next part |
//! | no progress for an election timeout | sends a *probe*: an empty part in a new round, which queues behind the others |
//! | a reply in that round or a later one lacks commands that were sent before the probe | continues after the commands that the peer has |
//! | a reply has fewer commands than an earlier one | the same: the peer has restarted |
//!
//! On a link that reorders, a probe can overtake a part. That costs a repetition, and nothing else.

use transport::Time;

use crate::{Index, Position};

/// The most unacknowledged parts. Few, so that they do not hold up heartbeats and appends.
const IN_FLIGHT_MAX: usize = 4;

/// The time that one byte takes on the slowest link that the leader waits for: 0.5 Mbit/s.
const BYTE_NS_MAX: u64 = 16_000;

/// A snapshot in transit to a peer. Its commands are numbered from 1 on.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Install {
    pub(super) position: Position,
    /// The last command that the peer has.
    pub(super) held: Index,
    /// The last command sent, if any part was.
    sent: Option<Index>,
    /// The last command of each unacknowledged part.
    in_flight: [Option<Index>; IN_FLIGHT_MAX],
    /// The weight of the heaviest part sent.
    part_bytes: usize,
    /// The round of the oldest unanswered probe, and the last command sent before it.
    probe: Option<(u64, Index)>,
    /// When the transfer began, advanced, or was last probed.
    pub(super) moved: Time,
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
            moved: now,
        }
    }

    /// A part with the commands up to `last` was sent.
    pub(super) fn sent(&mut self, last: Index, bytes: usize) {
        self.sent = Some(last);
        self.part_bytes = self.part_bytes.max(bytes);
        if let Some(free) = self.in_flight.iter_mut().find(|part| part.is_none()) {
            *free = Some(last);
        }
    }

    /// A probe was sent as the first message of `round`.
    pub(super) fn probed(&mut self, round: u64, now: Time) {
        let sent = self.previous();
        self.probe.get_or_insert((round, sent));
        self.moved = now;
    }

    /// The peer holds the commands up to `held`, and has not installed the snapshot.
    pub(super) fn answered(&mut self, round: u64, held: Index, now: Time) {
        let probe = self.probe.take_if(|&mut (probed, _)| round >= probed);
        // The only part of an empty snapshot ends at 0. If it had arrived, the snapshot would be installed.
        let is_lost = probe.is_some_and(|(_, sent)| held < sent.max(Index(1)));
        if is_lost || held < self.held {
            *self = Self { part_bytes: self.part_bytes, ..Self::new(self.position, now) };
        } else if held > self.held {
            self.moved = now;
        }
        self.held = held;
        self.in_flight = self.in_flight.map(|part| part.filter(|&last| last > held));
    }

    /// Whether another part of a snapshot that ends at `end` may be sent. The last part is sent even if it is empty.
    pub(super) fn may_send(&self, end: Index) -> bool {
        self.in_flight.contains(&None) && self.sent.is_none_or(|sent| sent < end)
    }

    /// The last command before the next part.
    pub(super) fn previous(&self) -> Index {
        self.sent.unwrap_or_default().max(self.held)
    }

    /// How long one part may occupy the link. The peer receives nothing else meanwhile, and so answers nothing.
    pub(super) const fn silence_ns(&self) -> u64 {
        (self.part_bytes as u64).saturating_mul(BYTE_NS_MAX)
    }
}
