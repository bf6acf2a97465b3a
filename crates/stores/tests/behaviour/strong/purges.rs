//! Tombstone garbage collection: it removes deleted keys, and resurrects nothing.

use std::time::Duration;

use stores::strong::{Config, Message};
use transport::NodeId;

use super::world::{Packet, World, majority, value};

fn world() -> World {
    let purging = |config: Config| config.purge_interval(Duration::from_millis(10)).unwrap();
    World::with(&majority(3), 1, purging)
}

fn keys(world: &World) -> usize {
    (0..3).map(|id| world.store(id).versions().len()).sum()
}

fn run_ms(world: &mut World, millis: u64) {
    for _ in 0..millis / 5 {
        world.settle();
        world.pass_ms(5);
    }
    world.settle();
}

#[test]
fn a_deleted_key_is_dropped_by_all_and_can_be_written_again() {
    let mut world = world();
    world.write(0, "x", "a");
    run_ms(&mut world, 20);
    world.delete(1, "x");
    run_ms(&mut world, 100);
    assert_eq!(keys(&world), 0);
    let read = world.read(2, "x");
    world.settle();
    assert_eq!(world.found(read).value, None);
    world.write(2, "x", "b");
    run_ms(&mut world, 100);
    let read = world.read(0, "x");
    world.settle();
    assert_eq!(world.found(read).value, value("b"));
    world.judge();
}

#[test]
fn no_key_is_dropped_while_a_member_is_away() {
    let mut world = world();
    world.write(0, "x", "a");
    run_ms(&mut world, 20);
    world.crash(2, 0);
    world.delete(0, "x");
    run_ms(&mut world, 1_000);
    assert_eq!(world.store(0).versions().len(), 1);
    world.restart(2);
    // The member that was away learns the delete from a read, and holds it then.
    run_ms(&mut world, 2_000);
    let read = world.read(2, "x");
    run_ms(&mut world, 2_000);
    assert_eq!(world.found(read).value, None);
    assert_eq!(keys(&world), 0);
}

#[test]
fn an_update_from_before_the_purge_brings_nothing_back() {
    let mut world = world();
    world.write(0, "x", "a");
    let to_2 = |packet: &transport::Envelope<Message>| packet.target == NodeId(2);
    world.deliver_where(|packet| !packet.is_update() || !to_2(packet));
    let late = world.hold_where(|packet| packet.is_update());
    assert_eq!(late.len(), 1);
    run_ms(&mut world, 20);
    world.delete(1, "x");
    run_ms(&mut world, 100);
    assert_eq!(keys(&world), 0);
    world.wire.extend(late);
    world.settle();
    assert_eq!(keys(&world), 0);
    world.judge();
}

/// The end of the purge does not reach one member. Its tombstone must not hide a later write.
#[test]
fn a_later_write_wins_over_a_delete_that_one_member_still_holds() {
    let mut world = world();
    for text in ["a", "b", "c"] {
        world.write(0, "x", text);
        run_ms(&mut world, 20);
    }
    world.delete(0, "x");
    for _ in 0..20 {
        world.deliver_where(|packet| !matches!(packet.message, Message::PurgeEnd { .. }));
        world.pass_ms(5);
        drop(world.hold_where(|packet| {
            matches!(packet.message, Message::PurgeEnd { .. }) && packet.target == NodeId(2)
        }));
    }
    assert_eq!(world.store(0).versions().len(), 0);
    assert_eq!(world.store(2).versions().len(), 1);
    let write = world.write(0, "x", "new");
    world.settle_among(&[0, 1]);
    assert!(world.is_written(write));
    world.wire.clear();
    let read = world.read(1, "x");
    world.settle_among(&[1, 2]);
    assert_eq!(world.found(read).value, value("new"));
    world.judge();
}
