//! One test for each rule and guarantee, and a counterexample for each non-guarantee.

use std::time::Duration;

use stores::partial::{
    Answer, Config, ConfigError, Event, Message, ReadFanout, Refusal, Request, Store,
};
use transport::cluster::Cluster;
use transport::{Input, NodeId, Recover, RequestId};

use super::harness::{TestCluster, is_write, value};

#[test]
fn write_completes_after_w_acknowledgements() {
    for wanted in 1..=3 {
        let mut cluster = TestCluster::new(3, 1, wanted);
        let write = cluster.write(0, "x", "a");
        for replica in 1..3 {
            assert_eq!(cluster.is_written(write), replica > wanted as u32 - 1 || wanted == 1);
            cluster.deliver_except(|packet| packet.source.max(packet.target) > NodeId(replica));
        }
        assert!(cluster.is_written(write));
    }
}

#[test]
fn read_returns_newest_of_r_responses() {
    let mut cluster = TestCluster::new(3, 2, 1);
    cluster.write(0, "x", "old");
    cluster.settle();

    let write = cluster.write(0, "x", "new");
    // The write reaches node 1, but not node 2.
    cluster.deliver_except(|packet| packet.target == NodeId(2) || packet.source == NodeId(2));
    assert!(cluster.is_written(write));

    let both = cluster.read(2, "x");
    cluster
        .deliver_except(|packet| is_write(packet) || packet.source.min(packet.target) == NodeId(0));
    assert_eq!(cluster.read_result(both).value, value("new"));
    assert_eq!(cluster.value_at(2), value("old"), "nothing is written back");

    // Repeat with the newer response arriving first.
    let both = cluster.read(1, "x");
    cluster
        .deliver_except(|packet| is_write(packet) || packet.source.min(packet.target) == NodeId(0));
    assert_eq!(cluster.read_result(both).value, value("new"));
}

#[test]
fn read_may_be_stale_without_intersection() {
    let mut cluster = TestCluster::new(3, 1, 1);
    let write = cluster.write(0, "x", "a");
    assert!(cluster.is_written(write));
    let read = cluster.read(1, "x");
    assert_eq!(cluster.read_result(read).value, None);
    cluster.settle();
    let read = cluster.read(1, "x");
    assert_eq!(cluster.read_result(read).value, value("a"));
}

/// Reads do not write back, so the register is regular but not atomic.
#[test]
fn intersecting_quorums_allow_new_old_inversion() {
    let mut cluster = TestCluster::new(3, 2, 2);
    cluster.write(0, "x", "old");
    cluster.settle();

    let write = cluster.write(0, "x", "new");
    let first = cluster.read(1, "x");
    cluster.deliver_except(|packet| {
        is_write(packet) || packet.source == NodeId(2) || packet.target == NodeId(2)
    });
    assert_eq!(cluster.read_result(first).value, value("new"));

    let second = cluster.read(1, "x");
    cluster.deliver_except(|packet| {
        is_write(packet) || packet.source == NodeId(0) || packet.target == NodeId(0)
    });
    assert_eq!(cluster.read_result(second).value, value("old"));
    assert!(!cluster.is_written(write));
}

#[test]
fn wall_clock_lets_later_write_win() {
    for (wall_clock, winner) in [(true, "new"), (false, "old")] {
        let mut cluster = TestCluster::with(3, 2, 2, 0, |config| config.wall_clock(wall_clock));
        cluster.partition(&[NodeId(2)]);
        for _ in 0..2 {
            cluster.write(0, "x", "old");
            cluster.settle();
        }

        cluster.advance_ms(60_000);
        cluster.heal();
        let write = cluster.write(2, "x", "new");
        cluster.settle();
        assert!(cluster.is_written(write));
        assert_eq!([0, 1, 2].map(|id| cluster.value_at(id)), [(); 3].map(|()| value(winner)));
    }
}

#[test]
fn out_of_range_wall_clock_is_ignored() {
    let mut cluster = TestCluster::new(1, 1, 1);
    cluster.set_wall(NodeId(0), transport::Time::MAX);
    let write = cluster.write(0, "x", "a");
    assert!(cluster.is_written(write));
}

/// Within one tick of the wall clock, only the logical counter orders writes.
#[test]
fn later_write_can_lose_within_one_tick() {
    let mut cluster = TestCluster::new(3, 2, 2);
    for text in ["a", "b", "c"] {
        cluster.write(0, "x", text);
        cluster.deliver_except(|packet| packet.target == NodeId(2) || packet.source == NodeId(2));
    }
    cluster.wire.clear();

    let late = cluster.write(2, "x", "late");
    cluster.settle();
    assert!(cluster.is_written(late));
    let read = cluster.read(2, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, value("c"));
}

#[test]
fn write_timestamp_exceeds_versions_read() {
    // A repair would store the version at the reader, and so raise its counter too.
    let mut cluster = TestCluster::with(3, 2, 2, 0, |config| config.read_repair(false));
    for text in ["a", "b", "c"] {
        cluster.write(0, "y", text);
        cluster.deliver_except(|packet| packet.target == NodeId(2) || packet.source == NodeId(2));
    }
    cluster.wire.clear();

    cluster.read(2, "y");
    cluster.settle();
    let write = cluster.write(2, "x", "d");
    cluster.settle();
    let Event::Written { timestamp, .. } = cluster.event(write) else { panic!() };
    assert_eq!(timestamp.counter, 4);
}

#[test]
fn write_is_retransmitted_after_client_response() {
    let mut cluster = TestCluster::with(3, 1, 1, 0, |config| config.read_repair(false));
    let write = cluster.write(0, "x", "a");
    cluster.wire.clear();
    assert!(cluster.is_written(write));
    assert_eq!(cluster.store(0).operations_len(), 1);
    cluster.advance_ms(100);
    cluster.settle();
    assert_eq!([cluster.value_at(1), cluster.value_at(2)], [value("a"), value("a")]);
    assert_eq!(cluster.store(0).operations_len(), 0);
}

#[test]
fn retransmission_stops_at_timeout() {
    let mut cluster = TestCluster::new(3, 1, 1);
    cluster.write(0, "x", "a");
    cluster.advance_ms(10_001);
    cluster.wire.clear();
    cluster.advance_ms(60_000);
    assert!(cluster.wire.is_empty());
    assert_eq!(cluster.store(0).operations_len(), 0);
}

#[test]
fn read_repair_delivers_missed_write() {
    for repairs in [false, true] {
        let mut cluster = TestCluster::with(3, 1, 1, 0, |config| config.read_repair(repairs));
        cluster.write(0, "x", "a");
        cluster.advance_ms(10_001);
        cluster.wire.clear();

        // The empty local replica responds first. The others respond after the read has completed.
        let read = cluster.read(1, "x");
        assert_eq!(cluster.read_result(read).value, None);
        cluster.settle();
        let expected = if repairs { value("a") } else { None };
        assert_eq!([cluster.value_at(1), cluster.value_at(2)], [expected.clone(), expected]);
        assert_eq!(cluster.store(1).operations_len(), 0);
    }
}

#[test]
fn read_repair_proceeds_without_silent_replica() {
    let mut cluster = TestCluster::with(3, 1, 1, 0, |config| config.read_repair(true));
    cluster.write(0, "x", "a");
    cluster.wire.clear();
    cluster.read(1, "x");
    // Node 2 never responds.
    cluster.deliver_except(|packet| packet.target == NodeId(2) || is_write(packet));
    assert_eq!(cluster.value_at(1), None);
    cluster.advance_ms(50);
    assert_eq!(cluster.value_at(1), value("a"));
    assert_eq!(cluster.store(1).operations_len(), 0);
}

#[test]
fn read_tries_uniform_quorum_then_all() {
    let mut contacted = [0; 3];
    for seed in 0..3_000 {
        let mut cluster =
            TestCluster::with(3, 2, 1, seed, |config| config.read_fanout(ReadFanout::Quorum));
        let read = cluster.read(0, "x");
        let others: Vec<u32> = cluster.wire.iter().map(|packet| packet.target.0).collect();
        assert!((1..=2).contains(&others.len()));
        contacted[0] += usize::from(others.len() == 1);
        others.iter().for_each(|&to| contacted[to as usize] += 1);

        // No replica responds in time, so the retransmission goes to all.
        cluster.wire.clear();
        cluster.advance_ms(50);
        assert_eq!(cluster.wire.len(), 2);
        cluster.settle();
        assert_eq!(cluster.read_result(read).value, None);
    }
    assert!(contacted.iter().all(|count| count.abs_diff(2_000) < 100), "{contacted:?}");
}

#[test]
fn timeout_rejects_read_and_leaves_write_unknown() {
    let mut cluster = TestCluster::new(3, 2, 2);
    let (read, write) = (cluster.read(0, "x"), cluster.write(0, "x", "a"));
    cluster.advance_ms(10_001);
    let refused = Event::Refused {
        request: Request::Read { id: read, key: "x".into() },
        refusal: Refusal::NoQuorum,
    };
    assert_eq!(*cluster.event(read), refused);
    assert_eq!(*cluster.event(write), Event::Unknown { id: write });
    assert_eq!(cluster.store(0).operations_len(), 0);
}

#[test]
fn responses_wait_for_fsync() {
    let mut cluster = TestCluster::new(3, 1, 1);
    cluster.sync_at_once(false);
    let write = cluster.write(0, "x", "a");
    let read = cluster.read(0, "x");
    assert!(!cluster.wire.iter().any(is_write) && cluster.monitor.events.is_empty());

    cluster.sync(0);
    assert!(cluster.is_written(write));
    assert_eq!(cluster.read_result(read).value, value("a"));

    cluster.deliver_except(|packet| !is_write(packet));
    assert!(cluster.wire.iter().all(|packet| packet.source == NodeId(0)), "not acknowledged");
    assert_eq!(cluster.value_at(1), value("a"));
    cluster.sync(1);
    assert!(cluster.wire.iter().any(|packet| packet.source == NodeId(1)));
}

/// A timestamp that is lost in a crash may be reused, because no other node has seen it.
#[test]
fn exposed_timestamp_survives_crash() {
    for keep in 0..3 {
        let mut cluster = TestCluster::new(2, 1, 1);
        cluster.sync_at_once(false);
        cluster.write(0, "x", "a");
        cluster.write(0, "x", "b");
        cluster.settle();

        cluster.crash(0, keep);
        cluster.restart(0);
        cluster.sync(0);
        cluster.write(0, "x", "c");
        cluster.sync(0);
        cluster.settle();
        assert_eq!(cluster.value_at(1), value("c"));
    }
}

#[test]
fn response_to_earlier_incarnation_is_ignored() {
    let mut cluster = TestCluster::new(3, 1, 3);
    cluster.write(0, "x", "a");
    cluster.deliver_except(|packet| !is_write(packet));
    let replies = cluster.wire.clone();
    assert_eq!(replies.len(), 2);

    cluster.crash(0, 0);
    cluster.restart(0);
    cluster.wire.clear();
    let write = cluster.write(0, "x", "b");
    cluster.wire = replies;
    cluster.settle();
    assert!(!cluster.is_written(write));
}

#[test]
fn full_replica_accepts_only_replicated_keys() {
    let mut cluster = TestCluster::with(2, 1, 2, 0, |config| config.keys_max(1).unwrap());
    cluster.write(0, "x", "a");
    cluster.settle();
    let refused = cluster.write(0, "y", "b");
    assert!(matches!(cluster.event(refused),
        Event::Refused { refusal, .. } if *refusal == Refusal::Full));

    let mut cluster = TestCluster::with(2, 1, 2, 0, |config| config.keys_max(1).unwrap());
    cluster.write(0, "x", "a");
    cluster.write(1, "y", "b");
    cluster.settle();
    let events = &cluster.monitor.events;
    assert!(events.values().all(|event| matches!(event, Event::Written { .. })));
    assert_eq!(events.len(), 2);
}

#[test]
fn new_requests_evict_repairs() {
    let mut cluster = TestCluster::with(3, 1, 1, 0, |config| config.operations_max(2).unwrap());
    for text in ["a", "b", "c", "d"] {
        let write = cluster.write(0, "x", text);
        assert!(cluster.is_written(write));
        assert!(cluster.store(0).operations_len() <= 2);
    }

    let mut cluster = TestCluster::with(3, 2, 2, 0, |config| config.operations_max(2).unwrap());
    let [one, two, three] = [(); 3].map(|()| cluster.read(0, "x"));
    assert!(
        !cluster.monitor.events.contains_key(&one) && !cluster.monitor.events.contains_key(&two)
    );
    assert!(matches!(cluster.event(three), Event::Refused { refusal, .. }
        if *refusal == Refusal::Overloaded { operations_max: 2 }));
}

#[test]
fn duplicate_id_and_oversized_requests_are_rejected() {
    let mut cluster = TestCluster::with(3, 2, 2, 0, |config| {
        config.key_bytes_max(2).unwrap().value_bytes_max(2).unwrap()
    });
    let open = cluster.read(0, "x");
    let again =
        |refusal| Event::Refused { request: Request::Read { id: open, key: "y".into() }, refusal };
    let request = Request::Read { id: open, key: "y".into() };

    // The test cluster would mistake the rejection for the end of the first request.
    let mut store = cluster.store(0).clone();
    let (mut effects, mut choices) =
        (transport::Effects::new(), transport::environment::Scripted::default());
    let mut cx = transport::Context::new(cluster.now(), cluster.now(), &mut choices, &mut effects);
    transport::Process::step(&mut store, Input::Request(request), &mut cx);
    let emitted: Vec<_> = effects.drain().collect();
    assert!(matches!(&emitted[..], [transport::Effect::Emit { event, .. }]
        if *event == again(Refusal::RepeatedId)));

    let long = [cluster.read(0, "xyz"), cluster.write(0, "x", "abc")];
    let refusals = long.map(|id| match cluster.event(id) {
        Event::Refused { refusal, .. } => *refusal,
        other => panic!("{other:?}"),
    });
    let bytes_max = 2;
    let expected = [Refusal::KeyTooLong { bytes_max }, Refusal::ValueTooLong { bytes_max }];
    assert_eq!(refusals, expected);
}

#[test]
fn checkpoints_bound_log_and_restore_state() {
    let mut cluster = TestCluster::with(3, 1, 3, 0, |config| config.checkpoint_bytes_min(200));
    for round in 0..50 {
        cluster.write(round % 3, ["x", "y"][round as usize % 2], &round.to_string());
        cluster.settle();
    }

    let held: Vec<_> = (0..3).map(|id| cluster.value_at(id)).collect();
    for id in 0..3 {
        assert!(cluster.monitor.checks.checkpoints[&NodeId(id)] > 3);
        cluster.crash(id, 0);
        cluster.restart(id);
    }

    let again: Vec<_> = (0..3).map(|id| cluster.value_at(id)).collect();
    assert_eq!(held, again);
    assert_eq!(held, vec![value("48"); 3]);
}

#[test]
fn invalid_configurations_are_rejected() {
    let nodes = || (0..3).map(NodeId);
    let id = NodeId(3);
    assert_eq!(Config::new(id, nodes(), 1, 1), Err(ConfigError::NotAMember { id }));
    for (read, write) in [(0, 1), (1, 0), (4, 1), (1, 4)] {
        let refused = Config::new(NodeId(0), nodes(), read, write);
        assert!(matches!(refused, Err(ConfigError::NotAQuorum { members: 3, .. })));
    }

    let many = (0..65).map(NodeId);
    let count = 65;
    let refused = Err(ConfigError::TooManyMembers { count });
    assert_eq!(Config::new(NodeId(0), many, 1, 1), refused);

    let config = || Config::new(NodeId(0), nodes(), 1, 3).unwrap();
    let zero = |field| Err(ConfigError::ZeroLimit { field });
    assert_eq!(config().request_timeout(Duration::ZERO), zero("request_timeout"));
    assert_eq!(config().resend_after(Duration::ZERO), zero("resend_after"));
    assert_eq!(config().operations_max(0), zero("operations_max"));
    assert!(config().is_regular() && !Config::new(NodeId(0), nodes(), 1, 2).unwrap().is_regular());

    // Duplicate members count once.
    let config = Config::new(NodeId(0), nodes().chain(nodes()), 1, 3).unwrap();
    assert_eq!(config.members().len(), 3);
    assert!(Store::recover(&config, vec![]).is_ok());
}

/// Responses that do not match the request do not count either.
#[test]
fn duplicate_responses_count_once() {
    let mut cluster = TestCluster::new(3, 3, 3);
    let (write, read) = (cluster.write(0, "x", "a"), cluster.read(0, "y"));
    cluster.deliver_except(|packet| packet.target == NodeId(2));

    let name = |number| stores::partial::OperationName { incarnation: 1, number };
    for (number, answer) in [
        (0, Answer::Stored),
        (0, Answer::Full),
        (0, Answer::Version(Default::default())),
        (1, Answer::Version(Default::default())),
        (1, Answer::Stored),
        (1, Answer::Full),
    ] {
        let operation = name(number);
        let message = Message::Reply { operation, answer };
        cluster.inject(1, 0, message);
    }
    assert!(cluster.monitor.events.is_empty());

    cluster.settle();
    assert!(cluster.is_written(write));
    assert_eq!(cluster.read_result(read).value, None);
}

#[test]
fn default_reads_repair_after_long_outage() {
    let nodes @ [one, _, three] = [1, 2, 3].map(NodeId);
    let config = |id| Config::new(id, nodes, 1, 2).unwrap();
    let mut cluster = Cluster::<Store>::new(nodes, config).start().unwrap();
    let id = RequestId(1);

    for value in [Some("old".into()), Some("new".into()), None] {
        cluster.crash(three, 0).unwrap();
        cluster.request(one, Request::Write { id, key: "x".into(), value: value.clone() }).unwrap();
        cluster.run(Duration::from_secs(15)).unwrap();
        cluster.restart(three).unwrap();

        for _ in 0..2 {
            cluster.request(three, Request::Read { id, key: "x".into() }).unwrap();
            cluster.run(Duration::from_secs(1)).unwrap();
        }
        let Some(Event::Read { version, .. }) = cluster.events(three).last() else { panic!() };
        assert_eq!(version.value, value);
    }
}

/// The record of the incarnation is among those that a checkpoint replaces.
#[test]
fn checkpoint_preserves_incarnation() {
    let mut cluster = TestCluster::with(3, 2, 2, 0, |config| config.checkpoint_bytes_min(0));
    for expected in 1..4 {
        for _ in 0..5 {
            cluster.write(0, "x", "a");
            let operation = cluster.wire.back().unwrap().message.operation();
            assert_eq!(operation.incarnation, expected);
            cluster.settle();
        }
        cluster.crash(0, 0);
        cluster.restart(0);
    }
}
