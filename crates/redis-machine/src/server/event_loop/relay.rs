//! `CLUSTER RELAY node command...`: executes a command at another member, over the peer link.
//!
//! | this node | then |
//! |---|---|
//! | is that member | it replies at once |
//! | has no link to it | an error with the reason |
//! | otherwise | the connection waits for the member's reply, at most for [`RELAY_TIMEOUT`] |
//!
//! Only commands that need neither the keys nor a connection are relayed: see
//! `Shared::reply_to_relayed`.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use transport::NodeId;

use super::EventLoop;
use crate::node::relay::{COMMAND, RELAY, REPLY};
use crate::server::arguments::parse;
use crate::server::connection::Call;
use crate::server::mailbox::INSPECTION_MAX;
use crate::{Calls, CallsBuilder, Request};

const RELAY_TIMEOUT: Duration = Duration::from_secs(5);
const OPEN_MAX: usize = 256;
const COMMAND_BYTES_MAX: usize = 4_096;

/// The commands that wait for another member, oldest first.
#[derive(Debug, Default)]
pub(super) struct Relays {
    last_ticket: u64,
    open: VecDeque<Relay>,
}

#[derive(Debug)]
struct Relay {
    ticket: u64,
    node: NodeId,
    connection: u64,
    due: Instant,
}

impl Relays {
    pub(super) fn due(&self) -> Option<Instant> {
        self.open.front().map(|relay| relay.due)
    }
}

impl EventLoop {
    /// Sends a waiting connection's command to a member.
    pub(super) fn relay(&mut self, slot: usize, node: NodeId, call: &Call) {
        let Some(Some(connection)) = self.connections.get(slot) else {
            return;
        };
        let (connection, call) =
            (connection.id, call.iter().map(Vec::as_slice).collect::<Vec<_>>());
        if node == self.shared.settings.id {
            let reply = self.execute_relayed(&call);
            return self.write_response(slot, &reply);
        }
        if let Some(error) = self.relay_error(node, &call) {
            return self.end_with(slot, &error);
        }

        self.relays.last_ticket += 1;
        let (ticket, due) = (self.relays.last_ticket, Instant::now() + RELAY_TIMEOUT);
        self.relays.open.push_back(Relay { ticket, node, connection, due });
        self.send_note(COMMAND, node, ticket, &call);
    }

    /// The error reply, if a command cannot be sent to a member.
    fn relay_error(&self, node: NodeId, call: &[&[u8]]) -> Option<String> {
        if call.iter().map(|word| word.len() + 1).sum::<usize>() > COMMAND_BYTES_MAX {
            return Some("ERR the command is too long to be relayed".into());
        }
        if self.relays.open.len() == OPEN_MAX {
            return Some("TRYAGAIN too many commands are being relayed".into());
        }

        // If the node is busy, skip the link check. The relay message is queued until the node is
        // free.
        let links = self.shared.runtime.status_within(INSPECTION_MAX).ok()?.links;
        let reason = match links.iter().find(|link| link.peer == node) {
            Some(link) => link.down.as_deref()?,
            None => "its address is unknown",
        };
        Some(format!(
            "ERR node {} has no link to node {}: {reason}",
            self.shared.settings.id.0, node.0
        ))
    }

    /// Handles a relayed command from another member, or the reply to a command that this node
    /// relayed.
    pub(super) fn on_relayed(&mut self, node: NodeId, calls: &Calls) -> Option<usize> {
        let mut calls = calls.iter();
        let (head, body) = (calls.next()?, calls.next()?);
        let ticket = parse(head.get(2)?)?;
        if head[0] == COMMAND {
            let reply = self.execute_relayed(&body);
            self.send_note(REPLY, node, ticket, &[&reply]);
            return None;
        }

        let (open, reply) = (&mut self.relays.open, body.first()?);
        let relay =
            open.remove(open.iter().position(|it| (it.ticket, it.node) == (ticket, node))?)?;
        let slot = self.slot_of(relay.connection)?;
        self.write_response(slot, reply);
        Some(slot)
    }

    pub(super) fn expire_relays(&mut self, now: Instant) {
        while self.relays.due().is_some_and(|due| due <= now) {
            if let Some(Relay { node, connection, .. }) = self.relays.open.pop_front()
                && let Some(slot) = self.slot_of(connection)
            {
                let text =
                    format!("ERR node {} has not replied: it hangs, or a message was lost", node.0);
                self.end_with(slot, &text);
            }
        }
    }

    fn execute_relayed(&self, call: &[&[u8]]) -> Vec<u8> {
        let blocked = self.connections.iter().flatten().filter(|it| it.is_waiting()).count();
        self.shared.reply_to_relayed(call, blocked)
    }

    fn send_note(&self, verb: &[u8], node: NodeId, ticket: u64, body: &[&[u8]]) {
        let mut calls = CallsBuilder::default();
        calls.push([verb, node.0.to_string().as_bytes(), ticket.to_string().as_bytes()]);
        calls.push(body.iter().copied());
        // If the node does not accept the relay message, the command times out.
        let _ = self.shared.runtime.request(Request {
            id: RELAY,
            calls: calls.finish(2),
            is_read: false,
        });
    }
}
