//! Detection of a rollback, when a node restarts from an old copy of its disk and writes before its
//! first anti-entropy exchange.
//!
//! <https://github.com/pathosDev/actor-ts/issues/955>

use stores::crdt::Counter;
use stores::eventual;
use stores::eventual::typed::{Event, Request};
use transport::environment::Seeded;
use transport::{Context, Effects, Input, NodeId, Process, Time};

use super::harness::{ID, NODES, TestCluster};

/// Restarts node 0 from a copy of its disk that predates its first write.
fn roll_back(cluster: &mut TestCluster<Counter>) {
    let (members, written, learned) = (NODES.to_vec(), vec![], vec![]);
    let record = eventual::Record::Checkpoint { members, written, learned };
    cluster.0.replace_disk(NodeId(0), [record]).unwrap();
    cluster.0.restart(NodeId(0)).unwrap();
}

/// Rolls node 0 back, lets it add these amounts, and returns whether it then detects the loss.
fn is_detected(mut cluster: TestCluster<Counter>, amounts: &[i64]) -> bool {
    cluster.0.settle().unwrap();
    roll_back(&mut cluster);
    amounts.iter().for_each(|amount| cluster.update(0, "x", *amount));
    cluster.converged("x");

    let is_warning = |event: &_| matches!(event, Event::Warning(eventual::Event::DiskLost { .. }));
    let warnings = cluster.0.events(NodeId(0)).iter().filter(|event| is_warning(event)).count();
    let refusal = cluster.send(0, Request::update(ID, "x", 1)).unwrap().err();
    assert_eq!(refusal, (warnings == 1).then_some(eventual::Refusal::DiskLost.into()));
    warnings > 0
}

/// The rejection invites a restart, which must find the record that keeps writes rejected.
#[test]
fn rejection_waits_until_loss_is_durable() {
    let mut cluster = with_updates(&[(0, 5)]);
    roll_back(&mut cluster);
    cluster.0.sync_at_once(false);
    let rejection = |cluster: &TestCluster<Counter>| {
        let mut events = cluster.0.events(NodeId(0)).iter();
        events.position(|event| matches!(event, Event::Refused { .. }))
    };

    // Sync until the peers have shown the node its lost write, but not the record of that.
    while cluster.0.running(NodeId(0)).unwrap().store().versions(b"x").is_none() {
        cluster.0.sync(NodeId(0)).unwrap();
        if cluster.0.wire.is_empty() {
            cluster.0.tick().unwrap();
        } else {
            cluster.0.deliver(0).unwrap();
        }
    }
    cluster.0.request(NodeId(0), Request::update(ID, "x", 1)).unwrap();
    assert_eq!(rejection(&cluster), None);
    assert_eq!(cluster.0.running(NodeId(0)).unwrap().store().waiting_len(), 1);
    cluster.0.sync(NodeId(0)).unwrap();
    assert!(rejection(&cluster).is_some());
}

fn with_updates(updates: &[(u32, i64)]) -> TestCluster<Counter> {
    let mut cluster = TestCluster::new();
    for &(node, amount) in updates {
        cluster.update(node, "x", amount);
        cluster.0.settle().unwrap();
    }
    cluster
}

#[test]
fn reused_dot_reveals_loss_whichever_value_wins() {
    assert!(is_detected(with_updates(&[(0, 5)]), &[1]));
    assert!(is_detected(with_updates(&[(0, 5)]), &[9]));
}

#[test]
fn overwritten_write_still_reveals_loss() {
    assert!(is_detected(with_updates(&[(0, 5), (1, 1)]), &[]));
    assert!(is_detected(with_updates(&[(0, 5), (0, 5), (1, 1)]), &[1]));
}

#[test]
fn node_without_earlier_writes_continues() {
    assert!(!is_detected(with_updates(&[(1, 5)]), &[1]));
}

/// The documented limits of the detection.
#[test]
fn overwriting_all_evidence_hides_loss() {
    assert!(!is_detected(with_updates(&[(0, 5)]), &[1, 1]));
    assert!(!is_detected(with_updates(&[(0, 5), (1, 1)]), &[1]));
}

#[test]
fn peer_warns_of_reused_dot() {
    let mut rolled_back = with_updates(&[]);
    rolled_back.update(0, "x", 1);
    let message = rolled_back.0.take(NodeId(0), NodeId(1)).pop().unwrap();

    let mut peer = with_updates(&[(0, 5)]).store(1).clone();
    let (mut choices, mut effects, mut warnings) = (Seeded::new(1), Effects::new(), Vec::new());
    let cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
    peer.step(Input::Message { from: NodeId(0), message }, &mut cx.with_warnings(&mut warnings));
    assert_eq!(warnings.iter().map(|warning| warning.kind).collect::<Vec<_>>(), ["dot-reused"]);
}
