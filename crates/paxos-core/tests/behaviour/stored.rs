//! Format compatibility: messages, records and logs that earlier releases wrote, byte for byte.
#![cfg(feature = "serde")]

use paxos_core::{Ballot, Config, Event, Message, Paxos, Phase, Record, RecoverError, Request};
use quorum::{Expression, QuorumSystem};
use testkit::fixture::{self, assert_unchanged, assert_variants};
use transport::cluster::Cluster;
use transport::founding::Stage;
use transport::groups::{self, GroupId, Groups};
use transport::{NodeId, Recover, RequestId};

use crate::common::majority;

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const LOGS: &str = include_str!("../data/logs-0.2.0.txt");

#[test]
fn first_release_format_is_unchanged() {
    let stored = include_str!("../data/stored.txt");
    assert_unchanged::<Message<u64>>("message", stored);
    assert_unchanged::<Record<u64>>("record", stored);
}

#[test]
fn probes_keep_their_encoding() {
    assert_unchanged::<Message<u64>>("message", include_str!("../data/stored-probes.txt"));
}

#[test]
fn message_variants_keep_their_indexes() {
    assert_variants::<Message<u64>>(
        "Prepare Promise Accept Accepted Refused Decided Ask Question Answer Rejoin State Probe \
         Receipt Founding",
    );
}

/// A global snapshot stores the messages in flight, and delivers them after a restore. Release 0.1.7
/// expressed a probe and its receipt as a query.
#[test]
fn stored_probe_of_0_1_7_is_an_ordinary_query() {
    let nodes @ [one, two, _] = [0, 1, 2].map(NodeId);
    let config = |id| Config::new(id, QuorumSystem::majority(nodes).unwrap()).unwrap();
    let mut cluster = Cluster::<Paxos<u64>>::new(nodes, config).start().unwrap();
    let before = cluster.running(one).unwrap().clone();

    let number = u64::from_be_bytes(*b"probe\0\0\x01");
    let responses = cluster.inject(one, two, Message::Question { number }).unwrap();
    assert_eq!(responses, [Message::Answer { number, has_accepted: false }]);
    let receipt = Message::Answer { number, has_accepted: true };
    assert_eq!(cluster.inject(one, two, receipt).unwrap(), []);
    assert_eq!(*cluster.running(one).unwrap(), before);
}

#[test]
fn record_variants_keep_their_indexes() {
    assert_variants::<Record<u64>>("Promised Accepted State Decided Founding Members");
    assert_variants::<groups::Record<u64>>("Log Checkpoint Moved Closed Freed Founding Inventory");
    assert_variants::<Stage>("Empty Ready Agreed Founded Lost");
}

#[test]
fn stored_loss_marker_stops_the_node() {
    let nodes @ [lost, ..] = [0, 1, 2].map(NodeId);
    let config = |id| Config::new(id, QuorumSystem::majority(nodes).unwrap()).unwrap();
    let mut cluster = Cluster::<Paxos<u64>>::new(nodes, config);
    let records = fixture::records("log", include_str!("../data/log-01e0c4d9.txt"));
    cluster.replace_disk(lost, records).unwrap();

    let cluster = cluster.start().unwrap();
    assert_eq!(cluster.running(lost).unwrap().phase(), Phase::Stopped);
    assert_eq!(cluster.events(lost), [Event::RecordsLost { ballot: Ballot::new(7, lost) }]);
}

/// Recovers node 0 from the first `len` records of a log.
fn recover(
    name: &str,
    len: usize,
    quorums: QuorumSystem<NodeId>,
) -> Result<Paxos<u64>, RecoverError> {
    let mut log = fixture::log(name, LOGS);
    log.truncate(len);
    Paxos::recover(&Config::new(NODES[0], quorums).unwrap(), log)
}

#[test]
fn founding_records_keep_their_stages_and_members() {
    let stage = |len| recover("founded", len, majority(3)).unwrap().founding().stage();
    assert_eq!([1, 2, 3].map(stage), [Stage::Ready, Stage::Agreed, Stage::Founded]);
    assert!(matches!(recover("founded", 3, majority(2)), Err(RecoverError::OtherMembers(_))));
}

/// A log stores the fingerprint of its quorum system, so that must never change.
#[test]
fn decided_log_opens_only_with_its_quorums() {
    let [first, second, third] = NODES;
    let weighted = QuorumSystem::weighted_flexible([(first, 2), (second, 1), (third, 1)], 2, 3);
    let pair = |other| Expression::all([first, other].map(Expression::node)).unwrap();
    let pairs = Expression::any([pair(second), pair(third)]).unwrap();
    let systems = [
        ("majority", majority(3)),
        ("weighted", weighted.unwrap()),
        ("expression", QuorumSystem::new(pairs.clone(), pairs).unwrap()),
    ];

    for (name, _) in &systems {
        for (configured, quorums) in &systems {
            match recover(name, usize::MAX, quorums.clone()) {
                Ok(node) => assert_eq!((configured, node.decided()), (name, Some(&42))),
                Err(RecoverError::OtherMembers(_)) => assert_ne!(configured, name),
                Err(error) => panic!("{name}: {error}"),
            }
        }
    }
}

fn on_demand(groups: groups::Config<Paxos<u64>>, id: NodeId) -> groups::Config<Paxos<u64>> {
    groups.on_demand(move |_| Config::new(id, majority(3)).ok())
}

#[test]
fn log_of_groups_keeps_its_nodes_and_decisions() {
    let id = NODES[0];
    let recover = |nodes: &[NodeId]| {
        let config = on_demand(groups::Config::new(id, nodes.to_vec()), id);
        Groups::recover(&config, fixture::log("groups", LOGS))
    };

    let node = recover(&NODES).unwrap();
    assert_eq!(node.get(GroupId(50)).unwrap().decided(), Some(&42));
    assert!(matches!(recover(&NODES[..2]), Err(groups::RecoverError::OtherMembers(_))));
}

/// The peers are down, so only the stored inventory tells the node which groups are new.
#[test]
fn stored_inventory_vouches_only_for_later_groups() {
    let id = NODES[0];
    let config = |id| on_demand(groups::Config::joining(id, NODES), id);
    let mut cluster = Cluster::<Groups<Paxos<u64>>>::new(NODES, config);
    cluster.replace_disk(id, fixture::records("joined", LOGS)).unwrap();
    cluster.restart(id).unwrap();

    let is_founded = |group| {
        let request = Request::Propose { id: RequestId(1), value: 7 };
        cluster.request(id, groups::Request::Ask { group, request }).unwrap();
        cluster.running(id).unwrap().get(group).unwrap().founding().is_founded()
    };
    assert_eq!([50, 51].map(GroupId).map(is_founded), [false, true]);
}
