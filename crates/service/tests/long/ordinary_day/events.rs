//! A `tracing` subscriber that records the warnings and errors of all nodes in this process.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::mpsc::{self, Receiver, Sender};

use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Level, Metadata, Subscriber};

/// The fields of an event, such as `message`, `node` and `peer`.
#[derive(Debug, Default)]
pub(super) struct Event(BTreeMap<&'static str, String>);

impl Event {
    /// Whether the event has this field, with this value.
    pub(super) fn has(&self, field: &str, value: impl ToString) -> bool {
        self.0.get(field) == Some(&value.to_string())
    }
}

impl Visit for Event {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.insert(field.name(), value.to_owned());
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.insert(field.name(), format!("{value:?}"));
    }
}

/// Begins to record. The subscriber is global, because nodes have threads of their own. So no other
/// test of this binary may start a real node.
pub(super) fn record() -> Receiver<Event> {
    let (sender, events) = mpsc::channel();
    tracing::subscriber::set_global_default(Recorder(sender)).expect("the only subscriber");
    events
}

struct Recorder(Sender<Event>);

impl Subscriber for Recorder {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        matches!(*metadata.level(), Level::WARN | Level::ERROR)
    }

    fn event(&self, event: &tracing::Event<'_>) {
        let mut fields = Event::default();
        event.record(&mut fields);
        let _ = self.0.send(fields);
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
