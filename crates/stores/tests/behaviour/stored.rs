//! Format compatibility: messages, records and logs that earlier releases wrote, byte for byte.
#![cfg(feature = "serde")]

use std::time::Duration;

use stores::crdt::{OrSet, SetUpdate};
use stores::eventual::typed::{self, CrdtStore, Session};
use stores::quorum::QuorumSystem;
use stores::{eventual, partial, registers, strong};
use testkit::fixture::{self, assert_unchanged, assert_variants};
use transport::cluster::Cluster;
use transport::founding::Stage;
use transport::{NodeId, Recover, RequestId, Stored};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const ID: RequestId = RequestId(1);
const LOGS: &str = include_str!("../data/logs-0.2.0.txt");

#[test]
fn first_release_formats_are_unchanged() {
    let stored = include_str!("../data/stored-strong.txt");
    assert_unchanged::<strong::Message>("message", stored);
    assert_unchanged::<strong::Record>("record", stored);
    let stored = include_str!("../data/stored-eventual.txt");
    assert_unchanged::<eventual::Message>("message", stored);
    assert_unchanged::<eventual::Record>("record", stored);
}

#[test]
fn message_formats_are_unchanged() {
    let messages = include_str!("../data/messages.txt");
    assert_unchanged::<strong::Message>("strong", messages);
    assert_unchanged::<partial::Message>("partial", messages);
    assert_unchanged::<eventual::Message>("eventual", messages);
}

#[test]
fn record_variants_keep_their_indexes() {
    assert_variants::<registers::Record>(
        "Incarnation Version Checkpoint Page Closing Purged Standing Founding",
    );
    assert_variants::<registers::Standing>("Member Rejoining DiskLost");
    assert_variants::<eventual::Record>(
        "Changed Written Checkpoint Page Closing Purged DiskLost Founding",
    );
}

/// A node that rejoins for the second time must write above the floor of its first rejoin.
#[test]
fn stored_reservations_raise_the_next_floor() {
    let [lost, survivors @ ..] = NODES;
    let config = |id| {
        let config = strong::Config::new(id, QuorumSystem::majority(NODES).unwrap()).unwrap();
        config.replaces_lost_disk(id == lost)
    };
    let mut cluster = Cluster::<strong::Store>::new(NODES, config);
    let logs = include_str!("../data/log-strong-82da3aaf.txt");
    for node in survivors {
        cluster.replace_disk(node, fixture::records(&node.to_string(), logs)).unwrap();
    }
    let mut cluster = cluster.start().unwrap();
    cluster.run(Duration::from_secs(5)).unwrap();

    let mut call = |request| {
        cluster.request(lost, request).unwrap();
        cluster.settle().unwrap();
        cluster.take_events(lost).pop().unwrap()
    };
    let read = call(strong::Request::Read { id: ID, key: "x".into() });
    let strong::Event::Read { version, .. } = read else { panic!("{read:?}") };
    assert_eq!(version.value, Some("1".into()));

    let write = call(strong::Request::Write { id: ID, key: "x".into(), value: Some("2".into()) });
    let strong::Event::Written { timestamp, .. } = write else { panic!("{write:?}") };
    assert_eq!(timestamp.counter, (2 << 32) + 2);
}

#[test]
fn crdt_store_reads_log_and_token_of_version_1() {
    let stored = include_str!("../data/log-crdt-a0a09a95.txt");
    let config = |id| typed::Config::new(id, NODES).unwrap();
    let mut cluster = Cluster::<CrdtStore<OrSet<u8>>>::new(NODES, config);
    for node in NODES {
        cluster.replace_disk(node, fixture::records(&node.to_string(), stored)).unwrap();
    }
    let mut cluster = cluster.start().unwrap();
    cluster.settle().unwrap();

    let mut call = |node: usize, request| {
        cluster.request(NODES[node], request).unwrap();
        cluster.settle().unwrap();
        match cluster.take_events(NODES[node]).pop() {
            Some(typed::Event::Done { value, .. }) => value.map(|set| set.to_string()),
            other => panic!("unexpected response: {other:?}"),
        }
    };
    assert_eq!(call(0, typed::Request::get(ID, "x")).unwrap(), "{2, 3}");
    assert_eq!(call(0, typed::Request::get(ID, "gone")), None);

    // The token holds what its session has read, so its delete spares a later element.
    let session: Session = fixture::value("token", stored);
    call(1, typed::Request::update(ID, "x", SetUpdate::Insert(4)));
    call(2, typed::Request::delete(ID, "x").in_session(session));
    assert_eq!(call(2, typed::Request::get(ID, "x")).unwrap(), "{4}");
}

/// Checks the three founding records with which `log` begins, and starts node 0 on it.
fn open_founded<P: Recover<Record: Clone>>(
    log: &[Stored<P::Record>],
    config: impl Fn(NodeId, [NodeId; 3]) -> P::Config,
    stage: impl Fn(&P) -> Stage,
) -> Cluster<P> {
    let id = NODES[0];
    let recover = |len: usize, members| P::recover(&config(id, members), log[..len].to_vec()).ok();
    let stages = [1, 2, 3].map(|len| recover(len, NODES).as_ref().map(&stage));
    assert_eq!(stages, [Stage::Ready, Stage::Agreed, Stage::Founded].map(Some));
    assert!(recover(3, [0, 1, 7].map(NodeId)).is_none(), "an edited member list must be rejected");

    let mut cluster = Cluster::new(NODES, |id| config(id, NODES));
    cluster.replace_disk(id, log.iter().map(|stored| stored.record.clone())).unwrap();
    cluster.restart(id).unwrap();
    cluster
}

#[test]
fn strong_store_reads_log_with_founding_records() {
    let log = fixture::log("strong", LOGS);
    let config =
        |id, members| strong::Config::new(id, QuorumSystem::majority(members).unwrap()).unwrap();
    let mut cluster = open_founded::<strong::Store>(&log, config, |it| it.founding().stage());

    // Node 1 completes the quorum. It has only the founding records, so the value is that of node 0.
    cluster.replace_disk(NODES[1], log[..3].iter().map(|stored| stored.record.clone())).unwrap();
    cluster.restart(NODES[1]).unwrap();
    cluster.request(NODES[0], strong::Request::Read { id: ID, key: "x".into() }).unwrap();
    cluster.settle().unwrap();
    let read = cluster.take_events(NODES[0]).pop();
    let Some(strong::Event::Read { version, .. }) = read else { panic!("{read:?}") };
    assert_eq!(version.value, Some("1".into()));

    // The record `Founded` stands for the first incarnation.
    let newest = cluster.nodes()[&NODES[0]].disk().durable();
    assert!(newest.iter().any(|it| it.record == strong::Record::Incarnation { number: 2 }));
}

#[test]
fn eventual_store_reads_log_with_founding_records() {
    let log = fixture::log("eventual", LOGS);
    let config = |id, members| eventual::Config::new(id, members).unwrap();
    let cluster = open_founded::<eventual::EventualStore>(&log, config, |it| it.founding().stage());

    let versions = cluster.running(NODES[0]).unwrap().versions(b"x").unwrap();
    assert!(versions.values().map(|value| &value[..]).eq([b"1"]), "{versions:?}");
}

#[test]
fn crdt_store_reads_log_with_founding_records() {
    let log = fixture::log("crdt", LOGS);
    let config = |id, members| typed::Config::new(id, members).unwrap();
    let mut cluster =
        open_founded::<CrdtStore<OrSet<u8>>>(&log, config, |it| it.founding().stage());

    cluster.request(NODES[0], typed::Request::get(ID, "x")).unwrap();
    cluster.settle().unwrap();
    let read = cluster.take_events(NODES[0]).pop();
    let Some(typed::Event::Done { value: Some(set), .. }) = read else { panic!("{read:?}") };
    assert_eq!(set.to_string(), "{4}");
}
