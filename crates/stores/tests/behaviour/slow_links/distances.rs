//! Purges of the eventual store, whose end reaches the members at different times.

use std::collections::BTreeMap;

use stores::eventual::{EventualStore, KeyVersions, Record, Versions};
use transport::cluster::Cluster;
use transport::{Input, NodeId};

use super::harness::{MILLISECOND, eventual_config, ids, key, value};

const TICK_MS: u32 = 10;
const TICKS: u64 = 1_000;

/// Starts every node with one tombstone, and returns the last tick in which any node holds it.
fn last_tombstone(
    nodes: u32,
    exchange_ms: u32,
    purge_ms: u32,
    latency_ticks: impl Fn(NodeId, NodeId) -> u64,
) -> u64 {
    let mut versions = Versions::new(nodes as usize).unwrap();
    versions.put(1, &Default::default(), value(1)).unwrap();
    versions.delete(&versions.context().clone()).unwrap();
    let record = Record::Changed(vec![KeyVersions { key: key(0), versions }]);

    let mut cluster = Cluster::<EventualStore>::new(ids(nodes), |id| {
        let config = eventual_config(id, nodes).exchange_interval(exchange_ms * MILLISECOND);
        config.unwrap().purge_interval(purge_ms * MILLISECOND).unwrap()
    });
    ids(nodes).for_each(|id| cluster.replace_disk(id, vec![record.clone()]).unwrap());
    let mut cluster = cluster.start().unwrap();

    let mut arrivals = BTreeMap::<u64, Vec<_>>::new();
    let mut last = 0;
    for tick in 0..TICKS {
        cluster.advance(TICK_MS * MILLISECOND);
        ids(nodes).for_each(|id| cluster.step(id, Input::Wake).unwrap());
        for envelope in cluster.wire.drain(..) {
            let arrival = tick + latency_ticks(envelope.source, envelope.target);
            arrivals.entry(arrival).or_default().push(envelope);
        }
        for envelope in arrivals.remove(&tick).unwrap_or_default() {
            cluster.wire.push_front(envelope);
            cluster.deliver(0).unwrap();
        }

        if ids(nodes).any(|id| cluster.process(id).unwrap().keys_len() > 0) {
            last = tick;
        }
    }
    last
}

/// The leader's links to half of the members are congested. All other links are fast.
#[test]
fn distant_members_return_no_tombstones() {
    for nodes in [3, 9] {
        for (exchange_ms, purge_ms) in [(20, 10), (100, 1_000), (1_000, 10), (1_000, 1_000)] {
            for delay in [5, 150] {
                let last = last_tombstone(nodes, exchange_ms, purge_ms, |source, target| {
                    if source == NodeId(0) && target.0 > nodes / 2 { delay } else { 0 }
                });

                // The request and the end of the first purge each cross a slow link once.
                let end = u64::from(purge_ms / TICK_MS) + 2 * (delay + 1);
                assert!(last <= end, "{nodes} nodes, {exchange_ms} and {purge_ms} ms, {delay}");
            }
        }
    }
}
