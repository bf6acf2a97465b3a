//! Exhaustive checks of small weighted systems, over all weights, thresholds and pairs of subsets.

use quorum::{QuorumError, QuorumSystem, Side};

/// All weight assignments for 1 to 5 members. Larger systems use a lower maximum weight.
fn weightings() -> impl Iterator<Item = Vec<u64>> {
    [(1, 6), (2, 6), (3, 5), (4, 4), (5, 3)].into_iter().flat_map(|(size, heaviest): (u32, u64)| {
        (0..heaviest.pow(size)).map(move |number| {
            (0..size).map(|index| 1 + number / heaviest.pow(index) % heaviest).collect()
        })
    })
}

fn weight(weights: &[u64], set: u32) -> u64 {
    let chosen = weights.iter().enumerate().filter(|(index, _)| set & (1 << index) != 0);
    chosen.map(|(_, weight)| weight).sum()
}

/// All subsets that reach the threshold, as bit sets.
fn quorums(weights: &[u64], threshold: u64) -> Vec<u32> {
    let sets = 0..1_u32 << weights.len();
    sets.filter(|&set| weight(weights, set) >= threshold).collect()
}

fn all_intersect(one: &[u32], other: &[u32]) -> bool {
    one.iter().all(|a| other.iter().all(|b| a & b != 0))
}

fn bits(nodes: &[u32]) -> u32 {
    nodes.iter().map(|node| 1 << node).sum()
}

/// Computes the minimum quorum size and the resilience by brute force.
fn sizes(size: u32, quorums: &[u32]) -> (usize, usize) {
    let smallest = quorums.iter().map(|set| set.count_ones() as usize).min();
    let survives = |failed: u32| quorums.contains(&(((1 << size) - 1) & !failed));
    let resilience = (0..size)
        .take_while(|&count| {
            let mut sets = 0..1_u32 << size;
            sets.all(|set| set.count_ones() != count || survives(set))
        })
        .count();
    (smallest.unwrap(), resilience - 1)
}

#[test]
fn constructor_succeeds_iff_quorums_intersect() {
    let (mut built, mut rejected, mut low_thresholds) = (0, 0, 0);
    for weights in weightings() {
        let total: u64 = weights.iter().sum();
        for read_weight in 1..=total {
            for write_weight in 1..=total {
                let reads = quorums(&weights, read_weight);
                let writes = quorums(&weights, write_weight);

                let members = (0_u32..).zip(weights.iter().copied());
                match QuorumSystem::weighted_flexible(members, read_weight, write_weight) {
                    Ok(system) => {
                        assert!(
                            all_intersect(&reads, &writes),
                            "{weights:?} {read_weight} {write_weight}"
                        );
                        built += 1;
                        low_thresholds += u32::from(read_weight + write_weight <= total);
                        assert_matches_definition(&system, &reads, &writes);
                    }
                    Err(QuorumError::Disjoint { read, write }) => {
                        let (read, write) = (bits(&read), bits(&write));
                        assert_eq!(read & write, 0);
                        assert!(reads.contains(&read) && writes.contains(&write));
                        rejected += 1;
                    }
                    Err(error) => panic!("{weights:?} {read_weight} {write_weight}: {error}"),
                }
            }
        }
    }

    // The cases must include valid systems whose thresholds sum to at most the total weight, which
    // only the exact check accepts.
    assert!(
        built > 10_000 && rejected > 10_000 && low_thresholds > 1_000,
        "{built} {rejected} {low_thresholds}"
    );
}

fn assert_matches_definition(system: &QuorumSystem<u32>, reads: &[u32], writes: &[u32]) {
    let size = system.size() as u32;
    for set in 0..1_u32 << size {
        let has = |node: &u32| set & (1 << node) != 0;
        assert_eq!(system.is_read_quorum(has), reads.contains(&set));
        assert_eq!(system.is_write_quorum(has), writes.contains(&set));
    }

    let intersects = all_intersect(reads, reads);
    assert_eq!(system.is_read_self_intersecting(), intersects);
    match system.disjoint_read_quorums() {
        None => assert!(intersects),
        Some((one, other)) => {
            let (one, other) = (bits(&one), bits(&other));
            assert_eq!(one & other, 0);
            assert!(reads.contains(&one) && reads.contains(&other));
        }
    }

    for (side, quorums) in [(Side::Read, reads), (Side::Write, writes)] {
        let found = (system.size_min(side), system.resilience(side));
        assert_eq!(found, sizes(size, quorums), "{side} {system:?}");
    }
}

#[test]
fn weighted_quorum_needs_strict_majority() {
    for weights in weightings() {
        let total: u64 = weights.iter().sum();
        let members = (0_u32..).zip(weights.iter().copied());
        let system = QuorumSystem::weighted(members).unwrap();
        for set in 0..1_u32 << weights.len() {
            let above_half = 2 * weight(&weights, set) > total;
            assert_eq!(system.is_read_quorum(|node| set & (1 << node) != 0), above_half);
            assert_eq!(system.is_write_quorum(|node| set & (1 << node) != 0), above_half);
        }
        assert!(system.is_read_self_intersecting());
    }
}
