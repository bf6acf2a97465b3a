//! Membership changes without a joint configuration, and the membership that a log records.

use crate::common::clients::Completion;
use crate::common::messages::vote;
use crate::common::{Net, Raft, at, entry, members, records};
use raft_core::parts::Checkpoint;
use raft_core::{Config, ConfigError, Index, Members, Record, Refusal, Term};
use transport::{NodeId, Recover, Stored, Token};

const VOTERS: &[u32] = &[1, 2, 3];

/// Node 1 leads, and has added node 4 as a learner in entry 2.
fn with_learner() -> Net {
    let mut net =
        Net::with_joiners(5, 3, |config| config.append_entries_max(1).unwrap().kept_bytes_max(0));
    net.elect(1);
    net.change(1, VOTERS, &[4]);
    net.run_ms(100);
    net
}

#[test]
fn uncommitted_change_blocks_next_and_ends_unknown() {
    let mut net = with_learner();
    let first = net.change(1, VOTERS, &[4, 5]);
    net.settle_without(1);

    let second = net.change(1, VOTERS, &[]);
    assert!(matches!(
        net.completion(second),
        Some(Completion::Refused(Refusal::ChangeUnderWay, _))
    ));
    net.inject(1, 2, vote(2, at(0, 0)));
    assert_eq!(net.completion(first), Some(Completion::Unknown));
}

#[test]
fn responsive_but_lagging_learner_is_not_promoted() {
    let mut net = with_learner();
    for _ in 0..3 {
        net.propose(1);
        net.settle_without(4);
    }

    let change = net.change(1, &[1, 2, 3, 4], &[]);
    let refusal = Refusal::NotCaughtUp { node: NodeId(4) };
    assert_eq!(net.completion(change), Some(Completion::Refused(refusal, Some(NodeId(1)))));
}

#[test]
fn compaction_keeps_members_but_not_their_entry() {
    let mut net = with_learner();
    let initial = members(VOTERS, &[]);
    assert_eq!(net.node(2).initial_members(), Some(&initial));
    assert_eq!(net.node(2).members_at(Index(1)), Some(&initial));

    net.snapshot(2);
    let node = net.node(2);
    assert_eq!((node.members(), node.members_since()), (Some(&members(VOTERS, &[4])), Index(0)));
    assert_eq!(node.log().last_index_at_most(Term(1), Index(9)), Index(2));
}

#[test]
fn recovered_truncation_reverts_only_later_changes() {
    let change = |index, learner| Record::Members {
        position: at(1, index),
        members: members(VOTERS, &[learner]).into(),
    };
    let log = [change(1, 4), change(2, 5), change(3, 6), Record::Append(entry(2, 2))];

    let mut net = Net::with_joiners(3, 3, |config| config);
    net.replace_disk(1, [records(2, None, &[]), log.into()].concat());
    net.restart(1);
    assert_eq!(net.node(1).members(), Some(&members(VOTERS, &[4])));
}

/// The checkpoint retains the record of a configuration, but not the entry before it.
#[test]
fn overwritten_change_before_checkpoint_stays_reverted() {
    let checkpoint = Checkpoint {
        position: at(1, 5),
        members: members(VOTERS, &[]),
        commands: Index(0),
        term: Term(2),
        vote: None,
        log_from: Token(1),
    };
    let log = [
        Record::Members { position: at(1, 7), members: members(VOTERS, &[4]).into() },
        Record::Append(entry(2, 6)),
        Record::Checkpoint(checkpoint.into()),
    ];

    let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId)).unwrap().allow_membership_changes();
    let stored =
        log.into_iter().zip(1..).map(|(record, token)| Stored { token: Token(token), record });
    let node = Raft::recover(&config, stored.collect()).unwrap();
    assert_eq!((node.log().last(), node.members()), (at(2, 6), Some(&members(VOTERS, &[]))));
}

#[test]
fn invalid_member_list_is_rejected() {
    let voters = |ids: &[u32]| Members::majority(ids.iter().copied().map(NodeId));
    let id = NodeId(1);
    assert_eq!(voters(&[1, 2, 1]), Err(ConfigError::RepeatedVoter { id }));
    assert!(matches!(voters(&[]), Err(ConfigError::ZeroLimit { .. })));
    assert_eq!(members(VOTERS, &[]).with_learners([id]), Err(ConfigError::RepeatedLearner { id }));
}

/// The leader steps down when the change commits, and delivers its backlog only afterwards.
#[test]
fn removed_leader_reports_commit_of_its_removal() {
    let limits = |config: Config| config.append_entries_max(10_000)?.requests_max(10_000);
    let mut net = Net::with_joiners(3, 3, |config| limits(config).unwrap());
    net.elect(1);
    for _ in 0..5_000 {
        net.propose(1);
    }
    net.time_out(1);

    let change = net.change(1, &[2, 3], &[]);
    net.settle();
    assert!(matches!(net.completion(change), Some(Completion::Committed(_))));
}
