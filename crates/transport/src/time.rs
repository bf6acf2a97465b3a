//! Time: nanoseconds on one node's clock, passed to each step as an argument.

use core::fmt;
use core::ops::{Add, Sub};
use core::time::Duration;

/// A point on one node's clock, in nanoseconds from an arbitrary, node-local origin.
///
/// Times of two nodes are not comparable unless a bound on their drift is assumed and stated.
/// Arithmetic saturates: a deadline that would overflow is [`Time::MAX`], which is never reached.
///
/// ```
/// use core::time::Duration;
/// use transport::Time;
/// let start = Time::from_nanos(5);
/// assert_eq!(start + Duration::from_nanos(10), Time::from_nanos(15));
/// assert_eq!(start.since(Time::from_nanos(2)), Duration::from_nanos(3));
/// assert_eq!(Time::MAX + Duration::from_secs(1), Time::MAX);
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Time(u64);

impl Time {
    /// The origin of the clock.
    pub const ZERO: Self = Self(0);
    /// The latest time, about 584 years after the origin. As a deadline it means "never".
    pub const MAX: Self = Self(u64::MAX);

    /// The time `nanos` nanoseconds after the origin.
    #[must_use]
    pub const fn from_nanos(nanos: u64) -> Self {
        Self(nanos)
    }

    /// The time `millis` milliseconds after the origin, saturating.
    #[must_use]
    pub const fn from_millis(millis: u64) -> Self {
        Self(millis.saturating_mul(1_000_000))
    }

    /// Nanoseconds since the origin.
    #[must_use]
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// The time elapsed since `earlier`, or zero if `earlier` is later.
    #[must_use]
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }

    /// This time plus `nanos` nanoseconds, saturating.
    #[must_use]
    pub const fn plus_nanos(self, nanos: u64) -> Self {
        Self(self.0.saturating_add(nanos))
    }
}

impl Add<Duration> for Time {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        self.plus_nanos(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX))
    }
}

/// The time elapsed between two points, like [`Time::since`]. It saturates at zero.
///
/// ```
/// use core::time::Duration;
/// use transport::Time;
/// assert_eq!(Time::from_millis(5) - Time::from_millis(2), Duration::from_millis(3));
/// assert_eq!(Time::ZERO - Time::MAX, Duration::ZERO);
/// ```
impl Sub for Time {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.since(earlier)
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:09}s", self.0 / 1_000_000_000, self.0 % 1_000_000_000)
    }
}
