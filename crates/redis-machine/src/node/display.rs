//! Descriptions of a node's messages, requests and events for traces and reports.

use transport::{Describe, FinalEvent, RequestId, Summary};

use super::{Event, Message, Node, Request};

impl Describe for Node {
    fn message(message: &Message) -> String {
        format!("{:.200}", <replica::Routed<super::Service>>::message(message))
    }

    fn message_pattern(message: &Message) -> Option<String> {
        <replica::Routed<super::Service>>::message_pattern(message)
    }

    fn request(request: &Request) -> String {
        format!("{}: {:.40}", request.id, request.calls)
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Done { id, replies } => {
                format!("response {id}: {:.200}", format!("{replies:?}"))
            }
            Event::Refused { id, refusal } => format!("rejects {id}: {refusal}"),
            Event::Unknown { id } => format!("response {id}: unknown"),
            Event::Missed => "has loaded a snapshot".to_owned(),
            _ => return None,
        })
    }

    fn responds_to(event: &Event) -> Option<RequestId> {
        event.ends()
    }

    fn summary(&self) -> Summary {
        self.routed.summary()
    }
}
