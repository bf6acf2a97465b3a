//! Zone fault tolerance, compared with brute force over all zone and node failures.

use crate::common::{TestExpression, for_each_expression, quorums};
use quickcheck::{Arbitrary, Gen};
use quorum::{Expression, ExpressionError, QuorumSystem, Side};

const NODES: u32 = 8;

/// Assigns each node at random to one of up to four zones, or to no zone.
fn zones(g: &mut Gen) -> Vec<Option<u32>> {
    let zone_count = 1 + u32::arbitrary(g) % 4;
    let mut zone = |_| Some(u32::arbitrary(g) % (zone_count + 1)).filter(|zone| *zone < zone_count);
    (0..NODES).map(&mut zone).collect()
}

/// The expression's nodes in each non-empty zone, as bit sets.
fn zone_masks(expression: &TestExpression, zone_of: &[Option<u32>]) -> Vec<u32> {
    let members_of = |zone| {
        let members = expression.nodes().filter(|node| zone_of[**node as usize] == Some(zone));
        members.fold(0_u32, |set, node| set | 1 << node)
    };
    (0..4).map(members_of).filter(|&set| set != 0).collect()
}

/// Computes by brute force how many node failures are tolerated in addition to 0, 1, 2, … zone
/// failures.
fn tolerances(is_quorum: &[bool], zones: &[u32]) -> Vec<usize> {
    let all = (1_u32 << NODES) - 1;
    let mut tolerances = Vec::new();

    for count in 0..=zones.len() as u32 {
        let mut worst = usize::MAX;
        for choice in (0_u32..1 << zones.len()).filter(|choice| choice.count_ones() == count) {
            let chosen = zones.iter().enumerate().filter(|(zone, _)| choice >> zone & 1 == 1);
            let down = chosen.fold(0, |down, (_, zone)| down | zone);
            let fatal = (0..=all).filter(|extra| !is_quorum[(all & !(down | extra)) as usize]);

            // Only failures outside the failed zones count as additional.
            let fewest = fatal.map(|extra| (extra & !down).count_ones() as usize).min().unwrap();
            match fewest.checked_sub(1) {
                Some(tolerated) => worst = worst.min(tolerated),
                None => return tolerances,
            }
        }
        tolerances.push(worst);
    }
    tolerances
}

#[test]
fn zone_resilience_matches_brute_force() {
    for_each_expression(400, NODES, |expression, g| {
        let zone_of = zones(g);
        let expected = tolerances(&quorums(expression, NODES), &zone_masks(expression, &zone_of));
        let zone_of = |node: &u32| zone_of[*node as usize];
        let actual = expression.resilience_beside_zones(zone_of).unwrap();
        assert_eq!(actual, expected, "{expression}");
        assert_eq!(actual[0], expression.resilience().unwrap());
        let zones = expression.zone_resilience(zone_of).unwrap();
        assert_eq!(zones, expected.len() - 1, "{expression}");
    });
}

#[test]
fn nodes_without_zone_fail_individually() {
    let majority: Expression<String> = "choose(2, a, b, c)".parse().unwrap();
    let zone_of = |node: &String| (node == "a").then_some("zone");
    assert_eq!(majority.zone_resilience(zone_of), Ok(1));
    assert_eq!(majority.zone_resilience(|_| None::<u8>), Ok(0));
    assert_eq!(majority.resilience_beside_zones(zone_of), Ok(vec![1, 0]));
}

#[test]
fn zone_resilience_is_computed_per_side() {
    // Nine nodes in three zones.
    let zone_of = |node: &u32| Some(node / 3);
    let majority = QuorumSystem::majority(0..9).unwrap();
    let flexible = QuorumSystem::flexible(0..9, 7, 3).unwrap();
    let both = |system: &QuorumSystem<u32>| {
        [Side::Read, Side::Write].map(|side| system.zone_resilience(side, zone_of).unwrap())
    };
    assert_eq!(both(&majority), [1, 1]);
    assert_eq!(both(&flexible), [0, 2]);

    // Zone 0 holds five of the nine votes.
    let heavy = QuorumSystem::weighted([(0, 3), (1, 2), (3, 2), (6, 2)]).unwrap();
    assert_eq!(both(&heavy), [0, 0]);
}

#[test]
fn too_many_zone_combinations_are_rejected() {
    let nodes = (0..40).map(Expression::node);
    let majority = Expression::choose(21, nodes).unwrap();
    let zone_per_node = |node: &u32| Some(*node);
    assert_eq!(majority.zone_resilience(zone_per_node), Ok(19));
    let result = majority.resilience_beside_zones(zone_per_node);
    assert_eq!(result, Err(ExpressionError::Entangled { states: 4_096 }));
}
