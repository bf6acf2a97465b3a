//! A process that uses the whole contract, and panics if its surroundings break a rule.
//!
//! A request persists a record and raises a warning. It sends a message to an unknown node, and two
//! to the node itself, of which only the second waits for the record. When both have arrived, a timer
//! completes the request with a random choice.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

use transport::{
    Context, FinalEvent, Input, NodeId, Process, Recover, RequestId, Stored, Time, Token, Warning,
};

pub(crate) const TIMER: Duration = Duration::from_millis(1);
pub(crate) const WARNING: &str = "probed";

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Probe {
    node: NodeId,
    is_started: bool,
    durable: Token,
    /// The number of requests so far, which is also the latest record.
    pub(crate) requests: u64,
    /// For each pending request, the tokens of the messages that have arrived.
    pub(crate) pending: BTreeMap<RequestId, BTreeSet<Token>>,
    due: Option<Time>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Completed {
    pub(crate) id: RequestId,
    pub(crate) choice: u64,
}

impl FinalEvent for Completed {
    fn ends(&self) -> Option<RequestId> {
        Some(self.id)
    }
}

impl Probe {
    fn begin(&mut self, id: RequestId, cx: &mut Context<'_, Self>) {
        self.requests += 1;
        let token = if is_checkpoint(self.requests) {
            cx.checkpoint(self.requests, cx.last_token().next())
        } else {
            cx.persist(self.requests)
        };
        cx.warn(Warning::new(WARNING, "a request has begun"));

        cx.send(NodeId(40), (id, Token(u64::MAX)));
        cx.send_early(self.node, (id, Token::NONE));
        cx.send(self.node, (id, token));
        self.pending.insert(id, BTreeSet::new());
    }

    fn complete(&mut self, cx: &mut Context<'_, Self>) {
        for (&id, _) in self.pending.iter().filter(|(_, arrived)| arrived.len() == 2) {
            let choice = cx.choose(2);
            assert!(choice < 2, "a choice out of range");
            cx.emit(Completed { id, choice });
        }
        self.pending.retain(|_, arrived| arrived.len() < 2);
    }
}

const fn is_checkpoint(record: u64) -> bool {
    record % 3 == 1
}

impl Process for Probe {
    /// The request, and the token of the record that the message waits for.
    type Message = (RequestId, Token);
    type Request = RequestId;
    type Event = Completed;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        assert_ne!(self.is_started, matches!(input, Input::Start), "`Start` is first, and unique");
        assert_eq!(cx.node(), Some(self.node));

        match input {
            Input::Start => self.is_started = true,
            Input::Request(id) => self.begin(id, cx),
            Input::Durable(token) => self.durable = token,
            Input::Message { from, message: (id, after) } => {
                assert_eq!(from, self.node);
                assert!(after <= self.durable, "a message has overtaken its record");
                self.pending.entry(id).and_modify(|arrived| _ = arrived.insert(after));
                self.due = Some(cx.now() + TIMER);
            }
            Input::Wake => {
                assert!(self.due.take().is_none_or(|due| due <= cx.now()), "an early timer");
                self.complete(cx);
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.due
    }
}

impl Recover for Probe {
    type Config = NodeId;
    type Error = Infallible;

    fn recover(node: &NodeId, log: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        assert!(log.is_sorted_by(|a, b| a.record + 1 == b.record), "a gap in {log:?}");
        for (index, stored) in log.iter().enumerate() {
            assert_eq!(is_checkpoint(stored.record), index == 0, "the latest checkpoint is first");
        }

        Ok(Self {
            node: *node,
            is_started: false,
            durable: log.last().map_or(Token::NONE, |stored| stored.token),
            requests: log.last().map_or(0, |stored| stored.record),
            pending: BTreeMap::new(),
            due: None,
        })
    }
}
