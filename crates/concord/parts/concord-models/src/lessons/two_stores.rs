//! A node that runs the strong and the eventual store side by side, so that both meet the same faults.

use consistency::eventual::{self, EventualStore};
use consistency::strong;
use transport::{
    Context, Describe, Effect, Effects, FinalEvent, Input, Process, Recover, RequestId, Stored,
    Summary, Time,
};

use crate::error::TestbedError;

pub(super) struct TwoStores {
    pub(super) strong: strong::Store,
    pub(super) eventual: EventualStore,
}

/// A message, request or event of one of the stores.
#[derive(Clone, Debug, Hash)]
pub(super) enum Of<S, E> {
    Strong(S),
    Eventual(E),
}

type Message = Of<strong::Message, eventual::Message>;
type Request = Of<strong::Request, eventual::Request>;
pub(super) type Event = Of<strong::Event, eventual::Event>;

impl Process for TwoStores {
    type Message = Message;
    type Request = Request;
    type Event = Event;
    /// No node crashes, so records are never read again.
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let (strong, eventual) = match input {
            Input::Start => (Some(Input::Start), Some(Input::Start)),
            Input::Wake => (Some(Input::Wake), Some(Input::Wake)),
            Input::Durable(token) => (Some(Input::Durable(token)), Some(Input::Durable(token))),
            Input::Request(Of::Strong(request)) => (Some(Input::Request(request)), None),
            Input::Request(Of::Eventual(request)) => (None, Some(Input::Request(request))),
            Input::Message { from, message: Of::Strong(message) } => {
                (Some(Input::Message { from, message }), None)
            }
            Input::Message { from, message: Of::Eventual(message) } => {
                (None, Some(Input::Message { from, message }))
            }
        };
        step(&mut self.strong, strong, Of::Strong, Of::Strong, cx);
        step(&mut self.eventual, eventual, Of::Eventual, Of::Eventual, cx);
    }

    fn deadline(&self) -> Option<Time> {
        self.strong.deadline().into_iter().chain(self.eventual.deadline()).min()
    }
}

/// Steps one store if the input concerns it, and forwards its effects.
fn step<P: Process>(
    store: &mut P,
    input: Option<Input<P>>,
    wrap_message: fn(P::Message) -> Message,
    wrap_event: fn(P::Event) -> Event,
    cx: &mut Context<'_, TwoStores>,
) {
    let Some(input) = input else { return };
    let mut effects = Effects::new();
    cx.nested(&mut effects, |cx| store.step(input, cx));

    for effect in effects.drain() {
        cx.forward(match effect {
            Effect::Send { to, message, after } => {
                Effect::Send { to, message: wrap_message(message), after }
            }
            Effect::Emit { event, after } => Effect::Emit { event: wrap_event(event), after },
            Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } => {
                Effect::Persist { token, record: () }
            }
        });
    }
}

impl Recover for TwoStores {
    type Config = (strong::Config, eventual::Config);
    type Error = TestbedError;

    fn recover(
        (strong, eventual): &Self::Config,
        _: Vec<Stored<()>>,
    ) -> Result<Self, TestbedError> {
        Ok(Self {
            strong: Recover::recover(strong, Vec::new()).map_err(TestbedError::new)?,
            eventual: Recover::recover(eventual, Vec::new()).map_err(TestbedError::new)?,
        })
    }
}

impl Describe for TwoStores {
    fn message(message: &Message) -> String {
        match message {
            Of::Strong(message) => strong::Store::message(message),
            Of::Eventual(message) => EventualStore::message(message),
        }
    }

    fn request(request: &Request) -> String {
        match request {
            Of::Strong(request) => strong::Store::request(request) + " (strong)",
            Of::Eventual(request) => EventualStore::request(request) + " (eventual)",
        }
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Of::Strong(event) => strong::Store::event(event)? + " (strong)",
            Of::Eventual(event) => EventualStore::event(event)? + " (eventual)",
        })
    }

    fn responds_to(event: &Event) -> Option<RequestId> {
        match event {
            Of::Strong(event) => event.ends(),
            Of::Eventual(event) => event.ends(),
        }
    }

    fn summary(&self) -> Summary {
        let [strong, eventual] = [self.strong.summary().rest, self.eventual.summary().rest];
        Summary { rest: format!("strong: {strong}  eventual: {eventual}"), ..Summary::default() }
    }
}
