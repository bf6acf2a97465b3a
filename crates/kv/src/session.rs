//! Client session IDs.

use core::fmt;

use raft_core::Index;

/// The ID of a client session: the log index of the command that opened it. It is unique for the
/// lifetime of the cluster, without a clock or randomness.
///
/// ```
/// use kv::SessionId;
/// use raft_core::Index;
/// assert_eq!(SessionId(Index(7)).to_string(), "s7");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct SessionId(pub Index);

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}", self.0)
    }
}
