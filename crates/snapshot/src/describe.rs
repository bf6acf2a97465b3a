//! `Describe` implementations for the wrappers and the bank example.

use alloc::format;
use alloc::string::String;
use core::fmt::Debug;

use transport::{Describe, FinalEvent, RequestId, Summary};

use crate::bank::{Bank, BankEvent, Transfer};
use crate::fifo::{Fifo, FifoEvent, Frame, FrameBody, SessionEnd};
use crate::restore::{CheckedRestore, Restored};
use crate::trace::Traced;
use crate::verify::Journaled;
use crate::{
    Checkpointed, Recorder, SnapshotEvent, SnapshotId, SnapshotMessage, SnapshotRequest,
    Snapshotting,
};

impl Describe for Bank {
    fn message(amount: &u64) -> String {
        format!("transfer  {amount}")
    }

    fn request(Transfer { id, to, amount }: &Transfer) -> String {
        format!("{id}: send {amount} to {to}")
    }

    fn event(event: &BankEvent) -> Option<String> {
        Some(match event {
            BankEvent::Sent { id } => format!("response {id}: sent"),
            BankEvent::Refused { id, balance } => {
                format!("rejects {id}: the balance is {balance}")
            }
        })
    }

    fn responds_to(event: &BankEvent) -> Option<RequestId> {
        event.ends()
    }

    fn summary(&self) -> Summary {
        let rest = format!("balance {}", self.balance());
        Summary { role: "a bank".into(), rest, ..Summary::default() }
    }
}

impl<P> Describe for Traced<P>
where
    P: Describe<Message: Debug, Request: Debug, Event: Debug>,
{
    fn message(message: &Self::Message) -> String {
        P::message(&message.message)
    }

    fn message_pattern(message: &Self::Message) -> Option<String> {
        P::message_pattern(&message.message)
    }

    fn request(request: &P::Request) -> String {
        P::request(request)
    }

    fn event(event: &P::Event) -> Option<String> {
        P::event(event)
    }

    fn responds_to(event: &P::Event) -> Option<RequestId> {
        P::responds_to(event)
    }

    fn summary(&self) -> Summary {
        self.process().summary()
    }
}

/// Describes a wrapper that changes no message, request or event.
macro_rules! describe_as_inner {
    ($wrapper:ident $(, Message: $bound:ident)?) => {
        impl<P> Describe for $wrapper<P>
        where
            P: Describe<Message: Debug $(+ $bound)?, Request: Debug, Event: Debug>,
        {
            fn message(message: &P::Message) -> String {
                P::message(message)
            }

            fn message_pattern(message: &P::Message) -> Option<String> {
                P::message_pattern(message)
            }

            fn request(request: &P::Request) -> String {
                P::request(request)
            }

            fn event(event: &P::Event) -> Option<String> {
                P::event(event)
            }

            fn responds_to(event: &P::Event) -> Option<RequestId> {
                P::responds_to(event)
            }

            fn summary(&self) -> Summary {
                self.process().summary()
            }
        }
    };
}

describe_as_inner!(Journaled, Message: Clone);
describe_as_inner!(Restored);
describe_as_inner!(CheckedRestore);

impl<P, R> Describe for Snapshotting<P, R>
where
    P: Describe<Message: Clone + Debug, Request: Debug, Event: Debug>,
    R: Recorder<P, State: Clone>,
{
    fn message(message: &Self::Message) -> String {
        match message {
            SnapshotMessage::Process(message) | SnapshotMessage::Numbered { message, .. } => {
                P::message(message)
            }
            SnapshotMessage::Marker { id, .. } => format!("marker    for {}", name(*id)),
            SnapshotMessage::Report(report) => match &report.outcome {
                Ok(_) => format!("report    for {}", name(report.id)),
                Err(reason) => format!("report    for {}: {reason}", name(report.id)),
            },
            SnapshotMessage::Join { id } => format!("join      {}", name(*id)),
            SnapshotMessage::Outcome { id, outcome } => match &**outcome {
                Ok(_) => format!("outcome   of {}: complete", name(*id)),
                Err(reason) => format!("outcome   of {}: {reason}", name(*id)),
            },
            SnapshotMessage::Outdated { newest } => format!("outdated  the newest is {newest}"),
            SnapshotMessage::Begin { id } => format!("begin     {}", name(*id)),
            SnapshotMessage::Started(_) => "started".into(),
            SnapshotMessage::Running { node, .. } => format!("running   {node}"),
            SnapshotMessage::Ignored { id } => format!("ignored   {}", name(*id)),
        }
    }

    fn message_pattern(message: &Self::Message) -> Option<String> {
        match message {
            SnapshotMessage::Process(message) | SnapshotMessage::Numbered { message, .. } => {
                P::message_pattern(message)
            }
            _ => None,
        }
    }

    fn request(request: &Self::Request) -> String {
        match request {
            SnapshotRequest::Process(request) => P::request(request),
            SnapshotRequest::Take { id } => format!("{id}: take a snapshot"),
        }
    }

    fn event(event: &Self::Event) -> Option<String> {
        match event {
            SnapshotEvent::Process(event) => P::event(event),
            SnapshotEvent::Taken { id, snapshot } => {
                let in_transit = snapshot.messages().count();
                let messages = if in_transit == 1 { "message" } else { "messages" };
                Some(format!(
                    "response {id}: {}, {in_transit} {messages} in transit",
                    name(snapshot.id)
                ))
            }
            SnapshotEvent::Aborted { id, reason, .. } => Some(format!("rejects {id}: {reason}")),
        }
    }

    fn responds_to(event: &Self::Event) -> Option<RequestId> {
        match event {
            SnapshotEvent::Process(event) => P::responds_to(event),
            SnapshotEvent::Taken { id, .. } | SnapshotEvent::Aborted { id, .. } => Some(*id),
        }
    }

    fn summary(&self) -> Summary {
        self.process().summary()
    }
}

impl<P> Describe for Fifo<P>
where
    P: Describe<Message: Clone + Debug, Request: Debug, Event: Debug>,
{
    fn message(Frame { body, .. }: &Self::Message) -> String {
        match body {
            FrameBody::Hello | FrameBody::Handshake { is_outdated: false, .. } => "hello".into(),
            FrameBody::Message { sequence, message, .. } => {
                format!("{} (message {sequence})", P::message(message))
            }
            FrameBody::Acknowledge { sequence, .. } => format!("ack       up to {sequence}"),
            FrameBody::Outdated | FrameBody::Handshake { is_outdated: true, .. } => {
                "outdated".into()
            }
            FrameBody::Congested { sequence, .. } => format!("ack       up to {sequence}, pause"),
            FrameBody::Poll => "poll".into(),
        }
    }

    fn request(request: &P::Request) -> String {
        P::request(request)
    }

    fn event(event: &Self::Event) -> Option<String> {
        match event {
            FifoEvent::Process(event) => P::event(event),
            FifoEvent::SessionEnded { peer, end: SessionEnd::TooLarge, .. } => {
                Some(format!("drops an oversized message to {peer}"))
            }
            FifoEvent::SessionEnded { peer, messages_dropped, .. } => {
                let messages = if *messages_dropped == 1 { "message" } else { "messages" };
                Some(format!(
                    "resets its session with {peer}, {messages_dropped} {messages} dropped"
                ))
            }
            FifoEvent::LinkStalled { peer, messages_waiting } => {
                Some(format!("has {messages_waiting} messages waiting for {peer}"))
            }
            FifoEvent::LinkResumed { peer } => Some(format!("reaches {peer} again")),
        }
    }

    fn responds_to(event: &Self::Event) -> Option<RequestId> {
        match event {
            FifoEvent::Process(event) => P::responds_to(event),
            _ => None,
        }
    }

    fn summary(&self) -> Summary {
        self.process().summary()
    }
}

impl<P, R> Describe for Checkpointed<P, R>
where
    P: Describe<Message: Clone + Debug, Request: Debug, Event: Debug>,
    R: Recorder<P, State: Clone + Debug>,
{
    fn message(frame: &Self::Message) -> String {
        Fifo::<Snapshotting<P, R>>::message(frame)
    }

    fn request(request: &Self::Request) -> String {
        Snapshotting::<P, R>::request(request)
    }

    fn event(event: &Self::Event) -> Option<String> {
        Snapshotting::<P, R>::event(event)
    }

    fn responds_to(event: &Self::Event) -> Option<RequestId> {
        Snapshotting::<P, R>::responds_to(event)
    }

    fn summary(&self) -> Summary {
        self.process().summary()
    }
}

fn name(SnapshotId { initiator, incarnation, number }: SnapshotId) -> String {
    match incarnation {
        1 => format!("snapshot {number} of {initiator}"),
        _ => format!("snapshot {number} of {initiator} in incarnation {incarnation}"),
    }
}
