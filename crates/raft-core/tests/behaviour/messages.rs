//! The message type: its size, descriptions and classes.

use raft_core::parts::{Entries, ExternalOffset, SnapshotMetadata};
use raft_core::{Index, Message, Raft, Term};
use transport::{Describe, Time};

use crate::common::{at, entry, members};

/// The variants after `ReadIndexReply`, and the offsets of both kinds of snapshot.
pub(crate) fn samples() -> [Message<u64>; 11] {
    let term = Term(3);
    let position = at(2, 7);
    let entries = || Entries::new([entry(3, 8)]).unwrap();
    let snapshot = || Box::new(SnapshotMetadata { position, members: members(&[1], &[]) });
    let external = ExternalOffset { transfer: 5, parts: 2 }.into();
    let sent_at = Time::from_nanos(4);
    [
        Message::Keepalive { term },
        Message::CatchUp { term, last: position },
        Message::CatchUpReply { term, previous: position, entries: entries() },
        Message::CatchUpMembers {
            term,
            previous: position,
            entry: term,
            members: members(&[1], &[]).into(),
        },
        Message::CatchUpChunk {
            term,
            snapshot: snapshot(),
            previous: external,
            commands: entries(),
            is_last: true,
        },
        Message::CatchUpNextChunk { term, position, held: Index(6).into() },
        Message::ClockQuery { sent_at },
        Message::ClockReply { sent_at, wall: Time::from_nanos(9) },
        Message::InstallSnapshot {
            term,
            round: 1,
            snapshot: snapshot(),
            previous: Index(7).into(),
            commands: entries(),
            is_last: false,
        },
        Message::SnapshotReply { term, round: 1, position, held: Index(6).into() },
        Message::SnapshotReply { term, round: 1, position, held: external },
    ]
}

/// The names in the descriptions of the samples that belong to a class.
fn names_of(class: fn(&Message<u64>) -> bool) -> Vec<String> {
    let descriptions = samples().into_iter().filter(class).map(|it| Raft::message(&it));
    descriptions.map(|text| text.split(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn descriptions_name_the_messages() {
    let descriptions = samples().map(|message| Raft::message(&message));
    assert_eq!(
        descriptions,
        [
            "Keepalive term=3",
            "CatchUp after=7@2",
            "CatchUpReply term=3 prev=7@2 entries=8",
            "CatchUpReply term=3 prev=7@2 entries=8 config={1}",
            "CatchUpChunk term=3 last=7@2 offset=2 count=1 done",
            "CatchUpNextChunk last=7@2 offset=6",
            "ClockQuery",
            &format!("ClockReply {}", Time::from_nanos(9)),
            "InstallSnapshot term=3 last=7@2 offset=7 count=1",
            "SnapshotReply term=3 last=7@2 offset=6",
            "SnapshotReply term=3 last=7@2 offset=2",
        ]
    );
}

#[test]
fn classes_include_catch_up_and_keepalives() {
    assert_eq!(names_of(Message::is_snapshot_chunk), ["CatchUpChunk", "InstallSnapshot"]);
    assert_eq!(names_of(Message::is_keepalive), ["Keepalive"]);
    assert_eq!(
        names_of(Message::is_catch_up),
        ["CatchUp", "CatchUpReply", "CatchUpReply", "CatchUpChunk", "CatchUpNextChunk"]
    );
}

/// Messages are moved by value on the commit path. One word holds the discriminant.
#[test]
#[cfg(target_pointer_width = "64")]
fn message_is_no_larger_than_an_append() {
    let fields = size_of::<(Term, raft_core::Position, Entries<u64>, Index, u64)>();
    assert_eq!(size_of::<Message<u64>>(), size_of::<u64>() + fields);
}
