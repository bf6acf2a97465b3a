//! Model checking of small systems: every snapshot completes and is consistent.

use explorer::{Clients, Explorer, Network};
use snapshot::{SnapshotEvent, Snapshotting};
use transport::{NodeId, Process};

use crate::sim::{Config, Node, mesh, money, node_ids, ring, send, take, verify};

type Request = <Node as Process>::Request;

/// The requests still to be submitted, in any order, and the number of completed snapshots.
#[derive(Clone, Eq, Hash, PartialEq)]
struct Workload {
    remaining: Vec<(NodeId, Request)>,
    taken: usize,
}

impl Clients<Node> for Workload {
    fn offers(&self) -> Vec<(NodeId, Request)> {
        self.remaining.clone()
    }

    fn asked(&mut self, index: usize) {
        self.remaining.remove(index);
    }

    fn heard(&mut self, _: NodeId, event: &<Node as Process>::Event) {
        self.taken += usize::from(matches!(event, SnapshotEvent::Taken { .. }));
    }
}

/// Checks all interleavings, and returns the number of states. A transfer is `(from, to, amount)`.
fn explore(configs: &[Config], transfers: &[(u32, u32, u64)], initiators: &[u32]) -> usize {
    let transfers = (0..).zip(transfers);
    let transfers = transfers.map(|(id, &(from, to, amount))| (NodeId(from), send(id, to, amount)));
    let takes = initiators.iter().map(|node| (NodeId(*node), take(100)));
    let workload = Workload { remaining: transfers.chain(takes).collect(), taken: 0 };
    let config = |node: NodeId| configs[node.0 as usize].clone();
    let (nodes, snapshots) = (configs.len(), initiators.len());

    let explored = Explorer::<Node, _>::new(node_ids(nodes as u32), config, workload)
        .with_network(Network::Fifo)
        // Allowing a pause triples the state count without changing the result.
        .with_pauses(0)
        .every_event("a snapshot is a consistent cut with all money", move |view, _, event| {
            let nodes_now = view.nodes().map(|(_, node)| Snapshotting::process(node));
            match event {
                SnapshotEvent::Taken { snapshot, .. } => {
                    verify(nodes_now, snapshot) == Ok(()) && money(snapshot) == 1_000 * nodes as u64
                }
                SnapshotEvent::Aborted { .. } => false,
                SnapshotEvent::Process(_) => true,
            }
        })
        .at_rest("every snapshot completes", move |view| {
            let mut nodes = view.nodes();
            view.clients().taken == snapshots && nodes.all(|(_, node)| node.recordings_len() == 0)
        })
        .run()
        .expect("valid");

    assert!(explored.holds(), "{:?}", explored.violation);
    explored.counts.states
}

/// Asserts the exact number of states for each set of initiators.
fn explore_all(configs: &[Config], transfers: &[(u32, u32, u64)], expected: &[(&[u32], usize)]) {
    let found = expected.iter();
    let found = found.map(|&(initiators, _)| (initiators, explore(configs, transfers, initiators)));
    let found: Vec<(&[u32], usize)> = found.collect();
    assert_eq!(found, expected);
}

#[test]
fn two_node_snapshots_are_always_consistent() {
    let transfers = [(0, 1, 5), (1, 0, 7), (0, 1, 11)];
    let expected: [(&[u32], usize); 4] = [(&[], 69), (&[0], 593), (&[1], 630), (&[0, 1], 5_455)];
    explore_all(&mesh(2), &transfers, &expected);
}

#[test]
fn ring_snapshots_are_always_consistent() {
    let transfers = [(0, 1, 5), (1, 2, 7), (2, 0, 11)];
    let expected: [(&[u32], usize); 3] = [(&[], 51), (&[0], 1_034), (&[0, 1], 20_739)];
    explore_all(&ring(3), &transfers, &expected);
    explore_all(&ring(3), &transfers[..1], &[(&[0, 1, 2], 7_496)]);
}

#[test]
fn mesh_snapshots_are_always_consistent() {
    let transfers = [(0, 1, 5), (1, 2, 7), (2, 1, 11)];
    let expected: [(&[u32], usize); 4] = [(&[], 55), (&[0], 9_186), (&[1], 11_402), (&[2], 10_087)];
    explore_all(&mesh(3), &transfers, &expected);

    // Two initiators at once.
    explore_all(&mesh(3), &[], &[(&[0, 1], 2_460)]);
    explore_all(&mesh(3), &transfers[..1], &[(&[0, 1], 16_644)]);
}
