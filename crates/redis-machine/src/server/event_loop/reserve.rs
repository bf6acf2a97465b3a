//! Reserved connections, with which an operator can reach a node at its client limit.
//!
//! A connection above the limit gets one of [`RESERVED_MAX`] slots *on probation*. It keeps the
//! slot if it sets the client name that `ctl` uses, within [`PROBATION`] and before any command
//! other than `AUTH`. Otherwise it gets the usual error for too many clients.

use std::time::{Duration, Instant};

use super::EventLoop;
use crate::phrases::TOO_MANY_CLIENTS;

const RESERVED_MAX: usize = 8;
const PROBATION: Duration = Duration::from_secs(2);

/// The connections in reserved slots, each with its probation deadline, or `None` once that has
/// passed.
#[derive(Debug, Default)]
pub(super) struct Reserve(Vec<(u64, Option<Instant>)>);

impl Reserve {
    pub(super) const fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) const fn is_full(&self) -> bool {
        self.0.len() >= RESERVED_MAX
    }

    pub(super) fn add(&mut self, connection: u64) {
        self.0.push((connection, Some(Instant::now() + PROBATION)));
    }

    pub(super) fn remove(&mut self, connection: u64) {
        self.0.retain(|&(id, _)| id != connection);
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.0.iter().find_map(|&(_, due)| due)
    }

    fn take_expired(&mut self, now: Instant) -> Option<u64> {
        self.0.iter_mut().find_map(|(id, due)| due.take_if(|due| *due <= now).map(|_| *id))
    }
}

impl EventLoop {
    /// Closes the connections that have not identified themselves in time.
    pub(super) fn end_probations(&mut self, now: Instant) {
        while let Some(id) = self.reserve.take_expired(now) {
            let Some(slot) = self.slot_of(id) else { continue };
            if let Some(connection) =
                self.connections[slot].as_mut().filter(|it| it.is_on_probation)
            {
                connection.replies().error(TOO_MANY_CLIENTS);
                let _ = connection.write();
                self.shared.record_rejected_client();
                self.close(slot);
            }
        }
    }
}
