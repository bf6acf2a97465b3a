//! A node that returns with an empty disk, and writes before its first exchange.
//!
//! <https://github.com/pathosDev/actor-ts/issues/955>

use stores::crdt::Counter;
use stores::eventual;
use stores::eventual::typed::{Event, Request};
use transport::{Context, Effects, Input, NodeId, Process, Seeded, Time};

use super::contexts::upgraded;
use super::world::{ID, World};

/// Wipes node 0, lets it add these amounts, and returns whether it then detects the loss.
fn is_detected(mut world: World<Counter>, amounts: &[i64]) -> bool {
    world.0.settle().unwrap();
    world.0.replace_disk(NodeId(0), []).unwrap();
    world.0.restart(NodeId(0)).unwrap();
    amounts.iter().for_each(|amount| world.update(0, "x", *amount));
    world.converged("x");

    let is_warning = |event: &_| matches!(event, Event::Warning(eventual::Event::DiskLost { .. }));
    let warnings = world.0.events(NodeId(0)).iter().filter(|event| is_warning(event)).count();
    let refusal = world.send(0, Request::update(ID, "x", 1)).unwrap().err();
    assert_eq!(refusal, (warnings == 1).then_some(eventual::Refusal::DiskLost.into()));
    warnings > 0
}

fn with_updates(updates: &[(u32, i64)]) -> World<Counter> {
    let mut world = upgraded();
    for &(node, amount) in updates {
        world.update(node, "x", amount);
        world.0.settle().unwrap();
    }
    world
}

#[test]
fn one_dot_with_two_values_is_detected_whichever_wins() {
    assert!(is_detected(with_updates(&[(0, 5)]), &[1]));
    assert!(is_detected(with_updates(&[(0, 5)]), &[9]));
}

#[test]
fn a_write_that_another_node_has_replaced_is_detected() {
    assert!(is_detected(with_updates(&[(0, 5), (1, 1)]), &[]));
    assert!(is_detected(with_updates(&[(0, 5), (0, 5), (1, 1)]), &[1]));
}

#[test]
fn a_node_that_had_never_written_continues() {
    assert!(!is_detected(with_updates(&[(1, 5)]), &[1]));
}

/// The documented limits of the detection.
#[test]
fn a_node_that_overwrites_all_evidence_is_not_detected() {
    assert!(!is_detected(with_updates(&[(0, 5)]), &[1, 1]));
    assert!(!is_detected(with_updates(&[(0, 5), (1, 1)]), &[1]));
}

#[test]
fn a_peer_warns_of_one_dot_with_two_values() {
    let mut wiped = with_updates(&[]);
    wiped.update(0, "x", 1);
    let message = wiped.0.take(NodeId(0), NodeId(1)).pop().unwrap();

    let mut peer = with_updates(&[(0, 5)]).store(1).clone();
    let (mut choices, mut effects, mut warnings) = (Seeded::new(1), Effects::new(), Vec::new());
    let cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
    peer.step(Input::Message { from: NodeId(0), message }, &mut cx.with_warnings(&mut warnings));
    assert_eq!(warnings.iter().map(|warning| warning.kind).collect::<Vec<_>>(), ["dot-reused"]);
}
