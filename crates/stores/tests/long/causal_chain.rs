//! Token size in a long causal chain: one session writes many keys at alternating nodes, so each
//! write depends on all earlier ones.

use stores::crdt::LwwRegister;
use stores::eventual;
use stores::eventual::typed::{CrdtStore, Event, Request, Session};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

/// The largest number of keys in any token. The clock does not advance, so no timer fires.
fn largest_token(keys: usize) -> usize {
    let nodes = [0, 1, 2].map(NodeId);
    let config = |id| eventual::Config::new(id, nodes).unwrap().keys_max(keys).unwrap().into();
    let mut cluster = Cluster::<CrdtStore<LwwRegister<u8>>>::new(nodes, config).start().unwrap();

    let mut session = Session::new();
    let mut largest = 0;
    for key in 0..keys {
        let node = nodes[key % nodes.len()];
        let write = Request::update(RequestId(1), key.to_string(), 1).in_session(session);
        cluster.request(node, write).unwrap();
        cluster.settle().unwrap();

        let Some(Event::Done { session: Some(next), .. }) = cluster.take_events(node).pop() else {
            panic!("write {key} is rejected");
        };
        largest = largest.max(next.keys().len());
        session = next;
    }
    assert_eq!(cluster.process(nodes[0]).unwrap().store().keys_len(), keys);
    largest
}

#[test]
fn tokens_stay_small_over_40_000_keys() {
    assert_eq!(largest_token(40_000), 16);
}

#[test]
#[ignore = "three replicas of a million keys need several gigabytes"]
fn tokens_stay_small_over_million_keys() {
    assert_eq!(largest_token(1_000_000), 16);
}
