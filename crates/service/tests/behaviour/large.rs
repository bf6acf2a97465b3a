//! A state in memory that is large enough to be verified and hashed on another thread.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize};
use service::{Context, Node, Service, Verdict};

use crate::nodes::{Cluster, wait};

/// Blocks the decoding of [`Blobs<GATED>`] while a test holds it.
static GATE: Mutex<()> = Mutex::new(());

const PLAIN: u8 = 0;
const GATED: u8 = 1;
const UNDECODABLE: u8 = 2;

/// Each node, and each decoded copy, has its own order of the keys.
#[derive(Default, Serialize)]
struct Blobs<const KIND: u8>(HashMap<u64, String>);

impl<'de, const KIND: u8> Deserialize<'de> for Blobs<KIND> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut blobs = HashMap::deserialize(deserializer)?;
        match KIND {
            GATED => drop(GATE.lock()),
            UNDECODABLE => drop(blobs.remove(&0)),
            _ => {}
        }
        Ok(Self(blobs))
    }
}

impl<const KIND: u8> Service for Blobs<KIND> {
    type Command = u64;
    type Reply = usize;

    fn apply(&mut self, key: u64, _: Context) -> usize {
        self.0.insert(key, "x".repeat(if key == 0 { 1_200_000 } else { 10 }));
        self.0.len()
    }
}

fn fill<const KIND: u8>(node: &Node<Blobs<KIND>>) {
    (0..30).for_each(|key| _ = node.write_blocking(key).unwrap());
}

#[test]
fn node_serves_during_snapshot_verification() {
    let cluster = Cluster::new(1);
    let start = || Node::<Blobs<GATED>>::start(cluster.config(0)).unwrap();
    let (gate, node) = (GATE.lock(), start());
    fill(&node);
    assert_eq!(node.status().snapshots_taken, 0);

    // No request wakes the node from here on.
    drop(gate);
    wait("a snapshot", || node.status().snapshots_taken > 0);
    node.shutdown_blocking().unwrap();
    let node = start();
    assert_eq!((node.write_blocking(0), node.status().snapshots_loaded), (Ok(30), 1));
    assert!(!cluster.data.path().join("0/spool").exists());
}

#[test]
fn lossy_large_snapshot_never_replaces_log() {
    let cluster = Cluster::new(1);
    let node = Node::<Blobs<UNDECODABLE>>::start(cluster.config(0)).unwrap();
    fill(&node);
    let is_reported = |warning: &service::Warning| {
        warning.kind == "snapshot-undecodable" && warning.message.contains("no snapshot")
    };
    wait("a warning", || node.status().warnings.iter().any(is_reported));
    assert_eq!(node.status().snapshots_taken, 0);
    assert!(node.backup_blocking(Vec::new()).unwrap_err().to_string().contains("unknown item"));
}

#[test]
fn spool_failure_falls_back_to_memory() {
    let cluster = Cluster::new(1);
    let node = Node::<Blobs<PLAIN>>::start(cluster.config(0)).unwrap();
    std::fs::create_dir(cluster.data.path().join("0/spool")).unwrap();
    fill(&node);
    wait("a snapshot", || node.status().snapshots_taken > 0);
}

#[test]
fn replicas_agree_despite_hash_map_order() {
    let cluster = Cluster::new(3);
    let config = |id| cluster.config(id).comparison_interval(Duration::from_millis(50));
    // Fill the state before comparisons begin, so that the pause after an earlier one cannot delay
    // the test.
    let nodes = [0, 1, 2].map(|id| Node::<Blobs<PLAIN>>::start(cluster.config(id)).unwrap());
    fill(&nodes[0]);
    let filled = nodes[0].status().applied;
    drop(nodes);

    let nodes = [0, 1, 2].map(|id| Node::<Blobs<PLAIN>>::start(config(id)).unwrap());
    wait("verdicts", || {
        let statuses = nodes.each_ref().map(Node::status);
        assert!(statuses.iter().all(|it| !it.verdict.is_difference()), "{statuses:?}");
        statuses.iter().filter(|it| it.verdict == Verdict::Agrees && it.compared > filled).count()
            > 1
    });
}
