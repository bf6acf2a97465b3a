//! Limits that change between restarts, or differ between nodes.

use std::time::Duration;

use kv::{Ask, Command, Config, Event, Operation, Rejection, Reply};
use raft_core::{Batch, Record};
use transport::NodeId;

use crate::harness::{Harness, Tracker, append, config, put};

const SECOND: Duration = Duration::from_secs(1);

/// Allows this many sessions, and values of this many bytes.
fn limited(config: Config, limit: usize) -> Config {
    config.sessions_max(limit).unwrap().value_bytes_max(limit).unwrap()
}

fn restart(harness: &mut Harness, id: NodeId, change: impl Fn(Config) -> Config) {
    harness.run_for(SECOND);
    harness.crash(id);
    let count = harness.nodes().len().try_into().unwrap();
    harness.configure(id, change(config(id.0, count))).unwrap();
    harness.restart(id);
    harness.run_for(2 * SECOND);
}

#[test]
fn lower_limits_keep_acknowledged_writes() {
    let mut harness = Harness::new(3, 1);
    let [first, ..] = [(); 3].map(|()| harness.session());
    harness.call(put(first, 1, "x", "long"));
    harness.call(append(first, 2, "x", " value"));
    harness.call(append(first, 3, "long key", "1"));

    for id in harness.ids() {
        restart(&mut harness, id, |config| limited(config, 2).key_bytes_max(2).unwrap());
    }
    assert_eq!(harness.get("x"), Some("long value".into()));
    let leader = harness.await_leader();
    assert_eq!(harness.kv(leader).machine().get(b"long key"), Some(&"1".into()));

    // The lower limits apply from here on.
    harness.call(put(first, 4, "x", "12"));
    let event = harness.call_node(leader, append(first, 5, "x", "3"));
    let expected = Rejection::ValueTooLong { bytes_max: 2 };
    assert!(matches!(event, Event::Rejected { rejection, .. } if rejection == expected));
    harness.session();
    assert_eq!(harness.kv(leader).machine().sessions_len(), 2);
}

#[test]
fn higher_limit_revives_no_rejected_append() {
    let (mut harness, id) = (Harness::with(1, 3, |config| limited(config, 2)), NodeId(1));
    let session = harness.session();
    harness.call(put(session, 1, "x", "12"));
    assert!(matches!(harness.call_node(id, append(session, 2, "x", "3")), Event::Rejected { .. }));

    restart(&mut harness, id, |config| limited(config, 100));
    assert_eq!(harness.get("x"), Some("12".into()));
    assert_eq!(harness.call(append(session, 3, "x", "4")), Reply::Written);
    assert_eq!(harness.kv(id).snapshots(), (0, 0));
}

/// The harness compares the machines after every step.
#[test]
fn limits_can_rise_node_by_node() {
    let mut harness = Harness::with(3, 2, |config| limited(config, 2));
    let session = harness.session();
    let raised = harness.await_leader();
    restart(&mut harness, raised, |config| limited(config, 100));
    if harness.await_leader() != raised {
        harness.call(Ask::Transfer { to: Some(raised) });
    }

    harness.call(put(session, 1, "x", "long"));
    harness.call(append(session, 2, "x", " value"));
    harness.run_for(SECOND);
    harness.crash(raised);
    assert_eq!(harness.get("x"), Some("long value".into()));
}

/// A single node with the log of a release that wrote no limits: a put of `x`, and an append to `y`.
fn upgraded(limit: usize) -> Harness {
    let (mut harness, id) = (Harness::new(1, 4), NodeId(1));
    let session = harness.session();
    harness.call(put(session, 1, "x", "long value"));
    harness.call(append(session, 2, "y", "long value"));
    harness.crash(id);

    let strip = |command: &Command| match command.clone() {
        Command::OpenWithin { .. } => Command::Open,
        Command::ExecuteWithin { session, sequence, operation, .. } => {
            assert!(matches!(operation, Operation::Append { .. }));
            Command::Execute { session, sequence, operation }
        }
        other => other,
    };
    let records = harness.nodes()[&id].disk().durable().iter().map(|it| match &it.record {
        Record::Append(batch) if !batch.entries().is_empty() => {
            let commands: Vec<_> = batch.entries().iter().map(strip).collect();
            Record::Append(Batch::commands(batch.term(), batch.first(), commands).unwrap())
        }
        other => other.clone(),
    });
    let records: Vec<_> = records.collect();
    harness.replace_disk(id, records).unwrap();
    harness.monitor = Tracker::default();
    harness.configure(id, limited(config(id.0, 1), limit)).unwrap();
    harness.restart(id);
    harness
}

#[test]
fn limits_can_change_after_an_upgrade() {
    let mut harness = upgraded(20);
    restart(&mut harness, NodeId(1), |config| limited(config, 2));
    assert_eq!(harness.get("y"), Some("long value".into()));
}

#[test]
fn old_put_survives_a_lower_limit_at_the_upgrade() {
    assert_eq!(upgraded(2).get("x"), Some("long value".into()));
}
