//! Empty logs and edited member lists: the founding handshake, and the members in the log.

use std::time::Duration;

use paxos_core::{
    Ballot, Config, Event, Message, Paxos, Phase, Record, RecoverError, Refusal, Request,
};
use quorum::QuorumSystem;
use transport::cluster::Cluster;
use transport::founding::Stage;
use transport::{NodeId, Recover, RequestId};

use crate::common::{Node, ballot, founding_record, majority};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const SECOND: Duration = Duration::from_secs(1);

fn config(id: NodeId) -> Config {
    Config::new(id, majority(3)).unwrap()
}

/// Starts these nodes one by one, so that they run the handshake.
fn boot(nodes: &[NodeId]) -> Cluster<Node> {
    let mut cluster = Cluster::new(NODES, config);
    nodes.iter().for_each(|&node| cluster.restart(node).unwrap());
    cluster
}

/// A cluster that has run the handshake, and one that has skipped it.
fn founded() -> [Cluster<Node>; 2] {
    [boot(&NODES), Cluster::new(NODES, config).start().unwrap()].map(|mut cluster| {
        cluster.run(SECOND).unwrap();
        cluster
    })
}

fn proposal(value: u64) -> Request<u64> {
    Request::Propose { id: RequestId(value), value }
}

fn recover(cluster: &Cluster<Node>, quorums: QuorumSystem<NodeId>) -> Result<Node, RecoverError> {
    let records = cluster.nodes()[&NODES[0]].disk().durable().to_vec();
    Paxos::recover(&Config::new(NODES[0], quorums).unwrap(), records)
}

fn assert_edits_are_errors(cluster: &Cluster<Node>) {
    for quorums in [majority(1), majority(5), QuorumSystem::flexible(NODES, 1, 3).unwrap()] {
        assert!(matches!(recover(cluster, quorums), Err(RecoverError::OtherMembers(_))));
    }
    assert!(recover(cluster, majority(3)).is_ok());
}

#[test]
fn wiped_node_does_not_decide_twice() {
    let [one, two, three] = NODES;
    for mut cluster in founded() {
        cluster.crash(three, 0).unwrap();
        cluster.request(one, proposal(42)).unwrap();
        cluster.settle().unwrap();

        cluster.crash(one, 0).unwrap();
        cluster.replace_disk(two, []).unwrap();
        cluster.restart(two).unwrap();
        cluster.restart(three).unwrap();
        cluster.request(three, proposal(43)).unwrap();
        cluster.run(2 * SECOND).unwrap();
        assert_eq!(cluster.running(three).unwrap().decided(), None);

        cluster.restart(one).unwrap();
        cluster.run(20 * SECOND).unwrap();
        assert_eq!(cluster.running(three).unwrap().decided(), Some(&42));
    }
}

#[test]
fn wiped_node_reports_loss_and_rejoins_once_declared() {
    let [mut cluster, _] = founded();
    let [one, two, _] = NODES;
    cluster.replace_disk(two, []).unwrap();
    cluster.restart(two).unwrap();
    cluster.request(two, proposal(1)).unwrap();
    cluster.run(SECOND).unwrap();
    cluster.request(two, proposal(2)).unwrap();

    let rejected =
        |value| Event::Refused { request: proposal(value), refusal: Refusal::RecordsLost };
    let lost = Event::RecordsLost { ballot: Ballot::new(0, two) };
    assert_eq!(cluster.events(two), [lost, rejected(1), rejected(2)]);
    assert_eq!(cluster.running(two).unwrap().phase(), Phase::Stopped);

    cluster.crash(two, 0).unwrap();
    cluster.configure(two, config(two).replaces_lost_disk(true)).unwrap();
    cluster.restart(two).unwrap();
    cluster.run(SECOND).unwrap();
    cluster.crash(one, 0).unwrap();
    cluster.request(two, proposal(3)).unwrap();
    cluster.run(SECOND).unwrap();
    assert_eq!(cluster.running(two).unwrap().decided(), Some(&3));
}

#[test]
fn interrupted_rejoin_does_not_count_as_founded() {
    let [mut cluster, _] = founded();
    let two = NODES[1];
    cluster.replace_disk(two, []).unwrap();
    cluster.configure(two, config(two).replaces_lost_disk(true)).unwrap();
    cluster.restart(two).unwrap();
    cluster.sync_at_once(false);
    cluster.deliver_all().unwrap();
    [NODES[0], NODES[2]].into_iter().for_each(|peer| cluster.sync(peer).unwrap());
    cluster.deliver_all().unwrap();

    // The crash keeps the members, and loses the checkpoint behind them.
    cluster.crash(two, 1).unwrap();
    assert!(matches!(cluster.nodes()[&two].disk().durable()[0].record, Record::Members(_)));
    cluster.configure(two, config(two)).unwrap();
    cluster.sync_at_once(true);
    cluster.restart(two).unwrap();
    cluster.run(SECOND).unwrap();
    assert_eq!(cluster.running(two).unwrap().founding().stage(), Stage::Lost);
}

#[test]
fn first_start_needs_all_members_and_later_ones_a_quorum() {
    let mut cluster = boot(&NODES[..2]);
    cluster.request(NODES[0], proposal(1)).unwrap();
    cluster.run(60 * SECOND).unwrap();
    assert!(cluster.running(NODES[0]).unwrap().awaited().eq([NODES[2]]));
    let timeout = Event::Refused { request: proposal(1), refusal: Refusal::GaveUp };
    assert_eq!(cluster.events(NODES[0]), [timeout]);

    cluster.restart(NODES[2]).unwrap();
    cluster.run(SECOND).unwrap();
    NODES.into_iter().for_each(|node| cluster.crash(node, 0).unwrap());
    NODES[1..].iter().for_each(|&node| cluster.restart(node).unwrap());
    cluster.request(NODES[2], proposal(7)).unwrap();
    cluster.settle().unwrap();
    assert_eq!(cluster.running(NODES[2]).unwrap().decided(), Some(&7));
}

#[test]
fn early_requests_wait_for_the_handshake() {
    let mut cluster = boot(&NODES);
    cluster.request(NODES[0], Request::Learn { id: RequestId(1) }).unwrap();
    cluster.run(SECOND).unwrap();
    assert_eq!(cluster.events(NODES[0]), [Event::Undecided { id: RequestId(1) }]);

    let mut cluster = boot(&NODES);
    cluster.request(NODES[0], proposal(7)).unwrap();
    cluster.run(SECOND).unwrap();
    assert_eq!(cluster.running(NODES[0]).unwrap().decided(), Some(&7));
}

#[test]
fn other_quorums_do_not_found() {
    let mut cluster = boot(&NODES[..2]);
    let flexible = QuorumSystem::flexible(NODES, 1, 3).unwrap();
    cluster.configure(NODES[2], Config::new(NODES[2], flexible).unwrap()).unwrap();
    cluster.restart(NODES[2]).unwrap();
    cluster.run(SECOND).unwrap();
    assert!(NODES.iter().all(|&node| !cluster.running(node).unwrap().founding().is_founded()));
}

#[test]
fn only_a_durable_message_ends_the_handshake() {
    let [one, two, _] = NODES;
    let mut cluster = boot(&[]);
    cluster.replace_disk(one, [founding_record(Stage::Agreed)]).unwrap();
    cluster.restart(one).unwrap();

    cluster.inject(one, two, Message::Question { number: 1 }).unwrap();
    assert_eq!(cluster.running(one).unwrap().founding().stage(), Stage::Agreed);
    let ballot = ballot(1, 1);
    let responses = cluster.inject(one, two, Message::Prepare { ballot }).unwrap();
    assert!(responses.contains(&Message::Promise { ballot, accepted: None }));
}

#[test]
fn edited_quorums_are_an_error_at_every_stage() {
    for mut cluster in founded() {
        // The 64th promise is a checkpoint.
        for round in 1..100 {
            let prepare = Message::Prepare { ballot: ballot(round, 1) };
            cluster.inject(NODES[0], NODES[1], prepare).unwrap();
            assert_edits_are_errors(&cluster);
        }
        cluster.request(NODES[0], proposal(7)).unwrap();
        cluster.settle().unwrap();
        assert_eq!(cluster.running(NODES[0]).unwrap().decided(), Some(&7));
        assert_edits_are_errors(&cluster);
    }
}

#[test]
fn log_of_earlier_release_is_founded_and_gains_members() {
    for record in [Record::Promised(ballot(1, 0)), Record::Decided(7)] {
        let mut cluster = boot(&[]);
        cluster.replace_disk(NODES[0], [record]).unwrap();
        cluster.restart(NODES[0]).unwrap();
        assert!(cluster.running(NODES[0]).unwrap().founding().is_founded());
        assert_edits_are_errors(&cluster);
    }
}
