//! The mailbox through which the node's thread passes events to the connection loop.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use runtime::{Alarm, Handler};

use super::counters::Counts;
use super::errands::Errands;
use super::subscribers::RemoteCounts;
use super::warning::Warning;
use crate::{Endpoint, Event};

/// How long the connection loop waits to inspect the node.
pub(super) const INSPECTION_MAX: Duration = Duration::from_millis(20);

/// Warnings that nobody has asked for yet.
const WARNINGS_MAX: usize = 64;

/// Events on their way from the node to the connections.
#[derive(Debug, Default)]
pub(super) struct Mailbox {
    pub(super) events: Mutex<Vec<Event>>,
    pub(super) warnings: Mutex<Vec<Warning>>,
    /// Addresses from the program, which the next `Event::Members` puts into effect.
    pub(super) introduced: Mutex<Vec<Endpoint>>,
    pub(super) errands: Errands,
    pub(super) counts: Counts,
    pub(super) subscribers: RemoteCounts,
    /// `None`: the connections are in memory, and no thread waits for them.
    pub(super) alarm: Option<Alarm>,
    pub(super) is_closed: AtomicBool,
}

/// The node's side of the mailbox: it hands over the events of a round together.
pub(super) struct MailboxWriter {
    pub(super) mailbox: Arc<Mailbox>,
    pub(super) events: Vec<Event>,
}

impl Handler<Event> for MailboxWriter {
    fn event(&mut self, event: Event) {
        match event {
            _ if self.mailbox.errands.takes(&event) => return,
            Event::Leader { leader } => {
                self.mailbox.counts.led_by(leader);
                self.mailbox.warn(Warning::Leader { leader });
            }
            Event::Members { .. } => self.mailbox.warn(Warning::Members),
            // At once, because the acknowledgement is the node's next effect.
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
    /// The node has ended.
    fn drop(&mut self) {
        self.mailbox.close();
    }
}

impl Mailbox {
    pub(super) fn warn(&self, warning: Warning) {
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        // Many programs ask for faults alone.
        if warnings.len() == WARNINGS_MAX
            && let Some(news) = warnings.iter().position(|warning| !warning.is_fault())
        {
            warnings.remove(news);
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
