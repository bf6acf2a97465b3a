//! Tests of address guessing: moved nodes reconnect, and a wrong guess has no side effects.

use super::*;

const ALL: [u32; 3] = [1, 2, 3];

/// Three connected members with ten records each.
fn cluster() -> Network {
    let mut network = Network::default();
    for id in ALL {
        start_at(&mut network, id, NodeId(id), (MemoryFiles::new(), 10));
    }
    network.run(4);
    network
}

/// Starts a member with the original list.
fn start_at(network: &mut Network, host: u32, node: NodeId, disk: (MemoryFiles, u64)) {
    let settings = Settings { address: Some(address(host)), ..dialling(&ALL) };
    network.start((host, node), settings, disk, member(&ALL, Some(ONE))).unwrap();
}

fn move_node(network: &mut Network, node: NodeId, source: u32, target: u32) {
    let files = network.stop(source);
    start_at(network, target, node, (files, 10));
    network.run(6);
}

fn dialled(network: &mut Network, host: u32, peer: NodeId) -> Option<String> {
    let views = network.host(host).lifecycle.link_views();
    views.into_iter().find(|view| view.peer == peer && view.down.is_none())?.address
}

#[test]
fn sequentially_moved_nodes_stay_connected() {
    let mut network = cluster();
    move_node(&mut network, THREE, 3, 8);
    move_node(&mut network, TWO, 2, 7);
    assert_eq!(dialled(&mut network, 7, THREE), Some(address(8)));

    // Stop the node that reported the new addresses, and restart one of the moved nodes.
    network.stop(1);
    let files = network.stop(7);
    network.run(10);
    start_at(&mut network, 7, TWO, (files, 10));
    network.run(8);
    assert!(network.reaches(7, THREE) && network.reaches(8, TWO));
}

#[test]
fn nodes_reconnect_after_volume_rotation() {
    let mut network = cluster();
    let host_of = |id: u32| id % 3 + 1;
    for (id, files) in ALL.map(|id| (id, network.stop(id))) {
        start_at(&mut network, host_of(id), NodeId(id), (files, 10));
    }
    network.run(6);

    for (id, peer) in [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)] {
        assert_eq!(dialled(&mut network, host_of(id), NodeId(peer)), Some(address(host_of(peer))));
    }
}

#[test]
fn wrong_guess_leaves_unrelated_node_unchanged() {
    let mut network = cluster();
    network.stop(2);
    network.stop(3);
    network
        .start((3, TWO), dialling(&[]), (MemoryFiles::new(), 0), ClusterIdentity::default())
        .unwrap();
    let before = network.host(3).files.clone();
    network.sent.clear();
    network.run(6);

    assert!(!network.reaches(1, TWO));
    assert_eq!(network.host(3).actions, []);
    assert_eq!(network.stop(3), before);

    let sent = network.sent.iter().filter(|(target, _)| *target == address(3));
    let mut requests = sent.filter_map(|(_, bytes)| RequestKind::of(bytes));
    assert!(requests.any(|kind| kind == RequestKind::Guess));
}

#[test]
fn rollback_at_guessed_address_causes_no_exit() {
    let mut network = cluster();
    network.stop(1);

    // The two nodes swap addresses, so each can reach the other only by guessing.
    let (second, third) = (network.stop(2), network.stop(3));
    start_at(&mut network, 3, TWO, (second, 5));
    start_at(&mut network, 2, THREE, (third, 10));
    network.run(10);

    assert!(!network.reaches(3, THREE) && !network.reaches(2, TWO));
    assert_eq!([network.exit(2), network.exit(3)], [None, None]);
}

#[test]
fn guess_triggers_warning_on_second_cluster() {
    let mut network = cluster();
    move_node(&mut network, ONE, 1, 6);
    network.stop(6);

    let empty = ClusterIdentity { members: vec![ONE], ..ClusterIdentity::default() };
    network.start((6, ONE), dialling(&[]), (MemoryFiles::new(), 0), empty).unwrap();
    network.host(6).cluster_view = member(&[1], Some(ONE));
    network.run(4);

    assert!(network.has_warned(6, "foreign-cluster"));
    assert_eq!(network.exit(6), None);
}
