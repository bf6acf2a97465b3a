//! Regression tests for leadership transfer, lease reads and follower reads.

use std::time::Duration;

use crate::common::clients::Completion;
use crate::common::messages::{append, vote};
use crate::common::{Net, at, records};
use raft_core::{Config, ConfigError, Index, Message, Refusal, Role};
use transport::NodeId;

// canonical/raft#203, dragonboat#223: pre-votes and check-quorum made a transfer impossible.
#[test]
fn transfer_needs_no_election_timeout() {
    for to in [None, Some(3)] {
        let mut net = Net::new(3);
        net.elect(1);
        net.run_ms(100);
        let transfer = net.transfer(1, to);
        let buffered = net.propose(1);
        net.deliver_all();
        assert_eq!(net.completion(transfer), Some(Completion::Done));
        let leader = net.leader().unwrap();
        assert!(leader != 1 && to.is_none_or(|to| to == leader));
        assert!(matches!(
            net.completion(buffered),
            Some(Completion::Refused(Refusal::LostLeadership, _))
        ));
    }
}

// openraft#1805: the target lacked entries and lost the election, which left no leader.
#[test]
fn successor_catches_up_before_transfer() {
    let mut net = Net::new(3);
    net.elect(1);
    net.partition(&[3]);
    for _ in 0..50 {
        net.propose(1);
        net.settle();
    }
    net.heal();
    let transfer = net.transfer(1, Some(3));
    net.run_ms(100);
    assert_eq!((net.completion(transfer), net.leader()), (Some(Completion::Done), Some(3)));
    assert_eq!(net.log(3).len(), 52);
}

// Once node 2 is removed, node 4 has the successor's former position among the members.
#[test]
fn transfer_keeps_target_across_membership_change() {
    let mut net = Net::with(4, Config::allow_membership_changes);
    net.elect(1);
    net.partition(&[3]);
    net.propose(1);
    net.settle();

    let transfer = net.transfer(1, Some(3));
    let change = net.change(1, &[1, 3, 4], &[]);
    net.settle();
    assert!(matches!(net.completion(change), Some(Completion::Committed(_))));

    net.heal();
    net.run_ms(100);
    assert_eq!((net.completion(transfer), net.leader()), (Some(Completion::Done), Some(3)));
}

// hashicorp/raft#696, redpanda#24404: the transfer-in-progress flag was never cleared.
#[test]
fn failed_transfer_resumes_proposals() {
    let mut net = Net::new(3);
    net.elect(1);
    net.crash(3, 0);
    let transfer = net.transfer(1, Some(3));
    let buffered = net.propose(1);
    net.run_ms(100);
    assert_eq!(net.completion(buffered), None, "proposals are buffered during a transfer");

    net.run_ms(100);
    let refused = Completion::Refused(Refusal::NoSuccessor, Some(NodeId(1)));
    assert_eq!(net.completion(transfer), Some(refused));
    assert!(matches!(net.completion(buffered), Some(Completion::Committed(_))));
    assert_eq!((net.role(1), net.term(1)), (Role::Leader, 1));

    let mut alone = Net::new(1);
    alone.elect(1);
    let transfer = alone.transfer(1, None);
    assert_eq!(alone.completion(transfer), Some(refused));
}

fn leased(config: Config) -> Config {
    config.lease_reads(100).unwrap()
}

#[test]
fn lease_read_sends_no_messages() {
    let mut net = Net::with(3, leased);
    net.elect(1);
    net.run_ms(100);
    net.wire.clear();
    let read = net.read(1);
    assert!(matches!(net.completion(read), Some(Completion::Readable(_))));
    assert!(net.wire.is_empty());
}

// tikv#9728, jraft#25: the old leader still had its lease when the new one wrote.
#[test]
fn lease_expires_before_next_election() {
    let mut net = Net::with(3, leased);
    net.elect(1);
    net.run_ms(100);
    net.partition(&[1]);

    // Voters ignore even an unprompted RequestVote until the lease expires.
    let term = net.term(2);
    net.inject(2, 3, vote(term + 1, at(9, 9)));
    assert_eq!((net.term(2), net.node(2).vote()), (term, Some(NodeId(1))));

    let mut has_expired = false;
    for _ in 0..400 {
        net.run_ms(1);
        let leads = net.leader().is_some_and(|id| id != 1);
        let read = net.read(1);
        let is_served = matches!(net.completion(read), Some(Completion::Readable(_)));
        assert!(!(leads && is_served), "two leaders serve reads");
        assert!(!(has_expired && is_served), "an expired lease became valid again");
        has_expired |= !is_served;
    }
    assert!(has_expired && net.leader().is_some_and(|id| id != 1));
}

// jraft#34, etcd raft#166: clock drift. A voter's clock may run 10% fast, and the leader's 10%
// slow.
#[test]
fn lease_allows_for_clock_drift() {
    let mut net = Net::with(3, leased);
    net.elect(1);
    net.run_ms(100);
    net.partition(&[1]);
    let served = |net: &mut Net| {
        let read = net.read(1);
        matches!(net.completion(read), Some(Completion::Readable(_)))
    };

    // The last round began 10 ms ago. 150 ms on a voter's clock may be 122 ms on the leader's.
    let mut millis = 0;
    while served(&mut net) {
        net.advance(Duration::from_millis(1));
        millis += 1;
    }
    assert!((60..=123).contains(&millis), "{millis} ms");
}

// A voter that crashed may have granted a lease before the crash.
#[test]
fn restarted_voter_honours_earlier_lease() {
    let mut net = Net::with(3, leased);
    net.elect(1);
    net.run_ms(100);
    net.crash(2, 0);
    net.restart(2);
    let term = net.term(2);
    net.inject(2, 3, vote(term + 1, at(9, 9)));
    assert_eq!(net.term(2), term);
    net.advance(Duration::from_millis(150));
    net.inject(2, 3, vote(term + 1, at(9, 9)));
    assert_eq!((net.term(2), net.node(2).vote()), (term + 1, Some(NodeId(3))));
}

// raft-rs#234: a delayed `TimeoutNow` elects a new leader while the old one still has its lease.
#[test]
fn aborted_transfer_disables_lease() {
    let mut net = Net::with(3, leased);
    net.elect(1);
    net.run_ms(100);
    let transfer = net.transfer(1, Some(2));
    let late = net.take(1, 2);
    assert_eq!(late.len(), 1);
    net.run_ms(200);
    assert!(matches!(net.completion(transfer), Some(Completion::Refused(..))));

    let read = net.read(1);
    assert_eq!(net.completion(read), None, "the read falls back to ReadIndex");
    net.settle();
    assert!(net.completion(read).is_some());

    // The delayed `TimeoutNow` still elects node 2, and no read is stale.
    net.inject(2, 1, late[0].clone());
    net.deliver_all();
    assert_eq!(net.leader(), Some(2));
}

#[test]
fn follower_reads_see_acknowledged_writes() {
    let mut net = Net::with(3, Config::follower_reads);
    net.elect(1);
    net.run_ms(100);
    let write = net.propose(1);
    net.settle();
    assert!(net.completion(write).is_some());
    assert!(net.commit(2) < net.commit(1));

    let reads = [net.read(2), net.read(2), net.read(3)];
    net.settle();
    for read in reads {
        assert!(matches!(net.completion(read), Some(Completion::Readable(_))));
    }

    // A lost `ReadIndex` request is resent, and a read without a leader is rejected.
    let read = net.read(2);
    net.flush();
    net.wire.clear();
    net.run_ms(100);
    assert!(matches!(net.completion(read), Some(Completion::Readable(_))));

    net.partition(&[2]);
    let read = net.read(2);
    net.run_ms(1_000);
    assert!(matches!(net.completion(read), Some(Completion::Refused(Refusal::LostLeadership, _))));
}

// Found by the simulator: seven nodes, seed 6688.
#[test]
fn read_index_from_before_restart_is_ignored() {
    for seed in 0..8 {
        let mut net = Net::seeded(3, seed, Config::follower_reads, |_| Vec::new());
        net.elect(1);
        net.run_ms(100);
        net.read(2);
        let is_response =
            |message: &Message<u64>| matches!(message, Message::ReadIndexReply { .. });
        while !net.wire.iter().any(|it| is_response(&it.message)) {
            assert!(net.flush_or_deliver(), "the leader must respond");
        }
        let mut late = net.take(1, 2);
        late.retain(is_response);

        net.crash(2, usize::MAX);
        net.restart(2);
        net.run_ms(60);
        net.cut(2, 1);
        net.cut(1, 2);
        let write = net.propose(1);
        net.settle();
        assert!(net.completion(write).is_some());

        let read = net.read(2);
        net.flush();
        net.inject(2, 1, late[0].clone());
        net.flush();
        assert_eq!(net.completion(read), None, "node 2 has not received the write");

        net.heal();
        net.run_ms(200);
        assert!(matches!(net.completion(read), Some(Completion::Readable(_))));
    }
}

#[test]
fn election_delay_lowers_priority() {
    for seed in 0..20 {
        let delayed = |config: Config| {
            let millis = if config.id() == NodeId(1) { 0 } else { 300 };
            config.election_delay(Duration::from_millis(millis))
        };
        let mut net = Net::seeded(3, seed, delayed, |_| Vec::new());
        net.run_ms(1_000);
        assert_eq!(net.leader(), Some(1));
        net.crash(1, 0);
        net.run_ms(2_000);
        assert!(net.leader().is_some(), "a delayed node can still be elected");
    }
}

// jraft#372: the leader's lease outlasted the election timeout of its voters.
#[test]
fn short_lease_tolerates_unequal_timeouts() {
    for lease_ms in [0, 150] {
        let mut net = Net::with(3, |config| {
            let timeout_ms = if config.id() == NodeId(1) { 1_000 } else { 150 };
            let config = leased(config).lease_duration(Duration::from_millis(lease_ms)).unwrap();
            config.election_timeout(Duration::from_millis(timeout_ms)).unwrap()
        });
        net.elect(1);
        net.run_ms(100);
        let read = net.read(1);
        assert_eq!(net.completion(read).is_some(), lease_ms > 0);

        net.partition(&[1]);
        net.run_ms(600);
        assert_ne!(net.leader(), Some(1));
        let read = net.read(1);
        assert_eq!(net.completion(read), None);
    }
}

#[test]
fn lease_beyond_election_timeout_is_rejected() {
    let config = leased(Config::new(NodeId(1), [NodeId(1)]).unwrap());
    let config = config.lease_duration(Duration::from_millis(150)).unwrap();
    for result in [
        config.clone().lease_duration(Duration::from_millis(151)),
        config.election_timeout(Duration::from_millis(149)),
    ] {
        assert!(matches!(result, Err(ConfigError::LeaseTooLong { .. })));
    }
}

// raft-rs#343: the follower learned the commit index only from the next heartbeat.
#[test]
fn leased_follower_read_needs_no_heartbeat() {
    let mut net = Net::with(3, |config| leased(config).follower_reads());
    net.elect(1);
    net.run_ms(100);
    net.propose(1);
    net.settle();

    let read = net.read(2);
    net.settle();
    assert!(matches!(net.completion(read), Some(Completion::Readable(_))));
}

#[test]
fn read_index_commits_no_stale_entry() {
    let mut net = Net::seeded(3, 1, Config::follower_reads, |_| records(1, None, &[1, 1]));
    net.inject(2, 1, append(2, at(1, 1), &[], 0));
    let read = net.read(2);
    net.flush();
    let [Message::ReadIndex { term, number }] = net.take(2, 1)[..] else {
        panic!("the follower requests the read index");
    };

    net.inject(2, 1, Message::ReadIndexReply { term, number, index: Index(2) });
    assert_eq!((net.commit(2), net.completion(read)), (0, None));
}

#[test]
fn transfer_skips_a_crashed_voter() {
    for down_ms in [50, 1_000] {
        let mut net = Net::new(3);
        net.elect(1);
        net.crash(2, 0);
        net.run_ms(down_ms);

        net.transfer(1, None);
        net.settle();
        assert_eq!(net.leader(), Some(3));
    }
}

#[test]
fn transfer_prefers_lagging_to_crashed_voter() {
    let mut net = Net::new(3);
    net.elect(1);
    net.sync_at_once(false);
    net.propose(1);
    net.settle();
    net.sync(1);
    net.sync(2);
    net.settle();
    net.crash(2, 0);
    net.run_ms(1_000);

    net.transfer(1, None);
    net.sync_at_once(true);
    net.sync(3);
    net.settle();
    assert_eq!(net.leader(), Some(3));
}

#[test]
fn transfer_to_crashed_voter_keeps_lease() {
    let mut net = Net::with(3, leased);
    net.elect(1);
    net.crash(2, 0);
    net.run_ms(1_000);
    net.transfer(1, Some(2));
    net.run_ms(1_000);

    let read = net.read(1);
    assert!(matches!(net.completion(read), Some(Completion::Readable(_))));
}
