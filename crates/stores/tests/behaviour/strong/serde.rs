//! Codec round trips of messages and records.

use std::fmt::Debug;

use quorum::QuorumSystem;
use stores::strong::{
    Answer, Config, Event, Message, OperationName, Purges, Record, Refusal, Request, Store,
    Timestamp, Version, Wanted,
};
use transport::codec::{Bincode, Codec, Framing};
use transport::environment::Scripted;
use transport::{
    Bytes, Context, Effect, Effects, Input, NodeId, Process, Recover, RequestId, Stored, Time,
    Token,
};

use super::harness::{majority, value};

fn round_trips<T>(value: &T)
where
    T: serde::Serialize + serde::de::DeserializeOwned + PartialEq + Debug,
{
    let mut bytes = vec![];
    Bincode.encode(value, &mut bytes, 1 << 20).unwrap();
    assert_eq!(&Bincode.decode::<T>(&bytes).unwrap(), value);
    // A truncated encoding must fail to decode.
    for end in 0..bytes.len() {
        assert!(Bincode.decode::<T>(&bytes[..end]).is_err());
    }
}

#[test]
fn everything_round_trips() {
    let operation = OperationName { incarnation: 3, number: 70_000 };
    let timestamp = Timestamp { counter: u64::MAX, node: NodeId(2) };
    let key = || "key".into();
    let versions = [None, value(""), value("a")].map(|value| Version { timestamp, value });
    let id = RequestId(5);

    for version in versions.iter().cloned() {
        let value = version.value.clone();
        round_trips(&Message::Update { operation, key: key(), version: version.clone() });
        round_trips(&Message::Reply { operation, answer: Answer::Version(version.clone()) });
        round_trips(&Event::Read { id, key: key(), version: version.clone() });
        round_trips(&Record::Version { key: key(), version });
        round_trips(&Event::Refused {
            request: Request::Write { id, key: key(), value },
            refusal: Refusal::KeyTooLong { bytes_max: 7 },
        });
    }

    for wanted in [Wanted::Timestamp, Wanted::Version] {
        round_trips(&Message::Query { operation, key: key(), wanted });
    }
    for has_room in [true, false] {
        let answer = Answer::Timestamp { timestamp, has_room };
        round_trips(&Message::Reply { operation, answer });
    }
    for answer in [Answer::Stored, Answer::Full] {
        round_trips(&Message::Reply { operation, answer });
    }

    round_trips(&Record::Incarnation { number: 9 });
    round_trips(&Record::Checkpoint {
        incarnation: 9,
        registers: versions.map(|version| (key(), version)).into(),
    });
    round_trips(&Request::Read { id, key: key() });
    round_trips(&Event::Unknown { id });
    round_trips(&Event::Written { id, key: key(), timestamp });
}

/// The default limits add up to a frame of 1 MiB.
#[test]
fn largest_key_and_value_fit_frame() {
    let config = Config::new(NodeId(0), majority(3)).unwrap();
    let frame_max = config.frame_bytes_max();
    assert_eq!(frame_max, 1 << 20);

    let operation = OperationName { incarnation: OperationName::INCARNATION_MAX, number: u64::MAX };
    let timestamp = Timestamp { counter: Timestamp::COUNTER_MAX, node: NodeId(u32::MAX) };
    let key = Bytes::from(vec![0; 1 << 10]);
    let value = Some(Bytes::from(vec![0; frame_max - (1 << 10) - 64]));
    let version = Version { timestamp, value };
    let message = Message::Update { operation, key, version };
    let outcome = Framing::new(Bincode, frame_max as u32).encode(&message, &mut vec![]);
    assert_eq!(outcome.err(), None);
}

/// A member sends its versions to a rejoining node in pages.
#[test]
fn largest_rejoin_page_fits_frame() {
    let (node, lost) = (NodeId(0), NodeId(u32::MAX));
    let quorums = QuorumSystem::majority([node, lost]).unwrap();
    let config = Config::new(node, quorums).unwrap();
    let config = config.key_bytes_max(8).unwrap();
    let config = config.value_bytes_max(2_000).unwrap();
    let (frame_max, mut fullest) = (config.frame_bytes_max(), 0);
    let timestamp = Timestamp { counter: Timestamp::COUNTER_MAX, node: lost };
    let purges = Purges { entered: 1 << 48, dropped: 1 << 48, floor: timestamp };

    for length in 1..=2_000 {
        let version = Version { timestamp, value: Some(Bytes::from(vec![0; length])) };
        let versions = (0..20_u64).map(|key| Record::Version {
            key: Bytes::from(key.to_be_bytes().to_vec()),
            version: version.clone(),
        });
        let keys = vec![];
        let first = [Record::Incarnation { number: 1 }, Record::Purged { purges, keys }];
        let records = (1..).zip(first.into_iter().chain(versions));
        let records = records.map(|(token, record)| Stored { token: Token(token), record });
        let mut store = Store::recover(&config, records.collect()).unwrap();

        let (mut effects, mut choices) = (Effects::new(), Scripted::default());
        let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
        let number = u64::from(u32::MAX) - 1;
        let message = Message::Copy { number, after: None };
        let from = lost;
        store.step(Input::Message { from, message }, &mut cx);
        let page = effects.as_slice().iter().find_map(|effect| match effect {
            Effect::Send { message, .. } => Some(message),
            _ => None,
        });

        let mut frame = vec![];
        let framing = Framing::new(Bincode, frame_max as u32);
        let outcome = framing.encode(page.expect("a page"), &mut frame);
        assert_eq!(outcome.err(), None, "values of {length} bytes");
        fullest = fullest.max(frame.len());
    }

    assert!(fullest > frame_max - 32, "{fullest} of {frame_max} bytes");
}
