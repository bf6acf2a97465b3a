//! Tests of resource limits: every limit has a typed outcome, and every request one final event.

use std::collections::BTreeMap;

use snapshot::{AbortReason, SnapshotEvent, SnapshotMessage};
use transport::{NodeId, Process, RequestId};

use crate::sim::{Config, Node, Route, Sim, in_order, mesh, ring, send, take, taken, verify_all};

type Message = <Node as Process>::Message;

fn aborts(sim: &Sim<Node>) -> Vec<(RequestId, bool, AbortReason)> {
    let aborts = sim.events.iter().filter_map(|(_, event)| match event {
        SnapshotEvent::Aborted { id, snapshot, reason } => {
            Some((*id, snapshot.is_some(), reason.clone()))
        }
        _ => None,
    });
    aborts.collect()
}

fn configure(configs: Vec<Config>, change: impl Fn(&mut Config)) -> Vec<Config> {
    let mut configs = configs;
    configs.iter_mut().for_each(change);
    configs
}

/// The node's share of `recordings_max` is one snapshot, so the other requests wait and share the
/// next one.
#[test]
fn queued_requests_share_next_snapshot() {
    let configs = configure(mesh(2), |config| config.recordings_max = 2);
    let mut sim = Sim::<Node>::new(&configs, in_order(1, 20));
    for id in 1..=5 {
        sim.request_at(1, 0, take(id));
    }
    sim.run(1_000);

    assert_eq!(aborts(&sim), []);
    let numbers: Vec<u64> = taken(&sim).iter().map(|it| it.id.number).collect();
    assert_eq!(numbers, [1, 2, 2, 2, 2]);
    verify_all(&sim);
    let sent: u64 = sim.nodes().map(|node| node.counts().markers_sent).sum();
    assert_eq!(sent, 4, "two snapshots of two nodes");
}

#[test]
fn full_queue_rejects_request_without_markers() {
    let configs = configure(mesh(2), |config| config.recordings_max = 1);
    let mut sim = Sim::<Node>::new(&configs, in_order(1, 20));
    for id in 0..66 {
        sim.request_at(1, 0, take(id));
    }
    sim.run(1_000);

    let node = NodeId(0);
    let rejected = (RequestId(65), false, AbortReason::RecordingsMax { node });
    assert_eq!(aborts(&sim), [rejected]);
    assert_eq!(taken(&sim).len(), 65);
}

/// The participant rejects the second recording, and the initiator retries later.
#[test]
fn snapshot_is_retried_after_participant_overload() {
    let mut configs = configure(mesh(3), |config| config.timeout_ns = 100_000);
    configs[2].recordings_max = 1;
    // Messages from n1 are slow, so n2's first recording is still open when the second snapshot
    // reaches it.
    let route: Route<Message> =
        Box::new(|(from, _), now, _| vec![now + if from == NodeId(1) { 100 } else { 10 }]);

    let mut sim = Sim::<Node>::new(&configs, route);
    sim.request_at(1, 0, take(1));
    sim.request_at(2, 0, take(2));
    sim.run(200_000);

    assert_eq!(aborts(&sim), []);
    assert_eq!(taken(&sim).len(), 2);
    verify_all(&sim);
    let begun = sim.nodes().map(|node| node.counts().snapshots_begun);
    assert!(begun.sum::<u64>() > 2);
    assert!(sim.nodes().all(|node| node.recordings_len() == 0));
    assert!(sim.nodes().all(|node| node.snapshots_pending() == 0));
}

/// Without sharing, each node would need 27 concurrent recordings.
#[test]
fn concurrent_requests_share_snapshots() {
    for seed in 0..50 {
        let mut sim = Sim::<Node>::new(&mesh(9), in_order(seed, 90));
        for id in 0..27 {
            sim.request_at(5, (id % 9) as usize, take(id));
        }
        for id in 100..200 {
            let (from, to) = (id % 9, (id % 9 + 1 + id % 7) % 9);
            if from != to {
                sim.request_at(id % 50, from as usize, send(id, to as u32, 1));
            }
        }
        sim.run(1_000_000);

        assert_eq!(aborts(&sim), []);
        assert_eq!(taken(&sim).len(), 27, "seed {seed}");
        verify_all(&sim);
        let sent: u64 = sim.nodes().map(|node| node.counts().markers_sent).sum();
        assert_eq!(sent, 18 * 72, "expected two snapshots of each node, seed {seed}");
        assert!(sim.nodes().all(|node| node.snapshots_pending() == 0));
    }
}

/// Initiators that hit `recordings_max` retry, or join another snapshot (Spezialetti and Kearns
/// 1986).
#[test]
fn initiators_beyond_recordings_max_all_succeed() {
    for seed in 0..20 {
        let configs = configure(mesh(7), |config| {
            (config.recordings_max, config.timeout_ns) = (2, 1_000_000);
        });
        let mut sim = Sim::<Node>::new(&configs, in_order(seed, 50));
        for id in 0..14 {
            sim.request_at(5 + id, (id % 7) as usize, take(id));
        }
        sim.run(10_000_000);

        assert_eq!(aborts(&sim), [], "seed {seed}");
        assert_eq!(taken(&sim).len(), 14, "seed {seed}");
        verify_all(&sim);
        let has_joined = sim.events.iter().any(|(node, event)| {
            matches!(event, SnapshotEvent::Taken { snapshot, .. } if snapshot.id.initiator != *node)
        });
        assert!(has_joined, "seed {seed}");
    }
}

/// Each node's clock counts its steps, so a snapshot must show at least those before the request.
#[test]
fn snapshot_includes_operations_before_its_request() {
    for (seed, timeout_ns) in (0..40).zip([5_000, 20_000].into_iter().cycle()) {
        let configs = configure(mesh(5), |config| {
            (config.recordings_max, config.timeout_ns) = (3, timeout_ns);
        });
        let mut sim = Sim::<Node>::new(&configs, in_order(seed, 150));
        let mut clocks_at_request = BTreeMap::new();
        for id in 0..40 {
            let at = 10 + 20 * id;
            for node in 0..5 {
                sim.request_at(at, node as usize, send(id, (node + 1) % 5, 1));
            }
            sim.run(at);

            let clocks = sim.nodes().map(|node| node.process().process().clock().clone());
            clocks_at_request.insert(RequestId(id), clocks.collect::<Vec<_>>());
            sim.request_at(at + 1, ((id + seed * id / 7) % 5) as usize, take(id));
        }
        sim.run(1_000_000);

        assert_eq!(aborts(&sim), [], "seed {seed}");
        for (_, event) in &sim.events {
            let SnapshotEvent::Taken { id, snapshot } = event else { continue };
            for (page, before) in snapshot.states.values().zip(&clocks_at_request[id]) {
                assert!(page.state.clock >= *before, "request {id:?}, seed {seed}");
            }
        }
    }
}

#[test]
fn joined_snapshot_times_out_without_its_outcome() {
    let configs = configure(mesh(2), |config| {
        (config.recordings_max, config.timeout_ns) = (1, 1_000_000);
    });
    let route: Route<Message> = Box::new(|_, now, message| match message {
        SnapshotMessage::Outcome { .. } => vec![],
        _ => vec![now + 10],
    });

    // The snapshots collide, and one node joins the other's retry.
    let mut sim = Sim::<Node>::new(&configs, route);
    sim.request_at(5, 0, take(0));
    sim.request_at(5, 1, take(1));
    sim.run(10_000_000);

    let [snapshot] = taken(&sim)[..] else { panic!("one snapshot") };
    let initiator = snapshot.id.initiator;
    let timeout = AbortReason::Timeout { missing: vec![initiator] };
    assert_eq!(aborts(&sim), [(RequestId(u64::from(1 - initiator.0)), true, timeout)]);
    assert!(sim.nodes().all(|node| node.snapshots_pending() == 0));
}

#[test]
fn channel_overflow_aborts_snapshot_and_frees_messages() {
    let configs = configure(mesh(2), |config| config.channel_messages_max = 3);
    for (transfers, is_aborted) in [(3, false), (4, true)] {
        let mut sim = Sim::<Node>::new(&configs, Box::new(|_, now, _| vec![now + 10]));
        for id in 0..transfers {
            sim.request_at(5, 1, send(id, 0, 1));
        }
        sim.request_at(6, 0, take(9));
        sim.run(1_000);

        let (from, to) = (NodeId(1), NodeId(0));
        let full = (RequestId(9), true, AbortReason::ChannelFull { from, to });
        let expected = if is_aborted { vec![full] } else { vec![] };
        assert_eq!(aborts(&sim), expected);
        assert!(sim.nodes().all(|node| node.messages_recorded() == 0));
    }
}

#[test]
fn duplicate_request_id_is_rejected() {
    // The first request is being served, and the second waits for the next snapshot.
    let configs = configure(mesh(2), |config| config.recordings_max = 2);
    let mut sim = Sim::<Node>::new(&configs, in_order(1, 20));
    for id in [1, 2, 1, 2] {
        sim.request_at(1, 0, take(id));
    }
    sim.run(1);
    assert_eq!(sim.node(0).snapshots_pending(), 2);

    sim.run(1_000);
    let rejected = |id| (RequestId(id), false, AbortReason::RepeatedId);
    assert_eq!(aborts(&sim), [rejected(1), rejected(2)]);
    assert_eq!(taken(&sim).len(), 2);
}

#[test]
fn timeout_lists_nodes_without_report() {
    // n2 has no incoming channel, so no marker reaches it.
    let mut configs = configure(ring(3), |config| config.timeout_ns = 500);
    configs[1].receivers.clear();
    configs[2].senders.clear();
    let mut sim = Sim::<Node>::new(&configs, in_order(1, 20));
    sim.request_at(1, 0, take(1));
    sim.run(10_000);

    let missing = vec![NodeId(0), NodeId(2)];
    let timeout = (RequestId(1), true, AbortReason::Timeout { missing });
    assert_eq!(aborts(&sim), [timeout]);
    assert!(sim.nodes().all(|node| node.recordings_len() == 0));
    assert!(sim.nodes().all(|node| node.snapshots_pending() == 0));
}

#[test]
fn lost_marker_aborts_snapshot() {
    // In each case, one link drops all messages sent between times 0 and 40.
    for lost in [(0, 1), (1, 0), (1, 2), (2, 0)] {
        let configs = configure(mesh(3), |config| config.timeout_ns = 500);
        let lost = (NodeId(lost.0), NodeId(lost.1));
        let route: Route<Message> = Box::new(move |link, now, _| {
            let is_lost = link == lost && now > 0 && now < 40;
            if is_lost { vec![] } else { vec![now + 10] }
        });
        let mut sim = Sim::<Node>::new(&configs, route);
        sim.request_at(1, 0, take(1));
        sim.run(10_000);

        assert_eq!(taken(&sim).len(), 0);
        assert!(matches!(aborts(&sim)[..], [(RequestId(1), true, _)]), "{:?}", aborts(&sim));
        assert!(sim.nodes().all(|node| node.recordings_len() == 0));
    }
}

#[test]
fn invalid_configuration_is_rejected() {
    let [first, ..] = &mesh(2)[..] else { unreachable!() };
    let rejected = |config: Config| {
        let traced = snapshot::trace::Traced::new(snapshot::bank::Bank::new(1), &config.process);
        let process = snapshot::verify::Journaled::new(traced.expect("a member"));
        let is_rejected = Node::new(process, &config).is_err();
        assert_eq!(config.check().is_err(), is_rejected);
        is_rejected
    };

    assert!(!rejected(first.clone()));
    assert!(rejected(Config { recordings_max: 0, ..first.clone() }));
    assert!(rejected(Config { timeout_ns: 0, ..first.clone() }));
    assert!(rejected(Config { senders: vec![NodeId(9)], ..first.clone() }));
    assert!(rejected(Config { node: NodeId(9), ..first.clone() }));
}
