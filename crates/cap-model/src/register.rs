//! Adapter that describes a read/write store as a system under test.

use alloc::boxed::Box;
use core::fmt::{self, Debug};

use objects::{Register, RegisterInput, RegisterOutput, Value};
use transport::{NodeId, Process, RequestId};

use crate::subject::{Invocation, OperationResult};
use crate::{Operation, Side, Subject};

/// The value with which the register starts, and which a reset writes.
const INITIAL: i64 = 0;
/// The value of the update.
const WRITTEN: i64 = 1;

/// A [`Subject`] built from four functions, for a store that is checked as one register with the
/// initial value 0.
///
/// Implement `Subject` itself for another model, or if clients must open a session first.
///
/// ```
/// use cap_model::sample::{SampleEvent, SampleRequest, SampleStore};
/// use cap_model::{RegisterReply, RegisterSubject, Subject, pacelc};
///
/// let store = SampleStore::majority(3)?;
/// let subject = RegisterSubject::new(
///     3,
///     move |node| store.node(node),
///     |id, value| SampleRequest::Write { id, value },
///     |id| SampleRequest::Read { id },
///     |event| match *event {
///         SampleEvent::Written { id } => Some((id, RegisterReply::Written)),
///         SampleEvent::Value { id, value } => Some((id, RegisterReply::Value(value))),
///         SampleEvent::Overloaded { id } => Some((id, RegisterReply::Rejected)),
///     },
/// );
/// assert_eq!(pacelc::classify(&subject)?.claims[0].notation(), "PC/EC");
/// # Ok::<(), cap_model::CapError>(())
/// ```
pub struct RegisterSubject<P: Process> {
    nodes: u32,
    node: Box<dyn Fn(NodeId) -> P + Send + Sync>,
    write: fn(RequestId, i64) -> P::Request,
    read: fn(RequestId) -> P::Request,
    reply: ReplyOf<P::Event>,
    serves: Option<fn(Side) -> bool>,
    is_steady: fn(&[&P]) -> bool,
    write_name: &'static str,
    read_name: &'static str,
}

type ReplyOf<E> = fn(&E) -> Option<(RequestId, RegisterReply)>;

/// The final response of a store to a request of a [`RegisterSubject`].
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum RegisterReply {
    /// The write took effect.
    Written,
    /// The read returned this value. Report a key that was never written as 0.
    Value(i64),
    /// The request did not take effect.
    Rejected,
    /// The request may have taken effect.
    Unknown,
}

impl<P: Process> RegisterSubject<P> {
    /// Describes a cluster of `nodes` nodes, numbered from zero.
    ///
    /// `node` creates a node, `write` and `read` create requests, and `reply` translates the event
    /// that completes a request. It returns `None` for any other event.
    pub fn new(
        nodes: u32,
        node: impl Fn(NodeId) -> P + Send + Sync + 'static,
        write: fn(RequestId, i64) -> P::Request,
        read: fn(RequestId) -> P::Request,
        reply: fn(&P::Event) -> Option<(RequestId, RegisterReply)>,
    ) -> Self {
        Self {
            nodes,
            node: Box::new(node),
            write,
            read,
            reply,
            serves: None,
            is_steady: |_| true,
            write_name: "write",
            read_name: "read",
        }
    }

    /// Sets the names of the operations in a measurement's table. Default: `write` and `read`.
    #[must_use]
    pub fn named(self, write_name: &'static str, read_name: &'static str) -> Self {
        Self { write_name, read_name, ..self }
    }

    /// Sets the sides on which the store guarantees responses: see [`Subject::serves`]. Default:
    /// majorities.
    #[must_use]
    pub fn serving(self, serves: fn(Side) -> bool) -> Self {
        Self { serves: Some(serves), ..self }
    }

    /// Sets when the cluster is ready, for example once it has a leader: see
    /// [`Subject::is_steady`]. Default: immediately.
    #[must_use]
    pub fn steady_when(self, is_steady: fn(&[&P]) -> bool) -> Self {
        Self { is_steady, ..self }
    }
}

impl<P> Subject for RegisterSubject<P>
where
    P: Process<Message: Clone + Debug, Request: Clone + Debug, Event: Clone + Debug> + Clone,
{
    type Process = P;
    type Model = Register;

    fn nodes(&self) -> u32 {
        self.nodes
    }

    fn node(&self, id: NodeId) -> P {
        (self.node)(id)
    }

    fn model(&self) -> Register {
        Register::new(Value::Int(INITIAL))
    }

    fn input(&self, operation: Operation) -> RegisterInput {
        match operation {
            Operation::Update => RegisterInput::write(WRITTEN),
            Operation::Prepare | Operation::Observe => RegisterInput::read(),
        }
    }

    fn request(&self, invocation: &Invocation<'_, P::Event>) -> P::Request {
        match invocation.operation {
            Operation::Update => (self.write)(invocation.id, WRITTEN),
            Operation::Prepare | Operation::Observe => (self.read)(invocation.id),
        }
    }

    fn hear(&self, event: &P::Event) -> Option<(RequestId, OperationResult<RegisterOutput>)> {
        let (id, reply) = (self.reply)(event)?;
        let result = match reply {
            RegisterReply::Written => OperationResult::Answered(RegisterOutput::Done),
            RegisterReply::Value(value) => {
                OperationResult::Answered(RegisterOutput::Value(Value::Int(value)))
            }
            RegisterReply::Rejected => OperationResult::Refused("rejected".into()),
            RegisterReply::Unknown => OperationResult::Unknown("outcome unknown".into()),
        };
        Some((id, result))
    }

    fn reset(&self, invocation: &Invocation<'_, P::Event>) -> Option<P::Request> {
        Some((self.write)(invocation.id, INITIAL))
    }

    fn operation_name(&self, operation: Operation) -> &'static str {
        match operation {
            Operation::Prepare => "prepare",
            Operation::Update => self.write_name,
            Operation::Observe => self.read_name,
        }
    }

    fn serves(&self, side: Side) -> bool {
        self.serves.map_or_else(|| side.is_majority_of(self.nodes), |serves| serves(side))
    }

    fn is_steady(&self, nodes: &[&P]) -> bool {
        (self.is_steady)(nodes)
    }
}

impl<P: Process> Debug for RegisterSubject<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RegisterSubject").field("nodes", &self.nodes).finish_non_exhaustive()
    }
}
