//! Tests that a machine's state survives snapshots and restarts.

use std::time::Duration;

use raft_core::{Index, Message, Position, Term};
use replica::{Config, Replica};
use transport::Input;
use transport::cluster::Cluster;

use crate::queue::{IDS, Op, Queue, config};
use crate::requests::request;

fn filled(
    configure: impl Fn(transport::NodeId) -> Config<Queue> + 'static,
    count: u64,
) -> Cluster<Replica<Queue>> {
    let mut cluster = Cluster::<Replica<Queue>>::new(IDS, configure).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    for id in 1..=count {
        cluster.request(IDS[0], request(id, Op::Push(id))).unwrap();
        cluster.settle().unwrap();
    }
    cluster
}

#[test]
fn restart_restores_state_from_snapshot() {
    let mut cluster = filled(config, 100);
    let leader = cluster.process(IDS[0]).unwrap();
    let (taken, _) = leader.snapshots();
    assert!(taken > 0 && taken < 4, "{taken}: the interval must grow with the snapshot size");
    assert!(leader.raft().snapshot().is_some());

    for id in IDS {
        cluster.crash(id, usize::MAX).unwrap();
        cluster.restart(id).unwrap();
    }
    cluster.run(Duration::from_secs(2)).unwrap();
    for id in IDS {
        let replica = cluster.process(id).unwrap();
        assert_eq!(replica.machine().numbers(), (1..=100).collect::<Vec<_>>());
        assert_eq!(replica.snapshots().1, 1, "one snapshot was loaded");
    }
}

/// The snapshot has several parts, and must contain the state as of its first part.
#[test]
fn multi_part_snapshot_is_consistent() {
    let mut cluster = Cluster::<Replica<Queue>>::new([IDS[0]], move |id| {
        let raft = raft_core::Config::new(id, [id]).unwrap();
        Config::new(raft, Queue::default()).snapshots(3_000, 1 << 30)
    });
    cluster = cluster.start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();

    for id in 1..=3_500 {
        cluster.request(IDS[0], request(id, Op::Push(id))).unwrap();
        if id % 100 == 0 {
            cluster.settle().unwrap();
        }
    }
    cluster.settle().unwrap();

    let snapshot = cluster.process(IDS[0]).unwrap().raft().snapshot().unwrap();
    let count =
        snapshot.commands().batches().iter().map(|batch| batch.entries().len()).sum::<usize>();
    assert!((2_999..3_500).contains(&count), "{count}");

    cluster.crash(IDS[0], usize::MAX).unwrap();
    cluster.restart(IDS[0]).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    let numbers = cluster.process(IDS[0]).unwrap().machine().numbers();
    assert_eq!(numbers, (1..=3_500).collect::<Vec<_>>());
}

// openraft#586, hashicorp/raft#523, dragonboat#45: an application with a database reapplied old
// commands.
#[test]
fn persistent_machine_does_not_reapply_commands() {
    let durable =
        |id| Config::new(raft_core::Config::new(id, IDS).unwrap(), Queue::with_database());
    let mut cluster = filled(durable, 50);
    let machine = cluster.process(IDS[0]).unwrap().machine().clone();
    assert_eq!((machine.executed, machine.applied), (50, Some(Index(51))));

    cluster.crash(IDS[0], usize::MAX).unwrap();
    let raft = raft_core::Config::new(IDS[0], IDS).unwrap();
    cluster.configure(IDS[0], Config::new(raft, machine)).unwrap();
    cluster.restart(IDS[0]).unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();

    let node = cluster.process(IDS[0]).unwrap();
    assert!(node.raft().applied() > Index(51));
    assert_eq!((node.machine().executed, node.machine().numbers().len()), (50, 50));
}

#[test]
fn restarts_neither_prevent_nor_cause_snapshots() {
    let config = |id, machine| {
        Config::new(raft_core::Config::new(id, IDS).unwrap(), machine).snapshots(40, 1 << 20)
    };
    let mut cluster = filled(move |id| config(id, Queue::with_database()), 0);
    for round in 1..=4 {
        let machine = cluster.running(IDS[2]).unwrap().machine().clone();
        cluster.crash(IDS[2], usize::MAX).unwrap();
        cluster.configure(IDS[2], config(IDS[2], machine)).unwrap();
        cluster.restart(IDS[2]).unwrap();

        (0..15).for_each(|id| cluster.request(IDS[0], request(id, Op::Push(id))).unwrap());
        cluster.run(Duration::from_secs(1)).unwrap();
        let (taken, _) = cluster.running(IDS[2]).unwrap().snapshots();
        assert_eq!(taken, u64::from(round == 3), "round {round}");
    }
}

#[test]
fn snapshot_replaces_follower_state() {
    let compacting = |id| {
        let raft = config(id).raft().clone().kept_bytes_max(0);
        Config::new(raft, Queue::default()).snapshots(40, 1 << 20)
    };
    let mut cluster = filled(compacting, 10);

    cluster.partition(&[IDS[2]]);
    for id in 11..=100 {
        cluster.request(IDS[0], request(id, Op::Push(id))).unwrap();
        cluster.settle().unwrap();
    }

    cluster.heal();
    cluster.run(Duration::from_secs(1)).unwrap();
    let follower = cluster.process(IDS[2]).unwrap();
    assert_eq!(follower.snapshots().1, 1, "one snapshot was loaded");
    assert_eq!(follower.machine().numbers(), (1..=100).collect::<Vec<_>>());
}

#[test]
fn restored_database_with_empty_log_rejects_writes() {
    let restored = |id| {
        let mut queue = Queue::with_database();
        queue.applied = Some(Index(20));
        Config::new(raft_core::Config::new(id, IDS).unwrap(), queue)
    };
    let mut cluster = Cluster::<replica::Routed<Queue>>::new(IDS, restored);
    IDS.into_iter().for_each(|id| cluster.restart(id).unwrap());
    cluster.request(IDS[0], request(1, Op::Push(7))).unwrap();
    cluster.run(Duration::from_secs(5)).unwrap();

    let cause = raft_core::Refusal::StateAheadOfLog { applied: Index(20), last: Index(0) };
    let (request, refusal) = (request(1, Op::Push(7)), replica::Refusal::Raft(cause));
    assert_eq!(
        cluster.events(IDS[0]),
        [replica::Event::Refused { request, leader: None, refusal }]
    );
}

/// A new cluster with `reject_state_without_log`, in which node 2's database is at index `applied`.
fn with_one_database(applied: u64) -> Cluster<Replica<Queue>> {
    let configure = move |id| {
        let mut queue = Queue::with_database();
        queue.applied = Some(Index(if id == IDS[2] { applied } else { 0 }));
        Config::new(raft_core::Config::new(id, IDS).unwrap(), queue).reject_state_without_log()
    };
    Cluster::<Replica<Queue>>::new(IDS, configure).start().unwrap()
}

#[test]
fn restored_database_ignores_leader_of_new_log() {
    let mut cluster = with_one_database(20);
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    for id in 1..=30 {
        cluster.request(IDS[0], request(id, Op::Push(id))).unwrap();
    }
    cluster.run(Duration::from_secs(1)).unwrap();

    assert_eq!(cluster.process(IDS[1]).unwrap().machine().numbers().len(), 30);
    let restored = cluster.process(IDS[2]).unwrap();
    assert_eq!((restored.machine().executed, restored.raft().log().last().index), (0, Index(0)));
}

#[test]
fn new_node_applies_nothing_before_first_fsync() {
    let mut cluster = with_one_database(0);
    cluster.partition(&[IDS[2]]);
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    cluster.request(IDS[0], request(1, Op::Push(1))).unwrap();
    cluster.settle().unwrap();

    let leader = cluster.process(IDS[0]).unwrap().raft();
    let (term, commit) = (leader.term(), leader.commit_index());
    for batch in leader.log().batches().to_vec() {
        let index = Index(batch.first().0 - 1);
        let previous = Position { term: if index.0 == 0 { Term(0) } else { term }, index };
        let entries = raft_core::parts::Entries::new([batch]).unwrap();
        let message = Message::Append { term, round: 1, previous, entries, commit };
        cluster.step(IDS[2], Input::Message { from: IDS[0], message }).unwrap();
    }

    let node = cluster.process(IDS[2]).unwrap();
    assert_eq!((node.raft().commit_index(), node.machine().applied), (commit, Some(Index(0))));
    cluster.run(Duration::from_millis(1)).unwrap();
    assert_eq!(cluster.process(IDS[2]).unwrap().machine().numbers(), [1]);
}
