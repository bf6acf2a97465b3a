//! Limits: an oversized request is rejected before anything is stored.

use std::time::Duration;

use quorum::QuorumSystem;
use stores::strong::{
    Answer, Config, ConfigError, Event, Message, OperationName, Refusal, Request, Timestamp,
    Version,
};
use transport::{Input, NodeId, RequestId};

use super::harness::{TestCluster, majority, value};

fn small_limits(config: Config) -> Config {
    let config = config.keys_max(2).unwrap().operations_max(3).unwrap();
    config.key_bytes_max(4).unwrap().value_bytes_max(8).unwrap()
}

fn refusal(cluster: &TestCluster, request: RequestId) -> Refusal {
    match cluster.event(request) {
        Event::Refused { refusal, .. } => *refusal,
        other => panic!("not rejected: {other:?}"),
    }
}

#[test]
fn oversized_requests_are_rejected_and_returned() {
    let mut cluster = TestCluster::with(&majority(3), 0, small_limits);
    let too_long = [
        (cluster.write(0, "12345", "a"), Refusal::KeyTooLong { bytes_max: 4 }),
        (cluster.read(0, "12345"), Refusal::KeyTooLong { bytes_max: 4 }),
        (cluster.write(0, "1234", "123456789"), Refusal::ValueTooLong { bytes_max: 8 }),
    ];
    for (request, reason) in too_long {
        assert_eq!(refusal(&cluster, request), reason);
    }

    let Event::Refused { request, .. } = cluster.event(too_long[2].0) else { panic!() };
    let (id, key) = (too_long[2].0, "1234".into());
    let original = Request::Write { id, key, value: value("123456789") };
    assert_eq!(*request, original);
    assert_eq!(cluster.monitor.messages_sent, 0);

    let fits = cluster.write(0, "1234", "12345678");
    cluster.settle();
    assert!(cluster.is_written(fits));
    cluster.assert_linearizable();
}

#[test]
fn overload_rejects_only_excess_operation() {
    let mut cluster = TestCluster::with(&majority(3), 0, small_limits);
    let held: Vec<RequestId> = (0..3).map(|_| cluster.read(0, "x")).collect();
    let beyond = cluster.write(0, "x", "a");
    assert_eq!(refusal(&cluster, beyond), Refusal::Overloaded { operations_max: 3 });
    assert_eq!(cluster.store(0).operations_len(), 3);

    cluster.settle();
    assert!(held.iter().all(|&request| !cluster.is_pending(request)));
    let after = cluster.write(0, "x", "a");
    cluster.settle();
    assert!(cluster.is_written(after));
    cluster.assert_linearizable();
}

/// With a hung disk, the local replica's responses stay queued after their operations time out.
#[test]
fn hung_disk_bounds_queued_responses() {
    let mut cluster = TestCluster::with(&majority(3), 0, small_limits);
    cluster.sync_at_once(false);
    // This version never becomes durable, and blocks every later local response.
    let write = cluster.write(0, "x", "a");
    cluster.settle();
    assert!(cluster.is_pending(write));

    let mut overloaded = 0;
    for _ in 0..20 {
        let read = cluster.read(0, "x");
        cluster.advance_ms(10_000);
        cluster.wire.clear();
        overloaded += usize::from(refusal(&cluster, read) != Refusal::NoQuorum);
    }
    assert_eq!(overloaded, 18, "only two reads are admitted besides the write");
}

#[test]
fn duplicate_id_rejects_only_second_request() {
    let mut cluster = TestCluster::new(3);
    let write = cluster.write(0, "x", "a");
    let read = Request::Read { id: write, key: "x".into() };

    // Call the store directly: the test cluster would mistake the rejection for the response.
    let mut store = cluster.store(0).clone();
    let (mut effects, mut choices) =
        (transport::Effects::new(), transport::environment::Scripted::default());
    let mut cx = transport::Context::new(cluster.now(), cluster.now(), &mut choices, &mut effects);
    transport::Process::step(&mut store, Input::Request(read.clone()), &mut cx);

    let refusal = Refusal::RepeatedId;
    let event = Event::Refused { request: read, refusal };
    let is_emitted = effects.as_slice().iter().any(
        |effect| matches!(effect, transport::Effect::Emit { event: emitted, .. } if *emitted == event),
    );
    assert!(is_emitted);
    assert_eq!(store.operations_len(), 1);

    cluster.settle();
    assert!(cluster.is_written(write));
}

#[test]
fn full_coordinator_rejects_new_key() {
    let mut cluster = TestCluster::with(&majority(3), 0, small_limits);
    for key in ["a", "b"] {
        cluster.write(0, key, "1");
        cluster.settle();
    }

    let sent = cluster.monitor.messages_sent;
    let write = cluster.write(0, "c", "1");
    assert_eq!(refusal(&cluster, write), Refusal::Full);
    assert_eq!(cluster.monitor.messages_sent, sent);

    // Existing keys can still be written, and any key can be read. A delete frees no capacity.
    let writes = [cluster.write(0, "a", "2"), cluster.delete(0, "b")];
    let read = cluster.read(0, "c");
    cluster.settle();
    assert!(writes.iter().all(|&write| cluster.is_written(write)));
    assert_eq!(cluster.read_result(read).value, None);

    let write = cluster.write(0, "c", "1");
    assert_eq!(refusal(&cluster, write), Refusal::Full);
    cluster.assert_linearizable();
}

/// Node 2 has room, but the other two replicas are full. Nothing is stored.
#[test]
fn new_key_needs_write_quorum_with_room() {
    let mut cluster = TestCluster::with(&majority(3), 0, small_limits);
    for key in ["a", "b"] {
        cluster.write(0, key, "1");
        cluster.settle_among(&[0, 1]);
        cluster.wire.clear();
    }

    let write = cluster.write(2, "c", "1");
    cluster.settle();
    assert_eq!(refusal(&cluster, write), Refusal::Full);
    assert_eq!(cluster.store(2).version(b"c"), None);

    let read = cluster.read(2, "c");
    cluster.settle();
    assert_eq!(cluster.read_result(read).timestamp.counter, 0);
    cluster.assert_linearizable();
}

/// Two nodes each admit a new key for the last free slot, so every replica stores both.
#[test]
fn concurrently_admitted_keys_are_both_stored() {
    let mut cluster = TestCluster::with(&majority(3), 0, small_limits);
    cluster.write(0, "a", "1");
    cluster.settle();

    let writes = [cluster.write(0, "b", "1"), cluster.write(1, "c", "1")];
    cluster.settle();
    assert!(writes.iter().all(|&write| cluster.is_written(write)));
    for key in ["a", "b", "c"] {
        let read = cluster.read(2, key);
        cluster.settle();
        assert_eq!(cluster.read_result(read).value, value("1"));
    }

    // If both writes have the same coordinator, the second finds the slot taken after phase 1.
    let mut cluster = TestCluster::with(&majority(3), 0, small_limits);
    cluster.write(0, "a", "1");
    cluster.settle();
    let writes = [cluster.write(0, "b", "1"), cluster.write(0, "c", "1")];
    cluster.settle();
    assert!(cluster.is_written(writes[0]));
    assert_eq!(refusal(&cluster, writes[1]), Refusal::Full);
    assert!(cluster.store(2).version(b"c").is_none());
    cluster.assert_linearizable();
}

/// scylladb#28125: a read failed because a replica without room rejected the value that the read
/// wrote back.
#[test]
fn acknowledged_value_is_readable_when_replicas_are_full() {
    let mut cluster = TestCluster::with(&majority(3), 0, small_limits);
    // Each node is down for one write, so all are full, with different keys.
    for (down, key) in [(2, "a"), (0, "b"), (1, "c")] {
        let others = [(down + 1) % 3, (down + 2) % 3];
        let write = cluster.write(others[0], key, "1");
        cluster.settle_among(&others);
        cluster.wire.clear();
        assert!(cluster.is_written(write));
    }

    for (down, key) in [(0, "a"), (1, "b"), (2, "c"), (1, "a"), (2, "b"), (0, "c")] {
        for reader in [(down + 1) % 3, (down + 2) % 3] {
            let read = cluster.read(reader, key);
            cluster.settle_among(&[(down + 1) % 3, (down + 2) % 3]);
            cluster.wire.clear();
            assert_eq!(cluster.read_result(read).value, value("1"), "{key} at {reader}");
        }
    }

    let write = cluster.write(0, "d", "1");
    assert_eq!(refusal(&cluster, write), Refusal::Full);
    cluster.assert_linearizable();
}

/// Three members can admit six keys in total. A seventh implies a member with a different limit.
#[test]
fn replica_at_hard_limit_responds_full() {
    let mut cluster = TestCluster::with(&majority(3), 0, small_limits);
    let mut responses = vec![];
    for (number, key) in (0..).zip(["a", "b", "c", "d", "e", "f", "g", "a"]) {
        let node = NodeId(1);
        let timestamp = Timestamp { counter: 1, node };
        let message = Message::Update {
            operation: OperationName { incarnation: 1, number },
            key: key.into(),
            version: Version { timestamp, value: value("1") },
        };
        let replies = (*cluster).inject(NodeId(0), node, message).unwrap();
        responses.extend(replies.into_iter().filter_map(|reply| match reply {
            Message::Reply { answer, .. } => Some(answer),
            _ => None,
        }));
    }

    let mut expected = vec![Answer::Stored; 8];
    expected[6] = Answer::Full;
    assert_eq!(responses, expected);
}

#[test]
fn invalid_configurations_are_rejected() {
    let id = NodeId(0);
    let many = QuorumSystem::majority((0..65).map(NodeId)).unwrap();
    let count = 65;
    assert_eq!(Config::new(id, many), Err(ConfigError::TooManyMembers { count }));
    let most = QuorumSystem::majority((0..64).map(NodeId)).unwrap();
    assert!(Config::new(NodeId(63), most).is_ok());

    let config = || Config::new(id, majority(3)).unwrap();
    let zero = |field| Err(ConfigError::ZeroLimit { field });
    assert_eq!(config().resend_after(Duration::ZERO), zero("resend_after"));
    assert_eq!(config().resend_interval_max(Duration::ZERO), zero("resend_interval_max"));
    assert_eq!(config().request_timeout(Duration::ZERO), zero("request_timeout"));
    assert_eq!(config().operations_max(0), zero("operations_max"));
    assert_eq!(config().key_bytes_max(0), zero("key_bytes_max"));
    assert_eq!(config().value_bytes_max(0), zero("value_bytes_max"));
}

/// Uses every bit of the member bitmask.
#[test]
fn cluster_of_64_members_works() {
    let mut cluster = TestCluster::new(64);
    let write = cluster.write(63, "x", "a");
    cluster.settle();
    let read = cluster.read(0, "x");
    cluster.settle();
    assert!(cluster.is_written(write));
    assert_eq!(cluster.read_result(read).value, value("a"));
    cluster.assert_linearizable();
}

/// The deadline saturates instead of overflowing.
#[test]
fn maximum_timeout_never_expires() {
    let change = |config: Config| config.request_timeout(Duration::MAX).unwrap();
    let mut cluster = TestCluster::with(&majority(3), 0, change);
    let write = cluster.write(0, "x", "a");
    cluster.wire.clear();
    cluster.advance_ms(60_000);
    assert!(cluster.is_pending(write));
    cluster.settle();
    assert!(cluster.is_written(write));
    cluster.assert_linearizable();
}
