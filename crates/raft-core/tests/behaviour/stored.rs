//! Format compatibility: messages, records and logs that earlier releases wrote, byte for byte.
#![cfg(feature = "serde")]

use quorum::{Expression, QuorumSystem};
use raft_core::parts::{Entries, SnapshotMetadata};
use raft_core::{Config, Index, Log, Members, Message, Raft, Record, RecoverError, Term};
use testkit::fixture::{self, assert_unchanged, assert_variants};
use transport::founding::Stage;
use transport::{NodeId, Recover};

use crate::common::messages::{conflict, reply};
use crate::common::{Net, at, entry};

#[test]
fn first_release_encoding_is_unchanged() {
    let stored = include_str!("../data/stored.txt");
    assert_unchanged::<Message<u64>>("message", stored);
    assert_unchanged::<Record<u64>>("record", stored);
}

#[test]
fn later_messages_keep_their_encoding() {
    let stored = include_str!("../data/stored-messages.txt");
    let names = stored.lines().skip(1).map(|line| line.split_once(' ').unwrap().0);
    let messages: Vec<Message<u64>> = names.map(|name| fixture::value(name, stored)).collect();
    assert_eq!(messages, crate::messages::samples());
}

#[test]
fn message_variants_keep_their_indexes() {
    assert_variants::<Message<u64>>(
        "PreVote PreVoteReply Vote VoteReply Append AppendReply AppendMembers InstallSnapshot \
         SnapshotReply TimeoutNow TransferVote ReadIndex ReadIndexReply Keepalive CatchUp \
         CatchUpReply CatchUpMembers CatchUpChunk CatchUpNextChunk ClockQuery ClockReply \
         Founding Backlog",
    );
}

/// Log catch-up, a follower's keepalive and a clock probe, as release 0.1.7 expressed them.
fn messages_of_0_1_7() -> [Message<u64>; 7] {
    let (term, round, previous, commit) = (Term(1), u64::MAX, at(1, 1), Index(0));
    let members = crate::common::members(&[1, 2], &[]);
    let position = at(1, 5);
    let snapshot = Box::new(SnapshotMetadata { position, members: members.clone() });
    let entries = Entries::new([entry(1, 2)]).unwrap();
    let start = Index(0).into();
    [
        Message::Append { term, previous, entries, commit, round },
        Message::AppendMembers {
            term,
            previous,
            entry: term,
            members: members.into(),
            commit,
            round,
        },
        Message::InstallSnapshot {
            term,
            round,
            snapshot,
            previous: start,
            commands: Entries::none(),
            is_last: true,
        },
        reply(1, round, conflict(0, at(0, 0))),
        Message::SnapshotReply { term, round, position, held: start },
        reply(1, 0, conflict(0, at(0, 0))),
        Message::ReadIndexReply { term: Term(0), number: 4, index: Index(9) },
    ]
}

/// A global snapshot stores the messages in flight, and delivers them after a restore.
#[test]
fn stored_messages_of_0_1_7_do_no_harm() {
    for message in messages_of_0_1_7() {
        let mut net = Net::new(3);
        net.elect(1);
        for receiver in [1, 2] {
            assert_eq!(net.inject(receiver, 3, message.clone()), [], "{message:?}");
            assert_eq!(net.node(receiver).leader(), Some(NodeId(1)), "{message:?}");
            assert_eq!(net.log(receiver), [1], "{message:?}");
        }
    }
}

#[test]
fn record_variants_keep_their_indexes() {
    assert_variants::<Record<u64>>("Ballot Append Members Snapshot Checkpoint Founding");
}

/// The commands of a log from `first` on, without its other entries.
fn commands(log: &Log<u64>, first: u64) -> Vec<u64> {
    let indexes = first..=log.last().index.0;
    indexes.filter_map(|index| log.command(Index(index)).unwrap().copied()).collect()
}

#[test]
fn log_with_snapshot_and_membership_changes_is_recovered() {
    let [one, two, three, four] = [1, 2, 3, 4].map(NodeId);
    let config = Config::new(one, [one, two, three]).unwrap().allow_membership_changes();
    let log = fixture::log("log", include_str!("../data/log-55605d8.txt"));
    let raft = Raft::<u64>::recover(&config, log).unwrap();
    assert_eq!((raft.term(), raft.vote()), (Term(1), Some(one)));

    let initial = Members::majority([one, two, three]).unwrap();
    let snapshot = raft.snapshot().unwrap();
    assert_eq!(snapshot.position().index, Index(4));
    assert_eq!(*snapshot.members(), initial.clone().with_learners([four]).unwrap());
    assert_eq!(commands(snapshot.commands(), 1), [11, 12, 7]);
    assert_eq!(commands(raft.log(), 5), [30, 40]);

    let pair = |other| Expression::all([one, other].map(Expression::node)).unwrap();
    let pairs = Expression::any([pair(two), pair(four)]).unwrap();
    let voters = QuorumSystem::new(pairs.clone(), pairs).unwrap();
    let joint = raft.members_at(Index(6)).unwrap();
    assert_eq!((joint.outgoing(), joint.voters()), (Some(initial.voters()), &voters));
    assert_eq!(raft.members(), Some(&Members::new(voters).unwrap()));
}

#[test]
fn founding_records_keep_their_stages_and_members() {
    let nodes @ [id, ..] = [0, 1, 2].map(NodeId);
    let config = Config::new(id, nodes).unwrap();
    let log = fixture::log("log", include_str!("../data/log-0.2.0.txt"));
    let recover = |config: &Config, len: usize| Raft::<u64>::recover(config, log[..len].to_vec());

    let stages = [1, 2, 3].map(|len| recover(&config, len).unwrap().founding().stage());
    assert_eq!(stages, [Stage::Ready, Stage::Agreed, Stage::Founded]);
    assert_eq!(commands(recover(&config, log.len()).unwrap().log(), 1), [10]);

    let edited = config.clone().quorums(QuorumSystem::flexible(nodes, 3, 2).unwrap()).unwrap();
    assert!(matches!(recover(&edited, 3), Err(RecoverError::OtherMembers(_))));
}
