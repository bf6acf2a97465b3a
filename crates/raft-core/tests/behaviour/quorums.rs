//! Weighted and flexible quorums: elections, commits and invalid systems.
//!
//! Flexible pairs: Howard, Malkhi and Spiegelman, *Flexible Paxos*, 2016. Weights: Gifford 1979.

use std::time::Duration;

use crate::common::clients::Completion;
use crate::common::messages::{granted, pre_vote_granted, vote, vote_reply};
use crate::common::{Net, at};
use quorum::QuorumSystem;
use raft_core::invariants::{InvariantChecker, InvariantViolation};
use raft_core::{Config, ConfigError, Index, Raft, Role};
use transport::{NodeId, Recover};

/// Five nodes with the given election and commit quorum sizes.
fn flexible(election_size: usize, commit_size: usize) -> Net {
    let system = QuorumSystem::flexible((1..=5).map(NodeId), election_size, commit_size).unwrap();
    Net::with(5, |config| config.quorums(system.clone()).unwrap())
}

/// Nodes with these weights. A quorum is more than half of the total weight.
fn weighted(weights: &[u64]) -> Net {
    let voters = (1..).map(NodeId).zip(weights.iter().copied());
    let system = QuorumSystem::weighted(voters).unwrap();
    Net::with(weights.len() as u32, |config| config.quorums(system.clone()).unwrap())
}

/// The role of node 1 after these peers grant their pre-votes, and after they grant their votes.
fn candidacy(net: &mut Net, peers: &[u32]) -> (Role, Role) {
    net.time_out(1);
    for &peer in peers {
        net.inject(1, peer, pre_vote_granted(1));
    }
    let after_pre_votes = net.role(1);
    if after_pre_votes == Role::Candidate {
        for &peer in peers {
            net.inject(1, peer, vote_reply(1, true));
        }
    }
    (after_pre_votes, net.role(1))
}

/// Delivers only the first message from node 1 to `peer`, and its response.
fn exchange(net: &mut Net, peer: u32) {
    for link in [(1, peer), (peer, 1)] {
        let find = |net: &Net| {
            let mut wire = net.wire.iter();
            wire.position(|packet| (packet.source.0, packet.target.0) == link)
        };
        let index = find(net).expect("a message is in flight");
        net.deliver(index);
    }
}

mod flexible_pair {
    use super::*;

    #[test]
    fn election_requires_read_quorum() {
        for (election_size, commit_size, peers, wins) in [
            (4, 2, &[2, 3][..], false),
            (4, 2, &[2, 3, 4], true),
            (5, 1, &[2, 3, 4], false),
            (5, 1, &[2, 3, 4, 5], true),
            // Two pre-votes complete a read quorum, but the leader would lack a write quorum.
            (3, 4, &[2, 3], false),
            (3, 4, &[2, 3, 4], true),
        ] {
            let mut net = flexible(election_size, commit_size);
            let expected = if wins {
                (Role::Candidate, Role::Leader)
            } else {
                (Role::PreCandidate, Role::PreCandidate)
            };
            assert_eq!(candidacy(&mut net, peers), expected, "{peers:?}");
        }

        // All pre-votes are granted, but too few votes.
        let mut net = flexible(4, 2);
        net.time_out(1);
        for peer in 2..=5 {
            net.inject(1, peer, pre_vote_granted(1));
        }
        net.inject(1, 2, vote_reply(1, true));
        net.inject(1, 3, vote_reply(1, true));
        assert_eq!(net.role(1), Role::Candidate);
        net.inject(1, 4, vote_reply(1, true));
        assert_eq!(net.role(1), Role::Leader);
    }

    #[test]
    fn commit_requires_write_quorum() {
        for (election_size, commit_size) in [(5, 1), (4, 2), (3, 3), (3, 4), (4, 5)] {
            let mut net = flexible(election_size, commit_size);
            net.elect(1);
            let request = net.propose(1);
            net.flush();
            for peer in 2..=commit_size as u32 {
                assert_eq!(net.completion(request), None, "{} copies", peer - 1);
                exchange(&mut net, peer);
            }
            assert_eq!(net.commit(1), 2, "{commit_size} copies");
        }
    }

    #[test]
    fn minority_write_quorum_stays_available() {
        let mut net = flexible(4, 2);
        net.elect(1);
        net.partition(&[1, 2]);
        net.run_ms(2_000);
        assert_eq!((net.role(1), net.term(1)), (Role::Leader, 1));

        let (write, read) = (net.propose(1), net.read(1));
        net.run_ms(100);
        assert_eq!(net.completion(write), Some(Completion::Committed(Index(2))));
        assert!(matches!(net.completion(read), Some(Completion::Readable(_))));
        // The other three cannot elect a leader.
        assert!((3..=5).all(|id| net.role(id) != Role::Leader && net.term(id) == 1));

        net.heal();
        net.run_ms(500);
        assert!(net.ids().all(|id| net.commit(id) == 2));
        net.check_end();
    }

    #[test]
    fn read_requires_only_write_quorum() {
        for (election_size, commit_size) in [(4, 2), (3, 4)] {
            let mut net = flexible(election_size, commit_size);
            net.elect(1);
            let read = net.read(1);
            net.flush();
            for peer in 2..=commit_size as u32 {
                assert_eq!(net.completion(read), None, "{peer} has not responded");
                exchange(&mut net, peer);
            }
            assert_eq!(net.completion(read), Some(Completion::Readable(Index(1))));
        }
    }

    #[test]
    fn leader_steps_down_without_write_quorum() {
        // A read quorum of three still responds, but cannot commit.
        let mut net = flexible(3, 4);
        net.elect(1);
        net.partition(&[1, 2, 3]);
        let deposed_by = net.now() + Duration::from_millis(400);
        while net.role(1) == Role::Leader && net.now() < deposed_by {
            net.tick();
            net.deliver_all();
        }
        assert_eq!(net.role(1), Role::Follower);
        assert_eq!(net.term(1), 1, "the term must not change");
    }

    #[test]
    fn minority_commit_survives_election() {
        let mut net = flexible(4, 2);
        net.elect(1);
        net.partition(&[1, 2]);
        let write = net.propose(1);
        net.run_ms(50);
        assert_eq!(net.completion(write), Some(Completion::Committed(Index(2))));

        net.crash(1, 0);
        net.heal();
        // The three nodes without the entry are a majority, but not a read quorum. Node 2 denies
        // its vote.
        let responses = net.inject(2, 3, vote(2, at(1, 1)));
        assert!(!granted(&responses));
        net.run_ms(2_000);
        assert_eq!(net.leader(), Some(2));
        assert_eq!(net.log(2)[..2], [1, 1]);
    }

    #[test]
    fn no_leader_without_read_quorum() {
        let mut net = flexible(4, 2);
        net.elect(1);
        net.crash(1, 0);
        net.crash(2, 0);
        net.run_ms(2_000);
        assert_eq!(net.leader(), None);
        assert!((3..=5).all(|id| net.role(id) == Role::PreCandidate && net.term(id) == 1));
        net.restart(2);
        net.run_ms(2_000);
        assert!(net.leader().is_some());
    }
}

mod weighted_voters {
    use super::*;

    #[test]
    fn election_requires_weighted_majority() {
        let won = |weights, peers: &[u32]| candidacy(&mut weighted(weights), peers).1;
        assert_eq!(won(&[3, 1, 1, 1, 1], &[2]), Role::Leader);
        assert_eq!(won(&[1, 3, 1, 1, 1], &[2]), Role::Leader);
        assert_eq!(won(&[1, 3, 1, 1, 1], &[3, 4]), Role::PreCandidate);
        assert_eq!(won(&[1, 3, 1, 1, 1], &[3, 4, 5]), Role::Leader);
        assert_eq!(won(&[1, 1, 2], &[2]), Role::PreCandidate);
        assert_eq!(won(&[1, 1, 2], &[3]), Role::Leader);
    }

    #[test]
    fn commit_requires_weighted_majority() {
        let mut net = weighted(&[1, 3, 1, 1, 1]);
        net.elect(1);
        net.propose(1);
        net.flush();
        exchange(&mut net, 3);
        exchange(&mut net, 4);
        assert_eq!(net.commit(1), 1, "a majority of the nodes, but not of the weight");
        exchange(&mut net, 2);
        assert_eq!(net.commit(1), 2);
    }

    #[test]
    fn dominant_voter_is_quorum_alone() {
        let mut net = weighted(&[3, 1, 1]);
        net.partition(&[1]);
        net.run_ms(1_000);
        assert_eq!(net.leader(), Some(1));

        let (write, read) = (net.propose(1), net.read(1));
        net.run_ms(50);
        assert!(matches!(net.completion(write), Some(Completion::Committed(_))));
        assert!(matches!(net.completion(read), Some(Completion::Readable(_))));
        net.run_ms(2_000);
        assert_eq!((net.role(1), net.term(1)), (Role::Leader, 1));
        // The other two are a majority of the nodes, but not of the weight.
        assert!([2, 3].iter().all(|&id| net.role(id) == Role::PreCandidate));

        net.heal();
        net.run_ms(500);
        assert!(net.ids().all(|id| net.commit(id) == 2));
    }

    #[test]
    fn dominant_voter_commits_after_fsync() {
        let mut net = weighted(&[3, 1, 1]);
        net.elect(1);
        net.sync_at_once(false);
        let write = net.propose(1);
        net.flush();
        assert_eq!(net.completion(write), None);
        net.sync(1);
        assert_eq!(net.completion(write), Some(Completion::Committed(Index(2))));
    }
}

mod validation {
    use super::*;

    fn config() -> Config {
        Config::new(NodeId(1), [1, 2, 3, 4].map(NodeId)).unwrap()
    }

    fn nodes<const COUNT: usize>(ids: [u32; COUNT]) -> Vec<NodeId> {
        ids.map(NodeId).into()
    }

    #[test]
    fn disjoint_read_quorums_are_rejected() {
        // Every read quorum intersects every write quorum, which is enough for Paxos.
        let system = QuorumSystem::flexible(nodes([1, 2, 3, 4]), 2, 3).unwrap();
        let error = config().quorums(system).unwrap_err();
        let (first, second) = (nodes([1, 2]), nodes([3, 4]));
        assert_eq!(error, ConfigError::TwoLeaders { first, second });
        assert_eq!(
            error.to_string(),
            "the read quorums {n1, n2} and {n3, n4} have no voter in common: \
             each could elect a leader in the same term"
        );
    }

    #[test]
    fn members_must_equal_voters() {
        let system = QuorumSystem::majority(nodes([1, 2, 3, 4, 5])).unwrap();
        let error = config().quorums(system).unwrap_err();
        assert_eq!(error, ConfigError::MemberWithoutVote { id: NodeId(5) });
        assert!(error.to_string().contains("n5"));

        let system = QuorumSystem::majority(nodes([1, 2, 4])).unwrap();
        let error = config().quorums(system).unwrap_err();
        assert_eq!(error, ConfigError::VoterWithoutWeight { id: NodeId(3) });
        assert!(error.to_string().contains("n3"));
    }

    #[test]
    fn valid_systems_are_accepted() {
        for (read_size, write_size) in [(3, 2), (3, 3), (4, 1), (3, 4)] {
            let system =
                QuorumSystem::flexible(nodes([4, 3, 2, 1]), read_size, write_size).unwrap();
            let config = config().quorums(system.clone()).unwrap();
            assert_eq!(config.quorum_system(), &system);
        }
        assert_eq!(config().quorum_system(), &QuorumSystem::majority(nodes([1, 2, 3, 4])).unwrap());
    }
}

#[test]
fn durability_check_uses_write_quorum() {
    let mut net = flexible(4, 2);
    net.elect(1);
    let mut checker: InvariantChecker<u64> = InvariantChecker::new();
    checker.observe(net.node(1)).unwrap();
    let empty = |id| -> Raft<u64> { Raft::recover(net.node(id).config(), vec![]).unwrap() };
    let (second, third) = (empty(2), empty(3));
    let check = |nodes: &[&Raft<u64>]| checker.committed_is_durable(nodes.iter().copied());

    assert_eq!(check(&[net.node(1), net.node(2), &third]), Ok(()));
    let error = check(&[net.node(1), &second, &third]).unwrap_err();
    let (index, holders) = (Index(1), vec![NodeId(1)]);
    assert_eq!(error, InvariantViolation::CommittedIsDurable { index, holders });
    assert_eq!(
        error.to_string(),
        "committed entry 1 is durable on {n1}, which is not a write quorum"
    );
}
