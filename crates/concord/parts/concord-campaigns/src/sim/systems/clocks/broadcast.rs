//! Reliable causal broadcast, built from `CausalBuffer`, `Stability` and delta streams.
//!
//! | event | action |
//! |---|---|
//! | a broadcast arrives | buffers it, and delivers all that have become ready |
//! | its timer fires | sends the next peer its status: the counts of delivered broadcasts |
//! | a status arrives | resends what that peer lacks, or transfers its state; discards the broadcasts that every node has delivered |

use std::fmt;
use std::time::Duration;

use clocks::broadcast::{CausalBuffer, Stability};
use clocks::wire::{Acknowledgement, DeltaReceiver, DeltaSender, Wire};
use clocks::{ClockError, Roster, VectorClock};
use serde::{Deserialize, Serialize};
use transport::{NodeId, Time};

use super::member::{Config, Cx, Event, Message, Record};
use super::timestamps::merge_max;

const STATUS_INTERVAL: Duration = Duration::from_millis(60);
/// The maximum number of broadcasts resent in response to one status message.
const RESENT_MAX: usize = 16;

/// One broadcast.
#[derive(Clone, Debug, Deserialize, Hash, Serialize)]
pub(crate) struct Item {
    pub(super) origin: usize,
    /// The number of broadcasts from each node that the origin had delivered, including this one.
    /// Tracked independently of the clocks under test.
    pub(super) past: Vec<u64>,
    /// The timestamp that the origin's buffer gave it.
    stamp: Vec<u64>,
}

impl Item {
    pub(super) fn number(&self) -> u64 {
        self.past[self.origin]
    }
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "broadcast {} of n{} at {:?}", self.number(), self.origin, self.past)
    }
}

#[derive(Clone, Debug, Deserialize, Hash, Serialize)]
pub(crate) struct Status {
    /// The sender's delivery counts. `frame` must decode to the same values.
    pub(super) delivered: Vec<u64>,
    stream: u64,
    frame: Vec<u8>,
    /// The encoded acknowledgement for the stream in the other direction.
    acknowledgement: Option<Vec<u8>>,
}

pub(super) struct Broadcaster {
    config: Config,
    /// The number of broadcasts delivered from each node, tracked independently of `buffer`.
    pub(super) delivered: Vec<u64>,
    buffer: CausalBuffer<Item>,
    stability: Stability<usize>,
    /// The delivered broadcasts that a peer may still need, in causal order.
    kept: Vec<Item>,
    /// The ID of this node's outgoing streams, which changes at each restart.
    stream: u64,
    senders: Vec<DeltaSender>,
    /// The ID and the decoder of each peer's stream.
    receivers: Vec<Option<(u64, DeltaReceiver)>>,
    pub(super) status_due: Time,
    next_peer: usize,
}

impl Broadcaster {
    pub(super) fn recover(
        config: Config,
        kept: Vec<Item>,
        transfers: &[Vec<u64>],
    ) -> Result<Self, ClockError> {
        let mut delivered = vec![0; config.slots];
        for counts in kept.iter().map(|item| &item.past).chain(transfers) {
            merge_max(&mut delivered, counts);
        }
        let clock = VectorClock::from_counters(&delivered)?;
        Ok(Self {
            config,
            delivered,
            buffer: CausalBuffer::new(clock, config.slot, config.limits.held_max)?,
            stability: Stability::new(Roster::new(0, 0..config.slots)?)?,
            kept,
            stream: 0,
            senders: Vec::new(),
            receivers: vec![None; config.slots],
            status_due: Time::MAX,
            next_peer: config.slot,
        })
    }

    pub(super) fn start(&mut self, cx: &mut Cx<'_>) {
        self.stream = cx.choose(u64::MAX);
        let sender = DeltaSender::new(self.stream, self.config.limits.window_frames);
        self.senders = vec![sender; self.config.slots];
        self.status_due = cx.now() + STATUS_INTERVAL;
        cx.emit(Event::Advanced(self.delivered.clone()));
    }

    pub(super) fn broadcast(&mut self, cx: &mut Cx<'_>) -> Result<(), ClockError> {
        let origin = self.config.slot;
        let mut past = self.delivered.clone();
        past[origin] += 1;
        let item = Item { origin, past, stamp: self.buffer.send()?.as_slice().to_vec() };

        self.deliver(item.clone(), cx);
        for peer in (0..self.config.slots).filter(|&peer| peer != origin) {
            cx.send(NodeId(peer as u32), Message::Item(item.clone()));
        }
        Ok(())
    }

    pub(super) fn on_item(&mut self, item: Item, cx: &mut Cx<'_>) -> Result<(), ClockError> {
        let stamp = VectorClock::from_counters(&item.stamp)?;
        match self.buffer.receive(item.origin, stamp, item).map_err(|rejected| rejected.error) {
            // The broadcast will be resent. Sometimes also evict the oldest buffered one.
            Err(ClockError::BufferFull { .. }) => {
                let oldest = self.buffer.held().next().and_then(|(message, _)| message.dot());
                if let Some(dot) = oldest.filter(|_| cx.choose(2) == 1) {
                    self.buffer.discard(dot);
                }
            }
            received => drop(received?),
        }
        self.deliver_ready(cx);
        Ok(())
    }

    pub(super) fn on_transfer(
        &mut self,
        counts: Vec<u64>,
        cx: &mut Cx<'_>,
    ) -> Result<(), ClockError> {
        self.buffer.advance(&VectorClock::from_counters(&counts)?)?;
        merge_max(&mut self.delivered, &counts);
        cx.persist(Record::Transferred(counts));
        cx.emit(Event::Advanced(self.delivered.clone()));
        self.deliver_ready(cx);
        Ok(())
    }

    pub(super) fn on_wake(&mut self, cx: &mut Cx<'_>) -> Result<(), ClockError> {
        if cx.now() < self.status_due {
            return Ok(());
        }
        self.status_due = cx.now() + STATUS_INTERVAL;

        // The rotation includes this node, which keeps its own stability report current.
        self.next_peer = (self.next_peer + 1) % self.config.slots;
        let peer = self.next_peer;
        let mut frame = Vec::new();
        self.senders[peer].encode(self.buffer.delivered(), &mut frame)?;
        let receiver = self.receivers[peer].as_ref();
        let status = Status {
            delivered: self.delivered.clone(),
            stream: self.stream,
            frame,
            acknowledgement: receiver.map(|(_, it)| it.acknowledgement().to_bytes()),
        };
        cx.send(NodeId(peer as u32), Message::Status(status));
        Ok(())
    }

    pub(super) fn on_status(
        &mut self,
        from: NodeId,
        status: &Status,
        cx: &mut Cx<'_>,
    ) -> Result<(), ClockError> {
        let peer = from.0 as usize;
        if let Some(bytes) = &status.acknowledgement {
            match self.senders[peer].acknowledge(Acknowledgement::from_bytes(bytes)?) {
                Err(ClockError::StreamMismatch { .. }) => {}
                acknowledged => drop(acknowledged?),
            }
        }
        let Some(clock) = self.decode(peer, status)? else {
            return Ok(());
        };
        if clock.as_slice() != status.delivered {
            let reason = format!("{from} sent {:?}, which decodes as {clock}", status.delivered);
            cx.emit_early(Event::Failed(reason));
        }

        if peer != self.config.slot {
            self.repair(from, &status.delivered, cx);
        }

        self.stability.report(&peer, &clock)?;
        let stable = self.stability.cut().clock().as_slice().to_vec();
        let before = self.kept.len();
        self.kept.retain(|item| item.number() > stable[item.origin]);
        if self.kept.len() < before {
            cx.emit(Event::Stable(stable));
        }
        Ok(())
    }

    /// Decodes the delta frame of a status message. Returns `None` if its base frame is
    /// unavailable.
    fn decode(&mut self, peer: usize, status: &Status) -> Result<Option<VectorClock>, ClockError> {
        let Config { slots, limits, .. } = self.config;
        let slot = &mut self.receivers[peer];
        slot.take_if(|(stream, _)| *stream != status.stream);
        let new =
            || (status.stream, DeltaReceiver::new(status.stream, limits.window_frames, slots));
        match slot.get_or_insert_with(new).1.decode(&status.frame) {
            Err(ClockError::MissingBase { .. }) => Ok(None),
            decoded => decoded.map(Some),
        }
    }

    /// Sends the missing broadcasts, or a state transfer, to a peer that has delivered `counts`.
    fn repair(&self, peer: NodeId, counts: &[u64], cx: &mut Cx<'_>) {
        let mut missing = self.kept.iter().filter(|it| it.number() > counts[it.origin]).peekable();
        if missing.peek().is_some() && self.config.limits.has_transfers && cx.choose(4) == 3 {
            return cx.send(peer, Message::Transfer(self.delivered.clone()));
        }
        for item in missing.take(RESENT_MAX) {
            cx.send(peer, Message::Item(item.clone()));
        }
    }

    fn deliver_ready(&mut self, cx: &mut Cx<'_>) {
        while let Some(ready) = self.buffer.pop() {
            self.deliver(ready.message, cx);
        }
    }

    fn deliver(&mut self, item: Item, cx: &mut Cx<'_>) {
        self.delivered[item.origin] += 1;
        cx.persist(Record::Delivered(item.clone()));
        cx.emit(Event::Delivered(item.clone()));
        self.kept.push(item);
    }
}
