//! A regression test for a bug of another implementation, with its source.

use transport::NodeId;

use super::world::{World, context, empty};

// scylladb#3560 and riak_kv#311: a tombstone that is dropped too early lets the value return from a
// replica that was away. Here no tombstone is ever dropped.
#[test]
fn a_replica_that_was_away_for_long_does_not_bring_a_deleted_value_back() {
    let mut world = World::new(3, 1);
    let seen = world.put(0, "fruit", "apple", &empty());
    world.run_until(World::converged);
    world.crash(NodeId(2));
    world.delete(0, "fruit", seen.context());
    for number in 0..2_000 {
        let other = world.put(0, "other", &format!("{number}"), &context(&[number, 0, 0]));
        assert_eq!(other.siblings().len(), 1);
    }
    for id in [0, 1] {
        world.crash(NodeId(id));
        world.restart(NodeId(id));
    }
    world.restart(NodeId(2));
    world.run_until(World::converged);
    for id in 0..3 {
        assert!(world.shown(id, "fruit").is_empty());
    }
}
