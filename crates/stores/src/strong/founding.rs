//! The [founding handshake](transport::founding) in the strong store.
//!
//! | stage | requests | messages of the store | log |
//! |---|---|---|---|
//! | `Empty`, `Ready`, `Agreed` | wait, until `request_timeout` | dropped; none is sent | only the handshake's records |
//! | `Lost` | are rejected | the same | the same, so the node asks again after a restart |
//! | `Founded` | are executed | handled | has the membership from the first record on |
//!
//! A node that [rejoins](super::rejoin) skips the handshake.

use transport::founding::{self, Membership, OtherMembers, Stage, Trigger};
use transport::{Bytes, Context, Input, Stored};

use super::store::reject;
use super::{Config, Event, Message, Record, Refusal, Store};
use crate::registers::Due;

impl Config {
    pub(super) fn membership(&self) -> Membership {
        Membership::new(self.members().iter().copied(), self.quorums().fingerprint())
    }
}

/// The stage that a log has reached. It must have been written with this membership.
pub(super) fn recover_stage(
    membership: &Membership,
    records: &[Stored<Record>],
) -> Result<Stage, OtherMembers> {
    let mut stage = Stage::Empty;
    for stored in records {
        let reached = match &stored.record {
            Record::Founding(record) => {
                record.membership.check(membership)?;
                record.stage
            }
            _ => Stage::Founded,
        };
        stage = stage.max(reached);
    }
    Ok(stage)
}

impl Store {
    /// Lets the handshake see an input. If that completes it, the waiting operations begin.
    #[cold]
    pub(super) fn advance_founding(&mut self, input: &Input<Self>, cx: &mut Context<'_, Self>) {
        let trigger = match input {
            Input::Message { from, .. } if *from == self.config.id() => Trigger::Local,
            Input::Message { from, message: Message::Founding(message) } => {
                Trigger::Handshake(*from, *message)
            }
            Input::Message { from, .. } => Trigger::Protocol(*from),
            _ => Trigger::Local,
        };

        let before = self.founding.stage();
        let save = |record: founding::Record, cx: &mut Context<'_, Self>| match record.stage {
            Stage::Founded => self.replica.start(cx),
            _ => _ = cx.persist(Record::Founding(record)),
        };
        self.founding.advance(&self.config.membership(), trigger, Message::Founding, save, cx);

        match (self.founding.stage(), trigger) {
            (stage, _) if stage == before => {}
            (Stage::Founded, _) => {
                self.replica.start(cx);
                for number in self.operations.numbers() {
                    self.operations.reset_backoff(number, cx.now(), &self.config);
                    self.begin_query(number, cx);
                }
            }
            (Stage::Lost, Trigger::Handshake(peer, _)) => {
                cx.emit(Event::DiskLost { peer, key: Bytes::default() });
                self.give_up_all(Refusal::DiskLost, cx);
            }
            _ => {}
        }
    }

    /// Handles an input before the node is founded.
    #[cold]
    pub(super) fn step_unfounded(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(request) if self.founding.stage() == Stage::Lost => {
                reject(request, Refusal::DiskLost, cx);
            }
            Input::Request(request) => _ = self.admit(request, cx),
            Input::Durable(token) => self.replica.durable = self.replica.durable.max(token),
            Input::Wake => {
                while let Some((number, due)) = self.operations.next_due(cx.now(), &self.config) {
                    if matches!(due, Due::Timeout) {
                        self.give_up(number, Refusal::Founding, cx);
                    }
                }
            }
            Input::Start | Input::Message { .. } => {}
        }
    }
}
