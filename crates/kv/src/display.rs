//! Text descriptions of the store's requests and events, for traces and diagrams.

use alloc::format;
use alloc::string::String;

use raft_core::Raft;
use transport::{Bytes, Describe, FinalEvent, RequestId, Summary};

use crate::{Ask, Command, Event, Kv, Operation, Reply, Request};

impl Describe for Kv {
    fn message(message: &raft_core::Message<Command>) -> String {
        Raft::message(message)
    }

    fn message_pattern(message: &raft_core::Message<Command>) -> Option<String> {
        Raft::message_pattern(message)
    }

    fn request(Request { id, ask }: &Request) -> String {
        match ask {
            Ask::Open => format!("{id}: open a session"),
            Ask::Execute { operation, .. } => format!("{id}: {}", operation_text(operation)),
            Ask::Get { key } => format!("{id}: get {}", key.escape_ascii()),
            Ask::Change { members } => format!("{id}: change membership to {members}"),
            Ask::Transfer { to: None } => format!("{id}: transfer leadership"),
            Ask::Transfer { to: Some(to) } => format!("{id}: transfer leadership to {to}"),
        }
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Done { id, reply } => format!("response {id}: {}", reply_text(reply)),
            Event::Rejected { id, rejection } => format!("rejects {id}: {rejection}"),
            Event::Refused { request, refusal, .. } => {
                format!("rejects {}: {refusal}", request.id)
            }
            Event::Lost { id } => format!("response {id}: not executed"),
            Event::Unknown { id } => format!("response {id}: unknown"),
            Event::Members { members, .. } => format!("applies membership {members}"),
            Event::Leader { .. } => return None,
        })
    }

    fn responds_to(event: &Event) -> Option<RequestId> {
        event.ends()
    }

    fn summary(&self) -> Summary {
        self.replica().summary()
    }
}

fn operation_text(operation: &Operation) -> String {
    let key = operation.key().escape_ascii();
    match operation {
        Operation::Put { value, .. } => format!("put {key} = {}", value.abbreviated()),
        Operation::Append { value, .. } => format!("append {} to {key}", value.abbreviated()),
        Operation::CompareAndSet { expected, value, .. } => {
            let expected = value_text(expected.as_ref());
            format!("put {key} = {} if it is {expected}", value.abbreviated())
        }
        Operation::Delete { .. } => format!("delete {key}"),
    }
}

fn reply_text(reply: &Reply) -> String {
    match reply {
        Reply::Opened { session } => format!("session {session}"),
        Reply::Written => "written".into(),
        Reply::Mismatch { actual } => format!("mismatch, found {}", value_text(actual.as_ref())),
        Reply::Deleted { existed: true } => "deleted".into(),
        Reply::Deleted { existed: false } => "not found".into(),
        Reply::Value { value } => value_text(value.as_ref()),
        Reply::Changed => "changed".into(),
        Reply::HandedOver => "transferred".into(),
    }
}

fn value_text(value: Option<&Bytes>) -> String {
    value.map_or_else(|| "nil".into(), Bytes::abbreviated)
}
