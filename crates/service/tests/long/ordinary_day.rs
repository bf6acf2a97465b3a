//! An ordinary day of three nodes on loopback, with default settings and a light load.
//!
//! Every step must succeed, no acknowledged write may be lost, and no warning may blame a healthy
//! node or name a wrong cause. The test records every `tracing` event of the levels `WARN` and
//! `ERROR`. [`Step::explains`] lists those that are true, and any other fails the test.
//!
//! A step ends when all members are ready and linked. So a warning is accepted only while its cause
//! lasts.

mod events;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::path::Path;
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Mutex, Weak};
use std::thread;
use std::time::Duration;

use events::Event;
use serde::{Deserialize, Serialize};
use service::{AtomicFile, Config, Context, Failure, Node, Service, Status};
use tempfile::TempDir;
use testkit::process::{poll, reserve_port, wait_for};

const INITIAL_MEMBERS: [u32; 3] = [1, 2, 3];
const NEW_MEMBER: u32 = 4;

/// The pause after each write.
const PAUSE: Duration = Duration::from_millis(20);
/// Each step continues for this many writes after the cluster is healthy, for late warnings.
const WRITES_PER_STEP: usize = 50;

const DOCUMENTS: usize = 16;
const DOCUMENT_BYTES: usize = 128 << 10;
/// More than the 16 MiB of entries that a node keeps before its snapshot.
const MISSED_BYTES_MIN: usize = 24 << 20;

#[test]
#[ignore = "takes half a minute: see `cargo xtask integration`"]
fn ordinary_day_raises_only_true_warnings() {
    let mut day = Day::new();
    day.found_cluster();
    for id in INITIAL_MEMBERS {
        day.restart(id);
    }
    day.restart_after_long_absence(day.follower());
    day.transfer_leadership(day.follower());
    day.add(NEW_MEMBER);
    day.remove(day.follower());
    day.back_up_and_restore();

    day.check_writes();
    assert!(day.unexplained.is_empty(), "wrong warnings:\n{}", day.unexplained.join("\n"));
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Found,
    /// A restart of this node, which gives it the cluster ID.
    Restart(u32),
    /// A restart of this node, after which it needs a snapshot.
    LongAbsence(u32),
    Transfer,
    Add,
    Remove(u32),
    Backup,
}

impl Step {
    /// Whether a warning is true during this step.
    fn explains(self, event: &Event) -> bool {
        let is_link_down = |id| event.has("message", "link down") && event.has("peer", id);
        let lacks_cluster_id =
            |id| event.has("kind", "cluster-id-unstated") && event.has("node", id);

        match self {
            // No node can be configured with the ID before the cluster has generated it.
            Self::Found => INITIAL_MEMBERS.into_iter().any(lacks_cluster_id),
            // The node is down. It and the later ones have not been restarted with the ID yet.
            Self::Restart(id) => is_link_down(id) || (id..NEW_MEMBER).any(lacks_cluster_id),
            // The node is down. It is not slow, so `follower-outrun` would be wrong.
            Self::LongAbsence(id) => is_link_down(id),
            // The removed node stops with `Failure::Removed`.
            Self::Remove(id) => event.has("message", "node failed") && event.has("node", id),
            Self::Transfer | Self::Add | Self::Backup => false,
        }
    }
}

#[derive(Default, Deserialize, Serialize)]
struct Store {
    numbers: Vec<u64>,
    documents: BTreeMap<usize, String>,
}

#[derive(Deserialize, Serialize)]
enum Command {
    Append(u64),
    Put(usize, String),
}

impl Service for Store {
    type Command = Command;
    type Reply = ();

    fn apply(&mut self, command: Command, _: Context) {
        match command {
            Command::Append(number) => self.numbers.push(number),
            Command::Put(key, document) => drop(self.documents.insert(key, document)),
        }
    }
}

/// The state that the operator shares with the client.
#[derive(Default)]
struct Cluster {
    running: BTreeMap<u32, Node<Store>>,
    acknowledged: BTreeSet<u64>,
}

/// The light load: appends numbers at each running node in turn, until the cluster is dropped.
fn run_client(cluster: &Weak<Mutex<Cluster>>) {
    for number in 0.. {
        thread::sleep(PAUSE);
        let Some(cluster) = cluster.upgrade() else { return };
        let node = cluster.lock().unwrap().running.values().cycle().nth(number as usize).cloned();

        // A node that stops meanwhile fails the write.
        if node.is_some_and(|node| node.write_blocking(Command::Append(number)).is_ok()) {
            cluster.lock().unwrap().acknowledged.insert(number);
        }
    }
}

struct Day {
    cluster: Arc<Mutex<Cluster>>,
    cluster_id: Option<NonZeroU64>,
    addresses: BTreeMap<u32, String>,
    data: TempDir,
    events: Receiver<Event>,
    /// The events of the earlier steps.
    history: Vec<Event>,
    unexplained: Vec<String>,
}

/// The steps.
impl Day {
    fn found_cluster(&mut self) {
        INITIAL_MEMBERS.into_iter().for_each(|id| self.start(id));
        self.cluster_id = Some(wait_for("a cluster ID", || self.node(1).cluster_id()));
        self.finish(Step::Found);
    }

    fn restart(&mut self, id: u32) {
        self.stop(id);
        self.start(id);
        self.finish(Step::Restart(id));
    }

    fn restart_after_long_absence(&mut self, id: u32) {
        // Its own disk has no snapshot, so one that it loads has come from a peer.
        let status = self.node(id).status();
        assert_eq!((status.snapshots_taken, status.snapshots_loaded), (0, 0));
        self.stop(id);

        // The documents overwrite each other, so the log grows and the state stays small.
        let leader = self.node(self.leader());
        let has_compacted = || self.statuses().iter().all(|status| status.snapshots_taken > 0);
        let mut count = 0;
        while count * DOCUMENT_BYTES < MISSED_BYTES_MIN || !has_compacted() {
            let put = Command::Put(count % DOCUMENTS, "x".repeat(DOCUMENT_BYTES));
            leader.write_blocking(put).unwrap();
            count += 1;
            thread::sleep(PAUSE);
        }

        self.start(id);
        let earlier_events = self.history.len();
        self.finish(Step::LongAbsence(id));
        assert!(self.history.len() > earlier_events, "no node has reported the absence");
        assert!(self.node(id).status().snapshots_loaded > 0, "node {id} needed no snapshot");
    }

    fn transfer_leadership(&mut self, id: u32) {
        let node = self.node(self.leader());
        node.transfer_leadership_blocking(id).unwrap();
        assert_eq!(self.leader(), id);
        self.finish(Step::Transfer);
    }

    fn add(&mut self, id: u32) {
        self.start(id);
        self.node(1).add_blocking(id, &self.addresses[&id]).unwrap();
        self.finish(Step::Add);
    }

    fn remove(&mut self, id: u32) {
        self.node(NEW_MEMBER).remove_blocking(id).unwrap();

        let removed = self.cluster.lock().unwrap().running.remove(&id).unwrap();
        wait_for("the exit", || {
            (removed.status().unready_reason == Some("the node is stopping")).then_some(())
        });
        assert_eq!(removed.stopped_blocking(), Err(Failure::Removed));
        self.finish(Step::Remove(id));
    }

    fn back_up_and_restore(&mut self) {
        let path = self.data.path().join("backup");
        let acknowledged = self.acknowledged();
        let mut file = AtomicFile::create(&path).unwrap();
        self.node(self.follower()).backup_blocking(&mut file).unwrap();
        file.commit().unwrap();

        assert_has_writes(&restore(&path), &acknowledged);
        self.finish(Step::Backup);
    }

    fn check_writes(&self) {
        let acknowledged = self.acknowledged();
        for status in self.statuses() {
            assert_has_writes(&self.node(status.id), &acknowledged);
        }
    }
}

impl Day {
    fn new() -> Self {
        let cluster = Arc::default();
        let shared = Arc::downgrade(&cluster);
        thread::spawn(move || run_client(&shared));

        Self {
            cluster,
            cluster_id: None,
            addresses: (1..=NEW_MEMBER).map(|id| (id, reserve_address())).collect(),
            data: tempfile::tempdir().unwrap(),
            events: events::record(),
            history: Vec::new(),
            unexplained: Vec::new(),
        }
    }

    fn start(&self, id: u32) {
        let data = self.data.path().join(id.to_string());
        let mut config = Config::new("day", id, &self.addresses[&id], data)
            .initial_members(INITIAL_MEMBERS.map(|id| (id, &self.addresses[&id])));
        if let Some(cluster_id) = self.cluster_id {
            config = config.cluster_id(cluster_id);
        }

        let node = Node::start(config).unwrap();
        self.cluster.lock().unwrap().running.insert(id, node);
    }

    /// Shuts a node down, and waits until the others have noticed.
    fn stop(&self, id: u32) {
        let node = self.cluster.lock().unwrap().running.remove(&id).unwrap();
        node.shutdown_blocking().unwrap();

        self.wait_for_all(|status| {
            status.members.iter().any(|member| member.id == id && member.link_error.is_some())
        });
    }

    /// Waits until the cluster is healthy and serves the client, and checks the step's warnings.
    fn finish(&mut self, step: Step) {
        let running: Vec<u32> = self.statuses().iter().map(|status| status.id).collect();
        self.wait_for_all(|status| {
            let members = status.members.iter();
            status.is_ready
                && members.clone().map(|member| &member.id).eq(&running)
                && members.clone().all(|member| member.is_voter && member.link_error.is_none())
        });
        let count = self.acknowledged().len() + WRITES_PER_STEP;
        wait_for("more writes", || (self.acknowledged().len() >= count).then_some(()));

        // The statuses come first, so that the events of their warnings have been recorded.
        let statuses = self.statuses();
        for event in self.events.try_iter() {
            if !step.explains(&event) {
                self.unexplained.push(format!("{step:?}: {event:?}"));
            }
            self.history.push(event);
        }

        // A lasting problem can also appear in a status without an event.
        for Status { id, warnings, .. } in statuses {
            for warning in warnings {
                let is_its_event = |it: &Event| it.has("node", id) && it.has("kind", warning.kind);
                if !self.history.iter().any(is_its_event) {
                    self.unexplained.push(format!("{step:?}: node {id}: {warning:?}"));
                }
            }
        }
    }

    #[track_caller]
    fn wait_for_all(&self, holds: impl Fn(&Status) -> bool) {
        poll(|| match self.statuses().iter().find(|status| !holds(status)) {
            Some(status) => Err(format!("{status:#?}")),
            None => Ok(()),
        });
    }

    fn leader(&self) -> u32 {
        wait_for("a leader that all nodes follow", || {
            let statuses = self.statuses();
            let leader = statuses.iter().find(|status| status.leader == Some(status.id))?.id;
            statuses.iter().all(|status| status.leader == Some(leader)).then_some(leader)
        })
    }

    /// The follower with the lowest ID.
    fn follower(&self) -> u32 {
        let leader = self.leader();
        self.statuses().iter().map(|status| status.id).find(|&id| id != leader).unwrap()
    }

    fn node(&self, id: u32) -> Node<Store> {
        self.cluster.lock().unwrap().running[&id].clone()
    }

    fn statuses(&self) -> Vec<Status> {
        self.cluster.lock().unwrap().running.values().map(Node::status).collect()
    }

    fn acknowledged(&self) -> BTreeSet<u64> {
        self.cluster.lock().unwrap().acknowledged.clone()
    }
}

/// A loopback address that stays reserved while its node is down and rejects connections.
fn reserve_address() -> String {
    let candidates: Vec<u16> = (31_000..31_100).collect();
    format!("127.0.0.1:{}", reserve_port(&candidates, &[0]))
}

/// Starts a new cluster of one node from a backup.
fn restore(backup: &Path) -> Node<Store> {
    let data = backup.with_file_name("restored");
    let address = reserve_address();
    let config = Config::new("day", 1, &address, data).initial_members([(1, &address)]);
    Node::start(config.restore(backup)).unwrap()
}

#[track_caller]
fn assert_has_writes(node: &Node<Store>, acknowledged: &BTreeSet<u64>) {
    let read = |store: &Store| (store.numbers.clone(), store.documents.len());
    let (numbers, documents) = node.read_blocking(read).unwrap();
    assert_eq!(documents, DOCUMENTS);

    let distinct: BTreeSet<u64> = numbers.iter().copied().collect();
    assert_eq!(distinct.len(), numbers.len(), "a write was applied twice");
    let lost: Vec<_> = acknowledged.difference(&distinct).collect();
    assert!(lost.is_empty(), "acknowledged writes were lost: {lost:?}");
}
