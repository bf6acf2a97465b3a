//! Rows of the partition matrix. Each predicts the availability and consistency of one operation,
//! for the clients on one side of a partition.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use objects::Consistency;
use transport::NodeId;

use super::attainable::attainable;
use super::evidence::RowContext;
use super::links::{Links, bit};
use super::rules::{Responders, Rules};
use super::succession::outage;
use super::{Explanation, Outage, PartitionError, Protocol};
use crate::measure::Availability;
use crate::{Operation, Shape, ShapeKind, Side};

/// The availability and consistency of one operation, for the clients on one side of a shape.
///
/// ```
/// use cap_model::measure::Availability;
/// use cap_model::partition::{Leadership, Protocol, rows};
/// use cap_model::quorum::QuorumSystem;
/// use cap_model::transport::NodeId;
/// use cap_model::{Operation, Shape, Side};
/// let quorums = QuorumSystem::majority((0..5).map(NodeId))?;
/// let raft = Protocol::Leader(Leadership::new(quorums, NodeId(0))?);
/// // The leader and one follower are isolated, so the majority elects a new leader.
/// let lost = Side::of([NodeId(0), NodeId(1)])?;
/// let rows = rows(&raft, &Shape::split(5, lost)?)?;
/// assert_eq!(rows[0].availability, Availability::None);
/// assert_eq!(rows[0].because.to_string(), "{n0 n1} are followers: one of {n2 n3 n4} leads");
/// assert_eq!((rows[1].operation, rows[1].side), (Operation::Update, lost.complement(5)));
/// assert_eq!(rows[1].availability, Availability::LeaderBound(NodeId(2)));
/// assert_eq!(rows[1].leaders, lost.complement(5));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The name of the shape.
    pub shape: String,
    /// The kind of the shape.
    pub kind: ShapeKind,
    /// The operation: an update or an observation.
    pub operation: Operation,
    /// The side of the clients.
    pub side: Side,
    /// The steady-state availability. If several nodes may become leader, this reports the first
    /// one whose links another node on its side also has. If there is no such node, it reports the
    /// first possible leader.
    pub availability: Availability,
    /// The strongest non-transactional model that the protocol provides on this side, across keys,
    /// for sticky clients and without node failures. `None` if no client is served, or no model
    /// applies.
    pub model: Option<Consistency>,
    /// The strongest models that any protocol could provide with the same availability. None of
    /// them implies another. Empty if no client is served.
    pub attainable: &'static [Consistency],
    /// The possible leaders: the old leader if it stays, or else all electable nodes. Empty if
    /// there is no leader.
    pub leaders: Side,
    /// Whether a newly elected leader serves this side.
    pub is_leader_changed: bool,
    /// The deposed leader, if it is on this side and has a two-way link to a possible successor.
    /// The successor may commit its last proposal, so it may respond once more.
    /// [`availability`](Self::availability) does not count that response.
    pub last_answer: Option<NodeId>,
    /// The maximum time for which a deposed leader keeps serving reads under its lease.
    pub lease_ms: Option<f64>,
    /// The failover time, if the leader must change and the timing is known. See
    /// [`LeaderChange`](super::LeaderChange).
    pub outage: Option<Outage>,
    /// The probability that an election has no winner, if it is so high that the outage has no
    /// percentiles. Use a wider range for the election timeout then.
    pub split_votes: Option<f64>,
    /// The reasons.
    #[doc(alias = "explanation")]
    pub because: Explanation,
}

/// Computes the rows of a protocol in a shape: the update on each side, then the observation on
/// each side. O(nodes³ + nodes · (nodes + members)).
///
/// # Errors
///
/// An invalid protocol, or one with a replica that the shape does not have.
pub fn rows(protocol: &Protocol, shape: &Shape) -> Result<Vec<Row>, PartitionError> {
    let rules = Rules::new(protocol, shape.nodes())?;
    let links = Links::of(shape);
    let responders = rules.responders(&links);

    // Frequent split votes are reported in the rows, because the rest of the analysis still holds.
    let change = match outage(protocol, &links, &responders) {
        Err(PartitionError::SplitVotes { split, .. }) => Err(split),
        known => Ok(known?),
    };

    let mut rows = Vec::new();
    let sides = shape.sides();
    for operation in Operation::BOTH {
        for &side in &sides {
            let cx = RowContext {
                protocol,
                rules: &rules,
                links: &links,
                responders: &responders,
                operation,
                side,
            };
            rows.push(row((shape, &sides), &cx, change));
        }
    }
    Ok(rows)
}

/// `change` is the duration of the leader change, if there is one, or the probability that an
/// election has no winner.
fn row(
    (shape, sides): (&Shape, &[Side]),
    cx: &RowContext<'_>,
    change: Result<Option<Outage>, f64>,
) -> Row {
    let (responders, side) = (cx.responders, cx.side);
    let availability = availability(cx.protocol, cx.links, responders, cx.operation, side);
    let is_available = availability != Availability::None;

    Row {
        shape: shape.to_string(),
        kind: shape.kind(),
        operation: cx.operation,
        side,
        availability,
        model: if is_available { model(cx) } else { None },
        attainable: attainable(cx.operation, (side, sides), availability, responders),
        leaders: Side::from_bits(responders.leaders),
        is_leader_changed: is_available && responders.is_changed,
        last_answer: last_answer(cx),
        lease_ms: lease_ms(cx),
        outage: change.ok().flatten().filter(|_| is_available),
        split_votes: change.err().filter(|_| is_available),
        because: cx.because(),
    }
}

/// The availability on a side.
pub(super) fn availability(
    protocol: &Protocol,
    links: &Links,
    responders: &Responders,
    operation: Operation,
    side: Side,
) -> Availability {
    let answering = Side::from_bits(responders.of(operation));
    let nodes = u32::try_from(links.nodes()).unwrap_or(u32::MAX);
    Availability::of_answering(side, answering, nodes, !protocol.quorums_intersect(), |node| {
        links.has_equal(node, side)
    })
}

/// The consistency model that the protocol provides. The variants of [`Protocol`] describe the
/// protocols.
fn model(cx: &RowContext<'_>) -> Option<Consistency> {
    let protocol = cx.protocol;
    if cx.links.nodes() == 1 {
        return Some(Consistency::Linearizable);
    }

    match protocol {
        // The quorum of an operation intersects those of all completed operations.
        Protocol::Register(_) | Protocol::Leader(_) | Protocol::Chain(_) => {
            Some(Consistency::Linearizable)
        }
        // A deposed leader that overruns its lease serves a stale prefix of the same log.
        Protocol::Lease { are_clock_rates_bounded, .. } => Some(if *are_clock_rates_bounded {
            Consistency::Linearizable
        } else {
            Consistency::Sequential
        }),
        // The local version only increases, so clients read their own writes, and reads are
        // monotonic. Two concurrent writes can be seen in either order.
        Protocol::WriteAll(_) => Some(Consistency::ReadYourWrites),
        // Without write-back, a client may see a write in progress and then miss it. It sees its
        // own completed writes, because the quorums intersect.
        Protocol::Quorum(_) => Some(Consistency::ReadYourWrites),
        // Read-your-writes also holds if the client's node is part of each of its quorums.
        Protocol::Partial { replicas, .. } => {
            let answered = cx.responders.of(cx.operation) & cx.side.bits();
            let counts_itself = answered & !replicas.bits() == 0;
            (protocol.quorums_intersect() || counts_itself).then_some(Consistency::ReadYourWrites)
        }
        // Versions are totally ordered, consistently with their causal dependencies.
        Protocol::Local { is_causal: true, .. } => Some(Consistency::CausalConvergence),
        Protocol::Local { .. } => Some(Consistency::ReadYourWrites),
    }
}

/// Computes [`Row::last_answer`]. It applies only to updates, and only if a successor has a two-way
/// link to the old leader.
fn last_answer(cx: &RowContext<'_>) -> Option<NodeId> {
    let leader = cx.protocol.leadership()?.leader();
    let index = leader.0 as usize;
    let is_deposed = cx.responders.is_changed && cx.operation == Operation::Update;
    let reaches_successor = cx.links.mutual(index) & cx.responders.leaders != 0;
    (is_deposed && cx.side.contains(leader) && reaches_successor).then_some(leader)
}

/// The lease matters only for reads, and only on the side of a deposed leader.
fn lease_ms(cx: &RowContext<'_>) -> Option<f64> {
    match cx.protocol {
        Protocol::Lease { leadership, lease_ms, .. }
            if cx.operation == Operation::Observe
                && cx.responders.is_changed
                && cx.side.bits() & bit(leadership.leader().0 as usize) != 0 =>
        {
            Some(*lease_ms)
        }
        _ => None,
    }
}
