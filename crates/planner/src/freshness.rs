//! The verdict on read freshness.

use std::fmt;

use serde::{Serialize, Serializer};

/// Whether a read sees every write that was acknowledged before it.
///
/// It prints and serializes as a sentence, and compares equal to that sentence.
///
/// ```
/// use planner::outcome::Freshness;
/// let verdict = Freshness::UnlessClocksDisagree;
/// assert_eq!(verdict.to_string(), "yes, unless the clocks of writers disagree");
/// assert_eq!(verdict.short(), "yes");
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Freshness {
    /// The candidate was not evaluated. The sentence is empty.
    #[default]
    Unknown,
    /// Reads are always fresh.
    Always,
    /// Reads are fresh while clock drift stays within the bound of the lease.
    UnlessClockDrifts,
    /// Reads are fresh unless a deposed leader serves them.
    UnlessLeaderIsDeposed,
    /// The quorums intersect, but timestamps from the writers' clocks order the writes.
    UnlessClocksDisagree,
    /// A read sees the writes of its own zone.
    WithinZone,
    /// Reads may be stale.
    NotGuaranteed,
}

impl Freshness {
    /// The verdict without its condition: `yes`, `within a zone` or `no`.
    #[must_use]
    pub const fn short(self) -> &'static str {
        match self {
            Self::Unknown => "",
            Self::Always
            | Self::UnlessClockDrifts
            | Self::UnlessLeaderIsDeposed
            | Self::UnlessClocksDisagree => "yes",
            Self::WithinZone => "within a zone",
            Self::NotGuaranteed => "no",
        }
    }

    pub(crate) const fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown)
    }

    const fn sentence(self) -> &'static str {
        match self {
            Self::UnlessClockDrifts => "yes, unless a clock runs faster than the lease allows for",
            Self::UnlessLeaderIsDeposed => "yes, unless a leader that was replaced still answers",
            Self::UnlessClocksDisagree => "yes, unless the clocks of writers disagree",
            Self::WithinZone => "within a zone; writes of other zones arrive later",
            Self::Unknown | Self::Always | Self::NotGuaranteed => self.short(),
        }
    }
}

impl fmt::Display for Freshness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.sentence())
    }
}

impl PartialEq<&str> for Freshness {
    fn eq(&self, sentence: &&str) -> bool {
        self.sentence() == *sentence
    }
}

impl Serialize for Freshness {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.sentence())
    }
}
