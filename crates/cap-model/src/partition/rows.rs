//! Rows of the partition matrix. Each predicts the availability and consistency of one operation,
//! for the clients on one side of a partition.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use objects::Consistency;
use transport::NodeId;

use super::attainable::attainable;
use super::evidence::Asked;
use super::links::{Links, bit};
use super::rules::{Answers, Rules};
use super::succession::outage;
use super::{Because, Outage, PartitionError, Protocol};
use crate::{Availability, Operation, Shape, ShapeKind, Side};

/// The availability and consistency of one operation, for the clients on one side of a shape.
///
/// ```
/// use cap_model::partition::{Leadership, Protocol, rows};
/// use cap_model::measure::Availability;
/// use cap_model::{Operation, Shape, Side};
/// use quorum::QuorumSystem;
/// use transport::NodeId;
/// let quorums = QuorumSystem::majority((0..5).map(NodeId))?;
/// let raft = Protocol::Leader(Leadership::new(quorums, NodeId(0))?);
/// // The leader and one other node are cut off: another node leads.
/// let lost = Side::of([NodeId(0), NodeId(1)])?;
/// let rows = rows(&raft, &Shape::split(5, lost)?)?;
/// assert_eq!(rows[0].availability, Availability::None);
/// assert_eq!(rows[0].because.to_string(), "{n0 n1} only follow: one of {n2 n3 n4} leads");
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
    /// The steady-state availability. If several nodes may become leader, it names the first that
    /// differs from the others only by its role, or else the first.
    pub availability: Availability,
    /// The strongest non-transactional model that the protocol provides on this side, across keys,
    /// for sticky clients and without node failures. `None` if no client is served, or no model
    /// applies.
    pub model: Option<Consistency>,
    /// The strongest models that any protocol could provide with the same availability. None of
    /// them implies another. Empty if no client is served.
    pub attainable: &'static [Consistency],
    /// The possible leaders: the old leader, or all nodes of which one will be elected. Empty if
    /// there is no leader.
    pub leaders: Side,
    /// Whether another node than the old leader answers, after an election.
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
    pub because: Because,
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
    let answers = rules.answers(&links);
    let change = match outage(protocol, &links, &answers) {
        Err(PartitionError::SplitVotes { split, .. }) => Err(split),
        known => Ok(known?),
    };
    let mut rows = Vec::new();
    let sides = shape.sides();
    for operation in Operation::BOTH {
        for &side in &sides {
            let asked = Asked {
                protocol,
                rules: &rules,
                links: &links,
                answers: &answers,
                operation,
                side,
            };
            rows.push(row((shape, &sides), &asked, change));
        }
    }
    Ok(rows)
}

/// `change` is the duration of the leader change, if there is one, or the probability that an
/// election has no winner.
fn row(
    (shape, sides): (&Shape, &[Side]),
    asked: &Asked<'_>,
    change: Result<Option<Outage>, f64>,
) -> Row {
    let (answers, side) = (asked.answers, asked.side);
    let availability = availability(asked.protocol, asked.links, answers, asked.operation, side);
    let is_answered = availability != Availability::None;
    Row {
        shape: shape.to_string(),
        kind: shape.kind(),
        operation: asked.operation,
        side,
        availability,
        model: if is_answered { model(asked) } else { None },
        attainable: attainable(asked.operation, (side, sides), availability, answers),
        leaders: Side::from_bits(answers.leaders),
        is_leader_changed: is_answered && answers.is_changed,
        last_answer: last_answer(asked),
        lease_ms: lease_ms(asked),
        outage: change.ok().flatten().filter(|_| is_answered),
        split_votes: change.err().filter(|_| is_answered),
        because: asked.because(),
    }
}

/// The availability on a side.
pub(super) fn availability(
    protocol: &Protocol,
    links: &Links,
    answers: &Answers,
    operation: Operation,
    side: Side,
) -> Availability {
    let answering = Side::from_bits(answers.of(operation));
    let nodes = u32::try_from(links.nodes()).unwrap_or(u32::MAX);
    Availability::of_answering(side, answering, nodes, !protocol.is_meeting(), |node| {
        links.has_equal(node, side)
    })
}

/// The model that the protocol keeps; see the variants of [`Protocol`] for its operation.
fn model(asked: &Asked<'_>) -> Option<Consistency> {
    let protocol = asked.protocol;
    if asked.links.nodes() == 1 {
        return Some(Consistency::Linearizable);
    }
    match protocol {
        // Later operations meet the quorum of every operation that has ended.
        Protocol::Register(_) | Protocol::Leader(_) | Protocol::Chain(_) => {
            Some(Consistency::Linearizable)
        }
        // An old leader that reads too long serves an old prefix of the one log.
        Protocol::Lease { are_clock_rates_bounded, .. } => Some(if *are_clock_rates_bounded {
            Consistency::Linearizable
        } else {
            Consistency::Sequential
        }),
        // A node's own copy only rises, so clients see their own writes and never go back. Two
        // writes in progress can be seen in either order.
        Protocol::WriteAll(_) => Some(Consistency::ReadYourWrites),
        // Nothing is written back: a client can go back from a write that is in progress. It meets
        // its own completed ones if quorums intersect …
        Protocol::Quorum(_) => Some(Consistency::ReadYourWrites),
        // … or if its node counts itself.
        Protocol::Partial { replicas, .. } => {
            let answered = asked.answers.of(asked.operation) & asked.side.bits();
            let counts_itself = answered & !replicas.bits() == 0;
            (protocol.is_meeting() || counts_itself).then_some(Consistency::ReadYourWrites)
        }
        // One order of versions, each after its dependencies.
        Protocol::Local { is_causal: true, .. } => Some(Consistency::CausalConvergence),
        Protocol::Local { .. } => Some(Consistency::ReadYourWrites),
    }
}

/// The last answer exists only for updates, and only if the successor has the old leader both ways.
fn last_answer(asked: &Asked<'_>) -> Option<NodeId> {
    let leader = asked.protocol.leadership()?.leader();
    let place = leader.0 as usize;
    let is_deposed = asked.answers.is_changed && asked.operation == Operation::Update;
    let is_told = asked.links.mutual(place) & asked.answers.leaders != 0;
    (is_deposed && asked.side.contains(leader) && is_told).then_some(leader)
}

/// The lease matters only for reads, and only on the side of a leader that does not stay.
fn lease_ms(asked: &Asked<'_>) -> Option<f64> {
    match asked.protocol {
        Protocol::Lease { leadership, lease_ms, .. }
            if asked.operation == Operation::Observe
                && asked.answers.is_changed
                && asked.side.bits() & bit(leadership.leader().0 as usize) != 0 =>
        {
            Some(*lease_ms)
        }
        _ => None,
    }
}
