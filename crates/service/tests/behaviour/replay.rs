//! A build that gives old commands other results, on real sockets and data directories.

use std::io;

use serde::{Deserialize, Serialize};
use service::{BackupError, Context, Failure, Node, Service};

use crate::nodes::Cluster;

#[derive(Default, Deserialize, Serialize)]
struct Account<const DEPOSIT_MAX: u64, const VERSION: u32>(u64);

impl<const DEPOSIT_MAX: u64, const VERSION: u32> Service for Account<DEPOSIT_MAX, VERSION> {
    const VERSION: u32 = VERSION;
    type Command = u64;
    type Reply = ();

    fn apply(&mut self, amount: u64, _: Context) {
        if amount <= DEPOSIT_MAX {
            self.0 += amount;
        }
    }
}

type Old = Node<Account<1_000_000, 1>>;
type Changed<const VERSION: u32> = Node<Account<1_000, VERSION>>;

#[track_caller]
fn failed_entry<S: Service>(node: Node<S>) -> u64 {
    assert!(node.read_blocking(|_| ()).is_err());
    let failure = node.stopped_blocking().unwrap_err();
    assert!(failure.to_string().contains("raise `Service::VERSION`"), "{failure}");
    let Failure::Replay { index } = failure else { panic!("{failure}") };
    index
}

#[test]
fn changed_apply_ends_rollout_at_first_node() {
    let cluster = Cluster::new(3);
    let config = |id| cluster.config(id).snapshot_entries(1_000);
    let nodes = [0, 1, 2].map(|id| Old::start(config(id)).unwrap());
    nodes[2].write_blocking(5_000).unwrap();
    nodes[2].write_blocking(10).unwrap();
    nodes[2].read_blocking(|_| ()).unwrap();
    nodes[2].shutdown_blocking().unwrap();

    failed_entry(Changed::<1>::start(config(2)).unwrap());
    failed_entry(Changed::<2>::start(config(2)).unwrap());
    assert_eq!(Old::start(config(2)).unwrap().read_blocking(|it| it.0), Ok(5_010));
}

#[test]
fn dropped_node_is_checked_until_operator_accepts() {
    let cluster = Cluster::new(1);
    let config = || cluster.config(0).snapshot_entries(1_000);
    Old::start(config()).unwrap().write_blocking(5_000).unwrap();

    let directory = cluster.data.path().join("0");
    let recovery = Changed::<1>::force_recovery(&directory, io::sink());
    assert!(matches!(recovery, Err(BackupError::Directory(Failure::Replay { .. }))));
    assert!(Changed::<1>::force_recovery_even_if_diverged(&directory, io::sink()).is_ok());

    failed_entry(Changed::<2>::start(config()).unwrap());
    assert_eq!(Old::start(config()).unwrap().read_blocking(|it| it.0), Ok(5_000));

    let index = failed_entry(Changed::<1>::start(config()).unwrap());
    for config in [config().accept_replay(index), config()] {
        assert_eq!(Changed::<1>::start(config).unwrap().read_blocking(|it| it.0), Ok(0));
    }
}
