//! The process that is restored: it keeps a durable history of its inputs, and returns each message
//! to its sender a few times.
//!
//! It is designed to expose restore bugs: replaying a record twice changes the history, a
//! checkpoint depends on exact tokens, and the output for a message does not wait for the disk.

use std::convert::Infallible;
use std::fmt;

use serde::{Deserialize, Serialize};
use transport::environment::Choose;
use transport::{Context, Describe, Input, NodeId, Process, Recover, Stored, Summary, Time, Token};

#[derive(Clone)]
pub(crate) struct Relay {
    pub(super) history: Vec<Entry>,
    /// The token of the record that holds each entry.
    tokens: Vec<Token>,
    /// The number of entries in the first record of the log.
    compacted: usize,
    records_max: usize,
}

/// A message, with the number of times that it has yet to be sent back.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) struct Ping {
    pub(super) number: u64,
    pub(super) returns: u64,
}

/// A message with its sender, or a request with its receiver.
#[derive(Clone, Copy, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) struct Entry {
    pub(super) peer: NodeId,
    pub(super) ping: Ping,
}

/// Reports that an input was appended to the history at this index.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) enum Event {
    /// A request, which is durable.
    Sent(u64),
    /// A message, which may not be durable yet.
    Received(u64),
}

impl Relay {
    fn append(&mut self, entry: Entry, cx: &mut Context<'_, Self>) {
        self.history.push(entry);
        self.tokens.push(cx.persist(vec![entry]));

        // The checkpoint keeps the newer half of the records, which may be restored ones.
        let records = self.history.len() - self.compacted;
        if records >= self.records_max.max(2) {
            self.compacted += records / 2;
            cx.checkpoint(self.history[..self.compacted].to_vec(), self.tokens[self.compacted]);
        }
    }
}

impl Process for Relay {
    type Message = Ping;
    type Request = Entry;
    type Event = Event;
    type Record = Vec<Entry>;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let index = self.history.len() as u64;
        match input {
            Input::Request(entry) => {
                self.append(entry, cx);
                if let Some(ping) = entry.ping.next() {
                    cx.send(entry.peer, ping);
                }
                cx.emit(Event::Sent(index));
            }
            Input::Message { from, message } => {
                self.append(Entry { peer: from, ping: message }, cx);
                if let Some(ping) = message.next() {
                    cx.send_early(from, ping);
                }
                cx.emit_early(Event::Received(index));
            }
            Input::Start | Input::Durable(_) | Input::Wake => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Relay {
    type Config = usize;
    type Error = Infallible;

    fn recover(&records_max: &usize, log: Vec<Stored<Vec<Entry>>>) -> Result<Self, Infallible> {
        let compacted = log.first().map_or(0, |stored| stored.record.len());
        let entries = log.iter().flat_map(|it| it.record.iter().map(|&entry| (entry, it.token)));
        let (history, tokens) = entries.unzip();
        Ok(Self { history, tokens, compacted, records_max })
    }
}

impl Ping {
    fn next(self) -> Option<Self> {
        Some(Self { returns: self.returns.checked_sub(1)?, ..self })
    }
}

impl Entry {
    /// A random request. Its peer may be the node that receives it.
    pub(super) fn draw(number: u64, nodes: &[NodeId], choices: &mut impl Choose) -> Self {
        let peer = nodes[choices.choose(nodes.len() as u64) as usize];
        let returns = 1 + choices.choose(3);
        Self { peer, ping: Ping { number, returns } }
    }
}

impl fmt::Debug for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ping {}.{} ({})", self.ping.number, self.ping.returns, self.peer)
    }
}

impl Describe for Relay {
    fn message(Ping { number, returns }: &Ping) -> String {
        format!("ping      {number}.{returns}")
    }

    fn request(entry: &Entry) -> String {
        format!("send ping {} to {}", entry.ping.number, entry.peer)
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Sent(index) => format!("has stored a request as entry {index}"),
            Event::Received(index) => format!("has received entry {index}"),
        })
    }

    fn summary(&self) -> Summary {
        let rest = format!("{} entries", self.history.len());
        Summary { role: "a restored relay".into(), rest, ..Summary::default() }
    }
}
