//! Conformance tests for sections 5 and 8 of the Raft paper: "In Search of an Understandable
//! Consensus Algorithm (Extended Version)", Ongaro and Ousterhout, 2014. Each test checks one
//! statement, and the modules follow the sections.

use std::collections::BTreeSet;

use crate::common::clients::Completion;
use crate::common::messages::{append, matched, pre_vote_granted, verdict, vote, vote_reply};
use crate::common::{Net, at, entry, records};
use raft_core::parts::AppendResult;
use raft_core::{Event, Index, Message, Refusal, Role, Term};
use transport::network::Envelope;
use transport::{NodeId, Process};

mod section_5_1_basics {
    use super::*;

    #[test]
    fn server_adopts_higher_term() {
        let mut net = Net::new(3);
        net.inject(1, 2, append(7, at(0, 0), &[], 0));
        assert_eq!((net.term(1), net.role(1)), (7, Role::Follower));
    }

    #[test]
    fn candidate_steps_down_on_higher_term() {
        let mut net = Net::new(3);
        net.time_out(1);
        net.inject(1, 2, pre_vote_granted(1));
        assert_eq!(net.role(1), Role::Candidate);
        net.inject(1, 2, vote_reply(5, false));
        assert_eq!((net.term(1), net.role(1)), (5, Role::Follower));
    }

    #[test]
    fn leader_steps_down_on_higher_term() {
        let mut net = Net::new(3);
        net.elect(1);
        net.inject(1, 2, vote_reply(5, false));
        assert_eq!((net.term(1), net.role(1)), (5, Role::Follower));
    }

    #[test]
    fn stale_request_is_rejected_with_current_term() {
        let mut net = Net::with_logs(4, &[&[1], &[1], &[1]]);
        let responses = net.inject(1, 2, append(3, at(1, 1), &[entry(3, 2)], 1));
        assert!(matches!(
            responses[..],
            [Message::AppendReply { term: Term(4), verdict: AppendResult::Conflict { .. }, .. }]
        ));
        assert_eq!(net.inject(1, 2, vote(3, at(9, 9))), [vote_reply(4, false)]);
        assert_eq!((net.log(1), net.commit(1)), (vec![1], 0));
    }

    #[test]
    fn current_term_survives_crash() {
        let mut net = Net::new(3);
        net.elect(1);
        net.time_out(2);
        net.deliver_all();
        assert_eq!(net.term(2), 2);
        net.crash(2, 0);
        net.restart(2);
        assert_eq!(net.term(2), 2);
    }
}

mod section_5_2_leader_election {
    use super::*;

    #[test]
    fn servers_start_as_followers() {
        let net = Net::new(5);
        assert!(net.ids().all(|id| net.role(id) == Role::Follower));
        assert!(net.ids().all(|id| net.node(id).leader().is_none()));
    }

    #[test]
    fn leader_sends_periodic_heartbeats() {
        let mut net = Net::new(3);
        net.elect(1);
        for _ in 0..10 {
            net.time_out(1);
            for peer in [2, 3] {
                let sent = net.take(1, peer);
                assert!(
                    matches!(&sent[..], [Message::Append { entries, .. }] if entries.is_empty())
                );
            }
            net.wire.clear();
            net.heartbeat(1);
        }
        assert_eq!(net.role(1), Role::Leader);
    }

    #[test]
    fn election_timeout_starts_pre_vote() {
        let mut net = Net::new(3);
        net.time_out(2);
        assert_eq!(net.role(2), Role::PreCandidate);
        assert!(matches!(net.take(2, 1)[..], [Message::PreVote { term: Term(1), .. }]));
    }

    #[test]
    fn only_granted_vote_resets_election_timer() {
        // Figure 2: "without receiving AppendEntries from current leader or granting vote".
        let mut net = Net::with_logs(1, &[&[1], &[], &[1]]);
        let due = net.node(1).deadline().unwrap();
        net.advance_to(due);
        net.inject(1, 2, vote(2, at(0, 0)));
        assert_eq!(net.node(1).deadline(), Some(due));
        net.inject(1, 3, vote(3, at(1, 1)));
        assert!(net.node(1).deadline() > Some(due));
    }

    #[test]
    fn heartbeats_prevent_elections() {
        let mut net = Net::new(3);
        net.elect(1);
        net.run_ms(5_000);
        assert_eq!((net.leader(), net.term(1)), (Some(1), 1));
    }

    #[test]
    fn candidate_increments_term_and_requests_votes() {
        let mut net = Net::with_logs(3, &[&[1, 3], &[1], &[1]]);
        net.time_out(1);
        net.wire.clear();
        net.inject(1, 2, pre_vote_granted(4));
        assert_eq!((net.role(1), net.term(1)), (Role::Candidate, 4));
        assert_eq!(net.node(1).vote(), Some(NodeId(1)));
        assert_eq!(net.durable(1).vote, Some(NodeId(1)));
        assert_eq!(net.take(1, 3), [vote(4, at(3, 2))]);
    }

    #[test]
    fn candidate_wins_with_majority() {
        // Votes from peers, cluster size, and whether the candidate wins.
        for (votes, n, wins) in
            [(0, 1, true), (0, 2, false), (1, 2, true), (0, 3, false), (1, 3, true)]
                .into_iter()
                .chain([
                    (1, 4, false),
                    (2, 4, true),
                    (1, 5, false),
                    (2, 5, true),
                    (3, 7, true),
                    (2, 7, false),
                ])
        {
            let mut net = Net::new(n);
            net.time_out(1);
            for peer in 2..=n {
                net.inject(1, peer, pre_vote_granted(1));
            }
            for voter in 2..=votes + 1 {
                net.inject(1, voter, vote_reply(1, true));
            }
            let expected = if wins { Role::Leader } else { Role::Candidate };
            assert_eq!(net.role(1), expected, "{votes} peer votes in a cluster of {n}");
        }
    }

    #[test]
    fn duplicate_vote_counts_once() {
        let mut net = Net::new(5);
        net.time_out(1);
        for peer in 2..=5 {
            net.inject(1, peer, pre_vote_granted(1));
        }
        for _ in 0..4 {
            net.inject(1, 2, vote_reply(1, true));
        }
        assert_eq!(net.role(1), Role::Candidate);
    }

    #[test]
    fn server_votes_once_per_term() {
        let mut net = Net::new(3);
        assert_eq!(net.inject(1, 2, vote(1, at(0, 0))), [vote_reply(1, true)]);
        assert_eq!(net.inject(1, 3, vote(1, at(0, 0))), [vote_reply(1, false)]);
        // The same candidate may retry, because the response may have been lost.
        assert_eq!(net.inject(1, 2, vote(1, at(0, 0))), [vote_reply(1, true)]);
        assert_eq!(net.inject(1, 3, vote(2, at(0, 0))), [vote_reply(2, true)]);
    }

    #[test]
    fn new_leader_announces_itself_immediately() {
        let mut net = Net::new(3);
        net.elect(3);
        assert!(net.ids().all(|id| net.node(id).leader() == Some(NodeId(3))));
    }

    #[test]
    fn candidate_follows_leader_of_same_term() {
        let mut net = Net::new(3);
        net.time_out(1);
        net.inject(1, 2, pre_vote_granted(1));
        net.inject(1, 3, append(1, at(0, 0), &[], 0));
        assert_eq!((net.role(1), net.node(1).leader()), (Role::Follower, Some(NodeId(3))));
    }

    #[test]
    fn candidate_ignores_stale_leader() {
        let mut net = Net::with_logs(4, &[&[], &[], &[]]);
        net.time_out(1);
        net.inject(1, 2, pre_vote_granted(5));
        net.inject(1, 3, append(4, at(0, 0), &[], 0));
        assert_eq!((net.role(1), net.term(1)), (Role::Candidate, 5));
    }

    #[test]
    fn split_vote_causes_new_election() {
        let mut net = Net::new(4);
        for id in [1, 2] {
            net.time_out(id);
        }
        // Each candidate gets one further voter.
        net.cut(1, 4);
        net.cut(2, 3);
        net.deliver_all();
        assert_eq!([net.role(1), net.role(2)], [Role::Candidate; 2]);

        net.heal();
        net.run_ms(2_000);
        let leader = net.leader().expect("a leader after the split");
        assert!(net.term(leader) >= 2);
    }

    #[test]
    fn election_timeouts_are_randomized() {
        let mut net = Net::new(3);
        let mut seen = BTreeSet::new();
        for _ in 0..500 {
            let start = net.now();
            let due = net.node(1).deadline().unwrap();
            let wait = due.since(start).as_millis();
            assert!((150..300).contains(&wait), "{wait} ms");
            seen.insert(wait);
            net.time_out(1);
        }
        assert!(seen.len() > 100, "{} distinct timeouts", seen.len());
    }
}

mod section_5_3_log_replication {
    use super::*;

    #[test]
    fn leader_appends_and_broadcasts_command() {
        let mut net = Net::new(3);
        net.elect(1);
        net.propose(1);
        net.flush();
        assert_eq!(net.log(1), [1, 1]);
        for peer in [2, 3] {
            let sent = net.take(1, peer);
            assert!(matches!(&sent[..],
                [Message::Append { entries, previous, .. }]
                if entries.len() == 1 && *previous == at(1, 1)));
        }
    }

    #[test]
    fn entry_commits_on_majority() {
        let mut net = Net::new(5);
        net.elect(1);
        net.partition(&[1, 2]);
        let request = net.propose(1);
        net.settle();
        assert_eq!(net.completion(request), None, "two of five");

        net.heal();
        net.partition(&[4, 5]);
        net.heartbeat(1);
        assert_eq!(net.completion(request), Some(Completion::Committed(Index(2))), "three of five");
    }

    #[test]
    fn leader_retries_until_follower_catches_up() {
        let mut net = Net::new(3);
        net.elect(1);
        net.partition(&[3]);
        for _ in 0..5 {
            net.propose(1);
            net.settle();
        }
        assert_eq!(net.log(3).len(), 1);

        net.heal();
        net.heartbeat(1);
        net.heartbeat(1);
        assert_eq!(net.log(3).len(), 6);
        assert_eq!(net.commit(3), 6);
    }

    #[test]
    fn heartbeat_propagates_commit_index() {
        let mut net = Net::new(3);
        net.elect(1);
        net.propose(1);
        net.settle();
        assert_eq!((net.commit(1), net.commit(2)), (2, 1));
        net.heartbeat(1);
        assert_eq!((net.commit(2), net.commit(3)), (2, 2));
    }

    #[test]
    fn follower_applies_in_log_order() {
        let mut net = Net::with_logs(2, &[&[], &[1, 1, 2], &[1, 1, 2]]);
        net.inject(1, 2, append(2, at(0, 0), &[entry(1, 1), entry(1, 2), entry(2, 3)], 2));
        net.inject(1, 2, append(2, at(2, 3), &[], 3));
        let indexes: Vec<u64> = net
            .events(1)
            .iter()
            .filter_map(|event| match event {
                Event::Committed(batch) => Some(batch.first().0),
                _ => None,
            })
            .collect();
        assert_eq!(indexes, [1, 2, 3]);
    }

    #[test]
    fn follower_commits_only_matched_entries() {
        // Figure 2: "min(leaderCommit, index of last new entry)".
        let mut net = Net::with_logs(2, &[&[1, 1, 1], &[1, 1, 2], &[1, 1, 2]]);
        net.inject(1, 2, append(2, at(1, 1), &[entry(1, 2)], 9));
        assert_eq!(net.commit(1), 2, "entry 3 may differ from the leader's");
        net.inject(1, 2, append(2, at(1, 2), &[entry(2, 3)], 9));
        assert_eq!(net.commit(1), 3);
    }

    #[test]
    fn follower_rejects_missing_previous_entry() {
        let mut net = Net::with_logs(2, &[&[1, 1], &[1], &[1]]);
        for previous in [at(1, 3), at(2, 2)] {
            let next = entry(2, previous.index.0 + 1);
            let response = net.inject(1, 2, append(2, previous, &[next], 0));
            let hint = at(1, 2);
            let previous = previous.index;
            assert_eq!(verdict(&response), AppendResult::Conflict { previous, hint });
        }
        assert_eq!(net.log(1), [1, 1]);
    }

    #[test]
    fn follower_truncates_at_conflict() {
        let mut net = Net::with_logs(3, &[&[1, 1, 2, 2], &[1], &[1]]);
        let response = net.inject(1, 2, append(3, at(1, 2), &[entry(3, 3)], 0));
        assert_eq!(verdict(&response), matched(3));
        assert_eq!(net.log(1), [1, 1, 3]);
        assert_eq!(net.durable(1).log.len(), 3);
    }

    #[test]
    fn duplicate_append_does_not_truncate() {
        // Section 5.3 and figure 2: only a conflict truncates the log, not a delayed, shorter
        // append.
        let mut net = Net::with_logs(2, &[&[1, 1, 2, 2], &[1], &[1]]);
        for (previous, entries) in [
            (at(0, 0), vec![entry(1, 1)]),
            (at(1, 1), vec![entry(1, 2), entry(2, 3)]),
            (at(1, 2), vec![]),
        ] {
            let last = previous.index.0 + entries.len() as u64;
            let response = net.inject(1, 2, append(2, previous, &entries, 0));
            assert_eq!(verdict(&response), matched(last));
            assert_eq!(net.log(1), [1, 1, 2, 2]);
        }
    }

    #[test]
    fn figure_7_follower_logs_converge() {
        let leader: &[u64] = &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
        let followers: [&[u64]; 6] = [
            &[1, 1, 1, 4, 4, 5, 5, 6, 6],
            &[1, 1, 1, 4],
            &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
            &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
            &[1, 1, 1, 4, 4, 4, 4],
            &[1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
        ];
        let logs: Vec<&[u64]> = std::iter::once(leader).chain(followers).collect();
        let mut net = Net::with_logs(7, &logs);

        net.elect(1);
        net.heartbeat(1);
        let agreed = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 8];
        for id in net.ids() {
            assert_eq!(net.log(id), agreed, "node {id}");
            assert_eq!(net.commit(id), 11);
        }
        net.check_end();
    }

    /// The number of appends that a leader of term 4 needs to repair the log of node 2.
    fn appends_until_agreement(leader: &[u64], follower: &[u64]) -> usize {
        let mut net = Net::with_logs(3, &[leader, follower, &[1]]);
        net.partition(&[2]);
        net.time_out(1);
        net.deliver_all();
        net.heal();
        net.time_out(1);

        let mut appends = 0;
        while !net.wire.is_empty() {
            appends += usize::from((net.wire[0].source.0, net.wire[0].target.0) == (1, 2));
            net.deliver(0);
        }
        assert_eq!(net.log(2), net.log(1));
        appends
    }

    #[test]
    fn backtracking_skips_whole_terms() {
        // End of section 5.3. Each side skips its entries whose term is higher than the one that
        // the other side reported.
        let run = |term| std::iter::once(1).chain([term; 500]).collect::<Vec<u64>>();
        for (leader, follower) in
            [(vec![1, 3], run(2)), (run(3), vec![1, 2]), (run(3), run(2)), (run(2), run(3))]
        {
            let appends = appends_until_agreement(&leader, &follower);
            assert!(appends <= 3, "{appends} appends");
        }
    }

    #[test]
    fn leader_log_is_append_only() {
        let mut net = Net::with_logs(1, &[&[1, 1], &[1], &[1]]);
        net.elect(1);
        let log = net.log(1);
        for term in 0..=net.term(1) {
            net.inject(1, 2, append(term, at(0, 0), &[entry(term, 1)], 3));
            assert_eq!(net.log(1), log);
        }
        assert_eq!(net.role(1), Role::Leader);
    }
}

mod section_5_4_safety {
    use super::*;

    #[test]
    fn voter_rejects_outdated_log() {
        // Its log ends at term 2, index 3. The later term wins; with equal terms, the longer log.
        for (last, granted) in [
            (at(1, 9), false),
            (at(2, 2), false),
            (at(2, 3), true),
            (at(2, 4), true),
            (at(3, 1), true),
        ] {
            let mut net = Net::with_logs(3, &[&[1, 1, 2], &[], &[]]);
            assert_eq!(net.inject(1, 2, vote(4, last)), [vote_reply(4, granted)], "{last}");
        }
    }

    #[test]
    fn candidate_needs_all_committed_entries() {
        let mut net = Net::new(3);
        net.elect(1);
        net.partition(&[3]);
        let request = net.propose(1);
        net.settle();
        assert!(matches!(net.completion(request), Some(Completion::Committed(_))));

        net.crash(1, 0);
        net.heal();
        net.time_out(3);
        net.deliver_all();
        assert_eq!((net.role(3), net.log(3)), (Role::PreCandidate, vec![1]));

        // With no other leader, node 3 fetches the entry by log catch-up before it wins.
        net.elect(3);
        assert_eq!(net.log(3), [1, 1, 2]);
    }

    /// Figure 8 from (c) on: server 1 leads term 4, and entry 2 of term 2 reaches a majority while
    /// no entry of term 4 does.
    fn figure_8_c() -> Net {
        let logs: [&[u64]; 5] = [&[1, 2], &[1, 2], &[1], &[1], &[1, 3]];
        let mut net = Net::seeded(
            5,
            1,
            |config| config.append_entries_max(1).unwrap(),
            |id| records(3, None, logs[id as usize - 1]),
        );

        net.cut(1, 5);
        net.time_out(1);
        while !net.wire.is_empty() {
            let Envelope { target, message, .. } = &net.wire[0];
            let carries_term_4 = matches!(message, Message::AppendMembers { entry: Term(4), .. });
            if carries_term_4 && net.log(target.0).len() == 2 {
                net.wire.remove(0);
            } else {
                net.deliver(0);
            }
        }

        assert_eq!((net.role(1), net.term(1)), (Role::Leader, 4));
        assert_eq!(net.log(1), [1, 2, 4]);
        net
    }

    #[test]
    fn figure_8_older_term_does_not_commit() {
        let mut net = figure_8_c();
        let holders = net.ids().filter(|&id| net.log(id).get(1) == Some(&2));
        assert!(holders.count() >= 3, "entry 2 is on a majority");
        assert_eq!(net.commit(1), 0, "entry 2 must not be committed");

        // (d): server 5 may still overwrite it everywhere.
        net.crash(1, 0);
        net.heal();
        net.time_out(5);
        net.deliver_all();
        net.elect(5);
        for id in 2..=5 {
            assert_eq!(net.log(id), [1, 3, 5]);
        }
        net.check_end();
    }

    #[test]
    fn figure_8_current_term_commits_older_entries() {
        let mut net = figure_8_c();
        // (e): an entry of term 4 reaches a majority too.
        net.heartbeat(1);
        net.heartbeat(1);
        assert_eq!(net.commit(1), 3);

        net.crash(1, 0);
        net.heal();
        for _ in 0..20 {
            net.time_out(5);
            net.deliver_all();
            assert!(net.role(5) != Role::Leader || net.log(5).starts_with(&[1, 2, 4]));
        }
        net.check_end();
    }
}

mod section_5_5_crashes {
    use super::*;

    #[test]
    fn restarted_follower_catches_up() {
        let mut net = Net::new(3);
        net.elect(1);
        net.crash(2, 0);
        net.propose(1);
        net.settle();
        net.restart(2);
        net.heartbeat(1);
        net.heartbeat(1);
        assert_eq!((net.log(2), net.commit(2)), (vec![1, 1], 2));
    }

    #[test]
    fn append_is_idempotent() {
        let mut net = Net::with_logs(2, &[&[], &[1, 2], &[1, 2]]);
        let message = append(2, at(0, 0), &[entry(1, 1), entry(2, 2)], 1);
        let first = net.inject(1, 2, message.clone());
        let disk = net.disk(1).durable().len();
        for _ in 0..3 {
            assert_eq!(net.inject(1, 2, message.clone()), first);
        }
        assert_eq!((net.log(1), net.disk(1).durable().len()), (vec![1, 2], disk));
    }
}

mod section_8_clients {
    use super::*;

    #[test]
    fn follower_rejects_with_leader_hint() {
        let mut net = Net::new(3);
        let early = net.propose(2);
        assert_eq!(net.completion(early), Some(Completion::Refused(Refusal::NotLeader, None)));
        net.elect(3);
        let late = net.propose(2);
        let hint = Some(NodeId(3));
        assert_eq!(net.completion(late), Some(Completion::Refused(Refusal::NotLeader, hint)));
    }

    #[test]
    fn new_leader_commits_no_op() {
        let mut net = Net::with_logs(1, &[&[1], &[1], &[1]]);
        net.elect(1);
        assert_eq!((net.log(1), net.commit(1)), (vec![1, 2], 2));
        assert_eq!(net.node(1).log().command(Index(2)), Some(None), "entry 2 has no command");
    }

    #[test]
    fn read_waits_for_majority() {
        let mut net = Net::new(3);
        net.elect(1);
        let read = net.read(1);
        net.flush();
        assert_eq!(net.completion(read), None);
        net.deliver_all();
        assert_eq!(net.completion(read), Some(Completion::Readable(Index(1))));
    }
}
