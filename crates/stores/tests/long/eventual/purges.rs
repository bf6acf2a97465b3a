//! Tombstone garbage collection with many short-lived keys.

use std::time::Duration;

use super::harness::{TestCluster, empty};

fn total_keys(cluster: &TestCluster) -> usize {
    (cluster.nodes().keys()).map(|id| cluster.store(id.0).keys_len()).sum()
}

#[test]
fn purges_free_capacity_of_deleted_keys() {
    let mut cluster = TestCluster::with(3, 1, |config| {
        let config = config.keys_max(100).unwrap().checkpoint_changes(64).unwrap();
        config.purge_interval(Duration::from_millis(10)).unwrap()
    });

    for number in 0..3_000 {
        let (node, key) = (number % 3, format!("session{number}"));
        let written = cluster.put(node, &key, "x", &empty());
        cluster.delete(node, &key, written.context());
        if number % 50 == 0 {
            cluster.run_for(Duration::from_millis(40));
        }
        assert!(total_keys(&cluster) < 900 && cluster.disk_len(node) < 2_000);
    }

    cluster.run_until(|cluster| total_keys(cluster) == 0);
}
