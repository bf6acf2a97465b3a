//! Rows of the partition matrix: definitions, properties and invalid inputs.

use cap_model::measure::Availability;
use cap_model::partition::{
    AvailabilityLevel, Election, PartitionError, Protocol, Reason, Row, named_shapes, rows,
};
use cap_model::{CapError, Operation, Shape, Side, link_states};
use consistency_linearizable::Consistency;
use quorum::QuorumSystem;
use transport::NodeId;

use super::{chain, local, mutual, raft, sample_protocols, side, write_all};

/// The available nodes on the row's side.
pub(super) fn available(row: &Row) -> Side {
    match row.availability {
        Availability::None => Side::EMPTY,
        Availability::LeaderBound(node) => Side::of([node]).unwrap(),
        Availability::Partly(nodes) => nodes,
        Availability::Side(_) | Availability::Sticky | Availability::Total => row.side,
    }
}

/// The available nodes on all sides.
fn all_available(protocol: &Protocol, shape: &Shape, operation: Operation) -> Side {
    let rows = rows(protocol, shape).unwrap();
    let matching = rows.iter().filter(|row| row.operation == operation);
    matching.fold(Side::EMPTY, |all, row| all.union(available(row)))
}

#[test]
fn availability_matches_naive_definitions() {
    let nodes = 4;
    let flexible =
        |read, write| QuorumSystem::flexible((0..nodes).map(NodeId), read, write).unwrap();
    let all = Side::all(nodes).unwrap();
    let order: Vec<NodeId> = all.nodes().collect();

    for shape in link_states(nodes).unwrap().step_by(3) {
        let nodes_where = |test: &dyn Fn(NodeId) -> bool| {
            Side::of(all.nodes().filter(|&node| test(node))).unwrap()
        };
        let reaching = |count: u32| nodes_where(&|node| mutual(&shape, node).len() >= count);
        let is_connected = order.windows(2).all(|pair| shape.works(pair[0], pair[1]));
        let cases = [
            (Protocol::partial(nodes, 1, 3).unwrap(), reaching(3), reaching(1)),
            (Protocol::Quorum(flexible(2, 3)), reaching(3), reaching(2)),
            (Protocol::Register(flexible(2, 3)), reaching(3), reaching(3)),
            (write_all(nodes), reaching(4), all),
            (local(nodes), all, all),
            (
                chain(nodes),
                nodes_where(&|node| {
                    is_connected && shape.works(node, order[0]) && shape.works(order[3], node)
                }),
                nodes_where(&|node| shape.works_both_ways(node, order[3])),
            ),
        ];

        for (protocol, writes, reads) in cases {
            let found = |operation| all_available(&protocol, &shape, operation);
            assert_eq!(found(Operation::Update), writes, "{shape} {protocol:?}");
            assert_eq!(found(Operation::Observe), reads, "{shape} {protocol:?}");
        }
    }
}

#[test]
fn cutting_link_never_increases_availability() {
    for nodes in [3, 4] {
        for protocol in sample_protocols(nodes) {
            let has_leader = protocol.leadership().is_some();
            for shape in link_states(nodes).unwrap().step_by(if nodes == 3 { 1 } else { 41 }) {
                for operation in Operation::BOTH {
                    let before = all_available(&protocol, &shape, operation);
                    for (from, to) in links_of(&shape) {
                        let rest = links_of(&shape).into_iter().filter(|&link| link != (from, to));
                        let fewer = Shape::from_links(nodes, rest).unwrap();
                        let after = all_available(&protocol, &fewer, operation);

                        // A cut may change the leader, but must not enable one where there was
                        // none.
                        let is_monotone = match has_leader {
                            true => lacks_check_quorum(&protocol) || after.len() <= before.len(),
                            false => before.includes(after),
                        };
                        assert!(is_monotone, "{shape} without {from}>{to}: {protocol:?}");
                    }
                }
            }
        }
    }
}

/// Without check-quorum, a cut can help: it stops the heartbeats that prevent an election.
fn lacks_check_quorum(protocol: &Protocol) -> bool {
    let leadership = protocol.leadership();
    leadership.is_some_and(|leadership| leadership.election() == Election::PreVote)
}

fn links_of(shape: &Shape) -> Vec<(NodeId, NodeId)> {
    let nodes = || (0..shape.nodes()).map(NodeId);
    let all = nodes().flat_map(|from| nodes().map(move |to| (from, to)));
    all.filter(|&(from, to)| from != to && shape.works(from, to)).collect()
}

#[test]
fn connected_cluster_is_available() {
    for protocol in sample_protocols(5) {
        for row in rows(&protocol, &Shape::whole(5).unwrap()).unwrap() {
            let level = AvailabilityLevel::from(row.availability);
            match protocol.leadership() {
                Some(leadership) => {
                    assert_eq!(row.availability, Availability::LeaderBound(leadership.leader()))
                }
                None if protocol.quorums_intersect() => {
                    assert_eq!(level, AvailabilityLevel::Total, "{protocol:?}")
                }
                None => assert_eq!(level, AvailabilityLevel::Sticky, "{protocol:?}"),
            }
            assert_eq!(row.attainable, [Consistency::Linearizable]);
            assert!(!row.is_leader_changed && row.lease_ms.is_none());
        }
    }
}

#[test]
fn provided_model_is_attainable() {
    for protocol in sample_protocols(3) {
        for shape in link_states(3).unwrap() {
            for row in rows(&protocol, &shape).unwrap() {
                let Some(model) = row.model else { continue };
                // The provided model must be implied by one of the strongest attainable models.
                let is_attainable = row.attainable.iter().any(|best| best.implies(model));
                assert!(is_attainable, "{shape}: {model} of {:?} by {protocol:?}", row.attainable);
            }
        }
    }
}

#[test]
fn serving_two_sides_is_never_linearizable() {
    // Gilbert and Lynch 2002, theorem 1, for every link state of three nodes and every protocol.
    for protocol in sample_protocols(3) {
        for shape in link_states(3).unwrap() {
            let rows = rows(&protocol, &shape).unwrap();
            let of = |operation| rows.iter().filter(move |row| row.operation == operation);
            for write in of(Operation::Update).filter(|row| !available(row).is_empty()) {
                for read in of(Operation::Observe).filter(|row| !available(row).is_empty()) {
                    if write.side != read.side {
                        let is_weak = |row: &Row| row.model != Some(Consistency::Linearizable);
                        assert!(is_weak(write) && is_weak(read), "{shape} {protocol:?}");
                        assert_ne!(write.attainable, [Consistency::Linearizable]);
                        assert_ne!(read.attainable, [Consistency::Linearizable]);
                    }
                }
            }
        }
    }
}

#[test]
fn attainable_models_depend_on_availability() {
    let split = Shape::split(4, side(&[0, 1])).unwrap();
    let both = rows(&local(4), &split).unwrap();
    let causal = [Consistency::CausalMemory, Consistency::CausalConvergence];
    assert!(both.iter().all(|row| row.attainable == causal));

    // No write completes, so reads cannot miss one.
    let reads = rows(&write_all(4), &split).unwrap();
    for row in &reads {
        match row.operation {
            Operation::Observe => assert_eq!(row.attainable, [Consistency::Linearizable]),
            _ => assert!(row.attainable.is_empty() && row.model.is_none()),
        }
    }

    // Both sides serve both operations, and a one-way link between them does not help.
    let one_way = Shape::from_links(2, [(NodeId(0), NodeId(1))]).unwrap();
    let partial = rows(&Protocol::partial(2, 1, 1).unwrap(), &one_way).unwrap();
    assert!(partial.iter().all(|row| row.attainable == causal));
}

#[test]
fn single_read_write_side_attains_sequential() {
    // With R = 1 and W = 2, the minority reads a prefix of the majority's log.
    let split = Shape::split(3, side(&[0])).unwrap();
    let attained = |read, write| {
        let rows = rows(&Protocol::partial(3, read, write).unwrap(), &split).unwrap();
        let attainable = rows.into_iter().map(|row| row.attainable.to_vec());
        attainable.collect::<Vec<_>>()
    };
    let (sequential, linearizable) = ([Consistency::Sequential], [Consistency::Linearizable]);
    let attainable = attained(1, 2);
    assert_eq!(attainable, [&[][..], &sequential, &sequential, &linearizable]);

    // With R = 2 and W = 1, the minority's writes are never read.
    let attainable = attained(2, 1);
    assert_eq!(attainable, [&sequential[..], &linearizable, &[], &sequential]);

    // If both sides read and write, each misses the other's write, so no total order exists.
    assert!(attained(1, 1).iter().all(|models| !models.contains(&Consistency::Sequential)));
}

#[test]
fn reasons_are_correct_and_minimal() {
    for protocol in [
        Protocol::Quorum(super::majority(4)),
        Protocol::Register(super::majority(4)),
        Protocol::partial(4, 2, 3).unwrap(),
    ] {
        for shape in link_states(4).unwrap().step_by(11) {
            for row in rows(&protocol, &shape).unwrap() {
                let is_quorum = |set: Side| match (&protocol, row.operation) {
                    (Protocol::Partial { read, .. }, Operation::Observe) => set.len() >= *read,
                    (Protocol::Partial { write, .. }, _) => set.len() >= *write,
                    _ => set.is_majority_of(4),
                };
                let all = Side::all(4).unwrap();
                let without =
                    |set: Side, node| Side::of(set.nodes().filter(|&other| other != node)).unwrap();

                assert!(!row.because.reasons.is_empty());
                for reason in &row.because.reasons {
                    match *reason {
                        Reason::Gathers { node, quorum } => {
                            assert!(available(&row).contains(node));
                            assert!(mutual(&shape, node).includes(quorum) && is_quorum(quorum));
                            assert!(
                                quorum.nodes().all(|member| !is_quorum(without(quorum, member)))
                            );
                        }
                        Reason::Misses { node, missing } => {
                            assert!(row.side.contains(node) && !available(&row).contains(node));
                            assert!(
                                mutual(&shape, node)
                                    .nodes()
                                    .all(|member| !missing.contains(member))
                            );
                            let rest = |missing: Side| {
                                Side::of(all.nodes().filter(|&member| !missing.contains(member)))
                                    .unwrap()
                            };
                            assert!(!is_quorum(rest(missing)));
                            let restores_quorum =
                                |member| is_quorum(rest(without(missing, member)));
                            assert!(
                                missing.nodes().all(restores_quorum),
                                "{shape}: {}",
                                row.because
                            );
                        }
                        other => panic!("{other:?}"),
                    }
                }
            }
        }
    }
}

#[test]
fn chain_reports_first_cut_link() {
    let shape =
        Shape::from_links(3, [(0, 1), (1, 0), (2, 0), (0, 2)].map(|(a, b)| (NodeId(a), NodeId(b))));
    let rows = rows(&chain(3), &shape.unwrap()).unwrap();
    let cut = |from, to| Reason::Cut { from: NodeId(from), to: NodeId(to) };
    // The write propagates only as far as n1.
    assert_eq!(rows[0].because.reasons, [cut(1, 2)]);
    // For reads, n0 has a two-way link to the tail, and n1 does not.
    assert_eq!(rows[1].because.reasons, [Reason::Linked { node: NodeId(0) }, cut(1, 2)]);
}

#[test]
fn ring_gives_each_node_distinct_majority() {
    for nodes in 4..=64 {
        let ring = Shape::ring(nodes).unwrap();
        let seen: Vec<Side> = (0..nodes).map(|node| mutual(&ring, NodeId(node))).collect();
        for (index, majority) in seen.iter().enumerate() {
            assert!(majority.is_majority_of(nodes));
            assert!(!seen[..index].contains(majority), "{nodes} nodes");
        }
    }
}

#[test]
fn invalid_protocols_are_rejected() {
    let whole = Shape::whole(3).unwrap();
    let error_of = |protocol: &Protocol| rows(protocol, &whole).unwrap_err();
    let unknown = PartitionError::UnknownReplica { node: NodeId(3), nodes: 3 };
    assert_eq!(error_of(&local(4)), unknown);
    assert_eq!(error_of(&chain(4)), unknown);
    assert_eq!(error_of(&raft(4, 0, Election::CheckQuorum)), unknown);

    let twice = Protocol::Chain(vec![NodeId(1), NodeId(1)]);
    assert_eq!(error_of(&twice), PartitionError::Repeated { node: NodeId(1) });
    assert_eq!(error_of(&Protocol::Chain(vec![])), PartitionError::NoReplicas);
    assert_eq!(error_of(&Protocol::WriteAll(Side::EMPTY)), PartitionError::NoReplicas);

    let error = Protocol::partial(3, 1, 4).unwrap_err();
    assert_eq!(error, PartitionError::OutOfReach { needed: 4, replicas: 3 });
    assert_eq!(Protocol::partial(0, 1, 1), Err(CapError::NoNodes.into()));

    for lease_ms in [0.0, -1.0, f64::NAN, f64::INFINITY] {
        let Protocol::Leader(leadership) = raft(3, 0, Election::CheckQuorum) else { panic!() };
        let lease = Protocol::Lease { leadership, lease_ms, are_clock_rates_bounded: false };
        assert!(matches!(error_of(&lease), PartitionError::BadNumber { field: "lease_ms", .. }));
    }

    let foreign = named_shapes(2, &[side(&[2])]).unwrap_err();
    assert_eq!(foreign, CapError::UnknownNode { node: NodeId(2), nodes: 2 });
}
