//! Identifiers: node IDs, request IDs and log sequence numbers.

use core::fmt;

/// The ID of a node.
///
/// It is a plain number. Mapping IDs to network addresses is up to the environment.
///
/// ```
/// use transport::NodeId;
/// assert_eq!(NodeId(3).to_string(), "n3");
/// assert!(NodeId(1) < NodeId(2));
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct NodeId(pub u32);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

/// The ID of a client request, echoed in every event that responds to it.
///
/// The client chooses it, and must keep it unique among the outstanding requests of one process.
///
/// ```
/// use transport::RequestId;
/// assert_eq!(RequestId(7).to_string(), "r7");
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct RequestId(pub u64);

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "r{}", self.0)
    }
}

/// A log sequence number: identifies a record in one node's write-ahead log.
///
/// The tokens of a node increase, and may have gaps where a wrapper wrote its own records.
/// [`Token::NONE`] precedes every record, so the log is always durable up to `NONE`.
///
/// ```
/// use transport::Token;
/// assert!(Token::NONE < Token::NONE.next());
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Token(pub u64);

impl Token {
    /// The position before the first record.
    pub const NONE: Self = Self(0);

    /// The next token. It saturates, which would take 584 years at one record per nanosecond.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{}", self.0)
    }
}
