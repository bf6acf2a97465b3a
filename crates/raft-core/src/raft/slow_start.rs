//! Slow start: how many large messages a leader keeps in flight to a lagging peer.
//!
//! A burst of them would delay the heartbeats and new entries of all peers that share the link.
//!
//! | event | window |
//! |---|---|
//! | a term or a snapshot transfer begins, or entries were lost during a long silence | one message |
//! | a current peer loses entries while only small ones are in flight | likewise |
//! | a gap while the peer lags behind the commit index by more than a window | likewise, or the copies would crowd out its backlog |
//! | any other gap | at most ten messages, because a gap wastes all that are queued behind it |
//! | a large message is acknowledged, and responses are regular | grows by one, so it doubles per round trip |
//! | a response ends a long silence | is halved; it is at least two if clients wrote half a message since the last such response |
//!
//! Heartbeats are pipelined and do not wait for the disk. So a slow link causes such a silence, but
//! neither a long round trip nor a slow fsync does. The limits of `Config` apply in addition.
//!
//! With a window of one, the link is idle for a round trip after each message, so heavy writes could
//! outrun the peer. Light writes cannot, and would only wait behind a second message.

use transport::Time;

use super::{Raft, RoleState};
use crate::{Command, Index};

/// Any number of messages may be in flight, up to this total size.
pub(super) const SMALL_BYTES: usize = 64 << 10;

/// A larger window wastes more after a loss. A smaller one slows the recovery on a link that only
/// reorders, where gaps are frequent.
pub(super) const WINDOW_AFTER_GAP: usize = 10;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct SlowStart {
    window: usize,
    /// There was a long silence since the latest acknowledgement.
    is_late: bool,
    /// The end of the leader's log at the latest long silence.
    log_end: Option<Index>,
}

impl SlowStart {
    pub(super) const INITIAL: Self = Self { window: 1, is_late: false, log_end: None };
    pub(super) const AFTER_GAP: Self = Self { window: WINDOW_AFTER_GAP, ..Self::INITIAL };

    /// Notes that a message was lost or overtaken.
    pub(super) fn on_gap(&mut self) {
        self.window = self.window.min(Self::AFTER_GAP.window);
    }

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
    /// A longer gap between the responses of a peer is a *long silence*.
    #[inline]
    pub(super) fn regular_silence_ns_max(&self) -> u64 {
        let heartbeats_ns = self.config.heartbeat_interval_ns.saturating_mul(2);
        heartbeats_ns.max(self.config.election_timeout_ns / 3)
    }

    /// Handles a response that ends a long silence of `silence_ns`.
    #[cold]
    pub(super) fn pace_transfer(&mut self, slot: usize, silence_ns: u64, now: Time) {
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };

        let progress = &mut leadership.peers[slot];
        let bytes = progress.unacknowledged_bytes();
        let message_bytes = progress.oldest_message_bytes();
        let Some(slow_start) = &mut progress.slow_start else {
            return;
        };
        if !slow_start.on_silence(bytes) {
            return;
        }

        let last = self.log.last().index;
        let since = slow_start.log_end.replace(last).unwrap_or(last);
        if self.log.weight_after(since, last) >= message_bytes / 2 {
            slow_start.window = slow_start.window.max(2);
        }
        self.expect_congestion(silence_ns, now);
    }
}
