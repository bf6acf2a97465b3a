//! Regression tests for linearizable reads with ReadIndex.

use std::time::Duration;

use crate::common::Net;
use crate::common::clients::Completion;
use crate::common::messages::{matched, reply};
use raft_core::{Config, Index, Refusal, Role};

/// Node 1 has just been elected, and its no-op entry is not replicated yet.
fn fresh_leader(logs: &[&[u64]]) -> Net {
    let mut net = Net::with_logs(1, logs);
    net.time_out(1);
    while net.role(1) != Role::Leader {
        net.deliver(0);
    }
    net.wire.clear();
    net
}

// etcd#7331, tikv#6340, redisraft#22: until its no-op commits, a leader's commit index may be
// stale.
#[test]
fn read_waits_for_no_op_commit() {
    let mut net = fresh_leader(&[&[1], &[1], &[1]]);
    let read = net.read(1);
    net.flush();
    net.wire.clear();
    // The whole cluster confirms the round, yet has only the older entry.
    for peer in [2, 3] {
        net.inject(1, peer, reply(2, 1, matched(1)));
    }
    assert_eq!(net.completion(read), None);
    net.heartbeat(1);
    assert_eq!(net.completion(read), Some(Completion::Readable(Index(2))));
}

// etcd#20418, etcd raft#397: a retried round accepted responses to its predecessor.
#[test]
fn old_round_does_not_confirm_new_read() {
    let mut net = Net::new(3);
    net.elect(1);
    let old = net.read(1);
    net.flush();
    let (late, mut other) = (net.take(1, 2), net.take(1, 3));
    let new = net.read(1);
    net.flush();
    net.wire.clear();

    // The first round is delivered and acknowledged only after the second round has begun.
    for (peer, message) in [(2, late[0].clone()), (3, other.remove(0))] {
        let response = net.inject(peer, 1, message).remove(0);
        net.inject(1, peer, response);
    }
    assert_eq!(net.completion(old), Some(Completion::Readable(Index(1))));
    assert_eq!(net.completion(new), None, "the second round is not acknowledged");

    net.heartbeat(1);
    assert_eq!(net.completion(new), Some(Completion::Readable(Index(1))));
}

#[test]
fn stale_term_rejection_does_not_confirm_read() {
    let mut net = Net::new(3);
    net.elect(1);
    net.read(1);
    net.flush();
    let first_round = net.take(1, 2).remove(0);
    net.wire.clear();

    // Node 1 leads a later term when node 2 rejects that request.
    net.elect(3);
    net.elect(1);
    let rejection = net.inject(2, 1, first_round).remove(0);

    let read = net.read(1);
    net.flush();
    net.wire.clear();
    net.inject(1, 2, rejection);
    assert_eq!(net.completion(read), None, "node 2 has not responded since the read began");

    net.heartbeat(1);
    assert!(matches!(net.completion(read), Some(Completion::Readable(_))));
}

#[test]
fn earlier_heartbeat_does_not_confirm_read() {
    let mut net = Net::new(3);
    net.elect(1);
    net.time_out(1);
    let read = net.read(1);
    net.deliver_all();
    assert_eq!(net.completion(read), None);
    net.settle();
    assert!(matches!(net.completion(read), Some(Completion::Readable(_))));
}

// etcd raft#105: a restarted single node has lost its commit index.
#[test]
fn single_node_read_waits_for_durable_no_op() {
    let mut net = Net::new(1);
    net.elect(1);
    net.propose(1);
    net.settle();

    net.crash(1, 0);
    net.restart(1);
    net.sync_at_once(false);
    net.time_out(1);
    net.sync(1);
    assert_eq!((net.role(1), net.commit(1)), (Role::Leader, 0));

    let read = net.read(1);
    net.flush();
    assert_eq!(net.completion(read), None);
    net.sync(1);
    assert_eq!(net.completion(read), Some(Completion::Readable(Index(3))));
}

// d-engine#381: a leader in a minority served reads from its own state.
#[test]
fn isolated_leader_rejects_read() {
    let mut net = Net::new(3);
    net.elect(1);
    net.partition(&[1]);
    let read = net.read(1);
    net.run_ms(140);
    assert_eq!(net.completion(read), None);
    net.run_ms(310);
    assert_eq!(net.completion(read), Some(Completion::Refused(Refusal::LostLeadership, None)));
    assert_eq!(net.role(1), Role::Follower, "CheckQuorum fails");
}

// Nodes that have entered a newer term must not confirm the old leader.
#[test]
fn stale_leader_serves_no_read() {
    let mut net = Net::new(3);
    net.elect(1);
    net.cut(1, 2);
    net.cut(1, 3);
    net.time_out(2);
    net.deliver_all();
    assert_eq!(net.role(2), Role::Leader);
    let write = net.propose(2);
    net.settle();
    assert!(matches!(net.completion(write), Some(Completion::Committed(_))));
    assert_eq!(net.role(1), Role::Leader, "node 1 still leads its old term");

    // A delayed response from before the partition.
    net.inject(1, 3, reply(1, 0, matched(1)));
    let read = net.read(1);
    net.flush();
    net.deliver_all();
    assert_eq!(net.completion(read), None);

    net.heal();
    net.time_out(1);
    net.deliver_all();
    assert!(matches!(net.completion(read), Some(Completion::Refused(..))));
}

#[test]
fn acknowledged_write_is_readable_after_full_restart() {
    let mut net = Net::new(3);
    net.elect(1);
    net.propose(1);
    net.settle();

    for id in 1..=3 {
        net.crash(id, 0);
    }
    for id in 1..=3 {
        net.restart(id);
    }
    net.run_ms(1_000);

    let leader = net.leader().unwrap();
    let read = net.read(leader);
    net.settle();
    // The test cluster checks for stale reads; here the index is at least that of the write.
    assert!(matches!(net.completion(read), Some(Completion::Readable(index)) if index >= Index(3)));
}

// Accepting a response to a round that has not begun would confirm future reads.
#[test]
fn response_to_future_round_is_ignored() {
    let mut net = Net::new(3);
    net.elect(1);
    let ignored = net.node(1).ignored();
    net.inject(1, 2, reply(1, 99, matched(1)));
    assert_eq!(net.node(1).ignored(), ignored + 1);
    let read = net.read(1);
    net.flush();
    assert_eq!(net.completion(read), None);
    net.deliver_all();
    assert_eq!(net.completion(read), Some(Completion::Readable(Index(1))));
}

#[test]
fn follower_reads_need_setting_and_leader() {
    let mut disabled = Net::new(3);
    disabled.elect(1);
    let leaderless = Net::with(3, Config::follower_reads);

    for (mut net, is_enabled) in [(disabled, false), (leaderless, true)] {
        assert_eq!(net.node(2).config().has_follower_reads(), is_enabled);
        let read = net.read(2);
        assert!(matches!(net.completion(read), Some(Completion::Refused(Refusal::NotLeader, _))));
    }
}

#[test]
fn lost_read_index_request_is_resent() {
    let mut net = Net::with(3, Config::follower_reads);
    net.elect(1);
    let read = net.read(2);
    net.flush();
    net.wire.clear();

    net.advance(Duration::from_millis(100));
    net.heartbeat(1);
    net.settle();
    assert_eq!(net.completion(read), Some(Completion::Readable(Index(1))));
}

#[test]
fn lease_read_sends_no_message() {
    let mut net = Net::with(3, |config| config.lease_reads(10).unwrap());
    net.run_ms(1_000);
    let leader = net.leader().unwrap();
    let read = net.read(leader);
    net.flush();
    assert_eq!(net.completion(read), Some(Completion::Readable(Index(1))));
    assert!(net.wire.is_empty());
}
