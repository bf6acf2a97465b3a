//! A regression test for a bug of another implementation, with its source.

use transport::NodeId;

use super::harness::{TestCluster, context, empty};

// scylladb#3560 and riak_kv#311: a tombstone that is dropped too early lets the value return from a
// replica that was down. Here no tombstone is ever dropped.
#[test]
fn long_outage_does_not_resurrect_value() {
    let mut cluster = TestCluster::new(3, 1);
    let seen = cluster.put(0, "fruit", "apple", &empty());
    cluster.run_until(TestCluster::converged);

    cluster.crash(NodeId(2));
    cluster.delete(0, "fruit", seen.context());
    for number in 0..2_000 {
        let other = cluster.put(0, "other", &format!("{number}"), &context(&[number, 0, 0]));
        assert_eq!(other.siblings().len(), 1);
    }

    for id in [0, 1] {
        cluster.crash(NodeId(id));
        cluster.restart(NodeId(id));
    }

    cluster.restart(NodeId(2));
    cluster.run_until(TestCluster::converged);
    for id in 0..3 {
        assert!(cluster.values_at(id, "fruit").is_empty());
    }
}
