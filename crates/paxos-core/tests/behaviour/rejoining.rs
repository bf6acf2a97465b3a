//! Storage loss: a rejoined node honours its forgotten promises and acceptances, and a node with an
//! undeclared loss stops.

use crate::common::clients::Ending;
use crate::common::{Net, ballot, majority, proposal};
use paxos_core::{Config, Event, Message, Paxos, Phase, RecoverError, Refusal};
use quorum::QuorumSystem;
use transport::{NodeId, Process, Recover, RequestId};

/// The rounds that a node skips when it rejoins.
const SKIPPED: u64 = 1 << 20;
/// So far apart that only node 1 knows of a promise to it.
const EARLY: u64 = 1 << 30;
const LATE: u64 = EARLY + 4 * SKIPPED;

/// Three nodes that may lose their disks. Node 1 has begun higher ballots than the others, and they
/// heard of none.
fn three() -> Net {
    let first = |id| ballot(if id == 1 { LATE } else { EARLY }, id);
    Net::replaceable(majority(3), 1, |config| config, first)
}

/// The node loses its disk, comes back, and rejoins with the answers of all others.
fn replace(net: &mut Net, id: u32) {
    net.lose_disk(id);
    net.restart(id);
    assert_eq!(net.node(id).phase(), Phase::Rejoining);
    let others = || (0..3).filter(|&other| other != id);
    for other in others() {
        net.pass(id, other);
        net.sync(other);
    }
    others().for_each(|other| net.pass(other, id));
    assert_eq!(net.node(id).phase(), Phase::Quiet);
}

/// A node that is far ahead of the others, and one that has returned, begin no ballot before
/// another member has promised as much.
fn propose_once_heard(net: &mut Net, id: u32, peer: u32) -> RequestId {
    let request = net.propose(id);
    assert_eq!(net.node(id).phase(), Phase::BackingOff);
    net.pass(id, peer);
    net.pass(peer, id);
    net.time_out(id);
    assert!(net.node(id).ballot().is_some());
    request
}

/// Node 1 asks for a promise, and node 2 gives it. The promise is still in flight.
fn delayed_promise(net: &mut Net) -> (RequestId, Message<u64>) {
    let request = propose_once_heard(net, 1, 2);
    net.pass(1, 2);
    let promise = net.take(2, 1).remove(0);
    let (ballot, accepted) = (ballot(LATE + 1, 1), None);
    assert_eq!(promise, Message::Promise { ballot, accepted });
    (request, promise)
}

/// Catching up from a quorum is not enough: the promise counts at a node outside of it.
#[test]
fn a_promise_delayed_across_the_loss_is_kept() {
    let mut net = three();
    let (late, promise) = delayed_promise(&mut net);
    net.lose_disk(2);
    net.restart(2);
    net.pass(2, 0);
    net.pass(0, 2);
    // Nodes 0 and 2 are a quorum. If node 2 promised this lower ballot, its value would be chosen.
    net.propose(0);
    net.pass(0, 2);
    net.pass(2, 0);
    net.pass(0, 2);
    // Now the promise lets node 1 offer its own value, and node 0 accepts it.
    net.hear(1, 2, promise);
    net.pass(1, 0);
    assert_eq!(net.chosen(), Some(late.0));
    net.run_ms(5_000);
    net.check_end();
}

/// A member that has answered gives up its ballot, and with it every promise that it has counted or
/// will receive.
#[test]
fn a_promise_from_before_the_loss_does_not_count_after_the_return() {
    let mut net = three();
    let (_, promise) = delayed_promise(&mut net);
    replace(&mut net, 2);
    assert_eq!(net.node(1).phase(), Phase::BackingOff);
    net.hear(1, 2, promise);
    assert_eq!(net.node(1).phase(), Phase::BackingOff);
}

/// Node 1 offers a value, and node 2 accepts it. The acceptance is still in flight, so no node
/// knows the decision.
fn delayed_acceptance(net: &mut Net) -> (RequestId, Message<u64>) {
    let request = propose_once_heard(net, 1, 2);
    net.pass(1, 2);
    net.pass(2, 1);
    net.pass(1, 2);
    let acceptance = net.take(2, 1).remove(0);
    let ballot = ballot(LATE + 1, 1);
    assert_eq!(acceptance, Message::Accepted { ballot });
    assert_eq!(net.chosen(), Some(request.0));
    (request, acceptance)
}

#[test]
fn an_acceptance_delayed_across_the_loss_is_kept() {
    let mut net = three();
    let (first, acceptance) = delayed_acceptance(&mut net);
    replace(&mut net, 2);
    net.isolate(1);
    let second = net.propose(0);
    net.run_ms(5_000);
    assert_eq!(net.ending(second), Some(Ending::Decided(first.0, false)));
    net.hear(1, 2, acceptance);
    net.heal();
    net.run_ms(5_000);
    assert_eq!(net.node(1).decided(), Some(&first.0));
    net.check_end();
}

/// The next ballot of node 1 finds the decision.
#[test]
fn an_acceptance_from_before_the_loss_does_not_count_after_the_return() {
    let mut net = three();
    let (request, acceptance) = delayed_acceptance(&mut net);
    replace(&mut net, 2);
    net.hear(1, 2, acceptance);
    assert_eq!(net.node(1).decided(), None);
    net.run_ms(1_000);
    assert_eq!(net.ending(request), Some(Ending::Decided(request.0, true)));
}

/// The missing member may hold the only trace of a promise, so a quorum does not suffice.
#[test]
fn a_return_waits_for_a_member_that_is_down_and_ends_when_it_is_back() {
    let mut net = three();
    net.crash(1, 0);
    net.lose_disk(2);
    net.restart(2);
    net.run_ms(60_000);
    assert_eq!(net.node(2).phase(), Phase::Rejoining);
    assert!(net.node(2).awaited().eq([NodeId(1)]));
    let refused = [net.propose(2), net.learn(2)];
    let refusal = Refusal::Rejoining;
    for request in refused {
        assert_eq!(net.ending(request), Some(Ending::Refused(refusal)));
    }
    net.restart(1);
    net.run_ms(1_000);
    assert_eq!(net.node(2).phase(), Phase::Quiet);
    assert_eq!(net.node(2).awaited().count(), 0);
    let request = net.propose(2);
    net.run_ms(1_000);
    assert_eq!(net.ending(request), Some(Ending::Decided(request.0, true)));
    net.check_end();
}

#[test]
fn a_returning_node_asks_more_and_more_seldom_and_only_for_missing_answers() {
    let mut net = three();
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
fn a_returning_node_answers_and_promises_nothing() {
    let mut net = three();
    net.lose_disk(2);
    net.restart(2);
    let (ballot, number) = (ballot(LATE + 9, 1), 7);
    for question in [
        Message::Prepare { ballot },
        Message::Accept(proposal(LATE + 9, 1, 7)),
        Message::Ask,
        Message::Question { number },
        Message::Rejoin { number },
    ] {
        assert_eq!(net.hear(2, 1, question), []);
    }
    assert_eq!(net.node(2).acceptor().promised(), None);
}

/// After a second loss, the responses to the first rejoin are stale.
#[test]
fn an_answer_to_an_earlier_return_does_not_count() {
    let mut net = three();
    net.lose_disk(2);
    net.restart(2);
    net.pass(2, 0);
    net.pass(2, 1);
    let stale: Vec<_> = [0, 1].map(|id| (id, net.take(id, 2))).into();
    let hear = |net: &mut Net| {
        for (id, messages) in &stale {
            for message in messages {
                net.hear(2, *id, message.clone());
            }
        }
    };
    hear(&mut net);
    assert_eq!(net.node(2).phase(), Phase::Quiet);
    net.lose_disk(2);
    net.restart(2);
    hear(&mut net);
    assert!(net.node(2).awaited().eq([NodeId(0), NodeId(1)]));
}

/// A duplicate or delayed request changes nothing at the responder.
#[test]
fn a_late_question_does_no_harm() {
    let mut net = three();
    net.lose_disk(2);
    net.restart(2);
    let question = net.take(2, 1);
    net.time_out(2);
    net.deliver_all();
    net.propose(1);
    let before = net.node(1).clone();
    for message in question {
        assert_eq!(net.hear(1, 2, message).len(), 1);
    }
    assert_eq!(*net.node(1), before);
}

/// The state that a member reports survives its crash.
#[test]
fn the_state_of_a_member_is_durable_before_it_is_told() {
    let mut net = three();
    net.sync_at_once(false);
    let (ballot, number) = (ballot(LATE + 9, 0), 7);
    net.hear(1, 0, Message::Prepare { ballot });
    net.lose_disk(2);
    assert_eq!(net.hear(1, 2, Message::Rejoin { number }), []);
    net.sync(1);
    let promised = Some(crate::common::ballot(LATE + 9, 1));
    let accepted = None;
    let state = Message::State { number, promised, accepted };
    assert_eq!(net.take(1, 2), [state]);
}

#[test]
fn a_crash_before_the_return_is_durable_begins_it_again() {
    let mut net = three();
    net.sync_at_once(false);
    replace(&mut net, 2);
    let ballot = ballot(LATE << 1, 1);
    assert_eq!(net.hear(2, 1, Message::Prepare { ballot }), []);
    net.crash(2, 0);
    net.restart(2);
    assert_eq!(net.node(2).phase(), Phase::Rejoining);
    replace(&mut net, 2);
    net.crash(2, 1);
    net.restart(2);
    assert_eq!(net.node(2).phase(), Phase::Quiet);
    assert!(net.node(2).acceptor().promised() > Some(crate::common::ballot(LATE, 2)));
}

#[test]
fn a_decision_ends_a_return_at_once() {
    let mut net = three();
    let request = net.propose(0);
    net.run_ms(1_000);
    net.crash(1, 0);
    net.lose_disk(2);
    net.restart(2);
    net.deliver_all();
    assert_eq!(net.node(2).decided(), Some(&request.0));
    net.check_end();
}

/// With read quorums of one node a proposal needs no promise, so no other member may know its
/// ballot.
#[test]
fn a_ballot_from_before_the_loss_is_not_used_again() {
    let quorums = QuorumSystem::flexible((0..3).map(NodeId), 1, 3).unwrap();
    let first = |_| ballot(1, 0);
    let mut net = Net::replaceable(quorums, 1, |config| config, first);
    for _ in 0..3 {
        net.crash(0, 0);
        net.restart(0);
        net.propose(0);
        assert_eq!(net.node(0).phase(), Phase::Accepting);
    }
    let before = net.node(0).ballot();
    let late = std::mem::take(&mut net.wire);
    replace(&mut net, 0);
    for _ in 0..3 {
        propose_once_heard(&mut net, 0, 1);
        assert!(net.node(0).ballot() > before);
        net.crash(0, 0);
        net.restart(0);
    }
    net.wire.extend(late);
    net.run_ms(5_000);
    assert!(net.chosen().is_some());
    net.check_end();
}

/// No other member has received the ballot that the node used between its losses.
#[test]
fn a_second_loss_uses_no_ballot_of_the_first_return_again() {
    let mut net = three();
    replace(&mut net, 2);
    propose_once_heard(&mut net, 2, 0);
    let before = net.node(2).ballot();
    let late = std::mem::take(&mut net.wire);
    replace(&mut net, 2);
    let request = propose_once_heard(&mut net, 2, 0);
    assert!(net.node(2).ballot() > before);
    net.wire.extend(late);
    net.run_ms(1_000);
    assert_eq!(net.ending(request), Some(Ending::Decided(request.0, true)));
}

/// Found by the simulator, on two nodes that lost their disks in turn. Each request of an earlier
/// rejoin made the member skip rounds, until its next ballot was far above every peer's promise.
#[test]
fn late_questions_take_no_member_out_of_reach() {
    let mut net = three();
    replace(&mut net, 2);
    for number in 1..5 {
        net.hear(1, 2, Message::Rejoin { number });
    }
    net.wire.clear();
    net.propose(1);
    let question = net.take(1, 0);
    net.wire.clear();
    replace(&mut net, 1);
    for message in question {
        net.hear(0, 1, message);
    }
    net.pass(0, 1);
    assert_eq!(net.node(1).phase(), Phase::Quiet);
    let request = net.propose(1);
    net.run_ms(5_000);
    assert_eq!(net.ending(request), Some(Ending::Decided(request.0, true)));
    net.check_end();
}

/// Alone for long, a node repeats its last ballot instead of beginning ever later ones, which it
/// might use again after a loss of its disk.
#[test]
fn a_node_that_nobody_hears_begins_a_bounded_number_of_ballots() {
    let first = |id| ballot(if id == 1 { SKIPPED } else { 1 }, id);
    let mut net = Net::replaceable(majority(3), 1, |config| config, first);
    net.crash(1, 0);
    net.restart(1);
    net.isolate(1);
    let request = net.propose(1);
    for _ in 0..20 {
        net.time_out(1);
    }
    assert_eq!(net.node(1).acceptor().promised(), Some(ballot(SKIPPED, 1)));
    assert_eq!(net.node(1).attempts(), 0);
    net.heal();
    net.run_ms(5_000);
    assert_eq!(net.ending(request), Some(Ending::Decided(request.0, true)));
}

/// The lost disk may have held the only copy of the decision.
#[test]
fn a_node_that_decides_alone_does_not_return() {
    let weights = [(0, 3), (1, 1), (2, 1)].map(|(id, weight)| (NodeId(id), weight));
    let members = || (0..3).map(NodeId);
    let recover = |id, quorums: &QuorumSystem<NodeId>| {
        let config = Config::new(NodeId(id), quorums.clone()).unwrap();
        Paxos::<u64>::recover(&config.replaces_lost_disk(true), vec![]).map(|paxos| paxos.phase())
    };
    let node = NodeId(0);
    let weighted = QuorumSystem::weighted(weights).unwrap();
    let eager = QuorumSystem::flexible(members(), 3, 1).unwrap();
    for quorums in [&majority(1), &weighted, &eager] {
        assert_eq!(recover(0, quorums), Err(RecoverError::OnlyCopy { node }));
    }
    let cautious = QuorumSystem::flexible(members(), 1, 3).unwrap();
    for (id, quorums) in [(1, &weighted), (0, &cautious), (0, &majority(2))] {
        assert_eq!(recover(id, quorums), Ok(Phase::Rejoining));
    }
}

/// A disk was replaced without the setting. Each of these messages names a ballot that the node has
/// used before.
#[test]
fn a_node_that_meets_unknown_ballots_of_its_own_stops() {
    let (own, ours, theirs) = (ballot(7, 0), ballot(1, 0), ballot(8, 1));
    let accepted = Some(proposal(7, 0, 9));
    for proof in [
        Message::Accepted { ballot: own },
        Message::Promise { ballot: own, accepted: None },
        Message::Refused { ballot: ours, promised: own },
        Message::Refused { ballot: own, promised: theirs },
        Message::Promise { ballot: theirs, accepted },
    ] {
        let mut net = Net::new(3);
        let offered = net.propose(0);
        net.pass(0, 1);
        net.pass(1, 0);
        let waiting = net.learn(0);
        assert_eq!(net.node(0).phase(), Phase::Accepting);
        net.hear(0, 1, proof);
        assert_eq!(net.node(0).phase(), Phase::Stopped);
        assert_eq!(net.node(0).deadline(), None);
        let late = net.propose(0);
        let refused = Some(Ending::Refused(Refusal::RecordsLost));
        assert_eq!(net.ending(offered), Some(Ending::Unknown));
        assert_eq!((net.ending(waiting), net.ending(late)), (refused, refused));
        let is_report =
            |event: &&Event<u64>| matches!(event, Event::RecordsLost { ballot } if *ballot == own);
        net.hear(0, 1, Message::Accepted { ballot: own });
        assert_eq!(net.events(0).iter().filter(is_report).count(), 1);
        for question in [Message::Prepare { ballot: theirs }, Message::Ask] {
            assert_eq!(net.hear(0, 1, question), []);
        }
    }
}

/// The same, end to end: the node proposes again, and a member that knows its former ballot nacks.
#[test]
fn a_lost_disk_is_noticed_by_a_refusal() {
    let mut net = Net::new(3);
    for _ in 0..2 {
        net.propose(0);
        net.pass(0, 1);
        net.crash(0, 0);
        net.restart(0);
    }
    net.wire.clear();
    net.lose_disk(0);
    net.restart(0);
    let request = net.propose(0);
    net.pass(0, 1);
    net.pass(1, 0);
    let refusal = Refusal::RecordsLost;
    assert_eq!(net.ending(request), Some(Ending::Refused(refusal)));
    // It can still learn the decision.
    let decided = net.propose(1);
    net.run_ms(1_000);
    let value = decided.0;
    assert_eq!(net.events(0).last(), Some(&Event::Learned { value }));
}

/// Two nodes without their disks retransmit for ever. The other three must still finish a ballot.
#[test]
fn retransmissions_of_two_rejoins_preempt_no_ballot() {
    let mut net = Net::new(5);
    let retransmit = |net: &mut Net| {
        for from in [3, 4] {
            net.hear(0, from, Message::Rejoin { number: 7 });
        }
    };
    retransmit(&mut net);
    net.propose(0);

    retransmit(&mut net);
    assert_eq!(net.node(0).phase(), Phase::Preparing);
}
