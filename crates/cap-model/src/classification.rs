//! Classifications of availability, latency and consistency.
//!
//! Each classification applies to one operation, under one partition *shape* (set of working
//! links), for the clients on one side of the partition. None applies to a whole system, and "CA"
//! is not an option.

use core::fmt;

use transport::NodeId;

use crate::{Settings, Shape, Side};

/// Which clients on one side of a partition get responses to an operation.
///
/// This is availability in the sense of the CAP theorem: non-failed nodes respond eventually, which
/// here means within `Settings::horizon_ns`. It is not the fraction of requests served within a
/// deadline.
///
/// ```
/// use cap_model::Side;
/// use cap_model::measure::Availability;
/// use cap_model::transport::NodeId;
/// let only = Availability::LeaderBound(NodeId(2));
/// assert_eq!(only.to_string(), "leader-bound n2");
/// assert!(Availability::Total > only && only > Availability::None);
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Availability {
    /// No client on this side gets a response.
    None,
    /// Only this node responds, although another node on the side has the same links. The cause is
    /// therefore its role.
    LeaderBound(NodeId),
    /// Only these nodes of the side respond. A single node is reported this way if no other has its
    /// links, like the centre of a star.
    Partly(Side),
    /// Every node on this side responds, but some node on another side does not.
    Side(Side),
    /// Sticky availability: every node responds, but a client that switches nodes may miss its own
    /// updates.
    Sticky,
    /// Total availability: every node responds, and a client sees its own updates on any node.
    Total,
}

impl Availability {
    /// Classifies one side from its responding nodes. `is_sticky` is whether a client that switches
    /// nodes may miss its own updates: see [`Measurement`](crate::measure::Measurement).
    pub(crate) fn of_side(side: Side, answering: Side, shape: &Shape, is_sticky: bool) -> Self {
        Self::of_answering(side, answering, shape.nodes(), is_sticky, |node| {
            has_equal(node, side, shape)
        })
    }

    /// Like `of_side`, without a shape. `has_equal` returns whether another node of the side has
    /// every link of the given node.
    pub(crate) fn of_answering(
        side: Side,
        answering: Side,
        nodes: u32,
        is_sticky: bool,
        has_equal: impl FnOnce(NodeId) -> bool,
    ) -> Self {
        let responders = Side::from_bits(side.bits() & answering.bits());
        if responders.is_empty() {
            return Self::None;
        }
        if responders == side {
            return match (answering.len() == nodes, is_sticky) {
                (false, _) => Self::Side(side),
                (true, true) => Self::Sticky,
                (true, false) => Self::Total,
            };
        }

        // A single responder is leader-bound only if its links do not explain why it responds.
        match (responders.len(), responders.nodes().next()) {
            (1, Some(node)) if has_equal(node) => Self::LeaderBound(node),
            _ => Self::Partly(responders),
        }
    }
}

/// Whether another node of the side has every link that `node` has.
fn has_equal(node: NodeId, side: Side, shape: &Shape) -> bool {
    let has_its_links = |other: NodeId| {
        let is_third_node = |&any: &NodeId| any != node && any != other;
        let mut third_nodes = (0..shape.nodes()).map(NodeId).filter(is_third_node);
        third_nodes.all(|any| {
            (shape.works(other, any) || !shape.works(node, any))
                && (shape.works(any, other) || !shape.works(any, node))
        })
    };
    let mut others = side.nodes().filter(|&other| other != node);
    others.any(has_its_links)
}

impl fmt::Display for Availability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("none"),
            Self::LeaderBound(node) => write!(f, "leader-bound {node}"),
            Self::Partly(nodes) => write!(f, "only {nodes}"),
            Self::Side(side) => write!(f, "side {side}"),
            Self::Sticky => f.write_str("sticky"),
            Self::Total => f.write_str("total"),
        }
    }
}

/// The latency of a response, and the number of link delays in it.
///
/// ```
/// use cap_model::measure::Latency;
/// use cap_model::Settings;
/// let settings = Settings { link_delay_ns: 1_000_003, ..Settings::default() };
/// assert_eq!(Latency::new(0, &settings).to_string(), "local");
/// assert_eq!(Latency::new(2_000_006, &settings).to_string(), "2 delays");
/// assert_eq!(Latency::new(152_000_000, &settings).to_string(), "152.000 ms");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Latency {
    /// The time from the first request to the response, in nanoseconds.
    pub ns: u64,
    /// The latency in link delays, if it is an exact multiple. `None` means that a timer, a retry
    /// pause or a disk contributed.
    pub link_delays: Option<u64>,
}

impl Latency {
    /// The latency of `ns` under these settings.
    #[must_use]
    pub fn new(ns: u64, settings: &Settings) -> Self {
        let delay_ns = settings.link_delay_ns.max(1);
        let link_delays = ns.is_multiple_of(delay_ns).then_some(ns / delay_ns);
        Self { ns, link_delays }
    }
}

impl fmt::Display for Latency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.link_delays {
            Some(0) => f.write_str("local"),
            Some(1) => f.write_str("1 delay"),
            Some(delays) => write!(f, "{delays} delays"),
            None => {
                let micros = self.ns / 1_000;
                write!(f, "{}.{:03} ms", micros / 1_000, micros % 1_000)
            }
        }
    }
}

/// Whether observations see the updates that completed before them.
///
/// ```
/// use cap_model::measure::Consistency;
/// assert!(Consistency::Linearizable < Consistency::Lagging);
/// assert!(Consistency::Lagging < Consistency::Stale);
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Consistency {
    /// Every pair of update and observation was linearizable.
    Linearizable,
    /// Some immediate observation was not linearizable, but all were after the settling time.
    Lagging,
    /// Some observation was not linearizable, even after the settling time.
    Stale,
}

impl fmt::Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Linearizable => "linearizable",
            Self::Lagging => "lagging",
            Self::Stale => "stale",
        })
    }
}
