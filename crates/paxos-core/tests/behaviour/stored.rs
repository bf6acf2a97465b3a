//! Format compatibility: messages, records and logs that earlier releases wrote, byte for byte.
#![cfg(feature = "serde")]

use paxos_core::{Ballot, Config, Event, Message, Paxos, Phase, Record};
use quorum::QuorumSystem;
use testkit::fixture::{self, assert_unchanged, assert_variants};
use transport::NodeId;
use transport::cluster::Cluster;

#[test]
fn first_release_format_is_unchanged() {
    let stored = include_str!("../data/stored.txt");
    assert_unchanged::<Message<u64>>("message", stored);
    assert_unchanged::<Record<u64>>("record", stored);
}

#[test]
fn record_variants_keep_their_indexes() {
    assert_variants::<Record<u64>>("Promised Accepted State Decided");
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
