//! Regression tests for leader election: timers, Pre-Vote and RequestVote.

use std::time::Duration;

use crate::common::messages::{append, granted, pre_vote, pre_vote_granted, vote, vote_reply};
use crate::common::{Net, at, entry};
use raft_core::Role;
use transport::{NodeId, Process};

// etcd#8334, etcd#8501, raft-rs#83: with Pre-Vote, a node with a higher term and a leader with a
// lower term must not ignore each other.
#[test]
fn node_with_higher_term_rejoins() {
    let mut net = Net::new(3);
    net.elect(1);
    net.inject(3, 2, vote(9, at(0, 0)));
    assert_eq!(net.term(3), 9);
    net.run_ms(2_000);
    let leader = net.leader().unwrap();
    assert!(net.term(leader) > 9);
    assert!(net.ids().all(|id| net.node(id).leader() == Some(NodeId(leader))));
}

// hashicorp/raft#605: a restarted leader requests pre-votes from nodes that still follow it.
#[test]
fn follower_grants_pre_vote_to_own_leader() {
    let mut net = Net::new(3);
    net.elect(1);
    net.crash(1, 0);
    net.restart(1);
    assert!(granted(&net.inject(2, 1, pre_vote(2, at(1, 1)))));
    assert!(!granted(&net.inject(2, 3, pre_vote(2, at(1, 1)))), "node 1 may still be alive");
}

// hashicorp/raft#609: granting a pre-vote must not look like contact with a leader.
#[test]
fn pre_vote_leaves_voter_unchanged() {
    for (term, last) in [(2, at(1, 1)), (2, at(0, 0)), (1, at(1, 1)), (u64::MAX, at(9, 9))] {
        for quiet_ms in [0, 140, 151] {
            let mut net = Net::new(3);
            net.elect(1);
            net.advance(Duration::from_millis(quiet_ms));
            let before = net.node(2).clone();
            net.inject(2, 3, pre_vote(term, last));
            assert!(net.node(2) == &before, "term {term}, {quiet_ms} ms");
        }
    }
}

// ClickHouse/NuRaft#134: a candidate that could not win deposed the leader ten times in 32 minutes.
#[test]
fn pre_vote_checks_log_term_and_leader() {
    let mut net = Net::new(3);
    net.elect(1);
    let (good, bad) = (at(1, 1), at(0, 0));
    assert!(!granted(&net.inject(2, 3, pre_vote(2, good))), "the leader is still active");
    net.advance(Duration::from_millis(151));
    assert!(!granted(&net.inject(2, 3, pre_vote(2, bad))), "outdated log");
    assert!(!granted(&net.inject(2, 3, pre_vote(1, good))), "not a newer term");
    assert!(granted(&net.inject(2, 3, pre_vote(2, good))));
    assert!(!granted(&net.inject(1, 3, pre_vote(2, good))), "the voter is the leader");
}

// redpanda#30817: a follower that is far behind rejects every append, but its leader is alive.
#[test]
fn conflicting_append_resets_election_timer() {
    let mut net = Net::with_logs(2, &[&[], &[1, 2], &[1, 2]]);
    let before = net.node(1).deadline().unwrap();
    net.advance_to(before);
    net.inject(1, 2, append(2, at(2, 2), &[], 0));
    assert!(net.node(1).deadline().unwrap() > before);
    assert!(!granted(&net.inject(1, 3, pre_vote(3, at(2, 2)))));
}

// CCF#8091, nebula#2419: a crash must not allow a second vote in the same term.
#[test]
fn vote_survives_crash() {
    let mut net = Net::new(3);
    assert!(granted(&net.inject(1, 2, vote(4, at(0, 0)))));
    net.crash(1, 0);
    net.restart(1);
    assert!(!granted(&net.inject(1, 3, vote(4, at(0, 0)))));
    assert!(granted(&net.inject(1, 2, vote(4, at(0, 0)))));

    // The same holds if the term was first persisted without a vote.
    net.inject(1, 3, vote_reply(5, false));
    assert_eq!(net.durable(1).vote, None);
    assert!(granted(&net.inject(1, 2, vote(5, at(0, 0)))));
    net.crash(1, 0);
    net.restart(1);
    assert!(!granted(&net.inject(1, 3, vote(5, at(0, 0)))));
}

// NuRaft#531: a former candidate has already voted for itself in that term.
#[test]
fn own_vote_survives_crash() {
    let mut net = Net::new(3);
    net.time_out(1);
    net.deliver_all();
    let term = net.term(1);
    net.crash(1, 0);
    net.restart(1);
    assert!(!granted(&net.inject(1, 3, vote(term, at(9, 9)))));
}

// dragonboat#224: the vote must be persisted before the response is sent.
#[test]
fn vote_is_durable_before_response() {
    let mut net = Net::new(3);
    net.sync_at_once(false);
    assert_eq!(net.inject(1, 2, vote(1, at(0, 0))), []);
    net.crash(1, 0);
    net.restart(1);
    assert_eq!(net.inject(1, 3, vote(1, at(0, 0))), [], "the new vote also waits for fsync");
    net.sync(1);
    assert!(granted(&net.take(1, 3)));
}

// raft-rs#489: a single node became leader before its own vote was on disk.
#[test]
fn own_vote_counts_only_when_durable() {
    let mut net = Net::new(1);
    net.sync_at_once(false);
    net.time_out(1);
    assert_eq!(net.role(1), Role::Candidate);
    net.sync(1);
    assert_eq!(net.role(1), Role::Leader);

    let mut net = Net::new(3);
    net.sync_at_once(false);
    net.time_out(1);
    net.deliver_all();
    assert_eq!((net.role(1), net.wire.len()), (Role::Candidate, 0), "no request before fsync");
    net.sync(1);
    assert_eq!(net.wire.len(), 2);
}

// Each timeout must not start a new term whose record queues behind the previous one.
#[test]
fn election_succeeds_with_slow_disk() {
    let mut net = Net::new(1);
    net.sync_at_once(false);
    net.time_out(1);
    for _ in 0..5 {
        net.time_out(1);
    }
    assert_eq!(net.disk(1).unsynced(), 1, "one ballot, not six");
    net.sync(1);
    assert_eq!((net.role(1), net.term(1)), (Role::Leader, 1));
}

// openraft `t14_one_way_isolation`, CCF pre_vote_split.
#[test]
fn leader_without_inbound_links_is_replaced() {
    let mut net = Net::new(3);
    net.elect(1);
    net.cut_one_way(2, 1);
    net.cut_one_way(3, 1);
    net.run_ms(1_500);
    assert_ne!(net.role(1), Role::Leader);
    assert!(matches!(net.leader(), Some(2 | 3)));
}

#[test]
fn leader_without_outbound_links_is_replaced() {
    let mut net = Net::new(3);
    net.elect(1);
    net.cut_one_way(1, 2);
    net.cut_one_way(1, 3);
    net.run_ms(1_500);
    assert!(matches!(net.leader(), Some(2 | 3)));
    assert_ne!(net.role(1), Role::Leader);
}

#[test]
fn follower_without_inbound_links_is_not_disruptive() {
    let mut net = Net::new(3);
    net.elect(1);
    net.cut_one_way(1, 3);
    net.cut_one_way(2, 3);
    net.run_ms(3_000);
    assert_eq!((net.leader(), net.term(1), net.term(3)), (Some(1), 1, 1));
    net.heal();
    net.run_ms(1_000);
    assert_eq!((net.leader(), net.term(1)), (Some(1), 1), "rejoining must not cause an election");
}

#[test]
fn all_cluster_sizes_elect_leader() {
    for n in 2..=7 {
        for seed in 0..20 {
            let mut net = Net::seeded(n, seed, |config| config, |_| Vec::new());
            net.run_ms(2_000);
            assert!(net.leader().is_some(), "{n} nodes, seed {seed}");
        }
    }
}

#[test]
fn term_is_stable_without_quorum() {
    let mut net = Net::new(2);
    net.elect(1);
    net.crash(2, 0);
    net.run_ms(3_000);
    assert_eq!((net.leader(), net.term(1)), (None, 1));
    net.restart(2);
    net.run_ms(1_000);
    assert!(net.leader().is_some());
}

// At the maximum term a node stops campaigning; the term never wraps.
#[test]
fn maximum_term_does_not_overflow() {
    let mut net = Net::with_logs(u64::MAX - 1, &[&[1], &[1], &[1]]);
    net.elect(1);
    assert_eq!((net.term(1), net.commit(1)), (u64::MAX, 2));
    net.crash(1, 0);
    net.run_ms(2_000);
    assert_eq!((net.leader(), net.term(2)), (None, u64::MAX));
    assert_eq!(net.inject(2, 3, vote(0, at(9, 9))).len(), 1);
}

#[test]
fn messages_from_invalid_senders_are_ignored() {
    let mut net = Net::new(3);
    let before = net.node(1).clone();
    for sender in [0, 1, 4, u32::MAX] {
        net.inject(1, sender, vote(9, at(9, 9)));
        net.inject(1, sender, append(9, at(0, 0), &[entry(1, 1)], 1));
    }
    assert_eq!(net.node(1).ignored(), before.ignored() + 8);
    assert_eq!((net.term(1), net.wire.len(), net.log(1)), (0, 0, vec![]));
}

#[test]
fn stale_vote_is_not_counted() {
    let mut net = Net::with_logs(1, &[&[1], &[1], &[1]]);
    net.time_out(1);
    net.inject(1, 2, pre_vote_granted(2));
    assert_eq!((net.role(1), net.term(1)), (Role::Candidate, 2));
    net.inject(1, 2, vote_reply(1, true));
    assert_eq!(net.role(1), Role::Candidate);
    net.inject(1, 2, vote_reply(2, true));
    assert_eq!(net.role(1), Role::Leader);
}
