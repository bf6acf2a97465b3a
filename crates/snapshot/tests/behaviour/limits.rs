//! Tests of resource limits: every limit has a typed outcome, and every request one final event.

use snapshot::{AbortReason, SnapshotEvent, Snapshotting};
use transport::{NodeId, Process, RequestId};

use crate::world::{
    Config, Node, Route, World, in_order, mesh, ring, send, take, taken, verify_all,
};

type Message = <Node as Process>::Message;

fn aborts(world: &World<Node>) -> Vec<(RequestId, bool, AbortReason)> {
    let aborts = world.events.iter().filter_map(|(_, event)| match event {
        SnapshotEvent::Aborted { id, snapshot, reason } => {
            Some((*id, snapshot.is_some(), reason.clone()))
        }
        _ => None,
    });
    aborts.collect()
}

fn with(configs: Vec<Config>, change: impl Fn(&mut Config)) -> Vec<Config> {
    let mut configs = configs;
    configs.iter_mut().for_each(change);
    configs
}

/// Its share of the places is one of two, so the others wait, and share the next snapshot.
#[test]
fn requests_beyond_the_share_of_a_node_share_its_next_snapshot() {
    let configs = with(mesh(2), |config| config.recordings_max = 2);
    let mut world = World::<Node>::new(&configs, in_order(1, 20));
    for id in 1..=5 {
        world.ask_at(1, 0, take(id));
    }
    world.run(1_000);
    assert_eq!(aborts(&world), []);
    let numbers: Vec<u64> = taken(&world).iter().map(|it| it.id.number).collect();
    assert_eq!(numbers, [1, 2, 2, 2, 2]);
    verify_all(&world);
    let sent: u64 = world.nodes().map(|node| node.counts().markers_sent).sum();
    assert_eq!(sent, 4, "two snapshots of two nodes");
}

#[test]
fn more_requests_than_may_wait_are_refused_without_a_marker() {
    let configs = with(mesh(2), |config| config.recordings_max = 1);
    let mut world = World::<Node>::new(&configs, in_order(1, 20));
    for id in 0..66 {
        world.ask_at(1, 0, take(id));
    }
    world.run(1_000);
    let node = NodeId(0);
    let refused = (RequestId(65), false, AbortReason::RecordingsMax { node });
    assert_eq!(aborts(&world), [refused]);
    assert_eq!(taken(&world).len(), 65);
}

/// The participant gives up the second recording, and the initiator begins another one later.
#[test]
fn a_snapshot_that_a_participant_cannot_record_begins_again() {
    let mut configs = with(mesh(3), |config| config.timeout_ns = 100_000);
    configs[2].recordings_max = 1;
    // Slow towards n2's peers, so that its first recording is open when the second marker comes.
    let route: Route<Message> =
        Box::new(|(from, _), now, _| vec![now + if from == NodeId(1) { 100 } else { 10 }]);
    let mut world = World::<Node>::new(&configs, route);
    world.ask_at(1, 0, take(1));
    world.ask_at(2, 0, take(2));
    world.run(200_000);
    assert_eq!(aborts(&world), []);
    assert_eq!(taken(&world).len(), 2);
    verify_all(&world);
    let begun = world.nodes().map(|node| node.counts().snapshots_begun);
    assert!(begun.sum::<u64>() > 2);
    assert!(world.nodes().all(|node| node.recordings_len() == 0));
    assert!(world.nodes().all(|node| node.snapshots_pending() == 0));
}

/// Spezialetti and Kearns 1986: concurrent initiators share a cut. With a recording for each, a
/// node would need 27 places.
#[test]
fn nine_nodes_that_take_three_snapshots_each_at_once_share_them() {
    for seed in 0..50 {
        let mut world = World::<Node>::new(&mesh(9), in_order(seed, 90));
        for id in 0..27 {
            world.ask_at(5, (id % 9) as usize, take(id));
        }
        for id in 100..200 {
            let (from, to) = (id % 9, (id % 9 + 1 + id % 7) % 9);
            if from != to {
                world.ask_at(id % 50, from as usize, send(id, to as u32, 1));
            }
        }
        world.run(1_000_000);
        assert_eq!(aborts(&world), []);
        assert_eq!(taken(&world).len(), 27, "seed {seed}");
        verify_all(&world);
        let sent: u64 = world.nodes().map(|node| node.counts().markers_sent).sum();
        assert_eq!(sent, 9 * 72, "nine snapshots serve all, seed {seed}");
        assert!(world.nodes().all(|node| node.snapshots_pending() == 0));
    }
}

/// More initiators than places: those that find none begin again, or join.
#[test]
fn more_initiators_than_places_all_succeed() {
    for seed in 0..20 {
        let configs = with(mesh(7), |config| {
            (config.recordings_max, config.timeout_ns) = (2, 1_000_000);
        });
        let mut world = World::<Node>::new(&configs, in_order(seed, 50));
        for id in 0..14 {
            world.ask_at(5 + id, (id % 7) as usize, take(id));
        }
        world.run(10_000_000);
        assert_eq!(aborts(&world), [], "seed {seed}");
        assert_eq!(taken(&world).len(), 14, "seed {seed}");
        verify_all(&world);
    }
}

/// The initiator of a joined snapshot crashes: the clients that joined it hear of it in time.
#[test]
fn a_joined_snapshot_whose_initiator_crashes_ends_in_time() {
    let configs = with(mesh(2), |config| {
        (config.recordings_max, config.timeout_ns) = (2, 1_000);
    });
    let mut world = World::<Node>::new(&configs, Box::new(|_, now, _| vec![now + 10]));
    world.ask_at(5, 0, take(1));
    world.ask_at(5, 1, take(2));
    world.ask_at(6, 1, take(3));
    world.crash_at(16, 0, 5_000);
    world.run(20_000);
    let missing = vec![NodeId(0)];
    let timeout = AbortReason::Timeout { missing };
    assert_eq!(aborts(&world), [(RequestId(3), true, timeout)]);
    assert!(world.nodes().all(|node| node.snapshots_pending() == 0));
}

#[test]
fn a_channel_with_too_many_messages_aborts_the_snapshot_and_frees_what_it_held() {
    let configs = with(mesh(2), |config| config.channel_messages_max = 3);
    for (transfers, is_aborted) in [(3, false), (4, true)] {
        let mut world = World::<Node>::new(&configs, Box::new(|_, now, _| vec![now + 10]));
        for id in 0..transfers {
            world.ask_at(5, 1, send(id, 0, 1));
        }
        world.ask_at(6, 0, take(9));
        world.run(1_000);
        let (from, to) = (NodeId(1), NodeId(0));
        let full = (RequestId(9), true, AbortReason::ChannelFull { from, to });
        let expected = if is_aborted { vec![full] } else { vec![] };
        assert_eq!(aborts(&world), expected);
        assert!(world.nodes().all(|node| node.messages_recorded() == 0));
    }
}

#[test]
fn a_name_that_is_still_held_is_refused() {
    let mut world = World::<Node>::new(&mesh(2), in_order(1, 20));
    world.ask_at(1, 0, take(1));
    world.ask_at(1, 0, take(1));
    world.run(1_000);
    let refused = (RequestId(1), false, AbortReason::RepeatedId);
    assert_eq!(aborts(&world), [refused]);
    assert_eq!(taken(&world).len(), 1);
}

#[test]
fn a_node_that_no_marker_reaches_is_named_when_time_is_over() {
    // n2 has no channel to it.
    let mut configs = with(ring(3), |config| config.timeout_ns = 500);
    configs[1].receivers.clear();
    configs[2].senders.clear();
    let mut world = World::<Node>::new(&configs, in_order(1, 20));
    world.ask_at(1, 0, take(1));
    world.run(10_000);
    let missing = vec![NodeId(0), NodeId(2)];
    let timeout = (RequestId(1), true, AbortReason::Timeout { missing });
    assert_eq!(aborts(&world), [timeout]);
    assert!(world.nodes().all(|node| node.recordings_len() == 0));
    assert!(world.nodes().all(|node| node.snapshots_pending() == 0));
}

#[test]
fn a_lost_marker_aborts_and_never_completes() {
    // Two links lose, one after the other, all messages sent from time 1 to time 40.
    for lost in [(0, 1), (1, 0), (1, 2), (2, 0)] {
        let configs = with(mesh(3), |config| config.timeout_ns = 500);
        let lost = (NodeId(lost.0), NodeId(lost.1));
        let route: Route<Message> = Box::new(move |link, now, _| {
            let is_lost = link == lost && now > 0 && now < 40;
            if is_lost { vec![] } else { vec![now + 10] }
        });
        let mut world = World::<Node>::new(&configs, route);
        world.ask_at(1, 0, take(1));
        world.run(10_000);
        assert_eq!(taken(&world).len(), 0);
        assert!(matches!(aborts(&world)[..], [(RequestId(1), true, _)]), "{:?}", aborts(&world));
        assert!(world.nodes().all(|node| node.recordings_len() == 0));
    }
}

#[test]
fn impossible_configurations_are_refused() {
    let [first, ..] = &mesh(2)[..] else { unreachable!() };
    let refused = |config: Config| {
        let traced = snapshot::Traced::new(snapshot::bank::Bank::new(1), &config.process);
        let process = snapshot::Journaled::new(traced.expect("a member"));
        Snapshotting::<_, snapshot::Paged<snapshot::Clocked<snapshot::Cloned>>>::new(
            process, &config,
        )
        .is_err()
    };
    assert!(!refused(first.clone()));
    assert!(refused(Config { recordings_max: 0, ..first.clone() }));
    assert!(refused(Config { timeout_ns: 0, ..first.clone() }));
    assert!(refused(Config { senders: vec![NodeId(9)], ..first.clone() }));
    assert!(refused(Config { node: NodeId(9), ..first.clone() }));
}
