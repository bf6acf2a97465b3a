//! Sample stores for experiments: a replicated register with configurable quorum sizes.
//!
//! 1. A write takes the next version above the local one, stores it, and sends it to all peers. It
//!    completes once `write_peers` of them have stored it.
//! 2. A read queries all peers, and returns the newest of the local value and `read_peers` replies.
//! 3. After `timeout_ns`, a request falls back to the local value or keeps waiting, as configured.
//!    Without that timeout it waits forever.
//! 4. There is no retransmission and no persistence.
//!
//! These stores are not for production. Reads do not write back, so concurrent reads may disagree.

use alloc::vec::Vec;

use objects::{Register, RegisterInput, RegisterOutput, Value};
use transport::internal::SortedMap;
use transport::{Context, Input, NodeId, Process, RequestId, Time};

use crate::subject::{Invocation, OperationResult};
use crate::{CapError, Operation, Side, Subject};

/// The maximum number of pending requests at a node.
const REQUESTS_MAX: usize = 1_024;

/// The quorum sizes and timeouts of a [`SampleStore`].
///
/// ```
/// use cap_model::sample::SampleRules;
/// let local = SampleRules::default();
/// assert_eq!((local.write_peers, local.read_peers), (0, 0));
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct SampleRules {
    /// The number of peers that must have stored a write.
    pub write_peers: u32,
    /// The number of peers that a read waits for.
    pub read_peers: u32,
    /// The timeout for peer replies in nanoseconds, or `None` to wait forever.
    pub timeout_ns: Option<u64>,
    /// Whether a write completes locally after the timeout.
    pub write_falls_back: bool,
    /// Whether a read returns the local value after the timeout.
    pub read_falls_back: bool,
}

/// A sample register store, which implements [`Subject`].
///
/// ```
/// use cap_model::{Subject, sample::SampleStore};
/// assert_eq!(SampleStore::write_all(5)?.rules().write_peers, 4);
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct SampleStore {
    nodes: u32,
    rules: SampleRules,
}

impl SampleStore {
    /// A store of `nodes` nodes.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`.
    pub fn new(nodes: u32, rules: SampleRules) -> Result<Self, CapError> {
        Side::all(nodes)?;
        Ok(Self { nodes, rules })
    }

    /// A store that responds immediately, and replicates updates asynchronously.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`.
    pub fn local(nodes: u32) -> Result<Self, CapError> {
        Self::new(nodes, SampleRules::default())
    }

    /// A store that writes to a majority, and reads from a majority.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`.
    pub fn majority(nodes: u32) -> Result<Self, CapError> {
        let rules =
            SampleRules { write_peers: nodes / 2, read_peers: nodes / 2, ..SampleRules::default() };
        Self::new(nodes, rules)
    }

    /// A store that writes to all nodes, and reads locally.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`.
    pub fn write_all(nodes: u32) -> Result<Self, CapError> {
        let rules = SampleRules { write_peers: nodes.saturating_sub(1), ..SampleRules::default() };
        Self::new(nodes, rules)
    }

    /// The quorum sizes and timeouts.
    #[must_use]
    pub const fn rules(&self) -> SampleRules {
        self.rules
    }
}

impl Subject for SampleStore {
    type Process = SampleNode;
    type Model = Register;

    fn nodes(&self) -> u32 {
        self.nodes
    }

    fn node(&self, id: NodeId) -> SampleNode {
        let peers = (0..self.nodes).map(NodeId).filter(|&peer| peer != id);
        SampleNode {
            id,
            peers: peers.collect(),
            rules: self.rules,
            stored: Versioned::default(),
            pending: SortedMap::new(),
        }
    }

    fn model(&self) -> Register {
        Register::new(Value::Int(0))
    }

    fn input(&self, operation: Operation) -> RegisterInput {
        match operation {
            Operation::Update => RegisterInput::write(1),
            Operation::Prepare | Operation::Observe => RegisterInput::read(),
        }
    }

    fn request(&self, invocation: &Invocation<'_, SampleEvent>) -> SampleRequest {
        let id = invocation.id;
        match invocation.operation {
            Operation::Update => SampleRequest::Write { id, value: 1 },
            Operation::Prepare | Operation::Observe => SampleRequest::Read { id },
        }
    }

    fn hear(&self, event: &SampleEvent) -> Option<(RequestId, OperationResult<RegisterOutput>)> {
        Some(match event {
            SampleEvent::Written { id } => (*id, OperationResult::Answered(RegisterOutput::Done)),
            SampleEvent::Value { id, value } => {
                let output = RegisterOutput::Value(Value::Int(*value));
                (*id, OperationResult::Answered(output))
            }
            SampleEvent::Overloaded { id } => (*id, OperationResult::Refused("overloaded".into())),
        })
    }

    /// A side is served if it contains both a read quorum and a write quorum.
    fn serves(&self, side: Side) -> bool {
        side.len() > self.rules.write_peers.max(self.rules.read_peers)
    }
}

/// One node of a [`SampleStore`]. See the [module documentation](self).
///
/// ```
/// use cap_model::transport::{NodeId, Process};
/// use cap_model::{Subject, sample::SampleStore};
/// assert_eq!(SampleStore::local(3)?.node(NodeId(0)).deadline(), None);
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct SampleNode {
    id: NodeId,
    peers: Vec<NodeId>,
    rules: SampleRules,
    stored: Versioned,
    pending: SortedMap<RequestId, Pending>,
}

/// A value with its version: a number, and the node that assigned it.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
struct Versioned {
    version: (u64, NodeId),
    value: i64,
}

/// A request that waits for peers.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Pending {
    is_write: bool,
    replied: Side,
    newest: Versioned,
    expires: Option<Time>,
}

/// A client's request.
///
/// ```
/// use cap_model::sample::SampleRequest;
/// use cap_model::transport::RequestId;
/// assert_eq!(SampleRequest::Read { id: RequestId(4) }.id(), RequestId(4));
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum SampleRequest {
    /// Write a value.
    Write {
        /// The request ID.
        id: RequestId,
        /// The value.
        value: i64,
    },
    /// Read the value.
    Read {
        /// The request ID.
        id: RequestId,
    },
}

/// A response to a client. Each is final.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum SampleEvent {
    /// The value was written.
    Written {
        /// The request.
        id: RequestId,
    },
    /// The value was read.
    Value {
        /// The request.
        id: RequestId,
        /// The value.
        value: i64,
    },
    /// The request was rejected, because the node has too many pending requests.
    Overloaded {
        /// The request.
        id: RequestId,
    },
}

/// A message between nodes.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct SampleMessage(Payload);

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Payload {
    Store { id: RequestId, stored: Versioned },
    Query { id: RequestId },
    Reply { id: RequestId, stored: Versioned },
}

impl SampleRequest {
    /// The request ID.
    #[must_use]
    pub const fn id(&self) -> RequestId {
        match self {
            Self::Write { id, .. } | Self::Read { id } => *id,
        }
    }
}

impl Process for SampleNode {
    type Message = SampleMessage;
    type Request = SampleRequest;
    type Event = SampleEvent;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start | Input::Durable(_) => {}
            Input::Request(request) => self.begin(request, cx),
            Input::Message { from, message } => self.receive(from, message.0, cx),
            Input::Wake => self.expire(cx),
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.pending.values().filter_map(|pending| pending.expires).min()
    }
}

impl SampleNode {
    fn begin(&mut self, request: SampleRequest, cx: &mut Context<'_, Self>) {
        let id = request.id();
        if self.pending.len() >= REQUESTS_MAX || self.pending.contains_key(&id) {
            return cx.emit(SampleEvent::Overloaded { id });
        }

        let payload = match request {
            SampleRequest::Write { value, .. } => {
                let version = (self.stored.version.0.saturating_add(1), self.id);
                self.stored = Versioned { version, value };
                let stored = self.stored;
                Payload::Store { id, stored }
            }
            SampleRequest::Read { .. } => Payload::Query { id },
        };

        let is_write = matches!(request, SampleRequest::Write { .. });
        let falls_back =
            if is_write { self.rules.write_falls_back } else { self.rules.read_falls_back };
        let timeout_ns = self.rules.timeout_ns.filter(|_| falls_back);
        let pending = Pending {
            is_write,
            replied: Side::EMPTY,
            newest: self.stored,
            expires: timeout_ns.map(|timeout_ns| cx.now().plus_nanos(timeout_ns)),
        };
        self.pending.insert(id, pending);

        // A local read sends no messages.
        if is_write || self.rules.read_peers > 0 {
            for &peer in &self.peers {
                cx.send(peer, SampleMessage(payload));
            }
        }
        self.complete_if_quorum(id, cx);
    }

    fn receive(&mut self, from: NodeId, payload: Payload, cx: &mut Context<'_, Self>) {
        match payload {
            Payload::Store { id, stored } => {
                self.stored = self.stored.max(stored);
                cx.send(from, SampleMessage(Payload::Reply { id, stored }));
            }
            Payload::Query { id } => {
                let stored = self.stored;
                cx.send(from, SampleMessage(Payload::Reply { id, stored }));
            }
            Payload::Reply { id, stored } => {
                if let Some(pending) = self.pending.get_mut(&id) {
                    pending.replied.insert(from);
                    pending.newest = pending.newest.max(stored);
                    self.complete_if_quorum(id, cx);
                }
            }
        }
    }

    fn complete_if_quorum(&mut self, id: RequestId, cx: &mut Context<'_, Self>) {
        let Some(pending) = self.pending.get(&id) else {
            return;
        };
        let required =
            if pending.is_write { self.rules.write_peers } else { self.rules.read_peers };
        if pending.replied.len() >= required {
            self.complete(id, cx);
        }
    }

    fn expire(&mut self, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        let is_expired = |pending: &Pending| pending.expires.is_some_and(|expires| expires <= now);
        let expired = self.pending.iter().filter(|(_, pending)| is_expired(pending));
        let expired: Vec<RequestId> = expired.map(|(id, _)| *id).collect();
        expired.into_iter().for_each(|id| self.complete(id, cx));
    }

    fn complete(&mut self, id: RequestId, cx: &mut Context<'_, Self>) {
        let Some(pending) = self.pending.remove(&id) else {
            return;
        };
        cx.emit(if pending.is_write {
            SampleEvent::Written { id }
        } else {
            let value = pending.newest.value;
            SampleEvent::Value { id, value }
        });
    }
}
