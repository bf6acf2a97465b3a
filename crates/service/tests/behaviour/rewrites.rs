//! Log rewrites that wait or are interrupted, and another log's files under a running node.
//!
//! A test cannot fill a disk without privileges. A file with records under the next segment's name
//! makes the log wait in the same way.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::{Context, Failure, Node, Service};

use crate::nodes::{Cluster, wait};

#[derive(Default, Deserialize, Serialize)]
struct Texts(Vec<String>);

impl Service for Texts {
    type Command = String;
    type Reply = ();

    fn apply(&mut self, text: String, _: Context) {
        self.0.push(text);
    }
}

fn start(cluster: &Cluster, id: u32) -> Node<Texts> {
    Node::start(cluster.config(id).snapshot_entries(1_000)).unwrap()
}

fn write_mebibytes(node: &Node<Texts>, count: usize) {
    (0..count).for_each(|_| node.write_blocking("x".repeat(1 << 20)).unwrap());
}

fn count(node: &Node<Texts>) -> usize {
    node.read_blocking(|texts| texts.0.len()).unwrap()
}

fn segment(cluster: &Cluster, id: u32, sequence: u64) -> PathBuf {
    cluster.data.path().join(format!("{id}/{sequence:020}.log"))
}

/// A segment that was moved to a name that the rewrite needs.
struct Moved {
    source: PathBuf,
    target: PathBuf,
}

/// Moves the newest segment away, so that the rewrite waits after `room` segments.
fn block_rewrite(cluster: &Cluster, id: u32, room: u64) -> Moved {
    let newest = (1..100).rfind(|&sequence| segment(cluster, id, sequence).exists()).unwrap();
    let [source, target] = [newest, newest + 2 + room].map(|it| segment(cluster, id, it));
    fs::rename(&source, &target).unwrap();
    Moved { source, target }
}

/// Like `block_rewrite`, for a log that may still be writing a snapshot. That can use up the room,
/// and a rewrite skips one name, so this blocks two. Returns the blocking files.
fn block_growing_log(cluster: &Cluster, id: u32, room: u64) -> [PathBuf; 2] {
    let Moved { target, .. } = block_rewrite(cluster, id, room);
    let blocked: u64 = target.file_stem().unwrap().to_str().unwrap().parse().unwrap();
    let next = segment(cluster, id, blocked + 1);
    fs::hard_link(&target, &next).unwrap();
    [target, next]
}

fn await_blocked(node: &Node<Texts>) {
    wait("the waiting rewrite", || node.status().is_segment_missing && node.status().is_disk_full);
}

/// The directory of another node 0, which has two texts.
fn other_directory() -> Cluster {
    let other = Cluster::new(1);
    let node = start(&other, 0);
    for text in ["one", "two"] {
        node.write_blocking(text.into()).unwrap();
    }
    other
}

#[test]
fn stop_during_rewrite_fails_and_lost_file_mends_log() {
    let cluster = Cluster::new(1);
    let node = start(&cluster, 0);
    write_mebibytes(&node, 17);
    let Moved { source, target } = block_rewrite(&cluster, 0, 1);
    await_blocked(&node);

    let name = source.file_name().unwrap().to_str().unwrap();
    let error = node.shutdown_blocking().unwrap_err().to_string();
    assert!(error.contains(&format!("{name} was deleted or truncated")), "{error}");
    drop(node);

    let directory = source.parent().unwrap();
    let aside = cluster.data.path().join("aside");
    fs::rename(target, &aside).unwrap();
    let error = Node::<Texts>::force_recovery(directory, Vec::new()).unwrap_err().to_string();
    assert!(error.contains(&format!("{name} is missing")), "{error}");

    fs::rename(aside, &source).unwrap();
    assert_eq!(count(&start(&cluster, 0)), 17);
}

/// Blocks the rewrites of all nodes above the limit on unsynced bytes, for `seconds`.
fn check_waiting_rewrites(size: u32, seconds: u32) {
    const MEBIBYTES: usize = 66;

    let cluster = Cluster::new(size);
    let config =
        |id| cluster.config(id).snapshot_entries(1_000).election_timeout(Duration::from_secs(1));
    let nodes: Vec<_> = (0..size).map(|id| Node::start(config(id)).unwrap()).collect();
    write_mebibytes(&nodes[0], MEBIBYTES);
    nodes.iter().for_each(|node| assert_eq!(count(node), MEBIBYTES));
    let term = nodes[0].status().term;

    let blockers: Vec<_> = (0..size).flat_map(|id| block_growing_log(&cluster, id, 2)).collect();
    nodes.iter().for_each(await_blocked);
    for _ in 0..seconds {
        thread::sleep(Duration::from_secs(1));
        nodes.iter().for_each(|node| assert_eq!(count(node), MEBIBYTES));
    }
    for node in &nodes {
        let mut backup = Vec::new();
        node.backup_blocking(&mut backup).unwrap();
        assert!(backup.len() > MEBIBYTES << 20);
        assert_eq!(node.status().term, term);
    }

    blockers.iter().for_each(|blocker| fs::remove_file(blocker).unwrap());
    let is_mended =
        |node: &Node<Texts>| !(node.status().is_segment_missing || node.status().is_disk_full);
    wait("the rewrites", || nodes.iter().all(is_mended));
    nodes[0].write_blocking("last".into()).unwrap();
}

// redis/redis#588.
#[test]
#[ignore = "slow: three copies of 66 MiB, for longer than the disk timeout"]
fn waiting_rewrites_keep_leader_reads_and_backups() {
    check_waiting_rewrites(1, 1);
    check_waiting_rewrites(3, 12);
}

#[test]
fn moved_in_directory_makes_node_exit_and_then_opens() {
    let other = other_directory();
    let cluster = Cluster::new(1);

    // In its first run, a node stores its cluster ID in the background.
    start(&cluster, 0).write_blocking("own".into()).unwrap();
    let node = start(&cluster, 0);
    assert_eq!(count(&node), 1);

    let directory = cluster.data.path().join("0");
    for file in fs::read_dir(other.data.path().join("0")).unwrap().map(Result::unwrap) {
        fs::rename(file.path(), directory.join(file.file_name())).unwrap();
    }
    let identity = fs::read(directory.join("identity")).unwrap();
    let result = node.shutdown_blocking();
    assert!(matches!(result, Err(Failure::Runtime(runtime::Error::Replaced { .. }))), "{result:?}");
    drop(node);

    assert_eq!(fs::read(directory.join("identity")).unwrap(), identity);
    assert_eq!(count(&start(&cluster, 0)), 2);
}

#[test]
fn foreign_file_during_loss_is_kept_and_causes_no_exit() {
    let other = other_directory();
    let foreign = fs::read(segment(&other, 0, 1)).unwrap();
    let cluster = Cluster::new(1);
    let node = start(&cluster, 0);
    node.write_blocking("own".into()).unwrap();
    let Moved { source, target } = block_rewrite(&cluster, 0, 0);
    await_blocked(&node);

    // The node checks its files once a second.
    fs::rename(segment(&other, 0, 1), &source).unwrap();
    thread::sleep(Duration::from_secs(2));
    assert_eq!(count(&node), 1);
    wait("the warning", || node.status().warnings.iter().any(|it| it.kind == "segment-foreign"));

    fs::remove_file(target).unwrap();
    wait("the rewrite", || !node.status().is_segment_missing);
    node.shutdown_blocking().unwrap();
    assert!(fs::read(source).unwrap() == foreign);
}

#[test]
fn waiting_leader_hands_over_after_rejecting_a_write() {
    let cluster = Cluster::new(3);
    let config = |id| cluster.config(id).election_timeout(Duration::from_secs(1));
    let nodes: Vec<Node<Texts>> = (0..3).map(|id| Node::start(config(id)).unwrap()).collect();
    nodes[0].write_blocking("first".into()).unwrap();
    let leader = nodes[0].status().leader.unwrap();
    let [full, healthy] = [leader, (leader + 1) % 3].map(|id| &nodes[id as usize]);

    block_rewrite(&cluster, leader, 0);
    await_blocked(full);
    full.write_blocking("rejected".into()).unwrap_err();

    wait("another leader", || healthy.status().leader.is_some_and(|it| it != leader));
    healthy.write_blocking("second".into()).unwrap();
    assert_eq!(count(healthy), 2);
}
