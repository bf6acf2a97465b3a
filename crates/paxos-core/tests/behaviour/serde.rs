//! Serde round trips of messages, records, requests and events.
#![cfg(feature = "serde")]

use crate::common::{ballot, majority, proposal};
use paxos_core::{Config, Event, Message, Proposal, Record, Refusal, Request};
use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::codec::{Bincode, Codec, Framing};
use transport::{Bytes, NodeId, RequestId};

fn round_trips<V: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(value: &V) -> bool {
    let mut bytes = Vec::new();
    Bincode.encode(value, &mut bytes, 1 << 20).unwrap();
    let text = serde_json::to_string(value).unwrap();
    let (from_bytes, from_text) = (Bincode.decode(&bytes), serde_json::from_str(&text));
    from_bytes.as_ref() == Ok(value) && from_text.ok().as_ref() == Some(value)
}

#[test]
fn messages_round_trip() {
    for round in [0, 1, 250, 251, u64::MAX] {
        let ballot = ballot(round, 3);
        let messages: [Message<u64>; 13] = [
            Message::Prepare { ballot },
            Message::Promise { ballot, accepted: None },
            Message::Promise { ballot, accepted: Some(proposal(round, 1, 7)) },
            Message::Accept(proposal(round, 1, u64::MAX)),
            Message::Accepted { ballot },
            Message::Refused { ballot, promised: crate::common::ballot(u64::MAX, u32::MAX) },
            Message::Decided { value: round },
            Message::Ask,
            Message::Question { number: round },
            Message::Answer { number: round, has_accepted: true },
            Message::Rejoin { number: round },
            Message::State { number: round, promised: None, accepted: None },
            Message::State {
                number: round,
                promised: Some(ballot),
                accepted: Some(proposal(round, 1, 7)),
            },
        ];
        assert!(messages.iter().all(round_trips));
    }
}

#[test]
fn records_round_trip() {
    let promised = ballot(4, 2);
    let records: [Record<u64>; 5] = [
        Record::Promised(promised),
        Record::Accepted(proposal(4, 2, 7)),
        Record::State { promised, accepted: None },
        Record::State { promised, accepted: Some(proposal(3, 1, 7)) },
        Record::Decided(7),
    ];
    assert!(records.iter().all(round_trips));
}

#[test]
fn requests_and_events_round_trip() {
    let (id, value) = (RequestId(3), 9_u64);
    assert!(round_trips(&Request::Propose { id, value }));
    assert!(round_trips(&Request::<u64>::Learn { id }));

    let request = Request::Learn { id };
    for refusal in [Refusal::Rejoining, Refusal::RecordsLost] {
        assert!(round_trips(&refusal));
    }

    let refusal = Refusal::TooLarge { bytes: 4, bytes_max: 3 };
    let events: [Event<u64>; 6] = [
        Event::Learned { value },
        Event::Decided { id, value, is_own: true },
        Event::Undecided { id },
        Event::Unknown { id },
        Event::Refused { request, refusal },
        Event::RecordsLost { ballot: ballot(4, 2) },
    ];
    assert!(events.iter().all(round_trips));
}

/// Regression test for tikv#9714 and besu#3867: a value within its size limit exceeded the message
/// size limit.
#[test]
fn largest_value_fits_frame_and_record_limits() {
    for config in [
        Config::new(NodeId(0), majority(3)).unwrap(),
        Config::new(NodeId(0), majority(3)).unwrap().value_bytes_max(7),
    ] {
        let (frame_max, record_max) = (config.frame_bytes_max(), config.record_bytes_max());
        let value = Bytes::from(vec![0; frame_max - 64]);
        let ballot = ballot(paxos_core::Ballot::ROUND_MAX, u32::MAX);
        let proposal = || Proposal { ballot, value: value.clone() };

        let accepted = Some(proposal());
        let messages = [
            Message::State { number: u64::MAX, promised: Some(ballot), accepted: accepted.clone() },
            Message::Promise { ballot, accepted },
            Message::Accept(proposal()),
            Message::Decided { value: value.clone() },
        ];
        for message in messages {
            let framing = Framing::new(Bincode, frame_max as u32);
            assert_eq!(framing.encode(&message, &mut vec![]).err(), None);
        }

        let (promised, accepted) = (ballot, Some(proposal()));
        let record = Record::State { promised, accepted };
        assert!(Bincode.encode(&record, &mut vec![], record_max).is_ok());
    }
}

/// The exact encodings of an earlier version. New variants are appended, so these never change.
#[test]
fn earlier_encodings_still_decode() {
    let (b, accepted) = (ballot(4, 2), Some(proposal(3, 1, 7)));
    let records: [(&[u8], Record<u64>); 4] = [
        (&[0, 4, 2], Record::Promised(b)),
        (&[1, 3, 1, 7], Record::Accepted(proposal(3, 1, 7))),
        (&[2, 4, 2, 1, 3, 1, 7], Record::State { promised: b, accepted: accepted.clone() }),
        (&[3, 7], Record::Decided(7)),
    ];
    for (bytes, record) in records {
        assert_eq!(Bincode.decode::<Record<u64>>(bytes).unwrap(), record);
    }

    let messages: [(&[u8], Message<u64>); 11] = [
        (&[0, 4, 2], Message::Prepare { ballot: b }),
        (&[1, 4, 2, 1, 3, 1, 7], Message::Promise { ballot: b, accepted }),
        (&[2, 3, 1, 7], Message::Accept(proposal(3, 1, 7))),
        (&[3, 4, 2], Message::Accepted { ballot: b }),
        (&[4, 4, 2, 5, 1], Message::Refused { ballot: b, promised: ballot(5, 1) }),
        (&[5, 7], Message::Decided { value: 7 }),
        (&[6], Message::Ask),
        (&[7, 9], Message::Question { number: 9 }),
        (&[8, 9, 1], Message::Answer { number: 9, has_accepted: true }),
        (&[9, 9], Message::Rejoin { number: 9 }),
        (
            &[10, 9, 1, 4, 2, 1, 3, 1, 7],
            Message::State { number: 9, promised: Some(b), accepted: Some(proposal(3, 1, 7)) },
        ),
    ];
    for (bytes, message) in messages {
        assert_eq!(Bincode.decode::<Message<u64>>(bytes).unwrap(), message);
    }
}

/// Global snapshots store these messages, also as JSON.
#[test]
fn messages_of_groups_keep_their_fields() {
    use transport::{founding, groups};

    let ask = groups::Message::Group { group: groups::GroupId(3), message: Message::<u64>::Ask };
    assert_eq!(serde_json::to_string(&ask).unwrap(), r#"{"group":3,"message":"Ask"}"#);
    assert!(round_trips(&ask));
    assert!(round_trips(&groups::Message::<u64>::Founding(founding::Message::Join { nonce: 5 })));
}
