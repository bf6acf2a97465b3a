//! The parts of error replies that `ctl` and the nodes read, because their codes do not say enough.
//! They also come from other releases, so they never change. Internal to the Concord workspace.

pub use redis_commands::internal::{NOT_LOGGED, NOT_READING, is_error};
pub use replica::NO_RUNNING_MAJORITY;

/// The command has certainly had no effect.
pub const NOT_EXECUTED: &str = "not executed";

/// Precedes the list of unreachable members.
pub const OUT_OF_REACH: &str = "Out of reach: ";

/// The whole reply at the connection limit, as in Redis.
pub const TOO_MANY_CLIENTS: &str = "ERR max number of clients reached";
