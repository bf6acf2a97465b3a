//! Clients that merge the tokens of concurrent requests, in a healthy cluster.

use std::ops::Range;
use std::time::Duration;

use stores::crdt::{Counter, Merge};
use stores::eventual;
use stores::eventual::typed::{Config, CrdtStore, Event, Request, Session};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

type Stores = Cluster<CrdtStore<Counter>>;

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

fn start(waiting_max: usize) -> Stores {
    let store = |id| eventual::Config::new(id, NODES)?.keys_max(1_000_000);
    let config = |id| Config::from(store(id).unwrap()).waiting_max(waiting_max);
    let mut cluster = Stores::new(NODES, config).start().unwrap();
    cluster.settle().unwrap();
    cluster
}

fn write(key: u64, session: &Session) -> Request<i64> {
    Request::update(RequestId(key), key.to_string(), 1).in_session(session.clone())
}

/// The tokens of the requests that have succeeded.
fn responses(cluster: &mut Stores) -> Vec<Session> {
    let events = NODES.into_iter().flat_map(|node| cluster.take_events(node));
    let tokens = events.filter_map(|event| match event {
        Event::Done { session, .. } => session,
        _ => None,
    });
    tokens.collect()
}

/// Writes the keys concurrently at all nodes, and merges the responses.
fn fan_out(cluster: &mut Stores, sent: &Session, keys: Range<u64>) -> Session {
    for key in keys.clone() {
        cluster.request(NODES[key as usize % NODES.len()], write(key, sent)).unwrap();
    }
    cluster.settle().unwrap();

    let tokens = responses(cluster);
    assert_eq!(tokens.len(), keys.count(), "every write succeeds");
    let mut merged = Session::new();
    tokens.iter().for_each(|token| _ = merged.merge(token));
    merged
}

#[test]
fn token_with_50_000_stable_keys_shrinks() {
    for (waiting_max, attempts) in [(1, 1), (0, 3)] {
        let mut cluster = start(waiting_max);
        let mut merged = Session::new();
        for first in (0..50_000).step_by(250) {
            merged.merge(&fan_out(&mut cluster, &Session::new(), first..first + 250));
        }
        assert_eq!(merged.keys().len(), 50_000);

        // The node forgets which writes are stable.
        cluster.crash(NODES[0], 0).unwrap();
        cluster.restart(NODES[0]).unwrap();
        let next = (0..attempts).find_map(|_| {
            cluster.request(NODES[0], write(50_000, &merged)).unwrap();
            cluster.run(Duration::from_millis(10)).unwrap();
            responses(&mut cluster).pop()
        });
        assert!(next.expect("an attempt succeeds").keys().len() <= 256);
    }
}

/// Follows the advice of [`Session`], with ten requests at a time.
fn write_concurrently(keys: u64) {
    let mut cluster = start(10);
    let mut session = Session::new();
    for first in (0..keys).step_by(10) {
        session = fan_out(&mut cluster, &session, first..first + 10);
        assert!(session.keys().len() <= 64, "{} at key {first}", session.keys().len());
    }
}

/// More keys than a node's cache of stable writes holds.
#[test]
fn merged_tokens_stay_small_over_140_000_keys() {
    write_concurrently(140_000);
}

#[test]
#[ignore = "three replicas of a million keys need several gigabytes"]
fn merged_tokens_stay_small_over_million_keys() {
    write_concurrently(1_000_000);
}
