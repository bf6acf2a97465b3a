//! Properties that follow from the quorums alone: read freshness, durability, fault tolerance, and
//! availability when a zone is isolated.
//!
//! An acknowledged write is stored on a write quorum, so it is lost only if that whole quorum is
//! lost. One side of a partition is available if it contains the quorums that the operation needs.

use quorum::{Expression, ExpressionError};
use transport::NodeId;

use crate::outcome::{Answered, Facts, Failure, Freshness, ZoneCut};
use crate::plan::{Candidate, Kind, Plan};

/// The maximum size of a zone for the brute-force check that its local quorums intersect.
const LOCAL_NODES_MAX: usize = 12;

/// Computes the properties. Metrics that could not be determined are added to `unknown`.
pub(crate) fn facts(
    plan: &Plan,
    candidate: &Candidate,
    unknown: &mut Vec<String>,
) -> (Failure, Facts) {
    let failure = failure(plan, candidate, unknown);
    let zone_of = |node: &NodeId| plan.nodes.get(node.0 as usize).and_then(|node| node.zone);
    let mut facts = Facts { fresh_reads: fresh(plan, candidate), ..Facts::default() };
    if is_fresh_in_each_zone(plan, candidate) {
        facts.resilience_within_zone = local_resilience(plan, candidate);
    }

    let mut or_unknown = |metric: &str, result: Result<usize, ExpressionError>| {
        result.map_err(|error| unknown.push(format!("{metric}: {error}"))).ok()
    };
    let writes = &candidate.writes;
    let copies = or_unknown("write durability", writes.size_min());
    facts.write_durability = copies.map(|copies| copies.saturating_sub(1));
    if let Some(leader) = candidate.leader {
        facts.write_resilience_of_leader = follower_resilience(writes, leader);
        facts.election_resilience = candidate.reads.resilience().ok();
    }

    let needed = needed(candidate).ok();
    if let Some([reads, writes]) = &needed {
        facts.reads_need = indispensable(plan, candidate, reads);
        facts.writes_need = indispensable(plan, candidate, writes);
    }

    if plan.zones.len() > 1 {
        let copies = or_unknown("write durability in zones", writes.map(zone_of).size_min());
        facts.write_zone_durability = copies.map(|copies| copies.saturating_sub(1));
        if let Some(needed) = needed {
            let beside = |needed: &Expression<NodeId>| {
                let beside = needed.resilience_beside_zones(zone_of).ok()?;
                beside.get(1).copied()
            };
            let [reads, writes] = &needed;
            facts.read_resilience_beside_zone = beside(reads);
            facts.write_resilience_beside_zone = beside(writes);
            // With in-sync replicas, an external controller chooses the leader after a partition.
            if candidate.kind != Kind::InSync {
                facts.zone_cuts = zone_partitions(plan, candidate, &needed);
            }
        }
    }
    (failure, facts)
}

/// The nodes that belong to every quorum. Empty if that is true of all nodes.
fn indispensable(plan: &Plan, candidate: &Candidate, needed: &Expression<NodeId>) -> Vec<String> {
    let nodes = candidate.nodes.iter();
    let nodes = nodes.filter(|node| !needed.is_quorum(|other| other != *node));
    let names: Vec<String> = nodes.map(|node| plan.name_of(*node)).collect();
    if names.len() == candidate.nodes.len() {
        return Vec::new();
    }
    names
}

/// The number of follower failures that the leader tolerates while still committing writes.
fn follower_resilience(writes: &Expression<NodeId>, leader: NodeId) -> Option<usize> {
    let price_of = |node: &NodeId| (*node != leader).then_some(1_u64);
    let fatal = writes.dual().cheapest(price_of).ok()?;
    // `fatal` is `None` if the leader alone is a write quorum.
    let others = writes.nodes().filter(|node| **node != leader).count();
    let fatal = fatal.map(|fatal| usize::try_from(fatal.price).unwrap_or(usize::MAX));
    Some(fatal.map_or(others, |fatal| fatal.saturating_sub(1)))
}

/// Whether a read sees every write that was acknowledged before it.
fn fresh(plan: &Plan, candidate: &Candidate) -> Freshness {
    match candidate.kind {
        Kind::Leader | Kind::Register | Kind::Chain => Freshness::Always,
        Kind::Lease => Freshness::UnlessClockDrifts,
        Kind::InSync => Freshness::UnlessLeaderIsDeposed,
        _ if candidate.quorums_intersect() => Freshness::UnlessClocksDisagree,
        _ if is_fresh_in_each_zone(plan, candidate) => Freshness::WithinZone,
        _ => Freshness::NotGuaranteed,
    }
}

/// The number of node failures that an isolated zone tolerates while serving reads and writes.
fn local_resilience(plan: &Plan, candidate: &Candidate) -> Option<usize> {
    let zones = zones(plan, candidate);
    let alone = zones.iter().flat_map(|(_, nodes)| {
        [&candidate.reads, &candidate.writes].map(|needed| {
            // Nodes in other zones are already unreachable, so they cost nothing.
            let price_of = |node: &NodeId| Some(u64::from(nodes.contains(node)));
            let fatal = needed.dual().cheapest(price_of).ok()??;
            usize::try_from(fatal.price).ok()?.checked_sub(1)
        })
    });
    alone.min().flatten()
}

/// Whether every zone has its own intersecting quorums. False for candidates given by R and W,
/// where any node may respond first.
fn is_fresh_in_each_zone(plan: &Plan, candidate: &Candidate) -> bool {
    let is_local = candidate.kind == Kind::Partial && candidate.counts.is_none();
    let zones = zones(plan, candidate);
    let intersects = |(_, nodes): &(usize, Vec<NodeId>)| {
        let count = nodes.len();
        let has = |quorums: &Expression<NodeId>, set: u32| {
            quorums.is_quorum(|node| {
                let index = nodes.iter().position(|other| other == node);
                index.is_some_and(|index| set >> index & 1 == 1)
            })
        };
        if count > LOCAL_NODES_MAX {
            return false;
        }

        let all = (1_u32 << count) - 1;
        let is_disjoint =
            |set: u32| has(&candidate.reads, set) && has(&candidate.writes, all ^ set);
        let has_both_quorums = has(&candidate.reads, all) && has(&candidate.writes, all);
        has_both_quorums && !(0..=all).any(is_disjoint)
    };
    is_local && zones.len() > 1 && zones.iter().all(intersects)
}

/// The candidate's nodes, grouped by zone.
fn zones(plan: &Plan, candidate: &Candidate) -> Vec<(usize, Vec<NodeId>)> {
    let zones = (0..plan.zones.len()).map(|zone| {
        let is_here = |node: &&NodeId| {
            let node = plan.nodes.get(node.0 as usize);
            node.is_some_and(|node| node.zone == Some(zone))
        };
        let nodes = candidate.nodes.iter().filter(is_here).copied().collect();
        (zone, nodes)
    });
    zones.filter(|(_, nodes): &(usize, Vec<NodeId>)| !nodes.is_empty()).collect()
}

/// The partitions that isolate one zone. With two zones there is only one.
fn zone_partitions(
    plan: &Plan,
    candidate: &Candidate,
    needed: &[Expression<NodeId>; 2],
) -> Vec<ZoneCut> {
    let zones = zones(plan, candidate);
    let shown = match zones.len() {
        0 | 1 => 0,
        2 => 1,
        count => count,
    };

    let cut = |(zone, nodes): &(usize, Vec<NodeId>)| {
        let availability = |needed: &Expression<NodeId>| {
            let side = |is_inside: bool| {
                let has = |node: &NodeId| nodes.contains(node) == is_inside;
                // A leader that keeps a write quorum needs no election.
                let keeps_leader = candidate.leader.is_some_and(|leader| has(&leader))
                    && candidate.writes.is_quorum(has);
                keeps_leader || needed.is_quorum(has)
            };
            Answered { inside: side(true), outside: side(false) }
        };
        let name = |zone: usize| plan.zones.get(zone).map(|zone| zone.name.clone());
        let others = zones.iter().filter(|(other, _)| other != zone);
        let [reads, writes] = needed;
        ZoneCut {
            zone: name(*zone).unwrap_or_default(),
            others: others.filter_map(|(other, _)| name(*other)).collect(),
            reads: availability(reads),
            writes: availability(writes),
        }
    };
    zones.iter().take(shown).map(cut).collect()
}

/// The quorums that must be up for a read, and for a write.
///
/// Replacing a failed leader takes an election, which needs a read quorum, so both operations of a
/// leader-based protocol need both quorums. A register also needs both, because it queries before a
/// write and writes back before a read returns. With arbiters (nodes that vote but store nothing),
/// a leader serves reads as soon as it is elected.
pub(crate) fn needed(candidate: &Candidate) -> Result<[Expression<NodeId>; 2], ExpressionError> {
    match candidate.kind {
        _ if !candidate.arbiters().is_empty() => Ok([candidate.reads.clone(), candidate.both()?]),
        Kind::Leader | Kind::Lease | Kind::Register => {
            let both = candidate.both()?;
            Ok([both.clone(), both])
        }
        _ => Ok([candidate.reads.clone(), candidate.writes.clone()]),
    }
}

/// The fault tolerance of a candidate. Adds metrics that could not be determined to `unknown`.
fn failure(plan: &Plan, candidate: &Candidate, unknown: &mut Vec<String>) -> Failure {
    let mut failure = Failure::default();
    let [reads, writes] = match needed(candidate) {
        Ok(needed) => needed,
        Err(error) => {
            unknown.push(format!("resilience and unavailability: {error}"));
            return failure;
        }
    };

    let mut or_unknown = |metric: &str, result: Result<usize, ExpressionError>| {
        result.map_err(|error| unknown.push(format!("{metric}: {error}"))).ok()
    };
    failure.read_resilience = or_unknown("read resilience", reads.resilience());
    failure.write_resilience = or_unknown("write resilience", writes.resilience());
    let both = failure.read_resilience.zip(failure.write_resilience);
    failure.resilience = both.map(|(reads, writes)| reads.min(writes));

    if !plan.zones.is_empty() {
        let zone_of = |node: &NodeId| plan.nodes.get(node.0 as usize).and_then(|node| node.zone);
        failure.read_zone_resilience =
            or_unknown("read resilience in zones", reads.zone_resilience(zone_of));
        failure.write_zone_resilience =
            or_unknown("write resilience in zones", writes.zone_resilience(zone_of));
    }

    if plan.has_failures() {
        let mut or_unknown = |metric: &str, needed: &Expression<NodeId>| {
            let result = unavailability(plan, needed);
            result.map_err(|error| unknown.push(format!("{metric}: {error}"))).ok()
        };
        failure.read_unavailability = or_unknown("read unavailability", &reads);
        failure.write_unavailability = or_unknown("write unavailability", &writes);
    }
    failure
}

fn unavailability(plan: &Plan, needed: &Expression<NodeId>) -> Result<f64, String> {
    let node = |node: &NodeId| plan.nodes.get(node.0 as usize);
    let failure_of = |id: &NodeId| node(id).and_then(|node| node.failure).unwrap_or(0.0);
    let zone_of = |id: &NodeId| node(id).and_then(|node| node.zone);
    let zones: Vec<f64> = plan.zones.iter().map(|zone| zone.failure.unwrap_or(0.0)).collect();
    let result = needed.unavailability_in_zones(failure_of, zone_of, &zones);
    result.map_err(|error| error.to_string())
}
