//! Slow start: how many large messages a leader keeps in flight to a lagging peer.
//!
//! A burst of them would delay the heartbeats and new entries of all peers that share the link.
//!
//! | event | window |
//! |---|---|
//! | a transfer of missing entries or of a snapshot begins | one message |
//! | a large message is acknowledged, and responses are regular | grows by one, so it doubles per round trip |
//! | a response ends a long silence | is halved |
//!
//! Heartbeats are pipelined and do not wait for the disk. So a slow link causes such a silence, but
//! neither a long round trip nor a slow fsync does. The limits of `Config` apply in addition.

use transport::Time;

use super::{Raft, RoleState};
use crate::Command;

/// Any number of messages may be in flight, up to this total size.
const SMALL_BYTES: usize = 64 << 10;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct SlowStart {
    window: usize,
    /// There was a long silence since the latest acknowledgement.
    is_late: bool,
}

impl SlowStart {
    pub(super) const INITIAL: Self = Self { window: 1, is_late: false };

    /// Whether another message may follow `messages` unacknowledged ones with `bytes` in total.
    pub(super) const fn allows(self, messages: usize, bytes: usize) -> bool {
        messages < self.window || bytes <= SMALL_BYTES
    }

    /// Whether the link has carried large messages on time.
    pub(super) const fn has_grown(self) -> bool {
        self.window > 2
    }

    /// Notes a long silence with `bytes` in flight. Returns whether they may have caused it.
    pub(super) const fn on_silence(&mut self, bytes: usize) -> bool {
        if bytes <= SMALL_BYTES {
            return false;
        }
        self.is_late = true;
        self.window = self.window.div_ceil(2);
        true
    }

    /// Notes the acknowledgement of a message, with `bytes` in flight.
    pub(super) const fn on_acknowledged(&mut self, bytes: usize) {
        if !self.is_late && bytes > SMALL_BYTES {
            self.window = self.window.saturating_add(1);
        }
        self.is_late = false;
    }
}

impl<T: Command> Raft<T> {
    /// Handles a response of a lagging peer, which has been silent for `silence_ns`.
    #[cold]
    pub(super) fn pace_transfer(&mut self, slot: usize, silence_ns: u64, now: Time) {
        let regular_ns = self.config.heartbeat_interval_ns.saturating_mul(2);
        if silence_ns <= regular_ns.max(self.config.election_timeout_ns / 3) {
            return;
        }
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };

        let progress = &mut leadership.peers[slot];
        let bytes = progress.unacknowledged_bytes();
        if progress.slow_start.as_mut().is_some_and(|it| it.on_silence(bytes)) {
            self.expect_congestion(silence_ns, now);
        }
    }
}
