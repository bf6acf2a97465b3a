//! Crashes of the state machine after each event, in a cluster with a virtual clock.

use std::time::Duration;

use raft_core::transport::cluster::Cluster;
use raft_core::transport::{NodeId, RequestId};
use raft_core::{Config, Event, Raft, Request};

use super::file::File;
use crate::machine::{self, Add, View};
use crate::{Failure, IDS};

const LEADER: NodeId = IDS[0];
const FOLLOWER: NodeId = IDS[2];

fn config(id: NodeId) -> Config {
    Config::new(id, IDS).unwrap().kept_bytes_max(0)
}

/// The keys are long, so that a restore has several chunks.
fn counters(amount: u64) -> Vec<Add> {
    ["a", "b", "c"].into_iter().map(|key| Add { key: key.repeat(400 << 10), amount }).collect()
}

fn increment_all(cluster: &mut Cluster<Raft<Add>>) -> Result<(), Failure> {
    for (id, command) in (1..).map(RequestId).zip(counters(1)) {
        cluster.request(LEADER, Request::Propose { id, command })?;
    }
    Ok(cluster.run(Duration::from_secs(1))?)
}

/// The follower receives entries, then a snapshot in several chunks, and then more entries.
fn cluster_after_catch_up() -> Result<Cluster<Raft<Add>>, Failure> {
    let mut cluster = Cluster::new(IDS, config).start()?;
    cluster.wake(LEADER)?;
    cluster.settle()?;
    increment_all(&mut cluster)?;

    cluster.partition(&[FOLLOWER]);
    increment_all(&mut cluster)?;
    let index = cluster.running(LEADER)?.applied();
    let commands = counters(2);
    cluster
        .request(LEADER, Request::Snapshot { id: RequestId(0), index, commands, is_last: true })?;

    cluster.heal();
    increment_all(&mut cluster)?;
    Ok(cluster)
}

#[test]
fn machine_recovers_after_any_event() -> Result<(), Failure> {
    let mut cluster = cluster_after_catch_up()?;
    let events = cluster.take_events(FOLLOWER);
    assert!(events.iter().any(|event| matches!(event, Event::Restore { is_last: false, .. })));

    for count in 0..=events.len() {
        let database = File::default().open();
        machine::open(&database)?;
        events[..count].iter().try_for_each(|event| machine::apply(&database, event))?;

        cluster.crash(FOLLOWER, 0)?;
        cluster.configure(FOLLOWER, config(FOLLOWER).last_applied(machine::applied(&database)?))?;
        cluster.restart(FOLLOWER)?;
        cluster.run(Duration::from_secs(1))?;
        for event in cluster.take_events(FOLLOWER) {
            machine::apply(&database, &event)?;
        }
        assert!(
            View::open(&database)?.read(usize::MAX)? == counters(3),
            "wrong after {count} events"
        );
    }
    Ok(())
}
