//! Crashes of nodes under load, over TCP. The workload and the crashes are seeded; the timing is
//! real.
//!
//! After each crash:
//! - the reopened log has every acknowledged record, and equals its model;
//! - every node reads the same counters, with each acknowledged addition exactly once.

use std::time::Duration;

use raft_core::Record;
use raft_core::transport::environment::{Choose, Seeded};
use tokio::task::JoinSet;

use super::file::Crash;
use super::host::{Host, NO_SNAPSHOTS, client};
use crate::client::Client;
use crate::protocol::{CallError, Request, Value};

/// Enough for a snapshot of several chunks.
const KEYS: usize = 150;
const ROUNDS: usize = 16;
const SNAPSHOT_ENTRIES: u64 = 16;
const WRITERS: usize = 10;

#[tokio::test]
#[ignore = "waits for real elections"]
async fn storage_survives_kills() {
    run(Crash::Kill).await;
}

#[tokio::test]
#[ignore = "waits for real elections"]
async fn storage_survives_power_losses() {
    run(Crash::PowerLoss).await;
}

async fn run(crash: Crash) {
    let mut random = Seeded::new(1);
    let mut hosts = Host::cluster(3, NO_SNAPSHOTS).await;
    let mut history = History::new();

    // The first crash precedes any snapshot, whose restore would hide entries that are applied
    // twice. The log has over 256 records, which text and little-endian keys would reorder. They
    // share one session, because expired sessions would hide such entries too.
    history.write(&hosts).await;
    let mut filler = client(&hosts);
    for _ in 0..300 {
        filler.add("filler", 0).await.unwrap();
    }
    for host in &mut hosts {
        host.stop(crash).await;
    }
    hosts.iter_mut().for_each(|host| host.start(SNAPSHOT_ENTRIES));
    history.check(&hosts).await;

    for round in 0..ROUNDS {
        history.write(&hosts).await;

        // Each node crashes alone, and then all three together.
        let victims = match round % 4 {
            3 => 0..3,
            one => one..one + 1,
        };
        hosts[victims.clone()].iter().for_each(|host| host.file.fail_after(random.choose(80)));
        history.write(&hosts).await;
        for host in &mut hosts[victims.clone()] {
            host.stop(crash).await;
        }

        // The others compact their logs, so a single victim needs a snapshot.
        if victims.len() == 1 {
            commit_barrier(&hosts).await;
            history.write(&hosts).await;
        }
        hosts[victims].iter_mut().for_each(|host| host.start(SNAPSHOT_ENTRIES));
        history.check(&hosts).await;
    }

    for host in &mut hosts {
        host.stop(crash).await;
        let model = host.model.lock().unwrap();
        assert!(
            matches!(model.durable()[0].record, Record::Checkpoint(_)),
            "no snapshot was taken"
        );
    }
}

/// What the clients know. Each pass adds another power of two to every counter, so the bits of a
/// counter show which additions it includes.
struct History {
    counters: [Additions; KEYS],
    passes: u32,
}

#[derive(Clone, Copy, Default)]
struct Additions {
    acknowledged: u64,
    unknown: u64,
}

impl History {
    fn new() -> Self {
        Self { counters: [Additions::default(); KEYS], passes: 0 }
    }

    async fn write(&mut self, hosts: &[Host]) {
        let amount = 1 << self.passes;
        self.passes += 1;

        let mut writers = JoinSet::new();
        for first in 0..WRITERS {
            writers.spawn(write_keys(client(hosts), first, amount));
        }
        for (key, result) in writers.join_all().await.into_iter().flatten() {
            match result {
                Ok(_) => self.counters[key].acknowledged |= amount,
                Err(_) => self.counters[key].unknown |= amount,
            }
        }
    }

    async fn check(&mut self, hosts: &[Host]) {
        commit_barrier(hosts).await;
        for host in hosts {
            for key in 0..KEYS {
                let response = host.call(Request::Get(key.to_string())).await;
                let Ok(Value::Number(total)) = response else { panic!("{response:?}") };
                let Additions { acknowledged, unknown } = self.counters[key];
                assert_eq!(
                    total & !unknown,
                    acknowledged,
                    "{} reads a wrong counter",
                    host.identity
                );

                // The first read settles the unknown outcomes, and the other nodes must agree.
                self.counters[key] = Additions { acknowledged: total, unknown: 0 };
            }
        }
    }
}

/// Commits an entry without effect. No earlier addition can take effect after it.
async fn commit_barrier(hosts: &[Host]) {
    client(hosts).add("barrier", 0).await.unwrap();
}

/// Adds to one writer's share of the keys. It gives up when the cluster seems to have no quorum.
async fn write_keys(
    mut client: Client,
    first: usize,
    amount: u64,
) -> Vec<(usize, Result<u64, CallError>)> {
    let mut results = Vec::new();
    for key in (first..KEYS).step_by(WRITERS) {
        let name = key.to_string();
        let call = client.add(&name, amount);
        let Ok(result) = tokio::time::timeout(Duration::from_secs(1), call).await else {
            results.push((key, Err(CallError::Unknown)));
            break;
        };
        results.push((key, result));
    }
    results
}
