//! Relayed commands: one server queries another on behalf of an operator who can reach only one
//! node.
//!
//! Commands and replies travel as notes (one-way messages). The first call of a note holds its
//! verb, the receiver and a ticket; `server/event_loop/relay.rs` interprets the rest. A note
//! creates no log entry, needs no leader, and can be lost.

use transport::{Bytes, Context, Input, NodeId, RequestId};

use super::service::Ask;
use super::{Event, Forward, Message, Node, Request};
use crate::Calls;

/// The request ID of all relay notes.
pub(crate) const RELAY: RequestId = RequestId(u64::MAX - 96);
/// The verb of a command.
pub(crate) const COMMAND: &[u8] = b"RELAY";
/// The verb of its reply.
pub(crate) const REPLY: &[u8] = b"RELAYED";

impl Node {
    /// Handles an outgoing or incoming relay note. Returns `false` for any other input.
    pub(super) fn handle_relay(input: &Input<Self>, cx: &mut Context<'_, Self>) -> bool {
        match input {
            Input::Request(Request { id: RELAY, calls, .. }) => {
                if let Some(peer) = receiver(calls) {
                    // Do not wait for fsync: a node with a full disk must still be able to respond.
                    let note = Forward::note(Ask { calls: calls.clone(), is_read: false });
                    cx.send_early(peer, Message::Forward(note));
                }
                cx.emit_early(Event::Done { id: RELAY, replies: Bytes::default() });
                true
            }
            Input::Message { from, message: Message::Forward(forward) } => {
                let is_relayed =
                    |ask: &&Ask| matches!(ask.calls.first_name(), Some(COMMAND | REPLY));
                let Some(ask) = forward.noted().filter(is_relayed) else {
                    return false;
                };
                cx.emit_early(Event::Relayed { node: *from, calls: ask.calls.clone() });
                true
            }
            _ => false,
        }
    }
}

fn receiver(calls: &Calls) -> Option<NodeId> {
    std::str::from_utf8(calls.iter().next()?.get(1)?).ok()?.parse().ok().map(NodeId)
}
