//! Recovery: records restore the durable state, and impossible records are rejected.

use crate::common::{Net, ballot, majority, proposal};
use paxos_core::{Ballot, Config, Paxos, Phase, Record, RecoverError};
use transport::environment::{Choose, Seeded};
use transport::{NodeId, Process, Recover, Stored, Token};

fn recover(records: &[Record<u64>]) -> Result<Paxos<u64>, RecoverError> {
    let config = Config::new(NodeId(0), majority(3)).unwrap();
    let stored = records.iter().cloned().zip(1..);
    let stored = stored.map(|(record, token)| Stored { token: Token(token), record });
    Paxos::recover(&config, stored.collect())
}

fn promised(round: u64, node: u32) -> Record<u64> {
    Record::Promised(ballot(round, node))
}

fn accepted(round: u64, node: u32, value: u64) -> Record<u64> {
    Record::Accepted(proposal(round, node, value))
}

fn state(round: u64, node: u32, accepted: Option<(u64, u32, u64)>) -> Record<u64> {
    Record::State {
        promised: ballot(round, node),
        accepted: accepted.map(|(round, node, value)| proposal(round, node, value)),
    }
}

#[test]
fn empty_log_recovers_as_new_node() {
    let paxos = recover(&[]).unwrap();
    assert_eq!(paxos.phase(), Phase::Quiet);
    assert_eq!(paxos.acceptor().promised(), None);
    assert_eq!(paxos.deadline(), None, "timer is set before Input::Start");
}

#[test]
fn recovery_restores_promise_and_accepted_proposal() {
    for records in [
        vec![promised(1, 1), accepted(1, 1, 7), promised(2, 0)],
        vec![accepted(1, 1, 7), promised(2, 0)],
        vec![state(1, 1, Some((1, 1, 7))), promised(2, 0)],
        vec![state(2, 0, Some((1, 1, 7)))],
    ] {
        let paxos = recover(&records).unwrap();
        assert_eq!(paxos.acceptor().promised(), Some(ballot(2, 0)));
        assert_eq!(paxos.acceptor().accepted(), Some(&proposal(1, 1, 7)));
        assert_eq!(paxos.decided(), None);
    }
}

#[test]
fn recovery_restores_decision() {
    let paxos = recover(&[Record::Decided(7)]).unwrap();
    assert_eq!((paxos.decided(), paxos.phase()), (Some(&7), Phase::Decided));
}

#[test]
fn checkpoint_supersedes_earlier_records() {
    let old = [promised(1, 1), accepted(1, 1, 7), state(2, 0, Some((1, 1, 7))), promised(3, 1)];
    for new in [vec![state(4, 0, Some((4, 0, 8))), promised(5, 1)], vec![Record::Decided(7)]] {
        let expected = recover(&new).unwrap();
        for deleted in 0..old.len() {
            assert_eq!(recover(&[&old[deleted..], &new].concat()).as_ref(), Ok(&expected));
        }
    }
}

#[test]
fn inconsistent_records_are_rejected() {
    let regressed = |b, p| RecoverError::BallotWentBack { ballot: b, promised: p };
    let twice = RecoverError::AcceptedTwice { ballot: ballot(1, 1) };
    let non_member = RecoverError::Stranger { ballot: ballot(1, 9) };

    for (records, error) in [
        (vec![promised(2, 0), promised(1, 1)], regressed(ballot(1, 1), ballot(2, 0))),
        (vec![promised(2, 0), promised(2, 0)], regressed(ballot(2, 0), ballot(2, 0))),
        (vec![promised(2, 0), accepted(1, 1, 7)], regressed(ballot(1, 1), ballot(2, 0))),
        (vec![accepted(1, 1, 7), promised(1, 1)], regressed(ballot(1, 1), ballot(1, 1))),
        (vec![accepted(1, 1, 7), accepted(1, 1, 7)], twice.clone()),
        (vec![accepted(1, 1, 7), accepted(1, 1, 8)], twice),
        (vec![state(1, 1, Some((2, 0, 7)))], regressed(ballot(1, 1), ballot(2, 0))),
        (vec![promised(1, 9)], non_member.clone()),
        (vec![accepted(1, 9, 7)], non_member.clone()),
        (vec![state(2, 0, Some((1, 9, 7)))], non_member),
        (vec![promised(2, 0), state(1, 1, None)], RecoverError::LateCheckpoint { place: 1 }),
        (vec![accepted(1, 1, 7), state(2, 0, None)], RecoverError::LateCheckpoint { place: 1 }),
        (vec![Record::Decided(7), promised(1, 1)], RecoverError::AfterDecision { place: 1 }),
    ] {
        assert_eq!(recover(&records).unwrap_err(), error, "{records:?}");
    }
}

/// A crash keeps a prefix of the unsynced records, and every prefix must recover. `Observer`
/// compares the recovered state with its own model of the disk.
#[test]
fn every_crash_point_recovers_durable_state() {
    for records_max in [1, 2, 3, 64] {
        for keep in 0..12 {
            let change = |config: Config| config.records_max(records_max).unwrap();
            let mut net = Net::seeded(majority(3), 1, change);
            net.sync_at_once(false);
            net.monitor.checker.propose(7);

            for round in 1..=3 {
                let (prepare, accept) = (ballot(round, 1), proposal(round, 1, 7));
                net.inject(0, 1, paxos_core::Message::Prepare { ballot: prepare });
                net.inject(0, 1, paxos_core::Message::Accept(accept));
            }

            net.crash(0, keep);
            net.restart(0);
            net.sync_at_once(true);
            let request = net.propose(0);
            net.deliver_all();
            assert!(net.outcome(request).is_some() || net.node(0).phase() != Phase::Quiet);
            net.check_final_state();
        }
    }
}

#[test]
fn random_records_recover_or_return_error() {
    let mut random = Seeded::new(3);
    let mut recovered = 0;
    for _ in 0..100_000 {
        let mut records = Vec::new();
        for _ in 0..random.choose(5) {
            let (round, node) = (random.choose(6), random.choose(4) as u32);
            let old = (random.choose(6), random.choose(3) as u32, random.choose(3));
            records.push(match random.choose(9) {
                0..=3 => promised(round, node),
                4..=6 => accepted(round, node, random.choose(3)),
                7 => state(round, node, (random.choose(2) == 0).then_some(old)),
                _ => Record::Decided(7),
            });
        }

        if let Ok(paxos) = recover(&records) {
            recovered += 1;
            let accepted = paxos.acceptor().accepted().map(|proposal| proposal.ballot);
            assert!(paxos.acceptor().promised() >= accepted);
        }
    }

    assert!(recovered > 10_000, "{recovered}");
}

/// No correct node writes a round above `ROUND_MAX`.
#[test]
fn out_of_range_round_fails_recovery() {
    let last = Ballot::ROUND_MAX;
    assert!(recover(&[promised(last, 1)]).is_ok());
    let ballot = ballot(last + 1, 1);
    for record in [promised(last + 1, 1), accepted(last + 1, 1, 7), state(last + 1, 1, None)] {
        assert_eq!(recover(&[record]), Err(RecoverError::BeyondLastRound { ballot }));
    }
}

#[test]
fn checkpoint_may_repeat_last_promise() {
    let paxos = recover(&[promised(2, 1), state(2, 1, Some((2, 1, 7)))]).unwrap();
    assert_eq!(paxos.acceptor().accepted(), Some(&proposal(2, 1, 7)));
}
