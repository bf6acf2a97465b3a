//! Regression tests for membership changes: learners, joint consensus and leader removal.

use crate::common::clients::Completion;
use crate::common::{Net, members};
use raft_core::{Config, Event, Index, Message, Refusal, Role};
use transport::NodeId;

fn rejected(refusal: Refusal, leader: u32) -> Option<Completion> {
    Some(Completion::Refused(refusal, Some(NodeId(leader))))
}

fn has_members(net: &Net, id: u32, voters: &[u32], learners: &[u32]) -> bool {
    net.node(id).members() == Some(&members(voters, learners))
}

#[test]
fn learner_is_promoted_after_catching_up() {
    let mut net = Net::with_joiners(4, 3, |config| config);
    net.elect(1);
    for _ in 0..3_000 {
        net.propose(1);
    }
    net.settle();

    let early = net.change(1, &[1, 2, 3, 4], &[]);
    let node = NodeId(4);
    assert_eq!(net.completion(early), rejected(Refusal::NotCaughtUp { node }, 1));

    let joined = net.change(1, &[1, 2, 3], &[4]);
    net.run_ms(200);
    assert!(matches!(net.completion(joined), Some(Completion::Committed(_))));
    assert_eq!(net.commit(4), net.commit(1));

    let promoted = net.change(1, &[1, 2, 3, 4], &[]);
    net.run_ms(200);
    assert!(matches!(net.completion(promoted), Some(Completion::Committed(_))));
    assert!(net.ids().all(|id| has_members(&net, id, &[1, 2, 3, 4], &[])));

    // The quorum is now three of four, so nothing commits with two nodes down.
    net.crash(2, 0);
    net.crash(3, 0);
    let stuck = net.propose(1);
    net.run_ms(100);
    assert_eq!(net.completion(stuck), None);
}

// async-raft d882e743, a10d9906: learners were counted, and a leader without a vote counted itself.
#[test]
fn learners_do_not_count_towards_quorums() {
    let mut net = Net::with_joiners(5, 2, |config| config);
    net.elect(1);
    net.change(1, &[1, 2], &[3, 4, 5]);
    net.run_ms(200);
    net.partition(&[2]);
    let request = net.propose(1);
    net.run_ms(100);
    assert_eq!(net.completion(request), None, "only one of two voters has the entry");

    net.run_ms(3_000);
    assert_eq!(net.leader(), None);
    net.heal();
    net.run_ms(1_000);
    assert!(net.leader().is_some_and(|id| id <= 2));
}

// Ongaro on raft-dev, 2015; hydro#3192: two leaders with different changes commit with disjoint
// quorums.
#[test]
fn change_waits_for_first_commit_of_term() {
    let mut net = Net::with_joiners(4, 4, |config| config);
    net.time_out(1);
    while net.role(1) != Role::Leader {
        net.deliver(0);
    }

    let early = net.change(1, &[1, 2, 3], &[]);
    net.settle_without(1);
    assert_eq!(
        (net.completion(early), net.node(1).members()),
        (None, Some(&members(&[1, 2, 3, 4], &[])))
    );

    net.heal();
    net.run_ms(200);
    assert!(
        matches!(net.completion(early), Some(Completion::Committed(_))),
        "the deferred change commits"
    );
    assert!(has_members(&net, 1, &[1, 2, 3], &[]));
}

#[test]
fn leadership_loss_rejects_deferred_change() {
    let mut net = Net::with_joiners(3, 3, |config| config);
    net.time_out(1);
    while net.role(1) != Role::Leader {
        net.deliver(0);
    }
    let early = net.change(1, &[1, 2], &[]);
    net.settle_without(1);
    net.run_ms(1_000);
    assert_eq!(net.completion(early), Some(Completion::Refused(Refusal::LostLeadership, None)));
}

// etcd#2397, #5004, #7625: a change took effect only when applied, so a second one could start
// first.
#[test]
fn appended_change_blocks_second_change() {
    let mut net = Net::with_joiners(5, 5, |config| config);
    net.elect(1);
    net.change(1, &[1, 2, 3], &[]);
    assert!(net.node(1).members().unwrap().is_joint());
    let second = net.change(1, &[1, 4, 5], &[]);
    assert_eq!(net.completion(second), rejected(Refusal::ChangeUnderWay, 1));

    // A quorum of the old members alone does not commit it.
    net.partition(&[1, 4, 5]);
    net.run_ms(50);
    assert_eq!(net.commit(1), 1);

    net.heal();
    net.run_ms(1_000);
    let leader = net.leader().unwrap();
    assert!(has_members(&net, leader, &[1, 2, 3], &[]));
}

#[test]
fn joint_commit_needs_old_quorum() {
    let mut net = Net::with_joiners(5, 5, |config| config);
    net.elect(1);
    net.partition(&[1, 2]);
    net.change(1, &[1, 2], &[]);
    net.settle();
    assert_eq!((net.commit(1), net.log(2).len()), (1, 2));
}

#[test]
fn joint_election_needs_old_quorum() {
    let mut net = Net::with_joiners(5, 5, |config| config);
    net.elect(1);
    net.partition(&[1, 2]);
    net.change(1, &[1, 2], &[]);
    net.settle();
    net.crash(1, 0);
    net.restart(1);
    net.run_ms(2_000);
    assert!(net.ids().all(|id| id > 2 || net.role(id) != Role::Leader));
    assert!(net.leader().is_some_and(|id| id > 2), "the old members elect a leader");
}

// etcd confchange_v2 files, camunda#57386: the leader is lost between the two steps of a change.
#[test]
fn new_leader_completes_change() {
    let mut net = Net::with_joiners(4, 3, |config| config);
    net.elect(1);
    net.change(1, &[1, 2, 3], &[4]);
    net.run_ms(100);

    net.change(1, &[2, 3, 4], &[]);
    net.deliver_all();
    // Stop as soon as the joint configuration is committed, while `C_new` is on no other disk.
    net.crash(1, 0);
    net.run_ms(2_000);
    let leader = net.leader().unwrap();
    assert!(has_members(&net, leader, &[2, 3, 4], &[]));
    let request = net.propose(leader);
    net.run_ms(100);
    assert!(matches!(net.completion(request), Some(Completion::Committed(_))));
}

// openraft#1808, canonical/raft#250: an uncommitted configuration stayed in effect after its entry
// was truncated.
#[test]
fn overwritten_change_is_reverted() {
    let mut net = Net::with_joiners(3, 3, |config| config);
    net.elect(1);
    net.partition(&[1]);
    let lost = net.change(1, &[1], &[]);
    net.settle();
    assert!(net.node(1).members().unwrap().is_joint());
    net.run_ms(1_000);
    assert_eq!(net.commit(1), 1, "node 1 is not a quorum of the old members");

    net.heal();
    net.run_ms(1_000);
    assert_eq!(net.completion(lost), Some(Completion::Unknown));
    assert!(net.ids().all(|id| has_members(&net, id, &[1, 2, 3], &[])));
    net.crash(1, 0);
    net.restart(1);
    assert!(has_members(&net, 1, &[1, 2, 3], &[]));
}

// etcd `confchange_v1_remove_leader`, nebula#4472: the leader removes itself, in a cluster of two.
#[test]
fn removed_leader_transfers_leadership() {
    for n in [2, 3, 5] {
        let mut net = Net::with_joiners(n, n, |config| config);
        net.elect(1);
        let rest: Vec<u32> = (2..=n).collect();
        net.change(1, &rest, &[]);
        net.settle();
        assert_eq!(net.role(1), Role::Follower);
        let leader = net.leader().expect("a successor is elected without a timeout");
        assert!(has_members(&net, leader, &rest, &[]));

        let request = net.propose(leader);
        net.run_ms(100);
        assert!(matches!(net.completion(request), Some(Completion::Committed(_))));

        // The removed node does not disrupt the cluster.
        let term = net.term(leader);
        net.run_ms(3_000);
        assert_eq!((net.leader(), net.term(leader)), (Some(leader), term));
    }
}

// openraft#2098, camunda#57386: the latest configuration is stored only on the node that it
// removes.
#[test]
fn node_campaigns_until_removal_commits() {
    let mut net = Net::with_joiners(2, 2, |config| config);
    net.elect(1);
    net.change(1, &[2], &[]);

    // The joint configuration is committed; `C_new` is not replicated.
    while net.node(1).members().unwrap().is_joint() {
        if !net.flush_or_deliver() {
            break;
        }
    }
    assert!(has_members(&net, 1, &[2], &[]));

    net.wire.clear();
    net.crash(1, 9);
    net.restart(1);
    // Node 2 could also fetch the entry by log catch-up, so check that node 1 campaigns.
    net.time_out(1);
    assert_eq!(net.role(1), Role::PreCandidate);
    net.run_ms(3_000);
    assert_eq!(net.leader(), Some(2));
    assert!(has_members(&net, 2, &[2], &[]));
}

#[test]
fn node_can_stop_after_reported_removal() {
    let mut net = Net::with_joiners(2, 2, |config| config);
    net.elect(1);
    net.change(1, &[2], &[]);
    let is_removed = |net: &Net| {
        let mut removals = raft_core::Removals::default();
        net.events(1).iter().any(|event| {
            matches!(event, Event::Members { members, .. } if removals.observe(members) == [NodeId(1)])
        })
    };

    while !is_removed(&net) {
        assert!(net.flush_or_deliver(), "the removal is never reported");
    }
    net.wire.clear();
    net.crash(1, 0);
    net.run_ms(3_000);
    assert_eq!(net.leader(), Some(2));
}

// etcd#12359, tikv#9349: a voter that does not know the candidate denied its vote.
#[test]
fn node_that_missed_change_elects_new_voter() {
    let mut net = Net::with_joiners(5, 3, |config| config);
    net.elect(1);
    net.change(1, &[1, 2, 3], &[4, 5]);
    net.run_ms(200);

    net.partition(&[3]);
    net.change(1, &[1, 2, 3, 4, 5], &[]);
    net.run_ms(200);
    net.crash(1, 0);
    net.heal();
    net.crash(2, 0);
    // Three of five remain, and node 3 has missed the promotion of the other two.
    net.run_ms(2_000);
    let leader = net.leader().expect("the remaining three elect a leader");
    assert!(leader >= 4);
    assert!(has_members(&net, 3, &[1, 2, 3, 4, 5], &[]));
}

// openraft#808: a peer that is down and needs a snapshot blocked the change that removes it.
#[test]
fn dead_node_needing_snapshot_is_replaceable() {
    let mut net = Net::with_joiners(4, 3, |config| config.kept_bytes_max(0));
    net.elect(1);
    net.crash(3, 0);
    for _ in 0..20 {
        net.propose(1);
        net.settle();
    }
    net.snapshot(1);

    net.change(1, &[1, 2, 3], &[4]);
    net.run_ms(300);
    assert!(net.node(4).snapshot().is_some(), "the learner received the snapshot");
    net.change(1, &[1, 2, 4], &[]);
    net.run_ms(300);
    assert!(has_members(&net, 4, &[1, 2, 4], &[]));

    net.crash(2, 0);
    let request = net.propose(1);
    net.run_ms(100);
    assert!(matches!(net.completion(request), Some(Completion::Committed(_))));
}

#[test]
fn snapshot_preserves_membership() {
    let mut net = Net::with_joiners(4, 3, |config| config.kept_bytes_max(0));
    net.elect(1);
    net.change(1, &[1, 2, 3], &[4]);
    net.run_ms(100);
    net.snapshot(1);
    net.crash(1, 0);
    net.restart(1);
    assert!(has_members(&net, 1, &[1, 2, 3], &[4]));
}

#[test]
fn invalid_changes_are_rejected() {
    let mut fixed = Net::new(3);
    fixed.elect(1);
    let change = fixed.change(1, &[1, 2], &[]);
    assert_eq!(fixed.completion(change), rejected(Refusal::FixedMembers, 1));

    let mut net = Net::with_joiners(3, 3, |config| config);
    net.elect(1);
    let change = net.change(2, &[1, 2], &[]);
    assert_eq!(net.completion(change), rejected(Refusal::NotLeader, 1));
    let learners: Vec<u32> = (100..163).collect();
    let change = net.change(1, &[1], &learners);
    assert_eq!(
        net.completion(change),
        rejected(Refusal::BadMembers, 1),
        "the joint configuration would have 66 members"
    );
}

// openraft#586, etcd#10563: an operator shuts nodes down as soon as their removal is reported.
#[test]
fn removed_nodes_can_stop_after_response() {
    let cases: [(u32, &[u32], &[u32]); 4] = [
        (2, &[1, 2], &[2]),
        (2, &[1, 2], &[1]),
        (5, &[1, 2, 3], &[3, 4, 5]),
        (5, &[1, 2, 3], &[1, 4, 5]),
    ];
    for (n, old, new) in cases {
        let mut net = Net::with_joiners(n, old.len() as u32, |config| config);
        net.elect(1);
        let joining: Vec<u32> = (1..=n).filter(|id| !old.contains(id)).collect();
        net.change(1, old, &joining);
        net.run_ms(200);

        let change = net.change(1, new, &[]);
        while net.completion(change).is_none() {
            if !net.flush_or_deliver() {
                net.tick();
            }
        }
        assert!(matches!(net.completion(change), Some(Completion::Committed(_))));

        for &id in old.iter().filter(|id| !new.contains(id)) {
            net.crash(id, 0);
        }
        net.wire.clear();
        net.run_ms(2_000);
        let leader = net.leader().expect("all members are up");
        assert!(has_members(&net, leader, new, &[]), "{old:?} to {new:?}");
    }
}

#[test]
fn repeated_change_is_idempotent() {
    let mut net = Net::with_joiners(3, 3, |config| config);
    net.elect(1);
    let first = net.change(1, &[1, 2], &[]);
    let joined = net.change(1, &[1, 2], &[]);
    net.settle();
    let again = net.change(1, &[1, 2], &[]);
    net.settle();
    for request in [first, joined, again] {
        assert!(matches!(net.completion(request), Some(Completion::Committed(_))));
    }

    // Leadership is lost during the change, so its outcome is unknown.
    let first = net.change(1, &[2], &[]);
    net.partition(&[1]);
    net.run_ms(1_000);
    assert_eq!(net.completion(first), Some(Completion::Unknown));
    net.heal();
    net.run_ms(1_000);
    let leader = net.leader().unwrap();
    let again = net.change(leader, &[2], &[]);
    net.run_ms(1_000);
    assert!(matches!(net.completion(again), Some(Completion::Committed(_))));
}

// d-engine#431, MicroRaft#43: an operator extends the configured voter list in a rolling restart.
#[test]
fn edited_voter_list_causes_no_split_brain() {
    for (is_open, has_snapshot) in [(true, false), (true, true), (false, false), (false, true)] {
        let config = move |id: NodeId, voters: u32| {
            let config = Config::new(id, (1..=voters).map(NodeId)).unwrap().kept_bytes_max(0);
            if is_open { config.allow_membership_changes() } else { config }
        };
        let mut net = Net::with(5, |it| config(it.id(), if it.id().0 > 3 { 5 } else { 3 }));
        net.crash(4, 0);
        net.crash(5, 0);
        net.elect(1);
        net.propose(1);
        net.run_ms(100);
        if has_snapshot {
            net.snapshot(3);
        }

        net.crash(3, 0);
        net.configure(NodeId(3), config(NodeId(3), 5)).unwrap();
        (3..=5).for_each(|id| net.restart(id));
        assert!(has_members(&net, 3, &[1, 2, 3], &[]), "the stored membership applies");

        net.partition(&[1, 2]);
        net.run_ms(3_000);
        assert!((3..=5).all(|id| net.role(id) != Role::Leader));
        let request = net.propose(1);
        net.run_ms(100);
        assert!(matches!(net.completion(request), Some(Completion::Committed(_))));
    }
}

#[test]
fn leader_records_missing_initial_members() {
    let mut net = Net::with_logs(1, &[&[1, 1], &[1, 1], &[1, 1]]);
    net.elect(2);
    net.heartbeat(2);
    assert_eq!(net.log(3), [1, 1, 2]);
    for id in net.ids() {
        let recorded = net.events(id).iter().filter_map(|event| match event {
            Event::Members { index, members } => Some((*index, members.ids())),
            _ => None,
        });
        assert!(recorded.eq([(Index(3), [1, 2, 3].map(NodeId).to_vec())]), "node {id}");
    }

    // The log now has a configuration entry, so later leaders do not append another.
    net.elect(1);
    net.heartbeat(1);
    assert_eq!(net.node(1).members_at(Index(4)), net.node(1).members_at(Index(3)));
    assert!(net.events(1).iter().all(|it| !matches!(it, Event::Members { index: Index(4), .. })));
}

// Each configuration entry is sent once, in its own message, and is checked like any other entry.
#[test]
fn configuration_entries_are_sent_in_order() {
    let mut net = Net::with_joiners(3, 3, |config| config);
    net.elect(1);
    net.partition(&[3]);
    net.propose(1);
    net.settle();
    net.change(1, &[1, 2], &[3]);
    net.settle();
    net.propose(1);
    net.settle();

    net.heal();
    net.time_out(1);
    let mut kinds = Vec::new();
    while !net.wire.is_empty() {
        let it = &net.wire[0];
        if it.target == NodeId(3) {
            match &it.message {
                Message::Append { entries, .. } if !entries.is_empty() => kinds.push('e'),
                Message::AppendMembers { .. } => kinds.push('m'),
                _ => {}
            }
        }
        net.deliver(0);
    }
    assert_eq!(String::from_iter(kinds), "emme");
    assert_eq!(net.node(3).log().last().index, Index(5));
}

// etcd#11486, camunda#30290: a quorum is lost permanently.
#[test]
fn forced_recovery_restores_quorum() {
    use raft_core::Term;
    use raft_core::forced_recovery::ForcedRecovery;
    let mut net = Net::with_joiners(5, 5, |config| config);
    net.elect(1);
    for _ in 0..3 {
        net.propose(1);
        net.settle();
    }
    net.run_ms(100);

    for id in [1, 2, 3] {
        net.crash(id, 0);
    }
    net.run_ms(2_000);
    assert_eq!(net.leader(), None);

    net.crash(4, 0);
    let records = net.disk(4).durable().to_vec();
    let newest = records.last().unwrap().token;
    let config = net.nodes()[&NodeId(4)].config().clone();
    let recovery =
        ForcedRecovery::<u64>::plan(&config, records.clone(), members(&[4, 5], &[])).unwrap();
    let loss = recovery.loss().clone();
    assert_eq!(loss.lost_voters, [1, 2, 3].map(NodeId));
    assert_eq!((loss.last.term, loss.last.index), (Term(1), Index(4)));

    let mut rescued = records;
    rescued.extend(recovery.accept_loss(newest));
    net.replace_disk(4, rescued.into_iter().map(|stored| stored.record).collect());
    net.restart(4);
    net.run_ms(2_000);

    let leader = net.leader().expect("the two survivors elect a leader");
    let request = net.propose(leader);
    net.run_ms(100);
    assert!(matches!(net.completion(request), Some(Completion::Committed(_))));
    assert_eq!(net.monitor.states[&NodeId(5)][..3], [1, 2, 3]);
}

#[test]
fn crashed_learner_is_not_promoted() {
    let mut net = Net::with_joiners(2, 1, |config| config);
    net.elect(1);
    net.change(1, &[1], &[2]);
    net.run_ms(100);
    net.crash(2, 0);
    net.run_ms(200);
    let change = net.change(1, &[1, 2], &[]);
    assert_eq!(net.completion(change), rejected(Refusal::NotCaughtUp { node: NodeId(2) }, 1));

    net.restart(2);
    net.run_ms(100);
    let change = net.change(1, &[1, 2], &[]);
    net.settle();
    assert!(matches!(net.completion(change), Some(Completion::Committed(_))));
}

#[test]
fn removed_leader_completes_every_proposal() {
    let mut net = Net::with(3, Config::allow_membership_changes);
    net.elect(1);
    net.change(1, &[2, 3], &[]);

    let mut proposals = Vec::new();
    while net.role(1) == Role::Leader {
        proposals.push(net.propose(1));
        net.flush();
        net.deliver(0);
    }

    for proposal in proposals {
        let completion = net.completion(proposal);
        assert!(
            matches!(completion, Some(Completion::Committed(_) | Completion::Refused(..))),
            "{completion:?}"
        );
    }
    net.settle();
    assert!(net.leader().is_some());
    net.check_end();
}
