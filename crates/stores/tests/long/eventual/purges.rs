//! Tombstone garbage collection with many short-lived keys.

use std::time::Duration;

use super::world::{World, empty};

fn len(world: &World) -> usize {
    (world.nodes().keys()).map(|id| world.store(id.0).keys_len()).sum()
}

#[test]
fn keys_that_live_shortly_take_no_places() {
    let mut world = World::with(3, 1, |config| {
        let config = config.keys_max(100).unwrap().checkpoint_changes(64).unwrap();
        config.purge_interval(Duration::from_millis(10)).unwrap()
    });
    for number in 0..3_000 {
        let (node, key) = (number % 3, format!("session{number}"));
        let written = world.put(node, &key, "x", &empty());
        world.delete(node, &key, written.context());
        if number % 50 == 0 {
            world.run_for(Duration::from_millis(40));
        }
        assert!(len(&world) < 900 && world.disk_len(node) < 2_000);
    }
    world.run_until(|world| len(world) == 0);
}
