//! Identifiers: node IDs, request IDs and log sequence numbers.

use core::fmt;
use core::str::FromStr;

/// The ID of a node.
///
/// It is a plain number. Mapping IDs to network addresses is up to the environment.
///
/// ```
/// use transport::NodeId;
/// assert_eq!(NodeId(3).to_string(), "n3");
/// assert_eq!("n3".parse(), Ok(NodeId(3)));
/// assert_eq!("3".parse(), Ok(NodeId(3)));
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

/// Parses the printed form, such as `n3`, or a bare decimal number.
impl FromStr for NodeId {
    type Err = ParseNodeIdError;

    fn from_str(text: &str) -> Result<Self, ParseNodeIdError> {
        let digits = text.strip_prefix('n').unwrap_or(text);
        // The parser of `u32` accepts a sign, and so would accept `n+3`.
        if digits.starts_with('+') {
            return Err(ParseNodeIdError);
        }
        digits.parse().map(Self).map_err(|_| ParseNodeIdError)
    }
}

/// A string is not a valid [`NodeId`].
///
/// ```
/// let error = "node3".parse::<transport::NodeId>().unwrap_err();
/// assert_eq!(error.to_string(), "expected a node ID such as `3` or `n3`, at most 4294967295");
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("expected a node ID such as `3` or `n3`, at most {}", u32::MAX)]
#[non_exhaustive]
pub struct ParseNodeIdError;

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
#[doc(alias = "LSN")]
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

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn node_id_parses_printed_and_bare_forms() {
        for number in [0, 3, u32::MAX] {
            assert_eq!(NodeId(number).to_string().parse(), Ok(NodeId(number)));
            assert_eq!(number.to_string().parse(), Ok(NodeId(number)));
        }
    }

    #[test]
    fn malformed_node_id_is_rejected() {
        for text in ["", "n", "nn3", "N3", "r3", "n+3", "-3", " 3", "3n", "n4294967296", "٣"] {
            assert_eq!(text.parse::<NodeId>(), Err(ParseNodeIdError), "{text:?}");
        }
    }
}
