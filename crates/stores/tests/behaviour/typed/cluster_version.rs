//! Cluster version 1: it applies from the first step, and data stored at version 0 stays valid.

use stores::crdt::{OrSet, SetUpdate};
use stores::eventual::Record;
use stores::eventual::typed::{Config, CrdtStore, Message, Request, Session};
use transport::Recover;
use transport::codec::{Bincode, Codec};
use transport::environment::{ClusterVersions, Managed};

use super::harness::{ID, NODES, TestCluster};

type Set = OrSet<u8>;

/// An environment stores these versions, and rejects a build that supports only a lower one.
#[test]
fn version_1_is_active_before_first_step() {
    let config = Config::new(NODES[0], NODES).unwrap();
    let store = CrdtStore::<Set>::recover(&config, vec![]).unwrap();
    assert_eq!(store.cluster_versions(), ClusterVersions { advertised: 1, active: 1 });
    assert_eq!(CrdtStore::<Set>::CLUSTER_VERSION, 1);
}

#[test]
fn start_sends_and_logs_nothing() {
    let cluster = TestCluster::<Set>::new();
    assert!(cluster.0.wire.is_empty());
    assert!(cluster.0.nodes().values().all(|node| node.disk().durable().is_empty()));
}

/// A new cluster in which only node 0 is up, and no message has been sent.
fn first_node_alone() -> TestCluster<Set> {
    let mut cluster = TestCluster::new();
    NODES[1..].iter().for_each(|&node| cluster.0.crash(node, 0).unwrap());
    cluster
}

#[test]
fn read_contexts_work_without_other_members() {
    let (mut cluster, mut session) = (first_node_alone(), Session::new());
    cluster.run(0, Request::update(ID, "x", SetUpdate::Insert(1)), &mut session);
    assert!(session.has_context(b"x"));

    // The session has not read this element, so its delete spares it.
    cluster.update(0, "x", SetUpdate::Insert(2));
    let rest = cluster.run(0, Request::delete(ID, "x"), &mut session);
    assert_eq!(rest.unwrap().to_string(), "{2}");

    cluster.0 = cluster.0.start().unwrap();
    assert_eq!(cluster.converged("x").unwrap().to_string(), "{2}");
}

#[test]
fn resets_work_while_a_member_is_down() {
    let mut cluster = first_node_alone();
    cluster.0.restart(NODES[1]).unwrap();
    cluster.update(0, "x", SetUpdate::Insert(1));
    cluster.0.settle().unwrap();

    // After a delete without a reset, the concurrent insert would restore the first element.
    cluster.delete(0, "x");
    cluster.update(1, "x", SetUpdate::Insert(2));
    cluster.0.settle().unwrap();
    for node in [0, 1] {
        assert_eq!(cluster.store(node).value(b"x").unwrap().unwrap().to_string(), "{2}");
    }

    cluster.0.restart(NODES[2]).unwrap();
    assert_eq!(cluster.converged("x").unwrap().to_string(), "{2}");
}

fn fixture<V: serde::de::DeserializeOwned>(lines: &str, kind: &str) -> Vec<V> {
    let lines = lines.lines().filter_map(|line| line.strip_prefix(kind)?.strip_prefix(' '));
    let decode = |hex: &str| {
        let byte = |index| u8::from_str_radix(&hex[index..index + 2], 16).unwrap();
        Bincode.decode(&(0..hex.len()).step_by(2).map(byte).collect::<Vec<_>>()).unwrap()
    };
    lines.map(decode).collect()
}

fn hex(value: &impl serde::Serialize) -> String {
    let mut bytes = Vec::new();
    Bincode.encode(value, &mut bytes, usize::MAX).unwrap();
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn version_0_log_and_token_keep_their_meaning() {
    let lines = include_str!("../../data/stored-crdt.txt");
    let records: Vec<Record> = fixture(lines, "record");
    let mut session: Session = fixture(lines, "token").pop().unwrap();
    assert!(lines.contains(&format!("token {}\n", hex(&session))));

    let mut cluster = TestCluster::<Set>::new();
    cluster.0.replace_disk(NODES[0], records).unwrap();
    cluster.0.restart(NODES[0]).unwrap();
    assert_eq!(cluster.converged("x").unwrap().to_string(), "{2, 3}");
    assert_eq!(cluster.converged("gone"), None);

    cluster.run(2, Request::get(ID, "x"), &mut session);
    cluster.update(1, "x", SetUpdate::Insert(4));
    cluster.run(2, Request::delete(ID, "x"), &mut session);
    assert_eq!(cluster.converged("x").unwrap().to_string(), "{4}");
}

#[test]
fn version_1_formats_are_stable() {
    let mut cluster = TestCluster::<Set>::new();
    let mut session = Session::new();
    cluster.run(1, Request::update(ID, "x", SetUpdate::Insert(7)), &mut session);
    let mut encodings = vec![hex(&session)];
    for request in [Request::delete(ID, "x"), Request::update(ID, "x", SetUpdate::Insert(8))] {
        cluster.run(1, request, &mut session);
        encodings.push(hex(&cluster.store(1).store().versions(b"x").unwrap().siblings()[0].value));
    }

    let writes = || vec![("x".into(), clocks::Dot::new(NODES[1], 3).unwrap())];
    encodings.push(hex(&Message::Confirm { writes: writes() }));
    encodings.push(hex(&Message::Confirmed { held: writes(), purged: vec![] }));
    encodings.push(hex(&Message::Stable { writes: writes() }));

    let expected = [
        "010201780101010b010101780101010101010000",
        "12020100020001010101000101020101010101",
        "1a0200010103030300010101020108010101020101030101010101",
        "030101780103",
        "04010178010300",
        "050101780103",
    ];
    assert_eq!(encodings, expected);
}
