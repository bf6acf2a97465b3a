//! An ordinary day of three servers, with default settings and a light load.
//!
//! Every step must succeed, no acknowledged write may be lost, and no warning may blame a healthy
//! node or name a wrong cause. The test reads every warning and error in the logs of all nodes.
//! [`Step::explains`] lists those that are true, and any other fails the test.
//!
//! A step ends when `ctl status` finds no problem. So a warning is accepted only while its cause
//! lasts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use std::thread;
use std::time::Duration;

use crate::harness::{
    Client, Node, Outcome, Site, ctl, ctl_until, memory_dir, request, reserve_port, wait_for,
    wait_for_reply,
};

const INITIAL_MEMBERS: [usize; 3] = [1, 2, 3];
const NEW_MEMBER: usize = 4;

/// The pause after each write.
const PAUSE: Duration = Duration::from_millis(20);
/// Each step continues for this many writes after the cluster is healthy, because a node checks its
/// peers only once a second.
const WRITES_PER_STEP: usize = 100;

const DOCUMENTS: usize = 16;
const DOCUMENT_BYTES: usize = 128 << 10;
/// More than the 16 MiB of entries that a node keeps before its snapshot.
const MISSED_BYTES_MIN: usize = 24 << 20;

#[test]
#[ignore = "takes a minute: see `cargo xtask integration`"]
fn ordinary_day_logs_only_true_warnings() {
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
    Restart(usize),
    /// A restart of this node, after which it needs a snapshot.
    LongAbsence(usize),
    Transfer,
    Add,
    Remove(usize),
    Backup,
}

impl Step {
    /// Whether a warning in the log of `node` is true during this step.
    fn explains(self, node: usize, line: &str) -> bool {
        let is_link_down = |id| line.contains(&format!("no link to node {id} at"));
        let lacks_cluster_id = line.contains("the initial members would found a second cluster");

        match self {
            // No node can be configured with the ID before the cluster has generated it.
            Self::Found => lacks_cluster_id,
            // The node is down. It and the later ones have not been restarted with the ID yet.
            Self::Restart(id) => is_link_down(id) || (lacks_cluster_id && node >= id),
            // The node is down. It is not slow, so "does not keep up" would be wrong.
            Self::LongAbsence(id) => is_link_down(id),
            // The removed node exits, and says why. The others have nothing to report.
            Self::Remove(id) => {
                let reason = format!("node {id} was removed from its cluster");
                node == id && (line.contains("ends by itself") || line.contains(&reason))
            }
            Self::Transfer | Self::Add | Self::Backup => false,
        }
    }
}

/// The light load: appends numbers at each node in turn, until `acknowledged` is dropped.
fn run_client(ports: [u16; 4], acknowledged: &Weak<Mutex<BTreeSet<u64>>>) {
    for (number, port) in (0..).zip(ports.into_iter().cycle()) {
        let Some(acknowledged) = acknowledged.upgrade() else { return };

        // A node that is down or stops meanwhile fails the write.
        if request(port, &format!("RPUSH numbers {number}")).starts_with(':') {
            acknowledged.lock().expect("no panic").insert(number);
        }
        thread::sleep(PAUSE);
    }
}

/// One run of a node's process.
struct Run {
    id: usize,
    node: Node,
    checked_lines: usize,
}

struct Day {
    /// Every run, including those that have ended.
    runs: Vec<Run>,
    /// For each running node, its position in `runs`.
    running: BTreeMap<usize, usize>,
    site: Site,
    ports: [u16; 4],
    cluster_id: Option<String>,
    acknowledged: Arc<Mutex<BTreeSet<u64>>>,
    unexplained: Vec<String>,
}

/// The steps.
impl Day {
    fn found_cluster(&mut self) {
        INITIAL_MEMBERS.into_iter().for_each(|id| self.start(id));
        let cluster_id = || Some(self.node(1).request("CLUSTER ID")).filter(|id| id.len() == 16);
        self.cluster_id = Some(wait_for("a cluster ID", cluster_id));
        self.finish(Step::Found);
    }

    fn restart(&mut self, id: usize) {
        self.stop(id);
        self.start(id);
        self.finish(Step::Restart(id));
    }

    fn restart_after_long_absence(&mut self, id: usize) {
        // Its own disk has no snapshot, so one that it loads has come from a peer.
        assert_eq!(self.number(id, "raft_snapshots_taken"), 0);
        assert_eq!(self.number(id, "raft_snapshots_loaded"), 0);
        self.stop(id);

        // The documents overwrite each other, so the log grows and the state stays small.
        let leader = self.leader();
        let mut client = Client::connect(self.port(leader)).expect("a node");
        let has_snapshot = |&id: &usize| self.number(id, "raft_snapshots_taken") > 0;
        let mut count = 0;
        while count * DOCUMENT_BYTES < MISSED_BYTES_MIN || !self.running.keys().all(has_snapshot) {
            let key = (count % DOCUMENTS).to_string();
            client.ask(&[b"SET", key.as_bytes(), &vec![b'x'; DOCUMENT_BYTES]]);
            count += 1;
            thread::sleep(PAUSE);
        }

        // The absence lasts until the others report it, which also shows that their logs are read.
        for &other in self.running.keys() {
            self.node(other).wait(&format!("no link to node {id}"), Node::log);
        }
        for line in self.ctl(&["status", "--json"]).expect(1, &[]).lines() {
            let row: serde_json::Value = serde_json::from_str(line).expect("an object");
            assert_eq!(row["problems"] != serde_json::json!([]), row["node"] == id, "{row}");
        }

        self.start(id);
        self.finish(Step::LongAbsence(id));
        assert!(self.number(id, "raft_snapshots_loaded") > 0, "node {id} needed no snapshot");
    }

    fn transfer_leadership(&mut self, id: usize) {
        self.ctl(&["transfer", &id.to_string()]).expect(0, &[&format!("node {id} leads")]);
        self.finish(Step::Transfer);
    }

    fn add(&mut self, id: usize) {
        self.start(id);
        self.node(id).wait(&format!("node {id} is a member"), Node::log);
        self.finish(Step::Add);
    }

    fn remove(&mut self, id: usize) {
        self.ctl(&["remove", &id.to_string()]).expect(0, &[]);

        let run = self.running.remove(&id).expect("a running node");
        wait_for("the exit", || (!self.runs[run].node.is_running()).then_some(()));
        self.finish(Step::Remove(id));
    }

    fn back_up_and_restore(&mut self) {
        let file = self.site.path().join("backup.resp");
        let file = file.to_str().expect("UTF-8");
        let acknowledged = self.acknowledged();
        self.ctl(&["backup", file]).expect(0, &[]);

        // The backup is restored into a new cluster of one node.
        let port = reserve_port();
        let options = ["--data=restored", &format!("--port={port}")];
        let node = self.site.serve("restored", port, &options, &[]);
        wait_for_reply(port, "DBSIZE", ":0");
        ctl(port, &["restore", file]).expect(0, &[]);
        assert_has_writes(&node, &acknowledged);

        self.runs.push(Run { id: 1, node, checked_lines: 0 });
        self.finish(Step::Backup);
    }

    fn check_writes(&self) {
        let acknowledged = self.acknowledged();
        for &id in self.running.keys() {
            assert_has_writes(self.node(id), &acknowledged);
        }
    }
}

impl Day {
    fn new() -> Self {
        // On a shared disk, other tests could cause a true warning about a stalled write.
        let site = Site::in_dir(memory_dir());
        let ports = [site.ports[0], site.ports[1], site.ports[2], reserve_port()];

        let acknowledged = Arc::default();
        let shared = Arc::downgrade(&acknowledged);
        thread::spawn(move || run_client(ports, &shared));

        Self {
            runs: Vec::new(),
            running: BTreeMap::new(),
            site,
            ports,
            cluster_id: None,
            acknowledged,
            unexplained: Vec::new(),
        }
    }

    fn start(&mut self, id: usize) {
        let address = |id| format!("127.0.0.1:{}", self.port(id));
        let mut options = vec![
            format!("--initial-members={}", INITIAL_MEMBERS.map(address).join(",")),
            format!("--advertise={}", address(id)),
            format!("--data={id}"),
        ];
        options.extend(self.cluster_id.iter().map(|id| format!("--cluster-id={id}")));
        let options: Vec<&str> = options.iter().map(String::as_str).collect();

        let run = self.runs.len();
        let node = self.site.serve(&format!("node-{id}-run-{run}"), self.port(id), &options, &[]);
        self.runs.push(Run { id, node, checked_lines: 0 });
        self.running.insert(id, run);
    }

    fn stop(&mut self, id: usize) {
        let run = self.running.remove(&id).expect("a running node");
        assert_eq!(self.runs[run].node.terminate(), Some(0));
    }

    /// Waits until the cluster is healthy and serves the client, and checks the step's warnings.
    fn finish(&mut self, step: Step) {
        for &id in self.running.keys() {
            let status = ctl_until(0, self.port(id), &["status", "--json"]);
            assert_eq!(status.lines().count(), self.running.len(), "{status}");
            assert_eq!(self.number(id, "raft_node_id"), id);
        }
        let count = self.acknowledged().len() + WRITES_PER_STEP;
        wait_for("more writes", || (self.acknowledged().len() >= count).then_some(()));

        for Run { id, node, checked_lines } in &mut self.runs {
            let log = node.log();
            let complete_lines = log.split_inclusive('\n').filter(|line| line.ends_with('\n'));
            for line in complete_lines.skip(*checked_lines).map(str::trim_end) {
                *checked_lines += 1;

                let is_warning = line.contains("warning: ") || line.contains("error: ");
                if is_warning && !step.explains(*id, line) {
                    self.unexplained.push(format!("{step:?}, node {id}: {line}"));
                }
            }
        }
    }

    fn ctl(&self, args: &[&str]) -> Outcome {
        ctl(self.port(self.leader()), args)
    }

    fn leader(&self) -> usize {
        let leads = |&id: &usize| self.node(id).request("INFO").contains("raft_role:leader");
        wait_for("a leader", || self.running.keys().copied().find(leads))
    }

    /// The follower with the lowest ID.
    fn follower(&self) -> usize {
        let leader = self.leader();
        self.running.keys().copied().find(|&id| id != leader).expect("a follower")
    }

    /// A numeric field of a node's `INFO`.
    fn number(&self, id: usize, field: &str) -> usize {
        let info = self.node(id).request("INFO");
        let value = info.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        value.expect(field).parse().expect("a number")
    }

    fn node(&self, id: usize) -> &Node {
        &self.runs[self.running[&id]].node
    }

    const fn port(&self, id: usize) -> u16 {
        self.ports[id - 1]
    }

    fn acknowledged(&self) -> BTreeSet<u64> {
        self.acknowledged.lock().expect("no panic").clone()
    }
}

#[track_caller]
fn assert_has_writes(node: &Node, acknowledged: &BTreeSet<u64>) {
    for key in 0..DOCUMENTS {
        assert_eq!(node.request(&format!("STRLEN {key}")), format!(":{DOCUMENT_BYTES}"));
    }

    let numbers = node.request("LRANGE numbers 0 -1");
    let distinct: BTreeSet<u64> = numbers.lines().map(|line| line.parse().expect(line)).collect();
    assert_eq!(distinct.len(), numbers.lines().count(), "a write was applied twice");
    let lost: Vec<_> = acknowledged.difference(&distinct).collect();
    assert!(lost.is_empty(), "acknowledged writes were lost: {lost:?}");
}
