//! Incoming messages, each of which goes to the module that it concerns.
//!
//! # State
//!
//! Owns none.

use transport::{Context, Input, NodeId};

use super::{Replica, ReplicaProcess};
use crate::message::{MessageOf, Purpose, Wire};
use crate::{Forward, Machine, Message};

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    pub(super) fn on_message<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        message: MessageOf<M>,
        cx: &mut Context<'_, P>,
    ) {
        match message {
            Message::Raft(message) => self.on_raft_message(from, message, cx),
            Message::Tagged(tagged) => {
                self.keep_tags(&tagged.tags);
                self.on_raft_message(from, tagged.message, cx);
            }
            Message::Forward(Forward { purpose, ask, .. }) => match purpose {
                Purpose::Request(attempt) | Purpose::RequestForReply(attempt) => {
                    let needs_reply = matches!(purpose, Purpose::RequestForReply(_));
                    self.on_forward(from, attempt, ask, needs_reply, cx);
                }
                Purpose::Note => {}
            },
            Message::Notice(notice) => self.on_notice(from, notice, cx),
            Message::Answer(response) => self.on_response(response, cx),
        }
    }

    fn on_raft_message<P: ReplicaProcess<M>>(
        &mut self,
        from: NodeId,
        message: raft_core::Message<M::Command>,
        cx: &mut Context<'_, P>,
    ) {
        if !self.handle_probe(from, &message, cx)
            && !self.postpones(&message, cx.now())
            && let Some(message) = self.throttle(message)
        {
            let is_keepalive = message.is_keepalive();
            self.forwarding.note_transfer(&message, cx.now());
            self.note_append(&message);
            self.step_raft(Input::Message { from, message }, cx);
            self.note_message(from, is_keepalive, cx.now());
        }
    }
}
