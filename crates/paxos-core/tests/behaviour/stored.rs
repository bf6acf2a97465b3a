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
