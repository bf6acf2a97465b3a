//! Crashes of the state machine after each event, in a cluster with a virtual clock.

use std::time::Duration;

use raft_core::transport::cluster::Cluster;
use raft_core::transport::{NodeId, RequestId};
use raft_core::{Config, Event, Raft, Request};

use super::file::File;
use crate::Failure;
use crate::machine::{self, Add, Command};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const LEADER: NodeId = IDS[0];
const FOLLOWER: NodeId = IDS[2];

fn config(id: NodeId) -> Config {
    Config::new(id, IDS).unwrap().kept_bytes_max(0)
}

/// The state of the leader, which never crashes.
fn state(cluster: &Cluster<Raft<Command>>) -> Result<Vec<Command>, Failure> {
    let database = File::new().open();
    for event in cluster.events(LEADER) {
        machine::apply(&database, event)?;
    }
    machine::snapshot(&database)
}

/// The keys are long, so that a restore has several chunks.
fn increment_all(cluster: &mut Cluster<Raft<Command>>) -> Result<(), Failure> {
    let session = cluster.running(LEADER)?.log().last().index.next().0;
    let add = |(sequence, key): (u64, &str)| {
        Command::Add(Add { session, sequence, key: key.repeat(400 << 10), amount: 1 })
    };
    let additions = (1..).zip(["a", "b", "c"]).map(add);
    let commands = [Command::OpenSession, Command::NewNodeId].into_iter().chain(additions);
    for (id, command) in (1..).map(RequestId).zip(commands) {
        cluster.request(LEADER, Request::Propose { id, command })?;
    }
    Ok(cluster.run(Duration::from_secs(1))?)
}

/// The follower receives entries, then a snapshot in several chunks, and then more entries.
fn cluster_after_catch_up() -> Result<Cluster<Raft<Command>>, Failure> {
    let mut cluster = Cluster::new(IDS, config).start()?;
    cluster.wake(LEADER)?;
    cluster.settle()?;
    increment_all(&mut cluster)?;

    cluster.partition(&[FOLLOWER]);
    increment_all(&mut cluster)?;
    let index = cluster.running(LEADER)?.applied();
    let commands = state(&cluster)?;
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

    let expected = state(&cluster)?;
    for count in 0..=events.len() {
        let database = File::new().open();
        events[..count].iter().try_for_each(|event| machine::apply(&database, event).map(drop))?;

        cluster.crash(FOLLOWER, 0)?;
        cluster.configure(FOLLOWER, config(FOLLOWER).last_applied(machine::applied(&database)?))?;
        cluster.restart(FOLLOWER)?;
        cluster.run(Duration::from_secs(1))?;
        for event in cluster.take_events(FOLLOWER) {
            machine::apply(&database, &event)?;
        }
        assert!(machine::snapshot(&database)? == expected, "wrong after {count} events");
    }
    Ok(())
}
