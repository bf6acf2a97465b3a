//! Timers: a wake-up before the deadline has no effect, and a late one acts as a punctual one does.

use std::time::Duration;

use crate::common::{Net, ballot, majority};
use paxos_core::{Message, Phase};
use transport::{Input, NodeId, Process};

/// Clusters whose node 0 is in each phase with a timer. All its messages were lost.
fn waiting_clusters() -> Vec<Net> {
    let idle = Net::new(3);

    let mut querying = Net::new(3);
    querying.learn(0);

    let mut preparing = Net::new(3);
    preparing.propose(0);

    let mut accepting = Net::new(3);
    accepting.propose(0);
    accepting.deliver_link(0, 1);
    accepting.deliver_link(1, 0);

    let mut preempted = Net::new(3);
    preempted.propose(0);
    preempted.inject(0, 1, Message::Prepare { ballot: ballot(9, 1) });

    let mut rejoining = Net::with_rejoin(majority(3), 1, |config| config, |id| ballot(1, id));
    rejoining.lose_disk(0);
    rejoining.restart(0);

    let clusters = [
        (idle, Phase::Quiet),
        (querying, Phase::Quiet),
        (preparing, Phase::Preparing),
        (accepting, Phase::Accepting),
        (preempted, Phase::BackingOff),
        (rejoining, Phase::Rejoining),
    ];
    let checked = clusters.map(|(mut net, phase)| {
        assert_eq!(net.node(0).phase(), phase);
        net.wire.clear();
        net
    });
    checked.into()
}

fn time_to_deadline(net: &Net) -> Duration {
    net.node(0).deadline().unwrap().since(net.now())
}

#[test]
fn early_wake_up_has_no_effect() {
    for mut net in waiting_clusters() {
        let before = net.node(0).clone();
        let almost = time_to_deadline(&net) - Duration::from_nanos(1);
        net.advance(almost);
        net.step(0, Input::Wake);

        assert_eq!(net.node(0), &before);
        assert!(net.wire.is_empty(), "{before:?}");
    }
}

#[test]
fn late_wake_up_retransmits_and_rearms_timer() {
    for mut net in waiting_clusters() {
        let late = time_to_deadline(&net) + Duration::from_millis(1);
        net.advance(late);
        net.step(0, Input::Wake);

        assert!(!net.wire.is_empty(), "{:?}", net.node(0));
        assert!(net.node(0).deadline() > Some(net.now()), "{:?}", net.node(0));
    }
}

#[test]
fn accept_is_retransmitted_only_to_silent_acceptors() {
    let mut net = Net::new(5);
    net.propose(0);
    for peer in [1, 2, 1] {
        net.deliver_link(0, peer);
        net.deliver_link(peer, 0);
    }
    assert_eq!(net.node(0).phase(), Phase::Accepting);

    net.wire.clear();
    net.time_out(0);
    let targets: Vec<NodeId> = net.wire.iter().map(|envelope| envelope.target).collect();
    assert_eq!(targets, [2, 3, 4].map(NodeId));
}
