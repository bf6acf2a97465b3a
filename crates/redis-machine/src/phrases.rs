//! The parts of error replies that `ctl` and a joining node read, because their codes do not say
//! enough. During an upgrade they also come from the previous release, so they must not change.
//! Internal to the Concord workspace.

pub use replica::NO_RUNNING_MAJORITY;

/// The command has certainly had no effect.
pub const NOT_EXECUTED: &str = "not executed";

/// Precedes an error that clients retry, if its command is only a part of a pipeline.
pub const REJECTED: &str = "REJECTED ";

/// Precedes the list of unreachable members.
pub const OUT_OF_REACH: &str = "Out of reach: ";

/// The whole reply at the connection limit, as in Redis.
pub const TOO_MANY_CLIENTS: &str = "ERR max number of clients reached";

/// The whole reply to `CLUSTER LOAD` in a cluster that has other keys.
pub const NOT_EMPTY: &str = redis_commands::internal::NOT_EMPTY;

/// The key that marks an unfinished import.
pub const IMPORT_MARKER: &str = redis_commands::internal::IMPORT_MARKER;

/// The argument of `CLUSTER LOADER` for a client that owns no load.
pub const GUEST: u64 = redis_commands::internal::GUEST;

/// The sentence that precedes [`OUT_OF_REACH`] if at least half of the members are unreachable.
pub const NO_MAJORITY_IN_REACH: &str = "This node reaches no majority";
