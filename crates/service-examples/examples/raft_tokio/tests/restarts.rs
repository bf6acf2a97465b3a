//! Crashes of nodes under load, over TCP. The workload and the crashes are seeded; the timing is
//! real.
//!
//! After each crash:
//! - the reopened log has every acknowledged record, and equals its model, a [`Disk`];
//! - every node reads the same counters, with each acknowledged addition exactly once.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::transport::environment::{Choose, Disk, Seeded};
use raft_core::transport::{NodeId, Stored};
use raft_core::{Config, Record};
use tokio::task::{JoinHandle, JoinSet};

use super::file::{Crash, File};
use crate::client::{CallError, Client};
use crate::log::{self, Write};
use crate::machine::Add;
use crate::network::Network;
use crate::node::{Node, Trace};
use crate::storage::Storage;
use crate::{Failure, IDS, SNAPSHOT_ENTRIES, retry};

/// Enough for a snapshot of several chunks.
const KEYS: usize = 150;
const ROUNDS: usize = 16;
const NO_SNAPSHOTS: u64 = u64::MAX;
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
    let mut hosts = IDS.map(Host::new);
    let addresses =
        hosts.iter().map(|host| (host.id, host.listener.local_addr().unwrap())).collect();
    hosts.iter_mut().for_each(|host| host.start(&addresses, NO_SNAPSHOTS));
    let mut history = History::new();

    // The first crash precedes any snapshot, whose restore would hide entries that are applied
    // twice. The log has over 256 records, which text and little-endian keys would reorder.
    history.write(&hosts).await;
    for _ in 0..300 {
        commit_barrier(&hosts).await;
    }
    for host in &mut hosts {
        host.stop(crash).await;
    }
    hosts.iter_mut().for_each(|host| host.start(&addresses, SNAPSHOT_ENTRIES));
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
            history.write(&hosts).await;
        }
        hosts[victims].iter_mut().for_each(|host| host.start(&addresses, SNAPSHOT_ENTRIES));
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

/// One node, with everything that outlives its process.
struct Host {
    id: NodeId,
    listener: TcpListener,
    file: File,
    model: Arc<Mutex<Disk<Record<Add>>>>,
    client: Option<Client>,
    task: Option<JoinHandle<Result<(), Failure>>>,
}

impl Host {
    fn new(id: NodeId) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        Self {
            id,
            listener,
            file: File::default(),
            model: Arc::default(),
            client: None,
            task: None,
        }
    }

    fn start(&mut self, addresses: &BTreeMap<NodeId, SocketAddr>, snapshot_entries: u64) {
        let storage = Storage::open(self.file.open(), self.id, snapshot_entries).unwrap();
        check_reopened(&mut self.model.lock().unwrap(), &log::load(storage.database()).unwrap());

        // The port stays bound, so that nobody else takes it. Drop what arrived in the meantime.
        while self.listener.accept().is_ok() {}
        let listener = self.listener.try_clone().unwrap().try_into().unwrap();
        let network = Network::start(self.id, listener, addresses);

        // Small limits cause snapshot transfers in several chunks, and many records.
        let config = Config::new(self.id, IDS).unwrap().follower_reads();
        let config = config.kept_bytes_max(0).append_entries_max(16).unwrap();
        let config = config.outcome_timeout(Duration::from_millis(500));
        let (node, client) = Node::recover(config, storage, network).unwrap();
        let model = Arc::clone(&self.model);
        let running = node.run(move |trace| mirror(&mut model.lock().unwrap(), trace));
        self.task = Some(tokio::spawn(running));
        self.client = Some(client);
    }

    async fn stop(&mut self, crash: Crash) {
        self.file.fail_after(0);
        self.client = None;
        if let Err(error) = self.task.take().unwrap().await.unwrap() {
            assert!(error.to_string().contains("I/O error"), "{error}");
        }
        self.file = self.file.after(crash);
    }
}

fn mirror(model: &mut Disk<Record<Add>>, trace: Trace<'_>) {
    match trace {
        Trace::Write(Write { stored, keep_from }) => {
            model.append(stored.token, stored.record.clone(), *keep_from).unwrap();
        }
        Trace::Durable(token) => {
            while model.has_unsynced_up_to(token) {
                model.sync_next();
            }
        }
    }
}

fn check_reopened(model: &mut Disk<Record<Add>>, reopened: &[Stored<Record<Add>>]) {
    let newest = reopened.iter().map(|stored| stored.token).max().unwrap_or_default();
    assert!(newest >= model.durable_to(), "an acknowledged record is lost");

    // Any prefix of the unacknowledged records may have survived.
    mirror(model, Trace::Durable(newest));
    model.crash(model.unsynced());

    let tokens = |log: &[Stored<_>]| log.iter().map(|stored| stored.token.0).collect::<Vec<_>>();
    assert_eq!(tokens(reopened), tokens(model.durable()), "the log differs from its model");
    assert_eq!(reopened, model.durable());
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
            writers.spawn(write_keys(clients(hosts), first, amount));
        }
        for (key, result) in writers.join_all().await.into_iter().flatten() {
            match result {
                Ok(()) => self.counters[key].acknowledged |= amount,
                Err(_) => self.counters[key].unknown |= amount,
            }
        }
    }

    async fn check(&mut self, hosts: &[Host]) {
        commit_barrier(hosts).await;
        for (host, client) in hosts.iter().zip(clients(hosts)) {
            let mut reads = JoinSet::new();
            for key in 0..KEYS {
                let clients = [client.clone()];
                let name = key.to_string();
                reads.spawn(
                    async move { (key, retry(&clients, |it| it.get(&name)).await.unwrap()) },
                );
            }
            for (key, total) in reads.join_all().await {
                let Additions { acknowledged, unknown } = self.counters[key];
                assert_eq!(total & !unknown, acknowledged, "{} reads a wrong counter", host.id);

                // The first read settles the unknown outcomes, and the other nodes must agree.
                self.counters[key] = Additions { acknowledged: total, unknown: 0 };
            }
        }
    }
}

fn clients(hosts: &[Host]) -> Vec<Client> {
    hosts.iter().filter_map(|host| host.client.clone()).collect()
}

/// Commits an entry without effect. No earlier addition can take effect after it.
async fn commit_barrier(hosts: &[Host]) {
    for _ in 0..10 {
        match retry(&clients(hosts), |client| client.add("barrier", 0)).await {
            Ok(()) => return,
            Err(error) => assert_eq!(error, CallError::Unknown),
        }
    }
    panic!("the cluster commits nothing");
}

/// Adds to one writer's share of the keys. It gives up when the cluster seems to have no quorum.
async fn write_keys(
    clients: Vec<Client>,
    first: usize,
    amount: u64,
) -> Vec<(usize, Result<(), CallError>)> {
    let mut results = Vec::new();
    for key in (first..KEYS).step_by(WRITERS) {
        let name = key.to_string();
        let call = retry(&clients, |client| client.add(&name, amount));
        let Ok(result) = tokio::time::timeout(Duration::from_secs(1), call).await else {
            results.push((key, Err(CallError::Unknown)));
            break;
        };
        results.push((key, result));
    }
    results
}
