//! Hung and diverged nodes, on real sockets and data directories.

use std::cell::Cell;
use std::collections::{HashMap, HashSet};
use std::sync::mpsc;
use std::time::Duration;
use std::{io, thread};

use serde::{Deserialize, Serialize};
use service::{BackupError, Config, Context, Error, Node, Reason, Service, Verdict};

use crate::nodes::{Cluster, wait};

/// A sum that a query can corrupt at one node, as faulty memory would.
#[derive(Default, Deserialize, Serialize)]
struct Sum(Cell<u64>);

impl Service for Sum {
    type Command = u64;
    type Reply = ();

    fn apply(&mut self, amount: u64, _: Context) {
        *self.0.get_mut() += amount;
    }
}

/// As in etcd-io/etcd#22214.
#[test]
fn hung_node_is_not_ready() {
    let cluster = Cluster::new(1);
    let config = cluster.config(0).step_limit(Duration::from_millis(300));
    let node = Node::<Sum>::start(config).unwrap();
    let warns = || node.status().warnings.iter().any(|warning| warning.kind == "hung");
    wait("readiness", || node.status().is_ready);

    thread::scope(|scope| {
        let (_release, released) = mpsc::channel::<()>();
        scope.spawn(|| node.read_stale_blocking(move |_| released.recv()));
        wait("the warning", warns);
        let status = node.status();
        assert_eq!((status.is_ready, status.leader), (false, None));
    });
    wait("the recovery", || node.status().is_ready && !warns());
}

/// As in etcd-io/etcd#8313.
#[test]
fn diverged_node_rejects_backups_across_restarts() {
    let cluster = Cluster::new(3);
    let config = |id| cluster.config(id).comparison_interval(Duration::from_millis(100));
    let start = |config: Config| Node::<Sum>::start(config).unwrap();
    let nodes = [0, 1, 2].map(config).map(start);
    nodes[2].read_blocking(|sum| sum.0.set(666)).unwrap();
    wait("the verdict", || nodes[2].status().verdict == Verdict::Diverged);

    let error = nodes[2].backup_blocking(io::sink()).unwrap_err();
    assert!(error.to_string().ends_with("take the backup at node 0 or node 1"), "{error}");
    assert!(!nodes[2].status().is_ready);
    assert_eq!(nodes[2].read_blocking(|_| ()), Err(Error::NotExecuted(Reason::Diverged)));
    for _ in 0..30 {
        nodes[0].write_blocking(0).unwrap();
    }
    drop(nodes);

    let alone = start(config(2));
    assert!(matches!(alone.backup_blocking(io::sink()), Err(BackupError::Diverged { .. })));
    assert_eq!(alone.read_stale_blocking(|_| ()), Err(Error::NotExecuted(Reason::Diverged)));
    drop(alone);

    let [healthy, diverged] = ["0", "2"].map(|name| cluster.data.path().join(name));
    let rejected = Node::<Sum>::force_recovery(&diverged, io::sink());
    assert_eq!(rejected, Err(BackupError::DivergedDirectory));
    assert!(Node::<Sum>::force_recovery_even_if_diverged(&diverged, io::sink()).is_ok());
    assert!(Node::<Sum>::force_recovery(healthy, io::sink()).is_ok());
}

/// A command books a customer, or with `None` assigns the seats in hash order.
#[derive(Default, Deserialize, Serialize)]
struct Hall {
    waiting: HashSet<u32>,
    prices: HashMap<u32, u32>,
    seats: Vec<u32>,
}

impl Service for Hall {
    type Command = Option<u32>;
    type Reply = u64;

    fn apply(&mut self, customer: Option<u32>, context: Context) -> u64 {
        match customer {
            Some(customer) => {
                self.waiting.insert(customer);
                self.prices.insert(customer, 20);
            }
            None => self.seats.extend(self.waiting.drain()),
        }
        context.index
    }
}

#[test]
fn default_digest_sees_order_of_vec_but_not_of_hash_table() {
    let cluster = Cluster::new(3);
    let config = |id| cluster.config(id).comparison_interval(Duration::from_millis(100));
    let nodes =
        [0, 1, 2].map(|id| Node::<Hall>::start(config(id).snapshot_entries(1_000)).unwrap());
    let verdicts_after = |index| {
        wait("a comparison", || nodes.iter().all(|node| node.status().compared > index));
        nodes.each_ref().map(|node| node.status().verdict)
    };

    let booked = (0..20).map(|customer| nodes[0].write_blocking(Some(customer)).unwrap()).max();
    assert_eq!(verdicts_after(booked.unwrap()), [Verdict::Agrees; 3]);
    assert_eq!(verdicts_after(nodes[0].write_blocking(None).unwrap()), [Verdict::Differs; 3]);

    // The way out is the backup of one node.
    let path = cluster.data.path().join("backup");
    nodes[1].backup_blocking(std::fs::File::create(&path).unwrap()).unwrap();
    let seats = |node: &Node<Hall>| node.read_blocking(|hall| hall.seats.clone()).unwrap();
    let new = Cluster::new(2);
    let restored = [0, 1].map(|id| Node::start(new.config(id).restore(&path)).unwrap());
    assert!(restored.iter().all(|node| seats(node) == seats(&nodes[1])));
}
