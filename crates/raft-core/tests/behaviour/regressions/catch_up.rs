//! Log catch-up from a peer: the only node that reaches a quorum lacks entries, and fetches them
//! from a voter that rejected its pre-vote.
//!
//! Such a node is called a *hub*. `tests/long/graphs.rs` covers every partition of three and four
//! nodes.

use std::time::Duration;

use crate::common::clients::Completion;
use crate::common::messages::{append, log_response, pre_vote_granted, vote};
use crate::common::{Net, at, entry, records};
use raft_core::{Message, Position, Role, Term};
use transport::NodeId;

fn log_request(term: u64, last: Position) -> Message<u64> {
    Message::CatchUp { term: Term(term), last }
}

/// Only node 3 reaches a quorum of five. Node 1 is isolated.
fn partition_into_star(net: &mut Net) {
    net.heal();
    net.partition(&[1]);
    for (a, b) in [(2, 4), (2, 5), (4, 5)] {
        net.cut(a, b);
    }
}

/// Node 1 has requested pre-votes twice without a response, so it accepts catch-up messages.
fn awaiting_catch_up(term: u64, log: &[u64]) -> Net {
    let mut net = Net::with_logs(term, &[log, &[1], &[1]]);
    net.partition(&[1]);
    net.time_out(1);
    net
}

// OmniPaxos' "constrained election", jgroups-raft#211.
#[test]
fn outdated_hub_catches_up_and_leads() {
    for append_entries_max in [1, 1_024] {
        let mut net = Net::with(5, |config| config.append_entries_max(append_entries_max).unwrap());
        net.elect(1);
        net.partition(&[3]);
        for _ in 0..7 {
            net.propose(1);
            net.settle();
        }

        partition_into_star(&mut net);
        net.run_ms(1_000);
        assert_eq!(net.leader(), Some(3));
        assert!(net.log(3).starts_with(&[1; 8]));

        let write = net.propose(3);
        net.run_ms(50);
        assert!(matches!(net.completion(write), Some(Completion::Committed(_))));
        net.check_end();
    }
}

#[test]
fn hub_fetches_snapshot_after_compaction() {
    for is_empty in [false, true] {
        let mut net =
            Net::with(5, |config| config.append_entries_max(2).unwrap().kept_bytes_max(0));
        if is_empty {
            net.partition(&[3]);
        }
        net.elect(1);
        net.partition(&[3]);
        for _ in 0..20 {
            net.propose(1);
            net.settle();
        }
        net.run_ms(50);
        for id in [2, 4, 5] {
            net.snapshot(id);
        }

        partition_into_star(&mut net);
        net.run_ms(1_500);
        assert_eq!(net.leader(), Some(3), "empty: {is_empty}");
        assert!(net.commit(3) > 21);
        net.check_end();
    }
}

/// Node 3 campaigns. Its catch-up requests to the `unreachable` nodes are lost.
fn campaign_with_lost_requests(net: &mut Net, unreachable: &[u32]) {
    for _ in 0..6 {
        net.time_out(3);
        while let Some(packet) = net.wire.front() {
            if packet.message.is_catch_up() && unreachable.contains(&packet.target.0) {
                net.wire.pop_front();
            } else {
                net.deliver(0);
            }
        }
    }
}

#[test]
fn one_responding_voter_suffices() {
    for (unreachable, leader) in [(&[2, 4][..], Some(3)), (&[2, 4, 5], None)] {
        let mut net = Net::with_logs(2, &[&[1, 2], &[1, 2], &[1], &[1, 2], &[1, 2]]);
        partition_into_star(&mut net);
        campaign_with_lost_requests(&mut net, unreachable);
        assert_eq!(net.leader(), leader, "without {unreachable:?}");
        // Once the network heals, a leader is elected in both cases.
        net.heal();
        net.run_ms(1_000);
        assert!(net.leader().is_some_and(|id| net.log(id).starts_with(&[1, 2])));
        net.check_end();
    }
}

// A leader of an older term must count only the replicas that it wrote itself.
#[test]
fn fetched_entry_does_not_count_towards_commit() {
    let mut net = Net::new(5);
    net.elect(1);
    for id in [3, 4, 5] {
        net.cut(1, id);
        net.cut(2, id);
    }
    net.propose(1);
    net.settle();
    assert_eq!(net.log(2), [1, 1]);

    // Node 1 is paused from here on. Node 3 leads term 2, and its entry reaches only node 4.
    net.advance(Duration::from_millis(400));
    net.time_out(3);
    while net.role(3) != Role::Leader {
        net.deliver(0);
    }
    net.cut(3, 5);
    net.deliver_all();

    // Connect node 5 to node 2, and in one direction to node 1.
    net.heal();
    for (a, b) in [(1, 3), (1, 4), (2, 3), (2, 4), (5, 3), (5, 4), (1, 2)] {
        net.cut(a, b);
    }
    net.cut_one_way(1, 5);
    net.advance(Duration::from_millis(400));
    for _ in 0..3 {
        net.time_out(5);
        net.deliver_all();
    }
    assert_eq!((net.log(5), net.term(5)), (vec![1, 1], 2));
    assert_eq!((net.role(1), net.commit(1)), (Role::Leader, 1));

    net.heal();
    net.run_ms(3_000);
    net.check_end();
}

#[test]
fn response_with_older_term_is_ignored() {
    let mut net = awaiting_catch_up(3, &[1, 3]);
    assert_eq!(net.inject(1, 2, log_response(2, at(1, 1), &[entry(2, 2)])), []);
    assert_eq!(net.log(1), [1, 3]);
    // A response with the term of the last entry is accepted.
    net.inject(1, 2, log_response(3, at(1, 1), &[entry(3, 2), entry(3, 3)]));
    assert_eq!(net.log(1), [1, 3, 3]);
}

#[test]
fn response_carries_term_of_last_entry() {
    let mut net = Net::with_logs(5, &[&[1, 2], &[1], &[1]]);
    let responses = net.inject(1, 2, log_request(5, at(1, 1)));
    assert_eq!(responses, [log_response(2, at(1, 1), &[entry(2, 2)])]);
}

#[test]
fn fetched_entries_and_term_survive_crash() {
    let mut net = awaiting_catch_up(3, &[1, 3]);
    net.inject(1, 2, log_response(7, at(1, 1), &[entry(7, 2)]));
    net.crash(1, 0);
    net.restart(1);
    assert_eq!((net.log(1), net.term(1)), (vec![1, 7], 7));
}

// The leader kept a match index for entries that the follower had truncated, and never resent them.
#[test]
fn follower_reconverges_after_truncation() {
    let logs: [&[u64]; 5] = [&[1, 2, 2], &[1], &[1, 2, 2], &[1, 2, 2], &[1, 3]];
    let config = |config: raft_core::Config| config.append_entries_max(1).unwrap();
    let mut net = Net::seeded(5, 1, config, |id| records(3, None, logs[id as usize - 1]));
    net.cut(1, 5);
    net.time_out(1);
    while net.role(1) != Role::Leader {
        net.deliver(0);
    }

    // Node 2 gets the entries of term 2, and not the one of term 4.
    let (mine, others): (Vec<_>, Vec<_>) =
        net.wire.drain(..).partition(|it| it.source.0 == 2 || it.target.0 == 2);
    net.wire.extend(mine);
    let is_of_term_4 = |message: &Message<u64>| matches!(message, Message::AppendMembers { entry, .. } if entry.0 == 4);
    while !net.wire.is_empty() {
        if is_of_term_4(&net.wire[0].message) && net.log(2).len() == 3 {
            net.wire.remove(0);
        } else {
            net.deliver(0);
        }
    }
    assert_eq!(net.log(2), [1, 2, 2]);

    for id in [1, 3, 4] {
        net.cut(2, id);
    }
    net.wire.extend(others);
    net.run_ms(1_000);
    assert_eq!((net.log(2), net.term(2)), (vec![1, 3], 5));

    net.heal();
    net.run_ms(3_000);
    assert!(net.ids().all(|id| net.commit(id) == net.commit(1) && net.commit(id) >= 4));
}

#[test]
fn response_is_ignored_with_leader_or_candidacy() {
    let log_response = || log_response(1, at(1, 1), &[entry(1, 2)]);
    let mut net = awaiting_catch_up(1, &[1]);
    net.inject(1, 2, log_response());
    assert_eq!(net.log(1), [1, 1]);

    let mut net = awaiting_catch_up(1, &[1]);
    net.inject(1, 2, pre_vote_granted(2));
    net.inject(1, 3, log_response());
    assert_eq!((net.role(1), net.log(1)), (Role::Candidate, vec![1]));

    let mut net = awaiting_catch_up(1, &[1]);
    net.inject(1, 2, append(1, at(1, 1), &[], 0));
    // This holds until its own timer fires, even if the leader has been silent.
    net.advance(Duration::from_millis(151));
    net.inject(1, 3, log_response());
    assert_eq!((net.node(1).leader(), net.log(1)), (Some(NodeId(2)), vec![1]));
}

#[test]
fn competing_snapshot_sources_do_not_livelock() {
    let mut net = Net::with(4, |config| config.append_entries_max(1).unwrap().kept_bytes_max(0));
    net.elect(3);
    net.partition(&[1]);
    for id in [2, 4] {
        for _ in 0..9 {
            net.propose(3);
            net.settle();
        }
        net.run_ms(50);
        net.snapshot(id);
    }

    net.heal();
    net.partition(&[3]);
    net.cut(2, 4);
    net.run_ms(1_500);
    assert_eq!(net.leader(), Some(1));
    net.check_end();
}

#[test]
fn request_is_ignored_with_live_leader() {
    let mut net = Net::new(3);
    net.elect(1);
    let log_request = || log_request(1, at(0, 0));
    assert_eq!(net.inject(2, 3, log_request()), []);
    assert_eq!(net.inject(1, 3, log_request()), []);
    net.advance(Duration::from_millis(151));
    assert_eq!(net.inject(2, 3, log_request()).len(), 1);
}

#[test]
fn request_of_non_member_is_ignored() {
    let config = |config: raft_core::Config| config.allow_membership_changes();
    let mut net = Net::seeded(3, 1, config, |_| records(2, None, &[1, 2]));
    assert_eq!(net.inject(1, 9, log_request(2, at(1, 1))), []);
    assert_eq!(net.inject(1, 2, log_request(2, at(1, 1))).len(), 1);
}

#[test]
fn request_does_not_depose_leader() {
    let mut net = Net::new(3);
    net.elect(1);
    net.inject(3, 2, vote(9, at(0, 0)));
    net.cut(1, 3);
    net.run_ms(3_000);
    assert_eq!((net.leader(), net.term(1), net.term(3)), (Some(1), 1, 9));
}

#[test]
fn late_pre_vote_does_not_start_election() {
    let mut net = awaiting_catch_up(3, &[1]);
    net.inject(1, 2, log_response(3, at(1, 1), &[entry(3, 2)]));
    net.inject(1, 3, append(4, at(3, 2), &[], 0));
    net.inject(1, 2, pre_vote_granted(5));
    assert_eq!(net.node(1).leader(), Some(NodeId(3)));
}

/// The source keeps no `nextIndex`, so the requester must ask again from an earlier entry.
#[test]
fn diverged_requester_backtracks() {
    let mut net = awaiting_catch_up(3, &[1, 2]);
    let responses = net.inject(1, 2, log_response(3, at(1, 2), &[entry(3, 3)]));
    assert_eq!(responses, [log_request(3, at(1, 1))]);
}

/// Two sources could overwrite each other's entries forever, and a dead one must not be awaited.
#[test]
fn second_source_is_accepted_once_first_is_silent() {
    let mut net = awaiting_catch_up(3, &[1]);
    net.inject(1, 2, log_response(3, at(1, 1), &[entry(2, 2)]));
    let from_second = log_response(3, at(1, 1), &[entry(3, 2)]);

    net.advance(Duration::from_millis(10));
    net.inject(1, 3, from_second.clone());
    assert_eq!(net.log(1), [1, 2]);

    net.advance(Duration::from_secs(1));
    net.inject(1, 3, from_second);
    assert_eq!(net.log(1), [1, 3]);
}
