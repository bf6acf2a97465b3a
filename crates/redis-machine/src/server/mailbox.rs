//! The mailbox through which the node's thread passes events to the connection loop.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use runtime::{Alarm, Handler};

use super::counters::Counts;
use super::internal_requests::InternalRequests;
use super::subscribers::RemoteCounts;
use super::warning::Warning;
use crate::{Endpoint, Event};

/// How long the connection loop waits to inspect the node.
pub(super) const INSPECTION_MAX: Duration = Duration::from_millis(20);

/// The maximum number of queued warnings.
const WARNINGS_MAX: usize = 64;

/// Events in transit from the node to the connections.
#[derive(Debug, Default)]
pub(super) struct Mailbox {
    pub(super) events: Mutex<Vec<Event>>,
    pub(super) warnings: Mutex<Vec<Warning>>,
    /// Addresses from the application, which the next `Event::Members` puts into effect.
    pub(super) introduced: Mutex<Vec<Endpoint>>,
    pub(super) internal_requests: InternalRequests,
    pub(super) counts: Counts,
    pub(super) subscribers: RemoteCounts,
    /// Wakes the event loop. `None` for in-memory connections, which have no thread to wake.
    pub(super) alarm: Option<Alarm>,
    pub(super) is_closed: AtomicBool,
    /// When a graceful stop began, before its handover.
    pub(super) stop_began: OnceLock<Instant>,
}

/// The node's side of the mailbox. It delivers the events of a round as one batch.
pub(super) struct MailboxWriter {
    pub(super) mailbox: Arc<Mailbox>,
    pub(super) events: Vec<Event>,
}

impl Handler<Event> for MailboxWriter {
    fn event(&mut self, event: Event) {
        match event {
            _ if self.mailbox.internal_requests.try_complete(&event) => return,
            Event::Leader { leader } => {
                self.mailbox.counts.record_leader(leader);
                self.mailbox.warn(Warning::Leader { leader });
            }
            Event::Members { .. } => self.mailbox.warn(Warning::Members),
            // Apply the counts immediately, because the node's next effect acknowledges them.
            Event::Subscribers { node, replaces_all, counts } => {
                return self.mailbox.subscribers.update(node, replaces_all, counts);
            }
            _ => {}
        }
        self.events.push(event);
    }

    fn flush(&mut self) {
        if self.events.is_empty() {
            return;
        }
        let mailbox = self.mailbox.events.lock();
        let mut mailbox = mailbox.unwrap_or_else(PoisonError::into_inner);
        if mailbox.is_empty() {
            std::mem::swap(&mut *mailbox, &mut self.events);
        } else {
            mailbox.append(&mut self.events);
        }
        drop(mailbox);
        self.mailbox.ring();
    }
}

impl Drop for MailboxWriter {
    /// Closes the mailbox when the node exits.
    fn drop(&mut self) {
        self.mailbox.close();
    }
}

impl Mailbox {
    pub(super) fn warn(&self, warning: Warning) {
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        // Faults matter most, so evict an informational event first.
        if warnings.len() == WARNINGS_MAX
            && let Some(index) = warnings.iter().position(|warning| !warning.is_fault())
        {
            warnings.remove(index);
        }
        if warnings.len() < WARNINGS_MAX {
            warnings.push(warning);
        }
    }

    pub(super) fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        self.ring();
    }

    /// Wakes the connection loop.
    pub(super) fn ring(&self) {
        if let Some(alarm) = &self.alarm {
            let _ = alarm.ring();
        }
    }
}
