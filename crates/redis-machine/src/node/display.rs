//! Descriptions of a node's messages, requests and events for traces and reports.

use transport::phrases::{REJECTS, RESPONSE};
use transport::{Describe, Summary};

use super::{Event, Message, Node, Request};

impl Describe for Node {
    fn message(message: &Message) -> String {
        format!("{:.200}", <replica::Routed<super::Service>>::message(message))
    }

    fn request(request: &Request) -> String {
        format!("{}: {:.40}", request.id, request.calls)
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Done { id, replies } => {
                format!("{RESPONSE} {id}: {:.200}", format!("{replies:?}"))
            }
            Event::Refused { id, refusal } => format!("{REJECTS} {id}: {refusal}"),
            Event::Unknown { id } => format!("{RESPONSE} {id}: unknown"),
            Event::Missed => "has loaded a snapshot".to_owned(),
            _ => return None,
        })
    }

    fn summary(&self) -> Summary {
        self.routed.summary()
    }
}
