//! The errors of the simulator.

use std::time::Duration;

use transport::NodeId;

/// An error in the setup of a simulation, or a failed determinism check.
///
/// A bug in the process under test is reported as a [`Violation`](crate::Violation) instead.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum SimulatorError {
    /// The cluster has no nodes.
    #[error("a cluster needs at least one node")]
    NoNodes,
    /// The cluster has more than [`Settings::NODES_MAX`](crate::Settings::NODES_MAX) nodes.
    #[error("a cluster of {nodes} nodes is too large")]
    TooManyNodes {
        /// The requested number of nodes.
        nodes: u32,
    },
    /// The chaos phase is longer than [`Settings::CHAOS_MAX_NS`](crate::Settings::CHAOS_MAX_NS).
    #[error(
        "a chaos phase of {:?} is too long",
        Duration::from_nanos(*chaos_ns)
    )]
    ChaosTooLong {
        /// The requested value, in nanoseconds.
        chaos_ns: u64,
    },
    /// The number of configurations differs from the number of nodes.
    #[error("expected {nodes} configurations, one per node, but got {configs}")]
    ConfigCount {
        /// The number of nodes.
        nodes: u32,
        /// The number of configurations.
        configs: usize,
    },
    /// A node failed to start from its configuration and an empty log.
    #[error("node {node} rejects its configuration: {reason}")]
    ConfigRefused {
        /// The node.
        node: NodeId,
        /// The error of the process.
        reason: String,
    },
    /// A delay distribution has invalid parameters.
    #[error("a delay {reason}")]
    BadDelay {
        /// The reason.
        reason: &'static str,
    },
    /// A fault plan is invalid.
    #[error("the fault plan's {field} {reason}")]
    BadPlan {
        /// The field.
        field: &'static str,
        /// The reason.
        reason: &'static str,
    },
    /// A fault name is unknown.
    #[error("unknown fault {name:?}; the faults are: {valid}")]
    UnknownFault {
        /// The requested value.
        name: String,
        /// The valid names, separated by commas.
        valid: String,
    },
    /// A text is not a valid encoding of [`Choices`](crate::Choices).
    #[error("the choices are malformed at character {offset}")]
    MalformedChoices {
        /// The offset of the first character of the invalid entry.
        offset: usize,
    },
    /// Two runs with the same inputs had different traces.
    #[error("the run is not deterministic: its hash was {first:016x}, then {second:016x}")]
    Nondeterministic {
        /// The hash of the first run.
        first: u64,
        /// The hash of the second.
        second: u64,
    },
    /// A text is not a replay.
    #[error("the replay's field `{field}=` is missing or malformed")]
    MalformedReplay {
        /// The first such field.
        field: &'static str,
    },
    /// A replay belongs to another campaign.
    #[error("the replay needs more clients or other faults than this campaign has")]
    ForeignReplay,
}
