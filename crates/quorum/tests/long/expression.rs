//! Checks expressions, and systems built from them, by brute force over all subsets of nodes.

use crate::common::{bits, expression, for_each_expression, quorums};
use quickcheck::{Arbitrary, Gen};
use quorum::{Expression, QuorumError, QuorumSystem, Side};
use testkit::times;

const NODES: u32 = 10;

#[test]
fn dual_quorums_are_complements_of_non_quorums() {
    for_each_expression(600, NODES, |expression, _| {
        let (table, dual) = (quorums(expression, NODES), expression.dual());
        let all = (1_usize << NODES) - 1;
        for (set, is_dual) in quorums(&dual, NODES).into_iter().enumerate() {
            assert_eq!(is_dual, !table[all & !set], "{expression} {set:b}");
        }
    });
}

#[test]
fn size_min_and_resilience_match_brute_force() {
    for_each_expression(400, 12, |expression, _| {
        let table = quorums(expression, 12);
        let sizes = (0_u32..).zip(&table).filter(|(_, is_quorum)| **is_quorum);
        let smallest = sizes.map(|(set, _)| set.count_ones() as usize).min();
        assert_eq!(Some(expression.size_min().unwrap()), smallest, "{expression}");

        let all = table.len() - 1;
        let fatal = (0..table.len()).filter(|&failed| !table[all & !failed]);
        let fewest = fatal.map(|failed| failed.count_ones() as usize).min();
        let resilience = expression.resilience().unwrap();
        assert_eq!(Some(resilience + 1), fewest, "{expression}");
    });
}

/// Whether every quorum in one truth table intersects every quorum in the other.
fn all_intersect(one: &[bool], other: &[bool]) -> bool {
    let all = one.len() - 1;
    (0..one.len()).all(|set| !(one[set] && other[all & !set]))
}

#[test]
fn constructor_succeeds_iff_quorums_intersect() {
    let (mut built, mut rejected) = (0, 0);
    for seed in 0..times(1_500) {
        let mut g = Gen::from_size_and_seed(100, seed);
        let (reads, writes) = match seed % 4 {
            0 => (
                crate::common::read_once(&mut g, 0, NODES - 1),
                crate::common::read_once(&mut g, 0, NODES - 1),
            ),
            1 => (expression(&mut g, NODES, 3), expression(&mut g, NODES, 2)),
            2 => {
                let reads = expression(&mut g, NODES, 3);
                let extra = Expression::node(u32::arbitrary(&mut g) % NODES);
                (reads.clone(), Expression::any([reads.dual(), extra]).unwrap())
            }
            _ => {
                let reads = crate::common::read_once(&mut g, 0, NODES - 1);
                let extra = crate::common::read_once(&mut g, 0, NODES - 1);
                (reads.clone(), Expression::all([extra, reads.dual()]).unwrap())
            }
        };

        let (read, write) = (quorums(&reads, NODES), quorums(&writes, NODES));
        let intersects = all_intersect(&read, &write);
        match QuorumSystem::new(reads.clone(), writes.clone()) {
            Ok(system) => {
                assert!(intersects, "seed {seed}: {reads} and {writes}");
                built += 1;
                assert_matches_definition(&system, &read, &write);
            }
            Err(QuorumError::Disjoint { read: one, write: other }) => {
                rejected += 1;
                let (one, other) = (bits(&one), bits(&other));
                assert_eq!(one & other, 0, "seed {seed}");
                assert!(
                    read[one as usize] && write[other as usize],
                    "seed {seed}: {reads} and {writes}"
                );
                assert!(!intersects);
            }
            Err(error) => panic!("seed {seed}: {error}"),
        }
    }

    assert!(built > 400 && rejected > 400, "{built} {rejected}");
}

fn assert_matches_definition(system: &QuorumSystem<u32>, reads: &[bool], writes: &[bool]) {
    for set in 0..1_u32 << NODES {
        let has = |node: &u32| set >> node & 1 == 1;
        assert_eq!(system.is_read_quorum(has), reads[set as usize]);
        assert_eq!(system.is_write_quorum(has), writes[set as usize]);
    }

    assert_eq!(system.is_read_self_intersecting(), all_intersect(reads, reads));
    if let Some((one, other)) = system.disjoint_read_quorums() {
        let (one, other) = (bits(&one), bits(&other));
        assert_eq!(one & other, 0);
        assert!(reads[one as usize] && reads[other as usize]);
        assert!(!system.is_read_self_intersecting());
    } else {
        assert!(system.is_read_self_intersecting());
    }

    for (side, quorums) in [(Side::Read, reads), (Side::Write, writes)] {
        let expression = system.expression(side).unwrap();
        assert_eq!(crate::common::quorums(&expression, NODES), quorums);
        assert_eq!(system.size_min(side), expression.size_min().unwrap());
        assert_eq!(system.resilience(side), expression.resilience().unwrap());
    }

    let value_of = |node: &u32| node * 7 % 5;
    let reached = |value: &u32| system.is_write_quorum(|node| value_of(node) >= *value);
    let expected = (0..5).rev().find(reached).unwrap();
    assert_eq!(system.write_watermark(value_of), expected);
}

#[test]
fn omitted_side_defaults_to_dual() {
    for_each_expression(300, NODES, |expression, _| {
        let one = QuorumSystem::from_reads(expression.clone()).unwrap();
        let other = QuorumSystem::new(expression.clone(), expression.dual()).unwrap();
        assert_eq!(one, other);
        let mirrored = QuorumSystem::from_writes(expression.dual()).unwrap();
        assert_eq!(one, mirrored);
        assert_matches_definition(
            &one,
            &quorums(expression, NODES),
            &quorums(&expression.dual(), NODES),
        );
    });
}

#[test]
fn weighted_system_converts_to_equivalent_expression() {
    for seed in 0..times(200) {
        let mut g = Gen::from_size_and_seed(100, seed);
        let size = 1 + u32::arbitrary(&mut g) % 8;
        let members = (0..size).map(|node| (node, 1 + u64::from(u8::arbitrary(&mut g) % 9)));
        let system = QuorumSystem::weighted(members).unwrap();

        for side in [Side::Read, Side::Write] {
            let expression = system.expression(side).unwrap();
            let same = QuorumSystem::new(expression.clone(), expression.clone()).unwrap();
            for set in 0..1_u32 << size {
                let has = |node: &u32| set >> node & 1 == 1;
                assert_eq!(expression.is_quorum(has), system.is_write_quorum(has));
            }
            assert_eq!(same.resilience(side), system.resilience(side));
            assert_eq!(same.size_min(side), system.size_min(side));
        }
    }
}
