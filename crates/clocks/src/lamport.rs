//! Lamport's scalar clock and the total order built on it.
//!
//! Lamport 1978, section "Logical Clocks":
//! - IR1: a process increments its clock between any two successive events;
//! - IR2: a message carries its sender's time, and its receiver sets its clock above that time.
//!
//! Invariant: if event `a` happened before event `b`, then `time(a) < time(b)`. The converse does
//! not hold. Time never decreases, and a failed operation changes nothing.

use core::fmt;

use crate::ClockError;
use crate::text::{Form, Name};

/// Lamport's logical clock: one 64-bit counter per process.
///
/// The clock starts at 0, so the first event has time 1. All operations are O(1). The clock is not
/// `Copy`, so that a copy cannot be advanced by accident.
///
/// Source: Lamport, "Time, Clocks, and the Ordering of Events in a Distributed System" (1978).
///
/// ```
/// use clocks::Lamport;
///
/// let (mut alice, mut bob) = (Lamport::new(), Lamport::new());
/// let sent = alice.send()?;
/// let received = bob.receive(sent)?;
/// assert!(sent < received);
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(transparent))]
pub struct Lamport {
    time: u64,
}

impl Lamport {
    /// Creates a clock at time 0.
    ///
    /// ```
    /// assert_eq!(clocks::Lamport::new().time(), 0);
    /// ```
    #[must_use]
    pub const fn new() -> Self {
        Self::from_time(0)
    }

    /// A clock that continues after `time`, for example after the last time that was persisted.
    ///
    /// ```
    /// let mut clock = clocks::Lamport::from_time(41);
    /// assert_eq!(clock.tick(), Ok(42));
    /// ```
    #[must_use]
    pub const fn from_time(time: u64) -> Self {
        Self { time }
    }

    /// Advances the clock for a local event, and returns the time of that event.
    ///
    /// # Errors
    ///
    /// [`ClockError::TimeExhausted`] at [`u64::MAX`]; the clock is unchanged.
    ///
    /// ```
    /// use clocks::{ClockError, Lamport};
    ///
    /// let mut clock = Lamport::new();
    /// assert_eq!(clock.tick(), Ok(1));
    /// assert_eq!(clock.tick(), Ok(2));
    /// assert_eq!(Lamport::from_time(u64::MAX).tick(), Err(ClockError::TimeExhausted));
    /// ```
    pub fn tick(&mut self) -> Result<u64, ClockError> {
        self.advance_past(self.time)
    }

    /// Advances the clock for a send event, and returns the time to attach to the message.
    ///
    /// # Errors
    ///
    /// [`ClockError::TimeExhausted`] at [`u64::MAX`]; the clock is unchanged.
    ///
    /// ```
    /// let mut clock = clocks::Lamport::new();
    /// assert_eq!(clock.send(), Ok(1));
    /// ```
    pub fn send(&mut self) -> Result<u64, ClockError> {
        self.tick()
    }

    /// Sets the clock to `max(time, remote) + 1` for a receive event, and returns that time.
    ///
    /// # Errors
    ///
    /// [`ClockError::TimeExhausted`] if either clock is at [`u64::MAX`]; the clock is unchanged.
    ///
    /// ```
    /// use clocks::{ClockError, Lamport};
    ///
    /// let mut clock = Lamport::from_time(3);
    /// assert_eq!(clock.receive(7), Ok(8));
    /// assert_eq!(clock.receive(2), Ok(9));
    /// assert_eq!(clock.receive(u64::MAX), Err(ClockError::TimeExhausted));
    /// assert_eq!(clock.time(), 9);
    /// ```
    pub fn receive(&mut self, remote: u64) -> Result<u64, ClockError> {
        self.advance_past(self.time.max(remote))
    }

    /// The time of the latest event, 0 if there was none.
    ///
    /// ```
    /// assert_eq!(clocks::Lamport::from_time(5).time(), 5);
    /// ```
    #[must_use]
    pub const fn time(&self) -> u64 {
        self.time
    }

    fn advance_past(&mut self, latest: u64) -> Result<u64, ClockError> {
        self.time = latest.checked_add(1).ok_or(ClockError::TimeExhausted)?;
        Ok(self.time)
    }
}

/// Formats the time as a number.
impl fmt::Display for Lamport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.time, f)
    }
}

/// A Lamport time paired with its actor, which yields a total order of events.
///
/// Ordered by time, and events of equal time by actor (Lamport 1978, section "Ordering the Events
/// Totally"). The order extends happened-before; which of two concurrent events comes first is
/// arbitrary, but the same for every observer. It is total, and timestamps are unique, as long as
/// each actor has one clock.
///
/// ```
/// use clocks::{Lamport, LamportStamp};
///
/// let (mut a, mut b) = (Lamport::new(), Lamport::new());
/// let first = LamportStamp::new(a.tick()?, "a");
/// let second = LamportStamp::new(b.tick()?, "b");
/// let third = LamportStamp::new(a.receive(second.time)?, "a");
/// assert!(first < second && second < third);
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(deny_unknown_fields)
)]
pub struct LamportStamp<A> {
    // The derived order follows the field order: time must stay first.
    /// The Lamport time of the event.
    pub time: u64,
    /// The actor at which the event happened. It breaks ties between equal times.
    pub actor: A,
}

impl<A> LamportStamp<A> {
    /// Creates the timestamp of an event of `actor` at `time`.
    ///
    /// ```
    /// use clocks::LamportStamp;
    ///
    /// assert_eq!(LamportStamp::new(7, "a").to_string(), "7@a");
    /// ```
    #[must_use]
    pub const fn new(time: u64, actor: A) -> Self {
        Self { time, actor }
    }
}

/// `time@actor`.
impl<A: fmt::Display> fmt::Display for LamportStamp<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.time, Name(&self.actor, Form::Alone))
    }
}
