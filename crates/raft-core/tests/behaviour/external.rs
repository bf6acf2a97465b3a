//! External snapshots: transfers between databases, installation, compaction and recovery.

mod installation;
mod large;
mod recovery;
mod transfer;

use std::ops::{Deref, DerefMut};
use std::time::Duration;

use raft_core::{Config, Message, Request, Role};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

use crate::common::database::{Action, Node};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const ALL: [NodeId; 3] = [ONE, TWO, THREE];

/// The number of rows that node 3 initially lacks. A snapshot part carries two rows.
const ROWS: u64 = 20;

/// Three nodes with databases.
struct Net {
    cluster: Cluster<Node>,
    rows: u64,
}

impl Deref for Net {
    type Target = Cluster<Node>;

    fn deref(&self) -> &Self::Target {
        &self.cluster
    }
}

impl DerefMut for Net {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.cluster
    }
}

fn config(id: NodeId) -> Config {
    let config = Config::new(id, ALL).unwrap().append_entries_max(2).unwrap();
    config.kept_bytes_max(0).snapshot_transfer_timeout(Duration::from_secs(1))
}

/// Delays the elections of nodes 1 and 2, so that only node 3 campaigns.
fn delayed_config(id: NodeId) -> Config {
    let delay = if id == THREE { 0 } else { 60 };
    config(id).election_delay(Duration::from_secs(delay))
}

impl Net {
    /// Node 1 leads, node 3 is isolated, and the others have compacted the entries that it lacks.
    fn lagging() -> Self {
        Self::lagging_with(ROWS, config)
    }

    fn lagging_with(rows: u64, config: fn(NodeId) -> Config) -> Self {
        let mut net = Self { cluster: Cluster::new(ALL, config).start().unwrap(), rows: 0 };
        net.partition(&[THREE]);
        net.wake(ONE).unwrap();
        net.settle().unwrap();
        net.write(rows);
        net.run_ms(1_100);
        net.submit(ONE, Action::Compact);
        net.submit(TWO, Action::Compact);
        assert_eq!(net.node(ONE).raft.log().base(), net.node(ONE).state.position);
        net
    }

    /// Heals the cluster, and runs it until the paused database of node 3 has a full window.
    fn begin_transfer(&mut self) {
        self.submit(THREE, Action::Pause(true));
        self.heal();
        self.until(|net| net.node(THREE).tasks.len() == 4);
        self.settle().unwrap();
    }

    /// Lets a paused database execute some tasks.
    fn work(&mut self, node: NodeId, tasks: usize) {
        for _ in 0..tasks {
            self.submit(node, Action::Work);
            self.settle().unwrap();
        }
    }

    fn node(&self, id: NodeId) -> &Node {
        self.process(id).unwrap()
    }

    fn submit(&mut self, node: NodeId, action: Action) {
        self.request(node, action).unwrap();
    }

    fn write(&mut self, rows: u64) {
        let leader = ALL.into_iter().find(|&id| self.node(id).raft.role() == Role::Leader).unwrap();
        for _ in 0..rows {
            self.rows += 1;
            let (id, command) = (RequestId(self.rows), self.rows);
            self.submit(leader, Action::Raft(Request::Propose { id, command }));
        }
        self.settle().unwrap();
    }

    fn run_ms(&mut self, milliseconds: u64) {
        self.run(Duration::from_millis(milliseconds)).unwrap();
    }

    /// Runs the cluster until the condition holds, for at most five seconds.
    fn until(&mut self, holds: impl Fn(&Self) -> bool) {
        let end = self.now() + Duration::from_secs(5);
        while !holds(self) {
            assert!(self.now() < end, "the condition never held");
            self.run_ms(1);
        }
    }

    /// Removes and returns the snapshot parts and probes in flight from node 1 to node 3.
    fn take_parts(&mut self) -> Vec<Message<u64>> {
        let mut messages = self.take(ONE, THREE);
        messages.retain(Message::is_snapshot_chunk);
        messages
    }

    /// Clears all faults, and checks that every database gets every row, and no transfer remains.
    fn converge(&mut self) {
        self.heal();
        self.sync_at_once(true);
        for id in ALL {
            self.restart(id).unwrap();
            self.submit(id, Action::Pause(false));
        }

        self.run_ms(2_000);
        self.write(1);
        self.run_ms(100);

        for id in ALL {
            let node = self.node(id);
            assert_eq!(node.state.rows, (1..=self.rows).collect::<Vec<_>>(), "at {id}");
            assert!(node.views.is_empty() && node.staged.is_empty(), "at {id}");
            assert!(!node.raft.is_receiving_snapshot(), "at {id}");
        }
    }
}
