//! Serde round trips of messages and records, and rejection of invalid values.
#![cfg(feature = "serde")]

use std::time::Duration;

use crate::common::Net;
use quickcheck::{Arbitrary, Gen, quickcheck};
use raft_core::parts::{AppendResult, Checkpoint, Entries, ExternalOffset, SnapshotMetadata};
use raft_core::{
    Batch, Config, Event, Index, Members, Message, Outcome, Position, Raft, Record, Refusal,
    Request, Term,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::cluster::Cluster;
use transport::codec::{Bincode, Codec};
use transport::{NodeId, RequestId, Time, Token};

fn round_trips<V: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(value: &V) -> bool {
    let mut bytes = Vec::new();
    Bincode.encode(value, &mut bytes, 1 << 20).unwrap();
    let text = serde_json::to_string(value).unwrap();
    let (from_bytes, from_text) = (Bincode.decode(&bytes), serde_json::from_str(&text));
    from_bytes.as_ref() == Ok(value) && from_text.ok().as_ref() == Some(value)
}

#[derive(Clone, Debug)]
struct Any<V>(V);

fn position(g: &mut Gen) -> Position {
    Position { term: Term(u64::arbitrary(g)), index: Index(u64::arbitrary(g)) }
}

fn batch(g: &mut Gen, first: u64, term: u64) -> Batch<u64> {
    let commands = Vec::<u64>::arbitrary(g);
    Batch::commands(Term(term), Index(first), commands)
        .unwrap_or_else(|| Batch::blank(Term(term), Index(first)))
}

fn entries(g: &mut Gen) -> Entries<u64> {
    let (mut first, mut term) = (1 + u64::from(u32::arbitrary(g)), 0);
    let mut chain = Entries::none();
    for _ in 0..u8::arbitrary(g) % 4 {
        term += u64::from(u8::arbitrary(g));
        let next = batch(g, first, term);
        first = next.last().0 + 1;
        chain.push(next).unwrap();
    }
    chain
}

/// A membership that may be joint. Only a leader can create a joint one.
fn members(g: &mut Gen) -> Members {
    let mut net = Net::with_joiners(3, 3, |config| config);
    net.elect(1);
    if bool::arbitrary(g) {
        net.change(1, &[1, 2], &[3]);
    }
    net.node(1).members().unwrap().clone()
}

impl Arbitrary for Any<Message<u64>> {
    fn arbitrary(g: &mut Gen) -> Self {
        let (term, granted, round) =
            (Term(u64::arbitrary(g)), bool::arbitrary(g), u64::arbitrary(g));
        let index = Index(u64::arbitrary(g));
        let last = position(g);
        let (hint, previous) = (last, index);
        let position = last;
        let external = ExternalOffset { transfer: round, parts: index.0 };
        let sent_at = Time::from_nanos(round);

        Self(match u8::arbitrary(g) % 23 {
            0 => Message::PreVote { term, last },
            1 => Message::PreVoteReply { term, granted },
            2 => Message::Vote { term, last },
            3 => Message::VoteReply { term, granted },
            4 => {
                Message::Append { term, previous: last, entries: entries(g), commit: index, round }
            }
            5 => Message::AppendReply { term, round, verdict: AppendResult::Matched { index } },
            6 => Message::AppendMembers {
                term,
                previous: last,
                entry: term,
                members: members(g).into(),
                commit: index,
                round,
            },
            7 => Message::InstallSnapshot {
                term,
                round,
                snapshot: Box::new(SnapshotMetadata { position, members: members(g) }),
                previous: index.into(),
                commands: entries(g),
                is_last: granted,
            },
            8 => Message::SnapshotReply { term, round, position, held: index.into() },
            9 => Message::TimeoutNow { term },
            10 => Message::TransferVote { term, last },
            11 => Message::ReadIndex { term, number: round },
            12 => Message::ReadIndexReply { term, number: round, index },
            13 => Message::Keepalive { term },
            14 => Message::CatchUp { term, last },
            15 => Message::CatchUpReply { term, previous: last, entries: entries(g) },
            16 => Message::CatchUpMembers {
                term,
                previous: last,
                entry: term,
                members: members(g).into(),
            },
            17 => Message::CatchUpChunk {
                term,
                snapshot: Box::new(SnapshotMetadata { position, members: members(g) }),
                previous: external.into(),
                commands: entries(g),
                is_last: granted,
            },
            18 => Message::CatchUpNextChunk { term, position, held: external.into() },
            19 => Message::ClockQuery { sent_at },
            20 => Message::ClockReply { sent_at, wall: Time::from_nanos(index.0) },
            21 => Message::Backlog { term },
            _ => Message::AppendReply {
                term,
                round,
                verdict: AppendResult::Conflict { previous, hint },
            },
        })
    }
}

impl Arbitrary for Any<Record<u64>> {
    fn arbitrary(g: &mut Gen) -> Self {
        let (first, term) = (1 + u64::from(u32::arbitrary(g)), u64::arbitrary(g));
        let vote = Option::<u32>::arbitrary(g).map(NodeId);
        let position = position(g);

        Self(match u8::arbitrary(g) % 5 {
            0 => Record::Append(batch(g, first, term)),
            1 => Record::Members { position, members: members(g).into() },
            2 => Record::Snapshot { position, commands: batch(g, first, term) },
            3 => Record::Checkpoint(Box::new(Checkpoint {
                position,
                members: members(g),
                commands: Index(first),
                term: Term(term),
                vote,
                log_from: Token(first),
            })),
            _ => {
                let term = Term(term);
                Record::Ballot { term, vote }
            }
        })
    }
}

quickcheck! {
    fn message_round_trips(message: Any<Message<u64>>) -> bool {
        round_trips(&message.0)
    }

    fn record_round_trips(record: Any<Record<u64>>) -> bool {
        round_trips(&record.0)
    }
}

#[test]
fn requests_and_events_round_trip() {
    let id = RequestId(3);
    let (index, term) = (Index(4), Term(2));
    assert!(round_trips(&Request::Propose { id, command: 9_u64 }));
    assert!(round_trips(&Request::<u64>::Read { id }));
    let events: [Event<u64>; 6] = [
        Event::Committed(Batch::commands(term, index, [1, 2]).unwrap()),
        Event::Committed(Batch::blank(term, index)),
        Event::Proposed { id, outcome: Outcome::Committed { index, term } },
        Event::Readable { id, index },
        Event::Refused {
            request: Request::Read { id },
            leader: Some(NodeId(2)),
            refusal: Refusal::Overloaded,
        },
        Event::Leader { term, leader: None },
    ];
    assert!(events.iter().all(round_trips));
}

#[test]
fn decoding_rejects_invalid_entries() {
    let decode = |text: &str| serde_json::from_str::<Entries<u64>>(text).map_err(|e| e.to_string());
    let good = r#"[{"term":1,"first":4,"commands":[7,8]},{"term":2,"first":6,"commands":null}]"#;
    assert_eq!(decode(good).unwrap().last(), Some(Index(6)));

    for (text, reason) in [
        (
            r#"[{"term":1,"first":4,"commands":[7]},{"term":1,"first":6,"commands":[8]}]"#,
            "begin where",
        ),
        (
            r#"[{"term":1,"first":4,"commands":[7]},{"term":1,"first":4,"commands":[8]}]"#,
            "begin where",
        ),
        (r#"[{"term":2,"first":4,"commands":[7]},{"term":1,"first":5,"commands":[8]}]"#, "lower"),
        (r#"[{"term":1,"first":4,"commands":[]}]"#, "empty"),
        (r#"[{"term":1,"first":0,"commands":[7]}]"#, "index 0"),
        (r#"[{"term":1,"first":0,"commands":null}]"#, "index 0"),
        (r#"[{"term":1,"first":18446744073709551615,"commands":[7]}]"#, "overflows"),
        (r#"[{"term":1,"first":18446744073709551615,"commands":null}]"#, "overflows"),
        (r#"[{"term":1,"first":18446744073709551614,"commands":[7, 8]}]"#, "overflows"),
    ] {
        let error = decode(text).unwrap_err();
        assert!(error.contains(reason), "{text}: {error}");
    }
}

#[test]
fn decoding_random_bytes_never_panics() {
    fn property(bytes: Vec<u8>) -> bool {
        match Bincode.decode::<Message<u64>>(&bytes) {
            Ok(message) => round_trips(&message),
            Err(_) => true,
        }
    }
    quickcheck::QuickCheck::new()
        .tests(20_000)
        .rng(Gen::from_size_and_seed(40, 1))
        .quickcheck(property as fn(Vec<u8>) -> bool);
}

#[test]
fn status_serializes_with_peer_progress() {
    let voters = [1, 2].map(NodeId);
    let config = |id| Config::new(id, voters).unwrap();
    let cluster = Cluster::<Raft<u64>>::new(voters, config);
    let mut cluster = cluster.start().unwrap();
    cluster.wake(NodeId(1)).unwrap();
    cluster.settle().unwrap();

    let json = serde_json::to_value(cluster.running(NodeId(1)).unwrap().status()).unwrap();
    assert_eq!(json["role"], "Leader");
    assert_eq!(json["commit"], 1);
    assert_eq!(json["peers"][0]["id"], 2);
    assert_eq!(json["peers"][0]["state"], "Streaming");
}

#[derive(Clone, Debug, serde::Deserialize, PartialEq, Serialize)]
struct Tokens(Vec<()>);

impl raft_core::Command for Tokens {
    fn weight_bytes(&self) -> usize {
        0
    }
}

#[test]
fn commands_that_decode_alone_decode_in_a_batch() {
    let decode = |counts: &[usize]| {
        let commands = counts.iter().map(|&count| Tokens(vec![(); count]));
        let record = Record::Append(Batch::commands(Term(1), Index(1), commands).unwrap());
        let mut bytes = Vec::new();
        Bincode.encode(&record, &mut bytes, 1 << 20).unwrap();
        Bincode.decode(&bytes).is_ok_and(|decoded: Record<Tokens>| decoded == record)
    };
    assert!(decode(&[65_536, 1, 65_536]));
    assert!(decode(&[1_000; 500]));
    assert!(!decode(&[1, 65_537]));
}

#[test]
fn batch_of_zero_sized_commands_is_bounded() {
    let mut bytes = Vec::new();
    Bincode.encode(&(Term(1), Index(1), Some(1_u64 << 60)), &mut bytes, 100).unwrap();
    assert!(Bincode.decode::<Batch<()>>(&bytes).is_err());
}

#[test]
fn zero_sized_commands_are_stored_in_batches_that_decode() {
    const COUNT: u64 = 70_000;
    let id = NodeId(1);
    let config = Config::new(id, [id]).unwrap().append_entries_max(1 << 20).unwrap();
    let config = config.requests_max(1 << 20).unwrap();
    let mut cluster = Cluster::<Raft<()>>::new([id], |_| config.clone()).start().unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();

    for number in 0..COUNT {
        cluster.request(id, Request::Propose { id: RequestId(number), command: () }).unwrap();
    }
    cluster.settle().unwrap();

    let log = cluster.running(id).unwrap().log();
    assert!(log.last().index.0 > COUNT);
    assert!(log.batches().iter().all(round_trips));
}
