//! Delay sensitivity: how an operation's latency grows with network delay (the "else" half of
//! PACELC).
//!
//! # Method
//!
//! 1. Delays are injected once the cluster is ready, for example after it has elected a leader. It
//!    then idles for `Settings::settle_ns`, so that earlier messages arrive. When delays within
//!    zones are measured, links between zones have the maximum delay. Otherwise a remote zone could
//!    unrealistically provide the nearest quorum.
//! 2. The client at each node may use any node. Its latency is the response time, plus a round trip
//!    if a node other than its own responds.
//! 3. A client's *slope* is its latency increase divided by the delay increase, from the smallest
//!    to the largest injected delay. Clients are compared by slope, not by latency, because latency
//!    includes the search for a node that responds.
//! 4. The median is by nearest rank: position (n + 1) / 2 of `n`, rounded down. If the slope is the
//!    same between all successive delays (`is_straight`), latency is linear in the delay. This
//!    shows that only messages contribute to it, and no timer.

use alloc::vec::Vec;
use core::fmt;

use objects::Model;
use transport::NodeId;

use crate::client::Client;
use crate::pacelc::early::{self, Early};
use crate::shape::index;
use crate::{Adversary, CapError, Harness, Operation, Side, Subject};

/// The default injected delays: 0, 2.000003, 5.000011 and 11.000027 ms. They avoid multiples of
/// common timers.
pub const STEPS_NS: [u64; 4] = [0, 2_000_003, 5_000_011, 11_000_027];
/// The maximum number of delays in an injection.
const STEPS_MAX: usize = 16;
/// The longest injected delay: a minute.
const STEP_NS_MAX: u64 = 60_000_000_000;

/// The links to slow down, and the delays to inject.
///
/// ```
/// use cap_model::{CapError, pacelc::Injection};
/// // Nodes 0 and 1 in one zone, node 2 in another; 0, 10 and 30 ms between the zones.
/// let injection = Injection::new(&[0, 0, 1], &[0, 10_000_000, 30_000_000])?;
/// assert_eq!(injection.nodes(), 3);
/// assert_eq!(Injection::new(&[0], &[5]), Err(CapError::NoSlope { steps: vec![5] }));
/// # Ok::<(), CapError>(())
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Injection {
    /// The zone of each node.
    zones: Vec<u32>,
    /// The delays in nanoseconds, in addition to the link's own, ascending.
    steps_ns: Vec<u64>,
}

/// The "else" half of PACELC: the cost of one operation without a partition.
///
/// ```
/// # use cap_model::pacelc::{ElseChoice, Injection, Order, derive};
/// # use cap_model::{Adversary, Settings, sample::SampleStore};
/// # let subject = SampleStore::majority(3)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// // Two of the three nodes are in one zone: the median client has its majority there.
/// let injection = Injection::new(&[0, 0, 1], &[0, 10_000_000])?;
/// let derivation = derive(&adversary, &injection)?;
/// let write = &derivation.claims[0].otherwise;
/// assert_eq!((write.choice(), write.order()), (ElseChoice::Latency, Some(Order::Zone)));
/// let across = write.across.as_ref().unwrap();
/// assert_eq!(across.median.to_string(), "0");
/// assert_eq!(across.greatest.to_string(), "2"); // a round trip, for the client at node 2
/// assert_eq!(write.inside.as_ref().unwrap().median.to_string(), "2");
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct ElseHalf<M: Model> {
    /// The sensitivity to delays between zones, or `None` if some client got no response.
    pub across: Option<Sensitivity>,
    /// The sensitivity to delays inside zones. It is also `None` if no zone has two nodes.
    pub inside: Option<Sensitivity>,
    /// Whether every node is in a separate zone.
    is_flat: bool,
    /// A linearizability violation that occurred without a partition.
    pub early: Option<Early<M>>,
}

/// The effect of injected delays on the latency of one operation.
///
/// ```
/// # use cap_model::pacelc::{Injection, derive};
/// # use cap_model::{Adversary, Settings, sample::SampleStore};
/// # let subject = SampleStore::majority(3)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// let derivation = derive(&adversary, &Injection::uniform(3)?)?;
/// let read = derivation.claims[1].otherwise.across.as_ref().unwrap();
/// assert_eq!(read.median.value(), 2.0);
/// assert!(read.is_straight);
/// assert_eq!(read.points[0].median_ns, 2_000_006);
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sensitivity {
    /// The measurements at each injected delay.
    pub points: Vec<Point>,
    /// The slope of the least affected client.
    pub least: Slope,
    /// The slope of the median client.
    pub median: Slope,
    /// The slope of the most affected client.
    pub greatest: Slope,
    /// Whether the median latency is linear in the injected delay.
    pub is_straight: bool,
}

/// The latencies of three clients at one injected delay, in nanoseconds. The three are chosen by
/// their slopes, so a less affected client can still be slower.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Point {
    /// The injected delay.
    pub injected_ns: u64,
    /// The latency of the least affected client.
    pub least_ns: u64,
    /// The latency of the median client.
    pub median_ns: u64,
    /// The latency of the most affected client.
    pub greatest_ns: u64,
}

/// The ratio of a latency increase to the delay increase that caused it.
///
/// ```
/// use cap_model::pacelc::Slope;
/// let slope = Slope { rise_ns: 3, run_ns: 2 };
/// assert_eq!((slope.value(), slope.to_string().as_str()), (1.5, "1.500"));
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Slope {
    /// The latency increase.
    pub rise_ns: i64,
    /// The delay increase.
    pub run_ns: u64,
}

/// The choice between latency and consistency that an operation makes without a partition.
///
/// ```
/// use cap_model::pacelc::{ElseChoice, Slope};
/// assert_eq!(ElseChoice::Consistency.to_string(), "EC");
/// assert_eq!(ElseChoice::Between(Slope { rise_ns: 1, run_ns: 4 }).to_string(), "0.250");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum ElseChoice {
    /// `EL`: it does not wait for the network.
    Latency,
    /// `EC`: it waits for at least one delay.
    Consistency,
    /// The slope is between 0 and 1.
    Between(Slope),
    /// `-`: some client got no response, or the cluster has a single node.
    Unknown,
}

/// The asymptotic latency of an operation in terms of network delay (Kleppmann 2015).
///
/// ```
/// assert_eq!(cap_model::pacelc::Order::Wide.to_string(), "O(d_wan)");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Order {
    /// It does not grow with any delay.
    Constant,
    /// It grows with the delays inside a zone.
    Zone,
    /// It grows with the delays of all links, if there are no zones.
    Link,
    /// It grows with the delays between zones.
    Wide,
}

/// The measurements of both operations on the connected cluster.
pub(super) struct Measurements<M: Model> {
    across: Option<[Sensitivity; 2]>,
    inside: Option<[Sensitivity; 2]>,
    is_flat: bool,
    early: [Option<Early<M>>; 2],
}

impl Injection {
    /// Injects delays on the links between zones, and then separately on those inside zones.
    ///
    /// # Errors
    ///
    /// `zones` is empty; there are fewer than 2 or more than 16 delays; or the delays are not
    /// ascending, or exceed a minute.
    pub fn new(zones: &[u32], steps_ns: &[u64]) -> Result<Self, CapError> {
        if zones.is_empty() {
            return Err(CapError::NoNodes);
        }

        let is_ascending = steps_ns.windows(2).all(|pair| match pair {
            [less, more] => less < more,
            _ => false,
        });
        let is_valid_count = (2..=STEPS_MAX).contains(&steps_ns.len());
        if !is_ascending || !is_valid_count || steps_ns.iter().any(|&step| step > STEP_NS_MAX) {
            let steps = steps_ns.to_vec();
            return Err(CapError::NoSlope { steps });
        }
        Ok(Self { zones: zones.to_vec(), steps_ns: steps_ns.to_vec() })
    }

    /// Puts every node in a separate zone, with the delays [`STEPS_NS`].
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`.
    pub fn uniform(nodes: u32) -> Result<Self, CapError> {
        Side::all(nodes)?;
        let zones: Vec<u32> = (0..nodes).collect();
        Self::new(&zones, &STEPS_NS)
    }

    /// The number of nodes.
    #[must_use]
    pub const fn nodes(&self) -> usize {
        self.zones.len()
    }

    fn is_across(&self, from: NodeId, to: NodeId) -> bool {
        self.zones.get(index(from)) != self.zones.get(index(to))
    }

    /// Whether any link is between zones (if `is_across`) or inside a zone (otherwise).
    fn has_links(&self, is_across: bool) -> bool {
        let nodes = || (0..).map(NodeId).take(self.zones.len());
        nodes()
            .any(|one| nodes().any(|other| one != other && self.is_across(one, other) == is_across))
    }
}

pub(super) fn measure<S: Subject>(
    adversary: &Adversary<'_, S>,
    injection: &Injection,
) -> Result<Measurements<S::Model>, CapError> {
    let nodes = adversary.base().shape().nodes();
    if u32::try_from(injection.nodes()) != Ok(nodes) {
        let zones = injection.nodes();
        return Err(CapError::ZonesMismatch { zones, nodes });
    }

    // With a longer delay, a slow response could be mistaken for unavailability.
    let horizon_ns = adversary.base().settings().horizon_ns;
    let longest_ns = injection.steps_ns.last().copied().unwrap_or(0);
    if longest_ns > horizon_ns / 4 {
        let steps = injection.steps_ns.clone();
        return Err(CapError::NoSlope { steps });
    }

    let is_flat = !injection.has_links(false);
    let measure_links = |is_across| -> Result<Option<[Sensitivity; 2]>, CapError> {
        if !injection.has_links(is_across) {
            return Ok(None);
        }
        measure_sensitivity(adversary.base(), injection, is_across)
    };
    let (across, inside) = (measure_links(true)?, measure_links(false)?);
    Ok(Measurements { early: early::measure(adversary)?, across, inside, is_flat })
}

/// Measures both operations at every injected delay.
fn measure_sensitivity<S: Subject>(
    base: &Harness<'_, S>,
    injection: &Injection,
    is_across: bool,
) -> Result<Option<[Sensitivity; 2]>, CapError> {
    let longest_ns = injection.steps_ns.last().copied().unwrap_or(0);
    let mut steps = [Vec::new(), Vec::new()];
    for &injected_ns in &injection.steps_ns {
        let mut slow = base.clone();
        slow.delay_links(|from, to| {
            if from == to {
                0
            } else if injection.is_across(from, to) == is_across {
                injected_ns
            } else if is_across {
                0
            } else {
                longest_ns
            }
        });

        // Let the messages that were sent with the old delays arrive.
        let settled = slow.now().plus_nanos(slow.settings().settle_ns.max(1));
        slow.run_until(settled)?;

        for (operation, steps) in Operation::BOTH.into_iter().zip(&mut steps) {
            let Some(latencies_ns) = latencies(&slow, operation)? else {
                return Ok(None);
            };
            steps.push(Step { injected_ns, latencies_ns });
        }
    }
    Ok(Some(steps.map(|steps| Sensitivity::of(&steps))))
}

/// The latencies of all clients at one injected delay, indexed by node.
struct Step {
    injected_ns: u64,
    latencies_ns: Vec<u64>,
}

/// The latency of the client at each node, or `None` if any client gets no response.
fn latencies<S: Subject>(
    harness: &Harness<'_, S>,
    operation: Operation,
) -> Result<Option<Vec<u64>>, CapError> {
    let reach = Side::all(harness.shape().nodes())?;
    let mut latencies = Vec::new();
    for home in reach.nodes() {
        let client = Client { home, reach };
        let Ok(answered) = client.execute(&mut harness.clone(), operation)? else {
            return Ok(None);
        };

        let request_ns = harness.delay_ns(home, answered.node);
        let response_ns = harness.delay_ns(answered.node, home);
        let round_trip_ns = request_ns.saturating_add(response_ns);
        latencies.push(answered.latency_ns().saturating_add(round_trip_ns));
    }
    Ok(Some(latencies))
}

impl<M: Model> Measurements<M> {
    /// Splits the results into those of the update and those of the observation.
    pub(super) fn halves(self) -> [ElseHalf<M>; 2] {
        let both = |both: Option<[Sensitivity; 2]>| match both {
            Some([update, observe]) => [Some(update), Some(observe)],
            None => [None, None],
        };
        let [across_update, across_observe] = both(self.across);
        let [inside_update, inside_observe] = both(self.inside);
        let [early_update, early_observe] = self.early;

        let half =
            |across, inside, early| ElseHalf { across, inside, is_flat: self.is_flat, early };
        [
            half(across_update, inside_update, early_update),
            half(across_observe, inside_observe, early_observe),
        ]
    }
}

impl Sensitivity {
    /// Computes the sensitivity from measurements in ascending order of delay.
    fn of(steps: &[Step]) -> Self {
        let clients = steps.first().map_or(0, |step| step.latencies_ns.len());
        let latency_ns = |step: &Step, client: usize| {
            let latency = step.latencies_ns.get(client);
            latency.copied().unwrap_or(0)
        };
        let between = |one: &Step, other: &Step, client| {
            let at = |step: &Step| (step.injected_ns, latency_ns(step, client));
            Slope::between(at(one), at(other))
        };
        let slope = |client| match (steps.first(), steps.last()) {
            (Some(first), Some(last)) => between(first, last, client),
            _ => Slope::FLAT,
        };

        // All slopes have the same denominator, so comparing the numerators is enough.
        let mut by_slope: Vec<usize> = (0..clients).collect();
        by_slope.sort_by_key(|&client| slope(client).rise_ns);
        let last = clients.saturating_sub(1);
        let [least, median, greatest] =
            [0, last / 2, last].map(|rank| by_slope.get(rank).copied().unwrap_or(0));

        let is_straight = steps.windows(2).all(|pair| match pair {
            [one, other] => between(one, other, median).is_equal(slope(median)),
            _ => true,
        });

        let point = |step: &Step| Point {
            injected_ns: step.injected_ns,
            least_ns: latency_ns(step, least),
            median_ns: latency_ns(step, median),
            greatest_ns: latency_ns(step, greatest),
        };
        Self {
            points: steps.iter().map(point).collect(),
            least: slope(least),
            median: slope(median),
            greatest: slope(greatest),
            is_straight,
        }
    }
}

impl Slope {
    const FLAT: Self = Self { rise_ns: 0, run_ns: 1 };

    fn between(first: (u64, u64), last: (u64, u64)) -> Self {
        let rise = i128::from(last.1) - i128::from(first.1);
        Self {
            rise_ns: i64::try_from(rise).unwrap_or(i64::MAX),
            run_ns: last.0.saturating_sub(first.0).max(1),
        }
    }

    fn is_equal(self, other: Self) -> bool {
        let one = i128::from(self.rise_ns) * i128::from(other.run_ns);
        one == i128::from(other.rise_ns) * i128::from(self.run_ns)
    }

    /// The slope as a number.
    #[must_use]
    pub fn value(self) -> f64 {
        self.rise_ns as f64 / self.run_ns.max(1) as f64
    }

    /// Whether an operation favours latency or consistency for a client with this slope.
    ///
    /// ```
    /// use cap_model::pacelc::{ElseChoice, Slope};
    /// // One round trip.
    /// assert_eq!(Slope { rise_ns: 20, run_ns: 10 }.choice(), ElseChoice::Consistency);
    /// assert_eq!(Slope { rise_ns: 0, run_ns: 10 }.choice(), ElseChoice::Latency);
    /// ```
    #[must_use]
    pub const fn choice(self) -> ElseChoice {
        if self.rise_ns == 0 {
            ElseChoice::Latency
        } else if self.rise_ns as i128 >= self.run_ns as i128 {
            ElseChoice::Consistency
        } else {
            ElseChoice::Between(self)
        }
    }
}

impl<M: Model> ElseHalf<M> {
    /// Whether the operation favours latency or consistency for the median client.
    #[must_use]
    pub const fn choice(&self) -> ElseChoice {
        match &self.across {
            Some(across) => across.median.choice(),
            None => ElseChoice::Unknown,
        }
    }

    /// The growth of the median client's latency; `None` if it was not measured.
    #[must_use]
    pub fn order(&self) -> Option<Order> {
        let grows = |sensitivity: &Sensitivity| sensitivity.median.rise_ns != 0;
        let across = self.across.as_ref()?;
        Some(if grows(across) && self.is_flat {
            Order::Link
        } else if grows(across) {
            Order::Wide
        } else if self.inside.as_ref().is_some_and(grows) {
            Order::Zone
        } else {
            Order::Constant
        })
    }
}

impl fmt::Display for Slope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let run = i128::from(self.run_ns.max(1));
        let rise = i128::from(self.rise_ns);
        if rise % run == 0 { write!(f, "{}", rise / run) } else { write!(f, "{:.3}", self.value()) }
    }
}

impl fmt::Display for ElseChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Latency => f.write_str("EL"),
            Self::Consistency => f.write_str("EC"),
            Self::Between(slope) => write!(f, "{slope}"),
            Self::Unknown => f.write_str("-"),
        }
    }
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Constant => "O(0)",
            Self::Zone => "O(d_zone)",
            Self::Link => "O(d)",
            Self::Wide => "O(d_wan)",
        })
    }
}

impl<M: Model> fmt::Display for ElseHalf<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Some(across), Some(order)) = (&self.across, self.order()) else {
            return f.write_str("delay sensitivity was not measured");
        };
        write!(
            f,
            "{order}: for the median client {} ms more for each ms of delay ({} to {})",
            across.median, across.least, across.greatest
        )?;
        if let Some(early) = &self.early {
            write!(f, "; {early}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    /// Clients by node, each with its base latency and the number of delays that it waits for.
    fn sensitivity(clients: &[(u64, u64)]) -> Sensitivity {
        let step = |injected_ns| Step {
            injected_ns,
            latencies_ns: clients
                .iter()
                .map(|(base_ns, hops)| base_ns + hops * injected_ns)
                .collect(),
        };
        Sensitivity::of(&[step(0), step(10), step(1_000)])
    }

    // A client that tries the leader last has the highest latency, even if no injected delay
    // affects it.
    #[test]
    fn clients_are_ranked_by_slope_not_latency() {
        let original = sensitivity(&[(40_000, 2), (20_000, 2), (0, 0), (80_000, 0), (60_000, 2)]);
        let slopes =
            |of: &Sensitivity| [of.least, of.median, of.greatest].map(|slope| slope.to_string());
        assert_eq!(slopes(&original), ["0", "2", "2"]);
        assert!(original.is_straight);

        // The same clients, but they try the nodes in a different order.
        let reordered = sensitivity(&[(0, 0), (20_000, 0), (40_000, 2), (60_000, 2), (80_000, 2)]);
        assert_eq!(slopes(&reordered), slopes(&original));
        let least_latencies = original.points.iter().map(|point| point.least_ns);
        assert_eq!(least_latencies.collect::<Vec<_>>(), [0, 0, 0]);
    }
}
