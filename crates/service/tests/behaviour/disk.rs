//! Nodes with a state on disk, on real sockets and data directories.

use std::path::PathBuf;
use std::{fs, io};

use service::{Config, Failure, Node, OnDisk};

use crate::journal::{CORRECT, File, Journal, Sums};
use crate::nodes::{Cluster, wait};

type DiskNode = Node<OnDisk<Journal>>;

fn start(cluster: &Cluster, id: u32) -> DiskNode {
    Node::start(cluster.config(id)).unwrap()
}

fn path(cluster: &Cluster, id: u32, name: &str) -> PathBuf {
    cluster.data.path().join(id.to_string()).join(name)
}

fn sums(node: &DiskNode) -> Sums {
    node.read_blocking(Journal::sums).unwrap()
}

fn increment(node: &DiskNode, count: u64) {
    (0..count).for_each(|_| _ = node.write_blocking((0, 1)).unwrap());
}

#[track_caller]
fn assert_rejected(config: Config, cause: &str) {
    let failure = DiskNode::start(config).unwrap_err();
    assert!(matches!(&failure, Failure::Database(text) if text.contains(cause)), "{failure}");
}

/// Stops node 0 without its last durable commit.
fn crash(cluster: &Cluster, node: &DiskNode) {
    let broken = path(cluster, 0, "broken-commit");
    fs::write(&broken, "").unwrap();
    assert!(matches!(node.shutdown_blocking(), Err(Failure::Database(_))));
    fs::remove_file(broken).unwrap();
}

/// The database of node 0 after 25 increments, of which the first has the key `key`.
fn populated_cluster() -> (Cluster, (u64, u64)) {
    let cluster = Cluster::new(1);
    let node = start(&cluster, 0);
    let first = node.write_with_key_blocking("key", (0, 1)).unwrap();
    increment(&node, 24);
    assert!(node.status().snapshots_taken >= 2);
    (cluster, first)
}

/// A new data directory for node 0, with only this database.
fn with_database_only(database: &File) -> Cluster {
    let cluster = Cluster::new(1);
    fs::create_dir_all(path(&cluster, 0, "state")).unwrap();
    database.write(&path(&cluster, 0, "state")).unwrap();
    cluster
}

#[test]
fn restart_replays_from_last_durable_commit() {
    let (cluster, first) = populated_cluster();
    let node = start(&cluster, 0);
    increment(&node, 15);
    crash(&cluster, &node);

    let node = start(&cluster, 0);
    assert_eq!(node.write_with_key_blocking("key", (0, 1)), Ok(first));
    assert_eq!(sums(&node), [(0, 40)].into());
    let (applies, _) = node.read_blocking(|journal| journal.calls).unwrap();
    assert!(applies < 10, "{applies}");
}

#[test]
fn catch_up_batches_commits() {
    let cluster = Cluster::new(1);
    let start = |id| DiskNode::start(cluster.config(id).snapshot_entries(1_000)).unwrap();
    let node = start(0);
    increment(&node, 100);
    crash(&cluster, &node);
    let (applies, commits) = start(0).read_blocking(|journal| journal.calls).unwrap();
    assert!(applies == 100 && commits < 50, "{applies} commands in {commits} commits");
}

#[test]
fn frequent_restarts_do_not_let_the_log_grow() {
    let cluster = Cluster::new(1);
    let start = || DiskNode::start(cluster.config(0).snapshot_entries(1_000)).unwrap();
    increment(&start(), 5);
    let node = start();
    increment(&node, 1);
    assert_eq!((sums(&node)[&0], node.status().snapshots_taken), (6, 1));
}

// dragonboat#381, hashicorp/raft#307: a state machine cannot report an error of its disk.
#[test]
fn disk_error_stops_only_affected_node() {
    let cluster = Cluster::new(3);
    let mut nodes = [0, 1, 2].map(|id| start(&cluster, id));
    for (round, method) in [(1, "apply"), (2, "commit")] {
        nodes.iter().for_each(|node| drop(sums(node)));
        let id = nodes.iter().find_map(|node| node.status().leader).unwrap_or(0);
        let (broken, other) = (path(&cluster, id, &format!("broken-{method}")), (id + 1) % 3);
        fs::write(&broken, "").unwrap();
        increment(&nodes[other as usize], 3);

        let failure = nodes[id as usize].stopped_blocking().unwrap_err().to_string();
        assert!(failure.starts_with(&format!("database: cannot {method}")), "{failure}");
        assert!(failure.ends_with(&format!("bad sector in {method}")), "{failure}");

        fs::remove_file(broken).unwrap();
        nodes[id as usize] = start(&cluster, id);
        assert_eq!(sums(&nodes[id as usize]), [(0, 3 * round)].into());
    }
}

#[test]
fn partial_command_is_never_committed() {
    for fault in ["broken-apply", "broken-panic"] {
        let cluster = Cluster::new(1);
        let start = || DiskNode::start(cluster.config(0).snapshot_entries(1)).unwrap();
        let (node, broken) = (start(), path(&cluster, 0, fault));
        increment(&node, 1);
        fs::write(&broken, "").unwrap();
        node.write_blocking((0, 1)).unwrap_err();
        node.stopped_blocking().unwrap_err();
        assert_eq!(File::read(&path(&cluster, 0, "state")).unwrap().sums, [(0, 1)].into());
        fs::remove_file(broken).unwrap();
        assert_eq!(sums(&start()), [(0, 2)].into());
    }
}

// influxdb#1947, braft#111: a cluster starts while only one node has data.
#[test]
fn imported_database_is_sent_as_snapshot() {
    // The second sum makes a part that is longer than several messages.
    let mut existing = File::default();
    existing.sums = [(0, 5), (1, 600_000)].into();
    let cluster = with_database_only(&existing);
    assert_rejected(cluster.config(0), "no metadata");

    let import = || DiskNode::start(cluster.config(0).import()).unwrap();
    increment(&import(), 1);
    let (first, second) = (import(), start(&cluster, 1));

    fs::write(path(&cluster, 1, "broken-load"), "").unwrap();
    std::thread::scope(|threads| {
        let add = threads.spawn(|| first.add_blocking(1, cluster.address(1)));
        let failure = second.stopped_blocking().unwrap_err().to_string();
        assert_eq!(failure, "database: cannot load a snapshot: bad sector in load");

        fs::remove_file(path(&cluster, 1, "broken-load")).unwrap();
        let second = start(&cluster, 1);
        add.join().unwrap().unwrap();
        increment(&second, 1);
        assert_eq!(sums(&second), [(0, 7), (1, 600_000)].into());
        assert_eq!(second.status().snapshots_loaded, 1);
    });
    assert_eq!(sums(&start(&cluster, 1)), sums(&first));
}

#[test]
fn database_without_log_requires_import() {
    let (old, first) = populated_cluster();
    let backup = File::read(&path(&old, 0, "state")).unwrap();
    let cluster = with_database_only(&backup);
    assert_rejected(cluster.config(0), "and the log is empty");
    let node = DiskNode::start(cluster.config(0).import()).unwrap();
    assert_eq!(node.write_with_key_blocking("key", (0, 1)), Ok(first));
    let (sum, index) = node.write_blocking((0, 1)).unwrap();
    assert!(sum == 26 && index > 26, "{sum} at {index}");
}

#[test]
fn database_of_another_cluster_is_rejected() {
    let [(cluster, _), (other, _)] = [(); 2].map(|()| populated_cluster());
    increment(&start(&other, 0), 1);
    let state = path(&cluster, 0, "state");
    let own = File::read(&state).unwrap();
    File::read(&path(&other, 0, "state")).unwrap().write(&state).unwrap();

    assert_rejected(cluster.config(0), "another data directory");
    let recovery = DiskNode::force_recovery(path(&cluster, 0, ""), io::sink());
    assert!(recovery.unwrap_err().to_string().contains("another data directory"));

    own.write(&state).unwrap();
    assert_eq!(sums(&start(&cluster, 0)), [(0, 25)].into());
}

#[test]
fn imported_database_leaves_its_old_directory() {
    let (old, _) = populated_cluster();
    let new = with_database_only(&File::read(&path(&old, 0, "state")).unwrap());
    increment(&DiskNode::start(new.config(0).import()).unwrap(), 1);
    assert_eq!(sums(&start(&new, 0)), [(0, 26)].into());

    File::read(&path(&new, 0, "state")).unwrap().write(&path(&old, 0, "state")).unwrap();
    assert_rejected(old.config(0), "another data directory");
}

#[test]
fn lost_directory_id_is_written_again() {
    let (cluster, _) = populated_cluster();
    let file = path(&cluster, 0, "state.id");
    let id = fs::read(&file).unwrap();
    fs::write(&file, &id[..7]).unwrap();
    assert_eq!(sums(&start(&cluster, 0)), [(0, 25)].into());
    assert_eq!(fs::read(file).unwrap(), id);
}

/// Data directories have these bytes from 0.2.0 on. Never regenerate them.
#[test]
fn directory_id_keeps_its_format() {
    let (cluster, _) = populated_cluster();
    let (state, key) = (path(&cluster, 0, "state"), b"iDirectory".to_vec());
    let mut database = File::read(&state).unwrap();
    database.metadata.insert(key, b"\x1b\x01\x23\x45\x67\x89\xab\xcd\xef".to_vec()).unwrap();
    database.write(&state).unwrap();

    fs::write(path(&cluster, 0, "state.id"), "0123456789abcdee\n").unwrap();
    assert_rejected(cluster.config(0), "another data directory");
    fs::write(path(&cluster, 0, "state.id"), "0123456789abcdef\n").unwrap();
    assert_eq!(sums(&start(&cluster, 0)), [(0, 25)].into());
}

#[test]
fn database_behind_log_is_rejected() {
    let (cluster, _) = populated_cluster();
    fs::remove_dir_all(path(&cluster, 0, "state")).unwrap();
    assert_rejected(cluster.config(0), "the log is compacted");
}

#[test]
fn index_inconsistent_with_metadata_is_rejected() {
    let (cluster, _) = populated_cluster();
    let mut database = File::read(&path(&cluster, 0, "state")).unwrap();
    database.applied += 1;
    database.write(&path(&cluster, 0, "state")).unwrap();
    assert_rejected(cluster.config(0), "in one transaction");
}

#[cfg(unix)]
#[test]
fn symlinked_database_is_rejected() {
    let cluster = Cluster::new(1);
    fs::create_dir_all(path(&cluster, 0, "volume")).unwrap();
    std::os::unix::fs::symlink("volume", path(&cluster, 0, "state")).unwrap();
    assert_rejected(cluster.config(0), "symbolic link");
}

#[test]
fn import_requires_database_and_single_member() {
    assert_rejected(Cluster::new(1).config(0).import(), "no database to import");
    let failure = DiskNode::start(Cluster::new(3).config(0).import()).unwrap_err();
    assert!(matches!(&failure, Failure::Config(why) if why.contains("only initial")), "{failure}");
}

#[test]
fn old_build_rejects_newer_database() {
    let old = Cluster::new(1);
    let node = Node::<OnDisk<Journal<CORRECT, 2>>>::start(old.config(0).snapshot_entries(1));
    let node = node.unwrap();
    wait("version 2", || node.status().version == 2);
    node.write_blocking((0, 1)).unwrap();
    drop(node);

    let backup = File::read(&path(&old, 0, "state")).unwrap();
    let cluster = with_database_only(&backup);
    let result = DiskNode::start(cluster.config(0).import()).and_then(|it| it.stopped_blocking());
    assert_eq!(result, Err(Failure::Version { in_force: 2, supported: 1 }));
    assert_eq!(File::read(&path(&cluster, 0, "state")).unwrap().applied, backup.applied);
}
