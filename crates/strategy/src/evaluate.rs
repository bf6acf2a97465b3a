//! Evaluation of a strategy's metrics from their definitions, independently of the solver.
//!
//! 1. A strategy is valid if its sets are quorums of the system, and the probabilities of each side
//!    (reads or writes) form a distribution.
//! 2. The load of a node is a sum over the quorums that contain it.
//! 3. The latency of a contacted set is the time at which the nodes that have responded form a
//!    quorum.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Debug;

use quorum::{QuorumSystem, Side};

use crate::error::Flaw;
use crate::optimum::{Metrics, Strategy};
use crate::question::{Costs, ReadFractions};

/// The tolerance for a sum of probabilities.
const SUM_TOLERANCE: f64 = 1e-9;

impl<N: Clone + Debug + Ord> Strategy<N> {
    /// Computes the metrics of the strategy. O(quorums × nodes × (nodes + read fractions)).
    ///
    /// # Errors
    ///
    /// A node's costs are invalid, a set is not a quorum, or the probabilities of a side do not
    /// form a distribution.
    ///
    /// ```
    /// use strategy::{Costs, ReadFractions, Strategy};
    /// use quorum::QuorumSystem;
    /// let system = QuorumSystem::majority(["a", "b", "c"])?;
    /// let strategy = Strategy {
    ///     reads: vec![(vec!["a", "b"], 1.0)],
    ///     writes: vec![(vec!["b", "c"], 0.5), (vec!["a", "c"], 0.5)],
    /// };
    /// let metrics = strategy.metrics(&system, |_| Costs::UNIT, &ReadFractions::one(0.5)?)?;
    /// assert_eq!((metrics.load, metrics.network_load), (0.75, 2.0));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn metrics(
        &self,
        system: &QuorumSystem<N>,
        costs_of: impl Fn(&N) -> Costs,
        read_fractions: &ReadFractions,
    ) -> Result<Metrics, Flaw<N>> {
        let costs = checked_costs(system, costs_of)?;
        let (reads, writes) = self.uses(system)?;

        let (mut load, mut capacity) = (0.0, 0.0);
        for &(fraction, weight) in read_fractions.parts() {
            let loads = reads.iter().zip(&writes).zip(&costs);
            let loads = loads.map(|((read, write), costs)| {
                fraction * read / costs.read_capacity
                    + (1.0 - fraction) * write / costs.write_capacity
            });
            let busiest = loads.fold(0.0, f64::max);
            load += weight * busiest;
            capacity += weight / busiest;
        }

        let (mut network_load, mut latency_ms) = (0.0, 0.0);
        for (side, quorums, share) in [
            (Side::Read, &self.reads, read_fractions.mean()),
            (Side::Write, &self.writes, 1.0 - read_fractions.mean()),
        ] {
            for (quorum, probability) in quorums {
                network_load += share * probability * quorum.len() as f64;
                latency_ms += share * probability * latency(system, side, quorum, &costs);
            }
        }
        Ok(Metrics { load, capacity, network_load, latency_ms })
    }

    /// Computes the load of each node at one read fraction, in seconds per operation. The maximum
    /// is the load of the strategy.
    ///
    /// # Errors
    ///
    /// As for [`metrics`](Self::metrics). Also fails if the read fraction is invalid.
    ///
    /// ```
    /// use strategy::{Costs, Strategy};
    /// use quorum::QuorumSystem;
    /// let system = QuorumSystem::majority(["a", "b", "c"])?;
    /// let strategy = Strategy {
    ///     reads: vec![(vec!["a", "b"], 1.0)],
    ///     writes: vec![(vec!["b", "c"], 1.0)],
    /// };
    /// let loads = strategy.loads(&system, |_| Costs::UNIT, 0.75)?;
    /// assert_eq!(loads, [("a", 0.75), ("b", 1.0), ("c", 0.25)]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn loads(
        &self,
        system: &QuorumSystem<N>,
        costs_of: impl Fn(&N) -> Costs,
        read_fraction: f64,
    ) -> Result<Vec<(N, f64)>, Flaw<N>> {
        if !(0.0..=1.0).contains(&read_fraction) {
            let fraction = read_fraction;
            return Err(Flaw::NotAReadFraction { fraction });
        }

        let costs = checked_costs(system, costs_of)?;
        let (reads, writes) = self.uses(system)?;
        let each = system.members().zip(reads.iter().zip(&writes)).zip(&costs);
        let loads = each.map(|((node, (read, write)), costs)| {
            let load = read_fraction * read / costs.read_capacity
                + (1.0 - read_fraction) * write / costs.write_capacity;
            (node.clone(), load)
        });
        Ok(loads.collect())
    }

    /// For each member, the probability that a read contacts it, and the probability that a write
    /// does.
    fn uses(&self, system: &QuorumSystem<N>) -> Result<(Vec<f64>, Vec<f64>), Flaw<N>> {
        let uses = |side, quorums: &[(Vec<N>, f64)]| {
            let members: Vec<&N> = system.members().collect();
            let mut uses = vec![0.0; members.len()];
            let mut sum = 0.0;
            for (quorum, probability) in quorums {
                if !(0.0..=1.0 + SUM_TOLERANCE).contains(probability) {
                    let probability = *probability;
                    return Err(Flaw::NotAProbability { side, probability });
                }
                sum += probability;
                checked_quorum(system, side, quorum)?;
                for node in quorum {
                    let index = members.binary_search(&node);
                    if let Some(used) = index.ok().and_then(|index| uses.get_mut(index)) {
                        *used += probability;
                    }
                }
            }

            if (sum - 1.0).abs() > SUM_TOLERANCE {
                return Err(Flaw::NotADistribution { side, sum });
            }
            Ok(uses)
        };
        Ok((uses(Side::Read, &self.reads)?, uses(Side::Write, &self.writes)?))
    }
}

/// Checks that the nodes are distinct members that form a quorum.
fn checked_quorum<N: Clone + Debug + Ord>(
    system: &QuorumSystem<N>,
    side: Side,
    quorum: &[N],
) -> Result<(), Flaw<N>> {
    let mut sorted: Vec<&N> = quorum.iter().collect();
    sorted.sort();
    for (node, next) in sorted.iter().zip(sorted.iter().skip(1)) {
        if node == next {
            let node = (*node).clone();
            return Err(Flaw::Repeated { side, node });
        }
    }

    if let Some(non_member) = quorum.iter().find(|node| !system.contains(node)) {
        let node = non_member.clone();
        return Err(Flaw::NotAMember { side, node });
    }
    if !is_quorum(system, side, |node| sorted.binary_search(&node).is_ok()) {
        let nodes = quorum.to_vec();
        return Err(Flaw::NotAQuorum { side, nodes });
    }
    Ok(())
}

pub(super) fn is_quorum<N>(
    system: &QuorumSystem<N>,
    side: Side,
    has: impl FnMut(&N) -> bool,
) -> bool {
    match side {
        Side::Read => system.is_read_quorum(has),
        Side::Write => system.is_write_quorum(has),
    }
}

/// The time at which the responses form a quorum. `costs` is in member order.
fn latency<N: Clone + Debug + Ord>(
    system: &QuorumSystem<N>,
    side: Side,
    quorum: &[N],
    costs: &[Costs],
) -> f64 {
    let members: Vec<&N> = system.members().collect();
    let index = |node| members.binary_search(&node).ok();
    let responses = quorum.iter().filter_map(|node| {
        let costs = costs.get(index(node)?)?;
        Some((node, costs.latency_ms))
    });
    let mut responses: Vec<(&N, f64)> = responses.collect();
    responses.sort_by(|one, other| one.1.total_cmp(&other.1));

    let mut responded: Vec<&N> = Vec::new();
    for (node, latency_ms) in responses {
        let index = responded.partition_point(|it| *it < node);
        responded.insert(index, node);
        if is_quorum(system, side, |node| responded.binary_search(&node).is_ok()) {
            return latency_ms;
        }
    }
    f64::INFINITY
}

/// The costs of the members, in order.
pub(super) fn checked_costs<N: Clone + Debug>(
    system: &QuorumSystem<N>,
    costs_of: impl Fn(&N) -> Costs,
) -> Result<Vec<Costs>, Flaw<N>> {
    let checked = system.members().map(|node| {
        let costs = costs_of(node);
        let is_capacity = |capacity: f64| Costs::CAPACITIES.contains(&capacity);
        let is_valid = is_capacity(costs.read_capacity)
            && is_capacity(costs.write_capacity)
            && Costs::LATENCIES_MS.contains(&costs.latency_ms);
        match is_valid {
            true => Ok(costs),
            false => Err(Flaw::NotACost { node: node.clone() }),
        }
    });
    checked.collect()
}

/// Returns a lower bound on the load of any strategy with unit capacities: the bound `max(1/c,
/// c/n)` of Naor and Wool (1998), extended to separate reads and writes.
///
/// Let `c` be the minimum quorum size of a side and `f` the read fraction. An operation contacts at
/// least `f · c(read) + (1 - f) · c(write)` nodes on average, spread over `n` nodes. Also, every
/// read intersects the smallest write quorum, so some node in it serves at least `1 / c(write)` of
/// the reads, and vice versa. O(1) for expressions.
///
/// # Errors
///
/// An invalid read fraction.
///
/// ```
/// use strategy::naor_wool_bound;
/// use quorum::QuorumSystem;
/// let majority = QuorumSystem::majority(0..5).unwrap();
/// assert_eq!(naor_wool_bound(&majority, 0.5)?, 0.6);
/// # Ok::<(), strategy::ReadFractionError>(())
/// ```
pub fn naor_wool_bound<N: Clone + Debug + Ord>(
    system: &QuorumSystem<N>,
    read_fraction: f64,
) -> Result<f64, crate::ReadFractionError> {
    let reads = ReadFractions::one(read_fraction)?.mean();
    let writes = 1.0 - reads;
    let read_size = system.size_min(Side::Read) as f64;
    let write_size = system.size_min(Side::Write) as f64;
    let shared = (reads * read_size + writes * write_size) / system.size() as f64;

    let reads_intersect = system.is_read_self_intersecting();
    // Sides that are too large for an expression are not assumed to be equal.
    let are_sides_equal = match (system.expression(Side::Read), system.expression(Side::Write)) {
        (Ok(reads), Ok(writes)) => reads == writes,
        _ => false,
    };
    let among_reads = writes + if reads_intersect { reads } else { 0.0 };
    let among_writes = reads + if reads_intersect && are_sides_equal { writes } else { 0.0 };
    Ok(shared.max(among_reads / read_size).max(among_writes / write_size))
}
