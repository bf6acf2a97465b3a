//! Terms, log indexes, and positions: the term and index that identify a log entry.

use core::fmt;

/// A term: a numbered period with at most one leader (§5.1).
///
/// ```
/// use raft_core::Term;
/// assert_eq!(Term(4).next(), Some(Term(5)));
/// assert_eq!(Term(u64::MAX).next(), None);
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Term(pub u64);

impl Term {
    /// The next term, or `None` on overflow. A node in the last term stops campaigning.
    #[must_use]
    pub const fn next(self) -> Option<Self> {
        match self.0.checked_add(1) {
            Some(term) => Some(Self(term)),
            None => None,
        }
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "term {}", self.0)
    }
}

/// A log index. The first entry has index 1, and index 0 denotes the empty log.
///
/// ```
/// use raft_core::Index;
/// assert_eq!(Index(1).plus(2), Index(3));
/// assert_eq!(Index(0).previous(), Index(0));
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Index(pub u64);

impl Index {
    /// Adds `count`, saturating.
    #[must_use]
    pub const fn plus(self, count: u64) -> Self {
        Self(self.0.saturating_add(count))
    }

    /// The next index, saturating.
    #[must_use]
    pub const fn next(self) -> Self {
        self.plus(1)
    }

    /// The previous index, saturating at 0.
    #[must_use]
    pub const fn previous(self) -> Self {
        Self(self.0.saturating_sub(1))
    }
}

impl fmt::Display for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The term and index of a log entry. By Log Matching, two logs that share a position are identical
/// up to it.
///
/// Positions are ordered by term, then by index: the log with the greater last position is more
/// up-to-date (§5.4.1).
///
/// ```
/// use raft_core::{Index, Position, Term};
/// let long = Position { term: Term(2), index: Index(9) };
/// let recent = Position { term: Term(3), index: Index(4) };
/// assert!(recent > long);
/// ```
#[doc(alias = "LogId")]
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Position {
    /// The term in which the entry was created.
    pub term: Term,
    /// The log index.
    pub index: Index,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.index.0, self.term.0)
    }
}
