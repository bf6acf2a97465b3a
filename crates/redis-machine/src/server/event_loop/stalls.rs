//! Deadlock detection for the clients that wait for room in the budget of `read_ahead`.
//!
//! A client that reads while it writes only has to wait. One that has not read for
//! [`STALLED_CHECKS`] intervals is *stalled*: it probably waits for its own write to end. While a
//! stalled client waits for room, the stalled clients with the most read-ahead get an `overflow`,
//! until half of the budget will be free.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

use super::EventLoop;
use crate::server::connection::Connection;
use crate::server::counters::Failure;
use crate::server::overflow::Overflow;

/// Together, they stay well below the 5 s after which clients resend.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(250);
pub(super) const STALLED_CHECKS: u8 = 6;

impl EventLoop {
    /// Schedules a check, because a connection waits for room.
    #[cold]
    pub(super) fn watch_stalls(&mut self) {
        self.stalls_due.get_or_insert_with(|| Instant::now() + CHECK_INTERVAL);
    }

    /// Runs the check, if it is due.
    pub(super) fn check_stalls(&mut self, now: Instant) {
        if self.stalls_due.take_if(|due| *due <= now).is_none() {
            return;
        }

        let mut kept_bytes = self.budget.used_bytes;
        let mut stalled: Vec<&mut Connection> = Vec::new();
        for connection in self.connections.iter_mut().flatten() {
            if connection.overflow.is_some() {
                kept_bytes -= connection.read_ahead.len();
            } else if connection.wants_read_ahead()
                || connection.is_backlogged() && !connection.read_ahead.is_empty()
            {
                // Room may be free by now. Also try to write, because a socket reports that it is
                // writable only once a large part of its buffer is free.
                connection.is_writable = true;
                self.woken.push(connection.slot());
                connection.stalled_checks = connection.stalled_checks.saturating_add(1);
                if connection.stalled_checks >= STALLED_CHECKS {
                    stalled.push(connection);
                }
            }
        }

        if self.budget.has_room() {
            return;
        }

        stalled.sort_by_key(|connection| Reverse(connection.read_ahead.len()));
        let last_waiting = stalled.iter().rposition(|connection| connection.wants_read_ahead());
        stalled.truncate(last_waiting.map_or(0, |index| index + 1));
        for connection in stalled {
            if kept_bytes <= self.budget.bytes_max / 2 {
                break;
            }
            kept_bytes -= connection.read_ahead.len();
            connection.overflow = Some(Overflow::default());
            self.shared.mailbox.counts.failed(Failure::TooLarge);
        }
    }
}
