//! Tests of the invariant checks: they report unreachable states, and accept unusual but reachable
//! ones.

use crate::common::{ballot, majority, proposal};
use paxos_core::invariants::{
    InvariantChecker, InvariantViolation, agreement, decided_is_durable, nothing_forgotten,
    one_value_a_ballot,
};
use paxos_core::{Config, Paxos, Proposer, Record};
use transport::{NodeId, Recover, Stored, Token};

fn recover(node: u32, record: Option<Record<u64>>) -> Paxos<u64> {
    let config = Config::new(NodeId(node), majority(3)).unwrap();
    let token = Token(1);
    let stored = record.map(|record| Stored { token, record });
    Paxos::recover(&config, stored.into_iter().collect()).unwrap()
}

fn accepted(node: u32, round: u64, value: u64) -> Paxos<u64> {
    recover(node, Some(Record::Accepted(proposal(round, 0, value))))
}

fn decided(node: u32, value: u64) -> Paxos<u64> {
    recover(node, Some(Record::Decided(value)))
}

fn empty(node: u32) -> Paxos<u64> {
    recover(node, None)
}

/// Two nodes have accepted 7, in ballots 1 and 3, and one has accepted 8 in ballot 2. No value is
/// chosen: a read quorum that misses ballot 3 must propose 8.
#[test]
fn intervening_ballot_makes_value_not_durable() {
    let nodes = [accepted(0, 1, 7), accepted(1, 3, 7), accepted(2, 2, 8)];
    let later = ballot(9, 0);
    let mut proposer = Proposer::new(later);
    for node in [&nodes[0], &nodes[2]] {
        let (id, accepted) = (node.config().id(), node.acceptor().accepted().cloned());
        proposer.on_promise(id, later, accepted, &majority(3));
    }
    let adopted = proposer.proposal().map(|proposal| proposal.value);
    assert_eq!(adopted, Some(8));

    let violation = decided_is_durable(&7, &nodes).unwrap_err();
    assert_eq!(violation, InvariantViolation::DecidedIsDurable { copies: 2 });
}

/// 7 is safe only if every read quorum would adopt it.
#[test]
fn decision_is_durable_if_every_quorum_adopts_it() {
    let durable = [
        [accepted(0, 2, 7), accepted(1, 2, 7), empty(2)],
        [accepted(0, 2, 7), accepted(1, 3, 7), accepted(2, 1, 8)],
        [decided(0, 7), accepted(1, 3, 7), accepted(2, 2, 8)],
        [decided(0, 7), decided(1, 7), accepted(2, 1, 8)],
        [decided(0, 7), accepted(1, 1, 7), empty(2)],
    ];
    let not_durable = [
        [empty(0), empty(1), empty(2)],
        [accepted(0, 2, 7), empty(1), empty(2)],
        [accepted(0, 2, 7), accepted(1, 2, 7), accepted(2, 3, 8)],
        [accepted(0, 1, 7), accepted(1, 3, 7), accepted(2, 2, 8)],
        [decided(0, 7), accepted(1, 1, 7), accepted(2, 2, 8)],
        [decided(0, 7), empty(1), empty(2)],
    ];

    for nodes in &durable {
        assert_eq!(decided_is_durable(&7, nodes), Ok(()), "{nodes:?}");
    }
    for nodes in &not_durable {
        assert!(decided_is_durable(&7, nodes).is_err(), "{nodes:?}");
    }
    assert!(decided_is_durable::<u64>(&7, []).is_err());
}

/// A rejoining node can neither promise a later ballot nor report the decision to its proposer.
#[test]
fn rejoining_node_counts_if_peer_holds_value() {
    let rejoining = |node| {
        let config = Config::new(NodeId(node), majority(3)).unwrap();
        Paxos::recover(&config.replaces_lost_disk(true), vec![]).unwrap()
    };

    let recoverable = [accepted(0, 2, 7), empty(1), rejoining(2)];
    assert_eq!(decided_is_durable(&7, &recoverable), Ok(()));
    let superseded = [accepted(0, 2, 7), accepted(1, 3, 8), rejoining(2)];
    assert!(decided_is_durable(&7, &superseded).is_err());
    let lost = [empty(0), rejoining(1), rejoining(2)];
    let violation = decided_is_durable(&7, &lost).unwrap_err();
    assert_eq!(violation, InvariantViolation::DecidedIsDurable { copies: 0 });
}

/// *Paxos Made Simple*, §2.2: a value is chosen when a quorum has accepted one ballot.
#[test]
fn decision_without_chosen_ballot_is_reported() {
    let mut checker = InvariantChecker::new();
    checker.propose(7);
    for node in [accepted(0, 1, 7), accepted(1, 3, 7)] {
        checker.observe(&node).unwrap();
    }

    let mut early = checker.clone();
    let node = NodeId(1);
    assert_eq!(early.observe(&decided(1, 7)), Err(InvariantViolation::NotChosen { node }));

    // An acceptance still counts after it is superseded, or its node crashes.
    checker.observe(&accepted(0, 3, 7)).unwrap();
    checker.forget(NodeId(0));
    assert_eq!(checker.observe(&decided(1, 7)), Ok(()));
}

#[test]
fn unproposed_value_violates_validity() {
    let mut checker = InvariantChecker::new();
    checker.propose(8);
    let node = NodeId(0);
    let violation = checker.observe(&accepted(0, 1, 7)).unwrap_err();
    assert_eq!(violation, InvariantViolation::Validity { node });
    checker.propose(7);
    assert_eq!(checker.observe(&accepted(0, 1, 7)), Ok(()));
}

/// A checker that has seen nodes 0 and 1 choose 7 in ballot 2, and node 0 learn it.
fn checker_after_decision() -> InvariantChecker<u64> {
    let mut checker = InvariantChecker::new();
    checker.propose(7);
    checker.propose(8);
    for node in [accepted(0, 2, 7), accepted(1, 2, 7), decided(0, 7)] {
        checker.observe(&node).unwrap();
    }
    assert_eq!(checker.decided(), Some(&7));
    checker
}

#[test]
fn different_decisions_are_reported() {
    let violation = Err(InvariantViolation::Agreement { first: NodeId(0), second: NodeId(2) });
    assert_eq!(agreement(&[decided(0, 7), empty(1), decided(2, 8)]), violation);
    assert_eq!(agreement(&[decided(0, 7), accepted(1, 1, 8), decided(2, 7)]), Ok(()));
    assert_eq!(checker_after_decision().observe(&decided(2, 8)), violation);
}

#[test]
fn two_values_of_one_ballot_are_reported() {
    let violation = Err(InvariantViolation::SecondValue { ballot: ballot(2, 0) });
    assert_eq!(one_value_a_ballot(&[accepted(0, 2, 7), empty(1), accepted(2, 2, 8)]), violation);
    let distinct_ballots = [accepted(0, 2, 7), accepted(1, 2, 7), accepted(2, 1, 8)];
    assert_eq!(one_value_a_ballot(&distinct_ballots), Ok(()));
    assert_eq!(checker_after_decision().observe(&accepted(2, 2, 8)), violation);
}

#[test]
fn regressed_state_is_reported() {
    let changed = Err(InvariantViolation::DecisionChanged { node: NodeId(0) });
    assert_eq!(checker_after_decision().observe(&empty(0)), changed);
    assert_eq!(checker_after_decision().observe(&decided(0, 8)), changed);

    let promised_only = recover(1, Some(Record::Promised(ballot(3, 0))));
    for node in [accepted(1, 1, 7), promised_only] {
        let verdict = checker_after_decision().observe(&node);
        assert!(matches!(verdict, Err(InvariantViolation::WentBack { node: NodeId(1), .. })));
    }
}

#[test]
fn state_lost_in_recovery_is_reported() {
    let promise = Record::Promised(ballot(2, 0));
    let cases = [
        (promise.clone(), empty(0)),
        (Record::Accepted(proposal(2, 0, 7)), recover(0, Some(promise))),
        (Record::Decided(7), accepted(0, 2, 7)),
    ];
    for (record, forgetful) in cases {
        let records = [Stored { token: Token(1), record: record.clone() }];
        let verdict = nothing_forgotten(&forgetful, &records);
        assert!(matches!(verdict, Err(InvariantViolation::Forgot { .. })), "{record:?}");
        assert_eq!(nothing_forgotten(&recover(0, Some(record)), &records), Ok(()));
    }
}
