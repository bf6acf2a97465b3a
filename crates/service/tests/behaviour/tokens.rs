//! Fencing tokens after a restore, a forced recovery and an import that have lost later writes.

use std::fs::{self, File};

use service::{Node, OnDisk, Replicated};

use crate::nodes::Cluster;
use crate::stored::ledger::{DiskLedger, Ledger};
use crate::stored::unpack;

type Disk = OnDisk<DiskLedger<2>>;

trait Lines: Replicated<Command = String, Reply = String> {}
impl<S: Replicated<Command = String, Reply = String>> Lines for S {}

fn token<S: Lines>(node: &Node<S>) -> u64 {
    let line = node.write_blocking("lock".to_owned()).unwrap();
    line.split([' ', '=']).nth(2).unwrap().parse().unwrap()
}

fn highest_of_many<S: Lines>(node: &Node<S>) -> u64 {
    (0..30).map(|_| token(node)).max().unwrap()
}

fn restore_twice<S: Lines>() {
    let old = Cluster::new(1);
    let [backup, recovered] = ["backup", "recovered"].map(|name| old.data.path().join(name));
    let node = Node::<S>::start(old.config(0)).unwrap();
    token(&node);
    node.backup_blocking(File::create(&backup).unwrap()).unwrap();
    drop(node);
    let _ = Node::<S>::force_recovery(old.data.path().join("0"), File::create(&recovered).unwrap())
        .unwrap();
    let mut highest = highest_of_many(&Node::<S>::start(old.config(0)).unwrap());

    for path in [backup, recovered] {
        let new = Cluster::new(2);
        let start = || [0, 1].map(|id| Node::<S>::start(new.config(id).restore(&path)).unwrap());
        let nodes = start();
        let first = token(&nodes[0]);
        assert!(highest < first && first < 10_u64.pow(14), "{first} after {highest}");

        highest = highest_of_many(&nodes[1]);
        assert!(nodes[0].read_stale_after_blocking(highest, |_, at| at.index).unwrap() >= highest);
        drop(nodes);
        let next = token(&start()[0]);
        assert!((highest + 1..highest + 100).contains(&next), "{next} after {highest}");
    }
}

#[test]
fn tokens_keep_rising_after_restore() {
    restore_twice::<Ledger<2>>();
    restore_twice::<Disk>();
}

#[test]
fn tokens_keep_rising_after_import() {
    let [old, new] = [1, 1].map(Cluster::new);
    let node = Node::<Disk>::start(old.config(0)).unwrap();
    token(&node);
    node.shutdown_blocking().unwrap();
    fs::create_dir_all(new.data.path().join("0")).unwrap();
    unpack(&old.data.path().join("0/state"), &new.data.path().join("0/state"));

    let highest = highest_of_many(&Node::<Disk>::start(old.config(0)).unwrap());
    assert!(token(&Node::<Disk>::start(new.config(0).import()).unwrap()) > highest);
}
