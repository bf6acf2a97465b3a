//! The process of the `clocks` campaign. It stamps its events, and takes part in a broadcast.
//!
//! Its timestamps are durable before they are sent or reported. The hybrid clock is the exception:
//! as its documentation prescribes, only a reserved upper bound is durable.

use clocks::wire::Wire;
use clocks::{ClockError, Hlc, HlcStamp};
use serde::{Deserialize, Serialize};
use transport::{Context, Describe, Input, NodeId, Process, Recover, Stored, Summary, Time};

use super::Limits;
use super::broadcast::{Broadcaster, Item, Status};
use super::timestamps::Timestamps;

pub(super) type Cx<'a> = Context<'a, Member>;

#[derive(Clone, Copy)]
pub(crate) struct Config {
    pub(super) slot: usize,
    pub(super) slots: usize,
    pub(super) limits: Limits,
}

pub(crate) struct Member {
    limits: Limits,
    timestamps: Timestamps,
    hybrid: Hlc,
    /// The recovered upper bound of the hybrid clock. `Input::Start` restores the clock from it.
    reserved: Option<HlcStamp>,
    broadcaster: Broadcaster,
}

#[derive(Clone, Copy, Debug, Hash)]
pub(crate) enum Request {
    Send { to: NodeId, is_blind: bool },
    Broadcast,
}

#[derive(Clone, Debug, Deserialize, Hash, Serialize)]
pub(crate) enum Message {
    Stamped {
        timestamps: Vec<u8>,
        hybrid: u64,
    },
    Item(Item),
    Status(Status),
    /// A state transfer: the sender's counts of delivered broadcasts.
    Transfer(Vec<u64>),
}

#[derive(Clone, Debug, Deserialize, Hash, Serialize)]
pub(crate) enum Record {
    Timestamps(Vec<u8>),
    Reserved(u64),
    Delivered(Item),
    Transferred(Vec<u64>),
}

#[derive(Clone, Debug, Hash)]
pub(crate) enum Event {
    Stamped(Box<Timestamps>),
    Hybrid(Reading),
    Delivered(Item),
    /// The counts of delivered broadcasts after a restart or a state transfer.
    Advanced(Vec<u64>),
    /// The broadcasts that it has discarded, because every node has delivered them.
    Stable(Vec<u64>),
    /// A clock operation failed unexpectedly.
    Failed(String),
}

/// One call of the hybrid clock.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Reading {
    pub(super) wall_ms: u64,
    pub(super) before: HlcStamp,
    pub(super) received: Option<HlcStamp>,
    /// `None` if the received timestamp was rejected.
    pub(super) issued: Option<HlcStamp>,
}

impl Member {
    fn handle(&mut self, input: Input<Self>, cx: &mut Cx<'_>) -> Result<(), ClockError> {
        match input {
            Input::Start => {
                if let Some(bound) = self.reserved.take() {
                    self.hybrid = Hlc::restore(self.limits.policy(), bound, wall_ms(cx), u64::MAX)?;
                }
                self.broadcaster.start(cx);
                Ok(())
            }
            Input::Request(Request::Send { to, is_blind }) => {
                self.timestamps.send(is_blind)?;
                let timestamps = self.publish(cx);
                let hybrid = self.read_hybrid(None, cx)?.unwrap_or_default().as_u64();
                cx.send(to, Message::Stamped { timestamps, hybrid });
                Ok(())
            }
            Input::Request(Request::Broadcast) => self.broadcaster.broadcast(cx),
            Input::Message { from, message } => match message {
                Message::Stamped { timestamps, hybrid } => {
                    self.timestamps.receive(&Timestamps::from_bytes(&timestamps)?)?;
                    self.publish(cx);
                    self.read_hybrid(Some(HlcStamp::from_u64(hybrid)), cx).map(drop)
                }
                Message::Item(item) => self.broadcaster.on_item(item, cx),
                Message::Status(status) => self.broadcaster.on_status(from, &status, cx),
                Message::Transfer(counts) => self.broadcaster.on_transfer(counts, cx),
            },
            Input::Wake => self.broadcaster.on_wake(cx),
            Input::Durable(_) => Ok(()),
        }
    }

    /// Stores and reports the timestamps of the latest event, and returns their encoding.
    fn publish(&self, cx: &mut Cx<'_>) -> Vec<u8> {
        let bytes = self.timestamps.to_bytes();
        cx.persist(Record::Timestamps(bytes.clone()));
        cx.emit(Event::Stamped(self.timestamps.clone().into()));
        bytes
    }

    /// Issues a hybrid timestamp, after a new reservation if it needs one.
    fn read_hybrid(
        &mut self,
        received: Option<HlcStamp>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<HlcStamp>, ClockError> {
        let (wall_ms, before) = (wall_ms(cx), self.hybrid.last());
        let read = |clock: &mut Hlc| match received {
            Some(remote) => clock.receive(wall_ms, remote),
            None => clock.send(wall_ms),
        };

        let issued = match read(&mut self.hybrid) {
            Err(ClockError::BeyondReserve { stamp, .. }) => {
                // The timestamp leaves the node only once this record is durable.
                let bound = self.hybrid.upper_bound(stamp.physical_ms(), self.limits.reserve_ms)?;
                cx.persist(Record::Reserved(bound.as_u64()));
                self.hybrid.reserve_until(bound)?;
                Some(read(&mut self.hybrid)?)
            }
            Err(ClockError::TooFarAhead { .. }) => None,
            result => Some(result?),
        };
        cx.emit(Event::Hybrid(Reading { wall_ms, before, received, issued }));
        Ok(issued)
    }
}

fn wall_ms(cx: &Cx<'_>) -> u64 {
    cx.wall().as_nanos() / 1_000_000
}

impl Process for Member {
    type Message = Message;
    type Request = Request;
    type Event = Event;
    type Record = Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        if let Err(error) = self.handle(input, cx) {
            cx.emit_early(Event::Failed(error.to_string()));
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.broadcaster.status_due)
    }
}

impl Recover for Member {
    type Config = Config;
    type Error = ClockError;

    fn recover(config: &Config, records: Vec<Stored<Record>>) -> Result<Self, ClockError> {
        let (mut timestamps, mut reserved) = (None, None);
        let (mut items, mut transfers) = (Vec::new(), Vec::new());
        for Stored { record, .. } in records {
            match record {
                Record::Timestamps(bytes) => timestamps = Some(bytes),
                Record::Reserved(bound) => reserved = Some(HlcStamp::from_u64(bound)),
                Record::Delivered(item) => items.push(item),
                Record::Transferred(counts) => transfers.push(counts),
            }
        }

        Ok(Self {
            limits: config.limits,
            timestamps: match timestamps {
                Some(bytes) => Timestamps::from_bytes(&bytes)?,
                None => Timestamps::new(config.slot, config.slots)?,
            },
            hybrid: Hlc::first_incarnation(config.limits.policy()),
            reserved,
            broadcaster: Broadcaster::recover(*config, items, &transfers)?,
        })
    }
}

impl Describe for Member {
    fn message(message: &Message) -> String {
        match message {
            Message::Stamped { timestamps, .. } => match Timestamps::from_bytes(timestamps) {
                Ok(timestamps) => format!("message   {timestamps}"),
                Err(error) => error.to_string(),
            },
            Message::Item(item) => item.to_string(),
            Message::Status(status) => format!("status    delivered {:?}", status.delivered),
            Message::Transfer(counts) => format!("state     {counts:?}"),
        }
    }

    fn request(request: &Request) -> String {
        match request {
            Request::Send { to, is_blind: false } => format!("write, and send to {to}"),
            Request::Send { to, is_blind: true } => format!("write blindly, and send to {to}"),
            Request::Broadcast => "broadcast".to_owned(),
        }
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Stamped(timestamps) => format!("has an event at {timestamps}"),
            Event::Hybrid(reading) => format!("issues the hybrid timestamp {}", reading.issued?),
            Event::Delivered(item) => format!("delivers {item}"),
            Event::Advanced(counts) => format!("continues from {counts:?}"),
            Event::Stable(counts) => format!("discards the broadcasts up to {counts:?}"),
            Event::Failed(reason) => format!("fails: {reason}"),
        })
    }

    fn summary(&self) -> Summary {
        let (events, delivered) = (&self.timestamps.past, &self.broadcaster.delivered);
        Summary {
            rest: format!("events {events:?}  delivered {delivered:?}"),
            ..Summary::default()
        }
    }
}
