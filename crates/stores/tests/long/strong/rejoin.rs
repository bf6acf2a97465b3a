//! Nodes lose their storage and rejoin, one at a time, under client load.

use std::time::Duration;

use stores::strong::{Event, Standing, Store};
use transport::{Recover, Seeded};

use super::world::{Draw, World, majority};
use transport::testing::times;

#[test]
fn clusters_that_lose_disks_are_linearizable_under_faults() {
    let (mut losses, mut done) = (0, 0);
    for seed in 0..times(1_500) {
        let mut random = Seeded::new(seed);
        let members = [3, 3, 5][random.below(3)];
        let mut world = World::with_old_disks(&majority(members), seed, |config| {
            let config = config.patience(Duration::from_millis(400)).unwrap();
            match seed % 2 {
                0 => config,
                _ => config.purge_interval(Duration::from_millis(10)).unwrap(),
            }
        });
        world.sync_at_once(false);
        for turn in 0..400 {
            let (id, key) = (random.below(members as usize) as u32, ["x", "y"][random.below(2)]);
            let packets = world.wire.len();
            match random.below(40) {
                0..=1 if world.is_up(id) => drop(world.write(id, key, &turn.to_string())),
                2 if world.is_up(id) => drop(world.delete(id, key)),
                3..=5 if world.is_up(id) => drop(world.read(id, key)),
                6 => world.crash(id, random.below(4)),
                7..=9 => world.restart(id),
                10 => world.pass_ms(1 + random.below(100) as u64),
                // One disk at a time: the next only when its node holds everything again.
                11 if losses_are_repaired(&world) => {
                    losses += 1;
                    world.lose_disk(id);
                }
                12..=20 => world.sync(id),
                21 if packets > 0 => drop(world.wire.remove(random.below(packets))),
                _ if packets > 0 => world.deliver(random.below(packets)),
                _ => {}
            }
        }
        world.sync_at_once(true);
        for _ in 0..10 {
            (0..members).for_each(|id| world.restart(id));
            world.settle();
            world.pass_ms(100);
        }
        for id in 0..members {
            let read = world.read(id, "x");
            world.settle();
            let _ = world.found(read);
        }
        let events = world.monitor.events.values();
        done += events.filter(|event| !matches!(event, Event::Refused { .. })).count();
        world.judge();
    }
    assert!(losses > 1_500 && done > 15_000, "{losses} lost disks, {done} requests done");
}

/// Whether every node is a member, durably.
fn losses_are_repaired(world: &World) -> bool {
    (world.nodes().values()).all(|node| {
        let records = node.disk().durable().to_vec();
        let is_member = match Store::recover(node.config(), records) {
            Ok(store) => store.standing() == Standing::Member,
            Err(_) => false,
        };
        is_member && !node.disk().durable().is_empty()
    })
}
