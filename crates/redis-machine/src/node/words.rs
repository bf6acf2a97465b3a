//! A node in traces and reports.

use transport::{Summary, Words};

use super::{Event, Message, Node, Request};
use crate::Calls;

/// The calls as a client would type them, with long arguments cut.
fn text(calls: &Calls) -> String {
    let word = |word: &&[u8]| format!("{:.40}", word.escape_ascii().to_string());
    let call = |call: Vec<&[u8]>| call.iter().map(word).collect::<Vec<_>>().join(" ");
    calls.iter().map(call).collect::<Vec<_>>().join("; ")
}

impl Words for Node {
    fn message(message: &Message) -> String {
        format!("{:.200}", <replica::Routed<super::Service>>::message(message))
    }

    fn request(request: &Request) -> String {
        format!("{}: {}", request.id, text(&request.calls))
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Done { id, replies } => format!("answers {id}: {:.200}", format!("{replies:?}")),
            Event::Refused { id, refusal } => format!("rejects {id}: {refusal}"),
            Event::Unknown { id } => format!("answers {id}: unknown"),
            Event::Missed => "has loaded a snapshot".to_owned(),
            _ => return None,
        })
    }

    fn summary(&self) -> Summary {
        self.routed.summary()
    }
}
