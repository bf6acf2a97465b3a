//! The [founding handshake](transport::founding) in the eventual store.
//!
//! Until a node is founded, it rejects all requests, drops the store's messages, and sends none. It
//! therefore cannot reuse a dot of a disk that it has lost. Its log has only the handshake's records,
//! so a node that stays out asks again after a restart.
//!
//! A node that skips the handshake lists the members in its first record (`log.rs`).

use transport::founding::{Membership, Stage, Trigger};
use transport::{Bytes, Context, NodeId};

use super::{Config, Event, EventualStore, Message, Record, Refusal};

/// The interval at which a waiting node repeats its requests.
pub(super) const INTERVAL_NS: u64 = 100_000_000;

impl Config {
    /// The store has no quorums.
    pub(super) fn membership(&self) -> Membership {
        Membership::new(self.members().iter().copied(), 0)
    }
}

impl Message {
    /// The meaning of this message from `from` for the handshake.
    pub(super) const fn trigger(&self, from: NodeId) -> Trigger {
        match self {
            Self::Founding(message) => Trigger::Handshake(from, *message),
            _ => Trigger::Protocol(from),
        }
    }
}

impl EventualStore {
    /// Lets the handshake see an input. Returns whether the store should handle it, if it is a
    /// message or a timer.
    pub(super) fn pass_founding(&mut self, trigger: Trigger, cx: &mut Context<'_, Self>) -> bool {
        let is_handshake = matches!(trigger, Trigger::Handshake(..));
        if is_handshake || !self.founding.is_founded() {
            self.advance_founding(trigger, cx);
        }
        !is_handshake && self.founding.is_founded()
    }

    #[cold]
    fn advance_founding(&mut self, trigger: Trigger, cx: &mut Context<'_, Self>) {
        let before = self.founding.stage();
        let save = |record, cx: &mut Context<'_, Self>| {
            let record = Record::Founding(record);
            self.config.measure(&record, &mut self.log);
            self.newest = cx.persist(record);
        };
        self.founding.advance(&self.config.membership(), trigger, Message::Founding, save, cx);

        match (self.founding.stage(), trigger) {
            (stage, _) if stage == before => {}
            (Stage::Founded, _) => self.schedule(cx),
            (Stage::Lost, Trigger::Handshake(peer, _)) => {
                cx.emit(Event::DiskLost { peer, key: Bytes::default() });
            }
            _ => {}
        }
    }

    /// Rejects a request unless the node is founded.
    pub(super) const fn check_founded(&self) -> Result<(), Refusal> {
        match self.founding.stage() {
            Stage::Founded => Ok(()),
            Stage::Lost => Err(Refusal::DiskLost),
            Stage::Empty | Stage::Ready | Stage::Agreed => Err(Refusal::Founding),
        }
    }
}
