//! A detected loss of records survives restarts, until the node rejoins or learns the decision.

use std::time::Duration;

use paxos_core::invariants::nothing_forgotten;
use paxos_core::{Ballot, Config, Event, Message, Paxos, Phase, Proposal, Record, Request};
use quorum::QuorumSystem;
use transport::cluster::Cluster;
use transport::{NodeId, Recover, RequestId};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const LOST: NodeId = NODES[0];
const FORGOTTEN: Ballot = Ballot::new(7, LOST);
const REPORT: Event<u64> = Event::RecordsLost { ballot: FORGOTTEN };

fn config(id: NodeId) -> Config {
    Config::new(id, QuorumSystem::majority(NODES).unwrap()).unwrap()
}

fn accepted(ballot: Ballot, value: u64) -> Record<u64> {
    Record::Accepted(Proposal { ballot, value })
}

/// Node 0 has just learned from node 1, which holds `evidence`, that its own log is an old copy.
fn stopped(evidence: Record<u64>) -> Cluster<Paxos<u64>> {
    let mut cluster = Cluster::new(NODES, config);
    cluster.replace_disk(LOST, [accepted(Ballot::new(1, LOST), 1)]).unwrap();
    cluster.replace_disk(NODES[1], [evidence]).unwrap();
    cluster.replace_disk(NODES[2], [Record::Promised(Ballot::new(1, LOST))]).unwrap();
    let mut cluster = cluster.start().unwrap();

    cluster.sync_at_once(false);
    let nack = Message::Refused { ballot: Ballot::new(1, LOST), promised: FORGOTTEN };
    cluster.inject(LOST, NODES[1], nack).unwrap();
    cluster
}

fn restart(cluster: &mut Cluster<Paxos<u64>>, replaces_lost_disk: bool) {
    cluster.sync_at_once(true);
    cluster.crash(LOST, usize::MAX).unwrap();
    cluster.configure(LOST, config(LOST).replaces_lost_disk(replaces_lost_disk)).unwrap();
    cluster.restart(LOST).unwrap();
    let log = cluster.nodes()[&LOST].disk().durable();
    assert_eq!(nothing_forgotten(cluster.running(LOST).unwrap(), log), Ok(()));
}

fn phase(cluster: &Cluster<Paxos<u64>>) -> Phase {
    cluster.running(LOST).unwrap().phase()
}

#[test]
fn loss_is_reported_once_it_is_durable() {
    let mut cluster = stopped(Record::Promised(FORGOTTEN));
    assert_eq!(phase(&cluster), Phase::Stopped);
    cluster.request(LOST, Request::Learn { id: RequestId(1) }).unwrap();
    assert_eq!(cluster.events(LOST), [], "a rejection would report the loss too");

    cluster.sync(LOST).unwrap();
    assert!(matches!(cluster.events(LOST), [REPORT, Event::Refused { .. }]));
    assert!(cluster.wire.is_empty());

    // Earlier releases reject every round above the last.
    let marker = &cluster.nodes()[&LOST].disk().durable().last().unwrap().record;
    assert_eq!(*marker, Record::Promised(Ballot::new(0x4c4f_0000_0000_0007, LOST)));
}

/// Nodes 0 and 1 have chosen 42 in the forgotten ballot.
#[test]
fn restart_decides_no_second_value() {
    for replaces_lost_disk in [false, true] {
        let mut cluster = stopped(accepted(FORGOTTEN, 42));
        cluster.partition(&[NODES[1]]);
        restart(&mut cluster, false);
        assert_eq!(cluster.take_events(LOST), [REPORT]);

        restart(&mut cluster, replaces_lost_disk);
        cluster.request(NODES[2], Request::Propose { id: RequestId(1), value: 2 }).unwrap();
        cluster.run(Duration::from_secs(5)).unwrap();
        assert_eq!(cluster.running(NODES[2]).unwrap().decided(), None);

        cluster.heal();
        cluster.run(Duration::from_secs(5)).unwrap();
        restart(&mut cluster, false);
        assert_eq!(NODES.map(|node| cluster.running(node).unwrap().decided()), [Some(&42); 3]);
    }
}

#[test]
fn marked_log_rejoins() {
    let mut cluster = stopped(Record::Promised(FORGOTTEN));
    restart(&mut cluster, true);
    assert_eq!(phase(&cluster), Phase::Rejoining);
    let mut log = cluster.nodes()[&LOST].disk().durable().to_vec();

    cluster.settle().unwrap();
    restart(&mut cluster, false);
    assert_eq!(phase(&cluster), Phase::Quiet);

    // An environment may keep the old records, including an acceptance that no peer has seen.
    log.extend_from_slice(cluster.nodes()[&LOST].disk().durable());
    let recovered = Paxos::recover(&config(LOST), log).unwrap();
    assert_eq!(recovered.phase(), Phase::Quiet);
    assert_eq!(recovered.acceptor(), cluster.running(LOST).unwrap().acceptor());
}
