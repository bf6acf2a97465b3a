//! Witnesses: self-contained evidence of unavailability or of a linearizability violation.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::{self, Debug};

use objects::{Model, Operation as Recorded, Violation};
use transport::{NodeId, Time};

use crate::{Operation, Side};

/// Evidence that a system was either unavailable or not linearizable.
///
/// ```
/// use cap_model::transport::NodeId;
/// use cap_model::{Settings, Side, Witness, refute, sample::SampleStore};
/// let subject = SampleStore::majority(3)?;
/// let refutation = refute(&subject, Side::of([NodeId(0)])?, &Settings::default())?;
/// let Some(Witness::Unavailable(unanswered)) = refutation.cases[0].finding.witness() else { panic!() };
/// assert!(unanswered.is_quiescent); // no response can ever arrive
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub enum Witness<M: Model> {
    /// An operation got no response.
    Unavailable(Unanswered),
    /// Both operations completed, but their history is not linearizable.
    NotLinearizable(Box<Splice<M>>),
}

/// An operation that got no response.
///
/// ```
/// # use cap_model::{Settings, Side, Witness, refute, sample::SampleStore};
/// # use cap_model::transport::NodeId;
/// # let subject = SampleStore::majority(3)?;
/// # let refutation = refute(&subject, Side::of([NodeId(0)])?, &Settings::default())?;
/// # let Some(Witness::Unavailable(unanswered)) = refutation.cases[0].finding.witness() else { panic!() };
/// assert_eq!(
///     unanswered.to_string(),
///     "update by the client of n0 within {n0}: n0 was silent; the cluster is quiescent, so no response can arrive",
/// );
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Unanswered {
    /// The operation.
    pub operation: Operation,
    /// The client's own node, which it tried first.
    pub client: NodeId,
    /// The nodes that the client could reach.
    pub reach: Side,
    /// The outcome at each of these nodes, in the order in which the client tried them.
    pub attempts: Vec<NodeAttempts>,
    /// The time of the client's first request.
    pub from: Time,
    /// The time that the client waited: `Settings::horizon_ns`, or less if no response could
    /// arrive.
    pub waited_ns: u64,
    /// Whether it is proven that no response can ever arrive. Otherwise the request merely timed
    /// out.
    ///
    /// A proof requires that no message, timer or disk write is pending, and that every contacted
    /// node still holds the request. For a repeatable operation, every reachable node must have
    /// been contacted. A rejection is never a proof, because the next request may succeed.
    pub is_quiescent: bool,
}

/// The requests that a client sent to one node without success.
///
/// ```
/// use cap_model::evidence::{NodeAttempts, Outcome};
/// use cap_model::transport::NodeId;
/// let outcome = Outcome::Refused("not the leader".into());
/// let attempts = NodeAttempts { node: NodeId(1), times: 3, outcome };
/// assert_eq!(attempts.to_string(), "n1 (3 attempts) rejected it: not the leader");
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct NodeAttempts {
    /// The node.
    pub node: NodeId,
    /// The number of requests sent to the node, which may be zero.
    pub times: u32,
    /// The last outcome of these requests. It is [`Outcome::Silent`] if unavailability is proven.
    pub outcome: Outcome,
}

/// The outcome of a request that was not answered.
///
/// ```
/// assert_eq!(cap_model::evidence::Outcome::Silent.to_string(), "was silent");
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// There was no reply.
    Silent,
    /// The request was rejected, which counts as unavailable.
    Refused(String),
    /// The node reported that the outcome is unknown.
    Unknown(String),
}

/// A completed operation.
///
/// ```
/// # use cap_model::evidence::Finding;
/// # use cap_model::sample::SampleStore;
/// # use cap_model::{Settings, Side, Witness, refute};
/// # use cap_model::transport::NodeId;
/// # let subject = SampleStore::local(2)?;
/// # let refutation = refute(&subject, Side::of([NodeId(0)])?, &Settings::default())?;
/// # let Some(Witness::NotLinearizable(splice)) = refutation.cases[0].finding.witness() else { panic!() };
/// assert_eq!(splice.update.latency_ns(), 0);
/// assert_eq!(splice.update.node, NodeId(0));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Answered<O> {
    /// The operation.
    pub operation: Operation,
    /// The client's own node, which it tried first.
    pub client: NodeId,
    /// The node that responded.
    pub node: NodeId,
    /// The time of the client's first request.
    pub from: Time,
    /// The time of the response.
    pub at: Time,
    /// The response.
    pub output: O,
    /// The number of requests, including retries.
    pub requests: u32,
}

impl<O> Answered<O> {
    /// The time from the first request to the response, in nanoseconds.
    #[must_use]
    pub const fn latency_ns(&self) -> u64 {
        self.at.as_nanos().saturating_sub(self.from.as_nanos())
    }
}

/// A non-linearizable history of an update and a later observation.
///
/// It can be rechecked, here or with the `consistency` crate:
///
/// ```
/// use cap_model::objects::{Verdict, check_every_order};
/// use cap_model::transport::NodeId;
/// use cap_model::{Settings, Side, Subject, Witness, refute, sample::SampleStore};
/// let subject = SampleStore::local(3)?;
/// let refutation = refute(&subject, Side::of([NodeId(0)])?, &Settings::default())?;
/// let Some(Witness::NotLinearizable(splice)) = refutation.cases[0].finding.witness() else { panic!() };
/// let verdict = check_every_order(&subject.model(), &splice.history);
/// assert!(matches!(verdict, Verdict::Violated(_)));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Splice<M: Model> {
    /// The update.
    pub update: Answered<M::Output>,
    /// The observation, issued after the update had returned.
    pub observe: Answered<M::Output>,
    /// The history of both operations.
    pub history: Vec<Recorded<M::Input, M::Output>>,
    /// The checker's evidence.
    pub violation: Violation<M::Key>,
    /// The number of steps on the observer's side that matched the run of that side alone. Zero for
    /// control experiments and measurements, which do not run the sides separately.
    pub steps_repeated: usize,
}

/// A time, shown in milliseconds.
struct Milliseconds(Time);

impl fmt::Display for Milliseconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let micros = self.0.as_nanos() / 1_000;
        write!(f, "{}.{:03} ms", micros / 1_000, micros % 1_000)
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent => f.write_str("was silent"),
            Self::Refused(reason) => write!(f, "rejected it: {reason}"),
            Self::Unknown(reason) => write!(f, "reported an unknown outcome: {reason}"),
        }
    }
}

impl fmt::Display for NodeAttempts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, times, outcome } = self;
        match (times, outcome) {
            (0, _) => write!(f, "{node} received no request"),
            (2.., Outcome::Refused(reason)) => {
                write!(f, "{node} ({times} attempts) rejected it: {reason}")
            }
            _ => write!(f, "{node} {outcome}"),
        }
    }
}

impl Unanswered {
    /// The text of `Display`, with another name for the operation, such as
    /// [the subject's](crate::Subject::operation_name).
    #[must_use]
    pub fn describe(&self, operation: impl fmt::Display) -> String {
        let Self { client, reach, .. } = self;
        let attempts: Vec<String> = self.attempts.iter().map(ToString::to_string).collect();
        let end = if self.is_quiescent {
            "the cluster is quiescent, so no response can arrive".to_string()
        } else {
            format!("no response within {} ms", self.waited_ns / 1_000_000)
        };
        format!(
            "{operation} by the client of {client} within {reach}: {}; {end}",
            attempts.join(", ")
        )
    }
}

impl fmt::Display for Unanswered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(self.operation))
    }
}

impl<O> Answered<O> {
    /// The text of `Display`, with another name for the operation, such as
    /// [the subject's](crate::Subject::operation_name), and another notation for its output.
    #[must_use]
    pub fn describe(&self, operation: impl fmt::Display, output: impl fmt::Display) -> String {
        format!(
            "{operation} by the client of {}, sent at {}, completed by {} at {}: {output}",
            self.client,
            Milliseconds(self.from),
            self.node,
            Milliseconds(self.at),
        )
    }
}

impl<O: Debug> fmt::Display for Answered<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(self.operation, format_args!("{:?}", self.output)))
    }
}

impl<M: Model> fmt::Display for Witness<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unavailable(unanswered) => write!(f, "unavailable: {unanswered}"),
            Self::NotLinearizable(splice) => {
                let Splice { update, observe, .. } = &**splice;
                write!(f, "not linearizable: {update}; then {observe}")
            }
        }
    }
}
