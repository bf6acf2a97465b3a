//! One instance per key in `Groups`: keys that open on demand, the first start and lost disks.

use std::time::Duration;

use paxos_core::{Config, Event, Paxos, Request};
use transport::cluster::Cluster;
use transport::groups::{self, GroupId, Groups, RecoverError};
use transport::{FinalEvent, NodeId, Recover, RequestId};

use crate::common::majority;

type Keys = Groups<Paxos<u64>>;

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const SECOND: Duration = Duration::from_secs(1);

fn on_demand(node: groups::Config<Paxos<u64>>, paxos: Config) -> groups::Config<Paxos<u64>> {
    node.on_demand(move |_| Some(paxos.clone())).log_bytes(1_000)
}

fn config(id: NodeId) -> groups::Config<Paxos<u64>> {
    on_demand(groups::Config::new(id, NODES), Config::new(id, majority(3)).unwrap())
}

/// Starts the nodes one by one, so that they run the handshake.
fn founded() -> Cluster<Keys> {
    let mut cluster = Cluster::new(NODES, config);
    NODES.into_iter().for_each(|node| cluster.restart(node).unwrap());
    cluster.run(SECOND).unwrap();
    cluster
}

fn propose(cluster: &mut Cluster<Keys>, node: NodeId, key: u64, value: u64) {
    let request = Request::Propose { id: RequestId(key), value };
    cluster.request(node, groups::Request::Ask { group: GroupId(key), request }).unwrap();
    cluster.settle().unwrap();
}

fn decided(cluster: &Cluster<Keys>, node: NodeId, key: u64) -> Option<u64> {
    cluster.running(node).unwrap().get(GroupId(key))?.decided().copied()
}

/// Key 0 is decided without node 2. Then node 0 is down, and node 1 has lost its disk.
fn after_loss() -> Cluster<Keys> {
    let mut cluster = founded();
    cluster.crash(NODES[2], 0).unwrap();
    propose(&mut cluster, NODES[0], 0, 42);
    cluster.crash(NODES[0], 0).unwrap();
    cluster.replace_disk(NODES[1], []).unwrap();
    cluster.restart(NODES[2]).unwrap();
    cluster
}

#[test]
fn request_for_absent_key_ends() {
    let node = NODES[0];
    let config = |id| groups::Config::new(id, [id]);
    let mut cluster = Cluster::<Keys>::new([node], config).start().unwrap();
    propose(&mut cluster, node, 9, 7);
    assert!(matches!(cluster.events(node), [event] if event.ends() == Some(RequestId(9))));
}

#[test]
fn new_keys_need_only_a_quorum() {
    let mut cluster = founded();
    cluster.crash(NODES[2], 0).unwrap();
    (0..200).for_each(|key| propose(&mut cluster, NODES[0], key, key));

    cluster.crash(NODES[1], 0).unwrap();
    cluster.restart(NODES[1]).unwrap();
    assert!((0..200).all(|key| decided(&cluster, NODES[1], key) == Some(key)));
}

#[test]
fn wiped_node_does_not_decide_a_key_twice() {
    let mut cluster = after_loss();
    for _ in 0..2 {
        cluster.crash(NODES[1], 0).unwrap();
        cluster.restart(NODES[1]).unwrap();
        propose(&mut cluster, NODES[2], 0, 43);
        cluster.run(5 * SECOND).unwrap();
        assert_eq!(decided(&cluster, NODES[2], 0), None);
    }
}

#[test]
fn node_with_new_disk_rejoins_each_key() {
    for is_declared in [false, true] {
        let mut cluster = after_loss();
        let lost = NODES[1];
        let paxos = Config::new(lost, majority(3)).unwrap().replaces_lost_disk(is_declared);
        cluster.configure(lost, on_demand(groups::Config::joining(lost, NODES), paxos)).unwrap();
        cluster.restart(lost).unwrap();
        propose(&mut cluster, NODES[2], 0, 43);
        propose(&mut cluster, NODES[2], 1, 44);
        cluster.run(5 * SECOND).unwrap();
        assert_eq!(decided(&cluster, NODES[2], 0), None);

        cluster.restart(NODES[0]).unwrap();
        cluster.run(5 * SECOND).unwrap();
        assert_eq!([0, 1].map(|key| decided(&cluster, NODES[2], key)), [Some(42), Some(44)]);
        assert_eq!(decided(&cluster, lost, 0), is_declared.then_some(42));
    }
}

#[test]
fn later_keys_need_only_a_quorum_of_replaced_disks() {
    let mut cluster = founded();
    for (key, lost) in (0..).zip(NODES) {
        propose(&mut cluster, lost, key, 42);
        cluster.replace_disk(lost, []).unwrap();
        let paxos = Config::new(lost, majority(3)).unwrap();
        let configure =
            move |group: GroupId| Some(paxos.clone().replaces_lost_disk(group.0 <= key));
        cluster.configure(lost, groups::Config::joining(lost, NODES).on_demand(configure)).unwrap();
        cluster.restart(lost).unwrap();
        cluster.run(SECOND).unwrap();
    }

    cluster.crash(NODES[0], 0).unwrap();
    propose(&mut cluster, NODES[1], 3, 43);
    assert_eq!(decided(&cluster, NODES[2], 3), Some(43));
}

#[test]
fn shortened_quorums_of_keys_are_an_error() {
    let node = NODES[0];
    for mut cluster in [founded(), Cluster::new(NODES, config).start().unwrap()] {
        (0..20).for_each(|key| propose(&mut cluster, node, key, key));
        let alone = Config::new(node, majority(1)).unwrap();
        let config = on_demand(groups::Config::new(node, NODES), alone);
        let records = cluster.nodes()[&node].disk().durable().to_vec();

        let Err(RecoverError::Process { error, .. }) = Keys::recover(&config, records) else {
            panic!("the node has recovered");
        };
        assert!(matches!(error, paxos_core::RecoverError::OtherMembers(_)));
    }
}

#[test]
fn ballot_ends_the_long_wait_of_an_idle_key() {
    let mut cluster = founded();
    for key in 0..640 {
        let request = Request::Learn { id: RequestId(key) };
        cluster.request(NODES[0], groups::Request::Ask { group: GroupId(key), request }).unwrap();
        cluster.settle().unwrap();
    }
    let is_undecided =
        |event: &_| matches!(event, groups::Event::Told { event: Event::Undecided { .. }, .. });
    assert_eq!(cluster.events(NODES[0]).iter().filter(|event| is_undecided(event)).count(), 640);

    // Node 2 promises, and then misses the proposal and the decision.
    let (group, request) = (GroupId(639), Request::Propose { id: RequestId(1), value: 7 });
    cluster.request(NODES[0], groups::Request::Ask { group, request }).unwrap();
    (0..2).for_each(|_| cluster.deliver(0).unwrap());
    cluster.partition(&[NODES[2]]);
    cluster.settle().unwrap();
    assert_eq!(decided(&cluster, NODES[2], 639), None);

    cluster.heal();
    cluster.run(2 * SECOND).unwrap();
    assert_eq!(decided(&cluster, NODES[2], 639), Some(7));
}

#[test]
fn shared_log_is_bounded_by_the_size_of_values() {
    let node = NODES[0];
    let paxos = Config::new(node, majority(1)).unwrap();
    let config = groups::Config::new(node, [node]).on_demand(move |_| Some(paxos.clone()));
    let mut cluster = Cluster::<Groups<Paxos<String>>>::new([node], |_| config.clone());
    cluster.restart(node).unwrap();

    let request = Request::Propose { id: RequestId(1), value: "x".repeat(10_000) };
    cluster.request(node, groups::Request::Ask { group: GroupId(1), request }).unwrap();
    assert!((20_000..21_000).contains(&cluster.running(node).unwrap().log_bytes()));
}
