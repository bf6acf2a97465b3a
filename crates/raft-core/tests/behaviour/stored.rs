//! Format compatibility: messages, records and logs that earlier releases wrote, byte for byte.
#![cfg(feature = "serde")]

use quorum::{Expression, QuorumSystem};
use raft_core::{Config, Index, Log, Members, Message, Raft, Record, Term};
use testkit::fixture::{self, assert_unchanged, assert_variants};
use transport::{NodeId, Recover};

#[test]
fn first_release_encoding_is_unchanged() {
    let stored = include_str!("../data/stored.txt");
    assert_unchanged::<Message<u64>>("message", stored);
    assert_unchanged::<Record<u64>>("record", stored);
}

#[test]
fn record_variants_keep_their_indexes() {
    assert_variants::<Record<u64>>("Ballot Append Members Snapshot Checkpoint");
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
