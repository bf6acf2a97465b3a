//! The rule `one-response`: a node never gives two different responses to one attempt to forward a
//! request.
//!
//! If a leader executes a request and then rejects a duplicate of it, the sender may retry it. A
//! client sees that only if the first response is also lost, which is too rare to rely on.

use std::collections::BTreeMap;

use redis_machine::Message;
use simulator::Violation;
use transport::NodeId;

/// The responding node, the forwarding node, and the latter's ID for the attempt.
type AttemptKey = (NodeId, NodeId, String);

/// The first response that arrived for each attempt.
#[derive(Default)]
pub(super) struct Responses(BTreeMap<AttemptKey, Message>);

impl Responses {
    pub(super) fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message,
    ) -> Result<(), Violation> {
        let Message::Answer(response) = message else { return Ok(()) };
        let key = (from, to, response.attempt_id());

        // The network may deliver the same response twice.
        let first = self.0.entry(key).or_insert_with(|| message.clone());
        if first == message {
            return Ok(());
        }
        let detail =
            format!("{from} gave {to} two different responses to {}", response.attempt_id());
        Err(Violation::new("one-response", detail))
    }
}
