//! Updates without sessions: convergence, events, durability and limits.

use serde::{Deserialize, Serialize};
use stores::crdt::{
    ClockError, Counter, Crdt, LwwRegister, Merge, MvRegister, OrSet, SetUpdate, Writer,
};
use stores::eventual::typed::{Event, Refusal, Request};
use stores::eventual::{self, KeyVersions, Record, Versions};
use transport::{NodeId, Time};

use super::harness::{ID, TestCluster};

#[test]
fn partitioned_counter_converges_to_sum() {
    let mut cluster = TestCluster::<Counter>::new();
    cluster.0.partition(&[NodeId(2)]);
    for _ in 0..100 {
        cluster.update(0, "x", 3);
        cluster.update(2, "x", -1);
    }
    cluster.run_secs(1);
    assert_eq!(cluster.converged("x").unwrap().value(), 200);
    assert_eq!(cluster.store(1).store().versions(b"x").unwrap().siblings().len(), 2);
}

#[test]
fn updates_do_not_grow_value() {
    let mut cluster = TestCluster::<OrSet<u32>>::new();
    let mut bytes_after = |rounds| {
        for element in 0..rounds {
            cluster.update(0, "x", SetUpdate::Insert(element));
            cluster.update(0, "x", SetUpdate::Remove(element));
        }
        cluster.store(0).store().versions(b"x").unwrap().siblings()[0].value.len()
    };
    assert_eq!(bytes_after(1), bytes_after(100));
}

#[test]
fn mv_register_keeps_concurrent_writes() {
    let mut cluster = TestCluster::<MvRegister<u8>>::new();
    cluster.update(0, "x", 1);
    cluster.update(1, "x", 2);
    assert_eq!(cluster.converged("x").unwrap().to_string(), "{1, 2}");
    cluster.update(2, "x", 3);
    assert_eq!(cluster.converged("x").unwrap().to_string(), "{3}");
}

#[test]
fn write_replaces_value_from_faster_clock() {
    let mut cluster = TestCluster::<LwwRegister<u8>>::new();
    cluster.0.set_wall(NodeId(2), Time::from_millis(3_600_000));
    cluster.update(2, "x", 1);
    cluster.0.settle().unwrap();
    cluster.update(0, "x", 2);
    assert_eq!(cluster.converged("x").unwrap().get(), Some(&2));
}

#[test]
fn remote_change_is_reported_once_after_fsync() {
    let mut cluster = TestCluster::<Counter>::new();
    let changed = [Event::Changed { key: "x".into() }];
    cluster.update(0, "x", 1);
    cluster.0.wire.push_back(cluster.0.wire[0].clone());
    cluster.0.sync_at_once(false);
    cluster.0.deliver_all().unwrap();
    assert_eq!(cluster.0.events(NodeId(1)), []);
    cluster.0.sync(NodeId(1)).unwrap();
    assert_eq!(cluster.0.take_events(NodeId(1)), changed);

    cluster.0.sync_at_once(true);
    cluster.delete(0, "x");
    cluster.run_secs(30);
    assert_eq!(cluster.0.events(NodeId(1)), changed, "the delete is reported, but not the purge");
    assert_eq!(cluster.0.events(NodeId(0)), []);
}

#[test]
fn acknowledged_update_survives_crash() {
    let mut cluster = TestCluster::<Counter>::new();
    cluster.0.sync_at_once(false);
    assert!(cluster.send(0, Request::update(ID, "x", 5)).is_none());
    cluster.0.sync(NodeId(0)).unwrap();
    assert!(cluster.outcome(0).unwrap().is_ok());

    cluster.0.wire.clear();
    cluster.0.crash(NodeId(0), 0).unwrap();
    cluster.0.sync_at_once(true);
    cluster.0.restart(NodeId(0)).unwrap();
    cluster.update(0, "x", 2);
    assert_eq!(cluster.converged("x").unwrap().value(), 7);
}

#[test]
fn update_beyond_limit_has_no_effect() {
    let mut cluster =
        TestCluster::<LwwRegister<String>>::with(|it| it.value_bytes_max(40).unwrap().into());
    let outcome = cluster.send(0, Request::update(ID, "x", "a".repeat(40)));
    assert_eq!(outcome, Some(Err(eventual::Refusal::ValueTooLong { bytes_max: 40 }.into())));
    assert_eq!(cluster.converged("x"), None);

    let mut cluster = TestCluster::<Counter>::new();
    cluster.update(0, "x", i64::MIN);
    assert_eq!(cluster.send(0, Request::update(ID, "x", i64::MIN)), Some(Err(Refusal::Overflow)));
    assert_eq!(cluster.converged("x").unwrap().value(), i64::MIN.into());
}

#[test]
fn undecodable_value_is_reported_and_deletable() {
    let mut cluster = TestCluster::<Counter>::new();
    let mut versions = Versions::new(3).unwrap();
    versions.put(0, &Default::default(), "apple".into()).unwrap();
    let record = Record::Written(KeyVersions { key: "x".into(), versions });
    cluster.0.replace_disk(NodeId(0), [record]).unwrap();
    cluster.0.restart(NodeId(0)).unwrap();

    for request in [Request::get(ID, "x"), Request::update(ID, "x", 1)] {
        assert_eq!(cluster.send(0, request), Some(Err(Refusal::Undecodable)));
    }
    cluster.delete(0, "x");
    cluster.update(0, "x", 1);
}

#[test]
fn value_failing_round_trip_is_rejected() {
    #[derive(Debug, Default, Deserialize, PartialEq, Serialize)]
    struct Skipping(#[serde(skip_serializing_if = "Option::is_none")] Option<u8>, u8);

    impl Merge for Skipping {
        fn merge(&mut self, _: &Self) -> bool {
            false
        }
    }

    impl Crdt for Skipping {
        type Update = ();
        fn apply(&mut self, (): &(), _: Writer) -> Result<(), ClockError> {
            Ok(())
        }
    }

    let outcome = TestCluster::<Skipping>::new().send(0, Request::update(ID, "x", ()));
    assert_eq!(outcome, Some(Err(Refusal::Unencodable)));
}

#[test]
fn stored_value_format_is_stable() {
    let mut cluster = TestCluster::<Counter>::new();
    let mut session = Default::default();
    cluster.run(2, Request::update(ID, "y", 1), &mut session);
    cluster.run(1, Request::update(ID, "x", 9), &mut session);

    let (format, authors) = ([1], [1, 1, 1, 1]);
    let (dependencies, counter) = ([2, 1, 1, b'y', 1, 2, 1], [1, 1, 1, 9, 0]);
    let stored = &cluster.store(1).store().versions(b"x").unwrap().siblings()[0].value;
    assert_eq!(**stored, [&format[..], &authors, &dependencies, &counter].concat());
}
