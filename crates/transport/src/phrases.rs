//! The words by which reports select events, because [`Describe`](crate::Describe) returns only
//! text. Their writers and readers share these constants. Internal to the Concord workspace.

/// The first word of a response.
pub const RESPONSE: &str = "response";

/// The first word of a rejection.
pub const REJECTS: &str = "rejects";

/// The first word of an event that advances the commit index.
pub const COMMITS: &str = "commits";

/// The role of an elected leader.
pub const LEADER: &str = "the leader";

/// Precedes the number of a heartbeat round.
pub const ROUND: &str = "round=";

/// In the response to a write, precedes the values that the key then has.
pub const NEW_VALUES: &str = ", now ";
