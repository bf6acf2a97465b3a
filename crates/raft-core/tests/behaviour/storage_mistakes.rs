//! Mistakes of an application's storage that Raft can prove: records out of order, and lost
//! acknowledged entries.

use std::time::Duration;

use raft_core::{Config, Index, Message, Position, Record, RecoverError, Request};
use transport::cluster::Cluster;
use transport::driver::Driver;
use transport::environment::Disk;
use transport::groups::{self, GroupId, Groups};
use transport::{Effect, Input, NodeId, Recover, RequestId, Stored, Time, Token};

use crate::common::Raft;
use crate::common::database::{Action, Node};

const ONE: NodeId = NodeId(1);
const THREE: NodeId = NodeId(3);

fn alone() -> Config {
    Config::new(ONE, [ONE]).unwrap()
}

const fn propose(command: u64) -> Request<u64> {
    Request::Propose { id: RequestId(command), command }
}

/// The records of a sole voter with 300 commands, in log order.
fn written(has_snapshot: bool) -> Vec<Stored<Record<u64>>> {
    let mut cluster = Cluster::<Raft>::new([ONE], |_| alone()).start().unwrap();
    cluster.wake(ONE).unwrap();
    for command in 0..300 {
        cluster.request(ONE, propose(command)).unwrap();
        cluster.settle().unwrap();
        if has_snapshot && command == 280 {
            let id = RequestId(0);
            let request =
                Request::Snapshot { id, index: Index(50), commands: vec![1], is_last: true };
            cluster.request(ONE, request).unwrap();
        }
    }

    let mut records = cluster.nodes()[&ONE].disk().durable().to_vec();
    records.sort_by_key(|stored| stored.token);
    records
}

#[test]
fn records_out_of_order_are_rejected() {
    type Mistake = fn(&mut Vec<Stored<Record<u64>>>);
    let mistakes: [(&str, Mistake); 5] = [
        ("text keys", |log| log.sort_by_key(|it| it.token.0.to_string())),
        ("little-endian keys", |log| log.sort_by_key(|it| it.token.0.to_le_bytes())),
        ("newest first", |log| log.reverse()),
        ("repeated write", |log| log.push(log[60].clone())),
        ("concurrent writes", |log| log.swap(60, 61)),
    ];

    for mut log in [false, true].map(written) {
        for (name, mistake) in mistakes {
            let mut records = log.clone();
            mistake(&mut records);
            let error = Raft::recover(&alone(), records).map(drop).expect_err(name);
            assert!(error.to_string().contains("numeric order"), "{name}: {error}");
        }

        let after = log.last().unwrap().token;
        let token = log[0].token;
        log.push(log[0].clone());
        let streamed = Raft::recover_from(&alone(), &mut Record::checkpoint_first(log).into_iter());
        assert_eq!(streamed.unwrap_err(), RecoverError::OutOfOrder { token, after });
    }
}

#[test]
fn both_documented_orders_open() {
    let in_log_order = written(true);
    for records in [Record::checkpoint_first(in_log_order.clone()), in_log_order] {
        assert_eq!(Raft::recover(&alone(), records).unwrap().log().last().index, Index(301));
    }
}

/// The tokens of a group have gaps, and its checkpoint's `log_from` may be another group's record.
#[test]
fn interleaved_groups_with_external_snapshots_open() {
    let ids = [1, 2, 3].map(GroupId);
    let config = |states: [Position; 3]| {
        let configs = states.map(|state| alone().external_snapshots(state));
        groups::Config::new(ONE, [ONE]).groups(ids.into_iter().zip(configs)).log_bytes(1)
    };
    let empty = config(Default::default());
    let mut cluster = Cluster::<Groups<Raft>>::new([ONE], |_| empty.clone()).start().unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    let ends = |groups: &Groups<Raft>| ids.map(|id| groups.get(id).unwrap().log().last());

    for step in 0..300 {
        let slot = step as usize % 3;
        let request = if step % 7 < 2 {
            // Some checkpoints retain an entry, and some none.
            let index = Index(ends(cluster.running(ONE).unwrap())[slot].index.0 - step % 2);
            Request::Snapshot { id: RequestId(0), index, commands: vec![], is_last: true }
        } else {
            propose(step)
        };
        cluster.request(ONE, groups::Request::Ask { group: ids[slot], request }).unwrap();
        cluster.settle().unwrap();

        let expected = ends(cluster.running(ONE).unwrap());
        let mut records = cluster.nodes()[&ONE].disk().durable().to_vec();
        for _ in ["checkpoint first", "log order"] {
            let recovered = Groups::recover(&config(expected), records.clone()).unwrap();
            assert_eq!(ends(&recovered), expected, "after step {step}");
            records.sort_by_key(|stored| stored.token);
        }
    }
    let records = cluster.nodes()[&ONE].disk().durable();
    assert!(records.iter().all(|stored| stored.token > Token(200)), "the log is compacted");
}

/// `Groups` sorts each group's records, so Raft cannot see their order.
#[test]
fn groups_keep_entries_of_reordered_log() {
    let [idle, busy] = [1, 2].map(GroupId);
    let config =
        groups::Config::new(ONE, [ONE]).groups([(idle, alone()), (busy, alone())]).log_bytes(1);
    let mut disk = Disk::default();
    let mut last = Index(0);

    for _ in 0..40 {
        let mut records = disk.durable().to_vec();
        records.reverse();
        let mut driver = Driver::<Groups<Raft>>::recover(ONE, &config, records, 1).unwrap();
        assert_eq!(driver.process().get(idle).unwrap().log().last().index, last);

        // Both groups append an entry when they are elected. One then frees its records.
        for now in (0..6).map(|second| Time::from_millis(1_000 * second)) {
            driver.wake(now);
            let index = driver.process().get(busy).unwrap().applied();
            let request =
                Request::Snapshot { id: RequestId(0), index, commands: vec![1], is_last: true };
            driver.request(groups::Request::Ask { group: busy, request }, now).unwrap();
            while let Some(effect) = driver.next_effect().unwrap() {
                let (token, record, keep_from) = match effect {
                    Effect::Persist { token, record } => (token, record, None),
                    Effect::Checkpoint { token, record, keep_from } => {
                        (token, record, Some(keep_from))
                    }
                    _ => continue,
                };
                disk.append(token, record, keep_from).unwrap();
                disk.sync_next();
                driver.durable(token, now).unwrap();
            }
        }
        last = last.next();
    }
}

/// Three nodes, of which node 1 leads.
fn elected() -> Cluster<Node> {
    let ids = [1, 2, 3].map(NodeId);
    let mut cluster = Cluster::new(ids, |id| Config::new(id, ids).unwrap()).start().unwrap();
    cluster.wake(ONE).unwrap();
    cluster.settle().unwrap();
    cluster
}

fn write(cluster: &mut Cluster<Node>) {
    cluster.request(ONE, Action::Raft(propose(7))).unwrap();
    cluster.settle().unwrap();
}

#[test]
fn leader_warns_of_lost_acknowledged_entries() {
    for is_idle in [true, false] {
        let mut cluster = elected();
        let earlier = cluster.nodes()[&THREE].disk().durable().to_vec();
        write(&mut cluster);
        cluster.crash(THREE, 0).unwrap();
        cluster.replace_disk(THREE, earlier.into_iter().map(|stored| stored.record)).unwrap();
        cluster.restart(THREE).unwrap();
        if !is_idle {
            write(&mut cluster);
        }

        for (wait_ms, warnings) in [(100, 1), (20_000, 1), (20_000, 2)] {
            cluster.run(Duration::from_millis(wait_ms)).unwrap();
            let expected = vec!["follower-lost-entries"; warnings];
            assert_eq!(cluster.running(ONE).unwrap().warnings, expected);
        }
    }
}

#[test]
fn stale_rejection_causes_no_warning() {
    let mut cluster = elected();
    let mut rejections: Vec<Message<u64>> = Vec::new();
    for _ in 0..3 {
        // Node 3 misses an entry, rejects a heartbeat, and then catches up.
        cluster.partition(&[THREE]);
        write(&mut cluster);
        cluster.heal();
        cluster.wake(ONE).unwrap();
        let heartbeat = cluster.take(ONE, THREE).pop().unwrap();
        rejections.extend(cluster.inject(THREE, ONE, heartbeat).unwrap());
        cluster.run(Duration::from_millis(100)).unwrap();

        // For seconds, the leader receives nothing else from it.
        cluster.partition(&[THREE]);
        for message in rejections.iter().rev().cycle().take(20).cloned() {
            cluster.step(ONE, Input::Message { from: THREE, message }).unwrap();
            cluster.run(Duration::from_millis(200)).unwrap();
        }
    }
    assert_eq!(rejections.len(), 3);
    assert_eq!(cluster.running(ONE).unwrap().warnings, [""; 0]);
}
