//! Equivalence classes of link states, checked against known counts and brute force.

use std::collections::BTreeMap;

use cap_model::partition::{
    AvailabilityLevel, Election, PartitionError, Protocol, link_state_counts, rows,
};
use cap_model::{CapError, Operation, link_states};
use transport::NodeId;

use super::{local, majority, raft, sample_protocols};

#[test]
fn class_counts_match_oeis_a000273() {
    let classes = |nodes| link_state_counts(&local(nodes)).unwrap().classes;
    assert_eq!([1, 2, 3, 4].map(classes), [1, 3, 16, 218]);
    let five = link_state_counts(&local(5)).unwrap();
    assert_eq!((five.states, five.classes, five.renamings), (1 << 20, 9_608, 120));
}

#[test]
fn node_roles_reduce_symmetry() {
    let counts = link_state_counts(&raft(3, 1, Election::CheckQuorum)).unwrap();
    // Only the two followers are interchangeable: (64 + 8) / 2 classes.
    assert_eq!((counts.renamings, counts.classes), (2, 36));
    let counts = link_state_counts(&super::chain(3)).unwrap();
    assert_eq!((counts.renamings, counts.classes), (1, 64));
}

#[test]
fn tallies_match_brute_force() {
    for nodes in 1..=3 {
        for protocol in sample_protocols(nodes) {
            let counts = link_state_counts(&protocol).unwrap();
            let mut expected: BTreeMap<(Operation, AvailabilityLevel), u64> = BTreeMap::new();
            for shape in link_states(nodes).unwrap() {
                let rows = rows(&protocol, &shape).unwrap();
                for operation in Operation::BOTH {
                    let matching = rows.iter().filter(|row| row.operation == operation);
                    let level = matching
                        .map(|row| AvailabilityLevel::from(row.availability))
                        .max()
                        .unwrap();
                    *expected.entry((operation, level)).or_default() += 1;
                }
            }

            let counted = counts.tallies.iter();
            let counted: BTreeMap<(Operation, AvailabilityLevel), u64> =
                counted.map(|tally| ((tally.operation, tally.level), tally.states)).collect();
            assert_eq!(counted, expected, "{nodes} nodes, {protocol:?}");
        }
    }
}

#[test]
fn tallies_sum_to_totals() {
    for protocol in sample_protocols(4) {
        let counts = link_state_counts(&protocol).unwrap();
        for operation in Operation::BOTH {
            let matching = || counts.tallies.iter().filter(|tally| tally.operation == operation);
            assert_eq!(matching().map(|tally| tally.states).sum::<u64>(), 4_096, "{protocol:?}");
            assert_eq!(matching().map(|tally| tally.classes).sum::<u64>(), counts.classes);
        }
    }
}

#[test]
fn unavailable_states_of_five_nodes_match_formula() {
    let quorums = link_state_counts(&Protocol::Register(majority(5))).unwrap();
    let with_leader = link_state_counts(&raft(5, 0, Election::CheckQuorum)).unwrap();

    // Both protocols serve some client in the same link states, because a node with two-way links
    // to a quorum can be elected. Only the number of served clients differs.
    let unavailable = |counts: &cap_model::partition::LinkStateCounts| {
        counts.tally(Operation::Update, AvailabilityLevel::None).map(|tally| tally.states)
    };
    assert_eq!(unavailable(&quorums), unavailable(&with_leader));

    // No node reaches a majority if none has two two-way links, that is, if the two-way links form
    // a matching. Five nodes have 1 matching with no edge, 10 with one and 15 with two. Each of the
    // other node pairs, out of ten, is in one of three states that are not two-way.
    let pairs = |edges: u32| 3_u64.pow(10 - edges);
    assert_eq!(unavailable(&quorums), Some(pairs(0) + 10 * pairs(1) + 15 * pairs(2)));

    // Without check-quorum fewer states have a leader.
    let pre_vote_only = link_state_counts(&raft(5, 0, Election::PreVote)).unwrap();
    assert!(unavailable(&pre_vote_only) > unavailable(&with_leader));
}

#[test]
fn more_than_five_nodes_are_rejected() {
    let error = link_state_counts(&local(6)).unwrap_err();
    assert_eq!(error, PartitionError::Shape(CapError::TooManyLinks { nodes: 6 }));
    // The highest replica ID determines the number of nodes.
    let sparse = Protocol::Chain(vec![NodeId(u32::MAX)]);
    assert!(link_state_counts(&sparse).is_err());
}
