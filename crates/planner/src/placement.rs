//! Replica placement: the probability that some range (shard) loses its quorum when servers fail.
//!
//! # Model
//!
//! 1. The replicas of a range are on distinct servers. All sets of failed servers of a given size
//!    are equally likely.
//! 2. With random placement, each range picks its servers independently, so its number of failed
//!    replicas is hypergeometric.
//! 3. With group placement, the servers form disjoint groups of the replication factor, and each
//!    range is on one group. This models replica sets, and copysets of minimum scatter width (Cidon
//!    et al., "Copysets: Reducing the Frequency of Data Loss in Cloud Storage", 2013). Every group
//!    holds at least one range.

use quorum::Expression;
use transport::NodeId;

use crate::facts::needed;
use crate::outcome::{Failure, LostRanges};
use crate::plan::{Candidate, Plan, Servers};

/// The work limit of the computation for group placement.
const STEPS_MAX: u64 = 2_000_000;

/// Computes the risk of lost ranges. If that is not possible, adds the reason to `unknown`.
pub(crate) fn lost_ranges(
    plan: &Plan,
    candidate: &Candidate,
    failure: &Failure,
    unknown: &mut Vec<String>,
) -> Option<LostRanges> {
    let Servers { servers, ranges, down } = plan.servers?;
    // A plan has at most 1,024 nodes, so the cast is lossless.
    let replicas = candidate.nodes.len() as u32;
    let is_threshold = |needed: &Expression<NodeId>, resilience: Option<usize>| {
        let least = needed.size_min().ok().zip(resilience);
        least.is_some_and(|(least, resilience)| least + resilience == candidate.nodes.len())
    };
    let is_size_based = needed(candidate).is_ok_and(|[reads, writes]| {
        is_threshold(&reads, failure.read_resilience)
            && is_threshold(&writes, failure.write_resilience)
    });
    let Some(resilience) = failure.resilience.filter(|_| is_size_based) else {
        unknown.push(
            "lost ranges: they are computed only for quorums that are defined by size".to_owned(),
        );
        return None;
    };

    let fatal = resilience as u32 + 1;
    let down = down.unwrap_or(fatal);
    let share = lost(servers, down, replicas, fatal);
    Some(LostRanges {
        servers,
        down,
        ranges,
        share,
        some: ranges.map(|ranges| some_lost(share, ranges)),
        some_in_groups: some_lost_in_groups(servers, down, replicas, fatal),
    })
}

/// The distribution of the number of failed replicas of a range, if `down` servers have failed.
fn replicas_down(servers: u32, down: u32, replicas: u32) -> Vec<f64> {
    let mut shares = vec![0.0; replicas as usize + 1];
    shares[0] = 1.0;
    // Place the replicas one at a time, each on an unused server.
    for placed in 0..replicas {
        let free = f64::from(servers - placed);
        for before in (0..=placed).rev() {
            let share = shares[before as usize];
            let down_probability = f64::from(down.saturating_sub(before)) / free;
            shares[before as usize + 1] += share * down_probability;
            shares[before as usize] = share * (1.0 - down_probability);
        }
    }
    shares
}

/// The probability that a range has lost at least `fatal` replicas.
fn lost(servers: u32, down: u32, replicas: u32, fatal: u32) -> f64 {
    let shares = replicas_down(servers, down, replicas);
    let lost = shares.iter().skip(fatal as usize).sum::<f64>();
    lost.min(1.0)
}

/// The probability that at least one range is lost, if each is lost with probability `share`.
fn some_lost(share: f64, ranges: u64) -> f64 {
    -(ranges as f64 * (-share).ln_1p()).exp_m1()
}

/// The probability that some group has lost at least `fatal` servers. `None` if the servers cannot
/// be divided into groups.
fn some_lost_in_groups(servers: u32, down: u32, replicas: u32, fatal: u32) -> Option<f64> {
    let steps = u64::from(servers) * u64::from(down + 1) * u64::from(replicas);
    if !servers.is_multiple_of(replicas) || steps > STEPS_MAX {
        return None;
    }
    if down < fatal {
        return Some(0.0);
    }

    // For each number of failed servers in the groups so far, the probability of that number with
    // no group lost.
    let mut alive = vec![0.0; down as usize + 1];
    alive[0] = 1.0;
    for first in (0..servers).step_by(replicas as usize) {
        let mut next = vec![0.0; alive.len()];
        for (before, share) in alive.iter().enumerate().filter(|(_, share)| **share > 0.0) {
            // `before` is at most `down`, so this cannot underflow.
            let left = down - before as u32;
            let here = replicas_down(servers - first, left, replicas);
            let here = here.iter().take(fatal as usize);
            for (next, here) in next[before..].iter_mut().zip(here) {
                *next += share * here;
            }
        }
        alive = next;
    }
    Some(1.0 - alive[down as usize].min(1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All sets of `size` servers, as bitmasks.
    fn sets(servers: u32, size: u32) -> Vec<u32> {
        let sets = 0..1_u32 << servers;
        sets.filter(|set| set.count_ones() == size).collect()
    }

    fn share(of: impl Iterator<Item = bool>) -> f64 {
        let (mut all, mut some) = (0_u32, 0_u32);
        for matches in of {
            all += 1;
            some += u32::from(matches);
        }
        f64::from(some) / f64::from(all)
    }

    #[test]
    fn probabilities_match_exhaustive_enumeration() {
        let is_near = |one: f64, other: f64| (one - other).abs() < 1e-12;
        for servers in 1..=8 {
            for (replicas, down) in (1..=servers).flat_map(|r| (0..=servers).map(move |d| (r, d))) {
                let failures = sets(servers, down);
                for fatal in 1..=replicas {
                    let is_lost = |range: u32, down: u32| (range & down).count_ones() >= fatal;
                    let range = (1_u32 << replicas) - 1;
                    let each = failures.iter().map(|down| is_lost(range, *down));
                    let one = lost(servers, down, replicas, fatal);
                    assert!(is_near(one, share(each)), "{servers} {replicas} {down} {fatal}");

                    // All placements of two ranges, with a fixed set of failed servers.
                    let placements = sets(servers, replicas);
                    let pairs =
                        placements.iter().flat_map(|a| placements.iter().map(move |b| (a, b)));
                    let either =
                        pairs.map(|(a, b)| is_lost(*a, failures[0]) || is_lost(*b, failures[0]));
                    assert!(is_near(some_lost(one, 2), share(either)));

                    let groups = some_lost_in_groups(servers, down, replicas, fatal);
                    assert_eq!(groups.is_some(), servers % replicas == 0);
                    let some = failures.iter().map(|down| {
                        let mut groups = (0..servers).step_by(replicas as usize);
                        groups.any(|first| is_lost(range << first, *down))
                    });
                    assert!(groups.is_none_or(|groups| is_near(groups, share(some))));
                }
            }
        }
    }

    #[test]
    fn power_outage_loss_matches_copysets_paper() {
        // One percent of about 5,000 servers fail permanently. A chunk is lost if all three of its
        // replicas are.
        let groups = some_lost_in_groups(5_001, 50, 3, 3).unwrap();
        assert!((groups - 0.0015).abs() < 1e-4, "{groups}");
        // Ten million randomly placed chunks.
        let random = some_lost(lost(5_000, 50, 3, 3), 10_000_000);
        assert!(random > 0.9999, "{random}");
    }

    #[test]
    fn group_placement_is_skipped_above_work_limit() {
        assert_eq!(some_lost_in_groups(9_999, 5_000, 3, 2), None);
        assert!(some_lost_in_groups(9_999, 50, 3, 2).is_some());
    }

    #[test]
    fn second_failure_risk_matches_redis_cluster_specification() {
        // Five masters with a replica each: 1 / (5 * 2 - 1).
        let groups = some_lost_in_groups(10, 2, 2, 2).unwrap();
        assert!((groups - 1.0 / 9.0).abs() < 1e-12, "{groups}");
    }
}
