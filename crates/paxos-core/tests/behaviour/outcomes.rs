//! Request outcomes: every request completes once, with a correct result.

use std::time::Duration;

use crate::common::clients::Outcome;
use crate::common::{Net, ballot, majority};
use paxos_core::{Ballot, Config, Event, Message, Paxos, Phase, Refusal, Request};
use quorum::QuorumSystem;
use transport::cluster::Cluster;
use transport::{Bytes, FinalEvent, NodeId, RequestId};

/// A single proposal under three network conditions. With a proposal at a follower,
/// haraldng/omnipaxos 0.2.4 respectively decided it once, decided it twice, and dropped it
/// silently.
mod one_proposal_at_one_node {
    use super::*;

    #[test]
    fn is_decided_once_without_faults() {
        let mut net = Net::new(3);
        let request = net.propose(2);
        net.deliver_all();
        assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));
        for id in net.ids() {
            assert_eq!(net.events(id)[0], Event::Learned { value: request.0 });
        }
    }

    #[test]
    fn is_decided_once_despite_duplicates() {
        let mut net = Net::new(3);
        let request = net.propose(2);

        for _ in 0..1_000 {
            if net.wire.is_empty() {
                break;
            }
            let copy = net.wire[0].clone();
            net.wire.push_front(copy);
            net.deliver(0);
            net.deliver(0);
            net.wire.truncate(64);
        }

        net.run_ms(2_000);
        assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));
        for id in net.ids() {
            let learned = net.events(id).iter().filter(|event| event.ends().is_none());
            assert_eq!(learned.count(), 1, "node {id} must emit Learned once");
        }
    }

    #[test]
    fn is_decided_or_rejected_after_message_loss() {
        let mut net = Net::new(3);
        let request = net.propose(2);
        net.wire.clear();
        net.run_ms(2_000);
        assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));

        // If all messages are lost, the request is rejected and its value is never chosen.
        let mut net = Net::new(3);
        net.isolate(2);
        let request = net.propose(2);
        net.run_ms(20_000);
        assert_eq!(net.outcome(request), Some(Outcome::Refused(Refusal::GaveUp)));
        net.heal();
        net.run_ms(20_000);
        assert_eq!(net.chosen(), None);
        net.check_final_state();
    }
}

#[test]
fn clusters_of_every_size_decide() {
    for n in [1, 2, 3, 4, 7, 64, 100] {
        let mut net = Net::new(n);
        let request = net.propose(n - 1);
        net.deliver_all();
        assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)), "{n} nodes");
        assert!(net.ids().all(|id| net.node(id).decided() == Some(&request.0)));
        net.check_final_state();
    }
}

/// Flexible Paxos: only phase 1 and phase 2 quorums have to intersect.
#[test]
fn flexible_quorums_use_separate_phase_thresholds() {
    let quorums = QuorumSystem::flexible((0..5).map(NodeId), 4, 2).unwrap();
    let mut net = Net::seeded(quorums, 1, |config| config);
    net.crash(4, 0);

    let request = net.propose(0);
    (1..4).for_each(|id| net.deliver_link(0, id));
    (1..3).for_each(|id| net.deliver_link(id, 0));
    assert_eq!(net.node(0).phase(), Phase::Preparing, "three promises");
    net.deliver_link(3, 0);
    assert_eq!(net.node(0).phase(), Phase::Accepting, "four promises");

    net.deliver_link(0, 1);
    net.deliver_link(1, 0);
    assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));
}

#[test]
fn weighted_quorums_count_weights() {
    let members = [(0, 3), (1, 1), (2, 1)].map(|(id, weight)| (NodeId(id), weight));
    let mut net = Net::seeded(QuorumSystem::weighted(members).unwrap(), 1, |config| config);
    net.isolate(0);
    let request = net.propose(0);
    assert_eq!(net.outcome(request), Some(Outcome::Decided(request.0, true)));
    let light = net.propose(1);
    net.run_ms(20_000);
    assert_eq!(net.outcome(light), Some(Outcome::Refused(Refusal::GaveUp)));
}

#[test]
fn concurrent_requests_return_same_decision() {
    let mut net = Net::new(3);
    let requests: Vec<_> = (0..4).map(|_| net.propose(1)).collect();
    let learn = net.learn(1);
    net.deliver_all();

    let first = requests[0];
    for request in &requests {
        let is_own = *request == first;
        assert_eq!(net.outcome(*request), Some(Outcome::Decided(first.0, is_own)));
    }

    // The read started before any node had accepted a value.
    assert_eq!(net.outcome(learn), Some(Outcome::Undecided));
    let late = net.propose(1);
    assert_eq!(
        net.outcome(late),
        Some(Outcome::Decided(first.0, false)),
        "must complete immediately"
    );
}

#[test]
fn timeout_in_phase_two_returns_unknown() {
    let mut net = Net::new(3);
    let request = net.propose(0);
    net.deliver_link(0, 1);
    net.deliver_link(1, 0);
    assert_eq!(net.node(0).phase(), Phase::Accepting);
    net.isolate(0);
    net.run_ms(20_000);
    assert_eq!(net.outcome(request), Some(Outcome::Unknown));

    // The value can still be chosen after the timeout.
    net.heal();
    net.run_ms(20_000);
    assert_eq!(net.chosen(), Some(request.0));
    net.check_final_state();
}

#[test]
fn later_proposal_does_not_revive_rejected_value() {
    let mut net = Net::new(3);
    net.isolate(0);
    let refused = net.propose(0);
    net.run_ms(9_000);
    let later = net.propose(0);
    net.run_ms(2_000);
    assert_eq!(net.outcome(refused), Some(Outcome::Refused(Refusal::GaveUp)));
    net.heal();
    net.run_ms(2_000);
    assert_eq!(net.outcome(later), Some(Outcome::Decided(later.0, true)));
    net.check_final_state();
}

#[test]
fn requests_above_limit_are_rejected() {
    let mut net = Net::seeded(majority(3), 1, |config| config.requests_max(2).unwrap());
    let requests: Vec<_> = (0..3).map(|_| net.propose(0)).collect();
    let refused = Some(Outcome::Refused(Refusal::Overloaded));
    assert_eq!(net.outcome(requests[2]), refused);
    let learn = net.learn(0);
    assert_eq!(net.outcome(learn), refused);
    assert_eq!(net.node(0).waiting(), 2);
    net.deliver_all();
    assert_eq!(net.monitor.clients.pending_count(), 0);
    net.check_final_state();
}

#[test]
fn oversized_value_is_rejected_and_returned() {
    let quorums = QuorumSystem::majority([NodeId(0)]).unwrap();
    let config = Config::new(NodeId(0), quorums).unwrap().value_bytes_max(3);
    let cluster = Cluster::<Paxos<Bytes>>::new([NodeId(0)], |_| config.clone());
    let mut cluster = cluster.start().unwrap();

    for (text, is_refused) in [("four", true), ("six", false)] {
        let (id, value) = (RequestId(1), Bytes::from(text));
        let request = Request::Propose { id, value };
        cluster.request(NodeId(0), request.clone()).unwrap();
        let refusal = Refusal::TooLarge { bytes: 4, bytes_max: 3 };
        let event = Event::Refused { request, refusal };
        let has_refused = cluster.take_events(NodeId(0)).contains(&event);
        assert_eq!(has_refused, is_refused, "{text}");
    }
}

/// After the last round a node stops proposing.
#[test]
fn exhausted_ballots_reject_requests() {
    let mut net = Net::new(3);
    let ballot = ballot(Ballot::ROUND_MAX, 2);
    net.inject(0, 2, Message::Prepare { ballot });
    let request = net.propose(0);
    assert_eq!(net.outcome(request), Some(Outcome::Refused(Refusal::NoBallotLeft)));
    assert_eq!(net.node(0).phase(), Phase::Quiet);

    // A node with a higher ID still has a ballot in the last round.
    let mut net = Net::new(3);
    let ballot = crate::common::ballot(Ballot::ROUND_MAX, 1);
    net.inject(2, 1, Message::Prepare { ballot });
    net.propose(2);
    assert_eq!(net.node(2).ballot(), Some(crate::common::ballot(Ballot::ROUND_MAX, 2)));
}

/// Phase 1 continues only for pending requests, or for a locally accepted value.
#[test]
fn ballot_without_pending_requests_is_abandoned() {
    let mut net = Net::new(3);
    net.isolate(0);
    let request = net.propose(0);
    net.run_ms(20_000);
    assert_eq!(net.outcome(request), Some(Outcome::Refused(Refusal::GaveUp)));
    assert_eq!(net.node(0).phase(), Phase::Quiet);
    assert_eq!(net.node(0).attempts(), 1);

    // The node keeps polling, and accepts the next request.
    net.heal();
    let request = net.propose(0);
    net.run_ms(1_000);
    assert!(
        matches!(net.outcome(request), Some(Outcome::Decided(..))),
        "{:?}",
        net.outcome(request)
    );
}

#[test]
fn invalid_configuration_is_rejected() {
    let config = || Config::new(NodeId(0), majority(1)).unwrap();
    assert!(config().requests_max(0).is_err());
    assert!(config().records_max(0).is_err());
    assert!(config().poll_interval(Duration::ZERO).is_err());
    assert!(config().resend_interval(Duration::ZERO).is_err());
    let (short, long) = (Duration::from_millis(1), Duration::from_millis(2));
    assert!(config().backoff(long, short).is_err());
    assert!(config().backoff(Duration::ZERO, short).is_err());
    assert!(config().backoff(short, short).is_ok());
}
