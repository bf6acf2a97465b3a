//! Local reads that wait for a write in progress, as in CRAQ and Hermes, are not available.

use cap_model::RegisterReply;
use cap_model::pacelc::{PartitionChoice, classify};
use transport::{Context, Input, NodeId, Process, RequestId, Time};

use crate::store::register;

/// One of two replicas. A write locks its node until the peer has the value.
#[derive(Clone)]
struct Replica {
    peer: NodeId,
    value: i64,
    writes: u32,
    reads: Vec<RequestId>,
}

#[derive(Clone, Debug)]
enum Message {
    Store(RequestId, i64),
    Stored(RequestId),
}

impl Process for Replica {
    store_types!(Message);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request((id, None)) => self.reads.push(id),
            Input::Request((id, Some(value))) => {
                self.value = value;
                self.writes += 1;
                cx.send(self.peer, Message::Store(id, value));
            }
            Input::Message { message: Message::Store(id, value), .. } => {
                self.value = value;
                cx.send(self.peer, Message::Stored(id));
            }
            Input::Message { message: Message::Stored(id), .. } => {
                self.writes -= 1;
                cx.emit((id, RegisterReply::Written));
            }
            _ => {}
        }

        if self.writes == 0 {
            self.reads.drain(..).for_each(|id| cx.emit((id, RegisterReply::Value(self.value))));
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

#[test]
fn reads_behind_a_stuck_write_are_unavailable() {
    let subject = register(2, |node| Replica {
        peer: NodeId(1 - node.0),
        value: 0,
        writes: 0,
        reads: Vec::new(),
    });
    let derivation = classify(&subject.serving(|side| side.len() == 2)).unwrap();

    let read = &derivation.claims[1];
    assert_eq!(read.partition.choice(), PartitionChoice::Consistency, "{derivation}");
    assert_eq!(read.partition.answered_within(u64::MAX), (0, 2));
    assert!(read.is_confirmed(), "{derivation}");
}
