//! Type erasure for systems under test, so that the adversary is compiled only once.

use std::any::Any;
use std::fmt::{self, Debug};
use std::sync::Arc;

use cap_model::subject::{Invocation, OperationResult};
use cap_model::{Operation, Side, Subject};
use transport::{Context, Effects, Input, NodeId, Process, RequestId, Time};

use super::object::{AnyInput, AnyObject, AnyOutput, AsAnyObject};

/// A subject of any protocol.
pub(crate) type AnySubject = Box<dyn Subject<Process = AnyNode, Model = AnyObject> + Send + Sync>;

/// Erases the type of a subject.
pub(crate) fn any<S>(subject: S) -> AnySubject
where
    S: Subject<Process: Node, Model: AsAnyObject> + Send + Sync + 'static,
{
    Box::new(Wrapped(subject))
}

/// A node of any protocol.
pub(crate) struct AnyNode(Box<dyn DynNode>);

impl AnyNode {
    /// The process inside, if it is a `P`.
    pub(crate) fn process<P: Process + 'static>(&self) -> Option<&P> {
        (&*self.0 as &dyn Any).downcast_ref()
    }
}

impl Clone for AnyNode {
    fn clone(&self) -> Self {
        self.0.dyn_clone()
    }
}

impl Process for AnyNode {
    type Message = Payload;
    type Request = Payload;
    type Event = Payload;
    /// No node crashes here, so records are never read again.
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        self.0.dyn_step(input, cx);
    }

    fn deadline(&self) -> Option<Time> {
        self.0.dyn_deadline()
    }
}

/// A message, request or event of any protocol. It prints as the value inside.
#[derive(Clone)]
pub(crate) struct Payload(Arc<dyn Content>);

impl Payload {
    fn new(content: impl Content) -> Self {
        Self(Arc::new(content))
    }

    fn get<T: Content>(&self) -> Option<&T> {
        (&*self.0 as &dyn Any).downcast_ref()
    }
}

impl Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

pub(crate) trait Content: Any + Debug + Send + Sync {}

impl<T: Any + Debug + Send + Sync> Content for T {}

/// A process whose inputs and effects can be wrapped.
pub(crate) trait Node:
    Process<Message: Content + Clone, Request: Content + Clone, Event: Content>
    + Clone
    + Send
    + Sync
    + 'static
{
}

impl<P> Node for P where
    P: Process<Message: Content + Clone, Request: Content + Clone, Event: Content>
        + Clone
        + Send
        + Sync
        + 'static
{
}

/// The object-safe form of [`Node`].
trait DynNode: Any + Send + Sync {
    fn dyn_clone(&self) -> AnyNode;

    /// Handles an input. Inputs of other protocols are ignored.
    fn dyn_step(&mut self, input: Input<AnyNode>, cx: &mut Context<'_, AnyNode>);

    fn dyn_deadline(&self) -> Option<Time>;
}

impl<P: Node> DynNode for P {
    fn dyn_clone(&self) -> AnyNode {
        AnyNode(Box::new(self.clone()))
    }

    fn dyn_step(&mut self, input: Input<AnyNode>, cx: &mut Context<'_, AnyNode>) {
        let input = match input {
            Input::Start => Some(Input::Start),
            Input::Message { from, message } => {
                message.get().cloned().map(|message| Input::Message { from, message })
            }
            Input::Request(request) => request.get().cloned().map(Input::Request),
            Input::Durable(token) => Some(Input::Durable(token)),
            Input::Wake => Some(Input::Wake),
        };
        let Some(input) = input else { return };

        let mut effects: Effects<P> = Effects::new();
        cx.nested(&mut effects, |cx| self.step(input, cx));
        for effect in effects.drain() {
            cx.forward(effect.map(Payload::new, Payload::new, |_| ()));
        }
    }

    fn dyn_deadline(&self) -> Option<Time> {
        self.deadline()
    }
}

/// The invocation with the event type of the subject inside.
fn unwrapped<'a, E: Content>(invocation: &Invocation<'a, Payload>) -> Invocation<'a, E> {
    Invocation {
        operation: invocation.operation,
        id: invocation.id,
        node: invocation.node,
        prepared: invocation.prepared.and_then(Payload::get),
    }
}

/// A subject with its types erased.
struct Wrapped<S>(S);

impl<S: Subject<Process: Node, Model: AsAnyObject>> Subject for Wrapped<S> {
    type Process = AnyNode;
    type Model = AnyObject;

    fn nodes(&self) -> u32 {
        self.0.nodes()
    }

    fn node(&self, id: NodeId) -> AnyNode {
        AnyNode(Box::new(self.0.node(id)))
    }

    fn model(&self) -> AnyObject {
        self.0.model().object()
    }

    fn input(&self, operation: Operation) -> AnyInput {
        S::Model::input(self.0.input(operation))
    }

    fn request(&self, invocation: &Invocation<'_, Payload>) -> Payload {
        Payload::new(self.0.request(&unwrapped(invocation)))
    }

    fn reset(&self, invocation: &Invocation<'_, Payload>) -> Option<Payload> {
        self.0.reset(&unwrapped(invocation)).map(Payload::new)
    }

    fn hear(&self, event: &Payload) -> Option<(RequestId, OperationResult<AnyOutput>)> {
        let (id, response) = self.0.hear(event.get()?)?;
        let response = match response {
            OperationResult::Answered(output) => {
                OperationResult::Answered(S::Model::output(output))
            }
            OperationResult::Prepared => OperationResult::Prepared,
            OperationResult::Refused(reason) => OperationResult::Refused(reason),
            OperationResult::Unknown(reason) => OperationResult::Unknown(reason),
        };
        Some((id, response))
    }

    fn operation_name(&self, operation: Operation) -> &'static str {
        self.0.operation_name(operation)
    }

    fn serves(&self, side: Side) -> bool {
        self.0.serves(side)
    }

    fn needs_preparation(&self) -> bool {
        self.0.needs_preparation()
    }

    fn is_steady(&self, nodes: &[&AnyNode]) -> bool {
        let nodes: Vec<&S::Process> = nodes.iter().filter_map(|node| node.process()).collect();
        self.0.is_steady(&nodes)
    }

    fn is_repeatable(&self, operation: Operation) -> bool {
        self.0.is_repeatable(operation)
    }
}
