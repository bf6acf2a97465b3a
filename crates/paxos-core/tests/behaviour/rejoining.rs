//! Storage loss: a rejoined node honours its forgotten promises and acceptances, and a node with an
//! undeclared loss stops.

use crate::common::clients::Outcome;
use crate::common::{Net, ballot, founding_record, majority, proposal};
use paxos_core::{Config, Event, Message, Paxos, Phase, RecoverError, Refusal};
use quorum::QuorumSystem;
use transport::founding::Stage;
use transport::{NodeId, Process, Recover, RequestId};

/// The rounds that a node skips when it rejoins.
const ROUNDS_SKIPPED: u64 = 1 << 20;
/// Initial rounds. They are so far apart that no node can reach `HIGH_ROUND` just by rejoining.
const LOW_ROUND: u64 = 1 << 30;
const HIGH_ROUND: u64 = LOW_ROUND + 4 * ROUNDS_SKIPPED;

/// Creates three nodes that can rejoin after storage loss. Node 1 has started higher ballots, which
/// have not reached the other nodes.
fn three_nodes() -> Net {
    let first = |id| ballot(if id == 1 { HIGH_ROUND } else { LOW_ROUND }, id);
    Net::with_rejoin(majority(3), 1, |config| config, first)
}

/// Erases the node's disk, restarts it, and completes its rejoin.
fn replace_disk(net: &mut Net, id: u32) {
    net.lose_disk(id);
    net.restart(id);
    assert_eq!(net.node(id).phase(), Phase::Rejoining);
    let others = || (0..3).filter(|&other| other != id);
    for other in others() {
        net.deliver_link(id, other);
        net.sync(other);
    }
    others().for_each(|other| net.deliver_link(other, id));
    assert_eq!(net.node(id).phase(), Phase::Quiet);
}

/// Proposes a value, and lets `peer` confirm the node's promise. A node that has rejoined, or may
/// be far ahead of its peers, starts no ballot without that confirmation.
fn propose_after_confirmation(net: &mut Net, id: u32, peer: u32) -> RequestId {
    let request = net.propose(id);
    assert_eq!(net.node(id).phase(), Phase::BackingOff);
    net.deliver_link(id, peer);
    net.deliver_link(peer, id);
    net.time_out(id);
    assert!(net.node(id).ballot().is_some());
    request
}

/// Node 1 proposes, and node 2 promises. Returns the request ID and the undelivered promise.
fn delayed_promise(net: &mut Net) -> (RequestId, Message<u64>) {
    let request = propose_after_confirmation(net, 1, 2);
    net.deliver_link(1, 2);
    let promise = net.take(2, 1).remove(0);
    let (ballot, accepted) = (ballot(HIGH_ROUND + 1, 1), None);
    assert_eq!(promise, Message::Promise { ballot, accepted });
    (request, promise)
}

/// Copying the state of a quorum is not enough, because a proposer outside that quorum can still
/// count the promise.
#[test]
fn delayed_promise_is_honoured_after_disk_loss() {
    let mut net = three_nodes();
    let (late, promise) = delayed_promise(&mut net);
    net.lose_disk(2);
    net.restart(2);
    net.deliver_link(2, 0);
    net.deliver_link(0, 2);

    // Nodes 0 and 2 are a quorum. If node 2 promised a lower ballot, its value would be chosen.
    // Node 0 needs several attempts to pass the rounds that a rejoined node skips.
    net.propose(0);
    for _ in 0..3 {
        net.deliver_link(0, 2);
        net.deliver_link(2, 0);
        net.deliver_link(0, 2);
        net.time_out(0);
    }

    // The delayed promise lets node 1 propose its own value, which node 0 accepts.
    net.inject(1, 2, promise);
    net.deliver_link(1, 0);
    assert_eq!(net.chosen(), Some(late.0));
    net.run_ms(5_000);
    net.check_final_state();
}

/// A member that responds to `Rejoin` abandons its ballot, and discards all promises for it.
#[test]
fn stale_promise_is_ignored_after_rejoin() {
    let mut net = three_nodes();
    let (_, promise) = delayed_promise(&mut net);
    replace_disk(&mut net, 2);
    assert_eq!(net.node(1).phase(), Phase::BackingOff);
    net.inject(1, 2, promise);
    assert_eq!(net.node(1).phase(), Phase::BackingOff);
}

/// Node 1 proposes, and node 2 accepts. Returns the request ID and the undelivered acceptance. The
/// value is chosen, but no node has learned it.
fn delayed_acceptance(net: &mut Net) -> (RequestId, Message<u64>) {
    let request = propose_after_confirmation(net, 1, 2);
    net.deliver_link(1, 2);
    net.deliver_link(2, 1);
    net.deliver_link(1, 2);
    let acceptance = net.take(2, 1).remove(0);
    let ballot = ballot(HIGH_ROUND + 1, 1);
    assert_eq!(acceptance, Message::Accepted { ballot });
    assert_eq!(net.chosen(), Some(request.0));
    (request, acceptance)
}

#[test]
fn delayed_acceptance_is_honoured_after_disk_loss() {
    let mut net = three_nodes();
    let (first, acceptance) = delayed_acceptance(&mut net);
    replace_disk(&mut net, 2);

    net.isolate(1);
    let second = net.propose(0);
    net.run_ms(5_000);
    assert_eq!(net.outcome(second), Some(Outcome::Decided(first.0, false)));

    net.inject(1, 2, acceptance);
    net.heal();
    net.run_ms(5_000);
    assert_eq!(net.node(1).decided(), Some(&first.0));
    net.check_final_state();
}

/// Node 1 learns the decision only in its next ballot.
#[test]
fn stale_acceptance_is_ignored_after_rejoin() {
    let mut net = three_nodes();
    let (request, acceptance) = delayed_acceptance(&mut net);
    replace_disk(&mut net, 2);
    net.inject(1, 2, acceptance);
    assert_eq!(net.node(1).decided(), None);
    net.run_ms(1_000);
    assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));
}

/// The missing member may hold the only trace of a promise, so a quorum does not suffice.
#[test]
fn rejoin_waits_for_every_member() {
    let mut net = three_nodes();
    net.crash(1, 0);
    net.lose_disk(2);
    net.restart(2);
    net.run_ms(60_000);
    assert_eq!(net.node(2).phase(), Phase::Rejoining);
    assert!(net.node(2).awaited().eq([NodeId(1)]));

    let refused = [net.propose(2), net.learn(2)];
    let refusal = Refusal::Rejoining;
    for request in refused {
        assert_eq!(net.outcome(request), Some(Outcome::Refused(refusal)));
    }

    net.restart(1);
    net.run_ms(1_000);
    assert_eq!(net.node(2).phase(), Phase::Quiet);
    assert_eq!(net.node(2).awaited().count(), 0);

    let request = net.propose(2);
    net.run_ms(1_000);
    assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));
    net.check_final_state();
}

#[test]
fn rejoin_retransmits_to_pending_members_with_backoff() {
    let mut net = three_nodes();
    net.isolate(1);
    net.lose_disk(2);
    net.restart(2);
    net.deliver_all();

    let mut waits = Vec::new();
    for _ in 0..7 {
        let before = net.now();
        net.time_out(2);
        waits.push(net.now().since(before).as_millis());
        assert_eq!(net.take(2, 1).len(), 1);
        assert!(net.wire.is_empty());
    }
    assert_eq!(waits, [50, 100, 200, 400, 800, 1_000, 1_000]);
}

#[test]
fn rejoining_node_ignores_peer_requests() {
    let mut net = three_nodes();
    net.lose_disk(2);
    net.restart(2);

    let (ballot, number) = (ballot(HIGH_ROUND + 9, 1), 7);
    for request in [
        Message::Prepare { ballot },
        Message::Accept(proposal(HIGH_ROUND + 9, 1, 7)),
        Message::Ask,
        Message::Question { number },
        Message::Rejoin { number },
    ] {
        assert_eq!(net.inject(2, 1, request), []);
    }
    assert_eq!(net.node(2).acceptor().promised(), None);
}

/// After a second loss, the responses to the first rejoin are stale.
#[test]
fn response_to_earlier_rejoin_is_ignored() {
    let mut net = three_nodes();
    net.lose_disk(2);
    net.restart(2);
    net.deliver_link(2, 0);
    net.deliver_link(2, 1);
    let stale: Vec<_> = [0, 1].map(|id| (id, net.take(id, 2))).into();
    let deliver_stale = |net: &mut Net| {
        for (id, messages) in &stale {
            for message in messages {
                net.inject(2, *id, message.clone());
            }
        }
    };

    deliver_stale(&mut net);
    assert_eq!(net.node(2).phase(), Phase::Quiet);

    net.lose_disk(2);
    net.restart(2);
    deliver_stale(&mut net);
    assert!(net.node(2).awaited().eq([NodeId(0), NodeId(1)]));
}

#[test]
fn duplicate_rejoin_request_changes_no_state() {
    let mut net = three_nodes();
    net.lose_disk(2);
    net.restart(2);
    let delayed = net.take(2, 1);
    net.time_out(2);
    net.deliver_all();

    net.propose(1);
    let before = net.node(1).clone();
    for message in delayed {
        assert_eq!(net.inject(1, 2, message).len(), 1);
    }
    assert_eq!(*net.node(1), before);
}

#[test]
fn state_response_waits_for_fsync() {
    let mut net = three_nodes();
    net.sync_at_once(false);
    let (ballot, number) = (ballot(HIGH_ROUND + 9, 0), 7);
    net.inject(1, 0, Message::Prepare { ballot });

    net.lose_disk(2);
    assert_eq!(net.inject(1, 2, Message::Rejoin { number }), []);
    net.sync(1);
    let promised = Some(crate::common::ballot(HIGH_ROUND + 9, 1));
    let accepted = None;
    let state = Message::State { number, promised, accepted };
    assert_eq!(net.take(1, 2), [state]);
}

#[test]
fn crash_before_fsync_restarts_rejoin() {
    let mut net = three_nodes();
    net.sync_at_once(false);
    replace_disk(&mut net, 2);
    let ballot = ballot(HIGH_ROUND << 1, 1);
    assert_eq!(net.inject(2, 1, Message::Prepare { ballot }), []);

    net.crash(2, 0);
    net.restart(2);
    assert_eq!(net.node(2).phase(), Phase::Rejoining);

    // The members and the checkpoint survive.
    replace_disk(&mut net, 2);
    net.crash(2, 2);
    net.restart(2);
    assert_eq!(net.node(2).phase(), Phase::Quiet);
    assert!(net.node(2).acceptor().promised() > Some(crate::common::ballot(HIGH_ROUND, 2)));
}

#[test]
fn decision_completes_rejoin_immediately() {
    let mut net = three_nodes();
    let request = net.propose(0);
    net.run_ms(1_000);
    net.crash(1, 0);
    net.lose_disk(2);
    net.restart(2);
    net.deliver_all();
    assert_eq!(net.node(2).decided(), Some(&request.0));
    net.check_final_state();
}

/// With single-node read quorums, a proposer needs no promise from its peers, so they may never
/// have seen its ballot.
#[test]
fn ballot_is_not_reused_after_disk_loss() {
    let quorums = QuorumSystem::flexible((0..3).map(NodeId), 1, 3).unwrap();
    let first = |_| ballot(1, 0);
    let mut net = Net::with_rejoin(quorums, 1, |config| config, first);
    for _ in 0..3 {
        net.crash(0, 0);
        net.restart(0);
        net.propose(0);
        assert_eq!(net.node(0).phase(), Phase::Accepting);
    }
    let before = net.node(0).ballot();
    let late = std::mem::take(&mut net.wire);

    replace_disk(&mut net, 0);
    for _ in 0..3 {
        propose_after_confirmation(&mut net, 0, 1);
        assert!(net.node(0).ballot() > before);
        net.crash(0, 0);
        net.restart(0);
    }

    net.wire.extend(late);
    net.run_ms(5_000);
    assert!(net.chosen().is_some());
    net.check_final_state();
}

/// No other member has received the ballot that the node used between its losses.
#[test]
fn ballot_is_not_reused_after_second_loss() {
    let mut net = three_nodes();
    replace_disk(&mut net, 2);
    propose_after_confirmation(&mut net, 2, 0);
    let before = net.node(2).ballot();
    let late = std::mem::take(&mut net.wire);

    replace_disk(&mut net, 2);
    let request = propose_after_confirmation(&mut net, 2, 0);
    assert!(net.node(2).ballot() > before);
    net.wire.extend(late);
    net.run_ms(1_000);
    assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));
}

/// Found by the simulator, on two nodes that lost their disks in turn. Each request of an earlier
/// rejoin made the member skip rounds, until its next ballot was far above every peer's promise.
#[test]
fn stale_rejoin_requests_do_not_inflate_ballot() {
    let mut net = three_nodes();
    replace_disk(&mut net, 2);
    for number in 1..5 {
        net.inject(1, 2, Message::Rejoin { number });
    }
    net.wire.clear();

    net.propose(1);
    let delayed = net.take(1, 0);
    net.wire.clear();

    replace_disk(&mut net, 1);
    for message in delayed {
        net.inject(0, 1, message);
    }
    net.deliver_link(0, 1);
    assert_eq!(net.node(1).phase(), Phase::Quiet);

    let request = net.propose(1);
    net.run_ms(5_000);
    assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));
    net.check_final_state();
}

/// After a long isolation, a node repeats its last ballot. It could reuse any higher one after a
/// disk loss.
#[test]
fn isolated_node_stops_raising_its_ballot() {
    let first = |id| ballot(if id == 1 { ROUNDS_SKIPPED } else { 1 }, id);
    let mut net = Net::with_rejoin(majority(3), 1, |config| config, first);
    net.crash(1, 0);
    net.restart(1);
    net.isolate(1);

    let request = net.propose(1);
    for _ in 0..20 {
        net.time_out(1);
    }
    assert_eq!(net.node(1).acceptor().promised(), Some(ballot(ROUNDS_SKIPPED, 1)));
    assert_eq!(net.node(1).attempts(), 0);

    net.heal();
    net.run_ms(5_000);
    assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));
}

/// The lost disk may have held the only copy of the decision.
#[test]
fn single_node_write_quorum_cannot_rejoin() {
    let weights = [(0, 3), (1, 1), (2, 1)].map(|(id, weight)| (NodeId(id), weight));
    let members = || (0..3).map(NodeId);
    let recover = |id, quorums: &QuorumSystem<NodeId>| {
        let config = Config::new(NodeId(id), quorums.clone()).unwrap();
        Paxos::<u64>::recover(&config.replaces_lost_disk(true), vec![]).map(|paxos| paxos.phase())
    };

    let node = NodeId(0);
    let weighted = QuorumSystem::weighted(weights).unwrap();
    let write_one = QuorumSystem::flexible(members(), 3, 1).unwrap();
    for quorums in [&majority(1), &weighted, &write_one] {
        assert_eq!(recover(0, quorums), Err(RecoverError::OnlyCopy { node }));
    }

    let write_all = QuorumSystem::flexible(members(), 1, 3).unwrap();
    for (id, quorums) in [(1, &weighted), (0, &write_all), (0, &majority(2))] {
        assert_eq!(recover(id, quorums), Ok(Phase::Rejoining));
    }
}

/// A disk was rolled back. Each of these messages contains a ballot that
/// the node used before the loss.
#[test]
fn unknown_own_ballot_stops_node() {
    let (forgotten, ours, theirs) = (ballot(7, 0), ballot(1, 0), ballot(8, 1));
    let accepted = Some(proposal(7, 0, 9));
    for evidence in [
        Message::Accepted { ballot: forgotten },
        Message::Promise { ballot: forgotten, accepted: None },
        Message::Refused { ballot: ours, promised: forgotten },
        Message::Refused { ballot: forgotten, promised: theirs },
        Message::Promise { ballot: theirs, accepted },
    ] {
        let mut net = Net::new(3);
        let offered = net.propose(0);
        net.deliver_link(0, 1);
        net.deliver_link(1, 0);
        let waiting = net.learn(0);
        assert_eq!(net.node(0).phase(), Phase::Accepting);

        net.inject(0, 1, evidence);
        assert_eq!(net.node(0).phase(), Phase::Stopped);
        assert_eq!(net.node(0).deadline(), None);

        let late = net.propose(0);
        let refused = Some(Outcome::Refused(Refusal::RecordsLost));
        assert_eq!(net.outcome(offered), Some(Outcome::Unknown));
        assert_eq!((net.outcome(waiting), net.outcome(late)), (refused, refused));

        let is_report = |event: &&Event<u64>| matches!(event, Event::RecordsLost { ballot } if *ballot == forgotten);
        net.inject(0, 1, Message::Accepted { ballot: forgotten });
        assert_eq!(net.events(0).iter().filter(is_report).count(), 1);

        for request in [Message::Prepare { ballot: theirs }, Message::Ask] {
            assert_eq!(net.inject(0, 1, request), []);
        }
    }
}

/// End-to-end detection: the node starts from an old copy of its log and proposes again. A peer that
/// promised its earlier ballot responds with a nack.
#[test]
fn nack_reveals_undeclared_disk_loss() {
    let mut net = Net::new(3);
    for _ in 0..2 {
        net.propose(0);
        net.deliver_link(0, 1);
        net.crash(0, 0);
        net.restart(0);
    }
    net.wire.clear();

    net.lose_disk(0);
    net.replace_disk(NodeId(0), [founding_record(Stage::Founded)]).unwrap();
    net.restart(0);
    let request = net.propose(0);
    net.deliver_link(0, 1);
    net.deliver_link(1, 0);
    let refusal = Refusal::RecordsLost;
    assert_eq!(net.outcome(request), Some(Outcome::Refused(refusal)));

    // The stopped node can still learn the decision.
    let decided = net.propose(1);
    net.run_ms(1_000);
    let value = decided.0;
    assert_eq!(net.events(0).last(), Some(&Event::Learned { value }));
}

/// Two nodes that have lost their disks retransmit forever. The other three must still be able to
/// finish a ballot.
#[test]
fn retransmitted_rejoins_do_not_preempt_ballot() {
    let mut net = Net::new(5);
    let retransmit = |net: &mut Net| {
        for from in [3, 4] {
            net.inject(0, from, Message::Rejoin { number: 7 });
        }
    };
    retransmit(&mut net);
    net.propose(0);

    retransmit(&mut net);
    assert_eq!(net.node(0).phase(), Phase::Preparing);
}

/// Adopting such a promise would exhaust the node's ballots.
#[test]
fn state_beyond_last_round_does_not_complete_rejoin() {
    let mut net = three_nodes();
    net.lose_disk(0);
    net.restart(0);
    let [Message::Rejoin { number }] = net.take(0, 2)[..] else { panic!("one request") };
    net.deliver_all();

    let promised = Some(ballot(u64::MAX, 2));
    net.inject(0, 2, Message::State { number, promised, accepted: None });
    assert_eq!(net.node(0).phase(), Phase::Rejoining);
}
