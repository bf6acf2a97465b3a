//! Membership changes.

use crate::common::clients::Ending;
use crate::common::{Net, members};
use raft_core::{Config, Event, Index, Message, Refusal, Role};
use transport::NodeId;

fn refused(refusal: Refusal, leader: u32) -> Option<Ending> {
    Some(Ending::Refused(refusal, Some(NodeId(leader))))
}

fn settled(net: &Net, id: u32, voters: &[u32], learners: &[u32]) -> bool {
    net.node(id).members() == Some(&members(voters, learners))
}

#[test]
fn a_node_joins_as_a_learner_and_becomes_a_voter_when_it_has_the_log() {
    let mut net = Net::growing(4, 3, |config| config);
    net.elect(1);
    for _ in 0..3_000 {
        net.propose(1);
    }
    net.settle();
    let early = net.change(1, &[1, 2, 3, 4], &[]);
    let node = NodeId(4);
    assert_eq!(net.ending(early), refused(Refusal::NotCaughtUp { node }, 1));
    let joined = net.change(1, &[1, 2, 3], &[4]);
    net.run_ms(200);
    assert!(matches!(net.ending(joined), Some(Ending::Committed(_))));
    assert_eq!(net.commit(4), net.commit(1));
    let promoted = net.change(1, &[1, 2, 3, 4], &[]);
    net.run_ms(200);
    assert!(matches!(net.ending(promoted), Some(Ending::Committed(_))));
    assert!(net.ids().all(|id| settled(&net, id, &[1, 2, 3, 4], &[])));
    // It counts now: with two nodes down, three of four are missing one.
    net.crash(2, 0);
    net.crash(3, 0);
    let stuck = net.propose(1);
    net.run_ms(100);
    assert_eq!(net.ending(stuck), None);
}

// async-raft d882e743, a10d9906: learners were counted, and a leader without a vote counted itself.
#[test]
fn a_learner_neither_commits_nor_elects() {
    let mut net = Net::growing(5, 2, |config| config);
    net.elect(1);
    net.change(1, &[1, 2], &[3, 4, 5]);
    net.run_ms(200);
    net.partition(&[2]);
    let request = net.propose(1);
    net.run_ms(100);
    assert_eq!(net.ending(request), None, "four of five have it, and one of two voters");
    net.run_ms(3_000);
    assert_eq!(net.leader(), None);
    net.heal();
    net.run_ms(1_000);
    assert!(net.leader().is_some_and(|id| id <= 2));
}

// Ongaro on raft-dev, 2015; hydro#3192: two leaders, each with a change of its own, commit apart.
#[test]
fn no_change_begins_before_the_leader_has_committed_an_entry_of_its_term() {
    let mut net = Net::growing(4, 4, |config| config);
    net.time_out(1);
    while net.role(1) != Role::Leader {
        net.deliver(0);
    }
    let early = net.change(1, &[1, 2, 3], &[]);
    net.settle_but(1);
    assert_eq!(
        (net.ending(early), net.node(1).members()),
        (None, Some(&members(&[1, 2, 3, 4], &[])))
    );
    net.heal();
    net.run_ms(200);
    assert!(matches!(net.ending(early), Some(Ending::Committed(_))), "it has waited");
    assert!(settled(&net, 1, &[1, 2, 3], &[]));
}

#[test]
fn a_change_that_waited_for_a_deposed_leader_is_refused() {
    let mut net = Net::growing(3, 3, |config| config);
    net.time_out(1);
    while net.role(1) != Role::Leader {
        net.deliver(0);
    }
    let early = net.change(1, &[1, 2], &[]);
    net.settle_but(1);
    net.run_ms(1_000);
    assert_eq!(net.ending(early), Some(Ending::Refused(Refusal::LostLeadership, None)));
}

// etcd#2397, #5004, #7625: a change in force only when applied; a second one began before.
#[test]
fn a_change_is_in_force_when_appended_and_no_second_one_begins_meanwhile() {
    let mut net = Net::growing(5, 5, |config| config);
    net.elect(1);
    net.change(1, &[1, 2, 3], &[]);
    assert!(net.node(1).members().unwrap().is_joint());
    let second = net.change(1, &[1, 4, 5], &[]);
    assert_eq!(net.ending(second), refused(Refusal::ChangeUnderWay, 1));
    // A quorum of the old members alone does not commit it.
    net.partition(&[1, 4, 5]);
    net.run_ms(50);
    assert_eq!(net.commit(1), 1);
    net.heal();
    net.run_ms(1_000);
    let leader = net.leader().unwrap();
    assert!(settled(&net, leader, &[1, 2, 3], &[]));
}

#[test]
fn a_quorum_of_the_new_members_alone_commits_nothing() {
    let mut net = Net::growing(5, 5, |config| config);
    net.elect(1);
    net.partition(&[1, 2]);
    net.change(1, &[1, 2], &[]);
    net.settle();
    assert_eq!((net.commit(1), net.log(2).len()), (1, 2));
}

#[test]
fn a_quorum_of_the_new_members_alone_elects_nobody() {
    let mut net = Net::growing(5, 5, |config| config);
    net.elect(1);
    net.partition(&[1, 2]);
    net.change(1, &[1, 2], &[]);
    net.settle();
    net.crash(1, 0);
    net.restart(1);
    net.run_ms(2_000);
    assert!(net.ids().all(|id| id > 2 || net.role(id) != Role::Leader));
    assert!(net.leader().is_some_and(|id| id > 2), "the old members elect");
}

// etcd confchange_v2 files, camunda#57386: the leader is lost between the two steps of a change.
#[test]
fn a_new_leader_finishes_the_change_that_it_finds() {
    let mut net = Net::growing(4, 3, |config| config);
    net.elect(1);
    net.change(1, &[1, 2, 3], &[4]);
    net.run_ms(100);
    net.change(1, &[2, 3, 4], &[]);
    net.deliver_all();
    // Stop as soon as the joint configuration is committed, while `C_new` is on no other disk.
    net.crash(1, 0);
    net.run_ms(2_000);
    let leader = net.leader().unwrap();
    assert!(settled(&net, leader, &[2, 3, 4], &[]));
    let request = net.propose(leader);
    net.run_ms(100);
    assert!(matches!(net.ending(request), Some(Ending::Committed(_))));
}

// openraft#1808, canonical/raft#250: members that were never committed outlived their entry.
#[test]
fn a_change_that_is_overwritten_is_undone() {
    let mut net = Net::growing(3, 3, |config| config);
    net.elect(1);
    net.partition(&[1]);
    let lost = net.change(1, &[1], &[]);
    net.settle();
    assert!(net.node(1).members().unwrap().is_joint());
    net.run_ms(1_000);
    assert_eq!(net.commit(1), 1, "alone it is no quorum of the old members");
    net.heal();
    net.run_ms(1_000);
    assert_eq!(net.ending(lost), Some(Ending::Unknown));
    assert!(net.ids().all(|id| settled(&net, id, &[1, 2, 3], &[])));
    net.crash(1, 0);
    net.restart(1);
    assert!(settled(&net, 1, &[1, 2, 3], &[]));
}

// etcd `confchange_v1_remove_leader`, nebula#4472: the leader removes itself, in a cluster of two.
#[test]
fn a_removed_leader_steps_down_once_that_is_committed_and_another_leads_at_once() {
    for n in [2, 3, 5] {
        let mut net = Net::growing(n, n, |config| config);
        net.elect(1);
        let rest: Vec<u32> = (2..=n).collect();
        net.change(1, &rest, &[]);
        net.settle();
        assert_eq!(net.role(1), Role::Follower);
        let leader = net.leader().expect("no election timeout passes");
        assert!(settled(&net, leader, &rest, &[]));
        let request = net.propose(leader);
        net.run_ms(100);
        assert!(matches!(net.ending(request), Some(Ending::Committed(_))));
        // The removed node disturbs nobody.
        let term = net.term(leader);
        net.run_ms(3_000);
        assert_eq!((net.leader(), net.term(leader)), (Some(leader), term));
    }
}

// openraft#2098, camunda#57386: the only node with the last change is one that it removes.
#[test]
fn a_node_whose_removal_is_not_committed_may_still_campaign() {
    let mut net = Net::growing(2, 2, |config| config);
    net.elect(1);
    net.change(1, &[2], &[]);
    // The joint configuration is committed; `C_new` reaches nobody.
    while net.node(1).members().unwrap().is_joint() {
        if !net.flush_or_deliver() {
            break;
        }
    }
    assert!(settled(&net, 1, &[2], &[]));
    net.wire.clear();
    net.crash(1, 9);
    net.restart(1);
    // Node 2 could also fetch the entry, but not from a release without log catch-up.
    net.time_out(1);
    assert_eq!(net.role(1), Role::PreCandidate);
    net.run_ms(3_000);
    assert_eq!(net.leader(), Some(2));
    assert!(settled(&net, 2, &[2], &[]));
}

#[test]
fn a_node_that_stops_when_its_removal_is_reported_does_not_stop_the_cluster() {
    let mut net = Net::growing(2, 2, |config| config);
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
fn a_node_that_missed_the_change_follows_and_elects_the_new_members() {
    let mut net = Net::growing(5, 3, |config| config);
    net.elect(1);
    net.change(1, &[1, 2, 3], &[4, 5]);
    net.run_ms(200);
    net.partition(&[3]);
    net.change(1, &[1, 2, 3, 4, 5], &[]);
    net.run_ms(200);
    net.crash(1, 0);
    net.heal();
    net.crash(2, 0);
    // Three of five are left, and one of them knows nothing of the other two.
    net.run_ms(2_000);
    let leader = net.leader().expect("a leader of three");
    assert!(leader >= 4);
    assert!(settled(&net, 3, &[1, 2, 3, 4, 5], &[]));
}

// openraft#808: a peer that is down and needs a snapshot blocked the change that removes it.
#[test]
fn a_dead_node_can_be_replaced_while_it_needs_a_snapshot() {
    let mut net = Net::growing(4, 3, |config| config.kept_bytes_max(0));
    net.elect(1);
    net.crash(3, 0);
    for _ in 0..20 {
        net.propose(1);
        net.settle();
    }
    net.snapshot(1);
    net.change(1, &[1, 2, 3], &[4]);
    net.run_ms(300);
    assert!(net.node(4).snapshot().is_some(), "the newcomer got it");
    net.change(1, &[1, 2, 4], &[]);
    net.run_ms(300);
    assert!(settled(&net, 4, &[1, 2, 4], &[]));
    net.crash(2, 0);
    let request = net.propose(1);
    net.run_ms(100);
    assert!(matches!(net.ending(request), Some(Ending::Committed(_))));
}

#[test]
fn members_of_a_snapshot_are_those_of_its_position() {
    let mut net = Net::growing(4, 3, |config| config.kept_bytes_max(0));
    net.elect(1);
    net.change(1, &[1, 2, 3], &[4]);
    net.run_ms(100);
    net.snapshot(1);
    net.crash(1, 0);
    net.restart(1);
    assert!(settled(&net, 1, &[1, 2, 3], &[4]));
}

#[test]
fn changes_need_the_configuration_and_sound_members() {
    let mut fixed = Net::new(3);
    fixed.elect(1);
    let change = fixed.change(1, &[1, 2], &[]);
    assert_eq!(fixed.ending(change), refused(Refusal::FixedMembers, 1));
    let mut net = Net::growing(3, 3, |config| config);
    net.elect(1);
    let change = net.change(2, &[1, 2], &[]);
    assert_eq!(net.ending(change), refused(Refusal::NotLeader, 1));
    let learners: Vec<u32> = (100..163).collect();
    let change = net.change(1, &[1], &learners);
    assert_eq!(
        net.ending(change),
        refused(Refusal::BadMembers, 1),
        "66 take part in the first step"
    );
}

// openraft#586, etcd#10563: an operator shuts nodes down as soon as their removal is reported.
#[test]
fn removed_nodes_can_be_switched_off_once_the_change_is_answered() {
    let cases: [(u32, &[u32], &[u32]); 4] = [
        (2, &[1, 2], &[2]),
        (2, &[1, 2], &[1]),
        (5, &[1, 2, 3], &[3, 4, 5]),
        (5, &[1, 2, 3], &[1, 4, 5]),
    ];
    for (n, old, new) in cases {
        let mut net = Net::growing(n, old.len() as u32, |config| config);
        net.elect(1);
        let joining: Vec<u32> = (1..=n).filter(|id| !old.contains(id)).collect();
        net.change(1, old, &joining);
        net.run_ms(200);
        let change = net.change(1, new, &[]);
        while net.ending(change).is_none() {
            if !net.flush_or_deliver() {
                net.tick();
            }
        }
        assert!(matches!(net.ending(change), Some(Ending::Committed(_))));
        for &id in old.iter().filter(|id| !new.contains(id)) {
            net.crash(id, 0);
        }
        net.wire.clear();
        net.run_ms(2_000);
        let leader = net.leader().expect("all members are up");
        assert!(settled(&net, leader, new, &[]), "{old:?} to {new:?}");
    }
}

#[test]
fn a_change_that_is_asked_again_is_answered_again() {
    let mut net = Net::growing(3, 3, |config| config);
    net.elect(1);
    let first = net.change(1, &[1, 2], &[]);
    let joined = net.change(1, &[1, 2], &[]);
    net.settle();
    let again = net.change(1, &[1, 2], &[]);
    net.settle();
    for request in [first, joined, again] {
        assert!(matches!(net.ending(request), Some(Ending::Committed(_))));
    }

    // The leader is lost between the two steps: nobody knows who finishes the change.
    let first = net.change(1, &[2], &[]);
    net.partition(&[1]);
    net.run_ms(1_000);
    assert_eq!(net.ending(first), Some(Ending::Unknown));
    net.heal();
    net.run_ms(1_000);
    let leader = net.leader().unwrap();
    let again = net.change(leader, &[2], &[]);
    net.run_ms(1_000);
    assert!(matches!(net.ending(again), Some(Ending::Committed(_))));
}

// d-engine#431, MicroRaft#43: an operator makes the list of voters longer, and restarts node by
// node.
#[test]
fn a_longer_list_of_voters_elects_no_second_leader() {
    for (is_open, has_snapshot) in [(true, false), (true, true), (false, false), (false, true)] {
        let config = move |id: NodeId, voters: u32| {
            let config = Config::new(id, (1..=voters).map(NodeId)).unwrap().kept_bytes_max(0);
            if is_open { config.members_change() } else { config }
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
        assert!(settled(&net, 3, &[1, 2, 3], &[]), "as its disk says");
        net.partition(&[1, 2]);
        net.run_ms(3_000);
        assert!((3..=5).all(|id| net.role(id) != Role::Leader));
        let request = net.propose(1);
        net.run_ms(100);
        assert!(matches!(net.ending(request), Some(Ending::Committed(_))));
    }
}

#[test]
fn the_next_leader_of_an_old_cluster_names_its_founders() {
    let mut net = Net::with_logs(1, &[&[1, 1], &[1, 1], &[1, 1]]);
    net.elect(2);
    net.heartbeat(2);
    assert_eq!(net.log(3), [1, 1, 2]);
    for id in net.ids() {
        let named = net.events(id).iter().filter_map(|event| match event {
            Event::Members { index, members } => Some((*index, members.ids())),
            _ => None,
        });
        assert!(named.eq([(Index(3), [1, 2, 3].map(NodeId).to_vec())]), "node {id}");
    }
    // The log names them: later leaders do not.
    net.elect(1);
    net.heartbeat(1);
    assert_eq!(net.node(1).members_at(Index(4)), net.node(1).members_at(Index(3)));
    assert!(net.events(1).iter().all(|it| !matches!(it, Event::Members { index: Index(4), .. })));
}

// A follower is never told twice, and an entry that names members is compared like any other.
#[test]
fn members_travel_alone_and_in_order() {
    let mut net = Net::growing(3, 3, |config| config);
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

// etcd#11486, camunda#30290: a quorum is lost for good.
#[test]
fn a_survivor_is_rescued_with_new_members_and_says_what_is_lost() {
    use raft_core::{Rescue, Term};
    let mut net = Net::growing(5, 5, |config| config);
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
    let rescue = Rescue::<u64>::plan(&config, records.clone(), members(&[4, 5], &[])).unwrap();
    let loss = rescue.loss().clone();
    assert_eq!(loss.lost_voters, [1, 2, 3].map(NodeId));
    assert_eq!((loss.last.term, loss.last.index), (Term(1), Index(4)));
    let mut rescued = records;
    rescued.extend(rescue.accept_loss(newest));
    net.replace_disk(4, rescued.into_iter().map(|stored| stored.record).collect());
    net.restart(4);
    net.run_ms(2_000);
    let leader = net.leader().expect("two of two");
    let request = net.propose(leader);
    net.run_ms(100);
    assert!(matches!(net.ending(request), Some(Ending::Committed(_))));
    assert_eq!(net.monitor.states[&NodeId(5)][..3], [1, 2, 3]);
}

#[test]
fn crashed_learner_is_not_promoted() {
    let mut net = Net::growing(2, 1, |config| config);
    net.elect(1);
    net.change(1, &[1], &[2]);
    net.run_ms(100);
    net.crash(2, 0);
    net.run_ms(200);
    let change = net.change(1, &[1, 2], &[]);
    assert_eq!(net.ending(change), refused(Refusal::NotCaughtUp { node: NodeId(2) }, 1));

    net.restart(2);
    net.run_ms(100);
    let change = net.change(1, &[1, 2], &[]);
    net.settle();
    assert!(matches!(net.ending(change), Some(Ending::Committed(_))));
}

#[test]
fn removed_leader_completes_every_proposal() {
    let mut net = Net::with(3, Config::members_change);
    net.elect(1);
    net.change(1, &[2, 3], &[]);

    let mut proposals = Vec::new();
    while net.role(1) == Role::Leader {
        proposals.push(net.propose(1));
        net.flush();
        net.deliver(0);
    }

    for proposal in proposals {
        let ending = net.ending(proposal);
        assert!(matches!(ending, Some(Ending::Committed(_) | Ending::Refused(..))), "{ending:?}");
    }
    net.settle();
    assert!(net.leader().is_some());
    net.check_end();
}
