//! Log catch-up from a peer: the only node that reaches a quorum lacks entries, and fetches them
//! from a voter that rejected its pre-vote.
//!
//! `tests/long/graphs.rs` has every partition of three and four nodes.

use std::time::Duration;

use crate::common::clients::Ending;
use crate::common::say::{LOAN, append, conflict, loan, pre_vote_granted, reply, vote};
use crate::common::{Net, at, entry, records};
use raft_core::{Message, Position, Role};
use transport::NodeId;

fn question(term: u64, last: Position) -> Message<u64> {
    reply(term, LOAN, conflict(last.index.0, last))
}

/// Only node 3 reaches a quorum of five. Node 1 reaches nobody.
fn star(net: &mut Net) {
    net.heal();
    net.partition(&[1]);
    for (a, b) in [(2, 4), (2, 5), (4, 5)] {
        net.cut(a, b);
    }
}

/// Node 1 has requested pre-votes twice without a response, so it accepts catch-up messages.
fn lonely(term: u64, log: &[u64]) -> Net {
    let mut net = Net::with_logs(term, &[log, &[1], &[1]]);
    net.partition(&[1]);
    net.time_out(1);
    net
}

// OmniPaxos' "constrained election", jgroups-raft#211.
#[test]
fn a_hub_that_lacks_entries_borrows_them_and_leads() {
    for append_entries_max in [1, 1_024] {
        let mut net = Net::with(5, |config| config.append_entries_max(append_entries_max).unwrap());
        net.elect(1);
        net.partition(&[3]);
        for _ in 0..7 {
            net.propose(1);
            net.settle();
        }
        star(&mut net);
        net.run_ms(1_000);
        assert_eq!(net.leader(), Some(3));
        assert!(net.log(3).starts_with(&[1; 8]));
        let write = net.propose(3);
        net.run_ms(50);
        assert!(matches!(net.ending(write), Some(Ending::Committed(_))));
        net.check_end();
    }
}

#[test]
fn a_hub_borrows_a_snapshot_if_the_entries_are_gone() {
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
        star(&mut net);
        net.run_ms(1_500);
        assert_eq!(net.leader(), Some(3), "empty: {is_empty}");
        assert!(net.commit(3) > 21);
        net.check_end();
    }
}

/// Node 3 campaigns. Nodes of earlier versions ignore catch-up messages.
fn stand_among(net: &mut Net, earlier: &[u32]) {
    for _ in 0..6 {
        net.time_out(3);
        while let Some(packet) = net.wire.front() {
            let knows = |node: NodeId| !earlier.contains(&node.0);
            if packet.message.is_loan() && !knows(packet.target) {
                net.wire.pop_front();
            } else {
                net.deliver(0);
            }
        }
    }
}

#[test]
fn a_hub_borrows_from_the_one_voter_that_knows_loans() {
    for (earlier, leader) in [(&[2, 4][..], Some(3)), (&[2, 4, 5], None)] {
        let mut net = Net::with_logs(2, &[&[1, 2], &[1, 2], &[1], &[1, 2], &[1, 2]]);
        star(&mut net);
        stand_among(&mut net, earlier);
        assert_eq!(net.leader(), leader, "without {earlier:?}");
        // With the links back, it makes no difference.
        net.heal();
        net.run_ms(1_000);
        assert!(net.leader().is_some_and(|id| net.log(id).starts_with(&[1, 2])));
        net.check_end();
    }
}

// The leader of an older term must not commit what it did not store at a quorum itself.
#[test]
fn a_copy_that_was_lent_is_not_counted() {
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
    // Node 5 meets node 2. Its messages reach node 1.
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
fn a_loan_older_than_the_own_last_entry_is_refused() {
    let mut net = lonely(3, &[1, 3]);
    assert_eq!(net.hear(1, 2, loan(2, at(1, 1), &[entry(2, 2)])), []);
    assert_eq!(net.log(1), [1, 3]);
    // One that is newer takes its place.
    net.hear(1, 2, loan(3, at(1, 1), &[entry(3, 2), entry(3, 3)]));
    assert_eq!(net.log(1), [1, 3, 3]);
}

#[test]
fn a_loan_names_the_term_of_its_last_entry_and_not_that_of_the_lender() {
    let mut net = Net::with_logs(5, &[&[1, 2], &[1], &[1]]);
    let answers = net.hear(1, 2, question(5, at(1, 1)));
    assert_eq!(answers, [loan(2, at(1, 1), &[entry(2, 2)])]);
}

#[test]
fn a_loan_of_a_newer_term_survives_a_crash() {
    let mut net = lonely(3, &[1, 3]);
    net.hear(1, 2, loan(7, at(1, 1), &[entry(7, 2)]));
    net.crash(1, 0);
    net.restart(1);
    assert_eq!((net.log(1), net.term(1)), (vec![1, 7], 7));
}

// The leader believed forever that the follower still had what it had given up.
#[test]
fn a_follower_that_gives_up_entries_for_a_loan_comes_back_to_its_leader() {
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
fn a_node_that_follows_a_leader_or_counts_votes_borrows_nothing() {
    let loan = || loan(1, at(1, 1), &[entry(1, 2)]);
    let mut net = lonely(1, &[1]);
    net.hear(1, 2, loan());
    assert_eq!(net.log(1), [1, 1]);
    let mut net = lonely(1, &[1]);
    net.hear(1, 2, pre_vote_granted(2));
    net.hear(1, 3, loan());
    assert_eq!((net.role(1), net.log(1)), (Role::Candidate, vec![1]));
    let mut net = lonely(1, &[1]);
    net.hear(1, 2, append(1, at(1, 1), &[], 0));
    net.hear(1, 3, loan());
    assert_eq!((net.node(1).leader(), net.log(1)), (Some(NodeId(2)), vec![1]));
}

#[test]
fn two_lenders_with_different_snapshots_do_not_undo_each_other() {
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
fn nothing_is_lent_while_a_leader_is_heard() {
    let mut net = Net::new(3);
    net.elect(1);
    let question = || question(1, at(0, 0));
    assert_eq!(net.hear(2, 3, question()), []);
    assert_eq!(net.hear(1, 3, question()), []);
    net.advance(Duration::from_millis(151));
    assert_eq!(net.hear(2, 3, question()).len(), 1);
}

#[test]
fn a_question_for_a_log_deposes_nobody() {
    let mut net = Net::new(3);
    net.elect(1);
    net.hear(3, 2, vote(9, at(0, 0)));
    net.cut(1, 3);
    net.run_ms(3_000);
    assert_eq!((net.leader(), net.term(1), net.term(3)), (Some(1), 1, 9));
}

#[test]
fn a_late_pre_vote_of_the_lender_calls_no_election_under_a_leader() {
    let mut net = lonely(3, &[1]);
    net.hear(1, 2, loan(3, at(1, 1), &[entry(3, 2)]));
    net.hear(1, 3, append(4, at(3, 2), &[], 0));
    net.hear(1, 2, pre_vote_granted(5));
    assert_eq!(net.node(1).leader(), Some(NodeId(3)));
}
