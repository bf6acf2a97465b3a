//! Delayed, misdirected and impossible messages confirm nothing and replace nothing.

use crate::common::clients::Completion;
use crate::common::messages::{append, pre_vote_granted, vote, vote_reply};
use crate::common::{Net, at, members, records};
use raft_core::parts::{Entries, SnapshotMetadata};
use raft_core::{Batch, Config, Index, Message, Position, Raft, Role, Term};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

/// Node 1 leads term 2.
fn second_term(change: impl Fn(Config) -> Config) -> Net {
    let mut net = Net::seeded(3, 1, change, |_| records(1, None, &[]));
    net.elect(1);
    net.heartbeat(1);
    net
}

/// Starts a read at node 2, and takes its request off the network.
fn follower_read(net: &mut Net) -> (RequestId, Message<u64>) {
    let read = net.read(2);
    net.flush();
    (read, net.take(2, 1).pop().unwrap())
}

#[test]
fn delayed_read_index_does_not_serve_later_read() {
    let mut net = second_term(Config::follower_reads);
    let (first, request) = follower_read(&mut net);
    net.cut(1, 2);
    net.inject(1, 2, request);
    net.flush();
    while !net.wire.iter().any(|it| matches!(it.message, Message::ReadIndexReply { .. })) {
        net.deliver(0);
    }
    let delayed = net.take(1, 2).pop().unwrap();

    net.propose(1);
    net.settle();
    let second = net.read(2);
    net.inject(2, 1, delayed);
    assert_eq!(net.completion(first), Some(Completion::Readable(Index(1))));
    assert_eq!(net.completion(second), None);

    net.heal();
    net.run_ms(100);
    assert_eq!(net.completion(second), Some(Completion::Readable(Index(2))));
}

#[test]
fn read_index_counts_only_from_current_leader() {
    let mut net = second_term(Config::follower_reads);
    let (read, request) = follower_read(&mut net);
    let Message::ReadIndex { number, .. } = request else { panic!("{request:?}") };

    let response = |term, number| Message::ReadIndexReply { term, number, index: Index(1) };
    for (from, term, number) in [(3, 2, number), (1, 1, number), (1, 2, number + 1)] {
        net.inject(2, from, response(Term(term), number));
        assert_eq!(net.completion(read), None, "from {from} in term {term}");
    }
    net.inject(2, 1, response(Term(2), number));
    assert_eq!(net.completion(read), Some(Completion::Readable(Index(1))));
}

#[test]
fn leader_queues_only_current_read_index_requests_within_limit() {
    let mut net = second_term(|config| config.requests_max(1).unwrap());
    for (term, number) in [(1, 7), (2, 8), (2, 9)] {
        net.inject(1, 2, Message::ReadIndex { term: Term(term), number });
    }
    net.flush();

    let mut answered = Vec::new();
    while let Some(next) = net.wire.front() {
        if let Message::ReadIndexReply { number, .. } = next.message {
            answered.push(number);
        }
        net.deliver(0);
    }
    assert_eq!(answered, [8]);
}

/// Rounds restart in each term, so the round of an old response can equal the current one.
#[test]
fn snapshot_response_of_earlier_term_confirms_no_read() {
    let mut net = second_term(|config| config);
    let read = net.read(1);
    net.flush();
    let Some(Message::Append { round, .. }) = net.take(1, 2).pop() else { panic!("no heartbeat") };

    for (term, completion) in [(1, None), (2, Some(Completion::Readable(Index(1))))] {
        let (position, held) = (at(1, 1), Index(0).into());
        net.inject(1, 2, Message::SnapshotReply { term: Term(term), round, position, held });
        assert_eq!(net.completion(read), completion);
    }
}

#[test]
fn earlier_term_starts_no_election() {
    let mut net = second_term(|config| config);
    net.inject(2, 1, Message::TimeoutNow { term: Term(1) });
    assert_eq!(net.role(2), Role::Follower);

    net.time_out(3);
    net.inject(3, 2, pre_vote_granted(2));
    assert_eq!(net.role(3), Role::PreCandidate);
}

#[test]
fn earlier_record_does_not_make_own_vote_durable() {
    let mut net = Net::new(3);
    net.sync_at_once(false);
    net.inject(1, 2, append(1, at(0, 0), &[], 0));
    net.time_out(1);
    net.inject(1, 2, pre_vote_granted(2));
    net.inject(1, 2, vote_reply(2, true));

    net.sync_up_to(1, 1);
    assert_eq!(net.role(1), Role::Candidate);
    net.sync(1);
    assert_eq!(net.role(1), Role::Leader);
}

#[test]
fn repeated_vote_request_writes_no_record() {
    let mut net = Net::new(3);
    let first = net.inject(1, 2, vote(1, at(0, 0)));
    let records = net.disk(1).durable().len();
    assert_eq!(net.inject(1, 2, vote(1, at(0, 0))), first);
    assert_eq!(net.disk(1).durable().len(), records);
}

/// The chunk that holds command number `number` of the snapshot at `position`, from a leader of
/// term 2.
fn chunk(position: Position, number: u64, is_last: bool) -> Message<u64> {
    let batch = Batch::commands(position.term, Index(number), [number]).unwrap();
    Message::InstallSnapshot {
        term: Term(2),
        round: 0,
        snapshot: SnapshotMetadata { position, members: members(&[1, 2, 3], &[]) }.into(),
        previous: Index(number - 1).into(),
        commands: Entries::new([batch]).unwrap(),
        is_last,
    }
}

#[test]
fn impossible_snapshot_is_not_installed() {
    let mut net = second_term(|config| config);
    for (to, position) in [(2, at(3, 9)), (2, at(2, u64::MAX)), (1, at(2, 9))] {
        assert_eq!(net.inject(to, 3, chunk(position, 1, true)), [], "{position} at {to}");
        assert_eq!(net.node(to).snapshot(), None);
    }
    assert_eq!(net.role(1), Role::Leader);
}

#[test]
fn snapshot_is_installed_only_with_every_chunk() {
    let ids @ [node, leader, _] = [1, 2, 3].map(NodeId);
    let config = |id| Config::new(id, ids).unwrap();
    let mut cluster = Cluster::<Raft<u64>>::new(ids, config).start().unwrap();
    let mut receive = |message| {
        cluster.inject(node, leader, message).unwrap();
        cluster.running(node).unwrap().clone()
    };

    // The last chunk overtakes the second, and a later chunk of another snapshot strays in.
    let position = at(2, 9);
    for message in [chunk(position, 1, false), chunk(position, 3, true), chunk(at(2, 12), 2, true)]
    {
        assert_eq!(receive(message).snapshot(), None);
    }

    receive(chunk(position, 2, false));
    let installed = receive(chunk(position, 3, true));
    let commands = installed.snapshot().unwrap().commands().batches().iter();
    assert_eq!(commands.flat_map(Batch::entries).collect::<Vec<_>>(), [&1, &2, &3]);
    assert_eq!(installed.durable_index(), position.index);
}

/// Figure 13, step 6.
#[test]
fn snapshot_of_held_entry_commits_it_and_keeps_log() {
    let mut net = Net::with_logs(2, &[&[1, 1, 2], &[1, 1, 2], &[]]);
    net.inject(1, 2, chunk(at(1, 2), 1, true));
    assert_eq!((net.commit(1), net.log(1)), (2, vec![1, 1, 2]));
}
