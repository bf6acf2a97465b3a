//! Leases and failovers that count ticks, and nodes that exchange messages without a pause.

use std::time::Duration;

use cap_model::measure::Consistency;
use cap_model::pacelc::{PartitionChoice, classify};
use cap_model::{Adversary, RegisterReply, Settings, Shape, Side};
use transport::{Context, Input, NodeId, Process, RequestId, Time};

use crate::store::register;

const PRIMARY: NodeId = NodeId(0);
const STANDBY: NodeId = NodeId(1);
const WITNESS: NodeId = NodeId(2);
const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
struct Rules {
    primary_tick: Duration,
    /// The number of unanswered heartbeats after which the primary steps down.
    lease: u32,
    standby_tick: Duration,
    /// The number of silent ticks after which the standby promotes itself.
    timeout: u32,
    /// Whether the standby sends a message on each tick.
    pings: bool,
    /// Whether the standby and the witness answer each other's pings with pings.
    chats: bool,
}

const FENCED: Rules = Rules {
    primary_tick: SECOND,
    lease: 600,
    standby_tick: SECOND,
    timeout: 900,
    pings: false,
    chats: false,
};

#[derive(Clone)]
struct Node {
    id: NodeId,
    rules: Rules,
    value: i64,
    misses: u32,
    tick_at: Option<Time>,
}

#[derive(Clone, Debug)]
enum Message {
    /// A heartbeat or a write, or the acknowledgement of one.
    Replicate(Option<(RequestId, i64)>),
    Ping,
}

impl Node {
    const fn serves(&self) -> bool {
        match self.id {
            PRIMARY => self.misses < self.rules.lease,
            STANDBY => self.misses >= self.rules.timeout,
            _ => false,
        }
    }

    fn tick(&mut self, cx: &mut Context<'_, Self>) {
        self.misses += 1;
        if self.id == PRIMARY {
            self.tick_at = Some(cx.now() + self.rules.primary_tick);
            cx.send(STANDBY, Message::Replicate(None));
        } else {
            self.tick_at = Some(cx.now() + self.rules.standby_tick);
            if self.rules.pings {
                cx.send(PRIMARY, Message::Ping);
            }
        }
    }
}

impl Process for Node {
    store_types!(Message);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start if self.id == WITNESS => cx.send(STANDBY, Message::Ping),
            Input::Start | Input::Wake => self.tick(cx),
            Input::Request((id, _)) if !self.serves() => cx.emit((id, RegisterReply::Rejected)),
            Input::Request((id, None)) => cx.emit((id, RegisterReply::Value(self.value))),
            Input::Request((id, Some(value))) if self.id == PRIMARY => {
                cx.send(STANDBY, Message::Replicate(Some((id, value))));
            }
            Input::Request((id, Some(value))) => {
                self.value = value;
                cx.emit((id, RegisterReply::Written));
            }
            Input::Message { from, message: Message::Ping } if self.rules.chats => {
                cx.send(from, Message::Ping);
            }
            Input::Message { message: Message::Replicate(write), .. } => {
                self.misses = 0;
                self.value = write.map_or(self.value, |(_, value)| value);
                if self.id == STANDBY {
                    cx.send(PRIMARY, Message::Replicate(write));
                } else if let Some((id, _)) = write {
                    cx.emit((id, RegisterReply::Written));
                }
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.tick_at
    }
}

/// Asserts what `classify` reports, and `measure` in a split and in a partial partition.
fn assert_stale(rules: Rules, is_stale: bool) {
    let node = move |id| Node { id, rules, value: 0, misses: 0, tick_at: None };
    let subject =
        register(3, node).serving(|side| side.contains(PRIMARY) && side.contains(STANDBY));

    let [write, read] = classify(&subject).unwrap().claims;
    let is_consistent = read.partition.choice() == PartitionChoice::Consistency;
    assert_eq!(is_consistent, !is_stale, "{rules:?}: {read}");
    assert!(write.is_confirmed() && read.is_confirmed(), "{rules:?}: {write}\n{read}");

    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    for shape in [Shape::split(3, Side::of([PRIMARY]).unwrap()), Shape::star(3, WITNESS)] {
        let measured = adversary.measure(&shape.unwrap()).unwrap();
        let found = measured.pairs.iter().any(|pair| pair.consistency == Consistency::Stale);
        assert_eq!(found, is_stale, "{rules:?}: {measured}");
    }
}

#[test]
fn lease_that_counts_ticks_is_consistent() {
    assert_stale(FENCED, false);
    assert_stale(Rules { lease: 2_000, timeout: 3_000, ..FENCED }, false);
    assert_stale(Rules { primary_tick: SECOND / 10, lease: 6_000, ..FENCED }, false);
}

#[test]
fn standby_that_counts_its_pings_is_found() {
    assert_stale(Rules { lease: u32::MAX, standby_tick: SECOND / 10, pings: true, ..FENCED }, true);
}

#[test]
fn endless_exchange_of_messages_is_consistent() {
    assert_stale(Rules { timeout: u32::MAX, chats: true, ..FENCED }, false);
}

#[test]
fn endless_exchange_of_messages_hides_no_failover() {
    assert_stale(Rules { lease: u32::MAX, timeout: 90, chats: true, ..FENCED }, true);
}
