//! Nodes with empty logs: the first start, lost disks, edited voter lists and joining nodes.

use std::time::Duration;

use raft_core::quorum::QuorumSystem;
use raft_core::{Config, Event, Members, Message, Raft, Refusal, Request, Role};
use transport::cluster::{Cluster, ClusterError};
use transport::environment::Scripted;
use transport::founding::Stage;
use transport::{Context, Effects, Input, NodeId, RequestId, Time};

const IDS: [NodeId; 3] = [ONE, TWO, THREE];
const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const FOUR: NodeId = NodeId(4);
const SECOND: Duration = Duration::from_secs(1);

type Nodes = Cluster<Raft<u64>>;

fn config(id: NodeId, voters: &[NodeId]) -> Config {
    if voters.contains(&id) {
        Config::new(id, voters.to_vec()).unwrap().allow_membership_changes()
    } else {
        Config::joining(id).unwrap()
    }
}

/// Four nodes, of which none has started. Those that are not `voters` join later.
fn nodes(voters: &[NodeId]) -> Nodes {
    Cluster::new([ONE, TWO, THREE, FOUR], |id| config(id, voters))
}

/// Starts nodes one by one, so that they run the handshake.
fn start(cluster: &mut Nodes, ids: &[NodeId]) {
    ids.iter().for_each(|&id| cluster.restart(id).unwrap());
}

fn stop_all(cluster: &mut Nodes) {
    [ONE, TWO, THREE, FOUR].into_iter().for_each(|id| cluster.crash(id, 0).unwrap());
}

fn run(cluster: &mut Nodes) {
    cluster.run(2 * SECOND).unwrap();
}

fn stage(cluster: &Nodes, id: NodeId) -> Stage {
    cluster.running(id).unwrap().founding().stage()
}

fn leader(cluster: &Nodes) -> Option<NodeId> {
    let nodes = cluster.nodes().keys().filter_map(|&id| cluster.process(id));
    let leaders = nodes.filter(|raft| raft.role() == Role::Leader);
    leaders.max_by_key(|raft| raft.term()).map(|raft| raft.config().id())
}

fn running_cluster() -> Nodes {
    let mut cluster = nodes(&IDS);
    start(&mut cluster, &IDS);
    run(&mut cluster);
    cluster
}

fn change(cluster: &mut Nodes, leader: NodeId, voters: &[NodeId], learners: &[NodeId]) {
    let members = Members::majority(voters.to_vec()).unwrap().with_learners(learners.to_vec());
    let request = Request::Change { id: RequestId(9), members: Box::new(members.unwrap()) };
    cluster.request(leader, request).unwrap();
    cluster.settle().unwrap();
}

#[test]
fn first_start_takes_24_messages_and_no_timer() {
    let mut cluster = nodes(&IDS);
    start(&mut cluster, &IDS);

    let mut messages = 0;
    while !cluster.wire.is_empty() {
        cluster.deliver(0).unwrap();
        messages += 1;
    }
    assert_eq!(messages, 24);
    for id in IDS {
        assert_eq!(stage(&cluster, id), Stage::Founded);
        assert_eq!(cluster.nodes()[&id].disk().durable().len(), 3);
    }
}

#[test]
fn majority_waits_for_last_voter_and_names_it() {
    let mut cluster = nodes(&IDS);
    start(&mut cluster, &[ONE, TWO]);
    run(&mut cluster);

    assert_eq!(leader(&cluster), None);
    let founding = cluster.running(ONE).unwrap().founding();
    assert_eq!(founding.awaited(), [THREE]);
    assert!(founding.to_string().ends_with("waiting for [n3]"), "{founding}");

    start(&mut cluster, &[THREE]);
    run(&mut cluster);
    assert!(leader(&cluster).is_some());
}

#[test]
fn minority_may_stay_down_before_first_election() {
    let mut cluster = nodes(&IDS);
    start(&mut cluster, &IDS);
    cluster.settle().unwrap();

    stop_all(&mut cluster);
    start(&mut cluster, &[TWO, THREE]);
    run(&mut cluster);
    assert!(leader(&cluster).is_some());
}

#[test]
fn log_rewrite_keeps_the_handshake() {
    let mut cluster = nodes(&IDS);
    start(&mut cluster, &IDS);
    cluster.settle().unwrap();

    let (mut effects, mut choices) = (Effects::new(), Scripted::default());
    let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
    cluster.running(ONE).unwrap().clone().rewrite_log(&mut cx);
    let records = effects.drain().filter_map(|effect| match effect {
        transport::Effect::Persist { record, .. } => Some(record),
        _ => None,
    });

    cluster.replace_disk(ONE, records).unwrap();
    start(&mut cluster, &[ONE]);
    assert_eq!(stage(&cluster, ONE), Stage::Founded);
}

// The wiped voter would elect a lagging peer, which would erase the write on the former leader.
#[test]
fn wiped_voter_erases_no_committed_write() {
    let mut cluster = running_cluster();
    let first = leader(&cluster).unwrap();
    let followers: Vec<NodeId> = IDS.into_iter().filter(|&id| id != first).collect();
    let [wiped, lagging] = followers[..] else { unreachable!() };

    cluster.partition(&[lagging]);
    cluster.request(first, Request::Propose { id: RequestId(1), command: 42 }).unwrap();
    cluster.settle().unwrap();
    let committed = cluster.running(first).unwrap().commit_index();

    stop_all(&mut cluster);
    cluster.heal();
    cluster.replace_disk(wiped, []).unwrap();
    start(&mut cluster, &[wiped, lagging]);
    run(&mut cluster);
    assert_eq!((leader(&cluster), stage(&cluster, wiped)), (None, Stage::Lost));

    start(&mut cluster, &[first]);
    run(&mut cluster);
    assert_eq!(cluster.running(lagging).unwrap().log().command(committed), Some(Some(&42)));
}

#[test]
fn wiped_voter_says_why_and_returns_with_its_disk() {
    let mut cluster = running_cluster();
    let disk = cluster.nodes()[&ONE].disk().durable().to_vec();
    cluster.replace_disk(ONE, []).unwrap();
    start(&mut cluster, &[ONE]);
    run(&mut cluster);

    cluster.request(ONE, Request::Read { id: RequestId(1) }).unwrap();
    let event = cluster.take_events(ONE).pop();
    assert!(matches!(event, Some(Event::Refused { refusal: Refusal::LogLost, .. })), "{event:?}");
    assert_eq!(cluster.nodes()[&ONE].disk().durable(), []);

    cluster.replace_disk(ONE, disk.into_iter().map(|stored| stored.record)).unwrap();
    start(&mut cluster, &[ONE]);
    run(&mut cluster);
    assert_eq!(cluster.running(ONE).unwrap().leader(), leader(&cluster));
}

// hashicorp/raft#122: two new nodes bootstrapped a cluster over the data of an old node.
#[test]
fn longer_voter_list_erases_no_log() {
    let mut cluster = nodes(&[ONE]);
    start(&mut cluster, &[ONE]);
    run(&mut cluster);
    let log = cluster.running(ONE).unwrap().log().clone();

    stop_all(&mut cluster);
    IDS.into_iter().for_each(|id| cluster.configure(id, Config::new(id, IDS).unwrap()).unwrap());
    start(&mut cluster, &[TWO, THREE]);
    run(&mut cluster);
    assert_eq!(leader(&cluster), None);

    start(&mut cluster, &[ONE]);
    run(&mut cluster);
    assert_eq!([TWO, THREE].map(|id| stage(&cluster, id)), [Stage::Lost; 2]);
    assert_eq!(leader(&cluster), Some(ONE));
    assert_eq!(
        cluster.running(ONE).unwrap().log().term_at(log.last().index),
        Some(log.last().term)
    );
}

#[test]
fn shorter_voter_list_before_first_entry_is_rejected() {
    let mut cluster = nodes(&IDS);
    start(&mut cluster, &IDS);
    cluster.settle().unwrap();

    cluster.crash(ONE, 0).unwrap();
    cluster.configure(ONE, config(ONE, &[ONE])).unwrap();
    let Err(ClusterError::NotRecovered { reason, .. }) = cluster.restart(ONE) else {
        panic!("the node has started");
    };
    assert!(reason.starts_with("the log has the members [n1, n2, n3]"), "{reason}");
}

#[test]
fn different_quorums_found_no_cluster() {
    let mut cluster = nodes(&IDS);
    let quorums = QuorumSystem::flexible(IDS, 3, 1).unwrap();
    cluster.configure(THREE, config(THREE, &IDS).quorums(quorums).unwrap()).unwrap();
    start(&mut cluster, &IDS);
    run(&mut cluster);

    assert_eq!(IDS.map(|id| stage(&cluster, id)), [Stage::Empty; 3]);
    let reason = cluster.running(ONE).unwrap().founding().to_string();
    assert!(reason.contains("configured on [n3] differ"), "{reason}");

    // Only the node with the mistake must restart.
    cluster.crash(THREE, 0).unwrap();
    cluster.configure(THREE, config(THREE, &IDS)).unwrap();
    start(&mut cluster, &[THREE]);
    run(&mut cluster);
    assert!(leader(&cluster).is_some());
}

#[test]
fn learner_joins_without_a_timer() {
    let mut cluster = running_cluster();
    let leader = leader(&cluster).unwrap();
    start(&mut cluster, &[FOUR]);
    IDS.into_iter().filter(|&id| id != leader).for_each(|id| cluster.cut(id, FOUR));

    change(&mut cluster, leader, &IDS, &[FOUR]);
    let last = |id| cluster.running(id).unwrap().log().last();
    assert_eq!(last(FOUR), last(leader));
}

#[test]
fn wiped_later_voter_stays_out() {
    let mut cluster = running_cluster();
    let leader = leader(&cluster).unwrap();
    start(&mut cluster, &[FOUR]);
    change(&mut cluster, leader, &IDS, &[FOUR]);
    change(&mut cluster, leader, &[ONE, TWO, THREE, FOUR], &[]);

    cluster.replace_disk(FOUR, []).unwrap();
    start(&mut cluster, &[FOUR]);
    run(&mut cluster);
    assert_eq!(stage(&cluster, FOUR), Stage::Lost);
}

#[test]
fn deposed_leader_admits_no_wiped_voter() {
    let mut cluster = running_cluster();
    let deposed = leader(&cluster).unwrap();
    start(&mut cluster, &[FOUR]);
    change(&mut cluster, deposed, &IDS, &[FOUR]);

    // The others elect a leader, which promotes the learner. The old leader takes no step meanwhile.
    let others: Vec<NodeId> = IDS.into_iter().filter(|&id| id != deposed).collect();
    cluster.partition(&[deposed]);
    cluster.advance(SECOND);
    cluster.wake(others[0]).unwrap();
    cluster.deliver_all().unwrap();
    let successor = others[0];
    assert_eq!(leader(&cluster), Some(successor));
    let members = Box::new(Members::majority([ONE, TWO, THREE, FOUR]).unwrap());
    cluster.request(successor, Request::Change { id: RequestId(1), members }).unwrap();
    cluster.deliver_all().unwrap();
    assert!(cluster.running(FOUR).unwrap().members().unwrap().is_voter(FOUR));

    cluster.replace_disk(FOUR, []).unwrap();
    start(&mut cluster, &[FOUR]);
    cluster.heal();
    cluster.partition(&[deposed, FOUR]);
    let term = cluster.running(deposed).unwrap().term();
    let message = Message::Keepalive { term };
    cluster.step(FOUR, Input::Message { from: deposed, message }).unwrap();
    cluster.deliver_all().unwrap();

    assert_eq!(cluster.running(deposed).unwrap().role(), Role::Leader);
    assert_eq!(stage(&cluster, FOUR), Stage::Empty);
}
