//! The event tree of an interval tree clock: an event count for each point of the interval.

use core::cmp::Ordering;
use core::fmt;

use super::steps::{Steps, deeper, overlay, write_nested};
use crate::{Causality, ClockError};

/// The event tree of a [`Stamp`](super::Stamp), as used in messages and comparisons.
///
/// This is the paper's *anonymous stamp*. It has no identity, so it can be freely copied, but
/// cannot record events or fork. For each point of the interval from 0 to 1, it counts the events
/// that the point's owners recorded there.
///
/// `a < b` means that `a` happened before `b`, and [`compare`](Self::compare) distinguishes all
/// four relations. The join is [`merge`](Self::merge). There is no meet: the literature defines
/// none, and a pointwise minimum could contain only part of an event.
///
/// Space: 16 bytes per leaf.
///
/// ```
/// use clocks::{Causality, itc::Stamp};
///
/// let mut alice = Stamp::seed();
/// let mut bob = alice.fork()?;
/// let (a, b) = (alice.send()?, bob.send()?);
/// assert_eq!(a.compare(&b), Causality::Concurrent);
/// bob.receive(&a)?;
/// assert!(a < *bob.peek() && b < *bob.peek());
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Events(Steps<u64>);

impl Events {
    /// The empty event tree.
    ///
    /// ```
    /// use clocks::itc::{Events, Stamp};
    ///
    /// assert_eq!(*Stamp::seed().peek(), Events::none());
    /// ```
    #[must_use]
    pub fn none() -> Self {
        Self(Steps::constant(0))
    }

    /// Joins `other` into this tree, and returns whether it changed.
    ///
    /// The join is the least upper bound: the greater count at each point. O(leaves of both).
    /// Does not allocate if the tree is unchanged.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyLeaves`]. The tree is then unchanged.
    ///
    /// ```
    /// use clocks::itc::Stamp;
    ///
    /// let mut alice = Stamp::seed();
    /// let mut bob = alice.fork()?;
    /// let mut known = alice.send()?;
    /// let other = bob.send()?;
    /// assert!(known.merge(&other)?);
    /// assert!(!known.merge(&other)?);
    /// assert!(other < known);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn merge(&mut self, other: &Self) -> Result<bool, ClockError> {
        match self.compare(other) {
            Causality::Equal | Causality::After => Ok(false),
            Causality::Before => {
                self.clone_from(other);
                Ok(true)
            }
            Causality::Concurrent => {
                *self = self.joined(other)?;
                Ok(true)
            }
        }
    }

    /// Overwrites this tree with the join of `left` and `right`.
    ///
    /// O(leaves of both).
    ///
    /// # Errors
    ///
    /// [`ClockError::TooManyLeaves`]. The tree is then unchanged.
    ///
    /// ```
    /// use clocks::itc::{Events, Stamp};
    ///
    /// let mut alice = Stamp::seed();
    /// let mut bob = alice.fork()?;
    /// let mut out = Events::none();
    /// out.join_into(&alice.send()?, &bob.send()?)?;
    /// assert_eq!(out.to_string(), "1");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn join_into(&mut self, left: &Self, right: &Self) -> Result<(), ClockError> {
        *self = left.joined(right)?;
        Ok(())
    }

    /// Compares this tree with `other`. O(leaves of both), and less for most concurrent trees.
    ///
    /// ```
    /// use clocks::{Causality, itc::Stamp};
    ///
    /// let mut clock = Stamp::seed();
    /// let before = clock.peek().clone();
    /// clock.event()?;
    /// assert_eq!(before.compare(clock.peek()), Causality::Before);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn compare(&self, other: &Self) -> Causality {
        let (mut is_less, mut is_greater) = (false, false);
        overlay(&self.0, &other.0, |a, b| {
            is_less |= a.value < b.value;
            is_greater |= a.value > b.value;
            !(is_less && is_greater)
        });
        match (is_less, is_greater) {
            (false, false) => Causality::Equal,
            (true, false) => Causality::Before,
            (false, true) => Causality::After,
            (true, true) => Causality::Concurrent,
        }
    }

    /// Whether this tree happened before `other`: the same as `self < other`.
    ///
    /// ```
    /// use clocks::itc::{Events, Stamp};
    ///
    /// let sent = Stamp::seed().send()?;
    /// assert!(Events::none().happened_before(&sent));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn happened_before(&self, other: &Self) -> bool {
        self.compare(other) == Causality::Before
    }

    /// Whether each tree contains an event that the other does not.
    ///
    /// ```
    /// use clocks::itc::Stamp;
    ///
    /// let mut alice = Stamp::seed();
    /// let mut bob = alice.fork()?;
    /// assert!(alice.send()?.is_concurrent(&bob.send()?));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn is_concurrent(&self, other: &Self) -> bool {
        self.compare(other) == Causality::Concurrent
    }

    /// The number of leaves in the tree: its size in memory and on the wire. At most
    /// [`LEAVES_MAX`](super::LEAVES_MAX).
    ///
    /// ```
    /// assert_eq!(clocks::itc::Events::none().leaves(), 1);
    /// ```
    #[must_use]
    pub fn leaves(&self) -> usize {
        self.0.leaves().len()
    }

    /// The depth of the deepest leaf. O(leaves).
    ///
    /// ```
    /// assert_eq!(clocks::itc::Events::none().depth(), 0);
    /// ```
    #[must_use]
    pub fn depth(&self) -> u16 {
        self.0.depth()
    }

    /// Whether the tree contains no event.
    ///
    /// ```
    /// assert!(clocks::itc::Events::none().is_empty());
    /// ```
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.leaves().iter().all(|leaf| leaf.value == 0)
    }

    pub(crate) const fn from_steps(steps: Steps<u64>) -> Self {
        Self(steps)
    }

    pub(crate) const fn steps(&self) -> &Steps<u64> {
        &self.0
    }

    pub(super) const fn steps_mut(&mut self) -> &mut Steps<u64> {
        &mut self.0
    }

    fn joined(&self, other: &Self) -> Result<Self, ClockError> {
        let mut joined = Steps::with_capacity(self.leaves().max(other.leaves()));
        overlay(&self.0, &other.0, |a, b| {
            joined.push(deeper(a, b, a.value.max(b.value)));
            true
        });
        Ok(Self(joined.check_size()?))
    }
}

/// The empty event tree.
impl Default for Events {
    fn default() -> Self {
        Self::none()
    }
}

impl Clone for Events {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }

    // The derived implementation would allocate.
    fn clone_from(&mut self, source: &Self) {
        self.0.clone_from(&source.0);
    }
}

/// Happened-before: `None` for concurrent trees.
impl PartialOrd for Events {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.compare(other).ordering()
    }
}

/// Formats the leaf counts as nested pairs, such as `((2, 1), 2)`.
///
/// The paper stores the common part of a node's leaves at the node, and writes the same value as
/// `(1, (0, 1, 0), 1)`.
impl fmt::Display for Events {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_nested(f, self.0.leaves(), |&count| count)
    }
}
