//! Data directories and log segments that are lost under running nodes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use service::{Config, Context, Failure, Node, OnDisk, Service};

use crate::journal::Journal;
use crate::nodes::{Cluster, wait};

#[derive(Default, Deserialize, Serialize)]
struct Counter(u64);

impl Service for Counter {
    type Command = ();
    type Reply = u64;

    fn apply(&mut self, (): (), _: Context) -> u64 {
        self.0 += 1;
        self.0
    }
}

fn data(cluster: &Cluster, id: u32) -> PathBuf {
    cluster.data.path().join(id.to_string())
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path())
}

fn contents(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let read = |path: PathBuf| match fs::read(&path) {
        Ok(bytes) => [(path, bytes)].into(),
        Err(_) => contents(&path),
    };
    entries(directory).flat_map(read).collect()
}

/// Truncates the only segment, and returns its path.
fn empty_segment(directory: &Path) -> PathBuf {
    let segment = entries(directory).find(|it| it.extension() == Some("log".as_ref())).unwrap();
    fs::write(&segment, "").unwrap();
    segment
}

#[track_caller]
fn assert_deleted(result: Result<(), Failure>) {
    assert!(matches!(result, Err(Failure::Runtime(runtime::Error::Deleted))), "{result:?}");
}

#[test]
fn idle_node_without_quorum_rewrites_emptied_log() {
    let cluster = Cluster::new(2);
    let start = |id| Node::<Counter>::start(cluster.config(id)).unwrap();
    let nodes = [0, 1].map(start);
    for _ in 0..25 {
        nodes[0].write_blocking(()).unwrap();
    }

    for (id, node) in (0..).zip(nodes) {
        let segment = empty_segment(&data(&cluster, id));
        wait("the rewrite", || !segment.exists() && !node.status().is_segment_missing);
    }
    assert_eq!([0, 1].map(start)[0].write_blocking(()), Ok(26));
}

#[test]
fn stop_saves_entries_that_were_not_applied() {
    let cluster = Cluster::new(2);
    let start = |id| Node::<Counter>::start(cluster.config(id).snapshot_entries(1_000)).unwrap();
    assert_eq!([0, 1].map(start)[0].write_blocking(()), Ok(1));

    for id in [0, 1] {
        let alone = start(id);
        wait("the start", || alone.status().term > 0);
        empty_segment(&data(&cluster, id));
    }
    assert_eq!([0, 1].map(start)[0].write_blocking(()), Ok(2));
}

#[test]
fn state_on_disk_survives_emptied_log() {
    let cluster = Cluster::new(1);
    for round in 1..=3 {
        let node = Node::<OnDisk<Journal>>::start(cluster.config(0)).unwrap();
        for _ in 0..13 {
            node.write_blocking((0, 1)).unwrap();
        }
        assert_eq!(node.read_blocking(Journal::sums).unwrap()[&0], 13 * round);
        empty_segment(&data(&cluster, 0));
    }
}

#[test]
fn node_leaves_mounted_volume_unchanged() {
    let [volume, cluster] = [1, 1].map(Cluster::new);
    let start = |cluster: &Cluster| Node::<OnDisk<Journal>>::start(cluster.config(0)).unwrap();
    start(&volume).write_blocking((0, 7)).unwrap();
    let before = contents(&data(&volume, 0));

    let node = start(&cluster);
    node.write_blocking((0, 1)).unwrap();
    fs::rename(data(&cluster, 0), cluster.data.path().join("hidden")).unwrap();
    std::os::unix::fs::symlink(data(&volume, 0), data(&cluster, 0)).unwrap();
    let _ = node.write_blocking((0, 1));

    assert_deleted(node.shutdown_blocking());
    drop(node);
    assert!(contents(&data(&volume, 0)) == before);
}

#[test]
fn waiting_node_exits_after_mount() {
    let cluster = Cluster::new(1);
    let listener = testkit::sockets::listen();
    let own = listener.local_addr().unwrap().to_string();
    let path = data(&cluster, 0);
    let config = Config::by_name("test", own.clone(), &path, [own, cluster.address(0)]);
    let node = Node::<Counter>::start(config.listener(listener)).unwrap();

    fs::rename(&path, cluster.data.path().join("hidden")).unwrap();
    fs::create_dir(&path).unwrap();
    assert_deleted(node.stopped_blocking());
    assert_eq!(entries(&path).count(), 0);
}

#[test]
fn unwritable_identity_is_reported_while_it_lasts() {
    let cluster = Cluster::new(2);
    let nodes = [0, 1].map(|id| Node::<Counter>::start(cluster.config(id)).unwrap());
    let is_reported =
        || nodes[0].write_blocking(()).is_ok() && nodes[0].status().is_identity_unwritable;
    assert!(!is_reported());

    let obstacle = data(&cluster, 0).join("identity.partial");
    wait("the obstacle", || fs::create_dir(&obstacle).is_ok());
    wait("the report", is_reported);
    fs::remove_dir(obstacle).unwrap();
    wait("its end", || !is_reported());
}
