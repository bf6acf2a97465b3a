//! Descriptions of messages, requests and events, for traces and diagrams.

use alloc::format;
use alloc::string::String;
use core::fmt::Debug;

use raft_core::Raft;
use transport::{Describe, FinalEvent, RequestId, Summary};

use crate::message::{Answer, Attempt, Forward, ForwardNotice, Purpose, Wire};
use crate::{Event, EventOf, Machine, Message, Replica, Request};

impl<M, W> Describe for Replica<M, W>
where
    M: Machine<Request: Debug, Command: Debug, Reply: Debug>,
    W: Wire<M> + Clone,
{
    fn message(message: &W) -> String {
        match message.clone().receive() {
            Message::Raft(message) => Raft::message(&message),
            Message::Tagged(tagged) => Raft::message(&tagged.message),
            Message::Forward(Forward { purpose, ask, .. }) => match purpose {
                Purpose::Request(attempt) | Purpose::RequestForReply(attempt) => {
                    format!("Forward {} {ask:?}", attempt_id(attempt))
                }
                Purpose::Note => format!("Note {ask:?}"),
            },
            Message::Answer(Answer { attempt, outcome }) => {
                format!("ForwardReply {} {outcome:?}", attempt_id(attempt))
            }
            Message::Notice(ForwardNotice { attempt, kind }) => {
                format!("ForwardNotice {} {kind:?}", attempt_id(attempt))
            }
        }
    }

    fn message_pattern(message: &W) -> Option<String> {
        message.clone().receive().raft().and_then(Raft::message_pattern)
    }

    fn request(Request { id, ask }: &Request<M::Request>) -> String {
        format!("{id}: {ask:?}")
    }

    fn event(event: &EventOf<M>) -> Option<String> {
        Some(match event {
            Event::Done { id, reply } => format!("response {id}: {reply:?}"),
            Event::Refused { request, refusal, .. } => {
                format!("rejects {}: {refusal}", request.id)
            }
            Event::Lost { id } => format!("response {id}: not executed"),
            Event::Unknown { id } => format!("response {id}: unknown"),
            Event::Members { members, .. } => format!("applies membership {members}"),
            // The summary already shows each change of role.
            Event::Leader { .. } => return None,
        })
    }

    fn responds_to(event: &EventOf<M>) -> Option<RequestId> {
        event.ends()
    }

    fn summary(&self) -> Summary {
        let raft = self.raft();
        let news = match raft.commit_index().0 {
            0 => String::new(),
            commit => format!("commits up to {commit}"),
        };
        Summary { news, ..raft.summary() }
    }
}

impl<R> Answer<R> {
    /// The attempt's ID as traces print it, for the simulator's invariants.
    #[doc(hidden)]
    pub fn attempt_id(&self) -> String {
        attempt_id(self.attempt)
    }
}

/// The fields that match a response to its request.
fn attempt_id(Attempt { term, incarnation, number, ticket }: Attempt) -> String {
    format!("#{number}@{term} (incarnation {incarnation:x}, ticket {ticket})")
}
