//! With the default settings and values of very different sizes, a log stays within a small multiple
//! of the state, and the bytes written within a small multiple of the changes.

use std::collections::BTreeMap;

use quorum::QuorumSystem;
use serde::Serialize;
use stores::eventual::{self, CausalContext, EventualStore};
use stores::{partial, strong};
use transport::cluster::{Cluster, Monitor};
use transport::codec::{Bincode, Codec};
use transport::{Bytes, NodeId, Recover, RequestId, Stored, Token};

const NODE: NodeId = NodeId(0);
/// A key and its metadata.
const ITEM_BYTES: usize = 40;

/// The encoded size of every record written.
#[derive(Default)]
struct Sizes(BTreeMap<Token, usize>);

impl<P: Recover<Record: Serialize>> Monitor<P> for Sizes {
    fn synced(&mut self, _: NodeId, stored: &Stored<P::Record>) {
        let mut encoded = Vec::new();
        Bincode.encode(&stored.record, &mut encoded, usize::MAX).unwrap();
        self.0.insert(stored.token, encoded.len());
    }
}

/// Sequences of writes, as pairs of a key and a value size.
fn workloads() -> [(&'static str, Vec<(usize, usize)>); 3] {
    let fill = |keys, bytes| (0..keys).map(move |key| (key, bytes));
    [
        ("one busy large value", fill(3_000, 10).chain([(0, 50_000); 200]).collect()),
        ("tiny writes beside large values", fill(10, 200_000).chain([(0, 1); 4_000]).collect()),
        ("a shrinking state", fill(40, 200_000).chain(fill(40, 1)).chain([(0, 1); 50]).collect()),
    ]
}

fn check<P: Recover<Config: Clone, Record: Clone + Serialize>>(
    config: &P::Config,
    checkpoint_bytes_min: usize,
    write: impl Fn(&P, Bytes, Bytes) -> P::Request,
) {
    for (name, writes) in workloads() {
        let cluster = Cluster::<P>::new([NODE], |_| config.clone());
        let mut cluster = cluster.with_monitor(Sizes::default()).start().unwrap();
        let mut state = BTreeMap::new();

        for part in writes.chunks(writes.len() / 40) {
            for &(key, bytes) in part {
                let store = cluster.running(NODE).unwrap();
                let request = write(store, key.to_string().into(), vec![7; bytes].into());
                cluster.request(NODE, request).unwrap();
                cluster.wire.clear();
                state.insert(key, ITEM_BYTES + bytes);
            }

            let records = cluster.nodes()[&NODE].disk().durable().iter();
            let log: usize = records.map(|stored| cluster.monitor.0[&stored.token]).sum();
            let state: usize = state.values().sum();
            assert!(log <= 3 * state.max(checkpoint_bytes_min), "{name}: {log} bytes for {state}");

            // A restart must neither forget the size of the log, nor rewrite it.
            cluster.crash(NODE, 0).unwrap();
            cluster.restart(NODE).unwrap();
        }

        let changes: usize = writes.iter().map(|(_, bytes)| ITEM_BYTES + bytes).sum();
        let written: usize = cluster.monitor.0.values().sum();
        assert!((changes / 2..3 * changes).contains(&written), "{name}: {written} for {changes}");
    }
}

fn register_write(key: Bytes, value: Bytes) -> strong::Request {
    strong::Request::Write { id: RequestId(1), key, value: Some(value) }
}

#[test]
fn eventual_log_follows_state() {
    // The clocks of small values then make up most of their size.
    let config = eventual::Config::new(NODE, (0..30).map(NodeId)).unwrap();
    check(&config, 64 << 10, |store: &EventualStore, key, value| {
        let context =
            store.versions(&key).map(|it| CausalContext::new(key.clone(), it.context().clone()));
        let context = context.unwrap_or_default();
        eventual::Request::Put { id: RequestId(1), key, value, context }
    });
}

#[test]
fn strong_log_follows_state() {
    let config = strong::Config::new(NODE, QuorumSystem::majority([NODE]).unwrap()).unwrap();
    check::<strong::Store>(&config, 1 << 20, |_, key, value| register_write(key, value));
}

#[test]
fn partial_log_follows_state() {
    let config = partial::Config::new(NODE, [NODE], 1, 1).unwrap();
    check::<partial::Store>(&config, 1 << 20, |_, key, value| register_write(key, value));
}
