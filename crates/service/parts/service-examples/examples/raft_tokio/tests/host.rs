//! A node on a simulated file and a real socket. Each start compares its log with a model.

use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::Record;
use raft_core::transport::environment::{Disk, Seeded};
use raft_core::transport::{NodeId, Stored};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::file::{Crash, File};
use crate::Failure;
use crate::client::Client;
use crate::directory::Identity;
use crate::log::{self, Write};
use crate::machine::Command;
use crate::node::{Node, Trace};
use crate::protocol::{CallError, Connection, Hello, Request, Response};

pub(super) const NO_SNAPSHOTS: u64 = u64::MAX;

/// One node, with everything that outlives its process.
pub(super) struct Host {
    pub(super) identity: Identity,
    pub(super) file: File,
    pub(super) model: Arc<Mutex<Disk<Record<Command>>>>,
    listener: TcpListener,
    random: Seeded,
    running: Option<Running>,
}

struct Running {
    stop: oneshot::Sender<()>,
    task: JoinHandle<Result<(), Failure>>,
}

impl Host {
    /// Starts a cluster of voters.
    pub(super) async fn cluster(size: u32, snapshot_entries: u64) -> Vec<Self> {
        let mut hosts: Vec<Self> = (1..=size).map(NodeId).map(Self::new).collect();
        hosts[0].start(snapshot_entries);

        let mut client = client(&hosts);
        for host in &mut hosts[1..] {
            host.identity = client.register(host.identity.address).await.unwrap();
            host.start(snapshot_entries);
            client.add_member(host.identity.id).await.unwrap();
        }
        hosts
    }

    fn new(id: NodeId) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        Self {
            identity: Identity { cluster: 7, id, address: listener.local_addr().unwrap() },
            file: File::new(),
            model: Arc::default(),
            listener,
            random: Seeded::new(id.0.into()),
            running: None,
        }
    }

    pub(super) fn start(&mut self, snapshot_entries: u64) {
        let database = self.file.open();
        check_reopened(&mut self.model.lock().unwrap(), &log::load(&database).unwrap());

        // The port stays bound, so that nobody else takes it. Drop what arrived in the meantime.
        while self.listener.accept().is_ok() {}
        let listener = self.listener.try_clone().unwrap().try_into().unwrap();

        // Small limits cause snapshot transfers in several chunks, and many records.
        let config = self.identity.config().unwrap();
        let config = config.kept_bytes_max(0).append_entries_max(16).unwrap();
        let config =
            config.timeouts(Duration::from_millis(30), Duration::from_millis(150)).unwrap();
        let node = Node::recover(self.identity, config, database, snapshot_entries).unwrap();

        let model = Arc::clone(&self.model);
        let trace = move |trace: Trace<'_>| mirror(&mut model.lock().unwrap(), trace);
        let (stop, stopped) = oneshot::channel();
        let task = tokio::spawn(node.run(listener, async { _ = stopped.await }, trace));
        self.running = Some(Running { stop, task });
    }

    pub(super) async fn stop(&mut self, crash: Crash) {
        self.file.fail_after(0);
        let Running { stop, task } = self.running.take().unwrap();
        drop(stop);
        if let Err(error) = task.await.unwrap() {
            assert!(error.to_string().contains("I/O error"), "{error}");
        }
        self.file = self.file.after(crash, &mut self.random);
    }

    /// Sends a request to exactly this node, until that does not reject it.
    pub(super) async fn call(&self, request: Request) -> Response {
        let (mut connection, _) =
            Connection::dial(self.identity.address, Hello::Client).await.unwrap();
        for _ in 0..1_000 {
            connection.send(&request).await.unwrap();
            match connection.receive().await.unwrap().unwrap() {
                Err(CallError::Rejected { .. }) => {
                    tokio::time::sleep(Duration::from_millis(20)).await
                }
                response => return response,
            }
        }
        panic!("{} keeps rejecting a request", self.identity);
    }
}

pub(super) fn client(hosts: &[Host]) -> Client {
    let running = hosts.iter().filter(|host| host.running.is_some());
    Client::new(running.map(|host| host.identity.address).collect())
}

fn mirror(model: &mut Disk<Record<Command>>, trace: Trace<'_>) {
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

fn check_reopened(model: &mut Disk<Record<Command>>, reopened: &[Stored<Record<Command>>]) {
    let newest = reopened.iter().map(|stored| stored.token).max().unwrap_or_default();
    assert!(newest >= model.durable_to(), "an acknowledged record is lost");

    // Any prefix of the unacknowledged records may have survived.
    mirror(model, Trace::Durable(newest));
    model.crash(model.unsynced());

    let tokens = |log: &[Stored<_>]| log.iter().map(|stored| stored.token.0).collect::<Vec<_>>();
    assert_eq!(tokens(reopened), tokens(model.durable()), "the log differs from its model");
    assert_eq!(reopened, model.durable());
}
