//! The parts of error replies that `ctl` reads, because their codes do not say enough. It also talks
//! to servers of other releases, so they never change. Internal to the Concord workspace.

pub use replica::NO_RUNNING_MAJORITY;

/// The command has certainly had no effect.
pub const NOT_EXECUTED: &str = "not executed";

/// Precedes the list of unreachable members.
pub const OUT_OF_REACH: &str = "Out of reach: ";

/// The whole reply at the connection limit, as in Redis.
pub const TOO_MANY_CLIENTS: &str = "ERR max number of clients reached";
