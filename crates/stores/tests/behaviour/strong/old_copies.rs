//! A node returns with an old copy of its disk, detects that, and rejoins.

use std::collections::BTreeSet;
use std::time::Duration;

use stores::strong::{Config, Event, Message, Record, Request, Standing, Store};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

use super::harness::majority;

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const OLD: NodeId = NODES[2];
const SECOND: Duration = Duration::from_secs(1);

fn write(cluster: &mut Cluster<Store>, node: NodeId, key: &str, value: Option<&str>) {
    let request =
        Request::Write { id: RequestId(1), key: key.into(), value: value.map(Into::into) };
    cluster.request(node, request).unwrap();
    cluster.run(SECOND).unwrap();
}

fn log(cluster: &Cluster<Store>, node: NodeId) -> Vec<Record> {
    let mut stored = cluster.nodes()[&node].disk().durable().to_vec();
    stored.sort_by_key(|stored| stored.token);
    stored.into_iter().map(|stored| stored.record).collect()
}

fn incarnations(cluster: &Cluster<Store>) -> Vec<u64> {
    let number = |record| match record {
        Record::Incarnation { number } => Some(number),
        _ => None,
    };
    log(cluster, OLD).into_iter().filter_map(number).collect()
}

fn keys(cluster: &Cluster<Store>, node: NodeId) -> Vec<u8> {
    cluster.running(node).unwrap().versions().map(|(key, _)| key[0]).collect()
}

fn restart(cluster: &mut Cluster<Store>, node: NodeId) {
    cluster.crash(node, 0).unwrap();
    cluster.restart(node).unwrap();
}

/// The node has rejoined once, and then been rolled back to the keys "abc". Since that copy, "a" and
/// "c" were deleted and purged, and it wrote "d", which it is about to read. A page holds one key.
fn rolled_back(seed: u64, checkpoint_bytes_min: u64) -> Cluster<Store> {
    let config = |id| {
        let config = Config::new(id, majority(3)).unwrap().purge_interval(SECOND / 4).unwrap();
        let config = config.key_bytes_max(1).unwrap().value_bytes_max(1).unwrap();
        config.checkpoint_bytes_min(checkpoint_bytes_min).replaces_lost_disk(id == OLD)
    };
    let mut cluster = Cluster::new(NODES, config).with_seed(seed).start().unwrap();
    cluster.settle().unwrap();
    for key in ["a", "b", "c"] {
        write(&mut cluster, NODES[0], key, Some("1"));
    }

    let copy = log(&cluster, OLD);
    write(&mut cluster, NODES[0], "a", None);
    write(&mut cluster, NODES[0], "c", None);
    write(&mut cluster, OLD, "d", Some("1"));
    cluster.replace_disk(OLD, copy).unwrap();
    cluster.restart(OLD).unwrap();
    cluster.take_events(OLD);
    cluster.request(OLD, Request::Read { id: RequestId(1), key: "d".into() }).unwrap();
    cluster
}

#[test]
fn loss_is_reported_once_it_is_durable() {
    let mut cluster = rolled_back(1, 1 << 20);
    let is_reported = |cluster: &Cluster<Store>| {
        cluster.events(OLD).iter().any(|event| matches!(event, Event::DiskLost { .. }))
    };
    cluster.sync_at_once(false);
    cluster.settle().unwrap();
    assert_eq!(cluster.running(OLD).unwrap().standing(), Standing::DiskLost);
    cluster.request(OLD, Request::Read { id: RequestId(2), key: "d".into() }).unwrap();
    assert_eq!(cluster.events(OLD), [], "a rejection would report the loss too");

    cluster.sync(OLD).unwrap();
    assert!(is_reported(&cluster));
}

/// Restarts the node for its rejoin, and again after that has made `records` durable. Returns
/// whether it had more to write.
fn interrupt_rejoin(cluster: &mut Cluster<Store>, records: usize) -> bool {
    cluster.settle().unwrap();
    cluster.sync_at_once(false);
    restart(cluster, OLD);
    for _ in 0..records {
        cluster.sync_first(OLD, 1).unwrap();
        while !cluster.wire.is_empty() {
            cluster.deliver(0).unwrap();
            NODES[..2].iter().for_each(|&peer| cluster.sync(peer).unwrap());
        }
    }

    let is_interrupted = cluster.nodes()[&OLD].disk().unsynced() > 0;
    cluster.sync_at_once(true);
    restart(cluster, OLD);
    cluster.run(SECOND).unwrap();
    is_interrupted
}

#[test]
fn rejoin_resurrects_nothing_after_any_crash() {
    for checkpoint_bytes_min in [0, 1 << 20] {
        let interrupted = (0..100).take_while(|&records| {
            let mut cluster = rolled_back(1, checkpoint_bytes_min);
            let is_interrupted = interrupt_rejoin(&mut cluster, records);
            for _ in 0..2 {
                assert_eq!(cluster.running(OLD).unwrap().standing(), Standing::Member);
                assert_eq!(keys(&cluster, OLD), b"bd", "after {records} records");
                restart(&mut cluster, OLD);
            }
            is_interrupted
        });
        assert!((9..100).contains(&interrupted.count()));
    }
}

#[test]
fn incarnation_is_random_and_rises() {
    for records in 0..3 {
        let jumps = BTreeSet::from_iter((1..=10).map(|seed| {
            let mut cluster = rolled_back(seed, 1 << 20);
            let stored = *incarnations(&cluster).last().unwrap();
            interrupt_rejoin(&mut cluster, records);
            let numbers = incarnations(&cluster);
            assert!(numbers.is_sorted_by(|earlier, later| earlier < later), "{numbers:?}");
            numbers.last().unwrap() - stored
        }));
        assert_eq!(jumps.len(), 10, "after {records} records: {jumps:?}");
    }
}

#[test]
fn two_rejoining_nodes_keep_their_versions() {
    let mut cluster = rolled_back(1, 0);
    cluster.settle().unwrap();
    let mut other = log(&cluster, NODES[1]);
    other.push(Record::Standing(Standing::Rejoining));
    cluster.replace_disk(NODES[1], other).unwrap();

    for _ in 0..2 {
        NODES[1..].iter().for_each(|&node| restart(&mut cluster, node));
        cluster.run(10 * SECOND).unwrap();
        assert_eq!(cluster.running(OLD).unwrap().standing(), Standing::Rejoining);
        assert_eq!(keys(&cluster, NODES[1]), b"bd");
        assert_eq!(keys(&cluster, OLD), b"abc");
    }
}

/// Release 0.1.2 writes such a log in a second rejoin, and cannot open it.
#[test]
fn log_with_lower_rejoin_incarnation_opens() {
    let mut cluster = rolled_back(1, 1 << 20);
    let mut records = log(&cluster, OLD);
    records.push(Record::Standing(Standing::Rejoining));
    records.push(Record::Incarnation { number: 1 << 20 });
    records.push(Record::Standing(Standing::Member));
    cluster.replace_disk(OLD, records).unwrap();
    for _ in 0..2 {
        restart(&mut cluster, OLD);
        assert_eq!(keys(&cluster, OLD), b"abc");
    }
}

#[test]
fn only_a_lost_page_is_requested_again() {
    for is_lost in [false, true] {
        let mut cluster = rolled_back(1, 1 << 20);
        cluster.settle().unwrap();
        restart(&mut cluster, OLD);
        while !matches!(cluster.wire[0].message, Message::Versions { .. }) {
            cluster.deliver(0).unwrap();
        }
        if is_lost {
            cluster.wire.pop_front();
        }

        // The first pages stay in flight for many timeouts.
        (0..20).for_each(|_| cluster.wake(OLD).unwrap());
        let mut requests = 0;
        while let Some(next) = cluster.wire.front() {
            requests += usize::from(matches!(next.message, Message::Copy { .. }));
            cluster.deliver(0).unwrap();
        }
        assert_eq!(requests, 2 + usize::from(is_lost), "the second pages, and the lost one");
        assert_eq!(cluster.running(OLD).unwrap().standing(), Standing::Member);
    }
}
