//! Workload for the key-value store on Raft, with client sessions.
//!
//! A client opens a session before its first write. The store applies each sequence number of a
//! session once, so a client may retry after an unknown outcome. A client that abandons such an
//! operation also abandons the session, because the operation may still use its number.

use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::clients::{Answer, Dialogue, Repetition, any_node};
use concord_harness::commands::{Commands, Drawn};
use concord_harness::linearizable::KvHistory;
use consistency::Value;
use consistency::history::OperationId;
use consistency::model::{KvInput, KvOutput};
use kv::{Ask, Event, Operation, Rejection, Reply, Request, SessionId};
use simulator::{Violation, WorkloadContext};
use transport::{Bytes, NodeId, RequestId, Time};

use super::KvNode;
use super::proposals::Proposals;
use super::workload::any_leader;

/// Few keys, so that clients conflict.
const KEYS: usize = 4;

/// The sessions of all clients.
pub(crate) struct Sessions {
    pub(super) history: KvHistory,
    pub(super) proposals: Proposals,
    clients: Vec<Session>,
    commands: Commands,
    next_value: u64,
    /// The store's limit, if appends can exceed it.
    value_bytes_max: Option<usize>,
}

#[derive(Default)]
struct Session {
    /// `None` until it is opened.
    id: Option<SessionId>,
    /// The last operation executed in the session.
    sequence: u64,
    /// The value that the client last saw at each key. A compare-and-set expects it, so that some
    /// succeed.
    seen: [Option<Bytes>; KEYS],
}

/// An operation in progress.
pub(crate) struct Pending {
    id: OperationId,
    key: usize,
    call: Call,
    /// Whether the current attempt is a request to open a session.
    is_opening: bool,
}

enum Call {
    Get,
    Change(Operation),
}

impl Sessions {
    pub(super) fn new(case: &Case, value_bytes_max: Option<usize>) -> Self {
        Self {
            history: KvHistory::new(case),
            proposals: Proposals::default(),
            clients: Vec::new(),
            commands: Commands::default(),
            next_value: 0,
            value_bytes_max,
        }
    }

    fn session(&mut self, client: usize) -> &mut Session {
        if client >= self.clients.len() {
            self.clients.resize_with(client + 1, Session::default);
        }
        &mut self.clients[client]
    }

    fn call(&mut self, client: usize, key: usize, kind: u64) -> Call {
        let name = name_of(key);
        self.next_value += 1;
        // Values are unique, so that a read identifies the write that it saw.
        let value = Bytes::from(format!("{} ", self.next_value).as_str());
        Call::Change(match kind {
            0..=3 => return Call::Get,
            4 | 5 => Operation::Put { key: name, value },
            6 | 7 => Operation::Append { key: name, value },
            8 => Operation::CompareAndSet {
                key: name,
                expected: self.session(client).seen[key].clone(),
                value,
            },
            _ => Operation::Delete { key: name },
        })
    }

    /// Handles a successful reply.
    fn done(
        &mut self,
        client: usize,
        pending: &Pending,
        reply: Reply,
        now: Time,
    ) -> Result<Answer, Violation> {
        let session = self.session(client);
        let text = |bytes: &Option<Bytes>| bytes.as_deref().map_or(Value::Nil, Value::from_bytes);
        let (output, seen) = match (reply, &pending.call) {
            (Reply::Opened { session: id }, _) if pending.is_opening => {
                (session.id, session.sequence) = (Some(id), 0);
                return Ok(Answer::Next);
            }
            (Reply::Value { value }, Call::Get) => (KvOutput::Value(text(&value)), value),
            (Reply::Written, Call::Change(operation)) if operation.value().is_some() => {
                (KvOutput::Done, operation.value().cloned())
            }
            (Reply::Mismatch { actual }, Call::Change(Operation::CompareAndSet { .. })) => {
                (KvOutput::Found(text(&actual)), actual)
            }
            (Reply::Deleted { existed }, Call::Change(Operation::Delete { .. })) => {
                (KvOutput::Deleted(existed), None)
            }
            (reply, _) => {
                let detail = format!("client {client} received the mismatched reply {reply:?}");
                return Err(Violation::new("answers", detail));
            }
        };

        session.seen[pending.key] = seen;
        session.sequence += u64::from(matches!(pending.call, Call::Change(_)));
        self.history.done(pending.id, output, now)?;
        Ok(Answer::Done)
    }
}

impl Dialogue for Sessions {
    type Process = KvNode;
    type Operation = Pending;

    /// Lets followers learn the last commit index before the stores are compared.
    const SETTLING: Option<Duration> = Some(Duration::from_secs(1));

    fn operations_after_heal(client: usize) -> u64 {
        if client == 0 { KEYS as u64 } else { 3 }
    }

    fn begin(
        &mut self,
        client: usize,
        left: u64,
        cx: &mut WorkloadContext<'_, KvNode>,
    ) -> Result<Pending, Violation> {
        // After the faults, the first client reads every key, to detect any lost write.
        let (key, call) = if cx.is_healed() && client == 0 {
            (left as usize % KEYS, Call::Get)
        } else {
            let Drawn { kind, key } = self.commands.draw(10, KEYS as u64, cx);
            (key as usize, self.call(client, key as usize, kind))
        };
        Ok(Pending {
            id: self.history.begin(client, input_of(key, &call), cx.now())?,
            key,
            call,
            is_opening: false,
        })
    }

    /// The last node used is usually the leader. Some operations go to any node in the leader role,
    /// which may be deposed.
    fn first_node(&self, last: NodeId, cx: &mut WorkloadContext<'_, KvNode>) -> NodeId {
        match cx.choose(8) {
            0..=4 => last,
            5 | 6 => any_leader(cx),
            _ => any_node(cx),
        }
    }

    fn request(&mut self, client: usize, id: RequestId, pending: &mut Pending) -> Request {
        let session = self.session(client);
        pending.is_opening = false;
        let ask = match (&pending.call, session.id) {
            (Call::Get, _) => Ask::Get { key: name_of(pending.key) },
            (Call::Change(operation), Some(id)) => Ask::Execute {
                session: id,
                sequence: session.sequence + 1,
                operation: operation.clone(),
            },
            (Call::Change(_), None) => {
                pending.is_opening = true;
                Ask::Open
            }
        };

        if let Ask::Execute { session, sequence, .. } = ask {
            self.proposals.sent(id, (session, sequence), pending.id);
        }
        Request { id, ask }
    }

    fn heard(&mut self, _: NodeId, event: &Event) -> Result<(), Violation> {
        self.proposals.on_event(event);
        Ok(())
    }

    fn answer(
        &mut self,
        client: usize,
        pending: &mut Pending,
        event: Event,
        now: Time,
    ) -> Result<Answer, Violation> {
        match event {
            Event::Done { reply, .. } => self.done(client, pending, reply, now),
            Event::Rejected { rejection: Rejection::SessionClosed, .. } => {
                self.session(client).id = None;
                Ok(Answer::Hopeless)
            }
            // The operation has no effect on the key, but uses its sequence number.
            Event::Rejected { rejection: Rejection::ValueTooLong { bytes_max }, .. }
                if Some(bytes_max) == self.value_bytes_max
                    && matches!(pending.call, Call::Change(Operation::Append { .. })) =>
            {
                self.session(client).sequence += 1;
                Ok(Answer::Hopeless)
            }
            // No other rejection is valid for a client that sends its operations one at a time, in
            // sequence.
            Event::Rejected { rejection, .. } => {
                let detail = format!("an operation of client {client} was rejected: {rejection}");
                Err(Violation::new("sessions", detail))
            }
            Event::Refused { leader, .. } => Ok(Answer::Refused(leader)),
            Event::Lost { .. } | Event::Leader { .. } | Event::Members { .. } => {
                Ok(Answer::Refused(None))
            }
            Event::Unknown { .. } => Ok(Answer::Unknown),
        }
    }

    /// A request to open a session is always safe to retry.
    fn repetition(pending: &Pending) -> Repetition {
        if pending.is_opening { Repetition::Harmless } else { Repetition::Idempotent }
    }

    fn give_up(
        &mut self,
        client: usize,
        pending: Pending,
        is_in_doubt: bool,
        now: Time,
    ) -> Result<(), Violation> {
        if is_in_doubt {
            self.session(client).id = None;
        }
        self.history.give_up(client, pending.id, is_in_doubt, now)
    }
}

fn name_of(key: usize) -> Bytes {
    Bytes::from(format!("k{key}").as_str())
}

fn input_of(key: usize, call: &Call) -> KvInput {
    let name = Value::from_bytes(&name_of(key));
    let text = |bytes: &Bytes| Value::from_bytes(bytes);
    match call {
        Call::Get => KvInput::get(name),
        Call::Change(operation) => match operation {
            Operation::Put { value, .. } => KvInput::put(name, text(value)),
            Operation::Append { value, .. } => KvInput::append(name, text(value)),
            Operation::CompareAndSet { expected, value, .. } => {
                let expected = expected.as_ref().map_or(Value::Nil, text);
                KvInput::cas(name, expected, text(value))
            }
            Operation::Delete { .. } => KvInput::delete(name),
        },
    }
}
