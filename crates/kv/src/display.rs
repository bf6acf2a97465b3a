//! Text descriptions of the store's requests and events, for traces and diagrams.

use alloc::format;
use alloc::string::String;

use raft_core::Raft;
use transport::{Bytes, Describe, Summary};

use crate::{Ask, Command, Event, Kv, Operation, Reply, Request};

impl Describe for Kv {
    fn message(message: &raft_core::Message<Command>) -> String {
        Raft::message(message)
    }

    fn request(Request { id, ask }: &Request) -> String {
        match ask {
            Ask::Open => format!("{id}: open a session"),
            Ask::Execute { operation, .. } => format!("{id}: {}", operation_text(operation)),
            Ask::Get { key } => format!("{id}: get {}", key.escape_ascii()),
            Ask::Change { members } => format!("{id}: change the members to {members}"),
            Ask::Transfer { to: None } => format!("{id}: hand over the leadership"),
            Ask::Transfer { to: Some(to) } => format!("{id}: hand the leadership to {to}"),
        }
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Done { id, reply } => format!("answers {id}: {}", reply_text(reply)),
            Event::Rejected { id, rejection } => format!("rejects {id}: {rejection}"),
            Event::Refused { request, refusal, .. } => format!("refuses {}: {refusal}", request.id),
            Event::Lost { id } => format!("answers {id}: not executed"),
            Event::Unknown { id } => format!("answers {id}: unknown"),
            Event::Members { members, .. } => format!("has the members {members}"),
            Event::Leader { .. } => return None,
        })
    }

    fn summary(&self) -> Summary {
        self.replica().summary()
    }
}

fn operation_text(operation: &Operation) -> String {
    let key = operation.key().escape_ascii();
    match operation {
        Operation::Put { value, .. } => format!("put {key} = {}", value.escape_ascii()),
        Operation::Append { value, .. } => format!("append {} to {key}", value.escape_ascii()),
        Operation::CompareAndSet { expected, value, .. } => {
            let expected = value_text(expected.as_ref());
            format!("put {key} = {} if it is {expected}", value.escape_ascii())
        }
        Operation::Delete { .. } => format!("delete {key}"),
    }
}

fn reply_text(reply: &Reply) -> String {
    match reply {
        Reply::Opened { session } => format!("session {session}"),
        Reply::Written => "written".into(),
        Reply::Mismatch { actual } => format!("it is {}", value_text(actual.as_ref())),
        Reply::Deleted { existed: true } => "deleted".into(),
        Reply::Deleted { existed: false } => "there was none".into(),
        Reply::Value { value } => value_text(value.as_ref()),
        Reply::Changed => "changed".into(),
        Reply::HandedOver => "handed over".into(),
    }
}

fn value_text(value: Option<&Bytes>) -> String {
    value.map_or_else(|| "nothing".into(), |value| format!("{}", value.escape_ascii()))
}
