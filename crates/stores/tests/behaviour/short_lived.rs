//! Short-lived keys with the default purge interval: their tombstones never fill a store.

use std::time::Duration;

use stores::crdt::Counter;
use stores::eventual::typed::{self, CrdtStore};
use stores::eventual::{self, EventualStore};
use stores::{QuorumSystem, strong};
use transport::cluster::Cluster;
use transport::{NodeId, Process, RequestId};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const ID: RequestId = RequestId(1);
const KEYS_MAX: usize = 100;
/// The keys that are never deleted, and all keys. The burst takes a tenth of an interval.
const KEPT: usize = 90;
const KEYS: usize = 1_000;
const PAUSE: Duration = Duration::from_millis(1);
const INTERVAL: Duration = Duration::from_secs(10);

fn strong_cluster() -> Cluster<strong::Store> {
    let quorums = QuorumSystem::majority(NODES).unwrap();
    let config = |id| strong::Config::new(id, quorums.clone()).unwrap().keys_max(KEYS_MAX).unwrap();
    Cluster::new(NODES, config).start().unwrap()
}

fn eventual_config(id: NodeId) -> eventual::Config {
    eventual::Config::new(id, NODES).unwrap().keys_max(KEYS_MAX).unwrap()
}

fn write(cluster: &mut Cluster<strong::Store>, node: NodeId, number: usize, value: Option<&str>) {
    let (key, value) = (number.to_string().into(), value.map(Into::into));
    cluster.request(node, strong::Request::Write { id: ID, key, value }).unwrap();
    cluster.settle().unwrap();
    let events = cluster.take_events(node);
    assert!(matches!(events[..], [strong::Event::Written { .. }]), "key {number}: {events:?}");
}

#[test]
fn strong_store_accepts_burst_and_falls_idle() {
    for node in NODES {
        let mut cluster = strong_cluster();
        for number in 0..KEYS {
            write(&mut cluster, node, number, Some("a"));
            if number >= KEPT {
                write(&mut cluster, node, number, None);
            }
            cluster.run(PAUSE).unwrap();
        }

        cluster.run(2 * INTERVAL).unwrap();
        for node in NODES {
            let store = cluster.running(node).unwrap();
            assert_eq!((store.versions().len(), store.deadline()), (KEPT, None));
        }
    }
}

#[test]
fn single_tombstone_lasts_one_interval() {
    let mut cluster = strong_cluster();
    cluster.run(3 * INTERVAL / 2).unwrap();
    write(&mut cluster, NODES[1], 0, None);

    for (time, tombstones) in [(INTERVAL - PAUSE, 1), (2 * PAUSE, 0)] {
        cluster.run(time).unwrap();
        let held = NODES.map(|node| cluster.running(node).unwrap().versions().len());
        assert_eq!(held, [tombstones; 3]);
    }
}

/// A pending operation keeps a member from reporting its key, so each purge drops nothing.
#[test]
fn failed_purge_does_not_hasten_the_next() {
    let mut cluster = strong_cluster();
    (0..KEYS_MAX).for_each(|number| write(&mut cluster, NODES[0], number, Some("a")));
    cluster.request(NODES[1], strong::Request::Read { id: ID, key: "0".into() }).unwrap();
    cluster.wire.clear();
    write(&mut cluster, NODES[0], 0, None);

    cluster.run(PAUSE).unwrap();
    let leader = cluster.running(NODES[0]).unwrap();
    assert_eq!((leader.purges().entered, leader.versions().len()), (1, KEYS_MAX));
}

#[test]
fn eventual_store_accepts_burst() {
    for node in NODES {
        let mut cluster = Cluster::<EventualStore>::new(NODES, eventual_config).start().unwrap();
        for number in 0..KEYS {
            let key = || number.to_string().into();
            let (value, context) = ("a".into(), Default::default());
            cluster
                .request(node, eventual::Request::Put { id: ID, key: key(), value, context })
                .unwrap();
            let events = cluster.take_events(node);
            let Some(eventual::Event::Done { reply, .. }) = events.last() else {
                panic!("key {number}: {events:?}");
            };

            if number >= KEPT {
                let context = reply.context();
                cluster
                    .request(node, eventual::Request::Delete { id: ID, key: key(), context })
                    .unwrap();
            }
            cluster.run(PAUSE).unwrap();
        }

        cluster.run(2 * INTERVAL).unwrap();
        assert_eq!(NODES.map(|node| cluster.running(node).unwrap().keys_len()), [KEPT; 3]);
    }
}

#[test]
fn crdt_store_accepts_burst() {
    for node in NODES {
        let config = |id| eventual_config(id).into();
        let mut cluster = Cluster::<CrdtStore<Counter>>::new(NODES, config).start().unwrap();
        for number in 0..KEYS {
            cluster.request(node, typed::Request::update(ID, number.to_string(), 1)).unwrap();
            if number >= KEPT {
                cluster.request(node, typed::Request::delete(ID, number.to_string())).unwrap();
            }
            cluster.run(PAUSE).unwrap();
            let events = cluster.take_events(node);
            let is_done = |event| matches!(event, &typed::Event::Done { .. });
            assert!(events.iter().all(is_done), "key {number}: {events:?}");
        }

        cluster.run(2 * INTERVAL).unwrap();
        assert_eq!(NODES.map(|node| cluster.running(node).unwrap().store().keys_len()), [KEPT; 3]);
    }
}
