//! Register versions, and the timestamps that order them.

use core::fmt;

use transport::{Bytes, NodeId};

/// The timestamp of a write, ordered by counter and then by node. Lynch and Shvartsman (1997) call
/// it a *tag*.
///
/// ```
/// use stores::registers::Timestamp;
/// use stores::transport::NodeId;
/// let one = Timestamp { counter: 3, node: NodeId(1) };
/// let other = Timestamp { counter: 3, node: NodeId(2) };
/// assert!(Timestamp::ZERO < one && one < other);
/// assert_eq!(other.to_string(), "3@n2");
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Timestamp {
    /// Greater than every counter that the writer knew, and at most
    /// [`COUNTER_MAX`](Self::COUNTER_MAX).
    pub counter: u64,
    /// The writer.
    pub node: NodeId,
}

impl Timestamp {
    /// Precedes every write.
    pub const ZERO: Self = Self { counter: 0, node: NodeId(0) };

    /// The highest counter that a member assigns or accepts, 2⁴⁸. At a thousand writes per second
    /// it lasts about nine thousand years, so a higher one indicates a faulty sender.
    pub const COUNTER_MAX: u64 = 1 << 48;

    /// The next timestamp for `node`, or `None` if the counter is exhausted.
    ///
    /// ```
    /// use stores::registers::Timestamp;
    /// use stores::transport::NodeId;
    /// let first = Timestamp::ZERO.above(NodeId(2)).unwrap();
    /// assert_eq!(first.to_string(), "1@n2");
    /// let last = Timestamp { counter: Timestamp::COUNTER_MAX, node: NodeId(2) };
    /// assert_eq!(last.above(NodeId(3)), None);
    /// ```
    #[must_use]
    pub const fn above(self, node: NodeId) -> Option<Self> {
        match self.counter.checked_add(1) {
            Some(counter) if counter <= Self::COUNTER_MAX => Some(Self { counter, node }),
            _ => None,
        }
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.counter, self.node)
    }
}

/// The content of a register.
///
/// ```
/// use stores::registers::{Timestamp, Version};
/// let never_written = Version::default();
/// assert_eq!(never_written, Version { timestamp: Timestamp::ZERO, value: None });
/// ```
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Version {
    /// The write that stored it; [`Timestamp::ZERO`] if there was none.
    pub timestamp: Timestamp,
    /// The value; `None` if the key was deleted or never written.
    pub value: Option<Bytes>,
}
