//! Codec round trips of messages and records.

use std::fmt::Debug;
use std::time::Duration;

use kv::{Ask, Command, Event, Operation, Refusal, Rejection, Reply, Request, SessionId};
use raft_core::parts::Entries;
use raft_core::{Batch, Index, Message, Position, Record, Term};
use transport::codec::{Bincode, Codec};
use transport::{Bytes, NodeId, RequestId, Stored};

use crate::harness::{Harness, append, execute, get, put};

const BYTES_MAX: usize = 1 << 20;

fn round_trips<T>(value: &T)
where
    T: ::serde::Serialize + ::serde::de::DeserializeOwned + PartialEq + Debug,
{
    let mut bytes = vec![];
    Bincode.encode(value, &mut bytes, BYTES_MAX).unwrap();
    assert_eq!(&Bincode.decode::<T>(&bytes).unwrap(), value);
    // A truncated encoding must fail to decode.
    for end in 0..bytes.len() {
        assert!(Bincode.decode::<T>(&bytes[..end]).is_err());
    }
}

fn operations() -> Vec<Operation> {
    let (key, value) = (Bytes::from("k"), Bytes::from("v"));
    vec![
        Operation::Put { key: key.clone(), value: value.clone() },
        Operation::Append { key: key.clone(), value: "".into() },
        Operation::CompareAndSet { key: key.clone(), expected: None, value: value.clone() },
        Operation::CompareAndSet { key: key.clone(), expected: Some("".into()), value },
        Operation::Delete { key },
    ]
}

#[test]
fn messages_and_records_round_trip() {
    let session = SessionId(Index(1));
    let commands = operations()
        .into_iter()
        .zip(1..)
        .map(|(operation, sequence)| Command::Execute { session, sequence, operation });
    let commands: Vec<Command> = std::iter::once(Command::Open).chain(commands).collect();
    let batch = Batch::commands(Term(3), Index(2), commands).unwrap();
    let blank = Batch::blank(Term(2), Index(1));
    round_trips::<Record<Command>>(&Record::Append(batch.clone()));
    round_trips::<Record<Command>>(&Record::Append(blank.clone()));
    round_trips::<Message<Command>>(&Message::Append {
        term: Term(3),
        previous: Position::default(),
        entries: Entries::new([blank, batch]).unwrap(),
        commit: Index(7),
        round: 9,
    });
}

#[test]
fn requests_and_events_round_trip() {
    let (id, session) = (RequestId(7), SessionId(Index(3)));
    let mut bodies =
        vec![Ask::Open, get("x"), put(session, 1, "x", ""), append(session, 2, "x", "1")];
    bodies.extend(operations().into_iter().map(|operation| execute(session, 3, operation)));
    for ask in bodies {
        let request = Request { id, ask };
        round_trips(&request);
        for refusal in [
            Refusal::RepeatedId,
            Refusal::KeyTooLong { bytes_max: 1 },
            Refusal::Raft(raft_core::Refusal::NotLeader),
        ] {
            let leader = Some(NodeId(2));
            round_trips(&Event::Refused { request: request.clone(), leader, refusal });
        }
    }

    for reply in [
        Reply::Opened { session },
        Reply::Written,
        Reply::Mismatch { actual: Some("".into()) },
        Reply::Deleted { existed: true },
        Reply::Value { value: None },
    ] {
        round_trips(&Event::Done { id, reply });
    }
    let rejection = Rejection::SequenceGap { last: 4 };
    round_trips(&Event::Rejected { id, rejection });
    round_trips(&Event::Lost { id });
    round_trips(&Event::Unknown { id });
}

#[test]
fn decoded_records_rebuild_state_machine() {
    let mut harness = Harness::new(3, 1);
    let session = harness.session();
    for (operation, sequence) in operations().into_iter().zip(1..) {
        harness.call(execute(session, sequence, operation));
    }
    harness.call(put(session, 6, "x", "1"));
    harness.run_for(Duration::from_secs(1));
    let machine = harness.kv(NodeId(1)).machine().clone();

    for id in harness.ids() {
        harness.crash(id);
        let read_back = |stored: &Stored<Record<Command>>| -> Record<Command> {
            let mut bytes = vec![];
            let written = Bincode.encode(&stored.record, &mut bytes, BYTES_MAX);
            written.unwrap();
            Bincode.decode(&bytes).unwrap()
        };
        let disk = harness.nodes()[&id].disk().durable();
        let records: Vec<_> = disk.iter().map(read_back).collect();
        harness.replace_disk(id, records).unwrap();
    }

    for id in harness.ids() {
        harness.restart(id);
    }
    assert_eq!(harness.get("x"), Some("1".into()));
    assert_eq!(harness.get("k"), None);
    harness.run_for(Duration::from_secs(1));
    assert_eq!(machine.keys_len(), harness.kv(NodeId(1)).machine().keys_len());
}
