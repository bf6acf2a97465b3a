//! A register with chain replication (van Renesse and Schneider, 2004), on a fixed chain.
//!
//! The *head* numbers each write. Each node stores it and passes it on, and the *tail* acknowledges
//! it to the head. So every node has what the tail has, and a read returns the tail's value. A node
//! with pending requests retransmits until they complete.
//!
//! Also needs the crate `serde`.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use simulator::transport::{
    Context, Describe, FinalEvent, Input, NodeId, Process, Recover, RequestId, Stored, Summary,
    Time,
};

pub(crate) const NODES: [NodeId; 3] = [HEAD, NodeId(1), TAIL];
pub(crate) const HEAD: NodeId = NodeId(0);
pub(crate) const TAIL: NodeId = NodeId(2);

const RETRANSMIT_AFTER: Duration = Duration::from_millis(100);
const PENDING_MAX: usize = 1_000;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Config {
    pub(crate) node: NodeId,
    /// The bug: a node serves reads from its own copy, which may be ahead of the tail's.
    pub(crate) reads_locally: bool,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Operation {
    Read,
    Write(u64),
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Request(pub(crate) RequestId, pub(crate) Operation);

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Event {
    /// The value that was read or written.
    Done(RequestId, u64),
    /// A write at another node than the head, or too many requests.
    Rejected(RequestId),
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) struct Version {
    pub(crate) number: u64,
    value: u64,
}

#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Message {
    Update(Version),
    /// The tail has the version with this number.
    Ack(u64),
    Query(RequestId),
    Value(RequestId, u64),
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Pending {
    Read,
    Write(Version),
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Chain {
    config: Config,
    pub(crate) version: Version,
    pending: BTreeMap<RequestId, Pending>,
    retransmit_at: Option<Time>,
}

impl Chain {
    fn on_request(&mut self, Request(id, operation): Request, cx: &mut Context<'_, Self>) {
        let pending = match operation {
            _ if self.pending.len() == PENDING_MAX => return cx.emit(Event::Rejected(id)),
            Operation::Read if self.config.reads_locally => {
                return cx.emit(Event::Done(id, self.version.value));
            }
            Operation::Read => Pending::Read,
            Operation::Write(_) if self.config.node != HEAD => return cx.emit(Event::Rejected(id)),
            Operation::Write(value) => {
                self.store(Version { number: self.version.number + 1, value }, cx);
                Pending::Write(self.version)
            }
        };

        self.transmit(id, &pending, cx);
        self.pending.insert(id, pending);
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Update(version) => {
                self.store(version, cx);
                self.pass_on(cx);
            }
            Message::Ack(number) => self.pending.retain(|id, pending| match pending {
                Pending::Write(version) if version.number <= number => {
                    cx.emit(Event::Done(*id, version.value));
                    false
                }
                _ => true,
            }),
            Message::Query(id) => cx.send(from, Message::Value(id, self.version.value)),
            Message::Value(id, value) => {
                if self.pending.remove(&id).is_some() {
                    cx.emit(Event::Done(id, value));
                }
            }
        }
    }

    /// Keeps the newer version. All later messages and events wait until it is durable.
    fn store(&mut self, version: Version, cx: &mut Context<'_, Self>) {
        if version.number > self.version.number {
            self.version = version;
            cx.persist(version);
        }
    }

    fn transmit(&self, id: RequestId, pending: &Pending, cx: &mut Context<'_, Self>) {
        match pending {
            // The tail sends this to itself.
            Pending::Read => cx.send(TAIL, Message::Query(id)),
            Pending::Write(_) => self.pass_on(cx),
        }
    }

    fn pass_on(&self, cx: &mut Context<'_, Self>) {
        match self.config.node {
            TAIL => cx.send(HEAD, Message::Ack(self.version.number)),
            NodeId(index) => cx.send(NodeId(index + 1), Message::Update(self.version)),
        }
    }
}

impl Process for Chain {
    type Message = Message;
    type Request = Request;
    type Event = Event;
    type Record = Version;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(request) => self.on_request(request, cx),
            Input::Message { from, message } => self.on_message(from, message, cx),
            Input::Wake => {
                self.pending.iter().for_each(|(id, pending)| self.transmit(*id, pending, cx));
                self.retransmit_at = None;
            }
            // A crash may have come between storing a version and passing it on.
            Input::Start if self.version.number > 0 => self.pass_on(cx),
            Input::Start | Input::Durable(_) => {}
        }

        let due = self.retransmit_at.unwrap_or(cx.now() + RETRANSMIT_AFTER);
        self.retransmit_at = (!self.pending.is_empty()).then_some(due);
    }

    fn deadline(&self) -> Option<Time> {
        self.retransmit_at
    }
}

impl Recover for Chain {
    type Config = Config;
    type Error = Infallible;

    fn recover(config: &Config, log: Vec<Stored<Version>>) -> Result<Self, Infallible> {
        let version = log.last().map(|stored| stored.record).unwrap_or_default();
        Ok(Self { config: *config, version, pending: BTreeMap::new(), retransmit_at: None })
    }
}

impl FinalEvent for Event {
    fn ends(&self) -> Option<RequestId> {
        let (Self::Done(id, _) | Self::Rejected(id)) = self;
        Some(*id)
    }
}

/// The labels of diagrams. Every method is optional.
impl Describe for Chain {
    fn request(Request(_, operation): &Request) -> String {
        format!("{operation:?}")
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Done(_, value) => format!("returns {value}"),
            Event::Rejected(_) => "rejects".to_owned(),
        })
    }

    fn message(message: &Message) -> String {
        match message {
            Message::Update(version) => format!("Update({})", version.value),
            other => format!("{other:?}"),
        }
    }

    fn summary(&self) -> Summary {
        let role = ["head", "middle", "tail"][self.config.node.0 as usize];
        let rest = format!("value {}", self.version.value);
        Summary { role: role.into(), rest, ..Summary::default() }
    }
}
