//! Messages: their bytes, their descriptions, and their priorities.

use std::time::Duration;

use replica::{Event, Forward, Message, MessageOf, Routed};
use testkit::fixture::assert_variants;
use transport::cluster::Cluster;
use transport::codec::{Bincode, Codec};
use transport::{Describe, FinalEvent, NodeId, RequestId};

use crate::queue::{IDS, Op, Queue, config};
use crate::requests::request;

const LEADER: NodeId = IDS[0];
const FOLLOWER: NodeId = IDS[1];

fn encode(message: &MessageOf<Queue>) -> Vec<u8> {
    let mut bytes = Vec::new();
    Bincode.encode(message, &mut bytes, 1 << 16).unwrap();
    bytes
}

fn decode(bytes: &[u8]) -> MessageOf<Queue> {
    Bincode.decode(bytes).unwrap()
}

fn start_cluster() -> Cluster<Routed<Queue>> {
    let mut cluster = Cluster::new(IDS, config).start().unwrap();
    cluster.wake(LEADER).unwrap();
    cluster.settle().unwrap();
    cluster
}

/// Peers and stored snapshots have these bytes. Never change them.
#[test]
fn messages_keep_their_format() {
    assert_variants::<MessageOf<Queue>>("Raft Forward Answer Note Notice Tagged ForwardForReply");

    let messages: [(&[u8], &str); 9] = [
        (&[1, 5, 6, 7, 8, 0, 9], "Forward #7@5 (incarnation 6, ticket 8) Push(9)"),
        (&[2, 5, 6, 7, 8, 0, 9], "ForwardReply #7@5 (incarnation 6, ticket 8) Done(9)"),
        (
            &[2, 5, 6, 7, 8, 6, 5, 9],
            "ForwardReply #7@5 (incarnation 6, ticket 8) Committed(Position { term: Term(5), index: Index(9) })",
        ),
        (
            &[2, 5, 6, 7, 8, 7, 5, 9],
            "ForwardReply #7@5 (incarnation 6, ticket 8) Readable(Position { term: Term(5), index: Index(9) })",
        ),
        (&[2, 5, 6, 7, 8, 4], "ForwardReply #7@5 (incarnation 6, ticket 8) Behind"),
        (&[5, 13, 5, 1, 5, 9, 2, 6, 8], "Keepalive term=5"),
        (&[3, 0, 9], "Note Push(9)"),
        (&[4, 5, 6, 7, 8, 0], "ForwardNotice #7@5 (incarnation 6, ticket 8) Blocked"),
        (&[4, 5, 6, 7, 8, 1], "ForwardNotice #7@5 (incarnation 6, ticket 8) Progress"),
    ];
    for (bytes, description) in messages {
        let message = decode(bytes);
        assert_eq!(Routed::<Queue>::message(&message), description);
        assert_eq!(encode(&message), bytes);
    }
}

#[test]
fn flood_is_bulk_even_if_messages_are_not_measured() {
    let mut cluster = start_cluster();
    let members = cluster.process(LEADER).unwrap().raft().members().unwrap().clone();
    // Each of these weighs 1 KiB.
    for id in 0..300 {
        cluster.request(FOLLOWER, request(id, Op::Members(members.clone().into()))).unwrap();
    }
    let sent = cluster.take(FOLLOWER, LEADER);
    assert_eq!(sent.iter().position(Message::is_bulk), Some(256));
}

#[test]
fn note_is_neither_executed_nor_answered() {
    let mut cluster = start_cluster();
    let note = Message::Forward(Forward::note(Op::Push(9)));

    // Earlier releases stored a note as a request of term 0.
    for message in [note, decode(&[1, 0, 0, 0, 0, 0, 9])] {
        assert_eq!(cluster.inject(LEADER, FOLLOWER, message).unwrap(), []);
    }
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(cluster.process(LEADER).unwrap().machine().executed, 0);
}

/// Earlier releases stored a notice as a response to the attempt number 0. Taking it for a
/// rejection would execute the write twice.
#[test]
fn stored_notice_settles_no_request() {
    let mut cluster = start_cluster();
    cluster.request(FOLLOWER, request(1, Op::Push(9))).unwrap();
    let forward = encode(&cluster.wire.back().unwrap().message);
    let (_, attempt, _): (u32, [u64; 4], Op) = Bincode.decode(&forward).unwrap();
    let [term, incarnation, _, ticket] = attempt;

    // These are `NotTaken`, `Unknown`, `ReadLocally` and `ReplyLost`.
    for outcome in [1_u32, 2, 4, 5] {
        let mut bytes = Vec::new();
        let notice = (2_u32, [term, incarnation, 0, ticket], outcome);
        Bincode.encode(&notice, &mut bytes, 1 << 16).unwrap();
        assert_eq!(cluster.inject(FOLLOWER, LEADER, decode(&bytes)).unwrap(), []);
    }

    cluster.run(Duration::from_secs(1)).unwrap();
    let ended = cluster.events(FOLLOWER).iter().filter(|event| event.ends().is_some());
    assert!(ended.eq([&Event::Done { id: RequestId(1), reply: 1 }]));
    assert_eq!(cluster.process(LEADER).unwrap().machine().numbers(), [9]);
}
