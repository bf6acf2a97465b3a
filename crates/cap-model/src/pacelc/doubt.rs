//! Validation failures: the reasons why a PACELC class is not confirmed.

use core::fmt;

use transport::NodeId;

use crate::CapError;

/// The reason why a PACELC class is not confirmed.
///
/// ```
/// use cap_model::pacelc::Doubt;
/// let doubt = Doubt::AnsweredLater { after_ns: 7_000_000_000 };
/// assert_eq!(doubt.to_string(), "a late response arrived after 7000 ms");
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Doubt {
    /// Some control experiments did not pass.
    ControlsRefuted {
        /// The number of failed experiments.
        count: usize,
    },
    /// Both operations completed on different sides, with a linearizable history. Either they do
    /// not conflict, or the sides communicate outside the network.
    NoConflict {
        /// The node that received the update.
        update_at: NodeId,
        /// The node that received the observation.
        observe_at: NodeId,
    },
    /// The history was linearizable when it was rechecked.
    NotBroken,
    /// A fresh cluster did not reproduce the run.
    NotRepeated,
    /// A response arrived when the timeout was doubled.
    AnsweredLater {
        /// The latency of the response, in nanoseconds.
        after_ns: u64,
    },
    /// The slopes (latency increase per unit of network delay) of the two operations add up to less
    /// than 1, although no history violated linearizability.
    BelowBound,
    /// Some client got no response even without a partition, so the effect of delays is unknown.
    NotMeasured,
    /// A run ended without a verdict.
    Unfinished(CapError),
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ControlsRefuted { count } => {
                write!(f, "{count} control experiments failed, so no witness is conclusive")
            }
            Self::NoConflict { update_at, observe_at } => write!(
                f,
                "the update at {update_at} and the observation at {observe_at}, on two sides, are linearizable"
            ),
            Self::NotBroken => f.write_str("the history is linearizable when rechecked"),
            Self::NotRepeated => f.write_str("a second cluster did not reproduce the run"),
            Self::AnsweredLater { after_ns } => {
                write!(f, "a late response arrived after {} ms", after_ns / 1_000_000)
            }
            Self::BelowBound => f.write_str(
                "below the lower bound of one delay for both operations, but no violation was found",
            ),
            Self::NotMeasured => f.write_str("some client got no response even without a partition"),
            Self::Unfinished(error) => write!(f, "no verdict: {error}"),
        }
    }
}
