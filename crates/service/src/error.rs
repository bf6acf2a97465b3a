//! Errors of a request, and failures of a node.

use std::fmt;

/// Why a request has no result.
///
/// ```
/// use service::Error;
/// fn http_status(error: &Error) -> u16 {
///     match error {
///         Error::NotExecuted(_) => 503,
///         Error::Unknown(_) => 504,
///         Error::KeyReused => 422,
///     }
/// }
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq, thiserror::Error)]
pub enum Error {
    /// This call had no effect, and never will have one. Reads fail only in this way.
    #[error("not executed: {0}")]
    NotExecuted(Reason),
    /// The request may have taken effect, or may still do so. Repeat a write only with its
    /// idempotency key. Membership changes can always be repeated.
    #[error("outcome unknown: {0}")]
    Unknown(Reason),
    /// The idempotency key belongs to a different command, which was executed. This call applied
    /// nothing. Use a new key only if both commands should take effect.
    #[error("the idempotency key belongs to a different command, which was executed")]
    KeyReused,
}

/// The cause of an [`Error`].
#[derive(Clone, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Reason {
    /// [`Config::timeout`](crate::Config::timeout) has passed.
    #[error("the request timed out")]
    Timeout,
    /// The timeout has passed, and this node knows no leader.
    #[error("no leader: this node cannot reach a majority")]
    NoLeader,
    /// The first start of a cluster needs all initial members.
    #[error("the cluster has not formed: waiting for the initial members {awaited:?}")]
    Starting {
        /// The members that this node has not reached.
        awaited: Vec<u32>,
    },
    /// This node has not been added yet, or was removed.
    #[error("this node is not a member of the cluster")]
    NotMember,
    /// The node has reached its limit of open requests or bytes, or the write has waited too long
    /// behind others.
    #[error("too many requests are open")]
    Overloaded,
    /// The disk has no room for the next segment of the write-ahead log.
    #[error("the disk is full")]
    DiskFull,
    /// The node was shut down or has failed.
    #[error("the node has stopped")]
    Stopped,
    /// The command needs a version that is not in force.
    #[error("the command needs version {required}, and the cluster runs version {in_force}")]
    Version {
        /// [`Service::required_version`](crate::Service::required_version) of the command.
        required: u32,
        /// The cluster version.
        in_force: u32,
    },
    /// The idempotency keys have reached [`Config::key_bytes_max`](crate::Config::key_bytes_max).
    #[error("the idempotency key table is full")]
    KeyTableFull,
    /// The cluster has discarded this node's session, so it cannot recognise a retry.
    #[error("the session of this node has expired")]
    SessionExpired,
    /// The node being added is a learner, and has not started or caught up in time.
    #[error("node {node} is a learner, and has not caught up yet")]
    NotCaughtUp {
        /// The new node.
        node: u32,
    },
    /// The state of this node differs from that of a majority. Another node can serve the request.
    #[error("this node has diverged from the majority")]
    Diverged,
    /// An argument is unusable, or a membership change is unsafe.
    #[error("{0}")]
    Invalid(String),
    /// The command or its reply does not survive encoding and decoding.
    #[error("{0}")]
    Encoding(String),
}

/// Why a node did not start, or stopped by itself. `Debug` prints the same text as `Display`, so
/// that an error from `main` is readable.
#[derive(Clone, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// The configuration is unusable.
    #[error("invalid configuration: {0}")]
    Config(String),
    /// The node was removed from the cluster. It cannot rejoin under the same ID.
    #[error("this node was removed from the cluster")]
    Removed,
    /// This build is older than the cluster version.
    #[error(
        "the cluster runs version {in_force}, and this build supports {supported}: start a newer build"
    )]
    Version {
        /// The cluster version.
        in_force: u32,
        /// [`Service::VERSION`](crate::Service::VERSION).
        supported: u32,
    },
    /// A command or a snapshot has a field or variant that this build does not know. The node has
    /// not applied it, and a build that knows it can start on the same data directory.
    #[error("this build cannot decode log entry {index}: {cause}")]
    Undecodable {
        /// The index of the command, or the last index of the snapshot.
        index: u64,
        /// The decoding error.
        cause: String,
    },
    /// The replay of the log has given other results than the node had before: see the
    /// [guide](crate::docs::upgrades#the-replay-check). The earlier build can start on the same data
    /// directory.
    #[error(
        "this build replays the log up to entry {index} with other results than this node had. Start the earlier build. If `apply` or `Default` has changed, raise `Service::VERSION`, and keep the old behaviour for old entries, by `Context::version`. Otherwise `apply` is not deterministic, or the state was damaged. `Config::accept_replay({index})` accepts the new results"
    )]
    Replay {
        /// The last entry that the node had applied at its last clean stop or comparison.
        index: u64,
    },
    /// A method of the [`DiskService`](crate::DiskService) has returned an error, or its database
    /// does not belong to the log. The text names the operation and the cause.
    #[error("database: {0}")]
    Database(String),
    /// The backup of [`Config::restore`](crate::Config::restore) is unreadable or damaged, or
    /// belongs to another service. The node can start with a different backup.
    #[error("cannot restore: {0}")]
    Restore(String),
    /// The service has panicked.
    #[error("panic{}: {message}", .index.map_or(String::new(), |it| format!(" at log entry {it}")))]
    Panicked {
        /// The entry that was being applied.
        index: Option<u64>,
        /// The panic message.
        message: String,
    },
    /// A stop was requested, but a command, a query or the disk hangs. Its thread still holds
    /// the data directory, so the process must exit.
    #[error("the node hangs, and cannot stop")]
    Hung,
    /// The disk has failed, or the data directory conflicts with the cluster.
    #[error("{0}{advice}", advice = advice(.0))]
    Runtime(runtime::Error),
}

impl From<runtime::Error> for Failure {
    fn from(error: runtime::Error) -> Self {
        Self::Runtime(error)
    }
}

/// The operator's next step, if the runtime's message has none.
fn advice(error: &runtime::Error) -> String {
    use runtime::Error::{Damaged, Missing, Truncated};
    if let Some(condition) = error.verdict_condition() {
        return format!(
            ". Keep its data directory, and replace the node. If the directory has the file `verdict`, the node does not start again: delete that file only {condition}"
        );
    }
    let remedy = match error {
        Damaged { .. } | Missing { .. } => "restore a backup",
        Truncated { .. } => "restore a backup, or the result of `Node::force_recovery`",
        _ => return String::new(),
    };
    format!(
        ". Keep the data directory. Replace the node if a majority runs without it; otherwise {remedy}"
    )
}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Failure {
    pub(crate) fn of_runtime(error: runtime::Error, index: Option<u64>) -> Self {
        match error {
            runtime::Error::Removed { .. } => Self::Removed,
            runtime::Error::ClusterVersion { needed, known } => {
                Self::Version { in_force: needed, supported: known }
            }
            runtime::Error::Panicked { reason } => Self::Panicked { index, message: reason },
            runtime::Error::Recover { ref cause } => match cause.downcast_ref() {
                Some(Unrecoverable::State(Halt::Database(cause))) => Self::Database(cause.clone()),
                Some(Unrecoverable::Restore(cause)) => Self::Restore(cause.clone()),
                _ => Self::Runtime(error),
            },
            other => Self::Runtime(other),
        }
    }
}

/// The failures that the sans-IO part of a node detects.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Halt {
    Version { in_force: u32, supported: u32 },
    Undecodable { index: u64, cause: String },
    Replay { index: u64 },
    Database(String),
}

impl Halt {
    /// Describes a database error. Its source errors are appended, unless the message already
    /// includes them.
    pub(crate) fn database(action: fmt::Arguments<'_>, error: &dyn std::error::Error) -> Self {
        let mut text = format!("cannot {action}: {error}");
        for source in std::iter::successors(error.source(), |it| it.source()).take(8) {
            let source = source.to_string();
            if !text.contains(&source) {
                text = format!("{text}: {source}");
            }
        }
        Self::Database(text)
    }
}

/// The end of the message for a database that lacks entries which the log has compacted. The
/// simulator reports a failed start as text, so the simulated operator recognises it by this.
pub(crate) const STATE_BEHIND_LOG: &str = "it was lost, rolled back or replaced";

/// Why a node cannot recover from its data directory.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unrecoverable {
    #[error(transparent)]
    Log(raft_core::RecoverError),
    #[error("{}", Failure::from(.0.clone()))]
    State(Halt),
    #[error("{}", Failure::Restore(.0.clone()))]
    Restore(String),
}

impl From<raft_core::RecoverError> for Unrecoverable {
    fn from(error: raft_core::RecoverError) -> Self {
        match error {
            raft_core::RecoverError::StateBehindLog { state, compacted } => {
                Self::State(Halt::Database(format!(
                    "the log is compacted up to {compacted}, but the application's state is at {state}: {STATE_BEHIND_LOG}"
                )))
            }
            error => Self::Log(error),
        }
    }
}

impl From<Halt> for Failure {
    fn from(halt: Halt) -> Self {
        match halt {
            Halt::Version { in_force, supported } => Self::Version { in_force, supported },
            Halt::Undecodable { index, cause } => Self::Undecodable { index, cause },
            Halt::Replay { index } => Self::Replay { index },
            Halt::Database(text) => Self::Database(text),
        }
    }
}

#[cfg(test)]
mod tests {
    use runtime::ErrorSource;

    use super::*;

    #[test]
    fn recovery_error_is_classified_by_type_not_by_text() {
        let failure = |cause| Failure::of_runtime(runtime::Error::Recover { cause }, None);

        let database = Unrecoverable::State(Halt::Database("bad sector".into()));
        assert_eq!(failure(ErrorSource::new(database)), Failure::Database("bad sector".into()));
        let restore = Unrecoverable::Restore("truncated".into());
        assert_eq!(failure(ErrorSource::new(restore)), Failure::Restore("truncated".into()));
        assert!(matches!(failure(ErrorSource::new("database: bad sector")), Failure::Runtime(_)));
    }
}
